/* merge_test.c - two partitions are merged while nodes lose power, at each step of it and before what has happened is durable.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include "cluster/control/leads.h"
#include "sim/scenario/console_test_util.h"

enum { LEFT = 2, RIGHT = 3 };

/* How far it is: the most advanced copy of each partition tells. */
enum step {
    MARKED,     /* the right one is about to be closed */
    CLOSING,    /* CLOSE is in the log */
    CLOSED,     /* … and applied by one */
    CLOSED_ALL, /* … by all */
    TOLD,       /* the left one's leader has heard of one whose disk has it */
    PROPOSED,   /* MERGE is in the log */
    MERGED,     /* … and applied by one */
    MERGED_ALL, /* … by all */
    DURABLE,    /* … and on the leader's disk: the catalog is about to hear */
    STEPS
};
static const char *const step_names[] = {
    "marked", "closing", "closed", "closed everywhere", "told", "proposed", "merged", "merged everywhere", "durable"};

static bool reached(struct rig *g, enum step step)
{
    unsigned closing = 0, closed = 0, marked = 0, merged = 0, durable = 0, told = 0, proposed = 0;
    for (unsigned i = 0; i < g->c->count; i++) {
        const struct replica *left = host_replica(host_of(g, i), LEFT), *right = host_replica(host_of(g, i), RIGHT);
        bool has_all = left != NULL && left->hi.slot == SLOTS;
        merged += has_all;
        durable += has_all && left->shape.split_index == 0 && replica_leads(left);
        told += left != NULL && left->merging.wanted != NULL && left->merging.wanted->closed_by.count != 0;
        proposed += left != NULL && left->merging.term != 0;
        marked += right == NULL || right->shape.plan_epoch != 0;
        closing += right == NULL || right->closing || right->shape.into != 0;
        closed += right == NULL || right->shape.into != 0;
    }
    switch (step) {
    case MARKED: return marked != 0;
    case CLOSING: return closing != 0;
    case CLOSED: return closed != 0;
    case CLOSED_ALL: return closed == g->c->count;
    case TOLD: return told != 0;
    case PROPOSED: return proposed != 0 || merged != 0;
    case MERGED: return merged != 0;
    case MERGED_ALL: return merged == g->c->count;
    default: return durable != 0;
    }
}

enum victim { ALL, LEFT_LEADER, RIGHT_LEADER, FOLLOWER, VICTIMS };

static bool hit(enum victim who, unsigned node, unsigned left, unsigned right)
{
    switch (who) {
    case ALL: return true;
    case LEFT_LEADER: return node == left;
    case RIGHT_LEADER: return node == right;
    default: return node != left && node != right;
    }
}

static void merge_until(struct rig *g, uint64_t seed, enum step step)
{
    assert_true(admin_merge_at(g->c, LEFT, true));
    for (int i = 0; i < 200000 && !reached(g, step); i++) world_run(g->w, 20 * NS_PER_US);
    if (!reached(g, step)) fail_msg("seed %llu: it was never %s", (unsigned long long)seed, step_names[step]);
}

static bool survives(uint64_t seed, enum step step, enum victim who)
{
    struct rig g;
    rig_init_with(&g, seed, 20 * NS_PER_MS, 100, 1, 2);
    unsigned left = leader_of(&g, LEFT), right = leader_of(&g, RIGHT);
    merge_until(&g, seed, step);
    for (unsigned i = 0; i < g.c->count; i++) {
        if (!hit(who, i, left, right)) continue;
        server_crash(&g.c->servers[i], SIM_POWER_LOSS);
        server_restart_later(&g.c->servers[i], 100 * NS_PER_MS + i * 300 * NS_PER_MS);
    }
    world_run(g.w, 5 * NS_PER_S);
    bool good = ends_well(&g);
    const struct catalog *c = cluster_catalog(g.c);
    /* From MERGE on the log there is no way back; before that it is given up, or goes on. */
    good = good && (catalog_count(c) == 2 || (catalog_count(c) == 3 && step < MERGED));
    if (!good) printf("seed %llu: %s, then power lost (%d)\n", (unsigned long long)seed, step_names[step], (int)who);
    rig_deinit(&g);
    return good;
}

static void test_power_lost_at_each_step(void **state)
{
    for (int step = 0; step < STEPS; step++)
        for (int who = 0; who < VICTIMS; who++)
            assert_true(survives(1 + (uint64_t)(step * VICTIMS + who), (enum step)step, (enum victim)who));
}

/* ---- planted bugs ---- */

static bool none_was_rebuilt(struct rig *g)
{
    bool good = true;
    for (unsigned i = 0; i < g->c->count; i++) {
        const struct replica *r = host_replica(host_of(g, i), LEFT);
        struct host_stats x;
        host_stats(host_of(g, i), &x);
        good = good && r != NULL && !r->fenced && r->rebuilds == 0 && x.rebuilt == 0;
    }
    return good;
}

static bool has_merged(struct rig *g) { return catalog_count(cluster_catalog(g->c)) == 2; }

/* What the right one has executed, the left one knows by its id. */
static bool a_retry_is_known(uint64_t seed)
{
    struct rig g;
    char key[16];
    rig_init_with(&g, seed, 20 * NS_PER_MS, 100, 1, 2);
    const struct replica *right = host_replica(host_of(&g, leader_of(&g, RIGHT)), RIGHT);
    for (int i = 0; i == 0 || key_slot(bytes_str(key)) < right->lo.slot; i++) snprintf(key, sizeof key, "n%d", i);
    assert_int_equal(ask_incr(&g, host_replica(host_of(&g, leader_of(&g, RIGHT)), RIGHT), key, false), 1);
    merge_until(&g, seed, MERGED_ALL);
    bool good = ask_incr(&g, host_replica(host_of(&g, leader_of(&g, LEFT)), LEFT), key, true) == 1;
    good = good && ends_well(&g) && has_merged(&g);
    rig_deinit(&g);
    return good;
}

