/* mongo_write.c - insert, update, delete and findAndModify. Each statement of a batch is atomic.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/keys_ahead.h"
#include "wire/mongo/mongo_write_internal.h"

enum { ERRORS_IN_FULL = 1000 }; /* later errors of a batch have no text, so that the reply stays small */

struct batch {
    struct doc_list statements;
    struct doc_builder errors;
    bool ordered;
};

static struct write_target target_of(const struct mongo_command *command)
{
    return (struct write_target){command->message.database, command->message.body};
}

bool mongo_is_ordered(const struct mongo_command *command)
{
    struct bson ordered = command_field(command, "ordered");
    return ordered.type == BSON_MISSING || bson_is_true(ordered) || command->in_transaction;
}

struct doc_list mongo_statements(struct mongo_command *command, const char *name)
{
    struct doc_context *context = &command->context;
    struct doc_list statements = command->message.sequence;
    if (command->message.sequence_name == NULL && doc_expect(context, command_field(command, name), BSON_ARRAY, name))
        statements = doc_list_of(context, command_field(command, name));
    if (statements.count == 0 || statements.count > MONGO_BATCH_MAX)
        doc_fail(context, DOC_BAD_VALUE, "Write batch sizes must be between 1 and %d", MONGO_BATCH_MAX);
    return statements;
}

static struct batch batch_begin(struct mongo_command *command, struct doc_list statements)
{
    return (struct batch){statements, doc_begin(&command->context, BSON_ARRAY), mongo_is_ordered(command)};
}

struct bson mongo_take_write_error(struct doc_context *context, size_t index, size_t errors_before)
{
    if (context->status != ST_OK || context->code == DOC_MEMORY_EXCEEDED) return BSON_NONE;
    struct doc_builder error = doc_begin(context, BSON_DOCUMENT);
    if (errors_before >= ERRORS_IN_FULL) {
        context->message[0] = 0;
        context->duplicate_pattern = context->duplicate_value = context->error_info = BSON_NONE;
    }
    doc_put_integer(&error, "index", (int64_t)index);
    mongo_put_error(&error, context);
    doc_clear_error(context);
    return doc_end(&error);
}

/* Moves a statement's error into the reply, and returns whether the batch goes on. */
static bool batch_goes_on(struct batch *batch, size_t index)
{
    struct doc_context *context = batch->errors.context;
    if (doc_ok(context)) return true;
    doc_put(&batch->errors, "", mongo_take_write_error(context, index, batch->errors.count));
    return doc_ok(context) && !batch->ordered;
}

static void batch_end(struct doc_builder *reply, struct batch *batch, size_t count)
{
    doc_put_integer(reply, "n", (int64_t)count);
    if (batch->errors.count != 0) doc_put(reply, "writeErrors", doc_end(&batch->errors));
}

/* In a whole document that a client gives, a top-level Timestamp(0, 0) stands for the present. */
static struct bson fill_timestamps(struct mongo_command *command, struct bson document)
{
    struct doc_context *context = &command->context;
    uint64_t *last = &command->server->last_stamp;
    struct bson filled = document;
    for (struct bson_field field = bson_fields(document); document.type == BSON_DOCUMENT && bson_next(&field);) {
        if (field.value.type != BSON_TIMESTAMP || get_u64(field.value.data.p) != 0 || strcmp(field.name, "_id") == 0)
            continue;
        if (bson_is_true(command_field(command, "bypassEmptyTsReplacement"))) break;
        if (filled.data.p == document.data.p) filled = doc_copy(context, document);
        *last = MAX(*last + 1, doc_stamp_of_time(hlc_from_ms(context->now_ms)));
        put_u64((uint8_t *)filled.data.p + (field.value.data.p - document.data.p), *last);
    }
    return filled;
}

/* ---- insert ---- */

struct insertion {
    struct write_target target;
    struct batch batch;
    bool deferred;
};

static void lock_page(struct collection *collection, struct doc_list documents, size_t first)
{
    keys_ahead_deinit(collection->ahead);
    for (size_t i = first; i < MIN(documents.count, first + KEYS_AHEAD_DOCUMENTS); i++)
        keys_ahead_want_unique(collection->ahead, collection, documents.entries[i].value);
    keys_ahead_read(collection->ahead, collection);
}

