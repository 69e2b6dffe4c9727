/* profile.c - named kinds of runs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/profile.h"

#include <string.h>

#include "replica/host/host.h"
#include "sim/moves.h"
#include "sim/workload/levels.h"

const char *sim_profile_name(enum sim_profile p)
{
    static const char *const names[PROFILE_COUNT] = {
        "none",    "leases",  "restarts",     "pauses",  "clocks",   "expiry",      "elections",
        "repeats", "churn",   "transfers",    "members", "damage",   "power",       "caches",
        "hashes",  "watches", "copies",       "figure8", "catalogs", "snapshots",   "repartitions",
        "splits",  "streams", "tables",       "merges",  "levels",   "replication", "changes",
        "losses",  "async",   "locks",        "multi",   "paxos",    "pairs",       "survivors",
        "salts",   "deals",   "transactions", "queues",  "regions",  "calm"};
    return (unsigned)p < PROFILE_COUNT ? names[p] : "?";
}

bool sim_profile_find(const char *name, enum sim_profile *out)
{
    for (unsigned i = 0; i < PROFILE_COUNT; i++) {
        if (strcmp(name, sim_profile_name((enum sim_profile)i)) != 0) continue;
        *out = (enum sim_profile)i;
        return true;
    }
    return false;
}

enum sim_profile sim_profile_of_seed(uint64_t seed)
{
    uint64_t drawn = hash_u64(seed ^ 0x70726f66696c65);
    if (drawn >> 48 < 0x1000) return PROFILE_STREAMS; /* one in sixteen each: other clients than all others have */
    if (drawn >> 48 < 0x2000) return PROFILE_TABLES;
    if (drawn >> 48 < 0x3000) return PROFILE_LEVELS;
    if (drawn >> 48 < 0x3400) return PROFILE_PAIRS;
    if (drawn >> 48 < 0x3800) return PROFILE_SURVIVORS;
    if (drawn >> 48 < 0x4000) return drawn & 1 ? PROFILE_REPLICATION : PROFILE_ASYNC;
    if (drawn >> 48 < 0x4800) return PROFILE_CHANGES;
    if (drawn >> 48 < 0x5000) return PROFILE_LOCKS;
    if (drawn >> 48 < 0x5800) return drawn & 1 ? PROFILE_MULTI : PROFILE_PAXOS;
    if (drawn >> 48 < 0x5c00) return PROFILE_SALTS;
    return drawn & 1 ? PROFILE_NONE : (enum sim_profile)(1 + (drawn >> 1) % (PROFILE_STREAMS - 1));
}

/* Few objects, few thoughts: somebody is always reading what somebody else just wrote. */
static void busy_clients(struct sim_clients_options *o)
{
    o->count = 8;
    o->readers = 4;
    o->think_ns = 8 * NS_PER_MS;
    o->timeout_ns = NS_PER_S;
    o->objects = 3;
    o->ops_per_object = 100; /* what the checker has to order grows steeply with the operations of one object */
    o->at_home = true;
    o->rest_one_in = 50;
    o->rest_ns_max = NS_PER_S;
}

static uint32_t only(uint32_t faults, uint32_t bits) { return faults & bits; }

#define F(name)        (1u << FAULT_##name)
#define ASYNC_FAULTS   (F(SPLIT) | F(MERGE) | F(DISK_SLOW) | F(ADD_NODE) | F(FRAME_DROP) | F(FRAME_DELAY))
#define PRIMARY_FAULTS (ASYNC_FAULTS | F(KILL) | F(POWER) | F(ISOLATE) | F(PAUSE) | F(DISK_STALL))
#define MULTI_FAULTS                                                                                           \
    (F(KILL) | F(POWER) | F(POWER_ALL) | F(STOP) | F(CUT_BOTH) | F(CUT_ONE_WAY) | F(CUT_BRIDGE) | F(ISOLATE) | \
     F(RESET) | F(PAUSE) | F(CLOCK_JUMP) | F(CLOCK_DRIFT) | F(DISK_SLOW) | F(DISK_STALL) | F(ADD_NODE) |       \
     F(FRAME_DROP) | F(FRAME_REPEAT) | F(FRAME_DELAY))
