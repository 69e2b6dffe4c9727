/* definition_print.c - writes the definition of a DynamoDB table as JSON and as SQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/hash.h"
#include "base/status.h"
#include "dynamo/definition.h"

/* ---- JSON: the stored form has what CreateTable takes, and a description has more ---- */

struct printer {
    struct json *out;
    const struct dynamo_table *table;
    struct arena *arena;
    const char *arn; /* NULL: the stored form */
};

void definition_describe_keys(struct json *out, const struct dynamo_index *index)
{
    json_begin_array(out, "KeySchema");
    for (size_t i = 0; i < index->key_count; i++) {
        json_begin_object(out, NULL);
        json_put_bytes(out, "AttributeName", index->keys[i].name);
        json_put_text(out, "KeyType", i == 0 ? "HASH" : "RANGE");
        json_end_object(out);
    }
    json_end_array(out);
}

static void print_declared(struct json *out, const struct dynamo_table *table)
{
    struct bytes seen[2 * (1 + GLOBAL_INDEXES_MAX + LOCAL_INDEXES_MAX)];
    size_t seen_count = 0;
    json_begin_array(out, "AttributeDefinitions");
    for (size_t i = 0; i <= table->index_count; i++) {
        const struct dynamo_index *index = i == 0 ? &table->primary : &table->indexes[i - 1];
        for (const struct dynamo_key *key = index->keys; key < index->keys + index->key_count; key++) {
            size_t at = 0;
            while (at < seen_count && !bytes_equal(seen[at], key->name)) at++;
            if (at < seen_count) continue;
            seen[seen_count++] = key->name;
            json_begin_object(out, NULL);
            json_put_bytes(out, "AttributeName", key->name);
            json_put_text(out, "AttributeType", attribute_type_names[key->type]);
            json_end_object(out);
        }
    }
    json_end_array(out);
}

static void print_throughput(const struct printer *printer, struct throughput throughput)
{
    if (printer->arn == NULL && throughput.reads == 0) return;
    json_begin_object(printer->out, "ProvisionedThroughput");
    json_put_i64(printer->out, "ReadCapacityUnits", throughput.reads);
    json_put_i64(printer->out, "WriteCapacityUnits", throughput.writes);
    if (printer->arn != NULL) json_put_i64(printer->out, "NumberOfDecreasesToday", 0);
    json_end_object(printer->out);
}

/* A description always has the warm throughput, because Terraform waits for its status. Without one that was given, it has the
 * numbers that DynamoDB starts with. */
static void print_warm_throughput(const struct printer *printer, const struct dynamo_index *index)
{
    struct throughput warm = index->warm;
    if (printer->arn != NULL) {
        struct throughput usual = printer->table->on_demand ? (struct throughput){12000, 4000} : index->throughput;
        warm = (struct throughput){warm.reads > 0 ? warm.reads : usual.reads,
                                   warm.writes > 0 ? warm.writes : usual.writes};
    } else if (warm.reads == 0 && warm.writes == 0) {
        return;
    }
    json_begin_object(printer->out, "WarmThroughput");
    if (warm.reads > 0) json_put_i64(printer->out, "ReadUnitsPerSecond", warm.reads);
    if (warm.writes > 0) json_put_i64(printer->out, "WriteUnitsPerSecond", warm.writes);
    if (printer->arn != NULL)
        json_put_text(printer->out, "Status", index->global && index->stored == NULL ? "CREATING" : "ACTIVE");
    json_end_object(printer->out);
}

static void print_capacity(const struct printer *printer, const struct dynamo_index *index)
{
    struct throughput most = index->on_demand_max;
    print_throughput(printer, index->throughput);
    print_warm_throughput(printer, index);
    if (most.reads == 0 && most.writes == 0) return;
    json_begin_object(printer->out, "OnDemandThroughput");
    json_put_i64(printer->out, "MaxReadRequestUnits", most.reads > 0 ? most.reads : -1);
    json_put_i64(printer->out, "MaxWriteRequestUnits", most.writes > 0 ? most.writes : -1);
    json_end_object(printer->out);
}

static void print_storage(const struct printer *printer)
{
    struct json *out = printer->out;
    bool described = printer->arn != NULL;
    if (printer->table->infrequent_access) {
        if (described) json_begin_object(out, "TableClassSummary");
        json_put_text(out, "TableClass", "STANDARD_INFREQUENT_ACCESS");
        if (described) json_end_object(out);
    }
    if (!printer->table->wants_encryption) return;
    json_begin_object(out, described ? "SSEDescription" : "SSESpecification");
    if (described) json_put_text(out, "Status", "DISABLED");
    else json_put_bool(out, "Enabled", true);
    json_end_object(out);
}

