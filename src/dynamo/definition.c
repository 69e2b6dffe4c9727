/* definition.c - reads, checks and changes the definition of a DynamoDB table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "dynamo/definition.h"

#include <stdio.h>

#include "base/status.h"

enum {
    TABLE_NAME_MIN = 3,
    TABLE_NAME_MAX = 255,
    KEY_NAME_MAX = 255,
    INCLUDED_MAX = 100,
    DECLARED_MAX = 2 * (1 + GLOBAL_INDEXES_MAX + LOCAL_INDEXES_MAX),
    TAG_KEY_MAX = 128,
    TAG_VALUE_MAX = 256,
};

/* AttributeDefinitions. */
struct declared {
    struct dynamo_key keys[DECLARED_MAX];
    size_t count;
};

bool definition_check_name(struct bytes name, const char *parameter, struct sql_error *err)
{
    bool valid = name.n >= TABLE_NAME_MIN && name.n <= TABLE_NAME_MAX;
    for (size_t i = 0; valid && i < name.n; i++) {
        uint8_t c = name.p[i];
        valid = ascii_is_letter(c) || ascii_is_digit(c) || c == '_' || c == '.' || c == '-';
    }
    return valid ||
           dynamo_invalid(err, "%s must have a length of %d to %d, and only the characters a-z A-Z 0-9 _ . -: '%.*s'",
                          parameter, TABLE_NAME_MIN, TABLE_NAME_MAX, SHOWN(name));
}

static bool check_key_name(struct bytes name, struct sql_error *err)
{
    return (name.n >= 1 && name.n <= KEY_NAME_MAX) ||
           dynamo_invalid(err, "The AttributeName of a key, or in a projection, must have a length of 1 to %d",
                          KEY_NAME_MAX);
}

static const struct dynamo_key *find_key(const struct dynamo_key *keys, size_t count, struct bytes name)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal(keys[i].name, name)) return &keys[i];
    return NULL;
}

struct dynamo_index *definition_find_index(const struct dynamo_table *table, struct bytes name)
{
    for (size_t i = 0; i < table->index_count; i++)
        if (bytes_equal(table->indexes[i].name, name)) return &table->indexes[i];
    return NULL;
}

static const struct dynamo_key *find_key_in_use(const struct dynamo_table *table, struct bytes name)
{
    const struct dynamo_key *key = find_key(table->primary.keys, table->primary.key_count, name);
    for (size_t i = 0; key == NULL && i < table->index_count; i++)
        key = find_key(table->indexes[i].keys, table->indexes[i].key_count, name);
    return key;
}

bool index_projects(const struct dynamo_index *index, struct bytes attribute)
{
    if (index->projection == PROJECTION_ALL || find_key(index->keys, index->order_count, attribute) != NULL)
        return true;
    for (size_t i = 0; i < json_count_or_zero(index->included); i++)
        if (bytes_equal(jsonb_string(jsonb_at(index->included, i)), attribute)) return true;
    return false;
}

/* ---- keys ---- */

static bool read_declared(struct bytes request, const struct dynamo_table *table, struct declared *out,
                          struct sql_error *err)
{
    static const char *const types[] = {"S", "N", "B", NULL}; /* by enum attribute_type */
    struct bytes list = {0};
    out->count = 0;
    if (!parameter_node(request, "AttributeDefinitions", JSON_KIND_ARRAY, &list, err)) return false;
    if (json_count_or_zero(list) > DECLARED_MAX) return dynamo_invalid(err, "There are too many AttributeDefinitions");
    for (size_t i = 0; i < json_count_or_zero(list); i++) {
        struct bytes entry = jsonb_at(list, i), name = {0};
        int type = 0;
        if (!parameters_check(entry, "AttributeName AttributeType", err) ||
            !parameter_text(entry, "AttributeName", &name, err) || !check_key_name(name, err) ||
            !parameter_require(entry, "AttributeType", err) ||
            !parameter_choice(entry, "AttributeType", types, &type, err))
            return false;
        if (find_key(out->keys, out->count, name) != NULL)
            return dynamo_invalid(err, "Duplicate AttributeName in AttributeDefinitions: %.*s", SHOWN(name));
        const struct dynamo_key *in_use = find_key_in_use(table, name);
        if (in_use != NULL && (int)in_use->type != type)
            return dynamo_invalid(err, "The key attribute %.*s can't be redefined with another type", SHOWN(name));
        out->keys[out->count++] = (struct dynamo_key){name, (enum attribute_type)type};
    }
    return true;
}

