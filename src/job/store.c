/* store.c - keys and rows of the table of jobs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/store.h"

#include <inttypes.h>

#include "blob/rows.h"

enum { FIRST_PAGE_ROWS = 128 };

struct job_key job_key_of_kind(enum job_row kind) { return (struct job_key){{(uint8_t)kind}, 1}; }

struct job_key job_key_of_job(enum job_row kind, uint64_t job)
{
    struct job_key key = job_key_of_kind(kind);
    put_be64(key.bytes + key.length, job);
    key.length += 8;
    return key;
}

struct job_key job_key_of_stage(enum job_row kind, uint64_t job, enum job_stage stage)
{
    struct job_key key = job_key_of_job(kind, job);
    key.bytes[key.length++] = (uint8_t)stage;
    return key;
}

static struct job_key with_number(struct job_key key, uint32_t number)
{
    put_be32(key.bytes + key.length, number);
    key.length += 4;
    return key;
}

struct job_key job_key_of_task(enum job_row kind, struct task_id task)
{
    return with_number(job_key_of_stage(kind, task.job, task.stage), task.index);
}

void job_store_open(struct job_store *s, struct blob_service *files)
{
    *s = (struct job_store){0};
    blob_client_open(&s->client, files, PRINCIPAL_NODE);
}

void job_store_close(struct job_store *s)
{
    blob_client_close(&s->client);
    buf_deinit(&s->value);
}

enum status job_store_attach(struct job_store *s)
{
    return data_internal_table(s->client.session, JOB_TABLE, &s->table, &s->client.err);
}

struct transaction {
    enum status (*body)(struct job_store *s, void *ctx);
    void *ctx;
    struct job_store *store; /* only without files */
};

static enum status run_body(struct blob_client *c, void *ctx)
{
    const struct transaction *t = ctx;
    return t->body(CONTAINER_OF(c, struct job_store, client), t->ctx);
}

enum status job_transact(struct job_store *s, enum status (*body)(struct job_store *s, void *ctx), void *ctx)
{
    return blob_transact(&s->client, BLOB_LATEST, run_body, &(struct transaction){body, ctx});
}

static enum status run_body_on_rows(struct data_session *session, void *ctx, struct error *err)
{
    const struct transaction *t = ctx;
    return t->body(t->store, t->ctx);
}

enum status job_transact_rows(struct job_store *s, enum status (*body)(struct job_store *s, void *ctx), void *ctx)
{
    return txn_run(s->client.session, TXN_READ_COMMITTED, run_body_on_rows, &(struct transaction){body, ctx, s},
                   &s->client.err);
}

enum status job_row_get(struct job_store *s, struct job_key key, enum data_lock lock, struct data_value *out)
{
    struct bytes view = bytes_of(key.bytes, key.length);
    return data_get(s->client.session, s->table, &view, 1, lock, DATA_LATEST, out, &s->client.err);
}

enum status job_row_put(struct job_store *s, struct job_key key, struct bytes value)
{
    return data_put(s->client.session, s->table, bytes_of(key.bytes, key.length), value, &s->client.err);
}

enum status job_row_delete(struct job_store *s, struct job_key key)
{
    return data_delete(s->client.session, s->table, bytes_of(key.bytes, key.length), &s->client.err);
}

enum status job_row_scan(struct job_store *s, struct job_key prefix,
                         enum status (*each)(struct job_store *s, void *ctx, const struct data_row *row), void *ctx)
{
    struct buf end = {0};
    struct data_range range = blob_prefix_range(bytes_of(prefix.bytes, prefix.length), &end);
    struct data_cursor *cursor = data_scan(s->client.session, s->table, range, DATA_LATEST, FIRST_PAGE_ROWS);
    enum status st = ST_OK;
    for (size_t count = 1; st == ST_OK && count != 0;) {
        const struct data_row *rows = NULL;
        st = data_next(cursor, &rows, &count, &s->client.err);
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            st = each(s, ctx, &rows[i]);
            if (st == ST_CLOSED) st = ST_OK, count = 0;
        }
        if (st == ST_OK) st = data_yield(s->client.session, &s->client.err);
    }
    data_cursor_close(cursor);
    buf_deinit(&end);
    return st;
}

static enum status delete_row(struct job_store *s, void *unused, const struct data_row *row)
{
    return data_delete(s->client.session, s->table, row->key, &s->client.err);
}

enum status job_rows_delete(struct job_store *s, struct job_key prefix)
{
    return job_row_scan(s, prefix, delete_row, NULL);
}

enum status job_row_corrupt(struct job_store *s)
{
    return error_set(&s->client.err, ST_CORRUPT, "a row of the table of jobs is missing or can't be decoded");
}

enum status job_get(struct job_store *s, uint64_t id, enum data_lock lock, struct job *out)
{
    struct data_value row;
    enum status st = job_row_get(s, job_key_of_job(JOB_ROW_JOB, id), lock, &row);
    if (st != ST_OK) return st;
    if (!row.found) return error_set(&s->client.err, ST_NOT_FOUND, "job %" PRIu64 " does not exist", id);
    return job_decode(row.value, out) ? ST_OK : job_row_corrupt(s);
}

enum status job_put(struct job_store *s, const struct job *job)
{
    buf_clear(&s->value);
    job_encode(job, &s->value);
    return job_row_put(s, job_key_of_job(JOB_ROW_JOB, job->id), buf_view(&s->value));
}

enum status task_put(struct job_store *s, const struct task *task)
{
    buf_clear(&s->value);
    task_encode(task, &s->value);
    return job_row_put(s, job_key_of_task(task_row_of(task->id.stage), task->id), buf_view(&s->value));
}

enum status attempt_put(struct job_store *s, const struct attempt *attempt)
{
    buf_clear(&s->value);
    attempt_encode(attempt, &s->value);
    return job_row_put(s, with_number(job_key_of_task(JOB_ROW_ATTEMPT, attempt->task), (uint32_t)attempt->number),
                       buf_view(&s->value));
}