static void print_index(const struct printer *printer, const struct dynamo_index *index)
{
    static const char *const projections[] = {"ALL", "KEYS_ONLY", "INCLUDE"};
    struct json *out = printer->out;
    json_begin_object(out, NULL);
    json_put_bytes(out, "IndexName", index->name);
    definition_describe_keys(out, index);
    json_begin_object(out, "Projection");
    json_put_text(out, "ProjectionType", projections[index->projection]);
    if (index->included.p != NULL) {
        json_begin_array(out, "NonKeyAttributes");
        for (size_t i = 0; i < jsonb_count(index->included); i++)
            json_put_bytes(out, NULL, jsonb_string(jsonb_at(index->included, i)));
        json_end_array(out);
    }
    json_end_object(out);
    if (index->global) print_capacity(printer, index);
    if (printer->arn != NULL) {
        json_put_text(out, "IndexArn", arena_printf(printer->arena, "%s/index/%.*s", printer->arn, SHOWN(index->name)));
        if (index->global) json_put_text(out, "IndexStatus", index->stored != NULL ? "ACTIVE" : "CREATING");
        if (index->global && index->stored == NULL) json_put_bool(out, "Backfilling", true);
    }
    json_end_object(out);
}

static void print_indexes(const struct printer *printer, bool global)
{
    bool begun = false;
    for (size_t i = 0; i < printer->table->index_count; i++) {
        if (printer->table->indexes[i].global != global) continue;
        if (!begun) json_begin_array(printer->out, global ? "GlobalSecondaryIndexes" : "LocalSecondaryIndexes");
        begun = true;
        print_index(printer, &printer->table->indexes[i]);
    }
    if (begun) json_end_array(printer->out);
}

static void print_table(const struct printer *printer)
{
    const struct dynamo_table *table = printer->table;
    json_put_bytes(printer->out, "TableName", table->name);
    json_put_bytes(printer->out, "TableId", table->id);
    json_put_i64(printer->out, "CreationDateTime", table->created_s);
    json_put_bool(printer->out, "DeletionProtectionEnabled", table->deletion_protected);
    definition_describe_keys(printer->out, &table->primary);
    print_declared(printer->out, table);
    print_capacity(printer, &table->primary);
    print_storage(printer);
    print_indexes(printer, true);
    print_indexes(printer, false);
    if (!table->stream.enabled) return;
    json_begin_object(printer->out, "StreamSpecification");
    json_put_bool(printer->out, "StreamEnabled", true);
    json_put_text(printer->out, "StreamViewType", stream_view_names[table->stream.view]);
    json_end_object(printer->out);
    if (printer->arn == NULL) {
        json_put_u64(printer->out, "StreamSince", table->stream.since);
        return;
    }
    json_put_text(printer->out, "LatestStreamLabel", definition_stream_label(printer->arena, table));
    json_put_text(printer->out, "LatestStreamArn", definition_stream_arn(printer->arena, table));
}

static const char *table_arn(struct arena *arena, const struct dynamo_table *table)
{
    return arena_printf(arena, "arn:aws:dynamodb:local:000000000000:table/%.*s", (int)table->name.n,
                        (const char *)table->name.p);
}

const char *definition_stream_label(struct arena *arena, const struct dynamo_table *table)
{
    uint64_t ms = hlc_ms(table->stream.since);
    time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    char text[32] = "";
    if (gmtime_r(&seconds, &parts) != NULL) strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &parts);
    return arena_printf(arena, "%s.%03u", text, (unsigned)(ms % 1000));
}

const char *definition_stream_arn(struct arena *arena, const struct dynamo_table *table)
{
    return arena_printf(arena, "%s/stream/%s", table_arn(arena, table), definition_stream_label(arena, table));
}

void definition_describe(struct arena *arena, const struct dynamo_table *table, struct json *out)
{
    const char *arn = table_arn(arena, table);
    print_table(&(struct printer){out, table, arena, arn});
    json_put_text(out, "TableArn", arn);
    if (!table->on_demand) return;
    json_begin_object(out, "BillingModeSummary");
    json_put_text(out, "BillingMode", "PAY_PER_REQUEST");
    json_put_i64(out, "LastUpdateToPayPerRequestDateTime", table->created_s);
    json_end_object(out);
}

