/* host_reclaim.c - compacts within the room that the disk has. See host_space.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A compaction that runs out of space frees nothing, and takes the room of the log and of flushes with it. So the engine may start one
 * only while it would fit. With room for those of all stores, each compacts as it likes. With less, they take turns. A store that is
 * *starved* has no room even for its own: it calls engine_compact for the partitions that have had deletes, which needs room for one
 * file only. */
#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog_space.h"
#include "replica/host/host_internal.h"
#include "replica/host/host_shrink.h"
#include "table/place.h"

#define COMPACTION_BYTES_MAX (UINT64_C(2) << 30) /* that the engine's own take, and that one run goes through */
#define PARTITIONS_AT_ONCE   256u
#define SMALL_FILES_MAX      12u /* that flushes may add before they are merged */

/* Deletes come in bursts, and one run is for many of them: it waits until they pause, but not for ever. */
#define QUIET_NS             (1500 * NS_PER_MS)
#define GATHER_NS            (5 * NS_PER_S)
#define GATHER_RANGES_NS \
    (30 * NS_PER_S) /* a drop is erased a range at a time, and a run amid that copies what is about to go */
#define RETRY_NS    (2 * NS_PER_S)
#define URGENT_NS   (40 * NS_PER_S) /* the elements of erased keys go later, once no snapshot can need them */
#define REST_NS_MAX (30 * NS_PER_S)
#define REST        10 /* times as long as the last run took, unless the disk is or just was full */

/* ---- the engine's own compactions ---- */

struct hold_job {
    struct env_job job;
    struct host *host;
    bool held;
};

static void hold_run(struct env_job *job)
{
    struct hold_job *j = CONTAINER_OF(job, struct hold_job, job);
    engine_hold_compactions(j->host->engine, j->held);
}

static void hold_done(struct env_job *job)
{
    struct hold_job *j = CONTAINER_OF(job, struct hold_job, job);
    j->host->space.reclaim.holding = false;
    mem_free(j);
}

static void submit(struct host *h, struct env_job *job)
{
    struct host_reclaim *reclaim = &h->space.reclaim;
    if (reclaim->worker == NULL) reclaim->worker = env_worker_new(h->env, "reclaim", 1);
    env_worker_submit(reclaim->worker, h->loop, job);
}

static void set_held(struct host *h, bool held)
{
    struct host_reclaim *reclaim = &h->space.reclaim;
    if (held == reclaim->held || reclaim->holding) return;
    struct hold_job *j = mem_alloc(sizeof *j);
    *j = (struct hold_job){{.run = hold_run, .done = hold_done}, h, held};
    reclaim->held = held;
    reclaim->holding = true;
    submit(h, &j->job);
}

static void claim(struct host *h, uint64_t bytes, uint64_t spare_bytes)
{
    _Atomic uint64_t *claimed = &h->options.disk->claimed_bytes;
    if (atomic_fetch_add(claimed, bytes) + bytes <= spare_bytes) h->space.reclaim.claimed_bytes = bytes;
    else atomic_fetch_sub(claimed, bytes);
}

static void give_up_claim(struct host *h)
{
    atomic_fetch_sub(&h->options.disk->claimed_bytes, h->space.reclaim.claimed_bytes);
    h->space.reclaim.claimed_bytes = 0;
}

static void steer_compactions(struct host *h)
{
    struct host_reclaim *reclaim = &h->space.reclaim;
    const struct disk_space *disk = h->options.disk;
    const struct engine_stats *engine = &h->space.engine;
    /* Beside a project that fills the disk, a compaction must leave the room that is kept for its neighbours. */
    bool keeps_margin = disk_is_short(disk) && space_restricted(h, ANY_PROJECT) != 0;
    uint64_t kept = keeps_margin ? disk_project_writes_above(disk) : disk_full_below(disk);
    uint64_t available = space_available(h), spare = available - MIN(available, kept);
    uint64_t needed = MIN(engine->disk_bytes, COMPACTION_BYTES_MAX);
    bool all_fit = spare >= MIN(disk->engine_bytes, disk->stores * COMPACTION_BYTES_MAX), fits = spare >= needed;
    bool is_running = engine->compactions_running != 0;
    if (reclaim->claimed_bytes != 0 && !is_running && (all_fit || !fits || !engine->compaction_due)) give_up_claim(h);
    if (reclaim->claimed_bytes == 0 && !all_fit && fits && engine->compaction_due) claim(h, needed, spare);
    if (fits || !is_running) reclaim->starved = !fits;     /* a compaction gives back what it has taken */
    engine_allow_parallel_compactions(h->engine, all_fit); /* a claim has room for one */
    set_held(h, !all_fit && !(fits && reclaim->claimed_bytes != 0));
}

