/* kv_merge_test.c - two replicas of a multi table, as ops on their rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "model/kv/kv_test_util.h"
#include "model/kv/multi/crdt.h"
#include "model/kv/multi/kv_merge.h"

/* Where the ops that have no key for it say it. */
static struct bytes run_placed(struct kv_bench *b, uint16_t opcode, uint8_t flags)
{
    struct op op = {
        .semantics = OP_SEMANTICS, .opcode = opcode, .flags = flags | OP_PLACED, .slot = 0, .body = buf_view(&b->body)};
    buf_clear(&b->result);
    assert_int_equal(memory_view_run(&b->m, &op, b->ts, &b->result), ST_OK);
    if (!(flags & OP_READ)) b->ts += op_timestamps(&op);
    buf_clear(&b->body);
    return buf_view(&b->result);
}

static struct result first(struct bytes result)
{
    struct reader r = reader_of(result);
    struct result v;
    assert_true(result_next(&r, &v));
    return v;
}

static struct bytes run_write(struct kv_bench *b, const char *key, uint64_t fence, struct bytes known,
                              const struct kv_merge_write *w)
{
    struct buf write = {0};
    kv_build_merge_changes(&write, w);
    kv_build_merge_write(&b->body, bytes_str(key), fence, known, buf_view(&write));
    buf_deinit(&write);
    return run_placed(b, KV_MERGE_WRITE, 0);
}

/* How many changes made a difference; -1: an error, which is in b->text. */
static int64_t write_as(struct kv_bench *b, const char *key, enum kv_merge_how how, struct bytes context,
                        struct crdt_change change)
{
    const struct kv_merge_write w = {.how = how, .context = context, .changes = &change, .count = 1};
    struct reader r = reader_of(run_write(b, key, 0, (struct bytes){0}, &w));
    struct result v;
    assert_true(result_next(&r, &v));
    if (v.tag == 'e') {
        buf_clear(&b->text);
        buf_put_bytes(&b->text, v.bytes);
        buf_put_u8(&b->text, 0);
        return -1;
    }
    assert_true(v.tag == 'a' && v.count == 3 && result_next(&r, &v) && v.tag == 'i');
    return v.number;
}

static int64_t write_one(struct kv_bench *b, const char *key, struct crdt_change change)
{
    return write_as(b, key, KV_MERGE_ALL, (struct bytes){0}, change);
}

static struct bytes value_of(struct kv_bench *b, const char *key)
{
    kv_build_key(&b->body, bytes_str(key));
    struct result v = first(run_placed(b, KV_GET, OP_READ));
    return v.tag == 'b' ? v.bytes : (struct bytes){0};
}

/* What one replica has of a key, merged into the other's. */
static int64_t give_from(struct kv_bench *from, struct kv_bench *to, const char *key, uint64_t fence)
{
    kv_build_merge(&to->body, bytes_str(key), fence, value_of(from, key));
    struct result v = first(run_placed(to, KV_MERGE, 0));
    assert_int_equal(v.tag, 'i');
    return v.number;
}
/* … by who asks for the fence first. */
static int64_t give(struct kv_bench *from, struct kv_bench *to, const char *key)
{
    int64_t n = give_from(from, to, key, 0);
    assert_true(n < 0);
    return give_from(from, to, key, (uint64_t)-n);
}

static const struct crdt_change add_x = {.kind = CRDT_MEMBER, .name = {(const uint8_t *)"x", 1}},
                                add_y = {.kind = CRDT_MEMBER, .name = {(const uint8_t *)"y", 1}},
                                drop_x = {.kind = CRDT_MEMBER, .removes = true, .name = {(const uint8_t *)"x", 1}},
                                drop = {.kind = CRDT_VALUE, .removes = true};

static void replica_init(struct kv_bench *b, hlc_t ts)
{
    memset(b, 0, sizeof *b);
    memory_view_init_by(&b->m, 1, (struct partitioner){EVERYWHERE, 1});
    b->ts = ts;
}

static void begin(struct kv_bench *a, struct kv_bench *b)
{
    replica_init(a, hlc_from_ms(1000000));
    replica_init(b, hlc_from_ms(1001000)); /* another time, so another actor */
}

