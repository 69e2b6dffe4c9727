/* gate_patience.c - requests that wait past their deadline, because their partition is slow and not lost.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The mesh's pings tell who lives, as they need no disk, and find a cut well within the default timeout. They go to every member that
 * matters: an unanswered request tries the members in turn, and a store on this shard sends its heartbeats through the same mesh. */
#include "router/gate/gate_patience.h"

#include "mesh/mesh_silence.h"
#include "router/gate/flight_internal.h"

#define ELECTION_NS (3 * NS_PER_S)

void gate_allow_patience(struct gate *g) { g->has_patience = g->options.timeout_ns < GATE_PATIENCE_NS; }
bool gate_has_patience(const struct gate *g) { return g->has_patience; }

void gate_end_patience(struct gate *g, struct request *r)
{
    if (r->owner == g->agreed) return;
    struct flight *f = r->owner;
    ASSERT(f->gate == g && f->request == r);
    f->is_hurried = true;
}

static bool hears(const struct gate *g, store_addr_t store)
{
    uint64_t node = store_addr_node(store);
    bool is_down = node < ARRAY_COUNT(g->node_down) && g->node_down[node];
    return node == g->node_id || (!is_down && !mesh_is_silent(g->options.mesh, node));
}

static bool hears_majority(const struct gate *g, const struct catalog_partition *p)
{
    unsigned voters = 0, heard = 0;
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        if (!(m->roles & RAFT_VOTER)) continue;
        voters++;
        heard += hears(g, m->store);
    }
    return heard > voters / 2;
}

bool gate_is_cut_off_from(const struct gate *g, uint32_t table)
{
    struct catalog_partition first;
    if (g->catalog == NULL ||
        !catalog_each_of(g->catalog, catalog_rows_of(g->catalog, table), &(struct catalog_at){0}, &first))
        return false;
    const struct place *p = map_get(&g->places, first.id);
    return (p == NULL || p->leader == 0 || !hears(g, p->leader)) && !hears_majority(g, &first);
}

bool flight_would_go_into_silence(const struct flight *f)
{
    const struct gate *g = f->gate;
    const struct request *r = f->request;
    struct catalog_partition p;
    if (r->kind != REQUEST_WRITE || f->unknown || f->sends != 0 || MUTATION("write_sent_into_silence")) return false;
    uint64_t node = store_addr_node(f->target);
    if (node == g->node_id || !mesh_is_silent(g->options.mesh, node)) return false;
    return catalog_partition_of(g->catalog, r->rows, &r->at, &p) && !hears_majority(g, &p);
}

bool flight_outwaits_deadline(const struct flight *f, uint64_t now)
{
    const struct gate *g = f->gate;
    const struct request *r = f->request;
    struct catalog_partition p;
    if (!g->has_patience || r->timeout_ns != 0 || r->kind == REQUEST_WAIT || f->is_hurried) return false;
    if (now >= r->deadline_ns + (GATE_PATIENCE_NS - g->options.timeout_ns)) return false;
    if (g->woke_ns != 0 && now < g->woke_ns + g->options.timeout_ns) return true; /* the silence was this node's own */
    if (f->place == NULL) return false;
    if (MUTATION("patience_without_majority")) return true;
    /* Living nodes are not enough: their replicas may be damaged, or follow a leader that this node can't reach. So a partition is
     * waited for without a leader only as long as an election may take. That time starts again while a member's disk stalls. */
    struct place *place = f->place;
    if (place->leader != 0 && hears(g, place->leader)) place->leader_heard_ns = now;
    else if (now >= place->leader_heard_ns + ELECTION_NS) return false;
    return catalog_partition_of(g->catalog, r->rows, &r->at, &p) && hears_majority(g, &p);
}
