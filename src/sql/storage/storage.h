/* storage.h - what the session and DDL use of table storage; the executor uses table.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_STORAGE_H
#define CAIRN_SQL_STORAGE_STORAGE_H

#include "base/bytes_map.h"
#include "data/data.h"
#include "rowset/record_spool.h"
#include "scalar/value/value.h"
#include "sql/catalog/placement/write_sample.h"
#include "sql/storage/bulk/progress.h"
#include "sql/storage/table.h"

struct sql_database;

enum load_target {
    LOAD_INTO_NEW,   /* this statement has taken the storage ids */
    LOAD_INTO_EMPTY, /* the table gets new ones, if it is empty */
};
struct load_offer {
    const struct relation *table; /* NULL: there is none */
    const struct index *index;    /* NULL: its rows and all its indexes */
    enum load_target target;
};

struct storage_session {
    /* The statement's writes, held back so that its own scans do not see them (pending.c). */
    struct arena arena;
    struct bytes_map pending_by_key;
    struct buf pending;   /* of pointers, in the order of arrival */
    bool streaming;       /* the statement does not read what it writes, so its writes are passed on in batches */
    uint32_t streamed_id; /* the storage id of the table that it has last written in that way, or 0 */
    bool routines_read;   /* they must not see what it has passed on, even if it is streaming */
    uint64_t keys_checked, keys_freed;
    struct {
        uint32_t oids[8];
        unsigned count;
    } unread;          /* the tables of the statement whose guards no read has checked yet: see portal_plan_to_run */
    bool marked;       /* some were passed on early, after txn_mark */
    size_t held_bytes; /* of the arena, when that last happened */
    struct load_offer offer; /* until the writes are first passed on */
    struct load *load;       /* not NULL: they are being written as bulk runs (load.c) */
    struct progress_report progress;
    const struct relation *progress_source; /* a reference to the table of progress_expect_table, or NULL */
    struct progress_reporter *reporter;
    struct copy_lines *copy_lines; /* see copy_lines.h; NULL unless COPY FROM runs */
    struct buf renewed;            /* references to the definitions that the transaction's loads have stored */
    bool has_loaded;               /* the transaction may have left garbage in that way */
    bool checks_now;               /* routines see its rows, so uniqueness is not left to the commit */
    bool nested;                   /* statements that may write have run inside it */
    bool outer_checks;             /* a statement that waits for this one has written rows that are not checked yet */
    struct buf routine_writes;     /* see locking.c */
    struct buf key_changes;        /* of the transaction; see following.c */
    struct buf drawn_keys; /* unique keys from sequences, which routines saw before they were checked (pending.c) */
    uint64_t rows_removed, rows_deleted; /* by the transaction. An update removes its old row too */
    struct statement_triggers *triggers; /* see triggers.c; NULL: it has met none */
    struct record_spool deferred_triggers;
    struct buf waiting_triggers; /* which of those have yet to fire; see triggers.c */
    unsigned
        actions; /* of foreign keys that are running. pg_trigger_depth counts them, as they are triggers in PostgreSQL */
    unsigned suspended; /* statements that wait for this one */

    /* Foreign keys to check (foreign.c): at the end of the statement, and at the end of the transaction. */
    struct record_spool checks, deferred;
    struct buf timings;   /* each SET CONSTRAINTS, so that a savepoint can take it back */
    struct buf counts;    /* rows changed in each table, for the statistics */
    struct buf placed;    /* of struct placed_storage: the placed tables that the transaction has used */
    struct buf crossings; /* across.c's */
    struct write_sampling sampling;
    struct kept_scans *kept_scans; /* see past.c; NULL: there were none */
    uint32_t stamp;                /* row_stamp.h; 0: the next writer draws one */
};

/* Guards a table's definition, and finds the Cairn table that has its rows. Call it before using their keys. */
bool table_attach(struct sql_txn *txn, const struct relation *relation, uint32_t *out_table, struct sql_error *err);
/* The same for one who locks its rows, or relies on them, but does not write them. It takes the table's own lock, as table_attach does
 * only in a statement that writes. */
