/* host.c - a store at work: opening it, the turn, the log's news, and its replicas.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/host/host.h"

#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "env/yielding.h"
#include "model/catalog/catalog.h"
#include "replica/eviction.h"
#include "replica/fetch/read_fetch.h"
#include "replica/fetch/write_fetch.h"
#include "replica/host/host_check.h"
#include "replica/host/host_internal.h"
#include "replica/host/host_shrink.h"
#include "replica/host/host_stall.h"
#include "replica/repair/takeover.h"
#include "replica/shared/permits.h"
#include "replica/txn/recent_writes.h"
#include "replica/txn/txn_leader.h"
#include "store/log/backlog.h"
#include "store/log/log_format.h"
#include "store/memory_account.h"
#include "table/definition.h"
#include "table/place.h"

#define QUIET_NS   (500 * NS_PER_MS) /* between ticks of a store where nothing happens: below hlc_ahead_ms */
#define RESTING_NS NS_PER_S          /* after so long without anything to do it rests */
#define HURRY_NS   (10 * NS_PER_MS)  /* at least, between beats that do not wait for their time */
#define TURN_NS    (10 * NS_PER_MS)
/* Replicas that have their turn, or are looked at by a tick, before the loop does something else. */
#define TURNS_MAX  256
#define TICKS_MAX  1024

_Static_assert(REPLICA_OP_BYTES_MAX > TABLE_VALUE_MAX + (1u << 20),
               "the largest value fits in an op, with its command");
_Static_assert(LOG_RECORD_BYTES_MAX > REPLICA_OP_BYTES_MAX + 2 * VARINT_MAX, "the largest op fits in a log record");

void host_limits_default(struct host_limits *l)
{
    *l = (struct host_limits){
        .raft = {.append_bytes_max = 256 << 10,
                 .urgent_bytes_max = 64 << 10,
                 .inflight_bytes_max = 4 << 20,
                 .inflight_count_max = 256,
                 .uncommitted_bytes_max = 64 << 20,
                 .tail_bytes_max = 4 << 20,
                 .reads_max = 65536,
                 .election_ns = 300 * NS_PER_MS,
                 .resend_ns = 250 * NS_PER_MS,
                 .transfer_ns = 500 * NS_PER_MS},
        .log = {.segment_bytes = 32 << 20,
                .first_segment_bytes = 1 << 20,
                .bytes_max = 256 << 20,
                .start_bytes = 16 << 20,
                .batch_bytes_max = 8 << 20,
                .fill_batch_bytes = 64 << 10,
                .reserve_bytes = 64 << 20},
        .rows_bytes_max = 208 << 20,
        .rows_dirty_bytes_max = 104 << 20,
        .write_rows = 1024,
        .write_bytes = 1 << 20,
        .write_ns = 100 * NS_PER_MS,
        .engine_cache_bytes = 32 << 20,
        .batch_bytes_max = 256 << 10,
        .batch_ops_max = 512,
        .pending_bytes_max = REPLICA_OP_BYTES_MAX,
        .apply_bytes_per_turn = 4 << 20,
        .put_bytes_per_turn = 1 << 20,
        .turn_budget = 4 << 20,
        .part_bytes = 4 << 20,
        .apply_fetches_max = 4,
        .awaits_max = 16384,
        .holds_max = 1 << 20,
        .snapshot_chunk_bytes = 256 << 10,
        .snapshot_window = 8,
        .snapshots_max = 8,
        .flush_bytes = 32 << 20,
        .flush_ns = 60 * NS_PER_S,
        .split_bytes = 1 << 30,
        .keep_entries_bytes = 64 << 20,
        .lease_ns = 600 * NS_PER_MS,
        .drift_ns = 20 * NS_PER_MS,
        .beat_ns = 100 * NS_PER_MS,
        .clock_probation_ns = 10 * NS_PER_S,
        .hlc_ahead_ms = 580, /* as long as a lease is counted on: what is beyond would only delay the next leader */
        .stall_ns = 2 * NS_PER_S,
        .sweep_ns = NS_PER_S,
        .scrub_ns = HOST_SCRUB_NS,
        .scrub_rows = 6000000, /* 10,000 a second: one or two per cent of a core */
        .window_sessions_max = WINDOW_SESSIONS_MAX,
        .elections_max = 128,
    };
}

uint64_t host_now(struct host *h) { return env_now_ns(h->env); }

void host_took(struct host *h, enum pace_signal s, uint64_t ns)
{
    pace_heard(&h->copies.out, s, ns);
    pace_heard(&h->copies.in, s, ns);
    if (s == PACE_LOOP) background_hear_loop(&h->background.budget, ns);
}

bool host_failed(const struct host *h) { return h->failed; }

