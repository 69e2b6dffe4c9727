/* expression.c - aggregation expressions and accumulators.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>
#include <time.h>

#include "query/document/language.h"

struct call {
    struct doc_context *context;
    const char *name;
    struct bson operand, root;
    const struct variable *variables;
    struct doc_list arguments; /* evaluated, unless the operator is lazy */
};

static struct bson run(const struct call *call, struct bson expression)
{
    return expression_run(call->context, expression, call->root, call->variables);
}

static struct bson argument(const struct call *call, size_t index)
{
    return index < call->arguments.count ? call->arguments.entries[index].value : BSON_NONE;
}

static bool is(const struct call *call, const char *names) { return doc_name_in(call->name, names); }

static struct bson mismatch(const struct call *call, struct bson value)
{
    doc_fail(call->context, DOC_TYPE_MISMATCH, "%s does not accept a value of type %s", call->name,
             bson_type_name(value.type));
    return BSON_NULL_VALUE;
}

/* ---- accumulators ---- */

static struct bson sum(struct doc_context *context, struct doc_list values, bool average)
{
    struct bson total = doc_integer(context, 0);
    size_t count = 0;
    for (size_t i = 0; i < values.count && doc_poll(context); i++) {
        if (!bson_is_number(values.entries[i].value)) continue;
        total = doc_arithmetic(context, '+', total, values.entries[i].value);
        count++;
    }
    if (!average) return total;
    return count != 0 ? doc_double(context, (double)bson_number(total) / (double)count) : BSON_NULL_VALUE;
}

static struct bson merge_objects(struct doc_context *context, struct doc_list values)
{
    struct doc_list fields = {0};
    for (size_t i = 0; i < values.count; i++) {
        struct bson object = values.entries[i].value;
        if (!bson_is_nullish(object)) doc_expect(context, object, BSON_DOCUMENT, "an input of $mergeObjects");
        for (struct bson_field field = bson_fields(object); bson_next(&field) && doc_poll(context);)
            doc_list_add(context, &fields, field.value)->key = bytes_str(field.name);
    }
    doc_list_sort(&fields);
    /* A name keeps its first place and takes its last value. */
    struct doc_entry *placed = ARENA_ARRAY(&context->arena, struct doc_entry, fields.count);
    for (size_t i = 0, first = 0; i < fields.count; i++) {
        if (!bytes_equal(fields.entries[i].key, fields.entries[first].key)) first = i;
        placed[fields.entries[first].position] = fields.entries[i];
    }
    struct doc_builder merged = doc_begin(context, BSON_DOCUMENT);
    for (size_t i = 0; i < fields.count; i++) doc_put(&merged, (const char *)placed[i].key.p, placed[i].value);
    return doc_end(&merged);
}

struct bson expression_accumulate(struct doc_context *context, const char *accumulator, struct doc_list values)
{
    if (doc_name_in(accumulator, "$sum $avg")) return sum(context, values, accumulator[1] == 'a');
    if (strcmp(accumulator, "$count") == 0) return doc_integer(context, (int64_t)values.count);
    if (strcmp(accumulator, "$push") == 0) return doc_array_of(context, values);
    if (strcmp(accumulator, "$addToSet") == 0) return doc_array_of(context, doc_set_of(context, values));
    if (strcmp(accumulator, "$mergeObjects") == 0) return merge_objects(context, values);
    if (values.count != 0 && doc_name_in(accumulator, "$first $last"))
        return bson_or_null(values.entries[accumulator[1] == 'f' ? 0 : values.count - 1].value);
    struct bson best = BSON_NULL_VALUE;
    bool smallest = strcmp(accumulator, "$min") == 0;
    for (size_t i = 0; i < values.count; i++) {
        struct bson value = values.entries[i].value;
        if (!bson_is_nullish(value) && (best.type == BSON_NULL || (bson_compare(value, best) < 0) == smallest))
            best = value;
    }
    return best;
}

static struct bson run_accumulator(const struct call *call)
{
    bool spread = call->arguments.count == 1 && argument(call, 0).type == BSON_ARRAY;
    return expression_accumulate(call->context, call->name,
                                 spread ? doc_list_of(call->context, argument(call, 0)) : call->arguments);
}

/* ---- operators ---- */

