/* rank_tree.c - a counted B+ tree in element rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Nodes are read by their key. A scan over a row for each element would give no ranks, and at the head of a busy queue
 * it would pass every deleted row until the next compaction. Nodes are halved but never merged, so the height is
 * logarithmic in the number of insertions, and a drained tree shrinks back to one node. A list keeps values over 128
 * bytes in rows of their own. A sorted set also has a row for each member, with its score. */
#include "model/kv/types/rank_tree.h"

#include "base/mem.h"
#include "model/kv/move/kv_handover.h"

/* These decide which rows an op writes, so they never change. */
#define ENTRIES_MAX    48u
#define NODE_BYTES_MAX 2048u
#define SPLIT_MIN      4u /* fewer entries stay together however large they are */

#define NODE_TAG       'n'
#define CHUNK_BYTES    8192u
#define SERIES_OPS_MAX 128u /* bounds the nodes in memory */
#define ITEM_COST      64u  /* of an item that a walk passes, in the units of op_view.budget */

struct rank_entry {
    struct bytes bytes; /* leaf: the item. Inner node: no item of this child is below it; not used of the first child */
    uint64_t id, count;
    struct rank_node *child; /* NULL: not in memory */
};

struct rank_node {
    uint64_t id;
    uint8_t level;
    bool dirty;
    uint32_t n;
    struct rank_entry entries[ENTRIES_MAX + 1];
};

struct rank_series {
    struct kv_run run;     /* for its memory */
    struct kv_key key;     /* only `key` and `at` are set */
    struct rank_tree tree; /* as the last sub-op has left it; without a root, nothing is to be written */
    unsigned ops;
};

static void series_write(struct rank_series *series)
{
    if (series->tree.root != NULL) rank_tree_store_nodes(&series->tree);
    series->tree.root = NULL;
}

static void series_join(struct rank_series *series, struct rank_tree *t)
{
    ASSERT(bytes_equal(series->key.key, t->key->key));
    if (series->tree.head.incarnation != t->head.incarnation) series_write(series); /* the key was deleted whole */
    ASSERT(series->tree.root == NULL || series->tree.head.count == t->head.count);
    series->key.at = t->key->at;
    t->series = series;
    t->root = series->tree.root;
    t->next_id = series->tree.next_id;
}

static void series_keep(struct rank_series *series, struct rank_tree *t)
{
    if (t->head.incarnation == 0 && t->head.count != 0) t->head.incarnation = kv_incarnation(t->run);
    series->tree.head = t->head;
    series->tree.root = t->head.count != 0 ? t->root : NULL;
    series->tree.next_id = t->next_id;
}

static void *allocate(struct rank_tree *t, size_t size)
{
    if (t->series != NULL) t = &t->series->tree;
    size = (size + 7) & ~(size_t)7;
    if (t->chunk == NULL || t->chunk->cap - t->chunk->n < size) {
        t->chunk = kv_temp(t->run);
        buf_reserve(t->chunk, MAX(size, CHUNK_BYTES));
    }
    return buf_extend(t->chunk, size);
}

void rank_tree_init_new(struct rank_tree *t, struct kv_run *run, struct kv_key *k, uint8_t type)
{
    *t = (struct rank_tree){.run = run, .key = k, .head = {.type = type}, .sorted = type == KV_TYPE_ZSET};
    t->changed = true;
}

void rank_tree_init(struct rank_tree *t, struct kv_run *run, struct kv_key *k, uint8_t type)
{
    rank_tree_init_new(t, run, k, type);
    t->changed = false;
    if (k->head.type == type) t->head = k->head;
}

void rank_tree_init_beside_fields(struct rank_tree *t, struct kv_run *run, struct kv_key *k, uint64_t incarnation,
                                  uint64_t count)
{
    *t = (struct rank_tree){
        .run = run, .key = k, .head = {.type = KV_HASH, .incarnation = incarnation, .count = count}, .sorted = true};
}

enum status rank_tree_open(struct rank_tree *t, struct kv_run *run, struct kv_key *k, struct bytes key, uint8_t type,
                           bool *out_wrong_type)
{
    enum status st = kv_open_front(run, k, key);
    *out_wrong_type = st == ST_OK && !kv_may_be(k, type);
    if (st == ST_OK) rank_tree_init(t, run, k, type);
    if (st == ST_OK && !*out_wrong_type && run->nested && run->made->series != NULL) series_join(run->made->series, t);
    return st;
}