struct host_condition host_condition(struct host *h)
{
    if (h->closing) return (struct host_condition){0};
    uint64_t wall_ms = env_wall_ms(h->env), used_ms = hlc_ms(h->clock.last);
    return (struct host_condition){.repairing = h->repair.aside,
                                   .disk_full = space_is_full(h),
                                   .damage = engine_damage(h->engine),
                                   .ahead_ms = used_ms - MIN(used_ms, wall_ms)};
}

const struct liveness *host_liveness(const struct host *h) { return &h->liveness; }
struct replica *host_replica(const struct host *h, uint64_t partition_id)
{
    return map_get(&h->replicas, partition_id);
}

size_t host_hot_keys(struct host *h, bool writes, struct hot_rate out[HOT_KEYS])
{
    return hot_keys(&h->hot, host_now(h), writes, out);
}

bool host_each_replica(const struct host *h, size_t *at, struct replica **out)
{
    uint64_t id;
    void *value;
    if (!map_each(&h->replicas, at, &id, &value)) return false;
    *out = value;
    return true;
}

void host_each_loaded(struct host *h, void (*each)(void *ctx, struct replica *r), void *ctx)
{
    uint64_t now = host_now(h);
    struct link *next;
    for (struct link *k = list_first(&h->loaded); k != NULL; k = next) {
        struct replica *r = CONTAINER_OF(k, struct replica, loaded);
        next = list_next(&h->loaded, k);
        load_pass(&r->load, now);
        if (load_total(&r->load.counts) == 0) link_remove(k);
        else each(ctx, r);
    }
}

static void tick_after(struct host *h, uint64_t ns)
{
    h->ticks.next_ns = host_now(h) + ns;
    env_timer_start(&h->ticks.timer, ns);
}

void host_tick_soon(struct host *h)
{
    if (!h->ticks.quiet || h->closing) return;
    h->ticks.quiet = false;
    tick_after(h, h->ticks.interval_ns);
}

void host_wake(struct replica *r)
{
    struct host *h = r->host;
    if (h->closing || r->dropped) return;
    if (!link_linked(&r->busy)) list_push_back(&h->turns.busy, &r->busy);
    env_defer(h->loop, &h->turns.task);
    h->ticks.woken = true;
    host_tick_soon(h);
}

void host_share(struct replica *r, bool here)
{
    struct host_stats *t = &r->host->stats;
    bool leads = here && replica_leads(r), is_damaged = here && r->damage_text != NULL;
    bool has_keys = leads && r->table != TABLE_CATALOG;
    uint64_t keys = has_keys ? (uint64_t)r->counters.keys : 0, expires = has_keys ? (uint64_t)r->counters.expires : 0;
    t->leaders += (uint64_t)leads - r->counts_as_leader;
    t->damaged += (uint64_t)is_damaged - r->counts_as_damaged;
    t->keys += keys - r->counted_keys;
    t->expires += expires - r->counted_expires;
    r->counts_as_leader = leads;
    r->counts_as_damaged = is_damaged;
    r->counted_keys = keys;
    r->counted_expires = expires;
}

void host_applied(struct replica *r)
{
    if (!link_linked(&r->apply.link)) list_push_back(&r->host->applied, &r->apply.link);
}

static void fetched(void *ctx)
{
    struct replica *r = ctx;
    r->jobs--;
    host_wake(r);
}

bool host_fetch(struct replica *r, struct bytes lo, struct bytes hi)
{
    struct host *h = r->host;
    enum status st = hi.n == 0 ? rows_fetch(h->rows, lo, fetched, r)
                               : rows_fetch_range(h->rows, lo, hi, h->limits.rows_bytes_max / 2, fetched, r);
    if (st != ST_OK) return false;
    r->jobs++;
    h->stats.reads_fetched++;
    return true;
}

void host_fail(struct host *h, enum status st, const char *text)
{
    if (h->failed) return;
    struct error failure = {0};
    error_set(&failure, st, "%s", text);
    h->failed = true;
    snprintf(h->failed_text, sizeof h->failed_text, "%s: %s", status_name(st), text);
    diag(DIAG_ERROR, "store.failed node=%llu store=%u why=\"%s\"", (unsigned long long)h->options.node_id,
         h->options.store, h->failed_text);
    liveness_disk_stalled(&h->liveness, true);
    host_step_down_all(h, "the store failed");
    repair_explain(h, &failure);
    h->options.failed(h->options.ctx, st, failure.text);
}

/* ---- what waits for the log ---- */

#define LARGE_FRAME (64u << 10)

static void release_entry(void *entry) { entry_unref(entry); }

