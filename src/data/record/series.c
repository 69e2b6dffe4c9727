/* series.c - see series.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/record/series.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/status.h"

#define SLOWER_TIMES 1.5
#define SLOWER_BY_NS 2e5
enum { LATEST_CALLS = 20 };

void runs_add(struct runs *sum, const struct record_row *row)
{
    double total_ns = (double)record_figure(row, FIGURE_TOTAL_NS);
    sum->first_ms = sum->last_ms == 0 ? row->first_ms : MIN(sum->first_ms, row->first_ms);
    sum->last_ms = MAX(sum->last_ms, row->last_ms);
    if (total_ns >= sum->heaviest_ns) sum->plan_id = row->plan_id;
    sum->heaviest_ns = MAX(sum->heaviest_ns, total_ns);
    sum->calls += (double)record_figure(row, FIGURE_COUNT);
    sum->total_ns += total_ns;
    sum->rows_read += (double)record_figure(row, FIGURE_ROWS_READ);
    sum->spilled_bytes += (double)record_figure(row, FIGURE_SPILLED_BYTES);
    for (int i = 0; i < TIME_KINDS; i++)
        sum->spent_ns[i] += (double)record_figure(row, (enum record_figure)(FIGURE_SPENT_NS + i));
}

struct runs runs_of(const struct record_row *row)
{
    struct runs runs = {0};
    runs_add(&runs, row);
    return runs;
}

void series_gather(struct record_table *table, uint64_t node, struct bytes rows)
{
    struct record_row row;
    for (struct reader in = reader_of(rows); record_row_next(&in, &row);) {
        if (row.part == RECORD_STATEMENT) row.user = (struct bytes){0};
        else if (!record_is_note(row.part)) row.node = node;
        record_table_add(table, &row);
    }
}

static int by_statement(const struct record_row *a, const struct record_row *b)
{
    const uint64_t x[] = {a->part, a->project, a->query_id, a->database_oid},
                   y[] = {b->part, b->project, b->query_id, b->database_oid};
    for (size_t i = 0; i < ARRAY_COUNT(x); i++)
        if (x[i] != y[i]) return x[i] < y[i] ? -1 : 1;
    return 0;
}

static int by_statement_and_time(const struct record_row *a, const struct record_row *b)
{
    int order = by_statement(a, b);
    return order != 0 ? order : (a->first_ms > b->first_ms) - (a->first_ms < b->first_ms);
}

void series_sort(struct record_table *table) { record_table_sort(table, by_statement_and_time); }

bool series_next(struct series *s)
{
    size_t size = record_table_size(s->table);
    s->first = s->end;
    if (s->first == size || series_at(s, s->first)->part != RECORD_STATEMENT) return false;
    while (s->end < size && by_statement(series_at(s, s->first), series_at(s, s->end)) == 0) s->end++;
    return true;
}

static double calls_of(const struct record_row *row) { return (double)record_figure(row, FIGURE_COUNT); }

static double mean_ns_of(const struct record_row *row)
{
    return (double)record_figure(row, FIGURE_TOTAL_NS) / MAX(calls_of(row), 1);
}

static int fastest_first(const void *a, const void *b)
{
    double x = mean_ns_of(*(const struct record_row *const *)a), y = mean_ns_of(*(const struct record_row *const *)b);
    return (x > y) - (x < y);
}

const struct record_row *series_usual(const struct series *s)
{
    struct buf earlier = {0};
    const struct record_row *usual = NULL;
    double calls = 0;
    for (size_t i = s->first; i < s->end; i++) {
        const struct record_row *row = series_at(s, i);
        if (!record_is_before(row, s->table->intervals.since_ms) || calls_of(row) == 0) continue;
        buf_put(&earlier, (const void *)&row, sizeof(struct record_row *));
        calls += calls_of(row);
    }
    size_t count = BUF_COUNT(earlier, struct record_row *);
    if (count != 0) qsort(earlier.p, count, sizeof(struct record_row *), fastest_first);
    double left = calls / 2;
    for (size_t i = 0; i < count && left > 0; i++) {
        usual = BUF_ITEMS(earlier, const struct record_row *)[i];
        left -= calls_of(usual);
    }
    buf_deinit(&earlier);
    return usual;
}

/* ---- what got slower ---- */

static int worst_first(const void *a, const void *b)
{
    double x = ((const struct slowdown *)a)->lost_ns, y = ((const struct slowdown *)b)->lost_ns;
    return (x < y) - (x > y);
}

/* "Now" is its latest intervals with its latest plan, as many as give a mean that is worth comparing. */
static struct slowdown compare(const struct series *s, const struct record_row *usual)
{
    struct slowdown found = {series_at(s, s->end - 1), runs_of(usual)};
    double before_ns = mean_ns_of(usual);
    for (size_t i = s->end; i-- > s->first;) {
        const struct record_row *row = series_at(s, i);
        if (record_is_before(row, s->table->intervals.since_ms)) continue;
        if (found.now.calls < LATEST_CALLS && row->plan_id == found.statement->plan_id) runs_add(&found.now, row);
        found.lost_ns += MAX(mean_ns_of(row) - before_ns, 0) * calls_of(row);
    }
    return found;
}

void slowdowns_find(const struct record_table *table, struct buf *out)
{
    for (struct series s = {table}; series_next(&s);) {
        const struct record_row *usual = series_usual(&s);
        if (usual == NULL) continue;
        struct slowdown found = compare(&s, usual);
        double before_ns = mean_ns_of(usual), now_ns = runs_mean(&found.now, found.now.total_ns);
        if (now_ns >= SLOWER_TIMES * before_ns && now_ns >= before_ns + SLOWER_BY_NS)
            buf_put(out, &found, sizeof found);
    }
    if (out->n != 0) qsort(out->p, BUF_COUNT(*out, struct slowdown), sizeof(struct slowdown), worst_first);
}
