/* raft_past.c - which times the former leaders of a group may have used, and when a successor may be elected.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A new leader starts above every time that its predecessors read at or stamped; votes carry a bound for that. Keys expire
 * by this clock, so a bound that lies in the future would end them early. Two rules prevent that:
 *
 *  1. The bound is kept tight. A leader that hands over or steps down says which times it has really used, and that
 *     covers all earlier terms too. Only for a leader that fell silent does a follower have to assume the worst: the limit
 *     that its store had acknowledged by the time its promise ended.
 *  2. A replica takes no part in an election before the wall clock has reached its bound. After a failure that has usually
 *     happened by the time the lease ends; after a quick restart it takes up to a second and a half.
 *
 * A bound more than three seconds ahead comes from a wrong clock, and is not waited for.
 *
 * Why no later leader stamps at or below a time that an earlier one has used:
 *
 * Suppose that leader L uses X at moment t, supported by quorum Q, and that N is elected later by voters V. Some voter
 * v is in both.
 *
 * 1. v voted for N after t, because its promise to L held at t. A promise ends early only after L has stopped using
 *    times.
 * 2. v acknowledged X before t, so its vote carries at least X.
 * 3. If v restarted in between, it began with its bound on disk, which covers all that it acknowledged. If that record
 *    was damaged, v is a suspect, and the argument holds with an undamaged voter.
 * 4. If V belongs to a later configuration than Q, N has the joint entry between them, which is stamped at or above X.
 *
 * The argument needs three more rules. Below each is what could happen without it.
 *
 *   An acknowledgement counts only from a replica whose promise still holds
 *       A store could vote with a low bound and acknowledge X afterwards
 *   A leader uses no time above what its own store asked for
 *       After a restart with its clock set back, it could read at an old high limit and then stamp a joint entry below
 *       it
 *   A leader's first entry is stamped at its starting time
 *       It reads at that time, which no quorum acknowledged, and the next leader's voters may not know it
 *
 * The script `raft/limits.txt` and the profile `clocks` test these cases. */
#include "consensus/raft/raft_internal.h"
#include "consensus/raft/raft_reserve.h"

#define WAIT_MAX_MS 3000 /* a bound further ahead comes from a wrong clock, and waiting would not help */
#define ROUNDING_MS 2    /* two readings of a clock that counts milliseconds */

void raft_past_init(struct raft *r)
{
    r->past.term = r->term;
    /* A group that was split off begins in term 1, which has no leader. A damaged log may have forgotten its term. */
    if (r->term > (r->split_off ? 1 : 0) || r->suspect) r->past.bound = r->liveness->forgotten;
}

static bool promise_is_open(const struct raft *r)
{
    return r->promise.leader != 0 && !r->promise.counted && r->promise.term > r->past.exact_term;
}

void raft_reserve_time(struct raft *r, hlc_t until) { r->reserved = until; }

hlc_t raft_past_used(const struct raft *r)
{
    return MAX(MAX(raft_hlc_floor(r), liveness_used(r->liveness)), r->reserved);
}

hlc_t raft_past_bound(const struct raft *r)
{
    hlc_t bound = r->past.bound;
    if (promise_is_open(r)) bound = MAX(bound, liveness_acknowledged(r->liveness, r->promise.store, r->promise.epoch));
    if (r->role == RAFT_LEADER) bound = MAX(bound, raft_past_used(r));
    return bound;
}

void raft_past_count_promise(struct raft *r)
{
    if (!promise_is_open(r)) return;
    r->past.bound = MAX(r->past.bound, liveness_acknowledged(r->liveness, r->promise.store, r->promise.epoch));
    r->past.term = MAX(r->past.term, r->promise.term);
    r->promise.counted = true;
}

void raft_past_learn(struct raft *r, uint64_t term, hlc_t bound)
{
    if (bound == 0) return; /* the sender does not know, or is of an older version */
    r->past.bound = term >= r->past.term ? bound : MAX(r->past.bound, bound);
    r->past.term = MAX(r->past.term, term);
    r->past.exact_term = MAX(r->past.exact_term, term);
}

void raft_past_end_term(struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    raft_past_learn(r, r->term, raft_past_used(r));
}

hlc_t raft_past_exact(const struct raft *r, uint64_t term) { return term <= r->past.exact_term ? r->past.bound : 0; }

uint64_t raft_past_wait_ns(const struct raft *r)
{
    uint64_t wall_ms = liveness_wall_ms(r->liveness, r->now_ns), bound_ms = hlc_ms(r->past.bound);
    if (wall_ms == 0 || bound_ms <= wall_ms + ROUNDING_MS || bound_ms > wall_ms + WAIT_MAX_MS) return 0;
    return MUTATION("elected_ahead_of_time") ? 0 : (bound_ms - wall_ms) * NS_PER_MS;
}
