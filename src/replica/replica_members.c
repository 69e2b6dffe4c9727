/* replica_members.c - the leader's steps toward the members and the leader that the catalog wants.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A new replica joins as a learner. Once it has caught up, one change by joint consensus gives it the vote of the replica that it
 * replaces. In a move between stores both are on one node. The old one is then only in the outgoing voter set and the new one only in
 * the incoming set, so no majority counts that node twice (replica invariant 31). */
#include "replica/replica_members.h"

#include "base/diag.h"
#include "base/mutation.h"
#include "consensus/raft/raft_successor.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_loss.h"
#include "model/catalog/catalog_stores.h"
#include "replica/host/host_internal.h"
#include "replica/host/host_stall.h"
#include "replica/txn/txn_leader.h"

/* ---- members ---- */

static bool config_has_role(const struct raft_config *c, uint64_t replica_id, uint8_t role)
{
    const struct raft_member *m = raft_config_find(c, replica_id);
    return m != NULL && (m->roles & role) != 0;
}

/* The voter that is on the same node as m, but is another replica; NULL: none. */
static const struct raft_member *voter_beside(const struct raft_config *c, const struct raft_member *m)
{
    for (const struct raft_member *other = c->members; other < c->members + c->count; other++)
        if ((other->roles & RAFT_VOTER) && other->replica_id != m->replica_id &&
            store_addr_node(other->store) == store_addr_node(m->store))
            return other;
    return NULL;
}

static bool counts_a_node_twice(const struct raft_config *c)
{
    for (const struct raft_member *m = c->members; m < c->members + c->count; m++)
        if ((m->roles & RAFT_VOTER) && voter_beside(c, m) != NULL) return true;
    return false;
}

bool replica_votes(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return view.can_vote;
}

/* Is the peer's log close enough to ours that making it a voter does not cost availability? A few entries can be a hundred
 * megabytes, which the log may drop before they are sent. So all that the peer has yet to be sent must be in memory. */
static bool caught_up(const struct replica *r, uint64_t replica_id, uint64_t last_index)
{
    struct raft_progress p;
    if (replica_id == r->replica_id) return true;
    if (!raft_peer_progress(r->raft, replica_id, &p) || p.snapshotting || p.match == 0) return false;
    uint64_t unsent = p.inflight_bytes != 0 ? p.next : p.match + 1; /* while the leader probes, `next` is a guess */
    bool in_memory = unsent > last_index || raft_entry_peek(r->raft, unsent) != NULL;
    return p.match + 1000 >= last_index && (in_memory || MUTATION("lag_only_in_entries"));
}

/* After a takeover, learners that are back do not wait for those that are not. False: there is none. */
static bool promote_some(const struct replica *r, const struct raft_view *view, const struct raft_config *wanted,
                         struct raft_config *out)
{
    int missing = 0, promoted = 0;
    raft_config_copy(out, view->config);
    out->epoch = wanted->epoch;
    for (size_t i = 0; i < wanted->count; i++) missing += (wanted->members[i].roles & RAFT_VOTER) != 0;
    for (size_t i = 0; i < out->count; i++) missing -= (out->members[i].roles & RAFT_VOTER) != 0;
    for (struct raft_member *m = out->members; m < out->members + out->count && promoted < missing; m++) {
        if (m->roles != RAFT_LEARNER || !config_has_role(wanted, m->replica_id, RAFT_VOTER) ||
            !caught_up(r, m->replica_id, view->last_index))
            continue;
        if (voter_beside(out, m) != NULL) continue; /* it has to wait until that one can go in the same change */
        *m = *raft_config_find(wanted, m->replica_id);
        promoted++;
    }
    return promoted != 0;
}

/* The next configuration on the way to `wanted`: first new members as learners, then, once these have caught up, the wanted
 * voters. Returns false if there is nothing to do now. */
