/* utility.c - statements that are neither queries nor DDL: SET, SHOW, PREPARE, cursors, DISCARD.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "sql/catalog/names/collations.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/settings/authorization.h"
#include "sql/catalog/settings/setting_definitions.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/ddl/ddl.h"
#include "sql/session/commands/event_triggers.h"
#include "sql/session/commands/listen.h"
#include "sql/session/commands/node_settings.h"
#include "sql/session/commands/stored_settings.h"
#include "sql/session/commands/vacuum.h"
#include "sql/session/execute.h"
#include "sql/session/locks/table_locks.h"
#include "sql/session/parked_portal.h"
#include "sql/session/roles/connection_limits.h"
#include "sql/session/session_internal.h"
#include "sql/session/snapshots.h"

/* As the parser numbers them. */
enum { CURSOR_BINARY = 0x01, CURSOR_SCROLL = 0x02, CURSOR_NO_SCROLL = 0x04, CURSOR_HOLD = 0x20 };

static bool set_tag(struct portal *portal, const char *tag)
{
    snprintf(portal->tag, sizeof portal->tag, "%s", tag);
    return true;
}

/* ---- SET and SHOW ---- */

static bool put_setting_argument(const PgQuery__VariableSetStmt *node, const PgQuery__Node *argument, struct buf *text,
                                 struct sql_error *err)
{
    if (argument->node_case != PG_QUERY__NODE__NODE_A_CONST) { /* SET TIME ZONE INTERVAL '+02:00' */
        const PgQuery__Node *inner = argument->node_case == PG_QUERY__NODE__NODE_TYPE_CAST ? argument->type_cast->arg
                                                                                           : argument;
        if (inner->node_case != PG_QUERY__NODE__NODE_A_CONST ||
            inner->a_const->val_case != PG_QUERY__A__CONST__VAL_SVAL)
            return sql_fail(err, "42601", "SET %s takes constants only", node->name);
        const char *offset = inner->a_const->sval->sval, *digits = offset + strspn(offset, "+-");
        buf_printf(text, "<%c%s>%c%s", *offset == '-' ? '-' : '+', digits, *offset == '-' ? '+' : '-', digits);
        return true;
    }
    const PgQuery__AConst *constant = argument->a_const;
    if (constant->val_case == PG_QUERY__A__CONST__VAL_IVAL) buf_printf(text, "%d", constant->ival->ival);
    else if (constant->val_case == PG_QUERY__A__CONST__VAL_FVAL) buf_printf(text, "%s", constant->fval->fval);
    else if (constant->val_case != PG_QUERY__A__CONST__VAL_SVAL)
        return sql_fail(err, "42601", "SET %s takes constants only", node->name);
    else if (sql_settings_takes_names(node->name)) sql_quote_identifier(bytes_str(constant->sval->sval), text);
    else buf_printf(text, "%s", constant->sval->sval);
    return true;
}

bool utility_setting_text(struct sql_session *session, const PgQuery__VariableSetStmt *node, const char **out,
                          struct sql_error *err)
{
    if (node->n_args > 1 && !sql_settings_takes_names(node->name) && strcasecmp(node->name, "datestyle") != 0)
        return sql_fail(err, "22023", "SET %s takes only one argument", node->name);
    struct buf text = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < node->n_args; i++) {
        if (i > 0) buf_printf(&text, ", ");
        ok = put_setting_argument(node, node->args[i], &text, err);
    }
    *out = node->n_args > 0 ? arena_string(&session->txn->arena, buf_view(&text)) : NULL;
    buf_deinit(&text);
    return ok;
}

/* A routine may be running with its owner's rights, so it may not decide who the session is. */
static bool set_authorization(struct sql_session *session, const char *user, enum setting_scope scope,
                              struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    const char *login = sql_settings_get(&session->settings, "cairn.login", NULL);
    bool is_other = user != NULL && strcmp(user, login) != 0;
    bool changes = is_other || strcmp(login, sql_settings_get(&session->settings, "session_authorization", NULL)) != 0;
    unsigned held = access_privileges(data_access(txn->engine->options.data), txn->identity.login,
                                      (struct access_object){ON_CLUSTER});
    if (changes && txn->run->depth != 0) return sql_unsupported(err, "SET SESSION AUTHORIZATION within a routine");
    if (is_other && (held & MAY_ADMINISTER) == 0)
        return sql_fail(err, "42501", "permission denied to set session authorization");
    if (is_other && privileges_role_id(txn, user) == 0)
        return sql_fail(err, "22023", "role \"%s\" does not exist", user);
    sql_settings_authorize(&session->settings, is_other ? user : NULL, scope);
    return true;
}

