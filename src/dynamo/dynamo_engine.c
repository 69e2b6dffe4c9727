/* dynamo_engine.c - the engine, a request, and the list of operations.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "base/mem.h"
#include "dynamo/dynamo_streams.h"
#include "env/stall.h"

#define TARGET_PREFIX   "DynamoDB_20120810."
#define STREAMS_PREFIX  "DynamoDBStreams_20120810."
/* A SQL transaction may hold an item for long. SDKs give up after a minute and send the request again. */
#define LOCK_TIMEOUT_NS (30 * NS_PER_S)

enum { LOOP_PARSE_BYTES_MAX = 64 << 10, REQUEST_MEMORY_BYTES_MAX = 256 << 20 };

/* ---- the engine ---- */

struct dynamo_engine *dynamo_engine_new(const struct dynamo_options *options)
{
    struct dynamo_engine *engine = mem_zalloc(sizeof *engine);
    engine->data = options->data;
    engine->env = env_loop_env(data_loop(options->data));
    engine->sessions.engine = options->sql;
    engine->stopped = !options->does_upkeep;
    if (options->does_upkeep) dynamo_start_upkeep(engine);
    return engine;
}

void dynamo_engine_stop(struct dynamo_engine *engine)
{
    if (engine == NULL) return;
    embedded_pool_deinit(&engine->sessions);
    if (engine->stopped) return;
    engine->stopped = true;
    env_timer_stop(&engine->upkeep_timer);
}

void dynamo_engine_free(struct dynamo_engine *engine)
{
    if (engine == NULL) return;
    dynamo_engine_stop(engine);
    mem_free(engine);
}

struct data *dynamo_engine_data(const struct dynamo_engine *engine) { return engine->data; }

/* ---- a request ---- */

void dynamo_request_init(struct dynamo_request *request, struct dynamo_engine *engine, struct sql_error *err)
{
    *request = (struct dynamo_request){.engine = engine, .err = err};
    arena_init(&request->arena, REQUEST_MEMORY_BYTES_MAX);
    request->context = (struct sql_context){.arena = &request->arena, .error = err};
    request->answer.out = &request->body;
}

void dynamo_request_release(struct dynamo_request *request)
{
    arena_deinit(&request->arena);
    embedded_give(&request->engine->sessions, request->txn);
    request->txn = NULL;
}

void dynamo_request_deinit(struct dynamo_request *request)
{
    dynamo_request_release(request);
    buf_deinit(&request->body);
    buf_deinit(&request->error_members);
}

struct transaction {
    struct dynamo_request *request;
    bool (*body)(struct dynamo_request *request, void *ctx);
    void *ctx;
    struct arena_mark mark;
    size_t answered_bytes;
    struct json answer;
};

static bool run_attempt(void *ctx, struct sql_error *err)
{
    const struct transaction *transaction = ctx;
    struct dynamo_request *request = transaction->request;
    arena_release(&request->arena, transaction->mark);
    request->body.n = transaction->answered_bytes;
    request->answer = transaction->answer;
    request->charge_count = 0;
    buf_clear(&request->error_members);
    data_set_lock_timeout(sql_txn_data(request->txn), LOCK_TIMEOUT_NS);
    if (request->listed != NULL)
        backend_request_use(request->listed, sql_txn_data(request->txn), request->txn->side,
                            USE_LOCKS | (request->can_cancel ? USE_CANCELS : 0));
    return transaction->body(request, transaction->ctx);
}

bool dynamo_transact(struct dynamo_request *request, bool (*body)(struct dynamo_request *request, void *ctx), void *ctx)
{
    struct transaction transaction = {request,         body,           ctx, arena_mark(&request->arena),
                                      request->body.n, request->answer};
    bool ok = embedded_run(request->txn, run_attempt, &transaction, request->err);
    if (request->listed == NULL) return ok;
    backend_request_release(request->listed);
    if (ok || !request->listed->cancelled || strcmp(request->err->sqlstate, "57014") != 0) return ok;
    return dynamo_invalid(request->err, "The request was cancelled"); /* which SDKs do not send again */
}

