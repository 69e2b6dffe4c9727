/* fetch_set.c - fetches the rows of sets on the node's read pool, and pins them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Why a fetch never replaces a newer write. Before a read is submitted, its key gets a placeholder in the row cache, which points at
 * the fetch. At that moment the engine has the key's newest state, because the key was not dirty. Whatever changes the key afterwards
 * replaces or drops the placeholder, and thereby cuts it off from the fetch. A fetch without its placeholder installs nothing (rows.c).
 *
 * A store gives a lane no more jobs than the lane has threads. The other names wait here, where sets take turns.
 *
 * Waking a thread costs more than a read from the page cache, so a job has several keys while reads are quick. If they turn out to be
 * slow, the job stops, and each key that is left gets a job of its own. In the bulk lane a job has a run of one set's keys whatever
 * the speed: they often ascend and share blocks, which threads that took one key each would all wait for.
 *
 * A pin names a hash, not a row, so it outlasts whatever happens to the row. It only keeps eviction away. */
#include "store/rows/fetch_set.h"

#include "base/buf_array.h"
#include "store/rows/rows_internal.h"

enum {
    JOB_KEYS_MAX = 32,
    BULK_JOB_KEYS_MAX = 16,
    JOB_BYTES_MAX = 256 << 10, /* of values; then it stops, too */
    LANE_KEYS_MAX = 256,       /* under way, in a lane other than the bulk lane */
    BULK_REQUEST_NAMES = 256,  /* more than these, added at once, make a request's set a bulk set */
    BULK_APPLY_NAMES = 1024,
    RUN_BYTES_MIN = 1 << 20,
    RUN_ROW_BYTES = 2048, /* longer rows hardly share blocks, so their keys are better fetched alone */
    NAMES_PER_TASK = 1024,
    COPY_BYTES_MAX = 8 << 20,
    NAMED_ROW_BYTES = 256, /* what a row is expected to take */
};

enum name_kind { NAME_KEY, NAME_RANGE, NAME_REVERSE_RANGE };

/* Encoded as kind u8, lo lp, and for a range hi lp, bytes_max varint, rows_max varint. */
struct name {
    enum name_kind kind;
    struct bytes lo, hi;
    uint64_t bytes_max;
    uint32_t rows_max; /* of a run; else 0 */
};

struct fetch_set {
    struct link link;    /* in its lane while it has names to ask for, and in fetcher.finished until done runs */
    struct link unowned; /* in fetcher.unowned, if it is freed after done */
    struct rows *rows;
    enum read_lane lane;
    void (*done)(void *ctx);
    void *ctx;
    struct buf names;
    size_t asked_to; /* in names */
    uint32_t count, unasked, under_way;
    struct buf pins; /* uint32_t hashes */
    uint64_t pinned_bytes;
    bool overflowed, has_long_run;
    bool is_freed; /* its memory stays until the reads that it waits for are back */
};

struct fetch_job {
    struct env_job job;
    struct rows *rows;
    struct engine *engine;
    enum read_lane lane;
    unsigned count, read; /* the worker has read the first ones */
    uint64_t took_ns;
    struct fetch *fetches[JOB_KEYS_MAX];
};

/* ---- names ---- */

static bool add_name(struct row_names *names, struct name name)
{
    if (names->count == ROW_NAMES_MAX || names->encoded.n >= ROW_NAMES_BYTES_MAX) return false;
    names->count++;
    buf_put_u8(&names->encoded, (uint8_t)name.kind);
    buf_put_lp(&names->encoded, name.lo);
    if (name.kind == NAME_KEY) return true;
    names->ranges++;
    buf_put_lp(&names->encoded, name.hi);
    buf_put_varint(&names->encoded, name.bytes_max);
    buf_put_varint(&names->encoded, name.rows_max);
    return true;
}

static struct name take_name(struct reader *in)
{
    struct name name = {.kind = reader_u8(in)};
    name.lo = reader_lp(in);
    if (name.kind != NAME_KEY) {
        name.hi = reader_lp(in);
        name.bytes_max = reader_varint(in);
        name.rows_max = (uint32_t)reader_varint(in);
    }
    ASSERT(!in->failed);
    return name;
}

bool row_names_add(struct row_names *names, struct bytes key) { return add_name(names, (struct name){NAME_KEY, key}); }

