/* scenario.c - see scenario.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/scenario.h"

#include "data/data_node.h"
#include "sim/cluster_internal.h"
#include "sim/scenario/branches.h"
#include "sim/scenario/caches.h"
#include "sim/scenario/one_commit.h"
#include "sim/scenario/project_branches.h"

#define ACT_NS_MAX (120 * NS_PER_S)

scenario_fn *scenario_named(const char *name)
{
    static const struct {
        const char *name;
        scenario_fn *run;
    } scenarios[] = {{"branches", branches_under_faults},
                     {"branch-kills", branches_with_dead_coordinators},
                     {"branch-clones", branches_with_failed_clones},
                     {"caches", caches_under_faults},
                     {"project-branches", project_branches_under_faults},
                     {"one-commit", one_commit_under_faults}};
    for (size_t i = 0; i < ARRAY_COUNT(scenarios); i++)
        if (strcmp(name, scenarios[i].name) == 0) return scenarios[i].run;
    return NULL;
}

struct scenario_result scenario_run(scenario_fn *scenario, uint64_t seed, uint64_t seconds)
{
    struct world *world = world_new(seed);
    struct scenario_result result = scenario(world, seconds);
    world_free(world);
    return result;
}

void scenario_must(enum status st, const char *call, const struct error *err)
{
    if (st != ST_OK) fprintf(stderr, "%s gave %s: %s\n", call, status_name(st), err->text);
    ASSERT(st == ST_OK);
}

struct action {
    struct data *data;
    void (*act)(struct data_session *s, struct error *err);
    bool done;
};

static void act_in_fiber(void *ctx)
{
    struct action *action = ctx;
    struct error err = {0};
    struct data_session *s = data_session_open(action->data, PRINCIPAL_NODE);
    action->act(s, &err);
    data_session_close(s);
    action->done = true;
}

static void start_fiber(void *action) { data_spawn(((struct action *)action)->data, act_in_fiber, action); }

void scenario_act(struct sim_cluster *cluster, void (*act)(struct data_session *s, struct error *err))
{
    const struct sim_server *server = cluster->servers;
    while (server->gone || server->node == NULL) server++;
    struct action action = {server->node->shards[0].data, act};
    world_call(world_loop(server->machine, 0), start_fiber, &action);
    world_run_while_not(cluster->world, &action.done, ACT_NS_MAX);
    ASSERT(action.done);
}

struct scenario_result scenario_end(struct sim_cluster *cluster, const char *finding, uint64_t checked)
{
    struct scenario_result result = {.checked = checked};
    const char *cause = sim_cluster_finding(cluster);
    snprintf(result.finding, sizeof result.finding, "%s", cause != NULL ? cause : finding);
    fflush(stdout);
    sim_cluster_free(cluster);
    return result;
}
