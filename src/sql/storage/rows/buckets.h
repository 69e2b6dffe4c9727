/* buckets.h - hashed and local indexes, whose entries lie in several ranges of keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   makes the head of an entry's key, which names its bucket, and reads a range of all buckets in key order.
 * Threading: bucket_cursor_next blocks the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_ROWS_BUCKETS_H
#define CAIRN_SQL_STORAGE_ROWS_BUCKETS_H

#include "sql/storage/rows/row.h"

static inline bool index_has_buckets(const struct index *index)
{
    return index != NULL && (index->buckets != 0 || index->local_id != 0);
}

/* The bytes between an entry's storage id and its keys. */
size_t bucket_head_bytes(const struct index *index);
/* Appends the head and the first `count` keys. The head names bucket 0 if these keys do not decide the bucket. */
void bucket_put_keys(const struct relation *table, const struct index *index, const struct value *keys, size_t count,
                     struct buf *out);
/* Moves the entry of a local index into the bucket of its row. */
void bucket_follow_row(const struct relation *table, struct bytes row_key, struct buf *entry);

/* The stored keys of a table with local indexes that are no entries: the range at `position`, from 0 to its partitions. */
struct data_range bucket_gap(struct arena *arena, const struct relation *table, size_t position);

struct bucket_scan {
    const struct relation *table;
    const struct index *index;
    struct data_range range;         /* of keys that bucket_put_keys began */
    bool all_buckets;                /* otherwise only the one that the range names */
    const struct table_share *share; /* or NULL */
    unsigned flags;                  /* data_read_flags */
    size_t rows_hint;
};

struct bucket_cursor;

/* What `scan` points at must outlive the cursor. */
struct bucket_cursor *bucket_cursor_open(struct sql_runtime *runtime, const struct bucket_scan *scan);
/* As data_next. The keys are as they are stored. */
bool bucket_cursor_next(struct bucket_cursor *cursor, const struct data_row **out_rows, size_t *out_count,
                        struct sql_error *err);
void bucket_cursor_close(struct bucket_cursor *cursor); /* NULL is fine */

#endif
