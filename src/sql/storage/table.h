/* table.h - the rows of SQL tables: scans and changes, with indexes and constraints kept.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    what the executor reads and writes through. Calls block the session's fiber and run in its transaction.
 * Rows:       an array of relation.column_count values, and a key that identifies the stored row.
 * Visibility: a scan sees the table as it was when its statement began, never that statement's own changes.
 * Errors:     false, with the error in err; the caller closes what it opened and passes the error up. */
#ifndef CAIRN_SQL_STORAGE_TABLE_H
#define CAIRN_SQL_STORAGE_TABLE_H

#include "sql/catalog/description.h"
#include "sql/catalog/txn/runtime.h"

struct table_row {
    struct bytes key;
    struct value *values;
    uint64_t version; /* as in struct data_value. A scan that reads only an index gives that of the entry */
};

/* ---- reading ---- */

/* The stored keys that one worker of a distributed query reads, in rising order. */
struct table_share {
    const struct data_range *ranges;
    size_t count;
};

/* The entries of an index whose first equal_count keys equal `equal` (a NULL there matches NULL), and whose next key
 * lies between the bounds. Bounds are by value (low <= high) for a descending key too; if one is given, NULLs do not
 * match. Each value has exactly the type of its index key. After all keys of a secondary index comes the first of the
 * primary key, unless the table is hashed. */
struct table_range {
    const struct value *equal;
    size_t equal_count;
    const struct value *low, *high; /* NULL: none */
    bool low_inclusive, high_inclusive;
    bool not_null; /* NULLs do not match, even without a bound */
};

/* How a scan appears in pg_stat_user_tables. */
enum scan_counting {
    COUNTED_BY_INDEX, /* as a scan of its index, or without one of the whole table */
    COUNTED_AS_WHOLE, /* its ranges of the primary key only divide a scan of the whole table */
    NOT_COUNTED,
};

struct table_scan_options {
    const struct relation *relation;  /* a table, a sequence or a virtual relation */
    const struct index *index;        /* NULL: all rows, in the order of the primary key if there is one */
    const struct table_range *ranges; /* read in this order; whole unique keys are fetched in one round trip */
    size_t range_count; /* 0: the whole index. Without an index, a range gives a hashed table's partition key */
    const struct table_share *share; /* NULL: all keys */
    bool backward;                   /* within each range */
    const bool *wanted;              /* for each column; the others come as NULL. NULL: all */
    uint64_t rows_hint;              /* how many rows the caller expects to take (LIMIT); 0: all */
    /* The caller will lock or change every row that it gets (UPDATE … WHERE id = 1). A scan of whole primary keys then
     * locks as it reads and returns the newest rows, so that table_lock_rows costs no round trip. */
    bool will_lock;
    bool
        locks_if_free; /* with will_lock: a row that is locked, or newer than the snapshot, is read as by other scans */
    bool will_delete;  /* with will_lock: the lock is ROW_LOCK_EXCLUSIVE */
    /* The privileges were checked for the statement as a whole, which may read a table through a view or a foreign key
     * without a grant on it. Otherwise the scan needs one. */
    bool authorized;
    const struct bytes *row_keys; /* not NULL: in place of an index, the rows to read. Other bytes find nothing */
    size_t row_key_count;
    bool index_only; /* the rows need not be read if the index covers the wanted columns (catalog/indexes/covering.h) */
    /* Not NULL: of all rows, only those that it finds need to be read. Used only to open. */
    const struct term_search *search;
    const struct system_key *system_key; /* of a system relation: the ranges are of this key, in place of an index's */
    /* Rows that are not within these limits (pruning.h) may be left out: whole partitions, or by their entries. */
    const struct column_limit *limits;
    size_t limit_count;
    bool
        ordered; /* with PARTITION BY: rows must come in the order of the index; see catalog/partitions/partition_order.h */
    size_t constant_keys; /* with `ordered`: how many leading keys have the same value in all ranges */
    enum scan_counting counting;
    /* For each column, or NULL: a long value of this wanted column may come as value_left_out (scalar/value/left_out.h). */
    const bool *may_leave_out;
};

struct table_scan;

/* Makes no round trip. The options, and what they point at, are copied. */
bool table_scan_open(struct sql_txn *txn, const struct table_scan_options *options, struct table_scan **out,
                     struct sql_error *err);
/* The same for a plan, which may be on a worker. */
bool runtime_scan_open(struct sql_runtime *runtime, const struct table_scan_options *options, struct table_scan **out,
                       struct sql_error *err);
/* The next rows, at most TABLE_BATCH_ROWS, valid until the next call. *out_count is 0 at the end. */
bool table_scan_next(struct table_scan *scan, const struct table_row **out_rows, size_t *out_count,
                     struct sql_error *err);
/* Reads the first rows of several new scans of one index, or of its partitions, with the round trips of one. A scan may be NULL. */
bool table_scans_start(struct table_scan *const *scans, size_t count, struct sql_error *err);
/* Promises that the statement reads nothing else, which can save it a round trip. Call it before the first row is read. */
void table_scan_set_only_read(struct table_scan *scan);
void table_scan_close(struct table_scan *scan); /* NULL is fine */
enum { TABLE_BATCH_ROWS = 1024 };

/* ---- statistics ---- */

/* Estimates, valid until the fiber next waits. May sample the table, if it has changed much. Never fails. */
struct table_statistics table_statistics(struct sql_txn *txn, const struct relation *relation);

/* ---- writing ---- */

/* Changes one table for one statement, by the steps of row_change.h. locking.h gives the rows to update or delete.
 * Foreign keys are checked, and their actions run, by the session when the statement ends. */
struct table_writer;

bool table_writer_open(struct sql_txn *txn, const struct relation *relation, struct table_writer **out,
                       struct sql_error *err);
/* The same without a grant on the table; see table_scan_options.authorized. */
bool table_writer_open_authorized(struct sql_txn *txn, const struct relation *relation, struct table_writer **out,
                                  struct sql_error *err);
/* table_change_row, for callers that need no outcome. What it puts into `values` is valid until the writer's next call. */
bool table_insert(struct table_writer *writer, struct value *values, struct sql_error *err);
bool table_update(struct table_writer *writer, const struct table_row *old, struct value *values,
                  struct sql_error *err);
bool table_delete(struct table_writer *writer, const struct table_row *old, struct sql_error *err);

bool table_writer_finish(struct table_writer *writer, struct sql_error *err); /* after the last change */
void table_writer_close(struct table_writer *writer);                         /* always; NULL is fine */

#endif