void host_send_raft(struct host *h, struct replica *r, const struct raft_message *m, bool after_sync)
{
    struct buf *b = &h->message;
    uint64_t node = store_addr_node(m->to_store);
    uint16_t endpoint = store_addr_store(m->to_store);
    enum mesh_lane lane = m->bulk ? MESH_BULK : MESH_URGENT;
    buf_clear_keep(b, HOST_BUFFER_KEEP);
    buf_put_u64(b, r->partition_id);
    if (!after_sync && m->entry_count != 0 && m->entries[m->entry_count - 1]->size > LARGE_FRAME) {
        struct entry *e = raft_message_encode_head(m, b); /* it goes from where it lies */
        mesh_send_ref(h->mesh, node, endpoint, lane, MESH_RAFT, buf_view(b), entry_data(e), release_entry,
                      entry_ref(e));
        return;
    }
    raft_message_encode(m, b);
    if (!after_sync || log_synced(h->log) >= log_position(h->log)) {
        mesh_send(h->mesh, node, endpoint, lane, MESH_RAFT, buf_view(b));
        return;
    }
    struct after *a = mem_zalloc(sizeof *a);
    *a = (struct after){.position = log_position(h->log), .replica = r, .node = node, .endpoint = endpoint};
    buf_put_bytes(&a->frame, buf_view(b));
    list_push_back(&h->log_waits.after, &a->link);
}

static void after_free(struct after *a)
{
    buf_deinit(&a->frame);
    mem_free(a);
}

static void wake_held(struct host *h)
{
    for (struct link *k = list_first(&h->log_waits.held); k != NULL; k = list_next(&h->log_waits.held, k))
        host_wake(CONTAINER_OF(k, struct replica, held));
}

static void on_synced(void *ctx, uint64_t position)
{
    struct host *h = ctx;
    for (struct link *k; (k = list_first(&h->log_waits.after)) != NULL;) {
        struct after *a = CONTAINER_OF(k, struct after, link);
        if (a->position > position) break;
        link_remove(k);
        if (a->replica != NULL && a->persisted_index != 0) {
            raft_persisted(a->replica->raft, host_now(h), a->persisted_index, a->persisted_term);
            host_wake(a->replica);
        } else if (a->replica != NULL) {
            mesh_send(h->mesh, a->node, a->endpoint, MESH_URGENT, MESH_RAFT, buf_view(&a->frame));
        }
        after_free(a);
    }
    if (h->log_waits.bound_wanted != 0 && position >= h->log_waits.bound_position) {
        liveness_bound_durable(&h->liveness, h->log_waits.bound_wanted);
        h->log_waits.bound_wanted = 0;
        wake_held(h);
    }
}

static void on_log_failed(void *ctx, enum status st, const char *text) { host_fail(ctx, st, text); }

/* ---- the turn ---- */

static void before_flush(void *ctx)
{
    struct host *h = ctx;
    if (MUTATION("applied_row_late")) return;
    for (struct link *k; (k = list_pop_front(&h->applied)) != NULL;)
        replica_put_applied(CONTAINER_OF(k, struct replica, apply.link));
}

void host_write_rows(struct host *h)
{
    struct error err = {0};
    h->wrote_rows_ns = host_now(h);
    enum status st = ST_OK;
    if (rows_dirty(h->rows) || !list_empty(&h->applied))
        st = permits_try_close(h) ? rows_flush(h->rows, &err) : ST_BUSY;
    h->engine_busy = st == ST_BUSY;
    if (st == ST_BUSY) h->stats.engine_busy++;
    else if (st != ST_OK) host_fail(h, st, err.text);
}

/* Each entry's work is bounded, but one commit can bring many entries to many replicas at once. Heartbeats wait meanwhile, and
 * a store that misses them loses its leaders, and their locks. So the sum is bounded too, and by time, as that is what leases count. */
bool host_turn_is_over(struct host *h)
{
    return host_now(h) >= h->turns.ends_ns && !MUTATION("turn_without_time_limit");
}

static void on_turn(struct env_task *task)
{
    struct host *h = CONTAINER_OF(task, struct host, turns.task);
    if (h->closing) return;
    /* Those that wake again meanwhile have their turn in the next run of this task. */
    struct list now;
    list_init(&now);
    for (unsigned n = 0; n < TURNS_MAX && !list_empty(&h->turns.busy); n++)
        list_push_back(&now, list_pop_front(&h->turns.busy));
    h->turns.ends_ns = host_now(h) + TURN_NS;
    for (size_t warm = 0; !list_empty(&now); warm--) {
        if (warm == 0) warm = prefetch_warm(h, &now);
        replica_turn(CONTAINER_OF(list_pop_front(&now), struct replica, busy));
        if (!list_empty(&now) && host_turn_is_over(h)) break;
    }
    for (struct link *k; (k = list_last(&now)) != NULL;) { /* these come first in the next run */
        link_remove(k);
        list_push_front(&h->turns.busy, k);
    }
    if (!list_empty(&h->turns.busy)) env_defer(h->loop, &h->turns.task);
    admit_turn(h);
    if (h->split_waits.parked_count != 0) split_unpark(h);
    if (!list_empty(&h->near.asking)) near_turn(h);
    struct rows_stats rows;
    rows_stats(h->rows, &rows);
    if (rows.dirty >= h->limits.write_rows || rows.dirty_bytes >= h->limits.write_bytes) host_write_rows(h);
    permits_end_turn(h);
}

