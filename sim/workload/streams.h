/* streams.h - simulated producers, readers and groups of consumers of streams, and whether what they were told fits together.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   beside the clients of client.h, some processes work on a few streams: producers add numbered entries, readers follow
 *            with XREAD BLOCK, consumers take entries of one group with XREADGROUP BLOCK, acknowledge them, read again what they
 *            may have missed the answer of, and at times claim what others left.
 * Checked:   each entry whose XADD was answered is there in the end, once, under that id; none that was refused; ids rise in the
 *            order in which XADDs followed one another. A reader saw all entries, in order. The group gave each entry to a
 *            consumer at least once, as new at most once, to one owner at a time, and never after it was acknowledged.
 * Tables:    half of the seeds do it in a round-robin table. There the order of ids is the merged one, which is not that of XADDs at
 *            different nodes; and no place has much more than its share.
 * Salted:    a counter to which two clients add has at least what was answered and at most what was begun, and never falls.
 * Sets:      a salted and a plain one, each of one client, have the members that they should have (set_owner.h).
 * Salting:   with `salts`, the stream, the counter and the plain set are keys of the default table, which an operator salts and unsalts
 *            over and over. The checks are the same, but that unsalting a stream may have its group give entries again.
 * Dealing:   with `deals`, an operator repartitions the stream's table over and over, to round-robin and from it. The checks are those of
 *            salting, and a plain XADD is never told to try again.
 * Ownership: the caller owns the struct; its memory is the harness's. */
#ifndef CAIRN_SIM_STREAMS_H
#define CAIRN_SIM_STREAMS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "sim/world/world.h"

struct sim_cluster;
struct sim_streams;

struct sim_streams_options {
    struct sim_cluster *cluster;
    const char (*addresses)[32]; /* of the nodes; may grow */
    const unsigned *address_count;
    uint64_t timeout_ns; /* of a client, for an answer; more than a node takes to give up */
    bool salts, deals;
    FILE *history; /* a line for each command (history_line.h); NULL: none */
};

struct sim_streams *sim_streams_new(struct world *w, const struct sim_streams_options *options);
void sim_streams_free(struct sim_streams *all); /* NULL is fine */
/* From now on nobody adds or consumes; when all that was under way is over, what is there is read once more. */
void sim_streams_finish(struct sim_streams *all);
bool sim_streams_finished(const struct sim_streams *all);
/* What does not fit; NULL: nothing. After the end; before it, what was found so far. */
const char *sim_streams_finding(struct sim_streams *all);

struct sim_streams_counters {
    uint64_t added, read, delivered, delivered_again, claimed, acknowledged, counted, salted, unsalted, repartitions,
        told_again /* TRYAGAIN */, waited; /* waited: BLOCK that ended with nil */
};
const struct sim_streams_counters *sim_streams_counters(const struct sim_streams *all);

#endif
