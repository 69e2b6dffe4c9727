/* needed_columns.c - see needed_columns.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/rows/needed_columns.h"

#include "base/tuple.h"
#include "data/changes/journal.h"
#include "router/gate/gate.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/storage/rows/row.h"

/* ---- columns ---- */

bool column_may_be_long(const struct column *column)
{
    enum representation representation = type_representation(column->type);
    return representation != REPR_INTEGER && representation != REPR_FLOAT;
}

bool columns_add(const struct relation *table, const bool *more, bool *columns)
{
    for (size_t i = 0; more != NULL && i < table->column_count; i++) columns[i] |= more[i];
    return more != NULL;
}

static void add_inputs(const struct relation *table, const struct row_expression *expression, bool *columns)
{
    if (expression != NULL) columns_add(table, row_expression_describe(expression)->used_columns, columns);
}

/* If the expressions can't be bound, whoever computes them reports that. */
static bool add_index(struct sql_txn *txn, const struct relation *table, const struct index *index, bool *columns)
{
    const struct table_expressions *expressions;
    struct sql_error ignored;
    if (!table_expressions(txn, table, &expressions, &ignored)) return false;
    const struct index_expressions *bound = &expressions->indexes[index - table->indexes];
    add_inputs(table, bound->predicate, columns);
    for (size_t i = 0; i < index->included_count; i++) columns[index->included[i]] = true;
    for (size_t i = 0; i < index->key_count; i++) {
        if (index->keys[i].column >= 0) columns[index->keys[i].column] = true;
        add_inputs(table, bound->keys[i], columns);
    }
    return true;
}

const bool *columns_of_index(struct sql_txn *txn, const struct relation *table, const struct index *index,
                             struct arena *arena)
{
    bool *columns = ARENA_ARRAY(arena, bool, table->column_count);
    return add_index(txn, table, index, columns) ? columns : NULL;
}

const bool *columns_of_bound(struct sql_txn *txn, const struct relation *partition, struct arena *arena)
{
    bool *columns = ARENA_ARRAY(arena, bool, partition->column_count);
    for (const struct relation *parent = partition; (parent = partition_parent(&txn->names, parent)) != NULL;) {
        if (partition_expression_count(parent) != 0) return NULL;
        for (size_t k = 0; k < parent->partitioning->key_count; k++)
            columns[partition_column(partition, partition_key_column(parent, k))] = true;
    }
    return columns;
}

/* A trigger gets the whole row, and so does a stream's journal. A table that is moving keeps the indexes of its copy too. */
static bool deletion_reads_all(struct sql_txn *txn, const struct relation *table)
{
    for (const struct relation *above = table; above != NULL; above = partition_parent(&txn->names, above))
        if (above->trigger_count != 0) return true;
    return table->move.storage_id != 0 || journal_is_kept(txn->data, txn->database->table);
}

const bool *columns_of_deletion(struct sql_txn *txn, const struct relation *table, const bool *used,
                                struct arena *arena)
{
    bool *columns = ARENA_ARRAY(arena, bool, table->column_count);
    if (!columns_add(table, used, columns) || deletion_reads_all(txn, table)) return NULL;
    for (size_t i = 0; i < table->index_count; i++)
        if (!add_index(txn, table, &table->indexes[i], columns)) return NULL;
    for (const struct constraint *rule = table->constraints; rule < table->constraints + table->constraint_count;
         rule++)
        for (size_t k = 0; rule->kind == CONSTRAINT_FOREIGN && k < rule->column_count; k++)
            columns[rule->columns[k]] = true;
    return columns;
}

/* ---- fields ---- */

static size_t field_of(const struct column *column) { return (size_t)column->number - 1; }

static size_t set_bytes(const struct relation *table)
{
    return tuple_set_bytes((size_t)table->columns[table->column_count - 1].number);
}

bool fields_name(struct bytes fields, const struct column *column)
{
    return fields.n == 0 || (fields.p[field_of(column) / 8] >> field_of(column) % 8 & 1) != 0;
}

/* Rows may still hold the values of dropped columns. A column that is never long comes without being named. */
struct bytes fields_of(const struct relation *table, const bool *wanted, struct arena *arena)
{
    if (wanted == NULL || table->column_count == 0) return ALL_FIELDS;
    bool may_save = (size_t)table->columns[table->column_count - 1].number != table->column_count;
    for (size_t i = 0; !may_save && i < table->column_count; i++)
        may_save = !wanted[i] && column_may_be_long(&table->columns[i]);
    if (!may_save) return ALL_FIELDS;
    uint8_t *set = ARENA_ARRAY(arena, uint8_t, set_bytes(table));
    for (size_t i = 0; i < table->column_count; i++)
        if (wanted[i] && column_may_be_long(&table->columns[i])) tuple_set_add(set, field_of(&table->columns[i]));
    return bytes_of(set, set_bytes(table));
}

static uint8_t *set_without(struct bytes fields, const struct relation *table, const bool *columns, struct arena *arena)
{
    uint8_t *set = ARENA_ARRAY(arena, uint8_t, set_bytes(table));
    for (size_t i = 0; i < table->column_count; i++)
        if (!columns[i] && fields_name(fields, &table->columns[i])) tuple_set_add(set, field_of(&table->columns[i]));
    return set;
}

struct bytes fields_without(struct bytes fields, const struct relation *table, const bool *columns, struct arena *arena)
{
    uint8_t *set = set_without(fields, table, columns, arena);
    if (tuple_set_asks_for_marks(fields)) tuple_set_ask_for_marks(set, set_bytes(table));
    return bytes_of(set, set_bytes(table));
}

struct bytes fields_with_marks(struct data_session *data, const struct relation *table, const bool *wanted,
                               const bool *may_leave_out, struct arena *arena)
{
    struct bytes fields = fields_of(table, wanted, arena);
    bool may_save = false;
    for (size_t i = 0; may_leave_out != NULL && i < table->column_count; i++)
        may_save |= may_leave_out[i] && column_may_be_long(&table->columns[i]) &&
                    fields_name(fields, &table->columns[i]);
    if (!may_save || !gate_has_feature(data_gate(data_of(data)), FEATURE_LONG_VALUES)) return fields;
    uint8_t *set = set_without(fields, table, may_leave_out, arena);
    tuple_set_ask_for_marks(set, set_bytes(table));
    return bytes_of(set, set_bytes(table));
}
