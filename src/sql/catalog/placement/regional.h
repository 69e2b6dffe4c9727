/* regional.h - tables that have a home, and tables whose rows each have theirs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a table with a home is PLACED_AT_HOME: its Cairn table has all that a statement needs, which is its rows, indexes,
 *             statistics, marker and blocks of sequence values. A table `by_region` is a LIST parent of such tables.
 * Invariants: a statement on them guards only their markers. So a commit that changes their parent, a sequence that they own or
 *             a type that they use rewrites those markers. One that changes a view on them, or a routine, does so too, which a
 *             region that is cut off relies on (schema_lease.h).
 * Threading:  one shard. Only calls that take `err` wait. */
#ifndef CAIRN_SQL_CATALOG_PLACEMENT_REGIONAL_H
#define CAIRN_SQL_CATALOG_PLACEMENT_REGIONAL_H

#include "sql/catalog/partitions/partitions.h"

struct buf;

static inline bool table_has_home(const struct relation *table) { return table->placement.kind == PLACED_AT_HOME; }
static inline bool table_is_global(const struct relation *table)
{
    return table->placement.home.read_replicas == READ_REPLICAS_GLOBAL;
}
static inline bool table_is_by_region(const struct relation *table)
{
    return table->partitioning != NULL && table->partitioning->by_region;
}

struct home table_home(const struct sql_txn *txn, const struct relation *table); /* with what its database adds */
bool table_is_here(const struct sql_txn *txn, const struct relation *table);     /* its home is this node's region */
/* The table by region that this is a partition of; or NULL. */
const struct relation *regional_parent(struct sql_names *names, const struct relation *table);
/* Whether an index of a table by region is unique and lacks the region's column, so that equal keys could lie in two partitions. */
bool index_crosses_regions(const struct relation *parent, const struct index *index);
/* Moves the tables that are at home here to the front, and counts them. */
size_t tables_here_first(const struct sql_txn *txn, const struct relation **tables, size_t count);
/* The table itself if it has a home, and for one by region its first partition that is at home here. Else NULL. */
const struct relation *regional_nearest(struct sql_txn *txn, const struct relation *table);
/* Appends, as pointers, the tables with a home that hold the rows of a table or view. */
void regional_tables_below(struct sql_names *names, const struct relation *relation, struct buf *out);

bool database_has_homes(struct sql_names *names); /* some table has one */
/* For a transaction with DDL that holds the version key: see the invariants. */
bool regional_rewrite_markers(struct sql_txn *txn, struct sql_error *err);

#endif
