/* collection.c - the descriptors of collections: opening, creating, indexing and dropping.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/mem.h"
#include "data/access/database_grants.h"
#include "data/bulk/erase.h"
#include "data/bulk/reserve.h"
#include "document/collection_await.h"
#include "document/collection_internal.h"
#include "document/lost_collections.h"
#include "document/user_dumps.h"
#include "document/value/collation.h"
#include "scalar/func/text/collator.h"

enum {
    DATABASE_NAME_MAX = 63,
    COLLECTION_NAME_MAX = 255,

    CACHED_MAX = 4096,
    CACHED_BYTES_MAX = 16 << 10
};

/* ---- keys ---- */

struct bytes stored_key_join(struct doc_context *context, struct bytes a, struct bytes b)
{
    return doc_join(context, a, b);
}

struct bytes stored_key(struct doc_context *context, const struct collection_index *index, enum index_space space,
                        struct bytes suffix)
{
    uint8_t prefix[STORED_PREFIX_BYTES] = {'i', [9] = (uint8_t)space};
    put_be64(prefix + 1, index->id);
    return stored_key_join(context, bytes_of(prefix, sizeof prefix), suffix);
}

struct data_range stored_range(struct doc_context *context, struct bytes prefix)
{
    return (struct data_range){prefix, stored_key_join(context, prefix, BYTES_LIT("\xff"))};
}

struct data_range index_range(struct doc_context *context, const struct collection_index *index)
{
    struct bytes prefix = stored_key(context, index, INDEX_ENTRIES, BYTES_LIT(""));
    return stored_range(context, bytes_of(prefix.p, prefix.n - 1));
}

bool stored_each(struct doc_context *context, uint32_t table, struct data_range range, unsigned flags,
                 bool (*visit)(void *ctx, const struct data_row *row), void *ctx)
{
    if (!doc_ok(context)) return false;
    struct data_cursor *cursor = data_scan(context->session, table, range, flags, 128);
    const struct data_row *rows = NULL;
    struct error err;
    bool going = true;
    for (size_t count = 1; going && count != 0;) {
        going = doc_check_status(context, data_next(cursor, &rows, &count, &err), &err);
        for (size_t i = 0; going && i < count; i++) going = visit(ctx, &rows[i]) && doc_poll(context);
    }
    data_cursor_close(cursor);
    return going;
}

/* ---- cached descriptors ---- */

struct cached_descriptor {
    uint32_t table;
    uint64_t version;
    hlc_t read_at;
    size_t key_size, value_size;
    uint8_t bytes[]; /* the key, then the value */
};

void collection_cache_clear(struct collection_cache *cache)
{
    uint64_t hash;
    void *entry;
    for (size_t at = 0; map_each(&cache->entries, &at, &hash, &entry);) mem_free(entry);
    map_deinit(&cache->entries);
    cache->entries = (struct map){0};
}

static void cache_keep(struct collection *collection, struct bytes key, const struct data_value *stored)
{
    struct collection_cache *cache = collection->context->cache;
    if (cache == NULL || stored->version == DATA_OWN_VERSION || stored->value.n > CACHED_BYTES_MAX) return;
    if (cache->entries.count >= CACHED_MAX) collection_cache_clear(cache);
    struct cached_descriptor *entry = mem_alloc(sizeof *entry + key.n + stored->value.n);
    *entry = (struct cached_descriptor){collection->table, stored->version, stored->read_at, key.n, stored->value.n};
    memcpy(entry->bytes, key.p, key.n);
    memcpy(entry->bytes + key.n, stored->value.p, stored->value.n);
    mem_free(map_set(&cache->entries, hash64(key, 0), entry));
}

/* A descriptor must not be newer than what the statement reads, or it could name an index whose entries are not seen. */
static bool cache_find(struct collection *collection, struct bytes key, struct data_value *out)
{
    struct doc_context *context = collection->context;
    if (context->cache == NULL) return false;
    const struct cached_descriptor *entry = map_get(&context->cache->entries, hash64(key, 0));
    hlc_t snapshot = txn_snapshot_time(context->session);
    if (entry == NULL || entry->table != collection->table ||
        !bytes_equal(bytes_of(entry->bytes, entry->key_size), key) ||
        entry->read_at < data_guarded_changed(data_of(context->session), entry->table) ||
        (snapshot != 0 && snapshot < entry->version))
        return false;
    data_guard(context->session, entry->table, key, entry->version, entry->read_at);
    data_see(context->session, entry->version);
    *out = (struct data_value){.found = true, .value = bytes_of(entry->bytes + key.n, entry->value_size)};
    return true;
}

