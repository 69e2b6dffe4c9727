/* bind_composite.h - expressions of composite types.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_EXPR_BIND_COMPOSITE_H
#define CAIRN_SQL_BIND_EXPR_BIND_COMPOSITE_H

#include "sql/bind/binder_internal.h"
#include "sql/catalog/names/user_types.h"

/* Gives an expression of a composite type the shape of that type. Others stay as they are. */
struct expr *bind_shaped(struct binder *binder, struct expr *expr);
int32_t bind_field_modifier(struct binder *binder, const struct expr *record, size_t position);
/* As bind_expr, for a value that is about to be cast to `type`: the items of ROW() then take the types of its fields. */
struct expr *bind_expr_for(struct binder *binder, const PgQuery__Node *node, uint32_t type, enum cast_context where);
/* SET column.field = value, and SET column[i].field = value: what `old` becomes. */
struct expr *bind_assign_part(struct binder *binder, struct expr *old, PgQuery__Node **steps, size_t count,
                              struct expr *value, const char *name);

#endif
