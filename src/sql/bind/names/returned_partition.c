/* returned_partition.c - see returned_partition.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/names/returned_partition.h"

#include "sql/bind/binder_internal.h"

static const struct function *partition_of_row;

void returned_partition_register(const struct function *function) { partition_of_row = function; }

struct expr *bind_returned_partition(struct binder *binder, const struct from_item *table, int location)
{
    if (table->columns.count != table->relation->column_count)
        return bind_unsupported(binder, location, "tableoid of a table with PARTITION BY in this place");
    struct named_columns fields = {0};
    for (size_t i = 0; i < table->columns.count; i++) named_columns_add(binder, &fields, table->columns.items[i]);
    struct expr *args[] = {expr_constant(binder->builder, TYPE_OID, value_int(table->relation->oid)),
                           bind_row(binder, fields)};
    struct resolved_call call = {partition_of_row, TYPE_OID, (uint32_t *)partition_of_row->parameters};
    return expr_call(binder->builder, EXPR_CALL, &call, args, ARRAY_COUNT(args));
}
