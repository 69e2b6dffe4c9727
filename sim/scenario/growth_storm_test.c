/* growth_storm_test.c - a database splits and spreads over nine nodes, under kills, cuts and pauses, and loses nothing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each node has many SQL clients, which begin in bursts, so that their commits share ops. All use the seed's isolation level.
 *
 *   lists    are appended to and read, by key and through indexes. cycles.h judges them
 *   bank     transfers stay within a family, and insert a row with a serial id. Every audit finds the same total
 *   orders   have a serial id, a customer who may be deleted meanwhile, and a unique coupon that others want too
 *
 * Beside them, Redis clients write a table of each kind of replication. `growth_storm_test FIRST LAST` runs those seeds.
 * test-tier: ci
 * test-sanitizer: no, it would take minutes */
#include "base/tier_test_util.h"
#include "data/data_node.h"
#include "sim/check/cycles.h"
#include "sim/scenario/protocols_test_util.h"
#include "sim/scenario/splits_test_util.h"
#include "sim/workload/caller.h"
#include "sim/workload/pg_client.h"

enum { NODES = 9, CLIENTS = 20 * NODES, TXNS_MAX = 60000, STEPS_MAX = 3 };
enum { BURST_EVERY_MS = 450, BURST_MS = 8, REST_MS_MAX = BURST_MS };
enum { EPOCH_MS = 500, EPOCHS = 200 /* clients use the lists and customers of the present epoch */ };
enum { LISTS_AT_ONCE = 8, LISTS = EPOCHS * LISTS_AT_ONCE, LIST_ITEMS_MAX = 200 };
enum { CUSTOMERS_AT_ONCE = 6, CUSTOMERS = EPOCHS * CUSTOMERS_AT_ONCE };
enum { FAMILIES = 25, FAMILY_SIZE = 4, ACCOUNTS = FAMILIES * FAMILY_SIZE, BALANCE = 100 };

enum kind { ON_LISTS, TRANSFER, AUDIT, ORDER, FIND_ORDER, DELETE_CUSTOMER, KINDS };

struct attempt {
    enum kind kind;
    char sqlstate[6];
    unsigned rows_wanted, rows;
    uint32_t subject;   /* a customer, or the total that an audit must find */
    uint32_t coupon;    /* of an order */
    uint64_t serial_id; /* that it was told */
    unsigned kept;      /* how many of its rows are there in the end */
    struct list_op steps[STEPS_MAX];
};

struct client {
    struct pg_client pg;
    uint32_t txn;
};

static const char *const replications[] = {"primary:sync", "primary:semi-sync:1", "primary:async", "multi",
                                           "multi conflicts paxos"};

/* It sets new keys in the table with its replication. */
struct key_writer {
    struct caller caller;
    unsigned table, next_key;
    bool acknowledged[4000];
};

static struct storm {
    struct rig rig;
    struct rng rng;
    enum txn_isolation isolation;
    bool has_faults, is_ending;
    uint64_t began_ns;
    uint32_t database_table, last_order;
    struct scripted_client admin;
    struct client clients[CLIENTS];
    struct key_writer key_writers[ARRAY_COUNT(replications)];
    struct attempt txns[TXNS_MAX];
    struct list_txn times[TXNS_MAX];
    struct list_op list_ops[STEPS_MAX * TXNS_MAX];
    uint32_t txn_count, list_op_count, coupon_count;
    uint32_t final_lists[LISTS][LIST_ITEMS_MAX];
    struct bytes final_views[LISTS];
    bool customer_is_left[CUSTOMERS], coupon_is_taken[TXNS_MAX];
    char finding[500];
} now;

#define FIND(...) (now.finding[0] == 0 ? (void)snprintf(now.finding, sizeof now.finding, __VA_ARGS__) : (void)0)

static uint32_t below(uint32_t bound) { return (uint32_t)rng_below(&now.rng, bound); }

static uint32_t epoch(void)
{
    return (uint32_t)MIN((world_now_ns(now.rig.w) - now.began_ns) / (EPOCH_MS * NS_PER_MS), EPOCHS - 1);
}

/* ---- transactions ---- */

