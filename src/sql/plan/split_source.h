/* split_source.h - rows that come from outside the tables, in pieces that any node can read.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a PLAN_SOURCE names a source and describes what to read. Each run lists the splits anew, on the client's
 *            node. They are then read there, or divided among the nodes that take part in the query.
 * Ownership: a description and a split are self-contained bytes, so both can be sent to another node.
 * Threading: the session's fiber; every call but `close` may block it.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_PLAN_SPLIT_SOURCE_H
#define CAIRN_SQL_PLAN_SPLIT_SOURCE_H

#include "scalar/value/value.h"

struct packed_column;
struct sql_runtime;
struct sql_txn;

struct split {
    struct bytes bytes;
    uint64_t node_id; /* where it is best read; 0: anywhere */
};

struct split_source {
    const char *name; /* for EXPLAIN, and to find it on another node */
    /* Runs in the client's session, so this is the place to check privileges. The result lies in the arena. */
    bool (*list)(struct sql_txn *txn, struct bytes description, struct arena *arena, struct split **out,
                 size_t *out_count, struct sql_error *err);
    /* It may run on a worker, which reads at the statement's snapshot. `wanted` has an entry for each column. The arguments outlive the reader. */
    bool (*open)(struct sql_runtime *runtime, struct bytes description, struct bytes split, const bool *wanted,
                 void **out_reader, struct sql_error *err);
    /* Points columns[c] at *out_count values for each wanted column, valid until the next call. The count may be of any
     * size, and is 0 at the end. */
    bool (*next)(void *reader, const struct value **columns, size_t *out_count, struct sql_error *err);
    void (*close)(void *reader);
    /* In place of `next`, or beside it: the same, but sets columns[c], for at most PACKED_ROWS_MAX rows. A reader is given to only one of the two.
     * It may be called away from the loop (env/fiber_away.h). */
    bool (*next_packed)(void *reader, struct packed_column *columns, size_t *out_count, struct sql_error *err);
    bool takes_no_conditions; /* none are appended to its description (source_condition.h) */
};

#endif
