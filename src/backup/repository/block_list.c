/* block_list.c - the tree that lists the blocks of one range of a backup.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The hash of an entry decides whether its node ends there, so an unchanged stretch gives the same nodes again. A node has at least
 * two entries, except at the right edge, which bounds the height.
 *
 * An index node lists about 256 blocks, or nodes of the level below. Trees are written and read as streams, so the
 * client's memory follows the number of partitions and not the size of the data. Only the restore of a single bucket
 * holds a list that grows: 16 bytes for each of its blobs. */
#include "backup/repository/block_list.h"

#include "backup/backup_internal.h"
#include "base/hash.h"
#include "base/mem.h"

enum { ROOT_ENTRIES_MAX = 4, NODE_ENTRIES_FACTOR_MAX = 4 };

/* ---- writing ---- */

/* Returns whether the node should end with this entry. */
static bool append(struct block_list_writer *w, unsigned height, struct bytes entry)
{
    uint32_t average = w->run->options.limits.index_entries;
    ASSERT(height <= INDEX_HEIGHT_MAX);
    struct block_list_level *level = &w->levels[height];
    if (level->count++ == 0) buf_put_u8(&level->node, (uint8_t)height);
    buf_put_lp(&level->node, entry);
    w->height = MAX(w->height, height);
    if (level->count < 2) return false;
    return hash64(entry, height) % average == 0 || level->count / NODE_ENTRIES_FACTOR_MAX >= average;
}

/* Nodes are written even if the storage has them: they are few, and a damaged one would hide many blocks. */
static enum status end_node(struct block_list_writer *w, unsigned height, struct error *err)
{
    struct buf entry = {0};
    enum status st = ST_OK;
    for (bool ends = true; st == ST_OK && ends; height++) {
        struct block_list_level *level = &w->levels[height];
        struct block_ref node;
        st = repository_put_block(w->run, PUT_ALWAYS, buf_view(&level->node), &node, &w->run->progress.stored_bytes,
                                  err);
        buf_clear(&level->node);
        level->count = 0;
        buf_clear(&entry);
        block_ref_put(&node, &entry);
        ends = append(w, height + 1, buf_view(&entry));
    }
    buf_deinit(&entry);
    return st;
}

/* Frees `entry`. */
static enum status add_entry(struct block_list_writer *w, struct buf *entry, uint32_t size, struct error *err)
{
    bool ends = append(w, 0, buf_view(entry));
    buf_deinit(entry);
    w->range->blocks++;
    w->range->bytes += size;
    return ends ? end_node(w, 0, err) : ST_OK;
}

enum status block_list_add_block(struct block_list_writer *w, const struct table_block *block, struct error *err)
{
    struct buf entry = {0};
    table_block_put(block, &entry);
    w->range->keys += block->keys;
    return add_entry(w, &entry, block->block.size, err);
}

enum status block_list_add_blocks(struct block_list_writer *w, struct bytes encoded, struct error *err)
{
    enum status st = ST_OK;
    for (struct reader in = reader_of(encoded); st == ST_OK && reader_left(&in) != 0;) {
        struct table_block block = table_block_get(&in);
        st = in.failed ? error_set(err, ST_CORRUPT, "a list of blocks is cut short")
                       : block_list_add_block(w, &block, err);
    }
    return st;
}

enum status block_list_add_chunk(struct block_list_writer *w, const struct chunk_block *chunk, struct error *err)
{
    struct buf entry = {0};
    chunk_block_put(chunk, &entry);
    return add_entry(w, &entry, chunk->block.size, err);
}

enum status block_list_finish(struct block_list_writer *w, struct error *err)
{
    enum status st = ST_OK;
    for (unsigned height = 0; st == ST_OK && height <= w->height; height++)
        if (w->levels[height].count > (height == w->height ? ROOT_ENTRIES_MAX : 0)) st = end_node(w, height, err);
    if (st == ST_OK) buf_put_bytes(&w->range->root, buf_view(&w->levels[w->height].node));
    return st;
}

void block_list_writer_deinit(struct block_list_writer *w)
{
    for (unsigned height = 0; height <= w->height; height++) buf_deinit(&w->levels[height].node);
}

/* ---- reading ---- */

struct block_list_open_node {
    struct buf content; /* empty for the root, which the range holds */
    struct reader entries;
};

static enum status damaged(struct error *err)
{
    return error_set(err, ST_CORRUPT, "the backup is damaged: a list of its blocks can't be decoded");
}

static enum status open_root(struct block_list_cursor *c, struct error *err)
{
    struct reader entries;
    if (!index_node_open(buf_view(&c->range->root), &c->height, &entries)) return damaged(err);
    c->path = mem_zalloc((c->height + 1) * sizeof *c->path);
    c->path[c->height].entries = entries;
    return ST_OK;
}

/* Opens the next node below the one at this height. */
static enum status descend(struct block_list_cursor *c, unsigned height, struct error *err)
{
    struct reader entry = reader_of(reader_lp(&c->path[height].entries));
    struct block_ref ref = block_ref_get(&entry);
    struct block_list_open_node *child = &c->path[height - 1];
    struct reader entries;
    unsigned found;
    if (c->on_node != NULL) c->on_node(c->ctx, &ref);
    buf_clear(&child->content);
    enum status st = repository_get_block(c->run, &ref, &child->content, err);
    if (st != ST_OK) return st;
    if (!index_node_open(buf_view(&child->content), &found, &entries) || found != height - 1) return damaged(err);
    child->entries = entries;
    return ST_OK;
}

/* The lowest height at which entries are left; above the root if there are none. */
static unsigned lowest_unfinished(const struct block_list_cursor *c)
{
    unsigned height = 0;
    while (height <= c->height && reader_left(&c->path[height].entries) == 0) height++;
    return height;
}

static enum status next_entry(struct block_list_cursor *c, struct reader *out, struct error *err)
{
    ASSERT(block_list_has_more(c));
    enum status st = c->path == NULL ? open_root(c, err) : ST_OK;
    if (st != ST_OK) return st;
    unsigned height = lowest_unfinished(c);
    if (height > c->height) return damaged(err);
    for (; st == ST_OK && height != 0; height--) st = descend(c, height, err);
    if (st != ST_OK) return st;
    *out = reader_of(reader_lp(&c->path[0].entries));
    c->taken++;
    return block_list_has_more(c) == (lowest_unfinished(c) <= c->height) ? ST_OK : damaged(err);
}

enum status block_list_next_ref(struct block_list_cursor *c, struct block_ref *out, struct error *err)
{
    struct reader entry;
    enum status st = next_entry(c, &entry, err);
    if (st == ST_OK) *out = block_ref_get(&entry);
    return st;
}

enum status block_list_next_block(struct block_list_cursor *c, struct table_block *out, struct error *err)
{
    struct reader entry;
    enum status st = next_entry(c, &entry, err);
    if (st != ST_OK) return st;
    *out = table_block_get(&entry);
    return reader_done(&entry) ? ST_OK : damaged(err);
}

enum status block_list_next_chunk(struct block_list_cursor *c, struct chunk_block *out, struct error *err)
{
    struct reader entry;
    enum status st = next_entry(c, &entry, err);
    if (st != ST_OK) return st;
    *out = chunk_block_get(&entry);
    return reader_done(&entry) ? ST_OK : damaged(err);
}

void block_list_cursor_deinit(struct block_list_cursor *c)
{
    for (unsigned height = 0; c->path != NULL && height <= c->height; height++) buf_deinit(&c->path[height].content);
    mem_free(c->path);
    c->path = NULL;
}
