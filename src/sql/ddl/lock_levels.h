/* lock_levels.h - how strongly a DDL statement locks the tables that it changes, with cairn.locks = postgresql.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SQL_DDL_LOCK_LEVELS_H
#define CAIRN_SQL_DDL_LOCK_LEVELS_H

#include "sql/ddl/ddl_internal.h"

enum ddl_reach ddl_reach_of(const PgQuery__Node *node);

#endif
