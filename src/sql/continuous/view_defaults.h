/* view_defaults.h - what a continuous view does about lagging and lost input unless its options say otherwise.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CONTINUOUS_VIEW_DEFAULTS_H
#define CAIRN_SQL_CONTINUOUS_VIEW_DEFAULTS_H

#include "base/cluster_version.h"

enum { FEATURE_VIEW_WARNINGS = CLUSTER_VERSION_7 }; /* a view stores that on_lost_input or when_stopped is warn */

enum { IDLE_TIMEOUT_DEFAULT_US = 60 * 1000 * 1000 };

#endif
