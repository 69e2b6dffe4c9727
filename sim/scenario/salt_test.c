/* salt_test.c - one key of an ordinary table is salted and unsalted: what its clients and its operator see.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "node/recover/checkpoint.h"
#include "sim/scenario/console_test_util.h"
#include "sim/workload/recovery.h"
#include "sim/world/disk.h"

enum { PARTITION = 2 }; /* the first of the default table */

static const struct catalog_table *parts_of(struct desk *d, const char *table, const char *key)
{
    return catalog_parts_of(cluster_catalog(d->g.c), desk_table(d, table), bytes_str(key));
}

static void change(struct desk *d, const char *command)
{
    desk_expect(d, 0, command, "OK");
    desk_run(d, 3);
}

static void expect_all(struct desk *d, unsigned node, const char *command, const char *reply)
{
    assert_string_equal(console_ask(&d->at[node], command, 1), reply);
}

static void test_counter(void **state)
{
    struct desk d;
    desk_init(&d, 1, 2);
    desk_expect(&d, 0, "SET n 100\r\nSET {n}other 1", "OK");
    change(&d, "TABLE SALT default n PARTS 3");
    assert_int_equal(parts_of(&d, "default", "n")->salt.state, SALT_SALTED);
    for (unsigned i = 0; i < 9; i++) console_ask(&d.at[i % NODES], "INCRBY n 2", 1);
    expect_all(&d, 1, "GET n", "118");
    expect_all(&d, 1, "INCR {n}other", "2");
    expect_all(&d, 1, "DBSIZE", "2");
    expect_all(&d, 1, "TABLE LIST", "default");
    desk_expect(&d, 1, "SET n 1", "ERR not executed: the key is a salted counter");
    desk_expect(&d, 1, "EXPIRE n 1", "ERR not executed: the key is a salted counter");
    desk_expect(&d, 1, "MGET a n", "ERR not executed: a key is salted");
    desk_expect(&d, 1, "RENAME {n}other n", "ERR not executed: a key is salted");
    desk_expect(&d, 1, "WATCH n", "ERR not executed: a key is salted");
    desk_expect(&d, 1, "UNWATCH\r\nMULTI", "OK");
    desk_expect(&d, 1, "INCR {n}other\r\nINCRBYFLOAT n 1.5", "QUEUED");
    desk_expect(&d, 1, "EXEC", "ERR not executed: a key is salted");
    desk_expect(&d, 1, "FLUSHALL", "ERR not executed: table 'default' has salted keys");
    desk_expect(&d, 1, "TABLE SALT default n", "ERR the key is salted already, in 3 parts");
    desk_expect(&d, 1, "TABLE REPARTITION default partitions 3", "ERR table 'default' has salted keys");
    desk_expect(&d, 1, "TABLE ALTER default replication primary:async", "ERR an asynchronous table can't");
    change(&d, "TABLE UNSALT default n");
    assert_int_equal(cluster_catalog(d.g.c)->table_count, 1);
    expect_all(&d, 2, "INCR n", "119");
    expect_all(&d, 2, "MGET n {n}other", "119 2");
    desk_expect(&d, 1, "TABLE UNSALT default n", "ERR table 'default' has no such salted key");
    rig_deinit(&d.g);
}

static void test_refusals_leave_the_key(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "HSET h f v\r\nSET text abc", "OK");
    desk_expect(&d, 0, "TABLE SALT default h", "ERR a counter, a set or a stream can be salted, not a hash");
    desk_expect(&d, 0, "TABLE SALT default absent", "ERR there is no such key yet");
    desk_expect(&d, 0, "TABLE SALT default n AS counter PARTS 1", "ERR a salted key has 2 to 256 parts");
    desk_expect(&d, 0, "TABLE SALT default n AS counter PARTS 0", "ERR a salted key has 2 to 256 parts");
    desk_expect(&d, 0, "TABLE SALT default n AS counter PARTS -1", "ERR a salted key has 2 to 256 parts");
    desk_expect(&d, 0, "TABLE SALT nowhere n", "ERR there is no table 'nowhere'");
    change(&d, "TABLE SALT default text");
    assert_null(parts_of(&d, "default", "text"));
    assert_string_equal(desk_table(&d, "default")->refused,
                        "the key \"text\" was not salted: its value is not an integer");
    expect_all(&d, 1, "GET text", "abc");
    desk_expect(&d, 0, "TABLE SALT default absent AS set\r\nTABLE UNSALT default absent", "OK");
    desk_run(&d, 3);
    expect_all(&d, 1, "DBSIZE", "2");
    assert_int_equal(cluster_catalog(d.g.c)->table_count, 1);
    rig_deinit(&d.g);
}

