/* query.c - prepared statements and their cursors.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/query.h"

#include "base/mem.h"
#include "env/fiber.h"
#include "env/fiber_times.h"
#include "sql/bind/bind.h"
#include "sql/bind/names/bind_xmin.h"
#include "sql/bind/routines/inlining.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"
#include "sql/exec/distribution.h"
#include "sql/exec/kept_rows.h"
#include "sql/exec/query_sample.h"
#include "sql/exec/reach.h"
#include "sql/parse/tokens.h"

#define PREPARE_BYTES_MAX ((size_t)1 << 30)

struct query {
    struct arena arena;
    size_t references;
    struct bound_statement statement;
    struct query_description description; /* differs from the statement's for EXPLAIN */
    struct inlining inlining;
    struct finished_plan plan;
    struct column_info *columns;
    size_t column_count;
    struct explain_options explain;
    struct plan_shape shape; /* zero until it is asked for */
};

struct query_cursor {
    struct arena arena;
    struct query *query;
    struct execution execution;
    bool has_begun;
    const struct value **columns;
    /* A statement that changes rows, or EXPLAIN, runs to its end first; then these rows are given. */
    struct kept_rows results;
    struct kept_reader reader;
    uint64_t rows_left; /* of those that the caller will read */
    struct arena scratch;
};

/* ---- preparing ---- */

/* These procedures are DDL: ddl/undo/undo.c and ddl/views/replace_view.c. */
static bool changes_schema(const PgQuery__FuncCall *call)
{
    if (call->n_funcname != 2 || strcmp(call->funcname[0]->string->sval, "cairn") != 0) return false;
    const char *name = call->funcname[1]->string->sval;
    return strcmp(name, "undo") == 0 || strcmp(name, "replace_view") == 0 || strcmp(name, "refresh_view") == 0;
}

/* Its UPDATE is DDL (sql/ddl/tables/invalidation.h). */
static bool is_pg_constraint(const PgQuery__RangeVar *name)
{
    return strcmp(name->relname, "pg_constraint") == 0 &&
           (*name->schemaname == 0 || strcmp(name->schemaname, "pg_catalog") == 0);
}

bool query_handles(const PgQuery__Node *statement)
{
    switch (statement->node_case) {
    case PG_QUERY__NODE__NODE_SELECT_STMT:
    case PG_QUERY__NODE__NODE_INSERT_STMT:
    case PG_QUERY__NODE__NODE_MERGE_STMT:
    case PG_QUERY__NODE__NODE_DELETE_STMT: return true;
    case PG_QUERY__NODE__NODE_UPDATE_STMT: return !is_pg_constraint(statement->update_stmt->relation);
    case PG_QUERY__NODE__NODE_EXPLAIN_STMT: /* the session first puts the prepared statement in EXECUTE's place */
        return statement->explain_stmt->query->node_case != PG_QUERY__NODE__NODE_EXECUTE_STMT;
    case PG_QUERY__NODE__NODE_CALL_STMT: return !changes_schema(statement->call_stmt->funccall);
    default: return false;
    }
}

static bool read_switch(struct builder *builder, const PgQuery__DefElem *option, bool *out)
{
    const PgQuery__Node *arg = option->arg;
    struct value value = value_bool(true);
    if (arg != NULL && arg->node_case == PG_QUERY__NODE__NODE_INTEGER) value = value_bool(arg->integer->ival != 0);
    else if (arg != NULL && (arg->node_case != PG_QUERY__NODE__NODE_STRING ||
                             !value_from_text(&builder->context, TYPE_BOOL, -1, bytes_str(arg->string->sval), &value)))
        return sql_fail(builder->error, "42601", "%s requires a Boolean value", option->defname);
    *out = value.i != 0;
    return true;
}

