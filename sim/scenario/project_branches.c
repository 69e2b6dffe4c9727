/* project_branches.c - a project is branched, with and without a mask, under all faults, while it is written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each transaction adds a row, a key, a document and a record, so a copy of one moment has as many of each. Some resets are cancelled.
 * The clients are fibers of the nodes, and die with them. */
#include "sim/scenario/project_branches.h"

#include "data/projects.h"
#include "model/catalog/catalog_hold.h"
#include "node/project/branch/project_branch.h"
#include "sim/cluster_internal.h"
#include "sql/session/embedded.h"
#include "topic/topic.h"

enum { BRANCHES_MAX = 6, REQUESTS_MAX = 64, WRITES_PER_REQUEST = 12 };

static const char WRITE[] =
    "WITH added AS (INSERT INTO items DEFAULT VALUES RETURNING id) SELECT cairn.set_key('default', id, 'x'), "
    "cairn.insert_document('store', 'items', to_jsonb(added)), cairn.produce('items', 'k', 'x') FROM added";

struct known_branch {
    char name[8];
    bool is_masked;
    bool must_exist, was_refused;
    unsigned least_items; /* those that were acknowledged before its last copy was asked for */
};

struct branch_order {
    struct known_branch *branch;
    struct data *data;
    bool is_reset, is_done;
    uint64_t cancel_ns;
};

static struct workload {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    struct known_branch branches[BRANCHES_MAX];
    struct branch_order orders[REQUESTS_MAX];
    unsigned branch_count, order_count, acknowledged, checked, leftovers;
    char finding[300];
} run;

static void found(const char *text)
{
    if (run.finding[0] == 0) snprintf(run.finding, sizeof run.finding, "%.290s", text);
}

/* ---- clients ---- */

static const struct project *find_project(struct data *d, const char *name)
{
    return policy_open_project(access_cluster_policy(data_access(d)), bytes_str(name));
}

static bool query(struct data *d, const char *project_name, const char *sql, struct sql_error *err)
{
    const struct project *project = find_project(d, project_name);
    struct data *own = project != NULL ? data_of_project(d, project->id) : NULL;
    if (own == NULL) return sql_fail(err, "57P03", "the project is not served");
    struct embedded_pool pool = {data_servers(own)->sql};
    struct sql_txn *txn = NULL;
    bool ok = embedded_take(&pool, PRINCIPAL_NODE, &txn, err) && embedded_query(txn, bytes_str(sql), err);
    embedded_give(&pool, txn);
    embedded_pool_deinit(&pool);
    return ok;
}

static void write_items(void *data)
{
    struct sql_error err = {0};
    for (int i = 0; i < WRITES_PER_REQUEST && query(data, "shop", WRITE, &err); i++) run.acknowledged++;
}

static bool is_cancelled(void *order) { return world_now_ns(run.world) >= ((struct branch_order *)order)->cancel_ns; }

static void carry_out(void *ctx)
{
    struct branch_order *order = ctx;
    struct known_branch *branch = order->branch;
    struct branch_request request = {
        order->data, PRINCIPAL_NODE, branch->name, .parent = "shop", .is_cancelled = is_cancelled, .ctx = order};
    struct project_login login;
    struct error err;
    unsigned acknowledged = run.acknowledged;
    if (branch->is_masked) request.mask = BYTES_LIT("UPDATE items SET is_masked = true");
    enum status st = order->is_reset ? project_branch_reset(&request, &err)
                                     : project_branch_create(&request, &login, &err);
    if (st == ST_OK) branch->least_items = acknowledged;
    branch->must_exist |= st == ST_OK;
    branch->was_refused |= !order->is_reset && st != ST_OK && st != ST_OUTCOME_UNKNOWN;
    order->is_done = true;
}

static void start_order(void *order) { data_spawn(((struct branch_order *)order)->data, carry_out, order); }
static void start_writer(void *data) { data_spawn(data, write_items, data); }

/* NULL: the chosen one does not serve now. */
static struct data *choose_node(void)
{
    const struct sim_server *server = &run.cluster->servers[rng_below(&run.rng, 3)];
    struct data *d = !server->gone && server->node != NULL && server->ready ? server->node->shards[0].data : NULL;
    return d != NULL && !data_stopping(d) ? d : NULL;
}

static void branch_or_reset(void)
{
    struct data *d = choose_node();
    if (d == NULL) return;
    struct branch_order *order = &run.orders[run.order_count++];
    bool is_reset = run.branch_count == BRANCHES_MAX || run.order_count % 3 == 0;
    unsigned number = is_reset ? (unsigned)rng_below(&run.rng, run.branch_count) : run.branch_count++;
    *order = (struct branch_order){&run.branches[number], d, is_reset, .cancel_ns = UINT64_MAX};
    if (is_reset && rng_below(&run.rng, 2) == 0)
        order->cancel_ns = world_now_ns(run.world) + rng_below(&run.rng, NS_PER_S);
    snprintf(order->branch->name, sizeof order->branch->name, "b%c", '0' + (char)number);
    order->branch->is_masked = number % 2 != 0;
    world_call(data_loop(d), start_order, order);
    for (int i = 0; i < 20 && !order->is_done; i++) {
        if (i < 4 && (d = choose_node()) != NULL) world_call(data_loop(d), start_writer, d);
        world_run(run.world, 300 * NS_PER_MS);
    }
}