static void end(struct kv_bench *a, struct kv_bench *b)
{
    struct error err = {0};
    struct kv_bench *both[] = {a, b};
    for (int i = 0; i < 2; i++) {
        both[i]->m.base.ts = both[i]->ts;
        if (kv_check(&both[i]->m.base, &err) != ST_OK) fail_msg("%s", err.text);
        bench_deinit(both[i]);
    }
}

static void test_two_replicas(void **state)
{
    struct kv_bench a, b;
    begin(&a, &b);
    assert_int_equal(write_one(&a, "k", add_x), 1);
    assert_int_equal(write_one(&a, "k", add_x), 0);
    assert_int_equal(write_one(&b, "k", add_y), 1);
    assert_int_equal(give(&a, &b, "k"), 1);
    assert_int_equal(give(&a, &b, "k"), 0);
    assert_int_equal(give(&b, &a, "k"), 1);
    assert_true(crdt_has(value_of(&a, "k"), CRDT_MEMBER, BYTES_LIT("y")));
    struct bytes there = value_of(&a, "k");
    assert_true(bytes_equal(there, value_of(&b, "k")));
    assert_int_equal(write_one(&a, "k", drop_x), 1);
    assert_int_equal(give(&a, &b, "k"), 1);
    assert_false(crdt_has(value_of(&b, "k"), CRDT_MEMBER, BYTES_LIT("x")));
    end(&a, &b);
}

/* The sum of a leaf: of the keys that have 16 bits of their hash in common with this one. */
static uint64_t sum_of(struct kv_bench *b, unsigned level, const char *key)
{
    uint64_t hash48 = key_hash48(bytes_str(key));
    kv_build_merge_sums(&b->body, (uint8_t)level, (uint16_t)(level != 0 ? hash48 >> (48 - 4 * level) : 0));
    struct result v = first(run_placed(b, KV_MERGE_SUMS, OP_READ));
    assert_int_equal(v.tag, 'b');
    return v.bytes.n == 0 ? 0 : get_u64(v.bytes.p + 8 * (hash48 >> (44 - 4 * level) & 15));
}

/* Sums are those of what is there, however it came to be. */
static void test_sums(void **state)
{
    struct kv_bench a, b;
    char key[16];
    begin(&a, &b);
    assert_int_equal(sum_of(&a, 0, "k"), 0);
    for (int i = 0; i < 50; i++) {
        snprintf(key, sizeof key, "k%d", i);
        write_one(i % 2 != 0 ? &a : &b, key, add_x);
        write_one(i % 2 != 0 ? &a : &b, key, add_y);
        if (i % 3 == 0) give(i % 2 != 0 ? &a : &b, i % 2 != 0 ? &b : &a, key);
    }
    assert_int_not_equal(sum_of(&a, 0, "k1"), sum_of(&b, 0, "k1"));
    for (int i = 0; i < 50; i++) {
        snprintf(key, sizeof key, "k%d", i);
        give(&a, &b, key);
        give(&b, &a, key);
    }
    for (int i = 0; i < 50; i++) {
        snprintf(key, sizeof key, "k%d", i);
        for (unsigned level = 0; level < KV_TREE_LEVELS; level++)
            assert_int_equal(sum_of(&a, level, key), sum_of(&b, level, key));
    }
    end(&a, &b);
}

/* A page of the keys there are: how many, and the sum of the first. */
static uint64_t page(struct kv_bench *b, bool deleted, uint64_t *out_sum)
{
    struct result v;
    kv_build_merge_page(&b->body, 0, 1ull << 48, deleted ? KV_PAGE_DELETED : KV_PAGE_ALL, 100);
    struct reader r = reader_of(run_placed(b, KV_MERGE_PAGE, OP_READ));
    assert_true(result_next(&r, &v) && v.tag == 'a' && result_next(&r, &v) && v.number == -1 && result_next(&r, &v));
    uint64_t count = v.count / 2;
    if (count != 0) assert_true(result_next(&r, &v) && result_next(&r, &v));
    *out_sum = (uint64_t)v.number;
    return count;
}

static int64_t forget(struct kv_bench *b, const char *key, uint64_t sum)
{
    uint8_t bytes[8];
    put_u64(bytes, sum);
    buf_put_varint(&b->body, 1);
    buf_put_lp(&b->body, bytes_str(key));
    buf_put_lp(&b->body, bytes_of(bytes, sizeof bytes));
    return first(run_placed(b, KV_MERGE_FORGET, 0)).number;
}

