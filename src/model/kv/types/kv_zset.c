/* kv_zset.c - sorted sets: the ops on one set.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Scores are only added, compared and printed, which gives the same result on every machine. */
#include "model/kv/types/kv_zset.h"

#include <math.h>
#include <stdio.h>

#include "model/view/row_tree.h"

#define SMALL_MEMBERS  128u /* Redis has another encoding for larger sets, and for longer members than … */
#define SMALL_BYTES    64u  /* … this */
#define DROP_WHOLE_MIN 128u /* a set of so many members that loses them all is left to the cleaner */

struct zset {
    struct kv_key key;
    struct rank_tree tree;
};

struct bytes kv_score_text(double score, char text[KV_SCORE_TEXT_MAX])
{
    if (isinf(score)) return bytes_str(score > 0 ? "inf" : "-inf");
    if (fabs(score) < 1e17 && score == (double)(int64_t)score) return bytes_of(text, i64_to_text((int64_t)score, text));
    return bytes_of(text, (size_t)snprintf(text, KV_SCORE_TEXT_MAX, "%.17g", score));
}

static void answer_score(struct kv_run *run, uint64_t score)
{
    char text[KV_SCORE_TEXT_MAX];
    result_double(run->out, kv_score_text(kv_score_decode(score), text));
}

/* *out_answered: the key is no sorted set, and that is the op's result. */
static enum status zset_open(struct kv_run *run, struct zset *z, struct bytes key, bool *out_answered)
{
    enum status st = rank_tree_open(&z->tree, run, &z->key, key, KV_TYPE_ZSET, out_answered);
    return *out_answered ? kv_wrong_type(run) : st;
}

static struct bytes member_row(struct rank_tree *t, struct bytes member)
{
    struct buf *row = rank_tree_row(t, ZSET_MEMBER_TAG);
    buf_put_be48(row, key_hash48(member));
    buf_put_bytes(row, member);
    return buf_view(row);
}

static struct bytes make_item(struct buf *item, uint64_t score, struct bytes member)
{
    buf_clear(item);
    buf_put_be64(item, score);
    buf_put_bytes(item, member);
    return buf_view(item);
}

enum status zset_score(struct rank_tree *t, struct bytes member, uint64_t *out)
{
    struct bytes value;
    if (t->head.count == 0 || member.n > KV_KEY_MAX) return ST_NOT_FOUND;
    enum status st = t->run->view->get(t->run->view->ctx, member_row(t, member), &value);
    if (st != ST_OK) return st;
    if (value.n != ZSET_SCORE_BYTES) return ST_CORRUPT;
    *out = get_u64(value.p);
    return ST_OK;
}

enum status zset_add_item(struct rank_tree *t, struct bytes item)
{
    uint8_t score[ZSET_SCORE_BYTES];
    struct bytes member = zset_item_member(item);
    put_u64(score, get_be64(item.p));
    t->run->view->put(t->run->view->ctx, member_row(t, member), bytes_of(score, sizeof score));
    if (t->head.count >= SMALL_MEMBERS || member.n > SMALL_BYTES) t->head.form = KV_FORM_RAW;
    return rank_tree_insert(t, 0, item);
}

/* Takes the item out of the tree; its member's row stays. */
static enum status unrank(struct rank_tree *t, struct bytes item)
{
    uint64_t position;
    enum status st = rank_tree_position(t, item, &position);
    if (st != ST_OK) return st;
    return position < t->head.count ? rank_tree_remove(t, position, 1) : ST_CORRUPT;
}

static enum status delete_member_row(void *ctx, struct bytes item)
{
    struct rank_tree *t = ctx;
    if (item.n < ZSET_SCORE_BYTES) return ST_CORRUPT;
    t->run->view->del(t->run->view->ctx, member_row(t, zset_item_member(item)));
    return ST_OK;
}

/* Removes the members at these positions, and stores the set. */
static enum status drop_range(struct zset *z, uint64_t first, uint64_t count)
{
    struct rank_tree *t = &z->tree;
    if (count == t->head.count && count >= DROP_WHOLE_MIN) {
        kv_delete(t->run, &z->key);
        return ST_OK;
    }
    enum status st = kv_through_rows(t->run, count / 4);
    if (st == ST_OK) st = rank_tree_walk(t, first, count, false, delete_member_row, t);
    if (st == ST_OK) st = rank_tree_remove(t, first, count);
    if (st == ST_OK) rank_tree_store(t);
    return st;
}