/* The size of the engine is not known yet. */
bool reclaim_starts_held(const struct host *h)
{
    const struct disk_space *disk = h->options.disk;
    return log_free_bytes(h->log) < disk->reserve_bytes + COMPACTION_BYTES_MAX;
}

/* ---- what there is to reclaim ---- */

static bool is_recovering(const struct host *h)
{
    return space_is_full(h) || h->ticks.last_ns < h->space.recovers_until_ns;
}

bool reclaim_is_wanted(const struct host *h) { return h->space.reclaim.starved || is_recovering(h); }

static bool has_deletes(const struct host_reclaim *reclaim)
{
    return id_queue_count(&reclaim->shrunk) != 0 || reclaim->dropped.n != 0;
}

static void expect_deletes(struct host *h, bool whole_range)
{
    struct host_reclaim *reclaim = &h->space.reclaim;
    uint64_t now_ns = host_now(h);
    if (!has_deletes(reclaim)) reclaim->first_delete_ns = now_ns;
    if (whole_range && reclaim->gathers_until_ns == 0) reclaim->gathers_until_ns = now_ns + GATHER_RANGES_NS;
    if (whole_range && now_ns < reclaim->gathers_until_ns) reclaim->outdated = true;
    uint64_t latest_ns = reclaim->first_delete_ns + GATHER_NS;
    if (whole_range) latest_ns = MAX(latest_ns, reclaim->gathers_until_ns);
    else if (reclaim->outdated) latest_ns = MAX(latest_ns, reclaim->due_ns);
    reclaim->due_ns = MIN(now_ns + QUIET_NS, latest_ns);
    if (whole_range) reclaim->urgent_until_ns = now_ns + URGENT_NS;
    reclaim->urgent = reclaim->urgent || now_ns < reclaim->urgent_until_ns;
}

void reclaim_note_deletes(struct replica *r, bool whole_range)
{
    if (!reclaim_is_wanted(r->host) || MUTATION("deletes_not_reclaimed")) return;
    expect_deletes(r->host, whole_range);
    id_queue_push(&r->host->space.reclaim.shrunk, r->partition_id);
}

void reclaim_note_dropped(struct host *h, struct row_ranges *rows)
{
    if (reclaim_is_wanted(h) && !MUTATION("deletes_not_reclaimed")) {
        expect_deletes(h, true);
        buf_put(&h->space.reclaim.dropped, rows, sizeof *rows);
    } else {
        row_ranges_deinit(rows);
    }
    *rows = (struct row_ranges){0};
}

/* Nobody has noted what died before a restart, or by being overwritten. Few writes can't have overwritten much. */
void reclaim_note_full(struct host *h)
{
    struct host_reclaim *reclaim = &h->space.reclaim;
    reclaim->available_bytes = space_available(h);
    if (reclaim->visited_at != 0 && h->space.logged_bytes < reclaim->visited_at + h->space.engine_bytes / 32) return;
    reclaim->visited_at = h->space.logged_bytes + 1;
    reclaim->visits_all = true;
}

/* Deletes may use half of what the last run has left. Each run gives back at least the old copies of what they deleted. */
bool reclaim_holds_back_deletes(struct host *h)
{
    struct host_reclaim *reclaim = &h->space.reclaim;
    if (!space_is_full(h) || reclaim->failed || !(has_deletes(reclaim) || reclaim->running)) return false;
    if (space_available(h) >= MIN(reclaim->available_bytes, h->options.disk->reserve_bytes * 2) / 2) return false;
    reclaim->urgent = true;
    reclaim->due_ns = 0;
    return true;
}

