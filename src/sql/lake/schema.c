/* schema.c - the fields of a table, from the JSON of Delta Lake or Iceberg.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/schema.h"

#include "sql/lake/lake_internal.h"

enum { NESTING_MAX = 32, DECIMAL_DIGITS_MAX = 38 };

struct schema_parser {
    struct sql_context *context;
    enum lake_kind kind;
    enum field_matching matching;
};

static bool take_prefix(struct bytes *text, const char *prefix)
{
    size_t length = strlen(prefix);
    if (text->n < length || memcmp(text->p, prefix, length) != 0) return false;
    *text = bytes_of(text->p + length, text->n - length);
    return true;
}

static int take_digits(struct bytes *text)
{
    int number = 0;
    take_prefix(text, " ");
    for (; text->n > 0 && text->p[0] >= '0' && text->p[0] <= '9' && number < 1000; text->p++, text->n--)
        number = 10 * number + (text->p[0] - '0');
    return number;
}

static bool read_scalar(enum lake_kind kind, struct bytes name, struct parquet_field *out)
{
    static const struct {
        const char *name;
        uint32_t types[LAKE_KIND_COUNT];
    } scalars[] = {
        {"boolean", {TYPE_BOOL, TYPE_BOOL}},
        {"byte", {TYPE_INT4, TYPE_NONE}},
        {"short", {TYPE_INT4, TYPE_NONE}},
        {"integer", {TYPE_INT4, TYPE_NONE}},
        {"int", {TYPE_NONE, TYPE_INT4}},
        {"long", {TYPE_INT8, TYPE_INT8}},
        {"float", {TYPE_FLOAT4, TYPE_FLOAT4}},
        {"double", {TYPE_FLOAT8, TYPE_FLOAT8}},
        {"string", {TYPE_TEXT, TYPE_TEXT}},
        {"binary", {TYPE_BYTEA, TYPE_BYTEA}},
        {"date", {TYPE_DATE, TYPE_DATE}},
        {"time", {TYPE_NONE, TYPE_TIME}},
        {"timestamp", {TYPE_TIMESTAMPTZ, TYPE_TIMESTAMP}},
        {"timestamp_ntz", {TYPE_TIMESTAMP, TYPE_NONE}},
        {"timestamptz", {TYPE_NONE, TYPE_TIMESTAMPTZ}},
        {"uuid", {TYPE_NONE, TYPE_UUID}},
        {"void", {TYPE_TEXT, TYPE_NONE}}, /* these two have only NULLs */
        {"unknown", {TYPE_NONE, TYPE_TEXT}},
    };
    out->type = TYPE_NONE;
    out->typmod = -1;
    for (size_t i = 0; i < ARRAY_COUNT(scalars); i++)
        if (bytes_equal(name, bytes_str(scalars[i].name))) out->type = scalars[i].types[kind];
    if (take_prefix(&name, "fixed[")) out->type = TYPE_BYTEA;
    else if (take_prefix(&name, "decimal(")) {
        int precision = take_digits(&name), scale = take_prefix(&name, ",") ? take_digits(&name) : INT32_MAX;
        if (!bytes_equal(name, BYTES_LIT(")")) || precision < 1 || precision > DECIMAL_DIGITS_MAX || scale > precision)
            return false;
        out->type = TYPE_NUMERIC;
        out->typmod = (precision << 16 | scale) + 4;
    }
    return out->type != TYPE_NONE;
}

bool lake_is_known_scalar(enum lake_kind kind, struct bytes type)
{
    struct parquet_field ignored;
    return read_scalar(kind, jsonb_text(type), &ignored);
}

/* `mapping` is a list of Iceberg's name mapping. Looks first where the entry would be if the schema had never changed. */
static struct bytes mapped(struct bytes mapping, struct bytes id, size_t likely)
{
    for (size_t i = 0, count = jsonb_items(mapping); i < count; i++) {
        struct bytes entry = jsonb_at(mapping, (likely + i) % count);
        if (bytes_equal(jsonb_get(entry, "field-id"), id)) return entry;
    }
    return jsonb_null();
}

static bool read_fields(const struct schema_parser *parser, struct bytes list, struct bytes mapping, unsigned depth,
                        struct parquet_field **out, size_t *out_count);

static bool read_type(const struct schema_parser *parser, struct bytes type, struct bytes mapping, unsigned depth,
                      struct parquet_field *out)
{
    static const char *const parts[LAKE_KIND_COUNT][3] = {{"elementType", "keyType", "valueType"},
                                                          {"element", "key", "value"}};
    static const char *const part_ids[] = {"element-id", "key-id", "value-id"};
    struct bytes word = jsonb_kind(type) == JSON_KIND_OBJECT ? jsonb_get(type, "type") : type;
    if (depth > NESTING_MAX)
        return sql_fail(parser->context->error, "54001", "a type is nested more than %d deep", NESTING_MAX);
    if (read_scalar(parser->kind, jsonb_text(type), out)) return true;
    out->type = TYPE_JSONB;
    if (jsonb_text_is(word, "struct")) {
        out->kind = PARQUET_STRUCT;
        return read_fields(parser, jsonb_get(type, "fields"), mapping, depth + 1, &out->children, &out->child_count);
    }
    bool is_map = jsonb_text_is(word, "map");
    if (!is_map && !jsonb_text_is(word, "array") && !jsonb_text_is(word, "list"))
        return lake_lacks(parser->context, "the type", jsonb_text(word));
    out->kind = is_map ? PARQUET_MAP : PARQUET_LIST;
    out->child_count = is_map ? 2 : 1;
    out->children = ARENA_ARRAY(parser->context->arena, struct parquet_field, out->child_count);
    for (size_t i = 0; i < out->child_count; i++) {
        struct bytes entry = mapped(mapping, jsonb_get(type, part_ids[is_map + i]), i);
        out->children[i].name = out->name;
        if (!read_type(parser, jsonb_get(type, parts[parser->kind][is_map + i]), jsonb_get(entry, "fields"), depth + 1,
                       &out->children[i]))
            return false;
    }
    return true;
}

