/* one_commit.h - the scenario of one COMMIT across models. It counts the orders that were committed.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_SCENARIO_ONE_COMMIT_H
#define CAIRN_SIM_SCENARIO_ONE_COMMIT_H

#include "sim/scenario/scenario.h"

scenario_fn one_commit_under_faults;

#endif
