/* mem_reuse.h - keeps a few large blocks for the next allocation, while files are being moved.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the pages of a large block go back to the system when it is freed (mem.c). A chunk of a file passes through several
 *             such blocks, and their page faults cost more than all the copying. On request, mem_free keeps some blocks instead.
 * Bounds:     MEM_REUSE_BLOCKS blocks of at most MEM_REUSE_BLOCK_BYTES in the whole process.
 * Threading:  any thread; only one calls mem_reuse_tick. */
#ifndef CAIRN_BASE_MEM_REUSE_H
#define CAIRN_BASE_MEM_REUSE_H

#include <stddef.h>

#define MEM_REUSE_BLOCKS      4u
#define MEM_REUSE_BLOCK_BYTES ((size_t)8 << 20)

/* Blocks are kept from now on, until a whole period between two ticks has passed without this call. */
void mem_reuse_request(void);
void mem_reuse_tick(void);

#endif