struct buf *rank_tree_row(struct rank_tree *t, uint8_t tag)
{
    struct kv_run *run = t->run;
    if (t->head.incarnation == 0) t->head.incarnation = kv_incarnation(run);
    buf_clear(&run->row);
    row_prefix(&run->row, run->view->table, &t->key->at, SPACE_ELEMENT);
    buf_put_be64(&run->row, t->head.incarnation);
    if (t->head.type == KV_HASH) buf_put_be48(&run->row, KV_RESERVED_HASH);
    buf_put_u8(&run->row, tag);
    return &run->row;
}

static struct bytes node_row(struct rank_tree *t, uint64_t id)
{
    struct buf *row = rank_tree_row(t, NODE_TAG);
    buf_put_be64(row, id);
    return buf_view(row);
}

static struct rank_node *node_new(struct rank_tree *t, uint64_t id, uint8_t level)
{
    struct rank_node *node = allocate(t, sizeof *node);
    node->id = id;
    node->level = level;
    node->dirty = true;
    node->n = 0;
    return node;
}

/* Reads a node into the tree's own memory, or into `passing`, which the next such read overwrites. */
static enum status node_read(struct rank_tree *t, uint64_t id, struct buf *passing, struct rank_node **out)
{
    struct op_view *view = t->run->view;
    struct bytes value;
    enum status st = view->get(view->ctx, node_row(t, id), &value);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
    if (value.n == 0) return ST_CORRUPT;
    size_t size = sizeof(struct rank_node) + value.n;
    if (passing != NULL) buf_clear(passing);
    struct rank_node *node = passing != NULL ? (void *)buf_extend(passing, size) : allocate(t, size);
    struct reader r = reader_of(bytes_of(memcpy(node + 1, value.p, value.n), value.n));
    if (id == 0) t->next_id = reader_varint(&r);
    node->id = id;
    node->level = reader_u8(&r);
    node->dirty = false;
    uint64_t n = reader_varint(&r);
    if (n == 0 || n > ENTRIES_MAX || node->level >= RANK_TREE_LEVELS_MAX - 1) return ST_CORRUPT;
    node->n = (uint32_t)n;
    for (struct rank_entry *e = node->entries; e < node->entries + n; e++) {
        e->id = node->level != 0 ? reader_varint(&r) : 0;
        e->count = node->level != 0 ? reader_varint(&r) : 1;
        e->bytes = reader_lp(&r);
        e->child = NULL;
    }
    *out = node;
    return reader_done(&r) ? ST_OK : ST_CORRUPT;
}

static uint64_t node_count(const struct rank_node *node)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < node->n; i++) count += node->entries[i].count;
    return count;
}

static enum status load_root(struct rank_tree *t)
{
    if (t->root != NULL) return ST_OK;
    if (t->head.count == 0) {
        t->root = node_new(t, 0, 0);
        t->next_id = 1;
        return ST_OK;
    }
    enum status st = node_read(t, 0, NULL, &t->root);
    return st == ST_OK && node_count(t->root) != t->head.count ? ST_CORRUPT : st;
}

/* A child that is not kept is valid until the next one of its level is read. */
static enum status load_child(struct rank_tree *t, struct rank_node *parent, uint32_t i, bool keep,
                              struct rank_node **out)
{
    struct rank_entry *e = &parent->entries[i];
    struct buf **passing = &t->passing[parent->level];
    *out = e->child;
    if (e->child != NULL) return ST_OK;
    if (!keep && *passing == NULL) *passing = kv_temp(t->run);
    enum status st = node_read(t, e->id, keep ? NULL : *passing, out);
    if (st != ST_OK) return st;
    if ((*out)->level + 1 != parent->level || node_count(*out) != e->count) return ST_CORRUPT;
    if (keep) e->child = *out;
    return ST_OK;
}

enum status rank_tree_new_id(struct rank_tree *t, uint64_t *out)
{
    enum status st = load_root(t);
    if (st != ST_OK) return st;
    t->root->dirty = true;
    *out = t->next_id++;
    return ST_OK;
}

/* ---- searching ---- */

