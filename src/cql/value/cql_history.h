/* cql_history.h - a column of one row with the timestamps of its parts and deletions, and Cassandra's rule for merging writes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a column that is not frozen has a part for each element or field. Any other has one part. Of two writes to a part
 *            the later timestamp wins. At a tie a deletion wins, then the value that expires, then the one that expires later,
 *            and then the value whose bytes are greater. So the order in which writes arrive does not matter.
 * Ownership: results point into the arguments or the arena.
 * Threading: pure.
 * Errors:    53200 at the arena's limit. Reading is safe on any bytes. */
#ifndef CAIRN_CQL_VALUE_CQL_HISTORY_H
#define CAIRN_CQL_VALUE_CQL_HISTORY_H

#include "cql/value/cql_value.h"

#define CQL_NO_TIMESTAMP INT64_MIN /* below that of every write */
#define CQL_NO_STAMP     ((struct cql_stamp){CQL_NO_TIMESTAMP, 0})

enum { CQL_TOMBSTONES_MAX = 1000 }; /* of one collection; every write to it passes over them */

struct cql_stamp {
    int64_t timestamp;
    int64_t written_s; /* by the cluster's clock; gc_grace_seconds count from it. Not kept for what never expires */
};

struct cql_part {
    struct bytes key;   /* a set's element, a map's key or a field's number; else empty */
    struct bytes value; /* null: the part is a tombstone. Empty in a set */
    struct cql_stamp stamp;
    int64_t expiry;
};

struct cql_history {
    const struct cql_type *type;
    struct cql_stamp deletion;  /* of all parts up to its timestamp */
    struct cql_stamp forgotten; /* the newest of the tombstones that were dropped for their number */
    struct cql_part *parts;
    size_t count, capacity;
};

/* The newest timestamp of the cell's parts and deletions. A value that was stored without one has 0. */
int64_t cql_cell_timestamp(struct cql_cell cell);

/* The cell must have been read with `now` 0, so that it is whole. */
bool cql_history_read(struct sql_context *context, const struct cql_type *type, struct cql_cell cell,
                      struct cql_history *out);
struct cql_cell cql_history_cell(struct arena *arena, const struct cql_history *history);

bool cql_history_reserve(struct sql_context *context, struct cql_history *history, size_t more);
/* Adds the parts of a value after the others, which leaves a history that cql_history_merge has to put in order. */
bool cql_history_add(struct sql_context *context, struct cql_history *history, struct bytes value,
                     struct cql_stamp stamp, int64_t expiry);
struct bytes cql_field_key(struct arena *arena, size_t field);
void cql_part_overwrite(struct cql_part *part, struct cql_part other); /* if the other wins */
/* Keeps the winner for each key. The elements of a list have no keys, and stay as they are. */
bool cql_history_merge(struct sql_context *context, struct cql_history *history);

/* Drops what the column's deletion, or one of its row at `deleted`, has removed. Turns what has expired by `now` into tombstones,
 * and drops the tombstones that were written before `kept_from_s`. Returns when the last of those left was written, or 0. */
int64_t cql_history_settle(struct arena *arena, struct cql_history *history, int64_t deleted, int64_t now,
                           int64_t kept_from_s);

#endif
