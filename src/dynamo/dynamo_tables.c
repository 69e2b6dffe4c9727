/* dynamo_tables.c - the operations that create, describe, change and delete tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * CreateTable and DeleteTable run SQL. The others change only the stored definition; dynamo_upkeep.c then builds and
 * drops indexes until they match it. */
#include <stdlib.h>

#include "dynamo/dynamo_streams.h"
#include "env/file_cipher.h"
#include "model/catalog/catalog_encryption.h"
#include "router/gate/gate.h"
#include "sql/catalog/roles/privileges.h"

enum { CREATE_ATTEMPTS_MAX = 3, LISTED_TABLES_MAX = 100, SAMPLED_ITEMS = 16 };

/* ---- finding the table of a request ---- */

/* Nothing guards what these operations read of a definition, so they make sure that it is the newest. */
static bool open_table(struct dynamo_request *request, const struct dynamo_table **out)
{
    struct bytes arn = {0};
    if (!catalog_refresh(request->txn, request->err) ||
        !parameter_text(request->parameters, "ResourceArn", &arn, request->err))
        return false;
    if (arn.p == NULL) return dynamo_open_named_table(request, request->parameters, 0, out);
    if (!text_is(utf8_clip(arn, 4), "arn:") || memmem(arn.p, arn.n, "/index/", strlen("/index/")) != NULL)
        return dynamo_invalid(request->err, "ResourceArn must be the ARN of a table: '%.*s'", SHOWN(arn));
    return dynamo_open_table(request, arn, 0, out);
}

/* ---- descriptions ---- */

static bool mean_item_size(struct dynamo_request *request, const struct dynamo_table *table, double *out)
{
    /* Every user of the database may describe a table, and learns only the mean size. */
    struct table_scan_options options = {.relation = table->relation, .rows_hint = SAMPLED_ITEMS, .authorized = true};
    struct table_scan *scan;
    const struct table_row *rows;
    size_t count = 0;
    embedded_set_reads(request->txn, EMBEDDED_LATEST);
    if (!table_scan_open(request->txn, &options, &scan, request->err)) return false;
    bool ok = table_scan_next(scan, &rows, &count, request->err);
    count = MIN(count, (size_t)SAMPLED_ITEMS);
    *out = 0;
    for (size_t i = 0; ok && i < count; i++) {
        struct attribute item;
        if (dynamo_item_of_row(request, table, &rows[i], &item)) *out += (double)item_size(&item) / (double)count;
    }
    table_scan_close(scan);
    return ok;
}

/* The sizes are estimates, as they are in DynamoDB. */
static bool answer_description(struct dynamo_request *request, const char *key, const struct dynamo_table *table,
                               const char *status)
{
    double mean_bytes = 0, items = 0;
    if (table->relation != NULL && !mean_item_size(request, table, &mean_bytes)) return false;
    if (mean_bytes > 0) items = table_statistics(request->txn, table->relation).rows;
    json_begin_object(&request->answer, key);
    definition_describe(&request->arena, table, &request->answer);
    json_put_text(&request->answer, "TableStatus", status);
    json_put_u64(&request->answer, "ItemCount", (uint64_t)items);
    json_put_u64(&request->answer, "TableSizeBytes", (uint64_t)(items * mean_bytes));
    json_end_object(&request->answer);
    return true;
}

static bool describe_table(struct dynamo_request *request, void *key)
{
    const struct dynamo_table *table;
    return open_table(request, &table) && answer_description(request, key, table, "ACTIVE");
}

bool dynamo_describe_table(struct dynamo_request *request) { return dynamo_transact(request, describe_table, "Table"); }

