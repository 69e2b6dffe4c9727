/* engine_rocks_ingest.c - writes table files beside RocksDB, and has it ingest them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "store/engine/engine_rocks_internal.h"
#include "store/engine/engine_rocks_merge.h"
#include "store/engine/share/block_search.h"
#include "store/engine/share/file_scan.h"
#include "store/engine/share/sink.h"

/* Rows whose keys begin with FAR have a file of their own. They lie behind all others: one file with both would reach over all that is
 * between, and what overlaps with rows in memory has these flushed while writers wait, and can't go to the lowest level. */
#define FAR                 0xff

/* A compaction of a few rows rewrites a whole file, which its links then keep. So each file is a small share of the rows so far. */
#define PART_FILE_SHARE     8u
#define PART_FILE_BYTES_MIN (4u << 20)
#define PART_FILE_BYTES_MAX (64u << 20)
#define LEVEL_0_FILES_MAX   12u /* that an ingest may add without slowing down writes */
/* Each change of the stamp needs a new file, and the engine keeps all files open. */
#define STAMPED_FILES_MIN   16u
#define STAMPED_FILE_BYTES  (1u << 20) /* of rows, for each further one */

struct ingest_file {
    struct table_file *writer;      /* NULL: there is none */
    struct sharing_writer *sharing; /* not NULL: the rows go through it */
    char *path;
};

struct rocks_ingest {
    struct engine_ingest base;
    struct rocks *e;
    struct ingest_file files[2]; /* the second: FAR */
    struct file_scan *scan;      /* NULL before the first rocks_ingest_scan */
    struct buf finished;         /* char *: the paths of files that are complete */
    struct buf last_key;         /* of those, but not a FAR one */
    bool pauses_merging;

    bool has_parts;
    struct block_search *search; /* NULL: the present part has no similar tables */
    struct row_rewrite rewrite;  /* of that part, without a stamp */
    uint64_t part_bytes;         /* of the rows of all parts */
    bool has_family;
    struct buf part_ranges; /* lp lo, lp hi, … */
};

static void close_file(struct rocks_ingest *g, struct ingest_file *f)
{
    sharing_writer_free(f->sharing);
    table_file_close(f->writer);
    if (f->path != NULL) buf_put(&g->finished, &f->path, sizeof f->path);
    *f = (struct ingest_file){0};
}

static enum status finish_file(struct rocks_ingest *g, struct ingest_file *f, struct error *err)
{
    if (f->writer == NULL) return ST_OK;
    enum status st = f->sharing != NULL ? sharing_writer_finish(f->sharing, err) : table_file_finish(f->writer, err);
    if (f == &g->files[0]) {
        buf_clear(&g->last_key);
        buf_put_bytes(&g->last_key, table_file_last_key(f->writer));
    }
    close_file(g, f);
    return st;
}

static void ingest_free(struct rocks_ingest *g)
{
    for (size_t i = 0; i < ARRAY_COUNT(g->files); i++) close_file(g, &g->files[i]);
    for (size_t i = 0; i < BUF_COUNT(g->finished, char *); i++) {
        char *path = BUF_ITEMS(g->finished, char *)[i];
        struct error err = {0};
        if (g->scan != NULL || g->has_parts) rocks_remove_companions(path);
        if (env_exists(g->e->base.env, path) && env_unlink(g->e->base.env, path, &err) != ST_OK)
            diag(DIAG_WARN, "engine.stale_file path=%s error=\"%s\"", path, err.text);
        mem_free(path);
    }
    if (g->pauses_merging) rocks_merger_resume(g->e->merger);
    file_scan_free(g->scan);
    block_search_free(g->search);
    buf_deinit(&g->finished);
    buf_deinit(&g->last_key);
    buf_deinit(&g->part_ranges);
    mem_free(g);
}

void rocks_ingest_abort(struct engine_ingest *g) { ingest_free((struct rocks_ingest *)g); }

