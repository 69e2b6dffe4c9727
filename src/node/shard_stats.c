/* shard_stats.c - the counters that each shard tells the others.
 * SPDX-License-Identifier: Apache-2.0
 *
 * They go by way of shard 0, which passes on one shared copy of all: messages and memory grow with the number of shards, not with its
 * square. */
#include <stdio.h>

#include "base/mem.h"
#include "model/catalog/catalog_family.h"
#include "model/catalog/catalog_stores.h"
#include "node/alert/alert.h"
#include "node/project/served.h"
#include "replica/repair/catch_up.h"
#include "sql/catalog/txn/engine.h"
#include "sql/files/column_cache.h"
#include "sql/session/background/idle_segments.h"
#include "sql/session/session.h"
#include "sql/storage/segments/segment_store.h"

static void add_host_stats(struct shard_stats *t, struct host *h)
{
    struct host_stats x;
    host_stats(h, &x);
    uint64_t *sum = (uint64_t *)(void *)&t->hosts.replicas;
    const uint64_t *add = (const uint64_t *)(const void *)&x.replicas;
    _Static_assert(offsetof(struct host_stats, leftovers) + 8 == sizeof(struct host_stats),
                   "counters are last and all u64");
    for (size_t i = 0; i < (sizeof x - offsetof(struct host_stats, replicas)) / 8; i++) sum[i] += add[i];
    t->hosts.log.bytes += x.log.bytes;
    t->hosts.log.segments += x.log.segments;
    t->hosts.log.batches += x.log.batches;
    t->hosts.log.synced_bytes += x.log.synced_bytes;
    t->hosts.log.sync_ns_total += x.log.sync_ns_total;
    t->hosts.log.records_damaged += x.log.records_damaged;
    t->hosts.log.batches_torn += x.log.batches_torn;
    t->hosts.engine.memory_bytes += x.engine.memory_bytes;
    t->hosts.engine.disk_bytes += x.engine.disk_bytes;
    t->hosts.engine.flushes += x.engine.flushes;
    t->hosts.rows.bytes += x.rows.bytes;
    t->hosts.rows.hits += x.rows.hits;
    t->hosts.rows.misses += x.rows.misses;
}

struct stats_news {
    uint16_t from;
    struct shard_stats stats;
};

/* The first copy here that can't serve because its log is damaged, for /health. */
static void add_lost(struct shard_stats *t, const struct replica_info *info)
{
    if (info->lost_text == NULL || t->lost++ != 0) return;
    snprintf(t->lost_text, sizeof t->lost_text, "partition %llu: %s; %s", (unsigned long long)info->partition_id,
             info->lost_text,
             info->others ? "other replicas of its table have the keys: cairn recover has one take its place"
             : info->lost ? "there is no other replica. Put the file back as it was, or accept the loss (--accept-loss)"
                          : "it waits for the other replicas");
}

static void add_condition(struct shard_stats *t, struct host *h, size_t store)
{
    struct host_condition is = host_condition(h);
    t->clock_ahead_ms = MAX(t->clock_ahead_ms, is.ahead_ms);
    t->engine_damaged = t->engine_damaged || is.damage != NULL || is.repairing;
    if (is.damage != NULL)
        snprintf(t->store_trouble, sizeof t->store_trouble,
                 "the engine of store %zu is damaged. It is repaired once other replicas have all its rows; if there "
                 "are none, restore a checkpoint (%.200s)",
                 store, is.damage);
    else if (is.disk_full)
        snprintf(t->store_trouble, sizeof t->store_trouble,
                 "the disk of store %zu is full: what is in flight would leave less free space than --disk-reserve",
                 store);
}

static struct node_stats *copy_heard(const struct node *n, unsigned refs)
{
    struct node_stats *all = mem_alloc(sizeof *all + n->shard_count * sizeof *n->heard);
    all->refs = refs;
    memcpy(all->shards, n->heard, n->shard_count * sizeof *n->heard);
    return all;
}

