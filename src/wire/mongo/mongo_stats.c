/* mongo_stats.c - the sizes of collections and databases, and validate.
 * SPDX-License-Identifier: Apache-2.0
 *
 * No write keeps a count, which all writers of a collection would have to lock. So these commands read what they measure. */
#include "sql/session/commands/compaction.h"
#include "wire/mongo/mongo_internal.h"

struct sizes {
    struct range_size documents;
    uint64_t index_bytes;
    struct bson by_index;
};

static struct sizes measure(struct collection *collection, int64_t scale)
{
    struct doc_builder by_index = doc_begin(collection->context, BSON_DOCUMENT);
    struct sizes sizes = {0};
    for (size_t i = 0; i < collection->index_count && !collection->is_view; i++) {
        struct range_size size = collection_measure(collection, i, UINT64_MAX);
        uint64_t bytes = size.key_bytes + (i != 0 ? size.value_bytes : 0);
        if (i == 0) sizes.documents = size;
        sizes.index_bytes += bytes;
        if (i >= collection_id_index(collection))
            doc_put_integer(&by_index, bson_text(bson_get(collection->indexes[i].definition, "name")),
                            (int64_t)bytes / scale);
    }
    sizes.by_index = doc_end(&by_index);
    return sizes;
}

static int64_t scale_of(struct doc_context *context, struct bson scale)
{
    if (bson_is_nullish(scale)) return 1;
    if (bson_is_number(scale) && bson_number(scale) >= 1) return (int64_t)MIN(bson_number(scale), INT32_MAX);
    doc_fail(context, DOC_BAD_VALUE, "scale must be a number of at least 1");
    return 1;
}

static void put_totals(struct doc_builder *into, const struct sizes *sizes, int64_t scale)
{
    int64_t count = (int64_t)sizes->documents.count, bytes = (int64_t)sizes->documents.value_bytes;
    doc_put_integer(into, "avgObjSize", count != 0 ? bytes / count : 0);
    doc_put_integer(into, "storageSize", bytes / scale);
    doc_put_integer(into, "totalSize", (bytes + (int64_t)sizes->index_bytes) / scale);
    doc_put_integer(into, "scaleFactor", scale);
}

struct bson mongo_collection_sizes(struct collection *collection, struct bson scale_option)
{
    struct doc_context *context = collection->context;
    struct doc_builder stats = doc_begin(context, BSON_DOCUMENT);
    int64_t scale = scale_of(context, scale_option);
    struct sizes sizes = measure(collection, scale);
    doc_put_integer(&stats, "size", (int64_t)sizes.documents.value_bytes / scale);
    doc_put_integer(&stats, "count", (int64_t)sizes.documents.count);
    doc_put_integer(&stats, "nindexes", (int64_t)bson_count(sizes.by_index));
    doc_put_integer(&stats, "totalIndexSize", (int64_t)sizes.index_bytes / scale);
    doc_put(&stats, "indexSizes", sizes.by_index);
    doc_put(&stats, "capped", bson_bool(collection->is_capped));
    if (collection->is_capped) {
        doc_put_integer(&stats, "max", (int64_t)bson_number(bson_get(collection->options, "max")));
        doc_put_integer(&stats, "maxSize", (int64_t)bson_number(bson_get(collection->options, "size")) / scale);
    }
    put_totals(&stats, &sizes, scale);
    return doc_end(&stats);
}

static void reply_fields(struct mongo_command *command, void (*read)(struct mongo_command *command, void *out))
{
    struct bson fields = BSON_NONE;
    if (mongo_atomically(command, read, &fields)) doc_put_all(&command->reply, fields);
}

static void put_namespace(struct mongo_command *command)
{
    doc_put_text(&command->reply, "ns",
                 arena_printf(&command->context.arena, "%s.%s", command->message.database,
                              bson_text(bson_first(command->message.body).value)));
}

static void read_collection_stats(struct mongo_command *command, void *out)
{
    *(struct bson *)out = mongo_collection_sizes(mongo_open_target(command, false), command_field(command, "scale"));
}

void mongo_collection_stats(struct mongo_command *command)
{
    put_namespace(command);
    reply_fields(command, read_collection_stats);
}

static struct collection *open_listed(struct mongo_command *command, struct bson descriptor)
{
    return collection_open(&command->context, command->table, bson_text(bson_get(descriptor, "database")),
                           bson_text(bson_get(descriptor, "name")), false);
}

