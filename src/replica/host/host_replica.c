/* host_replica.c - dropping the replicas of a store, and whose members' stores it watches.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "replica/host/host_internal.h"
#include "replica/repair/loss.h"
#include "replica/shared/permits.h"
#include "table/place.h"

static void unwatch(struct host *h, store_addr_t *stores, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (stores[i] != h->self) liveness_unref(&h->liveness, stores[i]);
    mem_free(stores);
}

/* The roles of the members that this replica sends heartbeats to. In a small group that is all of them, so that a learner has its
 * leases before it votes. In a large one, all to all would be quadratic: only the leader watches learners, and they watch nobody. */
static uint8_t watched_roles(const struct replica *r, const struct raft_view *view)
{
    const uint8_t voters = RAFT_VOTER | RAFT_VOTER_OUT;
    if (view->config->count <= RAFT_VOTERS_MAX || view->role == RAFT_LEADER) return voters | RAFT_LEARNER;
    const struct raft_member *self = raft_config_find(view->config, r->replica_id);
    return self != NULL && self->roles == RAFT_LEARNER ? 0 : voters;
}

void host_watch_config(struct replica *r)
{
    struct host *h = r->host;
    struct raft_view view;
    raft_view(r->raft, &view);
    const struct raft_config *c = view.config;
    uint8_t roles = watched_roles(r, &view);
    size_t count = 0, old_count = r->members.watched_count;
    for (size_t i = 0; i < c->count; i++) count += (c->members[i].roles & roles) != 0;
    if (r->members.watched_index == view.config_index && old_count == count) return;
    store_addr_t *old = r->members.watched;
    r->members.watched_index = view.config_index;
    r->members.watched_count = 0;
    r->members.watched = mem_alloc(count * sizeof *r->members.watched);
    for (size_t i = 0; i < c->count; i++) {
        if (!(c->members[i].roles & roles)) continue;
        r->members.watched[r->members.watched_count++] = c->members[i].store;
        liveness_ref(&h->liveness, c->members[i].store);
    }
    unwatch(h, old, old_count); /* after that, so that who stays is not forgotten in between */
}

void host_delete_rows(const struct replica *r, const struct point *lo, const struct point *hi)
{
    struct row_ranges rows;
    row_ranges_init(&rows, r->table, lo, hi);
    for (unsigned i = 0; i < rows.n; i++)
        rows_delete_range(r->host->rows, buf_view(&rows.at[i].lo), buf_view(&rows.at[i].hi));
    row_ranges_deinit(&rows);
}

enum status host_hash_rows(struct engine *e, const struct engine_snapshot *s, const struct row_ranges *rows,
                           bool (*skip)(void *ctx, struct bytes key, struct bytes value), void *ctx, uint64_t *out_hash,
                           uint64_t *out_rows, struct error *err)
{
    enum status st = ST_OK;
    *out_hash = *out_rows = 0;
    for (unsigned i = 0; i < rows->n && st == ST_OK; i++) {
        uint64_t hash = 0, count = 0;
        st = engine_checksum(e, s, buf_view(&rows->at[i].lo), buf_view(&rows->at[i].hi), skip, ctx, &hash, &count, err);
        *out_hash = i == 0 ? hash : hash_u64(*out_hash ^ hash);
        *out_rows += count;
    }
    return st;
}

/* The rows of some replicas: so many go with one flush of the engine. */
#define DROPS_MAX 64

struct drop_job {
    struct env_job job;
    struct host *host;
    struct replica *replicas[DROPS_MAX];
    struct row_ranges rows[DROPS_MAX];       /* of their partitions … */
    struct buf lo[DROPS_MAX], hi[DROPS_MAX]; /* … and their own, which say that the others are there: these go last */
    size_t count;
    uint64_t ticket;
    enum status status;
    struct error err;
};

static void drop_run(struct env_job *job)
{
    struct drop_job *d = CONTAINER_OF(job, struct drop_job, job);
    struct engine_range *all = mem_alloc(d->count * (ROW_RANGES_MAX + 1) * sizeof *all);
    size_t n = 0;
    for (size_t i = 0; i < d->count; i++) {
        const struct row_ranges *rows = &d->rows[i];
        for (unsigned k = 0; k < rows->n; k++) {
            struct engine_range x = {.lo = buf_view(&rows->at[k].lo), .hi = buf_view(&rows->at[k].hi)};
            if (bytes_compare(x.lo, x.hi) < 0) all[n++] = x;
        }
        all[n++] = (struct engine_range){.lo = buf_view(&d->lo[i]), .hi = buf_view(&d->hi[i]), .last = true};
    }
    host_take_time(d->host, d->ticket);
    d->status = engine_drop_ranges(d->host->engine, all, n, &d->err);
    mem_free(all);
}

