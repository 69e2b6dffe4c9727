/* shared_tree.h - an ordered map whose copies share their nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a copy costs nothing, and a change copies only the shared nodes on the path to its key. So a new version of
 *            a database's objects costs what has changed.
 * Ownership: a value is an object or NULL, and the tree holds a reference to it. Zero is the empty tree.
 * Threading: one shard, for all copies. */
#ifndef CAIRN_SQL_CATALOG_SHARED_TREE_H
#define CAIRN_SQL_CATALOG_SHARED_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct relation;

struct shared_tree {
    struct shared_node *root;
    size_t count;
};

struct shared_item {
    uint64_t key;
    const struct relation *value;
};

struct shared_tree shared_tree_copy(const struct shared_tree *tree);
void shared_tree_deinit(struct shared_tree *tree);

/* The first item whose key is at least `key`. False if there is none. */
bool shared_tree_seek(const struct shared_tree *tree, uint64_t key, struct shared_item *out);
void shared_tree_values(const struct shared_tree *tree, const struct relation **out); /* all, in order */
/* Neither copies a node if it changes nothing. */
void shared_tree_set(struct shared_tree *tree, uint64_t key, const struct relation *value);
void shared_tree_remove(struct shared_tree *tree, uint64_t key);

#endif
