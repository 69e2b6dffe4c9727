/* kv_list.c - lists: a rank tree whose items are the values, or name the rows that hold large ones.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Item:  0 | the value, if it has at most INLINE_MAX bytes; else 1 | id u64 | length u64, and the value is the element row 'v' | id. */
#include "base/mutation.h"
#include "model/kv/types/kv_type.h"
#include "model/kv/types/rank_tree.h"

#define INLINE_MAX     128u
#define TYPICAL_VALUES 64u
#define VALUE_TAG      'v'
enum { ITEM_INLINE = 0, ITEM_APART = 1, ITEM_APART_BYTES = 17 };
#define DROP_WHOLE_MIN 128u /* a list of so many values that loses them all is left to the cleaner */

struct kv_list {
    struct kv_key key;
    struct rank_tree tree;
};

/* *out_answered: the key is no list, and that is the op's result. */
static enum status list_open(struct kv_run *run, struct kv_list *list, struct bytes key, bool *out_answered)
{
    enum status st = rank_tree_open(&list->tree, run, &list->key, key, KV_TYPE_LIST, out_answered);
    return *out_answered ? kv_wrong_type(run) : st;
}

static struct bytes rest_of(struct reader *r) { return reader_bytes(r, reader_left(r)); }

static bool is_apart(struct bytes item) { return item.n == ITEM_APART_BYTES && item.p[0] == ITEM_APART; }

static struct bytes value_row(struct rank_tree *t, uint64_t id)
{
    struct buf *row = rank_tree_row(t, VALUE_TAG);
    buf_put_be64(row, id);
    return buf_view(row);
}

/* The result is valid until the view's next call. */
static enum status item_value(struct rank_tree *t, struct bytes item, struct bytes *out)
{
    if (!is_apart(item)) {
        if (item.n == 0 || item.p[0] != ITEM_INLINE) return ST_CORRUPT;
        *out = bytes_of(item.p + 1, item.n - 1);
        return ST_OK;
    }
    struct op_view *view = t->run->view;
    enum status st = kv_through(t->run, MAX(get_u64(item.p + 9), OP_ROW_COST));
    if (st == ST_OK) st = view->get(view->ctx, value_row(t, get_u64(item.p + 1)), out);
    return st == ST_NOT_FOUND ? ST_CORRUPT : st;
}

static enum status item_equals(struct rank_tree *t, struct bytes item, struct bytes value, bool *out)
{
    struct bytes stored;
    *out = false;
    if (is_apart(item) && get_u64(item.p + 9) != value.n) return ST_OK;
    enum status st = item_value(t, item, &stored);
    *out = st == ST_OK && bytes_equal(stored, value);
    return st;
}

static enum status insert_value(struct rank_tree *t, uint64_t position, struct bytes value)
{
    uint8_t item[1 + INLINE_MAX] = {ITEM_INLINE};
    if (value.n <= INLINE_MAX) {
        if (value.n != 0) memcpy(item + 1, value.p, value.n);
        return rank_tree_insert(t, position, bytes_of(item, 1 + value.n));
    }
    uint64_t id;
    enum status st = rank_tree_new_id(t, &id);
    if (st != ST_OK) return st;
    t->run->view->put(t->run->view->ctx, value_row(t, id), value);
    item[0] = ITEM_APART;
    put_u64(item + 1, id);
    put_u64(item + 9, value.n);
    return rank_tree_insert(t, position, bytes_of(item, ITEM_APART_BYTES));
}

static enum status delete_value_row(void *ctx, struct bytes item)
{
    struct rank_tree *t = ctx;
    if (is_apart(item)) t->run->view->del(t->run->view->ctx, value_row(t, get_u64(item.p + 1)));
    return ST_OK;
}

static enum status remove_values(struct rank_tree *t, uint64_t first, uint64_t count)
{
    enum status st = rank_tree_walk(t, first, count, false, delete_value_row, t);
    return st == ST_OK ? rank_tree_remove(t, first, count) : st;
}

/* Removes that many values from one end, and stores the list. */
static enum status drop_end(struct kv_list *list, uint8_t end, uint64_t count)
{
    struct rank_tree *t = &list->tree;
    if (count == t->head.count && count >= DROP_WHOLE_MIN) {
        kv_delete(t->run, &list->key);
        return ST_OK;
    }
    enum status st = remove_values(t, end == KV_END_FIRST ? 0 : t->head.count - count, count);
    if (st == ST_OK) rank_tree_store(t);
    return st;
}

