/* load_test.c - rates that fade, and where a partition is cut.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/load/load.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mutation.h"
#include "base/status.h"

#define BEGIN (1000 * NS_PER_S)

static void test_rates(void **state)
{
    struct load l = {0};
    struct load_counts c = load_rates(&l, BEGIN);
    assert_int_equal(load_total(&c), 0);
    /* 100 reads and 10 writes of 50 bytes a second, evenly: the rate is right at any time. */
    for (uint64_t ms = 0; ms < 60000; ms += 10) {
        uint64_t now = BEGIN + ms * NS_PER_MS;
        load_pass(&l, now);
        l.counts.reads++;
        l.counts.busy_ns += NS_PER_MS; /* a tenth of the time */
        if (ms % 100 == 0) l.counts.writes++, l.counts.write_bytes += 50;
        if (ms < 2000) continue;
        c = load_rates(&l, now);
        assert_in_range(c.reads, 95, 105);
        assert_in_range(c.writes, 9, 11);
        assert_in_range(c.write_bytes, 450, 550);
        assert_in_range(c.busy_ns, 95 * NS_PER_MS, 105 * NS_PER_MS);
    }
    /* Then nothing: ten seconds later little is left of it, and after a long time nothing. Looking changes nothing. */
    uint64_t end = BEGIN + 60 * NS_PER_S;
    assert_in_range(load_rates(&l, end + 10 * NS_PER_S).reads, 5, 25);
    assert_int_equal(load_rates(&l, end + 1000 * NS_PER_S).reads, 0);
    assert_in_range(load_rates(&l, end).reads, 95, 105);
    load_pass(&l, end + 1000 * NS_PER_S);
    assert_int_equal(l.counts.reads + l.counts.writes + l.counts.write_bytes + l.counts.busy_ns, 0);
}

/* Right after the first request it is not said that there are thousands a second. */
static void test_first_second(void **state)
{
    struct load l = {0};
    load_pass(&l, BEGIN);
    l.counts.reads = 3;
    assert_int_equal(load_rates(&l, BEGIN + 1000).reads, 3);
    assert_int_equal(load_rates(&l, BEGIN + 3 * NS_PER_S).reads, 1);
}

static void test_slots_fade(void **state)
{
    struct load_slots s = {0};
    assert_null(load_slots_peek(&s, BEGIN, 1));
    load_slots_add(&s, BEGIN, 1, 7, 1000);
    load_slots_add(&s, BEGIN, 2, 8, 1000);
    assert_int_equal(load_slots_peek(&s, BEGIN, 1)[7], 1000 * LOAD_SLOT_UNIT);
    assert_int_equal(load_slots_peek(&s, BEGIN, 1)[8], 0);
    load_slots_add(&s, BEGIN + LOAD_HALVED_NS, 1, 9, 1000);
    const uint32_t *slots = load_slots_peek(&s, BEGIN + LOAD_HALVED_NS, 1);
    assert_int_equal(slots[7] * 2, slots[9]);
    /* A table that nobody asks any more gives its memory back. */
    assert_null(load_slots_peek(&s, BEGIN + 100 * LOAD_HALVED_NS, 2));
    assert_int_equal(s.count, 0);
    load_slots_deinit(&s);
}

static void test_tables_bounded(void **state)
{
    struct load_slots s = {0};
    for (uint32_t t = 0; t < LOAD_TABLES_MAX + 5; t++) load_slots_add(&s, BEGIN, t, 0, 1);
    assert_int_equal(s.count, LOAD_TABLES_MAX);
    assert_non_null(load_slots_peek(&s, BEGIN, 0));
    assert_null(load_slots_peek(&s, BEGIN, LOAD_TABLES_MAX));
    load_slots_deinit(&s);
}

