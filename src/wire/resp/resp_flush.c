/* resp_flush.c - holds back the commands on a table, on all nodes, while it is flushed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A flush walks through the partitions, so a `RENAME` beside it could carry a key to where it has already been.
 * Therefore all front ends first hold back the table's commands, under a lease of four seconds, and the flush waits for
 * the writes under way. */
#include "wire/resp/resp_flush.h"

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "wire/resp/resp_block.h"
#include "wire/resp/resp_peers.h"

#define LEASE_MS    4000u
#define RENEW_NS    NS_PER_S
#define POLL_NS     (5 * NS_PER_MS)
#define PATIENCE_NS (10 * NS_PER_S)

/* ---- the front ends that are held ---- */

struct lease {
    uint64_t id, until_ns;
    uint32_t table;
    uint64_t branch;
};

static bool covers(const struct lease *lease, const struct resp_conn *c)
{
    return lease->table != 0 ? lease->table == c->table : lease->branch == 0 || lease->branch == c->branch;
}

bool resp_flush_holds(const struct resp_conn *c)
{
    const struct buf *leases = &c->door->flush_leases;
    for (size_t i = 0; i < BUF_COUNT(*leases, struct lease); i++)
        if (covers(&BUF_ITEMS(*leases, struct lease)[i], c)) return true;
    return false;
}

/* Drops the lease with this id, and those that have run out. */
static void drop_leases(struct resp_door *d, uint64_t id)
{
    struct lease *leases = BUF_ITEMS(d->flush_leases, struct lease);
    size_t count = BUF_COUNT(d->flush_leases, struct lease), kept = 0;
    for (size_t i = 0; i < count; i++)
        if (leases[i].id != id && leases[i].until_ns > env_now_ns(d->env)) leases[kept++] = leases[i];
    d->flush_leases.n = kept * sizeof *leases;
    if (kept != count) resp_door_wake_held(d);
}

void resp_flush_tick(struct resp_door *d) { drop_leases(d, 0); }

/* Two flushes must not wait for each other, and a blocked pop waits for a write. */
static bool is_writing(const struct resp_conn *c)
{
    if (c->flushing || resp_conn_blocked(c)) return false;
    for (const struct link *k = list_first(&c->pending); k != NULL; k = list_next(&c->pending, k)) {
        const struct resp_cmd *cmd = CONTAINER_OF(k, struct resp_cmd, link);
        if (cmd->write && cmd->state != CMD_DONE) return true;
    }
    return false;
}

PEERS_ANSWER(flush_answer_hold)
{
    struct lease lease = {.id = reader_u64(body)};
    lease.table = reader_u32(body);
    uint32_t lease_ms = reader_u32(body);
    if (reader_left(body) != 0) lease.branch = reader_u64(body);
    uint64_t writing = 0;
    if (body->failed) return;
    drop_leases(d, lease.id);
    if (lease_ms == 0) return;
    lease.until_ns = env_now_ns(d->env) + MIN(lease_ms, LEASE_MS) * NS_PER_MS;
    buf_put(&d->flush_leases, &lease, sizeof lease);
    for (const struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
        const struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
        writing += covers(&lease, c) && is_writing(c);
    }
    buf_put_u64(out, writing);
}

/* ---- the flush that holds them ---- */

enum hold_state { HOLD_DRAINING, HOLD_QUIET, HOLD_RENEWING };

struct flush_hold {
    struct resp_cmd *cmd;
    uint64_t id, give_up_ns;
    uint32_t table;
    uint64_t branch;
    enum hold_state state;
    struct env_timer timer;
    void (*ready)(void *ctx, bool quiet);
    void *ctx;
};

static void ask(struct flush_hold *h, uint32_t lease_ms, void (*done)(void *ctx, struct bytes answers))
{
    struct buf body = {0};
    buf_put_u64(&body, h->id);
    buf_put_u32(&body, h->table);
    buf_put_u32(&body, lease_ms);
    if (h->branch != 0) buf_put_u64(&body, h->branch);
    resp_peers_ask(h->cmd->door, PEERS_FLUSH_HOLD, buf_view(&body), done, h);
    buf_deinit(&body);
}

static void on_answers(void *hold, struct bytes answers)
{
    struct flush_hold *h = hold;
    if (peers_sum(answers) == 0) h->state = HOLD_QUIET;
    env_timer_start(&h->timer, h->state == HOLD_QUIET ? 0 : POLL_NS);
}

static void on_timer(struct env_timer *timer)
{
    struct flush_hold *h = CONTAINER_OF(timer, struct flush_hold, timer);
    if (h->state == HOLD_DRAINING && h->cmd->conn != NULL && env_now_ns(h->cmd->door->env) < h->give_up_ns) {
        ask(h, LEASE_MS, on_answers);
        return;
    }
    enum hold_state was = h->state;
    h->state = HOLD_RENEWING;
    env_timer_start(&h->timer, RENEW_NS);
    if (was == HOLD_RENEWING) ask(h, LEASE_MS, NULL);
    else h->ready(h->ctx, was == HOLD_QUIET); /* which may free it */
}

struct flush_hold *flush_hold_new(struct resp_cmd *cmd, uint32_t table, void (*ready)(void *ctx, bool quiet), void *ctx)
{
    struct resp_door *d = cmd->door;
    if (d->config.mesh == NULL || MUTATION("flush_holds_nobody")) return NULL;
    struct flush_hold *h = mem_alloc(sizeof *h);
    *h = (struct flush_hold){.cmd = cmd,
                             .id = env_random_u64(d->env) | 1,
                             .give_up_ns = env_now_ns(d->env) + PATIENCE_NS,
                             .table = table,
                             .branch = cmd->conn->branch,
                             .ready = ready,
                             .ctx = ctx};
    cmd->conn->flushing = true;
    env_timer_init(d->loop, &h->timer, on_timer);
    ask(h, LEASE_MS, on_answers);
    return h;
}

void flush_hold_free(struct flush_hold *h)
{
    if (h == NULL) return;
    ASSERT(h->state == HOLD_RENEWING);
    if (h->cmd->conn != NULL) h->cmd->conn->flushing = false;
    env_timer_stop(&h->timer);
    if (!h->cmd->door->stopping) ask(h, 0, NULL);
    mem_free(h);
}
