/* check.c - one pass over a table's rows that looks up what each should have, then a count of each index.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows, entries and parents are all read at one snapshot. A row changes together with its entries (invariant 1), so a
 * difference is damage, however busy the table is.
 *
 * Each row's entries are computed by the code that writers use. An index's entries beyond those that were found are
 * stray. */
#include "sql/storage/constraints/check.h"

#include <math.h>

#include "scalar/value/scalar.h"
#include "sql/catalog/indexes/outdated.h"
#include "sql/catalog/indexes/zone_rules.h"
#include "sql/catalog/old_snapshot.h"
#include "sql/storage/constraints/across.h"
#include "sql/storage/constraints/rules.h"
#include "sql/storage/rows/buckets.h"
#include "sql/storage/rows/outdated_index.h"
#include "sql/storage/storage_internal.h"

enum { EXAMPLE_BYTES_MAX = 200, LOOKUP_BATCH_KEYS = 1024 };

struct check {
    struct sql_txn *txn;
    const struct relation *table;
    const struct table_expressions *expressions;
    struct rules rules;
    struct findings *findings;
    struct index_audit *audits; /* for each index */
    struct entry_scratch scratch;
    struct sql_error *err;
};

/* Its primary key; without one, all its values. */
static void give_example(struct check *check, struct check_finding *finding, const struct table_row *row)
{
    if (finding == NULL || finding->example != NULL) return;
    const struct relation *table = check->table;
    const struct index *primary = relation_primary(table);
    struct sql_error ignored;
    struct sql_context context = sql_txn_local_context(check->txn, &check->scratch.arena, &ignored);
    struct buf text = {0};
    for (size_t i = 0; i < (primary != NULL ? primary->key_count : table->column_count); i++) {
        size_t column = primary != NULL ? (size_t)primary->keys[i].column : i;
        buf_printf(&text, "%s%s = %s", i > 0 ? ", " : "", table->columns[column].name,
                   value_describe(&context, table->columns[column].type, row->values[column]));
    }
    finding->example = arena_string(check->findings->arena, utf8_clip(buf_view(&text), EXAMPLE_BYTES_MAX));
    buf_deinit(&text);
}

static void note_row(struct check *check, const char *object, enum problem problem, const struct table_row *row)
{
    give_example(check, findings_note(check->findings, object, false, problem, 1), row);
}

/* After an expression has failed. Returns false if that came of the moment, such as a cancel, and not of the data. */
static bool note_failure(struct check *check, const char *object, bool of_index)
{
    static const char *const classes[] = {"22", "23", "42", "54", "55000", "0A", "3F", "P0"};
    for (size_t i = 0; i < ARRAY_COUNT(classes); i++) {
        if (strncmp(check->err->sqlstate, classes[i], strlen(classes[i])) != 0) continue;
        struct check_finding *finding = findings_note(check->findings, object, of_index, PROBLEM_NOT_COMPUTABLE, 1);
        if (finding->example == NULL) finding->example = arena_strdup(check->findings->arena, check->err->message);
        return true;
    }
    return false;
}

/* ---- rules ---- */

/* Earlier releases attached a partition whose constraint was NOT VALID to a parent that relies on it. */
static bool is_relied_on(struct sql_txn *txn, const struct relation *table, const struct constraint *constraint)
{
    while (constraint != NULL && !constraint->validated) {
        constraint = partition_parent_constraint(&txn->names, table, constraint);
        table = partition_parent(&txn->names, table);
    }
    return constraint != NULL;
}

static bool list_rules(struct check *check)
{
    const struct relation *table = check->table;
    for (size_t i = 0; i < table->column_count; i++) {
        if (table->columns[i].not_null) rules_add_not_null(&check->rules, i);
        if (!rules_add_domains(&check->rules, i, NULL, check->err) &&
            !note_failure(check, table->columns[i].name, false))
            return false;
    }
    if (partition_parent_oid(table) != 0) rules_add_bound(&check->rules);
    rules_add_item(&check->rules);
    for (size_t i = 0; i < table->index_count; i++)
        if (!rules_add_collated_key(&check->rules, i, check->err) && !note_failure(check, table->indexes[i].name, true))
            return false;
    for (size_t i = 0; i < table->constraint_count; i++)
        if (is_relied_on(check->txn, table, &table->constraints[i])) rules_add_constraint(&check->rules, i);
    return true;
}

