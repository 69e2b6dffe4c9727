/* routing.c - finds the partition that a row belongs in, and checks that a partition may hold a row.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/rows/routing.h"

#include "scalar/expr/builder.h"
#include "sql/bind/print/print.h"
#include "sql/catalog/partitions/ageing.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/storage/rows/row.h"
#include "sql/storage/storage_internal.h"

const struct relation *table_of_key(struct sql_txn *txn, struct bytes key)
{
    const struct relation *table;
    for (uint32_t after = 0;
         key.n >= PREFIX_BYTES &&
         (table = schema_next_linked(&txn->names, link_of_id(LINK_STORAGE, get_be32(key.p)), &after)) != NULL;)
        if (table->kind == OBJECT_TABLE && table->storage_id == get_be32(key.p)) return table;
    return NULL;
}

bool row_as_seen_in(struct sql_txn *txn, const struct relation *named, const struct table_row *row, struct arena *arena,
                    struct value **out, struct sql_error *err)
{
    *out = row->values;
    if (named->heirs.count == 0 || row->values == NULL) return true;
    const struct relation *holder = table_of_key(txn, row->key);
    const int *positions = holder != NULL ? heir_positions(arena, named, holder) : NULL;
    if (positions == NULL) return sql_txn_stale(txn, err);
    *out = ARENA_ARRAY(arena, struct value, named->column_count + 1);
    for (size_t i = 0; i < named->column_count; i++) (*out)[i] = row->values[positions[i]];
    (*out)[named->column_count] = row->values[holder->column_count]; /* the stamp */
    return true;
}

/* Gives the row, followed by the values of the parent's key expressions if it has any. */
static bool with_key_values(struct sql_txn *txn, const struct relation *parent, const struct value *row,
                            struct arena *arena, const struct value **out, struct sql_error *err)
{
    size_t count = partition_expression_count(parent);
    *out = row;
    if (count == 0) return true;
    struct value *longer = ARENA_ARRAY(arena, struct value, parent->column_count + count);
    *out = memcpy(longer, row, parent->column_count * sizeof *row);
    for (size_t i = 0; i < count; i++) {
        struct partition_expression *key = &parent->partitioning->expressions[i];
        struct row_expression_options options = {.relation = parent,
                                                 .clause = "partition key expressions",
                                                 .edition_use = IN_OWN_EDITION,
                                                 .edition = parent->partitioning->edition};
        if (key->sql == NULL) continue;
        if ((key->bound == NULL &&
             !row_expression_parse(txn, key->sql, &options, object_arena(parent), &key->bound, err)) ||
            !row_expression_eval(txn, key->bound, row, arena, &longer[parent->column_count + i], err))
            return false;
    }
    return true;
}

static bool fail_unknown_region(struct sql_txn *txn, const struct relation *parent, const struct value *row,
                                struct sql_error *err)
{
    int position = partition_key_column(parent, 0);
    const struct column *column = &parent->columns[position];
    if (row[position].null)
        return sql_fail(err, "23502", "null value in column \"%s\", which names the region of a row of \"%s\"",
                        column->name, parent->name);
    struct sql_context context = sql_txn_local_context(txn, &txn->arena, err);
    const char *value = value_describe(&context, column->type, row[position]);
    sql_error_set(err, "23514", "table \"%s\" has no region \"%.64s\"", parent->name, value);
    return sql_hint(err,
                    "After a region has joined the cluster, run ALTER TABLE ... SET LOCALITY REGIONAL BY ROW again.");
}

static bool fail_no_partition(struct sql_txn *txn, const struct relation *parent, const struct value *keyed,
                              struct arena *arena, struct sql_error *err)
{
    catalog_guard(txn, parent);
    if (table_is_by_region(parent)) return fail_unknown_region(txn, parent, keyed, err);
    struct sql_context context = sql_txn_local_context(txn, arena, err);
    const char *names = "", *values = "";
    for (size_t i = 0; i < parent->partitioning->key_count; i++) {
        size_t at = (size_t)partition_key_column(parent, i);
        const struct partition_expression *computed = at >= parent->column_count ? &parent->partitioning->expressions[i]
                                                                                 : NULL;
        const char *name = computed != NULL ? sql_show_expression(&context, computed->sql, true)
                                            : parent->columns[at].name;
        uint32_t type = computed != NULL ? computed->type : parent->columns[at].type;
        names = arena_printf(arena, "%s%s%s", names, i > 0 ? ", " : "", name);
        values = arena_printf(arena, "%s%s%s", values, i > 0 ? ", " : "", value_describe(&context, type, keyed[at]));
    }
    sql_error_set(err, "23514", "no partition of relation \"%s\" found for row", parent->name);
    if (privileges_show_values(txn, parent))
        sql_error_detail(err, "Partition key of the failing row contains (%s) = (%s).", names, values);
    return blame_constraint(txn, parent, NULL, err);
}