static void drop_finish(struct host *h, struct replica *r, bool rows_gone)
{
    diag(DIAG_INFO, "replica.dropped partition=%llu replica=%llu", (unsigned long long)r->partition_id,
         (unsigned long long)r->replica_id);
    map_remove(&h->drop.by_partition, r->partition_id);
    if (rows_gone) host_open_again(h, r->partition_id);
    replica_free(r);
}

/* A drop ends with a flush. If the disk has no room for that, the drop waits as any flush does, and is then repeated. */
static void drop_done(struct env_job *job)
{
    struct drop_job *d = CONTAINER_OF(job, struct drop_job, job);
    struct host *h = d->host;
    h->drop.is_running = false;
    bool waits = d->status == ST_DISK_FULL && !MUTATION("full_disk_fails_drop");
    if (waits) {
        h->space.drop_ns = host_now(h) + NS_PER_S;
        host_tick_soon(h);
    } else if (d->status != ST_OK) {
        host_fail(h, d->status, d->err.text);
    }
    for (size_t i = 0; i < d->count; i++) {
        if (waits) list_push_back(&h->drop.waiting, &d->replicas[i]->busy);
        else drop_finish(h, d->replicas[i], d->status == ST_OK);
        if (d->status == ST_OK && !h->closing) reclaim_note_dropped(h, &d->rows[i]);
        else row_ranges_deinit(&d->rows[i]);
        buf_deinit(&d->lo[i]);
        buf_deinit(&d->hi[i]);
    }
    mem_free(d);
}

static void add_drop(struct drop_job *d, struct replica *r)
{
    size_t i = d->count++;
    d->replicas[i] = r;
    row_ranges_init(&d->rows[i], r->table, &r->lo, &r->hi);
    row_system(&d->lo[i], r->partition_id, 0, BYTES_LIT(""));
    row_system(&d->hi[i], r->partition_id, 0xff, BYTES_LIT(""));
    host_delete_rows(r, &r->lo, &r->hi);
    rows_delete_range(d->host->rows, buf_view(&d->lo[i]), buf_view(&d->hi[i]));
}

void host_drop_later(struct replica *r)
{
    host_takes_slots(r);
    map_set(&r->host->drop.by_partition, r->partition_id, r);
    list_push_back(&r->host->drop.waiting, &r->busy);
    host_tick_soon(r->host);
}

/* Takes it out of all that knows it; its jobs may still be under way. */
static void detach(struct replica *r, enum status st)
{
    struct host *h = r->host;
    permit_revoke(r);
    map_remove(&h->replicas, r->partition_id);
    split_unpark_all(h, r, st);
    host_background_refuse(h, r, st);
    replica_lost_leadership(r);
    replica_long_abandon(r);
    r->dropped = true;
    host_share(r, false);
    due_set(r, UINT64_MAX);
    snapshot_abort_all(r);
    prefetch_forget_all(r);
    disk_read_forget(r);
    near_free(r);
    unwatch(h, r->members.watched, r->members.watched_count);
    r->members.watched = NULL;
    r->members.watched_count = 0;
    if (link_linked(&r->busy)) link_remove(&r->busy);
    admit_remove(r);
    if (link_linked(&r->loaded)) link_remove(&r->loaded);
    if (link_linked(&r->apply.link)) link_remove(&r->apply.link);
    for (struct link *k = list_first(&h->log_waits.after); k != NULL; k = list_next(&h->log_waits.after, k)) {
        struct after *a = CONTAINER_OF(k, struct after, link);
        if (a->replica == r) a->replica = NULL;
    }
}

void host_drop_now(struct replica *r)
{
    loss_log_discarded(r);
    detach(r, ST_NOT_LEADER);
    log_drop(r->host->log, r->replica_id);
    host_drop_later(r);
}

/* Is it closed, and its neighbour here does not know yet whether it takes its rows over? */
static bool is_needed(const struct replica *r)
{
    const struct host *h = r->host;
    const struct replica *left = r->shape.into != 0 ? host_replica(h, r->shape.into) : NULL;
    if (r->shape.into == 0 || h->failed || MUTATION("closed_copy_dropped")) return false;
    if (left == NULL) return map_get(&h->opening.by_partition, r->shape.into) != NULL;
    return left->applied != 0 && !left->stopped && left->shape.plan_epoch < r->shape.plan_epoch;
}

