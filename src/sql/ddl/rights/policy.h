/* policy.h - the statements on row-level security policies, and the options of views.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_RIGHTS_POLICY_H
#define CAIRN_SQL_DDL_RIGHTS_POLICY_H

#include "sql/catalog/roles/row_security.h"
#include "sql/ddl/ddl_internal.h"

const char *policy_statement_tag(const PgQuery__Node *node); /* NULL if the statement is not about a policy */
bool policy_statement_run(struct ddl *ddl, const PgQuery__Node *node);
/* Before any object is dropped: a table takes its policies along, and a policy changes its table. */
bool policies_before_drop(struct ddl *ddl, const struct relation *object);
/* Stores a table and its partitions unchanged, so that a change of its row security waits for their writers. */
bool policy_touch_table(struct ddl *ddl, uint32_t oid);
/* Sets or resets options of a view that is being edited. */
bool view_apply_options(struct ddl *ddl, struct relation *view, PgQuery__Node *const *options, size_t count,
                        bool resets);

#endif
