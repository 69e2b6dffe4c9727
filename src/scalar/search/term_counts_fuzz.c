/* term_counts_fuzz.c - any bytes as a column's counts of terms give a fraction, or none.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/search/term_counts.h"
#include "scalar/value/distribution.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void estimate(struct bytes summary)
{
    struct term_search term = {SEARCH_TERM, BYTES_LIT("a")}, prefix = {SEARCH_PREFIX, BYTES_LIT("b")};
    struct term_search *children[] = {&term, &prefix};
    for (size_t needed = 1; needed <= 3; needed++) {
        struct term_search some = {SEARCH_SOME, .children = children, .count = 2, .needed = needed};
        double fraction = term_counts_estimate(summary, &some).fraction;
        ASSERT(fraction == -1 || (fraction >= 0 && fraction <= 1));
    }
    ASSERT(bytes_equal(distribution_terms(distribution_only_terms(summary)), distribution_terms(summary)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf summary = {0};
    distribution_put_terms(bytes_of(data, size), &summary);
    estimate(buf_view(&summary));
    estimate(bytes_of(data, size));
    buf_deinit(&summary);
    return 0;
}
