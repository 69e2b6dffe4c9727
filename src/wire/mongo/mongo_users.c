/* mongo_users.c - MongoDB's commands for users and roles, on the users and roles of the project.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MongoDB's role R of database D is the cluster's role "R@D". A built-in one is created, with its grants, when it is first
 * given to someone. So a user's roles read back as they were written, and revoking one leaves what another gives.
 *
 * These roles have grants on a database's collections alone. One that was made before FEATURE_DATABASE_GRANTS also covers the SQL
 * database of that name. Its members keep that, and new members join the role "$R@D" instead, which is shown as R too.
 *
 * A user's name holds for the whole project. The database in which it was created is remembered as its membership of the role
 * "$users@D", which has no grants. Other users count as those of "admin". */
#include "data/access/database_grants.h"
#include "router/gate/gate.h"
#include "wire/mongo/mongo_users_internal.h"

#define HOME_ROLE "$users"

enum { CHANGES_MAX = 1024 };

static const struct builtin_role {
    const char *name;
    enum object_type scope; /* those on the cluster belong to the database "admin" */
    unsigned privileges;
} builtin_roles[] = {
    {"read", ON_DATABASE, MAY_READ},
    {"readWrite", ON_DATABASE, MAY_WRITE | MAY_ADMINISTER}, /* it creates and drops collections and indexes */
    {"dbAdmin", ON_DATABASE, MAY_ADMINISTER},
    {"dbOwner", ON_DATABASE, MAY_WRITE | MAY_ADMINISTER},
    {"readAnyDatabase", ON_CLUSTER, MAY_READ},
    {"clusterMonitor", ON_CLUSTER, MAY_MONITOR},
    {"root", ON_CLUSTER, MAY_ALL},
};

/* The cluster's grants would give these more than their names say. */
#define REFUSED_ROLES                                                                                                 \
    "userAdmin userAdminAnyDatabase readWriteAnyDatabase dbAdminAnyDatabase clusterAdmin clusterManager hostManager " \
    "backup restore"

static const struct {
    const char *name;
    unsigned privilege;
} actions[] = {{"find", MAY_READ}, {"insert", MAY_INSERT}, {"update", MAY_UPDATE}, {"remove", MAY_DELETE}};

static struct access *access_of(const struct mongo_command *command)
{
    return data_access(command->server->options.data);
}

/* Valid until the fiber blocks. Nothing here polls while it holds the policy. */
static const struct policy *policy_of(const struct mongo_command *command)
{
    static const struct policy empty;
    return access_of(command) != NULL ? access_policy(access_of(command)) : &empty;
}

static const struct role *role_named(const struct mongo_command *command, const char *name)
{
    return policy_role_named(policy_of(command), bytes_str(name));
}

static const char *subject_of(const struct mongo_command *command)
{
    return bson_text(bson_first(command->message.body).value);
}

static const char *qualified(struct mongo_command *command, const char *role, const char *database)
{
    return arena_printf(&command->context.arena, "%s@%s", role, database);
}

static const struct builtin_role *builtin_named(const char *name, const char *database)
{
    for (const struct builtin_role *role = builtin_roles; role < builtin_roles + ARRAY_COUNT(builtin_roles); role++)
        if (strcmp(role->name, name) == 0 && (role->scope == ON_DATABASE || strcmp(database, "admin") == 0))
            return role;
    return NULL;
}

static struct access_object granted_database(const struct mongo_command *command, const char *database)
{
    bool is_apart = gate_cluster_version(data_gate(command->server->options.data)) >= FEATURE_DATABASE_GRANTS;
    return is_apart ? collections_of(database) : (struct access_object){ON_DATABASE, database};
}

/* ---- describing ---- */

/* {role, db} */
static struct bson reference_to(struct doc_context *context, const char *name)
{
    const char *at = strchr(name, '@');
    if (name[0] == '$' && at != NULL) name++;
    struct doc_builder reference = doc_begin(context, BSON_DOCUMENT);
    doc_put(&reference, "role", doc_string(context, bytes_of(name, at != NULL ? (size_t)(at - name) : strlen(name))));
    doc_put_text(&reference, "db", at != NULL ? at + 1 : "admin");
    return doc_end(&reference);
}

