/* sst_reader.c - reads the table files that RocksDB writes with this engine's options, and those of table_file.c.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The key of an index entry is at or above all keys below that entry. */
#include "store/engine/share/sst_reader.h"

#include <stdlib.h>

enum { FOOTER_BYTES = 1 + TABLE_HANDLES_BYTES + 4 + 8, AHEAD_BYTES = 128 << 10 };

static bool check(struct sst_reader *r, bool holds)
{
    if (!holds) r->has_failed = true;
    return !r->has_failed;
}

static bool check_no_error(struct sst_reader *r, char *error)
{
    bool is_none = error == NULL;
    free(error);
    return check(r, is_none);
}

/* The result is in the window. It is empty after a failure. */
static struct bytes read_bytes(struct sst_reader *r, uint64_t offset, uint64_t size, uint64_t ahead)
{
    uint64_t end = stored_table_facts_of(r->table).size;
    if (!check(r, size != 0 && size <= BLOCK_READ_BYTES_MAX && size <= end && offset <= end - size))
        return BYTES_LIT("");
    if (offset < r->window_at || offset + size > r->window_at + r->window.n) {
        size_t length = MIN(MAX(size, ahead), end - offset);
        buf_clear(&r->window);
        r->window_at = offset;
        if (!check_no_error(r, stored_table_read(r->table, offset, length, buf_extend(&r->window, length))))
            return BYTES_LIT("");
    }
    return bytes_of(r->window.p + (offset - r->window_at), size);
}

static bool read_block(struct sst_reader *r, struct block_handle at, uint64_t ahead, struct buf *out)
{
    return check(r, block_unpack(read_bytes(r, at.offset, at.size + BLOCK_TRAILER_BYTES, ahead), out));
}

/* ---- opening ---- */

/* In the meta index, or among the properties. Empty: it has no such entry. */
static struct reader find_named(struct sst_reader *r, struct bytes block, const char *name)
{
    struct block_cursor c = {0};
    struct bytes value = BYTES_LIT("");
    for (block_cursor_begin(&c, block, BLOCK_OF_VALUES); block_cursor_next(&c);)
        if (bytes_equal(buf_view(&c.key), bytes_str(name))) value = c.value;
    check(r, !c.entries.failed);
    block_cursor_deinit(&c);
    return reader_of(value);
}

/* All that are asked for here are below 128, and so are their first byte in any encoding. */
static uint8_t property(struct sst_reader *r, struct bytes properties, const char *name)
{
    struct reader value = find_named(r, properties, name);
    return reader_u8(&value);
}

/* Earlier releases let RocksDB write a sequence number into an ingested file, whose checksum is that with 0 there. */
static void read_properties(struct sst_reader *r, struct block_handle at)
{
    struct buf properties = {0};
    struct bytes sealed = read_bytes(r, at.offset, at.size + BLOCK_TRAILER_BYTES, 0);
    struct reader sequence = find_named(r, bytes_of(sealed.p, MIN(sealed.n, at.size)),
                                        "rocksdb.external_sst_file.global_seqno");
    if (reader_left(&sequence) != 0) memset(r->window.p + (sequence.p - r->window.p), 0, reader_left(&sequence));
    if (check(r, block_unpack(sealed, &properties))) {
        struct bytes all = buf_view(&properties);
        r->index_kind = property(r, all, "rocksdb.index.value.is.delta.encoded") != 0 ? BLOCK_OF_HANDLE_DELTAS
                                                                                      : BLOCK_OF_HANDLES;
        r->index_tag_bytes = property(r, all, "rocksdb.index.key.is.user.key") != 0 ? 0 : KEY_TAG_BYTES;
        check(r, property(r, all, "rocksdb.block.based.table.index.type") == INDEX_TWO_LEVELS ||
                     property(r, all, "rocksdb.num.data.blocks") == 0);
    }
    buf_deinit(&properties);
}

static void enter(struct sst_reader *r, int level, struct block_handle at)
{
    if (!read_block(r, at, level == DATA_BLOCK ? AHEAD_BYTES : 0, &r->blocks[level])) return;
    block_cursor_begin(&r->cursors[level], buf_view(&r->blocks[level]),
                       level == DATA_BLOCK ? BLOCK_OF_ROWS : r->index_kind);
}

