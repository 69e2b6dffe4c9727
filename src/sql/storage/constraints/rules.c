/* rules.c - tests the rules that a table's stored rows must obey.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/constraints/rules.h"

#include <stdio.h>

#include "base/hash.h"
#include "scalar/expr/builder.h"
#include "scalar/value/array.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/storage/constraints/exclusion.h"
#include "sql/storage/rows/needed_columns.h"
#include "sql/storage/storage_internal.h"

static void add(struct rules *rules, struct rule rule)
{
    rules->items = arena_grow(rules->arena, rules->items, rules->count, sizeof rule);
    rules->items[rules->count++] = rule;
}

void rules_add_not_null(struct rules *rules, size_t column)
{
    add(rules, (struct rule){RULE_NOT_NULL, column, rules->table->columns[column].name});
}

void rules_add_bound(struct rules *rules) { add(rules, (struct rule){RULE_BOUND}); }

void rules_add_item(struct rules *rules) { add(rules, (struct rule){RULE_ITEM, .name = "item"}); }

void rules_add_constraint(struct rules *rules, size_t constraint)
{
    const struct constraint *it = &rules->table->constraints[constraint];
    enum rule_kind kind = it->kind == CONSTRAINT_CHECK       ? RULE_CHECK
                          : it->kind == CONSTRAINT_EXCLUSION ? RULE_EXCLUSION
                          : it->kind == CONSTRAINT_FOREIGN   ? RULE_FOREIGN_KEY
                                                             : RULE_DEFERRABLE_KEY;
    if (kind != RULE_DEFERRABLE_KEY || it->deferrable) add(rules, (struct rule){kind, constraint, it->name});
}

static bool index_is_deferrable_key(const struct relation *table, const struct index *index)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (constraint_is_key(&table->constraints[i]) && table->constraints[i].index_oid == index->oid)
            return table->constraints[i].deferrable;
    return false;
}

bool rules_add_collated_key(struct rules *rules, size_t index, struct sql_error *err)
{
    struct sql_context context = sql_txn_local_context(rules->txn, rules->arena, err);
    struct index *wanted = arena_copy(rules->arena, &rules->table->indexes[index], sizeof *wanted);
    bool differs = false;
    if (!wanted->unique && !index_is_deferrable_key(rules->table, wanted)) return true;
    wanted->keys = arena_copy(rules->arena, wanted->keys, wanted->key_count * sizeof *wanted->keys);
    for (struct index_key *key = wanted->keys; key < wanted->keys + wanted->key_count; key++) {
        bool had_recipe = index_key_has_recipe(key);
        uint32_t collation;
        if (!index_key_collation(rules->txn, rules->table, key, rules->arena, &collation, err) ||
            !collation_sort_locale(&context, key->type, collation, &key->sort_locale))
            return false;
        differs |= index_key_has_recipe(key) && !had_recipe;
    }
    if (differs) add(rules, (struct rule){RULE_COLLATED_KEY, index, wanted->name, .wanted = wanted});
    return true;
}

/* ---- domains ---- */

/* What a type asks of a value is a list of these. */
struct domain_rule {
    enum { DOMAIN_NOT_NULL, DOMAIN_CHECK, DOMAIN_OF_ELEMENTS, DOMAIN_OF_FIELD } kind;
    uint32_t domain;  /* of the first two kinds: its oid */
    const char *name; /* of the check */
    const struct row_expression *check;
    const struct domain_rule *inner; /* for the elements, or the field */
    size_t field;
    const struct domain_rule *next;
};

static void prepend(struct rules *rules, const struct domain_rule **list, struct domain_rule rule)
{
    rule.next = *list;
    *list = arena_copy(rules->arena, &rule, sizeof rule);
}