bool host_drop_replica(struct host *h, uint64_t partition_id)
{
    if (host_open_abandon(h, partition_id)) return true;
    struct replica *r = host_replica(h, partition_id);
    if (r == NULL) return true;
    if (is_needed(r)) return false;
    if (r->shape.split_index != 0 && !h->failed) { /* a crash now would leave nobody who makes the child again */
        host_flush_soon(h);
        return false;
    }
    host_drop_now(r);
    return true;
}

/* ---- merges ---- */

void host_retire(struct replica *r, struct replica *by)
{
    struct host *h = r->host;
    struct buf lo = {0}, hi = {0};
    bool led = replica_leads(r);
    r->merging.retired_for = by->partition_id;
    if (led) raft_step_down(r->raft, host_now(h), "it was merged");
    detach(r, ST_MOVED);
    if (led) h->options.changed(h->options.ctx, r); /* it leads no more */
    /* In one batch with what the other one's applied row says. */
    row_system(&lo, r->partition_id, 0, BYTES_LIT(""));
    row_system(&hi, r->partition_id, 0xff, BYTES_LIT(""));
    rows_delete_range(h->rows, buf_view(&lo), buf_view(&hi));
    buf_deinit(&lo);
    buf_deinit(&hi);
    h->drop.merged[h->drop.merged_at].from = r->partition_id;
    h->drop.merged[h->drop.merged_at].to = by->partition_id;
    h->drop.merged_at = (h->drop.merged_at + 1) % MERGED_MAX;
    list_push_back(&h->drop.waiting, &r->busy);
    host_tick_soon(h);
}

struct replica *host_replica_or_heir(const struct host *h, uint64_t partition_id)
{
    struct replica *r = host_replica(h, partition_id);
    for (size_t hops = 0; r == NULL && hops < MERGED_MAX;
         hops++) { /* who took it over may have been taken over since */
        size_t i = 0;
        while (i < MERGED_MAX && h->drop.merged[i].from != partition_id) i++;
        if (i == MERGED_MAX || partition_id == 0) return NULL;
        partition_id = h->drop.merged[i].to;
        r = host_replica(h, partition_id);
    }
    return r;
}

/* Its log goes once the merge is durable: until then a crash needs its votes. */
static void reap_retired(struct replica *r)
{
    struct host *h = r->host;
    const struct replica *by = host_replica(h, r->merging.retired_for);
    if (by != NULL && by->shape.split_index != 0 && !h->failed) return;
    link_remove(&r->busy);
    log_drop(h->log, r->replica_id);
    replica_free(r);
}

bool host_freed(const struct host *h, uint64_t partition_id, uint64_t replica_id)
{
    const struct replica *r = map_get(&h->replicas, partition_id);
    return h->drop.has_cleaned && !h->failed && !h->closing && (r == NULL || r->replica_id != replica_id) &&
           map_get(&h->opening.by_partition, partition_id) == NULL &&
           map_get(&h->drop.by_partition, partition_id) == NULL;
}

/* Frees what was dropped once no job points at it any more. */
void host_reap_dropped(struct host *h)
{
    struct drop_job *d = NULL;
    struct link *next;
    bool must_wait = h->drop.is_running || host_now(h) < h->space.drop_ns;
    for (struct link *k = list_first(&h->drop.waiting); k != NULL; k = next) {
        struct replica *r = CONTAINER_OF(k, struct replica, busy);
        next = list_next(&h->drop.waiting, k);
        if (r->jobs != 0 || r->copies.receive != NULL) continue;
        if (r->merging.retired_for != 0) {
            reap_retired(r);
            continue;
        }
        if (must_wait || (d != NULL && d->count == DROPS_MAX) || !rows_may_delete(h->rows, ROW_RANGES_MAX + 1))
            continue; /* with the next ones */
        if (d == NULL) {
            d = mem_zalloc(sizeof *d);
            d->job = (struct env_job){.run = drop_run, .done = drop_done};
            d->host = h;
        }
        link_remove(k);
        add_drop(d, r);
    }
    if (d == NULL) return;
    h->drop.is_running = true;
    host_submit_unhurried(h, &d->job, &d->ticket);
}