void sst_reader_open(struct sst_reader *r, const char *path)
{
    struct buf meta = {0};
    *r = (struct sst_reader){0};
    if (!check_no_error(r, stored_table_open(path, &r->table))) return;
    struct reader footer = reader_of(
        read_bytes(r, stored_table_facts_of(r->table).size - FOOTER_BYTES, FOOTER_BYTES, 0));
    check(r, reader_u8(&footer) == TABLE_CHECKSUM_XXH3);
    struct bytes padded = reader_bytes(&footer, TABLE_HANDLES_BYTES);
    if (!check(r, reader_u32(&footer) == TABLE_FORMAT_VERSION && reader_u64(&footer) == TABLE_MAGIC)) return;
    struct reader handles = reader_of(padded);
    struct block_handle meta_at = block_handle_get(&handles), index_at = block_handle_get(&handles);
    if (read_block(r, meta_at, 0, &meta)) {
        struct reader properties = find_named(r, buf_view(&meta), "rocksdb.properties");
        struct reader tombstones = find_named(r, buf_view(&meta), "rocksdb.range_del");
        read_properties(r, block_handle_get(&properties));
        if (reader_left(&tombstones) != 0) read_block(r, block_handle_get(&tombstones), 0, &r->tombstones);
        enter(r, TOP_INDEX, index_at);
    }
    buf_deinit(&meta);
}

void sst_reader_close(struct sst_reader *r)
{
    for (int level = 0; level < TABLE_LEVELS; level++) {
        block_cursor_deinit(&r->cursors[level]);
        buf_deinit(&r->blocks[level]);
    }
    buf_deinit(&r->tombstones);
    buf_deinit(&r->window);
    stored_table_close(r->table);
    *r = (struct sst_reader){0};
}

/* ---- moving ---- */

static bool step(struct sst_reader *r, int level)
{
    if (!r->has_failed && block_cursor_next(&r->cursors[level])) return true;
    check(r, !r->cursors[level].entries.failed);
    return false;
}

static bool index_is_below(const struct sst_reader *r, int level, struct bytes key)
{
    struct bytes bound = buf_view(&r->cursors[level].key);
    return bytes_compare(bytes_of(bound.p, bound.n - MIN(bound.n, r->index_tag_bytes)), key) < 0;
}

/* To the index entry of the next block that may reach the key. */
static bool find_block(struct sst_reader *r, struct bytes key)
{
    for (;;) {
        while (step(r, INDEX_PARTITION))
            if (!index_is_below(r, INDEX_PARTITION, key)) return true;
        do {
            if (!step(r, TOP_INDEX)) return false;
        } while (index_is_below(r, TOP_INDEX, key));
        enter(r, INDEX_PARTITION, r->cursors[TOP_INDEX].handle);
    }
}

static void advance(struct sst_reader *r, struct bytes towards)
{
    do {
        r->has_entry = step(r, DATA_BLOCK);
        r->begins_block = !r->has_entry && find_block(r, towards);
        if (!r->begins_block) continue;
        enter(r, DATA_BLOCK, r->cursors[INDEX_PARTITION].handle);
        r->has_entry = check(r, step(r, DATA_BLOCK));
    } while (r->has_entry && r->cursors[DATA_BLOCK].repeats);
}

void sst_reader_next(struct sst_reader *r) { advance(r, BYTES_LIT("")); }

void sst_reader_seek(struct sst_reader *r, struct bytes key)
{
    if (!r->has_entry) advance(r, key);
    while (r->has_entry && bytes_compare(sst_reader_key(r), key) < 0) advance(r, key);
}

bool sst_reader_seek_block(struct sst_reader *r, uint64_t offset, uint64_t *out_end)
{
    const struct block_handle *at = &r->cursors[INDEX_PARTITION].handle;
    r->has_entry = false;
    do {
        if (!find_block(r, BYTES_LIT(""))) return false;
    } while (at->offset + at->size + BLOCK_TRAILER_BYTES <= offset);
    if (!read_block(r, *at, 0, &r->blocks[DATA_BLOCK])) return false;
    block_cursor_begin(&r->cursors[DATA_BLOCK], buf_view(&r->blocks[DATA_BLOCK]), BLOCK_OF_ROWS);
    *out_end = at->offset + at->size + BLOCK_TRAILER_BYTES;
    return r->has_entry = r->begins_block = check(r, step(r, DATA_BLOCK));
}

uint64_t sst_reader_measure(struct sst_reader *r, struct bytes lo, struct bytes hi)
{
    uint64_t bytes = 0;
    while (find_block(r, lo) && index_is_below(r, INDEX_PARTITION, hi))
        bytes += r->cursors[INDEX_PARTITION].handle.size;
    return bytes;
}

bool sst_is_worth_a_link(const char *path, uint32_t table)
{
    enum { LINKED_SHARE = 4 };
    struct sst_reader index;
    uint8_t lo[sizeof table], hi[sizeof table];
    put_be32(lo, table);
    put_be32(hi, table + 1);
    sst_reader_open(&index, path);
    uint64_t bytes = sst_reader_measure(&index, bytes_of(lo, sizeof lo), bytes_of(hi, sizeof hi));
    bool is_worth = !index.has_failed && bytes >= stored_table_facts_of(index.table).size / LINKED_SHARE;
    sst_reader_close(&index);
    return is_worth;
}
