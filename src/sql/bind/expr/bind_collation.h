/* bind_collation.h - makes expressions follow their collations (src/sql/bind/README.md).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: as in binder_internal.h. */
#ifndef CAIRN_SQL_BIND_EXPR_BIND_COLLATION_H
#define CAIRN_SQL_BIND_EXPR_BIND_COLLATION_H

#include "sql/bind/binder_internal.h"
#include "sql/catalog/names/collations.h"

/* What a record of these fields has in place of a collation. 0 if none of them differs from the database's. */
uint32_t bind_record_collation(struct binder *binder, const struct record_shape *shape);
uint32_t bind_field_collation(struct binder *binder, const struct expr *record, size_t position);
struct expr *bind_collate(struct binder *binder, const PgQuery__CollateClause *syntax);
/* The same expression, as a column of this collation would have it. */
struct expr *bind_with_collation(struct binder *binder, struct expr *expr, uint32_t collation);
/* The same expression, after a cast to this modifier. A domain's collation replaces any but that of a COLLATE around it. */
struct expr *bind_with_domain_collation(struct binder *binder, struct expr *expr, int32_t modifier);
/* That of the domain that a user's routine returns, if none of the written arguments can have a collation. Else 0. */
uint32_t bind_declared_collation(struct binder *binder, const struct resolved_call *call, struct expr_list written);
/* Of a call's result: the declared one, or else that of its arguments. */
uint32_t bind_call_collation(struct binder *binder, const struct plan_call *call);
/* Before edition 2, some expressions lost their collation. What was stored by them needs that (catalog/indexes/editions.c). */
static inline bool bind_derives_all_collations(const struct binder *binder)
{
    return binder->builder->context.edition >= EDITION_2;
}

/* What to compare in place of `expr` under a collation: its sort key, or else `expr` itself. */
struct expr *bind_key_in(struct binder *binder, struct expr *expr, uint32_t collation, enum key_use use);
static inline struct expr *bind_key(struct binder *binder, struct expr *expr, enum key_use use)
{
    return expr != NULL ? bind_key_in(binder, expr, expr->collation, use) : NULL;
}
/* What the entries of an index hold for this key. NULL, without an error, if this node would make other entries. */
struct expr *bind_index_key(struct binder *binder, const struct index_key *key, struct expr *expr);

/* Changes a resolved call, and its arguments in place, as their collation asks. It may add one: `args` must have room. */
bool bind_collate_call(struct binder *binder, struct resolved_call *call, struct expr **args, size_t *count);
/* expr_call, after bind_collate_call, for an operator of two operands. */
struct expr *bind_operator_call(struct binder *binder, enum expr_kind kind, struct resolved_call call,
                                struct expr *left, struct expr *right);
/* For min, max, GREATEST and LEAST: replaces values by keys that carry them, if need be. */
bool bind_extreme_keys(struct binder *binder, struct expr **args, size_t count, bool *out_replaced);
/* Such a key for a record, which `min` can then choose. */
struct expr *bind_key_with_record(struct binder *binder, struct expr *record);
/* Takes the value out of the chosen key. It gets the type, the modifier, the shape and the collation of `model`. */
struct expr *bind_value_of_key(struct binder *binder, struct expr *key, const struct expr *model);
/* As plan_unique, but it compares by each column's collation. */
struct plan *bind_unique(struct binder *binder, struct plan *input, struct column_list columns,
                         const uint32_t *collations);

#endif