static bool is_home_role(const char *name) { return strncmp(name, HOME_ROLE "@", strlen(HOME_ROLE "@")) == 0; }

/* The names of the roles that it is a member of, as strings. */
static struct doc_list memberships(struct mongo_command *command, const struct role *role)
{
    struct doc_list names = {0};
    size_t count = 0;
    const struct grant *grants = policy_grants_of(policy_of(command), role->id, &count);
    for (size_t i = 0; i < count; i++) {
        const struct role *group = grants[i].type == ON_ROLE ? policy_role(policy_of(command), grants[i].object_id)
                                                             : NULL;
        if (group != NULL)
            doc_list_add(&command->context, &names, doc_string(&command->context, bytes_str(group->name)));
    }
    return names;
}

/* NULL if it was not created through this protocol. */
static const char *home_of(struct mongo_command *command, const struct role *user)
{
    struct doc_list names = memberships(command, user);
    for (size_t i = 0; i < names.count; i++)
        if (is_home_role(bson_text(names.entries[i].value)))
            return bson_text(names.entries[i].value) + strlen(HOME_ROLE "@");
    return NULL;
}

static const char *database_of(struct mongo_command *command, const struct role *user)
{
    const char *home = home_of(command, user);
    return home != NULL ? home : "admin";
}

static struct bson roles_of(struct mongo_command *command, const struct role *role)
{
    struct doc_builder roles = doc_begin(&command->context, BSON_ARRAY);
    struct doc_list names = memberships(command, role);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = bson_text(names.entries[i].value);
        if (!is_home_role(name)) doc_put(&roles, "", reference_to(&command->context, name));
    }
    return doc_end(&roles);
}

static struct bson privilege_on(struct doc_context *context, const char *database, unsigned privileges)
{
    struct doc_builder entry = doc_begin(context, BSON_DOCUMENT), resource = doc_begin(context, BSON_DOCUMENT);
    struct doc_builder names = doc_begin(context, BSON_ARRAY);
    for (size_t i = 0; i < ARRAY_COUNT(actions); i++)
        if (privileges & actions[i].privilege) doc_put_text(&names, "", actions[i].name);
    doc_put_text(&resource, "db", database);
    doc_put_text(&resource, "collection", "");
    doc_put(&entry, "resource", doc_end(&resource));
    doc_put(&entry, "actions", doc_end(&names));
    return names.count != 0 ? doc_end(&entry) : BSON_NONE;
}

/* The role's own grants, or with `inherited` all that it may do in each database that a grant names. */
static struct bson privileges_of(struct mongo_command *command, const struct role *role, bool inherited)
{
    struct doc_context *context = &command->context;
    const struct policy *policy = policy_of(command);
    struct doc_builder list = doc_begin(context, BSON_ARRAY);
    struct doc_list reached = {0};
    doc_list_add(context, &reached, doc_string(context, bytes_str(role->name)));
    for (size_t r = 0; r < reached.count && r <= ROLE_REACH_MAX; r++) {
        const struct role *holder = role_named(command, bson_text(reached.entries[r].value));
        size_t count = 0;
        const struct grant *grants = policy_grants_of(policy, holder->id, &count);
        for (size_t i = 0; i < count; i++)
            if (grants[i].type == ON_DATABASE || (grants[i].type == ON_CLUSTER && grants[i].name[0] == 0))
                doc_put(&list, "", privilege_on(context, grants[i].name, grants[i].privileges));
        struct doc_list groups = inherited ? memberships(command, holder) : (struct doc_list){0};
        for (size_t i = 0; i < groups.count; i++) {
            size_t known = 0;
            while (known < reached.count && bson_compare(reached.entries[known].value, groups.entries[i].value) != 0)
                known++;
            if (known == reached.count) doc_list_add(context, &reached, groups.entries[i].value);
        }
    }
    return doc_end(&list);
}

