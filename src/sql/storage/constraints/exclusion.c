/* exclusion.c - checks exclusion constraints.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows can conflict only within a group: the rows that agree in the keys that are compared with `=`. A row is checked after it
 * has been written, and whoever checks it locks its group until the commit. So of two transactions that add to a group, the one
 * that checks second sees the other's rows. A transaction that loses a lock does not commit.
 *
 * If another key is an extent, the check searches the group for the extents that its operator may accept. If the only other key is
 * WITH <>, it reads the entries before and after the row's value. Failing these it reads the whole group, with one exception.
 *
 * If the only other key is a range WITH && that is stored in its plain form, the check reads just the row's two neighbours:
 * the index sorts ranges by their lower bounds, so if any two overlap, then two neighbours do. One of those is new, since the old
 * rows were checked, and its check finds the other. That needs all new rows to be checked together, so a statement that runs
 * inside one with unchecked rows reads the whole group. */
#include "sql/storage/constraints/exclusion.h"

#include "base/hash.h"
#include "base/mutation.h"
#include "scalar/func/func.h"
#include "scalar/value/range.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/rows/needed_columns.h"
#include "sql/storage/scan/entry_cache.h"
#include "sql/storage/scan/extent_scan.h"
#include "sql/storage/storage_internal.h"

enum {
    BATCH_ROWS = 64, /* that are checked together */
    BATCH_BYTES = 1 << 20,
    ROWS_WORTH_CACHING = 1000,
};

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
    enum { BY_GROUP, BY_EXTENTS, BY_OTHER_VALUES, BY_NEIGHBOURS } method;
    struct entry_cache
        *cache; /* or NULL. It may have entries that were deleted since, but lacks none of a locked group */
    bool has_lock;
    uint64_t locked_group;                          /* with has_lock: the hash of the group that it has locked last */
    struct resolved_call operators[INDEX_KEYS_MAX]; /* by key */
    struct value keys[INDEX_KEYS_MAX];              /* of the row that is checked */
    struct bytes row_key;
    struct value other[INDEX_KEYS_MAX]; /* of the row that it is compared with */
    struct bytes other_key;
    bool found; /* `other` conflicts */
};

static struct extent_test test_of_key(const struct check *check, size_t key)
{
    uint32_t type = check->index->keys[key].type;
    return (struct extent_test){type, type, check->operators[key].function};
}

static void choose_method(struct check *check)
{
    const struct index *index = check->index;
    size_t last = index->key_count - 1;
    for (size_t k = check->group_keys; k <= last; k++)
        if (index->keys[k].form == FORM_EXTENT) check->method = BY_EXTENTS;
    if (check->method == BY_EXTENTS || check->group_keys != last) return;
    const struct function *function = check->operators[last].function;
    if (function->comparison == COMPARE_NE) check->method = BY_OTHER_VALUES;
    if (type_is_range(index->keys[last].type) && strcmp(function->name, "&&") == 0 &&
        !check->txn->storage->outer_checks)
        check->method = BY_NEIGHBOURS;
}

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
        struct extent_test test = test_of_key(check, key);
        bool is_served = check->index->keys[key].form == FORM_EXTENT ? extent_test_reach(&test) != REACHES_ALL
                                                                     : type_is_ordered(type);
        if (!is_served || type_representation(resolved->argument_types[0]) != type_representation(type))
            return sql_fail(err, "0A000", "an exclusion constraint on type %s is not supported",
                            type_format(&check->context, type, -1));
        enum comparison comparison = resolved->function->comparison;
        if (check->index->keys[key].sort_locale != NULL && comparison != COMPARE_EQ && comparison != COMPARE_NE)
            return sql_unsupported(err, "this operator with a nondeterministic collation in an exclusion constraint");
        if (exclusion_is_equality(exclusion, i)) check->group_keys++;
    }
    choose_method(check);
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
    struct index_key plain = check->index->keys[key];
    plain.form = FORM_PLAIN;
    index_put_key(&plain, value, &encoded);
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
    if (check->has_lock && check->locked_group == hash) return true;
    check->has_lock = true;
    check->locked_group = hash;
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

