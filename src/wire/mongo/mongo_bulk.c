/* mongo_bulk.c - bulkWrite: inserts, updates and deletes on many collections in one command.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The form and the privileges of all operations are checked before the first runs. Each update and delete is atomic, and so is
 * each run of inserts into one collection. */
#include "document/value/spool.h"
#include "wire/mongo/mongo_write_internal.h"

enum { INSERT_RUN_MAX = 10000 };

struct bulk {
    struct mongo_command *command;
    struct doc_list operations, namespaces;
    struct spool *results;
    struct change_groups groups;
    bool errors_only, ordered;
    size_t errors, inserted, matched, modified, upserted, deleted;
};

static bool goes_on(struct bulk *bulk)
{
    return doc_poll(&bulk->command->context) && !(bulk->ordered && bulk->errors != 0);
}

/* An operation's first field has its kind for a name, and the position of its namespace for a value. */
static struct bson_field kind_of(const struct bulk *bulk, size_t index)
{
    return bson_first(bulk->operations.entries[index].value);
}

static const char *namespace_of(const struct bulk *bulk, size_t index)
{
    struct doc_context *context = &bulk->command->context;
    int64_t position = -1;
    if (bson_whole(kind_of(bulk, index).value, &position) && position >= 0 && (size_t)position < bulk->namespaces.count)
        return bson_text(bson_get(bulk->namespaces.entries[position].value, "ns"));
    doc_fail(context, DOC_BAD_VALUE, "operation %zu of bulkWrite has an invalid nsInfo index", index);
    return "";
}

static struct write_target target_of(const struct bulk *bulk, size_t index)
{
    struct doc_context *context = &bulk->command->context;
    const char *ns = namespace_of(bulk, index), *name = doc_path_tail(ns);
    const char *database = arena_string(&context->arena, doc_path_head(ns));
    if (name == NULL || !collection_name_is_valid(database, name))
        doc_fail(context, DOC_INVALID_NAMESPACE, "Invalid namespace specified for bulkWrite: '%s'", ns);
    return (struct write_target){
        database, doc_of(context, "bulkWrite", doc_string(context, bytes_str(name != NULL ? name : "")))};
}

static void check_operation(const struct bulk *bulk, size_t index)
{
    struct doc_context *context = &bulk->command->context;
    struct bson operation = bulk->operations.entries[index].value;
    const char *kind = kind_of(bulk, index).name;
    unsigned privileges = MAY_INSERT;
    if (strcmp(kind, "insert") == 0) {
        doc_check_fields(context, operation, kind, "insert document");
        doc_expect(context, bson_get(operation, "document"), BSON_DOCUMENT, "document");
    } else if (strcmp(kind, "update") == 0) {
        doc_check_fields(context, operation, kind,
                         "update filter updateMods multi upsert arrayFilters hint collation sort");
        privileges = MAY_READ | MAY_UPDATE | (bson_is_true(bson_get(operation, "upsert")) ? MAY_INSERT : 0);
    } else if (strcmp(kind, "delete") == 0) {
        doc_check_fields(context, operation, kind, "delete filter multi hint collation");
        privileges = MAY_READ | MAY_DELETE;
    } else {
        doc_fail(context, DOC_FAILED_TO_PARSE, "an operation of bulkWrite begins with insert, update or delete");
    }
    if (privileges != MAY_INSERT) doc_expect(context, bson_get(operation, "filter"), BSON_DOCUMENT, "filter");
    struct write_target target = target_of(bulk, index);
    if (doc_ok(context)) mongo_require(bulk->command, target.database, privileges);
}

/* `error` is an element of writeErrors, or missing. */
static void add_result(struct bulk *bulk, size_t index, struct effect effect, struct bson error)
{
    struct doc_context *context = &bulk->command->context;
    bool failed = error.type != BSON_MISSING, upserted = effect.upserted_id.type != BSON_MISSING;
    bulk->errors += failed;
    if (!doc_ok(context) || (bulk->errors_only && !failed)) return;
    struct doc_builder result = doc_begin(context, BSON_DOCUMENT);
    doc_put(&result, "ok", doc_double(context, !failed));
    doc_put_integer(&result, "idx", (int64_t)index);
    for (struct bson_field field = bson_fields(error); bson_next(&field);)
        if (!doc_name_in(field.name, "index codeName")) doc_put(&result, field.name, field.value);
    doc_put_integer(&result, "n", (int64_t)(effect.matched + upserted));
    if (strcmp(kind_of(bulk, index).name, "update") == 0)
        doc_put_integer(&result, "nModified", (int64_t)effect.modified);
    if (upserted) doc_put(&result, "upserted", doc_of(context, "_id", effect.upserted_id));
    spool_add(context, bulk->results, (struct bytes){0}, doc_end(&result).data);
}

static bool continues_run(const struct bulk *bulk, size_t first, size_t index)
{
    return index < MIN(bulk->operations.count, first + INSERT_RUN_MAX) &&
           strcmp(kind_of(bulk, index).name, "insert") == 0 &&
           bson_number(kind_of(bulk, index).value) == bson_number(kind_of(bulk, first).value);
}