/* ---- a run ---- */

struct run {
    struct env_job job;
    struct host *host;
    struct buf rows; /* struct row_ranges */
    bool is_whole;   /* the engine, with the rows of replicas that have gone */
    bool is_for_deletes, gave_way;
    uint64_t began_ns, free_bytes;
    enum status status;
    struct error err;
};

static uint64_t room_for_run(void *ctx)
{
    struct run *run = ctx;
    const struct host *h = run->host;
    run->gave_way = run->gave_way || h->space.reclaim.outdated || (!run->is_for_deletes && h->options.disk->hurried);
    uint64_t room = h->space.reclaim.stopping || run->gave_way ? 0 : space_for_reclaiming(h);
    if (h->options.disk->full_stores == 0) room /= 2; /* writes go on meanwhile */
    h->options.disk->promised_bytes = MIN(room, DISK_HEADROOM_BYTES_MAX);
    return room;
}

static void run_work(struct env_job *job)
{
    struct run *run = CONTAINER_OF(job, struct run, job);
    struct host *h = run->host;
    struct buf ranges = {0};
    if (run->is_whole) buf_put(&ranges, &(struct engine_range){0}, sizeof(struct engine_range));
    for (size_t i = 0; !run->is_whole && i < BUF_COUNT(run->rows, struct row_ranges); i++) {
        const struct row_ranges *rows = &BUF_ITEMS(run->rows, struct row_ranges)[i];
        for (unsigned k = 0; k < rows->n; k++) {
            struct engine_range range = {buf_view(&rows->at[k].lo), buf_view(&rows->at[k].hi)};
            if (bytes_compare(range.lo, range.hi) < 0) buf_put(&ranges, &range, sizeof range);
        }
    }
    struct engine_compaction compaction = {BUF_ITEMS(ranges, struct engine_range),
                                           BUF_COUNT(ranges, struct engine_range), room_for_run, run};
    run->status = engine_compact(h->engine, &compaction, &run->err);
    if (env_disk_free(h->env, h->options.dir, &run->free_bytes, NULL) != ST_OK) run->free_bytes = UINT64_MAX;
    buf_deinit(&ranges);
}

static void free_rows(struct buf *rows)
{
    for (size_t i = 0; i < BUF_COUNT(*rows, struct row_ranges); i++)
        row_ranges_deinit(&BUF_ITEMS(*rows, struct row_ranges)[i]);
    buf_deinit(rows);
}

static void run_done(struct env_job *job)
{
    struct run *run = CONTAINER_OF(job, struct run, job);
    struct host *h = run->host;
    struct host_reclaim *reclaim = &h->space.reclaim;
    h->options.disk->promised_bytes = 0;
    h->options.disk->reclaiming = reclaim->running = false;
    if (!h->closing) {
        bool will_pass = run->status == ST_BUSY || run->status == ST_DISK_FULL;
        bool failed = run->status != ST_OK && !run->gave_way;
        if (failed && !reclaim->failed)
            diag(DIAG_WARN, "store.not_compacted store=%u why=\"%s\"", h->options.store, run->err.text);
        reclaim->failed = failed;
        if (!reclaim->outdated) reclaim->gathers_until_ns = 0;
        reclaim->ended_ns = host_now(h);
        reclaim->took_ns = reclaim->ended_ns - run->began_ns;
        reclaim->available_bytes = disk_available(h->options.disk, run->free_bytes);
        if (will_pass && run->is_for_deletes) {
            buf_put_bytes(&reclaim->dropped, buf_view(&run->rows));
            buf_clear(&run->rows);
        } else if (will_pass) {
            reclaim->visits_all = true;
        }
        engine_stats(h->engine, &h->space.engine);
        reclaim->level0_files = h->space.engine.level0_files;
        log_measure_space(h->log);
    }
    free_rows(&run->rows);
    mem_free(run);
}

