/* fiber_work.h - what the current fiber has done since it began, so that a request's share is a difference.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: any thread. Outside a fiber, the counts are the thread's. */
#ifndef CAIRN_ENV_FIBER_WORK_H
#define CAIRN_ENV_FIBER_WORK_H

#include <stdint.h>

struct fiber_work {
    uint64_t rows_read;     /* by scans of tables */
    uint64_t spilled_bytes; /* to temporary files */
};
struct fiber_work *fiber_work(void);

#endif
