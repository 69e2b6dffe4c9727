/* host_shrink.c - see host_shrink.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A *pass* looks at all files of the engine. One is due when the files have changed, since rows die only by writes, and so also after a
 * start. It remembers nothing about rows, so a restart, a split or a move can't make it miss any. The rest after it grows with
 * the files, or a large store with few writes would do little else. */
#include "replica/host/host_shrink.h"

#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "replica/host/host_internal.h"
#include "replica/host/table_size.h"
#include "replica/txn/txn_leader.h"
#include "store/engine/engine_shrink.h"

#define PASSES_APART_NS      (30 * NS_PER_S)
#define REST_A_FILE_NS       (200 * NS_PER_MS) /* about 50 times as long as a pass needs for it */
#define BUSY_PASSES_APART_NS (600 * NS_PER_S)
#define UNASKED_NS           (10 * NS_PER_S)
#define LAG_PATIENCE_NS      (10 * NS_PER_S)
#define SETTLE_NS            (5 * NS_PER_S)
#define RETRY_NS             (100 * NS_PER_MS)
#define ENGINE_BYTES_MIN     (UINT64_C(8) << 20) /* a smaller one gets no pass */
#define BUSY_BYTES_A_SECOND  (UINT64_C(1) << 20)
enum { ORDERS_MAX = 64 };

struct order {
    struct link link;
    uint64_t id;
    uint32_t rows;
    struct buf ranges; /* struct row_ranges */
    uint64_t asked_ns, due_ns, settles_until_ns, lag;
    bool needs_all_room; /* so it takes turns with the other stores, and with host_reclaim.c */
    struct shrink_outcome outcome;
};

struct host_shrinker {
    struct host *host;
    struct env_worker *worker;
    struct list orders; /* the oldest first */
    size_t order_count;
    uint64_t due_ns, ended_ns;           /* of passes */
    uint64_t passed_bytes, passed_files; /* of the engine, when the last whole pass began */
    uint64_t looked_ns, written_bytes;   /* when it last judged how busy the store is */
    uint64_t checked_bytes;              /* of the store's written bytes, those that a whole pass has followed */
    atomic_bool gives_way, is_stopping;

    /* The run under way. */
    bool is_running;
    struct env_job job;
    struct order *order; /* NULL: it is a pass */
    struct shrink_outcome outcome;
    uint64_t freed_bytes;
};

static struct order *order_of(struct link *k) { return k != NULL ? CONTAINER_OF(k, struct order, link) : NULL; }

/* ---- on the worker ---- */

/* Unless it is this store's turn, the others may be doing the same. Writes go on, unless the disk is full. */
static uint64_t room_for_run(void *ctx)
{
    struct host_shrinker *s = ctx;
    struct disk_space *disk = s->host->options.disk;
    bool has_turn = s->order != NULL && s->order->needs_all_room;
    if (has_turn && disk->hurried) s->gives_way = true;
    if (s->gives_way || s->is_stopping || (!has_turn && disk->full_stores != 0)) return 0;
    uint64_t room = space_for_reclaiming(s->host);
    room -= MIN(room, disk->claimed_bytes);
    if (!has_turn) return (room - MIN(room, disk_full_below(disk))) / disk->stores;
    if (disk->full_stores == 0) room /= 2;
    disk->promised_bytes = MIN(room, DISK_HEADROOM_BYTES_MAX);
    return room;
}

static uint64_t bytes_of_order(const struct host *h, const struct order *order, bool with_heads)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < BUF_COUNT(order->ranges, struct row_ranges); i++) {
        const struct row_ranges *rows = &BUF_ITEMS(order->ranges, struct row_ranges)[i];
        for (const struct row_range *r = rows->at; r < rows->at + rows->n; r++)
            if (with_heads || r->space != SPACE_HEAD)
                bytes += engine_range_bytes(h->engine, buf_view(&r->lo), buf_view(&r->hi));
    }
    return bytes;
}

