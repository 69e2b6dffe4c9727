/* txn_reclaim.h - the messages by which a new leader gets its partition's locks back from the coordinators.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    encodings. replica/txn/grace.c has the protocol.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_RECLAIM_H
#define CAIRN_MODEL_TXN_RECLAIM_H

#include "model/txn/txn_op.h"

/* The body of MESH_ROLL_CALL, which visits a node's shards in turn, and of MESH_ROLL_CALL_REPLY, which the last one sends. */
struct roll_call {
    uint64_t id; /* drawn by the leader; never 0 */
    uint64_t leader_store, partition_id;
    uint32_t rows; /* catalog_table.rows */
    struct point lo, hi;
    uint64_t heard_ns; /* the node's clock when it first heard this call, echoed by the leader; 0: it has not said */
    bool is_busy;      /* a transaction that began before then has yet to reclaim its locks */
};
void roll_call_put(const struct roll_call *call, struct buf *out);
bool roll_call_get(struct bytes body, struct roll_call *out);

/* The rest of the body of TXN_OP_RECLAIM. The first request has the serial 0 and no locks. The number of each answer is the serial
 * of the next slice, or 0 if the leader wants no more. VERDICT_ABORTED: the roll call or the serial is not the leader's. */
struct reclaim_slice {
    uint64_t roll_call_id, serial, node_id;
    bool is_last;
    struct bytes ranges, keys; /* each a series of packed_locks.h. The `last` of a range is its end, or empty */
};
#define RECLAIM_SLICE_KEYS 4096u
void reclaim_slice_put(const struct reclaim_slice *slice, struct buf *out);
bool reclaim_slice_get(struct reader in, struct reclaim_slice *out);

/* The rest of a VERDICT_BLOCKED whose request has waited for a grace period, a roster or the log, and for no open transaction. */
#define BLOCKED_BY_NO_RIVAL BYTES_LIT("no rival")

#endif
