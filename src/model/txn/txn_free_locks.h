/* txn_free_locks.h - TXN_OP_LOCK_FREE: locks the first of some keys that nobody else holds. For SKIP LOCKED.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the leader answers from its memory (replica/txn/free_locks.h).
 * Body:       after the header, as varints: node_id, mode, wanted, read_ts, snapshot, passes. Then the keys, each lp, in the order
 *             in which they are wanted.
 * Answer:     VERDICT_OK. The number says how many keys it has looked at. The rest: lp, the indexes of those that it has locked, as
 *             varints. Then, to the end, the result of a TXN_OP_LOCK of these, or nothing if that would have to wait.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_FREE_LOCKS_H
#define CAIRN_MODEL_TXN_FREE_LOCKS_H

#include "model/txn/txn_op.h"

#define FREE_LOCKS_KEYS_MAX 1024u

/* Which keys are passed over. */
enum free_locks_passes {
    PASSES_LOCKED,
    PASSES_NONE,    /* it looks no further than the first one that is locked */
    PASSES_DELETED, /* those that are locked, or were deleted since the snapshot */
    PASSES_CHANGED, /* the same, and those that were written since */
};

struct free_locks {
    uint64_t node_id;
    enum lock_mode mode;
    uint64_t wanted;
    hlc_t read_ts;  /* as in TXN_OP_LOCK */
    hlc_t snapshot; /* at which all the keys exist */
    enum free_locks_passes passes;
};

static inline void free_locks_put(const struct free_locks *ask, struct buf *out)
{
    buf_put_varint(out, ask->node_id);
    buf_put_varint(out, ask->mode);
    buf_put_varint(out, ask->wanted);
    buf_put_varint(out, ask->read_ts);
    buf_put_varint(out, ask->snapshot);
    buf_put_varint(out, ask->passes);
}

static inline bool free_locks_get(struct reader *in, struct free_locks *out)
{
    out->node_id = reader_varint(in);
    uint64_t mode = reader_varint(in);
    out->wanted = reader_varint(in);
    out->read_ts = reader_varint(in);
    out->snapshot = reader_varint(in);
    uint64_t passes = reader_varint(in);
    if (in->failed || mode == LOCK_NONE || mode > LOCK_EXCLUSIVE || passes > PASSES_CHANGED) return false;
    out->mode = (enum lock_mode)mode;
    out->passes = (enum free_locks_passes)passes;
    return out->wanted != 0;
}

#endif
