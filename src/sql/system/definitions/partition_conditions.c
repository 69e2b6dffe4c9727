/* partition_conditions.c - the keys of PARTITION BY, and the condition that the rows of a partition meet, as SQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/definitions/partition_conditions.h"

#include "sql/bind/print/print.h"
#include "sql/catalog/txn/txn.h"
#include "sql/parse/tokens.h"
#include "sql/storage/rows/routing.h"

struct index_key partition_key_as_index_key(const struct relation *table, size_t index)
{
    const struct partitioning *by = table->partitioning;
    if (by->key_numbers[index] == 0)
        return (struct index_key){-1, by->expressions[index].sql, by->expressions[index].type};
    int column = partition_key_column(table, index);
    return (struct index_key){column, NULL, table->columns[column].type};
}

const char *partition_key_text(struct sql_context *context, const struct relation *table, size_t index)
{
    struct index_key key = partition_key_as_index_key(table, index);
    return index_key_definition(context, table, &key, false);
}

struct texts {
    const char **items;
    size_t count;
};

static void add(struct sql_context *context, struct texts *texts, const char *text)
{
    texts->items = arena_grow(context->arena, texts->items, texts->count, sizeof text);
    texts->items[texts->count++] = text;
}

static const char *joined(struct sql_context *context, struct texts texts, const char *separator)
{
    struct buf all = {0};
    for (size_t i = 0; i < texts.count; i++) buf_printf(&all, "%s%s", i > 0 ? separator : "", texts.items[i]);
    const char *text = arena_string(context->arena, buf_view(&all));
    buf_deinit(&all);
    return text;
}

static const char *combined(struct sql_context *context, struct texts terms, const char *connective)
{
    return terms.count == 1 ? terms.items[0] : arena_printf(context->arena, "(%s)", joined(context, terms, connective));
}

/* A quoted constant, as the context's session prints it. */
static const char *shown_literal(struct sql_context *context, const char *literal, uint32_t type)
{
    if (type_category(type) == 'S' || type_category(type) == 'N') return literal;
    const char *cast = arena_printf(context->arena, "%s::%s", literal, type_format(context, type, -1));
    const char *shown = sql_show_expression(context, cast, false), *end = strrchr(shown, '\'');
    return end != NULL ? arena_string(context->arena, bytes_of(shown, (size_t)(end + 1 - shown))) : literal;
}

const char *partition_bound_text(struct sql_context *context, const struct relation *partition)
{
    const struct relation *parent = schema_object(&context->txn->names, partition_parent_oid(partition));
    const char *stored = partition->partitioning->bound.shown;
    if (parent == NULL || strchr(stored, '\'') == NULL) return stored;
    struct texts pieces = {0};
    struct sql_token token;
    struct bytes whole = bytes_str(stored);
    size_t start = 0;
    for (size_t at = 0, count = 0; sql_next_token(whole, &at, &token);) {
        if (token.kind != SQL_SYMBOL || strchr("(,)", token.text.p[0]) == NULL) continue;
        start += strspn(stored + start, " ");
        const char *text = arena_string(context->arena, bytes_of(stored + start, at - 1 - start));
        uint32_t type = partition_key_as_index_key(parent, count % parent->partitioning->key_count).type;
        bool opens = token.text.p[0] == '(';
        add(context, &pieces, !opens && strchr(text, '\'') != NULL ? shown_literal(context, text, type) : text);
        add(context, &pieces, opens ? "(" : token.text.p[0] == ',' ? ", " : stored[at] != 0 ? ") " : ")");
        count += !opens;
        start = at;
    }
    return joined(context, pieces, "");
}

/* The items of all lists in FOR VALUES, in order. Strings get the type of their key. */
static struct texts bound_values(struct sql_context *context, const struct relation *parent, const char *shown)
{
    struct texts values = {0};
    struct sql_token token;
    struct bytes whole = bytes_str(shown);
    for (size_t at = 0, start = 0; sql_next_token(whole, &at, &token);) {
        if (token.kind != SQL_SYMBOL || strchr("(,)", token.text.p[0]) == NULL) continue;
        const char *text = arena_string(context->arena, text_trim(bytes_of(shown + start, at - 1 - start)));
        uint32_t type = partition_key_as_index_key(parent, values.count % parent->partitioning->key_count).type;
        start = at;
        if (token.text.p[0] == '(') continue;
        const char *cast = type == TYPE_BPCHAR ? "bpchar" : type_format(context, type, -1);
        add(context, &values, strchr(text, '\'') != NULL ? arena_printf(context->arena, "%s::%s", text, cast) : text);
    }
    return values;
}

