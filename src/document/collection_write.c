/* collection_write.c - writes documents, and keeps their index entries.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/bulk.h"
#include "data/changes/changes.h"
#include "data/changes/journal.h"
#include "document/collection_internal.h"
#include "document/index/index_marks.h"
#include "document/keys_ahead.h"
#include "document/user_dumps.h"

enum { ENTRIES_PER_DOCUMENT_MAX = 100000, LOCK_BATCH = 256, BULK_DOCUMENTS_MIN = 5000 };

struct bson collection_prepare(struct doc_context *context, struct bson document)
{
    if (!doc_expect(context, document, BSON_DOCUMENT, "a document")) return BSON_EMPTY;
    struct bson id = bson_get(document, "_id");
    if (id.type == BSON_MISSING) {
        uint8_t *made = arena_alloc(&context->arena, 12);
        put_be32(made, (uint32_t)(context->now_ms / 1000));
        env_random(env_loop_env(data_loop(data_of(context->session))), made + 4, 8);
        id = (struct bson){BSON_OBJECT_ID, {made, 12}};
    }
    if (id.type == BSON_ARRAY || id.type == BSON_REGEX || id.type == BSON_UNDEFINED)
        doc_fail(context, DOC_BAD_VALUE, "The '_id' value cannot be of type %s", bson_type_name(id.type));
    if (strcmp(bson_first(document).name, "_id") != 0) {
        struct doc_builder ordered = doc_begin(context, BSON_DOCUMENT);
        doc_put(&ordered, "_id", id);
        for (struct bson_field field = bson_fields(document); bson_next(&field);)
            if (strcmp(field.name, "_id") != 0) doc_put(&ordered, field.name, field.value);
        document = doc_end(&ordered);
    }
    if (document.data.n > BSON_BYTES_MAX)
        doc_fail(context, DOC_TOO_LARGE, "the document is larger than %d bytes", BSON_BYTES_MAX);
    if (!bson_check(document.data, BSON_DEPTH_MAX))
        doc_fail(context, DOC_BAD_VALUE, "the document is nested deeper than %d levels", BSON_DEPTH_MAX);
    return document;
}

/* ---- index entries ---- */

static bool is_in_partial(struct doc_context *context, const struct collection_index *index, struct bson document)
{
    struct doc_collation outer = context->collation;
    context->collation = index->collation != NULL ? *index->collation : (struct doc_collation){0};
    bool matches = filter_match(context, index->partial, document);
    context->collation = outer;
    return matches;
}

bool index_holds(struct doc_context *context, const struct collection_index *index, struct bson document)
{
    if (document.type == BSON_MISSING) return false;
    if (index->partial != NULL && !is_in_partial(context, index, document)) return false;
    if (index->type >= INDEX_TEXT) return true; /* a document without such a field has no entries anyway */
    for (struct bson_field field = bson_fields(index->pattern); index->sparse && bson_next(&field);) {
        struct filter exists = {.kind = FILTER_EXISTS, .path = field.name};
        if (filter_match(context, &exists, document)) return true;
    }
    return !index->sparse;
}

/* Two fields may both have several values only inside one array. All their combinations are indexed, which finds too
 * much rather than too little, and so cannot enforce uniqueness. */
static void check_arrays(struct doc_context *context, const struct collection_index *index, const char *first,
                         const char *second)
{
    if (!bytes_equal(doc_path_head(first), doc_path_head(second)))
        doc_fail(context, DOC_PARALLEL_ARRAYS, "cannot index parallel arrays [%s] [%s]", second, first);
    if (index->unique) doc_unsupported(context, "a unique index on several fields inside the array of", first);
}