static void test_cut(void **state)
{
    static const struct {
        struct {
            uint32_t slot, reads;
        } at[4];
        uint32_t lo, hi;
        struct load_cut want;
    } rows[] = {
        {{{0}}, 0, 100, {LOAD_CUT_UNKNOWN}},
        {{{5, 199}}, 0, 100, {LOAD_CUT_UNKNOWN}},
        {{{500, 1000000}}, 0, 100, {LOAD_CUT_UNKNOWN}}, /* elsewhere */
        {{{5, 1000}}, 0, 100, {LOAD_CUT_ONE_SLOT, {.slot = 0}, 0, 5, 1000}},
        {{{5, 1000}}, 5, 6, {LOAD_CUT_ONE_SLOT, {.slot = 0}, 0, 5, 1000}},
        {{{5, 900}, {70, 100}}, 0, 100, {LOAD_CUT_ONE_SLOT, {.slot = 0}, 0, 5, 900}},
        {{{5, 700}, {70, 300}},
         0,
         100,
         {LOAD_CUT_AT, {.slot = 50}, 700, 5, 700}}, /* the middle of what is cold between */
        {{{10, 500}, {20, 500}},
         0,
         100,
         {LOAD_CUT_AT, {.slot = 20}, 500, 10, 500}}, /* as near to the middle as can be */
        {{{60, 500}, {61, 500}}, 0, 100, {LOAD_CUT_AT, {.slot = 61}, 500, 60, 500}},
        {{{0, 500}, {99, 500}}, 0, 100, {LOAD_CUT_AT, {.slot = 50}, 500, 0, 500}},
        {{{0, 500}, {1, 500}}, 0, 2, {LOAD_CUT_AT, {.slot = 1}, 500, 0, 500}},
        {{{10, 250}, {11, 250}, {12, 250}, {13, 250}}, 10, 14, {LOAD_CUT_AT, {.slot = 12}, 500, 10, 250}},
        {{{16380, 400}, {16383, 600}}, 16000, 16384, {LOAD_CUT_AT, {.slot = 16381}, 400, 16383, 600}},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct load_slots s = {0};
        for (size_t k = 0; k < ARRAY_COUNT(rows[i].at); k++)
            load_slots_add(&s, BEGIN, 1, (uint16_t)rows[i].at[k].slot, rows[i].at[k].reads);
        struct load_cut got = load_cut(load_slots_peek(&s, BEGIN, 1), rows[i].lo, rows[i].hi), want = rows[i].want;
        if (got.kind != want.kind || got.at.slot != want.at.slot || got.lower_permille != want.lower_permille ||
            got.heaviest != want.heaviest || got.heaviest_permille != want.heaviest_permille)
            fail_msg("row %zu: kind %d slot %u lower %u heaviest %u with %u", i, (int)got.kind, got.at.slot,
                     got.lower_permille, got.heaviest, got.heaviest_permille);
        load_slots_deinit(&s);
    }
    assert_int_equal(load_cut(NULL, 0, 100).kind, LOAD_CUT_UNKNOWN);
}

/* Against a second way: every cut is tried, each with sums of its own. */
static void test_cut_random(void **state)
{
    struct rng rng;
    rng_init(&rng, 1);
    for (unsigned round = 0; round < 2000; round++) {
        static uint32_t slots[SLOTS];
        uint32_t lo = (uint32_t)rng_below(&rng, 100), hi = lo + 2 + (uint32_t)rng_below(&rng, 60);
        memset(slots, 0, sizeof slots);
        for (uint32_t i = 0; i < 200; i++)
            if (rng_chance(&rng, 3)) slots[i] = (uint32_t)rng_below(&rng, 1u << rng_below(&rng, 20));
        uint64_t total = 0, best = UINT64_MAX;
        uint32_t middle = lo + (hi - lo) / 2, nearest = 0;
        for (uint32_t i = lo; i < hi; i++) total += slots[i];
        for (uint32_t cut = lo + 1; cut < hi; cut++) {
            uint64_t below = 0;
            for (uint32_t i = lo; i < cut; i++) below += slots[i];
            uint64_t larger = MAX(below, total - below);
            if (larger < best || (larger == best && abs((int)cut - (int)middle) < abs((int)nearest - (int)middle)))
                nearest = cut;
            best = MIN(best, larger);
        }
        struct load_cut got = load_cut(slots, lo, hi);
        if (total < LOAD_CUT_MIN * LOAD_SLOT_UNIT) {
            assert_int_equal(got.kind, LOAD_CUT_UNKNOWN);
            continue;
        }
        for (uint32_t i = lo; i < hi; i++) assert_true(slots[i] <= slots[got.heaviest]);
        assert_in_range(got.heaviest, lo, hi - 1);
        if (got.kind == LOAD_CUT_ONE_SLOT) {
            assert_true(best * 1000 > total * (LOAD_CUT_MOST - 1));
            assert_true(slots[got.heaviest] * 2ull > total);
            continue;
        }
        uint64_t below = 0;
        for (uint32_t i = lo; i < got.at.slot; i++) below += slots[i];
        assert_in_range(got.at.slot, lo + 1, hi - 1);
        assert_int_equal(MAX(below, total - below), best);
        assert_int_equal(got.at.slot, nearest);
    }
}

