/* damaged_leader_test.c - a leader whose rows have gone wrong is asked for a snapshot before any scrub has seen them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

enum { PARTITION = 2 };
enum who { LEADER, RECEIVER, THIRD }; /* as at the beginning */
enum damage { LOST_KEY, CHANGED_VALUE };

struct run {
    struct desk desk;
    unsigned leader;
    enum damage damage;
    struct replica *victim;
};

static struct sim_server *server(struct run *run, enum who who)
{
    return &run->desk.g.c->servers[(run->leader + who) % NODES];
}

static struct replica *replica(struct run *run, enum who who) { return replica_on(server(run, who), PARTITION); }
static const struct host_stats *stats(struct run *run, enum who who) { return &replica(run, who)->host->stats; }

static void act_on(struct run *run, enum who who, void (*act)(void *run))
{
    run->victim = replica(run, who);
    world_call(world_loop(server(run, who)->machine, 0), act, run);
    world_run(run->desk.g.w, 10 * NS_PER_MS);
}

static void damage(void *ctx)
{
    struct run *run = ctx;
    struct rows *rows = run->victim->host->rows;
    struct buf key = {0}, changed = {0};
    struct bytes value;
    row_head(&key, run->victim->table, run->victim->by, BYTES_LIT("key"));
    assert_int_equal(rows_get(rows, buf_view(&key), &value), ST_OK);
    buf_put_bytes(&changed, value);
    changed.p[changed.n - 1] ^= 1;
    if (run->damage == LOST_KEY) rows_delete(rows, buf_view(&key));
    else rows_put(rows, buf_view(&key), buf_view(&changed));
    buf_deinit(&changed);
    buf_deinit(&key);
}

static void fence(void *run) { replica_fence(((struct run *)run)->victim, "the test says so"); }

static void want_scrub(void *ctx)
{
    struct run *run = ctx;
    run->victim->scrub.is_wanted = replica_leads(run->victim);
    host_wake(run->victim);
}

static void scrub(struct run *run)
{
    for (enum who who = LEADER; who <= THIRD; who++) act_on(run, who, want_scrub);
    desk_run(&run->desk, 15);
}

static void begin(struct run *run, uint64_t seed)
{
    desk_init(&run->desk, seed, 1);
    desk_expect(&run->desk, 0, "SET key sound", "OK");
    desk_run(&run->desk, 2);
    run->leader = leader_of(&run->desk.g, PARTITION);
    scrub(run); /* the next one is now ten minutes away */
    run->leader = leader_of(&run->desk.g, PARTITION);
}

static void restart(struct run *run, enum who who)
{
    server_restart_later(server(run, who), NS_PER_MS);
    desk_run(&run->desk, 15);
}

static bool has_sound_value(struct run *run, enum who who)
{
    return strcmp(console_ask(&run->desk.at[(run->leader + who) % NODES], "AT eventual GET key", 1), "sound") == 0;
}

static bool is_mended(struct run *run)
{
    for (enum who who = LEADER; who <= THIRD; who++)
        if (replica(run, who)->stopped || !has_sound_value(run, who)) return false;
    return sim_cluster_agrees(run->desk.g.c, stdout);
}

static bool end(struct run *run, bool good)
{
    rig_deinit(&run->desk.g);
    return good;
}

/* The receiver has been down until the log had gone on without it. Its only snapshot is a sound one. */
static bool lagging_follower_is_spared(uint64_t seed)
{
    struct run run = {.damage = LOST_KEY};
    begin(&run, seed);
    for (enum who who = LEADER; who <= THIRD; who++) {
        replica(&run, who)->host->limits.keep_entries_bytes = 0;
        replica(&run, who)->host->limits.flush_ns = NS_PER_S;
    }
    server_crash(server(&run, RECEIVER), SIM_POWER_LOSS);
    for (unsigned i = 0; i < 20; i++) {
        desk_expect(&run.desk, run.leader, "SET other value", "OK");
        desk_run(&run.desk, 1);
    }
    act_on(&run, LEADER, damage);
    restart(&run, RECEIVER);
    return end(&run, is_mended(&run) && stats(&run, LEADER)->rebuilt == 1 && stats(&run, RECEIVER)->rebuilt == 0);
}

