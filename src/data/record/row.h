/* row.h - the rows of the record: what happened, to whom, when, and how much of it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   all parts of the record have one form of row. Rows with equal keys can be added up, so one piece of code merges
 *            intervals, nodes and answers.
 * Ownership: a row borrows its texts and figures.
 * Threading: pure. */
#ifndef CAIRN_DATA_RECORD_ROW_H
#define CAIRN_DATA_RECORD_ROW_H

#include "base/bytes.h"
#include "base/latency.h"
#include "base/run_times.h"

/* These numbers are stored. The comments name the fields of the key that each part uses beside `project`. */
enum record_part {
    RECORD_STATEMENT, /* protocol, database, database_oid, user, query_id, plan_id */
    RECORD_FAILURE,   /* the same without a plan; code; name: the reason */
    RECORD_WAIT,   /* those of a request; name: what for; with a lock process_id, blocker, object, key_hash, prefix */
    RECORD_HOLDER, /* those of a request, process_id, transaction; name: its session's state */
    RECORD_EVENT,  /* user, database, object, text; name: its kind; for a failed job `code` */
    RECORD_LOAD,   /* object: a table; partition; for one key also key_hash and prefix */
    RECORD_NODE,   /* none */
    /* Notes say what an id stands for. They have no figures, and their `text` is no part of the key. */
    RECORD_TEXT,       /* query_id */
    RECORD_READS,      /* query_id, plan_id: how the plan reads its tables */
    RECORD_PLAN,       /* likewise: as EXPLAIN (FORMAT JSON) gives it */
    RECORD_TIMED_PLAN, /* likewise: with ANALYZE */
    RECORD_PARTS
};
#define RECORD_PART(part) (1u << (part))
static inline bool record_is_note(enum record_part part) { return part >= RECORD_TEXT; }

#define RECORD_EVERY_PROJECT UINT32_MAX   /* the row is about a node, and concerns all projects */
#define RECORD_JOB_FAILED    "job failed" /* a kind of event */
#define RECORD_IDLE          "idle in transaction"
#define RECORD_RUNNING       "running"

/* These numbers are stored. The first two are merged by their maximum, and the others are added up. */
enum record_figure {
    FIGURE_MAX_NS,
    FIGURE_COUNT = 2, /* calls, failures, events, seconds of a wait, or requests of a load */
    FIGURE_TOTAL_NS,
    FIGURE_ROWS,
    FIGURE_ROWS_READ,
    FIGURE_SPILLED_BYTES,
    FIGURE_SPENT_NS,     /* one for each enum time_kind */
    FIGURE_BUCKETS = 32, /* of base/run_times.h; for a node, of base/latency.h */
    RECORD_FIGURES = FIGURE_BUCKETS + RUN_TIME_BUCKETS,

    FIGURE_PARTITIONS = 0, /* of a load: how many its table has */

    /* Of a node. */
    FIGURE_RESIDENT_BYTES = 0,
    FIGURE_FREE_BYTES,
    FIGURE_ELAPSED_US,
    FIGURE_CPU_US,
    FIGURE_READS,
    FIGURE_WRITES,
    FIGURE_SYNCS,
    FIGURE_SYNC_NS,
};

struct record_figures {
    uint64_t of[RECORD_FIGURES];
};

/* A field that a row lacks is 0 or empty. */
struct record_row {
    enum record_part part;
    uint64_t project, node; /* a node's files do not name it */
    uint64_t protocol;      /* enum protocol */
    uint64_t database_oid, query_id, plan_id, process_id, transaction, blocker;
    uint64_t partition, key_hash;
    struct bytes user, database, name, code, object, text;
    struct bytes prefix; /* of a key of `object`: it names the key's owner, and has no value */

    uint64_t first_ms, last_ms;
    struct bytes figures;
};

void record_row_put_key(const struct record_row *row, struct buf *out);
void record_row_put(const struct record_row *row, struct buf *out);
/* Returns false at the end, and fails the reader at malformed bytes. It passes over the rows of a later release. */
bool record_row_next(struct reader *in, struct record_row *out);

void record_figures_put(const struct record_figures *figures, struct buf *out);
void record_figures_add(struct record_figures *sum, struct bytes encoded);
uint64_t record_figure(const struct record_row *row, enum record_figure figure);
/* The time within which this share of the calls ended. It is never above the longest. */
double record_quantile_ns(const struct record_figures *figures, double share);

#endif
