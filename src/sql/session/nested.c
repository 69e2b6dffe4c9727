/* nested.c - statements that a routine runs, inside the session's own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A routine may be called while its caller has writes pending and scans open. Before its first SQL statement it
 * suspends the caller (`storage_suspend`):
 *
 * - For a VOLATILE routine, the caller's pending writes go to the transaction, so that the routine sees them. The
 *   caller's scans go on reading the state before its mark, so it never sees the routine's writes. If it then changes a
 *   row that the routine has changed, that is error `27000`.
 * - Any other routine reads at the caller's snapshot, and must not write.
 *
 * A statement that is all of its transaction usually leaves uniqueness to the commit. With triggers or writing routines
 * it checks at once, so that no trigger fires for a row that is refused, and a handler can catch the error. */
#include "sql/session/nested.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mutation.h"
#include "data/txn/first_read.h"
#include "data/txn/read_guards.h"
#include "scalar/expr/eval.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/catalog/txn/error_texts.h"
#include "sql/continuous/compile/routines.h"
#include "sql/session/cursor_row.h"
#include "sql/session/session_internal.h"
#include "sql/storage/write/triggers.h"

enum { FIRST_BATCH_ROWS = 10, BATCH_ROWS_LOCKED = 50, RESTARTS_MAX = 30 };

typedef struct statement *statement_pointer;

static struct source *hold_blame(struct sql_session *session)
{
    if (session->error_source != NULL) session->error_source->references++;
    return session->error_source;
}

static bool restore_blame(struct sql_session *session, struct source *blamed, bool ok)
{
    source_blame(session, blamed);
    source_unref(blamed);
    return ok;
}

bool nested_blame(struct sql_txn *txn, struct sql_error *err, const char *text, size_t skipped)
{
    bool has_position = err->position > (int32_t)skipped && strlen(text + skipped) <= ERROR_TEXT_BYTES_MAX;
    if (has_position) {
        error_text_set(txn, err, ERROR_INTERNAL_QUERY, text + skipped);
        err->internal_position = err->position - (int32_t)skipped;
    }
    err->position = 0;
    return has_position;
}

/* Turns a position in a body into one in the statement that has the body between dollar signs or quotes. */
static bool find_body(struct bytes statement, const char *body, int32_t *position)
{
    struct buf written = {0};
    const uint8_t *found = NULL;
    for (const char *quote = "$'"; found == NULL && *quote != 0; quote++) {
        int32_t doubled = 0;
        buf_clear(&written);
        buf_put_u8(&written, (uint8_t)*quote);
        for (const char *p = body; *p != 0; p++) {
            buf_put_u8(&written, (uint8_t)*p);
            if (*p != '\'' || *quote != '\'') continue;
            buf_put_u8(&written, '\'');
            doubled += p - body + 1 < *position;
        }
        buf_put_u8(&written, (uint8_t)*quote);
        found = memmem(statement.p, statement.n, written.p, written.n);
        if (found != NULL) *position += (int32_t)(found - statement.p) + 1 + doubled;
    }
    buf_deinit(&written);
    return found != NULL;
}

bool nested_blame_in_statement(struct sql_txn *txn, struct sql_error *err, const char *body)
{
    struct bytes outer = sql_session_error_text(session_of_txn(txn));
    bool may_be_inside = err->position > 0 && txn->run == &txn->bottom && !txn->run->is_query && outer.n > 0;
    return (may_be_inside && find_body(outer, body, &err->position)) || nested_blame(txn, err, body, 0);
}

bool nested_parse(struct sql_txn *txn, struct bytes text, struct arena *arena, struct statement ***out,
                  size_t *out_count, struct sql_error *err)
{
    struct sql_session *session = session_of_txn(txn);
    struct source *blamed = hold_blame(session), *source;
    if (!restore_blame(session, blamed, source_parse(session, text, &source, err))) return false;
    *out_count = source->tree->n_stmts;
    *out = ARENA_ARRAY(arena, statement_pointer, *out_count);
    for (size_t i = 0; i < *out_count; i++) {
        (*out)[i] = statement_new(source, source->tree->stmts[i]->stmt, NULL, 0, true);
        (*out)[i]->position = i;
    }
    source_unref(source);
    return true;
}

