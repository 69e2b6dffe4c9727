/* permits.c - see permits.h. README.md says why a permit may lag behind its replica within a loop iteration.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/shared/permits.h"

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/txn/txn_op.h"
#include "replica/eviction.h"
#include "replica/host/host_internal.h"
#include "replica/serve/proofs.h"
#include "replica/shared/shared_internal.h"
#include "replica/txn/txn_leader.h"
#include "store/rows/rows_shared.h"

#define RENEW_NS    (50 * NS_PER_MS)
#define VALID_NS    (500 * NS_PER_MS) /* also under an endless lease, so that snapshots stay recent */
#define IDLE_NS     NS_PER_S
#define RETRY_NS    (200 * NS_PER_US)
#define PERMITS_MAX 1024u /* of a store; its other partitions are read by messages */
#define SAMPLES_MIN 8u    /* of a shard, between two renewals */

struct permits {
    struct host *host;
    struct shared_store *store;
    unsigned shards;
    struct env_timer renew; /* runs while there are permits */
    struct env_timer retry; /* runs while `waiting` is not empty */
    struct buf waiting;     /* uint64_t: partitions that have entries to apply once the readers have left */
};

static struct latch *latch_of(const struct host *h) { return h->permits != NULL ? h->permits->store->latch : NULL; }

static struct permit *permit_of(const struct replica *r)
{
    const struct permits *p = r->host->permits;
    struct permit *permit = p != NULL ? map_get(&p->store->permits, r->partition_id) : NULL;
    return permit != NULL && permit->replica == r ? permit : NULL;
}

/* ---- what a permit says ---- */

/* The conditions of replica_read_now that do not depend on the request. Where that looks at more than rows, there is no permit:
 * through the overlay of an asynchronous table, at a split's barrier, at a generation, or to note a key's use for eviction. */
static bool may_be_shared(const struct replica *r, const struct raft_view *view)
{
    if (r->host->failed || r->stopped || r->installing) return false;
    if (view->role == RAFT_LEADER ? r->applied_term != view->term : !proof_was_used_lately(r)) return false;
    if (view->config->acks == RAFT_ACKS_LEADER || r->ahead != NULL || replica_serves_to(r) != &r->hi) return false;
    if (r->table == TABLE_CATALOG || r->by.kind == EVERYWHERE || eviction_notes_reads(r)) return false;
    return !txn_leader_is_busy(r, TXN_OP_READ) && !txn_leader_is_busy(r, KV_GET);
}

static bool copy_state(struct permit *permit, const struct replica *r)
{
    if (permit->state.applied == r->applied) return true;
    if (!latch_try_close(latch_of(r->host))) return false;
    permit->state = (struct permit_state){r->applied, r->applied_ts, r->table, r->by, r->lo, r->hi, r->counters};
    return true;
}

void permit_raise_time(struct replica *r)
{
    struct permit *permit = permit_of(r);
    if (permit != NULL) atomic_store_explicit(&permit->ts, MAX(r->applied_ts, r->read_ts), memory_order_release);
}

/* As in read_timestamp, the time stands still while an entry is in flight, and at the limit of the clock. */
static void update_time_limit(struct permit *permit, struct replica *r, const struct raft_view *view, uint64_t now)
{
    bool in_flight = view->last_index > r->applied;
    if (in_flight && atomic_load(&permit->ts_limit) != 0) {
        const struct entry *last = raft_entry_peek(r->raft, view->last_index);
        ASSERT(last == NULL || last->kind != ENTRY_OPS); /* which was stamped without permit_stop_time */
    }
    atomic_store(&permit->ts_limit, in_flight ? 0 : raft_hlc_limit(r->raft, now));
    atomic_store(&permit->time_stops, atomic_load(&r->host->permits->store->time_stops));
}

static void suspend(struct permit *permit)
{
    atomic_store(&permit->follows, false);
    atomic_store(&permit->until_ns, 0);
    atomic_store(&permit->ts_limit, 0);
}

void permit_update(struct replica *r)
{
    struct permit *permit = permit_of(r);
    struct raft_view view;
    if (permit == NULL) return;
    raft_view(r->raft, &view);
    uint64_t now = host_now(r->host), lease_until_ns = raft_lease_until(r->raft);
    if (MUTATION("shared_read_under_lost_lease") && lease_until_ns <= now) return;
    bool is_behind = r->applied < view.commit;
    bool lags_followers = is_behind && r->nears_term == view.term; /* replica invariant 24 */
    if (!may_be_shared(r, &view) || lags_followers || !copy_state(permit, r)) {
        suspend(permit);
        return;
    }
    if (view.role != RAFT_LEADER) {
        if (atomic_load(&permit->follows)) return;
        suspend(permit);
        atomic_store(&permit->follows, true);
        return;
    }
    atomic_store(&permit->follows, false);
    atomic_store(&permit->is_behind, is_behind);
    permit_raise_time(r);
    update_time_limit(permit, r, &view, now);
    atomic_store(&permit->until_ns, MIN(lease_until_ns, now + VALID_NS));
}

