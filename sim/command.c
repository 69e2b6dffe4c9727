/* command.c - the command `cairn sim`: clusters under faults, seed by seed.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/command.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "sim/check/balance.h"
#include "sim/check/history.h"
#include "sim/check/idle.h"
#include "sim/check/matrix.h"
#include "sim/check/raft_trace.h"
#include "sim/cluster.h"
#include "sim/detect.h"
#include "sim/profile.h"
#include "sim/scale.h"
#include "sim/scenario/scenario.h"
#include "sim/workload/calm.h"
#include "sim/workload/client.h"
#include "sim/workload/fill.h"
#include "sim/workload/followers.h"
#include "sim/workload/levels.h"
#include "sim/workload/locks.h"
#include "sim/workload/multis.h"
#include "sim/workload/queues.h"
#include "sim/workload/recovery.h"
#include "sim/workload/streams.h"
#include "sim/workload/tables.h"
#include "sim/workload/transactions.h"
#include "sim/world/disk.h"
#include "sim/world/heap.h"
#include "sim/world/net.h"

struct run_options {
    uint64_t seed;
    uint64_t seconds; /* of faults, virtual */
    unsigned nodes;   /* 0: drawn */
    unsigned stores;  /* of sim_cluster_options */
    uint32_t faults;
    bool profile_given;
    enum sim_profile profile;
    bool log, first, beyond, quiet, matrix, fill;
    const char *scenario; /* its name; NULL: the usual run */
    const char *history_path;
    const char *trace_path;
    uint64_t trace_partition;
};

#define ALL_FAULTS (UINT32_MAX >> (32 - FAULT_COUNT))
#define DAMAGE_FAULTS \
    (1u << FAULT_CORRUPTION | 1u << FAULT_CORRUPT_FILE | 1u << FAULT_CORRUPT_ENGINE | 1u << FAULT_REPLACE_NODE)

struct totals {
    struct sim_cluster_counters cluster;
    struct sim_client_counters clients;
    struct sim_streams_counters streams;
    struct sim_tables_counters tables;
    struct sim_levels_counters levels[SIM_MODES];
    struct sim_followers_counters followers;
    struct sim_locks_counters locks;
    struct sim_transactions_counters transactions;
    struct sim_multis_counters multis;
    struct sim_queues_counters queues;
    struct sim_balance_counters balance;
    struct sim_idle_counters idle;
    struct history_sum histories;
    uint64_t runs, failed, virtual_ns, events;
    double real_s;
};

static const char help[] =
    "Runs whole clusters in virtual time, disturbs them, and checks that what clients were told is linearizable, that\n"
    "nothing acknowledged is lost or applied twice, that replicas agree, and that the cluster serves again after the faults.\n"
    "\n"
    "Options:\n"
    "  --seed S        the first seed (default 1); the same seed is the same run, byte for byte\n"
    "  --seeds N       run N seeds, from S on (default 1)\n"
    "  --seconds T     virtual seconds of faults in each run (default 20)\n"
    "  --nodes N       nodes of the cluster, 1 to 9 (default: drawn from the seed)\n"
    "  --stores N      stores of each node, 2 to 8, between which replicas move all the time (default: one for each shard)\n"
    "  --faults LIST   only these kinds, with commas (default: all); `none`; `--faults help` lists them\n"
    "  --profile NAME  a kind of run: `none`, or one that makes certain bugs likely (default: drawn); `help` lists them\n"
    "  --scenario NAME run clients with checks of their own: " SCENARIO_NAMES ";\n"
    "                  it goes with --seed, --seeds, --seconds, --first, --jobs and --log\n"
    "  --fill          after the faults, while the clients go on: fill the disks, drop the table, and check that the space comes back\n"
    "  --first         stop at the first seed that fails\n"
    "  --jobs N        share the seeds among so many processes (default 1)\n"
    "  --log           print what the nodes report, with virtual times\n"
    "  --history FILE  write what the clients did, one JSON object a line\n"
    "  --matrix        profiles `levels` and `multi`; prints what each checker found in each mode and at each level\n"
    "  --detect        detectors alone: how soon 3, 30 and 300 nodes know of each kind of fault (src/cluster/watch/README.md);\n"
    "                  of the other options only --seed and --seeds\n"
    "  --raft-trace FILE [--trace-partition P]\n"
    "                  write what the rafts of partition P (default 2) do, from the moment when all nodes have settled, for etcd's\n"
    "                  TLA+ specification (tests/README.md)\n"
    "  --scale         another run, without clients and faults: --nodes N (default 30) join, tables of --partitions P (default\n"
    "                  3000) are made, a node is lost and another one joins; prints what each part took\n";

void sim_help(void) { fputs(help, stdout); }

/* One line on stderr, as all commands do. */
__attribute__((format(printf, 1, 2))) static int usage(const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    fprintf(stderr, "cairn: ");
    vfprintf(stderr, fmt, args);
    fprintf(stderr, "\n");
    va_end(args);
    return 2;
}

static double real_now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void draw_world(struct world *w)
{
    struct rng *rng = world_rng(w);
    struct sim_net_options *net = net_options(w);
    struct sim_cpu_options *cpu = world_cpu_options(w);
    net->latency_ns = rng_between(rng, 50 * NS_PER_US, 2 * NS_PER_MS);
    net->jitter_ns = rng_between(rng, 10 * NS_PER_US, net->latency_ns);
    net->spike_one_in = rng_chance(rng, 2) ? 2000 : 0;
    net->loss_one_in = rng_chance(rng, 2) ? rng_between(rng, 100, 5000) : 0;
    net->split_one_in = rng_chance(rng, 2) ? 20 : 0;
    net->reset_one_in = rng_chance(rng, 4) ? 20000 : 0;
    cpu->hiccup_one_in = rng_chance(rng, 3) ? 5000 : 0;
    cpu->hiccup_ns_max = 50 * NS_PER_MS;
}

static void draw_disks(struct world *w, unsigned nodes)
{
    struct rng *rng = world_rng(w);
    for (unsigned i = 1; i <= nodes; i++) {
        struct sim_disk_options *d = sim_disk_options(world_node(w, i));
        d->sync_ns_min = 80 * NS_PER_US;
        d->sync_ns_max = rng_between(rng, 200 * NS_PER_US, 5 * NS_PER_MS);
        d->torn_one_in = 20;
        d->garbage_one_in = 50;
    }
}

static bool run_until_ready(struct world *w, struct sim_cluster *c, uint64_t limit_ns)
{
    uint64_t end = world_now_ns(w) + limit_ns;
    while (!sim_cluster_ready(c) && world_now_ns(w) < end) world_run(w, 50 * NS_PER_MS);
    return sim_cluster_ready(c);
}

static bool run_until_finished(struct world *w, struct sim_clients *clients, uint64_t limit_ns)
{
    uint64_t end = world_now_ns(w) + limit_ns;
    while (!sim_clients_finished(clients) && world_now_ns(w) < end) world_run(w, 50 * NS_PER_MS);
    return sim_clients_finished(clients);
}

