/* expression.c - aggregation expressions and accumulators.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "base/extended.h"
#include "document/language/expression_internal.h"
#include "document/language/group.h"
#include "document/value/convert.h"

enum { LONG_VALUE_BYTES = 4096 };

/* ---- accumulators ---- */

/* Integers are added exactly, and doubles by Neumaier's method, so that rounding errors do not pile up. */
void running_sum_add(struct doc_context *context, struct running_sum *sum, struct bson value)
{
    if (!bson_is_number(value)) return;
    if (value.type == BSON_DECIMAL) {
        sum->decimal = decimal_compute('+', sum->decimal, decimal_of(value, DECIMAL_DIGITS_MAX));
        sum->has_decimal = true;
        sum->count++;
        return;
    }
    long double number = bson_number(value), real = sum->real, next = extended_add(real, number);
    sum->count++;
    if (bson_is_integer(value)) {
        sum->whole += (int64_t)number;
        sum->has_long |= value.type == BSON_INT64;
        return;
    }
    if (isfinite(next))
        sum->lost = extended_add(sum->lost, fabsl(real) >= fabsl(number) ? real - next + number : number - next + real);
    sum->real = next;
    sum->has_double = true;
}

struct bson running_sum_result(struct doc_context *context, const struct running_sum *sum, bool average)
{
    if (sum->has_decimal) {
        struct doc_decimal total = decimal_compute('+', sum->decimal, decimal_of_whole(sum->whole));
        total = decimal_compute(
            '+', total,
            decimal_of(doc_double(context, (double)extended_add(sum->real, sum->lost)), DECIMAL_DIGITS_MAX));
        return decimal_value(context, average ? decimal_compute('/', total, decimal_of_whole(sum->count)) : total);
    }
    long double rounded_whole = extended_add((long double)sum->whole, 0);
    double total = (double)extended_add(extended_add(rounded_whole, sum->real), sum->lost);
    if (average) return sum->count != 0 ? doc_double(context, total / (double)sum->count) : BSON_NULL_VALUE;
    if (sum->has_double || sum->whole < INT64_MIN || sum->whole > INT64_MAX) return doc_double(context, total);
    int64_t whole = (int64_t)sum->whole;
    return sum->has_long ? doc_wide(context, BSON_INT64, whole) : doc_integer(context, whole);
}

static struct bson sum(struct doc_context *context, struct doc_list values, bool average)
{
    struct running_sum total = {0};
    for (size_t i = 0; i < values.count && doc_poll(context); i++)
        running_sum_add(context, &total, values.entries[i].value);
    return running_sum_result(context, &total, average);
}

/* Welford's method, which does not lose the differences between large numbers. */
void running_deviation_add(struct running_deviation *deviation, struct bson value)
{
    if (!bson_is_number(value)) return;
    double number = (double)bson_number(value), difference = number - deviation->mean;
    deviation->mean += difference / ++deviation->count;
    deviation->squares += difference * (number - deviation->mean);
}

struct bson running_deviation_result(struct doc_context *context, const struct running_deviation *deviation,
                                     bool of_sample)
{
    if (deviation->count <= of_sample) return BSON_NULL_VALUE;
    return doc_double(context, sqrt(deviation->squares / (deviation->count - of_sample)));
}

static struct bson deviation(struct doc_context *context, struct doc_list values, bool of_sample)
{
    struct running_deviation total = {0};
    for (size_t i = 0; i < values.count && doc_poll_at(context, i); i++)
        running_deviation_add(&total, values.entries[i].value);
    return running_deviation_result(context, &total, of_sample);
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
    typedef const struct doc_entry *entry_pointer;
    entry_pointer *placed = ARENA_ARRAY(&context->arena, entry_pointer, fields.count);
    for (size_t i = 0, first = 0; i < fields.count && doc_poll_at(context, i); i++) {
        if (!bytes_equal(fields.entries[i].key, fields.entries[first].key)) first = i;
        placed[fields.entries[first].position] = &fields.entries[i];
    }
    struct doc_builder merged = doc_begin(context, BSON_DOCUMENT);
    for (size_t i = 0; i < fields.count && doc_poll_at(context, i); i++)
        if (placed[i] != NULL) doc_put(&merged, (const char *)placed[i]->key.p, placed[i]->value);
    return doc_end(&merged);
}

