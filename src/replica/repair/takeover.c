/* takeover.c - see takeover.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * With two replicas. A voter that is one of two and has had no leader for a second asks the catalog for a grant. It
 * then appends a configuration in which it is the only voter. It was part of every quorum, so it has every committed
 * entry, provided that its log is not suspect. It first waits for its promise to the old leader to expire.
 *
 * The catalog keeps the latest grant and its epoch g. Only one replica can continue:
 *
 * 1. The holder may use the grant only while its last configuration has an epoch below g. The new one has epoch g.
 * 2. Another replica gets a grant only if it knows a committed configuration of epoch g or later.
 * 3. A leader that finds an unused grant restates its configuration under g, which voids the grant.
 *
 * No failure detector is involved. A witness replica would cost a third log write and a new kind of member.
 *
 * In a `primary:sync` group, commits, leases, timestamp limits and read rounds need a majority and every in-sync voter.
 * Elections need only a majority. An in-sync replica that hears no majority can take over by a grant, even though the
 * others may be alive and a majority. Four rules stop them:
 *
 * 1. The survivor was always needed. It is in sync in every configuration since the last committed one, and the catalog
 *    shows no later plan that says otherwise. So it has every committed entry, and no lease outlasts its promise.
 * 2. It stays needed. A leader that sees the grant keeps the holder in sync and changes nothing until the holder
 *    acknowledges a configuration of the grant's epoch.
 * 3. Its term cannot be outbid. A takeover starts a new era of 2^30 terms, and no replica campaigns in an era of which
 *    it has no entry.
 * 4. Older takeovers are remembered. The catalog keeps the holder's era, and a replica from an earlier era does not
 *    lead.
 *
 * A lost voter blocks all commits, so the configuration that marks it out of sync is appended without waiting for a
 * first commit. That changes no majority. */
#include "replica/repair/takeover.h"

#include "base/diag.h"
#include "base/mutation.h"
#include "replica/host/host_internal.h"

#define PATIENCE_NS NS_PER_S /* an ordinary election comes first; also the time between requests */

bool takeover_is_possible(const struct raft_config *c)
{
    unsigned voters = 0;
    for (unsigned i = 0; i < c->count; i++) voters += (c->members[i].roles & RAFT_VOTER) != 0;
    return c->acks == RAFT_ACKS_IN_SYNC || (c->acks != RAFT_ACKS_MAJORITY && voters <= 2);
}

/* A store that is down, or whose disk stalls, stops asking for support. Safety does not depend on this. */
static bool is_heard(const struct replica *r, const struct raft_member *m)
{
    const struct liveness_peer *peer = liveness_peer(&r->host->liveness, m->store);
    return m->replica_id == r->replica_id || (peer != NULL && peer->for_epoch != 0);
}

static bool hears_majority(const struct replica *r, const struct raft_config *c)
{
    for (unsigned role = RAFT_VOTER; role <= RAFT_VOTER_OUT; role <<= 1) {
        unsigned voters = 0, heard = 0;
        for (unsigned i = 0; i < c->count; i++) {
            if (!(c->members[i].roles & role)) continue;
            voters++;
            heard += is_heard(r, &c->members[i]);
        }
        if (voters != 0 && heard <= voters / 2) return false;
    }
    return true;
}

void takeover_tick(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (view.role != RAFT_LEADER || view.commit == view.last_index || !takeover_is_possible(view.config)) return;
    if (r->host->liveness.disk_stalled) return; /* it could not take over */
    for (unsigned i = 0; i < view.config->count; i++) {
        const struct raft_member *m = &view.config->members[i];
        const struct liveness_peer *peer = liveness_peer(&r->host->liveness, m->store);
        bool fell_silent = (m->roles & RAFT_VOTER) && peer != NULL && peer->for_boot != 0 && !is_heard(r, m);
        if (!fell_silent || hears_majority(r, view.config)) continue;
        raft_step_down(r->raft, host_now(r->host), "secondary_stalled");
        host_wake(r);
        return;
    }
}