static void work_for(uint64_t seconds)
{
    uint64_t until_ns = world_now_ns(run.world) + seconds * NS_PER_S;
    while (world_now_ns(run.world) < until_ns && run.order_count < REQUESTS_MAX) {
        branch_or_reset();
        world_run(run.world, rng_between(&run.rng, 1, 1000) * NS_PER_MS);
    }
}

/* ---- checks ---- */

static void must_query(struct data_session *s, const char *project, const char *sql, struct error *err)
{
    struct sql_error cause = {0};
    for (int attempt = 0; attempt < 5; attempt++) {
        if (query(data_of(s), project, sql, &cause)) return;
        MUST(data_sleep(s, NS_PER_S, err));
    }
    found(cause.message);
}

static void audit(struct data_session *s, const struct known_branch *branch, struct error *err)
{
    char sql[1000];
    snprintf(
        sql, sizeof sql,
        "DO $$ DECLARE n int := (SELECT count(*) FROM items); masked bool := %d <> 0; BEGIN "
        "ASSERT n >= %u, 'a branch lacks an acknowledged commit';"
        "ASSERT n = (SELECT count(*) FROM items WHERE is_masked = masked), 'a row is wrongly masked';"
        "ASSERT n = (SELECT count(*) FROM cairn.entries('default')), 'the keys differ from the rows';"
        "ASSERT n = (SELECT count(*) FROM cairn.documents('store', 'items')), 'the documents differ from the rows';"
        "ASSERT n * (NOT masked)::int = (SELECT count(*) FROM read_topic('items') AS t (_value text)), "
        "'the records differ from the rows'; END $$",
        branch->is_masked, branch->least_items);
    must_query(s, branch->name, sql, err);
    run.checked++;
}

static void audit_all(struct data_session *s, struct error *err)
{
    for (const struct known_branch *branch = run.branches; branch < run.branches + run.branch_count; branch++) {
        bool exists = find_project(data_of(s), branch->name) != NULL;
        if (exists && branch->was_refused) found("a client was told the wrong outcome");
        if (!exists && branch->must_exist) found("a branch is lost");
        if (exists) audit(s, branch, err);
    }
}

static void count_leftovers(struct data_session *s, struct error *err)
{
    const struct policy *policy = access_cluster_policy(data_access(data_of(s)));
    const struct catalog *catalog = gate_catalog(data_gate(data_of(s)));
    struct catalog_hold hold;
    run.leftovers = 0;
    for (size_t i = 0; i < policy->project_count; i++) run.leftovers += policy->projects[i].state != PROJECT_OPEN;
    for (size_t i = 0; i < catalog->table_count; i++) {
        uint32_t project = definition_project(&catalog->tables[i].is);
        run.leftovers += project != PROJECT_DEFAULT && policy_project(policy, project) == NULL;
    }
    for (size_t at = 0; catalog_next_hold(catalog, &at, &hold);) run.leftovers++;
}

/* ---- a run ---- */

static enum status add_parent(struct policy *policy, void *login, struct error *err)
{
    struct project *project;
    MUST(policy_add_project(policy, "shop", 0, &project, err));
    project->state = PROJECT_OPEN;
    return project_login_install(project, login, err);
}

static void create_parent(struct data_session *s, struct error *err)
{
    struct project_login login;
    MUST(project_login_make(data_access(data_of(s)), &login, err));
    MUST(access_edit_projects(data_access(data_of(s)), add_parent, &login, err));
    struct data *parent = data_of_project(data_of(s), find_project(data_of(s), "shop")->id);
    struct data_session *inside = data_session_open(parent, PRINCIPAL_NODE);
    MUST(topic_create(inside, BYTES_LIT("items"), &(struct topic){.partition_count = 2}, err));
    data_session_close(inside);
    must_query(s, "shop", "CREATE TABLE items (id serial PRIMARY KEY, is_masked bool DEFAULT false)", err);
    must_query(s, "shop", WRITE, err);
}

struct scenario_result project_branches_under_faults(struct world *world, uint64_t seconds)
{
    uint64_t seed = world_seed(world);
    struct sim_cluster_options options = {.nodes = 3,
                                          .shards = 1 + seed / 2 % 2,
                                          .partitions = 2,
                                          .fault_every_ns = 2 * NS_PER_S,
                                          .faults = UINT32_MAX >> (32 - FAULT_COUNT),
                                          .split_keys = 200,
                                          .without_undo = true};
    char why[200];
    run = (struct workload){world, sim_cluster_new(world, &options)};
    rng_init(&run.rng, seed);
    world_run(world, 5 * NS_PER_S);
    scenario_act(run.cluster, create_parent);
    work_for(5);
    sim_cluster_disturb(run.cluster, true);
    work_for(seconds);
    sim_cluster_heal(run.cluster);
    for (int i = 0; i < 300 && !sim_cluster_whole(run.cluster, why, sizeof why); i++) world_run(world, NS_PER_S);
    run.leftovers = 1;
    for (int i = 0; i < 40 && run.leftovers != 0; i++) {
        world_run(world, 5 * NS_PER_S);
        scenario_act(run.cluster, count_leftovers);
    }
    if (run.leftovers != 0) found("a failed attempt is not undone");
    scenario_act(run.cluster, audit_all);
    printf("seed %d: %u requests and %u commits left %u branches. %s\n", (int)seed, run.order_count, run.acknowledged,
           run.checked, run.finding);
    return scenario_end(run.cluster, run.finding, run.checked);
}
