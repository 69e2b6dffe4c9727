/* term_counts.h - which terms are common in a column, and how many of its values a search finds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   counts the terms (terms.h) of a sample of arrays, jsonb, hstore or tsvector values, and keeps the most common ones in at
 *            most about 3 KiB of the column's summary (value/distribution.h).
 * Errors:    counts that are damaged or empty tell nothing.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_SEARCH_TERM_COUNTS_H
#define CAIRN_SCALAR_SEARCH_TERM_COUNTS_H

#include "scalar/search/terms.h"

enum term_kind counted_term_kind(uint32_t type); /* TERMS_NONE if its terms are not counted */

struct term_counter *term_counter_new(uint32_t type); /* NULL for such a type */
void term_counter_free(struct term_counter *counter);
/* Values come in blocks of neighbours, and are not NULL. Once a block has had `terms_max` terms, those values stand for its others. */
void term_counter_add(struct term_counter *counter, struct value value, size_t terms_max, struct arena *scratch);
void term_counter_end_block(struct term_counter *counter, double rows); /* each of its values stands for so many */
void term_counter_summarise(struct term_counter *counter, struct buf *out_summary); /* the start of a summary, if any */

struct term_estimate {
    double fraction;  /* of the values that are not NULL; -1 if the counts do not tell */
    bool is_combined; /* it takes several terms to occur independently, or it includes a guess */
};
struct term_estimate term_counts_estimate(struct bytes summary, const struct term_search *search);

#endif
