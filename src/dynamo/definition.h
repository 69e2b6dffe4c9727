/* definition.h - what a DynamoDB table is: its keys, indexes and settings, and the SQL relation that holds it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   reads a definition from CreateTable's parameters, changes it, and writes it as a description, as SQL, and in
 *            its stored form, which is the relation's comment: CreateTable's JSON with a few more members.
 * Ownership: a definition points into the context's arena and into the jsonb that it was read from.
 * Threading: pure. */
#ifndef CAIRN_DYNAMO_DEFINITION_H
#define CAIRN_DYNAMO_DEFINITION_H

#include "base/hlc.h"
#include "base/json.h"
#include "dynamo/attribute.h"
#include "sql/catalog/schema.h"

#define DYNAMO_SCHEMA "dynamodb"

enum { GLOBAL_INDEXES_MAX = 20, LOCAL_INDEXES_MAX = 5, TABLE_TAGS_MAX = 50, ORDER_KEYS_MAX = 4 };
enum { HASH_KEY_BYTES_MAX = 2048, RANGE_KEY_BYTES_MAX = 1024 };

struct dynamo_key {
    struct bytes name;
    enum attribute_type type;
};

struct throughput {
    int64_t reads, writes; /* shown, never enforced */
};

enum index_projection { PROJECTION_ALL, PROJECTION_KEYS_ONLY, PROJECTION_INCLUDE };

/* A secondary index, or the table's own order. */
struct dynamo_index {
    struct bytes name; /* empty for the table */
    bool global;
    /* Its own key_count keys, then those of the table that are not among them. Entries are sorted by the slot of the first,
     * then by all order_count of them. */
    struct dynamo_key keys[ORDER_KEYS_MAX];
    size_t key_count, order_count;
    enum index_projection projection;
    struct bytes included;                             /* a jsonb array of names */
    struct throughput throughput, on_demand_max, warm; /* 0: not given */
    const struct index *stored;                        /* NULL until it is built */
};

struct dynamo_tag {
    struct bytes key, value;
};

enum stream_view { VIEW_KEYS, VIEW_NEW, VIEW_OLD, VIEW_BOTH };
extern const char *const stream_view_names[]; /* as StreamViewType has them; then NULL */

struct dynamo_stream {
    bool enabled;
    enum stream_view view;
    hlc_t since; /* it has the commits after this time; 0 until dynamo_begin_stream */
};

struct dynamo_table {
    struct bytes name, id;
    int64_t created_s;
    struct dynamo_index primary;
    struct dynamo_index *indexes;
    size_t index_count;
    struct dynamo_index expiry; /* by the TTL attribute alone, without a slot; key_count is 0 while TTL is off */
    bool on_demand, deletion_protected;
    bool infrequent_access; /* its class, which changes nothing */
    bool wants_encryption;  /* it gets no key of its own, and its description says so */
    struct dynamo_stream stream;
    struct dynamo_tag *tags;
    size_t tag_count;
    const struct relation *relation; /* NULL until it is bound */
};

/* The relation's columns are the keys (pk, and sk if there is one), then these. Storage computes the others from `item`. */
static inline size_t item_column(const struct dynamo_table *table) { return table->primary.key_count; }
static inline size_t slot_column(const struct dynamo_table *table) { return table->primary.key_count + 1; }

/* ---- definition.c ---- */

#define DEFINITION_PARAMETERS                                                                                 \
    "TableName KeySchema AttributeDefinitions GlobalSecondaryIndexes LocalSecondaryIndexes BillingMode Tags " \
    "ProvisionedThroughput DeletionProtectionEnabled StreamSpecification SSESpecification TableClass "        \
    "OnDemandThroughput WarmThroughput"

bool definition_check_name(struct bytes name, const char *parameter,
                           struct sql_error *err); /* of a table or an index */
bool definition_read(struct sql_context *context, struct bytes request, struct dynamo_table *out); /* CreateTable */
bool definition_read_stored(struct sql_context *context, struct bytes text, struct dynamo_table *out);
/* These change a definition that is not bound. */
bool definition_update(struct sql_context *context, struct bytes request, struct dynamo_table *table); /* UpdateTable */
bool definition_add_tags(struct sql_context *context, struct bytes tags, struct dynamo_table *table);
bool definition_set_expiry(struct dynamo_table *table, struct bytes attribute,
                           struct sql_error *err); /* no bytes: off */

struct dynamo_index *definition_find_index(const struct dynamo_table *table, struct bytes name); /* or NULL */
bool index_projects(const struct dynamo_index *index, struct bytes attribute);
struct attribute index_projection_of(struct arena *arena, const struct dynamo_index *index,
                                     const struct attribute *item);

/* ---- definition_print.c ---- */

/* Writes the members of a TableDescription, all but its status and sizes. */
void definition_describe(struct arena *arena, const struct dynamo_table *table, struct json *out);
void definition_describe_tags(const struct dynamo_table *table, struct json *out);
void definition_describe_keys(struct json *out, const struct dynamo_index *index);
const char *definition_stream_label(struct arena *arena, const struct dynamo_table *table);
const char *definition_stream_arn(struct arena *arena, const struct dynamo_table *table);
const char *definition_stored_text(struct arena *arena, const struct dynamo_table *table);

void definition_relation_name(struct bytes table_name, char out[NAME_BYTES_MAX + 1]);
/* It changes with the index's keys, so an index that was deleted and made again is never mistaken for the old one. */
void definition_index_name(const struct dynamo_table *table, const struct dynamo_index *index,
                           char out[NAME_BYTES_MAX + 1]);
/* Sets `relation` and the indexes' `stored`. False if the relation does not have the shape that the definition gives. */
bool definition_bind(struct dynamo_table *table, const struct relation *relation);

void definition_put_sql_name(const char *name, struct buf *out); /* quoted, with its schema */
void definition_put_create_table(struct arena *arena, const struct dynamo_table *table, struct buf *out);
void definition_put_create_index(const struct dynamo_table *table, const struct dynamo_index *index, bool online,
                                 struct buf *out);

/* The value of the column `slot` for a hash key, which spreads items evenly and cuts a table into segments. */
struct value definition_slot(struct arena *arena, const struct attribute *hash_key);

#endif
