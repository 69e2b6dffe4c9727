/* journal.h - every change that a transaction makes, in order, for change streams.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    versions are a transaction's net effect. While a stream follows, the data models also describe each change here. The
 *             entries are rolled back with savepoints, and commit with the writes. versions.h reads them.
 * Scope:      the table that a stream's hold names: a SQL database's, or that of documents. It stands for all that the hold covers.
 * Threading:  a fiber, inside a transaction. A large journal goes to a temporary file.
 * Errors:     as in data.h. */
#ifndef CAIRN_DATA_CHANGES_JOURNAL_H
#define CAIRN_DATA_CHANGES_JOURNAL_H

#include "data/changes/versions.h"

/* The note of a hold that needs a table's versions, and is no stream's. */
#define HOLD_NOTE_INDEX_BUILD "index-build"

/* Ask before each change, and add an entry if it says true. The answer stays the same throughout the transaction. If it is false and
 * a stream begins before the commit, the commit lists the transaction's writes as ORIGIN_WRITE. Does not block. */
bool journal_is_kept(struct data_session *s, uint32_t scope);

struct journal_entry {
    uint32_t table;             /* its readers get the entry, … */
    struct bytes key;           /* … which is stored in the partition of this key, or of an earlier entry's */
    struct bytes before, after; /* p == NULL: there is none */
    struct bytes detail;        /* the model's own */
    bool is_plain;              /* if it stays the only entry, the key's version says as much */
    uint64_t position;          /* not 0: it comes where the journal stood at that journal_position */
};

uint64_t journal_position(const struct data_session *s); /* does not block */
enum status journal_add(struct data_session *s, uint32_t scope, const struct journal_entry *entry, struct error *err);
void journal_insist(struct data_session *s); /* the entries so far are stored, even a single plain one */

/* For a transaction that streams may send because of what it writes, with or without entries. It gets a time that no member of a shared
 * commit has, and shares its own commit only if nobody follows it. Does not block. */
void journal_stand_alone(struct data_session *s);
/* The time under which a stream sends the member that an ORIGIN_MEMBER begins. These times rise within a commit, leave room for each
 * member's LSNs, and lie above the multiple of STREAMED_COMMIT_STEP before it. The entry is repeated for each table. */
hlc_t journal_member_time(const struct data_version *entry);

/* Neither of these two can be found in the writes later, so they are called whether or not the journal is kept. */

/* An entry that goes with no write. */
enum status journal_add_message(struct data_session *s, uint32_t scope, struct bytes key, struct bytes detail,
                                struct error *err);
/* Puts an ORIGIN_REMARK ahead of the entry for the transaction's last write of a key of the scope's own table. */
enum status journal_remark(struct data_session *s, uint32_t scope, struct bytes key, struct bytes detail,
                           struct error *err);

#endif
