/* dynamo_fuzz.c - any request is read or refused, and what is read can be evaluated, stored and read again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "dynamo/partiql.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trips(struct sql_context *context, const struct attribute *item)
{
    struct attribute again;
    struct value stored, parsed;
    struct buf text = {0};
    item_print(item, &text);
    bool ok = item_to_jsonb(context, item, &stored) && jsonb_parse(context, buf_view(&text), &parsed) &&
              item_read(context, value_view(stored), &again);
    ASSERT(ok);
    ASSERT(jsonb_compare(value_view(stored), value_view(parsed)) == 0);
    ASSERT(attribute_equal(item, &again));
    buf_deinit(&text);
}

static void try_expressions(struct sql_context *context, struct bytes request)
{
    struct expression_reader reader;
    struct attribute item, untouched, result;
    struct item_actions actions;
    struct bytes node = {0};
    if (!parameter_node(request, "Item", JSON_KIND_OBJECT, &node, context->error) || node.p == NULL ||
        !item_read(context, node, &item) || !item_read(context, node, &untouched) ||
        !expression_reader_init(&reader, context, request))
        return;
    check_round_trips(context, &item);
    for (enum condition_role role = CONDITION_OF_WRITE; role <= CONDITION_OF_SCAN; role++) {
        const struct item_term *condition;
        if (!expression_read_condition(&reader, role, &condition) || condition == NULL) continue;
        condition_holds(condition, &item);
        condition_holds(condition, NULL);
    }
    if (expression_read_projection(&reader, &actions)) {
        result = item_project(context->arena, &actions, &item);
        check_round_trips(context, &result);
    }
    if (expression_read_update(&reader, &actions) && item_update(context, &actions, &item, &result))
        check_round_trips(context, &result);
    expression_reader_finish(&reader);
    ASSERT(attribute_equal(&item, &untouched));
}

/* An item that meets the condition lies in exactly one span of the plan. */
static void check_plan(struct sql_context *context, const struct partiql *select, const struct dynamo_index *index,
                       const struct attribute *item)
{
    struct partiql_plan plan;
    size_t holding = 0;
    if (!partiql_plan(context, select, index, &plan) || plan.scans) return;
    for (size_t i = 0; i < plan.count; i++)
        holding += partiql_compare_span(&plan, &plan.spans[i], attribute_member(item, index->keys[0].name),
                                        attribute_member(item, index->keys[1].name)) == 0;
    ASSERT(holding == 1 || (holding == 0 && !condition_holds(select->where, item)));
}

static void try_statement(struct sql_context *context, struct bytes request)
{
    const struct dynamo_index index = {.keys = {{BYTES_LIT("p"), ATTRIBUTE_STRING}, {BYTES_LIT("r"), ATTRIBUTE_NUMBER}},
                                       .key_count = 2};
    struct partiql statement;
    struct attribute item, result;
    struct value sample;
    if (!partiql_read(context, request, &statement)) return;
    bool ok = jsonb_parse(context,
                          BYTES_LIT("{\"p\":{\"S\":\"a\"},\"r\":{\"N\":\"2\"},\"s\":{\"SS\":[\"x\"]},"
                                    "\"m\":{\"M\":{\"l\":{\"L\":[{\"NULL\":true}]}}}}"),
                          &sample) &&
              item_read(context, value_view(sample), &item);
    ASSERT(ok);
    if (statement.verb == PARTIQL_INSERT) check_round_trips(context, &statement.item);
    if (statement.where != NULL) condition_holds(statement.where, &item);
    if (item_update(context, &statement.update, &item, &result)) check_round_trips(context, &result);
    result = partiql_project(context->arena, &statement, &item);
    check_round_trips(context, &result);
    partiql_key(context, &statement, &index, &result);
    check_plan(context, &statement, &index, &item);
}

static void try_definition(struct sql_context *context, struct bytes request)
{
    struct dynamo_table table, again;
    struct buf sql = {0};
    if (!definition_read(context, request, &table) || !definition_update(context, request, &table)) return;
    const char *stored = definition_stored_text(context->arena, &table);
    bool ok = definition_read_stored(context, bytes_str(stored), &again);
    ASSERT(ok);
    ASSERT(again.index_count == table.index_count && again.tag_count == table.tag_count);
    definition_put_create_table(context->arena, &table, &sql);
    buf_deinit(&sql);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct sql_error err;
    struct sql_context context = {.arena = &arena, .error = &err};
    struct bytes text = bytes_of(data, size);
    struct value request;
    if (size > 0 && sql_check_utf8(text, &err) && jsonb_parse(&context, text, &request) &&
        jsonb_kind(value_view(request)) == JSON_KIND_OBJECT) {
        try_expressions(&context, value_view(request));
        try_definition(&context, value_view(request));
        try_statement(&context, value_view(request));
    }
    arena_deinit(&arena);
    return 0;
}
