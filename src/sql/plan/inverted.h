/* inverted.h - finds the conditions of a scan that inverted indexes can answer.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PLAN_INVERTED_H
#define CAIRN_SQL_PLAN_INVERTED_H

#include "scalar/search/terms.h"
#include "sql/plan/plan.h"

/* Sets scan->terms, and lists the conditions that they stand for. `usable` has a flag for each index of the table. */
bool match_inverted(struct builder *builder, const struct plan *logical, struct expr_list conditions,
                    const bool *usable, struct scan *scan, struct expr_list *out_used);
struct term_test term_test_of(const struct term_condition *condition); /* without its threshold */

#endif
