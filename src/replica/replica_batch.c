/* replica_batch.c - gathers a leader's writes into log entries, stamps them, and proposes them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "mesh/mesh_distance.h"
#include "model/kv/kv_build.h"
#include "model/op_table.h"
#include "model/txn/txn_erase.h"
#include "replica/apply/old_rows.h"
#include "replica/read_only.h"
#include "replica/replica_lead_internal.h"
#include "replica/shared/permits.h"
#include "replica/txn/node_time.h"
#include "replica/txn/txn_leader.h"

#define NEAR_RTT_NS (500 * NS_PER_US)

enum {
    CROWD_WRITES_MIN = 2,       /* in flight; one may be what a lone client's last commit has left to do */
    CROWD_BYTES_MAX = 32 * 1024 /* in flight and waiting; beyond, an entry's own cost no longer matters */
};

static void hold_back(struct replica *r, bool held)
{
    if (link_linked(&r->held) == held) return;
    if (held) list_push_back(&r->host->log_waits.held, &r->held);
    else link_remove(&r->held);
}

static void clear_batch(struct replica *r)
{
    struct queues *qs = queues(r);
    buf_clear_keep(&qs->batch, HOST_BUFFER_KEEP);
    qs->batch_large = (struct bytes){0};
    qs->batch_whole = NULL;
    qs->batch_count = 0;
    qs->batch_timestamps = 0;
    qs->batch_weak = qs->batch_seals = qs->batch_background = false;
}

static bool propose_batch(struct replica *r)
{
    struct queues *qs = queues(r);
    struct host *h = r->host;
    struct buf head = {0};
    struct buf *whole = qs->batch_large.n != 0 ? qs->batch_whole : NULL;
    uint64_t index, term;
    uint64_t now = host_now(h);
    hlc_t limit = raft_hlc_limit(r->raft, now);
    hlc_t wall = hlc_from_us(clock_guard_wall_us(h->options.clock));
    hlc_see(&h->clock, raft_hlc_floor(r->raft)); /* a configuration's entry may have raised it */
    if (r->counters.retention_ms != 0) hlc_see(&h->clock, node_time_floor(h->options.time));
    permit_stop_time(r);
    hlc_t first = MAX(MAX(wall, h->clock.last + 1), r->last_ts + 1);
    if (first + qs->batch_timestamps >
        limit) { /* with an earlier stamp, what it gives a time to live would end early */
        hold_back(r, true);
        host_ask_limit(h);
        return false;
    }
    size_t ops_bytes = qs->batch.n;
    old_rows_append(r, &qs->batch);
    struct bytes data = qs->batch_large.n != 0 ? qs->batch_large : buf_view(&qs->batch);
    buf_put_varint(&head, qs->batch_count);
    if (qs->batch_large.n != 0) buf_put_varint(&head, qs->batch_large.n);
    enum status st = raft_propose2(r->raft, now, ENTRY_OPS, first, buf_view(&head), data, whole, &index, &term);
    buf_deinit(&head);
    qs->batch.n = ops_bytes;
    hold_back(r, st != ST_OK);
    if (st != ST_OK) return false;
    hlc_see(&h->clock, first + qs->batch_timestamps - 1);
    relax_after_proposal(r, data.n, now);
    struct flight *f = mem_zalloc(sizeof *f);
    f->index = index;
    f->term = term;
    f->count = qs->batch_count;
    f->begun_ns = now;
    f->background = qs->batch_background;
    f->requests = mem_copy(qs->batch_requests, qs->batch_count * sizeof *f->requests);
    list_push_back(&qs->flights, &f->link);
    h->stats.proposals += qs->batch_count;
    if (qs->batch_seals) qs->seal_index = index;
    bool weak = qs->batch_weak;
    clear_batch(r);
    if (weak) weak_answer(r, f);
    return true;
}

static void add_to_batch(struct replica *r, struct replica_request *q, struct bytes encoded, const struct op *op)
{
    struct queues *qs = queues(r);
    if (qs->batch_count == qs->batch_cap) {
        qs->batch_cap = qs->batch_cap != 0 ? qs->batch_cap * 2 : 64;
        qs->batch_requests = mem_realloc(qs->batch_requests, qs->batch_cap * sizeof *qs->batch_requests);
    }
    qs->batch_requests[qs->batch_count++] = q;
    qs->batch_weak = qs->batch_weak || q->consistency.level.kind == LEVEL_WEAK;
    qs->batch_seals = qs->batch_seals || op->opcode == KV_SEAL;
    qs->batch_background = qs->batch_background || op->flags & OP_BACKGROUND;
    qs->batch_timestamps += op_timestamps(op);
    hlc_see(&r->host->clock, op_above(op));
    if (encoded.n > r->host->limits.batch_bytes_max) { /* alone: see replica_close_batch */
        qs->batch_large = encoded;
        qs->batch_whole = encoded.p == q->op.p ? q->whole : NULL;
    } else {
        buf_put_lp(&qs->batch, encoded);
    }
}

/* Of a write that can't be answered as its table promises nothing is begun. */
static void refuse_pending(struct replica *r)
{
    struct queues *qs = queues(r);
    char why[160];
    struct link *next;
    if (list_empty(&qs->pending) || acks_possible(r, why, sizeof why)) return;
    for (struct link *k = list_first(&qs->pending); k != NULL; k = next) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        next = list_next(&qs->pending, k);
        if (q->own) continue;
        link_remove(k);
        qs->pending_bytes -= q->op.n;
        finish(q, ST_UNAVAILABLE, false, bytes_str(why));
    }
}