static bool next_config(const struct replica *r, const struct raft_view *view, const struct raft_config *wanted,
                        struct raft_config *out)
{
    const struct raft_config *now = view->config;
    raft_config_copy(out, now);
    out->epoch = wanted->epoch;
    bool add = false;
    for (size_t i = 0; i < wanted->count; i++) {
        const struct raft_member *w = &wanted->members[i];
        if (w->roles == 0 || raft_config_find(now, w->replica_id) != NULL || out->count == RAFT_MEMBERS_MAX) continue;
        size_t at = out->count++;
        for (; at > 0 && out->members[at - 1].replica_id > w->replica_id; at--) out->members[at] = out->members[at - 1];
        out->members[at] = (struct raft_member){w->replica_id, w->store, RAFT_LEARNER};
        add = true;
    }
    if (add) return true;
    bool same = true;
    out->count = 0;
    for (size_t i = 0; i < wanted->count; i++) {
        const struct raft_member *w = &wanted->members[i];
        if (w->roles == 0) {
            const struct raft_member *heir = MUTATION("node_counted_twice") ? voter_beside(wanted, w) : NULL;
            if (heir != NULL && config_has_role(now, heir->replica_id, RAFT_LEARNER) &&
                config_has_role(now, w->replica_id, RAFT_VOTER))
                out->members[out->count++] = (struct raft_member){w->replica_id, w->store, RAFT_VOTER};
            same = same && raft_config_find(now, w->replica_id) == NULL;
            continue;
        }
        if ((w->roles & RAFT_VOTER) && !config_has_role(now, w->replica_id, RAFT_VOTER)) {
            if (!caught_up(r, w->replica_id, view->last_index))
                return now->acks == RAFT_ACKS_IN_SYNC && promote_some(r, view, wanted, out);
            same = false;
        }
        if ((w->roles & RAFT_LEARNER) && !config_has_role(now, w->replica_id, RAFT_LEARNER)) same = false;
        out->members[out->count++] = *w;
    }
    for (size_t i = 0; i < now->count; i++) same = same && raft_config_find(wanted, now->members[i].replica_id) != NULL;
    return !same && out->count > 0;
}

static bool as_wanted(const struct raft_config *now, const struct raft_config *wanted)
{
    uint32_t members = 0;
    for (size_t i = 0; i < wanted->count; i++) {
        const struct raft_member *w = &wanted->members[i];
        if (w->roles == 0) continue;
        members++;
        if (!config_has_role(now, w->replica_id, w->roles)) return false;
    }
    return now->count == members;
}

/* Would a majority of its voters need a fenced replica? Then those that leave may have the only rows. */
static bool needs_unfit(const struct replica *r, const struct raft_config *c, uint64_t now)
{
    unsigned voters = 0, fit = 0;
    for (const struct raft_member *m = c->members; m < c->members + c->count; m++) {
        if (!(m->roles & RAFT_VOTER)) continue;
        voters++;
        fit += !rebuild_unfit(r, m->replica_id, now);
    }
    return fit <= voters / 2;
}

static void change_config(struct replica *r, const struct raft_view *view, const struct raft_config *next, uint64_t now)
{
    struct error err = {0};
    uint64_t epoch = view->config->epoch;
    /* An earlier release may have left such a configuration, and the next change must be able to end it. */
    ASSERT(!counts_a_node_twice(next) || counts_a_node_twice(view->config) || MUTATION("node_counted_twice"));
    r->members.change_retry_ns = now + 200 * NS_PER_MS;
    if (raft_change(r->raft, now, next, &err) != ST_OK) return;
    diag(DIAG_INFO, "raft.change partition=%llu epoch=%llu was=%llu members=%u", (unsigned long long)r->partition_id,
         (unsigned long long)next->epoch, (unsigned long long)epoch, next->count);
    host_wake(r);
}

/* ---- the next leader ---- */

static enum raft_readiness readiness_of(struct replica *r, uint64_t replica_id)
{
    enum raft_readiness readiness = raft_ask_readiness(r->raft, host_now(r->host), replica_id);
    if (readiness != RAFT_READY) host_wake(r); /* to send the question */
    return readiness;
}

