/* dynamo_engine.h - runs DynamoDB's operations on one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   takes an operation with its parameters as JSON, and gives the answer as JSON. It knows nothing of HTTP.
 * Ownership: each project has one engine on each shard. Stop it when the project stops, and free it before the SQL engine.
 * Threading: the shard; dynamo_parse and dynamo_run need a fiber.
 * Errors:    false, with a SQLSTATE or a code of parameters.h in the request's `err`. */
#ifndef CAIRN_DYNAMO_DYNAMO_ENGINE_H
#define CAIRN_DYNAMO_DYNAMO_ENGINE_H

#include "base/json.h"
#include "data/backends.h"
#include "dynamo/parameters.h"

enum { MESSAGE_BYTES_MAX = 16 << 20 };

struct dynamo_operation;
struct relation;
struct sql_engine;
struct dynamo_engine;

struct dynamo_options {
    struct data *data;
    struct sql_engine *sql;
    bool does_upkeep; /* one shard of a node: it builds indexes and deletes expired items, when it is the node's turn */
};

struct dynamo_engine *dynamo_engine_new(const struct dynamo_options *options);
void dynamo_engine_stop(struct dynamo_engine *engine); /* NULL is fine */
void dynamo_engine_free(struct dynamo_engine *engine); /* NULL is fine */
struct data *dynamo_engine_data(const struct dynamo_engine *engine);

enum capacity_report { CAPACITY_NONE, CAPACITY_TOTAL, CAPACITY_INDEXES };

/* The caller sets `principal`, `listed` and `host`, and reads `body` or, after a failure, `error_members`. */
struct dynamo_request {
    struct dynamo_engine *engine;
    struct principal principal;
    struct sql_txn *txn;
    struct backend_request *listed; /* NULL: it is no client's */
    bool can_cancel;
    const char *host;
    struct bytes parameters; /* jsonb */
    struct arena arena;
    struct sql_context context; /* with that arena, and `err` */
    struct sql_error *err;
    struct buf body;          /* of the answer */
    struct json answer;       /* inside its outermost object */
    struct buf error_members; /* JSON that goes into an error's object, each member after a comma */
    enum capacity_report capacity_report;
    struct table_charge *charges;
    size_t charge_count;
};

void dynamo_request_init(struct dynamo_request *request, struct dynamo_engine *engine, struct sql_error *err);
void dynamo_request_deinit(struct dynamo_request *request);
void dynamo_request_release(struct dynamo_request *request); /* frees all but `body` and `error_members` */

/* By a target such as "DynamoDB_20120810.GetItem". NULL if it is not supported. */
const struct dynamo_operation *dynamo_find_operation(const char *target);
const char *dynamo_operation_name(const struct dynamo_operation *operation);

bool dynamo_parse(struct dynamo_request *request, struct bytes text); /* sets `parameters` */
/* The parameter TableName, for lists of requests. It is empty if there is none. */
struct bytes dynamo_table_name(const struct dynamo_request *request, const struct dynamo_operation *operation);
bool dynamo_run(struct dynamo_request *request, const struct dynamo_operation *operation);

/* For sql_engine_options. */
bool dynamo_check_item(struct sql_txn *txn, const struct relation *table, const struct value *row,
                       struct arena *scratch, struct sql_error *err);

#endif
