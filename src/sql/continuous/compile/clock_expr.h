/* clock_expr.h - how an expression depends on the clock.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   finds the conditions that clock.c can maintain, and for timed.c, what tells when any other expression may change.
 * Threading: pure. */
#ifndef CAIRN_SQL_CONTINUOUS_COMPILE_CLOCK_EXPR_H
#define CAIRN_SQL_CONTINUOUS_COMPILE_CLOCK_EXPR_H

#include "scalar/expr/expr.h"

bool expr_reads_clock(struct builder *builder, const struct expr *expr);
/* Whether it reads the clock other than in a condition or through a date or a truncation, so that it may change at every moment. */
bool expr_shows_clock(struct builder *builder, const struct expr *expr);

/* Whether it is now(), or a time that is made from that and from constants in a way that keeps its order. */
bool expr_follows_clock(struct builder *builder, const struct expr *expr);
/* Which operand of <, <=, > or >= follows the clock while the other one does not read it; or -1. */
int clock_bound_side(struct builder *builder, const struct expr *condition);

/* The expression with a column of type timestamptz in place of the clock. */
struct expr *clock_as_column(struct builder *builder, struct expr *expr, int clock);
/* For such an expression. Its indicators are expressions that never return to an earlier value as time passes, and it keeps its own
 * value for as long as they all keep theirs. At worst, one of them is the clock itself. */
void clock_find_indicators(struct builder *builder, struct expr *expr, int clock, struct expr_list *out);

#endif
