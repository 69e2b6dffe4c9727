/* timers.h - tells an operator which of its keys to look at again once a watermark has passed a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a timer is a row of the operator's state: the tag (1 byte), the time, and a name that the operator chooses. Times are
 *            rounded up, so that a busy key has few timers.
 * Threading: the session's fiber.
 * Errors:    false, with the error in flow->state.err. */
#ifndef CAIRN_SQL_CONTINUOUS_OPERATORS_TIMERS_H
#define CAIRN_SQL_CONTINUOUS_OPERATORS_TIMERS_H

#include "sql/continuous/operators/dataflow_internal.h"

struct timers {
    struct flow_operator *op;
    uint8_t tag;                  /* no other key of the operator begins with it */
    int64_t lifetime_us;          /* about how long rows are kept; timers are late by up to half of it */
    size_t before_key, after_key; /* so many bytes of a name are not the key by which the operator's rows are routed */
    struct buf key;
};

/* The time must not be below that of an earlier timers_fire. */
bool timers_set(struct timers *timers, int64_t time_us, struct bytes name);

/* Deletes the timers that are before `until_us`, or very many of them, and calls `fire` with their names, which may repeat from
 * call to call. *position belongs to the checkpoint, and is 0 at first. All tasks call it, and each gets its own keys. */
bool timers_fire(struct timers *timers, uint64_t *position, int64_t until_us,
                 bool (*fire)(void *ctx, const struct bytes *names, size_t count), void *ctx);

static inline int64_t timers_fired_until(uint64_t position) { return (int64_t)(position ^ UINT64_C(1) << 63); }

static inline int64_t time_plus(int64_t time_us, int64_t amount_us)
{
    int64_t sum;
    return !__builtin_add_overflow(time_us, amount_us, &sum) ? sum : amount_us > 0 ? INT64_MAX : INT64_MIN;
}

#endif
