/* resp_branch.h - what keeps the clients of a suffixed branch away from the keys and the subscribers of its parent.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. */
#ifndef CAIRN_WIRE_RESP_RESP_BRANCH_H
#define CAIRN_WIRE_RESP_RESP_BRANCH_H

#include "model/catalog/catalog_vacated.h"
#include "wire/resp/resp_internal.h"

#define RESP_BRANCH_CANT_PUBLISH \
    "ERR not executed: a suffixed branch would publish to its parent's subscribers: use the branch of a project"

/* `name` is that of the table which SELECT would create. A copy is hidden while it is filled. */
static inline bool resp_number_awaits_branch(const struct resp_door *d, unsigned number, const char *name)
{
    const struct catalog *catalog = gate_catalog(d->gate);
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++) {
        const struct table_definition *is = &catalog->tables[i].is;
        if (definition_project(is) != d->project) continue;
        if (is->extra[TABLE_EXTRA_HIDDEN] != 0 && (is->database == number || strcmp(is->name, name) == 0)) return true;
    }
    return false;
}

/* Whether a branch has a table with this number or name, hidden or not. The number may be TABLE_NO_DATABASE. */
static inline bool resp_names_branch(const struct resp_door *d, unsigned number, const char *name)
{
    const struct catalog *catalog = gate_catalog(d->gate);
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++) {
        const struct table_definition *is = &catalog->tables[i].is;
        if (definition_project(is) != d->project) continue;
        bool has_number = number != TABLE_NO_DATABASE && is->database == number;
        if (is->extra[TABLE_EXTRA_BRANCH] != 0 && (has_number || strcmp(is->name, name) == 0)) return true;
    }
    return false;
}

/* A branch stands for a server of its own, and so do all the tables outside branches (0). FLUSHALL empties one such server. */
static inline bool resp_table_is_in_branch(const struct catalog_table *table, uint64_t branch)
{
    return table->is.extra[TABLE_EXTRA_BRANCH] == branch;
}

/* Whether the connection's branch was dropped or reset under it, or SELECT has made its table at a dropped branch's address. */
static inline bool resp_branch_is_gone(const struct resp_conn *c)
{
    const struct catalog_table *table = gate_table(c->door->gate, c->table);
    char name[8];
    if (c->branch != 0) return table == NULL;
    if (c->database == 0) return false;
    snprintf(name, sizeof name, "db%u", c->database);
    return (table == NULL || strcmp(table->is.name, name) == 0) &&
           catalog_number_is_vacated(gate_catalog(c->door->gate), c->door->project, c->database);
}

#endif