bool row_names_add_range(struct row_names *names, struct bytes lo, struct bytes hi, bool reverse, uint64_t bytes_max)
{
    return add_name(names, (struct name){reverse ? NAME_REVERSE_RANGE : NAME_RANGE, lo, hi, bytes_max});
}

bool row_names_add_run(struct row_names *names, struct bytes lo, struct bytes hi, uint32_t rows_max)
{
    ASSERT(rows_max != 0);
    return add_name(names, (struct name){NAME_RANGE, lo, hi, MAX(RUN_BYTES_MIN, rows_max * RUN_ROW_BYTES), rows_max});
}

void row_names_deinit(struct row_names *names)
{
    buf_deinit(&names->encoded);
    *names = (struct row_names){0};
}

/* ---- pins ---- */

static void pin(struct fetch_set *set, const struct row *w)
{
    struct fetcher *f = &set->rows->fetcher;
    uint64_t bytes_max = set->rows->bytes_max / 8 * (set->lane == LANE_BULK ? 2 : 3);
    if (f->pinned_bytes + cost(w) > bytes_max) {
        set->overflowed = true;
        return;
    }
    map_set(&f->pins, w->hash, (void *)((uintptr_t)map_get(&f->pins, w->hash) + 1));
    buf_put(&set->pins, &w->hash, sizeof w->hash);
    set->pinned_bytes += cost(w);
    f->pinned_bytes += cost(w);
}

static void unpin_all(struct fetch_set *set)
{
    struct fetcher *f = &set->rows->fetcher;
    for (size_t i = 0; i < BUF_COUNT(set->pins, uint32_t); i++) {
        uint32_t hash = BUF_ITEMS(set->pins, uint32_t)[i];
        uintptr_t count = (uintptr_t)map_remove(&f->pins, hash);
        ASSERT(count != 0);
        if (count > 1) map_set(&f->pins, hash, (void *)(count - 1));
    }
    f->pinned_bytes -= set->pinned_bytes;
    buf_deinit(&set->pins);
}

/* ---- on a worker ---- */

static void read_range(struct engine *e, struct fetch *f)
{
    struct engine_iter *it = engine_iter_new(e, NULL, buf_view(&f->key), buf_view(&f->hi), ENGINE_DISK);
    (f->reverse ? engine_iter_last : engine_iter_first)(it);
    uint64_t rows_left = f->rows_max != 0 ? f->rows_max : UINT64_MAX;
    for (uint64_t bytes = 0; engine_iter_valid(it) && bytes <= f->bytes_max && rows_left != 0; rows_left--) {
        bytes += engine_iter_key(it).n + engine_iter_value(it).n;
        (f->reverse ? engine_iter_prev : engine_iter_next)(it);
    }
    f->is_long_run = f->rows_max != 0 && engine_iter_valid(it);
    f->status = engine_iter_status(it, NULL);
    engine_iter_free(it);
}

static void read_key(struct engine *e, struct fetch *f)
{
    struct engine_value value = {0};
    f->status = engine_get(e, buf_view(&f->key), ENGINE_DISK, &value, NULL);
    if (f->status != ST_OK) return;
    buf_put_bytes(&f->value, value.bytes);
    engine_value_release(&value);
}

static void run_job(struct env_job *base)
{
    struct fetch_job *job = CONTAINER_OF(base, struct fetch_job, job);
    struct env *env = env_loop_env(base->loop);
    uint64_t began = env_now_ns(env), bytes = 0;
    do {
        struct fetch *f = job->fetches[job->read++];
        (f->is_range ? read_range : read_key)(job->engine, f);
        bytes += f->value.n;
        job->took_ns = env_now_ns(env) - began;
    } while (job->read < job->count && bytes < JOB_BYTES_MAX &&
             (job->lane == LANE_BULK || job->took_ns < FETCH_JOB_NS));
}

/* ---- jobs ---- */

static void on_job_done(struct env_job *base);

static struct fetch_job *job_new(struct rows *r, enum read_lane lane)
{
    struct fetch_job *job = mem_alloc(sizeof *job);
    *job = (struct fetch_job){.job = {.run = run_job, .done = on_job_done}, .rows = r, .engine = r->e, .lane = lane};
    return job;
}

