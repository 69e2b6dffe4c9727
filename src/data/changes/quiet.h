/* quiet.h - asks each store once which of its partitions have nothing new, so that a reader need not ask each of them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors:    none. A partition that is not known to be quiet has to be read, and that read reports what is wrong.
 * Rights:    it checks none.
 * Threading: a fiber. */
#ifndef CAIRN_DATA_CHANGES_QUIET_H
#define CAIRN_DATA_CHANGES_QUIET_H

#include "data/data_internal.h"

struct quiet_span {
    struct table_ref table;
    struct point lo, hi; /* within one partition */
    hlc_t since;
    /* The answer, or 0. The partition has applied nothing after `since`, and all that it applies from now on commits above this. */
    hlc_t until;
};

/* The leaders' clocks first pass `above`. `calls` (struct call) are the caller's own, and run in the same round trip. */
void quiet_ask(struct data_session *s, struct quiet_span *spans, size_t count, hlc_t above, struct buf *calls);

#endif