/* Returns the number of operations in the run. */
static size_t run_inserts(struct bulk *bulk, size_t first)
{
    struct doc_context *context = &bulk->command->context;
    struct doc_list documents = {0};
    for (size_t i = first; continues_run(bulk, first, i); i++)
        doc_list_add(context, &documents, bson_get(bulk->operations.entries[i].value, "document"));
    struct bson result = mongo_insert_once(bulk->command, first, target_of(bulk, first), documents);
    struct bson error_of_all = doc_ok(context) ? BSON_NONE : mongo_take_write_error(context, 0, bulk->errors);
    struct bson_field next_error = bson_first(bson_get(result, "writeErrors"));
    bool has_error = next_error.value.type != BSON_MISSING;
    for (size_t i = 0; i < documents.count && goes_on(bulk); i++) {
        struct bson error = error_of_all;
        if (has_error && bson_number(bson_get(next_error.value, "index")) == i) {
            error = next_error.value;
            has_error = bson_next(&next_error);
        }
        bulk->inserted += error.type == BSON_MISSING;
        add_result(bulk, first + i, (struct effect){.matched = error.type == BSON_MISSING}, error);
    }
    return documents.count;
}

static bool parse_change(void *ctx, size_t index, struct change *out)
{
    const struct bulk *bulk = ctx;
    struct doc_context *context = &bulk->command->context;
    if (strcmp(kind_of(bulk, index).name, "insert") == 0) return false;
    struct bson operation = bulk->operations.entries[index].value;
    bool updates = strcmp(kind_of(bulk, index).name, "update") == 0;
    struct change change = {.target = target_of(bulk, index),
                            .query = bson_get(operation, "filter"),
                            .order = bson_get(operation, "sort"),
                            .array_filters = bson_get(operation, "arrayFilters"),
                            .hint = bson_get(operation, "hint"),
                            .collation = bson_get(operation, "collation"),
                            .update = updates ? bson_or_null(bson_get(operation, "updateMods")) : BSON_NONE,
                            .many = bson_is_true(bson_get(operation, "multi")),
                            .upsert = bson_is_true(bson_get(operation, "upsert"))};
    change.target.body = doc_path_set(context, change.target.body, "let", command_field(bulk->command, "let"));
    *out = change;
    return true;
}

static void run_change(struct bulk *bulk, size_t index)
{
    struct doc_context *context = &bulk->command->context;
    bool updates = strcmp(kind_of(bulk, index).name, "update") == 0;
    struct effect effect = mongo_change_in_batch(bulk->command, &bulk->groups, index);
    *(updates ? &bulk->matched : &bulk->deleted) += effect.matched;
    if (updates) bulk->modified += effect.modified;
    bulk->upserted += effect.upserted_id.type != BSON_MISSING;
    add_result(bulk, index, effect, doc_ok(context) ? BSON_NONE : mongo_take_write_error(context, index, bulk->errors));
}

static struct doc_list read_namespaces(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_list all = command->message.namespaces;
    if (all.count == 0 && doc_expect(context, command_field(command, "nsInfo"), BSON_ARRAY, "nsInfo"))
        all = doc_list_of(context, command_field(command, "nsInfo"));
    for (size_t i = 0; i < all.count && doc_poll_at(context, i); i++)
        doc_check_fields(context, all.entries[i].value, "nsInfo", "ns");
    return all;
}

void mongo_bulk_write(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    if (strcmp(command->message.database, "admin") != 0)
        doc_fail(context, DOC_UNAUTHORIZED, "bulkWrite may only be run against the admin database.");
    struct bulk bulk = {.command = command,
                        .operations = mongo_statements(command, "ops"),
                        .errors_only = bson_is_true(command_field(command, "errorsOnly")),
                        .ordered = mongo_is_ordered(command)};
    struct bson batch_size = bson_get(command_field(command, "cursor"), "batchSize");
    bulk.namespaces = read_namespaces(command);
    doc_size(context, batch_size, "batchSize");
    struct arena_mark mark = arena_mark(&context->arena);
    for (size_t i = 0; i < bulk.operations.count && doc_poll(context); i++) {
        arena_release(&context->arena, mark);
        check_operation(&bulk, i);
    }
    if (!doc_ok(context)) return;
    bulk.results = spool_new(context, 0);
    bulk.groups = (struct change_groups){parse_change, &bulk, bulk.operations.count};
    mark = arena_mark(&context->arena);
    for (size_t i = 0; i < bulk.operations.count && goes_on(&bulk);) {
        arena_release(&context->arena, mark);
        if (strcmp(kind_of(&bulk, i).name, "insert") == 0) i += run_inserts(&bulk, i);
        else run_change(&bulk, i++);
    }
    buf_deinit(&bulk.groups.results);
    mongo_reply_spool(command, bulk.results,
                      bson_is_nullish(batch_size) ? doc_integer(context, MONGO_BATCH_MAX) : batch_size);
    doc_put_integer(&command->reply, "nErrors", (int64_t)bulk.errors);
    doc_put_integer(&command->reply, "nInserted", (int64_t)bulk.inserted);
    doc_put_integer(&command->reply, "nMatched", (int64_t)bulk.matched);
    doc_put_integer(&command->reply, "nModified", (int64_t)bulk.modified);
    doc_put_integer(&command->reply, "nUpserted", (int64_t)bulk.upserted);
    doc_put_integer(&command->reply, "nDeleted", (int64_t)bulk.deleted);
}
