/* topic_spread_test.c - the partitions of topics are led evenly, with default settings, and Metadata names their leaders.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/data_node.h"
#include "sim/scenario/protocols_test_util.h"
#include "topic/topic_log.h"

enum { NODES = 9, SETTLE_S = 90 };

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct scripted_client sql, kafka;
    unsigned topic_count;
} now;

static void machine_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count) {}

static void start_cluster(void)
{
    memset(&now, 0, sizeof now);
    now.world = world_new(1);
    now.cluster = sim_cluster_new(now.world,
                                  &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1});
    struct sim_node *machine = world_node_new(now.world, "10.9.0.1");
    world_start(machine, 1, machine_main, NULL);
    now.sql = (struct scripted_client){machine, sim_cluster_addresses(now.cluster)[1], SQL, "cairn"};
    now.kafka = (struct scripted_client){machine, sim_cluster_addresses(now.cluster)[2], KAFKA};
    world_run(now.world, 10 * NS_PER_S);
}

static void stop_cluster(void)
{
    assert_null(sim_cluster_finding(now.cluster));
    sim_cluster_free(now.cluster);
    world_free(now.world);
}

static void create_topics(unsigned count, unsigned partitions)
{
    char text[80];
    snprintf(text, sizeof text, "SELECT cairn.create_topic('topic#', %u)", partitions);
    for (unsigned i = 0; i < count; i++) {
        now.sql.number = now.topic_count++;
        scripted_run(&now.sql, text);
    }
}

static struct gate_map map_of_topics(void)
{
    const struct shard *shard = &now.cluster->servers[0].node->shards[0];
    struct gate_map map;
    uint32_t table;
    assert_int_equal(data_internal_table_find(shard->data, TOPIC_TABLE, &table), ST_OK);
    gate_map(shard->gate, table, &map);
    return map;
}

static uint64_t raft_leader(uint64_t topic_id, uint32_t partition)
{
    struct point head = {.slot = SLOT_ORDERED, .n = 14, .unit = {TOPIC_ROW_LOG, [13] = 'h'}};
    put_be64(head.unit + 1, topic_id);
    put_be32(head.unit + 9, partition);
    const struct gate_partition *p = map_of_topics().partitions;
    while (!point_in(&head, &p->lo, &p->hi)) p++;
    return p->leader_node;
}

struct leaders {
    unsigned of_node[NODES + 1], nodes, least, most;
    unsigned elsewhere; /* partitions whose Raft group has another leader */
};

static struct leaders named_leaders(void)
{
    struct leaders leaders = {.least = UINT32_MAX};
    if (now.kafka.stream == NULL) scripted_reconnect(&now.kafka);
    for (unsigned i = 0; i < now.topic_count; i++) {
        struct arena arena = {0};
        char name[20];
        snprintf(name, sizeof name, "topic%u", i);
        struct kafka_topic asked = {bytes_str(name)};
        struct kafka_message response = now.kafka.asked = (struct kafka_message){KAFKA_METADATA, 12};
        struct buf request = {0};
        kafka_request_encode(&(struct kafka_message){KAFKA_METADATA, 12, .topics = {&asked, 1}}, &request);
        now.kafka.request = request;
        now.kafka.reply_bytes = 0;
        world_call(world_loop(now.kafka.machine, 0), scripted_write, &now.kafka);
        while (judge_kafka(&now.kafka, bytes_of(now.kafka.reply, now.kafka.reply_bytes)) == INCOMPLETE)
            assert_true(scripted_wait(&now.kafka));
        buf_deinit(&request);
        now.kafka.request = (struct buf){0};
        assert_true(kafka_response_decode(&arena, bytes_of(now.kafka.reply + 4, now.kafka.reply_bytes - 4), &response));
        const struct kafka_topic *topic = response.topics.items;
        KAFKA_EACH (kafka_partition, partition, topic->partitions) {
            assert_in_range(partition->leader, 1, NODES);
            leaders.of_node[partition->leader]++;
            leaders.elsewhere += raft_leader(topic->id.high, (uint32_t)partition->index) != (uint64_t)partition->leader;
        }
        arena_deinit(&arena);
    }
    for (unsigned node = 1; node <= NODES; node++) {
        if (leaders.of_node[node] == 0) continue;
        leaders.nodes++;
        leaders.least = MIN(leaders.least, leaders.of_node[node]);
        leaders.most = MAX(leaders.most, leaders.of_node[node]);
    }
    return leaders;
}

/* Meanwhile, transactions write records. */
static struct leaders settle(size_t groups)
{
    for (unsigned seconds = 0; seconds < SETTLE_S; seconds++) {
        struct leaders leaders = named_leaders();
        if (leaders.elsewhere == 0 && map_of_topics().partition_count == groups) {
            printf("%u nodes lead %u to %u partitions after %u s\n", leaders.nodes, leaders.least, leaders.most,
                   seconds);
            return leaders;
        }
        now.sql.number = seconds % now.topic_count;
        scripted_run(&now.sql, "SELECT cairn.produce('topic#', n::text::bytea, 'v') FROM generate_series(1, 3) n");
        world_run(now.world, NS_PER_S);
    }
    fail_msg("%zu Raft groups, and %u partitions led elsewhere", map_of_topics().partition_count,
             named_leaders().elsewhere);
    return (struct leaders){0};
}

static void assert_even(struct leaders leaders, unsigned nodes, unsigned each)
{
    assert_int_equal(leaders.nodes, nodes);
    assert_int_equal(leaders.least, each);
    assert_int_equal(leaders.most, each);
}

static uint64_t hash_of_groups(void)
{
    struct gate_map map = map_of_topics();
    uint64_t sum = 0;
    for (size_t i = 1; i < map.partition_count; i++)
        sum += hash_u64(map.partitions[i].partition_id << 16 | map.partitions[i].leader_node);
    return sum;
}

static void test_one_wide_topic(void **state)
{
    start_cluster();
    create_topics(1, 72);

    assert_even(named_leaders(), NODES, 8); /* before any split */
    assert_even(settle(NODES + 1), NODES, 8);
    uint64_t settled = hash_of_groups();
    world_run(now.world, 20 * NS_PER_S);
    assert_int_equal(hash_of_groups(), settled);
    assert_int_equal(named_leaders().elsewhere, 0);
    stop_cluster();
}

static void test_runs_follow_the_topics_and_the_nodes(void **state)
{
    start_cluster();
    create_topics(3, 3);
    world_run(now.world, 6 * NS_PER_S);
    assert_even(settle(1), 1, 9);
    create_topics(9, 3);
    assert_even(settle(NODES + 1), NODES, 4);
    create_topics(1, 36);
    assert_even(settle(NODES + 1), NODES, 8);
    while (!admin_drain_node(now.cluster, 5, false)) world_run(now.world, 100 * NS_PER_MS);
    world_run(now.world, 3 * NS_PER_S);
    struct leaders drained = settle(NODES);
    assert_even(drained, NODES - 1, 9);
    assert_int_equal(drained.of_node[5], 0);
    stop_cluster();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_one_wide_topic),
                                       cmocka_unit_test(test_runs_follow_the_topics_and_the_nodes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
