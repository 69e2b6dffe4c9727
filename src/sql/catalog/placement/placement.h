/* placement.h - SQL tables that keep their rows in a Cairn table of their own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   creates, finds and collects those Cairn tables. Indexes stay in the database's table, unless they are local
 *            or their table has a home (regional.h).
 *            The tables of a group share one (table_group.h).
 * Guards:    each table has a marker key there, which every change of the definition rewrites. Statements guard the marker instead
 *            of the definition, so a write commits without visiting the database's table.
 * Threading: calls block the session's fiber. */
#ifndef CAIRN_SQL_CATALOG_PLACEMENT_PLACEMENT_H
#define CAIRN_SQL_CATALOG_PLACEMENT_PLACEMENT_H

#include "data/data.h"
#include "sql/catalog/schema.h"
#include "sql/catalog/txn/runtime.h"

struct sql_database;

/* Whether the rows are in the same Cairn table, and under the same member of a group. */
static inline bool placement_is_same(const struct placement *a, const struct placement *b)
{
    return a->home_oid == b->home_oid && a->member_id == b->member_id;
}

/* For a table that the transaction creates. If that does not commit, the Cairn table is collected. */
bool placement_create(struct sql_txn *txn, const struct relation *relation, struct bytes borders,
                      struct sql_error *err);
/* Makes the table a member of the group whose Cairn table its placement names. */
bool placement_join(struct sql_txn *txn, const struct relation *relation, struct sql_error *err);
/* The Cairn table that holds the rows of any SQL table. */
bool placement_table(struct sql_txn *txn, const struct relation *relation, uint32_t *out, struct sql_error *err);
/* The same, with any error in runtime->data_error. */
enum status placement_find_cached(struct sql_runtime *runtime, const struct relation *relation, uint32_t *out);
enum status placement_find(struct data_session *data, const struct sql_database *database,
                           const struct placement *placement, uint32_t *out, struct error *err);
/* Whether it is a placed table that is known to be unavailable. That must not hold up work on other tables, nor its DROP. */
bool placement_is_down(struct sql_txn *txn, const struct relation *relation);
/* What catalog_guard is for other tables. */
bool placement_guard(struct sql_txn *txn, const struct relation *relation, struct sql_error *err);
/* The same for a table that the statement only reads: see catalog_guard_read. */
bool placement_guard_read(struct sql_txn *txn, const struct relation *relation, struct sql_error *err);
/* The key that a table's users guard, in the Cairn table of its rows: its marker, or else its definition. It lies in `space`. */
enum { PLACEMENT_KEY_BYTES = 11 };
struct bytes placement_guarded_key(const struct relation *relation, uint8_t space[PLACEMENT_KEY_BYTES]);
/* Reads the marker of a table with a home. It fails as stale unless the session's view is as new as that. */
bool placement_confirm(struct sql_txn *txn, const struct relation *relation, struct sql_error *err);
/* Rewrites that marker for a definition that stays as it is. */
bool placement_mark_again(struct sql_txn *txn, const struct relation *relation, bool guarded, struct sql_error *err);
/* The Cairn table that has a table's statistics. */
enum status placement_find_statistics(struct data_session *data, const struct sql_database *database,
                                      const struct relation *relation, uint32_t *out, struct error *err);
/* The transaction stores this definition; or drops the table, if `stored` is empty. */
bool placement_mark(struct sql_txn *txn, const struct relation *relation, struct bytes stored, struct sql_error *err);

/* The value of a PREFIX_GARBAGE row for the rows of a placed table, or of a load. */
enum { PLACEMENT_GARBAGE_BYTES = 5 };
struct bytes placement_garbage(uint8_t out[PLACEMENT_GARBAGE_BYTES], const struct placement *placement,
                               bool whole_table);
/* The value of the row, under its member_id, for a table that has left its group. */
struct bytes placement_left_group(uint8_t out[PLACEMENT_GARBAGE_BYTES], const struct placement *placement);
/* Makes a storage id garbage unless the transaction commits, so that it can be loaded in bulk. `placement` is that of the
 * table whose Cairn table gets the keys, or NULL. The collector gives the record another version before it deletes any. */
bool placement_reserve(struct sql_txn *txn, uint32_t storage_id, const struct placement *placement,
                       uint64_t *out_version, struct sql_error *err);
/* Deletes what such a row names. ST_BUSY if it has to stay for now; ST_NOT_READY as for data_erase. */
enum status placement_collect(struct data_session *data, const struct sql_database *database,
                              const struct data_row *garbage, struct error *err);

/* The rows of a hashed table are in no order across partition keys, so a range of its primary key must fix so many leading
 * keys. 0 for any other index. */
size_t placement_leading_keys(const struct relation *table, const struct index *index);
/* How many of an index's buckets a scan reads that fixes so many leading keys. 1 if it is neither hashed nor local. */
uint32_t placement_buckets_read(const struct relation *table, const struct index *index, size_t equal_count);
/* Which key of an index is that column of the partition key; its key_count if none is. */
size_t placement_key_position(const struct relation *table, const struct index *index, size_t part);

/* Where a partition begins, of those that a hashed table is made with. */
static inline uint16_t placement_first_hash(uint32_t partitions, uint32_t partition)
{
    return (uint16_t)(partition * PLACEMENT_HASHES / partitions);
}

#endif
