/* txn_clone.h - TXN_OP_CLONE: a bulk run whose rows are not in the log, as each replica reads them from another table on its store.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    copies ranges of keys as they were at a moment. docs/internals/branches.md says why all replicas get the same rows.
 *             In the ranges the partition has no key, and the source only strings that never expire.
 * Threading:  pure.
 *
 * The body, after struct txn_header, has the fields below in their order: five varints, and the ranges to the end. The answer's number
 * is the op's timestamp, which is the version of the rows. Its rest is the bytes that were counted (varint), and then the key at which
 * to go on, if it has ended early: at bytes_max, or at the partition's end. */
#ifndef CAIRN_MODEL_TXN_CLONE_H
#define CAIRN_MODEL_TXN_CLONE_H

#include "model/txn/txn_op.h"

#define CLONE_BYTES_MAX (128u << 20)

struct txn_clone {
    hlc_t not_after; /* the op is refused (VERDICT_ABORTED) if its timestamp is later */
    uint32_t source; /* catalog_table.rows */
    hlc_t moment;
    hlc_t settled; /* a replica of the source that has applied this time has all commits up to the moment */
    uint64_t bytes_max;
    struct bytes ranges; /* rising pairs of keys, each lp; an empty end is the table's. There may be none */
};
void txn_clone_put(const struct txn_clone *clone, struct buf *out);
bool txn_clone_of(const struct op *op, struct txn_clone *out); /* false: it is another op, or malformed */

#endif
