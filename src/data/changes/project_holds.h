/* project_holds.h - finds the holds of one project in this node's catalog, which may lag. holds.c implements it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each project has its own names for holds. These functions, like those of holds.h, take and give such names, and not
 *             the stored ones. A project's holds are dropped when it is purged.
 * Threading:  the shard's loop. Nothing blocks. */
#ifndef CAIRN_DATA_CHANGES_PROJECT_HOLDS_H
#define CAIRN_DATA_CHANGES_PROJECT_HOLDS_H

#include "data/changes/holds.h"

bool data_next_hold(struct data *d, size_t *at, struct catalog_hold *out); /* *at starts at 0 */
bool data_find_hold(struct data *d, const char *name, struct catalog_hold *out);

#endif
