/* mongo_schema.c - the commands for databases, collections and indexes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/change_stream.h"
#include "document/dry_run.h"
#include "wire/mongo/mongo_internal.h"

/* Programs list the databases often, and expect that to be quick. So large ones are not measured. */
enum { MEASURED_BYTES_MAX = 32 << 20 };

bool mongo_require_existing(const struct collection *collection)
{
    return collection->exists || doc_fail(collection->context, DOC_NAMESPACE_NOT_FOUND, "ns not found: %s.%s",
                                          collection->database, collection->name);
}

static bool require_absent(const struct collection *collection)
{
    return !collection->exists || doc_fail(collection->context, DOC_NAMESPACE_EXISTS,
                                           "Collection %s.%s already exists.", collection->database, collection->name);
}

/* ---- creating ---- */

static void create(struct mongo_command *command, void *ctx)
{
    struct collection *collection = mongo_open_target(command, true);
    struct bson id_index = command_field(command, "idIndex");
    if (id_index.type != BSON_MISSING &&
        doc_check_fields(&command->context, id_index, "idIndex", "v key name ns background collation storageEngine") &&
        (bson_count(bson_get(id_index, "key")) != 1 || bson_number(doc_path_get(id_index, "key._id")) != 1))
        doc_fail(&command->context, DOC_BAD_VALUE, "the key of idIndex must be {_id: 1}");
    if (require_absent(collection)) collection_configure(collection, command->message.body);
}

void mongo_create(struct mongo_command *command) { mongo_atomically(command, create, NULL); }

static void create_indexes(struct mongo_command *command, void *ctx)
{
    size_t *counts = ctx;
    struct collection *collection = mongo_open_target(command, true);
    if (command->in_transaction &&
        collection_find(collection, (struct selection){filter_parse(&command->context, BSON_NONE), .limit = 1}).count !=
            0)
        doc_fail(&command->context, DOC_NOT_IN_TRANSACTION,
                 "a transaction can create indexes only on an empty collection");
    collection_create(collection);
    counts[0] = collection->index_count - collection_id_index(collection);
    bool is_lenient = bson_is_true(command_field(command, "ignoreUnknownIndexOptions"));
    for (struct bson_field index = bson_fields(command_field(command, "indexes"));
         bson_next(&index) && doc_poll(&command->context);)
        collection_add_index(collection,
                             is_lenient ? index_without_unknown_options(&command->context, index.value) : index.value);
    counts[1] = collection->index_count - collection_id_index(collection);
}

void mongo_create_indexes(struct mongo_command *command)
{
    size_t counts[2] = {0};
    doc_expect(&command->context, command_field(command, "indexes"), BSON_ARRAY, "indexes");
    mongo_atomically(command, create_indexes, counts);
    doc_put_integer(&command->reply, "numIndexesBefore", (int64_t)counts[0]);
    doc_put_integer(&command->reply, "numIndexesAfter", (int64_t)counts[1]);
}

static void modify_index(struct collection *collection, struct bson change)
{
    if (!doc_check_fields(collection->context, change, "index", "name keyPattern expireAfterSeconds hidden")) return;
    for (size_t i = 0; i < collection->index_count; i++) {
        const struct collection_index *index = &collection->indexes[i];
        if (bson_compare(bson_get(change, "name"), bson_get(index->definition, "name")) != 0 &&
            bson_compare(bson_get(change, "keyPattern"), index->pattern) != 0)
            continue;
        collection_change_index(collection, i, change);
        return;
    }
    doc_fail(collection->context, DOC_INDEX_NOT_FOUND, "cannot find the index");
}

static void modify_collection(struct mongo_command *command, void *ctx)
{
    struct doc_context *context = &command->context;
    struct collection *collection = mongo_open_target(command, true);
    struct doc_builder changes = doc_begin(context, BSON_DOCUMENT);
    if (!mongo_require_existing(collection)) return;
    if (command_field(command, "index").type != BSON_MISSING) modify_index(collection, command_field(command, "index"));
    for (struct bson_field field = bson_first(command->message.body); bson_next(&field);)
        if (doc_name_in(field.name,
                        "validator validationLevel validationAction viewOn pipeline changeStreamPreAndPostImages"))
            doc_put(&changes, field.name, field.value);
    doc_put(&changes, "size", command_field(command, "cappedSize"));
    doc_put(&changes, "max", command_field(command, "cappedMax"));
    if (changes.count != 0) collection_configure(collection, doc_end(&changes));
}

void mongo_modify_collection(struct mongo_command *command) { mongo_atomically(command, modify_collection, NULL); }

/* ---- dropping: each body fills a list of garbage ---- */

