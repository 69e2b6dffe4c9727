/* common_prefix.h - how many bytes two keys share at their start.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BASE_COMMON_PREFIX_H
#define CAIRN_BASE_COMMON_PREFIX_H

#include "base/bytes.h"
#include "base/status.h"

static inline size_t bytes_common_prefix(struct bytes a, struct bytes b)
{
    size_t n = 0, most = MIN(a.n, b.n);
    while (n + 8 <= most && get_u64(a.p + n) == get_u64(b.p + n)) n += 8;
    while (n < most && a.p[n] == b.p[n]) n++;
    return n;
}

#endif
