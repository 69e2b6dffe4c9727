/* branches.c - branches of the default project are created, written, reset and dropped under all faults, while that is written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An item is a row, a key, a document and a file, which one transaction adds or removes. Each writer's transaction raises its counter,
 * adds an item and removes an older one. So the counters of a database say which items it must have, in all four models.
 * The parent's clients speak SQL. Those of a branch would need a password, so they are fibers of the nodes, and die with them. */
#include "sim/scenario/branches.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "blob/files/files.h"
#include "data/bulk/transfer.h"
#include "data/changes/holds.h"
#include "data/clock.h"
#include "data/data_node.h"
#include "data/projects.h"
#include "node/project/branch/project_branch.h"
#include "replica/apply/clone.h"
#include "replica/host/host_internal.h"
#include "router/admin/table_change.h"
#include "sim/cluster_internal.h"
#include "sim/workload/pg_client.h"
#include "sql/session/session.h"

enum {
    WRITERS = 4,
    BRANCHES_MAX = 40,
    ITEMS_MAX = 50000,
    CHUNKS_OF_FILE = 2,
    ANSWER_BYTES = 400,
    ORDERS_MAX = 512,
    TWIN_EVERY = 2
};

static const char *const SCHEMA[] = {
    ("CREATE TABLE counters (writer int PRIMARY KEY, n int); INSERT INTO counters SELECT generate_series(0, 3), 0;"
     "CREATE TABLE items (id int PRIMARY KEY) WITH (partitions = 2); CREATE TABLE own (added int, removed int);"
     "CREATE TABLE ballast AS SELECT generate_series(1, 500) n, repeat('x', 40) filler;"
     "UPDATE ballast SET filler = (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 2500) i) WHERE n = 250"),
    ("CREATE FUNCTION spread() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF TG_OP = 'INSERT' THEN "
     "PERFORM cairn.set_key('default', NEW.id, 'x'), cairn.insert_document('store', 'items', to_jsonb(NEW)), "
     "cairn.put_file('/pictures/' || NEW.id, lpad(NEW.id::text, 4000)); ELSE PERFORM cairn.delete_key('default', OLD.id), "
     "cairn.delete_document('store', 'items', to_jsonb(OLD)), cairn.delete_file('/pictures/' || OLD.id); END IF; RETURN NULL; END $$;"
     "CREATE TRIGGER spread AFTER INSERT OR DELETE ON items FOR EACH ROW EXECUTE FUNCTION spread();"
     "CREATE PROCEDURE step(w int) LANGUAGE plpgsql AS $$ DECLARE item int; BEGIN "
     "UPDATE counters SET n = n + 1 WHERE writer = w RETURNING 10000 * (w + 1) + n INTO item;"
     "INSERT INTO items VALUES (item); DELETE FROM items WHERE id = item - 5; END $$; CALL step(0)"),
    "SELECT cairn.set_retention('1 day'), cairn.set_collection_retention('10 s'), cairn.set_bucket_retention('pictures', '10 s')",
};

#define COUNTERS "SELECT string_agg(n::text, ' ' ORDER BY writer) FROM "
#define DIFFER(what, query)                                         \
    "SELECT 'the " what " differ from the rows' WHERE ARRAY(" query \
    " ORDER BY 1) <> ARRAY(SELECT id FROM items ORDER BY 1)"
static const char *const AUDIT[] = {
    DIFFER("counters", "SELECT 10000 * (writer + 1) + generate_series(greatest(n - 4, 1), n) FROM counters "
                       "UNION SELECT added FROM own EXCEPT SELECT removed FROM own"),
    DIFFER("keys", "SELECT key::int FROM cairn.entries('default')"),
    DIFFER("documents", "SELECT (document ->> 'id')::int FROM cairn.documents('store', 'items')"),
    DIFFER("files", "SELECT line::int FROM read_text('/pictures')"),
    "SELECT 'a table lacks rows' FROM ballast HAVING count(*) <> 500 OR sum(length(filler)) <> 99960",
};

struct known_branch {
    enum { MAY_EXIST, EXISTS, IS_GONE } state;
    bool was_dropped;        /* by the rival */
    uint64_t least[WRITERS]; /* what was acknowledged before it was asked for */
};