static void add_partitions(struct host *h, struct id_queue *queue, struct run *run)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < PARTITIONS_AT_ONCE && bytes < COMPACTION_BYTES_MAX && id_queue_count(queue) != 0; i++) {
        const struct replica *r = host_replica(h, id_queue_pop(queue));
        if (r == NULL) continue;
        struct row_ranges rows;
        row_ranges_init(&rows, r->table, &r->lo, &r->hi);
        buf_put(&run->rows, &rows, sizeof rows);
        bytes += r->bytes;
    }
}

static void choose_rows(struct host *h, struct run *run)
{
    struct host_reclaim *reclaim = &h->space.reclaim;
    struct replica *r;
    if (has_deletes(reclaim)) {
        run->is_for_deletes = true;
        run->rows = reclaim->dropped;
        reclaim->dropped = (struct buf){0};
        add_partitions(h, &reclaim->shrunk, run);
        reclaim->urgent = reclaim->urgent && has_deletes(reclaim);
        return;
    }
    if (!space_is_full(h)) return; /* it only merges small files */
    run->is_whole = reclaim->visits_all && h->space.engine.disk_bytes <= COMPACTION_BYTES_MAX;
    for (size_t i = 0; reclaim->visits_all && !run->is_whole && host_each_replica(h, &i, &r);)
        id_queue_push(&reclaim->unvisited, r->partition_id);
    reclaim->visits_all = false;
    add_partitions(h, &reclaim->unvisited, run);
}

static bool is_due(struct host *h, uint64_t now_ns)
{
    const struct host_reclaim *reclaim = &h->space.reclaim;
    bool is_full = space_is_full(h);
    if (!is_full && !reclaim->starved && h->space.engine.compactions_running != 0) return false;
    if (reclaim->failed && now_ns < reclaim->ended_ns + RETRY_NS) return false;
    bool has_rested = now_ns >= reclaim->ended_ns + MIN(reclaim->took_ns * (is_recovering(h) ? 1 : REST), REST_NS_MAX);
    if (has_deletes(reclaim) && now_ns >= reclaim->due_ns && (has_rested || reclaim->urgent)) return true;
    if (has_deletes(reclaim) || !has_rested) return false;
    if (is_full && (reclaim->visits_all || id_queue_count(&reclaim->unvisited) != 0)) return true;
    return reclaim->starved && h->space.engine.level0_files >= reclaim->level0_files + SMALL_FILES_MAX;
}

void reclaim_tick(struct host *h, uint64_t now_ns)
{
    struct host_reclaim *reclaim = &h->space.reclaim;
    if (reclaim->urgent && has_deletes(reclaim) && h->options.disk->reclaiming) h->options.disk->hurried = true;
    if (reclaim->running) return;
    steer_compactions(h);
    reclaim->level0_files = MIN(reclaim->level0_files, h->space.engine.level0_files);
    if (!is_due(h, now_ns) || atomic_exchange(&h->options.disk->reclaiming, true)) return;
    h->options.disk->hurried = reclaim->outdated = false;
    set_held(h, true); /* the run and a compaction would count on the same room */
    host_write_rows(h);
    struct run *run = mem_alloc(sizeof *run);
    *run = (struct run){{.run = run_work, .done = run_done}, h, .began_ns = now_ns, .status = ST_STOPPED};
    choose_rows(h, run);
    reclaim->running = true;
    submit(h, &run->job);
}

void reclaim_stop(struct host *h)
{
    h->space.reclaim.stopping = true;
    env_worker_free(h->space.reclaim.worker);
    h->space.reclaim.worker = NULL;
    shrink_stop(h);
}

void reclaim_deinit(struct host *h)
{
    struct host_reclaim *reclaim = &h->space.reclaim;
    give_up_claim(h);
    id_queue_deinit(&reclaim->shrunk);
    id_queue_deinit(&reclaim->unvisited);
    free_rows(&reclaim->dropped);
}