void mongo_connection_status(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    const struct role *user = policy_role(policy_of(command), command->principal.role_id);
    struct doc_builder info = doc_begin(context, BSON_DOCUMENT), users = doc_begin(context, BSON_ARRAY);
    struct bson none = doc_array_of(context, (struct doc_list){0});
    if (user != NULL) {
        struct doc_builder named = doc_begin(context, BSON_DOCUMENT);
        doc_put_text(&named, "user", user->name);
        doc_put_text(&named, "db", database_of(command, user));
        doc_put(&users, "", doc_end(&named));
    }
    doc_put(&info, "authenticatedUsers", doc_end(&users));
    doc_put(&info, "authenticatedUserRoles", user != NULL ? roles_of(command, user) : none);
    if (bson_is_true(command_field(command, "showPrivileges")))
        doc_put(&info, "authenticatedUserPrivileges", user != NULL ? privileges_of(command, user, true) : none);
    doc_put(&command->reply, "authInfo", doc_end(&info));
}

/* `wanted` is 1, a name, {KIND, db}, {forAllDBs: true}, or an array of names and such pairs. */
static bool is_wanted(const struct mongo_command *command, struct bson wanted, const char *kind, const char *name,
                      const char *database)
{
    if (wanted.type == BSON_ARRAY) {
        for (struct bson_field one = bson_fields(wanted); bson_next(&one);)
            if (one.value.type != BSON_ARRAY && is_wanted(command, one.value, kind, name, database)) return true;
        return false;
    }
    if (wanted.type != BSON_DOCUMENT)
        return strcmp(database, command->message.database) == 0 &&
               (wanted.type != BSON_STRING || strcmp(bson_text(wanted), name) == 0);
    return bson_is_true(bson_get(wanted, "forAllDBs")) || (strcmp(bson_text(bson_get(wanted, kind)), name) == 0 &&
                                                           strcmp(bson_text(bson_get(wanted, "db")), database) == 0);
}

static struct bson describe(struct mongo_command *command, const struct role *role, const char *name,
                            const char *database)
{
    struct doc_context *context = &command->context;
    struct doc_builder entry = doc_begin(context, BSON_DOCUMENT), mechanisms = doc_begin(context, BSON_ARRAY);
    doc_put_text(&entry, "_id", arena_printf(&context->arena, "%s.%s", database, name));
    doc_put_text(&entry, role->can_log_in ? "user" : "role", name);
    doc_put_text(&entry, "db", database);
    doc_put(&entry, "roles", roles_of(command, role));
    if (role->password.iterations != 0) doc_put_text(&mechanisms, "", "SCRAM-SHA-256");
    if (role->can_log_in) doc_put(&entry, "mechanisms", doc_end(&mechanisms));
    else doc_put(&entry, "isBuiltin", bson_bool(builtin_named(name, database) != NULL));
    if (bson_is_true(command_field(command, "showPrivileges"))) {
        if (!role->can_log_in) doc_put(&entry, "privileges", privileges_of(command, role, false));
        doc_put(&entry, "inheritedPrivileges", privileges_of(command, role, true));
    }
    return doc_end(&entry);
}

static struct bson wanted_of(struct mongo_command *command)
{
    struct bson wanted = bson_first(command->message.body).value;
    if (bson_count(wanted) <= CHANGES_MAX && wanted.data.n <= CHANGES_MAX * 64) return wanted;
    doc_fail(&command->context, DOC_BAD_VALUE, "%s takes at most %d names", command->name, CHANGES_MAX);
    return BSON_EMPTY;
}

/* Anyone may ask about themselves. */
void mongo_users_info(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson wanted = wanted_of(command);
    const char *self = access_name(access_of(command), command->principal);
    bool own = self != NULL &&
               strcmp(self, bson_text(wanted.type == BSON_STRING ? wanted : bson_get(wanted, "user"))) == 0 &&
               bson_get(wanted, "forAllDBs").type == BSON_MISSING;
    if (!own && !mongo_require_cluster(command, MAY_ADMINISTER)) return;
    if (bson_is_true(command_field(command, "showCredentials"))) doc_unsupported(context, "option", "showCredentials");
    const struct filter *filter = filter_parse(context, command_field(command, "filter"));
    const struct policy *policy = policy_of(command);
    struct doc_list users = {0};
    for (const struct role *user = policy->roles; user != NULL && user < policy->roles + policy->role_count; user++)
        if (user->can_log_in && is_wanted(command, wanted, "user", user->name, database_of(command, user)))
            doc_list_add(context, &users, describe(command, user, user->name, database_of(command, user)));
    for (size_t i = 0; i < users.count && doc_poll(context); i++)
        if (!filter_match(context, filter, users.entries[i].value)) users.entries[i].value = BSON_NONE;
    doc_put(&command->reply, "users", doc_array_of(context, users));
}

