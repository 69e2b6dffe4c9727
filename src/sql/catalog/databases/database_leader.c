/* database_leader.c - see database_leader.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/databases/database_leader.h"

#include "model/catalog/catalog.h"
#include "model/catalog/catalog_database.h"
#include "router/gate/gate_nodes.h"
#include "sql/catalog/databases/database_registry.h"

#define LOOKUP_NS (250 * NS_PER_MS) /* well within the time that a balancer gives its check */

static bool find_oid(struct data *data, const char *name, uint32_t *out)
{
    struct error ignored = {0};
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    data_set_deadline(session, LOOKUP_NS);
    enum status st = database_registry_find(session, name, out, &ignored);
    data_session_close(session);
    return st == ST_OK;
}

uint64_t database_leader_node(struct data *data, const char *name)
{
    struct gate *gate = data_gate(data);
    uint32_t oid;
    if (!find_oid(data, name, &oid)) return 0;
    const struct catalog *catalog = gate_catalog(gate);
    uint64_t leader = 0;
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++) {
        const struct catalog_table *table = &catalog->tables[i];
        if (definition_project(&table->is) != data_project(data) || !catalog_has_sql_rows(catalog, table) ||
            database_oid_of_table(table->is.name) != oid || catalog_table_is_dropped(table))
            continue;
        struct catalog_partition p;
        for (struct catalog_at at = {0}; catalog_each_of(catalog, table->rows, &at, &p);) {
            uint64_t node = store_addr_node(gate_leader_store(gate, p.id));
            if (node == 0 || (leader != 0 && node != leader)) return 0;
            leader = node;
        }
    }
    return leader != 0 && gate_node_answers(gate, leader) ? leader : 0;
}