static bool set_value(struct sql_session *session, const PgQuery__VariableSetStmt *node, enum setting_scope scope,
                      struct sql_error *err)
{
    const char *value;
    if (!utility_setting_text(session, node, &value, err)) return false;
    if (strcmp(node->name, "session_authorization") == 0)
        return set_authorization(session, project_role_name(session->txn, value), scope, err);
    return setting_change(session->txn, node->name, value, scope, err);
}

static void warn_outside_block(struct sql_session *session, const char *command)
{
    if (session->txn->run->alone)
        sql_txn_notice(session->txn, "WARNING", "25P01", "%s can only be used in transaction blocks", command);
}

static bool run_set(struct sql_session *session, struct portal *portal, const PgQuery__VariableSetStmt *node,
                    struct sql_error *err)
{
    bool reset = node->kind == PG_QUERY__VARIABLE_SET_KIND__VAR_RESET ||
                 node->kind == PG_QUERY__VARIABLE_SET_KIND__VAR_RESET_ALL;
    set_tag(portal, reset ? "RESET" : "SET");
    if (node->kind == PG_QUERY__VARIABLE_SET_KIND__VAR_RESET_ALL) {
        sql_settings_reset_all(&session->settings);
        return true;
    }
    if (node->kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_MULTI) {
        if (strcmp(node->name, "TRANSACTION SNAPSHOT") == 0)
            return snapshots_import(session, node->args[0]->a_const->sval->sval, err);
        bool as_default = strcmp(node->name, "TRANSACTION") != 0;
        if (!as_default) warn_outside_block(session, "SET TRANSACTION");
        return transaction_set_modes(session, node->args, node->n_args, as_default, err);
    }
    if (node->kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_CURRENT) return sql_unsupported(err, "SET FROM CURRENT");
    if (node->is_local) warn_outside_block(session, "SET LOCAL");
    return set_value(session, node, node->is_local ? SETTING_LOCAL : SETTING_SESSION, err);
}

static bool describe_show(struct sql_session *session, struct portal *portal, const char *name, struct sql_error *err)
{
    static const struct query_column all[] = {
        {"name", TYPE_TEXT, -1}, {"setting", TYPE_TEXT, -1}, {"description", TYPE_TEXT, -1}};
    if (strcasecmp(name, "all") == 0) {
        portal->shape = (struct sql_result_shape){true, all, ARRAY_COUNT(all), NULL};
        return true;
    }
    struct query_column *column = ARENA_NEW(&portal->arena, struct query_column);
    *column = (struct query_column){.type = TYPE_TEXT, .typmod = -1};
    portal->shape = (struct sql_result_shape){true, column, 1, NULL};
    if (sql_settings_get(&session->settings, name, &column->name) != NULL) return true;
    column->name = arena_strdup(&portal->arena, name);
    return node_setting_value(session, name) != NULL ||
           sql_fail(err, "42704", "unrecognized configuration parameter \"%s\"", name);
}

static bool run_show(struct sql_session *session, struct portal *portal, const char *name)
{
    const struct setting_definition *setting;
    if (portal->shape.column_count == 1)
        portal_add_row(portal, (struct value[]){value_string(session_setting(session, name))});
    for (size_t i = 0; portal->shape.column_count > 1 && (setting = setting_definition_at(i)) != NULL; i++)
        if (setting_is_listed(setting, announced_version(&session->settings)))
            portal_add_row(portal, (struct value[]){value_string(setting->name),
                                                    value_string(sql_txn_setting(session->txn, setting->name)),
                                                    value_string(setting->description)});
    return set_tag(portal, "SHOW");
}

/* ---- PREPARE and EXECUTE ---- */

static bool run_prepare(struct sql_session *session, struct portal *portal, const PgQuery__PrepareStmt *node,
                        struct sql_error *err)
{
    uint32_t *types = ARENA_ARRAY(&session->txn->arena, uint32_t, node->n_argtypes);
    for (size_t i = 0; i < node->n_argtypes; i++) {
        int32_t typmod;
        if (!query_resolve_type(session->txn, node->argtypes[i]->type_name, &types[i], &typmod, err)) return false;
        types[i] = type_declared(types[i], typmod);
    }
    if (!statement_is_query(node->query)) return sql_unsupported(err, "PREPARE of this kind of statement");
    struct statement *statement = statement_new(portal->statement->source, node->query, types, node->n_argtypes, false);
    statement->position = portal->statement->position;
    bool ok = prepared_add(session, node->name, statement, err);
    if (ok) prepared_find(session, node->name, err)->from_sql = true;
    statement_unref(statement);
    return ok && set_tag(portal, "PREPARE");
}

