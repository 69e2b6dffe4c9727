/* sql_test.c - SQL under faults: transfers keep their total, indexes equal their tables, and unique and foreign keys hold,
 * also while indexes are built and rebuilt and tables are altered. A second workload does the same with partitioned tables and distributed
 * queries, whose answers must be whole. A third moves a table between partitionings, with hashed and local indexes. A fourth has three
 * regions, between which rows and tables move. A fifth shuffles, with key filters or with workers that are repeated. A sixth joins
 * and groups aligned tables, whose partitions split among the rows of one key.
 * With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

#include "model/catalog/catalog.h"

enum { CLIENTS = 7, ACCOUNTS = 12, PARENTS = 4, SEEDS = 2, HUNT_SEEDS = 30, FIRST_LARGE_SEED = 1000001 };

static const char schema[] =
    "CREATE TABLE IF NOT EXISTS account (id int PRIMARY KEY, balance int NOT NULL, tag int NOT NULL);"
    "CREATE INDEX IF NOT EXISTS by_balance ON account (balance);"
    "CREATE INDEX IF NOT EXISTS by_terms ON account USING gin ((ARRAY[tag, balance]));"
    "CREATE TABLE IF NOT EXISTS parent (id int PRIMARY KEY, name int UNIQUE);"
    "CREATE TABLE IF NOT EXISTS child (id int PRIMARY KEY, parent int NOT NULL REFERENCES parent);"
    "CREATE INDEX IF NOT EXISTS by_parent ON child (parent);"
    "INSERT INTO account SELECT generate_series(0, 11), 100, 0 ON CONFLICT DO NOTHING";

/* Returns a row for each rule that is broken. Adding 0 to a column keeps its index from being used. */
static const char audit[] =
    "SET enable_seqscan = off;"
    "SELECT 'the total is wrong' WHERE (SELECT sum(balance) FROM account) <> 1200 UNION ALL "
    "SELECT 'by_balance differs from its table' WHERE (SELECT sum(id + 1) FROM account WHERE balance > -1000000) <> 78 UNION ALL "
    "SELECT 'by_tag differs from its table' "
    "  WHERE ARRAY(SELECT id FROM account WHERE tag < 5 ORDER BY 1) <> ARRAY(SELECT id FROM account WHERE tag + 0 < 5 ORDER BY 1) UNION ALL "
    "SELECT 'by_terms differs from its table' WHERE ARRAY(SELECT id FROM account WHERE ARRAY[tag, balance] && '{0,1,2}' ORDER BY 1) "
    "  <> ARRAY(SELECT id FROM account WHERE tag + 0 IN (0, 1, 2) OR balance + 0 IN (0, 1, 2) ORDER BY 1) UNION ALL "
    "SELECT 'a name is there twice' FROM parent GROUP BY name + 0 HAVING count(*) > 1 UNION ALL "
    "SELECT 'a child has no parent' FROM child WHERE parent + 0 NOT IN (SELECT id + 0 FROM parent) UNION ALL "
    "SELECT object || ': ' || problem FROM unnest('{account,parent,child}'::regclass[]) t, cairn.check_table(t) "
    "  WHERE problem <> 'not valid' AND NOT (object = 'by_tag' AND problem = 'missing entries' AND "
    "    NOT (SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('by_tag')))";

/* Each statement is a transaction, as making a partitioned table takes a while. */
static const char partitioned_schema[] = /* a format: hash or group */
    "CREATE TABLE IF NOT EXISTS parent (id int PRIMARY KEY, name int UNIQUE) WITH (partitions = 2); COMMIT;"
    "CREATE TABLE IF NOT EXISTS child (id int PRIMARY KEY, parent int NOT NULL REFERENCES parent) WITH (replicas = 'all');"
    "COMMIT;"
    "CREATE TABLE IF NOT EXISTS account (id int PRIMARY KEY, balance int NOT NULL, tag int NOT NULL) "
    "  WITH (partitioning = '%s', partitions = 3);"
    "COMMIT;"
    "CREATE TABLE IF NOT EXISTS entry (account int, id int, note text, PRIMARY KEY (account, id)) "
    "  WITH (key = 'account', colocate_with = 'account'); COMMIT;"
    "CREATE INDEX IF NOT EXISTS by_balance ON account (balance);"
    "INSERT INTO account SELECT generate_series(0, 11), 100, 0 ON CONFLICT DO NOTHING;"
    "INSERT INTO entry SELECT mod(g, 12), g, rpad(g::text, 900, 'x') FROM generate_series(1, 120) g ON CONFLICT DO NOTHING";

