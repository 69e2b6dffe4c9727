/* branch.h - writable copies of one moment of a SQL database, a MongoDB database, key-value tables and buckets.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   creates, resets, lists, compares and drops branches. docs/internals/branches.md has the design.
 * Grants:    the transaction's user must administer every source. Listing and dropping also take an administrator of the copies.
 * Threading: the session's fiber. Nothing here is a part of the session's transaction. */
#ifndef CAIRN_SQL_BRANCH_BRANCH_H
#define CAIRN_SQL_BRANCH_BRANCH_H

#include "sql/branch/record.h"

struct sql_engine;

/* The caller sets the name, the moment (0: now), the lifetime, and each part's kind and source. */
bool branch_create(struct sql_txn *txn, struct branch *branch, struct sql_error *err);
/* Drops the branch, and creates it again from the same sources. They are checked first. */
bool branch_reset(struct sql_txn *txn, const char *name, hlc_t moment, struct sql_error *err);
bool branch_drop(struct sql_txn *txn, const char *name, struct sql_error *err); /* 42704: there is none */
bool branch_list(struct sql_txn *txn, struct arena *arena, struct branch **out, size_t *out_count,
                 struct sql_error *err);

/* How a collection, a key-value table or a bucket differs from its source. */
struct branch_change {
    const char *kind, *name;
    const char *definition; /* "added", "dropped" or "changed"; NULL: the same */
    uint64_t added, changed, removed;
};
/* Compares with the sources as they are, or as they were at the branch's moment. The user must be able to read both sides. */
bool branch_compare(struct sql_txn *txn, const char *name, bool at_moment, struct arena *arena,
                    struct branch_change **out, size_t *out_count, struct sql_error *err);

/* CREATE DATABASE with TEMPLATE. The caller has checked the grants. */
bool database_create_like(struct sql_txn *txn, const char *name, const char *template_name, struct sql_error *err);

/* Starts the sweep that drops expired branches, and ends what failed nodes have begun. On one shard of each node. */
void branches_sweep(struct sql_engine *engine);

#endif