/* The owners of tables come to their end, and so do the rows of those that were dropped. */
static const char *finish_tables(struct world *w, struct sim_cluster *cluster, struct sim_tables *tables)
{
    uint64_t end = world_now_ns(w) + 60 * NS_PER_S;
    if (tables == NULL) return NULL;
    sim_tables_finish(tables);
    while (!sim_tables_finished(tables) && world_now_ns(w) < end) world_run(w, 50 * NS_PER_MS);
    if (sim_tables_finding(tables) != NULL) return sim_tables_finding(tables);
    if (!sim_tables_finished(tables)) return "tables could not be used within 60 s after the faults ended";
    /* A disk that stalled has work to catch up with. */
    for (end = world_now_ns(w) + 60 * NS_PER_S; !sim_tables_gone(cluster, NULL) && world_now_ns(w) < end;)
        world_run(w, NS_PER_S);
    if (!sim_tables_gone(cluster, stdout)) return "rows of a dropped table are left";
    while (!sim_tables_apart(cluster, NULL) && world_now_ns(w) < end) world_run(w, NS_PER_S);
    return sim_tables_apart(cluster, stdout) ? NULL : "tenants have not the partitions that they were assigned";
}

/* The simulator's chunks are tiny, so over a long distance a copy may need longer than the limit. It may while bytes are sent, up to a point. */
static const char *run_until_whole(struct world *w, struct sim_cluster *c, uint64_t limit_ns)
{
    static char line[300];
    char why[200] = "";
    uint64_t end = world_now_ns(w) + limit_ns, last_end = end + 4 * limit_ns, copied_bytes = sim_copied_bytes(c);
    bool whole;
    while (!(whole = sim_repairs_have_ended(c, why, sizeof why) && sim_cluster_whole(c, why, sizeof why)) &&
           world_now_ns(w) < end) {
        world_run(w, 50 * NS_PER_MS);
        if (sim_copied_bytes(c) != copied_bytes) end = MAX(end, MIN(world_now_ns(w) + 5 * NS_PER_S, last_end));
        copied_bytes = sim_copied_bytes(c);
    }
    snprintf(line, sizeof line, "60 s after the faults ended, %s", why);
    return whole ? NULL : line;
}

/* Clients come when the trace has begun: it has to begin with the group at rest. */
static bool begin_trace(struct world *w, struct sim_cluster *cluster, struct sim_raft_trace *t, unsigned voters)
{
    for (int i = 0; i < 600; i++) {
        world_run(w, 100 * NS_PER_MS);
        if (world_now_ns(w) > 5 * NS_PER_S && sim_raft_trace_begin(t, cluster, voters)) return true;
    }
    return false;
}

static void add_u64(void *sum, const void *more, size_t bytes)
{
    uint64_t *to = sum;
    const uint64_t *from = more;
    for (size_t i = 0; i < bytes / sizeof *to; i++) to[i] += from[i];
}

/* … but a maximum is that of all. */
static void add_cluster(struct sim_cluster_counters *sum, const struct sim_cluster_counters *more)
{
    uint64_t lost_before_ns_max = MAX(sum->lost_before_ns_max, more->lost_before_ns_max);
    uint64_t closed_ns_max = MAX(sum->closed_ns_max, more->closed_ns_max);
    add_u64(sum, more, sizeof *sum);
    sum->lost_before_ns_max = lost_before_ns_max;
    sum->closed_ns_max = closed_ns_max;
}

static void add_up(struct totals *t, struct sim_cluster *cluster, struct sim_clients *clients,
                   const struct sim_streams *streams, struct world *w)
{
    struct sim_cluster_counters c;
    sim_cluster_counters(cluster, &c);
    add_cluster(&t->cluster, &c);
    add_u64(&t->clients, sim_clients_counters(clients), sizeof t->clients);
    if (streams != NULL) add_u64(&t->streams, sim_streams_counters(streams), sizeof t->streams);
    t->virtual_ns += world_now_ns(w);
    t->events += world_counters(w)->events;
}

/* The clients read at a level that does not promise it: shows that the check can fail. */
static void judge_level(const struct history *h, struct sim_levels_runs *runs)
{
    struct history_sum sum = {0};
    FILE *nowhere = fopen("/dev/null", "w");
    ASSERT(nowhere != NULL);
    bool ok = history_check(h, &sum, nowhere);
    fclose(nowhere);
    runs->judged += ok ? sum.given_up == 0 : 1;
    runs->not_linearizable += !ok;
}

/* The checks that need the whole run. */
static const char *judge(bool clocks_right, struct sim_cluster *cluster, struct sim_clients *clients, struct history *h,
                         struct history_sum *sum)
{
    if (sim_clients_finding(clients) != NULL) return sim_clients_finding(clients);
    if (sim_cluster_finding(cluster) != NULL) return sim_cluster_finding(cluster);
    if (!sim_cluster_lost_told(cluster)) return sim_cluster_finding(cluster);
    if (sim_cluster_lost(cluster) != 0) return NULL;
    if (!sim_clients_linearizable(clients)) return NULL; /* judge_level */
    uint64_t given_up = sum->given_up;
    if (!history_check(h, sum, stdout)) return "the history is not linearizable";
    if (sum->given_up != given_up) return "the check of an object was given up, which proves nothing";
    /* A leader that waits for its disk stamps, and reads, at a time that is behind by as much. */
    if (clocks_right && !history_check_expiry(h, 4 * NS_PER_S, stdout)) return "an expired value was seen";
    return NULL;
}

/* Of the streams, if there are any. */
static const char *end_streams(struct world *w, struct sim_streams *streams, uint64_t limit_ns)
{
    uint64_t end = world_now_ns(w) + limit_ns;
    if (streams == NULL) return NULL;
    sim_streams_finish(streams);
    while (!sim_streams_finished(streams) && world_now_ns(w) < end) world_run(w, 50 * NS_PER_MS);
    const char *why = sim_streams_finding(streams);
    return why != NULL || sim_streams_finished(streams) ? why : "the streams could not be read after the faults ended";
}

/* Of an asynchronous table that has lost writes nothing is promised but to say so (raft_watch). */
static const char *end_levels(struct world *w, struct sim_cluster *cluster, struct sim_levels *levels,
                              uint64_t limit_ns)
{
    uint64_t end = world_now_ns(w) + limit_ns;
    if (levels == NULL) return NULL;
    sim_levels_finish(levels);
    while (!sim_levels_finished(levels) && world_now_ns(w) < end) world_run(w, 50 * NS_PER_MS);
    return sim_cluster_lost(cluster) == 0 ? sim_levels_finding(levels) : NULL;
}

static const char *end_followers(struct world *w, struct sim_followers *followers, uint64_t limit_ns)
{
    uint64_t end = world_now_ns(w) + limit_ns;
    if (followers == NULL) return NULL;
    sim_followers_finish(followers);
    while (!sim_followers_finished(followers) && world_now_ns(w) < end) world_run(w, 50 * NS_PER_MS);
    const char *why = sim_followers_finding(followers);
    return why != NULL || sim_followers_finished(followers) ? why
                                                            : "changes could not be followed after the faults ended";
}

static const char *end_locks(struct world *w, struct sim_locks *locks, uint64_t limit_ns)
{
    uint64_t end = world_now_ns(w) + limit_ns;
    if (locks == NULL) return NULL;
    sim_locks_finish(locks);
    while (!sim_locks_finished(locks) && world_now_ns(w) < end) world_run(w, 50 * NS_PER_MS);
    const char *why = sim_locks_finding(locks);
    return why != NULL || sim_locks_finished(locks) ? why : "a lock whose holder has gone can't be had";
}

static const char *end_multis(struct world *w, struct sim_multis *multis, uint64_t limit_ns)
{
    uint64_t end = world_now_ns(w) + limit_ns;
    if (multis == NULL) return NULL;
    sim_multis_finish(multis);
    while (!sim_multis_finished(multis) && world_now_ns(w) < end) world_run(w, 50 * NS_PER_MS);
    const char *why = sim_multis_finding(multis);
    return why != NULL || sim_multis_finished(multis) ? why
                                                      : "the replicas of a multi table do not come to have the same";
}

