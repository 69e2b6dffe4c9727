/* table_file.c - RocksDB's block-based table, format version 5, as its SstFileWriter makes it.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   data blocks | filter partitions | their index | index partitions | their index | range tombstones | properties | meta index | footer
 *
 * RocksDB promises to read this version in all later releases. Its source defines it: table/format.cc, table/meta_blocks.cc,
 * table/block_based/block_builder.cc and util/bloom_impl.h. Of what the format allows, the simplest is used: whole handles in indexes,
 * no hash index in data blocks, and the older kind of Bloom filter, whose hash is short.
 *
 * Every replica writes every loaded row, and SstFileWriter spends several times as long on a small row as all the rest
 * of an ingest. That is why Cairn writes the format itself. */
#include "store/engine/table_file.h"

#include <lz4.h>

#include "base/common_prefix.h"
#include "base/compression_trials.h"
#include "base/mem.h"
#include "store/engine/table_block.h"

enum {
    BLOCK_BYTES = 4096,
    ROWS_A_RESTART = 16, /* a restart is an entry that has its whole key */
    FILTER_LINE_BITS = 512,
    FILTER_LINES = 63, /* of a full partition */
    FILTER_BITS_A_KEY = 10,
    FILTER_PROBES = 6,
    FILTER_KEYS_MAX = FILTER_LINES * FILTER_LINE_BITS / FILTER_BITS_A_KEY,
    WRITE_BYTES = 256 << 10,
    SYNC_BYTES = 8 << 20, /* so that the log's syncs never wait behind a whole large file */
};

struct block {
    struct buf entries, restarts;
};

struct table_file {
    struct env_file *file;
    struct buf unwritten;
    uint64_t written, synced;
    uint64_t left_out; /* the bytes of blocks that count in offsets, but are not written */

    struct block rows, index, tombstones;
    size_t block_rows;
    struct compression_trials trials;
    struct buf last_key;
    uint32_t hashes[FILTER_KEYS_MAX];
    size_t hash_count;
    /* RocksDB reads all partitions at once when it pins them, so they lie together. Each is its upper bound (lp) and its block (lp). */
    struct buf index_partitions, filter_partitions;

    uint64_t row_count, tombstone_count, block_count, key_bytes, value_bytes;
};

/* ---- blocks ---- */

static void block_deinit(struct block *b)
{
    buf_deinit(&b->entries);
    buf_deinit(&b->restarts);
}

/* Adds an entry that is a restart. */
static void block_add(struct block *b, struct bytes key, struct bytes value)
{
    buf_put_u32(&b->restarts, (uint32_t)b->entries.n);
    buf_put_u8(&b->entries, 0);
    buf_put_varint(&b->entries, key.n);
    buf_put_varint(&b->entries, value.n);
    buf_put_bytes(&b->entries, key);
    buf_put_bytes(&b->entries, value);
}

static void block_add_handle(struct block *b, struct bytes key, struct block_handle at)
{
    uint8_t text[20];
    block_add(b, key, bytes_of(text, (size_t)(put_varint(put_varint(text, at.offset), at.size) - text)));
}

/* The block is empty afterwards, and the result lasts until it is added to. */
static struct bytes block_finish(struct block *b)
{
    if (b->restarts.n == 0) buf_put_u32(&b->restarts, 0);
    buf_put_bytes(&b->entries, buf_view(&b->restarts));
    buf_put_u32(&b->entries, (uint32_t)(b->restarts.n / sizeof(uint32_t)));
    struct bytes whole = buf_view(&b->entries);
    buf_clear(&b->entries);
    buf_clear(&b->restarts);
    return whole;
}

uint64_t table_file_own_bytes(const struct table_file *f) { return f->written + f->unwritten.n; }
static uint64_t file_size(const struct table_file *f) { return table_file_own_bytes(f) + f->left_out; }

/* Appends the trailer to the block that begins at `from`. */
static struct block_handle seal(struct table_file *f, size_t from, uint8_t stored_as)
{
    struct block_handle at = {f->written + f->left_out + from, f->unwritten.n - from};
    block_seal(&f->unwritten, from, stored_as);
    return at;
}

static struct block_handle put_plain(struct table_file *f, struct bytes block)
{
    size_t from = f->unwritten.n;
    buf_put_bytes(&f->unwritten, block);
    return seal(f, from, STORED_PLAIN);
}

