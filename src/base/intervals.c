/* intervals.c - a set of intervals of byte strings, which may overlap.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/intervals.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/status.h"

struct interval {
    struct interval *left, *right;
    const struct interval *furthest; /* of this subtree, the one with the highest upper bound */
    void *item;
    uint64_t serial; /* orders equal lower bounds; its hash is the priority */
    uint8_t lo_bytes, hi_bytes;
    uint8_t bounds[]; /* lo, hi */
};

static struct bytes lo_of(const struct interval *i) { return bytes_of(i->bounds, i->lo_bytes); }
static struct bytes hi_of(const struct interval *i) { return bytes_of(i->bounds + i->lo_bytes, i->hi_bytes); }
static bool outranks(const struct interval *a, const struct interval *b)
{
    return hash_u64(a->serial) > hash_u64(b->serial);
}

static bool before(const struct interval *a, const struct interval *b)
{
    int order = bytes_compare(lo_of(a), lo_of(b));
    return order != 0 ? order < 0 : a->serial < b->serial;
}

static const struct interval *further(const struct interval *a, const struct interval *tree)
{
    return tree != NULL && bytes_compare(hi_of(tree->furthest), hi_of(a)) > 0 ? tree->furthest : a;
}

/* Its children have changed. */
static struct interval *updated(struct interval *i)
{
    i->furthest = further(further(i, i->left), i->right);
    return i;
}

/* Into those before `at`, and the others. */
static void split(struct interval *tree, const struct interval *at, struct interval **out_left,
                  struct interval **out_right)
{
    if (tree == NULL) {
        *out_left = *out_right = NULL;
    } else if (before(tree, at)) {
        split(tree->right, at, &tree->right, out_right);
        *out_left = updated(tree);
    } else {
        split(tree->left, at, out_left, &tree->left);
        *out_right = updated(tree);
    }
}

/* All of `left` are before all of `right`. */
static struct interval *join(struct interval *left, struct interval *right)
{
    if (left == NULL || right == NULL) return left != NULL ? left : right;
    if (outranks(left, right)) {
        left->right = join(left->right, right);
        return updated(left);
    }
    right->left = join(left, right->left);
    return updated(right);
}

struct interval *intervals_add(struct intervals *s, struct bytes lo, struct bytes hi, void *item)
{
    ASSERT(lo.n <= INTERVAL_BOUND_MAX && hi.n <= INTERVAL_BOUND_MAX && item != NULL);
    struct interval *i = mem_alloc(sizeof *i + lo.n + hi.n), *left, *right;
    *i = (struct interval){
        .furthest = i, .item = item, .serial = ++s->added, .lo_bytes = (uint8_t)lo.n, .hi_bytes = (uint8_t)hi.n};
    if (lo.n != 0) memcpy(i->bounds, lo.p, lo.n);
    if (hi.n != 0) memcpy(i->bounds + lo.n, hi.p, hi.n);
    split(s->root, i, &left, &right);
    s->root = join(join(left, i), right);
    return i;
}

static struct interval *without(struct interval *tree, const struct interval *i)
{
    ASSERT(tree != NULL);
    if (tree == i) return join(tree->left, tree->right);
    if (before(i, tree)) tree->left = without(tree->left, i);
    else tree->right = without(tree->right, i);
    return updated(tree);
}

void intervals_remove(struct intervals *s, struct interval *i)
{
    if (i == NULL) return;
    s->root = without(s->root, i);
    mem_free(i);
}

void *intervals_find(const struct intervals *s, struct bytes lo, struct bytes hi, bool (*accept)(void *ctx, void *item),
                     void *ctx)
{
    for (const struct interval *i = s->root; i != NULL && bytes_compare(hi_of(i->furthest), lo) > 0; i = i->right) {
        void *item = intervals_find(&(struct intervals){.root = i->left}, lo, hi, accept, ctx);
        if (item != NULL || bytes_compare(lo_of(i), hi) >= 0) return item;
        if (bytes_compare(hi_of(i), lo) > 0 && accept(ctx, i->item)) return i->item;
    }
    return NULL;
}
