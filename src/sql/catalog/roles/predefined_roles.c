/* predefined_roles.c - PostgreSQL's predefined roles, as grantees.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/roles/predefined_roles.h"

#include "data/access/database_grants.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/privileges.h"

static const struct predefined_role {
    const char *name;
    uint32_t oid;
    unsigned privileges;
    enum object_type on;
} roles[] = {
    {"pg_monitor", 3373, MAY_MONITOR},
    {"pg_read_all_settings", 3374, MAY_MONITOR},
    {"pg_read_all_stats", 3375, MAY_MONITOR},
    {"pg_stat_scan_tables", 3377, MAY_MONITOR},
    {"pg_signal_backend", 4200, MAY_ADMINISTER},
    {"pg_checkpoint", 4544, MAY_ADMINISTER},
    {"pg_read_server_files", 4569, MAY_ADMINISTER},
    {"pg_write_server_files", 4570, MAY_ADMINISTER},
    {"pg_execute_server_program", 4571, MAY_ADMINISTER},
    {ADMINISTRATORS_NAME, 6171, MAY_ADMINISTER, ON_DATABASE},
    {"pg_read_all_data", 6181, MAY_READ},
    {"pg_write_all_data", 6182, MAY_INSERT | MAY_UPDATE | MAY_DELETE},
};

static const struct predefined_role *find(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(roles) && strncmp(name, "pg_", 3) == 0; i++)
        if (strcmp(roles[i].name, name) == 0) return &roles[i];
    return NULL;
}

uint32_t predefined_role_oid(const char *name)
{
    const struct predefined_role *role = find(name);
    return role != NULL ? role->oid : 0;
}

const char *predefined_role_name(uint32_t oid)
{
    for (size_t i = 0; i < ARRAY_COUNT(roles); i++)
        if (roles[i].oid == oid) return roles[i].name;
    return NULL;
}

bool predefined_role_has_member(const struct sql_txn *txn, uint64_t role_id, uint64_t member_id)
{
    const char *name = predefined_role_name((uint32_t)role_id);
    const struct predefined_role *role = name != NULL ? find(name) : NULL;
    if (role == NULL || member_id == 0) return false;
    if (role_id_is_predefined(member_id)) return member_id == role_id;
    struct access_object object = {role->on, role->on == ON_DATABASE ? sql_txn_database(txn) : NULL};
    unsigned held = policy_privileges(grants_policy(txn), member_id, object);
    return (held & role->privileges) == role->privileges || (held & MAY_OWN_DATABASE) != 0;
}

uint64_t grantee_id(const struct sql_txn *txn, const char *name)
{
    uint64_t id = privileges_role_id(txn, name);
    if (id != 0 || find(name) == NULL) return id;
    return PREDEFINED_ROLE_IDS + predefined_role_oid(name);
}