/* ---- the clock's limit ---- */

#define LIMIT_ROOM_MS 20 /* 5 million timestamps */

/* Makes a bound durable before a limit below it is used here or acknowledged to a peer; one at a time. */
static void want_bound(struct host *h, hlc_t bound)
{
    if (bound == 0 || h->log_waits.bound_wanted != 0) return; /* whoever wants it asks again */
    h->log_waits.bound_wanted = bound;
    log_set_bound(h->log, bound);
    h->log_waits.bound_position = log_position(h->log);
}

/* A clock that has run ahead of the wall's stands nearly still until that has caught up, so it needs but little room. More
 * would add up: a new leader's clock begins above the limit of the one before, and so each election would push it further
 * ahead, and all that expires with it would live longer. (Found by `cairn sim --profile expiry --seed 4`.) */
static void raise_limit(struct host *h)
{
    hlc_t wall = hlc_from_ms(clock_guard_wall_ms(h->options.clock));
    hlc_t limit = MAX(wall + hlc_from_ms(h->limits.hlc_ahead_ms), h->clock.last + hlc_from_ms(LIMIT_ROOM_MS));
    liveness_see_wall(&h->liveness, wall, host_now(h));
    want_bound(h, liveness_want_limit(&h->liveness, limit));
}

static void send_heartbeats_now(struct host *h, uint64_t now)
{
    h->log_waits.hurried_ns = now;
    liveness_hurry(&h->liveness, now, UINT64_MAX);
    h->ticks.quiet = false;
    tick_after(h, 1); /* raises the limit, and sends the beats */
}

/* A new leader starts above what others have used, and that is mostly above what it has been allowed by then. */
void host_ask_limit(struct host *h)
{
    uint64_t now = host_now(h);
    if (now >= h->log_waits.hurried_ns + HURRY_NS) send_heartbeats_now(h, now);
}

/* ---- leases from store to store ---- */

static void send_beat(struct host *h, const struct liveness_beat *b)
{
    struct liveness_beat beat = *b;
    beat.catalog_epoch = h->catalog != NULL ? h->catalog->epoch : 0;
    beat.room = h->space.room;
    buf_clear_keep(&h->message, HOST_BUFFER_KEEP);
    liveness_encode(&beat, &h->message);
    mesh_send(h->mesh, store_addr_node(b->to), store_addr_store(b->to), MESH_URGENT, MESH_BEAT, buf_view(&h->message));
}

static void on_lapsed(void *ctx, store_addr_t store)
{
    struct host *h = ctx;
    if (liveness_peer(&h->liveness, store)->groups != 0) /* else it has only stopped asking, as after a move */
        diag(DIAG_WARN, "store.lost node=%llu store=%u lost=%llu/%u", (unsigned long long)h->options.node_id,
             h->options.store, (unsigned long long)store_addr_node(store), store_addr_store(store));
    admit_leases_changed(h);
}

/* A store's support of ours began, ended or changed: our leaders there ask to be fortified again. */
static void on_support_changed(void *ctx, store_addr_t store)
{
    struct host *h = ctx;
    if (h->options.doubted != NULL && liveness_peer(&h->liveness, store)->told_epoch == 0)
        h->options.doubted(h->options.ctx, store_addr_node(store));
    admit_leases_changed(h);
}

static void check_support(struct host *h, uint64_t now)
{
    liveness_expire(&h->liveness, now, on_lapsed, h);
    liveness_changes(&h->liveness, now, on_support_changed, h);
}

static void tick(struct host *h);

void host_require_catalog(struct host *h, uint64_t epoch) { h->required_epoch = MAX(h->required_epoch, epoch); }

static void on_beat(struct host *h, const struct mesh_frame *f)
{
    struct liveness_beat in, reply;
    hlc_t bound = 0;
    uint64_t now = host_now(h);
    if (!liveness_decode(f->body, &in)) {
        if (!h->strange_beats)
            diag(DIAG_WARN,
                 "store.strange_beat from=%llu why=\"it is of another version: use the newest cairn on all nodes\"",
                 (unsigned long long)f->from_node);
        h->strange_beats = true;
        return;
    }
    if (store_addr_node(in.from) != f->from_node || in.to != h->self) return;
    if (!in.reply && in.catalog_epoch < h->required_epoch && !MUTATION("old_epoch_supported")) {
        h->options.outdated(h->options.ctx, f->from_node, in.catalog_epoch);
        return;
    }
    if (in.room != STORE_HAS_ROOM) h->space.full_peer_until_ns = now + 2 * h->limits.lease_ns;
    if (liveness_peer(&h->liveness, in.from) == NULL) {
        /* A leader there waits for this store's support before it sends anything, so it is given also when no replica
         * here knows of that store yet. */
        liveness_ref(&h->liveness, in.from);
        liveness_unref(&h->liveness, in.from);
    }
    if (liveness_step(&h->liveness, now, &in, &reply, &bound)) send_beat(h, &reply);
    want_bound(h, bound);
    check_support(h, now);
    wake_held(h);
    /* Awake anyway: what a quiet store would do soon it does now, and its own beats go with the answer. */
    uint64_t soon = now + h->limits.beat_ns / 2;
    if (!h->ticks.quiet || in.reply || h->ticks.next_ns > soon) return;
    liveness_hurry(&h->liveness, now, soon);
    tick(h);
}

