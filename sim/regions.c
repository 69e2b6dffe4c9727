/* regions.c - a simulated cluster in three regions that are far apart.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/regions.h"

#include <inttypes.h>

#include "base/diag.h"
#include "model/catalog/catalog_home.h"
#include "sim/cluster_internal.h"

const char *sim_region_name(enum sim_region region)
{
    static const char *const names[SIM_REGIONS] = {"eu", "uk", "us"};
    return names[region];
}

uint64_t sim_round_trip_ns(enum sim_region a, enum sim_region b)
{
    static const unsigned ms[SIM_REGIONS][SIM_REGIONS] = {{0, 30, 80}, {30, 0, 60}, {80, 60, 0}};
    return ms[a][b] * NS_PER_MS;
}

enum sim_region sim_region_of(const struct sim_server *s) { return (enum sim_region)(s->index % SIM_REGIONS); }

void sim_region_join(struct sim_server *s)
{
    for (const struct sim_server *other = s->cluster->servers; other < s; other++)
        if (other->machine != s->machine && !other->lost)
            net_set_distance(s->machine, other->machine, sim_round_trip_ns(sim_region_of(s), sim_region_of(other)) / 2);
}

/* ---- faults ---- */

void sim_region_cut(struct sim_cluster *c, enum sim_region region)
{
    diag(DIAG_INFO, "sim.region_cut region=%s", sim_region_name(region));
    for (struct sim_server *in = c->servers; in < c->servers + c->count; in++)
        for (struct sim_server *out = c->servers; out < c->servers + c->count; out++)
            if (!in->gone && !out->gone && sim_region_of(in) == region && sim_region_of(out) != region)
                net_cut_both(in->machine, out->machine);
}

void sim_region_lose(struct sim_cluster *c, enum sim_region region)
{
    diag(DIAG_INFO, "sim.region_lost region=%s", sim_region_name(region));
    for (struct sim_server *s = c->servers; s < c->servers + c->count; s++)
        if (!s->gone && sim_region_of(s) == region) server_crash(s, c->mending ? SIM_KILL : SIM_POWER_LOSS);
}

static void after(struct sim_cluster *c, uint64_t least_ms, uint64_t most_ms, void (*fn)(void *cluster))
{
    world_at(c->world, world_now_ns(c->world) + rng_between(world_rng(c->world), least_ms, most_ms) * NS_PER_MS, fn, c);
}

static void change_home(void *cluster)
{
    struct sim_cluster *c = cluster;
    struct rng *rng = world_rng(c->world);
    char options[100];
    if (!c->disturbing) return;
    const char *home = sim_region_name((enum sim_region)rng_below(rng, SIM_REGIONS));
    const char *goal = rng_chance(rng, 2) ? "zone" : "region";
    snprintf(options, sizeof options, "\"home\": \"%s\", \"survive\": \"%s\", \"read-replicas\": \"%s\"", home, goal,
             rng_chance(rng, 3) ? "every-region" : "none");
    admin_alter_default(c, options);
    after(c, 1000, 9000, change_home);
}

static void strike(void *cluster);

static void end_strike(void *cluster)
{
    struct sim_cluster *c = cluster;
    if (!c->disturbing) return;
    net_heal_all(c->world);
    for (struct sim_server *s = c->servers; s < c->servers + c->count; s++)
        if (!s->gone && !world_running(s->machine)) server_restart_later(s, NS_PER_MS);
    after(c, 1000, 5000, strike);
}

static void strike(void *cluster)
{
    struct sim_cluster *c = cluster;
    if (!c->disturbing) return;
    enum sim_region region = (enum sim_region)rng_below(world_rng(c->world), SIM_REGIONS);
    if (rng_chance(world_rng(c->world), 2)) sim_region_cut(c, region);
    else sim_region_lose(c, region);
    after(c, 500, 7000, end_strike);
}

void sim_regions_disturb(struct sim_cluster *c)
{
    after(c, 1, 100, change_home);
    after(c, 2000, 5000, strike);
}

