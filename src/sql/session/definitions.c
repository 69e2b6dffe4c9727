/* definitions.c - see definitions.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/definitions.h"

#include "sql/catalog/old_snapshot.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/storage/bulk/past.h"

/* cairn.as_of chooses its time freely, so it would bring back any column that was dropped to hide it. */
static bool has_choice(struct sql_txn *txn)
{
    struct sql_error ignored;
    if (!txn->historic && txn->settings->isolation == SQL_READ_COMMITTED) return false;
    return txn->catalog.runs_queries && txn->run->depth == 0 && txn->run->portal == NULL &&
           txn->catalog.changes.n == 0 && snapshot_is_behind_schema(txn) && !database_is_cut_off(txn->database) &&
           (txn->settings->as_of[0] == 0 || past_check_access(txn, &ignored));
}

/* No guard tells a statement with these definitions of a REVOKE, so its view must be fresh. */
static bool pin(struct sql_txn *txn, struct sql_error *err)
{
    struct sql_error ignored;
    if ((txn->run->fresh || catalog_refresh(txn, err)) && snapshot_pin(txn, past_check_access(txn, &ignored), err))
        return true;
    return txn->settings->as_of[0] != 0 &&
           strcmp(err->sqlstate, "72000") == 0; /* a table may have more history than the catalog */
}

static bool is_under_policies(struct sql_txn *txn, const struct query_description *description, size_t position)
{
    const struct relation *table = description->dependencies[position].relation;
    for (size_t i = 0; i < description->access_count; i++)
        if (description->accesses[i].dependency == position &&
            policies_apply(txn, description->accesses[i].view, table))
            return true;
    return policies_apply(txn, NULL, table);
}

static bool suits_snapshot(struct sql_txn *txn, const struct query_description *description)
{
    if (description->calls_routines && !snapshot_may_run_all(txn)) return false;
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct relation *relation = description->dependencies[i].relation;
        if (!snapshot_may_run(txn, relation) || !snapshot_may_read_children(txn, relation)) return false;
        if (!snapshot_has_newest_policies(txn, relation) && is_under_policies(txn, description, i)) return false;
    }
    return !description->writes && description->procedure_oid == 0;
}

bool definitions_plan(struct sql_session *session, struct statement *statement, struct variable_source *variables,
                      struct plan **out, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    PgQuery__Node__NodeCase kind = statement->node->node_case;
    if (!has_choice(txn) || (kind != PG_QUERY__NODE__NODE_SELECT_STMT && kind != PG_QUERY__NODE__NODE_EXPLAIN_STMT))
        return statement_plan(session, statement, variables, out, err);
    struct plan *plan = NULL;
    if (!pin(txn, err)) return false;
    /* A volatile function may well write, so it gets the snapshot's definitions only as its second choice. */
    if (snapshot_is_pinned(txn) && statement_plan(session, statement, variables, &plan, err) &&
        suits_snapshot(txn, plan->description) && plan->description->calls_volatile == txn->run->switched_view) {
        *out = plan;
        return true;
    }
    plan_unref(plan);
    catalog_pin(txn, NULL);
    return statement_plan(session, statement, variables, out, err);
}

bool definitions_choose_to_read(struct sql_txn *txn, struct sql_error *err)
{
    return !has_choice(txn) || txn->run->switched_view || pin(txn, err);
}

bool definitions_check_copy(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    if (!snapshot_is_pinned(txn)) return snapshot_check_name(txn, table, err);
    return !relation_is_partitioned(table) || snapshot_may_read_children(txn, table) || sql_txn_stale(txn, err);
}

bool definitions_check(struct sql_txn *txn, const struct query_description *description, struct sql_error *err)
{
    bool is_pinned = snapshot_is_pinned(txn);
    if (!snapshot_is_behind_schema(txn)) return true;
    if (is_pinned && !suits_snapshot(txn, description)) return sql_txn_stale(txn, err);
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct query_dependency *used = &description->dependencies[i];
        if (is_pinned) snapshot_note_definition(txn, used->relation);
        else if ((used->scanned || used->relation->kind == OBJECT_VIEW) &&
                 !snapshot_check_name(txn, used->relation, err))
            return false;
    }
    return true;
}

bool definitions_switch(struct sql_txn *txn, const struct plan *plan, const struct sql_error *err)
{
    struct sql_run *run = txn->run;
    bool is_of_definitions = strncmp(err->sqlstate, "42", 2) == 0 || strcmp(err->sqlstate, "3F000") == 0 ||
                             strcmp(err->sqlstate, "40001") == 0;
    if (run->switched_view || run->irrevocable || run->conflicted || !is_of_definitions || !has_choice(txn))
        return false;
    run->switched_view = snapshot_is_pinned(txn) ||
                         (plan != NULL && plan->description->calls_volatile && !plan->description->writes);
    return run->switched_view;
}