static enum status run_order(struct host_shrinker *s, struct shrink_outcome *out)
{
    const struct host *h = s->host;
    struct buf ranges = {0};
    enum status st = engine_flush(h->engine, &out->err);
    if (st != ST_OK) return st;
    if (out->bytes_before == 0) out->bytes_before = bytes_of_order(h, s->order, true);
    for (size_t i = 0; i < BUF_COUNT(s->order->ranges, struct row_ranges); i++) {
        const struct row_ranges *rows = &BUF_ITEMS(s->order->ranges, struct row_ranges)[i];
        for (const struct row_range *r = rows->at; r < rows->at + rows->n; r++)
            buf_put(&ranges, &(struct engine_range){buf_view(&r->lo), buf_view(&r->hi)}, sizeof(struct engine_range));
    }
    struct engine_compaction compaction = {BUF_ITEMS(ranges, struct engine_range),
                                           BUF_COUNT(ranges, struct engine_range), room_for_run, s};
    st = engine_shrink(h->engine, &compaction, SHRINK_ALL, &s->freed_bytes, &out->err);
    buf_deinit(&ranges);
    out->bytes = bytes_of_order(h, s->order, true);
    /* The old values of long rows lie among the live ones, and so does the history of a hashed table. Only the table as a whole has
     * an estimate of those. */
    out->history_bytes = MIN(bytes_of_order(h, s->order, false), host_table_size(h, s->order->rows).history_bytes);
    return st;
}

static void run_work(struct env_job *job)
{
    struct host_shrinker *s = CONTAINER_OF(job, struct host_shrinker, job);
    struct engine_compaction all = {.room = room_for_run, .ctx = s};
    s->outcome.err.status = s->order != NULL ? run_order(s, &s->outcome)
                                             : engine_shrink(s->host->engine, &all, SHRINK_WASTEFUL, &s->freed_bytes,
                                                             &s->outcome.err);
}

/* ---- on the loop ---- */

static void start_next(struct host_shrinker *s, uint64_t now_ns);

/* The order's flush may have started a compaction of its tombstones, which takes room until it ends. Under writes there is always one. */
static bool awaits_compactions(struct host *h, struct order *order, uint64_t now_ns)
{
    struct engine_stats engine;
    engine_stats(h->engine, &engine);
    if (order->settles_until_ns == 0) order->settles_until_ns = now_ns + SETTLE_NS;
    return now_ns < order->settles_until_ns &&
           (engine.compactions_running != 0 || (engine.compaction_due && !h->space.reclaim.held));
}

static void run_done(struct env_job *job)
{
    struct host_shrinker *s = CONTAINER_OF(job, struct host_shrinker, job);
    struct host *h = s->host;
    struct order *order = s->order;
    enum status st = s->outcome.err.status;
    s->is_running = false;
    s->order = NULL;
    if (order != NULL && order->needs_all_room) {
        h->options.disk->promised_bytes = 0;
        h->options.disk->reclaiming = false;
    }
    if (h->closing) return;
    uint64_t now_ns = host_now(h);
    if (s->freed_bytes != 0) {
        diag(DIAG_INFO, "store.shrunk store=%u bytes=%llu", h->options.store, (unsigned long long)s->freed_bytes);
        log_measure_space(h->log);
    }
    if (st != ST_OK && st != ST_BUSY && st != ST_DISK_FULL && st != ST_STOPPED)
        diag(DIAG_WARN, "store.not_compacted store=%u why=\"%s\"", h->options.store, s->outcome.err.text);
    if (order != NULL) {
        order->outcome = s->outcome;
        bool lacked_room = st == ST_DISK_FULL && !s->gives_way;
        order->outcome.is_done = st == ST_DISK_FULL ? lacked_room && order->needs_all_room : st != ST_BUSY;
        order->needs_all_room |= lacked_room;
        if (st == ST_OK && awaits_compactions(h, order, now_ns)) order->outcome.is_done = false;
        order->due_ns = now_ns + RETRY_NS;
    } else {
        s->ended_ns = now_ns;
        s->due_ns = now_ns + MAX(PASSES_APART_NS, h->space.engine.files * REST_A_FILE_NS);
        if (st == ST_OK) s->checked_bytes = s->written_bytes;
        else s->passed_bytes = 0;
    }
    start_next(s, now_ns);
}

