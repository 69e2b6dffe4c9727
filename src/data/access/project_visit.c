/* project_visit.c - see project_visit.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A policy keeps the secret of an access key, but only the verifier of a password. So a visitor's password is derived from its key, and
 * can be told again for as long as the key stays. */
#include "data/access/project_visit.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/audit.h"
#include "data/access/access_internal.h"
#include "data/access/project_life.h"
#include "data/bulk/transfer.h"
#include "data/read_only.h"

enum { ATTEMPTS_MAX = 4 };

struct visit_edit {
    const char *project;
    char visitor[FULL_ROLE_NAME_MAX + 1]; /* for the audit log; empty if nobody has logged in */
    struct principal by;
    uint64_t now_ms;
    struct project_visit visit;
    bool was_overtaken; /* another request has begun the visit first, with the key that `visit` now has */
};

bool role_is_visitor(const struct role *role)
{
    size_t length = strlen(VISITOR_ROLE);
    return strncmp(role->name, VISITOR_ROLE, length) == 0 && (role->name[length] == 0 || role->name[length] == '.');
}

/* The id 0 stands for anybody in a cluster without users. */
static bool may_visit(const struct policy *cluster, uint64_t user_id)
{
    const struct role *user = policy_role(cluster, user_id);
    return user_id == 0 ? !policy_has_users(cluster)
                        : user != NULL && user->can_log_in && policy_administers(cluster, user_id);
}

static void name_role(const char *user, uint64_t user_id, char out[ROLE_NAME_MAX + 1])
{
    if (user == NULL) snprintf(out, ROLE_NAME_MAX + 1, VISITOR_ROLE);
    else if (snprintf(out, ROLE_NAME_MAX + 1, VISITOR_ROLE ".%s", user) > ROLE_NAME_MAX)
        snprintf(out, ROLE_NAME_MAX + 1, VISITOR_ROLE ".%.24s.%" PRIu64, user, user_id);
}

static enum status prepare(struct access *access, struct principal by, const char *project, struct visit_edit *out,
                           struct error *err)
{
    const char *visitor = access_audited_name(access, by);
    ASSERT(access->project == PROJECT_DEFAULT);
    *out = (struct visit_edit){project, .by = by, .now_ms = env_wall_ms(access->env)};
    snprintf(out->visitor, sizeof out->visitor, "%s", visitor != NULL ? visitor : "");
    name_role(access_name(access, by), by.role_id, out->visit.login.role);
    enum status st = data_check_writable(access->data, err);
    if (st == ST_OK && data_is_being_restored(access->data))
        return error_set(err, ST_UNAVAILABLE, "projects can't be entered while the cluster is being restored");
    return st == ST_OK ? project_check_name(project, err) : st;
}

static enum status find_users(const struct policy *cluster, const char *name, struct policy **out, struct error *err)
{
    struct project *project = policy_open_project(cluster, bytes_str(name));
    if (project == NULL) return error_set(err, ST_NOT_FOUND, "project '%s' does not exist", name);
    *out = &project->policy;
    return ST_OK;
}

static struct password_expiry expiry_at(uint64_t unix_ms)
{
    return (struct password_expiry){true, ((int64_t)unix_ms - PASSWORD_EXPIRY_EPOCH_MS) * 1000};
}

static void drop_keys(struct policy *users, uint64_t role_id)
{
    for (size_t i = users->key_count; i-- != 0;)
        if (users->keys[i].role_id == role_id) users->keys[i] = users->keys[--users->key_count];
}

static void record(const struct visit_edit *edit, const char *event, enum status outcome)
{
    struct audit audit;
    char login[FULL_ROLE_NAME_MAX + 1];
    if (!audit_begin(&audit, event, (struct audit_user){edit->visitor[0] != 0 ? edit->visitor : NULL}, outcome)) return;
    snprintf(login, sizeof login, "%s%c%s", edit->visit.login.role, PROJECT_MARK, edit->project);
    json_put_text(&audit.json, "project", edit->project);
    json_put_text(&audit.json, "login", login);
    audit_end(&audit);
}

/* ---- beginning ---- */

/* NULL: no visit is under way. */
static const struct access_key *key_in_use(const struct policy *users, const struct role *role, uint64_t now_ms)
{
    if (role == NULL || !role->can_log_in || !role->expiry.is_set || role_password_has_expired(role, now_ms))
        return NULL;
    for (size_t i = 0; i < users->key_count; i++)
        if (users->keys[i].role_id == role->id) return &users->keys[i];
    return NULL;
}

static enum status derive_password(struct access *access, struct project_login *login, struct error *err)
{
    uint8_t digest[SCRAM_KEY_BYTES];
    _Static_assert((size_t)PROJECT_PASSWORD_LENGTH <= sizeof digest, "each letter takes a byte of the digest");
    secret_hmac(bytes_str(login->key.secret), BYTES_LIT("password of a visit"), digest);
    for (size_t i = 0; i < PROJECT_PASSWORD_LENGTH; i++)
        login->password[i] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[digest[i] % 32];
    login->password[PROJECT_PASSWORD_LENGTH] = 0;
    return access_hash_password(access, bytes_str(login->password), &login->verifier, err);
}

