/* tier_test_util.h - lets a test do less in the quick tier than in the full one (tests/README.md).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BASE_TIER_TEST_UTIL_H
#define CAIRN_BASE_TIER_TEST_UTIL_H

#include <stdint.h>
#include <stdlib.h>

static inline uint64_t by_tier(uint64_t quick, uint64_t full)
{
    return getenv("CAIRN_TEST_QUICK") != NULL ? quick : full;
}

#endif
