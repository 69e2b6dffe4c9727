/* foreign_children.c - finds the children of a batch of keys, and deletes or changes them, or reports one as a violation.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "scalar/func/text/collator.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/indexes/vector_index.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/error_texts.h"
#include "sql/storage/constraints/foreign_internal.h"
#include "sql/storage/rows/following.h"
#include "sql/storage/write/row_change.h"
#include "sql/storage/write/triggers.h"

enum { SEARCHES_MAX = 4 };

/* ---- searching ---- */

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

static const bool *columns_of_key(const struct batch *batch, struct arena *arena)
{
    bool *columns = ARENA_ARRAY(arena, bool, batch->reference.child->column_count);
    for (size_t i = 0; i < batch->reference.count; i++) columns[batch->reference.constraint->columns[i]] = true;
    return columns;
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
    const struct relation *child = batch->reference.child;
    options.wanted = columns_of_key(batch, &batch->arena);
    if (search->table->oid != child->oid)
        options.wanted = flags_for_partition(&batch->arena, search->table, options.wanted);
    return scan_open(batch->txn, &options, DATA_LATEST | flags);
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
        error_text_detail(batch->txn, err, "Key (%s)=(%s) already exists.", names, values);
    } else if (added) {
        sql_error_set(err, "23503", "insert or update on table \"%s\" violates foreign key constraint \"%s\"", child,
                      name);
        error_text_detail(batch->txn, err, "Key (%s)=(%s) is not present in table \"%s\".", names, values, parent);
    } else {
        sql_error_set(err, "23503",
                      "update or delete on table \"%s\" violates foreign key constraint \"%s\" on table \"%s\"", parent,
                      name, child);
        error_text_detail(batch->txn, err, "Key (%s)=(%s) is still referenced from table \"%s\".", names, values,
                          child);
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
    enum foreign_action action = foreign_action_of(reference->constraint, batch->kind);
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
    if (action == FOREIGN_SET_DEFAULT && !foreign_put_note(batch->txn, &batch->txn->storage->checks, reference,
                                                           NOTE_PARENT_GONE, key->values, NULL, err))
        return false;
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
    return foreign_key_of_child(batch, row->values, scratch, &key, err) &&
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
        if (!foreign_key_of_child(batch, rows[i].values, scratch, &key, err)) return false;
        if (key != NULL && constraint_is_key(batch->reference.constraint) && key->first_row.p == NULL) {
            batch->keys[key - batch->keys].first_row = arena_bytes(&batch->arena, rows[i].key);
            continue;
        }
        if (key != NULL && writer == NULL) return fail_for_row(batch, key, rows[i].key, err);
        if (key != NULL) children[child_count++] = rows[i];
    }
    enum row_lock_outcome *outcomes = arena_alloc(scratch, child_count * sizeof *outcomes);
    const struct relation *child = batch->reference.child;
    if (!(deletes_children(batch) ? table_lock_to_delete(batch->txn, child, children, child_count,
                                                         columns_of_key(batch, scratch), scratch, outcomes, err)
                                  : table_lock_rows(batch->txn, child, children, child_count, ROW_LOCK_UPDATE, ROW_WAIT,
                                                    scratch, outcomes, err)))
        return false;
    for (size_t i = 0; i < child_count; i++)
        if (!act_on_locked_row(batch, writer, &children[i], outcomes[i], scratch, err)) return false;
    return sql_txn_poll(batch->txn, err);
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
    bool can_tell = txn->settings->isolation != SQL_SERIALIZABLE && moves_only_by_key(&search);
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

bool foreign_visit_children(struct batch *batch, struct sql_error *err)
{
    return changes_children(foreign_action_of(batch->reference.constraint, batch->kind))
               ? change_children(batch, err)
               : visit_table(batch, batch->reference.child, NULL, err);
}
