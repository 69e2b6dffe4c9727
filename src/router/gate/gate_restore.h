/* gate_restore.h - what an unfinished restore has closed, as this shard's catalog has it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the router refuses the ops of Redis on a closed table, and a session those of transactions (data/permit.c). A database or a
 *             bucket shares its tables with others, so it is refused by the layer that knows it. */
#ifndef CAIRN_ROUTER_GATE_RESTORE_H
#define CAIRN_ROUTER_GATE_RESTORE_H

#include "model/catalog/catalog_restore.h"

struct gate;

const struct restore_mark *gate_restore_mark(const struct gate *g); /* valid until the fiber next waits */
bool gate_table_is_closed(const struct gate *g, uint32_t table);

#endif