static void submit(struct fetch_job *job)
{
    struct rows *r = job->rows;
    r->fetcher.lanes[job->lane].jobs++;
    r->fetcher.lanes[job->lane].keys += job->count;
    r->users++;
    read_pool_submit(r->fetcher.pool, job->lane, r->loop, &job->job);
}

static void submit_alone(struct rows *r, enum read_lane lane, struct fetch *f)
{
    struct fetch_job *job = job_new(r, lane);
    job->fetches[job->count++] = f;
    submit(job);
}

static void note_if_finished(struct fetch_set *set)
{
    if (set->unasked == 0 && set->under_way == 0) list_push_back(&set->rows->fetcher.finished, &set->link);
}

/* A `done` may free any set, and may close the row cache. */
static void tell_finished(struct rows *r)
{
    struct list now; /* a set that finishes meanwhile waits for the next call */
    list_init(&now);
    for (struct link *k; (k = list_pop_front(&r->fetcher.finished)) != NULL;) list_push_back(&now, k);
    for (struct link *k; (k = list_pop_front(&now)) != NULL;) {
        struct fetch_set *set = CONTAINER_OF(k, struct fetch_set, link);
        bool is_unowned = link_linked(&set->unowned);
        if (is_unowned) link_remove(&set->unowned);
        r->fetcher.unowned_count -= is_unowned;
        if (!r->closed) set->done(set->ctx);
        if (is_unowned) fetch_set_free(set);
    }
}

static void note_failed_range(struct rows *r, struct fetch *f)
{
    struct range old = r->failed_range;
    r->failed_range = (struct range){f->key, f->hi};
    r->failed_status = f->status;
    f->key = old.lo;
    f->hi = old.hi;
}

static void end_fetch(struct rows *r, struct fetch *f)
{
    const struct row *w = r->closed || f->is_range ? NULL : rows_end_fetch(r, f);
    if (!r->closed && f->is_range && f->status != ST_OK) note_failed_range(r, f);
    for (size_t i = 0; i < BUF_COUNT(f->sets, struct fetch_set *); i++) {
        struct fetch_set *set = BUF_ITEMS(f->sets, struct fetch_set *)[i];
        set->under_way--;
        if (set->is_freed && set->under_way == 0) {
            mem_free(set);
        } else if (!set->is_freed && !r->closed) {
            if (w != NULL) pin(set, w);
            set->has_long_run = set->has_long_run || f->is_long_run;
            note_if_finished(set);
        }
    }
    buf_deinit(&f->sets);
    buf_deinit(&f->key);
    buf_deinit(&f->hi);
    buf_deinit(&f->value);
    mem_free(f);
}

static void on_job_done(struct env_job *base)
{
    struct fetch_job *job = CONTAINER_OF(base, struct fetch_job, job);
    struct rows *r = job->rows;
    struct fetcher *f = &r->fetcher;
    ASSERT(job->read != 0 || r->closed);
    f->lanes[job->lane].jobs--;
    f->lanes[job->lane].keys -= job->count;
    if (job->read != 0 && !job->fetches[0]->is_range) f->key_ns = (7 * f->key_ns + job->took_ns / job->read) / 8;
    rows_worker_has_read(r);
    for (unsigned i = 0; i < job->count; i++) {
        if (i < job->read || r->closed) end_fetch(r, job->fetches[i]);
        else submit_alone(r, job->lane, job->fetches[i]);
    }
    if (!r->closed && !list_empty(&f->lanes[job->lane].sets)) rows_queue_task(r);
    mem_free(job);
    tell_finished(r); /* at once, as a row that could not be pinned may be evicted soon */
    rows_leave(r);
}

/* ---- asking for names ---- */

static void wait_for(struct fetch_set *set, struct fetch *f)
{
    buf_put(&f->sets, &set, sizeof(struct fetch_set *));
    set->under_way++;
}

static struct fetch *fetch_new(struct fetch_set *set, struct name name)
{
    struct fetch *f = mem_alloc(sizeof *f);
    *f = (struct fetch){.is_range = name.kind != NAME_KEY,
                        .reverse = name.kind == NAME_REVERSE_RANGE,
                        .bytes_max = name.bytes_max,
                        .rows_max = name.rows_max};
    buf_put_bytes(&f->key, name.lo);
    buf_put_bytes(&f->hi, name.hi);
    set->rows->stats.fetches++;
    wait_for(set, f);
    return f;
}

