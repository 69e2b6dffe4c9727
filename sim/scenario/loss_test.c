/* loss_test.c - what a failover of an asynchronous table loses is reported, and its sessions are told, while the old primary stays away.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "model/catalog/catalog_loss.h"
#include "sim/scenario/console_test_util.h"
#include "sim/workload/recovery.h"

struct scene {
    struct desk d;
    struct sim_server *primary;
    unsigned door; /* another node */
    uint64_t partition_id;
    char take_token[100];
};

static const struct catalog *catalog_at(struct scene *s) { return s->d.g.c->servers[s->door].node->shards[0].catalog; }

static void find_primary(struct scene *s)
{
    for (unsigned i = 0; i < NODES; i++) {
        struct sim_server *at = &s->d.g.c->servers[i];
        if (at->node != NULL && replica_leads(replica_on(at, s->partition_id))) s->primary = at;
    }
    s->door = (unsigned)(s->primary - s->d.g.c->servers + 1) % NODES;
}

static void scene_init(struct scene *s, uint64_t seed)
{
    struct catalog_partition p;
    s->door = 0;
    desk_init(&s->d, seed, 1);
    desk_expect(&s->d, 0, "TABLE CREATE t partitions 1 replication primary:async consistency session", "OK");
    desk_run(&s->d, 15);
    const struct catalog *c = catalog_at(s);
    assert_true(
        catalog_each_of(c, catalog_table_named(c, PROJECT_DEFAULT, BYTES_LIT("t"))->rows, &(struct catalog_at){0}, &p));
    s->partition_id = p.id;
    find_primary(s);
    for (unsigned i = 0; i < NODES; i++) desk_expect(&s->d, i, "TABLE USE t\r\nSET k old", "OK");
    desk_run(&s->d, 1);
    assert_int_equal(catalog_loss_count(catalog_at(s)), 0);
}

static void scene_deinit(struct scene *s)
{
    assert_null(sim_cluster_finding(s->d.g.c));
    rig_deinit(&s->d.g);
}

/* The primary acknowledges a write that nobody else gets, and dies. */
static void lose_write(struct scene *s)
{
    unsigned at = (unsigned)(s->primary - s->d.g.c->servers);
    for (unsigned i = 0; i < NODES; i++)
        if (i != at) net_cut_both(s->primary->machine, s->d.g.c->servers[i].machine);
    desk_expect(&s->d, at, "SET k new", "OK");
    snprintf(s->take_token, sizeof s->take_token, "SESSION %.24s", console_ask(&s->d.at[at], "SESSION", 1));
    server_crash(s->primary, SIM_POWER_LOSS);
    net_heal_all(s->d.g.w);
}

static void bring_back(struct scene *s)
{
    server_restart_later(s->primary, NS_PER_MS);
    desk_run(&s->d, 15);
}

/* The first that is not empty; partition 0: there is none. */
static struct catalog_loss first_loss(struct scene *s)
{
    struct catalog_loss l;
    uint64_t number = 0;
    return catalog_each_loss(catalog_at(s), &number, &l) ? l : (struct catalog_loss){0};
}

/* The read is under way during the failover, so it reaches the new leader before the loss is in any catalog. */
static bool told_in_time(uint64_t seed)
{
    static struct scene s;
    scene_init(&s, seed);
    lose_write(&s);
    desk_expect(&s.d, s.door, s.take_token, "OK");
    bool told = strncmp(console_ask(&s.d.at[s.door], "GET k", 1), "SESSION_LOST", 12) == 0;
    if (told) desk_expect(&s.d, s.door, "GET k", "old");
    scene_deinit(&s);
    return told;
}

