/* file_storms_test.c - the chunk store under faults: objects read back exactly, redundancy returns, and nothing leaks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * test-tier: full
 *
 * A run is a series of storms. After each, the cluster must come to hold exactly the fragments that the clients' objects need.
 * Storage is destroyed on one node at a time, which is what `erasure 2+1` promises to survive.
 * `file_storms_test FIRST LAST` runs those seeds instead; `file_storms_test SEED` runs one, with its events. */
#include <inttypes.h>
#include <stdlib.h>

#include "blob/chunk/fragment_store.h"
#include "blob/service_internal.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/files.h"

#define PATIENCE_NS   (180 * NS_PER_S)
#define RESERVE_BYTES ((uint64_t)512 << 20)
#define F(name)       (1u << FAULT_##name)

/* All faults that destroy nothing which was synced. The others have storms of their own. */
static const uint32_t passing_faults = F(KILL) | F(POWER) | F(POWER_ALL) | F(CUT_BOTH) | F(CUT_ONE_WAY) |
                                       F(CUT_BRIDGE) | F(ISOLATE) | F(RESET) | F(SLOW_LINK) | F(PAUSE) | F(STALL_LOOP) |
                                       F(CLOCK_JUMP) | F(CLOCK_DRIFT) | F(DISK_STALL) | F(DISK_SLOW) | F(DISK_FULL) |
                                       F(SYNC_ERROR) | F(WRITE_ERROR) | F(STOP) | F(FRAME_DROP) | F(FRAME_REPEAT) |
                                       F(FRAME_DELAY) | F(SPLIT) | F(MERGE) | F(DRAIN);

static const struct blob_limits small_limits = {.inline_bytes = 300,
                                                .chunk_bytes = 3000,
                                                .volume_bytes = 64 << 10,
                                                .reserve_bytes = RESERVE_BYTES,
                                                .free_after_ns = 2 * NS_PER_S,
                                                .upload_expiry_ns = 6 * NS_PER_S,
                                                .pause_ns = 600 * NS_PER_MS,
                                                .scrub_pause_ns = NS_PER_S};

static bool shows_events;

struct run {
    struct world *w;
    struct sim_cluster *c;
    struct sim_files *files;
    char why[300]; /* what went wrong; "": nothing */
};

static bool going_well(struct run *r)
{
    const char *finding = sim_files_finding(r->files) != NULL ? sim_files_finding(r->files) : sim_cluster_finding(r->c);
    if (finding != NULL && r->why[0] == 0) snprintf(r->why, sizeof r->why, "%s", finding);
    return r->why[0] == 0;
}

/* `reached` says what is missing while it returns false. */
static void await(struct run *r, const char *stage, bool (*reached)(struct run *r, char *missing, size_t size))
{
    uint64_t until_ns = world_now_ns(r->w) + PATIENCE_NS;
    char missing[200] = "";
    while (going_well(r) && !reached(r, missing, sizeof missing)) {
        if (world_now_ns(r->w) > until_ns) snprintf(r->why, sizeof r->why, "%s: %s", stage, missing);
        world_run(r->w, 100 * NS_PER_MS);
    }
}

static bool clients_ended(struct run *r, char *missing, size_t size)
{
    snprintf(missing, size, "some request keeps failing");
    return sim_files_ended(r->files);
}

static void go_through(struct run *r, const char *stage, enum sim_files_phase phase)
{
    sim_files_begin(r->files, phase);
    await(r, stage, clients_ended);
}

/* Looks into the nodes rather than trusting their reports. */
static struct fragment_store_stats stored(struct run *r)
{
    struct fragment_store_stats sum = {0}, one;
    for (const struct sim_server *s = r->c->servers; s < r->c->servers + r->c->count; s++) {
        if (s->gone || s->node == NULL || s->node->shards[0].blobs->store == NULL) continue;
        fragment_store_stats(s->node->shards[0].blobs->store, &one);
        sum.fragments += one.fragments;
        sum.volume_bytes += one.volume_bytes;
        sum.damaged += one.damaged;
    }
    return sum;
}

static bool cluster_is_whole(struct run *r, char *missing, size_t size)
{
    snprintf(missing, size, "a node is not ready");
    return sim_cluster_ready(r->c) && sim_cluster_whole(r->c, missing, size);
}

static bool chunks_are_whole(struct run *r, char *missing, size_t size)
{
    for (const struct sim_server *s = r->c->servers; s < r->c->servers + r->c->count; s++) {
        if (s->gone) continue;
        const struct blob_report *report = s->node != NULL ? &s->node->heard[0].files : &(struct blob_report){0};
        snprintf(missing, size, "%s reports %" PRIu64 " %% checked, %" PRIu64 " degraded, %" PRIu64 " misplaced",
                 s->host, report->checked_percent, report->degraded, report->misplaced);
        if (report->checked_percent != 100 || report->degraded != 0 || report->misplaced != 0) return false;
    }
    snprintf(missing, size, "the nodes hold %" PRIu64 " fragments, and the objects need %" PRIu64, stored(r).fragments,
             sim_files_fragments(r->files));
    return stored(r).fragments == sim_files_fragments(r->files);
}

