/* multis.h - simulated clients of a multi table, whose replicas all take writes, and whether anything that they wrote is lost.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   beside the clients of client.h some processes write to a table with `replication multi`, through any node: members of sets,
 *            counters, plain values, and keys that they delete again.
 * Checked:   with quorums for reads and writes, a read has every member whose write was acknowledged before it began, and a deleted key
 *            stays deleted, also for KEYS. In the end each replica, read alone, has the same; all members are there; counters have what was
 *            acknowledged, and at most what was asked for. And each plain value that was written is there, or in the conflict
 *            record, or was answered to whoever replaced it; but for as many as there were writes without an answer.
 *            Under the policy siblings a writer that is told of a conflict resolves it. Fields, removals and flags: multi_types.h.
 *            The table may become one with leaders meanwhile, or be one at first: nothing of that is lost either. (But conflicts end there,
 *            so plain values are not judged then.)
 *            Reads of one replica alone, which promise none of that, are counted when they miss something.
 * Ownership: as locks.h. */
#ifndef CAIRN_SIM_MULTIS_H
#define CAIRN_SIM_MULTIS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/bytes.h"
#include "sim/workload/levels.h"
#include "sim/world/world.h"

struct sim_multis;

struct sim_multis_options {
    const char (*addresses)[32]; /* of the nodes; may grow */
    const unsigned *address_count;
    uint64_t timeout_ns; /* of a client, for an answer; more than a node takes to give up */
    FILE *history;       /* a JSON object a line for each command; NULL: none */
    bool alters;         /* its replication changes once */
};

struct sim_multis *sim_multis_new(struct world *w, const struct sim_multis_options *options);
void sim_multis_free(struct sim_multis *all); /* NULL is fine */
/* From now on nobody writes; an auditor reads all keys through each node, again and again until all have the same. */
void sim_multis_finish(struct sim_multis *all);
bool sim_multis_finished(const struct sim_multis *all);
const char *sim_multis_finding(const struct sim_multis *all); /* what does not fit; NULL: nothing */
/* Does this error say that nothing was done, for a reason that faults or the table's layout explain? */
bool sim_multis_refused(struct bytes error);

struct sim_multis_counters {
    uint64_t written, open, read, missed /* by reads of one replica */, deleted, conflicts, audits, altered,
        turned_away /* as it had just been */;
    uint64_t ids_settled, ids_repeated, ids_in_doubt; /* multi_ids.h; in doubt: not even CLOSE settled it in the end */
    uint64_t resolved;
    uint64_t typed, fields_lost; /* multi_types.h: acknowledged writes; values of fields that CONFLICTS listed */
    /* Acknowledged plain values, by the level of their writes. */
    struct sim_accounting {
        uint64_t checked, lost;
        uint64_t lost_without_record; /* if the last writer just won */
    } values[SIM_QUORUMS];
};
const struct sim_multis_counters *sim_multis_counters(const struct sim_multis *all);

#endif