/* Who works beside the ordinary clients, in some profiles; else NULL. */
struct others {
    struct sim_streams *streams;
    struct sim_tables *tables;
    struct sim_levels *levels;
    struct sim_followers *followers;
    struct sim_locks *locks;
    struct sim_multis *multis;
    struct sim_transactions *transactions;
    struct sim_queues *queues;
    struct sim_calm *calm;
};

static const char *run_cluster(struct world *w, const struct run_options *o, bool clocks_right,
                               struct sim_cluster *cluster, struct sim_clients *clients, const struct others *others,
                               struct history *h, struct history_sum *sum)
{
    world_run(w, 2 * NS_PER_S);
    sim_cluster_disturb(cluster, true);
    world_run(w, o->seconds * NS_PER_S);
    sim_cluster_heal(cluster);
    if (!run_until_ready(w, cluster, 60 * NS_PER_S)) return "a node was not ready within 60 s after the faults ended";
    world_run(w, NS_PER_S);
    const char *why = others->calm != NULL ? sim_calm_end(others->calm) : NULL;
    if (why == NULL && o->fill) why = sim_fill_and_drop(cluster);
    if (why != NULL) return why;
    sim_clients_finish(clients);
    if (!run_until_finished(w, clients, 60 * NS_PER_S))
        return "the cluster did not serve all keys within 60 s after the faults ended";
    why = end_streams(w, others->streams, 60 * NS_PER_S);
    if (why == NULL) why = finish_tables(w, cluster, others->tables);
    if (why == NULL) why = end_levels(w, cluster, others->levels, 60 * NS_PER_S);
    if (why == NULL) why = end_followers(w, others->followers, 60 * NS_PER_S);
    if (why == NULL) why = end_locks(w, others->locks, 60 * NS_PER_S);
    if (why == NULL && others->transactions != NULL) why = sim_transactions_end(others->transactions);
    if (why == NULL && others->queues != NULL) why = sim_queues_end(others->queues, 120 * NS_PER_S);
    if (why == NULL) why = end_multis(w, others->multis, 60 * NS_PER_S);
    if (why == NULL) why = run_until_whole(w, cluster, 60 * NS_PER_S);
    if (why != NULL) return why;
    if (others->levels != NULL && !sim_levels_converge(others->levels))
        return "reads of a key differ after a quiet time";
    world_run(w, sim_cluster_revive_removed(cluster) != 0 ? 5 * NS_PER_S : 2 * NS_PER_S);
    sim_cluster_removed_ended(cluster);
    if (!sim_cluster_agrees(cluster, stdout)) return "replicas of a partition differ";
    return judge(clocks_right, cluster, clients, h, sum);
}

/* People have it go on with what is left. Of that nothing is promised but that it serves, unless no catalog is left. */
static const char *recover_beyond(struct world *w, struct sim_cluster *cluster, struct sim_clients *clients)
{
    static char line[400];
    char why[300] = "";
    /* What a split had made before the catalog heard of it is found the second time: the command says to run it again. */
    bool again = true;
    for (int i = 0; again && i < 20; i++) {
        struct recover_plan plan;
        bool done = sim_recover(cluster, false, &plan, why, sizeof why);
        bool hopeless = plan.count == 0 || plan.partitions[0].state == RECOVER_EMPTY;
        again = plan.alone + plan.empty + plan.waits != 0;
        recover_plan_deinit(&plan);
        if (hopeless) return NULL;
        snprintf(line, sizeof line, "a majority could not be given up: %s", why);
        if (!done) return line;
        if (i == 0) sim_cluster_renew(cluster);
        if (again) world_run(w, 2 * NS_PER_S);
    }
    if (!run_until_finished(w, clients, 60 * NS_PER_S))
        return "a majority was given up, and the cluster does not serve all keys 60 s later";
    sim_cluster_count_recovered(cluster);
    return NULL;
}

/* Damage that can't be mended: nobody needs to serve, but what is answered must be right, and somebody must say why. */
static const char *run_beyond(struct world *w, const struct run_options *o, bool clocks_right,
                              struct sim_cluster *cluster, struct sim_clients *clients, const struct others *others,
                              struct history *h, struct history_sum *sum)
{
    ASSERT(others->streams == NULL && others->followers == NULL && others->locks == NULL && others->multis == NULL);
    world_run(w, 2 * NS_PER_S);
    sim_cluster_disturb(cluster, true);
    world_run(w, o->seconds * NS_PER_S / 2);
    sim_cluster_disturb(cluster, false);
    sim_cluster_beyond_budget(cluster);
    world_run(w, o->seconds * NS_PER_S);
    sim_cluster_heal(cluster);
    world_run(w, 5 * NS_PER_S);
    sim_clients_finish(clients);
    bool served = run_until_finished(w, clients, 20 * NS_PER_S);
    sim_cluster_count_beyond(cluster, served);
    if (!served && !sim_cluster_said(cluster))
        return "after damage beyond the budget the cluster does not serve, and nobody says why";
    if (!sim_cluster_agrees(cluster, stdout)) return "replicas of a partition differ";
    const char *why = judge(clocks_right, cluster, clients, h, sum);
    return served || why != NULL ? why : recover_beyond(w, cluster, clients);
}

static bool run_scenario(const struct run_options *o, struct totals *t, uint64_t *out_trace)
{
    struct world *w = world_new(o->seed);
    if (o->log) world_set_log(w, stdout);
    struct scenario_result result = scenario_named(o->scenario)(w, o->seconds);
    *out_trace = world_trace(w);
    world_free(w);
    t->runs++;
    if (result.finding[0] != 0 && !o->quiet) {
        t->failed++;
        printf("VIOLATION seed=%" PRIu64 " scenario=%s: %s\n  replay: cairn sim --scenario %s --seed %" PRIu64
               " --seconds %" PRIu64 " --log\n",
               o->seed, o->scenario, result.finding, o->scenario, o->seed, o->seconds);
        fflush(stdout);
    }
    return result.finding[0] == 0;
}

