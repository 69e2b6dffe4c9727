/* planner.h - runs plan_next on a worker, on a snapshot of its input.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a plan looks at every partition. On the event loop a plan of very many would outlast the stores' leases; leaders
 *             would change, which calls for the next plan, and so on for ever.
 * Ownership:  the input may change as soon as planner_submit has returned; struct leads itself must stay until `done`.
 * Threading:  called on the loop, where `done` runs exactly once: with no changes if the worker was freed first. */
#ifndef CAIRN_CLUSTER_PLANNER_H
#define CAIRN_CLUSTER_PLANNER_H

#include "cluster/control/leads.h"
#include "env/env.h"

/* `on` is the catalog that the plan was made on. Both are borrowed for the call. */
typedef void (*planner_done_fn)(void *ctx, const struct catalog *on, const struct plan_change *changes, size_t count);

/* One at a time. `catalog` and `reports` are those of `in`, of which all fields must be set; `done` gets in->ctx. */
void planner_submit(struct env_worker *worker, struct env_loop *loop, const struct plan_input *in,
                    struct catalog *catalog, struct leads *reports, planner_done_fn done);

#endif