/* Each account has ten entries. */
static const char *const distributed_audits[] = {
    "SELECT 'the total is wrong' FROM account HAVING sum(balance) <> 1200 OR count(*) <> 12",
    "SELECT 'the join is wrong' FROM account a JOIN entry e ON e.account = a.id "
    "  HAVING count(*) <> 120 OR sum(balance) <> 12000",
    "SELECT 'the join of one account is wrong' FROM account a, entry e WHERE a.id = 3 AND e.account = 3 "
    "  HAVING count(*) <> 10",
    "SELECT 'the join on notes is wrong' FROM entry a FULL JOIN entry b USING (note) HAVING count(*) <> 120 "
    "  OR sum(a.id + b.id) IS DISTINCT FROM 14520",
    "SELECT 'the groups are wrong' FROM (SELECT id % 7, count(*) FROM entry GROUP BY 1) g "
    "  HAVING count(*) <> 7 OR sum(count) <> 120",
    "SELECT 'the order is wrong' WHERE ARRAY(SELECT id FROM entry ORDER BY id) <> ARRAY(SELECT generate_series(1, 120))",
    "SELECT 'a child has no parent' FROM child c WHERE NOT EXISTS (SELECT FROM parent p WHERE p.id = c.parent)",
};

static const char *const schema_changes[] = {
    "CREATE INDEX CONCURRENTLY IF NOT EXISTS by_tag ON account (tag)",
    "ALTER TABLE account ADD IF NOT EXISTS note int DEFAULT 7",
    "REINDEX TABLE CONCURRENTLY parent",
    "DROP INDEX IF EXISTS by_tag",
    "REINDEX INDEX CONCURRENTLY by_balance",
    "ALTER TABLE account ALTER balance TYPE bigint",
    "REINDEX SCHEMA public",
    "CREATE INDEX IF NOT EXISTS by_tag ON account (tag)",
    "ALTER TABLE account DROP IF EXISTS note, ALTER balance TYPE int",
    "DROP INDEX IF EXISTS by_tag",
};

/* For the third workload. Each pair of views is replaced by one commit. */
static const char *const moves[] = {
    "ALTER TABLE account SET (partitions = 2)",
    "CREATE INDEX IF NOT EXISTS by_tag ON account (tag) WITH (local)",
    "CREATE OR REPLACE VIEW one AS SELECT 1 n; CREATE OR REPLACE VIEW other AS SELECT 1 n",
    "ALTER TABLE account SET (partitioning = 'group', partitions = 3)",
    "DROP INDEX IF EXISTS by_tag",
    "ALTER TABLE account RESET (partitioning)",
    "CREATE OR REPLACE VIEW one AS SELECT 2 n; CREATE OR REPLACE VIEW other AS SELECT 2 n",
    "ALTER TABLE parent SET (partitioning = 'range', split_at = '2')",
};
static const char moves_schema[] =
    "CREATE TABLE IF NOT EXISTS account (id int PRIMARY KEY, balance int NOT NULL, tag int NOT NULL);"
    "CREATE INDEX IF NOT EXISTS by_balance ON account (balance) WITH (buckets = 3);"
    "CREATE OR REPLACE VIEW one AS SELECT 0 n; CREATE OR REPLACE VIEW other AS SELECT 0 n;";
static const char moves_audit[] = "SELECT 'half a commit of DDL is seen' FROM one, other WHERE one.n <> other.n;";

/* For the fourth workload, before `schema`. */
static const char regions_schema[] =
    "CREATE TABLE IF NOT EXISTS account (id int PRIMARY KEY, balance int NOT NULL, tag int NOT NULL) "
    "  WITH (home_column = 'crdb_region', survive = 'region');"
    "CREATE TABLE IF NOT EXISTS parent (id int PRIMARY KEY, name int UNIQUE) "
    "  WITH (home_column = 'crdb_region', survive = 'region');"
    "CREATE TABLE IF NOT EXISTS child (id int PRIMARY KEY, parent int NOT NULL REFERENCES parent) LOCALITY GLOBAL;";
