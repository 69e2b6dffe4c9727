/* role_options.c - see role_options.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/role_options.h"

#include <string.h>

bool is_role_option(struct access_object object)
{
    return object.type == ON_CLUSTER && object.name != NULL &&
           (strcmp(object.name, ROLE_OPTION_CREATEDB) == 0 || strcmp(object.name, ROLE_OPTION_CREATEROLE) == 0);
}

bool role_has_option(const struct policy *policy, uint64_t role_id, const char *option)
{
    size_t count;
    const struct grant *grants = policy_grants_of(policy, role_id, &count);
    for (size_t i = 0; i < count && grants[i].type == ON_CLUSTER; i++)
        if (strcmp(grants[i].name, option) == 0) return true;
    return false;
}

struct policy_change role_option_change(const char *role, const char *option, bool on)
{
    return (struct policy_change){on ? POLICY_GRANT : POLICY_REVOKE, role, .object = {ON_CLUSTER, option},
                                  .privileges = MAY_CONNECT};
}

static bool is_within_databases(const struct grant *grant)
{
    return grant->type == ON_DATABASE || grant->type == ON_RELATION || grant->type == ON_ROLE ||
           is_role_option((struct access_object){grant->type, grant->name});
}

/* Memberships count also under NOINHERIT, as SET ROLE reaches them. A role that does not exist yet is ordinary. */
static bool is_ordinary(const struct policy *policy, const char *name)
{
    const struct role *role = policy_role_named(policy, bytes_str(name));
    if (role == NULL) return true;
    uint64_t reached[ROLE_REACH_MAX] = {role->id};
    for (size_t i = 0, reached_count = 1; i < reached_count; i++) {
        size_t count;
        const struct grant *grants = policy_grants_of(policy, reached[i], &count);
        role = policy_role(policy, reached[i]);
        if (role == NULL || role->bypasses_row_security) return false;
        for (size_t g = 0; g < count; g++) {
            if (!is_within_databases(&grants[g])) return false;
            if (grants[g].type != ON_ROLE) continue;
            size_t known = 0;
            while (known < reached_count && reached[known] != grants[g].object_id) known++;
            if (known == ROLE_REACH_MAX) return false;
            if (known == reached_count) reached[reached_count++] = grants[g].object_id;
        }
    }
    return true;
}

bool createrole_allows(const struct policy *policy, const struct policy_change *change)
{
    if (!is_ordinary(policy, change->role)) return false;
    switch (change->verb) {
    case POLICY_CREATE_ROLE:
    case POLICY_DROP_ROLE:
    case POLICY_SET_LOGIN:
    case POLICY_SET_PASSWORD:
    case POLICY_SET_EXPIRY:
    case POLICY_OBEY_ROW_SECURITY:
    case POLICY_INHERIT_NOTHING:
    case POLICY_INHERIT: return true;
    case POLICY_GRANT:
    case POLICY_REVOKE:
        if (change->object.type == ON_ROLE) return is_ordinary(policy, change->object.name);
        /* NOSUPERUSER takes nothing from an ordinary role. */
        return is_role_option(change->object) || (change->object.type == ON_CLUSTER && change->verb == POLICY_REVOKE);
    default: return false;
    }
}