static struct bson run_literal(const struct call *call) { return call->operand; }

static struct bson run_logic(const struct call *call)
{
    bool deciding = is(call, "$or");
    if (call->operand.type != BSON_ARRAY) return bson_bool(bson_is_true(run(call, call->operand)));
    for (struct bson_field field = bson_fields(call->operand); bson_next(&field);)
        if (bson_is_true(run(call, field.value)) == deciding) return bson_bool(deciding);
    return bson_bool(!deciding);
}

static struct bson run_if_null(const struct call *call)
{
    struct bson value = BSON_NONE;
    for (struct bson_field field = bson_fields(call->operand); bson_is_nullish(value) && bson_next(&field);)
        value = run(call, field.value);
    return value;
}

static struct bson run_condition(const struct call *call)
{
    bool listed = call->operand.type == BSON_ARRAY;
    bool holds = bson_is_true(run(call, bson_get(call->operand, listed ? "0" : "if")));
    return run(call, bson_get(call->operand, listed ? (holds ? "1" : "2") : holds ? "then" : "else"));
}

static struct bson run_switch(const struct call *call)
{
    for (struct bson_field branch = bson_fields(bson_get(call->operand, "branches")); bson_next(&branch);)
        if (bson_is_true(run(call, bson_get(branch.value, "case")))) return run(call, bson_get(branch.value, "then"));
    if (bson_get(call->operand, "default").type == BSON_MISSING)
        doc_fail(call->context, DOC_BAD_VALUE, "$switch found no matching branch and has no default");
    return run(call, bson_get(call->operand, "default"));
}

static struct bson run_each(const struct call *call)
{
    struct bson input = run(call, bson_get(call->operand, "input"));
    if (input.type != BSON_ARRAY) return bson_is_nullish(input) ? BSON_NULL_VALUE : mismatch(call, input);
    const char *name = bson_text(bson_get(call->operand, "as"));
    bool maps = is(call, "$map");
    struct doc_builder array = doc_begin(call->context, BSON_ARRAY);
    for (struct bson_field element = bson_fields(input); bson_next(&element) && doc_poll(call->context);) {
        struct variable variable = {*name != 0 ? name : "this", element.value, call->variables};
        struct bson value = expression_run(call->context, bson_get(call->operand, maps ? "in" : "cond"), call->root,
                                           &variable);
        if (maps || bson_is_true(value)) doc_put(&array, "", maps ? bson_or_null(value) : element.value);
    }
    return doc_end(&array);
}

static struct bson run_comparison(const struct call *call)
{
    int order = bson_compare(argument(call, 0), argument(call, 1));
    if (is(call, "$cmp")) return doc_integer(call->context, (order > 0) - (order < 0));
    return bson_bool(is(call, order == 0 ? "$eq $gte $lte" : order < 0 ? "$ne $lt $lte" : "$ne $gt $gte"));
}

static struct bson run_inspection(const struct call *call)
{
    struct bson value = argument(call, 0);
    if (is(call, "$type")) return doc_string(call->context, bytes_str(bson_type_name(value.type)));
    if (is(call, "$not")) return bson_bool(!bson_is_true(value));
    if (is(call, "$isNumber")) return bson_bool(bson_is_number(value));
    if (is(call, "$isArray")) return bson_bool(value.type == BSON_ARRAY);
    return value.type == BSON_ARRAY ? doc_integer(call->context, (int64_t)bson_count(value)) : mismatch(call, value);
}

static struct bson run_in(const struct call *call)
{
    if (argument(call, 1).type != BSON_ARRAY) return mismatch(call, argument(call, 1));
    for (struct bson_field element = bson_fields(argument(call, 1)); bson_next(&element);)
        if (bson_compare(element.value, argument(call, 0)) == 0) return bson_bool(true);
    return bson_bool(false);
}