struct buf *dynamo_answer_value(struct dynamo_request *request, const char *key)
{
    if (request->answer.comma) buf_put_u8(&request->body, ',');
    request->answer.comma = true;
    if (key != NULL) {
        json_quote(bytes_str(key), &request->body);
        buf_put_u8(&request->body, ':');
    }
    return &request->body;
}

/* ---- consumed capacity ---- */

void dynamo_charge(struct dynamo_request *request, const struct dynamo_table *table, const struct dynamo_index *index,
                   uint64_t half_units)
{
    ASSERT(table != NULL);
    if (request->capacity_report == CAPACITY_NONE) return;
    size_t at = 0;
    while (at < request->charge_count && request->charges[at].table != table) at++;
    if (at == request->charge_count)
        request->charges = arena_grow(&request->arena, request->charges, request->charge_count++,
                                      sizeof *request->charges);
    struct table_charge *charge = &request->charges[at];
    if (charge->table == NULL) charge->index_half_units = ARENA_ARRAY(&request->arena, uint64_t, table->index_count);
    charge->table = table;
    *(index == &table->primary ? &charge->half_units : &charge->index_half_units[index - table->indexes]) += half_units;
}

static void answer_units(struct dynamo_request *request, uint64_t half_units)
{
    buf_printf(dynamo_answer_value(request, "CapacityUnits"), "%" PRIu64 ".%d", half_units / 2, half_units % 2 ? 5 : 0);
}

static void answer_indexes(struct dynamo_request *request, const struct table_charge *charge, bool global)
{
    bool any = false;
    for (size_t i = 0; i < charge->table->index_count; i++) {
        const struct dynamo_index *index = &charge->table->indexes[i];
        if (index->global != global || charge->index_half_units[i] == 0) continue;
        if (!any) json_begin_object(&request->answer, global ? "GlobalSecondaryIndexes" : "LocalSecondaryIndexes");
        any = true;
        json_begin_object(&request->answer, arena_string(&request->arena, index->name));
        answer_units(request, charge->index_half_units[i]);
        json_end_object(&request->answer);
    }
    if (any) json_end_object(&request->answer);
}

static void answer_capacity(struct dynamo_request *request, bool as_list)
{
    struct json *out = &request->answer;
    if (request->charge_count == 0) return;
    if (as_list) json_begin_array(out, "ConsumedCapacity");
    for (size_t i = 0; i < request->charge_count; i++) {
        json_begin_object(out, as_list ? NULL : "ConsumedCapacity");
        json_put_bytes(out, "TableName", request->charges[i].table->name);
        uint64_t total = request->charges[i].half_units;
        for (size_t k = 0; k < request->charges[i].table->index_count; k++)
            total += request->charges[i].index_half_units[k];
        answer_units(request, total);
        if (request->capacity_report == CAPACITY_INDEXES) {
            json_begin_object(out, "Table");
            answer_units(request, request->charges[i].half_units);
            json_end_object(out);
            answer_indexes(request, &request->charges[i], true);
            answer_indexes(request, &request->charges[i], false);
        }
        json_end_object(out);
    }
    if (as_list) json_end_array(out);
}

/* ---- operations ---- */

enum operation_kind { ON_ONE_TABLE, ON_MANY_TABLES, ON_STREAMS, MANAGES, MANAGES_WITHOUT_ANSWER };

#define WRITE_PARAMETERS                                                                                       \
    "TableName ConditionExpression " EXPRESSION_PARAMETERS "ReturnValues ReturnValuesOnConditionCheckFailure " \
    "ReturnConsumedCapacity ReturnItemCollectionMetrics Expected ConditionalOperator"
#define READ_PARAMETERS \
    "TableName ConsistentRead ProjectionExpression ExpressionAttributeNames AttributesToGet ReturnConsumedCapacity"
#define PAGE_PARAMETERS \
    READ_PARAMETERS     \
    " ExpressionAttributeValues FilterExpression IndexName Limit Select ExclusiveStartKey ConditionalOperator"