/* After a rule's test has failed. Returns as note_failure does. */
static bool note_broken_rule(void *ctx, const struct rule *rule, const struct table_row *row)
{
    struct check *check = ctx;
    if (strncmp(check->err->sqlstate, "23", 2) != 0) return note_failure(check, rule->name, false);
    note_row(check, rule->name, PROBLEM_VIOLATED, row);
    return true;
}

/* NULL for a rule of another kind. */
static const struct constraint *foreign_key_of(const struct check *check, size_t rule)
{
    const struct rule *it = &check->rules.items[rule];
    return it->kind == RULE_FOREIGN_KEY ? &check->table->constraints[it->position] : NULL;
}

/* ---- what a row shows by itself ---- */

static bool same_stored_value(uint32_t type, struct value a, struct value b)
{
    /* The sign of a computed NaN depends on the processor. */
    if (type_representation(type) == REPR_FLOAT && !a.null && !b.null && isnan(a.f)) return isnan(b.f);
    struct buf first = {0}, second = {0};
    value_encode(type, a, &first);
    value_encode(type, b, &second);
    bool same = bytes_equal(buf_view(&first), buf_view(&second));
    buf_deinit(&first);
    buf_deinit(&second);
    return same;
}

static bool check_row(struct check *check, const struct table_row *row)
{
    const struct relation *table = check->table;
    struct arena *arena = &check->scratch.arena;
    struct value value;
    for (size_t i = 0; i < table->column_count; i++) {
        const struct column *column = &table->columns[i];
        const struct row_expression *generated = check->expressions->generated[i];
        if (generated == NULL) continue;
        if (!row_expression_eval(check->txn, generated, row->values, arena, &value, check->err)) {
            if (!note_failure(check, column->name, false)) return false;
        } else if (!same_stored_value(column->type, value, row->values[i])) {
            note_row(check, column->name, PROBLEM_WRONG_VALUES, row);
        }
    }
    for (size_t i = 0; i < check->rules.count; i++)
        if (!rule_test_row(&check->rules, &check->rules.items[i], row, arena, check->err) &&
            !note_broken_rule(check, &check->rules.items[i], row))
            return false;
    const struct index *primary = relation_primary(table);
    enum entry_kind kind;
    if (primary == NULL || index_has_other_icu(primary)) return true;
    if (!index_entry(check->txn, table, primary, row->values, row->key, arena, &check->scratch.key, &kind, check->err))
        return note_failure(check, primary->name, false);
    if (!bytes_equal(buf_view(&check->scratch.key), row->key)) note_row(check, primary->name, PROBLEM_WRONG_KEYS, row);
    return true;
}

/* ---- indexes ---- */

/* Whether the row that a stored entry names should have that key. */
static bool judge_other_owner(struct check *check, const struct index *index, struct bytes key, struct bytes owner,
                              enum stored_entry *out)
{
    struct arena *arena = &check->scratch.arena;
    struct buf *row_key = &check->scratch.key;
    buf_clear(row_key);
    buf_put_be32(row_key, check->table->storage_id);
    buf_put_bytes(row_key, owner);
    struct table_row other = {arena_bytes(arena, buf_view(row_key))};
    struct data_value stored;
    struct entry_list entries;
    struct sql_error ignored; /* that row's own turn reports it */
    *out = STORED_FOR_OTHER;
    if (!storage_get(check->txn, &other.key, 1, DATA_NO_LOCK, 0, &stored, check->err)) return false;
    if (stored.found &&
        row_decode(check->table, arena_bytes(arena, stored.value), NULL, arena, &other.values, &ignored) &&
        row_entries(check->txn, check->table, index, &other, &check->scratch, &entries, &ignored) &&
        entries.count == 1 && bytes_equal(entries.items[0].key, key))
        *out = STORED_FOR_DUPLICATE;
    return true;
}

