/* use.c - how much each node has of what there is, and where a copy would be best.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each replica counts 4 MiB extra, so that empty ones spread too. Load is leaders' CPU time averaged over a minute, and
 * a fifth of any difference is ignored.
 *
 * Leaders are balanced by the same sum as replicas, capacity × use², over nodes, zones and regions, after replicas have
 * stopped moving. A loaded leader moves only for twice the gain, because its successor has a cold cache.
 *
 * If the balancer stopped just short of that gain, noise would move a leader at some later time, and replicas would then change stores.
 * So while it is moving things anyway, differences in load count a little more: it stops at a distance from where it would start. */
#include "cluster/plan/use.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "model/catalog/catalog_family.h"

#define LEAD_GAIN_MIN   0.2 /* leaders' use comes closer by less: not worth that clients wait for another one */
#define SETTLING_MARGIN 0.1 /* that distance, in a node's use */

void use_add(struct use_node *n, struct use_weight w, int copies)
{
    n->size += copies * w.size;
    n->busy += copies * w.busy;
    n->copies += (unsigned)copies;
}

void use_arrive(struct use_node *n, struct use_weight w, bool is_branch)
{
    struct use_arrivals *arrivals = is_branch ? &n->arriving_branches : &n->arriving;
    arrivals->count++;
    arrivals->size += w.size;
}

void use_lead(struct use *u, struct use_node *n, struct use_weight w, int leaders)
{
    double us = leaders * (w.busy + USE_LEAD_US);
    n->leads.us += us;
    u->zones[n->zone].leads.us += us;
    u->regions[n->region].leads.us += us;
    n->leaders += (unsigned)leaders;
}

/* ---- counting ---- */

/* Zones of the same name in two regions are two. */
static void number_sites(struct use *u, const struct catalog *c)
{
    static const struct catalog_site anywhere = {0};
    bool sited = plan_sited(c) && !MUTATION("zones_ignored");
    const struct catalog_site **sites = mem_alloc((u->count + 1) * sizeof *sites);
    u->zones = mem_zalloc((u->count + 1) * sizeof *u->zones);
    for (size_t i = 0, at = 0; i < c->node_count; i++) {
        if (c->nodes[i].state == NODE_REMOVED) continue;
        struct use_node *n = &u->nodes[at++];
        const struct catalog_site *s = sited ? &c->nodes[i].site : &anywhere;
        uint32_t zone = 0, region = u->region_count;
        for (uint32_t k = 0; k < u->zone_count; k++)
            if (strcmp(sites[k]->region, s->region) == 0) region = u->zones[k].region;
        while (zone < u->zone_count && (u->zones[zone].region != region || strcmp(sites[zone]->zone, s->zone) != 0))
            zone++;
        if (region == u->region_count) u->region_count++;
        if (zone == u->zone_count) {
            sites[u->zone_count++] = s;
            u->zones[zone].region = region;
        }
        n->zone = zone;
        n->region = region;
        u->zones[zone].usable += use_may_get(n);
    }
    mem_free(sites);
    u->regions = mem_zalloc((u->region_count + 1) * sizeof *u->regions);
}

static struct use_weight weight_of(const struct plan_report *r)
{
    return (struct use_weight){.size = USE_COPY_BYTES + (r != NULL ? (double)r->bytes : 0),
                               .busy = r != NULL ? (double)r->busy : 0,
                               .load = r != NULL ? (double)r->load : 0};
}

/* Without what a clone shares. So a busy one leaves for its load, and only the room on the disk holds it back. */
static struct use_weight own_weight(const struct use *u, uint64_t partition_id, const struct plan_report *r)
{
    const struct clone_tie *tie = families_tie(&u->families, partition_id);
    struct use_weight w = weight_of(r);
    if (tie != NULL) w.size -= (double)tie->shared_bytes;
    return w;
}

static struct use_weight with_sum(const struct map *sums, uint64_t partition_id, struct use_weight w)
{
    const struct use_weight *sum = sums->count != 0 ? map_get(sums, partition_id) : NULL;
    if (sum == NULL) return w;
    return (struct use_weight){.size = w.size + sum->size, .busy = w.busy + sum->busy, .load = w.load + sum->load};
}

