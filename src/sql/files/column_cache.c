/* column_cache.c - items in memory, evicted by last use; the columns of splits as such items.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/files/column_cache.h"

#include "base/hash.h"
#include "base/mem.h"
#include "sql/catalog/project_scope.h"
#include "sql/catalog/txn.h"

struct column_cache {
    struct map keyed;  /* listed items, by the hash of their keys */
    struct list items; /* all listed ones, the least recently used first */
    size_t bytes, bytes_max;
    uint64_t clock;
};

struct cached_column {
    struct cache_item item;
    struct cached_column_info info;
    struct buf values, bytes; /* while it is filled, a value's bytes are known by their offset */
    struct arena arena;
};
typedef struct cached_column *column_pointer;

struct cache_reader {
    struct column_cache *cache;
    const struct split_source *source;
    void *uncached; /* the source's reader, if the split is not cached */
    size_t column_count;
    bool ended;
    column_pointer columns[];
};

/* ---- items ---- */

static void free_if_unused(struct cache_item *item)
{
    if (item->holders != 0 || cache_item_is_listed(item)) return;
    item->cache->bytes -= item->bytes;
    item->class->free(item);
}

static void note_use(struct cache_item *item)
{
    item->used_at = item->cache->clock++;
    if (cache_item_is_listed(item)) link_remove(&item->link);
    list_push_back(&item->cache->items, &item->link);
}

void cache_item_hold(struct cache_item *item)
{
    item->holders++;
    if (cache_item_is_listed(item)) note_use(item);
}

struct cache_item *cache_item_find(struct column_cache *cache, struct bytes key)
{
    struct cache_item *item = map_get(&cache->keyed, hash64(key, 0));
    if (item == NULL || !bytes_equal(item->key, key)) return NULL;
    cache_item_hold(item);
    return item;
}

void cache_item_release(struct cache_item *item)
{
    if (item == NULL) return;
    ASSERT(item->holders != 0);
    item->holders--;
    free_if_unused(item);
}

void cache_item_list(struct cache_item *item)
{
    ASSERT(!cache_item_is_listed(item));
    if (item->key.n != 0) {
        uint64_t hash = hash64(item->key, 0);
        if (map_get(&item->cache->keyed, hash) != NULL) return;
        map_set(&item->cache->keyed, hash, item);
    }
    note_use(item);
}

void cache_item_unlist(struct cache_item *item)
{
    if (!cache_item_is_listed(item)) return;
    link_remove(&item->link);
    if (item->key.n != 0) map_remove(&item->cache->keyed, hash64(item->key, 0));
    if (item->class->unlisted != NULL) item->class->unlisted(item);
    free_if_unused(item);
}

static bool evict_one(struct column_cache *cache, uint64_t used_before)
{
    for (struct link *link = list_first(&cache->items); link != NULL; link = list_next(&cache->items, link)) {
        struct cache_item *item = CONTAINER_OF(link, struct cache_item, link);
        if (item->used_at >= used_before) break;
        if (item->holders != 0) continue;
        cache_item_unlist(item);
        return true;
    }
    return false;
}

bool cache_item_resize(struct cache_item *item, size_t bytes, uint64_t used_before)
{
    struct column_cache *cache = item->cache;
    bool grows = bytes > item->bytes;
    ASSERT(item->holders != 0);
    cache->bytes = cache->bytes - item->bytes + bytes;
    item->bytes = bytes;
    while (grows && cache->bytes > cache->bytes_max)
        if (!evict_one(cache, used_before)) return false;
    return true;
}

bool column_cache_set_limit(struct column_cache *cache, size_t bytes_max)
{
    enum { STEP_ITEMS = 16 };
    cache->bytes_max = bytes_max;
    for (unsigned i = 0; i < STEP_ITEMS; i++)
        if (cache->bytes <= bytes_max || !evict_one(cache, UINT64_MAX)) return false;
    return true;
}