bool collection_reads_newest(const struct collection *collection)
{
    return collection->is_cached && !collection->is_optimistic && txn_snapshot_time(collection->context->session) == 0;
}

void collection_check_unchanged(struct collection *collection, const struct data_value *locked, size_t count,
                                bool existed)
{
    struct doc_context *context = collection->context;
    hlc_t snapshot = txn_snapshot_time(context->session);
    struct error err;
    for (size_t i = 0; i < count && snapshot != 0 && doc_ok(context); i++)
        if (locked[i].version != DATA_OWN_VERSION && (locked[i].found ? locked[i].version > snapshot : existed))
            doc_check_status(context, error_set(&err, ST_CONFLICT, "a concurrent transaction changed the collection"),
                             &err);
}

/* ---- descriptors ---- */

bool collection_is_descriptor_key(struct bytes key) { return key.n != 0 && key.p[0] == 'c'; }

static struct bytes descriptor_key(struct doc_context *context, const char *database, const char *name)
{
    struct bytes key = stored_key_join(context, BYTES_LIT("c"), bytes_str(database));
    return stored_key_join(context, stored_key_join(context, key, BYTES_LIT(".")), bytes_str(name));
}

void collection_confirm_failure(struct collection *collection)
{
    struct doc_context *context = collection->context;
    if (doc_ok(context) || context->status != ST_OK || !collection->is_cached) return;
    struct bytes key = descriptor_key(context, collection->database, collection->name);
    struct data_value stored;
    struct error err;
    enum status st = data_get(context->session, collection->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, &err);
    if (st != ST_OK) doc_clear_error(context);
    doc_check_status(context, st, &err);
}

void collection_await_descriptor(const struct collection *collection, hlc_t snapshot, struct wakeup *wakeup)
{
    wakeup_on_key(wakeup, collection->table,
                  descriptor_key(collection->context, collection->database, collection->name), snapshot);
}

bool collection_name_is_valid(const char *database, const char *name)
{
    return *database != 0 && strlen(database) <= DATABASE_NAME_MAX && strpbrk(database, "/\\. \"$") == NULL &&
           *name != 0 && strlen(name) <= COLLECTION_NAME_MAX && strchr(name, '$') == NULL;
}

struct collection *collection_open(struct doc_context *context, uint32_t table, const char *database, const char *name,
                                   bool writing)
{
    struct collection *collection = ARENA_NEW(&context->arena, struct collection);
    *collection = (struct collection){
        .context = context, .table = table, .database = database, .name = name, .options = BSON_EMPTY};
    if (!collection_name_is_valid(database, name))
        doc_fail(context, DOC_INVALID_NAMESPACE, "Invalid namespace specified '%s.%s'", database, name);
    struct bytes key = descriptor_key(context, database, name);
    struct data_value stored;
    struct error err;
    unsigned any = (writing ? 0u : MAY_READ) | MAY_INSERT | MAY_UPDATE | MAY_DELETE | MAY_ADMINISTER;
    if (!doc_ok(context) ||
        !doc_check_status(context, data_authorize_any(context->session, collections_of(database), any, &err), &err))
        return collection;
    collection->is_cached = cache_find(collection, key, &stored);
    if (!collection->is_cached) {
        enum status st = data_get(context->session, table, &key, 1, DATA_NO_LOCK, writing ? DATA_VALIDATE : 0, &stored,
                                  &err);
        if (!doc_check_status(context, st, &err) || !stored.found) return collection;
        cache_keep(collection, key, &stored);
    }
    collection->exists = true;
    struct bson descriptor = doc_copy(context, (struct bson){BSON_DOCUMENT, stored.value}),
                indexes = bson_get(descriptor, "indexes");
    collection->feed_id = (uint64_t)(int64_t)bson_number(bson_get(descriptor, "feed"));
    collection_take_options(collection, bson_get(descriptor, "options"), writing);
    for (struct bson_field field = bson_fields(indexes); bson_next(&field);) {
        ASSERT(collection->index_count < COLLECTION_INDEXES_MAX);
        uint64_t id = (uint64_t)(int64_t)bson_number(bson_get(field.value, "id"));
        struct collection_index *index = &collection->indexes[collection->index_count++];
        *index = index_parse(context, id, bson_get(field.value, "definition"));
        index->keys = (enum index_keys)bson_number(bson_get(field.value, "keys"));
        index->marks_depths = bson_is_true(bson_get(field.value, "depths"));
        if (index->collation != NULL) index->collator_version = (uint32_t)bson_number(bson_get(field.value, "icu"));
    }
    return collection;
}