void mongo_roles_info(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson wanted = wanted_of(command);
    if (!mongo_require_cluster(command, MAY_ADMINISTER)) return;
    const struct policy *policy = policy_of(command);
    struct doc_builder roles = doc_begin(context, BSON_ARRAY);
    for (const struct role *role = policy->roles; role != NULL && role < policy->roles + policy->role_count; role++) {
        struct bson reference = reference_to(context, role->name);
        const char *name = bson_text(bson_get(reference, "role")), *database = bson_text(bson_get(reference, "db"));
        if (!role->can_log_in && !is_home_role(role->name) && builtin_named(name, database) == NULL &&
            is_wanted(command, wanted, "role", name, database))
            doc_put(&roles, "", describe(command, role, name, database));
    }
    bool lists_builtin = !bson_is_number(wanted) || bson_is_true(command_field(command, "showBuiltinRoles"));
    for (size_t i = 0; lists_builtin && i < ARRAY_COUNT(builtin_roles); i++) {
        const char *name = builtin_roles[i].name, *database = command->message.database;
        if (builtin_named(name, database) == NULL || !is_wanted(command, wanted, "role", name, database)) continue;
        struct doc_builder entry = doc_begin(context, BSON_DOCUMENT);
        doc_put_all(&entry, reference_to(context, qualified(command, name, database)));
        doc_put(&entry, "isBuiltin", bson_bool(true));
        doc_put(&entry, "roles", doc_array_of(context, (struct doc_list){0}));
        doc_put(&roles, "", doc_end(&entry));
    }
    doc_put(&command->reply, "roles", doc_end(&roles));
}

/* ---- changing ---- */

static void add(struct role_changes *changes, struct policy_change change)
{
    struct doc_context *context = &changes->command->context;
    if (changes->count >= CHANGES_MAX && change.verb != POLICY_DROP_ROLE)
        doc_fail(context, DOC_BAD_VALUE, "one command makes at most %d changes to users", CHANGES_MAX);
    changes->items = arena_grow(&context->arena, changes->items, changes->count, sizeof change);
    changes->items[changes->count++] = change;
}

/* Returns whether the role is new. A user of that name must not be taken for it. */
static bool create_unless_known(struct role_changes *changes, const char *name)
{
    const struct role *known = role_named(changes->command, name);
    if (known != NULL && known->can_log_in)
        doc_fail(&changes->command->context, DOC_BAD_VALUE, "\"%s\" is a user, and not a role", name);
    for (size_t i = 0; i < changes->count; i++)
        if (changes->items[i].verb == POLICY_CREATE_ROLE && strcmp(changes->items[i].role, name) == 0) return false;
    if (known == NULL) add(changes, (struct policy_change){POLICY_CREATE_ROLE, name});
    return known == NULL;
}

static void change_membership(struct role_changes *changes, enum policy_verb verb, const char *member,
                              const char *group)
{
    add(changes, (struct policy_change){verb, member, .object = {ON_ROLE, group}, .privileges = MAY_ALL});
}

/* Whether joining the role would give the member a level on a SQL database, which a new role would not. */
static bool would_open_sql(const struct mongo_command *command, const char *member, const char *group,
                           const char *database)
{
    const struct policy *policy = policy_of(command);
    const struct role *role = role_named(command, group), *joining = role_named(command, member);
    if (role == NULL || granted_database(command, database).id != GRANT_ON_COLLECTIONS) return false;
    size_t count = 0;
    const struct grant *grants = joining != NULL ? policy_grants_of(policy, joining->id, &count) : NULL;
    for (size_t i = 0; i < count; i++)
        if (grants[i].type == ON_ROLE && grants[i].object_id == role->id) return false;
    return (policy_privileges(policy, role->id, (struct access_object){ON_DATABASE, database}) &
            (MAY_WRITE | MAY_ADMINISTER)) != 0;
}

