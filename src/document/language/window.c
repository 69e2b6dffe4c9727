/* window.c - the stage $setWindowFields. Its sort may spill, but each partition must fit in memory.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "document/language/expression_internal.h"
#include "document/language/group.h"
#include "document/language/stages.h"
#include "document/value/spool.h"

#define RANKS        "$rank $denseRank $documentNumber"
#define UNWINDOWED   RANKS " $shift $expMovingAvg $locf $linearFill"
#define RATES        "$derivative $integral"
#define COVARIANCES  "$covariancePop $covarianceSamp"
#define ACCUMULATORS "$sum $avg $min $max $count $first $last $push $addToSet $stdDevPop $stdDevSamp"

/* One field of `output`. */
struct window_field {
    struct doc_context *context;
    const char *name; /* of the function */
    struct bson operand, order;
    struct bson bounds; /* missing: the whole partition */
    bool by_range;
    const struct date_unit *unit; /* of a range of dates */
    struct doc_list documents;    /* of the partition */
    struct bson *inputs, *places; /* for each document: the function's argument, and the value that it is sorted by */
};

static struct window_field field_of(struct doc_context *context, struct bson stage, struct bson specification)
{
    struct bson_field function = bson_first(specification);
    struct bson window = bson_get(specification, "window"), unit = bson_get(window, "unit");
    if (strcmp(function.name, "window") == 0) bson_next(&function);
    bool by_range = bson_get(window, "range").type != BSON_MISSING;
    return (struct window_field){context,
                                 function.name,
                                 function.value,
                                 bson_get(stage, "sortBy"),
                                 bson_get(window, by_range ? "range" : "documents"),
                                 by_range,
                                 unit.type != BSON_MISSING ? date_unit_named(context, unit) : NULL};
}

static bool is_one_of(const struct window_field *field, const char *names) { return doc_name_in(field->name, names); }

static struct bson input_expression(const struct window_field *field)
{
    if (is_one_of(field, "$shift")) return bson_get(field->operand, "output");
    return is_one_of(field, RATES " $expMovingAvg") ? bson_get(field->operand, "input") : field->operand;
}

/* An infinity for "unbounded". */
static long double bound_of(const struct window_field *field, bool is_upper)
{
    struct bson bound = bson_get(field->bounds, is_upper ? "1" : "0");
    if (bound.type == BSON_MISSING || strcmp(bson_text(bound), "unbounded") == 0)
        return is_upper ? INFINITY : -INFINITY;
    return bson_number(bound);
}

/* ---- checking ---- */

static void check_window(const struct window_field *field, struct bson window)
{
    struct doc_context *context = field->context;
    int64_t whole = 0;
    if (!doc_check_fields(context, window, "window", field->by_range ? "range unit" : "documents") ||
        bson_count(window) == 0)
        return;
    bool is_valid = field->bounds.type == BSON_ARRAY && bson_count(field->bounds) == 2 && !is_one_of(field, UNWINDOWED);
    for (struct bson_field bound = bson_fields(field->bounds); bson_next(&bound);)
        is_valid &= doc_name_in(bson_text(bound.value), "unbounded current") || bson_whole(bound.value, &whole) ||
                    (field->by_range && field->unit == NULL && bson_is_number(bound.value));
    if (!is_valid || !(bound_of(field, false) <= bound_of(field, true)))
        doc_fail(context, DOC_FAILED_TO_PARSE, "%s does not take this window", field->name);
    if (field->by_range
            ? bson_count(field->order) != 1 || bson_number(bson_first(field->order).value) != 1
            : bson_count(field->order) == 0 && (isfinite(bound_of(field, false)) || isfinite(bound_of(field, true))))
        doc_fail(context, DOC_FAILED_TO_PARSE, "a bounded window needs sortBy, and a range one field that ascends");
}

