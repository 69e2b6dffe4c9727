/* block_map.c - encodes and decodes the maps of shared tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Only the summary stays in memory: 16 bytes for half a MiB of rows. */
#include "store/engine/share/block_map.h"

#include "base/buf_array.h"

enum { FORMAT = 1, PAGE_EXTENTS = 128 };
_Static_assert(PAGE_EXTENTS * 4 * VARINT_MAX + BLOCK_TRAILER_BYTES <= MAP_PAGE_BYTES_MAX, "a full page can be read");

void block_map_deinit(struct block_map *map)
{
    buf_deinit(&map->first_key);
    buf_deinit(&map->last_key);
    buf_deinit(&map->pages);
    buf_deinit(&map->file);
}

static size_t count_pages(const struct block_map *map) { return BUF_COUNT(map->pages, struct map_page); }

static struct map_page page_before(const struct block_map *map, size_t index)
{
    return index != 0 ? BUF_ITEMS(map->pages, struct map_page)[index - 1] : (struct map_page){0};
}

/* ---- writing ---- */

static void end_page(struct block_map *map)
{
    block_seal(&map->file, page_before(map, count_pages(map)).map_end, STORED_PLAIN);
    buf_put(&map->pages, &(struct map_page){map->size, map->file.n}, sizeof(struct map_page));
    map->open_extents = 0;
}

void block_map_add(struct block_map *map, struct extent extent)
{
    ASSERT(extent.size != 0 && extent.link <= map->link_count);
    buf_put_varint(&map->file, extent.size);
    buf_put_varint(&map->file, extent.link);
    buf_put_varint(&map->file, extent.offset);
    buf_put_varint(&map->file, extent.stored_size);
    map->size += extent.size;
    map->stored_bytes += extent.stored_size;
    if (++map->open_extents == PAGE_EXTENTS) end_page(map);
}

struct bytes block_map_finish(struct block_map *map)
{
    if (map->open_extents != 0) end_page(map);
    size_t summary_at = map->file.n;
    const uint64_t numbers[] = {
        FORMAT,          map->rewrite.table, map->rewrite.stamp_at, map->rewrite.stamp, map->source_table,
        map->link_count, map->stored_bytes};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(&map->file, numbers[i]);
    buf_put_lp(&map->file, buf_view(&map->first_key));
    buf_put_lp(&map->file, buf_view(&map->last_key));
    for (size_t i = 0; i < count_pages(map); i++) {
        buf_put_varint(&map->file, page_before(map, i + 1).table_end - page_before(map, i).table_end);
        buf_put_varint(&map->file, page_before(map, i + 1).map_end - page_before(map, i).map_end);
    }
    block_seal(&map->file, summary_at, STORED_PLAIN);
    buf_put_u32(&map->file, (uint32_t)(map->file.n - summary_at));
    return buf_view(&map->file);
}

/* ---- reading ---- */

bool extent_get(struct reader *page, struct extent *out)
{
    out->size = reader_varint(page);
    out->link = reader_varint(page);
    out->offset = reader_varint(page);
    out->stored_size = reader_varint(page);
    return !page->failed && (out->link != 0 ? out->stored_size <= BLOCK_READ_BYTES_MAX : out->stored_size == out->size);
}

bool block_map_decode(struct bytes summary, struct block_map *map)
{
    struct reader in = reader_of(summary);
    struct map_page page = {0};
    if (reader_varint(&in) != FORMAT) return false;
    map->rewrite.table = (uint32_t)reader_varint(&in);
    map->rewrite.stamp_at = (uint32_t)reader_varint(&in);
    map->rewrite.stamp = reader_varint(&in);
    map->source_table = (uint32_t)reader_varint(&in);
    map->link_count = reader_varint(&in);
    map->stored_bytes = reader_varint(&in);
    buf_put_bytes(&map->first_key, reader_lp(&in));
    buf_put_bytes(&map->last_key, reader_lp(&in));
    while (reader_left(&in) != 0) {
        uint64_t table_bytes = reader_varint(&in), map_bytes = reader_varint(&in);
        if (table_bytes == 0 || table_bytes > UINT64_MAX - page.table_end || map_bytes > MAP_PAGE_BYTES_MAX)
            return false;
        page = (struct map_page){page.table_end + table_bytes, page.map_end + map_bytes};
        buf_put(&map->pages, &page, sizeof page);
    }
    map->size = page.table_end;
    return reader_done(&in) && map->size != 0 && map->link_count <= MAP_LINKS_MAX;
}

void block_map_find(const struct block_map *map, uint64_t offset, struct map_page out[2])
{
    size_t low = 0, high = count_pages(map) - 1;
    ASSERT(offset < map->size);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (page_before(map, middle + 1).table_end <= offset) low = middle + 1;
        else high = middle;
    }
    out[0] = page_before(map, low);
    out[1] = page_before(map, low + 1);
}