#define PAXOS_FAULTS                                                                                                  \
    (F(KILL) | F(POWER) | F(STOP) | F(CUT_BOTH) | F(CUT_ONE_WAY) | F(CUT_BRIDGE) | F(ISOLATE) | F(RESET) | F(PAUSE) | \
     F(DISK_SLOW) | F(DISK_STALL) | F(FRAME_DROP) | F(FRAME_REPEAT) | F(FRAME_DELAY))

/* Nodes come and go, and a multi table gets other replica sets. */
#define LAYOUT_FAULTS (F(ADD_NODE) | F(DRAIN) | F(REMOVE_NODE) | F(REPARTITION))

/* Replicas are replaced as soon as their node is called down, and tables outgrow their partitions. */
static void draw_impatience(struct rng *rng, struct sim_cluster_options *c)
{
    if (c->faults != 0 && rng_chance(rng, 2)) {
        c->replace_after_ns = NS_PER_MS;
        c->nodes = MAX(c->nodes, 5);
    }
    if (c->faults & F(REPARTITION) && rng_chance(rng, 4)) c->split_keys = 60;
}

static const char *draw_paxos(struct rng *rng)
{
    return (const char *[]){"paxos", "paxos:fast", "paxos:classic"}[rng_below(rng, 3)];
}

/* Majorities in half of the runs; else a flexible quorum system, with the nodes that it needs. */
static void draw_quorums(struct rng *rng, struct sim_cluster_options *c, struct sim_clients_options *k)
{
    static const struct {
        unsigned nodes;
        const char *options;
    } systems[] = {{3, "replicas 3 quorums prepare:3,accept:1"},
                   {3, "replicas 3 quorums prepare:1,accept:3"},
                   {4, "replicas 4 quorums prepare:3,accept:2"},
                   {5, "replicas 5 quorums prepare:4,accept:2,fast:4"}};
    size_t i = rng_below(rng, 2 * ARRAY_COUNT(systems));
    if (i >= ARRAY_COUNT(systems)) return;
    c->nodes = MAX(c->nodes, systems[i].nodes);
    k->quorums = systems[i].options;
}

/* How the table of the profile `levels` is replicated, and which faults that bears. */
static enum sim_mode draw_mode(struct rng *rng, const struct sim_cell *cell, struct sim_cluster_options *c,
                               struct sim_clients_options *k)
{
    static const uint8_t modes[] = {MODE_RAFT, MODE_RAFT,      MODE_RAFT,  MODE_RAFT,  MODE_RAFT,  MODE_RAFT,
                                    MODE_SYNC, MODE_SEMI_SYNC, MODE_ASYNC, MODE_MULTI, MODE_MULTI, MODE_PAXOS};
    enum sim_mode mode = cell != NULL ? cell->mode : (enum sim_mode)modes[rng_below(rng, ARRAY_COUNT(modes))];
    if (mode == MODE_MULTI) c->faults = only(c->faults, MULTI_FAULTS);
    else if (mode == MODE_ASYNC) c->faults = only(c->faults, ASYNC_FAULTS);
    else if (mode == MODE_PAXOS) c->faults = only(c->faults, PAXOS_FAULTS);
    else if (mode != MODE_RAFT) c->faults = only(c->faults, PRIMARY_FAULTS);
    if (mode == MODE_MULTI) {
        c->compare_ns = 2 * NS_PER_S; /* several times within the quiet time of levels.c */
        c->regions = true;
        if (rng_chance(rng, 2)) { /* writes reach some replicas and not others */
            c->faults = only(c->faults, F(CUT_BOTH) | F(CUT_ONE_WAY) | F(CUT_BRIDGE) | F(ISOLATE) | F(RESET) |
                                            F(FRAME_DROP) | F(FRAME_DELAY));
            c->fault_every_ns = 200 * NS_PER_MS;
        }
        if (rng_chance(rng, 2)) c->faults &= ~(F(CLOCK_JUMP) | F(CLOCK_DRIFT)); /* sim_levels_options.clocks_right */
    }
    if (mode == MODE_ASYNC) c->moves = MOVE_ASYNC;
    if (mode == MODE_PAXOS) {
        k->conflicts = draw_paxos(rng);
        k->objects = 4;
        k->think_ns = 40 * NS_PER_MS;
    }
    return mode;
}