static bool read_explain_option(struct builder *builder, const PgQuery__DefElem *option, struct explain_options *out)
{
    const struct {
        const char *name;
        bool *place;
    } switches[] = {{"analyze", &out->analyze}, {"costs", &out->costs},     {"timing", &out->timing},
                    {"summary", &out->summary}, {"verbose", &out->verbose}, {"generic_plan", &out->generic}};
    const char *name = option->defname;
    for (size_t i = 0; i < ARRAY_COUNT(switches); i++)
        if (strcmp(name, switches[i].name) == 0) return read_switch(builder, option, switches[i].place);
    if (strcmp(name, "format") == 0) {
        const char *format = option->arg != NULL && option->arg->node_case == PG_QUERY__NODE__NODE_STRING
                                 ? option->arg->string->sval
                                 : "";
        out->json = strcmp(format, "json") == 0;
        return out->json || strcmp(format, "text") == 0 ||
               sql_fail(builder->error, "0A000", "EXPLAIN format \"%s\" is not supported: use text or json", format);
    }
    /* PostgreSQL leaves out the counts of buffers and of its log where they are zero, and Cairn has neither. */
    bool is_empty = strcmp(name, "buffers") == 0 || strcmp(name, "wal") == 0,
         serializes = strcmp(name, "serialize") == 0;
    bool wanted = true;
    if (!is_empty && !serializes && strcmp(name, "settings") != 0 && strcmp(name, "memory") != 0)
        return sql_fail(builder->error, "42601", "unrecognized EXPLAIN option \"%s\"", name);
    if (serializes && option->arg != NULL && option->arg->node_case == PG_QUERY__NODE__NODE_STRING)
        wanted = strcmp(option->arg->string->sval, "none") != 0 && strcmp(option->arg->string->sval, "off") != 0;
    else if (!read_switch(builder, option, &wanted)) return false;
    return !wanted || is_empty || sql_fail(builder->error, "0A000", "EXPLAIN option \"%s\" is not supported", name);
}

static void describe_explain(struct query *query)
{
    struct query_column column = {"QUERY PLAN", query->explain.json ? TYPE_JSON : TYPE_TEXT, -1};
    struct query_description *description = &query->description;
    description->kind = QUERY_EXPLAIN;
    description->returns_rows = true;
    description->writes &= query->explain.analyze;
    description->columns = arena_copy(&query->arena, &column, sizeof column);
    description->column_count = 1;
}

bool sql_error_is_of_values(const struct sql_error *error)
{
    static const char *const others[] = {"08", "25", "40", "53", "55", "57", "58", "72", "XX"};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (strncmp(error->sqlstate, others[i], 2) == 0) return false;
    return true;
}

static bool take_values(struct builder *builder, const struct query_description *description,
                        const struct query_values *values)
{
    size_t count = description->parameter_count;
    bool same = count == values->description->parameter_count;
    struct value *copies = ARENA_ARRAY(builder->arena, struct value, count);
    for (size_t i = 0; same && i < count; i++) {
        same = description->parameter_types[i] == values->description->parameter_types[i];
        copies[i] = value_copy(builder->arena, values->parameters[i]);
    }
    builder->parameters = copies;
    return same || sql_fail(builder->error, "42804", "the parameters changed while the statement was planned");
}

static bool prepare(struct builder *builder, const PgQuery__Node *node, const struct query_options *options,
                    const struct query_values *values, struct query *query)
{
    struct bound_statement *statement = &query->statement;
    bool explains = node->node_case == PG_QUERY__NODE__NODE_EXPLAIN_STMT;
    query->explain = (struct explain_options){
        .costs = true, .timing = true, .summary = true, .lists_output = options->explains_prepared};
    for (size_t i = 0; explains && i < node->explain_stmt->n_options; i++)
        if (!read_explain_option(builder, node->explain_stmt->options[i]->def_elem, &query->explain)) return false;
    if (explains) node = node->explain_stmt->query;
    struct query_options with_parameters = *options;
    with_parameters.no_parameters = false;
    with_parameters.variables = NULL;
    if (query->explain.generic) options = &with_parameters;
    if (query->explain.generic && query->explain.analyze)
        return sql_fail(builder->error, "22023", "EXPLAIN options ANALYZE and GENERIC_PLAN cannot be used together");
    if (explains && node->node_case == PG_QUERY__NODE__NODE_SELECT_STMT && node->select_stmt->into_clause != NULL)
        return sql_unsupported(builder->error, "EXPLAIN of SELECT INTO");
    if (!bind_statement(builder, node, options, statement) || !bind_check_xmin(statement, builder->error)) return false;
    if (!options->describe_only && !bind_again_for_xmin(builder, node, options, statement)) return false;
    if (values != NULL && !take_values(builder, &statement->description, values)) return false;
    if (!options->describe_only && !plan_finish(builder, statement->plan, statement->results, statement->modifying_ctes,
                                                statement->modifying_cte_count, options->of_cursor, &query->plan))
        return false;
    query->description = statement->description;
    query->description.point = query->plan.point && !statement->needs_snapshot;
    if (query->plan.root != NULL) query->description.estimated_rows = query->plan.root->rows;
    if (statement->description.calls_routines) query->plan.one_scan = false;
    query->columns = builder->columns;
    query->column_count = builder->column_count;
    if (explains) describe_explain(query);
    if (query->explain.generic) { /* the client gives values only for the parameters that it has declared */
        query->plan.wants_values = false;
        query->description.parameter_count = options->parameter_count;
    }
    return true;
}

