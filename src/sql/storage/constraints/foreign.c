/* foreign.c - checks foreign keys, and runs their actions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A change notes the key values that it adds to a child or takes from a parent. Once the statement's writes have reached
 * the transaction, the actions run, in rounds, since each may note more keys. Then one rule is checked for each key that
 * is left: a parent has it, or no child has it. The parent's key is locked either way, and a transaction that
 * loses a lock does not commit. foreign_children.c says why a search for children misses none.
 *
 * If the parent has PARTITION BY, a key is looked up in the partition that it is routed to, as its unique index has all columns of
 * the partition key. Only a table by region may lack one; there the key is searched for (across.h). A change of a partition notes keys for the foreign keys of the tables above it too.
 *
 * A DEFERRABLE primary key or unique constraint is noted and timed in the same way. Its index is not unique, since it must hold duplicates for
 * a while. The rule is that at most one row has the key. Whoever checks it holds a lock for that key until the commit, so of two
 * transactions that add a key, the one that checks second sees the other's row.
 *
 * So is an exclusion constraint. Its notes hold the key of a row, and exclusion.c checks them. */
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/txn/retake.h"
#include "data/txn/writers.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/indexes/outdated.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/txn/spool_owner.h"
#include "sql/catalog/txn/usage.h"
#include "sql/storage/constraints/across.h"
#include "sql/storage/constraints/exclusion.h"
#include "sql/storage/constraints/foreign_internal.h"
#include "sql/storage/write/triggers.h"

/* In its record it is followed by the values in the parent's types: the key, and after an update the new key. */
struct note {
    uint32_t child_oid, constraint_oid, kind;
};

struct timing {
    uint32_t constraint_oid;
    bool deferred;
    uint64_t
        checked_bytes; /* the deferred notes up to here have passed a SET CONSTRAINTS, this one or an earlier one */
};

bool foreign_reference_of(struct sql_txn *txn, const struct relation *child, const struct constraint *constraint,
                          struct reference *out)
{
    out->constraint = constraint;
    out->child = child;
    bool unique = constraint_is_key(constraint);
    out->parent = constraint->kind != CONSTRAINT_FOREIGN ? child : schema_object(&txn->names, constraint->parent_oid);
    out->count = constraint->column_count;
    out->nulls_are_equal = false;
    for (size_t i = 0; unique && i < child->index_count; i++)
        if (child->indexes[i].oid == constraint->index_oid) out->nulls_are_equal = child->indexes[i].nulls_not_distinct;
    for (size_t i = 0; out->parent != NULL && i < out->count; i++) {
        out->parent_columns[i] = unique ? constraint->columns[i]
                                        : relation_column_by_number(out->parent, constraint->parent_numbers[i]);
        if (out->parent_columns[i] < 0) return false;
        out->parent_types[i] = out->parent->columns[out->parent_columns[i]].type;
    }
    return out->parent != NULL;
}

/* False if the constraint has been dropped since. */
static bool reference_of_note(struct sql_txn *txn, const struct note *note, struct reference *out)
{
    const struct relation *child = schema_object(&txn->names, note->child_oid);
    for (size_t i = 0; child != NULL && i < child->constraint_count; i++)
        if (child->constraints[i].oid == note->constraint_oid)
            return foreign_reference_of(txn, child, &child->constraints[i], out);
    return false;
}

/* Types of one representation compare as they are, so that a bigint too large for an integer key is just not found. */
static bool convert(struct sql_txn *txn, uint32_t from, uint32_t to, struct value value, struct arena *arena,
                    struct value *out, struct sql_error *err)
{
    *out = value;
    if (from == to || (type_representation(from) == type_representation(to) && type_category(from) != 'D')) return true;
    struct sql_context context = sql_txn_local_context(txn, arena, err);
    return value_cast(&context, from, to, -1, CAST_ASSIGNMENT, value, out);
}

static bool child_key(struct sql_txn *txn, const struct reference *reference, const struct value *row,
                      struct arena *arena, struct value *out, size_t *out_nulls, struct sql_error *err)
{
    *out_nulls = 0;
    for (size_t i = 0; i < reference->count; i++) {
        int column = reference->constraint->columns[i];
        *out_nulls += row[column].null && !reference->nulls_are_equal;
        if (!convert(txn, reference->child->columns[column].type, reference->parent_types[i], row[column], arena,
                     &out[i], err))
            return false;
    }
    return true;
}

/* ---- noting ---- */

static struct buf *begin_note(struct record_spool *notes, struct note note)
{
    struct buf *record = record_spool_begin(notes);
    buf_put(record, &note, sizeof note);
    return record;
}

static bool add_note(struct sql_txn *txn, struct record_spool *notes, struct note note, struct bytes values,
                     struct sql_error *err)
{
    buf_put_bytes(begin_note(notes, note), values);
    return record_spool_end(notes, runtime_spool_owner(&txn->runtime), err);
}

bool foreign_put_note(struct sql_txn *txn, struct record_spool *notes, const struct reference *reference,
                      enum note_kind kind, const struct value *key, const struct value *new_key, struct sql_error *err)
{
    struct buf *record = begin_note(notes, (struct note){reference->child->oid, reference->constraint->oid, kind});
    for (size_t i = 0; i < reference->count; i++) value_encode(reference->parent_types[i], key[i], record);
    for (size_t i = 0; new_key != NULL && i < reference->count; i++)
        value_encode(reference->parent_types[i], new_key[i], record);
    return record_spool_end(notes, runtime_spool_owner(&txn->runtime), err);
}