void nested_release(struct statement *statement) { statement_unref(statement); }
size_t nested_bytes(const struct statement *statement) { return sizeof *statement + source_bytes(statement->source); }
const PgQuery__Node *nested_syntax(const struct statement *statement) { return statement->node; }

/* The statement's plan, if that is of a lone expression and fits the variables. Otherwise *out is NULL. A loop comes here for each
 * of its expressions, so the last plan is tried first, which reads the variables only once. */
static bool plan_expression(struct sql_session *session, struct statement *statement, struct variable_source *variables,
                            struct arena *arena, struct plan **out, struct value **out_parameters,
                            struct sql_error *err)
{
    struct plan *plan = statement->plan;
    if (plan != NULL && plan->expression != NULL && plan->description->dependency_count == 0 &&
        plan_is_current(session, plan)) {
        *out_parameters = arena_alloc(arena, plan->description->parameter_count * sizeof(struct value));
        if (variables_read(variables, plan->description, *out_parameters)) {
            plan->references++;
            *out = plan;
            return true;
        }
    }
    *out = NULL;
    if (statement->node->node_case != PG_QUERY__NODE__NODE_SELECT_STMT ||
        statement->node->select_stmt->n_from_clause != 0 || !statement_is_query(statement->node) ||
        statement->node == statement->source->misnamed)
        return true;
    if (!statement_plan(session, statement, variables, &plan, err)) return false;
    plan->expression = query_lone_expression(plan->query);
    *out_parameters = arena_alloc(arena, plan->description->parameter_count * sizeof(struct value));
    if (plan->expression != NULL && variables_read(variables, plan->description, *out_parameters)) *out = plan;
    else plan_unref(plan);
    return true;
}

static bool appends_to(const struct expr *expr, const struct variable_use *uses, int variable)
{
    if (expr->kind != EXPR_CALL || (expr->function->flags & FUNCTION_APPENDS) == 0 ||
        expr->args[0]->kind != EXPR_PARAMETER)
        return false;
    const struct variable_use *array = &uses[expr->args[0]->number];
    return array->number == variable && array->field == NULL && array->type == expr->type;
}

static size_t count_uses(const struct expr *expr, const struct variable_use *uses, int variable)
{
    size_t count = expr->kind == EXPR_PARAMETER && uses[expr->number].number == variable;
    for (size_t i = 0; i < expr->arg_count; i++) count += count_uses(expr->args[i], uses, variable);
    return count;
}

static bool concatenates_text(const struct expr *expr)
{
    return expr->kind == EXPR_CALL && expr->type == TYPE_TEXT && (expr->function->flags & FUNCTION_ROUTINE) == 0 &&
           expr->arg_count == 2 && strcmp(expr->function->name, "||") == 0;
}

/* For `v || a || b`, with no other use of the variable v: its parameter. If that is empty, the expression gives what it appends. */
static const struct expr *extended_string(const struct expr *expr, const struct variable_use *uses, int variable)
{
    enum { NODES_MAX = 128 }; /* which bounds the recursion */
    const struct expr *first = expr;
    if (!concatenates_text(expr) || expr->size > NODES_MAX || (expr->flags & EXPR_HAS_SUBQUERY) != 0) return NULL;
    while (concatenates_text(first)) first = first->args[0];
    if (first->kind == EXPR_CAST && first->type == TYPE_TEXT && first->typmod == -1) first = first->args[0];
    bool is_string = first->kind == EXPR_PARAMETER && (first->type == TYPE_TEXT || first->type == TYPE_VARCHAR);
    return is_string && uses[first->number].number == variable && count_uses(expr, uses, variable) == 1 ? first : NULL;
}