static bool run_seed(const struct run_options *o, struct totals *t, uint64_t *out_trace)
{
    if (o->scenario != NULL) return run_scenario(o, t, out_trace);
    struct world *w = world_new(o->seed);
    struct rng *rng = world_rng(w);
    struct history h = {0};
    FILE *history = o->history_path != NULL ? fopen(o->history_path, "w") : NULL;
    if (o->log) world_set_log(w, stdout);
    draw_world(w);
    static const uint8_t sizes[] = {1, 1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 6, 7, 8, 9};
    struct sim_cluster_options cluster_options = {
        .nodes = o->nodes != 0 ? o->nodes : sizes[rng_below(rng, sizeof sizes)],
        .shards = 1 + (unsigned)rng_below(rng, 2),
        .stores = o->stores,
        .partitions = 1 + (unsigned)rng_below(rng, 6),
        .fault_every_ns = rng_between(rng, 300 * NS_PER_MS, 3 * NS_PER_S),
        .faults = o->faults,
        .small_limits = true,
        .for_filling = o->fill,
    };
    struct sim_clients_options client_options = {
        .count = 8, .think_ns = 23 * NS_PER_MS, .timeout_ns = 8 * NS_PER_S, .objects = 8, .ops_per_object = 60};
    enum sim_profile profile = o->profile_given ? o->profile : sim_profile_of_seed(o->seed);
    const struct sim_cell cell = sim_matrix_cell(o->seed);
    sim_profile_apply(profile, o->matrix ? &cell : NULL, w, &cluster_options, &client_options);
    bool alters = profile == PROFILE_MULTI && rng_chance(rng, 3);
    if (alters) cluster_options.faults &= ~(1u << FAULT_REPARTITION); /* a table is handed over once a minute at most */
    if (o->nodes != 0) cluster_options.nodes = o->nodes;
    /* One copy of everything: damaged storage is beyond the budget. */
    if (cluster_options.nodes < 3 || o->beyond) cluster_options.faults &= ~DAMAGE_FAULTS;
    if (o->trace_path != NULL) {
        cluster_options.nodes = o->nodes != 0 ? o->nodes : 3;
        cluster_options.trace = sim_raft_trace_new(o->trace_path, o->trace_partition);
        if (cluster_options.trace == NULL) {
            printf("cairn sim: --raft-trace: '%s' can't be written\n", o->trace_path);
            exit(2);
        }
    }
    struct sim_cluster *cluster = sim_cluster_new(w, &cluster_options);
    draw_disks(w, cluster_options.nodes);
    bool traced = cluster_options.trace == NULL ||
                  begin_trace(w, cluster, cluster_options.trace, cluster_options.nodes);
    client_options.addresses = sim_cluster_addresses(cluster);
    client_options.address_count = sim_cluster_address_count(cluster);
    struct sim_clients *clients = sim_clients_new(w, &client_options, &h);
    struct sim_streams *streams = NULL;
    if (profile == PROFILE_STREAMS || profile == PROFILE_SALTS || profile == PROFILE_DEALS)
        streams = sim_streams_new(w, &(struct sim_streams_options){.cluster = cluster,
                                                                   .addresses = client_options.addresses,
                                                                   .address_count = client_options.address_count,
                                                                   .timeout_ns = client_options.timeout_ns,
                                                                   .salts = profile == PROFILE_SALTS,
                                                                   .deals = profile == PROFILE_DEALS,
                                                                   .history = history});
    struct sim_tables *tables = client_options.owners != 0 ? sim_tables_new(w, cluster, client_options.owners, history)
                                                           : NULL;
    bool clocks_right = !(cluster_options.faults & (1u << FAULT_CLOCK_JUMP | 1u << FAULT_CLOCK_DRIFT)) &&
                        profile != PROFILE_CLOCKS;
    struct sim_levels *levels = NULL;
    if (profile == PROFILE_LEVELS)
        levels = sim_levels_new(w, &(struct sim_levels_options){.addresses = client_options.addresses,
                                                                .address_count = client_options.address_count,
                                                                .mode = (enum sim_mode)client_options.mode,
                                                                .clocks_right = clocks_right,
                                                                .history = history});
    struct sim_followers *followers = NULL;
    if (profile == PROFILE_CHANGES)
        followers = sim_followers_new(w, &(struct sim_followers_options){.addresses = client_options.addresses,
                                                                         .address_count = client_options.address_count,
                                                                         .timeout_ns = client_options.timeout_ns,
                                                                         .history = history});
    struct sim_locks *locks = NULL;
    if (profile == PROFILE_LOCKS)
        locks = sim_locks_new(w, &(struct sim_locks_options){.addresses = client_options.addresses,
                                                             .address_count = client_options.address_count,
                                                             .timeout_ns = client_options.timeout_ns,
                                                             .history = history});
    struct sim_multis *multis = NULL;
    if (profile == PROFILE_MULTI)
        multis = sim_multis_new(w, &(struct sim_multis_options){.addresses = client_options.addresses,
                                                                .address_count = client_options.address_count,
                                                                .timeout_ns = client_options.timeout_ns,
                                                                .history = history,
                                                                .alters = alters});
    struct sim_queues *queues = NULL;
    if (profile == PROFILE_QUEUES)
        queues = sim_queues_new(w, &(struct sim_queues_options){client_options.addresses, client_options.address_count,
                                                                client_options.timeout_ns});
    struct others others = {streams, tables, levels, followers, locks, multis, .queues = queues};
    if (profile == PROFILE_TRANSACTIONS)
        others.transactions = sim_transactions_new(w, cluster, (enum txn_isolation)(o->seed % 3));
    if (profile == PROFILE_CALM) others.calm = sim_calm_new(w, cluster);
    const char *violation = (o->beyond ? run_beyond : run_cluster)(w, o, clocks_right, cluster, clients, &others, &h,
                                                                   &t->histories);
    if (violation == NULL && !o->beyond && cluster_options.trace == NULL && !cluster_options.far_regions &&
        cluster_options.faults >> FAULT_ADD_NODE & 1)
        violation = sim_balance_check(cluster, &t->balance);
    if (violation == NULL && !o->beyond && cluster_options.trace == NULL && !cluster_options.far_regions)
        violation = sim_idle_work_check(cluster, &t->idle);
    if (violation != NULL && sim_cluster_finding(cluster) != NULL)
        violation = sim_cluster_finding(cluster); /* the cause, most likely */
    if (!traced && violation == NULL)
        violation = "the group did not come to rest on all nodes, so that there is no trace";
    if (cluster_options.trace != NULL) {
        const char *why = sim_raft_trace_ended(cluster_options.trace);
        printf("raft trace: %" PRIu64 " lines%s%s\n", sim_raft_trace_lines(cluster_options.trace),
               why != NULL ? "; it ends where " : "", why != NULL ? why : "");
    }
    add_up(t, cluster, clients, streams, w);
    if (tables != NULL) add_u64(&t->tables, sim_tables_counters(tables), sizeof t->tables);
    if (levels != NULL) {
        bool lost = sim_cluster_lost(cluster) != 0;
        struct sim_levels_counters *mode = &t->levels[lost ? MODE_ASYNC_LOST : client_options.mode];
        struct sim_levels_runs *runs =
            &(client_options.mode == MODE_MULTI ? &t->levels[MODE_RAFT] : mode)->runs[client_options.reads_at];
        add_u64(mode, sim_levels_counters(levels), sizeof *mode);
        if (!lost && sim_clients_linearizable(clients)) runs->judged += violation == NULL;
        else judge_level(&h, runs);
    }
    if (followers != NULL) add_u64(&t->followers, sim_followers_counters(followers), sizeof t->followers);
    if (locks != NULL) add_u64(&t->locks, sim_locks_counters(locks), sizeof t->locks);
    if (multis != NULL) add_u64(&t->multis, sim_multis_counters(multis), sizeof t->multis);
    if (others.transactions != NULL) {
        add_u64(&t->transactions, sim_transactions_counters(others.transactions), sizeof t->transactions);
        if (history != NULL) sim_transactions_write(others.transactions, history);
    }
    if (queues != NULL) add_u64(&t->queues, sim_queues_counters(queues), sizeof t->queues);
    t->runs++;
    *out_trace = world_trace(w);
    if (history != NULL) {
        history_write(&h, history);
        fclose(history);
    }
    if (violation != NULL && !o->quiet) {
        t->failed++;
        printf("VIOLATION seed=%" PRIu64 " nodes=%u profile=%s: %s\n  replay: cairn sim --seed %" PRIu64
               " --seconds %" PRIu64,
               o->seed, cluster_options.nodes, sim_profile_name(profile), violation, o->seed, o->seconds);
        if (o->nodes != 0) printf(" --nodes %u", o->nodes);
        if (o->stores != 0) printf(" --stores %u", o->stores);
        if (o->fill) printf(" --fill");
        if (o->matrix) printf(" --matrix");
        else if (o->profile_given) printf(" --profile %s", sim_profile_name(profile));
        printf(" --log\n");
        fflush(stdout);
    }
    history_deinit(&h);
    sim_streams_free(streams);
    sim_followers_free(followers);
    sim_locks_free(locks);
    sim_transactions_free(others.transactions);
    sim_calm_free(others.calm);
    sim_multis_free(multis);
    sim_queues_free(queues);
    sim_raft_trace_free(cluster_options.trace);
    world_free(w);
    return violation == NULL;
}

