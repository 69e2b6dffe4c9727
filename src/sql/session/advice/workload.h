/* workload.h - the kinds of statement that have run in the session's database in the last 14 days, and a form of each that can be planned.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rights:    it has the statements of all users, so the caller must have checked that the session administers the database.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_ADVICE_WORKLOAD_H
#define CAIRN_SQL_SESSION_ADVICE_WORKLOAD_H

#include "base/arena.h"
#include "scalar/value/error.h"

struct sql_txn;

struct workload_statement {
    int64_t query_id;
    const char *text; /* without its values, and perhaps cut short */
    uint64_t calls;
    double total_ms;
};

struct workload {
    struct workload_statement *statements; /* the one that has taken the most time first */
    size_t count;
};

bool workload_gather(struct sql_txn *txn, struct arena *arena, struct workload *out, struct sql_error *err);

/* Appends a statement that PostgreSQL's grammar accepts in the place of one whose constants have become parameters. It is pure. */
void workload_restore_syntax(struct bytes text, struct buf *out);

#endif
