/* buckets.c - the keys of hashed and local indexes, and scans that merge their buckets.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An entry's key is its storage id, a head, and then what any index has.
 *
 *   size  the head of a hashed index
 *   1     a hash of the encoded keys, modulo the number of buckets. Equal keys share a bucket, so they can be unique.
 *
 *   size  the head of a local index, which has a bucket for each partition that its table was made with
 *   2     the first hash of that partition
 *   1     0xff, with which a row's key continues only in a table group (catalog/placement/table_group.h)
 *   4     the index's local_id, big-endian
 *
 * A local index lies in its table's Cairn table, and so is stored with its storage id last (placed.c). The entries of its
 * earlier storage ids lie among its own until they are collected. */
#include "sql/storage/rows/buckets.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/storage/storage_internal.h"

enum { HELD_ENTRIES_MAX = 16384, PAGE_ENTRIES_MIN = 16 };

/* ---- keys ---- */

size_t bucket_head_bytes(const struct index *index)
{
    return index->local_id != 0 ? GROUP_HEAD_BYTES : index->buckets != 0 ? 1 : 0;
}

void bucket_put_keys(const struct relation *table, const struct index *index, const struct value *keys, size_t count,
                     struct buf *out)
{
    size_t head = out->n;
    bool decided = placement_buckets_read(table, index, count) == 1;
    if (index->local_id != 0) {
        ASSERT(table->placement.kind == PLACED_BY_HASH);
        uint16_t hash = decided && table->placement.partitions > 1 ? placed_hash(table, index, keys) : 0;
        uint8_t local[GROUP_HEAD_BYTES];
        group_put_head(&table->placement, placement_bucket_of(table->placement.partitions, hash), index->local_id,
                       local);
        buf_put(out, local, sizeof local);
    } else {
        buf_put_u8(out, 0);
    }
    for (size_t i = 0; i < count; i++) index_put_key(&index->keys[i], keys[i], out);
    if (index->buckets != 0 && decided)
        out->p[head] = (uint8_t)(hash64(bytes_of(out->p + head + 1, out->n - head - 1), 0) % index->buckets);
}

void bucket_follow_row(const struct relation *table, struct bytes row_key, struct buf *entry)
{
    ASSERT(row_key.n >= PREFIX_BYTES + 2);
    uint32_t bucket = placement_bucket_of(table->placement.partitions, get_be16(row_key.p + PREFIX_BYTES));
    put_be16(entry->p + PREFIX_BYTES, placement_first_hash(table->placement.partitions, bucket));
}

/* The first stored key of a partition's entries, or the first after them: a local_id is an oid, and so below 2^31. */
static struct bytes edge_of_entries(struct arena *arena, const struct relation *table, size_t partition, bool after)
{
    uint8_t key[4] = {0, 0, 0xff, after ? 0x80 : 0};
    put_be16(key, placement_first_hash(table->placement.partitions, (uint32_t)partition));
    return arena_bytes(arena, bytes_of(key, sizeof key));
}

struct data_range bucket_gap(struct arena *arena, const struct relation *table, size_t position)
{
    return (struct data_range){position > 0 ? edge_of_entries(arena, table, position - 1, true) : BYTES_LIT(""),
                               position < table->placement.partitions ? edge_of_entries(arena, table, position, false)
                                                                      : BYTES_LIT("")};
}

/* ---- scans ----
 *
 * An index may have 1,024 buckets, which is too many for a data cursor each. So each run holds a small page, and opens a
 * cursor only to fill it. */

/* A range of one bucket. */
struct run {
    struct data_range range; /* what has not been read yet */
    bool ended;              /* nothing of it is left */
    struct arena arena;      /* of the page, and of the bound after it */
    struct data_row *page;
    size_t count, next, page_size;
};
typedef struct run *run_pointer;

struct bucket_cursor {
    struct sql_runtime *runtime;
    struct bucket_scan scan;
    size_t keys_offset; /* in a stored key */
    struct arena arena;
    struct run *runs;
    size_t run_count, page_size_max;
    run_pointer *heap; /* of the runs that have an entry, with the next entry's run first; NULL before the first read */
    size_t heap_count;
    struct buf rows; /* of struct data_row */
};

