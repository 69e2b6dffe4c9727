/* versions.h - simulated clients that write, lock, retag and delete versions of objects while lifecycle rules remove others.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each client has its own keys in one bucket with object lock. Rules expire the versions that have a certain tag,
 *            lone delete markers and abandoned uploads.
 * Checked:   a version stays, with its bytes, unless its deletion was asked for, or it has the tag and no legal hold. A deleted
 *            one never returns. Versions are listed in the order of their acknowledgements. What is due goes in the end.
 * Ownership: its memory is the harness's. */
#ifndef CAIRN_SIM_WORKLOAD_VERSIONS_H
#define CAIRN_SIM_WORKLOAD_VERSIONS_H

#include "blob/service.h"
#include "sim/world/world.h"

struct sim_versions;

enum sim_versions_phase {
    VERSIONS_REST,  /* ends when no request is under way */
    VERSIONS_WORK,  /* random requests; never ends */
    VERSIONS_AUDIT, /* ends when nothing is due any more, and every version has been read */
    VERSIONS_CLEAR, /* deletes all versions, and ends when the rules have removed the delete markers */
};

/* `addresses` and their count may change while it runs. `limits` are the nodes'. */
struct sim_versions *sim_versions_new(struct world *w, const char (*addresses)[32], const unsigned *address_count,
                                      const struct blob_limits *limits);
void sim_versions_free(struct sim_versions *versions);
void sim_versions_begin(struct sim_versions *versions, enum sim_versions_phase phase);
bool sim_versions_ended(const struct sim_versions *versions);
const char *sim_versions_finding(const struct sim_versions *versions); /* NULL: none */

/* After an audit or a clearing: how many chunks the versions have. */
uint64_t sim_versions_chunks(const struct sim_versions *versions);

struct sim_versions_counters {
    uint64_t written, deleted, expired, rescued, refused, abandoned, failed;
};
const struct sim_versions_counters *sim_versions_counters(const struct sim_versions *versions);

#endif
