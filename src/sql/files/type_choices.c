/* type_choices.c - the option `types`, with which users and stored views fix the types of some columns.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Its value is a JSON object, such as {"id": "bigint", "day": "date dmy"}. A notation after the type keeps a view
 * right on the days when its files do not show that notation. */
#include <stdio.h>

#include "format/text.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/jsonb_access.h"
#include "sql/catalog/schema.h"
#include "sql/files/file_scan.h"

/* Other notations come from options. */
static const char *suffix_of(enum column_type type, enum notation notation)
{
    if (column_type_is_number(type)) return notation == NOTATION_DECIMAL_COMMA ? " comma" : "";
    if (!column_type_is_time(type)) return "";
    return notation == NOTATION_DAY_FIRST ? " dmy" : notation == NOTATION_MONTH_FIRST ? " mdy" : "";
}

static bool parse_choice(struct bytes text, struct type_choice *out)
{
    char spelled[32];
    for (out->notation = NOTATION_PLAIN; out->notation < NOTATION_COUNT; out->notation++) {
        for (out->type = COLUMN_BOOLEAN; out->type <= COLUMN_TEXT; out->type++) {
            snprintf(spelled, sizeof spelled, "%s%s", column_type_name(out->type), suffix_of(out->type, out->notation));
            if (bytes_equal_nocase(text, spelled)) return true;
        }
    }
    return false;
}

bool type_choices_parse(struct sql_context *context, const char *text, struct type_choices *out)
{
    struct value value;
    char excerpt[48];
    bool parsed = heavy_value_from(context, TYPE_JSONB, -1, false, bytes_str(text), &value);
    if (!parsed && sql_error_is_about_resources(context->error)) return false;
    struct bytes object = parsed ? value_view(value) : jsonb_null();
    if (jsonb_kind(object) != JSON_KIND_OBJECT || jsonb_count(object) > RELATION_COLUMNS_MAX)
        return sql_fail(context->error, "22023",
                        "option \"types\" must be a JSON object of columns, such as '{\"zip\": \"text\"}'");
    *out = (struct type_choices){ARENA_ARRAY(context->arena, struct type_choice, jsonb_count(object)),
                                 jsonb_count(object)};
    for (size_t i = 0; i < out->count; i++) {
        out->items[i].name = arena_string(context->arena, jsonb_key_at(object, i));
        if (parse_choice(jsonb_text(jsonb_at(object, i)), &out->items[i])) continue;
        return sql_fail(context->error, "22023",
                        "option \"types\": column \"%s\" must be boolean, bigint, numeric, double precision, date, "
                        "timestamp, timestamptz, jsonb or text",
                        text_excerpt(jsonb_key_at(object, i), excerpt));
    }
    return true;
}

const char *type_choices_print(const struct file_scan *scan, struct arena *arena)
{
    struct buf out = {0};
    buf_put_u8(&out, '{');
    for (const struct file_column *column = scan->columns; column < scan->columns + scan->column_count; column++) {
        enum column_type type = column_type_of_sql(column->type);
        if (column->origin != FROM_RECORD && column->origin != FROM_DIRECTORY) continue;
        if (out.n > 1) buf_printf(&out, ", ");
        json_quote(bytes_str(column->name), &out);
        buf_printf(&out, ": \"%s%s\"", column_type_name(type), suffix_of(type, column->notation));
    }
    buf_put_u8(&out, '}');
    const char *text = arena_string(arena, buf_view(&out));
    buf_deinit(&out);
    return text;
}