struct bson expression_accumulate(struct doc_context *context, const char *accumulator, struct doc_list values)
{
    if (doc_name_in(accumulator, "$sum $avg")) return sum(context, values, accumulator[1] == 'a');
    if (doc_name_in(accumulator, "$stdDevPop $stdDevSamp"))
        return deviation(context, values, strcmp(accumulator, "$stdDevSamp") == 0);
    if (strcmp(accumulator, "$count") == 0) return doc_integer(context, (int64_t)values.count);
    if (strcmp(accumulator, "$push") == 0) return doc_array_of(context, values);
    if (strcmp(accumulator, "$addToSet") == 0) return doc_array_of(context, doc_set_of(context, values));
    if (strcmp(accumulator, "$mergeObjects") == 0) return merge_objects(context, values);
    if (doc_name_in(accumulator, CHOOSING_ACCUMULATORS)) return choice_result(context, accumulator, values);
    if (values.count != 0 && doc_name_in(accumulator, "$first $last"))
        return bson_or_null(values.entries[accumulator[1] == 'f' ? 0 : values.count - 1].value);
    struct bson best = BSON_NULL_VALUE;
    bool smallest = strcmp(accumulator, "$min") == 0;
    for (size_t i = 0; i < values.count && doc_poll(context); i++) {
        struct bson value = values.entries[i].value;
        if (!bson_is_nullish(value) && (best.type == BSON_NULL || (doc_compare(context, value, best) < 0) == smallest))
            best = value;
    }
    return best;
}

static struct bson run_accumulator(const struct operator_call *call)
{
    bool spread = call->arguments.count == 1 && argument(call, 0).type == BSON_ARRAY;
    return expression_accumulate(call->context, call->name,
                                 spread ? doc_list_of(call->context, argument(call, 0)) : call->arguments);
}

/* ---- operators ---- */

static struct bson run_literal(const struct operator_call *call) { return call->operand; }

static struct bson run_logic(const struct operator_call *call)
{
    bool deciding = is(call, "$or");
    if (call->operand.type != BSON_ARRAY) return bson_bool(bson_is_true(run(call, call->operand)));
    for (struct bson_field field = bson_fields(call->operand); bson_next(&field);)
        if (bson_is_true(run(call, field.value)) == deciding) return bson_bool(deciding);
    return bson_bool(!deciding);
}

static struct bson run_if_null(const struct operator_call *call)
{
    struct bson value = BSON_NONE;
    for (struct bson_field field = bson_fields(call->operand); bson_is_nullish(value) && bson_next(&field);)
        value = run(call, field.value);
    return value;
}

static struct bson run_condition(const struct operator_call *call)
{
    bool listed = call->operand.type == BSON_ARRAY;
    bool holds = bson_is_true(run(call, bson_get(call->operand, listed ? "0" : "if")));
    return run(call, bson_get(call->operand, listed ? (holds ? "1" : "2") : holds ? "then" : "else"));
}

static struct bson run_switch(const struct operator_call *call)
{
    for (struct bson_field branch = bson_fields(bson_get(call->operand, "branches")); bson_next(&branch);)
        if (bson_is_true(run(call, bson_get(branch.value, "case")))) return run(call, bson_get(branch.value, "then"));
    if (bson_get(call->operand, "default").type == BSON_MISSING)
        doc_fail(call->context, DOC_BAD_VALUE, "$switch found no matching branch and has no default");
    return run(call, bson_get(call->operand, "default"));
}

static struct bson run_let(const struct operator_call *call)
{
    const struct variable *variables = expression_bind(call->context, bson_get(call->operand, "vars"), call->root,
                                                       call->variables);
    return expression_run(call->context, bson_get(call->operand, "in"), call->root, variables);
}

static struct bson run_each(const struct operator_call *call)
{
    struct bson input = run(call, bson_get(call->operand, "input"));
    if (input.type != BSON_ARRAY) return bson_is_nullish(input) ? BSON_NULL_VALUE : mismatch(call, input);
    const char *name = bson_text(bson_get(call->operand, "as"));
    bool maps = is(call, "$map");
    struct doc_builder array = doc_begin(call->context, BSON_ARRAY);
    struct bson limit = run(call, bson_get(call->operand, "limit"));
    size_t count_max = bson_is_nullish(limit) ? SIZE_MAX : doc_size(call->context, limit, "the limit of $filter");
    if (count_max == 0) doc_fail(call->context, DOC_BAD_VALUE, "the limit of $filter must be greater than 0");
    for (struct bson_field element = bson_fields(input);
         array.count < count_max && bson_next(&element) && doc_poll(call->context);) {
        struct variable variable = {*name != 0 ? name : "this", element.value, call->variables};
        struct bson value = expression_run(call->context, bson_get(call->operand, maps ? "in" : "cond"), call->root,
                                           &variable);
        if (maps || bson_is_true(value)) doc_append(&array, maps ? bson_or_null(value) : element.value);
    }
    return doc_end(&array);
}

