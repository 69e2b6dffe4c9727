/* host_configure.c - changes the limits of a store while it runs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/host/host_configure.h"

#include "replica/host/host_internal.h"

void host_configure(struct host *h, const struct host_limits *limits)
{
    struct replica *r;
    h->limits.split_bytes = limits->split_bytes;
    if (h->limits.scrub_ns == limits->scrub_ns) return;
    h->limits.scrub_ns = limits->scrub_ns;
    /* Each replica draws its next time anew, as a new one does. The old time may lie weeks ahead. */
    for (size_t at = 0; !h->closing && host_each_replica(h, &at, &r);) {
        r->scrub.at_ns = 0;
        r->scrub.round_bits = 0;
        due_update(r, host_now(h));
    }
}
