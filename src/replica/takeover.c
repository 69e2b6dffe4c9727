/* takeover.c - see takeover.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/takeover.h"

#include "base/diag.h"
#include "replica/host_internal.h"

#define PATIENCE_NS NS_PER_S /* an ordinary election comes first; also the time between requests */

/* A grant that was not used bars the other replica from getting one. The same configuration under the grant's epoch voids it. */
static bool void_grant(struct replica *r, const struct raft_config *config, uint64_t epoch, uint64_t now)
{
    struct raft_config same;
    if (config->epoch >= epoch) return false;
    raft_config_copy(&same, config);
    same.epoch = epoch;
    if (raft_change(r->raft, now, &same, NULL) == ST_OK) host_wake(r);
    return true;
}

static bool is_pair(const struct raft_config *c)
{
    unsigned voters = 0;
    for (unsigned i = 0; i < c->count; i++) voters += (c->members[i].roles & RAFT_VOTER) != 0;
    return c->acks != RAFT_ACKS_MAJORITY && voters <= 2;
}

void takeover_tick(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (view.role != RAFT_LEADER || view.commit == view.last_index || !is_pair(view.config)) return;
    for (unsigned i = 0; i < view.config->count; i++) {
        const struct raft_member *m = &view.config->members[i];
        const struct liveness_peer *peer = liveness_peer(&r->host->liveness, m->store);
        /* A store whose disk stalls stops asking for support. */
        if (!(m->roles & RAFT_VOTER) || peer == NULL || peer->for_boot == 0 || peer->for_epoch != 0) continue;
        raft_step_down(r->raft, host_now(r->host), "secondary_stalled");
        host_wake(r);
        return;
    }
}

bool takeover_step(struct replica *r, const struct catalog_partition *p, struct buf *out_ask)
{
    struct raft_view view;
    uint64_t now = host_now(r->host), committed_epoch;
    raft_view(r->raft, &view);
    if (view.leader != 0 || !view.can_vote || !is_pair(view.config)) {
        r->takeover_ns = 0;
        return view.role == RAFT_LEADER && void_grant(r, view.config, p->takeover.epoch, now);
    }
    if (r->takeover_ns == 0) r->takeover_ns = now + PATIENCE_NS;
    if (r->stopped || r->installing || r->receive != NULL || r->host->liveness.disk_stalled) return true;
    if (!raft_can_take_over(r->raft, now, &committed_epoch)) return true;
    if (p->takeover.replica_id == r->replica_id && view.config->epoch < p->takeover.epoch) {
        diag(DIAG_WARN, "replica.took_over partition=%llu replica=%llu epoch=%llu", (unsigned long long)p->id,
             (unsigned long long)r->replica_id, (unsigned long long)p->takeover.epoch);
        raft_take_over(r->raft, now, p->takeover.epoch);
        r->host->stats.takeovers++;
        host_wake(r);
    } else if (now >= r->takeover_ns && catalog_may_take_over(p, r->replica_id, committed_epoch)) {
        r->takeover_ns = now + PATIENCE_NS;
        catalog_op_takeover(out_ask, p->epoch, p->id, r->replica_id, committed_epoch);
    }
    return true;
}
