/* plan_full.c - which tables have reached their limits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The metadata leader sums the reported sizes and records in the catalog that a table is full. Limits per partition
 * would be exact, but one large key could then fill a nearly empty table. */
#include "cluster/plan/plan_full.h"

#include "base/mutation.h"
#include "cluster/control/leads.h"

struct use_of_table {
    uint64_t keys, bytes;
    bool all_known;
};

static struct use_of_table sum_up(const struct plan_input *in, const struct catalog_table *t)
{
    struct use_of_table sum = {.all_known = true};
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(in->catalog, t->rows, &at, &p);) {
        struct plan_report report;
        const struct plan_report *r = leads_get(in->reports, p.id, &report);
        sum.all_known = sum.all_known && r != NULL && r->leader != 0;
        if (r == NULL) continue;
        sum.keys += r->keys;
        sum.bytes += r->bytes;
    }
    return sum;
}

static bool is_full(bool was, uint64_t there_is, uint64_t max, bool all_known)
{
    if (max == 0) return false;
    if (was && MUTATION("full_for_ever")) return true;
    return there_is >= max || (was && (!all_known || there_is >= max - max / 32));
}

size_t plan_full(const struct plan_input *in, struct plan_full *out, size_t max)
{
    const struct catalog *c = in->catalog;
    size_t n = 0;
    for (size_t i = 0; i < c->table_count && n < max; i++) {
        const struct catalog_table *t = &c->tables[i];
        uint8_t full = 0;
        if (t->is.keys_max != 0 || t->is.bytes_max != 0) {
            struct use_of_table sum = sum_up(in, t);
            /* A cache refuses writes only if it may evict nothing but keys that expire, and is far beyond its limit. */
            uint64_t policy = t->is.extra[TABLE_EXTRA_EVICTION];
            uint64_t keys = policy == EVICTION_NONE ? sum.keys : eviction_needs_expiry(policy) ? sum.keys / 2 : 0;
            uint64_t bytes = policy == EVICTION_NONE ? sum.bytes : eviction_needs_expiry(policy) ? sum.bytes / 4 : 0;
            if (is_full(t->full & FULL_KEYS, keys, t->is.keys_max, sum.all_known)) full |= FULL_KEYS;
            if (is_full(t->full & FULL_BYTES, bytes, t->is.bytes_max, sum.all_known)) full |= FULL_BYTES;
        }
        if (full != t->full) out[n++] = (struct plan_full){t->id, full};
    }
    return n;
}