size_t host_log_replicas(const struct host *h, uint64_t replica_id, bool *out_known)
{
    const struct log_replica *on_disk;
    size_t n = 0;
    *out_known = false;
    for (size_t i = 0; log_each_replica(h->log, &i, &on_disk); n++)
        *out_known = *out_known || on_disk->replica_id == replica_id;
    return n;
}

/* An open one may be a stranger, too: a closed copy, say, which the catalog does not name any more. */
bool host_drop_strangers(struct host *h, bool (*known)(void *ctx, uint64_t replica_id), void *ctx)
{
    const struct log_replica *on_disk;
    struct replica *r;
    struct map open = {0};
    uint64_t strangers[64];
    size_t n = 0;
    bool all_open = true;
    for (size_t i = 0; host_each_replica(h, &i, &r);) map_set(&open, r->replica_id, r);
    for (size_t i = 0; n < ARRAY_COUNT(strangers) && log_each_replica(h->log, &i, &on_disk);) {
        if (map_get(&open, on_disk->replica_id) != NULL) continue;
        if (known(ctx, on_disk->replica_id)) all_open = false;
        else strangers[n++] = on_disk->replica_id;
    }
    for (size_t i = 0; i < n; i++) log_drop(h->log, strangers[i]);
    map_deinit(&open);
    return all_open && n < ARRAY_COUNT(strangers);
}

bool host_drop_tables(struct host *h, bool (*known)(void *ctx, uint32_t table), void *ctx)
{
    struct error err = {0};
    struct buf lo = {0}, hi = {0};
    enum status st = ST_OK;
    host_hurry(h); /* it flushes on the loop */
    for (uint64_t table = TABLE_DEFAULT; table < TABLE_SYSTEM && st == ST_OK; table++) {
        buf_clear(&lo);
        buf_clear(&hi);
        buf_put_be32(&lo, (uint32_t)table);
        buf_put_be32(&hi, TABLE_SYSTEM);
        struct engine_iter *it = engine_iter_new(h->engine, NULL, buf_view(&lo), buf_view(&hi), ENGINE_DISK);
        engine_iter_first(it);
        bool found = engine_iter_valid(it);
        if (found) table = get_be32(engine_iter_key(it).p);
        else st = engine_iter_status(it, &err);
        engine_iter_free(it);
        if (!found) break;
        if (known(ctx, (uint32_t)table)) continue;
        buf_clear(&lo);
        buf_clear(&hi);
        buf_put_be32(&lo, (uint32_t)table);
        buf_put_be32(&hi, (uint32_t)table + 1);
        st = engine_drop_range(h->engine, buf_view(&lo), buf_view(&hi), &err);
        if (st == ST_OK) diag(DIAG_INFO, "store.table_dropped table=%u", (unsigned)table);
    }
    buf_deinit(&lo);
    buf_deinit(&hi);
    bool waits = st == ST_BUSY || st == ST_DISK_FULL;
    if (st != ST_OK && !waits) host_fail(h, st, err.text);
    return !waits;
}

enum status host_checksum(struct replica *r, bool (*skip)(void *replica, struct bytes key, struct bytes value),
                          uint64_t *out_applied, uint64_t *out_hash, uint64_t *out_rows, struct error *err)
{
    struct host *h = r->host;
    struct row_ranges rows;
    row_ranges_init(&rows, r->table, &r->lo, &r->hi);
    enum status st = rows_flush(h->rows, err);
    if (st == ST_OK) {
        struct engine_snapshot *s = engine_snapshot_take(h->engine);
        st = host_hash_rows(h->engine, s, &rows, skip, r, out_hash, out_rows, err);
        engine_snapshot_release(h->engine, s);
        *out_applied = r->applied;
    }
    row_ranges_deinit(&rows);
    return st;
}

const char *drops_check(const struct host *h)
{
    struct replica *r;
    uint64_t id;
    void *former;
    for (size_t i = 0; host_each_replica(h, &i, &r);)
        if (r->dropped || r->merging.retired_for != 0) return "drops 1: a dropped replica is open";
    for (const struct link *k = list_first(&h->drop.waiting); k != NULL; k = list_next(&h->drop.waiting, k)) {
        r = CONTAINER_OF(k, struct replica, busy);
        if (host_replica(h, r->partition_id) == r) return "drops 2: an open replica waits to be freed";
    }
    for (size_t i = 0; map_each(&h->drop.by_partition, &i, &id, &former);)
        if (host_replica(h, id) == former) return "drops 2: the rows of an open replica are being deleted";
    return NULL;
}
