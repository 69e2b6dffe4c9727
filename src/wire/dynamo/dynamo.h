/* dynamo.h - the DynamoDB front end: JSON requests on the node's port.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: each shard has one server. Stop it when the shard stops, and free it before the SQL engine.
 * Threading: the shard; dynamo_handle needs a fiber. */
#ifndef CAIRN_WIRE_DYNAMO_DYNAMO_H
#define CAIRN_WIRE_DYNAMO_DYNAMO_H

#include "sql/session/session.h"
#include "wire/http/http_transfer.h"

struct dynamo_server;

struct dynamo_options {
    struct data *data;
    struct sql_engine *engine;
    bool does_upkeep; /* one shard of a node: it builds indexes and deletes expired items, when it is the node's turn */
};

struct dynamo_server *dynamo_server_new(const struct dynamo_options *options);
void dynamo_server_stop(struct dynamo_server *server); /* NULL is fine */
void dynamo_server_free(struct dynamo_server *server); /* NULL is fine */

bool dynamo_is_request(const struct http_head *head);
/* Answers the request; the caller ends the transfer. A signature takes the place of `principal`, which may come from a
 * certificate, a password or a token. */
void dynamo_handle(struct dynamo_server *server, struct http_transfer *transfer, struct principal principal,
                   const char *peer);
void dynamo_refuse(struct http_transfer *transfer, const char *why); /* with AccessDeniedException */

#endif