static bool same_columns(const struct relation *table, const int *columns, size_t count, const struct value *a,
                         const struct value *b)
{
    for (size_t i = 0; i < count; i++)
        if (value_compare(table->columns[columns[i]].type, a[columns[i]], b[columns[i]]) != 0) return false;
    return true;
}

bool foreign_note_child(struct sql_txn *txn, const struct reference *reference, const struct value *row,
                        struct record_spool *notes, struct sql_error *err)
{
    struct value key[INDEX_KEYS_MAX];
    size_t nulls;
    struct arena scratch = {0};
    bool ok = child_key(txn, reference, row, &scratch, key, &nulls, err);
    if (ok && nulls == 0) ok = foreign_put_note(txn, notes, reference, NOTE_CHILD_ADDED, key, NULL, err);
    arena_deinit(&scratch);
    if (!ok || nulls == 0 || nulls == reference->count || !reference->constraint->match_full) return ok;
    sql_error_set(err, "23503", "insert or update on table \"%s\" violates foreign key constraint \"%s\"",
                  reference->child->name, reference->constraint->name);
    sql_error_detail(err, "MATCH FULL does not allow mixing of null and nonnull key values.");
    return blame_constraint(txn, reference->child, reference->constraint->name, err);
}

/* Equal keys can be written differently, as 'a' and 'A' of citext, or 1.0 and 1.00. */
static bool same_spelling(const struct reference *reference, const struct value *a, const struct value *b)
{
    struct buf first = {0}, second = {0};
    for (size_t i = 0; i < reference->count; i++) {
        value_encode(reference->parent_types[i], a[reference->parent_columns[i]], &first);
        value_encode(reference->parent_types[i], b[reference->parent_columns[i]], &second);
    }
    bool same = bytes_equal(buf_view(&first), buf_view(&second));
    buf_deinit(&first);
    buf_deinit(&second);
    return same;
}

static bool note_parent(struct sql_txn *txn, const struct reference *reference, const struct value *old_row,
                        const struct value *new_row, struct sql_error *err)
{
    struct value key[INDEX_KEYS_MAX], new_key[INDEX_KEYS_MAX];
    if (new_row != NULL &&
        same_columns(reference->parent, reference->parent_columns, reference->count, old_row, new_row) &&
        (reference->constraint->on_update != FOREIGN_CASCADE || same_spelling(reference, old_row, new_row)))
        return true;
    for (size_t i = 0; i < reference->count; i++) {
        key[i] = old_row[reference->parent_columns[i]];
        if (key[i].null) return true;
        if (new_row != NULL) new_key[i] = new_row[reference->parent_columns[i]];
    }
    return foreign_put_note(txn, &txn->storage->checks, reference,
                            new_row != NULL ? NOTE_PARENT_UPDATED : NOTE_PARENT_DELETED, key,
                            new_row != NULL ? new_key : NULL, err);
}

/* `moves_out`: an update has taken the row out of the parent, which is a partition with partitions of its own. */
static bool note_for_children(struct sql_txn *txn, const struct relation *parent, const struct value *old_row,
                              const struct value *new_row, bool moves_out, struct sql_error *err)
{
    struct reference reference;
    uint32_t position = 0;
    for (const struct relation *child; (child = schema_next_child(&txn->names, parent, &position)) != NULL;) {
        for (size_t i = 0; i < child->constraint_count; i++) {
            /* A partition leaves a key to the table that it has it from, where an action can move a row to another partition. */
            if (child->constraints[i].parent_oid != parent->oid ||
                partition_parent_constraint(&txn->names, child, &child->constraints[i]) != NULL)
                continue;
            if (!foreign_reference_of(txn, child, &child->constraints[i], &reference)) return sql_txn_stale(txn, err);
            enum foreign_action action = child->constraints[i].on_delete;
            if (moves_out && action != FOREIGN_NO_ACTION && action != FOREIGN_RESTRICT) /* as in PostgreSQL */
                return sql_fail(
                    err, "0A000",
                    "moving a row out of \"%s\" is not supported, as it would run the ON DELETE action of foreign key \"%s\"",
                    parent->name, child->constraints[i].name);
            if (!note_parent(txn, &reference, old_row, new_row, err)) return false;
        }
    }
    return true;
}

static bool is_below(struct sql_txn *txn, const struct relation *table, const struct relation *above)
{
    while (table != NULL && table->oid != above->oid) table = partition_parent(&txn->names, table);
    return table != NULL;
}

static bool note_at_all_levels(struct sql_txn *txn, const struct relation *table, const struct value *old_row,
                               const struct value *new_row, struct row_move move, struct sql_error *err)
{
    struct arena scratch = {0};
    bool ok = true;
    for (; ok && table != NULL; table = partition_parent(&txn->names, table)) {
        bool moves_within = is_below(txn, move.to, table);
        bool moves_out = move.to != NULL && !moves_within && relation_is_partitioned(table);
        ok = note_for_children(txn, table, old_row, moves_within ? move.values : new_row, moves_out, err);
        old_row = row_for_parent(&scratch, table, old_row);
        new_row = row_for_parent(&scratch, table, new_row);
    }
    arena_deinit(&scratch);
    return ok;
}

