/* segments.h - reads an input that is sorted by some keys, a few whole runs of equal keys at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a sort, a grouping or a DISTINCT with `presorted` keys treats each segment as if it were its whole input,
 *             so it gives its first rows early.
 * Invariants: rows with equal presorted keys lie in one segment. A segment is either one batch or one run. Operators put
 *             rows aside only after their first batch, so spilling can't disturb the order of the runs.
 * Ownership:  zero is ready, and what it allocates lives as long as the execution. */
#ifndef CAIRN_SQL_EXEC_SEGMENTS_H
#define CAIRN_SQL_EXEC_SEGMENTS_H

#include "sql/exec/operator.h"

struct segment_reader {
    enum { SEGMENT_ENDED, SEGMENT_BEGINS, SEGMENT_IN_RUN } state;
    struct batch pending; /* the input's last batch */
    size_t position;      /* of its first row that has not been given */
    size_t ask;
    bool input_ended;
    struct row_table *run_keys;
    const struct value **columns;
};

void segments_rewind(struct exec_operator *op, struct segment_reader *reader);
/* Begins the next segment, if there is one. `wanted` is how many rows the operator was asked for. */
bool segments_next(struct exec_operator *op, struct segment_reader *reader, size_t wanted, bool *out_found);
/* The next rows of the segment; none at its end. */
bool segments_input(struct exec_operator *op, struct segment_reader *reader, struct batch *out);

#endif