struct answer {
    struct rank_tree *tree;
    struct buf *out;
};

static enum status answer_item(void *ctx, struct bytes item)
{
    struct answer *a = ctx;
    struct bytes value;
    enum status st = item_value(a->tree, item, &value);
    if (st == ST_OK) st = kv_answers(a->tree->run, value.n + 1);
    if (st == ST_OK) result_bulk(a->out, value);
    return st;
}

static enum status answer_values(struct rank_tree *t, uint64_t first, uint64_t count, bool reverse, struct buf *out)
{
    return rank_tree_walk(t, first, count, reverse, answer_item, &(struct answer){t, out});
}

static enum status answer_end(struct rank_tree *t, uint8_t end, uint64_t count, struct buf *out)
{
    return answer_values(t, end == KV_END_FIRST ? 0 : t->head.count - count, count, end != KV_END_FIRST, out);
}

/* ---- the ends ---- */

enum status kv_op_lpush(struct kv_run *run)
{
    struct kv_list list;
    struct bytes key = reader_lp(&run->body);
    uint8_t end = reader_u8(&run->body), only_existing = reader_u8(&run->body);
    uint64_t count;
    struct reader values = kv_take_list(&run->body, &count);
    bool answered;
    if (!reader_done(&run->body)) return kv_malformed(run);
    enum status st = list_open(run, &list, key, &answered);
    if (st != ST_OK || answered) return st;
    struct rank_tree *t = &list.tree;
    if (only_existing && t->head.count == 0) return kv_int(run, 0);
    for (uint64_t i = 0; i < count && st == ST_OK; i++)
        st = insert_value(t, end == KV_END_FIRST ? 0 : t->head.count, reader_lp(&values));
    if (st != ST_OK) return st;
    rank_tree_store(t);
    return kv_int(run, (int64_t)t->head.count);
}

enum status kv_op_lpop(struct kv_run *run)
{
    uint64_t key_count;
    struct reader keys = kv_take_list(&run->body, &key_count);
    uint8_t end = reader_u8(&run->body), form = reader_u8(&run->body);
    uint64_t count = reader_u64(&run->body);
    bool many = form == KV_POP_MANY || form == KV_POP_KEYED_MANY, answered;
    if (!reader_done(&run->body) || form > KV_POP_KEYED_MANY) return kv_malformed(run);
    for (uint64_t i = 0; i < key_count; i++) {
        struct kv_list list;
        enum status st = list_open(run, &list, reader_lp(&keys), &answered);
        if (st != ST_OK || answered) return st;
        if (list.tree.head.count == 0) continue;
        count = many ? MIN(count, list.tree.head.count) : 1;
        if (form >= KV_POP_KEYED_ONE) {
            result_array(run->out, 2);
            result_bulk(run->out, list.key.key);
        }
        if (many) result_array(run->out, count);
        st = answer_end(&list.tree, end, count, run->out);
        if (MUTATION("pop_keeps_last_value") && list.tree.head.count == 1) return st;
        return st == ST_OK ? drop_end(&list, end, count) : st;
    }
    if (form == KV_POP_ONE) result_nil(run->out);
    else result_nil_array(run->out);
    return ST_OK;
}

enum status kv_op_lmove(struct kv_run *run)
{
    struct kv_list from, other;
    struct bytes from_key = reader_lp(&run->body), to_key = reader_lp(&run->body);
    uint8_t from_end = reader_u8(&run->body), to_end = reader_u8(&run->body);
    bool answered, same = bytes_equal(from_key, to_key);
    if (!reader_done(&run->body)) return kv_malformed(run);
    enum status st = list_open(run, &from, from_key, &answered);
    if (st != ST_OK || answered) return st;
    if (from.tree.head.count == 0) {
        result_nil(run->out);
        return ST_OK;
    }
    if (!same) st = list_open(run, &other, to_key, &answered);
    if (st != ST_OK || answered) return st;
    struct rank_tree *to = same ? &from.tree : &other.tree;
    struct buf *moved = kv_temp(run);
    st = answer_end(&from.tree, from_end, 1, moved);
    if (st == ST_OK) st = remove_values(&from.tree, from_end == KV_END_FIRST ? 0 : from.tree.head.count - 1, 1);
    if (st != ST_OK) return st;
    struct reader r = reader_of(buf_view(moved));
    struct result value;
    result_next(&r, &value);
    st = insert_value(to, to_end == KV_END_FIRST ? 0 : to->head.count, value.bytes);
    if (st != ST_OK) return st;
    rank_tree_store(&from.tree);
    rank_tree_store(to);
    buf_put_bytes(run->out, buf_view(moved));
    return ST_OK;
}

