/* shared_reads.c - the reader's side: runs an op on another shard's row cache, under its latch and a replica's permit.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Whatever is in doubt ends the attempt, and the request then goes to the owner: a miss, an intent, a write in flight below the snapshot, a key that is
 * about to expire. So no answer but ST_OK is ever given here. */
#include "replica/shared/shared_reads.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/read_lag.h"
#include "model/txn/txn_op.h"
#include "replica/serve/proofs.h"
#include "replica/shared/shared_internal.h"
#include "replica/txn/recent_deletes.h"
#include "store/rows/rows_shared.h"

/* These bound how long the owner waits for a reader. */
enum {
    BODY_BYTES_MAX = 4096,
    READ_ROWS_MAX = 256,
    SCAN_ROWS_MAX = READ_ROWS_MAX - 16,
    READ_BYTES_MAX = 64 << 10,
};

/* ---- which ops ---- */

static bool is_plain_txn_read(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    return txn_header_get(&body, &header) && !(header.flags & TXN_FLAG_BULK);
}

/* An op is listed if it needs nothing of the leader's memory, takes time in proportion to the rows that it reads, and uses the
 * partition's time only to tell what has expired. Random choices, for one, are seeded by that time, which stands still here. */
bool shared_read_suits(const struct op *op)
{
    if (op->flags != OP_READ || op->body.n > BODY_BYTES_MAX) return false;
    switch (op->opcode) {
    case TXN_OP_READ:
    case TXN_OP_SCAN: return is_plain_txn_read(op);
    case KV_GET:
    case KV_MGET:
    case KV_STRLEN:
    case KV_GETRANGE:
    case KV_GETBIT:
    case KV_EXISTS:
    case KV_TYPE:
    case KV_TTL:
    case KV_LENGTH:
    case KV_HGET:
    case KV_HMGET:
    case KV_HLEN:
    case KV_HEXISTS:
    case KV_HSTRLEN:
    case KV_HGETALL:
    case KV_SISMEMBER:
    case KV_SMISMEMBER:
    case KV_SCARD:
    case KV_SMEMBERS:
    case KV_LRANGE:
    case KV_LINDEX:
    case KV_ZSCORE:
    case KV_ZRANK:
    case KV_ZRANK_SCORE:
    case KV_ZRANGE:
    case KV_XLEN:
    case KV_XRANGE: return true;
    default: return false;
    }
}

/* ---- a view of the cached rows ---- */

struct peek {
    const struct rows *rows;
    unsigned reader;
    size_t rows_left, bytes_left;
    bool tries_wider_ranges; /* than it needs, so the op itself says whether such a miss matters */
    bool gave_up;            /* some ops pass over a row that is not ready, but the owner might have had it */
    bool (*each)(void *ctx, struct bytes row, struct bytes value); /* of the scan under way */
    void *each_ctx;
};

static bool affords(struct peek *p, size_t bytes)
{
    p->gave_up = p->gave_up || p->rows_left == 0 || bytes > p->bytes_left;
    if (p->gave_up) return false;
    p->rows_left--;
    p->bytes_left -= bytes;
    return true;
}

static enum status peek_row(struct peek *p, struct bytes row, bool whole, struct bytes *out)
{
    struct bytes value = {0};
    enum status st = p->gave_up ? ST_NOT_READY : rows_peek(p->rows, p->reader, row, whole, &value);
    p->gave_up = st == ST_NOT_READY;
    if (!affords(p, whole ? value.n : 0)) return ST_NOT_READY;
    if (st == ST_OK) *out = value;
    return st;
}

static enum status peek_get(void *peek, struct bytes row, struct bytes *out) { return peek_row(peek, row, true, out); }

static enum status peek_get_front(void *peek, struct bytes row, struct bytes *out)
{
    return peek_row(peek, row, false, out);
}

static bool peek_each(void *peek, struct bytes row, struct bytes value)
{
    struct peek *p = peek;
    return affords(p, row.n + value.n) && p->each(p->each_ctx, row, value);
}