enum status zset_answer_item(struct kv_run *run, struct bytes item, bool with_score)
{
    enum status st = item.n >= ZSET_SCORE_BYTES ? kv_answers(run, item.n) : ST_CORRUPT;
    if (st != ST_OK) return st;
    result_bulk(run->out, zset_item_member(item));
    if (with_score) answer_score(run, get_be64(item.p));
    return ST_OK;
}

static enum status answer_member(void *run, struct bytes item) { return zset_answer_item(run, item, false); }
static enum status answer_with_score(void *run, struct bytes item) { return zset_answer_item(run, item, true); }

static enum status answer_as_pair(void *ctx, struct bytes item)
{
    struct kv_run *run = ctx;
    result_array(run->out, 2);
    return zset_answer_item(run, item, true);
}

static void answer_head(struct kv_run *run, uint64_t count, bool with_scores)
{
    if (with_scores) result_pairs(run->out, count);
    else result_array(run->out, count);
}

/* ---- by member ---- */

/* Checks ZADD's pairs. Returns the error, or NULL. */
static const char *check_pairs(struct reader pairs, uint64_t count)
{
    bool fits = true;
    for (uint64_t i = 0; i < count && !pairs.failed; i++) {
        uint64_t score = reader_u64(&pairs);
        double value = kv_score_decode(score);
        pairs.failed = pairs.failed || isnan(value) || kv_score_encode(value) != score;
        fits = reader_lp(&pairs).n <= KV_KEY_MAX && fits;
    }
    if (!reader_done(&pairs)) return "ERR malformed operation";
    return fits ? NULL : "ERR a member is longer than 65535 bytes";
}

static bool may_change(uint8_t flags, uint64_t old, uint64_t score)
{
    return !(flags & KV_ZADD_NX) && !(flags & KV_ZADD_GT && score <= old) && !(flags & KV_ZADD_LT && score >= old);
}

enum status kv_op_zadd(struct kv_run *run)
{
    struct zset z;
    struct bytes key = reader_lp(&run->body);
    uint8_t flags = reader_u8(&run->body);
    uint64_t count = reader_varint(&run->body), score = 0;
    const char *error = check_pairs(run->body, count);
    bool answered, allowed = false;
    if (error != NULL) return kv_error(run, error);
    if (flags & KV_ZADD_INCR && count != 1) return kv_malformed(run);
    enum status st = zset_open(run, &z, key, &answered);
    if (st != ST_OK || answered) return st;
    struct buf *item = kv_temp(run);
    int64_t counted = 0;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t old = 0;
        score = reader_u64(&run->body);
        struct bytes member = reader_lp(&run->body);
        st = zset_score(&z.tree, member, &old);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        bool exists = st == ST_OK;
        if (exists && flags & KV_ZADD_INCR && !(flags & KV_ZADD_NX)) {
            double sum = kv_score_decode(old) + kv_score_decode(score);
            if (isnan(sum)) return kv_error(run, "ERR resulting score is not a number (NaN)");
            score = kv_score_encode(sum);
        }
        allowed = exists ? may_change(flags, old, score) : !(flags & KV_ZADD_XX);
        if (!allowed || (exists && score == old)) continue;
        st = exists ? unrank(&z.tree, make_item(item, old, member)) : ST_OK;
        if (st == ST_OK) st = zset_add_item(&z.tree, make_item(item, score, member));
        if (st != ST_OK) return st;
        counted += !exists || flags & KV_ZADD_CH;
    }
    rank_tree_store(&z.tree);
    if (!(flags & KV_ZADD_INCR)) return kv_int(run, counted);
    if (allowed) answer_score(run, score);
    else result_nil(run->out);
    return ST_OK;
}

