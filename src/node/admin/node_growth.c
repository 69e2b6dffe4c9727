/* node_growth.c - the field `growth` of the status: the tables that were split for their load, or saturate a thread.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/hex.h"
#include "base/mem.h"
#include "cluster/plan/growth.h"
#include "document/collection.h"
#include "model/catalog/catalog_database.h"
#include "node/admin/node_pages.h"
#include "node/admin/table_names.h"

static int by_table(const void *a, const void *b)
{
    const struct growth_table *x = a, *y = b;
    return (x->rows > y->rows) - (x->rows < y->rows);
}

void report_growth(const struct control *c, struct node_report *out)
{
    const struct map *tables = &control_growth(c)->tables;
    uint64_t rows;
    void *value;
    out->growth = mem_alloc((tables->count + 1) * sizeof *out->growth);
    for (size_t i = 0; map_each(tables, &i, &rows, &value);) {
        const struct growth_table *t = value;
        if (t->is_spread || t->limit != GROWTH_FREE) out->growth[out->growth_count++] = *t;
    }
    qsort(out->growth, out->growth_count, sizeof *out->growth, by_table);
}

static const char *limit_name(const struct growth_table *t)
{
    static const char *const knots[KNOTS] = {
        [KNOT_ONE_KEY] = "one key", [KNOT_RISING_KEYS] = "rising keys", [KNOT_PIPELINES] = "pipelines"};
    static const char *const limits[] = {
        [GROWTH_FEW_THREADS] = "few threads", [GROWTH_ALL_BUSY] = "all busy", [GROWTH_ONE_NODE] = "one node"};
    return t->limit == GROWTH_KNOT ? knots[t->knot] : limits[t->limit];
}

/* How many bytes of a key name its table, index or collection. Unlike the rest they hold no values, so anybody may see them. */
static size_t owner_bytes(const struct catalog *c, const struct catalog_table *t)
{
    enum { STORAGE_ID = 4, KIND_AND_INDEX_ID = 9 };
    if (catalog_is_database(c, t)) return STORAGE_ID;
    return definition_is_internal(&t->is) && strcmp(t->is.name, "_" DOCUMENT_TABLE) == 0 ? KIND_AND_INDEX_ID : 0;
}

static void put_hot_place(struct json *j, const struct shard *s, const struct node_report *r,
                          const struct growth_table *g, const struct catalog_table *t)
{
    char hex[2 * POINT_UNIT_MAX + 1];
    if (g->limit != GROWTH_KNOT || g->knot == KNOT_PIPELINES) return;
    put_boundary(j, "key", &g->hot, hides_keys_of(s, r, g->rows));
    hex_format(bytes_of(g->hot.unit, MIN(g->hot.n, owner_bytes(s->catalog, t))), hex);
    if (hex[0] != 0) json_put_text(j, "key_prefix", hex);
}

void put_growth(struct json *j, const struct shard *s, const struct node_report *r)
{
    json_begin_array(j, "growth");
    for (const struct growth_table *g = r->growth; s->catalog != NULL && g < r->growth + r->growth_count; g++) {
        const struct catalog_table *t = catalog_table_of_rows(s->catalog, g->rows);
        if (t == NULL) continue;
        json_begin_object(j, NULL);
        put_qualified_name(j, "table", s, t);
        json_put_bool(j, "split_for_load", g->is_spread);
        json_put_u64(j, "busy_groups", MAX(g->groups, 1));
        if (g->limit != GROWTH_FREE) {
            json_put_text(j, "limit", limit_name(g));
            json_put_u64(j, "partition", g->partition_id);
            json_put_u64(j, "leader_node", g->leader_node);
            json_put_u64(j, "threads", g->threads);
            json_put_u64(j, "replicas", g->replicas);
            put_hot_place(j, s, r, g, t);
        }
        json_end_object(j);
    }
    json_end_array(j);
}
