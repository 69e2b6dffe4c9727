/* engine_rocks_shrink.c - engine_shrink on RocksDB.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The dead share of a file is estimated from blocks that lie evenly over its bytes, whose rows are compared with those that an iterator
 * shows. An estimate only chooses files. What a rewrite drops is decided row by row (engine_rocks_sift.cc). */
#include "base/buf_array.h"
#include "base/mem.h"
#include "store/engine/engine_rocks_internal.h"
#include "store/engine/share/sst_reader.h"

enum {
    WORTH_BYTES = 256 << 10, /* that a rewrite must give back */
    FIRST_LOOK_SHARE = 4,    /* of the samples; if these have no dead row, the others are not read */
    BATCH_FILES = 16,        /* that share one flush and one snapshot */
};

static const struct {
    double dead_share;
    unsigned samples;
} rules[] = {[SHRINK_WASTEFUL] = {0.2, 64}, [SHRINK_ALL] = {0.02, 256}};

struct listed_file {
    char *path;
    uint64_t size, live_bytes;
    int level;
};

struct shrink {
    struct rocks *engine;
    const struct engine_compaction *asked;
    enum engine_shrinking how;
    struct buf files;  /* struct listed_file */
    struct buf chosen; /* likewise; they borrow their paths */
    uint64_t freed_bytes;
    bool has_passed_one; /* that is worth a rewrite */
    struct error *err;
};

/* ---- estimating ---- */

/* The reader is at the first entry of a block. Above the last level a dead row leaves a tombstone, and so does a tombstone. */
static double dead_share_of_block(struct engine *e, struct sst_reader *r, bool is_last_level)
{
    struct engine_snapshot *now = engine_snapshot_take_loose(e); /* so that its blocks stay out of the cache */
    struct block_cursor c = {0};
    struct buf end = {0};
    uint64_t bytes = 0, dead_bytes = 0;
    for (block_cursor_begin(&c, buf_view(&r->blocks[DATA_BLOCK]), BLOCK_OF_ROWS); block_cursor_next(&c);) {
        buf_clear(&end);
        buf_put_bytes(&end, block_row_key(&c));
    }
    buf_put_u8(&end, 0);
    struct engine_iter *live = engine_iter_new(e, now, sst_reader_key(r), buf_view(&end), ENGINE_DISK);
    engine_iter_first(live);
    for (block_cursor_begin(&c, buf_view(&r->blocks[DATA_BLOCK]), BLOCK_OF_ROWS); block_cursor_next(&c);) {
        struct bytes key = block_row_key(&c);
        if (engine_iter_valid(live) && bytes_compare(engine_iter_key(live), key) < 0) engine_iter_next(live);
        if (engine_iter_valid(live) && bytes_compare(engine_iter_key(live), key) < 0) engine_iter_seek(live, key);
        bool is_live = (uint8_t)block_row_tag(&c) == KIND_VALUE && engine_iter_valid(live) &&
                       bytes_equal(engine_iter_key(live), key) && bytes_equal(engine_iter_value(live), c.value);
        bytes += key.n + c.value.n;
        if (!is_live) dead_bytes += c.value.n + (is_last_level ? key.n : 0);
    }
    bool is_known = engine_iter_status(live, NULL) == ST_OK && bytes != 0;
    engine_iter_free(live);
    engine_snapshot_release(e, now);
    block_cursor_deinit(&c);
    buf_deinit(&end);
    return is_known ? (double)dead_bytes / (double)bytes : 0;
}

/* 0 if the file can't be read, as when a compaction has removed it. */
static double dead_share_of_file(const struct shrink *s, const struct listed_file *file, unsigned samples)
{
    const struct engine_options *given = &s->engine->given;
    struct engine *e = &s->engine->base;
    struct sst_reader r;
    uint64_t stride = file->size / samples, block_end = 0;
    double sum = 0, of_block = 0;
    sst_reader_open(&r, file->path);
    for (unsigned i = 0; i < samples; i++) {
        uint64_t offset = i * stride + stride / 2;
        if (offset >= block_end) {
            if (!sst_reader_seek_block(&r, offset, &block_end)) break;
            of_block = dead_share_of_block(e, &r, file->level == ROCKS_LAST_LEVEL);
            if (s->how == SHRINK_WASTEFUL && (given->has_clients == NULL || given->has_clients(given->ctx)))
                env_rest(e->env, ENV_REST);
        }
        sum += of_block;
    }
    sst_reader_close(&r);
    return sum / samples;
}

/* A file that branches or checkpoints share gives back only the bytes that have no other name. */
static bool is_worth_a_rewrite(const struct shrink *s, struct listed_file *file)
{
    unsigned samples = rules[s->how].samples;
    uint64_t wanted_bytes = MAX((uint64_t)(rules[s->how].dead_share * (double)file->size), (uint64_t)WORTH_BYTES);
    if (file->size < wanted_bytes) return false;
    uint64_t own_bytes = MIN(rocks_bytes_freed_with(file->path), file->size);
    if (own_bytes < wanted_bytes || dead_share_of_file(s, file, samples / FIRST_LOOK_SHARE) == 0) return false;
    file->live_bytes = (uint64_t)((1 - dead_share_of_file(s, file, samples)) * (double)file->size);
    return own_bytes >= file->live_bytes + wanted_bytes;
}

