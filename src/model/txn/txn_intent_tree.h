/* txn_intent_tree.h - the intents of all of a partition's indexed records, in the order of their rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a B-tree of two levels, whose nodes are rows. An op reads the root, and the leaves that its own keys and ranges lie in.
 *             Intents stay exact, so a piece with a thousand scattered keys blocks none of the keys between them.
 * Rows:       INDEX_ROOT and INDEX_LEAF of txn_directory.h. An empty tree has none.
 *               the root   for each leaf, in order: its number u32, where its separator ends u32. Then the separators
 *               a leaf     ascending by intent_compare: an intent (intent_put), and its holders lp: attempt u64, prepare_ts u64 each
 * Invariants: a leaf covers the head rows from its separator up to the next. The first separator is empty. A leaf has every intent
 *             that overlaps what it covers, so a range may lie in several. At least one intent begins in each leaf.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_INTENT_TREE_H
#define CAIRN_MODEL_TXN_INTENT_TREE_H

#include "model/txn/txn_intents.h"

/* The caller stores it. */
struct intent_tree {
    uint32_t leaves;
    uint64_t bytes; /* of the leaves */
};

struct intent_holder {
    uint64_t attempt;
    hlc_t prepare_ts;
};

struct intent_tree_limits {
    size_t leaf_bytes; /* a longer leaf is split */
    uint64_t bytes;
};

/* All take encoded intents in any order, and are fastest with sorted ones. */

/* Writes nothing, and sets *out_added to false, if the tree has no room for all of them. */
enum status intent_tree_add(struct op_view *view, struct intent_tree *tree, struct bytes intents,
                            struct intent_holder holder, const struct intent_tree_limits *limits, bool *out_added);
enum status intent_tree_remove(struct op_view *view, struct intent_tree *tree, struct bytes intents, uint64_t attempt);

/* Calls `each` with the holder and the mode of each intent that conflicts with one of the given, until it returns another status than
 * ST_OK. It may call the view. */
enum status intent_tree_find_conflicts(struct op_view *view, const struct intent_tree *tree, struct bytes intents,
                                       enum status (*each)(void *ctx, struct intent_holder holder,
                                                           enum intent_mode mode),
                                       void *ctx);

#endif
