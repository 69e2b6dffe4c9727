/* admin.c - an operator: removes and drains nodes of the simulated cluster, and splits partitions, over HTTP.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdarg.h>

#include "base/diag.h"
#include "sim/cluster_internal.h"
#include "sim/profile.h"

#define AGAIN_NS (300 * NS_PER_MS)

static void again(struct sim_admin *a, uint64_t delay_ns)
{
    if (a->loop != NULL) env_timer_start(&a->timer, delay_ns);
}

static const struct catalog_table *find_multi(const struct catalog *x)
{
    for (size_t i = 0; x != NULL && i < x->table_count; i++)
        if (x->tables[i].is.by.kind == EVERYWHERE && x->tables[i].successor_of == 0) return &x->tables[i];
    return NULL;
}

/* A node may be removed while it is away, before there is a node that can take its replicas of a multi table. If it comes back,
 * it goes on serving them until the operator adds one. */
static void add_replacement(void *ctx)
{
    struct sim_cluster *c = ctx;
    const struct catalog_table *multi = find_multi(cluster_catalog(c));
    if (multi != NULL && cluster_members(c) < multi->is.replicas) cluster_add(c, NULL);
}

static void ended(struct sim_admin *a, enum sim_removal state)
{
    struct sim_server *s = a->target;
    s->removal = state;
    a->target = NULL;
    if (state == REMOVAL_DONE)
        world_at(s->cluster->world, world_now_ns(s->cluster->world), add_replacement, s->cluster);
    diag(DIAG_INFO, "sim.removal node=%s %s", s->host, state == REMOVAL_DONE ? "done" : "refused");
    again(a, AGAIN_NS);
}

/* "address":"HOST:PORT" of an answer that names who decides. */
static bool address_of(struct bytes body, char *out, size_t max)
{
    static const char key[] = "\"address\":\"";
    for (size_t i = 0; i + sizeof key < body.n; i++) {
        if (memcmp(body.p + i, key, sizeof key - 1) != 0) continue;
        const uint8_t *from = body.p + i + sizeof key - 1, *to = memchr(from, '"', (size_t)(body.p + body.n - from));
        if (to == NULL) return false;
        snprintf(out, max, "%.*s", (int)(to - from), (const char *)from);
        return true;
    }
    return false;
}

static void answered(void *ctx, int status, struct bytes body, const char *why_not)
{
    struct sim_admin *a = ctx;
    struct sim_cluster *c = CONTAINER_OF(a, struct sim_cluster, admin);
    a->asking = false;
    if (a->target == NULL) return;
    diag(DIAG_INFO, "sim.removal node=%s status=%d answer=\"%.*s\"", a->target->host, status, (int)MIN(body.n, 160),
         (const char *)body.p);
    a->address[0] = 0;
    switch (status) {
    case 200:
        c->counters.removals++;
        ended(a, REMOVAL_DONE);
        break;
    case 307:
        if (a->follows++ < 3) address_of(body, a->address, sizeof a->address);
        again(a, a->address[0] != 0 ? NS_PER_MS : AGAIN_NS);
        break;
    case 409: /* a node that is gone has to be removed some day; one that is there may stay */
        c->counters.removals_refused++;
        if (a->target->gone) again(a, AGAIN_NS);
        else ended(a, REMOVAL_NONE);
        break;
    case 0:
    case 504: a->target->removal_unknown = true; /* fall through */
    case 503: again(a, AGAIN_NS); break;
    default:
        if (c->finding[0] == 0)
            snprintf(c->finding, sizeof c->finding, "the removal of %s was answered %d: %.*s", a->target->host, status,
                     (int)MIN(body.n, 200), (const char *)body.p);
        ended(a, REMOVAL_NONE);
    }
}

/* The writes of a stranded replica are given up only with its disk. */
static bool forces(struct sim_cluster *c, const struct sim_server *s)
{
    const struct catalog *x = cluster_catalog(c);
    struct catalog_partition p;
    for (struct catalog_at at = {0}; x != NULL && catalog_each(x, &at, &p);)
        if (p.stranded.replica_id != 0 && store_addr_node(p.stranded.store) == s->node_id) return s->lost;
    return rng_chance(world_rng(c->world), 2);
}

