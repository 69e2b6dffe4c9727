/* console_history.c - the pages of the console's charts, from this node's record.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The samples' page is {"bounds_us": of the latency buckets, "samples": each an array of its time, `sample_figures` and those
 * buckets}. The statements' page has one object for each statement and user, with its periods. */
#include <inttypes.h>
#include <stdio.h>

#include "node/console/console_internal.h"
#include "node/record/recorder.h"

struct page_job {
    const struct history_page *page;
    uint64_t now_ms;
    struct buf rows;
    struct json json;
};

/* ---- samples ---- */

static int by_time(const struct record_row *a, const struct record_row *b)
{
    return (a->last_ms > b->last_ms) - (a->last_ms < b->last_ms);
}

static void put_sample(struct json *j, const struct record_row *row)
{
    static const enum record_figure sample_figures[] = {FIGURE_RESIDENT_BYTES, FIGURE_FREE_BYTES, FIGURE_ELAPSED_US,
                                                        FIGURE_CPU_US,         FIGURE_READS,      FIGURE_WRITES};
    struct record_figures figures = {0};
    record_figures_add(&figures, row->figures);
    json_begin_array(j, NULL);
    json_put_u64(j, NULL, row->last_ms);
    for (size_t i = 0; i < ARRAY_COUNT(sample_figures); i++) json_put_u64(j, NULL, figures.of[sample_figures[i]]);
    for (size_t k = 0; k <= LATENCY_BOUNDS; k++) json_put_u64(j, NULL, figures.of[FIGURE_BUCKETS + k]);
    json_end_array(j);
}

static void write_samples(void *ctx)
{
    struct page_job *job = ctx;
    struct json *j = &job->json;
    struct record_table samples = {{0, RECORDER_STEP_MS}};
    record_table_add_all(&samples, buf_view(&job->rows));
    record_table_sort(&samples, by_time);
    json_begin_array(j, "bounds_us");
    for (size_t k = 0; k < LATENCY_BOUNDS; k++) json_put_u64(j, NULL, latency_bounds_us[k]);
    json_end_array(j);
    json_begin_array(j, "samples");
    for (size_t i = 0; i < record_table_size(&samples); i++) put_sample(j, record_table_at(&samples, i));
    json_end_array(j);
    record_table_clear(&samples);
}

/* ---- statements ---- */

static int by_statement(const struct record_row *a, const struct record_row *b)
{
    if (a->part != b->part) return a->part < b->part ? -1 : 1;
    if (a->query_id != b->query_id) return a->query_id < b->query_id ? -1 : 1;
    if (a->database_oid != b->database_oid) return a->database_oid < b->database_oid ? -1 : 1;
    return bytes_compare(a->user, b->user);
}

static int by_statement_and_time(const struct record_row *a, const struct record_row *b)
{
    int order = by_statement(a, b);
    return order != 0 ? order : by_time(a, b);
}

static void put_period(struct json *j, uint64_t start_ms, const struct record_figures *sum)
{
    json_begin_object(j, NULL);
    json_put_u64(j, "start_ms", start_ms);
    json_put_u64(j, "calls", sum->of[FIGURE_COUNT]);
    json_put_u64(j, "rows", sum->of[FIGURE_ROWS]);
    json_put_u64(j, "total_ns", sum->of[FIGURE_TOTAL_NS]);
    json_put_u64(j, "max_ns", sum->of[FIGURE_MAX_NS]);
    json_begin_array(j, "buckets");
    for (size_t i = 0; i < RUN_TIME_BUCKETS; i++) {
        if (sum->of[FIGURE_BUCKETS + i] == 0) continue;
        json_begin_array(j, NULL);
        json_put_u64(j, NULL, i);
        json_put_u64(j, NULL, sum->of[FIGURE_BUCKETS + i]);
        json_end_array(j);
    }
    json_end_array(j);
    json_end_object(j);
}

static uint64_t minute_of(const struct record_row *row)
{
    return (row->first_ms + row->last_ms) / 2 / RECORD_MINUTE_MS * RECORD_MINUTE_MS;
}

