/* clone.c - applies TXN_OP_CLONE from the replicas that its source has on this store.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Those replicas are at any position of their own logs. They all show the same rows as of the op's moment, provided that they have
 * applied the time `settled`, and still have the history. A replica that finds no such source can't apply the entry. It waits a while,
 * as the source may be catching up after a restart. Then it is fenced, and gets a snapshot from its leader (repair/rebuild.c).
 *
 * So the log alone does not make these rows durable. But the engine is flushed before each such entry, and one without ranges needs no
 * source: a replica that has applied an empty one never replays those before it. The sender waits for that (data/bulk/range_clone.c).
 *
 * The flush also means that nothing but this entry is replayed over its rows, which it then writes again as they are. */
#include "replica/apply/clone.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "env/yielding.h"
#include "model/kv/kv.h"
#include "replica/apply/ingest.h"
#include "replica/host/host_internal.h"
#include "replica/serve/disk_view.h"
#include "replica/txn/recent_writes.h"
#include "store/rows/history.h"

#define PATIENCE_NS (5 * NS_PER_S)

/* Heads and the pieces of long strings lie far apart. One file with both would reach over those of other entries. */
enum { HEADS, PIECES, FILES };

struct clone_file {
    struct engine_ingest *ingest;
    struct engine_sharing sharing;
    struct buf source_end;
    struct buf lo, hi; /* of the rows that it got */
};

struct clone {
    struct disk_view disk;
    struct op_view source;
    struct point source_lo, source_hi;
    struct op_counters source_counters;
    struct clone_file files[FILES];
    size_t rows;
    bool is_empty;
    enum status status;
};

bool entry_is_clone(const struct entry *e, struct txn_clone *out)
{
    struct op op;
    return entry_only_op(e, &op) && txn_clone_of(&op, out);
}

/* ---- finding the source ---- */

static bool has_moment(const struct replica *source, const struct txn_clone *op)
{
    if (source == NULL || source->stopped || source->installing || source->shape.into != 0) return false;
    return source->applied_ts >= op->settled && source->counters.retention_ms != 0 &&
           source->counters.watermark <= op->moment;
}

/* After a long absence that may take minutes. */
static bool will_reach(const struct replica *source, const struct txn_clone *op)
{
    return source != NULL && !source->stopped && source->applied_ts < op->settled &&
           replica_leader_store(source) != 0 && replica_is_catching_up(source);
}

/* The source may have been split since the op was sent. The clone of a copy is no witness either (repair/scrub_verdict.h). */
static bool find_source(struct replica *r, const struct txn_clone *op)
{
    for (struct reader in = reader_of(op->ranges); reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        struct point at;
        place_of(r->by, lo, &at);
        while (point_compare(&at, &r->hi) < 0 && (hi.n == 0 || bytes_compare(point_unit(&at), hi) < 0)) {
            const struct replica *source = host_replica_at(r->host, op->source, &at);
            if (will_reach(source, op)) queues(r)->clone_waits_ns = host_now(r->host);
            if (!has_moment(source, op)) return MUTATION("clone_without_its_source");
            if (source->is_copy) scrub_note_copied_rows(r);
            at = source->hi;
        }
    }
    return true;
}

static bool may_begin(struct replica *r, const struct entry *e, const struct txn_clone *op)
{
    struct queues *qs = queues(r);
    uint64_t now_ns = host_now(r->host);
    bool has_room = now_ns >= r->host->space.flush_ns &&
                    (op->ranges.n == 0 || space_has_room_for(r->host, op->bytes_max));
    if (has_room && find_source(r, op)) return !ingest_must_wait(r);
    if (qs->clone_index != e->index) qs->clone_waits_ns = now_ns;
    qs->clone_index = e->index;
    if (op->ranges.n != 0 && now_ns >= qs->clone_waits_ns + PATIENCE_NS)
        replica_fence(r, "it is a copy of another table, and this store %s",
                      has_room ? "lacks that table's rows" : "has no room for it");
    return false;
}

/* ---- the op's views ---- */

static struct clone_file *file_of(struct clone *c, struct bytes row)
{
    uint8_t space = row.p[HISTORY_SPACE_AT];
    return space == SPACE_HEAD ? &c->files[HEADS] : space == SPACE_ELEMENT ? &c->files[PIECES] : NULL;
}

