/* estimate_ranges.h - as estimate.h, for keys that lie in several ranges or among others. estimate.c implements it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ROWSET_ESTIMATE_RANGES_H
#define CAIRN_ROWSET_ESTIMATE_RANGES_H

#include "rowset/estimate.h"

struct estimated_keys {
    uint32_t table;
    const struct data_range *ranges; /* ascending */
    size_t range_count;
    struct bytes suffix; /* only the keys that end with it count */
};

enum status ranges_estimate(struct data_session *s, struct estimated_keys keys, uint64_t seed, struct range_size *out,
                            struct error *err);

#endif
