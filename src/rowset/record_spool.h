/* record_spool.h - a sequence of records that may be of any length: in memory while it is short, and then in a temporary file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   holds what a statement or a transaction keeps for later: the events of triggers, the keys that constraints have to
 *            check, and the rows of cursors, functions and WITH queries. Any number of readers move through it in either
 *            direction while more is added. A position is a number of bytes, so `bytes` serves a savepoint as its mark.
 * Ownership: spools and readers start zeroed, and `clear` leaves them so. A spool may be moved, and may outlive its session.
 * Threading: one fiber, which may be away from its loop. Calls that take `err` may block it, and so may record_spool_cut.
 * Errors:    as spill_ok gives them. After one, the spool is good only for a cut or to be cleared. */
#ifndef CAIRN_ROWSET_RECORD_SPOOL_H
#define CAIRN_ROWSET_RECORD_SPOOL_H

#include "base/bytes.h"
#include "base/status.h"

struct data_session;
struct sql_error;

struct record_spool {
    uint64_t bytes;              /* the position after the last record */
    struct buf tail;             /* the last records, which are not in the file */
    size_t open_at;              /* in `tail`: the record that is being added */
    struct spooled_pages *pages; /* the others; NULL if there is no file */
};

struct spool_owner {
    struct data_session *session; /* the file counts against its temp_file_limit */
    size_t memory_bytes;          /* the spool spills beyond this, or sooner if the node's memory is short */
};

/* The caller appends one record to the buffer, and then calls record_spool_end. */
struct buf *record_spool_begin(struct record_spool *spool);
bool record_spool_end(struct record_spool *spool, struct spool_owner owner, struct sql_error *err);
bool record_spool_add(struct record_spool *spool, struct bytes record, struct spool_owner owner, struct sql_error *err);
/* Moves all but a few records to the file now. */
bool record_spool_spill(struct record_spool *spool, struct data_session *session, struct sql_error *err);

/* Drops the records from this position on, and frees their part of the file. No reader may go beyond it afterwards. */
void record_spool_cut(struct record_spool *spool, uint64_t position);
void record_spool_clear(struct record_spool *spool);

size_t record_spool_memory_bytes(const struct record_spool *spool);
uint64_t record_spool_file_bytes(const struct record_spool *spool);

struct spool_cursor {
    uint64_t position; /* between two records. The caller may set it to one that `bytes` or a reader has had */
    uint64_t page_start;
    struct buf page;
};

static inline bool spool_cursor_has_next(const struct spool_cursor *reader, const struct record_spool *spool)
{
    return reader->position < spool->bytes;
}
/* Each passes over one record, which must exist. It stays valid until the reader moves again or the spool changes. */
bool spool_cursor_next(struct spool_cursor *reader, const struct record_spool *spool, struct bytes *out,
                       struct sql_error *err);
bool spool_cursor_previous(struct spool_cursor *reader, const struct record_spool *spool, struct bytes *out,
                           struct sql_error *err);
void spool_cursor_clear(struct spool_cursor *reader);

/* Turns a status of data/spill_file.h into SQL's error: 53400 at temp_file_limit, 53100 on a full disk, and so on. */
bool spill_ok(enum status st, const struct error *cause, struct sql_error *err);

#endif
