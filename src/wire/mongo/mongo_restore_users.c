/* mongo_restore_users.c - the users and roles of a dump.
 * SPDX-License-Identifier: Apache-2.0
 *
 * mongorestore inserts them into admin.tempusers and admin.temproles, and then sends _mergeAuthzCollections. That creates each as
 * createUser or createRole would, and changes none that exists.
 *
 * mongorestore shows neither the merge's reply nor its warnings, so the merge fails if it has left anything out. mongorestore then ends
 * with an error, before it has replayed the oplog or built the indexes. */
#include "base/diag.h"
#include "document/user_dumps.h"
#include "wire/mongo/mongo_users_internal.h"

#define ADVICE "To finish the restore, run it again with --nsExclude 'admin.system.*'"

static const char *text_of(struct bson document, const char *field) { return bson_text(bson_get(document, field)); }

static bool is_user(struct bson dumped) { return bson_get(dumped, "user").type == BSON_STRING; }

/* ---- what a document of the dump asks for ---- */

static void read_password(struct doc_context *context, struct bson user, struct scram_verifier *out)
{
    struct bson keys = bson_get(bson_get(user, "credentials"), "SCRAM-SHA-256");
    int64_t iterations = 0;
    if (!bson_whole(bson_get(keys, "iterationCount"), &iterations) ||
        !scram_verifier_parse(
            bytes_str(arena_printf(&context->arena, "SCRAM-SHA-256$%lld:%s$%s:%s", (long long)iterations,
                                   text_of(keys, "salt"), text_of(keys, "storedKey"), text_of(keys, "serverKey"))),
            out))
        doc_fail(context, DOC_BAD_VALUE, "it has no valid password for SCRAM-SHA-256");
}

/* A role that does not exist is passed over: it was left out, or belongs to a database that was not dumped. */
static void add_memberships(struct role_changes *changes, const char *member, struct bson dumped)
{
    struct doc_context *context = &changes->command->context;
    struct doc_builder known = doc_begin(context, BSON_ARRAY);
    for (struct bson_field one = bson_fields(bson_get(dumped, "roles")); doc_poll(context) && bson_next(&one);)
        if (mongo_knows_role(changes->command, text_of(one.value, "role"), text_of(one.value, "db")))
            doc_put(&known, "", one.value);
    mongo_change_roles(changes, POLICY_GRANT, member, doc_end(&known));
}

static void add_user(struct role_changes *changes, struct bson user)
{
    struct mongo_command *command = changes->command;
    const struct access *access = data_access(command->server->options.data);
    struct scram_verifier password = {0};
    bool is_external = strcmp(text_of(user, "db"), "$external") == 0;
    if (!policy_has_users(access_policy(access)))
        doc_fail(&command->context, DOC_BAD_VALUE,
                 "the cluster's first user would turn logins on in the middle of the restore; create an "
                 "administrator, and restore with its login");
    if (!is_external) read_password(&command->context, user, &password);
    mongo_create_user(changes, text_of(user, "user"), text_of(user, "db"), is_external ? NULL : &password);
}

/* The changes that create a user or a role. The first names it. */
static struct role_changes changes_for(struct mongo_command *command, struct bson dumped)
{
    static const char *const refused_fields[] = {"authenticationRestrictions", "customData"};
    struct doc_context *context = &command->context;
    struct role_changes changes = {command};
    if (is_user(dumped)) {
        add_user(&changes, dumped);
    } else {
        const char *name = mongo_create_role(&changes, text_of(dumped, "role"), text_of(dumped, "db"));
        mongo_change_privileges(&changes, POLICY_GRANT, name, bson_get(dumped, "privileges"));
    }
    add_memberships(&changes, changes.items[0].role, dumped);
    for (size_t i = 0; i < ARRAY_COUNT(refused_fields); i++)
        if (bson_count(bson_get(dumped, refused_fields[i])) != 0) doc_unsupported(context, "field", refused_fields[i]);
    for (size_t i = 0; i < changes.count; i++)
        if (changes.items[i].verb == POLICY_CREATE_ROLE && !is_role_name(changes.items[i].role))
            doc_fail(context, DOC_BAD_VALUE, "\"%.100s\" is not a valid name", changes.items[i].role);
    return changes;
}

/* ---- the merge ---- */

struct dump {
    struct doc_list roles, users;
    bool replaces; /* mongorestore --drop */
    size_t left_out;
    const char *first_refusal;
};

static struct doc_list read_dumped(struct mongo_command *command, const char *field)
{
    struct doc_context *context = &command->context;
    const char *name = bson_text(command_field(command, field)), *database = bson_text(command_field(command, "db"));
    struct doc_builder filter = doc_begin(context, BSON_DOCUMENT);
    if (*name == 0) return (struct doc_list){0};
    if (strncmp(name, "admin.", strlen("admin.")) != 0) {
        doc_fail(context, DOC_BAD_VALUE, "%s must name a collection of the database admin", field);
        return (struct doc_list){0};
    }
    if (*database != 0) doc_put_text(&filter, "db", database);
    struct collection *collection = collection_open(context, command->table, "admin", name + strlen("admin."), false);
    if (!user_dump_is_in(collection))
        doc_fail(context, DOC_BAD_VALUE,
                 "%s must be admin.tempusers or admin.temproles, which only administrators write", field);
    if (!collection_require_stored(collection)) return (struct doc_list){0};
    return collection_find(collection, (struct selection){.filter = filter_parse(context, doc_end(&filter))});
}