static void ask(struct env_timer *timer)
{
    struct sim_admin *a = CONTAINER_OF(timer, struct sim_admin, timer);
    struct sim_cluster *c = CONTAINER_OF(a, struct sim_cluster, admin);
    char path[64];
    if (a->asking) return;
    for (unsigned i = 0; i < c->count && a->target == NULL; i++)
        if (c->servers[i].removal == REMOVAL_WANTED) a->target = &c->servers[i];
    if (a->target == NULL) return;
    if (a->address[0] == 0) {
        a->follows = 0;
        snprintf(a->address, sizeof a->address, "%s", c->addresses[rng_below(world_rng(c->world), c->address_count)]);
    }
    snprintf(path, sizeof path, "/api/nodes/decommission?id=%" PRIu64 "%s", a->target->node_id,
             forces(c, a->target) ? "&force=yes" : "");
    a->asking = true;
    http_call(a->loop, a->address, "POST", path, (struct bytes){0}, 4096, 6 * NS_PER_S, answered, a);
}

static void admin_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct sim_admin *a = ctx;
    a->loop = loops[0];
    env_timer_init(a->loop, &a->timer, ask);
    again(a, AGAIN_NS);
}

static void begin(void *ctx)
{
    struct sim_admin *a = ctx;
    if (a->target == NULL) again(a, 1);
}

void admin_remove(struct sim_server *s)
{
    struct sim_admin *a = &s->cluster->admin;
    ASSERT(s->node_id != 0 && s->removal == REMOVAL_NONE);
    s->removal = REMOVAL_WANTED;
    world_call(a->loop, begin, a);
}

/* ---- what is asked for once: splits, merges, drains ---- */

#define PARTITIONS_MAX 24

static void ask_once(struct sim_admin *a, const char *address);

static void once_answered(void *ctx, int status, struct bytes body, const char *why_not)
{
    struct sim_admin *a = ctx;
    struct sim_cluster *c = CONTAINER_OF(a, struct sim_cluster, admin);
    char address[64] = "";
    (void)why_not;
    diag(DIAG_INFO, "sim.admin path=%s status=%d answer=\"%.*s\"", a->path, status, (int)MIN(body.n, 160),
         (const char *)body.p);
    if (status == 307 && a->hops++ < 3 && address_of(body, address, sizeof address)) {
        ask_once(a, address);
        return;
    }
    a->busy = false;
    bool expected = status == 0 || status == 200 || status == 307 || status == 404 || status == 409 || status == 503 ||
                    status == 504;
    if (!expected && c->finding[0] == 0)
        snprintf(c->finding, sizeof c->finding, "%s was answered %d: %.*s", a->path, status, (int)MIN(body.n, 200),
                 (const char *)body.p);
}

static void ask_once(struct sim_admin *a, const char *address)
{
    http_call(a->loop, address, a->method, a->path, bytes_str(a->body), 4096, 6 * NS_PER_S, once_answered, a);
}

static void ask_anybody(void *ctx)
{
    struct sim_admin *a = ctx;
    struct sim_cluster *c = CONTAINER_OF(a, struct sim_cluster, admin);
    a->hops = 0;
    ask_once(a, c->addresses[rng_below(world_rng(c->world), c->address_count)]);
}