static void change_builtin_role(struct role_changes *changes, enum policy_verb verb, const char *member,
                                const struct builtin_role *builtin, const char *database)
{
    struct mongo_command *command = changes->command;
    const char *group = qualified(command, builtin->name, database);
    const char *successor = arena_printf(&command->context.arena, "$%s", group);
    struct access_object object = builtin->scope == ON_DATABASE ? granted_database(command, database)
                                                                : (struct access_object){ON_CLUSTER, ""};
    if (verb == POLICY_REVOKE && role_named(command, successor) != NULL)
        change_membership(changes, verb, member, successor);
    if (verb == POLICY_GRANT && builtin->scope == ON_DATABASE && would_open_sql(command, member, group, database))
        group = successor;
    if (create_unless_known(changes, group))
        add(changes, (struct policy_change){POLICY_GRANT, group, .privileges = builtin->privileges, .object = object});
    change_membership(changes, verb, member, group);
}

void mongo_change_roles(struct role_changes *changes, enum policy_verb verb, const char *member, struct bson roles)
{
    struct mongo_command *command = changes->command;
    struct doc_context *context = &command->context;
    doc_expect(context, roles, BSON_ARRAY, "roles");
    for (struct bson_field one = bson_fields(roles); doc_ok(context) && bson_next(&one);) {
        bool is_pair = one.value.type == BSON_DOCUMENT;
        const char *name = bson_text(is_pair ? bson_get(one.value, "role") : one.value);
        const char *database = is_pair ? bson_text(bson_get(one.value, "db")) : command->message.database;
        const char *group = qualified(command, name, database);
        const struct builtin_role *builtin = builtin_named(name, database);
        if (builtin == NULL && role_named(command, group) == NULL && strcmp(database, "admin") == 0)
            group = name; /* a role that SQL or the command line made */
        const struct role *known = role_named(command, group);
        if (doc_name_in(name, REFUSED_ROLES)) doc_unsupported(context, "built-in role", name);
        else if (builtin == NULL && (known == NULL || known->can_log_in || is_home_role(group)))
            doc_fail(context, DOC_ROLE_NOT_FOUND, "Could not find role: %s@%s", name, database);
        else if (builtin != NULL) change_builtin_role(changes, verb, member, builtin, database);
        else change_membership(changes, verb, member, group);
    }
}

void mongo_change_privileges(struct role_changes *changes, enum policy_verb verb, const char *role,
                             struct bson privileges)
{
    struct doc_context *context = &changes->command->context;
    doc_expect(context, privileges, BSON_ARRAY, "privileges");
    for (struct bson_field one = bson_fields(privileges); doc_ok(context) && bson_next(&one);) {
        struct bson resource = bson_get(one.value, "resource"), collection = bson_get(resource, "collection");
        const char *database = bson_text(bson_get(resource, "db"));
        unsigned granted = 0;
        if (bson_count(resource) != 2 || *database == 0 || collection.type != BSON_STRING ||
            bson_string(collection).n != 0)
            doc_fail(context, DOC_NOT_IMPLEMENTED, "a resource other than one whole database is not supported");
        for (struct bson_field action = bson_fields(bson_get(one.value, "actions"));
             doc_ok(context) && bson_next(&action);) {
            size_t i = 0;
            while (i < ARRAY_COUNT(actions) && strcmp(actions[i].name, bson_text(action.value)) != 0) i++;
            if (i == ARRAY_COUNT(actions)) doc_unsupported(context, "action", bson_text(action.value));
            else granted |= actions[i].privilege;
        }
        if (granted == 0) doc_fail(context, DOC_BAD_VALUE, "a privilege needs at least one action");
        struct policy_change change = {verb, role, .object = granted_database(changes->command, database),
                                       .privileges = granted};
        add(changes, change);
        change.object.id = 0; /* a grant on the whole database would outweigh the revocation */
        if (verb == POLICY_REVOKE) add(changes, change);
    }
}

