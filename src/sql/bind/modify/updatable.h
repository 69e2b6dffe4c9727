/* updatable.h - whether a statement could change rows through a view.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_MODIFY_UPDATABLE_H
#define CAIRN_SQL_BIND_MODIFY_UPDATABLE_H

#include "scalar/value/context.h"
#include "sql/catalog/schema.h"

/* The bits of pg_relation_is_updatable. */
enum { UPDATABLE_UPDATE = 4, UPDATABLE_INSERT = 8, UPDATABLE_DELETE = 16 };

/* For any relation. INSERT and UPDATE need a column that can be written: the one at `position`, or any if that is -1. */
unsigned relation_updatable_events(const struct sql_context *context, const struct relation *relation, int position);
/* Whether a view may have CHECK OPTION. Like PostgreSQL, it lets a simple view pass whose base only triggers can change. */
bool view_takes_check_option(const struct sql_context *context, const struct relation *view);

#endif