static const char schema[] =
    "CREATE TABLE lists0 (id int PRIMARY KEY, name int UNIQUE, items text, length int); CREATE INDEX ON lists0 (length)\n"
    "CREATE TABLE lists1 (LIKE lists0 INCLUDING ALL)\n"
    "CREATE TABLE accounts (id int PRIMARY KEY, family int, balance int); CREATE INDEX ON accounts (family)\n"
    "CREATE INDEX ON accounts (balance); CREATE TABLE customers (id int PRIMARY KEY)\n"
    "CREATE TABLE transfers (id serial PRIMARY KEY, txn int, payer int REFERENCES accounts, payee int)\n"
    "CREATE TABLE orders (id serial PRIMARY KEY, txn int, coupon int UNIQUE, customer int REFERENCES customers)\n"
    "CREATE INDEX ON orders (customer); CREATE INDEX ON orders (txn)\n"
    "CREATE VIEW lists AS TABLE lists0 UNION ALL TABLE lists1\n"
    "CREATE VIEW facts AS SELECT txn, id, -1 AS coupon FROM transfers UNION ALL SELECT txn, id, coupon FROM orders";

static void choose_lists(struct attempt *t, uint32_t number, struct buf *sql)
{
    uint32_t key = epoch() * LISTS_AT_ONCE, end = key + LISTS_AT_ONCE;
    for (key += below(LISTS_AT_ONCE); key < end && t->rows_wanted < STEPS_MAX; key += 1 + below(3)) {
        struct list_op *step = &t->steps[t->rows_wanted++];
        const char *column = below(2) == 0 ? "id" : "name";
        *step = (struct list_op){number, key, .appends = below(3) == 0};
        if (step->appends)
            buf_printf(sql,
                       "UPDATE lists%u SET items = items || '%u ', length = length + 1 WHERE %s = %u RETURNING items;",
                       key % 2, number, column, key);
        else buf_printf(sql, "SELECT items FROM lists%u WHERE %s = %u;", key % 2, column, key);
    }
}

/* A family's accounts are FAMILIES apart, so that splits separate them. */
static void choose_transfer(struct attempt *t, uint32_t number, struct buf *sql)
{
    uint32_t payer = below(ACCOUNTS), payee = (payer + FAMILIES * (1 + below(FAMILY_SIZE - 1))) % ACCOUNTS;
    bool payer_is_first = payer < payee || below(20) == 0; /* deadlocks are rare, or their queues would never end */
    for (int i = 0; i < 2; i++) {
        bool pays = (i == 0) == payer_is_first;
        buf_printf(sql, "UPDATE accounts SET balance = balance %c 1 WHERE id = %u;", pays ? '-' : '+',
                   pays ? payer : payee);
    }
    buf_printf(sql, "INSERT INTO transfers (txn, payer, payee) VALUES (%u, %u, %u) RETURNING id;", number, payer,
               payee);
}

static void choose_audit(struct attempt *t, struct buf *sql)
{
    uint32_t way = below(4), family = below(FAMILIES);
    t->subject = BALANCE * (way == 0 ? ACCOUNTS : FAMILY_SIZE);
    if (way == 0) buf_printf(sql, "SELECT sum(balance) FROM accounts WHERE balance > -1000000;");
    if (way == 1) buf_printf(sql, "SELECT sum(balance) FROM accounts WHERE family = %u;", family);
    if (way < 2) return;
    /* The last way is two statements, which only the higher levels read at one snapshot. */
    bool is_split = way == 3 && now.isolation != TXN_READ_COMMITTED;
    buf_printf(sql, is_split ? "SELECT FROM set_config('audit.first', (" : "SELECT (");
    buf_printf(sql, "SELECT balance FROM accounts WHERE id = %u", family);
    buf_printf(sql, is_split ? ")::text, true) s WHERE s IS NULL; SELECT current_setting('audit.first')::int" : ")");
    for (uint32_t i = 1; i < FAMILY_SIZE; i++)
        buf_printf(sql, " + (SELECT balance FROM accounts WHERE id = %u)", family + i * FAMILIES);
    buf_put_u8(sql, ';');
}

