/* txn_patched.h - what transactions do with patched strings (model/kv/types/kv_patched.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    validates and applies ITEM_PATCH, and gives scans and exports whole values. No answer of a scan or an export has a patch.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_PATCHED_H
#define CAIRN_MODEL_TXN_PATCHED_H

#include "model/txn/txn_internal.h"

/* ---- commits. The patch is well formed ---- */

/* The key has the item's version. Refuses the op if the patch does not fit the value. */
enum status txn_patch_validate(struct txn_run *run, const struct txn_item *item);
enum status txn_patch_apply(struct kv_run *kv, const struct txn_item *item, bool splits_tuples);

/* ---- scans ----
 *
 * A scan's callback may not read other rows, and a new iterator for each base would cost more than the base. So a scan leaves a
 * *gap* in its answer for each patched value, and fills them all in the end. Zero is a list without gaps. */
struct value_gaps {
    struct buf gaps, patches;
};
/* Appends the value's length to run->rest, and room for its bytes. */
void value_gaps_add(struct value_gaps *g, struct txn_run *run, const struct point *at, const struct kv_head *head);
/* The answer has been cut to its first `bytes`. */
void value_gaps_cut(struct value_gaps *g, size_t bytes);
enum status value_gaps_fill(const struct value_gaps *g, struct txn_run *run);
void value_gaps_deinit(struct value_gaps *g);

/* ---- exports ---- */

/* Makes the next key record (txn_transfer.h) of a patched string, as it would be if the value had been written whole. `resume` names the
 * piece at which to go on, or is empty at first. Afterwards it names the next piece. If there is none it is empty, and only then
 * is there a head. `head->text` is not the view's. */
enum status txn_patched_record(struct op_view *view, const struct point *at, const struct kv_head *head,
                               struct buf *resume, struct buf *out_head, struct buf *out_elements);

#endif
