/* descriptors.c - see descriptors.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/descriptors.h"

#include <limits.h>
#include <poll.h>
#include <sys/resource.h>

#include "base/status.h"

enum { PROBES_MAX = 128 }; /* in one call of poll */

static size_t stores_reserve, work_reserve;

/* Counts up to `wanted`. poll reports a number that is not in use as POLLNVAL. The kernel gives out the lowest numbers first, so
 * the count begins at the limit, and is short unless few are free. */
static size_t count_free(size_t wanted)
{
    struct rlimit limit;
    if (wanted == 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0) return wanted;
    size_t found = 0;
    for (int end = (int)MIN(limit.rlim_cur, (rlim_t)INT_MAX); end > 0 && found < wanted;) {
        struct pollfd probes[PROBES_MAX];
        int count = MIN(end, (int)PROBES_MAX);
        for (int i = 0; i < count; i++) probes[i] = (struct pollfd){.fd = --end};
        if (poll(probes, (nfds_t)count, 0) < 0) return wanted; /* nobody is refused on a guess */
        for (int i = 0; i < count; i++) found += probes[i].revents == POLLNVAL;
    }
    return MIN(found, wanted);
}

void descriptors_reserve(size_t for_stores, size_t for_work)
{
    stores_reserve = for_stores;
    work_reserve = for_work;
}

bool descriptors_allow(enum descriptor_use use)
{
    size_t wanted = stores_reserve + (use == DESCRIPTOR_CLIENT ? work_reserve : 0);
    return count_free(wanted) == wanted;
}

size_t descriptors_to_reclaim(void)
{
    size_t wanted = stores_reserve + work_reserve / 2;
    return wanted - count_free(wanted);
}