static const char *const region_changes[] = {
    "CREATE INDEX IF NOT EXISTS by_tag ON account (tag)",
    "ALTER TABLE child SET (home = 'uk', survive = 'region')",
    "ALTER TABLE account ADD IF NOT EXISTS note int DEFAULT 7",
    "ALTER TABLE parent SET LOCALITY GLOBAL",
    "DROP INDEX IF EXISTS by_tag",
    "ALTER TABLE child SET LOCALITY GLOBAL",
    "ALTER TABLE parent SET LOCALITY REGIONAL BY ROW",
    "ALTER TABLE account DROP IF EXISTS note",
};
/* Above READ COMMITTED, and with a system relation, a snapshot would ask all nodes. */
static const char regions_audit[] =
    "SELECT 'the total is wrong' FROM account HAVING sum(balance) <> 1200 OR count(DISTINCT id) <> 12 OR count(*) <> 12;"
    "SELECT 'a name is there twice' FROM parent GROUP BY name + 0 HAVING count(*) > 1;"
    "SELECT 'a child has no parent' FROM child WHERE parent + 0 NOT IN (SELECT id + 0 FROM parent);"
    "SELECT 'a child has no parent by key' FROM child c WHERE NOT EXISTS (SELECT FROM parent WHERE id = c.parent);"
    "SELECT 'an account is not found' FROM generate_series(0, 11) g WHERE (SELECT id FROM account WHERE id = g) IS NULL;"
    "SELECT 'account 3 is not found' WHERE (SELECT count(*) FROM account WHERE id = 3) <> 1";

/* For the fifth workload. Keys filter only the scans of cached tables, and only if they are few beside the rows. */
static const char shuffles_schema[] =
    "CREATE TABLE IF NOT EXISTS item (id int PRIMARY KEY, code int) WITH (partitions = 3); COMMIT;"
    "CREATE TABLE IF NOT EXISTS sale (id int PRIMARY KEY, code int) WITH (partitions = 3, cache); COMMIT;"
    "INSERT INTO item SELECT g, 11 - g FROM generate_series(0, 11) g ON CONFLICT DO NOTHING;"
    "INSERT INTO sale SELECT g, g % 60 FROM generate_series(1, 300) g ON CONFLICT DO NOTHING; COMMIT; ANALYZE";
static const char shuffles_audit[] =
    "SET cairn.distribute = always; SET cairn.distributed_joins = shuffle;"
    "SELECT 'the shuffled join is wrong' FROM item WHERE EXISTS (SELECT FROM sale WHERE sale.code = item.code) "
    "  HAVING count(*) <> 12 OR sum(id) <> 66";

/* For the sixth workload. The lines are most of the database, so its splits fall among them. */
static const char aligned_schema[] =
    "CREATE TABLE IF NOT EXISTS basket (id bigint PRIMARY KEY);"
    "CREATE TABLE IF NOT EXISTS line (basket int, number int, note text, PRIMARY KEY (basket, number));"
    "INSERT INTO basket SELECT generate_series(1, 9) ON CONFLICT DO NOTHING;"
    "INSERT INTO line SELECT g / 43, g, rpad('', 300) FROM generate_series(0, 386) g ON CONFLICT DO NOTHING";
static const char aligned_audit[] = "SET cairn.distribute = always; SET enable_nestloop = off;"
                                    "SELECT 'the aligned join is wrong' FROM basket FULL JOIN line ON basket = id "
                                    "  HAVING count(*) <> 388 OR count(id) <> 345;"
                                    "SELECT 'a group is not whole' FROM line GROUP BY basket HAVING count(*) <> 43";

enum workload_kind {
    WORKLOAD_PLAIN,
    WORKLOAD_DISTRIBUTED,
    WORKLOAD_MOVES,
    WORKLOAD_REGIONS,
    WORKLOAD_SHUFFLES,
    WORKLOAD_ALIGNED
};
enum client_role { ROLE_AUDITOR, ROLE_SCHEMA, ROLE_WRITER };

struct workload;

struct client {
    struct pg_client pg;
    struct workload *workload;
    enum client_role role;
};

struct workload {
    bool grouped; /* the colocated tables of a distributed workload are a table group */
    struct sim_cluster *cluster;
    struct rng rng;
    struct client clients[CLIENTS];
    bool distributed, moves, regions, shuffles, aligned, schema_made, stopping;
    bool large; /* statements and commits take the way of large ones */
    uint64_t succeeded[ROLE_WRITER + 1];
    char finding[2100];
};

