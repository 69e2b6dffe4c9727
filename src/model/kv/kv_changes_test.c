/* kv_changes_test.c - what is told of a table's changes is what has happened to its heads.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Random ops on few keys, in partitions that are split and merged all the time over the same rows. After each op the heads are
 * compared with those before it: that is what has changed. Then changes are asked for, from any time, of any intervals, in answers
 * of any size; and of each key alone, which its own history has to answer in the same way. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/tier_test_util.h"
#include "model/kv/kv_changes.h"
#include "model/kv/kv_internal.h"
#include "model/kv/kv_test_util.h"

#define KEYS       14
#define EVENTS_MAX 4000
#define CUTS_MAX   5

struct event {
    hlc_t ts;
    uint8_t what;
    unsigned key;
};

struct table {
    struct kv_bench b;
    struct rng rng;
    struct point all_lo, all_hi, cuts[CUTS_MAX]; /* between partitions; rising */
    unsigned cut_count;
    struct event events[EVENTS_MAX];
    size_t event_count;
    struct buf heads[KEYS]; /* as they were before the op */
};

static struct bytes key_name(unsigned i)
{
    static char names[KEYS][12];
    snprintf(names[i], sizeof names[i], i < 6 ? "{a}%u" : i % 2 == 0 ? "ab%u" : "b%u", i);
    return bytes_str(names[i]);
}

static int by_place(const void *a, const void *b) { return point_compare(a, b); }

/* Splits a partition or merges two. */
static void reshape(struct table *t)
{
    if (t->cut_count == CUTS_MAX || (t->cut_count != 0 && rng_chance(&t->rng, 2))) {
        t->cuts[rng_below(&t->rng, t->cut_count)] = t->cuts[t->cut_count - 1];
        t->cut_count--;
    } else {
        struct point at;
        place_of(t->b.m.base.by, key_name((unsigned)rng_below(&t->rng, KEYS)), &at);
        bool can = point_compare(&at, &t->all_lo) > 0;
        for (unsigned i = 0; i < t->cut_count; i++) can = can && !point_equal(&t->cuts[i], &at);
        if (can) t->cuts[t->cut_count++] = at;
    }
    qsort(t->cuts, t->cut_count, sizeof t->cuts[0], by_place);
}

/* From now on the view is the partition that has the point. */
static void enter(struct table *t, const struct point *at)
{
    t->b.m.lo = t->all_lo;
    t->b.m.hi = t->all_hi;
    for (unsigned i = 0; i < t->cut_count; i++) {
        if (point_compare(&t->cuts[i], at) <= 0) t->b.m.lo = t->cuts[i];
        else {
            t->b.m.hi = t->cuts[i];
            break;
        }
    }
}

static struct bytes head_now(struct table *t, unsigned key)
{
    struct buf row = {0};
    row_head(&row, 1, t->b.m.base.by, key_name(key));
    const struct row_node *n = row_tree_find(&t->b.m.rows, buf_view(&row));
    buf_deinit(&row);
    return n != NULL ? n->value : (struct bytes){0};
}

static void run(struct table *t, unsigned key, uint16_t opcode)
{
    struct point at;
    hlc_t ts = t->b.ts;
    place_of(t->b.m.base.by, key_name(key), &at);
    enter(t, &at);
    for (unsigned i = 0; i < KEYS; i++) {
        buf_clear(&t->heads[i]);
        buf_put_bytes(&t->heads[i], head_now(t, i));
    }
    bench_run(&t->b, opcode, 0);
    assert_int_equal(t->b.status, ST_OK);
    for (unsigned i = 0; i < KEYS; i++) {
        struct bytes was = buf_view(&t->heads[i]), is = head_now(t, i);
        struct kv_head h = {0};
        if (bytes_equal(was, is)) continue;
        if (is.n == 0) assert_true(kv_head_decode(was, &h));
        uint8_t what = is.n != 0                         ? is.p[0] == KV_LONG ? KV_STRING : is.p[0]
                                               : kv_head_expired(&h, hlc_ms(ts)) ? KV_CHANGE_EXPIRED
                                                         : KV_CHANGE_DELETED;
        assert_true(t->event_count < EVENTS_MAX);
        t->events[t->event_count++] = (struct event){ts, what, i};
    }
    if (rng_chance(&t->rng, 3)) t->b.ts += hlc_from_ms(rng_below(&t->rng, 20));
}