static void test_wrong_types(void **state)
{
    static const char *const wrong[] = {"SADD n a",   "HGET n f",     "XLEN n", "XINFO GROUPS n", "INCR s",
                                        "GETBIT s 1", "XADD s * f v", "GET x",  "SCARD x",        "HOLDERS x"};
    struct desk d;
    desk_init(&d, 1, 1);
    change(&d, "TABLE SALT default n AS counter PARTS 2\r\nTABLE SALT default s AS set PARTS 2");
    change(&d, "TABLE SALT default x AS stream PARTS 2");
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) desk_expect(&d, 1, wrong[i], "WRONGTYPE Operation against a key");
    desk_expect(&d, 1, "APPEND n 1", "ERR not executed: the key is a salted counter");
    desk_expect(&d, 1, "SET s 1", "ERR not executed: the key is a salted set");
    desk_expect(&d, 1, "EXPIRE x 1", "ERR not executed: the key is a salted stream");
    rig_deinit(&d.g);
}

/* The parts follow their table. */
static void test_set_in_a_range_table(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "TABLE CREATE r partitioning range replication primary:sync\r\nTABLE USE r", "OK");
    desk_expect(&d, 0, "SET n 1\r\nSADD s a b c d e", "5");
    change(&d, "TABLE SALT r s PARTS 4\r\nTABLE SALT r n PARTS 2");
    desk_expect(&d, 0, "SREM s a b c d\r\nSADD s e f", "1");
    desk_expect(&d, 0, "RANGE a z ENTRIES", "(nil) n ERR the key is salted");
    change(&d, "TABLE ALTER r replicas 2");
    assert_int_equal(parts_of(&d, "r", "s")->is.replicas, 2);
    assert_int_equal(parts_of(&d, "r", "s")->is.acks, RAFT_ACKS_IN_SYNC);
    change(&d, "TABLE UNSALT r s");
    expect_all(&d, 0, "SMISMEMBER s a d e f", "0 0 1 1");
    change(&d, "TABLE DROP r");
    assert_int_equal(cluster_catalog(d.g.c)->table_count, 1);
    rig_deinit(&d.g);
}

/* Entries keep their ids, and a group its place and what is pending. */
static void test_stream(void **state)
{
    struct desk d;
    char command[100];
    desk_init(&d, 1, 1);
    for (unsigned i = 1; i <= 6; i++) {
        snprintf(command, sizeof command, "XADD s 1-%u f %u", i, i);
        desk_expect(&d, 0, command, "1-");
    }
    desk_expect(&d, 0, "XGROUP CREATE s g 0\r\nXREADGROUP GROUP g c COUNT 4 STREAMS s >", "s 1-1");
    expect_all(&d, 0, "XACK s g 1-2", "1");
    change(&d, "TABLE SALT default s PARTS 3");
    expect_all(&d, 1, "XRANGE s 1-4 +", "1-4 f 4 1-5 f 5 1-6 f 6");
    expect_all(&d, 1, "XPENDING s g", "3 1-1 1-4 c 3");
    expect_all(&d, 1, "XACK s g 1-4", "1");
    expect_all(&d, 1, "XREADGROUP GROUP g c STREAMS s >", "s 1-5 f 5 1-6 f 6");
    expect_all(&d, 1, "XTRIM s MAXLEN 4", "2");
    char id[48];
    snprintf(id, sizeof id, "%s", console_ask(&d.at[1], "XADD s * f 7", 1));
    change(&d, "TABLE UNSALT default s");
    expect_all(&d, 2, "XLEN s", "5");
    expect_all(&d, 2, "XPENDING s g", "4 1-1 1-6 c 4");
    snprintf(command, sizeof command, "s %s f 7", id);
    expect_all(&d, 2, "XREADGROUP GROUP g c STREAMS s >", command);
    rig_deinit(&d.g);
}