#define SEVERAL_ATTRIBUTES \
    "A KeySchema has a hash key, and may have a range key after it. Keys of several attributes are not supported"

static bool read_keys(struct bytes object, const struct declared *declared, struct dynamo_index *out,
                      struct sql_error *err)
{
    struct bytes list = {0};
    if (!parameter_node(object, "KeySchema", JSON_KIND_ARRAY, &list, err)) return false;
    out->key_count = out->order_count = json_count_or_zero(list);
    if (out->key_count > 2) return dynamo_invalid(err, SEVERAL_ATTRIBUTES);
    if (out->key_count < 1) return dynamo_invalid(err, "A KeySchema has a hash key, and may have a range key after it");
    for (size_t i = 0; i < out->key_count; i++) {
        struct bytes entry = jsonb_at(list, i), name = {0}, role = {0};
        if (!parameters_check(entry, "AttributeName KeyType", err) ||
            !parameter_text(entry, "AttributeName", &name, err) || !check_key_name(name, err) ||
            !parameter_text(entry, "KeyType", &role, err))
            return false;
        if (i != 0 && out->global && text_is(role, "HASH")) return dynamo_invalid(err, SEVERAL_ATTRIBUTES);
        if (!text_is(role, i == 0 ? "HASH" : "RANGE"))
            return dynamo_invalid(err, "Invalid KeySchema: the first KeyType must be HASH, and the second RANGE");
        const struct dynamo_key *key = find_key(declared->keys, declared->count, name);
        if (key == NULL)
            return dynamo_invalid(err, INVALID_VALUES "The key attribute %.*s is not in AttributeDefinitions",
                                  SHOWN(name));
        if (find_key(out->keys, i, name) != NULL)
            return dynamo_invalid(err, "The hash key and the range key of a KeySchema have the same name");
        out->keys[i] = *key;
    }
    return true;
}

static void add_table_keys(const struct dynamo_table *table, struct dynamo_index *index)
{
    for (size_t i = 0; i < table->primary.key_count; i++)
        if (find_key(index->keys, index->key_count, table->primary.keys[i].name) == NULL)
            index->keys[index->order_count++] = table->primary.keys[i];
}

/* ---- settings ---- */

#define CAPACITY_PARAMETERS "ProvisionedThroughput OnDemandThroughput WarmThroughput"

static bool is_given(struct throughput units) { return units.reads > 0 || units.writes > 0; }

static bool read_throughput(struct bytes object, const struct dynamo_table *table, struct throughput *out,
                            struct sql_error *err)
{
    struct bytes node = {0};
    if (!parameter_node(object, "ProvisionedThroughput", JSON_KIND_OBJECT, &node, err)) return false;
    if (node.p == NULL) return true;
    if (table->on_demand)
        return dynamo_invalid(err, INVALID_VALUES "ProvisionedThroughput can't be given with PAY_PER_REQUEST");
    return parameters_check(node, "ReadCapacityUnits WriteCapacityUnits", err) &&
           parameter_require(node, "ReadCapacityUnits", err) && parameter_require(node, "WriteCapacityUnits", err) &&
           parameter_integer(node, "ReadCapacityUnits", 1, INT64_MAX, &out->reads, err) &&
           parameter_integer(node, "WriteCapacityUnits", 1, INT64_MAX, &out->writes, err);
}

