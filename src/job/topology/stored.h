/* stored.h - the row that holds a topology's description.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each epoch locks this row, and compares it with the one that it has loaded. So a change of it fences all earlier holders.
 * Ownership:  what is decoded lies in the arena.
 * Threading:  pure. */
#ifndef CAIRN_JOB_TOPOLOGY_STORED_H
#define CAIRN_JOB_TOPOLOGY_STORED_H

#include "job/store.h"
#include "job/topology/spec.h"

enum { SPACE_DESCRIPTION = SPACE_CHECKPOINT + 0x100 };

struct stored_topology {
    struct bytes description; /* JSON */
    struct topology_spec spec;
    uint64_t revision; /* rises with each change */
    bool is_paused;
    /* For each source, the space of the state that says what it has read. No space is used twice. */
    uint16_t spaces[TOPOLOGY_STAGES_MAX];
    uint16_t next_space;
};

bool stored_topology_parse(struct bytes description, struct arena *arena, struct stored_topology *out,
                           struct sql_error *err); /* a new one */
bool stored_topology_decode(struct bytes row, struct arena *arena, struct stored_topology *out, struct sql_error *err);
void stored_topology_encode(const struct stored_topology *stored, struct buf *out);

struct job_key topology_key(uint64_t job, uint16_t space);

#endif