static struct bson run_comparison(const struct operator_call *call)
{
    int order = doc_compare(call->context, argument(call, 0), argument(call, 1));
    if (is(call, "$cmp")) return doc_integer(call->context, (order > 0) - (order < 0));
    return bson_bool(is(call, order == 0 ? "$eq $gte $lte" : order < 0 ? "$ne $lt $lte" : "$ne $gt $gte"));
}

static struct bson run_inspection(const struct operator_call *call)
{
    struct bson value = argument(call, 0);
    if (is(call, "$type")) return doc_string(call->context, bytes_str(bson_type_name(value.type)));
    if (is(call, "$not")) return bson_bool(!bson_is_true(value));
    if (is(call, "$isNumber")) return bson_bool(bson_is_number(value));
    if (is(call, "$isArray")) return bson_bool(value.type == BSON_ARRAY);
    return value.type == BSON_ARRAY ? doc_integer(call->context, (int64_t)bson_count(value)) : mismatch(call, value);
}

static struct bson run_in(const struct operator_call *call)
{
    if (argument(call, 1).type != BSON_ARRAY) return mismatch(call, argument(call, 1));
    for (struct bson_field element = bson_fields(argument(call, 1)); bson_next(&element) && doc_poll(call->context);)
        if (doc_compare(call->context, element.value, argument(call, 0)) == 0) return bson_bool(true);
    return bson_bool(false);
}

static struct bson run_arithmetic(const struct operator_call *call)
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
        if (!bson_is_number(value)) return bson_is_nullish(value) ? BSON_NULL_VALUE : mismatch(call, value);
        total = i == 0 ? value : doc_arithmetic(context, *operation, total, value);
    }
    if (dates != 1) return total;
    int64_t time_ms = 0;
    if (!bson_whole(total, &time_ms) && !bson_whole(doc_double(context, round((double)bson_number(total))), &time_ms))
        doc_fail(context, DOC_BAD_VALUE, "date overflow in %s", call->name);
    return doc_wide(context, BSON_DATE, time_ms);
}

static struct bson run_power(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    for (size_t i = 0; i < call->arguments.count; i++)
        if (argument(call, i).type == BSON_DECIMAL) doc_unsupported(context, "on a decimal, the operator", call->name);
        else if (!bson_is_number(argument(call, i))) return mismatch(call, argument(call, i));
    struct bson base = argument(call, 0), exponent = argument(call, 1);
    double number = (double)bson_number(base);
    if (is(call, "$pow") ? number == 0 && bson_number(exponent) < 0 : number < 0)
        doc_fail(context, DOC_BAD_VALUE, "the argument of %s is out of its range", call->name);
    if (is(call, "$sqrt")) return doc_double(context, sqrt(number));
    long double power = powl(bson_number(base), bson_number(exponent));
    bool is_whole = bson_is_integer(base) && bson_is_integer(exponent) &&
                    (bson_number(exponent) >= 0 || fabs(number) == 1);
    if (!is_whole || power < -0x1p63L || power >= 0x1p63L)
        return doc_double(context, pow(number, (double)bson_number(exponent)));
    if (base.type == BSON_INT32 && exponent.type == BSON_INT32) return doc_integer(context, llroundl(power));
    return doc_wide(context, BSON_INT64, llroundl(power));
}