/* ---- by position ---- */

/* LRANGE, LTRIM. */
enum status kv_op_lrange(struct kv_run *run)
{
    struct kv_list list;
    struct bytes key = reader_lp(&run->body);
    int64_t start = (int64_t)reader_u64(&run->body), stop = (int64_t)reader_u64(&run->body);
    bool answered;
    if (!reader_done(&run->body)) return kv_malformed(run);
    enum status st = list_open(run, &list, key, &answered);
    if (st != ST_OK || answered) return st;
    uint64_t length = list.tree.head.count, first, count = rank_range(start, stop, length, &first);
    if (run->op->opcode == KV_LRANGE) {
        result_array(run->out, count);
        return answer_values(&list.tree, first, count, false, run->out);
    }
    result_ok(run->out);
    st = remove_values(&list.tree, 0, first);
    return st == ST_OK ? drop_end(&list, KV_END_LAST, length - first - count) : st;
}

/* LINDEX, LSET. */
enum status kv_op_lindex(struct kv_run *run)
{
    struct kv_list list;
    struct bytes key = reader_lp(&run->body);
    int64_t index = (int64_t)reader_u64(&run->body);
    struct bytes value = rest_of(&run->body);
    bool answered;
    if (run->body.failed) return kv_malformed(run);
    enum status st = list_open(run, &list, key, &answered);
    if (st != ST_OK || answered) return st;
    uint64_t length = list.tree.head.count, position = (uint64_t)index + (index < 0 ? length : 0);
    if (run->op->opcode == KV_LINDEX) {
        if (position < length) return answer_values(&list.tree, position, 1, false, run->out);
        result_nil(run->out);
        return ST_OK;
    }
    if (position >= length) return kv_error(run, length == 0 ? "ERR no such key" : "ERR index out of range");
    st = remove_values(&list.tree, position, 1);
    if (st == ST_OK) st = insert_value(&list.tree, position, value);
    if (st != ST_OK) return st;
    rank_tree_store(&list.tree);
    result_ok(run->out);
    return ST_OK;
}

/* ---- by value ---- */

struct search {
    struct bytes value;
    bool reverse;
    uint64_t skip, wanted; /* matches */
    uint64_t examine_max;
    /* Set by find: */
    struct rank_tree *tree;
    uint64_t examined, found;
    struct buf *positions; /* u64 each, in the order found */
};

static enum status search_item(void *ctx, struct bytes item)
{
    struct search *s = ctx;
    uint64_t position = s->reverse ? s->tree->head.count - 1 - s->examined : s->examined;
    bool equal;
    s->examined++;
    enum status st = item_equals(s->tree, item, s->value, &equal);
    if (st != ST_OK || !equal) return st;
    if (s->skip != 0) {
        s->skip--;
        return ST_OK;
    }
    buf_put_u64(s->positions, position);
    return ++s->found == s->wanted ? ST_STOPPED : ST_OK;
}

/* A `wanted` or `examine_max` of 0 means no limit. */
static enum status find(struct rank_tree *t, struct search *s)
{
    uint64_t length = t->head.count, count = s->examine_max != 0 ? MIN(s->examine_max, length) : length;
    s->tree = t;
    s->positions = kv_temp(t->run);
    return rank_tree_walk(t, s->reverse ? length - count : 0, count, s->reverse, search_item, s);
}

static uint64_t found_at(const struct search *s, uint64_t i) { return get_u64(s->positions->p + 8 * i); }

static uint64_t magnitude(int64_t v) { return v < 0 ? 0 - (uint64_t)v : (uint64_t)v; }

enum status kv_op_linsert(struct kv_run *run)
{
    struct kv_list list;
    struct bytes key = reader_lp(&run->body);
    bool after = reader_u8(&run->body) != 0, answered;
    struct search pivot = {.value = reader_lp(&run->body), .wanted = 1};
    struct bytes value = rest_of(&run->body);
    if (run->body.failed) return kv_malformed(run);
    enum status st = list_open(run, &list, key, &answered);
    if (st != ST_OK || answered) return st;
    st = find(&list.tree, &pivot);
    if (st != ST_OK) return st;
    if (pivot.found == 0) return kv_int(run, list.tree.head.count == 0 ? 0 : -1);
    st = insert_value(&list.tree, found_at(&pivot, 0) + after, value);
    if (st != ST_OK) return st;
    rank_tree_store(&list.tree);
    return kv_int(run, (int64_t)list.tree.head.count);
}