bool utility_resolve_execute(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    const PgQuery__ExecuteStmt *node = execute_in(portal->statement->node);
    bool explains = portal->statement->node->node_case == PG_QUERY__NODE__NODE_EXPLAIN_STMT;
    struct prepared *prepared = prepared_find(session, node->name, err);
    if (prepared == NULL) return false;
    prepared->uses++;
    if (!statement_is_query(prepared->statement->node) ||
        (explains && prepared->statement->node->node_case == PG_QUERY__NODE__NODE_EXPLAIN_STMT))
        return sql_unsupported(err, "EXECUTE of a statement that is not a query");
    size_t count = prepared->parameter_count;
    if (count > 0 && node->n_params != count) {
        sql_error_set(err, "42601", "wrong number of parameters for prepared statement \"%s\"", node->name);
        return sql_detail(err, "Expected %zu parameters but got %zu.", count, node->n_params);
    }
    struct value *values = ARENA_ARRAY(&portal->arena, struct value, count);
    for (size_t i = 0; i < count; i++) {
        struct row_expression_options options = {NULL, "EXECUTE parameters", prepared->parameter_types[i], -1,
                                                 arena_printf(&session->txn->arena, "$%zu", i + 1)};
        const struct row_expression *expression;
        if (!row_expression_bind(session->txn, node->params[i], &options, &portal->arena, &expression, err) ||
            !row_expression_eval(session->txn, expression, NULL, &portal->arena, &values[i], err))
            return false;
    }
    portal->variables = NULL; /* inside a routine too, a prepared statement has only its own parameters */
    portal->parameters = values;
    portal->parameter_count = count;
    if (count > 0)
        portal->parameter_types = arena_copy(&portal->arena, prepared->parameter_types, count * sizeof(uint32_t));
    struct statement *asked = portal->statement;
    if (explains) {
        portal->statement = statement_explaining(asked, prepared->statement);
    } else {
        portal->shape_hash = prepared->shape_hash;
        portal->statement = prepared->statement;
        portal->statement->references++;
    }
    statement_unref(asked);
    return true;
}

static bool run_deallocate(struct sql_session *session, struct portal *portal, const char *name, struct sql_error *err)
{
    if (*name == 0) prepared_remove_all(session);
    else if (prepared_find(session, name, err) != NULL) sql_session_close_statement(session, name);
    else return false;
    return set_tag(portal, *name == 0 ? "DEALLOCATE ALL" : "DEALLOCATE");
}

/* ---- cursors ---- */

PgQuery__Node *utility_inner_query(const PgQuery__Node *node)
{
    PgQuery__Node *query = NULL;
    if (node != NULL && node->node_case == PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT)
        query = node->declare_cursor_stmt->query;
    if (node != NULL && node->node_case == PG_QUERY__NODE__NODE_CREATE_TABLE_AS_STMT)
        query = node->create_table_as_stmt->query;
    return statement_is_query(query) ? query : NULL;
}

/* Otherwise a cursor needs no row keys for WHERE CURRENT OF, and need not keep them with its rows. */
static bool may_write_later(const struct sql_session *session)
{
    const struct sql_txn *txn = session->txn;
    if (txn->run->alone && txn->run->depth == 0) return false;
    return !session->settings.read_only || txn->names.temporary_namespace != 0;
}

bool utility_inner_portal(struct sql_session *session, const struct portal *outer, PgQuery__Node *query,
                          const char *name, struct portal **out, struct sql_error *err)
{
    size_t count = outer->parameter_count;
    if (!statement_is_query(query) && query->node_case != PG_QUERY__NODE__NODE_EXECUTE_STMT)
        return sql_unsupported(err, "this kind of statement in place of a query");
    struct statement *statement = statement_new(outer->statement->source, query, outer->parameter_types, count,
                                                count == 0);
    statement->position = outer->statement->position;
    const PgQuery__Node *around = outer->statement->node;
    statement->of_cursor = around->node_case == PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT &&
                           (around->declare_cursor_stmt->options & CURSOR_HOLD) == 0; /* that stores all rows */
    statement->gives_row_keys = around->node_case == PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT &&
                                may_write_later(session);
    struct portal *portal;
    bool ok = portal_new(session, name, statement, &portal, err);
    statement_unref(statement);
    if (!ok) return false;
    portal->parameter_count = count;
    portal->variables = outer->variables;
    portal->parameters = ARENA_ARRAY(&portal->arena, struct value, count);
    portal->parameter_types = ARENA_ARRAY(&portal->arena, uint32_t, count);
    for (size_t i = 0; i < count; i++) {
        portal->parameters[i] = value_copy(&portal->arena, outer->parameters[i]);
        portal->parameter_types[i] = outer->parameter_types[i];
    }
    ok = (session->txn->run->fresh || catalog_refresh(session->txn, err)) && portal_plan(session, portal, true, err);
    if (ok && !statement_is_query(query) && query_describe(portal->plan->query)->kind != QUERY_SELECT)
        ok = sql_fail(err, "42809", "prepared statement is not a SELECT");
    if (ok) *out = portal;
    else portal_free(session, portal);
    return ok;
}

