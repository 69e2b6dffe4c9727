/* shared_commits_test.c - small commits across partitions share their ops, and no member pays for the trouble of another.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "router/gate/gate.h"
#include "sim/scenario/sql_sessions_test_util.h"

#define SLOW_NS (30 * NS_PER_MS)

enum { PARTS = 8, PART_KEYS = 100000, CLIENTS = 64, MEMBERS = 24, HOME = 0 /* the node of the clients */ };

#define IN_PARTS "WITH (split_at = '100000, 200000, 300000, 400000, 500000, 600000, 700000')"

static struct session *admin, *clients[CLIENTS];

static void open_with(uint64_t seed, struct sim_cluster_options options, const char *schema)
{
    options.shards = 1;
    stage_open(seed, options);
    admin = session_on(HOME);
    admin->pg.keeps_block = false;
    run_sql(admin, schema, 0);
    world_run(stage.world, 20 * NS_PER_S); /* the leaders spread */
}

static void open_pairs(void)
{
    open_with(1, (struct sim_cluster_options){0}, "CREATE TABLE pairs (k int PRIMARY KEY, n int) " IN_PARTS);
    for (size_t i = 0; i < MEMBERS; i++) run_sql(clients[i] = session_on(HOME), "SELECT count(*) FROM pairs", 0);
}

static const struct shard *home_shard(void) { return &stage.cluster->servers[HOME].node->shards[0]; }

static uint64_t grouped_so_far(unsigned node)
{
    struct data_stats stats;
    data_stats(stage.cluster->servers[node].node->shards[0].data, &stats);
    return stats.commits_grouped;
}

/* Of the only table that has PARTS partitions. */
static unsigned leader_of_part(unsigned part)
{
    const struct catalog *catalog = cluster_catalog(stage.cluster);
    struct catalog_partition p = {0};
    size_t table = 0;
    while (catalog_count_of(catalog, catalog->tables[table].rows) != PARTS) assert_true(++table < catalog->table_count);
    struct catalog_at at = {0};
    for (unsigned i = 0; i <= part; i++) assert_true(catalog_each_of(catalog, catalog->tables[table].rows, &at, &p));
    for (unsigned node = 0; node < NODES; node++) {
        const struct replica *r = replica_on(&stage.cluster->servers[node], p.id);
        if (r != NULL && replica_leads(r)) return node;
    }
    fail();
    return 0;
}

static unsigned part_led_by(unsigned node, unsigned skipped)
{
    for (unsigned part = 0; part < PARTS; part++)
        if (leader_of_part(part) == node && skipped-- == 0) return part;
    fail();
    return 0;
}

static void send_for_parts(struct session *s, const char *format, unsigned first, unsigned second, size_t number)
{
    char text[200];
    snprintf(text, sizeof text, format, (size_t)first * PART_KEYS + number, (size_t)second * PART_KEYS + number);
    send_sql(s, text, 0);
}

#define INSERT_PAIR "INSERT INTO pairs VALUES (%zu, 0), (%zu, 0)"

static void slow_down_home(void)
{
    for (unsigned i = 1; i < NODES; i++) net_slow(machine(HOME), machine((HOME + i) % NODES), SLOW_NS, 0);
}

/* ---- cost ---- */

static uint64_t inserted;
static const char *insertion;

static void insert_order(struct session *s)
{
    assert_string_equal(s->sqlstate, "");
    send_sql(s, insertion, ++inserted * 7919 % (PARTS * PART_KEYS));
}

static uint64_t ops_so_far(void)
{
    struct gate_stats stats;
    gate_stats(home_shard()->gate, &stats);
    return stats.writes;
}

#define INSERT_ORDER "INSERT INTO orders VALUES (@, md5('@'), @ % 97)"

