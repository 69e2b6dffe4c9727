/* row.c - the stored forms of rows and index entries, and the checks on one row.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/hash.h"
#include "base/tuple.h"
#include "scalar/expr/expr.h"
#include "scalar/func/text/collated_key.h"
#include "scalar/func/text/collator.h"
#include "scalar/search/extents.h"
#include "scalar/value/left_out.h"
#include "scalar/value/scalar.h"
#include "sql/bind/print/print.h"
#include "sql/catalog/indexes/covering.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/indexes/outdated.h"
#include "sql/catalog/indexes/zone_rules.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/error_texts.h"
#include "sql/storage/rows/buckets.h"
#include "sql/storage/rows/row_stamp.h"
#include "sql/storage/storage_internal.h"
#include "sql/storage/write/copy_lines.h"

typedef const struct row_expression *expression_pointer;

static bool bind(struct sql_txn *txn, const char *text, struct row_expression_options options,
                 const struct row_expression **out, struct sql_error *err)
{
    if (text == NULL || row_expression_parse(txn, text, &options, object_arena(options.relation), out, err))
        return true;
    err->position = 0; /* it would point into the stored text */
    return false;
}

bool table_expressions(struct sql_txn *txn, const struct relation *table, const struct table_expressions **out,
                       struct sql_error *err)
{
    *out = table->cache->expressions;
    if (*out != NULL) return true;
    struct arena *arena = object_arena(table);
    struct table_expressions *bound = ARENA_NEW(arena, struct table_expressions);
    bound->generated = ARENA_ARRAY(arena, expression_pointer, table->column_count);
    bound->checks = ARENA_ARRAY(arena, expression_pointer, table->constraint_count);
    bound->indexes = ARENA_ARRAY(arena, struct index_expressions, table->index_count);
    const struct row_expression_options condition = {table, "check constraints", TYPE_BOOL, -1, NULL};
    for (size_t i = 0; i < table->column_count; i++) {
        const struct column *column = &table->columns[i];
        struct row_expression_options options = {table, "column generation expressions", column->type, column->typmod,
                                                 column->name};
        if (!bind(txn, column->generated_sql, options, &bound->generated[i], err)) return false;
    }
    for (size_t i = 0; i < table->constraint_count; i++) {
        struct row_expression_options options = condition;
        options.edition_use = IN_EITHER_EDITION;
        options.edition = table->constraints[i].edition;
        if (!bind(txn, table->constraints[i].check_sql, options, &bound->checks[i], err)) return false;
    }
    for (size_t i = 0; i < table->index_count; i++) {
        const struct index *index = &table->indexes[i];
        bound->indexes[i].keys = ARENA_ARRAY(arena, expression_pointer, index->key_count);
        struct row_expression_options predicate = condition;
        predicate.without_recipes = !index->uses_recipes;
        predicate.edition_use = IN_OWN_EDITION;
        predicate.edition = index->edition;
        if (!bind(txn, index->predicate_sql, predicate, &bound->indexes[i].predicate, err)) return false;
        for (size_t k = 0; k < index->key_count; k++) {
            struct row_expression_options options = {
                table, "index expressions", index->keys[k].type,
                -1,    index->name,         .without_recipes = !index->uses_recipes};
            options.edition_use = IN_OWN_EDITION;
            options.edition = index->edition;
            if (k == 0 && index_is_of_elements(index)) options.type = type_array_of(options.type);
            if (!bind(txn, index->keys[k].expression_sql, options, &bound->indexes[i].keys[k], err)) return false;
        }
    }
    *out = table->cache->expressions = bound;
    return true;
}

bool index_key_collation(struct sql_txn *txn, const struct relation *table, const struct index_key *key,
                         struct arena *arena, uint32_t *out, struct sql_error *err)
{
    const struct row_expression *expression;
    struct row_expression_options options = {.relation = table, .clause = "index expressions"};
    *out = key->collation == 0 && key->column >= 0 ? table->columns[key->column].collation : key->collation;
    if (*out != 0 || key->column >= 0 || !type_is_collatable(key->type)) return true;
    if (!row_expression_parse(txn, key->expression_sql, &options, arena, &expression, err)) return false;
    *out = row_expression_describe(expression)->collation;
    return (*out != COLLATION_UNDECIDED && *out != COLLATION_MISMATCH) ||
           sql_fail(err, "42P22", "could not determine which collation to use for index expression");
}