static void write_something(struct table *t)
{
    struct buf *body = &t->b.body;
    unsigned key = (unsigned)rng_below(&t->rng, KEYS), other = (unsigned)rng_below(&t->rng, 6);
    struct bytes name = key_name(key), pair[2] = {BYTES_LIT("f"), BYTES_LIT("v")};
    struct kv_when when = {rng_chance(&t->rng, 3) ? KV_WHEN_RELATIVE : KV_WHEN_NONE,
                           1 + (int64_t)rng_below(&t->rng, 60)};
    struct buf sub = {0};
    struct point at;
    switch (rng_below(&t->rng, 9)) {
    case 0:
    case 1:
        kv_build_set(body, name, 0, when, BYTES_LIT("value"));
        run(t, key, KV_SET);
        break;
    case 2:
        kv_build_keys(body, &name, 1);
        run(t, key, KV_DEL);
        break;
    case 3:
        kv_build_keys(body, &name, 1);
        run(t, key, KV_DEL);
        kv_build_hset(body, name, pair, 1);
        run(t, key, KV_HSET);
        break;
    case 4: /* becomes long */
        kv_build_keys(body, &name, 1);
        run(t, key, KV_DEL);
        buf_put_lp(body, name);
        buf_put_u64(body, KV_STRING_MAX);
        buf_put_u64(body, KV_INLINE_MAX);
        buf_put_u8(body, 'x');
        run(t, key, KV_SETRANGE);
        break;
    case 5:
        if (place_ordered(t->b.m.base.by)) break;
        kv_build_two(body, key_name(other), key_name((other + 1) % 6));
        run(t, other, KV_RENAME);
        break;
    case 6: /* comes and goes, or goes and comes, in one op */
        kv_build_multi(body, NULL, 0, 2);
        for (int i = 0; i < 2; i++) {
            bool del = (i == 0) == (key % 2 == 0);
            buf_clear(&sub);
            if (del) kv_build_keys(&sub, &name, 1);
            else kv_build_set(&sub, name, 0, when, BYTES_LIT("once"));
            kv_build_multi_op(body, del ? KV_DEL : KV_SET, 0, buf_view(&sub));
        }
        run(t, key, KV_MULTI);
        break;
    case 7:
        place_of(t->b.m.base.by, name, &at);
        kv_build_expire_sweep(body, &at, 1, 3);
        run(t, key, KV_EXPIRE_SWEEP);
        break;
    default:
        kv_build_key(body, name);
        run(t, key, KV_PERSIST);
        break;
    }
    buf_deinit(&sub);
}

/* ---- reading ---- */

struct told {
    hlc_t closed, floor;
    bool more;
    struct event events[EVENTS_MAX];
    size_t count;
};

static void take_answer(struct table *t, struct told *out)
{
    struct reader in = reader_of(buf_view(&t->b.result));
    struct result r[4], ts, what, key;
    assert_true(result_next(&in, &r[0]) && r[0].tag == 'a' && r[0].count == 4);
    for (int i = 0; i < 4; i++) assert_true(result_next(&in, &r[i]));
    out->closed = (hlc_t)r[0].number;
    out->floor = (hlc_t)r[1].number;
    out->more = r[2].number != 0;
    assert_true(r[3].count % 3 == 0);
    for (uint64_t i = 0; i < r[3].count / 3; i++) {
        assert_true(result_next(&in, &ts) && result_next(&in, &what) && result_next(&in, &key));
        unsigned k = 0;
        while (k < KEYS && !bytes_equal(key_name(k), key.bytes)) k++;
        assert_true(k < KEYS && out->count < EVENTS_MAX);
        out->events[out->count++] = (struct event){(hlc_t)ts.number, (uint8_t)what.number, k};
    }
}