/* Only if that saves an eighth. */
static struct block_handle put_compressed(struct table_file *f, struct bytes block)
{
    size_t from = f->unwritten.n, room = block.n <= LZ4_MAX_INPUT_SIZE ? compression_room(&f->trials, block.n) : 0;
    buf_put_varint(&f->unwritten, block.n);
    buf_reserve(&f->unwritten, room);
    int size = room == 0 ? 0
                         : LZ4_compress_default((const char *)block.p, (char *)f->unwritten.p + f->unwritten.n,
                                                (int)block.n, (int)room);
    compression_note(&f->trials, size > 0);
    f->unwritten.n = size > 0 ? f->unwritten.n + (size_t)size : from;
    return size > 0 ? seal(f, from, STORED_LZ4) : put_plain(f, block);
}

static enum status write_out(struct table_file *f, bool last, struct error *err)
{
    enum status st = env_file_write(f->file, f->written, f->unwritten.p, f->unwritten.n, err);
    f->written += f->unwritten.n;
    buf_clear_keep(&f->unwritten, 2 * (size_t)WRITE_BYTES);
    if (st != ST_OK || (!last && f->written - f->synced < SYNC_BYTES)) return st;
    f->synced = f->written;
    return env_file_sync(f->file, err);
}

/* ---- the filter ---- */

/* MurmurHash1 with RocksDB's seed. It takes the last bytes as signed. */
static uint32_t filter_hash(struct bytes key)
{
    const uint32_t factor = 0xc6a4a793;
    uint32_t hash = UINT32_C(0xbc9f1d34) ^ ((uint32_t)key.n * factor);
    size_t at = 0;
    for (; at + 4 <= key.n; at += 4) {
        hash = (hash + get_u32(key.p + at)) * factor;
        hash ^= hash >> 16;
    }
    if (at == key.n) return hash;
    for (unsigned shift = 0; at < key.n; at++, shift += 8) hash += (uint32_t)(int8_t)key.p[at] << shift;
    hash *= factor;
    return hash ^ (hash >> 24);
}

static void end_filter_partition(struct table_file *f)
{
    uint32_t lines = (uint32_t)((f->hash_count * FILTER_BITS_A_KEY + FILTER_LINE_BITS - 1) / FILTER_LINE_BITS) | 1;
    size_t size = (size_t)lines * (FILTER_LINE_BITS / 8);
    buf_put_lp(&f->filter_partitions, buf_view(&f->last_key));
    buf_put_varint(&f->filter_partitions, size + 1 + sizeof lines);
    uint8_t *bits = memset(buf_extend(&f->filter_partitions, size), 0, size);
    for (size_t i = 0; i < f->hash_count; i++) {
        uint32_t hash = f->hashes[i], step = hash >> 17 | hash << 15;
        uint8_t *line = bits + (size_t)(hash % lines) * (FILTER_LINE_BITS / 8);
        for (int probe = 0; probe < FILTER_PROBES; probe++, hash += step)
            line[hash % FILTER_LINE_BITS / 8] |= (uint8_t)(1u << hash % 8);
    }
    buf_put_u8(&f->filter_partitions, FILTER_PROBES);
    buf_put_u32(&f->filter_partitions, lines);
    f->hash_count = 0;
}

/* ---- rows ---- */

enum status table_file_create(struct env *env, const char *path, struct table_file **out, struct error *err)
{
    struct env_file *file;
    enum status st = env_file_open(env, path, ENV_CREATE, &file, err);
    if (st != ST_OK) return st;
    *out = mem_zalloc(sizeof **out);
    (*out)->file = file;
    return ST_OK;
}

void table_file_close(struct table_file *f)
{
    if (f == NULL) return;
    env_file_close(f->file);
    buf_deinit(&f->unwritten);
    block_deinit(&f->rows);
    block_deinit(&f->index);
    block_deinit(&f->tombstones);
    buf_deinit(&f->last_key);
    buf_deinit(&f->index_partitions);
    buf_deinit(&f->filter_partitions);
    mem_free(f);
}

struct bytes table_file_last_key(const struct table_file *f) { return buf_view(&f->last_key); }

static void end_index_partition(struct table_file *f, struct bytes bound)
{
    buf_put_lp(&f->index_partitions, bound);
    buf_put_lp(&f->index_partitions, block_finish(&f->index));
}

/* The bound is at or above the block's last key, and below the next block's first. */
static void index_block(struct table_file *f, struct bytes bound, struct block_handle at)
{
    block_add_handle(&f->index, bound, at);
    f->block_count++;
    if (f->index.entries.n + f->index.restarts.n >= BLOCK_BYTES) end_index_partition(f, bound);
}

static void end_block(struct table_file *f, struct bytes bound)
{
    if (f->block_rows != 0) index_block(f, bound, put_compressed(f, block_finish(&f->rows)));
    f->block_rows = 0;
}