/* 0: the member can't lead. Otherwise the longer its log the higher, and lowest with a fenced clock. */
static uint64_t rank_as_successor(const struct replica *r, const struct raft_member *m, uint64_t now)
{
    const struct liveness_peer *peer = liveness_peer(&r->host->liveness, m->store);
    struct raft_progress p;
    if (m->replica_id == r->replica_id || !(m->roles & RAFT_VOTER) || peer == NULL || peer->from_until_ns <= now)
        return 0;
    if (rebuild_unfit(r, m->replica_id, now) || !raft_peer_progress(r->raft, m->replica_id, &p) || p.snapshotting)
        return 0;
    if (r->host->liveness.disk_stalled && !stall_peer_can_write(r->host, m->store, now)) return 0;
    return peer->clock_off ? 1 : p.match + 2;
}

/* 0: none. */
static uint64_t successor(const struct replica *r, const struct raft_config *config, uint64_t now)
{
    uint64_t best = 0, best_rank = 0;
    for (const struct raft_member *m = config->members; m < config->members + config->count; m++) {
        uint64_t rank = rank_as_successor(r, m, now);
        if (rank <= best_rank) continue;
        best = m->replica_id;
        best_rank = rank;
    }
    return best;
}

/* For a leader that has to go. Replaces *successor_id by the best of the voters that keep up with applying, if there is one. False:
 * their answers are still to come. */
static bool prefer_ready(struct replica *r, const struct raft_config *config, uint64_t now, uint64_t *successor_id)
{
    uint64_t best_rank = 0;
    bool is_open = false;
    if (!replica_in_use(r)) return true; /* nobody would wait, and a store may have to hand over thousands */
    for (const struct raft_member *m = config->members; m < config->members + config->count; m++) {
        uint64_t rank = rank_as_successor(r, m, now);
        enum raft_readiness readiness = rank > 1 ? readiness_of(r, m->replica_id) : RAFT_LAGS;
        is_open = is_open || readiness == RAFT_ASKED;
        if (readiness != RAFT_READY || rank <= best_rank) continue;
        *successor_id = m->replica_id;
        best_rank = rank;
    }
    return best_rank != 0 || !is_open;
}

/* Raft hands over by itself once a change has removed the leader: to a ready voter, and first to one on the same node. */
static bool has_ready_successor(struct replica *r, const struct raft_config *next)
{
    const struct raft_member *heir = voter_beside(next, &(struct raft_member){r->replica_id, r->host->self});
    bool any = false;
    if (heir != NULL) return readiness_of(r, heir->replica_id) == RAFT_READY;
    for (const struct raft_member *m = next->members; m < next->members + next->count; m++)
        any |= (m->roles & RAFT_VOTER) && readiness_of(r, m->replica_id) == RAFT_READY;
    return any;
}

static bool is_fit_to_lead(const struct replica *r, const struct raft_config *config, uint64_t replica_id)
{
    const struct raft_member *m = raft_config_find(config, replica_id);
    return m != NULL && !liveness_peer(&r->host->liveness, m->store)->clock_off;
}

bool replica_has_fit_successor(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return is_fit_to_lead(r, view.config, successor(r, view.config, host_now(r->host)));
}

/* Under steady writes a replica in another region never has everything that is committed. */
static bool is_near_enough_to_lead(const struct replica *r, const struct raft_member *m, uint64_t commit)
{
    const struct catalog *c = r->host->catalog;
    const struct catalog_node *here = c != NULL ? catalog_node(c, store_addr_node(r->host->self)) : NULL;
    const struct catalog_node *there = c != NULL ? catalog_node(c, store_addr_node(m->store)) : NULL;
    struct raft_progress p;
    if (here != NULL && there != NULL && strcmp(here->site.region, there->site.region) != 0)
        return caught_up(r, m->replica_id, commit);
    return raft_peer_progress(r->raft, m->replica_id, &p) && p.match >= commit;
}

/* ---- steps ---- */

