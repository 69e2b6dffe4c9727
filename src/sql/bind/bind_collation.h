/* bind_collation.h - makes expressions follow their collations (docs/internals/collations.md).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: as in binder_internal.h. */
#ifndef CAIRN_SQL_BIND_BIND_COLLATION_H
#define CAIRN_SQL_BIND_BIND_COLLATION_H

#include "sql/bind/binder_internal.h"

enum key_use { KEY_FOR_EQUALITY, KEY_FOR_ORDER };

uint32_t bind_field_collation(struct binder *binder, const struct expr *record, size_t position);
struct expr *bind_collate(struct binder *binder, const PgQuery__CollateClause *syntax);
/* The same expression, as a column of this collation would have it. */
struct expr *bind_with_collation(struct binder *binder, struct expr *expr, uint32_t collation);

/* What to compare in place of `expr` under a collation: its sort key, or else `expr` itself. */
struct expr *bind_key_in(struct binder *binder, struct expr *expr, uint32_t collation, enum key_use use);
static inline struct expr *bind_key(struct binder *binder, struct expr *expr, enum key_use use)
{
    return expr != NULL ? bind_key_in(binder, expr, expr->collation, use) : NULL;
}
/* What the entries of an index hold for this key. NULL, without an error, if this node would make other entries. */
struct expr *bind_index_key(struct binder *binder, const struct index_key *key, struct expr *expr);
/* Fails with 0A000 if the collation of `expr` calls different texts equal. */
bool bind_check_deterministic(struct binder *binder, const struct expr *expr, const char *construct);

/* Changes a resolved call, and its arguments in place, as their collation asks. It may add one: `args` must have room. */
bool bind_collate_call(struct binder *binder, struct resolved_call *call, struct expr **args, size_t *count);
/* expr_call, after bind_collate_call, for an operator of two operands. */
struct expr *bind_operator_call(struct binder *binder, enum expr_kind kind, struct resolved_call call,
                                struct expr *left, struct expr *right);
/* For min, max, GREATEST and LEAST: replaces texts by sort keys, if need be, and turns the chosen key into its text. */
bool bind_extreme_keys(struct binder *binder, struct expr **args, size_t count, bool *out_replaced);
struct expr *bind_text_of_key(struct binder *binder, struct expr *key, uint32_t type, uint32_t collation);
/* As plan_unique, but it compares by each column's collation. */
struct plan *bind_unique(struct binder *binder, struct plan *input, struct column_list columns,
                         const uint32_t *collations);
/* A record that is one value compares by the bytes of its fields. Fails with 0A000 where a collation wants another result. */
bool bind_check_record(struct binder *binder, const struct expr *expr, enum key_use use);

#endif
