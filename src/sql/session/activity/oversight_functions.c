/* oversight_functions.c - cairn.all_sessions(), all_statements(), all_locks(), all_slots() and drop_slot(). See oversight.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each set makes all its rows in its first call, as an array of values in the call's lasting arena. */
#include "base/buf_array.h"
#include "base/hash.h"
#include "data/access/project.h"
#include "data/bulk/transfer.h"
#include "data/changes/project_holds.h"
#include "data/clock.h"
#include "data/projects.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_project_hold.h"
#include "router/gate/gate.h"
#include "scalar/func/support.h"
#include "scalar/value/array.h"
#include "scalar/value/datetime.h"
#include "scalar/value/numeric.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/replication/slots.h"
#include "sql/session/activity/activity.h"
#include "sql/session/activity/oversight.h"
#include "sql/session/activity/statement_stats.h"
#include "sql/session/background/background_reader.h"
#include "sql/session/locks/blocking.h"

#define PROJECT_PATIENCE_NS (5 * NS_PER_S) /* a project without a leader must not hide the others */
enum { ANSWER_COLUMNS_MAX = 24 };

struct listing {
    struct call *call;
    struct sql_txn *txn;
    struct arena *arena;
    struct sql_error *err;
    struct project_answers projects;
    size_t width, count;
    struct value **rows;
};

static struct bytes copy_of(struct arena *arena, struct bytes text)
{
    return bytes_of(arena_string(arena, text), text.n);
}

static struct value *add_row(struct listing *listing, const char *project)
{
    struct value *row = ARENA_ARRAY(listing->arena, struct value, listing->width);
    for (size_t i = 0; i < listing->width; i++) row[i] = value_null();
    row[0] = value_string(arena_strdup(listing->arena, project));
    listing->rows = arena_grow(listing->arena, (void *)listing->rows, listing->count, sizeof(struct value *));
    return listing->rows[listing->count++] = row;
}

static void warn_of_project(void *ctx, const char *project, const struct error *err)
{
    const struct listing *listing = ctx;
    sql_txn_notice(listing->txn, "WARNING", "01000", "some locks of project \"%s\" are left out: %s", project,
                   err->text);
}

/* The values that are read from the result point into the arena. */
static bool keep_answer(struct listing *listing, const struct project_answer *project, struct reader *out)
{
    if (!sql_txn_poll(listing->txn, listing->err) || !arena_check(listing->arena, 4 * project->rows.n, listing->err))
        return false;
    *out = reader_of(copy_of(listing->arena, buf_view(&project->rows)));
    return true;
}

/* False after the last. */
static bool read_row(struct reader *in, const struct function_column *columns, struct value out[ANSWER_COLUMNS_MAX])
{
    if (reader_left(in) == 0) return false;
    for (size_t i = 0; columns[i].name != NULL; i++) {
        ASSERT(i < ANSWER_COLUMNS_MAX);
        out[i] = answer_get(in);
    }
    return !in->failed;
}

/* The position of a column, or for NULL their number. */
static size_t column_at(const struct function_column *columns, const char *name)
{
    size_t i = 0;
    while (columns[i].name != NULL && (name == NULL || strcmp(columns[i].name, name) != 0)) i++;
    ASSERT(name == NULL || columns[i].name != NULL);
    return i;
}

/* ---- sessions ---- */

/* All but the first and the last are those of pg_stat_get_activity. */
static const struct function_column session_columns[] = {{"project", TYPE_TEXT},
                                                         {"pid", TYPE_INT4},
                                                         {"backend_type", TYPE_TEXT},
                                                         {"usename", TYPE_NAME},
                                                         {"datname", TYPE_NAME},
                                                         {"application_name", TYPE_TEXT},
                                                         {"client_host", TYPE_TEXT},
                                                         {"client_port", TYPE_INT4},
                                                         {"backend_start", TYPE_TIMESTAMPTZ},
                                                         {"xact_start", TYPE_TIMESTAMPTZ},
                                                         {"query_start", TYPE_TIMESTAMPTZ},
                                                         {"state", TYPE_TEXT},
                                                         {"wait_event_type", TYPE_TEXT},
                                                         {"wait_event", TYPE_TEXT},
                                                         {"query", TYPE_TEXT},
                                                         {"blocked_by", TYPE_INT4_ARRAY},
                                                         {0}};