bool nested_evaluate(struct sql_txn *txn, struct statement *statement, struct variable_source *variables,
                     bool (*prepare)(struct variable_source *variables), struct nested_append *append,
                     struct arena *arena, struct query_column *out_column, struct value *out, struct sql_error *err)
{
    struct plan *plan;
    struct value *parameters;
    *out_column = (struct query_column){0};
    if (!plan_expression(session_of_txn(txn), statement, variables, arena, &plan, &parameters, err)) return false;
    if (plan == NULL) return true;
    const struct query_description *description = plan->description;
    bool ok = true;
    /* With a function of a view that may be out of date, it takes the long way, which refreshes that. */
    if (!description->calls_routines || txn->run->fresh) {
        struct evaluator evaluator = {.context = txn->context, .parameters = parameters};
        evaluator.context.error = err;
        ok = !description->calls_routines || prepare(variables);
        bool may_mark = description->calls_routines && !txn->storage->marked;
        const struct expr *expr = plan->expression;
        const struct expr *string = append != NULL ? extended_string(expr, description->variables, append->variable)
                                                   : NULL;
        if (string != NULL) {
            append->function = expr->function;
            append->type = TYPE_TEXT;
            parameters[string->number] = value_string("");
        } else if (append != NULL && appends_to(expr, description->variables, append->variable)) {
            append->function = expr->function;
            append->type = expr->argument_types[1];
            expr = expr->args[1];
        }
        ok = ok && expr_eval_once(&evaluator, expr, arena, out);
        if (ok) *out = value_copy(arena, *out);
        /* A function that writes has left a mark, which would hide its writes from the next statement. */
        if (ok && may_mark && txn->storage->marked) ok = storage_finish_statement(txn, err);
        out_column->type = description->columns[0].type;
        out_column->typmod = description->columns[0].typmod;
        out_column->field_collations = field_collations_copy(arena, description->columns[0].field_collations);
    }
    plan_unref(plan);
    return ok;
}

const struct expr *nested_built_in_expression(struct sql_txn *txn, const struct statement *statement,
                                              const struct variable_use **out_variables)
{
    const struct plan *plan = statement->plan;
    if (plan == NULL || plan->description->dependency_count != 0 || plan->description->calls_routines ||
        !plan_is_current(session_of_txn(txn), plan))
        return NULL;
    *out_variables = plan->description->variables;
    return plan->expression;
}

static bool check_allowed(const PgQuery__Node *node, const struct portal *portal, bool read_only, struct sql_error *err)
{
    if (node->node_case == PG_QUERY__NODE__NODE_TRANSACTION_STMT)
        return sql_unsupported(err, "this transaction command inside a function");
    if (node->node_case == PG_QUERY__NODE__NODE_COPY_STMT && node->copy_stmt->filename[0] == 0)
        return sql_unsupported(err, "COPY to or from the client inside a function");
    if (node->node_case == PG_QUERY__NODE__NODE_DISCARD_STMT) return sql_unsupported(err, "DISCARD inside a function");
    bool writes = portal->plan != NULL ? query_describe(portal->plan->query)->writes
                                       : node->node_case != PG_QUERY__NODE__NODE_VARIABLE_SHOW_STMT;
    return !read_only || !writes ||
           sql_fail(
               err, "0A000",
               "a statement that changes or locks anything is not allowed in a non-volatile function, or in one that it calls");
}

static bool start(struct sql_session *session, struct portal *portal, struct nested_options options,
                  struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    if (session->transaction.awaits_snapshot && statement_takes_snapshot(portal->statement->node) &&
        !transaction_enter(session, err))
        return false; /* after a procedure's COMMIT */
    if (!options.read_only) txn_statement(txn->data);
    /* Its new snapshot may have rows of a partition or a label that is newer than the routine, and no guard refuses those. */
    if (!options.read_only && txn->catalog.runs_queries && !txn->identity.rules.maintains &&
        !catalog_begin_statement(txn, err))
        return false;
    if (!statement_check_names(session, portal->statement, err) || !portal_plan(session, portal, true, err) ||
        !check_allowed(portal->statement->node, portal, options.read_only, err))
        return false;
    if (portal->plan != NULL)
        return view_routines_allow(txn, query_describe(portal->plan->query), err) &&
               portal_start(session, portal, err) &&
               (!options.stored || portal->parks || portal_store(session, portal, err));
    if (utility_needs_data(portal->statement->node) && !snapshot_check_unpinned(txn, err)) return false;
    bool ok = kept_run_utility(session, portal, err) && storage_finish_statement(txn, err);
    portal->state = PORTAL_STORED;
    const char *count = strrchr(portal->tag, ' ');
    portal->rows_changed = count != NULL ? strtoull(count, NULL, 10) : 0;
    session_apply_settings(session);
    return ok;
}

