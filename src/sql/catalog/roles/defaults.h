/* defaults.h - what ALTER DEFAULT PRIVILEGES, ALTER DATABASE SET, ALTER ROLE SET and GRANT ON DATABASE have stored.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   three short lists, each the value of one key. Every database has default privileges of its own. The settings of
 *            all databases and roles, and the grants on databases, are in the default database.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CATALOG_ROLES_DEFAULTS_H
#define CAIRN_SQL_CATALOG_ROLES_DEFAULTS_H

#include "data/data.h"
#include "sql/catalog/schema.h"

/* These numbers are stored. Only the first three are such lists: see files/outside.c, branch_names.c, past_grants.c,
 * database_comment.c, role_drafts.c and ageing_report.c. */
enum default_kind {
    DEFAULT_PRIVILEGES,
    DEFAULT_SETTINGS,
    DEFAULT_DATABASE_GRANTS,
    DEFAULT_OUTSIDE_BUCKETS,
    DEFAULT_BRANCH_NAMES,
    DEFAULT_REVOCATIONS,
    DEFAULT_COMMENT,
    DEFAULT_ROLE_DRAFT,
    DEFAULT_AGEING_MARK,
    DEFAULT_AGEING_DELAYS,
    DEFAULT_CLOCK_LEAP
};

/* PUBLIC may call a new routine by default, so there an entry for all roles says that it may not. */
struct default_entry {
    uint32_t scope;            /* the oid of a schema for privileges, else of a database; 0: all */
    struct stored_grant grant; /* its role is the grantee, or the role whose setting it is; role_name "": all roles */
    char object_kind;          /* of privileges: OBJECT_TABLE, OBJECT_SEQUENCE or OBJECT_ROUTINE */
    const char *name;          /* of the role that creates the objects, or of the setting */
    const char *value;         /* of the setting; "" for privileges */
};

/* An owner has all privileges by default, so this entry too says what is taken away. */
static inline bool default_is_of_owner(const struct default_entry *entry)
{
    return entry->object_kind != 0 && entry->scope == 0 && strcmp(entry->name, entry->grant.role_name) == 0;
}

enum { DEFAULTS_BYTES_MAX = 256 << 10 }; /* of a stored list */

struct default_list {
    struct default_entry *entries; /* in the statement's arena */
    size_t count;
};

struct default_list defaults_decode(struct arena *arena, struct bytes stored);
void defaults_encode(struct default_list list, struct buf *out);

/* With `to_change`, it is locked until the transaction ends. */
bool defaults_read(struct sql_txn *txn, enum default_kind kind, bool to_change, struct default_list *out,
                   struct sql_error *err);
bool defaults_write(struct sql_txn *txn, enum default_kind kind, struct default_list list, struct sql_error *err);
/* Finds the entry that differs at most in its privileges and value, or adds one without either. */
struct default_entry *defaults_entry(struct sql_txn *txn, struct default_list *list, struct default_entry like);

/* In the list of DEFAULT_DATABASE_GRANTS; NULL if the database has no owner. The entry stays while a drop can be undone. */
struct stored_grant *defaults_database_owner(const struct sql_txn *txn, struct default_list grants, uint32_t oid);

/* Removes the settings and grants of a database that is gone for good, or the lists would fill up with them. It runs a transaction of its own, and gives
 * up after a second if another has locked a list. */
enum status defaults_forget_database(struct data *data, uint32_t oid, struct error *err);

/* The connection limit of a role or of a database is among the settings, under a name that no setting can have. */
#define CONNECTION_LIMIT_ENTRY "connection limit"
enum { NO_CONNECTION_LIMIT = -1 };
static inline bool default_is_connection_limit(const struct default_entry *entry)
{
    return entry->object_kind == 0 && strcmp(entry->name, CONNECTION_LIMIT_ENTRY) == 0;
}
int32_t defaults_connection_limit(struct default_list settings, uint32_t scope, const struct stored_grant *role);

#endif
