/* continued_copy_test.c - a copy goes on when its leader changes or dies, under writes, and never with a damaged source's rows. It is
 * compressed, knows its size, stays within a node if it can, and takes the place of stale rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "cluster/control/move.h"
#include "sim/scenario/noise_test_util.h"
#include "sim/scenario/propose_test_util.h"
#include "sim/store_moves.h"

enum { PARTITION = 2, KEYS = 300, CHUNK = 1 << 10, COPY_SECONDS = 20, STEP_MS = 100, NEW_NODE = NODES };

static struct {
    struct desk desk;
    unsigned keys, writes;
    unsigned leader, receiver; /* at the beginning */
    uint64_t receiver_id;
    uint64_t sent_by_ended; /* processes */
    bool is_idle;
} run;

static struct sim_server *server(unsigned node) { return &run.desk.g.c->servers[node]; }
static struct replica *replica(unsigned node)
{
    return server(node)->ready ? replica_on(server(node), PARTITION) : NULL;
}

static struct replica *leader(void)
{
    for (unsigned i = 0; i < run.desk.g.c->count; i++)
        if (replica(i) != NULL && replica_leads(replica(i))) return replica(i);
    return NULL;
}

static uint64_t sent_by(unsigned node)
{
    uint64_t bytes = 0;
    for (size_t i = 0; server(node)->ready && i < server(node)->node->shards[0].host_count; i++)
        bytes += server(node)->node->shards[0].hosts[i]->stats.copied_bytes;
    return bytes;
}

static uint64_t sent(void)
{
    uint64_t bytes = run.sent_by_ended;
    for (unsigned i = 0; i < run.desk.g.c->count; i++) bytes += sent_by(i);
    return bytes;
}

static uint64_t size(void) { return (uint64_t)run.keys * (NOISE_BYTES + 50); }

static void crash(unsigned node)
{
    run.sent_by_ended += sent_by(node);
    server_crash(server(node), SIM_POWER_LOSS);
}

/* An APPEND that is applied twice, or not at all, shows. It goes through the voter that is never crashed. */
static void step(void)
{
    char command[64];
    snprintf(command, sizeof command, "APPEND key%u y", run.writes++ * 7 % run.keys);
    if (!run.is_idle) console_ask(&run.desk.at[(run.leader + 2) % NODES], command, 1);
    world_run(run.desk.g.w, STEP_MS * NS_PER_MS);
}

static void run_until_sent(uint64_t bytes)
{
    for (unsigned i = 0; i < 1000 && sent() < bytes; i++) step();
    assert_true(sent() >= bytes);
}

static bool has_rows(const struct replica *r) { return r != NULL && !r->stopped && r->counters.keys == run.keys; }

static void run_until_installed(void)
{
    for (unsigned i = 0; i < 2000 && !has_rows(replica(run.receiver)); i++) step();
    assert_true(has_rows(replica(run.receiver)));
}

static void shrink(struct host_limits *limits)
{
    limits->snapshot_chunk_bytes = CHUNK;
    limits->keep_entries_bytes = 0;
    limits->flush_ns = NS_PER_S;
}

/* The logs are always full, and a copy takes COPY_SECONDS. */
static void begin(uint64_t seed, unsigned keys, struct sim_cluster_options options)
{
    struct buf op = {0};
    char rate[32];
    memset(&run, 0, sizeof run);
    run.keys = keys;
    options.partitions = 1;
    desk_init_with(&run.desk, seed, options);
    desk_fill_with_noise(&run.desk, keys);
    desk_run(&run.desk, 1); /* or a follower that lacks the last entries would get a copy */
    shrink(&run.desk.g.c->base.limits);
    for (unsigned i = 0; i < NODES; i++)
        for (size_t k = 0; k < server(i)->node->shards[0].host_count; k++)
            shrink(&server(i)->node->shards[0].hosts[k]->limits);
    snprintf(rate, sizeof rate, "%llu", (unsigned long long)size() / COPY_SECONDS);
    catalog_op_setting(&op, MOVE_RATE, rate);
    assert_int_equal(propose(run.desk.g.c, server(0), CATALOG_SETTING, &op), 'i');
    desk_run(&run.desk, 5);
    assert_int_equal(sent(), 0);
    while (replica(run.leader) != leader()) run.leader++;
    run.desk.g.c->left_alone = true;
}

/* A new node gets the replica of a follower that is drained. */
static void begin_move(void)
{
    run.receiver = NEW_NODE;
    cluster_add(run.desk.g.c, NULL);
    while (!server(NEW_NODE)->ready) desk_run(&run.desk, 1);
    assert_true(admin_drain_node(run.desk.g.c, server((run.leader + 1) % NODES)->node_id, false));
    run_until_sent(size() / 10);
    run.receiver_id = replica(NEW_NODE)->replica_id;
}

