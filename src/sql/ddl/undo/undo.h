/* undo.h - CALL cairn.undo('name'), which brings back a table that was dropped or truncated.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_UNDO_UNDO_H
#define CAIRN_SQL_DDL_UNDO_UNDO_H

#include "sql/ddl/ddl_internal.h"

bool undo_run(struct ddl *ddl, const PgQuery__FuncCall *call);

#endif
