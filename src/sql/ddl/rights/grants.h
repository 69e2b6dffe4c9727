/* grants.h - the grants that are stored with an object, and default privileges. Both change with the transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_RIGHTS_GRANTS_H
#define CAIRN_SQL_DDL_RIGHTS_GRANTS_H

#include "sql/catalog/roles/defaults.h"
#include "sql/parse/parse.h"

struct ddl;

/* What one GRANT or REVOKE does to one object. */
struct grant_change {
    bool add, option, cascade; /* with REVOKE, `option` takes only that */
    unsigned privileges;
    const char *grantor;
    int16_t column; /* column.number; 0: the whole object */
    bool is_listed; /* see listed_grants.h */
};

/* Keeps those of the privileges that the current user may grant, and warns of the others. */
bool grants_begin_change(struct sql_txn *txn, const struct relation *object, const PgQuery__GrantStmt *node,
                         unsigned privileges, int16_t column, struct grant_change *out, struct sql_error *err);
/* The grantee "" is PUBLIC. Does nothing if that would change nothing. */
bool grants_change_stored(struct sql_txn *txn, uint32_t oid, const char *grantee, struct grant_change change,
                          struct sql_error *err);
/* The same for an object that the caller stores, by the grantee's name or by its grant. */
bool grants_change_edited(struct sql_txn *txn, struct relation *object, const char *grantee, struct grant_change change,
                          struct sql_error *err);
bool grants_apply(struct sql_txn *txn, struct relation *object, struct stored_grant grant, struct grant_change change,
                  struct sql_error *err);
unsigned grant_change_bits(struct grant_change change); /* that it sets or clears */
bool grants_revoke_all(struct sql_txn *txn, uint32_t oid, const char *role, struct sql_error *err);
/* After a REVOKE on all objects of a kind in a schema: those that are dropped lose the privileges too (past_grants.h). */
bool grants_note_bulk(struct sql_txn *txn, const PgQuery__GrantStmt *node, uint32_t namespace_oid,
                      enum object_kind kind, unsigned privileges, struct sql_error *err);
/* Removes the default privileges and the grants on this database that name the role. */
bool grants_forget_defaults(struct sql_txn *txn, const char *role, struct sql_error *err);
bool grants_take_defaults(struct ddl *ddl, struct relation *object); /* for a new one */
bool grants_take_routine_defaults(struct ddl *ddl, struct relation *object);
void grants_change(struct relation *object, struct stored_grant grant, bool add); /* of one that is being edited */
/* What the old owner was granted passes to the new one, unless its id is 0, and what either has passed on becomes the owner's grant. */
void grants_follow_owner(struct relation *object, struct stored_grant old, const char *name, uint64_t role_id);

#endif
