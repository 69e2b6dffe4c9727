/* series.h - how one kind of statement has fared over time, and what is usual for it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_DATA_RECORD_SERIES_H
#define CAIRN_DATA_RECORD_SERIES_H

#include "data/record/table.h"
#include "env/fiber_times.h"

/* The sum of some rows of statements. */
struct runs {
    uint64_t first_ms, last_ms;
    uint64_t plan_id; /* of the row that took the most time */
    double calls, total_ns, rows_read, spilled_bytes, spent_ns[TIME_KINDS];
    double heaviest_ns;
};
void runs_add(struct runs *sum, const struct record_row *row);
struct runs runs_of(const struct record_row *row);
static inline double runs_mean(const struct runs *runs, double total)
{
    return total / (runs->calls > 1 ? runs->calls : 1);
}

/* The rows of one statement in one database, oldest first: one for each interval and plan. */
struct series {
    const struct record_table *table;
    size_t first, end;
};
static inline const struct record_row *series_at(const struct series *series, size_t i)
{
    return record_table_at(series->table, i);
}

/* Adds one node's rows to the table. The statements of all nodes and users are added up. */
void series_gather(struct record_table *table, uint64_t node, struct bytes rows);
void series_sort(struct record_table *table);
/* Start with the table alone. Returns false after the last. */
bool series_next(struct series *series);
/* The interval before the table's since_ms in which the median call fell, so that an earlier incident does not count as usual.
 * NULL if there is none. */
const struct record_row *series_usual(const struct series *series);

/* What is slower now than it was before the table's since_ms. */
struct slowdown {
    const struct record_row *statement;
    struct runs before, now;
    double lost_ns; /* since then */
};
void slowdowns_find(const struct record_table *table, struct buf *out); /* of a sorted table; the worst first */

#endif
