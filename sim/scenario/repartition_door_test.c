/* repartition_door_test.c - transactions, pipelines and readers that begin before their table changes its strategy, and go on after.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <stdlib.h>

#include "sim/scenario/console_test_util.h"
#include "sim/scenario/talk_test_util.h"

static void begin(struct desk *d)
{
    desk_init(d, 1, 1);
    desk_expect(d, 0, "TABLE CREATE t\r\nTABLE USE t", "OK");
}

static void to_range(struct desk *d)
{
    desk_expect(d, 1, "TABLE REPARTITION t PARTITIONING range TOGETHER until:}", "OK");
    desk_run(d, 10);
    assert_true(place_ordered(catalog_table_named(cluster_catalog(d->g.c), PROJECT_DEFAULT, BYTES_LIT("t"))->is.by));
}

static void test_keys_that_stay_together(void **state)
{
    struct desk d;
    begin(&d);
    desk_expect(&d, 0, "MULTI\r\nINCR {k}a", "QUEUED");
    to_range(&d);
    desk_expect(&d, 0, "INCR {k}b\r\nEXEC", "1 1");
    rig_deinit(&d.g);
}

static void test_keys_that_come_apart(void **state)
{
    struct desk d;
    begin(&d);
    desk_expect(&d, 0, "MULTI\r\nINCR a{k}", "QUEUED");
    desk_expect(&d, 0, "INCR b{k}", "QUEUED");
    to_range(&d);
    desk_expect(&d, 0, "EXEC", "CROSSSLOT");
    desk_expect(&d, 0, "DBSIZE", "0");
    rig_deinit(&d.g);
}

/* The first WATCH says which partitions the versions are of. */
static void test_watch_before_and_after(void **state)
{
    struct desk d;
    begin(&d);
    desk_expect(&d, 0, "WATCH {k}a", "OK");
    to_range(&d);
    desk_expect(&d, 0, "WATCH {k}b", "OK");
    desk_expect(&d, 0, "MULTI\r\nINCR {k}a", "QUEUED");
    desk_expect(&d, 0, "EXEC\r\nEXISTS {k}a", "0");
    assert_null(strstr(d.at[0].replies[0], "CROSSSLOT"));
    rig_deinit(&d.g);
}

/* A client at each node sends the command twice a millisecond, without waiting, while the table is repartitioned. `is_next` sees each
 * line of its replies. */
static bool pipelines_go_on(struct desk *d, const char *repartition, const char *command,
                            bool (*is_next)(const char *line, unsigned *count))
{
    struct talk talks[NODES + 1] = {0};
    unsigned sent = 0, counts[NODES] = {0}, after = 0;
    uint32_t rows = desk_table(d, "t")->rows;
    bool good = true;
    for (unsigned i = 0; i < NODES; i++) talks[i].address = d->g.c->servers[i].address;
    world_start(world_node_new(d->g.w, "pipelines"), 1, talk_main, talks);
    desk_run(d, 1);
    for (unsigned i = 0; i < NODES; i++) {
        assert_string_equal(ask(d->g.w, &talks[i], "TABLE USE t", 0), "+OK\r\n");
        talks[i].answer[0] = 0;
        snprintf(talks[i].ask, sizeof talks[i].ask, command, i);
    }
    console_send(&d->at[1], repartition, 1);
    for (; after < 1000; after += desk_table(d, "t")->rows != rows) {
        assert_true(sent < 60000);
        sent += after < 200;
        for (unsigned i = 0; i < NODES && after < 200; i++) world_call(talks[i].loop, send, &talks[i]);
        world_run(d->g.w, NS_PER_MS / 2);
        for (unsigned i = 0; i < NODES; i++)
            for (char *line = talks[i].answer, *end; (end = strchr(line, '\n')) != NULL;) {
                good = good && is_next(line, &counts[i]);
                memmove(line, end + 1, strlen(end + 1) + 1);
            }
    }
    for (unsigned i = 0; i < NODES; i++) good = good && counts[i] == sent;
    rig_deinit(&d->g);
    return good;
}