bool foreign_keys_enabled(const struct sql_txn *txn, const struct relation *table)
{
    return !txn->settings->as_replica && !table->foreign_keys_disabled;
}

bool foreign_note_change(struct sql_txn *txn, const struct relation *table, const struct value *old_values,
                         const struct value *new_values, struct row_move move, struct sql_error *err)
{
    struct reference reference;
    bool enabled = foreign_keys_enabled(txn, table);
    for (size_t i = 0; new_values != NULL && i < table->constraint_count; i++) {
        const struct constraint *constraint = &table->constraints[i];
        if (constraint->kind == CONSTRAINT_FOREIGN ? !enabled
                                                   : !(constraint_is_key(constraint) && constraint->deferrable))
            continue;
        if (old_values != NULL &&
            same_columns(table, constraint->columns, constraint->column_count, old_values, new_values))
            continue;
        if (!foreign_reference_of(txn, table, constraint, &reference)) return sql_txn_stale(txn, err);
        if (!foreign_note_child(txn, &reference, new_values, &txn->storage->checks, err)) return false;
    }
    return !enabled || old_values == NULL || note_at_all_levels(txn, table, old_values, new_values, move, err);
}

bool foreign_note_exclusions(struct sql_txn *txn, const struct relation *table, const struct table_row *old,
                             const struct table_row *row, struct sql_error *err)
{
    for (const struct constraint *constraint = table->constraints;
         constraint < table->constraints + table->constraint_count; constraint++) {
        bool needed = false;
        if (constraint->kind == CONSTRAINT_EXCLUSION &&
            !exclusion_needs_check(txn, table, constraint, old, row, &needed, err))
            return false;
        struct note note = {table->oid, constraint->oid, NOTE_CHILD_ADDED};
        if (needed && !add_note(txn, &txn->storage->checks, note, row->key, err)) return false;
    }
    return true;
}

/* ---- batches of keys ---- */

/* Replaces `out` with the key of these values in the parent's unique index, whose columns may be in another order. */
static void put_parent_key(const struct reference *reference, const struct relation *table, const struct index *index,
                           const struct value *values, struct buf *out)
{
    struct value ordered[INDEX_KEYS_MAX];
    ASSERT(index != NULL && index->key_count == reference->count);
    for (size_t k = 0; k < index->key_count; k++)
        for (size_t i = 0; i < reference->count; i++)
            if (column_in(table, reference->parent, reference->parent_columns[i]) == index->keys[k].column)
                ordered[k] = values[i];
    buf_clear(out);
    index_put_keys(table, index, ordered, index->key_count, out);
}

static void make_parent_key(struct batch *batch, const struct value *values)
{
    const struct reference *reference = &batch->reference;
    put_parent_key(reference, reference->parent,
                   schema_index(&batch->txn->names, reference->constraint->index_oid, NULL), values, &batch->key);
}

/* A check only locks the parent's rows. */
static void guard_parent(struct sql_txn *txn, const struct relation *parent)
{
    catalog_guard_for_locks(txn, true);
    catalog_guard(txn, parent);
    catalog_guard_for_locks(txn, false);
}

/* Finds the table that would hold the parent row, and the row's key in that table's unique index. *out_table is NULL if no partition
 * would, and the table by region itself if any might. */
static bool locate_parent(struct sql_txn *txn, const struct reference *reference, const struct value *values,
                          const struct relation **out_table, bool *out_primary, struct buf *out_key,
                          struct sql_error *err)
{
    const struct relation *table = reference->parent;
    const struct index *index = schema_index(&txn->names, reference->constraint->index_oid, NULL);
    if (relation_is_partitioned(table) && !index_crosses_regions(table, index)) {
        struct value *row = mem_zalloc(table->column_count * sizeof *row);
        for (size_t i = 0; i < reference->count; i++) row[reference->parent_columns[i]] = values[i];
        while (table != NULL && relation_is_partitioned(table)) {
            guard_parent(txn, table);
            table = partition_for_row(&txn->names, table, row, out_key);
        }
        mem_free(row);
        if (table != NULL && (index = partition_index(table, index)) == NULL)
            return sql_fail(err, "42830", "partition \"%s\" has no unique index for foreign key \"%s\"", table->name,
                            reference->constraint->name);
    }
    if (table != NULL && !index_check_icu(index, err)) return false;
    *out_table = table;
    *out_primary = index->primary;
    if (table != NULL) put_parent_key(reference, table, index, values, out_key);
    return true;
}

