/* journal_internal.h - what the commit and the reader of versions need of a journal.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format: a journal is stored as numbered chunks. A chunk is enum chunk_end (u8), and bytes. The bytes of the chunks up to one with
 *         CHUNK_ENDS are whole entries of one table. An entry is enum version_origin (u8), whether there is an old value and a new
 *         one (u8 each), and then key, detail, old value and new value (lp each). The detail of an ORIGIN_MEMBER is
 *         how far the member's time lies below the commit's (u8). This is permanent. */
#ifndef CAIRN_DATA_CHANGES_JOURNAL_INTERNAL_H
#define CAIRN_DATA_CHANGES_JOURNAL_INTERNAL_H

#include "data/changes/journal.h"
#include "data/data_internal.h"

enum chunk_end { CHUNK_ENDS, CHUNK_CONTINUES };

/* Sets all but the time and the table. False if it is malformed. */
bool journal_entry_get(struct reader *in, struct data_version *out);

/* Before each attempt to commit: catches up with the streams that have begun, by a catalog of at least this epoch. */
enum status journal_seal(struct data_session *s, uint64_t epoch, struct error *err);
void journal_fill_header(const struct txn *t, struct txn_header *header);
typedef enum status (*journal_item_taker)(void *ctx, uint32_t table, struct txn_item item, struct error *err);
enum status journal_each_item(struct data_session *s, journal_item_taker take, void *ctx, struct error *err);

/* ---- shared commits (txn/group_commit.c) ---- */

/* False: the transaction has to commit alone. *out_lsns: how many of the commit's it would take; 0 if nobody follows it. */
bool journal_may_be_shared(struct txn *t, unsigned *out_lsns);
bool journal_has_room(const struct txn *group, unsigned lsns);
/* Appends a member's entries to those of the group. False: a stream has begun or ended since the member did. */
bool journal_add_member(struct data_session *group, struct txn *member, unsigned lsns);

#endif
