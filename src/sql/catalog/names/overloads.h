/* overloads.h - the functions or operators that a name finds: built-in ones, those of extensions and those of users.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   applies search_path.h to names that several objects share. One of them hides another only if both take the same
 *            types. scalar/func/resolve.c chooses among the others by the types of a call's arguments.
 * Threading: one shard. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_NAMES_OVERLOADS_H
#define CAIRN_SQL_CATALOG_NAMES_OVERLOADS_H

#include "sql/catalog/names/search_path.h"

enum overload_kind { OVERLOAD_FUNCTION, OVERLOAD_OPERATOR };

uint32_t built_in_namespace(struct sql_names *names,
                            const struct function *function); /* 0 if its extension is absent */

/* For user_choices.order. The `variant` of each routine must be the oid of the routine or the operator. */
const struct function_order *overload_order(struct sql_names *names, struct arena *arena, const char *schema,
                                            bool in_stored_text);

struct overload {
    const struct relation *object;   /* a user's, or NULL */
    const struct function *built_in; /* otherwise */
    uint32_t namespace_oid;
    unsigned place;
    const uint32_t *types; /* of its inputs */
    size_t type_count;
};

/* These give it no place. */
struct overload overload_of_object(struct arena *arena, const struct relation *object);
struct overload overload_of_built_in(struct sql_names *names, const struct function *function);

struct overloads {
    struct overload *items;
    size_t count;
};

/* Those that no other hides. `schema` may be NULL or empty. */
struct overloads overloads_named(struct sql_names *names, struct arena *arena, const char *schema, const char *name,
                                 enum overload_kind kind);
const struct overload *overload_taking(struct overloads overloads, const uint32_t *types, size_t count); /* or NULL */

/* Whether the name and the types of a routine or an operator find it without its schema. */
bool overload_is_visible(struct sql_names *names, struct arena *arena, const struct relation *object);
bool built_in_is_visible(struct sql_names *names, struct arena *arena, const struct function *function);
/* Whether an extension has a function or an operator with the schema, the name and the types of this one. */
bool overload_repeats_built_in(struct sql_names *names, struct arena *arena, const struct relation *object);

/* A call in stored text, where each argument has been cast to the type of its parameter. */
struct stored_call {
    enum overload_kind kind;
    const char *schema, *name;
    const uint32_t *types; /* an item is TYPE_NONE where the text does not show the type */
    size_t count;
    bool is_rearranged; /* by VARIADIC, or by the names of arguments */
};

/* False only if the call surely means the same to this session without its schema. */
bool stored_call_needs_schema(struct sql_names *names, struct arena *arena, const struct stored_call *call);

#endif
