/* policy.c - what a role may do, and how the policy changes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/policy.h"

#include <stdio.h>

#include "base/mem.h"
#include "data/access/database_grants.h"
#include "data/access/implied_connect.h"
#include "data/access/prefix_grants.h"
#include "data/access/project_life.h"
#include "data/access/role_options.h"

void policy_deinit(struct policy *policy)
{
    for (size_t i = 0; i < policy->project_count; i++) project_deinit(&policy->projects[i]);
    mem_free(policy->projects);
    mem_free(policy->roles);
    mem_free(policy->grants);
    mem_free(policy->keys);
    *policy = (struct policy){0};
}

/* ---- words ---- */

static const struct {
    const char *word;
    unsigned privileges;
    bool is_level; /* a word of `cairn user` */
} words[] = {
    {"admin", MAY_ALL, true},        {"write", MAY_WRITE, true},       {"read", MAY_READ, true},
    {"insert", MAY_INSERT, false},   {"update", MAY_UPDATE, false},    {"delete", MAY_DELETE, false},
    {"monitor", MAY_MONITOR, true},  {"admin", MAY_ADMINISTER, false}, {"owner", MAY_OWN_DATABASE, false},
    {"connect", MAY_CONNECT, false},
};

unsigned privileges_named(const char *word)
{
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (words[i].is_level && strcmp(words[i].word, word) == 0) return words[i].privileges;
    return 0;
}

void privileges_describe(unsigned privileges, struct buf *out)
{
    const char *separator = "";
    for (size_t i = 0; i < ARRAY_COUNT(words); i++) {
        if ((privileges & words[i].privileges) != words[i].privileges) continue;
        buf_printf(out, "%s%s", separator, words[i].word);
        privileges &= ~words[i].privileges;
        separator = ", ";
    }
}

const char *object_type_name(enum object_type type)
{
    static const char *const names[OBJECT_TYPE_COUNT] = {"cluster",  "table", "database", "relation", "bucket",
                                                         "channels", "role",  "topic",    "group"};
    return names[type];
}

/* ---- questions ---- */

bool policy_has_users(const struct policy *policy)
{
    for (size_t i = 0; i < policy->role_count; i++)
        if (policy->roles[i].can_log_in) return true;
    return false;
}

const struct role *policy_role(const struct policy *policy, uint64_t id)
{
    size_t low = 0, high = policy->role_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (policy->roles[middle].id < id) low = middle + 1;
        else high = middle;
    }
    return low < policy->role_count && policy->roles[low].id == id ? &policy->roles[low] : NULL;
}

const struct role *policy_role_named(const struct policy *policy, struct bytes name)
{
    for (size_t i = 0; i < policy->role_count; i++)
        if (bytes_equal(bytes_str(policy->roles[i].name), name)) return &policy->roles[i];
    return NULL;
}

bool role_password_has_expired(const struct role *role, uint64_t now_ms)
{
    return role->expiry.is_set && role->expiry.timestamp < ((int64_t)now_ms - PASSWORD_EXPIRY_EPOCH_MS) * 1000;
}

const struct access_key *policy_key(const struct policy *policy, struct bytes id)
{
    for (size_t i = 0; i < policy->key_count; i++)
        if (bytes_equal(bytes_str(policy->keys[i].id), id)) return &policy->keys[i];
    return NULL;
}

/* Grants on prefixes come after those on the cluster, and before all others. */
static unsigned rank_of(enum object_type type, uint64_t object_id)
{
    return object_id == GRANT_ON_PREFIX ? type : type * OBJECT_TYPE_COUNT;
}

static int compare(const struct grant *grant, uint64_t role_id, struct access_object object)
{
    if (grant->role_id != role_id) return grant->role_id < role_id ? -1 : 1;
    unsigned rank = rank_of(grant->type, grant->object_id), wanted = rank_of(object.type, object.id);
    if (rank != wanted) return rank < wanted ? -1 : 1;
    int by_name = strcmp(grant->name, object.name != NULL ? object.name : "");
    return by_name != 0 ? by_name : (grant->object_id > object.id) - (grant->object_id < object.id);
}