/* What a fiber does for a client. It may outlast that one's patience. */
struct order {
    enum order_verb { CREATE, CREATE_OF_THE_PAST, RESET, DROP, QUERY } verb;
    char branch[8], sql[400];
    struct data *data;
    bool is_done;
    enum status status;
    struct error err;
    char answer[ANSWER_BYTES];
};

static struct workload {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client writers[WRITERS], driver;
    struct order orders[ORDERS_MAX]; /* a ring */
    unsigned order_count;
    bool is_writing;
    uint64_t acknowledged[WRITERS];

    enum { HANGING_UP, UNSENT, SENT, SUCCEEDED } asking;
    char database[32], answer[ANSWER_BYTES], sqlstate[6], error[200];

    struct known_branch branches[BRANCHES_MAX];
    unsigned branch_count, compared, next_item;
    bool is_used[ITEMS_MAX];
    uint64_t stored;
    const char *sought;                                                /* the branch whose moment is to be `stored` */
    void (*mishap)(struct sim_server *server, struct replica *source); /* is to meet the next clone; NULL: it has */
    char finding[300];
} run;

static void found(const char *text)
{
    if (run.finding[0] == 0) snprintf(run.finding, sizeof run.finding, "%.290s", text);
}

/* ---- clients ---- */

/* Every fourth branch is the rival's to drop, also while it is being created. */
static bool is_contested(unsigned number) { return number % 4 == 3; }

static bool is_wanted(struct pg_client *pg) { return pg == &run.driver ? run.asking == UNSENT : run.is_writing; }

static void choose(struct pg_client *pg)
{
    if (pg == &run.driver) run.asking = SENT;
    else snprintf(pg->request, sizeof pg->request, "CALL step(%d)", (int)(pg - run.writers));
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    if (pg == &run.driver) snprintf(run.answer, sizeof run.answer, "%.*s", (int)value.n, (const char *)value.p);
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    if (pg != &run.driver) return;
    snprintf(run.sqlstate, sizeof run.sqlstate, "%s", sqlstate);
    snprintf(run.error, sizeof run.error, "%s", message);
    run.asking = SENT;
}

static void on_succeeded(struct pg_client *pg)
{
    if (pg == &run.driver) run.asking = SUCCEEDED;
    else run.acknowledged[pg - run.writers]++;
}

static void start_client(struct pg_client *pg, uint64_t rest_ms, const char *database, struct env_loop *loop)
{
    *pg = (struct pg_client){run.cluster, &run.rng, rest_ms,      is_wanted,           choose,
                             on_row,      on_error, on_succeeded, .database = database};
    pg_client_start(pg, loop);
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < WRITERS; i++) start_client(&run.writers[i], 200, "shop", loops[0]);
    start_client(&run.driver, 10, run.database, loops[0]);
}

static void hang_up(void *ctx)
{
    if (run.driver.stream != NULL) pg_client_disconnect(&run.driver);
    run.asking = UNSENT; /* only now, or the statement could go out on the old connection */
}

/* ---- orders ---- */

static void drop_description(void *ctx, const struct sql_result_shape *shape) {}
static void drop_tag(void *ctx, const char *tag) {}
static void drop_notice(void *ctx, const char *severity, const struct sql_error *notice) {}

/* The queries answer texts. */
static bool keep_row(void *order, const struct sql_result_shape *shape, const struct value *values,
                     struct sql_error *err)
{
    struct bytes text = values[0].null ? BYTES_LIT("") : value_view(values[0]);
    snprintf(((struct order *)order)->answer, ANSWER_BYTES, "%.*s", (int)text.n, (const char *)text.p);
    return true;
}

static const struct project *find_branch(struct data *d, const char *name)
{
    return policy_open_project(access_cluster_policy(data_access(d)), bytes_str(name));
}

static enum status query_branch(struct order *order)
{
    static const struct sql_frontend frontend = {drop_description, keep_row, drop_tag, .notice = drop_notice};
    const struct project *branch = find_branch(order->data, order->branch);
    struct data *own = branch != NULL ? data_of_project(order->data, branch->id) : NULL;
    if (own == NULL) return error_set(&order->err, ST_NOT_FOUND, "the branch is not served");
    struct sql_session *session = sql_session_new(data_servers(own)->sql, &frontend, order);
    struct sql_error cause;
    sql_session_set_principal(session, PRINCIPAL_NODE);
    bool is_started = sql_session_start(session, "cairn", "shop", &cause);
    bool ok = is_started && sql_session_query(session, bytes_str(order->sql), &cause);
    if (is_started && !ok) sql_session_fail(session);
    if (is_started) sql_session_end(session);
    sql_session_free(session);
    return ok ? ST_OK : error_set(&order->err, ST_UNAVAILABLE, "%s", cause.message);
}