/* Nobody waits for a FORGET. In a relaxed leader it joins the next entry, or has its own when the relaxation ends. */
static bool pending_can_wait(const struct queues *qs)
{
    if (qs->relaxed_bytes == 0) return false;
    for (const struct link *k = list_first(&qs->pending); k != NULL; k = list_next(&qs->pending, k)) {
        struct bytes op = CONTAINER_OF(k, const struct replica_request, link)->op;
        if (op.n < 3 || get_u16(op.p + 1) != TXN_OP_FORGET) return false; /* model/op.h has the format */
    }
    return true;
}

static bool has_near_majority(const struct replica *r, const struct raft_config *config)
{
    unsigned voters = 0, near = 0;
    for (const struct raft_member *m = config->members; m < config->members + config->count; m++) {
        if ((m->roles & RAFT_VOTER) == 0) continue;
        voters++;
        near += mesh_shortest_rtt_ns(r->host->mesh, store_addr_node(m->store)) <= NEAR_RTT_NS;
    }
    return 2 * near > voters;
}

/* Among several writers, new writes wait until the entries in flight are committed, and then share one entry and its messages. They
 * could not commit earlier, and a follower would sync them only after those entries. So the wait costs one round trip of the
 * network at most, and is only for near followers. The commit gives the replica its next turn. A weak write never waits, as its
 * proposal answers it, and neither does an op of the leader itself. */
static bool pending_joins_next_entry(const struct replica *r)
{
    const struct queues *qs = r->queues;
    struct raft_view view;
    size_t in_flight = 0;
    if (list_empty(&qs->flights) || qs->pending_bytes > CROWD_BYTES_MAX) return false;
    raft_view(r->raft, &view);
    for (const struct link *k = list_first(&qs->flights); k != NULL; k = list_next(&qs->flights, k)) {
        const struct flight *f = CONTAINER_OF(k, const struct flight, link);
        if (f->index > view.commit) in_flight += f->count;
    }
    if (in_flight < CROWD_WRITES_MIN || view.config->acks != RAFT_ACKS_MAJORITY) return false;
    for (const struct link *k = list_first(&qs->pending); k != NULL; k = list_next(&qs->pending, k)) {
        const struct replica_request *q = CONTAINER_OF(k, const struct replica_request, link);
        if (q->own || q->consistency.level.kind == LEVEL_WEAK) return false;
    }
    return has_near_majority(r, view.config);
}

void replica_close_batch(struct replica *r)
{
    struct queues *qs = r->queues;
    if (qs == NULL) return;
    struct host *h = r->host;
    if (qs->batch_count != 0 && !propose_batch(r)) return; /* held back in an earlier turn, and still */
    if (list_empty(&qs->pending) || !replica_leads(r) || pending_can_wait(qs) || pending_joins_next_entry(r)) return;
    refuse_pending(r);
    struct list waiting;
    list_init(&waiting);
    for (struct link *k; (k = list_pop_front(&qs->pending)) != NULL;) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        struct op op;
        struct bytes encoded = q->op;
        if (!op_decode(encoded, &op)) {
            qs->pending_bytes -= q->op.n;
            finish(q, ST_INVALID, false, (struct bytes){0});
            continue;
        }
        if (op.opcode == TXN_OP_ERASE && !replica_may_erase(r, op_above(&op))) { /* it is not worth an entry */
            qs->pending_bytes -= q->op.n;
            finish(q, ST_LOCKED, false, (struct bytes){0});
            continue;
        }
        if (read_only_refuses(r, q, &op)) {
            qs->pending_bytes -= q->op.n;
            finish(q, ST_READ_ONLY, false, (struct bytes){0});
            continue;
        }
        weak_prepare(r, q, &op);
        if (op.flags & OP_EVALUATE) {
            bool wait;
            if (replica_evaluate(r, q, &op, &wait)) {
                if (wait) list_push_back(&waiting, &q->link);
                continue;
            }
            encoded = buf_view(&q->evaluated);
            bool ok = op_decode(encoded, &op);
            ASSERT(ok);
        }
        bool alone = encoded.n > h->limits.batch_bytes_max || op_grows(&op);
        if (alone && qs->batch_count != 0 && !propose_batch(r)) {
            list_push_front(&qs->pending, &q->link);
            break;
        }
        add_to_batch(r, q, encoded, &op);
        if (!alone && qs->batch.n < h->limits.batch_bytes_max && qs->batch_count < h->limits.batch_ops_max) continue;
        if (!propose_batch(r)) break;
    }
    if (qs->batch_count != 0) propose_batch(r);
    /* Those that wait for a row keep their place before what comes later. */
    for (struct link *k; (k = list_last(&waiting)) != NULL;) {
        link_remove(k);
        list_push_front(&qs->pending, k);
    }
}

void replica_refuse_batch(struct replica *r)
{
    struct queues *qs = queues(r);
    struct link *k;
    for (size_t i = 0; i < qs->batch_count; i++) {
        qs->pending_bytes -= qs->batch_requests[i]->op.n;
        finish(qs->batch_requests[i], ST_NOT_LEADER, false, (struct bytes){0});
    }
    clear_batch(r);
    hold_back(r, false);
    while ((k = list_pop_front(&qs->pending)) != NULL) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        qs->pending_bytes -= q->op.n;
        /* It was in an entry before if it was evaluated more than once, but such entries changed nothing. */
        finish(q, ST_NOT_LEADER, false, (struct bytes){0});
    }
}