/* The place of the first grant that is not before this one. */
static size_t grant_place(const struct policy *policy, uint64_t role_id, struct access_object object)
{
    size_t low = 0, high = policy->grant_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare(&policy->grants[middle], role_id, object) < 0) low = middle + 1;
        else high = middle;
    }
    return low;
}

static unsigned granted(const struct policy *policy, uint64_t role_id, struct access_object object)
{
    size_t at = grant_place(policy, role_id, object);
    bool found = at < policy->grant_count && compare(&policy->grants[at], role_id, object) == 0;
    return found ? policy->grants[at].privileges : 0;
}

struct wide_grants {
    unsigned on_cluster, on_prefixes;
    size_t prefix_count; /* of all types and names */
};

/* The role's own grants that cover the object without naming it. A relation is covered through its database. */
static struct wide_grants granted_widely(const struct policy *policy, uint64_t role_id, struct access_object object)
{
    struct wide_grants found = {0};
    for (size_t at = grant_place(policy, role_id, (struct access_object){ON_CLUSTER}); at < policy->grant_count; at++) {
        const struct grant *grant = &policy->grants[at];
        if (grant->role_id != role_id || (grant->type != ON_CLUSTER && !grant_is_on_prefix(grant))) break;
        if (grant->type == ON_CLUSTER) found.on_cluster |= grant->name[0] == 0 ? grant->privileges : 0u;
        else if (grant_covers(grant, object.type == ON_RELATION ? ON_DATABASE : object.type, object.name))
            found.on_prefixes |= grant->privileges;
        found.prefix_count += grant_is_on_prefix(grant);
    }
    return found;
}

static unsigned granted_in_any_way(const struct policy *policy, uint64_t role_id, struct access_object object)
{
    struct wide_grants wide = granted_widely(policy, role_id, object);
    return wide.on_cluster | wide.on_prefixes | granted(policy, role_id, object);
}

const struct grant *policy_grants_of(const struct policy *policy, uint64_t role_id, size_t *out_count)
{
    size_t first = grant_place(policy, role_id, (struct access_object){ON_CLUSTER});
    *out_count = grant_place(policy, role_id, (struct access_object){OBJECT_TYPE_COUNT}) - first;
    return *out_count != 0 ? &policy->grants[first] : NULL;
}

static bool contains(const uint64_t *ids, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id) return true;
    return false;
}

static bool is_membership_of(const struct grant *grant, uint64_t role_id)
{
    return grant->role_id == role_id && grant->type == ON_ROLE;
}

/* The role and all that it is a member of. A count above ROLE_REACH_MAX means that there are too many. */
static size_t reach(const struct policy *policy, uint64_t role_id, bool inheriting, uint64_t out[ROLE_REACH_MAX + 1])
{
    size_t count = 1;
    out[0] = role_id;
    for (size_t i = 0; i < count; i++) {
        const struct role *role = inheriting ? policy_role(policy, out[i]) : NULL;
        if (role != NULL && role->inherits_nothing) continue;
        size_t at = grant_place(policy, out[i], (struct access_object){ON_ROLE});
        for (; at < policy->grant_count && is_membership_of(&policy->grants[at], out[i]) && count <= ROLE_REACH_MAX;
             at++)
            if (!contains(out, count, policy->grants[at].object_id)) out[count++] = policy->grants[at].object_id;
    }
    return count;
}

bool policy_is_member(const struct policy *policy, uint64_t member_id, uint64_t role_id, bool inheriting)
{
    uint64_t roles[ROLE_REACH_MAX + 1];
    return contains(roles, reach(policy, member_id, inheriting, roles), role_id);
}

size_t policy_inherited_roles(const struct policy *policy, uint64_t role_id, uint64_t out[ROLE_REACH_MAX + 1])
{
    return reach(policy, role_id, true, out);
}

unsigned policy_own_privileges(const struct policy *policy, uint64_t role_id, struct access_object object)
{
    return granted(policy, role_id, object) |
           (object.type != ON_RELATION ? granted_widely(policy, role_id, object).on_prefixes : 0);
}

