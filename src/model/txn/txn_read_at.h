/* txn_read_at.h - runs a read of the key-value model as of a time, also in a table that keeps no history.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Op:        READ_AT, a read. After its txn_header: read_ts (0: the newest), the opcode of the inner
 *            op, and that op's body. The inner op reads one key, or is KV_KEYS.
 * Answer:    the number is the time of the read. The rest is the key's version then (a varint; 0 if it was absent, and for
 *            KV_KEYS), and the inner op's result.
 * Errors:    VERDICT_TOO_OLD if the partition lacks the history, and the key may have changed since; for KV_KEYS, if any key has
 *            been deleted since. Without history KV_KEYS also lists keys that are newer, which a read of each reveals.
 * Threading: pure. */
#ifndef CAIRN_MODEL_TXN_READ_AT_H
#define CAIRN_MODEL_TXN_READ_AT_H

#include "model/txn/txn_op.h"

static inline void txn_read_at_put(hlc_t read_ts, uint16_t opcode, struct bytes body, struct buf *out)
{
    buf_put_varint(out, read_ts);
    buf_put_varint(out, opcode);
    buf_put_bytes(out, body);
}

#endif
