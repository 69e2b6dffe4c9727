/* runner.h - the table through which lower folders run routines.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PROCEDURE_RUNNER_H
#define CAIRN_SQL_PROCEDURE_RUNNER_H

#include "sql/catalog/objects/routine.h"

extern const struct routine_runner procedure_runner;

bool routine_is_read_only(const struct sql_txn *txn); /* a routine is running that may not write */

#endif
