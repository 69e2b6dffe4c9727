/* database_group_test.c - a SQL database is one Raft group until its size asks for more, and its leader follows its
 * clients.
 * test-sanitizer: no, as it would take a minute or more
 * test-tier: ci
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/bulk.h"
#include "sim/scenario/data_test_util.h"

enum { CLIENTS = 3, KEYS = 1000, LIVE_BYTES = 256 << 10, VALUE_BYTES = 200, FLUSH_S = 70 };
#define DATABASE "sql.77"

enum pattern {
    ONE_KEY_EACH,
    BOTH_ENDS, /* each transaction writes a low and a high key */
};

static struct {
    struct rig rig;
    struct actor admin, clients[CLIENTS];
    bool pauses[CLIENTS], stopping;
    enum pattern pattern;
    struct rng rng;
    uint32_t table;
    bool load_waits;
    unsigned fill_keys;
} now;

static const char *key_of(char prefix, uint64_t number, char out[16])
{
    snprintf(out, 16, "%c%08llu", prefix, (unsigned long long)number);
    return out;
}

static struct bytes random_value(uint8_t out[VALUE_BYTES])
{
    for (size_t i = 0; i < VALUE_BYTES; i++) out[i] = (uint8_t)rng_next(&now.rng);
    return bytes_of(out, VALUE_BYTES);
}

static void run_for(unsigned seconds) { world_run(now.rig.w, seconds * NS_PER_S); }

/* ---- the cluster ---- */

static void create(struct actor *a) { OK(data_internal_table(a->s, DATABASE, &now.table, &a->err)); }

static struct plan_databases default_policy(void)
{
    struct node_options defaults;
    node_options_default(&defaults);
    defaults.databases.split.live_bytes = LIVE_BYTES;
    return defaults.databases;
}

static void begin_with(uint64_t seed, unsigned nodes, struct plan_databases policy)
{
    memset(&now, 0, sizeof now);
    rng_init(&now.rng, seed);
    now.rig.w = world_new(seed);
    now.rig.c = sim_cluster_new(now.rig.w, &(struct sim_cluster_options){.nodes = nodes, .shards = 1, .partitions = 1});
    now.rig.c->base.databases = policy;
    now.rig.c->base.split_load = 400; /* other tables would be split */
    now.rig.c->base.merge_after_ns = 40 * NS_PER_S;
    run_for(8);
    assert_true(sim_cluster_ready(now.rig.c));
    actor_run(&now.rig, 0, &now.admin, create);
    run_for(2);
}

static void begin(uint64_t seed, unsigned nodes) { begin_with(seed, nodes, default_policy()); }

static size_t partitions(void) { return catalog_count_of(cluster_catalog(now.rig.c), now.table); }

static bool comes_to(size_t wanted, unsigned seconds)
{
    for (unsigned i = 0; i < seconds && partitions() != wanted; i++) run_for(1);
    return partitions() == wanted;
}

static bool stays_at(size_t wanted, unsigned seconds)
{
    uint64_t ids = cluster_catalog(now.rig.c)->next_partition;
    for (unsigned i = 0; i < seconds && partitions() == wanted; i++) run_for(1);
    return partitions() == wanted && cluster_catalog(now.rig.c)->next_partition == ids;
}

static struct catalog_partition *first_partition(void)
{
    static struct catalog_partition first;
    assert_true(catalog_each_of(cluster_catalog(now.rig.c), now.table, &(struct catalog_at){0}, &first));
    return &first;
}

/* The index of the node that leads the first partition. Waits if there is an election. */
static unsigned leader(void)
{
    for (unsigned tries = 0; tries < 1000; tries++, world_run(now.rig.w, 5 * NS_PER_MS))
        for (unsigned i = 0; i < now.rig.c->count; i++) {
            const struct replica *r = replica_on(&now.rig.c->servers[i], first_partition()->id);
            if (r != NULL && replica_leads(r)) return i;
        }
    fail_msg("nobody leads the database");
    return 0;
}

static bool is_together(void)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(cluster_catalog(now.rig.c), now.table, &at, &p);)
        if (!catalog_side_by_side(first_partition(), &p) || leader_of(&now.rig, p.id) != leader()) return false;
    return true;
}

/* ---- clients ---- */

static enum status write_keys(struct data_session *s, void *ctx, struct error *err)
{
    char key[16];
    uint64_t number = rng_below(&now.rng, KEYS);
    enum status st = data_put(s, now.table, K(key_of('a', number, key)), K("v"), err);
    if (st != ST_OK || now.pattern != BOTH_ENDS) return st;
    return data_put(s, now.table, K(key_of('z', number, key)), K("v"), err);
}

