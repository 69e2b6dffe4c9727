/* cluster_regions.c - the views cairn.regions and cairn.homes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/survival.h"
#include "data/data.h"
#include "router/gate/gate.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/system_internal.h"

/* It borrows this node's catalog, so nothing may block while it is used. */
static struct outlook *take_outlook(struct system_scan *scan)
{
    struct gate *gate = data_gate(data_of(system_data(scan)));
    struct outlook *outlook = ARENA_NEW(scan->context.arena, struct outlook);
    struct gate_map map;
    survival_init(outlook, gate_catalog(gate));
    gate_map(gate, TABLE_CATALOG, &map);
    for (size_t i = 0; i < map.node_count; i++)
        outlook->is_down[MIN(map.nodes[i].node_id, CATALOG_NODES_MAX)] = !map.nodes[i].up;
    return outlook;
}

bool cluster_regions_rows(struct system_scan *scan)
{
    const struct outlook *outlook = take_outlook(scan);
    for (unsigned i = 0; i < outlook->regions.count; i++) {
        row_begin(scan);
        row_text(scan, "region", outlook->regions.at[i].name);
        row_int(scan, "zones", outlook->regions.at[i].zones);
        row_int(scan, "nodes", outlook->regions.at[i].nodes);
        row_int(scan, "nodes_up", survival_nodes_up(outlook, i));
        row_end(scan);
    }
    return !scan->failed;
}

struct listing {
    struct system_scan *scan;
    struct database_entry *databases;
    size_t database_count;
};

static const char *database_of(const struct listing *listing, const struct catalog_table *table)
{
    for (size_t i = 0; definition_is_internal(&table->is) && i < listing->database_count; i++) {
        struct database_table_name name;
        size_t length = strlen(database_table_name(&name, listing->databases[i].oid));
        if (strncmp(table->is.name + 1, name.text, length) == 0 && strchr(".", table->is.name[1 + length]) != NULL)
            return listing->databases[i].name;
    }
    return NULL;
}

static void add_goal(void *ctx, const struct goal *goal)
{
    const struct listing *listing = ctx;
    struct system_scan *scan = listing->scan;
    struct arena *arena = scan->context.arena;
    if (definition_project(&goal->table->is) != sql_txn_project(scan->txn)) return;
    row_begin(scan);
    row_text(scan, "table_name", arena_strdup(arena, goal->table->is.name));
    row_text(scan, "database", database_of(listing, goal->table));
    row_int(scan, "some_keys", goal->of_ranges);
    row_text(scan, "home", goal->home.region[0] != 0 ? arena_strdup(arena, goal->home.region) : NULL);
    row_text(scan, "survive", goal->home.survive != SURVIVE_UNSET ? home_show(&goal->home, HOME_FIELD_SURVIVE) : NULL);
    row_int(scan, "every_region", home_in_every_region(&goal->home));
    row_text(scan, "state", goal_state_name(goal->state));
    row_text(scan, "reason", goal->reason != NULL ? arena_strdup(arena, goal->reason) : NULL);
    row_end(scan);
}

bool cluster_homes_rows(struct system_scan *scan)
{
    struct listing listing = {.scan = scan};
    if (!database_list(scan->txn, scan->context.arena, &listing.databases, &listing.database_count,
                       scan->context.error))
        return false;
    survival_each_goal(take_outlook(scan), add_goal, &listing);
    return !scan->failed;
}
