/* exclusion.c - checks exclusion constraints.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows can conflict only within a group: the rows that agree in the keys that are compared with `=`. A row is checked after it
 * has been written, and whoever checks it locks its group until the commit. So of two transactions that add to a group, the one
 * that checks second sees the other's rows. A transaction that loses a lock does not commit.
 *
 * In general the check reads the whole group. If the only other key is a range WITH &&, it reads just the row's two neighbours:
 * the index sorts ranges by their lower bounds, so if any two overlap, then two neighbours do. One of those is new, since the old
 * rows were checked, and its check finds the other. That needs all new rows to be checked together, so a statement that runs
 * inside one with unchecked rows reads the whole group. */
#include "sql/storage/exclusion.h"

#include "base/hash.h"
#include "base/mutation.h"
#include "router/gate/gate.h"
#include "scalar/func/func.h"
#include "scalar/value/range.h"
#include "sql/catalog/exclusions.h"
#include "sql/catalog/privileges.h"
#include "sql/storage/locking.h"
#include "sql/storage/storage_internal.h"

struct check {
    struct sql_txn *txn;
    const struct relation *table;
    const struct constraint *exclusion;
    const struct index *index;
    const struct index_expressions *expressions;
    struct sql_context context;
    struct arena arena;
    unsigned flags; /* DATA_LATEST, or 0 to read at the snapshot, without locks */
    size_t group_keys;
    bool by_neighbours;
    struct resolved_call operators[INDEX_KEYS_MAX]; /* by key */
    struct value keys[INDEX_KEYS_MAX];              /* of the row that is checked */
    struct bytes row_key;
    struct value other[INDEX_KEYS_MAX]; /* of the row that it is compared with */
    struct bytes other_key;
    bool found; /* `other` conflicts */
};

/* The caller frees check->arena, also after a failure. */
static bool check_init(struct check *check, struct sql_txn *txn, const struct relation *table,
                       const struct constraint *exclusion, struct sql_error *err)
{
    const struct table_expressions *expressions;
    *check = (struct check){txn, table, exclusion, table->indexes, .flags = DATA_LATEST};
    check->context = sql_txn_local_context(txn, &check->arena, err);
    while (check->index->oid != exclusion->index_oid) check->index++;
    ASSERT(check->index->key_count == exclusion->operator_count && !check->index->inverted);
    if (!table_expressions(txn, table, &expressions, err)) return false;
    check->expressions = &expressions->indexes[check->index - table->indexes];
    for (size_t i = 0; i < exclusion->operator_count; i++) {
        size_t key = exclusion_key_of(exclusion, i);
        uint32_t type = check->index->keys[key].type;
        struct resolved_call *resolved = &check->operators[key];
        if (!operator_resolve(&check->context, exclusion->operators[i], type, type, resolved)) return false;
        if (!type_is_ordered(type) || type_representation(resolved->argument_types[0]) != type_representation(type))
            return sql_fail(err, "0A000", "an exclusion constraint on type %s is not supported",
                            type_format(&check->context, type, -1));
        enum comparison comparison = resolved->function->comparison;
        if (check->index->keys[key].sort_locale != NULL && comparison != COMPARE_EQ && comparison != COMPARE_NE)
            return sql_unsupported(err, "this operator with a nondeterministic collation in an exclusion constraint");
        if (exclusion_is_equality(exclusion, i)) check->group_keys++;
        else check->by_neighbours = type_is_range(type) && strcmp(exclusion->operators[i], "&&") == 0;
    }
    check->by_neighbours = check->by_neighbours && check->group_keys + 1 == exclusion->operator_count &&
                           !txn->storage->outer_checks;
    return true;
}

/* A row takes no part if the predicate leaves it out, or if one of its keys is NULL. */
static bool keys_of(struct check *check, const struct value *row, struct value *keys, bool *out_takes_part)
{
    struct sql_error *err = check->context.error;
    struct value included = value_bool(true);
    if (check->expressions->predicate != NULL &&
        !row_expression_eval(check->txn, check->expressions->predicate, row, &check->arena, &included, err))
        return false;
    *out_takes_part = value_is_true(included);
    for (size_t i = 0; *out_takes_part && i < check->index->key_count; i++) {
        if (check->expressions->keys[i] == NULL) keys[i] = row[check->index->keys[i].column];
        else if (!row_expression_eval(check->txn, check->expressions->keys[i], row, &check->arena, &keys[i], err))
            return false;
        *out_takes_part = !keys[i].null;
    }
    return true;
}

/* For a key with a nondeterministic collation: bytes that are equal if the values are. */
static struct value sort_key_of(struct check *check, size_t key, struct value value)
{
    struct buf encoded = {0};
    index_put_key(&check->index->keys[key], value, &encoded);
    value = value_bytes(arena_bytes(&check->arena, buf_view(&encoded)));
    buf_deinit(&encoded);
    return value;
}

