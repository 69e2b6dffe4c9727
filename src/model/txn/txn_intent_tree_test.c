/* txn_intent_tree_test.c - the tree of intents, against a list that is searched from end to end.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mutation.h"
#include "model/txn/txn_intent_tree.h"
#include "model/view/memory_view.h"

enum { HOLDERS = 40 };

static void add_random_intent(struct rng *rng, unsigned keys, struct buf *out)
{
    char lo[16], hi[16] = "";
    snprintf(lo, sizeof lo, "%u", (unsigned)rng_below(rng, keys)); /* some are prefixes of others */
    if (rng_chance(rng, 8)) snprintf(hi, sizeof hi, "%u", (unsigned)rng_below(rng, keys));
    bool is_range = strcmp(lo, hi) < 0;
    intent_put((struct intent){(enum intent_mode)rng_below(rng, INTENT_LOCK_EXCLUSIVE + 1), bytes_str(lo),
                               bytes_str(is_range ? hi : "")},
               out);
}

/* `found` has, for each holder, a bit for each mode. */
static enum status note_conflict(void *found, struct intent_holder holder, enum intent_mode mode)
{
    assert_int_equal(holder.prepare_ts, holder.attempt + 100);
    ((uint8_t *)found)[holder.attempt] |= intent_bit(mode);
    return ST_OK;
}

static uint8_t conflicting_modes(struct bytes held, struct bytes asked)
{
    struct intent theirs, ours;
    uint8_t modes = 0;
    for (struct reader in = reader_of(held); intent_get(&in, &theirs);)
        for (struct reader query = reader_of(asked); intent_get(&query, &ours);)
            if (intent_mode_conflicts(ours.mode, theirs.mode) && intent_ends_after(&ours, theirs.lo) &&
                intent_ends_after(&theirs, ours.lo))
                modes |= intent_bit(theirs.mode);
    return modes;
}

/* Returns whether the tree has always found the right conflicts. */
static bool run_seed(uint64_t seed, unsigned *refused, uint32_t *leaves_max)
{
    struct memory_view m;
    struct rng rng;
    struct intent_tree tree = {0};
    struct buf held[HOLDERS] = {{0}}, some = {0};
    const struct intent_tree_limits limits = {.leaf_bytes = 48u << seed % 4, .bytes = seed % 5 == 0 ? 4000 : 1 << 20};
    unsigned keys = seed % 3 == 0 ? 30 : 3000;
    memory_view_init_by(&m, 1, (struct partitioner){.kind = ORDERED});
    rng_init(&rng, seed);
    bool agrees = true;
    for (unsigned step = 0; step < 400; step++) {
        uint64_t attempt = rng_below(&rng, HOLDERS);
        uint8_t found[HOLDERS] = {0};
        bool added;
        buf_clear(&some);
        for (uint64_t left = rng_between(&rng, 1, rng_chance(&rng, 4) ? 30 : 3); left != 0; left--)
            add_random_intent(&rng, keys, &some);
        assert_int_equal(intent_tree_find_conflicts(&m.base, &tree, buf_view(&some), note_conflict, found), ST_OK);
        for (unsigned i = 0; i < HOLDERS; i++)
            agrees = agrees && found[i] == conflicting_modes(buf_view(&held[i]), buf_view(&some));
        if (held[attempt].n != 0 && !rng_chance(&rng, 4)) {
            assert_int_equal(intent_tree_remove(&m.base, &tree, buf_view(&held[attempt]), attempt), ST_OK);
            buf_clear(&held[attempt]);
            continue;
        }
        struct intent_holder holder = {attempt, attempt + 100};
        assert_int_equal(intent_tree_add(&m.base, &tree, buf_view(&some), holder, &limits, &added), ST_OK);
        if (added) buf_put_bytes(&held[attempt], buf_view(&some));
        *refused += !added;
        *leaves_max = MAX(*leaves_max, tree.leaves);
        assert_true(tree.bytes <= 2 * limits.bytes);
        assert_int_equal(m.rows.count, tree.leaves + (tree.leaves != 0));
    }
    for (unsigned i = 0; i < HOLDERS; i++) {
        if (held[i].n != 0) assert_int_equal(intent_tree_remove(&m.base, &tree, buf_view(&held[i]), i), ST_OK);
        buf_deinit(&held[i]);
    }
    assert_int_equal(tree.bytes, 0);
    assert_int_equal(m.rows.count, 0);
    buf_deinit(&some);
    memory_view_deinit(&m);
    return agrees;
}

static void test_the_tree_finds_exactly_the_conflicts_and_leaves_nothing(void **state)
{
    unsigned refused = 0;
    uint32_t leaves_max = 0;
    for (uint64_t seed = 0; seed < 30; seed++) assert_true(run_seed(seed, &refused, &leaves_max));
    assert_true(refused != 0 && leaves_max >= 10);
#ifdef CAIRN_MUTATIONS
    mutation_set("txn_split_leaf_loses_ranges");
    assert_false(run_seed(1, &refused, &leaves_max));
    mutation_set("txn_shared_intent_goes_with_one_holder");
    assert_false(run_seed(3, &refused, &leaves_max));
    mutation_set(NULL);
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_tree_finds_exactly_the_conflicts_and_leaves_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