static void carry_out(void *ctx)
{
    struct order *order = ctx;
    struct branch_request request = {order->data, PRINCIPAL_NODE, order->branch};
    struct project_login login;
    if (order->verb == CREATE_OF_THE_PAST) request.moment = hlc_from_ms(data_wall_ms(order->data) - 3000);
    order->status = order->verb == QUERY   ? query_branch(order)
                    : order->verb == DROP  ? project_branch_drop(&request, &order->err)
                    : order->verb == RESET ? project_branch_reset(&request, &order->err)
                                           : project_branch_create(&request, &login, &order->err);
    order->is_done = true;
}

static void start_order(void *order) { data_spawn(((struct order *)order)->data, carry_out, order); }

/* At the driver's node, or at any. */
static const struct order *give_order(enum order_verb verb, const char *branch, const char *sql)
{
    struct order *order = &run.orders[run.order_count++ % ORDERS_MAX];
    const struct sim_server *server = &run.cluster->servers[rng_below(&run.rng, 3)];
    for (size_t i = 0; run.driver.address != NULL && i < 3; i++)
        if (strcmp(run.cluster->servers[i].address, run.driver.address) == 0) server = &run.cluster->servers[i];
    *order = (struct order){verb, .status = ST_OUTCOME_UNKNOWN};
    snprintf(order->branch, sizeof order->branch, "%s", branch);
    ASSERT(strlen(sql) < sizeof order->sql);
    snprintf(order->sql, sizeof order->sql, "%s", sql);
    if (!server->gone && server->node != NULL && server->ready) order->data = server->node->shards[0].data;
    order->is_done = order->data == NULL || data_stopping(order->data);
    if (order->is_done) order->status = error_set(&order->err, ST_UNAVAILABLE, "the node does not serve");
    else world_call(data_loop(order->data), start_order, order);
    return order;
}

static enum status await_order(const struct order *order)
{
    for (int i = 0; i < 4000 && !order->is_done; i++) world_run(run.world, 10 * NS_PER_MS);
    snprintf(run.answer, sizeof run.answer, "%s", order->answer);
    snprintf(run.error, sizeof run.error, "%.190s", order->status != ST_OK ? order->err.text : "");
    return order->status;
}

/* ---- questions ---- */

/* One attempt, on a new connection to any node. The names of branches begin with b or k, and all others are the parent's databases. */
__attribute__((format(printf, 2, 3))) static bool ask(const char *database, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(run.driver.request, sizeof run.driver.request, format, arguments);
    va_end(arguments);
    if (database[0] == 'b' || database[0] == 'k')
        return await_order(give_order(QUERY, database, run.driver.request)) == ST_OK;
    world_call(run.driver.loop, hang_up, NULL);
    snprintf(run.database, sizeof run.database, "%s", database);
    run.answer[0] = run.sqlstate[0] = run.error[0] = 0;
    run.asking = HANGING_UP;
    for (int i = 0; i < 4000 && (run.asking <= UNSENT || run.driver.waiting); i++) world_run(run.world, 10 * NS_PER_MS);
    if (run.asking == UNSENT) run.asking = SENT;
    return run.asking == SUCCEEDED;
}

/* For a cluster without faults. */
static const char *answer_to(const char *database, const char *sql)
{
    for (int attempt = 0; attempt < 10 && run.finding[0] == 0; attempt++) {
        if (ask(database, "%s", sql)) return run.answer;
        world_run(run.world, NS_PER_S);
    }
    if (run.finding[0] == 0) printf("in %s, %.100s: %s %s\n", database, sql, run.sqlstate, run.error);
    found(strstr(sql, "read_text") != NULL ? "a file can't be read" : "a statement fails");
    return "";
}

static const char *numbered(const char *before, unsigned number, const char *after)
{
    static char texts[8][200];
    static unsigned next;
    char *text = texts[next++ % ARRAY_COUNT(texts)];
    snprintf(text, sizeof *texts, "%s%u%s", before, number, after);
    return text;
}