static bool run_declare(struct sql_session *session, struct portal *portal, const PgQuery__DeclareCursorStmt *node,
                        struct sql_error *err)
{
    if ((node->options & CURSOR_HOLD) == 0 && session->txn->run->depth == 0 &&
        session->transaction.block == BLOCK_NONE && !session->transaction.several)
        return sql_fail(err, "25P01", "DECLARE CURSOR can only be used in transaction blocks");
    struct portal *cursor;
    if (!utility_inner_portal(session, portal, node->query, node->portalname, &cursor, err)) return false;
    cursor->binary = (node->options & CURSOR_BINARY) != 0;
    cursor->scroll = (node->options & CURSOR_SCROLL) != 0;
    cursor->hold = (node->options & CURSOR_HOLD) != 0;
    cursor->rows_wanted = 1;
    cursor->opens_idle = true;
    /* An owner's query must have run by the time that its caller's rights are back. */
    if (!portal_start(session, cursor, err) ||
        (session->txn->identity.rules.is_lent && !portal_store(session, cursor, err))) {
        portal_free(session, cursor);
        return false;
    }
    /* As in PostgreSQL, a cursor that says neither may scroll, unless it locks rows. */
    if ((node->options & (CURSOR_SCROLL | CURSOR_NO_SCROLL)) == 0 && !query_describe(cursor->plan->query)->writes)
        cursor->scroll = cursor->scrolls_if_short = true;
    return set_tag(portal, "DECLARE CURSOR");
}

static struct portal *find_cursor(struct sql_session *session, const char *name, struct sql_error *err)
{
    struct portal *cursor = portal_find(session, name);
    if (cursor != NULL && !cursor->in_use) return cursor;
    sql_error_set(err, "34000", "cursor \"%s\" does not exist", name);
    return NULL;
}

/* A portal of the protocol has no plan until it is first used. */
static struct portal *find_planned_cursor(struct sql_session *session, const char *name, struct sql_error *err)
{
    struct portal *cursor = find_cursor(session, name, err);
    if (cursor == NULL || cursor->state != PORTAL_READY) return cursor;
    bool may_start = session->txn->run->depth == 0 && statement_is_query(cursor->statement->node);
    if (may_start && !portal_describe(session, cursor, err)) return NULL;
    if (may_start && query_describe(cursor->plan->query)->kind == QUERY_SELECT) return cursor;
    sql_unsupported(err, session->txn->run->depth != 0
                             ? "FETCH or MOVE by a routine in a portal that has not been executed"
                             : "FETCH or MOVE in a portal that is no SELECT and has not been executed");
    return NULL;
}

static bool describe_fetch(struct sql_session *session, struct portal *portal, const PgQuery__FetchStmt *node,
                           struct sql_error *err)
{
    const struct portal *cursor = find_planned_cursor(session, node->portalname, err);
    if (cursor == NULL || node->ismove) return cursor != NULL;
    size_t count = cursor->shape.column_count;
    struct query_column *columns = ARENA_ARRAY(&portal->arena, struct query_column, count);
    bool *binary = ARENA_ARRAY(&portal->arena, bool, count);
    for (size_t i = 0; i < count; i++) {
        columns[i] = cursor->shape.columns[i];
        columns[i].name = arena_strdup(&portal->arena, columns[i].name);
        binary[i] = cursor->binary && portal->simple;
    }
    portal->shape = (struct sql_result_shape){true, columns, count, binary};
    return true;
}

/* Moves by up to `count` rows, and adds those that it stops at to `into`, unless that is NULL. */
static bool move(struct sql_session *session, struct portal *cursor, bool forward, uint64_t count, struct portal *into,
                 uint64_t *out_moved, struct sql_error *err)
{
    for (*out_moved = 0; *out_moved < count; ++*out_moved) {
        cursor->rows_wanted = count - *out_moved;
        if (!portal_step(session, cursor, forward, err)) return false;
        if (cursor->row == NULL) break;
        if (into != NULL && !portal_keep_row(session, into, cursor->row, err)) return false;
    }
    return true;
}

