/* column_cache.c - items in memory, evicted by last use; the columns of splits as such items.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A thread may take the lock of a shard's part while it holds that of the shared part, and never the other way round. */
#include "sql/files/column_cache.h"

#include <stdatomic.h>

#include "base/hash.h"
#include "base/mem.h"
#include "env/mutex.h"
#include "sql/catalog/txn/engine.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/runtime.h"

struct column_cache {
    struct whole_cache *whole;
    struct mutex *lock;
    struct map keyed;  /* listed items, by the hash of their keys */
    struct list items; /* all listed ones, the least recently used first */
};

struct whole_cache {
    _Atomic size_t bytes, bytes_max;
    _Atomic uint64_t
        clock; /* a use only reads it, so that shards which use their own items write to no common memory */
    size_t part_count;
    struct column_cache parts[]; /* the shared one, and then those of the shards */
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
    if (item->holders != 0 || item->is_listed) return;
    item->cache->whole->bytes -= item->bytes;
    item->class->free(item);
}

static void note_use(struct cache_item *item)
{
    item->used_at = item->cache->whole->clock;
    if (item->is_listed) link_remove(&item->link);
    list_push_back(&item->cache->items, &item->link);
}

void cache_item_hold(struct cache_item *item)
{
    mutex_lock(item->cache->lock);
    item->holders++;
    if (item->is_listed) note_use(item);
    mutex_unlock(item->cache->lock);
}

struct cache_item *cache_item_find(struct column_cache *cache, struct bytes key)
{
    uint64_t hash = hash64(key, 0);
    mutex_lock(cache->lock);
    struct cache_item *item = map_get(&cache->keyed, hash);
    if (item != NULL && !bytes_equal(item->key, key)) item = NULL;
    if (item != NULL) cache_item_hold(item);
    mutex_unlock(cache->lock);
    return item;
}

void cache_item_release(struct cache_item *item)
{
    if (item == NULL) return;
    struct mutex *lock = item->cache->lock;
    mutex_lock(lock);
    ASSERT(item->holders != 0);
    item->holders--;
    free_if_unused(item);
    mutex_unlock(lock);
}

void cache_item_list(struct cache_item *item)
{
    struct column_cache *cache = item->cache;
    uint64_t hash = item->key.n != 0 ? hash64(item->key, 0) : 0;
    mutex_lock(cache->lock);
    ASSERT(!item->is_listed);
    if (item->key.n == 0 || map_get(&cache->keyed, hash) == NULL) {
        if (item->key.n != 0) map_set(&cache->keyed, hash, item);
        note_use(item);
        item->is_listed = true;
    }
    mutex_unlock(cache->lock);
}

void cache_item_unlist(struct cache_item *item)
{
    struct column_cache *cache = item->cache;
    mutex_lock(cache->lock);
    if (item->is_listed) {
        link_remove(&item->link);
        item->is_listed = false;
        if (item->key.n != 0) map_remove(&cache->keyed, hash64(item->key, 0));
        if (item->class->unlisted != NULL) item->class->unlisted(item);
        free_if_unused(item);
    }
    mutex_unlock(cache->lock);
}

/* The part's least recently used item that nobody holds, if that was used before the time. The part is locked. */
static struct cache_item *find_victim(const struct column_cache *part, uint64_t used_before)
{
    for (struct link *link = list_first(&part->items); link != NULL; link = list_next(&part->items, link)) {
        struct cache_item *item = CONTAINER_OF(link, struct cache_item, link);
        if (item->used_at >= used_before) break;
        if (item->holders == 0) return item;
    }
    return NULL;
}

/* False if there is no victim. The one that it has chosen may be used before it is dropped, and then stays. */
static bool evict_one(struct whole_cache *whole, uint64_t used_before)
{
    struct column_cache *oldest = NULL;
    for (struct column_cache *part = whole->parts; part < whole->parts + whole->part_count; part++) {
        mutex_lock(part->lock);
        const struct cache_item *item = find_victim(part, used_before);
        if (item != NULL) {
            used_before = item->used_at;
            oldest = part;
        }
        mutex_unlock(part->lock);
    }
    if (oldest == NULL) return false;
    mutex_lock(oldest->lock);
    struct cache_item *victim = find_victim(oldest, used_before + 1);
    if (victim != NULL) cache_item_unlist(victim);
    mutex_unlock(oldest->lock);
    return true;
}

bool cache_item_resize(struct cache_item *item, size_t bytes, uint64_t used_before)
{
    struct whole_cache *whole = item->cache->whole;
    if (bytes == item->bytes) return true;
    size_t bytes_before = atomic_exchange(&item->bytes, bytes);
    whole->bytes += bytes - bytes_before;
    whole->clock++;
    while (bytes > bytes_before && whole->bytes > whole->bytes_max)
        if (!evict_one(whole, used_before)) return false;
    return true;
}

