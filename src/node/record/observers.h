/* observers.h - turns the audit log's records, and some of the node's log, into events of the record.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_NODE_RECORD_OBSERVERS_H
#define CAIRN_NODE_RECORD_OBSERVERS_H

#include "node/node_internal.h"

/* They do nothing unless record_is_on. */
void observers_start(void);
void observers_stop(void);

/* As record_take_events, on shard 0. An event of a partition gets the table and the project that the catalog has for it. */
void observers_take_events(const struct shard *s, struct buf *out);

#endif
