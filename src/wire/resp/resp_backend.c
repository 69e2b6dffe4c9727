/* resp_backend.c - Redis's connections in pg_stat_activity, and its commands in pg_stat_statements.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_backend.h"

#include <ctype.h>

#include "data/access/access.h"
#include "data/shares.h"
#include "wire/resp/resp_block.h"
#include "wire/timed_request.h"

/* "client|list" is shown as CLIENT LIST. */
static const char *shown_name(const struct command *command, char *out, size_t size)
{
    size_t n = 0;
    for (const char *c = command->name; *c != 0 && n + 1 < size; c++) out[n++] = (char)(*c == '|' ? ' ' : toupper(*c));
    out[n] = 0;
    return out;
}

/* NULL if all that is pending has its reply. */
static const struct resp_cmd *oldest_unfinished(const struct resp_conn *c)
{
    for (struct link *link = list_first(&c->pending); link != NULL; link = list_next(&c->pending, link)) {
        const struct resp_cmd *cmd = CONTAINER_OF(link, struct resp_cmd, link);
        if (cmd->state != CMD_DONE) return cmd;
    }
    return NULL;
}

static void look(const struct backend *backend, struct backend_view *view)
{
    const struct resp_conn *c = CONTAINER_OF(backend, struct resp_conn, backend);
    const struct resp_cmd *cmd = oldest_unfinished(c);
    const struct command *command = cmd != NULL && cmd->command != NULL ? cmd->command : c->last_command;
    view->state = cmd != NULL ? BACKEND_ACTIVE : BACKEND_IDLE;
    view->request_began_ns = cmd != NULL && cmd->trace.began_ns != 0 ? cmd->trace.began_ns : c->active_ns;
    view->waits_for_data = resp_conn_blocked(c);
    if (c->name != NULL) view->application = c->name;
    if (command != NULL) view->request = shown_name(command, view->scratch, sizeof view->scratch);
}

/* A script or a transaction has a struct backend_request. Any other command is with its partition, and can't be taken back. */
static enum signal_outcome cancel(struct backend *backend)
{
    struct resp_conn *c = CONTAINER_OF(backend, struct resp_conn, backend);
    if (!resp_conn_blocked(c)) return oldest_unfinished(c) != NULL ? SIGNAL_CANNOT_CANCEL : SIGNAL_IDLE;
    resp_block_end(c, "UNBLOCKED the request was cancelled");
    return SIGNAL_DELIVERED;
}

static void terminate(struct backend *backend)
{
    struct resp_conn *c = CONTAINER_OF(backend, struct resp_conn, backend);
    c->door->stats.killed += !c->kill;
    c->kill = true;
    resp_conn_wake(c);
}

void resp_backend_open(struct resp_conn *c)
{
    static const struct backend_type type = {terminate, look, cancel};
    backend_open(&c->backend, c->door->config.data, &type, PROTOCOL_REDIS, &c->identity.principal,
                 env_stream_peer(c->stream));
}

/* A script chooses the first word of its errors, so only known ones are recorded. */
static const char *code_of(struct bytes error)
{
    static const char *const codes[] = {"WRONGTYPE", "NOPERM",    "NOAUTH",    "NOSCRIPT",    "OOM",
                                        "MOVED",     "CROSSSLOT", "BUSY",      "UNAVAILABLE", "OVERLOADED",
                                        "TIMEOUT",   "CONFLICT",  "UNMET",     "TRYAGAIN",    "UNKNOWN",
                                        "READONLY",  "EXECABORT", "UNBLOCKED", "NOGROUP",     "CLUSTERDOWN"};
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++) {
        size_t length = strlen(codes[i]);
        if (error.n > length + 1 && error.p[length + 1] == ' ' && memcmp(error.p + 1, codes[i], length) == 0)
            return codes[i];
    }
    return "ERR";
}

void resp_backend_count(struct resp_conn *c, const struct command *command, struct bytes reply, uint64_t took_us)
{
    struct backends *all = c->backend.all;
    const char *error_code = reply.n != 0 && reply.p[0] == '-' ? code_of(reply) : NULL;
    if (all == NULL) return;
    if (error_code == NULL) share_count_request(c->door->config.data);
    uint64_t key = (uintptr_t)command + c->identity.principal.role_id * UINT64_C(0x9e3779b97f4a7c15);
    struct counted_kind *kind = backends_use_kind(all, key);
    if (kind == NULL) {
        char name[64];
        kind = backends_add_kind(all, key, PROTOCOL_REDIS, c->identity.principal,
                                 bytes_str(shown_name(command, name, sizeof name)));
    }
    backends_count(all, kind, error_code, took_us * NS_PER_US);
}

void resp_backend_record_slow(struct resp_conn *c, const struct command *command, uint64_t took_us, uint64_t now_ns)
{
    char name[64];
    struct data *data = c->door->config.data;
    const char *user = data != NULL ? access_name(data_access(data), c->identity.principal) : NULL;
    struct request_label label = {PROTOCOL_REDIS, command->name, c->backend.all != NULL ? c->backend.peer : NULL,
                                  user != NULL && *user != 0 ? user : NULL, shown_name(command, name, sizeof name)};
    timed_request_record(label, took_us * NS_PER_US, now_ns);
}