static void find(struct client *client, const char *what, int length)
{
    struct workload *workload = client->workload;
    if (workload->finding[0] == 0)
        snprintf(workload->finding, sizeof workload->finding, "%.*s, after: %s", length, what, client->pg.request);
}

static void choose_write(struct client *client)
{
    static const char *const levels[] = {"READ COMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"};
    struct rng *rng = &client->workload->rng;
    int from = (int)rng_below(rng, ACCOUNTS), to = (int)rng_below(rng, ACCOUNTS), amount = (int)rng_below(rng, 10);
    int parent = (int)rng_below(rng, PARENTS), other = (int)rng_below(rng, PARENTS);
    char *text = client->pg.request;
    size_t size = sizeof client->pg.request;
    if (client->workload->regions && rng_chance(rng, 6)) {
        snprintf(text, size, "UPDATE account SET crdb_region = gateway_region() WHERE id = %d", from);
        return;
    }
    switch (rng_below(rng, client->workload->large ? 11 : 9)) {
    case 0: snprintf(text, size, "INSERT INTO parent VALUES (%d, %d)", parent, other); break;
    case 1: snprintf(text, size, "UPDATE parent SET name = %d WHERE id = %d", other, parent); break;
    case 2: snprintf(text, size, "DELETE FROM parent WHERE id = %d", parent); break;
    case 3:
        snprintf(text, size,
                 "INSERT INTO child VALUES (%d, %d) ON CONFLICT (id) DO UPDATE SET parent = excluded.parent", other,
                 parent);
        break;
    case 4:
        snprintf(text, size, "BEGIN; INSERT INTO child VALUES (%d, %d); SELECT pg_sleep(0.1); COMMIT", other, parent);
        break;
    case 5: snprintf(text, size, "DELETE FROM child WHERE parent = %d", parent); break;
    case 9: snprintf(text, size, "UPDATE account SET id = (id + 1) %% %d", ACCOUNTS); break;
    case 10: /* if it writes back what it has scanned, one side of a transfer is lost */
        snprintf(text, size, "UPDATE account SET tag = %d WHERE id %% 2 = 0", amount);
        break;
    default:
        snprintf(text, size,
                 "BEGIN ISOLATION LEVEL %s; UPDATE account SET balance = balance - %d, tag = %d WHERE id = %d;"
                 "UPDATE account SET balance = balance + %d WHERE id = %d; COMMIT",
                 levels[rng_below(rng, ARRAY_COUNT(levels))], amount, amount, MIN(from, to), amount, MAX(from, to));
    }
}

static void choose_distributed_audit(struct client *client)
{
    static const char *const joins[] = {"auto", "broadcast", "shuffle"};
    struct rng *rng = &client->workload->rng;
    const char *join = joins[rng_below(rng, ARRAY_COUNT(joins))];
    const char *memory = rng_below(rng, 2) != 0 ? "64kB" : "64MB";
    const char *query = distributed_audits[rng_below(rng, ARRAY_COUNT(distributed_audits))];
    if (rng_below(rng, 8) == 0) query = audit;
    snprintf(client->pg.request, sizeof client->pg.request,
             "SET cairn.distribute = always; SET cairn.distributed_joins = %s; SET cairn.statement_memory = '%s';"
             "SET cairn.repeat_lost_tasks = %s; %s",
             join, memory, join == joins[2] && strcmp(memory, "64MB") == 0 ? "on" : "off", query);
}

/* Conflicts, broken constraints, and a cluster that can't answer are expected. */
static bool is_expected(const char *sqlstate)
{
    static const char *const expected[] = {"40", "23505", "23503", "57P", "53", "72000"};
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++)
        if (strncmp(sqlstate, expected[i], strlen(expected[i])) == 0) return true;
    return false;
}

static struct client *client_of(struct pg_client *pg) { return CONTAINER_OF(pg, struct client, pg); }

static void on_row(struct pg_client *pg, struct bytes value)
{
    if (client_of(pg)->role == ROLE_AUDITOR) find(client_of(pg), (const char *)value.p, (int)value.n);
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    struct client *client = client_of(pg);
    /* A change whose client has given up may still run, and overtake a later one. */
    bool overtaken = (client->workload->moves || client->workload->regions) && client->role == ROLE_SCHEMA &&
                     (strcmp(sqlstate, "55006") == 0 || strcmp(sqlstate, "42P16") == 0);
    if (!is_expected(sqlstate) && !overtaken) find(client, message, 400);
}