void collection_save(struct collection *collection)
{
    struct doc_context *context = collection->context;
    struct doc_builder descriptor = doc_begin(context, BSON_DOCUMENT), indexes = doc_begin(context, BSON_ARRAY);
    for (size_t i = 0; i < collection->index_count; i++) {
        struct doc_builder index = doc_begin(context, BSON_DOCUMENT);
        doc_put(&index, "id", doc_wide(context, BSON_INT64, (int64_t)collection->indexes[i].id));
        doc_put(&index, "definition", collection->indexes[i].definition);
        if (collection->indexes[i].keys != KEYS_ROUNDED) doc_put_integer(&index, "keys", collection->indexes[i].keys);
        if (collection->indexes[i].marks_depths) doc_put(&index, "depths", bson_bool(true));
        if (collection->indexes[i].collation != NULL)
            doc_put_integer(&index, "icu", collection->indexes[i].collator_version);
        doc_put(&indexes, "", doc_end(&index));
    }
    doc_put_text(&descriptor, "database", collection->database);
    doc_put_text(&descriptor, "name", collection->name);
    doc_put(&descriptor, "indexes", doc_end(&indexes));
    if (collection->feed_id != 0)
        doc_put(&descriptor, "feed", doc_wide(context, BSON_INT64, (int64_t)collection->feed_id));
    if (bson_count(collection->options) != 0) doc_put(&descriptor, "options", collection->options);
    struct bytes key = descriptor_key(context, collection->database, collection->name);
    struct data_value old;
    struct error err;
    if (!doc_ok(context)) return;
    enum status st = data_get(context->session, collection->table, &key, 1, DATA_EXCLUSIVE, 0, &old, &err);
    if (st == ST_OK) collection_check_unchanged(collection, &old, 1, false);
    if (!doc_ok(context)) return;
    if (st == ST_OK && old.found && old.version != DATA_OWN_VERSION) /* only what exists is cached */
        txn_changes_guarded(context->session, collection->table);
    if (st == ST_OK && collection->exists)
        st = data_put(context->session, collection->table, key, doc_end(&descriptor).data, &err);
    else if (st == ST_OK) st = data_delete(context->session, collection->table, key, &err);
    doc_check_status(context, st, &err);
}

uint64_t collection_new_index_id(struct doc_context *context)
{
    return env_random_u64(env_loop_env(data_loop(data_of(context->session))));
}

bool index_is_outdated(const struct collection_index *index)
{
    return index->collation != NULL && index->collator_version != collator_version();
}

size_t collection_id_index(const struct collection *collection)
{
    return !collection->is_view && !collation_is_simple(&collection->collation);
}

static struct collection_index new_index(struct doc_context *context, struct bson definition)
{
    struct collection_index index = index_parse(context, collection_new_index_id(context), definition);
    index.keys = KEYS_EXACT;
    index.marks_depths = index.type == INDEX_ORDINARY;
    index.collator_version = collator_version();
    return index;
}

void collection_create(struct collection *collection)
{
    struct doc_context *context = collection->context;
    if (collection->exists || !doc_ok(context)) return;
    struct doc_builder definition = doc_begin(context, BSON_DOCUMENT);
    doc_put_integer(&definition, "v", 2);
    doc_put(&definition, "key", doc_of(context, "_id", doc_integer(context, 1)));
    doc_put_text(&definition, "name", "_id_");
    collection->indexes[0] = new_index(context, doc_end(&definition));
    collection->index_count = 1;
    if (collection_id_index(collection) != 0) {
        struct doc_builder collated = doc_begin(context, BSON_DOCUMENT);
        doc_put_all(&collated, doc_end(&definition));
        doc_put(&collated, "unique", bson_bool(true));
        doc_put(&collated, "collation", bson_get(collection->options, "collation"));
        collection->indexes[collection->index_count++] = new_index(context, doc_end(&collated));
    }
    collection->exists = true;
    collection_save(collection);
}

struct listing {
    struct doc_context *context;
    struct doc_list descriptors;
};

static bool list_one(void *ctx, const struct data_row *row)
{
    struct listing *listing = ctx;
    doc_list_add(listing->context, &listing->descriptors,
                 doc_copy(listing->context, (struct bson){BSON_DOCUMENT, row->value}));
    return true;
}

