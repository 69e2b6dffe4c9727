/* txn_written.h - asks a partition which keys of a range have been written since a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Op:        WRITTEN, a read, from cluster version 3. After its txn_header: read_ts, since, lo lp, hi lp, and the range that
 *            the leader is to watch from now on, lo lp, hi lp, which holds the first.
 * Answer:    the model only waits until nothing can commit in the range at or below read_ts, and leaves the rest of the answer
 *            empty. The leader fills it from its memory (replica/txn/recent_writes.h): the earliest `since` that it can answer
 *            for (a varint), and if this `since` is no earlier, keys (lp, to the end). An empty rest means that it cannot say.
 *            So does VERDICT_CONFLICT: a large commit has yet to write keys there, which reads see already (txn_unwritten.h).
 * Threading: pure. */
#ifndef CAIRN_MODEL_TXN_WRITTEN_H
#define CAIRN_MODEL_TXN_WRITTEN_H

#include "model/txn/txn_op.h"

/* An empty hi is the end of the table. */
struct txn_written {
    hlc_t read_ts, since;
    struct bytes lo, hi, watched_lo, watched_hi;
};
void txn_written_put(const struct txn_written *ask, struct buf *out);
bool txn_written_get(struct reader *in, struct txn_written *out);

struct txn_run;
enum status txn_op_written(struct txn_run *run);

#endif
