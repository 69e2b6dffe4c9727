/* mongo_oplog.c - applyOps, with which mongorestore replays the writes that were made during a dump.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each entry becomes an ordinary command of the same user, so grants, validators and the audit log apply. The dump may
 * already show an entry's effect, or a later one. So an insert replaces, and what is absent or exists already is no error. */
#include "document/language/oplog_diff.h"
#include "wire/mongo/mongo_internal.h"

#define VIEWS "system.views" /* MongoDB logs a change of a view as a write to this collection */

struct replay {
    struct mongo_command *command;
    struct doc_context *context;
    const char *database, *collection;
};

/* Returns false if it has failed, even with the tolerated code. */
static bool run(const struct replay *replay, struct doc_builder *body, enum doc_code tolerated)
{
    struct mongo_command *outer = replay->command, *inner = ARENA_NEW(&replay->context->arena, struct mongo_command);
    doc_put(body, "writeConcern", command_field(outer, "writeConcern"));
    doc_put(body, "maxTimeMS", command_field(outer, "maxTimeMS"));
    if (!doc_ok(replay->context)) return false;
    *inner = *outer;
    inner->context = (struct doc_context){0};
    inner->message = (struct mongo_message){.body = doc_end(body), .database = replay->database};
    mongo_command_run(inner);
    struct bson reply = doc_end(&inner->reply), error = doc_path_get(reply, "writeErrors.0");
    if (error.type == BSON_MISSING) error = bson_get(reply, "writeConcernError");
    if (error.type != BSON_MISSING)
        doc_fail(&inner->context, (enum doc_code)bson_double(bson_get(error, "code")), "%s",
                 bson_text(bson_get(error, "errmsg")));
    if (!doc_ok(&inner->context) && inner->context.code != tolerated)
        doc_fail(replay->context, inner->context.code, "%s", inner->context.message);
    outer->operation_time = MAX(outer->operation_time, inner->operation_time);
    arena_deinit(&inner->context.arena);
    return doc_ok(&inner->context);
}

static struct bson array_of(struct doc_context *context, struct bson element)
{
    return doc_array_of(context, (struct doc_list){&(struct doc_entry){element}, 1});
}

static void put_except(struct doc_builder *into, struct bson document, const char *names)
{
    for (struct bson_field field = bson_fields(document); bson_next(&field);)
        if (!doc_name_in(field.name, names)) doc_put(into, field.name, field.value);
}

/* ---- documents and views. A missing change deletes ---- */

static struct bson update_of(struct doc_context *context, struct bson change)
{
    struct bson version = bson_get(change, "$v");
    if (version.type == BSON_MISSING) return change;
    if (bson_double(version) == 1) return doc_path_set(context, change, "$v", BSON_NONE);
    return array_of(context, doc_of(context, OPLOG_UPDATE_STAGE, doc_of(context, "oplogUpdate", change)));
}

static void change_document(const struct replay *replay, struct bson id, struct bson change, bool upserts)
{
    struct doc_context *context = replay->context;
    struct doc_builder body = doc_begin(context, BSON_DOCUMENT), statement = doc_begin(context, BSON_DOCUMENT);
    doc_put(&statement, "q", doc_of(context, "_id", doc_of(context, "$eq", id)));
    if (change.type == BSON_MISSING) {
        doc_put_integer(&statement, "limit", 1);
        doc_put_text(&body, "delete", replay->collection);
        doc_put(&body, "deletes", array_of(context, doc_end(&statement)));
    } else {
        doc_put(&statement, "u", update_of(context, change));
        doc_put(&statement, "upsert", bson_bool(upserts));
        doc_put_text(&body, "update", replay->collection);
        doc_put(&body, "updates", array_of(context, doc_end(&statement)));
        doc_put(&body, "bypassEmptyTsReplacement", bson_bool(true));
        doc_put(&body, "bypassDocumentValidation", command_field(replay->command, "bypassDocumentValidation"));
    }
    run(replay, &body, 0);
}

static void change_view(const struct replay *replay, struct bson id, struct bson definition)
{
    struct doc_builder body = doc_begin(replay->context, BSON_DOCUMENT);
    const char *name = doc_path_tail(bson_text(id));
    if (name == NULL || (definition.type != BSON_MISSING && bson_get(definition, "viewOn").type != BSON_STRING)) {
        doc_fail(replay->context, DOC_BAD_VALUE,
                 "an oplog entry for " VIEWS " needs the view's namespace as _id, and its whole definition");
        return;
    }
    doc_put_text(&body, definition.type != BSON_MISSING ? "create" : "drop", name);
    put_except(&body, definition, "_id");
    if (run(replay, &body, DOC_NAMESPACE_EXISTS)) return;
    body = doc_begin(replay->context, BSON_DOCUMENT);
    doc_put_text(&body, "collMod", name);
    put_except(&body, definition, "_id collation");
    run(replay, &body, 0);
}

/* ---- commands ---- */

static void apply_all(struct mongo_command *command, struct bson entries);