void row_encode(const struct relation *table, const struct value *values, struct buf *out)
{
    int last = table->column_count > 0 ? table->columns[table->column_count - 1].number : 0;
    buf_put_varint(out, (uint64_t)last);
    size_t position = 0;
    for (int number = 1; number <= last; number++) {
        const struct column *column = &table->columns[position];
        struct value value = column->number == number ? values[position++] : value_null();
        ASSERT(!value_is_left_out(value));
        value_encode(column->type, value, out);
    }
}

static bool take_mark(struct reader *in)
{
    if (in->p == in->end || *in->p != TUPLE_MARK) return false;
    in->p++;
    return true;
}

bool row_decode(const struct relation *table, struct bytes stored, const bool *wanted, struct arena *arena,
                struct value **out, struct sql_error *err)
{
    struct value *values = arena_alloc(arena, (table->column_count + 1) * sizeof *values);
    values[table->column_count] = row_stamp_value(row_stamp_of(stored));
    struct reader in = reader_of(row_without_stamp(stored));
    uint64_t last = reader_varint(&in);
    bool ok = true;
    int next_number = 1;
    for (size_t i = 0; ok && i < table->column_count; i++) {
        const struct column *column = &table->columns[i];
        values[i] = value_null();
        if (wanted != NULL && !wanted[i]) continue;
        if ((uint64_t)column->number <= last) {
            for (; next_number < column->number; next_number++)
                if (!take_mark(&in)) value_skip(&in);
            if (take_mark(&in)) values[i] = value_left_out();
            else ok = value_decode(arena, column->type, &in, &values[i]);
            next_number++;
        } else if (column->missing.p != NULL) {
            struct reader missing = reader_of(column->missing);
            ok = value_decode(arena, column->type, &missing, &values[i]);
        }
    }
    *out = values;
    return (ok && !in.failed) || sql_fail(err, "XX001", "a row of table \"%s\" is corrupt", table->name);
}

/* A scan gives a sort key, and a writer the value. A value whose key is too large for a value is too large for an entry too. */
static void put_by_recipe(const struct index_key *key, struct value value, struct buf *out)
{
    struct arena arena = {0};
    struct sql_error ignored;
    struct sql_context context = {&arena, &ignored};
    bool keyed = value.null || value_is_collated_key(key->type, value) ||
                 collated_key(&context, bytes_str(key->sort_locale), key->type, value, &value);
    value_encode_key(keyed ? collated_key_type(key->type) : key->type, value, index_key_flags(key), out);
    arena_deinit(&arena);
}

static void put_plain_key(const struct index_key *key, struct value value, struct buf *out)
{
    struct buf sort_key = {0};
    if (key->sort_locale != NULL && index_key_has_recipe(key)) {
        put_by_recipe(key, value, out);
        return;
    }
    if (key->sort_locale != NULL && !value.null && (value.n == 0 || value.p[0] != SORT_KEY_MARK)) {
        struct bytes text = value_view(value);
        collator_put_key(key->sort_locale, false, key->type == TYPE_BPCHAR ? text_without_padding(text) : text,
                         &sort_key);
        value = value_bytes(buf_view(&sort_key));
    }
    value_encode_key(key->type, value, index_key_flags(key), out);
    if (sort_key.p != NULL) buf_deinit(&sort_key);
}

void index_put_key(const struct index_key *key, struct value value, struct buf *out)
{
    size_t start = out->n;
    if (key->form == FORM_EXTENT) extent_put_key(key->type, value, out);
    else if (key->form != FORM_OMITTED) put_plain_key(key, value, out);
    if (key->form != FORM_HASH) return;
    uint64_t hash = hash64(bytes_of(out->p + start, out->n - start), 0);
    out->n = start;
    buf_put_u8(out, 1);
    buf_put_be64(out, hash);
}