/* The sorted keys of a document in an index. Each entry's value is a document of the indexed values. */
static struct doc_list index_entries(struct doc_context *context, const struct collection_index *index,
                                     struct bson document, struct bytes id_key)
{
    struct doc_list entries = {0};
    const char *array_path = NULL;
    if (!index_holds(context, index, document)) return entries;
    doc_list_add(context, &entries, BSON_EMPTY)->key = stored_key(context, index, INDEX_ENTRIES, BYTES_LIT(""));
    for (struct bson_field field = bson_fields(index->pattern); bson_next(&field) && doc_ok(context);) {
        struct doc_list values = index_field_keys(context, index, field, document), longer = {0};
        if (values.count > 1 && array_path != NULL && index->type == INDEX_ORDINARY)
            check_arrays(context, index, array_path, field.name);
        if (values.count > 1) array_path = field.name;
        if (entries.count * values.count > ENTRIES_PER_DOCUMENT_MAX)
            doc_fail(context, DOC_TOO_LARGE, "a document has at most %d entries in an index", ENTRIES_PER_DOCUMENT_MAX);
        for (size_t i = 0; i < entries.count * values.count && doc_poll(context); i++) {
            const struct doc_entry *entry = &entries.entries[i / values.count],
                                   *value = &values.entries[i % values.count];
            struct doc_builder shown = doc_begin(context, BSON_DOCUMENT);
            for (struct bson_field known = bson_fields(entry->value); bson_next(&known);)
                doc_put(&shown, known.name, known.value);
            doc_put(&shown, field.name, value->value);
            doc_list_add(context, &longer, doc_end(&shown))->key = stored_key_join(context, entry->key, value->key);
            if (entry->key.n + value->key.n > INDEX_KEY_BYTES_MAX)
                doc_fail(context, DOC_TOO_LARGE, "the index key for '%s' is larger than %d bytes", field.name,
                         INDEX_KEY_BYTES_MAX);
        }
        entries = longer;
    }
    for (size_t i = 0; !index->unique && i < entries.count; i++)
        entries.entries[i].key = stored_key_join(context, entries.entries[i].key, id_key);
    return entries;
}

/* ---- writing ---- */

struct key_write {
    struct bytes key, value;                  /* a NULL value deletes */
    const struct collection_index *unique_in; /* the key must not exist */
    struct bson shown;                        /* for the error, if it does */
};

struct key_writes {
    struct key_write *items;
    size_t count;
};

static void add_write(struct doc_context *context, struct key_writes *writes, struct key_write write)
{
    writes->items = arena_grow(&context->arena, writes->items, writes->count, sizeof write);
    writes->items[writes->count++] = write;
}

struct entry_list collection_entries(struct doc_context *context, const struct collection_index *index,
                                     struct bson document, struct bytes id_key)
{
    struct doc_list keys = index_entries(context, index, document, id_key);
    struct entry_list entries = {0};
    for (size_t i = 0; i < keys.count && doc_ok(context); i++)
        entry_list_add(&context->arena, &entries,
                       (struct index_entry){keys.entries[i].key, id_key, index->unique, &keys.entries[i].value});
    entry_list_sort(&entries);
    return entries;
}

struct index_change {
    struct doc_context *context;
    const struct collection_index *index;
    struct key_writes *writes;
};

static bool remove_entry(void *ctx, const struct index_entry *entry)
{
    const struct index_change *change = ctx;
    add_write(change->context, change->writes, (struct key_write){entry->key});
    return true;
}

static bool add_entry(void *ctx, const struct index_entry *entry)
{
    const struct index_change *change = ctx;
    add_write(change->context, change->writes,
              (struct key_write){entry->key, entry->owner, entry->unique ? change->index : NULL,
                                 *(const struct bson *)entry->source});
    return true;
}

static void add_index_writes(struct doc_context *context, const struct collection_index *index, struct bson before,
                             struct bson after, struct bytes id_key, struct key_writes *writes)
{
    struct entry_list old = collection_entries(context, index, before, id_key);
    struct entry_list fresh = collection_entries(context, index, after, id_key);
    entry_list_change(old, fresh,
                      (struct entry_writer){remove_entry, add_entry, &(struct index_change){context, index, writes}});
    struct bytes old_mark = index_mark(context, index, before, old.count, id_key);
    struct bytes new_mark = index_mark(context, index, after, fresh.count, id_key);
    if (bytes_equal(old_mark, new_mark)) return;
    if (old_mark.n != 0) add_write(context, writes, (struct key_write){old_mark});
    if (new_mark.n != 0) add_write(context, writes, (struct key_write){new_mark, id_key});
}

