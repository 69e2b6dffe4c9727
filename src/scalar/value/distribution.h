/* distribution.h - how the values of a column are spread: the most common ones, and a histogram.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   summarises a sample of a column in at most about 2 KiB, and estimates conditions from that summary.
 * Errors:    a summary that is damaged or empty tells nothing.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_VALUE_DISTRIBUTION_H
#define CAIRN_SCALAR_VALUE_DISTRIBUTION_H

#include "scalar/value/value.h"

enum { DISTRIBUTION_KEY_BYTES = 30 }; /* the histogram tells values apart by so much of their key encoding */

struct sampled_value {
    uint64_t hash;
    float rows;     /* of the table that it stands for */
    uint16_t block; /* rows are sampled in blocks of neighbours, which tend to be alike */
    uint8_t key_bytes;
    uint8_t key[DISTRIBUTION_KEY_BYTES];
};
/* The value is not NULL, and its type is ordered. */
struct sampled_value sampled_value_of(uint32_t type, struct value value, float rows, uint16_t block);

/* The values come in the order of their rows, and are reordered. Appends the summary, and returns the estimated number of
 * different values in the table. */
double distribution_build(uint32_t type, struct sampled_value *values, size_t count, struct buf *out);

/* A summary may also have the counts of the terms inside the values (search/term_counts.h). Put them before the rest. */
void distribution_put_terms(struct bytes counts, struct buf *out);
struct bytes distribution_terms(struct bytes summary);      /* those counts; empty if it has none */
struct bytes distribution_only_terms(struct bytes summary); /* a summary that tells nothing else */

/* Both give a fraction of the values that are not NULL, or -1 if the summary does not tell. `value` is not NULL. */
double distribution_equal(struct bytes summary, double distinct, uint32_t type, struct value value);
double distribution_below(struct bytes summary, uint32_t type, struct value value, bool or_equal);
/* The fractions of the rarest and of the most common value. False if the summary does not tell. */
bool distribution_extremes(struct bytes summary, double distinct, uint32_t type, double *out_least,
                           double *out_greatest);

enum { DISTRIBUTION_BOUNDS_MAX = 51, DISTRIBUTION_COMMON_MAX = 32 };

/* A summary as pg_stats shows it. A long text has only its start. A common value is stored as a hash, so it is known only if it is
 * also a bound of the histogram, as each is that has over a fiftieth of the rows. */
struct shown_distribution {
    struct value bounds[DISTRIBUTION_BOUNDS_MAX]; /* rising, each once, without the common values */
    struct value common[DISTRIBUTION_COMMON_MAX]; /* the most common first */
    double fractions[DISTRIBUTION_COMMON_MAX];    /* of the values that are not NULL */
    size_t bound_count, common_count;
};
/* The values lie in the context's arena, or in the summary. There are none for a type whose keys can't be read back. */
void distribution_show(struct sql_context *context, struct bytes summary, uint32_t type, double rows,
                       struct shown_distribution *out);

#endif
