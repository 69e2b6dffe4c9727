/* new_cast_test.c - once CREATE CAST has returned, a node uses the cast although it was slow to get the news.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/sql_task_test_util.h"
#include "sim/world/net.h"

#define SLOWNESS_NS (400 * NS_PER_MS)

static struct client reader;

static enum status create_table(struct data_session *s, uint32_t unused, struct error *err)
{
    struct client client;
    return run_sql(s, &client,
                   "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (7); "
                   "CREATE FUNCTION spelled(int) RETURNS text LANGUAGE sql AS $$SELECT 'seven'$$");
}

static enum status create_cast(struct data_session *s, uint32_t unused, struct error *err)
{
    struct client client;
    return run_sql(s, &client, "CREATE CAST (int AS text) WITH FUNCTION spelled(int)");
}

/* Such a statement relies on its table's guard, and reads no definitions. */
static enum status read_row(struct data_session *s, uint32_t unused, struct error *err)
{
    return run_sql(s, &reader, "SELECT id::text FROM t WHERE id = 7");
}

static void run_on(struct sim_server *server, enum status (*run)(struct data_session *, uint32_t, struct error *))
{
    static struct task task;
    task = (struct task){run, server, server->started_ns, server->node->shards[0].data, ST_STOPPED};
    world_call(world_loop(server->machine, 0), task_spawn, &task);
    while (task_is_running(&task)) world_run(now.rig.w, NS_PER_MS);
    assert_true(task_succeeded(&task));
}

static void test_a_slow_node_uses_a_new_cast(void **state)
{
    for (unsigned slow = 0; slow < 3; slow++) {
        struct sim_cluster_options options = {.nodes = 3, .shards = 1, .partitions = 1};
        now = (struct scenario){.rig.w = world_new(1)};
        now.rig.c = sim_cluster_new(now.rig.w, &options);
        world_run(now.rig.w, 5 * NS_PER_S);
        struct sim_server *writer = &now.rig.c->servers[(slow + 1) % 3], *stale = &now.rig.c->servers[slow];
        run_on(writer, create_table);
        run_on(stale, read_row);
        assert_string_equal(reader.answer, "7");
        net_slow(writer->machine, stale->machine, SLOWNESS_NS, 0);
        run_on(writer, create_cast);
        run_on(stale, read_row);
        assert_string_equal(reader.answer, "seven");
        rig_deinit(&now.rig);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_slow_node_uses_a_new_cast)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
