/* sql_job.h - SQL statements as a job of the scheduler.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the job has one task. An attempt runs the statements in one transaction, which also ends the task. So they
 *             take effect exactly once, however many attempts there are.
 * Threading:  a fiber of the engine's shard. */
#ifndef CAIRN_JOB_SQL_JOB_H
#define CAIRN_JOB_SQL_JOB_H

#include "data/access/access.h"
#include "job/runner.h"

struct sql_engine;

enum { SQL_JOB_BYTES_MAX = 1 << 20 };

struct sql_job_request {
    const char *statements;
    const char *database;        /* NULL: the default */
    const char *output, *format; /* where the rows of the last statement go; NULL: it returns none */
    struct principal principal;
};

/* ST_INVALID for a syntax error, and for a statement that can't be part of a job. */
enum status sql_job_submit(struct job_store *store, const struct sql_job_request *request, uint64_t *out_id);
void sql_job_run(struct sql_engine *engine, struct blob_service *files, const struct task *task,
                 struct task_control *control);

#endif
