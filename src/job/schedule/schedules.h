/* schedules.h - starts the standing job that runs a database's schedules.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_JOB_SCHEDULE_SCHEDULES_H
#define CAIRN_JOB_SCHEDULE_SCHEDULES_H

#include "sql/catalog/txn.h"

bool schedules_start(struct sql_txn *txn, struct sql_error *err); /* job_hooks.start_schedules */

#endif
