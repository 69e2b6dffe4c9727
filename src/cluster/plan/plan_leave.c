/* plan_leave.c - may a node be drained or removed, and if not, which constraint would break?
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/plan.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "cluster/plan/plan_home.h"
#include "cluster/plan/plan_multi.h"
#include "model/catalog/catalog_replaced.h"

struct leaving {
    const struct plan_input *in;
    const struct catalog_node *node;
};

static uint64_t node_of(const struct catalog_replica *r) { return store_addr_node(r->store); }

/* Removed for good while it can't give its copies away, or while others are gone: what would be lost? */
static enum status check_copies(const struct leaving *l, const struct catalog_partition *q, struct error *err)
{
    unsigned voters = 0, left_alive = 0;
    bool here = false, votes = false;
    for (size_t k = 0; k < q->count; k++) {
        here = here || node_of(&q->replicas[k]) == l->node->id;
        if (q->replicas[k].roles != RAFT_VOTER) continue;
        votes = votes || node_of(&q->replicas[k]) == l->node->id;
        voters++;
        left_alive += node_of(&q->replicas[k]) != l->node->id &&
                      plan_answers(l->in->health(l->in->ctx, node_of(&q->replicas[k])));
    }
    if (!here) return ST_OK;
    if (plan_multi_is_away(l->in, q)) return plan_multi_may_lose(l->in, q, err);
    if (voters == 1 && votes)
        return error_set(
            err, ST_DENIED,
            "it holds the only %s of partition %llu: add a node first, or drain it (cairn node drain %llu)",
            q->count == 1 ? "replica" : "voter", (unsigned long long)q->id, (unsigned long long)l->node->id);
    if (left_alive >= voters / 2 + 1) return ST_OK;
    return error_set(
        err, ST_DENIED,
        "without it, partition %llu has %u of %u voters alive, which is no majority: bring another node back "
        "first",
        (unsigned long long)q->id, left_alive, voters);
}

bool plan_sited(const struct catalog *c)
{
    unsigned with = 0, without = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        const struct catalog_site *s = &c->nodes[i].site;
        if (c->nodes[i].state != NODE_UP) continue;
        if (s->zone[0] != 0 || s->region[0] != 0) with++;
        else without++;
    }
    return with == 0 || without == 0;
}

/* So many nodes, zones and regions may have copies, without that node or (0) with all. Zones of one name in two regions are two. */
struct room {
    unsigned nodes, zones, regions;
};
static struct room count_room(const struct catalog *c, uint64_t without)
{
    struct room room = {0};
    bool sited = plan_sited(c);
    for (size_t i = 0; i < c->node_count; i++) {
        const struct catalog_node *n = &c->nodes[i];
        bool zone = sited || room.nodes == 0, region = zone;
        if (n->state != NODE_UP || n->id == without) continue;
        for (size_t k = 0; sited && k < i; k++) {
            const struct catalog_node *o = &c->nodes[k];
            if (o->state != NODE_UP || o->id == without || strcmp(o->site.region, n->site.region) != 0) continue;
            region = false;
            zone = zone && strcmp(o->site.zone, n->site.zone) != 0;
        }
        room.nodes++;
        room.zones += zone;
        room.regions += region;
    }
    return room;
}

static enum status check_table(const struct leaving *l, const struct catalog_table *t, const struct room *now,
                               const struct room *then, struct error *err)
{
    unsigned copies = t->is.replicas;
    if (copies == TABLE_ON_ALL_NODES) return ST_OK;
    if (MIN(copies, then->nodes) < MIN(copies, now->nodes))
        return error_set(
            err, ST_DENIED,
            "table '%s' has %u replicas of each partition, and %u node%s would be left to have them: add a "
            "node first, or accept fewer replicas with --force",
            t->is.name, MIN(copies, now->nodes), then->nodes, then->nodes == 1 ? "" : "s");
    bool zone = MIN(copies, then->zones) < MIN(copies, now->zones);
    if (!zone && MIN(copies, then->regions) >= MIN(copies, now->regions)) return ST_OK;
    const char *name = zone ? l->node->site.zone : l->node->site.region, *kind = zone ? "zone" : "region";
    return error_set(err, ST_DENIED,
                     "it is the last one in %s '%s', and the %u replicas of each partition of table '%s' are in %u "
                     "%ss: add a node there first, or accept that replicas share a %s with --force",
                     kind, name, copies, t->is.name, MIN(copies, zone ? now->zones : now->regions), kind, kind);
}

