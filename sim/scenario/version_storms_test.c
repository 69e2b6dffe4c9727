/* version_storms_test.c - versions, legal holds and lifecycle rules under faults and wrong clocks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * test-tier: full
 *
 * After each storm the nodes must come to hold exactly the fragments of the versions that are listed.
 * `version_storms_test FIRST LAST` runs those seeds instead. */
#include <inttypes.h>
#include <stdlib.h>

#include "blob/chunk/fragment_store.h"
#include "blob/service_internal.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/versions.h"

#define PATIENCE_NS (180 * NS_PER_S)
#define YEAR_MS     ((int64_t)365 * 24 * 3600 * 1000)
#define F(name)     (1u << FAULT_##name)

static const uint32_t faults = F(KILL) | F(POWER) | F(POWER_ALL) | F(CUT_BOTH) | F(CUT_ONE_WAY) | F(ISOLATE) |
                               F(RESET) | F(SLOW_LINK) | F(PAUSE) | F(STALL_LOOP) | F(CLOCK_JUMP) | F(DISK_SLOW) |
                               F(STOP) | F(FRAME_DROP) | F(FRAME_REPEAT) | F(FRAME_DELAY) | F(SPLIT) | F(MERGE);

static const struct blob_limits small_limits = {.inline_bytes = 300,
                                                .chunk_bytes = 3000,
                                                .volume_bytes = 64 << 10,
                                                .free_after_ns = 2 * NS_PER_S,
                                                .upload_expiry_ns = 6 * NS_PER_S,
                                                .pause_ns = 600 * NS_PER_MS,
                                                .scrub_pause_ns = 60 * NS_PER_S,
                                                .day_ns = NS_PER_S};

struct run {
    struct world *w;
    struct sim_cluster *c;
    struct sim_versions *versions;
    char why[300]; /* what went wrong; "": nothing */
};

static bool going_well(struct run *r)
{
    const char *finding = sim_versions_finding(r->versions) != NULL ? sim_versions_finding(r->versions)
                                                                    : sim_cluster_finding(r->c);
    if (finding != NULL && r->why[0] == 0) snprintf(r->why, sizeof r->why, "%s", finding);
    return r->why[0] == 0;
}

static void await(struct run *r, const char *what, bool (*reached)(struct run *r))
{
    uint64_t until_ns = world_now_ns(r->w) + PATIENCE_NS;
    while (going_well(r) && !reached(r)) {
        if (world_now_ns(r->w) > until_ns) snprintf(r->why, sizeof r->why, "it never happened that %s", what);
        world_run(r->w, 100 * NS_PER_MS);
    }
}

static bool clients_ended(struct run *r) { return sim_versions_ended(r->versions); }

static bool cluster_is_whole(struct run *r)
{
    char missing[200];
    return sim_cluster_ready(r->c) && sim_cluster_whole(r->c, missing, sizeof missing);
}

static bool fragments_are_exact(struct run *r)
{
    struct fragment_store_stats one;
    uint64_t fragments = 0;
    for (const struct sim_server *s = r->c->servers; s < r->c->servers + r->c->count; s++) {
        if (s->node == NULL || s->node->shards[0].blobs->store == NULL) continue;
        fragment_store_stats(s->node->shards[0].blobs->store, &one);
        fragments += one.fragments;
    }
    return fragments == 3 * sim_versions_chunks(r->versions);
}

static void go_through(struct run *r, enum sim_versions_phase phase, const char *what)
{
    sim_versions_begin(r->versions, phase);
    await(r, what, clients_ended);
}

static void calm_down(struct run *r)
{
    sim_cluster_heal(r->c);
    go_through(r, VERSIONS_REST, "the clients came to rest");
    await(r, "the cluster was whole", cluster_is_whole);
    world_run(r->w,
              25 * NS_PER_S); /* for requests that their clients gave up, and for what a jump of a clock has put off */
    go_through(r, VERSIONS_AUDIT, "all that was due had gone, and all else could be read");
    await(r, "the nodes held just the fragments of the listed versions", fragments_are_exact);
}

/* Whichever node carries out the rules, its clock is a year ahead for a while. */
static void jump_clocks(struct run *r)
{
    for (unsigned i = 0; i < r->c->count && going_well(r); i++) {
        world_clock_jump(r->c->servers[i].machine, YEAR_MS);
        world_run(r->w, 3 * NS_PER_S);
        world_clock_jump(r->c->servers[i].machine, -YEAR_MS);
        world_run(r->w, 3 * NS_PER_S);
    }
}

static bool run_seed(uint64_t seed)
{
    struct run r = {.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = 3,
                                          .shards = 1 + seed / 2 % 2,
                                          .partitions = 1,
                                          .fault_every_ns = 1500 * NS_PER_MS,
                                          .faults = faults,
                                          .split_keys = seed % 2 != 0 ? 300 : 0};
    r.c = sim_cluster_new(r.w, &options);
    r.c->base.files = small_limits;
    r.versions = sim_versions_new(r.w, sim_cluster_addresses(r.c), sim_cluster_address_count(r.c), &small_limits);
    await(&r, "the cluster started", cluster_is_whole);
    sim_versions_begin(r.versions, VERSIONS_WORK);
    world_run(r.w, 10 * NS_PER_S);
    jump_clocks(&r);
    sim_cluster_disturb(r.c, true);
    if (going_well(&r)) world_run(r.w, 25 * NS_PER_S);
    if (going_well(&r)) calm_down(&r);
    go_through(&r, VERSIONS_CLEAR, "the bucket was empty");
    await(&r, "all fragments were freed", fragments_are_exact);
    const struct sim_versions_counters *n = sim_versions_counters(r.versions);
    if (going_well(&r) && (n->expired < 20 || n->rescued < 5 || n->refused == 0 || n->abandoned == 0))
        snprintf(r.why, sizeof r.why, "the clients did too little");
    printf("seed %" PRIu64 ": %" PRIu64 " written, %" PRIu64 " expired, %" PRIu64 " rescued, %" PRIu64
           " deleted, %" PRIu64 " refused, %" PRIu64 " failed: %s\n",
           seed, n->written, n->expired, n->rescued, n->deleted, n->refused, n->failed, r.why[0] != 0 ? r.why : "good");
    fflush(stdout);
    sim_versions_free(r.versions);
    world_free(r.w);
    return r.why[0] == 0;
}

static void versions_survive_storms(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) assert_true(run_seed(seed));
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"locked_version_is_removed", "old_version_loses_its_blobs",
                                       "expiry_trusts_its_listing", "expiry_by_raw_clock"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= 12 && !caught(bugs[i], run_seed, seed)) seed++;
        if (seed > 12) fail_msg("%s was not caught", bugs[i]);
        print_message("%s: caught with seed %" PRIu64 "\n", bugs[i], seed);
    }
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(versions_survive_storms),
                                       cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}
