/* cmd_client.c - CLIENT and its sub-commands.
 * SPDX-License-Identifier: Apache-2.0
 *
 * LIST, KILL and UNBLOCK go round the doors of all shards, and so see all the project's connections to the node. */
#include <stdlib.h>

#include "base/mem.h"
#include "model/catalog/catalog.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_block.h"
#include "wire/resp/resp_conn.h"
#include "wire/resp/resp_pubsub.h"

#define SYNTAX "ERR syntax error"

void cmd_client_id(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_put_int(resp_conn_out(c), (int64_t)c->id);
}

void cmd_client_info(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf text = {0};
    resp_conn_describe(c, &text);
    resp_put_verbatim(resp_conn_out(c), c->proto, buf_view(&text));
    buf_deinit(&text);
}

enum client_type {
    CLIENTS_ALL,
    CLIENTS_NORMAL,
    CLIENTS_PUBSUB,
    CLIENTS_NONE /* a type that there are none of */,
    CLIENTS_UNKNOWN
};

static enum client_type client_type(struct bytes name)
{
    if (bytes_equal_nocase(name, "normal")) return CLIENTS_NORMAL;
    if (bytes_equal_nocase(name, "pubsub")) return CLIENTS_PUBSUB;
    bool known = bytes_equal_nocase(name, "master") || bytes_equal_nocase(name, "replica") ||
                 bytes_equal_nocase(name, "slave");
    return known ? CLIENTS_NONE : CLIENTS_UNKNOWN;
}

static bool is_of_type(const struct resp_conn *c, enum client_type type)
{
    return type == CLIENTS_ALL || type == (resp_pubsub_subscribed(c) ? CLIENTS_PUBSUB : CLIENTS_NORMAL);
}

static void unknown_type(struct buf *out, struct bytes name)
{
    resp_put_errorf(out, "ERR Unknown client type '%.*s'", (int)MIN(name.n, 128), (const char *)name.p);
}

/* ---- LIST and KILL: over all doors of the node ---- */

/* It belongs to the command that waits for it, as a barrier; the connection may be gone before it is back. */
struct client_round {
    struct resp_round round;
    struct resp_cmd *cmd;
    uint64_t me; /* who asked */
    void (*each)(struct client_round *r, struct resp_conn *c);
    void (*reply)(struct client_round *r, struct buf *out, int proto);
    bool enough;
    /* which connections */
    uint64_t *ids; /* NULL: any */
    size_t id_count;
    struct buf addr, laddr, user;
    bool has_user, has_addr, has_laddr, old_form, skip_me;
    bool any_user_exists;
    enum client_type type;
    /* what came of it */
    struct buf text;
    int64_t killed; /* or unblocked */
    bool killed_me, with_error;
};

static void round_visit(struct resp_round *round, struct resp_door *d)
{
    struct client_round *r = CONTAINER_OF(round, struct client_round, round);
    for (struct link *k = list_first(&d->conns); k != NULL && !r->enough; k = list_next(&d->conns, k))
        r->each(r, CONTAINER_OF(k, struct resp_conn, link));
}

static void round_free(struct client_round *r)
{
    mem_free(r->ids);
    buf_deinit(&r->addr);
    buf_deinit(&r->laddr);
    buf_deinit(&r->user);
    buf_deinit(&r->text);
    mem_free(r);
}

static void round_done(struct resp_round *round)
{
    struct client_round *r = CONTAINER_OF(round, struct client_round, round);
    struct resp_cmd *cmd = r->cmd;
    if (cmd->conn != NULL) {
        r->reply(r, &cmd->reply, cmd->proto);
        if (r->killed_me) cmd->conn->hang_up = true; /* after this reply */
    }
    round_free(r);
    resp_cmd_done(cmd);
}

static struct client_round *round_new(struct resp_conn *c)
{
    struct client_round *r = mem_zalloc(sizeof *r);
    r->round = (struct resp_round){round_visit, round_done};
    r->me = c->id;
    return r;
}

static void round_start(struct client_round *r, struct resp_conn *c, const char *name)
{
    r->cmd = resp_conn_barrier(c, command_find(bytes_str(name)), false);
    if (r->cmd == NULL) round_free(r);
    else resp_door_go_round(c->door, &r->round);
}