static void choose_order(struct attempt *t, uint32_t number, struct buf *sql)
{
    t->subject = epoch() * CUSTOMERS_AT_ONCE + below(CUSTOMERS_AT_ONCE);
    t->coupon = below(6) == 0 ? now.coupon_count - below(MIN(now.coupon_count + 1, 3)) : ++now.coupon_count;
    buf_printf(sql, "INSERT INTO orders (txn, coupon, customer) VALUES (%u, %u, %u) RETURNING id;", number, t->coupon,
               t->subject);
}

static void choose(struct pg_client *pg)
{
    static const enum kind kinds[] = {ON_LISTS, ON_LISTS, TRANSFER, TRANSFER, AUDIT, AUDIT,      ORDER,
                                      ORDER,    ORDER,    ORDER,    ORDER,    ORDER, FIND_ORDER, FIND_ORDER};
    static const char *const levels[] = {[TXN_READ_COMMITTED] = "READ COMMITTED",
                                         [TXN_REPEATABLE_READ] = "REPEATABLE READ",
                                         [TXN_SERIALIZABLE] = "SERIALIZABLE"};
    uint32_t number = CONTAINER_OF(pg, struct client, pg)->txn = ++now.txn_count;
    ASSERT(number < TXNS_MAX);
    struct attempt *t = &now.txns[number];
    struct buf sql = {0};
    t->kind = below(150) == 0 ? DELETE_CUSTOMER : kinds[below(ARRAY_COUNT(kinds))];
    if (t->kind == FIND_ORDER && now.last_order == 0) t->kind = ORDER;
    t->rows_wanted = t->kind != ON_LISTS && t->kind != DELETE_CUSTOMER;
    now.times[number].began_ns = world_now_ns(now.rig.w);
    bool in_block = now.isolation != TXN_READ_COMMITTED || below(4) == 0;
    if (in_block) buf_printf(&sql, "BEGIN ISOLATION LEVEL %s;", levels[now.isolation]);
    if (t->kind == ON_LISTS) choose_lists(t, number, &sql);
    if (t->kind == TRANSFER) choose_transfer(t, number, &sql);
    if (t->kind == AUDIT) choose_audit(t, &sql);
    if (t->kind == ORDER) choose_order(t, number, &sql);
    if (t->kind == FIND_ORDER)
        buf_printf(&sql, "SELECT txn FROM orders WHERE coupon = %u;", now.txns[t->subject = now.last_order].coupon);
    if (t->kind == DELETE_CUSTOMER) /* mostly one whose first orders are about to come */
        buf_printf(&sql, "DELETE FROM customers WHERE id = %u;",
                   t->subject = MIN(epoch() * CUSTOMERS_AT_ONCE + below(2 * CUSTOMERS_AT_ONCE), CUSTOMERS - 1));
    snprintf(pg->request, sizeof pg->request, "%.*s%s", (int)sql.n, (const char *)sql.p, in_block ? "COMMIT" : "");
    buf_deinit(&sql);
}

/* Returns how many numbers the text has. Each ends with a blank. */
static uint32_t parse_numbers(struct bytes text, uint32_t out[LIST_ITEMS_MAX])
{
    uint32_t count = 0, number = 0;
    for (size_t i = 0; i < text.n; i++) {
        ASSERT(count < LIST_ITEMS_MAX);
        if (text.p[i] == ' ') out[count++] = number;
        number = text.p[i] == ' ' ? 0 : 10 * number + (uint32_t)(text.p[i] - '0');
    }
    return count;
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    uint32_t number = CONTAINER_OF(pg, struct client, pg)->txn, items[LIST_ITEMS_MAX];
    struct attempt *t = &now.txns[number];
    uint64_t found = 0;
    if (t->rows++ >= t->rows_wanted) return;
    if (t->kind == ON_LISTS) {
        struct list_op *step = &t->steps[t->rows - 1];
        step->length = parse_numbers(value, items) - step->appends;
        step->hash = list_hash(bytes_of(items, step->length * sizeof *items));
        now.list_ops[now.list_op_count++] = *step;
        return;
    }
    bytes_to_u64(value, &found);
    if (t->kind == TRANSFER || t->kind == ORDER) t->serial_id = found;
    else if (found != t->subject) FIND("%d instead of %u, from: %.300s", (int)found, t->subject, pg->request);
}

