/* older_statements.h - what a leader does for the statements of nodes that run release 0.4.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Those take no lock on a table before they read. Their requests name the ranges that they will write, and the time of their first read.
 * The leader stops one that meets a locked range, or that has read before such a lock ended with a commit. Later releases name neither. */
#ifndef CAIRN_REPLICA_OLDER_STATEMENTS_H
#define CAIRN_REPLICA_OLDER_STATEMENTS_H

#include "replica/txn/txn_leader_internal.h"

void note_committed_ranges(struct txn_leader *l, const struct holder *h, hlc_t commit_ts);
bool admit_read(struct txn_ticket *t);
/* The range around the key whose lock has ended with a commit since the statement first read; or NULL. */
const struct committed_range *missed_commit(const struct txn_ticket *t, struct bytes key);
void answer_table_changed(struct txn_ticket *t, struct holder *h, const struct committed_range *range);

#endif