/* The lock is an advisory one of its own kind. A transaction that has changed the table's definition holds up all writers. */
static bool lock_group(struct check *check)
{
    if (check->flags == 0 || check->table->version == DATA_OWN_VERSION || MUTATION("sql_exclusion_not_locked"))
        return true;
    uint64_t hash = check->exclusion->oid;
    for (size_t i = 0; i < check->group_keys; i++)
        hash = check->index->keys[i].sort_locale != NULL
                   ? value_hash(TYPE_BYTEA, sort_key_of(check, i, check->keys[i]), hash)
                   : value_hash(check->index->keys[i].type, check->keys[i], hash);
    uint8_t key[13];
    put_be32(key, PREFIX_ADVISORY);
    key[4] = 3;
    put_be64(key + 5, hash);
    struct data_value ignored;
    return storage_get(check->txn, &(struct bytes){key, sizeof key}, 1, DATA_EXCLUSIVE, DATA_LATEST, &ignored,
                       check->context.error);
}

/* Sets check->found. A row may have left the group since its entry was read, and is then no neighbour. */
static bool compare_with(struct check *check, const struct table_row *row, bool *out_in_group)
{
    *out_in_group = false;
    if (bytes_equal(row->key, check->row_key)) return true;
    if (!keys_of(check, row->values, check->other, out_in_group)) return false;
    bool conflicts = *out_in_group;
    for (size_t i = 0; conflicts && i < check->index->key_count; i++) {
        const struct resolved_call *resolved = &check->operators[i];
        struct call call = {&check->context, resolved->function, resolved->argument_types, 2, TYPE_BOOL};
        struct value result;
        if (check->index->keys[i].sort_locale != NULL) {
            bool equal = value_compare(TYPE_BYTEA, sort_key_of(check, i, check->keys[i]),
                                       sort_key_of(check, i, check->other[i])) == 0;
            result = value_bool(equal == (resolved->function->comparison == COMPARE_EQ));
        } else if (!function_call(&call, (struct value[]){check->keys[i], check->other[i]}, &result)) {
            return false;
        }
        conflicts = value_is_true(result);
        if (i < check->group_keys) *out_in_group = conflicts;
    }
    for (size_t i = 0; conflicts && i < check->index->key_count; i++)
        check->other[i] = value_copy(&check->arena, check->other[i]);
    if (conflicts) check->other_key = arena_bytes(&check->arena, row->key);
    check->found = conflicts;
    return true;
}

static bool search(struct check *check, struct table_range range, bool backward)
{
    struct table_scan_options options = {
        check->table, check->index, &range, 1, .backward = backward, .rows_hint = check->by_neighbours ? 2 : 0};
    range.equal = check->keys;
    range.equal_count = check->group_keys;
    struct table_scan *scan = scan_open(check->txn, &options, check->flags);
    bool ok = true, done = false;
    for (size_t count = 1; ok && !done && count > 0;) {
        const struct table_row *rows;
        struct arena_mark mark = arena_mark(&check->arena);
        ok = sql_txn_poll(check->txn, check->context.error) &&
             table_scan_next(scan, &rows, &count, check->context.error);
        for (size_t i = 0; ok && !done && i < count; i++) {
            bool in_group;
            ok = compare_with(check, &rows[i], &in_group);
            done = check->found || (in_group && check->by_neighbours);
        }
        if (!check->found) arena_release(&check->arena, mark);
    }
    table_scan_close(scan);
    return ok;
}

static bool search_group(struct check *check)
{
    if (!check->by_neighbours) return search(check, (struct table_range){0}, false);
    const struct value *own = &check->keys[check->group_keys];
    return search(check, (struct table_range){.low = own, .low_inclusive = true}, false) &&
           (check->found || search(check, (struct table_range){.high = own}, true));
}

/* Another transaction may be deleting or changing the row that is found. */
static bool search_settled(struct check *check)
{
    for (bool changed = true; changed;) {
        changed = check->found = false;
        if (!search_group(check)) return false;
        if (check->found && check->flags != 0 &&
            !locking_await_row(check->txn, check->other_key, &changed, check->context.error))
            return false;
    }
    return true;
}

/* A row that is not written yet first looks without the lock, so that it does not hold up the writer that it may wait for. */
static bool find_conflict(struct check *check, struct table_row row)
{
    bool takes_part, is_written = row.key.n != 0;
    check->row_key = row.key;
    if (!keys_of(check, row.values, check->keys, &takes_part)) return false;
    if (!takes_part) return true;
    if (!is_written && !search_settled(check)) return false;
    return check->found || (lock_group(check) && search_settled(check));
}