static void end_txn(uint32_t number, enum list_outcome outcome)
{
    now.times[number].outcome = outcome;
    now.times[number].ended_ns = world_now_ns(now.rig.w);
}

static void on_succeeded(struct pg_client *pg)
{
    uint32_t number = CONTAINER_OF(pg, struct client, pg)->txn;
    const struct attempt *t = &now.txns[number];
    end_txn(number, LIST_COMMITTED);
    if (t->rows != t->rows_wanted) FIND("%u rows instead of %u, from: %.300s", t->rows, t->rows_wanted, pg->request);
    if (t->kind == ORDER) now.last_order = number;
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    uint32_t number = CONTAINER_OF(pg, struct client, pg)->txn;
    bool is_unknown = strcmp(sqlstate, "40003") == 0;
    /* Expected error: transactions conflict above READ COMMITTED, and faults may cost them their locks. */
    bool is_usual = strstr("23503 23505 40P01", sqlstate) != NULL ||
                    (strcmp(sqlstate, "40001") == 0 && now.isolation != TXN_READ_COMMITTED);
    if (!is_usual && !(now.has_faults && strstr("40001 40003 57P03", sqlstate) != NULL))
        FIND("%s %.150s, after: %.300s", sqlstate, message, pg->request);
    if (!pg->asked) return;
    snprintf(now.txns[number].sqlstate, sizeof now.txns[number].sqlstate, "%s", sqlstate);
    end_txn(number, is_unknown ? LIST_UNKNOWN : LIST_ABORTED);
}

static bool is_wanted(struct pg_client *pg)
{
    return !now.is_ending && world_now_ns(now.rig.w) / NS_PER_MS % BURST_EVERY_MS < BURST_MS;
}

static void start_clients(void *ctx)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        struct pg_client *pg = &now.clients[i].pg;
        *pg = (struct pg_client){now.rig.c, &now.rng, REST_MS_MAX, is_wanted, choose, on_row, on_error, on_succeeded};
        pg->address = now.rig.c->servers[i % NODES].address;
        pg_client_start(pg, world_loop(now.admin.machine, 0));
    }
}

/* ---- the tables beside the database ---- */

static void writer_wake(void *ctx)
{
    struct key_writer *w = ctx;
    if (!now.is_ending) caller_begin(&w->caller, now.rig.c->servers[below(NODES)].address, 8 * NS_PER_S);
}

static void writer_ready(void *ctx)
{
    struct key_writer *w = ctx;
    char command[60];
    ASSERT(w->next_key + 1 < ARRAY_COUNT(w->acknowledged));
    if (w->caller.table_chosen) snprintf(command, sizeof command, "SET key%u kept\r\n", ++w->next_key);
    else snprintf(command, sizeof command, "TABLE USE table%u\r\n", w->table);
    caller_send(&w->caller, bytes_str(command));
}

static void writer_rest(void *ctx) { caller_rest(&((struct key_writer *)ctx)->caller, 50 * NS_PER_MS); }

static void writer_reply(void *ctx, const struct caller_reply *reply)
{
    struct key_writer *w = ctx;
    bool succeeded = reply->tokens[0].type == '+';
    if (w->caller.table_chosen) w->acknowledged[w->next_key] = succeeded;
    w->caller.table_chosen = true;
    if (!succeeded && !now.has_faults) FIND("table%u: %.*s", w->table, (int)reply->raw.n, (const char *)reply->raw.p);
    if (!succeeded || below(10) == 0) caller_hang_up(&w->caller);
    writer_rest(w);
}

static void start_key_writers(void)
{
    static const struct caller_events events = {writer_wake, writer_ready, writer_reply, writer_rest};
    for (unsigned i = 0; i < ARRAY_COUNT(replications); i++) {
        char host[20];
        snprintf(host, sizeof host, "writer%u", i);
        now.key_writers[i].table = i;
        caller_start(&now.key_writers[i].caller, now.rig.w, host, &events, &now.key_writers[i]);
    }
}

/* ---- the operator ---- */