static bool run_fetch(struct sql_session *session, struct portal *portal, const PgQuery__FetchStmt *node,
                      struct sql_error *err)
{
    struct portal *cursor = find_planned_cursor(session, node->portalname, err), *into = node->ismove ? NULL : portal;
    if (cursor == NULL) return false;
    if (cursor->state == PORTAL_READY && !portal_start_for_fetch(session, cursor, err)) return false;
    if (session->txn->run->depth == 0) catalog_pin(session->txn, cursor->view);
    int64_t distance = node->how_many;
    uint64_t moved = 0;
    bool one_row = node->direction == PG_QUERY__FETCH_DIRECTION__FETCH_ABSOLUTE ||
                   node->direction == PG_QUERY__FETCH_DIRECTION__FETCH_RELATIVE;
    if (node->direction == PG_QUERY__FETCH_DIRECTION__FETCH_BACKWARD) distance = -distance;
    if (node->direction == PG_QUERY__FETCH_DIRECTION__FETCH_ABSOLUTE) {
        if (distance >= 0) distance -= (int64_t)cursor->position;
        else if (!move(session, cursor, true, UINT64_MAX, NULL, &moved, err)) return false;
    }
    if (distance == 0 && cursor->position > 0) { /* the current row again */
        if (!portal_step(session, cursor, false, err)) return false;
        distance = 1;
    }
    uint64_t count = (uint64_t)(distance < 0 ? -distance : distance);
    if (one_row && count > 0) {
        if (!move(session, cursor, distance > 0, count - 1, NULL, &moved, err)) return false;
        count = 1;
    }
    if (!move(session, cursor, distance > 0, count, into, &moved, err)) return false;
    snprintf(portal->tag, sizeof portal->tag, "%s %" PRIu64, node->ismove ? "MOVE" : "FETCH", moved);
    return true;
}

static void close_all_cursors(struct sql_session *session)
{
    for (struct link *link = list_first(&session->portals), *next; link != NULL; link = next) {
        next = list_next(&session->portals, link);
        portal_free(session, CONTAINER_OF(link, struct portal, link));
    }
}

static bool run_close(struct sql_session *session, struct portal *portal, const char *name, struct sql_error *err)
{
    if (*name == 0) close_all_cursors(session);
    else if (find_cursor(session, name, err) != NULL) sql_session_close_portal(session, name);
    else return false;
    return set_tag(portal, *name == 0 ? "CLOSE CURSOR ALL" : "CLOSE CURSOR");
}

/* ---- the rest ---- */

static bool run_discard(struct sql_session *session, struct portal *portal, PgQuery__DiscardMode mode,
                        struct sql_error *err)
{
    bool all = mode == PG_QUERY__DISCARD_MODE__DISCARD_ALL, temporary = mode == PG_QUERY__DISCARD_MODE__DISCARD_TEMP;
    bool sequences = mode == PG_QUERY__DISCARD_MODE__DISCARD_SEQUENCES;
    if (all && !sql_txn_check_alone(session->txn, "DISCARD ALL", err)) return false;
    if ((all || temporary) && !ddl_drop_temporary(session->txn, err)) return false;
    if (all || sequences) sequence_forget(session->txn);
    if (all) {
        close_all_cursors(session);
        prepared_remove_all(session);
        advisory_unlock_all(session);
        listen_stop(session);
        sql_settings_reset_all(&session->settings);
        sql_settings_authorize(&session->settings, NULL, SETTING_SESSION);
        if (!sql_settings_set(&session->settings, "role", NULL, SETTING_SESSION, err)) return false;
    }
    return set_tag(portal, all         ? "DISCARD ALL"
                           : temporary ? "DISCARD TEMP"
                           : sequences ? "DISCARD SEQUENCES"
                                       : "DISCARD PLANS");
}

