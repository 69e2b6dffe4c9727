/* row.h - the encoding of rows and index entries, and the checks of one row. README.md has the formats.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_STORAGE_ROWS_ROW_H
#define CAIRN_SQL_STORAGE_ROWS_ROW_H

#include "rowset/entries.h"
#include "sql/bind/stored/row_expression.h"
#include "sql/catalog/txn/txn.h"
#include "sql/storage/storage.h"

enum { PREFIX_BYTES = 4, INDEX_ENTRY_BYTES_MAX = 8192, ROW_BYTES_MAX = 256 << 20 };

struct index_expressions {
    const struct row_expression **keys; /* NULL for a plain column */
    const struct row_expression *predicate;
};

/* Each array runs beside the relation's own, and has NULL where there is no expression. */
struct table_expressions {
    const struct row_expression **generated, **checks;
    struct index_expressions *indexes;
};

bool table_expressions(struct sql_txn *txn, const struct relation *table, const struct table_expressions **out,
                       struct sql_error *err);

/* The collation that an index's key has from its COLLATE, its column or its expression. */
bool index_key_collation(struct sql_txn *txn, const struct relation *table, const struct index_key *key,
                         struct arena *arena, uint32_t *out, struct sql_error *err);

/* Computes the keys of a row, unless the index's predicate leaves it out. */
bool index_key_values(struct sql_txn *txn, const struct relation *table, const struct index *index,
                      const struct value *values, struct arena *scratch, struct value *out, bool *out_included,
                      struct sql_error *err);

void row_encode(const struct relation *table, const struct value *values, struct buf *out);
/* The values may point into `stored`. `wanted` may be NULL. One more value follows those of the columns: the row's stamp
 * (row_stamp.h), or NULL. */
bool row_decode(const struct relation *table, struct bytes stored, const bool *wanted, struct arena *arena,
                struct value **out, struct sql_error *err);

static inline uint32_t index_storage(const struct relation *table, const struct index *index)
{
    return index == NULL || index->primary ? table->storage_id : index->storage_id;
}
static inline unsigned index_key_flags(const struct index_key *key)
{
    return (key->descending ? KEY_DESCENDING : 0u) | (key->nulls_first ? KEY_NULLS_FIRST : 0u);
}
static inline struct bytes key_without_prefix(struct bytes key)
{
    return bytes_of(key.p + PREFIX_BYTES, key.n - PREFIX_BYTES);
}
static inline struct bytes arena_bytes(struct arena *arena, struct bytes bytes)
{
    return bytes.n != 0 ? bytes_of(arena_copy(arena, bytes.p, bytes.n), bytes.n) : BYTES_LIT("");
}

/* Appends one key. The planner passes a sort key where the entries hold one; all others pass the text. */
void index_put_key(const struct index_key *key, struct value value, struct buf *out);
/* Appends the index's prefix and its first `count` keys. */
void index_put_keys(const struct relation *table, const struct index *index, const struct value *keys, size_t count,
                    struct buf *out);
/* Whether these keys are all of a unique index's, and can be held by one row only. */
bool index_keys_are_unique(const struct index *index, const struct value *keys, size_t count);

enum entry_kind { ENTRY_NONE /* a partial index leaves the row out */, ENTRY_PLAIN, ENTRY_UNIQUE };
/* Replaces `out` with the key of the row's entry; for the primary key, that is the key of the row. */
bool index_entry(struct sql_txn *txn, const struct relation *table, const struct index *index,
                 const struct value *values, struct bytes row_key, struct arena *scratch, struct buf *out,
                 enum entry_kind *out_kind, struct sql_error *err);

/* The value of an entry is its row's key without the storage id. If index_holds_values, that key has its length before it (lp),
 * and the INCLUDE columns follow as in a row. */
struct bytes entry_value_make(const struct relation *table, const struct index *index, const struct table_row *row,
                              struct arena *arena);
struct bytes entry_value_owner(const struct index *index, struct bytes value); /* that key */
/* Sets the INCLUDE columns in a row's values, which may then point into `value`. False if it is corrupt. */
bool entry_value_decode(const struct relation *table, const struct index *index, struct bytes value,
                        struct arena *arena, struct value *values);

/* For row_entries (upkeep.c). Zero is ready. The caller resets the arena when it is done with the entries. */
struct entry_scratch {
    struct arena arena;
    struct buf key;
};
void entry_scratch_deinit(struct entry_scratch *scratch);

/* The sorted entries of a row in any index but the primary key. They borrow the row's key. A NULL row has none. */
bool row_entries(struct sql_txn *txn, const struct relation *table, const struct index *index,
                 const struct table_row *row, struct entry_scratch *scratch, struct entry_list *out,
                 struct sql_error *err);

/* The index that a key belongs to, and its table; NULL if there is none. */
const struct index *index_of_key(struct sql_txn *txn, struct bytes key, const struct relation **out_table);

/* NOT NULL and CHECK. `existing` words the error for a row that was there before the constraint. */
bool row_check(struct sql_txn *txn, const struct relation *table, const struct value *values, bool existing,
               struct arena *scratch, struct sql_error *err);
/* Its parts. `column` and `check` are positions in the table's columns and constraints. */
bool row_check_not_null(struct sql_txn *txn, const struct relation *table, size_t column, const struct value *values,
                        bool existing, struct arena *scratch, struct sql_error *err);
bool row_check_constraint(struct sql_txn *txn, const struct relation *table, size_t check, const struct value *values,
                          bool existing, struct arena *scratch, struct sql_error *err);
bool row_check_item(struct sql_txn *txn, const struct relation *table, const struct value *values,
                    struct arena *scratch,
                    struct sql_error *err); /* of a DynamoDB table; it passes the rows of others */
void describe_failing_row(struct sql_txn *txn, const struct relation *table, const struct value *values,
                          struct arena *scratch, struct sql_error *err);
/* Names the table and, if not NULL, the constraint in the error's fields. Returns false. */
bool blame_constraint(struct sql_txn *txn, const struct relation *table, const char *constraint, struct sql_error *err);

#endif