/* The rows from `first` to `end` are of one statement. Its plan is the one that it used last. */
static void put_statement(struct page_job *job, struct record_table *table, size_t first, size_t end)
{
    struct json *j = &job->json;
    const struct record_row *row = record_table_at(table, end - 1);
    const struct record_row *plan = record_table_find(
        table, &(struct record_row){RECORD_PLAN, row->project, .query_id = row->query_id, .plan_id = row->plan_id});
    char id[24];
    snprintf(id, sizeof id, "%" PRIu64, row->query_id);
    json_begin_object(j, NULL);
    json_put_text(j, "id", id);
    json_put_text(j, "protocol", protocol_name((enum protocol)row->protocol));
    json_put_u64(j, "database", row->database_oid);
    json_put_bytes(j, "user", row->user);
    json_put_bytes(j, "text", record_table_note(table, RECORD_TEXT, row));
    if (plan != NULL) {
        json_put_bytes(j, "plan", plan->text);
        json_put_u64(j, "planned_ms", plan->last_ms);
    }
    json_begin_array(j, "periods");
    while (first < end) {
        struct record_figures sum = {0};
        uint64_t start_ms = minute_of(record_table_at(table, first));
        while (first < end && (job->page->query_id == 0 || minute_of(record_table_at(table, first)) == start_ms))
            record_figures_add(&sum, record_table_at(table, first++)->figures);
        put_period(j, start_ms, &sum);
    }
    json_end_array(j);
    json_end_object(j);
}

static void write_statements(void *ctx)
{
    struct page_job *job = ctx;
    struct record_table table = {{0, RECORD_MINUTE_MS}};
    record_table_add_all(&table, buf_view(&job->rows));
    record_table_sort(&table, by_statement_and_time);
    json_put_u64(&job->json, "now_ms", job->now_ms);
    json_begin_array(&job->json, "statements");
    size_t size = record_table_size(&table);
    for (size_t first = 0, end = 0; first < size && record_table_at(&table, first)->part == RECORD_STATEMENT;
         first = end) {
        while (end < size && by_statement(record_table_at(&table, first), record_table_at(&table, end)) == 0) end++;
        put_statement(job, &table, first, end);
    }
    json_end_array(&job->json);
    record_table_clear(&table);
}

/* ---- the pages ---- */

static struct record_question question_for(const struct history_page *page, uint64_t now_ms)
{
    if (!page->of_statements)
        return (struct record_question){RECORD_PART(RECORD_NODE),
                                        {MAX(page->after_ms, now_ms - RECORD_HOUR_MS), RECORDER_STEP_MS},
                                        now_ms,
                                        .sight = SEES_CLUSTER};
    bool is_detailed = page->query_id != 0;
    return (struct record_question){RECORD_PART(RECORD_STATEMENT) | RECORD_PART(RECORD_TEXT) |
                                        (is_detailed ? RECORD_PART(RECORD_PLAN) : 0),
                                    {now_ms - MIN(page->span_ms, RECORD_KEPT_MS), is_detailed ? RECORD_MINUTE_MS : 0},
                                    now_ms + RECORD_MINUTE_MS,
                                    .query_id = page->query_id,
                                    .sight = page->of_all_users ? SEES_PROJECT : SEES_OWN,
                                    .user = bytes_str(page->user)};
}

enum status console_history(struct shard *s, const struct history_page *page, struct buf *out, struct error *err)
{
    struct page_job job = {page, env_wall_ms(s->node->env), .json.out = out};
    struct record_question question = question_for(page, job.now_ms);
    struct data_session *session = data_session_open(s->data, PRINCIPAL_NODE);
    bool is_cut;
    enum status st = recorder_answer(s, &question, &job.rows, &is_cut, err);
    json_begin_object(&job.json, NULL);
    if (st == ST_OK) st = data_offload(session, page->of_statements ? write_statements : write_samples, &job, err);
    json_end_object(&job.json);
    data_session_close(session);
    buf_deinit(&job.rows);
    return st;
}
