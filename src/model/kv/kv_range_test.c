/* kv_range_test.c - ordered tables: keys in their order, over borders, and all that hangs on them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "model/kv/kv_test_util.h"

static void ordered_init(struct kv_bench *b, struct partitioner by)
{
    bench_init(b, 0, SLOTS);
    memory_view_deinit(&b->m);
    memory_view_init_by(&b->m, 1, by);
}

static void check(struct kv_bench *b)
{
    struct error err = {0};
    b->m.base.ts = b->ts;
    if (kv_check(&b->m.base, &err) != ST_OK) fail_msg("%s", err.text);
}

static const char *range(struct kv_bench *b, uint8_t flags, uint64_t limit, const char *from, const char *to)
{
    struct kv_range r = {flags, limit, UINT64_MAX, bytes_str(from), bytes_str(to)};
    kv_build_range_op(&b->body, &r);
    return bench_run(b, KV_RANGE, OP_READ);
}

static void test_range(void **state)
{
    struct kv_bench b;
    ordered_init(&b, (struct partitioner){ORDERED, 0});
    const char *const keys[] = {"b", "a", "ab", "c", "a/1", ""};
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) bench_set(&b, keys[i], keys[i]);
    bench_hset(&b, "h", "f", "v");
    assert_string_equal(range(&b, KV_RANGE_KEYS, 100, "", ""), "[nil [\"\" \"a\" \"a/1\" \"ab\" \"b\" \"c\" \"h\"]]");
    assert_string_equal(range(&b, KV_RANGE_KEYS, 100, "a", "b"), "[nil [\"a\" \"a/1\" \"ab\"]]");
    assert_string_equal(range(&b, KV_RANGE_KEYS, 2, "a", "b"), "[\"ab\" [\"a\" \"a/1\"]]");
    assert_string_equal(range(&b, KV_RANGE_VALUES, 2, "c", ""), "[nil [\"c\" nil]]");
    assert_string_equal(range(&b, KV_RANGE_KEYS | KV_RANGE_VALUES, 1, "c", "d"), "[nil [\"c\" \"c\"]]");
    assert_string_equal(range(&b, KV_RANGE_KEYS | KV_RANGE_REVERSE, 100, "a", "b"), "[nil [\"ab\" \"a/1\" \"a\"]]");
    assert_string_equal(range(&b, KV_RANGE_KEYS, 100, "b", "a"), "[nil []]");
    bench_set_until(&b, "aa", "x", 2000000);
    bench_to_ms(&b, 3000000);
    assert_string_equal(range(&b, KV_RANGE_KEYS, 100, "a", "b"), "[nil [\"a\" \"a/1\" \"ab\"]]");
    kv_build_scan(&b.body, 0, 10, KV_NONE, BYTES_LIT("*"));
    assert_string_equal(bench_run(&b, KV_SCAN, OP_READ),
                        "-ERR SCAN is not for ordered tables, whose keys no cursor can name: use RANGE with LIMIT");
    check(&b);
    bench_deinit(&b);
    bench_init(&b, 0, SLOTS);
    assert_string_equal(range(&b, KV_RANGE_KEYS, 1, "", ""),
                        "-ERR RANGE is for ordered tables: this one hashes its keys");
    bench_deinit(&b);
}

/* Keys of few different bytes, so that many are the beginning of another, and lie at borders. */
static struct bytes random_key(struct rng *rng, uint8_t out[8])
{
    static const uint8_t of[] = {0, 0xff, 'a', '/', 1};
    size_t n = rng_below(rng, 7);
    for (size_t i = 0; i < n; i++) out[i] = of[rng_below(rng, sizeof of)];
    return bytes_of(out, n);
}

static void set(struct kv_bench *b, struct bytes key, struct rng *rng)
{
    struct bytes pair[2] = {BYTES_LIT("f"), BYTES_LIT("v")};
    struct kv_when when = {rng_chance(rng, 8) ? KV_WHEN_RELATIVE : KV_WHEN_NONE, 5};
    switch (rng_below(rng, 4)) {
    case 0:
        kv_build_hset(&b->body, key, pair, 1);
        bench_run(b, KV_HSET, 0);
        break;
    case 1:
        kv_build_keys(&b->body, &key, 1);
        bench_run(b, KV_DEL, 0);
        break;
    default:
        kv_build_set(&b->body, key, 0, when, key);
        bench_run(b, KV_SET, 0);
        break;
    }
}