/* ---- messages ---- */

void sim_region_count(struct sim_server *to, const struct mesh_frame *f)
{
    struct sim_cluster *c = to->cluster;
    const struct sim_server *from = c->servers;
    struct request_head request;
    while (from < c->servers + c->count && from->node_id != f->from_node) from++;
    if (from == c->servers + c->count || sim_region_of(from) == sim_region_of(to)) return;
    uint64_t partition = 0;
    if (f->kind == MESH_RAFT && f->body.n >= 8) partition = get_u64(f->body.p);
    if (f->kind == MESH_REQUEST && request_decode(f->body, &request)) {
        const struct catalog *catalog = cluster_catalog(c);
        const struct catalog_table *t = catalog != NULL ? catalog_table(catalog, request.table) : NULL;
        partition = request.partition_id;
        c->crossings.of_homed_requests += t != NULL && home_is_set(&t->is.home);
    }
    if (partition != 0) c->crossings.of_partition[MIN(partition, SIM_COUNTED_PARTITIONS - 1)]++;
    if (f->kind < MESH_KIND_COUNT) c->crossings.of_kind[f->kind]++;
    c->crossings.of_statements += f->kind == MESH_TIME || f->kind == MESH_QUERY;
}

uint64_t sim_take_crossings(struct sim_cluster *c, const struct catalog_table *t)
{
    struct catalog_partition p;
    uint64_t count = c->crossings.of_statements;
    for (struct catalog_at at = {0}; catalog_each_of(cluster_catalog(c), t->rows, &at, &p);)
        count += c->crossings.of_partition[MIN(p.id, SIM_COUNTED_PARTITIONS - 1)];
    c->crossings = (struct sim_crossings){0};
    return count;
}

/* ---- placement ---- */

static unsigned replicas_in(const struct catalog *c, const struct catalog_partition *p, const char *region,
                            uint8_t roles)
{
    unsigned count = 0;
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++)
        count += m->roles & roles && strcmp(catalog_node(c, store_addr_node(m->store))->site.region, region) == 0;
    return count;
}

static const char *find_unmet(const struct catalog *c, const struct catalog_partition *p, uint64_t leader)
{
    const struct catalog_table *t = catalog_table_of_rows(c, p->table);
    struct home home = catalog_home_at(c, t, &p->lo);
    struct catalog_regions regions;
    struct point border;
    unsigned voters = 0;
    if (catalog_home_border_within(c, t, p, &border)) return "has keys with different homes";
    catalog_regions(c, 0, &regions);
    if (!home_is_set(&home) || home_check(&regions, &home, t->is.replicas, NULL) != ST_OK) return NULL;
    for (size_t i = 0; i < p->count; i++) voters += p->replicas[i].roles == RAFT_VOTER;
    for (const struct catalog_region *r = regions.at; r < regions.at + regions.count; r++) {
        unsigned votes = replicas_in(c, p, r->name, RAFT_VOTER), learners = replicas_in(c, p, r->name, RAFT_LEARNER);
        if (home.survive == SURVIVE_REGION && 2 * votes >= voters) return "has half of its voters in one region";
        if (home.survive != SURVIVE_REGION && strcmp(r->name, home.region) == 0 && votes != voters)
            return "has a voter away from home";
        if (learners != (home_in_every_region(&home) && votes == 0)) return "has the wrong read replicas";
    }
    bool abroad = home.region[0] != 0 && strcmp(catalog_node(c, leader)->site.region, home.region) != 0;
    return abroad ? "is not led at home" : NULL;
}

bool sim_home_is_met(const struct catalog *c, const struct catalog_partition *p, uint64_t leader, char *why,
                     size_t why_size)
{
    const char *unmet = find_unmet(c, p, leader);
    if (unmet != NULL && why_size != 0) snprintf(why, why_size, "partition %" PRIu64 " %s", p->id, unmet);
    return unmet == NULL;
}
