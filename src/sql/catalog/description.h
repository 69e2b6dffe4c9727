/* description.h - what a bound statement reads, writes, locks and returns, and estimates of its tables.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_DESCRIPTION_H
#define CAIRN_SQL_CATALOG_DESCRIPTION_H

#include "sql/catalog/schema.h"

enum query_kind { QUERY_SELECT, QUERY_INSERT, QUERY_UPDATE, QUERY_DELETE, QUERY_EXPLAIN };

struct query_column {
    const char *name;
    uint32_t type;
    int32_t typmod;
    uint32_t relation_oid; /* if it is a plain column of a table or view; else 0 */
    int16_t column_number;
    uint32_t collation;
    struct bytes field_collations; /* of a record: see field_collation */
};

/* A list has a u32 for each field of a row. It may be empty if all have the database's collation. */
static inline uint32_t field_collation(struct bytes list, size_t position)
{
    return position < list.n / 4 ? get_u32(list.p + 4 * position) : 0;
}

/* A relation that a statement names, itself or through a view. */
struct query_dependency {
    const struct relation *relation;
    bool direct;  /* not only through a view */
    bool written; /* rows are changed or locked */
    bool inserted, updated, deleted;
    bool scanned;             /* its rows are read: it is not only the target of a plain INSERT */
    const bool *used_columns; /* for each of its columns: whether the statement itself names it */
    bool reads_system_column;
    bool *inserted_columns, *updated_columns; /* likewise; NULL: none */
};

/* Who needs a privilege on a relation for the statement to run. */
struct query_access {
    size_t dependency;           /* its position */
    const struct relation *view; /* the owner of this view; NULL: the current user */
    bool writes;
    bool names_columns; /* the dependency lists the columns of this access, so grants on those are enough */
};

/* See model_readers.h. */
struct model_reads {
    unsigned kinds;         /* a bit for each enum branch_kind that is read at the statement's snapshot */
    const char *of_present; /* a function that can't read the past; or NULL */
    const char *undeclared; /* a function that has not said which moment it reads; or NULL */
    bool transaction_ids;   /* it asks which have ended, so it reads all rows at one snapshot */
};

struct query_description {
    enum query_kind kind;
    bool returns_rows;                    /* also with no columns: `SELECT;` */
    bool writes;                          /* changes or locks rows, in a WITH clause too */
    unsigned writers;                     /* INSERT, UPDATE and DELETE clauses */
    bool point;                           /* touches one row of one table, by its whole primary key */
    bool reads_files;                     /* its columns were inferred from files, so it is planned anew each time */
    struct model_reads models;            /* its calls that read other data models */
    bool calls_routines;                  /* users' functions */
    bool calls_volatile;                  /* one of those is volatile, and so may write */
    uint32_t procedure_oid;               /* of CALL, which is bound as a SELECT of the procedure's results; else 0 */
    const struct variable_use *variables; /* of a statement inside a routine: one for each parameter */
    const struct query_column *columns;
    size_t column_count;
    const uint32_t *parameter_types;
    size_t parameter_count;
    const struct query_dependency *dependencies;
    size_t dependency_count;
    struct query_access *accesses;
    size_t access_count;
    double estimated_rows; /* of its result; 0 if it was not planned */
};

struct query_options {
    const uint32_t *parameter_types; /* as the client declared them; 0 is inferred, as are further ones */
    size_t parameter_count;
    bool no_parameters;                /* $1 is an error (simple protocol, views) */
    bool describe_only;                /* binds but does not plan (CREATE VIEW): the query can't be opened */
    bool of_cursor;                    /* its first rows should come soon, and may be all that are fetched */
    bool gives_row_keys;               /* it is that of a cursor, which WHERE CURRENT OF may name */
    bool explains_prepared;            /* the client has written EXPLAIN EXECUTE */
    struct variable_source *variables; /* for a statement inside a routine (sql/bind/routines/variables.h); else NULL */
    struct inlining *inlining; /* set by query_prepare (sql/bind/routines/inlining.h). NULL: all calls stay calls */
};

enum row_lock_mode {
    ROW_LOCK_KEY_SHARE,
    ROW_LOCK_SHARE,
    ROW_LOCK_UPDATE,    /* FOR NO KEY UPDATE, and an UPDATE that keeps the row's unique keys */
    ROW_LOCK_EXCLUSIVE, /* FOR UPDATE, DELETE and other updates */
};
enum row_lock_wait { ROW_WAIT, ROW_NOWAIT, ROW_SKIP_LOCKED };

struct column_statistics {
    double distinct; /* estimated number of different values */
    double null_fraction;
    struct bytes distribution; /* value/distribution.h; valid until the fiber next waits */
};
struct table_statistics {
    double rows;
    const struct column_statistics *columns; /* for each column; NULL if nothing is known */
    struct bytes piece_keys;                 /* storage/analyze.h; valid until the fiber next waits */
};

#endif