static bool once(struct sim_cluster *c, const char *method, const char *body, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
static bool once(struct sim_cluster *c, const char *method, const char *body, const char *fmt, ...)
{
    struct sim_admin *a = &c->admin;
    va_list args;
    if (a->busy || a->loop == NULL) return false;
    va_start(args, fmt);
    vsnprintf(a->path, sizeof a->path, fmt, args);
    va_end(args);
    snprintf(a->body, sizeof a->body, "%s", body);
    a->method = method;
    a->busy = true;
    world_call(a->loop, ask_anybody, a);
    return true;
}

bool admin_drain_node(struct sim_cluster *c, uint64_t node_id, bool force)
{
    return once(c, "POST", "", "/api/nodes/drain?id=%" PRIu64 "%s", node_id, force ? "&force=yes" : "");
}

/* One at a time; with damage about, three others stay. */
bool admin_drain(struct sim_cluster *c)
{
    struct rng *rng = world_rng(c->world);
    const struct catalog *x = cluster_catalog(c);
    const struct catalog_node *drained = cluster_drained(c);
    bool damage = c->options.faults >> FAULT_CORRUPTION & 1;
    if (drained != NULL) return once(c, "POST", "", "/api/nodes/undrain?id=%" PRIu64, drained->id);
    if (x == NULL || x->node_count == 0 || c->mending || cluster_members(c) <= (damage ? 3u : 1u)) return false;
    const struct catalog_node *n = &x->nodes[rng_below(rng, x->node_count)];
    if (n->state != NODE_UP) return false;
    return admin_drain_node(c, n->id, rng_chance(rng, 3));
}

static void undrain(void *ctx)
{
    struct sim_cluster *c = ctx;
    const struct catalog_node *drained = cluster_drained(c);
    if (c->disturbing || c->left_alone) return;
    if (drained != NULL) once(c, "POST", "", "/api/nodes/undrain?id=%" PRIu64, drained->id);
    /* Whoever is up now may not have heard yet that a node is drained: it is looked for as long as nothing disturbs. */
    world_at(c->world, world_now_ns(c->world) + AGAIN_NS, undrain, c);
}

void admin_undrain(struct sim_cluster *c) { undrain(c); }

bool admin_split_at(struct sim_cluster *c, uint64_t partition_id, uint32_t slot)
{
    if (slot == 0) return once(c, "POST", "", "/api/partitions/unsplit?id=%" PRIu64, partition_id);
    return once(c, "POST", "", "/api/partitions/split?id=%" PRIu64 "&slot=%u", partition_id, slot);
}

bool admin_split_middle(struct sim_cluster *c, uint64_t partition_id)
{
    return once(c, "POST", "", "/api/partitions/split?id=%" PRIu64, partition_id);
}

/* Into another number of partitions; or what is under way is given up. Of the multi table if there is one, which may get another number
 * of replicas instead; else of the default table. */
bool admin_repartition(struct sim_cluster *c)
{
    struct rng *rng = world_rng(c->world);
    const struct catalog_table *multi = find_multi(cluster_catalog(c));
    const char *name = multi != NULL ? multi->is.name : "default";
    char body[160];
    if (rng_chance(rng, 4)) return once(c, "DELETE", "", "/api/repartition?name=%s", name);
    if (multi != NULL && !rng_chance(rng, 3)) {
        snprintf(body, sizeof body, "{\"name\": \"%s\", \"replicas\": %u%s}", name,
                 1 + (unsigned)rng_below(rng, MIN(cluster_members(c), 5)),
                 definition_agrees(&multi->is) ? ", \"quorums\": \"majority\"" : "");
        return once(c, "PATCH", body, "/api/tables");
    }
    snprintf(body, sizeof body, "{\"name\": \"%s\", \"partitions\": %u}", name, 1 + (unsigned)rng_below(rng, 8));
    return once(c, "POST", body, "/api/repartition");
}

/* Each keeps the keys of an object together: they begin with "{o7}" (client.c). */
static const char *const strategies[] = {
    "\"partitioning\": \"hash\", \"partitions\": 3",
    "\"hash-of\": \"until:}\", \"partitions\": 2",
    "\"partitioning\": \"range\", \"together\": \"until:}\"",
    "\"partitioning\": \"range\", \"together\": \"until:}\", \"split-at\": [\"{o13\", \"{o3\"]",
    "\"partitioning\": \"directory\", \"tenant\": \"until:}\", \"together\": \"tenant\"",
    "\"partitioning\": \"directory\", \"tenant\": \"until:}\", \"together\": \"tenant\", \"split-at\": [\"{o2\"]",
    "\"partitioning\": \"single\"",
};

/* The next repartition begins as soon as the last has ended; some are given up. */
static void reshape(void *ctx)
{
    struct sim_cluster *c = ctx;
    struct rng *rng = world_rng(c->world);
    const struct catalog *x = cluster_catalog(c);
    const struct catalog_table *t = x != NULL ? catalog_table_named(x, PROJECT_DEFAULT, BYTES_LIT(SIM_RESHAPED)) : NULL;
    char body[sizeof c->admin.body];
    world_at(c->world, world_now_ns(c->world) + rng_between(rng, 10 * NS_PER_MS, AGAIN_NS), reshape, c);
    if (t == NULL || !c->disturbing) return;
    if (catalog_successor(x, t) == NULL) {
        snprintf(body, sizeof body, "{\"name\": \"" SIM_RESHAPED "\", %s}",
                 strategies[rng_below(rng, ARRAY_COUNT(strategies))]);
        once(c, "POST", body, "/api/repartition");
    } else if (rng_chance(rng, 40)) {
        once(c, "DELETE", "", "/api/repartition?name=" SIM_RESHAPED);
    }
}

/* The default table's writes are answered once other disks have them. */
bool admin_replication(struct sim_cluster *c, const char *mode)
{
    static const char *const modes[] = {"raft",           "primary:sync",        "primary:sync:2",
                                        "primary:sync:3", "primary:semi-sync:1", "primary:semi-sync:2"};
    char body[80];
    bool pairs = c->options.profile == PROFILE_PAIRS;
    if (pairs && mode == NULL) mode = rng_chance(world_rng(c->world), 5) ? "primary:semi-sync:1" : "primary:sync";
    snprintf(body, sizeof body, "{\"name\": \"default\", %s\"replication\": \"%s\"}",
             pairs ? "\"replicas\": \"2\", " : "",
             mode != NULL ? mode : modes[rng_below(world_rng(c->world), ARRAY_COUNT(modes))]);
    return once(c, "PATCH", body, "/api/tables");
}

bool admin_alter_default(struct sim_cluster *c, const char *options)
{
    char body[sizeof c->admin.body];
    snprintf(body, sizeof body, "{\"name\": \"default\", %s}", options);
    return once(c, "PATCH", body, "/api/tables");
}

bool admin_split(struct sim_cluster *c)
{
    struct rng *rng = world_rng(c->world);
    const struct catalog *x = cluster_catalog(c);
    struct catalog_partition p, q;
    if (x == NULL || catalog_count(x) < 2) return false;
    catalog_nth(x, 1 + rng_below(rng, catalog_count(x) - 1), &p);
    bool take_back = rng_chance(rng, 3);
    for (struct catalog_at at = {0}; take_back && catalog_each(x, &at, &q);)
        if (q.split.at.slot != 0) p = q;
    if (p.split.at.slot != 0) return take_back && admin_split_at(c, p.id, 0);
    if (catalog_count(x) >= PARTITIONS_MAX) return false;
    if (p.lo.slot == SLOT_ORDERED) return admin_split_middle(c, p.id);
    uint32_t lo = p.lo.slot, hi = p.hi.slot;
    return hi - lo >= 2 && admin_split_at(c, p.id, lo + 1 + (uint32_t)rng_below(rng, hi - lo - 1));
}

bool admin_merge_at(struct sim_cluster *c, uint64_t partition_id, bool wanted)
{
    return once(c, "POST", "", "/api/partitions/%s?id=%" PRIu64, wanted ? "merge" : "unmerge", partition_id);
}

bool admin_merge(struct sim_cluster *c)
{
    struct rng *rng = world_rng(c->world);
    const struct catalog *x = cluster_catalog(c);
    struct catalog_partition p, q;
    if (x == NULL || catalog_count(x) < 3) return false;
    catalog_nth(x, 1 + rng_below(rng, catalog_count(x) - 1), &p);
    bool take_back = rng_chance(rng, 6);
    for (struct catalog_at at = {0}; take_back && catalog_each(x, &at, &q);)
        if (q.merge.takes) p = q;
    if (p.merge.takes) return take_back && admin_merge_at(c, p.id, false);
    return catalog_next_partition(x, &p, &q) && admin_merge_at(c, p.id, true);
}

void admin_start(struct sim_cluster *c)
{
    c->admin.machine = world_node_new(c->world, "admin");
    world_start(c->admin.machine, 1, admin_main, &c->admin);
    if (c->options.profile == PROFILE_REPARTITIONS) reshape(c);
}
