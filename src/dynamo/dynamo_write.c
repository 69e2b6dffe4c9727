/* dynamo_write.c - changes items: PutItem, UpdateItem, DeleteItem, BatchWriteItem and TransactWriteItems.
 * SPDX-License-Identifier: Apache-2.0
 *
 * All five go the same way: read the request, lock and fetch the items, decide what becomes of each, store them. */
#include <inttypes.h>

#include "base/hash.h"
#include "data/clock.h"
#include "dynamo/dynamo_write.h"

enum { TOKEN_BYTES_MAX = 36, TOKEN_LIFE_S = 600 };
#define CONDITION_FAILED_TEXT "The conditional request failed"

typedef struct item_address *address_pointer;

/* ---- reading the request ---- */

bool write_read_returned(struct dynamo_request *request, struct bytes object, struct item_write *write)
{
    static const char *const all[] = {"NONE", "ALL_OLD", "UPDATED_OLD", "ALL_NEW", "UPDATED_NEW", NULL};
    static const char *const whole[] = {"NONE", "ALL_OLD", NULL};
    int returned = RETURN_NONE, on_failure = RETURN_NONE;
    if (!parameter_choice(object, "ReturnValues", write->kind == WRITE_UPDATE ? all : whole, &returned, request->err) ||
        !parameter_choice(object, "ReturnValuesOnConditionCheckFailure", whole, &on_failure, request->err))
        return false;
    write->returned = (enum returned)returned;
    write->returned_on_failure = (enum returned)on_failure;
    return true;
}

/* DynamoDB itself gives these sizes only for tables with a local index. */
static bool check_collection_metrics(struct dynamo_request *request, const struct dynamo_table *table)
{
    static const char *const words[] = {"NONE", "SIZE", NULL};
    int wanted = 0;
    if (!parameter_choice(request->parameters, "ReturnItemCollectionMetrics", words, &wanted, request->err))
        return false;
    for (size_t i = 0; wanted != 0 && i < table->index_count; i++)
        if (!table->indexes[i].global)
            return dynamo_invalid(request->err, "ReturnItemCollectionMetrics SIZE is not supported");
    return true;
}

static bool read_address(struct dynamo_request *request, struct bytes object, const struct dynamo_table *table,
                         struct item_write *write)
{
    const char *parameter = write->kind == WRITE_PUT ? "Item" : "Key";
    struct bytes node = {0};
    struct attribute item;
    if (!check_collection_metrics(request, table) ||
        !parameter_node(object, parameter, JSON_KIND_OBJECT, &node, request->err))
        return false;
    if (node.p == NULL) return dynamo_invalid(request->err, "The parameter %s is required", parameter);
    if (write->kind != WRITE_PUT) return dynamo_address_of_key(request, table, node, &write->address);
    return item_read(&request->context, node, &item) &&
           dynamo_address_of_item(request, table, &item, &write->address) &&
           dynamo_check_index_keys(request, table, &item);
}

/* Conditions and returned values show an item, and a put or an update may create one or replace it. */
unsigned write_privileges(enum write_kind kind)
{
    return MAY_READ | (kind == WRITE_DELETE ? MAY_DELETE : kind == WRITE_CHECK ? 0u : MAY_INSERT | MAY_UPDATE);
}

bool write_check_key_kept(struct dynamo_request *request, const struct item_write *write)
{
    for (size_t i = 0; i < write->update.count; i++) {
        struct bytes name = write->update.list[i].path.steps[0].name;
        if (attribute_member(&write->address.key, name) != NULL)
            return dynamo_invalid(request->err,
                                  INVALID_VALUES "Cannot update attribute %.*s. This attribute is part of the key",
                                  SHOWN(name));
    }
    return true;
}

static bool read_write(struct dynamo_request *request, struct bytes object, enum write_kind kind,
                       struct item_write *out)
{
    struct expression_reader reader;
    const struct dynamo_table *table;
    *out = (struct item_write){.kind = kind};
    return write_read_returned(request, object, out) && expression_reader_init(&reader, &request->context, object) &&
           (kind != WRITE_UPDATE || expression_read_update(&reader, &out->update)) &&
           expression_read_condition(&reader, CONDITION_OF_WRITE, &out->condition) &&
           expression_reader_finish(&reader) &&
           dynamo_open_named_table(request, object, write_privileges(kind), &table) &&
           read_address(request, object, table, out) && write_check_key_kept(request, out);
}