const struct grant *policy_own_relations(const struct policy *policy, uint64_t role_id, const char *database,
                                         size_t *out_count)
{
    size_t first = grant_place(policy, role_id, implied_connect_entry(database));
    *out_count = grant_place(policy, role_id, (struct access_object){ON_RELATION, database, UINT64_MAX}) - first;
    return *out_count != 0 ? &policy->grants[first] : NULL;
}

static enum connect_right connect_by_relations(const struct policy *policy, uint64_t role_id, const char *database)
{
    size_t count;
    const struct grant *first = policy_own_relations(policy, role_id, database, &count);
    if (count == 0 || (first->object_id == 0 && (first->privileges & CONNECT_REVOKED) != 0)) return CONNECT_NEVER;
    return first->object_id == 0 && count == 1 ? CONNECT_WHILE_GRANTED : CONNECT_ALWAYS;
}

/* Tools connect to that database to create another. */
static bool connects_to_create(const struct policy *policy, uint64_t role_id, const char *database)
{
    return database != NULL && strcmp(database, "postgres") == 0 &&
           role_has_option(policy, role_id, ROLE_OPTION_CREATEDB);
}

enum connect_right policy_own_connect(const struct policy *policy, uint64_t role_id, const char *database)
{
    unsigned privileges = granted_in_any_way(policy, role_id, (struct access_object){ON_DATABASE, database});
    if ((privileges & (MAY_CONNECT | MAY_WRITE | MAY_ADMINISTER)) != 0 || connects_to_create(policy, role_id, database))
        return CONNECT_ALWAYS;
    return connect_by_relations(policy, role_id, database);
}

unsigned policy_privileges(const struct policy *policy, uint64_t role_id, struct access_object object)
{
    uint64_t roles[ROLE_REACH_MAX + 1];
    unsigned privileges = 0;
    for (size_t i = 0, count = reach(policy, role_id, true, roles); i < count; i++) {
        privileges |= granted_in_any_way(policy, roles[i], object);
        if (object.type == ON_RELATION || object.id == GRANT_ON_COLLECTIONS)
            privileges |= granted(policy, roles[i], (struct access_object){ON_DATABASE, object.name}) & MAY_ALL;
        if (object.type == ON_DATABASE && connect_by_relations(policy, roles[i], object.name) != CONNECT_NEVER)
            privileges |= MAY_CONNECT;
    }
    if (object.type == ON_DATABASE && connects_to_create(policy, role_id, object.name)) privileges |= MAY_CONNECT;
    if (object.type == ON_CLUSTER && privileges & MAY_READ) privileges |= MAY_MONITOR;
    return privileges & (MAY_WRITE | MAY_ADMINISTER) ? privileges | MAY_CONNECT : privileges;
}

bool policy_administers(const struct policy *policy, uint64_t role_id)
{
    return (policy_privileges(policy, role_id, (struct access_object){ON_CLUSTER}) & MAY_ADMINISTER) != 0;
}

const struct role *policy_share_holder(const struct policy *policy, uint64_t user_id)
{
    uint64_t roles[ROLE_REACH_MAX + 1];
    size_t count = reach(policy, user_id, false, roles);
    for (size_t i = 0; i < count; i++) {
        const struct role *role = policy_role(policy, roles[i]);
        if (role != NULL && role->share.weight != 0)
            return i == 0 || !policy_administers(policy, user_id) ? role : NULL;
    }
    return NULL;
}

/* ---- changes ---- */

/* Names appear in logs, in Redis's client lists and before the colon of HTTP's basic login. */
bool is_role_name(const char *name)
{
    size_t length = strlen(name);
    return length != 0 && length <= ROLE_NAME_MAX && name[0] != '-' &&
           strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.@$+") == length;
}