static void narrow_to_extents(struct check *check, struct table_scan *scan)
{
    struct key_search *keys = ARENA_ARRAY(&check->arena, struct key_search, check->index->key_count);
    struct buf own = {0}; /* begins with the class of the first extent, as the keys before that are omitted */
    for (size_t k = check->group_keys; k < check->index->key_count; k++) {
        index_put_key(&check->index->keys[k], check->keys[k], &own);
        struct extent_test test = test_of_key(check, k);
        keys[k].is_limited = check->index->keys[k].form == FORM_EXTENT;
        if (keys[k].is_limited) extent_regions_add(&check->arena, &keys[k].regions, &test, check->keys[k]);
    }
    ASSERT(own.p != NULL);
    table_scan_narrow(scan, &(struct extent_search){keys, check->row_key, check->cache, own.p[0]});
    buf_deinit(&own);
}

static struct table_scan *open_search(struct check *check, struct table_range range, bool backward)
{
    struct table_scan_options options = {
        check->table, check->index, &range, 1, .backward = backward, .rows_hint = check->method != BY_GROUP ? 2 : 0};
    options.wanted = columns_of_index(check->txn, check->table, check->index, &check->arena);
    range.equal = check->keys;
    range.equal_count = check->group_keys;
    struct table_scan *scan = scan_open(check->txn, &options, check->flags);
    if (check->method == BY_EXTENTS) narrow_to_extents(check, scan);
    return scan;
}

/* Closes the scan. */
static bool search(struct check *check, struct table_scan *scan)
{
    bool ok = true, done = false;
    for (size_t count = 1; ok && !done && count > 0;) {
        const struct table_row *rows;
        struct arena_mark mark = arena_mark(&check->arena);
        ok = sql_txn_poll(check->txn, check->context.error) &&
             table_scan_next(scan, &rows, &count, check->context.error);
        for (size_t i = 0; ok && !done && i < count; i++) {
            bool in_group;
            ok = compare_with(check, &rows[i], &in_group);
            done = check->found || (in_group && check->method == BY_NEIGHBOURS);
        }
        if (!check->found) arena_release(&check->arena, mark);
    }
    table_scan_close(scan);
    return ok;
}

static bool takes_one_scan(const struct check *check)
{
    return check->method == BY_GROUP || check->method == BY_EXTENTS;
}

static bool search_group(struct check *check)
{
    if (takes_one_scan(check)) return search(check, open_search(check, (struct table_range){0}, false));
    const struct value *own = &check->keys[check->group_keys];
    struct table_range after = {.low = own, .low_inclusive = check->method == BY_NEIGHBOURS}, before = {.high = own};
    return search(check, open_search(check, after, false)) &&
           (check->found || search(check, open_search(check, before, true)));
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

/* The entry would not do, as different values may have one extent. It puts nothing for a row that the predicate leaves out. */
static bool put_checked_values(struct sql_txn *txn, const struct relation *table, const struct index *index,
                               const struct table_row *row, struct buf *out, struct sql_error *err)
{
    struct arena arena = {0};
    struct value keys[INDEX_KEYS_MAX];
    bool included, ok = index_key_values(txn, table, index, row->values, &arena, keys, &included, err);
    for (size_t k = 0; ok && included && k < index->key_count; k++) {
        if (index->keys[k].form == FORM_PLAIN) index_put_key(&index->keys[k], keys[k], out);
        else value_encode(index->keys[k].type, keys[k], out);
    }
    if (ok && included) buf_put_bytes(out, row->key);
    arena_deinit(&arena);
    return ok;
}

bool exclusion_needs_check(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                           const struct table_row *old, const struct table_row *row, bool *out, struct sql_error *err)
{
    const struct index *index = table->indexes;
    while (index->oid != exclusion->index_oid) index++;
    struct buf values = {0}, old_values = {0};
    bool ok = put_checked_values(txn, table, index, row, &values, err) &&
              (old == NULL || put_checked_values(txn, table, index, old, &old_values, err));
    *out = values.n != 0 && !bytes_equal(buf_view(&values), buf_view(&old_values));
    buf_deinit(&values);
    buf_deinit(&old_values);
    return ok;
}

/* The searches share their round trips, and begin once all groups are locked. A row that seems to conflict is checked again by
 * itself, which waits for the other row's writer. */
static bool check_together(struct check *check, const struct table_row *rows, size_t count)
{
    struct table_scan *scans[BATCH_ROWS] = {0};
    const struct value *keys[BATCH_ROWS] = {0};
    size_t keys_size = check->index->key_count * sizeof *check->keys;
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        bool takes_part;
        check->row_key = rows[i].key;
        ok = keys_of(check, rows[i].values, check->keys, &takes_part) && (!takes_part || lock_group(check));
        if (!ok || !takes_part) continue;
        keys[i] = arena_copy(&check->arena, check->keys, keys_size);
        scans[i] = open_search(check, (struct table_range){0}, false);
    }
    ok = ok && table_scans_start(scans, count, check->context.error);
    for (size_t i = 0; i < count; i++) {
        if (!ok) table_scan_close(scans[i]);
        if (!ok || scans[i] == NULL) continue;
        ASSERT(keys[i] != NULL);
        check->row_key = rows[i].key;
        memcpy(check->keys, keys[i], keys_size);
        ok = search(check, scans[i]);
        if (!ok || !check->found) continue;
        check->found = false;
        ok = require_no_conflict(check, rows[i], false);
    }
    return ok;
}

