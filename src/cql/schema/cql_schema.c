/* cql_schema.c - makes types, tables and indexes of their syntax, and holds the rules for them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/schema/cql_schema.h"

#include <stdlib.h>

#include "base/status.h"

typedef const struct cql_type *type_pointer;
typedef const char *name_pointer;

/* ---- types ---- */

int cql_find_type(const struct cql_keyspace *keyspace, const char *name)
{
    for (size_t i = 0; i < keyspace->type_count; i++)
        if (strcmp(keyspace->types[i]->name, name) == 0) return (int)i;
    return -1;
}

static bool check_size(struct sql_context *context, const struct cql_type *type)
{
    return (type->depth <= CQL_TYPE_DEPTH_MAX && type->size <= CQL_TYPE_SIZE_MAX) ||
           cql_invalid(context->error, "A type can nest %d levels deep, and be made of %d types", CQL_TYPE_DEPTH_MAX,
                       CQL_TYPE_SIZE_MAX);
}

static bool resolve_named(struct sql_context *context, const struct cql_keyspace *keyspace,
                          const struct type_syntax *syntax, const struct cql_type **out)
{
    struct cql_name name = syntax->name;
    *out = syntax->quoted || name.keyspace != NULL ? NULL : cql_native_named(name.name);
    if (*out != NULL) return true;
    if (name.keyspace != NULL && strcmp(name.keyspace, keyspace->name) != 0)
        return cql_invalid(context->error, "Statement on keyspace %s cannot refer to a user type in keyspace %s",
                           keyspace->name, name.keyspace);
    int position = cql_find_type(keyspace, name.name);
    if (position < 0) return cql_invalid(context->error, "Unknown type %s.%s", keyspace->name, name.name);
    *out = keyspace->types[position];
    return true;
}

static bool check_parts(struct sql_context *context, const struct cql_type *type)
{
    for (size_t i = 0; i < type->part_count; i++) {
        const struct cql_type *part = type->parts[i];
        if (part->kind == CQL_COUNTER)
            return cql_invalid(context->error, "Counters are not allowed inside collections, tuples or user types");
        if (cql_is_collection(type) && cql_is_multicell(part))
            return cql_invalid(context->error, "Non-frozen %s are not allowed inside collections: %s",
                               part->kind == CQL_UDT ? "user types" : "user types and collections",
                               cql_type_name(context->arena, type));
        if (type->kind == CQL_UDT && part->kind == CQL_UDT && !part->frozen)
            return cql_invalid(context->error, "A user type cannot contain non-frozen user types");
    }
    if ((type->kind == CQL_SET || type->kind == CQL_MAP) && cql_type_has_kind(type->parts[0], CQL_DURATION))
        return cql_invalid(context->error, "Durations are not allowed inside sets or as map keys");
    return check_size(context, type);
}

/* Whatever lies inside a frozen type is frozen too. */
static bool resolve(struct sql_context *context, const struct cql_keyspace *keyspace, const struct type_syntax *syntax,
                    bool frozen, const struct cql_type **out)
{
    const char *name = syntax->name.name;
    size_t count = syntax->part_count;
    if (count == 0) {
        if (!resolve_named(context, keyspace, syntax, out)) return false;
    } else if (count == 1 && strcmp(name, "frozen") == 0) {
        return resolve(context, keyspace, syntax->parts, true, out) &&
               (!cql_is_native(*out) ||
                cql_invalid(context->error, "frozen<> is only allowed on collections, tuples, and user-defined types"));
    } else {
        enum cql_kind kind = count == 1 && strcmp(name, "list") == 0  ? CQL_LIST
                             : count == 1 && strcmp(name, "set") == 0 ? CQL_SET
                             : count == 2 && strcmp(name, "map") == 0 ? CQL_MAP
                                                                      : CQL_TUPLE;
        if (kind == CQL_TUPLE && strcmp(name, "tuple") != 0)
            return sql_fail(context->error, "42601", "There is no type %s with %zu parameters", name, count);
        type_pointer *parts = ARENA_ARRAY(context->arena, type_pointer, count);
        for (size_t i = 0; i < count; i++)
            if (!resolve(context, keyspace, &syntax->parts[i], frozen || kind == CQL_TUPLE, &parts[i])) return false;
        *out = cql_type_make(context->arena, kind, parts, count);
        if (!check_parts(context, *out)) return false;
    }
    if (frozen) *out = cql_type_frozen(context->arena, *out);
    return true;
}

bool cql_resolve_type(struct sql_context *context, const struct cql_keyspace *keyspace,
                      const struct type_syntax *syntax, const struct cql_type **out)
{
    return resolve(context, keyspace, syntax, false, out);
}

