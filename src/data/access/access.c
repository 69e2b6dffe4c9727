/* access.c - a shard's copy of the policy, and the check of permissions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/diag.h"
#include "base/mem.h"
#include "data/access/access_internal.h"
#include "data/data_internal.h"
#include "data/shares.h"
#include "env/tls.h"
#include "model/catalog/catalog_access.h"

struct access *access_new(struct data *data, struct access_options options)
{
    struct access *access = mem_zalloc(sizeof *access);
    access->data = data;
    access->env = data->env;
    access->options = options;
    access->locked = options.always_locked || options.expects_users;
    data->access = access;
    return access;
}

void access_free(struct access *access)
{
    if (access == NULL) return;
    access_forget_passwords(access);
    token_keys_deinit(&access->token_keys);
    policy_deinit(&access->policy);
    mem_free(access);
}

struct access *data_access(const struct data *data) { return data != NULL ? data->access : NULL; }
const struct policy *access_policy(const struct access *access) { return &access->policy; }
bool access_is_locked(const struct access *access) { return access != NULL && access->locked; }

bool access_set_catalog(struct access *access, const struct catalog *catalog)
{
    if (catalog->epoch == 0 || (access->known && catalog_access_epoch(catalog) == access->epoch)) return false;
    policy_deinit(&access->policy);
    access_forget_passwords(access);
    access->epoch = catalog_access_epoch(catalog);
    access->known = policy_decode(catalog_access(catalog), &access->policy);
    access->locked = !access->known || access->options.always_locked || policy_has_users(&access->policy);
    if (access->locked) env_random(access->env, access->secret, sizeof access->secret);
    shares_follow_policy(access->data);
    if (!access->known) diag(DIAG_ERROR, "access.unreadable epoch=%llu", (unsigned long long)access->epoch);
    return true;
}

struct principal access_principal_of(const struct env_stream *stream)
{
    return (struct principal){.is_node = stream != NULL && tls_stream_state(stream) == TLS_FROM_NODE};
}

static bool may_set_role(const struct access *access, struct principal principal)
{
    struct principal login = principal_login(principal);
    if (!access_is_locked(access) || login.is_node) return true;
    return access_name(access, login) != NULL &&
           (policy_is_member(&access->policy, login.role_id, principal.role_id, false) ||
            policy_administers(&access->policy, login.role_id));
}

const char *access_name(const struct access *access, struct principal principal)
{
    const struct role *role = access != NULL ? policy_role(&access->policy, principal.role_id) : NULL;
    if (role == NULL) return principal.is_administrators ? ADMINISTRATORS_NAME : NULL;
    if (principal.set_role.is_set) return may_set_role(access, principal) ? role->name : NULL;
    return role->can_log_in || principal.is_lent ? role->name : NULL;
}

bool access_is_logged_in(const struct access *access, struct principal principal)
{
    struct principal login = principal_login(principal);
    return !access_is_locked(access) || login.is_node || access_name(access, login) != NULL;
}

static bool is_out_of_reach(struct principal principal, struct access_object object)
{
    return principal.only_database != NULL && ((object.type != ON_DATABASE && object.type != ON_RELATION) ||
                                               strcmp(object.name, principal.only_database) != 0);
}

const struct role *access_next_limiting_role(const struct access *access, struct principal principal, size_t *position)
{
    if (!access_is_locked(access) || principal.only_database == NULL) return NULL;
    const struct policy *policy = &access->policy;
    while (*position < policy->grant_count) {
        const struct grant *grant = &policy->grants[(*position)++];
        if (grant->type == ON_DATABASE && (grant->privileges & MAY_ADMINISTER) != 0 &&
            strcmp(grant->name, principal.only_database) == 0 && !policy_administers(policy, grant->role_id) &&
            (principal.role_id == 0 || !policy_is_member(policy, grant->role_id, principal.role_id, false)))
            return policy_role(policy, grant->role_id);
    }
    return NULL;
}

static unsigned privileges_outside(const struct access *access, struct principal principal, struct access_object object)
{
    const struct role *role;
    unsigned held = principal.role_id != 0 ? policy_privileges(&access->policy, principal.role_id, object) : MAY_ALL;
    for (size_t at = 0; held != 0 && (role = access_next_limiting_role(access, principal, &at)) != NULL;)
        held &= policy_privileges(&access->policy, role->id, object);
    return held;
}

static unsigned privileges_of_set_role(const struct access *access, struct principal principal,
                                       struct access_object object)
{
    unsigned of_login = access_privileges(access, principal_login(principal), object);
    unsigned held = of_login & MAY_CONNECT; /* it is the login that has connected */
    uint64_t owner_id = principal.set_role.view_owner_id;
    if (access_name(access, principal) == NULL) return held;
    if (principal.set_role.is_in_view && (owner_id == 0 || !access_is_locked(access) ||
                                          (policy_privileges(&access->policy, owner_id, object) & MAY_READ) != 0))
        held |= of_login & MAY_READ;
    return held | policy_privileges(&access->policy, principal.role_id, object);
}

unsigned access_privileges(const struct access *access, struct principal principal, struct access_object object)
{
    if (principal.set_role.is_set) return privileges_of_set_role(access, principal, object);
    if (!access_is_locked(access)) return MAY_ALL;
    if (principal.is_node) return is_out_of_reach(principal, object) ? 0 : MAY_ALL;
    if (access_name(access, principal) == NULL) return 0;
    if (is_out_of_reach(principal, object)) return privileges_outside(access, principal, object);
    if (principal.is_administrators) return MAY_ALL;
    return policy_privileges(&access->policy, principal.role_id, object) |
           (principal.is_lent && object.type == ON_DATABASE ? MAY_CONNECT : 0u);
}

enum status access_check(const struct access *access, struct principal principal, struct access_object object,
                         unsigned privileges, struct error *err)
{
    if (!access_is_logged_in(access, principal)) {
        if (!access->known) return error_set(err, ST_UNAVAILABLE, "this node does not know the cluster's users yet");
        if (policy_has_users(&access->policy)) return error_set(err, ST_DENIED, "this cluster needs a login");
        return error_set(err, ST_DENIED,
                         "this cluster has no users yet: run 'cairn user create' with a node's --tls directory");
    }
    if (privileges == 0 || (access_privileges(access, principal, object) & privileges) == privileges) return ST_OK;
    if (is_out_of_reach(principal, object))
        return error_set(
            err, ST_DENIED,
            "the rights of '%s' are lent only within database '%s', whose administrators can change its code",
            principal.is_node ? "a job" : access_name(access, principal), principal.only_database);
    if (access_name(access, principal) == NULL)
        return error_set(err, ST_DENIED, "the role that the session has set was dropped, or revoked from its user");
    struct buf needed = {0};
    privileges_describe(privileges, &needed);
    bool named = object.name != NULL && object.name[0] != 0;
    error_set(err, ST_DENIED, "user '%s' lacks the grant '%.*s' on the %s%s%.100s%s", access_name(access, principal),
              (int)needed.n, (const char *)needed.p, object_type_name(object.type), named ? " '" : "",
              named ? object.name : "", named ? "'" : "");
    buf_deinit(&needed);
    return ST_DENIED;
}