static bool run_attempt(struct sql_session *session, struct statement *statement, struct nested_options options,
                        struct portal **out, struct sql_error *err)
{
    struct portal *portal;
    if (!portal_new(session, options.cursor, statement, &portal, err)) return false;
    statement->of_cursor = options.may_stop_early || options.first_row_only;
    statement->gives_row_keys |= (options.cursor != NULL || options.loop_cursor != NULL) &&
                                 statement->node->node_case != PG_QUERY__NODE__NODE_EXPLAIN_STMT;
    if (options.loop_cursor != NULL) cursor_row_begin_loop(session, portal, options.loop_cursor);
    portal->variables = options.variables;
    portal->first_row_only = options.first_row_only;
    portal->scroll = options.cursor != NULL;
    portal->opens_idle = options.locking == LOCKS_AT_FETCH;
    if (options.locking != LOCKS_AT_ONCE)
        portal->rows_wanted = options.locking == LOCKS_IN_BATCHES ? FIRST_BATCH_ROWS : 1;
    portal->in_use = true;
    bool freed = sql_txn_set_frees_space(session->txn, statement_frees_space(statement->node));
    bool ok = start(session, portal, options, err);
    sql_txn_set_frees_space(session->txn, freed);
    portal->in_use = false;
    if (options.locking == LOCKS_IN_BATCHES) portal->rows_wanted = BATCH_ROWS_LOCKED;
    if (ok) *out = portal;
    else portal_free(session, portal);
    return ok;
}

/* A statement that has waited for DDL starts again by itself. The routine around it may have done what can't be repeated, and in
 * PostgreSQL only this statement would have waited. So does one whose first read has taken too early a snapshot. */
static bool run_behind_table_locks(struct sql_session *session, struct statement *statement,
                                   struct nested_options options, struct portal **out, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    struct savepoint mark = transaction_mark(session);
    bool ok;
    txn->run->repeatable = !options.read_only && options.cursor == NULL && options.loop_cursor == NULL &&
                           options.locking == LOCKS_AT_ONCE && statement_is_query(statement->node) &&
                           txn->catalog.runs_queries && !txn->identity.rules.maintains;
    for (unsigned restarts = 0; !(ok = run_attempt(session, statement, options, out, err)); restarts++) {
        bool was_too_early = txn->run->repeatable && txn->run->conflicted && txn_take_restart(txn->data);
        bool was_overtaken_by_ddl = txn->run->stale && txn->catalog.runs_queries && !txn->identity.rules.maintains &&
                                    txn->database->version != txn->catalog.version;
        if (options.read_only || txn->run->irrevocable || restarts == RESTARTS_MAX ||
            !(was_overtaken_by_ddl || was_too_early))
            break;
        txn->run->repeatable = false;
        transaction_roll_back(session, &mark);
        txn->run->conflicted = txn->run->stale = false;
        session->engine->stats.retries++;
    }
    /* The routine's next expression must not read at this snapshot, nor take such a one, as it can't start again. */
    if (txn->run->repeatable && (txn_forbid_restart(txn->data) || txn_snapshot_is_tentative(txn->data)))
        txn_statement(txn->data);
    if (ok && (*out)->plan != NULL && (*out)->state == PORTAL_STORED) txn_end_read_guards(txn->data, mark.data);
    return ok;
}

bool nested_run(struct sql_txn *txn, struct statement *statement, struct nested_options options, struct portal **out,
                struct sql_error *err)
{
    struct sql_session *session = session_of_txn(txn);
    struct sql_run run;
    if (!sql_txn_push(txn, &run, err)) return false;
    run.alone = false;
    run.shares_snapshot = options.read_only;
    struct source *blamed = hold_blame(session);
    struct arena_mark mark = arena_mark(&txn->arena);
    struct sql_error *outer_error = txn->context.error;
    bool marked = txn->storage->marked;
    txn->context.error = err;
    bool ok = run_behind_table_locks(session, statement, options, out, err);
    txn->context.error = outer_error;
    txn->storage->marked = marked && options.read_only;
    arena_release(&txn->arena, mark);
    sql_txn_pop(txn, &run);
    return restore_blame(session, blamed, ok);
}

