/* queues.h - simulated workers that share a job queue, and whether every job arrives once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   workers push jobs to a list, move them to a sorted set in another slot with a script, and take them from both with plain
 *            and blocking pops. A job is longer than the reply that a partition keeps of other commands. Some scripts are stopped for
 *            their memory after they have written.
 * Checked:   no job is taken twice, nor one that was refused or written by a stopped script; a worker takes the jobs of one producer
 *            from the list in their order; in the end no more jobs are missing than pops had an unknown outcome, and the script's
 *            counter agrees with its replies.
 * Ownership: the caller owns the struct; its memory is the harness's. */
#ifndef CAIRN_SIM_QUEUES_H
#define CAIRN_SIM_QUEUES_H

#include "sim/world/world.h"

struct sim_queues;

struct sim_queues_options {
    const char (*addresses)[32]; /* of the nodes; may grow */
    const unsigned *address_count;
    uint64_t timeout_ns; /* of a client, for an answer; more than a node takes to give up */
};

struct sim_queues *sim_queues_new(struct world *w, const struct sim_queues_options *options);
void sim_queues_free(struct sim_queues *all); /* NULL is fine */
/* Stops the workers and takes what is left, running the world for at most limit_ns. Returns what does not fit, or NULL. */
const char *sim_queues_end(struct sim_queues *all, uint64_t limit_ns);

struct sim_queues_counters {
    uint64_t pushed, moved, taken, stopped, unsure;
};
const struct sim_queues_counters *sim_queues_counters(const struct sim_queues *all);

#endif
