/* privileges.h - the grants that SQL statements need.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   puts SQL's objects into the terms of data/access, which decides.
 * Owners:    an object names the role that made it, or that OWNER TO gave it to. That role's rights are a stored grant with
 *            MAY_OWN. An administrator of the database needs none for what it makes, and so keeps no right to those
 *            objects when it stops being one.
 * Errors:    42501 for a missing privilege. */
#ifndef CAIRN_SQL_CATALOG_ROLES_PRIVILEGES_H
#define CAIRN_SQL_CATALOG_ROLES_PRIVILEGES_H

#include "data/access/access.h"
#include "sql/catalog/description.h"

struct database_entry;

/* The privilege in the grants of a routine. The administrators of its database have it without one. */
enum { MAY_EXECUTE = MAY_ADMINISTER };
/* Privileges that only stored grants have, and the administrators of the database. These numbers are stored. */
enum {
    MAY_OWN = 1 << 7, /* alter and drop the object, and grant all its privileges */
    MAY_TRUNCATE = 1 << 8,
    MAY_REFERENCE = 1 << 9,
    MAY_TRIGGER = 1 << 10,
    MAY_CREATE = 1 << 11,           /* in a schema: objects. In a database: schemas and extensions */
    MAY_CREATE_TEMPORARY = 1 << 12, /* in a database */
    MAY_MAINTAIN = 1 << 12,         /* a relation. As in PostgreSQL 15, GRANT ALL does not give it */
    MAY_USE_SCHEMA = 1 << 13,       /* name its relations and routines */
    TEMPORARY_REVOKED = 1 << 14,    /* from PUBLIC, which otherwise has it in a cluster without users */
    USAGE_REVOKED = 1 << 15,        /* from PUBLIC, which otherwise may use the schema `public` */
    GRANT_OPTION_SHIFT = 16,
};
static inline unsigned grant_options_for(unsigned privileges) { return privileges << GRANT_OPTION_SHIFT; }
unsigned privileges_all_on(enum object_kind kind); /* what GRANT ALL means */
static inline unsigned privileges_possible_on(enum object_kind kind)
{
    return privileges_all_on(kind) | (kind == OBJECT_TABLE || kind == OBJECT_VIEW ? (unsigned)MAY_MAINTAIN : 0);
}

/* What the current user may do with an object of this database. */
unsigned privileges_held(const struct sql_txn *txn, const struct relation *object);
/* What the grants on one column.number add to that, for a user or "public". */
enum { ANY_COLUMN = -1 };
unsigned privileges_on_column(const struct sql_txn *txn, const char *user, const struct relation *relation, int column);
/* Whether those give the current user the privilege on each of the named columns; if there are none, on any. */
bool privileges_cover_columns(const struct sql_txn *txn, const struct relation *relation, unsigned privilege,
                              const bool *named);
/* Whether the detail of an error may hold values of the table's rows. */
bool privileges_show_values(struct sql_txn *txn, const struct relation *table);
/* What a user, or "public", may do with a database. */
bool privileges_in_database(struct sql_txn *txn, const char *user, struct database_entry database, unsigned *out,
                            struct sql_error *err);
const struct stored_grant *privileges_owner_grant(const struct relation *object); /* or NULL */
/* Whether the current user administers the cluster, or is a member of the role. */
bool privileges_include_role(const struct sql_txn *txn, const char *role);

/* Opens the database to the transaction, if its principal may connect. */
bool privileges_connect(struct sql_txn *txn, struct sql_error *err);
/* Storage asks this for each table that it opens, whatever the protocol. A writer may read, as it must find the rows that
 * it changes. */
bool privileges_check_open(struct sql_txn *txn, const struct relation *relation, bool writes, struct sql_error *err);
bool privileges_check(struct sql_txn *txn, struct access_object object, unsigned privileges, struct sql_error *err);
bool privileges_check_database(struct sql_txn *txn, unsigned privileges, struct sql_error *err);
bool privileges_check_cluster(struct sql_txn *txn, unsigned privileges, struct sql_error *err);
bool relation_holds_cql_rows(struct sql_txn *txn, const struct relation *relation);
/* Whether the table has row-level security, and the current user is not exempt from it. */
bool privileges_under_policies(const struct sql_txn *txn, const struct relation *table);
/* The same for the owner of a view that reads the table. */
bool privileges_view_under_policies(const struct sql_txn *txn, const struct relation *view,
                                    const struct relation *table);
/* Whether it administers the cluster. Without users in the cluster, every name that is no role does. */
bool privileges_role_administers(const struct sql_txn *txn, const char *role);
/* For a caller that applies policies, or touches no row. */
bool privileges_check_grants(struct sql_txn *txn, const struct relation *relation, unsigned privileges,
                             struct sql_error *err);
/* Also fails if the user is under the table's policies. */
bool privileges_check_relation(struct sql_txn *txn, const struct relation *relation, unsigned privileges,
                               struct sql_error *err);
/* Checks the grants of the view's owner on a relation that the view names. */
bool privileges_check_through_view(struct sql_txn *txn, const struct relation *view, const struct relation *relation,
                                   unsigned privileges, struct sql_error *err);
bool privileges_check_query(struct sql_txn *txn, const struct query_description *description, struct sql_error *err);
bool privileges_use_schema(struct sql_txn *txn, const char *user, uint32_t namespace_oid);
/* For an object that the current user names. What stored SQL names was checked when it was stored. */
bool privileges_check_schema_of(struct sql_txn *txn, const struct relation *object, struct sql_error *err);
bool privileges_check_execute(struct sql_txn *txn, const struct relation *routine, struct sql_error *err);
/* Requires USAGE, or else the other privilege. */
bool privileges_check_sequence(struct sql_txn *txn, const struct relation *sequence, unsigned or_else,
                               struct sql_error *err);
/* May the user read or write it in any way? Everybody may read the system's relations. */
bool privileges_hold_any(const struct sql_txn *txn, const struct relation *relation);
/* Whether grants matter: the cluster has users, or the session has used SET ROLE. */
bool privileges_are_enforced(const struct sql_txn *txn);
/* What a user, or "public", may do. Without users in the cluster, the session's user may do everything. */
unsigned privileges_of_user(struct sql_txn *txn, const char *user, struct access_object object);
bool privileges_user_is_member(const struct sql_txn *txn, const char *user, const char *role);
/* The same, and it has that role's privileges without SET ROLE. */
bool privileges_user_inherits(const struct sql_txn *txn, const char *user, const char *role);
/* Fails if the role that the session has set was dropped, or revoked from its user. */
bool privileges_check_current_role(struct sql_txn *txn, struct sql_error *err);
bool privileges_check_set_role(struct sql_txn *txn, const char *role, struct sql_error *err);
/* The id of the role that has this name, or 0. */
uint64_t privileges_role_id(const struct sql_txn *txn, const char *name);
bool privileges_role_exists(const struct sql_txn *txn, const struct stored_grant *grant);
bool privileges_grant_applies(const struct sql_txn *txn, const struct stored_grant *grant, const char *user);
struct access_object privileges_object(const struct sql_txn *txn, const struct relation *relation);

#endif