/* An update may give one member alone. With a minimum of -1, that value removes the limit. */
static bool read_units(struct bytes object, const char *parameter, const char *reads, const char *writes, int64_t min,
                       struct throughput *out, struct sql_error *err)
{
    struct bytes node = {0};
    char known[64];
    if (!parameter_node(object, parameter, JSON_KIND_OBJECT, &node, err)) return false;
    if (node.p == NULL) return true;
    snprintf(known, sizeof known, "%s %s", reads, writes);
    if (!parameters_check(node, known, err) || !parameter_integer(node, reads, min, INT64_MAX, &out->reads, err) ||
        !parameter_integer(node, writes, min, INT64_MAX, &out->writes, err))
        return false;
    *out = (struct throughput){MAX(out->reads, 0), MAX(out->writes, 0)};
    return true;
}

static bool read_capacity(struct bytes object, const struct dynamo_table *table, struct dynamo_index *index,
                          struct sql_error *err)
{
    if (!read_throughput(object, table, &index->throughput, err) ||
        !read_units(object, "WarmThroughput", "ReadUnitsPerSecond", "WriteUnitsPerSecond", 1, &index->warm, err) ||
        !read_units(object, "OnDemandThroughput", "MaxReadRequestUnits", "MaxWriteRequestUnits", -1,
                    &index->on_demand_max, err))
        return false;
    return table->on_demand || !is_given(index->on_demand_max) ||
           dynamo_invalid(err, INVALID_VALUES "OnDemandThroughput needs the BillingMode PAY_PER_REQUEST");
}

/* A key of the user's own would decide who can read the table, so that is refused. */
static bool read_encryption(struct bytes request, struct dynamo_table *table, struct sql_error *err)
{
    static const char *const types[] = {"KMS", "AES256", NULL};
    struct bytes node = {0}, key = {0};
    int type = 0;
    if (!parameter_node(request, "SSESpecification", JSON_KIND_OBJECT, &node, err)) return false;
    if (node.p == NULL) return true;
    table->wants_encryption = false;
    if (!parameter_flag(node, "Enabled", &table->wants_encryption, err)) return false;
    if (!table->wants_encryption) return true;
    if (!parameters_check(node, "Enabled SSEType KMSMasterKeyId", err) ||
        !parameter_choice(node, "SSEType", types, &type, err) || !parameter_text(node, "KMSMasterKeyId", &key, err))
        return false;
    return key.n == 0 || text_is(key, "alias/aws/dynamodb") ||
           dynamo_invalid(err,
                          "SSESpecification with a KMSMasterKeyId is not supported: Cairn does not encrypt tables");
}

const char *const stream_view_names[] = {"KEYS_ONLY", "NEW_IMAGE", "OLD_IMAGE", "NEW_AND_OLD_IMAGES", NULL};

static bool read_stream(struct bytes request, struct dynamo_stream *stream, struct sql_error *err)
{
    struct bytes node = {0};
    bool enabled = false;
    int view = 0;
    if (!parameter_node(request, "StreamSpecification", JSON_KIND_OBJECT, &node, err)) return false;
    if (node.p == NULL) return true;
    if (!parameters_check(node, "StreamEnabled StreamViewType", err) ||
        !parameter_flag(node, "StreamEnabled", &enabled, err) ||
        !parameter_choice(node, "StreamViewType", stream_view_names, &view, err))
        return false;
    if (enabled && !parameter_is_given(node, "StreamViewType"))
        return dynamo_invalid(err,
                              INVALID_VALUES "StreamSpecification needs a StreamViewType if StreamEnabled is true");
    if (enabled && stream->enabled) return dynamo_invalid(err, "Table already has an enabled stream");
    *stream = (struct dynamo_stream){enabled, (enum stream_view)view};
    return true;
}

