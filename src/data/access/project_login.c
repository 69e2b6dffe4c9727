/* project_login.c - see project_login.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/project_login.h"

#include <stdio.h>

#include "base/json.h"
#include "data/access/project_visit.h"

enum status project_login_make(struct access *access, struct project_login *out, struct error *err)
{
    *out = (struct project_login){.key = access_make_project_key(access)};
    access_make_password(access, out->password, PROJECT_PASSWORD_LENGTH);
    return access_hash_password(access, bytes_str(out->password), &out->verifier, err);
}

enum status project_login_install(struct project *project, struct project_login *login, struct error *err)
{
    struct policy *policy = &project->policy;
    policy->key_count = 0;
    for (size_t i = 0; i < policy->role_count; i++) policy->roles[i].password = (struct scram_verifier){0};
    return project_login_renew(project, login, err);
}

const struct role *project_login_role(const struct project *project)
{
    const struct policy *policy = &project->policy;
    for (const struct role *role = policy->roles; role < policy->roles + policy->role_count; role++)
        if (role->can_log_in && !role_is_visitor(role) && policy_administers(policy, role->id)) return role;
    return NULL;
}

enum status project_login_renew(struct project *project, struct project_login *login, struct error *err)
{
    struct policy *policy = &project->policy;
    const struct role *administrator = project_login_role(project);
    const char *name = login->role;
    ASSERT(policy->is_of_project);
    for (size_t i = policy->key_count; administrator != NULL && i-- != 0;)
        if (policy->keys[i].role_id == administrator->id) policy->keys[i] = policy->keys[--policy->key_count];
    snprintf(login->role, sizeof login->role, "%s", administrator != NULL ? administrator->name : PROJECT_FIRST_ROLE);
    const struct policy_change changes[] = {
        {POLICY_CREATE_ROLE, name},
        {POLICY_SET_LOGIN, name, .can_log_in = true},
        {POLICY_GRANT, name, .object = {ON_CLUSTER}, .privileges = MAY_ALL},
        {POLICY_SET_PASSWORD, name, .password = login->verifier},
        {POLICY_SET_EXPIRY, name},
        {POLICY_ADD_KEY, name, .key = login->key},
    };
    size_t skipped = policy_role_named(policy, bytes_str(name)) != NULL ? 1 : 0;
    return policy_apply(policy, changes + skipped, ARRAY_COUNT(changes) - skipped, err);
}

void project_login_put_json(const char *project, const struct project_login *login, struct json *j)
{
    char user[FULL_ROLE_NAME_MAX + 1];
    snprintf(user, sizeof user, "%s%c%s", login->role, PROJECT_MARK, project);
    json_put_text(j, "name", project);
    json_put_text(j, "user", user);
    json_put_text(j, "password", login->password);
    json_put_text(j, "key", login->key.id);
    json_put_text(j, "secret", login->key.secret);
}
