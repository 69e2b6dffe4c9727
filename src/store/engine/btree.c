/* btree.c - an insert-only B+ tree of pointers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Key i of an inner node is the lowest key under child i, for i > 0; key 0 is not looked at. Full nodes are split on the way down, so that
 * a parent always has room. No node is empty.
 *
 * A node's *fences* are the keys of its ancestors between which it lies. Every key that a search brings to the node begins with the bytes
 * that both fences have in common, so the node skips those without a look. Its fences only ever come closer. The upper
 * nodes span many tables and can skip little, so inner nodes hold a second window of each key. */
#include "store/engine/btree.h"

#include <stdbool.h>

#include "base/bytes.h"
#include "base/status.h"

enum {
    CACHE_LINE = 64,
    HALF = BTREE_FANOUT / 2,
    WINDOW_BYTES = 16,
    SKIP_GAIN_MIN = 4, /* bytes that are worth reading all items of a node again */
};

/* 16 bytes of a key, padded with zeros. */
struct window {
    uint64_t high, low;
};

struct slot {
    struct window window; /* after the bytes that the node skips */
    const void *item;
};

struct branch {
    struct window next_window;
    struct btree_node *child;
};

struct btree_node {
    uint16_t count;
    bool is_inner;
    uint32_t skip;
    struct btree_node *prev, *next; /* of a leaf */
    struct slot slots[BTREE_FANOUT];
    struct branch branches[]; /* of an inner node */
};

/* A key as one node sees it. */
struct probe {
    struct slot slot;
    struct window next_window;
};

/* Items; NULL: that side is open. */
struct fences {
    const void *lo, *hi;
};

static inline unsigned __int128 number_of(struct window w) { return (unsigned __int128)w.high << 64 | w.low; }

static struct window window_of_short_key(struct btree_key key, size_t at)
{
    uint8_t padded[WINDOW_BYTES] = {0};
    memcpy(padded, key.bytes + at, key.size - at);
    return (struct window){get_be64(padded), get_be64(padded + 8)};
}

/* Near the key's end it loads the last 16 bytes and shifts them, which is several times as fast as a copy. */
static inline struct window window_at(struct btree_key key, size_t at)
{
    if (at >= key.size) return (struct window){0};
    if (key.size < WINDOW_BYTES) return window_of_short_key(key, at);
    size_t from = MIN(at, key.size - WINDOW_BYTES);
    unsigned __int128 bits = number_of((struct window){get_be64(key.bytes + from), get_be64(key.bytes + from + 8)})
                             << 8 * (at - from);
    return (struct window){(uint64_t)(bits >> 64), (uint64_t)bits};
}

static inline struct probe probe_for(const struct btree_node *n, struct btree_key key)
{
    ASSERT(key.size >= n->skip);
    struct probe p = {.slot = {window_at(key, n->skip), key.item}};
    if (n->is_inner) p.next_window = window_at(key, (size_t)n->skip + WINDOW_BYTES);
    return p;
}

/* Whether the windows of a key are not above those of the probe. */
static inline bool may_be_below(const struct btree_node *n, size_t at, const struct probe *p)
{
    unsigned __int128 own = number_of(n->slots[at].window), other = number_of(p->slot.window);
    if (own == other && n->is_inner) return number_of(n->branches[at].next_window) <= number_of(p->next_window);
    return own <= other;
}

static inline int compare(const struct btree *t, const struct btree_node *n, size_t at, const struct probe *p)
{
    unsigned __int128 own = number_of(n->slots[at].window), other = number_of(p->slot.window);
    if (own == other && n->is_inner) {
        own = number_of(n->branches[at].next_window);
        other = number_of(p->next_window);
    }
    if (own != other) return own < other ? -1 : 1;
    return t->compare(t->ctx, n->slots[at].item, p->slot.item);
}

/* The first position from `lo` on whose key is above the probe, or with `or_equal` not below it. Of the keys with the same windows, the
 * last is tried first: a new row or index entry mostly goes to the end of those that begin as it does. */
