/* index_advice_internal.h - what the files behind cairn.advise_indexes() share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SESSION_ADVICE_INDEX_ADVICE_INTERNAL_H
#define CAIRN_SQL_SESSION_ADVICE_INDEX_ADVICE_INTERNAL_H

#include "sql/catalog/description.h"
#include "sql/catalog/txn/txn.h"
#include "sql/parse/parse.h"
#include "sql/plan/index_wishes.h"
#include "sql/session/advice/workload.h"

struct advised_statement {
    const struct workload_statement *ran;
    const PgQuery__Node *node;    /* NULL: it is not planned, so nothing is known of what it reads */
    struct query_options options; /* with the types that have been guessed for its parameters */
    struct index_wishes wishes;
    double first_cost, cost; /* as it is, and with the indexes that have been advised so far */
};

struct advising {
    struct sql_context context; /* its arena lasts as long as the rows */
    struct advised_statement *statements;
    size_t statement_count;
    struct buf rows; /* of struct value, ADVICE_COLUMNS for each row */
};

enum {
    ADVICE_ACTION,
    ADVICE_TABLE,
    ADVICE_STATEMENT,
    ADVICE_REASON,
    ADVICE_SAVED_MS,
    ADVICE_SAVED_SHARE,
    ADVICE_CALLS,
    ADVICE_IDS,
    ADVICE_COLUMNS
};

/* index_advice.c. The row is valid until the next is added; its other columns are NULL. */
struct value *advice_add_row(struct advising *advising, const char *action, const struct relation *table,
                             const char *statement, const char *reason);
const char *advice_full_name(struct advising *advising, const struct relation *table,
                             const char *name); /* in the table's schema */

bool advise_drops(struct advising *advising); /* unused_indexes.c */

#endif
