/* crdt_test.c - types by example; then random writes and merges: order does not matter, and no write is lost without a word.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mutation.h"
#include "model/kv/multi/crdt.h"

enum { REPLICAS = 4, WRITES_MAX = 80 };

/* What became of a write of a value. */
enum fate { THERE, SEEN_AND_REPLACED, RECORDED };

static struct run {
    struct buf at[REPLICAS];
    hlc_t clock[REPLICAS];
    struct crdt_dot write[WRITES_MAX];
    enum fate fate[WRITES_MAX];
    unsigned writes;
} w;

static void reset(void)
{
    for (unsigned i = 0; i < REPLICAS; i++) {
        buf_clear(&w.at[i]);
        w.clock[i] = 0;
    }
    w.writes = 0;
}

static void mark(const struct crdt_dot *dot, enum fate fate)
{
    for (unsigned i = 0; i < w.writes; i++)
        if (crdt_dot_compare(&w.write[i], dot) == 0) w.fate[i] = fate;
}

/* What became a lost entry, by its name. */
static void mark_lost(struct bytes value)
{
    struct crdt c;
    assert_true(crdt_read(value, &c));
    for (struct crdt_entry e; crdt_next(&c, &e);)
        if (e.kind == CRDT_LOST) mark(&(struct crdt_dot){get_be64(e.name.p), get_be64(e.name.p + 8)}, RECORDED);
}

/* Returns how many of the changes made a difference. */
static int64_t write_all(unsigned at, const struct crdt_change *changes, size_t count)
{
    struct crdt now;
    struct buf out = {0};
    int64_t differ;
    assert_true(crdt_read(buf_view(&w.at[at]), &now));
    const struct crdt_write write = {
        .dot = {MAX(w.clock[at] + 1, crdt_now(&now, at + 1)), at + 1}, .changes = changes, .count = count};
    w.clock[at] = write.dot.ts;
    assert_int_equal(crdt_write(buf_view(&w.at[at]), &write, &out, &differ, NULL), ST_OK);
    mark_lost(buf_view(&out));
    buf_deinit(&w.at[at]);
    w.at[at] = out;
    assert_true(crdt_read(buf_view(&out), &now));
    return differ;
}

static void change(unsigned at, struct crdt_change c)
{
    struct crdt_entry shown;
    if (c.kind == CRDT_VALUE && crdt_kind(buf_view(&w.at[at])) == CRDT_VALUE &&
        crdt_newest(buf_view(&w.at[at]), CRDT_VALUE, (struct bytes){0}, &shown))
        mark(&shown.dot, SEEN_AND_REPLACED);
    write_all(at, &c, 1);
    if (c.kind != CRDT_VALUE || c.removes || w.writes == WRITES_MAX) return;
    w.write[w.writes] = (struct crdt_dot){w.clock[at], at + 1};
    w.fate[w.writes++] = THERE;
}

static void put(unsigned at, const char *value)
{
    change(at, (struct crdt_change){.kind = CRDT_VALUE, .value = bytes_str(value)});
}
static void member(unsigned at, const char *name, bool removes)
{
    change(at, (struct crdt_change){.kind = CRDT_MEMBER, .name = bytes_str(name), .removes = removes});
}
static void add(unsigned at, int64_t n)
{
    change(at, (struct crdt_change){.kind = CRDT_COUNT, .value = bytes_of(&n, sizeof n)});
}

static struct buf merged(struct bytes a, struct bytes b)
{
    struct buf out = {0};
    assert_int_equal(crdt_merge(a, b, &out, NULL), ST_OK);
    return out;
}

static void pull(unsigned to, unsigned from)
{
    struct buf out = merged(buf_view(&w.at[to]), buf_view(&w.at[from]));
    buf_deinit(&w.at[to]);
    w.at[to] = out;
}

static void meet(unsigned a, unsigned b)
{
    w.clock[a] = w.clock[b] = MAX(w.clock[a], w.clock[b]);
    pull(a, b);
    pull(b, a);
    assert_true(bytes_equal(buf_view(&w.at[a]), buf_view(&w.at[b])));
}

