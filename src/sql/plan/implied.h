/* implied.h - whether a partial index has all rows that a search needs. Plans and foreign keys share this test.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PLAN_IMPLIED_H
#define CAIRN_SQL_PLAN_IMPLIED_H

#include "scalar/expr/expr.h"

/* What is known of each row that is searched for. */
struct premises {
    struct expr_list conditions; /* in normal form */
    struct column_set not_null;  /* as a column is that equals something */
};

/* False if unsure. A NULL predicate holds. */
bool premises_imply(struct builder *builder, struct premises premises, struct expr *predicate);

#endif
