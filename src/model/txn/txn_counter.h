/* txn_counter.h - TXN_OP_DRAW: takes values from a counter that its leader keeps in memory.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the op is a read, and is never logged. The model reads the counter's key, and answers VERDICT_BLOCKED with its
 *             txn_value. The leader then replaces that answer (replica/txn/counters.h).
 * Body:       after the header: key lp, action u8, amount u64, step u64, state u64.
 * Answer:     VERDICT_OK: the number is when it was read; the rest is the sum u64 and the state u64 afterwards.
 *             VERDICT_REFUSED: the leader can't keep this counter now. Add to the key instead, which also names any error.
 *             VERDICT_CONFLICT: the counter is paused, and nothing was drawn.
 * Pauses:     a transaction pauses a counter by locking its pause key. That stops only a DRAW_ADD whose state is DRAW_UNLESS_PAUSED.
 *             Nodes of 0.4.0 neither send nor heed that state.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_COUNTER_H
#define CAIRN_MODEL_TXN_COUNTER_H

#include "base/bytes.h"

enum draw_action {
    DRAW_LOOK,      /* changes nothing */
    DRAW_ADD,       /* adds `amount`. The leader reserves further multiples of `step`, which has the same sign */
    DRAW_GIVE_BACK, /* sets the sum back to `amount`, if the counter is still in this `state` */
    DRAW_SETTLE,    /* answers once the key has the exact sum; while others draw, that need not happen */
    DRAW_ACTIONS
};

enum { DRAW_UNLESS_PAUSED = 1 };

/* No key lies between the two, so they are in one partition. It is only locked, and never written. */
static inline void txn_pause_key_put(struct bytes counter, struct buf *out)
{
    buf_put_bytes(out, counter);
    buf_put_u8(out, 0);
}

struct txn_draw {
    struct bytes key;
    enum draw_action action;
    int64_t amount, step;
    uint64_t state;
};

static inline void txn_draw_put(const struct txn_draw *draw, struct buf *out)
{
    buf_put_lp(out, draw->key);
    buf_put_u8(out, (uint8_t)draw->action);
    buf_put_u64(out, (uint64_t)draw->amount);
    buf_put_u64(out, (uint64_t)draw->step);
    buf_put_u64(out, draw->state);
}

static inline bool txn_draw_get(struct reader *in, struct txn_draw *out)
{
    out->key = reader_lp(in);
    uint8_t action = reader_u8(in);
    out->action = action < DRAW_ACTIONS ? (enum draw_action)action : DRAW_LOOK;
    out->amount = (int64_t)reader_u64(in);
    out->step = (int64_t)reader_u64(in);
    out->state = reader_u64(in);
    bool has_one_sign = out->amount != 0 && out->step != 0 && (out->amount < 0) == (out->step < 0);
    return reader_done(in) && action < DRAW_ACTIONS && (action != DRAW_ADD || has_one_sign);
}

#endif