/* What a key has, as text: "name=value …". */
static const char *shown_of(unsigned at, char text[300])
{
    struct crdt c;
    text[0] = 0;
    assert_true(crdt_read(buf_view(&w.at[at]), &c));
    for (struct crdt_entry e; crdt_next(&c, &e);) {
        size_t n = strlen(text);
        bool number = e.kind == CRDT_COUNT;
        if (e.kind == CRDT_LOST) continue;
        snprintf(text + n, 300 - n, "%s%.*s=%.*s", n != 0 ? " " : "", (int)e.name.n, (const char *)e.name.p,
                 number ? 1 : (int)e.value.n, number ? "#" : (const char *)e.value.p);
    }
    return text;
}

static void assert_shows(unsigned at, const char *expected)
{
    char text[300];
    assert_string_equal(shown_of(at, text), expected);
}

static void test_values(void **state)
{
    struct crdt_entry e;
    reset();
    put(0, "a");
    meet(0, 1);
    put(0, "b"); /* neither knows of the other … */
    put(1, "c");
    meet(0, 1);
    assert_shows(0, "=b =c"); /* … so both stay */
    assert_true(crdt_newest(buf_view(&w.at[0]), CRDT_VALUE, (struct bytes){0}, &e));
    assert_true(bytes_equal(e.value, BYTES_LIT("c")));
    put(1, "d"); /* replaces both; b, which nobody was shown, is recorded */
    assert_int_equal(w.fate[1], RECORDED);
    assert_int_equal(w.fate[2], SEEN_AND_REPLACED);
    change(0, (struct crdt_change){.kind = CRDT_VALUE, .removes = true}); /* deletes b and c */
    assert_int_equal(crdt_kind(buf_view(&w.at[0])), 0);
    meet(0, 1);
    assert_shows(0, "=d");
    change(0, (struct crdt_change){.kind = CRDT_LOST, .removes = true});
    meet(1, 0);
    struct crdt c;
    assert_true(crdt_read(buf_view(&w.at[1]), &c) && crdt_next(&c, &e) && !crdt_next(&c, &e));
}

static void test_sets_and_flags(void **state)
{
    reset();
    member(0, "x", false);
    member(0, "y", false);
    meet(0, 1);
    member(0, "x", true);
    member(1, "x", false); /* at once: it is there */
    member(1, "y", true);
    meet(0, 1);
    assert_shows(0, "x=");
    member(0, "x", true);
    meet(1, 0);
    assert_shows(1, "");
    assert_int_not_equal(w.at[1].n, 0); /* a tombstone: it still knows what was deleted */
    change(0, (struct crdt_change){.kind = CRDT_FLAG});
    meet(0, 1);
    change(0, (struct crdt_change){.kind = CRDT_FLAG, .removes = true});
    change(1, (struct crdt_change){.kind = CRDT_FLAG});
    meet(0, 1);
    assert_int_equal(crdt_kind(buf_view(&w.at[0])), CRDT_FLAG);
}

static void test_counts(void **state)
{
    reset();
    add(0, 5);
    add(1, 7);
    meet(0, 1);
    add(0, -2);
    add(0, 1);
    add(1, 100);
    meet(0, 1);
    meet(0, 1);
    assert_true(crdt_total(buf_view(&w.at[1])) == 111);
    add(0, INT64_MAX);
    add(1, INT64_MAX);
    meet(0, 1);
    assert_true(crdt_total(buf_view(&w.at[1])) == 2 * (__int128)INT64_MAX); /* shares saturate, their sum does not */
}

static void test_maps(void **state)
{
    struct crdt_entry e;
    reset();
    change(0, (struct crdt_change){.kind = CRDT_FIELD, .name = BYTES_LIT("city"), .value = BYTES_LIT("Oslo")});
    change(1, (struct crdt_change){.kind = CRDT_FIELD, .name = BYTES_LIT("name"), .value = BYTES_LIT("Ann")});
    meet(0, 1);
    change(0, (struct crdt_change){.kind = CRDT_FIELD, .name = BYTES_LIT("city"), .removes = true});
    change(1, (struct crdt_change){.kind = CRDT_FIELD, .name = BYTES_LIT("city"), .value = BYTES_LIT("Rome")});
    meet(0, 1);
    assert_shows(0, "city=Rome name=Ann");
    assert_true(crdt_newest(buf_view(&w.at[0]), CRDT_FIELD, BYTES_LIT("name"), &e));
}

