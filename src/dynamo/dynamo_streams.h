/* dynamo_streams.h - DynamoDB Streams.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DYNAMO_DYNAMO_STREAMS_H
#define CAIRN_DYNAMO_DYNAMO_STREAMS_H

#include "dynamo/dynamo_internal.h"

/* In a transaction, before a definition is stored: if its stream has just been enabled, gives that its beginning. */
bool dynamo_begin_stream(struct dynamo_request *request, struct dynamo_table *table);
/* Outside one, after a stream may have come or gone: changes are kept while any table has one. */
bool dynamo_settle_streams(struct dynamo_request *request);

/* These run inside a transaction. */
bool dynamo_list_streams(struct dynamo_request *request);
bool dynamo_describe_stream(struct dynamo_request *request);
bool dynamo_get_shard_iterator(struct dynamo_request *request);
bool dynamo_get_records(struct dynamo_request *request);

#endif
