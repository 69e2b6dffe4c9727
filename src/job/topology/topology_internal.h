/* topology_internal.h - a topology that runs on this node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: false, with the error in topology->err. It ends the epoch, whose records are then read again. */
#ifndef CAIRN_JOB_TOPOLOGY_TOPOLOGY_INTERNAL_H
#define CAIRN_JOB_TOPOLOGY_TOPOLOGY_INTERNAL_H

#include "job/standing/standing.h"
#include "job/topology/spec.h"
#include "sql/continuous/checkpoint.h"

enum { BATCH_RECORDS = 1024, SPACE_DESCRIPTION = SPACE_CHECKPOINT + 0x100, ROUND_CHANNEL = 0 };

struct program_stage;

/* A node that only runs some of its programs has no run, session, state or epoch. */
struct topology {
    struct standing_run *run;
    struct sql_session *session;
    struct sql_error *err;
    struct arena arena;
    struct topology_spec spec;
    struct bytes description, files;
    struct job_key prefix;
    struct state state;

    struct env *env;
    const char *dir;
    atomic_bool *stop;
    struct team *team; /* NULL: all programs run on this node */
    uint64_t place_again_ns;
    uint64_t access_epoch;     /* of the users and grants that the last epoch began with */
    struct env_worker *worker; /* NULL until a program runs */
    struct program_stage *programs[TOPOLOGY_STAGES_MAX];

    /* Of the epoch. For each stage the checkpoint has a position, and after all those its records and dead letters. */
    struct checkpoint checkpoint;
    bool has_backlog;
};

/* ---- topology.c ---- */

bool topology_prepare_statements(struct sql_session *session, const struct topology_spec *spec, struct sql_error *err);
/* Appends a record that can't be processed to the dead letters. */
bool topology_give_up(struct topology *topology, size_t stage, struct bytes record, const char *why,
                      const char *error_output);
bool topology_blame(const struct stage_spec *stage, struct sql_error *err); /* names it in the error; returns false */

/* ---- placement.c ---- */

/* Between epochs: restarts the programs on other nodes, if one has been lost or more can take part. */
bool topology_place_programs(struct topology *topology);
bool topology_needs_placing(const struct topology *topology); /* whether that would do anything; does not block */
size_t topology_places(const struct topology *topology);
void topology_end_programs(struct topology *topology);

/* ---- program_stage.c ---- */

/* Returns when each record has been answered or given up. The answers are added to `out`, in the arena. */
bool program_stage_run(struct topology *topology, size_t index, struct records input, struct arena *arena,
                       struct records *out);
bool program_stage_serve(struct topology *topology,
                         struct bytes request); /* runs a round for the leader, and answers */
void program_stage_end(struct topology *topology, size_t index);

#endif