static bool end(bool good)
{
    desk_run(&run.desk, 5);
    good = good && sim_cluster_agrees(run.desk.g.c, stdout) && sim_cluster_finding(run.desk.g.c) == NULL;
    rig_deinit(&run.desk.g);
    return good;
}

static bool was_sent_once(void)
{
    print_message("%llu bytes were sent for %llu\n", (unsigned long long)sent(), (unsigned long long)size());
    return sent() < size() * 11 / 10;
}

static void on_node(unsigned node, void (*act)(void *replica))
{
    world_call(world_loop(server(node)->machine, 0), act, replica(node));
    world_run(run.desk.g.w, 10 * NS_PER_MS);
}

/* ---- leaders ---- */

static void hand_over(void *r) { replica_hand_over(r); }

static void change_leader(void)
{
    for (unsigned i = 0; i < 100 && replica_leads(replica(run.leader)); i++) on_node(run.leader, hand_over);
    assert_false(replica_leads(replica(run.leader)));
}

static bool survives_a_transfer(uint64_t seed)
{
    begin(seed, KEYS, (struct sim_cluster_options){0});
    begin_move();
    run_until_sent(size() / 2);
    change_leader();
    run_until_installed();
    return end(was_sent_once());
}

static bool knows_its_size(void)
{
    struct replica_copy copy;
    assert_true(leader() != NULL && replica_copying(leader(), run.receiver_id, &copy));
    uint64_t left_s = (copy.bytes_all - copy.bytes) / MAX(copy.rate, 1);
    uint64_t true_left_s = COPY_SECONDS * (size() - sent()) / size();
    print_message("%llu of %llu bytes, and %llu s of %llu\n", (unsigned long long)copy.bytes,
                  (unsigned long long)copy.bytes_all, (unsigned long long)left_s, (unsigned long long)true_left_s);
    return copy.bytes_all > size() / 2 && copy.bytes_all < 2 * size() && left_s <= 2 * true_left_s &&
           2 * left_s >= true_left_s;
}

/* The first leader comes back, and can't be a source when the second dies. */
static bool survives_two_deaths_with(uint64_t seed, unsigned keys)
{
    begin(seed, keys, (struct sim_cluster_options){0});
    begin_move();
    run_until_sent(size() / 4);
    bool good = knows_its_size();
    crash(run.leader);
    run_until_sent(size() * 6 / 10);
    good = knows_its_size() && good;
    server_start(server(run.leader));
    run_until_sent(size() * 8 / 10);
    crash((run.leader + 1) % NODES);
    run_until_installed();
    server_start(server((run.leader + 1) % NODES));
    good = was_sent_once() && good;
    desk_run(&run.desk, 15);
    return end(good);
}

static bool survives_two_deaths(uint64_t seed) { return survives_two_deaths_with(seed, KEYS); }

static void test_leaders_change(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 5); seed++) {
        assert_true(survives_a_transfer(seed));
        assert_true(survives_two_deaths(seed) && survives_two_deaths_with(seed, 3 * KEYS));
    }
#ifdef CAIRN_MUTATIONS
    assert_true(caught("new_leader_copies_anew", survives_a_transfer, 1));
    assert_true(caught("source_sends_later_rows", survives_two_deaths, 1));
#endif
}

static void test_version_6_begins_anew(void **state)
{
    begin(1, KEYS, (struct sim_cluster_options){.newest_cluster_version = CLUSTER_VERSION_6});
    begin_move();
    run_until_sent(size() / 2);
    change_leader();
    run_until_installed();
    assert_true(end(sent() > size() * 14 / 10));
}

/* ---- damage ---- */

/* Past the row cache, to the first row that will be sent. */
static void damage_first_row(struct replica *r, bool deletes)
{
    struct row_ranges ranges;
    struct engine_batch *batch = engine_batch_new();
    struct buf value = {0};
    row_ranges_init(&ranges, r->table, &r->lo, &r->hi);
    struct engine_iter *it = engine_iter_new(r->host->engine, NULL, buf_view(&ranges.at[0].lo),
                                             buf_view(&ranges.at[0].hi), ENGINE_DISK);
    engine_iter_first(it);
    buf_put_bytes(&value, engine_iter_value(it));
    value.p[value.n - 1] ^= 1;
    if (deletes) engine_batch_delete(batch, engine_iter_key(it));
    else engine_batch_put(batch, engine_iter_key(it), buf_view(&value));
    engine_iter_free(it);
    while (engine_write(r->host->engine, batch, NULL) != ST_OK) continue;
    engine_batch_free(batch);
    buf_deinit(&value);
    row_ranges_deinit(&ranges);
}

