/* draft.h - the changes of the policy that a SQL transaction has made and not yet committed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    lets changes of roles, and grants on databases, roll back. The session sees the policy with its own changes, and
 *             others see them once its transaction has committed.
 * Ownership:  a data session owns its draft, which has copies of the changes.
 * Threading:  the session's shard. Calls marked "blocks" need its fiber.
 * Invariants: the policy is no part of a transaction, so the draft is applied after the commit. A transaction that fails never
 *             changes the policy. One that has stored its draft (stored_draft.h) does so even if its node fails in between. */
#ifndef CAIRN_DATA_ACCESS_DRAFT_H
#define CAIRN_DATA_ACCESS_DRAFT_H

#include "data/access/access.h"

struct data_session;

/* What decides for this session. It is valid as long as the result of access_policy is. */
const struct access *session_access(const struct data_session *s);
uint64_t session_access_version(const struct data_session *s); /* changes whenever that policy does */
/* Opens the internal tables to a session that works for `s`, as data_authorize has to `s`, perhaps by its draft. */
void session_share_authorization(const struct data_session *s, struct data_session *helper);

/* These numbers are stored. */
enum draft_kind {
    DRAFT_CHANGE, /* the session's principal must be allowed to make it */
    DRAFT_UPKEEP, /* it follows from a change that was allowed, and is not audited */
    DRAFT_AUDIT   /* it was made in SQL's catalog, and is only audited */
};

/* Adds all or none of these changes. Errors are those of access_change. It blocks only if one creates or drops a role. */
enum status access_draft_add(struct data_session *s, enum draft_kind kind, const struct policy_change *changes,
                             size_t count, struct error *err);
size_t access_draft_mark(const struct data_session *s);
void access_draft_roll_back(struct data_session *s, size_t mark); /* 0 frees the draft */

/* Blocks until this shard has every change of the policy that was acknowledged so far. */
enum status access_catch_up(struct access *access, struct error *err);
/* Blocks. Before the commit: whether the changes still fit the newest policy. */
enum status access_draft_check(struct data_session *s, struct error *err);
bool access_draft_changes_policy(const struct data_session *s);
bool access_draft_creates_role(const struct data_session *s);
/* Right after that check, under the lock of stored_draft.h: the value that the transaction must store. The draft owns it. */
struct bytes access_draft_store(struct data_session *s);
struct bytes access_draft_stored(const struct data_session *s); /* that value; empty if there is none */
/* Blocks. After the commit: applies and audits them. */
enum status access_draft_apply(struct data_session *s, struct error *err);

#endif