static int64_t fence(struct kv_bench *b)
{
    buf_put_lp(&b->body, BYTES_LIT(""));
    return first(run_placed(b, KV_MERGE_FENCE, 0)).number;
}

static void test_forgetting(void **state)
{
    struct kv_bench a, b;
    struct buf old = {0};
    uint64_t sum, other;
    begin(&a, &b);
    write_one(&a, "k", add_x);
    write_one(&a, "stays", add_x);
    buf_put_bytes(&old, value_of(&a, "k")); /* somebody is about to send this */
    give(&a, &b, "k");
    assert_int_equal(page(&a, true, &sum), 0);
    assert_int_equal(write_one(&a, "k", drop), 1);
    assert_int_equal(page(&a, true, &sum), 1);
    assert_int_equal(page(&a, false, &other), 2);
    give(&a, &b, "k");
    assert_int_equal(page(&b, true, &other), 1);
    assert_int_equal(sum, other);
    int64_t now = fence(&a);
    assert_int_equal(fence(&a), now + 1);
    fence(&b);
    assert_int_equal(forget(&a, "k", sum + 1), 0);
    assert_int_equal(forget(&a, "stays", sum), 0);
    assert_int_equal(forget(&a, "k", sum), 1);
    assert_int_equal(forget(&a, "k", sum), 0);
    assert_int_equal(page(&a, false, &other), 1);
    assert_int_equal(sum_of(&a, 3, "k"), 0);
    kv_build_merge(&a.body, BYTES_LIT("k"), (uint64_t)now, buf_view(&old));
    assert_int_equal(first(run_placed(&a, KV_MERGE, 0)).number, -(now + 1)); /* too late */
    assert_int_equal(value_of(&a, "k").n, 0);
    assert_int_equal(give_from(&b, &a, "k", (uint64_t)now + 1),
                     1); /* b has not forgotten it, and it is deleted all the same */
    assert_true(crdt_is_deleted(value_of(&a, "k")));
    buf_deinit(&old);
    end(&a, &b);
}

static void test_siblings(void **state)
{
    struct kv_bench a, b;
    struct buf context = {0};
    const struct crdt_change one = {.kind = CRDT_VALUE, .value = BYTES_LIT("1")},
                             two = {.kind = CRDT_VALUE, .value = BYTES_LIT("2")},
                             three = {.kind = CRDT_VALUE, .value = BYTES_LIT("3")};
    begin(&a, &b);
    write_one(&a, "k", one);
    write_one(&b, "k", two);
    give(&a, &b, "k");
    assert_int_equal(write_as(&b, "k", KV_MERGE_ALONE, (struct bytes){0}, three), -1);
    assert_string_equal((char *)b.text.p, KV_MERGE_CONFLICT);
    crdt_context(value_of(&b, "k"), &context);
    write_one(&a, "k", three); /* which who resolves it does not know */
    give(&b, &a, "k");
    assert_int_equal(write_as(&a, "k", KV_MERGE_KNOWING, buf_view(&context),
                              (struct crdt_change){.kind = CRDT_VALUE, .value = BYTES_LIT("1 and 2")}),
                     0);
    assert_int_equal(crdt_count(value_of(&a, "k"), CRDT_VALUE), 2);
    assert_int_equal(crdt_count(value_of(&a, "k"), CRDT_LOST), 0);
    buf_deinit(&context);
    end(&a, &b);
}

/* A plain value that was written at once with something of another kind is nobody's to replace unseen. */
static void test_kinds_at_once(void **state)
{
    struct kv_bench a, b;
    const struct crdt_change set = {.kind = CRDT_VALUE, .value = BYTES_LIT("1")};
    begin(&a, &b);
    write_one(&a, "k", set);
    write_one(&b, "k", add_x);
    give(&a, &b, "k");
    assert_int_equal(write_one(&b, "k", add_y), 1); /* members are what is shown */
    assert_int_equal(write_as(&b, "k", KV_MERGE_ALONE, (struct bytes){0}, set), -1);
    assert_string_equal((char *)b.text.p, KV_MERGE_CONFLICT);
    assert_int_equal(write_one(&b, "k", drop), 1);
    assert_int_equal(crdt_count(value_of(&b, "k"), CRDT_LOST), 1);
    end(&a, &b);
}