/* Takes a reference over, and gives up the one before. */
static void set_stats(struct shard *s, void *all)
{
    if (s->stats != NULL && --s->stats->refs == 0) mem_free(s->stats);
    s->stats = all;
}

void shard_stats_init(struct shard *s)
{
    struct node *n = s->node;
    if (s->index == 0) {
        n->heard = mem_zalloc(n->shard_count * sizeof *n->heard);
        s->stats = copy_heard(n, 1);
    } else {
        s->stats = n->shards[0].stats;
        s->stats->refs++;
    }
}

void shard_stats_deinit(struct shard *s)
{
    set_stats(s, NULL);
    if (s->index == 0) mem_free(s->node->heard);
}

static void tell_threads(const struct node *n)
{
    unsigned permilles[IDENTITY_STORES_MAX];
    uint16_t count = (uint16_t)MIN(n->shard_count, n->identity.stores);
    for (uint16_t i = 0; i < count; i++) permilles[i] = n->heard[i].busy_permille;
    control_threads_use(n->control, permilles, count);
}

/* Shard 0. All are passed on with each shard_count-th report, whoever has sent these: a shard that is stuck holds up no other's. */
static void hear_stats(struct shard *s, void *arg)
{
    struct node *n = s->node;
    struct stats_news *news = arg;
    n->heard[news->from] = news->stats;
    mem_free(news);
    if (++n->heard_count == n->shard_count) {
        struct node_stats *all = copy_heard(n, n->shard_count);
        n->heard_count = 0;
        for (uint16_t i = 1; i < n->shard_count; i++) node_on_shard(n, i, set_stats, all);
        set_stats(s, all);
    }
    if (n->control == NULL) return;
    bool stalls = false;
    for (uint16_t i = 0; i < n->shard_count; i++) stalls = stalls || n->heard[i].disk_stalls;
    control_disk_stalls(n->control, stalls);
    tell_threads(n);
    uint64_t available = disk_available(&n->disk, n->disk.free_bytes), kept = disk_full_below(&n->disk);
    /* The planner needs the room only for moves between stores, and for branches. */
    bool needs_room = n->identity.stores > 1;
    for (size_t i = 0; !needs_room && s->catalog != NULL && i < s->catalog->table_count; i++)
        needs_room = catalog_is_branch(&s->catalog->tables[i]);
    if (needs_room) control_disk_room(n->control, available - MIN(available, kept));
}

void shard_count_keys(void *shard)
{
    struct shard *s = shard;
    uint64_t keys[TABLE_DATABASES] = {0}, expires[TABLE_DATABASES] = {0};
    for (size_t i = 0; s->catalog != NULL && i < s->catalog->table_count; i++) {
        const struct catalog_table *table = &s->catalog->tables[i];
        struct catalog_partition p;
        if (table->is.database == TABLE_NO_DATABASE || definition_project(&table->is) != PROJECT_DEFAULT) continue;
        for (struct catalog_at at = {0}; catalog_each_of(s->catalog, table->rows, &at, &p);) {
            struct replica *r = shard_replica(s, p.id);
            struct replica_info info;
            if (r == NULL || !replica_leads(r)) continue;
            replica_info(r, &info);
            keys[table->is.database] += (uint64_t)info.counters.keys;
            expires[table->is.database] += (uint64_t)info.counters.expires;
        }
    }
    for (size_t i = 0; i < TABLE_DATABASES; i++) {
        s->databases[i].keys = keys[i];
        s->databases[i].expires = expires[i];
    }
}

static uint64_t count_keys_of_table(void *shard, const struct catalog_table *table)
{
    struct shard *s = shard;
    struct catalog_partition p;
    uint64_t keys = 0;
    for (struct catalog_at at = {0}; s->catalog != NULL && catalog_each_of(s->catalog, table->rows, &at, &p);) {
        struct replica *r = shard_replica(s, p.id);
        struct replica_info info;
        if (r == NULL) continue;
        replica_info(r, &info);
        keys += (uint64_t)MAX(info.counters.keys, 0);
    }
    return keys;
}

