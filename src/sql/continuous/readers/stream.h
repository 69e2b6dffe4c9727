/* stream.h - reads the entries of a Redis stream, page by page.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a job reads a stream outside any transaction: its entries do not change, and new ones have higher ids. A query
 *            above READ COMMITTED reads it at the snapshot.
 * Threading: the session's fiber.
 * Errors:    false, with the error in err. A stream that does not exist is empty. */
#ifndef CAIRN_SQL_CONTINUOUS_READERS_STREAM_H
#define CAIRN_SQL_CONTINUOUS_READERS_STREAM_H

#include "model/result.h"
#include "sql/catalog/txn/runtime.h"
#include "sql/continuous/state/state.h"
#include "sql/plan/stream_description.h"

struct stream_entry {
    struct bytes id; /* as text */
    uint64_t time_ms;
    size_t field_count;
    struct reader fields; /* for stream_next_field */
};

/* Zero it, and set the first three members. */
struct stream_reader {
    struct sql_runtime *runtime;
    struct stream_name name;
    bool at_snapshot;
    struct position position; /* the id of the last entry that was taken */
    bool at_end;              /* the page is the last one for now */
    size_t entries_left;      /* in the page */
    struct buf page;
    struct reader rest;
    bool reads_ahead;         /* the caller will take all entries of each page, and then ask for the next */
    struct read_ahead *ahead; /* of that page; or NULL */

    /* Of the entries that were ever added to the stream, so many have been taken, or removed before that. */
    uint64_t passed;
    bool knows_passed, forgets_passed;
    uint64_t missed_before_page; /* removed unread since stream_resume or the page before */
    struct position last_at_resume;
    uint64_t added_at_resume;
    bool was_deleted;    /* since the last epoch. Its count went with it, so nothing tells whether all was read */
    bool has_gaps_ahead; /* XDEL has removed an entry after the position, and trimming has removed none there */
};

/* Whether it has taken an entry that was added after stream_resume. */
bool stream_has_newer_entries(const struct stream_reader *reader);

bool stream_check_privilege(struct sql_txn *txn, struct stream_name name, struct sql_error *err);

/* Whether a query reads the stream at its snapshot. If so, this is the read that its commit validates. */
bool stream_choose_moment(struct sql_txn *txn, struct stream_name name, bool *out_at_snapshot, struct sql_error *err);

/* Reads up to count_max entries after the position. */
bool stream_read_page(struct stream_reader *reader, size_t count_max, struct sql_error *err);
/* Takes the next entry off the page, and moves the position. It is valid until the next page is read. */
bool stream_next_entry(struct stream_reader *reader, struct stream_entry *out);
void stream_reader_deinit(struct stream_reader *reader);

/* All zero for a stream that does not exist. */
struct stream_summary {
    uint64_t length, added;
    struct position first, last, deleted; /* the last is the highest id that XDEL has removed */
};

/* It uses the reader's page. */
bool stream_summarize(struct stream_reader *reader, struct stream_summary *out, struct sql_error *err);
int stream_compare_ids(struct position a, struct position b);

/* A job calls these before and after an epoch's reading. They keep `passed` in a space of its state, and so find how many
 * entries were removed unread since the last call. Fails if the stream has begun anew with ids below the position. */
bool stream_resume(struct stream_reader *reader, const struct state *state, uint16_t space, uint64_t *out_missed);
/* Before stream_suspend: the entries that are missing up to the position will never count as missed. */
void stream_excuse_gaps(struct stream_reader *reader);
bool stream_suspend(const struct stream_reader *reader, const struct state *state, uint16_t space);

static inline struct bytes stream_next_field(struct reader *fields)
{
    struct result result = {0};
    if (!result_next_short_bulk(fields, &result.bytes)) result_next(fields, &result);
    return result.bytes;
}

/* Appends entries, each given as a jsonb object that has at least one member. Strings are stored as they are, and other
 * values as JSON. Not in the session's transaction. */
bool stream_append(struct sql_txn *txn, struct stream_name name, const struct bytes *objects, size_t count,
                   struct sql_error *err);

#endif
