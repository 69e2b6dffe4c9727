/* derived.h - the functions behind types, casts, operators and aggregates, under PostgreSQL's names.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   PostgreSQL builds all four from functions that SQL can call, such as uuid_in and int4pl. Cairn does not, so
 *            it derives those functions at start-up. A new type or operator gets its own without an entry in a table.
 * Threading: functions_derive runs before other threads start. The rest is pure. */
#ifndef CAIRN_SCALAR_DERIVED_DERIVED_H
#define CAIRN_SCALAR_DERIVED_DERIVED_H

#include "scalar/func/registry.h"

void functions_derive(void); /* for sql/built_in, after functions_index */

/* In the order of pg_type's columns. */
enum type_role {
    ROLE_INPUT,
    ROLE_OUTPUT,
    ROLE_RECEIVE,
    ROLE_SEND,
    ROLE_MODIFIER_INPUT,
    ROLE_MODIFIER_OUTPUT,
    ROLE_ANALYZE,
    ROLE_SUBSCRIPT,
    TYPE_ROLE_COUNT
};
const struct function *function_of_type(uint32_t type, enum type_role role); /* or NULL */
uint32_t type_subscript_result(uint32_t type); /* pg_type.typelem: also of name, point and their kin */

/* The letters of pg_cast.castmethod. A cast that every type has with the string types is not listed. */
enum cast_method { CAST_NOT_LISTED, CAST_BY_FUNCTION = 'f', CAST_BY_TEXT = 'i', CAST_BINARY = 'b' };
/* A cast from a type to itself applies a modifier. */
enum cast_method cast_method_of(uint32_t from, uint32_t to);
const struct function *function_of_cast(uint32_t from, uint32_t to); /* or NULL */

/* Any of these may be NULL. */
struct operator_parts {
    const struct function *function, *commutator, *negator, *restriction_estimator, *join_estimator;
};
struct operator_parts operator_parts_of(const struct function *operation);

struct aggregate_parts {
    const struct function *step, *finish, *combine, *sort_operator; /* all but the first may be NULL */
    uint32_t state_type;
    const char *initial_state; /* or NULL */
};
struct aggregate_parts aggregate_parts_of(const struct function *aggregate);

#endif
