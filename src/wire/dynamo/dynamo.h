/* dynamo.h - the DynamoDB front end: JSON requests on the node's port.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard; dynamo_handle needs a fiber. */
#ifndef CAIRN_WIRE_DYNAMO_DYNAMO_H
#define CAIRN_WIRE_DYNAMO_DYNAMO_H

#include "dynamo/dynamo_engine.h"
#include "wire/http/http_transfer.h"

bool dynamo_is_request(const struct http_head *head);
/* Answers the request; the caller ends the transfer. A signature takes the place of `principal`, which may come from a
 * certificate, a password or a token. `engine` is that of the default project; the request runs in its principal's. */
void dynamo_handle(struct dynamo_engine *engine, struct http_transfer *transfer, struct principal principal,
                   const char *peer);
void dynamo_refuse(struct http_transfer *transfer, const char *why); /* with AccessDeniedException */

#endif
