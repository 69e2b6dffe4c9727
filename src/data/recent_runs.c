/* recent_runs.c - see recent_runs.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/recent_runs.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "data/record/events.h"

enum { ENTRIES_MAX = 4000, ROWS_OF_DRAIN_MAX = 200 };
#define OTHERS_ID   2 /* the ids of kinds are odd */
#define OTHERS_TEXT "(other statements)"

static bool has_outcome(const struct recent_runs *runs, const char *code, const char *reason)
{
    return code == NULL ? runs->code[0] == 0 : runs->reason == reason && strcmp(runs->code, code) == 0;
}

struct recent_runs *recent_runs_of(struct request_kinds *kinds, struct counted_kind *kind, struct env *env,
                                   uint64_t plan_id, const char *code, const char *reason)
{
    struct recent_runs *runs = kind->recent;
    while (runs != NULL && (runs->plan_id != plan_id || !has_outcome(runs, code, reason))) runs = runs->next_of_kind;
    if (runs != NULL || kinds->recent_count == ENTRIES_MAX || !record_is_on()) return runs;
    runs = mem_zalloc(sizeof *runs);
    runs->plan_id = plan_id;
    runs->first_ms = env_wall_ms(env);
    runs->reason = reason;
    if (code != NULL) snprintf(runs->code, sizeof runs->code, "%s", code);
    counted_kind_hold(&runs->kind, kind);
    runs->next_of_kind = kind->recent;
    kind->recent = runs;
    list_push_back(&kinds->recent, &runs->link);
    kinds->recent_count++;
    return runs;
}

static void put_note(const struct record_row *of, enum record_part part, struct bytes text, struct record_table *out)
{
    struct record_row note = {part,
                              of->project,
                              .query_id = of->query_id,
                              .plan_id = part != RECORD_TEXT ? of->plan_id : 0,
                              .text = text,
                              .first_ms = of->last_ms,
                              .last_ms = of->last_ms};
    if (text.n != 0) record_table_add(out, &note);
}

static void put_runs(const struct recent_runs *runs, bool is_named, uint32_t project, uint64_t now_ms,
                     struct record_table *out)
{
    const struct counted_kind *kind = runs->kind;
    struct record_figures figures = {{[FIGURE_MAX_NS] = runs->times.max_ns,
                                      [FIGURE_COUNT] = runs->times.calls,
                                      [FIGURE_TOTAL_NS] = runs->times.total_ns,
                                      [FIGURE_ROWS] = runs->times.rows,
                                      [FIGURE_ROWS_READ] = runs->work.of[WORK_ROWS_READ],
                                      [FIGURE_SPILLED_BYTES] = runs->work.of[WORK_SPILLED_BYTES]}};
    for (size_t i = 0; i < TIME_KINDS; i++) figures.of[FIGURE_SPENT_NS + i] = runs->spent.ns[i];
    for (size_t i = 0; i < RUN_TIME_BUCKETS; i++) figures.of[FIGURE_BUCKETS + i] = runs->times.buckets[i];
    struct record_row row = {runs->code[0] != 0 ? RECORD_FAILURE : RECORD_STATEMENT,
                             project,
                             .protocol = kind->protocol,
                             .database_oid = kind->database,
                             .query_id = is_named ? kind->query_id : OTHERS_ID,
                             .plan_id = is_named ? runs->plan_id : 0,
                             .user = bytes_str(kind->user),
                             .database = bytes_str(runs->database),
                             .name = bytes_str(runs->reason != NULL ? runs->reason : ""),
                             .code = bytes_str(runs->code),
                             .first_ms = MIN(runs->first_ms, now_ms),
                             .last_ms = now_ms};
    if (runs->times.calls != 0 || runs->times.total_ns != 0) record_table_add_figures(out, row, &figures);
    put_note(&row, RECORD_TEXT, bytes_str(is_named ? kind->text : OTHERS_TEXT), out);
    row.query_id = kind->query_id; /* a plan is not sampled again soon, so it stays in any case */
    row.plan_id = runs->plan_id;
    put_note(&row, RECORD_READS, buf_view(&runs->reads), out);
    put_note(&row, RECORD_PLAN, buf_view(&runs->plan), out);
    put_note(&row, RECORD_TIMED_PLAN, buf_view(&runs->timed_plan), out);
}

static int failures_and_longest_first(const void *a, const void *b)
{
    const struct recent_runs *x = *(struct recent_runs *const *)a, *y = *(struct recent_runs *const *)b;
    if ((x->code[0] != 0) != (y->code[0] != 0)) return x->code[0] != 0 ? -1 : 1;
    return (x->times.total_ns < y->times.total_ns) - (x->times.total_ns > y->times.total_ns);
}

void recent_runs_drain(struct request_kinds *kinds, uint32_t project, uint64_t now_ms, struct record_table *out)
{
    size_t count = kinds->recent_count;
    if (count == 0) return;
    struct recent_runs **all = (struct recent_runs **)mem_alloc(count * sizeof(struct recent_runs *));
    for (size_t i = 0; i < count; i++) all[i] = CONTAINER_OF(list_pop_front(&kinds->recent), struct recent_runs, link);
    qsort((void *)all, count, sizeof(struct recent_runs *), failures_and_longest_first);
    for (size_t i = 0; i < count; i++) {
        struct recent_runs *runs = all[i];
        if (out != NULL) put_runs(runs, i < ROWS_OF_DRAIN_MAX, project, now_ms, out);
        runs->kind->recent = NULL;
        counted_kind_hold(&runs->kind, NULL);
        buf_deinit(&runs->reads);
        buf_deinit(&runs->plan);
        buf_deinit(&runs->timed_plan);
        mem_free(runs);
    }
    mem_free((void *)all);
    kinds->recent_count = kinds->recent_plan_bytes = 0;
}