static void test_readers_stay_blocked(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "XGROUP CREATE s g 0 MKSTREAM", "OK");
    console_send(&d.at[1], "XREAD BLOCK 0 STREAMS s 0\r\nPING", 2);
    console_send(&d.at[2], "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", 1);
    change(&d, "TABLE SALT default s PARTS 2");
    change(&d, "TABLE UNSALT default s");
    assert_int_equal(d.at[1].got + d.at[2].got, 0);
    desk_expect(&d, 0, "XADD s 9999999999999-1 f v", "9");
    assert_string_equal(console_wait(&d.at[2]), "s 9999999999999-1 f v");
    assert_string_equal(console_wait(&d.at[1]), "PONG");
    assert_string_equal(d.at[1].replies[0], "s 9999999999999-1 f v");
    rig_deinit(&d.g);
}

/* Pipelines at all nodes go on through both moves: each addition counts, and none is answered with an error. */
static void test_clients_only_wait(void **state)
{
    struct desk d;
    struct console operator;
    unsigned added = 0;
    char sum[24];
    desk_init(&d, 1, 2);
    console_init(&operator, d.g.w, "operator", d.g.c->servers[1].address);
    desk_run(&d, 1);
    for (int salts = 1; salts >= 0; salts--) {
        console_send(&operator, salts ? "TABLE SALT default n AS counter" : "TABLE UNSALT default n", 1);
        for (uint64_t end = world_now_ns(d.g.w) + 2 * NS_PER_S; world_now_ns(d.g.w) < end; added += 3 * NODES) {
            uint64_t began = world_now_ns(d.g.w);
            for (unsigned i = 0; i < NODES; i++) console_send(&d.at[i], "INCR n\r\nINCR n\r\nINCR n\r\nGET n", 4);
            for (unsigned i = 0; i < NODES; i++) {
                assert_true(strtoul(console_wait(&d.at[i]), NULL, 10) >= added + 3);
                for (unsigned k = 0; k < 3; k++) assert_true(strtoul(d.at[i].replies[k], NULL, 10) != 0);
            }
            assert_true(world_now_ns(d.g.w) - began < NS_PER_S);
        }
        assert_int_equal(parts_of(&d, "default", "n") != NULL, salts);
    }
    snprintf(sum, sizeof sum, "%u", added);
    expect_all(&d, 0, "GET n", sum);
    rig_deinit(&d.g);
}

static void test_changes_of_the_key(void **state)
{
    struct desk d;
    char command[100];
    desk_init(&d, 1, 1);
    change(&d, "TABLE ALTER default retention 1h");
    snprintf(command, sizeof command, "CHANGES %.13s KEY n", console_ask(&d.at[0], "CHANGES $", 1));
    change(&d, "TABLE SALT default n AS counter PARTS 2");
    assert_non_null(strstr(console_ask(&d.at[0], command, 1), " n salted"));
    rig_deinit(&d.g);
}

/* In its own table such a key has no value to tell the type by. */
static void test_scan_by_type(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    change(&d, "TABLE SALT default s AS set PARTS 2\r\nTABLE SALT default x AS stream PARTS 2");
    desk_expect(&d, 0, "XADD x * f v\r\nSADD s a", "1");
    expect_all(&d, 0, "SCAN 0 TYPE set", "0 s");
    expect_all(&d, 0, "SCAN 0 TYPE stream", "0 x");
    assert_null(strpbrk(console_ask(&d.at[0], "SCAN 0 TYPE string", 1), "sx"));
    rig_deinit(&d.g);
}

