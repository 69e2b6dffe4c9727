/* resp_memory.c - what a connection holds in memory, and when it is closed for that.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_memory.h"

#include "base/diag.h"
#include "base/mem.h"
#include "data/access/access.h"
#include "data/kept_memory.h"
#include "wire/reserve.h"
#include "wire/resp/resp_txn.h"

/* Silence is counted in sweeps over all connections, not by the clock: a node that was itself stopped for a minute blames no client. */
#define SWEEPS           12
#define SMALL_KEPT_BYTES (256u << 10)

/* The connection may be in the middle of a command, so its input stays until its turn closes it. Its replies go at once: within one
 * turn of the loop many connections may each be given a large reply. */
static void on_evict(struct budget_holder *h, const char *why)
{
    struct resp_conn *c = CONTAINER_OF(h, struct resp_conn, holder);
    diag(DIAG_WARN, "resp.evicted client=%llu peer=%s why=\"%s\"", (unsigned long long)c->id,
         env_stream_peer(c->stream), why);
    if (!link_linked(&c->late) && c->out_at == 0) c->evicted_why = mem_strdup(why);
    c->replies_lost = c->out.n != 0 || c->pending_count != 0;
    c->evicted = c->kill = true;
    buf_deinit(&c->out);
    c->out_at = 0;
    for (struct link *k = list_first(&c->pending); k != NULL; k = list_next(&c->pending, k)) {
        struct resp_cmd *cmd = CONTAINER_OF(k, struct resp_cmd, link);
        if (cmd->state == CMD_DONE) buf_deinit(&cmd->reply);
    }
    resp_conn_wake(c);
}

bool resp_door_evict(struct resp_door *d, const char *why)
{
    struct resp_conn *newest = NULL;
    for (; d != NULL; d = d->next) {
        for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
            struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
            if (!c->kill && c->stream != NULL && (newest == NULL || c->id > newest->id)) newest = c;
        }
    }
    if (newest == NULL) return false;
    budget_hold(newest->door->config.budget, &newest->holder, 0);
    on_evict(&newest->holder, why);
    return true;
}

bool resp_door_evict_anonymous(struct resp_door *of_default, const char *why)
{
    for (struct link *k = list_first(&of_default->conns); k != NULL; k = list_next(&of_default->conns, k)) {
        struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
        if (c->kill || c->stream == NULL || c->identity.login != NULL ||
            access_is_logged_in(data_access(of_default->config.data), c->identity.principal))
            continue;
        budget_hold(of_default->config.budget, &c->holder, 0);
        on_evict(&c->holder, why);
        return true;
    }
    return false;
}

static void count_kept(struct resp_conn *c, size_t bytes)
{
    if (bytes != c->kept_bytes) kept_memory_add(c->door->config.data, bytes - c->kept_bytes);
    c->kept_bytes = bytes;
}

void resp_memory_leave_project(struct resp_conn *c) { count_kept(c, 0); }

/* What stays between commands also counts for the project. client-memory alone would let it fill a small node. */
static bool may_keep_its_state(struct resp_conn *c)
{
    struct data *data = c->door->config.data;
    if (data == NULL) return true;
    size_t bytes = resp_txn_bytes(c) + c->watch_keys.cap + c->subscribed_bytes;
    bytes -= bytes % BUDGET_STEP;
    if (bytes > c->kept_bytes && !kept_memory_is_small(data, bytes, SMALL_KEPT_BYTES) &&
        !kept_memory_admits(data, c->kept_bytes, bytes - c->kept_bytes))
        return false;
    count_kept(c, bytes);
    return true;
}

void resp_memory_report(struct resp_conn *c)
{
    if (c->kill) return; /* it is closed in this turn */
    if (!may_keep_its_state(c)) {
        budget_hold(c->door->config.budget, &c->holder, 0);
        on_evict(&c->holder,
                 "no room for MULTI, WATCH and subscriptions: this connection or its project " KEPT_MEMORY_REFUSAL);
        return;
    }
    c->holder.evict = on_evict;
    size_t output = c->out.cap + env_stream_queued(c->stream);
    c->holder.reply_bytes = c->pending_count <= 1 ? output : 0; /* a pipeline can be sent in parts */
    budget_hold(c->door->config.budget, &c->holder, resp_memory_of_input(c) + resp_txn_bytes(c) + output);
}

size_t resp_memory_of_command(const struct resp_conn *c)
{
    size_t bytes = resp_txn_bytes(c) + c->parser.argc * sizeof(struct bytes);
    for (size_t i = 0; i < c->parser.argc; i++) bytes += c->parser.argv[i].n;
    return bytes;
}

bool resp_memory_gather(struct resp_cmd *cmd, size_t bytes)
{
    struct resp_conn *c = cmd->conn;
    if (c == NULL) return false;
    c->barrier_bytes += bytes;
    resp_memory_count(c);
    return !c->evicted;
}

void resp_memory_close(struct resp_conn *c)
{
    c->kill = true; /* nothing that closing sets off counts it again */
    budget_hold(c->door->config.budget, &c->holder, 0);
    resp_memory_leave_project(c);
    if (c->evicted_why == NULL) return;
    struct buf error = {0};
    if (c->replies_lost || c->out.n != 0 || c->pending_count != 0) /* then, or by the command that it was in */
        resp_put_errorf(&error, "UNKNOWN the connection is closed, and its replies are lost: %s", c->evicted_why);
    else resp_put_errorf(&error, "OOM not executed, and the connection is closed: %s", c->evicted_why);
    env_stream_write(c->stream, buf_view(&error));
    buf_deinit(&error);
    mem_free(c->evicted_why);
}

/* The commands before the unfinished one are still answered. */
static void give_up(struct resp_conn *c)
{
    struct resp_door *d = c->door;
    unsigned long long seconds = d->config.sender_ns / NS_PER_S;
    d->stats.stalled_closed++;
    diag(DIAG_WARN, "resp.stalled_sender client=%llu peer=%s received=%zu seconds=%llu", (unsigned long long)c->id,
         env_stream_peer(c->stream), c->in.n - c->in_at, seconds);
    resp_put_errorf(resp_conn_out(c), "ERR Protocol error: no more of an unfinished command came for %llu seconds",
                    seconds);
    c->hang_up = true;
    buf_deinit(&c->in);
    buf_deinit(&c->room);
    c->in_at = 0;
    resp_conn_wake(c);
}

void resp_memory_tick(struct resp_door *d)
{
    uint64_t now = env_now_ns(d->env);
    resp_door_clear_scratch(d); /* else the last large result stays until the next command */
    if (now - d->swept_ns < d->config.sender_ns / SWEEPS) return;
    for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
        struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
        bool unfinished = c->starved && c->in.n != c->in_at && !c->hang_up && !c->kill;
        c->silent_sweeps = unfinished && c->active_ns <= d->swept_ns ? c->silent_sweeps + 1 : 0;
        if (c->silent_sweeps == SWEEPS) give_up(c);
    }
    d->swept_ns = now;
}