void permit_revoke(struct replica *r)
{
    struct permit *permit = permit_of(r);
    if (permit == NULL) return;
    suspend(permit);
    permit->replica = NULL; /* the next renewal frees it */
}

/* ---- the times that readers claim: see claim_time ---- */

static void see_claims(const struct permits *p)
{
    for (unsigned i = 0; i < p->shards; i++) hlc_see(&p->host->clock, atomic_load(&p->store->readers[i].claimed_ts));
}

/* Also without a permit, as the partition may have had one, or the one that it was split from. */
void permit_stop_time(struct replica *r)
{
    struct permit *permit = permit_of(r);
    if (permit != NULL) atomic_store(&permit->ts_limit, 0);
    if (r->host->permits != NULL) see_claims(r->host->permits);
}

void permits_stop_time(void *host)
{
    const struct permits *p = ((struct host *)host)->permits;
    if (p == NULL) return;
    atomic_fetch_add(&p->store->time_stops, 1);
    see_claims(p);
}

/* ---- applying ---- */

void permit_suspend(struct replica *r)
{
    struct permit *permit = permit_of(r);
    latch_close(latch_of(r->host));
    if (permit != NULL) suspend(permit);
}

bool permit_is_suspended(const struct replica *r)
{
    const struct permit *permit = permit_of(r);
    return !latch_is_open(latch_of(r->host)) &&
           (permit == NULL || (atomic_load(&permit->until_ns) == 0 && !atomic_load(&permit->follows)));
}

static void wait_for_readers(struct permits *p, uint64_t partition_id)
{
    for (size_t i = 0; i < BUF_COUNT(p->waiting, uint64_t); i++)
        if (BUF_ITEMS(p->waiting, uint64_t)[i] == partition_id) return;
    if (p->waiting.n == 0) env_timer_start(&p->retry, RETRY_NS);
    buf_put(&p->waiting, &partition_id, sizeof partition_id);
    latch_keep_from_opening(p->store->latch, true);
}

bool permit_try_suspend(struct replica *r)
{
    if (!latch_try_close(latch_of(r->host))) {
        wait_for_readers(r->host->permits, r->partition_id);
        return false;
    }
    permit_suspend(r);
    return true;
}

/* The latch stays closed until the turn in which they apply. */
static void on_retry(struct env_timer *timer)
{
    struct permits *p = CONTAINER_OF(timer, struct permits, retry);
    if (!latch_try_close(p->store->latch)) {
        env_timer_start(&p->retry, RETRY_NS);
        return;
    }
    for (size_t i = 0; i < BUF_COUNT(p->waiting, uint64_t); i++) {
        struct replica *r = host_replica(p->host, BUF_ITEMS(p->waiting, uint64_t)[i]);
        if (r != NULL) host_wake(r);
    }
    buf_clear(&p->waiting);
    env_defer(p->host->loop, &p->host->turns.task);
}

bool permits_try_close(struct host *h) { return latch_try_close(latch_of(h)); }

void permits_end_turn(struct host *h)
{
    if (h->permits == NULL || h->permits->waiting.n != 0) return;
    latch_keep_from_opening(latch_of(h), false);
    latch_open(latch_of(h));
}

/* ---- what the readers have done ---- */

/* They count as the replica's own reads do, but not as time of its thread. */
static void count_reads(struct replica *r, uint64_t reads, uint64_t now)
{
    struct host *h = r->host;
    h->stats.reads_shared += reads;
    if (replica_leads(r)) {
        h->stats.reads_lease += reads;
    } else {
        h->stats.reads_near += reads;
        proof_note_use(r);
    }
    h->background.budget.heard.requests += reads;
    replica_asked(r, now);
    if (r->demand != NULL) {
        demand_count(r->demand, now, &(struct op){.opcode = TXN_OP_READ});
        r->demand->requests += (uint32_t)(reads - 1);
    }
    load_pass(&r->load, now);
    r->load.counts.reads += reads;
    if (!link_linked(&r->loaded)) list_push_back(&h->loaded, &r->loaded);
    if (now > r->told.at_ns + NS_PER_S) host_wake(r);
    host_tick_soon(h); /* which keeps the limit of the clock well ahead */
}

static void take_reads(const struct permits *p, struct permit *permit, uint64_t now)
{
    uint64_t reads = 0;
    for (unsigned i = 0; i < p->shards; i++)
        reads += atomic_load_explicit(&permit->counts[i].reads, memory_order_relaxed);
    if (reads == permit->reads_taken) return;
    count_reads(permit->replica, reads - permit->reads_taken, now);
    permit->reads_taken = reads;
    permit->used_ns = now;
}

static struct read_sample *pop_sample(struct shared_reader *s)
{
    uint64_t item;
    return spsc_ring_pop(&s->samples, &item) ? (struct read_sample *)(uintptr_t)item : NULL;
}

