/* system_keys.h - the columns of the system relations by which their rows can be looked up.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a system relation computes its rows from the objects of the database. If a scan knows the values of one of these
 *            columns, it needs to look at only a few objects. The planner uses such a column as it uses an index.
 * Invariant: the scan may give further rows, and those may be wrong. Its filter, or the join above it, discards them. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_SYSTEM_KEYS_H
#define CAIRN_SQL_CATALOG_INDEXES_SYSTEM_KEYS_H

#include "sql/catalog/schema.h"

/* What a row's value says of the object that the row is made from. */
enum system_key_kind {
    SYSTEM_KEY_OID,        /* it is its oid, or that of its type or of one of its indexes, constraints or triggers */
    SYSTEM_KEY_NAME,       /* it is its name, or that of one of its indexes or constraints */
    SYSTEM_KEY_REFERENCED, /* it is a table that one of its foreign keys refers to */
    SYSTEM_KEY_PARENT,     /* it is the table that it is a partition of, or an index of that */
    SYSTEM_KEY_CONTAINER,  /* it is its namespace_oid */
};

struct system_key {
    uint32_t relation_oid;
    const char *column;
    enum system_key_kind kind;
    double rows;    /* that have one value, about */
    bool has_zeros; /* rows with the oid 0 may come from any object */
};

enum {
    SYSTEM_ROWS_ASSUMED = 5000
}; /* in a relation that has keys. A cached plan must also suit a schema that has grown. */

/* The keys of a relation lie side by side. */
const struct system_key *system_keys_of(const struct relation *relation, size_t *out_count);

/* The columns that are the primary key of this catalog in PostgreSQL. Returns their count, or 0 for any other relation. */
enum { CATALOG_KEY_COLUMNS_MAX = 3 };
size_t catalog_primary_key(const struct relation *relation, int out_positions[CATALOG_KEY_COLUMNS_MAX]);

struct system_lookup {
    const struct system_key *key;
    const struct value *values; /* none is NULL */
    size_t count;
    bool is_prefix;     /* the one value is the start of a name */
    const bool *wanted; /* for each column; NULL: all */
};

/* NULL if the scan wants all rows. Storage implements it. */
const struct system_lookup *virtual_rows_lookup(const struct virtual_rows *rows);
bool virtual_rows_want(const struct virtual_rows *rows, size_t column); /* whether the query reads it */

#endif
