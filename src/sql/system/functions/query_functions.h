/* query_functions.h - built-in functions that are queries over the system relations.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: only their definitions. procedure/built_in_queries.h runs them, with the rights of the caller. */
#ifndef CAIRN_SQL_SYSTEM_FUNCTIONS_QUERY_FUNCTIONS_H
#define CAIRN_SQL_SYSTEM_FUNCTIONS_QUERY_FUNCTIONS_H

#include "scalar/func/func.h"

struct query_function {
    const char *name;
    uint32_t result;
    uint32_t parameters[FUNCTION_PARAMETERS_MAX];
    const char *query; /* $1 is the first argument. A scalar is NULL if this gives no row */
    unsigned flags;    /* FUNCTION_VOLATILE; else it is stable */
    bool is_set;       /* one that gives TYPE_RECORD always is */
    const struct function_column *columns;
    const char *view; /* in place of `columns`: it has those of this relation, and without a query also its rows */
    /* In place of `query`, for one that depends on the arguments. Gives NULL after an error. */
    const char *(*write_query)(struct sql_context *context, const struct value *args);
    const char *if_empty; /* the message of error 42704 for no rows; or NULL */
};

/* Each list ends with a NULL name. */
extern const struct query_function catalog_query_functions[], address_query_functions[];

#endif