static void put_row(struct table_file *f, struct bytes key, size_t shared, struct bytes value)
{
    enum { HEAD_MAX = 30 };
    if (f->block_rows++ % ROWS_A_RESTART == 0) {
        buf_put_u32(&f->rows.restarts, (uint32_t)f->rows.entries.n);
        shared = 0;
    }
    size_t own = key.n - shared;
    buf_reserve(&f->rows.entries, HEAD_MAX + own + sizeof(uint64_t) + value.n);
    uint8_t *p = f->rows.entries.p + f->rows.entries.n;
    p = put_varint(put_varint(put_varint(p, shared), own + sizeof(uint64_t)), value.n);
    if (own != 0) memcpy(p, key.p + shared, own);
    put_u64(p + own, KIND_VALUE);
    p += own + sizeof(uint64_t);
    if (value.n != 0) memcpy(p, value.p, value.n);
    f->rows.entries.n = (size_t)(p - f->rows.entries.p) + value.n;
}

/* `shared` is the length of its common prefix with the last key. */
static inline bool rises(const struct table_file *f, struct bytes key, size_t shared)
{
    return f->row_count == 0 || (shared < key.n && (shared == f->last_key.n || key.p[shared] > f->last_key.p[shared]));
}

static inline void count_row(struct table_file *f, struct bytes key, size_t shared, struct bytes value)
{
    if (f->hash_count == FILTER_KEYS_MAX) end_filter_partition(f);
    f->hashes[f->hash_count++] = filter_hash(key);
    f->last_key.n = shared;
    buf_put(&f->last_key, key.p + shared, key.n - shared);
    f->row_count++;
    f->key_bytes += key.n + sizeof(uint64_t);
    f->value_bytes += value.n;
}

enum status table_file_add(struct table_file *f, struct bytes key, struct bytes value, struct error *err)
{
    struct bytes last = buf_view(&f->last_key);
    size_t shared = bytes_common_prefix(last, key);
    if (!rises(f, key, shared)) return error_set(err, ST_INVALID, "the keys of a table file must rise");
    if (f->rows.entries.n + key.n - shared + value.n >= BLOCK_BYTES)
        end_block(f, shared + 1 < MIN(key.n, last.n) ? bytes_of(key.p, shared + 1) : last);
    put_row(f, key, shared, value);
    count_row(f, key, shared, value);
    return f->unwritten.n >= WRITE_BYTES ? write_out(f, false, err) : ST_OK;
}

enum status table_file_leave_out(struct table_file *f, struct bytes block, struct error *err)
{
    struct block_cursor rows = {0};
    bool in_order = true;
    end_block(f, buf_view(&f->last_key));
    for (block_cursor_begin(&rows, block, BLOCK_OF_ROWS); in_order && block_cursor_next(&rows);) {
        size_t shared = bytes_common_prefix(buf_view(&f->last_key), block_row_key(&rows));
        in_order = rises(f, block_row_key(&rows), shared);
        ASSERT(block_row_tag(&rows) == KIND_VALUE);
        count_row(f, block_row_key(&rows), shared, rows.value);
    }
    ASSERT(!rows.entries.failed);
    block_cursor_deinit(&rows);
    index_block(f, buf_view(&f->last_key), (struct block_handle){file_size(f), block.n});
    f->left_out += block.n + BLOCK_TRAILER_BYTES;
    return in_order ? ST_OK : error_set(err, ST_INVALID, "the keys of a table file must rise");
}

void table_file_delete_range(struct table_file *f, struct bytes lo, struct bytes hi)
{
    struct buf key = {0};
    buf_put_bytes(&key, lo);
    buf_put_u64(&key, KIND_RANGE_TOMBSTONE);
    block_add(&f->tombstones, buf_view(&key), hi);
    f->tombstone_count++;
    f->key_bytes += key.n;
    f->value_bytes += hi.n;
    buf_deinit(&key);
}

/* ---- the end of the file ---- */

/* Returns the handle of their index. */
static struct block_handle put_partitions(struct table_file *f, struct bytes partitions, uint64_t *out_count)
{
    struct block top = {0};
    *out_count = 0;
    for (struct reader in = reader_of(partitions); reader_left(&in) != 0; ++*out_count) {
        struct bytes bound = reader_lp(&in);
        block_add_handle(&top, bound, put_plain(f, reader_lp(&in)));
    }
    struct block_handle at = put_plain(f, block_finish(&top));
    block_deinit(&top);
    return at;
}

struct layout {
    uint64_t data_bytes, filter_bytes, index_bytes, index_partitions;
    struct block_handle filter, index;
};

static void add_number(struct block *b, const char *name, uint64_t number)
{
    uint8_t text[10];
    block_add(b, bytes_str(name), bytes_of(text, (size_t)(put_varint(text, number) - text)));
}

