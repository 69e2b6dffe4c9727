/* kv_convert_test.c - a table's keys become values that merge, on all replicas the same, and keys again, while clients go on.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "model/kv/kv_test_util.h"
#include "model/kv/move/kv_handover.h"
#include "model/kv/multi/crdt.h"
#include "model/kv/multi/kv_merge.h"

#define KEYS     24
#define REPLICAS 2

static const struct partitioner by_tag = {HASH_TAG, 0}, everywhere = {EVERYWHERE, 1};

static uint8_t placed(const struct kv_bench *b) { return b->m.base.by.kind == EVERYWHERE ? OP_PLACED : 0; }

static void begin(struct kv_bench *b, struct partitioner by, uint64_t ms)
{
    bench_init(b, 0, SLOTS);
    memory_view_deinit(&b->m);
    memory_view_init_by(&b->m, 1, by);
    bench_to_ms(b, ms);
}

static void end(struct kv_bench *b)
{
    struct error err = {0};
    memory_view_inject(&b->m, 0, 0);
    b->m.base.ts = b->ts;
    if (kv_check(&b->m.base, &err) != ST_OK) fail_msg("%s", err.text);
    bench_deinit(b);
}

static void state(struct kv_bench *b, enum handover_state s, struct partitioner to)
{
    kv_build_handover(&b->body, &(struct handover){.state = (uint8_t)s, .by = to, .to = 9, .run = 1}, 0);
    const char *text = bench_run(b, KV_HANDOVER, placed(b));
    if (text[0] == '-' || b->status != ST_OK) fail_msg("%s", text);
}

static void take(struct kv_bench *b, struct bytes record)
{
    if (placed(b) && b->m.counters.handover.state != HANDOVER_TAKING) { /* another replica: is it asked in vain? */
        size_t rows = bench_rows(b, SPACE_NOTE);
        kv_build_take(&b->body, 1, 1);
        buf_put_lp(&b->body, record);
        bool lacks = bench_run(b, KV_LACKS, OP_READ | OP_PLACED)[0] == '1';
        kv_build_take(&b->body, 1, 1);
        buf_put_lp(&b->body, record);
        bench_run(b, KV_TAKE, OP_PLACED);
        assert_true(lacks || bench_rows(b, SPACE_NOTE) == rows);
        return;
    }
    kv_build_take(&b->body, 1, 1);
    buf_put_lp(&b->body, record);
    assert_string_equal(bench_run(b, KV_TAKE, placed(b)), "1");
}

/* One GIVE, which all of `to` take. False: it has come round. */
static bool step(struct kv_bench *from, bool noted, struct buf *cursor, struct kv_bench *to, size_t n,
                 uint64_t *out_count)
{
    struct buf answer = {0}, notes = {0};
    struct result v, list;
    kv_build_give(&from->body, noted, 200, buf_view(cursor));
    const char *text = bench_run(from, KV_GIVE, OP_READ | placed(from));
    if (text[0] == '-') fail_msg("%s", text);
    buf_put_bytes(&answer, buf_view(&from->result));
    struct reader r = reader_of(buf_view(&answer));
    assert_true(result_next(&r, &v) && result_next(&r, &v));
    buf_clear(cursor);
    buf_put_bytes(cursor, v.bytes);
    assert_true(result_next(&r, &list));
    for (uint64_t i = 0; i < list.count; i++) {
        assert_true(result_next(&r, &v));
        for (size_t k = 0; k < n; k++) take(&to[k], v.bytes);
    }
    *out_count += list.count;
    assert_true(result_next(&r, &list));
    kv_build_forget(&notes, 1, list.count);
    for (uint64_t i = 0; i < list.count && result_next(&r, &v); i++) buf_put_lp(&notes, v.bytes);
    buf_put_bytes(&from->body, buf_view(&notes));
    if (list.count != 0) bench_run(from, KV_FORGET, placed(from));
    buf_clear(&from->body);
    buf_deinit(&notes);
    buf_deinit(&answer);
    return cursor->n != 0;
}

static void give(struct kv_bench *from, bool noted, struct kv_bench *to, size_t n)
{
    struct buf cursor = {0};
    uint64_t count;
    do {
        count = 0;
        while (step(from, noted, &cursor, to, n, &count)) {
        }
    } while (noted && count != 0);
    buf_deinit(&cursor);
}

/* ---- what clients do ---- */

