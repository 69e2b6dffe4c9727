/* raft_retention.c - see raft_retention.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The `hint_term` of an append or a heartbeat is the first index that a member may lack. Leaders of 0.4.0 and before send 0 there,
 * and their followers ignore the field. Followers of 0.5.0 ignore RAFT_FLAG_KEEP. */
#include "consensus/raft/raft_retention.h"

#include "consensus/raft/raft_internal.h"

/* No message follows the last acknowledgement of a write, so what a follower has heard last is one write behind. Once a running
 * leader has had nothing to say for this long, it has sent the rest to all, or it has set RAFT_FLAG_KEEP. */
#define AT_REST_NS (5 * NS_PER_S)

/* A peer that waits for a snapshot needs nothing, and one that is getting it needs what follows. */
static uint64_t needless_for(const struct raft_peer *p)
{
    return p->state != PEER_SNAPSHOT ? p->match : p->snapshot_index != 0 ? p->snapshot_index : NEVER;
}

void raft_retention_advise(const struct raft *r, struct raft_peer *to, struct raft_message *m)
{
    ASSERT(r->role == RAFT_LEADER);
    uint64_t least = r->persisted;
    for (const struct raft_peer *p = r->peers; p < r->peers + r->peer_count; p++)
        if (p->id != r->id) least = MIN(least, needless_for(p));
    m->hint_term = least + 1;
    if (r->keeps) m->flags |= RAFT_FLAG_KEEP;
    to->was_told_to_keep = r->keeps;
}

void raft_retention_review(struct raft *r)
{
    r->keeps = false;
    for (struct raft_peer *p = r->peers; p < r->peers + r->peer_count; p++) {
        if (p->id == r->id) continue;
        p->lags = needless_for(p) < r->commit && (p->lags || raft_peer_unreachable(r, p));
        r->keeps |= p->lags;
    }
}

/* The end of a lag is repeated until it is acknowledged (raft_peer_settled): an idle follower would keep its entries for ever. */
void raft_retention_flush(struct raft *r, struct raft_peer *p)
{
    if (p->was_told_to_keep != r->keeps && p->state == PEER_REPLICATE && !p->lags) raft_beat_send(r, p);
}

void raft_retention_on_request(struct raft *r, const struct raft_message *m)
{
    r->needless_through = m->hint_term != 0 ? m->hint_term - 1 : NEVER;
    r->heard_commit = MAX(r->heard_commit, m->commit);
    r->keeps = (m->flags & RAFT_FLAG_KEEP) != 0;
}

uint64_t raft_needless_through(const struct raft *r, uint64_t now_ns)
{
    ASSERT(r->role != RAFT_LEADER);
    bool is_at_rest = (!r->keeps || MUTATION("resting_followers_forget_the_absent")) && r->leader_heard_ns != 0 &&
                      now_ns >= r->leader_heard_ns + AT_REST_NS && raft_leader_alive(r, now_ns);
    return is_at_rest || MUTATION("followers_keep_nothing") ? NEVER : r->needless_through;
}

bool raft_lacks_committed(const struct raft *r)
{
    return r->role != RAFT_LEADER && r->heard_commit > r->log.last_index;
}

void raft_evict(struct raft *r, uint64_t index)
{
    ASSERT(index <= r->applied);
    raft_log_evict(&r->log, 0, MIN(index, r->persisted), r->applied);
    raft_check(r);
}

void raft_prepend(struct raft *r, uint64_t first, uint64_t term_before_first)
{
    ASSERT(!r->started);
    raft_log_prepend(&r->log, first, term_before_first);
}