/* ---- one write ---- */

static bool load_old_item(struct dynamo_request *request, struct item_write *write)
{
    bool needed = write->kind == WRITE_UPDATE || write->condition != NULL || write->returned != RETURN_NONE ||
                  request->capacity_report != CAPACITY_NONE;
    if (!needed || write->address.row.values == NULL) return true;
    struct attribute *item = ARENA_NEW(&request->arena, struct attribute);
    write->old_item = item;
    return dynamo_item_of_row(request, write->address.table, &write->address.row, item);
}

static bool only_takes_away(const struct item_actions *update)
{
    for (size_t i = 0; i < update->count; i++)
        if (update->list[i].kind == ACTION_SET || update->list[i].kind == ACTION_ADD) return false;
    return update->count > 0;
}

static bool apply_update(struct dynamo_request *request, struct item_write *write)
{
    if (write->old_item == NULL && only_takes_away(&write->update)) return true; /* it creates no item */
    struct attribute *item = ARENA_NEW(&request->arena, struct attribute);
    write->new_item = item;
    if (!item_update(&request->context, &write->update, write->old_item != NULL ? write->old_item : &write->address.key,
                     item))
        return false;
    if (write->address.table->index_count == 0) return true;
    /* What the update leaves alone may be older than an index, and need not fit it. */
    struct attribute changed = item_project(&request->arena, &write->update, item);
    return dynamo_check_index_keys(request, write->address.table, &changed);
}

bool write_decide(struct dynamo_request *request, struct item_write *write)
{
    if (!load_old_item(request, write)) return false;
    bool exists = write->address.row.values != NULL;
    if (exists && write->presence == PRESENCE_FORBIDDEN)
        return sql_fail(request->err, DYNAMO_DUPLICATE, "Duplicate primary key exists in table");
    if (!exists && write->presence == PRESENCE_OPTIONAL) return true;
    if ((!exists && write->presence == PRESENCE_REQUIRED) ||
        (write->condition != NULL && !condition_holds(write->condition, write->old_item)))
        return sql_fail(request->err, DYNAMO_CONDITION_FAILED, CONDITION_FAILED_TEXT);
    if (write->kind == WRITE_PUT) write->new_item = &write->address.key;
    return write->kind != WRITE_UPDATE || apply_update(request, write);
}

/* The item's entry in the index; of size 0 if it has none. */
static size_t entry_of(struct arena *arena, const struct dynamo_index *index, const struct attribute *item,
                       struct attribute *out)
{
    for (size_t i = 0; i < index->key_count; i++) {
        const struct attribute *key = item != NULL ? attribute_member(item, index->keys[i].name) : NULL;
        if (key == NULL || key->type != index->keys[i].type) return 0;
    }
    *out = index_projection_of(arena, index, item);
    return item_size(out);
}

/* By DynamoDB's rule: an entry that stays as it is costs nothing, and one whose key changes is deleted and put. */
static uint64_t index_write_units(struct arena *arena, const struct dynamo_index *index, const struct item_write *write)
{
    struct attribute before, after;
    size_t old_size = entry_of(arena, index, write->old_item, &before);
    size_t new_size = entry_of(arena, index, write->new_item, &after);
    if (old_size == 0 || new_size == 0)
        return old_size + new_size != 0 ? capacity_units(old_size + new_size, WRITE_UNIT_BYTES) : 0;
    for (size_t i = 0; i < index->key_count; i++)
        if (!attribute_equal(attribute_member(&before, index->keys[i].name),
                             attribute_member(&after, index->keys[i].name)))
            return capacity_units(old_size, WRITE_UNIT_BYTES) + capacity_units(new_size, WRITE_UNIT_BYTES);
    return attribute_equal(&before, &after) ? 0 : capacity_units(MAX(old_size, new_size), WRITE_UNIT_BYTES);
}