/* Is the same seed the same run? */
static bool same_again(const struct run_options *o, struct totals *t, uint64_t trace)
{
    struct run_options again = *o;
    struct totals more = {0};
    uint64_t second;
    again.quiet = true;
    again.log = false;
    again.history_path = again.trace_path = NULL;
    run_seed(&again, &more, &second);
    t->virtual_ns += more.virtual_ns; /* it counts for the speed, and for nothing else */
    t->events += more.events;
    if (second == trace) return true;
    printf("VIOLATION seed=%" PRIu64 ": two runs differ: trace-hash %016" PRIx64 " and %016" PRIx64 "\n", o->seed,
           trace, second);
    return false;
}

static void print_totals(const struct totals *t)
{
    printf("runs %" PRIu64 ", failed %" PRIu64
           "; %.0f virtual seconds in %.1f real (%.0f times real time), %.1f M events\n",
           t->runs, t->failed, (double)t->virtual_ns / 1e9, t->real_s, (double)t->virtual_ns / 1e9 / t->real_s,
           (double)t->events / 1e6);
    printf("operations: %" PRIu64 " ok, %" PRIu64 " failed, %" PRIu64 " unknown, %" PRIu64 " asked for by id, %" PRIu64
           " answered weakly, %" PRIu64 " aborted by WATCH;",
           t->clients.ok, t->clients.failed, t->clients.unknown, t->clients.outcomes, t->clients.weak,
           t->clients.aborted);
    for (unsigned i = 0; i < SIM_OP_COUNT; i++)
        printf(" %s %" PRIu64, sim_op_name((enum sim_op)i), t->clients.by_op[i]);
    printf("\nhistories: %" PRIu64 " objects checked, %" PRIu64 " given up; at most %" PRIu64 " steps for one",
           t->histories.objects, t->histories.given_up, t->histories.steps_most);
    printf("\nfaults:");
    for (unsigned i = 0; i < FAULT_COUNT; i++)
        if (t->cluster.faults[i] != 0) printf(" %s %" PRIu64, sim_fault_name((enum sim_fault)i), t->cluster.faults[i]);
    printf("\ncluster: starts %" PRIu64 ", nodes ended by faults %" PRIu64 ", elections %" PRIu64
           ", snapshots sent %" PRIu64 " installed %" PRIu64 ", duplicates answered %" PRIu64 ", conflicts %" PRIu64
           ", lease reads %" PRIu64 ", index reads %" PRIu64 ", near reads %" PRIu64 ", damaged records %" PRIu64
           ", torn batches %" PRIu64 ", scrubs %" PRIu64 ", disk stalls that cost leadership %" PRIu64
           ", nodes removed %" PRIu64 " refused %" PRIu64 " revived in vain %" PRIu64
           ", catalogs fetched again %" PRIu64 "\n",
           t->cluster.starts, t->cluster.node_failures, t->cluster.elections, t->cluster.snapshots_sent,
           t->cluster.snapshots_installed, t->cluster.duplicates, t->cluster.conflicts, t->cluster.reads_lease,
           t->cluster.reads_index, t->cluster.reads_near, t->cluster.damaged, t->cluster.torn, t->cluster.scrubs,
           t->cluster.stalls, t->cluster.removals, t->cluster.removals_refused, t->cluster.revived,
           t->cluster.catalogs_fetched);
    printf("shards: reads of another shard's store %" PRIu64 "\n", t->cluster.reads_shared);
    printf("rows: prefetched %" PRIu64 ", fetched by apply %" PRIu64 ", entries run by a worker %" PRIu64 "\n"
           "past: read %" PRIu64 ", the same again %" PRIu64 ", given up %" PRIu64 "\n",
           t->cluster.prefetches, t->cluster.apply_fetches, t->cluster.applied_off, t->cluster.past_facts,
           t->cluster.past_confirmed, t->cluster.past_over);
    if (t->streams.added != 0)
        printf("streams: added %" PRIu64 ", read %" PRIu64 ", given %" PRIu64 ", again %" PRIu64 ", claimed %" PRIu64
               ", acknowledged %" PRIu64 ", waited in vain %" PRIu64 "\n",
               t->streams.added, t->streams.read, t->streams.delivered, t->streams.delivered_again, t->streams.claimed,
               t->streams.acknowledged, t->streams.waited);
    if (t->streams.salted != 0)
        printf("keys: salted %" PRIu64 ", unsalted %" PRIu64 ", additions %" PRIu64 ", told to try again %" PRIu64 "\n",
               t->streams.salted, t->streams.unsalted, t->streams.counted, t->streams.told_again);
    if (t->streams.repartitions != 0)
        printf("streams: repartitions begun or cancelled %" PRIu64 ", told to try again %" PRIu64 "\n",
               t->streams.repartitions, t->streams.told_again);
    if (t->tables.made != 0)
        printf("tables: made %" PRIu64 ", altered %" PRIu64 ", tenants assigned %" PRIu64 ", dropped %" PRIu64
               ", ranges read %" PRIu64 ", in %" PRIu64 " parts more"
               "; in them written %" PRIu64 ", read %" PRIu64 ", open %" PRIu64 "\n",
               t->tables.made, t->tables.altered, t->tables.assigned, t->tables.dropped, t->tables.ranges,
               t->tables.range_parts, t->tables.writes, t->tables.reads, t->tables.open);
    sim_matrix_print_levels(t->levels, stdout);
    if (t->cluster.weak_writes != 0)
        printf("weak: writes answered before they were durable %" PRIu64 ", and then in doubt %" PRIu64 "\n",
               t->cluster.weak_writes, t->cluster.weak_in_doubt);
    if (t->cluster.lost != 0)
        printf("asynchronous: entries lost %" PRIu64 ", acknowledged at most %" PRIu64
               " ms before their leader's last\n",
               t->cluster.lost, (uint64_t)(t->cluster.lost_before_ns_max / NS_PER_MS));
    if (t->followers.asked != 0)
        printf("changes: written %" PRIu64 ", followers told of %" PRIu64 " in %" PRIu64 " answers, empty %" PRIu64
               "\n",
               t->followers.written, t->followers.told, t->followers.asked, t->followers.waited);
    const struct sim_transactions_counters *txns = &t->transactions;
    if (txns->committed != 0)
        printf("transactions: on lists %" PRIu64 " committed, %" PRIu64 " aborted, %" PRIu64 " unknown; %" PRIu64
               " transfers, %" PRIu64 " audits; %" PRIu64 " two-phase commits, %" PRIu64 " deadlocks, %" PRIu64
               " recovered; %" PRIu64 " reads at followers; runs with write skew at repeatable read %" PRIu64 "\n",
               txns->committed, txns->aborted, txns->unknown, txns->transfers, txns->audits, txns->two_phase,
               txns->deadlocks, txns->recovered, txns->follower_reads, txns->write_skews);
    if (t->queues.pushed != 0)
        printf("queues: jobs pushed %" PRIu64 ", moved by a script %" PRIu64 ", taken %" PRIu64
               "; scripts stopped %" PRIu64 ", unknown outcomes %" PRIu64 "\n",
               t->queues.pushed, t->queues.moved, t->queues.taken, t->queues.stopped, t->queues.unsure);
    if (t->locks.taken != 0)
        printf("locks: taken %" PRIu64 ", waited for in vain %" PRIu64 ", renewed %" PRIu64 ", too late %" PRIu64
               "; writes %" PRIu64 ", kept out %" PRIu64 "\n",
               t->locks.taken, t->locks.waited, t->locks.renewed, t->locks.lost, t->locks.written, t->locks.kept_out);
    if (t->multis.written != 0)
        printf("multi table: written %" PRIu64 ", without an answer %" PRIu64 ", sets read %" PRIu64
               ", of one replica that missed something %" PRIu64 ", keys deleted %" PRIu64
               ", conflicts recorded %" PRIu64 ", audits %" PRIu64 ", altered %" PRIu64
               ", asked again after that %" PRIu64 "\n",
               t->multis.written, t->multis.open, t->multis.read, t->multis.missed, t->multis.deleted,
               t->multis.conflicts, t->multis.audits, t->multis.altered, t->multis.turned_away);
    if (t->multis.typed != 0)
        printf("its siblings resolved %" PRIu64 "; fields, members, flags and counters written %" PRIu64
               ", values of fields that lost %" PRIu64 "\n",
               t->multis.resolved, t->multis.typed, t->multis.fields_lost);
    if (t->multis.ids_settled != 0)
        printf("its writes with ids: settled %" PRIu64 ", answered again %" PRIu64 ", in doubt at the end %" PRIu64
               "\n",
               t->multis.ids_settled, t->multis.ids_repeated, t->multis.ids_in_doubt);
    printf("partitions: replicas split %" PRIu64 ", merged %" PRIu64 ", requests handed over %" PRIu64
           ", takeovers %" PRIu64 "\n",
           t->cluster.splits, t->cluster.merges, t->cluster.handed_over, t->cluster.takeovers);
    printf("repartitioned %" PRIu64 ", to another strategy under the checked clients %" PRIu64
           ", closed in vain %" PRIu64 ", closed for at most %" PRIu64 " ms\n",
           t->cluster.repartitioned, t->cluster.strategies_changed, t->cluster.reopened,
           (uint64_t)(t->cluster.closed_ns_max / NS_PER_MS));
    if (t->balance.rests != 0)
        printf("balance: reached %" PRIu64 " times, after %.1f s at most; joins %" PRIu64 ", drains %" PRIu64
               "; moved %" PRIu64 " MiB, at least %" PRIu64
               " had to be; above 1.2 times by a partition at most: %" PRIu64 " times; not judged, for load: %" PRIu64
               "\n",
               t->balance.rests, (double)t->balance.took_ns_max / 1e9, t->balance.joins, t->balance.drains,
               t->balance.moved_bytes >> 20, t->balance.least_bytes >> 20, t->balance.allowed, t->balance.loaded);
    printf("without traffic: repairs %" PRIu64 ", moves %" PRIu64 ", splits %" PRIu64 ", merges %" PRIu64 "\n",
           t->idle.repairs, t->idle.moves, t->idle.splits, t->idle.merges);
    if (t->cluster.beyond_damage != 0)
        printf("beyond the budget: sectors damaged %" PRIu64 ", clusters that served all the same %" PRIu64
               ", that stopped and said so %" PRIu64 "; of these served again after a recovery %" PRIu64 "\n",
               t->cluster.beyond_damage, t->cluster.beyond_served, t->cluster.beyond_stopped,
               t->cluster.beyond_recovered);
}

