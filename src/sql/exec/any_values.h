/* any_values.h - whether a plan with parameters can stand for the plans with their values as constants.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_ANY_VALUES_H
#define CAIRN_SQL_EXEC_ANY_VALUES_H

#include "sql/exec/reach.h"

/* No value could give it a better plan: it inserts given rows, or finds one row by a unique key. It runs no routine and no subquery. */
bool plan_suits_any_values(struct planned_run run);

/* Whether all that the planner would have computed from the constants can be computed from the run's parameters. If not, the statement
 * has to fail before it runs, even if it finds no row. */
bool plan_accepts_values(struct sql_txn *txn, struct planned_run run);

#endif