/* ---- rewriting ---- */

static enum status check_room(const struct shrink *s, uint64_t *out_room)
{
    *out_room = s->asked->room(s->asked->ctx);
    return *out_room != 0 ? ST_OK : error_set(s->err, ST_DISK_FULL, "there is no room to rewrite a file");
}

static enum status rewrite(struct shrink *s, const rocksdb_snapshot_t *snapshot, const struct listed_file *file)
{
    uint64_t room, written_bytes = 0, own_bytes = rocks_bytes_freed_with(file->path);
    enum status st = check_room(s, &room);
    if (st != ST_OK) return st;
    if (file->live_bytes + file->size / 8 > room) /* the estimate may be too low */
        return error_set(s->err, ST_DISK_FULL, "there is no room to rewrite a file");
    st = rocks_take_error(rocks_sift_file(s->engine->db, snapshot, file->path, &written_bytes), ST_BUSY,
                          "rewriting the engine's files", s->err);
    if (st == ST_OK) s->freed_bytes += own_bytes - MIN(own_bytes, written_bytes);
    s->has_passed_one |= st == ST_BUSY;
    return st == ST_BUSY ? ST_OK : st;
}

/* The snapshot meets the conditions of engine_rocks_sift.cc once it has been flushed, and all older ones have ended. */
static enum status rewrite_chosen(struct shrink *s)
{
    struct rocks *e = s->engine;
    uint64_t room;
    if (s->chosen.n == 0) return ST_OK;
    enum status st = rocks_flush(&e->base, s->err); /* a snapshot would keep it from deleting dead files */
    const rocksdb_snapshot_t *snapshot = rocksdb_create_snapshot(e->db);
    if (st == ST_OK) st = rocks_flush_memory(e, s->err);
    while (st == ST_OK && !rocks_is_oldest_snapshot(e->db, snapshot)) st = check_room(s, &room);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(s->chosen, struct listed_file); i++)
        st = rewrite(s, snapshot, &BUF_ITEMS(s->chosen, struct listed_file)[i]);
    rocksdb_release_snapshot(e->db, snapshot);
    buf_clear(&s->chosen);
    return st;
}

static void list_file(void *ctx, const struct rocks_live_file *file)
{
    struct shrink *s = ctx;
    struct bytes first = bytes_of(file->keys.lo, file->keys.lo_size),
                 last = bytes_of(file->keys.hi, file->keys.hi_size);
    bool is_asked = s->asked->count == 0;
    for (const struct engine_range *r = s->asked->ranges; !is_asked && r < s->asked->ranges + s->asked->count; r++)
        is_asked = bytes_compare(r->lo, last) <= 0 && (r->hi.n == 0 || bytes_compare(first, r->hi) < 0);
    if (!is_asked) return;
    struct listed_file listed = {mem_strdup(file->path), file->size, .level = file->level};
    buf_put(&s->files, &listed, sizeof listed);
}

static enum status shrink_files(struct shrink *s)
{
    static const char all_tables_end[] = "\xff\xff\xff\xff\xff\xff";
    enum status st = ST_OK;
    uint64_t room;
    rocks_each_file(s->engine->db, &(struct rocks_range){"", all_tables_end, 0, sizeof all_tables_end}, list_file, s);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(s->files, struct listed_file); i++) {
        struct listed_file *file = &BUF_ITEMS(s->files, struct listed_file)[i];
        if ((st = check_room(s, &room)) != ST_OK) break;
        if (is_worth_a_rewrite(s, file)) buf_put(&s->chosen, file, sizeof *file);
        if (BUF_COUNT(s->chosen, struct listed_file) == BATCH_FILES) st = rewrite_chosen(s);
    }
    if (st == ST_OK) st = rewrite_chosen(s);
    return st == ST_OK && s->has_passed_one ? error_set(s->err, ST_BUSY, "a compaction has taken a file") : st;
}

enum status rocks_shrink(struct engine *base, const struct engine_compaction *c, enum engine_shrinking how,
                         uint64_t *freed_bytes, struct error *err)
{
    struct shrink s = {(struct rocks *)base, c, how, .err = err};
    if (how == SHRINK_ALL) atomic_fetch_add(&s.engine->hurried, 1);
    enum status st = shrink_files(&s);
    if (how == SHRINK_ALL) atomic_fetch_sub(&s.engine->hurried, 1);
    *freed_bytes += s.freed_bytes;
    for (size_t i = 0; i < BUF_COUNT(s.files, struct listed_file); i++)
        mem_free(BUF_ITEMS(s.files, struct listed_file)[i].path);
    buf_deinit(&s.files);
    buf_deinit(&s.chosen);
    return st;
}
