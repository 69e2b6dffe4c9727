/* txn_promise.h - the messages of a promise, which stands in for the PREPARE of a piece that writes nothing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   encodings, from cluster version 7. replica/txn/promises.c has the argument.
 * CONFIRM:   with TXN_FLAG_PROMISE it validates its items and its guard, as a PREPARE does, but never waits for an intent. A lock must
 *            protect each key that it checks, unless an ITEM_GUARDED names the key. The rest of its answer is a txn_promise, or empty
 *            if the leader gives none.
 * RELEASE:   with TXN_FLAG_PROMISE it says that the outcome is known: `above` is the commit timestamp, or 0 after an abort.
 * Floor:     an integer may follow the answer of LOCK, LOCK_RANGE and LOCK_FREE. An earlier holder's COMMIT may still be on its way,
 *            to be stamped up to that time. So the client reads nothing at an earlier time from then on.
 * Threading: pure. */
#ifndef CAIRN_MODEL_TXN_TXN_PROMISE_H
#define CAIRN_MODEL_TXN_TXN_PROMISE_H

#include "base/hlc.h"
#include "model/result.h"

/* The checks hold at every timestamp above `from`, up to and including `until`. */
struct txn_promise {
    hlc_t from, until;
};

static inline void txn_promise_put(struct txn_promise promise, struct buf *out)
{
    buf_put_varint(out, promise.from);
    buf_put_varint(out, promise.until);
}

static inline bool txn_promise_get(struct bytes rest, struct txn_promise *out)
{
    struct reader in = reader_of(rest);
    out->from = reader_varint(&in);
    out->until = reader_varint(&in);
    return reader_done(&in) && out->from < out->until;
}

/* The floor that follows an answer; 0: none does. */
static inline hlc_t txn_floor_get(struct bytes result)
{
    struct reader in = reader_of(result);
    struct result answer, floor;
    bool has_floor = result_next(&in, &answer) && result_next(&in, &floor) && floor.tag == 'i';
    return has_floor ? (hlc_t)floor.number : 0;
}

/* The rest of VERDICT_BLOCKED, for a change of guarded keys that has to wait for promises. */
#define BLOCKED_BY_PROMISES BYTES_LIT("promises")

#endif
