/* branches.h - scenarios of branches. Each counts the branches that it has compared with their parent's past.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_SCENARIO_BRANCHES_H
#define CAIRN_SIM_SCENARIO_BRANCHES_H

#include "sim/scenario/scenario.h"

enum { BRANCH_KILLS = 6 };

/* Branches are created, written, reset and dropped under all faults. */
scenario_fn branches_under_faults;
/* The coordinator of the parent's writes is killed just before a branch is made, BRANCH_KILLS times. No random faults. */
scenario_fn branches_with_dead_coordinators;
/* One replica loses its source, or its power, in the middle of a clone. No random faults. */
scenario_fn branches_with_failed_clones;

#endif