enum status rocks_ingest_new(struct engine *base, struct engine_ingest **out, struct error *err)
{
    struct rocks_ingest *g = mem_zalloc(sizeof *g);
    (void)err; /* files are made when something comes */
    g->base.ops = base->ops;
    g->e = (struct rocks *)base;
    *out = &g->base;
    return ST_OK;
}

/* The file for this key. */
static enum status file_for(struct rocks_ingest *g, struct bytes key, struct ingest_file **out, struct error *err)
{
    struct ingest_file *f = &g->files[key.n != 0 && key.p[0] == FAR];
    struct buf path = {0};
    *out = f;
    if (f->writer != NULL) return ST_OK;
    mem_free(f->path); /* of a file that could not be made */
    buf_printf(&path, "%s/" INGEST_PREFIX "%llu.sst", g->e->dir,
               (unsigned long long)atomic_fetch_add(&g->e->ingests, 1));
    buf_put_u8(&path, 0);
    f->path = (char *)path.p;
    return table_file_create(g->e->base.env, f->path, &f->writer, err);
}

/* A link to a file that is being merged would share nothing. */
static void pause_merging(struct rocks_ingest *g)
{
    if (g->pauses_merging) return;
    g->pauses_merging = true;
    atomic_fetch_add(&g->e->hurried, 1);
    rocks_merger_pause(g->e->merger);
    atomic_fetch_sub(&g->e->hurried, 1);
}

/* In a higher level than the last, a compaction would soon rewrite a shared table. Sinking and making room replace files, so they come
 * before any is linked. `source` may be NULL. */
static void prepare_last_level(struct rocks *e, struct bytes start, const struct engine_range *source)
{
    if (atomic_load(&e->held)) return;
    rocks_note_run_end(e->options, (const char *)start.p, start.n);
    atomic_fetch_add(&e->hurried, 1);
    if (source != NULL) sink_young_rows(e->db, e->options, *source);
    rocks_make_room_at(e->db, (const char *)start.p, start.n);
    atomic_fetch_sub(&e->hurried, 1);
}

/* ---- parts ---- */

static bool needs_new_file(struct rocks_ingest *g, const struct searched_row *row)
{
    struct ingest_file *f = &g->files[0];
    uint64_t share = MIN(MAX(g->part_bytes / PART_FILE_SHARE, PART_FILE_BYTES_MIN), PART_FILE_BYTES_MAX);
    uint64_t bytes_max = g->has_family ? share : PART_FILE_BYTES_MAX;
    if (f->writer == NULL || table_file_own_bytes(f->writer) >= bytes_max) return true;
    return row->block != NULL && !sharing_writer_set_stamp(f->sharing, row->stamp) &&
           BUF_COUNT(g->finished, char *) < STAMPED_FILES_MIN + g->part_bytes / STAMPED_FILE_BYTES;
}

static enum status write_to_part(struct rocks_ingest *g, const struct searched_row *row, struct error *err)
{
    struct ingest_file *f = &g->files[0];
    enum status st = ST_OK;
    if (needs_new_file(g, row)) {
        st = finish_file(g, f, err);
        if (st == ST_OK && bytes_compare(row->key, buf_view(&g->last_key)) <= 0)
            st = error_set(err, ST_INVALID, "the keys of a table file must rise");
        if (st == ST_OK) st = file_for(g, row->key, &f, err);
        if (st != ST_OK) return st;
        f->sharing = sharing_writer_new(g->e->base.env, f->writer, f->path, &g->rewrite);
    }
    g->part_bytes += row->key.n + row->value.n;
    if (row->block != NULL && sharing_writer_set_stamp(f->sharing, row->stamp))
        st = sharing_writer_offer(f->sharing, row->block, row->path, err);
    return st == ST_OK ? sharing_writer_add(f->sharing, row->key, row->value, err) : st;
}

static enum status write_searched_rows(struct rocks_ingest *g, bool has_all, struct error *err)
{
    struct searched_row row;
    enum status st = ST_OK;
    while (st == ST_OK && block_search_next(g->search, has_all, &row)) st = write_to_part(g, &row, err);
    return st;
}