/* A node that can't reach the key's leader has an SADD under way while the key is salted and unsalted. */
static void test_pipeline_keeps_its_order(void **state)
{
    struct desk d;
    struct catalog_partition p;
    struct point at = point_of_slot(key_slot(BYTES_LIT("k")));
    desk_init(&d, 1, 3);
    assert_true(catalog_partition_of(cluster_catalog(d.g.c), TABLE_DEFAULT, &at, &p));
    unsigned leader = leader_of(&d.g, p.id), meta = leader_of(&d.g, PARTITION_META), cut = 0;
    assert_int_not_equal(leader, meta);
    while (cut == leader || cut == meta) cut++;
    desk_expect(&d, cut, "SADD k z", "1");
    net_cut(d.g.c->servers[cut].machine, d.g.c->servers[leader].machine);
    console_send(&d.at[cut], "SADD k a b c", 1);
    desk_expect(&d, meta, "TABLE SALT default k PARTS 3", "OK");
    for (unsigned i = 0; i < 300 && parts_of(&d, "default", "k")->salt.state != SALT_SALTED; i++)
        world_run(d.g.w, 10 * NS_PER_MS);
    console_send(&d.at[cut], "SREM k a\r\nSREM k b\r\nSREM k c", 4);
    world_run(d.g.w, 200 * NS_PER_MS);
    desk_expect(&d, meta, "TABLE UNSALT default k", "OK");
    desk_run(&d, 1);
    net_heal_all(d.g.w);
    console_wait(&d.at[cut]);
    assert_string_equal(d.at[cut].replies[0], "3");
    expect_all(&d, meta, "SMEMBERS k", "z");
    rig_deinit(&d.g);
}

struct checkpointing {
    struct node *node;
    bool done;
    char text[200]; /* empty: it was made */
};

static void checkpointed(void *ctx, enum status st, const char *dir, const char *text)
{
    struct checkpointing *c = ctx;
    c->done = true;
    snprintf(c->text, sizeof c->text, "%s", st == ST_OK ? "" : text);
}

static void begin_checkpoint(void *ctx) { checkpoint_begin(((struct checkpointing *)ctx)->node, checkpointed, ctx); }

static void start_checkpoint(struct desk *d, unsigned node, struct checkpointing *c)
{
    *c = (struct checkpointing){.node = d->g.c->servers[node].node};
    world_call(world_loop(d->g.c->servers[node].machine, 0), begin_checkpoint, c);
}

/* refusal: a part of it; NULL: there is none. */
static void expect_end(struct desk *d, struct checkpointing *c, const char *refusal)
{
    world_run_while_not(d->g.w, &c->done, 30 * NS_PER_S);
    assert_true(c->done);
    if (refusal == NULL) assert_string_equal(c->text, "");
    else if (strstr(c->text, refusal) == NULL) fail_msg("no '%s' in '%s'", refusal, c->text);
}

static void expect_checkpoint(struct desk *d, unsigned node, const char *refusal)
{
    struct checkpointing c;
    start_checkpoint(d, node, &c);
    expect_end(d, &c, refusal);
}

/* None is made in which the value of a key might be neither with it nor in its parts. */
static void test_checkpoints(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    unsigned node = (leader_of(&d.g, PARTITION) + 1) % NODES;
    struct replica *behind = host_replica(host_of(&d.g, node), PARTITION);
    behind->apply.fetching = true; /* it applies nothing meanwhile */
    change(&d, "TABLE SALT default n AS counter PARTS 2");
    expect_checkpoint(&d, node, "has not applied the salting of a key");
    behind->apply.fetching = false;
    change(&d, "SET other 1");
    expect_checkpoint(&d, node, NULL);
    desk_expect(&d, node, "TABLE UNSALT default n", "OK");
    expect_checkpoint(&d, node, "being salted or unsalted");
    desk_run(&d, 3);
    expect_checkpoint(&d, node, NULL);
    rig_deinit(&d.g);
}

