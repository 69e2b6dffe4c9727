/* json_path_convert.c - the methods of JSON paths that convert an item to another type: .integer(), .date() and their kin.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/json_path.h"
#include "scalar/search/json_path_moment.h"
#include "scalar/value/numeric.h"

enum { TIME_PRECISION_MAX = 6 };

static bool is_string(struct bytes item) { return jsonb_kind(item) == JSON_KIND_STRING && !item_is_moment(item); }
static bool is_boolean(struct bytes item)
{
    return jsonb_kind(item) == JSON_KIND_TRUE || jsonb_kind(item) == JSON_KIND_FALSE;
}

static bool fail_kind(struct sql_context *context, const struct path_node *method, const char *kinds)
{
    return sql_fail(context->error, method->kind >= PATH_DATE ? "22031" : "22036",
                    "jsonpath item method .%s() can only be applied to %s", path_method_name(method->kind), kinds);
}

/* Replaces the error of a conversion, unless that is about resources. */
static bool fail_argument(struct sql_context *context, const struct path_node *method, struct bytes item, uint32_t type)
{
    if (strncmp(context->error->sqlstate, "22", 2) != 0) return false;
    struct bytes text = is_string(item) ? jsonb_string(item)
                                        : bytes_str(value_describe(context, TYPE_JSONB, value_bytes(item)));
    return sql_fail(context->error, "22036", "argument \"%.*s\" of jsonpath item method .%s() is invalid for type %s",
                    SHOWN(utf8_clip(text, 200)), path_method_name(method->kind), type_info(type)->sql_name);
}

static bool read_argument(struct sql_context *context, const struct path_node *method, const struct path_node *literal,
                          int32_t *out)
{
    int64_t number;
    if (!numeric_as_int64(jsonb_number(literal->text), &number) || number != (int32_t)number)
        return sql_fail(context->error, method->kind >= PATH_DATE ? "22031" : "22036",
                        "%s of jsonpath item method .%s() is out of range for type integer",
                        literal == method->left ? "precision" : "scale", path_method_name(method->kind));
    *out = (int32_t)number;
    return true;
}

static bool to_number(struct sql_context *context, const struct path_node *method, struct bytes item, struct bytes *out)
{
    uint32_t type = method->kind == PATH_BIGINT ? TYPE_INT8 : method->kind == PATH_INTEGER ? TYPE_INT4 : TYPE_NUMERIC;
    bool is_text = is_string(item);
    if (!is_text && jsonb_kind(item) != JSON_KIND_NUMBER)
        return fail_kind(context, method, "a string or numeric value");
    struct value number = is_text ? value_bytes(jsonb_string(item)) : jsonb_number(item);
    if (!value_cast(context, is_text ? TYPE_TEXT : TYPE_NUMERIC, type, -1, CAST_EXPLICIT, number, &number))
        return fail_argument(context, method, item, type);
    if (!numeric_is_finite(number))
        return sql_fail(context->error, "22036", "NaN or Infinity is not allowed for jsonpath item method .%s()",
                        path_method_name(method->kind));
    if (method->left != NULL) {
        int32_t numbers[2] = {0}, modifier;
        if (!read_argument(context, method, method->left, &numbers[0]) ||
            (method->right != NULL && !read_argument(context, method, method->right, &numbers[1])) ||
            !type_modifier(TYPE_NUMERIC, numbers, 2, &modifier, context->error))
            return false;
        if (!numeric_apply_modifier(context, number, modifier, &number))
            return fail_argument(context, method, item, type);
    }
    *out = json_of_number(context->arena, number);
    return true;
}

/* A number must be written as an integer is, and a string must have no white space around it. */
static bool to_boolean(struct sql_context *context, const struct path_node *method, struct bytes item,
                       struct bytes *out)
{
    struct value value = value_bool(jsonb_kind(item) == JSON_KIND_TRUE);
    if (is_string(item)) {
        struct bytes text = jsonb_string(item);
        if (!(text_trim(text).n == text.n ? bool_parse(context, text, &value)
                                          : fail_input_syntax(context, TYPE_BOOL, text)))
            return fail_argument(context, method, item, TYPE_BOOL);
    } else if (jsonb_kind(item) == JSON_KIND_NUMBER) {
        if (!value_cast(context, TYPE_NUMERIC, TYPE_TEXT, -1, CAST_EXPLICIT, jsonb_number(item), &value) ||
            !integer_parse(context, TYPE_INT4, value_view(value), &value))
            return fail_argument(context, method, item, TYPE_BOOL);
    } else if (!is_boolean(item)) {
        return fail_kind(context, method, "a boolean, string, or numeric value");
    }
    *out = json_of_constant(value.i != 0 ? JSON_KIND_TRUE : JSON_KIND_FALSE);
    return true;
}

static bool to_string(struct sql_context *context, const struct path_node *method, struct bytes item, struct bytes *out)
{
    struct value text;
    if (jsonb_kind(item) == JSON_KIND_STRING) {
        *out = item_is_moment(item) ? moment_to_string(context, item) : item;
        return true;
    }
    if (!is_boolean(item) && jsonb_kind(item) != JSON_KIND_NUMBER)
        return fail_kind(context, method, "a boolean, string, numeric, or datetime value");
    if (!value_cast(context, TYPE_JSONB, TYPE_TEXT, -1, CAST_EXPLICIT, value_bytes(item), &text)) return false;
    *out = json_of_string(context->arena, value_view(text));
    return true;
}

static bool to_moment(struct sql_context *context, const struct path_node *method, struct bytes item, bool uses_zone,
                      struct bytes *out)
{
    static const uint32_t types[] = {TYPE_DATE, TYPE_TIME, TYPE_TIMETZ, TYPE_TIMESTAMP, TYPE_TIMESTAMPTZ};
    int32_t precision = -1;
    if (!is_string(item)) return fail_kind(context, method, "a string");
    return (method->left == NULL || read_argument(context, method, method->left, &precision)) &&
           moment_read(context, jsonb_string(item), (struct bytes){0}, true, &item) &&
           moment_cast(context, item, types[method->kind - PATH_DATE], MIN(precision, (int32_t)TIME_PRECISION_MAX),
                       uses_zone, out);
}

bool path_convert(struct sql_context *context, const struct path_node *method, struct bytes item, bool uses_zone,
                  struct bytes *out)
{
    ASSERT(method->kind >= PATH_BIGINT && method->kind <= PATH_TIMESTAMP_TZ);
    if (!jsonb_is_container(item) && !sql_work(context, item.n)) return false;
    if (method->kind >= PATH_DATE) return to_moment(context, method, item, uses_zone, out);
    if (method->kind == PATH_BOOLEAN) return to_boolean(context, method, item, out);
    return (method->kind == PATH_STRING ? to_string : to_number)(context, method, item, out);
}
