/* txn_unwritten.h - a partition's rows as they will be once its committed pieces are written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a large commit is written piece by piece after its decision, which takes a time in proportion to its size. A read does not
 *             wait for that. It runs on this view, which takes the keys that have yet to be written from the stored pieces.
 * Limits:     the view has no history for those keys, so it leaves out the commits that are later than the read. Its counts of keys are
 *             those of the rows. A scan gives heads whose elements can be read only after a `get` of the head.
 * Ownership:  the base is borrowed for the view's life. The view writes nothing to it.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_UNWRITTEN_H
#define CAIRN_MODEL_TXN_UNWRITTEN_H

#include "model/op.h"

/* What a read does with a commit that is later than its time. */
enum later_commits {
    LATER_COMMITS_HIDDEN,
    LATER_COMMITS_CONFLICT, /* the view answers ST_CONFLICT for their keys: see TXN_FLAG_UNCERTAIN */
};

struct txn_unwritten;

/* `records` are those of intent_query.committed. A read of the newest rows has the time UINT64_MAX. NULL: it can use the base. */
struct txn_unwritten *txn_unwritten_new(struct op_view *base, struct bytes records, hlc_t read_ts,
                                        enum later_commits later);
struct op_view *txn_unwritten_view(struct txn_unwritten *u);
void txn_unwritten_free(struct txn_unwritten *u); /* NULL is fine */

#endif