/* The partitions of such a table come and go while a statement runs, so its rows are routed by the newest list. */
static const struct relation *with_newest_partitions(struct sql_txn *txn, const struct relation *parent)
{
    const struct relation *newest = table_makes_partitions(parent) ? schema_object(&txn->names, parent->oid) : NULL;
    return newest != NULL && table_makes_partitions(newest) && newest->column_count == parent->column_count &&
                   partition_key_column(newest, 0) == partition_key_column(parent, 0)
               ? newest
               : parent;
}

/* Has the row's partition made, and leaves *out NULL if it may not be. *out_refusal may then say why. */
static bool make_partition(struct sql_txn *txn, const struct relation *parent, const struct value *row,
                           struct buf *scratch, const struct relation **out, const char **out_refusal,
                           struct sql_error *err)
{
    struct value value = row[partition_key_column(parent, 0)];
    if (value.null) return true;
    int64_t key = key_of_value(partition_key_type(parent, 0), value);
    if (!catalog_refresh(txn, err)) return false;
    parent = with_newest_partitions(txn, parent);
    if ((*out = partition_for_row(&txn->names, parent, row, scratch)) != NULL ||
        (*out_refusal = ageing_refusal(txn, parent, key)) != NULL)
        return true;
    if (!txn->engine->callbacks->make_partition(txn, parent->oid, key, err) || !catalog_refresh(txn, err)) return false;
    *out = partition_for_row(&txn->names, with_newest_partitions(txn, parent), row, scratch);
    return true;
}

bool partition_route(struct sql_txn *txn, const struct relation *table, const struct value *row, struct buf *scratch,
                     const struct relation **out, struct sql_error *err)
{
    for (*out = table; relation_is_partitioned(*out);) {
        const struct relation *parent = with_newest_partitions(txn, *out);
        const struct value *keyed;
        const char *refusal = NULL;
        struct arena arena = {0};
        bool ok = with_key_values(txn, parent, row, &arena, &keyed, err);
        if (ok) *out = partition_for_row(&txn->names, parent, keyed, scratch);
        if (*out == NULL && table_makes_partitions(parent))
            ok = make_partition(txn, parent, keyed, scratch, out, &refusal, err);
        if (ok && *out == NULL) fail_no_partition(txn, parent, keyed, &arena, err);
        if (refusal != NULL) sql_hint(err, "%s", refusal);
        arena_deinit(&arena);
        if (!ok || *out == NULL) return false;
    }
    return true;
}

/* ---- what a partition may hold ---- */

uint32_t partition_root_oid(struct sql_txn *txn, const struct relation *table)
{
    const struct relation *parent;
    while (partition_parent_oid(table) != 0 &&
           (parent = schema_object(&txn->names, partition_parent_oid(table))) != NULL)
        table = parent;
    return table->oid;
}

void partition_guard_ancestors(struct sql_txn *txn, const struct relation *table)
{
    while (partition_parent_oid(table) != 0 &&
           (table = schema_object(&txn->names, partition_parent_oid(table))) != NULL)
        catalog_guard(txn, table);
}

static bool fail_bound(struct sql_txn *txn, const struct relation *table, const struct value *row, bool existing,
                       struct sql_error *err)
{
    struct arena scratch = {0};
    if (existing) {
        sql_error_set(err, "23514", "partition constraint of relation \"%s\" is violated by some row", table->name);
    } else {
        sql_error_set(err, "23514", "new row for relation \"%s\" violates partition constraint", table->name);
        describe_failing_row(txn, table, row, &scratch, err);
    }
    arena_deinit(&scratch);
    return blame_constraint(txn, table, NULL, err);
}

bool partition_check_row(struct sql_txn *txn, const struct relation *table, const struct value *row, bool existing,
                         struct buf *scratch, struct sql_error *err)
{
    for (const struct relation *part = table, *parent; partition_parent_oid(part) != 0; part = parent) {
        const struct partition_bound *bound = &part->partitioning->bound;
        parent = schema_object(&txn->names, partition_parent_oid(part));
        if (parent == NULL) return sql_txn_stale(txn, err);
        const struct value *keyed;
        struct arena arena = {0};
        bool ok = with_key_values(txn, parent, row_for_parent(&arena, table, row), &arena, &keyed, err),
             whole = ok && partition_key_of(parent, keyed, scratch);
        const struct relation *routed = ok && bound->is_default ? partition_for_row(&txn->names, parent, keyed, scratch)
                                                                : NULL;
        arena_deinit(&arena);
        if (!ok) return false;
        if (routed != NULL ? routed->oid != part->oid
                           : !partition_bound_holds(parent->partitioning->strategy, bound, buf_view(scratch), whole))
            return fail_bound(txn, table, row, existing, err);
    }
    return true;
}
