/* packed_keys.h - a sorted set of short keys, in a few bytes each.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   holds the row keys of one term of an inverted index. It is only ever in memory, and keys are never removed.
 * Ownership: a zeroed set is empty. A reader has its own copy of one block, so the set may change or go meanwhile.
 * Threading: pure. */
#ifndef CAIRN_ROWSET_PACKED_KEYS_H
#define CAIRN_ROWSET_PACKED_KEYS_H

#include "base/buf_array.h"

enum { PACKED_KEY_BYTES_MAX = 255, KEY_BLOCK_BYTES_MAX = 1024 };

struct packed_keys {
    struct buf blocks; /* pointers to blocks, in the order of their keys */
    struct buf last;   /* the highest key */
    size_t count;
    size_t repeated; /* keys that were added more than once */
    size_t bytes;    /* of memory */
};

/* The key is not empty, and has at most PACKED_KEY_BYTES_MAX bytes. Rising keys are added fastest. */
void packed_keys_add(struct packed_keys *set, struct bytes key);
void packed_keys_deinit(struct packed_keys *set);

struct key_reader {
    size_t key_size;
    bool is_repeated; /* the key was added more than once */
    size_t passed;    /* keys so far; the caller may reset it */
    size_t at, size;  /* in `block` */
    uint8_t key[PACKED_KEY_BYTES_MAX], block[KEY_BLOCK_BYTES_MAX];
};
static inline struct bytes key_reader_peek(const struct key_reader *reader)
{
    return bytes_of(reader->key, reader->key_size);
}

/* Sets the reader to the first key that is not below `target`. False if there is none. */
bool packed_keys_seek(const struct packed_keys *set, struct bytes target, struct key_reader *out);
/* The same among the later keys of the reader's block. A zeroed reader has none. */
bool key_reader_seek(struct key_reader *reader, struct bytes target);

#endif