static struct bson run_arithmetic(const struct call *call)
{
    struct doc_context *context = call->context;
    const char *operation = is(call, "$add") ? "+" : is(call, "$subtract") ? "-" : is(call, "$mod") ? "%" : "*";
    struct bson total = doc_integer(context, *operation == '*');
    size_t dates = 0;
    for (size_t i = 0; i < call->arguments.count; i++) {
        struct bson value = argument(call, i);
        if (value.type == BSON_DATE && (*operation == '+' ? dates == 0 : *operation == '-' && dates == i)) {
            dates++;
            value.type = BSON_INT64;
        }
        if (!bson_is_number(value)) return mismatch(call, value);
        total = i == 0 ? value : doc_arithmetic(context, *operation, total, value);
    }
    if (dates != 1) return total;
    int64_t time_ms = 0;
    if (!bson_whole(total, &time_ms) && !bson_whole(doc_double(context, round((double)bson_number(total))), &time_ms))
        doc_fail(context, DOC_BAD_VALUE, "date overflow in %s", call->name);
    return doc_wide(context, BSON_DATE, time_ms);
}

static struct bson run_math(const struct call *call)
{
    for (size_t i = 0; i < call->arguments.count; i++)
        if (!bson_is_integer(argument(call, i)) && argument(call, i).type != BSON_DOUBLE)
            return mismatch(call, argument(call, i));
    struct bson value = argument(call, 0);
    double number = (double)bson_number(value), second = (double)bson_number(argument(call, 1));
    if (is(call, "$divide")) {
        if (second != 0) return doc_double(call->context, number / second);
        doc_fail(call->context, DOC_BAD_VALUE, "can't $divide by zero");
        return value;
    }
    if (is(call, "$abs"))
        return number < 0 ? doc_arithmetic(call->context, '*', value, doc_integer(call->context, -1)) : value;
    if (is(call, "$round") && (second < 0 || second > 20 || second != floor(second)))
        doc_fail(call->context, DOC_NOT_IMPLEMENTED, "$round supports only 0 to 20 decimal places");
    if (bson_is_integer(value)) return value;
    if (!is(call, "$round")) return doc_double(call->context, is(call, "$ceil") ? ceil(number) : floor(number));
    long double scale = powl(10, second);
    return doc_double(call->context, (double)(nearbyintl(number * scale) / scale));
}

static struct bson run_concatenation(const struct call *call)
{
    bool arrays = is(call, "$concatArrays");
    struct doc_builder array = doc_begin(call->context, BSON_ARRAY);
    struct buf text = {0};
    for (size_t i = 0; i < call->arguments.count && doc_poll(call->context); i++) {
        struct bson value = argument(call, i);
        if (value.type != (arrays ? BSON_ARRAY : BSON_STRING)) mismatch(call, value);
        for (struct bson_field element = bson_fields(value); bson_next(&element);) doc_put(&array, "", element.value);
        buf_put_bytes(&text, bson_string(value));
        if (text.n > BSON_BYTES_MAX) doc_fail(call->context, DOC_TOO_LARGE, "$concat makes more than 16 MiB");
    }
    struct bson result = arrays ? doc_end(&array) : doc_string(call->context, buf_view(&text));
    buf_deinit(&text);
    return result;
}

static struct bson run_case(const struct call *call)
{
    struct bson value = argument(call, 0);
    if (value.type != BSON_STRING && !bson_is_nullish(value)) return mismatch(call, value);
    value = doc_string(call->context, bson_string(value));
    uint8_t first = is(call, "$toLower") ? 'A' : 'a', *text = (uint8_t *)value.data.p;
    for (size_t i = 4; i < value.data.n; i++)
        if (text[i] >= first && text[i] < first + 26) text[i] ^= 'a' - 'A';
    return value;
}

static struct bson run_to_string(const struct call *call)
{
    struct bson value = argument(call, 0);
    char text[25];
    size_t length = 0;
    if (value.type == BSON_STRING) return value;
    if (value.type == BSON_BOOL) return doc_string(call->context, bytes_str(bson_is_true(value) ? "true" : "false"));
    if (bson_is_integer(value)) length = i64_to_text((int64_t)bson_number(value), text);
    else if (value.type != BSON_OBJECT_ID) doc_unsupported(call->context, "$toString of", bson_type_name(value.type));
    for (; value.type == BSON_OBJECT_ID && length < 24; length++)
        text[length] = "0123456789abcdef"[value.data.p[length / 2] >> (length % 2 == 0 ? 4 : 0) & 15];
    return doc_string(call->context, bytes_of(text, length));
}

