/* column_set.h - sets and lists of column ids.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   every column that a statement reads or computes has an id of its own (builder.h). The planner reasons
 *            about which ids an expression needs and which a plan provides.
 * Ownership: both lie in an arena. A set is immutable, so a result may share an argument's memory. */
#ifndef CAIRN_SCALAR_EXPR_COLUMN_SET_H
#define CAIRN_SCALAR_EXPR_COLUMN_SET_H

#include "base/arena.h"

struct column_set {
    const int *ids; /* ascending */
    size_t count;
};

struct column_list {
    int *ids;
    size_t count, capacity;
};

void column_list_add(struct arena *arena, struct column_list *list, int id);
void column_list_add_all(struct arena *arena, struct column_list *list, const int *ids, size_t count);
int column_list_find(struct column_list list, int id); /* its first position, or -1 */

struct column_set column_set_of(struct arena *arena, struct column_list list);
struct column_set column_set_union(struct arena *arena, struct column_set a, struct column_set b);
struct column_set column_set_minus(struct arena *arena, struct column_set a, struct column_set b);
bool column_set_has(struct column_set set, int id);
bool column_set_within(struct column_set part, struct column_set whole);
bool column_set_overlaps(struct column_set a, struct column_set b);

#endif
