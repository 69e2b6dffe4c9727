/* replace_view.c - CALL cairn.replace_view and cairn.refresh_view, which give a continuous view a new query or a new state.
 * SPDX-License-Identifier: Apache-2.0
 *
 * If the state can't be kept, the new view is built under new storage ids before the definition is locked, so the old one goes on
 * meanwhile. Under the lock it takes the input that has come since: it must not be behind the old view when it takes its place, or
 * readers and sinks would see changes undone. All of it is one transaction. */
#include "sql/continuous/state/view_defaults.h"
#include "sql/continuous/view.h"
#include "sql/continuous/view_change.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/types/collation.h"

struct replacement {
    const char *name, *query; /* the query is NULL for a refresh */
    bool accepts_loss;
};

/* ---- input that is lost ---- */

bool continuous_check_loss(struct ddl *ddl, const struct relation *old, const struct relation *view, bool *warned)
{
    const char *source;
    struct sql_error told = {0};
    if (*warned) return true;
    if (!view_change_find_loss(ddl->txn, old, view, ddl->arena, &source, ddl->err)) return false;
    if (source == NULL) return true;
    if (!view_warns_of_loss(view)) {
        sql_error_set(ddl->err, "55000", "view \"%s\" would lose the effect of records that %s no longer has",
                      view->name, source);
        return sql_hint(ddl->err,
                        "To accept that, call cairn.refresh_view or cairn.replace_view with accept_loss => true.");
    }
    sql_error_set(&told, "01000", "view \"%s\" loses the effect of records that %s no longer has", view->name, source);
    sql_error_hint(&told, "Without on_lost_input = 'warn', such a statement is refused.");
    if (ddl->txn->settings->warnings) ddl->txn->notice(ddl->txn, "WARNING", &told);
    *warned = true;
    return true;
}

bool continuous_check_repeats(struct ddl *ddl, const struct relation *view)
{
    bool repeats;
    if (!view_change_would_repeat(ddl->txn, view, &repeats, ddl->err)) return false;
    if (!repeats) return true;
    sql_error_set(ddl->err, "55000",
                  "view \"%s\" would be built again, and its sinks would get again the rows that it has not kept",
                  view->name);
    return sql_hint(ddl->err,
                    "To accept that, call cairn.refresh_view or cairn.replace_view with accept_loss => true.");
}

/* ---- the new definition ---- */

static bool take_column(struct ddl *ddl, struct relation *view, size_t position, const struct query_column *column)
{
    if (position == view->column_count && view->continuous.sinks.state_id != 0)
        return sql_unsupported(ddl->err, "adding a column to a view that writes to a topic or to files");
    if (position == view->column_count)
        return views_follow_column(ddl, view, position, column->name) &&
               column_take_collation(ddl, column_append(ddl, view, column->name, column->type, column->typmod),
                                     column->collation);
    const struct column *kept = &view->columns[position];
    struct column given = *kept;
    if (strcmp(kept->name, column->name) != 0)
        return sql_fail(ddl->err, "42P16", "cannot change name of view column \"%s\" to \"%s\"", kept->name,
                        column->name);
    if (column->type != TYPE_UNKNOWN && (kept->type != column->type || kept->typmod != column->typmod))
        return sql_fail(ddl->err, "42P16", "cannot change data type of view column \"%s\"", kept->name);
    return column_take_collation(ddl, &given, column->collation) &&
           (given.collation == kept->collation ||
            sql_fail(ddl->err, "42P16", "cannot change collation of view column \"%s\"", kept->name));
}

/* A query's description does not look into materialized views. */
static bool check_no_cycle(struct ddl *ddl, const struct relation *view)
{
    struct map seen = {0};
    struct buf pending = {0};
    bool ok = true;
    for (const struct relation *reader = view; ok && reader != NULL;) {
        for (size_t i = 0; i < reader->depends_on_count; i++) {
            ok = ok && reader->depends_on[i] != view->oid;
            if (map_set(&seen, reader->depends_on[i], ddl) == NULL)
                buf_put(&pending, &reader->depends_on[i], sizeof(uint32_t));
        }
        for (reader = NULL; reader == NULL && pending.n != 0; pending.n -= sizeof(uint32_t))
            reader = ddl_object(ddl, BUF_ITEMS(pending, uint32_t)[BUF_COUNT(pending, uint32_t) - 1]);
    }
    map_deinit(&seen);
    buf_deinit(&pending);
    return ok || sql_fail(ddl->err, "42P17", "view \"%s\" would read itself", view->name);
}

static bool define(struct ddl *ddl, struct relation *view, const char *given)
{
    PgQuery__ParseResult *tree;
    struct query *query;
    if (!sql_parse(bytes_str(given), ddl->arena, &tree, ddl->err)) return false;
    PgQuery__Node *node = tree->n_stmts == 1 ? tree->stmts[0]->stmt : NULL;
    if (!NODE_IS(node, SELECT_STMT) || !statement_is_query(node))
        return sql_fail(ddl->err, "42601", "the new definition of a view must be one query");
    if (!query_prepare(ddl->txn, node, &(struct query_options){.no_parameters = true, .describe_only = true}, &query,
                       ddl->err))
        return false;
    const struct query_description *description = query_describe(query);
    const char *text = NULL;
    bool ok = materialized_check_query(ddl, description) &&
              view_resolve(ddl, node, (struct resolve_options){0}, &text) &&
              (description->column_count >= view->column_count ||
               sql_fail(ddl->err, "42P16", "cannot drop columns from view"));
    for (size_t i = 0; ok && i < description->column_count; i++)
        ok = take_column(ddl, view, i, &description->columns[i]);
    view->view_sql = object_text(view, text);
    ok = ok && view_set_dependencies(ddl, view, description) && check_no_cycle(ddl, view);
    query_unref(query);
    return ok;
}