static enum status scan_source(void *disk, struct bytes lo, struct bytes hi, bool reverse,
                               bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    struct clone *c = CONTAINER_OF(disk, struct clone, disk);
    struct clone_file *file = file_of(c, lo);
    if (file == NULL) return disk_view_scan(disk, lo, hi, reverse, each, each_ctx);
    ASSERT(!reverse);
    return engine_ingest_scan(file->ingest, &file->sharing, (struct engine_range){lo, hi}, each, each_ctx,
                              &c->disk.err);
}

static bool take_row(void *clone, struct bytes row, struct bytes value)
{
    struct clone *c = clone;
    struct clone_file *file = file_of(c, row);
    if (file == NULL) return false;
    if (++c->rows % YIELDING_ROWS == 0) env_allow_preemption();
    if (c->status == ST_OK) c->status = engine_ingest_add(file->ingest, row, value, &c->disk.err);
    return true;
}

/* ---- an entry's steps ---- */

struct clone *clone_new(struct replica *r, const struct entry *e, const struct txn_clone *op)
{
    struct host *h = r->host;
    if (!may_begin(r, e, op)) return NULL;
    struct clone *c = mem_zalloc(sizeof *c);
    /* The runs that a loose snapshot may come to see are later than the moment. */
    c->disk = (struct disk_view){h->engine, engine_snapshot_take_loose(h->engine), .once = true};
    c->is_empty = op->ranges.n == 0;
    place_all(r->by, &c->source_lo, &c->source_hi);
    c->source = (struct op_view){.ctx = &c->disk,
                                 .table = op->source,
                                 .by = r->by,
                                 .lo = &c->source_lo,
                                 .hi = &c->source_hi,
                                 .ts = h->clock.last,
                                 .counters = &c->source_counters,
                                 .get = disk_view_get,
                                 .get_front = disk_view_get,
                                 .scan = scan_source};
    c->files[HEADS].sharing = (struct engine_sharing){c->disk.snapshot, {r->table, KV_VERSION_AT, e->ts}};
    c->files[PIECES].sharing = (struct engine_sharing){c->disk.snapshot, {r->table}};
    for (size_t i = 0; i < FILES; i++) {
        struct buf start = {0};
        row_range_of_space(&start, &c->files[i].source_end, op->source, &r->lo, &r->hi,
                           i == HEADS ? SPACE_HEAD : SPACE_ELEMENT);
        c->files[i].sharing.end = buf_view(&c->files[i].source_end);
        buf_deinit(&start);
    }
    return c;
}

void clone_free(struct clone *c)
{
    if (c == NULL) return;
    for (struct clone_file *file = c->files; file < c->files + FILES; file++) {
        ASSERT(file->ingest == NULL);
        buf_deinit(&file->source_end);
        buf_deinit(&file->lo);
        buf_deinit(&file->hi);
    }
    engine_snapshot_release(c->disk.engine, c->disk.snapshot);
    disk_view_deinit(&c->disk);
    mem_free(c);
}

struct op_view *clone_source(struct clone *c) { return &c->source; }

enum status clone_begin(struct clone *c, struct stage *stage)
{
    enum status st = engine_flush(c->disk.engine, &c->disk.err);
    for (size_t i = 0; st == ST_OK && i < FILES; i++)
        st = engine_ingest_new(c->disk.engine, &c->files[i].ingest, &c->disk.err);
    stage->diverts = take_row;
    stage->diverts_ctx = c;
    return st;
}

static enum status finish_file(struct clone_file *file, enum status st, struct error *err)
{
    struct engine_ingest *ingest = file->ingest;
    file->ingest = NULL;
    if (st != ST_OK || engine_ingest_range(ingest).lo.n == 0) {
        engine_ingest_abort(ingest);
        return st;
    }
    buf_put_bytes(&file->lo, engine_ingest_range(ingest).lo);
    buf_put_bytes(&file->hi, engine_ingest_range(ingest).hi);
    return engine_ingest_finish_unflushed(ingest, err);
}

enum status clone_finish(struct clone *c, enum status ran)
{
    enum status st = finish_file(&c->files[PIECES], ran != ST_OK ? ran : c->status, &c->disk.err);
    return finish_file(&c->files[HEADS], st, &c->disk.err);
}

void clone_commit(const struct clone *c, struct replica *r)
{
    for (const struct clone_file *file = c->files; file < c->files + FILES; file++) {
        if (file->lo.n == 0) continue;
        rows_forget(r->host->rows, buf_view(&file->lo), buf_view(&file->hi));
        recent_writes_lose(r, buf_view(&file->lo), buf_view(&file->hi));
    }
    if (c->is_empty) host_flush_soon(r->host); /* which measures the partition */
}
