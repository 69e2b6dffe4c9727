/* table_block.c - checks, reads and rewrites the blocks of RocksDB's table files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An entry is three varints, and then the bytes that the last two count: how much of the previous key it shares, the rest of its key, and
 * its value. An index with deltas has no third varint. Where its entry shares something, the value only says by how much its block is
 * larger than the previous one, which it follows in the file (IndexValue in table/format.cc). */
#include "store/engine/table_block.h"

#include <lz4.h>

#include "base/hash.h"

#define HAS_HASH_INDEX (UINT32_C(1) << 31) /* in the number of restarts */

struct block_handle block_handle_get(struct reader *in)
{
    uint64_t offset = reader_varint(in);
    return (struct block_handle){offset, reader_varint(in)};
}

static uint32_t checksum_of(struct bytes stored, uint8_t stored_as)
{
    return (uint32_t)hash64(stored, 0) ^ (stored_as * UINT32_C(0x6b9083d9));
}

void block_seal(struct buf *b, size_t from, uint8_t stored_as)
{
    uint32_t checksum = checksum_of(bytes_of(b->p + from, b->n - from), stored_as);
    buf_put_u8(b, stored_as);
    buf_put_u32(b, checksum);
}

bool block_unpack(struct bytes sealed, struct buf *out)
{
    if (sealed.n <= BLOCK_TRAILER_BYTES || sealed.n > BLOCK_READ_BYTES_MAX) return false;
    struct bytes stored = bytes_of(sealed.p, sealed.n - BLOCK_TRAILER_BYTES);
    uint8_t stored_as = sealed.p[stored.n];
    if (get_u32(sealed.p + stored.n + 1) != checksum_of(stored, stored_as)) return false;
    buf_clear(out);
    if (stored_as == STORED_PLAIN) {
        buf_put_bytes(out, stored);
        return true;
    }
    struct reader in = reader_of(stored);
    uint64_t size = reader_varint(&in);
    if (stored_as != STORED_LZ4 || in.failed || size == 0 || size > BLOCK_READ_BYTES_MAX) return false;
    buf_reserve(out, size + BLOCK_TRAILER_BYTES);
    return LZ4_decompress_safe((const char *)in.p, (char *)buf_extend(out, size), (int)reader_left(&in), (int)size) ==
           (int)size;
}

/* A hash index is a byte for each bucket, and their number (u16). */
static bool find_entries(struct bytes block, size_t *out_size, uint32_t *out_restarts)
{
    if (block.n < 2 * sizeof(uint32_t)) return false;
    size_t end = block.n - sizeof(uint32_t);
    uint32_t last_word = get_u32(block.p + end);
    uint64_t tail = (uint64_t)(last_word & ~HAS_HASH_INDEX) * sizeof(uint32_t);
    if (last_word & HAS_HASH_INDEX) tail += sizeof(uint16_t) + get_u16(block.p + end - sizeof(uint16_t));
    if (tail > end) return false;
    *out_size = end - tail;
    *out_restarts = last_word & ~HAS_HASH_INDEX;
    return true;
}

/* Returns how much of the previous key it shares. Most entries have numbers of one byte. */
static inline __attribute__((always_inline)) uint64_t take_entry(struct reader *in, bool has_value,
                                                                 struct bytes *out_key, struct bytes *out_value)
{
    const uint8_t *p = in->p;
    size_t left = reader_left(in);
    if (has_value && left >= 3 && (p[0] | p[1] | p[2]) < 0x80 && left >= 3u + p[1] + p[2]) {
        size_t shared = p[0], key_size = p[1], value_size = p[2];
        *out_key = bytes_of(p + 3, key_size);
        *out_value = bytes_of(p + 3 + key_size, value_size);
        in->p = p + 3 + key_size + value_size;
        return shared;
    }
    uint64_t shared = reader_varint(in), key_size = reader_varint(in), value_size = has_value ? reader_varint(in) : 0;
    *out_key = reader_bytes(in, key_size);
    *out_value = reader_bytes(in, value_size);
    return shared;
}

/* All of it is done in place, so no entry may share a part of the table's id, or of a tag. */
bool block_rewrite(struct buf *block, const struct row_rewrite *rewrite)
{
    size_t size, may_share = 0;
    uint32_t restarts;
    if (!find_entries(buf_view(block), &size, &restarts) || size == 0) return false;
    for (struct reader in = reader_of(bytes_of(block->p, size)); reader_left(&in) != 0;) {
        struct bytes rest, value;
        uint64_t shared = take_entry(&in, true, &rest, &value), own = rest.n;
        if (in.failed || shared > may_share || own < KEY_TAG_BYTES) return false;
        if ((shared != 0 ? shared : own - KEY_TAG_BYTES) < sizeof rewrite->table) return false;
        if (rewrite->stamp != 0 && value.n < rewrite->stamp_at + sizeof rewrite->stamp) return false;
        uint8_t *key = block->p + (rest.p - block->p);
        if (shared == 0) put_be32(key, rewrite->table);
        put_u64(key + own - KEY_TAG_BYTES, KIND_VALUE);
        if (rewrite->stamp != 0) put_u64(key + own + rewrite->stamp_at, rewrite->stamp);
        may_share = shared + own - KEY_TAG_BYTES;
    }
    block->n = size + restarts * sizeof(uint32_t); /* the hash index was of the old keys */
    buf_put_u32(block, restarts);
    return true;
}

/* ---- cursors ---- */

void block_cursor_begin(struct block_cursor *c, struct bytes block, enum block_kind kind)
{
    size_t size;
    uint32_t restarts;
    c->kind = kind;
    c->entries = find_entries(block, &size, &restarts) ? reader_of(bytes_of(block.p, size))
                                                       : (struct reader){.failed = true};
}

void block_cursor_deinit(struct block_cursor *c) { buf_deinit(&c->key); }

static void take_handle(struct block_cursor *c, bool shares)
{
    if (c->kind == BLOCK_OF_HANDLES) {
        struct reader value = reader_of(c->value);
        c->handle = block_handle_get(&value);
        c->entries.failed = value.failed;
    } else if (!shares) {
        c->handle = block_handle_get(&c->entries);
    } else {
        uint64_t zigzag = reader_varint(&c->entries);
        c->handle.offset += c->handle.size + BLOCK_TRAILER_BYTES;
        c->handle.size += (zigzag >> 1) ^ (0 - (zigzag & 1));
    }
}

static bool is_same_row(struct bytes previous, size_t shared, struct bytes own)
{
    if (previous.n != shared + own.n) return false;
    return own.n <= KEY_TAG_BYTES ||
           (previous.p[shared] == own.p[0] && memcmp(previous.p + shared, own.p, own.n - KEY_TAG_BYTES) == 0);
}

bool block_cursor_next(struct block_cursor *c)
{
    struct reader *in = &c->entries;
    if (reader_left(in) == 0) return false;
    struct bytes own;
    uint64_t shared = take_entry(in, c->kind != BLOCK_OF_HANDLE_DELTAS, &own, &c->value);
    if (shared > c->key.n || (c->kind == BLOCK_OF_ROWS && shared + own.n < KEY_TAG_BYTES)) in->failed = true;
    if (in->failed) return false;
    c->repeats = is_same_row(buf_view(&c->key), shared, own);
    c->key.n = shared;
    buf_put_bytes(&c->key, own);
    if (c->kind >= BLOCK_OF_HANDLES) take_handle(c, shared != 0);
    return !in->failed;
}