static void check_function(const struct window_field *field)
{
    struct doc_context *context = field->context;
    struct bson operand = field->operand, unit = bson_get(operand, "unit");
    int64_t whole = 0;
    bool is_valid = input_expression(field).type != BSON_MISSING;
    if (is_one_of(field, CHOOSING_ACCUMULATORS)) {
        choice_check(context, field->name, operand);
        return;
    }
    if (is_one_of(field, RANKS " $count")) {
        is_valid = operand.type == BSON_DOCUMENT && bson_count(operand) == 0;
    } else if (is_one_of(field, "$shift")) {
        is_valid &= doc_check_fields(context, operand, field->name, "output by default") &&
                    bson_whole(bson_get(operand, "by"), &whole) &&
                    expression_check(context, bson_get(operand, "default"));
    } else if (is_one_of(field, "$expMovingAvg")) {
        long double alpha = bson_number(bson_get(operand, "alpha"));
        is_valid &= doc_check_fields(context, operand, field->name, "input N alpha") && bson_count(operand) == 2 &&
                    ((alpha > 0 && alpha < 1) || (bson_whole(bson_get(operand, "N"), &whole) && whole > 0));
    } else if (is_one_of(field, RATES)) {
        is_valid &= doc_check_fields(context, operand, field->name, "input unit") &&
                    (unit.type == BSON_MISSING || date_unit_named(context, unit)->months == 0) &&
                    (field->bounds.type != BSON_MISSING || is_one_of(field, "$integral"));
    } else if (!is_one_of(field, ACCUMULATORS " " COVARIANCES " $locf $linearFill")) {
        doc_unsupported(context, "window function", field->name);
    }
    if (!is_valid) doc_fail(context, DOC_FAILED_TO_PARSE, "%s does not take these arguments", field->name);
    if (is_one_of(field, RANKS " " RATES " $linearFill")
            ? bson_count(field->order) != 1
            : is_one_of(field, "$shift $expMovingAvg") && bson_count(field->order) == 0)
        doc_fail(context, DOC_FAILED_TO_PARSE, "%s needs sortBy, with one field", field->name);
    expression_check(context, input_expression(field));
}

void window_check(struct doc_context *context, struct bson operand)
{
    doc_check_fields(context, operand, "$setWindowFields", "partitionBy sortBy output");
    expression_check(context, bson_get(operand, "partitionBy"));
    sort_check(context, bson_get(operand, "sortBy"));
    doc_expect(context, bson_get(operand, "output"), BSON_DOCUMENT, "output");
    for (struct bson_field output = bson_fields(bson_get(operand, "output"));
         bson_next(&output) && doc_poll(context);) {
        struct window_field field = field_of(context, operand, output.value);
        struct bson window = bson_get(output.value, "window");
        doc_check_path(context, output.name);
        if (bson_count(output.value) != 1u + (window.type != BSON_MISSING))
            doc_fail(context, DOC_FAILED_TO_PARSE, "the output '%s' takes one function, and perhaps a window",
                     output.name);
        if (window.type != BSON_MISSING) check_window(&field, window);
        check_function(&field);
    }
}

/* ---- functions of a window ---- */

static long double place_at(const struct window_field *field, size_t position, bool as_date)
{
    struct bson place = field->places[position];
    if (as_date ? place.type != BSON_DATE : !bson_is_number(place))
        doc_fail(field->context, DOC_TYPE_MISMATCH, "%s needs to be sorted by %s, and not by a value of type %s",
                 field->name, as_date ? "dates" : "numbers", bson_type_name(place.type));
    return bson_number(place);
}

/* Moves one end of the window on, for the document at the position. The upper end is that after the last document. */
static size_t window_end(const struct window_field *field, size_t position, size_t end, bool is_upper)
{
    long double bound = bound_of(field, is_upper), count = field->documents.count;
    if (!field->by_range) return (size_t)MAX(MIN(position + bound + is_upper, count), 0);
    long double limit = place_at(field, position, field->unit != NULL);
    if (!doc_ok(field->context)) return end;
    if (field->unit != NULL && isfinite(bound))
        limit = (long double)date_add(NULL, (int64_t)limit, field->unit, (int64_t)bound);
    else limit += bound;
    while (end < field->documents.count &&
           (is_upper ? bson_number(field->places[end]) <= limit : bson_number(field->places[end]) < limit))
        end++;
    return end;
}

