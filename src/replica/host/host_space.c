/* host_space.c - measures a store's use of the disk, and sizes its log and memtable. See host_space.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One size, the *scale*, gives the others: the memtable is flushed at the scale, and the log holds four times as much. It follows the
 * store's data and its rate of writes, since a flush costs in proportion to neither; the settings are only its upper bounds. It also
 * follows the free space, so the nearer the disk is to full, the less is in flight. The log measures the free space with each
 * segment, which is then more often, too. */
#include "replica/host/host_space.h"

#include "base/diag.h"
#include "model/catalog/catalog_space.h"
#include "replica/host/host_internal.h"
#include "replica/host/host_shrink.h"

#define MEASURE_NS        (250 * NS_PER_MS)
#define MEASURE_RARELY_NS NS_PER_S
#define FULL_NS_MIN       (2 * NS_PER_S)
#define RATE_FADES_NS     (8 * NS_PER_S)
#define SCALE_USUAL_MIN   (UINT64_C(4) << 20)   /* with room */
#define SCALE_MIN         (UINT64_C(128) << 10) /* without */
#define SCALES_OF_LOG     4
#define SCALES_OF_DATA    8
#define SCALES_OF_A_DISK  8 /* a store's share of the free space holds so many */

static uint64_t power_of_two_below(uint64_t n) { return UINT64_C(1) << (63 - __builtin_clzll(n)); }

bool space_is_full(const struct host *h) { return h->space.room != STORE_HAS_ROOM || log_full(h->log); }

uint64_t space_available(const struct host *h) { return disk_available(h->options.disk, log_free_bytes(h->log)); }

uint64_t space_for_reclaiming(const struct host *h)
{
    uint64_t free_bytes, last_bytes = disk_last_bytes(h->options.disk);
    if (env_disk_free(h->env, h->options.dir, &free_bytes, NULL) != ST_OK) return UINT64_MAX;
    uint64_t available = disk_available(h->options.disk, free_bytes);
    return available - MIN(available, last_bytes);
}

unsigned space_restricted(const struct host *h, uint32_t project)
{
    return catalog_restricted(h->catalog, project, env_wall_ms(h->env));
}

/* The sums are unsigned, and wrap around to what is right. */
static void publish(_Atomic uint64_t *sum, uint64_t *part, uint64_t value)
{
    if (value != *part) atomic_fetch_add(sum, value - *part);
    *part = value;
}

static void measure(struct host *h, const struct log_stats *log, uint64_t now_ns)
{
    struct host_space *space = &h->space;
    uint64_t elapsed_ms = MAX(now_ns - space->measured_ns, MEASURE_NS) / NS_PER_MS,
             fades_ms = RATE_FADES_NS / NS_PER_MS;
    uint64_t faded = space->write_rate - space->write_rate * MIN(elapsed_ms, fades_ms) / fades_ms;
    /* The entries that resolve a large commit are tiny, and write many rows. */
    uint64_t written_bytes = MAX(log->synced_bytes - space->logged_bytes, space->flushed_bytes);
    space->write_rate = MAX(faded, written_bytes * 1000 / elapsed_ms);
    space->written_bytes += written_bytes;
    space->flushed_bytes = 0;
    space->logged_bytes = log->synced_bytes;
    space->measured_ns = now_ns;
    space->has_ingested = false;
    engine_stats(h->engine, &space->engine);
    publish(&h->options.disk->engine_bytes, &space->engine_bytes, space->engine.disk_bytes);
    /* An idle log does not look, and compactions change the free space without it. */
    if (disk_is_short(h->options.disk)) log_measure_space(h->log);
}

/* Entries that a follower still needs can't be reclaimed, and a snapshot in their place takes more room than they do. So they give way
 * last. */
static void resize(struct host *h)
{
    struct host_space *space = &h->space;
    uint64_t share = log_free_bytes(h->log) / h->options.disk->stores;
    uint64_t by_use = power_of_two_below(
        2 * MAX(MAX(space->engine_bytes / SCALES_OF_DATA, space->write_rate), SCALE_USUAL_MIN) - 1);
    uint64_t scale = MIN(by_use, power_of_two_below(MAX(share / SCALES_OF_A_DISK, SCALE_MIN)));
    space->flush_bytes = MIN(h->limits.flush_bytes, scale);
    space->keep_bytes = MIN(MIN(h->limits.keep_entries_bytes, h->limits.log.bytes_max / 4), MAX(share / 2, SCALE_MIN));
    space->unflushed_log_bytes = scale;
    log_set_size(h->log, SCALES_OF_LOG * scale);
}

