/* sql_json.h - the functions that the binder makes of IS JSON, JSON_VALUE, JSON_TABLE and their kin. No name finds them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: they count as immutable. Where a path or a type makes the result depend on the session, the binder passes an
 *          argument through SQL_JSON_STABLE. */
#ifndef CAIRN_SCALAR_SEARCH_SQL_JSON_H
#define CAIRN_SCALAR_SEARCH_SQL_JSON_H

#include "scalar/func/func.h"

/* What ON EMPTY and ON ERROR can say. */
enum json_behavior {
    JSON_GIVES_NULL,
    JSON_GIVES_ERROR,
    JSON_GIVES_TRUE,
    JSON_GIVES_FALSE,
    JSON_GIVES_UNKNOWN,
    JSON_GIVES_ARRAY,
    JSON_GIVES_OBJECT,
    JSON_GIVES_DEFAULT,
};

/* How a path's result came out. */
enum json_event { JSON_ON_EMPTY, JSON_ON_ERROR, JSON_ON_SUCCESS };

enum json_operation { JSON_EXISTS_OPERATION, JSON_VALUE_OPERATION, JSON_QUERY_OPERATION };
enum json_wrapper { JSON_NO_WRAPPER, JSON_CONDITIONAL_WRAPPER, JSON_UNCONDITIONAL_WRAPPER };
enum json_shape { JSON_ANY_SHAPE, JSON_SCALAR_SHAPE, JSON_ARRAY_SHAPE, JSON_OBJECT_SHAPE };

/* The clauses of one JSON_EXISTS, JSON_VALUE or JSON_QUERY. They are passed as the bytes of a constant, up to the end of
 * the column's name. So there is no padding between the fields. */
struct json_options {
    uint32_t type;
    int32_t typmod;
    uint8_t operation, wrapper, omits_quotes;
    uint8_t behaviors[2];          /* by enum json_event */
    char column[SQL_NAME_MAX + 1]; /* of JSON_TABLE, for errors; or empty */
};

enum {
    /* (jsonb, jsonpath, variables, options), one for each operation. Where DEFAULT applies they give NULL. */
    SQL_JSON_EXISTS,
    SQL_JSON_VALUE,
    SQL_JSON_QUERY,
    SQL_JSON_MEETS, /* (the same, an enum json_event): whether that is how they come out */
    SQL_JSON_DEFAULT, /* (the value of DEFAULT, options, its enum json_event): it is jsonb, or has the result's base type */
    SQL_JSON_VARIABLES, /* (name, value, ...) of PASSING */
    /* (jsonb, variables, whether errors are raised, whether it is NESTED, path, ...) gives the columns below for each item of each
     * path. Without any item, NESTED gives one row of NULLs. */
    SQL_JSON_ROWS,
    SQL_JSON_IS,     /* (text or json or jsonb, enum json_shape, whether keys must be unique) */
    SQL_JSON_UNIQUE, /* (json): the same, if its keys are unique */
    SQL_JSON_STABLE, /* (any value): the same */
};
enum { JSON_ROW_PATH, JSON_ROW_ORDINAL, JSON_ROW_ITEM, JSON_ROW_COLUMNS }; /* paths count from 0, and items from 1 */

extern const struct function sql_json_functions[];

#endif
