/* epoch_test.c - a node that has not heard of a change of a table gets nothing served under the former definition by one that has.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/changes/holds.h"
#include "model/catalog/catalog_dropped.h"
#include "sim/scenario/console_test_util.h"

/* The node `stale` is cut off from the leader of meta, and can't ask the node `store` for the catalog: it learns only what that one
 * hands out. Each of the two leads a partition of the table t. */
struct bed {
    struct desk d;
    unsigned meta, store, stale;
    char far[8], own[8]; /* keys that `store` and `stale` lead */
};

static struct sim_server *server(struct bed *b, unsigned node) { return &b->d.g.c->servers[node]; }

static uint64_t epoch_at(struct bed *b, unsigned node)
{
    const struct catalog_table *t = catalog_table_named(server(b, node)->node->shards[0].catalog, PROJECT_DEFAULT,
                                                        BYTES_LIT("t"));
    return t != NULL ? t->epoch : UINT64_MAX;
}

static void find_key(struct bed *b, unsigned node, char out[8])
{
    for (unsigned i = 0; i < 1000; i++) {
        struct catalog_partition p;
        snprintf(out, 8, "k%u", i);
        struct point at = point_of_slot(key_slot(bytes_str(out)));
        assert_true(catalog_partition_of(cluster_catalog(b->d.g.c), desk_table(&b->d, "t")->rows, &at, &p));
        if (replica_leads(replica_on(server(b, node), p.id))) return;
    }
    fail_msg("node %u leads nothing", node);
}

/* To the stale node; @ stands for the key. */
static bool says(struct bed *b, const char *commands, const char *key, const char *expected)
{
    char line[200] = "";
    for (size_t n = 0; *commands != 0; commands++)
        n += (size_t)(*commands == '@' ? snprintf(line + n, sizeof line - n, "%s", key)
                                       : snprintf(line + n, sizeof line - n, "%c", *commands));
    const char *reply = console_ask(&b->d.at[b->stale], line, 1);
    if (strstr(reply, expected) == NULL) print_message("%s: %s\n", line, reply);
    return strstr(reply, expected) != NULL;
}

static void create_table(struct bed *b, const char *create)
{
    desk_expect(&b->d, 0, create, "OK");
    desk_run(&b->d, 10);
    b->meta = leader_of(&b->d.g, PARTITION_META);
    b->store = (b->meta + 1) % NODES;
    b->stale = (b->meta + 2) % NODES;
    desk_expect(&b->d, b->stale, "TABLE USE t", "OK");
    desk_expect(&b->d, b->store, "TABLE USE t", "OK");
}

static void cut_off(struct bed *b)
{
    b->d.g.c->unheard_node = server(b, b->stale)->node_id;
    net_cut_both(server(b, b->meta)->machine, server(b, b->stale)->machine);
    desk_run(&b->d, 1);
    find_key(b, b->store, b->far);
    find_key(b, b->stale, b->own);
}

static void begin(struct bed *b, uint64_t seed, const char *create)
{
    desk_init(&b->d, seed, 1);
    create_table(b, create);
    cut_off(b);
}

/* Until `store` has heard of a change. */
static void await_change(struct bed *b)
{
    uint64_t before = epoch_at(b, b->stale);
    for (int i = 0; i < 10000 && epoch_at(b, b->store) == before; i++) world_run(b->d.g.w, NS_PER_MS);
    assert_true(epoch_at(b, b->store) > before);
    assert_int_equal(epoch_at(b, b->stale), before);
}

static void change(struct bed *b, const char *command)
{
    console_wait(&b->d.at[b->meta]); /* for the one before */
    console_send(&b->d.at[b->meta], command, 1);
    await_change(b);
}