enum { SESSION_PID = 1, SESSION_BLOCKED_BY = ARRAY_COUNT(session_columns) - 2 };

static struct wait_graph *read_waits(struct listing *listing, const struct project_answer *transactions)
{
    struct wait_graph *graph = wait_graph_new(buf_view(&transactions->rows));
    struct data *data = wait_graph_has_waiter(graph) ? data_of_project(data_of(listing->txn->side), transactions->id)
                                                     : NULL;
    if (data == NULL) return graph;
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    struct error err;
    data_set_deadline(session, PROJECT_PATIENCE_NS);
    if (wait_graph_read_edges(graph, session, &err) != ST_OK) warn_of_project(listing, transactions->name, &err);
    data_session_close(session);
    return graph;
}

static bool add_sessions(struct listing *listing, const struct project_answer *project,
                         const struct project_answer *transactions)
{
    struct sql_context context = *listing->call->context;
    struct value told[ANSWER_COLUMNS_MAX];
    struct reader in;
    if (!keep_answer(listing, project, &in)) return false;
    struct wait_graph *graph = read_waits(listing, transactions);
    bool ok = true;
    context.arena = listing->arena;
    while (ok && read_row(&in, activity_session_columns, told)) {
        struct value *row = add_row(listing, project->name);
        for (size_t i = SESSION_PID; i < SESSION_BLOCKED_BY; i++)
            row[i] = told[column_at(activity_session_columns, session_columns[i].name)];
        ok = wait_graph_blockers(graph, row[SESSION_PID].i, &context, &row[SESSION_BLOCKED_BY]) &&
             sql_txn_poll(listing->txn, listing->err);
    }
    wait_graph_free(graph);
    return ok;
}

static bool list_sessions(struct listing *listing)
{
    struct project_answers transactions;
    project_answers_init(&transactions, data_of(listing->txn->side));
    ASSERT(transactions.count == listing->projects.count); /* nothing has blocked since the other was made */
    bool ok = oversight_ask(listing->txn, ASK_SESSIONS, WITH_STATE_CHANGE, &listing->projects, listing->err) &&
              oversight_ask(listing->txn, ASK_TRANSACTIONS, 0, &transactions, listing->err);
    for (size_t i = 0; ok && i < transactions.count; i++)
        ok = add_sessions(listing, &listing->projects.of[i], &transactions.of[i]);
    project_answers_deinit(&transactions);
    return ok;
}

/* ---- statements ---- */

static const struct function_column statement_columns[] = {{"project", TYPE_TEXT},
                                                           {"dbid", TYPE_OID},
                                                           {"usename", TYPE_NAME},
                                                           {"protocol", TYPE_TEXT},
                                                           {"queryid", TYPE_INT8},
                                                           {"query", TYPE_TEXT},
                                                           {"calls", TYPE_INT8},
                                                           {"rows", TYPE_INT8},
                                                           {"total_exec_time", TYPE_FLOAT8},
                                                           {"max_exec_time", TYPE_FLOAT8},
                                                           {0}};
enum { STATEMENT_DATABASE = 1, STATEMENT_CALLS = 6, STATEMENT_ROWS, STATEMENT_TOTAL, STATEMENT_LONGEST };

static struct value told_of_statement(const struct value *told, const char *name)
{
    return told[column_at(statement_stats_columns, name)];
}

