/* column_cache.h - a node's memory for columns: those of files' splits, the segments of tables, and the lists of terms.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    keeps items within one budget, and drops the least recently used to make room. It also stands before another
 *             split source: each column of a split is read when a query first wants it. A split that does not fit is read
 *             without the cache. storage/segments/segment_cache.h has the items of tables.
 *             The cache has a *part* for the items that all shards share, and one for each shard's own. Each has its own lock and
 *             keys, and a struct column_cache is one of them. The budget is that of all parts together.
 * Ownership:  all projects share the cache, so each key names a project or a table's id.
 *             An item is freed once it is neither listed nor held.
 * Threading:  any shard. Any of them may drop an item that nobody holds, at any moment and in any part.
 * Invariants: a split is never invalidated. Its key names one version of the rows, so a change leads to other keys. */
#ifndef CAIRN_SQL_FILES_COLUMN_CACHE_H
#define CAIRN_SQL_FILES_COLUMN_CACHE_H

#include "base/list.h"
#include "sql/plan/split_source.h"

struct column_cache;

struct column_cache *column_cache_new(size_t bytes_max, size_t shard_count); /* returns the shared part */
void column_cache_free(struct column_cache *shared); /* after all readers are closed; NULL is fine */
struct column_cache *column_cache_of_shard(struct column_cache *cache, size_t shard);
struct column_cache *column_cache_shared(struct column_cache *cache);
/* Makes several calls one step, and guards what shared items contain. The lock is a mutex (env/mutex.h). */
void column_cache_lock(struct column_cache *shared);
void column_cache_unlock(struct column_cache *shared);

size_t column_cache_bytes(const struct column_cache *cache); /* of all parts */
/* Drops a bounded number of items. True: more are due, so call it again soon. */
bool column_cache_set_limit(struct column_cache *cache, size_t bytes_max);

/* One column of one split or segment. */
struct cached_column_info {
    const char *title;
    size_t column;
    uint64_t rows, bytes, hits;
    uint32_t project;
};
typedef void cached_column_fn(void *ctx, const struct cached_column_info *info);
void column_cache_each(struct column_cache *cache, cached_column_fn *each, void *ctx); /* `each` must not block */

/* ---- items ---- */

struct cache_item;
/* These run under the lock of the item's part. */
struct cache_item_class {
    void (*describe)(const struct cache_item *item, cached_column_fn *each, void *ctx); /* may be NULL */
    void (*unlisted)(struct cache_item *item);                                          /* may be NULL */
    void (*free)(struct cache_item *item);
};

/* The maker sets the first four fields, and holds the item. */
struct cache_item {
    const struct cache_item_class *class;
    struct column_cache *cache;
    struct bytes key; /* empty: it is not found by a key */
    size_t holders;
    struct link link; /* while it is listed */
    _Atomic bool is_listed;
    _Atomic size_t bytes;
    uint64_t used_at; /* by column_cache_clock */
};

struct cache_item *cache_item_find(struct column_cache *cache, struct bytes key); /* holds it; or NULL */
void cache_item_hold(struct cache_item *item);
void cache_item_release(struct cache_item *item); /* NULL is fine */
void cache_item_list(struct cache_item *item);    /* does nothing if another has its key */
void cache_item_unlist(struct cache_item *item);
static inline bool cache_item_is_listed(const struct cache_item *item) { return item->is_listed; }
/* Counts its new size. To keep the budget, it drops items that nobody holds and that were last used before a time. False if
 * that was not enough. */
bool cache_item_resize(struct cache_item *item, size_t bytes, uint64_t used_before);
/* Above the time of all uses so far, and above all earlier results. */
uint64_t column_cache_clock(struct column_cache *cache);

/* ---- splits ---- */

struct cached_split {
    const struct split_source *source;
    struct bytes description, split; /* for the source's `open` */
    struct bytes key;                /* empty: the cache is passed by */
    const char *title;               /* for people */
    size_t column_count;
    const bool *wanted;
};

bool column_cache_open(struct sql_runtime *runtime, const struct cached_split *split, void **out_reader,
                       struct sql_error *err);
bool column_cache_next(void *state, const struct value **columns, size_t *out_count, struct sql_error *err);
void column_cache_close(void *state);

#endif
