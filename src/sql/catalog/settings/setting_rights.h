/* setting_rights.h - who may change a setting.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   every change that a user asks for is checked here: SET, RESET, set_config, a routine's SET clause, stored
 *            settings and the options of a new connection. A setting of the class SETTING_GRANTED is for the administrators
 *            of the database in which it will apply, and for the roles that have GRANT SET ON PARAMETER.
 * Storage:   such a grant is an entry of DEFAULT_DATABASE_GRANTS whose scope is 0, and whose name is the setting's, in lower
 *            case.
 * Threading: the session's fiber.
 * Errors:    42501. */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_SETTING_RIGHTS_H
#define CAIRN_SQL_CATALOG_SETTINGS_SETTING_RIGHTS_H

#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/settings/sql_settings.h"

/* sql_settings_set for the current user, if it may. */
bool setting_change(struct sql_txn *txn, const char *name, const char *value, enum setting_scope scope,
                    struct sql_error *err);
/* For a value that will apply to sessions of `database`, which is "" for all databases. */
bool setting_check_change(struct sql_txn *txn, const char *user, const char *database, const char *name,
                          struct sql_error *err);

/* Whether GRANT SET ON PARAMETER has given the setting to the user, to one of its roles or to PUBLIC. */
bool setting_is_granted(struct sql_txn *txn, const char *user, const char *name, bool *out, struct sql_error *err);
/* Grants or revokes. The role "" is PUBLIC. The caller has checked that the user administers the cluster. */
bool setting_grant(struct sql_txn *txn, const char *name, const char *role, bool grants, struct sql_error *err);
static inline bool default_is_setting_grant(const struct default_entry *of_database_grants)
{
    return of_database_grants->scope == 0;
}

#endif