static enum status peek_scan(void *peek, struct bytes lo, struct bytes hi, bool reverse,
                             bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    struct peek *p = peek;
    p->each = each;
    p->each_ctx = each_ctx;
    bool missed = affords(p, 0) && rows_peek_range(p->rows, p->reader, lo, hi, reverse, peek_each, p) != ST_OK;
    if (missed && !p->tries_wider_ranges) p->gave_up = true;
    return missed || p->gave_up ? ST_NOT_READY : ST_OK;
}

static hlc_t deleted_at(void *deletes, struct bytes row) { return recent_deletes_bound(deletes, row); }

/* ---- reading ---- */

/* The permit's time lags, and only the owner can move it on. So every lag counts as a long one: a read that tells a time, or names a
 * key that expires soon, is left to the owner. */
static bool depends_on_time(const struct shared_read *q, struct op_view *view)
{
    if (!read_lag_may_matter(q->op, view->counters) || MUTATION("shared_read_of_expired_key")) return false;
    return read_lag_matters(q->op, view, MAX(clock_guard_wall_ms(q->clock), hlc_ms(view->ts)) + READ_LAG_LONG_MS + 1);
}

/* A snapshot that is later than the permit's time may be read if all later entries are stamped above it. The reader stores its claim
 * and then loads the limit. Before it stamps, the owner ends the limit and then loads the claims. So either the claim fails, or the
 * owner sees it. The first test only keeps a hopeless claim from moving the owner's clock. */
static bool claim_time(const struct shared_store *store, const struct permit *permit, uint16_t shard, hlc_t ts)
{
    _Atomic hlc_t *claimed = &store->readers[shard].claimed_ts;
    if (ts > atomic_load(&permit->ts_limit)) return false;
    if (ts > atomic_load(claimed) && !MUTATION("shared_snapshot_unclaimed")) atomic_store(claimed, ts);
    uint64_t stops = atomic_load(&store->time_stops);
    return atomic_load(&permit->time_stops) == stops && ts <= atomic_load(&permit->ts_limit);
}

static bool run_op(const struct shared_store *store, const struct permit *permit, const struct shared_read *q,
                   hlc_t complete_ts, struct buf *out)
{
    struct peek peek = {store->rows, q->shard, READ_ROWS_MAX, READ_BYTES_MAX, q->op->opcode == TXN_OP_SCAN};
    struct op_counters counters = permit->state.counters;
    /* A scan's page ends with its budget, which therefore runs out before the peek gives up. */
    uint64_t budget = (uint64_t)(q->op->opcode == TXN_OP_SCAN ? SCAN_ROWS_MAX : READ_ROWS_MAX) * OP_ROW_COST;
    struct op_view view = {.ctx = &peek,
                           .table = permit->state.table,
                           .by = permit->state.by,
                           .lo = &permit->state.lo,
                           .hi = &permit->state.hi,
                           .ts = complete_ts,
                           .counters = &counters,
                           .budget = &budget,
                           .get = peek_get,
                           .get_front = peek_get_front,
                           .scan = peek_scan,
                           .deleted_at = deleted_at,
                           .deleted_after = recent_deletes_after,
                           .deleted_at_ctx = (void *)store->deletes,
                           .deleted_after_ctx = (void *)store->deletes};
    if (depends_on_time(q, &view)) return false;
    if (txn_is_op(q->op->opcode) && q->consistency->after > view.ts) {
        if (!claim_time(store, permit, q->shard, q->consistency->after)) return false;
        view.ts = q->consistency->after;
    }
    return op_run(q->op, &view, out) == ST_OK && !peek.gave_up;
}

static bool permits(const struct permit *permit, const struct shared_read *q)
{
    if (atomic_load(&permit->until_ns) == 0) return false;
    /* A follower may have shown the session an entry that is not applied here. */
    if (q->consistency->after > permit->state.applied_ts && atomic_load(&permit->is_behind)) return false;
    return point_in(q->at, &permit->state.lo, &permit->state.hi);
}

/* Asked after the answer is made: a pause may have outlasted the lease, or the leader may have given it up meanwhile. */
static bool still_holds(const struct permit *permit, const struct shared_read *q)
{
    uint64_t until_ns = atomic_load(&permit->until_ns);
    return env_now_ns(q->clock->env) < until_ns || MUTATION("shared_read_under_lost_lease");
}

