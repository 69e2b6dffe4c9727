/* submit_internal.h - a description that has been checked, and is about to be stored.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_JOB_TOPOLOGY_SUBMIT_INTERNAL_H
#define CAIRN_JOB_TOPOLOGY_SUBMIT_INTERNAL_H

#include "job/topology/topology.h"
#include "job/topology/topology_internal.h"

struct new_topology {
    const struct topology_submission *submission; /* the caller sets it, and zeroes the rest */
    struct arena arena;                           /* the caller deinits it */
    struct stored_topology stored;
    const char *input;           /* the names of its sources */
    struct first_offsets *first; /* for each stage */
};

/* Whether all that the topology names is there now. */
enum status new_topology_check(struct job_store *s, struct new_topology *new);
void new_topology_warn(const struct new_topology *new, const char *text);

enum status stored_topology_put(struct job_store *s, uint64_t id, const struct stored_topology *stored);

/* ---- in the transaction that stores a new job ---- */

/* Finds and locks the cancelled topology that it continues; *out_id is 0 if there is none. ST_EXISTS if it would repeat another's work. */
enum status topology_find_predecessor(struct job_store *s, struct new_topology *new, uint64_t *out_id,
                                      struct stored_topology *out);
/* Gives the new job the positions of the sources that both have, as a replacement would. */
enum status topology_continue(struct job_store *s, uint64_t old_id, const struct stored_topology *old, uint64_t id,
                              struct new_topology *new);
/* Ends the use of a cancelled topology's position. Call standing_delete_state after the commit. */
enum status topology_release(struct job_store *s, uint64_t id);

#endif