static void apply_command(const struct replay *replay, struct bson logged)
{
    struct doc_context *context = replay->context;
    struct doc_builder body = doc_begin(context, BSON_DOCUMENT), index = doc_begin(context, BSON_DOCUMENT);
    struct bson_field first = bson_first(logged);
    if (doc_name_in(first.name, "startIndexBuild abortIndexBuild dbCheck") ||
        doc_name_in(bson_text(first.value), VIEWS " system.users system.roles"))
        return;
    if (strcmp(first.name, "applyOps") == 0) {
        if (doc_check_fields(context, logged, "a nested applyOps", "applyOps")) apply_all(replay->command, first.value);
    } else if (doc_name_in(first.name, "createIndexes commitIndexBuild")) {
        struct bson many = bson_get(logged, "indexes"), one = bson_get(logged, "spec");
        put_except(&index, one.type != BSON_MISSING ? one : logged, first.name);
        doc_put(&body, "createIndexes", first.value);
        doc_put(&body, "indexes", many.type != BSON_MISSING ? many : array_of(context, doc_end(&index)));
        run(replay, &body, 0);
    } else if (doc_name_in(first.name, "create collMod drop dropDatabase dropIndexes deleteIndexes renameCollection")) {
        put_except(&body, logged,
                   "temp stayTemp " MONGO_COMMON_FIELDS); /* $out fills a temporary collection, and renames it */
        run(replay, &body, strcmp(first.name, "create") == 0 ? DOC_NAMESPACE_EXISTS : DOC_NAMESPACE_NOT_FOUND);
        if (context->code == DOC_INDEX_NOT_FOUND) doc_clear_error(context);
    } else {
        doc_unsupported(context, "in an oplog entry, the command", first.name);
    }
}

/* ---- entries ---- */

static void apply_entry(struct mongo_command *command, struct bson entry)
{
    struct doc_context *context = &command->context;
    const char *kind = bson_text(bson_get(entry, "op")), *name = bson_text(bson_get(entry, "ns"));
    struct replay replay = {command, context, arena_string(&context->arena, doc_path_head(name)), doc_path_tail(name)};
    struct bson object = bson_get(entry, "o"), id = bson_get(*kind == 'u' ? bson_get(entry, "o2") : object, "_id");
    /* These two collections hold the other server's own state. */
    if (strcmp(kind, "n") == 0 || doc_name_in(name, "admin.system.keys admin.system.version")) return;
    /* Users and roles, whose _id is DATABASE.NAME, are left out like those of the dump itself. */
    if (doc_name_in(name, "admin.system.users admin.system.roles") && id.type == BSON_STRING) return;
    if (!doc_name_in(kind, "i u d c")) doc_unsupported(context, "in an oplog entry, the operation", kind);
    else if (replay.collection == NULL)
        doc_fail(context, DOC_INVALID_NAMESPACE, "an oplog entry has the invalid namespace '%s'", name);
    else if (!doc_expect(context, object, BSON_DOCUMENT, "the field 'o' of an oplog entry")) return;
    else if (*kind == 'c') apply_command(&replay, object);
    else if (id.type == BSON_MISSING) doc_fail(context, DOC_BAD_VALUE, "an oplog entry for '%s' has no _id", name);
    else if (strcmp(replay.collection, VIEWS) == 0) change_view(&replay, id, *kind != 'd' ? object : BSON_NONE);
    else if (bytes_equal(doc_path_head(replay.collection), BYTES_LIT("system")) &&
             strcmp(replay.collection, "system.js") != 0)
        doc_unsupported(context, "in an oplog entry, the collection", name);
    else
        change_document(&replay, id, *kind != 'd' ? object : BSON_NONE,
                        *kind == 'i' || bson_is_true(bson_get(entry, "b")));
}

static void apply_all(struct mongo_command *command, struct bson entries)
{
    struct doc_context *context = &command->context;
    doc_expect(context, entries, BSON_ARRAY, "applyOps");
    if (bson_count(entries) > MONGO_BATCH_MAX)
        doc_fail(context, DOC_BAD_VALUE, "applyOps takes at most %d entries", MONGO_BATCH_MAX);
    for (struct bson_field entry = bson_fields(entries); bson_next(&entry) && doc_poll(context); fiber_yield()) {
        struct arena_mark mark = arena_mark(&context->arena);
        apply_entry(command, entry.value);
        arena_release(&context->arena, mark);
    }
}

void mongo_apply_ops(struct mongo_command *command)
{
    struct bson entries = command_field(command, "applyOps");
    struct doc_builder results = doc_begin(&command->context, BSON_ARRAY);
    apply_all(command, entries);
    for (struct bson_field entry = bson_fields(entries); bson_next(&entry) && doc_ok(&command->context);)
        doc_put(&results, "", bson_bool(true));
    doc_put_integer(&command->reply, "applied", (int64_t)results.count);
    doc_put(&command->reply, "results", doc_end(&results));
}
