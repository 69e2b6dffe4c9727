/* topic_await.h - waits for a change of a topic's definition, such as a new partition.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_TOPIC_TOPIC_AWAIT_H
#define CAIRN_TOPIC_TOPIC_AWAIT_H

#include "data/changes/wakeup.h"
#include "topic/topic.h"

/* The wake-up is due once the topic has another id or number of partitions than `known`, or its definition is written. Blocks. */
void topic_await_definition(struct data_session *s, const struct topic *known, struct wakeup *wakeup);

#endif