size_t column_cache_bytes(const struct column_cache *cache) { return cache->bytes; }
uint64_t column_cache_clock(const struct column_cache *cache) { return cache->clock; }

/* ---- the columns of splits ---- */

static void describe_column(const struct cache_item *item, cached_column_fn *each, void *ctx)
{
    each(ctx, &CONTAINER_OF(item, struct cached_column, item)->info);
}

static void free_column(struct cache_item *item)
{
    struct cached_column *column = CONTAINER_OF(item, struct cached_column, item);
    buf_deinit(&column->values);
    buf_deinit(&column->bytes);
    arena_deinit(&column->arena);
    mem_free(column);
}

static const struct cache_item_class column_class = {describe_column, NULL, free_column};

static void release_columns(struct cache_reader *reader)
{
    for (size_t i = 0; i < reader->column_count; i++) {
        if (reader->columns[i] != NULL) cache_item_release(&reader->columns[i]->item);
        reader->columns[i] = NULL;
    }
}

/* The column from the cache, or else a new one without values. */
static struct cached_column *take_column(struct column_cache *cache, uint32_t project, const struct cached_split *split,
                                         size_t position)
{
    struct buf key = {0};
    buf_put_u8(&key, 's');
    buf_put_varint(&key, project);
    buf_put_varint(&key, position);
    buf_put_bytes(&key, split->key);
    struct cache_item *item = cache_item_find(cache, buf_view(&key));
    struct cached_column *column;
    if (item != NULL) {
        column = CONTAINER_OF(item, struct cached_column, item);
        column->info.hits++;
    } else {
        column = mem_alloc(sizeof *column);
        *column = (struct cached_column){{&column_class, cache, .holders = 1},
                                         .info = {.column = position, .project = project}};
        column->info.title = arena_strdup(&column->arena, split->title);
        column->item.key = bytes_of(arena_copy(&column->arena, key.p, key.n), key.n);
    }
    buf_deinit(&key);
    return column;
}

/* False if there is no room. */
static bool append_values(struct cached_column *column, const struct value *values, size_t count)
{
    struct value *copies = memcpy(buf_extend(&column->values, count * sizeof *values), values, count * sizeof *values);
    for (size_t i = 0; i < count; i++) {
        if (values[i].n == 0) continue;
        bool repeats = i > 0 && values[i].p == values[i - 1].p && values[i].n == values[i - 1].n;
        copies[i].i = repeats ? copies[i - 1].i : (int64_t)column->bytes.n;
        if (!repeats) buf_put_bytes(&column->bytes, value_view(values[i]));
    }
    column->info.rows += count;
    column->info.bytes = sizeof *column + column->values.n + column->bytes.n + column->arena.bytes;
    return cache_item_resize(&column->item, column->info.bytes, UINT64_MAX);
}

static void shrink(struct buf *buffer)
{
    if (buffer->n != 0) buffer->p = mem_realloc(buffer->p, buffer->cap = buffer->n);
}

/* If another query has been quicker, the column stays this reader's own. */
static void finish_column(struct cached_column *column)
{
    shrink(&column->values);
    shrink(&column->bytes);
    struct value *values = BUF_ITEMS(column->values, struct value);
    for (size_t i = 0; i < column->info.rows; i++)
        if (values[i].n != 0) values[i].p = column->bytes.p + values[i].i;
    column->info.bytes = sizeof *column + column->values.n + column->bytes.n + column->arena.bytes;
    if (cache_item_resize(&column->item, column->info.bytes, UINT64_MAX)) cache_item_list(&column->item);
}

/* ---- readers ---- */

