/* foreign.c - checks foreign keys, and runs their actions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A change notes the key values that it adds to a child or takes from a parent. Once the statement's writes have reached
 * the transaction, the actions run, in rounds, since each may note more keys. Then one rule is checked for each key that
 * is left: a parent has it, or no child has it. The parent's key is locked either way, and a transaction that
 * loses a lock does not commit. See search_table for why a search for children misses none.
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
#include "data/txn/snapshot.h"
#include "data/txn/writers.h"
#include "router/gate/gate.h"
#include "scalar/func/collator.h"
#include "sql/catalog/effective_role.h"
#include "sql/catalog/key_forms.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/outdated.h"
#include "sql/catalog/partition_columns.h"
#include "sql/catalog/partitions.h"
#include "sql/catalog/placement.h"
#include "sql/catalog/privileges.h"
#include "sql/catalog/usage.h"
#include "sql/catalog/user_types.h"
#include "sql/catalog/vector_index.h"
#include "sql/storage/across.h"
#include "sql/storage/exclusion.h"
#include "sql/storage/following.h"
#include "sql/storage/row_change.h"
#include "sql/storage/storage_internal.h"
#include "sql/storage/triggers.h"

enum { FOREIGN_BATCH_KEYS = 1024, SEARCHES_MAX = 4 };

enum note_kind {
    NOTE_CHILD_ADDED,
    NOTE_PARENT_DELETED,
    NOTE_PARENT_UPDATED,
    NOTE_PARENT_GONE /* its action has run */
};

/* In a buffer it is followed by the values in the parent's types: the key, and after an update the new key. */
struct note {
    uint32_t child_oid, constraint_oid, kind, size;
};

struct timing {
    uint32_t constraint_oid;
    bool deferred;
};

/* A foreign key, with both its tables. */
struct reference {
    const struct constraint *constraint;
    const struct relation *child, *parent;
    size_t count;
    bool nulls_are_equal; /* UNIQUE NULLS NOT DISTINCT */
    int parent_columns[INDEX_KEYS_MAX];
    uint32_t parent_types[INDEX_KEYS_MAX];
};

struct noted_key {
    struct value *values, *new_values;
    struct bytes parent_key; /* in the parent's unique index */
    struct bytes first_row;  /* that the check of a unique constraint has seen with it */
};

/* Different keys of one reference. */
struct batch {
    struct sql_txn *txn;
    struct reference reference;
    enum note_kind kind;
    bool validates; /* it checks old rows for DDL, which ignores the snapshot */
    struct arena arena;
    struct noted_key keys[FOREIGN_BATCH_KEYS];
    size_t count;
    struct bytes_map by_key;
    struct buf key;    /* scratch */
    bool search_again; /* a row that the search has found was changed meanwhile */
    bool *assigned;    /* while an action updates children: the columns that it sets */
};