static void charge_write(struct dynamo_request *request, const struct item_write *write, bool transactional)
{
    const struct dynamo_table *table = write->address.table;
    size_t old_size = write->old_item != NULL ? item_size(write->old_item) : 0;
    size_t new_size = write->new_item != NULL ? item_size(write->new_item) : 0;
    dynamo_charge(request, table, &table->primary,
                  (transactional ? 4 : 2) * capacity_units(MAX(old_size, new_size), WRITE_UNIT_BYTES));
    for (size_t i = 0; i < table->index_count && write->kind != WRITE_CHECK; i++)
        dynamo_charge(request, table, &table->indexes[i],
                      2 * index_write_units(&request->arena, &table->indexes[i], write));
}

bool write_store(struct dynamo_request *request, const struct item_write *write, bool transactional)
{
    if (request->capacity_report != CAPACITY_NONE) charge_write(request, write, transactional);
    return write->kind == WRITE_CHECK || dynamo_store(request, &write->address, write->new_item);
}

static bool lock_all(struct dynamo_request *request, struct item_write *writes, size_t count)
{
    address_pointer addresses[BATCH_ITEMS_MAX + 1];
    for (size_t i = 0; i < count; i++) addresses[i] = &writes[i].address;
    return dynamo_fetch(request, addresses, count, true);
}

void write_report_old_item(const struct dynamo_request *request, const struct item_write *write, struct buf *out)
{
    if (write->returned_on_failure == RETURN_NONE || write->old_item == NULL ||
        strcmp(request->err->sqlstate, DYNAMO_CONDITION_FAILED) != 0)
        return;
    buf_put_text(out, ",\"Item\":");
    item_print(write->old_item, out);
}

const char *write_error_code(const struct sql_error *err)
{
    static const struct {
        const char *sqlstate, *code;
    } codes[] = {{DYNAMO_CONDITION_FAILED, "ConditionalCheckFailed"},
                 {DYNAMO_DUPLICATE, "DuplicateItem"},
                 {DYNAMO_VALIDATION, "ValidationError"},
                 {DYNAMO_NOT_FOUND, "ResourceNotFound"},
                 {"42501", "AccessDenied"}};
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++)
        if (strcmp(err->sqlstate, codes[i].sqlstate) == 0) return codes[i].code;
    return NULL;
}

bool write_returned(struct dynamo_request *request, const struct item_write *write, struct attribute *out)
{
    const struct attribute *whole = write->returned >= RETURN_ALL_NEW ? write->new_item : write->old_item;
    if (write->returned == RETURN_NONE || whole == NULL) return false;
    bool partly = write->returned == RETURN_UPDATED_OLD || write->returned == RETURN_UPDATED_NEW;
    *out = partly ? item_project(&request->arena, &write->update, whole) : *whole;
    return out->count > 0;
}

bool write_alone(struct dynamo_request *request, struct item_write *write)
{
    if (!lock_all(request, write, 1)) return false;
    if (write_decide(request, write)) return write_store(request, write, false);
    write_report_old_item(request, write, &request->error_members);
    return false;
}

static bool write_one(struct dynamo_request *request, enum write_kind kind)
{
    struct item_write write;
    struct attribute returned;
    if (!read_write(request, request->parameters, kind, &write) || !write_alone(request, &write)) return false;
    if (write_returned(request, &write, &returned)) item_print(&returned, dynamo_answer_value(request, "Attributes"));
    return true;
}

bool dynamo_put_item(struct dynamo_request *request) { return write_one(request, WRITE_PUT); }
bool dynamo_update_item(struct dynamo_request *request) { return write_one(request, WRITE_UPDATE); }
bool dynamo_delete_item(struct dynamo_request *request) { return write_one(request, WRITE_DELETE); }

/* ---- batches ---- */

static bool read_batch_entry(struct dynamo_request *request, struct bytes table_name, struct bytes entry,
                             struct item_write *out)
{
    const struct dynamo_table *table;
    if (!parameters_check(entry, "PutRequest DeleteRequest", request->err)) return false;
    if (jsonb_count(entry) != 1)
        return dynamo_invalid(request->err, "A write request has exactly one of PutRequest and DeleteRequest");
    struct bytes object = jsonb_at(entry, 0);
    *out = (struct item_write){.kind = text_is(jsonb_key_at(entry, 0), "PutRequest") ? WRITE_PUT : WRITE_DELETE};
    return parameters_check(object, out->kind == WRITE_PUT ? "Item" : "Key", request->err) &&
           dynamo_open_table(request, table_name, write_privileges(out->kind), &table) &&
           read_address(request, object, table, out) && sql_txn_poll(request->txn, request->err);
}