/* Adding as many members as one command can have takes no longer than reading them: one by one it would be minutes. */
static void test_many_members(void **state)
{
    enum { MEMBERS = 65536 };
    struct kv_bench b;
    struct crdt_change *changes = calloc(MEMBERS, sizeof *changes);
    char(*names)[8] = calloc(MEMBERS, sizeof *names);
    replica_init(&b, hlc_from_ms(1000000));
    for (int i = 0; i < MEMBERS; i++) {
        snprintf(names[i], sizeof names[i], "%d", i * 7 % MEMBERS);
        changes[i] = (struct crdt_change){.kind = CRDT_MEMBER, .name = bytes_str(names[i])};
    }
    const struct kv_merge_write w = {.changes = changes, .count = MEMBERS};
    for (int again = 0; again < 2; again++) {
        struct reader r = reader_of(run_write(&b, "k", 0, (struct bytes){0}, &w));
        struct result v;
        assert_true(result_next(&r, &v) && v.tag == 'a' && result_next(&r, &v));
        assert_int_equal(v.number, again == 0 ? MEMBERS : 0);
    }
    assert_int_equal(crdt_count(value_of(&b, "k"), CRDT_MEMBER), MEMBERS);
    free(names);
    free(changes);
    bench_deinit(&b);
}

/* A write begins with what others have: so it replaces that, too. */
static void test_known(void **state)
{
    struct kv_bench a, b;
    struct buf there = {0};
    const struct kv_merge_write w = {.changes = &drop, .count = 1};
    begin(&a, &b);
    write_one(&a, "k", add_x);
    buf_put_bytes(&there, value_of(&a, "k"));
    int64_t now = fence(&b);
    assert_int_equal(first(run_write(&b, "k", (uint64_t)now, buf_view(&there), &w)).tag, 'a');
    assert_true(crdt_is_deleted(value_of(&b, "k")));
    give(&b, &a, "k");
    assert_true(crdt_is_deleted(value_of(&a, "k")));
    fence(&b);
    assert_int_equal(first(run_write(&b, "k", (uint64_t)now, buf_view(&there), &w)).number, -(now + 1));
    assert_int_equal(first(run_write(&b, "k", (uint64_t)now + 1, buf_view(&there), &w)).tag, 'a');
    buf_deinit(&there);
    end(&a, &b);
}

static void test_bad_input(void **state)
{
    struct kv_bench b;
    replica_init(&b, hlc_from_ms(1000000));
    kv_build_set(&b.body, BYTES_LIT("text"), 0, (struct kv_when){0}, BYTES_LIT("no crdt"));
    run_placed(&b, KV_SET, 0);
    const struct crdt_change set = {.kind = CRDT_VALUE, .value = BYTES_LIT("v")};
    assert_int_equal(write_one(&b, "text", set), -1);
    assert_string_equal((char *)b.text.p, "ERR this key holds no value that can be merged");
    kv_build_merge(&b.body, BYTES_LIT("k"), 0, BYTES_LIT("no crdt"));
    assert_int_equal(first(run_placed(&b, KV_MERGE, 0)).tag, 'e');
    assert_int_equal(write_one(&b, "", set), -1);
    assert_int_equal(write_one(&b, "k", (struct crdt_change){.kind = 99}), -1);
    assert_int_equal(write_as(&b, "k", KV_MERGE_KNOWING, BYTES_LIT("what"), set), -1);
    kv_build_merge_sums(&b.body, KV_TREE_LEVELS, 0);
    assert_int_equal(first(run_placed(&b, KV_MERGE_SUMS, OP_READ)).tag, 'e');
    kv_build_merge_page(&b.body, 1, 1, KV_PAGE_ALL, 1);
    assert_int_equal(first(run_placed(&b, KV_MERGE_PAGE, OP_READ)).tag, 'e');
    bench_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_two_replicas), cmocka_unit_test(test_sums),
                                       cmocka_unit_test(test_forgetting),   cmocka_unit_test(test_siblings),
                                       cmocka_unit_test(test_known),        cmocka_unit_test(test_kinds_at_once),
                                       cmocka_unit_test(test_many_members), cmocka_unit_test(test_bad_input)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
