/* topic_files_test.c - large batches, which are stored beside their rows: each replica writes them once, and under faults none is lost
 * and none leaks. With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/chunk/fragment_store.h"
#include "blob/service_internal.h"
#include "model/catalog/catalog.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/scenario/scenario.h"
#include "sim/workload/kafka_client.h"
#include "sim/workload/topics.h"
#include "topic/topic_log.h"

#define NAME    BYTES_LIT("events")
#define F(name) (1u << FAULT_##name)

enum { REPLICAS = 3, HUNT_SEEDS = 20 };

#ifdef CAIRN_MUTATIONS
static uint64_t seed_count = 10; /* that build is for the full tier */
#else
static uint64_t seed_count = 1;
#endif

static struct fragment_store_stats stored(const struct rig *g)
{
    struct fragment_store_stats sum = {0}, one;
    for (const struct sim_server *s = g->c->servers; s < g->c->servers + g->c->count; s++) {
        if (s->gone || s->node == NULL || s->node->shards[0].blobs->store == NULL) continue;
        fragment_store_stats(s->node->shards[0].blobs->store, &one);
        sum.fragments += one.fragments;
        sum.volume_bytes += one.volume_bytes;
    }
    return sum;
}

/* ---- the count ---- */

enum { FLOOD_BATCHES = 16, FLOOD_BYTES = 1000000 };

static struct kafka_client flooder;
static uint64_t written_before;
static bool has_flooded;

static void flood(void *ctx)
{
    struct record_batch batch = {.producer_id = -1, .count = 1};
    struct buf value = {0}, records = {0}, encoded = {0};
    while (value.n < FLOOD_BYTES) buf_put_u64(&value, rng_below(flooder.rng, UINT64_MAX));
    topic_record_encode(&(struct topic_record){.value = buf_view(&value)}, &batch, &records);
    batch.records = buf_view(&records);
    record_batch_encode(&batch, &encoded);
    while (!kafka_client_create_topic(&flooder, NAME, 1, false)) continue;
    for (int i = 0; i <= FLOOD_BATCHES; i++) {
        if (i == 1) written_before = world_counters(flooder.world)->bytes_written; /* the tables exist now */
        const struct kafka_partition *answer = kafka_client_call_on(
            &flooder, (struct kafka_message){KAFKA_PRODUCE, .acks = -1}, NAME,
            (struct kafka_partition){.records = buf_view(&encoded)}, 3, KAFKA_PATIENCE_NS);
        ASSERT(answer != NULL && answer->error == KAFKA_OK && answer->offset == i);
    }
    kafka_client_deinit(&flooder);
    buf_deinit(&value);
    buf_deinit(&records);
    buf_deinit(&encoded);
    has_flooded = true;
}

static void flooder_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    flooder.loop = loops[0];
    fiber_start(fiber_pool_new(loops[0]), flood, NULL);
}

static void test_each_replica_writes_a_byte_once(void **state)
{
    static struct rng rng;
    struct rig g = {.w = world_new(1)};
    g.c = sim_cluster_new(g.w, &(struct sim_cluster_options){.nodes = REPLICAS, .shards = 2, .partitions = 1});
    world_run(g.w, 5 * NS_PER_S);
    rng_init(&rng, 1);
    flooder = (struct kafka_client){g.w, g.c, &rng};
    world_start(world_node_new(g.w, "10.9.0.2"), 1, flooder_main, NULL);
    while (!has_flooded) world_run(g.w, NS_PER_S);
    world_run(g.w, 10 * NS_PER_S);
    double factor = (double)(world_counters(g.w)->bytes_written - written_before) /
                    (REPLICAS * FLOOD_BATCHES * FLOOD_BYTES);
    printf("a replica has written %.3f bytes for each byte\n", factor);
    assert_true(factor >= 1 && factor <= 1.3);
    sim_cluster_free(g.c);
    world_free(g.w);
}

/* ---- faults ---- */

/* Batches of up to two records stay in their rows, and the largest have two chunks. */
static const struct blob_limits small_limits = {.inline_bytes = 75,
                                                .chunk_bytes = 500,
                                                .volume_bytes = 64 << 10,
                                                .free_after_ns = 2 * NS_PER_S,
                                                .upload_expiry_ns = 6 * NS_PER_S,
                                                .pause_ns = NS_PER_S,
                                                .scrub_pause_ns = 20 * NS_PER_S};

static struct sim_topics topics;
static uint64_t named_chunks;
static struct error unreadable;

static bool count_chunks(void *ctx, const struct stored_batch *batch)
{
    if (batch->is_attached) named_chunks += (batch->batch.records.n - 1) / small_limits.chunk_bytes + 1;
    return true;
}

static void read_all(struct data_session *s, struct error *err)
{
    struct topic topic;
    struct topic_head head;
    MUST(topic_open(s, NAME, MAY_READ, &topic, err));
    named_chunks = 0;
    for (struct topic_log log = {s, &topic}; log.partition < topic.partition_count; log.partition++) {
        MUST(topic_log_head(&log, &head, err));
        if (topic_log_read(&log, head.start, head.end, count_chunks, NULL, err) != ST_OK) unreadable = *err;
    }
}