static struct bson insert_all(struct mongo_command *command, void *ctx)
{
    struct insertion *insertion = ctx;
    struct doc_context *context = &command->context;
    struct collection *collection = mongo_open_in(command, insertion->target.database, insertion->target.body, true);
    collection_create(collection);
    if (command->collection_id == 0) command->collection_id = mongo_collection_id(collection); /* it is new */
    insertion->batch.errors = doc_begin(context, BSON_ARRAY);
    struct keys_ahead ahead = {0};
    if (!insertion->deferred && insertion->batch.statements.count > 1) collection->ahead = &ahead;
    size_t count = 0;
    for (size_t i = 0; i < insertion->batch.statements.count && doc_poll(context); i++) {
        if (collection->ahead != NULL && i % KEYS_AHEAD_DOCUMENTS == 0)
            lock_page(collection, insertion->batch.statements, i);
        struct arena_mark mark = arena_mark(&context->arena);
        struct bson document = collection_prepare(
            context, fill_timestamps(command, insertion->batch.statements.entries[i].value));
        collection_write(collection, BSON_NONE, document, insertion->deferred);
        if (doc_ok(context)) {
            count++;
            arena_release(&context->arena, mark);
        }
        if (!batch_goes_on(&insertion->batch, i)) break;
    }
    collection->ahead = NULL;
    keys_ahead_deinit(&ahead);
    struct doc_builder result = doc_begin(context, BSON_DOCUMENT);
    batch_end(&result, &insertion->batch, count);
    return doc_end(&result);
}

/* The first attempt leaves duplicates for the commit to find. If there is one, the second checks each document. */
struct bson mongo_insert_once(struct mongo_command *command, size_t statement, struct write_target target,
                              struct doc_list documents)
{
    struct insertion insertion = {target, batch_begin(command, documents), !command->in_transaction};
    struct bson result = mongo_write_once(command, statement, insert_all, &insertion);
    if (command->context.status == ST_EXISTS && insertion.deferred) {
        doc_clear_error(&command->context);
        insertion.deferred = false;
        result = mongo_write_once(command, statement, insert_all, &insertion);
    }
    return result;
}

void mongo_insert(struct mongo_command *command)
{
    struct bson result = mongo_insert_once(command, 0, target_of(command), mongo_statements(command, "documents"));
    for (struct bson_field field = bson_fields(result); bson_next(&field);)
        doc_put(&command->reply, field.name, field.value);
}

/* ---- one change to the documents that match ---- */

static struct bson effect_encode(struct doc_context *context, struct effect effect)
{
    struct doc_builder fields = doc_begin(context, BSON_DOCUMENT);
    doc_put_integer(&fields, "n", (int64_t)effect.matched);
    doc_put_integer(&fields, "m", (int64_t)effect.modified);
    doc_put(&fields, "id", effect.upserted_id);
    doc_put(&fields, "value", effect.returned);
    return doc_end(&fields);
}

struct effect mongo_effect_of(struct bson result)
{
    return (struct effect){(size_t)bson_number(bson_get(result, "n")), (size_t)bson_number(bson_get(result, "m")),
                           bson_get(result, "id"), bson_get(result, "value")};
}

struct bson mongo_apply_change(struct mongo_command *command, void *ctx)
{
    const struct change *change = ctx;
    struct doc_context *context = &command->context;
    struct collection *collection = mongo_open_in(command, change->target.database, change->target.body, true);
    collection->ahead = change->group_keys;
    collection->is_optimistic = change->group_keys != NULL;
    collection_hint(collection, change->hint);
    if (change->collation.type != BSON_MISSING) collection_use_collation(collection, change->collation);
    const struct filter *filter = filter_parse(context, change->query);
    const struct projection *projection = projection_parse_find(context, change->fields, filter);
    struct collection_change parsed = {filter,       change->update, change->array_filters,    change->order,
                                       change->many, change->upsert, change->returns_document, change->returns_new};
    parsed.marks_fields = true;
    if (*bson_first(change->update).name != '$') parsed.update = fill_timestamps(command, change->update);
    struct effect effect = collection_change(collection, &parsed);
    if (command->collection_id == 0) command->collection_id = mongo_collection_id(collection); /* an upsert made it */
    if (effect.returned.type != BSON_MISSING && doc_ok(context))
        effect.returned = projection_apply(context, projection, effect.returned);
    return effect_encode(context, effect);
}

struct effect mongo_change_once(struct mongo_command *command, size_t statement, struct change *change)
{
    return mongo_effect_of(mongo_write_once(command, statement, mongo_apply_change, change));
}

static struct change parse_update(struct mongo_command *command, struct bson statement)
{
    struct change change = {.target = target_of(command),
                            .query = bson_get(statement, "q"),
                            .order = bson_get(statement, "sort"),
                            .update = bson_or_null(bson_get(statement, "u")),
                            .array_filters = bson_get(statement, "arrayFilters"),
                            .hint = bson_get(statement, "hint"),
                            .collation = bson_get(statement, "collation"),
                            .many = bson_is_true(bson_get(statement, "multi")),
                            .upsert = bson_is_true(bson_get(statement, "upsert"))};
    doc_check_fields(&command->context, statement, "update", "q u arrayFilters multi upsert hint collation sort");
    if (change.upsert) mongo_require(command, command->message.database, MAY_INSERT);
    return change;
}

