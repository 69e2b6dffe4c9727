/* repair_rate.h - the least rate of a snapshot that restores a partition's redundancy.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    under an uneven load a store's pace (pace.h) stays at its floor, which all its copies share. A move can wait, but a
 *             terabyte would then be one failure away from an outage for days. So a repair that is slower than its own least rate
 *             neither waits for the pace nor uses it up. The operator's bound on copying still holds.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_REPAIR_REPAIR_RATE_H
#define CAIRN_REPLICA_REPAIR_REPAIR_RATE_H

#include <stdbool.h>
#include <stdint.h>

struct host;
struct raft_config;

/* For the sender or the receiver of a snapshot for that member, of which `bytes` have been copied in `for_ns`. */
bool repair_is_too_slow(const struct host *h, const struct raft_config *config, uint64_t member_id, uint64_t bytes,
                        uint64_t for_ns);

#endif
