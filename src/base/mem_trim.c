/* mem_trim.c - see mem_trim.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem_trim.h"

#include <malloc.h>
#include <stdint.h>

#define ALL_ARENAS "4096" /* jemalloc's MALLCTL_ARENAS_ALL */

/* jemalloc's. It is NULL in the programs that are linked without it: unit tests, and builds with a sanitizer. */
int mallctl(const char *name, void *out, size_t *out_size, void *in, size_t in_size) __attribute__((weak));

/* SIZE_MAX: this jemalloc keeps no statistics. */
static size_t kept_bytes(void)
{
    uint64_t epoch = 1; /* writing it refreshes the statistics */
    size_t pages, page_bytes, size = sizeof pages;
    if (mallctl("epoch", NULL, NULL, &epoch, sizeof epoch) != 0 ||
        mallctl("stats.arenas." ALL_ARENAS ".pdirty", &pages, &size, NULL, 0) != 0 ||
        mallctl("arenas.page", &page_bytes, &size, NULL, 0) != 0)
        return SIZE_MAX;
    return pages * page_bytes;
}

void mem_trim(size_t kept_bytes_max)
{
    if (mallctl == NULL) malloc_trim(0);
    else if (kept_bytes() > kept_bytes_max) mallctl("arena." ALL_ARENAS ".purge", NULL, NULL, NULL, 0);
}

void mem_trim_thread(void)
{
    if (mallctl != NULL) mallctl("thread.tcache.flush", NULL, NULL, NULL, 0);
}