static const struct dynamo_operation {
    const char *name;
    bool (*run)(struct dynamo_request *request);
    enum operation_kind kind;
    const char *parameters;
    bool frees_space; /* see data_set_frees_space */
} operations[] = {
    {"GetItem", dynamo_get_item, ON_ONE_TABLE, "Key " READ_PARAMETERS},
    {"PutItem", dynamo_put_item, ON_ONE_TABLE, "Item " WRITE_PARAMETERS},
    {"UpdateItem", dynamo_update_item, ON_ONE_TABLE, "Key UpdateExpression " WRITE_PARAMETERS " AttributeUpdates"},
    {"DeleteItem", dynamo_delete_item, ON_ONE_TABLE, "Key " WRITE_PARAMETERS, true},
    {"Query", dynamo_query, ON_ONE_TABLE,
     "KeyConditionExpression " PAGE_PARAMETERS " ScanIndexForward KeyConditions QueryFilter"},
    {"Scan", dynamo_scan, ON_ONE_TABLE, PAGE_PARAMETERS " Segment TotalSegments ScanFilter"},
    {"BatchGetItem", dynamo_batch_get, ON_MANY_TABLES, "RequestItems ReturnConsumedCapacity"},
    {"BatchWriteItem", dynamo_batch_write, ON_MANY_TABLES,
     "RequestItems ReturnConsumedCapacity ReturnItemCollectionMetrics"},
    {"TransactGetItems", dynamo_transact_get, ON_MANY_TABLES, "TransactItems ReturnConsumedCapacity"},
    {"TransactWriteItems", dynamo_transact_write, ON_MANY_TABLES,
     "TransactItems ClientRequestToken ReturnConsumedCapacity ReturnItemCollectionMetrics"},
    {"ExecuteStatement", dynamo_execute_statement, ON_ONE_TABLE,
     "Statement Parameters ConsistentRead NextToken Limit ReturnConsumedCapacity ReturnValuesOnConditionCheckFailure"},
    {"BatchExecuteStatement", dynamo_batch_execute, ON_MANY_TABLES, "Statements ReturnConsumedCapacity"},
    {"ExecuteTransaction", dynamo_execute_transaction, ON_MANY_TABLES,
     "TransactStatements ClientRequestToken ReturnConsumedCapacity"},
    {"CreateTable", dynamo_create_table, MANAGES, DEFINITION_PARAMETERS},
    {"DeleteTable", dynamo_delete_table, MANAGES, "TableName", true},
    {"DescribeTable", dynamo_describe_table, MANAGES, "TableName"},
    {"UpdateTable", dynamo_update_table, MANAGES,
     "TableName AttributeDefinitions BillingMode ProvisionedThroughput GlobalSecondaryIndexUpdates "
     "DeletionProtectionEnabled StreamSpecification SSESpecification TableClass OnDemandThroughput WarmThroughput",
     true},
    {"ListTables", dynamo_list_tables, MANAGES, "ExclusiveStartTableName Limit"},
    {"UpdateTimeToLive", dynamo_update_time_to_live, MANAGES, "TableName TimeToLiveSpecification", true},
    {"DescribeTimeToLive", dynamo_describe_time_to_live, MANAGES, "TableName"},
    {"TagResource", dynamo_tag_resource, MANAGES_WITHOUT_ANSWER, "ResourceArn Tags"},
    {"UntagResource", dynamo_untag_resource, MANAGES_WITHOUT_ANSWER, "ResourceArn TagKeys"},
    {"ListTagsOfResource", dynamo_list_tags, MANAGES, "ResourceArn"},
    {"DescribeContinuousBackups", dynamo_describe_backups, MANAGES, "TableName"},
    {"DescribeEndpoints", dynamo_describe_endpoints, MANAGES, ""},
    {"DescribeLimits", dynamo_describe_limits, MANAGES, ""},
    {"ListStreams", dynamo_list_streams, ON_STREAMS, "TableName Limit ExclusiveStartStreamArn"},
    {"DescribeStream", dynamo_describe_stream, ON_STREAMS, "StreamArn Limit ExclusiveStartShardId"},
    {"GetShardIterator", dynamo_get_shard_iterator, ON_STREAMS, "StreamArn ShardId ShardIteratorType SequenceNumber"},
    {"GetRecords", dynamo_get_records, ON_STREAMS, "ShardIterator Limit"},
};

