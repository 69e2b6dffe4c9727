/* packed_keys.c - blocks of keys, each of which leaves out a beginning that it shares with the key before it.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   1 byte    how many bytes are left out, plus REPEATED; a block's first key leaves out none
 *   1 byte    how many follow
 *   the rest of the key
 *
 * A key may share more than it leaves out. One that is inserted between two others shares all that those share, so its successor
 * stays as it is. */
#include "rowset/packed_keys.h"

#include "base/common_prefix.h"
#include "base/mem.h"
#include "base/status.h"

enum {
    REPEATED = 0x80,
    SHARED_MAX = 0x7f,
    HEAD_BYTES = 2,
    CODE_BYTES_MAX = HEAD_BYTES + PACKED_KEY_BYTES_MAX,
    FILLED_BYTES = 384,                                 /* rising keys then begin another block */
    SPLIT_BYTES = KEY_BLOCK_BYTES_MAX - CODE_BYTES_MAX, /* no block stays larger */
    GROWTH_BYTES = 64,
    BLOCK_OVERHEAD_BYTES = 48, /* its header, its pointer and the allocator's share */
};

struct block {
    size_t size, capacity;
    uint8_t codes[];
};
typedef struct block *block_pointer;

static block_pointer *blocks_of(const struct packed_keys *set) { return BUF_ITEMS(set->blocks, block_pointer); }
static size_t block_count(const struct packed_keys *set) { return BUF_COUNT(set->blocks, block_pointer); }

void packed_keys_deinit(struct packed_keys *set)
{
    for (size_t i = 0; i < block_count(set); i++) mem_free(blocks_of(set)[i]);
    buf_deinit(&set->blocks);
    buf_deinit(&set->last);
    *set = (struct packed_keys){0};
}

/* ---- reading ---- */

/* The last block that does not begin above the key, or else the first. */
static size_t find_block(const struct packed_keys *set, struct bytes key)
{
    size_t low = 1, high = block_count(set);
    while (low < high) {
        size_t middle = (low + high) / 2;
        const uint8_t *first = blocks_of(set)[middle]->codes;
        if (bytes_compare(bytes_of(first + HEAD_BYTES, first[1]), key) <= 0) low = middle + 1;
        else high = middle;
    }
    return low - 1;
}

static void open_block(const struct block *block, struct key_reader *out)
{
    ASSERT(block->size <= KEY_BLOCK_BYTES_MAX);
    memcpy(out->block, block->codes, block->size);
    out->size = block->size;
    out->at = out->key_size = out->passed = 0;
}

/* Returns how many bytes the key has left out. */
static inline size_t read_key(struct key_reader *reader)
{
    const uint8_t *code = reader->block + reader->at;
    size_t shared = code[0] & SHARED_MAX, rest = code[1];
    for (size_t i = 0; i < rest; i++) reader->key[shared + i] = code[HEAD_BYTES + i];
    reader->is_repeated = (code[0] & REPEATED) != 0;
    reader->key_size = shared + rest;
    reader->at += HEAD_BYTES + rest;
    reader->passed++;
    return shared;
}

bool key_reader_seek(struct key_reader *reader, struct bytes target)
{
    for (size_t equal = 0; reader->at < reader->size;) {
        size_t shared = read_key(reader), end = MIN(reader->key_size, target.n);
        equal = MIN(equal, shared);
        while (equal < end && reader->key[equal] == target.p[equal]) equal++;
        if (equal < end ? reader->key[equal] > target.p[equal] : equal == target.n) return true;
    }
    return false;
}

bool packed_keys_seek(const struct packed_keys *set, struct bytes target, struct key_reader *out)
{
    for (size_t i = find_block(set, target); i < block_count(set); i++) {
        open_block(blocks_of(set)[i], out);
        if (key_reader_seek(out, target)) return true;
    }
    return false;
}

/* ---- adding ---- */

static void insert_block(struct packed_keys *set, size_t position)
{
    buf_extend(&set->blocks, sizeof(block_pointer));
    for (size_t i = block_count(set) - 1; i > position; i--) blocks_of(set)[i] = blocks_of(set)[i - 1];
    blocks_of(set)[position] = mem_zalloc(sizeof(struct block));
    set->bytes += BLOCK_OVERHEAD_BYTES;
}

static uint8_t *make_gap(struct packed_keys *set, size_t position, size_t at, size_t size)
{
    struct block *block = blocks_of(set)[position];
    if (block->size + size > block->capacity) {
        size_t more = MAX(size, (size_t)GROWTH_BYTES);
        block = blocks_of(set)[position] = mem_realloc(block, sizeof *block + block->capacity + more);
        block->capacity += more;
        set->bytes += more;
    }
    memmove(block->codes + at + size, block->codes + at, block->size - at);
    block->size += size;
    return block->codes + at;
}

static uint8_t *insert_code(struct packed_keys *set, size_t position, size_t at, struct bytes key, size_t shared)
{
    shared = MIN(shared, (size_t)SHARED_MAX);
    uint8_t *code = make_gap(set, position, at, HEAD_BYTES + key.n - shared);
    code[0] = (uint8_t)shared;
    code[1] = (uint8_t)(key.n - shared);
    memcpy(code + HEAD_BYTES, key.p + shared, key.n - shared);
    return code;
}

/* The key that lies across the middle begins the new block. */
static void split_block(struct packed_keys *set, size_t position)
{
    struct key_reader reader = {0};
    size_t kept = 0;
    for (open_block(blocks_of(set)[position], &reader); reader.at <= reader.size / 2 + HEAD_BYTES; read_key(&reader))
        kept = reader.at;
    blocks_of(set)[position++]->size = kept;
    insert_block(set, position);
    memcpy(make_gap(set, position, 0, reader.size - reader.at), reader.block + reader.at, reader.size - reader.at);
    *insert_code(set, position, 0, key_reader_peek(&reader), 0) |= reader.is_repeated ? REPEATED : 0;
    ASSERT(kept != 0 && blocks_of(set)[position]->size <= SPLIT_BYTES);
}

static void append_key(struct packed_keys *set, struct bytes key)
{
    size_t count = block_count(set);
    if (count == 0 || blocks_of(set)[count - 1]->size >= FILLED_BYTES) insert_block(set, count++);
    size_t end = blocks_of(set)[count - 1]->size;
    insert_code(set, count - 1, end, key, end != 0 ? bytes_common_prefix(buf_view(&set->last), key) : 0);
    buf_clear(&set->last);
    buf_put_bytes(&set->last, key);
    set->count++;
}

static void insert_key(struct packed_keys *set, struct bytes key)
{
    struct key_reader reader = {0};
    size_t position = find_block(set, key), at = 0, shared = 0;
    for (open_block(blocks_of(set)[position], &reader); at < reader.size; at = reader.at) {
        read_key(&reader);
        int order = bytes_compare(key_reader_peek(&reader), key);
        if (order > 0) break;
        if (order == 0) {
            set->repeated += !reader.is_repeated;
            blocks_of(set)[position]->codes[at] |= REPEATED;
            return;
        }
        shared = bytes_common_prefix(key_reader_peek(&reader), key);
    }
    insert_code(set, position, at, key, shared);
    set->count++;
    if (blocks_of(set)[position]->size > SPLIT_BYTES) split_block(set, position);
}

void packed_keys_add(struct packed_keys *set, struct bytes key)
{
    ASSERT(key.n != 0 && key.n <= PACKED_KEY_BYTES_MAX);
    if (set->count == 0 || bytes_compare(buf_view(&set->last), key) < 0) append_key(set, key);
    else insert_key(set, key);
}