static void sample(struct shared_reader *s, const struct permit_state *state, const struct op *op)
{
    s->reads += s->reads < UINT16_MAX;
    if (s->reads < s->gap || spsc_ring_is_full(&s->samples)) return;
    struct read_sample *taken = mem_alloc(sizeof *taken + op->body.n);
    *taken = (struct read_sample){state->table, s->reads, state->by, *op};
    if (op->body.n != 0) memcpy(taken->body, op->body.p, op->body.n);
    taken->op.body.p = taken->body;
    spsc_ring_push(&s->samples, (uintptr_t)taken);
    s->reads = 0;
    /* Not every n-th: clients that do n things in turn would show one of them. */
    s->gap = 1 + (uint32_t)rng_below(&s->rng, 2 * atomic_load_explicit(&s->mean_gap, memory_order_relaxed) - 1);
}

static bool read_leader(const struct shared_store *store, const struct permit *permit, const struct shared_read *q,
                        struct buf *out)
{
    if (!permits(permit, q) || !run_op(store, permit, q, atomic_load(&permit->ts), out) || !still_holds(permit, q))
        return false;
    q->consistency->got = (struct receipt){
        .level = LEVEL_STRONG, .node_id = store->node_id, .ts = permit->state.applied_ts};
    return true;
}

/* The read's proof says that these rows are complete up to its time. That stays true whoever leads, so it needs no lease and no claim. */
static bool read_follower(const struct shared_store *store, const struct permit *permit, const struct shared_read *q,
                          struct buf *out)
{
    const struct permit_state *state = &permit->state;
    struct applied_rows rows = {&state->lo, &state->hi, state->applied_ts, &state->counters};
    hlc_t ts = MAX(state->applied_ts, q->consistency->after);
    if (!proof_fits_rows(q->op, rows) && !MUTATION("shared_read_behind_its_proof")) return false;
    if (!run_op(store, permit, q, ts, out)) return false;
    q->consistency->got = (struct receipt){.level = q->consistency->level.kind,
                                           .follower = true,
                                           .node_id = store->node_id,
                                           .ts = ts,
                                           .stale_ns = UINT64_MAX};
    return true;
}

static bool read_inside_latch(const struct shared_store *store, const struct shared_read *q, struct buf *out)
{
    struct permit *permit = map_get(&store->permits, q->partition_id);
    if (permit == NULL || !(atomic_load(&permit->follows) ? read_follower : read_leader)(store, permit, q, out))
        return false;
    q->consistency->generation = 0;
    *q->out_seen_hi = permit->state.hi;
    *q->out_seen_before = point_compare(&permit->state.lo, q->at) < 0;
    _Atomic uint64_t *reads = &permit->counts[q->shard].reads;
    atomic_store_explicit(reads, atomic_load_explicit(reads, memory_order_relaxed) + 1, memory_order_relaxed);
    sample(&store->readers[q->shard], &permit->state, q->op);
    return true;
}

bool shared_read_now(struct shared_reads *s, const struct shared_read *q, struct buf *out)
{
    if (q->store >= s->store_count || q->consistency->term_below != 0 || !shared_read_suits(q->op)) return false;
    const struct shared_store *store = &s->stores[q->store];
    if (q->catalog_epoch < atomic_load(&store->tables_epoch)) return false; /* replica invariant 29 */
    if (!latch_enter(store->latch, q->shard)) return false;
    size_t result_at = out->n;
    bool done = read_inside_latch(store, q, out);
    latch_leave(store->latch, q->shard);
    if (!done) out->n = result_at;
    return done;
}

/* ---- life ---- */

struct shared_reads *shared_reads_new(uint16_t stores, uint16_t shards)
{
    struct shared_reads *s = mem_zalloc(sizeof *s + stores * sizeof *s->stores);
    s->store_count = stores;
    for (uint16_t i = 0; i < stores; i++) s->stores[i].latch = latch_new(shards);
    return s;
}

void shared_reads_free(struct shared_reads *s)
{
    for (uint16_t i = 0; s != NULL && i < s->store_count; i++) {
        ASSERT(s->stores[i].permits.count == 0);
        latch_free(s->stores[i].latch);
    }
    mem_free(s);
}
