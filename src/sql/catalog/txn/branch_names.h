/* branch_names.h - what the names of other data models mean in the database of a branch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   triggers, views and applications name the parent's key-value tables, collections, buckets and topics. In a branch those
 *            names stand for its copies, and whatever it has no copy of can only be read. All SQL that takes such a name asks here.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CATALOG_TXN_BRANCH_NAMES_H
#define CAIRN_SQL_CATALOG_TXN_BRANCH_NAMES_H

#include "base/arena.h"
#include "scalar/value/error.h"

struct sql_runtime;
struct sql_txn;

/* These numbers are stored. A branch's parts are copied in this order. */
enum branch_kind { BRANCH_BUCKET, BRANCH_TABLE, BRANCH_DOCUMENTS, BRANCH_TOPIC, BRANCH_DATABASE, BRANCH_KINDS };
const char *branch_kind_name(enum branch_kind kind); /* such as "key-value table" */

enum branch_use { BRANCH_READS, BRANCH_WRITES };

/* Replaces the name by that of the branch's copy, if there is one. That name ends with a zero, and lives as long as the engine.
 * Error 42501: a write would leave the branch. */
bool branch_resolve(struct sql_runtime *runtime, enum branch_kind kind, enum branch_use use, struct bytes *name,
                    struct sql_error *err);
bool branch_resolve_text(struct sql_runtime *runtime, enum branch_kind kind, enum branch_use use, const char **name,
                         struct sql_error *err);

bool database_is_branch(struct sql_txn *txn, bool *out,
                        struct sql_error *err); /* not true in the branch of a whole project */

/* The row PREFIX_DEFAULTS + DEFAULT_BRANCH_NAMES of such a database is a list of these. The first that fits a name counts. */
struct branch_alias {
    enum branch_kind kind;
    enum branch_use allowed;
    struct bytes name, meaning;
};
void branch_alias_put(const struct branch_alias *alias, struct buf *out);
bool branch_alias_get(struct reader *in, struct branch_alias *out); /* false at the end, and if in->failed */

#endif
