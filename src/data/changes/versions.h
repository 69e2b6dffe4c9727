/* versions.h - what has changed in some tables since a time, in the order of commits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    reads the version logs of all partitions, and merges them. A hold (holds.h) must keep the logs.
 * Order:      by commit timestamp. Versions with one timestamp are one transaction, or several that are independent. Among them
 *             deletions come first and insertions last, in an order that is the same for every reader of the same tables and keys.
 *             A reader for a stream then gets the entries of their journals (journal.h), one transaction after the other.
 * Ownership:  a reader has a session of its own, and borrows the caller's for permissions, cancels and deadlines.
 * Threading:  a fiber.
 * Errors:     as in data.h. ST_TOO_OLD: some versions are gone. After any other error the call may be repeated. */
#ifndef CAIRN_DATA_CHANGES_VERSIONS_H
#define CAIRN_DATA_CHANGES_VERSIONS_H

#include "data/data.h"

struct wakeup;

/* These numbers are stored. */
enum version_origin {
    ORIGIN_NET_EFFECT, /* of a transaction that has no journal */
    ORIGIN_JOURNALED,  /* the net effect of one that has. The others are entries of a journal: */
    ORIGIN_CHANGE,     /* journal_add */
    ORIGIN_WRITE,      /* one write of any key, by a transaction that began before its stream */
    ORIGIN_REMARK,     /* journal_remark */
    ORIGIN_MESSAGE,    /* journal_add_message */
    ORIGIN_MEMBER,     /* the next entries are those of one member of a shared commit: see journal_member_time */
};

struct data_version {
    hlc_t ts;
    uint32_t table;
    struct bytes key;
    bool existed, exists;
    struct bytes before, after; /* as data_get gives them: empty for a key that holds no string */
    enum version_origin origin;
    struct bytes detail; /* of an entry */
};

/* After a successful txn_commit: the timestamp of that transaction's versions, which data_token may have passed already; 0 if
 * it needed none. Does not block. */
hlc_t versions_committed_at(const struct data_session *s);

struct version_reader;

/* For the keys of the range, in all the tables, from after a time on. Does not block. */
struct version_reader *versions_open(struct data_session *s, const uint32_t *tables, size_t count,
                                     struct data_range keys, hlc_t after);
void versions_close(struct version_reader *r); /* does not block; NULL is fine */

/* *out is valid until the next call. It is NULL if there is no version for now: wait for versions_wakeup. It never waits for a commit. */
enum status versions_next(struct version_reader *r, const struct data_version **out, struct error *err);
/* All versions up to this time have been given, and there will be no others. Does not block. */
hlc_t versions_resolved(const struct version_reader *r);
/* Makes partitions whose clocks are behind pass this time, which is that of a snapshot. Does not block. */
void versions_hurry(struct version_reader *r, hlc_t time);
/* What to wait for when there was no version, or an error (wakeup.h). While it is pending, versions_next asks no partition. It
 * belongs to the reader. Does not block. */
struct wakeup *versions_wakeup(struct version_reader *r);
/* Ends that wait, for a caller that wants to know the present. Does not block. */
void versions_end_wait(struct version_reader *r);

/* Call it before the first version, to get the journals too. Does not block. */
void versions_for_stream(struct version_reader *r);

/* Call it before the first version. The reader then gives no values, and gives the notes (model/view/version_notes.h) too, as
 * versions of keys that neither existed nor exist. With a `place`, it begins after that. False: the place is malformed. */
bool versions_for_archive(struct version_reader *r, struct bytes place);
/* Of the last version, which may share it with others. Borrowed until the next call. Neither of these two blocks. */
struct bytes versions_place(const struct version_reader *r);

/* Adds up the bytes of the versions of a table after one time and up to another, which it lowers to what is resolved. It may
 * include some later ones. */
enum status versions_measure(struct data_session *s, uint32_t table, hlc_t after, hlc_t *up_to, uint64_t *bytes,
                             struct error *err);

#endif
