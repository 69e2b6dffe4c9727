/* project_holds.h - finds the holds of one project in this node's catalog, which may lag. holds.c implements it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each project has its own names for holds. These functions, like those of holds.h, take and give such names, and not
 *             the stored ones. A project's holds are dropped when it is purged.
 * Threading:  the shard's loop. Only a function that takes a session blocks. */
#ifndef CAIRN_DATA_CHANGES_PROJECT_HOLDS_H
#define CAIRN_DATA_CHANGES_PROJECT_HOLDS_H

#include "data/changes/holds.h"

bool data_next_hold(struct data *d, size_t *at, struct catalog_hold *out); /* *at starts at 0 */
bool data_find_hold(struct data *d, const char *name, struct catalog_hold *out);
/* Blocks. A window follows the clock in steps; this brings those on a table up to date, whichever project they belong to. */
void data_advance_windows(struct data *d, uint32_t table);

/* ---- for the node, when one project fills its disk: with the default project's data and sessions, on the shard that keeps holds ---- */

/* Blocks. The project's own holds give way in the order in which all do to a full disk. `refused_ns` is for how long its writes have been
 * refused. */
void data_restrict_holds(struct data_session *s, uint32_t project, uint64_t keeps_from_ms, uint64_t refused_ns);
/* Whether the other holds, dropped tables and dropped projects stay although the disk is short of space, or full. */
void data_spare_neighbours(struct data *d, bool when_short, bool when_full);
void data_note_given_way(struct data *d); /* for data_holds_given_way */

#endif
