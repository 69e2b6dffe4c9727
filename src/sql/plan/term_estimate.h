/* term_estimate.h - how many rows a search inside a column's values finds, as `@>`, `&&`, `?` and `@@` are.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The condition becomes the search that an inverted index would run, whether the column has one or not. Its terms are looked up in the
 * column's statistics. */
#ifndef CAIRN_SQL_PLAN_TERM_ESTIMATE_H
#define CAIRN_SQL_PLAN_TERM_ESTIMATE_H

#include "scalar/search/term_counts.h"
#include "sql/plan/planner_internal.h"

/* Of a call or an ANY. The fraction is of all rows, or -1 if the statistics do not tell. */
struct term_estimate estimate_terms(struct planner *planner, const struct expr *condition, struct column_set own);

enum term_knowledge {
    TERMS_UNKNOWN,
    TERMS_IN_PARAMETERS, /* with their values the statistics would tell */
    TERMS_COMBINED,      /* the estimate is wrong if terms go together, or avoid each other */
    TERMS_COUNTED,
};
/* The least that is known of these searches, which may lie under AND and OR. */
enum term_knowledge term_knowledge_of(struct planner *planner, struct expr_list conditions, struct column_set own);

#endif
