/* sql_views.c - the rows of cairn.jobs, cairn.job_attempts and cairn.job_counters.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/sql_views.h"

#include "job/standing/standing.h"
#include "job/store.h"
#include "scalar/value/value.h"
#include "sql/catalog/schema.h"

/* Programs may have written any bytes. In a text that is not UTF-8, all but ASCII is replaced by question marks. */
static struct value text_value(char *text)
{
    struct sql_error invalid;
    bool is_valid = sql_check_utf8(bytes_str(text), &invalid);
    for (char *c = text; !is_valid && *c != 0; c++)
        if ((*c & 0x80) != 0) *c = '?';
    return text[0] != 0 ? value_string(text) : value_null();
}

static struct value time_value(uint64_t unix_ms)
{
    return unix_ms != 0 ? value_int((int64_t)unix_ms * 1000 - SQL_EPOCH_UNIX_US) : value_null();
}

static struct value number_value(uint64_t number) { return value_int((int64_t)number); }

static enum status add_job(struct job_store *store, void *rows, const struct data_row *row)
{
    struct job job;
    uint64_t tasks = 0, done = 0;
    if (!job_decode(row->value, &job)) return job_row_corrupt(store);
    for (size_t i = 0; i < STAGE_COUNT; i++) {
        tasks += job.stages[i].tasks;
        done += job.stages[i].done;
    }
    const struct value values[] = {number_value(job.id),
                                   value_string(job_kind_name(job.kind)),
                                   value_string(job_shown_state(&job)),
                                   time_value(job.submitted_ms),
                                   time_value(job.ended_ms),
                                   text_value(job.spec.input),
                                   text_value(job.spec.output),
                                   number_value(tasks),
                                   number_value(done),
                                   text_value(job.error)};
    virtual_rows_add(rows, values);
    return ST_OK;
}

static enum status add_counters(struct job_store *store, void *rows, const struct data_row *row)
{
    struct job job;
    if (!job_decode(row->value, &job)) return job_row_corrupt(store);
    for (size_t i = 0; i < job.counters.count; i++)
        virtual_rows_add(rows, (const struct value[]){number_value(job.id), text_value(job.counters.items[i].name),
                                                      value_int(job.counters.items[i].value)});
    return ST_OK;
}

/* The log of a standing job has no stages and tasks. */
static void add_attempt(struct virtual_rows *rows, struct attempt *attempt, const char *state, bool has_task)
{
    const struct value values[] = {number_value(attempt->task.job),
                                   has_task ? value_string(job_stage_name(attempt->task.stage)) : value_null(),
                                   has_task ? number_value(attempt->task.index) : value_null(),
                                   number_value(attempt->number),
                                   number_value(attempt->node),
                                   value_string(state),
                                   text_value(attempt->error),
                                   text_value(attempt->error_output)};
    virtual_rows_add(rows, values);
}

struct attempt_listing {
    struct virtual_rows *rows;
    uint64_t job; /* of the last attempt */
    bool is_standing;
};

static enum status add_ended_attempt(struct job_store *store, void *ctx, const struct data_row *row)
{
    struct attempt_listing *listing = ctx;
    struct attempt attempt;
    if (!attempt_decode(row->value, &attempt)) return job_row_corrupt(store);
    if (attempt.task.job != listing->job) {
        struct job job;
        enum status st = job_get(store, attempt.task.job, DATA_NO_LOCK, &job);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        listing->job = attempt.task.job;
        listing->is_standing = st == ST_OK && job_is_standing(&job);
    }
    add_attempt(listing->rows, &attempt, attempt_outcome_name(attempt.outcome), !listing->is_standing);
    return ST_OK;
}

static enum status add_running_attempts(struct job_store *store, void *rows, const struct data_row *row)
{
    struct task task;
    if (!task_decode(row->value, &task)) return job_row_corrupt(store);
    if (task.slow_node != 0)
        add_attempt(rows, &(struct attempt){task.id, task.slow_attempt, task.slow_node}, "running", true);
    if (task.node != 0) add_attempt(rows, &(struct attempt){task.id, task.attempt, task.node}, "running", true);
    return ST_OK;
}

static enum status add_rows(struct job_store *store, enum job_listing listing, struct virtual_rows *rows)
{
    if (listing != LISTING_ATTEMPTS)
        return job_row_scan(store, job_key_of_kind(JOB_ROW_JOB), listing == LISTING_JOBS ? add_job : add_counters,
                            rows);
    enum status st = job_row_scan(store, job_key_of_kind(JOB_ROW_ATTEMPT), add_ended_attempt,
                                  &(struct attempt_listing){.rows = rows});
    if (st == ST_OK) st = job_row_scan(store, job_key_of_kind(JOB_ROW_TASK), add_running_attempts, rows);
    return st == ST_OK ? job_row_scan(store, job_key_of_kind(JOB_ROW_SQL_TASK), add_running_attempts, rows) : st;
}

enum status job_list_rows(struct blob_service *files, enum job_listing listing, struct virtual_rows *rows,
                          struct error *err)
{
    struct job_store store;
    job_store_open(&store, files);
    enum status st = job_store_attach(&store);
    if (st == ST_OK) st = add_rows(&store, listing, rows);
    if (st != ST_OK) *err = store.client.err;
    job_store_close(&store);
    return st;
}