/* A plain value and members, written at once: who writes next was shown the members alone. */
static void test_kinds(void **state)
{
    reset();
    put(0, "a");
    member(1, "x", false);
    meet(0, 1);
    assert_int_equal(crdt_kind(buf_view(&w.at[0])), CRDT_MEMBER);
    assert_true(crdt_conflicts(buf_view(&w.at[0])));
    put(0, "b");
    assert_shows(0, "=b");
    assert_int_equal(w.fate[0], RECORDED);
    assert_false(crdt_conflicts(buf_view(&w.at[0])));
}

/* The other way round: what a newer plain value hid is recorded, whatever its kind; beyond the record's room it is counted. */
static void test_hidden_kinds(void **state)
{
    enum { MEMBERS = CRDT_LOST_MAX + 10 };
    unsigned kinds[CRDT_LOST + 1] = {0};
    struct crdt c;
    reset();
    for (unsigned i = 0; i < MEMBERS; i++) member(0, (const char[]){(char)('0' + i), 0}, false);
    w.clock[1] = w.clock[2] = 1000;
    add(1, 5);
    change(2, (struct crdt_change){.kind = CRDT_FLAG});
    w.clock[3] = 2000;
    put(3, "newest");
    for (unsigned i = 0; i < 3; i++) pull(3, i);
    put(3, "next");
    put(3, "last");
    assert_true(crdt_read(buf_view(&w.at[3]), &c));
    for (struct crdt_entry e; crdt_next(&c, &e);)
        if (e.kind == CRDT_LOST)
            kinds[crdt_lost(&e).kind] += crdt_lost(&e).kind == CRDT_LOST ? (unsigned)get_u64(e.value.p) : 1;
    assert_true(kinds[CRDT_VALUE] == 0 && kinds[CRDT_COUNT] == 1 && kinds[CRDT_FLAG] == 1);
    assert_int_equal(kinds[CRDT_MEMBER] + kinds[CRDT_LOST], MEMBERS);
    assert_int_equal(crdt_count(buf_view(&w.at[3]), CRDT_LOST), CRDT_LOST_MAX);
}

/* Many changes at once do what they do one after another. */
static void test_many_at_once(void **state)
{
    enum { CHANGES = 12 };
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    struct crdt_change changes[CHANGES];
    struct rng rng;
    rng_init(&rng, 7);
    for (unsigned round = 0; round < 200; round++) {
        int64_t differ = 0;
        bool removes = round % 3 == 0, fields = round % 2 == 0;
        reset();
        for (unsigned i = 0; i < 8; i++) {
            struct crdt_change c = {.kind = fields ? CRDT_FIELD : CRDT_MEMBER, .name = bytes_str(names[i % 6])};
            if (fields) c.value = bytes_str(names[rng_below(&rng, 6)]);
            if (rng_below(&rng, 2) == 0) change(i % 2, c);
        }
        meet(0, 1);
        for (unsigned i = 0; i < CHANGES; i++) {
            changes[i] = (struct crdt_change){.kind = fields ? CRDT_FIELD : CRDT_MEMBER,
                                              .removes = removes,
                                              .name = bytes_str(names[rng_below(&rng, 6)])};
            if (fields && !removes) changes[i].value = bytes_str(names[rng_below(&rng, 6)]);
            differ += write_all(0, &changes[i], 1);
        }
        assert_int_equal(write_all(1, changes, CHANGES), differ);
        char expected[300];
        assert_shows(1, shown_of(0, expected));
    }
}