static bool list_for_domain(struct rules *rules, const struct relation *domain, const struct map *earlier,
                            const struct domain_rule **list, struct sql_error *err)
{
    const struct relation *was = earlier != NULL ? map_get(earlier, domain->oid) : NULL;
    if (earlier != NULL && was == NULL) return true;
    for (size_t i = 0; i < domain->constraint_count; i++) {
        const struct constraint *check = &domain->constraints[i],
                                *old = was != NULL ? relation_constraint(was, check->oid) : NULL;
        struct row_expression_options options = {
            domain, "check constraints", TYPE_BOOL, -1, .edition_use = IN_EITHER_EDITION, .edition = check->edition};
        struct domain_rule rule = {DOMAIN_CHECK, domain->oid, arena_strdup(rules->arena, check->name)};
        if (!check->validated || (old != NULL && old->validated)) continue;
        if (!row_expression_parse(rules->txn, check->check_sql, &options, rules->arena, &rule.check, err)) return false;
        if (!rules->of_writer || row_expression_describe(rule.check)->immutable) prepend(rules, list, rule);
    }
    if (domain->columns[0].not_null && (was == NULL || !was->columns[0].not_null))
        prepend(rules, list, (struct domain_rule){DOMAIN_NOT_NULL, domain->oid});
    return true;
}

static bool list_for_type(struct rules *rules, struct type_use use, const struct map *earlier,
                          const struct domain_rule **list, struct sql_error *err)
{
    struct sql_names *names = &rules->txn->names;
    if (!sql_check_stack(err)) return false;
    for (const struct relation *domain; (domain = schema_domain(names, use.modifier)) != NULL;) {
        if (!list_for_domain(rules, domain, earlier, list, err)) return false;
        use = (struct type_use){domain->columns[0].type, domain->columns[0].typmod};
    }
    const struct relation *composite = type_is_composite(use.type) ? schema_object(names, type_object(use.type)) : NULL;
    size_t parts = composite != NULL ? composite->column_count : type_is_array(use.type);
    for (size_t i = 0; i < parts; i++) {
        struct domain_rule rule = {composite != NULL ? DOMAIN_OF_FIELD : DOMAIN_OF_ELEMENTS, .field = i};
        struct type_use part = composite != NULL
                                   ? (struct type_use){composite->columns[i].type, composite->columns[i].typmod}
                                   : (struct type_use){type_element(use.type), modifier_of_element(use.modifier)};
        if (!list_for_type(rules, part, earlier, &rule.inner, err)) return false;
        if (rule.inner != NULL) prepend(rules, list, rule);
    }
    return true;
}

bool rules_add_domains(struct rules *rules, size_t column, const struct map *earlier, struct sql_error *err)
{
    const struct column *it = &rules->table->columns[column];
    struct rule rule = {RULE_DOMAIN, column, it->name};
    if (!list_for_type(rules, (struct type_use){it->type, it->typmod}, earlier, &rule.domains, err)) return false;
    if (rule.domains != NULL) add(rules, rule);
    return true;
}

struct domain_test {
    struct sql_txn *txn;
    const struct relation *table;
    const char *column; /* for the error about a stored row; NULL for a new one */
    bool with_nulls;
    struct arena *scratch;
    struct sql_error *err;
};

static bool fail_domain(const struct domain_test *test, const struct domain_rule *rule)
{
    struct sql_error *err = test->err;
    bool is_null = rule->kind == DOMAIN_NOT_NULL;
    if (test->column != NULL) {
        sql_error_set(err, is_null ? "23502" : "23514", "column \"%s\" of table \"%s\" contains %s", test->column,
                      test->table->name, is_null ? "null values" : "values that violate the new constraint");
        snprintf(err->column, sizeof err->column, "%s", test->column);
        return blame_constraint(test->txn, test->table, NULL, err);
    }
    struct sql_context context = sql_txn_local_context(test->txn, test->scratch, err);
    const char *domain = type_format(&context, rule->domain, -1);
    if (is_null) sql_error_set(err, "23502", "domain %s does not allow null values", domain);
    else sql_error_set(err, "23514", "value for domain %s violates check constraint \"%s\"", domain, rule->name);
    return blame_domain(&test->txn->names, rule->domain, is_null ? NULL : rule->name, err);
}