static enum status admit(struct policy *cluster, void *ctx, struct error *err)
{
    struct visit_edit *edit = ctx;
    struct project_login *login = &edit->visit.login;
    struct policy *users = NULL;
    if (!edit->by.is_node && !may_visit(cluster, edit->by.role_id))
        return error_set(err, ST_DENIED, "this user no longer administers the cluster");
    enum status st = find_users(cluster, edit->project, &users, err);
    if (st != ST_OK) return st;
    ASSERT(users != NULL);
    const struct role *role = policy_role_named(users, bytes_str(login->role));
    const struct access_key *key = key_in_use(users, role, edit->now_ms);
    if (key != NULL && strcmp(key->id, login->key.id) != 0) {
        login->key = *key;
        edit->was_overtaken = true;
        return error_set(err, ST_CONFLICT, "the visitor's role keeps changing: try again");
    }
    if (role != NULL) drop_keys(users, role->id);
    const struct policy_change changes[] = {
        {POLICY_CREATE_ROLE, login->role},
        {POLICY_SET_LOGIN, login->role, .can_log_in = true},
        {POLICY_GRANT, login->role, .object = {ON_CLUSTER}, .privileges = MAY_ALL},
        {POLICY_SET_PASSWORD, login->role, .password = login->verifier},
        {POLICY_SET_EXPIRY, login->role, .expiry = expiry_at(edit->visit.expires_ms)},
        {POLICY_ADD_KEY, login->role, .key = login->key},
    };
    size_t skipped = role != NULL ? 1 : 0;
    return policy_apply(users, changes + skipped, ARRAY_COUNT(changes) - skipped, err);
}

/* Hashing a password blocks, which an edit must not. So the first attempt guesses that no visit is under way. */
enum status project_visit_begin(struct access *access, struct principal by, const char *project,
                                struct project_visit *out, struct error *err)
{
    struct visit_edit edit;
    enum status st = prepare(access, by, project, &edit, err);
    if (st != ST_OK) return st;
    edit.visit.expires_ms = edit.now_ms + VISIT_MS;
    edit.visit.login.key = access_make_project_key(access);
    for (unsigned attempt = 0; attempt == 0 || (edit.was_overtaken && attempt < ATTEMPTS_MAX); attempt++) {
        edit.was_overtaken = false;
        st = derive_password(access, &edit.visit.login, err);
        if (st == ST_OK) st = access_edit_projects(access, admit, &edit, err);
    }
    record(&edit, "project_entered", st);
    if (st != ST_OK) return st;
    project_await_nodes(access->data);
    *out = edit.visit;
    return ST_OK;
}

/* ---- ending ---- */

/* It does not go through policy_apply, as a visit must end even if the project has dropped its other administrators. False: the
 * project has no such role. */
static bool lock_out(struct policy *users, const char *name)
{
    const struct role *found = policy_role_named(users, bytes_str(name));
    if (found == NULL) return false;
    struct role *role = &users->roles[found - users->roles];
    role->can_log_in = false;
    role->password = (struct scram_verifier){0};
    drop_keys(users, role->id);
    return true;
}

/* Dropped projects count too, because they can come back. */
static void follow_user(struct policy *cluster, const struct policy *before, const char *user, uint64_t user_id)
{
    char name[ROLE_NAME_MAX + 1];
    if (!may_visit(before, user_id) || may_visit(cluster, user_id)) return;
    name_role(user, user_id, name);
    for (size_t i = 0; i < cluster->project_count; i++) lock_out(&cluster->projects[i].policy, name);
}

void project_visits_follow_rights(struct policy *cluster, const struct policy *before)
{
    if (before->project_count == 0) return;
    follow_user(cluster, before, NULL, 0);
    for (size_t i = 0; i < before->role_count; i++)
        follow_user(cluster, before, before->roles[i].name, before->roles[i].id);
}

static enum status dismiss(struct policy *cluster, void *ctx, struct error *err)
{
    const struct visit_edit *edit = ctx;
    struct policy *users = NULL;
    enum status st = find_users(cluster, edit->project, &users, err);
    if (st != ST_OK) return st;
    ASSERT(users != NULL);
    if (lock_out(users, edit->visit.login.role)) return ST_OK;
    return error_set(err, ST_NOT_FOUND, "this user has not entered project '%s'", edit->project);
}

enum status project_visit_end(struct access *access, struct principal by, const char *project, struct error *err)
{
    struct visit_edit edit;
    enum status st = prepare(access, by, project, &edit, err);
    if (st == ST_OK) st = access_edit_projects(access, dismiss, &edit, err);
    record(&edit, "project_left", st);
    if (st == ST_OK) project_await_nodes(access->data);
    return st;
}
