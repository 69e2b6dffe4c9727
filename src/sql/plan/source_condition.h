/* source_condition.h - the comparisons with constants that the planner passes on to a split source.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   they follow the source's own bytes in its description. The source may use them to leave out rows, and need
 *            not: the filter above it stays.
 * Threading: pure. */
#ifndef CAIRN_SQL_PLAN_SOURCE_CONDITION_H
#define CAIRN_SQL_PLAN_SOURCE_CONDITION_H

#include "scalar/func/func.h"

struct builder;
struct expr_list;
struct plan;

struct source_condition {
    size_t column;
    enum comparison comparison;
    uint32_t type;
    struct value value;
};

/* `plan` is the planner's own copy of a PLAN_SOURCE. */
void source_conditions_append(struct builder *builder, struct plan *plan, const struct expr_list *conditions);
/* Takes all that is left of `in`. */
bool source_conditions_decode(struct reader *in, struct arena *arena, size_t column_count,
                              const struct source_condition **out, size_t *out_count);
/* Whether it can be true of some value from min to max. */
bool source_condition_may_hold(const struct source_condition *condition, struct value min, struct value max);

#endif
