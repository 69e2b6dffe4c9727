/* shard_steer.c - steps a shard's leaders toward what the catalog wants: members, splits, merges, recovery.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "cluster/control/move.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog_hold.h"
#include "model/catalog/catalog_home.h"
#include "model/catalog/catalog_stores.h"
#include "node/node_internal.h"
#include "replica/repair/in_sync.h"
#include "replica/repair/loss.h"
#include "replica/repair/takeover.h"
#include "replica/serve/proofs.h"

#define STEER_MAX    1024u /* partitions of shard.steer looked at in a tick */
#define TRANSFER_MAX 128u  /* … and of shard.transfer */

void shard_want_acks(const struct catalog_table *t, struct raft_config *out)
{
    if (t == NULL) return;
    out->acks = t->is.acks;
    out->acks_least = t->is.acks_least;
    for (size_t i = 0; i < out->count && out->acks != RAFT_ACKS_IN_SYNC; i++) /* of when others were waited for */
        out->members[i].roles &= (uint8_t)~RAFT_BEHIND;
}

static bool steer_split(struct replica *r, const struct catalog_partition *p, const struct catalog_table *t)
{
    struct catalog_partition child;
    struct replica_split wanted = {.epoch = p->split.epoch};
    catalog_split_child(p, &child);
    if (!p->split.withdrawn) {
        wanted.at = p->split.at;
        wanted.child_id = child.id;
        catalog_wanted(&child, &wanted.child);
        shard_want_acks(t, &wanted.child);
    }
    return replica_want_split(r, &wanted);
}

/* True: there is more to do. */
static bool steer_merge(struct replica *r, const struct catalog *c, const struct catalog_partition *p)
{
    const struct catalog_merge *m = &p->merge;
    struct catalog_partition right;
    struct replica_info info;
    replica_info(r, &info);
    if (m->epoch == 0) /* none is wanted any more: who was closed for one is opened by what is known to be newer */
        return info.closed_for != 0 && p->epoch > info.plan_epoch &&
               replica_want_split(r, &(struct replica_split){.epoch = p->epoch});
    if (m->withdrawn != 0) return m->takes && replica_want_split(r, &(struct replica_split){.epoch = m->withdrawn});
    if (!m->takes) return replica_want_closed(r, m->epoch, m->with);
    if (!catalog_partition(c, m->with, &right)) return false;
    struct raft_config members;
    catalog_wanted(&right, &members);
    struct replica_merge wanted = {
        .epoch = m->epoch, .right_id = right.id, .lo = right.lo, .hi = right.hi, .right = &members};
    return replica_want_merge(r, &wanted);
}

/* Its copy here is to go on without the others: people have given up a majority. The group's configuration tells whether it has. */
static bool goes_on_alone(struct replica *r, const struct catalog_partition *p)
{
    struct replica_info info;
    struct error err = {0};
    replica_info(r, &info);
    if (p->recovered.replica_id != info.replica_id || info.raft.config->epoch >= p->recovered.epoch ||
        info.raft.role == RAFT_LEADER)
        return false;
    replica_recover(r, p->recovered.epoch, p->recovered.floor, takeover_term_given_up(p), (struct bytes){0},
                    &err); /* until it can */
    return true;
}

static bool takes_over(struct shard *s, struct replica *r, const struct catalog_partition *p)
{
    struct buf ask = {0};
    bool under_way = takeover_step(r, p, catalog_table_of_rows(s->catalog, p->table), &ask);
    if (ask.n != 0) shard_propose(s, CATALOG_TAKEOVER, buf_view(&ask), NS_PER_S);
    buf_deinit(&ask);
    return under_way;
}

/* The partition has begun anew without it: what the catalog wants is for another group. */
static bool is_replaced(struct replica *r, const struct catalog_partition *p)
{
    struct replica_info info;
    if (p->recovered.epoch == 0 || p->recovered.replica_id != 0) return false;
    replica_info(r, &info);
    return info.replica_id < p->recovered.floor;
}

static bool steer_in_sync(struct shard *s, struct replica *r, const struct catalog_partition *p,
                          const struct raft_config *wanted)
{
    struct buf ask = {0};
    bool under_way = in_sync_step(r, p, wanted, &ask);
    if (ask.n != 0) shard_propose(s, CATALOG_PARTITION, buf_view(&ask), NS_PER_S);
    buf_deinit(&ask);
    return under_way;
}

/* Until then the partition is not split, merged, moved or altered: the catalog has the loss before whatever follows from these. */
static bool registers_term(struct shard *s, struct replica *r)
{
    struct buf ask = {0};
    bool under_way = loss_register_step(r, s->catalog, &ask);
    if (ask.n != 0) shard_propose(s, CATALOG_TERM, buf_view(&ask), NS_PER_S);
    buf_deinit(&ask);
    return under_way;
}

