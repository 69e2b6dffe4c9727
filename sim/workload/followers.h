/* followers.h - simulated clients that follow what changes in a table, and whether they were told all of it, once and in order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   writers set and delete keys of a table, some of which expire. Followers ask for its changes (CHANGES … BLOCK), of all keys,
 *            of those that begin in some way, or of one, each from a common time on, at any node, and go on from where they were told.
 * Checked:   in the end an auditor reads the same once more from the beginning, and each key's changes alone, which come from another
 *            place (the key's history). A follower was told exactly what the auditor is; the keys' changes are those of the table; and
 *            each SET that was answered is one of them, each change one that somebody asked for.
 * Ownership: as streams.h. */
#ifndef CAIRN_SIM_FOLLOWERS_H
#define CAIRN_SIM_FOLLOWERS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "sim/world/world.h"

struct sim_followers;

struct sim_followers_options {
    const char (*addresses)[32]; /* of the nodes; may grow */
    const unsigned *address_count;
    uint64_t timeout_ns; /* of a client, for an answer; more than a node takes to give up */
    FILE *history;       /* a line for each command (history_line.h); NULL: none */
};

struct sim_followers *sim_followers_new(struct world *w, const struct sim_followers_options *options);
void sim_followers_free(struct sim_followers *all); /* NULL is fine */
/* From now on nobody writes; the auditor reads, and the followers come to the end. */
void sim_followers_finish(struct sim_followers *all);
bool sim_followers_finished(const struct sim_followers *all);
const char *
sim_followers_finding(struct sim_followers *all); /* NULL: none. After the end; before it, what was found so far */

struct sim_followers_counters {
    uint64_t written, told, asked, waited; /* waited: answers without a change */
};
const struct sim_followers_counters *sim_followers_counters(const struct sim_followers *all);

#endif