bool query_prepare(struct sql_txn *txn, const PgQuery__Node *statement, const struct query_options *options,
                   struct query **out, struct sql_error *err)
{
    return query_prepare_for(txn, statement, options, NULL, out, err);
}

bool query_wants_values(const struct query *query)
{
    return query->plan.wants_values && query->description.parameter_count != 0 && !query->description.reads_files;
}

/* Gives a query after a failure too. */
static bool try_prepare(struct sql_txn *txn, const PgQuery__Node *statement, struct query_options options,
                        const struct query_values *values, bool inlines, struct query **out, struct sql_error *err)
{
    struct query *query = *out = mem_zalloc(sizeof *query);
    query->references = 1;
    arena_init(&query->arena, PREPARE_BYTES_MAX);
    options.inlining = inlines ? &query->inlining : NULL;
    struct builder builder;
    builder_init(&builder, &txn->context, &query->arena, err);
    bool was_preparing = txn->preparing;
    txn->preparing = true;
    bool ok = prepare(&builder, statement, &options, values, query);
    txn->preparing = was_preparing;
    /* A function that lacks a grant stays a call, which fails only if it is made. */
    return ok && (query->inlining.count == 0 || privileges_check_query(txn, &query->description, err));
}

bool query_prepare_for(struct sql_txn *txn, const PgQuery__Node *statement, const struct query_options *options,
                       const struct query_values *values, struct query **out, struct sql_error *err)
{
    /* A plan for values runs under the general plan's description, so it must read no table that this lacks. */
    bool inlines = values != NULL ? CONTAINER_OF(values->description, struct query, description)->inlining.count != 0
                                  : !options->describe_only;
    struct query *query;
    bool ok = try_prepare(txn, statement, *options, values, inlines, &query, err);
    if (!ok && query->inlining.count != 0 && values == NULL && sql_error_is_of_values(err)) { /* see inlining.h */
        query_unref(query);
        ok = try_prepare(txn, statement, *options, NULL, false, &query, err);
    }
    if (!ok) {
        query_unref(query);
        return false;
    }
    *out = query;
    return true;
}

const struct query_description *query_describe(const struct query *query) { return &query->description; }

struct planned_run query_planned_run(const struct query *query, const struct value *parameters)
{
    bool only_explains = query->description.kind == QUERY_EXPLAIN && !query->explain.analyze;
    return (struct planned_run){&query->description, only_explains ? NULL : &query->plan, parameters};
}

static bool has_exchange(const struct plan *plan)
{
    struct sql_error too_deep;
    bool has = plan != NULL && (plan->kind == PLAN_EXCHANGE || !sql_check_stack(&too_deep));
    for (size_t i = 0; plan != NULL && i < plan->input_count && !has; i++) has = has_exchange(plan->inputs[i]);
    return has;
}

static bool runs_here(const struct finished_plan *plan)
{
    bool here = !has_exchange(plan->root);
    for (size_t i = 0; here && i < plan->subquery_count; i++) here = !has_exchange(plan->subqueries[i]->finished);
    for (size_t i = 0; here && i < plan->cte_count; i++) here = !has_exchange(plan->ctes[i]->finished);
    return here;
}

bool query_is_volatile(const struct query *query) { return query->plan.root->is_volatile; }

