/* txn_proof.h - what a leader tells so that a follower can answer a transaction's reads in its place.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a proof is two times of a leader: that of the last entry which it has applied, and the one at which it would read now.
 *             No entry is ever stamped between the two. data/txn/follower_reads.c has the argument.
 * Question:   TXN_OP_TIME with TXN_FLAG_PROOF. It waits until the partition's time has reached `above`, and for no intent. The number
 *             of its answer is that time, and the rest is a u8 of enum txn_proof_flags. The receipt has the applied time.
 * Use:        READ or SCAN with TXN_FLAG_PROOF, at LEVEL_SESSION. `above` is the proof's applied time, and the request's
 *             `after` is the time to read at, which is not later than the proof's. A leader ignores the flag.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_PROOF_H
#define CAIRN_MODEL_TXN_PROOF_H

#include "model/txn/txn_op.h"

enum txn_proof_flags {
    PROOF_HAS_RECORDS = 1 << 0, /* so a commit may have been acknowledged that is stamped above the proof's time */
    PROOF_SPANS_TABLE = 1 << 1, /* the partition is its table's only one */
};

struct txn_run;
enum status txn_op_proof(struct txn_run *run);
bool txn_asks_for_proof(const struct op *op);

/* The body of a READ or SCAN, cut around the time that it names. */
struct txn_read_parts {
    struct txn_header header;
    struct bytes options; /* an encoded txn_read_options */
    hlc_t read_ts;
    struct bytes rest;
};
/* False for another opcode, or a malformed body. The parts point into the body. */
bool txn_read_parts_get(uint16_t opcode, struct bytes body, struct txn_read_parts *out);
void txn_read_parts_put(const struct txn_read_parts *parts, struct buf *out);

#endif