static int compare_ids(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static bool id_wanted(const struct client_round *r, uint64_t id)
{
    return r->ids == NULL || bsearch(&id, r->ids, r->id_count, sizeof id, compare_ids) != NULL;
}

static void list_each(struct client_round *r, struct resp_conn *c)
{
    if (is_of_type(c, r->type) && id_wanted(r, c->id)) resp_conn_describe(c, &r->text);
}

static void list_reply(struct client_round *r, struct buf *out, int proto)
{
    resp_put_verbatim(out, proto, buf_view(&r->text));
}

/* false: the error is written. */
static bool list_parse(struct client_round *r, const struct bytes *argv, size_t argc, struct buf *out)
{
    if (argc == 2) return true;
    if (argc == 4 && bytes_equal_nocase(argv[2], "type")) {
        r->type = client_type(argv[3]);
        if (r->type == CLIENTS_UNKNOWN) unknown_type(out, argv[3]);
        return r->type != CLIENTS_UNKNOWN;
    }
    if (argc < 4 || !bytes_equal_nocase(argv[2], "id")) {
        resp_put_errorf(out, SYNTAX);
        return false;
    }
    r->ids = mem_alloc((argc - 3) * sizeof *r->ids);
    for (size_t i = 3; i < argc; i++) {
        int64_t v;
        if (!bytes_to_i64(argv[i], &v)) {
            resp_put_errorf(out, "ERR Invalid client ID");
            return false;
        }
        r->ids[r->id_count++] = (uint64_t)v;
    }
    qsort(r->ids, r->id_count, sizeof *r->ids, compare_ids);
    return true;
}

void cmd_client_list(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct client_round *r = round_new(c);
    r->each = list_each;
    r->reply = list_reply;
    if (list_parse(r, argv, argc, resp_conn_out(c))) round_start(r, c, "client|list");
    else round_free(r);
}

static void kill_each(struct client_round *r, struct resp_conn *c)
{
    bool me = c->id == r->me;
    if (r->has_addr && !bytes_equal(buf_view(&r->addr), bytes_str(env_stream_peer(c->stream)))) return;
    if (r->has_laddr && !bytes_equal(buf_view(&r->laddr), bytes_str(c->door->config.laddr))) return;
    if (r->has_user && !resp_access_is_user(c, buf_view(&r->user))) return;
    if (!id_wanted(r, c->id) || !is_of_type(c, r->type) || (me && r->skip_me) || c->kill) return;
    r->killed++;
    r->enough = r->old_form;
    c->door->stats.killed++;
    if (me) {
        r->killed_me = true;
    } else {
        c->kill = true;
        resp_conn_wake(c);
    }
}

static void kill_reply(struct client_round *r, struct buf *out, int proto)
{
    if (!r->old_form) resp_put_int(out, r->killed);
    else if (r->killed != 0) resp_put_ok(out);
    else resp_put_errorf(out, "ERR No such client");
}

static void want_text(struct buf *field, bool *has, struct bytes value)
{
    buf_clear(field);
    buf_put_bytes(field, value);
    *has = true;
}

/* Parses the filters of the new form, the last of a kind counts; false: the error is written. */
static bool kill_parse(struct client_round *r, const struct bytes *argv, size_t argc, struct buf *out)
{
    if (argc % 2 != 0) goto syntax;
    for (size_t i = 2; i < argc; i += 2) {
        struct bytes value = argv[i + 1];
        if (bytes_equal_nocase(argv[i], "id")) {
            uint64_t id;
            if (!bytes_to_u64(value, &id) || id == 0 || id > INT64_MAX) {
                resp_put_errorf(out, "ERR client-id should be greater than 0");
                return false;
            }
            if (r->ids == NULL) r->ids = mem_alloc(sizeof id);
            r->ids[0] = id;
            r->id_count = 1;
        } else if (bytes_equal_nocase(argv[i], "type")) {
            r->type = client_type(value);
            if (r->type != CLIENTS_UNKNOWN) continue;
            unknown_type(out, value);
            return false;
        } else if (bytes_equal_nocase(argv[i], "addr")) {
            want_text(&r->addr, &r->has_addr, value);
        } else if (bytes_equal_nocase(argv[i], "laddr")) {
            want_text(&r->laddr, &r->has_laddr, value);
        } else if (bytes_equal_nocase(argv[i], "user")) {
            want_text(&r->user, &r->has_user, value);
            if (r->any_user_exists || bytes_equal(value, BYTES_LIT("default"))) continue;
            resp_put_errorf(out, "ERR No such user '%.*s'", (int)MIN(value.n, 128), (const char *)value.p);
            return false;
        } else if (bytes_equal_nocase(argv[i], "skipme")) {
            if (!bytes_equal_nocase(value, "yes") && !bytes_equal_nocase(value, "no")) goto syntax;
            r->skip_me = bytes_equal_nocase(value, "yes");
        } else {
            goto syntax;
        }
    }
    return true;
syntax:
    resp_put_errorf(out, SYNTAX);
    return false;
}

void cmd_client_kill(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct client_round *r = round_new(c);
    bool good = true;
    r->each = kill_each;
    r->reply = kill_reply;
    r->any_user_exists = resp_access_locked(c->door);
    r->old_form = argc == 3;
    r->skip_me = !r->old_form;
    if (r->old_form) want_text(&r->addr, &r->has_addr, argv[2]);
    else good = kill_parse(r, argv, argc, resp_conn_out(c));
    if (good) round_start(r, c, "client|kill");
    else round_free(r);
}

static void unblock_each(struct client_round *r, struct resp_conn *c)
{
    if (!id_wanted(r, c->id)) return;
    r->enough = true;
    if (!resp_conn_blocked(c)) return;
    r->killed = 1;
    resp_block_end(c, r->with_error ? "UNBLOCKED client unblocked via CLIENT UNBLOCK" : NULL);
}

static void unblock_reply(struct client_round *r, struct buf *out, int proto) { resp_put_int(out, r->killed); }

void cmd_client_unblock(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    int64_t id;
    bool error = argc == 4 && bytes_equal_nocase(argv[3], "error");
    if (argc > 4 || (argc == 4 && !error && !bytes_equal_nocase(argv[3], "timeout"))) {
        resp_put_errorf(resp_conn_out(c), "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        return;
    }
    if (!bytes_to_i64(argv[2], &id)) {
        resp_put_errorf(resp_conn_out(c), "ERR value is not an integer or out of range");
        return;
    }
    struct client_round *r = round_new(c);
    r->each = unblock_each;
    r->reply = unblock_reply;
    r->with_error = error;
    r->ids = mem_alloc(sizeof *r->ids);
    r->ids[r->id_count++] = (uint64_t)id;
    round_start(r, c, "client|unblock");
}

/* ---- the connection itself ---- */

void cmd_client_setname(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (!resp_name_valid(argv[2])) {
        resp_put_errorf(resp_conn_out(c), "ERR Client names cannot contain spaces, newlines or special characters.");
        return;
    }
    resp_conn_set_text(&c->name, argv[2]);
    resp_put_ok(resp_conn_out(c));
}

void cmd_client_getname(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (c->name != NULL) resp_put_bulk_str(resp_conn_out(c), c->name);
    else resp_put_nil(resp_conn_out(c), c->proto);
}

/* Of Redis 7.2: client libraries send it unasked. */
void cmd_client_setinfo(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *out = resp_conn_out(c);
    bool is_name = bytes_equal_nocase(argv[2], "lib-name");
    if (!is_name && !bytes_equal_nocase(argv[2], "lib-ver")) {
        resp_put_errorf(out, "ERR Unrecognized option '%.*s'", (int)MIN(argv[2].n, 128), (const char *)argv[2].p);
    } else if (!resp_name_valid(argv[3])) {
        resp_put_errorf(out, "ERR %s cannot contain spaces, newlines or special characters.",
                        is_name ? "lib-name" : "lib-ver");
    } else {
        resp_conn_set_text(is_name ? &c->lib_name : &c->lib_ver, argv[3]);
        resp_put_ok(out);
    }
}

void cmd_client_reply(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (bytes_equal_nocase(argv[2], "on")) {
        c->reply_off = c->reply_skip = false;
        resp_put_ok(resp_conn_out(c));
    } else if (bytes_equal_nocase(argv[2], "off")) {
        c->reply_off = true;
    } else if (bytes_equal_nocase(argv[2], "skip")) {
        c->reply_skip_next = !c->reply_off;
    } else {
        resp_put_errorf(resp_conn_out(c), SYNTAX);
    }
}

/* NO-EVICT, NO-TOUCH: clients are never evicted and reads touch nothing, so both states are what is asked for. */
void cmd_client_on_off(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (bytes_equal_nocase(argv[2], "on") || bytes_equal_nocase(argv[2], "off")) resp_put_ok(resp_conn_out(c));
    else resp_put_errorf(resp_conn_out(c), SYNTAX);
}

/* Of Valkey 8: unknown capabilities are ignored. "redirect": this client follows MOVED, which is sent for database 0 only. */
void cmd_client_capa(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    for (size_t i = 2; i < argc; i++) {
        if (bytes_equal_nocase(argv[i], "unordered")) c->capa_unordered = true;
        if (!bytes_equal_nocase(argv[i], "redirect")) continue;
        if (c->table != c->door->config.table) {
            resp_put_errorf(resp_conn_out(c), "ERR redirects are for database 0 only: SELECT 0 first");
            return;
        }
        c->capa_redirect = true;
    }
    resp_put_ok(resp_conn_out(c));
}

/* ---- PAUSE and UNPAUSE: at all doors of the node ---- */

struct pause_round {
    struct resp_round round;
    struct resp_cmd *cmd;
    uint64_t until_ns; /* 0: over */
    bool all;
};

static void pause_visit(struct resp_round *round, struct resp_door *d)
{
    struct pause_round *r = CONTAINER_OF(round, struct pause_round, round);
    resp_door_pause(d, r->until_ns, r->all);
}

static void pause_done(struct resp_round *round)
{
    struct pause_round *r = CONTAINER_OF(round, struct pause_round, round);
    struct resp_cmd *cmd = r->cmd;
    resp_put_ok(&cmd->reply);
    mem_free(r);
    resp_cmd_done(cmd);
}

static void pause_start(struct resp_conn *c, const char *name, uint64_t until_ns, bool all)
{
    struct resp_cmd *cmd = resp_conn_barrier(c, command_find(bytes_str(name)), false);
    if (cmd == NULL) return;
    struct pause_round *r = mem_alloc(sizeof *r);
    *r = (struct pause_round){{pause_visit, pause_done}, cmd, until_ns, all};
    resp_door_go_round(c->door, &r->round);
}

static bool has_other_nodes(const struct resp_door *d)
{
    const struct catalog *catalog = gate_catalog(d->gate);
    size_t members = 0;
    for (size_t i = 0; catalog != NULL && i < catalog->node_count; i++)
        members += catalog->nodes[i].state != NODE_REMOVED;
    return members > 1;
}

#define PAUSE_MS_MAX (INT64_MAX / (int64_t)NS_PER_MS / 4)

void cmd_client_pause(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *out = resp_conn_out(c);
    int64_t ms;
    bool writes = argc == 4 && bytes_equal_nocase(argv[3], "write");
    if (argc > 4)
        resp_put_errorf(out, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try CLIENT HELP.",
                        (int)argv[1].n, (const char *)argv[1].p);
    else if (argc == 4 && !writes && !bytes_equal_nocase(argv[3], "all"))
        resp_put_errorf(out, "ERR CLIENT PAUSE mode must be WRITE or ALL");
    else if (!bytes_to_i64(argv[2], &ms)) resp_put_errorf(out, "ERR timeout is not an integer or out of range");
    else if (ms < 0) resp_put_errorf(out, "ERR timeout is negative");
    else if (ms != 0 && has_other_nodes(c->door))
        resp_put_errorf(out, "ERR CLIENT PAUSE is not supported in a cluster of several nodes, because the other nodes "
                             "would go on writing the same keys");
    else
        pause_start(c, "client|pause", env_now_ns(c->door->env) + (uint64_t)MIN(ms, PAUSE_MS_MAX) * NS_PER_MS, !writes);
}

void cmd_client_unpause(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    pause_start(c, "client|unpause", 0, false);
}
