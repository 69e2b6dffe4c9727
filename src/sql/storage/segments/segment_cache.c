/* segment_cache.c - tables and their segments as items of the column cache.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/segments/segment_cache.h"

#include "base/buf_array.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/txn/project_scope.h"

typedef struct cached_segment *segment_pointer;

/* ---- tables ---- */

static void free_table(struct cache_item *item)
{
    struct segment_table *table = CONTAINER_OF(item, struct segment_table, item);
    ASSERT(table->segments.n == 0 && list_empty(&table->builds));
    buf_deinit(&table->segments);
    arena_deinit(&table->arena);
    mem_free(table);
}

static const struct cache_item_class table_class = {.free = free_table};

/* All that decides how stored rows become values. */
static void put_table_key(uint32_t rows_table, const struct relation *relation, struct bytes derived, struct buf *out)
{
    /* Files replace those with the same oid, so each derived column takes one that no object has. */
    uint32_t oid = derived.n != 0 ? (uint32_t)hash64(derived, relation->oid) | 1u << 31 : relation->oid;
    struct catalog_key key;
    buf_put_u8(out, 't');
    table_key_front_put(&(struct table_key_front){rows_table, oid, catalog_rows_range(&key, relation)}, out);
    buf_put_u32(out, relation->storage_id);
    for (const struct column *column = relation->columns; column < relation->columns + relation->column_count;
         column++) {
        buf_put_u16(out, (uint16_t)column->number);
        buf_put_u32(out, column->type);
        buf_put_lp(out, column->missing);
    }
    buf_put_bytes(out, bytes_str(relation->name));
    if (derived.n != 0) buf_put_lp(out, derived);
}

static struct segment_table *new_table(struct sql_runtime *runtime, struct bytes key, const struct relation *relation,
                                       bool derives)
{
    struct column_cache *cache = column_cache_shared(runtime->engine->column_cache);
    size_t shard_count = runtime->engine->options.shard_count;
    struct segment_table *table = mem_zalloc(sizeof *table);
    table->item = (struct cache_item){&table_class, cache, bytes_of(arena_copy(&table->arena, key.p, key.n), key.n), 1};
    table->name = arena_strdup(&table->arena, relation->name);
    table->types = ARENA_ARRAY(&table->arena, uint32_t, relation->column_count + 1);
    table->needed = ARENA_ARRAY(&table->arena, bool, relation->column_count + 1);
    table->is_long = ARENA_ARRAY(&table->arena, bool, relation->column_count + 1);
    table->column_count = relation->column_count + derives;
    table->types[relation->column_count] = TYPE_BYTEA;
    table->project = runtime_project(runtime);
    table->scans = ARENA_ARRAY(&table->arena, struct table_scans, shard_count);
    for (size_t shard = 0; shard < shard_count; shard++) table->scans[shard].builds_from = 2;
    list_init(&table->builds);
    for (size_t c = 0; c < relation->column_count; c++) table->types[c] = relation->columns[c].type;
    if (cache_item_resize(&table->item, sizeof *table + table->arena.bytes, UINT64_MAX)) cache_item_list(&table->item);
    return table;
}

struct segment_table *segment_table_of(struct sql_runtime *runtime, uint32_t rows_table,
                                       const struct relation *relation, struct bytes derived)
{
    struct column_cache *cache = column_cache_shared(runtime->engine->column_cache);
    struct buf key = {0};
    put_table_key(rows_table, relation, derived, &key);
    column_cache_lock(cache);
    struct cache_item *item = cache_item_find(cache, buf_view(&key));
    struct segment_table *table = item != NULL ? CONTAINER_OF(item, struct segment_table, item)
                                               : new_table(runtime, buf_view(&key), relation, derived.n != 0);
    column_cache_unlock(cache);
    buf_deinit(&key);
    return table;
}

static segment_pointer *segments_of(const struct segment_table *table)
{
    return BUF_ITEMS(table->segments, segment_pointer);
}

static size_t segment_count(const struct segment_table *table) { return BUF_COUNT(table->segments, segment_pointer); }