bool query_is_worth_pausing(const struct query *query)
{
    enum { MANY_ROWS = 500 };
    const struct query_description *description = &query->description;
    if (query->plan.root->rows < MANY_ROWS || query->plan.root->is_volatile || description->calls_routines ||
        description->reads_files || !model_reads_are_none(&description->models))
        return false;
    for (size_t i = 0; i < description->dependency_count; i++) {
        enum object_kind kind = description->dependencies[i].relation->kind;
        if (kind != OBJECT_TABLE && kind != OBJECT_VIEW) return false;
    }
    return description->dependency_count != 0 && runs_here(&query->plan);
}

const uint32_t *query_keyed_tables(const struct query *query, size_t *out_count)
{
    *out_count = query->statement.row_keys.count;
    return query->statement.keyed_tables;
}

size_t query_size_bytes(const struct query *query) { return sizeof *query + query->arena.bytes; }

struct query *query_ref(struct query *query)
{
    query->references++;
    return query;
}

void query_unref(struct query *query)
{
    if (query == NULL || --query->references != 0) return;
    arena_deinit(&query->arena);
    mem_free(query);
}

bool query_resolve_type(struct sql_txn *txn, const PgQuery__TypeName *name, uint32_t *out_type, int32_t *out_typmod,
                        struct sql_error *err)
{
    struct arena arena = {0};
    struct builder builder;
    builder_init(&builder, &txn->context, &arena, err);
    bool ok = bind_type_of(&builder, name, out_type, out_typmod);
    arena_deinit(&arena);
    return ok;
}

/* ---- running ---- */

struct query_cursor *query_open(struct sql_txn *txn, struct query *query, const struct value *parameters, bool borrows)
{
    ASSERT(query->plan.root != NULL);
    struct query_cursor *cursor = mem_zalloc(sizeof *cursor);
    cursor->query = query_ref(query);
    cursor->rows_left = UINT64_MAX;
    execution_init(&cursor->execution, &txn->runtime, &query->plan, query->column_count, &cursor->arena);
    struct value *copies = ARENA_ARRAY(&cursor->arena, struct value, query->description.parameter_count);
    for (size_t i = 0; i < query->description.parameter_count; i++)
        copies[i] = borrows ? parameters[i] : value_copy(&cursor->arena, parameters[i]);
    cursor->execution.evaluator.parameters = copies;
    cursor->execution.row_by_row = query->description.calls_volatile;
    cursor->columns = ARENA_ARRAY(&cursor->arena, const struct value *,
                                  query->description.column_count + query->statement.row_keys.count);
    return cursor;
}

void query_limit(struct query_cursor *cursor, uint64_t rows_max) { cursor->rows_left = rows_max; }

/* Keeps the rows in `results` unless that is NULL. */
static bool run_to_end(struct query_cursor *cursor, struct kept_rows *results)
{
    struct execution *execution = &cursor->execution;
    const struct query *query = cursor->query;
    struct batch batch;
    do {
        if (!exec_pull(execution, query->plan.root, BATCH_ROWS, &batch)) return false;
        if (results != NULL && !kept_rows_add_batch(results, &batch, query->plan.result_slots)) return false;
    } while (batch.count != 0);
    for (size_t i = 0; i < query->statement.modifying_cte_count; i++)
        if (!exec_finish_cte(execution, query->statement.modifying_ctes[i])) return false;
    return true;
}

