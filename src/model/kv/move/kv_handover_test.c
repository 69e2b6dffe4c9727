/* kv_handover_test.c - keys that are handed over while clients go on are, in the end, what they would have been.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "model/kv/kv_test_util.h"
#include "model/kv/move/kv_handover.h"
#include "model/kv/stream/kv_build_stream.h"

#define KEYS  40
#define PARTS 3

/* One partition gives, PARTS take: those of a table that is partitioned in another way. */
struct world {
    struct kv_bench from, to[PARTS], plain; /* plain: the same ops, and nothing is handed over */
    struct partitioner by;
    struct point borders[PARTS + 1];
    struct rng rng;
    struct buf cursor;
};

static const char *state(struct kv_bench *b, enum handover_state s, struct partitioner by, uint64_t run, hlc_t above)
{
    kv_build_handover(&b->body, &(struct handover){.state = (uint8_t)s, .by = by, .to = 9, .run = run}, above);
    return bench_run(b, KV_HANDOVER, 0);
}

static void world_init(struct world *w, uint64_t seed)
{
    static const struct partitioner by[] = {{HASH_TAG, 0}, {HASH_UNTIL, '/'},    {HASH_FIRST, 2},   {SINGLE, 0},
                                            {ORDERED, 0},  {ORDERED_UNTIL, '/'}, {ORDERED_FIRST, 2}};
    *w = (struct world){0};
    rng_init(&w->rng, seed);
    bench_init_by(&w->from, 1, by[rng_below(&w->rng, ARRAY_COUNT(by))]);
    bench_init_by(&w->plain, 1, w->from.m.base.by);
    w->by = by[rng_below(&w->rng, ARRAY_COUNT(by))];
    place_all(w->by, &w->borders[0], &w->borders[PARTS]);
    w->borders[1] = place_ordered(w->by) ? (struct point){SLOT_ORDERED, 2, "k1"} : point_of_slot(SLOTS / 3);
    w->borders[2] = place_ordered(w->by) ? (struct point){SLOT_ORDERED, 2, "k3"} : point_of_slot(SLOTS / 2);
    for (int i = 0; i < PARTS; i++) {
        bench_init_by(&w->to[i], 9, w->by);
        w->to[i].m.lo = w->borders[i];
        w->to[i].m.hi = w->borders[i + 1];
        state(&w->to[i], HANDOVER_TAKING, w->by, 1, 0);
    }
    if (seed % 4 == 0) memory_view_inject(&w->from.m, 20, seed);
}

static void world_deinit(struct world *w)
{
    bench_deinit(&w->from);
    bench_deinit(&w->plain);
    for (int i = 0; i < PARTS; i++) bench_deinit(&w->to[i]);
    buf_deinit(&w->cursor);
}

/* ---- what clients do ---- */

static void key_of(struct world *w, char out[16])
{
    snprintf(out, 16, "k%u/%u", (unsigned)rng_below(&w->rng, 5), (unsigned)rng_below(&w->rng, KEYS / 5));
}

/* The same op here and there; the answers agree, as long as both are answered. */
static void both(struct world *w, uint16_t opcode, uint8_t flags)
{
    buf_clear(&w->plain.body);
    buf_put_bytes(&w->plain.body, buf_view(&w->from.body));
    w->plain.ts = w->from.ts;
    const char *is = bench_run(&w->from, opcode, flags);
    if (strncmp(is, "-CROSSSLOT", 10) == 0) {
        buf_clear(&w->plain.body);
        return;
    }
    assert_string_equal(is, bench_run(&w->plain, opcode, flags));
}

static void client(struct world *w)
{
    struct buf *body = &w->from.body;
    char key[16], other[16], field[8], value[16];
    key_of(w, key);
    key_of(w, other);
    snprintf(field, sizeof field, "f%u", (unsigned)rng_below(&w->rng, 30));
    snprintf(value, sizeof value, "%llx", (unsigned long long)rng_next(&w->rng) & 0xffffff);
    struct bytes pair[2] = {bytes_str(field), bytes_str(value)}, k = bytes_str(key);
    struct kv_when when = {rng_chance(&w->rng, 5) ? KV_WHEN_RELATIVE : KV_WHEN_NONE, 30};
    switch (rng_below(&w->rng, 10)) {
    case 0:
        kv_build_set(body, k, 0, when, bytes_str(value));
        both(w, KV_SET, 0);
        break;
    case 1: {
        struct buf large = {0};
        memset(buf_extend(&large, 70000 + rng_below(&w->rng, 100000)), value[0], 70000);
        memset(large.p, value[0], large.n);
        kv_build_set(body, k, 0, when, buf_view(&large));
        both(w, KV_SET, 0);
        buf_deinit(&large);
        break;
    }
    case 2:
        kv_build_keys(body, &k, 1);
        both(w, KV_DEL, 0);
        break;
    case 3:
        kv_build_two(body, k, bytes_str(other));
        both(w, KV_RENAME, 0);
        break;
    case 4:
        kv_build_fields(body, k, &pair[0], 1);
        both(w, KV_HDEL, 0);
        break;
    case 5:
        kv_build_append(body, k, KV_STRING_MAX, bytes_str(value));
        both(w, KV_APPEND, 0);
        break;
    case 6:
        kv_build_expire(body, k, 0, (struct kv_when){KV_WHEN_RELATIVE, 20});
        both(w, KV_EXPIRE, 0);
        break;
    case 7:
        kv_build_key(body, k);
        both(w, KV_PERSIST, 0);
        break;
    default:
        kv_build_hset(body, k, pair, 1);
        both(w, KV_HSET, 0);
        break;
    }
    if (rng_chance(&w->rng, 10)) w->from.ts = hlc_from_ms(hlc_ms(w->from.ts) + 1 + rng_below(&w->rng, 10));
}