static struct bson run_element(const struct call *call)
{
    int64_t index = is(call, "$last") ? -1 : 0;
    if (argument(call, 0).type != BSON_ARRAY) return mismatch(call, argument(call, 0));
    if (is(call, "$arrayElemAt") && !bson_whole(argument(call, 1), &index)) return mismatch(call, argument(call, 1));
    if (index < 0) index += (int64_t)bson_count(argument(call, 0));
    for (struct bson_field element = bson_fields(argument(call, 0)); index >= 0 && bson_next(&element); index--)
        if (index == 0) return element.value;
    return BSON_NONE;
}

static struct bson run_date_part(const struct call *call)
{
    if (argument(call, 0).type != BSON_DATE) return mismatch(call, argument(call, 0));
    time_t seconds = (time_t)floorl(bson_number(argument(call, 0)) / 1000);
    struct tm parts = {0};
    gmtime_r(&seconds, &parts);
    return doc_integer(call->context, is(call, "$year")         ? parts.tm_year + 1900
                                      : is(call, "$month")      ? parts.tm_mon + 1
                                      : is(call, "$dayOfMonth") ? parts.tm_mday
                                      : is(call, "$dayOfWeek")  ? parts.tm_wday + 1
                                      : is(call, "$hour")       ? parts.tm_hour
                                      : is(call, "$minute")     ? parts.tm_min
                                                                : parts.tm_sec);
}

enum evaluation {
    LAZY,   /* it evaluates its operand itself */
    EAGER,  /* it is given its arguments */
    STRICT, /* the same, and its result is null if one of them is */
};

static const struct expression_operator {
    const char *names;
    struct bson (*run)(const struct call *call);
    enum evaluation evaluation;
    size_t arguments_min, arguments_max;
    const char *fields; /* if it can take named arguments */
} operators[] = {
    {"$eq $ne $gt $gte $lt $lte $cmp", run_comparison, EAGER, 2, 2},
    {"$and $or", run_logic, LAZY, 0, SIZE_MAX},
    {"$add $multiply", run_arithmetic, STRICT, 0, SIZE_MAX},
    {"$subtract $mod", run_arithmetic, STRICT, 2, 2},
    {"$divide", run_math, STRICT, 2, 2},
    {"$abs $ceil $floor", run_math, STRICT, 1, 1},
    {"$round", run_math, STRICT, 1, 2},
    {"$literal", run_literal, LAZY, 0, SIZE_MAX},
    {"$ifNull", run_if_null, LAZY, 2, SIZE_MAX},
    {"$cond", run_condition, LAZY, 3, 3, "if then else"},
    {"$switch", run_switch, LAZY, 1, 0, "branches default"},
    {"$map", run_each, LAZY, 1, 0, "input as in"},
    {"$filter", run_each, LAZY, 1, 0, "input as cond"},
    {"$not $type $isNumber $isArray $size", run_inspection, EAGER, 1, 1},
    {"$in", run_in, EAGER, 2, 2},
    {"$sum $avg $min $max $mergeObjects", run_accumulator, EAGER, 0, SIZE_MAX},
    {"$concat $concatArrays", run_concatenation, STRICT, 0, SIZE_MAX},
    {"$toLower $toUpper", run_case, EAGER, 1, 1},
    {"$toString", run_to_string, STRICT, 1, 1},
    {"$arrayElemAt", run_element, STRICT, 2, 2},
    {"$first $last", run_element, STRICT, 1, 1},
    {"$year $month $dayOfMonth $dayOfWeek $hour $minute $second", run_date_part, STRICT, 1, 1},
};

static const struct expression_operator *find_operator(struct doc_context *context, const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(operators); i++)
        if (doc_name_in(name, operators[i].names)) return &operators[i];
    doc_unsupported(context, "expression", name);
    return NULL;
}

/* ---- checking and running ---- */

static bool check_children(struct doc_context *context, struct bson container)
{
    for (struct bson_field field = bson_fields(container); bson_next(&field) && doc_poll(context);) {
        if (*field.name == '$' || strchr(field.name, '.') != NULL)
            return doc_fail(context, DOC_BAD_VALUE, "'%s' is not a valid field name in an expression", field.name);
        expression_check(context, field.value);
    }
    return doc_ok(context);
}

