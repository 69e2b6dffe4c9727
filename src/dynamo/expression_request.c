/* expression_request.c - takes conditions, projections and updates from a request: from its expressions, or from the
 * older parameters (Expected, KeyConditions, AttributeUpdates and so on), which this file turns into the same trees.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/status.h"
#include "dynamo/expression.h"

enum { OLDER_ENTRIES_MAX = 4096 }; /* of one parameter, and of one list of values; an expression has no room for more */

/* ---- placeholders ---- */

static bool read_placeholders(struct expression_reader *reader, const char *parameter, struct placeholders *out)
{
    struct sql_error *err = reader->context->error;
    if (!parameter_node(reader->request, parameter, JSON_KIND_OBJECT, &out->object, err)) return false;
    if (out->object.p == NULL) return true;
    size_t count = jsonb_count(out->object);
    if (count == 0) return dynamo_invalid(err, "%s must not be empty", parameter);
    if (count > OLDER_ENTRIES_MAX)
        return dynamo_invalid(err, "%s has more entries than expressions can use", parameter);
    out->used = ARENA_ARRAY(reader->context->arena, bool, count);
    return true;
}

bool expression_reader_init(struct expression_reader *reader, struct sql_context *context, struct bytes request)
{
    *reader = (struct expression_reader){.context = context, .request = request};
    if (!read_placeholders(reader, "ExpressionAttributeNames", &reader->names) ||
        !read_placeholders(reader, "ExpressionAttributeValues", &reader->values))
        return false;
    reader->read_values = ARENA_ARRAY(context->arena, struct attribute, json_count_or_zero(reader->values.object));
    return true;
}

static bool check_used(const struct placeholders *placeholders, const char *parameter, struct sql_error *err)
{
    for (size_t i = 0; i < json_count_or_zero(placeholders->object); i++)
        if (!placeholders->used[i])
            return dynamo_invalid(err, "Value provided in %s unused in expressions: keys: {%.*s}", parameter,
                                  SHOWN(jsonb_key_at(placeholders->object, i)));
    return true;
}

static bool check_unmixed(const struct expression_reader *reader)
{
    if (reader->expression_seen == NULL || reader->older_seen == NULL) return true;
    return dynamo_invalid(reader->context->error,
                          "Can not use both expression and non-expression parameters in the same request: %s and %s",
                          reader->older_seen, reader->expression_seen);
}

bool expression_reader_finish(const struct expression_reader *reader)
{
    struct sql_error *err = reader->context->error;
    if (!reader->older_condition_seen && parameter_is_given(reader->request, "ConditionalOperator"))
        return dynamo_invalid(err, "ConditionalOperator can only be used with Expected, QueryFilter or ScanFilter");
    return check_used(&reader->names, "ExpressionAttributeNames", err) &&
           check_used(&reader->values, "ExpressionAttributeValues", err);
}

/* Finds the two parameters that can say one thing. */
static bool find_forms(struct expression_reader *reader, const char *expression, const char *older,
                       enum json_kind older_kind, struct bytes *out_text, struct bytes *out_older)
{
    struct sql_error *err = reader->context->error;
    *out_text = *out_older = (struct bytes){0};
    if (!parameter_text(reader->request, expression, out_text, err) ||
        !parameter_node(reader->request, older, older_kind, out_older, err))
        return false;
    if (out_text->p != NULL) reader->expression_seen = expression;
    /* DynamoDB lets KeyConditions stand beside other expressions. */
    if (out_older->p != NULL && (out_text->p != NULL || strcmp(older, "KeyConditions") != 0))
        reader->older_seen = older;
    if (json_count_or_zero(*out_older) > OLDER_ENTRIES_MAX)
        return dynamo_invalid(err, "%s can have at most %d entries", older, OLDER_ENTRIES_MAX);
    return check_unmixed(reader);
}

static bool path_of_name(struct sql_context *context, struct bytes name, struct item_path *out)
{
    *out = (struct item_path){ARENA_NEW(context->arena, struct path_step), 1};
    out->steps[0].name = name;
    return attribute_check_name(name, context->error);
}