static const char *describe(struct check *check, const struct value *keys)
{
    const char *names = "", *values = "";
    for (size_t i = 0; i < check->index->key_count; i++) {
        size_t at = exclusion_key_of(check->exclusion, i);
        const struct index_key *key = &check->index->keys[at];
        names = arena_printf(&check->arena, "%s%s%s", names, i > 0 ? ", " : "",
                             key->column >= 0 ? check->table->columns[key->column].name : key->expression_sql);
        values = arena_printf(&check->arena, "%s%s%s", values, i > 0 ? ", " : "",
                              value_describe(&check->context, key->type, keys[at]));
    }
    return arena_printf(&check->arena, "(%s)=(%s)", names, values);
}

static bool require_no_conflict(struct check *check, struct table_row row, bool existing)
{
    struct sql_error *err = check->context.error;
    struct arena_mark mark = arena_mark(&check->arena);
    if (!find_conflict(check, row)) return false;
    if (!check->found) {
        arena_release(&check->arena, mark);
        return true;
    }
    const char *own = describe(check, check->keys), *other = describe(check, check->other);
    sql_error_set(err, "23P01", "%s exclusion constraint \"%s\"",
                  existing ? "could not create" : "conflicting key value violates", check->exclusion->name);
    if (privileges_show_values(check->txn, check->table))
        sql_error_detail(err, "Key %s conflicts with %skey %s.", own, existing ? "" : "existing ", other);
    return blame_constraint(check->txn, check->table, check->exclusion->name, err);
}

bool exclusion_needs_check(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                           const struct table_row *old, const struct table_row *row, bool *out, struct sql_error *err)
{
    const struct index *index = table->indexes;
    while (index->oid != exclusion->index_oid) index++;
    struct arena arena = {0};
    struct buf entry = {0}, old_entry = {0};
    enum entry_kind kind;
    bool ok = index_entry(txn, table, index, row->values, row->key, &arena, &entry, &kind, err) &&
              (old == NULL || index_entry(txn, table, index, old->values, old->key, &arena, &old_entry, &kind, err));
    *out = entry.n != 0 && !bytes_equal(buf_view(&entry), buf_view(&old_entry));
    buf_deinit(&entry);
    buf_deinit(&old_entry);
    arena_deinit(&arena);
    return ok;
}

bool exclusion_check_row(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                         struct bytes row_key, struct sql_error *err)
{
    struct check check;
    struct data_value stored;
    struct table_row row = {row_key};
    uint32_t rows_table;
    /* SET CONSTRAINTS has checked the row, or the table could not have got new storage. */
    if (get_be32(row_key.p) != table->storage_id) return true;
    bool ok = check_init(&check, txn, table, exclusion, err) && table_attach(txn, table, &rows_table, err) &&
              storage_get(txn, &row_key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, err);
    if (ok && stored.found)
        ok = row_decode(table, arena_bytes(&check.arena, stored.value), NULL, &check.arena, &row.values, err) &&
             require_no_conflict(&check, row, false);
    arena_deinit(&check.arena);
    return ok;
}

/* Above READ COMMITTED, an insert must not give way to a row that its snapshot does not have. */
static bool require_in_snapshot(struct sql_txn *txn, struct bytes row_key, struct sql_error *err)
{
    struct data_value row;
    if (txn->settings->isolation == SQL_READ_COMMITTED) return true;
    if (!storage_get(txn, &row_key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_KEYS_ONLY, &row, err)) return false;
    return row.version == DATA_OWN_VERSION || row.version <= txn_snapshot_time(txn->data) ||
           sql_txn_ok(txn, ST_CONFLICT, err);
}

bool exclusion_would_conflict(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                              const struct value *values, bool *out, struct sql_error *err)
{
    struct check check;
    bool ok = check_init(&check, txn, table, exclusion, err) && pending_pass_on_early(txn, err),
         marked = txn->storage->marked;
    txn->storage->marked = false; /* the check has to see what was passed on */
    ok = ok && find_conflict(&check, (struct table_row){BYTES_LIT(""), (struct value *)values});
    ok = ok && (!check.found || require_in_snapshot(txn, check.other_key, err));
    txn->storage->marked = marked;
    *out = check.found;
    arena_deinit(&check.arena);
    return ok;
}

bool exclusion_check_types(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                           struct sql_error *err)
{
    struct check check;
    bool ok = check_init(&check, txn, table, exclusion, err);
    for (size_t k = 0; ok && k < check.index->key_count; k++)
        ok = check.index->keys[k].sort_locale == NULL ||
             gate_has_feature(data_gate(txn->engine->options.data), FEATURE_COLLATED_KEYS) ||
             sql_fail(err, "0A000",
                      "a nondeterministic collation in an exclusion constraint: not until all nodes are upgraded");
    arena_deinit(&check.arena);
    return ok;
}

bool exclusion_check_stored(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                            const struct table_row *row, unsigned flags, struct sql_error *err)
{
    struct check check;
    bool ok = check_init(&check, txn, table, exclusion, err);
    check.flags = flags;
    ok = ok && require_no_conflict(&check, *row, true);
    arena_deinit(&check.arena);
    return ok;
}
