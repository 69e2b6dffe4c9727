/* split.c - splits a table ahead of the keys that are about to be loaded.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "data/bulk/bulk.h"
#include "data/data_internal.h"
#include "model/catalog/catalog.h"

#define TRY_FOR_NS (10 * NS_PER_S)
#define PAUSE_NS   (50 * NS_PER_MS)

struct wanted_split {
    struct data *data;
    uint32_t table;
    struct point at;
};

/* False if there is nothing more to do. A partition splits at one point at a time, so another split may have to end first. */
static bool ask_for_split(const struct wanted_split *w)
{
    const struct catalog *catalog = gate_catalog(w->data->gate);
    const struct catalog_table *table = gate_table(w->data->gate, w->table);
    struct catalog_partition p;
    if (table == NULL || !catalog_may_split(catalog, table) || !catalog_partition_of(catalog, table->rows, &w->at, &p))
        return false;
    if (point_equal(&p.lo, &w->at) || point_equal(&p.split.at, &w->at)) return false;
    if (catalog_members_stay(&p)) return true;
    struct request request = {.kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_SPLIT};
    struct buf answer = {0};
    struct error err;
    catalog_op_split(&request.body, p.epoch, p.id, &w->at, false);
    enum status st = request_run(w->data, &request, &answer, &err);
    buf_deinit(&request.body);
    buf_deinit(&answer);
    return st == ST_OK;
}

static void split(void *ctx)
{
    struct wanted_split *w = ctx;
    struct data *d = w->data;
    uint64_t until_ns = env_now_ns(d->env) + TRY_FOR_NS;
    while (!d->stopping && env_now_ns(d->env) < until_ns && ask_for_split(w)) fiber_sleep(PAUSE_NS);
    mem_free(w);
}

void data_split_soon(struct data *d, uint32_t table, struct bytes key)
{
    struct wanted_split w = {d, table};
    place_of((struct partitioner){.kind = ORDERED}, key, &w.at);
    if (!d->stopping && key.n != 0) data_spawn(d, split, mem_copy(&w, sizeof w));
}