/* ---- the work ---- */

static void note_outcome(unsigned number, enum status st)
{
    run.branches[number].state = st == ST_OK && !is_contested(number)      ? EXISTS
                                 : st == ST_OK || st == ST_OUTCOME_UNKNOWN ? MAY_EXIST
                                                                           : IS_GONE;
}

static enum status change_branch(enum order_verb verb, unsigned number)
{
    return await_order(give_order(verb, numbered("b", number, ""), ""));
}

static enum status create_branch(bool of_the_past)
{
    unsigned number = run.branch_count++;
    if (!of_the_past) memcpy(run.branches[number].least, run.acknowledged, sizeof run.acknowledged);
    const struct order *creation = give_order(of_the_past ? CREATE_OF_THE_PAST : CREATE, numbered("b", number, ""), "");
    if (is_contested(number)) {
        world_run(run.world, rng_between(&run.rng, 1, 800) * NS_PER_MS);
        run.branches[number].was_dropped = change_branch(DROP, number) == ST_OK;
    }
    enum status st = await_order(creation);
    note_outcome(number, st);
    return st;
}

static void use_branch(unsigned number)
{
    uint64_t choice = rng_below(&run.rng, 6);
    if (run.branches[number].state != EXISTS) return;
    if (choice == 0) {
        run.branches[number].state = change_branch(DROP, number) == ST_OK ? IS_GONE : MAY_EXIST;
    } else if (choice == 1) {
        change_branch(RESET, number); /* whatever its outcome, the branch exists */
    } else {
        run.next_item++;
        ask(numbered("b", number, ""),
            "INSERT INTO own SELECT %u, max(id) FROM items; INSERT INTO items VALUES (%u);"
            "DELETE FROM items WHERE id IN (SELECT removed FROM own)",
            run.next_item, run.next_item);
    }
}

static void work_for(uint64_t seconds, bool keys_have_history)
{
    for (uint64_t until_ns = world_now_ns(run.world) + seconds * NS_PER_S;
         world_now_ns(run.world) < until_ns && run.branch_count < BRANCHES_MAX;) {
        create_branch(keys_have_history && rng_below(&run.rng, 3) == 0);
        if (run.branch_count % TWIN_EVERY == 0) ask("cairn", "CREATE DATABASE twin%u TEMPLATE shop", run.branch_count);
        use_branch((unsigned)rng_below(&run.rng, run.branch_count));
        world_run(run.world, rng_between(&run.rng, 1, 1500) * NS_PER_MS);
    }
}

/* ---- checks ---- */

static void audit(const char *database)
{
    for (size_t i = 0; i < ARRAY_COUNT(AUDIT); i++) found(answer_to(database, AUDIT[i]));
    const char *ids = answer_to(database, "SELECT string_agg(id::text, ' ') FROM items");
    for (char *end; *ids != 0; ids = end) run.is_used[strtoul(ids, &end, 10)] = true;
}

static void find_moment(struct data_session *s, struct error *err)
{
    struct branch_origin origin;
    MUST(data_catch_up_settings(s, err));
    const struct project *branch = find_branch(data_of(s), run.sought);
    run.stored = branch != NULL && branch_origin_decode(buf_view(&branch->branch), &origin) ? hlc_us(origin.moment) : 0;
}

/* In microseconds. 0: there is no such branch. */
static uint64_t moment_of(const char *branch)
{
    run.sought = branch;
    scenario_act(run.cluster, find_moment);
    return run.stored;
}

#define AT_MOMENT "'epoch'::timestamptz + %" PRIu64 " * interval '1 microsecond'"

/* A full disk may have cost the parent its history. */
static void compare_with_parent(unsigned number)
{
    char counters[ANSWER_BYTES], *at = counters;
    snprintf(counters, sizeof counters, "%s", answer_to(numbered("b", number, ""), COUNTERS "counters"));
    for (size_t i = 0; i < WRITERS; i++)
        if (strtoul(at, &at, 10) < run.branches[number].least[i]) found("a branch lacks an acknowledged commit");
    if (!ask("shop", COUNTERS "cairn.past(NULL::counters, " AT_MOMENT ")", moment_of(numbered("b", number, ""))))
        return;
    if (strcmp(counters, run.answer) != 0) found("a branch differs from its parent's snapshot");
    run.compared++;
}