/* ---- who drives the handover ---- */

static void take(struct world *w, struct bytes record)
{
    struct reader r = reader_of(record);
    struct point at;
    int i = 0;
    place_of(w->by, reader_lp(&r), &at);
    while (point_compare(&w->borders[i + 1], &at) <= 0) i++;
    struct kv_bench *b = &w->to[i];
    kv_build_take(&b->body, 1, 1);
    buf_put_lp(&b->body, record);
    b->ts = MAX(b->ts, hlc_from_ms(hlc_ms(w->from.ts) - 5)); /* a clock of its own */
    assert_string_equal(bench_run(b, KV_TAKE, 0), "1");
}

/* One GIVE and what follows from it. False: it has come round, having given *out_count. */
static bool step(struct world *w, bool noted, uint64_t *out_count)
{
    struct buf notes = {0};
    struct result all, next, list, one;
    kv_build_give(&w->from.body, noted, 1 + rng_below(&w->rng, 100000), buf_view(&w->cursor));
    bench_run(&w->from, KV_GIVE, OP_READ);
    assert_int_equal(w->from.status, ST_OK);
    struct buf answer = {0};
    buf_put_bytes(&answer, buf_view(&w->from.result));
    struct reader r = reader_of(buf_view(&answer));
    assert_true(result_next(&r, &all) && all.count == 4 && result_next(&r, &next) && result_next(&r, &list));
    buf_clear(&w->cursor);
    buf_put_bytes(&w->cursor, next.bytes);
    for (uint64_t i = 0; i < list.count; i++) {
        assert_true(result_next(&r, &one));
        take(w, one.bytes);
        ++*out_count;
        if (rng_chance(&w->rng, 3) && handover_serves(&w->from.m.counters.handover)) client(w);
    }
    assert_true(result_next(&r, &list));
    kv_build_forget(&notes, 1, list.count);
    for (uint64_t i = 0; i < list.count; i++) {
        assert_true(result_next(&r, &one));
        buf_put_lp(&notes, one.bytes);
    }
    if (list.count != 0) {
        buf_put_bytes(&w->from.body, buf_view(&notes));
        bench_run(&w->from, KV_FORGET, 0);
    }
    buf_deinit(&notes);
    buf_deinit(&answer);
    return w->cursor.n != 0;
}

static void same(struct world *w, uint16_t opcode, const char *key, uint8_t more)
{
    struct point at;
    int i = 0;
    place_of(w->by, bytes_str(key), &at);
    while (point_compare(&w->borders[i + 1], &at) <= 0) i++;
    struct kv_bench *two[2] = {&w->plain, &w->to[i]};
    for (int k = 0; k < 2; k++) {
        if (more != 0) kv_build_key_u8(&two[k]->body, bytes_str(key), more);
        else kv_build_key(&two[k]->body, bytes_str(key));
    }
    w->plain.ts = w->to[i].ts;
    assert_string_equal(bench_run(&w->plain, opcode, OP_READ), bench_run(&w->to[i], opcode, OP_READ));
}

static void test_random(void **unused)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct world w;
        world_init(&w, seed);
        for (int i = 0; i < 150; i++) client(&w);
        state(&w.from, HANDOVER_NOTING, w.by, 1, 0);
        uint64_t count = 0;
        while (step(&w, false, &count)) {
        }
        for (int round = 0; round < 3; round++)
            while (step(&w, true, &count)) {
            }
        assert_true(state(&w.from, HANDOVER_CLOSED, w.by, 1, 0)[0] != '-');
        assert_string_equal(bench_get(&w.from, "k1/1"), "handed over");
        assert_string_equal(bench_set(&w.from, "k1/1", "lost"), "handed over");
        do {
            count = 0;
            while (step(&w, true, &count)) {
            }
        } while (count != 0);
        for (int i = 0; i < PARTS; i++) {
            struct error err = {0};
            w.to[i].ts = MAX(w.to[i].ts, w.from.ts + 2000);
            assert_string_equal(state(&w.to[i], HANDOVER_OPEN, w.by, 1, w.to[i].ts), "0"); /* not yet */
            assert_true(state(&w.to[i], HANDOVER_OPEN, w.by, 1, w.from.ts)[0] != '0');
            w.to[i].m.base.ts = w.to[i].ts;
            if (kv_check(&w.to[i].m.base, &err) != ST_OK) fail_msg("seed %llu: %s", (unsigned long long)seed, err.text);
        }
        for (int i = 0; i < KEYS; i++) {
            char key[16];
            snprintf(key, sizeof key, "k%d/%d", i % 5, i / 5);
            same(&w, KV_TYPE, key, 0);
            same(&w, KV_GET, key, 0);
            same(&w, KV_TTL, key, KV_TTL_AT_MS);
            same(&w, KV_HGETALL, key, KV_HASH_FIELDS | KV_HASH_VALUES);
        }
        world_deinit(&w);
    }
}