/* In a leaf, the first item at or above the bytes; in an inner node, the child that would have them. */
static uint32_t search(const struct rank_node *node, struct bytes item)
{
    bool leaf = node->level == 0;
    uint32_t lo = leaf ? 0 : 1, hi = node->n;
    while (lo < hi) {
        uint32_t middle = (lo + hi) / 2;
        int order = bytes_compare(node->entries[middle].bytes, item);
        if (order < 0 || (order == 0 && !leaf)) lo = middle + 1;
        else hi = middle;
    }
    return leaf ? lo : lo - 1;
}

enum status rank_tree_position(struct rank_tree *t, struct bytes item, uint64_t *out)
{
    ASSERT(t->sorted);
    *out = 0;
    enum status st = load_root(t);
    for (struct rank_node *node = t->root; st == ST_OK;) {
        uint32_t found = search(node, item);
        for (uint32_t i = 0; i < found; i++) *out += node->entries[i].count;
        if (node->level == 0) break;
        st = load_child(t, node, found, true, &node);
    }
    return st;
}

/* ---- inserting ---- */

static bool overflows(const struct rank_node *node)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < node->n; i++) bytes += node->entries[i].bytes.n;
    return node->n > ENTRIES_MAX || (bytes > NODE_BYTES_MAX && node->n >= SPLIT_MIN);
}

static void insert_entry(struct rank_node *node, uint32_t i, struct rank_entry entry)
{
    ASSERT(i <= node->n && node->n <= ENTRIES_MAX);
    memmove(node->entries + i + 1, node->entries + i, (node->n - i) * sizeof entry);
    node->entries[i] = entry;
    node->n++;
    node->dirty = true;
}

/* The shortest beginning of `above` that is greater than `below`. */
static struct bytes separator(struct bytes below, struct bytes above)
{
    size_t common = 0;
    while (common < below.n && common < above.n && below.p[common] == above.p[common]) common++;
    return bytes_of(above.p, MIN(common + 1, above.n));
}

static void split_child(struct rank_tree *t, struct rank_node *parent, uint32_t i)
{
    struct rank_node *left = parent->entries[i].child, *right = node_new(t, t->next_id++, left->level);
    right->n = left->n / 2;
    left->n -= right->n;
    memcpy(right->entries, left->entries + left->n, right->n * sizeof *right->entries);
    struct rank_entry entry = {.id = right->id, .count = node_count(right), .child = right};
    if (t->sorted) entry.bytes = right->entries[0].bytes;
    if (t->sorted && left->level == 0) entry.bytes = separator(left->entries[left->n - 1].bytes, entry.bytes);
    parent->entries[i].count -= entry.count;
    insert_entry(parent, i + 1, entry);
}

static enum status insert_below(struct rank_tree *t, struct rank_node *node, uint64_t position, struct bytes item)
{
    uint32_t i = t->sorted ? search(node, item) : 0;
    if (node->level == 0) {
        insert_entry(node, t->sorted ? i : (uint32_t)position, (struct rank_entry){.bytes = item, .count = 1});
        return ST_OK;
    }
    for (; !t->sorted && i + 1 < node->n && position > node->entries[i].count; i++) position -= node->entries[i].count;
    struct rank_node *child;
    enum status st = load_child(t, node, i, true, &child);
    if (st == ST_OK) st = insert_below(t, child, position, item);
    if (st != ST_OK) return st;
    node->entries[i].count++;
    node->dirty = true;
    if (overflows(child)) split_child(t, node, i);
    return ST_OK;
}

enum status rank_tree_insert(struct rank_tree *t, uint64_t position, struct bytes item)
{
    ASSERT(position <= t->head.count && item.n != 0);
    struct bytes copy = bytes_of(memcpy(allocate(t, item.n), item.p, item.n), item.n);
    enum status st = load_root(t);
    if (st == ST_OK) st = insert_below(t, t->root, position, copy);
    if (st != ST_OK) return st;
    t->head.count++;
    t->changed = true;
    if (!overflows(t->root)) return ST_OK;
    struct rank_node *old = t->root;
    old->id = t->next_id++;
    t->root = node_new(t, 0, (uint8_t)(old->level + 1));
    insert_entry(t->root, 0, (struct rank_entry){.id = old->id, .count = t->head.count, .child = old});
    split_child(t, t->root, 0);
    return ST_OK;
}

/* ---- removing ---- */

static void delete_node(struct rank_tree *t, uint64_t id) { t->run->view->del(t->run->view->ctx, node_row(t, id)); }