/* No request may fail, whatever happens to the partitions. */
static void work(struct actor *a)
{
    while (!now.stopping) {
        if (!now.pauses[a - now.clients]) OK(txn_run(a->s, TXN_READ_COMMITTED, write_keys, NULL, &a->err));
        OK(data_sleep(a->s, 30 * NS_PER_MS, &a->err));
    }
}

static void start_client(unsigned client, unsigned node) { actor_start(&now.rig, node, &now.clients[client], work); }

static void start_clients(enum pattern pattern)
{
    now.pattern = pattern;
    for (unsigned i = 0; i < CLIENTS; i++) start_client(i, i);
}

static void only_client(unsigned client)
{
    for (unsigned i = 0; i < CLIENTS; i++) now.pauses[i] = i != client;
}

static void stop_clients(void)
{
    now.stopping = true;
    for (unsigned i = 0; i < CLIENTS; i++)
        if (now.clients[i].rig != NULL) actor_wait(&now.clients[i]);
    memset(now.clients, 0, sizeof now.clients);
    now.stopping = false;
}

static bool end(bool good)
{
    stop_clients();
    good = good && sim_cluster_finding(now.rig.c) == NULL;
    rig_deinit(&now.rig);
    return good;
}

static void fill(struct actor *a)
{
    char key[16];
    uint8_t value[VALUE_BYTES];
    txn_begin(a->s, (struct txn_options){0});
    for (unsigned i = 0; i < now.fill_keys; i++)
        OK(data_put(a->s, now.table, K(key_of(i % 2 != 0 ? 'b' : 'y', i, key)), random_value(value), &a->err));
    OK(txn_commit(a->s, &a->err));
}

static void write_rows(unsigned count)
{
    now.fill_keys = count;
    actor_run(&now.rig, 0, &now.admin, fill);
}

/* ---- one group ---- */

static void load(struct actor *a)
{
    char key[16];
    uint8_t value[VALUE_BYTES];
    struct data_bulk_options options = {now.table, 128 << 10, K("m"), K("n")};
    struct data_bulk *bulk = data_bulk_open(a->s, &options);
    for (unsigned i = 0; i < 400; i++) {
        OK(data_bulk_add(bulk, K(key_of('m', i, key)), random_value(value), &a->err));
        while (i == 300 && now.load_waits) OK(data_sleep(a->s, 100 * NS_PER_MS, &a->err));
    }
    OK(data_bulk_finish(bulk, &a->err));
    data_bulk_close(bulk);
}

static uint64_t log_end(void) { return replica_on(&now.rig.c->servers[leader()], first_partition()->id)->loss.log_end; }

static void commit_once(struct actor *a) { OK(txn_run(a->s, TXN_READ_COMMITTED, write_keys, NULL, &a->err)); }

/* Upkeep logs entries too, now and then. */
static uint64_t entries_of_a_commit(void)
{
    uint64_t least = UINT64_MAX;
    for (unsigned i = 0; i < 3; i++) {
        uint64_t before = log_end();
        actor_run(&now.rig, 0, &now.admin, commit_once);
        world_run(now.rig.w, 100 * NS_PER_MS);
        least = MIN(least, log_end() - before);
    }
    return least;
}

/* The load waits for its client for a long time, and sends no rows meanwhile. */
static bool load_is_undone(uint64_t seed)
{
    begin(seed, 5);
    start_clients(BOTH_ENDS);
    now.load_waits = true;
    actor_start(&now.rig, 0, &now.admin, load);
    bool good = comes_to(3, 10) && stays_at(3, 40) && is_together();
    now.load_waits = false;
    actor_wait(&now.admin);
    good = good && comes_to(1, 10) && stays_at(1, 10);
    only_client(CLIENTS);
    run_for(1);
    return end(good && entries_of_a_commit() == 1);
}

static void test_cuts_of_a_load_are_merged(void **state)
{
    assert_true(load_is_undone(1));
    assert_true(load_is_undone(2));
}

static bool only_live_rows_split_it(uint64_t seed)
{
    begin(seed, 4);
    for (unsigned i = 0; i < 8; i++) write_rows(LIVE_BYTES / VALUE_BYTES / 4);
    bool good = stays_at(1, FLUSH_S);
    assert_true(replica_on(&now.rig.c->servers[leader()], first_partition()->id)->bytes > LIVE_BYTES || !good);
    write_rows(LIVE_BYTES / VALUE_BYTES);
    return end(good && comes_to(2, FLUSH_S) && stays_at(2, FLUSH_S));
}