/* ---- conditions ---- */

static const struct comparison {
    const char *name;
    enum term_kind kind;
    unsigned values_min, values_max;
    bool scalars_only;
} comparisons[] = {
    {"EQ", TERM_EQUAL, 1, 1, false},
    {"NE", TERM_NOT_EQUAL, 1, 1, false},
    {"LT", TERM_LESS, 1, 1, true},
    {"LE", TERM_LESS_OR_EQUAL, 1, 1, true},
    {"GT", TERM_GREATER, 1, 1, true},
    {"GE", TERM_GREATER_OR_EQUAL, 1, 1, true},
    {"BETWEEN", TERM_BETWEEN, 2, 2, true},
    {"BEGINS_WITH", TERM_BEGINS_WITH, 1, 1, true},
    {"IN", TERM_IN, 1, OLDER_ENTRIES_MAX, true},
    {"CONTAINS", TERM_CONTAINS, 1, 1, true},
    {"NOT_CONTAINS", TERM_NOT_CONTAINS, 1, 1, true},
    {"NOT_NULL", TERM_EXISTS, 0, 0, false},
    {"NULL", TERM_NOT_EXISTS, 0, 0, false},
};

static bool add_value(struct sql_context *context, struct bytes node, struct item_term *term)
{
    struct item_term value = {.kind = TERM_VALUE};
    if (!attribute_read(context, node, &value.value)) return false;
    expression_add_argument(context->arena, term, &value);
    return true;
}

/* `term` has the attribute's path as its one argument. */
static bool read_comparison(struct sql_context *context, struct bytes entry, struct item_term *term)
{
    struct sql_error *err = context->error;
    struct bytes name = {0}, list = {0}, single = {0};
    if (!parameter_require(entry, "ComparisonOperator", err) ||
        !parameter_text(entry, "ComparisonOperator", &name, err) ||
        !parameter_node(entry, "AttributeValueList", JSON_KIND_ARRAY, &list, err) ||
        !parameter_node(entry, "Value", JSON_KIND_OBJECT, &single, err))
        return false;
    if (parameter_is_given(entry, "Exists") || (single.p != NULL && list.p != NULL))
        return dynamo_invalid(err,
                              INVALID_VALUES "Value and Exists can't be used with ComparisonOperator and its list");
    const struct comparison *comparison = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(comparisons); i++)
        if (text_is(name, comparisons[i].name)) comparison = &comparisons[i];
    if (comparison == NULL) return dynamo_invalid(err, "The ComparisonOperator %.*s does not exist", SHOWN(name));
    size_t count = single.p != NULL ? 1 : json_count_or_zero(list);
    if (count < comparison->values_min || count > comparison->values_max)
        return dynamo_invalid(err, INVALID_VALUES "Invalid number of argument(s) for the %s ComparisonOperator",
                              comparison->name);
    term->kind = comparison->kind;
    for (size_t i = 0; i < count; i++) {
        if (!add_value(context, single.p != NULL ? single : jsonb_at(list, i), term)) return false;
        const struct attribute *value = &term->arguments[i + 1].value;
        if ((comparison->scalars_only && !attribute_is_scalar(value)) || value->type != term->arguments[1].value.type)
            return dynamo_invalid(err, INVALID_VALUES "ComparisonOperator %s is not valid for a value of type %s here",
                                  comparison->name, attribute_type_names[value->type]);
    }
    return expression_check_constants(term, name, err);
}

static bool read_expectation(struct sql_context *context, struct bytes entry, struct item_term *term)
{
    struct bytes value = {0};
    bool exists = true;
    if (parameter_is_given(entry, "ComparisonOperator") || parameter_is_given(entry, "AttributeValueList"))
        return read_comparison(context, entry, term);
    if (!parameter_flag(entry, "Exists", &exists, context->error) ||
        !parameter_node(entry, "Value", JSON_KIND_OBJECT, &value, context->error))
        return false;
    if (exists != (value.p != NULL))
        return dynamo_invalid(context->error,
                              INVALID_VALUES "Value must be given unless Exists is false, and not then");
    term->kind = exists ? TERM_EQUAL : TERM_NOT_EXISTS;
    return !exists || add_value(context, value, term);
}

