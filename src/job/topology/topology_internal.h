/* topology_internal.h - a topology that runs on this node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: false, with the error in topology->err. It ends the epoch, whose records are then read again. */
#ifndef CAIRN_JOB_TOPOLOGY_TOPOLOGY_INTERNAL_H
#define CAIRN_JOB_TOPOLOGY_TOPOLOGY_INTERNAL_H

#include "base/cluster_version.h"
#include "job/standing/standing.h"
#include "job/topology/stored.h"
#include "sql/continuous/state/checkpoint.h"
#include "sql/continuous/state/record.h"
#include "topic/topic.h"

#define READING_NS (250 * NS_PER_MS) /* for so long an epoch goes on reading one stream or topic */

enum { BATCH_RECORDS = 1024, BATCH_BYTES = 4 << 20, ROUND_CHANNEL = 0 };

struct program_stage;
struct topic_writer;

/* A node that only runs some of its programs has no run, session, state or epoch. */
struct topology {
    struct standing_run *run;
    struct sql_session *session;
    struct sql_error *err;
    struct arena arena;
    struct topology_spec spec;
    struct bytes description, files;
    struct bytes stored;    /* the row that the description came from */
    const uint16_t *spaces; /* see struct stored_topology */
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
    bool has_moved;                       /* in a topic, perhaps only past markers and aborted records */
    uint64_t unread[TOPOLOGY_STAGES_MAX]; /* offsets that a reader of a topic has left */
    struct topic_writer *writers[TOPOLOGY_STAGES_MAX];
};

/* What a source has read, and not passed on yet. */
struct source_batch {
    struct topology *topology;
    size_t stage;
    struct arena arena;
    struct sql_context context;
    struct records records;
    const struct relation *table;
    struct record_writer writer;
};

/* ---- topology.c ---- */

bool topology_prepare_statements(struct sql_session *session, const struct topology_spec *spec, struct sql_error *err);
/* Appends a record that can't be processed to the dead letters. */
bool topology_give_up(struct topology *topology, size_t stage, struct bytes record, const char *why,
                      const char *error_output);
bool topology_blame(const struct stage_spec *stage, struct sql_error *err); /* names it in the error; returns false */

bool topology_send_batch(struct source_batch *batch); /* through all later stages; resets its arena */

/* So many records have left a stream or a topic unread. Fails, or only counts them, as the description says. */
bool topology_note_missed(struct source_batch *batch, uint64_t count);

/* ---- cancelled.c ---- */

enum status topology_retire(struct job_store *s, uint64_t id, bool has_finished); /* standing_work.retire */

/* ---- topic_stages.c ---- */

/* Where a new reader begins. */
struct first_offsets {
    struct topic topic;
    struct bytes offsets;
};

bool topic_stage_find_start(struct sql_txn *txn, const struct stage_spec *stage, struct arena *arena,
                            struct first_offsets *out, struct sql_error *err);
enum status topic_stage_store_start(struct job_store *s, uint64_t job, uint16_t space,
                                    const struct first_offsets *first);
/* Moves a reader's offsets to a row that no hold names, so that compaction no longer waits for it. */
enum status topic_stage_end_hold(struct job_store *s, uint64_t job, uint16_t space);
/* For a space that was copied from another job: the reverse, with a new hold. */
enum status topic_stage_renew_hold(struct job_store *s, uint64_t job, uint16_t space, const struct topic *topic);
bool topic_stage_read(struct source_batch *batch);

/* Checks that the stage can write to its topic, and creates that if it is missing. */
bool topic_stage_prepare(struct sql_txn *txn, const struct stage_spec *stage, struct sql_error *err);
/* The records are appended in the epoch's transaction, at the latest by topic_stages_flush. */
bool topic_stage_write(struct topology *topology, size_t stage, struct records input);
bool topic_stages_flush(struct topology *topology);
void topic_stages_end(struct topology *topology); /* after each epoch */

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