static enum status create_role(struct policy *policy, const struct policy_change *change, struct error *err)
{
    const char *name = change->role;
    /* A restore passes the id that the role had. */
    uint64_t id = change->has_reserved_id ? change->object.id : MAX(policy->last_role_id + 1, change->object.id);
    if (id == 0 || policy_role(policy, id) != NULL)
        return error_set(err, ST_INVALID, "the id of role \"%s\" is taken", name);
    if (policy_role_named(policy, bytes_str(name)) != NULL)
        return error_set(err, ST_EXISTS, "role \"%s\" already exists", name);
    if (policy->role_count == ROLES_MAX)
        return error_set(err, ST_TOO_LARGE, "a cluster has at most %d users and roles", ROLES_MAX);
    policy->roles = mem_realloc(policy->roles, (policy->role_count + 1) * sizeof *policy->roles);
    struct role *role = &policy->roles[policy->role_count++];
    for (; role > policy->roles && role[-1].id > id; role--) role[0] = role[-1];
    policy->last_role_id = MAX(policy->last_role_id, id);
    *role = (struct role){.id = id};
    snprintf(role->name, sizeof role->name, "%s", name);
    return ST_OK;
}

static void drop_role(struct policy *policy, uint64_t id)
{
    size_t roles = 0, grants = 0, keys = 0;
    for (size_t i = 0; i < policy->role_count; i++)
        if (policy->roles[i].id != id) policy->roles[roles++] = policy->roles[i];
    for (size_t i = 0; i < policy->grant_count; i++) {
        const struct grant *grant = &policy->grants[i];
        if (grant->role_id != id && (grant->type != ON_ROLE || grant->object_id != id))
            policy->grants[grants++] = *grant;
    }
    for (size_t i = 0; i < policy->key_count; i++)
        if (policy->keys[i].role_id != id) policy->keys[keys++] = policy->keys[i];
    policy->role_count = roles;
    policy->grant_count = grants;
    policy->key_count = keys;
}

static bool is_object_name(const char *name, bool is_prefix)
{
    for (const char *c = name; *c != 0; c++)
        if ((uint8_t)*c < ' ' || *c == 127 || (*c == '*') != (is_prefix && c[1] == 0)) return false;
    return name[0] != 0 && strlen(name) <= OBJECT_NAME_MAX;
}

/* Completes the object of a grant or a revocation. */
static enum status resolve(const struct policy *policy, uint64_t role_id, const struct policy_change *change,
                           struct access_object *out, struct error *err)
{
    uint64_t reached[ROLE_REACH_MAX + 1];
    *out = change->object;
    if (is_role_option(*out)) return ST_OK;
    if (out->type == ON_CLUSTER || out->type == ON_CHANNELS) out->name = "";
    else if (!is_object_name(out->name, out->id == GRANT_ON_PREFIX))
        return error_set(
            err, ST_INVALID,
            "the name of a %s has 1 to %d printable bytes, and no wildcard: only 'cairn user' takes a prefix, as in 'app-*'",
            object_type_name(out->type), OBJECT_NAME_MAX);
    if (out->type != ON_ROLE) return ST_OK;
    const struct role *group = policy_role_named(policy, bytes_str(out->name));
    if (group == NULL) return error_set(err, ST_NOT_FOUND, "role \"%s\" does not exist", out->name);
    out->id = group->id;
    if (change->verb == POLICY_GRANT && contains(reached, reach(policy, group->id, false, reached), role_id))
        return error_set(err, ST_INVALID, "role \"%s\" would be a member of itself", change->role);
    return ST_OK;
}

/* Taking read or write away takes admin too, which would allow both again. */
static void revoke(struct policy *policy, size_t at, unsigned privileges)
{
    struct grant *grant = &policy->grants[at];
    if ((grant->privileges & MAY_ALL) == MAY_ALL && (privileges & MAY_ALL) != 0)
        grant->privileges &= MAY_WRITE | MAY_OWN_DATABASE;
    grant->privileges &= (uint8_t)~privileges;
    if (grant->privileges == 0) memmove(grant, grant + 1, (--policy->grant_count - at) * sizeof *grant);
}

