/* upkeep.c - the entries that a row has in an index of a table, and the writing of their changes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Most indexes have one entry for a row, or none if they are partial. An index of elements has one for each different
 * element of an array. Its first key is an expression that gives the array, and the key's type is that of the elements.
 * Its other keys are columns. It is never unique or partial, and the planner does not use it. */
#include "base/mutation.h"
#include "scalar/value/array.h"
#include "sql/catalog/indexes/outdated.h"
#include "sql/catalog/indexes/vector_index.h"
#include "sql/catalog/indexes/zone_rules.h"
#include "sql/storage/scan/inverted.h"
#include "sql/storage/segments/vector_column.h"
#include "sql/storage/storage_internal.h"

/* ---- from a row to its entries ---- */

static void add_entry(struct arena *arena, struct entry_list *list, const struct buf *key, struct bytes value,
                      bool unique)
{
    entry_list_add(arena, list, (struct index_entry){arena_bytes(arena, buf_view(key)), value, unique});
}

static bool element_entries(struct sql_txn *txn, const struct relation *table, const struct index *index,
                            const struct table_row *row, struct entry_scratch *scratch, struct entry_list *out,
                            struct sql_error *err)
{
    const struct table_expressions *expressions;
    struct value keys[INDEX_KEYS_MAX], array;
    struct buf *key = &scratch->key;
    if (!table_expressions(txn, table, &expressions, err) ||
        !row_expression_eval(txn, expressions->indexes[index - table->indexes].keys[0], row->values, &scratch->arena,
                             &array, err))
        return false;
    for (size_t i = 1; i < index->key_count; i++) keys[i] = row->values[index->keys[i].column];
    for (size_t i = 0; !array.null && i < array_count(array); i++) {
        keys[0] = array_at(array, i);
        buf_clear(key);
        index_put_keys(table, index, keys, index->key_count, key);
        if (key->n > INDEX_ENTRY_BYTES_MAX)
            return sql_fail(err, "54000", "index row size %zu exceeds maximum %d for index \"%s\"", key->n,
                            INDEX_ENTRY_BYTES_MAX, index->name);
        buf_put_bytes(key, key_without_prefix(row->key));
        add_entry(&scratch->arena, out, key, key_without_prefix(row->key), false);
    }
    entry_list_sort(out);
    return true;
}

bool row_entries(struct sql_txn *txn, const struct relation *table, const struct index *index,
                 const struct table_row *row, struct entry_scratch *scratch, struct entry_list *out,
                 struct sql_error *err)
{
    ASSERT(!index->primary);
    *out = (struct entry_list){0};
    if (row == NULL) return true;
    ASSERT(get_be32(row->key.p) == table->storage_id); /* invariant 1: the entries name a row of this table */
    if (index_has_no_entries(index)) /* a row for which its expression fails would fail every search */
        return vector_index_key(txn, table, index, row->values, &scratch->arena, &(struct value){0}, err);
    if (index->inverted) return inverted_entries(txn, table, index, row, &scratch->arena, out, err);
    if (index_is_of_elements(index)) return element_entries(txn, table, index, row, scratch, out, err);
    enum entry_kind kind;
    if (!index_entry(txn, table, index, row->values, row->key, &scratch->arena, &scratch->key, &kind, err))
        return false;
    if (kind != ENTRY_NONE)
        add_entry(&scratch->arena, out, &scratch->key, entry_value_make(table, index, row, &scratch->arena),
                  kind == ENTRY_UNIQUE);
    return true;
}

void entry_scratch_deinit(struct entry_scratch *scratch)
{
    arena_deinit(&scratch->arena);
    buf_deinit(&scratch->key);
}

/* ---- writing them among the statement's pending writes ---- */

struct upkeep {
    struct sql_txn *txn;
    const struct index *index;
    bool row_stays;
    struct sql_error *err;
    uint64_t *taken_at;
    size_t changes;
    bool adds_new_keys;
};

/* One row can have millions of entries. */
static bool count_change(struct upkeep *upkeep)
{
    return ++upkeep->changes % 1024 != 0 || sql_txn_poll(upkeep->txn, upkeep->err);
}

static bool remove_pending(void *ctx, const struct index_entry *entry)
{
    struct upkeep *upkeep = ctx;
    if (!count_change(upkeep)) return false;
    /* While a unique index is not valid the table may hold duplicates, and the entry may belong to the other row. */
    if (entry->unique && !upkeep->index->valid) {
        struct data_value stored;
        if (!storage_get(upkeep->txn, &entry->key, 1, DATA_EXCLUSIVE, DATA_LATEST, &stored, upkeep->err)) return false;
        if (!stored.found || !bytes_equal(stored.value, entry->owner)) return true;
    }
    if (upkeep->row_stays && MUTATION("sql_index_entry_left")) return true;
    struct pending *removal = pending_remove(upkeep->txn, entry->key);
    pending_note_taken(removal, upkeep->taken_at);
    removal->is_entry = true;
    removal->frees = entry->unique ? FREES_ENTRY : FREES_NOTHING;
    return true;
}

