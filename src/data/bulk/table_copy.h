/* table_copy.h - makes a table like another, and fills it with what that had at some moment.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber.
 * Errors:    as in data.h. */
#ifndef CAIRN_DATA_BULK_TABLE_COPY_H
#define CAIRN_DATA_BULK_TABLE_COPY_H

#include "data/data.h"
#include "table/definition.h"

/* Begins a transaction that reads all these tables at one moment, and keeps their history from there. If *moment is 0, it becomes a
 * whole millisecond that is later than every commit acknowledged so far. Commits that begin after the call are later still. */
enum status txn_begin_at_moment(struct data_session *s, const uint32_t *tables, size_t count, hlc_t *moment,
                                struct error *err);

/* The latest time of any of its partitions. */
enum status data_table_time(struct data_session *s, uint32_t table, hlc_t *out, struct error *err);

/* The definition is the source's, with the caller's changes. The table also gets the source's boundaries and homes. */
enum status data_create_like(struct data_session *s, uint32_t source, struct table_definition definition,
                             uint32_t *out_table, struct error *err);
/* The same without the boundaries that are keys of rows. Those that only divide a hash stay. */
enum status data_create_like_without_keys(struct data_session *s, uint32_t source, struct table_definition definition,
                                          uint32_t *out_table, struct error *err);

/* Reads keys of any type as records (model/txn/txn_transfer.h), in the order of their rows. The caller sets the first fields. */
struct export_reader {
    struct data_session *session;
    uint32_t table;
    hlc_t moment;        /* 0: each page shows the newest state */
    struct bytes prefix; /* in an ordered table: only the keys that begin with it. It is shorter than POINT_UNIT_MAX */
    /* Only data_copy_records asks it; NULL: all are copied. All but one of the calls for a large key are repeats. */
    bool (*wants_key)(const void *ctx, struct bytes key, bool is_repeat);
    const void *ctx;

    struct partitioner by;
    uint32_t rows;
    struct point until;
    struct buf position, page;
    bool is_done;
};
/* *out is empty only at the end, and valid until the next call. */
enum status export_reader_next(struct export_reader *reader, struct bytes *out, struct error *err);
void export_reader_deinit(struct export_reader *reader);

/* Writes all that the reader gives into a table that lacks those keys. It ends early if `caller` is cancelled. */
enum status data_copy_records(struct export_reader *from, uint32_t to, struct data_session *caller, struct error *err);

#endif
