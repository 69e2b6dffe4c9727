/* stored_draft.h - a draft as its transaction commits it, so that any node can apply it, exactly once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a draft has the number that follows the policy's drafts_ended. The write of the policy that applies it also raises that
 *             count, so a second attempt, however late, finds nothing to do.
 * Invariants: a project has at most one committed draft that has not ended. The caller sees to that: it keeps drafts in one row, and
 *             under that row's lock it ends the last one before it numbers the next.
 * Refusals:   a change outside any transaction may come between a draft's check and its end, and make it impossible. The draft then
 *             ends without effect, which its client and the log are told.
 * Threading:  one shard. */
#ifndef CAIRN_DATA_ACCESS_STORED_DRAFT_H
#define CAIRN_DATA_ACCESS_STORED_DRAFT_H

#include "data/access/draft.h"

struct drafted {
    struct policy_change change;
    enum draft_kind kind;
    uint64_t role_id, group_id; /* a role that is dropped meanwhile takes the change with it. 0: the draft creates it */
    const char *by;             /* for the audit log; or NULL */
    bool is_delegated;          /* only CREATEROLE allows it. Not stored */
};

/* `items` is of struct drafted. Errors are those of policy_apply. */
enum status drafted_apply(const struct buf *items, struct policy *policy, struct error *err);
void drafted_audit(const struct buf *items, uint32_t project, enum status outcome);

struct stored_draft {
    uint64_t origin;
    uint32_t number;
    uint16_t refused_before;
    struct buf items; /* their texts point into the stored bytes. The caller frees it, also if decoding fails */
};

void stored_draft_encode(const struct access *access, const struct buf *items, struct buf *out);
bool stored_draft_decode(struct bytes stored, struct stored_draft *out);
/* Blocks. After ST_OK the draft has ended, by this call or an earlier one; the call that ends it audits it. *out_refusal has ST_OK
 * if it is known to have been applied. */
enum status stored_draft_end(struct access *access, struct bytes stored, struct error *out_refusal, struct error *err);

#endif