void index_put_keys(const struct relation *table, const struct index *index, const struct value *keys, size_t count,
                    struct buf *out)
{
    buf_put_be32(out, index_storage(table, index));
    if (index_has_buckets(index)) {
        bucket_put_keys(table, index, keys, count, out);
        return;
    }
    if (count != 0 && index->primary && table->placement.kind == PLACED_BY_HASH)
        placed_put_head(table, index, keys, out);
    for (size_t i = 0; i < count; i++) index_put_key(&index->keys[i], keys[i], out);
}

bool index_keys_are_unique(const struct index *index, const struct value *keys, size_t count)
{
    if (!index->unique || count != index->key_count) return false;
    for (size_t i = 0; i < count && !index->nulls_not_distinct && !index->primary; i++)
        if (keys[i].null) return false;
    return true;
}

bool index_key_values(struct sql_txn *txn, const struct relation *table, const struct index *index,
                      const struct value *values, struct arena *scratch, struct value *out, bool *out_included,
                      struct sql_error *err)
{
    const struct table_expressions *expressions;
    if (!index_check_zone_rules(index, err) || !table_expressions(txn, table, &expressions, err)) return false;
    const struct index_expressions *bound = &expressions->indexes[index - table->indexes];
    struct value included = value_bool(true);
    if (bound->predicate != NULL && !row_expression_eval(txn, bound->predicate, values, scratch, &included, err))
        return false;
    *out_included = value_is_true(included);
    if (*out_included && !index_check_icu(index, err)) return false;
    for (size_t i = 0; *out_included && i < index->key_count; i++) {
        if (bound->keys[i] == NULL) out[i] = values[index->keys[i].column];
        else if (!row_expression_eval(txn, bound->keys[i], values, scratch, &out[i], err)) return false;
    }
    return true;
}

bool index_entry(struct sql_txn *txn, const struct relation *table, const struct index *index,
                 const struct value *values, struct bytes row_key, struct arena *scratch, struct buf *out,
                 enum entry_kind *out_kind, struct sql_error *err)
{
    struct value keys[INDEX_KEYS_MAX];
    bool included;
    buf_clear(out);
    *out_kind = ENTRY_NONE;
    if (!index_key_values(txn, table, index, values, scratch, keys, &included, err)) return false;
    if (!included) return true;
    index_put_keys(table, index, keys, index->key_count, out);
    if (index->local_id != 0 && !index->unique) bucket_follow_row(table, row_key, out);
    if (out->n > INDEX_ENTRY_BYTES_MAX)
        return sql_fail(err, "54000", "index row size %zu exceeds maximum %d for index \"%s\"", out->n,
                        INDEX_ENTRY_BYTES_MAX, index->name);
    *out_kind = index_keys_are_unique(index, keys, index->key_count) ? ENTRY_UNIQUE : ENTRY_PLAIN;
    if (*out_kind == ENTRY_PLAIN) buf_put_bytes(out, key_without_prefix(row_key));
    return true;
}

struct bytes entry_value_make(const struct relation *table, const struct index *index, const struct table_row *row,
                              struct arena *arena)
{
    if (!index_holds_values(index)) return key_without_prefix(row->key);
    struct buf value = {0};
    buf_put_lp(&value, key_without_prefix(row->key));
    for (size_t i = 0; i < index->included_count; i++)
        value_encode(table->columns[index->included[i]].type, row->values[index->included[i]], &value);
    struct bytes copy = arena_bytes(arena, buf_view(&value));
    buf_deinit(&value);
    return copy;
}

struct bytes entry_value_owner(const struct index *index, struct bytes value)
{
    if (!index_holds_values(index)) return value;
    struct reader in = reader_of(value);
    struct bytes owner = reader_lp(&in);
    return in.failed ? BYTES_LIT("") : owner;
}

