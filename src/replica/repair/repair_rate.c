/* repair_rate.c - see repair_rate.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/repair/repair_rate.h"

#include "replica/host/host_internal.h"

#define REPAIR_RATE (16u << 20) /* bytes a second */

/* While a voter is away every copy counts, even a move between a node's stores, because the new members begin to vote together.
 * A receiver may not have heard of a living voter yet. The sender has, and keeps its own pace. `member` is NULL if the snapshot is
 * older than its receiver. */
static bool restores_redundancy(const struct host *h, const struct raft_config *config,
                                const struct raft_member *member)
{
    for (const struct raft_member *m = config->members; m < config->members + config->count; m++) {
        bool is_away = store_addr_node(m->store) != h->options.node_id &&
                       liveness_epoch_for(&h->liveness, m->store, h->ticks.last_ns) == 0;
        if (m->roles != RAFT_LEARNER && (m == member || is_away)) return true;
    }
    return false;
}

bool repair_is_too_slow(const struct host *h, const struct raft_config *config, uint64_t member_id, uint64_t bytes,
                        uint64_t for_ns)
{
    const struct raft_member *member = raft_config_find(config, member_id);
    if (h->copies.rate != 0 && h->copies.rate < REPAIR_RATE) return false;
    return bytes < for_ns / NS_PER_MS * REPAIR_RATE / 1000 && restores_redundancy(h, config, member);
}