static void read_dump(struct mongo_command *command, void *ctx)
{
    struct dump *dump = ctx;
    dump->roles = read_dumped(command, "tempRolesCollection");
    dump->users = read_dumped(command, "tempUsersCollection");
}

static const struct policy *policy_of(struct mongo_command *command)
{
    return access_policy(data_access(command->server->options.data));
}

static uint64_t caller_id(struct mongo_command *command) { return data_principal(command->context.session).role_id; }

static const char *name_of_role(struct mongo_command *command, struct bson role)
{
    return arena_printf(&command->context.arena, "%s@%s", text_of(role, "role"), text_of(role, "db"));
}

/* As in MongoDB, a restore without --drop passes over what exists. But a user's name is unique in the whole cluster here, so a user of
 * that name is the dump's only if it has the dump's password, or runs this restore. */
static bool already_exists(struct mongo_command *command, const struct dump *dump, struct bson dumped)
{
    const char *name = is_user(dumped) ? text_of(dumped, "user") : name_of_role(command, dumped);
    const struct role *role = policy_role_named(policy_of(command), bytes_str(name));
    struct scram_verifier password = {0};
    if (role == NULL) return false;
    if (!is_user(dumped)) return !dump->replaces;
    if (role->id == caller_id(command)) return true;
    if (strcmp(text_of(dumped, "db"), "$external") != 0) read_password(&command->context, dumped, &password);
    return role->can_log_in && memcmp(role->password.stored_key, password.stored_key, sizeof password.stored_key) == 0;
}

/* Applies the changes. An error that only concerns this user or role is noted in the dump and cleared. */
static bool apply(struct dump *dump, struct role_changes changes, struct bson dumped, struct arena_mark mark)
{
    struct doc_context *context = &changes.command->context;
    const char *kind = is_user(dumped) ? "user" : "role";
    mongo_commit_changes(&changes);
    if (doc_ok(context)) {
        arena_release(&context->arena, mark);
        return true;
    }
    if (context->status != ST_OK || context->code == DOC_MEMORY_EXCEEDED) return false;
    diag(DIAG_WARN, "documents.users_not_restored client=%s", changes.command->peer);
    if (dump->left_out++ == 0)
        dump->first_refusal = arena_printf(&context->arena, "the %s %.64s@%.64s is not restored: %s", kind,
                                           text_of(dumped, kind), text_of(dumped, "db"), context->message);
    doc_clear_error(context);
    return false;
}

/* Leaves in the list those that it has created. */
static void create_each(struct mongo_command *command, struct dump *dump, struct doc_list *list)
{
    size_t total = list->count;
    list->count = 0;
    for (size_t i = 0; i < total && doc_poll(&command->context); i++) {
        struct arena_mark mark = arena_mark(&command->context.arena);
        struct bson dumped = list->entries[i].value;
        if (!already_exists(command, dump, dumped) && apply(dump, changes_for(command, dumped), dumped, mark))
            list->entries[list->count++] = list->entries[i];
    }
}

/* A role may inherit from one that came after it in the dump. */
static void link_roles(struct mongo_command *command, struct dump *dump)
{
    for (size_t i = 0; i < dump->roles.count && doc_poll(&command->context); i++) {
        struct arena_mark mark = arena_mark(&command->context.arena);
        struct role_changes changes = {command};
        struct bson role = dump->roles.entries[i].value;
        if (is_user(role)) continue;
        add_memberships(&changes, name_of_role(command, role), role);
        apply(dump, changes, role, mark);
    }
}

/* Users belong to all protocols, so a dump of MongoDB's must not drop them. */
static void refuse_dropping(struct mongo_command *command)
{
    const struct policy *policy = policy_of(command);
    for (size_t i = 0; i < policy->role_count && doc_ok(&command->context); i++)
        if (policy->roles[i].can_log_in && policy->roles[i].id != caller_id(command))
            doc_fail(&command->context, DOC_BAD_VALUE,
                     "--drop would remove or replace the user \"%s\", which a restore never does. " ADVICE,
                     policy->roles[i].name);
}

void mongo_restore_users(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct dump dump = {.replaces = bson_is_true(command_field(command, "drop"))};
    if (data_access(command->server->options.data) == NULL || !mongo_administers_cluster(command)) {
        doc_fail(context, DOC_BAD_VALUE, "only an administrator restores users and roles. " ADVICE);
        return;
    }
    if (!mongo_atomically(command, read_dump, &dump)) return;
    if (dump.replaces) refuse_dropping(command);
    create_each(command, &dump, &dump.roles);
    link_roles(command, &dump);
    create_each(command, &dump, &dump.users);
    if (dump.left_out != 0 && doc_ok(context))
        doc_fail(context, DOC_BAD_VALUE, "%.190s (%zu left out in all). " ADVICE, dump.first_refusal, dump.left_out);
}