bool entry_value_decode(const struct relation *table, const struct index *index, struct bytes value,
                        struct arena *arena, struct value *values)
{
    if (!index_holds_values(index)) return true;
    struct reader in = reader_of(value);
    reader_lp(&in);
    for (size_t i = 0; i < index->included_count; i++)
        if (!value_decode(arena, table->columns[index->included[i]].type, &in, &values[index->included[i]]))
            return false;
    return reader_done(&in);
}

bool blame_constraint(struct sql_txn *txn, const struct relation *table, const char *constraint, struct sql_error *err)
{
    const char *schema = schema_namespace_name(&txn->names, table->namespace_oid);
    snprintf(err->schema, sizeof err->schema, "%s", schema != NULL ? schema : "");
    snprintf(err->table, sizeof err->table, "%s", table->name);
    snprintf(err->constraint, sizeof err->constraint, "%s", constraint != NULL ? constraint : "");
    return false;
}

void describe_failing_row(struct sql_txn *txn, const struct relation *table, const struct value *values,
                          struct arena *scratch, struct sql_error *err)
{
    if (!privileges_show_values(txn, table)) return;
    struct sql_context context = sql_txn_local_context(txn, scratch, err);
    struct buf text = {0};
    for (size_t i = 0; i < table->column_count; i++) {
        struct bytes whole = bytes_str(value_describe(&context, table->columns[i].type, values[i]));
        struct bytes shown = utf8_clip(whole, 64);
        buf_printf(&text, "%s%.*s%s", i > 0 ? ", " : "", (int)shown.n, (const char *)shown.p,
                   shown.n < whole.n ? "..." : "");
    }
    buf_put_u8(&text, 0);
    error_text_detail(txn, err, "Failing row contains (%s).", (const char *)text.p);
    buf_deinit(&text);
}

bool row_check_not_null(struct sql_txn *txn, const struct relation *table, size_t column, const struct value *values,
                        bool existing, struct arena *scratch, struct sql_error *err)
{
    const char *name = table->columns[column].name;
    if (!table->columns[column].not_null || !values[column].null) return true;
    if (existing) {
        sql_error_set(err, "23502", "column \"%s\" of relation \"%s\" contains null values", name, table->name);
    } else {
        sql_error_set(err, "23502", "null value in column \"%s\" of relation \"%s\" violates not-null constraint", name,
                      table->name);
        describe_failing_row(txn, table, values, scratch, err);
    }
    snprintf(err->column, sizeof err->column, "%s", name);
    return blame_constraint(txn, table, NULL, err);
}

bool row_check_constraint(struct sql_txn *txn, const struct relation *table, size_t check, const struct value *values,
                          bool existing, struct arena *scratch, struct sql_error *err)
{
    const struct table_expressions *expressions;
    const char *name = table->constraints[check].name;
    struct value holds;
    if (!table_expressions(txn, table, &expressions, err) ||
        !row_expression_eval(txn, expressions->checks[check], values, scratch, &holds, err))
        return false;
    if (holds.null || holds.i != 0) return true;
    if (existing) {
        sql_error_set(err, "23514", "check constraint \"%s\" of relation \"%s\" is violated by some row", name,
                      table->name);
    } else {
        sql_error_set(err, "23514", "new row for relation \"%s\" violates check constraint \"%s\"", table->name, name);
        describe_failing_row(txn, table, values, scratch, err);
    }
    return blame_constraint(txn, table, name, err);
}

bool row_check_item(struct sql_txn *txn, const struct relation *table, const struct value *values,
                    struct arena *scratch, struct sql_error *err)
{
    const struct sql_engine_options *options = &txn->engine->options;
    return table->comment == NULL || options->check_item == NULL ||
           options->check_item(txn, table, values, scratch, err);
}