static void start_run(struct host_shrinker *s, struct order *order)
{
    struct host *h = s->host;
    if (order != NULL) host_write_rows(h);
    if (order != NULL && h->engine_busy && !space_is_full(h)) return; /* the deletes may not be in the engine yet */
    if (order != NULL && order->needs_all_room) {
        if (atomic_exchange(&h->options.disk->reclaiming, true)) return;
        h->options.disk->hurried = false;
    }
    if (s->worker == NULL) s->worker = env_worker_new(h->env, "shrink", 1);
    s->is_running = true;
    s->gives_way = false;
    s->order = order;
    s->outcome = (struct shrink_outcome){.bytes_before = order != NULL ? order->outcome.bytes_before : 0,
                                         .err = {.status = ST_STOPPED}};
    s->freed_bytes = 0;
    s->job = (struct env_job){.run = run_work, .done = run_done};
    env_worker_submit(s->worker, h->loop, &s->job);
}

static void start_next(struct host_shrinker *s, uint64_t now_ns)
{
    struct order *next = order_of(list_first(&s->orders));
    while (next != NULL && (next->outcome.is_done || now_ns < next->due_ns || now_ns >= next->asked_ns + UNASKED_NS))
        next = order_of(list_next(&s->orders, &next->link));
    if (next == NULL || s->is_stopping || s->host->failed) return;
    if (!s->is_running) start_run(s, next);
    else if (s->order == NULL) s->gives_way = true;
}

static struct host_shrinker *shrinker_of(struct host *h)
{
    if (h->space.shrinker != NULL) return h->space.shrinker;
    struct host_shrinker *s = h->space.shrinker = mem_zalloc(sizeof *s);
    s->host = h;
    s->looked_ns = s->ended_ns = host_now(h);
    s->due_ns = s->looked_ns + PASSES_APART_NS;
    list_init(&s->orders);
    return s;
}

static void order_free(struct host_shrinker *s, struct order *order)
{
    link_remove(&order->link);
    s->order_count--;
    for (size_t i = 0; i < BUF_COUNT(order->ranges, struct row_ranges); i++)
        row_ranges_deinit(&BUF_ITEMS(order->ranges, struct row_ranges)[i]);
    buf_deinit(&order->ranges);
    mem_free(order);
}

/* An order that is done makes room for a new one. If it is asked about again, it is only done twice. */
static struct order *find_or_add(struct host_shrinker *s, const struct shrink_order *asked)
{
    struct order *done = NULL;
    for (struct order *o = order_of(list_first(&s->orders)); o != NULL; o = order_of(list_next(&s->orders, &o->link))) {
        if (o->id == asked->id) return o;
        if (done == NULL && o->outcome.is_done) done = o;
    }
    if (s->order_count == ORDERS_MAX && done != NULL) order_free(s, done);
    if (s->order_count == ORDERS_MAX) return NULL;
    struct order *order = mem_zalloc(sizeof *order);
    *order = (struct order){.id = asked->id, .rows = asked->rows, .lag = UINT64_MAX};
    for (const struct shrink_range *range = asked->ranges; range < asked->ranges + asked->range_count; range++) {
        struct row_ranges rows;
        row_ranges_init(&rows, asked->rows, &range->lo, &range->hi);
        buf_put(&order->ranges, &rows, sizeof rows);
    }
    list_push_back(&s->orders, &order->link);
    s->order_count++;
    return order;
}

static bool is_in_order(const struct replica *r, const struct shrink_order *order)
{
    for (size_t i = 0; r->table == order->rows && i < order->range_count; i++)
        if (point_compare(&order->ranges[i].lo, &r->hi) < 0 && point_compare(&r->lo, &order->ranges[i].hi) < 0)
            return true;
    return false;
}