static bool opens(const struct shard *s)
{
    for (size_t k = 0; k < s->host_count; k++)
        if (host_opening(s->hosts[k]) != 0) return true;
    return false;
}

/* A follower that may be in another region than its leader has a proof at hand. */
static enum proof_upkeep proof_upkeep_of(const struct shard *s, const struct catalog_table *t)
{
    const struct catalog_node *self = catalog_node(s->catalog, gate_self(s->gate));
    if (t->is.home.read_replicas == READ_REPLICAS_GLOBAL) return PROOF_FOR_GLOBAL;
    if (self == NULL || self->site.region[0] == 0 || definition_replication(&t->is) != REPLICATION_RAFT)
        return PROOF_ON_DEMAND;
    struct catalog_regions regions;
    struct home home = catalog_table_home(s->catalog, t);
    catalog_regions(s->catalog, 0, &regions);
    return regions.count > 1 && strcmp(home.region, self->site.region) != 0 ? PROOF_FOR_BOUNDED : PROOF_ON_DEMAND;
}

static enum reconciled steer_replica(struct shard *s, struct replica *r, const struct catalog_partition *p)
{
    struct raft_config wanted;
    if (is_replaced(r, p)) return RECONCILED_ALL;
    if (goes_on_alone(r, p) || takes_over(s, r, p)) return RECONCILED_NOT_YET;
    /* Followers too: one that becomes the leader acts on what it was last told before it is steered again. */
    const struct catalog_table *t = catalog_table_of_rows(s->catalog, p->table);
    if (t != NULL) replica_want_retention(r, data_wanted_retention_ms(s->catalog, t));
    if (t != NULL) replica_want_hold(r, (uint8_t)catalog_held(s->catalog, t).need);
    if (t != NULL) replica_want_proof(r, proof_upkeep_of(s, t));
    if (!replica_leads(r)) return RECONCILED_ALL;
    if (registers_term(s, r)) return RECONCILED_NOT_YET;
    catalog_wanted(p, &wanted);
    shard_want_acks(t, &wanted);
    if (t != NULL) wanted.epoch = MAX(wanted.epoch, t->epoch);
    if (steer_in_sync(s, r, p, &wanted)) return RECONCILED_NOT_YET;
    struct replica_info info;
    replica_info(r, &info);
    bool settled = p->recovered.epoch == 0 || p->split.at.slot != 0 || p->merge.with != 0 || MUTATION("end_as_it_was");
    if (!settled && replica_want_end(r, p->epoch, &p->hi)) return RECONCILED_NOT_YET;
    bool rests = move_is_paused(s->catalog, p, info.raft.config);
    replica_hold_copies(r, rests);
    if (rests) return RECONCILED_MEMBERS;
    enum reconciled done = replica_reconcile(r, &wanted, catalog_members_stay(p) ? 0 : catalog_preferred(p));
    bool more = p->split.at.slot != 0 ? steer_split(r, p, t) : steer_merge(r, s->catalog, p);
    return more ? RECONCILED_NOT_YET : done;
}

/* A shard with several stores has two replicas of a partition that moves between them. */
static enum reconciled steer(struct shard *s, uint64_t partition_id)
{
    struct catalog_partition p;
    enum reconciled least_done = RECONCILED_ALL;
    bool found = false;
    if (!catalog_partition(s->catalog, partition_id, &p)) return RECONCILED_ALL;
    for (size_t k = 0; k < s->host_count; k++) {
        struct replica *r = s->hosts[k] != NULL ? host_replica(s->hosts[k], partition_id) : NULL;
        if (r == NULL) continue;
        enum reconciled done = steer_replica(s, r, &p);
        least_done = MAX(least_done, done);
        found = true;
    }
    return !found && p.recovered.epoch != 0 && opens(s) ? RECONCILED_MEMBERS : least_done;
}

static void steer_some(struct shard *s, struct id_queue *q, size_t max)
{
    for (size_t n = MIN(id_queue_count(q), max); n > 0; n--) {
        uint64_t id = id_queue_pop(q);
        enum reconciled done = steer(s, id);
        if (done != RECONCILED_ALL) id_queue_push(done == RECONCILED_NOT_YET ? &s->steer : &s->transfer, id);
    }
}

void shard_register_terms(struct shard *s)
{
    struct replica *r;
    for (size_t k = 0; k < s->host_count && s->catalog != NULL; k++)
        for (size_t i = 0; s->hosts[k] != NULL && host_each_replica(s->hosts[k], &i, &r);)
            if (replica_leads(r)) registers_term(s, r);
}

void shard_steer(struct shard *s)
{
    steer_some(s, &s->transfer, TRANSFER_MAX);
    steer_some(s, &s->steer, STEER_MAX);
}