static void client(struct kv_bench *b, struct rng *rng)
{
    char key[8], other[8], field[8], value[16];
    snprintf(key, sizeof key, "k%u", (unsigned)rng_below(rng, KEYS));
    snprintf(other, sizeof other, "k%u", (unsigned)rng_below(rng, KEYS));
    snprintf(field, sizeof field, "f%u", (unsigned)rng_below(rng, 20));
    snprintf(value, sizeof value, rng_chance(rng, 2) ? "%u" : "t%u", (unsigned)rng_below(rng, 1000));
    struct bytes k = bytes_str(key), f = bytes_str(field);
    switch (rng_below(rng, 9)) {
    case 0: bench_set(b, key, value); break;
    case 1: bench_set_long(b, key, 70000 + rng_below(rng, 70000)); break;
    case 2: bench_del(b, key); break;
    case 3:
        kv_build_two(&b->body, k, bytes_str(other));
        bench_run(b, KV_RENAME, 0);
        break;
    case 4:
        kv_build_fields(&b->body, k, &f, 1);
        bench_run(b, KV_HDEL, 0);
        break;
    case 5:
        kv_build_fields(&b->body, k, &f, 1);
        bench_run(b, KV_SREM, 0);
        break;
    case 6:
        kv_build_fields(&b->body, k, &f, 1);
        bench_run(b, KV_SADD, 0);
        break;
    default: bench_hset(b, key, field, value); break;
    }
}

/* As text: what readers are told. */
static void shown(struct kv_bench *b, const char *key, struct buf *out)
{
    buf_clear(out);
    buf_printf(out, "%s ", bench_key_op(b, KV_TYPE, OP_READ, key));
    buf_printf(out, "%s ", bench_get(b, key));
    kv_build_key_u8(&b->body, bytes_str(key), KV_HASH_FIELDS | KV_HASH_VALUES);
    buf_printf(out, "%s ", bench_run(b, KV_HGETALL, OP_READ));
    buf_printf(out, "%s", bench_key_op(b, KV_SMEMBERS, OP_READ, key));
    buf_put_u8(out, 0);
}

/* To replicas that merge, and back. */
static void test_there_and_back(void **unused)
{
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct kv_bench from, to[REPLICAS], back;
        struct rng rng;
        struct buf a = {0}, b = {0}, cursor = {0};
        uint64_t count = 0;
        rng_init(&rng, seed);
        begin(&from, by_tag, 1000000);
        begin(&back, by_tag, 4000000);
        for (int i = 0; i < REPLICAS; i++) {
            begin(&to[i], everywhere, 2000000 + 1000u * (unsigned)i);
            state(&to[i], HANDOVER_TAKING, everywhere);
        }
        if (seed % 4 == 0) memory_view_inject(&to[0].m, 20, seed);
        for (int i = 0; i < 100; i++) client(&from, &rng);
        state(&from, HANDOVER_NOTING, everywhere);
        while (step(&from, false, &cursor, to, REPLICAS, &count))
            for (int i = 0; i < 5; i++) client(&from, &rng);
        give(&from, true, to, REPLICAS);
        assert_int_equal(bench_rows(&from, SPACE_NOTE), 0);
        for (int i = 0; i < KEYS; i++) {
            char key[8];
            snprintf(key, sizeof key, "k%d", i);
            buf_clear(&a);
            for (int k = 0; k < REPLICAS; k++) {
                kv_build_key(&to[k].body, bytes_str(key));
                bench_run(&to[k], KV_GET, OP_READ | OP_PLACED);
                if (k != 0) assert_true(bytes_equal(buf_view(&a), buf_view(&to[k].result)));
                buf_clear(&a);
                buf_put_bytes(&a, buf_view(&to[k].result));
            }
        }
        state(&to[0], HANDOVER_NONE, everywhere);
        state(&to[0], HANDOVER_NOTING, by_tag);
        state(&back, HANDOVER_TAKING, by_tag);
        give(&to[0], false, &back, 1);
        state(&back, HANDOVER_OPEN, by_tag);
        for (int i = 0; i < KEYS; i++) {
            char key[8];
            snprintf(key, sizeof key, "k%d", i);
            shown(&from, key, &a);
            shown(&back, key, &b);
            assert_string_equal((char *)a.p, (char *)b.p);
        }
        end(&from);
        end(&back);
        for (int i = 0; i < REPLICAS; i++) end(&to[i]);
        buf_deinit(&a);
        buf_deinit(&b);
        buf_deinit(&cursor);
    }
}

static void add(struct kv_bench *b, const char *key, struct crdt_change change)
{
    struct buf write = {0};
    const struct kv_merge_write w = {.changes = &change, .count = 1};
    kv_build_merge_changes(&write, &w);
    kv_build_merge_write(&b->body, bytes_str(key), 0, (struct bytes){0}, buf_view(&write));
    buf_deinit(&write);
    assert_true(bench_run(b, KV_MERGE_WRITE, OP_PLACED)[0] != '-');
}

