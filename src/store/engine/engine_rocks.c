/* engine_rocks.c - the engine on RocksDB; only this, engine_rocks_* and share/ see it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * What is relied upon, beside RocksDB's documentation (versions 7.8 to 9):
 *  - One column family and no write-ahead log: a batch goes into one memtable as a whole, memtables reach the disk in
 * the order in which they were filled, so a crash leaves the state between two batches.
 *  - no_slowdown: a write that would have to wait fails with Incomplete and has done nothing.
 *  - read_tier: 1 reads memtables and block cache only, and fails with Incomplete rather than do I/O; 2 leaves
 * memtables out when there were writes without log, so it sees what is in files, that is, what is durable.
 *    Reading from memory alone has three bugs there, and what is done about them:
 *    A get whose file is not open returns OK and an empty value (facebook/rocksdb #12443). So RocksDB takes all files
 *    for open (max_open_files -1), each once it is there. Their descriptors are bounded below it (share/kept_open.h).
 *    An iterator that meets a block which is not in memory remembers Incomplete, but forgets it when it then skips rows
 *    under a range tombstone by seeking (MergingIterator::SeekForPrevImpl, SeekImpl), and leaves out rows. So each step
 *    counts the look-ups in the block cache that found nothing: the iterator is not ready once there was one.
 *    A partition of an index is read from its file whatever the tier. So the files refuse to be read meanwhile.
 *  - In an ingested file a range tombstone and the rows have the same sequence number, and a tombstone hides only lower
 *    ones (db/range_del_aggregator.h), so the rows of the file stay.
 *  - Iterators of some versions lose the errors of damaged blocks: see engine_rocks_blocks.cc.
 *  - rocksdb_delete_file_in_range drops files up to and including its end key: see below_key. */
#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/diag.h"
#include "base/mem.h"
#include "env/yielding.h"
#include "store/engine/engine_rocks_internal.h"
#include "store/engine/engine_rocks_merge.h"
#include "store/engine/engine_rocks_pool.h"

enum {
    READ_TIER_MEMORY = 1,
    READ_TIER_PERSISTED = 2,
    CHECKSUM_XXH3 = 4,
    OPENING_THREADS_MAX = 16,
    L0_FILES_COMPACT = 12,  /* runs of rows that a read may have to look into … */
    L0_FILES_HURRY = 18,    /* … before compactions no longer rest … */
    L0_FILES_SLOWDOWN = 24, /* … before writes are refused at times … */
    L0_FILES_STOP = 36,     /* … and always */
    FILE_BYTES = 64 << 20,
    STEP_BYTES_MIN = 32 << 20, /* see sizes_for */
    STEP_BYTES_MAX = 1 << 30,
    BASE_LEVEL_BYTES_MIN = 128 << 20,
    SYNC_BYTES = 512 << 10,
    BLOCK_BYTES = 4096,
    PAGE_CACHE_BLOCKS_MAX = 64, /* that one iterator reads on an event loop */
    SCAN_AHEAD_BYTES = 64 << 10,
    SKIPPED_MAX =
        50000, /* tombstones and old versions in one move of an event loop's iterator; more are for a worker */
    BATCH_KEEP_BYTES = 8 << 20, /* the write batch's buffer is given back above this */
    WASTED_MIN = 64,            /* dead rows in one move that are worth remembering */
    PIECE_BYTES = 32 << 10,     /* of a flush or a compaction, between two chances to rest */
};

struct rocks_iter {
    struct engine_iter base;
    rocksdb_iterator_t *it;
    rocksdb_readoptions_t *read; /* points at lo and hi */
    struct buf bounds;           /* lo, then hi */
    bool valid;                  /* what RocksDB said after the last move */
    enum engine_read mode;
    bool cold;                /* it stays not ready: it could not be made, or has been refused a block */
    bool not_ready;           /* since its last move */
    struct rocks_steps steps; /* before a measured move */
    char *block_error;        /* of the first block that could not be read; the iterator stays invalid */
};

/* ---- errors ---- */