struct doc_list collection_list(struct doc_context *context, uint32_t table, const char *database)
{
    struct listing listing = {context};
    if (database != NULL && strchr(database, '.') != NULL) /* the prefix would reach into another database */
        doc_fail(context, DOC_INVALID_NAMESPACE, "Invalid database name '%s'", database);
    struct bytes prefix = database != NULL ? descriptor_key(context, database, "") : BYTES_LIT("c");
    if (table != 0) stored_each(context, table, stored_range(context, prefix), 0, list_one, &listing);
    return listing.descriptors;
}

/* ---- indexes ---- */

static bool is_new_index(struct collection *collection, const struct collection_index *index)
{
    struct doc_context *context = collection->context;
    struct bson name = bson_get(index->definition, "name");
    if (bson_compare(index->pattern, collection->indexes[0].pattern) == 0) return false;
    for (size_t i = 0; i < collection->index_count; i++) {
        struct bson other = doc_path_set(context, collection->indexes[i].definition, "hidden",
                                         bson_get(index->definition, "hidden"));
        other = doc_path_set(context, other, "background", BSON_NONE);
        struct bson other_name = bson_get(other, "name");
        if (bson_compare(other, index->definition) == 0) return false;
        other = doc_path_set(context, other, "expireAfterSeconds", bson_get(index->definition, "expireAfterSeconds"));
        if (bson_compare(doc_path_set(context, other, "name", name), index->definition) == 0)
            return doc_fail(context, DOC_INDEX_OPTIONS_CONFLICT,
                            "Index already exists with a different name or expiry: %s", bson_text(other_name));
        if (index->type == INDEX_TEXT && collection->indexes[i].type == INDEX_TEXT)
            return doc_fail(context, DOC_INDEX_OPTIONS_CONFLICT, "a collection has at most one text index, and has %s",
                            bson_text(other_name));
        if (bson_compare(other_name, name) == 0)
            return doc_fail(context, DOC_INDEX_KEY_CONFLICT, "A different index is already named %s", bson_text(name));
    }
    return collection->index_count < COLLECTION_INDEXES_MAX ||
           doc_fail(context, DOC_CANNOT_CREATE_INDEX, "a collection has at most %d indexes", COLLECTION_INDEXES_MAX);
}

void collection_add_index(struct collection *collection, struct bson definition)
{
    struct doc_context *context = collection->context;
    if (!collection_require_stored(collection)) return;
    struct collection_index index = new_index(context, index_check_definition(collection, definition));
    /* With $$NOW, a document's entry would no longer be found when it has to be deleted. */
    if (index.partial != NULL && filter_has(index.partial, FILTER_EXPRESSION))
        doc_unsupported(context, "in a partialFilterExpression, the operator", "$expr");
    for (enum filter_kind kind = FILTER_BITS_ALL_SET; index.partial != NULL && kind <= FILTER_NEAR; kind++)
        if ((kind < FILTER_SIZE || kind >= FILTER_SCHEMA) && filter_has(index.partial, kind))
            doc_fail(context, DOC_CANNOT_CREATE_INDEX,
                     "a partialFilterExpression takes no operator on bits, schemas, text or places");
    if (!doc_ok(context) || !is_new_index(collection, &index)) return;
    /* It changes nothing, but dumps repeat it. */
    if (bson_get(definition, "background").type != BSON_MISSING)
        index.definition = doc_path_set(context, index.definition, "background",
                                        bson_bool(bson_is_true(bson_get(definition, "background"))));
    collection->indexes[collection->index_count++] = index;
    collection_save(collection);
    collection_build_index(collection, &index);
}

void collection_change_index(struct collection *collection, size_t position, struct bson change)
{
    struct doc_context *context = collection->context;
    struct collection_index *index = &collection->indexes[position];
    struct bson seconds = bson_get(change, "expireAfterSeconds"), hidden = bson_get(change, "hidden");
    if (position <= collection_id_index(collection))
        doc_fail(context, DOC_BAD_VALUE, "the index on _id can't be changed");
    if (seconds.type != BSON_MISSING || hidden.type == BSON_MISSING) {
        index_check_expiry(context, index->pattern, seconds);
        index->definition = doc_path_set(context, index->definition, "expireAfterSeconds", seconds);
    }
    if (hidden.type != BSON_MISSING)
        index->definition = doc_path_set(context, index->definition, "hidden",
                                         bson_is_true(hidden) ? bson_bool(true) : BSON_NONE);
    collection_save(collection);
}

static struct bytes garbage_key(struct doc_context *context, uint64_t index_id)
{
    uint8_t id[8];
    put_be64(id, index_id);
    return stored_key_join(context, GARBAGE_PREFIX, bytes_of(id, sizeof id));
}

