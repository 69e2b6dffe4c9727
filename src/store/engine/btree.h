/* btree.h - an insert-only B+ tree of pointers: the index of a RocksDB memtable (engine_rocks_memtable.cc).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    orders items that lie elsewhere. Beside each pointer, a node holds the first 16 bytes in which its keys can differ. So a
 *             search seldom reads an item, and waits for memory about once, at the leaf (Bayer and Unterauer, "Prefix B-Trees", 1977;
 *             docs/internals/storage.md).
 * Ownership:  items are the caller's and never move. Nodes come from the caller's arena and go with it: there is no deinit.
 * Memory:     25 to 56 bytes an item.
 * Threading:  the caller locks. Readers get copies of pointers, so they hold nothing of the tree between calls. */
#ifndef CAIRN_STORE_BTREE_H
#define CAIRN_STORE_BTREE_H

#include <stddef.h>
#include <stdint.h>

#define BTREE_FANOUT 32u /* items of a leaf, children of an inner node */

struct btree_node;

/* An item, and the bytes by which it sorts before anything else. They last as long as the item. */
struct btree_key {
    const void *item;
    const uint8_t *bytes;
    size_t size;
};

struct btree {
    /* The caller sets these, and zeroes the rest. */
    struct btree_key (*key_of)(void *ctx, const void *item);
    int (*compare)(void *ctx, const void *a, const void *b); /* of whole items; as memcmp */
    void *(*allocate)(void *ctx, size_t size);               /* at any alignment; never NULL */
    void *ctx;

    struct btree_node *root;
    unsigned height; /* levels of inner nodes */
    /* Where the last items of two streams went: a large transaction writes rows and their history in turn, each in order. */
    struct btree_finger {
        struct btree_node *leaf;
        size_t at;
    } fingers[2];
    unsigned last_finger;
};

/* No equal item may be there. */
void btree_insert(struct btree *t, struct btree_key key);

enum btree_from {
    BTREE_AT_OR_ABOVE,
    BTREE_ABOVE,
    BTREE_AT_OR_BELOW,
    BTREE_BELOW,
};

/* Copies the items nearest to `key` on one side of it to `out`, in rising order, and returns how many: 0 if there is none on that side. A NULL
 * key is beyond the other end: it gives the first items for ABOVE, the last for BELOW. */
size_t btree_read(const struct btree *t, const struct btree_key *key, enum btree_from from,
                  const void *out[BTREE_FANOUT]);

#endif