static bool starts(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

enum status rocks_take_error(char *text, enum status incomplete, const char *doing, struct error *err)
{
    if (text == NULL) return ST_OK;
    enum status st = ST_IO;
    if (starts(text, "Result incomplete")) st = incomplete;
    else if (starts(text, "Corruption")) st = ST_CORRUPT;
    else if (starts(text, "Invalid argument")) st = ST_INVALID;
    else if (strstr(text, "No space left") != NULL) st = ST_DISK_FULL;
    if (st == ST_NOT_READY || st == ST_BUSY) error_set(err, st, "%s", doing);
    else error_set(err, st, "%s: %s", doing, text);
    rocksdb_free(text);
    return st;
}

/* ---- opening ---- */

static rocksdb_block_based_table_options_t *table_options(const struct engine_options *o)
{
    rocksdb_block_based_table_options_t *t = rocksdb_block_based_options_create();
    rocks_pool_use_cache(o->pool, t);
    rocksdb_block_based_options_set_format_version(t, 5);
    rocksdb_block_based_options_set_checksum(t, CHECKSUM_XXH3);
    rocksdb_block_based_options_set_block_size(t, BLOCK_BYTES);
    rocksdb_block_based_options_set_filter_policy(t, rocksdb_filterpolicy_create_bloom_full(10));
    rocksdb_block_based_options_set_whole_key_filtering(t, 1);
    /* Indexes and filters live in the cache, so that memory is bounded; in partitions, so that only those in use do. */
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(t, 1);
    rocksdb_block_based_options_set_index_type(t, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_partition_filters(t, 1);
    rocksdb_block_based_options_set_metadata_block_size(t, BLOCK_BYTES);
    rocksdb_block_based_options_set_pin_top_level_index_and_filter(t, 1);
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(t, 1);
    rocksdb_block_based_options_set_data_block_index_type(
        t, rocksdb_block_based_table_data_block_index_type_binary_search_and_hash);
    return t;
}

static uint64_t base_level_bytes(const struct engine_options *o)
{
    return MAX(o->write_buffer_bytes * 8, (uint64_t)FILE_BYTES);
}

/* A compaction keeps its input until its output is complete, so it should be a small part of the engine. The *step* is about a tenth
 * of that. A smaller base level would have the rows of a small engine rewritten much more often, to save little. */
static struct rocks_sizes sizes_for(const struct engine_options *o, uint64_t step_bytes)
{
    return (struct rocks_sizes){
        .file_bytes = MIN(step_bytes / 2, (uint64_t)FILE_BYTES),
        .compaction_bytes = MAX(step_bytes, (uint64_t)FILE_BYTES),
        .base_level_bytes = MIN(MAX(step_bytes, (uint64_t)BASE_LEVEL_BYTES_MIN), base_level_bytes(o))};
}

static void log_message(bool is_error, const char *line)
{
    diag(is_error ? DIAG_WARN : DIAG_DEBUG, "engine.message text=\"%s\"", line);
}

static enum status make_options(const struct engine_options *o, rocksdb_options_t **out, struct error *err)
{
    rocksdb_options_t *p = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(p, 1);
    rocksdb_options_set_paranoid_checks(p, 1);
    rocksdb_options_set_max_open_files(p, -1); /* all: see above */
    rocksdb_options_set_allow_concurrent_memtable_write(p, 0);
    rocksdb_options_set_enable_write_thread_adaptive_yield(p, 0);
    rocksdb_options_set_write_buffer_size(p, o->write_buffer_bytes);
    rocksdb_options_set_max_write_buffer_number(p, 3);
    /* 8 bits for a row of 100 bytes. The filter is resident even while the memtable is empty. */
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(p, 0.01);
    rocksdb_options_set_level0_file_num_compaction_trigger(p, L0_FILES_COMPACT);
    rocksdb_options_set_level0_slowdown_writes_trigger(p, L0_FILES_SLOWDOWN);
    rocksdb_options_set_level0_stop_writes_trigger(p, L0_FILES_STOP);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(p, 1);
    struct rocks_sizes sizes = sizes_for(o, STEP_BYTES_MIN);
    rocksdb_options_set_target_file_size_base(p, sizes.file_bytes);
    rocksdb_options_set_max_compaction_bytes(p, sizes.compaction_bytes);
    rocksdb_options_set_max_bytes_for_level_base(p, sizes.base_level_bytes);
    rocksdb_options_set_compression(p, rocksdb_lz4_compression);
    rocksdb_options_compaction_readahead_size(p, 1 << 20);
    /* The disk's queue holds at most so much of a flush and of a compaction: what they write goes to the disk as it comes,
     * and the log's syncs, which wait behind it, wait for this and not for a whole file. */
    rocksdb_options_set_bytes_per_sync(p, SYNC_BYTES);
    rocksdb_options_set_max_manifest_file_size(p, 16 << 20);
    rocks_log_to(p, log_message);
    rocksdb_options_set_stats_dump_period_sec(p, 0);
    rocksdb_options_set_stats_persist_period_sec(p, 0);
    rocksdb_options_set_skip_stats_update_on_db_open(p, 1);
    rocksdb_block_based_table_options_t *t = table_options(o);
    rocksdb_options_set_block_based_table_factory(p, t);
    rocksdb_block_based_options_destroy(t);

    /* What the C interface has no function for. With fallocate, each new file would at once take the room of the largest.
     * A full disk may refuse the file OPTIONS, which is an error by default from version 8.6 on. */
    char *text = NULL, more[256];
    snprintf(more, sizeof more,
             "avoid_flush_during_shutdown=true;memtable_whole_key_filtering=true;strict_bytes_per_sync=true;"
             "allow_fallocate=false;fail_if_options_file_error=false;memtable=%s",
             rocks_memtable());
    rocksdb_options_t *full = rocksdb_options_create();
    rocksdb_get_options_from_string(p, more, full, &text);
    rocksdb_options_destroy(p);
    if (text != NULL) {
        rocksdb_options_destroy(full);
        return rocks_take_error(text, ST_IO, "engine options", err);
    }
    rocks_pool_use_threads(o->pool, full);
    *out = full;
    return ST_OK;
}

struct stale {
    struct env *env;
    const char *dir;
    int files; /* all that are there */
};

static bool is_companion_without_table(const struct stale *s, const char *name)
{
    char table[4096];
    const char *suffix = strstr(name, TABLE_SUFFIX ".");
    if (suffix == NULL) return false;
    const char *kind = suffix + strlen(TABLE_SUFFIX);
    snprintf(table, sizeof table, "%s/%.*s", s->dir, (int)(kind - name), name);
    return (strcmp(kind, MAP_SUFFIX) == 0 || kind[strspn(kind, ".0123456789")] == 0) && !env_exists(s->env, table);
}

static void remove_stale(void *ctx, const char *name)
{
    struct stale *s = ctx;
    char path[4096];
    s->files++;
    if (!starts(name, INGEST_PREFIX) && !is_companion_without_table(s, name)) return;
    snprintf(path, sizeof path, "%s/%s", s->dir, name);
    struct error err = {0};
    if (env_unlink(s->env, path, &err) != ST_OK)
        diag(DIAG_WARN, "engine.stale_file path=%s error=\"%s\"", path, err.text);
}

static void rocks_close(struct engine *base)
{
    struct rocks *e = (struct rocks *)base;
    atomic_store(&e->open, false);
    if (e->db != NULL) {
        rocksdb_cancel_all_background_work(e->db, 1); /* waits for those that look at db just now */
        rocks_merger_free(e->merger);
        rocksdb_close(e->db);
    }
    if (e->batch != NULL) rocksdb_writebatch_destroy(e->batch);
    if (e->flush != NULL) rocksdb_flushoptions_destroy(e->flush);
    if (e->read_durable != NULL) rocksdb_readoptions_destroy(e->read_durable);
    if (e->read_disk != NULL) rocksdb_readoptions_destroy(e->read_disk);
    if (e->read_memory != NULL) rocksdb_readoptions_destroy(e->read_memory);
    if (e->write != NULL) rocksdb_writeoptions_destroy(e->write);
    if (e->options != NULL) rocksdb_options_destroy(e->options);
    pthread_mutex_destroy(&e->gate);
    rocks_dead_files_free(e->dead);
    rocks_anchors_free(e->anchors);
    rocks_directory_close(e->directory);
    rocks_pool_leave(e->given.pool);
    engine_pool_free(e->own_pool);
    mem_free(e->dir);
    mem_free(e);
}

/* ---- reading ---- */

static enum status get(struct rocks *e, rocksdb_readoptions_t *read, struct bytes key, struct engine_value *out,
                       struct error *err)
{
    char *text = NULL;
    rocksdb_pinnableslice_t *v = rocksdb_get_pinned(e->db, read, (const char *)key.p, key.n, &text);
    if (text != NULL) return rocks_take_error(text, ST_NOT_READY, "engine read", err);
    if (v == NULL) return ST_NOT_FOUND;
    size_t n;
    const char *p = rocksdb_pinnableslice_value(v, &n);
    *out = (struct engine_value){bytes_of(p, n), &e->base, v};
    return ST_OK;
}

static enum status get_in_mode(struct rocks *e, rocksdb_readoptions_t *read, struct bytes key, enum engine_read mode,
                               struct engine_value *out, struct error *err)
{
    struct engine_value value = {0};
    if (mode == ENGINE_MEMORY) rocks_no_reads_begin();
    else if (mode == ENGINE_PAGE_CACHE) rocks_no_wait_begin();
    else return get(e, read, key, out, err);
    enum status st = get(e, read, key, &value, err);
    bool complete = rocks_no_wait_end();
    if (complete && st == ST_OK) *out = value;
    if (complete && (st == ST_OK || st == ST_NOT_FOUND || mode == ENGINE_MEMORY)) return st;
    if (st == ST_OK) rocksdb_pinnableslice_destroy(value.impl);
    return error_set(err, ST_NOT_READY, "engine read");
}

static enum status rocks_get(struct engine *base, struct bytes key, enum engine_read mode, struct engine_value *out,
                             struct error *err)
{
    struct rocks *e = (struct rocks *)base;
    return get_in_mode(e, mode == ENGINE_MEMORY ? e->read_memory : e->read_disk, key, mode, out, err);
}

static enum status rocks_get_at(struct engine *base, const struct inner_snapshot *s, struct bytes key,
                                enum engine_read mode, struct engine_value *out, struct error *err)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(read, (const rocksdb_snapshot_t *)s);
    if (mode == ENGINE_MEMORY) rocksdb_readoptions_set_read_tier(read, READ_TIER_MEMORY);
    enum status st = get_in_mode((struct rocks *)base, read, key, mode, out, err);
    rocksdb_readoptions_destroy(read);
    return st;
}

static enum status rocks_get_durable(struct engine *base, struct bytes key, struct engine_value *out, struct error *err)
{
    struct rocks *e = (struct rocks *)base;
    return get(e, e->read_durable, key, out, err);
}

static void rocks_value_release(struct engine_value *v) { rocksdb_pinnableslice_destroy(v->impl); }

/* Around each move: a look-up that finds nothing makes the iterator not ready, until it is positioned anew. */
static inline uint64_t move_begin(struct engine_iter *base)
{
    struct rocks_iter *it = (struct rocks_iter *)base;
    it->not_ready = false;
    if (base->measured_moves != 0) {
        rocks_count_misses(true);
        it->steps = rocks_count_steps();
    }
    if (it->mode != ENGINE_MEMORY) {
        if (it->mode == ENGINE_PAGE_CACHE) rocks_no_wait_begin();
        rocks_watch_blocks();
        return 0;
    }
    rocks_no_reads_begin();
    rocks_count_misses(true);
    return rocks_misses();
}

/* Rows below a range tombstone show only in the comparisons, of which a seek needs some hundreds. */
static uint64_t wasted_since(struct rocks_steps before)
{
    struct rocks_steps now = rocks_count_steps();
    uint64_t wasted = MAX(now.skipped - before.skipped, (now.comparisons - before.comparisons) / 32);
    return wasted >= WASTED_MIN ? wasted : 0;
}

/* RocksDB may keep a block that it failed to read, and pass over it at the next seek. So a failure lasts. */
static void end_page_cache_move(struct rocks_iter *it)
{
    bool complete = rocks_no_wait_end();
    it->base.blocks_read += rocks_no_wait_reads();
    it->cold = it->cold || !complete || it->block_error != NULL || it->base.blocks_read > PAGE_CACHE_BLOCKS_MAX;
    it->not_ready = it->cold;
}

static inline void move_end(struct engine_iter *base, uint64_t misses)
{
    struct rocks_iter *it = (struct rocks_iter *)base;
    it->valid = rocksdb_iter_valid(it->it);
    if (base->measured_moves != 0) base->wasted = wasted_since(it->steps);
    if (it->mode != ENGINE_MEMORY) {
        if (base->measured_moves != 0) rocks_count_misses(false);
        char *error = rocks_block_error();
        if (it->block_error == NULL) it->block_error = error;
        else if (error != NULL) rocksdb_free(error);
        if (it->mode == ENGINE_PAGE_CACHE) end_page_cache_move(it);
        return;
    }
    if (!rocks_no_wait_end()) it->cold = true; /* see end_page_cache_move */
    it->not_ready = it->cold || rocks_misses() != misses;
    rocks_count_misses(false);
}

static struct engine_iter *rocks_iter_new(struct engine *base, const struct inner_snapshot *s, struct bytes lo,
                                          struct bytes hi, enum engine_read mode)
{
    struct rocks *e = (struct rocks *)base;
    struct rocks_iter *it = mem_zalloc(sizeof *it);
    it->base.ops = base->ops;
    it->read = rocksdb_readoptions_create();
    buf_reserve(&it->bounds, lo.n + hi.n + 1);
    buf_put_bytes(&it->bounds, lo);
    buf_put_bytes(&it->bounds, hi);
    const char *p = (const char *)it->bounds.p;
    it->base.lo = bytes_of(p, lo.n);
    it->base.hi = bytes_of(p + lo.n, hi.n);
    if (lo.n != 0) rocksdb_readoptions_set_iterate_lower_bound(it->read, p, lo.n);
    if (hi.n != 0) rocksdb_readoptions_set_iterate_upper_bound(it->read, p + lo.n, hi.n);
    it->mode = mode;
    if (mode == ENGINE_MEMORY) rocksdb_readoptions_set_read_tier(it->read, READ_TIER_MEMORY);
    if (mode == ENGINE_MEMORY || mode == ENGINE_PAGE_CACHE)
        rocksdb_readoptions_set_max_skippable_internal_keys(it->read, SKIPPED_MAX);
    if (s != NULL) {
        rocksdb_readoptions_set_snapshot(it->read, (const rocksdb_snapshot_t *)s);
        /* Copies and scrubs read each block once. A client's scan may come again; its blocks enter the cache at low priority, below
 * those that were hit. */
        if (mode == ENGINE_DISK) rocksdb_readoptions_set_fill_cache(it->read, 0);
    }
    if (mode == ENGINE_SCAN && !rocks_checks_blocks())
        rocksdb_readoptions_set_readahead_size(it->read, SCAN_AHEAD_BYTES);
    rocks_count_misses(false); /* a thread starts with RocksDB's counters on, and each step would pay for them */
    uint64_t misses = move_begin(&it->base);
    it->it = rocksdb_create_iterator(e->db, it->read);
    move_end(&it->base, misses);
    it->cold = it->not_ready;
    return &it->base;
}

static rocksdb_iterator_t *inner(const struct engine_iter *it) { return ((const struct rocks_iter *)it)->it; }

static void rocks_iter_first(struct engine_iter *it)
{
    uint64_t misses = move_begin(it);
    rocksdb_iter_seek_to_first(inner(it));
    move_end(it, misses);
}

static void rocks_iter_last(struct engine_iter *it)
{
    uint64_t misses = move_begin(it);
    rocksdb_iter_seek_to_last(inner(it));
    move_end(it, misses);
}

static void rocks_iter_seek(struct engine_iter *it, struct bytes key)
{
    uint64_t misses = move_begin(it);
    rocksdb_iter_seek(inner(it), (const char *)key.p, key.n);
    move_end(it, misses);
}

static void rocks_iter_seek_prev(struct engine_iter *it, struct bytes key)
{
    uint64_t misses = move_begin(it);
    rocksdb_iter_seek_for_prev(inner(it), (const char *)key.p, key.n);
    move_end(it, misses);
}

static void rocks_iter_next(struct engine_iter *it)
{
    uint64_t misses = move_begin(it);
    rocksdb_iter_next(inner(it));
    move_end(it, misses);
}

static void rocks_iter_prev(struct engine_iter *it)
{
    uint64_t misses = move_begin(it);
    rocksdb_iter_prev(inner(it));
    move_end(it, misses);
}

static bool rocks_iter_valid(const struct engine_iter *it)
{
    const struct rocks_iter *r = (const struct rocks_iter *)it;
    return r->valid && !r->not_ready && r->block_error == NULL;
}

static enum status rocks_iter_status(const struct engine_iter *it, struct error *err)
{
    char *text = NULL;
    const struct rocks_iter *r = (const struct rocks_iter *)it;
    if (r->not_ready) return error_set(err, ST_NOT_READY, "engine scan");
    if (r->block_error != NULL)
        return error_set(err, starts(r->block_error, "Corruption") ? ST_CORRUPT : ST_IO, "engine scan: %s",
                         r->block_error);
    rocksdb_iter_get_error(inner(it), &text);
    enum status st = rocks_take_error(text, ST_NOT_READY, "engine scan", err);
    return st != ST_OK && r->mode == ENGINE_PAGE_CACHE ? error_set(err, ST_NOT_READY, "engine scan") : st;
}

static struct bytes rocks_iter_key(const struct engine_iter *it)
{
    size_t n;
    const char *p = rocksdb_iter_key(inner(it), &n);
    return bytes_of(p, n);
}

static struct bytes rocks_iter_value(const struct engine_iter *it)
{
    size_t n;
    const char *p = rocksdb_iter_value(inner(it), &n);
    return bytes_of(p, n);
}

static void rocks_iter_free(struct engine_iter *base)
{
    struct rocks_iter *it = (struct rocks_iter *)base;
    rocksdb_iter_destroy(it->it);
    rocksdb_free(it->block_error);
    rocksdb_readoptions_destroy(it->read);
    buf_deinit(&it->bounds);
    mem_free(it);
}

static struct inner_snapshot *rocks_snapshot_take(struct engine *base)
{
    atomic_fetch_add(&((struct rocks *)base)->snapshots, 1);
    return (struct inner_snapshot *)rocksdb_create_snapshot(((struct rocks *)base)->db);
}

static void rocks_snapshot_release(struct engine *base, struct inner_snapshot *s)
{
    rocksdb_release_snapshot(((struct rocks *)base)->db, (const rocksdb_snapshot_t *)s);
    atomic_fetch_sub(&((struct rocks *)base)->snapshots, 1);
}

/* ---- writing ---- */

/* Returns whether it deletes a range. */
static bool fill_batch(rocksdb_writebatch_t *w, const struct engine_batch *b)
{
    struct reader r = reader_of(buf_view(&b->ops));
    struct engine_op op;
    bool has_range = false;
    while (engine_op_next(&r, &op)) {
        has_range |= op.kind == ENGINE_OP_DELETE_RANGE;
        const char *a = (const char *)op.a.p, *z = (const char *)op.b.p;
        switch (op.kind) {
        case ENGINE_OP_PUT: rocksdb_writebatch_put(w, a, op.a.n, z, op.b.n); break;
        case ENGINE_OP_DELETE: rocksdb_writebatch_delete(w, a, op.a.n); break;
        case ENGINE_OP_DELETE_RANGE: rocksdb_writebatch_delete_range(w, a, op.a.n, z, op.b.n); break;
        }
    }
    ASSERT(!r.failed);
    return has_range;
}

static void want_anchor(struct rocks *e, struct bytes start)
{
    if (start.n != 0 && rocks_has_shared_tables(e->directory))
        rocks_want_anchor(e->anchors, (const char *)start.p, start.n);
}

static void note_deleted_ranges(struct rocks *e, const struct engine_batch *b)
{
    struct reader r = reader_of(buf_view(&b->ops));
    for (struct engine_op op; engine_op_next(&r, &op);) {
        if (op.kind != ENGINE_OP_DELETE_RANGE) continue;
        rocks_note_deleted(e->dead, (const char *)op.a.p, op.a.n, (const char *)op.b.p, op.b.n);
        want_anchor(e, op.a);
    }
}

static enum status rocks_write(struct engine *base, struct engine_batch *b, struct error *err)
{
    struct rocks *e = (struct rocks *)base;
    if (pthread_mutex_trylock(&e->gate) != 0) return error_set(err, ST_BUSY, "the engine takes in a snapshot");
    char *text = NULL;
    bool has_range = fill_batch(e->batch, b);
    rocksdb_write(e->db, e->write, e->batch, &text);
    pthread_mutex_unlock(&e->gate);
    if (has_range && text == NULL && e->given.compacts_deletions) note_deleted_ranges(e, b);
    if (b->ops.n > BATCH_KEEP_BYTES) {
        rocksdb_writebatch_destroy(e->batch);
        e->batch = rocksdb_writebatch_create();
    } else {
        rocksdb_writebatch_clear(e->batch);
    }
    /* After a flush that found no space RocksDB refuses writes, until a later flush resumes it. */
    enum status st = rocks_take_error(text, ST_BUSY, "engine write", err);
    return st == ST_DISK_FULL ? error_set(err, ST_BUSY, "the engine waits for disk space") : st;
}

static uint64_t property(const struct rocks *e, const char *name)
{
    uint64_t v = 0;
    rocksdb_property_int(e->db, name, &v);
    return v;
}

static uint64_t rocks_unflushed_bytes(const struct engine *base)
{
    const struct rocks *e = (const struct rocks *)base;
    if (property(e, "rocksdb.num-entries-active-mem-table") == 0 && property(e, "rocksdb.num-immutable-mem-table") == 0)
        return 0; /* an empty memtable has some bytes, too */
    return property(e, "rocksdb.cur-size-all-mem-tables");
}

static void on_no_space(void *ctx) { atomic_store(&((struct rocks *)ctx)->no_space, true); }

enum status rocks_resume_if_stopped(struct rocks *e, struct error *err)
{
    if (!atomic_exchange(&e->no_space, false)) return ST_OK;
    enum status st = rocks_take_error(rocks_resume(e->db), ST_IO, "resuming the engine", err);
    if (st != ST_OK) atomic_store(&e->no_space, true);
    return st;
}

enum status rocks_flush_memory(struct rocks *e, struct error *err)
{
    char *text = NULL;
    rocksdb_flush(e->db, e->flush, &text);
    atomic_fetch_add(&e->flushes, 1);
    return rocks_take_error(text, ST_IO, "engine flush", err);
}

static void hold_compactions(struct engine *base, bool held)
{
    struct rocks *e = (struct rocks *)base;
    pthread_mutex_lock(&e->gate);
    ASSERT(held || e->holds != 0);
    e->holds = held ? e->holds + 1 : e->holds - 1;
    atomic_store(&e->held, e->holds != 0);
    if (e->holds == (held ? 1 : 0)) rocks_hold_compactions(e->db, held);
    pthread_mutex_unlock(&e->gate);
}

static void allow_parallel_compactions(struct engine *base, bool allowed)
{
    rocks_pool_allow_parallel(((struct rocks *)base)->options, allowed);
}

static bool set_anchors(struct rocks *e)
{
    pthread_mutex_lock(&e->gate);
    bool has_any = rocks_set_anchors(e->anchors, e->db);
    pthread_mutex_unlock(&e->gate);
    return has_any;
}

/* The flushed tombstone would at once start a compaction of the very files that are to go. In a small engine it would also go straight
 * into the last level, and have all shared tables rewritten. From version 8.2 on, RocksDB keeps no other level in a small engine. */
static enum status flush_and_reap(struct rocks *e, struct error *err)
{
    struct rocks_doomed *doomed = rocks_find_dead_files(e->dead, e->db);
    bool shares = rocks_has_shared_tables(e->directory), compacts = !atomic_load(&e->held);
    bool has_anchors = shares && set_anchors(e), holds = doomed != NULL || has_anchors;
    if (holds) hold_compactions(&e->base, true);
    enum status st = rocks_flush_memory(e, err);
    if (st == ST_OK && doomed != NULL) rocks_delete_files(doomed, e->db);
    if (st == ST_OK && shares && compacts && rocks_version() < 802) rocks_open_upper_level(e->db);
    if (holds) hold_compactions(&e->base, false);
    if (has_anchors) rocks_release_anchors(e->anchors, e->db, compacts && e->given.compacts_deletions);
    rocks_doomed_free(doomed);
    return st;
}

/* The bounds overlap, so an engine whose size swings a little keeps its step. */
static void follow_size(struct rocks *e)
{
    uint64_t bytes = rocks_directory_bytes(e->directory), step_bytes = e->step_bytes;
    while (step_bytes < STEP_BYTES_MAX && bytes >= 16 * step_bytes) step_bytes *= 2;
    while (step_bytes > STEP_BYTES_MIN && bytes < 6 * step_bytes) step_bytes /= 2;
    if (step_bytes == e->step_bytes) return;
    pthread_mutex_lock(&e->gate);
    e->step_bytes = step_bytes;
    rocks_set_sizes(e->db, sizes_for(&e->given, step_bytes));
    pthread_mutex_unlock(&e->gate);
}

enum status rocks_flush(struct engine *base, struct error *err)
{
    struct rocks *e = (struct rocks *)base;
    enum status st = rocks_resume_if_stopped(e, err);
    if (st != ST_OK) return st;
    if (atomic_exchange(&e->reaping, true)) return rocks_flush_memory(e, err);
    follow_size(e);
    st = flush_and_reap(e, err);
    atomic_store(&e->reaping, false);
    return st;
}

/* ---- background work ---- */

/* A flush keeps up while the next memtable is nearly empty, unless that is because writes are refused. */
static unsigned flush_rest_factor(const struct rocks *e)
{
    if (e->given.flush_may_rest == NULL || !e->given.flush_may_rest(e->given.ctx)) return 0;
    bool behind = atomic_load(&e->gated) || property(e, "rocksdb.num-immutable-mem-table") > 1 ||
                  property(e, "rocksdb.cur-size-active-mem-table") > e->given.write_buffer_bytes / 8;
    return behind ? 0 : ENV_REST;
}

/* The more files wait in level 0, the less it rests; not at all once the lower levels are behind by several times their first, or
 * while another compaction waits for its thread. */
static unsigned compaction_rest_factor(const struct rocks *e)
{
    if (rocks_compactions_wait() || rocks_thread_merging() == ROCKS_MERGING_BEHIND) return 0;
    if (e->given.has_clients != NULL && !e->given.has_clients(e->given.ctx)) return 0;
    if (property(e, "rocksdb.estimate-pending-compaction-bytes") > 4 * base_level_bytes(&e->given)) return 0;
    char *text = rocksdb_property_value(e->db, "rocksdb.num-files-at-level0");
    uint64_t files = text != NULL ? strtoull(text, NULL, 10) : L0_FILES_HURRY;
    rocksdb_free(text);
    files = MIN(MAX(files, (uint64_t)L0_FILES_COMPACT), (uint64_t)L0_FILES_HURRY);
    return ENV_REST * (unsigned)(L0_FILES_HURRY - files) / (L0_FILES_HURRY - L0_FILES_COMPACT);
}

static void between_pieces(void *ctx, bool flush)
{
    const struct rocks *e = ctx;
    env_allow_preemption();
    if (!atomic_load(&e->open) || atomic_load(&e->hurried)) return;
    unsigned factor = flush ? flush_rest_factor(e) : compaction_rest_factor(e);
    if (factor != 0) env_rest(e->base.env, factor);
}

/* ---- whole-range work ---- */

/* Makes of `key` the end of a closed interval: at or above all rows below key but a few, and below key itself.
 * rocksdb_delete_file_in_range includes its end, and key is the first row of the neighbour. */
static void below_key(struct bytes key, struct buf *out)
{
    static const uint8_t high[16] = {255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255};
    ASSERT(key.n != 0);
    buf_put(out, key.p, key.n);
    if (out->p[out->n - 1] == 0) {
        out->n--; /* exactly the key before */
    } else {
        out->p[out->n - 1]--;
        buf_put(out, high, sizeof high);
    }
}

static enum status drop_files(struct rocks *e, struct bytes lo, struct bytes hi, struct error *err)
{
    char *text = NULL;
    struct buf end = {0};
    below_key(hi, &end);
    /* Whole files go without regard to snapshots, and what was split from a partition whose copy is being sent is in its snapshot. */
    if (atomic_load(&e->snapshots) == 0 && bytes_compare(lo, buf_view(&end)) <= 0)
        rocksdb_delete_file_in_range(e->db, (const char *)lo.p, lo.n, (const char *)end.p, end.n, &text);
    buf_deinit(&end);
    return rocks_take_error(text, ST_IO, "dropping files", err);
}

static enum status rocks_drop_ranges(struct engine *base, const struct engine_range *ranges, size_t count,
                                     struct error *err)
{
    struct rocks *e = (struct rocks *)base;
    char *text = NULL;
    enum status st = rocks_resume_if_stopped(e, err);
    for (size_t i = 0; i < count && st == ST_OK; i++)
        if (!ranges[i].last) st = drop_files(e, ranges[i].lo, ranges[i].hi, err);
    if (st != ST_OK) return st;

    /* From a worker, beside the shard's writes: RocksDB queues writers, and this one may wait. */
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(write, 1);
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    for (size_t i = 0; i < count; i++)
        rocksdb_writebatch_delete_range(batch, (const char *)ranges[i].lo.p, ranges[i].lo.n,
                                        (const char *)ranges[i].hi.p, ranges[i].hi.n);
    rocksdb_write(e->db, write, batch, &text);
    rocksdb_writebatch_destroy(batch);
    rocksdb_writeoptions_destroy(write);
    if (text != NULL) return rocks_take_error(text, ST_IO, "dropping a range", err);
    for (size_t i = 0; i < count; i++) want_anchor(e, ranges[i].lo);
    return rocks_flush(base, err);
}

static enum status rocks_checkpoint(struct engine *base, const char *dir, struct error *err)
{
    struct rocks *e = (struct rocks *)base;
    char *text = NULL;
    rocksdb_checkpoint_t *c = rocksdb_checkpoint_object_create(e->db, &text);
    if (text != NULL) return rocks_take_error(text, ST_IO, "checkpoint", err);
    rocksdb_checkpoint_create(c, dir, 0, &text); /* 0: flushes always, as there is no log to copy */
    rocksdb_checkpoint_object_destroy(c);
    return rocks_take_error(text, ST_IO, "checkpoint", err);
}

/* RocksDB compares no null pointer, not even that of an empty key. */
static const char *chars_of(struct bytes key) { return key.n != 0 ? (const char *)key.p : ""; }

static enum status compact_ranges(struct rocks *e, const struct engine_compaction *c, struct error *err)
{
    static const struct engine_range all;
    const struct engine_range *ranges = c->count != 0 ? c->ranges : &all;
    enum status st = ST_OK;
    for (const struct engine_range *r = ranges; st == ST_OK && r < ranges + MAX(c->count, 1); r++)
        st = rocks_take_error(rocks_compact_range(e->db, chars_of(r->lo), r->lo.n, chars_of(r->hi), r->hi.n), ST_BUSY,
                              "compacting the engine", err);
    return st;
}

static enum status sift(struct rocks *e, const rocksdb_snapshot_t *snapshot, const struct engine_compaction *c,
                        struct error *err)
{
    struct rocks_range *ranges = mem_alloc((c->count + 1) * sizeof *ranges);
    for (size_t i = 0; i < c->count; i++) {
        const struct engine_range *r = &c->ranges[i];
        ranges[i] = (struct rocks_range){chars_of(r->lo), chars_of(r->hi), r->lo.n, r->hi.n};
    }
    char *text = rocks_sift(e->db, snapshot, &(struct rocks_sifting){ranges, c->count, c->room, c->ctx});
    mem_free(ranges);
    return rocks_take_error(text, ST_BUSY, "rewriting the engine's files", err);
}

/* An ordinary compaction may come to rewrite any file, so it runs only if all of them fit, or all rows that are alive. */
static enum status rocks_compact(struct engine *base, const struct engine_compaction *c, struct error *err)
{
    struct rocks *e = (struct rocks *)base;
    atomic_fetch_add(&e->hurried, 1);
    enum status st = rocks_flush(base, err); /* before the snapshot, which would keep it from deleting dead files */
    const rocksdb_snapshot_t *snapshot = rocksdb_create_snapshot(e->db);
    if (st == ST_OK) st = rocks_flush_memory(e, err);
    uint64_t room = c->room(c->ctx);
    bool fits = property(e, "rocksdb.total-sst-files-size") <= room;
    if (st == ST_OK && !fits && !rocks_is_oldest_snapshot(e->db, snapshot))
        st = error_set(err, ST_BUSY, "a snapshot still needs the deleted rows");
    if (st == ST_OK && !fits) fits = rocks_live_rows_fit(e->db, snapshot, room);
    if (st == ST_OK && !fits) st = sift(e, snapshot, c, err);
    rocksdb_release_snapshot(e->db, snapshot);
    if (st == ST_OK && fits) st = compact_ranges(e, c, err);
    atomic_fetch_sub(&e->hurried, 1);
    return st;
}

static enum status rocks_verify(struct engine *base, struct error *err)
{
    return rocks_take_error(rocks_verify_files(((struct rocks *)base)->db), ST_IO, "verifying the engine", err);
}

static uint64_t rocks_range_bytes(struct engine *base, struct bytes lo, struct bytes hi)
{
    struct rocks *e = (struct rocks *)base;
    return rocks_stored_bytes(e->directory, e->db, &(struct rocks_range){chars_of(lo), chars_of(hi), lo.n, hi.n});
}

static uint64_t files_at_level(const struct rocks *e, int level)
{
    char name[64];
    snprintf(name, sizeof name, "rocksdb.num-files-at-level%d", level);
    char *text = rocksdb_property_value(e->db, name);
    uint64_t files = text != NULL ? strtoull(text, NULL, 10) : 0;
    rocksdb_free(text);
    return files;
}

static void rocks_stats(struct engine *base, struct engine_stats *out)
{
    struct rocks *e = (struct rocks *)base;
    out->memory_bytes = rocks_pool_part_bytes(e->given.pool) + property(e, "rocksdb.size-all-mem-tables") +
                        property(e, "rocksdb.estimate-table-readers-mem");
    out->disk_bytes = rocks_directory_bytes(e->directory);
    for (int level = 0; level < rocksdb_options_get_num_levels(e->options); level++)
        out->files += files_at_level(e, level);
    out->level0_files = files_at_level(e, 0);
    out->compactions_behind = out->level0_files >= L0_FILES_HURRY && !atomic_load(&e->held);
    out->compaction_due = property(e, "rocksdb.compaction-pending") != 0;
    out->rows_estimate = property(e, "rocksdb.estimate-num-keys");
    out->compactions_running = property(e, "rocksdb.num-running-compactions");
    out->flushes = atomic_load(&e->flushes);
    out->write_stopped = property(e, "rocksdb.is-write-stopped") != 0 ||
                         property(e, "rocksdb.actual-delayed-write-rate") != 0;
}

static const struct engine_ops rocks_ops = {
    .close = rocks_close,
    .get = rocks_get,
    .get_at = rocks_get_at,
    .get_durable = rocks_get_durable,
    .value_release = rocks_value_release,
    .iter_new = rocks_iter_new,
    .iter_first = rocks_iter_first,
    .iter_last = rocks_iter_last,
    .iter_seek = rocks_iter_seek,
    .iter_seek_prev = rocks_iter_seek_prev,
    .iter_next = rocks_iter_next,
    .iter_prev = rocks_iter_prev,
    .iter_valid = rocks_iter_valid,
    .iter_status = rocks_iter_status,
    .iter_key = rocks_iter_key,
    .iter_value = rocks_iter_value,
    .iter_free = rocks_iter_free,
    .snapshot_take = rocks_snapshot_take,
    .snapshot_release = rocks_snapshot_release,
    .write = rocks_write,
    .unflushed_bytes = rocks_unflushed_bytes,
    .flush = rocks_flush,
    .drop_ranges = rocks_drop_ranges,
    .checkpoint = rocks_checkpoint,
    .verify = rocks_verify,
    .compact = rocks_compact,
    .shrink = rocks_shrink,
    .hold_compactions = hold_compactions,
    .allow_parallel_compactions = allow_parallel_compactions,
    .ingest_new = rocks_ingest_new,
    .ingest_add = rocks_ingest_add,
    .ingest_clear = rocks_ingest_clear,
    .ingest_scan = rocks_ingest_scan,
    .ingest_begin_part = rocks_ingest_begin_part,
    .ingest_finish = rocks_ingest_finish,
    .ingest_abort = rocks_ingest_abort,
    .range_bytes = rocks_range_bytes,
    .stats = rocks_stats,
};

static rocksdb_readoptions_t *read_options(int tier)
{
    rocksdb_readoptions_t *r = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(r, tier);
    return r;
}

/* While a snapshot at sequence number 0 is open, compactions take the rows of ingested files for hidden, and drop them
 * (last_snapshot in db/compaction/compaction_iterator.cc). Deleting an empty range uses up a number and writes nothing. */
static enum status leave_sequence_zero(struct rocks *e, struct error *err)
{
    char *text = NULL;
    if (rocksdb_get_latest_sequence_number(e->db) != 0) return ST_OK;
    rocksdb_writebatch_delete_range(e->batch, "", 0, "", 0);
    rocksdb_write(e->db, e->write, e->batch, &text);
    rocksdb_writebatch_clear(e->batch);
    return rocks_take_error(text, ST_IO, "opening the engine", err);
}

static rocksdb_t *opened_db(void *ctx)
{
    const struct rocks *e = ctx;
    return atomic_load(&e->open) ? e->db : NULL;
}

static bool may_merge(void *ctx) { return !atomic_load(&((struct rocks *)ctx)->held); }

enum status rocks_open(struct env *env, const char *dir, const struct engine_options *options, struct engine **out,
                       struct error *err)
{
    struct stale stale = {env, dir, 0};
    enum status st = env_dir_list(env, dir, remove_stale, &stale, err);
    if (st != ST_OK) return st;
    struct rocks *e = mem_zalloc(sizeof *e);
    e->base = (struct engine){&rocks_ops, env};
    e->dir = mem_strdup(dir);
    e->directory = rocks_directory_open(dir);
    e->given = *options;
    e->step_bytes = STEP_BYTES_MIN;
    pthread_mutex_init(&e->gate, NULL);
    e->dead = rocks_dead_files_new();
    e->anchors = rocks_anchors_new();
    if (options->pool == NULL) e->given.pool = e->own_pool = engine_pool_new(options->cache_bytes, 1);
    rocks_pool_join(e->given.pool);
    e->write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(e->write, 1);
    rocksdb_writeoptions_set_no_slowdown(e->write, 1);
    e->read_memory = read_options(READ_TIER_MEMORY);
    e->read_disk = rocksdb_readoptions_create();
    e->read_durable = read_options(READ_TIER_PERSISTED);
    rocksdb_readoptions_set_fill_cache(e->read_durable, 0); /* applied rows, each read once after a flush */
    e->flush = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(e->flush, 1);
    e->batch = rocksdb_writebatch_create();
    st = make_options(&e->given, &e->options, err);
    if (st == ST_OK) {
        char *text = NULL;
        /* RocksDB starts them all, however few files there are. */
        rocksdb_options_set_max_file_opening_threads(e->options, MIN(1 + stale.files / 16, OPENING_THREADS_MAX));
        rocks_between_pieces(e->options, PIECE_BYTES, between_pieces, e);
        rocks_use_block_files(e->options);
        rocks_encrypt_files(e->options);
        rocks_share_files(e->options);
        rocks_check_blocks(e->options);
        rocks_leave_room_for_runs(e->options, e->directory);
        rocks_allow_sifting(e->options);
        e->held = options->compactions_held;
        e->holds = options->compactions_held;
        rocksdb_options_set_disable_auto_compactions(e->options, options->compactions_held);
        if (options->compacts_deletions) rocks_compact_deleted_rows(e->options, opened_db, e);
        rocks_on_no_space(e->options, on_no_space, e);
        e->db = rocksdb_open(e->options, dir, &text);
        st = rocks_take_error(text, ST_IO, "opening the engine", err);
    }
    if (st == ST_OK) st = leave_sequence_zero(e, err);
    if (st != ST_OK) {
        rocks_close(&e->base);
        return st;
    }
    follow_size(e);
    atomic_store(&e->open, true);
    e->merger = rocks_merger_new(e->db, may_merge, e);
    if (files_at_level(e, ROCKS_LAST_LEVEL) != 0) rocks_merger_wake(e->merger);
    *out = &e->base;
    return ST_OK;
}
