/* plan_clients.c - may a database's leader, or a replica for it, go to the node of its clients?
 * SPDX-License-Identifier: Apache-2.0
 *
 * Drains, homes and zones come first. The parts of a database that was split for its size or load stay on different nodes, or one
 * application would draw them all back to its own. For the same reason, the partitions of a placed table follow their clients only to a
 * node that sends the requests of about its share of them. */
#include "cluster/control/leads.h"
#include "cluster/plan/plan_step_internal.h"
#include "model/catalog/catalog_database.h"
#include "model/catalog/catalog_runs.h"

#define CLIENTS_USE_MAX     1.5 /* a node gets replicas for its clients until it has so many times its share of the data */
#define COPY_SECONDS_MIN    15u        /* that clients must have stayed before a replica is moved to them, … */
#define COPY_BYTES_A_SECOND (8u << 20) /* … and another second for so much of the partition */

static bool leads_another_part(const struct catalog *c, const struct catalog_partition *q, uint64_t node_id)
{
    struct catalog_partition other;
    for (struct catalog_at at = {0}; catalog_each_of(c, q->table, &at, &other);)
        for (size_t i = 0; other.id != q->id && i < other.count; i++)
            if (node_of(&other.replicas[i]) == node_id && plan_leads(&other, &other.replicas[i])) return true;
    return false;
}

static void count_clients(struct planning *p, uint32_t table)
{
    struct catalog_partition q;
    struct plan_report report;
    p->clients_table = table;
    p->clients_named = 0;
    for (size_t i = 0; i < p->use.count; i++) p->use.nodes[i].named = 0;
    for (struct catalog_at at = {0}; catalog_each_of(p->in->catalog, table, &at, &q);) {
        const struct plan_report *r = leads_get(p->in->reports, q.id, &report);
        struct use_node *n = r != NULL ? use_node(&p->use, r->demand.clients_node) : NULL;
        if (n == NULL) continue;
        n->named++;
        p->clients_named++;
    }
}

static bool would_be_crowded(struct planning *p, const struct catalog_partition *q, const struct use_node *n)
{
    const struct catalog *c = p->in->catalog;
    if (catalog_prefers_one_group(c, catalog_table_of_rows(c, q->table))) return leads_another_part(c, q, n->id);
    if (p->clients_table != q->table) count_clients(p, q->table);
    return n->named >= CLIENTS_USE_MAX * p->clients_named / MAX(p->up_nodes, 1) + 1;
}

struct use_node *clients_node_of(struct planning *p, const struct catalog_partition *q, const struct plan_report *r)
{
    uint64_t of_run = catalog_run_leader(p->in->catalog, q); /* Kafka's clients are sent there */
    struct use_node *n = r != NULL && !p->joins ? use_node(&p->use, of_run != 0 ? of_run : r->demand.clients_node)
                                                : NULL;
    if (n == NULL || !use_may_get(n) || use_is_slow(n) || n->barred) return NULL;
    bool has_home = p->goal.voters != 0 && p->goal.region >= 0;
    if (has_home && n->named_region != p->goal.region) return NULL;
    return of_run == 0 && would_be_crowded(p, q, n) ? NULL : n;
}

/* A copy costs more than an election, so the clients must have stayed longer: for a large partition, a minute. */
static bool have_stayed(const struct plan_report *r)
{
    return r->demand.clients_seconds >= MIN(COPY_SECONDS_MIN + r->bytes / COPY_BYTES_A_SECOND, DEMAND_SECONDS_MAX);
}

struct catalog_replica *clients_replica_to_move(struct step *s)
{
    const struct planning *p = s->p;
    const struct use_node *to = p->clients;
    struct catalog_partition *q = &s->to;
    struct catalog_replica *best = NULL;
    if (to == NULL || q->count < 2 || !clone_may_go_to(p, q->id, s->w, to)) return NULL;
    if (!have_stayed(s->r) && catalog_run_leader(p->in->catalog, q) == 0) return NULL;
    double size = use_with_clones(&p->use, q->id, s->w).size;
    for (struct catalog_replica *m = q->replicas; m < q->replicas + q->count; m++) {
        const struct use_node *from = holder_of(p, m);
        if (from == NULL || from == to || m->roles == 0) return NULL;
        if (m->roles != RAFT_VOTER || plan_leads(q, m)) continue;
        if (p->goal.voters != 0 && from->named_region != to->named_region) continue;
        if (use_crowd(&p->use, q, m, to->zone) > use_crowd(&p->use, q, m, from->zone)) continue;
        if (use_size(to) + size * to->per_size > MAX(CLIENTS_USE_MAX, use_size(from) + USE_GAIN_MIN)) continue;
        if (best == NULL || step_burden(s, m, 0) > step_burden(s, best, 0)) best = m;
    }
    return best;
}
