/* storage_internal.h - what the files of storage/ share. README.md has the formats of rows and index entries.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_STORAGE_STORAGE_INTERNAL_H
#define CAIRN_QUERY_STORAGE_STORAGE_INTERNAL_H

#include "query/session/session_internal.h"

enum { PREFIX_BYTES = 4, INDEX_ENTRY_BYTES_MAX = 8192, ROW_BYTES_MAX = 256 << 20 };

/* ---- row.c ---- */

struct index_expressions {
    const struct row_expression **keys; /* NULL for a plain column */
    const struct row_expression *predicate;
};

/* Each array runs beside the relation's own, and has NULL where there is no expression. */
struct table_expressions {
    const struct row_expression **generated, **checks;
    struct index_expressions *indexes;
};

bool table_expressions(struct sql_session *session, const struct relation *table, const struct table_expressions **out,
                       struct sql_error *err);

void row_encode(const struct relation *table, const struct value *values, struct buf *out);
/* The values may point into `stored`. `wanted` may be NULL. */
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

/* Appends the index's prefix and its first `count` keys. */
void index_put_keys(const struct relation *table, const struct index *index, const struct value *keys, size_t count,
                    struct buf *out);
/* Whether these keys are all of a unique index's, and can be held by one row only. */
bool index_keys_are_unique(const struct index *index, const struct value *keys, size_t count);

enum entry_kind { ENTRY_NONE /* a partial index leaves the row out */, ENTRY_PLAIN, ENTRY_UNIQUE };
/* Replaces `out` with the key of the row's entry; for the primary key, that is the key of the row. */
bool index_entry(struct sql_session *session, const struct relation *table, const struct index *index,
                 const struct value *values, struct bytes row_key, struct arena *scratch, struct buf *out,
                 enum entry_kind *out_kind, struct sql_error *err);

/* NOT NULL and CHECK. `existing` words the error for a row that was there before the constraint. */
bool row_check(struct sql_session *session, const struct relation *table, const struct value *values, bool existing,
               struct arena *scratch, struct sql_error *err);
/* Names the table and, if not NULL, the constraint in the error's fields. Returns false. */
bool blame_constraint(struct sql_session *session, const struct relation *table, const char *constraint,
                      struct sql_error *err);

/* ---- placed.c ---- */

struct placed_storage {
    uint32_t storage_id, table;
};
/* NULL if the key lies in the database's table. */
const struct placed_storage *placed_storage_of(const struct sql_session *session, struct bytes key);
struct bytes placed_key_to_stored(struct arena *arena, struct bytes key);
struct bytes placed_key_from_stored(struct arena *arena, struct bytes stored);
static inline bool placed_key_belongs(struct bytes stored, uint32_t storage_id)
{
    return stored.n > PREFIX_BYTES && get_be32(stored.p + stored.n - PREFIX_BYTES) == storage_id;
}
/* `values` are the leading keys of `primary`; if that is NULL, the partition key. */
void placed_put_hash(const struct relation *table, const struct index *primary, const struct value *values,
                     struct buf *out);

/* ---- elements.c ---- */

/* Either row may be NULL. */
bool element_index_keep(struct sql_session *session, const struct relation *table, const struct index *index,
                        const struct table_row *old_row, const struct table_row *new_row, struct arena *scratch,
                        struct sql_error *err);

/* ---- scan.c ---- */

/* table_scan_open, with data_read_flags of the caller's. */
struct table_scan *scan_open(struct sql_session *session, const struct table_scan_options *options, unsigned flags);
/* The keys must lie in one Cairn table. */
bool storage_get(struct sql_session *session, const struct bytes *keys, size_t count, enum data_lock lock,
                 unsigned flags, struct data_value *out, struct sql_error *err);

/* ---- pending.c ---- */

/* What the statement does to one key. */
struct pending {
    struct bytes key, value;
    bool removes; /* what was there when the statement began */
    bool adds;    /* `value` */
    bool unique;  /* adding it is an error if it exists */
    bool locked;  /* by this statement, which found `seen`; p == NULL if it was absent */
    struct bytes seen;
};

struct pending *pending_find(const struct sql_session *session, struct bytes key);
void pending_note_locked(struct sql_session *session, struct bytes key, const struct data_value *found);
void pending_remove(struct sql_session *session, struct bytes key);
bool pending_add(struct sql_session *session, struct bytes key, struct bytes value, bool unique, struct sql_error *err);
bool pending_make_room(struct sql_session *session, struct sql_error *err); /* after each row */
bool pending_flush(struct sql_session *session, struct sql_error *err);
void pending_clear(struct storage_session *storage);

/* ---- writer.c, foreign.c, statistics.c ---- */

/* The rows were in the table before: foreign keys, and checks that are NOT VALID, are not applied to them. */
void writer_set_rewriting(struct table_writer *writer);
/* One of the rows is NULL for an insert or a delete. */
bool foreign_note_change(struct sql_session *session, const struct relation *table, const struct value *old_values,
                         const struct value *new_values, struct sql_error *err);
void statistics_note_changes(struct sql_session *session, const struct relation *table, int64_t net_rows,
                             uint64_t changed_rows);
void statistics_end_transaction(struct sql_session *session, bool committed);

#endif
