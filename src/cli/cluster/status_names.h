/* status_names.h - what the internal tables of SQL hold, for cairn status.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a node's status knows these tables only as "_sql.DATABASE" and "_sql.DATABASE.TABLE", by oids. SQL is asked for their
 *            names, as the user who runs the command.
 * Errors:    none. A table whose name SQL does not tell keeps its internal one. */
#ifndef CAIRN_CLI_CLUSTER_STATUS_NAMES_H
#define CAIRN_CLI_CLUSTER_STATUS_NAMES_H

#include <jansson.h>

/* Gives such tables of the status a member "title", as "database shop" or "shop.public.orders". An entry of its "growth" gets the
 * "object" that has the hot key, and the "advice" to form a table group if there is one. Blocks. */
void status_add_titles(const char *address, json_t *status);
const char *status_title(const json_t *status, const char *table_name); /* or else the name */

#endif
