/* invalidation.c - see invalidation.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/tables/invalidation.h"

#include <stdio.h>

#include "base/buf_array.h"
#include "sql/ddl/rights/owners.h"
#include "sql/exec/query.h"

struct chosen {
    uint32_t table, constraint;
};

static bool only_invalidates(struct ddl *ddl, const PgQuery__UpdateStmt *node)
{
    const PgQuery__ResTarget *target = node->target_list[0]->res_target;
    const PgQuery__AConst *constant = NODE_IS(target->val, A_CONST) ? target->val->a_const : NULL;
    bool is_false = constant != NULL && constant->val_case == PG_QUERY__A__CONST__VAL_BOOLVAL &&
                    !constant->boolval->boolval;
    if (node->n_target_list != 1 || strcmp(target->name, "convalidated") != 0 || !is_false) {
        sql_fail(ddl->err, "42501", "permission denied: \"pg_constraint\" is a system catalog");
        sql_error_hint(ddl->err, "The only change that it takes is SET convalidated = false.");
        return false;
    }
    return (node->with_clause == NULL && node->n_from_clause == 0 && node->n_returning_list == 0) ||
           sql_unsupported(ddl->err, "WITH, FROM or RETURNING in an UPDATE of pg_constraint");
}

static bool choose(struct ddl *ddl, const PgQuery__UpdateStmt *node, struct buf *out)
{
    PgQuery__ParseResult *tree;
    struct query *query;
    struct query_batch batch;
    if (!sql_parse(BYTES_LIT("SELECT conrelid, oid FROM pg_catalog.pg_constraint"), ddl->arena, &tree, ddl->err))
        return false;
    PgQuery__Node *select = tree->stmts[0]->stmt;
    select->select_stmt->from_clause[0]->range_var->alias = node->relation->alias;
    select->select_stmt->where_clause = node->where_clause;
    if (!query_prepare(ddl->txn, select, &(struct query_options){.no_parameters = true}, &query, ddl->err))
        return false;
    struct query_cursor *cursor = query_open(ddl->txn, query, NULL, false);
    bool ok;
    while ((ok = query_next(cursor, &batch, ddl->err)) && batch.row_count != 0)
        for (size_t i = 0; i < batch.row_count; i++)
            buf_put(out, &(struct chosen){(uint32_t)batch.columns[0][i].i, (uint32_t)batch.columns[1][i].i},
                    sizeof(struct chosen));
    query_close(cursor);
    query_unref(query);
    return ok;
}

static bool invalidate(struct ddl *ddl, struct chosen chosen)
{
    const struct relation *found = chosen.table != 0 ? ddl_object(ddl, chosen.table) : NULL;
    if (found == NULL)
        return sql_unsupported(ddl->err, "an UPDATE of convalidated for a constraint of no user's table");
    struct relation *table = ddl_check_owner(ddl, found) ? ddl_edit(ddl, chosen.table) : NULL;
    if (table == NULL) return false;
    for (struct constraint *c = table->constraints; c < table->constraints + table->constraint_count; c++) {
        if (c->oid != chosen.constraint || (c->kind != CONSTRAINT_FOREIGN && c->kind != CONSTRAINT_CHECK)) continue;
        c->validated = false;
        return ddl_store(ddl, table);
    }
    return sql_fail(ddl->err, "42809", "only foreign key and check constraints of \"%s\" can be marked as not valid",
                    table->name);
}

bool invalidate_constraints(struct ddl *ddl, const PgQuery__UpdateStmt *node)
{
    struct buf list = {0};
    bool ok = only_invalidates(ddl, node) && choose(ddl, node, &list);
    size_t count = BUF_COUNT(list, struct chosen);
    for (size_t i = 0; ok && i < count; i++) ok = invalidate(ddl, BUF_ITEMS(list, struct chosen)[i]);
    snprintf(ddl->tag, COMMAND_TAG_BYTES, "UPDATE %zu", count);
    buf_deinit(&list);
    return ok;
}