static enum status add_to_part(struct rocks_ingest *g, struct bytes key, struct bytes value, struct error *err)
{
    if (g->search == NULL) return write_to_part(g, &(struct searched_row){key, value}, err);
    block_search_add(g->search, key, value);
    return write_searched_rows(g, false, err);
}

/* Completes the files of all rows so far, but for the FAR ones. */
static enum status finish_rows(struct rocks_ingest *g, struct error *err)
{
    enum status st = g->search != NULL ? write_searched_rows(g, true, err) : ST_OK;
    block_search_free(g->search);
    g->search = NULL;
    return st == ST_OK ? finish_file(g, &g->files[0], err) : st;
}

enum status rocks_ingest_begin_part(struct engine_ingest *base, const struct ingest_part *part, struct error *err)
{
    struct rocks_ingest *g = (struct rocks_ingest *)base;
    struct buf lo = {0}, hi = {0};
    uint32_t original = part->similar.original;
    ASSERT(g->has_parts || g->files[0].writer == NULL);
    enum status st = g->has_parts ? finish_rows(g, err) : rocks_flush(&g->e->base, err);
    if (st != ST_OK) return st;
    if (part->similar.count != 0) pause_merging(g);
    struct engine_range source = {key_in_table(part->range.lo, original, &lo),
                                  key_in_table(part->range.hi, original, &hi)};
    prepare_last_level(g->e, part->range.lo, original != 0 ? &source : NULL);
    g->has_parts = true;
    g->has_family = part->has_family;
    buf_put_lp(&g->part_ranges, part->range.lo);
    buf_put_lp(&g->part_ranges, part->range.hi);
    g->rewrite = (struct row_rewrite){get_be32(part->range.lo.p), part->stamp_at};
    if (part->similar.count != 0) g->search = block_search_new(&g->e->base, g->e->db, part);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return ST_OK;
}

/* Where a tombstone of earlier rows is in the way, the files go to level 0, and some dozens there stop all writes. RocksDB can't be asked
 * beforehand. But the ranges are empty, so compacting them costs little beside so many files. Shared tables would be rewritten by it. */
static void clear_way_for_parts(struct rocks_ingest *g)
{
    if (BUF_COUNT(g->finished, char *) < LEVEL_0_FILES_MAX || g->has_family || atomic_load(&g->e->held)) return;
    atomic_fetch_add(&g->e->hurried, 1);
    for (struct reader in = reader_of(buf_view(&g->part_ranges)); reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        rocks_note_run_end(g->e->options, (const char *)lo.p, lo.n);
        rocksdb_free(rocks_compact_range(g->e->db, (const char *)lo.p, lo.n, (const char *)hi.p, hi.n));
        prepare_last_level(g->e, lo, NULL);
    }
    atomic_fetch_sub(&g->e->hurried, 1);
}

/* ---- adding rows, and taking them in ---- */

enum status rocks_ingest_add(struct engine_ingest *base, struct bytes key, struct bytes value, struct error *err)
{
    struct rocks_ingest *g = (struct rocks_ingest *)base;
    struct ingest_file *f;
    if (g->has_parts && key.p[0] != FAR) return add_to_part(g, key, value, err);
    enum status st = file_for(g, key, &f, err);
    if (st != ST_OK) return st;
    return f->sharing != NULL ? sharing_writer_add(f->sharing, key, value, err)
                              : table_file_add(f->writer, key, value, err);
}

static enum status begin_sharing(struct rocks_ingest *g, const struct engine_sharing *sharing, struct bytes lo,
                                 struct error *err)
{
    struct rocks *e = g->e;
    struct ingest_file *f;
    struct buf start = {0};
    ASSERT(g->base.first.n == 0);
    enum status st = file_for(g, key_in_table(lo, sharing->rewrite.table, &start), &f, err);
    if (st == ST_OK) {
        pause_merging(g);
        prepare_last_level(e, buf_view(&start), &(struct engine_range){lo, sharing->end});
        f->sharing = sharing_writer_new(e->base.env, f->writer, f->path, &sharing->rewrite);
        g->scan = file_scan_new(&e->base, e->db, sharing->snapshot, lo, f->sharing);
    }
    buf_deinit(&start);
    return st;
}