static void test_read_during_the_failover(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(told_in_time(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("loss_unknown_to_gate", told_in_time, 1));
    assert_true(caught("loss_waits_for_old_leader", told_in_time, 1));
#endif
}

static void test_old_primary_stays_away(void **state)
{
    static struct scene s;
    scene_init(&s, 1);
    lose_write(&s);
    desk_run(&s.d, 5);
    assert_int_equal(first_loss(&s).partition_id, s.partition_id);
    assert_int_equal(first_loss(&s).state, LOSS_OPEN);
    desk_expect(&s.d, s.door, "TABLE USE default", "OK"); /* whatever table the token is given in */
    desk_expect(&s.d, s.door, s.take_token, "SESSION_LOST");

    bring_back(&s);
    assert_int_equal(first_loss(&s).state, LOSS_ABOUT);
    assert_int_equal(first_loss(&s).to, first_loss(&s).from);
    assert_true(sim_cluster_lost(s.d.g.c) == 1 && sim_cluster_lost_told(s.d.g.c));

    find_primary(&s); /* a later failover does not erase it */
    server_crash(s.primary, SIM_KILL);
    desk_run(&s.d, 5);
    assert_int_equal(catalog_loss_count(catalog_at(&s)), 2);
    assert_true(catalog_loss_hits(catalog_at(&s), &(struct exposure){first_loss(&s).until, first_loss(&s).until, 0}));
    scene_deinit(&s);
}

/* The session's newest timestamp is past the loss, and of another table, before anybody knows of the loss. */
static void test_session_has_gone_on(void **state)
{
    static struct scene s;
    scene_init(&s, 2);
    lose_write(&s);
    desk_expect(&s.d, s.door, s.take_token, "OK");
    desk_expect(&s.d, s.door, "TABLE USE default", "OK");
    const char *reply = console_ask(&s.d.at[s.door], "SET z 1", 1);
    assert_string_equal(reply, "OK");
    desk_run(&s.d, 5);
    desk_expect(&s.d, s.door, "TABLE USE t\r\nGET k", "SESSION_LOST");
    scene_deinit(&s);
}

static void test_nothing_was_lost(void **state)
{
    static struct scene s;
    scene_init(&s, 3);
    unsigned second = (s.door + 1) % NODES;
    desk_expect(&s.d, s.door, "SET k old", "OK");
    desk_run(&s.d, 1);
    server_crash(s.primary, SIM_KILL);
    desk_run(&s.d, 5);
    assert_int_equal(first_loss(&s).partition_id, s.partition_id);
    desk_expect(&s.d, s.door, "GET k", "old"); /* all that it saw is older than the new leader's last entry */
    bring_back(&s);
    assert_int_equal(first_loss(&s).partition_id, 0);
    assert_int_equal(catalog_loss_count(catalog_at(&s)), 1); /* none for handing the leadership back */
    desk_expect(&s.d, second, "GET k", "old");
    scene_deinit(&s);
}

/* Its own node is the primary, which is cut off and comes back. It never asked for a session: its table's default does. */
static void test_session_by_default(void **state)
{
    static struct scene s;
    scene_init(&s, 4);
    unsigned at = (unsigned)(s.primary - s.d.g.c->servers);
    for (unsigned i = 0; i < NODES; i++)
        if (i != at) net_cut_both(s.primary->machine, s.d.g.c->servers[i].machine);
    desk_expect(&s.d, at, "SET k new", "OK");
    desk_run(&s.d, 5);
    net_heal_all(s.d.g.w);
    desk_run(&s.d, 10);
    assert_int_equal(first_loss(&s).state, LOSS_EXACT);
    desk_expect(&s.d, at, "GET k", "SESSION_LOST");
    desk_expect(&s.d, at, "GET k", "old");
    scene_deinit(&s);
}

static void test_partition_is_merged_away(void **state)
{
    static struct scene s;
    struct catalog_partition right;
    scene_init(&s, 5);
    const uint64_t left_id = s.partition_id;
    assert_true(admin_split_at(s.d.g.c, left_id, 1));
    desk_run(&s.d, 10);
    assert_true(catalog_partition(catalog_at(&s), left_id, &right));
    assert_true(catalog_partition_of(catalog_at(&s), right.table, &(struct point){.slot = 1}, &right));
    assert_int_not_equal(right.id, left_id);
    s.partition_id = right.id;
    find_primary(&s);
    lose_write(&s);
    desk_run(&s.d, 5);
    assert_int_not_equal(catalog_registered_term(catalog_at(&s), right.id), 0);
    bring_back(&s);
    assert_true(admin_merge_at(s.d.g.c, left_id, true));
    desk_run(&s.d, 20);

    for (s.door = 0; s.door < NODES; s.door++) {
        assert_false(catalog_has(catalog_at(&s), right.id));
        assert_int_equal(catalog_registered_term(catalog_at(&s), right.id), 0);
        assert_int_equal(first_loss(&s).partition_id, right.id);
    }
    assert_true(sim_cluster_lost(s.d.g.c) == 1 && sim_cluster_lost_told(s.d.g.c));
    s.door = (unsigned)(s.primary - s.d.g.c->servers + 1) % NODES;
    desk_expect(&s.d, s.door, s.take_token, "SESSION_LOST");
    desk_expect(&s.d, s.door, "GET k", "old");
    scene_deinit(&s);
}

static void expect_page(struct sim_cluster *c, const struct sim_server *s, const char *path, const char *text)
{
    struct buf page = {0};
    assert_int_equal(sim_get(c, s->address, path, &page), 200);
    buf_put_u8(&page, 0);
    if (strstr((const char *)page.p, text) == NULL) fail_msg("%s does not have '%s'", path, text);
    buf_deinit(&page);
}

static struct sim_server *leader_among(struct sim_cluster *c, uint64_t partition_id)
{
    for (struct sim_server *s = c->servers; s < c->servers + c->count; s++)
        if (replica_on(s, partition_id) != NULL && replica_leads(replica_on(s, partition_id))) return s;
    fail_msg("nobody leads partition %" PRIu64, partition_id);
    return NULL;
}

/* Of five nodes the catalog's leader has no replica of the partition, and still hears the primary when its secondaries don't. */
static void test_published_index_is_a_lower_bound(void **state)
{
    static struct desk d;
    char text[100];
    d.g = (struct rig){.w = world_new(6)};
    struct sim_cluster *c = d.g.c = sim_cluster_new(
        d.g.w, &(struct sim_cluster_options){.nodes = 5, .shards = 1, .partitions = 1});
    console_init(&d.at[0], d.g.w, "c1", c->servers[0].address);
    desk_run(&d, 10);
    uint64_t id = 0;
    unsigned table = 0;
    while (id == 0 || replica_on(leader_among(c, PARTITION_META), id) != NULL) {
        assert_true(++table < 10);
        snprintf(text, sizeof text, "TABLE CREATE t%u partitions 1 replication primary:async", table);
        desk_expect(&d, 0, text, "OK");
        desk_run(&d, 10);
        id = cluster_catalog(c)->next_partition - 1;
    }
    struct sim_server *primary = leader_among(c, id), *meta = leader_among(c, PARTITION_META);
    console_init(&d.at[1], d.g.w, "c2", primary->address);
    desk_run(&d, 1);
    snprintf(text, sizeof text, "TABLE USE t%u", table);
    desk_expect(&d, 1, text, "OK");
    const struct replica *r = replica_on(primary, id);
    do desk_expect(&d, 1, "SET k old", "OK"); /* until its next report is near: within its lease */
    while (host_now(r->host) - r->told.at_ns < 800 * NS_PER_MS);
    world_run(d.g.w, 50 * NS_PER_MS);

    for (struct sim_server *s = c->servers; s < c->servers + c->count; s++)
        if (s != primary && replica_on(s, id) != NULL) net_cut_both(primary->machine, s->machine);
    desk_expect(&d, 1, "SET k published", "OK");
    const uint64_t published = r->loss.promised;
    while (r->told.promised != published && replica_leads(r)) world_run(d.g.w, NS_PER_MS);
    desk_expect(&d, 1, "SET k unpublished", "OK");
    world_run(d.g.w, 250 * NS_PER_MS);
    server_crash(primary, SIM_POWER_LOSS);
    net_heal_all(d.g.w);
    desk_run(&d, 5);
    snprintf(text, sizeof text, "\"from\":%" PRIu64 ",\"to_at_least\":%" PRIu64 ",", published, published);
    expect_page(c, meta, "/status.json", text);
    expect_page(c, meta, "/metrics", "cairn_losses{state=\"confirmed\"} 1\n");

    server_restart_later(primary, NS_PER_MS);
    desk_run(&d, 15);
    snprintf(text, sizeof text, "\"from\":%" PRIu64 ",\"to\":%" PRIu64 ",", published, published + 1);
    expect_page(c, meta, "/status.json", text);
    assert_null(sim_cluster_finding(c));
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_read_during_the_failover),
                                       cmocka_unit_test(test_old_primary_stays_away),
                                       cmocka_unit_test(test_session_has_gone_on),
                                       cmocka_unit_test(test_nothing_was_lost),
                                       cmocka_unit_test(test_session_by_default),
                                       cmocka_unit_test(test_partition_is_merged_away),
                                       cmocka_unit_test(test_published_index_is_a_lower_bound)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