bool row_check(struct sql_txn *txn, const struct relation *table, const struct value *values, bool existing,
               struct arena *scratch, struct sql_error *err)
{
    for (size_t i = 0; i < table->column_count; i++)
        if (!row_check_not_null(txn, table, i, values, existing, scratch, err)) return false;
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].check_sql != NULL && (!existing || table->constraints[i].validated) &&
            !row_check_constraint(txn, table, i, values, existing, scratch, err))
            return false;
    return existing || row_check_item(txn, table, values, scratch, err); /* stored items may be older than the rule */
}

/* The key is decoded for the detail, unless it was cut short or its types can't be decoded. */
static void describe_duplicate(struct sql_txn *txn, const struct relation *table, const struct index *index,
                               struct bytes key, struct sql_error *err)
{
    struct sql_context context = sql_txn_local_context(txn, &txn->arena, err);
    struct reader in = reader_of(key_without_prefix(key));
    if (index->primary) reader_bytes(&in, row_head_bytes(table));
    reader_bytes(&in, bucket_head_bytes(index));
    struct buf names = {0}, values = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < index->key_count; i++) {
        const struct index_key *part = &index->keys[i];
        struct value value;
        /* These two keys hold a text that equals the value: in lower case, or without its padding. */
        uint32_t type = part->type == TYPE_CITEXT || part->type == TYPE_BPCHAR ? TYPE_TEXT : part->type;
        ok = type_key_is_decodable(type) && part->sort_locale == NULL &&
             value_decode_key(context.arena, type, index_key_flags(part), &in, &value);
        if (!ok) break;
        if (i > 0) buf_put_text(&names, ", ");
        if (part->column >= 0) sql_quote_identifier(bytes_str(table->columns[part->column].name), &names);
        else buf_put_text(&names, sql_show_expression(&context, part->expression_sql, true));
        buf_printf(&values, "%s%s", i > 0 ? ", " : "", value_describe(&context, type, value));
    }
    if (ok && privileges_show_values(txn, table))
        error_text_detail(txn, err, "Key (%.*s)=(%.*s) already exists.", (int)names.n, (const char *)names.p,
                          (int)values.n, (const char *)values.p);
    buf_deinit(&names);
    buf_deinit(&values);
}

bool storage_report_stored_duplicate(struct sql_txn *txn, struct bytes key, struct sql_error *err)
{
    const struct placed_storage *placed = BUF_ITEMS(txn->storage->placed, struct placed_storage);
    for (size_t i = 0; i < BUF_COUNT(txn->storage->placed, struct placed_storage); i++)
        if (placed[i].rotated && placed_key_belongs(key, placed[i].storage_id))
            return storage_report_duplicate(txn, placed_key_from_stored(&txn->arena, key), err);
    return storage_report_duplicate(txn, key, err);
}

const struct index *index_of_key(struct sql_txn *txn, struct bytes key, const struct relation **out_table)
{
    if (key.n < PREFIX_BYTES) return NULL;
    uint32_t link = link_of_id(LINK_STORAGE, get_be32(key.p)), after = 0;
    for (const struct relation *table; (table = schema_next_linked(&txn->names, link, &after)) != NULL;) {
        for (size_t k = 0; k < table->index_count; k++) {
            const struct index *index = &table->indexes[k];
            if (index_storage(table, index) != get_be32(key.p)) continue;
            *out_table = table;
            return index;
        }
    }
    return NULL;
}

bool storage_report_duplicate(struct sql_txn *txn, struct bytes key, struct sql_error *err)
{
    const struct relation *table;
    const struct index *index = index_of_key(txn, key, &table);
    if (index == NULL) return sql_fail(err, "23505", "duplicate key value violates a unique constraint");
    if (regional_parent(&txn->names, table) != NULL && partition_parent_index(&txn->names, table, index) != NULL) {
        index = partition_parent_index(&txn->names, table, index); /* the user has not named the partitions */
        table = partition_parent(&txn->names, table);
    }
    sql_error_set(err, "23505", "duplicate key value violates unique constraint \"%s\"", index->name);
    describe_duplicate(txn, table, index, key, err);
    copy_lines_blame(txn, key, err);
    return blame_constraint(txn, table, index->name, err);
}