void sim_profile_apply(enum sim_profile p, const struct sim_cell *cell, struct world *w, struct sim_cluster_options *c,
                       struct sim_clients_options *k)
{
    struct rng *rng = world_rng(w);
    uint32_t allowed = c->faults;
    if (p == PROFILE_NONE) return;
    c->profile = p;
    /* The moves are what disturbs; ordinary faults come now and then. */
    c->fault_every_ns = rng_between(rng, 2 * NS_PER_S, 10 * NS_PER_S);
    if (c->nodes < 3) c->nodes = 3;
    switch (p) {
    case PROFILE_LEASES:
        busy_clients(k);
        k->readers = 5;
        k->think_ns = 5 * NS_PER_MS;
        k->objects = 2;
        c->moves = MOVE_SLOW_REPLIES;
        c->nodes = 3;
        c->partitions = 1;
        c->faults = only(c->faults,
                         F(CUT_ONE_WAY) | F(ISOLATE) | F(SLOW_LINK) | F(CLOCK_DRIFT) | F(CLOCK_JUMP) | F(CUT_BOTH));
        break;
    case PROFILE_RESTARTS:
        busy_clients(k);
        c->moves = MOVE_RESTART_OTHERS;
        c->nodes = 3;
        c->faults = only(c->faults, F(CLOCK_DRIFT) | F(RESET));
        break;
    case PROFILE_PAUSES:
        busy_clients(k);
        k->rest_one_in = 10;
        k->rest_ns_max = 2 * NS_PER_S;
        k->timeout_ns = 3 * NS_PER_S;
        c->moves = MOVE_PAUSE_LEADER;
        c->faults = only(c->faults, F(PAUSE) | F(STALL_LOOP) | F(CLOCK_DRIFT));
        break;
    case PROFILE_CLOCKS:
        busy_clients(k);
        memcpy(k->weights, (uint8_t[SIM_OP_COUNT]){[SIM_READ] = 12, [SIM_WRITE_TTL] = 3}, sizeof k->weights);
        k->objects = 24;
        k->ops_per_object = 60;
        k->readers = 6;
        k->ttl_ms_min = 2000;
        k->ttl_ms_max = 6000;
        c->moves = MOVE_CLOCK_AHEAD;
        c->nodes = 3;
        c->faults = only(c->faults, F(CLOCK_DRIFT) | F(RESET));
        break;
    case PROFILE_EXPIRY:
        memcpy(k->weights, (uint8_t[SIM_OP_COUNT]){[SIM_READ] = 80, [SIM_WRITE_TTL] = 10, [SIM_INCR] = 1},
               sizeof k->weights);
        k->objects = 120;
        k->ops_per_object = 30;
        k->think_ns = 10 * NS_PER_MS;
        k->ttl_ms_min = 100;
        k->ttl_ms_max = 2000;
        c->faults = only(c->faults, ~(F(CLOCK_JUMP) | F(CLOCK_DRIFT)));
        break;
    case PROFILE_QUEUES:
    case PROFILE_LOCKS:
    case PROFILE_SALTS:
    case PROFILE_DEALS:
    case PROFILE_STREAMS:
        c->fault_every_ns = rng_between(rng, 300 * NS_PER_MS, 3 * NS_PER_S);
        k->think_ns = 200 * NS_PER_MS;
        break;
    case PROFILE_TRANSACTIONS:
        c->partitions = 1;
        k->think_ns = 400 * NS_PER_MS;
        c->fault_every_ns = rng_between(rng, 300 * NS_PER_MS, 2 * NS_PER_S);
        c->faults &= ~F(REPARTITION);
        if (rng_chance(rng, 2)) break; /* all other faults */
        c->nodes = 3;
        c->faults = only(c->faults, F(SPLIT) | F(MERGE) | F(PAUSE) | F(CLOCK_JUMP) | F(FRAME_DROP) | F(FRAME_DELAY) |
                                        F(KILL) | F(CUT_ONE_WAY) | F(ADD_NODE) | F(DRAIN));
        break;
    case PROFILE_CHANGES:
        c->partitions = 1;
        k->think_ns = 200 * NS_PER_MS;
        if (rng_chance(rng, 3)) break; /* all faults */
        if (rng_chance(rng, 2)) c->nodes = 3;
        c->fault_every_ns = rng_between(rng, 200 * NS_PER_MS, 1000 * NS_PER_MS);
        c->faults = only(c->faults,
                         F(SPLIT) | F(MERGE) | F(PAUSE) | F(CLOCK_JUMP) | F(FRAME_DROP) | F(FRAME_DELAY) |
                             (rng_chance(rng, 2) ? 0 : F(KILL) | F(POWER) | F(CUT_BOTH) | F(ADD_NODE) | F(DRAIN)));
        break;
    case PROFILE_ELECTIONS:
        c->moves = MOVE_LOSE_VOTES;
        c->nodes = 3;
        c->faults = only(c->faults, F(RESET));
        break;
    case PROFILE_REPEATS:
        c->moves = MOVE_CUT_IN_TWO;
        c->nodes = 5;
        c->repeats = true;
        c->faults = only(c->faults, F(KILL) | F(RESET) | F(FRAME_REPEAT));
        break;
    case PROFILE_COPIES:
        k->think_ns = 10 * NS_PER_MS;
        c->nodes = 3;
        c->partitions = 1;
        c->repeats = true;
        c->faults = only(c->faults, F(KILL) | F(ISOLATE) | F(RESET) | F(FRAME_REPEAT) | F(DISK_SLOW) | F(DISK_STALL));
        break;
    case PROFILE_CHURN:
        k->think_ns = 10 * NS_PER_MS;
        k->timeout_ns = NS_PER_S;
        c->moves = MOVE_CHURN;
        c->nodes = 3;
        c->partitions = 1;
        c->faults = only(c->faults, F(RESET) | F(DISK_SLOW));
        break;
    case PROFILE_FIGURE8:
        k->think_ns = 10 * NS_PER_MS;
        k->timeout_ns = NS_PER_S;
        k->at_home = true;
        c->moves = MOVE_FIGURE8;
        c->nodes = 3;
        c->shards = 1;
        c->partitions = 1;
        c->faults = only(c->faults, F(RESET) | F(DISK_SLOW));
        break;
    case PROFILE_TRANSFERS:
        busy_clients(k);
        c->moves = MOVE_CUT_TRANSFERS;
        c->nodes = 3;
        c->faults = only(c->faults, F(KILL) | F(ISOLATE));
        break;
    case PROFILE_MEMBERS:
        busy_clients(k);
        c->moves = MOVE_CUT_CHANGES;
        c->nodes = rng_chance(rng, 2) ? 3 : 4;
        c->partitions = 4 + (unsigned)rng_below(rng, 5); /* so that a node that comes or goes moves some */
        c->faults = only(c->faults, F(ADD_NODE) | F(REMOVE_NODE));
        c->fault_every_ns = NS_PER_S;
        break;
    case PROFILE_CATALOGS:
        c->moves = MOVE_FORGET_CATALOG;
        c->nodes = 3;
        c->partitions = 6 + (unsigned)rng_below(rng, 5); /* a new node gets some of each */
        c->faults = only(c->faults, F(ADD_NODE));
        c->fault_every_ns = 3 * NS_PER_S;
        break;
    case PROFILE_DAMAGE:
        k->think_ns = 15 * NS_PER_MS;
        k->timeout_ns = 2 * NS_PER_S;
        c->moves = MOVE_DAMAGE_END;
        c->nodes = 3;
        c->shards = 1;
        c->partitions = 1;
        c->faults = only(c->faults, F(RESET));
        break;
    case PROFILE_POWER:
        k->weak_writes = true;
        k->think_ns = 15 * NS_PER_MS;
        k->timeout_ns = 2 * NS_PER_S;
        c->moves = MOVE_POWER;
        c->fault_every_ns = NS_PER_S;
        c->faults = only(c->faults, F(KILL) | F(POWER) | F(POWER_ALL) | F(DISK_SLOW) | F(DISK_STALL) | F(STOP));
        break;
    case PROFILE_CACHES:
        busy_clients(k);
        k->objects = 12;
        k->ops_per_object = 120;
        c->faults = only(c->faults, F(KILL) | F(ISOLATE) | F(DISK_SLOW) | F(DISK_STALL) | F(CUT_BOTH));
        c->fault_every_ns = NS_PER_S;
        break;
    case PROFILE_SNAPSHOTS:
        k->think_ns = 10 * NS_PER_MS;
        c->moves = MOVE_KILL_FILLED;
        c->nodes = 3;
        c->partitions = 1 + (unsigned)rng_below(rng, 2);
        c->faults = only(c->faults, F(KILL) | F(RESET) | F(DISK_SLOW));
        break;
    case PROFILE_REPARTITIONS:
    case PROFILE_SPLITS:
        busy_clients(k);
        k->objects = 8;
        k->ops_per_object = 120;
        c->partitions = 1 + (unsigned)rng_below(rng, 2);
        c->faults = only(c->faults, F(SPLIT) | F(KILL) | F(POWER) | F(POWER_ALL) | F(ISOLATE) | F(CUT_BOTH) | F(PAUSE) |
                                        F(DISK_SLOW) | F(RESET) | F(ADD_NODE) | F(FRAME_DROP) | F(FRAME_DELAY));
        c->fault_every_ns = 300 * NS_PER_MS;
        if (p != PROFILE_REPARTITIONS) break;
        k->reshaped = true;
        c->faults |= F(REPARTITION) |
                     only(allowed, F(MERGE) | F(FRAME_REPEAT) | F(CUT_ONE_WAY) | F(DISK_STALL) | F(CLOCK_JUMP));
        c->fault_every_ns = rng_between(rng, 500 * NS_PER_MS,
                                        3 * NS_PER_S); /* a cutover needs all partitions at once */
        break;
    case PROFILE_MERGES:                      /* one needs a second or so in which all are there */
        if (rng_chance(rng, 2)) c->nodes = 3; /* copies stand side by side from the beginning */
        busy_clients(k);
        k->objects = 8;
        k->ops_per_object = 120;
        c->partitions = 3 + (unsigned)rng_below(rng, 6);
        c->faults = only(c->faults, F(SPLIT) | F(MERGE) | F(POWER) | F(POWER_ALL) | F(CUT_BOTH) | F(PAUSE) |
                                        F(DISK_SLOW) | F(ADD_NODE) | F(FRAME_DROP) | F(FRAME_DELAY));
        c->fault_every_ns = rng_between(rng, 300 * NS_PER_MS, 1500 * NS_PER_MS);
        break;
    case PROFILE_HASHES:
        memcpy(k->weights,
               (uint8_t[SIM_OP_COUNT]){
                   [SIM_READ] = 20, [SIM_WRITE] = 20, [SIM_CLEAR] = 20, [SIM_BOTH] = 10, [SIM_READ_BOTH] = 20},
               sizeof k->weights);
        k->think_ns = 20 * NS_PER_MS;
        break;
    case PROFILE_WATCHES:
        memcpy(k->weights,
               (uint8_t[SIM_OP_COUNT]){
                   [SIM_WRITE] = 10, [SIM_INCR] = 5, [SIM_DELETE] = 20, [SIM_CAS] = 20, [SIM_WRITE_TTL] = 2},
               sizeof k->weights);
        k->objects = 2;
        k->ops_per_object = 120;
        k->think_ns = 5 * NS_PER_MS;
        k->watch_ns_max = 100 * NS_PER_MS;
        break;
    case PROFILE_ASYNC: /* no disk is lost for good: what was on it can't be told */
        busy_clients(k);
        k->objects = 8;
        k->ops_per_object = 120;
        c->moves = MOVE_ASYNC;
        c->partitions = 1 + (unsigned)rng_below(rng, 3);
        c->faults = only(c->faults, ASYNC_FAULTS);
        break;
    case PROFILE_REPLICATION: /* no node is removed: fewer than three can't keep what is promised, and say so */
        busy_clients(k);
        k->objects = 8;
        k->ops_per_object = 120;
        c->moves = MOVE_REPLICATION;
        c->partitions = 1 + (unsigned)rng_below(rng, 3);
        c->faults = only(c->faults, PRIMARY_FAULTS);
        break;
    case PROFILE_PAIRS: /* no disk is lost or damaged: at times it has the only replica */
        k->think_ns = 20 * NS_PER_MS;
        c->moves = rng_chance(rng, 4) ? MOVE_ASYNC : MOVE_REPLICATION;
        c->partitions = 1 + (unsigned)rng_below(rng, 3);
        c->fault_every_ns = rng_between(rng, NS_PER_S, 4 * NS_PER_S);
        c->faults = only(c->faults, c->moves == MOVE_ASYNC ? ASYNC_FAULTS
                                                           : MULTI_FAULTS | F(DRAIN) | F(REMOVE_NODE) | F(REPARTITION) |
                                                                 F(SPLIT) | F(MERGE));
        break;
    case PROFILE_SURVIVORS: /* likewise; of five nodes the catalog keeps its majority */
        busy_clients(k);
        k->think_ns = 30 * NS_PER_MS;
        c->nodes = 5;
        c->moves = MOVE_LOSE_TWO;
        c->partitions = 1 + (unsigned)rng_below(rng, 3);
        c->faults = only(c->faults, MULTI_FAULTS | F(DRAIN) | F(REPARTITION) | F(SPLIT) | F(MERGE));
        break;
    case PROFILE_LEVELS:
        busy_clients(k);
        k->reads_at = (int)(cell != NULL ? cell->level : rng_below(rng, SIM_LEVELS));
        k->weak_writes = true;
        c->nodes = MAX(c->nodes, 3);
        c->partitions = 1 + (unsigned)rng_below(rng, 3);
        c->fault_every_ns = rng_between(rng, 300 * NS_PER_MS, 2 * NS_PER_S);
        k->mode = draw_mode(rng, cell, c, k);
        if (c->moves != 0 || k->mode >= MODE_MULTI || !rng_chance(rng, 3)) break;
        c->nodes = 5; /* a leader goes on with one follower, while the others have another */
        c->moves = MOVE_CUT_IN_TWO;
        break;
    /* Each replica of a multi table is a partition with one copy: no disk is lost, for a new replica has nothing to be made of. */
    case PROFILE_MULTI:
        k->think_ns = 200 * NS_PER_MS;
        c->partitions = MIN(c->partitions, 3); /* new tables have as many */
        c->fault_every_ns = rng_between(rng, 200 * NS_PER_MS, 1500 * NS_PER_MS);
        c->compare_ns = rng_between(rng, 500 * NS_PER_MS, 3 * NS_PER_S);
        c->faults = only(c->faults, MULTI_FAULTS) | only(c->faults, LAYOUT_FAULTS);
        c->regions = rng_chance(rng, 2);
        draw_impatience(rng, c);
        if (!rng_chance(rng, 3)) break;
        /* No node ends, and replicas are not compared: hints alone bring them together. */
        c->compare_ns = c->replace_after_ns = 3600 * NS_PER_S;
        c->faults = only(c->faults, F(CUT_BOTH) | F(CUT_ONE_WAY) | F(CUT_BRIDGE) | F(ISOLATE) | F(RESET) | F(PAUSE) |
                                        F(FRAME_DROP) | F(FRAME_DELAY));
        break;
    case PROFILE_PAXOS:
        k->think_ns = 40 * NS_PER_MS;
        k->objects = 4;
        k->conflicts = draw_paxos(rng);
        draw_quorums(rng, c, k);
        c->partitions = MIN(c->partitions, 2);
        c->fault_every_ns = rng_between(rng, 300 * NS_PER_MS, 2 * NS_PER_S);
        c->faults = only(c->faults, PAXOS_FAULTS | LAYOUT_FAULTS);
        draw_impatience(rng, c);
        break;
    case PROFILE_REGIONS:
        c->far_regions = true;
        c->nodes = rng_chance(rng, 3) ? 3 + (unsigned)rng_below(rng, 6) : 9;
        c->partitions = MIN(c->partitions, 3);
        break;
    case PROFILE_CALM: /* its workload causes the faults, one at a time */
        c->nodes = MIN(c->nodes, 5);
        c->partitions = 1;
        c->faults = 0;
        c->fault_every_ns = 0;
        c->small_limits = false; /* those refuse requests */
        k->think_ns = 400 * NS_PER_MS;
        break;
    case PROFILE_LOSSES: c->beyond_budget = true; break;
    case PROFILE_TABLES:
        k->think_ns = 100 * NS_PER_MS;
        k->owners = 5;
        c->partitions = 2;
        c->fault_every_ns = rng_between(rng, 500 * NS_PER_MS, 4 * NS_PER_S);
        break;
    default: ASSERT(false);
    }
}