bool table_attach_to_lock(struct sql_txn *txn, const struct relation *relation, uint32_t *out_table,
                          struct sql_error *err);
/* The same if the statement neither locks nor writes its rows: see catalog_guard_read. */
bool table_attach_to_read(struct sql_txn *txn, const struct relation *relation, uint32_t *out_table,
                          struct sql_error *err);
/* Takes the transaction's snapshot, if it has none, over the database's table and those of these objects. */
bool storage_snapshot(struct sql_txn *txn, const struct relation *const *objects, size_t count, struct sql_error *err);
bool storage_uses_table_that_is_down(const struct sql_txn *txn);       /* a placed one, in part at least */
bool storage_snapshot_all(struct sql_txn *txn, struct sql_error *err); /* but those that are down */

/* The keys must lie in one Cairn table. */
bool storage_get(struct sql_txn *txn, const struct bytes *keys, size_t count, enum data_lock lock, unsigned flags,
                 struct data_value *out, struct sql_error *err);

/* The statement is streaming, and does nothing but add to this table or index. Beyond cairn.bulk_threshold it may write bulk runs. */
void storage_offer_load(struct sql_txn *txn, const struct relation *table, const struct index *index,
                        enum load_target target);

/* Passes the statement's writes to the transaction, then checks foreign keys and runs their actions. */
bool storage_finish_statement(struct sql_txn *txn, struct sql_error *err);
void storage_discard_statement(struct sql_txn *txn);
/* The client's statement has failed. If a key whose check was left to the commit is a duplicate, that came first, and replaces *err. */
void storage_blame_drawn_key(struct sql_txn *txn, struct sql_error *err);
bool storage_check_deferred(struct sql_txn *txn, struct sql_error *err); /* before the commit */
/* SET CONSTRAINTS. Oid 0 is all of them. */
bool storage_set_timing(struct sql_txn *txn, uint32_t constraint_oid, bool deferred, struct sql_error *err);
bool storage_has_deferred(struct sql_txn *txn, uint32_t table_oid, bool *out, struct sql_error *err);
void storage_end_transaction(struct sql_txn *txn, bool committed);
struct storage_session *storage_session_new(void);
void storage_session_free(struct storage_session *storage);
/* Both report the unique index that a key belongs to, and return false. The first is for ST_EXISTS from the data API. */
bool storage_report_stored_duplicate(struct sql_txn *txn, struct bytes key, struct sql_error *err);
bool storage_report_duplicate(struct sql_txn *txn, struct bytes key, struct sql_error *err);

/* ---- for DDL. These read the newest rows, and the commit fails if others have changed them since. ---- */

/* Computes a row of the new definition from one of the old. */
typedef bool (*row_converter)(void *ctx, const struct value *old_values, struct value *new_values,
                              struct arena *scratch, struct sql_error *err);
/* Copies all rows into the new storage ids of `to`, checking all its constraints but the foreign keys. */
bool storage_rewrite(struct sql_txn *txn, const struct relation *from, const struct relation *to, row_converter convert,
                     void *ctx, struct sql_error *err);
bool storage_build_index(struct sql_txn *txn, const struct relation *table, const struct index *index,
                         struct sql_error *err);
/* The same for an index that writers already keep up, in many short transactions. */
bool storage_build_index_online(struct sql_txn *txn, const struct relation *table, const struct index *index,
                                struct sql_error *err);
/* Whether REINDEX CONCURRENTLY has made this index to take another's place. As in PostgreSQL, only the name says so. */
#define INDEX_REPLACEMENT_LABEL "ccnew"
bool index_is_replacement(const struct index *index);
bool storage_validate_foreign(struct sql_txn *txn, const struct relation *table, const struct constraint *foreign,
                              struct sql_error *err);

/* ---- statistics ---- */

bool statistics_analyze(struct sql_txn *txn, const struct relation *table, struct sql_error *err);
void statistics_note_changes(struct sql_txn *txn, const struct relation *table, int64_t net_rows,
                             uint64_t changed_rows);
void statistics_free(struct sql_database *database);

#endif