/* Until the first moment at which the key's value is about to move: its parts are sealed, and it is not. */
static void begin_salting(struct desk *d, const char *command, const char *key)
{
    desk_expect(d, 0, command, "OK");
    for (unsigned i = 0; i < 300 && parts_of(d, "default", key)->salt.state != SALT_SPREADING; i++)
        world_run(d->g.w, 10 * NS_PER_MS);
    world_run(d->g.w, 50 * NS_PER_MS);
    assert_int_equal(parts_of(d, "default", key)->salt.state, SALT_SPREADING);
}

/* The partition of the part that takes a counter's value. */
static uint64_t first_part(struct desk *d, const char *key)
{
    struct catalog_partition p;
    struct point at = point_of_slot(0);
    assert_true(catalog_partition_of(cluster_catalog(d->g.c), parts_of(d, "default", key)->rows, &at, &p));
    return p.id;
}

static void test_checkpoint_before_the_parts_have_the_value(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    begin_salting(&d, "TABLE SALT default n AS counter PARTS 2", "n");
    unsigned node = (leader_of(&d.g, first_part(&d, "n")) + 1) % NODES;
    struct replica *behind = host_replica(host_of(&d.g, node), first_part(&d, "n"));
    behind->apply.fetching = true;
    expect_checkpoint(&d, node, "being salted or unsalted");
    desk_run(&d, 3);
    expect_checkpoint(&d, node, "has not applied the salting of a key");
    rig_deinit(&d.g);
}

/* The key is whole when it begins and when it ends. */
static void test_checkpoint_across_two_moves(void **state)
{
    struct desk d;
    struct checkpointing c;
    desk_init(&d, 1, 1);
    unsigned meta = leader_of(&d.g, PARTITION_META), node = (meta + 1) % NODES;
    sim_disk_stall(d.g.c->servers[node].machine, 4 * NS_PER_S);
    start_checkpoint(&d, node, &c);
    desk_expect(&d, meta, "TABLE SALT default n AS counter PARTS 2\r\nTABLE UNSALT default n", "OK");
    expect_end(&d, &c, "being salted or unsalted");
    assert_null(parts_of(&d, "default", "n"));
    rig_deinit(&d.g);
}

/* ---- recovery ---- */

/* A node whose copy of the partition gets no entries from now on. */
static unsigned fall_behind(struct desk *d, uint64_t partition_id)
{
    unsigned node = (leader_of(&d->g, partition_id) + 1) % NODES;
    host_replica(host_of(&d->g, node), partition_id)->stopped = true;
    return node;
}

/* All nodes are lost but this one and `other`, and the cluster goes on with what they have. */
static void recover_with(struct desk *d, unsigned node, unsigned other, uint64_t behind_partition_id)
{
    struct recover_plan plan;
    char why[300] = "";
    d->g.c->options.beyond_budget = true;
    for (struct sim_server *s = d->g.c->servers; s < d->g.c->servers + d->g.c->count; s++) {
        if (s->index == node || s->index == other) continue;
        server_crash(s, SIM_POWER_LOSS);
        s->removal = REMOVAL_DONE;
        server_gone(s);
    }
    desk_run(d, 1);
    host_replica(host_of(&d->g, node), behind_partition_id)->stopped = false;
    desk_run(d, 5);
    if (!sim_recover(d->g.c, false, &plan, why, sizeof why)) fail_msg("%s", why);
    recover_plan_deinit(&plan);
    desk_run(d, 5);
}

static void recover_from(struct desk *d, unsigned node, uint64_t behind_partition_id)
{
    recover_with(d, node, node, behind_partition_id);
}

static void unsalt_at(struct desk *d, unsigned node, const char *key)
{
    char command[64];
    snprintf(command, sizeof command, "TABLE UNSALT default %s", key);
    desk_expect(d, node, command, "OK");
    desk_run(d, 2);
    assert_null(parts_of(d, "default", key));
}