static struct bytes stored_bound(struct bucket_cursor *cursor, struct bytes key, uint32_t bucket)
{
    const struct bucket_scan *scan = &cursor->scan;
    bool local = scan->index->local_id != 0;
    uint8_t *copy = arena_copy(&cursor->arena, key.p, key.n), *head = copy + PREFIX_BYTES;
    if (scan->all_buckets && local) put_be16(head, placement_first_hash(scan->table->placement.partitions, bucket));
    else if (scan->all_buckets) *head = (uint8_t)bucket;
    return local ? key_without_prefix(bytes_of(copy, key.n)) : bytes_of(copy, key.n);
}

static void add_run(struct bucket_cursor *cursor, struct data_range range, struct data_range within)
{
    if (bytes_compare(within.lo, range.lo) > 0) range.lo = within.lo;
    if (within.hi.n != 0 && bytes_compare(within.hi, range.hi) < 0) range.hi = within.hi;
    if (bytes_compare(range.lo, range.hi) >= 0) return;
    cursor->runs = arena_grow(&cursor->arena, cursor->runs, cursor->run_count, sizeof *cursor->runs);
    cursor->runs[cursor->run_count++] = (struct run){range};
}

struct bucket_cursor *bucket_cursor_open(struct sql_runtime *runtime, const struct bucket_scan *scan)
{
    struct bucket_cursor *cursor = mem_zalloc(sizeof *cursor);
    cursor->runtime = runtime;
    cursor->scan = *scan;
    cursor->keys_offset = bucket_head_bytes(scan->index) + (scan->index->local_id != 0 ? 0 : PREFIX_BYTES);
    uint32_t count = scan->all_buckets ? placement_buckets_read(scan->table, scan->index, 0) : 1;
    if (count > 1 && MUTATION("sql_last_bucket_skipped")) count--;
    for (uint32_t bucket = 0; bucket < count; bucket++) {
        struct data_range range = {stored_bound(cursor, scan->range.lo, bucket),
                                   stored_bound(cursor, scan->range.hi, bucket)};
        if (scan->share == NULL) add_run(cursor, range, (struct data_range){0});
        for (size_t i = 0; scan->share != NULL && i < scan->share->count; i++)
            add_run(cursor, range, scan->share->ranges[i]);
    }
    size_t share_of_all = HELD_ENTRIES_MAX / MAX(cursor->run_count, (size_t)1);
    cursor->page_size_max = MIN(MAX(share_of_all, (size_t)PAGE_ENTRIES_MIN), (size_t)TABLE_BATCH_ROWS);
    for (size_t i = 0; i < cursor->run_count; i++)
        cursor->runs[i].page_size = MIN(scan->rows_hint != 0 ? scan->rows_hint : SIZE_MAX, cursor->page_size_max);
    return cursor;
}

void bucket_cursor_close(struct bucket_cursor *cursor)
{
    if (cursor == NULL) return;
    for (size_t i = 0; i < cursor->run_count; i++) arena_deinit(&cursor->runs[i].arena);
    arena_deinit(&cursor->arena);
    buf_deinit(&cursor->rows);
    mem_free(cursor);
}