/* ---- time ---- */

/* A store should not lead if its clock is fenced, its disk is full, or its node stops. Rafts and peers learn that through
 * the liveness (clock_off); leaders hand over when they are reconciled. */
static void look_at_fitness(struct host *h)
{
    struct replica *r;
    bool fenced = h->options.clock->fenced || h->leaving || (space_is_full(h) && !MUTATION("full_disk_leads_on"));
    if (fenced == h->liveness.clock_off) return;
    liveness_clock_off(&h->liveness, fenced);
    for (size_t i = 0; fenced && host_each_replica(h, &i, &r);)
        if (replica_leads(r)) h->options.changed(h->options.ctx, r);
}

/* `now` is when the tick began: it tells what is due, and is never told to a raft, which may have seen a later time since. */
static void tick_replica(struct host *h, struct replica *r, uint64_t now)
{
    if (raft_deadline(r->raft) <= now && !h->stall.holds_timers) admit_timer(r, now);
    takeover_tick(r);
    struct raft_view view;
    raft_view(r->raft, &view);
    if (replica_waits(r) || MIN(MIN(r->await_check_ns, r->members.acks_due_ns), replica_news_due(r)) <= now)
        host_wake(r);
    snapshot_tick(r, now);
    rebuild_tick(r, now);
    merge_tick(r, now);
    txn_leader_tick(r, now);
    stuck_tick(r, now);
    if (view.role == RAFT_LEADER && r->running_off && !MUTATION("queued_run_times_out")) replica_working_at(r, NULL);
    if (view.role == RAFT_LEADER && h->limits.sweep_ns != 0 && now >= r->sweep.due_ns) replica_sweep(r, now);
    if (view.role == RAFT_LEADER) scrub_tick(r);
    host_note_unflushed(r);
    h->stats.visits++;
    due_update(r, now);
}

static void tick(struct host *h)
{
    uint64_t now = host_now(h);
    uint64_t gap_ns = h->ticks.last_ns != 0 ? now - h->ticks.last_ns : 0;
    host_took(h, PACE_LOOP, now - MIN(now, h->ticks.next_ns));
    h->ticks.last_ns = now;
    if (h->ticks.woken) h->ticks.busy_ns = now;
    liveness_resting(&h->liveness, now > h->ticks.busy_ns + RESTING_NS);
    struct liveness_beat beats[32];
    raise_limit(h);
    wake_held(h);
    stall_tick(h, now, gap_ns > QUIET_NS + h->limits.beat_ns ? gap_ns : 0);
    space_tick(h, now);
    host_follow_grants(h);
    look_at_fitness(h);
    for (size_t n; (n = liveness_due(&h->liveness, now, beats, ARRAY_COUNT(beats))) > 0;) {
        for (size_t i = 0; i < n; i++) send_beat(h, &beats[i]);
        if (n < ARRAY_COUNT(beats)) break;
    }
    struct log_stats log;
    log_stats(h->log, &log);
    if (log.batches != h->copies.paced_batches)
        host_took(h, PACE_SYNC, (log.sync_ns_total - h->copies.paced_ns) / (log.batches - h->copies.paced_batches));
    h->copies.paced_batches = log.batches;
    h->copies.paced_ns = log.sync_ns_total;
    uint64_t started = log_sync_started_ns(h->log);
    liveness_sync_took(&h->liveness, MAX(log.sync_ns_last, started != 0 && started < now ? now - started : 0));
    check_support(h, now);
    admit_tick(h, now);
    host_reap_dropped(h);
    if (h->engine_busy || !h->ticks.woken || now >= h->wrote_rows_ns + h->limits.write_ns) host_write_rows(h);
    now = host_now(h); /* the rafts may have seen a later time than the one above */
    struct replica *r;
    for (unsigned n = 0; n < TICKS_MAX && (r = due_first(h)) != NULL && r->due.ns <= now; n++) tick_replica(h, r, now);
    uint64_t next = MIN(liveness_next_ns(&h->liveness, now), due_first(h) != NULL ? due_first(h)->due.ns : UINT64_MAX);
    if (h->split_waits.parked_count != 0) split_unpark(h);
    h->copies.out.has_clients = h->copies.in.has_clients = host_has_clients(h);
    pace_tick(&h->copies.out, now);
    pace_tick(&h->copies.in, now);
    host_background_tick(h, now);
    write_fetch_submit_due(h);
    request_tick(h, now);
    uint64_t question_ns = near_tick(h, now);
    next = MIN(next, question_ns);
    disk_read_tick(h, now);
    host_flush_if_due(h, now);
    host_backlog_tick(h, now);
    catch_up_tick(h, now);
    repair_tick(h, now);
    if (h->env->simulated) host_check_if_due(h);
    /* Nothing happened and nothing is due: so the next tick is when something is, or after QUIET_NS. */
    h->ticks.quiet = !h->ticks.woken && h->copies.count == 0 && !h->engine_busy && list_empty(&h->drop.waiting) &&
                     h->stats.admission_waiting == 0 && h->split_waits.parked_count == 0 &&
                     list_empty(&h->near.asking) && list_empty(&h->background.held) && !catch_up_waits(h) &&
                     h->write_fetch.count == 0 && log_sync_started_ns(h->log) == 0;
    h->ticks.woken = false;
    bool overdue = due_first(h) != NULL && due_first(h)->due.ns <= now;
    tick_after(h, h->ticks.quiet || overdue ? MIN(MAX(next, now + NS_PER_MS) - now, QUIET_NS) : h->ticks.interval_ns);
}