/* For a command that replaces the roles or the privileges. */
static void revoke_replaced(struct role_changes *changes, const struct role *role, const char *name)
{
    struct mongo_command *command = changes->command;
    struct doc_list groups = memberships(command, role);
    for (size_t i = 0; command_field(command, "roles").type != BSON_MISSING && i < groups.count; i++)
        if (!is_home_role(bson_text(groups.entries[i].value)))
            change_membership(changes, POLICY_REVOKE, name, bson_text(groups.entries[i].value));
    size_t count = 0;
    const struct grant *grants = policy_grants_of(policy_of(command), role->id, &count);
    for (size_t i = 0; command_field(command, "privileges").type != BSON_MISSING && i < count; i++)
        if (grants[i].type == ON_DATABASE)
            add(changes,
                (struct policy_change){POLICY_REVOKE, name, .privileges = MAY_ALL,
                                       .object = {ON_DATABASE, arena_strdup(&command->context.arena, grants[i].name),
                                                  grants[i].object_id}});
}

/* Blocks. */
static struct scram_verifier hash_password(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson password = command_field(command, "pwd"), digests = command_field(command, "digestPassword");
    struct scram_verifier verifier = {0};
    struct error err;
    if (digests.type != BSON_MISSING && !bson_is_true(digests))
        doc_fail(context, DOC_BAD_VALUE, "SCRAM-SHA-256 needs the password itself, and not digestPassword: false");
    for (struct bson_field one = bson_fields(command_field(command, "mechanisms")); bson_next(&one);)
        if (strcmp(bson_text(one.value), "SCRAM-SHA-256") != 0)
            doc_unsupported(context, "authentication mechanism", bson_text(one.value));
    if (*bson_text(password) == 0) doc_fail(context, DOC_BAD_VALUE, "a user needs a password in pwd");
    if (doc_ok(context))
        doc_check_status(context, access_hash_password(access_of(command), bson_string(password), &verifier, &err),
                         &err);
    return verifier;
}

void mongo_commit_changes(struct role_changes *changes)
{
    struct mongo_command *command = changes->command;
    struct error err;
    if (!doc_ok(&command->context) || changes->count == 0) return;
    enum status st = access_change(access_of(command), command->principal, changes->items, changes->count, &err);
    if (st == ST_CONFLICT || st == ST_INVALID) doc_fail(&command->context, DOC_BAD_VALUE, "%s", err.text);
    doc_check_status(&command->context, st, &err);
}

static void drop_all(struct role_changes *changes, bool users)
{
    struct mongo_command *command = changes->command;
    const struct policy *policy = policy_of(command);
    for (size_t i = 0; i < policy->role_count; i++) {
        const struct role *role = &policy->roles[i];
        const char *at = strchr(role->name, '@'), *home = users ? home_of(command, role) : at != NULL ? at + 1 : NULL;
        if (role->can_log_in != users || home == NULL || strcmp(home, command->message.database) != 0) continue;
        const char *name = bson_text(bson_get(reference_to(&command->context, role->name), "role"));
        if (users || (!is_home_role(role->name) && builtin_named(name, home) == NULL))
            add(changes, (struct policy_change){POLICY_DROP_ROLE, arena_strdup(&command->context.arena, role->name)});
    }
    doc_put_integer(&command->reply, "n", (int64_t)changes->count);
}

/* What the commands for a user and for a role have in common, once the subject is known to exist or has been created. */
static void change_subject(struct role_changes *changes, const char *name)
{
    struct mongo_command *command = changes->command;
    const struct role *subject = role_named(command, name);
    enum policy_verb verb = strncmp(command->name, "revoke", 6) == 0 ? POLICY_REVOKE : POLICY_GRANT;
    bool updates = strncmp(command->name, "update", 6) == 0;
    if (strncmp(command->name, "drop", 4) == 0) {
        add(changes, (struct policy_change){POLICY_DROP_ROLE, name});
        return;
    }
    if (updates && subject != NULL) revoke_replaced(changes, subject, name);
    bool of_privileges = strstr(command->name, "Privileges") != NULL;
    if (updates ? command_field(command, "roles").type != BSON_MISSING : !of_privileges)
        mongo_change_roles(changes, verb, name, command_field(command, "roles"));
    if (of_privileges || command_field(command, "privileges").type != BSON_MISSING)
        mongo_change_privileges(changes, verb, name, command_field(command, "privileges"));
}