static size_t search(const struct btree *t, const struct btree_node *n, size_t lo, const struct probe *p, bool or_equal)
{
    size_t hi = lo;
    for (size_t step = BTREE_FANOUT; step != 0; step /= 2)
        hi += hi + step <= n->count && may_be_below(n, hi + step - 1, p) ? step : 0;
    for (size_t mid = hi - 1; lo < hi; mid = lo + (hi - lo) / 2) {
        if (compare(t, n, mid, p) < !or_equal) lo = mid + 1;
        else hi = mid;
    }
    return lo;
}

/* Also starts to load that child, all of it at once: a binary search would wait for one line after another. */
static size_t child_for(const struct btree *t, const struct btree_node *n, struct btree_key key)
{
    struct probe p = probe_for(n, key);
    size_t at = search(t, n, 1, &p, false) - 1;
    for (size_t i = 0; i < sizeof *n; i += CACHE_LINE) __builtin_prefetch((const char *)n->branches[at].child + i);
    return at;
}

static struct btree_node *node_new(struct btree *t, bool is_inner)
{
    size_t align = _Alignof(struct btree_node);
    size_t size = sizeof(struct btree_node) + (is_inner ? BTREE_FANOUT * sizeof(struct branch) : 0);
    char *p = t->allocate(t->ctx, size + align - 1);
    struct btree_node *n = (struct btree_node *)(p + -(uintptr_t)p % align);
    n->count = 0;
    n->is_inner = is_inner;
    n->skip = 0;
    n->prev = n->next = NULL;
    return n;
}

static void set_key(struct btree_node *n, size_t at, struct probe p)
{
    n->slots[at] = p.slot;
    if (n->is_inner) n->branches[at].next_window = p.next_window;
}

/* `child` is NULL in a leaf. */
static void node_insert(struct btree_node *n, size_t at, struct probe p, struct btree_node *child)
{
    ASSERT(at <= n->count && n->count < BTREE_FANOUT);
    size_t behind = n->count++ - at;
    memmove(n->slots + at + 1, n->slots + at, behind * sizeof *n->slots);
    if (n->is_inner) {
        memmove(n->branches + at + 1, n->branches + at, behind * sizeof *n->branches);
        n->branches[at].child = child;
    }
    set_key(n, at, p);
}

static struct fences fences_of_child(const struct btree_node *n, size_t at, struct fences own)
{
    return (struct fences){at != 0 ? n->slots[at].item : own.lo, at + 1 < n->count ? n->slots[at + 1].item : own.hi};
}

static void skip_common_bytes(const struct btree *t, struct btree_node *n, struct fences fences)
{
    if (fences.lo == NULL || fences.hi == NULL) return;
    struct btree_key lo = t->key_of(t->ctx, fences.lo), hi = t->key_of(t->ctx, fences.hi);
    uint32_t common = n->skip;
    while (common < MIN(lo.size, hi.size) && lo.bytes[common] == hi.bytes[common]) common++;
    if (common < n->skip + SKIP_GAIN_MIN) return;
    n->skip = common;
    for (size_t i = n->is_inner; i < n->count; i++) __builtin_prefetch(n->slots[i].item);
    for (size_t i = n->is_inner; i < n->count; i++) set_key(n, i, probe_for(n, t->key_of(t->ctx, n->slots[i].item)));
}

/* Moves the upper half of a full child to a new node beside it. The fences are the parent's. */
static void split_child(struct btree *t, struct btree_node *parent, size_t at, struct fences fences)
{
    struct btree_node *left = parent->branches[at].child, *right = node_new(t, left->is_inner);
    left->count = right->count = HALF;
    right->skip = left->skip;
    memcpy(right->slots, left->slots + HALF, HALF * sizeof *left->slots);
    if (left->is_inner) {
        memcpy(right->branches, left->branches + HALF, HALF * sizeof *left->branches);
    } else {
        right->prev = left;
        right->next = left->next;
        if (left->next != NULL) left->next->prev = right;
        left->next = right;
    }
    node_insert(parent, at + 1, probe_for(parent, t->key_of(t->ctx, right->slots[0].item)), right);
    skip_common_bytes(t, left, fences_of_child(parent, at, fences));
    skip_common_bytes(t, right, fences_of_child(parent, at + 1, fences));
}

