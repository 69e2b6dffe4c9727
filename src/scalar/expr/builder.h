/* builder.h - what the binder and the planner share while they prepare one statement.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: memory, the table of column ids, and the bounds on stack, memory and time.
 * Errors:  the first error sticks. Once `failed` is set, passes return what they have, and the result is discarded. */
#ifndef CAIRN_SCALAR_EXPR_BUILDER_H
#define CAIRN_SCALAR_EXPR_BUILDER_H

#include "scalar/expr/column_set.h"
#include "scalar/func/func.h"

struct relation;

/* The fields of a record, where they are known before the statement runs. */
struct record_shape {
    const char **names;
    uint32_t *types;
    size_t count;
    struct expr *const *fields; /* while it is bound, what a ROW was made of; else NULL */
};

struct column_info {
    const char *name;
    const char *table; /* the alias that EXPLAIN prints, or NULL */
    uint32_t type;
    int32_t typmod;
    const struct record_shape *shape;
    const struct relation *relation; /* if it is a stored column, at `position` */
    int position;
    double source_rows, source_distinct; /* if it is a column of a split source: estimates; 0: not known */
    uint32_t collation;
};

struct builder {
    struct sql_txn *txn;
    struct sql_context context; /* with the arena and the error below */
    struct arena *arena;
    struct sql_error *error;
    bool failed;
    struct column_info *columns; /* by id; the array moves when it grows */
    size_t column_count;
    unsigned steps;
    const struct value *parameters; /* if set, expr_simplify puts these values in their place */
};

void builder_init(struct builder *builder, const struct sql_context *context, struct arena *arena,
                  struct sql_error *error);
int builder_add_column(struct builder *builder, struct column_info info);

/* Every recursive pass calls this as it descends. False if the statement has failed, now or before. */
bool builder_step(struct builder *builder);

/* Fails with 54001 if little of the stack is left. */
bool sql_check_stack(struct sql_error *error);

#endif
