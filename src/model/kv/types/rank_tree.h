/* rank_tree.h - a sequence of items in element rows, with positions found in O(log n): what lists and sorted sets are made of.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a B+ tree whose inner nodes count the items below each child. A list addresses items by position. A sorted set keeps
 *             them in the order of their bytes, and can also ask for the position of given bytes.
 * Rows:       a node is the element row 'n' | node id (u64, big-endian); the root has id 0. Nodes are read by their key and never
 *             scanned, so an op costs the same however many rows were deleted around it.
 *               root:  next id varint, then as any node
 *               node:  level u8 (0: leaf) | varint count | count x entry
 *               entry: in a leaf the item (lp); else child id varint, items below it varint, separator lp
 *             A node that overflows is halved. One that becomes empty is deleted, and a root with one child gives way to it.
 * Ownership:  changes stay in memory until rank_tree_store. All memory belongs to the op's run.
 * Errors:     the view's statuses, and ST_CORRUPT. After an error the tree must not be used. */
#ifndef CAIRN_MODEL_RANK_TREE_H
#define CAIRN_MODEL_RANK_TREE_H

#include "model/kv/types/kv_type.h"

#define RANK_TREE_LEVELS_MAX 64

struct rank_node;

struct rank_tree {
    struct kv_run *run;
    struct kv_key *key;
    struct kv_head head; /* as it will be stored; head.count is the number of items */
    bool sorted;
    bool changed;
    uint64_t next_id;
    struct rank_series *series;                /* not NULL: it owns the nodes, and writes them */
    struct rank_node *root;                    /* NULL: not read yet */
    struct buf *chunk;                         /* where nodes and items are allocated */
    struct buf *passing[RANK_TREE_LEVELS_MAX]; /* for nodes that are read without being kept, one per level */
};

/* Opens the key. If it holds another type than `type`, *out_wrong_type is set and the tree must not be used. An absent key is an
 * empty tree. */
enum status rank_tree_open(struct rank_tree *t, struct kv_run *run, struct kv_key *k, struct bytes key, uint8_t type,
                           bool *out_wrong_type);
/* The tree of a key that is open already and has that type, or is absent. */
void rank_tree_init(struct rank_tree *t, struct kv_run *run, struct kv_key *k, uint8_t type);
/* An empty tree that replaces whatever the key holds, and its expiry, when it is stored. */
void rank_tree_init_new(struct rank_tree *t, struct kv_run *run, struct kv_key *k, uint8_t type);
/* The sorted tree of `count` items that a hash keeps behind KV_RESERVED_HASH. It is stored with rank_tree_store_nodes. */
void rank_tree_init_beside_fields(struct rank_tree *t, struct kv_run *run, struct kv_key *k, uint64_t incarnation,
                                  uint64_t count);

/* Inserts a copy of the item at that position; in a sorted tree where it belongs, whatever `position` is. */
enum status rank_tree_insert(struct rank_tree *t, uint64_t position, struct bytes item);
enum status rank_tree_remove(struct rank_tree *t, uint64_t first, uint64_t count);
/* In a sorted tree: how many items are below these bytes. */
enum status rank_tree_position(struct rank_tree *t, struct bytes item, uint64_t *out);

/* Returns ST_OK to go on, ST_STOPPED to end the walk early, or an error. It may call the view, but not this tree. */
typedef enum status (*rank_tree_visit)(void *ctx, struct bytes item);
/* Visits the items [first, first + count), from the last one down if `reverse`. */
enum status rank_tree_walk(struct rank_tree *t, uint64_t first, uint64_t count, bool reverse, rank_tree_visit visit,
                           void *ctx);

/* Writes what has changed and the key's head. A key without items is deleted. */
void rank_tree_store(struct rank_tree *t);
/* The same without the head. */
void rank_tree_store_nodes(struct rank_tree *t);

/* A number for a row of the type's own, which no other row of this tree has had. */
enum status rank_tree_new_id(struct rank_tree *t, uint64_t *out);
/* Begins run->row as an element row of the tree's key with that tag, and returns it. */
struct buf *rank_tree_row(struct rank_tree *t, uint8_t tag);

/* Reads all nodes and checks their counts and order. ST_CORRUPT: they do not fit together. */
enum status rank_tree_check(struct rank_tree *t, uint64_t *out_nodes);

/* Consecutive sub-ops of a MULTI that push to or pop from one key form a *series*. They share the tree's nodes, which are decoded and
 * written once. The rows come out exactly as without it, so replicas need not agree on series.
 * Call rank_series_next before each sub-op, and rank_series_end with the MULTI's status, which it returns. */
void rank_series_next(struct kv_run *multi, const struct op *sub);
enum status rank_series_end(struct kv_run *multi, enum status st);

/* Redis's start and stop (inclusive; negative: from the end) as positions among `length` items. Returns their number. */
uint64_t rank_range(int64_t start, int64_t stop, uint64_t length, uint64_t *out_first);

#endif