static double real_of(const struct window_field *field, struct bson value)
{
    if (value.type == BSON_DECIMAL) doc_unsupported(field->context, "on a decimal, the window function", field->name);
    if (!bson_is_number(value) && value.type != BSON_DATE) doc_expect(field->context, value, BSON_DOUBLE, field->name);
    return bson_double(value);
}

static struct bson rate(const struct window_field *field, size_t first, size_t end)
{
    struct bson name = bson_get(field->operand, "unit");
    const struct date_unit *unit = name.type != BSON_MISSING ? date_unit_named(field->context, name) : NULL;
    double per = unit != NULL ? unit->ms + unit->days * 86400000.0 : 1, area = 0;
    if (first == end) return BSON_NULL_VALUE;
    if (is_one_of(field, "$derivative")) {
        double span = (double)(place_at(field, end - 1, unit != NULL) - place_at(field, first, unit != NULL)) / per;
        double rise = real_of(field, field->inputs[end - 1]) - real_of(field, field->inputs[first]);
        return span != 0 ? doc_double(field->context, rise / span) : BSON_NULL_VALUE;
    }
    for (size_t i = first + 1; i < end && doc_poll_at(field->context, i); i++)
        area += (double)(place_at(field, i, unit != NULL) - place_at(field, i - 1, unit != NULL)) *
                (real_of(field, field->inputs[i]) + real_of(field, field->inputs[i - 1])) / 2;
    return end - first == 1 ? doc_integer(field->context, 0) : doc_double(field->context, area / per);
}

static struct bson covariance(const struct window_field *field, size_t first, size_t end)
{
    double count = 0, mean_x = 0, mean_y = 0, products = 0;
    for (size_t i = first; i < end && doc_poll_at(field->context, i); i++) {
        struct bson x = bson_get(field->inputs[i], "0"), y = bson_get(field->inputs[i], "1");
        if (!bson_is_number(x) || !bson_is_number(y)) continue;
        double difference = real_of(field, x) - mean_x;
        mean_x += difference / ++count;
        mean_y += (real_of(field, y) - mean_y) / count;
        products += difference * (bson_double(y) - mean_y);
    }
    count -= is_one_of(field, "$covarianceSamp");
    return count > 0 ? doc_double(field->context, products / count) : BSON_NULL_VALUE;
}

/* What the window before gave, so that one that only grows costs no more than its new documents. */
struct progress {
    size_t first, end;
    struct bson result;
    struct running_sum sum;
};

static struct bson over_window(const struct window_field *field, size_t first, size_t end, struct progress *last)
{
    struct doc_context *context = field->context;
    if (is_one_of(field, RATES)) return rate(field, first, end);
    if (is_one_of(field, COVARIANCES)) return covariance(field, first, end);
    if (is_one_of(field, "$count")) return doc_integer(context, (int64_t)(end - first));
    if (is_one_of(field, "$first $last"))
        return first < end ? bson_or_null(field->inputs[field->name[1] == 'f' ? first : end - 1]) : BSON_NULL_VALUE;
    bool has_grown = first == last->first && is_one_of(field, "$sum $avg $min $max");
    size_t from = has_grown ? last->end : first;
    if (is_one_of(field, "$sum $avg")) {
        if (!has_grown) last->sum = (struct running_sum){0};
        for (size_t i = from; i < end && doc_poll_at(context, i); i++)
            running_sum_add(context, &last->sum, field->inputs[i]);
        return running_sum_result(context, &last->sum, field->name[1] == 'a');
    }
    struct doc_list values = {0};
    if (has_grown) doc_list_add(context, &values, last->result);
    for (size_t i = from; i < end && doc_poll_at(context, i); i++) doc_list_add(context, &values, field->inputs[i]);
    return expression_accumulate(context, field->name, values);
}