enum status plan_may_leave(const struct plan_input *in, uint64_t node_id, enum node_state to, bool force,
                           struct error *err)
{
    const struct catalog *c = in->catalog;
    struct leaving l = {in, catalog_node(c, node_id)};
    if (l.node == NULL) return error_set(err, ST_NOT_FOUND, "there is no node %llu", (unsigned long long)node_id);
    struct room now = count_room(c, 0), then = count_room(c, node_id);
    if (then.nodes == 0)
        return error_set(err, ST_DENIED, "there is no other node that could have its replicas: add one first");
    struct catalog_partition q;
    for (struct catalog_at at = {0}; to == NODE_REMOVED && catalog_each(c, &at, &q);) {
        if (check_copies(&l, &q, err) != ST_OK) return err->status;
        if (node_of(&q.stranded) == node_id && !force)
            return error_set(
                err, ST_DENIED,
                "it may have writes of partition %llu that were acknowledged below a quorum and reached no "
                "other replica: bring it back, or accept their loss with --force",
                (unsigned long long)q.id);
    }
    /* What is on a node that is lost is missing already; what leaves a drained one has a place. */
    if (force || l.node->state != NODE_UP || !plan_answers(in->health(in->ctx, node_id)) ||
        MUTATION("last_zone_leaves"))
        return ST_OK;
    for (size_t i = 0; i < c->table_count; i++)
        if (catalog_table_is_own(&c->tables[i]) && check_table(&l, &c->tables[i], &now, &then, err) != ST_OK)
            return err->status;
    if (plan_homes_may_lose(c, node_id, err) != ST_OK) return err->status;
    if (now.nodes >= 3 && then.nodes < 3)
        return error_set(err, ST_DENIED,
                         "%u node%s would be left, and the catalog, which has 3 voters, would have one: add a node "
                         "first, or accept that with --force",
                         then.nodes, then.nodes == 1 ? "" : "s");
    return ST_OK;
}

/* Has the partition all its voters, by its leader's word, and nothing on that node? The replica of a multi-master table is replaced
 * at once, and then has to be filled. */
static bool is_whole_without(const struct plan_input *in, const struct catalog_partition *q, uint64_t node_id)
{
    struct plan_report storage;
    const struct plan_report *report = leads_get(in->reports, q->id, &storage);
    unsigned voters = 0;
    if (report == NULL || node_of(&q->stranded) == node_id || catalog_joins(in->catalog, q)) return false;
    for (size_t k = 0; k < q->count; k++)
        if (node_of(&q->replicas[k]) == node_id) return false;
    for (size_t k = 0; k < report->config.count; k++) voters += report->config.members[k].roles == RAFT_VOTER;
    return voters >= plan_voters(in->catalog, q);
}

bool plan_may_retire(const struct plan_input *in, uint64_t node_id, bool chunks_are_whole)
{
    const struct catalog *c = in->catalog;
    if (!catalog_node_is_replaced(c, catalog_node(c, node_id)) || in->health(in->ctx, node_id) != PLAN_LOST)
        return false;
    struct catalog_partition q;
    for (struct catalog_at at = {0}; !MUTATION("retired_before_rebuilt") && catalog_each(c, &at, &q);)
        if (!is_whole_without(in, &q, node_id)) return false;
    return chunks_are_whole;
}