enum status kv_op_zrem(struct kv_run *run)
{
    struct zset z;
    struct bytes key = reader_lp(&run->body);
    uint64_t count, score;
    struct reader members = kv_take_list(&run->body, &count);
    bool answered;
    if (!reader_done(&run->body)) return kv_malformed(run);
    enum status st = zset_open(run, &z, key, &answered);
    if (st != ST_OK || answered) return st;
    struct buf *item = kv_temp(run);
    uint64_t before = z.tree.head.count;
    for (uint64_t i = 0; i < count; i++) {
        struct bytes member = reader_lp(&members);
        st = zset_score(&z.tree, member, &score);
        if (st == ST_NOT_FOUND) continue;
        if (st == ST_OK) st = unrank(&z.tree, make_item(item, score, member));
        if (st == ST_OK) st = delete_member_row(&z.tree, buf_view(item));
        if (st != ST_OK) return st;
    }
    rank_tree_store(&z.tree);
    return kv_int(run, (int64_t)(before - z.tree.head.count));
}

enum status kv_op_zscore(struct kv_run *run)
{
    struct zset z;
    struct bytes key = reader_lp(&run->body);
    bool as_array = reader_u8(&run->body) != 0, answered;
    uint64_t count, score;
    struct reader members = kv_take_list(&run->body, &count);
    if (!reader_done(&run->body) || (!as_array && count != 1)) return kv_malformed(run);
    enum status st = zset_open(run, &z, key, &answered);
    if (st != ST_OK || answered) return st;
    if (as_array) result_array(run->out, count);
    for (uint64_t i = 0; i < count; i++) {
        st = zset_score(&z.tree, reader_lp(&members), &score);
        if (st == ST_OK) answer_score(run, score);
        else if (st == ST_NOT_FOUND) result_nil(run->out);
        else return st;
    }
    return ST_OK;
}

enum status kv_op_zrank(struct kv_run *run)
{
    struct zset z;
    struct bytes key = reader_lp(&run->body);
    bool reverse = reader_u8(&run->body) != 0, answered;
    struct bytes member = reader_bytes(&run->body, reader_left(&run->body));
    uint64_t score, position;
    if (run->body.failed) return kv_malformed(run);
    enum status st = zset_open(run, &z, key, &answered);
    if (st != ST_OK || answered) return st;
    st = zset_score(&z.tree, member, &score);
    bool with_score = run->op->opcode == KV_ZRANK_SCORE;
    if (st == ST_NOT_FOUND) {
        (with_score ? result_nil_array : result_nil)(run->out);
        return ST_OK;
    }
    if (st == ST_OK) st = rank_tree_position(&z.tree, make_item(kv_temp(run), score, member), &position);
    if (st != ST_OK) return st;
    if (with_score) result_array(run->out, 2);
    result_int(run->out, (int64_t)(reverse ? z.tree.head.count - 1 - position : position));
    if (with_score) answer_score(run, score);
    return ST_OK;
}

/* ---- ranges ---- */

struct bound {
    uint8_t kind;    /* enum kv_bound */
    uint64_t number; /* a position or a score */
    struct bytes member;
};

struct range {
    uint8_t by;
    bool reverse;
    struct bound bounds[2];
    int64_t offset, limit;
};

static void take_range(struct reader *r, struct range *out)
{
    *out = (struct range){.by = reader_u8(r)};
    out->reverse = reader_u8(r) != 0;
    for (struct bound *b = out->bounds; b < out->bounds + 2; b++) {
        if (out->by != KV_BY_POSITION) b->kind = reader_u8(r);
        if (out->by == KV_BY_MEMBER) b->member = reader_lp(r);
        else b->number = reader_u64(r);
    }
    out->offset = (int64_t)reader_u64(r);
    out->limit = (int64_t)reader_u64(r);
    r->failed = r->failed || out->by > KV_BY_MEMBER;
}

struct comparison {
    struct bytes member;
    int order; /* of the item's member, against that */
};

static enum status compare_member(void *ctx, struct bytes item)
{
    struct comparison *c = ctx;
    if (item.n < ZSET_SCORE_BYTES) return ST_CORRUPT;
    c->order = bytes_compare(zset_item_member(item), c->member);
    return ST_OK;
}

/* How many items lie before the place where the range begins, or ends if `upper`. A range of members is found by bisecting the
 * positions, so it means something only where the members are in the order of their bytes. */