bool column_cache_set_limit(struct column_cache *cache, size_t bytes_max)
{
    enum { STEP_ITEMS = 16 };
    cache->whole->bytes_max = bytes_max;
    for (unsigned i = 0; i < STEP_ITEMS; i++)
        if (cache->whole->bytes <= bytes_max || !evict_one(cache->whole, UINT64_MAX)) return false;
    return true;
}

size_t column_cache_bytes(const struct column_cache *cache) { return cache->whole->bytes; }
uint64_t column_cache_clock(struct column_cache *cache) { return ++cache->whole->clock; }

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
        column_cache_lock(cache);
        column->info.hits++;
        column_cache_unlock(cache);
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

static bool fill_columns(struct sql_runtime *runtime, struct cache_reader *reader, const struct cached_split *split,
                         const bool *missing, bool *out_fits, struct sql_error *err)
{
    void *source;
    if (!split->source->open(runtime, split->description, split->split, missing, &source, err)) return false;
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
static bool take_columns(struct sql_runtime *runtime, struct cache_reader *reader, const struct cached_split *split,
                         bool *out_fits, struct sql_error *err)
{
    bool *missing = mem_zalloc(split->column_count);
    bool wants_none = memchr(split->wanted, true, split->column_count) == NULL;
    for (size_t i = 0; i < split->column_count; i++) {
        if (!split->wanted[i] && !(wants_none && i == 0)) continue;
        reader->columns[i] = take_column(reader->cache, runtime_project(runtime), split, i);
        missing[i] = !cache_item_is_listed(&reader->columns[i]->item);
    }
    bool ok = memchr(missing, true, split->column_count) == NULL ||
              fill_columns(runtime, reader, split, missing, out_fits, err);
    mem_free(missing);
    return ok;
}

bool column_cache_open(struct sql_runtime *runtime, const struct cached_split *split, void **out_reader,
                       struct sql_error *err)
{
    struct cache_reader *reader = mem_zalloc(sizeof *reader + split->column_count * sizeof(column_pointer));
    reader->cache = column_cache_shared(runtime->engine->column_cache);
    reader->source = split->source;
    reader->column_count = split->column_count;
    bool fits = split->key.n != 0 && split->column_count != 0;
    bool ok = !fits || take_columns(runtime, reader, split, &fits, err);
    if (ok && !fits) {
        release_columns(reader);
        ok = split->source->open(runtime, split->description, split->split, split->wanted, &reader->uncached, err);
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

struct column_cache *column_cache_new(size_t bytes_max, size_t shard_count)
{
    struct whole_cache *whole = mem_zalloc(sizeof *whole + (1 + shard_count) * sizeof *whole->parts);
    whole->bytes_max = bytes_max;
    whole->part_count = 1 + shard_count;
    for (struct column_cache *part = whole->parts; part < whole->parts + whole->part_count; part++) {
        *part = (struct column_cache){whole, mutex_new()};
        list_init(&part->items);
    }
    return whole->parts;
}

void column_cache_free(struct column_cache *shared)
{
    if (shared == NULL) return;
    struct whole_cache *whole = shared->whole;
    while (evict_one(whole, UINT64_MAX)) continue;
    ASSERT(whole->bytes == 0);
    for (struct column_cache *part = whole->parts; part < whole->parts + whole->part_count; part++) {
        map_deinit(&part->keyed);
        mutex_free(part->lock);
    }
    mem_free(whole);
}

struct column_cache *column_cache_of_shard(struct column_cache *cache, size_t shard)
{
    ASSERT(1 + shard < cache->whole->part_count);
    return &cache->whole->parts[1 + shard];
}

struct column_cache *column_cache_shared(struct column_cache *cache) { return cache->whole->parts; }

void column_cache_lock(struct column_cache *shared)
{
    ASSERT(shared == shared->whole->parts);
    mutex_lock(shared->lock);
}

void column_cache_unlock(struct column_cache *shared) { mutex_unlock(shared->lock); }

void column_cache_each(struct column_cache *cache, cached_column_fn *each, void *ctx)
{
    struct column_cache *shared = column_cache_shared(cache);
    column_cache_lock(shared);
    for (struct link *link = list_first(&shared->items); link != NULL; link = list_next(&shared->items, link)) {
        const struct cache_item *item = CONTAINER_OF(link, struct cache_item, link);
        if (item->class->describe != NULL) item->class->describe(item, each, ctx);
    }
    column_cache_unlock(shared);
}
