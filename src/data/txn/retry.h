/* retry.h - how often, and after what pause, a transaction or a statement is tried again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the caller decides whether its failure is worth another attempt, and undoes the failed one.
 * Threading: the session's fiber. */
#ifndef CAIRN_DATA_TXN_RETRY_H
#define CAIRN_DATA_TXN_RETRY_H

#include "data/data.h"

enum retry_cause {
    RETRY_NEVER,
    RETRY_STALE,    /* what was cached has been refreshed, so the next attempt begins at once */
    RETRY_CONFLICT, /* it begins after a random pause that grows, so that rivals fall out of step */
};

struct retry {
    unsigned attempts_max; /* 0: only the deadline counts */
    uint64_t deadline_ns;  /* of the monotonic clock; 0: none */
    unsigned failures;
};

/* Returns true, after the pause, if there is to be another attempt. If the pause is cut short, *out_status says why;
 * otherwise it is ST_OK. */
bool retry_again(struct data_session *s, struct retry *retry, enum retry_cause cause, enum status *out_status,
                 struct error *err);

#endif