static void test_third_of_slots(void **state)
{
    static uint32_t slots[SLOTS];
    for (uint32_t i = 0; i < 90; i++) slots[i] = 1000;
    assert_int_equal(load_cut(slots, 0, 90).third.slot, 30);
}

/* ---- ordered tables ---- */

struct ordered_load {
    unsigned permille[3]; /* of the tables a, b and c */
    bool b_rises;         /* its keys are out of order by a tenth of a second; each is written with one of c */
    bool pairs_a_with_b;  /* each commit writes both */
    unsigned
        late_ms; /* if b rises, its keys are out of order by so much more, as the commits of a saturated thread are */
    uint64_t seed;
};

/* Six seconds of 20,000 requests each. */
static struct load_cut cut_of(struct ordered_load load)
{
    enum { A_SECOND = 20000 };
    struct load_units units = {0};
    struct point lo, hi;
    struct rng rng;
    uint64_t now_ns = BEGIN;
    rng_init(&rng, 1 + load.seed);
    for (uint32_t i = 0; i < 6 * A_SECOND; i++, now_ns += NS_PER_S / A_SECOND) {
        uint64_t dice = rng_below(&rng, 1000);
        struct point at = {SLOT_ORDERED, 9, "a0000"};
        for (size_t k = 0; dice >= load.permille[k]; k++, at.unit[0]++) dice -= load.permille[k];
        bool rises = load.b_rises && at.unit[0] == 'b';
        uint64_t disorder = A_SECOND / 10 + load.late_ms * (A_SECOND / 1000);
        put_be32(at.unit + 5, (uint32_t)(rises ? i + rng_below(&rng, disorder) : rng_below(&rng, 1 << 16)));
        load_units_add(&units, now_ns, 1, &at, 1, rng_next(&rng));
        if (rises && i % 100 == 0)
            load_units_add_commit(&units, &(struct load_commit){now_ns, 1, at, {SLOT_ORDERED, 2, "c1"}},
                                  rng_next(&rng));
    }
    struct load_commit commit = {now_ns, 1, {SLOT_ORDERED, 2, "a0"}, {SLOT_ORDERED, 2, "b1"}};
    if (load.pairs_a_with_b) load_units_add_commit(&units, &commit, 0);
    place_all((struct partitioner){ORDERED}, &lo, &hi);
    struct load_cut cut = load_cut_units(&units, now_ns, 1, &lo, &hi);
    load_units_deinit(&units);
    return cut;
}

static bool is_before(const struct point *at, char table) { return at->n == 1 && at->unit[0] == (uint8_t)table; }

static bool cuts_between_tables(void)
{
    struct load_cut cut = cut_of((struct ordered_load){{430, 570}});
    return cut.kind == LOAD_CUT_AT && is_before(&cut.at, 'b');
}

static bool cuts_where_few_commits_cross(void)
{
    struct load_cut cut = cut_of((struct ordered_load){{450, 170, 380}, .pairs_a_with_b = true});
    return cut.kind == LOAD_CUT_AT && is_before(&cut.at, 'c');
}

