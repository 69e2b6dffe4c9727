/* account_host.c - see account_host.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/account_host.h"

#include "base/mem.h"
#include "data/account.h"
#include "data/disk_use.h"
#include "data/load_report.h"
#include "job/sizes.h"
#include "node/memory/node_memory.h"
#include "node/node_internal.h"
#include "node/record/recorder.h"
#include "node/shard_compact.h"
#include "replica/host/table_size.h"

/* ---- disks ---- */

struct disk_measuring {
    struct node *node;
    struct buf tables; /* of struct table_disk_use */
};

/* On a worker. A shard's stores do not change between their opening and the end of the node. */
static void measure_stores(void *ctx)
{
    struct disk_measuring *m = ctx;
    for (size_t t = 0; t < BUF_COUNT(m->tables, struct table_disk_use); t++) {
        struct table_disk_use *table = &BUF_ITEMS(m->tables, struct table_disk_use)[t];
        for (const struct shard *s = m->node->shards; s < m->node->shards + m->node->shard_count; s++)
            for (size_t i = 0; i < s->host_count; i++) {
                struct table_size size = host_table_size(s->hosts[i], table->rows);
                table->bytes += size.bytes;
                table->history_bytes += size.history_bytes;
            }
    }
}

static void measure_disks_in_fiber(void *shard)
{
    struct shard *s = shard;
    struct disk_measuring m = {s->node};
    if (s->catalog != NULL && s->node->opened == s->node->shard_count && node_enter(s->node)) {
        struct data_session *session = data_session_open(s->data, PRINCIPAL_NODE);
        struct error ignored;
        for (size_t i = 0; i < s->catalog->table_count; i++)
            if (s->catalog->tables[i].id != TABLE_CATALOG)
                buf_put(&m.tables, &(struct table_disk_use){s->catalog->tables[i].rows}, sizeof(struct table_disk_use));
        if (data_offload(session, measure_stores, &m, &ignored) != ST_OK) buf_clear(&m.tables);
        data_session_close(session);
        node_leave(s->node);
    }
    disk_use_note(s->data, &m.tables);
}

static void measure_disks(void *shard) { data_spawn(((struct shard *)shard)->data, measure_disks_in_fiber, shard); }

/* ---- projects ---- */

/* Shard 0 has the servers of all projects open anyway. */
static void measure_projects_here(struct shard *s, void *unused)
{
    if (!data_stopping(s->data)) data_spawn(s->data, sizes_measure_projects, s->data);
    node_leave(s->node);
}

static void measure_projects(void *shard)
{
    struct node *n = ((struct shard *)shard)->node;
    if (node_enter(n)) node_on_shard(n, 0, measure_projects_here, NULL);
}

/* ---- load ---- */

static void report_partition(void *ctx, struct replica *r)
{
    static const enum split_outlook outlooks[] = {
        [LOAD_CUT_AT] = SPLIT_HELPS, [LOAD_CUT_ONE_SLOT] = SPLIT_ONE_KEY, [LOAD_CUT_MOVING] = SPLIT_RISING_KEYS};
    const struct load_visitor *visitor = ctx;
    struct replica_load load;
    struct replica_info info;
    replica_load(r, &load);
    if (load_total(&load.rates) == 0) return;
    replica_info(r, &info);
    const struct point *place = load.cut.kind == LOAD_CUT_AT ? &load.cut.at : &load.cut.hot;
    visitor->load(visitor->ctx,
                  &(struct reported_load){info.table, info.partition_id, bytes_of(place->unit, place->n), 0,
                                          load.rates.reads, load.rates.writes, load_total(&load.rates),
                                          (unsigned)(load.rates.busy_ns / NS_PER_MS), outlooks[load.cut.kind]});
}

static void report_keys(struct shard *s, struct host *host, bool of_writes, const struct load_visitor *visitor)
{
    struct hot_rate *keys = mem_alloc(HOT_KEYS * sizeof *keys);
    size_t count = host_hot_keys(host, of_writes, keys);
    for (const struct hot_rate *hot = keys; hot < keys + count; hot++) {
        struct load_counts rates = {of_writes ? 0 : hot->per_s, of_writes ? hot->per_s : 0};
        struct reported_load load = {hot->key.table,
                                     .key = bytes_of(hot->key.key, MIN(hot->key.key_n, HOT_KEY_KEPT)),
                                     .key_hash = hot->key.hash | 1,
                                     rates.reads,
                                     rates.writes,
                                     load_total(&rates)};
        if (hot->per_s != 0 && catalog_route(s->catalog, hot->key.table, &hot->key.at, &load.partition, &(uint64_t){0}))
            visitor->load(visitor->ctx, &load);
    }
    mem_free(keys);
}

static void report_load(void *ctx, const struct load_visitor *visitor)
{
    struct shard *s = ctx;
    for (size_t i = 0; s->catalog != NULL && i < s->host_count; i++) {
        if (s->hosts[i] == NULL) continue;
        host_each_loaded(s->hosts[i], report_partition, (void *)visitor);
        report_keys(s, s->hosts[i], false, visitor);
        report_keys(s, s->hosts[i], true, visitor);
    }
    visitor->shard(visitor->ctx, s->busy_permille);
}

void shard_open_accounts(struct shard *s)
{
    accounts_open(s->data, s->index != 0 ? s->node->shards[0].data : NULL,
                  (struct account_host){measure_disks, measure_projects, sizes_list, shard_compact, recorder_answer,
                                        report_load, s});
}

/* ---- places ---- */

void shard_follow_places(struct shard *s)
{
    if (s->port == NULL) return;
    struct shard_places places = shard_places(s);
    size_t clients = node_memory_clients_max(s);
    accounts_set_places(s->data, places.clients, places.http);
    port_set_clients_max(s->port, clients != 0 ? clients + accounts_reserve(s->data) : 0);
}