static void delete_older_half(struct data_session *s, struct error *err)
{
    struct topic topic;
    MUST(topic_open(s, NAME, MAY_READ, &topic, err));
    for (struct topic_log log = {s, &topic}; log.partition < topic.partition_count; log.partition++)
        MUST(topic_log_delete_before(&log, &(int64_t){topics.partitions[log.partition].acknowledged / 2}, err));
}

static void delete_topic(struct data_session *s, struct error *err) { MUST(topic_delete(s, NAME, 0, err)); }

/* Returns what is wrong, or NULL. */
static const char *audit(struct rig *g)
{
    scenario_act(g->c, read_all);
    if (unreadable.status != ST_OK) return unreadable.text;
    for (int i = 0; i < 200 && stored(g).fragments != REPLICAS * named_chunks; i++) world_run(g->w, NS_PER_S);
    printf("%d fragments of %d chunks. ", (int)stored(g).fragments, (int)named_chunks);
    return stored(g).fragments == REPLICAS * named_chunks ? NULL : "the fragments are not those that the rows name";
}

static const char *check_freeing(struct rig *g)
{
    const char *finding = audit(g);
    if (finding != NULL) return finding;
    if (named_chunks == 0) return "no batch was attached";
    scenario_act(g->c, delete_older_half);
    finding = audit(g);
    if (finding == NULL) finding = audit(g); /* the rest is still there */
    if (finding != NULL) return finding;
    scenario_act(g->c, delete_topic);
    for (int i = 0; i < 200 && stored(g).volume_bytes != 0; i++) world_run(g->w, NS_PER_S);
    return stored(g).volume_bytes != 0 ? "a deleted topic has left volumes" : sim_cluster_finding(g->c);
}

/* So that a ticket and its chunk rows lie in different Raft groups. */
static void split_internal_tables(struct rig *g)
{
    const struct catalog *catalog = cluster_catalog(g->c);
    struct catalog_partition partition;
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++)
        for (struct catalog_at at = {0}; catalog_each_of(catalog, catalog->tables[i].id, &at, &partition);)
            if (definition_is_internal(&catalog->tables[i].is)) admin_split_middle(g->c, partition.id);
}

static bool holds(uint64_t seed)
{
    const uint32_t faults = F(KILL) | F(POWER) | F(POWER_ALL) | F(CUT_BOTH) | F(CUT_ONE_WAY) | F(ISOLATE) | F(RESET) |
                            F(PAUSE) | F(DISK_STALL) | F(DISK_FULL) | F(SYNC_ERROR) | F(STOP) | F(ADD_NODE) |
                            F(FRAME_DROP) | F(FRAME_REPEAT) | F(FRAME_DELAY) | F(SPLIT) | F(MERGE);
    struct sim_cluster_options options = {.nodes = seed % 3 == 0 ? 5 : 3,
                                          .shards = 1 + seed % 2,
                                          .partitions = 1,
                                          .fault_every_ns = 3 * NS_PER_S,
                                          .faults = faults};
    struct rig g = {.w = world_new(seed)};
    g.c = sim_cluster_new(g.w, &options);
    g.c->base.files = small_limits;
    unreadable = (struct error){0};
    world_run(g.w, 5 * NS_PER_S);
    sim_topics_start(&topics, g.w, g.c, seed);
    for (int round = 0; round < 2; round++) {
        world_run(g.w, 3 * NS_PER_S);
        split_internal_tables(&g);
    }
    sim_cluster_disturb(g.c, true);
    world_run(g.w, 30 * NS_PER_S);
    sim_cluster_heal(g.c);
    topics.stops_producing = true;
    for (int i = 0; i < 120 && !(sim_topics_drained(&topics) && sim_cluster_ready(g.c)); i++) world_run(g.w, NS_PER_S);
    topics.stops = true;
    bool is_drained = sim_topics_drained(&topics);
    while (topics.clients_left != 0) world_run(g.w, NS_PER_S);
    world_run(g.w, 5 * NS_PER_S);
    printf("seed %d: ", (int)seed);
    const char *finding = topics.finding[0] != 0 ? topics.finding : check_freeing(&g);
    if (finding == NULL && !is_drained) finding = "the group has not consumed exactly what was acknowledged";
    printf("%s\n", finding != NULL ? finding : "");
    fflush(stdout);
    sim_cluster_free(g.c);
    world_free(g.w);
    return finding == NULL;
}

static void test_no_bytes_are_lost_or_leak(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) assert_true(holds(seed));
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"row_commits_before_its_bytes", "attachment_never_released"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        bool found = false;
        printf("planted: %s\n", bugs[i]);
        mutation_set(bugs[i]);
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && !found; seed++) found = !holds(seed);
        mutation_set(NULL);
        assert_true(found);
    }
}
#endif

/* The optional arguments are the number of seeds, and a pattern for the names of tests. */
int main(int argc, char **argv)
{
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    if (argc > 2) cmocka_set_test_filter(argv[2]);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_replica_writes_a_byte_once),
        cmocka_unit_test(test_no_bytes_are_lost_or_leak),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
