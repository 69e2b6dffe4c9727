/* repartition.c - ALTER TABLE … SET and RESET with the options of partitioning.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A table moves to new storage ids, in a new Cairn table or in the database's. A statement that runs alone does so online:
 *
 *   1. One transaction makes the Cairn table, and notes the move in the definition. Writers then keep a copy there.
 *   2. Many short transactions copy the older rows (storage/bulk/move.c).
 *   3. One transaction makes the copy the table. The catalog retires the old storage ids.
 *
 * Readers and constraints use the old rows until step 3 commits, so the change is atomic. Any other change of the definition
 * ends the move and retires the copy (catalog_store). That also cleans up after a move whose node has failed. */
#include "data/txn/deadlock.h"
#include "sql/catalog/names/cql_names.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/placement/regional_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/storage/bulk/move.h"

#define CLEANUP_NS (10 * NS_PER_S)
enum { YIELDING_ATTEMPTS = 20 };

struct repartition {
    uint32_t table_oid;
    const PgQuery__List *options;
    bool resets;
    uint32_t storage_id; /* of the copy, once step 1 has chosen it */
    bool (*step)(struct ddl *ddl, struct repartition *change);
    unsigned attempts; /* at the step */
};

/* CQL and DynamoDB read their tables by a prefix of the primary key. */
bool table_serves_another_protocol(struct ddl *ddl, const struct relation *table)
{
    const char *suffix = strchr(table->name, '$');
    return (suffix != NULL && strcmp(suffix, CQL_ROWS_SUFFIX) == 0) ||
           strcmp(schema_namespace_name(&ddl->txn->names, table->namespace_oid), "dynamodb") == 0;
}

bool repartition_check_movable(struct ddl *ddl, const struct relation *table)
{
    if (table->view_sql != NULL) return sql_unsupported(ddl->err, "changing the partitioning of a materialized view");
    if (table_serves_another_protocol(ddl, table))
        return sql_unsupported(ddl->err, "changing the partitioning of a CQL or DynamoDB table");
    for (size_t i = 0; i < table->index_count; i++) {
        if (table->indexes[i].valid) continue;
        sql_error_set(ddl->err, "55000", "cannot change the partitioning of \"%s\" while index \"%s\" is not valid",
                      table->name, table->indexes[i].name);
        return sql_hint(ddl->err, "Wait for its build, rebuild it with REINDEX, or drop it.");
    }
    return true;
}

bool repartition_check_unfollowed(struct ddl *ddl, const struct relation *table)
{
    return !table->followed || sql_unsupported(ddl->err, "a LOCALITY for a table whose changes a job has followed");
}

/* Gives a table that is being edited its new placement, and makes the Cairn table of that. */
static bool place(struct ddl *ddl, struct relation *table, const struct repartition *change)
{
    if (!repartition_check_movable(ddl, table)) return false;
    group_reset_indexes(table);
    if (change->resets) table->placement = (struct placement){0};
    return (change->resets ? placement_check(ddl, table)
                           : placement_change(ddl, table, change->options->items, change->options->n_items)) &&
           (!table_has_home(table) || repartition_check_unfollowed(ddl, table)) && home_check_partition(ddl, table);
}

static bool begin_move(struct ddl *ddl, struct repartition *change)
{
    const struct relation *current = ddl_object(ddl, change->table_oid);
    if (current == NULL) return sql_fail(ddl->err, "42P01", "the table was dropped before it could be moved");
    /* Making a Cairn table takes a while, so the table's writers are held up only afterwards. */
    struct relation *placed = object_copy(current);
    struct relation *table = place(ddl, placed, change) ? ddl_edit(ddl, current->oid) : NULL;
    bool ok = table != NULL && catalog_new_oid(ddl->txn, &table->move.storage_id, ddl->err);
    for (size_t i = 0; ok && i < table->index_count; i++)
        ok = table->indexes[i].primary || catalog_new_oid(ddl->txn, &table->indexes[i].move_storage_id, ddl->err);
    if (ok) {
        struct placement *target = &table->move.placement;
        *target = placed->placement;
        target->split_at = object_text(table, target->split_at);
        if (target->key_count != 0)
            target->key_numbers = arena_copy(object_arena(table), target->key_numbers,
                                             target->key_count * sizeof *target->key_numbers);
        change->storage_id = table->move.storage_id;
    }
    object_unref(placed);
    return ok && ddl_store(ddl, table);
}