static bool reference_of(struct sql_txn *txn, const struct relation *child, const struct constraint *constraint,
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
            return reference_of(txn, child, &child->constraints[i], out);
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

static void put_note(struct buf *notes, const struct reference *reference, enum note_kind kind, const struct value *key,
                     const struct value *new_key)
{
    size_t start = notes->n;
    buf_extend(notes, sizeof(struct note));
    for (size_t i = 0; i < reference->count; i++) value_encode(reference->parent_types[i], key[i], notes);
    for (size_t i = 0; new_key != NULL && i < reference->count; i++)
        value_encode(reference->parent_types[i], new_key[i], notes);
    struct note note = {reference->child->oid, reference->constraint->oid, kind,
                        (uint32_t)(notes->n - start - sizeof note)};
    memcpy(notes->p + start, &note, sizeof note);
}

static bool same_columns(const struct relation *table, const int *columns, size_t count, const struct value *a,
                         const struct value *b)
{
    for (size_t i = 0; i < count; i++)
        if (value_compare(table->columns[columns[i]].type, a[columns[i]], b[columns[i]]) != 0) return false;
    return true;
}

static bool note_child(struct sql_txn *txn, const struct reference *reference, const struct value *row,
                       struct buf *notes, struct sql_error *err)
{
    struct value key[INDEX_KEYS_MAX];
    size_t nulls;
    struct arena scratch = {0};
    bool ok = child_key(txn, reference, row, &scratch, key, &nulls, err);
    if (ok && nulls == 0) put_note(notes, reference, NOTE_CHILD_ADDED, key, NULL);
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

static void note_parent(const struct reference *reference, const struct value *old_row, const struct value *new_row,
                        struct buf *notes)
{
    struct value key[INDEX_KEYS_MAX], new_key[INDEX_KEYS_MAX];
    if (new_row != NULL &&
        same_columns(reference->parent, reference->parent_columns, reference->count, old_row, new_row) &&
        (reference->constraint->on_update != FOREIGN_CASCADE || same_spelling(reference, old_row, new_row)))
        return;
    for (size_t i = 0; i < reference->count; i++) {
        key[i] = old_row[reference->parent_columns[i]];
        if (key[i].null) return;
        if (new_row != NULL) new_key[i] = new_row[reference->parent_columns[i]];
    }
    put_note(notes, reference, new_row != NULL ? NOTE_PARENT_UPDATED : NOTE_PARENT_DELETED, key,
             new_row != NULL ? new_key : NULL);
}

static bool note_for_children(struct sql_txn *txn, const struct relation *parent, const struct value *old_row,
                              const struct value *new_row, struct sql_error *err)
{
    struct reference reference;
    uint32_t position = 0;
    for (const struct relation *child; (child = schema_next_child(&txn->names, parent, &position)) != NULL;) {
        for (size_t i = 0; i < child->constraint_count; i++) {
            /* A partition leaves a key to the table that it has it from, where an action can move a row to another partition. */
            if (child->constraints[i].parent_oid != parent->oid ||
                partition_parent_constraint(&txn->names, child, &child->constraints[i]) != NULL)
                continue;
            if (!reference_of(txn, child, &child->constraints[i], &reference)) return sql_txn_stale(txn, err);
            note_parent(&reference, old_row, new_row, &txn->storage->checks);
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
        ok = note_for_children(txn, table, old_row, is_below(txn, move.to, table) ? move.values : new_row, err);
        old_row = row_for_parent(&scratch, table, old_row);
        new_row = row_for_parent(&scratch, table, new_row);
    }
    arena_deinit(&scratch);
    return ok;
}

/* Where `table` has a column of `named`, which is that table or one above it. */
static int column_in(const struct relation *table, const struct relation *named, int position)
{
    return table->oid == named->oid ? position : partition_column(table, position);
}

bool foreign_keys_enabled(const struct sql_txn *txn, const struct relation *table)
{
    return !txn->settings->as_replica && !table->foreign_keys_disabled;
}

bool foreign_note_change(struct sql_txn *txn, const struct relation *table, const struct value *old_values,
                         const struct value *new_values, struct row_move move, struct sql_error *err)
{
    struct buf *notes = &txn->storage->checks;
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
        if (!reference_of(txn, table, constraint, &reference)) return sql_txn_stale(txn, err);
        if (!note_child(txn, &reference, new_values, notes, err)) return false;
    }
    if (enabled && old_values != NULL && !note_at_all_levels(txn, table, old_values, new_values, move, err))
        return false;
    if (notes->n + txn->storage->deferred.n <= txn->settings->query.memory_bytes_max) return true;
    return sql_fail(err, "53200", "the foreign keys that wait to be checked do not fit into cairn.statement_memory");
}

bool foreign_note_exclusions(struct sql_txn *txn, const struct relation *table, const struct table_row *old,
                             const struct table_row *row, struct sql_error *err)
{
    struct buf *notes = &txn->storage->checks;
    for (const struct constraint *constraint = table->constraints;
         constraint < table->constraints + table->constraint_count; constraint++) {
        bool needed = false;
        if (constraint->kind == CONSTRAINT_EXCLUSION &&
            !exclusion_needs_check(txn, table, constraint, old, row, &needed, err))
            return false;
        if (!needed) continue;
        struct note note = {table->oid, constraint->oid, NOTE_CHILD_ADDED, (uint32_t)row->key.n};
        buf_put(notes, &note, sizeof note);
        buf_put_bytes(notes, row->key);
    }
    if (notes->n + txn->storage->deferred.n <= txn->settings->query.memory_bytes_max) return true;
    return sql_fail(err, "53200",
                    "the rows that wait for an exclusion constraint do not fit into cairn.statement_memory");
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
    if (!reference_of(txn, table, foreign, &reference)) return sql_txn_stale(txn, err);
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
        snapshot == 0 || !data_snapshots_cover_all_tables(data_of(txn->data)))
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

static enum foreign_action action_of(const struct constraint *constraint, enum note_kind kind)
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
    if (action_of(reference->constraint, batch->kind) != FOREIGN_NO_ACTION) return;
    const struct index *index = schema_index(&batch->txn->names, reference->constraint->index_oid, NULL);
    if (index != NULL && parent != reference->parent) index = partition_index(parent, index);
    uint64_t rows = 0;
    for (size_t i = 0; i < count; i++) rows += found[i].found;
    if (index != NULL) usage_add_reading(batch->txn, parent, index, (struct usage_reading){count, rows, rows});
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

/* Whether a key of the child's index calls the same values equal as the parent's index does, for one column of the reference. */
static bool has_parents_equality(const struct reference *reference, const struct index *parent_index, size_t column,
                                 const struct index_key *key)
{
    const struct index_key *parent = parent_index->keys;
    while (parent->column != reference->parent_columns[column]) parent++;
    if (key->sort_locale == NULL || parent->sort_locale == NULL) return key->sort_locale == parent->sort_locale;
    return key->sort_key_version == collator_version() && strcmp(key->sort_locale, parent->sort_locale) == 0;
}

/* How the children in one table are found. */
struct child_search {
    const struct relation *table;
    const struct index *index;    /* NULL: all rows are read */
    size_t key_count;             /* its leading keys that are columns of the foreign key */
    size_t order[INDEX_KEYS_MAX]; /* which of those columns each is */
};

static bool key_finds_column(const struct reference *reference, const struct index *parent_index, size_t column,
                             const struct relation *table, const struct index_key *key)
{
    uint32_t parent_type = reference->parent_types[column];
    return key->form == FORM_PLAIN &&
           key->column == column_in(table, reference->child, reference->constraint->columns[column]) &&
           has_parents_equality(reference, parent_index, column, key) &&
           (key->type == parent_type ||
            (type_representation(key->type) == type_representation(parent_type) && type_category(key->type) != 'D'));
}

static void match_leading_keys(struct batch *batch, struct child_search *search)
{
    const struct reference *reference = &batch->reference;
    const struct index *parent_index = schema_index(&batch->txn->names, reference->constraint->index_oid, NULL);
    for (uint64_t used = 0; search->key_count < search->index->key_count;) {
        const struct index_key *key = &search->index->keys[search->key_count];
        size_t i = 0;
        while (i < reference->count &&
               ((used >> i & 1) != 0 || !key_finds_column(reference, parent_index, i, search->table, key)))
            i++;
        if (i == reference->count) return;
        used |= UINT64_C(1) << i;
        search->order[search->key_count++] = i;
    }
}

/* Whether a child keeps its place in the search for as long as it keeps its own key and its parent's. */
static bool moves_only_by_key(const struct child_search *search)
{
    return search->index == NULL || search->index->primary || search->index->key_count == search->key_count;
}

/* All that is known of a child is that its columns equal a key. So `parent_id IS NOT NULL` holds, and `deleted_at IS NULL` does not. */
static bool has_all_children(struct batch *batch, const struct child_search *search, bool *out, struct sql_error *err)
{
    const struct reference *reference = &batch->reference;
    const struct table_expressions *bound;
    *out = search->index->predicate_sql == NULL;
    if (*out || reference->nulls_are_equal) return true;
    int columns[INDEX_KEYS_MAX];
    for (size_t i = 0; i < reference->count; i++)
        columns[i] = column_in(search->table, reference->child, reference->constraint->columns[i]);
    return table_expressions(batch->txn, search->table, &bound, err) &&
           row_expression_holds_if_not_null(batch->txn,
                                            bound->indexes[search->index - search->table->indexes].predicate, columns,
                                            reference->count, out, err);
}

/* Takes the index that begins with most of the foreign key's columns. With only some of them it finds other parents' children too,
 * so it serves only if the commit need not validate those (see search_table). */
static bool choose_search(struct batch *batch, const struct relation *table, struct child_search *out,
                          struct sql_error *err)
{
    *out = (struct child_search){table};
    for (size_t i = 0; i < table->index_count; i++) {
        const struct index *index = &table->indexes[i];
        if (!index->valid || index->inverted || index_is_of_vectors(index)) continue;
        struct child_search search = {table, index};
        match_leading_keys(batch, &search);
        bool serves = search.key_count > out->key_count && search.key_count >= placement_leading_keys(table, index) &&
                      (search.key_count == batch->reference.count || moves_only_by_key(&search));
        if (serves && !has_all_children(batch, &search, &serves, err)) return false;
        if (serves) *out = search;
    }
    return true;
}

/* A scan that has at least the children of the batch's keys, each once. */
static struct table_scan *scan_children(struct batch *batch, const struct child_search *search, unsigned flags)
{
    struct table_range *ranges = ARENA_ARRAY(&batch->arena, struct table_range, batch->count);
    struct table_scan_options options = {search->table, search->index, ranges};
    struct bytes_map seen = {0};
    for (size_t i = 0; search->index != NULL && i < batch->count; i++) {
        struct value *equal = ARENA_ARRAY(&batch->arena, struct value, search->key_count);
        for (size_t k = 0; k < search->key_count; k++) equal[k] = batch->keys[i].values[search->order[k]];
        if (search->key_count < batch->reference.count) { /* different keys may agree in these columns */
            buf_clear(&batch->key);
            index_put_keys(search->table, search->index, equal, search->key_count, &batch->key);
            if (bytes_map_get(&seen, buf_view(&batch->key)) != NULL) continue;
            bytes_map_add(&seen, arena_bytes(&batch->arena, buf_view(&batch->key)), equal);
        }
        ranges[options.range_count++] = (struct table_range){.equal = equal, .equal_count = search->key_count};
    }
    bytes_map_deinit(&seen);
    return scan_open(batch->txn, &options, DATA_LATEST | flags);
}

/* *out is NULL if the row refers to none of the batch's keys. */
static bool key_of_child(struct batch *batch, const struct value *row, struct arena *scratch,
                         const struct noted_key **out, struct sql_error *err)
{
    struct value key[INDEX_KEYS_MAX];
    size_t nulls;
    if (!child_key(batch->txn, &batch->reference, row, scratch, key, &nulls, err)) return false;
    make_parent_key(batch, key);
    *out = nulls == 0 ? find_noted(batch) : NULL;
    return true;
}

static bool violation(struct batch *batch, const struct noted_key *key, struct sql_error *err)
{
    const struct reference *reference = &batch->reference;
    const char *child = reference->child->name, *parent = reference->parent->name, *name = reference->constraint->name;
    bool added = batch->kind == NOTE_CHILD_ADDED;
    struct sql_context context = sql_txn_local_context(batch->txn, &batch->arena, err);
    const char *names = "", *values = "";
    for (size_t i = 0; i < reference->count; i++) {
        const struct column *column = added ? &reference->child->columns[reference->constraint->columns[i]]
                                            : &reference->parent->columns[reference->parent_columns[i]];
        names = arena_printf(context.arena, "%s%s%s", names, i > 0 ? ", " : "", column->name);
        values = arena_printf(context.arena, "%s%s%s", values, i > 0 ? ", " : "",
                              value_describe(&context, reference->parent_types[i], key->values[i]));
    }
    if (constraint_is_key(reference->constraint)) {
        sql_error_set(err, "23505", "duplicate key value violates unique constraint \"%s\"", name);
        sql_error_detail(err, "Key (%s)=(%s) already exists.", names, values);
    } else if (added) {
        sql_error_set(err, "23503", "insert or update on table \"%s\" violates foreign key constraint \"%s\"", child,
                      name);
        sql_error_detail(err, "Key (%s)=(%s) is not present in table \"%s\".", names, values, parent);
    } else {
        sql_error_set(err, "23503",
                      "update or delete on table \"%s\" violates foreign key constraint \"%s\" on table \"%s\"", parent,
                      name, child);
        sql_error_detail(err, "Key (%s)=(%s) is still referenced from table \"%s\".", names, values, child);
    }
    if (!privileges_show_values(batch->txn, added ? reference->child : reference->parent)) err->detail[0] = 0;
    return blame_constraint(batch->txn, reference->child, name, err);
}

/* Another transaction may be taking the row, or the first one with a unique key, out of the way. */
static bool fail_for_row(struct batch *batch, const struct noted_key *key, struct bytes row_key, struct sql_error *err)
{
    struct sql_txn *txn = batch->txn;
    bool changed = false;
    if (batch->kind != NOTE_CHILD_ADDED || constraint_is_key(batch->reference.constraint)) {
        if (!locking_await_row(txn, row_key, &changed, err) ||
            (!changed && key->first_row.p != NULL && !locking_await_row(txn, key->first_row, &changed, err)))
            return false;
    }
    batch->search_again = changed;
    return changed || violation(batch, key, err);
}

/* ---- actions ---- */

static bool changes_children(enum foreign_action action)
{
    return action != FOREIGN_NO_ACTION && action != FOREIGN_RESTRICT;
}

static bool deletes_children(const struct batch *batch)
{
    return batch->kind == NOTE_PARENT_DELETED && batch->reference.constraint->on_delete == FOREIGN_CASCADE;
}

static bool *columns_to_set(struct batch *batch)
{
    const struct constraint *constraint = batch->reference.constraint;
    bool *assigned = ARENA_ARRAY(&batch->arena, bool, batch->reference.child->column_count);
    uint32_t chosen = batch->kind == NOTE_PARENT_DELETED ? constraint->set_columns : 0;
    for (size_t i = 0; i < batch->reference.count; i++)
        assigned[constraint->columns[i]] |= chosen == 0 || (chosen >> i & 1) != 0;
    return assigned;
}

static bool act_on_row(struct batch *batch, struct table_writer *writer, const struct table_row *row,
                       const struct noted_key *key, struct arena *scratch, struct sql_error *err)
{
    const struct reference *reference = &batch->reference;
    enum foreign_action action = action_of(reference->constraint, batch->kind);
    if (deletes_children(batch)) return table_change_row(writer, &(struct row_change){row, NULL, scratch}, err);
    struct value *values = arena_copy(scratch, row->values, reference->child->column_count * sizeof *values);
    struct sql_context context = sql_txn_local_context(batch->txn, scratch, err);
    for (size_t i = 0; i < reference->count; i++) {
        if (!batch->assigned[reference->constraint->columns[i]]) continue;
        const struct column *column = &reference->child->columns[reference->constraint->columns[i]];
        struct value *value = &values[reference->constraint->columns[i]];
        *value = value_null();
        const char *text = action == FOREIGN_SET_DEFAULT ? column_default_sql(&batch->txn->names, column) : NULL;
        if (text == NULL) {
            if (!value_cast(&context, reference->parent_types[i], column->type, column->typmod, CAST_ASSIGNMENT,
                            action == FOREIGN_CASCADE ? key->new_values[i] : *value, value))
                return false;
        } else {
            struct row_expression_options options = {NULL, "DEFAULT expressions", column->type, column->typmod,
                                                     column->name};
            const struct row_expression *expression;
            if (!row_expression_parse(batch->txn, text, &options, scratch, &expression, err) ||
                !row_expression_eval(batch->txn, expression, NULL, scratch, value, err))
                return false;
        }
    }
    if (action == FOREIGN_SET_DEFAULT)
        put_note(&batch->txn->storage->checks, reference, NOTE_PARENT_GONE, key->values, NULL);
    return table_change_row(writer, &(struct row_change){row, values, scratch, batch->assigned}, err);
}

static bool act_on_locked_row(struct batch *batch, struct table_writer *writer, const struct table_row *row,
                              enum row_lock_outcome outcome, struct arena *scratch, struct sql_error *err)
{
    const struct noted_key *key;
    switch (outcome) {
    case ROW_UNCHANGED:
    case ROW_UPDATED: break;
    case ROW_DELETED:
    case ROW_LOST: return true; /* if it lives on under another key, the search runs again */
    case ROW_CHANGED_HERE: return table_refuse_triggered_change(batch->txn, row->key, err);
    case ROW_NOT_LOCKED: ASSERT(!"an action waits for its rows");
    }
    return key_of_child(batch, row->values, scratch, &key, err) &&
           (key == NULL || act_on_row(batch, writer, row, key, scratch, err));
}

/* Without a writer, any child of the batch's keys is a violation. */
static bool visit_rows(struct batch *batch, struct table_writer *writer, const struct table_row *rows, size_t count,
                       struct arena *scratch, struct sql_error *err)
{
    struct table_row *children = arena_alloc(scratch, count * sizeof *children);
    const struct noted_key *key;
    size_t child_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!key_of_child(batch, rows[i].values, scratch, &key, err)) return false;
        if (key != NULL && constraint_is_key(batch->reference.constraint) && key->first_row.p == NULL) {
            batch->keys[key - batch->keys].first_row = arena_bytes(&batch->arena, rows[i].key);
            continue;
        }
        if (key != NULL && writer == NULL) return fail_for_row(batch, key, rows[i].key, err);
        if (key != NULL) children[child_count++] = rows[i];
    }
    enum row_lock_outcome *outcomes = arena_alloc(scratch, child_count * sizeof *outcomes);
    if (!table_lock_rows(batch->txn, batch->reference.child, children, child_count,
                         deletes_children(batch) ? ROW_LOCK_EXCLUSIVE : ROW_LOCK_UPDATE, ROW_WAIT, scratch, outcomes,
                         err))
        return false;
    for (size_t i = 0; i < child_count; i++)
        if (!act_on_locked_row(batch, writer, &children[i], outcomes[i], scratch, err)) return false;
    return sql_txn_poll(batch->txn, err);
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

static bool scan_and_visit(struct batch *batch, const struct child_search *search, unsigned flags,
                           struct table_writer *writer, struct sql_error *err)
{
    struct table_scan *scan = scan_children(batch, search, flags);
    struct arena scratch = {0};
    bool ok = true;
    batch->search_again = false;
    for (size_t i = 0; i < batch->count; i++) batch->keys[i].first_row = (struct bytes){0};
    for (size_t count = 1; ok && count > 0 && !batch->search_again; arena_reset(&scratch)) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, err);
        for (size_t i = 0; ok && search->table->oid != batch->reference.child->oid && i < count; i++)
            row_reorder_for_parent(&scratch, search->table, rows[i].values);
        ok = ok && visit_rows(batch, writer, rows, count, &scratch, err);
    }
    arena_deinit(&scratch);
    table_scan_close(scan);
    return ok;
}