/* A check that never fails proves nothing: then that is the finding. */
static int print_matrix(const struct totals *t)
{
    const struct sim_matrix m = {t->levels, &t->multis, &t->cluster.answers};
    const char *silent = sim_matrix_silent(&m);
    printf("%" PRIu64 " seeds, %" PRIu64 " failed\n", t->runs, t->failed);
    sim_matrix_print(&m, stdout);
    if (silent == NULL) return t->failed != 0;
    printf("VIOLATION: nobody failed '%s': run more seeds, or look if the check still works\n", silent);
    return 1;
}

/* A suite in which something never happened has not tested it. Returns how many kinds of fault, operation and event. */
static uint64_t never_happened(const struct run_options *o, const struct totals *t, uint64_t seeds)
{
    const struct sim_cluster_counters *c = &t->cluster;
    const struct {
        const char *what;
        uint64_t count;
        unsigned seeds;  /* … in a suite of so many */
        uint32_t faults; /* … with one of these */
    } events[] = {
        {"operation that failed", t->clients.failed, 100, ALL_FAULTS},
        {"operation with an unknown outcome", t->clients.unknown, 100, ALL_FAULTS},
        {"commit that timed out", c->commits_timed_out, 100, 1u << FAULT_FRAME_DROP},
        {"EXEC that a WATCH aborted", t->clients.aborted, 100, UINT32_MAX},
        {"election", c->elections, 100, UINT32_MAX},
        {"report of an election", c->elections_checked, 100, UINT32_MAX}, /* the text of it is what moves go by */
        {"snapshot", c->snapshots_installed, 100, UINT32_MAX},
        {"scrub", c->scrubs, 100, UINT32_MAX},
        {"takeover without a majority", c->takeovers, 1000, ALL_FAULTS},
        {"disk stall that cost leadership", c->stalls, 100, 1u << FAULT_DISK_STALL},
        {"read under a lease", c->reads_lease, 100, UINT32_MAX},
        {"read on another shard", c->reads_shared, 100, UINT32_MAX},
        {"read by an index", c->reads_index, 100, ALL_FAULTS},
        {"read by a near copy", c->reads_near, 300, UINT32_MAX},
        {"write answered before it was durable", c->weak_writes, 100, UINT32_MAX},
        {"outcome that was asked for", t->clients.outcomes, 100, ALL_FAULTS},
        {"duplicate answered", c->duplicates, 100, ALL_FAULTS},
        {"conflict of an evaluated op", c->conflicts, 100, ALL_FAULTS},
        {"torn batch", c->torn, 300, 1u << FAULT_POWER | 1u << FAULT_POWER_ALL},
        {"node that ended", c->node_failures, 100, 1u << FAULT_SYNC_ERROR | 1u << FAULT_WRITE_ERROR},
        {"damaged record", c->damaged, 300, 1u << FAULT_CORRUPTION},
        {"removal of a node", c->removals, 100, 1u << FAULT_REMOVE_NODE},
        {"removal refused", c->removals_refused, 300, 1u << FAULT_REMOVE_NODE},
        {"removed node started again", c->revived, 100, 1u << FAULT_REMOVE_NODE},
        {"catalog fetched again", c->catalogs_fetched, 300, 1u << FAULT_CORRUPT_FILE},
        {"entry claimed from another consumer", t->streams.claimed, 300, ALL_FAULTS},
        {"table that was dropped", t->tables.dropped, 300, ALL_FAULTS},
        {"change that a follower was told of", t->followers.told, 300, ALL_FAULTS},
        {"write kept out by a lock", t->locks.kept_out, 300, ALL_FAULTS},
        {"read of one replica that missed a write", t->multis.missed, 300, ALL_FAULTS},
        {"repeated id in a multi table", t->multis.ids_repeated, 300, ALL_FAULTS},
        {"conflict that was recorded", t->multis.conflicts, 300, ALL_FAULTS},
        {"resolution of siblings", t->multis.resolved, 2000, ALL_FAULTS},
        {"value of a field that lost", t->multis.fields_lost, 1000, ALL_FAULTS},
        {"multi table that got leaders, or had some", t->multis.altered, 1000, ALL_FAULTS},
        {"range read in parts", t->tables.range_parts, 300, ALL_FAULTS},
        {"tenant that was assigned", t->tables.assigned, 300, ALL_FAULTS},
        {"change of strategy under the checked clients", c->strategies_changed, 1000, ALL_FAULTS},
        {"replica that was split", c->splits, 100, 1u << FAULT_SPLIT},
        {"request handed over after a split", c->handed_over, 100, 1u << FAULT_SPLIT},
        {"drain whose moves were judged", t->balance.drains, 100, 1u << FAULT_ADD_NODE},
        {"repair without traffic", t->idle.repairs, 100, ALL_FAULTS},
        {"move without traffic", t->idle.moves, 100, ALL_FAULTS},
        {"merge without traffic", t->idle.merges, 100, ALL_FAULTS},
        {"replica that was merged", c->merges, 100, 1u << FAULT_MERGE},
    };
    uint64_t missing = 0;
    if (o->beyond && t->runs >= 100 && (c->beyond_served == 0 || c->beyond_stopped == 0 || c->beyond_recovered == 0)) {
        printf("VIOLATION: no cluster %s after damage beyond the budget in %" PRIu64 " seeds\n",
               c->beyond_stopped == 0  ? "stopped"
               : c->beyond_served == 0 ? "served"
                                       : "was recovered",
               seeds);
        missing++;
    }
    if (o->profile_given && o->profile == PROFILE_REPARTITIONS && !o->beyond && t->runs >= 10 &&
        c->strategies_changed < t->runs) {
        printf("VIOLATION: fewer changes of strategy than runs in %" PRIu64 " seeds\n", seeds);
        missing++;
    }
    if (t->runs < 100 || o->profile_given) return missing;
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        if (!(o->faults >> i & 1) || c->faults[i] != 0) continue;
        printf("VIOLATION: no %s happened in %" PRIu64 " seeds\n", sim_fault_name((enum sim_fault)i), seeds);
        missing++;
    }
    for (unsigned i = 0; i < SIM_OP_COUNT; i++) {
        if (t->clients.by_op[i] != 0) continue;
        printf("VIOLATION: no operation %s happened in %" PRIu64 " seeds\n", sim_op_name((enum sim_op)i), seeds);
        missing++;
    }
    for (size_t i = 0; i < ARRAY_COUNT(events); i++) {
        bool due = events[i].faults == UINT32_MAX
                       ? o->faults != 0
                       : (events[i].faults == ALL_FAULTS ? o->faults == ALL_FAULTS
                                                         : (events[i].faults & o->faults) != 0);
        if (!due || seeds < events[i].seeds || events[i].count != 0 || o->nodes != 0) continue;
        printf("VIOLATION: no %s happened in %" PRIu64 " seeds\n", events[i].what, seeds);
        missing++;
    }
    return missing;
}

