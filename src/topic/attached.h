/* attached.h - large batches, whose records are stored beside their rows (blob/attached/attachment.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   such records bypass the Raft log and the engine, so each replica writes them once.
 * Threading: the appends' shard. None of these calls blocks. */
#ifndef CAIRN_TOPIC_ATTACHED_H
#define CAIRN_TOPIC_ATTACHED_H

#include "base/shared_buf.h"
#include "topic/topic_log.h"

/* Begins to store a large batch's records, while it waits for topic_log_append. They are not copied if they lie in `memory`. */
void topic_append_stage(struct topic_append *append, struct data *d, const struct topic *topic,
                        struct shared_buf *memory);
/* Must follow, with the status of topic_log_append, or with any error if that was not called. */
void topic_append_end(struct topic_append *append, enum status st);
/* What it counts toward the size of a commit. */
size_t topic_append_weight(const struct topic_append *append);

#endif