static void compute_windows(const struct window_field *field, struct bson *results)
{
    struct doc_context *context = field->context;
    struct progress last = {0};
    struct buf held = {0};
    for (size_t i = 0; i < field->documents.count && doc_poll(context); i++) {
        size_t first = window_end(field, i, last.first, false), end = window_end(field, i, last.end, true);
        end = MAX(end, first);
        if (i == 0 || first != last.first || end != last.end) {
            struct arena_mark mark = arena_mark(&context->arena);
            struct bson result = over_window(field, first, end, &last);
            buf_clear(&held);
            buf_put_bytes(&held, result.data);
            arena_release(&context->arena, mark);
            last = (struct progress){first, end, doc_copy(context, (struct bson){result.type, buf_view(&held)}),
                                     last.sum};
        }
        results[i] = last.result;
    }
    buf_deinit(&held);
}

/* ---- functions of a position ---- */

static void compute_ranks(const struct window_field *field, struct bson *results)
{
    struct doc_context *context = field->context;
    struct bytes last = {0};
    int64_t rank = 0;
    for (size_t i = 0; i < field->documents.count && doc_poll(context); i++) {
        struct bytes key = field->documents.entries[i].key;
        if (i == 0 || is_one_of(field, "$documentNumber") || !bytes_equal(key, last))
            rank = is_one_of(field, "$denseRank") ? rank + 1 : (int64_t)i + 1;
        results[i] = doc_integer(context, rank);
        last = key;
    }
}

static void fill_linearly(const struct window_field *field, struct bson *results)
{
    for (size_t i = 0, known = SIZE_MAX; i < field->documents.count && doc_poll(field->context); i++) {
        results[i] = bson_or_null(field->inputs[i]);
        if (bson_is_nullish(results[i])) continue;
        bool as_date = field->places[i].type == BSON_DATE;
        for (size_t gap = known + 1; known != SIZE_MAX && gap < i && doc_poll_at(field->context, gap); gap++) {
            double start = real_of(field, results[known]);
            double slope = (real_of(field, results[i]) - start) /
                           (double)(place_at(field, i, as_date) - place_at(field, known, as_date));
            results[gap] = doc_double(field->context, start + slope * (double)(place_at(field, gap, as_date) -
                                                                               place_at(field, known, as_date)));
        }
        known = i;
    }
}

static void compute_in_order(const struct window_field *field, struct bson *results)
{
    struct doc_context *context = field->context;
    struct bson periods = bson_get(field->operand, "N"), last = BSON_NULL_VALUE;
    double alpha = periods.type != BSON_MISSING ? 2 / (bson_double(periods) + 1)
                                                : bson_double(bson_get(field->operand, "alpha"));
    for (size_t i = 0; i < field->documents.count && doc_poll(context); i++) {
        struct bson input = field->inputs[i];
        if (is_one_of(field, "$shift")) {
            long double from = i + bson_number(bson_get(field->operand, "by"));
            last = from >= 0 && from < field->documents.count
                       ? field->inputs[(size_t)from]
                       : expression_run(context, bson_get(field->operand, "default"), BSON_EMPTY, NULL);
        } else if (is_one_of(field, "$locf")) {
            if (!bson_is_nullish(input)) last = input;
        } else if (bson_is_number(input)) {
            double number = real_of(field, input);
            last = doc_double(context,
                              last.type == BSON_NULL ? number : alpha * number + (1 - alpha) * bson_double(last));
        }
        results[i] = is_one_of(field, "$expMovingAvg") && !bson_is_number(input) ? BSON_NULL_VALUE : bson_or_null(last);
    }
}

/* ---- partitions ---- */

