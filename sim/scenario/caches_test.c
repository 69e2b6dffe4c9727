/* caches_test.c - client tracking: the exact messages of testdata/tracking.txt, its bounds, and the scenario of caches.c.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/caches.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/mutation.h"
#include "base/tier_test_util.h"
#include "sim/cluster_internal.h"
#include "sim/world/net.h"

#define NEVER    (UINT64_C(1) << 44)
#define NAMES    "abrw" /* of the connections; the last is at another node */
#define DROP_ALL ">2 $10 invalidate _"

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct env_loop *loop;
    struct line {
        struct env_stream *stream;
        char heard[1000]; /* with a blank for each CR LF */
    } lines[4];
    const char *to_send;
} bed;
static uint64_t bed_seed = 1;

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct line *line = ctx;
    size_t n = strlen(line->heard);
    for (size_t i = 0; i < data.n && n + 1 < sizeof line->heard; i++)
        if (data.p[i] != '\r') line->heard[n++] = (char)(data.p[i] == '\n' ? ' ' : data.p[i]);
    line->heard[n] = 0;
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text) {}
static void on_connected(struct env_stream *s, void *ctx, enum status st) { ASSERT(st == ST_OK); }

static void connect_all(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    bed.loop = loops[0];
    for (size_t i = 0; i < ARRAY_COUNT(bed.lines); i++)
        bed.lines[i].stream = env_connect(bed.loop, bed.cluster->servers[NAMES[i] == 'w' ? 0 : 1].address, &events,
                                          &bed.lines[i], on_connected);
}

static void send_commands(void *line)
{
    struct buf text = {0};
    for (const char *p = bed.to_send; *p != 0; p++) buf_put_u8(&text, *p == ';' ? '\n' : (uint8_t)*p);
    buf_put_u8(&text, '\n');
    env_stream_write(((struct line *)line)->stream, buf_view(&text));
    buf_deinit(&text);
}

/* Sends commands, which semicolons separate, and returns what all connections have heard after so long. */
static const char *say(char name, const char *commands, uint64_t ms)
{
    static char heard[4100];
    int n = 0;
    bed.to_send = commands;
    world_call(bed.loop, send_commands, &bed.lines[strchr(NAMES, name) - NAMES]);
    world_run(bed.world, ms * NS_PER_MS);
    for (size_t i = 0; i < ARRAY_COUNT(bed.lines); i++) {
        if (bed.lines[i].heard[0] != 0)
            n += snprintf(heard + n, sizeof heard - (size_t)n, "[%c] %s", NAMES[i], bed.lines[i].heard);
        bed.lines[i].heard[0] = 0;
    }
    heard[MAX(n, 1) - 1] = 0;
    return heard;
}

static int start(void **state)
{
    memset(&bed, 0, sizeof bed);
    bed.world = world_new(bed_seed);
    bed.cluster = sim_cluster_new(bed.world, &(struct sim_cluster_options){.nodes = 3,
                                                                           .shards = 2,
                                                                           .partitions = 2,
                                                                           .ordered_pipelines = true,
                                                                           .split_keys = NEVER,
                                                                           .split_load = NEVER,
                                                                           .split_bytes = NEVER,
                                                                           .merge_after_ns = NEVER});
    world_run(bed.world, 60 * NS_PER_S); /* until the leaders have spread */
    world_start(world_node_new(bed.world, "10.9.0.1"), 1, connect_all, NULL);
    world_run(bed.world, NS_PER_S);
    say('a', "HELLO 3", 100);
    say('b', "HELLO 3", 100);
    return 0;
}

static int stop(void **state)
{
    sim_cluster_free(bed.cluster);
    world_free(bed.world);
    return 0;
}

static void test_the_messages_are_those_of_redis(void **state)
{
    char text[1000], line[1100], id[32];
    unsigned wrong = 0;
    FILE *file = fopen("testdata/tracking.txt", "r");
    assert_non_null(file);
    snprintf(id, sizeof id, "%s", say('r', "CLIENT ID", 100) + strlen("[r] :"));
    while (fgets(text, sizeof text, file) != NULL) {
        text[strcspn(text, "\n")] = 0;
        if (text[0] == '#' || text[0] == 0) continue;
        char *mark = strchr(text, '@');
        if (mark != NULL) *mark = 0;
        snprintf(line, sizeof line, "%s%s%s", text, mark != NULL ? id : "", mark != NULL ? mark + 1 : "");
        char *expected = strstr(line, " =>");
        *expected = 0;
        expected += 3 + (expected[3] == ' ');
        const char *heard = say(line[0], line + 2, strstr(line, " PX ") != NULL ? 3000 : 500);
        if (strcmp(heard, expected) == 0) continue;
        print_error("%s\n  expected %s\n  heard    %s\n", line, expected, heard);
        wrong++;
    }
    fclose(file);
    assert_int_equal(wrong, 0);
}

static uint64_t awaits_of_all_nodes(void)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < 6; i++) {
        struct gate_stats stats;
        gate_stats(bed.cluster->servers[i / 2].node->shards[i % 2].gate, &stats);
        sum += stats.awaiting;
    }
    return sum;
}

static void test_an_idle_cache_stays_and_its_feed_ends_with_it(void **state)
{
    uint64_t before = awaits_of_all_nodes();
    assert_string_equal(say('a', "CLIENT TRACKING ON;GET k", 30000), "[a] +OK _");
    assert_true(awaits_of_all_nodes() > before);
    say('a', "RESET", 10000);
    assert_int_equal(awaits_of_all_nodes(), before);
}

