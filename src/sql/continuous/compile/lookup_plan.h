/* lookup_plan.h - recognises the table of a lookup join in a view's plan, and chooses the index to read it by.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: indexes come and go, so the choice must affect neither the fingerprint nor which operators there are. */
#ifndef CAIRN_SQL_CONTINUOUS_COMPILE_LOOKUP_PLAN_H
#define CAIRN_SQL_CONTINUOUS_COMPILE_LOOKUP_PLAN_H

#include "sql/plan/plan.h"

/* The scan of a table that has only filters and projections above it; or NULL. */
const struct plan *plan_plain_scan(const struct plan *plan);

/* Such a plan, restated in the columns of its scan. */
struct plain_scan {
    const struct plan *scan;
    struct expr_list conditions;
    struct column_list computed;
    struct expr_list values; /* of the computed columns */
};

struct plain_scan plain_scan_of(struct builder *builder, const struct plan *plan);

/* Takes off the list what some index might answer: equalities between the table's row and something else. */
struct expr_list lookup_take_equalities(struct builder *builder, const struct plan *scan, struct expr_list *conditions);
/* Takes off such a list the comparisons of a column with a constant. */
struct expr_list lookup_take_constants(struct builder *builder, struct expr_list *equalities);

struct lookup_keys {
    const struct index *index;         /* NULL: none answers any equality */
    struct expr_list of_event, of_row; /* for each of its leading keys, the two sides of an equality */
};

/* Takes off such a list what the best index answers. */
struct lookup_keys lookup_take_keys(struct builder *builder, const struct plan *scan, struct expr_list *equalities);

#endif
