/* dynamo_get.c - reads items by their keys: GetItem, BatchGetItem and TransactGetItems.
 * SPDX-License-Identifier: Apache-2.0 */
#include "dynamo/dynamo_internal.h"

typedef struct item_address *address_pointer;

struct item_get {
    struct item_address address;
    struct item_actions projection;
    uint64_t price; /* in half units of capacity, for each READ_UNIT_BYTES */
};

/* Reads all but the key. */
static bool read_options(struct dynamo_request *request, struct bytes object, struct item_get *out)
{
    struct expression_reader reader;
    bool consistent = false;
    if (!parameter_flag(object, "ConsistentRead", &consistent, request->err)) return false;
    out->price = consistent ? PRICE_CONSISTENT : PRICE_EVENTUAL;
    return expression_reader_init(&reader, &request->context, object) &&
           expression_read_projection(&reader, &out->projection) && expression_reader_finish(&reader);
}

static bool read_get(struct dynamo_request *request, struct bytes object, struct item_get *out)
{
    const struct dynamo_table *table;
    struct bytes key = {0};
    return read_options(request, object, out) && parameter_node(object, "Key", JSON_KIND_OBJECT, &key, request->err) &&
           dynamo_open_named_table(request, object, MAY_READ, &table) &&
           dynamo_address_of_key(request, table, key, &out->address);
}

/* Answers nothing if there is no such item. */
static bool answer_item(struct dynamo_request *request, const struct item_get *get, const char *key)
{
    const struct dynamo_table *table = get->address.table;
    const struct table_row *row = &get->address.row;
    if (row->values == NULL) {
        dynamo_charge(request, table, &table->primary, get->price);
        return true;
    }
    struct arena_mark mark = arena_mark(&request->arena);
    struct attribute item;
    if (!dynamo_item_of_row(request, table, row, &item)) return false;
    size_t size = request->capacity_report != CAPACITY_NONE ? item_size(&item) : 0;
    if (get->projection.count > 0) item = item_project(&request->arena, &get->projection, &item);
    item_print(&item, dynamo_answer_value(request, key));
    arena_release(&request->arena, mark);
    dynamo_charge(request, table, &table->primary, get->price * capacity_units(size, READ_UNIT_BYTES));
    return true;
}

static bool fetch_all(struct dynamo_request *request, struct item_get *gets, size_t count)
{
    address_pointer addresses[BATCH_ITEMS_MAX];
    for (size_t i = 0; i < count; i++) addresses[i] = &gets[i].address;
    return dynamo_fetch(request, addresses, count, false);
}

bool dynamo_get_item(struct dynamo_request *request)
{
    struct item_get get;
    if (!read_get(request, request->parameters, &get)) return false;
    embedded_set_reads(request->txn, get.price == PRICE_EVENTUAL ? EMBEDDED_EVENTUAL : EMBEDDED_LATEST);
    return fetch_all(request, &get, 1) && answer_item(request, &get, "Item");
}

/* ---- batches ---- */

struct batch {
    struct bytes tables; /* RequestItems */
    struct item_get gets[BATCH_ITEMS_MAX];
    size_t count;
    size_t ends[BATCH_ITEMS_MAX]; /* for each table, where its gets end */
    bool consistent;
};

static bool read_table_keys(struct dynamo_request *request, struct bytes name, struct bytes object, struct batch *batch)
{
    const struct dynamo_table *table;
    struct item_get options;
    struct bytes keys = {0};
    if (!parameters_check(object, "Keys ConsistentRead ProjectionExpression ExpressionAttributeNames AttributesToGet",
                          request->err) ||
        !read_options(request, object, &options) ||
        !parameter_node(object, "Keys", JSON_KIND_ARRAY, &keys, request->err))
        return false;
    if (json_count_or_zero(keys) == 0 || batch->count + jsonb_count(keys) > BATCH_ITEMS_MAX)
        return dynamo_invalid(request->err, "BatchGetItem takes some Keys for each table, and at most %d in all",
                              BATCH_ITEMS_MAX);
    if (!dynamo_open_table(request, name, MAY_READ, &table)) return false;
    batch->consistent |= options.price == PRICE_CONSISTENT;
    for (size_t i = 0; i < jsonb_count(keys); i++) {
        if (!dynamo_address_of_key(request, table, jsonb_at(keys, i), &options.address)) return false;
        batch->gets[batch->count++] = options;
    }
    return true;
}