static bool is_next_number(const char *line, unsigned *count)
{
    return line[0] == ':' && (unsigned)atoi(line + 1) == ++*count;
}

static bool is_an_id(const char *line, unsigned *count)
{
    *count += line[0] == '$';
    if (line[0] == '-') print_message("%.*s\n", (int)strcspn(line, "\r"), line);
    return line[0] != '-';
}

static bool keeps_order(uint64_t seed)
{
    struct desk d;
    desk_init(&d, seed, 1);
    desk_expect(&d, 0, "TABLE CREATE t", "OK");
    return pipelines_go_on(&d, "TABLE REPARTITION t PARTITIONING range", "INCR n%u\r\n", is_next_number);
}

static void test_a_pipeline_keeps_its_order(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(keeps_order(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("pipeline_overtakes_cutover", keeps_order, 1));
#endif
}

static const char *const deals[][2] = {
    {"TABLE CREATE t\r\nTABLE USE t", "TABLE REPARTITION t PARTITIONING round-robin:4 PARTITIONS 2"},
    {"TABLE CREATE t PARTITIONING round-robin:4 PARTITIONS 2\r\nTABLE USE t",
     "TABLE REPARTITION t PARTITIONING range"}};

static bool takes_every_xadd(uint64_t seed)
{
    static const char *const adds[] = {"XADD s%u * f v\r\n", "XADD s%u MAXLEN 50 * currency $\r\n"};
    bool good = true;
    for (size_t i = 0; i < ARRAY_COUNT(adds) * ARRAY_COUNT(deals); i++) {
        struct desk d;
        desk_init(&d, seed, 1);
        desk_expect(&d, 0, deals[i % 2][0], "OK");
        good = pipelines_go_on(&d, deals[i % 2][1], adds[i / 2], is_an_id) && good;
    }
    return good;
}

/* In most seeds a command that was built for the former partitions is submitted when the node knows the new ones. */
static void test_no_xadd_is_refused(void **state)
{
    for (uint64_t seed = 1; seed <= 2; seed++) assert_true(takes_every_xadd(seed));
#ifdef CAIRN_MUTATIONS
    bool seen = false;
    for (uint64_t seed = 1; seed <= 10 && !seen; seed++)
        seen = caught("misfit_waits_for_its_point", takes_every_xadd, seed);
    assert_true(seen);
#endif
}

static void test_readers_wait_on(void **state)
{
    for (size_t i = 0; i < ARRAY_COUNT(deals); i++) {
        struct desk d;
        desk_init(&d, 1, 1);
        desk_expect(&d, 0, deals[i][0], "OK");
        desk_expect(&d, 0, "XGROUP CREATE s g 0 MKSTREAM", "OK");
        desk_run(&d, 1);
        for (unsigned node = 1; node < NODES; node++) desk_expect(&d, node, "TABLE USE t", "OK");
        console_send(&d.at[0], "XREAD BLOCK 0 STREAMS s 0", 1);
        console_send(&d.at[2], "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", 1);
        desk_expect(&d, 1, deals[i][1], "OK");
        desk_run(&d, 10);
        assert_int_equal(desk_table(&d, "t")->is.by.kind == DEALT, i == 0);
        desk_expect(&d, 1, "XADD s * f first", "1");
        assert_non_null(strstr(console_wait(&d.at[0]), "f first"));
        assert_non_null(strstr(console_wait(&d.at[2]), "f first"));
        rig_deinit(&d.g);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_keys_that_stay_together), cmocka_unit_test(test_keys_that_come_apart),
        cmocka_unit_test(test_watch_before_and_after),  cmocka_unit_test(test_a_pipeline_keeps_its_order),
        cmocka_unit_test(test_no_xadd_is_refused),      cmocka_unit_test(test_readers_wait_on)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