void definition_describe_tags(const struct dynamo_table *table, struct json *out)
{
    json_begin_array(out, "Tags");
    for (size_t i = 0; i < table->tag_count; i++) {
        json_begin_object(out, NULL);
        json_put_bytes(out, "Key", table->tags[i].key);
        json_put_bytes(out, "Value", table->tags[i].value);
        json_end_object(out);
    }
    json_end_array(out);
}

const char *definition_stored_text(struct arena *arena, const struct dynamo_table *table)
{
    struct buf text = {0};
    struct json out = {&text};
    json_begin_object(&out, NULL);
    print_table(&(struct printer){&out, table, arena, NULL});
    json_put_text(&out, "BillingMode", table->on_demand ? "PAY_PER_REQUEST" : "PROVISIONED");
    if (table->expiry.key_count > 0) json_put_bytes(&out, "TimeToLiveAttribute", table->expiry.keys[0].name);
    definition_describe_tags(table, &out);
    json_end_object(&out);
    const char *stored = arena_string(arena, buf_view(&text));
    buf_deinit(&text);
    return stored;
}

/* ---- names in SQL. Those of indexes have a colon, which the name of a client's table can't have. ---- */

void definition_relation_name(struct bytes table_name, char out[NAME_BYTES_MAX + 1])
{
    if (table_name.n > NAME_BYTES_MAX) {
        snprintf(out, NAME_BYTES_MAX + 1, "%.46s~%016" PRIx64, (const char *)table_name.p, hash64(table_name, 0));
        return;
    }
    memcpy(out, table_name.p, table_name.n);
    out[table_name.n] = 0;
}

void definition_index_name(const struct dynamo_table *table, const struct dynamo_index *index,
                           char out[NAME_BYTES_MAX + 1])
{
    uint64_t hash = hash64(index->name, hash64(table->name, 0));
    for (size_t i = 0; i < index->key_count; i++) hash = hash64(index->keys[i].name, hash + index->keys[i].type);
    snprintf(out, NAME_BYTES_MAX + 1, "%.*s:%.*s:%012" PRIx64, (int)MIN(table->name.n, 24u),
             (const char *)table->name.p, (int)MIN(index->name.n, 24u), (const char *)index->name.p, hash >> 16);
}

static const uint32_t key_types[] = {TYPE_TEXT, TYPE_NUMERIC, TYPE_BYTEA}; /* by enum attribute_type */

static bool has_keys(const struct index *stored, const struct dynamo_index *index, bool with_slot)
{
    bool fits = stored->valid && stored->key_count == index->order_count + with_slot &&
                (!with_slot || stored->keys[0].type == TYPE_INT4);
    for (size_t i = 0; fits && i < index->order_count; i++)
        fits = stored->keys[i + with_slot].type == key_types[index->keys[i].type];
    return fits;
}

static void bind_index(const struct dynamo_table *table, struct dynamo_index *index)
{
    char name[NAME_BYTES_MAX + 1];
    definition_index_name(table, index, name);
    for (size_t i = 0; i < table->relation->index_count; i++) {
        const struct index *stored = &table->relation->indexes[i];
        if (strcmp(stored->name, name) == 0 && has_keys(stored, index, index != &table->expiry)) index->stored = stored;
    }
}

bool definition_bind(struct dynamo_table *table, const struct relation *relation)
{
    const struct index *primary = relation_primary(relation);
    if (primary == NULL || !has_keys(primary, &table->primary, true) ||
        relation->column_count != slot_column(table) + 1 || relation->columns[item_column(table)].type != TYPE_JSONB ||
        !relation->columns[item_column(table)].not_null)
        return false;
    for (size_t i = 0; i < primary->key_count; i++)
        if (primary->keys[i].column != (int)(i == 0 ? slot_column(table) : i - 1)) return false;
    table->relation = relation;
    table->primary.stored = primary;
    for (size_t i = 0; i < table->index_count; i++) bind_index(table, &table->indexes[i]);
    if (table->expiry.key_count > 0) bind_index(table, &table->expiry);
    return true;
}

/* ---- SQL ---- */

void definition_put_sql_name(const char *name, struct buf *out)
{
    buf_put_text(out, DYNAMO_SCHEMA ".");
    sql_quote_identifier(bytes_str(name), out);
}

