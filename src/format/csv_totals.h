/* csv_totals.h - tells a row of totals from a record that only has such a name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a company may be called Total, so a label alone proves nothing. The row must also add up the rows above it.
 * Ownership: zeroed, the sums are empty.
 * Threading: pure. */
#ifndef CAIRN_FORMAT_CSV_TOTALS_H
#define CAIRN_FORMAT_CSV_TOTALS_H

#include "format/csv.h"

struct csv_sums {
    struct column_sum *columns;
    size_t count;
    uint64_t rows;
};

/* Whether the row's first value is a word such as Total or Sum. */
bool csv_has_total_label(const struct csv_row *row);

void csv_sums_add(struct csv_sums *sums, const struct csv_row *row);
bool csv_sums_match(const struct csv_sums *sums, const struct csv_row *row);
void csv_sums_deinit(struct csv_sums *sums);

#endif
