/* project_pages.c - see project_pages.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/project_pages.h"

#include "base/mem.h"
#include "data/access/key_privacy.h"
#include "data/access/project.h"
#include "model/catalog/catalog_networks.h"
#include "node/admin/node_pages.h"

/* ---- /api/project ---- */

static bool is_down(const struct gate_map *map, uint64_t node_id)
{
    for (size_t i = 0; i < map->node_count; i++)
        if (map->nodes[i].node_id == node_id) return !map->nodes[i].up;
    return false;
}

void project_put_nodes(struct json *j, const struct shard *s)
{
    struct gate_map map;
    gate_map(s->gate, TABLE_CATALOG, &map);
    json_begin_array(j, "nodes");
    for (size_t i = 0; i < s->catalog->node_count; i++) {
        const struct catalog_node *node = &s->catalog->nodes[i];
        const char *network, *address;
        if (node->state == NODE_REMOVED) continue;
        json_begin_object(j, NULL);
        json_put_u64(j, "id", node->id);
        json_put_text(j, "address", catalog_client_address(s->catalog, node, ""));
        json_put_text(j, "state", is_down(&map, node->id) ? "down" : "up");
        json_put_bool(j, "self", node->id == s->node_id);
        json_begin_object(j, "networks");
        for (size_t at = 0; catalog_next_network(s->catalog, node->id, &at, &network, &address);)
            json_put_text(j, network, address);
        json_end_object(j);
        json_end_object(j);
    }
    json_end_array(j);
}

static const struct catalog_table *next_table(const struct shard *s, uint32_t project, size_t *at)
{
    while (project != PROJECT_DEFAULT && *at < s->catalog->table_count) {
        const struct catalog_table *table = &s->catalog->tables[(*at)++];
        if (definition_project(&table->is) == project && !catalog_table_is_dropped(table)) return table;
    }
    return NULL;
}

void project_put_tables(struct json *j, const struct shard *s, uint32_t project)
{
    static const unsigned options[] = {TABLE_OPTION_PARTITIONING, TABLE_OPTION_CONSISTENCY};
    const struct catalog_table *table;
    json_begin_array(j, "tables");
    for (size_t at = 0; (table = next_table(s, project, &at)) != NULL;) {
        json_begin_object(j, NULL);
        json_put_u64(j, "id", table->id);
        json_put_text(j, "name", table->is.name);
        for (size_t i = 0; i < ARRAY_COUNT(options); i++) {
            char value[80];
            definition_show(&table->is, options[i], value, sizeof value);
            json_put_text(j, definition_option(options[i]), value);
        }
        json_end_object(j);
    }
    json_end_array(j);
}

static void put_partitions(struct json *j, const struct shard *s, uint32_t project)
{
    const struct catalog_table *table;
    struct catalog_partition partition;
    json_begin_array(j, "partitions");
    for (size_t next = 0; (table = next_table(s, project, &next)) != NULL;) {
        for (struct catalog_at at = {0}; catalog_each_of(s->catalog, table->rows, &at, &partition);) {
            json_begin_object(j, NULL);
            json_put_u64(j, "id", partition.id);
            json_put_u64(j, "table", table->id);
            json_begin_array(j, "replicas");
            for (size_t i = 0; i < partition.count; i++)
                if (partition.replicas[i].roles != 0)
                    json_put_u64(j, NULL, store_addr_node(partition.replicas[i].store));
            json_end_array(j);
            json_end_object(j);
        }
    }
    json_end_array(j);
}

/* A login to the default project gets only the nodes, as /status.json has the rest. */
void project_page_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    const struct project *project = access_project(node_http_access(x));
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    project_put_nodes(&j, s);
    if (project != NULL) {
        json_put_text(&j, "project", project->name);
        project_put_tables(&j, s, project->id);
        put_partitions(&j, s, project->id);
    }
    accounts_answer(x, &j);
}

/* ---- /api/project/hot ---- */

struct hot_request {
    struct http_exchange *exchange;
    uint32_t project;
    bool shows_values;
};

static bool has_rows(const struct shard *s, uint32_t project, uint32_t rows)
{
    const struct catalog_table *table = catalog_table_of_rows(s->catalog, rows);
    return table != NULL && definition_project(&table->is) == project;
}

/* The totals are those of the partitions that are kept, so they tell nothing of other projects' load. */
static struct report_shard part_of_project(const struct shard *s, const struct report_shard *all, uint32_t project,
                                           struct arena *arena)
{
    struct report_shard own = {.loads = ARENA_ARRAY(arena, struct report_load, all->load_count + 1)};
    for (size_t i = 0; i < all->load_count; i++) {
        if (!has_rows(s, project, all->loads[i].table)) continue;
        own.loads[own.load_count++] = all->loads[i];
        own.rates.reads += all->loads[i].load.rates.reads;
        own.rates.writes += all->loads[i].load.rates.writes;
    }
    for (size_t writes = 0; writes < ARRAY_COUNT(own.hot); writes++) {
        own.hot[writes] = ARENA_ARRAY(arena, struct hot_rate, all->hot_count[writes] + 1);
        for (size_t i = 0; i < all->hot_count[writes]; i++)
            if (has_rows(s, project, all->hot[writes][i].key.table))
                own.hot[writes][own.hot_count[writes]++] = all->hot[writes][i];
    }
    return own;
}

static void answer_hot(const struct hot_request *request, struct shard *s, const struct node_report *all)
{
    struct arena arena = {0};
    struct buf body = {0};
    struct node_report own = {.shows_values = request->shows_values,
                              .shards = ARENA_ARRAY(&arena, struct report_shard, all->shard_count),
                              .shard_count = all->shard_count};
    for (uint16_t i = 0; i < all->shard_count; i++)
        own.shards[i] = part_of_project(s, &all->shards[i], request->project, &arena);
    page_hot(s, &own, &body);
    http_answer(request->exchange, 200, JSON_TYPE, buf_view(&body));
    buf_deinit(&body);
    arena_deinit(&arena);
}

static void on_report(void *ctx, struct shard *s, const struct node_report *report)
{
    struct hot_request *request = ctx;
    if (s->gate == NULL || s->catalog == NULL) answer_error(request->exchange, 503, "the node is stopping");
    else answer_hot(request, s, report);
    mem_free(request);
}

void project_hot_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct hot_request request = {x, r->principal.project, access_sees_values(node_http_access(x), r->principal)};
    node_report(s, REPORT_LOADS, on_report, mem_copy(&request, sizeof request));
}