/* While the batch's keys are locked, nobody else gives a row one of them. But the search reads the newest rows page by page, so it
 * could miss a row that moves. If the rows' own keys are all that can move them, following.h tells whether any have, and the search
 * runs again. Otherwise the commit validates what was read, and so fails if anybody writes there until then. */
static bool search_table(struct batch *batch, const struct relation *table, struct table_writer *writer,
                         struct sql_error *err)
{
    struct sql_txn *txn = batch->txn;
    struct child_search search;
    if (!choose_search(batch, table, &search, err)) return false;
    bool can_tell = gate_cluster_version(data_gate(data_of(txn->data))) >= CLUSTER_VERSION_3 &&
                    txn->settings->isolation != SQL_SERIALIZABLE && moves_only_by_key(&search);
    hlc_t before = 0, after = 0;
    if (can_tell && !following_last_change(txn, table, &after, err)) return false;
    for (unsigned searches = 1;; searches++) {
        can_tell = can_tell && searches < SEARCHES_MAX;
        before = after;
        if (!scan_and_visit(batch, &search, can_tell ? 0u : DATA_VALIDATE, writer, err) ||
            (can_tell && !following_last_change(txn, table, &after, err)))
            return false;
        if (batch->search_again && !can_tell) return sql_txn_ok(txn, ST_CONFLICT, err);
        if (!batch->search_again && (after == before || MUTATION("sql_moved_child_missed"))) return true;
    }
}