static int by_time(const void *a, const void *b)
{
    const struct event *x = a, *y = b;
    if (x->ts != y->ts) return x->ts < y->ts ? -1 : 1;
    return (int)x->key - (int)y->key;
}

/* All that is closed of an interval, in as many answers as it takes. */
static void follow(struct table *t, struct kv_changes *ask, struct told *out)
{
    struct point end = ask->end;
    hlc_t from = ask->from;
    for (bool more = true; more;) {
        enter(t, &ask->first);
        kv_build_changes(&t->b.body, ask);
        bench_run(&t->b, KV_CHANGES, OP_READ);
        assert_int_equal(t->b.status, ST_OK);
        size_t before = out->count;
        take_answer(t, out);
        assert_true(out->floor == 0 && out->closed <= t->b.ts);
        for (size_t i = before; i < out->count; i++)
            assert_true(out->events[i].ts > ask->from && out->events[i].ts <= out->closed &&
                        (i == before || out->events[i - 1].ts <= out->events[i].ts));
        assert_true(!out->more || out->closed > ask->from);
        ask->from = out->closed;
        more = out->more;
        if (more || point_compare(&t->b.m.hi, &end) >= 0) continue;
        ask->first = t->b.m.hi; /* the next partition's */
        ask->from = from;
        more = true;
    }
}

static void compare(struct table *t, struct told *got, hlc_t from, struct bytes prefix, bool only)
{
    size_t n = 0;
    qsort(got->events, got->count, sizeof got->events[0], by_time);
    for (size_t i = 0; i < t->event_count; i++) {
        const struct event *e = &t->events[i];
        struct bytes key = key_name(e->key);
        if (e->ts <= from || key.n < prefix.n || memcmp(key.p, prefix.p, prefix.n) != 0 || (only && key.n != prefix.n))
            continue;
        assert_true(n < got->count);
        const struct event *g = &got->events[n++];
        assert_true(g->ts == e->ts && g->what == e->what && g->key == e->key);
    }
    assert_int_equal(n, got->count);
}

static void read_some(struct table *t)
{
    static const char *const prefixes[] = {"", "{a}", "a", "b", "ab10", "none"};
    struct told *got = mem_zalloc(sizeof *got);
    hlc_t watermark = t->b.m.counters.watermark, from = watermark + rng_below(&t->rng, t->b.ts - watermark);
    if (t->event_count != 0 && rng_chance(&t->rng, 2)) {
        from = t->events[rng_below(&t->rng, t->event_count)].ts;
        from = MAX(watermark, from);
    }
    struct kv_changes ask = {.text = bytes_str(prefixes[rng_below(&t->rng, ARRAY_COUNT(prefixes))]),
                             .from = from,
                             .count_max = 1 + (uint32_t)rng_below(&t->rng, 9),
                             .bytes_max = rng_chance(&t->rng, 4) ? 1 : UINT32_MAX,
                             .only = rng_chance(&t->rng, 4),
                             .first = t->all_lo,
                             .end = t->all_hi};
    follow(t, &ask, got);
    compare(t, got, from, ask.text, ask.only);
    got->count = 0;
    ask.from = from;
    ask.text = key_name((unsigned)rng_below(&t->rng, KEYS));
    struct point at;
    place_of(t->b.m.base.by, ask.text, &at);
    enter(t, &at);
    do {
        kv_build_key_changes(&t->b.body, &ask);
        bench_run(&t->b, KV_KEY_CHANGES, OP_READ);
        take_answer(t, got);
        ask.from = got->closed;
    } while (got->more);
    compare(t, got, from, ask.text, true);
    mem_free(got);
}