static bool refuses_old_epochs(uint64_t seed)
{
    struct bed b;
    begin(&b, seed, "TABLE CREATE t PARTITIONS 6 CONSISTENCY eventual");
    struct console *client = &b.d.at[b.stale];

    /* What the new definition allows is executed once, in a few round trips. */
    change(&b, "TABLE ALTER t RETENTION 1s");
    uint64_t began = world_now_ns(b.d.g.w);
    bool good = says(&b, "INCR @", b.far, "1") && epoch_at(&b, b.stale) == epoch_at(&b, b.store);
    good = good && world_now_ns(b.d.g.w) - began < 100 * NS_PER_MS;
    good = good && says(&b, "AT strong GET @", b.far, "1");

    /* What it does not allow is not, alone or in a transaction. */
    change(&b, "TABLE ALTER t VALUE-MAX 16");
    good = good && says(&b, "SET @ 12345678901234567", b.far, "the table's value-max is 16");
    good = good && says(&b, "MULTI", "", "OK") && says(&b, "SET @ 1234567890", b.far, "QUEUED");
    if (good) change(&b, "TABLE ALTER t VALUE-MAX 8");
    good = good && says(&b, "EXEC", "", "the table's value-max is 8") && says(&b, "AT strong GET @", b.far, "1");

    /* Pipelined writes that go as one op are judged one by one. */
    char pipeline[200];
    snprintf(pipeline, sizeof pipeline, "INCR %s\r\nINCR %s\r\nSET %s 1234567\r\nINCR %s", b.far, b.far, b.far, b.far);
    if (good) change(&b, "TABLE ALTER t VALUE-MAX 6");
    good = good && strcmp(console_ask(client, pipeline, 4), "4") == 0 &&
           strstr(client->replies[2], "value-max") != NULL;
    world_free(b.d.g.w);
    return good;
}

/* The table's level is no longer the one that the write was sent with. */
static bool takes_new_level(uint64_t seed)
{
    struct bed b;
    begin(&b, seed, "TABLE CREATE t PARTITIONS 6 CONSISTENCY weak");
    bool good = says(&b, "RECEIPT ON", "", "OK") && says(&b, "SET @ 1", b.far, "OK") &&
                says(&b, "RECEIPT", "", "got weak");
    change(&b, "TABLE ALTER t CONSISTENCY strong");
    good = good && says(&b, "SET @ 2", b.far, "OK") && says(&b, "RECEIPT", "", "got strong");
    world_free(b.d.g.w);
    return good;
}

