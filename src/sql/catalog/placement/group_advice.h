/* group_advice.h - finds the tables that should form a table group, from a sample of what transactions write.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a database's key space can't be split between the customers of an application, as each has rows in many tables. But
 *             the transactions show which column names the customer in each table: it is the one whose value they repeat.
 * Encoding:   a transaction is its writes, lp. A write is the table's oid u32, a column's number u16, and the high half of the
 *             value_hash of that column u32. A table that can't join a group has the column 0. From cluster version 7, the column may
 *             also be one of enum sampled_use, which has no hash.
 * Bounds:     the first ADVICE_TABLES_MAX tables of a sample. A transaction that writes others counts as crossing partitions.
 * Threading:  pure. */
#ifndef CAIRN_SQL_CATALOG_PLACEMENT_GROUP_ADVICE_H
#define CAIRN_SQL_CATALOG_PLACEMENT_GROUP_ADVICE_H

#include "base/arena.h"
#include "base/bytes.h"

enum { SAMPLED_WRITE_BYTES = 10, SAMPLED_WRITES_MAX = 96, ADVICE_TABLES_MAX = 128 };

/* What else makes a participant that logs. A lock or a guard does not. */
enum sampled_use {
    /* Plus a column's number: an index has changed that is local only in a group by that column. Plus 0: it never is. */
    SAMPLED_INDEX = 0x8000,
    SAMPLED_READ = 0xffff, /* the commit validates a read of the table */
};

struct sampled_write {
    uint32_t table;
    uint16_t column;
    uint32_t hash;
};
/* Adds it to one transaction's writes, unless they have it. */
void sampled_write_add(struct buf *writes, struct sampled_write write);

struct advised_table {
    uint32_t oid;
    uint16_t column; /* its number */
};

struct advised_group {
    struct advised_table *tables; /* two or more, by oid */
    size_t table_count;
    uint32_t partitions;
    unsigned transactions, local; /* those that write any of the tables; those of them whose commit would be one op */
};

/* Returns the number of groups. Bytes that are malformed end the sample. */
size_t group_advice(struct bytes sample, unsigned nodes, struct arena *arena, struct advised_group **out);

#endif
