/* host_check_test.c - the checks of a store's and a replica's parts name the invariant that is broken.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/host/host_check.h"

#include "sim/scenario/rig_test_util.h"

static void expect_broken(const struct host *h, const char *invariant)
{
    const char *broken = host_check(h);
    if (broken == NULL || strncmp(broken, invariant, strlen(invariant)) != 0)
        fail_msg("expected '%s', and the check says: %s", invariant, broken != NULL ? broken : "all is well");
}

/* The world stands still meanwhile. */
#define WITH(field, value, invariant)     \
    do {                                  \
        __typeof__(field) kept = (field); \
        (field) = (value);                \
        expect_broken(h, invariant);      \
        (field) = kept;                   \
        assert_null(host_check(h));       \
    } while (0)

static void test_each_part_is_checked(void **state)
{
    struct rig g;
    rig_init(&g, 1, 20 * NS_PER_MS, 100);
    struct host *h = host_of(&g, leader_of(&g, PARTITION_META));
    struct replica *r = host_replica(h, PARTITION_META);
    struct scrub_report other = {.index = r->scrub.index + 1};
    store_addr_t stranger = store_addr(99, 0), *watched = r->members.watched;
    assert_null(host_check(h));

    WITH(h->stats.leaders, h->stats.leaders + 1, "host: its totals");
    WITH(h->due.n, h->due.n + 1, "due 2");
    WITH(h->admission.windows[ADMIT_IN_USE].count, 1000, "admission 1");
    WITH(h->stats.admission_waiting, 1000, "admission 3");
    WITH(h->background.held_bytes, 1, "background");
    WITH(h->split_waits.parked_count, 1, "split waits");
    WITH(h->copies.count, 1, "copies");
    WITH(h->remote.awaits.count, 1, "remotes");
    WITH(h->write_fetch.bytes, 1, "write fetches");
    WITH(h->watch.bytes, 1, "watches");
    WITH(r->merging.retired_for, 7, "drops 1");
    h->flush.checkpoints++;
    WITH(h->flush.long_runs, 1, "flush 1");
    h->flush.checkpoints--;

    WITH(r->apply.long_run, (struct long_run *)(void *)&other, "apply 1");
    WITH(r->applied, r->applied + 1000, "apply 3");
    WITH(r->last_ts, 0, "apply 4");
    WITH(r->hi, r->lo, "shape 1");
    WITH(r->shape.into, r->partition_id, "shape 2");
    WITH(r->merging.term, UINT64_MAX, "merging");
    WITH(watched[0], stranger, "members 1");
    WITH(r->members.behind, 1, "members 2");
    WITH(r->loss.led_last, 0, "loss 2");
    WITH(r->scrub, ((struct replica_scrub){.reports = &other, .count = 1, .index = other.index - 1}), "scrub");
    WITH(r->sweep, ((struct replica_sweep){.wanted_retention_ms = 1}), "sweep 2");
    assert_true(ends_well(&g));
    rig_deinit(&g);
}

#ifdef CAIRN_MUTATIONS
static bool serves_clients(uint64_t seed)
{
    struct rig g;
    rig_init(&g, seed, 20 * NS_PER_MS, 100);
    bool good = ends_well(&g);
    rig_deinit(&g);
    return good;
}

/* A client would notice these leaks only after hours. */
static void test_planted_bugs_are_found(void **state)
{
    assert_true(serves_clients(1));
    assert_true(caught("admission_slot_leaks", serves_clients, 1));
    assert_true(caught("answered_write_stays_pending", serves_clients, 1));
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_part_is_checked),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