static enum status delete_subtree(struct rank_tree *t, struct rank_node *parent, uint32_t i)
{
    enum status st = ST_OK;
    if (parent->level > 1) {
        struct rank_node *child;
        st = load_child(t, parent, i, false, &child);
        for (uint32_t k = 0; st == ST_OK && k < child->n; k++) st = delete_subtree(t, child, k);
    }
    delete_node(t, parent->entries[i].id);
    return st;
}

static enum status remove_below(struct rank_tree *t, struct rank_node *node, uint64_t first, uint64_t count)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < node->n; i++) {
        struct rank_entry *e = &node->entries[i];
        uint64_t skipped = MIN(first, e->count), taken = MIN(count, e->count - skipped);
        enum status st = ST_OK;
        if (node->level != 0 && taken == e->count) {
            st = delete_subtree(t, node, i);
        } else if (node->level != 0 && taken != 0) {
            struct rank_node *child;
            st = load_child(t, node, i, true, &child);
            if (st == ST_OK) st = remove_below(t, child, skipped, taken);
        }
        if (st != ST_OK) return st;
        first -= skipped;
        count -= taken;
        e->count -= taken;
        if (e->count != 0) node->entries[kept++] = *e;
    }
    node->n = kept;
    node->dirty = true;
    return ST_OK;
}

enum status rank_tree_remove(struct rank_tree *t, uint64_t first, uint64_t count)
{
    ASSERT(first <= t->head.count && count <= t->head.count - first);
    if (count == 0) return ST_OK;
    enum status st = kv_through(t->run, count * ITEM_COST);
    if (st == ST_OK) st = load_root(t);
    if (st == ST_OK) st = remove_below(t, t->root, first, count);
    while (st == ST_OK && t->root->level != 0 && t->root->n == 1) {
        st = load_child(t, t->root, 0, true, &t->root);
        if (st != ST_OK) break;
        delete_node(t, t->root->id);
        t->root->id = 0;
        t->root->dirty = true;
    }
    if (st != ST_OK) return st;
    if (t->root->n == 0) t->root->level = 0;
    t->head.count -= count;
    t->changed = true;
    return ST_OK;
}

/* ---- walking ---- */

struct walk {
    bool reverse;
    uint64_t skip, left; /* items, in the direction of the walk */
    rank_tree_visit visit;
    void *ctx;
};

static enum status walk_below(struct rank_tree *t, struct rank_node *node, struct walk *w)
{
    enum status st = ST_OK;
    for (uint32_t step = 0; step < node->n && w->left != 0 && st == ST_OK; step++) {
        uint32_t i = w->reverse ? node->n - 1 - step : step;
        const struct rank_entry *e = &node->entries[i];
        if (w->skip >= e->count) {
            w->skip -= e->count;
        } else if (node->level == 0) {
            w->left--;
            st = kv_through(t->run, ITEM_COST + e->bytes.n);
            if (st == ST_OK) st = w->visit(w->ctx, e->bytes);
        } else {
            struct rank_node *child;
            bool has_end = w->skip + w->left <= e->count; /* likely to be changed next, so worth keeping */
            st = load_child(t, node, i, has_end, &child);
            if (st == ST_OK) st = walk_below(t, child, w);
        }
    }
    return st;
}

enum status rank_tree_walk(struct rank_tree *t, uint64_t first, uint64_t count, bool reverse, rank_tree_visit visit,
                           void *ctx)
{
    ASSERT(first <= t->head.count && count <= t->head.count - first);
    if (count == 0) return ST_OK;
    struct walk w = {reverse, reverse ? t->head.count - first - count : first, count, visit, ctx};
    enum status st = load_root(t);
    if (st == ST_OK) st = walk_below(t, t->root, &w);
    return st == ST_STOPPED ? ST_OK : st;
}

/* ---- storing ---- */

static void store_below(struct rank_tree *t, struct rank_node *node, struct buf *value)
{
    if (!node->dirty) return; /* whatever changes a node changes those above it */
    buf_clear(value);
    if (node->id == 0) buf_put_varint(value, t->next_id);
    buf_put_u8(value, node->level);
    buf_put_varint(value, node->n);
    for (const struct rank_entry *e = node->entries; e < node->entries + node->n; e++) {
        if (node->level != 0) {
            buf_put_varint(value, e->id);
            buf_put_varint(value, e->count);
        }
        buf_put_lp(value, e->bytes);
    }
    t->run->view->put(t->run->view->ctx, node_row(t, node->id), buf_view(value));
    node->dirty = false;
    for (uint32_t i = 0; node->level != 0 && i < node->n; i++)
        if (node->entries[i].child != NULL) store_below(t, node->entries[i].child, value);
}

