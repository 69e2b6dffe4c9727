/* storage_internal.h - what the files of storage/ share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_STORAGE_STORAGE_INTERNAL_H
#define CAIRN_SQL_STORAGE_STORAGE_INTERNAL_H

#include "data/txn/free_locks.h"
#include "sql/storage/bulk/load_memory.h"
#include "sql/storage/rows/routing.h"
#include "sql/storage/rows/row.h"

/* ---- placed.c ---- */

struct placed_storage {
    uint32_t storage_id, table;
    bool rotated; /* its keys are stored with the storage id last */
};
uint32_t storage_table_of(const struct sql_runtime *runtime, struct bytes key); /* the Cairn table that has the key */
/* table_attach_to_read. A worker relies on the guards of its gather. */
bool runtime_attach_to_read(struct sql_runtime *runtime, const struct relation *relation, uint32_t *out_table,
                            struct sql_error *err);
/* NULL if the key lies in the database's table. */
const struct placed_storage *placed_storage_of(const struct sql_runtime *runtime, struct bytes key);
struct bytes placed_key_to_stored(struct arena *arena, struct bytes key);
struct bytes placed_key_from_stored(struct arena *arena, struct bytes stored);
static inline bool placed_key_belongs(struct bytes stored, uint32_t storage_id)
{
    return stored.n > PREFIX_BYTES && get_be32(stored.p + stored.n - PREFIX_BYTES) == storage_id;
}
/* What precedes the primary key in a row's key of a hashed table. The arguments are as for placed_hash. */
void placed_put_head(const struct relation *table, const struct index *primary, const struct value *values,
                     struct buf *out);

/* ---- upkeep.c ---- */

/* Adds to the pending writes what the change of a row does to an index. Either row may be NULL. `taken_at` is as for pending_note_taken. */
bool index_keep(struct sql_txn *txn, const struct relation *table, const struct index *index,
                const struct table_row *old_row, const struct table_row *new_row, struct entry_scratch *scratch,
                uint64_t *taken_at, struct sql_error *err);

/* ---- scan.c ---- */

/* For a reader that uses no table scan. Fails unless the table's storage has, at the snapshot, exactly the rows of that time. */
bool scan_check_snapshot(struct sql_txn *txn, const struct relation *relation, struct sql_error *err);
/* These data_read_flags, and those that hide what the statement has passed on already. */
unsigned storage_read_flags(const struct sql_runtime *runtime, unsigned flags);
/* As data_get_first_free. */
bool storage_get_first_free(struct sql_txn *txn, const struct bytes *keys, size_t count, enum data_lock lock,
                            unsigned flags, struct data_choice *choice, struct data_value *out, struct sql_error *err);
/* As storage_get, in another session than the transaction's. */
bool storage_get_through(struct sql_txn *txn, struct data_session *data, const struct bytes *keys, size_t count,
                         enum data_lock lock, unsigned flags, struct data_value *out, struct sql_error *err);
/* A session that reads as of a time that this node has heard of. The caller closes it. */
struct data_session *storage_open_past(struct sql_txn *txn, hlc_t time);
/* table_scan_open, with data_read_flags of the caller's. */
struct table_scan *scan_open(struct sql_txn *txn, const struct table_scan_options *options, unsigned flags);
/* The key of the row that an index entry with this value points at. */
struct bytes storage_row_key(struct arena *arena, const struct relation *table, struct bytes entry_value);

/* ---- pending.c ---- */

/* What the statement does to one key. */
struct pending {
    struct bytes key, value;
    bool removes; /* what was there when the statement began */
    bool adds;    /* `value` */
    bool unique;  /* adding it is an error if it exists */
    bool crosses; /* … in any region (across.h) */
    bool locked;  /* by this statement, which found `seen`; p == NULL if it was absent */
    struct bytes seen;
    uint64_t added_at; /* the journal_position of the row that adds it */
    bool is_drawn;     /* the key is a value that a sequence has just given */
    bool is_entry;     /* of an index, for a row that the transaction has locked or inserted */
    bool is_new;       /* an entry of an inserted row, which names that row and so is absent */
    bool was_own;      /* the transaction itself has freed the unique key */
    bool exclusive;    /* the lock is DATA_EXCLUSIVE */
    /* These two ask for locks (locking.c). A row that gives up a unique key waits for FOR KEY SHARE, as a deleted one does. */
    bool changes_key;
    enum { FREES_NOTHING, FREES_ROW, FREES_ENTRY } frees : 8; /* what others may be waiting to be rid of */
};

struct pending *pending_find(const struct sql_txn *txn, struct bytes key);
void pending_note_locked(struct sql_txn *txn, struct bytes key, const struct data_value *found);
struct pending *pending_remove(struct sql_txn *txn, struct bytes key);
/* If an earlier row of the statement has taken the unique key that is being removed, lowers *taken_at to that row's `added_at`. */
#define NOT_TAKEN UINT64_MAX
static inline void pending_note_taken(const struct pending *removal, uint64_t *taken_at)
{
    if (removal->adds && removal->unique) *taken_at = MIN(*taken_at, removal->added_at);
}
bool pending_add(struct sql_txn *txn, struct bytes key, struct bytes value, bool unique, struct sql_error *err);
bool pending_make_room(struct sql_txn *txn, struct sql_error *err); /* after each row */
/* Passes all of them on in the middle of a statement, whose own reads still do not see them. */
bool pending_pass_on_early(struct sql_txn *txn, struct sql_error *err);
bool pending_flush(struct sql_txn *txn, struct sql_error *err);
/* Whether the statement has written the key, and passed that on early. A locking read shows this by `skipped`. */
bool pending_was_passed_on(struct sql_txn *txn, struct bytes key, bool *out, struct sql_error *err);
/* Whether the last that the statement or the transaction has done to the key is to remove it. */
bool pending_is_deleted(struct sql_txn *txn, struct bytes key, bool *out, struct sql_error *err);
bool pending_has_writes(const struct storage_session *storage);
void pending_clear(struct storage_session *storage);
/* As spool_cursor_next. In a long spool it lets others run, and notices a cancel. */
bool storage_next_record(struct sql_txn *txn, struct spool_cursor *reader, const struct record_spool *spool,
                         struct bytes *out, struct sql_error *err);

