/* engine_rocks_ingest.c - writes table files beside RocksDB, and has it ingest them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/diag.h"
#include "base/mem.h"
#include "store/engine/engine_rocks_internal.h"
#include "store/engine/share/file_scan.h"
#include "store/engine/share/sink.h"

/* Rows whose keys begin with FAR have a file of their own. They lie behind all others: one file with both would reach over all that is
 * between, and what overlaps with rows in memory has these flushed while writers wait, and can't go to the lowest level. */
#define FAR 0xff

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
};

static void ingest_free(struct rocks_ingest *g)
{
    for (size_t i = 0; i < ARRAY_COUNT(g->files); i++) {
        struct ingest_file *f = &g->files[i];
        if (f->path == NULL) continue;
        if (f->sharing != NULL) rocks_remove_companions(f->path);
        sharing_writer_free(f->sharing);
        table_file_close(f->writer);
        if (env_exists(g->e->base.env, f->path)) {
            struct error err = {0};
            if (env_unlink(g->e->base.env, f->path, &err) != ST_OK)
                diag(DIAG_WARN, "engine.stale_file path=%s error=\"%s\"", f->path, err.text);
        }
        mem_free(f->path);
    }
    file_scan_free(g->scan);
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

enum status rocks_ingest_add(struct engine_ingest *base, struct bytes key, struct bytes value, struct error *err)
{
    struct rocks_ingest *g = (struct rocks_ingest *)base;
    struct ingest_file *f;
    enum status st = file_for(g, key, &f, err);
    if (st != ST_OK) return st;
    return f->sharing != NULL ? sharing_writer_add(f->sharing, key, value, err)
                              : table_file_add(f->writer, key, value, err);
}

/* In a higher level than the last, a compaction would soon rewrite the shared table. Sinking and making room replace files, so they come first. */
static enum status begin_sharing(struct rocks_ingest *g, const struct engine_sharing *sharing, struct bytes lo,
                                 struct error *err)
{
    struct rocks *e = g->e;
    struct ingest_file *f;
    struct buf start = {0};
    ASSERT(g->base.first.n == 0);
    buf_put_be32(&start, sharing->rewrite.table);
    buf_put(&start, lo.p + start.n, lo.n - start.n);
    enum status st = file_for(g, buf_view(&start), &f, err);
    if (st == ST_OK && !atomic_load(&e->held)) {
        rocks_note_run_end(e->options, (const char *)start.p, start.n);
        atomic_fetch_add(&e->hurried, 1);
        sink_young_rows(e->db, e->options, (struct engine_range){lo, sharing->end});
        rocks_make_room_at(e->db, (const char *)start.p, start.n);
        atomic_fetch_sub(&e->hurried, 1);
    }
    if (st == ST_OK) {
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
    const char *files[ARRAY_COUNT(g->files)];
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(g->files); i++)
        if (g->files[i].writer != NULL) files[count++] = g->files[i].path;
    /* What is in memory and overlaps would be flushed by the ingest while writers wait: do most of that before. */
    enum status st = g->base.unflushed ? rocks_resume_if_stopped(e, err) : rocks_flush(&e->base, err);
    if (st != ST_OK || count == 0) return st;
    struct bytes end = g->files[0].writer != NULL ? table_file_last_key(g->files[0].writer) : (struct bytes){0};
    if (g->base.unflushed && end.n != 0) rocks_note_run_end(e->options, (const char *)end.p, end.n);
    if (g->base.unflushed && !atomic_load(&e->held)) rocks_open_upper_level(e->db);
    rocksdb_ingestexternalfileoptions_t *o = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(o, 1);
    rocksdb_ingestexternalfileoptions_set_allow_global_seqno(o, 1);
    /* To hide a file from snapshots RocksDB gives it a sequence number, and later rewrites it to be rid of that. A strict snapshot that
     * is taken during this call is of other rows, as the run's replica is busy. */
    bool hidden = !g->base.unflushed || engine_must_hide(&e->base, buf_view(&g->base.first), buf_view(&g->base.end));
    rocksdb_ingestexternalfileoptions_set_snapshot_consistency(o, hidden);
    pthread_mutex_lock(&e->gate);
    atomic_store(&e->gated, true);
    rocksdb_ingest_external_file(e->db, files, count, o, &text);
    atomic_store(&e->gated, false);
    pthread_mutex_unlock(&e->gate);
    rocksdb_ingestexternalfileoptions_destroy(o);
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
    enum status st = file_for(g, lo, &f, err);
    if (st == ST_OK) table_file_delete_range(f->writer, lo, hi);
    return st;
}

enum status rocks_ingest_finish(struct engine_ingest *base, struct error *err)
{
    struct rocks_ingest *g = (struct rocks_ingest *)base;
    enum status st = ST_OK;
    for (struct ingest_file *f = g->files; f < g->files + ARRAY_COUNT(g->files) && st == ST_OK; f++)
        if (f->writer != NULL)
            st = f->sharing != NULL ? sharing_writer_finish(f->sharing, err) : table_file_finish(f->writer, err);
    if (st == ST_OK) st = take_in(g, err);
    ingest_free(g);
    return st;
}
