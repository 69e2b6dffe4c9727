/* log_tail.h - how much of the log some of a replica's entries take.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_STORE_LOG_TAIL_H
#define CAIRN_STORE_LOG_TAIL_H

#include "store/log/log.h"

/* Are its entries after that index at most a few thousand, and at most so many bytes? */
bool log_tail_is_short(const struct log *l, uint64_t replica_id, uint64_t index, uint64_t bytes_max);
uint64_t log_bytes_through(const struct log *l, uint64_t replica_id, uint64_t index); /* from its first entry on */

#endif
