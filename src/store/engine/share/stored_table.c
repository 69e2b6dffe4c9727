/* stored_table.c - reads a table, and puts the blocks that a shared one has left out in their places.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A rewritten block gets a new checksum, so those of the original and of the map are checked here. */
#include "store/engine/share/stored_table.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"

#define PREFETCH_BYTES_MIN (128u << 10) /* of a read that is worth announcing to the kernel */

struct stored_table {
    char *path;
    struct rocks_file *own;
    struct rocks_file *map_file; /* NULL: it is not shared, and `map` has only its sizes */
    struct rocks_file **links;
    struct block_map map;
};

const char *path_of_link(const char *table, uint64_t link, struct buf *out)
{
    buf_clear(out);
    buf_put_bytes(out, bytes_str(table));
    if (link != 0) buf_printf(out, ".%" PRIu64, link);
    buf_put_u8(out, 0);
    return (const char *)out->p;
}

const char *path_of_map(const char *table, struct buf *out)
{
    buf_clear(out);
    buf_put_bytes(out, bytes_str(table));
    buf_put(out, MAP_SUFFIX, sizeof MAP_SUFFIX);
    return (const char *)out->p;
}

static char *damaged(const struct stored_table *table, const char *part)
{
    char text[1024];
    snprintf(text, sizeof text, CORRUPTION "%s of the shared table %s is damaged", part, table->path);
    char *error = strdup(text);
    ASSERT(error != NULL);
    return error;
}

static char *read_block(const struct stored_table *table, struct rocks_file *file, uint64_t offset, size_t size,
                        struct buf *out)
{
    uint8_t *sealed = mem_alloc(size + 1);
    char *error = rocks_file_read(file, offset, size, sealed);
    if (error == NULL && !block_unpack(bytes_of(sealed, size), out))
        error = damaged(table, file == table->map_file ? "the map" : "a linked block");
    mem_free(sealed);
    return error;
}

/* ---- opening ---- */

static char *read_summary(struct stored_table *table, uint64_t map_size)
{
    struct buf summary = {0};
    uint32_t size;
    if (map_size < sizeof size) return damaged(table, "the map");
    uint64_t end = map_size - sizeof size;
    char *error = rocks_file_read(table->map_file, end, sizeof size, &size);
    if (error == NULL)
        error = size <= end ? read_block(table, table->map_file, end - size, size, &summary)
                            : damaged(table, "the map");
    if (error == NULL && !block_map_decode(buf_view(&summary), &table->map)) error = damaged(table, "the map");
    buf_deinit(&summary);
    return error;
}

static char *open_companions(struct stored_table *table)
{
    struct buf path = {0};
    uint64_t size;
    char *error = rocks_file_open(path_of_map(table->path, &path), &table->map_file, &size);
    if (error == NULL) error = read_summary(table, size);
    if (error == NULL) table->links = mem_zalloc((table->map.link_count + 1) * sizeof(struct rocks_file *));
    for (uint64_t i = 0; error == NULL && i < table->map.link_count; i++)
        error = rocks_file_open(path_of_link(table->path, i + 1, &path), &table->links[i], &size);
    buf_deinit(&path);
    return error;
}

char *stored_table_open(const char *path, struct stored_table **out)
{
    struct stored_table *table = mem_zalloc(sizeof *table);
    table->path = mem_strdup(path);
    char *error = rocks_file_open(path, &table->own, &table->map.size);
    table->map.stored_bytes = table->map.size;
    if (error == NULL && rocks_is_shared_table(path)) error = open_companions(table);
    if (error == NULL) *out = table;
    else stored_table_close(table);
    return error;
}

void stored_table_close(struct stored_table *table)
{
    if (table == NULL) return;
    for (uint64_t i = 0; table->links != NULL && i < table->map.link_count; i++) rocks_file_close(table->links[i]);
    rocks_file_close(table->map_file);
    rocks_file_close(table->own);
    block_map_deinit(&table->map);
    mem_free(table->links);
    mem_free(table->path);
    mem_free(table);
}

struct stored_table_facts stored_table_facts_of(const struct stored_table *table)
{
    const struct block_map *map = &table->map;
    return (struct stored_table_facts){
        map->size,
        map->stored_bytes,
        map->source_table,
        {(const char *)map->first_key.p, (const char *)map->last_key.p, map->first_key.n, map->last_key.n}};
}

/* ---- going through extents ---- */

struct walk {
    const struct stored_table *table;
    uint64_t offset, end; /* what is left of the range */
    struct buf page;
    struct reader extents;
    uint64_t extent_end;
    char *error;