bool cql_define_type(struct sql_context *context, const struct cql_keyspace *keyspace, const struct cql_type *old,
                     const struct cql_statement *statement, const struct cql_type **out)
{
    size_t kept = old != NULL ? old->part_count : 0, count = kept + statement->definition.column_count;
    if (count > CQL_COLUMNS_MAX) return cql_invalid(context->error, "A type can have %d fields", CQL_COLUMNS_MAX);
    type_pointer *parts = ARENA_ARRAY(context->arena, type_pointer, count);
    name_pointer *names = ARENA_ARRAY(context->arena, name_pointer, count);
    for (size_t i = 0; i < kept; i++) {
        names[i] = old->field_names[i];
        parts[i] = old->parts[i];
    }
    for (size_t i = kept; i < count; i++) {
        const struct column_syntax *field = &statement->definition.columns[i - kept];
        names[i] = field->name;
        if (!resolve(context, keyspace, &field->type, false, &parts[i])) return false;
        if (cql_type_uses(parts[i], statement->name.name))
            return cql_invalid(context->error, "The field %s would create a circular reference", field->name);
        for (size_t k = 0; k < i; k++)
            if (strcmp(names[k], names[i]) == 0)
                return cql_invalid(context->error, "Duplicate field name %s", names[i]);
    }
    struct cql_type *type = cql_type_make(context->arena, CQL_UDT, parts, count);
    type->keyspace = keyspace->name;
    type->name = statement->name.name;
    type->field_names = names;
    *out = type;
    return check_parts(context, type);
}

/* ---- tables ---- */

int cql_find_column(const struct cql_table *table, const char *name)
{
    for (size_t i = 0; i < table->column_count; i++)
        if (strcmp(table->columns[i].name, name) == 0) return (int)i;
    return -1;
}

bool cql_require_column(const struct cql_table *table, const char *name, size_t *out, struct sql_error *err)
{
    int position = cql_find_column(table, name);
    *out = (size_t)position;
    return position >= 0 ||
           cql_invalid(err, "Undefined column name %s in table %s.%s", name, table->keyspace, table->name);
}

bool cql_check_key_column(struct sql_context *context, const struct cql_column *column)
{
    const struct cql_type *type = column->type;
    if (column->is_static)
        return cql_invalid(context->error, "Static column %s cannot be part of the PRIMARY KEY", column->name);
    if (cql_is_multicell(type))
        return cql_invalid(context->error, "Invalid non-frozen %s type for PRIMARY KEY column %s",
                           type->kind == CQL_UDT ? "user-defined" : "collection", column->name);
    if (type->kind == CQL_COUNTER || cql_type_has_kind(type, CQL_DURATION))
        return cql_invalid(context->error, "%s type is not supported for PRIMARY KEY column %s",
                           type->kind == CQL_COUNTER ? "counter" : "duration", column->name);
    return true;
}

static bool check_other_column(struct sql_context *context, struct cql_table *table, const struct cql_column *column)
{
    const struct cql_type *type = column->type;
    if (column->is_static && table->key_count == table->partition_count)
        return cql_invalid(context->error, "Static columns are only allowed in a table with a clustering column");
    for (size_t i = 0; type->kind == CQL_UDT && !type->frozen && i < type->part_count; i++)
        if (cql_is_multicell(type->parts[i]))
            return cql_invalid(context->error, "Non-frozen UDTs with nested non-frozen collections are not supported");
    if (table->column_count > table->key_count && table->has_counters != (type->kind == CQL_COUNTER))
        return sql_fail(context->error, table->relation != NULL ? "F0000" : "22023",
                        "Cannot mix counter and non counter columns in the same table");
    table->has_counters = type->kind == CQL_COUNTER;
    table->has_static = table->has_static || column->is_static;
    return true;
}

bool cql_add_column(struct sql_context *context, const struct cql_keyspace *keyspace, struct cql_table *table,
                    const struct column_syntax *syntax)
{
    struct cql_column column = {.name = syntax->name, .is_static = syntax->is_static};
    if (table->column_count == CQL_COLUMNS_MAX)
        return cql_invalid(context->error, "A table can have %d columns", CQL_COLUMNS_MAX);
    if (cql_find_column(table, column.name) >= 0)
        return cql_invalid(context->error, "Duplicate column %s: it conflicts with an existing column", column.name);
    if (!resolve(context, keyspace, &syntax->type, false, &column.type)) return false;
    if (table->column_count < table->key_count ? !cql_check_key_column(context, &column)
                                               : !check_other_column(context, table, &column))
        return false;
    *CQL_APPEND(context->arena, table->columns, table->column_count) = column;
    return true;
}

bool cql_set_clustering_order(struct sql_context *context, const struct cql_statement *statement,
                              struct cql_table *table)
{
    for (size_t i = 0, column = table->partition_count; i < statement->order_count; i++, column++) {
        if (column == table->key_count || strcmp(table->columns[column].name, statement->order[i].column) != 0)
            return cql_invalid(context->error,
                               "CLUSTERING ORDER must name the clustering key columns in their order, "
                               "and has %s out of place",
                               statement->order[i].column);
        table->columns[column].descending = statement->order[i].descending;
    }
    return true;
}