static void test_refused(void **unused)
{
    struct kv_bench b;
    struct partitioner by = {HASH_TAG, 0};
    bench_init_by(&b, 1, (struct partitioner){SINGLE, 0});
    bench_set(&b, "a", "1");
    kv_build_take(&b.body, 1, 0);
    assert_string_equal(bench_run(&b, KV_TAKE, 0), "-DENIED it takes no keys now");
    state(&b, HANDOVER_NOTING, by, 5, 0);
    assert_string_equal(state(&b, HANDOVER_CLOSED, by, 4, 0), "-STALE somebody else drives this handover now");
    kv_build_two(&b.body, BYTES_LIT("a"), BYTES_LIT("b"));
    assert_string_equal(bench_run(&b, KV_RENAME, 0),
                        "-CROSSSLOT the table is being repartitioned, and these keys will not lie together any more");
    kv_build_two(&b.body, BYTES_LIT("a"), BYTES_LIT("{a}b"));
    assert_string_equal(bench_run(&b, KV_RENAME, 0), "OK");
    assert_int_equal(bench_rows(&b, SPACE_NOTE), 2);
    state(&b, HANDOVER_NONE, by, 6, 0); /* given up */
    kv_build_forget(&b.body, 6, 0);
    assert_string_equal(bench_run(&b, KV_FORGET, 0), "2");
    kv_build_forget(&b.body, 6, 0);
    assert_string_equal(bench_run(&b, KV_FORGET, 0), "0");
    assert_string_equal(bench_get(&b, "{a}b"), "\"1\"");
    bench_deinit(&b);
}

/* Those that gave to it may be opened again, and let a key live on. */
static void test_nothing_expires_before_it_is_certain(void **unused)
{
    struct kv_bench b;
    struct partitioner by = {HASH_TAG, 0};
    struct point at = {.slot = key_slot(BYTES_LIT("a"))};
    bench_init_by(&b, 1, by);
    state(&b, HANDOVER_TAKING, by, 1, 0);
    state(&b, HANDOVER_OPEN, by, 1, 0);
    kv_build_set(&b.body, BYTES_LIT("a"), 0, (struct kv_when){KV_WHEN_RELATIVE, 30}, BYTES_LIT("1"));
    assert_string_equal(bench_run(&b, KV_SET, 0), "OK");
    b.ts += hlc_from_ms(60);
    kv_build_expire_sweep(&b.body, &at, 1, 10);
    assert_string_equal(bench_run(&b, KV_EXPIRE_SWEEP, 0), "handed over");
    assert_int_equal(bench_rows(&b, SPACE_HEAD), 1);
    state(&b, HANDOVER_NONE, by, 1, 0);
    kv_build_expire_sweep(&b.body, &at, 1, 10);
    assert_string_equal(bench_run(&b, KV_EXPIRE_SWEEP, 0), "[1 0]");
    bench_deinit(&b);
}

static void test_notes_of_what_is_gone_are_cleaned(void **unused)
{
    struct kv_bench b;
    struct partitioner by = {HASH_TAG, 0};
    bench_init_by(&b, 1, by);
    state(&b, HANDOVER_NOTING, by, 1, 0);
    hlc_t made = b.ts;
    bench_hset(&b, "h", "f", "1");
    bench_hset(&b, "h", "f", "2");
    bench_hset(&b, "h", "g", "2");
    assert_int_equal(bench_rows(&b, SPACE_NOTE), 4); /* h, that it is new, f and g */
    assert_string_equal(bench_del(&b, "h"), "1");
    for (int more = 1; more != 0;) {
        kv_build_clean(&b.body, &(struct point){.slot = key_slot(BYTES_LIT("h"))}, made, 3);
        more = bench_run(&b, KV_CLEAN, 0)[0] == '1';
    }
    assert_int_equal(bench_rows(&b, SPACE_NOTE), 2);
    bench_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_nothing_expires_before_it_is_certain),
        cmocka_unit_test(test_notes_of_what_is_gone_are_cleaned),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
