/* placement.c - runs the instances of a topology's programs on all nodes that run programs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The node that holds the topology leads a team, and instance i of each stage runs at member i modulo its size. The order is the
 * topology's description (lp) and its files. Then the leader asks each member for one round of a stage at a time, and waits for
 * its answer: program_stage.c has their formats. */
#include "job/topology/topology.h"
#include "job/topology/topology_internal.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/team.h"

#define LOOK_AGAIN_NS (5 * NS_PER_S) /* for nodes that have joined or come back */

size_t topology_places(const struct topology *topology)
{
    return topology->team != NULL ? team_size(topology->team) : 1;
}

static size_t most_instances(const struct topology_spec *spec)
{
    size_t most = 0;
    for (size_t i = 0; i < spec->stage_count; i++)
        if (spec->stages[i].role == RUNS_PROGRAM) most = MAX(most, spec->stages[i].parallelism);
    return most;
}

void topology_end_programs(struct topology *topology)
{
    for (size_t i = 0; i < topology->spec.stage_count; i++) program_stage_end(topology, i);
    if (topology->team != NULL && team_rank(topology->team) == 0) team_end(topology->team);
    if (topology->worker != NULL) env_worker_free(topology->worker);
    topology->team = NULL;
    topology->worker = NULL;
}

bool topology_needs_placing(const struct topology *topology)
{
    struct sql_txn *txn = sql_session_txn(topology->session);
    size_t wanted = MIN(most_instances(&topology->spec), sql_txn_node_count(txn));
    return (topology->team != NULL && team_has_lost_member(topology->team)) ||
           (topology_places(topology) < wanted && sql_txn_clock_ns(txn) >= topology->place_again_ns);
}

/* A member starts programs only when it is asked for a round, so a team that is no better costs little. */
bool topology_place_programs(struct topology *topology)
{
    struct sql_txn *txn = sql_session_txn(topology->session);
    if (topology->team != NULL && team_has_lost_member(topology->team)) {
        topology_end_programs(topology);
        topology->place_again_ns = 0;
    }
    if (!topology_needs_placing(topology) || !team_is_possible(txn)) return true;
    struct buf order = {0};
    struct team *team;
    buf_put_lp(&order, topology->description);
    buf_put_bytes(&order, topology->files);
    bool ok = team_start(txn, TEAM_PROGRAMS, buf_view(&order), &team, topology->err);
    buf_deinit(&order);
    topology->place_again_ns = sql_txn_clock_ns(txn) + LOOK_AGAIN_NS;
    if (team == NULL || team_size(team) <= topology_places(topology)) {
        team_end(team);
        return ok;
    }
    topology_end_programs(topology);
    topology->team = team;
    return true;
}

/* ---- a member ---- */

static void stop_programs(void *stop) { atomic_store((atomic_bool *)stop, true); }

static bool serve_rounds(void *dir, struct team *team, struct bytes order, struct sql_error *err)
{
    atomic_bool stop = false;
    struct topology topology = {.err = err, .env = team_env(team), .dir = dir, .stop = &stop, .team = team};
    struct reader in = reader_of(order);
    struct bytes request;
    bool ok = topology_parse(reader_lp(&in), &topology.arena, &topology.spec, err);
    topology.files = reader_bytes(&in, reader_left(&in));
    team_on_end(team, stop_programs, &stop);
    while (ok) ok = team_receive(team, ROUND_CHANNEL, 0, &request, err) && program_stage_serve(&topology, request);
    team_on_end(team, NULL, NULL);
    topology_end_programs(&topology);
    arena_deinit(&topology.arena);
    return false;
}

void topology_offer_programs(struct sql_engine *engine, const char *dir)
{
    team_offer(engine->service, TEAM_PROGRAMS, serve_rounds, (void *)dir);
}