static void drop_then_purge(struct mongo_command *command, void (*body)(struct mongo_command *command, void *ctx))
{
    struct doc_list garbage = {0};
    if (mongo_atomically(command, body, &garbage)) collection_purge(&command->context, command->table, garbage);
}

static void drop(struct mongo_command *command, void *garbage)
{
    *(struct doc_list *)garbage = (struct doc_list){0};
    collection_drop(mongo_open_target(command, true), "drop", garbage);
}

void mongo_drop(struct mongo_command *command) { drop_then_purge(command, drop); }

static void drop_database(struct mongo_command *command, void *garbage)
{
    const char *database = command->message.database;
    struct doc_list all = collection_list(&command->context, command->table, database);
    *(struct doc_list *)garbage = (struct doc_list){0};
    for (size_t i = 0; i < all.count; i++) {
        const char *name = bson_text(bson_get(all.entries[i].value, "name"));
        collection_drop(collection_open(&command->context, command->table, database, name, true), "dropDatabase",
                        garbage);
    }
    if (all.count != 0) change_stream_note_dropped(&command->context, command->table, database);
}

void mongo_drop_database(struct mongo_command *command) { drop_then_purge(command, drop_database); }

struct dropped_indexes {
    struct doc_list garbage;
    size_t count_before;
};

static void drop_indexes(struct mongo_command *command, void *ctx)
{
    struct dropped_indexes *dropped = ctx;
    struct collection *collection = mongo_open_target(command, true);
    struct bson wanted = command_field(command, "index");
    bool all = strcmp(bson_text(wanted), "*") == 0;
    *dropped = (struct dropped_indexes){0};
    if (!mongo_require_existing(collection)) return;
    dropped->count_before = collection->index_count - collection_id_index(collection);
    if (wanted.type != BSON_DOCUMENT) doc_expect(&command->context, wanted, BSON_STRING, "index");
    for (size_t i = collection->index_count; i-- > (all ? collection_id_index(collection) + 1 : 0);) {
        struct bson name = bson_get(collection->indexes[i].definition, wanted.type == BSON_STRING ? "name" : "key");
        if (!all && bson_compare(name, wanted) != 0) continue;
        if (i <= collection_id_index(collection))
            doc_fail(&command->context, DOC_INVALID_OPTIONS, "cannot drop _id index");
        else collection_drop_index(collection, i, &dropped->garbage);
    }
    if (!all && dropped->garbage.count == 0)
        doc_fail(&command->context, DOC_INDEX_NOT_FOUND, "index not found with name [%s]", bson_text(wanted));
}

void mongo_drop_indexes(struct mongo_command *command)
{
    struct dropped_indexes dropped = {0};
    if (!mongo_atomically(command, drop_indexes, &dropped)) return;
    collection_purge(&command->context, command->table, dropped.garbage);
    doc_put_integer(&command->reply, "nIndexesWas", (int64_t)dropped.count_before);
}

static void reindex(struct mongo_command *command, void *garbage)
{
    struct collection *collection = mongo_open_target(command, true);
    *(struct doc_list *)garbage = (struct doc_list){0};
    if (mongo_require_existing(collection)) collection_reindex(collection, garbage);
}

void mongo_reindex(struct mongo_command *command) { drop_then_purge(command, reindex); }

static struct collection *open_namespace(struct mongo_command *command, const char *field)
{
    const char *name = bson_text(command_field(command, field)), *tail = doc_path_tail(name);
    const char *database = arena_string(&command->context.arena, doc_path_head(name));
    mongo_require(command, database, MAY_ADMINISTER);
    return collection_open(&command->context, command->table, database, tail != NULL ? tail : "", true);
}

static void rename_collection(struct mongo_command *command, void *garbage)
{
    struct collection *from = open_namespace(command, "renameCollection"), *to = open_namespace(command, "to");
    *(struct doc_list *)garbage = (struct doc_list){0};
    if (!mongo_require_existing(from) || !collection_require_stored(from)) return;
    if (bson_is_true(command_field(command, "dropTarget")) && from->indexes[0].id != to->indexes[0].id)
        collection_drop(to, "renameCollection", garbage);
    if (require_absent(to)) collection_rename(from, to);
}

void mongo_rename_collection(struct mongo_command *command) { drop_then_purge(command, rename_collection); }

/* ---- listing: each body fills a list of documents ---- */

static void reply_list(struct mongo_command *command, void (*body)(struct mongo_command *command, void *ctx))
{
    struct doc_list list = {0};
    if (mongo_atomically(command, body, &list))
        mongo_reply_documents(command, list, bson_get(command_field(command, "cursor"), "batchSize"));
}