static bool leaves_rising_keys_whole(void)
{
    struct load_cut cut = cut_of((struct ordered_load){{100, 900}, .b_rises = true});
    return cut.kind == LOAD_CUT_MOVING && cut.hot.unit[0] == 'b';
}

static void test_cut_units(void **state)
{
    assert_true(cuts_between_tables() && cuts_where_few_commits_cross() && leaves_rising_keys_whole());
    struct load_cut cut = cut_of((struct ordered_load){{450, 170, 380}});
    assert_true(is_before(&cut.at, 'b') && is_before(&cut.third, 'c'));
    cut = cut_of((struct ordered_load){{220, 780}}); /* the boundary is too uneven */
    assert_true(cut.at.n > 1 && cut.at.unit[0] == 'b');
    assert_in_range(cut.lower_permille, 450, 550);
    cut = cut_of((struct ordered_load){{250, 750}, .b_rises = true}); /* … but the only one that lasts */
    assert_true(is_before(&cut.at, 'b') && is_before(&cut.third, 'b'));
    for (unsigned a = 0; a <= 300; a += 100) /* fewer commits would cross a cut within the run */
        for (unsigned b = 250; b <= 450; b += 100) {
            cut = cut_of((struct ordered_load){{a, b, 1000 - a - b}, .b_rises = true});
            assert_int_equal(cut.kind, LOAD_CUT_AT);
            assert_true(cut.at.unit[0] != 'b' || cut.at.n == 1);
            assert_true(cut.third.unit[0] != 'b' || cut.third.n == 1);
        }
#ifdef CAIRN_MUTATIONS
    mutation_set("cut_ignores_tables");
    assert_false(cuts_between_tables());
    mutation_set("split_ignores_crossings");
    assert_false(cuts_where_few_commits_cross());
    mutation_set("samples_span_a_moment");
    assert_false(leaves_rising_keys_whole());
    mutation_set(NULL);
#endif
}

static void test_no_cut_among_rising_keys_that_are_far_out_of_order(void **state)
{
    for (unsigned a = 0; a <= 200; a += 100)
        for (unsigned b = 300; b <= 700; b += 200)
            for (unsigned late_ms = 1000; late_ms <= 3000; late_ms += 1000) {
                struct load_cut cut = cut_of(
                    (struct ordered_load){{a, b, 1000 - a - b}, .b_rises = true, .late_ms = late_ms, .seed = a + b});
                assert_true(cut.at.unit[0] != 'b' || cut.at.n == 1);
                assert_true(cut.third.unit[0] != 'b' || cut.third.n == 1);
            }
}

static void test_heaviest(void **state)
{
    static uint32_t slots[SLOTS];
    struct load_slot out[3];
    assert_int_equal(load_heaviest(NULL, 0, 10, out, 3), 0);
    assert_int_equal(load_heaviest(slots, 0, 10, out, 3), 0);
    slots[1] = 10, slots[3] = 60, slots[4] = 5, slots[7] = 25, slots[12] = 1000;
    assert_int_equal(load_heaviest(slots, 0, 10, out, 3), 3);
    assert_int_equal(out[0].slot, 3);
    assert_int_equal(out[0].permille, 600);
    assert_int_equal(out[1].slot, 7);
    assert_int_equal(out[2].slot, 1);
    assert_int_equal(load_heaviest(slots, 0, 3, out, 3), 1);
    assert_int_equal(load_heaviest(slots, 0, 10, out, 0), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rates),      cmocka_unit_test(test_first_second),
        cmocka_unit_test(test_slots_fade), cmocka_unit_test(test_tables_bounded),
        cmocka_unit_test(test_cut),        cmocka_unit_test(test_cut_random),
        cmocka_unit_test(test_heaviest),   cmocka_unit_test(test_third_of_slots),
        cmocka_unit_test(test_cut_units),  cmocka_unit_test(test_no_cut_among_rising_keys_that_are_far_out_of_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