static int compare_names(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static bool list_tables(struct dynamo_request *request, void *ctx)
{
    struct bytes after = {0};
    int64_t limit = LISTED_TABLES_MAX;
    if (!parameter_text(request->parameters, "ExclusiveStartTableName", &after, request->err) ||
        !parameter_integer(request->parameters, "Limit", 1, LISTED_TABLES_MAX, &limit, request->err) ||
        !catalog_refresh(request->txn, request->err))
        return false;
    size_t object_count, count = 0;
    const struct relation *const *objects = schema_objects(&request->txn->names, &object_count);
    struct bytes *names = ARENA_ARRAY(&request->arena, struct bytes, object_count);
    for (size_t i = 0; i < object_count; i++) {
        const struct dynamo_table *table = dynamo_table_of(request->txn, objects[i]);
        if (table != NULL && !text_is(table->name, TOKEN_TABLE) && bytes_compare(table->name, after) > 0)
            names[count++] = table->name;
    }
    qsort(names, count, sizeof *names, compare_names);
    json_begin_array(&request->answer, "TableNames");
    for (size_t i = 0; i < MIN(count, (size_t)limit); i++) json_put_bytes(&request->answer, NULL, names[i]);
    json_end_array(&request->answer);
    if (count > (size_t)limit) json_put_bytes(&request->answer, "LastEvaluatedTableName", names[limit - 1]);
    return true;
}

bool dynamo_list_tables(struct dynamo_request *request) { return dynamo_transact(request, list_tables, NULL); }

/* ---- creating and deleting ---- */

struct table_statement {
    struct dynamo_table *table;
    struct buf sql;
};

/* Tables are encrypted exactly if all disks are. So a request for encryption changes nothing, and is refused unless it is met already. */
static bool check_encryption(struct dynamo_request *request, const struct dynamo_table *table)
{
    const struct catalog *catalog = gate_catalog(data_gate(request->engine->data));
    uint64_t node;
    return !table->wants_encryption ||
           (data_key_in_use() && catalog != NULL && catalog_encryption(catalog, &node) == DISKS_ENCRYPTED) ||
           dynamo_invalid(request->err, "SSESpecification needs --encryption-key-file on every node");
}

static void stamp(struct dynamo_request *request, struct dynamo_table *table)
{
    uint8_t random[16];
    struct buf id = {0};
    env_random(request->engine->env, random, sizeof random);
    uuid_format(value_bytes(bytes_of(random, sizeof random)), &id);
    table->id = bytes_str(arena_string(&request->arena, buf_view(&id)));
    table->created_s = (int64_t)(env_wall_ms(request->engine->env) / 1000);
    buf_deinit(&id);
}

static bool put_token_table(struct dynamo_request *request, struct buf *sql)
{
    struct dynamo_table tokens = {
        .name = BYTES_LIT(TOKEN_TABLE),
        .primary = {.keys = {{BYTES_LIT("token"), ATTRIBUTE_STRING}}, .key_count = 1, .order_count = 1},
        .on_demand = true};
    stamp(request, &tokens);
    if (!definition_set_expiry(&tokens, BYTES_LIT("expires"), request->err)) return false;
    buf_put_text(sql, "CREATE SCHEMA IF NOT EXISTS " DYNAMO_SCHEMA ";\n");
    definition_put_create_table(&request->arena, &tokens, sql);
    return true;
}

static bool plan_creation(struct dynamo_request *request, void *ctx)
{
    struct table_statement *statement = ctx;
    struct dynamo_table *table = statement->table;
    char name[NAME_BYTES_MAX + 1];
    buf_clear(&statement->sql);
    definition_relation_name(table->name, name);
    if (!privileges_check_database(request->txn, MAY_ADMINISTER, request->err) ||
        !catalog_refresh(request->txn, request->err))
        return false;
    if (schema_find_relation(&request->txn->names, DYNAMO_SCHEMA, name) != NULL)
        return sql_fail(request->err, DYNAMO_IN_USE, "Table %.*s already exists", SHOWN(table->name));
    if (dynamo_find_table(request, BYTES_LIT(TOKEN_TABLE)) == NULL && !put_token_table(request, &statement->sql))
        return false;
    if (!dynamo_begin_stream(request, table)) return false;
    definition_put_create_table(&request->arena, table, &statement->sql);
    return true;
}

static bool name_is_taken(const struct sql_error *err)
{
    return strcmp(err->sqlstate, "42P07") == 0 || strcmp(err->sqlstate, "42P06") == 0 ||
           strcmp(err->sqlstate, "23505") == 0;
}

bool dynamo_create_table(struct dynamo_request *request)
{
    static const struct index built;
    struct dynamo_table table;
    struct table_statement statement = {&table};
    if (!definition_read(&request->context, request->parameters, &table) || !check_encryption(request, &table))
        return false;
    stamp(request, &table);
    /* Another client may create this table, or the table of tokens, in between. */
    bool ok = false;
    for (int attempt = 0; !ok && attempt < CREATE_ATTEMPTS_MAX && (attempt == 0 || name_is_taken(request->err));
         attempt++)
        ok = dynamo_transact(request, plan_creation, &statement) &&
             embedded_query(request->txn, buf_view(&statement.sql), request->err);
    buf_deinit(&statement.sql);
    for (size_t i = 0; i < table.index_count; i++) table.indexes[i].stored = &built;
    return ok && (!table.stream.enabled || dynamo_settle_streams(request)) &&
           answer_description(request, "TableDescription", &table, "ACTIVE");
}

static bool plan_deletion(struct dynamo_request *request, void *sql)
{
    const struct dynamo_table *table;
    if (!privileges_check_database(request->txn, MAY_ADMINISTER, request->err) || !open_table(request, &table))
        return false;
    if (table->deletion_protected)
        return dynamo_invalid(request->err,
                              "The table is protected against deletion: set DeletionProtectionEnabled to false first");
    buf_clear(sql);
    buf_put_text(sql, "DROP TABLE ");
    definition_put_sql_name(table->relation->name, sql);
    return answer_description(request, "TableDescription", table, "DELETING");
}

bool dynamo_delete_table(struct dynamo_request *request)
{
    struct buf sql = {0};
    bool ok = dynamo_transact(request, plan_deletion, &sql) &&
              embedded_query(request->txn, buf_view(&sql), request->err) && dynamo_settle_streams(request);
    buf_deinit(&sql);
    return ok;
}

/* ---- changing a definition ---- */

struct table_change {
    bool (*apply)(struct dynamo_request *request, struct dynamo_table *table);
};

static bool change_definition(struct dynamo_request *request, void *ctx)
{
    const struct table_change *change = ctx;
    const struct dynamo_table *current;
    struct dynamo_table changed;
    if (!privileges_check_database(request->txn, MAY_ADMINISTER, request->err) || !open_table(request, &current) ||
        !definition_read_stored(&request->context, bytes_str(current->relation->comment), &changed) ||
        !change->apply(request, &changed) || (!current->wants_encryption && !check_encryption(request, &changed)) ||
        !catalog_lock(request->txn, current->relation, DATA_EXCLUSIVE, request->err))
        return false;
    struct relation *relation = object_copy(current->relation);
    relation->comment = object_text(relation, definition_stored_text(&request->arena, &changed));
    bool ok = catalog_store(request->txn, relation, request->err);
    object_unref(relation);
    return ok;
}

static bool apply_table_update(struct dynamo_request *request, struct dynamo_table *table)
{
    if (jsonb_count(request->parameters) < 2)
        return dynamo_invalid(request->err, "UpdateTable was given nothing to change");
    return definition_update(&request->context, request->parameters, table) && dynamo_begin_stream(request, table);
}

bool dynamo_update_table(struct dynamo_request *request)
{
    return dynamo_transact(request, change_definition, &(struct table_change){apply_table_update}) &&
           dynamo_settle_streams(request) && dynamo_transact(request, describe_table, "TableDescription");
}

/* ---- time to live ---- */

static bool apply_time_to_live(struct dynamo_request *request, struct dynamo_table *table)
{
    static const char parameter[] = "TimeToLiveSpecification";
    struct sql_error *err = request->err;
    struct bytes object = {0}, name = {0};
    bool enabled = false;
    if (!parameter_require(request->parameters, parameter, err) ||
        !parameter_node(request->parameters, parameter, JSON_KIND_OBJECT, &object, err) ||
        !parameters_check(object, "Enabled AttributeName", err) || !parameter_require(object, "Enabled", err) ||
        !parameter_flag(object, "Enabled", &enabled, err) || !parameter_require(object, "AttributeName", err) ||
        !parameter_text(object, "AttributeName", &name, err))
        return false;
    bool was_enabled = table->expiry.key_count > 0;
    if (was_enabled && !bytes_equal(name, table->expiry.keys[0].name))
        return dynamo_invalid(err, "TimeToLive is active on a different AttributeName: %.*s",
                              SHOWN(table->expiry.keys[0].name));
    if (enabled == was_enabled)
        return dynamo_invalid(err, "TimeToLive is already %s", enabled ? "enabled" : "disabled");
    return definition_set_expiry(table, enabled ? name : (struct bytes){0}, err) &&
           jsonb_format(&request->context, object, dynamo_answer_value(request, parameter));
}

bool dynamo_update_time_to_live(struct dynamo_request *request)
{
    return dynamo_transact(request, change_definition, &(struct table_change){apply_time_to_live});
}

static bool describe_time_to_live(struct dynamo_request *request, void *ctx)
{
    const struct dynamo_table *table;
    if (!open_table(request, &table)) return false;
    json_begin_object(&request->answer, "TimeToLiveDescription");
    json_put_text(&request->answer, "TimeToLiveStatus", table->expiry.key_count > 0 ? "ENABLED" : "DISABLED");
    if (table->expiry.key_count > 0) json_put_bytes(&request->answer, "AttributeName", table->expiry.keys[0].name);
    json_end_object(&request->answer);
    return true;
}

bool dynamo_describe_time_to_live(struct dynamo_request *request)
{
    return dynamo_transact(request, describe_time_to_live, NULL);
}

/* ---- tags ---- */

static bool add_tags(struct dynamo_request *request, struct dynamo_table *table)
{
    struct bytes tags = {0};
    if (!parameter_node(request->parameters, "Tags", JSON_KIND_ARRAY, &tags, request->err)) return false;
    if (json_count_or_zero(tags) == 0) return dynamo_invalid(request->err, "Tags must not be empty");
    return definition_add_tags(&request->context, tags, table);
}

static bool remove_tags(struct dynamo_request *request, struct dynamo_table *table)
{
    struct bytes keys = {0};
    if (!parameter_require(request->parameters, "TagKeys", request->err) ||
        !parameter_node(request->parameters, "TagKeys", JSON_KIND_ARRAY, &keys, request->err))
        return false;
    for (size_t i = 0; i < json_count_or_zero(keys); i++) {
        struct bytes key = jsonb_at(keys, i);
        size_t kept = 0;
        if (!json_expect(key, JSON_KIND_STRING, BYTES_LIT("An element of TagKeys"), request->err)) return false;
        for (size_t k = 0; k < table->tag_count; k++)
            if (!bytes_equal(table->tags[k].key, jsonb_string(key))) table->tags[kept++] = table->tags[k];
        table->tag_count = kept;
    }
    return true;
}

static bool list_tags(struct dynamo_request *request, void *ctx)
{
    const struct dynamo_table *table;
    if (!open_table(request, &table)) return false;
    definition_describe_tags(table, &request->answer);
    return true;
}

bool dynamo_tag_resource(struct dynamo_request *request)
{
    return parameter_require(request->parameters, "ResourceArn", request->err) &&
           dynamo_transact(request, change_definition, &(struct table_change){add_tags});
}

bool dynamo_untag_resource(struct dynamo_request *request)
{
    return parameter_require(request->parameters, "ResourceArn", request->err) &&
           dynamo_transact(request, change_definition, &(struct table_change){remove_tags});
}

bool dynamo_list_tags(struct dynamo_request *request)
{
    return parameter_require(request->parameters, "ResourceArn", request->err) &&
           dynamo_transact(request, list_tags, NULL);
}

/* ---- what tools ask before they begin ---- */

static bool describe_backups(struct dynamo_request *request, void *ctx)
{
    const struct dynamo_table *table;
    buf_put_text(dynamo_answer_value(request, "ContinuousBackupsDescription"),
                 "{\"ContinuousBackupsStatus\":\"DISABLED\","
                 "\"PointInTimeRecoveryDescription\":{\"PointInTimeRecoveryStatus\":\"DISABLED\"}}");
    return open_table(request, &table);
}

bool dynamo_describe_backups(struct dynamo_request *request)
{
    return dynamo_transact(request, describe_backups, NULL);
}

/* Cairn has no quota. The answer is the largest number that every client reads exactly. */
bool dynamo_describe_limits(struct dynamo_request *request)
{
    static const char *const limits[] = {"AccountMaxReadCapacityUnits", "AccountMaxWriteCapacityUnits",
                                         "TableMaxReadCapacityUnits", "TableMaxWriteCapacityUnits"};
    for (size_t i = 0; i < ARRAY_COUNT(limits); i++) json_put_u64(&request->answer, limits[i], (1ull << 53) - 1);
    return true;
}

bool dynamo_describe_endpoints(struct dynamo_request *request)
{
    enum { MINUTES_PER_DAY = 1440 };
    json_begin_array(&request->answer, "Endpoints");
    json_begin_object(&request->answer, NULL);
    json_put_text(&request->answer, "Address", request->host);
    json_put_u64(&request->answer, "CachePeriodInMinutes", MINUTES_PER_DAY);
    json_end_object(&request->answer);
    json_end_array(&request->answer);
    return true;
}
