/* spec.h - a topology as its user describes it. docs/reference/jobs.md has the format.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  the result lies in the arena.
 * Threading:  pure.
 * Invariants: a stage's inputs come before it, so the graph has no cycle. */
#ifndef CAIRN_JOB_TOPOLOGY_SPEC_H
#define CAIRN_JOB_TOPOLOGY_SPEC_H

#include "sql/continuous/readers/stream.h"
#include "sql/session/job_session.h"

enum { TOPOLOGY_BYTES_MAX = 1 << 20, TOPOLOGY_STAGES_MAX = 48, TOPOLOGY_PARALLELISM_MAX = 64 };

enum stage_role { READS_STREAM, READS_TABLE, READS_TOPIC, RUNS_SQL, RUNS_PROGRAM, WRITES_STREAM, WRITES_TOPIC };
enum grouping { GROUP_SHUFFLE, GROUP_FIELDS, GROUP_BROADCAST };

/* Where a new reader of a topic begins. */
struct topic_start {
    enum { START_EARLIEST, START_LATEST, START_AT_OFFSET, START_AT_TIME } kind;
    int64_t number; /* the Unix time in ms, or the offset in each partition */
    struct partition_offset {
        uint64_t partition;
        int64_t offset;
    } * offsets; /* with START_EARLIEST: the partitions that begin elsewhere */
    size_t offset_count;
};

struct stage_spec {
    const char *name;
    enum stage_role role;
    uint64_t inputs; /* a bit for each stage, by its position */

    struct stream_name stream;
    struct position after; /* READS_STREAM: the id after which it begins */
    const char *table;

    const char *topic;
    struct topic_start start;
    bool takes_text;         /* READS_TOPIC: a record's value is not parsed */
    const char *key_member;  /* WRITES_TOPIC; NULL: the records have no key */
    struct bytes start_json; /* of a source: the member that says where it begins; empty if it has none */

    const char *sql;
    struct record_column *columns;
    size_t column_count;

    const char *program;
    uint64_t parallelism, attempts, timeout_ms, memory_bytes;
    enum grouping grouping;
    struct bytes *fields;
    size_t field_count;
};

struct topology_spec {
    const char *name, *database;
    struct stream_name dead_letters;
    struct stage_spec *stages;
    size_t stage_count;
    bool has_programs;
    bool accepts_loss;      /* it goes on when records have left a source unread */
    bool has_on_lost_input; /* which needs FEATURE_KEPT_POSITIONS */
};

/* The name of the stream, table or topic that it reads or writes, in the arena; NULL if there is none. */
const char *stage_object_name(const struct stage_spec *stage, struct arena *arena);

bool topology_parse(struct bytes text, struct arena *arena, struct topology_spec *out, struct sql_error *err);

#endif
