/* kv_zset_combine.c - unions, intersections and differences of sorted sets. A plain set counts as one whose scores are 1.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An intersection goes through its smallest source and a difference through its first, and both look each member up in the others.
 * A union goes through all its sources and sorts what they have by member. */
#include <math.h>
#include <stdlib.h>

#include "model/kv/types/kv_zset.h"

#define SOURCES_MAX 4096u

struct source {
    struct kv_key key;
    struct rank_tree tree; /* unless it is a plain set */
    double weight;
};

/* A member of the result. */
struct entry {
    size_t at;         /* of its item in combination.items */
    struct bytes item; /* p is set once all items are there */
    double score;
};

struct combination {
    struct kv_run *run;
    struct source **sources;
    uint64_t source_count;
    uint8_t op, aggregate;
    uint64_t current; /* the source that is being gone through */
    uint64_t count, count_max;
    struct buf *items, *entries;
};

static double weighted(const struct source *s, double score)
{
    double product = score * s->weight;
    return isnan(product) ? 0 : product;
}

static double aggregate(const struct combination *c, double a, double b)
{
    if (c->aggregate == KV_AGGREGATE_MIN) return b < a ? b : a;
    if (c->aggregate == KV_AGGREGATE_MAX) return b > a ? b : a;
    return isnan(a + b) ? 0 : a + b;
}

static enum status source_score(struct kv_run *run, struct source *s, struct bytes member, double *out)
{
    struct bytes unused;
    uint64_t score = kv_score_encode(1);
    enum status st = s->key.head.type == KV_TYPE_SET ? kv_element_get(run, &s->key, member, &unused)
                                                     : zset_score(&s->tree, member, &score);
    *out = kv_score_decode(score);
    return st;
}

static enum status take_member(struct combination *c, struct bytes member, double score)
{
    score = weighted(c->sources[c->current], score);
    for (uint64_t i = 1; i < c->source_count && c->op != KV_UNION; i++) {
        double other;
        enum status st = kv_through_rows(c->run, 1);
        if (st == ST_OK) st = source_score(c->run, c->sources[i], member, &other);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        if ((st == ST_OK) != (c->op == KV_INTER)) return ST_OK;
        if (c->op == KV_INTER) score = aggregate(c, score, other * c->sources[i]->weight);
    }
    struct entry e = {.at = c->items->n, .item = {.n = ZSET_SCORE_BYTES + member.n}, .score = score};
    enum status st = kv_answers(c->run, e.item.n + sizeof e); /* it is memory, whether or not it is answered */
    if (st != ST_OK) return st;
    buf_put_u64(c->items, 0);
    buf_put_bytes(c->items, member);
    buf_put(c->entries, &e, sizeof e);
    return ++c->count == c->count_max ? ST_STOPPED : ST_OK;
}

static enum status take_item(void *ctx, struct bytes item)
{
    if (item.n < ZSET_SCORE_BYTES) return ST_CORRUPT;
    return take_member(ctx, zset_item_member(item), kv_score_decode(get_be64(item.p)));
}

static enum status take_source(struct combination *c)
{
    struct source *s = c->sources[c->current];
    if (s->key.head.type != KV_TYPE_SET) return rank_tree_walk(&s->tree, 0, s->tree.head.count, false, take_item, c);
    struct buf *members = kv_temp(c->run);
    enum status st = kv_elements_put(c->run, &s->key, KV_HASH_FIELDS, members);
    struct reader r = reader_of(buf_view(members));
    for (struct result member; st == ST_OK && result_next(&r, &member);) st = take_member(c, member.bytes, 1);
    return st == ST_STOPPED ? ST_OK : st;
}

/* Equal members stay in the order of their sources, because a sum depends on the order of its terms. */
static int by_member(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    int order = bytes_compare(zset_item_member(x->item), zset_item_member(y->item));
    return order != 0 ? order : (x->at > y->at) - (x->at < y->at);
}

static int by_item(const void *a, const void *b)
{
    return bytes_compare(((const struct entry *)a)->item, ((const struct entry *)b)->item);
}

static void merge_equal_members(struct combination *c, struct entry *entries)
{
    uint64_t kept = 1;
    qsort(entries, c->count, sizeof *entries, by_member);
    for (uint64_t i = 1; i < c->count; i++) {
        struct entry *last = &entries[kept - 1];
        if (bytes_equal(zset_item_member(last->item), zset_item_member(entries[i].item)))
            last->score = aggregate(c, last->score, entries[i].score);
        else entries[kept++] = entries[i];
    }
    c->count = kept;
}