void sim_profile_limits(enum sim_profile p, struct rng *rng, struct host_limits *l)
{
    switch (p) {
    case PROFILE_EXPIRY: l->sweep_ns = rng_chance(rng, 2) ? 0 : 10 * NS_PER_S; break;
    case PROFILE_CLOCKS: l->sweep_ns = l->clock_probation_ns = 0; break;
    case PROFILE_HASHES: l->sweep_ns = 50 * NS_PER_MS + rng_below(rng, 200 * NS_PER_MS); break;
    case PROFILE_FIGURE8: l->raft.append_bytes_max = 64; break; /* an entry a message */
    case PROFILE_CHURN: l->raft.append_bytes_max = 256 + (uint32_t)rng_below(rng, 512); break;
    case PROFILE_SNAPSHOTS: /* who was away for a moment needs one, and has outcomes that the others forgot */
        l->keep_entries_bytes = 0;
        l->flush_ns = 200 * NS_PER_MS;
        l->window_sessions_max = 2;
        l->scrub_ns = NS_PER_S;
        break;
    case PROFILE_CACHES:
        l->rows_bytes_max = 2048 + rng_below(rng, 4096);
        l->rows_dirty_bytes_max = l->rows_bytes_max / 2;
        l->engine_cache_bytes = 1024;
        l->apply_bytes_per_turn = 64;
        l->batch_ops_max = 1 + (uint32_t)rng_below(rng, 4);
        break;
    case PROFILE_COPIES:
        l->window_sessions_max = 2; /* what was done is soon forgotten */
        l->pending_bytes_max = 400 +
                               (uint32_t)rng_below(rng, 600); /* much is refused, while copies of it are on their way */
        break;
    case PROFILE_POWER: l->flush_ns = rng_chance(rng, 2) ? l->flush_ns : 20 * NS_PER_S; break;
    case PROFILE_SPLITS: /* the engine is behind the log when a node ends, and the log does not reach far back */
    case PROFILE_MERGES:
        l->flush_ns = 20 * NS_PER_S;
        l->keep_entries_bytes = 0;
        break;
    case PROFILE_DAMAGE:
        l->flush_ns = 20 * NS_PER_S;
        l->flush_bytes = 4 << 20;
        break;
    default: break;
    }
}