static bool read_older_condition(struct expression_reader *reader, enum condition_role role, struct bytes entries,
                                 struct item_term *out)
{
    static const char *const operators[] = {"AND", "OR", NULL};
    struct sql_context *context = reader->context;
    bool expected = role == CONDITION_OF_WRITE;
    int joined_by = 0;
    if (role != CONDITION_OF_KEY) {
        reader->older_condition_seen = true;
        if (!parameter_choice(reader->request, "ConditionalOperator", operators, &joined_by, context->error))
            return false;
    }
    *out = (struct item_term){.kind = joined_by == 0 ? TERM_AND : TERM_OR};
    for (size_t i = 0; i < jsonb_count(entries); i++) {
        struct bytes entry = jsonb_at(entries, i);
        struct item_term path = {.kind = TERM_PATH}, term = {0};
        if (!path_of_name(context, jsonb_key_at(entries, i), &path.path) ||
            !parameters_check(entry,
                              expected ? "ComparisonOperator AttributeValueList Value Exists"
                                       : "ComparisonOperator AttributeValueList",
                              context->error))
            return false;
        expression_add_argument(context->arena, &term, &path);
        if (!(expected ? read_expectation : read_comparison)(context, entry, &term)) return false;
        expression_add_argument(context->arena, out, &term);
    }
    return true;
}

bool expression_read_condition(struct expression_reader *reader, enum condition_role role, const struct item_term **out)
{
    static const struct {
        const char *expression, *older;
    } parameters[] = {[CONDITION_OF_WRITE] = {"ConditionExpression", "Expected"},
                      [CONDITION_OF_KEY] = {"KeyConditionExpression", "KeyConditions"},
                      [CONDITION_OF_QUERY] = {"FilterExpression", "QueryFilter"},
                      [CONDITION_OF_SCAN] = {"FilterExpression", "ScanFilter"}};
    struct bytes text, older;
    *out = NULL;
    if (!find_forms(reader, parameters[role].expression, parameters[role].older, JSON_KIND_OBJECT, &text, &older))
        return false;
    if (text.p == NULL && json_count_or_zero(older) == 0) return true;
    struct item_term *condition = ARENA_NEW(reader->context->arena, struct item_term);
    *out = condition;
    return text.p != NULL ? expression_parse_condition(reader, parameters[role].expression, text, condition)
                          : read_older_condition(reader, role, older, condition);
}

/* ---- projections and updates ---- */

/* Names come before positions, so that paths which clash end up side by side. */
static int compare_steps(const struct path_step *a, const struct path_step *b)
{
    if ((a->name.p == NULL) != (b->name.p == NULL)) return a->name.p == NULL ? 1 : -1;
    if (a->name.p != NULL) return attribute_compare_names(a->name, b->name);
    return (a->position > b->position) - (a->position < b->position);
}

static size_t common_steps(const struct item_path *a, const struct item_path *b)
{
    size_t count = 0;
    while (count < a->count && count < b->count && compare_steps(&a->steps[count], &b->steps[count]) == 0) count++;
    return count;
}

static int compare_actions(const void *left, const void *right)
{
    const struct item_path *a = &((const struct item_action *)left)->path,
                           *b = &((const struct item_action *)right)->path;
    size_t common = common_steps(a, b);
    if (common == a->count || common == b->count) return (a->count > b->count) - (a->count < b->count);
    return compare_steps(&a->steps[common], &b->steps[common]);
}

