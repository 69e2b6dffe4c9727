/* cmd_door.c - the commands of the connection itself.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/cmd/cmd_door.h"

#include "wire/resp/resp_conn.h"
#include "wire/resp/resp_job.h"
#include "wire/resp/resp_pubsub.h"
#include "wire/resp/resp_role.h"
#include "wire/resp/resp_txn.h"
#include "wire/resp/tracking/tracking.h"

void cmd_ping(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (argc <= 2 && c->proto == 2 && resp_pubsub_subscribed(c)) { /* in the form of a message */
        struct buf *out = resp_conn_out(c);
        resp_put_array(out, 2);
        resp_put_bulk_str(out, "pong");
        resp_put_bulk(out, argc == 2 ? argv[1] : BYTES_LIT(""));
        return;
    }
    if (argc > 2) resp_put_errorf(resp_conn_out(c), "ERR wrong number of arguments for 'ping' command");
    else if (argc == 2) resp_put_bulk(resp_conn_out(c), argv[1]);
    else buf_put(resp_conn_out(c), "+PONG\r\n", 7);
}

void cmd_echo(struct resp_conn *c, const struct bytes *argv, size_t argc) { resp_put_bulk(resp_conn_out(c), argv[1]); }

bool resp_name_valid(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < '!' || name.p[i] > '~') return false;
    return name.n <= CLIENT_NAME_MAX;
}

#define WRONGPASS     "WRONGPASS invalid username-password pair or user is disabled."
#define BAD_NAME      "ERR Client names cannot contain spaces, newlines or special characters."

/* redis-py refuses to cache below this. INFO keeps RESP_VERSION, by which tools choose commands and the format of dumps. */
#define HELLO_VERSION "7.4.0"

static void hello_reply(struct resp_conn *c)
{
    struct buf *out = resp_conn_out(c);
    resp_put_map(out, c->proto, 7);
    resp_put_bulk_str(out, "server");
    resp_put_bulk_str(out, "redis");
    resp_put_bulk_str(out, "version");
    resp_put_bulk_str(out, HELLO_VERSION);
    resp_put_bulk_str(out, "proto");
    resp_put_int(out, c->proto);
    resp_put_bulk_str(out, "id");
    resp_put_int(out, (int64_t)c->id);
    resp_put_bulk_str(out, "mode");
    resp_put_bulk_str(out, c->door->config.redirects ? "cluster" : "standalone");
    resp_put_bulk_str(out, "role");
    resp_put_bulk_str(out, resp_is_master(c->door->gate) ? "master" : "replica");
    resp_put_bulk_str(out, "modules");
    resp_put_array(out, 0);
}

/* With users, resp_access_admit has checked the password. Without, the default user needs none, as in Redis. */
void cmd_hello(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    int64_t proto = c->proto;
    const struct bytes *name = NULL;
    if (argc >= 2 && !bytes_to_i64(argv[1], &proto)) {
        resp_put_errorf(resp_conn_out(c), "ERR Protocol version is not an integer or out of range");
        return;
    }
    if (proto < 2 || proto > 3) {
        resp_put_errorf(resp_conn_out(c), "NOPROTO unsupported protocol version");
        return;
    }
    for (size_t i = 2; i < argc; i++) {
        if (bytes_equal_nocase(argv[i], "auth") && i + 2 < argc) {
            if (!resp_access_is_user(c, argv[i + 1])) {
                resp_put_errorf(resp_conn_out(c), WRONGPASS);
                return;
            }
            i += 2;
        } else if (bytes_equal_nocase(argv[i], "setname") && i + 1 < argc) {
            name = &argv[++i];
            if (resp_name_valid(*name)) continue;
            resp_put_errorf(resp_conn_out(c), BAD_NAME);
            return;
        } else {
            resp_put_errorf(resp_conn_out(c), "ERR Syntax error in HELLO option '%.*s'", (int)MIN(argv[i].n, 128),
                            (const char *)argv[i].p);
            return;
        }
    }
    if (name != NULL) resp_conn_set_text(&c->name, *name);
    c->proto = (uint8_t)proto;
    hello_reply(c);
}

void cmd_auth(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *out = resp_conn_out(c);
    bool verified = resp_access_locked(c->door); /* with users, only a right password gets this far */
    if (argc > 3) resp_put_errorf(out, "ERR syntax error");
    else if (!verified && argc == 2)
        resp_put_errorf(out,
                        "ERR AUTH <password> called without any password configured for the default user. Are you sure "
                        "your configuration is correct?");
    else if (verified || resp_access_is_user(c, argv[1])) resp_put_ok(out);
    else resp_put_errorf(out, WRONGPASS);
}

void cmd_quit(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_put_ok(resp_conn_out(c));
    c->hang_up = true;
}

void cmd_reset(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_txn_drop(c);
    resp_watch_drop(c);
    resp_pubsub_drop(c);
    tracking_stop(c);
    resp_conn_set_text(&c->name, bytes_of(NULL, 0));
    resp_conn_use_default(c);
    resp_access_reset(c);
    c->session = (struct resp_session){0};
    c->reply_off = c->reply_skip = c->reply_skip_next = c->readonly = c->capa_redirect = c->capa_unordered = false;
    c->proto = 2;
    resp_put_simple(resp_conn_out(c), "RESET");
}

void cmd_readonly(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    c->readonly = true;
    resp_put_ok(resp_conn_out(c));
}

void cmd_readwrite(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    c->readonly = false;
    resp_put_ok(resp_conn_out(c));
}

/* Slots never move half: there is no ASK redirection, so there is nothing to remember. */
void cmd_asking(struct resp_conn *c, const struct bytes *argv, size_t argc) { resp_put_ok(resp_conn_out(c)); }

/* Every node of a primary takes writes, and none has replicas in Redis's sense. */
void cmd_role(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *out = resp_conn_out(c);
    if (!resp_is_master(c->door->gate)) {
        resp_put_array(out, 5);
        resp_put_bulk_str(out, "slave");
        resp_put_bulk_str(out, ""); /* its master's host and port */
        resp_put_int(out, 0);
        resp_put_bulk_str(out, gate_role(c->door->gate) == CLUSTER_STANDBY ? "connected" : "connect");
        resp_put_int(out, 0);
        return;
    }
    resp_put_array(out, 3);
    resp_put_bulk_str(out, "master");
    resp_put_int(out, 0);
    resp_put_array(out, 0);
}

void cmd_time(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *out = resp_conn_out(c);
    uint64_t us = env_wall_us(c->door->env);
    char text[24];
    resp_put_array(out, 2);
    resp_put_bulk(out, bytes_of(text, u64_to_text(us / 1000000, text)));
    resp_put_bulk(out, bytes_of(text, u64_to_text(us % 1000000, text)));
}

void cmd_wait(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    int64_t replicas, timeout_ms;
    if (!bytes_to_i64(argv[1], &replicas)) {
        resp_put_errorf(resp_conn_out(c), "ERR value is not an integer or out of range");
    } else if (!bytes_to_i64(argv[2], &timeout_ms)) {
        resp_put_errorf(resp_conn_out(c), "ERR timeout is not an integer or out of range");
    } else if (timeout_ms < 0) {
        resp_put_errorf(resp_conn_out(c), "ERR timeout is negative");
    } else {
        if (c->steps != NULL) timeout_ms = 1; /* EXEC does not wait: who has it by now? */
        resp_job_wait(c, command_find(BYTES_LIT("wait")), (uint64_t)MAX(replicas, 0), (uint64_t)timeout_ms);
    }
}