static double ops_of_an_insert(const char *text, uint16_t cluster_version)
{
    insertion = text;
    open_with(1, (struct sim_cluster_options){.newest_cluster_version = cluster_version},
              "CREATE TABLE orders (k int PRIMARY KEY, code text, customer int) " IN_PARTS ";"
              "CREATE UNIQUE INDEX ON orders (code) WITH (buckets = 2); CREATE INDEX ON orders (customer)");
    inserted = 0;
    for (size_t i = 0; i < CLIENTS; i++) (clients[i] = session_on(HOME))->next = insert_order;
    while (inserted < 300) world_run(stage.world, 10 * NS_PER_MS);
    uint64_t ops = ops_so_far(), before = inserted;
    while (inserted < 1500) world_run(stage.world, 10 * NS_PER_MS);
    double each = (double)(ops_so_far() - ops) / (double)(inserted - before);
    for (size_t i = 0; i < CLIENTS; i++) clients[i]->next = NULL;
    for (size_t i = 0; i < CLIENTS; i++) assert_string_equal(await_sql(clients[i]), "");
    assert_int_equal(run_sql(admin, "SELECT count(*) FROM orders", 0), inserted);
    stage_close();
    printf("%.2f ops for each insert\n", each);
    return each;
}

static void test_an_insert_with_indexes_costs_about_one_op(void **state)
{
    assert_true(ops_of_an_insert(INSERT_ORDER, 0) < 1.5);
    assert_true(ops_of_an_insert("BEGIN ISOLATION LEVEL REPEATABLE READ; " INSERT_ORDER "; COMMIT", 0) < 1.5);
    assert_true(ops_of_an_insert(
                    "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM orders WHERE k BETWEEN @ AND @ + 1; " INSERT_ORDER
                    "; COMMIT",
                    0) < 1.5);
    assert_true(ops_of_an_insert(INSERT_ORDER, CLUSTER_VERSION_6) > 3);
}

static void test_a_few_clients_never_wait(void **state)
{
    open_pairs();
    unsigned first = part_led_by(1, 0), second = part_led_by(2, 0);
    slow_down_home();
    for (size_t round = 0; round < 5; round++) {
        uint64_t began_ns = world_now_ns(stage.world);
        for (size_t i = 0; i < 3; i++) send_for_parts(clients[i], INSERT_PAIR, first, second, 10 * round + i);
        for (size_t i = 0; i < 3; i++) assert_string_equal(await_sql(clients[i]), "");
        if (round != 0) assert_int_equal((world_now_ns(stage.world) - began_ns) / SLOW_NS, 2);
    }
    assert_int_equal(grouped_so_far(HOME), 0);
    stage_close();
}

/* ---- the trouble of one member ---- */

/* The first four commit by themselves, and the others gather meanwhile. */
static void let_first_go_ahead(size_t client)
{
    if (client == 3) world_run(stage.world, 3 * NS_PER_MS);
}

static void commit_all(void)
{
    for (size_t i = 0; i < MEMBERS; let_first_go_ahead(i++)) send_sql(clients[i], "COMMIT", 0);
}

/* Two members bring keys that exist, and two the same keys. Returns 0 unless exactly one of the latter is refused. */
static uint64_t grouped_beside_duplicates(void)
{
    open_pairs();
    unsigned first = part_led_by(1, 0), second = part_led_by(2, 0);
    run_sql(admin, "INSERT INTO pairs VALUES (@, 1)", (uint64_t)first * PART_KEYS + 10);
    run_sql(admin, "INSERT INTO pairs VALUES (@, 1)", (uint64_t)second * PART_KEYS + 11);
    slow_down_home();
    unsigned twins_refused = 0;
    for (size_t i = 0; i < MEMBERS; let_first_go_ahead(i++))
        send_for_parts(clients[i], INSERT_PAIR, first, second, i == 13 ? 12 : i);
    for (size_t i = 0; i < MEMBERS; i++) {
        const char *sqlstate = await_sql(clients[i]);
        if (i == 12 || i == 13) twins_refused += strcmp(sqlstate, "23505") == 0;
        else assert_string_equal(sqlstate, i == 10 || i == 11 ? "23505" : "");
    }
    uint64_t grouped = twins_refused == 1 ? grouped_so_far(HOME) : 0;
    assert_int_equal(run_sql(admin, "SELECT count(*) FROM pairs WHERE n = 0", 0), 2 * (MEMBERS - 3));
    stage_close();
    return grouped;
}

static void test_a_duplicate_key_sends_only_its_writer_back(void **state)
{
    assert_true(grouped_beside_duplicates() >= MEMBERS - 4 - 3);
}

