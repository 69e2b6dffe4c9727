/* bind_schemas.h - in which schemas the binder looks for a function, a type or a collation.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a client's text follows catalog/names/search_path.h. Stored text gives every object its schema, except those of pg_catalog. So
 *          there a name without a schema is a built-in one, whatever the reader's search_path and announced version are. */
#ifndef CAIRN_SQL_BIND_NAMES_BIND_SCHEMAS_H
#define CAIRN_SQL_BIND_NAMES_BIND_SCHEMAS_H

#include "scalar/func/user_choices.h"
#include "sql/bind/binder_internal.h"
#include "sql/catalog/names/user_types.h"

static inline bool binds_stored_text(const struct binder *binder)
{
    return binder->is_stored || binder->view_depth > 0;
}

static inline const char *schema_of_names(PgQuery__Node *const *names, size_t count)
{
    return count > 1 ? node_string(names[count - 2]) : NULL;
}

/* All that decides what a call means, except the routines of its name. */
struct user_choices bind_call_choices(struct binder *binder, const PgQuery__FuncCall *syntax);
/* Chooses among these routines and the built-in functions. out->function is NULL if the call is to be bound again, as a built-in one. */
bool bind_choose_function(struct binder *binder, const PgQuery__FuncCall *syntax, bool is_call,
                          const struct function *routines, size_t routine_count, const uint32_t *types,
                          struct resolved_call *out);

/* Some calls, such as json_value(a, b) and read_csv(path), are syntax to the binder, and are in no table of functions. This is the
 * version of PostgreSQL from which on the name is one of those, or 0. */
unsigned call_syntax_version(const char *name);
bool names_file_reader(const char *name); /* in bind_files.c */
/* Whether a routine that fits the call comes before that syntax in the path. */
bool bind_routine_hides_syntax(struct binder *binder, const PgQuery__FuncCall *syntax);

PgQuery__Node **names_in_schema(struct binder *binder, const char *schema, const char *name); /* a list of two */
/* A copy of the call, with the name of a function of pg_catalog. */
const PgQuery__FuncCall *call_of_built_in(struct binder *binder, const PgQuery__FuncCall *syntax, const char *name);

/* Also checks USAGE on the type's schema. out->type is TYPE_NONE if there is none. */
bool bind_find_type(struct binder *binder, const PgQuery__TypeName *name, struct type_use *out);
uint32_t collation_in_text(struct sql_names *names, const char *schema, const char *name, bool is_stored); /* or 0 */
/* Reads a literal, which may be the name of an object. */
bool literal_in_text(struct sql_context *context, uint32_t type, int32_t typmod, struct bytes text, bool is_stored,
                     struct value *out);

#endif
