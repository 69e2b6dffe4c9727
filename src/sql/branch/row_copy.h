/* row_copy.h - creates the copy of an internal table, and fills it with the rows of a branch's moment.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber. Errors are left in b->work->err. */
#ifndef CAIRN_SQL_BRANCH_ROW_COPY_H
#define CAIRN_SQL_BRANCH_ROW_COPY_H

#include "data/bulk/range_copy.h"
#include "table/definition.h"

struct branching;
struct catalog_table;

/* The table is made in the publisher's project. If its rows are worth cloning, it lies on the stores of its source. */
enum status branching_create_table(struct branching *b, const struct catalog_table *source,
                                   struct table_definition definition, struct range_copy *out, bool *out_is_cloned);
enum status branching_copy_rows(struct branching *b, const struct range_copy *rows);
/* The ranges are as in struct range_clone. */
enum status branching_clone_rows(struct branching *b, const struct range_copy *rows, struct bytes ranges);
/* Only creates a table, of any kind. */
enum status branching_create_like(struct branching *b, uint32_t source, struct table_definition definition,
                                  uint32_t *out_table);

#endif
