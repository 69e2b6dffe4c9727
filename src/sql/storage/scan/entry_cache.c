/* entry_cache.c - pages of index entries in memory.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/scan/entry_cache.h"

#include "sql/storage/storage_internal.h"

enum { PAGE_ENTRIES = 128, PAGES_MAX = 1 << 14 /* of a group, so that inserting one moves little */ };

/* All entries of a range. */
struct cached_page {
    struct data_range range;
    struct data_row *entries;
    size_t count;
};

/* In rising order, and apart. */
struct cached_pages {
    struct cached_page *items;
    size_t count;
};

void entry_cache_clear(struct entry_cache *cache)
{
    if (cache->counted != 0) exec_memory_set(&cache->memory, MEMORY_SPILLABLE, &cache->counted, 0);
    bytes_map_deinit(&cache->groups);
    arena_deinit(&cache->arena);
    *cache = (struct entry_cache){0};
}

static struct bytes keep(struct entry_cache *cache, struct bytes text)
{
    cache->bytes += text.n + sizeof(struct data_row); /* about what points at it */
    return arena_bytes(&cache->arena, text);
}

static struct cached_pages *pages_of(struct entry_cache *cache, const struct entry_group *group)
{
    struct cached_pages *pages = bytes_map_get(&cache->groups, group->range.lo);
    cache->memory.budget = sql_txn_budget(group->txn);
    cache->memory.bytes_max = group->txn->settings->query.memory_bytes_max;
    exec_memory_set(&cache->memory, MEMORY_SPILLABLE, &cache->counted, cache->bytes);
    if (exec_memory_is_short(&cache->memory, cache->bytes) || (pages != NULL && pages->count >= PAGES_MAX))
        entry_cache_clear(cache);
    else if (pages != NULL) return pages;
    pages = ARENA_NEW(&cache->arena, struct cached_pages);
    bytes_map_add(&cache->groups, keep(cache, group->range.lo), pages);
    return pages;
}

/* Reads a page from one end of a gap between pages, and inserts it at this position. */
static bool load_page(struct entry_cache *cache, const struct entry_group *group, struct data_range gap, bool backward,
                      struct cached_pages *pages, size_t position, struct sql_error *err)
{
    struct sql_txn *txn = group->txn;
    struct data_row read[PAGE_ENTRIES];
    struct cached_page page = {0};
    struct data_cursor *scan = data_scan(
        txn->data, group->table, gap, storage_read_flags(&txn->runtime, group->flags | (backward ? DATA_REVERSE : 0u)),
        PAGE_ENTRIES);
    bool ok = true;
    for (size_t count = 1; ok && count != 0 && page.count < PAGE_ENTRIES;) {
        const struct data_row *rows;
        ok = sql_txn_ok(txn, data_next(scan, &rows, &count, &txn->data_error), err);
        for (size_t i = 0; ok && i < count && page.count < PAGE_ENTRIES; i++)
            read[page.count++] = (struct data_row){keep(cache, rows[i].key), keep(cache, rows[i].value),
                                                   rows[i].version};
    }
    data_cursor_close(scan);
    if (!ok) return false;
    page.range = (struct data_range){keep(cache, gap.lo), keep(cache, gap.hi)};
    if (page.count == PAGE_ENTRIES && backward) page.range.lo = read[PAGE_ENTRIES - 1].key;
    else if (page.count == PAGE_ENTRIES) page.range.hi = read[--page.count].key;
    page.entries = ARENA_ARRAY(&cache->arena, struct data_row, page.count);
    for (size_t i = 0; i < page.count; i++) page.entries[i] = read[backward ? page.count - 1 - i : i];
    pages->items = arena_grow(&cache->arena, pages->items, pages->count, sizeof page);
    memmove(pages->items + position + 1, pages->items + position, (pages->count++ - position) * sizeof page);
    pages->items[position] = page;
    return true;
}

/* Reads on both sides of a key that no page has, as the next searches may go either way. */
static bool find_page(struct entry_cache *cache, const struct entry_group *group, struct cached_pages *pages,
                      struct bytes key, struct cached_page *out, struct sql_error *err)
{
    size_t at = 0; /* the first page that ends above the key */
    for (size_t end = pages->count; at < end;) {
        size_t middle = at + (end - at) / 2;
        if (bytes_compare(pages->items[middle].range.hi, key) <= 0) at = middle + 1;
        else end = middle;
    }
    struct data_range before = {at > 0 ? pages->items[at - 1].range.hi : group->range.lo, key};
    struct data_range after = {key, at < pages->count ? pages->items[at].range.lo : group->range.hi};
    if (at == pages->count || bytes_compare(key, after.hi) < 0) {
        if (!bytes_equal(before.lo, key) && !load_page(cache, group, before, true, pages, at++, err)) return false;
        if (!load_page(cache, group, after, false, pages, at, err)) return false;
    }
    *out = pages->items[at];
    return true;
}

static size_t count_below(const struct cached_page *page, struct bytes key)
{
    size_t count = 0;
    for (size_t end = page->count; count < end;) {
        size_t middle = count + (end - count) / 2;
        if (bytes_compare(page->entries[middle].key, key) < 0) count = middle + 1;
        else end = middle;
    }
    return count;
}

bool entry_cache_read(struct entry_cache *cache, const struct entry_group *group, struct data_range range,
                      const struct data_row **out_entries, size_t *out_count, struct sql_error *err)
{
    struct cached_pages *pages = pages_of(cache, group);
    ASSERT(bytes_compare(group->range.lo, range.lo) <= 0 && bytes_compare(range.hi, group->range.hi) <= 0);
    *out_count = 0;
    for (struct cached_page page; *out_count == 0 && bytes_compare(range.lo, range.hi) < 0; range.lo = page.range.hi) {
        if (!find_page(cache, group, pages, range.lo, &page, err)) return false;
        size_t first = count_below(&page, range.lo);
        *out_count = count_below(&page, range.hi) - first;
        if (*out_count != 0) *out_entries = page.entries + first;
    }
    return true;
}
