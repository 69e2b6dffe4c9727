/* scenario.h - runs that bring their own cluster, clients and checks. Both `cairn sim --scenario` and unit tests start them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a scenario keeps its state in static memory, so one runs at a time. */
#ifndef CAIRN_SIM_SCENARIO_SCENARIO_H
#define CAIRN_SIM_SCENARIO_SCENARIO_H

#include "data/data.h"
#include "sim/cluster.h"

struct scenario_result {
    char finding[300]; /* empty: all checks have passed */
    uint64_t checked;  /* how many things the checks have compared; a run with few proves little */
};

/* Runs in a new world, with random faults for so many virtual seconds if it has any. It prints a line about what it did. */
typedef struct scenario_result scenario_fn(struct world *world, uint64_t seconds);

#define SCENARIO_NAMES "branches branch-kills branch-clones caches project-branches one-commit"
scenario_fn *scenario_named(const char *name); /* NULL: there is none */
struct scenario_result scenario_run(scenario_fn *scenario, uint64_t seed, uint64_t seconds);

/* ---- for scenarios ---- */

/* For a call that only a broken scenario lets fail. It needs `err`. */
#define MUST(call) scenario_must(call, #call, err)
void scenario_must(enum status st, const char *call, const struct error *err);
/* Calls `act` in a fiber of the first node that runs, with the node's rights, and runs the world until it has returned. */
void scenario_act(struct sim_cluster *cluster, void (*act)(struct data_session *s, struct error *err));
/* Frees the cluster. If that has a finding of its own, it is the likelier cause, and replaces the scenario's. */
struct scenario_result scenario_end(struct sim_cluster *cluster, const char *finding, uint64_t checked);

#endif
