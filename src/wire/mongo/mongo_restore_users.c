/* mongo_restore_users.c - the users and roles of a dump.
 * SPDX-License-Identifier: Apache-2.0
 *
 * mongorestore inserts them into admin.tempusers and admin.temproles, and then sends _mergeAuthzCollections. That creates each as
 * createUser or createRole would, and changes none that exists.
 *
 * The merge can't report those that it leaves out: mongorestore does not show its reply, and after an error it neither replays the
 * oplog nor builds the indexes. It does print a document that fails validation, and goes on. So each is already tried when it is
 * inserted, and fails validation there with the reason. */
#include "base/diag.h"
#include "document/user_dumps.h"
#include "wire/mongo/mongo_users_internal.h"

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
    if (data_access(command->server->options.data) == NULL || !mongo_administers_cluster(command)) {
        doc_fail(context, DOC_BAD_VALUE, "only an administrator of the cluster or the project creates one");
        return changes;
    }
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

/* Clears an error that only concerns this user or role, and gives a sentence about it. NULL if there is no such error. */
static const char *take_refusal(struct doc_context *context, struct bson dumped)
{
    if (doc_ok(context) || context->status != ST_OK || context->code == DOC_MEMORY_EXCEEDED) return NULL;
    const char *kind = is_user(dumped) ? "user" : "role";
    const char *sentence = arena_printf(&context->arena, "the %s %.100s@%.100s is not restored%s: %s", kind,
                                        text_of(dumped, kind), text_of(dumped, "db"),
                                        is_user(dumped) ? "" : ", and its members lack it", context->message);
    doc_clear_error(context);
    return sentence;
}

/* ---- the insert ---- */

static bool has_namesake(struct collection *users, struct bson user)
{
    struct doc_builder filter = doc_begin(users->context, BSON_DOCUMENT);
    doc_put(&filter, "user", bson_get(user, "user"));
    return collection_count(users, filter_parse(users->context, doc_end(&filter))) != 0;
}

void mongo_check_dumped(struct mongo_command *command, struct collection *collection, struct bson document)
{
    struct doc_context *context = &command->context;
    if (strcmp(collection->database, "admin") != 0 || !doc_ok(context)) return;
    const char *kind = is_user(document) ? "user" : "role";
    if (strcmp(collection->name, is_user(document) ? "tempusers" : "temproles") != 0 ||
        strcmp(text_of(document, "_id"),
               arena_printf(&context->arena, "%s.%s", text_of(document, "db"), text_of(document, kind))) != 0)
        return;
    changes_for(command, document);
    if (doc_ok(context) && is_user(document) && has_namesake(collection, document))
        doc_fail(context, DOC_BAD_VALUE, "a user of another database has the same name");
    const char *refusal = take_refusal(context, document);
    if (refusal != NULL) doc_fail(context, DOC_VALIDATION_FAILURE, "%s", refusal);
}

/* ---- the merge ---- */

struct dump {
    struct doc_list roles, users;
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

/* Applies the changes, and frees what was allocated since the mark. Returns false if they were not applied. */
static bool apply(struct role_changes changes, struct bson dumped, struct arena_mark mark)
{
    struct mongo_command *command = changes.command;
    mongo_commit_changes(&changes);
    const char *refusal = take_refusal(&command->context, dumped);
    if (refusal != NULL) diag(DIAG_WARN, "documents.users_not_restored client=%s", command->peer);
    if (doc_ok(&command->context)) arena_release(&command->context.arena, mark);
    return refusal == NULL && doc_ok(&command->context);
}

/* Takes those that it leaves out from the list, and returns how many they were. */
static size_t create_each(struct mongo_command *command, struct doc_list *list)
{
    size_t total = list->count;
    list->count = 0;
    for (size_t i = 0; i < total && doc_poll(&command->context); i++) {
        struct arena_mark mark = arena_mark(&command->context.arena);
        if (apply(changes_for(command, list->entries[i].value), list->entries[i].value, mark))
            list->entries[list->count++] = list->entries[i];
    }
    return total - list->count;
}

/* A role may inherit from one that came after it in the dump. */
static void link_roles(struct mongo_command *command, struct doc_list roles)
{
    struct arena *arena = &command->context.arena;
    for (size_t i = 0; i < roles.count && doc_poll(&command->context); i++) {
        struct arena_mark mark = arena_mark(arena);
        struct role_changes changes = {command};
        struct bson role = roles.entries[i].value;
        if (is_user(role)) continue;
        add_memberships(&changes, arena_printf(arena, "%s@%s", text_of(role, "role"), text_of(role, "db")), role);
        apply(changes, role, mark);
    }
}

void mongo_restore_users(struct mongo_command *command)
{
    struct dump dump = {0};
    if (!mongo_administers_cluster(command)) {
        doc_put_text(&command->reply, "note", "only an administrator restores users and roles");
        return;
    }
    if (!mongo_atomically(command, read_dump, &dump)) return;
    size_t left_out = create_each(command, &dump.roles);
    link_roles(command, dump.roles);
    left_out += create_each(command, &dump.users);
    if (left_out != 0)
        doc_put_text(&command->reply, "note",
                     arena_printf(&command->context.arena, "%zu users or roles are not restored", left_out));
}
