/* branch.h - copies a SQL database as a template, and keeps the suffixed branches that releases up to 0.5.0 have made.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a suffixed branch is a set of copies, its parts, within their sources' project. Stored ones are listed, dropped and expired.
 *            New branches are projects (node/project/branch). docs/internals/branches.md has the design.
 * Grants:    to list or drop a branch, the transaction's user must administer each source or its copy.
 * Threading: the session's fiber. Nothing here is a part of the session's transaction. */
#ifndef CAIRN_SQL_BRANCH_BRANCH_H
#define CAIRN_SQL_BRANCH_BRANCH_H

#include "sql/branch/record.h"

struct sql_engine;

bool branch_drop(struct sql_txn *txn, const char *name, struct sql_error *err); /* 42704: there is none */
bool branch_list(struct sql_txn *txn, struct arena *arena, struct branch **out, size_t *out_count,
                 struct sql_error *err);

/* CREATE DATABASE with TEMPLATE. The caller has checked the grants. */
bool database_create_like(struct sql_txn *txn, const char *name, const char *template_name, struct sql_error *err);

/* Starts the sweep that drops expired branches, and ends what failed nodes have begun. On one shard of each node. */
void branches_sweep(struct sql_engine *engine);

#endif
