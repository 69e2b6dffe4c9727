/* resp_projects.h - the Redis front end of each project.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a project has a struct resp_door of its own on each shard that serves it, and so its own connections, channels, scripts,
 *             pauses and statistics. The default project's accepts all connections, and a login moves one to its project's for good.
 * Ownership:  the node keeps it in struct project_servers. It closes it with resp_door_close_all, and frees it when it is not busy and
 *             its struct data has no references. The default project's is freed last.
 * Threading:  the shard's loop. */
#ifndef CAIRN_WIRE_RESP_RESP_PROJECTS_H
#define CAIRN_WIRE_RESP_RESP_PROJECTS_H

#include "wire/resp/resp_door.h"

/* The calls of resp_door.h that tick, configure, drain, stop, evict or count then cover this one, when they are given `of_default`. */
struct resp_door *resp_door_new_project(struct resp_door *of_default, struct data *data);
/* `d` may be that of any project. NULL: as for data_of_project. */
struct resp_door *resp_door_of_project(struct resp_door *d, uint32_t project);

#endif
