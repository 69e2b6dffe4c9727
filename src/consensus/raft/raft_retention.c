/* raft_retention.c - see raft_retention.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The `hint_term` of an append or a heartbeat is the first index that a voter may lack. Leaders of 0.4.0 and before send 0 there,
 * and their followers ignore the field. */
#include "consensus/raft/raft_retention.h"

#include "consensus/raft/raft_internal.h"

/* No message follows the last acknowledgement of a write, so what a follower has heard last is one write behind. Once a running
 * leader has had nothing to say for this long, it has had the time to send the rest to all. */
#define AT_REST_NS (5 * NS_PER_S)

/* A voter that is down does not count. The leader keeps its own log for it. If the followers did too, a store's log would fill with
 * their entries, and reach its limit sooner. */
uint64_t raft_retention_first_needed(const struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    uint64_t least = r->persisted;
    for (const struct raft_peer *p = r->peers; p < r->peers + r->peer_count; p++) {
        bool is_other_voter = p->id != r->id && (p->roles & (RAFT_VOTER | RAFT_VOTER_OUT)) != 0;
        if (is_other_voter && p->match < least && p->state != PEER_SNAPSHOT && !raft_peer_unreachable(r, p))
            least = p->match;
    }
    return least + 1;
}

void raft_retention_on_request(struct raft *r, const struct raft_message *m)
{
    r->needless_through = m->hint_term != 0 ? m->hint_term - 1 : NEVER;
}

uint64_t raft_needless_through(const struct raft *r, uint64_t now_ns)
{
    ASSERT(r->role != RAFT_LEADER);
    bool is_at_rest = r->leader_heard_ns != 0 && now_ns >= r->leader_heard_ns + AT_REST_NS &&
                      raft_leader_alive(r, now_ns);
    return is_at_rest || MUTATION("followers_keep_nothing") ? NEVER : r->needless_through;
}
