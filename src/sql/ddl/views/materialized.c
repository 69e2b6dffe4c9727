/* materialized.c - CREATE and REFRESH MATERIALIZED VIEW.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A materialized view is a table that also has a view's text and dependencies. REFRESH fills a new storage id in the
 * statement's transaction, so readers see the old rows until it commits, and never wait for it. */
#include <inttypes.h>
#include <stdio.h>

#include "sql/bind/stored/file_views.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/types/collation.h"
#include "sql/ddl/views/view_rules_ddl.h"

bool materialized_view_fill(struct ddl *ddl, const struct relation *view, uint64_t *out_rows)
{
    const struct sql_callbacks *callbacks = ddl->txn->engine->callbacks;
    const struct query_description *description = NULL;
    struct inner_query *query = NULL;
    struct builder builder;
    const char *text;
    builder_init(&builder, &ddl->txn->context, ddl->arena, ddl->err);
    bool ok = bind_view_text_with_types(&builder, view, &text) &&
              callbacks->inner_open(ddl->txn, NULL, text, &query, &description, ddl->err);
    for (size_t i = 0; ok && i < view->column_count; i++) {
        uint32_t type = i < description->column_count ? description->columns[i].type : TYPE_NONE;
        if (type != view->columns[i].type && type != TYPE_UNKNOWN)
            ok = sql_fail(ddl->err, "42P16", "column \"%s\" of materialized view \"%s\" now has another type",
                          view->columns[i].name, view->name);
    }
    ok = ok && table_fill(ddl, view, query, description->estimated_rows, out_rows);
    if (!ok) ddl->err->position = 0; /* it is a position in the stored text, which the client did not send */
    if (query != NULL) callbacks->inner_close(query);
    return ok;
}

bool materialized_check_query(struct ddl *ddl, const struct query_description *description)
{
    if (description->writes) return sql_unsupported(ddl->err, "a materialized view that changes or locks rows");
    for (size_t i = 0; i < description->dependency_count; i++)
        if (description->dependencies[i].relation->temporary)
            return sql_fail(ddl->err, "0A000", "materialized views must not use temporary tables or views");
    return true;
}

static bool define(struct ddl *ddl, struct relation *view, const PgQuery__CreateTableAsStmt *node)
{
    const PgQuery__IntoClause *into = node->into;
    struct query *query;
    if (!query_prepare(ddl->txn, node->query, &(struct query_options){.no_parameters = true, .describe_only = true},
                       &query, ddl->err))
        return false;
    const struct query_description *description = query_describe(query);
    const char *text = NULL;
    bool ok = materialized_check_query(ddl, description) &&
              view_resolve(ddl, node->query, (struct resolve_options){0}, &text) &&
              (into->n_col_names <= description->column_count ||
               sql_fail(ddl->err, "42601", "too many column names were specified"));
    for (size_t i = 0; ok && i < description->column_count; i++) {
        const struct query_column *column = &description->columns[i];
        ok = column_take_collation(ddl,
                                   column_append(ddl, view,
                                                 i < into->n_col_names ? string_of(into->col_names[i]) : column->name,
                                                 column->type, column->typmod),
                                   column->collation);
    }
    view->view_sql = object_text(view, text);
    ddl->empty_table = view->oid;
    ok = ok && view_set_dependencies(ddl, view, description);
    query_unref(query);
    return ok;
}

bool create_materialized_view(struct ddl *ddl, const PgQuery__CreateTableAsStmt *node)
{
    const PgQuery__IntoClause *into = node->into;
    struct view_request request = {0};
    uint32_t namespace_oid;
    if (!statement_is_query(node->query))
        return sql_unsupported(ddl->err, "this kind of statement in place of a query");
    if (!table_check_placement(ddl, into->table_space_name, into->access_method) ||
        !continuous_read_options(ddl, into->options, into->n_options, &request) ||
        !ddl_creation_namespace(ddl, into->rel, &namespace_oid))
        return false;
    if (node->if_not_exists && ddl_already_there(ddl, namespace_oid, into->rel->relname)) return true;
    struct relation *view = ddl_new(ddl, OBJECT_TABLE, namespace_oid, into->rel->relname);
    if (view == NULL || !define(ddl, view, node)) return false;
    view_rules_note_warnings(view, into->options, into->n_options, false, ddl->arena);
    if (request.is_continuous) return continuous_create(ddl, view, &request, !into->skip_data);
    view->unpopulated = into->skip_data;
    if (!ddl_store(ddl, view)) return false;
    if (into->skip_data) return true;
    uint64_t rows = 0;
    if (!materialized_view_fill(ddl, view, &rows)) return false;
    snprintf(ddl->tag, COMMAND_TAG_BYTES, "SELECT %" PRIu64, rows);
    return true;
}

static bool fill_again(struct ddl *ddl, const struct relation *view)
{
    struct role_scope scope;
    uint64_t rows = 0;
    bool ok = role_scope_enter(&scope, ddl->txn, SCOPE_REFRESH, view, ddl->err) &&
              materialized_view_fill(ddl, view, &rows);
    return role_scope_leave(&scope, ddl->txn, ok, ddl->err);
}

/* A source may be trimmed while the view is filled, so the loss is looked for both before and after. */
static bool refresh_continuous(struct ddl *ddl, struct relation *view, bool fill)
{
    const struct relation *old = object_ref(ddl_object(ddl, view->oid));
    bool warned = false;
    bool ok = ddl_check_administrator(ddl) && continuous_check_repeats(ddl, old) &&
              continuous_check_loss(ddl, old, view, &warned) && table_renew_storage(ddl, view) &&
              continuous_start(ddl, view, fill) && continuous_check_loss(ddl, old, view, &warned);
    object_unref(old);
    return ok;
}

bool refresh_materialized_view(struct ddl *ddl, const PgQuery__RefreshMatViewStmt *node)
{
    const struct relation *found;
    if (!ddl_find_maintained(ddl, node->relation, OBJECT_MATERIALIZED_VIEW, &found)) return false;
    if (node->concurrent && node->skip_data)
        return sql_fail(ddl->err, "42601", "CONCURRENTLY and WITH NO DATA options cannot be used together");
    if (node->concurrent && found->unpopulated)
        return sql_fail(ddl->err, "0A000", "CONCURRENTLY cannot be used when the materialized view is not populated");
    struct relation *view = ddl_edit(ddl, found->oid);
    if (view == NULL) return false;
    if (view->continuous.state_id != 0) return refresh_continuous(ddl, view, !node->skip_data);
    view->unpopulated = node->skip_data;
    return table_renew_storage(ddl, view) && ddl_store(ddl, view) && (node->skip_data || fill_again(ddl, view));
}