/* All write a partition of their own node. Half of them also write a slow one, which comes first in the order of keys. */
static unsigned count_held_up(void)
{
    unsigned held_up = 0;
    open_pairs();
    unsigned common = part_led_by(HOME, 1), well = part_led_by(1, 1), slow = part_led_by(2, 0);
    assert_true(slow < common && slow < well);
    for (size_t i = 0; i < MEMBERS; i++) {
        send_for_parts(clients[i], "BEGIN; " INSERT_PAIR, common, i % 2 != 0 && i > 4 ? slow : well, i);
        assert_string_equal(await_sql(clients[i]), "");
    }
    net_slow(machine(HOME), machine(2), 2 * NS_PER_S, 0);
    net_slow(machine(HOME), machine(1), SLOW_NS, 0);
    commit_all();
    world_run(stage.world, 500 * NS_PER_MS);
    for (size_t i = 0; i < MEMBERS; i += 2) held_up += clients[i]->state != SESSION_IDLE;
    net_slow(machine(HOME), machine(2), 0, 0);
    for (size_t i = 0; i < MEMBERS; i++) assert_string_equal(await_sql(clients[i]), "");
    assert_int_equal(run_sql(admin, "SELECT count(*) FROM pairs", 0), 2 * MEMBERS);
    assert_true(grouped_so_far(HOME) != 0);
    stage_close();
    return held_up;
}

static void test_a_slow_partition_holds_up_only_those_that_need_it(void **state)
{
    assert_int_equal(count_held_up(), 0);
}

static void test_members_wait_only_once_for_a_lost_partition(void **state)
{
    open_with(1, (struct sim_cluster_options){0},
              "CREATE TABLE pairs (k int PRIMARY KEY, n int) "
              "WITH (replicas = 1, split_at = '100000, 200000, 300000, 400000, 500000, 600000, 700000')");
    unsigned away = database_leader() == 1 ? 2 : 1, common = part_led_by(HOME, 0), lost = part_led_by(away, 0);
    for (size_t i = 0; i < MEMBERS; i++) {
        send_for_parts(clients[i] = session_on(HOME), "BEGIN; " INSERT_PAIR, common, lost, i);
        assert_string_equal(await_sql(clients[i]), "");
    }
    for (unsigned i = 1; i < NODES; i++) net_cut_both(machine(away), machine((away + i) % NODES));
    commit_all();
    world_run(stage.world, 8 * NS_PER_S); /* a request has five */
    for (size_t i = 0; i < MEMBERS; i++) {
        assert_int_equal(clients[i]->state, SESSION_IDLE);
        assert_string_not_equal(clients[i]->sqlstate, "");
    }
    net_heal_all(stage.world);
    world_run(stage.world, 20 * NS_PER_S);
    stage_close();
}

/* The way from the members' node is slow, so a rival at the leader that has its snapshot comes before any release. */
static unsigned count_locks_left(void)
{
    unsigned left = 0;
    open_pairs();
    unsigned first = part_led_by(1, 0), second = part_led_by(2, 0);
    struct session *rivals[] = {session_on(1), session_on(2)};
    for (size_t i = 0; i < MEMBERS; i++) {
        send_for_parts(admin, INSERT_PAIR, first, second, i);
        assert_string_equal(await_sql(admin), "");
        send_for_parts(clients[i], "BEGIN; SELECT FROM pairs WHERE k IN (%zu, %zu) FOR UPDATE", first, second, i);
        assert_string_equal(await_sql(clients[i]), "");
        send_for_parts(clients[i], INSERT_PAIR, first, second, MEMBERS + i);
        assert_string_equal(await_sql(clients[i]), "");
    }
    static const char probe[] = "SELECT 1 FROM pairs WHERE k = @ FOR UPDATE NOWAIT";
    const uint64_t keys[] = {(uint64_t)first * PART_KEYS + MEMBERS - 1, (uint64_t)second * PART_KEYS + MEMBERS - 1};
    for (size_t i = 0; i < 2; i++) {
        run_sql(rivals[i], "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE pairs; SAVEPOINT s", 0);
        assert_string_equal(try_sql(rivals[i], probe, keys[i]), "55P03");
        run_sql(rivals[i], "ROLLBACK TO s", 0);
    }
    slow_down_home();
    commit_all();
    assert_string_equal(await_sql(clients[MEMBERS - 1]), "");
    for (size_t i = 0; i < 2; i++) send_sql(rivals[i], probe, keys[i]);
    for (size_t i = 0; i < 2; i++) left += await_sql(rivals[i])[0] != 0 || rivals[i]->number != 1;
    assert_true(grouped_so_far(HOME) >= MEMBERS - 4);
    stage_close();
    return left;
}

