/* kv_patched.h - long strings whose head has a patch, so that a small change to a large value writes only a small row.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the pieces of a *patched* string hold an earlier value, its *base*, and its head has the patch (base/patch.h) that
 *             makes the value of it. docs/internals/data-model.md explains the design. A commit's ITEM_PATCH makes one, from
 *             cluster version 5, and so does the write of a wide tuple (base/tuple.h). It is a KV_LONG of any length, and kv_read reads it
 *             as any other.
 * Invariants: 1. A base is never changed, and has all its pieces. So a head alone decides the value, whether it is the current one or
 *                a history row, and the base may be read from any view that still has that head.
 *             2. A patched string has no expiry and no seal, so the front of its head can be decoded. An op of the key-value model
 *                that may change it gets it stored whole first (kv_open).
 * Errors:     ST_CORRUPT if the patch or the base is damaged; otherwise the view's.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_KV_PATCHED_H
#define CAIRN_MODEL_KV_PATCHED_H

#include "model/kv/kv_internal.h"

/* As kv_each_part, given a whole head. Its text must not be borrowed from the view. */
enum status kv_patched_each_part(struct op_view *view, const struct point *at, const struct kv_head *head,
                                 uint64_t offset, uint64_t n, bool (*each)(void *ctx, const uint8_t *p, uint64_t n),
                                 void *ctx);
enum status kv_patched_read(struct op_view *view, const struct point *at, const struct kv_head *head, uint64_t offset,
                            uint64_t n, uint8_t *out);

/* Gives the string the value that the patch makes of its present one. The patch is well formed, and for a base of that length. The
 * key was opened by kv_open_stored_whole. It may make one incarnation. With `splits_tuples`, a wide tuple becomes or stays split. */
enum status kv_apply_patch(struct kv_run *run, struct kv_key *k, struct bytes patch, bool splits_tuples);

/* Stores a wide tuple with its long fields as the base, under a new incarnation. */
void kv_set_wide_tuple(struct kv_run *run, struct kv_key *k, struct bytes value, uint64_t incarnation);
/* Replaces the head of a string by one that lacks the long fields outside the set, and that serves only for reading. Its text then lies
 * in `space`. False if it has left the head as it was. */
bool kv_project_head(struct kv_head *head, struct bytes fields, struct buf *space);

/* Stores a patched string as an ordinary one, and takes none of the op's incarnations. k->head.text is not valid afterwards. */
enum status kv_store_unpatched(struct kv_run *run, struct kv_key *k);

#endif