bool nested_run_script(struct sql_txn *txn, struct bytes text, struct sql_error *err)
{
    struct suspended_statement suspended;
    struct statement **statements = NULL;
    size_t count = 0, undo_count = txn->settings->undo_count;
    if (!storage_suspend(txn, true, &suspended, err)) return false;
    bool ok = nested_parse(txn, text, &txn->arena, &statements, &count, err);
    for (size_t i = 0; i < count; i++) {
        struct portal *portal = NULL;
        ok = ok && sql_txn_poll(txn, err) &&
             nested_run(txn, statements[i], (struct nested_options){.stored = true}, &portal, err);
        nested_close(txn, portal);
        nested_release(statements[i]);
    }
    if (!ok) err->position = 0;
    storage_resume(txn, &suspended);
    sql_settings_roll_back(txn->settings, undo_count);
    nested_settings_changed(txn);
    return ok;
}

bool nested_describe(struct sql_txn *txn, struct statement *statement, struct variable_source *variables,
                     struct arena *arena, uint32_t **out_types, size_t *out_count, struct sql_error *err)
{
    struct query *query;
    *out_count = SIZE_MAX;
    if (!statement_is_query(statement->node)) return true;
    if (!statement_check_names(session_of_txn(txn), statement, err) ||
        !query_prepare(txn, statement->node, &(struct query_options){.describe_only = true, .variables = variables},
                       &query, err))
        return false;
    const struct query_description *description = query_describe(query);
    if (description->returns_rows) *out_count = description->column_count;
    *out_types = ARENA_ARRAY(arena, uint32_t, description->column_count);
    for (size_t i = 0; i < description->column_count; i++) (*out_types)[i] = description->columns[i].type;
    query_unref(query);
    return true;
}

bool nested_columns(const struct portal *portal, const struct query_column **out, size_t *out_count)
{
    *out = portal->shape.columns;
    *out_count = portal->shape.column_count;
    return portal->shape.returns_rows;
}

bool nested_step(struct sql_txn *txn, struct portal *portal, bool forward, const struct value **out_row,
                 struct sql_error *err)
{
    if (portal->name[0] != 0) portal->rows_wanted = 1;
    if (!portal_step(session_of_txn(txn), portal, forward, err)) return false;
    *out_row = portal->row;
    return true;
}

uint64_t nested_position(const struct portal *portal) { return portal->position; }
uint64_t nested_rows_changed(const struct portal *portal) { return portal->rows_changed; }

const struct query_description *nested_description(const struct portal *portal)
{
    return portal->plan != NULL ? query_describe(portal->plan->query) : NULL;
}

struct portal *nested_find_cursor(struct sql_txn *txn, const char *name)
{
    struct portal *portal = *name != 0 ? portal_find(session_of_txn(txn), name) : NULL;
    if (portal == NULL || portal->in_use) return NULL;
    return portal->state == PORTAL_STORED || (portal->state == PORTAL_RUNNING && portal->parks) ? portal : NULL;
}

void nested_close(struct sql_txn *txn, struct portal *portal) { portal_free(session_of_txn(txn), portal); }

bool nested_try(struct sql_txn *txn, bool (*body)(void *ctx), void *ctx)
{
    struct sql_session *session = session_of_txn(txn);
    struct savepoint mark = transaction_savepoint(session);
    bool marked = txn->storage->marked;
    if (body(ctx)) return true;
    if (!MUTATION("sql_handler_keeps_writes")) transaction_roll_back(session, &mark);
    /* No handler takes a conflict, and the statement's next attempt may need the locks. */
    if (!txn->run->conflicted && !txn->run->stale) transaction_release_locks(session, &mark);
    txn->storage->marked = marked;
    session_apply_settings(session);
    return false;
}

bool nested_end_transaction(struct sql_txn *txn, bool commit, struct sql_error *err)
{
    return transaction_end_in_routine(session_of_txn(txn), commit, err);
}

bool nested_send_notices(struct sql_txn *txn, struct sql_error *err)
{
    const struct sql_session *session = session_of_txn(txn);
    return session->frontend->drain == NULL || session->frontend->drain(session->frontend_ctx, err);
}

void nested_log_message(struct sql_txn *txn, const struct sql_error *raised)
{
    statement_log_message(session_of_txn(txn), raised);
}

void nested_settings_changed(struct sql_txn *txn) { session_apply_settings(session_of_txn(txn)); }