/* A batch is one transaction, so nothing is ever left unprocessed. */
bool dynamo_batch_write(struct dynamo_request *request)
{
    struct item_write *writes = arena_alloc(&request->arena, BATCH_WRITES_MAX * sizeof *writes);
    struct bytes tables = {0};
    size_t count = 0;
    if (!parameter_node(request->parameters, "RequestItems", JSON_KIND_OBJECT, &tables, request->err)) return false;
    if (json_count_or_zero(tables) == 0) return dynamo_invalid(request->err, "RequestItems must not be empty");
    for (size_t table = 0; table < jsonb_count(tables); table++) {
        struct bytes name = jsonb_key_at(tables, table), list = jsonb_at(tables, table);
        if (!json_expect(list, JSON_KIND_ARRAY, name, request->err)) return false;
        if (jsonb_count(list) == 0 || count + jsonb_count(list) > BATCH_WRITES_MAX)
            return dynamo_invalid(request->err,
                                  "The lists of RequestItems must not be empty, and have a length of at most %d in all",
                                  BATCH_WRITES_MAX);
        for (size_t i = 0; i < jsonb_count(list); i++)
            if (!read_batch_entry(request, name, jsonb_at(list, i), &writes[count++])) return false;
    }
    if (!lock_all(request, writes, count)) return false;
    for (size_t i = 0; i < count; i++)
        if (!write_decide(request, &writes[i]) || !write_store(request, &writes[i], false) ||
            !sql_txn_poll(request->txn, request->err))
            return false;
    buf_put_text(dynamo_answer_value(request, "UnprocessedItems"), "{}");
    return true;
}

/* ---- transactions ---- */

#define TRANSACT_PARAMETERS "TableName ConditionExpression " EXPRESSION_PARAMETERS "ReturnValuesOnConditionCheckFailure"

static bool read_transact_entry(struct dynamo_request *request, struct bytes entry, struct item_write *out)
{
    static const struct {
        const char *verb, *parameters, *required;
    } forms[] = {[WRITE_PUT] = {"Put", "Item " TRANSACT_PARAMETERS, "Item"},
                 [WRITE_UPDATE] = {"Update", "Key UpdateExpression " TRANSACT_PARAMETERS, "UpdateExpression"},
                 [WRITE_DELETE] = {"Delete", "Key " TRANSACT_PARAMETERS, "Key"},
                 [WRITE_CHECK] = {"ConditionCheck", "Key " TRANSACT_PARAMETERS, "ConditionExpression"}};
    struct bytes object = jsonb_at(entry, 0);
    enum write_kind kind = WRITE_PUT;
    while (kind < WRITE_CHECK && !text_is(jsonb_key_at(entry, 0), forms[kind].verb)) kind++;
    return parameters_check(object, forms[kind].parameters, request->err) &&
           parameter_require(object, forms[kind].required, request->err) && read_write(request, object, kind, out) &&
           sql_txn_poll(request->txn, request->err);
}

static void put_member(struct dynamo_request *request, struct attribute *item, const char *name,
                       enum attribute_type type, const char *text)
{
    attribute_put_member(&request->arena, item,
                         (struct attribute){.name = bytes_str(name), .type = type, .text = bytes_str(text)});
}

/* The token is written with the transaction, as an item that expires. Each user has tokens of its own. */
static bool make_token_write(struct dynamo_request *request, struct bytes token, struct bytes list,
                             struct item_write *out)
{
    struct arena *arena = &request->arena;
    const struct dynamo_table *table = dynamo_find_table(request, BYTES_LIT(TOKEN_TABLE));
    struct attribute item = {.type = ATTRIBUTE_MAP};
    if (token.n == 0 || token.n > TOKEN_BYTES_MAX)
        return dynamo_invalid(request->err, "ClientRequestToken must have a length of 1 to %d", TOKEN_BYTES_MAX);
    if (table == NULL)
        return sql_fail(request->err, "XX000",
                        "The table " DYNAMO_SCHEMA ".\"" TOKEN_TABLE "\" is missing; CreateTable makes it again");
    put_member(request, &item, "token", ATTRIBUTE_STRING,
               arena_printf(arena, "%" PRIu64 " %.*s", request->principal.role_id, SHOWN(token)));
    put_member(request, &item, "request", ATTRIBUTE_STRING, arena_printf(arena, "%016" PRIx64, hash64(list, 0)));
    put_member(request, &item, "expires", ATTRIBUTE_NUMBER,
               arena_printf(arena, "%" PRIu64, data_wall_ms(request->engine->data) / 1000 + TOKEN_LIFE_S));
    *out = (struct item_write){.kind = WRITE_PUT};
    return dynamo_address_of_item(request, table, &item, &out->address);
}

