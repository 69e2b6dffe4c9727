/* usage.h - how much one shard has read and written of each table and index: pg_stat_user_tables and its relatives.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the shard that runs a scan or a change counts it, in memory, once for each batch. session/activity/usage_views.c adds up
 *            the shards. Work that is rolled back or repeated stays counted.
 * Bounds:    an entry for each table, index and database that was used. When their number has doubled, or they are read,
 *            session/activity/usage_sweep.c removes those of what was dropped.
 * Threading: one shard; nothing here waits. A pointer to an entry is valid until the fiber next waits. */
#ifndef CAIRN_SQL_CATALOG_TXN_USAGE_H
#define CAIRN_SQL_CATALOG_TXN_USAGE_H

#include "sql/catalog/placement/write_sample.h"
#include "sql/catalog/txn/txn.h"

/* The order is that of the counts in an answer to another node. */
enum usage_count {
    USAGE_SCANS,
    USAGE_READ,    /* rows of a table's whole scans, or entries of an index */
    USAGE_FETCHED, /* rows that an index's entries led to. Those that inverted indexes found are counted for the table */
    USAGE_INSERTED,
    USAGE_UPDATED,
    USAGE_DELETED,
    USAGE_COMMITS, /* this and the rest: only of a database */
    USAGE_ROLLBACKS,
    USAGE_DEADLOCKS,
    USAGE_SESSIONS,
    USAGE_SESSIONS_FATAL,
    USAGE_SESSIONS_KILLED,
    USAGE_SESSION_MS,
    USAGE_ACTIVE_MS,
    USAGE_IDLE_IN_TRANSACTION_MS,
    USAGE_COUNTS,
};
enum { USAGE_OBJECT_COUNTS = USAGE_COMMITS };

struct object_usage {
    uint64_t counts[USAGE_OBJECT_COUNTS];
    uint32_t
        first_user; /* the process id of the session that made the entry, which may not have committed the object yet */
};

struct database_usage {
    uint32_t table;                /* the database's own */
    uint64_t counts[USAGE_COUNTS]; /* with all that its objects have counted, dropped ones too */
    struct map objects;            /* struct object_usage, by oid */
    struct write_sample sample;
};

struct usage {
    struct map databases; /* struct database_usage, by oid */
    size_t entry_count;   /* of databases and objects */
    size_t kept_count;    /* the entries that the last sweep left */
    uint64_t swept_ns;    /* when that ended; 0: there was none */
    bool sweeping;
};

/* `oid` is that of a table or an index of the runtime's database. */
void usage_add(struct sql_runtime *runtime, uint32_t oid, enum usage_count which, uint64_t amount);
void usage_add_to_database(struct sql_txn *txn, enum usage_count which);
uint64_t *usage_database_counts(struct sql_txn *txn); /* by enum usage_count */

/* A scan of the index, or of the whole table if that is NULL, or a part of one. */
struct usage_reading {
    uint64_t scans, read, fetched;
    uint64_t bytes; /* of what was read; 0: less than a block */
};
void usage_add_reading(struct sql_runtime *runtime, const struct relation *table, const struct index *index,
                       struct usage_reading reading);

/* All that the runtime's statements have read and spilled so far, with what their workers have reported. */
struct request_work usage_work(const struct sql_runtime *runtime);
/* Call it on the fiber that is about to run a statement, so that its earlier waits are not taken for reads. */
void usage_begin_work(struct sql_runtime *runtime);

struct write_sample *usage_write_sample(struct sql_txn *txn); /* of its database */

void usage_forget_object(struct usage *usage, uint32_t database_oid, uint32_t oid);
void usage_forget_database(struct usage *usage, uint32_t database_oid); /* with its objects */
void usage_free(struct usage *usage);

#endif
