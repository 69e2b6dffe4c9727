/* host_backlog.c - see host_backlog.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/host/host_backlog.h"

#include <inttypes.h>

#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mutation.h"
#include "consensus/raft/raft_retention.h"
#include "model/catalog/catalog_family.h"
#include "replica/host/host_internal.h"
#include "replica/reshape/cuts.h"
#include "store/log/backlog.h"
#include "store/log/log_tail.h"

#define TIMES_THE_LOG  1024       /* of what the log keeps: 64 GiB by default */
#define BLOCKS_MAX     (1u << 18) /* 12 MiB of memory, and as many bytes if the blocks are full */
#define SNAPSHOT_SHARE 64         /* any snapshot costs as much as this part of what the log keeps: 1 MiB by default */
#define REVIEW_NS      NS_PER_S
#define REVIEW_STEP    512u
#define RETRY_NS       (10 * NS_PER_S)

/* ---- what it may hold ---- */

/* The backlogs of a node take at most half of what would be free without them. They are gone before the disk counts as filling, and
 * before any project is restricted: their loss costs only a copy. */
static uint64_t bytes_max(const struct host *h)
{
    const struct disk_space *disk = h->options.disk;
    uint64_t available = space_available(h), kept_free = MAX(4 * disk->reserve_bytes, disk_project_spills_above(disk));
    uint64_t share = (available - MIN(available, kept_free)) / disk->stores;
    if (MUTATION("backlog_fills_the_disk")) share = UINT64_MAX;
    return h->limits.keep_entries_bytes > share / TIMES_THE_LOG ? share : h->limits.keep_entries_bytes * TIMES_THE_LOG;
}

static bool is_open(const struct host *h)
{
    return h->catalog != NULL && h->catalog->cluster_version >= FEATURE_KEPT_LOGS &&
           h->ticks.last_ns >= h->backlog.failed_until_ns && bytes_max(h) > h->space.keep_bytes;
}

bool host_backlog_takes(const struct replica *r) { return !r->gave_up_log && is_open(r->host); }

uint64_t host_log_begins_after(const struct replica *r, const struct raft_view *view)
{
    const struct log_replica *in_log = log_replica(r->host->log, r->replica_id);
    return MAX(view->first_index - 1, in_log != NULL ? in_log->base_index : 0);
}

bool host_backlog_is_moving(const struct host *h) { return backlog_stats(h->backlog.files).is_moving; }

/* A member that gets a snapshot from after a split needs one of each child too, and a branch's ends the sharing of its files. Nobody
 * counts what these cost, so they count as the whole store.
 *
 * History does not count, up to half of the size. It grows with the entries, so a rewrite of all rows would never outweigh it, and a member
 * that applied those would hold the partition twice. */
static uint64_t snapshot_cost(const struct replica *r)
{
    const struct host *h = r->host;
    bool costs_more = (r->keeps_split && !MUTATION("split_log_weighed_alone")) ||
                      catalog_is_branch(catalog_table(h->catalog, r->table));
    uint64_t bytes = r->bytes - MIN(replica_history_bytes(r), r->bytes / 2);
    return MAX(bytes, costs_more ? h->space.engine_bytes : 0) + h->space.keep_bytes / SNAPSHOT_SHARE;
}

static void give_up(struct replica *r, const char *why)
{
    const struct backlog_span *span = backlog_span(r->host->backlog.files, r->replica_id);
    diag(DIAG_INFO, "backlog.given_up partition=%" PRIu64 " bytes=%" PRIu64 " why=\"%s\"", r->partition_id,
         span != NULL ? span->bytes : 0, why);
    r->gave_up_log = true;
}

/* ---- moving ---- */

/* NULL: it is not open, or has gone. */
static struct replica *replica_of(const struct host *h, uint64_t partition_id, uint64_t replica_id)
{
    struct replica *r = host_replica(h, partition_id);
    return r != NULL && r->replica_id == replica_id ? r : NULL;
}

static void moved(void *ctx, enum status st)
{
    struct host *h = ctx;
    const struct backlog_move *moves = BUF_ITEMS(h->backlog.moves, struct backlog_move);
    struct log_stats log;
    if (st != ST_OK) h->backlog.failed_until_ns = host_now(h) + RETRY_NS;
    for (size_t i = 0; i < BUF_COUNT(h->backlog.moves, struct backlog_move); i++) {
        struct replica *r = replica_of(h, moves[i].partition_id, moves[i].replica_id);
        if (r == NULL) continue;
        raft_evict(r->raft, MIN(moves[i].through, r->applied));
        replica_rest(r);
    }
    buf_deinit(&h->backlog.moves);
    log_stats(h->log, &log);
    h->flush.needed_bytes = MIN(h->flush.needed_bytes, log.needed_bytes);
}

/* Returns the bytes that are to move. A snapshot under way holds the entries after it, whatever they cost. */
static uint64_t plan_move(struct host *h, struct replica *r)
{
    struct backlog_move move = {r->replica_id, r->partition_id, MIN(r->durable_applied, r->applied)};
    host_compact_log(r);
    uint64_t bytes = log_bytes_through(h->log, r->replica_id, move.through);
    const struct backlog_span *span = backlog_span(h->backlog.files, r->replica_id);
    bool is_dearer = bytes != 0 && bytes + (span != NULL ? span->bytes : 0) > snapshot_cost(r);
    if ((is_dearer || r->gave_up_log) && snapshot_retained(r) == UINT64_MAX && !MUTATION("backlog_outgrows_the_data")) {
        if (!r->gave_up_log && host_log_pressed(h)) give_up(r, "a snapshot is smaller");
        host_compact_log(r);
        return 0;
    }
    if (bytes != 0) buf_put(&h->backlog.moves, &move, sizeof move);
    return bytes;
}