static bool read_settings(struct bytes request, struct dynamo_table *table, struct sql_error *err)
{
    static const char *const modes[] = {"PROVISIONED", "PAY_PER_REQUEST", NULL};
    static const char *const classes[] = {"STANDARD", "STANDARD_INFREQUENT_ACCESS", NULL};
    int mode = table->on_demand, table_class = table->infrequent_access;
    if (!parameter_choice(request, "BillingMode", modes, &mode, err) ||
        !parameter_choice(request, "TableClass", classes, &table_class, err) ||
        !parameter_flag(request, "DeletionProtectionEnabled", &table->deletion_protected, err) ||
        !read_stream(request, &table->stream, err) || !read_encryption(request, table, err))
        return false;
    table->on_demand = mode == 1;
    table->infrequent_access = table_class == 1;
    for (size_t i = 0; i <= table->index_count; i++) {
        struct dynamo_index *index = i == 0 ? &table->primary : &table->indexes[i - 1];
        *(table->on_demand ? &index->throughput : &index->on_demand_max) = (struct throughput){0};
    }
    if (!read_capacity(request, table, &table->primary, err)) return false;
    return table->on_demand || table->primary.throughput.reads > 0 ||
           dynamo_invalid(err,
                          INVALID_VALUES "ProvisionedThroughput is required unless BillingMode is PAY_PER_REQUEST");
}

static bool is_tag_text(struct bytes text, size_t characters_max)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c < 0x80 && !ascii_is_letter(c) && !ascii_is_digit(c) && strchr(" +-=._:/@", c) == NULL) return false;
    }
    return utf8_length(text) <= characters_max;
}

bool definition_add_tags(struct sql_context *context, struct bytes tags, struct dynamo_table *table)
{
    struct sql_error *err = context->error;
    for (size_t i = 0; i < json_count_or_zero(tags); i++) {
        struct bytes entry = jsonb_at(tags, i);
        struct dynamo_tag tag = {0};
        if (!parameters_check(entry, "Key Value", err) || !parameter_text(entry, "Key", &tag.key, err) ||
            !parameter_require(entry, "Value", err) || !parameter_text(entry, "Value", &tag.value, err))
            return false;
        if (tag.key.n == 0 || !is_tag_text(tag.key, TAG_KEY_MAX) || !is_tag_text(tag.value, TAG_VALUE_MAX) ||
            text_is(utf8_clip(tag.key, 4), "aws:"))
            return dynamo_invalid(
                err, "A tag has a Key of 1 to %d, and a Value of up to %d letters, digits, spaces and + - = . _ : / @",
                TAG_KEY_MAX, TAG_VALUE_MAX);
        size_t at = 0;
        while (at < table->tag_count && !bytes_equal(table->tags[at].key, tag.key)) at++;
        if (at == TABLE_TAGS_MAX) return dynamo_invalid(err, "A table can have at most %d Tags", TABLE_TAGS_MAX);
        if (at == table->tag_count)
            table->tags = arena_grow(context->arena, table->tags, table->tag_count++, sizeof tag);
        table->tags[at] = tag;
    }
    return true;
}

bool definition_set_expiry(struct dynamo_table *table, struct bytes attribute, struct sql_error *err)
{
    table->expiry = (struct dynamo_index){.name = BYTES_LIT("+ttl")};
    if (attribute.p == NULL) return true;
    table->expiry.keys[0] = (struct dynamo_key){attribute, ATTRIBUTE_NUMBER};
    table->expiry.key_count = table->expiry.order_count = 1;
    return check_key_name(attribute, err);
}

/* ---- indexes ---- */

static bool read_projection(struct bytes object, struct dynamo_index *index, struct sql_error *err)
{
    static const char *const types[] = {"ALL", "KEYS_ONLY", "INCLUDE", NULL};
    struct bytes node = {0};
    int type = 0;
    if (!parameter_require(object, "Projection", err) ||
        !parameter_node(object, "Projection", JSON_KIND_OBJECT, &node, err) ||
        !parameters_check(node, "ProjectionType NonKeyAttributes", err) ||
        !parameter_require(node, "ProjectionType", err) ||
        !parameter_choice(node, "ProjectionType", types, &type, err) ||
        !parameter_node(node, "NonKeyAttributes", JSON_KIND_ARRAY, &index->included, err))
        return false;
    index->projection = (enum index_projection)type;
    size_t count = json_count_or_zero(index->included);
    if (type == PROJECTION_INCLUDE ? count == 0 || count > INCLUDED_MAX : index->included.p != NULL)
        return dynamo_invalid(
            err, "The ProjectionType INCLUDE takes 1 to %d NonKeyAttributes, and the others take none", INCLUDED_MAX);
    for (size_t i = 0; i < count; i++) {
        struct bytes name = jsonb_at(index->included, i);
        if (!json_expect(name, JSON_KIND_STRING, BYTES_LIT("An element of NonKeyAttributes"), err) ||
            !check_key_name(jsonb_string(name), err))
            return false;
        for (size_t k = 0; k < i; k++)
            if (bytes_equal(name, jsonb_at(index->included, k)))
                return dynamo_invalid(err, "Duplicate element in NonKeyAttributes: %.*s", SHOWN(jsonb_string(name)));
    }
    return true;
}

