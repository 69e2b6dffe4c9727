/* access.c - a shard's copy of the policy, and the check of permissions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/diag.h"
#include "base/mem.h"
#include "data/access/access_internal.h"
#include "data/access/logged_out.h"
#include "data/access/prefix_grants.h"
#include "data/access/project_visit.h"
#include "data/data_internal.h"
#include "data/shares.h"
#include "env/tls.h"
#include "model/catalog/catalog_access.h"

/* A project is always locked. Without its policy, nobody is logged in there. */
static void borrow_policy(struct access *access)
{
    const struct project *project = policy_project(&access->of_default->policy, access->project);
    access->policy = project_has_servers(project) ? project->policy : (struct policy){.is_of_project = true};
    access->epoch = access->of_default->epoch;
    access->known = access->locked = true;
}

struct access *access_new(struct data *data, struct access_options options)
{
    struct access *access = mem_zalloc(sizeof *access);
    access->data = data;
    access->env = data->env;
    access->options = options;
    access->locked = options.always_locked || options.expects_users;
    data->access = access;
    access->project = data->project;
    access->of_default = data->shard->of_default->access;
    if (access->project != PROJECT_DEFAULT) borrow_policy(access);
    return access;
}

void access_free(struct access *access)
{
    if (access == NULL) return;
    access_forget_passwords(access);
    token_keys_deinit(&access->token_keys);
    buf_deinit(&access->token_users);
    if (access->project == PROJECT_DEFAULT) policy_deinit(&access->policy);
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
    if (access->locked || access->policy.project_count != 0)
        env_random(access->env, access->secret, sizeof access->secret);
    struct data *each;
    for (size_t at = 0; (each = data_next_project(access->data, &at)) != NULL;) {
        if (each != access->data) borrow_policy(each->access);
        shares_follow_policy(each);
    }
    if (!access->known) diag(DIAG_ERROR, "access.unreadable epoch=%llu", (unsigned long long)access->epoch);
    return true;
}

/* ---- projects ---- */

const struct policy *access_cluster_policy(const struct access *access) { return &access->of_default->policy; }

const struct project *access_project(const struct access *access)
{
    return access != NULL ? policy_project(access_cluster_policy(access), access->project) : NULL;
}

static const uint8_t *find_mark(struct bytes user) { return user.n != 0 ? memchr(user.p, PROJECT_MARK, user.n) : NULL; }

bool access_knows_users(const struct access *access) { return access == NULL || access->of_default->known; }

bool access_may_have_projects(const struct access *access)
{
    return access != NULL && (!access->of_default->known || access_cluster_policy(access)->last_project_id != 0);
}

struct principal access_begin_login(const struct access *access, struct principal before)
{
    return before.project == PROJECT_DEFAULT && access_may_have_projects(access) ? PRINCIPAL_LOGGED_OUT : before;
}

/* A cluster that never had a project, and has no users, takes any name. */
bool access_is_project_login(const struct access *access, struct bytes user)
{
    return find_mark(user) != NULL && access_may_have_projects(access);
}

bool access_is_project_key(const struct access *access, struct bytes key_id)
{
    return key_id.n == ACCESS_KEY_ID_LENGTH && memcmp(key_id.p, PROJECT_KEY_PREFIX, strlen(PROJECT_KEY_PREFIX)) == 0 &&
           access_may_have_projects(access);
}

const struct role *access_role_of_login(const struct access *access, struct bytes user, struct principal *out)
{
    const struct policy *policy = access_cluster_policy(access);
    const uint8_t *mark = find_mark(user);
    size_t length = mark != NULL ? (size_t)(mark - user.p) : user.n;
    const struct project *project = mark != NULL ? policy_open_project(policy, bytes_of(mark + 1, user.n - length - 1))
                                                 : NULL;
    *out = (struct principal){0};
    if (mark != NULL && project == NULL) return NULL;
    const struct role *role = policy_role_named(project != NULL ? &project->policy : policy, bytes_of(user.p, length));
    if (role != NULL) *out = (struct principal){role->id, .project = project != NULL ? project->id : PROJECT_DEFAULT};
    return role;
}

const struct role *access_role_of(const struct access *access, struct principal principal)
{
    const struct policy *policy = access_cluster_policy(access);
    if (principal.project == PROJECT_DEFAULT) return policy_role(policy, principal.role_id);
    const struct project *project = policy_project(policy, principal.project);
    return project != NULL && project->state == PROJECT_OPEN ? policy_role(&project->policy, principal.role_id) : NULL;
}

const struct access_key *access_find_key(const struct access *access, struct bytes id, struct principal *out)
{
    const struct policy *policy = access_cluster_policy(access);
    const struct access_key *key = policy_key(policy, id);
    uint32_t project = PROJECT_DEFAULT;
    for (size_t i = 0; key == NULL && i < policy->project_count; i++) {
        project = policy->projects[i].id;
        if (policy->projects[i].state == PROJECT_OPEN) key = policy_key(&policy->projects[i].policy, id);
    }
    *out = key != NULL ? (struct principal){key->role_id, .project = project} : (struct principal){0};
    const struct role *role = out->project != PROJECT_DEFAULT ? access_role_of(access, *out) : NULL;
    if (role == NULL || !role_is_visitor(role) || !role_password_has_expired(role, env_wall_ms(access->env)))
        return key;
    *out = (struct principal){0};
    return NULL;
}

static bool is_of_other_project(const struct access *access, struct principal principal)
{
    return principal.project != PROJECT_DEFAULT && (access == NULL || principal.project != access->project);
}

/* ---- permissions ---- */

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
    if (is_of_other_project(access, principal)) return NULL;
    const struct role *role = access != NULL ? policy_role(&access->policy, principal.role_id) : NULL;
    if (role == NULL) return principal.is_administrators ? ADMINISTRATORS_NAME : NULL;
    if (principal.set_role.is_set) return may_set_role(access, principal) ? role->name : NULL;
    return role->can_log_in || principal.is_lent ? role->name : NULL;
}

bool access_is_logged_in(const struct access *access, struct principal principal)
{
    struct principal login = principal_login(principal);
    if (is_of_other_project(access, principal)) return false;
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
        if ((grant->privileges & MAY_ADMINISTER) != 0 && grant_covers(grant, ON_DATABASE, principal.only_database) &&
            !policy_administers(policy, grant->role_id) &&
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
    if (is_of_other_project(access, principal)) return 0;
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
        if (principal.project == PROJECT_OF_LOGGED_OUT)
            return error_set(err, ST_DENIED, "this connection needs a login");
        if (is_of_other_project(access, principal))
            return error_set(err, ST_DENIED,
                             "this request concerns the whole cluster, so it is not available in a project");
        if (access->project != PROJECT_DEFAULT) return error_set(err, ST_DENIED, "the user or its project was dropped");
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
              (int)needed.n, (const char *)needed.p,
              object.type == ON_CLUSTER && access->policy.is_of_project ? "project" : object_type_name(object.type),
              named ? " '" : "", named ? object.name : "", named ? "'" : "");
    buf_deinit(&needed);
    return ST_DENIED;
}