static bool read_field(const struct schema_parser *parser, struct bytes node, struct bytes entry, unsigned depth,
                       struct parquet_field *out)
{
    struct arena *arena = parser->context->arena;
    struct bytes name = jsonb_get(node, "name"), notes = jsonb_get(node, "metadata"), names = jsonb_get(entry, "names");
    bool is_delta = parser->kind == LAKE_DELTA;
    struct bytes id = is_delta ? jsonb_get(notes, "delta.columnMapping.id") : jsonb_get(node, "id");
    struct bytes stored = parser->matching == MATCH_NAME ? name : jsonb_get(notes, "delta.columnMapping.physicalName");
    if (jsonb_text(name).n == 0 || (parser->matching >= MATCH_ID && !jsonb_integer(id, &out->id)) ||
        (is_delta && jsonb_text(stored).n == 0))
        return lake_damaged(parser->context, "a field lacks its name or its id");
    out->name = arena_string(arena, jsonb_text(name));
    out->folds_case = is_delta;
    out->has_default = !jsonb_is_null(jsonb_get(node, "initial-default"));
    out->stored_name_count = is_delta ? 1 : jsonb_items(names);
    out->stored_names = ARENA_ARRAY(arena, const char *, out->stored_name_count);
    for (size_t i = 0; i < out->stored_name_count; i++)
        out->stored_names[i] = arena_string(arena, jsonb_text(is_delta ? stored : jsonb_at(names, i)));
    return read_type(parser, jsonb_get(node, "type"), jsonb_get(entry, "fields"), depth, out);
}

static bool read_fields(const struct schema_parser *parser, struct bytes list, struct bytes mapping, unsigned depth,
                        struct parquet_field **out, size_t *out_count)
{
    struct sql_context *context = parser->context;
    size_t count = jsonb_items(list);
    if (jsonb_kind(list) != JSON_KIND_ARRAY) return lake_damaged(context, "the schema has no list of fields");
    if (!arena_check(context->arena, count * sizeof **out, context->error)) return false;
    *out = ARENA_ARRAY(context->arena, struct parquet_field, count);
    *out_count = count;
    for (size_t i = 0; i < count; i++) {
        struct bytes node = jsonb_at(list, i);
        if (!read_field(parser, node, mapped(mapping, jsonb_get(node, "id"), i), depth, &(*out)[i]) ||
            !sql_work(context, 256 + jsonb_items(mapping)))
            return false;
    }
    return true;
}

bool lake_schema_parse(struct sql_context *context, enum lake_kind kind, struct lake_schema *schema)
{
    if (schema->shown_count > RELATION_COLUMNS_MAX)
        return sql_fail(context->error, "54011", "the table has more than %d columns", RELATION_COLUMNS_MAX);
    return read_fields(&(struct schema_parser){context, kind, schema->matching}, schema->definitions,
                       schema->name_mapping, 0, &schema->fields, &schema->count) &&
           (schema->shown_count <= schema->count || lake_damaged(context, "the schema lacks fields"));
}

size_t lake_field_with_id(const struct lake_schema *schema, int64_t id)
{
    for (size_t i = 0; i < schema->count; i++)
        if (schema->fields[i].id == id) return i;
    return PARQUET_ABSENT;
}

bool lake_value_from_text(struct sql_context *context, const struct parquet_field *field, struct bytes text,
                          struct value *out)
{
    return lake_value_in_zone(context, field, text, NULL, out);
}

bool lake_value_in_zone(struct sql_context *context, const struct parquet_field *field, struct bytes text,
                        const struct time_zone *zone, struct value *out)
{
    struct sql_context plain = *context;
    plain.time_zone = zone;
    plain.style = (struct text_style){0};
    return value_from_text(&plain, field->type, field->typmod, text, out);
}

bool lake_default(struct sql_context *context, const struct lake_schema *schema, size_t field, struct value *out)
{
    const struct parquet_field *column = &schema->fields[field];
    *out = value_null();
    if (!column->has_default) return true;
    if (column->kind != PARQUET_SCALAR)
        return lake_lacks(context, "the default of nested column", bytes_str(column->name));
    struct bytes node = jsonb_get(jsonb_at(schema->definitions, field), "initial-default");
    struct buf text = {0};
    buf_put_bytes(&text, column->type == TYPE_BYTEA ? BYTES_LIT("\\x") : BYTES_LIT(""));
    buf_put_bytes(&text, jsonb_text(node));
    bool ok = (jsonb_kind(node) == JSON_KIND_STRING || jsonb_format(context, node, &text)) &&
              lake_value_from_text(context, column, bytes_of(arena_string(context->arena, buf_view(&text)), text.n),
                                   out);
    buf_deinit(&text);
    return ok;
}