static void on_tick(struct env_timer *timer) { tick(CONTAINER_OF(timer, struct host, ticks.timer)); }

size_t host_hand_over_all(struct host *h)
{
    struct replica *r;
    size_t under_way = 0;
    /* At once, so that no other store hands its partitions to this one. */
    if (!h->leaving && !MUTATION("stop_waits_for_a_heartbeat")) send_heartbeats_now(h, host_now(h));
    h->leaving = true;
    for (size_t i = 0; host_each_replica(h, &i, &r);) under_way += replica_hand_over(r);
    return under_way;
}

void host_step_down_all(struct host *h, const char *reason)
{
    struct replica *r;
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        if (replica_leads(r)) {
            raft_step_down(r->raft, host_now(h), reason);
            host_wake(r);
        }
        permit_update(r);
    }
}

/* ---- opening and closing ---- */

static enum status open_parts(struct host *h, struct error *err)
{
    char log_dir[512], engine_dir[512];
    static const struct log_events events = {on_synced, on_log_failed};
    snprintf(log_dir, sizeof log_dir, "%s/log", h->options.dir);
    snprintf(engine_dir, sizeof engine_dir, "%s/engine", h->options.dir);
    enum status st = env_dir_create(h->env, log_dir, err);
    if (st == ST_OK) st = env_dir_sync(h->env, h->options.dir, err);
    if (st == ST_OK) st = log_open(h->loop, log_dir, h->options.store_id, &h->limits.log, &events, h, &h->log, err);
    h->space.reclaim.held = st == ST_OK && reclaim_starts_held(h);
    struct engine_options options = {.pool = h->options.memory->engines,
                                     .cache_bytes = h->limits.engine_cache_bytes,
                                     .compactions_held = h->space.reclaim.held,
                                     .compacts_deletions = true,
                                     .flush_may_rest = host_may_rest,
                                     .has_clients = host_has_clients,
                                     .ctx = h,
                                     .write_buffer_bytes = host_write_buffer_bytes(&h->limits),
                                     .seed = env_random_u64(h->env)};
    if (st == ST_OK) st = repair_open_engine(h, engine_dir, &options, err);
    return st;
}