bool cql_define_table(struct sql_context *context, const struct cql_keyspace *keyspace,
                      const struct cql_statement *statement, struct cql_table *out)
{
    const struct definition_syntax *syntax = &statement->definition;
    *out = (struct cql_table){.keyspace = keyspace->name,
                              .name = statement->name.name,
                              .partition_count = syntax->partition_count,
                              .key_count = syntax->key_count,
                              .options = syntax->options};
    if (syntax->key_count == 0) return cql_invalid(context->error, "No PRIMARY KEY specified (exactly one required)");
    bool *in_key = ARENA_ARRAY(context->arena, bool, syntax->column_count);
    for (size_t k = 0; k < syntax->key_count; k++) {
        size_t i = 0;
        while (i < syntax->column_count && strcmp(syntax->columns[i].name, syntax->key[k]) != 0) i++;
        if (i == syntax->column_count)
            return cql_invalid(context->error, "Unknown column %s referenced in PRIMARY KEY", syntax->key[k]);
        in_key[i] = true;
        if (!cql_add_column(context, keyspace, out, &syntax->columns[i])) return false;
    }
    for (size_t i = 0; i < syntax->column_count; i++)
        if (!in_key[i] && !cql_add_column(context, keyspace, out, &syntax->columns[i])) return false;
    return cql_set_clustering_order(context, statement, out) && cql_check_table_options(context, out);
}

struct ranked_column {
    const struct cql_column *column;
};

static int compare_columns(const void *left, const void *right)
{
    const struct cql_column *a = ((const struct ranked_column *)left)->column,
                            *b = ((const struct ranked_column *)right)->column;
    return a->is_static != b->is_static ? b->is_static - a->is_static : strcmp(a->name, b->name);
}

size_t *cql_column_order(struct arena *arena, const struct cql_table *table)
{
    struct ranked_column *ranked = ARENA_ARRAY(arena, struct ranked_column, table->column_count);
    size_t *order = ARENA_ARRAY(arena, size_t, table->column_count);
    for (size_t i = 0; i < table->column_count; i++) ranked[i].column = &table->columns[i];
    qsort(ranked + table->key_count, table->column_count - table->key_count, sizeof *ranked, compare_columns);
    for (size_t i = 0; i < table->column_count; i++) order[i] = (size_t)(ranked[i].column - table->columns);
    return order;
}

/* ---- indexes ---- */

const char *const cql_index_target_words[4] = {"full", "values", "keys", "entries"};

const char *cql_index_target_text(struct arena *arena, const struct cql_table *table, const struct cql_index *index)
{
    const struct cql_column *column = &table->columns[index->column];
    const char *name = cql_quote_name(arena, column->name);
    return cql_is_collection(column->type) ? arena_printf(arena, "%s(%s)", cql_index_target_words[index->target], name)
                                           : name;
}

static bool check_index_target(const struct cql_column *column, const char *part, enum cql_index_target target,
                               struct sql_error *err)
{
    const struct cql_type *type = column->type;
    bool collection = cql_is_collection(type);
    if (cql_type_has_kind(type, CQL_DURATION))
        return cql_invalid(err, "Secondary indexes are not supported on %s",
                           collection                ? "collections containing durations"
                           : type->kind == CQL_TUPLE ? "tuples containing durations"
                           : type->kind == CQL_UDT   ? "UDTs containing durations"
                                                     : "duration columns");
    if (type->kind == CQL_UDT && !type->frozen)
        return cql_invalid(err, "Cannot create index on non-frozen UDT column %s", column->name);
    if (collection && type->frozen && target != CQL_INDEX_WHOLE)
        return cql_invalid(err, "Cannot create %s() index on frozen column %s. It can have a full() index",
                           cql_index_target_words[target], column->name);
    if (part != NULL && target == CQL_INDEX_WHOLE && !(collection && type->frozen))
        return cql_invalid(err, "full() indexes can only be created on frozen collections");
    if (part != NULL && !collection)
        return cql_invalid(err, "Cannot create %s() index on %s, which is no collection", part, column->name);
    if (target >= CQL_INDEX_KEYS && type->kind != CQL_MAP)
        return cql_invalid(err, "Cannot create index on %s of column %s with non-map type", part, column->name);
    return true;
}

bool cql_define_index(struct sql_context *context, const struct cql_table *table, const struct cql_statement *statement,
                      struct cql_index *out)
{
    const char *part = statement->definition.index_part;
    *out = (struct cql_index){.name = statement->definition.index_name};
    if (!cql_require_column(table, statement->definition.columns[0].name, &out->column, context->error)) return false;
    const struct cql_column *column = &table->columns[out->column];
    out->target = cql_is_collection(column->type) ? CQL_INDEX_VALUES : CQL_INDEX_WHOLE;
    for (size_t i = 0; part != NULL && i < ARRAY_COUNT(cql_index_target_words); i++)
        if (strcmp(part, cql_index_target_words[i]) == 0) out->target = (enum cql_index_target)i;
    if (table->has_counters)
        return cql_invalid(context->error, "Secondary indexes are not supported on counter tables");
    if (out->column == 0 && table->partition_count == 1)
        return cql_invalid(context->error, "Cannot create secondary index on the only partition key column %s",
                           column->name);
    if (table->base != NULL)
        return cql_invalid(context->error, "Secondary indexes are not supported on materialized views");
    return check_index_target(column, part, out->target, context->error) &&
           cql_define_custom_index(context, column, &statement->definition, out);
}