static void test_a_member_holds_nothing_once_it_is_answered(void **state) { assert_int_equal(count_locks_left(), 0); }

/* Two members each find a range empty, and then insert into it. Returns how many of them have committed. */
static unsigned count_skewed_writers(void)
{
    unsigned committed = 0;
    open_pairs();
    unsigned first = part_led_by(1, 0), second = part_led_by(2, 0);
    for (size_t i = 0; i < MEMBERS; i++) {
        size_t from = (size_t)first * PART_KEYS + 10 * (i == 11 ? 10 : i);
        run_sql(clients[i], "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM pairs WHERE k BETWEEN @ AND @ + 9", from);
        send_for_parts(clients[i], INSERT_PAIR, first, second, i == 11 ? 101 : 10 * i);
        assert_string_equal(await_sql(clients[i]), "");
    }
    slow_down_home();
    commit_all();
    for (size_t i = 0; i < MEMBERS; i++) {
        const char *sqlstate = await_sql(clients[i]);
        if ((i == 10 || i == 11) && sqlstate[0] == 0) committed++;
        else assert_string_equal(sqlstate, i == 10 || i == 11 ? "40001" : "");
    }
    assert_true(grouped_so_far(HOME) >= MEMBERS - 4 - 1);
    stage_close();
    return committed;
}

static void test_members_have_no_write_skew(void **state) { assert_int_equal(count_skewed_writers(), 1); }

/* ---- the bank ----
 *
 * A transfer changes two accounts, and adds a line that refers to them. Two neighbouring clients try the same numbers, so some lines
 * are duplicates. */

enum { TELLERS = 30, ACCOUNTS = 160, NUMBERS = 20000 };

static struct {
    uint64_t number[TELLERS], next;
    uint8_t acknowledged[NUMBERS], in_doubt[NUMBERS];
} bank;

static size_t teller_of(const struct session *s) { return (size_t)(s - clients[0]); }

static void note_transfer(struct session *s)
{
    uint64_t number = bank.number[teller_of(s)];
    if (number == 0) return;
    /* expected error: the outcome of a commit is unknown if its node or its decider fails */
    if (strcmp(s->sqlstate, "40003") == 0 || strncmp(s->sqlstate, "08", 2) == 0 || strncmp(s->sqlstate, "57", 2) == 0)
        bank.in_doubt[number] = 1;
    else if (s->sqlstate[0] == 0) bank.acknowledged[number]++;
    bank.number[teller_of(s)] = 0;
}

static void transfer(struct session *s)
{
    char text[400];
    note_transfer(s);
    if (bank.next + 1 == NUMBERS) return;
    uint64_t number = bank.number[teller_of(s)] = bank.next != 0 && rng_below(&stage.rng, 8) == 0 ? bank.next
                                                                                                  : ++bank.next;
    uint64_t low = rng_below(&stage.rng, ACCOUNTS - 1), high = low + 1 + rng_below(&stage.rng, ACCOUNTS - 1 - low);
    uint64_t step = PARTS * PART_KEYS / ACCOUNTS;
    snprintf(text, sizeof text,
             "UPDATE accounts SET balance = balance - 1 WHERE k = %" PRIu64
             "; UPDATE accounts SET balance = balance + 1 WHERE k = %" PRIu64 "; INSERT INTO lines VALUES (@, %" PRIu64
             ", %" PRIu64 ", %" PRIu64 ")",
             low * step, high * step, low * step, high * step, rng_below(&stage.rng, ACCOUNTS) * step);
    send_sql(s, text, number);
}

static uint64_t ask_until_answered(const char *text, uint64_t number)
{
    for (int tries = 1; try_sql(admin, text, number)[0] != 0; tries++) {
        assert_true(tries < 200);
        world_run(stage.world, 200 * NS_PER_MS);
    }
    return admin->number;
}

static bool lines_are_as_acknowledged(void)
{
    uint64_t present = 0;
    for (uint64_t from = 0; from <= bank.next; from += 60) {
        uint64_t bits = ask_until_answered(
            "SELECT coalesce(bit_or(1::bigint << (id - @)), 0) FROM lines WHERE id >= @ AND id < @ + 60", from);
        for (uint64_t number = from; number < from + 60 && number <= bank.next; number++) {
            bool exists = bits >> (number - from) & 1;
            present += exists;
            if (bank.acknowledged[number] > exists ||
                (exists && bank.acknowledged[number] + bank.in_doubt[number] == 0))
                return false;
        }
    }
    return present > 100;
}