/* The shards together take about as many samples as the store does of its own requests. */
static void take_samples(const struct permits *p, struct shared_reader *s, uint64_t now)
{
    uint64_t reads = 0, wanted = MAX(HOT_SAMPLES * RENEW_NS / HOT_PERIOD_NS / (p->shards - 1), SAMPLES_MIN);
    struct read_sample *sample;
    for (unsigned n = 0; n < SPSC_RING_ITEMS && (sample = pop_sample(s)) != NULL; n++) {
        hot_add_sample(&p->host->hot, now, sample->table, sample->by, &sample->op, sample->reads);
        reads += sample->reads;
        mem_free(sample);
    }
    atomic_store_explicit(&s->mean_gap, (uint32_t)MIN(reads / wanted + 1, HOT_EVERY_MAX), memory_order_relaxed);
}

/* ---- renewing ---- */

static void on_renew(struct env_timer *timer)
{
    struct permits *p = CONTAINER_OF(timer, struct permits, renew);
    struct shared_store *store = p->store;
    struct buf unused = {0};
    uint64_t now = host_now(p->host), id;
    void *value;
    rows_take_notes(p->host->rows);
    for (unsigned i = 0; i < p->shards; i++) take_samples(p, &store->readers[i], now);
    for (size_t at = 0; map_each(&store->permits, &at, &id, &value);) {
        struct permit *permit = value;
        if (permit->replica != NULL) {
            take_reads(p, permit, now);
            replica_vouches(permit->replica, &(hlc_t){0}); /* which moves the partition's time on, if it can */
            permit_update(permit->replica);
        }
        if (permit->replica == NULL || now > permit->used_ns + IDLE_NS) buf_put(&unused, &id, sizeof id);
    }
    for (size_t i = 0; i < BUF_COUNT(unused, uint64_t) && latch_try_close(store->latch); i++)
        mem_free(map_remove(&store->permits, BUF_ITEMS(unused, uint64_t)[i]));
    buf_deinit(&unused);
    if (store->permits.count != 0) env_timer_start(&p->renew, RENEW_NS);
}

/* ---- life ---- */

/* Until now the latch has never been open, so nothing had to close it. */
static void start_sharing(struct host *h)
{
    ASSERT(h->options.store < h->options.shared->store_count);
    struct shared_store *store = &h->options.shared->stores[h->options.store];
    struct permits *p = h->permits = mem_alloc(sizeof *p);
    *p = (struct permits){h, store, latch_readers(store->latch)};
    ASSERT(p->shards > 1);
    env_timer_init(h->loop, &p->renew, on_renew);
    env_timer_init(h->loop, &p->retry, on_retry);
    store->node_id = h->options.node_id;
    store->rows = h->rows;
    store->deletes = &h->deletes;
    store->readers = mem_zalloc(p->shards * sizeof *store->readers);
    for (unsigned i = 0; i < p->shards; i++) {
        rng_init(&store->readers[i].rng, h->self + i);
        store->readers[i].mean_gap = 1;
    }
    rows_share(h->rows, store->latch);
    h->deletes.latch = store->latch;
    permits_follow_catalog(h);
    latch_start(store->latch, h->loop);
}

void permit_grant(struct replica *r, const struct op *op)
{
    struct host *h = r->host;
    struct raft_view view;
    if (h->options.shared == NULL || h->closing || permit_of(r) != NULL || !shared_read_suits(op)) return;
    raft_view(r->raft, &view);
    if (!may_be_shared(r, &view)) return;
    if (h->permits == NULL) start_sharing(h);
    struct shared_store *store = h->permits->store;
    if (store->permits.count == PERMITS_MAX || map_get(&store->permits, r->partition_id) != NULL) return;
    if (!latch_try_close(store->latch)) return;
    struct permit *permit = mem_zalloc(sizeof *permit + (h->permits->shards + 1u) * sizeof *permit->counts);
    permit->replica = r;
    permit->used_ns = host_now(h);
    if (store->permits.count == 0) env_timer_start(&h->permits->renew, RENEW_NS);
    map_set(&store->permits, r->partition_id, permit);
    permit_update(r);
}

void permits_follow_catalog(struct host *h)
{
    if (h->permits != NULL && h->catalog != NULL)
        atomic_store(&h->permits->store->tables_epoch, h->catalog->tables_epoch);
}

void permits_stop(struct host *h)
{
    struct permits *p = h->permits;
    uint64_t id;
    void *permit;
    if (p == NULL) return;
    latch_stop(p->store->latch);
    see_claims(p);
    env_timer_stop(&p->renew);
    env_timer_stop(&p->retry);
    for (size_t at = 0; map_each(&p->store->permits, &at, &id, &permit);) mem_free(permit);
    map_deinit(&p->store->permits);
    for (unsigned i = 0; i < p->shards; i++)
        for (struct read_sample *sample; (sample = pop_sample(&p->store->readers[i])) != NULL;) mem_free(sample);
    mem_free(p->store->readers);
    buf_deinit(&p->waiting);
    mem_free(p);
    h->permits = NULL;
}