/* Goes over the whole table by parts, as a door does, with borders in between. The keys come out as one scan gives them. */
static void walk(struct kv_bench *b, const struct point *borders, size_t count, bool reverse, struct rng *rng,
                 struct buf *out)
{
    struct point all[2], at, end;
    struct buf from = {0}, to = {0};
    place_all(b->m.base.by, &all[0], &all[1]);
    for (int i = 0; i < 10000; i++) {
        size_t k = 0;
        place_of(b->m.base.by, buf_view(reverse ? &to : &from), &at);
        if (reverse && to.n == 0) k = count;
        else
            while (k < count && (reverse ? bytes_compare(point_unit(&borders[k]), buf_view(&to)) < 0
                                         : point_compare(&borders[k], &at) <= 0))
                k++;
        b->m.lo = k == 0 ? all[0] : borders[k - 1];
        b->m.hi = end = k == count ? all[1] : borders[k];
        struct kv_range r = {.flags = KV_RANGE_KEYS | (reverse ? KV_RANGE_REVERSE : 0),
                             .limit = 1 + rng_below(rng, 5),
                             .bytes_max = 1 + rng_below(rng, 30),
                             .from = buf_view(&from),
                             .to = buf_view(&to)};
        kv_build_range_op(&b->body, &r);
        bench_run(b, KV_RANGE, OP_READ);
        assert_int_equal(b->status, ST_OK);
        struct reader in = reader_of(buf_view(&b->result));
        struct result pair, next, list, key;
        assert_true(result_next(&in, &pair) && result_next(&in, &next) && result_next(&in, &list));
        for (uint64_t n = 0; n < list.count; n++) {
            assert_true(result_next(&in, &key));
            buf_put_lp(out, key.bytes);
        }
        buf_clear(reverse ? &to : &from);
        if (next.tag != 'b') break;
        buf_put_bytes(reverse ? &to : &from, next.bytes);
        assert_true(i < 9999);
    }
    b->m.lo = all[0];
    b->m.hi = all[1];
    buf_deinit(&from);
    buf_deinit(&to);
}

static void expected(struct kv_bench *b, bool reverse, struct buf *out)
{
    struct buf scratch = {0};
    struct kv_range r = {.flags = KV_RANGE_KEYS, .limit = UINT64_MAX, .bytes_max = UINT64_MAX};
    kv_build_range_op(&b->body, &r);
    bench_run(b, KV_RANGE, OP_READ);
    struct reader in = reader_of(buf_view(&b->result));
    struct result pair, next, list, key, last = {0};
    assert_true(result_next(&in, &pair) && result_next(&in, &next) && result_next(&in, &list));
    struct bytes *keys = mem_alloc((list.count + 1) * sizeof *keys);
    for (uint64_t n = 0; n < list.count; n++, last = key) {
        assert_true(result_next(&in, &key));
        if (n != 0) assert_true(bytes_compare(last.bytes, key.bytes) < 0);
        keys[n] = key.bytes;
    }
    for (uint64_t n = 0; n < list.count; n++) buf_put_lp(out, keys[reverse ? list.count - 1 - n : n]);
    mem_free(keys);
    buf_deinit(&scratch);
}

static void test_over_borders(void **state)
{
    static const struct partitioner by[] = {{ORDERED, 0}, {ORDERED_UNTIL, '/'}, {ORDERED_FIRST, 2}};
    struct rng rng;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct kv_bench b;
        struct point borders[5];
        size_t count = 0;
        uint8_t bytes[8];
        rng_init(&rng, seed);
        ordered_init(&b, by[seed % 3]);
        for (int i = 0; i < 60; i++) set(&b, random_key(&rng, bytes), &rng);
        check(&b);
        while (count < ARRAY_COUNT(borders)) { /* rising */
            struct point p;
            place_of(b.m.base.by, random_key(&rng, bytes), &p);
            size_t at = count;
            while (at > 0 && point_compare(&p, &borders[at - 1]) < 0) at--;
            if (p.n == 0 || (at > 0 && point_equal(&p, &borders[at - 1]))) {
                if (rng_chance(&rng, 20)) break;
                continue;
            }
            memmove(&borders[at + 1], &borders[at], (count - at) * sizeof *borders);
            borders[at] = p;
            count++;
        }
        for (int reverse = 0; reverse < 2; reverse++) {
            struct buf want = {0}, got = {0};
            expected(&b, reverse, &want);
            walk(&b, borders, count, reverse, &rng, &got);
            assert_true(bytes_equal(buf_view(&want), buf_view(&got)));
            buf_deinit(&want);
            buf_deinit(&got);
        }
        bench_deinit(&b);
    }
}