static bool volumes_are_gone(struct run *r, char *missing, size_t size)
{
    snprintf(missing, size, "%" PRIu64 " bytes of volumes are left", stored(r).volume_bytes);
    return stored(r).volume_bytes == 0;
}

static void calm_down(struct run *r, const char *stage)
{
    sim_cluster_heal(r->c);
    go_through(r, stage, FILES_REST);
    await(r, stage, cluster_is_whole);
    world_run(r->w, 8 * NS_PER_S); /* for requests that their clients gave up, and for a scrub */
    go_through(r, stage, FILES_AUDIT);
    await(r, stage, chunks_are_whole);
    go_through(r, stage, FILES_AUDIT);
}

static void storm(struct run *r, enum sim_files_phase phase, uint64_t seconds)
{
    sim_files_begin(r->files, phase);
    sim_cluster_disturb(r->c, true);
    world_run(r->w, seconds * NS_PER_S);
}

static struct sim_server *any_server(struct run *r)
{
    for (;;) {
        struct sim_server *s = &r->c->servers[rng_below(world_rng(r->w), r->c->count)];
        if (!s->gone) return s;
    }
}

static void rot_volumes(struct run *r)
{
    struct sim_server *s = any_server(r);
    char path[200];
    uint64_t offset;
    for (int i = 0; i < 40; i++) sim_disk_corrupt_one(s->machine, ".volume", path, sizeof path, &offset);
    if (rng_chance(world_rng(r->w), 2)) { /* only a restart finds damaged headers */
        server_crash(s, SIM_KILL);
        server_restart_later(s, 100 * NS_PER_MS);
    }
}

/* The disks have room for the log, but not for fragments. Reads must go on. */
static void fill_disks(struct run *r)
{
    uint64_t capacity = sim_disk_options(r->c->servers[0].machine)->capacity_bytes;
    for (unsigned i = 0; i < r->c->count; i++)
        sim_disk_options(r->c->servers[i].machine)->capacity_bytes = RESERVE_BYTES;
    world_run(r->w, 2 * NS_PER_S);
    go_through(r, "with full disks", FILES_AUDIT);
    if (going_well(r) && sim_files_counters(r->files)->refused_as_full == 0)
        snprintf(r->why, sizeof r->why, "full disks refused no write");
    for (unsigned i = 0; i < r->c->count; i++) sim_disk_options(r->c->servers[i].machine)->capacity_bytes = capacity;
}

static void run_storms(struct run *r)
{
    await(r, "at the start", cluster_is_whole);
    sim_files_begin(r->files, FILES_WORK);
    world_run(r->w, 6 * NS_PER_S);
    fill_disks(r);
    storm(r, FILES_WORK, 15);
    calm_down(r, "after passing faults");
    if (!going_well(r)) return;

    cluster_add(r->c, NULL);
    await(r, "after a node joined", cluster_is_whole);
    sim_files_begin(r->files, FILES_WORK);
    admin_remove(any_server(r));
    world_run(r->w, 3 * NS_PER_S);
    calm_down(r, "after a node was decommissioned");
    go_through(r, "before storage is destroyed", FILES_CLEAR_FRAGILE);
    if (!going_well(r)) return;

    rot_volumes(r);
    calm_down(r, "after sectors rotted");
    if (!going_well(r)) return;

    server_lose(any_server(r));
    storm(r, FILES_WORK_REDUNDANT, 6);
    calm_down(r, "after a node was lost");

    go_through(r, "at the end", FILES_CLEAR);
    await(r, "after all was deleted", chunks_are_whole);
    await(r, "after all was deleted", volumes_are_gone);
}

static bool end_run(struct run *r, uint64_t seed)
{
    const struct sim_files_counters *n = sim_files_counters(r->files);
    printf("seed %" PRIu64 ": %" PRIu64 " written, %" PRIu64 " read, %" PRIu64 " deleted, %" PRIu64
           " failed in %" PRIu64 " s: %s\n",
           seed, n->written, n->read, n->deleted, n->failed, (uint64_t)(world_now_ns(r->w) / NS_PER_S),
           r->why[0] != 0 ? r->why : "good");
    fflush(stdout);
    sim_files_free(r->files);
    world_free(r->w);
    return r->why[0] == 0;
}

