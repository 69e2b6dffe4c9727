/* bind_user_operator.h - users' operators and casts, for the binder and the printer (catalog/names/user_operators.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Stored text must not change its meaning when one of them is created. So it gives a user's operator its schema, and writes a user's
 * cast as the call of its function. A bare operator or a cast in stored text is always a built-in one. */
#ifndef CAIRN_SQL_BIND_EXPR_BIND_USER_OPERATOR_H
#define CAIRN_SQL_BIND_EXPR_BIND_USER_OPERATOR_H

#include "scalar/func/user_choices.h"
#include "sql/bind/print/print_internal.h"

/* The implicit casts that a call may use. */
struct user_choices bind_user_casts(struct binder *binder);
/* As operator_resolve. The name may be "schema.name". `operands` give the collation; the first is NULL for a prefix operator. */
bool bind_resolve_operator(struct binder *binder, const char *name, const uint32_t types[2],
                           struct expr *const operands[2], struct resolved_call *out);
/* Says that stored text will show this use of the name as an operator, and so can give it a schema. IN and its kin can't. */
void bind_note_written_operator(struct binder *binder, const char *name);
struct expr *bind_routine_operator(struct binder *binder, struct resolved_call call, struct expr **args, size_t count);

const struct relation *bind_find_user_cast(struct binder *binder, uint32_t source, uint32_t target); /* or NULL */
bool user_cast_allows(const struct relation *cast, enum cast_context where);
/* The result has the cast's target type, or is a text that is yet to be cast to it. */
struct expr *bind_user_cast(struct binder *binder, const struct relation *cast, struct expr *expr);

/* Prints what stands before the operand, and returns what follows it. */
const char *print_user_cast(struct printer *printer, const struct relation *cast);

/* In bind_routine.c. Describes the call of a routine that takes just these types. */
bool bind_known_routine(struct binder *binder, uint32_t oid, const uint32_t *types, struct expr_list args,
                        struct resolved_call *out);

#endif