static void test_a_node_that_is_cut_off_drops_its_caches(void **state)
{
    assert_string_equal(say('a', "CLIENT TRACKING ON;GET k", 500), "[a] +OK _");
    net_cut_both(bed.cluster->servers[1].machine, bed.cluster->servers[0].machine);
    net_cut_both(bed.cluster->servers[1].machine, bed.cluster->servers[2].machine);
    assert_string_equal(say('a', "PING", 5000), "[a] +PONG " DROP_ALL);
}

static void test_a_writer_hears_of_its_write_with_the_reply(void **state)
{
    net_options(bed.world)->split_one_in = 0; /* what the node writes at once also arrives at once */
    say('a', "CLIENT TRACKING ON", 500);
    for (int i = 0; i < 10; i++) {
        say('a', "MGET a b", 500);
        const char *heard = say('a', "MSET a 1 b 1", 1);
        for (int ms = 0; ms < 1000 && heard[0] == 0; ms++) heard = say('w', "", 1);
        /* The keys' partitions report in any order. */
        if (strcmp(heard, "[a] +OK >2 $10 invalidate *1 $1 b >2 $10 invalidate *1 $1 a") != 0)
            assert_string_equal(heard, "[a] +OK >2 $10 invalidate *1 $1 a >2 $10 invalidate *1 $1 b");
        say('w', "", 500);
    }
}

static void test_what_overflows_is_invalidated(void **state)
{
    say('a', "CLIENT TRACKING ON;GET k", 500);
    assert_string_equal(
        say('w', "EVAL \"for i = 1, 1500 do redis.call('SET', '{t}' .. i .. string.rep('x', 1000), 1) end\" 0", 20000),
        "[a] " DROP_ALL " [w] $-1");
    struct buf reads = {0};
    say('a', "GET k;CLIENT REPLY OFF", 500);
    for (int i = 0; i < 600; i++) buf_printf(&reads, "GET %060000d;", i);
    buf_put_u8(&reads, 0);
    assert_non_null(strstr(say('a', (char *)reads.p, 20000), "[a] >2 $10 invalidate *1 $1 k >2"));
    buf_deinit(&reads);
}

static void test_a_limit_on_keys_invalidates_the_oldest(void **state)
{
    say('a', "CLIENT TRACKING ON;MGET x y z", 500);
    assert_string_equal(say('b', "CONFIG SET tracking-table-max-keys 2", 500), "[a] >2 $10 invalidate *1 $1 x [b] +OK");
    assert_non_null(strstr(say('a', "GET k", 500), "invalidate *1 $1 y"));
    assert_string_equal(say('w', "SET k 1", 500), "[a] >2 $10 invalidate *1 $1 k [w] +OK");
}

static void test_tables_that_change_or_have_no_leader(void **state)
{
    static const char *const changes[] = {"FLUSHDB", "TABLE REPARTITION t PARTITIONS 3", "SELECT 0;TABLE DROP t FORCE"};
    say('w', "TABLE CREATE t PARTITIONS 1;TABLE CREATE m REPLICATION multi;TABLE SALT default n AS counter;TABLE USE t",
        30000);
    assert_non_null(strstr(say('b', "TABLE USE m;CLIENT TRACKING ON", 500), "do not have CLIENT TRACKING"));
    assert_string_equal(say('a', "CLIENT TRACKING ON;GET n", 500), "[a] +OK _ >2 $10 invalidate *1 $1 n");
    assert_string_equal(say('a', "TABLE USE m;GET k", 500), "[a] +OK _ >2 $10 invalidate *1 $1 k");
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        say('a', "TABLE USE t;GET k;GET other", 500);
        assert_string_equal(say('w', "SET k 1", 500), "[a] >2 $10 invalidate *1 $1 k [w] +OK");
        assert_non_null(strstr(say('w', changes[i], 30000), "[a] " DROP_ALL));
    }
}

static void test_no_stale_value_stays_cached_under_faults(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 15); seed++) {
        struct scenario_result result = scenario_run(caches_under_faults, seed, 20);
        assert_string_equal(result.finding, "");
        assert_true(result.checked > 100);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"deleted_key_not_listed", "lost_list_not_told", "feed_ignores_split",
                                       "invalidation_overtakes_reply", "tracked_read_on_follower"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        struct scenario_result result = {0};
        mutation_set(bugs[i]);
        for (uint64_t seed = 1; seed <= 100 && result.finding[0] == 0; seed++)
            result = scenario_run(caches_under_faults, seed, 20);
        mutation_set(NULL);
        assert_non_null(strstr(result.finding, "a stale value stays cached"));
    }
}
#endif

/* The optional argument is the seed of the scripted tests. */
int main(int argc, char **argv)
{
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &bed_seed)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_messages_are_those_of_redis, start, stop),
        cmocka_unit_test_setup_teardown(test_an_idle_cache_stays_and_its_feed_ends_with_it, start, stop),
        cmocka_unit_test_setup_teardown(test_a_node_that_is_cut_off_drops_its_caches, start, stop),
        cmocka_unit_test_setup_teardown(test_a_writer_hears_of_its_write_with_the_reply, start, stop),
        cmocka_unit_test_setup_teardown(test_what_overflows_is_invalidated, start, stop),
        cmocka_unit_test_setup_teardown(test_a_limit_on_keys_invalidates_the_oldest, start, stop),
        cmocka_unit_test_setup_teardown(test_tables_that_change_or_have_no_leader, start, stop),
        cmocka_unit_test(test_no_stale_value_stays_cached_under_faults),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