static enum status change_grant(struct policy *policy, uint64_t role_id, const struct policy_change *change,
                                struct error *err)
{
    struct access_object object;
    enum status st = resolve(policy, role_id, change, &object, err);
    if (st != ST_OK) return st;
    unsigned privileges = object.type == ON_ROLE ? MAY_ALL : change->privileges;
    size_t at = grant_place(policy, role_id, object);
    bool exists = granted(policy, role_id, object) != 0;
    if (change->verb == POLICY_REVOKE) {
        if (exists) revoke(policy, at, privileges);
        return ST_OK;
    }
    if (!exists) {
        if (policy->grant_count == GRANTS_MAX)
            return error_set(err, ST_TOO_LARGE, "a cluster has at most %d grants", GRANTS_MAX);
        if (object.id == GRANT_ON_PREFIX &&
            granted_widely(policy, role_id, object).prefix_count >= ROLE_PREFIX_GRANTS_MAX)
            return error_set(err, ST_TOO_LARGE, "a role has at most %d grants on prefixes", ROLE_PREFIX_GRANTS_MAX);
        policy->grants = mem_realloc(policy->grants, (policy->grant_count + 1) * sizeof *policy->grants);
        struct grant *grant = &policy->grants[at];
        memmove(grant + 1, grant, (policy->grant_count++ - at) * sizeof *grant);
        *grant = (struct grant){.role_id = role_id, .type = object.type, .object_id = object.id};
        snprintf(grant->name, sizeof grant->name, "%s", object.name);
        snprintf(grant->label, sizeof grant->label, "%s", change->label != NULL ? change->label : "");
    }
    ASSERT(privileges != 0);
    policy->grants[at].privileges |= (uint8_t)privileges;
    return ST_OK;
}

static enum status add_key(struct policy *policy, const struct role *role, struct access_key key, struct error *err)
{
    if (!role->can_log_in) return error_set(err, ST_INVALID, "role \"%s\" can't log in, so it has no keys", role->name);
    if (policy->key_count == ACCESS_KEYS_MAX)
        return error_set(err, ST_TOO_LARGE, "a cluster has at most %d access keys", ACCESS_KEYS_MAX);
    key.role_id = role->id;
    policy->keys = mem_realloc(policy->keys, (policy->key_count + 1) * sizeof *policy->keys);
    policy->keys[policy->key_count++] = key;
    return ST_OK;
}

static enum status drop_key(struct policy *policy, const struct role *role, const char *id, struct error *err)
{
    const struct access_key *key = policy_key(policy, bytes_str(id));
    if (key == NULL || key->role_id != role->id)
        return error_set(err, ST_NOT_FOUND, "user \"%s\" has no such key", role->name);
    policy->keys[key - policy->keys] = policy->keys[--policy->key_count];
    return ST_OK;
}

static bool has_limits(struct role_share share)
{
    return share.long_statements != 0 || share.memory_bytes != 0 || share.stored_bytes != 0;
}

/* `held` is that of a role or of a project. They take their slots from one set. */
static enum status replace_share(struct policy *policy, struct role_share *held, struct role_share share,
                                 struct error *err)
{
    bool is_taken[SHARES_MAX] = {false};
    if (share.weight > SHARE_WEIGHT_MAX || (share.weight == 0 && has_limits(share)))
        return error_set(err, ST_INVALID, "the weight of a share is from 1 to %d", SHARE_WEIGHT_MAX);
    if (share.memory_bytes != 0 && share.memory_bytes < SHARE_MEMORY_MIN)
        return error_set(err, ST_INVALID, "the memory of a share is at least %d MiB", SHARE_MEMORY_MIN >> 20);
    for (size_t i = 0; i < policy->role_count + policy->project_count; i++) {
        const struct role_share *other = i < policy->role_count ? &policy->roles[i].share
                                                                : &policy->projects[i - policy->role_count].share;
        if (other->weight != 0 && other != held) is_taken[other->slot] = true;
    }
    share.slot = held->slot;
    while (share.slot < SHARES_MAX && is_taken[share.slot]) share.slot++;
    if (share.slot == SHARES_MAX && share.weight != 0)
        return error_set(err, ST_TOO_LARGE, "at most %d roles and projects can have a share", SHARES_MAX);
    *held = share.weight != 0 ? share : (struct role_share){0};
    return ST_OK;
}

enum status policy_set_project_share(struct policy *policy, struct project *project, struct role_share share,
                                     struct error *err)
{
    ASSERT(project == policy_project(policy, project->id));
    return replace_share(policy, &project->share, share, err);
}