static void read_database_stats(struct mongo_command *command, void *out)
{
    struct doc_context *context = &command->context;
    struct doc_list all = collection_list(context, command->table, command->message.database);
    int64_t scale = scale_of(context, command_field(command, "scale")), indexes = 0, views = 0;
    struct sizes total = {0};
    for (size_t i = 0; i < all.count && doc_poll(context); i++) {
        struct arena_mark mark = arena_mark(&context->arena);
        struct collection *collection = open_listed(command, all.entries[i].value);
        struct sizes sizes = measure(collection, 1);
        total.documents.count += sizes.documents.count;
        total.documents.value_bytes += sizes.documents.value_bytes;
        total.index_bytes += sizes.index_bytes;
        indexes += (int64_t)bson_count(sizes.by_index);
        views += collection->is_view;
        arena_release(&context->arena, mark);
    }
    struct doc_builder stats = doc_begin(context, BSON_DOCUMENT);
    doc_put_text(&stats, "db", command->message.database);
    doc_put_integer(&stats, "collections", (int64_t)all.count - views);
    doc_put_integer(&stats, "views", views);
    doc_put_integer(&stats, "objects", (int64_t)total.documents.count);
    doc_put_integer(&stats, "dataSize", (int64_t)total.documents.value_bytes / scale);
    doc_put_integer(&stats, "indexes", indexes);
    doc_put_integer(&stats, "indexSize", (int64_t)total.index_bytes / scale);
    put_totals(&stats, &total, scale);
    *(struct bson *)out = doc_end(&stats);
}

void mongo_database_stats(struct mongo_command *command) { reply_fields(command, read_database_stats); }

bool mongo_database_bytes(struct mongo_command *command, const char *database, uint64_t bytes_max, uint64_t *out)
{
    struct doc_context *context = &command->context;
    struct arena_mark mark = arena_mark(&context->arena);
    struct doc_list all = collection_list(context, command->table, database);
    uint64_t bytes = 0;
    for (size_t i = 0; i < all.count && bytes <= bytes_max && doc_poll(context); i++) {
        struct range_size size = collection_measure(open_listed(command, all.entries[i].value), 0, bytes_max - bytes);
        bytes += size.key_bytes + size.value_bytes;
    }
    arena_release(&context->arena, mark);
    *out = bytes;
    return bytes <= bytes_max;
}

static void read_findings(struct mongo_command *command, void *out)
{
    struct doc_context *context = &command->context;
    struct collection *collection = mongo_open_target(command, false);
    if (!mongo_require_existing(collection) || !collection_require_stored(collection)) return;
    struct arena memory = {0};
    struct findings findings = {.arena = &memory};
    collection_check(collection, &findings);
    struct doc_builder result = doc_begin(context, BSON_DOCUMENT), errors = doc_begin(context, BSON_ARRAY);
    if (findings.count != 0) doc_put_text(&errors, "", "indexes differ from the documents; `cairn check` shows where");
    arena_deinit(&memory);
    doc_put_integer(&result, "nrecords", (int64_t)collection_measure(collection, 0, UINT64_MAX).count);
    doc_put_integer(&result, "nIndexes", (int64_t)collection->index_count);
    doc_put(&result, "valid", bson_bool(errors.count == 0));
    doc_put(&result, "warnings", doc_array_of(context, (struct doc_list){0}));
    doc_put(&result, "errors", doc_end(&errors));
    *(struct bson *)out = doc_end(&result);
}

void mongo_validate(struct mongo_command *command)
{
    if (bson_is_true(command_field(command, "full")) && bson_is_true(command_field(command, "background")))
        doc_fail(&command->context, DOC_INVALID_OPTIONS, "validate takes only one of full and background");
    put_namespace(command);
    reply_fields(command, read_findings);
}

struct stored_ranges {
    struct data_range at[COLLECTION_INDEXES_MAX];
    size_t count;
};

static void read_ranges(struct mongo_command *command, void *out)
{
    struct stored_ranges *ranges = out;
    struct collection *collection = mongo_open_target(command, false);
    if (!mongo_require_existing(collection) || !collection_require_stored(collection)) return;
    for (ranges->count = 0; ranges->count < collection->index_count; ranges->count++)
        ranges->at[ranges->count] = index_range(&command->context, &collection->indexes[ranges->count]);
}

/* It blocks nobody, so `force` has nothing to allow. */
void mongo_compact(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct stored_ranges ranges = {0};
    struct compaction compaction = {0};
    struct error err;
    if (mongo_atomically(command, read_ranges, &ranges) &&
        doc_check_status(context,
                         compaction_run(context->session, command->table, ranges.at, ranges.count, &compaction, &err),
                         &err))
        doc_put_integer(&command->reply, "bytesFreed", (int64_t)compaction.freed_bytes);
}