static void test_size(void **state) { assert_true(only_live_rows_split_it(1)); }

static void test_size_where_all_stores_have_all_rows(void **state)
{
    begin(1, 3);
    write_rows(2 * LIVE_BYTES / VALUE_BYTES);
    assert_true(stays_at(1, FLUSH_S));
    write_rows(5 * LIVE_BYTES / VALUE_BYTES);
    assert_true(end(comes_to(2, FLUSH_S) && stays_at(2, FLUSH_S)));
}

/* ---- the leader follows its clients ---- */

static bool leads_within(unsigned node, unsigned seconds)
{
    for (unsigned i = 0; i < seconds && leader() != node; i++) run_for(1);
    return leader() == node;
}

static bool keeps_leading(unsigned node, unsigned seconds)
{
    for (unsigned i = 0; i < seconds && leader() == node; i++) run_for(1);
    return leader() == node;
}

static bool leader_follows(uint64_t seed)
{
    begin(seed, 3);
    start_clients(ONE_KEY_EACH);
    run_for(20); /* the balancer has had its say */
    unsigned first = leader();
    bool good = true;
    for (unsigned i = 1; good && i <= CLIENTS; i++) {
        unsigned before = leader(), node = (first + i) % CLIENTS;
        only_client(node);
        bool waits = keeps_leading(before, 8), moves = leads_within(node, 7);
        good = waits && moves && keeps_leading(node, 70);
        if (!good)
            print_message("from %u to %u: waits %d, moves %d, leader %u\n", before, node, waits, moves, leader());
    }
    return end(good);
}

/* The shortest time between two transfers while the clients take turns, in seconds; 0 if there is no transfer. */
static unsigned shortest_rest(uint64_t seed, unsigned turn_s, unsigned total_s)
{
    begin(seed, 3);
    start_clients(ONE_KEY_EACH);
    run_for(20); /* the balancer has had its say */
    unsigned first = leader(), last = first, moved_s = 0, shortest = 0;
    for (unsigned s = 1; s <= total_s; s++) {
        only_client((first + 1 + s / turn_s % 2) % CLIENTS);
        run_for(1);
        if (leader() == last) continue;
        shortest = moved_s == 0 ? total_s : MIN(shortest, s - moved_s);
        moved_s = s;
        last = leader();
    }
    assert_true(end(true));
    return shortest;
}

static bool short_turns_move_nothing(uint64_t seed) { return shortest_rest(seed, 8, 60) == 0; }

static bool long_turns_leave_it_a_rest(uint64_t seed)
{
    unsigned shortest = shortest_rest(seed, 15, 170);
    return shortest >= 59 && shortest < 170;
}

static void test_leader_follows_its_clients(void **state) { assert_true(leader_follows(1)); }

static void test_leader_does_not_flap(void **state)
{
    assert_true(short_turns_move_nothing(1));
    assert_true(long_turns_leave_it_a_rest(1));
}

static void test_replica_goes_to_clients_until_a_drain(void **state)
{
    unsigned node = 0;
    begin(1, 5);
    while (replica_on(&now.rig.c->servers[node], first_partition()->id) != NULL) node++;
    start_client(0, node);
    assert_false(leads_within(node, 13));
    assert_true(leads_within(node, 30) && keeps_leading(node, 70));
    assert_true(admin_drain_node(now.rig.c, now.rig.c->servers[node].node_id, false));
    now.rig.c->left_alone = true;
    assert_false(keeps_leading(node, 15));
    assert_true(end(!leads_within(node, 80)));
}

static void test_planted_bugs_are_found(void **state)
{
#ifdef CAIRN_MUTATIONS
    assert_true(caught("merge_during_load", load_is_undone, 1));
    assert_true(caught("load_falls_silent", load_is_undone, 1));
    assert_true(caught("load_cuts_scattered", load_is_undone, 1));
    assert_true(caught("history_counts_for_splits", only_live_rows_split_it, 1));
    assert_true(caught("clients_counted_across_nodes", short_turns_move_nothing, 1));
    assert_true(caught("leader_does_not_rest", long_turns_leave_it_a_rest, 1));
#endif
}

int main(int argc, char **argv)
{
    if (argc > 1) cmocka_set_test_filter(argv[1]); /* a pattern of the tests' names */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_cuts_of_a_load_are_merged),
        cmocka_unit_test(test_size),
        cmocka_unit_test(test_size_where_all_stores_have_all_rows),
        cmocka_unit_test(test_leader_follows_its_clients),
        cmocka_unit_test(test_leader_does_not_flap),
        cmocka_unit_test(test_replica_goes_to_clients_until_a_drain),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
