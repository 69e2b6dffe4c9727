/* group_commit.h - small transactions that write several partitions share one commit. group_commit.c argues why that is right.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber, inside txn_commit. */
#ifndef CAIRN_DATA_TXN_GROUP_COMMIT_H
#define CAIRN_DATA_TXN_GROUP_COMMIT_H

#include "data/data_internal.h"

/* Commits the session's transaction together with others if it can, and otherwise by `alone`. */
enum status commit_in_group(struct data_session *s, enum status (*alone)(struct data_session *s, struct error *err),
                            struct error *err);

/* txn.c's. */
bool txn_range_has(const struct range_check *range, uint32_t table, struct bytes key);

/* ---- for the commit of a group's own transaction ---- */

/* In place of session_calls_run. It may end a PREPARE or CONFIRM early, as if that had timed out. */
void group_calls_run(struct group *g, struct call *calls, size_t count);
/* A point of the partition that all members write, and that should decide. NULL: they all need every partition. */
const struct txn_address *group_decider(const struct group *g);

#endif
