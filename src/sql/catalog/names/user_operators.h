/* user_operators.h - users' operators and casts.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   both are other spellings of a function's call, and the binder makes that call of them. So the planner and the executor
 *            know neither. A cast is stored as a prefix operator in OID_NAMESPACE_CASTS, from the type `right` to `result`.
 * Threading: one shard. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_NAMES_USER_OPERATORS_H
#define CAIRN_SQL_CATALOG_NAMES_USER_OPERATORS_H

#include "scalar/func/func.h"
#include "sql/catalog/schema.h"

enum { OID_NAMESPACE_CASTS = 13911, OID_PG_CAST = 2605, OID_PG_OPERATOR = 2617 };

/* The letters of pg_cast.castcontext. */
enum cast_reach { CAST_IS_IMPLICIT = 'i', CAST_IS_ASSIGNMENT = 'a', CAST_IS_EXPLICIT = 'e' };

struct user_operator {
    uint32_t left, right, result; /* `left` is TYPE_NONE for a prefix operator */
    /* Its function is a routine, or a built-in one, whose oid is not stable. A cast WITH INOUT has neither. */
    uint32_t routine_oid;
    const char *built_in;
    enum cast_reach reach; /* of a cast */
};

static inline bool object_is_operation(const struct relation *object)
{
    return object->kind == OBJECT_OPERATOR || object->kind == OBJECT_CAST;
}

/* Its name is apart from those of relations and types, so schema_view_find does not find it. */
static inline bool object_has_signature(const struct relation *object)
{
    return object->routine != NULL || object_is_operation(object) || object->kind == OBJECT_SEARCH_CONFIGURATION;
}

/* The types of its operands; returns how many it has. */
size_t operator_operands(const struct user_operator *operation, uint32_t out[2]);
bool operator_built_in(struct sql_context *context, const struct user_operator *operation, struct resolved_call *out);
bool operator_needs(const struct user_operator *operation, const struct relation *object);
/* "===(integer,text)", or "cast from integer to text". */
const char *operator_signature(struct sql_context *context, const struct relation *object);

/* The next operator or cast after *after_oid, which begins as 0; NULL at the end. A plan holds until any of them changes. */
const struct relation *schema_next_operation(struct sql_names *names, uint32_t *after_oid);
/* The operators of a name in a namespace. If that is NULL, those on search_path that no earlier one with the same operands hides. */
const struct relation *const *schema_find_operators(struct sql_names *names, struct arena *arena,
                                                    const char *namespace_name, const char *name, size_t *out_count);
const struct relation *schema_find_operator(struct sql_names *names, struct arena *arena, const char *namespace_name,
                                            const char *name, uint32_t left, uint32_t right);       /* or NULL */
const struct relation *schema_find_cast(struct sql_names *names, uint32_t source, uint32_t target); /* or NULL */

#endif
