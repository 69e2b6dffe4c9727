/* job_functions.h - how SQL's functions reach the scheduler of jobs, which lies above them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: node_start registers the hooks before its shards run. They are called in the session's fiber.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_SCHEDULE_JOB_FUNCTIONS_H
#define CAIRN_SQL_SCHEDULE_JOB_FUNCTIONS_H

#include "sql/catalog/txn/txn.h"

struct job_hooks {
    /* In the open transaction: sees to it that a job runs the database's schedules, and tells it to read them again. */
    bool (*start_schedules)(struct sql_txn *txn, struct sql_error *err);
    /* Beside the transaction: submits a job for the current user, and waits until it has succeeded. */
    bool (*run_job)(struct sql_txn *txn, struct bytes json, uint64_t *out_id, struct sql_error *err);
};

void job_hooks_register(const struct job_hooks *registered);

bool schedules_time_zone(const struct sql_txn *txn, struct time_zone *out,
                         struct sql_error *err); /* by the setting cron.timezone */

#endif
