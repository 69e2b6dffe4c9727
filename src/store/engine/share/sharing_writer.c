/* sharing_writer.c - writes a shared table: its own file, its links and its map.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/engine/share/sharing_writer.h"

#include "base/buf_array.h"
#include "base/mem.h"

struct sharing_writer {
    struct env *env;
    struct table_file *file;
    const char *path;
    struct block_map map;
    uint64_t mapped_bytes; /* of the table's own file */
    struct buf linked;     /* char *: the path that each link was made from */

    /* The block on offer. Rows that match it are held back until all have, or one does not. */
    struct buf block;
    struct block_cursor expected;
    size_t held_rows;
    struct buf origin; /* the path of its file */
    struct extent extent;
};

struct sharing_writer *sharing_writer_new(struct env *env, struct table_file *file, const char *path,
                                          const struct row_rewrite *rewrite)
{
    struct sharing_writer *w = mem_alloc(sizeof *w);
    *w = (struct sharing_writer){env, file, path, {*rewrite}};
    return w;
}

void sharing_writer_free(struct sharing_writer *w)
{
    if (w == NULL) return;
    for (size_t i = 0; i < w->map.link_count; i++) mem_free(BUF_ITEMS(w->linked, char *)[i]);
    buf_deinit(&w->linked);
    block_map_deinit(&w->map);
    buf_deinit(&w->block);
    block_cursor_deinit(&w->expected);
    buf_deinit(&w->origin);
    mem_free(w);
}

bool sharing_writer_set_stamp(struct sharing_writer *w, uint64_t stamp)
{
    bool has_offer = reader_left(&w->expected.entries) != 0;
    if (w->map.link_count == 0 && !has_offer) w->map.rewrite.stamp = stamp;
    return w->map.rewrite.stamp == stamp;
}

/* Writes the rows that were held back. */
static enum status decline_offer(struct sharing_writer *w, struct error *err)
{
    enum status st = ST_OK;
    if (w->held_rows != 0) block_cursor_begin(&w->expected, buf_view(&w->block), BLOCK_OF_ROWS);
    for (; st == ST_OK && w->held_rows != 0; w->held_rows--) {
        ASSERT(block_cursor_next(&w->expected));
        st = table_file_add(w->file, block_row_key(&w->expected), w->expected.value, err);
    }
    w->expected.entries = (struct reader){0};
    return st;
}

enum status sharing_writer_offer(struct sharing_writer *w, const struct sst_reader *reader, const char *path,
                                 struct error *err)
{
    enum status st = decline_offer(w, err);
    ASSERT(reader->begins_block);
    buf_clear(&w->block);
    buf_put_bytes(&w->block, buf_view(&reader->blocks[DATA_BLOCK]));
    if (st != ST_OK || !block_rewrite(&w->block, &w->map.rewrite) ||
        !stored_table_locate(reader->table, reader->cursors[INDEX_PARTITION].handle, &w->map.rewrite, &w->extent))
        return st;
    w->map.source_table = get_be32(sst_reader_key(reader).p);
    path_of_link(path, w->extent.link, &w->origin);
    block_cursor_begin(&w->expected, buf_view(&w->block), BLOCK_OF_ROWS);
    return ST_OK;
}

/* RocksDB never uses a file's name again, so the name stands for the bytes that were read. 0: the file can't be linked. */
static uint64_t link_origin(struct sharing_writer *w)
{
    const char *origin = (const char *)w->origin.p;
    struct buf path = {0};
    for (uint64_t link = w->map.link_count; link != 0; link--)
        if (strcmp(BUF_ITEMS(w->linked, char *)[link - 1], origin) == 0) return link;
    bool is_linked = w->map.link_count < MAP_LINKS_MAX &&
                     rocks_file_link(origin, path_of_link(w->path, w->map.link_count + 1, &path));
    buf_deinit(&path);
    if (!is_linked) return 0;
    char *kept = mem_strdup(origin);
    buf_put(&w->linked, &kept, sizeof kept);
    return ++w->map.link_count;
}

static void map_own_bytes(struct sharing_writer *w)
{
    uint64_t size = table_file_own_bytes(w->file) - w->mapped_bytes;
    if (size != 0) block_map_add(&w->map, (struct extent){size, 0, w->mapped_bytes, size});
    w->mapped_bytes += size;
}

static enum status accept_offer(struct sharing_writer *w, struct error *err)
{
    w->extent.size = w->block.n + BLOCK_TRAILER_BYTES;
    w->extent.link = link_origin(w);
    if (w->extent.link == 0) return decline_offer(w, err);
    enum status st = table_file_leave_out(w->file, buf_view(&w->block), err);
    map_own_bytes(w);
    block_map_add(&w->map, w->extent);
    w->held_rows = 0;
    return st;
}

enum status sharing_writer_add(struct sharing_writer *w, struct bytes key, struct bytes value, struct error *err)
{
    if (w->map.first_key.n == 0) buf_put_bytes(&w->map.first_key, key);
    if (block_cursor_next(&w->expected) && bytes_equal(key, block_row_key(&w->expected)) &&
        bytes_equal(value, w->expected.value)) {
        w->held_rows++;
        return reader_done(&w->expected.entries) ? accept_offer(w, err) : ST_OK;
    }
    enum status st = decline_offer(w, err);
    return st == ST_OK ? table_file_add(w->file, key, value, err) : st;
}

static enum status write_map(struct sharing_writer *w, struct error *err)
{
    struct env_file *file = NULL;
    struct buf path = {0};
    map_own_bytes(w);
    buf_put_bytes(&w->map.last_key, table_file_last_key(w->file));
    struct bytes map = block_map_finish(&w->map);
    enum status st = env_file_open(w->env, path_of_map(w->path, &path), ENV_CREATE, &file, err);
    if (st == ST_OK) st = env_file_write(file, 0, map.p, map.n, err);
    if (st == ST_OK) st = env_file_sync(file, err);
    env_file_close(file);
    buf_deinit(&path);
    return st;
}

enum status sharing_writer_finish(struct sharing_writer *w, struct error *err)
{
    enum status st = decline_offer(w, err);
    if (st == ST_OK) st = table_file_finish(w->file, err);
    return st == ST_OK && w->map.link_count != 0 ? write_map(w, err) : st;
}