static struct bson *compute(struct window_field *field)
{
    struct doc_context *context = field->context;
    size_t count = field->documents.count;
    struct bson *results = ARENA_ARRAY(&context->arena, struct bson, count);
    field->inputs = ARENA_ARRAY(&context->arena, struct bson, count);
    field->places = ARENA_ARRAY(&context->arena, struct bson, count);
    for (size_t i = 0; i < count && doc_poll(context); i++) {
        struct bson document = field->documents.entries[i].value;
        field->inputs[i] = is_one_of(field, CHOOSING_ACCUMULATORS)
                               ? choice_entry(context, field->name, field->operand, document)
                               : expression_run(context, input_expression(field), document, NULL);
        field->places[i] = doc_path_get(document, bson_first(field->order).name);
    }
    if (is_one_of(field, RANKS)) compute_ranks(field, results);
    else if (is_one_of(field, "$linearFill")) fill_linearly(field, results);
    else if (is_one_of(field, UNWINDOWED)) compute_in_order(field, results);
    else compute_windows(field, results);
    return results;
}

static struct bytes partition_key(struct doc_context *context, struct bson operand, struct bson document)
{
    struct bson partition = bson_or_null(expression_run(context, bson_get(operand, "partitionBy"), document, NULL));
    if (partition.type == BSON_ARRAY) doc_fail(context, DOC_TYPE_MISMATCH, "partitionBy must not give an array");
    return doc_key(context, partition);
}

struct bytes window_key(struct doc_context *context, struct bson operand, struct bson document)
{
    struct bytes partition = partition_key(context, operand, document);
    return doc_join(context, partition, sort_key(context, bson_get(operand, "sortBy"), document));
}

/* As $set does, an output reaches into each element of an array on its path. */
static struct bson set_output(struct doc_context *context, struct bson root, const char *path, struct bson value)
{
    if (path == NULL || !doc_poll(context)) return value;
    if (root.type != BSON_ARRAY) {
        const char *name = arena_string(&context->arena, doc_path_head(path));
        struct bson old = root.type == BSON_DOCUMENT ? bson_get(root, name) : BSON_NONE;
        return stage_set_field(context, root, name, set_output(context, old, doc_path_tail(path), value));
    }
    struct doc_builder elements = doc_begin(context, BSON_ARRAY);
    for (struct bson_field element = bson_fields(root); bson_next(&element);)
        doc_put(&elements, "", set_output(context, element.value, path, value));
    return doc_end(&elements);
}

static bool give_partition(struct doc_context *context, struct bson operand, struct doc_list documents,
                           bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    struct bson outputs = bson_get(operand, "output");
    struct bson **columns = ARENA_ARRAY(&context->arena, struct bson *, bson_count(outputs)), **column = columns;
    for (struct bson_field output = bson_fields(outputs); bson_next(&output) && doc_poll(context);) {
        struct window_field field = field_of(context, operand, output.value);
        field.documents = documents;
        *column++ = compute(&field);
    }
    bool going = true;
    for (size_t i = 0; i < documents.count && going && doc_poll(context); i++) {
        struct arena_mark mark = arena_mark(&context->arena);
        struct bson document = documents.entries[i].value;
        column = columns;
        for (struct bson_field output = bson_fields(outputs); bson_next(&output) && doc_ok(context);)
            document = set_output(context, document, output.name, (*column++)[i]);
        going = visit(ctx, document);
        arena_release(&context->arena, mark);
    }
    return going;
}

void window_drain(struct doc_context *context, struct bson operand, struct spool *input,
                  bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    struct spool_entry entry;
    for (bool going = true; going && spool_peek(context, input, &entry);) {
        struct arena_mark mark = arena_mark(&context->arena);
        struct bytes partition = partition_key(context, operand, (struct bson){BSON_DOCUMENT, entry.value});
        struct doc_list documents = {0};
        do {
            doc_list_add(context, &documents, doc_copy(context, (struct bson){BSON_DOCUMENT, entry.value}))->key =
                doc_join(context, entry.key, BYTES_LIT(""));
            spool_pass(input);
        } while (doc_poll(context) && spool_peek(context, input, &entry) && entry.key.n >= partition.n &&
                 bytes_equal(bytes_of(entry.key.p, partition.n), partition));
        going = give_partition(context, operand, documents, visit, ctx);
        arena_release(&context->arena, mark);
    }
    spool_free(input);
}