static void fail_duplicate(struct collection *collection, const struct key_write *write)
{
    struct doc_context *context = collection->context;
    struct buf shown = {0};
    ASSERT(write->unique_in != NULL);
    for (struct bson_field field = bson_fields(write->shown); bson_next(&field);) {
        buf_printf(&shown, "%s%s: ", shown.n != 0 ? ", " : "", field.name);
        if (field.value.type == BSON_STRING) buf_printf(&shown, "\"%s\"", bson_text(field.value));
        else if (bson_is_number(field.value)) buf_printf(&shown, "%.19Lg", bson_number(field.value));
        else buf_printf(&shown, "%s", bson_type_name(field.value.type));
    }
    doc_fail(context, DOC_DUPLICATE_KEY, "E11000 duplicate key error collection: %s.%s index: %s dup key: { %s }",
             collection->database, collection->name, bson_text(bson_get(write->unique_in->definition, "name")),
             arena_string(&context->arena, buf_view(&shown)));
    context->duplicate_pattern = write->unique_in->pattern;
    context->duplicate_value = write->shown;
    buf_deinit(&shown);
}

void collection_claim_keys(struct collection *collection, const struct bytes *keys, size_t count,
                           struct data_value *out)
{
    struct doc_context *context = collection->context;
    struct error err;
    enum status st = data_get(context->session, collection->table, keys, count,
                              collection->is_optimistic ? DATA_NO_LOCK : DATA_EXCLUSIVE,
                              collection_reads_newest(collection) ? DATA_LATEST : 0, out, &err);
    if (doc_check_status(context, st, &err)) collection_check_unchanged(collection, out, count, false);
}

static void check_unique(struct collection *collection, struct key_writes writes)
{
    struct doc_context *context = collection->context;
    struct bytes *keys = ARENA_ARRAY(&context->arena, struct bytes, writes.count);
    struct data_value *found = ARENA_ARRAY(&context->arena, struct data_value, writes.count);
    size_t count = 0;
    for (size_t i = 0; i < writes.count; i++)
        if (writes.items[i].unique_in != NULL && keys_ahead_find(collection->ahead, writes.items[i].key) == NULL)
            keys[count++] = writes.items[i].key;
    if (count != 0) collection_claim_keys(collection, keys, count, found);
    for (size_t i = 0; i < writes.count && doc_ok(context); i++) {
        if (writes.items[i].unique_in == NULL) continue;
        const struct data_value *known = keys_ahead_find(collection->ahead, writes.items[i].key);
        if ((known != NULL ? known : found++)->found) fail_duplicate(collection, &writes.items[i]);
    }
}

static void refuse_second_writes(struct collection *collection, struct key_writes writes)
{
    struct doc_context *context = collection->context;
    struct error err;
    for (size_t i = 0; i < writes.count && doc_ok(context); i++) {
        bool wrote;
        enum status st = txn_wrote_since_mark(context->session, collection->table, writes.items[i].key, &wrote, &err);
        if (doc_check_status(context, st, &err) && wrote)
            doc_fail(context, DOC_OPERATION_FAILED, "the transaction has already written this key");
    }
}

static void perform(struct collection *collection, struct key_writes writes, bool deferred)
{
    struct doc_context *context = collection->context;
    struct error err;
    if (collection->is_optimistic) refuse_second_writes(collection, writes);
    if (!deferred && doc_ok(context)) check_unique(collection, writes);
    for (size_t i = 0; i < writes.count && doc_ok(context); i++) {
        const struct key_write *write = &writes.items[i];
        enum status st;
        keys_ahead_forget(collection->ahead, write->key);
        if (write->value.p == NULL) st = data_delete(context->session, collection->table, write->key, &err);
        else if (deferred && write->unique_in != NULL)
            st = data_insert(context->session, collection->table, write->key, write->value, &err);
        else st = data_put(context->session, collection->table, write->key, write->value, &err);
        doc_check_status(context, st, &err);
    }
}

static void tell_streams(struct collection *collection, struct bytes key, struct bson before, struct bson after)
{
    struct doc_context *context = collection->context;
    struct journal_entry entry = {collection->table, key, before.data, after.data, .is_plain = true};
    struct error err;
    if (doc_ok(context) && journal_is_kept(context->session, collection->table))
        doc_check_status(context, journal_add(context->session, collection->table, &entry, &err), &err);
}

/* Under any version of ICU, since the strings are compared by their bytes. */
static bool entries_stay(struct doc_context *context, struct collection_index index, struct bson before,
                         struct bson after, struct bytes id_key)
{
    struct key_writes writes = {0};
    index.collation = NULL;
    add_index_writes(context, &index, before, after, id_key, &writes);
    return writes.count == 0;
}