static bool check_local_index(const struct dynamo_table *table, const struct dynamo_index *index, struct sql_error *err)
{
    if (table->primary.key_count != 2 || index->key_count != 2)
        return dynamo_invalid(err, INVALID_VALUES "A local index needs a range key, and so does its table");
    return bytes_equal(index->keys[0].name, table->primary.keys[0].name) ||
           dynamo_invalid(err, INVALID_VALUES "A local index must have the same hash key as its table");
}

static bool add_index(struct sql_context *context, struct bytes object, bool global, const struct declared *declared,
                      struct dynamo_table *table)
{
    struct sql_error *err = context->error;
    struct dynamo_index index = {.global = global};
    if (!parameters_check(
            object, global ? "IndexName KeySchema Projection " CAPACITY_PARAMETERS : "IndexName KeySchema Projection",
            err) ||
        !parameter_text(object, "IndexName", &index.name, err) ||
        !definition_check_name(index.name, "IndexName", err) || !read_keys(object, declared, &index, err) ||
        !read_projection(object, &index, err) || !read_capacity(object, table, &index, err) ||
        (!global && !check_local_index(table, &index, err)))
        return false;
    if (definition_find_index(table, index.name) != NULL)
        return dynamo_invalid(err, "Duplicate index name: %.*s already exists", SHOWN(index.name));
    size_t alike = 0, most = global ? GLOBAL_INDEXES_MAX : LOCAL_INDEXES_MAX;
    for (size_t i = 0; i < table->index_count; i++) alike += table->indexes[i].global == global;
    if (alike == most)
        return dynamo_invalid(err, "A table can have at most %zu %s indexes", most, global ? "global" : "local");
    add_table_keys(table, &index);
    table->indexes = arena_grow(context->arena, table->indexes, table->index_count, sizeof index);
    table->indexes[table->index_count++] = index;
    return true;
}

static bool add_indexes(struct sql_context *context, struct bytes request, bool global, const struct declared *declared,
                        struct dynamo_table *table)
{
    const char *parameter = global ? "GlobalSecondaryIndexes" : "LocalSecondaryIndexes";
    struct bytes list = {0};
    if (!parameter_node(request, parameter, JSON_KIND_ARRAY, &list, context->error)) return false;
    if (list.p != NULL && jsonb_count(list) == 0)
        return dynamo_invalid(context->error, "%s must not be empty", parameter);
    for (size_t i = 0; i < json_count_or_zero(list); i++)
        if (!add_index(context, jsonb_at(list, i), global, declared, table)) return false;
    return true;
}

static bool update_index(struct sql_context *context, struct bytes entry, const struct declared *declared,
                         struct dynamo_table *table)
{
    struct sql_error *err = context->error;
    if (!parameters_check(entry, "Create Update Delete", err)) return false;
    if (jsonb_count(entry) != 1)
        return dynamo_invalid(err, "An element of GlobalSecondaryIndexUpdates has one of Create, Update and Delete");
    struct bytes verb = jsonb_key_at(entry, 0), object = jsonb_at(entry, 0), name = {0};
    if (text_is(verb, "Create")) return add_index(context, object, true, declared, table);
    if (!parameters_check(object, "IndexName " CAPACITY_PARAMETERS, err) ||
        !parameter_text(object, "IndexName", &name, err))
        return false;
    struct dynamo_index *index = definition_find_index(table, name);
    if (index == NULL || !index->global)
        return sql_fail(err, DYNAMO_NOT_FOUND, "Requested resource not found: Index: %.*s not found", SHOWN(name));
    if (text_is(verb, "Update")) return read_capacity(object, table, index, err);
    table->index_count--;
    memmove(index, index + 1, (size_t)(table->indexes + table->index_count - index) * sizeof *index);
    return true;
}