enum status rocks_ingest_scan(struct engine_ingest *base, const struct engine_sharing *sharing,
                              struct engine_range range, bool (*each)(void *ctx, struct bytes key, struct bytes value),
                              void *ctx, struct error *err)
{
    struct rocks_ingest *g = (struct rocks_ingest *)base;
    enum status st = g->scan == NULL ? begin_sharing(g, sharing, range.lo, err) : ST_OK;
    return st == ST_OK ? file_scan_range(g->scan, range, each, ctx, err) : st;
}

static enum status take_in(struct rocks_ingest *g, struct error *err)
{
    struct rocks *e = g->e;
    char *text = NULL;
    const char *const *files = BUF_ITEMS(g->finished, const char *);
    size_t count = BUF_COUNT(g->finished, char *);
    /* What is in memory and overlaps would be flushed by the ingest while writers wait: do most of that before. */
    enum status st = g->base.unflushed ? rocks_resume_if_stopped(e, err) : rocks_flush(&e->base, err);
    if (st != ST_OK || count == 0) return st;
    clear_way_for_parts(g);
    struct bytes end = buf_view(&g->last_key);
    bool is_for_last_level = g->base.unflushed || g->has_parts;
    if (is_for_last_level && end.n != 0) rocks_note_run_end(e->options, (const char *)end.p, end.n);
    if (is_for_last_level && !atomic_load(&e->held)) rocks_open_upper_level(e->db);
    rocksdb_ingestexternalfileoptions_t *o = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(o, 1);
    rocksdb_ingestexternalfileoptions_set_allow_global_seqno(o, 1);
    /* To hide a file from snapshots RocksDB gives it a sequence number, and later rewrites it to be rid of that. A strict snapshot that
     * is taken during this call is of other rows, as the run's replica is busy. */
    bool hidden = g->base.unflushed ? engine_must_hide(&e->base, buf_view(&g->base.first), buf_view(&g->base.end))
                                    : !g->has_parts;
    rocksdb_ingestexternalfileoptions_set_snapshot_consistency(o, hidden);
    pthread_mutex_lock(&e->gate);
    atomic_store(&e->gated, true);
    rocksdb_ingest_external_file(e->db, files, count, o, &text);
    atomic_store(&e->gated, false);
    pthread_mutex_unlock(&e->gate);
    rocksdb_ingestexternalfileoptions_destroy(o);
    if (g->base.unflushed) rocks_merger_wake(e->merger);
    return rocks_take_error(text, ST_IO, "taking in a snapshot", err);
}

/* In doubt, yes. */
static bool has_rows(struct rocks *e, struct bytes lo, struct bytes hi)
{
    const struct engine_ops *ops = e->base.ops;
    struct engine_iter *it = ops->iter_new(&e->base, NULL, lo, hi, ENGINE_DISK);
    ops->iter_first(it);
    bool has = ops->iter_valid(it) || ops->iter_status(it, NULL) != ST_OK;
    ops->iter_free(it);
    return has;
}

/* A tombstone makes the file reach over all of its range: there is none where nothing is. */
enum status rocks_ingest_clear(struct engine_ingest *base, struct bytes lo, struct bytes hi, struct error *err)
{
    struct rocks_ingest *g = (struct rocks_ingest *)base;
    struct ingest_file *f;
    if (!has_rows(g->e, lo, hi)) return ST_OK;
    /* A tombstone in one file would hide the rows of the files before it. */
    if (g->has_parts) return error_set(err, ST_BUSY, "the range is no longer empty");
    enum status st = file_for(g, lo, &f, err);
    if (st == ST_OK) table_file_delete_range(f->writer, lo, hi);
    return st;
}

enum status rocks_ingest_finish(struct engine_ingest *base, struct error *err)
{
    struct rocks_ingest *g = (struct rocks_ingest *)base;
    enum status st = finish_rows(g, err);
    if (st == ST_OK) st = finish_file(g, &g->files[1], err);
    if (st == ST_OK) st = take_in(g, err);
    ingest_free(g);
    return st;
}