static bool set_named_constraints(struct sql_session *session, const PgQuery__RangeVar *name, bool deferred,
                                  struct sql_error *err)
{
    uint32_t path[64];
    size_t path_count = 1, count;
    if (*name->schemaname != 0) path[0] = schema_find_namespace(&session->txn->names, name->schemaname);
    else path_count = schema_search_path(&session->txn->names, true, path, ARRAY_COUNT(path));
    bool found = false;
    for (size_t p = 0; p < path_count && !found; p++) {
        uint32_t link = link_of_name(LINK_CONSTRAINT_NAME, path[p], name->relname);
        const struct relation *const *objects = schema_linked(&session->txn->names, &session->txn->arena, link, &count);
        for (size_t i = 0; i < count; i++) {
            for (size_t k = 0; objects[i]->namespace_oid == path[p] && k < objects[i]->constraint_count; k++) {
                const struct constraint *constraint = &objects[i]->constraints[k];
                if (strcmp(constraint->name, name->relname) != 0) continue;
                if (deferred && !constraint->deferrable)
                    return sql_fail(err, "42809", "constraint \"%s\" is not deferrable", name->relname);
                if (!storage_set_timing(session->txn, constraint->oid, deferred, err)) return false;
                found = true;
            }
            for (size_t k = 0; objects[i]->namespace_oid == path[p] && k < objects[i]->trigger_count; k++) {
                const struct trigger *trigger = &objects[i]->triggers[k];
                if (!trigger->is_constraint || strcmp(trigger->name, name->relname) != 0) continue;
                if (deferred && !trigger->deferrable)
                    return sql_fail(err, "42809", "constraint \"%s\" is not deferrable", name->relname);
                if (!storage_set_timing(session->txn, trigger->oid, deferred, err)) return false;
                found = true;
            }
        }
    }
    return found || sql_fail(err, "42704", "constraint \"%s\" does not exist", name->relname);
}

static bool run_set_constraints(struct sql_session *session, struct portal *portal,
                                const PgQuery__ConstraintsSetStmt *node, struct sql_error *err)
{
    warn_outside_block(session, "SET CONSTRAINTS");
    if (node->n_constraints == 0 && !storage_set_timing(session->txn, 0, node->deferred, err)) return false;
    for (size_t i = 0; i < node->n_constraints; i++)
        if (!set_named_constraints(session, node->constraints[i]->range_var, node->deferred, err)) return false;
    return set_tag(portal, "SET CONSTRAINTS");
}

/* ---- dispatch ---- */

bool utility_describe(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    const PgQuery__Node *node = portal->statement->node;
    portal->shape = (struct sql_result_shape){0};
    if (node != NULL && node->node_case == PG_QUERY__NODE__NODE_VARIABLE_SHOW_STMT)
        return describe_show(session, portal, node->variable_show_stmt->name, err);
    if (node != NULL && node->node_case == PG_QUERY__NODE__NODE_FETCH_STMT)
        return describe_fetch(session, portal, node->fetch_stmt, err);
    return true;
}

bool utility_needs_data(const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_TRANSACTION_STMT:
    case PG_QUERY__NODE__NODE_VARIABLE_SET_STMT:
    case PG_QUERY__NODE__NODE_VARIABLE_SHOW_STMT:
    case PG_QUERY__NODE__NODE_FETCH_STMT:
    case PG_QUERY__NODE__NODE_CLOSE_PORTAL_STMT:
    case PG_QUERY__NODE__NODE_DEALLOCATE_STMT: return false;
    default: return true;
    }
}

/* As in PostgreSQL. A transaction that begins with LOCK thus sees all that was committed before it got its locks. */
bool statement_takes_snapshot(const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_LOCK_STMT:
    case PG_QUERY__NODE__NODE_CONSTRAINTS_SET_STMT:
    case PG_QUERY__NODE__NODE_LISTEN_STMT:
    case PG_QUERY__NODE__NODE_UNLISTEN_STMT:
    case PG_QUERY__NODE__NODE_NOTIFY_STMT:
    case PG_QUERY__NODE__NODE_CHECK_POINT_STMT: return false;
    default: return utility_needs_data(node);
    }
}

bool utility_must_run_alone(const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATEDB_STMT:
    case PG_QUERY__NODE__NODE_ALTER_DATABASE_STMT:
    case PG_QUERY__NODE__NODE_DROPDB_STMT:
    case PG_QUERY__NODE__NODE_DISCARD_STMT: return true;
    case PG_QUERY__NODE__NODE_RENAME_STMT:
        return node->rename_stmt->rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE;
    case PG_QUERY__NODE__NODE_VACUUM_STMT: return node->vacuum_stmt->is_vacuumcmd;
    case PG_QUERY__NODE__NODE_INDEX_STMT: return node->index_stmt->concurrent;
    case PG_QUERY__NODE__NODE_REINDEX_STMT: /* but for one index or table without options */
        return node->reindex_stmt->relation == NULL || node->reindex_stmt->n_params != 0;
    case PG_QUERY__NODE__NODE_DROP_STMT: return node->drop_stmt->concurrent;
    default: return false;
    }
}