static void connect_admin(enum scripted_protocol protocol)
{
    now.admin.protocol = protocol;
    scripted_reconnect(&now.admin);
}

static void admin_run(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void admin_run(const char *format, ...)
{
    char script[2000];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(script, sizeof script, format, arguments);
    va_end(arguments);
    scripted_run(&now.admin, script);
}

/* Of the last statement, whose one column is text that parse_numbers reads. Returns 0 after the last row. */
static uint32_t next_row(size_t *at, uint32_t out[LIST_ITEMS_MAX])
{
    struct pg_message m;
    while (pg_message_parse(bytes_of(now.admin.reply + *at, now.admin.reply_bytes - *at), true, &m) == PG_FRAME_WHOLE) {
        *at += m.size;
        if (m.type == 'D') return parse_numbers(bytes_of(m.body.p + 6, m.body.n - 6), out);
    }
    return 0;
}

static void create_data(void)
{
    connect_admin(REDIS);
    for (unsigned i = 0; i < ARRAY_COUNT(replications); i++)
        admin_run("TABLE CREATE table%u partitions 2 replicas 3 replication %s", i, replications[i]);
    connect_admin(SQL);
    admin_run("%s", schema);
    for (unsigned i = 0; i < 2; i++)
        admin_run("INSERT INTO lists%u SELECT n, n, '', 0 FROM generate_series(%u, %d, 2) n", i, i, LISTS - 1);
    admin_run("INSERT INTO accounts SELECT n, n %% %d, %d FROM generate_series(0, %d) n", FAMILIES, BALANCE,
              ACCOUNTS - 1);
    admin_run("INSERT INTO customers SELECT generate_series(0, %d)", CUSTOMERS - 1);
    admin_run("ALTER DATABASE cairn SET enable_seqscan = off");
    assert_int_equal(data_internal_table_find(now.rig.c->servers[0].node->shards[0].data, "sql.1", &now.database_table),
                     ST_OK);
}

/* Splits where tables and indexes begin, and in their middles. The planner then spreads the parts. */
static void split_meanwhile(const uint32_t *storage_ids, uint32_t count, unsigned seconds)
{
    for (unsigned tick = 0; tick < 4 * seconds && now.finding[0] == 0; tick++) {
        struct sim_server *server = &now.rig.c->servers[below(NODES)];
        const struct catalog *catalog = cluster_catalog(now.rig.c);
        struct catalog_partition p;
        uint8_t key[4];
        put_be32(key, storage_ids[below(count)]);
        if (server->node != NULL && server->ready && !server->stopped &&
            split_or_ask(server, now.database_table, bytes_of(key, sizeof key)) && below(4) == 0) {
            const struct catalog_table *table = catalog_table(catalog, now.database_table);
            struct point at;
            place_of(table->is.by, bytes_of(key, sizeof key), &at);
            if (catalog_partition_of(catalog, table->rows, &at, &p)) admin_split_middle(now.rig.c, p.id);
        }
        world_run(now.rig.w, NS_PER_S / 4);
    }
}

/* ---- judging ---- */

static void read_what_is_left(void)
{
    enum { PAGE = 400, LISTS_PAGE = 20 };
    uint32_t row[LIST_ITEMS_MAX], count;
    for (uint32_t first = 0; first < LISTS; first += LISTS_PAGE) {
        admin_run("SELECT id || ' ' || items FROM lists WHERE id >= %u AND id < %u", first, first + LISTS_PAGE);
        for (size_t at = 0; (count = next_row(&at, row)) != 0;) {
            memcpy(now.final_lists[row[0]], row + 1, (count - 1) * sizeof *row);
            now.final_views[row[0]] = bytes_of(now.final_lists[row[0]], (count - 1) * sizeof *row);
        }
    }
    admin_run("SELECT id || ' ' FROM customers");
    for (size_t at = 0; next_row(&at, row) != 0;) now.customer_is_left[row[0]] = true;
    for (uint32_t first = 0; first <= now.txn_count; first += PAGE) {
        admin_run("SELECT concat_ws(' ', txn, id, coupon + 1, '') FROM facts WHERE txn >= %u AND txn < %u", first,
                  first + PAGE);
        for (size_t at = 0; next_row(&at, row) != 0;) {
            struct attempt *t = &now.txns[row[0]];
            t->kept++;
            if (t->rows != 0 && t->serial_id != row[1])
                FIND("transaction %u was told another id than its row has", row[0]);
            t->serial_id = row[1];
            if (row[2] != 0 && now.coupon_is_taken[row[2] - 1]) FIND("two orders have the coupon %u", row[2] - 1);
            if (row[2] != 0) now.coupon_is_taken[row[2] - 1] = true;
        }
    }
}

static void judge_txn(uint32_t number)
{
    const struct attempt *t = &now.txns[number];
    enum list_outcome outcome = now.times[number].outcome;
    if (!now.has_faults && outcome == LIST_UNKNOWN) FIND("transaction %u got no answer", number);
    if (t->kind == DELETE_CUSTOMER && outcome == LIST_COMMITTED && now.customer_is_left[t->subject])
        FIND("customer %u is back", t->subject);
    if (t->kind != TRANSFER && t->kind != ORDER) return;
    if (t->kept > 1 || (outcome != LIST_UNKNOWN && t->kept != (outcome == LIST_COMMITTED)))
        FIND("transaction %u ended with '%s', and has %u rows", number, t->sqlstate, t->kept);
    if (t->kind == ORDER && t->kept != 0 && !now.customer_is_left[t->subject])
        FIND("the order of transaction %u has no customer", number);
    if (strcmp(t->sqlstate, "23505") == 0 && (t->kind != ORDER || !now.coupon_is_taken[t->coupon]))
        FIND("transaction %u was refused for a duplicate that does not exist", number);
    if (strcmp(t->sqlstate, "23503") == 0 && (t->kind != ORDER || now.customer_is_left[t->subject]))
        FIND("transaction %u was refused for want of a parent that exists", number);
}

/* Transactions are numbered in the order in which they began. */
static void judge_serial_ids(enum kind kind)
{
    uint64_t earliest_end_ns = UINT64_MAX; /* of those with a higher id */
    static uint32_t by_id[4 * TXNS_MAX];
    memset(by_id, 0, sizeof by_id);
    for (uint32_t number = 1; number <= now.txn_count; number++) {
        if (now.txns[number].kind != kind || now.txns[number].kept == 0) continue;
        ASSERT(now.txns[number].serial_id < ARRAY_COUNT(by_id));
        by_id[now.txns[number].serial_id] = number;
    }
    for (size_t id = ARRAY_COUNT(by_id); id-- != 0;) {
        const struct list_txn *times = &now.times[by_id[id]];
        if (by_id[id] == 0) continue;
        if (times->began_ns > earliest_end_ns) FIND("the id %zu was given after a higher one had been committed", id);
        if (times->outcome == LIST_COMMITTED) earliest_end_ns = MIN(earliest_end_ns, times->ended_ns);
    }
}

static void expect_no_rows(const char *query, const char *fault)
{
    uint32_t row[LIST_ITEMS_MAX];
    admin_run("SELECT count(*) || ' ' FROM (%s) found", query);
    if (next_row(&(size_t){0}, row) != 1 || row[0] != 0) FIND("%s", fault);
}

static void judge_database(void)
{
    struct list_verdict verdict;
    char balances[400];
    connect_admin(SQL);
    admin_run("SET enable_seqscan = on");
    read_what_is_left();
    for (uint32_t number = 1; number <= now.txn_count; number++) judge_txn(number);
    judge_serial_ids(ORDER);
    judge_serial_ids(TRANSFER);
    now.times[0].outcome = LIST_ABORTED; /* no transaction has that number */
    list_history_check(
        &(struct list_history){now.times, now.txn_count + 1, now.list_ops, now.list_op_count, now.final_views, LISTS},
        now.isolation, &verdict);
    if (verdict.finding[0] != 0) FIND("%s", verdict.finding);
    snprintf(
        balances, sizeof balances,
        "SELECT FROM accounts a LEFT JOIN transfers t ON a.id IN (payer, payee) GROUP BY a.id HAVING balance <> %d + "
        "count(*) FILTER (WHERE payee = a.id) - count(*) FILTER (WHERE payer = a.id)",
        BALANCE);
    expect_no_rows(balances, "a balance differs from its transfers");
    expect_no_rows(
        "SELECT FROM unnest('{lists0,lists1,accounts,transfers,orders}'::regclass[]) t, cairn.check_table(t)",
        "an index or a constraint differs from its table");
}

/* An asynchronous table may lose writes with its leader, and then has to say so. */
static void judge_key_tables(void)
{
    connect_admin(REDIS);
    if (!sim_cluster_lost_told(now.rig.c)) FIND("a loss of an asynchronous table was not recorded");
    for (const struct key_writer *w = now.key_writers; w < now.key_writers + ARRAY_COUNT(replications); w++) {
        bool may_lose = strcmp(replications[w->table], "primary:async") == 0 && sim_cluster_lost(now.rig.c) != 0;
        unsigned checked = 0;
        admin_run("TABLE USE table%u", w->table);
        for (unsigned key = 1; key <= w->next_key; key++) {
            if (!w->acknowledged[key]) continue;
            admin_run("EXISTS key%u", key);
            checked++;
            if (now.admin.reply[1] != '1' && !may_lose) FIND("a %s table has lost key%u", replications[w->table], key);
        }
        if (checked == 0) FIND("the %s table took no write", replications[w->table]);
    }
}

/* Since the last start of each node. */
static unsigned count_shared_commits(void)
{
    uint64_t count = 0;
    for (const struct sim_server *server = now.rig.c->servers; server < now.rig.c->servers + NODES; server++) {
        for (unsigned shard = 0; shard < server->node->shard_count; shard++) {
            struct data_stats stats;
            data_stats(server->node->shards[shard].data, &stats);
            count += stats.commits_grouped;
        }
    }
    return (unsigned)count;
}

/* The run must have done what it is for. */
static void judge_coverage(uint64_t seed)
{
    unsigned committed[KINDS] = {0}, duplicates = 0, unknown = 0, partitions = 0, nodes = 0;
    const struct catalog *catalog = cluster_catalog(now.rig.c);
    struct catalog_partition p;
    for (uint32_t number = 1; number <= now.txn_count; number++) {
        committed[now.txns[number].kind] += now.times[number].outcome == LIST_COMMITTED;
        unknown += now.times[number].outcome == LIST_UNKNOWN;
        duplicates += strcmp(now.txns[number].sqlstate, "23505") == 0;
    }
    uint32_t rows = catalog_table(catalog, now.database_table)->rows;
    for (struct catalog_at at = {0}; catalog_each_of(catalog, rows, &at, &p); partitions++)
        for (size_t i = 0; i < p.count; i++) nodes |= 1u << store_addr_node(p.replicas[i].store);
    printf("seed %d: %u partitions on %d nodes; of %u transactions, %u on lists, %u transfers, %u audits and %u orders "
           "committed, %u shared a commit, %u met a duplicate, %u unknown\n",
           (int)seed, partitions, __builtin_popcount(nodes), now.txn_count, committed[ON_LISTS], committed[TRANSFER],
           committed[AUDIT], committed[ORDER], count_shared_commits(), duplicates, unknown);
    if (!now.has_faults && count_shared_commits() == 0) FIND("no commit was shared");
    if (partitions < 4 || __builtin_popcount(nodes) <= 3) FIND("the database has not spread");
    if (committed[ON_LISTS] == 0 || committed[TRANSFER] == 0 || committed[AUDIT] == 0 || duplicates == 0)
        FIND("some kind of transaction never ended");
}

/* ---- a run ---- */

static bool is_any_client_waiting(void)
{
    for (size_t i = 0; i < CLIENTS; i++)
        if (now.clients[i].pg.asked) return true;
    return false;
}

static void run_until_whole(void)
{
    char why[200] = "a node is not ready, or a client gets no answer";
    for (int i = 0;
         !sim_cluster_ready(now.rig.c) || is_any_client_waiting() || !sim_cluster_whole(now.rig.c, why, sizeof why);
         i++) {
        if (i == 120) fail_msg("%s", why);
        world_run(now.rig.w, NS_PER_S);
    }
}

static void open_cluster(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_CUT_ONE_WAY |
                            1u << FAULT_ISOLATE | 1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP;
    struct world *w = now.rig.w = world_new(seed);
    rng_init(&now.rng, rng_next(world_rng(w)));
    net_options(w)->latency_ns = rng_between(&now.rng, 100 * NS_PER_US, 2 * NS_PER_MS);
    now.rig.c = sim_cluster_new(w, &(struct sim_cluster_options){.nodes = NODES,
                                                                 .shards = 1 + (seed % 4 == 3),
                                                                 .partitions = 2,
                                                                 .fault_every_ns = NS_PER_S,
                                                                 .faults = now.has_faults ? faults : 0});
    for (unsigned i = 0; i < NODES; i++) sim_disk_options(now.rig.c->servers[i].machine)->sync_ns_max = 5 * NS_PER_MS;
    now.admin = (struct scripted_client){world_node_new(w, "10.9.0.1"), now.rig.c->servers[0].address,
                                         .database = "cairn"};
    world_start(now.admin.machine, 1, NULL, NULL);
    run_until_whole();
}

static bool survives(uint64_t seed, bool has_faults)
{
    uint32_t storage_ids[LIST_ITEMS_MAX];
    memset(&now, 0, sizeof now);
    now.has_faults = has_faults;
    now.isolation = (enum txn_isolation[]){TXN_SERIALIZABLE, TXN_READ_COMMITTED, TXN_REPEATABLE_READ,
                                           TXN_READ_COMMITTED, TXN_READ_COMMITTED}[seed % 5];
    open_cluster(seed);
    create_data();
    admin_run("SELECT string_agg(relfilenode || ' ', '') FROM pg_class "
              "WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'i') AND relname !~ 'pkey'");
    uint32_t storage_id_count = next_row(&(size_t){0}, storage_ids);
    now.began_ns = world_now_ns(now.rig.w);
    world_call(world_loop(now.admin.machine, 0), start_clients, NULL);
    start_key_writers();
    now.rig.clients = sim_clients_new(
        now.rig.w,
        &(struct sim_clients_options){.count = 4,
                                      .addresses = sim_cluster_addresses(now.rig.c),
                                      .address_count = sim_cluster_address_count(now.rig.c),
                                      .think_ns = 50 * NS_PER_MS,
                                      .timeout_ns = 8 * NS_PER_S,
                                      .objects = 8,
                                      .ops_per_object = 60},
        &now.rig.history);
    unsigned seconds = has_faults ? by_tier(10, 20) : by_tier(4, 10);
    world_run(now.rig.w, NS_PER_S);
    sim_cluster_disturb(now.rig.c, has_faults);
    split_meanwhile(storage_ids, storage_id_count, seconds);
    sim_cluster_heal(now.rig.c);
    split_meanwhile(storage_ids, storage_id_count, 3);
    now.is_ending = true;
    run_until_whole();
    if (!ends_well(&now.rig)) FIND("the default table or a node went wrong: %s", sim_cluster_finding(now.rig.c) ?: "");
    judge_database();
    judge_key_tables();
    judge_coverage(seed);
    if (now.finding[0] != 0) printf("VIOLATION seed=%d: %s\n", (int)seed, now.finding);
    sim_cluster_free(now.rig.c);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static uint64_t first_seed = 1, last_seed;

static bool survives_splits(uint64_t seed) { return survives(seed, false); }

static void test_a_storm_loses_nothing(void **state)
{
    unsigned failed = 0;
    for (uint64_t seed = first_seed; seed <= last_seed; seed++) failed += !survives(seed, true);
    assert_int_equal(failed, 0);
}

static void test_splits_and_moves_alone_cause_no_error(void **state)
{
    assert_true(survives_splits(first_seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("group_members_overlap", survives_splits, 1));
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_storm_loses_nothing),
                                       cmocka_unit_test(test_splits_and_moves_alone_cause_no_error)};
    last_seed = by_tier(1, 3);
    if (argc == 3) {
        first_seed = strtoull(argv[1], NULL, 10);
        last_seed = strtoull(argv[2], NULL, 10);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
