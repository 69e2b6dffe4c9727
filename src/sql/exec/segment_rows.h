/* segment_rows.h - gives the rows of a column segment that pass a scan's filter, in batches.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    checks what it can on the packed columns, and unpacks a column only for the rows that are left.
 * Ownership:  zero is ready. It borrows the view's segment and changes until the last batch is no longer used.
 * Errors:     false, with the evaluator's error filled. */
#ifndef CAIRN_SQL_EXEC_SEGMENT_ROWS_H
#define CAIRN_SQL_EXEC_SEGMENT_ROWS_H

#include "scalar/column/segment.h"
#include "sql/exec/key_filter.h"

struct segment_rows {
    struct scan_condition *conditions; /* the parts of the filter; NULL until the first segment */
    size_t condition_count;
    struct scan_step
        *steps; /* what may be tested on packed columns: of these conditions, and the keys of the joins above */
    size_t step_count;
    struct segment_view view;
    struct arena arena;          /* for this view */
    const struct value **others; /* by column: segment_view_others, once it was needed */
    uint32_t *rows;              /* those that have not been given */
    size_t count;
    /* While many rows pass, those of the segment are marks, and `rows` has only the changes. */
    uint8_t *marks;
    size_t marked_count;
    bool has_rotated_keys; /* the scan sets it: the segment's keys are those of a placed table, as they are stored */
};

struct segment_rows *scan_segment_rows(struct exec_operator *op);   /* scan.c */
struct segment_rows *source_segment_rows(struct exec_operator *op); /* source.c */

/* `op` is a scan or a source. *out_read is how many rows the view has. */
bool segment_rows_begin(struct exec_operator *op, struct segment_rows *state, struct segment_view view,
                        size_t *out_read);
/* Takes up to `wanted` of state->count rows. The batch may be empty. */
bool segment_rows_next(struct exec_operator *op, struct segment_rows *state, size_t wanted, struct batch *out);
void segment_rows_clear(struct segment_rows *state);

/* ---- the same in steps, for a caller that rules out rows itself ---- */

/* Applies what can be tested on packed columns. It may leave marks. */
bool segment_rows_narrow(struct exec_operator *op, struct segment_rows *state, struct segment_view view,
                         size_t *out_read);
void segment_rows_list(struct segment_rows *state); /* turns the marks into rows */
/* Applies the rest of the filter to batch->count rows, and keeps those that pass in their order. */
bool segment_rows_check(struct exec_operator *op, struct segment_rows *state, uint32_t *rows, struct batch *batch);

#endif