/* ---- the others ---- */

uint64_t takeover_holder(const struct replica *r, const struct catalog_partition *p)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    bool open = view.committed_epoch < p->takeover.epoch && !MUTATION("grant_holder_dropped");
    return open && raft_config_in_sync(view.config, p->takeover.replica_id) ? p->takeover.replica_id : 0;
}

uint64_t takeover_term_given_up(const struct catalog_partition *p)
{
    return p->takeover.epoch != 0 && p->recovered.epoch > p->takeover.epoch ? (p->takeover.era + 1) * RAFT_ERA_TERMS
                                                                            : 0;
}

/* It has missed a takeover before the latest grant, or could commit nothing without a holder that is away. */
static bool must_wait(const struct replica *r, const struct raft_view *view, const struct catalog_partition *p)
{
    uint64_t holder = takeover_holder(r, p);
    if (p->recovered.epoch > p->takeover.epoch && r->replica_id >= p->recovered.floor) return false;
    if (raft_term_at(r->raft, view->last_index) / RAFT_ERA_TERMS < p->takeover.era) return true;
    return holder != 0 && !is_heard(r, raft_config_find(view->config, holder));
}

/* ---- the one that takes over ---- */

/* Have all plans from that epoch on had it in sync? Then no leader has done without it. */
static bool in_sync_since(const struct catalog_partition *p, const struct catalog_table *t, uint64_t replica_id,
                          uint64_t epoch)
{
    if (MUTATION("takeover_out_of_sync")) return true;
    if (t == NULL || t->is.acks != RAFT_ACKS_IN_SYNC || t->epoch > epoch) return false;
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++)
        if (m->replica_id == replica_id) return catalog_in_sync(m) && m->back_epoch <= epoch;
    return false;
}

static bool has_claim(struct replica *r, const struct raft_view *view, const struct catalog_partition *p,
                      const struct catalog_table *t, uint64_t now)
{
    if (r->stopped || r->installing || r->copies.receive != NULL || r->host->liveness.disk_stalled) return false;
    enum raft_claim claim = raft_claim(r->raft, now);
    if (claim != RAFT_CLAIM_IN_SYNC) return claim == RAFT_CLAIM_PAIR;
    return !hears_majority(r, view->config) && in_sync_since(p, t, r->replica_id, view->committed_epoch);
}

bool takeover_step(struct replica *r, const struct catalog_partition *p, const struct catalog_table *t,
                   struct buf *out_ask)
{
    struct raft_view view;
    uint64_t now = host_now(r->host);
    raft_view(r->raft, &view);
    bool waits = must_wait(r, &view, p);
    if (waits != view.barred) {
        raft_set_barred(r->raft, now, waits);
        host_wake(r);
    }
    if (waits || view.leader != 0 || !view.can_vote || !takeover_is_possible(view.config)) return waits;
    if (r->ask_catalog_ns == 0) r->ask_catalog_ns = now + PATIENCE_NS;
    if (!has_claim(r, &view, p, t, now)) return true;
    if (p->takeover.replica_id == r->replica_id && view.config->epoch < p->takeover.epoch) {
        diag(DIAG_WARN, "replica.took_over partition=%llu replica=%llu epoch=%llu", (unsigned long long)p->id,
             (unsigned long long)r->replica_id, (unsigned long long)p->takeover.epoch);
        raft_take_over(r->raft, now, p->takeover.epoch);
        r->host->stats.takeovers++;
        host_wake(r);
    } else if (now >= r->ask_catalog_ns && catalog_may_take_over(p, r->replica_id, view.committed_epoch)) {
        r->ask_catalog_ns = now + PATIENCE_NS;
        catalog_op_takeover(out_ask, p->epoch, p->id, r->replica_id, view.committed_epoch, view.term / RAFT_ERA_TERMS);
    }
    return true;
}