/* Each entry's source is its row. */
static bool look_up_entries(struct check *check, size_t position, const struct index_entry *entries, size_t count)
{
    const struct index *index = &check->table->indexes[position];
    struct arena *arena = &check->scratch.arena;
    struct bytes *keys = arena_alloc(arena, count * sizeof *keys);
    struct data_value *found = arena_alloc(arena, count * sizeof *found);
    for (size_t i = 0; i < count; i++) keys[i] = entries[i].key;
    if (!storage_get(check->txn, keys, count, DATA_NO_LOCK, 0, found, check->err)) return false;
    for (size_t i = 0; i < count; i++) /* the next read ends the values' life */
        if (found[i].found) found[i].value = arena_bytes(arena, found[i].value);
    for (size_t i = 0; i < count; i++) {
        enum stored_entry stored = !found[i].found                                 ? STORED_ABSENT
                                   : bytes_equal(found[i].value, entries[i].owner) ? STORED_RIGHT
                                                                                   : STORED_FOR_OTHER;
        struct bytes owner = entry_value_owner(index, found[i].value);
        if (stored == STORED_FOR_OTHER && entries[i].unique &&
            !bytes_equal(owner, entry_value_owner(index, entries[i].owner)) &&
            !judge_other_owner(check, index, keys[i], owner, &stored))
            return false;
        give_example(check, index_audit_entry(&check->audits[position], &entries[i], stored), entries[i].source);
    }
    return true;
}

static bool check_entries(struct check *check, size_t position, const struct table_row *rows, size_t count)
{
    const struct index *index = &check->table->indexes[position];
    struct entry_list wanted = {0};
    for (size_t r = 0; r < count; r++) {
        struct entry_list own;
        if (!row_entries(check->txn, check->table, index, &rows[r], &check->scratch, &own, check->err)) {
            if (!note_failure(check, index->name, true)) return false;
            own.count = 0;
        }
        for (size_t i = 0; i < own.count; i++) {
            own.items[i].source = &rows[r];
            entry_list_add(&check->scratch.arena, &wanted, own.items[i]);
        }
        if (wanted.count < LOOKUP_BATCH_KEYS && r + 1 < count) continue;
        for (size_t done = 0; done < wanted.count; done += LOOKUP_BATCH_KEYS)
            if (!look_up_entries(check, position, wanted.items + done,
                                 MIN(wanted.count - done, (size_t)LOOKUP_BATCH_KEYS)))
                return false;
        wanted = (struct entry_list){0};
        arena_reset(&check->scratch.arena);
    }
    return true;
}

static bool count_local_entries(struct check *check, size_t position)
{
    const struct index *index = &check->table->indexes[position];
    struct buf *key = &check->scratch.key;
    buf_clear(key);
    index_put_keys(check->table, index, NULL, 0, key);
    buf_put_u8(key, 0xff);
    struct bucket_scan all = {
        check->table, index, {bytes_of(key->p, key->n - 1), buf_view(key)}, true, .flags = DATA_KEYS_ONLY};
    struct bucket_cursor *cursor = bucket_cursor_open(&check->txn->runtime, &all);
    uint64_t total = 0;
    bool ok = true;
    for (size_t count = 1; ok && count > 0;) {
        const struct data_row *page;
        ok = bucket_cursor_next(cursor, &page, &count, check->err);
        total += ok ? count : 0;
    }
    bucket_cursor_close(cursor);
    if (ok) index_audit_count(&check->audits[position], total);
    return ok;
}

static bool count_entries(struct check *check, size_t position)
{
    if (check->table->indexes[position].local_id != 0) return count_local_entries(check, position);
    struct sql_txn *txn = check->txn;
    struct catalog_key key;
    struct data_range range = catalog_range(&key, check->table->indexes[position].storage_id);
    struct data_cursor *cursor = data_scan(txn->data, storage_table_of(&txn->runtime, range.lo), range, DATA_KEYS_ONLY,
                                           0);
    uint64_t total = 0;
    bool ok = true;
    for (size_t count = 1; ok && count > 0;) {
        const struct data_row *page;
        ok = sql_txn_ok(txn, data_next(cursor, &page, &count, &txn->data_error), check->err);
        total += ok ? count : 0;
    }
    data_cursor_close(cursor);
    if (ok) index_audit_count(&check->audits[position], total);
    return ok;
}

/* ---- keys in other tables ---- */