bool foreign_parent_key(struct sql_txn *txn, const struct relation *table, const struct constraint *foreign,
                        const struct value *values, struct arena *arena, const struct relation **out_table,
                        struct buf *out, enum parent_need *out_need, struct sql_error *err)
{
    struct reference reference;
    struct value key[INDEX_KEYS_MAX];
    size_t nulls;
    if (!foreign_reference_of(txn, table, foreign, &reference)) return sql_txn_stale(txn, err);
    if (!child_key(txn, &reference, values, arena, key, &nulls, err)) return false;
    *out_need = nulls == 0                                       ? PARENT_NEEDED
                : foreign->match_full && nulls < reference.count ? PARENT_IMPOSSIBLE
                                                                 : PARENT_NOT_NEEDED;
    if (nulls != 0) return true;
    bool primary;
    if (!locate_parent(txn, &reference, key, out_table, &primary, out, err)) return false;
    if (*out_table != NULL && table_is_by_region(*out_table)) {
        const struct index *index = schema_index(&txn->names, foreign->index_oid, NULL);
        struct bytes wanted = buf_view(out);
        if (!across_find(txn, reference.parent, index, &wanted, 1, 0, out_table, err)) return false;
        if (*out_table != NULL) put_be32(out->p, index_storage(*out_table, partition_index(*out_table, index)));
    }
    if (*out_table == NULL) *out_need = PARENT_IMPOSSIBLE;
    return true;
}

static struct noted_key *find_noted(struct batch *batch)
{
    return bytes_map_get(&batch->by_key, buf_view(&batch->key));
}

static void batch_index(struct batch *batch, struct noted_key key)
{
    make_parent_key(batch, key.values);
    if (find_noted(batch) != NULL) return;
    key.parent_key = arena_bytes(&batch->arena, buf_view(&batch->key));
    batch->keys[batch->count] = key;
    bytes_map_add(&batch->by_key, key.parent_key, &batch->keys[batch->count++]);
}

bool foreign_key_of_child(struct batch *batch, const struct value *row, struct arena *scratch,
                          const struct noted_key **out, struct sql_error *err)
{
    struct value key[INDEX_KEYS_MAX];
    size_t nulls;
    if (!child_key(batch->txn, &batch->reference, row, scratch, key, &nulls, err)) return false;
    make_parent_key(batch, key);
    *out = nulls == 0 ? find_noted(batch) : NULL;
    return true;
}

static void batch_add(struct batch *batch, struct bytes encoded)
{
    size_t count = batch->reference.count;
    struct value *values = ARENA_ARRAY(&batch->arena, struct value, 2 * count);
    struct reader in = reader_of(encoded);
    for (size_t i = 0; reader_left(&in) > 0; i++)
        ASSERT(value_decode(&batch->arena, batch->reference.parent_types[i % count], &in, &values[i]));
    batch_index(batch, (struct noted_key){.values = values, .new_values = values + count});
}

static void batch_forget_keys(struct batch *batch)
{
    bytes_map_deinit(&batch->by_key);
    batch->count = 0;
}

/* A foreign key may refer to a unique index that is not the primary key, while FOR UPDATE locks only the row. So a new child locks
 * the row too, and does so before the entry, in the order of a transaction that deletes the parent. */
static bool share_parent_rows(struct batch *batch, const struct relation *parent, const struct bytes *entries,
                              size_t entry_count, struct data_value *found, struct sql_error *err)
{
    if (!storage_get(batch->txn, entries, entry_count, DATA_NO_LOCK, DATA_LATEST, found, err)) return false;
    struct bytes *rows = arena_alloc(&batch->arena, entry_count * sizeof *rows);
    size_t count = 0;
    const struct relation *table;
    const struct index *index = entry_count != 0 ? index_of_key(batch->txn, entries[0], &table) : NULL;
    for (size_t i = 0; index != NULL && i < entry_count; i++)
        if (found[i].found)
            rows[count++] = storage_row_key(&batch->arena, parent, entry_value_owner(index, found[i].value));
    return count == 0 || storage_get(batch->txn, rows, count, DATA_KEY_SHARE,
                                     progress_constraint_lock_flags(batch->txn) | DATA_KEYS_ONLY, found, err);
}

struct parent_row {
    const struct relation *table; /* NULL once it is locked, or if it can't exist */
    struct bytes key;
    bool in_primary_key, found;
};

/* Above READ COMMITTED a new child needs a parent that its snapshot has too. `found` is what the keys hold now. */
static bool require_in_snapshot(struct batch *batch, const struct relation *parent, const struct bytes *keys,
                                size_t count, struct data_value *found, struct sql_error *err)
{
    struct sql_txn *txn = batch->txn;
    hlc_t snapshot = txn_snapshot_time(txn->data);
    if (batch->kind != NOTE_CHILD_ADDED || batch->validates || txn->settings->isolation == SQL_READ_COMMITTED ||
        snapshot == 0)
        return true;
    struct bytes *changed = ARENA_ARRAY(&batch->arena, struct bytes, count);
    struct data_value **now = ARENA_ARRAY(&batch->arena, struct data_value *, count);
    size_t changed_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (found[i].found && (found[i].version <= snapshot || found[i].version == DATA_OWN_VERSION)) continue;
        changed[changed_count] = keys[i];
        now[changed_count++] = &found[i];
    }
    if (changed_count == 0) return true;
    /* Most were only updated. A read of the transaction's own would make a SERIALIZABLE one fail for that. */
    struct data_value *then = ARENA_ARRAY(&batch->arena, struct data_value, changed_count);
    struct data_session *past = storage_open_past(txn, snapshot);
    bool ok = storage_get_through(txn, past, changed, changed_count, DATA_NO_LOCK, DATA_KEYS_ONLY, then, err);
    data_session_close(past);
    for (size_t i = 0; ok && i < changed_count; i++) {
        if (then[i].found == now[i]->found) continue;
        if (!storage_get(txn, &changed[i], 1, DATA_NO_LOCK, DATA_KEYS_ONLY, &then[i], err)) return false;
        bool redefined = parent->version > snapshot && parent->version != DATA_OWN_VERSION;
        if (then[i].found != now[i]->found && (then[i].found || redefined))
            return sql_fail(err, "40001", "could not serialize access due to concurrent update");
        now[i]->found = then[i].found;
    }
    return ok;
}