struct sweep_outcome host_sweep_for(struct host *h, const struct shrink_order *order, hlc_t time, uint64_t epoch,
                                    struct buf *out_marks)
{
    struct sweep_outcome out = {0};
    struct replica *r;
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        if (!is_in_order(r, order) || !replica_leads(r)) continue;
        buf_put(out_marks, &(struct shrink_mark){r->partition_id, r->applied}, sizeof(struct shrink_mark));
        if (time == 0) continue;
        out.waits |= h->catalog == NULL || h->catalog->epoch < epoch || !replica_has_swept(r, time, &out.is_kept);
        out.backlog += (uint64_t)MAX(r->counters.garbage, 0) + r->counters.transactions;
        out.backlog += txn_leader_pinned(r) < time; /* it may have ended since its last heartbeat */
    }
    return out;
}

static uint64_t entries_behind(struct host *h, const struct shrink_order *order)
{
    uint64_t count = 0;
    for (size_t i = 0; i < order->mark_count; i++) {
        const struct replica *r = host_replica(h, order->marks[i].partition_id);
        if (r != NULL && !r->stopped) count += order->marks[i].applied - MIN(order->marks[i].applied, r->applied);
    }
    return count;
}

struct shrink_outcome host_shrink(struct host *h, const struct shrink_order *asked)
{
    ASSERT(asked->range_count != 0);
    if (h->failed || h->closing) return (struct shrink_outcome){.is_done = true};
    struct host_shrinker *s = shrinker_of(h);
    struct order *order = find_or_add(s, asked);
    if (order == NULL) return (struct shrink_outcome){0};
    order->asked_ns = host_now(h);
    uint64_t lag = entries_behind(h, asked);
    if (lag < order->lag) order->due_ns = lag != 0 ? order->asked_ns + LAG_PATIENCE_NS : 0;
    order->lag = MIN(order->lag, lag);
    start_next(s, order->asked_ns);
    return order->outcome;
}

/* A busy store's own compactions bring tombstones down, and would rewrite the files that a pass has just rewritten. So they go first. */
static bool is_pass_due(struct host_shrinker *s, uint64_t now_ns)
{
    const struct host_space *space = &s->host->space;
    if (now_ns < s->due_ns) return false;
    bool is_busy = space->written_bytes - s->written_bytes > (now_ns - s->looked_ns) / NS_PER_S * BUSY_BYTES_A_SECOND ||
                   space->engine.compactions_running != 0;
    s->written_bytes = space->written_bytes;
    s->looked_ns = now_ns;
    s->due_ns = now_ns + PASSES_APART_NS;
    bool has_changed = space->engine.disk_bytes != s->passed_bytes || space->engine.files != s->passed_files;
    if (!has_changed || space->engine.disk_bytes < ENGINE_BYTES_MIN) {
        s->checked_bytes = s->written_bytes;
        return false;
    }
    return !space_is_full(s->host) && (!is_busy || now_ns >= s->ended_ns + BUSY_PASSES_APART_NS);
}

uint64_t shrink_unchecked_bytes(struct host *h) { return h->space.written_bytes - shrinker_of(h)->checked_bytes; }

void shrink_tick(struct host *h, uint64_t now_ns)
{
    struct host_shrinker *s = shrinker_of(h);
    for (struct order *o = order_of(list_first(&s->orders)), *next; o != NULL; o = next) {
        next = order_of(list_next(&s->orders, &o->link));
        if (now_ns < o->asked_ns + UNASKED_NS) continue;
        if (o == s->order) s->gives_way = true;
        else order_free(s, o);
    }
    if (s->is_running || s->is_stopping || !is_pass_due(s, now_ns)) return;
    s->passed_bytes = h->space.engine.disk_bytes;
    s->passed_files = h->space.engine.files;
    start_run(s, NULL);
}

void shrink_stop(struct host *h)
{
    struct host_shrinker *s = shrinker_of(h);
    s->is_stopping = true;
    env_worker_free(s->worker);
    s->worker = NULL;
}

void shrink_deinit(struct host *h)
{
    struct host_shrinker *s = h->space.shrinker;
    if (s == NULL) return;
    for (struct link *k; (k = list_first(&s->orders)) != NULL;) order_free(s, order_of(k));
    mem_free(s);
    h->space.shrinker = NULL;
}
