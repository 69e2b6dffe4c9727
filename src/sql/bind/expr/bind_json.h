/* bind_json.h - SQL/JSON, as calls of the hidden functions of scalar/search/sql_json.h and scalar/func/types/json_build.h.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_EXPR_BIND_JSON_H
#define CAIRN_SQL_BIND_EXPR_BIND_JSON_H

#include "sql/bind/binder_internal.h"
#include "sql/parse/json_syntax.h"

struct path_variable;
struct printer;

/* ---- bind_json.c: IS JSON and the constructors ---- */

/* Whether a call is a construct of SQL/JSON. A user's function of that name that takes so many arguments comes first. */
bool bind_is_json_call(struct binder *binder, const PgQuery__FuncCall *call);
/* `references` is for bind_aggregate. */
struct expr *bind_json_call(struct binder *binder, const PgQuery__FuncCall *call, const size_t *references);

/* The rest is shared by the three files. */
const struct json_syntax *bind_json_syntax(struct binder *binder, const PgQuery__FuncCall *call);
struct resolved_call json_resolved(struct binder *binder, const struct function *function, uint32_t type,
                                   struct expr *const *args, size_t count);
struct expr *json_call(struct binder *binder, const struct function *function, uint32_t type, struct expr *const *args,
                       size_t count);
struct expr *json_stable(struct binder *binder, struct expr *expr); /* the same value, but not immutable */
bool json_text_is_immutable(uint32_t type); /* neither its input nor its output depends on the session */
/* Reads text or bytea as json, if there is a FORMAT clause. */
struct expr *bind_json_format(struct binder *binder, struct expr *expr, enum json_format format);
bool bind_json_type(struct binder *binder, const struct json_syntax *syntax, uint32_t *out_type, int32_t *out_typmod);

/* ---- bind_json_query.c: JSON_EXISTS, JSON_VALUE and JSON_QUERY ---- */

struct json_variables {
    struct expr *values; /* as SQL_JSON_VARIABLES gives them */
    struct path_variable *items;
    size_t count;
};

struct expr *bind_json_query(struct binder *binder, const struct json_syntax *syntax);
struct expr *bind_json_document(struct binder *binder,
                                const struct json_syntax *syntax); /* the first operand, as jsonb */
struct expr *bind_json_path(struct binder *binder, const PgQuery__Node *node);
bool bind_json_variables(struct binder *binder, const struct json_syntax *syntax, struct json_variables *out);
/* Applies the type and the clauses of a construct or a column. */
struct expr *bind_json_operation(struct binder *binder, const struct json_syntax *syntax, struct expr *document,
                                 struct expr *path, const struct json_variables *variables);
enum json_operation json_operation_of(const struct json_syntax *syntax, uint32_t type);

/* ---- bind_json_table.c ---- */

struct plan *bind_json_table(struct binder *binder, const PgQuery__FuncCall *call, struct from_item *item);
const char *json_column_path(struct arena *arena, const char *name); /* what a column without PATH has */

/* ---- elsewhere ---- */

/* bind_call.c. Binds FILTER, and ORDER BY or OVER, of an aggregate whose function and arguments are known. */
struct expr *bind_aggregate_call(struct binder *binder, const PgQuery__FuncCall *syntax, const size_t *references,
                                 struct pending_call *pending);
/* bind_routine.c. Whether a user's routine has the call's name, and takes as many arguments. */
bool bind_may_call_routine(struct binder *binder, const PgQuery__FuncCall *syntax);
/* print_json.c. Prints a call up to its closing parenthesis. False if it is an ordinary one. */
bool print_json_call(struct printer *printer, const PgQuery__FuncCall *call);

#endif
