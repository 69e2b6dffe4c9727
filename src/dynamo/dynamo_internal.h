/* dynamo_internal.h - what the files that run DynamoDB's operations share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DYNAMO_DYNAMO_INTERNAL_H
#define CAIRN_DYNAMO_DYNAMO_INTERNAL_H

#include "dynamo/definition.h"
#include "dynamo/dynamo_engine.h"
#include "dynamo/expression.h"
#include "sql/catalog/catalog.h"
#include "sql/session/background/row_expiry.h"
#include "sql/session/embedded.h"
#include "sql/storage/table.h"

/* Holds the ClientRequestTokens of recent transactions. Clients can't name it. */
#define TOKEN_TABLE ":tokens"

enum { BATCH_WRITES_MAX = 25, BATCH_ITEMS_MAX = 100, TRANSACTION_BYTES_MAX = 4 << 20 };

struct dynamo_engine {
    struct data *data;
    struct env *env;
    struct embedded_pool sessions;
    struct row_expiry expiry;
    struct env_timer upkeep_timer;
    uint64_t next_turn_ns; /* unless a definition changes before */
    hlc_t surveyed_change; /* the last change of definitions that was known at the last turn */
    bool stopped, building;
};

struct table_charge {
    const struct dynamo_table *table;
    uint64_t half_units;
    uint64_t *index_half_units; /* one for each of the table's indexes */
};

/* ---- dynamo_engine.c ---- */

/* Runs the body as one transaction. Before another attempt, what it has allocated and answered is dropped. */
bool dynamo_transact(struct dynamo_request *request, bool (*body)(struct dynamo_request *request, void *ctx),
                     void *ctx);
/* Begins a member of the answer, or an element if the key is NULL. The caller appends its value to the buffer. */
struct buf *dynamo_answer_value(struct dynamo_request *request, const char *key);
/* `index` is one of the table's, or its primary one. */
void dynamo_charge(struct dynamo_request *request, const struct dynamo_table *table, const struct dynamo_index *index,
                   uint64_t half_units);
static inline uint64_t capacity_units(size_t bytes, size_t unit_bytes)
{
    return bytes == 0 ? 1 : (bytes + unit_bytes - 1) / unit_bytes;
}
enum { READ_UNIT_BYTES = 4096, WRITE_UNIT_BYTES = 1024 };
enum { PRICE_EVENTUAL = 1, PRICE_CONSISTENT = 2, PRICE_TRANSACTIONAL = 4 }; /* half units, for each READ_UNIT_BYTES */

/* ---- dynamo_rows.c: tables and their items, inside a transaction ---- */

/* NULL if the relation is no DynamoDB table. It lives as long as the relation. */
const struct dynamo_table *dynamo_table_of(struct sql_txn *txn, const struct relation *relation);
const struct dynamo_table *dynamo_find_table(struct dynamo_request *request, struct bytes name); /* or NULL */
/* By a name or an ARN that a client gave. */
bool dynamo_open_table(struct dynamo_request *request, struct bytes name, unsigned privileges,
                       const struct dynamo_table **out);
/* The same, by the member TableName. */
bool dynamo_open_named_table(struct dynamo_request *request, struct bytes object, unsigned privileges,
                             const struct dynamo_table **out);

/* Checks a value for the index's key at that position, and converts it. */
bool dynamo_key_value(struct dynamo_request *request, const struct dynamo_index *index, size_t position,
                      const struct attribute *attribute, struct value *out);
/* Where the item lies in the index: its slot, then all order_count keys. */
bool dynamo_position(struct dynamo_request *request, const struct dynamo_index *index, const struct attribute *item,
                     struct value out[1 + ORDER_KEYS_MAX]);

/* One item that a request names. */
struct item_address {
    const struct dynamo_table *table;
    struct attribute key; /* a map with the key attributes at least */
    struct value position[1 + ORDER_KEYS_MAX];
    struct table_row row; /* after dynamo_fetch; values == NULL: there is no such item */
};

bool dynamo_address_of_key(struct dynamo_request *request, const struct dynamo_table *table, struct bytes key_node,
                           struct item_address *out);
bool dynamo_address_of_item(struct dynamo_request *request, const struct dynamo_table *table,
                            const struct attribute *item, struct item_address *out);
/* Reads the rows, with one round trip for each table. It sorts the array, and refuses two addresses of one item. */
bool dynamo_fetch(struct dynamo_request *request, struct item_address **addresses, size_t count, bool lock);
bool dynamo_item_of_row(struct dynamo_request *request, const struct dynamo_table *table, const struct table_row *row,
                        struct attribute *out);
bool dynamo_check_index_keys(struct dynamo_request *request, const struct dynamo_table *table,
                             const struct attribute *item);
/* Replaces an item that was fetched with a lock; NULL deletes it. */
bool dynamo_store(struct dynamo_request *request, const struct item_address *address, const struct attribute *item);

/* ---- operations. Those of dynamo_tables.c start their own transactions; the others run inside one. ---- */

bool dynamo_create_table(struct dynamo_request *request);
bool dynamo_delete_table(struct dynamo_request *request);
bool dynamo_describe_table(struct dynamo_request *request);
bool dynamo_update_table(struct dynamo_request *request);
bool dynamo_list_tables(struct dynamo_request *request);
bool dynamo_update_time_to_live(struct dynamo_request *request);
bool dynamo_describe_time_to_live(struct dynamo_request *request);
bool dynamo_tag_resource(struct dynamo_request *request);
bool dynamo_untag_resource(struct dynamo_request *request);
bool dynamo_list_tags(struct dynamo_request *request);
bool dynamo_describe_backups(struct dynamo_request *request);
bool dynamo_describe_endpoints(struct dynamo_request *request);
bool dynamo_describe_limits(struct dynamo_request *request);

#define EXPRESSION_PARAMETERS "ExpressionAttributeNames ExpressionAttributeValues "

bool dynamo_put_item(struct dynamo_request *request);
bool dynamo_update_item(struct dynamo_request *request);
bool dynamo_delete_item(struct dynamo_request *request);
bool dynamo_batch_write(struct dynamo_request *request);
bool dynamo_transact_write(struct dynamo_request *request);

bool dynamo_get_item(struct dynamo_request *request);
bool dynamo_batch_get(struct dynamo_request *request);
bool dynamo_transact_get(struct dynamo_request *request);
/* The TransactItems of a request: 1 to BATCH_ITEMS_MAX objects, each with one member that `verbs` lists. */
bool dynamo_read_transact_items(struct dynamo_request *request, const char *verbs, struct bytes *out);

bool dynamo_query(struct dynamo_request *request);
bool dynamo_scan(struct dynamo_request *request);

bool dynamo_execute_statement(struct dynamo_request *request);
bool dynamo_batch_execute(struct dynamo_request *request);
bool dynamo_execute_transaction(struct dynamo_request *request);

/* ---- dynamo_upkeep.c ---- */

void dynamo_start_upkeep(struct dynamo_engine *engine);

#endif