static void random_change(struct rng *rng, unsigned at)
{
    static const char *const names[] = {"a", "b", "c"};
    const struct bytes name = bytes_str(names[rng_below(rng, 3)]);
    int64_t n = (int64_t)rng_below(rng, 100);
    bool removes = rng_below(rng, 4) == 0;
    switch (rng_below(rng, 6)) {
    case 0: change(at, (struct crdt_change){.kind = CRDT_MEMBER, .name = name, .removes = removes}); break;
    case 1:
        change(at, (struct crdt_change){.kind = CRDT_FIELD, .name = name, .value = name, .removes = removes});
        break;
    case 2: change(at, (struct crdt_change){.kind = CRDT_FLAG, .removes = removes}); break;
    case 3: add(at, n); break;
    default: change(at, (struct crdt_change){.kind = CRDT_VALUE, .value = name, .removes = removes});
    }
}

/* Merging is commutative, associative and idempotent; when all have met, each value written is there, or was shown before it was
 * replaced, or was recorded. */
static const char *run(uint64_t seed)
{
    struct rng rng;
    const char *wrong = NULL;
    reset();
    rng_init(&rng, seed);
    bool values_only = seed % 2 == 0; /* else writes of a value delete too much to find out more */
    for (unsigned i = 0; i < 60 && wrong == NULL; i++) {
        unsigned a = (unsigned)rng_below(&rng, REPLICAS), b = (unsigned)rng_below(&rng, REPLICAS),
                 c = (a + b + 1) % REPLICAS;
        if (values_only) put(a, "v");
        else random_change(&rng, a);
        if (rng_below(&rng, 2) == 0) pull(a, b);
        struct buf ab = merged(buf_view(&w.at[a]), buf_view(&w.at[b])),
                   ba = merged(buf_view(&w.at[b]), buf_view(&w.at[a]));
        struct buf bc = merged(buf_view(&w.at[b]), buf_view(&w.at[c])),
                   ab_c = merged(buf_view(&ab), buf_view(&w.at[c]));
        struct buf a_bc = merged(buf_view(&w.at[a]), buf_view(&bc)), twice = merged(buf_view(&ab), buf_view(&w.at[a]));
        if (!bytes_equal(buf_view(&ab), buf_view(&ba))) wrong = "not commutative";
        if (!bytes_equal(buf_view(&ab_c), buf_view(&a_bc))) wrong = "not associative";
        if (!bytes_equal(buf_view(&ab), buf_view(&twice))) wrong = "not idempotent";
        struct buf *all[] = {&ab, &ba, &bc, &ab_c, &a_bc, &twice};
        for (unsigned k = 0; k < ARRAY_COUNT(all); k++) buf_deinit(all[k]);
    }
    for (unsigned i = 1; i < REPLICAS; i++) pull(0, i);
    for (unsigned i = 0; i < w.writes && wrong == NULL; i++) {
        struct crdt c;
        bool there = false;
        (void)crdt_read(buf_view(&w.at[0]), &c);
        for (struct crdt_entry e; crdt_next(&c, &e);) there |= crdt_dot_compare(&e.dot, &w.write[i]) == 0;
        if (!there && w.fate[i] == THERE) wrong = "a write was lost without a word";
    }
    return wrong;
}

static void test_random(void **state)
{
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        const char *wrong = run(seed);
        if (wrong != NULL) fail_msg("seed %" PRIu64 ": %s", seed, wrong);
    }
}

static void test_mutations(void **state)
{
    static const char *const names[] = {"sibling_lost", "conflict_not_recorded"};
#ifndef CAIRN_MUTATIONS
    skip();
#endif
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        const char *wrong = NULL;
        mutation_set(names[i]);
        for (uint64_t seed = 1; seed <= 1000 && wrong == NULL; seed++) wrong = run(seed);
        mutation_set(NULL);
        print_message("%s: %s\n", names[i], wrong != NULL ? wrong : "NOT CAUGHT");
        assert_non_null(wrong);
    }
}

static int clean(void **state)
{
    for (unsigned i = 0; i < REPLICAS; i++) buf_deinit(&w.at[i]);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values),       cmocka_unit_test(test_sets_and_flags), cmocka_unit_test(test_counts),
        cmocka_unit_test(test_maps),         cmocka_unit_test(test_kinds),          cmocka_unit_test(test_many_at_once),
        cmocka_unit_test(test_hidden_kinds), cmocka_unit_test(test_random),         cmocka_unit_test(test_mutations)};
    return cmocka_run_group_tests(tests, NULL, clean);
}
