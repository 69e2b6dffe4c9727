/* txn_bundle.h - TXN_OP_BUNDLE: one request for the ops of several transactions that a leader can answer at once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the op is never logged. Each of its parts is a LOCK, LOCK_FREE, CONFIRM or RELEASE, and has the effect that it would
 *            have had alone. But no part waits, so none holds up another.
 * Body:      after the header, up to TXN_BUNDLE_PARTS_MAX parts: opcode u16, body lp.
 * Answer:    VERDICT_OK, and the result of each part, lp. An empty result means that the part has to be sent alone. It may have been
 *            granted some of its locks.
 * Threading: pure. */
#ifndef CAIRN_MODEL_TXN_TXN_BUNDLE_H
#define CAIRN_MODEL_TXN_TXN_BUNDLE_H

#include "model/txn/txn_op.h"

#define TXN_BUNDLE_PARTS_MAX 128u

static inline void txn_bundle_put(uint16_t opcode, struct bytes body, struct buf *out)
{
    buf_put_u16(out, opcode);
    buf_put_lp(out, body);
}

/* False if the part is malformed. */
static inline bool txn_bundle_get(struct reader *in, struct op *out)
{
    *out = (struct op){.semantics = OP_SEMANTICS, .flags = OP_READ, .opcode = reader_u16(in)};
    out->body = reader_lp(in);
    return !in->failed && (out->opcode == TXN_OP_LOCK || out->opcode == TXN_OP_LOCK_FREE ||
                           out->opcode == TXN_OP_CONFIRM || out->opcode == TXN_OP_RELEASE);
}

#endif
