/* calm.c - see calm.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/calm.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "data/changes/holds.h"
#include "data/changes/versions.h"
#include "data/changes/wakeup.h"
#include "data/data_node.h"
#include "data/txn/advisory.h"
#include "model/catalog/catalog.h"
#include "sim/cluster_internal.h"
#include "sim/world/disk.h"

#define TICK_NS       (100 * NS_PER_MS)
#define HICCUP_MAX_NS (10 * NS_PER_S)
#define SHORT_MAX_NS  (3 * NS_PER_S) /* of half of the hiccups, so that a run has several */
#define STREAM_LAG_NS (4 * NS_PER_S) /* not counting the hiccups */
#define REST_NS       (2 * NS_PER_S) /* between hiccups */
#define PATIENCE_NS   (60 * NS_PER_S)
#define GUARDS_MAX    24u
#define VALUES_MAX    4096u
#define SHARED        SIM_NODES_MAX /* the counter of all nodes; the others have their node's number */

enum hiccup { PAUSE_LEADER, PAUSE_ANY, PAUSE_ALL, STALL_LEADER, STALL_ALL, KILL_LEADER, HICCUP_KINDS };

/* The clients of one start of a node. */
struct crew {
    struct sim_calm *calm;
    unsigned node, running;
    uint64_t started_ns;
    uint64_t paused_until_ns; /* alone */
    struct data *data;
};

struct sim_calm {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    struct crew crews[SIM_NODES_MAX];
    uint32_t guards, counters; /* tables */
    uint64_t commits, next_hiccup_ns;
    uint64_t hiccup_end_ns, hiccups_ns; /* the end of the latest, and the length of all */
    hlc_t last_commit;                  /* 0 until a hold keeps the versions of the counters */
    const char *last_hiccup;
    bool finishing;
    bool raised_from[SHARED + 1][VALUES_MAX];
    char finding[600];
};

static void find(const struct crew *crew, const char *what)
{
    struct sim_calm *calm = crew->calm;
    if (calm->finding[0] != 0) return;
    snprintf(calm->finding, sizeof calm->finding, "a client of n%u at %" PRIu64 " ms, after %s: %.400s", crew->node + 1,
             (uint64_t)(world_now_ns(calm->world) / NS_PER_MS), calm->last_hiccup, what);
}

/* ---- clients ---- */

/* Every transaction locks the first guard first, so there are no deadlocks. */
static enum status lock_guards(struct sim_calm *calm, struct data_session *s, unsigned counter, struct error *err)
{
    uint8_t lo[] = {(uint8_t)counter, 0}, hi[] = {(uint8_t)counter, GUARDS_MAX};
    struct bytes key = bytes_of(lo, sizeof lo);
    struct data_value ignored;
    enum status st = ST_OK;
    if (rng_chance(&calm->rng, 4))
        return data_lock_range(s, calm->guards, (struct data_range){key, bytes_of(hi, sizeof hi)}, 0, err);
    for (uint64_t count = 1 + rng_below(&calm->rng, GUARDS_MAX); st == ST_OK && lo[1] < count; lo[1]++)
        st = data_get(s, calm->guards, &key, 1, DATA_UPDATE, 0, &ignored, err);
    return st;
}

static enum status raise_counter(struct crew *crew, struct data_session *s, unsigned counter, struct error *err)
{
    struct sim_calm *calm = crew->calm;
    uint8_t name = (uint8_t)counter, raised[4];
    struct bytes key = bytes_of(&name, 1);
    struct data_value old = {0};
    txn_begin(s, (struct txn_options){0});
    enum status st = lock_guards(calm, s, counter, err);
    if (st == ST_OK) st = data_get(s, calm->counters, &key, 1, DATA_NO_LOCK, DATA_LATEST, &old, err);
    uint32_t value = st == ST_OK && old.found ? get_u32(old.value.p) : 0;
    put_u32(raised, value + 1);
    if (st == ST_OK) st = data_sleep(s, rng_below(&calm->rng, rng_chance(&calm->rng, 16) ? 3000 : 40) * NS_PER_MS, err);
    if (st == ST_OK) st = data_put(s, calm->counters, key, bytes_of(raised, sizeof raised), err);
    if (st == ST_OK) st = txn_commit(s, err);
    else txn_abort(s);
    if (st != ST_OK) return st;
    bool *values = calm->raised_from[counter];
    if (values[value % VALUES_MAX]) find(crew, "two transactions under one lock raised a counter from the same value");
    values[value % VALUES_MAX] = true;
    values[(value + VALUES_MAX / 2) % VALUES_MAX] = false;
    calm->commits++;
    if (calm->last_commit != 0) calm->last_commit = MAX(calm->last_commit, versions_committed_at(s));
    return ST_OK;
}