static void add_to_sum(struct map *sums, uint64_t partition_id, struct use_weight w)
{
    struct use_weight *sum = map_get(sums, partition_id);
    if (sum == NULL) map_set(sums, partition_id, mem_copy(&w, sizeof w));
    else *sum = with_sum(sums, partition_id, w);
}

static void free_sums(struct map *sums)
{
    uint64_t id;
    void *sum;
    for (size_t i = 0; map_each(sums, &i, &id, &sum);) mem_free(sum);
    map_deinit(sums);
}

struct use_weight use_weight(const struct use *u, uint64_t partition_id, const struct plan_report *r)
{
    return with_sum(&u->along, partition_id, own_weight(u, partition_id, r));
}

struct use_weight use_with_clones(const struct use *u, uint64_t partition_id, struct use_weight w)
{
    return with_sum(&u->clones, partition_id, w);
}

bool use_is_led(const struct plan_input *in, const struct plan_report *r)
{
    if (r == NULL || r->leader == 0) return false;
    /* Nobody watches a node that was removed, but it leads until it has given its copies away. */
    const struct catalog_node *n = catalog_node(in->catalog, store_addr_node(r->leader));
    return n != NULL && (n->state == NODE_REMOVED || plan_answers(in->health(in->ctx, n->id)));
}

static bool counts(const struct use_node *n) { return n != NULL && n->stays && n->health != PLAN_LOST; }

static void count_partition(struct use *u, const struct catalog_partition *q, const struct plan_report *r, bool led,
                            bool follows, bool multi, bool is_branch)
{
    struct use_weight w = weight_of(r);
    bool chosen = false, alive = true;
    bool gets = false, led_away = false, others = false, settled = r != NULL && !raft_config_joint(&r->config);
    for (size_t k = 0; k < q->count; k++) {
        const struct catalog_replica *m = &q->replicas[k];
        struct use_node *n = use_node(u, store_addr_node(m->store));
        const struct raft_member *is = r != NULL ? raft_config_find(&r->config, m->replica_id) : NULL;
        settled = settled && (is != NULL ? is->roles : 0) == m->roles;
        if (m->roles == 0) continue;
        u->leaving += !counts(n);
        if (n == NULL || !n->stays) led_away = led_away || m->replica_id == q->preferred;
        if (n == NULL) continue;
        use_add(n, w, 1);
        alive = alive && plan_answers(n->health);
        chosen = chosen || plan_leads(q, m);
        others = others || (m->roles == RAFT_VOTER && is != NULL && use_may_get(n));
        /* Leaders of what follows go where those of their base go: counted, they would push these on. So would
         * the replicas of a multi table, which lead only themselves, and meta's leader, which serves no client. */
        if (!follows && !multi && q->id != PARTITION_META && plan_leads(q, m)) use_lead(u, n, w, 1);
        /* What nobody leads gets no copy, and must not hold back what others need. */
        if (!led || (is != NULL && is->roles == m->roles) || !plan_answers(n->health)) continue;
        gets = true;
        use_arrive(n, w, is_branch);
        n->paused_arrivals += q->held && !is_branch;
    }
    u->moving += gets && !is_branch;
    u->has_spread = u->has_spread || (r != NULL && r->growth.is_spread);
    u->load += w.load;
    u->busy += w.busy;
    bool may_change = !follows && !q->held && q->merge.with == 0 && q->split.at.slot == 0;
    u->leaders_leave = u->leaders_leave || (led_away && others && settled && may_change);
    u->leaders_open = u->leaders_open || (!chosen && !multi && led && alive && others && may_change);
}

static void count_on_stores(struct use *u, const struct catalog_partition *q, const struct plan_report *r)
{
    for (const struct catalog_replica *m = q->replicas; m < q->replicas + q->count; m++) {
        struct use_node *n = use_node(u, store_addr_node(m->store));
        if (n != NULL && m->roles != 0 && store_addr_store(m->store) < n->stores)
            n->store_us[store_addr_store(m->store)] += use_store_us(weight_of(r), plan_leads(q, m));
    }
}