void rank_tree_store_nodes(struct rank_tree *t)
{
    t->changed = false;
    if (t->head.count != 0) store_below(t, t->root, kv_temp(t->run));
    else delete_node(t, 0);
}

void rank_tree_store(struct rank_tree *t)
{
    if (!t->changed) return;
    t->changed = false;
    if (t->series != NULL) series_keep(t->series, t);
    if (t->head.count != 0) {
        if (t->series == NULL) rank_tree_store_nodes(t);
        kv_store(t->run, t->key, &t->head);
    } else if (t->head.incarnation != 0 && t->head.incarnation == t->key->head.incarnation) {
        rank_tree_store_nodes(t);
        kv_unlink(t->run, t->key); /* no row is left, so there is no garbage */
    } else {
        kv_delete(t->run, t->key);
    }
}

/* ---- series ---- */

/* These ops open one tree, and never answer an error once they have changed it. */
static bool suits_series(const struct op *op, struct bytes *out_key)
{
    struct reader body = reader_of(op->body);
    bool pops = op->opcode == KV_LPOP || op->opcode == KV_ZPOP;
    if (pops ? reader_varint(&body) != 1 : op->opcode != KV_LPUSH && op->opcode != KV_ZADD && op->opcode != KV_ZREM)
        return false;
    *out_key = reader_lp(&body);
    return !body.failed;
}

/* History and handovers make rows of their own from each write. */
static bool only_last_write_counts(const struct op_view *view)
{
    return view->put != NULL && !view->keep_history && view->counters->handover.state == HANDOVER_NONE;
}

void rank_series_next(struct kv_run *multi, const struct op *sub)
{
    struct rank_series *series = multi->made->series;
    struct bytes key = {0};
    bool suits = suits_series(sub, &key) && only_last_write_counts(multi->view);
    if (suits && series != NULL && bytes_equal(key, series->key.key) && ++series->ops < SERIES_OPS_MAX) return;
    (void)rank_series_end(multi, ST_OK);
    if (!suits) return;
    series = multi->made->series = mem_zalloc(sizeof *series);
    kv_run_init(&series->run, multi->op, multi->view, multi->made, NULL);
    series->key.key = key;
    series->tree.run = &series->run;
    series->tree.key = &series->key;
}

enum status rank_series_end(struct kv_run *multi, enum status st)
{
    struct rank_series *series = multi->made->series;
    if (series == NULL) return st;
    if (st == ST_OK) series_write(series);
    kv_run_deinit(&series->run);
    mem_free(series);
    multi->made->series = NULL;
    return st;
}

/* ---- checking ---- */

/* `floor` is the last item or separator that was passed. */
static enum status check_below(struct rank_tree *t, struct rank_node *node, struct buf *floor, uint64_t *nodes)
{
    enum status st = node->id < t->next_id ? ST_OK : ST_CORRUPT;
    ++*nodes;
    for (uint32_t i = 0; i < node->n && st == ST_OK; i++) {
        if (t->sorted && (node->level == 0 || i != 0)) {
            if (bytes_compare(buf_view(floor), node->entries[i].bytes) > 0) return ST_CORRUPT;
            buf_clear(floor);
            buf_put_bytes(floor, node->entries[i].bytes);
            if (node->level == 0) buf_put_u8(floor, 0); /* what follows an item is greater */
        }
        if (node->level == 0) continue;
        struct rank_node *child;
        st = load_child(t, node, i, false, &child);
        if (st == ST_OK) st = check_below(t, child, floor, nodes);
    }
    return st;
}

enum status rank_tree_check(struct rank_tree *t, uint64_t *out_nodes)
{
    *out_nodes = 0;
    enum status st = load_root(t);
    return st == ST_OK ? check_below(t, t->root, kv_temp(t->run), out_nodes) : st;
}

uint64_t rank_range(int64_t start, int64_t stop, uint64_t length, uint64_t *out_first)
{
    int64_t n = (int64_t)length;
    start = start < 0 ? MAX(start + n, 0) : start;
    stop = stop < 0 ? stop + n : MIN(stop, n - 1);
    *out_first = start <= stop ? (uint64_t)start : 0;
    return start <= stop ? (uint64_t)(stop - start + 1) : 0;
}