enum status host_open(const struct host_options *options, struct host **out, struct error *err)
{
    struct host *h = mem_zalloc(sizeof *h);
    h->options = *options;
    h->limits = *options->limits;
    h->loop = options->loop;
    h->env = env_loop_env(options->loop);
    h->mesh = options->mesh;
    h->self = store_addr(options->node_id, options->store);
    list_init(&h->turns.busy);
    list_init(&h->watch.by_use);
    list_init(&h->log_waits.after);
    admit_init(h);
    catch_up_init(h);
    list_init(&h->loaded);
    list_init(&h->split_waits.early);
    list_init(&h->split_waits.parked);
    list_init(&h->background.held);
    list_init(&h->log_waits.held);
    list_init(&h->drop.waiting);
    list_init(&h->opening.queue);
    list_init(&h->applied);
    list_init(&h->near.asking);
    for (size_t i = 0; i < ARRAY_COUNT(h->near.kept_proofs); i++) list_init(&h->near.kept_proofs[i]);
    list_init(&h->remote.all);
    list_init(&h->read_fetches);
    list_init(&h->write_fetch.all);
    h->turns.task.run = on_turn;
    enum status st = open_parts(h, err);
    if (st != ST_OK) {
        engine_close(h->engine);
        log_close(h->log);
        mem_free(h);
        return st;
    }
    h->options.dir = h->repair.dir; /* a copy that stays */
    h->backlog.files = backlog_open(h->loop, h->options.dir, h->options.store_id, h->log);
    recent_writes_load(h);
    h->rows = rows_new(h->loop, h->engine, options->readers, h->limits.rows_bytes_max, h->limits.rows_dirty_bytes_max);
    host_memory_init(h);
    rows_set_before_flush(h->rows, before_flush, h);
    if (h->options.catalog_row != NULL) rows_watch(h->rows, TABLE_CATALOG, h->options.catalog_row, h->options.ctx);
    h->worker = env_worker_new(h->env, "store", 1);
    struct liveness_options live = {.self = h->self,
                                    .boot_count = log_boot_count(h->log),
                                    .start_ns = host_now(h),
                                    .lease_ns = h->limits.lease_ns,
                                    .drift_ns = h->limits.drift_ns,
                                    .interval_ns = h->limits.beat_ns,
                                    .clock = &h->clock,
                                    .update_clock = permits_stop_time,
                                    .ctx = h};
    liveness_init(&h->liveness, &live, log_bound(h->log));
    clock_guard_resume(h->options.clock, hlc_ms(log_bound(h->log)));
    stage_init(&h->stage, h->rows);
    hot_init(&h->hot, h->self); /* not from env: what is sampled is no reason for another run of the simulator */
    h->flush.ended_ns = host_now(h);
    h->space.flush_bytes = h->space.keep_bytes = UINT64_MAX; /* until the first tick */
    pace_init(&h->copies.out, host_now(h));
    pace_init(&h->copies.in, host_now(h));
    h->ticks.interval_ns = MIN(h->limits.beat_ns / 4, 20 * NS_PER_MS);
    env_timer_init(h->loop, &h->ticks.timer, on_tick);
    relax_init(h);
    raise_limit(h);
    tick_after(h, 1);
    *out = h;
    return ST_OK;
}

void host_stop(struct host *h)
{
    if (h == NULL || h->closing) return;
    struct replica *r;
    struct error err = {0};
    env_timer_stop(&h->ticks.timer);
    permits_stop(h);
    split_unpark_all(h, NULL, ST_NOT_LEADER);
    host_background_refuse(h, NULL, ST_NOT_LEADER);
    for (size_t i = 0; host_each_replica(h, &i, &r);) replica_lost_leadership(r);
    h->closing = true;
    read_fetch_refuse_all(h);
    write_fetch_refuse_all(h);
    relax_stop(h);
    host_hurry(h);
    reclaim_stop(h);
    host_memory_stop(h);
    env_worker_free(h->worker);
    h->worker = NULL;
    if (!h->failed && rows_flush(h->rows, &err) == ST_OK) engine_flush(h->engine, &err);
    if (!h->failed) recent_writes_save(h);
    host_backlog_stop(h);
    log_close(h->log);
    rows_free(h->rows);
    h->log = NULL;
    h->rows = NULL;
}

static void free_replica_now(struct replica *r)
{
    if (link_linked(&r->busy)) link_remove(&r->busy);
    snapshot_free_all(r);
    replica_free(r);
}

void host_free(struct host *h)
{
    if (h == NULL) return;
    struct replica *r;
    for (size_t i = 0; host_each_replica(h, &i, &r);) free_replica_now(r);
    for (struct link *k; (k = list_first(&h->drop.waiting)) != NULL;)
        free_replica_now(CONTAINER_OF(k, struct replica, busy));
    for (struct link *k; (k = list_pop_front(&h->log_waits.after)) != NULL;)
        after_free(CONTAINER_OF(k, struct after, link));
    split_free_early(h);
    engine_close(h->engine); /* not before: what jobs held of it came back with their last news */
    host_open_deinit(h);
    due_deinit(h);
    catch_up_deinit(h);
    id_queue_deinit(&h->flush.unflushed);
    id_queue_deinit(&h->flush.kept_logs);
    space_deinit(h);
    map_deinit(&h->replicas);
    uint64_t gate;
    void *replay;
    for (size_t i = 0; map_each(&h->remote.replays, &i, &gate, &replay);) mem_free(replay);
    map_deinit(&h->remote.replays);
    map_deinit(&h->remote.awaits);
    map_deinit(&h->generations);
    map_deinit(&h->drop.by_partition);
    liveness_deinit(&h->liveness);
    stage_deinit(&h->stage);
    recent_deletes_deinit(&h->deletes);
    map_deinit(&h->watch.by_replica);
    recent_writes_drop_saved(h);
    hot_deinit(&h->hot);
    buf_deinit(&h->copies.catching_up);
    buf_deinit(&h->copies.refusals);
    buf_deinit(&h->scratch);
    buf_deinit(&h->results);
    buf_deinit(&h->message);
    eviction_free(h->eviction);
    mem_free(h);
}