/* Returns a fetch of a key that the caller has to put into a job, or NULL. */
static struct fetch *ask_for_next(struct fetch_set *set)
{
    struct rows *r = set->rows;
    struct reader in = reader_of(bytes_of(set->names.p + set->asked_to, set->names.n - set->asked_to));
    struct name name = take_name(&in);
    set->asked_to = set->names.n - reader_left(&in);
    set->unasked--;
    if (name.kind != NAME_KEY) {
        submit_alone(r, set->lane, fetch_new(set, name));
        return NULL;
    }
    const struct row *w = rows_find(r, name.lo, hash_of(r, name.lo));
    if (w != NULL && w->kind == ROW_UNKNOWN) {
        wait_for(set, fetch_of(w));
    } else if (w != NULL && (!w->cut || w->dirty)) {
        pin(set, w);
    } else if (rows_deleted_range(r, name.lo) == NULL) {
        struct fetch *f = fetch_new(set, name);
        rows_begin_fetch(r, f);
        return f;
    }
    return NULL;
}

static bool has_room(const struct fetcher *f, enum read_lane lane)
{
    return f->lanes[lane].jobs < read_pool_threads(f->pool, lane) &&
           (lane == LANE_BULK || f->lanes[lane].keys < LANE_KEYS_MAX);
}

static unsigned keys_per_job(const struct fetcher *f, const struct fetch_set *set)
{
    if (set->lane == LANE_BULK)
        return MIN(set->unasked / read_pool_threads(f->pool, LANE_BULK) + 1, (unsigned)BULK_JOB_KEYS_MAX);
    return (unsigned)MIN(FETCH_JOB_NS / (f->key_ns + 1) + 1, (uint64_t)JOB_KEYS_MAX);
}

/* In its turn a set fills one job. */
static void start_jobs(struct rows *r, enum read_lane lane)
{
    struct fetcher *f = &r->fetcher;
    struct list *sets = &f->lanes[lane].sets;
    struct fetch_job *job = NULL;
    unsigned names_left = NAMES_PER_TASK;
    while (names_left != 0 && has_room(f, lane) && !list_empty(sets)) {
        struct fetch_set *set = CONTAINER_OF(list_pop_front(sets), struct fetch_set, link);
        unsigned keys_max = keys_per_job(f, set), jobs = f->lanes[lane].jobs;
        for (; names_left != 0 && set->unasked != 0 && f->lanes[lane].jobs == jobs; names_left--) {
            struct fetch *fetch = ask_for_next(set);
            if (fetch == NULL) continue;
            if (job == NULL) job = job_new(r, lane);
            job->fetches[job->count++] = fetch;
            if (job->count < keys_max) continue;
            submit(job);
            job = NULL;
        }
        if (set->unasked != 0) list_push_back(sets, &set->link);
        else note_if_finished(set);
    }
    if (job != NULL) submit(job);
    if (names_left == 0) rows_queue_task(r);
}

void fetcher_run(struct rows *r)
{
    for (unsigned lane = 0; lane < FETCH_LANES; lane++) {
        if (list_empty(&r->fetcher.lanes[lane].sets)) continue;
        rows_take_in_past(r);
        start_jobs(r, lane);
    }
    tell_finished(r);
}

/* ---- sets ---- */

struct fetch_set *fetch_set_new(struct rows *r, enum read_lane lane, void (*done)(void *ctx), void *ctx)
{
    ASSERT(!r->closed && lane < FETCH_LANES);
    struct fetch_set *set = mem_alloc(sizeof *set);
    *set = (struct fetch_set){.rows = r, .lane = lane, .done = done, .ctx = ctx};
    r->users++;
    return set;
}

void fetch_set_add(struct fetch_set *set, const struct row_names *names)
{
    struct rows *r = set->rows;
    ASSERT(!r->closed && !set->is_freed);
    if (names->count > (set->lane == LANE_APPLY ? BULK_APPLY_NAMES : BULK_REQUEST_NAMES)) set->lane = LANE_BULK;
    buf_put_bytes(&set->names, buf_view(&names->encoded));
    set->count += names->count;
    set->unasked += names->count;
    r->fetcher.named += names->count;
    if (link_linked(&set->link)) link_remove(&set->link);
    if (set->unasked != 0) list_push_back(&r->fetcher.lanes[set->lane].sets, &set->link);
    else note_if_finished(set);
    rows_queue_task(r);
}

