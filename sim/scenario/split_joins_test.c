/* split_joins_test.c - in a split database, a join asks only the partitions of its rows, and yet notices a change of any of its tables.
 * With CAIRN_MUTATIONS, the planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "mesh/mesh_internal.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/protocols_test_util.h"
#include "sim/scenario/splits_test_util.h"

#define JOIN "SELECT * FROM orders o JOIN customers c ON c.id = o.customer WHERE o.id = "

enum { FIRST_STORAGE_ID = 16384, STORAGE_IDS = 8 };

static struct rig rig;
static struct sim_server *reading, *changing; /* they have no replicas */
static struct scripted_client reader, changer;

static void connect_client(struct scripted_client *c, const struct sim_server *server, enum scripted_protocol protocol)
{
    c->address = server->address;
    c->protocol = protocol;
    c->database = "cairn";
    scripted_reconnect(c);
}

/* So the reader's node is not told of DDL. */
static enum mesh_fate drop_rounds(void *server, const struct mesh_frame *f, uint64_t *out_delay_ns)
{
    return f->kind == MESH_TIME ? MESH_DROP : MESH_PASS;
}

static int set_up(void **state)
{
    uint32_t table;
    data_rig_init(&rig, 1);
    world_start(reader.machine = changer.machine = world_node_new(rig.w, "10.9.0.1"), 1, NULL, NULL);
    connect_client(&changer, &rig.c->servers[0], SQL);
    scripted_run(&changer, "CREATE TABLE orders (id int PRIMARY KEY, customer int)\n"
                           "CREATE TABLE customers (id int PRIMARY KEY)\n"
                           "INSERT INTO orders SELECT n, n FROM generate_series(1, 500) n\n"
                           "INSERT INTO customers SELECT generate_series(1, 500)\nANALYZE");
    assert_int_equal(data_internal_table_find(rig.c->servers[0].node->shards[0].data, "sql.1", &table), ST_OK);
    for (uint32_t id = FIRST_STORAGE_ID; id < FIRST_STORAGE_ID + STORAGE_IDS; id++) {
        uint8_t key[4];
        put_be32(key, id);
        split_at_key(rig.c, table, bytes_of(key, sizeof key));
    }
    connect_client(&changer, &rig.c->servers[0], HTTP);
    scripted_run(&changer, "POST /api/moves/pause");
    reading = cluster_add(rig.c, NULL);
    changing = cluster_add(rig.c, NULL);
    world_run(rig.w, 20 * NS_PER_S);
    reading->node->shards[0].mesh->o.fate = drop_rounds;
    connect_client(&reader, reading, SQL);
    connect_client(&changer, changing, SQL);
    return 0;
}

static int tear_down(void **state)
{
    sim_cluster_free(rig.c);
    rig_deinit(&rig);
    return 0;
}

static uint64_t reads_so_far(void)
{
    struct data_stats stats;
    data_stats(reading->node->shards[0].data, &stats);
    return stats.reads + stats.time_messages;
}

static void test_a_join_of_two_rows_is_two_requests(void **state)
{
    uint64_t fewest = UINT64_MAX; /* the node has chores too */
    for (unsigned run = 0; run < 5; run++) {
        uint64_t before = reads_so_far();
        scripted_run(&reader, JOIN "7");
        fewest = MIN(fewest, reads_so_far() - before);
    }
    assert_int_equal(fewest, 2);
}

static bool join_shows_new_column(const char *join, const char *planted)
{
    char column[20];
    scripted_run(&reader, join);
    snprintf(column, sizeof column, "added%u", ++changer.number);
    scripted_run(&changer, "ALTER TABLE customers ADD added# int");
    mutation_set(planted);
    scripted_run(&reader, join);
    mutation_set(NULL);
    return memmem(reader.reply, reader.reply_bytes, column, strlen(column)) != NULL;
}

static void test_a_join_notices_a_change_of_its_second_table(void **state)
{
    assert_true(join_shows_new_column(JOIN "7", NULL));
    assert_true(join_shows_new_column(JOIN "-1", NULL)); /* which never reads that table */
    if (mutations_compiled) assert_false(join_shows_new_column(JOIN "-1", "unread_table_counts_as_checked"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_join_of_two_rows_is_two_requests),
        cmocka_unit_test(test_a_join_notices_a_change_of_its_second_table),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