enum status kv_op_lrem(struct kv_run *run)
{
    struct kv_list list;
    struct bytes key = reader_lp(&run->body);
    int64_t count = (int64_t)reader_u64(&run->body);
    struct search s = {.value = rest_of(&run->body), .reverse = count < 0, .wanted = magnitude(count)};
    bool answered;
    if (run->body.failed) return kv_malformed(run);
    enum status st = list_open(run, &list, key, &answered);
    if (st != ST_OK || answered) return st;
    st = find(&list.tree, &s);
    for (uint64_t i = 0; i < s.found && st == ST_OK; i++)
        st = remove_values(&list.tree, found_at(&s, i) - (s.reverse ? 0 : i), 1);
    if (st != ST_OK) return st;
    rank_tree_store(&list.tree);
    return kv_int(run, (int64_t)s.found);
}

enum status kv_op_lpos(struct kv_run *run)
{
    struct kv_list list;
    struct bytes key = reader_lp(&run->body);
    int64_t rank = (int64_t)reader_u64(&run->body), count = (int64_t)reader_u64(&run->body);
    struct search s = {.reverse = rank < 0, .skip = magnitude(rank) - 1, .wanted = count < 0 ? 1 : (uint64_t)count};
    s.examine_max = reader_u64(&run->body);
    s.value = rest_of(&run->body);
    bool answered;
    if (run->body.failed || rank == 0) return kv_malformed(run);
    enum status st = list_open(run, &list, key, &answered);
    if (st != ST_OK || answered) return st;
    st = find(&list.tree, &s);
    if (st != ST_OK) return st;
    if (count >= 0) result_array(run->out, s.found);
    else if (s.found == 0) result_nil(run->out);
    for (uint64_t i = 0; i < s.found; i++) result_int(run->out, (int64_t)found_at(&s, i));
    return ST_OK;
}

/* ---- the type ---- */

static enum status list_encoding(struct kv_run *run, struct kv_key *k, const char **out)
{
    *out = "quicklist";
    return ST_OK;
}

static enum status list_members(struct kv_run *run, struct kv_key *k, struct buf *out)
{
    struct rank_tree t;
    rank_tree_init(&t, run, k, KV_TYPE_LIST);
    return answer_values(&t, 0, t.head.count, false, out);
}

static enum status add_item_bytes(void *sum, struct bytes item)
{
    *(uint64_t *)sum += 1 + item.n + (is_apart(item) ? get_u64(item.p + 9) : 0);
    return ST_OK;
}

static enum status list_element_bytes(struct kv_run *run, struct kv_key *k, uint64_t *out)
{
    struct rank_tree t;
    uint64_t count = MIN(k->head.count, TYPICAL_VALUES), sum = 0;
    rank_tree_init(&t, run, k, KV_TYPE_LIST);
    enum status st = rank_tree_walk(&t, 0, count, false, add_item_bytes, &sum);
    *out = sum / MAX(count, 1);
    return st;
}

struct check {
    struct rank_tree tree;
    uint64_t rows;
};

static enum status check_item(void *ctx, struct bytes item)
{
    struct check *c = ctx;
    struct bytes value;
    enum status st = item_value(&c->tree, item, &value);
    c->rows += is_apart(item);
    return st == ST_OK && is_apart(item) && value.n != get_u64(item.p + 9) ? ST_CORRUPT : st;
}

static enum status list_check(struct kv_run *run, struct kv_key *k, uint64_t *out_rows)
{
    struct check c;
    rank_tree_init(&c.tree, run, k, KV_TYPE_LIST);
    enum status st = rank_tree_check(&c.tree, &c.rows);
    if (st == ST_OK) st = rank_tree_walk(&c.tree, 0, k->head.count, false, check_item, &c);
    *out_rows = c.rows;
    return st;
}

const struct kv_value_type kv_list_type = {.name = "list",
                                           .counted = true,
                                           .never_empty = true,
                                           .encoding = list_encoding,
                                           .members = list_members,
                                           .element_bytes = list_element_bytes,
                                           .check = list_check};