static size_t position_of(const struct segment_table *table, struct bytes key)
{
    size_t low = 0, high = segment_count(table);
    while (low < high) {
        size_t middle = (low + high) / 2;
        struct bytes hi = buf_view(&segments_of(table)[middle]->hi);
        if (hi.n == 0 || bytes_compare(key, hi) < 0) high = middle;
        else low = middle + 1;
    }
    return low;
}

struct cached_segment *segment_table_find(const struct segment_table *table, struct bytes key)
{
    size_t at = position_of(table, key);
    return at < segment_count(table) ? segments_of(table)[at] : NULL;
}

/* ---- segments ---- */

static void describe_segment(const struct cache_item *item, cached_column_fn *each, void *ctx)
{
    const struct cached_segment *segment = CONTAINER_OF(item, struct cached_segment, item);
    const struct column_segment *columns = &segment->columns;
    for (size_t c = 0; c < columns->column_count; c++)
        if (columns->has[c] && (segment->is_unread == NULL || !segment->is_unread[c]))
            each(ctx, &(struct cached_column_info){segment->table->name, c, columns->row_count,
                                                   columns->columns[c].bytes, segment->hits, segment->table->project});
}

static void remove_segment(struct cache_item *item)
{
    struct cached_segment *segment = CONTAINER_OF(item, struct cached_segment, item);
    struct segment_table *table = segment->table;
    size_t at = position_of(table, buf_view(&segment->lo));
    ASSERT(at < segment_count(table) && segments_of(table)[at] == segment);
    table->segments.n -= sizeof(segment_pointer);
    for (; at < segment_count(table); at++) segments_of(table)[at] = segments_of(table)[at + 1];
}

/* So that a segment which is read from its file again need not be compared with its table. */
static void leave_proof(const struct cached_segment *segment)
{
    struct buf keys = {0};
    buf_put_bytes(&keys, buf_view(&segment->stale_keys));
    for (size_t i = 0; i < BUF_COUNT(segment->changes, change_pointer) && !MUTATION("proof_forgets_changes"); i++)
        buf_put_lp(&keys, BUF_ITEMS(segment->changes, change_pointer)[i]->key);
    stored_segment_note_proof(segment->stored, segment->as_of, buf_view(&keys));
    buf_deinit(&keys);
}

static void free_segment(struct cache_item *item)
{
    struct cached_segment *segment = CONTAINER_OF(item, struct cached_segment, item);
    if (segment->stored != NULL) leave_proof(segment);
    stored_segment_release(segment->stored);
    mem_free(segment->is_unread);
    buf_deinit(&segment->summary);
    buf_deinit(&segment->stale_keys);
    cache_item_release(&segment->table->item);
    column_segment_deinit(&segment->columns);
    buf_deinit(&segment->lo);
    buf_deinit(&segment->hi);
    buf_deinit(&segment->changes);
    arena_deinit(&segment->arena);
    mem_free(segment);
}

static const struct cache_item_class segment_class = {describe_segment, remove_segment, free_segment};

struct cached_segment *cached_segment_new(struct segment_table *table, struct bytes lo)
{
    struct cached_segment *segment = mem_alloc(sizeof *segment);
    *segment = (struct cached_segment){{&segment_class, table->item.cache, .holders = 1}, table};
    cache_item_hold(&table->item);
    buf_put_bytes(&segment->lo, lo);
    return segment;
}

struct cached_segment *cached_segment_of_file(struct segment_table *table, struct stored_segment *stored)
{
    const struct segment_header *header = &stored->header;
    struct cached_segment *segment = cached_segment_new(table, buf_view(&header->lo));
    size_t count = header->column_count + SEGMENT_OWN_COLUMNS;
    stored_segment_hold(stored);
    segment->stored = stored;
    segment_table_lock(table);
    segment->as_of = stored->as_of;
    buf_put_bytes(&segment->stale_keys, buf_view(&stored->changed_keys));
    segment_table_unlock(table);
    segment->hits = 1; /* it has been worth making */
    buf_put_bytes(&segment->hi, buf_view(&header->hi));
    column_segment_init(&segment->columns, table->types, header->column_count);
    segment->columns.row_count = header->row_count;
    segment->is_unread = mem_alloc(count);
    for (size_t c = 0; c < count; c++) segment->is_unread[c] = segment->columns.has[c] = header->places[c].size != 0;
    return segment;
}