static bool bank_adds_up(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_PAUSE | 1u << FAULT_CUT_BOTH | 1u << FAULT_CUT_ONE_WAY |
                            1u << FAULT_SLOW_LINK | 1u << FAULT_CLOCK_JUMP | 1u << FAULT_FRAME_DROP |
                            1u << FAULT_FRAME_REPEAT | 1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT;
    memset(&bank, 0, sizeof bank);
    open_with(
        seed, (struct sim_cluster_options){.faults = faults, .fault_every_ns = 2 * NS_PER_S},
        "CREATE TABLE accounts (k int PRIMARY KEY, balance int) " IN_PARTS ";"
        "CREATE TABLE lines (id int PRIMARY KEY, payer int REFERENCES accounts, payee int REFERENCES accounts,"
        "  witness int REFERENCES accounts); INSERT INTO accounts SELECT n * 5000, 0 FROM generate_series(0, 159) n");
    admin->pg.address = NULL;
    for (size_t i = 0; i < TELLERS; i++) {
        clients[i] = session_on(i % 4 == 0 ? 1 : HOME);
        clients[i]->pg.keeps_block = false;
        clients[i]->pg.rest_ms_max = 60;
        clients[i]->next = transfer;
    }
    for (unsigned node = 0; node < NODES; node++)
        net_slow(machine(node), machine((node + 1) % NODES), 0, 10 * NS_PER_MS);
    for (int i = 0; i < 100 && grouped_so_far(HOME) <= 10; i++) world_run(stage.world, 100 * NS_PER_MS);
    assert_true(grouped_so_far(HOME) > 10);
    sim_cluster_disturb(stage.cluster, true);
    world_run(stage.world, 15 * NS_PER_S);
    sim_cluster_heal(stage.cluster);
    for (size_t i = 0; i < TELLERS; i++) clients[i]->next = note_transfer;
    world_run(stage.world, 45 * NS_PER_S);
    bool good = lines_are_as_acknowledged() &&
                ask_until_answered(
                    "SELECT count(*) FROM accounts LEFT JOIN (SELECT k, sum(n) FROM (SELECT payer, -1 FROM lines"
                    "  UNION ALL SELECT payee, 1 FROM lines) moves (k, n) GROUP BY k) sums USING (k)"
                    "  WHERE balance <> coalesce(sum, 0)",
                    0) == 0;
    stage_close();
    return good;
}

static void test_the_bank_adds_up_under_faults(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 20); seed++) assert_true(bank_adds_up(seed));
}

#ifdef CAIRN_MUTATIONS
static bool is_caught_by_bank(const char *bug)
{
    for (uint64_t seed = 1; seed <= 12; seed++)
        if (caught(bug, bank_adds_up, seed)) return true;
    return false;
}

static void test_planted_bugs_are_found(void **state)
{
    mutation_set("group_blames_all");
    assert_true(grouped_beside_duplicates() < MEMBERS / 2);
    mutation_set("group_members_overlap");
    assert_int_equal(grouped_beside_duplicates(), 0);
    mutation_set("group_waits_for_laggard");
    assert_int_not_equal(count_held_up(), 0);
    mutation_set("group_decides_anywhere");
    assert_int_not_equal(count_held_up(), 0);
    mutation_set("group_member_counts_as_open");
    assert_int_not_equal(count_locks_left(), 0);
    mutation_set("group_member_writes_into_range");
    assert_int_equal(count_skewed_writers(), 2);
    mutation_set(NULL);
    assert_true(is_caught_by_bank("group_repeats_unknown_commit"));
}
#endif

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_insert_with_indexes_costs_about_one_op),
        cmocka_unit_test(test_a_few_clients_never_wait),
        cmocka_unit_test(test_a_duplicate_key_sends_only_its_writer_back),
        cmocka_unit_test(test_a_slow_partition_holds_up_only_those_that_need_it),
        cmocka_unit_test(test_members_wait_only_once_for_a_lost_partition),
        cmocka_unit_test(test_a_member_holds_nothing_once_it_is_answered),
        cmocka_unit_test(test_members_have_no_write_skew),
        cmocka_unit_test(test_the_bank_adds_up_under_faults),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    if (argc > 1) cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
