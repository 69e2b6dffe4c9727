/* mem_trim.h - returns freed memory to the system now, which the allocator would do within some seconds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: any thread. It takes milliseconds, so call it on a worker. */
#ifndef CAIRN_BASE_MEM_TRIM_H
#define CAIRN_BASE_MEM_TRIM_H

#include <stddef.h>

/* Does nothing if the allocator is known to keep no more than that: pages that were returned cost faults when they are used again. */
void mem_trim(size_t kept_bytes_max);
/* Gives up the blocks that the allocator keeps for the calling thread alone. */
void mem_trim_thread(void);

#endif