enum foreign_action foreign_action_of(const struct constraint *constraint, enum note_kind kind)
{
    return kind == NOTE_PARENT_DELETED   ? constraint->on_delete
           : kind == NOTE_PARENT_UPDATED ? constraint->on_update
                                         : FOREIGN_NO_ACTION;
}

/* Before an action the keys are only locked, which is no scan. `parent` may be a partition. */
static void count_look_ups(struct batch *batch, const struct relation *parent, const struct data_value *found,
                           size_t count)
{
    const struct reference *reference = &batch->reference;
    if (foreign_action_of(reference->constraint, batch->kind) != FOREIGN_NO_ACTION) return;
    const struct index *index = schema_index(&batch->txn->names, reference->constraint->index_oid, NULL);
    if (index != NULL && parent != reference->parent) index = partition_index(parent, index);
    uint64_t rows = 0;
    for (size_t i = 0; i < count; i++) rows += found[i].found;
    if (index != NULL)
        usage_add_reading(&batch->txn->runtime, parent, index, (struct usage_reading){count, rows, rows});
}

/* Locks the first of the rows, and the others of its table. */
static bool lock_in_table(struct batch *batch, struct parent_row *rows, size_t row_count, struct sql_error *err)
{
    const struct relation *parent = rows[0].table;
    size_t count = 0;
    for (size_t i = 0; i < row_count; i++) count += rows[i].table == parent;
    struct bytes *keys = arena_alloc(&batch->arena, count * sizeof *keys);
    struct data_value *found = arena_alloc(&batch->arena, count * sizeof *found);
    for (size_t i = 0, at = 0; i < row_count; i++)
        if (rows[i].table == parent) keys[at++] = rows[i].key;
    uint32_t table;
    if (!table_attach_to_lock(batch->txn, parent, &table, err)) return false;
    enum data_lock lock = batch->kind == NOTE_CHILD_ADDED ? DATA_KEY_SHARE : DATA_EXCLUSIVE;
    if (lock == DATA_KEY_SHARE && MUTATION("sql_parent_not_locked")) lock = DATA_NO_LOCK;
    if (lock == DATA_KEY_SHARE && !rows[0].in_primary_key && !share_parent_rows(batch, parent, keys, count, found, err))
        return false;
    if (!storage_get(batch->txn, keys, count, lock,
                     progress_constraint_lock_flags(batch->txn) |
                         (lock == DATA_EXCLUSIVE ? DATA_LOCK_WRITTEN : DATA_KEYS_ONLY),
                     found, err) ||
        !require_in_snapshot(batch, parent, keys, count, found, err))
        return false;
    count_look_ups(batch, parent, found, count);
    for (size_t i = 0, at = 0; i < row_count; i++)
        if (rows[i].table == parent) rows[i] = (struct parent_row){.found = found[at++].found};
    return true;
}

static bool lock_rows(struct batch *batch, struct parent_row *rows, size_t count, struct sql_error *err)
{
    for (size_t i = 0; i < count; i++)
        if (rows[i].table != NULL && !lock_in_table(batch, rows + i, count - i, err)) return false;
    return true;
}

/* Locks each key in the partition that has it, and in all of them if none has, or if the row moves meanwhile. */
static bool lock_across_regions(struct batch *batch, struct parent_row *rows, struct sql_error *err)
{
    typedef const struct relation *table_pointer;
    const struct relation *parent = batch->reference.parent;
    const struct index *index = schema_index(&batch->txn->names, batch->reference.constraint->index_oid, NULL);
    struct bytes *keys = ARENA_ARRAY(&batch->arena, struct bytes, batch->count);
    table_pointer *holders = ARENA_ARRAY(&batch->arena, table_pointer, batch->count);
    for (size_t i = 0; i < batch->count; i++) keys[i] = rows[i].key;
    if (!across_find(batch->txn, parent, index, keys, batch->count, DATA_LATEST, holders, err)) return false;
    for (size_t round = 0; round <= partition_count(parent); round++) {
        for (size_t i = 0; i < batch->count; i++) {
            const struct relation *table = round == 0 ? holders[i]
                                                      : partition_at(&batch->txn->names, parent, round - 1);
            rows[i].table = NULL;
            if (!rows[i].found && table != NULL && partition_index(table, index) != NULL)
                rows[i] = (struct parent_row){table, across_key(&batch->arena, table, index, keys[i]), index->primary};
        }
        if (!lock_rows(batch, rows, batch->count, err)) return false;
    }
    return true;
}

