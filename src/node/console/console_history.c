/* console_history.c - the samples of the console's charts, from this node's record.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The page is {"bounds_us": of the latency buckets, "samples": each an array of its time, `sample_figures` and those buckets}. */
#include "node/console/console_internal.h"
#include "node/record/recorder.h"

struct page_job {
    struct buf rows;
    struct json json;
};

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

enum status console_history(struct shard *s, uint64_t after_ms, struct buf *out, struct error *err)
{
    struct page_job job = {.json.out = out};
    uint64_t now_ms = env_wall_ms(s->node->env);
    struct record_question question = {RECORD_PART(RECORD_NODE),
                                       {MAX(after_ms, now_ms - RECORD_HOUR_MS), RECORDER_STEP_MS},
                                       now_ms,
                                       .sight = SEES_CLUSTER};
    struct data_session *session = data_session_open(s->data, PRINCIPAL_NODE);
    bool is_cut;
    enum status st = recorder_answer(s, &question, &job.rows, &is_cut, err);
    json_begin_object(&job.json, NULL);
    if (st == ST_OK) st = data_offload(session, write_samples, &job, err);
    json_end_object(&job.json);
    data_session_close(session);
    buf_deinit(&job.rows);
    return st;
}
