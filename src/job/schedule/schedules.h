/* schedules.h - starts the standing job that runs a database's schedules, and finds those of a user.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_JOB_SCHEDULE_SCHEDULES_H
#define CAIRN_JOB_SCHEDULE_SCHEDULES_H

#include "sql/catalog/txn/txn.h"

bool schedules_start(struct sql_txn *txn, struct sql_error *err); /* job_hooks.start_schedules */
/* ST_CONFLICT if some database has a job or a recorded run of this user. ST_UNAVAILABLE if one can't be read. */
enum status schedules_check_none_of(struct sql_engine *engine, const char *user, struct error *err);

#endif