void fetch_set_free(struct fetch_set *set)
{
    if (set == NULL) return;
    struct rows *r = set->rows;
    ASSERT(!set->is_freed);
    if (link_linked(&set->link)) link_remove(&set->link);
    r->fetcher.named -= set->count;
    unpin_all(set);
    buf_deinit(&set->names);
    set->is_freed = true;
    if (set->under_way == 0) mem_free(set);
    rows_leave(r);
}

bool fetch_set_overflowed(const struct fetch_set *set) { return set->overflowed; }
bool fetch_set_has_long_run(const struct fetch_set *set) { return set->has_long_run; }

void fetch_set_copy_rows(struct fetch_set *set, struct buf *out)
{
    struct rows *r = set->rows;
    struct reader in = reader_of(buf_view(&set->names));
    rows_take_in_past(r);
    while (reader_left(&in) != 0 && out->n < COPY_BYTES_MAX) {
        struct name name = take_name(&in);
        const struct row *w = name.kind == NAME_KEY ? rows_find(r, name.lo, hash_of(r, name.lo)) : NULL;
        if (w == NULL || w->cut || (w->kind != ROW_VALUE && w->kind != ROW_ABSENT)) continue;
        buf_put_lp(out, name.lo);
        buf_put_u8(out, w->kind == ROW_VALUE);
        buf_put_lp(out, value_of(w));
    }
    set->overflowed = set->overflowed || reader_left(&in) != 0;
}

bool rows_fetches_are_ahead(const struct rows *r)
{
    return MAX(r->fetcher.named * NAMED_ROW_BYTES, r->fetcher.pinned_bytes) > r->bytes_max / 4;
}

bool rows_engine_has_at_hand(struct rows *r, struct bytes key)
{
    struct engine_value value = {0};
    enum status st = engine_get(r->e, key, ENGINE_PAGE_CACHE, &value, NULL);
    if (st == ST_OK) engine_value_release(&value);
    return st != ST_NOT_READY;
}

/* ---- sets that nobody owns ---- */

enum status rows_fetch_all(struct rows *r, const struct row_names *names, void (*done)(void *ctx), void *ctx)
{
    if (r->fetcher.unowned_count == ROWS_FETCHES_MAX) return ST_OVERLOADED;
    struct fetch_set *set = fetch_set_new(r, LANE_REQUESTS, done, ctx);
    list_push_back(&r->fetcher.unowned, &set->unowned);
    r->fetcher.unowned_count++;
    fetch_set_add(set, names);
    return ST_OK;
}

static enum status fetch_one(struct rows *r, struct name name, void (*done)(void *ctx), void *ctx)
{
    struct row_names names = {0};
    add_name(&names, name);
    enum status st = rows_fetch_all(r, &names, done, ctx);
    row_names_deinit(&names);
    return st;
}

enum status rows_fetch(struct rows *r, struct bytes key, void (*done)(void *ctx), void *ctx)
{
    return fetch_one(r, (struct name){NAME_KEY, key}, done, ctx);
}

enum status rows_fetch_range(struct rows *r, struct bytes lo, struct bytes hi, uint64_t bytes_max,
                             void (*done)(void *ctx), void *ctx)
{
    return fetch_one(r, (struct name){NAME_RANGE, lo, hi, bytes_max}, done, ctx);
}

/* ---- life ---- */

void fetcher_init(struct fetcher *f, struct read_pool *pool)
{
    *f = (struct fetcher){.pool = pool, .key_ns = FETCH_JOB_NS};
    for (unsigned lane = 0; lane < FETCH_LANES; lane++) list_init(&f->lanes[lane].sets);
    list_init(&f->finished);
    list_init(&f->unowned);
}

void fetcher_close(struct fetcher *f)
{
    for (struct link *k; (k = list_pop_front(&f->unowned)) != NULL;)
        fetch_set_free(CONTAINER_OF(k, struct fetch_set, unowned));
}