static bool check_repetition(struct dynamo_request *request, const struct item_address *token)
{
    struct attribute stored;
    if (!dynamo_item_of_row(request, token->table, &token->row, &stored)) return false;
    const struct attribute *first = attribute_member(&stored, BYTES_LIT("request"));
    return (first != NULL && attribute_equal(first, attribute_member(&token->key, BYTES_LIT("request")))) ||
           sql_fail(request->err, DYNAMO_TOKEN_MISMATCH, "The ClientRequestToken was used for another request");
}

/* Decides all writes, so that the error can give a reason for each. */
static bool decide_all(struct dynamo_request *request, struct item_write *writes, size_t count)
{
    struct buf *reasons = &request->error_members;
    const char *codes = "";
    bool canceled = false;
    for (size_t i = 0; i < count; i++) {
        bool ok = write_decide(request, &writes[i]);
        const char *code = ok ? "None" : write_error_code(request->err);
        if (code == NULL) code = "ValidationError";
        codes = arena_printf(&request->arena, "%s%s%s", codes, i > 0 ? ", " : "", code);
        buf_printf(reasons, "%s{\"Code\":\"%s\"", i > 0 ? "," : ",\"CancellationReasons\":[", code);
        if (!ok) {
            canceled = true;
            buf_put_text(reasons, ",\"Message\":");
            json_quote(bytes_str(request->err->message), reasons);
            write_report_old_item(request, &writes[i], reasons);
        }
        buf_put_u8(reasons, '}');
        if (!sql_txn_poll(request->txn, request->err)) {
            buf_clear(reasons);
            return false;
        }
    }
    buf_put_u8(reasons, ']');
    if (canceled)
        return sql_fail(request->err, DYNAMO_CANCELED,
                        "Transaction cancelled, please refer cancellation reasons for specific reasons [%s]", codes);
    buf_clear(reasons);
    return true;
}

bool write_together(struct dynamo_request *request, struct bytes list, struct item_write *writes, size_t count)
{
    struct bytes token = {0};
    size_t bytes = 0;
    if (!parameter_text(request->parameters, "ClientRequestToken", &token, request->err)) return false;
    const struct item_address *token_address = token.p != NULL ? &writes[count].address : NULL;
    if (token_address != NULL && !make_token_write(request, token, list, &writes[count])) return false;
    if (!lock_all(request, writes, count + (token_address != NULL))) return false;
    if (token_address != NULL && token_address->row.values != NULL) return check_repetition(request, token_address);
    if (!decide_all(request, writes, count)) return false;
    for (size_t i = 0; i < count; i++) {
        bytes += writes[i].new_item != NULL ? item_size(writes[i].new_item) : 0;
        if (bytes > TRANSACTION_BYTES_MAX)
            return dynamo_invalid(request->err, "The items of a transaction cannot be larger than 4 MiB");
        if (!write_store(request, &writes[i], true)) return false;
    }
    return token_address == NULL || dynamo_store(request, token_address, &token_address->key);
}

bool dynamo_transact_write(struct dynamo_request *request)
{
    struct bytes list;
    if (!dynamo_read_transact_items(request, "Put Update Delete ConditionCheck", &list)) return false;
    size_t count = jsonb_count(list);
    struct item_write *writes = ARENA_ARRAY(&request->arena, struct item_write, count + 1);
    for (size_t i = 0; i < count; i++)
        if (!read_transact_entry(request, jsonb_at(list, i), &writes[i])) return false;
    return write_together(request, list, writes, count);
}
