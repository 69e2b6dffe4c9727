/* txn_await.h - asks a partition whether it has news for a reader.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Op:        AWAIT, a read. After its txn_header comes an enum await_subject (u8), and then the reader's
 *            position:
 *              subject   rest of the body                           there is news if
 *              KEYS      to the end: key lp, since                  a key has changed after its time
 *              FEED      the end (a point), after, lo lp, hi lp     the change feed has a later key that begins with lo
 *              VERSIONS  wanted, then as the op VERSIONS            that op would give a row, or no transaction keeps it any
 *                                                                   longer from being closed up to `wanted` (0: no such time)
 *              ROWS      lo lp, hi lp, sum                          the versions of the keys in a range, which all begin with lo,
 *                                                                   have another sum (modulo 2^64), or are very many
 * Answer:    VERDICT_OK with news, and VERDICT_BLOCKED without. As a REQUEST_AWAIT, the leader keeps it while it is blocked, for
 *            the request's time. VERDICT_MOVED: the partition does not have all that it names.
 *            VERSIONS: the number is the partition's time.
 *            FEED: unless the number is 0, all commits of the range up to that time are applied, and the rest lists their keys (lp).
 * Quiet:     from cluster version 7, the subject QUIET asks the store that answers about other partitions too, and never waits. To
 *            the end of the body come spans: a partition's id, two points, and a time. The rest of the answer has a time for each span.
 *            Unless that is 0, the store leads that partition, which has all of the span, no transaction records, and no entry after
 *            the span's time and up to this one (replica/serve/quiet_partitions.c).
 * Pieces:    from cluster version 7, the subject PIECES has a time (0: the present), lo lp and hi lp, and never waits. The answer is
 *            VERDICT_BLOCKED while a large commit that began by then has yet to write a key of the range. Its number is that time.
 * Threading: pure. */
#ifndef CAIRN_MODEL_TXN_AWAIT_H
#define CAIRN_MODEL_TXN_AWAIT_H

#include "model/txn/txn_op.h"

enum await_subject { AWAIT_NOTHING, AWAIT_KEYS, AWAIT_FEED, AWAIT_VERSIONS, AWAIT_ROWS, AWAIT_QUIET, AWAIT_PIECES };

#define TXN_AWAIT_MS        4000u /* how long a reader of one partition waits */
#define TXN_AWAIT_KEYS_MAX  256u  /* that an op names, or that an answer lists */

#define TXN_QUIET_SPANS_MAX 256u

/* Calls `each` with the prefixes of the keys whose writes may be news. For AWAIT_VERSIONS any entry may be. Returns AWAIT_NOTHING for
 * another op. */
enum await_subject txn_await_prefixes(const struct op *op, void (*each)(void *ctx, struct bytes prefix), void *ctx);
hlc_t txn_await_feed_position(const struct op *op); /* `after` of an AWAIT_FEED; UINT64_MAX for any other op */

struct txn_run;
enum status txn_op_await(struct txn_run *run);

#endif