/* The leader may not simply fence itself here, as only one of the three could then lead. */
static bool fenced_follower_is_spared(uint64_t seed)
{
    struct run run = {.damage = LOST_KEY};
    begin(&run, seed);
    act_on(&run, LEADER, damage);
    act_on(&run, RECEIVER, fence);
    desk_run(&run.desk, 30);
    return end(&run, is_mended(&run) && stats(&run, LEADER)->rebuilt == 1 && stats(&run, RECEIVER)->rebuilt == 1);
}

/* With nobody to compare, the damage is copied. The sound replica later wins against both. */
static bool one_wins_against_two(uint64_t seed)
{
    struct run run = {.damage = LOST_KEY};
    begin(&run, seed);
    server_crash(server(&run, THIRD), SIM_POWER_LOSS);
    act_on(&run, LEADER, damage);
    act_on(&run, RECEIVER, fence);
    desk_run(&run.desk, 20);
    bool has_spread = stats(&run, RECEIVER)->rebuilt == 1 && !has_sound_value(&run, RECEIVER);
    restart(&run, THIRD);
    scrub(&run);
    return end(&run, has_spread && is_mended(&run) && stats(&run, THIRD)->rebuilt == 0);
}

/* Nothing tells which value is right. The difference is reported and the sound rows stay, also after the copy's restart. */
static bool copy_outvotes_nobody(uint64_t seed)
{
    struct run run = {.damage = CHANGED_VALUE};
    begin(&run, seed);
    act_on(&run, LEADER, damage);
    act_on(&run, RECEIVER, fence);
    desk_run(&run.desk, 5);
    scrub(&run);
    bool good = !has_sound_value(&run, RECEIVER) && stats(&run, LEADER)->scrub_mismatches == 1;
    replica(&run, RECEIVER)->host->limits.flush_ns =
        NS_PER_S; /* or its fence would be back, and bring another snapshot */
    desk_run(&run.desk, 5);
    server_crash(server(&run, RECEIVER), SIM_POWER_LOSS);
    restart(&run, RECEIVER);
    scrub(&run);
    return end(&run, good && stats(&run, RECEIVER)->rebuilt == 0 && has_sound_value(&run, THIRD));
}

static void test_a_confirmed_copy_is_a_witness(void **state)
{
    struct run run = {.damage = CHANGED_VALUE};
    begin(&run, 1);
    act_on(&run, RECEIVER, fence);
    desk_run(&run.desk, 5);
    assert_true(replica(&run, RECEIVER)->is_copy);
    scrub(&run);
    act_on(&run, THIRD, damage);
    scrub(&run);
    assert_true(end(&run, is_mended(&run) && stats(&run, THIRD)->rebuilt == 1));
}

static void test_a_lost_key_is_not_copied(void **state)
{
    assert_true(lagging_follower_is_spared(1));
    assert_true(fenced_follower_is_spared(2));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("snapshot_is_not_counted", lagging_follower_is_spared, 1));
    assert_true(caught("snapshot_is_not_counted", fenced_follower_is_spared, 2));
#endif
}

static void test_a_copy_is_no_witness(void **state)
{
    assert_true(one_wins_against_two(3));
    assert_true(copy_outvotes_nobody(4));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("copy_is_a_witness", one_wins_against_two, 3));
    assert_true(caught("copy_is_a_witness", copy_outvotes_nobody, 4));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_lost_key_is_not_copied),
                                       cmocka_unit_test(test_a_copy_is_no_witness),
                                       cmocka_unit_test(test_a_confirmed_copy_is_a_witness)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