    struct extent extent;
    struct rocks_file *file;
    uint64_t skipped, taken; /* of the extent's bytes: those before the range, and those in it */
};

static void read_page(struct walk *w)
{
    struct map_page pages[2];
    block_map_find(&w->table->map, w->offset, pages);
    w->error = read_block(w->table, w->table->map_file, pages[0].map_end, pages[1].map_end - pages[0].map_end,
                          &w->page);
    if (w->error == NULL) w->extents = reader_of(buf_view(&w->page));
    w->extent_end = pages[0].table_end;
}

static bool walk_next(struct walk *w)
{
    if (w->error != NULL || w->offset >= w->end) return false;
    if (reader_left(&w->extents) == 0) read_page(w);
    while (w->error == NULL && w->extent_end <= w->offset) {
        if (!extent_get(&w->extents, &w->extent) || w->extent.link > w->table->map.link_count)
            w->error = damaged(w->table, "the map");
        w->extent_end += w->extent.size;
    }
    if (w->error != NULL) return false;
    w->file = w->extent.link != 0 ? w->table->links[w->extent.link - 1] : w->table->own;
    w->skipped = w->extent.size - (w->extent_end - w->offset);
    w->taken = MIN(w->extent_end, w->end) - w->offset;
    w->offset += w->taken;
    return true;
}

static char *walk_end(struct walk *w)
{
    buf_deinit(&w->page);
    return w->error;
}

/* What has to be read from w->file. */
static struct block_handle stored_part(const struct walk *w)
{
    return w->extent.link != 0 ? (struct block_handle){w->extent.offset, w->extent.stored_size}
                               : (struct block_handle){w->extent.offset + w->skipped, w->taken};
}

static char *read_extent(const struct walk *w, struct buf *block, uint8_t *out)
{
    struct block_handle part = stored_part(w);
    if (w->extent.link == 0) return rocks_file_read(w->file, part.offset, part.size, out);
    char *error = read_block(w->table, w->file, part.offset, part.size, block);
    if (error != NULL) return error;
    if (!block_rewrite(block, &w->table->map.rewrite) || block->n + BLOCK_TRAILER_BYTES != w->extent.size)
        return damaged(w->table, "a linked block");
    block_seal(block, 0, STORED_PLAIN);
    memcpy(out, block->p + w->skipped, w->taken);
    return NULL;
}

char *stored_table_read(const struct stored_table *table, uint64_t offset, size_t size, void *out)
{
    struct walk w = {table, offset, offset + size};
    struct buf block = {0};
    ASSERT(offset <= table->map.size && size <= table->map.size - offset);
    if (table->map_file == NULL) return rocks_file_read(table->own, offset, size, out);
    if (size >= PREFETCH_BYTES_MIN) stored_table_prefetch(table, offset, size);
    for (uint8_t *to = out; walk_next(&w); to += w.taken) w.error = read_extent(&w, &block, to);
    buf_deinit(&block);
    return walk_end(&w);
}

void stored_table_prefetch(const struct stored_table *table, uint64_t offset, size_t size)
{
    struct walk w = {table, offset, MIN(offset + size, table->map.size)};
    struct rocks_file *file = NULL;
    struct block_handle stretch = {0};
    ASSERT(table->map_file != NULL);
    while (walk_next(&w)) {
        struct block_handle part = stored_part(&w);
        if (w.file == file && part.offset == stretch.offset + stretch.size) {
            stretch.size += part.size;
            continue;
        }
        if (file != NULL) rocks_file_prefetch(file, stretch.offset, stretch.size);
        file = w.file;
        stretch = part;
    }
    if (file != NULL) rocks_file_prefetch(file, stretch.offset, stretch.size);
    free(walk_end(&w)); /* the read will meet it again */
}

bool stored_table_locate(const struct stored_table *table, struct block_handle block, const struct row_rewrite *rewrite,
                         struct extent *out)
{
    const struct row_rewrite *earlier = &table->map.rewrite;
    uint64_t size = block.size + BLOCK_TRAILER_BYTES;
    *out = (struct extent){.offset = block.offset, .stored_size = size};
    if (table->map_file == NULL) return true;
    struct walk w = {table, block.offset, block.offset + size};
    bool found = walk_next(&w) && w.taken == size;
    *out = (struct extent){
        .link = w.extent.link, .offset = stored_part(&w).offset, .stored_size = stored_part(&w).size};
    free(walk_end(&w));
    return found && (earlier->stamp == 0 || (rewrite->stamp != 0 && rewrite->stamp_at == earlier->stamp_at));
}
