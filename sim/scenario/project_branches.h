/* project_branches.h - the scenario of branches of a whole project. It counts the branches that it has checked.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_SCENARIO_PROJECT_BRANCHES_H
#define CAIRN_SIM_SCENARIO_PROJECT_BRANCHES_H

#include "sim/scenario/scenario.h"

scenario_fn project_branches_under_faults;

#endif