static bool table_is_catching_up(void *shard, const struct catalog_table *table)
{
    struct shard *s = shard;
    struct catalog_partition p;
    for (struct catalog_at at = {0}; s->catalog != NULL && catalog_each_of(s->catalog, table->rows, &at, &p);) {
        const struct catalog_replica *m = catalog_replica_on_node(&p, gate_self(s->gate));
        if (m == NULL || m->roles == 0 || store_addr_store(m->store) % s->node->shard_count != s->index) continue;
        const struct replica *r = shard_replica(s, p.id);
        if (r == NULL || replica_is_catching_up(r)) return true;
    }
    return false;
}

struct large_database {
    uint32_t project, oid;
};

static void hear_of_database(struct shard *s, void *arg)
{
    struct large_database *database = arg;
    struct data *data = !s->node->stopping && s->sql != NULL ? data_of_project(s->data, database->project) : NULL;
    if (data != NULL) idle_segments_add(data_servers(data)->sql, database->oid);
    mem_free(database);
}

static void report_database(void *shard, uint32_t project, uint32_t oid)
{
    struct large_database database = {project, oid};
    node_on_shard(((struct shard *)shard)->node, 0, hear_of_database, mem_copy(&database, sizeof database));
}

static void add_sql_stats(struct shard *s, struct sql_stats *sum)
{
    for (struct link *k = list_first(&s->projects); k != NULL; k = list_next(&s->projects, k))
        sql_engine_stats(data_servers(CONTAINER_OF(k, struct served_project, link)->data)->sql, sum);
}

void shard_read_stats(struct shard *s, struct shard_stats *out)
{
    *out = (struct shard_stats){0};
    gate_stats(s->gate, &out->gate);
    out->has_files = blob_service_report(s->blobs, &out->files);
    resp_door_stats(s->resp, &out->resp);
    data_stats(s->data, &out->data);
    if (s->sql != NULL) add_sql_stats(s, &out->sql);
    if (s->index == 0) out->column_cache_bytes = column_cache_bytes(s->node->column_cache);
    if (s->index == 0) out->column_files_bytes = segment_files_bytes(s->node->segment_files);
    out->latencies = *latencies_of_thread();
    out->failed_logins = access_failed_logins(s->access);
    out->oldest_transaction_ns = data_oldest_transaction_ns(s->data, &out->oldest_transaction_project,
                                                            &out->oldest_transaction_process_id);
    out->alert_visits = s->alert_visits;
    if (s->index == 0) alerts_count(s->node, out->alerts);
    port_stats(s->port, &out->port);
    budget_stats(budget_share(s->node->budget, s->index), &out->budget);
    out->mistaken_for = mesh_mistaken_for(s->mesh);
    out->clients = resp_door_clients(s->resp);
    for (size_t k = 0; k < s->host_count; k++) {
        add_host_stats(out, s->hosts[k]);
        add_condition(out, s->hosts[k], s->index + k * s->node->shard_count);
        out->disk_stalls = out->disk_stalls || host_liveness(s->hosts[k])->disk_stalled;
    }
    out->keys = out->hosts.keys;
    out->expires = out->hosts.expires;
}

void shard_tell_stats(struct shard *s)
{
    if (s->sql != NULL && s->opened && !s->node->stopping)
        idle_segments_tick(s->sql, &(struct idle_segments_node){&s->node->disk, count_keys_of_table,
                                                                table_is_catching_up, report_database, s});
    struct stats_news news = {.from = s->index};
    shard_read_stats(s, &news.stats);
    news.stats.busy_permille = s->busy_permille;
    alerts_inspect_replicas(s, &news.stats);
    for (size_t k = 0; news.stats.hosts.damaged != 0 && k < s->host_count; k++) {
        struct replica *r;
        for (size_t i = 0; host_each_replica(s->hosts[k], &i, &r);) {
            struct replica_info info;
            replica_info(r, &info);
            add_lost(&news.stats, &info);
        }
    }
    shard_count_keys(s);
    if (s->index == 0) hear_stats(s, mem_copy(&news, sizeof news));
    else node_on_shard(s->node, 0, hear_stats, mem_copy(&news, sizeof news));
}