static bool fill_columns(struct sql_txn *txn, struct cache_reader *reader, const struct cached_split *split,
                         const bool *missing, bool *out_fits, struct sql_error *err)
{
    void *source;
    if (!split->source->open(txn, split->description, split->split, missing, &source, err)) return false;
    const struct value **batch = (const struct value **)mem_zalloc(split->column_count * sizeof(struct value *));
    bool ok = true;
    for (size_t count = 1; ok && *out_fits && count != 0;) {
        ok = split->source->next(source, batch, &count, err);
        for (size_t i = 0; ok && *out_fits && count != 0 && i < split->column_count; i++)
            if (missing[i]) *out_fits = append_values(reader->columns[i], batch[i], count);
    }
    for (size_t i = 0; ok && *out_fits && i < split->column_count; i++)
        if (missing[i]) finish_column(reader->columns[i]);
    split->source->close(source);
    mem_free((void *)batch);
    return ok;
}

/* A query that wants no column takes the first, to know the number of rows. */
static bool take_columns(struct sql_txn *txn, struct cache_reader *reader, const struct cached_split *split,
                         bool *out_fits, struct sql_error *err)
{
    bool *missing = mem_zalloc(split->column_count);
    bool wants_none = memchr(split->wanted, true, split->column_count) == NULL;
    for (size_t i = 0; i < split->column_count; i++) {
        if (!split->wanted[i] && !(wants_none && i == 0)) continue;
        reader->columns[i] = take_column(reader->cache, sql_txn_project(txn), split, i);
        missing[i] = !cache_item_is_listed(&reader->columns[i]->item);
    }
    bool ok = memchr(missing, true, split->column_count) == NULL ||
              fill_columns(txn, reader, split, missing, out_fits, err);
    mem_free(missing);
    return ok;
}

bool column_cache_open(struct sql_txn *txn, const struct cached_split *split, void **out_reader, struct sql_error *err)
{
    struct cache_reader *reader = mem_zalloc(sizeof *reader + split->column_count * sizeof(column_pointer));
    reader->cache = txn->engine->column_cache;
    reader->source = split->source;
    reader->column_count = split->column_count;
    bool fits = split->key.n != 0 && split->column_count != 0;
    bool ok = !fits || take_columns(txn, reader, split, &fits, err);
    if (ok && !fits) {
        release_columns(reader);
        ok = split->source->open(txn, split->description, split->split, split->wanted, &reader->uncached, err);
    }
    if (ok) *out_reader = reader;
    else column_cache_close(reader);
    return ok;
}

bool column_cache_next(void *state, const struct value **columns, size_t *out_count, struct sql_error *err)
{
    struct cache_reader *reader = state;
    if (reader->uncached != NULL) return reader->source->next(reader->uncached, columns, out_count, err);
    *out_count = 0;
    for (size_t i = 0; !reader->ended && i < reader->column_count; i++) {
        if (reader->columns[i] == NULL) continue;
        ASSERT(*out_count == 0 || *out_count == reader->columns[i]->info.rows);
        columns[i] = BUF_ITEMS(reader->columns[i]->values, struct value);
        *out_count = reader->columns[i]->info.rows;
    }
    reader->ended = true;
    return true;
}

void column_cache_close(void *state)
{
    struct cache_reader *reader = state;
    if (reader->uncached != NULL) reader->source->close(reader->uncached);
    release_columns(reader);
    mem_free(reader);
}

/* ---- the cache ---- */

struct column_cache *column_cache_new(size_t bytes_max)
{
    struct column_cache *cache = mem_zalloc(sizeof *cache);
    list_init(&cache->items);
    cache->clock = 1;
    cache->bytes_max = bytes_max;
    return cache;
}

void column_cache_free(struct column_cache *cache)
{
    if (cache == NULL) return;
    while (evict_one(cache, UINT64_MAX)) continue;
    ASSERT(cache->bytes == 0);
    map_deinit(&cache->keyed);
    mem_free(cache);
}

void column_cache_each(const struct column_cache *cache, cached_column_fn *each, void *ctx)
{
    for (struct link *link = list_first(&cache->items); link != NULL; link = list_next(&cache->items, link)) {
        const struct cache_item *item = CONTAINER_OF(link, struct cache_item, link);
        if (item->class->describe != NULL) item->class->describe(item, each, ctx);
    }
}
