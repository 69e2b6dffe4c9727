/* weight.h - adds weights and counts, of which some have come from another task.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CONTINUOUS_STATE_WEIGHT_H
#define CAIRN_SQL_CONTINUOUS_STATE_WEIGHT_H

#include <stdint.h>

/* It wraps around, so that no message can cause a signed overflow. */
static inline int64_t weight_sum(int64_t a, int64_t b) { return (int64_t)((uint64_t)a + (uint64_t)b); }

#endif