struct bson mongo_index_definition(const struct collection *collection, size_t position)
{
    struct bson definition = collection->indexes[position].definition;
    struct bson clustered = bson_get(collection->options, "clusteredIndex");
    if (position == collection_id_index(collection) && clustered.type != BSON_MISSING)
        return doc_path_set(collection->context, clustered, "clustered", bson_bool(true));
    return position == collection_id_index(collection)
               ? doc_path_set(collection->context, definition, "unique", BSON_NONE)
               : definition;
}

static void list_indexes(struct mongo_command *command, void *list)
{
    struct collection *collection = mongo_open_target(command, false);
    *(struct doc_list *)list = (struct doc_list){0};
    mongo_require_existing(collection);
    collection_require_stored(collection);
    for (size_t i = collection_id_index(collection); i < collection->index_count; i++)
        doc_list_add(&command->context, list, mongo_index_definition(collection, i));
}

void mongo_list_indexes(struct mongo_command *command) { reply_list(command, list_indexes); }

static void list_collections(struct mongo_command *command, void *list)
{
    struct doc_context *context = &command->context;
    const struct filter *filter = filter_parse(context, command_field(command, "filter"));
    struct doc_list all = collection_list(context, command->table, command->message.database);
    *(struct doc_list *)list = (struct doc_list){0};
    for (size_t i = 0; i < all.count && doc_poll(context); i++) {
        struct doc_builder entry = doc_begin(context, BSON_DOCUMENT);
        struct bson descriptor = all.entries[i].value, options = bson_get(descriptor, "options");
        bool is_view = bson_get(options, "viewOn").type != BSON_MISSING;
        doc_put(&entry, "name", bson_get(descriptor, "name"));
        doc_put_text(&entry, "type", is_view ? "view" : "collection");
        struct bson brief = doc_copy(context, doc_end(&entry));
        doc_put(&entry, "options", options.type != BSON_MISSING ? options : BSON_EMPTY);
        doc_put(&entry, "info", doc_of(context, "readOnly", bson_bool(is_view)));
        if (!is_view && bson_get(options, "clusteredIndex").type == BSON_MISSING)
            doc_put(&entry, "idIndex",
                    doc_path_set(context, doc_path_get(descriptor, "indexes.0.definition"), "collation",
                                 bson_get(options, "collation")));
        if (filter_match(context, filter, doc_end(&entry)))
            doc_list_add(context, list, bson_is_true(command_field(command, "nameOnly")) ? brief : doc_end(&entry));
    }
}

void mongo_list_collections(struct mongo_command *command) { reply_list(command, list_collections); }

static void list_databases(struct mongo_command *command, void *list)
{
    struct doc_context *context = &command->context;
    const struct filter *filter = filter_parse(context, command_field(command, "filter"));
    struct doc_list all = collection_list(context, command->table, NULL);
    uint64_t left = MEASURED_BYTES_MAX;
    for (size_t i = 0; i < all.count; i++) all.entries[i].value = bson_get(all.entries[i].value, "database");
    all = doc_set_of(context, all);
    *(struct doc_list *)list = (struct doc_list){0};
    for (size_t i = 0; i < all.count && doc_poll(context); i++) {
        const char *name = bson_text(all.entries[i].value);
        struct doc_builder entry = doc_begin(context, BSON_DOCUMENT);
        uint64_t bytes = 0;
        if (!mongo_may_see(command, name)) continue;
        doc_put_text(&entry, "name", name);
        if (!bson_is_true(command_field(command, "nameOnly"))) {
            if (left != 0 && mongo_database_bytes(command, name, left / 4, &bytes))
                doc_put(&entry, "sizeOnDisk", doc_wide(context, BSON_INT64, (int64_t)bytes));
            doc_put(&entry, "empty", bson_bool(false));
            left -= MIN(left, bytes);
        }
        if (filter_match(context, filter, doc_end(&entry))) doc_list_add(context, list, doc_end(&entry));
    }
}

void mongo_list_databases(struct mongo_command *command)
{
    struct doc_list list = {0};
    if (!mongo_atomically(command, list_databases, &list)) return;
    doc_put(&command->reply, "databases", doc_array_of(&command->context, list));
    int64_t total = 0;
    for (size_t i = 0; i < list.count; i++) {
        struct bson bytes = bson_get(list.entries[i].value, "sizeOnDisk");
        if (bytes.type == BSON_MISSING) return;
        total += (int64_t)bson_number(bytes);
    }
    doc_put(&command->reply, "totalSize", doc_wide(&command->context, BSON_INT64, total));
}