/* ---- tables ---- */

static bool read_table(struct sql_context *context, struct bytes request, struct dynamo_table *out)
{
    struct sql_error *err = context->error;
    struct declared declared;
    struct bytes tags = {0};
    if (!read_declared(request, out, &declared, err) || !read_keys(request, &declared, &out->primary, err) ||
        !read_settings(request, out, err) || !add_indexes(context, request, true, &declared, out) ||
        !add_indexes(context, request, false, &declared, out) ||
        !parameter_node(request, "Tags", JSON_KIND_ARRAY, &tags, err) || !definition_add_tags(context, tags, out))
        return false;
    for (size_t i = 0; i < declared.count; i++)
        if (find_key_in_use(out, declared.keys[i].name) == NULL)
            return dynamo_invalid(err, INVALID_VALUES "AttributeDefinitions has %.*s, which no KeySchema uses",
                                  SHOWN(declared.keys[i].name));
    return true;
}

bool definition_read(struct sql_context *context, struct bytes request, struct dynamo_table *out)
{
    *out = (struct dynamo_table){0};
    return parameter_text(request, "TableName", &out->name, context->error) &&
           definition_check_name(out->name, "TableName", context->error) && read_table(context, request, out);
}

bool definition_read_stored(struct sql_context *context, struct bytes text, struct dynamo_table *out)
{
    struct sql_error *err = context->error;
    struct value parsed;
    struct bytes expiry = {0};
    *out = (struct dynamo_table){0};
    if (!jsonb_parse(context, text, &parsed)) return false;
    struct bytes stored = value_view(parsed);
    int64_t since = 0;
    bool ok = parameters_check(
                  stored, DEFINITION_PARAMETERS " TableId CreationDateTime TimeToLiveAttribute StreamSince", err) &&
              parameter_integer(stored, "StreamSince", 1, INT64_MAX, &since, err) &&
              parameter_require(stored, "TableName", err) && parameter_text(stored, "TableName", &out->name, err) &&
              parameter_text(stored, "TableId", &out->id, err) &&
              parameter_integer(stored, "CreationDateTime", 0, INT64_MAX, &out->created_s, err) &&
              parameter_text(stored, "TimeToLiveAttribute", &expiry, err) && read_table(context, stored, out) &&
              definition_set_expiry(out, expiry, err);
    out->stream.since = (hlc_t)since;
    return ok;
}

bool definition_update(struct sql_context *context, struct bytes request, struct dynamo_table *table)
{
    struct sql_error *err = context->error;
    struct declared declared;
    struct bytes updates = {0};
    if (!read_declared(request, table, &declared, err) || !read_settings(request, table, err) ||
        !parameter_node(request, "GlobalSecondaryIndexUpdates", JSON_KIND_ARRAY, &updates, err))
        return false;
    if (json_count_or_zero(updates) > GLOBAL_INDEXES_MAX)
        return dynamo_invalid(err, "GlobalSecondaryIndexUpdates can have at most %d elements", GLOBAL_INDEXES_MAX);
    for (size_t i = 0; i < json_count_or_zero(updates); i++)
        if (!update_index(context, jsonb_at(updates, i), &declared, table)) return false;
    return true;
}

struct attribute index_projection_of(struct arena *arena, const struct dynamo_index *index,
                                     const struct attribute *item)
{
    if (index->projection == PROJECTION_ALL) return *item;
    struct attribute projected = {.type = ATTRIBUTE_MAP};
    for (size_t i = 0; i < item->count; i++)
        if (index_projects(index, item->children[i].name))
            attribute_insert(arena, &projected, projected.count, item->children[i]);
    return projected;
}
