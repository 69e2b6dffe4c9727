/* project_copy_internal.h - what the files that copy and compare projects share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Here the work and the reader of a struct branching belong to the source, and its publisher to the target. */
#ifndef CAIRN_SQL_BRANCH_PROJECT_PROJECT_COPY_INTERNAL_H
#define CAIRN_SQL_BRANCH_PROJECT_PROJECT_COPY_INTERNAL_H

#include "sql/branch/branch_internal.h"

/* A transaction of the publisher. The second commits it if `st` is ST_OK, and ends it in any case. */
void publisher_begin(struct branching *b);
enum status publisher_end(struct branching *b, enum status st);

/* These append a struct branch_part for each, and need only the work and the reader. The databases are those that have a name in the
 * reader's snapshot. *out_table is set if the cluster has a table of files. */
enum status list_databases(struct branching *b, struct buf *out);
enum status list_buckets(struct branching *b, struct buf *out, uint32_t *out_table);

enum status copy_all_documents(struct branching *b, uint32_t from);
enum status copy_all_topics(struct branching *b, uint32_t from);

#endif