static bool explain(struct query_cursor *cursor, struct sql_error *err)
{
    struct execution *execution = &cursor->execution;
    struct sql_txn *txn = execution_txn(execution);
    const struct query *query = cursor->query;
    uint64_t began_ns = sql_txn_clock_ns(txn);
    struct fiber_times times = {0};
    if (query->explain.analyze) {
        bool is_timed = fiber_current() != NULL; /* unit tests run plans without one */
        if (is_timed) times = fiber_times(began_ns);
        execution->counts = ARENA_ARRAY(&cursor->arena, struct operator_counts, query->plan.operator_count);
        if (!run_to_end(cursor, NULL) || !exec_distribution(execution)->report(execution)) return false;
        if (is_timed) times = fiber_times_since(&times, sql_txn_clock_ns(txn));
    }
    struct builder builder;
    builder_init(&builder, &txn->context, &cursor->arena, err);
    builder.columns = query->columns;
    builder.column_count = query->column_count;
    struct buf text = {0}, reach = {0};
    struct explain_options options = query->explain;
    struct planned_run run = {&query->description, &query->plan,
                              options.generic ? NULL : execution->evaluator.parameters};
    reach_explain(txn, run, &reach);
    options.put_partitions = reach_put_partitions;
    options.run = &run;
    options.leaves_region = buf_view(&reach);
    options.times = &times;
    options.result_count = query->statement.results.count;
    bool ok = plan_explain(&builder, &query->plan, &options, execution->counts, sql_txn_clock_ns(txn) - began_ns,
                           &text);
    for (size_t start = 0, end = 0; ok && end < text.n; end++) {
        if (text.p[end] != '\n') continue;
        struct value line = value_bytes(bytes_of(text.p + start, end - start));
        row_table_add(cursor->results.table, &line, 0);
        start = end + 1;
    }
    buf_deinit(&text);
    buf_deinit(&reach);
    return ok;
}

static void mask_constants(struct bytes expression, struct buf *out)
{
    struct sql_token token, last = {SQL_SYMBOL};
    for (size_t at = 0, end = 0; sql_next_token(expression, &at, &token); end = at, last = token) {
        bool is_label = bytes_equal(last.text, BYTES_LIT("SubPlan")) || bytes_equal(last.text, BYTES_LIT("@"));
        if (token.text.p != expression.p + end) buf_put_u8(out, ' ');
        buf_put_bytes(out, token.kind == SQL_STRING || (token.kind == SQL_NUMBER && !is_label) ? BYTES_LIT("?")
                                                                                               : token.text);
    }
}

struct plan_shape query_shape(struct query *query)
{
    if (query->shape.id == 0) query->shape = plan_shape(&query->plan);
    return query->shape;
}

void query_describe_reads(const struct query *query, struct buf *out) { plan_describe_reads(&query->plan, out); }

static bool explain_masked(struct sql_txn *txn, const struct query *query, const struct operator_counts *counts,
                           uint64_t took_ns, struct buf *out, struct sql_error *err)
{
    struct arena arena = {0};
    struct builder builder;
    builder_init(&builder, &txn->context, &arena, err);
    builder.columns = query->columns;
    builder.column_count = query->column_count;
    struct explain_options options = {
        .analyze = counts != NULL, .timing = counts != NULL, .costs = true, .json = true, .mask = mask_constants};
    bool ok = plan_explain(&builder, &query->plan, &options, counts, took_ns, out);
    arena_deinit(&arena);
    return ok;
}

bool query_sample_plan(struct sql_txn *txn, const struct query *query, struct buf *out, struct sql_error *err)
{
    return explain_masked(txn, query, NULL, 0, out, err);
}

bool query_begin_timing(struct query_cursor *cursor)
{
    const struct query *query = cursor->query;
    if (query->description.kind == QUERY_EXPLAIN) return false;
    if (cursor->execution.counts == NULL)
        cursor->execution.counts = ARENA_ARRAY(&cursor->arena, struct operator_counts, query->plan.operator_count);
    return true;
}

bool query_sample_timed_plan(struct query_cursor *cursor, uint64_t took_ns, struct buf *out, struct sql_error *err)
{
    struct execution *execution = &cursor->execution;
    if (execution->counts == NULL) return true;
    execution->evaluator.context.error = err;
    if (!exec_distribution(execution)->report(execution)) return false;
    return explain_masked(execution_txn(execution), cursor->query, execution->counts, took_ns, out, err);
}

bool query_explain_run(struct query_cursor *cursor, const struct plan_log_settings *settings, bool hides_values,
                       struct buf *out, struct sql_error *err)
{
    struct execution *execution = &cursor->execution;
    const struct query *query = cursor->query;
    struct arena arena = {};
    struct builder builder;
    struct explain_options options = {.analyze = settings->analyze && execution->counts != NULL,
                                      .costs = true,
                                      .timing = settings->timing,
                                      .verbose = settings->verbose,
                                      .json = settings->json,
                                      .mask = hides_values ? mask_constants : NULL,
                                      .result_count = query->statement.results.count};
    execution->evaluator.context.error = err;
    if (options.analyze && !exec_distribution(execution)->report(execution)) return false;
    builder_init(&builder, &execution_txn(execution)->context, &arena, err);
    builder.columns = query->columns;
    builder.column_count = query->column_count;
    bool ok = plan_explain(&builder, &query->plan, &options, options.analyze ? execution->counts : NULL, 0, out);
    arena_deinit(&arena);
    return ok;
}