bool expression_check(struct doc_context *context, struct bson expression)
{
    const char *text = bson_text(expression);
    if (*text == '$') return doc_check_path(context, text + (text[1] == '$' ? 2 : 1));
    struct bson_field first = bson_first(expression);
    if (expression.type != BSON_DOCUMENT || *first.name != '$') return check_children(context, expression);
    const struct expression_operator *found = find_operator(context, first.name);
    if (found == NULL) return false;
    if (first.rest.n != 0) return doc_fail(context, DOC_BAD_VALUE, "%s must be its object's only field", first.name);
    if (found->run == run_literal) return true;
    if (found->fields != NULL && first.value.type == BSON_DOCUMENT) {
        doc_check_fields(context, first.value, first.name, found->fields);
        size_t optional = bson_get(first.value, "as").type != BSON_MISSING;
        if (bson_count(first.value) - optional < (found->run == run_condition ? 3 : found->run == run_each ? 2 : 1))
            doc_fail(context, DOC_BAD_VALUE, "%s lacks one of: %s", first.name, found->fields);
        return check_children(context, first.value);
    }
    size_t count = first.value.type == BSON_ARRAY ? bson_count(first.value) : 1;
    if (count < found->arguments_min || count > found->arguments_max)
        return doc_fail(context, DOC_BAD_VALUE, "%s does not take %zu arguments", first.name, count);
    return expression_check(context, first.value);
}

/* Unlike a query's path, this one gives an array for an array, and numbers in it are names. */
static struct bson follow(struct doc_context *context, struct bson value, const char *path)
{
    if (path == NULL) return value;
    if (value.type != BSON_ARRAY)
        return follow(context, bson_get_bytes(value, doc_path_head(path)), doc_path_tail(path));
    struct doc_builder array = doc_begin(context, BSON_ARRAY);
    for (struct bson_field element = bson_fields(value); bson_next(&element) && doc_poll(context);)
        if (element.value.type == BSON_DOCUMENT) doc_put(&array, "", follow(context, element.value, path));
    return doc_end(&array);
}

static struct bson read_variable(struct doc_context *context, const char *path, struct bson root,
                                 const struct variable *variables)
{
    const char *name = arena_string(&context->arena, doc_path_head(path));
    for (; variables != NULL; variables = variables->outer)
        if (strcmp(variables->name, name) == 0) return follow(context, variables->value, doc_path_tail(path));
    if (doc_name_in(name, "ROOT CURRENT")) return follow(context, root, doc_path_tail(path));
    if (strcmp(path, "NOW") == 0) return doc_wide(context, BSON_DATE, (int64_t)context->now_ms);
    if (strcmp(name, "REMOVE") != 0) doc_unsupported(context, "variable", name);
    return BSON_NONE;
}

static struct bson run_operator(struct call *call)
{
    const struct expression_operator *found = find_operator(call->context, call->name);
    if (found == NULL) return BSON_NULL_VALUE;
    if (found->evaluation == LAZY) return found->run(call);
    if (call->operand.type != BSON_ARRAY) doc_list_add(call->context, &call->arguments, run(call, call->operand));
    else
        for (struct bson_field field = bson_fields(call->operand); bson_next(&field) && doc_poll(call->context);)
            doc_list_add(call->context, &call->arguments, run(call, field.value));
    for (size_t i = 0; found->evaluation == STRICT && i < call->arguments.count; i++)
        if (bson_is_nullish(argument(call, i))) return BSON_NULL_VALUE;
    return doc_ok(call->context) ? found->run(call) : BSON_NULL_VALUE;
}

struct bson expression_run(struct doc_context *context, struct bson expression, struct bson root,
                           const struct variable *variables)
{
    const char *text = bson_text(expression);
    if (*text == '$')
        return text[1] == '$' ? read_variable(context, text + 2, root, variables) : follow(context, root, text + 1);
    if (!bson_is_container(expression)) return expression;
    struct bson_field first = bson_first(expression);
    if (*first.name == '$') return run_operator(&(struct call){context, first.name, first.value, root, variables});
    struct doc_builder built = doc_begin(context, expression.type);
    for (struct bson_field field = bson_fields(expression); bson_next(&field) && doc_poll(context);) {
        struct bson value = expression_run(context, field.value, root, variables);
        doc_put(&built, field.name, expression.type == BSON_ARRAY ? bson_or_null(value) : value);
    }
    return doc_end(&built);
}