static bool test_value(const struct domain_test *test, const struct domain_rule *rule, struct value value)
{
    if (value.null && !test->with_nulls) return true;
    bool ok = sql_check_stack(test->err);
    for (struct value holds; ok && rule != NULL; rule = rule->next) {
        switch (rule->kind) {
        case DOMAIN_NOT_NULL: ok = !value.null || fail_domain(test, rule); break;
        case DOMAIN_CHECK:
            ok = row_expression_eval(test->txn, rule->check, &value, test->scratch, &holds, test->err) &&
                 (holds.null || value_is_true(holds) || fail_domain(test, rule));
            break;
        case DOMAIN_OF_ELEMENTS:
            for (size_t i = 0; ok && !value.null && i < array_count(value); i++) {
                struct arena_mark mark = arena_mark(test->scratch);
                ok = test_value(test, rule->inner, array_at(value, i)) &&
                     (i % 256 != 255 || sql_txn_poll(test->txn, test->err));
                arena_release(test->scratch, mark);
            }
            break;
        case DOMAIN_OF_FIELD:
            ok = value.null || rule->field >= record_count(value) ||
                 test_value(test, rule->inner, record_at(value, rule->field));
            break;
        }
    }
    return ok;
}

/* They are kept with the table, which every change of one of its domains stores again (ddl/types/domain.c). */
static bool list_for_writer(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    struct rules *rules = ARENA_NEW(object_arena(table), struct rules);
    *rules = (struct rules){txn, table, object_arena(table), .of_writer = true};
    for (size_t i = 0; i < table->column_count; i++)
        if (!rules_add_domains(rules, i, NULL, err)) return false;
    rules->txn = NULL;
    table->cache->domain_rules = rules;
    return true;
}

static bool is_unchanged(struct value a, struct value b)
{
    if (a.null || b.null) return a.null == b.null;
    return a.n != 0 || b.n != 0 ? bytes_equal(value_view(a), value_view(b)) : a.i == b.i && a.scale == b.scale;
}

bool rules_check_domains(struct sql_txn *txn, const struct relation *table, const struct value *old,
                         const struct value *values, bool with_nulls, struct arena *scratch, struct sql_error *err)
{
    if (table->cache->domain_rules == NULL && !list_for_writer(txn, table, err)) return false;
    const struct rules *rules = table->cache->domain_rules;
    struct domain_test test = {txn, table, NULL, with_nulls, scratch, err};
    for (size_t i = 0; i < rules->count; i++) {
        size_t column = rules->items[i].position;
        if (old != NULL && is_unchanged(old[column], values[column])) continue;
        if (!test_value(&test, rules->items[i].domains, values[column])) return false;
    }
    return true;
}

/* ---- tests ---- */

/* The flags are the data_read_flags for other rows. */
static bool test_row(const struct rules *rules, const struct rule *rule, const struct table_row *row, unsigned flags,
                     struct arena *scratch, struct sql_error *err)
{
    struct sql_txn *txn = rules->txn;
    const struct relation *table = rules->table;
    switch (rule->kind) {
    case RULE_NOT_NULL: return row_check_not_null(txn, table, rule->position, row->values, true, scratch, err);
    case RULE_DOMAIN:
        return test_value(&(struct domain_test){txn, table, rule->name, true, scratch, err}, rule->domains,
                          row->values[rule->position]);
    case RULE_CHECK: return row_check_constraint(txn, table, rule->position, row->values, true, scratch, err);
    case RULE_EXCLUSION:
        return exclusion_check_stored(txn, table, &table->constraints[rule->position], row, flags, err);
    case RULE_ITEM: return row_check_item(txn, table, row->values, scratch, err);
    case RULE_BOUND: {
        struct buf key = {0};
        bool ok = partition_check_row(txn, table, row->values, true, &key, err);
        buf_deinit(&key);
        return ok;
    }
    case RULE_COLLATED_KEY:
    case RULE_DEFERRABLE_KEY:
    case RULE_FOREIGN_KEY: break;
    }
    return true;
}

bool rule_test_row(const struct rules *rules, const struct rule *rule, const struct table_row *row,
                   struct arena *scratch, struct sql_error *err)
{
    return test_row(rules, rule, row, 0, scratch, err);
}

