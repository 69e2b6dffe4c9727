/* row_security.h - row-level security: the policies of a table, and whom they apply to. Also the options of views.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a policy is an object whose namespace is its table. Its conditions are stored as the query
 *             `SELECT using IS TRUE, check IS TRUE FROM table`, so that it follows renames and holds up drops as a view does.
 *             A view without security_invoker reaches its tables as its owner, who decides which policies apply.
 * Invariants: whoever changes a policy stores its table again, so a plan or a transaction that depends on the table notices.
 *             Only SQL queries apply policies. Every other way to a table's rows is closed to those whom they apply to.
 * Threading:  one shard; nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_ROLES_ROW_SECURITY_H
#define CAIRN_SQL_CATALOG_ROLES_ROW_SECURITY_H

#include "sql/catalog/description.h"

/* The letters of pg_policy.polcmd. */
enum policy_command {
    POLICY_ALL = '*',
    POLICY_SELECT = 'r',
    POLICY_INSERT = 'a',
    POLICY_UPDATE = 'w',
    POLICY_DELETE = 'd'
};
enum policy_part { POLICY_USING, POLICY_CHECK }; /* positions in the stored query */

struct row_policy {
    enum policy_command command;
    bool restrictive;
    bool has_part[2];
    const char **roles; /* none: PUBLIC. The policy's object has their ids (role_references.h) */
    size_t role_count;
};

/* These numbers are stored. */
enum view_option {
    VIEW_CHECK_LOCAL = 1,
    VIEW_CHECK_CASCADED = 2,
    VIEW_SECURITY_BARRIER = 4,
    VIEW_SECURITY_INVOKER = 8
};

/* The table's next policy, by rising oid; NULL after the last. *position starts at 0. */
const struct relation *policy_next(struct sql_names *names, const struct relation *table, uint32_t *position);
/* `view` is the one whose owner reaches the table, or NULL for the current user. */
bool policies_apply(const struct sql_txn *txn, const struct relation *view, const struct relation *table);
bool policy_covers(const struct sql_txn *txn, const struct relation *view, const struct relation *object);
/* Of all that decides which policies the current user's statement is bound with, but for the schema. */
uint64_t row_security_hash(struct sql_txn *txn, const struct query_description *description);
/* A continuous view has what it computed from all rows, so a user whom the policies of a source apply to can't read it. */
bool row_security_check_sources(struct sql_txn *txn, const struct relation *through, const struct relation *view,
                                struct sql_error *err);

#endif