/* `table` is the child, or one of its partitions. */
static bool visit_table(struct batch *batch, const struct relation *table, struct table_writer *writer,
                        struct sql_error *err)
{
    if (table == NULL) return sql_txn_stale(batch->txn, err);
    if (relation_is_partitioned(table)) {
        catalog_guard(batch->txn, table);
        for (size_t i = 0; i < partition_count(table); i++)
            if (!visit_table(batch, partition_at(&batch->txn->names, table, i), writer, err)) return false;
        return true;
    }
    return search_table(batch, table, writer, err);
}

/* As in PostgreSQL, the action is a statement of the child's owner. Its AFTER triggers join those of the statement that caused it. */
static bool change_children(struct batch *batch, struct sql_error *err)
{
    const struct relation *child = batch->reference.child;
    struct table_writer *writer = NULL;
    struct role_scope owner;
    bool deletes = deletes_children(batch);
    batch->assigned = deletes ? NULL : columns_to_set(batch);
    batch->txn->storage->actions++;
    bool ok = role_scope_enter(&owner, batch->txn, SCOPE_FOREIGN_KEY, child, err) &&
              table_writer_open_authorized(batch->txn, child, &writer, err) &&
              table_writer_begin(writer, deletes ? TRIGGER_DELETE : TRIGGER_UPDATE, batch->assigned, err) &&
              visit_table(batch, child, writer, err) && table_writer_finish(writer, err);
    table_writer_close(writer);
    batch->txn->storage->actions--;
    return role_scope_leave(&owner, batch->txn, ok, err);
}