static bool fail_duplicate(const struct rules *rules, const struct index *index, const struct value *keys,
                           struct sql_error *err)
{
    struct arena arena = {0};
    struct sql_context context = sql_txn_local_context(rules->txn, &arena, err);
    const char *names = "", *values = "";
    for (size_t i = 0; i < index->key_count; i++) {
        names = arena_printf(&arena, "%s%s%s", names, i > 0 ? ", " : "",
                             rules->table->columns[index->keys[i].column].name);
        values = arena_printf(&arena, "%s%s%s", values, i > 0 ? ", " : "",
                              value_describe(&context, index->keys[i].type, keys[i]));
    }
    sql_error_set(err, "23505", "could not create unique index \"%s\"", index->name);
    if (privileges_show_values(rules->txn, rules->table))
        sql_error_detail(err, "Key (%s)=(%s) is duplicated.", names, values);
    arena_deinit(&arena);
    return blame_constraint(rules->txn, rules->table, index->name, err);
}

static const struct index *index_of_rule(const struct rules *rules, const struct rule *rule)
{
    const struct index *index = rules->table->indexes;
    while (index->oid != rules->table->constraints[rule->position].index_oid) index++;
    return index;
}

/* Rows with equal keys are neighbours in the key's index. Without `report`, the first duplicate is the error. */
static bool test_key(const struct rules *rules, const struct rule *rule, unsigned flags,
                     bool (*report)(void *ctx, const struct rule *rule, const struct table_row *row), void *ctx,
                     struct sql_error *err)
{
    const struct relation *table = rules->table;
    const struct index *index = index_of_rule(rules, rule);
    const bool *wanted = columns_of_index(rules->txn, table, index, rules->arena);
    struct table_scan *scan = scan_open(rules->txn, &(struct table_scan_options){table, index, .wanted = wanted},
                                        flags);
    struct buf key = {0}, last_key = {0}, last_row = {0};
    bool ok = true;
    for (size_t count = 1; ok && count > 0;) {
        const struct table_row *rows;
        ok = sql_txn_poll(rules->txn, err) && table_scan_next(scan, &rows, &count, err);
        for (size_t r = 0; ok && r < count; r++) {
            struct value keys[INDEX_KEYS_MAX];
            bool has_null = false;
            for (size_t i = 0; i < index->key_count; i++) {
                keys[i] = rows[r].values[index->keys[i].column];
                has_null |= keys[i].null;
            }
            if (has_null && !index->nulls_not_distinct) continue;
            buf_clear(&key);
            index_put_keys(table, index, keys, index->key_count, &key);
            if (bytes_equal(buf_view(&key), buf_view(&last_key)) && !bytes_equal(rows[r].key, buf_view(&last_row)))
                ok = fail_duplicate(rules, index, keys, err) || (report != NULL && report(ctx, rule, &rows[r]));
            buf_clear(&last_key);
            buf_put_bytes(&last_key, buf_view(&key));
            buf_clear(&last_row);
            buf_put_bytes(&last_row, rows[r].key);
        }
    }
    table_scan_close(scan);
    buf_deinit(&key);
    buf_deinit(&last_key);
    buf_deinit(&last_row);
    return ok;
}

/* Sets *out_hash to that of the row's key in the wanted index, or to 0 if the row can't be a duplicate. */
static bool hash_wanted_key(const struct rules *rules, const struct rule *rule, const struct table_row *row,
                            struct arena *scratch, uint64_t *out_hash, struct sql_error *err)
{
    struct value keys[INDEX_KEYS_MAX];
    struct buf key = {0};
    bool takes_part;
    *out_hash = 0;
    if (!index_key_values(rules->txn, rules->table, &rules->table->indexes[rule->position], row->values, scratch, keys,
                          &takes_part, err))
        return false;
    for (size_t k = 0; takes_part && k < rule->wanted->key_count; k++) {
        takes_part = !keys[k].null || rule->wanted->nulls_not_distinct;
        index_put_key(&rule->wanted->keys[k], keys[k], &key);
    }
    if (takes_part) *out_hash = hash64(buf_view(&key), 0) | 1;
    buf_deinit(&key);
    return true;
}

