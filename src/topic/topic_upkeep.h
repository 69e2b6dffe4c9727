/* topic_upkeep.h - retention, compaction, the time-outs of transactions, and erasing deleted topics, in the background.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_TOPIC_TOPIC_UPKEEP_H
#define CAIRN_TOPIC_TOPIC_UPKEEP_H

#include "data/data.h"

/* On one shard of each node. Its fibers return when the shard stops. */
void topic_upkeep_start(struct data *d);
bool topic_find_table(struct data *d, uint32_t *out_table); /* for a struct sweep_source */

#endif