static struct bson run_concatenation(const struct operator_call *call)
{
    bool arrays = is(call, "$concatArrays");
    struct doc_builder array = doc_begin(call->context, BSON_ARRAY);
    struct buf text = {0};
    for (size_t i = 0; i < call->arguments.count && doc_poll(call->context); i++) {
        struct bson value = argument(call, i);
        if (bson_is_nullish(value)) {
            buf_deinit(&text);
            return BSON_NULL_VALUE;
        }
        if (value.type != (arrays ? BSON_ARRAY : BSON_STRING)) mismatch(call, value);
        for (struct bson_field element = bson_fields(value);
             bson_next(&element) && doc_poll_at(call->context, array.count);)
            doc_append(&array, element.value);
        buf_put_bytes(&text, bson_string(value));
        if (text.n > BSON_BYTES_MAX) doc_fail(call->context, DOC_TOO_LARGE, "$concat makes more than 16 MiB");
    }
    struct bson result = arrays ? doc_end(&array) : doc_string(call->context, buf_view(&text));
    buf_deinit(&text);
    return result;
}

static struct bson run_case(const struct operator_call *call)
{
    struct bson value = doc_string(call->context, convert_coerce_text(call->context, argument(call, 0)));
    uint8_t first = is(call, "$toLower") ? 'A' : 'a', *text = (uint8_t *)value.data.p;
    for (size_t i = 4; i < value.data.n; i++)
        if (text[i] >= first && text[i] < first + 26) text[i] ^= 'a' - 'A';
    return value;
}

static struct bson run_element(const struct operator_call *call)
{
    int64_t index = is(call, "$last") ? -1 : 0;
    if (argument(call, 0).type != BSON_ARRAY) return mismatch(call, argument(call, 0));
    if (is(call, "$arrayElemAt") && !bson_whole(argument(call, 1), &index)) return mismatch(call, argument(call, 1));
    if (index < 0) index += (int64_t)bson_count(argument(call, 0));
    for (struct bson_field element = bson_fields(argument(call, 0)); index >= 0 && bson_next(&element); index--)
        if (index == 0) return element.value;
    return BSON_NONE;
}

enum evaluation {
    LAZY,   /* it evaluates its operand itself */
    EAGER,  /* it is given its arguments */
    STRICT, /* the same, and its result is null if one of them is */
};

