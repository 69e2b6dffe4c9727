/* measures.c - see measures.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/record/measures.h"

#include "data/access/key_privacy.h"
#include "sql/system/cairn/key_owners.h"

enum { PARTITION_PER_S_MIN = 1, KEY_PER_S_MIN = 2, KEYS_MAX = 4 }; /* the last of a shard's reads, and of its writes */

void measure_node(const struct shard *s, struct node_counts *counts, uint64_t free_bytes, struct record_row row,
                  struct record_table *out)
{
    struct env_process_stats process;
    env_process_stats(s->node->env, &process);
    struct record_figures now = {{[FIGURE_ELAPSED_US] = env_now_ns(s->node->env) / NS_PER_US,
                                  [FIGURE_CPU_US] = (process.cpu_user_ns + process.cpu_system_ns) / NS_PER_US}};
    for (uint16_t i = 0; i < s->node->shard_count; i++) {
        const struct shard_stats *stats = &s->stats->shards[i];
        now.of[FIGURE_READS] += stats->gate.reads + stats->gate.reads_here;
        now.of[FIGURE_WRITES] += stats->gate.writes;
        now.of[FIGURE_SYNCS] += stats->hosts.log.batches;
        now.of[FIGURE_SYNC_NS] += stats->hosts.log.sync_ns_total;
        for (int protocol = 0; protocol < PROTOCOL_COUNT; protocol++) /* HTTP is mostly the console itself */
            for (size_t k = 0; protocol != PROTOCOL_HTTP && k <= LATENCY_BOUNDS; k++)
                now.of[FIGURE_BUCKETS + k] += stats->latencies.buckets[protocol][k];
    }
    struct record_figures grown;
    for (size_t i = 0; i < RECORD_FIGURES; i++) grown.of[i] = now.of[i] - MIN(counts->since_start.of[i], now.of[i]);
    grown.of[FIGURE_RESIDENT_BYTES] = process.resident_bytes;
    grown.of[FIGURE_FREE_BYTES] = free_bytes;
    counts->since_start = now;
    if (out != NULL) record_table_add_figures(out, row, &grown);
}

struct loads {
    const struct shard *shard;
    uint64_t now_ms, span_ms;
    struct map partition_counts; /* by table */
    struct record_table *out;
};

static uint64_t count_partitions(struct loads *loads, uint32_t rows)
{
    uintptr_t count = (uintptr_t)map_get(&loads->partition_counts, rows);
    struct catalog_partition partition;
    if (count != 0) return count;
    for (struct catalog_at at = {0}; catalog_each_of(loads->shard->catalog, rows, &at, &partition);) count++;
    if (count != 0) map_set(&loads->partition_counts, rows, (void *)count);
    return count;
}

static void add_load(struct loads *loads, uint32_t rows, uint64_t partition, const struct hot_key *key, uint64_t per_s)
{
    const struct catalog_table *table = catalog_table_of_rows(loads->shard->catalog, rows);
    if (table == NULL || table->id == TABLE_CATALOG || partition == 0) return;
    struct record_row row = {RECORD_LOAD,
                             definition_project(&table->is),
                             .partition = partition,
                             .object = bytes_str(table->is.name),
                             .first_ms = loads->now_ms - loads->span_ms,
                             .last_ms = loads->now_ms};
    if (key != NULL) {
        row.key_hash = access_disguise_hash(loads->shard->access, key->hash);
        row.prefix = key_owner_prefix(table->is.name, bytes_of(key->key, MIN(key->key_n, HOT_KEY_KEPT)));
    }
    record_table_add_figures(
        loads->out, row,
        &(struct record_figures){
            {[FIGURE_PARTITIONS] = count_partitions(loads, rows), [FIGURE_COUNT] = per_s * loads->span_ms / 1000}});
}

/* Most statements read a key of their database's definitions, which no user could mend. */
static bool is_definition(const struct catalog *catalog, const struct hot_key *key)
{
    const struct catalog_table *table = catalog_table_of_rows(catalog, key->table);
    return table != NULL && key_is_of_definitions(table->is.name, bytes_of(key->key, MIN(key->key_n, HOT_KEY_KEPT)));
}

static void add_keys(struct loads *loads, const struct hot_rate *keys, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        size_t busier = 0;
        uint64_t partition = 0, epoch;
        for (size_t k = 0; k < count; k++)
            busier += keys[k].per_s > keys[i].per_s || (keys[k].per_s == keys[i].per_s && k < i);
        if (keys[i].per_s < KEY_PER_S_MIN || busier >= KEYS_MAX || is_definition(loads->shard->catalog, &keys[i].key))
            continue;
        catalog_route(loads->shard->catalog, keys[i].key.table, &keys[i].key.at, &partition, &epoch);
        add_load(loads, keys[i].key.table, partition, &keys[i].key, keys[i].per_s);
    }
}

void measure_loads(const struct shard *s, const struct node_report *report, uint64_t span_ms, struct record_table *out)
{
    struct loads loads = {s, env_wall_ms(s->node->env) / span_ms * span_ms, span_ms, .out = out};
    for (uint16_t i = 0; s->catalog != NULL && i < report->shard_count; i++) {
        const struct report_shard *shard = &report->shards[i];
        for (const struct report_load *p = shard->loads; p < shard->loads + shard->load_count; p++)
            if (p->load.rates.reads + p->load.rates.writes >= PARTITION_PER_S_MIN)
                add_load(&loads, p->table, p->partition_id, NULL, p->load.rates.reads + p->load.rates.writes);
        for (int writes = 0; writes < 2; writes++) add_keys(&loads, shard->hot[writes], shard->hot_count[writes]);
    }
    map_deinit(&loads.partition_counts);
}