static void on_succeeded(struct pg_client *pg)
{
    struct workload *workload = client_of(pg)->workload;
    workload->succeeded[client_of(pg)->role] += workload->schema_made;
    workload->schema_made = true;
}

static bool is_wanted(struct pg_client *pg)
{
    const struct client *client = client_of(pg);
    const struct workload *workload = client->workload;
    return (client == workload->clients || workload->schema_made) &&
           (client->role == ROLE_AUDITOR || !workload->stopping);
}

static void choose_in_regions(struct client *client)
{
    struct workload *workload = client->workload;
    const char *text = rng_chance(&workload->rng, 4) ? audit : regions_audit;
    if (client->role == ROLE_SCHEMA)
        text = region_changes[workload->succeeded[ROLE_SCHEMA] % ARRAY_COUNT(region_changes)];
    snprintf(client->pg.request, sizeof client->pg.request, "%s%s", workload->schema_made ? text : regions_schema,
             workload->schema_made ? "" : schema);
}

static void choose(struct pg_client *pg)
{
    struct client *client = client_of(pg);
    const struct workload *workload = client->workload;
    const char *change = schema_changes[workload->succeeded[ROLE_SCHEMA] % ARRAY_COUNT(schema_changes)];
    if (workload->moves) change = moves[workload->succeeded[ROLE_SCHEMA] % ARRAY_COUNT(moves)];
    snprintf(pg->request, sizeof pg->request, "%s%s",
             !workload->moves || client->role == ROLE_SCHEMA ? ""
             : workload->schema_made                         ? moves_audit
                                                             : moves_schema,
             client->role == ROLE_SCHEMA ? change
             : workload->schema_made     ? audit
                                         : schema);
    if (client->role != ROLE_SCHEMA && workload->distributed && !workload->schema_made)
        snprintf(pg->request, sizeof pg->request, partitioned_schema, workload->grouped ? "group" : "hash");
    if (client->role == ROLE_AUDITOR && workload->distributed && workload->schema_made)
        choose_distributed_audit(client);
    if (workload->regions) choose_in_regions(client);
    if (client->role == ROLE_WRITER) choose_write(client);
}

static void choose_shuffle(struct pg_client *pg)
{
    struct workload *workload = client_of(pg)->workload;
    const char *text = workload->aligned ? (workload->schema_made ? aligned_audit : aligned_schema)
                                         : (workload->schema_made ? shuffles_audit : shuffles_schema);
    snprintf(pg->request, sizeof pg->request, "SET cairn.repeat_lost_tasks = %s; %s",
             rng_chance(&workload->rng, 4) ? "off" : "on", text);
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    static const uint64_t rest_ms_max[] = {[ROLE_AUDITOR] = 200, [ROLE_SCHEMA] = 1000, [ROLE_WRITER] = 60};
    struct workload *workload = ctx;
    for (size_t i = 0; i < CLIENTS; i++) {
        enum client_role role = (enum client_role)MIN(i, (size_t)ROLE_WRITER);
        if (workload->distributed && i >= CLIENTS - 2) role = ROLE_AUDITOR;
        if (workload->shuffles) role = ROLE_AUDITOR;
        workload->clients[i] = (struct client){
            {workload->cluster, &workload->rng, rest_ms_max[role], is_wanted, choose, on_row, on_error, on_succeeded},
            workload,
            role};
        if (workload->shuffles) workload->clients[i].pg.choose = choose_shuffle;
        pg_client_start(&workload->clients[i].pg, loops[0]);
    }
}

/* Splits a partition of the table that was made last. */
static void split_newest_table(struct sim_cluster *cluster, size_t turn)
{
    const struct catalog *catalog = cluster_catalog(cluster);
    struct catalog_partition partition;
    uint64_t ids[16];
    size_t count = 0;
    for (struct catalog_at at = {0};
         catalog != NULL && count < ARRAY_COUNT(ids) &&
         catalog_each_of(catalog, catalog->tables[catalog->table_count - 1].id, &at, &partition);)
        ids[count++] = partition.id;
    if (count > 0) admin_split_middle(cluster, ids[turn % count]);
}