/* Inserts the key if it belongs into the finger's leaf, behind the finger. It is never the leaf's lowest, so no parent changes.
 * Only keys that begin alike are tried, as others seldom belong there. */
static bool insert_at_finger(struct btree *t, struct btree_finger *f, struct btree_key key)
{
    struct btree_node *n = f->leaf;
    if (n == NULL || f->at >= n->count || n->count == BTREE_FANOUT) return false;
    struct btree_key last = t->key_of(t->ctx, n->slots[f->at].item);
    size_t alike = MAX(n->skip, (uint32_t)WINDOW_BYTES), at = f->at + 1;
    if (MIN(key.size, last.size) < alike || memcmp(key.bytes, last.bytes, alike) != 0) return false;
    struct probe p = probe_for(n, key);
    if (compare(t, n, f->at, &p) > 0) return false;
    if (at < n->count && compare(t, n, at, &p) < 0) at = search(t, n, at + 1, &p, false);
    if (at == n->count && n->next != NULL && t->compare(t->ctx, n->next->slots[0].item, key.item) < 0) return false;
    node_insert(n, at, p, NULL);
    f->at = at;
    return true;
}

void btree_insert(struct btree *t, struct btree_key key)
{
    for (unsigned i = 0; i < ARRAY_COUNT(t->fingers); i++) {
        if (!insert_at_finger(t, &t->fingers[i], key)) continue;
        t->last_finger = i;
        return;
    }
    if (t->root == NULL) t->root = node_new(t, false);
    if (t->root->count == BTREE_FANOUT) {
        struct btree_node *root = node_new(t, true);
        node_insert(root, 0, (struct probe){0}, t->root);
        t->root = root;
        t->height++;
    }
    struct btree_node *n = t->root;
    struct fences fences = {0};
    while (n->is_inner) {
        size_t at = child_for(t, n, key);
        if (n->branches[at].child->count == BTREE_FANOUT) {
            struct probe p = probe_for(n, key);
            split_child(t, n, at, fences);
            at += compare(t, n, at + 1, &p) < 0;
        }
        fences = fences_of_child(n, at, fences);
        n = n->branches[at].child;
    }
    struct probe p = probe_for(n, key);
    size_t at = search(t, n, 0, &p, false);
    node_insert(n, at, p, NULL);
    t->last_finger ^= 1;
    t->fingers[t->last_finger] = (struct btree_finger){n, at};
}

size_t btree_read(const struct btree *t, const struct btree_key *key, enum btree_from from,
                  const void *out[BTREE_FANOUT])
{
    bool up = from == BTREE_AT_OR_ABOVE || from == BTREE_ABOVE;
    const struct btree_node *n = t->root;
    if (n == NULL) return 0;
    while (n->is_inner) n = n->branches[key != NULL ? child_for(t, n, *key) : up ? 0 : n->count - 1u].child;
    size_t cut = up ? 0 : n->count; /* between the two sides */
    if (key != NULL) {
        struct probe p = probe_for(n, *key);
        cut = search(t, n, 0, &p, from == BTREE_AT_OR_ABOVE || from == BTREE_BELOW);
    }
    if (cut == (up ? n->count : 0)) {
        n = up ? n->next : n->prev;
        if (n == NULL) return 0;
        cut = up ? 0 : n->count;
    }
    size_t first = up ? cut : 0, count = up ? n->count - cut : cut;
    for (size_t i = 0; i < count; i++) out[i] = n->slots[first + i].item;
    return count;
}
