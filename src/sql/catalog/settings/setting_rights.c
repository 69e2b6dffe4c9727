/* setting_rights.c - who may change a setting.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/settings/setting_rights.h"

#include <ctype.h>
#include <strings.h>

#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/settings/setting_sources.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"

bool setting_is_granted(struct sql_txn *txn, const char *user, const char *name, bool *out, struct sql_error *err)
{
    struct default_list list;
    *out = false;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &list, err)) return false;
    for (size_t i = 0; i < list.count && !*out; i++) {
        const struct default_entry *entry = &list.entries[i];
        *out = default_is_setting_grant(entry) && strcasecmp(entry->name, name) == 0 &&
               privileges_grant_applies(txn, &entry->grant, user);
    }
    return true;
}

/* An administrator of a database can disable its triggers and drop its foreign keys, so it gains nothing by a setting. */
bool setting_check_change(struct sql_txn *txn, const char *user, const char *database, const char *name,
                          struct sql_error *err)
{
    struct access_object object = *database != 0 ? (struct access_object){ON_DATABASE, database}
                                                 : (struct access_object){ON_CLUSTER};
    bool granted;
    if (sql_settings_class(name) != SETTING_GRANTED || (privileges_of_user(txn, user, object) & MAY_ADMINISTER) != 0)
        return true;
    return setting_is_granted(txn, user, name, &granted, err) &&
           (granted || sql_fail(err, "42501", "permission denied to set parameter \"%s\"", name));
}

bool setting_change(struct sql_txn *txn, const char *name, const char *value, enum setting_scope scope,
                    struct sql_error *err)
{
    bool is_role = strcasecmp(name, "role") == 0;
    if (is_role) value = project_role_name(txn, value);
    bool allowed = is_role ? privileges_check_set_role(txn, value != NULL ? value : "none", err)
                           : setting_check_change(txn, sql_txn_user(txn), sql_txn_database(txn), name, err);
    return allowed && sql_settings_set(txn->settings, name, value, scope, err);
}

bool setting_grant(struct sql_txn *txn, const char *name, const char *role, bool grants, struct sql_error *err)
{
    char *lower = arena_strdup(&txn->arena, name);
    for (char *c = lower; *c != 0; c++) *c = (char)tolower((unsigned char)*c);
    struct default_entry like = {.grant = {privileges_role_id(txn, role), role}, .name = lower};
    struct default_list list;
    if (*role != 0 && like.grant.role_id == 0) return sql_fail(err, "42704", "role \"%s\" does not exist", role);
    if (grants && sql_settings_get(txn->settings, name, NULL) == NULL &&
        (strchr(name, '.') == NULL || strncmp(lower, "cairn.", 6) == 0))
        return sql_fail(err, "42602", "invalid parameter name \"%s\"", name);
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, true, &list, err)) return false;
    defaults_entry(txn, &list, like)->grant.privileges = grants ? MAY_UPDATE : 0;
    return defaults_write(txn, DEFAULT_DATABASE_GRANTS, list, err);
}
