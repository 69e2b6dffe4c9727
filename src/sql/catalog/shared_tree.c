/* shared_tree.c - a B+ tree whose nodes count their references, and are copied before a change if they are shared.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A node goes when it is empty, and is never merged. A node still has to fill before it splits, so the height is at most
 * logarithmic in the number of insertions. */
#include "sql/catalog/shared_tree.h"

#include "base/mem.h"
#include "sql/catalog/object.h"

enum { NODE_ITEMS_MAX = 32 };

struct shared_node {
    size_t references;
    uint32_t count;
    bool leaf;
    uint64_t keys[NODE_ITEMS_MAX]; /* of an inner node: no key of the child is lower. The first is not looked at */
    union slot {
        struct shared_node *child;
        const struct relation *value;
    } slots[NODE_ITEMS_MAX];
};

static struct shared_node *node_new(bool leaf)
{
    struct shared_node *node = mem_zalloc(sizeof *node);
    node->references = 1;
    node->leaf = leaf;
    return node;
}

static void node_unref(struct shared_node *node)
{
    if (node == NULL || --node->references > 0) return;
    for (size_t i = 0; i < node->count; i++) {
        if (node->leaf) object_unref(node->slots[i].value);
        else node_unref(node->slots[i].child);
    }
    mem_free(node);
}

/* The node at `place`, which no other tree has afterwards. That must hold for its parent already. */
static struct shared_node *node_own(struct shared_node **place)
{
    if ((*place)->references == 1) return *place;
    struct shared_node *node = mem_copy(*place, sizeof *node);
    (*place)->references--;
    node->references = 1;
    for (size_t i = 0; i < node->count; i++) {
        if (!node->leaf) node->slots[i].child->references++;
        else if (node->slots[i].value != NULL) object_ref(node->slots[i].value);
    }
    return *place = node;
}

/* In a leaf, the first item that is not below the key. In an inner node, the child that the key belongs to. */
static size_t position_of(const struct shared_node *node, uint64_t key)
{
    size_t low = node->leaf ? 0 : 1, high = node->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (node->leaf ? node->keys[middle] < key : node->keys[middle] <= key) low = middle + 1;
        else high = middle;
    }
    return node->leaf ? low : low - 1;
}

static void node_insert(struct shared_node *node, size_t at, uint64_t key, union slot slot)
{
    ASSERT(node->count < NODE_ITEMS_MAX);
    memmove(node->keys + at + 1, node->keys + at, (node->count - at) * sizeof key);
    memmove(node->slots + at + 1, node->slots + at, (node->count - at) * sizeof slot);
    node->keys[at] = key;
    node->slots[at] = slot;
    node->count++;
}

static void split_child(struct shared_node *parent, size_t at)
{
    struct shared_node *left = node_own(&parent->slots[at].child), *right = node_new(left->leaf);
    ASSERT(left->count == NODE_ITEMS_MAX);
    left->count = right->count = NODE_ITEMS_MAX / 2;
    memcpy(right->keys, left->keys + left->count, right->count * sizeof *right->keys);
    memcpy(right->slots, left->slots + left->count, right->count * sizeof *right->slots);
    node_insert(parent, at + 1, right->keys[0], (union slot){.child = right});
}

struct shared_tree shared_tree_copy(const struct shared_tree *tree)
{
    if (tree->root != NULL) tree->root->references++;
    return *tree;
}

void shared_tree_deinit(struct shared_tree *tree)
{
    node_unref(tree->root);
    *tree = (struct shared_tree){0};
}

static bool seek_in(const struct shared_node *node, uint64_t key, struct shared_item *out)
{
    for (size_t at = position_of(node, key); at < node->count; at++) {
        if (node->leaf) *out = (struct shared_item){node->keys[at], node->slots[at].value};
        if (node->leaf || seek_in(node->slots[at].child, key, out)) return true;
    }
    return false;
}

bool shared_tree_seek(const struct shared_tree *tree, uint64_t key, struct shared_item *out)
{
    return tree->root != NULL && seek_in(tree->root, key, out);
}

static size_t values_in(const struct shared_node *node, const struct relation **out)
{
    size_t count = 0;
    for (size_t i = 0; i < node->count; i++) {
        if (node->leaf) out[count++] = node->slots[i].value;
        else count += values_in(node->slots[i].child, out + count);
    }
    return count;
}

void shared_tree_values(const struct shared_tree *tree, const struct relation **out)
{
    size_t count = tree->root != NULL ? values_in(tree->root, out) : 0;
    ASSERT(count == tree->count);
}

void shared_tree_set(struct shared_tree *tree, uint64_t key, const struct relation *value)
{
    struct shared_item old;
    bool exists = shared_tree_seek(tree, key, &old) && old.key == key;
    if (exists && old.value == value) return;
    if (tree->root == NULL) tree->root = node_new(true);
    if (tree->root->count == NODE_ITEMS_MAX) {
        struct shared_node *root = node_new(false);
        node_insert(root, 0, 0, (union slot){.child = tree->root});
        tree->root = root;
    }
    struct shared_node *node = node_own(&tree->root);
    while (!node->leaf) { /* full nodes are split on the way down, so a parent always has room */
        size_t at = position_of(node, key);
        if (node->slots[at].child->count == NODE_ITEMS_MAX) split_child(node, at);
        node = node_own(&node->slots[position_of(node, key)].child);
    }
    union slot slot = {.value = value != NULL ? object_ref(value) : NULL};
    if (exists) {
        node->slots[position_of(node, key)] = slot;
        object_unref(old.value);
    } else {
        node_insert(node, position_of(node, key), key, slot);
        tree->count++;
    }
}

/* Leaves NULL at `place` if the node has become empty. */
static void remove_from(struct shared_node **place, uint64_t key)
{
    struct shared_node *node = node_own(place);
    size_t at = position_of(node, key);
    if (node->leaf) {
        ASSERT(at < node->count && node->keys[at] == key);
        object_unref(node->slots[at].value);
    } else {
        remove_from(&node->slots[at].child, key);
        if (node->slots[at].child != NULL) return;
    }
    node->count--;
    memmove(node->keys + at, node->keys + at + 1, (node->count - at) * sizeof *node->keys);
    memmove(node->slots + at, node->slots + at + 1, (node->count - at) * sizeof *node->slots);
    if (node->count > 0) return;
    node_unref(node);
    *place = NULL;
}

void shared_tree_remove(struct shared_tree *tree, uint64_t key)
{
    struct shared_item old;
    if (!shared_tree_seek(tree, key, &old) || old.key != key) return;
    remove_from(&tree->root, key);
    tree->count--;
    while (tree->root != NULL && !tree->root->leaf && tree->root->count == 1) {
        struct shared_node *root = tree->root;
        tree->root = root->slots[0].child;
        tree->root->references++;
        node_unref(root);
    }
}