const struct dynamo_operation *dynamo_find_operation(const char *target)
{
    for (const struct dynamo_operation *operation = operations; operation < operations + ARRAY_COUNT(operations);
         operation++) {
        const char *prefix = operation->kind == ON_STREAMS ? STREAMS_PREFIX : TARGET_PREFIX;
        if (strncmp(target, prefix, strlen(prefix)) == 0 && strcmp(target + strlen(prefix), operation->name) == 0)
            return operation;
    }
    return NULL;
}

const char *dynamo_operation_name(const struct dynamo_operation *operation) { return operation->name; }

static bool run_on_items(struct dynamo_request *request, void *ctx)
{
    const struct dynamo_operation *operation = ctx;
    if (!operation->run(request)) return false;
    answer_capacity(request, operation->kind == ON_MANY_TABLES);
    return true;
}

static bool run_operation(struct dynamo_request *request, struct dynamo_operation operation)
{
    static const char *const reports[] = {"NONE", "TOTAL", "INDEXES", NULL};
    int report = CAPACITY_NONE;
    if (!parameters_check(request->parameters, operation.parameters, request->err) ||
        !parameter_choice(request->parameters, "ReturnConsumedCapacity", reports, &report, request->err))
        return false;
    request->capacity_report = (enum capacity_report)report;
    sql_txn_set_frees_space(request->txn, operation.frees_space);
    request->can_cancel = operation.kind < MANAGES; /* it is one transaction */
    if (operation.kind == MANAGES_WITHOUT_ANSWER) return operation.run(request);
    json_begin_object(&request->answer, NULL);
    if (!(operation.kind == MANAGES ? operation.run(request) : dynamo_transact(request, run_on_items, &operation)))
        return false;
    json_end_object(&request->answer);
    return true;
}

bool dynamo_run(struct dynamo_request *request, const struct dynamo_operation *operation)
{
    return embedded_take(&request->engine->sessions, request->principal, &request->txn, request->err) &&
           run_operation(request, *operation);
}

/* ---- the body ---- */

struct parse_job {
    struct dynamo_request *request;
    struct bytes text;
    bool ok;
};

static void parse(void *ctx)
{
    struct parse_job *job = ctx;
    struct dynamo_request *request = job->request;
    struct value parsed;
    job->ok = sql_check_utf8(job->text, request->err) && jsonb_parse(&request->context, job->text, &parsed);
    if (job->ok) request->parameters = value_view(parsed);
}

bool dynamo_parse(struct dynamo_request *request, struct bytes text)
{
    stall_label("dynamodb");
    struct parse_job job = {request, text.n > 0 ? text : BYTES_LIT("")};
    if (text.n <= LOOP_PARSE_BYTES_MAX) {
        parse(&job);
    } else {
        struct error failure;
        struct data_session *data = data_session_open(request->engine->data, PRINCIPAL_NODE);
        enum status st = data_offload(data, parse, &job, &failure);
        data_session_close(data);
        if (st != ST_OK) return sql_fail(request->err, "57P03", "%s", failure.text);
    }
    if (job.ok) return true;
    struct sql_error cause = *request->err;
    if (strcmp(cause.sqlstate, "22P05") == 0)
        return dynamo_invalid(request->err, "The character U+0000 is not supported in strings and names");
    return sql_fail(request->err, DYNAMO_SERIALIZATION, "The request is not valid JSON: %s. %s", cause.message,
                    cause.detail);
}

struct bytes dynamo_table_name(const struct dynamo_request *request, const struct dynamo_operation *operation)
{
    struct sql_error ignored;
    struct bytes table = {0};
    if (!parameters_check(request->parameters, operation->parameters, &ignored) ||
        !parameter_text(request->parameters, "TableName", &table, &ignored))
        table.n = 0;
    return table;
}