uint16_t use_idlest_store(const struct use_node *n, uint16_t first)
{
    uint16_t best = first;
    for (uint16_t i = 1; i < n->stores; i++) {
        uint16_t store = (uint16_t)((first + i) % n->stores);
        if (n->store_us[store] < n->store_us[best]) best = store;
    }
    return best;
}

/* What the nodes have together, over the capacity of those that stay, is what a unit of capacity should have. */
static void set_shares(struct use *u)
{
    double capacity = 0, size = 0, busy = 0, leads = 0;
    unsigned there = 0;
    for (size_t i = 0; i < u->count; i++) {
        const struct use_node *n = &u->nodes[i];
        size += n->size;
        busy += n->busy;
        leads += n->leads.us;
        if (!counts(n)) continue;
        there++;
        capacity += n->capacity;
    }
    there = MAX(there, 1);
    busy = MAX(busy, (double)USE_BUSY_US * there);
    for (size_t i = 0; i < u->count; i++) {
        struct use_node *n = &u->nodes[i];
        n->capacity *= there / MAX(capacity, 1);
        double part = there / n->capacity;
        n->per_size = part / MAX(size, 1);
        n->per_busy = part / busy;
        n->leads.per = part / MAX(leads, 1);
        if (!counts(n)) continue;
        u->zones[n->zone].capacity += n->capacity;
        u->regions[n->region].capacity += n->capacity;
    }
    /* Where no node stays there is no capacity, and nobody is asked to lead. */
    for (uint32_t i = 0; i < u->zone_count; i++)
        if (u->zones[i].capacity > 0) u->zones[i].leads.per = there / u->zones[i].capacity / MAX(leads, 1);
    for (uint32_t i = 0; i < u->region_count; i++)
        if (u->regions[i].capacity > 0) u->regions[i].leads.per = there / u->regions[i].capacity / MAX(leads, 1);
}

static void goes_along(struct use *u, const struct catalog *c, const struct catalog_table *base, const struct point *lo,
                       struct use_weight w)
{
    uint64_t id, unused;
    if (catalog_route(c, base->rows, lo, &id, &unused)) add_to_sum(&u->along, id, w);
}

/* Clones have been counted in full. This takes back what they share, and sums up those that go with each parent. */
static void count_shared_bytes_once(struct use *u, const struct plan_input *in)
{
    struct catalog_partition q, parent;
    struct plan_report report;
    for (struct catalog_at at = {0}; catalog_each(in->catalog, &at, &q);) {
        const struct clone_tie *tie = families_tie(&u->families, q.id);
        bool is_beside = false;
        if (tie == NULL || !catalog_partition(in->catalog, tie->parent_id, &parent)) continue;
        for (const struct catalog_replica *m = q.replicas; m < q.replicas + q.count; m++) {
            struct use_node *n = use_node(u, store_addr_node(m->store));
            if (n == NULL || m->roles == 0 || !is_wanted_on_store(&parent, m->store)) continue;
            n->size -= (double)tie->shared_bytes;
            is_beside = true;
        }
        if (is_beside && !tie->is_busy)
            add_to_sum(&u->clones, parent.id, use_weight(u, q.id, leads_get(in->reports, q.id, &report)));
    }
}

static void expect_leaving(struct use *u, const struct plan_input *in)
{
    struct catalog_partition q;
    struct plan_report report;
    for (struct catalog_at at = {0}; catalog_each(in->catalog, &at, &q);)
        for (size_t i = 0; i < q.count; i++)
            if (q.replicas[i].roles != 0 && !counts(use_node(u, store_addr_node(q.replicas[i].store))))
                use_expect(u, &q, &q.replicas[i], own_weight(u, q.id, leads_get(in->reports, q.id, &report)), 1);
}

