/* types.h - domains and composite types, and the use of any type by a column.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_TYPES_TYPES_H
#define CAIRN_SQL_DDL_TYPES_TYPES_H

#include "sql/catalog/names/user_types.h"
#include "sql/ddl/ddl_internal.h"

bool create_domain(struct ddl *ddl, const PgQuery__CreateDomainStmt *node);
bool alter_domain(struct ddl *ddl, const PgQuery__AlterDomainStmt *node);
bool ddl_find_domain(struct ddl *ddl, PgQuery__RangeVar name, bool missing_ok, const struct relation **out);

bool create_range_type(struct ddl *ddl, const PgQuery__CreateRangeStmt *node);

bool create_composite(struct ddl *ddl, const PgQuery__CompositeTypeStmt *node);
bool alter_composite(struct ddl *ddl, const PgQuery__AlterTableStmt *node);
/* Stored values carry their fields, so those of a composite type can change only while no column has that type. */
bool composite_check_unused(struct ddl *ddl, const struct relation *type);

/* Checks that a column of `owner` can have this type, and keeps others from dropping the type until they can see that. */
bool ddl_use_type(struct ddl *ddl, const struct relation *owner, const char *column, struct type_use use);

#endif