/* Each shard counts for itself, so this finds the row that another shard's answer has begun. */
static struct value *row_of_statement(struct listing *listing, const char *project, struct map *rows,
                                      const struct value *told)
{
    struct value user = told_of_statement(told, "usename"), database = told_of_statement(told, "dbid");
    uint64_t seed = (uint64_t)told_of_statement(told, "queryid").i + (database.null ? 0 : (uint64_t)database.i);
    uint64_t key = hash64(user.null ? BYTES_LIT("") : value_view(user), seed) | 1;
    struct value *row = map_get(rows, key);
    if (row != NULL) return row;
    map_set(rows, key, row = add_row(listing, project));
    for (size_t i = STATEMENT_DATABASE; i < STATEMENT_CALLS; i++)
        row[i] = told_of_statement(told, statement_columns[i].name);
    row[STATEMENT_CALLS] = value_int(0);
    row[STATEMENT_ROWS] = database.null ? value_null() : value_int(0);
    row[STATEMENT_TOTAL] = row[STATEMENT_LONGEST] = value_float(0);
    return row;
}

static bool add_statements(struct listing *listing, const struct project_answer *project)
{
    struct value told[ANSWER_COLUMNS_MAX];
    struct map rows = {0};
    struct reader in;
    if (!keep_answer(listing, project, &in)) return false;
    while (read_row(&in, statement_stats_columns, told)) {
        struct value *row = row_of_statement(listing, project->name, &rows, told);
        row[STATEMENT_CALLS].i += told_of_statement(told, "calls").i;
        if (!row[STATEMENT_ROWS].null) row[STATEMENT_ROWS].i += told_of_statement(told, "rows").i;
        row[STATEMENT_TOTAL].f += (double)told_of_statement(told, "total_ns").i / NS_PER_MS;
        double longest_ms = (double)told_of_statement(told, "max_ns").i / NS_PER_MS;
        row[STATEMENT_LONGEST].f = MAX(row[STATEMENT_LONGEST].f, longest_ms);
    }
    map_deinit(&rows);
    return true;
}

static bool list_statements(struct listing *listing)
{
    bool ok = oversight_ask(listing->txn, ASK_STATEMENTS, 0, &listing->projects, listing->err);
    for (size_t i = 0; ok && i < listing->projects.count; i++) ok = add_statements(listing, &listing->projects.of[i]);
    return ok;
}

/* ---- locks ---- */

/* As those of cairn.locks, after the first two. */
static const struct function_column lock_columns[] = {
    {"project", TYPE_TEXT},    {"pid", TYPE_INT4},     {"table_name", TYPE_TEXT},    {"key", TYPE_BYTEA},
    {"range_end", TYPE_BYTEA}, {"mode", TYPE_TEXT},    {"granted", TYPE_BOOL},       {"transaction", TYPE_NUMERIC},
    {"node", TYPE_INT8},       {"age", TYPE_INTERVAL}, {"blocked_by", TYPE_NUMERIC}, {0}};

static void add_lock(void *ctx, const char *project, const struct data_lock_info *lock, uint32_t process_id)
{
    static const char *const modes[] = {"none", "key share", "share", "no key update", "update"};
    struct listing *listing = ctx;
    struct arena *arena = listing->arena;
    const struct catalog_table *table = gate_table(data_gate(data_of(listing->txn->side)), lock->table);
    const struct value values[] = {process_id != 0 ? value_int(process_id) : value_null(),
                                   table != NULL ? value_string(arena_strdup(arena, table->is.name)) : value_null(),
                                   value_bytes(copy_of(arena, lock->key)),
                                   lock->is_range ? value_bytes(copy_of(arena, lock->range_hi)) : value_null(),
                                   value_string(modes[lock->mode]),
                                   value_bool(lock->granted),
                                   numeric_from_wide(arena, lock->transaction, 0),
                                   value_int((int64_t)lock->node_id),
                                   interval_value(arena, (struct interval){.time_us = (int64_t)lock->age_ms * 1000}),
                                   lock->blocked_by != 0 ? numeric_from_wide(arena, lock->blocked_by, 0)
                                                         : value_null()};
    _Static_assert(ARRAY_COUNT(values) == ARRAY_COUNT(lock_columns) - 2, "a value for each column but the project");
    memcpy(add_row(listing, project) + 1, values, sizeof values);
}