void mongo_create_user(struct role_changes *changes, const char *name, const char *database,
                       const struct scram_verifier *password)
{
    struct mongo_command *command = changes->command;
    const char *home = qualified(command, HOME_ROLE, database);
    if (role_named(command, name) != NULL)
        doc_fail(&command->context, DOC_USER_EXISTS, "User \"%s\" already exists in this %s", name,
                 policy_of(command)->is_of_project ? "project" : "cluster");
    add(changes, (struct policy_change){POLICY_CREATE_ROLE, name});
    add(changes, (struct policy_change){POLICY_SET_LOGIN, name, .can_log_in = true});
    create_unless_known(changes, home);
    change_membership(changes, POLICY_GRANT, name, home);
    if (password != NULL) add(changes, (struct policy_change){POLICY_SET_PASSWORD, name, .password = *password});
}

/* The name that the project knows it by. Fails if no role of a user's making can have the name. */
static const char *custom_role_name(struct mongo_command *command, const char *own, const char *database)
{
    if (*own == 0 || *own == '$' || strchr(own, '@') != NULL || builtin_named(own, "admin") != NULL ||
        doc_name_in(own, REFUSED_ROLES))
        doc_fail(&command->context, DOC_BAD_VALUE, "\"%s\" is built in, or is not a name for a role", own);
    return qualified(command, own, database);
}

const char *mongo_create_role(struct role_changes *changes, const char *own, const char *database)
{
    const char *name = custom_role_name(changes->command, own, database);
    if (role_named(changes->command, name) != NULL)
        doc_fail(&changes->command->context, DOC_ROLE_EXISTS, "Role \"%s\" already exists", name);
    add(changes, (struct policy_change){POLICY_CREATE_ROLE, name});
    return name;
}

bool mongo_knows_role(struct mongo_command *command, const char *name, const char *database)
{
    return builtin_named(name, database) != NULL || doc_name_in(name, REFUSED_ROLES) ||
           role_named(command, qualified(command, name, database)) != NULL;
}

static bool may_change(struct mongo_command *command, bool is_own_password)
{
    if (access_of(command) == NULL)
        return doc_unsupported(&command->context, "on this node, the command", command->name);
    return is_own_password || mongo_require_cluster(command, MAY_ADMINISTER);
}

void mongo_change_user(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct role_changes changes = {command};
    const char *name = subject_of(command), *self = access_name(access_of(command), command->principal);
    bool creates = strcmp(command->name, "createUser") == 0;
    bool is_external = strcmp(command->message.database, "$external") == 0; /* it has a certificate or tokens */
    bool sets_password = (creates && !is_external) || command_field(command, "pwd").type != BSON_MISSING;
    /* access_change refuses anything beyond the user's own password. */
    if (!may_change(command, self != NULL && strcmp(self, name) == 0 && sets_password)) return;
    if (strcmp(command->name, "dropAllUsersFromDatabase") == 0) {
        drop_all(&changes, true);
        mongo_commit_changes(&changes);
        return;
    }
    struct scram_verifier verifier = sets_password ? hash_password(command) : (struct scram_verifier){0};
    const struct role *user = role_named(command, name);
    if (!creates &&
        (user == NULL || !user->can_log_in || strcmp(database_of(command, user), command->message.database) != 0))
        doc_fail(context, DOC_USER_NOT_FOUND, "User %s@%s not found", name, command->message.database);
    if (!doc_ok(context)) return;
    if (creates) mongo_create_user(&changes, name, command->message.database, sets_password ? &verifier : NULL);
    else if (sets_password) add(&changes, (struct policy_change){POLICY_SET_PASSWORD, name, .password = verifier});
    change_subject(&changes, name);
    mongo_commit_changes(&changes);
}

void mongo_change_role(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct role_changes changes = {command};
    if (!may_change(command, false)) return;
    if (strcmp(command->name, "dropAllRolesFromDatabase") == 0) {
        drop_all(&changes, false);
        mongo_commit_changes(&changes);
        return;
    }
    const char *own = subject_of(command), *database = command->message.database;
    bool creates = strcmp(command->name, "createRole") == 0;
    const char *name = creates ? mongo_create_role(&changes, own, database) : custom_role_name(command, own, database);
    const struct role *role = role_named(command, name);
    if (!creates && (role == NULL || role->can_log_in))
        doc_fail(context, DOC_ROLE_NOT_FOUND, "Role %s not found", name);
    if (doc_ok(context)) change_subject(&changes, name);
    mongo_commit_changes(&changes);
}
