/* txn_sorted.h - validates and writes the pieces of a large commit by ranges instead of key by key.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    see docs/internals/transactions.md, "Sorted pieces".
 * Flag:       a PREPARE may have TXN_FLAG_SORTED if the table is ordered, has only strings (model/view/history_blocks.h), and the
 *             writes are left out of the change feed. An ERASE_HISTORY with that flag, and nothing after its header, unpacks the
 *             block at the mark of a split.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_SORTED_H
#define CAIRN_MODEL_TXN_SORTED_H

#include "model/txn/txn_directory.h"

struct txn_run;
/* Appends the items of a piece that can be validated only by their heads. If the history can't be read, the status says why, and the
 * keys that it would have vouched for are among them. */
enum status txn_sorted_items_to_read(struct txn_run *run, struct bytes items, struct buf *out);
/* Writes the first items of a piece, a bounded amount, and leaves the others in *items. `flags` are the record's. */
enum status txn_sorted_apply(struct txn_run *run, struct txn_record *record, struct bytes *items, hlc_t commit_ts);

/* Any other record has its piece stored again if a RESOLVE leaves some of it. */
static inline bool txn_sorted_takes_steps(const struct txn_record *record)
{
    return record->flags & TXN_FLAG_SORTED && record->flags & TXN_FLAG_MAPPED;
}
/* The items that the record's next RESOLVE is given, of those that are left of a piece. It parts no items of one key. */
struct bytes txn_sorted_next_step(const struct txn_record *record, struct bytes rest);

#endif