/* NULL where the attribute is missing or has another type. */
static void put_key_text(const struct dynamo_key *key, struct buf *out)
{
    buf_put_text(out, "(item -> ");
    sql_quote_literal(key->name, out);
    buf_printf(out, " ->> '%s')", attribute_type_names[key->type]);
}

static void put_key_value(const struct dynamo_key *key, struct buf *out)
{
    buf_put_text(out, key->type == ATTRIBUTE_BINARY ? "(decode(" : "(");
    put_key_text(key, out);
    buf_put_text(out, key->type == ATTRIBUTE_BINARY   ? ", 'base64'))"
                      : key->type == ATTRIBUTE_NUMBER ? "::numeric)"
                                                      : ")");
}

static void put_slot(const struct dynamo_key *key, struct buf *out)
{
    buf_put_text(out, "(hashtext");
    put_key_text(key, out);
    buf_put_u8(out, ')');
}

/* As SQL's hashtext computes it. */
struct value definition_slot(struct arena *arena, const struct attribute *hash_key)
{
    return value_int((int32_t)hash64(attribute_scalar_text(arena, hash_key), 0));
}

/* Items whose attribute is empty or too long for a key may be older than the index. As in DynamoDB, it leaves them out.
 * A secondary index ends in the table's keys; calling it unique spares each entry a second copy of them. */
void definition_put_create_index(const struct dynamo_table *table, const struct dynamo_index *index, bool online,
                                 struct buf *out)
{
    char name[NAME_BYTES_MAX + 1];
    bool is_expiry = index == &table->expiry;
    buf_printf(out, "CREATE %sINDEX %s", is_expiry ? "" : "UNIQUE ", online ? "CONCURRENTLY " : "");
    definition_index_name(table, index, name);
    sql_quote_identifier(bytes_str(name), out);
    buf_put_text(out, " ON ");
    definition_relation_name(table->name, name);
    definition_put_sql_name(name, out);
    buf_put_text(out, " (");
    if (!is_expiry) put_slot(index->keys, out);
    for (size_t i = 0; i < index->order_count; i++) {
        if (!is_expiry) buf_put_text(out, ", ");
        put_key_value(&index->keys[i], out);
    }
    for (size_t i = 0; i < index->key_count; i++) {
        int bytes_max = i == 0 ? HASH_KEY_BYTES_MAX : RANGE_KEY_BYTES_MAX;
        buf_put_text(out, i == 0 ? ") WHERE octet_length" : " AND octet_length");
        put_key_text(&index->keys[i], out);
        buf_printf(out, " BETWEEN 1 AND %d",
                   index->keys[i].type == ATTRIBUTE_BINARY ? (bytes_max + 2) / 3 * 4 : bytes_max);
    }
    buf_put_text(out, ";\n");
}

void definition_put_create_table(struct arena *arena, const struct dynamo_table *table, struct buf *out)
{
    static const char *const types[] = {"text", "numeric", "bytea"};
    const struct dynamo_key *keys = table->primary.keys;
    char name[NAME_BYTES_MAX + 1], primary_name[NAME_BYTES_MAX + 1];
    definition_relation_name(table->name, name);
    definition_index_name(table, &table->primary, primary_name);
    buf_put_text(out, "CREATE TABLE ");
    definition_put_sql_name(name, out);
    for (size_t i = 0; i < table->primary.key_count; i++) {
        buf_printf(out, "%s %s GENERATED ALWAYS AS ", i == 0 ? " (pk" : "sk", types[keys[i].type]);
        put_key_value(&keys[i], out);
        buf_put_text(out, " STORED, ");
    }
    buf_put_text(out, "item jsonb NOT NULL, slot integer GENERATED ALWAYS AS ");
    put_slot(keys, out);
    buf_put_text(out, " STORED, CONSTRAINT ");
    sql_quote_identifier(bytes_str(primary_name), out);
    buf_printf(out, " PRIMARY KEY (slot, pk%s));\nCOMMENT ON TABLE ", table->primary.key_count == 2 ? ", sk" : "");
    definition_put_sql_name(name, out);
    buf_put_text(out, " IS ");
    sql_quote_literal(bytes_str(definition_stored_text(arena, table)), out);
    buf_put_text(out, ";\n");
    for (size_t i = 0; i < table->index_count; i++) definition_put_create_index(table, &table->indexes[i], false, out);
    if (table->expiry.key_count > 0) definition_put_create_index(table, &table->expiry, false, out);
}