/* No engine gets to flush once the right one is being closed; then all lose power. */
static bool waits_for_the_disk(uint64_t seed)
{
    struct rig g;
    rig_init_with(&g, seed, 20 * NS_PER_MS, 100, 1, 2);
    merge_until(&g, seed, CLOSING);
    for (int t = 0; t < 50000; t++) {
        for (unsigned i = 0; i < g.c->count; i++) host_of(&g, i)->flush.is_running = true;
        world_run(g.w, 20 * NS_PER_US);
    }
    for (unsigned i = 0; i < g.c->count; i++) {
        server_crash(&g.c->servers[i], SIM_POWER_LOSS);
        server_restart_later(&g.c->servers[i], 100 * NS_PER_MS);
    }
    world_run(g.w, 5 * NS_PER_S);
    bool good = ends_well(&g) && none_was_rebuilt(&g);
    rig_deinit(&g);
    return good;
}

/* One copy of the left partition hears of the merge when the catalog has long forgotten the right one. */
static bool one_comes_late(uint64_t seed)
{
    struct rig g;
    unsigned late = 0;
    rig_init_with(&g, seed, 20 * NS_PER_MS, 100, 1, 2);
    while (late == leader_of(&g, LEFT) || late == leader_of(&g, RIGHT)) late++;
    merge_until(&g, seed, PROPOSED);
    server_crash(&g.c->servers[late], SIM_POWER_LOSS);
    server_restart_later(&g.c->servers[late], 3 * NS_PER_S);
    world_run(g.w, 2 * NS_PER_S);
    assert_true(has_merged(&g));
    world_run(g.w, 4 * NS_PER_S);
    bool good = none_was_rebuilt(&g) && ends_well(&g);
    rig_deinit(&g);
    return good;
}

/* A node applies the merge, and starts again with a copy of the catalog that still names the right partition. It
 * hears from nobody for a while. */
static bool catalog_is_older(uint64_t seed)
{
    struct rig g;
    rig_init_with(&g, seed, 20 * NS_PER_MS, 100, 1, 2);
    struct sim_server *s = &g.c->servers[seed % g.c->count];
    sim_disk_options(s->machine)->refused = "/catalog";
    merge_until(&g, seed, MERGED_ALL);
    world_run(g.w, 3 * NS_PER_S);
    assert_true(has_merged(&g));
    server_crash(s, SIM_KILL);
    sim_disk_options(s->machine)->refused = NULL;
    for (unsigned i = 0; i < g.c->count; i++)
        if (s != &g.c->servers[i]) net_cut_both(s->machine, g.c->servers[i].machine);
    server_restart_later(s, 100 * NS_PER_MS);
    world_run(g.w, 2 * NS_PER_S);
    for (unsigned i = 0; i < g.c->count; i++)
        if (s != &g.c->servers[i]) net_heal_both(s->machine, g.c->servers[i].machine);
    world_run(g.w, 4 * NS_PER_S);
    bool good = none_was_rebuilt(&g) && ends_well(&g);
    rig_deinit(&g);
    return good;
}

static void test_planted_bugs(void **state)
{
    static const struct {
        bool (*good)(uint64_t seed);
        const char *bugs[2];
    } cases[] = {{a_retry_is_known, {"merge_without_windows", "merge_before_all_closed"}},
                 {waits_for_the_disk, {"merge_before_durable"}},
                 {one_comes_late, {"closed_copy_dropped"}},
                 {catalog_is_older, {"merged_copy_begins_anew"}}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        for (uint64_t seed = 1; seed <= 4; seed++) assert_true(cases[i].good(seed));
#ifdef CAIRN_MUTATIONS
        for (size_t k = 0; k < 2 && cases[i].bugs[k] != NULL; k++) {
            uint64_t seed = 1; /* whether a bug shows hangs on who is late */
            while (seed <= 60 && !caught(cases[i].bugs[k], cases[i].good, seed)) seed++;
            if (seed > 60) fail_msg("%s is not noticed", cases[i].bugs[k]);
        }
#endif
    }
}

/* On its way beside the left one's a copy may move between two stores of a node. The old one campaigns until it is dropped; if that
 * took back what the new one reported as leader, nothing would be planned for an idle partition ever again. */
static bool leader_stays_known(uint64_t seed)
{
    struct desk d;
    struct plan_report report;
    struct replica_info info;
    desk_init(&d, seed, 2);
    desk_run(&d, 10);
    unsigned node = leader_of(&d.g, RIGHT);
    struct sim_server *s = &d.g.c->servers[node];
    replica_info(host_replica(host_of(&d.g, node), RIGHT), &info);
    world_enter(s->machine);
    control_led(s->node->control, store_addr(s->node_id, 1), false,
                &(struct plan_report){.partition_id = RIGHT, .term = info.raft.term});
    world_leave(d.g.w);
    desk_run(&d, 2);
    struct plan_input in = control_planning(d.g.c->servers[leader_of(&d.g, PARTITION_META)].node->control);
    bool good = leads_get(in.reports, RIGHT, &report) != NULL && report.leader == info.store;
    rig_deinit(&d.g);
    return good;
}

static void test_two_copies_on_one_node(void **state)
{
    assert_true(leader_stays_known(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("any_store_retracts_a_lead", leader_stays_known, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_power_lost_at_each_step),
                                       cmocka_unit_test(test_planted_bugs),
                                       cmocka_unit_test(test_two_copies_on_one_node)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