/* The copy has the keys unsealed, with what they had before: also what could not be salted. */
static void test_recovery_without_the_seals(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "SET n 100\r\nSADD s a b c", "3");
    desk_expect(&d, 0, "HSET h f v\r\nEXPIRE h 1000", "1");
    desk_run(&d, 1);
    unsigned node = fall_behind(&d, PARTITION);
    change(&d, "DEL h\r\nTABLE SALT default h AS counter PARTS 2");
    change(&d, "TABLE SALT default n PARTS 2\r\nTABLE SALT default s PARTS 2");
    desk_expect(&d, 0, "DECRBY n 30\r\nSREM s a b", "2");
    desk_run(&d, 1);
    recover_from(&d, node, PARTITION);
    desk_expect(&d, node, "INCR n\r\nGET n", "71");
    unsalt_at(&d, node, "n");
    expect_all(&d, node, "GET n", "71");
    desk_expect(&d, node, "WATCH s", "ERR not executed: a key is salted");
    unsalt_at(&d, node, "s");
    expect_all(&d, node, "SMEMBERS s", "c");
    unsalt_at(&d, node, "h");
    expect_all(&d, node, "EXISTS h", "0");
    rig_deinit(&d.g);
}

static void test_recovery_while_unsalting(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "SADD s a b c", "3");
    desk_run(&d, 1);
    unsigned node = fall_behind(&d, PARTITION);
    change(&d, "TABLE SALT default s PARTS 2");
    desk_expect(&d, 0, "SREM s a b\r\nTABLE UNSALT default s", "OK");
    world_run(d.g.w, 100 * NS_PER_MS);
    recover_from(&d, node, PARTITION);
    assert_null(parts_of(&d, "default", "s"));
    expect_all(&d, node, "SMEMBERS s", "c");
    rig_deinit(&d.g);
}

/* The key still has what the part's copy lacks. */
static void test_recovery_without_the_value_in_a_part(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "SET n 100", "OK");
    begin_salting(&d, "TABLE SALT default n PARTS 2", "n");
    unsigned node = fall_behind(&d, first_part(&d, "n"));
    desk_run(&d, 2);
    recover_from(&d, node, first_part(&d, "n"));
    desk_expect(&d, node, "INCR n\r\nGET n", "101");
    unsalt_at(&d, node, "n");
    expect_all(&d, node, "GET n", "101");
    rig_deinit(&d.g);
}

static void test_recovery_while_salting(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "SET n 100", "OK");
    begin_salting(&d, "TABLE SALT default n PARTS 2", "n");
    recover_from(&d, 0, PARTITION);
    assert_null(parts_of(&d, "default", "n"));
    assert_string_equal(desk_table(&d, "default")->refused, "the key \"n\" was not salted: a recovery came between");
    expect_all(&d, 0, "INCR n", "101");
    rig_deinit(&d.g);
}

/* How many of the key's partition and the two of its parts are on the node. */
static unsigned held_by(struct desk *d, unsigned node, uint64_t part)
{
    struct host *h = host_of(&d->g, node);
    struct catalog_partition p;
    struct point at = point_of_slot(key_slot(BYTES_LIT("s")));
    assert_true(catalog_partition_of(cluster_catalog(d->g.c), TABLE_DEFAULT, &at, &p));
    return (host_replica(h, p.id) != NULL) + (host_replica(h, part) != NULL) + (host_replica(h, part + 1) != NULL);
}

static void step_down(void *ctx)
{
    struct replica *r = ctx;
    raft_step_down(r->raft, host_now(r->host), "a test says so");
    host_wake(r);
}