static void test_requests(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(refuses_old_epochs(seed) && takes_new_level(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("old_epoch_served", refuses_old_epochs, 1));
    assert_true(caught("catalog_not_handed_out", refuses_old_epochs, 1));
    assert_true(caught("demands_not_checked_again", refuses_old_epochs, 1));
    assert_true(caught("demands_not_checked_again", takes_new_level, 1));
#endif
}

/* ---- what is confirmed ---- */

/* A quiet leader holds its lease by the heartbeats of stores, which go on when the other replicas are dropped. Nothing is lost but
 * frames of the catalog, so the node does not learn of the drop. */
static bool loses_its_lease(uint64_t seed)
{
    struct bed b;
    begin(&b, seed, "TABLE CREATE t PARTITIONS 6");
    b.d.g.c->untold_node = server(&b, b.stale)->node_id;
    assert_true(says(&b, "SET @ v", b.own, "OK") && says(&b, "GET @", b.own, "v"));
    desk_expect(&b.d, b.meta, "TABLE DROP t FORCE", "OK, but not confirmed");
    assert_true(epoch_at(&b, b.stale) != UINT64_MAX);
    bool good = says(&b, "GET @", b.own, "UNAVAILABLE") && says(&b, "SET @ w", b.own, "UN");

    /* It is told as soon as it can be, and serves other tables again. */
    b.d.g.c->untold_node = 0;
    desk_run(&b.d, 1);
    good = good && says(&b, "GET @", b.own, "dropped");
    net_heal_all(b.d.g.w);
    b.d.g.c->unheard_node = 0;
    good = good && says(&b, "SELECT 0", "", "OK") && says(&b, "SET k v", "", "OK");
    world_free(b.d.g.w);
    return good;
}

static void hold_all_tables(void *data)
{
    struct data_session *s = data_session_open(data, PRINCIPAL_NODE);
    struct catalog_hold hold = {"archive", "test", HOLD_ALL_TABLES, HOLD_NEEDS_VERSIONS};
    enum status st = data_hold_ensure(s, &hold, &(struct error){0});
    ASSERT(st == ST_OK);
    data_session_close(s);
}

/* The other replicas stay for the archive. A busy leader needs no lease, and its entries would keep them from electing another. */
static bool kept_table_is_not_served(uint64_t seed)
{
    struct bed b;
    struct console writer;
    char set[40];
    desk_init(&b.d, seed, 1);
    struct data *data = server(&b, 0)->node->shards[0].data;
    data_spawn(data, hold_all_tables, data);
    create_table(&b, "TABLE CREATE t PARTITIONS 6");
    uint32_t table = desk_table(&b.d, "t")->id;
    console_init(&writer, b.d.g.w, "writer", server(&b, b.stale)->address);
    desk_run(&b.d, 1);
    assert_string_equal(console_ask(&writer, "TABLE USE t", 1), "OK");
    cut_off(&b);
    snprintf(set, sizeof set, "SET %s v", b.own);
    assert_string_equal(console_ask(&writer, set, 1), "OK");

    b.d.g.c->untold_node = server(&b, b.stale)->node_id;
    console_send(&b.d.at[b.meta], "TABLE DROP t FORCE", 1);
    for (int i = 0; i < 20000 && !b.d.at[b.meta].answered; i++) {
        if (writer.answered) console_send(&writer, set, 1);
        world_run(b.d.g.w, NS_PER_MS);
    }
    assert_non_null(strstr(b.d.at[b.meta].replies[0], "OK, but not confirmed"));
    assert_non_null(catalog_dropped_table(server(&b, b.store)->node->shards[0].catalog, table));
    assert_true(epoch_at(&b, b.stale) != UINT64_MAX);
    /* Its peers live and its replica goes on leading, so it would wait for longer than the console does. */
    assert_true(says(&b, "CONFIG SET request-timeout @", "5s", "OK"));
    bool good = says(&b, "GET @", b.own, "UNAVAILABLE") && says(&b, "SET @ w", b.own, "UN");
    world_free(b.d.g.w);
    return good;
}

static void test_kept_table(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(kept_table_is_not_served(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("dropped_table_follows_fenced_leader", kept_table_is_not_served, 1));
#endif
}

/* When an alter is answered, a node that is cut off from meta acts by it, if it reaches any other; else it is named. */
static bool alter_is_confirmed(uint64_t seed)
{
    struct bed b;
    begin(&b, seed, "TABLE CREATE t PARTITIONS 6");
    desk_expect(&b.d, b.store, "TABLE ALTER t VALUE-MAX 8", "OK");
    bool good = strcmp(b.d.at[b.store].replies[0], "OK") == 0 && says(&b, "SET @ 123456789", b.own, "value-max");
    net_cut_both(server(&b, b.store)->machine, server(&b, b.stale)->machine);
    desk_expect(&b.d, b.store, "TABLE ALTER t VALUE-MAX none", "OK, but not confirmed by node");
    world_free(b.d.g.w);
    return good;
}

/* After an alter the other replicas are still there, and could elect it again. The node has no replica of meta to learn from. */
static bool fence_outlives_restart(uint64_t seed)
{
    struct bed b = {0};
    struct console client;
    char set[40];
    desk_init_with(&b.d, seed, (struct sim_cluster_options){.nodes = NODES + 1, .partitions = 1});
    desk_expect(&b.d, 0, "TABLE CREATE t PARTITIONS 8", "OK");
    desk_run(&b.d, 20);
    while (host_replica(host_of(&b.d.g, b.stale), PARTITION_META) != NULL) b.stale++;
    find_key(&b, b.stale, b.own);
    console_init(&client, b.d.g.w, "client", server(&b, b.stale)->address);
    desk_run(&b.d, 1);
    assert_string_equal(console_ask(&client, "TABLE USE t", 1), "OK");
    b.d.g.c->untold_node = server(&b, b.stale)->node_id;
    desk_expect(&b.d, b.stale == 0, "TABLE ALTER t VALUE-MAX 8", "OK, but not confirmed");

    for (unsigned i = 0; i <= NODES; i++) {
        if (i == b.stale) continue;
        server_crash(server(&b, i), SIM_POWER_LOSS);
        server_restart_later(server(&b, i), NS_PER_S);
    }
    desk_run(&b.d, 20);
    assert_true(epoch_at(&b, b.stale) < epoch_at(&b, b.stale == 0));
    snprintf(set, sizeof set, "SET %s 123456789", b.own);
    bool good = strcmp(console_ask(&client, set, 1), "OK") != 0;

    /* It is told as soon as it can be, and leads again. */
    b.d.g.c->untold_node = 0;
    desk_run(&b.d, 20);
    good = good && strstr(console_ask(&client, set, 1), "value-max") != NULL;
    find_key(&b, b.stale, b.own);
    world_free(b.d.g.w);
    return good;
}

static void test_confirmations(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++)
        assert_true(loses_its_lease(seed) && alter_is_confirmed(seed) && fence_outlives_restart(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("fence_forgotten_at_restart", fence_outlives_restart, 1));
    assert_true(caught("old_epoch_supported", loses_its_lease, 1));
    assert_true(caught("drop_confirmed_unseen", alter_is_confirmed, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_requests), cmocka_unit_test(test_confirmations),
                                       cmocka_unit_test(test_kept_table)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