/* Leaves the page empty only at the end of the run. */
static bool fill_page(struct bucket_cursor *cursor, struct run *run, struct sql_error *err)
{
    struct sql_runtime *runtime = cursor->runtime;
    const struct bucket_scan *scan = &cursor->scan;
    bool local = scan->index->local_id != 0;
    uint32_t table;
    run->count = run->next = 0;
    if (run->ended) return true;
    if (!runtime_attach_to_read(runtime, scan->table, &table, err)) return false;
    struct arena previous = run->arena; /* the range's bound lies there */
    run->arena = (struct arena){0};
    run->page = arena_alloc(&run->arena, run->page_size * sizeof *run->page);
    struct data_cursor *source = data_scan(runtime->data, local ? table : storage_table_of(runtime, run->range.lo),
                                           run->range, storage_read_flags(runtime, scan->flags), run->page_size);
    bool ok = true;
    while (ok && !run->ended && run->count < run->page_size) {
        const struct data_row *rows;
        size_t count = 0;
        ok = runtime_ok(runtime, data_next(source, &rows, &count, runtime->data_error), err);
        run->ended = ok && count == 0;
        for (size_t i = 0; ok && i < count && run->count < run->page_size; i++)
            if (!local || placed_key_belongs(rows[i].key, scan->index->storage_id))
                run->page[run->count++] = (struct data_row){arena_bytes(&run->arena, rows[i].key),
                                                            arena_bytes(&run->arena, rows[i].value), rows[i].version};
    }
    data_cursor_close(source);
    arena_deinit(&previous);
    if (!ok) return false;
    runtime_note_guards_held(runtime);
    run->page_size = MIN(2 * run->page_size, cursor->page_size_max);
    if (run->ended) return true;
    struct bytes last = run->page[run->count - 1].key;
    if ((scan->flags & DATA_REVERSE) != 0) run->range.hi = last;
    else run->range.lo = bytes_of(arena_string(&run->arena, last), last.n + 1); /* the key that follows it */
    run->ended = bytes_compare(run->range.lo, run->range.hi) >= 0;
    return true;
}

static bool comes_first(const struct bucket_cursor *cursor, const struct run *a, const struct run *b)
{
    struct bytes ours = a->page[a->next].key, theirs = b->page[b->next].key;
    size_t skip = cursor->keys_offset;
    int order = bytes_compare(bytes_of(ours.p + skip, ours.n - skip), bytes_of(theirs.p + skip, theirs.n - skip));
    return (cursor->scan.flags & DATA_REVERSE) != 0 ? order > 0 : order < 0;
}

static void sift_down(struct bucket_cursor *cursor, size_t at)
{
    run_pointer *heap = cursor->heap;
    for (size_t child; (child = 2 * at + 1) < cursor->heap_count; at = child) {
        if (child + 1 < cursor->heap_count && comes_first(cursor, heap[child + 1], heap[child])) child++;
        if (!comes_first(cursor, heap[child], heap[at])) return;
        struct run *parent = heap[at];
        heap[at] = heap[child];
        heap[child] = parent;
    }
}

static bool begin_merge(struct bucket_cursor *cursor, struct sql_error *err)
{
    cursor->heap = ARENA_ARRAY(&cursor->arena, run_pointer, cursor->run_count + 1);
    for (size_t i = 0; i < cursor->run_count; i++) {
        if (!fill_page(cursor, &cursor->runs[i], err)) return false;
        if (cursor->runs[i].count != 0) cursor->heap[cursor->heap_count++] = &cursor->runs[i];
    }
    for (size_t at = cursor->heap_count / 2; at-- > 0;) sift_down(cursor, at);
    return true;
}

/* The rows point into pages, so a call ends where a page does, and the next call fills that page. */
bool bucket_cursor_next(struct bucket_cursor *cursor, const struct data_row **out_rows, size_t *out_count,
                        struct sql_error *err)
{
    if (cursor->heap == NULL && !begin_merge(cursor, err)) return false;
    size_t count = 0, wanted = cursor->scan.rows_hint != 0 ? cursor->scan.rows_hint : TABLE_BATCH_ROWS;
    cursor->scan.rows_hint = MIN(2 * wanted, (size_t)TABLE_BATCH_ROWS);
    buf_clear(&cursor->rows);
    while (cursor->heap_count > 0 && count < MIN(wanted, (size_t)TABLE_BATCH_ROWS)) {
        struct run *run = cursor->heap[0];
        if (run->next < run->count) {
            buf_put(&cursor->rows, &run->page[run->next++], sizeof *run->page);
            count++;
            if (run->next == run->count) continue;
        } else {
            if (!run->ended && count > 0) break;
            if (!fill_page(cursor, run, err)) return false;
            if (run->count == 0) cursor->heap[0] = cursor->heap[--cursor->heap_count];
        }
        sift_down(cursor, 0);
    }
    *out_rows = BUF_ITEMS(cursor->rows, struct data_row);
    *out_count = count;
    return true;
}
