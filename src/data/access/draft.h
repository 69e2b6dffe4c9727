/* draft.h - the changes of the policy that a SQL transaction has made and not yet committed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    lets GRANT and REVOKE of roles and on databases roll back. The session sees the policy with its own changes, and
 *             others see them once its transaction has committed.
 * Ownership:  a data session owns its draft, which has copies of the changes.
 * Threading:  the session's shard. Calls marked "blocks" need its fiber.
 * Invariants: the policy is no part of a transaction, so the draft is applied after the commit. A transaction that fails never
 *             changes the policy. One whose node fails in between has changed only rows, and its client gets no success. */
#ifndef CAIRN_DATA_ACCESS_DRAFT_H
#define CAIRN_DATA_ACCESS_DRAFT_H

#include "data/access/access.h"

struct data_session;

/* What decides for this session. It is valid as long as the result of access_policy is. */
const struct access *session_access(const struct data_session *s);
uint64_t session_access_version(const struct data_session *s); /* changes whenever that policy does */

enum draft_kind {
    DRAFT_CHANGE, /* the session's principal must be allowed to make it */
    DRAFT_UPKEEP, /* it follows from a change that was allowed, and is not audited */
    DRAFT_AUDIT   /* it was made in SQL's catalog, and is only audited */
};

/* Adds all or none of these grants and revocations. Errors are those of access_change. */
enum status access_draft_add(struct data_session *s, enum draft_kind kind, const struct policy_change *changes,
                             size_t count, struct error *err);
size_t access_draft_mark(const struct data_session *s);
void access_draft_roll_back(struct data_session *s, size_t mark); /* 0 frees the draft */

/* Blocks until this shard has every change of the policy that was acknowledged so far. */
enum status access_catch_up(struct access *access, struct error *err);
/* Blocks. Before the commit: whether the changes still fit the newest policy. */
enum status access_draft_check(struct data_session *s, struct error *err);
/* Blocks. After the commit: applies and audits them. */
enum status access_draft_apply(struct data_session *s, struct error *err);

#endif