static enum status bound_position(struct rank_tree *t, const struct range *range, bool upper, uint64_t *out)
{
    const struct bound *b = &range->bounds[upper];
    *out = b->kind == KV_BOUND_HIGHEST ? t->head.count : 0;
    if (b->kind >= KV_BOUND_LOWEST || t->head.count == 0) return ST_OK;
    bool behind = (b->kind == KV_BOUND_CLOSED) == upper; /* what equals the bound comes before the place */
    if (range->by == KV_BY_SCORE)
        return rank_tree_position(t, make_item(kv_temp(t->run), b->number + behind, b->member), out);
    for (uint64_t end = t->head.count; *out < end;) {
        struct comparison c = {.member = b->member};
        uint64_t middle = *out + (end - *out) / 2;
        enum status st = rank_tree_walk(t, middle, 1, false, compare_member, &c);
        if (st != ST_OK) return st;
        if (c.order < 0 || (c.order == 0 && behind)) *out = middle + 1;
        else end = middle;
    }
    return ST_OK;
}

static enum status range_positions(struct rank_tree *t, const struct range *range, uint64_t *out_first,
                                   uint64_t *out_count)
{
    uint64_t first = 0, end = 0, count;
    if (range->by == KV_BY_POSITION) {
        count = rank_range((int64_t)range->bounds[0].number, (int64_t)range->bounds[1].number, t->head.count, &first);
        *out_first = range->reverse ? t->head.count - first - count : first;
        *out_count = count;
        return ST_OK;
    }
    enum status st = bound_position(t, range, false, &first);
    if (st == ST_OK) st = bound_position(t, range, true, &end);
    end = MAX(first, end);
    uint64_t skipped = MIN((uint64_t)range->offset, end - first); /* a negative offset skips all */
    count = MIN((uint64_t)range->limit, end - first - skipped);   /* a negative limit is none */
    *out_first = range->reverse ? end - skipped - count : first + skipped;
    *out_count = count;
    return st;
}

/* ZRANGE, ZREMRANGE. */
enum status kv_op_zrange(struct kv_run *run)
{
    struct zset z;
    struct range range;
    struct bytes key = reader_lp(&run->body);
    bool removes = run->op->opcode == KV_ZREMRANGE, answered;
    take_range(&run->body, &range);
    uint8_t answer = removes ? KV_ZANSWER_COUNT : reader_u8(&run->body);
    uint64_t first, count;
    if (!reader_done(&run->body)) return kv_malformed(run);
    enum status st = zset_open(run, &z, key, &answered);
    if (st != ST_OK || answered) return st;
    st = range_positions(&z.tree, &range, &first, &count);
    if (st == ST_OK && removes) st = drop_range(&z, first, count);
    if (st != ST_OK) return st;
    if (answer == KV_ZANSWER_COUNT) return kv_int(run, (int64_t)count);
    bool scores = answer == KV_ZANSWER_SCORES;
    answer_head(run, count, scores);
    return rank_tree_walk(&z.tree, first, count, range.reverse, scores ? answer_with_score : answer_member, run);
}

static enum status copy_item(void *to, struct bytes item)
{
    return item.n >= ZSET_SCORE_BYTES ? zset_add_item(to, item) : ST_CORRUPT;
}

enum status kv_op_zrangestore(struct kv_run *run)
{
    struct zset from, to;
    struct range range;
    struct bytes to_key = reader_lp(&run->body), from_key = reader_lp(&run->body);
    uint64_t first, count;
    bool answered;
    take_range(&run->body, &range);
    if (!reader_done(&run->body)) return kv_malformed(run);
    enum status st = zset_open(run, &from, from_key, &answered);
    if (st != ST_OK || answered) return st;
    st = range_positions(&from.tree, &range, &first, &count);
    if (st == ST_OK) st = kv_through_rows(run, count);
    if (st == ST_OK) st = kv_open_front(run, &to.key, to_key);
    if (st != ST_OK) return st;
    rank_tree_init_new(&to.tree, run, &to.key, KV_TYPE_ZSET);
    st = rank_tree_walk(&from.tree, first, count, false, copy_item, &to.tree);
    if (st != ST_OK) return st;
    rank_tree_store(&to.tree);
    return kv_int(run, (int64_t)count);
}