static bool only_drops(const PgQuery__AlterTableStmt *alter)
{
    for (size_t i = 0; i < alter->n_cmds; i++) {
        if (alter->cmds[i]->node_case != PG_QUERY__NODE__NODE_ALTER_TABLE_CMD) return false;
        switch (alter->cmds[i]->alter_table_cmd->subtype) {
        case PG_QUERY__ALTER_TABLE_TYPE__AT_ColumnDefault:
            if (alter->cmds[i]->alter_table_cmd->def != NULL) return false;
            break;
        case PG_QUERY__ALTER_TABLE_TYPE__AT_DropColumn:
        case PG_QUERY__ALTER_TABLE_TYPE__AT_DropConstraint:
        case PG_QUERY__ALTER_TABLE_TYPE__AT_DropNotNull:
        case PG_QUERY__ALTER_TABLE_TYPE__AT_DropIdentity:
        case PG_QUERY__ALTER_TABLE_TYPE__AT_DropExpression:
        case PG_QUERY__ALTER_TABLE_TYPE__AT_DetachPartition:
        case PG_QUERY__ALTER_TABLE_TYPE__AT_DisableTrig: /* which may be in the way of a DELETE */
        case PG_QUERY__ALTER_TABLE_TYPE__AT_DisableTrigUser:
        case PG_QUERY__ALTER_TABLE_TYPE__AT_DisableTrigAll:
        case PG_QUERY__ALTER_TABLE_TYPE__AT_SetRelOptions: /* such as a time to live */ break;
        default: return false;
        }
    }
    return true;
}

bool statement_frees_space(const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_DELETE_STMT: return node->delete_stmt->with_clause == NULL;
    case PG_QUERY__NODE__NODE_ALTER_TABLE_STMT: return only_drops(node->alter_table_stmt);
    case PG_QUERY__NODE__NODE_REFRESH_MAT_VIEW_STMT: return node->refresh_mat_view_stmt->skip_data;
    case PG_QUERY__NODE__NODE_TRUNCATE_STMT:
    case PG_QUERY__NODE__NODE_DROP_STMT:
    case PG_QUERY__NODE__NODE_DROPDB_STMT:
    case PG_QUERY__NODE__NODE_DROP_OWNED_STMT:
    case PG_QUERY__NODE__NODE_DROP_ROLE_STMT:
    case PG_QUERY__NODE__NODE_DROP_SUBSCRIPTION_STMT:
    case PG_QUERY__NODE__NODE_DISCARD_STMT: return true;
    default: return false;
    }
}

static bool run_ddl(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct sql_run *run = session->txn->run;
    if (!parked_portals_store(session, PORTALS_WITHOUT_EFFECTS, err)) return false;
    run->portal = portal;
    bool ok = ddl_run(session->txn, portal->statement->node, portal->tag, err);
    run->portal = NULL;
    return ok;
}

/* These change the session itself, which is not the owner's. */
static bool check_unrestricted(const struct sql_txn *txn, const PgQuery__Node *node, struct sql_error *err)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_PREPARE_STMT: return role_check_unrestricted(txn, "execute PREPARE", err);
    case PG_QUERY__NODE__NODE_DEALLOCATE_STMT: return role_check_unrestricted(txn, "execute DEALLOCATE", err);
    case PG_QUERY__NODE__NODE_CLOSE_PORTAL_STMT: return role_check_unrestricted(txn, "execute CLOSE", err);
    case PG_QUERY__NODE__NODE_LISTEN_STMT: return role_check_unrestricted(txn, "execute LISTEN", err);
    case PG_QUERY__NODE__NODE_UNLISTEN_STMT: return role_check_unrestricted(txn, "execute UNLISTEN", err);
    case PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT:
        return (node->declare_cursor_stmt->options & CURSOR_HOLD) == 0 ||
               role_check_unrestricted(txn, "create a cursor WITH HOLD", err);
    default: return true;
    }
}

/* These are built in, so there is nothing to load. */
static bool check_library(const char *path, struct sql_error *err)
{
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    return strcmp(name, "auto_explain") == 0 || strcmp(name, "pg_stat_statements") == 0 ||
           strcmp(name, "plpgsql") == 0 ||
           sql_unsupported(err, "LOAD of a library other than auto_explain, pg_stat_statements and plpgsql");
}