void collection_retire(struct collection *collection, uint64_t index_id, struct doc_list *garbage)
{
    struct doc_context *context = collection->context;
    struct error err;
    doc_list_add(context, garbage, doc_wide(context, BSON_INT64, (int64_t)index_id));
    if (!doc_ok(context)) return;
    enum status st = data_put(context->session, collection->table, garbage_key(context, index_id), BYTES_LIT(""), &err);
    doc_check_status(context, st, &err);
}

/* The value of a garbage record whose index is being loaded. Other records are empty. */
static const uint8_t LOADING[] = {1};

void collection_reserve(struct collection *collection, uint64_t index_id, struct bytes *out_key, uint64_t *out_version)
{
    struct doc_context *context = collection->context;
    struct garbage_record record = {collection->table, garbage_key(context, index_id), sizeof LOADING};
    struct error err;
    *out_key = record.key;
    doc_check_status(context, data_reserve(context->session, record, LOADING, out_version, &err), &err);
}

static bool is_load(const uint8_t *value) { return value[0] == LOADING[0]; }

enum status collection_claim(struct doc_context *context, uint32_t table, uint64_t index_id, struct error *err)
{
    uint8_t value[sizeof LOADING];
    return data_claim(context->session, (struct garbage_record){table, garbage_key(context, index_id), sizeof value},
                      is_load, value, err);
}

enum status collection_erase(struct doc_context *context, uint32_t table, uint64_t index_id, hlc_t retired,
                             struct error *err)
{
    struct retired_keys keys = {table, index_range(context, &(struct collection_index){.id = index_id}),
                                .since = retired};
    enum status st = data_erase(context->session, &keys, err);
    if (st != ST_OK) return st;
    return data_delete(context->session, table, garbage_key(context, index_id), err);
}

void collection_drop_index(struct collection *collection, size_t position, struct doc_list *garbage)
{
    struct collection_index *index = &collection->indexes[position];
    collection_retire(collection, index->id, garbage);
    memmove(index, index + 1, (--collection->index_count - position) * sizeof *index);
    collection->exists = collection->index_count != 0;
    if (position != 0 || !collection->exists) collection_save(collection);
}

void collection_drop(struct collection *collection, const char *command, struct doc_list *garbage)
{
    lost_collection_note(collection, command);
    while (collection->index_count != 0) collection_drop_index(collection, 0, garbage);
}

void collection_truncate(struct collection *collection, struct doc_list *garbage)
{
    for (size_t i = 0; i < collection->index_count; i++) {
        collection_retire(collection, collection->indexes[i].id, garbage);
        collection->indexes[i] = new_index(collection->context, collection->indexes[i].definition);
    }
    collection_save(collection);
}

void collection_reindex(struct collection *collection, struct doc_list *garbage)
{
    struct doc_context *context = collection->context;
    if (collection->index_count < 2) return;
    for (size_t i = 1; i < collection->index_count; i++) {
        collection_retire(collection, collection->indexes[i].id, garbage);
        collection->indexes[i] = new_index(context, collection->indexes[i].definition);
    }
    collection_save(collection);
    for (size_t i = 1; i < collection->index_count; i++) collection_build_index(collection, &collection->indexes[i]);
}

void collection_purge(struct doc_context *context, uint32_t table, struct doc_list garbage)
{
    struct error err;
    hlc_t retired = data_token(context->session);
    for (size_t i = 0; i < garbage.count && doc_ok(context); i++) {
        uint64_t index_id = get_u64(garbage.entries[i].value.data.p);
        enum status st = collection_erase(context, table, index_id, retired, &err);
        if (st != ST_NOT_READY) doc_check_status(context, st, &err); /* upkeep.c tries again */
    }
}

void collection_enable_feed(struct collection *collection)
{
    if (collection->feed_id != 0) return;
    collection->feed_id = collection_new_index_id(collection->context) >> 12 | 1;
    collection_save(collection);
}

struct bytes collection_documents_prefix(const struct collection *collection)
{
    return stored_key(collection->context, collection->indexes, INDEX_ENTRIES, BYTES_LIT(""));
}

void collection_rename(struct collection *from, struct collection *to)
{
    if (!user_dump_check_writer(to)) return;
    memcpy(to->indexes, from->indexes, sizeof to->indexes);
    to->index_count = from->index_count;
    to->options = from->options;
    to->feed_id = 0;
    to->exists = true;
    from->exists = false;
    collection_save(from);
    collection_save(to);
}