enum status kv_op_zpop(struct kv_run *run)
{
    uint64_t key_count;
    struct reader keys = kv_take_list(&run->body, &key_count);
    bool highest = reader_u8(&run->body) != KV_END_FIRST, answered;
    uint8_t form = reader_u8(&run->body);
    uint64_t count = reader_u64(&run->body);
    if (!reader_done(&run->body) || form > KV_POP_KEYED_MANY) return kv_malformed(run);
    for (uint64_t i = 0; i < key_count; i++) {
        struct zset z;
        enum status st = zset_open(run, &z, reader_lp(&keys), &answered);
        if (st != ST_OK || answered) return st;
        uint64_t length = z.tree.head.count;
        if (length == 0) continue;
        count = form == KV_POP_MANY || form == KV_POP_KEYED_MANY ? MIN(count, length) : 1;
        if (form == KV_POP_MANY) result_pairs(run->out, count);
        else result_array(run->out, form == KV_POP_KEYED_ONE ? 3 : 2);
        if (form >= KV_POP_KEYED_ONE) result_bulk(run->out, z.key.key);
        if (form == KV_POP_KEYED_MANY) result_array(run->out, count);
        uint64_t first = highest ? length - count : 0;
        rank_tree_visit answer = form == KV_POP_KEYED_MANY ? answer_as_pair : answer_with_score;
        st = rank_tree_walk(&z.tree, first, count, highest, answer, run);
        return st == ST_OK ? drop_range(&z, first, count) : st;
    }
    if (form >= KV_POP_KEYED_ONE) result_nil_array(run->out);
    else result_array(run->out, 0);
    return ST_OK;
}

/* ---- random members, and scans ---- */

/* n different members, each set of them equally likely (Floyd's algorithm). */
static enum status answer_sample(struct rank_tree *t, struct rng *rng, uint64_t n, rank_tree_visit answer)
{
    struct row_tree chosen = {0};
    enum status st = ST_OK;
    for (uint64_t last = t->head.count - n; last < t->head.count && st == ST_OK; last++) {
        uint64_t position = rng_below(rng, last + 1);
        if (row_tree_find(&chosen, bytes_of(&position, sizeof position)) != NULL) position = last;
        row_tree_put(&chosen, bytes_of(&position, sizeof position), (struct bytes){0});
        st = rank_tree_walk(t, position, 1, false, answer, t->run);
    }
    row_tree_deinit(&chosen);
    return st;
}

enum status kv_op_zrandmember(struct kv_run *run)
{
    struct zset z;
    struct rng rng;
    struct bytes key = reader_lp(&run->body);
    rng_init(&rng, reader_u64(&run->body));
    uint8_t flags = reader_u8(&run->body);
    int64_t count = (int64_t)reader_u64(&run->body);
    bool answered, scores = flags & KV_RAND_VALUES;
    if (!reader_done(&run->body) || count < -(int64_t)KV_RAND_REPEAT_MAX) return kv_malformed(run);
    enum status st = zset_open(run, &z, key, &answered);
    if (st != ST_OK || answered) return st;
    uint64_t length = z.tree.head.count;
    if (!(flags & KV_RAND_COUNT)) {
        if (length != 0) return answer_sample(&z.tree, &rng, 1, answer_member);
        result_nil(run->out);
        return ST_OK;
    }
    uint64_t n = count < 0 && length != 0 ? (uint64_t)-count : MIN((uint64_t)count, length);
    rank_tree_visit answer = scores ? answer_with_score : answer_member;
    answer_head(run, n, scores);
    if (count >= 0 && n == length) return rank_tree_walk(&z.tree, 0, n, true, answer, run);
    st = kv_through_rows(run, n / 4);
    if (count >= 0) return st == ST_OK ? answer_sample(&z.tree, &rng, n, answer) : st;
    for (uint64_t i = 0; i < n && st == ST_OK; i++)
        st = rank_tree_walk(&z.tree, rng_below(&rng, length), 1, false, answer, run);
    return st;
}

struct scan {
    struct kv_run *run;
    struct buf *out;
    struct bytes pattern;
    uint64_t left, matched;
    uint64_t last_hash, cursor;
    enum status status;
};

static enum status scan_member(struct scan *s, struct bytes member, uint64_t score)
{
    char text[KV_SCORE_TEXT_MAX];
    if (!kv_glob(s->pattern, member)) return ST_OK;
    result_bulk(s->out, member);
    result_bulk(s->out, kv_score_text(kv_score_decode(score), text));
    s->matched++;
    return kv_answers(s->run, member.n + ZSET_SCORE_BYTES);
}