/* Nothing is forgotten while somebody may have what was deleted. */
static void forget_all(struct kv_bench *b, const char *key)
{
    uint8_t sum[8];
    struct reader r;
    struct result v;
    kv_build_key(&b->body, bytes_str(key));
    bench_run(b, KV_GET, OP_READ | OP_PLACED);
    r = reader_of(buf_view(&b->result));
    assert_true(result_next(&r, &v) && crdt_is_deleted(v.bytes));
    put_u64(sum, kv_merge_sum(bytes_str(key), v.bytes));
    buf_put_varint(&b->body, 1);
    buf_put_lp(&b->body, bytes_str(key));
    buf_put_lp(&b->body, bytes_of(sum, sizeof sum));
    assert_string_equal(bench_run(b, KV_MERGE_FORGET, OP_PLACED), "0");
}

/* What one replica alone has is there, too: the first one gathers it, also when it is closed. */
static void test_replicas_that_differ(void **unused)
{
    struct kv_bench r[REPLICAS], to;
    const struct crdt_change x = {.kind = CRDT_MEMBER, .name = BYTES_LIT("x")},
                             y = {.kind = CRDT_MEMBER, .name = BYTES_LIT("y")},
                             drop = {.kind = CRDT_VALUE, .removes = true};
    begin(&to, by_tag, 4000000);
    state(&to, HANDOVER_TAKING, by_tag);
    for (unsigned i = 0; i < REPLICAS; i++) begin(&r[i], everywhere, 1000000 + 1000 * i);
    add(&r[0], "both", x);
    add(&r[1], "both", y);
    add(&r[1], "one", x);
    for (int i = 0; i < REPLICAS; i++) state(&r[i], HANDOVER_NOTING, by_tag);
    give(&r[0], false, &to, 1);
    give(&r[1], false, &r[0], 1);
    add(&r[1], "one", drop);
    add(&r[1], "late", y);
    forget_all(&r[1], "one");
    for (int i = 0; i < REPLICAS; i++) state(&r[i], HANDOVER_CLOSED, by_tag);
    give(&r[1], true, &r[0], 1);
    give(&r[0], true, &to, 1);
    state(&to, HANDOVER_OPEN, by_tag);
    assert_string_equal(bench_key_op(&to, KV_SMEMBERS, OP_READ, "both"), "(\"y\" \"x\")");
    assert_string_equal(bench_key_op(&to, KV_SMEMBERS, OP_READ, "late"), "(\"y\")");
    assert_string_equal(bench_key_op(&to, KV_TYPE, OP_READ, "one"), "+none");
    for (int i = 0; i < REPLICAS; i++) end(&r[i]);
    end(&to);
}

static const char *refusal(struct kv_bench *b)
{
    kv_build_give(&b->body, false, 1000, (struct bytes){0});
    return bench_run(b, KV_GIVE, OP_READ);
}

static void test_refused(void **unused)
{
    struct kv_bench b;
    struct error err = {0};
    struct buf record = {0}, value = {0}, both = {0};
    begin(&b, by_tag, 1000000);
    state(&b, HANDOVER_NOTING, everywhere);
    bench_set_until(&b, "a\n", "1", 2000000);
    assert_string_equal(refusal(&b), "-DENIED key \\x22a\\x5cx0a\\x22 can't be in a multi table: it expires");
    bench_to_ms(&b, 2000001); /* it has */
    assert_true(refusal(&b)[0] != '-');
    bench_set(&b, "", "1");
    assert_string_equal(refusal(&b),
                        "-DENIED key \\x22\\x22 can't be in a multi table: the empty key of a multi table is its own");
    end(&b);
    for (uint64_t actor = 1; actor <= 2; actor++) {
        struct crdt_entry e = {.kind = CRDT_VALUE, .value = BYTES_LIT("v")};
        buf_clear(&value);
        crdt_make(&(struct crdt_dot){5, actor}, &e, 1, &value);
        struct buf was = both;
        both = (struct buf){0};
        assert_int_equal(crdt_merge(buf_view(&was), buf_view(&value), &both, NULL), ST_OK);
        buf_deinit(&was);
    }
    buf_put_lp(&record, BYTES_LIT("k"));
    buf_put_u8(&record, HANDOVER_MERGED);
    buf_put_lp(&record, buf_view(&both));
    assert_true(handover_fits(buf_view(&record), false, &err));
    assert_false(handover_fits(buf_view(&record), true, &err));
    assert_string_equal(err.text, "key \"k\" has 2 values that were written at once: RESOLVE it, or say conflicts lww");
    buf_deinit(&record);
    buf_deinit(&value);
    buf_deinit(&both);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_there_and_back),
        cmocka_unit_test(test_replicas_that_differ),
        cmocka_unit_test(test_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