static const struct expression_operator {
    const char *names;
    struct bson (*run)(const struct operator_call *call);
    enum evaluation evaluation;
    size_t arguments_min, arguments_max;
    const char *required, *optional; /* if it can take named arguments */
} operators[] = {
    {"$eq $ne $gt $gte $lt $lte $cmp", run_comparison, EAGER, 2, 2},
    {"$and $or", run_logic, LAZY, 0, SIZE_MAX},
    {"$add $multiply", run_arithmetic, EAGER, 0, SIZE_MAX},
    {"$subtract $mod", run_arithmetic, STRICT, 2, 2},
    {"$divide", operator_divide, STRICT, 2, 2},
    {"$abs", operator_absolute, STRICT, 1, 1},
    {"$ceil $floor", operator_round, STRICT, 1, 1},
    {"$round $trunc", operator_round, STRICT, 1, 2},
    {"$pow", run_power, STRICT, 2, 2},
    {"$sqrt", run_power, STRICT, 1, 1},
    {"$literal", run_literal, LAZY, 0, SIZE_MAX},
    {"$ifNull", run_if_null, LAZY, 2, SIZE_MAX},
    {"$cond", run_condition, LAZY, 3, 3, "if then else"},
    {"$switch", run_switch, LAZY, 1, 0, "branches", "default"},
    {"$map", run_each, LAZY, 1, 0, "input in", "as"},
    {"$filter", run_each, LAZY, 1, 0, "input cond", "as limit"},
    {"$let", run_let, LAZY, 1, 0, "vars in"},
    {"$reduce", operator_reduce, LAZY, 1, 0, "input initialValue in"},
    {"$not $type $isNumber $isArray $size", run_inspection, EAGER, 1, 1},
    {"$in", run_in, EAGER, 2, 2},
    {"$sum $avg $min $max $mergeObjects $stdDevPop $stdDevSamp", run_accumulator, EAGER, 0, SIZE_MAX},
    {"$concat $concatArrays", run_concatenation, EAGER, 0, SIZE_MAX},
    {"$toLower $toUpper", run_case, EAGER, 1, 1},
    {"$toString $toBool $toInt $toLong $toDouble $toDecimal $toDate $toObjectId", operator_convert, STRICT, 1, 1},
    {"$strLenCP $strLenBytes", operator_length, EAGER, 1, 1},
    {"$substrCP $substrBytes $substr", operator_substring, EAGER, 3, 3},
    {"$split", operator_split, STRICT, 2, 2},
    {"$trim $ltrim $rtrim", operator_trim, LAZY, 1, 0, "input", "chars"},
    {"$regexMatch $regexFind $regexFindAll", operator_regex, LAZY, 1, 0, "input regex", "options"},
    {"$dateToString", operator_date_to_string, LAZY, 1, 0, "date", "format timezone onNull"},
    {"$slice", operator_slice, EAGER, 2, 3},
    {"$range", operator_range, EAGER, 2, 3},
    {"$reverseArray", operator_reverse, STRICT, 1, 1},
    {"$indexOfArray", operator_index_of, EAGER, 2, 4},
    {"$setUnion $setIntersection", operator_set, STRICT, 0, SIZE_MAX},
    {"$setDifference", operator_set, STRICT, 2, 2},
    {"$setIsSubset", operator_set, EAGER, 2, 2},
    {"$setEquals", operator_set, EAGER, 2, SIZE_MAX},
    {"$anyElementTrue $allElementsTrue", operator_elements_true, EAGER, 1, 1},
    {"$objectToArray", operator_object_to_array, STRICT, 1, 1},
    {"$arrayToObject", operator_array_to_object, STRICT, 1, 1},
    {"$arrayElemAt", run_element, STRICT, 2, 2},
    {"$first $last", run_element, STRICT, 1, 1},
    {"$year $month $dayOfMonth $dayOfWeek $dayOfYear $hour $minute $second $millisecond $week $isoWeek $isoWeekYear $isoDayOfWeek",
     operator_date_part, LAZY, 1, 1, "date", "timezone"},
    {"$dateFromString", operator_date_from_string, LAZY, 1, 0, "dateString", "format timezone onNull onError"},
    {"$dateToParts", operator_date_to_parts, LAZY, 1, 0, "date", "timezone iso8601"},
    {"$dateFromParts", operator_date_from_parts, LAZY, 1, 0, "",
     "year month day isoWeekYear isoWeek isoDayOfWeek hour minute second millisecond timezone"},
    {"$dateAdd $dateSubtract", operator_date_add, LAZY, 1, 0, "startDate unit amount", "timezone"},
    {"$dateDiff", operator_date_difference, LAZY, 1, 0, "startDate endDate unit", "timezone startOfWeek"},
    {"$dateTrunc", operator_date_truncate, LAZY, 1, 0, "date unit", "binSize timezone startOfWeek"},
    {"$tsSecond $tsIncrement", operator_timestamp_part, STRICT, 1, 1},
    {"$convert", operator_convert_to, LAZY, 1, 0, "input to", "onError onNull"},
    {"$getField", operator_field, LAZY, 1, 1, "field input"},
    {"$setField", operator_field, LAZY, 1, 0, "field input value"},
    {"$unsetField", operator_field, LAZY, 1, 0, "field input"},
    {"$binarySize $bsonSize", operator_byte_size, STRICT, 1, 1},
    {"$meta", operator_meta, LAZY, 1, 1},
    {"$rand", operator_random, LAZY, 0, 0, ""},
    {"$strcasecmp", operator_compare_text, EAGER, 2, 2},
    {"$indexOfBytes $indexOfCP", operator_index_in_text, EAGER, 2, 4},
    {"$replaceOne $replaceAll", operator_replace, LAZY, 1, 0, "input find replacement"},
    {"$zip", operator_zip, LAZY, 1, 0, "inputs", "useLongestLength defaults"},
    {"$sortArray", operator_sort, LAZY, 1, 0, "input sortBy"},
    {"$firstN $lastN $minN $maxN", operator_choose, LAZY, 1, 0, "input n"},
    {"$log $atan2", operator_real_function, STRICT, 2, 2},
    {"$exp $ln $log10 $sin $cos $tan $asin $acos $atan $sinh $cosh $tanh $asinh $acosh $atanh $degreesToRadians $radiansToDegrees",
     operator_real_function, STRICT, 1, 1},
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

static void check_branches(struct doc_context *context, struct bson branches)
{
    doc_expect(context, branches, BSON_ARRAY, "the branches of $switch");
    for (struct bson_field branch = bson_fields(branches); bson_next(&branch);)
        if (bson_count(branch.value) != 2 || bson_get(branch.value, "case").type == BSON_MISSING ||
            bson_get(branch.value, "then").type == BSON_MISSING)
            doc_fail(context, DOC_BAD_VALUE, "a branch of $switch has the fields case and then, and no others");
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
    if (found->required != NULL && first.value.type == BSON_DOCUMENT && *bson_first(first.value).name != '$') {
        for (struct bson_field field = bson_fields(first.value); bson_next(&field);)
            if (!doc_name_in(field.name, found->required) &&

                (found->optional == NULL || !doc_name_in(field.name, found->optional)))
                doc_fail(context, DOC_NOT_IMPLEMENTED, "option '%s' of %s is unknown or not supported", field.name,
                         first.name);
        for (const char *name = found->required; *name != 0; name += strspn(name, " ")) {
            struct bytes word = bytes_of(name, strcspn(name, " "));
            if (bson_get_bytes(first.value, word).type == BSON_MISSING)
                doc_fail(context, DOC_BAD_VALUE, "%s needs all of: %s", first.name, found->required);
            name += word.n;
        }
        if (found->run == run_switch) check_branches(context, bson_get(first.value, "branches"));
        if (found->run == operator_sort)
            return expression_check(context, bson_get(first.value, "input")); /* sortBy has paths */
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
    if (value.data.n > LONG_VALUE_BYTES && !doc_poll(context)) return BSON_NONE; /* a field is searched for */
    if (value.type != BSON_ARRAY)
        return follow(context, bson_get_bytes(value, doc_path_head(path)), doc_path_tail(path));
    struct doc_builder array = doc_begin(context, BSON_ARRAY);
    for (struct bson_field element = bson_fields(value); bson_next(&element) && doc_poll(context);)
        if (element.value.type == BSON_DOCUMENT) doc_append(&array, follow(context, element.value, path));
    return doc_end(&array);
}

const struct variable *expression_variable(const struct variable *variables, const char *name)
{
    while (variables != NULL && strcmp(variables->name, name) != 0) variables = variables->outer;
    return variables;
}

const struct variable *expression_bind(struct doc_context *context, struct bson definitions, struct bson root,
                                       const struct variable *outer)
{
    const struct variable *variables = outer;
    if (definitions.type != BSON_MISSING) doc_expect(context, definitions, BSON_DOCUMENT, "a list of variables");
    for (struct bson_field field = bson_fields(definitions); bson_next(&field) && doc_poll(context);) {
        struct variable variable = {field.name, expression_run(context, field.value, root, outer), variables};
        variables = arena_copy(&context->arena, &variable, sizeof variable);
    }
    return variables;
}

static struct bson read_variable(struct doc_context *context, const char *path, struct bson root,
                                 const struct variable *variables)
{
    const char *name = arena_string(&context->arena, doc_path_head(path));
    if (!doc_poll(context)) return BSON_NONE; /* there may be many variables */
    const struct variable *found = expression_variable(variables, name);
    if (found != NULL) return follow(context, found->value, doc_path_tail(path));
    if (doc_name_in(name, "ROOT CURRENT")) return follow(context, root, doc_path_tail(path));
    if (strcmp(path, "NOW") == 0) return doc_wide(context, BSON_DATE, (int64_t)context->now_ms);
    if (*name < 'A' || *name > 'Z') doc_fail(context, DOC_UNDEFINED_VARIABLE, "Use of undefined variable: %s", name);
    if (strcmp(name, "REMOVE") != 0) doc_unsupported(context, "variable", name);
    return BSON_NONE;
}

static struct bson run_operator(struct operator_call *call)
{
    const struct expression_operator *found = find_operator(call->context, call->name);
    if (found == NULL || !doc_poll(call->context)) return BSON_NULL_VALUE;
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
    if (variables == NULL) variables = context->variables;
    if (*text == '$')
        return text[1] == '$' ? read_variable(context, text + 2, root, variables) : follow(context, root, text + 1);
    if (!bson_is_container(expression)) return expression;
    struct bson_field first = bson_first(expression);
    if (*first.name == '$')
        return run_operator(&(struct operator_call){context, first.name, first.value, root, variables});
    struct doc_builder built = doc_begin(context, expression.type);
    for (struct bson_field field = bson_fields(expression); bson_next(&field) && doc_poll(context);) {
        struct bson value = expression_run(context, field.value, root, variables);
        doc_put(&built, field.name, expression.type == BSON_ARRAY ? bson_or_null(value) : value);
    }
    return doc_end(&built);
}
