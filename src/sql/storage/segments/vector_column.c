/* vector_column.c - the codes of a table's vectors, as a derived column of its segments.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/segments/vector_column.h"

#include "scalar/nearest/signs.h"
#include "sql/bind/stored/row_expression.h"
#include "sql/plan/plan.h"
#include "sql/storage/rows/row.h"

bool vector_index_key(struct sql_txn *txn, const struct relation *table, const struct index *index,
                      const struct value *row, struct arena *arena, struct value *out, struct sql_error *err)
{
    const struct table_expressions *expressions;
    if (!table_expressions(txn, table, &expressions, err)) return false;
    const struct index_expressions *bound = &expressions->indexes[index - table->indexes];
    struct value included = value_bool(true);
    if (bound->predicate != NULL && !row_expression_eval(txn, bound->predicate, row, arena, &included, err))
        return false;
    if (value_is_true(included) && bound->keys[0] != NULL)
        return row_expression_eval(txn, bound->keys[0], row, arena, out, err);
    *out = value_is_true(included) ? row[index->keys[0].column] : value_null();
    return true;
}

static bool compute(const struct derived_column *base, struct sql_runtime *runtime, const struct value *row,
                    struct arena *arena, struct value *out, struct sql_error *err)
{
    const struct vector_column *column = (const struct vector_column *)base;
    struct sql_txn *txn;
    struct value vector;
    if (column->position >= 0) vector = row[column->position];
    else if (!runtime_require_txn(runtime, "compute the expression of an index", &txn, err) ||
             !vector_index_key(txn, column->table, base->index, row, arena, &vector, err))
        return false;
    *out = vector_code(arena, column->space, vector);
    return true;
}

static void summarize(const struct derived_column *base, const struct packed_column *codes, size_t count,
                      struct buf *out)
{
    signs_make(((const struct vector_column *)base)->space, codes, count, out);
}

struct vector_column vector_column_of(struct arena *arena, const struct relation *table,
                                      const struct nearest_search *search)
{
    bool is_stored = search->column >= 0;
    const char *name = arena_printf(arena, "codes %d %u %d %u", VECTOR_CODE_FORMAT, search->metric, search->column,
                                    is_stored ? 0 : search->index->storage_id);
    return (struct vector_column){
        {bytes_str(name), NULL, search->index, compute, summarize},
        table,
        search->column,
        {is_stored ? table->columns[search->column].type : search->index->keys[0].type, search->metric}};
}