void use_count(struct use *u, const struct plan_input *in)
{
    const struct catalog *c = in->catalog;
    const struct catalog_table *base = NULL;
    struct catalog_partition q;
    struct plan_report report;
    uint32_t table = TABLE_CATALOG;
    bool multi = false, database = false, is_branch = false;
    *u = (struct use){.nodes = mem_zalloc((c->node_count + 1) * sizeof *u->nodes), .is_settling = in->is_settling};
    for (size_t i = 0; i < c->node_count; i++) {
        const struct catalog_node *n = &c->nodes[i];
        if (n->state == NODE_REMOVED || n->id > CATALOG_NODES_MAX) continue;
        u->by_id[n->id] = &u->nodes[u->count];
        u->nodes[u->count++] = (struct use_node){.id = n->id,
                                                 .stores = n->stores,
                                                 .store_us = mem_zalloc((n->stores + 1u) * sizeof(double)),
                                                 .stays = n->state == NODE_UP,
                                                 .health = in->health(in->ctx, n->id),
                                                 .capacity = n->site.capacity};
    }
    number_sites(u, c);
    families_find(&u->families, in);
    for (struct catalog_at at = {0}; catalog_each(c, &at, &q);) {
        const struct plan_report *r = leads_get(in->reports, q.id, &report);
        if (q.table != table) {
            const struct catalog_table *t = catalog_table_of_rows(c, q.table);
            multi = t != NULL && t->is.by.kind == EVERYWHERE;
            database = catalog_prefers_one_group(c, t);
            is_branch = catalog_is_branch(t);
            base = plan_base(c, q.table);
        }
        table = q.table;
        count_partition(u, &q, r, use_is_led(in, r), base != NULL, multi, is_branch);
        if (database) count_on_stores(u, &q, r);
        if (base != NULL) goes_along(u, c, base, &q.lo, own_weight(u, q.id, r));
    }
    if (u->families.ties.count != 0) count_shared_bytes_once(u, in);
    set_shares(u);
    if (u->leaving != 0) expect_leaving(u, in);
}

void use_deinit(struct use *u)
{
    for (size_t i = 0; i < u->count; i++) mem_free(u->nodes[i].store_us);
    mem_free(u->nodes);
    mem_free(u->zones);
    mem_free(u->regions);
    free_sums(&u->along);
    free_sums(&u->clones);
    families_deinit(&u->families);
}

/* ---- where ---- */

unsigned use_crowd(const struct use *u, const struct catalog_partition *q, const struct catalog_replica *but,
                   uint32_t zone)
{
    unsigned same_zone = 0, same_region = 0;
    if (u->zone_count == 1) return 0;
    for (size_t i = 0; i < q->count; i++) {
        const struct use_node *n = use_node(u, store_addr_node(q->replicas[i].store));
        if (&q->replicas[i] == but || q->replicas[i].roles == 0 || !counts(n)) continue;
        same_zone += n->zone == zone;
        same_region += n->region == u->zones[zone].region;
    }
    for (unsigned i = 0; i < u->taken_count; i++) {
        const struct use_node *n = use_node(u, u->taken[i]);
        same_zone += counts(n) && n->zone == zone;
        same_region += counts(n) && n->region == u->zones[zone].region;
    }
    return same_zone * (RAFT_VOTERS_MAX + 1) + same_region;
}

static bool has_node(const struct catalog_partition *q, uint64_t node_id)
{
    if (MUTATION("replicas_share_a_node")) return false;
    for (size_t i = 0; i < q->count; i++)
        if (store_addr_node(q->replicas[i].store) == node_id) return true;
    return false;
}

void use_expect(struct use *u, const struct catalog_partition *q, const struct catalog_replica *m, struct use_weight w,
                int sign)
{
    unsigned least = UINT32_MAX;
    double capacity = 0;
    for (size_t i = 0; i < u->count; i++) {
        const struct use_node *n = &u->nodes[i];
        if (!use_may_get(n) || has_node(q, n->id)) continue;
        unsigned crowd = use_crowd(u, q, m, n->zone);
        if (crowd < least) capacity = 0;
        least = MIN(least, crowd);
        if (crowd == least) capacity += n->capacity;
    }
    for (size_t i = 0; i < u->count; i++) {
        struct use_node *n = &u->nodes[i];
        if (use_may_get(n) && !has_node(q, n->id) && use_crowd(u, q, m, n->zone) == least)
            n->expected_size += sign * w.size * n->capacity / capacity;
    }
}

