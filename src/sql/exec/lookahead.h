/* lookahead.h - begins a correlated scan for the coming outer rows too, so that they share their round trips.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a correlated subquery or a lateral join runs its plan once for each outer row, and says in
 *            evaluator.outer_rows which rows will follow. The first run of a scan then opens it for several of them.
 * Ownership: zero is ready. lookahead_clear closes the scans that were never taken. */
#ifndef CAIRN_SQL_EXEC_LOOKAHEAD_H
#define CAIRN_SQL_EXEC_LOOKAHEAD_H

#include "sql/exec/operator.h"
#include "sql/storage/table.h"

struct lookahead {
    struct table_scan **scans; /* NULL where no row can match */
    size_t *rows;              /* the outer row of each, rising */
    uint64_t batch;            /* outer_rows.batch of those rows */
    size_t count, next, taken;
};

/* Opens the operator's scan for the current values of the outer columns. It must make no round trip. */
typedef bool lookahead_open_fn(struct exec_operator *op, size_t wanted, struct table_scan **out);

/* The scan for the current outer row, which the caller then owns. */
bool lookahead_open(struct exec_operator *op, struct lookahead *ahead, lookahead_open_fn *open, size_t wanted,
                    struct table_scan **out);
void lookahead_clear(struct lookahead *ahead);

#endif
