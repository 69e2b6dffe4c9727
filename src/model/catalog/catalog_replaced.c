/* catalog_replaced.c - see catalog_replaced.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_replaced.h"

#include <stdio.h>

/* Where the mark is, or NULL. */
static const char *mark_of(const char *address)
{
    const char *colon = strrchr(address, ':');
    return colon != NULL && colon[1] == '0' && colon[2] != 0 ? colon + 1 : NULL;
}

const struct catalog_node *catalog_member_at(const struct catalog *c, const char *address)
{
    for (const struct catalog_node *node = c->nodes; node < c->nodes + c->node_count; node++)
        if (node->state != NODE_REMOVED && strcmp(node->address, address) == 0) return node;
    return NULL;
}

const char *catalog_node_address(const struct catalog_node *node, char out[CATALOG_NAME_MAX + 1])
{
    const char *mark = mark_of(node->address);
    if (mark == NULL) return node->address;
    snprintf(out, CATALOG_NAME_MAX + 1, "%.*s%s", (int)(mark - node->address), node->address, mark + 1);
    return out;
}

bool catalog_node_is_replaced(const struct catalog *c, const struct catalog_node *node)
{
    char address[CATALOG_NAME_MAX + 1];
    return node != NULL && node->state != NODE_REMOVED && mark_of(node->address) != NULL &&
           catalog_member_at(c, catalog_node_address(node, address)) != NULL;
}

bool catalog_op_vacate(struct buf *out, const struct catalog_node *node)
{
    char address[CATALOG_NAME_MAX + 2];
    const char *colon = strrchr(node->address, ':');
    if (colon == NULL || strlen(node->address) == CATALOG_NAME_MAX) return false;
    snprintf(address, sizeof address, "%.*s:0%s", (int)(colon - node->address), node->address, colon + 1);
    struct lineage last = {.first = node->incarnation.boot, .count = 1, .ids = {node->incarnation.id}};
    catalog_op_join(out, node->uuid, address, node->stores, &last, &node->site);
    return true;
}
