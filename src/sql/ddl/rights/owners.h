/* owners.h - who owns an object, and who may create, alter and drop one. See catalog/roles/privileges.h.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_RIGHTS_OWNERS_H
#define CAIRN_SQL_DDL_RIGHTS_OWNERS_H

#include "sql/catalog/roles/privileges.h"
#include "sql/ddl/ddl_internal.h"

/* These fail with 42501. */
bool ddl_check_owner(struct ddl *ddl, const struct relation *object);                         /* NULL passes */
bool ddl_check_privilege(struct ddl *ddl, const struct relation *object, unsigned privilege); /* or on any column */
bool ddl_check_maintainer(struct ddl *ddl, const struct relation *table);                     /* or its owner */
/* As ddl_find, with that check. */
bool ddl_find_maintained(struct ddl *ddl, const PgQuery__RangeVar *name, enum object_kind kind,
                         const struct relation **out);
bool ddl_check_in_database(struct ddl *ddl, unsigned privilege);
bool ddl_check_administrator(struct ddl *ddl);
bool ddl_check_new_owner(struct ddl *ddl, const PgQuery__RoleSpec *role); /* 42704 unless it exists */
/* Whoever decides what a SECURITY DEFINER routine does must have its owner's rights, which reach beyond the database. */
bool ddl_check_definer(struct ddl *ddl, const struct relation *routine);

void object_take_creator(struct ddl *ddl, struct relation *object); /* of a new object */
void object_take_owner_of(struct relation *object, const struct relation *from);
/* OWNER TO. */
bool object_change_owner(struct ddl *ddl, uint32_t oid, const PgQuery__RoleSpec *role);
/* Its two steps, for an object that is in no view. *out is NULL if the owner stays. */
bool object_choose_owner(struct ddl *ddl, const struct relation *object, const PgQuery__RoleSpec *role,
                         const char **out);
void object_set_owner(struct ddl *ddl, struct relation *object, const char *name);
bool object_is_owned_by(const struct sql_txn *txn, const struct relation *object, const char *role);
bool reassign_owned(struct ddl *ddl, const PgQuery__ReassignOwnedStmt *node);
bool drop_owned(struct ddl *ddl, const PgQuery__DropOwnedStmt *node);

#endif