/* Locks the keys in the parent. With `only_missing`, those that the parent has are taken out of the batch. */
static bool lock_parents(struct batch *batch, bool only_missing, struct sql_error *err)
{
    size_t count = batch->count;
    struct parent_row *rows = ARENA_ARRAY(&batch->arena, struct parent_row, count);
    for (size_t i = 0; i < count; i++) {
        if (!locate_parent(batch->txn, &batch->reference, batch->keys[i].values, &rows[i].table,
                           &rows[i].in_primary_key, &batch->key, err))
            return false;
        rows[i].key = arena_bytes(&batch->arena, buf_view(&batch->key));
    }
    bool searches = count != 0 && rows[0].table != NULL && table_is_by_region(rows[0].table);
    if (!(searches ? lock_across_regions(batch, rows, err) : lock_rows(batch, rows, count, err))) return false;
    if (!only_missing) return true;
    batch_forget_keys(batch);
    for (size_t i = 0; i < count; i++)
        if (!rows[i].found) batch_index(batch, batch->keys[i]);
    return true;
}

/* The locks are advisory ones of a third kind, on a hash of the key. Who has changed the table's definition needs none. */
static bool lock_unique_keys(struct batch *batch, struct sql_error *err)
{
    enum { KEY_BYTES = 13 };
    struct sql_txn *txn = batch->txn;
    if (batch->reference.child->version == DATA_OWN_VERSION) return true;
    struct bytes *keys = ARENA_ARRAY(&batch->arena, struct bytes, batch->count);
    for (size_t i = 0; i < batch->count; i++) {
        uint8_t *key = arena_alloc(&batch->arena, KEY_BYTES);
        put_be32(key, PREFIX_ADVISORY);
        key[4] = 2;
        put_be64(key + 5, hash64(batch->keys[i].parent_key, 0));
        keys[i] = bytes_of(key, KEY_BYTES);
    }
    return storage_get(txn, keys, batch->count, DATA_EXCLUSIVE, DATA_LATEST,
                       ARENA_ARRAY(&batch->arena, struct data_value, batch->count), err);
}

static bool run_batch(struct batch *batch, struct sql_error *err)
{
    enum foreign_action action = foreign_action_of(batch->reference.constraint, batch->kind);
    bool unique = constraint_is_key(batch->reference.constraint);
    if (unique ? !lock_unique_keys(batch, err) : !lock_parents(batch, action == FOREIGN_NO_ACTION, err)) return false;
    if (batch->count == 0) return true;
    bool ok = foreign_visit_children(batch, err);
    /* Updated children are held back until the last batch, which would else take their new keys for old ones. */
    return ok && (batch->kind == NOTE_PARENT_UPDATED || pending_flush(batch->txn, err));
}

/* ---- running the notes ---- */

/* A pass over the notes of a spool, which must not change meanwhile. */
struct note_pass {
    struct sql_txn *txn;
    const struct record_spool *notes;
    struct sql_error *err;
    struct spool_cursor reader;
    bool has_failed; /* whoever makes the pass may set this too, which ends it */
    struct note note;
    struct bytes values;
};

static bool next_note(struct note_pass *pass)
{
    struct bytes record;
    if (pass->has_failed || !spool_cursor_has_next(&pass->reader, pass->notes)) return false;
    pass->has_failed = !storage_next_record(pass->txn, &pass->reader, pass->notes, &record, pass->err);
    if (pass->has_failed) return false;
    memcpy(&pass->note, record.p, sizeof pass->note);
    pass->values = bytes_of(record.p + sizeof pass->note, record.n - sizeof pass->note);
    return true;
}

static bool end_pass(struct note_pass *pass)
{
    spool_cursor_clear(&pass->reader);
    return !pass->has_failed;
}

/* Runs the batch, or for an exclusion constraint checks the rows, and empties both. */
static bool run_gathered(struct batch *batch, struct buf *row_keys, struct sql_error *err)
{
    const struct reference *reference = &batch->reference;
    bool ok = (batch->count == 0 || run_batch(batch, err)) &&
              (row_keys->n == 0 ||
               exclusion_check_rows(batch->txn, reference->child, reference->constraint, buf_view(row_keys), err));
    batch_forget_keys(batch);
    arena_reset(&batch->arena);
    buf_clear(row_keys);
    return ok;
}

/* Runs the notes of the first note's constraint and kind, and leaves the others in `rest`. */
static bool run_first_group(struct sql_txn *txn, const struct record_spool *notes, bool validates,
                            struct record_spool *rest, struct sql_error *err)
{
    enum { GATHERED_BYTES_MAX = 4 << 20 }; /* a batch holds the values of repeated keys too */
    struct note_pass pass = {txn, notes, err};
    if (!next_note(&pass)) return end_pass(&pass);
    struct note first = pass.note;
    struct batch batch;
    batch.txn = txn;
    batch.kind = first.kind;
    batch.validates = validates;
    batch.arena = (struct arena){0};
    batch.count = 0;
    batch.by_key = (struct bytes_map){0};
    batch.key = (struct buf){0};
    bool exists = reference_of_note(txn, &first, &batch.reference);
    struct buf row_keys = {0};
    do {
        if (pass.note.constraint_oid != first.constraint_oid || pass.note.kind != first.kind)
            pass.has_failed = !add_note(txn, rest, pass.note, pass.values, err);
        else if (exists && batch.reference.constraint->kind == CONSTRAINT_EXCLUSION) buf_put_lp(&row_keys, pass.values);
        else if (exists) batch_add(&batch, arena_bytes(&batch.arena, pass.values));
        bool is_full = batch.count == FOREIGN_BATCH_KEYS || batch.arena.bytes + row_keys.n > GATHERED_BYTES_MAX;
        if (is_full && !pass.has_failed) pass.has_failed = !run_gathered(&batch, &row_keys, err);
    } while (next_note(&pass));
    bool ok = end_pass(&pass) && run_gathered(&batch, &row_keys, err);
    batch_forget_keys(&batch);
    buf_deinit(&row_keys);
    arena_deinit(&batch.arena);
    buf_deinit(&batch.key);
    return ok && pending_flush(txn, err);
}