/* Repeats what the request says of a table, with the keys from `first` up to `end`. */
static bool answer_unprocessed(struct dynamo_request *request, const struct batch *batch, size_t table, size_t first,
                               size_t end)
{
    struct bytes object = jsonb_at(batch->tables, table);
    json_begin_object(&request->answer, arena_string(&request->arena, jsonb_key_at(batch->tables, table)));
    for (size_t i = 0; i < jsonb_count(object); i++) {
        const char *key = arena_string(&request->arena, jsonb_key_at(object, i));
        if (strcmp(key, "Keys") != 0 &&
            !jsonb_format(&request->context, jsonb_at(object, i), dynamo_answer_value(request, key)))
            return false;
    }
    json_begin_array(&request->answer, "Keys");
    for (size_t i = first; i < end; i++) item_print(&batch->gets[i].address.key, dynamo_answer_value(request, NULL));
    json_end_array(&request->answer);
    json_end_object(&request->answer);
    return true;
}

static bool answer_batch(struct dynamo_request *request, const struct batch *batch)
{
    struct json *out = &request->answer;
    size_t next = 0;
    json_begin_object(out, "Responses");
    for (size_t table = 0; table < jsonb_count(batch->tables); table++) {
        json_begin_array(out, arena_string(&request->arena, jsonb_key_at(batch->tables, table)));
        for (; next < batch->ends[table] && request->body.n < MESSAGE_BYTES_MAX - ITEM_BYTES_MAX; next++)
            if (!answer_item(request, &batch->gets[next], NULL) || !sql_txn_poll(request->txn, request->err))
                return false;
        json_end_array(out);
    }
    json_end_object(out);
    json_begin_object(out, "UnprocessedKeys");
    for (size_t table = 0; table < jsonb_count(batch->tables); table++) {
        if (next < batch->ends[table] && !answer_unprocessed(request, batch, table, next, batch->ends[table]))
            return false;
        next = MAX(next, batch->ends[table]);
    }
    json_end_object(out);
    return true;
}

bool dynamo_batch_get(struct dynamo_request *request)
{
    struct batch *batch = ARENA_NEW(&request->arena, struct batch);
    if (!parameter_node(request->parameters, "RequestItems", JSON_KIND_OBJECT, &batch->tables, request->err))
        return false;
    if (json_count_or_zero(batch->tables) == 0) return dynamo_invalid(request->err, "RequestItems must not be empty");
    for (size_t i = 0; i < jsonb_count(batch->tables); i++) {
        if (!read_table_keys(request, jsonb_key_at(batch->tables, i), jsonb_at(batch->tables, i), batch)) return false;
        batch->ends[i] = batch->count;
    }
    embedded_set_reads(request->txn, batch->consistent ? EMBEDDED_LATEST : EMBEDDED_EVENTUAL);
    return fetch_all(request, batch->gets, batch->count) && answer_batch(request, batch);
}

/* ---- transactions ---- */

bool dynamo_read_transact_items(struct dynamo_request *request, const char *verbs, struct bytes *out)
{
    *out = (struct bytes){0};
    if (!parameter_node(request->parameters, "TransactItems", JSON_KIND_ARRAY, out, request->err)) return false;
    if (json_count_or_zero(*out) == 0 || jsonb_count(*out) > BATCH_ITEMS_MAX)
        return dynamo_invalid(request->err, "TransactItems must have a length of 1 to %d", BATCH_ITEMS_MAX);
    for (size_t i = 0; i < jsonb_count(*out); i++) {
        struct bytes element = jsonb_at(*out, i);
        if (!parameters_check(element, verbs, request->err)) return false;
        if (jsonb_count(element) != 1 || jsonb_kind(jsonb_at(element, 0)) != JSON_KIND_OBJECT)
            return dynamo_invalid(request->err, "Each of TransactItems must have exactly one of: %s", verbs);
    }
    return true;
}

/* All reads of a transaction see one snapshot. */
bool dynamo_transact_get(struct dynamo_request *request)
{
    struct bytes list;
    if (!dynamo_read_transact_items(request, "Get", &list)) return false;
    size_t count = jsonb_count(list);
    struct item_get *gets = ARENA_ARRAY(&request->arena, struct item_get, count);
    for (size_t i = 0; i < count; i++) {
        struct bytes object = jsonb_at(jsonb_at(list, i), 0);
        if (!parameters_check(object, "TableName Key ProjectionExpression ExpressionAttributeNames", request->err) ||
            !read_get(request, object, &gets[i]))
            return false;
        gets[i].price = PRICE_TRANSACTIONAL;
    }
    if (!fetch_all(request, gets, count)) return false;
    json_begin_array(&request->answer, "Responses");
    for (size_t i = 0; i < count; i++) {
        json_begin_object(&request->answer, NULL);
        if (!answer_item(request, &gets[i], "Item") || !sql_txn_poll(request->txn, request->err)) return false;
        json_end_object(&request->answer);
        if (request->body.n > MESSAGE_BYTES_MAX)
            return dynamo_invalid(request->err, "The items of the transaction are larger than 16 MiB");
    }
    json_end_array(&request->answer);
    return true;
}