/* ---- many seeds, in one process or in several ---- */

#define JOBS_MAX 64

/* Memory of all the processes. */
struct suite {
    uint64_t done; /* seeds; changed by all */
    bool stop;     /* one has failed, and --first was asked for */
    struct share {
        struct totals totals;
        uint64_t seed, trace; /* of the run under way, of the last one */
    } shares[JOBS_MAX];
};

/* What one process does: every jobs-th seed. */
static void run_share(struct run_options o, uint64_t seeds, unsigned jobs, unsigned job, struct suite *suite)
{
    struct share *mine = &suite->shares[job];
    struct totals *t = &mine->totals;
    uint64_t first = o.seed;
    for (uint64_t i = job; i < seeds && !__atomic_load_n(&suite->stop, __ATOMIC_RELAXED); i += jobs) {
        o.seed = mine->seed = first + i;
        if (o.matrix) o.profile = sim_matrix_cell(o.seed).profile;
        bool ok = run_seed(&o, t, &mine->trace);
        if (seeds > 1 && i % 25 == 0 && o.trace_path == NULL) t->failed += !same_again(&o, t, mine->trace);
        if (!ok && o.first) __atomic_store_n(&suite->stop, true, __ATOMIC_RELAXED);
        uint64_t done = __atomic_add_fetch(&suite->done, 1, __ATOMIC_RELAXED);
        if (seeds > 1 && (done % 20 == 0 || done == seeds))
            fprintf(stderr, "\r%" PRIu64 " of %" PRIu64 " seeds%s", done, seeds, done == seeds ? "\n" : "");
    }
}

static void add_share(struct totals *t, const struct totals *share)
{
    add_cluster(&t->cluster, &share->cluster);
    add_u64(&t->clients, &share->clients, sizeof t->clients);
    add_u64(&t->streams, &share->streams, sizeof t->streams);
    add_u64(&t->tables, &share->tables, sizeof t->tables);
    add_u64(&t->levels, &share->levels, sizeof t->levels);
    add_u64(&t->followers, &share->followers, sizeof t->followers);
    add_u64(&t->locks, &share->locks, sizeof t->locks);
    add_u64(&t->transactions, &share->transactions, sizeof t->transactions);
    add_u64(&t->queues, &share->queues, sizeof t->queues);
    add_u64(&t->multis, &share->multis, sizeof t->multis);
    add_u64(&t->idle, &share->idle, sizeof t->idle);
    uint64_t took_ns_max = MAX(t->balance.took_ns_max, share->balance.took_ns_max);
    add_u64(&t->balance, &share->balance, sizeof t->balance);
    t->balance.took_ns_max = took_ns_max;
    t->histories.objects += share->histories.objects;
    t->histories.given_up += share->histories.given_up;
    t->histories.steps_most = MAX(t->histories.steps_most, share->histories.steps_most);
    t->runs += share->runs;
    t->failed += share->failed;
    t->virtual_ns += share->virtual_ns;
    t->events += share->events;
}

