/* split.c - splits a table ahead of the keys that are about to be loaded.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/bulk/bulk.h"
#include "data/bulk/split_internal.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_database.h"
#include "replica/load/demand.h"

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

/* ---- the boundaries of a load ----
 *
 * A database's partition is not merged while it receives runs. A load may send none for minutes, while it sorts or waits for its
 * client, so it also sends empty ones. Their deadline has passed, so they change nothing. If the loading node dies, they just end. */

struct load_boundaries {
    struct data *data;
    struct txn_address start;
    struct env_timer timer;
};

static bool is_database(struct data *d, uint32_t table)
{
    return catalog_is_database(gate_catalog(d->gate), gate_table(d->gate, table));
}

struct load_bounds load_bounds_of(struct data *d, uint32_t table)
{
    const struct data_options *o = &d->shard->options;
    return is_database(d, table) ? (struct load_bounds){o->database_split_keys, o->database_split_bytes}
                                 : (struct load_bounds){o->split_keys, o->split_bytes};
}

static void send_empty_run(struct env_timer *timer)
{
    struct load_boundaries *boundaries = CONTAINER_OF(timer, struct load_boundaries, timer);
    struct call call;
    if (boundaries->data->stopping || MUTATION("load_falls_silent")) return;
    call_init(&call, &boundaries->start, TXN_OP_RUN, (struct txn_header){.owner = 1});
    call.request.op_flags |= OP_BACKGROUND;
    buf_put_varint(&call.request.body, 0); /* the deadline */
    buf_put_varint(&call.request.body, 0); /* the size of its rows */
    call_send(boundaries->data, &call);
    env_timer_start(timer, DEMAND_LOAD_NS / 3);
}

struct load_boundaries *load_boundaries_ask(struct data *d, const struct table_ref *table, struct bytes start,
                                            struct bytes end)
{
    data_split_soon(d, table->id, start);
    data_split_soon(d, table->id, end);
    if (start.n == 0 || !d->shard->options.databases_merge_soon || !is_database(d, table->id)) return NULL;
    struct point at = table_point(table, start);
    struct load_boundaries *boundaries = mem_alloc(sizeof *boundaries);
    *boundaries = (struct load_boundaries){d, table_address(table, &at)};
    env_timer_init(data_loop(d), &boundaries->timer, send_empty_run);
    env_timer_start(&boundaries->timer, 0);
    return boundaries;
}

void load_boundaries_release(struct load_boundaries *boundaries)
{
    if (boundaries != NULL) env_timer_stop(&boundaries->timer);
    mem_free(boundaries);
}
