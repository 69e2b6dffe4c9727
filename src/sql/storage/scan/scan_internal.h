/* scan_internal.h - the state of a table scan, for the files that open and read it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_STORAGE_SCAN_SCAN_INTERNAL_H
#define CAIRN_SQL_STORAGE_SCAN_SCAN_INTERNAL_H

#include "data/txn/followed.h"
#include "sql/catalog/indexes/system_keys.h"
#include "sql/storage/rows/buckets.h"
#include "sql/storage/rows/needed_columns.h"
#include "sql/storage/storage_internal.h"

/* Keys and values of the table or of an index. */
struct entries {
    struct data_row *items;
    size_t count;
};

/* The keys that one struct table_range stands for. */
struct span {
    struct data_range range;
    bool single;                /* range.lo alone */
    bool all_buckets;           /* of a hashed or local index; otherwise the one that the range names */
    struct data_cursor *cursor; /* if it was opened before the scan reached it */
};

struct virtual_rows {
    struct arena *arena;
    size_t column_count;
    struct buf rows; /* of struct table_row */
    struct system_lookup lookup;
    /* `produce` may set these two instead of adding rows. Each call appends a batch to `rows`, or nothing at the end. */
    bool (*next_batch)(void *source, struct arena *arena, struct buf *rows, struct sql_error *err);
    void *source;
};

struct table_scan {
    struct sql_runtime *runtime;
    const struct relation *relation;
    const struct index *through;  /* not NULL: the spans hold entries of this index, not rows */
    const struct index *covering; /* not NULL: this index, whose entries give the wanted columns */
    enum data_lock lock;          /* taken as whole primary keys are read */
    enum { WAITS_FOR_ALL, WAITS_FOR_ROWS, WAITS_FOR_NONE } waiting; /* for the locks of others, if it locks */
    bool placed;        /* the spans hold the stored keys of a placed table */
    uint32_t table;     /* that has the spans; 0 until the first read */
    bool only_reads;    /* it serves a query, and not a constraint or a lock */
    bool own_rows_only; /* see snapshot_check_table */
    bool only_read;     /* table_scan_set_only_read */
    const bool *wanted;
    size_t entry_keys, owner_keys; /* how many keys are decoded of an entry, and of its row's key */
    struct bytes fields;           /* the same as a set (data/txn/fields.h); empty if no long value can be left out */
    const bool *late;              /* the columns that only table_scan_complete names; NULL: none */
    struct bytes early_fields;     /* the others */
    bool lacks_columns;
    size_t early_rows, completed_rows;
    const struct column_limit *limits; /* which entries must be within */
    size_t limit_count;
    const struct skipping *skipping; /* or NULL */
    unsigned flags;
    size_t rows_hint, rows_followed;
    struct arena arena, batch_arena;

    struct span *spans;
    size_t span_count, span_capacity, next_span;
    size_t opened_spans;    /* those from next_span up to here have their cursors */
    struct entries started; /* read by table_scans_start, and not yet given */
    struct data_cursor *cursor;
    struct term_cursor *terms;  /* not NULL: it names the rows, and stands for the first span */
    struct bucket_scan buckets; /* for a hashed or local index; otherwise its index is NULL */
    struct bucket_cursor *bucket_cursor;
    struct extent_cursor *extents; /* not NULL: it reads the spans */
    size_t searched_spans;         /* `extents` has been given those from next_span up to here */
    const struct data_row *page;   /* the rest of the cursor's last page */
    size_t page_left;
    struct txn_follow follow;
    uint8_t row_prefix[PREFIX_BYTES];

    /* For pg_stat_user_tables. The scan counts when it is first read. */
    enum scan_counting counting;
    const struct index *counted_index; /* NULL: the whole table, unless there are `terms` */
    uint64_t uncounted_scans;
    const struct index **searched; /* the indexes of `terms` */
    size_t searched_count;

    struct routed_scan *routed; /* for a table with PARTITION BY; nothing else is then used */

    struct virtual_rows computed;
    bool is_computed;
    size_t next_computed;
};

/* storage_get, for a set of fields. */
bool storage_get_fields(struct sql_runtime *runtime, const struct bytes *keys, size_t count, enum data_lock lock,
                        unsigned flags, struct bytes fields, struct data_value *out, struct sql_error *err);

/* Whether it takes the catalog, locks or a session. A worker can open only the other scans. */
bool scan_needs_txn(const struct table_scan_options *options);

#endif