static bool list_locks(struct listing *listing)
{
    for (size_t i = 0; i < listing->projects.count; i++) {
        oversight_visit_locks(data_of(listing->txn->side), &listing->projects.of[i], PROJECT_PATIENCE_NS,
                              &(struct lock_visitor){add_lock, warn_of_project, listing});
        if (!sql_txn_poll(listing->txn, listing->err) || !arena_check(listing->arena, 0, listing->err)) return false;
    }
    return true;
}

/* ---- replication slots ---- */

static const struct function_column slot_columns[] = {
    {"project", TYPE_TEXT},   {"slot_name", TYPE_NAME}, {"database", TYPE_NAME},
    {"temporary", TYPE_BOOL}, {"active", TYPE_BOOL},    {"lost", TYPE_BOOL},
    {"age", TYPE_INTERVAL},   {"bytes", TYPE_INT8},     {0}};

/* NULL if the project's list of databases can't be read. */
static struct value database_of_hold(struct listing *listing, struct data *data, const struct catalog_hold *hold)
{
    const char *table = data_hold_table_name(data, hold);
    if (table == NULL) return value_null();
    uint32_t oid = database_oid_of_table(table);
    struct background_reader reader;
    struct database_entry *entries = NULL;
    struct sql_error ignored;
    size_t count = 0;
    background_reader_init(&reader, data_servers(data)->sql, &ignored);
    data_set_deadline(reader.txn->side, PROJECT_PATIENCE_NS);
    if (!database_list(reader.txn, listing->arena, &entries, &count, &ignored)) count = 0;
    background_reader_deinit(&reader);
    for (size_t i = 0; i < count; i++)
        if (entries[i].oid == oid) return value_string(entries[i].name);
    return value_null();
}

static void add_slot(struct listing *listing, const char *project, struct data *data, struct catalog_hold hold)
{
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    int64_t age_ms = MAX((int64_t)data_wall_ms(data) - (int64_t)hlc_ms(hold.position), 0);
    struct error ignored;
    bool is_active = false;
    struct value database = database_of_hold(listing, data, &hold);
    data_set_deadline(session, PROJECT_PATIENCE_NS);
    bool is_measured = data_hold_measure(session, &hold, &ignored) == ST_OK;
    bool is_known = is_measured && slot_is_in_use(data, &hold, &is_active, &ignored) == ST_OK;
    const struct value values[] = {value_string(arena_strdup(listing->arena, slot_name_of(&hold))),
                                   database,
                                   value_bool(slot_is_temporary(&hold)),
                                   is_known ? value_bool(is_active) : value_null(),
                                   value_bool(hold.state == HOLD_LOST),
                                   interval_value(listing->arena, (struct interval){.time_us = age_ms * 1000}),
                                   is_measured ? value_int((int64_t)hold.bytes) : value_null()};
    _Static_assert(ARRAY_COUNT(values) == ARRAY_COUNT(slot_columns) - 2, "a value for each column but the project");
    memcpy(add_row(listing, project) + 1, values, sizeof values);
    data_session_close(session);
}