bool expression_sort_actions(struct item_actions *actions, const char *parameter, struct sql_error *err)
{
    if (actions->count > 1) qsort(actions->list, actions->count, sizeof *actions->list, compare_actions);
    for (size_t i = 1; i < actions->count; i++) {
        const struct item_path *a = &actions->list[i - 1].path, *b = &actions->list[i].path;
        size_t common = common_steps(a, b);
        if (common == a->count)
            return dynamo_invalid(err, "Invalid %s: %s document paths overlap with each other, under %.*s", parameter,
                                  common == b->count ? "Duplicate" : "Two", SHOWN(a->steps[0].name));
        if ((a->steps[common].name.p == NULL) != (b->steps[common].name.p == NULL))
            return dynamo_invalid(err, "Invalid %s: Two document paths conflict with each other, under %.*s", parameter,
                                  SHOWN(a->steps[0].name));
    }
    return true;
}

bool expression_read_projection(struct expression_reader *reader, struct item_actions *out)
{
    struct sql_context *context = reader->context;
    struct bytes text, names;
    *out = (struct item_actions){0};
    if (!find_forms(reader, "ProjectionExpression", "AttributesToGet", JSON_KIND_ARRAY, &text, &names)) return false;
    if (text.p != NULL)
        return expression_parse_projection(reader, text, out) &&
               expression_sort_actions(out, "ProjectionExpression", context->error);
    if (names.p == NULL) return true;
    if (jsonb_count(names) == 0) return dynamo_invalid(context->error, "AttributesToGet must not be empty");
    for (size_t i = 0; i < jsonb_count(names); i++) {
        struct bytes name = jsonb_at(names, i);
        if (!json_expect(name, JSON_KIND_STRING, BYTES_LIT("An element of AttributesToGet"), context->error) ||
            !path_of_name(context, jsonb_string(name), &expression_add_action(context->arena, out, ACTION_KEEP)->path))
            return false;
    }
    return expression_sort_actions(out, "AttributesToGet", context->error);
}

static bool read_attribute_update(struct sql_context *context, struct bytes entry, struct item_action *action)
{
    static const char *const words[] = {"PUT", "ADD", "DELETE", NULL};
    static const enum action_kind kinds[] = {ACTION_SET, ACTION_ADD, ACTION_DELETE};
    struct sql_error *err = context->error;
    struct attribute *value = &action->operand.value;
    struct bytes node = {0};
    int word = 0;
    if (!parameters_check(entry, "Action Value", err) || !parameter_choice(entry, "Action", words, &word, err) ||
        !parameter_node(entry, "Value", JSON_KIND_OBJECT, &node, err))
        return false;
    action->kind = node.p == NULL ? ACTION_REMOVE : kinds[word];
    action->operand.kind = TERM_VALUE;
    if (node.p == NULL)
        return kinds[word] == ACTION_DELETE ||
               dynamo_invalid(err, INVALID_VALUES "Only DELETE may come without a Value");
    if (!attribute_read(context, node, value)) return false;
    bool addable = action->kind == ACTION_ADD && (value->type == ATTRIBUTE_NUMBER || value->type == ATTRIBUTE_LIST);
    return action->kind == ACTION_SET || attribute_is_set(value) || addable ||
           dynamo_invalid(err, INVALID_VALUES "The action %s is not supported for the type %s", words[word],
                          attribute_type_names[value->type]);
}

bool expression_read_update(struct expression_reader *reader, struct item_actions *out)
{
    struct sql_context *context = reader->context;
    struct bytes text, entries;
    *out = (struct item_actions){0};
    if (!find_forms(reader, "UpdateExpression", "AttributeUpdates", JSON_KIND_OBJECT, &text, &entries)) return false;
    if (text.p != NULL)
        return expression_parse_update(reader, text, out) &&
               expression_sort_actions(out, "UpdateExpression", context->error);

    for (size_t i = 0; i < json_count_or_zero(entries); i++) { /* jsonb has sorted them */
        struct item_action *action = expression_add_action(context->arena, out, ACTION_SET);
        if (!path_of_name(context, jsonb_key_at(entries, i), &action->path) ||
            !read_attribute_update(context, jsonb_at(entries, i), action))
            return false;
    }
    return true;
}