double query_cost(const struct query *query)
{
    const struct finished_plan *plan = &query->plan;
    double cost = plan->root->cost;
    for (size_t i = 0; i < plan->subquery_count; i++) cost += plan->subqueries[i]->finished->cost;
    for (size_t i = 0; i < plan->cte_count; i++) cost += plan->ctes[i]->finished->cost;
    return cost;
}

bool query_next(struct query_cursor *cursor, struct query_batch *out, struct sql_error *err)
{
    struct execution *execution = &cursor->execution;
    const struct query *query = cursor->query;
    const struct query_description *description = &query->description;
    execution->evaluator.context = *sql_txn_context(execution_txn(execution));
    execution->evaluator.context.arena = NULL;
    execution->evaluator.context.error = err;
    if (!cursor->has_begun && !inlining_check_execute(execution_txn(execution), &query->inlining, err)) return false;
    cursor->has_begun = true;
    if (cursor->results.table == NULL &&
        (description->kind != QUERY_SELECT || query->statement.modifying_cte_count != 0)) {
        cursor->results = kept_rows_new(execution, NULL, description->column_count);
        bool ok = description->kind == QUERY_EXPLAIN
                      ? explain(cursor, err)
                      : run_to_end(cursor, description->returns_rows ? &cursor->results : NULL);
        if (!ok) return false;
    }
    struct batch batch = {cursor->columns};
    if (cursor->results.table != NULL) {
        arena_reset(&cursor->scratch);
        if (cursor->reader.position < kept_rows_count(&cursor->results) &&
            !kept_rows_give(&cursor->results, &cursor->reader, description->column_count, BATCH_ROWS, &cursor->scratch,
                            &batch))
            return false;
    } else if (cursor->rows_left != 0) {
        if (!exec_pull(execution, query->plan.root, MIN(cursor->rows_left, BATCH_ROWS), &batch)) return false;
        cursor->rows_left -= batch.count;
        for (size_t c = 0; c < description->column_count + query->statement.row_keys.count; c++)
            cursor->columns[c] = batch.columns[query->plan.result_slots[c]];
    }
    *out = (struct query_batch){cursor->columns, batch.count};
    return true;
}

uint64_t query_rows_changed(const struct query_cursor *cursor) { return cursor->execution.rows_changed; }

void query_close(struct query_cursor *cursor)
{
    if (cursor == NULL) return;
    row_spool_clear(&cursor->results.spool);
    kept_reader_clear(&cursor->reader);
    execution_deinit(&cursor->execution);
    arena_deinit(&cursor->scratch);
    arena_deinit(&cursor->arena);
    query_unref(cursor->query);
    mem_free(cursor);
}

bool statement_is_query(const PgQuery__Node *node)
{
    if (node == NULL || !query_handles(node)) return false;
    if (node->node_case != PG_QUERY__NODE__NODE_SELECT_STMT) return true;
    const PgQuery__SelectStmt *first = node->select_stmt;
    while (first->larg != NULL) first = first->larg;
    return first->into_clause == NULL;
}

const struct expr *query_lone_expression(const struct query *query)
{
    const struct plan *root = query->plan.root;
    if (root == NULL || root->kind != PLAN_MAP || root->exprs.count != 1 || root->filter != NULL ||
        query->description.kind != QUERY_SELECT || query->description.column_count != 1 ||
        query->plan.subquery_count != 0 || query->plan.cte_count != 0 ||
        !model_reads_are_none(&query->description.models)) /* which need a statement's snapshot */
        return NULL;
    const struct plan *input = root->inputs[0];
    return input->kind == PLAN_VALUES && input->row_count == 1 && input->produces.count == 0 && input->filter == NULL
               ? root->exprs.items[0]
               : NULL;
}
