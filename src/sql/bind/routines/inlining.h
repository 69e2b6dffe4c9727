/* inlining.h - a function in FROM whose body is one SELECT is bound as a view with arguments.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: the statement's conditions, joins and limits then reach the tables of the body. Likewise a function of one
 *          expression becomes a part of the expression that calls it.
 * Errors:  only binding tells whether a body is fit, and planning may compute a constant that no call would. So if a statement fails to
 *          be prepared after `count` has risen, the caller prepares it again without inlining, and that outcome counts. */
#ifndef CAIRN_SQL_BIND_ROUTINES_INLINING_H
#define CAIRN_SQL_BIND_ROUTINES_INLINING_H

#include "sql/bind/bind.h"

/* For query_options. Zero at first. */
struct inlining {
    const struct relation **functions; /* one for each call; the array lies in the builder's arena */
    size_t count;
};

/* For each run of the statement, in place of the checks that the calls would make. */
bool inlining_check_execute(struct sql_txn *txn, const struct inlining *inlining, struct sql_error *err);

#endif