bool utility_run(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    const PgQuery__Node *node = portal->statement->node;
    if (!privileges_check_utility(session, node, err) || !check_unrestricted(session->txn, node, err)) return false;
    if (roles_handles(node)) return event_triggers_surround(session, portal, roles_run, err);
    if (connection_limit_is_altered(node))
        return connection_limit_alter_database(session->txn, node->alter_database_stmt, err) &&
               set_tag(portal, "ALTER DATABASE");
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_TRANSACTION_STMT:
        return transaction_control(session, node->transaction_stmt, portal->tag, err);
    case PG_QUERY__NODE__NODE_VARIABLE_SET_STMT: return run_set(session, portal, node->variable_set_stmt, err);
    case PG_QUERY__NODE__NODE_VARIABLE_SHOW_STMT: return run_show(session, portal, node->variable_show_stmt->name);
    case PG_QUERY__NODE__NODE_PREPARE_STMT: return run_prepare(session, portal, node->prepare_stmt, err);
    case PG_QUERY__NODE__NODE_DEALLOCATE_STMT: return run_deallocate(session, portal, node->deallocate_stmt->name, err);
    case PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT: return run_declare(session, portal, node->declare_cursor_stmt, err);
    case PG_QUERY__NODE__NODE_FETCH_STMT: return run_fetch(session, portal, node->fetch_stmt, err);
    case PG_QUERY__NODE__NODE_CLOSE_PORTAL_STMT:
        return run_close(session, portal, node->close_portal_stmt->portalname, err);
    case PG_QUERY__NODE__NODE_DISCARD_STMT: return run_discard(session, portal, node->discard_stmt->target, err);
    case PG_QUERY__NODE__NODE_LOCK_STMT:
        return table_locks_run_statement(session, node->lock_stmt, err) && set_tag(portal, "LOCK TABLE");
    case PG_QUERY__NODE__NODE_VACUUM_STMT:
        return vacuum_run(session->txn, node->vacuum_stmt, err) &&
               set_tag(portal, node->vacuum_stmt->is_vacuumcmd ? "VACUUM" : "ANALYZE");
    case PG_QUERY__NODE__NODE_CONSTRAINTS_SET_STMT:
        return run_set_constraints(session, portal, node->constraints_set_stmt, err);
    case PG_QUERY__NODE__NODE_DO_STMT:
        return routine_runner()->run_do(session->txn, node, err) && set_tag(portal, "DO");
    case PG_QUERY__NODE__NODE_COPY_STMT: return copy_run(session, portal, err);
    case PG_QUERY__NODE__NODE_LISTEN_STMT:
        return listen_request(session, VERB_LISTEN, bytes_str(node->listen_stmt->conditionname), BYTES_LIT(""), err) &&
               set_tag(portal, "LISTEN");
    case PG_QUERY__NODE__NODE_UNLISTEN_STMT:
        return listen_request(session, VERB_UNLISTEN, bytes_str(node->unlisten_stmt->conditionname), BYTES_LIT(""),
                              err) &&
               set_tag(portal, "UNLISTEN");
    case PG_QUERY__NODE__NODE_NOTIFY_STMT:
        return listen_request(session, VERB_NOTIFY, bytes_str(node->notify_stmt->conditionname),
                              bytes_str(node->notify_stmt->payload), err) &&
               set_tag(portal, "NOTIFY");
    case PG_QUERY__NODE__NODE_ALTER_DATABASE_SET_STMT:
        return stored_settings_alter(session, node->alter_database_set_stmt->dbname, NULL,
                                     node->alter_database_set_stmt->setstmt, err) &&
               set_tag(portal, "ALTER DATABASE");
    case PG_QUERY__NODE__NODE_ALTER_ROLE_SET_STMT:
        return stored_settings_alter(session, node->alter_role_set_stmt->database, node->alter_role_set_stmt->role,
                                     node->alter_role_set_stmt->setstmt, err) &&
               set_tag(portal, "ALTER ROLE");
    case PG_QUERY__NODE__NODE_ALTER_SYSTEM_STMT:
        return sql_txn_check_alone(session->txn, "ALTER SYSTEM", err) &&
               stored_settings_alter_system(session, node->alter_system_stmt->setstmt, err) &&
               set_tag(portal, "ALTER SYSTEM");
    case PG_QUERY__NODE__NODE_LOAD_STMT:
        return check_library(node->load_stmt->filename, err) && set_tag(portal, "LOAD");
    case PG_QUERY__NODE__NODE_CHECK_POINT_STMT:
        return set_tag(portal, "CHECKPOINT"); /* every commit is durable already */
    default: return event_triggers_surround(session, portal, run_ddl, err);
    }
}