/* The key of the parent's row, if the note is that of a new child whose check will lock that row in the database's own table. */
static bool plain_parent_row(struct sql_txn *txn, const struct note *note, struct bytes values, struct arena *arena,
                             struct bytes *out)
{
    struct reference reference;
    struct value key[INDEX_KEYS_MAX];
    if (note->kind != NOTE_CHILD_ADDED || !reference_of_note(txn, note, &reference) ||
        reference.constraint->kind != CONSTRAINT_FOREIGN || relation_is_partitioned(reference.parent) ||
        reference.parent->placement.kind != PLACED_IN_DATABASE)
        return false;
    const struct index *index = schema_index(&txn->names, reference.constraint->index_oid, NULL);
    if (!index->primary) return false;
    struct reader in = reader_of(values);
    struct buf encoded = {0};
    for (size_t i = 0; i < reference.count; i++) ASSERT(value_decode(arena, reference.parent_types[i], &in, &key[i]));
    guard_parent(txn, reference.parent);
    put_parent_key(&reference, reference.parent, index, key, &encoded);
    *out = arena_bytes(arena, buf_view(&encoded));
    buf_deinit(&encoded);
    return true;
}

/* Only about time: locks the parents of the first checks in one request, after which those checks send nothing. It stops at a lock that
 * is held, so a statement that has to wait holds none that it would not have reached. */
static bool lock_first_parents(struct sql_txn *txn, const struct record_spool *notes, struct sql_error *err)
{
    struct bytes keys[DATA_SHARED_AHEAD_MAX];
    struct arena arena = {0};
    struct note_pass pass = {txn, notes, err};
    size_t count = 0;
    bool has_several_constraints = false;
    for (uint32_t first_oid = 0; count < DATA_SHARED_AHEAD_MAX && next_note(&pass); count++) {
        if (!plain_parent_row(txn, &pass.note, pass.values, &arena, &keys[count])) break;
        if (count == 0) first_oid = pass.note.constraint_oid;
        has_several_constraints |= pass.note.constraint_oid != first_oid;
    }
    bool ok = end_pass(&pass);
    enum status st = ok && has_several_constraints && !MUTATION("sql_parent_not_locked")
                         ? data_share_ahead(txn->data, txn->database->table, keys, count, &txn->data_error)
                         : ST_OK;
    arena_deinit(&arena);
    return ok && sql_txn_ok(txn, st, err);
}

/* The table at the other end of a key may have been altered since the transaction's last statement began, or is being altered now. Notes
 * name no definitions, so the checks can go on with the new one, even where the statement can't start again. */
static bool lock_other_ends(struct sql_txn *txn, const struct record_spool *notes, struct sql_error *err)
{
    struct note_pass pass = {txn, notes, err};
    struct reference reference;
    for (struct note last = {0}; !txn->identity.rules.maintains && next_note(&pass); last = pass.note) {
        if ((pass.note.constraint_oid == last.constraint_oid && pass.note.kind == last.kind) ||
            !reference_of_note(txn, &pass.note, &reference))
            continue;
        const struct relation *other = pass.note.kind == NOTE_CHILD_ADDED ? reference.parent : reference.child;
        pass.has_failed = !relation_lock(txn, other, TABLE_ROW_SHARE, 0, err) ||
                          (relation_has_changed(txn, other) && !catalog_refresh_if_reachable(txn, err));
    }
    return end_pass(&pass);
}

bool foreign_run_notes(struct sql_txn *txn, struct record_spool *notes, bool validates, struct sql_error *err)
{
    if (notes->bytes == 0) return true;
    bool is_load = (progress_constraint_lock_flags(txn) & DATA_LOCK_RETAKEN) != 0;
    bool ok = lock_other_ends(txn, notes, err) && (is_load || lock_first_parents(txn, notes, err));
    while (ok && notes->bytes > 0) {
        struct record_spool rest = {0};
        ok = run_first_group(txn, notes, validates, &rest, err);
        record_spool_clear(notes);
        *notes = rest;
    }
    record_spool_clear(notes);
    return ok;
}

static struct timing *timing_at(const struct sql_txn *txn, size_t i)
{
    return &BUF_ITEMS(txn->storage->timings, struct timing)[i];
}

bool storage_is_deferred(const struct sql_txn *txn, uint32_t oid, bool deferrable, bool initially_deferred)
{
    for (size_t i = BUF_COUNT(txn->storage->timings, struct timing); deferrable && i > 0; i--) {
        const struct timing *timing = timing_at(txn, i - 1);
        if (timing->constraint_oid == 0 || timing->constraint_oid == oid) return timing->deferred;
    }
    return initially_deferred;
}

