/* caches.h - Redis clients that cache what they read, under all faults.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_SCENARIO_CACHES_H
#define CAIRN_SIM_SCENARIO_CACHES_H

#include "sim/scenario/scenario.h"

scenario_fn caches_under_faults;

#endif