static bool list_slots(struct listing *listing)
{
    struct sql_txn *txn = listing->txn;
    struct catalog_hold hold;
    struct buf slots = {0};
    bool ok = sql_txn_ok(txn, data_catch_up_settings(txn->side, &txn->data_error), listing->err);
    for (size_t at = 0; catalog_next_hold(data_holds(data_of(txn->side)), &at, &hold);)
        if (slot_name_of(&hold) != NULL) buf_put(&slots, &hold, sizeof hold);
    for (size_t i = 0; ok && i < BUF_COUNT(slots, struct catalog_hold); i++) {
        hold = BUF_ITEMS(slots, struct catalog_hold)[i];
        const struct project_answer *project = project_answers_find(&listing->projects, hold_project(hold.name));
        struct data *data = project != NULL ? data_of_project(data_of(txn->side), project->id) : NULL;
        if (data == NULL) continue;
        if (project->id != PROJECT_DEFAULT) *strrchr(hold.name, HOLD_PROJECT_MARK) = 0;
        add_slot(listing, project->name, data, hold);
        ok = sql_txn_poll(txn, listing->err);
    }
    buf_deinit(&slots);
    return ok;
}

static bool drop_slot(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    const char *project = arena_string(call->context->arena, value_view(arguments[0]));
    const char *name = arena_string(call->context->arena, value_view(arguments[1]));
    if (!oversight_check(txn, call->function->name, err)) return false;
    struct data *data = data_of(txn->side);
    if (strcmp(project, "default") != 0) {
        const struct project *found = policy_open_project(access_cluster_policy(data_access(data)), bytes_str(project));
        data = found != NULL ? data_of_project(data, found->id) : NULL;
    }
    if (data == NULL) return sql_fail(err, "42704", "project \"%.63s\" does not exist", project);
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    data_set_deadline(session, 4 * PROJECT_PATIENCE_NS);
    enum status st = slot_drop_unused(session, name, &txn->data_error);
    data_session_close(session);
    oversight_audit(txn, st, "slot_dropped", project, "slot", name);
    *out = value_string("");
    if (st == ST_NOT_FOUND) return sql_fail(err, "42704", "replication slot \"%.63s\" does not exist", name);
    if (st == ST_LOCKED) return sql_fail(err, "55006", "replication slot \"%s\" is active", name);
    return sql_txn_ok(txn, st, err);
}

/* ---- the functions ---- */

enum { OF_SESSIONS, OF_STATEMENTS, OF_LOCKS, OF_SLOTS };

static bool next_row(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    static bool (*const list[])(struct listing *) = {[OF_SESSIONS] = list_sessions,
                                                     [OF_STATEMENTS] = list_statements,
                                                     [OF_LOCKS] = list_locks,
                                                     [OF_SLOTS] = list_slots};
    struct listing *listing = state->data;
    if (listing == NULL) {
        struct sql_txn *txn = call->context->txn;
        if (!oversight_check(txn, call->function->name, call->context->error)) return false;
        listing = state->data = ARENA_NEW(call->state_arena, struct listing);
        *listing = (struct listing){call, txn, call->state_arena, call->context->error,
                                    .width = column_at(call->function->columns, NULL)};
        project_answers_init(&listing->projects, data_of(txn->side));
        bool ok = list[call->function->variant](listing);
        project_answers_deinit(&listing->projects);
        if (!ok) return false;
    }
    if ((size_t)state->position == listing->count) return end_of_set(state);
    memcpy(row, listing->rows[state->position++], listing->width * sizeof *row);
    return true;
}

enum { VOLATILE = FUNCTION_SESSION | FUNCTION_VOLATILE };

const struct function oversight_functions[] = {
    SQL_SET("cairn.all_sessions", next_row, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE, .variant = OF_SESSIONS,
            .columns = session_columns),
    SQL_SET("cairn.all_statements", next_row, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE, .variant = OF_STATEMENTS,
            .columns = statement_columns),
    SQL_SET("cairn.all_locks", next_row, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE, .variant = OF_LOCKS,
            .columns = lock_columns),
    SQL_SET("cairn.all_slots", next_row, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE, .variant = OF_SLOTS,
            .columns = slot_columns),
    SQL_FUNCTION("cairn.drop_slot", drop_slot, TYPE_VOID, (TYPE_TEXT, TYPE_TEXT), .flags = VOLATILE),
    {0},
};