/* `asking` has the row for each key. */
static bool look_up_parents(struct check *check, const struct constraint *foreign, const struct relation *parent,
                            const struct bytes *keys, const struct table_row *asking, size_t count)
{
    if (count == 0) return true;
    struct data_value *found = arena_alloc(&check->scratch.arena, count * sizeof *found);
    uint32_t rows_table;
    if (!table_attach(check->txn, parent, &rows_table, check->err) ||
        !scan_check_snapshot(check->txn, parent, check->err) ||
        !storage_get(check->txn, keys, count, DATA_NO_LOCK, 0, found, check->err))
        return false;
    for (size_t i = 0; i < count; i++)
        if (!found[i].found) note_row(check, foreign->name, PROBLEM_VIOLATED, &asking[i]);
    return true;
}

static bool check_parents(struct check *check, const struct constraint *foreign, const struct table_row *rows,
                          size_t count)
{
    struct arena *arena = &check->scratch.arena;
    struct bytes *keys = arena_alloc(arena, count * sizeof *keys);
    struct table_row *asking = arena_alloc(arena, count * sizeof *asking);
    size_t asked = 0;
    const struct relation *parent = NULL, *next;
    for (size_t r = 0; r < count; r++) {
        enum parent_need need;
        if (!foreign_parent_key(check->txn, check->table, foreign, rows[r].values, arena, &next, &check->scratch.key,
                                &need, check->err)) {
            if (!note_failure(check, foreign->name, false)) return false;
        } else if (need == PARENT_IMPOSSIBLE) {
            note_row(check, foreign->name, PROBLEM_VIOLATED, &rows[r]);
        } else if (need == PARENT_NEEDED) {
            struct bytes key = arena_bytes(arena, buf_view(&check->scratch.key));
            if (next != parent && !look_up_parents(check, foreign, parent, keys, asking, asked)) return false;
            if (next != parent) asked = 0;
            parent = next;
            keys[asked] = key;
            asking[asked++] = rows[r];
        }
    }
    return look_up_parents(check, foreign, parent, keys, asking, asked);
}

/* For a partition of a table by region: no other may have its keys in a unique index that lacks the region. */
static bool check_other_regions(struct check *check, const struct relation *parent, const struct index *index,
                                const struct table_row *rows, size_t count)
{
    typedef const struct relation *relation_pointer;
    struct arena *arena = &check->scratch.arena;
    const struct index *own = partition_index(check->table, index);
    struct bytes *keys = ARENA_ARRAY(arena, struct bytes, count);
    size_t *asking = ARENA_ARRAY(arena, size_t, count), asked = 0;
    relation_pointer *holders = ARENA_ARRAY(arena, relation_pointer, count);
    for (size_t r = 0; own != NULL && r < count; r++) {
        enum entry_kind kind;
        struct sql_error reported; /* by the check of the index */
        if (!index_entry(check->txn, check->table, own, rows[r].values, rows[r].key, arena, &check->scratch.key, &kind,
                         &reported) ||
            kind != ENTRY_UNIQUE)
            continue;
        keys[asked] = arena_bytes(arena, buf_view(&check->scratch.key));
        asking[asked++] = r;
    }
    if (asked != 0 && !across_find_elsewhere(check->txn, parent, index, check->table, keys, asked, holders, check->err))
        return false;
    for (size_t i = 0; i < asked; i++)
        if (holders[i] != NULL) note_row(check, index->name, PROBLEM_VIOLATED, &rows[asking[i]]);
    return true;
}

/* ---- the pass ---- */

/* The replacement that REINDEX CONCURRENTLY fills is expected to be incomplete. */
static bool is_compared(const struct index *index)
{
    return !index->primary && !index_is_replacement(index) && !index_has_other_icu(index) &&
           !index_has_other_zone_rules(index);
}

static bool check_rows(struct check *check, const struct table_row *rows, size_t count)
{
    const struct relation *table = check->table;
    for (size_t r = 0; r < count; r++, arena_reset(&check->scratch.arena))
        if (!sql_txn_poll(check->txn, check->err) || !check_row(check, &rows[r])) return false;
    for (size_t i = 0; i < table->index_count; i++)
        if (is_compared(&table->indexes[i]) && !check_entries(check, i, rows, count)) return false;
    for (size_t i = 0; i < check->rules.count; i++, arena_reset(&check->scratch.arena))
        if (foreign_key_of(check, i) != NULL && !check_parents(check, foreign_key_of(check, i), rows, count))
            return false;
    const struct relation *parent = regional_parent(&check->txn->names, table);
    for (size_t i = 0; parent != NULL && i < parent->index_count; i++, arena_reset(&check->scratch.arena))
        if (index_crosses_regions(parent, &parent->indexes[i]) &&
            !check_other_regions(check, parent, &parent->indexes[i], rows, count))
            return false;
    return true;
}