/* Who asks by an old map is not told to go on at a key that lies before the one he asked for. */
static void test_old_map(void **state)
{
    struct kv_bench b;
    ordered_init(&b, (struct partitioner){ORDERED, 0});
    bench_set(&b, "a", "1");
    place_of(b.m.base.by, BYTES_LIT("b"), &b.m.hi);
    assert_string_equal(range(&b, KV_RANGE_KEYS, 100, "a", ""), "[\"b\" [\"a\"]]");
    range(&b, KV_RANGE_KEYS, 100, "c", "");
    assert_int_equal(b.status, ST_STALE);
    bench_deinit(&b);
}

/* The op by which the one who asked for `r` goes on, as a door makes it. */
static bool next_of(struct kv_bench *b, const struct kv_range *r, struct buf *out, struct point *out_at)
{
    struct buf body = {0};
    kv_build_range_op(&body, r);
    buf_put_bytes(&b->body, buf_view(&body));
    bench_run(b, KV_RANGE, OP_READ);
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_RANGE, .flags = OP_READ, .body = buf_view(&body)};
    buf_clear(out);
    bool more = kv_range_next(&op, &b->m.base, buf_view(&b->result), out, out_at);
    buf_deinit(&body);
    return more;
}

static void expect_next(struct kv_bench *b, const struct kv_range *r, const struct kv_range *next, struct bytes at)
{
    struct buf got = {0}, body = {0}, wanted = {0};
    struct point point, wanted_point;
    assert_true(next_of(b, r, &got, &point));
    kv_build_range_op(&body, next);
    op_encode(&(struct op){OP_SEMANTICS, .opcode = KV_RANGE, .flags = OP_READ, .body = buf_view(&body)}, &wanted);
    assert_true(bytes_equal(buf_view(&got), buf_view(&wanted)));
    place_of(b->m.base.by, at, &wanted_point);
    assert_true(point_equal(&point, &wanted_point));
    buf_deinit(&got);
    buf_deinit(&body);
    buf_deinit(&wanted);
}

static void test_next(void **state)
{
    struct kv_bench b;
    struct buf unused = {0};
    struct point at;
    ordered_init(&b, (struct partitioner){ORDERED, 0});
    for (char key[] = "a"; key[0] <= 'e'; key[0]++) bench_set(&b, key, "1");
    struct kv_range r = {KV_RANGE_KEYS, 2, 1000, BYTES_LIT("a"), BYTES_LIT("f")}, next = r;
    next.from = BYTES_LIT("c");
    expect_next(&b, &r, &next, next.from);
    r.limit = next.limit = 5;
    assert_false(next_of(&b, &r, &unused, &at)); /* that was all */
    struct point all = b.m.hi;
    place_of(b.m.base.by, BYTES_LIT("c"), &b.m.hi);
    expect_next(&b, &r, &next, next.from); /* the partition behind has the rest */
    b.m.hi = all;

    r = next = (struct kv_range){KV_RANGE_KEYS | KV_RANGE_REVERSE, 2, 1000, BYTES_LIT("a"), BYTES_LIT("f")};
    next.to = BYTES_LIT("c\0");
    expect_next(&b, &r, &next, BYTES_LIT(""));
    r.limit = 5;
    assert_false(next_of(&b, &r, &unused, &at));
    place_of(b.m.base.by, BYTES_LIT("c"), &b.m.lo);
    assert_false(next_of(&b, &r, &unused, &at));
    assert_int_equal(b.status, ST_OK);
    buf_deinit(&unused);
    bench_deinit(&b);
}