static struct change parse_delete(struct mongo_command *command, struct bson statement)
{
    int64_t limit = 0;
    doc_check_fields(&command->context, statement, "delete", "q limit hint collation");
    if (!bson_whole(bson_get(statement, "limit"), &limit) || limit < 0 || limit > 1)
        doc_fail(&command->context, DOC_FAILED_TO_PARSE, "The limit field in delete objects must be 0 or 1");
    return (struct change){.target = target_of(command),
                           .query = bson_get(statement, "q"),
                           .hint = bson_get(statement, "hint"),
                           .collation = bson_get(statement, "collation"),
                           .many = limit == 0};
}

struct changes {
    struct mongo_command *command;
    struct doc_list statements;
    bool updates;
};

static bool parse_statement(void *ctx, size_t index, struct change *out)
{
    const struct changes *changes = ctx;
    struct bson statement = changes->statements.entries[index].value;
    *out = (changes->updates ? parse_update : parse_delete)(changes->command, statement);
    doc_expect(&changes->command->context, out->query, BSON_DOCUMENT, "q");
    return true;
}

static void run_changes(struct mongo_command *command, bool updates)
{
    struct doc_context *context = &command->context;
    struct batch batch = batch_begin(command, mongo_statements(command, updates ? "updates" : "deletes"));
    struct doc_builder upserted = doc_begin(context, BSON_ARRAY);
    struct changes changes = {command, batch.statements, updates};
    struct change_groups groups = {parse_statement, &changes, batch.statements.count};
    size_t matched = 0, modified = 0;
    for (size_t i = 0; i < batch.statements.count && doc_poll(context); i++) {
        struct arena_mark mark = arena_mark(&context->arena);
        struct effect effect = mongo_change_in_batch(command, &groups, i);
        if (!doc_ok(context)) {
            if (!batch_goes_on(&batch, i)) break;
            continue;
        }
        matched += effect.matched;
        modified += effect.modified;
        struct buf id = {0}; /* it outlives the statement's memory */
        buf_put_bytes(&id, effect.upserted_id.data);
        arena_release(&context->arena, mark);
        if (effect.upserted_id.type != BSON_MISSING) {
            struct doc_builder entry = doc_begin(context, BSON_DOCUMENT);
            doc_put_integer(&entry, "index", (int64_t)i);
            doc_put(&entry, "_id", (struct bson){effect.upserted_id.type, buf_view(&id)});
            doc_put(&upserted, "", doc_end(&entry));
        }
        buf_deinit(&id);
    }
    buf_deinit(&groups.results);
    batch_end(&command->reply, &batch, matched + upserted.count);
    if (updates) doc_put_integer(&command->reply, "nModified", (int64_t)modified);
    if (upserted.count != 0) doc_put(&command->reply, "upserted", doc_end(&upserted));
}

void mongo_update(struct mongo_command *command) { run_changes(command, true); }

void mongo_delete(struct mongo_command *command) { run_changes(command, false); }

void mongo_find_and_modify(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct change change = {.target = target_of(command),
                            .query = command_field(command, "query"),
                            .order = command_field(command, "sort"),
                            .array_filters = command_field(command, "arrayFilters"),
                            .update = command_field(command, "update"),
                            .fields = command_field(command, "fields"),
                            .upsert = bson_is_true(command_field(command, "upsert")),
                            .returns_document = true,
                            .returns_new = bson_is_true(command_field(command, "new"))};
    bool removes = bson_is_true(command_field(command, "remove"));
    if (removes != (change.update.type == BSON_MISSING) || (removes && (change.upsert || change.returns_new)))
        doc_fail(context, DOC_FAILED_TO_PARSE, "give either an update, or remove=true without new and upsert");
    struct effect effect = mongo_change_once(command, 0, &change);
    if (!doc_ok(context)) return;
    struct doc_builder outcome = doc_begin(context, BSON_DOCUMENT);
    doc_put_integer(&outcome, "n", effect.matched != 0 || effect.upserted_id.type != BSON_MISSING);
    if (!removes) doc_put(&outcome, "updatedExisting", bson_bool(effect.matched != 0));
    doc_put(&outcome, "upserted", effect.upserted_id);
    doc_put(&command->reply, "lastErrorObject", doc_end(&outcome));
    doc_put(&command->reply, "value", bson_or_null(effect.returned));
}