/* ---- taking the old view's place ---- */

static bool lock_unchanged(struct ddl *ddl, const struct relation *old)
{
    const struct relation *now = ddl_object(ddl, old->oid);
    if (now == NULL || now->version != old->version) return sql_txn_stale(ddl->txn, ddl->err);
    return ddl_edit(ddl, old->oid) != NULL;
}

/* A source may be trimmed while the view is built, so the loss is looked for both before and after. */
static bool build_beside(struct ddl *ddl, const struct relation *old, struct relation *view, bool accepts_loss)
{
    struct sql_txn *txn = ddl->txn;
    bool is_settled = accepts_loss;
    return (!txn->run->alone || continuous_view_follow_early(txn, view, ddl->err)) &&
           (accepts_loss || continuous_check_repeats(ddl, old)) && continuous_check_loss(ddl, old, view, &is_settled) &&
           table_renew_storage(ddl, view) && continuous_renew_state(ddl, view) &&
           continuous_view_build(txn, view, ddl->err) && lock_unchanged(ddl, old) && continuous_renew_job(ddl, view) &&
           ddl_store(ddl, view) && continuous_view_catch_up(txn, view, ddl->err) &&
           continuous_check_loss(ddl, old, view, &is_settled);
}

static bool replace(struct ddl *ddl, const struct relation *old, struct relation *view,
                    const struct replacement *request)
{
    static const char *const outcomes[] = {
        [KEEPS_NOTHING] = "was built again from its sources",
        [KEEPS_POSITION] =
            "has kept its state and its position; the new query applies only to input that it has not read yet",
        [KEEPS_GROUPS] = "has kept its state, and got new rows from it",
        [KEEPS_ALL] = "has kept its state and its rows"};
    enum kept_state kept;
    if (request->query == NULL) return build_beside(ddl, old, view, request->accepts_loss);
    if (!define(ddl, view, request->query) || !continuous_check_query(ddl, view) ||
        !view_change_compare(ddl->txn, old, view, &kept, ddl->err))
        return false;
    bool ok;
    if (kept == KEEPS_NOTHING) ok = build_beside(ddl, old, view, request->accepts_loss);
    else if (kept == KEEPS_ALL) ok = lock_unchanged(ddl, old) && ddl_store(ddl, view);
    else if (kept == KEEPS_POSITION)
        ok = lock_unchanged(ddl, old) && continuous_renew_job(ddl, view) && ddl_store(ddl, view) &&
             view_change_go_on(ddl->txn, old, view, ddl->err);
    else
        ok = lock_unchanged(ddl, old) && table_renew_storage(ddl, view) && continuous_renew_job(ddl, view) &&
             ddl_store(ddl, view) && view_change_reuse_groups(ddl->txn, view, ddl->err);
    if (ok) sql_txn_notice(ddl->txn, "NOTICE", "00000", "view \"%s\" %s", view->name, outcomes[kept]);
    return ok;
}

/* ---- the call ---- */

static const PgQuery__AConst *constant_of(const PgQuery__Node *node, PgQuery__AConst__ValCase kind)
{
    return NODE_IS(node, A_CONST) && node->a_const->val_case == kind ? node->a_const : NULL;
}

static bool read_arguments(const PgQuery__FuncCall *call, bool has_query, struct replacement *out)
{
    const char **const texts[] = {&out->name, &out->query};
    size_t text_count = 1 + has_query;
    if (call->n_args < text_count || call->n_args > text_count + 1) return false;
    for (size_t i = 0; i < text_count; i++) {
        const PgQuery__AConst *text = constant_of(call->args[i], PG_QUERY__A__CONST__VAL_SVAL);
        if (text == NULL) return false;
        *texts[i] = text->sval->sval;
    }
    if (call->n_args == text_count) return true;
    const PgQuery__Node *last = call->args[text_count];
    if (!NODE_IS(last, NAMED_ARG_EXPR) || strcmp(last->named_arg_expr->name, "accept_loss") != 0) return false;
    const PgQuery__AConst *accepts = constant_of(last->named_arg_expr->arg, PG_QUERY__A__CONST__VAL_BOOLVAL);
    out->accepts_loss = accepts != NULL && accepts->boolval->boolval;
    return accepts != NULL;
}

bool replace_view_run(struct ddl *ddl, const PgQuery__FuncCall *call)
{
    const char *procedure = string_of(call->funcname[1]);
    bool has_query = strcmp(procedure, "replace_view") == 0;
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    struct replacement request = {0};
    struct value oid;
    if (!read_arguments(call, has_query, &request))
        return sql_fail(ddl->err, "42883",
                        "cairn.%s takes constants: the name of a view, %sand perhaps accept_loss => true", procedure,
                        has_query ? "a query, " : "");
    if (!value_from_text(&context, TYPE_REGCLASS, -1, bytes_str(request.name), &oid)) return false;
    const struct relation *old = ddl_object(ddl, (uint32_t)oid.i);
    if (old == NULL || old->continuous.state_id == 0)
        return sql_fail(ddl->err, "42809", "\"%.130s\" is not a continuous view", request.name);
    object_ref(old);
    struct relation *view = object_copy(old);
    bool ok = replace(ddl, old, view, &request);
    ddl->err->position = 0; /* it would be one in the query, and not in the statement */
    object_unref(view);
    object_unref(old);
    return ok;
}
