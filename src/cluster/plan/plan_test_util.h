/* plan_test_util.h - what leaders have said, for tests.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLUSTER_PLAN_TEST_UTIL_H
#define CAIRN_CLUSTER_PLAN_TEST_UTIL_H

#include "cluster/control/leads.h"
#include "model/catalog/catalog_test_util.h"

/* The list is exactly these: partition id → struct plan_report. */
static inline void hear_all(struct leads *l, const struct map *reports)
{
    uint64_t id;
    void *report;
    leads_deinit(l);
    leads_init(l, 0, false);
    for (size_t i = 0; map_each(reports, &i, &id, &report);) leads_put(l, report);
}

#endif