static void lose_a_key(void *r) { damage_first_row(r, true); }
static void change_a_value(void *r) { damage_first_row(r, false); }
static void fence(void *r) { replica_fence(r, "the test says so"); }

static uint64_t hash_of(unsigned node)
{
    uint64_t applied, hash, rows;
    world_enter(server(node)->machine);
    while (host_checksum(replica(node), NULL, &applied, &hash, &rows, NULL) != ST_OK) continue;
    world_leave(run.desk.g.w);
    return hash;
}

/* The damaged leader sends the first half, and is then found out, or dies unsuspected. */
static bool gets_sound_rows(uint64_t seed, bool is_fenced)
{
    begin(seed, KEYS, (struct sim_cluster_options){0});
    run.is_idle = true;
    on_node(run.leader, is_fenced ? change_a_value : lose_a_key);
    begin_move();
    run_until_sent(size() / 2);
    if (is_fenced) on_node(run.leader, fence);
    else crash(run.leader);
    run_until_installed();
    bool good = hash_of(NEW_NODE) == hash_of((run.leader + 2) % NODES);
    rig_deinit(&run.desk.g);
    return good;
}

static bool notices_a_lost_key(uint64_t seed) { return gets_sound_rows(seed, false); }
static bool notices_a_fenced_source(uint64_t seed) { return gets_sound_rows(seed, true); }

static void test_damaged_sources(void **state)
{
    assert_true(notices_a_lost_key(1));
    assert_true(notices_a_fenced_source(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("continued_copy_is_not_counted", notices_a_lost_key, 1));
    assert_true(caught("fenced_source_is_continued", notices_a_fenced_source, 1));
#endif
}

/* ---- within a node ---- */

static void test_a_move_within_a_node(void **state)
{
    struct catalog_partition p;
    struct buf op = {0};
    size_t at = 0;
    begin(1, KEYS, (struct sim_cluster_options){.stores = 2});
    unsigned node = (run.leader + 1) % NODES;
    assert_true(catalog_partition(cluster_catalog(run.desk.g.c), PARTITION, &p));
    while (store_addr_node(p.replicas[at].store) != server(node)->node_id) at++;
    uint16_t store = 1 - store_addr_store(p.replicas[at].store);
    sim_store_move(&p, at, store);
    catalog_op_partition(&op, p.epoch, &p);
    assert_int_equal(propose(run.desk.g.c, server(0), CATALOG_PARTITION, &op), 'i');
    for (unsigned i = 0; i < 1000 && !has_rows(replica_on_store(server(node), store, PARTITION)); i++) step();
    assert_true(has_rows(replica_on_store(server(node), store, PARTITION)));
    assert_true(end(was_sent_once() && sent() - sent_by(node) < size() / 50));
}

/* ---- stale rows ---- */

static uint64_t stored_bytes(const struct replica *r)
{
    return host_range_bytes(r->host->engine, r->table, &r->lo, &r->hi);
}

static void fall_behind(void)
{
    run.receiver = (run.leader + 1) % NODES;
    crash(run.receiver);
    for (unsigned i = 0; i < 100; i++) step();
}

/* It loses power in the middle of the copy, and has to remember that it has no rows. */
static bool gives_up_stale_rows(uint64_t seed)
{
    begin(seed, KEYS, (struct sim_cluster_options){0});
    fall_behind();
    server_start(server(run.receiver));
    run_until_sent(size() / 2);
    bool good = stored_bytes(replica(run.receiver)) == 0;
    crash(run.receiver);
    server_start(server(run.receiver));
    while (replica(run.receiver) == NULL) world_run(run.desk.g.w, NS_PER_MS);
    good = good && rebuild_has_no_rows(replica(run.receiver));
    run_until_installed();
    return end(good);
}

static void test_stale_rows_go_first(void **state)
{
    assert_true(gives_up_stale_rows(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("rows_given_up_unfenced", gives_up_stale_rows, 1));
#endif
}

static void test_stale_rows_stay_without_a_majority(void **state)
{
    begin(1, KEYS, (struct sim_cluster_options){0});
    fall_behind();
    run.is_idle = true;
    crash((run.leader + 2) % NODES);
    server_start(server(run.receiver));
    run_until_sent(size() * 9 / 10);
    assert_true(has_rows(replica(run.receiver)) && stored_bytes(replica(run.receiver)) > size() / 2);
    server_start(server((run.leader + 2) % NODES));
    desk_run(&run.desk, 15);
    assert_true(end(was_sent_once()));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_leaders_change),      cmocka_unit_test(test_version_6_begins_anew),
        cmocka_unit_test(test_damaged_sources),     cmocka_unit_test(test_a_move_within_a_node),
        cmocka_unit_test(test_stale_rows_go_first), cmocka_unit_test(test_stale_rows_stay_without_a_majority)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
