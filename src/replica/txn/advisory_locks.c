/* advisory_locks.c - a leader grants an advisory lock only after its last holder has been ended.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A session-level advisory lock belongs to a transaction of its own. Every commit of the session names that lock too, and the
 * heartbeat has it confirmed. The holder gives up two seconds after it sent the last request that was confirmed
 * (data/txn/heartbeat.c), and the leader keeps the lock for 2.5 seconds after it received one.
 *
 * A new leader does not know the holders, so it grants no advisory lock for that long, unless it was handed a list that is marked as
 * complete. The leader that has logged such a list grants no more, until the change has happened or it has logged one without the
 * mark. So advisory locks need no log entry, and planned changes do not stall them.
 *
 * A change may hang for as long as the disks stall, so a leader that is leaving still confirms advisory locks. That is safe because
 * a confirmation is a read: no successor had been elected when it arrived, so the successor's 2.5 seconds begin later. They apply to
 * every holder that can be confirmed, as a complete list leaves out none, not even one whose lease has lapsed. */
#include "base/mutation.h"
#include "replica/txn/txn_leader_internal.h"

#define ADVISORY_NS (TXN_ADVISORY_LEADER_MS * NS_PER_MS)

void extend_for_advisory(struct txn_leader *l, struct holder *h)
{
    l->serves_advisory = true;
    if (h == NULL) return;
    h->may_hold_advisory = true;
    holder_renew(l, h, ADVISORY_NS);
}

/* Only ordered tables have advisory locks. */
void outwait_advisory_holders(struct replica *r)
{
    if (place_ordered(r->by)) queues(r)->advisory_after_ns = host_now(r->host) + ADVISORY_NS;
}

bool txn_leader_withholds_advisory(const struct replica *r, uint64_t now_ns)
{
    return r->led_term != 0 && (now_ns < r->queues->advisory_after_ns || r->applied < r->queues->advisory_after_index);
}

bool grants_advisory(struct txn_leader *l)
{
    struct replica *r = l->replica;
    struct raft_view view;
    if (r->queues->advisory_after_index == UINT64_MAX && propose_locks(l, false)) {
        raft_view(r->raft, &view);
        r->queues->advisory_after_index = view.last_index;
    }
    return !txn_leader_withholds_advisory(r, l->used_ns) || MUTATION("advisory_lock_granted_at_once");
}

bool txn_leader_renews_advisory(const struct replica *r, const struct replica_request *q)
{
    struct raft_view view;
    struct op op;
    struct txn_header header;
    raft_view(r->raft, &view);
    if (r->applied_term != view.term || MUTATION("leaving_leader_confirms_nothing")) return false;
    if (q->kind != REPLICA_READ || !op_decode(q->op, &op) || op.opcode != TXN_OP_CONFIRM) return false;
    struct reader in = reader_of(op.body);
    return txn_header_get(&in, &header) && header.flags & TXN_FLAG_ADVISORY;
}