static struct data_session *begin_client(struct crew *crew)
{
    struct sim_calm *calm = crew->calm;
    struct data_session *s = data_session_open(crew->data, PRINCIPAL_NODE);
    struct error err;
    enum status st = data_internal_table(s, "guards", &calm->guards, &err);
    if (st == ST_OK) st = data_internal_table(s, "counters", &calm->counters, &err);
    if (st != ST_OK) find(crew, err.text);
    return s;
}

static bool goes_on(const struct sim_calm *calm) { return !calm->finishing && calm->finding[0] == 0; }

static void keep_raising(struct crew *crew, unsigned counter)
{
    struct data_session *s = begin_client(crew);
    struct error err;
    while (goes_on(crew->calm)) {
        uint64_t began_ns = world_now_ns(crew->calm->world);
        enum status st = raise_counter(crew, s, counter, &err);
        bool had_rival = st == ST_CONFLICT && counter == SHARED && began_ns < crew->paused_until_ns;
        if (st != ST_OK && !had_rival) find(crew, err.text);
    }
    data_session_close(s);
    crew->running--;
}

static void raise_own(void *crew) { keep_raising(crew, ((struct crew *)crew)->node); }
static void raise_shared(void *crew) { keep_raising(crew, SHARED); }
static void on_advisory_lost(void *crew) { find(crew, "it lost an advisory lock that nobody else wanted"); }

static void hold_advisory(void *ctx)
{
    struct crew *crew = ctx;
    struct data_session *s = begin_client(crew);
    struct error err;
    uint8_t key[] = {0xff, (uint8_t)crew->node};
    txn_begin(s, (struct txn_options){0});
    txn_watch_locks(s, on_advisory_lost, crew);
    enum status st = data_lock_advisory(s, crew->calm->guards, bytes_of(key, sizeof key), DATA_EXCLUSIVE, 0, &err);
    while (st == ST_OK && goes_on(crew->calm) && (st = txn_confirm_advisory(s, &err)) == ST_OK)
        st = data_sleep(s, TICK_NS, &err);
    if (st != ST_OK) find(crew, err.text);
    data_session_close(s);
    crew->running--;
}

/* A clock that stands still during hiccups. */
static uint64_t quiet_ns(const struct sim_calm *calm)
{
    return MAX(world_now_ns(calm->world), calm->hiccup_end_ns) - calm->hiccups_ns;
}

static enum status await_hold(struct crew *crew, struct data_session *s, struct error *err)
{
    struct sim_calm *calm = crew->calm;
    struct catalog_hold hold = {.name = "calm", .note = "test", .table = calm->counters, .need = HOLD_NEEDS_VERSIONS};
    enum status st = ST_OK;
    if (crew->node == 0 && calm->last_commit == 0 && (st = data_hold_create(s, &hold, err)) == ST_OK)
        calm->last_commit = hold.position;
    while (st == ST_OK && calm->last_commit == 0 && goes_on(calm)) st = data_sleep(s, TICK_NS, err);
    return st;
}

/* As a replication slot does. */
static void follow_changes(void *ctx)
{
    struct crew *crew = ctx;
    struct sim_calm *calm = crew->calm;
    struct data_session *s = begin_client(crew);
    struct error err;
    enum status st = await_hold(crew, s, &err);
    hlc_t seen = calm->last_commit, awaited = seen;
    struct version_reader *reader = seen != 0 ? versions_open(s, &calm->counters, 1, (struct data_range){0}, seen)
                                              : NULL;
    for (uint64_t since_ns = 0; st == ST_OK && goes_on(calm);) {
        const struct data_version *version;
        if (seen >= awaited) {
            awaited = calm->last_commit;
            since_ns = quiet_ns(calm);
        }
        st = versions_next(reader, &version, &err);
        if (version != NULL) seen = version->ts;
        else if (st == ST_OK) st = wakeup_sleep(versions_wakeup(reader), s, TICK_NS, &err);
        if (seen < awaited && quiet_ns(calm) > since_ns + STREAM_LAG_NS)
            find(crew, "its change stream has fallen behind");
    }
    if (st != ST_OK) find(crew, err.text);
    versions_close(reader);
    data_session_close(s);
    crew->running--;
}

static void start_crew(void *ctx)
{
    static void (*const clients[])(void *crew) = {raise_own, raise_shared, hold_advisory, follow_changes};
    struct crew *crew = ctx;
    for (; crew->running < ARRAY_COUNT(clients); crew->running++) data_spawn(crew->data, clients[crew->running], crew);
}

/* ---- the driver ---- */

static bool is_up(const struct sim_server *server)
{
    return server->node != NULL && server->ready && world_running(server->machine);
}