static void run_seed(uint64_t seed, struct partitioner by)
{
    struct table *t = mem_zalloc(sizeof *t);
    bench_init(&t->b, 0, SLOTS);
    memory_view_deinit(&t->b.m);
    memory_view_init_by(&t->b.m, 1, by);
    t->all_lo = t->b.m.lo;
    t->all_hi = t->b.m.hi;
    rng_init(&t->rng, seed);
    if (seed % 2 == 0) memory_view_inject(&t->b.m, 20, seed);
    for (int i = 0; i < 20; i++) write_something(t);
    kv_build_retention(&t->b.body, 1000, 0);
    bench_run(&t->b, KV_RETENTION, 0);
    for (int i = 0; i < 800; i++) {
        write_something(t);
        if (rng_chance(&t->rng, 10)) reshape(t);
        read_some(t);
    }
    for (unsigned i = 0; i < KEYS; i++) buf_deinit(&t->heads[i]);
    bench_deinit(&t->b);
    mem_free(t);
}

static void changes_are_what_has_happened_to_heads(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= by_tier(2, 6); seed++) {
        run_seed(seed, (struct partitioner){HASH_TAG, 0});
        run_seed(seed, (struct partitioner){ORDERED, 0});
    }
}

/* ---- what else is told ---- */

static const char *ask_all(struct kv_bench *b, uint8_t how, hlc_t from)
{
    struct kv_changes ask = {.text = BYTES_LIT("k"),
                             .how = how,
                             .from = from,
                             .count_max = 10,
                             .bytes_max = 1000,
                             .first = point_of_slot(0),
                             .end = point_of_slot(SLOTS)};
    kv_build_changes(&b->body, &ask);
    return bench_run(b, KV_CHANGES, OP_READ);
}

static void what_is_not_there_is_said(void **state)
{
    (void)state;
    struct kv_bench b;
    char text[100];
    bench_init(&b, 0, SLOTS);
    snprintf(text, sizeof text, "[%llu -1 0 []]", (unsigned long long)b.ts);
    assert_string_equal(ask_all(&b, KV_CHANGES_WAIT, 0), text); /* no history is kept */
    hlc_t begun = b.ts;
    kv_build_retention(&b.body, 1000, 0);
    bench_run(&b, KV_RETENTION, 0);
    snprintf(text, sizeof text, "[%llu %llu 0 []]", (unsigned long long)b.ts, (unsigned long long)begun);
    assert_string_equal(ask_all(&b, KV_CHANGES_WAIT, begun - 1), text); /* it began later */
    assert_string_equal(ask_all(&b, KV_CHANGES_WAIT, begun), "nil");
    snprintf(text, sizeof text, "[%llu 0 0 []]", (unsigned long long)b.ts);
    assert_string_equal(ask_all(&b, KV_CHANGES_NOW, begun), text);
    bench_set(&b, "other", "x");
    assert_string_equal(ask_all(&b, KV_CHANGES_WAIT, begun), "nil");
    hlc_t at = b.ts;
    bench_set(&b, "k", "x");
    snprintf(text, sizeof text, "[%llu 0 0 [%llu 1 \"k\"]]", (unsigned long long)b.ts, (unsigned long long)at);
    assert_string_equal(ask_all(&b, KV_CHANGES_WAIT, begun), text);
    snprintf(text, sizeof text, "[%llu 0 0 [] %llu]", (unsigned long long)b.ts,
             (unsigned long long)b.m.counters.watermark);
    assert_string_equal(ask_all(&b, KV_CHANGES_NONE, begun), text); /* who asks knows better */
    b.m.hi = point_of_slot(SLOTS / 2); /* part of what was asked for is elsewhere now: that ends the waiting */
    snprintf(text, sizeof text, "[%llu 0 0 []]", (unsigned long long)b.ts);
    assert_string_equal(ask_all(&b, KV_CHANGES_WAIT, b.ts), text);
    bench_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(changes_are_what_has_happened_to_heads),
                                       cmocka_unit_test(what_is_not_there_is_said)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