static bool is_deferred(const struct sql_txn *txn, const struct constraint *constraint)
{
    return storage_is_deferred(txn, constraint->oid, constraint->deferrable, constraint->initially_deferred);
}

/* Copies each note from `position` on to the spool of its time. A spool may be NULL. */
static bool sort_notes(struct sql_txn *txn, const struct record_spool *notes, uint64_t position,
                       struct record_spool *actions, struct record_spool *checks, struct record_spool *deferred,
                       struct sql_error *err)
{
    struct note_pass pass = {txn, notes, err, {position}};
    struct reference reference = {0};
    while (next_note(&pass)) {
        if (reference.constraint == NULL || reference.constraint->oid != pass.note.constraint_oid) {
            if (!reference_of_note(txn, &pass.note, &reference)) continue;
        }
        enum foreign_action action = foreign_action_of(reference.constraint, pass.note.kind);
        struct record_spool *to = action != FOREIGN_NO_ACTION              ? actions
                                  : is_deferred(txn, reference.constraint) ? deferred
                                                                           : checks;
        if (to != NULL) pass.has_failed = !add_note(txn, to, pass.note, pass.values, err);
    }
    return end_pass(&pass);
}

bool storage_finish_statement(struct sql_txn *txn, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    struct record_spool actions = {0}, checks = {0};
    storage->checks_now |= storage->triggers != NULL;
    bool ok = pending_flush(txn, err);
    storage->streaming = storage->routines_read = false;
    storage->streamed_id = 0;
    while (ok && storage->checks.bytes > 0) {
        ok = sort_notes(txn, &storage->checks, 0, &actions, &checks, &storage->deferred, err);
        record_spool_clear(&storage->checks);
        ok = ok && foreign_run_notes(txn, &actions, false, err);
    }
    ok = ok && foreign_run_notes(txn, &checks, false, err);
    record_spool_clear(&actions);
    record_spool_clear(&checks);
    progress_finish_statement(txn);
    ok = ok && triggers_finish_statement(txn, err);
    storage->checks_now = storage->nested = false;
    storage->keys_freed = 0;
    buf_deinit(&storage->routine_writes);
    return ok;
}

bool storage_check_deferred(struct sql_txn *txn, struct sql_error *err)
{
    ASSERT(!pending_has_writes(txn->storage)); /* invariant 1: no entry stays behind when its row commits */
    ASSERT(txn->storage->checks.bytes == 0);   /* invariant 3: nor does the check of a foreign key */
    if (!triggers_fire_deferred(txn, true, err) ||
        (txn->storage->deferred.bytes != 0 && !catalog_begin_statement(txn, err)))
        return false;
    struct record_spool notes = txn->storage->deferred;
    txn->storage->deferred = (struct record_spool){0};
    for (size_t i = 0; i < BUF_COUNT(txn->storage->timings, struct timing); i++) timing_at(txn, i)->checked_bytes = 0;
    return foreign_run_notes(txn, &notes, false, err);
}

/* The notes stay, since a rollback to a savepoint may undo what made the check pass; the commit checks them again.
 * A later SET CONSTRAINTS skips them: a change that breaks what has passed leaves its own note, and a rollback that undoes the check
 * also removes the timing that remembers it. */
bool storage_set_timing(struct sql_txn *txn, uint32_t constraint_oid, bool deferred, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    size_t count = BUF_COUNT(storage->timings, struct timing);
    uint64_t all_bytes = storage->deferred.bytes;
    struct timing timing = {constraint_oid, deferred, count != 0 ? timing_at(txn, count - 1)->checked_bytes : 0};
    enum { TIMINGS_MAX = 1000000 };
    if (count >= TIMINGS_MAX)
        return sql_fail(err, "54000", "a transaction can run SET CONSTRAINTS at most %d times", TIMINGS_MAX);
    buf_put(&storage->timings, &timing, sizeof timing);
    if (deferred) return true;
    struct record_spool due = {0};
    ASSERT(timing.checked_bytes <= all_bytes);
    bool ok = sort_notes(txn, &storage->deferred, timing.checked_bytes, NULL, &due, NULL, err);
    bool all_are_due = due.bytes == all_bytes - timing.checked_bytes;
    ok = ok && foreign_run_notes(txn, &due, false, err);
    record_spool_clear(&due);
    if (!ok) return false;
    if (all_are_due) timing_at(txn, count)->checked_bytes = all_bytes;
    return triggers_fire_deferred(txn, false, err);
}

bool storage_has_deferred(struct sql_txn *txn, uint32_t table_oid, bool *out, struct sql_error *err)
{
    struct note_pass pass = {txn, &txn->storage->deferred, err};
    struct reference reference;
    *out = triggers_are_deferred(txn, table_oid);
    while (!*out && next_note(&pass))
        *out = reference_of_note(txn, &pass.note, &reference) && is_deferred(txn, reference.constraint) &&
               is_below(txn, schema_object(&txn->names, table_oid),
                        pass.note.kind == NOTE_CHILD_ADDED ? reference.child : reference.parent);
    return end_pass(&pass);
}