static bool run_seed(uint64_t seed)
{
    struct run r = {.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = 3 + seed % 3,
                                          .shards = 1 + seed / 3 % 2,
                                          .partitions = 1,
                                          .fault_every_ns = 1500 * NS_PER_MS,
                                          .faults = passing_faults,
                                          .replace_after_ns = 4 * NS_PER_S,
                                          .split_keys = seed % 2 != 0 ? 300 : 0};
    if (shows_events) world_set_log(r.w, stdout);
    r.c = sim_cluster_new(r.w, &options);
    r.c->base.files = small_limits;
    r.files = sim_files_new(r.w, sim_cluster_addresses(r.c), sim_cluster_address_count(r.c), &r.c->base.files);
    run_storms(&r);
    const struct sim_files_counters *n = sim_files_counters(r.files);
    if (going_well(&r) && (n->written < 20 || n->read < 100 || n->moved < 5))
        snprintf(r.why, sizeof r.why, "the clients did too little");
    return end_run(&r, seed);
}

/* Every upload ends about when the collector comes for it, and delays stretch the collector's steps. The upload must fail, or
 * keep its data. */
static bool run_slow_uploads(uint64_t seed)
{
    struct run r = {.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = 3,
                                          .shards = 1,
                                          .partitions = 1,
                                          .fault_every_ns = 300 * NS_PER_MS,
                                          .faults = F(SLOW_LINK) | F(FRAME_DELAY) | F(STALL_LOOP)};
    r.c = sim_cluster_new(r.w, &options);
    r.c->base.files = small_limits;
    r.c->base.files.upload_expiry_ns = 300 * NS_PER_MS;
    r.c->base.files.pause_ns = 100 * NS_PER_MS;
    r.files = sim_files_new(r.w, sim_cluster_addresses(r.c), sim_cluster_address_count(r.c), &r.c->base.files);
    await(&r, "at the start", cluster_is_whole);
    go_through(&r, "at the start", FILES_REST);
    storm(&r, FILES_WORK_SLOWLY, 60);
    calm_down(&r, "after slow uploads");
    const struct sim_files_counters *n = sim_files_counters(r.files);
    if (going_well(&r) && (n->written_slowly < 10 || n->failed < 10))
        snprintf(r.why, sizeof r.why, "the uploads and the collector did not both win some races");
    return end_run(&r, seed);
}

/* Chunks are freed while repair is looking at them. Nothing is destroyed, so no node may report a loss. */
static bool run_deletions(uint64_t seed)
{
    struct run r = {.w = world_new(seed)};
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1, .partitions = 1, .fault_every_ns = 300 * NS_PER_MS, .faults = F(FRAME_DELAY)};
    r.c = sim_cluster_new(r.w, &options);
    r.c->base.files = small_limits;
    r.c->base.files.pause_ns = 30 * NS_PER_MS;
    r.files = sim_files_new(r.w, sim_cluster_addresses(r.c), sim_cluster_address_count(r.c), &r.c->base.files);
    await(&r, "at the start", cluster_is_whole);
    go_through(&r, "at the start", FILES_REST);
    storm(&r, FILES_WORK, 0);
    for (int i = 0; i < 3000 && going_well(&r); i++) {
        world_run(r.w, 10 * NS_PER_MS);
        for (const struct sim_server *s = r.c->servers; s < r.c->servers + r.c->count; s++)
            if (s->node->heard[0].files.unreadable != 0)
                snprintf(r.why, sizeof r.why, "%s reports an unreadable chunk", s->host);
    }
    if (going_well(&r) && sim_files_counters(r.files)->deleted < 10)
        snprintf(r.why, sizeof r.why, "the clients deleted too little");
    return end_run(&r, seed);
}

static void freed_chunks_are_no_loss(void **state)
{
    for (uint64_t seed = 1; seed <= 2; seed++) assert_true(run_deletions(seed));
}

static void slow_uploads_fail_or_keep_their_data(void **state)
{
    for (uint64_t seed = 1; seed <= 6; seed++) assert_true(run_slow_uploads(seed));
}

static void objects_survive_storms(void **state)
{
    for (uint64_t seed = 1; seed <= 6; seed++) assert_true(run_seed(seed));
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const struct {
        const char *name;
        bool (*run)(uint64_t seed);
    } bugs[] = {{"fragment_answered_before_sync", run_seed},   {"fragment_freed_under_upload", run_seed},
                {"repair_from_damaged_replica", run_seed},     {"moved_file_keeps_layout", run_seed},
                {"fragment_freed_under_conversion", run_seed}, {"collector_trusts_its_scan", run_slow_uploads},
                {"repair_trusts_its_scan", run_deletions}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= 12 && !caught(bugs[i].name, bugs[i].run, seed)) seed++;
        if (seed > 12) fail_msg("%s was not caught", bugs[i].name);
        print_message("%s: caught with seed %" PRIu64 "\n", bugs[i].name, seed);
    }
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(objects_survive_storms), cmocka_unit_test(slow_uploads_fail_or_keep_their_data),
        cmocka_unit_test(freed_chunks_are_no_loss), cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    shows_events = argc == 2;
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}