/* A log may also be pressed by entries that are not applied or flushed yet. The few others are then not worth a file. */
void host_backlog_relieve_log(struct host *h)
{
    if (!host_log_pressed(h) || !is_open(h) || host_backlog_is_moving(h)) return;
    uint64_t bytes = 0, id;
    void *unused;
    struct replica *r;
    for (size_t at = 0; map_each(&h->flush.kept_logs.members, &at, &id, &unused);)
        if ((r = host_replica(h, id)) != NULL && !r->unflushed) bytes += plan_move(h, r);
    for (size_t at = 0; map_each(&h->flush.unflushed.members, &at, &id, &unused);)
        if ((r = host_replica(h, id)) != NULL) bytes += plan_move(h, r);
    if (bytes <= h->space.keep_bytes / 4) buf_deinit(&h->backlog.moves);
    else
        backlog_move(h->backlog.files, BUF_ITEMS(h->backlog.moves, struct backlog_move),
                     BUF_COUNT(h->backlog.moves, struct backlog_move), moved, h);
}

/* ---- giving entries up ---- */

static void drop_span(struct host *h, const struct backlog_span *span)
{
    struct replica *r = replica_of(h, span->partition_id, span->replica_id);
    if (r != NULL) {
        give_up(r, "the backlog has no room");
        raft_compacted(r->raft, MIN(backlog_block_last(&span->blocks[span->count - 1]), r->applied));
    }
    backlog_trim(h->backlog.files, span->replica_id, UINT64_MAX);
}

/* A span is of no use without its beginning, so all that begin in the oldest file go whole. */
static void drop_oldest_file(struct host *h)
{
    struct backlog *files = h->backlog.files;
    uint32_t oldest = backlog_stats(files).oldest_file;
    struct id_queue ids = {0};
    const struct backlog_span *span;
    for (size_t at = 0; backlog_each_span(files, &at, &span);)
        if (span->blocks[0].file == oldest) id_queue_push(&ids, span->replica_id);
    while (id_queue_count(&ids) != 0) drop_span(h, backlog_span(files, id_queue_pop(&ids)));
    id_queue_deinit(&ids);
}

/* An idle store does not flush, so nothing else would notice that a member has caught up. */
static void review_spans(struct host *h)
{
    struct backlog *files = h->backlog.files;
    struct id_queue *ids = &h->backlog.to_review;
    const struct backlog_span *span;
    if (id_queue_count(ids) == 0)
        for (size_t at = 0; backlog_each_span(files, &at, &span);) id_queue_push(ids, span->replica_id);
    for (unsigned n = 0; n < REVIEW_STEP && id_queue_count(ids) != 0; n++) {
        if ((span = backlog_span(files, id_queue_pop(ids))) == NULL) continue;
        struct replica *r = replica_of(h, span->partition_id, span->replica_id);
        if (r != NULL) host_compact_log(r);
        else if (log_replica(h->log, span->replica_id) == NULL) drop_span(h, span);
    }
}

void host_backlog_tick(struct host *h, uint64_t now_ns)
{
    struct backlog_stats has = backlog_stats(h->backlog.files);
    if (has.blocks == 0 || now_ns < h->backlog.review_ns || h->failed) return;
    h->backlog.review_ns = now_ns + REVIEW_NS;
    if (has.bytes > bytes_max(h) || has.blocks > BLOCKS_MAX) drop_oldest_file(h);
    review_spans(h);
    log_measure_space(h->log); /* an idle log does not look */
}

/* ---- opening and stopping ---- */

/* A crash may have undone the compaction that followed the span's last move. */
void host_backlog_find(struct replica *r)
{
    struct host *h = r->host;
    const struct backlog_span *span = backlog_span(h->backlog.files, r->replica_id);
    const struct log_replica *in_log = log_replica(h->log, r->replica_id);
    if (span == NULL || in_log == NULL) return;
    uint64_t last = backlog_block_last(&span->blocks[span->count - 1]);
    if (last <= MIN(r->durable_applied, in_log->last_index)) log_compact(h->log, r->replica_id, last);
}

/* Two logs that have an entry of the same index and term agree in all before it (Raft paper, 5.3). */
void host_backlog_attach(struct replica *r)
{
    struct host *h = r->host;
    const struct backlog_span *span = backlog_span(h->backlog.files, r->replica_id);
    const struct log_replica *in_log = log_replica(h->log, r->replica_id);
    if (span == NULL) return;
    const struct backlog_block *block = &span->blocks[span->count - 1];
    if (in_log == NULL || in_log->base_index != backlog_block_last(block) || in_log->base_term != block->term ||
        MUTATION("backlog_lost_at_restart")) {
        backlog_trim(h->backlog.files, r->replica_id, UINT64_MAX);
        return;
    }
    for (size_t i = span->count; i-- > 0;) {
        raft_prepend(r->raft, span->blocks[i].first, span->blocks[i].term_before);
        if (span->blocks[i].kinds & 1u << ENTRY_SPLIT) r->keeps_split = true;
    }
}

void host_backlog_stop(struct host *h)
{
    backlog_close(h->backlog.files);
    id_queue_deinit(&h->backlog.to_review);
    buf_deinit(&h->backlog.moves);
    h->backlog.files = NULL;
}
