/* causes.h - why it was slow: compares a window of the record with the day before it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a cause needs evidence of its own in the record, and time that was lost. Time that none explains is named as such.
 *            docs/reference/record.md states the rules for users.
 * Threading: pure. */
#ifndef CAIRN_DATA_RECORD_CAUSES_H
#define CAIRN_DATA_RECORD_CAUSES_H

#include "data/record/series.h"

#define CAUSES_PARTS (RECORD_PART(RECORD_PLAN) - 1) /* all but the plans themselves */

struct cause {
    const char *name, *summary, *advice;
    double lost_ns;
    bool is_symptom; /* it says only that something was slow, so it counts for less */
    uint64_t first_ms, last_ms;
    uint64_t project, node, query_id;
    struct bytes object;
    bool is_of_key; /* then `object` is a table of the cluster, and `prefix` as in a row */
    struct bytes prefix;
};

/* The table comes from series_gather and series_sort, and the window begins at its since_ms. Appends struct cause, the likeliest
 * first. Their texts lie in the table and in the arena. */
void causes_find(struct record_table *table, struct arena *arena, struct buf *out);

#endif
