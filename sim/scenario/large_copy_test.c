/* large_copy_test.c - a partition that takes long to copy is copied once, under writes that outgrow the log and across lost
 * connections, with no election and no failed request.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/control/move.h"
#include "sim/scenario/noise_test_util.h"
#include "sim/scenario/propose_test_util.h"
#include "sim/world/net.h"

enum { PARTITION = 2, KEYS = 600, VALUE = NOISE_BYTES, CHUNK = 1 << 10, RATE = 16 << 10, NEW_NODE = NODES };

struct run {
    struct desk desk;
    unsigned leader, writes;
    bool failed;
};

static struct sim_server *server(struct run *run, unsigned node) { return &run->desk.g.c->servers[node]; }

static void write_for(struct run *run, unsigned ms)
{
    char command[100];
    for (unsigned passed = 0; passed < ms; passed += 50) {
        snprintf(command, sizeof command, "SETRANGE key%u %u y", run->writes++ % KEYS, VALUE - 1);
        run->failed |= strcmp(console_ask(&run->desk.at[run->leader], command, 1), "1000") != 0;
        world_run(run->desk.g.w, 50 * NS_PER_MS);
    }
}

static uint64_t term(struct run *run)
{
    struct replica_info info;
    replica_info(replica_on(server(run, run->leader), PARTITION), &info);
    return info.raft.term;
}

static uint64_t sent(struct run *run)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < NODES; i++) bytes += host_of(&run->desk.g, i)->stats.copied_bytes;
    return bytes;
}

/* The new node's store will get the replica of a follower that is drained. Logs are always full. */
static void begin(struct run *run, uint64_t seed)
{
    struct desk *d = &run->desk;
    struct buf op = {0};
    char text[100];
    desk_init(d, seed, 1);
    desk_fill_with_noise(d, KEYS);
    for (unsigned i = 0; i < NODES; i++) {
        struct host_limits *limits = &host_of(&d->g, i)->limits;
        limits->snapshot_chunk_bytes = CHUNK;
        limits->keep_entries_bytes = 0;
        limits->flush_ns = NS_PER_S;
    }
    desk_run(d, 5);
    snprintf(text, sizeof text, "%d", RATE);
    catalog_op_setting(&op, MOVE_RATE, text);
    assert_int_equal(propose(d->g.c, server(run, 0), CATALOG_SETTING, &op), 'i');
    run->leader = leader_of(&d->g, PARTITION);
    d->g.c->left_alone = true;
    cluster_add(d->g.c, NULL);
    while (!server(run, NEW_NODE)->ready) desk_run(d, 1);
    assert_true(admin_drain_node(d->g.c, server(run, (run->leader + 1) % NODES)->node_id, false));
}

static bool is_copied_once(uint64_t seed)
{
    struct run run = {0};
    begin(&run, seed);
    struct sim_node *from = server(&run, run.leader)->machine, *to = server(&run, NEW_NODE)->machine;
    const struct replica *leader = replica_on(server(&run, run.leader), PARTITION);
    uint64_t first_term = term(&run), before = sent(&run);
    for (unsigned i = 0; i < 600 && !snapshot_sends(leader); i++) write_for(&run, 50);
    assert_true(snapshot_sends(leader));
    for (unsigned i = 0; i < 4; i++) { /* the connection ends with chunks on their way */
        write_for(&run, 4000);
        net_cut(from, to);
        write_for(&run, i == 3 ? 14000 : 500);
        net_reset(from, to);
        net_heal(from, to);
    }
    for (unsigned i = 0; i < 300000 && snapshot_sends(leader); i++) {
        if (i % 200 == 0 && sent(&run) - before < KEYS * VALUE * 9 / 10) write_for(&run, 50);
        world_run(run.desk.g.w, NS_PER_MS / 4);
    }
    net_cut(from, to); /* it is slow to catch up */
    write_for(&run, 4000);
    net_reset(from, to); /* else it would get what was sent meanwhile, and need no log */
    net_heal(from, to);
    /* Once it votes, the balancer may give it the leadership. */
    bool same_term = term(&run) == first_term;
    write_for(&run, 15000);
    uint64_t copied = sent(&run) - before;
    bool moved = replica_on(server(&run, (run.leader + 1) % NODES), PARTITION) == NULL;
    bool good = !run.failed && same_term && moved && copied < KEYS * VALUE * 5 / 4;
    if (!good)
        print_message("failed %d, same term %d, moved %d, %llu bytes copied\n", run.failed, same_term, moved,
                      (unsigned long long)copied);
    desk_run(&run.desk, 2);
    good = good && sim_cluster_agrees(run.desk.g.c, stdout);
    rig_deinit(&run.desk.g);
    return good;
}

static void test_copied_once(void **state)
{
    assert_true(is_copied_once(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("copy_not_resumed", is_copied_once, 1));
    assert_true(caught("log_not_kept_after_copy", is_copied_once, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_copied_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