/* ---- build.c ---- */

/* catalog_lock passes over the rows of a placed table that is down. This waits for them. */
bool lock_rows_surely(struct sql_txn *txn, const struct relation *table, struct sql_error *err);
bool index_not_created(struct sql_error *err); /* words a duplicate as that of a build; returns false */
/* Scans the newest rows of a table that the transaction has made, or has locked with catalog_lock. */
bool scan_open_locked(struct sql_txn *txn, const struct table_scan_options *options, struct table_scan **out,
                      struct sql_error *err);
/* The same for a table that the transaction has stored. If it did so beside the writers, the scan reads a snapshot instead. */
bool scan_open_to_prove(struct sql_txn *txn, const struct table_scan_options *options, struct table_scan **out,
                        struct sql_error *err);

/* ---- progress.c ---- */

/* Flags for the locks of unique and foreign keys. A client may use a single row's lock to guard other rows, but not those of a load,
 * which therefore outlast a failover. */
unsigned progress_constraint_lock_flags(const struct sql_txn *txn);

/* ---- load.c ---- */

/* The keys of one storage id, on their way to bulk runs. The caller sets the two ids, and closes `bulk`. */
struct load_stream {
    uint32_t given_id; /* that the writer's keys begin with */
    uint32_t storage_id;
    uint32_t table;   /* the Cairn table that gets them */
    bool placed;      /* they are stored with the storage id last */
    uint64_t witness; /* the version of the id's garbage record */
    struct data_bulk *bulk;
};
bool load_stream_open(struct sql_txn *txn, const struct placement *placement, struct load_stream *stream,
                      size_t memory_bytes, struct sql_error *err);
struct bytes load_stream_key(const struct load_stream *stream, struct bytes key, struct buf *space); /* as stored */
bool load_stream_add(struct sql_txn *txn, const struct load_stream *stream, struct bytes key, struct bytes value,
                     struct buf *space, struct sql_error *err);
bool load_stream_ok(struct sql_txn *txn, const struct load_stream *stream, enum status st, struct sql_error *err);
bool load_stream_report_duplicate(struct sql_txn *txn, const struct load_stream *stream, struct bytes stored,
                                  struct sql_error *err);

bool load_begin(struct sql_txn *txn, struct sql_error *err); /* takes up the offer, or drops it */
/* It leaves the keys of a partition that can't be loaded to the caller. */
bool load_add(struct sql_txn *txn, struct bytes key, struct bytes value, bool *out_taken, struct sql_error *err);
/* At its end, so that the writer need not note them. */
bool load_checks_foreign_keys(const struct sql_txn *txn, const struct relation *table);
/* Does nothing without a load. The statement may go on writing, under the definitions that load_successor gives. */
bool load_finish(struct sql_txn *txn, struct sql_error *err);
/* The definition with which a finished load has replaced this one, or else `table`. */
const struct relation *load_successor(struct sql_txn *txn, const struct relation *table);
void load_forget_renewed(struct storage_session *storage);
uint64_t load_keys_stored(const struct sql_txn *txn);
void load_discard(struct sql_txn *txn);

/* ---- writer.c, foreign.c, statistics.c ---- */

/* The rows were in the table before: foreign keys, and checks that are NOT VALID, are not applied to them. */
void writer_set_rewriting(struct table_writer *writer);
/* False under session_replication_role = replica and DISABLE TRIGGER ALL. Unique keys are checked all the same. */
bool foreign_keys_enabled(const struct sql_txn *txn, const struct relation *table);
/* Where a deleted row has gone, if an update has taken it out of its partition. */
struct row_move {
    const struct relation *to; /* NULL: nowhere */
    const struct value *values;
};
/* One of the rows is NULL for an insert or a delete. To the tables that are above both partitions, a move is an update. */
bool foreign_note_change(struct sql_txn *txn, const struct relation *table, const struct value *old_values,
                         const struct value *new_values, struct row_move move, struct sql_error *err);
/* Notes a new or changed row for the checks of the table's exclusion constraints. `old` may be NULL. */
bool foreign_note_exclusions(struct sql_txn *txn, const struct relation *table, const struct table_row *old,
                             const struct table_row *row, struct sql_error *err);
enum parent_need { PARENT_NOT_NEEDED, PARENT_NEEDED, PARENT_IMPOSSIBLE /* MATCH FULL, and some columns are NULL */ };
/* With PARENT_NEEDED, replaces `out` with the key that the row needs in its parent's unique index. */
bool foreign_parent_key(struct sql_txn *txn, const struct relation *table, const struct constraint *foreign,
                        const struct value *values, struct arena *arena, const struct relation **out_table,
                        struct buf *out, enum parent_need *out_need, struct sql_error *err);
void statistics_end_transaction(struct sql_txn *txn, bool committed);

#endif
