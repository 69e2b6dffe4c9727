/* recovery.h - an operator who has a simulated cluster go on after a majority was lost, as cairn recover does.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_RECOVERY_H
#define CAIRN_SIM_RECOVERY_H

#include "node/recover/recover_plan.h"
#include "sim/cluster.h"

/* Asks every node over HTTP, plans, and has the plan carried out, while the world runs. The plan is the caller's to deinit in any case.
 * False: no copy of the catalog is left, or somebody refused; why says so. cut_short: once the catalog goes on. */
bool sim_recover(struct sim_cluster *c, bool cut_short, struct recover_plan *out, char *why, size_t why_size);
/* One page of a node, while the world runs. Returns the HTTP status; 0: no answer. */
int sim_get(struct sim_cluster *c, const char *address, const char *path, struct buf *out);

#endif