static bool is_unbounded(const char *value) { return strcmp(value, "MINVALUE") == 0 || strcmp(value, "MAXVALUE") == 0; }

/* A key lies beyond a bound if it equals it in some first columns, and lies beyond it in the next. */
static void add_range_end(struct sql_context *context, struct texts keys, const char **bound, bool is_lower,
                          struct texts *terms)
{
    struct texts choices = {0};
    for (size_t i = 0; i < keys.count && !is_unbounded(bound[i]); i++) {
        struct texts parts = {0};
        bool or_equal = i + 1 == keys.count ? is_lower : strcmp(bound[i + 1], is_lower ? "MINVALUE" : "MAXVALUE") == 0;
        for (size_t k = 0; k < i; k++)
            add(context, &parts, arena_printf(context->arena, "(%s = %s)", keys.items[k], bound[k]));
        add(context, &parts,
            arena_printf(context->arena, "(%s %c%s %s)", keys.items[i], is_lower ? '>' : '<', or_equal ? "=" : "",
                         bound[i]));
        add(context, &choices, combined(context, parts, " AND "));
    }
    if (choices.count != 0) add(context, terms, combined(context, choices, " OR "));
}

static void add_list(struct sql_context *context, const char *key, struct texts listed, struct texts *terms)
{
    struct texts values = {0}, choices = {0};
    for (size_t i = 0; i < listed.count; i++)
        if (strcmp(listed.items[i], "NULL") != 0) add(context, &values, listed.items[i]);
    if (values.count == listed.count) add(context, terms, arena_printf(context->arena, "(%s IS NOT NULL)", key));
    else add(context, &choices, arena_printf(context->arena, "(%s IS NULL)", key));
    if (values.count == 1) add(context, &choices, arena_printf(context->arena, "(%s = %s)", key, values.items[0]));
    if (values.count > 1)
        add(context, &choices,
            arena_printf(context->arena, "(%s = ANY (ARRAY[%s]))", key, joined(context, values, ", ")));
    add(context, terms, combined(context, choices, " OR "));
}

static void add_bound(struct sql_context *context, const struct relation *parent, const struct relation *partition,
                      struct texts *terms)
{
    const struct partition_bound *bound = &partition->partitioning->bound;
    struct texts keys = {0}, values = bound_values(context, parent, partition_bound_text(context, partition));
    for (size_t i = 0; i < parent->partitioning->key_count; i++)
        add(context, &keys, partition_key_text(context, parent, i));
    ASSERT(keys.count != 0);
    if (parent->partitioning->strategy == BY_HASH) {
        add(context, terms,
            arena_printf(context->arena, "satisfies_hash_partition('%u'::oid, %u, %u, %s)", parent->oid, bound->modulus,
                         bound->remainder, joined(context, keys, ", ")));
    } else if (parent->partitioning->strategy == BY_LIST) {
        add_list(context, keys.items[0], values, terms);
    } else if (values.items != NULL && values.count == 2 * keys.count) {
        for (size_t i = 0; i < keys.count; i++)
            add(context, terms, arena_printf(context->arena, "(%s IS NOT NULL)", keys.items[i]));
        add_range_end(context, keys, values.items, true, terms);
        add_range_end(context, keys, values.items + keys.count, false, terms);
    }
}

/* Those of its ancestors come first. The default partition has the rows that no other has. */
static bool add_conditions(struct sql_context *context, const struct relation *table, struct texts *terms)
{
    if (table == NULL || partition_parent_oid(table) == 0) return true;
    const struct relation *parent = schema_object(&context->txn->names, partition_parent_oid(table));
    ASSERT(parent != NULL);
    if (!add_conditions(context, parent, terms)) return false;
    if (!table->partitioning->bound.is_default) {
        add_bound(context, parent, table, terms);
        return true;
    }
    struct texts others = {0};
    for (size_t i = 0; i < partition_count(parent); i++) {
        const struct relation *other = partition_at(&context->txn->names, parent, i);
        struct texts of_other = {0};
        if (other == NULL || other == table) continue;
        if (!sql_keep_going(context)) return false;
        add_bound(context, parent, other, &of_other);
        add(context, &others, combined(context, of_other, " AND "));
    }
    if (others.count != 0)
        add(context, terms, arena_printf(context->arena, "(NOT %s)", combined(context, others, " OR ")));
    return true;
}

bool partition_condition(struct call *call, const struct value *args, struct value *out)
{
    struct texts terms = {0};
    if (!add_conditions(call->context, schema_object(&call->context->txn->names, (uint32_t)args[0].i), &terms))
        return false;
    *out = terms.count != 0 ? value_string(combined(call->context, terms, " AND ")) : value_null();
    return true;
}