void collection_write(struct collection *collection, struct bson before, struct bson after, bool deferred)
{
    struct doc_context *context = collection->context;
    if (!collection_require_stored(collection)) return;
    if (after.type != BSON_MISSING && !user_dump_check_writer(collection)) return;
    if (collection->feed_id != 0) txn_feed_changes(context->session);
    collection_validate(collection, before, after);
    struct bson id = bson_get(after.type != BSON_MISSING ? after : before, "_id");
    struct bytes id_key = index_key(context, collection->indexes, id);
    struct key_writes writes = {0};
    if (id_key.n > INDEX_KEY_BYTES_MAX)
        doc_fail(context, DOC_TOO_LARGE, "_id is larger than %d bytes", INDEX_KEY_BYTES_MAX);
    struct bytes key = stored_key(context, collection->indexes, INDEX_ENTRIES, id_key);
    add_write(context, &writes,
              (struct key_write){key, after.data, before.type == BSON_MISSING ? collection->indexes : NULL,
                                 doc_of(context, "_id", id)});
    for (size_t i = 1; i < collection->index_count; i++) {
        if (index_is_outdated(&collection->indexes[i]) &&
            !entries_stay(context, collection->indexes[i], before, after, id_key))
            doc_fail(context, DOC_OPERATION_FAILED, "the index %s was built with another version of ICU; run reIndex",
                     bson_text(bson_get(collection->indexes[i].definition, "name")));
        add_index_writes(context, &collection->indexes[i], before, after, id_key, &writes);
    }
    collection_confirm_failure(collection);
    /* An eviction could delete a duplicate before the commit finds it. */
    perform(collection, writes, (deferred || collection->is_optimistic) && !collection->is_capped);
    tell_streams(collection, key, before, after);
    if (doc_ok(context) && collection->is_capped) capped_note_write(collection, before, after, id_key);
    if (doc_ok(context) && after.type != BSON_MISSING) rekey_note_write(collection, after);
}

void collection_lock(struct collection *collection, struct doc_list documents)
{
    struct doc_context *context = collection->context;
    struct bytes keys[LOCK_BATCH];
    struct data_value found[LOCK_BATCH];
    struct error err;
    for (size_t done = 0; done < documents.count && !collection->is_optimistic && doc_ok(context);) {
        size_t count = 0;
        for (; count < LOCK_BATCH && done < documents.count; count++, done++)
            keys[count] = stored_key(
                context, collection->indexes, INDEX_ENTRIES,
                index_key(context, collection->indexes, bson_get(documents.entries[done].value, "_id")));
        enum status st = data_get(context->session, collection->table, keys, count, DATA_EXCLUSIVE, 0, found, &err);
        if (doc_check_status(context, st, &err)) collection_check_unchanged(collection, found, count, true);
    }
}

bool collection_expire(struct collection *collection, size_t limit)
{
    struct doc_context *context = collection->context;
    bool has_more = false;
    for (size_t i = 1; i < collection->index_count && doc_poll(context); i++) {
        const struct collection_index *index = &collection->indexes[i];
        struct bson seconds = bson_get(index->definition, "expireAfterSeconds");
        if (seconds.type == BSON_MISSING) continue;
        struct bson cutoff = doc_wide(context, BSON_DATE,
                                      (int64_t)context->now_ms - (int64_t)bson_number(seconds) * 1000);
        struct doc_builder both = doc_begin(context, BSON_ARRAY);
        doc_put(&both, "", doc_of(context, bson_first(index->pattern).name, doc_of(context, "$lte", cutoff)));
        doc_put(&both, "", bson_get(index->definition, "partialFilterExpression"));
        context->collation = index->collation != NULL ? *index->collation : (struct doc_collation){0};
        const struct filter *filter = filter_parse(context, doc_of(context, "$and", doc_end(&both)));
        collection->hint = index;
        struct doc_list found = collection_find(collection, (struct selection){filter, .limit = limit, .locks = true});
        for (size_t k = 0; k < found.count; k++) collection_write(collection, found.entries[k].value, BSON_NONE, false);
        has_more |= found.count == limit;
    }
    collection->hint = NULL;
    return has_more;
}