/* No index brings these duplicates together, so it remembers the hashes of keys. To bound its memory, pass 0 counts the rows, and
 * each further pass takes a share of the hashes. */
static bool test_collated_key(const struct rules *rules, const struct rule *rule,
                              bool (*report)(void *ctx, const struct rule *rule, const struct table_row *row),
                              void *ctx, struct sql_error *err)
{
    enum { HASHES_PER_PASS = 1 << 21 };
    struct arena scratch = {0};
    const bool *wanted = columns_of_index(rules->txn, rules->table, &rules->table->indexes[rule->position],
                                          rules->arena);
    uint64_t row_count = 0;
    bool ok = true;
    for (uint64_t pass = 0; ok && (pass == 0 || (pass - 1) * HASHES_PER_PASS < row_count); pass++) {
        struct table_scan *scan = scan_open(rules->txn, &(struct table_scan_options){rules->table, .wanted = wanted},
                                            0);
        struct map seen = {0};
        for (size_t count = 1; ok && count > 0;) {
            const struct table_row *rows;
            ok = sql_txn_poll(rules->txn, err) && table_scan_next(scan, &rows, &count, err);
            if (ok && pass == 0) row_count += count;
            for (size_t r = 0; ok && pass != 0 && r < count; r++, arena_reset(&scratch)) {
                uint64_t hash, passes = (row_count - 1) / HASHES_PER_PASS + 1;
                ok = hash_wanted_key(rules, rule, &rows[r], &scratch, &hash, err);
                if (!ok || hash == 0 || (hash >> 1) % passes != pass - 1 || map_set(&seen, hash, &seen) == NULL)
                    continue;
                sql_error_set(err, "23505", "duplicate key value violates unique constraint \"%s\"", rule->name);
                ok = report(ctx, rule, &rows[r]);
            }
        }
        map_deinit(&seen);
        table_scan_close(scan);
    }
    arena_deinit(&scratch);
    return ok;
}

bool rule_test_key(const struct rules *rules, const struct rule *rule,
                   bool (*report)(void *ctx, const struct rule *rule, const struct table_row *row), void *ctx,
                   struct sql_error *err)
{
    return rule->kind == RULE_COLLATED_KEY ? test_collated_key(rules, rule, report, ctx, err)
                                           : test_key(rules, rule, 0, report, ctx, err);
}

/* ---- proof ---- */

/* Adds the columns whose values test_row reads. False: it may read all. */
static bool add_tested_columns(const struct rules *rules, const struct rule *rule,
                               const struct table_expressions *expressions, bool *columns)
{
    const struct relation *table = rules->table;
    switch (rule->kind) {
    case RULE_DOMAIN: return columns[rule->position] = true;
    case RULE_CHECK:
        return columns_add(table, row_expression_describe(expressions->checks[rule->position])->used_columns, columns);
    case RULE_EXCLUSION:
        return columns_add(table, columns_of_index(rules->txn, table, index_of_rule(rules, rule), rules->arena),
                           columns);
    case RULE_BOUND: return columns_add(table, columns_of_bound(rules->txn, table, rules->arena), columns);
    case RULE_ITEM: return false;
    case RULE_NOT_NULL:
    case RULE_COLLATED_KEY:
    case RULE_DEFERRABLE_KEY:
    case RULE_FOREIGN_KEY: break;
    }
    return true;
}

static bool choose_columns(const struct rules *rules, struct table_scan_options *options, struct sql_error *err)
{
    const struct table_expressions *expressions;
    bool *wanted = ARENA_ARRAY(rules->arena, bool, rules->table->column_count);
    bool *only_not_null = ARENA_ARRAY(rules->arena, bool, rules->table->column_count);
    if (!table_expressions(rules->txn, rules->table, &expressions, err)) return false;
    for (size_t i = 0; i < rules->count; i++)
        if (!add_tested_columns(rules, &rules->items[i], expressions, wanted)) return true;
    for (const struct rule *rule = rules->items; rule < rules->items + rules->count; rule++)
        if (rule->kind == RULE_NOT_NULL && !wanted[rule->position])
            wanted[rule->position] = only_not_null[rule->position] = true;
    options->wanted = wanted;
    options->may_leave_out = only_not_null;
    return true;
}