static bool add_pending(void *ctx, const struct index_entry *entry)
{
    struct upkeep *upkeep = ctx;
    if (!count_change(upkeep)) return false;
    if (!pending_add(upkeep->txn, entry->key, entry->owner, entry->unique, upkeep->err)) return false;
    bool matters = upkeep->adds_new_keys || upkeep->txn->settings->isolation == SQL_REPEATABLE_READ;
    struct pending *addition = matters ? pending_find(upkeep->txn, entry->key) : NULL;
    if (addition == NULL) return true;
    addition->is_entry = true;
    addition->is_new = upkeep->adds_new_keys;
    return true;
}

static void put_inputs(const struct relation *table, const struct row_expression *expression,
                       const struct table_row *row, struct buf *out)
{
    for (size_t i = 0; expression != NULL && i < table->column_count; i++)
        if (row_expression_describe(expression)->used_columns[i])
            value_encode(table->columns[i].type, row->values[i], out);
}

/* All that the row's entries are made from. */
static void put_indexed_values(const struct relation *table, const struct index *index,
                               const struct index_expressions *bound, const struct table_row *row, struct buf *out)
{
    buf_put_lp(out, row->key);
    put_inputs(table, bound->predicate, row, out);
    for (size_t i = 0; i < index->key_count; i++) {
        int column = index->keys[i].column;
        if (column < 0) put_inputs(table, bound->keys[i], row, out);
        else value_encode(table->columns[column].type, row->values[column], out);
    }
    for (size_t i = 0; i < index->included_count; i++)
        value_encode(table->columns[index->included[i]].type, row->values[index->included[i]], out);
}

/* Under any version of ICU and of the time zone rules. In doubt, no. */
static bool index_entry_stays(struct sql_txn *txn, const struct relation *table, const struct index *index,
                              const struct table_row *old_row, const struct table_row *new_row)
{
    const struct table_expressions *expressions;
    struct sql_error ignored;
    if (old_row == NULL || new_row == NULL || !table_expressions(txn, table, &expressions, &ignored)) return false;
    const struct index_expressions *bound = &expressions->indexes[index - table->indexes];
    struct buf before = {0}, after = {0};
    put_indexed_values(table, index, bound, old_row, &before);
    put_indexed_values(table, index, bound, new_row, &after);
    bool stays = bytes_equal(buf_view(&before), buf_view(&after));
    buf_deinit(&before);
    buf_deinit(&after);
    return stays;
}

/* Whether the entries that the change adds are absent, unless the transaction removes them too. An entry that is not unique ends with its
 * row's key, and the commit validates that row. But a function or a collation that has changed may have left stray entries of it. */
static bool adds_new_keys(const struct index *index, const struct table_row *old_row)
{
    if (index->inverted) return index->valid && old_row == NULL;
    for (size_t i = 0; i < index->key_count; i++)
        if (index->keys[i].column < 0 || index->keys[i].sort_locale != NULL) return false;
    return index->valid && !index->unique && index->predicate_sql == NULL;
}

bool index_keep(struct sql_txn *txn, const struct relation *table, const struct index *index,
                const struct table_row *old_row, const struct table_row *new_row, struct entry_scratch *scratch,
                uint64_t *taken_at, struct sql_error *err)
{
    struct upkeep upkeep = {txn, index, new_row != NULL, err};
    upkeep.taken_at = taken_at;
    upkeep.adds_new_keys = adds_new_keys(index, old_row);
    struct entry_list before, after;
    if ((index_has_other_icu(index) || index_has_other_zone_rules(index)) &&
        index_entry_stays(txn, table, index, old_row, new_row))
        return true;
    /* A build that failed on a row has left the index behind. That row has no entry, and may go. */
    if (!row_entries(txn, table, index, old_row, scratch, &before, err)) {
        if (index->valid || strncmp(err->sqlstate, "22", 2) != 0) return false;
        before = (struct entry_list){0};
    }
    if (!row_entries(txn, table, index, new_row, scratch, &after, err) ||
        !entry_list_change(before, after, (struct entry_writer){remove_pending, add_pending, &upkeep}))
        return false;
    if (upkeep.changes != 0) write_sampling_note_index(txn, &txn->storage->sampling, table, index);
    return true;
}