/* Returns the trace hash of the run, if there was one only. */
static uint64_t run_suite(const struct run_options *o, uint64_t seeds, unsigned jobs, struct totals *out)
{
    static char said[1 << 20]; /* what one process has found comes in one piece */
    struct suite *suite = mmap(NULL, sizeof *suite, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pid_t processes[JOBS_MAX];
    double started = real_now();
    ASSERT(suite != MAP_FAILED);
    fflush(stdout);
    for (unsigned i = 0; jobs > 1 && i < jobs; i++) {
        processes[i] = fork();
        ASSERT(processes[i] >= 0);
        if (processes[i] != 0) continue;
        setvbuf(stdout, said, _IOFBF, sizeof said);
        run_share(*o, seeds, jobs, i, suite);
        fflush(stdout);
        _exit(0);
    }
    if (jobs == 1) run_share(*o, seeds, 1, 0, suite);
    for (unsigned i = 0; i < jobs; i++) {
        int status = 0;
        if (jobs > 1 && (waitpid(processes[i], &status, 0) < 0 || status != 0)) {
            printf("VIOLATION seed=%" PRIu64 ": the process that ran it has ended\n", suite->shares[i].seed);
            out->failed++;
        }
        add_share(out, &suite->shares[i].totals);
    }
    out->real_s = real_now() - started;
    uint64_t trace = suite->shares[0].trace;
    munmap(suite, sizeof *suite);
    return trace;
}

/* ---- options ---- */

/* "kill,pause" → bits; false: an unknown name. */
static bool parse_faults(const char *list, uint32_t *out)
{
    *out = 0;
    if (strcmp(list, "none") == 0) return true;
    while (*list != 0) {
        size_t n = strcspn(list, ",");
        unsigned f = 0;
        while (f < FAULT_COUNT && (strlen(sim_fault_name((enum sim_fault)f)) != n ||
                                   strncmp(sim_fault_name((enum sim_fault)f), list, n) != 0))
            f++;
        if (f == FAULT_COUNT) {
            char kinds[1000] = "";
            for (unsigned i = 0, at = 0; i < FAULT_COUNT && at < sizeof kinds; i++)
                at += (unsigned)snprintf(kinds + at, sizeof kinds - at, " %s", sim_fault_name((enum sim_fault)i));
            usage("--faults: there is no kind '%.*s'; the kinds are:%s", (int)n, list, kinds);
            return false;
        }
        *out |= 1u << f;
        list += n + (list[n] == ',');
    }
    return true;
}

static bool parse_profile(const char *name, enum sim_profile *out)
{
    if (sim_profile_find(name, out)) return true;
    char names[1000] = "";
    for (unsigned i = 0, at = 0; i < PROFILE_COUNT && at < sizeof names; i++)
        at += (unsigned)snprintf(names + at, sizeof names - at, " %s", sim_profile_name((enum sim_profile)i));
    usage("--profile: there is no '%s'; there are:%s", name, names);
    return false;
}

static bool number(const char *name, const char *text, uint64_t low, uint64_t high, uint64_t *out)
{
    uint64_t v;
    if (!bytes_to_u64(bytes_str(text), &v) || v < low || v > high) {
        usage("%s takes a number from %" PRIu64 " to %" PRIu64 ", not '%s'", name, low, high, text);
        return false;
    }
    *out = v;
    return true;
}

static bool takes_value(const char *option)
{
    static const char *const options[] = {
        "--seed",       "--seeds",      "--seconds",         "--nodes",   "--history",
        "--faults",     "--raft-trace", "--trace-partition", "--profile", "--jobs",
        "--partitions", "--scenario",   "--stores",
#ifdef CAIRN_MUTATIONS
        "--mutation",
#endif
    };
    for (size_t i = 0; i < ARRAY_COUNT(options); i++)
        if (strcmp(option, options[i]) == 0) return true;
    return false;
}

int sim_main(int argc, char **argv)
{
    struct run_options o = {.seed = 1, .seconds = 20, .faults = ALL_FAULTS, .trace_partition = 2};
    uint64_t seeds = 1, nodes = 0, jobs = 1, partitions = 0, stores = 0;
    bool detect = false, scale = false, other = false;
    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : NULL;
        bool ok = true;
        if (strcmp(argv[i], "--log") == 0) {
            o.log = other = true;
            continue;
        }
        if (strcmp(argv[i], "--matrix") == 0) {
            o.matrix = o.profile_given = other = true;
            continue;
        }
        if (strcmp(argv[i], "--fill") == 0) {
            o.fill = other = true;
            continue;
        }
        if (strcmp(argv[i], "--scale") == 0) {
            scale = true;
            continue;
        }
        if (strcmp(argv[i], "--first") == 0 || strcmp(argv[i], "--detect") == 0) {
            o.first = o.first || argv[i][2] == 'f';
            detect = detect || argv[i][2] == 'd';
            other = other || argv[i][2] == 'f';
            continue;
        }
        if (!takes_value(argv[i])) return usage("sim: there is no option '%s': 'cairn help sim' lists them", argv[i]);
        if (value == NULL) return usage("%s needs a value: 'cairn help sim' says which", argv[i]);
        if (strcmp(argv[i], "--seed") == 0) ok = number("--seed", value, 0, UINT64_MAX, &o.seed);
        else if (strcmp(argv[i], "--seeds") == 0) ok = number("--seeds", value, 1, 1000000000, &seeds);
        else if (strcmp(argv[i], "--seconds") == 0) ok = number("--seconds", value, 1, 100000, &o.seconds);
        else if (strcmp(argv[i], "--jobs") == 0) ok = number("--jobs", value, 1, JOBS_MAX, &jobs);
        else if (strcmp(argv[i], "--nodes") == 0) ok = number("--nodes", value, 1, SCALE_NODES_MAX, &nodes);
        else if (strcmp(argv[i], "--stores") == 0) ok = number("--stores", value, 2, 8, &stores);
        else if (strcmp(argv[i], "--partitions") == 0)
            ok = number("--partitions", value, 1, SCALE_PARTITIONS_MAX, &partitions);
        else if (strcmp(argv[i], "--history") == 0) o.history_path = value;
        else if (strcmp(argv[i], "--faults") == 0) ok = parse_faults(value, &o.faults);
        else if (strcmp(argv[i], "--raft-trace") == 0) o.trace_path = value;
        else if (strcmp(argv[i], "--trace-partition") == 0)
            ok = number("--trace-partition", value, 1, UINT64_MAX, &o.trace_partition);
        else if (strcmp(argv[i], "--profile") == 0) ok = o.profile_given = parse_profile(value, &o.profile);
        else if (strcmp(argv[i], "--scenario") == 0) o.scenario = value;
        else mutation_set(value);
        if (!ok) return 2;
        other = other || (strncmp(argv[i], "--seed", 6) != 0 && strcmp(argv[i], "--mutation") != 0 &&
                          strcmp(argv[i], "--nodes") != 0 && strcmp(argv[i], "--partitions") != 0);
        i++;
    }
    o.beyond = o.profile_given && o.profile == PROFILE_LOSSES;
    if (o.scenario != NULL && scenario_named(o.scenario) == NULL)
        return usage("--scenario: there is no scenario '%s'; there are: " SCENARIO_NAMES, o.scenario);
    if (o.scenario != NULL && (nodes != 0 || stores != 0 || o.faults != ALL_FAULTS || o.profile_given || o.fill ||
                               o.history_path != NULL || o.trace_path != NULL))
        return usage("--scenario goes with --seed, --seeds, --seconds, --first, --jobs and --log alone");
    if (scale) {
        if (other || detect || seeds > 1) return usage("--scale goes with --seed, --nodes and --partitions alone");
        return sim_scale(o.seed, nodes != 0 ? (unsigned)nodes : SCALE_NODES,
                         partitions != 0 ? (unsigned)partitions : SCALE_PARTITIONS)
                   ? 0
                   : 1;
    }
    if (nodes > 9) return usage("--nodes takes a number from 1 to 9, and up to %u with --scale", SCALE_NODES_MAX);
    if (partitions != 0) return usage("--partitions goes with --scale");
    if (detect) {
        if (other || nodes != 0 || seeds > DETECT_SEEDS_MAX)
            return usage("--detect goes with --seed and --seeds alone, and takes at most %d seeds", DETECT_SEEDS_MAX);
        return detect_main(o.seed, (unsigned)seeds);
    }
    if (stores != 0 && o.trace_path != NULL)
        return usage("--stores changes the members that --raft-trace follows: omit one");
    o.nodes = (unsigned)nodes;
    o.stores = (unsigned)stores;
    struct totals t = {0};
    uint64_t trace = run_suite(&o, seeds, (unsigned)MIN(jobs, seeds), &t);
    if (o.matrix && seeds > 1) return print_matrix(&t); /* one seed: a replay */
    if (o.scenario != NULL) {
        printf("runs %" PRIu64 ", failed %" PRIu64 "\n", t.runs, t.failed);
    } else {
        print_totals(&t);
        if (o.stores != 0) printf("moves between stores: %" PRIu64 "\n", t.cluster.store_moves);
        t.failed += never_happened(&o, &t, seeds);
    }
    if (seeds == 1) printf("trace-hash: %016" PRIx64 "\n", trace);
    return t.failed != 0 ? 1 : 0;
}