static bool check_batch(struct check *check, const struct table_row *rows, size_t count)
{
    if (count > 1 && takes_one_scan(check)) return check_together(check, rows, count);
    for (size_t i = 0; i < count; i++)
        if (!require_no_conflict(check, rows[i], false)) return false;
    return true;
}

/* Adds the row, unless it has gone. Adds its size to *bytes. */
static bool read_row(struct check *check, struct bytes key, struct table_row *rows, size_t *count, size_t *bytes)
{
    struct sql_error *err = check->context.error;
    struct data_value stored;
    /* SET CONSTRAINTS has checked the row, or the table could not have got new storage. */
    if (get_be32(key.p) != check->table->storage_id) return true;
    if (!storage_get(check->txn, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, err)) return false;
    if (!stored.found) return true;
    struct table_row *row = &rows[(*count)++];
    *row = (struct table_row){key};
    *bytes += stored.value.n;
    return row_decode(check->table, arena_bytes(&check->arena, stored.value), NULL, &check->arena, &row->values, err);
}

/* Groups whose keys have the same extent lie among each other, and one lock does not cover them. */
static bool should_cache(const struct check *check, struct reader row_keys)
{
    for (size_t k = 0; k < check->group_keys; k++)
        if (check->index->keys[k].form != FORM_PLAIN) return false;
    for (size_t i = 0; i < ROWS_WORTH_CACHING && !row_keys.failed; i++) reader_lp(&row_keys);
    return !row_keys.failed;
}

bool exclusion_check_rows(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                          struct bytes row_keys, struct sql_error *err)
{
    struct check check;
    struct entry_cache cache = {0};
    struct table_row rows[BATCH_ROWS];
    struct reader in = reader_of(row_keys);
    uint32_t rows_table;
    bool ok = check_init(&check, txn, table, exclusion, err) && table_attach(txn, table, &rows_table, err);
    if (ok && should_cache(&check, in)) check.cache = &cache;
    while (ok && reader_left(&in) != 0) {
        struct arena_mark mark = arena_mark(&check.arena);
        size_t count = 0, bytes = 0;
        while (ok && reader_left(&in) != 0 && count < BATCH_ROWS && bytes < BATCH_BYTES)
            ok = read_row(&check, reader_lp(&in), rows, &count, &bytes);
        ok = ok && check_batch(&check, rows, count);
        arena_release(&check.arena, mark);
    }
    entry_cache_clear(&cache);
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
