/* store.h - the internal table "jobs", through the data API.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    keys and row access. A store shares its session with a client of the files, so one transaction can change
 *             jobs and files together. A failed call leaves its text in client.err.
 * Threading:  one fiber at a time. */
#ifndef CAIRN_JOB_STORE_H
#define CAIRN_JOB_STORE_H

#include "data/data.h"
#include "job/job.h"

#define JOB_TABLE "jobs"

/* A key is its kind and the job's id (8 bytes). For a task it goes on with the stage (1) and the index (4), and for an
 * attempt with its number (4). Numbers are big-endian. */
enum job_row {
    JOB_ROW_ATTEMPT = 'a',  /* struct attempt */
    JOB_ROW_STATE = 'c',    /* the prefix of a topology's state (sql/continuous/state/state.h) */
    JOB_ROW_FILES = 'f',    /* the files that the programs get: name and content, each with a varint length; or SQL */
    JOB_ROW_JOB = 'j',      /* struct job */
    JOB_ROW_LAST_ID = 'n',  /* with job id 0: a counter */
    JOB_ROW_OUTPUT = 'o',   /* struct task_output, of a task that is done */
    JOB_ROW_SQL_TASK = 'q', /* as JOB_ROW_TASK; apart, so that nodes without programs read only these */
    JOB_ROW_STANDING = 's', /* struct standing_task */
    JOB_ROW_TASK = 't',     /* struct task, until it is done */
};

struct job_key {
    uint8_t bytes[18];
    size_t length;
};

struct job_key job_key_of_kind(enum job_row kind);
struct job_key job_key_of_job(enum job_row kind, uint64_t job);
struct job_key job_key_of_stage(enum job_row kind, uint64_t job, enum job_stage stage);
struct job_key job_key_of_task(enum job_row kind, struct task_id task);
static inline enum job_row task_row_of(enum job_stage stage)
{
    return stage == STAGE_SQL ? JOB_ROW_SQL_TASK : JOB_ROW_TASK;
}

struct job_store {
    struct blob_client client;
    uint32_t table;
    struct buf value; /* for encoding */
};

void job_store_open(struct job_store *s, struct blob_service *files);
void job_store_close(struct job_store *s);
/* Finds or creates the table. Call it before the calls below. */
enum status job_store_attach(struct job_store *s);
/* Runs body in a transaction, again after a conflict. Reads see the newest state; only locked rows are validated. */
enum status job_transact(struct job_store *s, enum status (*body)(struct job_store *s, void *ctx), void *ctx);
/* The same for a body that touches no file. It does not create the table of files, which every node would then keep sweeping. */
enum status job_transact_rows(struct job_store *s, enum status (*body)(struct job_store *s, void *ctx), void *ctx);

/* The value is borrowed until the next call. */
enum status job_row_get(struct job_store *s, struct job_key key, enum data_lock lock, struct data_value *out);
enum status job_row_put(struct job_store *s, struct job_key key, struct bytes value);
enum status job_row_delete(struct job_store *s, struct job_key key);
/* Calls `each` for the rows whose key begins with the prefix. It may use the store; ST_CLOSED from it ends the scan well. */
enum status job_row_scan(struct job_store *s, struct job_key prefix,
                         enum status (*each)(struct job_store *s, void *ctx, const struct data_row *row), void *ctx);
enum status job_rows_delete(struct job_store *s, struct job_key prefix);
enum status job_row_corrupt(struct job_store *s); /* ST_CORRUPT */

enum status job_get(struct job_store *s, uint64_t id, enum data_lock lock, struct job *out); /* ST_NOT_FOUND */
enum status job_put(struct job_store *s, const struct job *job);
enum status task_put(struct job_store *s, const struct task *task);
enum status attempt_put(struct job_store *s, const struct attempt *attempt);

#endif