/* Capacity times squared use rises by twice this. */
static double price(double use, double per, double capacity, double x, bool there)
{
    return capacity * per * x * (use + (there ? -1 : 1) * x * per / 2);
}

double use_price(const struct use_node *n, struct use_weight w, bool there)
{
    return price(use_size(n) + n->expected_size * n->per_size, n->per_size, n->capacity, w.size, there) +
           price(use_busy(n), n->per_busy, n->capacity, w.busy, there);
}

bool use_is_taken(const struct use *u, uint64_t node_id)
{
    for (unsigned i = 0; i < u->taken_count; i++)
        if (u->taken[i] == node_id) return true;
    return false;
}

struct use_node *use_best(const struct use *u, const struct catalog_partition *q, const struct catalog_replica *but,
                          struct use_weight w)
{
    struct use_node *best = NULL;
    unsigned best_rank = 0;
    double best_price = 0;
    for (size_t i = 0; i < u->count; i++) {
        struct use_node *n = &u->nodes[i];
        if (!use_may_get(n) || n->barred || has_node(q, n->id) || use_is_taken(u, n->id)) continue;
        unsigned rank = 2 * use_crowd(u, q, but, n->zone) + use_is_slow(n);
        double its_price = use_price(n, w, false);
        if (but != NULL && MUTATION("successor_on_fullest")) its_price = -its_price;
        if (best != NULL && (rank > best_rank || (rank == best_rank && its_price >= best_price))) continue;
        best = n;
        best_rank = rank;
        best_price = its_price;
    }
    return best;
}

/* ---- gains ---- */

/* Moving x from a node to another lowers the sum over nodes of capacity times squared use by 2x(d - m/2): d is the difference of
 * their uses, m by how much it shrinks. A move after which the giver has less use than the taker (d < m) moves more than is
 * needed: a smaller one has to do. */
static bool overshoots(double d, double m) { return d + 1e-9 < m; }

double use_gain(const struct use_node *from, const struct use_node *to, struct use_weight w)
{
    double size = use_size(from) - use_size(to), busy = use_busy(from) - use_busy(to);
    double size_moved = w.size * (from->per_size + to->per_size), busy_moved = w.busy * (from->per_busy + to->per_busy);
    double rate = busy_moved / size_moved; /* so much load comes along with each part of the data */
    if (busy > 0) busy = MAX(busy - USE_BUSY_SLACK, 0);
    double gain = size - size_moved / 2 + rate * (busy - busy_moved / 2);
    if (MUTATION("balance_overshoots")) return MAX(gain + size_moved, 0);
    return gain >= USE_GAIN_MIN && !overshoots(size + rate * busy, size_moved + rate * busy_moved) ? gain : 0;
}

/* One that overshoots is no gain, but may be a loss: a zone's gain must outweigh what its nodes lose. */
static double gain_of(const struct use_leads *from, const struct use_leads *to, double us, double margin)
{
    double d = from->us * from->per - to->us * to->per + margin, moved = us * (from->per + to->per);
    return overshoots(d, moved) ? MIN(d - moved / 2, 0) : d - moved / 2;
}

double use_lead_gain(const struct use *u, const struct use_node *from, const struct use_node *to, struct use_weight w)
{
    double us = w.busy + USE_LEAD_US, measured = w.busy / us;
    double gain = gain_of(&from->leads, &to->leads, us, u->is_settling ? SETTLING_MARGIN * measured : 0);
    if (from->zone != to->zone) gain += gain_of(&u->zones[from->zone].leads, &u->zones[to->zone].leads, us, 0);
    if (from->region != to->region)
        gain += gain_of(&u->regions[from->region].leads, &u->regions[to->region].leads, us, 0);
    /* Counts are exact, measured time is not; and under load a new leader's cold rows cost the most. */
    return gain >= LEAD_GAIN_MIN + USE_BUSY_SLACK * measured ? gain : 0;
}

double use_led(const struct use *u, const struct use_node *n, struct use_weight w)
{
    const struct use_leads *all[] = {&n->leads, &u->zones[n->zone].leads, &u->regions[n->region].leads};
    double use = 0;
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) use += (all[i]->us + w.busy + USE_LEAD_US) * all[i]->per;
    return use;
}