static bool run_batch(struct batch *batch, struct sql_error *err)
{
    enum foreign_action action = action_of(batch->reference.constraint, batch->kind);
    bool unique = constraint_is_key(batch->reference.constraint);
    if (unique ? !lock_unique_keys(batch, err) : !lock_parents(batch, action == FOREIGN_NO_ACTION, err)) return false;
    if (batch->count == 0) return true;
    bool ok = changes_children(action) ? change_children(batch, err)
                                       : visit_table(batch, batch->reference.child, NULL, err);
    /* Updated children are held back until the last batch, which would else take their new keys for old ones. */
    return ok && (batch->kind == NOTE_PARENT_UPDATED || pending_flush(batch->txn, err));
}

/* ---- running the notes ---- */

static bool next_note(struct reader *in, struct note *out, struct bytes *out_values)
{
    if (reader_left(in) == 0) return false;
    reader_take(in, out, sizeof *out);
    *out_values = reader_bytes(in, out->size);
    return true;
}

static void copy_note(struct buf *to, const struct note *note, struct bytes values)
{
    buf_put(to, note, sizeof *note);
    buf_put_bytes(to, values);
}

/* Runs the notes of the first note's constraint and kind, and leaves the others in `rest`. */
static bool run_first_group(struct sql_txn *txn, struct bytes notes, bool validates, struct buf *rest,
                            struct sql_error *err)
{
    struct note first, note;
    memcpy(&first, notes.p, sizeof first);
    struct batch batch;
    batch.txn = txn;
    batch.kind = first.kind;
    batch.validates = validates;
    batch.arena = (struct arena){0};
    batch.count = 0;
    batch.by_key = (struct bytes_map){0};
    batch.key = (struct buf){0};
    bool exists = reference_of_note(txn, &first, &batch.reference), ok = true;
    struct reader in = reader_of(notes);
    struct buf row_keys = {0};
    size_t added = 0;
    for (struct bytes values; ok && next_note(&in, &note, &values);) {
        if (note.constraint_oid != first.constraint_oid || note.kind != first.kind) copy_note(rest, &note, values);
        else if (exists && batch.reference.constraint->kind == CONSTRAINT_EXCLUSION) buf_put_lp(&row_keys, values);
        else if (exists) batch_add(&batch, values);
        if (batch.count == 0 || (batch.count < FOREIGN_BATCH_KEYS && ++added % 65536 != 0 && reader_left(&in) > 0))
            continue;
        ok = run_batch(&batch, err);
        batch_forget_keys(&batch);
        arena_reset(&batch.arena);
    }
    if (ok && row_keys.n != 0)
        ok = exclusion_check_rows(txn, batch.reference.child, batch.reference.constraint, buf_view(&row_keys), err);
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
static bool lock_first_parents(struct sql_txn *txn, struct bytes notes, struct sql_error *err)
{
    struct bytes keys[DATA_SHARED_AHEAD_MAX], values;
    struct arena arena = {0};
    struct reader in = reader_of(notes);
    struct note note, first;
    size_t count = 0;
    bool has_several_constraints = false;
    memcpy(&first, notes.p, sizeof first);
    for (; count < DATA_SHARED_AHEAD_MAX && next_note(&in, &note, &values); count++) {
        if (!plain_parent_row(txn, &note, values, &arena, &keys[count])) break;
        has_several_constraints |= note.constraint_oid != first.constraint_oid;
    }
    enum status st = has_several_constraints && !MUTATION("sql_parent_not_locked")
                         ? data_share_ahead(txn->data, txn->database->table, keys, count, &txn->data_error)
                         : ST_OK;
    arena_deinit(&arena);
    return sql_txn_ok(txn, st, err);
}

/* The table at the other end of a key may have been altered since the transaction's last statement began, or is being altered now. Notes
 * name no definitions, so the checks can go on with the new one, even where the statement can't start again. */
static bool lock_other_ends(struct sql_txn *txn, struct bytes notes, struct sql_error *err)
{
    struct reader in = reader_of(notes);
    struct note note, last = {0};
    struct reference reference;
    for (struct bytes values; !txn->identity.rules.maintains && next_note(&in, &note, &values); last = note) {
        if ((note.constraint_oid == last.constraint_oid && note.kind == last.kind) || !reference_of_note(txn, &note, &reference)) continue;
        const struct relation *other = note.kind == NOTE_CHILD_ADDED ? reference.parent : reference.child;
        if (!relation_lock(txn, other, TABLE_ROW_SHARE, 0, err) ||
            (relation_has_changed(txn, other) && !catalog_refresh_if_reachable(txn, err)))
            return false;
    }
    return true;
}

/* Takes the buffer. */
static bool run_notes(struct sql_txn *txn, struct buf notes, bool validates, struct sql_error *err)
{
    bool is_load = (progress_constraint_lock_flags(txn) & DATA_LOCK_RETAKEN) != 0;
    bool ok = notes.n == 0 || (lock_other_ends(txn, buf_view(&notes), err) && (is_load || lock_first_parents(txn, buf_view(&notes), err)));
    while (ok && notes.n > 0) {
        struct buf rest = {0};
        ok = run_first_group(txn, buf_view(&notes), validates, &rest, err);
        buf_deinit(&notes);
        notes = rest;
    }
    buf_deinit(&notes);
    return ok;
}

bool storage_is_deferred(const struct sql_txn *txn, uint32_t oid, bool deferrable, bool initially_deferred)
{
    for (size_t i = BUF_COUNT(txn->storage->timings, struct timing); deferrable && i > 0; i--) {
        const struct timing *timing = &BUF_ITEMS(txn->storage->timings, struct timing)[i - 1];
        if (timing->constraint_oid == 0 || timing->constraint_oid == oid) return timing->deferred;
    }
    return initially_deferred;
}

static bool is_deferred(const struct sql_txn *txn, const struct constraint *constraint)
{
    return storage_is_deferred(txn, constraint->oid, constraint->deferrable, constraint->initially_deferred);
}

/* Copies each note to the buffer of its time. A buffer may be NULL. */
static void sort_notes(struct sql_txn *txn, struct bytes notes, struct buf *actions, struct buf *checks,
                       struct buf *deferred)
{
    struct reader in = reader_of(notes);
    struct reference reference = {0};
    struct note note;
    for (struct bytes values; next_note(&in, &note, &values);) {
        if (reference.constraint == NULL || reference.constraint->oid != note.constraint_oid) {
            if (!reference_of_note(txn, &note, &reference)) continue;
        }
        enum foreign_action action = action_of(reference.constraint, note.kind);
        struct buf *to = action != FOREIGN_NO_ACTION              ? actions
                         : is_deferred(txn, reference.constraint) ? deferred
                                                                  : checks;
        if (to != NULL) copy_note(to, &note, values);
    }
}

bool storage_finish_statement(struct sql_txn *txn, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    struct buf checks = {0};
    storage->checks_now |= storage->triggers != NULL;
    bool ok = pending_flush(txn, err);
    storage->streaming = storage->routines_read = false;
    storage->streamed_id = 0;
    while (ok && storage->checks.n > 0) {
        struct buf actions = {0};
        sort_notes(txn, buf_view(&storage->checks), &actions, &checks, &storage->deferred);
        buf_deinit(&storage->checks);
        ok = run_notes(txn, actions, false, err);
    }
    if (!ok) buf_clear(&checks);
    ok = run_notes(txn, checks, false, err) && ok;
    progress_end_statement(txn);
    ok = ok && triggers_finish_statement(txn, err);
    storage->checks_now = storage->nested = false;
    storage->keys_freed = 0;
    buf_deinit(&storage->routine_writes);
    return ok;
}

bool storage_check_deferred(struct sql_txn *txn, struct sql_error *err)
{
    ASSERT(!pending_has_writes(txn->storage)); /* invariant 1: no entry stays behind when its row commits */
    ASSERT(txn->storage->checks.n == 0);       /* invariant 3: nor does the check of a foreign key */
    if (!triggers_fire_deferred(txn, true, err) || (txn->storage->deferred.n != 0 && !catalog_begin_statement(txn, err))) return false;
    struct buf notes = txn->storage->deferred;
    txn->storage->deferred = (struct buf){0};
    return run_notes(txn, notes, false, err);
}

/* The notes stay, since a rollback to a savepoint may undo what made the check pass; the commit checks them again. */
bool storage_set_timing(struct sql_txn *txn, uint32_t constraint_oid, bool deferred, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    struct timing timing = {constraint_oid, deferred};
    enum { TIMINGS_MAX = 1000000 };
    if (BUF_COUNT(storage->timings, struct timing) >= TIMINGS_MAX)
        return sql_fail(err, "54000", "a transaction can run SET CONSTRAINTS at most %d times", TIMINGS_MAX);
    buf_put(&storage->timings, &timing, sizeof timing);
    if (deferred) return true;
    struct buf due = {0};
    sort_notes(txn, buf_view(&storage->deferred), NULL, &due, NULL);
    return run_notes(txn, due, false, err) && triggers_fire_deferred(txn, false, err);
}

bool storage_has_deferred(struct sql_txn *txn, uint32_t table_oid)
{
    struct reader in = reader_of(buf_view(&txn->storage->deferred));
    struct reference reference;
    struct note note;
    for (struct bytes values; next_note(&in, &note, &values);) {
        if (!reference_of_note(txn, &note, &reference) || !is_deferred(txn, reference.constraint)) continue;
        if (is_below(txn, schema_object(&txn->names, table_oid),
                     note.kind == NOTE_CHILD_ADDED ? reference.child : reference.parent))
            return true;
    }
    return triggers_are_deferred(txn, table_oid);
}

/* Notes only the rows whose parents the snapshot lacks. So it locks no parent, unless the validation is about to fail. */
static bool note_orphans(struct sql_txn *txn, const struct reference *reference, const struct table_row *rows,
                         size_t count, struct buf *notes, struct sql_error *err)
{
    typedef const struct relation *relation_pointer;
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
             (need != PARENT_IMPOSSIBLE || note_child(txn, reference, rows[i].values, notes, err));
        if (ok && need == PARENT_NEEDED) keys[i] = arena_bytes(&arena, buf_view(&key));
        else parents[i] = NULL;
    }
    for (size_t first = 0; ok && first < count; first++) {
        const struct relation *parent = parents[first];
        size_t asked_count = 0;
        uint32_t rows_table;
        if (parent == NULL) continue;
        for (size_t i = first; i < count; i++)
            if (parents[i] == parent) asked[asked_count++] = keys[i];
        ok = table_attach_to_read(txn, parent, &rows_table, err) && scan_check_snapshot(txn, parent, err) &&
             storage_get(txn, asked, asked_count, DATA_NO_LOCK, DATA_KEYS_ONLY, found, err);
        for (size_t i = first, at = 0; ok && i < count; i++) {
            if (parents[i] != parent) continue;
            parents[i] = NULL;
            ok = found[at++].found || note_child(txn, reference, rows[i].values, notes, err);
        }
    }
    buf_deinit(&key);
    arena_deinit(&arena);
    return ok;
}

bool storage_validate_foreign(struct sql_txn *txn, const struct relation *table, const struct constraint *foreign,
                              struct sql_error *err)
{
    struct reference reference;
    if (!reference_of(txn, table, foreign, &reference)) return sql_txn_stale(txn, err);
    struct table_scan *scan;
    if (!scan_open_to_prove(txn, table, &scan, err)) return false;
    bool ok = true, has_writers = table->version != DATA_OWN_VERSION;
    for (size_t count = 1; ok && count > 0;) {
        const struct table_row *rows;
        struct buf notes = {0};
        ok = table_scan_next(scan, &rows, &count, err);
        if (ok && has_writers) ok = note_orphans(txn, &reference, rows, count, &notes, err);
        for (size_t i = 0; ok && !has_writers && i < count; i++)
            ok = note_child(txn, &reference, rows[i].values, &notes, err);
        if (!ok) buf_clear(&notes);
        ok = run_notes(txn, notes, true, err) && ok;
    }
    table_scan_close(scan);
    return ok;
}