static void run_seed(uint64_t seed, enum workload_kind kind, struct workload *workload)
{
    bool distributed = kind == WORKLOAD_DISTRIBUTED;
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_CUT_ONE_WAY |
                            1u << FAULT_ISOLATE | 1u << FAULT_RESET | 1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP |
                            1u << FAULT_DISK_STALL | 1u << FAULT_STOP | 1u << FAULT_FRAME_DROP |
                            1u << FAULT_FRAME_REPEAT | 1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT | 1u << FAULT_MERGE |
                            (distributed ? 1u << FAULT_ADD_NODE | 1u << FAULT_DRAIN : 0);
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 2, .fault_every_ns = 2 * NS_PER_S, .faults = faults};
    options.large_transactions = seed >= FIRST_LARGE_SEED;
    options.far_regions = kind == WORKLOAD_REGIONS;
    *workload = (struct workload){
        .cluster = sim_cluster_new(world, &options), .distributed = distributed, .moves = kind == WORKLOAD_MOVES};
    workload->grouped = seed % 2 != 0;
    workload->large = options.large_transactions;
    workload->regions = options.far_regions;
    workload->aligned = kind == WORKLOAD_ALIGNED;
    workload->shuffles = kind == WORKLOAD_SHUFFLES || workload->aligned;
    rng_init(&workload->rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, workload);
    for (int i = 0; i < 60 && !workload->schema_made; i++) world_run(world, NS_PER_S);
    for (size_t turn = 0; turn < 3; turn++) { /* so that rows, index entries and definitions lie apart */
        split_newest_table(workload->cluster, turn);
        world_run(world, NS_PER_S);
    }
    sim_cluster_disturb(workload->cluster, true);
    for (size_t second = 0; second < (workload->regions ? 60 : 20) && workload->finding[0] == 0; second++) {
        if (distributed && second % 4 == 0) split_newest_table(workload->cluster, second / 4);
        world_run(world, NS_PER_S);
    }
    sim_cluster_heal(workload->cluster);
    workload->stopping = true;
    uint64_t audits = workload->succeeded[ROLE_AUDITOR];
    for (int i = 0; i < 90 && workload->succeeded[ROLE_AUDITOR] < audits + 10; i++) world_run(world, NS_PER_S);
    if (workload->succeeded[ROLE_AUDITOR] < audits + 10) find(&workload->clients[0], "no answer after the faults", 100);
    if (sim_cluster_finding(workload->cluster) != NULL)
        find(&workload->clients[0], sim_cluster_finding(workload->cluster), 400);
    printf("seed %d: %d writes, %d schema changes, %d audits. %.300s\n", (int)seed,
           (int)workload->succeeded[ROLE_WRITER], (int)workload->succeeded[ROLE_SCHEMA],
           (int)workload->succeeded[ROLE_AUDITOR], workload->finding);
    fflush(stdout);
    sim_cluster_free(workload->cluster);
    world_free(world);
}

static uint64_t seed_count;

static void test_the_rules_hold_under_faults(void **state)
{
    static struct workload workload;
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed, WORKLOAD_PLAIN, &workload);
        assert_string_equal(workload.finding, "");
        assert_true(workload.succeeded[ROLE_WRITER] > 20 && workload.succeeded[ROLE_SCHEMA] > 0);
    }
}

static void test_distributed_answers_are_whole(void **state)
{
    static struct workload workload;
    for (uint64_t seed = 1; seed <= (seed_count + 1) / 2; seed++) {
        run_seed(seed, WORKLOAD_DISTRIBUTED, &workload);
        assert_string_equal(workload.finding, "");
        assert_true(workload.succeeded[ROLE_WRITER] > 10 && workload.succeeded[ROLE_AUDITOR] > 30);
    }
}

static void test_the_rules_hold_for_large_transactions(void **state)
{
    static struct workload workload;
    for (uint64_t i = 0; i < seed_count; i++) {
        run_seed(FIRST_LARGE_SEED + i, i % 4 == 3 ? WORKLOAD_DISTRIBUTED : WORKLOAD_PLAIN, &workload);
        assert_string_equal(workload.finding, "");
        assert_true(workload.succeeded[ROLE_WRITER] > 10);
    }
}

static void test_tables_move_under_faults(void **state)
{
    static struct workload workload;
    for (uint64_t seed = 1; seed <= (seed_count + 1) / 2; seed++) {
        run_seed(seed % 4 == 0 ? FIRST_LARGE_SEED + seed : seed, WORKLOAD_MOVES, &workload);
        assert_string_equal(workload.finding, "");
        assert_true(workload.succeeded[ROLE_WRITER] > 10 && workload.succeeded[ROLE_SCHEMA] > 0);
    }
}