enum reconciled replica_reconcile(struct replica *r, const struct raft_config *wanted, uint64_t preferred)
{
    struct raft_view view;
    struct error err = {0};
    uint64_t now = host_now(r->host);
    raft_view(r->raft, &view);
    /* A plan older than the one that the group follows already is not followed: this node's catalog is behind. */
    if (wanted->epoch < view.config->epoch && !MUTATION("stale_plan_followed")) return RECONCILED_ALL;
    bool settled = view.config_committed && !raft_config_joint(view.config);
    if (view.role != RAFT_LEADER) return RECONCILED_ALL;
    if (view.transferring || (!settled && !MUTATION("config_before_own_term"))) return RECONCILED_NOT_YET;
    /* A split that is committed and not applied yet decides how new members begin. */
    if (r->applied_term != view.term) return RECONCILED_NOT_YET;
    struct raft_config next;
    if (now >= r->members.change_retry_ns && next_config(r, &view, wanted, &next)) {
        if (needs_unfit(r, &next, now)) return RECONCILED_NOT_YET;
        bool leaves = !config_has_role(&next, r->replica_id, RAFT_VOTER);
        if (leaves && (!has_ready_successor(r, &next) || !txn_leader_hand_over(r))) return RECONCILED_NOT_YET;
        if (!txn_leader_drains_promises(r)) return RECONCILED_NOT_YET;
        replica_spare_replay(r);
        change_config(r, &view, &next, host_now(r->host));
        return RECONCILED_NOT_YET;
    }
    bool fenced = r->host->liveness.clock_off && view.config->count > 1;
    if (fenced) preferred = successor(r, view.config, now);
    if (fenced && now >= r->members.transfer_retry_ns && !prefer_ready(r, view.config, now, &preferred))
        return RECONCILED_NOT_YET;
    enum reconciled done = !as_wanted(view.config, wanted)                            ? RECONCILED_NOT_YET
                           : fenced || (preferred != 0 && preferred != r->replica_id) ? RECONCILED_MEMBERS
                                                                                      : RECONCILED_ALL;
    if (preferred != 0 && preferred != r->replica_id && now >= r->members.transfer_retry_ns &&
        config_has_role(view.config, preferred, RAFT_VOTER) && !rebuild_unfit(r, preferred, now)) {
        const struct raft_member *m = raft_config_find(view.config, preferred);
        const struct liveness_peer *peer = liveness_peer(&r->host->liveness, m->store);
        /* Only to one that is there and has everything: a transfer costs a moment without a leader. */
        if (peer == NULL || peer->from_until_ns <= now || peer->clock_off || !is_near_enough_to_lead(r, m, view.commit))
            return done;
        if ((!fenced && readiness_of(r, preferred) != RAFT_READY) || !admit_try(r, now)) return done;
        if (!txn_leader_hand_over(r)) return RECONCILED_NOT_YET;
        r->members.transfer_retry_ns = now + TRANSFER_AGAIN_NS;
        if (raft_transfer(r->raft, host_now(r->host), preferred, &err) == ST_OK) host_wake(r);
    }
    return done;
}

bool replica_hand_over(struct replica *r)
{
    struct raft_view view;
    struct error err = {0};
    uint64_t now = host_now(r->host);
    raft_view(r->raft, &view);
    /* A term of an asynchronous partition that the catalog never hears of counts as a possible loss. So a stopping node
     * stays, as a part of the catalog's quorum, until the term is registered, and begins none on a node that stops too. */
    bool registers = view.config->acks == RAFT_ACKS_LEADER && !MUTATION("stop_leaves_terms_unregistered");
    if (registers && (view.leader != 0 || view.vote != 0) &&
        catalog_registered_term(r->host->catalog, r->partition_id) < view.term)
        return true;
    if (view.role != RAFT_LEADER) return false;
    if (view.transferring) return true;
    uint64_t best = successor(r, view.config, now);
    if (registers && !is_fit_to_lead(r, view.config, best)) return false;
    if (best == 0) return raft_lease_until(r->raft) > now && !txn_leader_settle_counters(r);
    if (!prefer_ready(r, view.config, now, &best) || !admit_try(r, now) || !txn_leader_hand_over(r)) return true;
    if (raft_transfer(r->raft, host_now(r->host), best, &err) != ST_OK) return false;
    host_wake(r);
    return true;
}

const char *members_check(const struct replica *r)
{
    const struct replica_members *m = &r->members;
    for (size_t i = 0; i < m->watched_count; i++)
        if (m->watched[i] != r->host->self && liveness_peer(&r->host->liveness, m->watched[i]) == NULL)
            return "members 1: a member's store gets no heartbeats";
    if (m->followers == NULL && (m->behind != 0 || m->acks_due_ns != UINT64_MAX))
        return "members 2: it waits for a follower that it does not track";
    return NULL;
}