static void add_fixed(struct block *b, const char *name, uint64_t number, size_t size)
{
    uint8_t text[8];
    put_u64(text, number);
    block_add(b, bytes_str(name), bytes_of(text, size));
}

static void add_text(struct block *b, const char *name, const char *text)
{
    block_add(b, bytes_str(name), bytes_str(text));
}

/* In the order of their names. Without an identity of its writer's, RocksDB caches the file's blocks under its number. */
static struct block_handle put_properties(struct table_file *f, const struct layout *l)
{
    struct block b = {0};
    add_fixed(&b, "rocksdb.block.based.table.index.type", f->row_count != 0 ? INDEX_TWO_LEVELS : INDEX_PLAIN, 4);
    add_text(&b, "rocksdb.block.based.table.prefix.filtering", "0");
    add_text(&b, "rocksdb.block.based.table.whole.key.filtering", "1");
    add_number(&b, "rocksdb.column.family.id", INT32_MAX); /* any */
    add_text(&b, "rocksdb.comparator", "leveldb.BytewiseComparator");
    add_text(&b, "rocksdb.compression", "LZ4");
    add_number(&b, "rocksdb.data.size", l->data_bytes);
    add_number(&b, "rocksdb.deleted.keys", f->tombstone_count);
    add_fixed(&b, "rocksdb.external_sst_file.global_seqno", 0, 8);
    add_fixed(&b, "rocksdb.external_sst_file.version", 2, 4);
    add_text(&b, "rocksdb.filter.policy", "bloomfilter");
    add_number(&b, "rocksdb.filter.size", l->filter_bytes);
    add_number(&b, "rocksdb.index.key.is.user.key", 1);
    add_number(&b, "rocksdb.index.partitions", l->index_partitions);
    add_number(&b, "rocksdb.index.size", l->index_bytes);
    add_number(&b, "rocksdb.index.value.is.delta.encoded", 0);
    add_number(&b, "rocksdb.num.data.blocks", f->block_count);
    add_number(&b, "rocksdb.num.entries", f->row_count + f->tombstone_count);
    add_number(&b, "rocksdb.num.filter_entries", f->row_count);
    add_number(&b, "rocksdb.num.range-deletions", f->tombstone_count);
    add_number(&b, "rocksdb.raw.key.size", f->key_bytes);
    add_number(&b, "rocksdb.raw.value.size", f->value_bytes);
    add_number(&b, "rocksdb.top-level.index.size", l->index.size);
    struct block_handle at = put_plain(f, block_finish(&b));
    block_deinit(&b);
    return at;
}

static void put_footer(struct table_file *f, struct block_handle meta_index, struct block_handle index)
{
    buf_put_u8(&f->unwritten, TABLE_CHECKSUM_XXH3);
    uint8_t *p = memset(buf_extend(&f->unwritten, TABLE_HANDLES_BYTES), 0, TABLE_HANDLES_BYTES);
    p = put_varint(put_varint(p, meta_index.offset), meta_index.size);
    put_varint(put_varint(p, index.offset), index.size);
    buf_put_u32(&f->unwritten, TABLE_FORMAT_VERSION);
    buf_put_u64(&f->unwritten, TABLE_MAGIC);
}

enum status table_file_finish(struct table_file *f, struct error *err)
{
    struct layout l = {0};
    struct block meta = {0};
    uint64_t filter_partitions;
    if (f->row_count != 0) {
        end_block(f, buf_view(&f->last_key));
        if (f->index.entries.n != 0) end_index_partition(f, buf_view(&f->last_key));
        end_filter_partition(f);
        l.data_bytes = file_size(f);
        l.filter = put_partitions(f, buf_view(&f->filter_partitions), &filter_partitions);
        l.filter_bytes = file_size(f) - l.data_bytes;
        block_add_handle(&meta, BYTES_LIT("partitionedfilter.rocksdb.BuiltinBloomFilter"), l.filter);
    }
    l.index = put_partitions(f, buf_view(&f->index_partitions), &l.index_partitions);
    l.index_bytes = file_size(f) - l.data_bytes - l.filter_bytes;
    struct block_handle tombstones = f->tombstone_count != 0 ? put_plain(f, block_finish(&f->tombstones))
                                                             : (struct block_handle){0};
    block_add_handle(&meta, BYTES_LIT("rocksdb.properties"), put_properties(f, &l));
    if (f->tombstone_count != 0) block_add_handle(&meta, BYTES_LIT("rocksdb.range_del"), tombstones);
    put_footer(f, put_plain(f, block_finish(&meta)), l.index);
    block_deinit(&meta);
    return write_out(f, true, err);
}