static void test_regions_under_faults(void **state)
{
    static struct workload workload;
    for (uint64_t seed = 1; seed <= seed_count / 3; seed++) {
        run_seed(seed, WORKLOAD_REGIONS, &workload);
        assert_string_equal(workload.finding, "");
        assert_true(workload.succeeded[ROLE_WRITER] > 5);
    }
}

static void test_shuffles_under_faults(void **state)
{
    static struct workload workload;
    for (uint64_t seed = 1; seed <= seed_count / 2; seed++) {
        run_seed(seed, WORKLOAD_SHUFFLES, &workload);
        assert_string_equal(workload.finding, "");
        assert_true(workload.succeeded[ROLE_AUDITOR] > 30);
    }
}

static void test_aligned_tables_under_faults(void **state)
{
    static struct workload workload;
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed, WORKLOAD_ALIGNED, &workload);
        assert_string_equal(workload.finding, "");
        assert_true(workload.succeeded[ROLE_AUDITOR] > 30);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_of_large_transactions_are_found(void **state)
{
    static const char *const bugs[] = {"sql_removal_undoes_addition", "txn_exact_list_misses_last_key",
                                       "scanned_rows_not_probed"};
    static struct workload workload;
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        printf("planted: %s\n", bugs[i]);
        mutation_set(bugs[i]);
        workload.finding[0] = 0;
        for (uint64_t seed = 0; seed < HUNT_SEEDS && workload.finding[0] == 0; seed++)
            run_seed(FIRST_LARGE_SEED + seed, WORKLOAD_PLAIN, &workload);
        mutation_set(NULL);
        assert_string_not_equal(workload.finding, "");
    }
}

static void hunt(const char *bug, enum workload_kind kind)
{
    static struct workload workload;
    printf("planted: %s\n", bug);
    mutation_set(bug);
    workload.finding[0] = 0;
    for (uint64_t seed = 1; seed <= HUNT_SEEDS && workload.finding[0] == 0; seed++) run_seed(seed, kind, &workload);
    mutation_set(NULL);
    assert_string_not_equal(workload.finding, "");
}

static void test_planted_bugs_of_moves_are_found(void **state)
{
    hunt("sql_move_misses_changes", WORKLOAD_MOVES);
    hunt("sql_last_bucket_skipped", WORKLOAD_MOVES);
    hunt("sql_schema_log_skipped", WORKLOAD_MOVES);
}

static void test_planted_bugs_of_shuffles_are_found(void **state)
{
    hunt("exchange_keys_of_one_consumer_missed", WORKLOAD_SHUFFLES);
    hunt("moved_worker_misses_taken_frames", WORKLOAD_SHUFFLES);
}

static void test_planted_bugs_of_aligned_tables_are_found(void **state)
{
    hunt("joined_tables_divided_apart", WORKLOAD_ALIGNED);
    hunt("boundary_among_equal_keys", WORKLOAD_ALIGNED);
}

static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"sql_index_entry_left",        "sql_unique_not_checked",
                                       "sql_parent_not_locked",       "sql_schema_not_guarded",
                                       "split_off_partition_skipped", "exchange_frame_loss_ignored",
                                       "sql_replacement_not_filled",  "sql_first_term_skipped"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++)
        hunt(bugs[i], strncmp(bugs[i], "sql_", 4) != 0 ? WORKLOAD_DISTRIBUTED : WORKLOAD_PLAIN);
}
#endif

/* The optional arguments are the number of seeds, and a pattern for the names of the tests to run. */
int main(int argc, char **argv)
{
    seed_count = by_tier(1, SEEDS);
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    if (argc > 2) cmocka_set_test_filter(argv[2]);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_rules_hold_under_faults),
        cmocka_unit_test(test_distributed_answers_are_whole),
        cmocka_unit_test(test_the_rules_hold_for_large_transactions),
        cmocka_unit_test(test_tables_move_under_faults),
        cmocka_unit_test(test_regions_under_faults),
        cmocka_unit_test(test_shuffles_under_faults),
        cmocka_unit_test(test_aligned_tables_under_faults),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_of_large_transactions_are_found),
        cmocka_unit_test(test_planted_bugs_of_moves_are_found),
        cmocka_unit_test(test_planted_bugs_of_shuffles_are_found),
        cmocka_unit_test(test_planted_bugs_of_aligned_tables_are_found),
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
