/* kv_changes.h - which keys have changed since a time: what those are told who follow a table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   while a partition keeps history, each op leaves a row for every key that it has changed, under its time
 *            (history_view.c). These are the partition's changes, in their order; they go with the history (kv_clean.c).
 *            docs/internals/data-model.md says why they lie as they do.
 * Rows:      SPACE_CHANGE, at the point where the partition began that wrote them: changed u64 | number u32 (table/place.h);
 *            value: what u8, key… A split or merge leaves them where they are. So all changes of a table are those at all of its
 *            points, each at one; those of one key may lie at several, at or before its own. Who wants them all asks for intervals of
 *            points that together are the table, whatever partitions there are.
 * Ops:       CHANGES      prefix lp, how u8, from u64, count_max u32, bytes_max u32, only u8, first point, end point
 *            KEY_CHANGES  key lp, how u8, from u64, count_max u32, bytes_max u32    from the key's own history, which is where it is
 *            Both are reads, and answer an array:
 *              closed     all changes after `from` and up to here are in the answer, and there will never be others
 *              floor      0; or not all of them are there any more: this is the earliest `from` that is possible; -1: no history is kept
 *              more       1 if it ended early: the next ones are above `closed`
 *              changes    array of time, what, key in turn; what has one time comes together
 *            While there is nothing to tell, KV_CHANGES_WAIT answers nil: replica/await.c keeps such reads.
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_CHANGES_H
#define CAIRN_MODEL_KV_CHANGES_H

#include "model/op.h"

/* What a key is after a change, if it is there: its enum kv_type, a string's always KV_STRING. */
enum kv_change { KV_CHANGE_DELETED = 0, KV_CHANGE_SALTED = 254, KV_CHANGE_EXPIRED = 255 };
const char *kv_change_name(uint8_t what); /* as TYPE names it, "deleted", "salted", "expired" */

enum kv_changes_how {
    KV_CHANGES_NOW,
    KV_CHANGES_WAIT,
    KV_CHANGES_NONE, /* who asks has waited since his last look, and knows that there was none: only `closed` is told */
};

struct kv_changes {
    struct bytes text;             /* the key; or what the keys begin with */
    hlc_t from;                    /* changes above it */
    uint32_t count_max, bytes_max; /* an answer ends with the time that reaches one of them */
    uint8_t how;
    /* CHANGES */
    bool only; /* text is the whole key */
    struct point first, end;
};
void kv_build_changes(struct buf *body, const struct kv_changes *c);
void kv_build_key_changes(struct buf *body, const struct kv_changes *c);

/* For who keeps reads that wait. True: op is one of these, and *out_prefix what the keys begin with whose changes end the waiting. */
bool kv_changes_awaits(const struct op *op, struct bytes *out_prefix);
/* Makes such an op KV_CHANGES_NONE, in place. */
void kv_changes_none(struct op *op);

/* The rows of one op's changes. */
void kv_change_put(struct op_view *v, uint32_t number, uint8_t what, struct bytes key);
/* The key and time of a change's row; false: it is none. */
bool kv_change_row(const struct row_parts *p, struct bytes value, hlc_t *out_ts, uint8_t *out_what,
                   struct bytes *out_key);

#endif