/* Of the guards; NULL if they have none. */
static struct sim_server *find_leader(struct sim_calm *calm)
{
    struct sim_cluster *c = calm->cluster;
    struct catalog_partition partition;
    if (!catalog_each_of(cluster_catalog(c), calm->guards, &(struct catalog_at){0}, &partition)) return NULL;
    for (struct sim_server *server = c->servers; server < c->servers + c->count; server++) {
        const struct replica *r = replica_on(server, partition.id);
        if (r != NULL && replica_leads(r)) return server;
    }
    return NULL;
}

static void cause_hiccup(struct sim_calm *calm, struct sim_server *leader)
{
    static const char *const names[HICCUP_KINDS] = {"a pause of the leader", "a pause of a node",
                                                    "a pause of all nodes",  "a stall of the leader's disk",
                                                    "a stall of all disks",  "the leader's death"};
    struct sim_cluster *c = calm->cluster;
    enum hiccup kind = (enum hiccup)rng_below(&calm->rng, HICCUP_KINDS);
    uint64_t longest_ns = rng_chance(&calm->rng, 2) ? HICCUP_MAX_NS : SHORT_MAX_NS;
    uint64_t for_ns = rng_between(&calm->rng, 300 * NS_PER_MS, longest_ns), end_ns = world_now_ns(calm->world) + for_ns;
    struct sim_server *one = kind == PAUSE_ANY ? &c->servers[rng_below(&calm->rng, c->count)] : leader;
    calm->last_hiccup = names[kind];
    calm->next_hiccup_ns = end_ns + REST_NS;
    calm->hiccup_end_ns = end_ns;
    calm->hiccups_ns += for_ns;
    switch (kind) {
    case PAUSE_LEADER:
    case PAUSE_ANY:
        world_pause(one->machine, for_ns);
        calm->crews[one - c->servers].paused_until_ns = end_ns;
        break;
    case PAUSE_ALL:
        for (unsigned i = 0; i < c->count; i++) world_pause(c->servers[i].machine, for_ns);
        break;
    case STALL_LEADER: sim_disk_stall(one->machine, for_ns); break;
    case STALL_ALL:
        for (unsigned i = 0; i < c->count; i++) sim_disk_stall(c->servers[i].machine, for_ns);
        break;
    default: server_crash(one, SIM_KILL); server_restart_later(one, for_ns);
    }
}

static void on_tick(void *ctx)
{
    struct sim_calm *calm = ctx;
    struct sim_cluster *c = calm->cluster;
    uint64_t now_ns = world_now_ns(calm->world);
    if (!goes_on(calm)) return;
    for (unsigned i = 0; i < c->count; i++) {
        const struct sim_server *server = &c->servers[i];
        struct crew *crew = &calm->crews[i];
        if (!is_up(server)) calm->next_hiccup_ns = MAX(calm->next_hiccup_ns, now_ns + REST_NS);
        if (!is_up(server) || (crew->calm != NULL && crew->started_ns == server->started_ns)) continue;
        unsigned shard = (unsigned)rng_below(&calm->rng, server->node->shard_count);
        *crew = (struct crew){
            .calm = calm, .node = i, .started_ns = server->started_ns, .data = server->node->shards[shard].data};
        world_call(world_loop(server->machine, shard), start_crew, crew);
    }
    bool is_due = c->disturbing && calm->commits != 0 && calm->last_commit != 0 && now_ns >= calm->next_hiccup_ns &&
                  cluster_sound(c, NULL);
    struct sim_server *leader = is_due ? find_leader(calm) : NULL;
    if (leader != NULL) cause_hiccup(calm, leader);
    world_at(calm->world, now_ns + TICK_NS, on_tick, calm);
}

struct sim_calm *sim_calm_new(struct world *w, struct sim_cluster *cluster)
{
    struct sim_calm *calm = mem_zalloc(sizeof *calm);
    calm->world = w;
    calm->cluster = cluster;
    calm->last_hiccup = "no hiccup";
    rng_init(&calm->rng, rng_next(world_rng(w)));
    world_at(w, world_now_ns(w) + TICK_NS, on_tick, calm);
    return calm;
}

void sim_calm_free(struct sim_calm *calm) { mem_free(calm); }

static bool clients_have_ended(const struct sim_calm *calm)
{
    for (unsigned i = 0; i < calm->cluster->count; i++)
        if (calm->crews[i].started_ns == calm->cluster->servers[i].started_ns && calm->crews[i].running != 0)
            return false;
    return true;
}

const char *sim_calm_end(struct sim_calm *calm)
{
    calm->finishing = true;
    for (uint64_t end_ns = world_now_ns(calm->world) + PATIENCE_NS; !clients_have_ended(calm);
         world_run(calm->world, TICK_NS))
        if (world_now_ns(calm->world) >= end_ns) return "a transaction did not end after the hiccups";
    if (calm->finding[0] != 0) return calm->finding;
    return calm->commits != 0 ? NULL : "no transaction committed";
}
