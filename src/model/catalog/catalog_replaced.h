/* catalog_replaced.h - members whose address has gone to a new node with an empty disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   CATALOG_JOIN refuses an address that a member has. So before an empty node joins at such an address, the member
 *            vacates it: a CATALOG_REJOIN in the member's name puts a zero before the port, as in "db1:07000". The member is
 *            *replaced* while its address is vacated and another member has the original.
 * Races:     that op carries the member's last known start. If the member has started again, the op is refused as an older
 *            incarnation's. If it starts later, because its disk was only not mounted, its own CATALOG_REJOIN restores the
 *            address. So the mark never outlives the start that it was made for.
 * Versions:  both ops exist from cluster version 2 on. A binary that does not know the mark sees a member that is down.
 * Threading: pure. */
#ifndef CAIRN_MODEL_CATALOG_REPLACED_H
#define CAIRN_MODEL_CATALOG_REPLACED_H

#include "model/catalog/catalog.h"

const struct catalog_node *catalog_member_at(const struct catalog *c, const char *address); /* NULL: none */
bool catalog_node_is_replaced(const struct catalog *c, const struct catalog_node *node);
/* The node's address without the mark, for people. */
const char *catalog_node_address(const struct catalog_node *node, char out[CATALOG_NAME_MAX + 1]);
/* A body of CATALOG_REJOIN. Returns false if the address has no room for the mark. */
bool catalog_op_vacate(struct buf *out, const struct catalog_node *node);

#endif