static const struct relation *find_moving(struct ddl *ddl, const struct repartition *change)
{
    const struct relation *table = ddl_object(ddl, change->table_oid);
    if (table != NULL && table->move.storage_id == change->storage_id) return table;
    sql_error_set(ddl->err, "55006", "the table was altered or dropped while its rows were moved");
    return NULL;
}

static bool fill_copy(struct ddl *ddl, struct repartition *change)
{
    const struct relation *table = find_moving(ddl, change);
    return table != NULL && move_fill(ddl->txn, table, ddl->err);
}

static bool end_move(struct ddl *ddl, struct repartition *change)
{
    const struct relation *current = find_moving(ddl, change);
    struct relation *table = current != NULL ? ddl_edit(ddl, current->oid) : NULL;
    if (table == NULL) return false;
    object_finish_move(table);
    return ddl_store(ddl, table);
}

static bool abandon_move(struct ddl *ddl, struct repartition *change)
{
    const struct relation *current = find_moving(ddl, change);
    struct relation *table = current != NULL ? ddl_edit(ddl, current->oid) : NULL;
    return table != NULL && ddl_store(ddl, table);
}

/* A step locks the table's partitions one after another, so it can deadlock with a client that locks rows in two of them. The
 * step gives way, unless that has happened so often that it might never get through. */
static bool attempt_step(struct ddl *ddl, void *ctx)
{
    struct repartition *change = ctx;
    if (!sql_txn_restart(ddl->txn, ddl->err)) return false;
    txn_set_deadlock_role(ddl->txn->data, change->attempts++ < YIELDING_ATTEMPTS ? DEADLOCK_VICTIM : DEADLOCK_SURVIVOR);
    return change->step(ddl, change);
}

static bool run_step(struct ddl *ddl, bool (*step)(struct ddl *, struct repartition *), struct repartition *change)
{
    change->step = step;
    change->attempts = 0;
    return ddl_commit_step(ddl, attempt_step, change);
}

static bool move_online(struct ddl *ddl, struct repartition *change)
{
    if (!run_step(ddl, begin_move, change)) return false;
    if (run_step(ddl, fill_copy, change) && run_step(ddl, end_move, change)) return true;
    struct sql_error cause = *ddl->err;
    if (ddl->txn->abandoned) return false;
    data_set_deadline(ddl->txn->data, CLEANUP_NS); /* the statement may have been cancelled */
    data_set_deadline(ddl->txn->side, CLEANUP_NS);
    if (ddl_abort_step(ddl)) run_step(ddl, abandon_move, change);
    *ddl->err = cause;
    return false;
}

bool repartition_check_reset(struct ddl *ddl, PgQuery__Node *const *options, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(options[i]->def_elem->defname, "partitioning") == 0) return true;
    sql_error_set(ddl->err, "0A000", "resetting a single option of a table's partitioning is not supported");
    return sql_hint(ddl->err, "SET the option, or use RESET (partitioning) to remove them all.");
}

bool repartition_table(struct ddl *ddl, const struct relation *found, const PgQuery__List *options, bool resets,
                       bool is_whole_statement)
{
    struct repartition change = {found->oid, options, resets};
    if (!ddl_check_administrator(ddl) || (resets && !repartition_check_reset(ddl, options->items, options->n_items)))
        return false;
    if (resets && found->placement.kind == PLACED_IN_DATABASE && found->move.storage_id == 0) return true;
    if (is_whole_statement && ddl->txn->run->alone) return move_online(ddl, &change);
    struct relation *table = ddl_edit(ddl, found->oid);
    return table != NULL && place(ddl, table, &change) && table_rewrite(ddl, table, NULL);
}
