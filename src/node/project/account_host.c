/* account_host.c - see account_host.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/account_host.h"

#include "data/account.h"
#include "data/disk_use.h"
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

void shard_open_accounts(struct shard *s)
{
    accounts_open(
        s->data, s->index != 0 ? s->node->shards[0].data : NULL,
        (struct account_host){measure_disks, measure_projects, sizes_list, shard_compact, recorder_answer, s});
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