/* ---- messages ---- */

/* A follower still promises itself to a replica that is not here (any more): it can't be leading in that term, now or later,
 * so the promise is given back at once instead of lasting as long as this store lives. */
static void release_removed(struct host *h, uint64_t partition_id, const struct raft_message *m)
{
    struct raft_message release;
    if (!raft_release_removed(m, &release)) return;
    buf_clear_keep(&h->message, HOST_BUFFER_KEEP);
    buf_put_u64(&h->message, partition_id);
    raft_message_encode(&release, &h->message);
    mesh_send(h->mesh, store_addr_node(release.to_store), store_addr_store(release.to_store), MESH_URGENT, MESH_RAFT,
              buf_view(&h->message));
    h->stats.releases++;
}

/* A leader that has not heard of a drop must find no majority, although the replicas may stay for a backup (catalog_dropped.h). Its store
 * is fenced, and has lost our support before the drop is answered. So these replicas follow only a store that we support. */
static bool is_barred_by_drop(struct host *h, const struct replica *r, const struct raft_message *m)
{
    if ((m->type != RAFT_APPEND && m->type != RAFT_BEAT) || h->catalog == NULL) return false;
    const struct liveness_peer *leader = liveness_peer(&h->liveness, m->from_store);
    if (leader != NULL && host_now(h) < leader->for_until_ns) return false;
    const struct catalog_table *table = catalog_table_of_rows(h->catalog, r->table);
    return table != NULL && catalog_table_is_dropped(table) && !MUTATION("dropped_table_follows_fenced_leader");
}

static void on_raft(struct host *h, const struct mesh_frame *f)
{
    struct raft_message m;
    struct error err = {0};
    struct entry *entries[APPEND_ENTRIES_MAX];
    if (f->body.n < 8) return;
    uint64_t partition_id = get_u64(f->body.p);
    struct replica *r = host_replica(h, partition_id);
    if (h->failed || (r != NULL && r->stopped && !r->fenced) || map_get(&h->opening.by_partition, partition_id) != NULL)
        return;
    if (raft_message_decode_taking(bytes_of(f->body.p + 8, f->body.n - 8), f->whole, &m, entries, ARRAY_COUNT(entries),
                                   &err) != ST_OK) {
        diag(DIAG_WARN, "raft.bad_message from=%llu why=\"%s\"", (unsigned long long)f->from_node, err.text);
        return;
    }
    /* What was meant for another replica of the partition (an earlier one here) is not for this one. */
    if (m.to_store != h->self || store_addr_node(m.from_store) != f->from_node) {
        /* misdirected */
    } else if (r != NULL && m.to == r->replica_id) {
        /* The log from its beginning is for who has nothing else here; the leader sends a snapshot once it has applied the split. */
        bool void_append = r->by_snapshot && r->applied == 0 && m.type == RAFT_APPEND && m.index == 0 &&
                           m.entry_count != 0;
        if (!void_append && !is_barred_by_drop(h, r, &m) && space_takes_entries(r, &m))
            raft_step(r->raft, host_now(h), &m);
        host_wake(r);
    } else {
        if (r == NULL) split_early_vote(h, partition_id, &m);
        release_removed(h, partition_id, &m);
    }
    for (uint32_t i = 0; i < m.entry_count; i++) entry_unref(entries[i]);
}

void host_deliver(struct host *h, const struct mesh_frame *f)
{
    if (h->closing) return;
    switch (f->kind) {
    case MESH_BEAT: on_beat(h, f); break;
    case MESH_RAFT: on_raft(h, f); break;
    case MESH_SNAPSHOT_CHUNK: snapshot_on_chunk(h, f); break;
    case MESH_SNAPSHOT_ACK: snapshot_on_ack(h, f); break;
    case MESH_SCRUB: scrub_on_frame(h, f); break;
    case MESH_REQUEST: request_on_frame(h, f); break;
    case MESH_HOW_FAR: near_on_question(h, f); break;
    case MESH_SO_FAR: near_on_answer(h, f); break;
    case MESH_ROLL_CALL_REPLY: txn_leader_on_roll_call_reply(h, f); break;
    default: break;
    }
}

void host_stats(struct host *h, struct host_stats *out)
{
    *out = h->stats;
    if (h->closing) return;
    out->replicas = h->replicas.count;
    out->backlog_bytes = backlog_stats(h->backlog.files).bytes;
    out->unchecked_bytes = shrink_unchecked_bytes(h);
    log_stats(h->log, &out->log);
    engine_stats(h->engine, &out->engine);
    rows_stats(h->rows, &out->rows);
}
