/* system.h - the relations of pg_catalog, information_schema and the schema cairn.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   read-only relations whose rows are computed from the session's view of the schema at each scan.
 * Threading: the session's fiber. */
#ifndef CAIRN_QUERY_SYSTEM_SYSTEM_H
#define CAIRN_QUERY_SYSTEM_SYSTEM_H

#include "query/value/value.h"

enum { SCHEMA_OID_PG_CATALOG = 11, SCHEMA_OID_INFORMATION_SCHEMA = 13000, SCHEMA_OID_CAIRN = 13001 };

struct system_column {
    const char *name;
    uint32_t type;
};

struct system_relation {
    uint32_t oid; /* also the value of its hidden column tableoid */
    const char *schema;
    const char *name;
    const struct system_column *columns;
    size_t column_count;
    const char
        *view_sql; /* if not NULL, the relation is this SELECT, to be bound as a view is; it has no columns here */
};

/* NULL if there is none. A name without a schema is looked for in "pg_catalog" before the search path. The result
 * lives in the context's arena. */
const struct system_relation *system_relation_find(struct sql_context *context, const char *schema, const char *name);

/* All rows, one after another, column_count values each, in the context's arena. */
bool system_relation_rows(struct sql_context *context, const struct system_relation *relation,
                          struct value **out_values, size_t *out_row_count);

/* For struct sql_hooks. */
bool system_object_oid(struct sql_context *context, uint32_t type, struct bytes name, uint32_t *out);
const char *system_object_name(struct sql_context *context, uint32_t type, uint32_t oid);

#endif