/* Smallest first, as Redis adds them up. */
static void sort_sources(struct combination *c)
{
    for (uint64_t i = 1; i < c->source_count; i++) {
        struct source *s = c->sources[i];
        uint64_t k = i;
        for (; k > 0 && c->sources[k - 1]->key.head.count > s->key.head.count; k--) c->sources[k] = c->sources[k - 1];
        c->sources[k] = s;
    }
}

/* Leaves c->count entries in the order of the result. */
static enum status combine(struct combination *c)
{
    enum status st = ST_OK;
    if (c->op != KV_DIFF) sort_sources(c);
    for (; c->current < (c->op == KV_UNION ? c->source_count : 1) && st == ST_OK; c->current++) st = take_source(c);
    if (st != ST_OK || c->count == 0) return st;
    struct entry *entries = (void *)c->entries->p;
    for (uint64_t i = 0; i < c->count; i++) entries[i].item.p = c->items->p + entries[i].at;
    if (c->op == KV_UNION) merge_equal_members(c, entries);
    for (uint64_t i = 0; i < c->count; i++) put_be64(c->items->p + entries[i].at, kv_score_encode(entries[i].score));
    qsort(entries, c->count, sizeof *entries, by_item);
    return ST_OK;
}

static enum status open_sources(struct combination *c, struct reader keys, struct reader weights, bool *out_wrong_type)
{
    struct source *all = (void *)buf_extend(kv_temp(c->run), c->source_count * sizeof *all);
    ASSERT(all != NULL || c->source_count == 0);
    c->sources = (void *)buf_extend(kv_temp(c->run), c->source_count * sizeof(struct source *));
    for (uint64_t i = 0; i < c->source_count; i++) {
        struct source *s = c->sources[i] = &all[i];
        enum status st = rank_tree_open(&s->tree, c->run, &s->key, reader_lp(&keys), KV_TYPE_ZSET, out_wrong_type);
        *out_wrong_type = *out_wrong_type && s->key.head.type != KV_TYPE_SET;
        if (st != ST_OK || *out_wrong_type) return st;
        s->weight = kv_score_decode(reader_u64(&weights));
    }
    return ST_OK;
}

static enum status store(struct combination *c, struct bytes key)
{
    const struct entry *entries = (const void *)c->entries->p;
    struct kv_key k;
    struct rank_tree tree;
    enum status st = kv_through_rows(c->run, c->count);
    if (st == ST_OK) st = kv_open_front(c->run, &k, key);
    rank_tree_init_new(&tree, c->run, &k, KV_TYPE_ZSET);
    for (uint64_t i = 0; i < c->count && st == ST_OK; i++) st = zset_add_item(&tree, entries[i].item);
    if (st != ST_OK) return st;
    rank_tree_store(&tree);
    return kv_int(c->run, (int64_t)c->count);
}

/* ZCOMBINE, ZSTORE. */
enum status kv_op_zcombine(struct kv_run *run)
{
    struct combination c = {.run = run, .items = kv_temp(run), .entries = kv_temp(run)};
    struct reader keys = kv_take_list(&run->body, &c.source_count);
    bool stores = run->op->opcode == KV_ZSTORE, wrong_type = false;
    if (run->body.failed || c.source_count <= stores) return kv_malformed(run);
    struct bytes destination = stores ? reader_lp(&keys) : (struct bytes){0};
    c.source_count -= stores;
    c.op = reader_u8(&run->body);
    c.aggregate = reader_u8(&run->body);
    struct reader weights = reader_of(reader_bytes(&run->body, c.source_count * ZSET_SCORE_BYTES));
    uint8_t answer = reader_u8(&run->body);
    c.count_max = reader_u64(&run->body);
    if (!reader_done(&run->body) || c.op > KV_DIFF) return kv_malformed(run);
    if (c.source_count > SOURCES_MAX) return kv_error(run, "ERR more than 4096 sets at once");
    enum status st = open_sources(&c, keys, weights, &wrong_type);
    if (wrong_type) return kv_wrong_type(run);
    if (st == ST_OK) st = combine(&c);
    if (st != ST_OK) return st;
    if (stores) return store(&c, destination);
    if (answer == KV_ZANSWER_COUNT) return kv_int(run, (int64_t)c.count);
    if (answer == KV_ZANSWER_SCORES) result_pairs(run->out, c.count);
    else result_array(run->out, c.count);
    const struct entry *entries = (const void *)c.entries->p;
    for (uint64_t i = 0; i < c.count && st == ST_OK; i++)
        st = zset_answer_item(run, entries[i].item, answer == KV_ZANSWER_SCORES);
    return st;
}