static enum status set_share(struct policy *policy, struct role *role, struct role_share share, struct error *err)
{
    if (policy->is_of_project)
        return error_set(err, ST_DENIED, "a share concerns the whole cluster, so it is not available in a project");
    if (has_limits(share) && policy_administers(policy, role->id))
        return error_set(err, ST_INVALID, "role \"%s\" administers the cluster, so it can have a weight but no limits",
                         role->name);
    return replace_share(policy, &role->share, share, err);
}

static enum status apply_one(struct policy *policy, const struct policy_change *change, struct error *err)
{
    if (!is_role_name(change->role))
        return error_set(err, ST_INVALID, "the name of a user or role has 1 to %d letters, digits and _ - . @ $ +",
                         ROLE_NAME_MAX);
    if (change->verb == POLICY_CREATE_ROLE) return create_role(policy, change, err);
    const struct role *found = policy_role_named(policy, bytes_str(change->role));
    if (found == NULL) return error_set(err, ST_NOT_FOUND, "role \"%s\" does not exist", change->role);
    struct role *role = &policy->roles[found - policy->roles];
    switch (change->verb) {
    case POLICY_DROP_ROLE: drop_role(policy, role->id); return ST_OK;
    case POLICY_SET_LOGIN: role->can_log_in = change->can_log_in; return ST_OK;
    case POLICY_BYPASS_ROW_SECURITY: role->bypasses_row_security = true; return ST_OK;
    case POLICY_OBEY_ROW_SECURITY: role->bypasses_row_security = false; return ST_OK;
    case POLICY_INHERIT_NOTHING: role->inherits_nothing = true; return ST_OK;
    case POLICY_INHERIT: role->inherits_nothing = false; return ST_OK;
    case POLICY_SET_SHARE: return set_share(policy, role, change->share, err);
    case POLICY_SET_PASSWORD: role->password = change->password; return ST_OK;
    case POLICY_SET_EXPIRY: role->expiry = change->expiry; return ST_OK;
    case POLICY_ADD_KEY: return add_key(policy, role, change->key, err);
    case POLICY_DROP_KEY: return drop_key(policy, role, change->key.id, err);
    default: return change_grant(policy, role->id, change, err);
    }
}

static bool has_administrator(const struct policy *policy, bool may_expire)
{
    for (size_t i = 0; i < policy->role_count; i++) {
        const struct role *role = &policy->roles[i];
        if (role->can_log_in && role->password.iterations != 0 && (may_expire || !role->expiry.is_set) &&
            policy_privileges(policy, role->id, (struct access_object){ON_CLUSTER}) & MAY_ADMINISTER)
            return true;
    }
    return false;
}

enum status policy_apply(struct policy *policy, const struct policy_change *changes, size_t count, struct error *err)
{
    uint64_t reached[ROLE_REACH_MAX + 1];
    bool had_users = policy_has_users(policy), may_unlock = false;
    for (size_t i = 0; i < count; i++) {
        enum status st = apply_one(policy, &changes[i], err);
        if (st != ST_OK) return st;
        may_unlock = may_unlock || (changes[i].may_unlock && !policy->is_of_project);
    }
    for (size_t i = 0; i < policy->role_count; i++)
        if (reach(policy, policy->roles[i].id, false, reached) > ROLE_REACH_MAX)
            return error_set(err, ST_TOO_LARGE, "role \"%s\" would be a member of more than %d roles",
                             policy->roles[i].name, ROLE_REACH_MAX - 1);
    if (policy_has_users(policy) ? has_administrator(policy, false) : !had_users || may_unlock) return ST_OK;
    if (policy->is_of_project)
        return error_set(err, ST_CONFLICT,
                         "the project must keep an administrator with a password that does not expire");
    if (has_administrator(policy, true)) /* without TLS, nobody could ever log in to renew it */
        return error_set(err, ST_CONFLICT, "the cluster must keep an administrator whose password does not expire");
    return error_set(err, ST_CONFLICT,
                     had_users ? "the cluster must keep an administrator with a password"
                               : "the first user locks the cluster, so it must be an administrator with a password "
                                 "(--role admin, or SUPERUSER)");
}