struct index_build {
    struct collection *collection;
    const struct collection_index *index;
    void (*write)(struct index_build *build, const struct key_write *write);
    struct data_bulk *bulk;
    size_t documents;
};

/* No other transaction knows the new index, so a duplicate can only be among this one's writes, and shows at once. */
static void write_in_transaction(struct index_build *build, const struct key_write *write)
{
    struct key_write copy = *write;
    perform(build->collection, (struct key_writes){&copy, 1}, true);
    if (build->collection->context->status != ST_EXISTS) return;
    doc_clear_error(build->collection->context);
    fail_duplicate(build->collection, write);
}

static void write_in_bulk(struct index_build *build, const struct key_write *write)
{
    struct error err;
    doc_check_status(build->collection->context, data_bulk_add(build->bulk, write->key, write->value, &err), &err);
}

/* A load names only the key of a duplicate, and the error has to show its values. */
static void fail_if_duplicate(struct index_build *build, const struct key_write *write)
{
    struct bytes front = data_bulk_duplicate(build->bulk);
    if (write->unique_in != NULL && write->key.n >= front.n && memcmp(write->key.p, front.p, front.n) == 0)
        fail_duplicate(build->collection, write);
}

static bool index_row(void *ctx, const struct data_row *row)
{
    struct index_build *build = ctx;
    struct doc_context *context = build->collection->context;
    struct arena_mark mark = arena_mark(&context->arena);
    struct bson document = doc_copy(context, (struct bson){BSON_DOCUMENT, row->value});
    struct key_writes writes = {0};
    add_index_writes(context, build->index, BSON_NONE, document,
                     index_key(context, build->collection->indexes, bson_get(document, "_id")), &writes);
    for (size_t i = 0; i < writes.count && doc_ok(context); i++) build->write(build, &writes.items[i]);
    if (doc_ok(context)) arena_release(&context->arena, mark);
    return true;
}

static bool count_document(void *ctx, const struct data_row *row)
{
    return ++((struct index_build *)ctx)->documents < BULK_DOCUMENTS_MIN;
}

static void build_in_bulk(struct index_build *build, struct data_range documents)
{
    struct doc_context *context = build->collection->context;
    uint32_t table = build->collection->table;
    struct error err;
    struct data_bulk_options options = {.table = table,
                                        .memory_bytes = 4 * txn_memory_bytes(context->session),
                                        .start = stored_key(context, build->index, INDEX_ENTRIES, BYTES_LIT("")),
                                        .witness.table = table};
    collection_reserve(build->collection, build->index->id, &options.witness.key, &options.witness.version);
    if (!doc_ok(context)) return;
    build->bulk = data_bulk_open(context->session, &options);
    build->write = write_in_bulk;
    /* The commit confirms the lock on the documents, so it need not validate them. */
    stored_each(context, table, documents, DATA_LATEST | DATA_BACKGROUND, index_row, build);
    if (doc_ok(context)) doc_check_status(context, data_bulk_finish(build->bulk, &err), &err);
    if (context->status == ST_EXISTS) {
        doc_clear_error(context);
        build->write = fail_if_duplicate;
        stored_each(context, table, documents, DATA_LATEST, index_row, build);
        if (doc_ok(context))
            doc_check_status(context, error_set(&err, ST_CONFLICT, "the collection has changed"), &err);
    }
    data_bulk_close(build->bulk);
}

void collection_build_index(struct collection *collection, const struct collection_index *index)
{
    struct doc_context *context = collection->context;
    struct index_build build = {collection, index, write_in_transaction};
    struct data_range range = stored_range(context,
                                           stored_key(context, collection->indexes, INDEX_ENTRIES, BYTES_LIT("")));
    struct error err;
    if (doc_ok(context))
        doc_check_status(context, data_lock_range(context->session, collection->table, range, 0, &err), &err);
    /* A client's transaction builds an index only if its snapshot has no documents, so it does not miss the runs. */
    stored_each(context, collection->table, range, DATA_LATEST | DATA_KEYS_ONLY, count_document, &build);
    if (build.documents == BULK_DOCUMENTS_MIN) build_in_bulk(&build, range);
    else stored_each(context, collection->table, range, DATA_LATEST | DATA_VALIDATE, index_row, &build);
}