static uint64_t count_rows(struct data_session *s, const char *table_name, const char *first, const char *end,
                           struct error *err)
{
    const struct data_row *rows;
    size_t count, total = 0;
    uint32_t table;
    enum status st;
    MUST(data_internal_table(s, table_name, &table, err));
    struct data_cursor *cursor = data_scan(s, table, (struct data_range){bytes_str(first), bytes_str(end)},
                                           DATA_LATEST | DATA_KEYS_ONLY, 0);
    while ((st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0) total += count;
    data_cursor_close(cursor);
    return st == ST_OK ? total : UINT32_MAX;
}

/* The attempts to copy a template, and the projects that are not open. */
static void count_unfinished(struct data_session *s, struct error *err)
{
    run.stored = count_rows(s, "branches", "w", "", err);
    const struct policy *policy = access_cluster_policy(data_access(data_of(s)));
    for (size_t i = 0; i < policy->project_count; i++) run.stored += policy->projects[i].state != PROJECT_OPEN;
}

static void count_chunks(struct data_session *s, struct error *err)
{
    run.stored = count_rows(s, "files", "C", "D", err);
}

/* Of the table of files, only the parent's empty bucket stays. The dropped parent's tables stay for its retention. */
static void count_leftovers(struct data_session *s, struct error *err)
{
    struct catalog_hold hold;
    run.stored = count_rows(s, "files", "Bpictures-", "R", err);
    run.stored += access_cluster_policy(data_access(data_of(s)))->project_count;
    const struct catalog *catalog = data_holds(data_of(s));
    for (const struct catalog_table *table = catalog->tables; table < catalog->tables + catalog->table_count; table++)
        run.stored += definition_project(&table->is) != PROJECT_DEFAULT ||
                      (strncmp(table->is.name, "_sql.16", 7) == 0 && strncmp(table->is.name, "_sql.16385", 10) != 0);
    for (size_t at = 0; catalog_next_hold(catalog, &at, &hold);) run.stored += strncmp(hold.name, "branch.", 7) == 0;
}

static void await_count(void (*count)(struct data_session *s, struct error *err), uint64_t wanted,
                        const char *otherwise)
{
    for (int i = 0; i < 60 && run.finding[0] == 0; i++) {
        scenario_act(run.cluster, count);
        if (run.stored == wanted) return;
        world_run(run.world, 2 * NS_PER_S);
    }
    if (run.finding[0] == 0) printf("%d are stored, not %d\n", (int)run.stored, (int)wanted);
    found(otherwise);
}

/* Audits all that exists, once deleted files have been freed. */
static void audit_all(bool has_parent)
{
    uint64_t files = 0;
    world_run(run.world, 15 * NS_PER_S);
    memset(run.is_used, 0, sizeof run.is_used);
    if (has_parent) audit("shop");
    for (unsigned i = 0; i < run.branch_count; i++)
        if (run.branches[i].state == EXISTS) audit(numbered("b", i, ""));
    for (size_t i = 0; i < ITEMS_MAX; i++) files += run.is_used[i];
    await_count(count_chunks, CHUNKS_OF_FILE * files, "the chunks are not those that the files need");
}

static unsigned learn_outcomes(void)
{
    unsigned existing = 0;
    await_count(count_unfinished, 0, "a failed attempt is not undone");
    for (unsigned i = 0; i < run.branch_count; i++) {
        bool exists = moment_of(numbered("b", i, "")) != 0;
        if (run.branches[i].state == (exists ? IS_GONE : EXISTS)) found("a client was told the wrong outcome");
        if (exists && run.branches[i].was_dropped) found("a dropped branch has come back");
        run.branches[i].state = exists ? EXISTS : IS_GONE;
        if (exists) compare_with_parent(i);
        existing += exists;
    }
    return existing;
}

/* The copies of the template have only the parent's SQL. */
static void audit_and_drop_twins(void)
{
    for (unsigned i = TWIN_EVERY; i <= run.branch_count; i += TWIN_EVERY) {
        if (answer_to("cairn", numbered("SELECT datname FROM pg_database WHERE datname = 'twin", i, "'"))[0] == 0)
            continue;
        found(answer_to(numbered("twin", i, ""), AUDIT[0]));
        found(answer_to(numbered("twin", i, ""), AUDIT[ARRAY_COUNT(AUDIT) - 1]));
        answer_to("cairn", numbered("DROP DATABASE IF EXISTS twin", i, " WITH (FORCE)"));
    }
}

static void drop_every(unsigned step)
{
    for (unsigned i = 0; i < run.branch_count; i += step) {
        for (int attempt = 0; attempt < 10 && moment_of(numbered("b", i, "")) != 0; attempt++) change_branch(DROP, i);
        run.branches[i].state = IS_GONE;
    }
}

/* ---- a run ---- */

static void create_bucket(struct data_session *s, struct error *err)
{
    struct blob_client files = {run.cluster->servers[0].node->shards[0].blobs, s};
    MUST(bucket_create(&files, "pictures", &(struct bucket){LAYOUT_DEFAULT}));
}

static void keep_history_of_keys(struct data_session *s, struct error *err)
{
    struct table_change change = {TABLE_ALTER, gate_table(data_gate(data_of(s)), TABLE_DEFAULT)->is,
                                  1u << TABLE_OPTION_RETENTION};
    change.definition.retention_ms = 60000;
    MUST(data_change_table(s, &change, err));
}

static void start_cluster(struct world *world, unsigned nodes, bool splits)
{
    uint64_t seed = world_seed(world);
    struct sim_cluster_options options = {.nodes = nodes,
                                          .shards = 1 + seed / 2 % 2,
                                          .partitions = 2,
                                          .fault_every_ns = 2 * NS_PER_S,
                                          .faults = UINT32_MAX >> (32 - FAULT_COUNT),
                                          .split_keys = seed % 3 != 0 ? 200 : 0,
                                          .large_transactions = seed % 5 == 0,
                                          .without_undo = true};
    if (!splits) options.split_keys = options.split_bytes = options.split_load = UINT32_MAX;
    memset(&run, 0, sizeof run);
    run.asking = SENT;
    run.world = world;
    run.cluster = sim_cluster_new(run.world, &options);
    run.cluster->base.files = (struct blob_limits){.inline_bytes = 300,
                                                   .chunk_bytes = 3000,
                                                   .volume_bytes = 64 << 10,
                                                   .free_after_ns = 3 * NS_PER_S,
                                                   .upload_expiry_ns = 6 * NS_PER_S,
                                                   .pause_ns = NS_PER_S,
                                                   .scrub_pause_ns = 10 * NS_PER_S};
    rng_init(&run.rng, seed);
    world_start(world_node_new(run.world, "10.9.0.1"), 1, clients_main, NULL);
    world_run(run.world, 5 * NS_PER_S);
    scenario_act(run.cluster, create_bucket);
    answer_to("cairn", "CREATE DATABASE shop");
    answer_to("cairn", "SELECT cairn.set_retention('1 day')"); /* for the names of the databases */
    if (seed % 2 != 0)                                         /* so that copies divide their ranges */
        answer_to("cairn", "ALTER DATABASE cairn SET cairn.statement_memory = '1MB'");
    for (size_t i = 0; i < ARRAY_COUNT(SCHEMA); i++) answer_to("shop", SCHEMA[i]);
}

static void await_whole_cluster(void)
{
    char why[200];
    for (int i = 0; i < 300 && !sim_cluster_whole(run.cluster, why, sizeof why); i++) world_run(run.world, NS_PER_S);
}

static struct scenario_result end_run(void) { return scenario_end(run.cluster, run.finding, run.compared); }

struct scenario_result branches_under_faults(struct world *world, uint64_t seconds)
{
    uint64_t seed = world_seed(world);
    bool keys_have_history = seed % 4 != 0;
    start_cluster(world, seed % 3 == 2 ? 5 : 3, true);
    if (keys_have_history) scenario_act(run.cluster, keep_history_of_keys);
    run.is_writing = true;
    work_for(4, keys_have_history);
    sim_cluster_disturb(run.cluster, true);
    work_for(seconds, keys_have_history);
    sim_cluster_heal(run.cluster);
    run.is_writing = false;
    await_whole_cluster();
    unsigned existing = learn_outcomes();
    audit_all(true);
    if (!sim_cluster_agrees(run.cluster, stdout)) found("replicas differ");
    audit_and_drop_twins();
    drop_every(2);
    answer_to("shop", "DELETE FROM items");
    answer_to("cairn", "DROP DATABASE IF EXISTS shop WITH (FORCE)");
    audit_all(false);
    drop_every(1);
    await_count(count_leftovers, 0, "something is left of the branches");
    printf("seed %d: %u of %u branches were left, and %u of them compared with the past. %s\n", (int)seed, existing,
           run.branch_count, run.compared, run.finding);
    return end_run();
}

/* ---- kills at the worst moments, which random faults seldom meet ---- */

static void kill_server(void *server)
{
    server_crash(server, SIM_KILL);
    server_restart_later(server, 3 * NS_PER_S);
}

/* The dead coordinator leaves intents. */
static void branch_keys_after_kill(unsigned number, struct sim_server *coordinator)
{
    char branch[8], keys[ANSWER_BYTES];
    snprintf(branch, sizeof branch, "k%u", number % 100);
    for (size_t i = 0; i < WRITERS; i++) {
        run.writers[i].address = coordinator->address;
        run.writers[i].rest_ms_max = 2;
    }
    run.is_writing = true;
    world_run(run.world, rng_between(&run.rng, 300, 400) * NS_PER_MS);
    run.is_writing = false;
    kill_server(coordinator);
    if (await_order(give_order(CREATE, branch, "")) != ST_OK) return;
    await_whole_cluster();
    snprintf(keys, sizeof keys, "%s",
             answer_to(branch, "SELECT string_agg(key, ' ' ORDER BY key::int) FROM cairn.entries('default')"));
    if (!ask("shop", "SELECT string_agg(id::text, ' ' ORDER BY id) FROM cairn.past(NULL::items, " AT_MOMENT ")",
             moment_of(branch)))
        return;
    if (strcmp(keys, run.answer) != 0) found("the keys differ from the rows");
    run.compared++;
}

static void kill_driver_soon(void)
{
    world_at(run.world, world_now_ns(run.world) + rng_between(&run.rng, 100, 300) * NS_PER_MS, kill_server,
             &run.cluster->servers[0]);
}

/* Keys are copied after the files and before all else. So an item has no file here, whose read would resolve the intents. */
static const char SPREAD_TO_KEYS[] =
    "CREATE OR REPLACE FUNCTION spread() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF TG_OP = 'INSERT' THEN "
    "PERFORM cairn.set_key('default', NEW.id, 'x'); ELSE PERFORM cairn.delete_key('default', OLD.id); END IF; RETURN NULL; END $$";

struct scenario_result branches_with_dead_coordinators(struct world *world, uint64_t seconds)
{
    uint64_t seed = world_seed(world);
    start_cluster(world, 3, true);
    scenario_act(run.cluster, keep_history_of_keys);
    answer_to("shop", SPREAD_TO_KEYS);
    create_branch(false);
    for (unsigned i = 0; i < BRANCH_KILLS && run.finding[0] == 0; i++) {
        run.driver.address = run.cluster->servers[(i + 1) % 3].address;
        branch_keys_after_kill(i, &run.cluster->servers[i % 3]);
        await_whole_cluster();
    }
    run.driver.address = run.cluster->servers[0].address;
    kill_driver_soon();
    create_branch(false);
    world_run(run.world, NS_PER_S);
    await_whole_cluster();
    kill_driver_soon();
    ask("cairn", "CREATE DATABASE twin TEMPLATE shop");
    world_run(run.world, NS_PER_S);
    await_whole_cluster();
    learn_outcomes();
    printf("seed %d: %u branches were compared with the past after kills. %s\n", (int)seed, run.compared, run.finding);
    return end_run();
}

/* ---- mishaps in the middle of a clone ---- */

/* Of the oldest or the newest table of the database shop, which has one name in all projects. */
static struct replica *replica_of_database(struct sim_server *server, bool of_newest)
{
    struct replica *chosen = NULL, *r;
    for (struct shard *shard = server->node->shards; shard < server->node->shards + server->node->shard_count; shard++)
        for (size_t at = 0; host_each_replica(shard->hosts[0], &at, &r);) {
            bool counts = replica_is_of_database(r) &&
                          strcmp(catalog_table_of_rows(r->host->catalog, r->table)->is.name, "_sql.16385") >= 0;
            if (counts && (chosen == NULL || (r->table > chosen->table) == of_newest)) chosen = r;
        }
    return chosen;
}

/* These two run on the replica's loop, whose time may be ahead of the world's. */
static void delete_rows(void *replica)
{
    struct replica *r = replica;
    host_delete_rows(r, &r->lo, &r->hi);
    replica_fence(r, "the test has deleted its rows");
}

static void stop_replica(void *replica) { replica_stop(replica, "the test has stopped it"); }

static void lose_source(struct sim_server *server, struct replica *source)
{
    world_call(source->host->loop, delete_rows, source);
}

/* For longer than a clone waits. */
static void stop_source(struct sim_server *server, struct replica *source)
{
    world_call(source->host->loop, stop_replica, source);
    world_at(run.world, world_now_ns(run.world) + 6 * NS_PER_S, kill_server, server);
}

static void lose_power_briefly(struct sim_server *server, struct replica *source)
{
    server_crash(server, SIM_POWER_LOSS);
    server_restart_later(server, 200 * NS_PER_MS);
}

static void lose_power_for_long(struct sim_server *server, struct replica *source)
{
    server_crash(server, SIM_POWER_LOSS);
    server_restart_later(server, 30 * NS_PER_S);
}

/* Waits until a clone is in the server's log, and has not begun there. */
static void watch_for_clone(void *server)
{
    const struct replica *copy = replica_of_database(server, true);
    if (run.mishap == NULL) return;
    const struct entry *next = raft_entry_peek(copy->raft, copy->applied + 1);
    if (next == NULL || copy->running_off || !entry_is_clone(next, &(struct txn_clone){0})) {
        world_at(run.world, world_now_ns(run.world) + NS_PER_MS / 50, watch_for_clone, server);
        return;
    }
    run.mishap(server, replica_of_database(server, false));
    run.mishap = NULL;
}

/* After a crash now, the replica would need no entry that has cloned rows: only those that wrote its last few definitions. */
static void check_durable(struct sim_server *server)
{
    const struct replica *copy = replica_of_database(server, true);
    struct replica on_disk = {.replica_id = copy->replica_id};
    struct engine_value applied = {0};
    struct error err;
    struct buf key = {0};
    world_enter(server->machine);
    row_system(&key, copy->partition_id, SYSTEM_APPLIED, BYTES_LIT(""));
    if (engine_get_durable(copy->host->engine, buf_view(&key), &applied, &err) != ST_OK ||
        replica_load_applied(&on_disk, applied.bytes, &err) != ST_OK || on_disk.counters.keys < copy->counters.keys - 3)
        found("a published branch still needs its source");
    engine_value_release(&applied);
    buf_deinit(&on_disk.applied_config);
    buf_deinit(&key);
    world_leave(run.world);
}

struct scenario_result branches_with_failed_clones(struct world *world, uint64_t seconds)
{
    uint64_t seed = world_seed(world);
    static void (*const mishaps[])(struct sim_server *, struct replica *) = {lose_source, stop_source,
                                                                             lose_power_briefly, lose_power_for_long};
    unsigned made = 0;
    start_cluster(world, 3, false);
    run.driver.address = run.cluster->servers[seed % 3].address;
    create_branch(false);
    for (size_t i = 0; i < 3; i++) check_durable(&run.cluster->servers[i]);
    for (size_t i = 0; i < ARRAY_COUNT(mishaps) && run.finding[0] == 0; i++) {
        run.is_writing = true;
        run.branch_count += is_contested(run.branch_count);
        run.mishap = mishaps[i];
        watch_for_clone(&run.cluster->servers[(seed + 1) % 3]);
        bool is_made = create_branch(false) == ST_OK;
        made += is_made;
        if (!is_made) printf("mishap %zu: %s\n", i, run.error);
        if (run.mishap != NULL) found("nothing was cloned");
        run.mishap = NULL;
        run.is_writing = false;
        world_run(run.world, 20 * NS_PER_S);
        await_whole_cluster();
        if (!sim_cluster_agrees(run.cluster, stdout)) found("replicas differ");
    }
    learn_outcomes();
    audit_all(true);
    if (made < ARRAY_COUNT(mishaps)) found("a mishap of one replica fails a branch");
    printf("seed %d: %u branches were made despite mishaps. %s\n", (int)seed, made, run.finding);
    return end_run();
}
