/* host_stall.c - what a store does when its disk stalls, or its loop has stood still.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A leader that goes helps only if the others can commit without it. Otherwise it loses its locks and stops its reads for nothing, as
 * with a sole voter, or when all disks stall together. So each group is judged by itself, at every tick of the stall.
 *
 * Heartbeats show whose disk works. A store acknowledges a timestamp limit only up to a bound on its disk, which is at most a second
 * ahead. So by the time that a stall is declared here, a peer that stalled along with this store has fallen behind.
 *
 * Nothing here bears on safety: it only chooses when to transfer leadership, to step down, to ask for support, and to run timers. */
#include "replica/host/host_stall.h"

#include "base/diag.h"
#include "base/mutation.h"
#include "replica/host/host_internal.h"
#include "replica/repair/takeover.h"
#include "replica/shared/permits.h"

#define SLOW_DISK_NS_PER_BYTE 100 /* 10 MB/s: what a disk that does not stall may take longer for a large batch */
#define LINGER_NS             (200 * NS_PER_MS) /* disks that stalled together do not recover in the same moment */
#define HAND_OVER_NS          NS_PER_S          /* then a leader that has not managed a transfer steps down */

bool stall_peer_can_write(const struct host *h, store_addr_t store, uint64_t now)
{
    const struct liveness_peer *peer = liveness_peer(&h->liveness, store);
    if (peer == NULL || now >= peer->last_heard_ns + h->limits.lease_ns) return false;
    return peer->from_limit + hlc_from_ms(h->limits.hlc_ahead_ms) >= h->liveness.limit_wanted;
}

struct bytes stall_explain_refusal(const struct replica *r)
{
    return r->host->liveness.disk_stalled && replica_leader_store(r) == 0 ? REFUSED_IN_STALL : (struct bytes){0};
}

static bool others_can_commit(const struct replica *r, const struct raft_config *c, uint64_t now)
{
    for (unsigned role = RAFT_VOTER; role <= RAFT_VOTER_OUT; role <<= 1) {
        unsigned voters = 0, writers = 0;
        for (const struct raft_member *m = c->members; m < c->members + c->count; m++) {
            if (!(m->roles & role)) continue;
            voters++;
            writers += stall_peer_can_write(r->host, m->store, now);
        }
        if (voters != 0 && writers <= (takeover_is_possible(c) ? 0 : voters / 2)) return false;
    }
    return true;
}

/* A transfer keeps the locks. In the modes other than plain Raft, the entry that carries them may need this disk. */
static void leave(struct replica *r, bool may_transfer)
{
    if (may_transfer && !MUTATION("stalled_leader_drops_locks") && replica_hand_over(r)) return;
    raft_step_down(r->raft, host_now(r->host), "the disk stalls");
    host_wake(r);
    permit_update(r);
}

static void leave_where_it_helps(struct host *h, uint64_t now)
{
    struct replica *r;
    uint64_t waited_ns = now - h->stall.settled_ns;
    bool stays = false, leaves = false, delays_takeover = false;
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        struct raft_view view;
        raft_view(r->raft, &view);
        bool helps = others_can_commit(r, view.config, now) || MUTATION("stalled_leader_always_leaves");
        delays_takeover |= helps && takeover_is_possible(view.config);
        if (!replica_leads(r)) continue;
        stays |= !helps && view.config->count > 1;
        leaves |= helps;
        if (helps && waited_ns >= LINGER_NS)
            leave(r, view.config->acks == RAFT_ACKS_MAJORITY && waited_ns < LINGER_NS + HAND_OVER_NS);
    }
    if (!leaves) h->stall.settled_ns = now;
    /* A takeover begins only once this store has stopped asking for support. */
    liveness_leads_on(&h->liveness, leaves || (stays && !delays_takeover));
}

/* Only time in which the loop ran counts: after a pause, the end of the sync may just not have been heard of yet. */
static bool sync_is_overdue(struct host *h, uint64_t now, uint64_t paused_ns)
{
    uint64_t started = log_sync_started_ns(h->log);
    if (started != h->stall.sync_started_ns) h->stall.sync_paused_ns = 0;
    h->stall.sync_started_ns = started;
    h->stall.sync_paused_ns += MIN(paused_ns, now - MIN(now, started));
    uint64_t allowed = h->limits.stall_ns + log_sync_bytes(h->log) * SLOW_DISK_NS_PER_BYTE;
    return started != 0 && now > started + h->stall.sync_paused_ns + allowed && !MUTATION("stall_ignored");
}

static void note_stall(struct host *h, bool stalled, uint64_t now)
{
    liveness_disk_stalled(&h->liveness, stalled);
    h->stall.settled_ns = now;
    h->stats.stalls += stalled;
    if (stalled)
        diag(DIAG_WARN, "store.stalled node=%llu store=%u ms=%llu", (unsigned long long)h->options.node_id,
             h->options.store, (unsigned long long)((now - h->stall.sync_started_ns) / NS_PER_MS));
    else
        diag(DIAG_INFO, "store.unstalled node=%llu store=%u", (unsigned long long)h->options.node_id, h->options.store);
}

void stall_tick(struct host *h, uint64_t now, uint64_t paused_ns)
{
    /* If the peers were paused too, one round of heartbeats restores every lease. Timers do run between two such waits. */
    if (paused_ns != 0 && !h->stall.holds_timers && !MUTATION("election_after_pause"))
        h->stall.timers_from_ns = now + h->limits.lease_ns / 2;
    h->stall.holds_timers = now < h->stall.timers_from_ns;
    if (h->failed) return;
    bool stalled = sync_is_overdue(h, now, paused_ns);
    if (stalled != h->liveness.disk_stalled) note_stall(h, stalled, now);
    if (stalled) leave_where_it_helps(h, now);
}