static bool take_snapshot(struct check *check)
{
    typedef const struct relation *relation_pointer;
    const struct relation *table = check->table;
    relation_pointer *used = ARENA_ARRAY(&check->scratch.arena, relation_pointer, table->constraint_count + 1);
    size_t count = 1;
    used[0] = table;
    for (size_t i = 0; i < check->rules.count; i++) {
        if (foreign_key_of(check, i) == NULL) continue;
        used[count] = schema_object(&check->txn->names, foreign_key_of(check, i)->parent_oid);
        if (used[count++] == NULL) return sql_txn_stale(check->txn, check->err);
    }
    if (!storage_snapshot(check->txn, used, count, check->err)) return false;
    for (size_t i = 0; i < count; i++) {
        uint32_t rows_table;
        if (!table_attach(check->txn, used[i], &rows_table, check->err) ||
            !scan_check_snapshot(check->txn, used[i], check->err))
            return false;
        for (size_t k = 0; k < used[i]->index_count; k++)
            if (used[i]->indexes[k].valid && !snapshot_can_use_index(check->txn, used[i], &used[i]->indexes[k]))
                return sql_fail(check->err, "40001", "index \"%s\" is newer than the snapshot of this transaction",
                                used[i]->indexes[k].name);
    }
    return true;
}

static bool check_all(struct check *check)
{
    const struct relation *table = check->table;
    if (!list_rules(check) || !take_snapshot(check)) return false;
    if (!table_expressions(check->txn, table, &check->expressions, check->err)) return note_failure(check, NULL, false);
    struct table_scan *scan = scan_open(check->txn, &(struct table_scan_options){.relation = table}, 0);
    bool ok = true;
    for (size_t count = 1; ok && count > 0;) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, check->err) && check_rows(check, rows, count);
    }
    table_scan_close(scan);
    for (size_t i = 0; ok && i < table->index_count; i++)
        if (is_compared(&table->indexes[i])) ok = count_entries(check, i);
    for (size_t i = 0; ok && i < check->rules.count; i++)
        if (check->rules.items[i].kind == RULE_DEFERRABLE_KEY || check->rules.items[i].kind == RULE_COLLATED_KEY)
            ok = rule_test_key(&check->rules, &check->rules.items[i], note_broken_rule, check, check->err) ||
                 note_failure(check, check->rules.items[i].name, false);
    return ok;
}

bool storage_check_table(struct sql_txn *txn, const struct relation *table, struct findings *out, struct sql_error *err)
{
    ASSERT(table->kind == OBJECT_TABLE);
    struct check check = {.txn = txn, .table = table, .rules = {txn, table, out->arena}, .findings = out, .err = err};
    check.audits = ARENA_ARRAY(out->arena, struct index_audit, table->index_count);
    for (size_t i = 0; i < table->index_count; i++) {
        check.audits[i] = (struct index_audit){out, table->indexes[i].name};
        if (!table->indexes[i].valid) findings_note(out, table->indexes[i].name, true, PROBLEM_NOT_VALID, 0);
        if (index_has_other_icu(&table->indexes[i]))
            findings_note(out, table->indexes[i].name, true, PROBLEM_OTHER_ICU, 0);
        if (index_has_other_zone_rules(&table->indexes[i]))
            findings_note(out, table->indexes[i].name, true, PROBLEM_OTHER_ZONE_RULES, 0);
        bool is_outdated; /* check_all reports expressions that can't be bound */
        if (index_needs_rebuild(txn, table, &table->indexes[i], &is_outdated, err) && is_outdated)
            findings_note(out, table->indexes[i].name, true, PROBLEM_OUTDATED, 0);
    }
    bool maintained = txn->identity.rules.maintains;
    txn->identity.rules.maintains = true;
    bool ok = check_all(&check);
    txn->identity.rules.maintains = maintained;
    for (size_t i = 0; i < table->index_count; i++) index_audit_end(&check.audits[i]);
    entry_scratch_deinit(&check.scratch);
    return ok;
}