/* The columns that it has to read, in memory that the caller frees; or NULL. */
static bool *find_unread(const struct cached_segment *segment, const bool *wanted, bool with_versions)
{
    size_t key_column = segment->columns.column_count, count = key_column + SEGMENT_OWN_COLUMNS;
    bool *unread = NULL;
    segment_table_lock(segment->table);
    for (size_t c = 0; segment->is_unread != NULL && c < count; c++) {
        bool is_wanted = c < key_column ? wanted == NULL || wanted[c]
                                        : c == key_column || with_versions || segment->as_of == 0;
        if (!is_wanted || !segment->is_unread[c]) continue;
        if (unread == NULL) unread = mem_zalloc(count);
        unread[c] = true;
    }
    segment_table_unlock(segment->table);
    return unread;
}

/* Other scans may be using the columns that it has, also on worker threads, and may read the same ones meanwhile. So a column is
 * put in place under the lock, and only once. */
bool cached_segment_read(struct segment_store *store, struct cached_segment *segment, const bool *wanted,
                         bool with_versions)
{
    struct column_segment *columns = &segment->columns;
    size_t count = columns->column_count + SEGMENT_OWN_COLUMNS;
    bool *unread = find_unread(segment, wanted, with_versions);
    if (unread == NULL) return true;
    struct packed_column *read = mem_zalloc(count * sizeof *read);
    bool ok = stored_segment_read(store, segment->stored, unread, read);
    segment_table_lock(segment->table);
    for (size_t c = 0; ok && c < count; c++) {
        if (!unread[c] || !segment->is_unread[c]) {
            packed_column_deinit(&read[c]);
            continue;
        }
        columns->columns[c] = read[c];
        columns->bytes += read[c].bytes;
        segment->is_unread[c] = false;
    }
    segment_table_unlock(segment->table);
    mem_free(read);
    mem_free(unread);
    return ok;
}

bool cached_segment_recount(struct cached_segment *segment, uint64_t used_before)
{
    segment_table_lock(segment->table);
    size_t bytes = sizeof *segment + segment->lo.cap + segment->hi.cap + segment->columns.bytes + segment->changes.cap +
                   segment->stale_keys.cap + segment->arena.bytes + segment->summary.cap;
    bool fits = cache_item_resize(&segment->item, bytes, used_before);
    if (!fits) cache_item_unlist(&segment->item);
    segment_table_unlock(segment->table);
    return fits;
}

static void insert_segment(struct segment_table *table, struct cached_segment *segment)
{
    struct data_range range = cached_segment_range(segment);
    size_t at = position_of(table, range.lo);
    while (at < segment_count(table) &&
           (range.hi.n == 0 || bytes_compare(buf_view(&segments_of(table)[at]->lo), range.hi) < 0))
        cache_item_unlist(&segments_of(table)[at]->item);
    buf_extend(&table->segments, sizeof(segment_pointer));
    for (size_t i = segment_count(table) - 1; i > at; i--) segments_of(table)[i] = segments_of(table)[i - 1];
    segments_of(table)[at] = segment;
    cache_item_list(&segment->item);
}

void cached_segment_list(struct cached_segment *segment)
{
    segment_table_lock(segment->table);
    if (cache_item_is_listed(&segment->table->item)) insert_segment(segment->table, segment);
    segment_table_unlock(segment->table);
}

void cached_segment_drop(struct cached_segment *segment)
{
    segment_table_lock(segment->table);
    stored_segment_unlist(segment->stored);
    cache_item_unlist(&segment->item);
    segment_table_unlock(segment->table);
}
