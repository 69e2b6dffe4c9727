/* gathering.h - one commit for the large batches of several partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the fibers of one shard and project. Their sessions are the node's. */
#ifndef CAIRN_TOPIC_GATHERING_H
#define CAIRN_TOPIC_GATHERING_H

#include "topic/topic_log.h"

struct gathering;

/* As topic_log_append. *open is shared by the callers, and is NULL whenever no call is under way. */
enum status topic_log_append_gathered(struct gathering **open, const struct topic_log *log,
                                      struct topic_append *const *appends, size_t count, struct error *err);

#endif
