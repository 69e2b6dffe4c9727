/* deadlocks_test.c - every deadlock ends, however many transactions take part or wait behind it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/data_test_util.h"

enum { ACTORS = 24, SEEDS = 3 };

static struct actor actors[ACTORS];

static void finish(struct actor *a, const char *key, enum data_lock lock)
{
    a->outcome = lock_key(a, key, lock, 0);
    ASSERT(a->outcome == ST_OK || a->outcome == ST_DEADLOCK || a->outcome == ST_LOCKED);
    txn_abort(a->s);
}

/* A wait that is never ended shows as ST_LOCKED. */
static void begin(struct actor *a)
{
    data_set_lock_timeout(a->s, 60 * NS_PER_S);
    txn_begin(a->s, (struct txn_options){0});
}

static void start(struct rig *g, uint64_t seed)
{
    data_rig_init(g, seed);
    memset(actors, 0, sizeof actors);
}

/* ACTORS: somebody has waited in vain. */
static unsigned count_victims(struct rig *g)
{
    unsigned victims = 0;
    bool is_stuck = false;
    for (struct actor *a = actors; a < actors + ACTORS; a++) {
        actor_wait(a);
        victims += a->outcome == ST_DEADLOCK;
        is_stuck = is_stuck || a->outcome == ST_LOCKED;
    }
    rig_deinit(g);
    return is_stuck ? ACTORS : victims;
}

/* ---- two in a cycle, and the others in their queues ---- */

static const char *const keys[] = {"a", "z"};

static void lock_own_key(struct actor *a)
{
    begin(a);
    OK(lock_key(a, keys[(a - actors) % 2], DATA_UPDATE, 0));
}

static void lock_other_key(struct actor *a) { finish(a, keys[(a - actors + 1) % 2], DATA_UPDATE); }

static void queue_up(struct actor *a)
{
    begin(a);
    lock_other_key(a);
}

static bool a_cycle_costs_one_member(uint64_t seed)
{
    struct rig g;
    start(&g, seed);
    for (unsigned i = 0; i < 2; i++) actor_run(&g, i, &actors[i], lock_own_key);
    for (unsigned i = 2; i < ACTORS; i++) actor_start(&g, i % 3, &actors[i], queue_up);
    world_run(g.w, NS_PER_S);
    for (unsigned i = 0; i < 2; i++) actor_start(&g, i, &actors[i], lock_other_key);
    return count_victims(&g) == 1 && (actors[0].outcome == ST_DEADLOCK || actors[1].outcome == ST_DEADLOCK);
}

static void test_those_in_a_queue_are_not_aborted(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) assert_true(a_cycle_costs_one_member(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("queue_joins_deadlock", a_cycle_costs_one_member, 1));
#endif
}

/* ---- all share a lock, and then all want it alone ---- */

static void share(struct actor *a)
{
    begin(a);
    OK(lock_key(a, "a", DATA_SHARE, 0));
}

static void strengthen(struct actor *a) { finish(a, "a", DATA_UPDATE); }

static bool the_last_sharer_gets_the_lock(uint64_t seed)
{
    struct rig g;
    start(&g, seed);
    for (unsigned i = 0; i < ACTORS; i++) actor_run(&g, i % 3, &actors[i], share);
    for (unsigned i = 0; i < ACTORS; i++) actor_start(&g, i % 3, &actors[i], strengthen);
    return count_victims(&g) == ACTORS - 1;
}

static void test_the_probes_of_victims_hide_no_cycle(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) assert_true(the_last_sharer_gets_the_lock(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("stale_probes_circle", the_last_sharer_gets_the_lock, 1));
#endif
}

/* ---- one long cycle, which closes late ---- */

static void lock_numbered(struct actor *a, ptrdiff_t number, bool is_last)
{
    char key[8];
    snprintf(key, sizeof key, "%u", (unsigned)(number % ACTORS));
    if (is_last) finish(a, key, DATA_UPDATE);
    else OK(lock_key(a, key, DATA_UPDATE, 0));
}

static void lock_own_number(struct actor *a)
{
    begin(a);
    lock_numbered(a, a - actors, false);
}

static void lock_next_number(struct actor *a) { lock_numbered(a, a - actors + 1, true); }

static void test_a_long_cycle_costs_one_member(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct rig g;
        start(&g, seed);
        for (unsigned i = 0; i < ACTORS; i++) actor_run(&g, i % 3, &actors[i], lock_own_number);
        for (unsigned i = 1; i < ACTORS; i++) actor_start(&g, i % 3, &actors[i], lock_next_number);
        world_run(g.w, 15 * NS_PER_S);
        actor_start(&g, 0, &actors[0], lock_next_number);
        assert_int_equal(count_victims(&g), 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_those_in_a_queue_are_not_aborted),
                                       cmocka_unit_test(test_the_probes_of_victims_hide_no_cycle),
                                       cmocka_unit_test(test_a_long_cycle_costs_one_member)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
