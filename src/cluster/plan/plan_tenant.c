/* plan_tenant.c - decides where partitions are split so that assigned tenants have some of their own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A partition with many tenants is halved, then its halves: so all of them are apart after few rounds. */
#include "cluster/control/leads.h"

/* A round of splits waits for one flush, however many they are; but only a small share of the partitions should be disturbed. */
#define SPLITS_MIN    32
#define SPLITS_ONE_IN 16

size_t plan_tenants(const struct plan_input *in, struct plan_step *out, size_t max)
{
    const struct catalog *c = in->catalog;
    struct catalog_partition p;
    size_t n = 0;
    if (c->tenants->count == 0 || catalog_count(c) >= CATALOG_PARTITIONS_MAX) return 0;
    size_t at_once = MIN(MAX(catalog_count(c) / SPLITS_ONE_IN, SPLITS_MIN), PLAN_SPLITS_MAX);
    max = MIN(max, at_once - MIN(c->map.split, at_once));
    for (size_t t = 0; t < c->table_count && n < max; t++) {
        const struct catalog_table *table = &c->tables[t];
        if (!is_directory(table->is.by) || !catalog_may_split(c, table)) continue;
        for (struct catalog_at at = {0}; n < max && catalog_each_of(c, table->rows, &at, &p);) {
            struct plan_report report;
            struct point border;
            if (!catalog_tenant_within(c, table, &p, &border)) continue;
            if (!plan_at_rest(&p, leads_get(in->reports, p.id, &report))) continue;
            out[n++] = (struct plan_step){p.id, p.epoch, border, 0};
        }
    }
    return n;
}
