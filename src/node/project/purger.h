/* purger.h - removes the projects that have expired, with all their data.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber on one shard of each node. The node that leads the default table's first partition does the work. */
#ifndef CAIRN_NODE_PROJECT_PURGER_H
#define CAIRN_NODE_PROJECT_PURGER_H

struct data;

void project_purger_start(struct data *of_default);
/* For the builder of a branch, on any shard; it blocks. If many projects wait for their purge, it purges a few. So builders can't outrun the
 * one purger until the cluster has no room for projects or tables. */
void project_purger_relieve(struct data *of_default);

#endif
