/* catalog_test_util.h - partitions of catalogs, for tests.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MODEL_CATALOG_TEST_UTIL_H
#define CAIRN_MODEL_CATALOG_TEST_UTIL_H

#include "model/catalog/catalog.h"

/* All zero: there is none. */
static inline struct catalog_partition partition_of(const struct catalog *c, uint64_t id)
{
    struct catalog_partition p;
    return catalog_partition(c, id, &p) ? p : (struct catalog_partition){0};
}

/* The catalog gets them as the test has them now. */
static inline void put_partitions(struct catalog *c, struct catalog_partition *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        list[i].first_hi = list[i].hi;
        catalog_set_partition(c, &list[i]);
    }
}

#endif
