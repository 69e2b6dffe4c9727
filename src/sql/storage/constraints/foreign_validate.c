/* foreign_validate.c - proves a foreign key for all rows of a table, for DDL and after a load.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It reads only the key's columns, and looks up each parent once, as long as it has the memory to remember it. A parent is locked only
 * if nothing else keeps it from being deleted before the commit:
 *
 *   The constraint has been committed as NOT VALID   Every writer obeys it, so one snapshot of both tables is the proof.
 *   The transaction has changed the parent table     It has locked that table, so its newest rows stay.
 *   Otherwise, as after a load                       Each parent is locked, as for an INSERT. */
#include "sql/catalog/partitions/partitions.h"
#include "sql/storage/bulk/load_memory.h"
#include "sql/storage/constraints/foreign_internal.h"

enum parent_proof { PARENTS_IN_SNAPSHOT, PARENTS_IN_LOCKED_TABLE, PARENTS_LOCKED };

struct validation {
    struct sql_txn *txn;
    struct reference reference;
    enum parent_proof proof;
    struct load_memory memory;
    struct arena known_keys;
    struct bytes_map known; /* the values of the child's columns that have been met */
    struct buf key;
    struct buf unknown; /* struct table_row: those of a batch whose values had not been met */
};

static bool is_first_with_key(struct validation *v, const struct value *row)
{
    enum { SLOT_BYTES = 96 }; /* for each key of the map, while it grows */
    const struct reference *reference = &v->reference;
    buf_clear(&v->key);
    for (size_t i = 0; i < reference->count; i++) {
        int column = reference->constraint->columns[i];
        value_encode(reference->child->columns[column].type, row[column], &v->key);
    }
    if (bytes_map_get(&v->known, buf_view(&v->key)) != NULL) return false;
    if (v->known_keys.bytes + v->known.count * SLOT_BYTES > v->memory.bytes) {
        bytes_map_deinit(&v->known);
        arena_reset(&v->known_keys);
    }
    bytes_map_add(&v->known, arena_bytes(&v->known_keys, buf_view(&v->key)), v);
    return true;
}

static bool look_up_parents(const struct validation *v, const struct relation *parent, const struct bytes *keys,
                            size_t count, struct data_value *out, struct sql_error *err)
{
    uint32_t rows_table;
    bool at_snapshot = v->proof == PARENTS_IN_SNAPSHOT;
    return table_attach_to_read(v->txn, parent, &rows_table, err) &&
           (!at_snapshot || scan_check_snapshot(v->txn, parent, err)) &&
           storage_get(v->txn, keys, count, DATA_NO_LOCK, DATA_KEYS_ONLY | (at_snapshot ? 0u : DATA_LATEST), out, err);
}

/* Notes only the rows whose parents it does not find. So it locks no parent, unless the validation is about to fail. */
static bool note_orphans(const struct validation *v, const struct table_row *rows, size_t count,
                         struct record_spool *notes, struct sql_error *err)
{
    typedef const struct relation *relation_pointer;
    struct sql_txn *txn = v->txn;
    const struct reference *reference = &v->reference;
    struct arena arena = {0};
    struct buf key = {0};
    relation_pointer *parents = ARENA_ARRAY(&arena, relation_pointer, count); /* NULL: the row is dealt with */
    struct bytes *keys = ARENA_ARRAY(&arena, struct bytes, count), *asked = ARENA_ARRAY(&arena, struct bytes, count);
    struct data_value *found = ARENA_ARRAY(&arena, struct data_value, count);
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        enum parent_need need = PARENT_IMPOSSIBLE;
        ok = foreign_parent_key(txn, reference->child, reference->constraint, rows[i].values, &arena, &parents[i], &key,
                                &need, err) &&
             (need != PARENT_IMPOSSIBLE || foreign_note_child(txn, reference, rows[i].values, notes, err));
        if (ok && need == PARENT_NEEDED) keys[i] = arena_bytes(&arena, buf_view(&key));
        else parents[i] = NULL;
    }
    for (size_t first = 0; ok && first < count; first++) {
        const struct relation *parent = parents[first];
        size_t asked_count = 0;
        if (parent == NULL) continue;
        for (size_t i = first; i < count; i++)
            if (parents[i] == parent) asked[asked_count++] = keys[i];
        ok = look_up_parents(v, parent, asked, asked_count, found, err);
        for (size_t i = first, at = 0; ok && i < count; i++) {
            if (parents[i] != parent) continue;
            parents[i] = NULL;
            ok = found[at++].found || foreign_note_child(txn, reference, rows[i].values, notes, err);
        }
    }
    buf_deinit(&key);
    arena_deinit(&arena);
    return ok;
}

static bool validate_rows(struct validation *v, const struct table_row *rows, size_t count, struct sql_error *err)
{
    struct record_spool notes = {0};
    buf_clear(&v->unknown);
    for (size_t i = 0; i < count; i++)
        if (is_first_with_key(v, rows[i].values)) buf_put(&v->unknown, &rows[i], sizeof *rows);
    rows = BUF_ITEMS(v->unknown, struct table_row);
    count = BUF_COUNT(v->unknown, struct table_row);
    bool ok = v->proof == PARENTS_LOCKED || note_orphans(v, rows, count, &notes, err);
    for (size_t i = 0; ok && v->proof == PARENTS_LOCKED && i < count; i++)
        ok = foreign_note_child(v->txn, &v->reference, rows[i].values, &notes, err);
    ok = ok && foreign_run_notes(v->txn, &notes, true, err);
    record_spool_clear(&notes);
    return ok;
}

/* The lock of a table does not always cover rows that lie in other Cairn tables, or in partitions. */
static enum parent_proof choose_proof(const struct reference *reference)
{
    const struct relation *parent = reference->parent;
    if (reference->child->version != DATA_OWN_VERSION) return PARENTS_IN_SNAPSHOT;
    bool is_locked = parent->version == DATA_OWN_VERSION && parent->placement.kind == PLACED_IN_DATABASE &&
                     !relation_is_partitioned(parent);
    return is_locked ? PARENTS_IN_LOCKED_TABLE : PARENTS_LOCKED;
}

bool storage_validate_foreign(struct sql_txn *txn, const struct relation *table, const struct constraint *foreign,
                              struct sql_error *err)
{
    struct validation v = {txn};
    struct table_scan *scan;
    if (!foreign_reference_of(txn, table, foreign, &v.reference)) return sql_txn_stale(txn, err);
    bool *wanted = ARENA_ARRAY(&txn->arena, bool, table->column_count);
    for (size_t i = 0; i < foreign->column_count; i++) wanted[foreign->columns[i]] = true;
    if (!scan_open_to_prove(txn, &(struct table_scan_options){table, .wanted = wanted}, &scan, err)) return false;
    v.proof = choose_proof(&v.reference);
    v.memory = load_take_memory(txn);
    bool ok = true;
    for (size_t count = 1; ok && count > 0;) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, err) && validate_rows(&v, rows, count, err);
        if (ok && txn->storage->progress.command == PROGRESS_VALIDATE) progress_count_rows(txn, count);
    }
    table_scan_close(scan);
    bytes_map_deinit(&v.known);
    arena_deinit(&v.known_keys);
    buf_deinit(&v.key);
    buf_deinit(&v.unknown);
    load_give_memory(v.memory);
    return ok;
}
