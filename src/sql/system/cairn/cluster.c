/* cluster.c - the schema cairn: the cluster's nodes, tables and partitions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/key_privacy.h"
#include "data/data.h"
#include "model/catalog/catalog_replaced.h"
#include "router/gate/gate.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/system/system_internal.h"

/* A session exists only on a node that has a catalog. */
static struct gate *gate_of(struct system_scan *scan) { return data_gate(data_of(system_data(scan))); }

static const char *or_null(const char *text) { return text[0] != '\0' ? text : NULL; }

bool cluster_nodes_rows(struct system_scan *scan)
{
    if (!project_refuse(scan->txn, "cairn.nodes", scan->context.error)) return false;
    const struct catalog *catalog = gate_catalog(gate_of(scan));
    for (size_t i = 0; i < catalog->node_count; i++) {
        const struct catalog_node *node = &catalog->nodes[i];
        row_begin(scan);
        row_int(scan, "id", (int64_t)node->id);
        row_text(scan, "address", catalog_node_address(node, arena_alloc(scan->context.arena, sizeof node->address)));
        row_text(scan, "membership",
                 node->state == NODE_UP         ? "member"
                 : node->state == NODE_DRAINING ? "draining"
                                                : "removed");
        row_text(scan, "zone", or_null(node->site.zone));
        row_text(scan, "region", or_null(node->site.region));
        row_int(scan, "is_local", node->id == gate_self(gate_of(scan)));
        row_end(scan);
    }
    return !scan->failed;
}

/* Those of the session's project, the internal ones too. */
static const struct catalog_table *each_table(struct system_scan *scan, size_t *at)
{
    const struct catalog *catalog = gate_catalog(gate_of(scan));
    while (*at < catalog->table_count) {
        const struct catalog_table *table = &catalog->tables[(*at)++];
        if (catalog_table_is_own(table) && definition_project(&table->is) == sql_txn_project(scan->txn)) return table;
    }
    return NULL;
}

bool cluster_tables_rows(struct system_scan *scan)
{
    const struct catalog_table *table;
    for (size_t at = 0; (table = each_table(scan, &at)) != NULL;) {
        row_begin(scan);
        row_int(scan, "id", table->id);
        row_text(scan, "name", table->is.name);
        row_int(scan, "internal", definition_is_internal(&table->is));
        row_int(scan, "partitions", (int64_t)catalog_count_of(gate_catalog(gate_of(scan)), table->rows));
        row_end(scan);
    }
    return !scan->failed;
}

bool cluster_hides_keys(struct system_scan *scan, uint32_t table_id)
{
    return access_keys_hold_values(gate_table(gate_of(scan), table_id)) && !system_sees_values(scan);
}

static void set_point(struct system_scan *scan, const char *column, uint32_t table_id, const struct point *point)
{
    char *text = arena_alloc(scan->context.arena, POINT_TEXT_MAX);
    point_show(point, text);
    bool hidden = point->slot == SLOT_ORDERED && point->n != 0 && cluster_hides_keys(scan, table_id);
    row_text(scan, column, hidden ? ACCESS_HIDDEN_KEY : text);
}

static void add_partition(struct system_scan *scan, const struct catalog_table *table,
                          const struct catalog_partition *partition)
{
    const struct gate_partition *known = gate_partition_of(gate_of(scan), table->id, &partition->lo);
    struct value *nodes = ARENA_ARRAY(scan->context.arena, struct value, partition->count);
    size_t count = 0;
    for (size_t i = 0; i < partition->count; i++)
        if (partition->replicas[i].roles != 0)
            nodes[count++] = value_int((int64_t)store_addr_node(partition->replicas[i].store));
    row_begin(scan);
    row_int(scan, "id", (int64_t)partition->id);
    row_text(scan, "table_name", table->is.name);
    set_point(scan, "range_start", table->id, &partition->lo);
    set_point(scan, "range_end", table->id, &partition->hi);
    if (known != NULL && known->leader_node != 0) row_int(scan, "leader", (int64_t)known->leader_node);
    row_array(scan, "replicas", nodes, count);
    row_end(scan);
}

bool cluster_partitions_rows(struct system_scan *scan)
{
    const struct catalog *catalog = gate_catalog(gate_of(scan));
    struct catalog_partition *partition = ARENA_NEW(scan->context.arena, struct catalog_partition);
    const struct catalog_table *table;
    for (size_t next = 0; (table = each_table(scan, &next)) != NULL;)
        for (struct catalog_at at = {0}; catalog_each_of(catalog, table->rows, &at, partition);)
            add_partition(scan, table, partition);
    return !scan->failed;
}

const char *cluster_table_name(struct system_scan *scan, uint32_t id)
{
    const struct catalog_table *table = gate_table(gate_of(scan), id);
    return table != NULL ? table->is.name : NULL;
}