/* Entries that are not applied yet are in no memtable, and rows of bulk runs never will be. */
static uint64_t owed_bytes(const struct host *h, const struct log_stats *log)
{
    struct rows_stats rows;
    rows_stats(h->rows, &rows);
    uint64_t logged = log->needed_bytes - MIN(log->needed_bytes, h->flush.needed_bytes);
    return MAX(engine_unflushed_bytes(h->engine) + rows.dirty_bytes, logged) + log->segment_bytes;
}

/* A disk stays full until it has gained a little, so that leaders do not go back and forth. While files are being rewritten the free
 * space swings by the size of one, so a high may not last. */
static enum store_room judge(const struct host *h)
{
    const struct disk_space *disk = h->options.disk;
    uint64_t available = space_available(h), full_below = disk_full_below(disk);
    bool swings = disk->reclaiming;
    bool is_new = h->ticks.last_ns < h->space.full_since_ns + FULL_NS_MIN;
    if (h->space.room != STORE_HAS_ROOM) full_below += swings || is_new ? full_below : disk->reserve_bytes / 4;
    bool has_refused = h->space.refused_ns != 0 && h->ticks.last_ns < h->space.refused_ns + FULL_NS_MIN;
    if (available < disk_exhausted_below(disk) || has_refused) return STORE_EXHAUSTED;
    return available < full_below || log_full(h->log) ? STORE_FULL : STORE_HAS_ROOM;
}

static void set_room(struct host *h, enum store_room room)
{
    bool was_full = h->space.room != STORE_HAS_ROOM, is_full = room != STORE_HAS_ROOM;
    h->space.room = room;
    if (was_full == is_full) return;
    diag(is_full ? DIAG_WARN : DIAG_INFO, "store.full store=%u full=%d free=%llu owed=%llu", h->options.store, is_full,
         (unsigned long long)log_free_bytes(h->log), (unsigned long long)h->options.disk->owed_bytes);
    if (!is_full) {
        h->options.disk->full_stores--;
        return;
    }
    h->options.disk->full_stores++;
    h->space.full_since_ns = h->ticks.last_ns;
    h->space.notes_bytes = 0;
    host_flush_soon(h); /* which lets the log shrink */
    reclaim_note_full(h);
}

void space_tick(struct host *h, uint64_t now_ns)
{
    struct host_space *space = &h->space;
    struct log_stats log;
    log_stats(h->log, &log);
    h->options.disk->free_bytes = log_free_bytes(h->log);
    bool is_due = space->measured_ns == 0 || space->has_ingested ||
                  now_ns >= space->measured_ns + (disk_is_short(h->options.disk) ? MEASURE_NS : MEASURE_RARELY_NS) ||
                  log.synced_bytes - space->logged_bytes > space->write_rate + SCALE_USUAL_MIN;
    if (is_due) measure(h, &log, now_ns);
    resize(h);
    publish(&h->options.disk->owed_bytes, &space->owed_bytes, owed_bytes(h, &log));
    space->taken_bytes = 0;
    set_room(h, judge(h));
    if (space->room != STORE_HAS_ROOM) h->options.disk->full_ns = now_ns;
    bool awaits_project = disk_is_short(h->options.disk) && (space_restricted(h, ANY_PROJECT) & RESTRICTED_HISTORY);
    if (space_is_full(h) || awaits_project) space->recovers_until_ns = now_ns + DISK_RECOVERY_NS;
    if (space_is_full(h) || now_ns < space->full_peer_until_ns)
        h->options.disk->pressed_until_ns = now_ns + DISK_RECOVERY_NS;
    if (h->failed) return;
    reclaim_tick(h, now_ns);
    shrink_tick(h, now_ns);
}

void space_deinit(struct host *h)
{
    publish(&h->options.disk->owed_bytes, &h->space.owed_bytes, 0);
    publish(&h->options.disk->engine_bytes, &h->space.engine_bytes, 0);
    if (h->space.room != STORE_HAS_ROOM) h->options.disk->full_stores--;
    reclaim_deinit(h);
    shrink_deinit(h);
}