static void begin_pass(const struct rules *rules)
{
    progress_begin(rules->txn, PROGRESS_VALIDATE, rules->table, NULL);
    progress_expect_table(rules->txn, rules->table);
}

static bool prove_rows(const struct rules *rules, struct sql_error *err)
{
    struct table_scan *scan;
    struct arena scratch = {0};
    struct table_scan_options options = {rules->table};
    begin_pass(rules);
    if (!choose_columns(rules, &options, err) || !scan_open_to_prove(rules->txn, &options, &scan, err)) return false;
    bool ok = true;
    for (size_t count = 1; ok && count > 0;) {
        const struct table_row *rows;
        ok = sql_txn_poll(rules->txn, err) && table_scan_next(scan, &rows, &count, err);
        if (ok) progress_count_rows(rules->txn, count);
        for (size_t r = 0; ok && r < count; r++, arena_reset(&scratch))
            for (size_t i = 0; ok && i < rules->count; i++)
                ok = test_row(rules, &rules->items[i], &rows[r], DATA_LATEST, &scratch, err);
    }
    arena_deinit(&scratch);
    table_scan_close(scan);
    return ok;
}

static bool holds_oid(struct value value, bool is_array, uint32_t oid)
{
    if (value.null || !is_array) return !value.null && value.i == oid;
    for (size_t i = 0; i < array_count(value); i++)
        if (!array_at(value, i).null && array_at(value, i).i == oid) return true;
    return false;
}

bool rules_find_oid(struct sql_txn *txn, const struct relation *table, size_t column, uint32_t oid, bool *out,
                    struct sql_error *err)
{
    struct table_scan *scan;
    bool *wanted = ARENA_ARRAY(&txn->arena, bool, table->column_count + 1);
    ASSERT(table->version == DATA_OWN_VERSION);
    wanted[column] = true;
    *out = false;
    if (relation_is_partitioned(table)) return true; /* its partitions have the rows */
    if (!scan_open_to_prove(txn, &(struct table_scan_options){table, .wanted = wanted}, &scan, err)) return false;
    bool ok = true;
    for (size_t count = 1; ok && count > 0 && !*out;) {
        const struct table_row *rows;
        ok = sql_txn_poll(txn, err) && table_scan_next(scan, &rows, &count, err);
        for (size_t r = 0; ok && r < count && !*out; r++)
            *out = holds_oid(rows[r].values[column], type_is_array(table->columns[column].type), oid);
    }
    table_scan_close(scan);
    return ok;
}

/* As in PostgreSQL, a duplicate is found first, and a missing parent last. */
bool rules_prove(const struct rules *rules, struct sql_error *err)
{
    const struct relation *table = rules->table;
    bool reads_rows = false;
    for (size_t i = 0; i < rules->count; i++) {
        const struct rule *rule = &rules->items[i];
        /* Its writers have committed or never will, unless they obey the rule already. */
        ASSERT(table->version == DATA_OWN_VERSION || rule->kind == RULE_CHECK || rule->kind == RULE_FOREIGN_KEY);
        reads_rows |= rule->kind != RULE_DEFERRABLE_KEY && rule->kind != RULE_FOREIGN_KEY;
        if (rule->kind == RULE_DEFERRABLE_KEY && !test_key(rules, rule, DATA_LATEST, NULL, NULL, err)) return false;
    }
    if (reads_rows && !prove_rows(rules, err)) return false;
    for (size_t i = 0; i < rules->count; i++) {
        if (rules->items[i].kind != RULE_FOREIGN_KEY) continue;
        begin_pass(rules);
        if (!storage_validate_foreign(rules->txn, table, &table->constraints[rules->items[i].position], err))
            return false;
    }
    return true;
}