/* Of four nodes two are left, with the only copies of the key and its parts, and one of meta. False: the copies lie otherwise. */
static bool recovers_the_catalog_alone(uint64_t seed)
{
    struct desk d;
    unsigned other = 0;
    desk_init_with(&d, seed, (struct sim_cluster_options){.nodes = 4, .partitions = 4});
    change(&d, "TABLE ALTER default replicas 1");
    unsigned voter = leader_of(&d.g, PARTITION_META);
    struct replica *meta = host_replica(host_of(&d.g, voter), PARTITION_META);
    while (host_replica(host_of(&d.g, other), PARTITION_META) != NULL) other++;
    desk_expect(&d, voter, "SADD s a b c\r\nTABLE SALT default s PARTS 2", "OK");
    uint64_t part = first_part(&d, "s");
    while (parts_of(&d, "default", "s")->salt.state == SALT_PREPARING &&
           held_by(&d, voter, part) + held_by(&d, other, part) != 3)
        world_run(d.g.w, NS_PER_MS / 10);
    bool fits = parts_of(&d, "default", "s")->salt.state == SALT_PREPARING;
    if (fits) {
        world_call(world_loop(d.g.c->servers[voter].machine, 0), step_down, meta);
        world_run(d.g.w, NS_PER_MS / 10);
        meta->stopped = true;
        desk_run(&d, 4);
        assert_int_equal(parts_of(&d, "default", "s")->salt.state, SALT_SALTED);
        expect_all(&d, voter, "SREM s a b", "2");
        recover_with(&d, voter, other, PARTITION_META);
        unsalt_at(&d, voter, "s");
        expect_all(&d, voter, "SMEMBERS s", "c");
    }
    rig_deinit(&d.g);
    return fits;
}

/* The catalog's copy has the parts for unprepared, and they have served since. */
static void test_recovery_of_a_catalog_that_is_behind(void **state)
{
    for (uint64_t seed = 1; !recovers_the_catalog_alone(seed); seed++) assert_true(seed < 100);
}

/* A checkpoint tells by a count whether a copy has its seals, and that is only a bound. */
static void test_restore_wants_repairs(void **state)
{
    struct desk d;
    struct checkpoint_list list;
    struct restore_report report;
    struct catalog *restored;
    struct error err = {0};
    char from[100];
    desk_init(&d, 1, 1);
    change(&d, "TABLE SALT default n AS counter PARTS 2");
    expect_checkpoint(&d, 0, NULL);
    uint32_t id = parts_of(&d, "default", "n")->id;
    struct env *env = world_env(d.g.c->servers[0].machine);
    world_enter(d.g.c->servers[0].machine);
    assert_int_equal(checkpoint_find(env, "/data", &list, &err), ST_OK);
    snprintf(from, sizeof from, "/data/checkpoints/%s", list.names[0]);
    if (checkpoint_restore(env, from, "/restored", REFUSE_LARGE_FILES, &report, &err) != ST_OK)
        fail_msg("%s", err.text);
    assert_int_equal(control_load(env, "/restored", &restored, &err), ST_OK);
    assert_int_equal(catalog_table(restored, id)->salt.repairs, SALT_REFILL | SALT_RESEAL);
    catalog_unref(restored);
    world_leave(d.g.w);
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_counter),
                                       cmocka_unit_test(test_refusals_leave_the_key),
                                       cmocka_unit_test(test_wrong_types),
                                       cmocka_unit_test(test_set_in_a_range_table),
                                       cmocka_unit_test(test_stream),
                                       cmocka_unit_test(test_readers_stay_blocked),
                                       cmocka_unit_test(test_clients_only_wait),
                                       cmocka_unit_test(test_changes_of_the_key),
                                       cmocka_unit_test(test_scan_by_type),
                                       cmocka_unit_test(test_pipeline_keeps_its_order),
                                       cmocka_unit_test(test_checkpoints),
                                       cmocka_unit_test(test_checkpoint_before_the_parts_have_the_value),
                                       cmocka_unit_test(test_checkpoint_across_two_moves),
                                       cmocka_unit_test(test_recovery_without_the_seals),
                                       cmocka_unit_test(test_recovery_while_unsalting),
                                       cmocka_unit_test(test_recovery_without_the_value_in_a_part),
                                       cmocka_unit_test(test_recovery_while_salting),
                                       cmocka_unit_test(test_recovery_of_a_catalog_that_is_behind),
                                       cmocka_unit_test(test_restore_wants_repairs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