/* What the leader does in the background finds all there is, and leaves rows that fit together. */
static void test_upkeep(void **state)
{
    struct kv_bench b;
    char key[16];
    ordered_init(&b, (struct partitioner){ORDERED, 0});
    for (int i = 0; i < 300; i++) {
        snprintf(key, sizeof key, "k%03d", i);
        if (i % 3 == 0) bench_set_until(&b, key, "x", 2000000);
        else bench_hset(&b, key, "f", "v");
        if (i % 3 == 1) bench_del(&b, key);
    }
    bench_to_ms(&b, 3000000);
    struct point from = b.m.lo;
    for (int round = 0; round < 20 && b.m.counters.garbage + b.m.counters.expires != 0; round++) {
        for (int garbage = 0; garbage < 2; garbage++) {
            kv_build_find(&b.body, &from, 64);
            bench_run(&b, garbage ? KV_GARBAGE_FIND : KV_EXPIRED_FIND, OP_READ);
            struct buf found = {0};
            buf_put_bytes(&found, buf_view(&b.result));
            struct reader in = reader_of(buf_view(&found));
            struct result pair, next, list, unit, incarnation;
            assert_true(result_next(&in, &pair) && result_next(&in, &next) && result_next(&in, &list));
            struct point points[64];
            size_t n = 0;
            for (uint64_t i = 0; i < list.count; i += garbage ? 2 : 1) {
                assert_true(result_next(&in, &unit));
                points[n] = kv_found_point(&unit);
                if (!garbage) {
                    n++;
                    continue;
                }
                assert_true(result_next(&in, &incarnation));
                kv_build_clean(&b.body, &points[n], (uint64_t)incarnation.number, 10);
                assert_string_equal(bench_run(&b, KV_CLEAN, 0), "0");
            }
            if (n != 0) {
                kv_build_expire_sweep(&b.body, points, n, 256);
                bench_run(&b, KV_EXPIRE_SWEEP, 0);
            }
            buf_deinit(&found);
        }
    }
    assert_int_equal(b.m.counters.garbage, 0);
    assert_int_equal(b.m.counters.expires, 0);
    assert_int_equal(b.m.counters.keys, 100);
    check(&b);
    assert_string_equal(bench_run(&b, KV_MIDDLE, OP_READ), "\"k15\"");
    buf_put_u64(&b.body, 12345);
    assert_int_equal(bench_run(&b, KV_RANDOMKEY, OP_READ)[1], 'k');
    struct buf cursor = {0};
    for (int i = 0; i < 20; i++) {
        kv_build_flush(&b.body, 0, 16, buf_view(&cursor));
        bench_run(&b, KV_FLUSH, 0);
        struct reader in = reader_of(buf_view(&b.result));
        struct result next;
        assert_true(result_next(&in, &next));
        buf_clear(&cursor);
        if (next.tag != 'b') break;
        buf_put_bytes(&cursor, next.bytes);
    }
    assert_int_equal(b.m.counters.keys, 0);
    check(&b);
    buf_deinit(&cursor);
    bench_deinit(&b);
}

/* Keys that lie together: elements hang on the unit, so RENAME moves only heads. */
static void test_together(void **state)
{
    struct kv_bench b;
    ordered_init(&b, (struct partitioner){ORDERED_UNTIL, '/'});
    bench_hset(&b, "a/x", "f", "v");
    bench_set_long(&b, "a/long", 200000);
    kv_build_two(&b.body, BYTES_LIT("a/x"), BYTES_LIT("a/y"));
    assert_string_equal(bench_run(&b, KV_RENAME, 0), "OK");
    kv_build_two(&b.body, BYTES_LIT("a/y"), BYTES_LIT("b/y"));
    assert_string_equal(bench_run(&b, KV_RENAME, 0), "-CROSSSLOT Keys in request don't hash to the same slot");
    kv_build_key_rest(&b.body, BYTES_LIT("a/y"), BYTES_LIT("f"));
    assert_string_equal(bench_run(&b, KV_HGET, OP_READ), "\"v\"");
    kv_build_copy(&b.body, BYTES_LIT("a/long"), BYTES_LIT("a/z"), false);
    assert_string_equal(bench_run(&b, KV_COPY, 0), "1");
    assert_string_equal(bench_key_op(&b, KV_STRLEN, OP_READ, "a/z"), "200000");
    struct kv_range r = {KV_RANGE_VALUES, 10, UINT64_MAX, BYTES_LIT("a/long"), BYTES_LIT("a/long\1")};
    kv_build_range_op(&b.body, &r);
    bench_run(&b, KV_RANGE, OP_READ);
    assert_true(b.result.n > 200000);
    check(&b);
    bench_deinit(&b);
}

/* Whatever bytes a key has, and wherever its unit ends: the shortcut gives the key, or declines. */
static void test_plain_keys(void **state)
{
    static const uint8_t letters[] = {0, 1, 0xff, 'a', 'b', 'c'};
    uint8_t text[POINT_UNIT_MAX + 4];
    struct buf row = {0};
    struct rng rng;
    rng_init(&rng, 1);
    for (unsigned i = 0; i < 20000; i++) {
        struct bytes key = bytes_of(text, rng_below(&rng, sizeof text + 1)), got;
        memset(text, 'k', sizeof text);
        for (size_t k = key.n - MIN(key.n, 4); k < key.n; k++) text[k] = letters[rng_below(&rng, sizeof letters)];
        buf_clear(&row);
        row_head(&row, TABLE_DEFAULT, (struct partitioner){ORDERED, 0}, key);
        if (row_plain_key(buf_view(&row), &got)) assert_true(bytes_equal(got, key));
        else assert_true(key.n > POINT_UNIT_MAX || memchr(text, 0, key.n) != NULL);
    }
    buf_deinit(&row);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_range),      cmocka_unit_test(test_over_borders), cmocka_unit_test(test_old_map),
        cmocka_unit_test(test_upkeep),     cmocka_unit_test(test_together),     cmocka_unit_test(test_next),
        cmocka_unit_test(test_plain_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