static enum status scan_item(void *ctx, struct bytes item)
{
    return item.n >= ZSET_SCORE_BYTES ? scan_member(ctx, zset_item_member(item), get_be64(item.p)) : ST_CORRUPT;
}

static bool scan_row(void *ctx, struct bytes row, struct bytes value)
{
    struct scan *s = ctx;
    struct reader r = reader_of(row);
    reader_bytes(&r, kv_element_at(row) + 1);
    uint64_t hash = reader_be48(&r);
    if (s->left == 0 && hash != s->last_hash) { /* members with one hash stay together */
        s->cursor = hash;
        return false;
    }
    s->left -= s->left != 0;
    s->last_hash = hash;
    struct bytes member = reader_bytes(&r, reader_left(&r));
    s->status = r.failed || value.n != ZSET_SCORE_BYTES ? ST_CORRUPT : scan_member(s, member, get_u64(value.p));
    return s->status == ST_OK;
}

enum status kv_op_zscan(struct kv_run *run)
{
    struct zset z;
    struct bytes key = reader_lp(&run->body);
    uint64_t cursor = reader_u64(&run->body), count = reader_u64(&run->body);
    struct scan s = {.run = run, .out = kv_temp(run), .left = MAX(count, 1)};
    s.pattern = reader_bytes(&run->body, reader_left(&run->body));
    bool answered;
    if (run->body.failed) return kv_malformed(run);
    enum status st = zset_open(run, &z, key, &answered);
    if (st != ST_OK || answered) return st;
    if (z.tree.head.count <= SMALL_MEMBERS) {
        st = rank_tree_walk(&z.tree, 0, z.tree.head.count, false, scan_item, &s);
    } else if (cursor >> 48 == 0) {
        struct buf *lo = kv_temp(run);
        buf_put_bytes(lo, buf_view(rank_tree_row(&z.tree, ZSET_MEMBER_TAG)));
        buf_put_be48(lo, cursor);
        struct bytes hi = buf_view(rank_tree_row(&z.tree, ZSET_MEMBER_TAG + 1));
        st = kv_through_rows(run, MIN(s.left, z.tree.head.count));
        if (st == ST_OK) st = run->view->scan(run->view->ctx, buf_view(lo), hi, false, scan_row, &s);
        if (st == ST_OK) st = s.status;
    }
    if (st != ST_OK) return st;
    char text[24];
    result_array(run->out, 2);
    result_bulk(run->out, bytes_of(text, u64_to_text(s.cursor, text)));
    result_array(run->out, 2 * s.matched);
    buf_put_bytes(run->out, buf_view(s.out));
    return ST_OK;
}

/* ---- the type ---- */

static enum status zset_encoding(struct kv_run *run, struct kv_key *k, const char **out)
{
    *out = k->head.form == KV_FORM_RAW ? "skiplist" : "listpack";
    return ST_OK;
}

static enum status zset_members(struct kv_run *run, struct kv_key *k, struct buf *out)
{
    struct rank_tree t;
    struct buf *result = run->out;
    rank_tree_init(&t, run, k, KV_TYPE_ZSET);
    run->out = out;
    enum status st = rank_tree_walk(&t, 0, t.head.count, false, answer_member, run);
    run->out = result;
    return st;
}

static enum status check_item(void *tree, struct bytes item)
{
    uint64_t score;
    enum status st = item.n >= ZSET_SCORE_BYTES ? zset_score(tree, zset_item_member(item), &score) : ST_CORRUPT;
    return st == ST_NOT_FOUND || (st == ST_OK && score != get_be64(item.p)) ? ST_CORRUPT : st;
}

static enum status zset_check(struct kv_run *run, struct kv_key *k, uint64_t *out_rows)
{
    struct rank_tree t;
    rank_tree_init(&t, run, k, KV_TYPE_ZSET);
    enum status st = rank_tree_check(&t, out_rows);
    *out_rows += t.head.count;
    return st == ST_OK ? rank_tree_walk(&t, 0, t.head.count, false, check_item, &t) : st;
}

const struct kv_value_type kv_zset_type = {.name = "zset",
                                           .counted = true,
                                           .never_empty = true,
                                           .encoding = zset_encoding,
                                           .members = zset_members,
                                           .check = zset_check};
