/* restore_alone.c - which keys belong to one SQL table or one collection. Both share an internal table with others.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An SQL table goes into a database of its own, with the definitions of all objects, but only its own rows. That database is good
 * for nothing but reading the table, which the command then copies (cli/backup/restore_table.c).
 *
 * A collection may return beside its source, so its indexes get new ids. Its descriptor is written last, so it appears whole.
 *
 * The copy uses ordinary DDL and COPY, so oids and the values of enums need no translation. */
#include <stdlib.h>

#include "backup/restore/restore_internal.h"
#include "base/buf_array.h"
#include "document/collection.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/predefined_roles.h"

#define DOCUMENTS "_" DOCUMENT_TABLE
enum { ID_BYTES = 8 };

static void add_id(struct buf *ids, uint64_t id) { buf_put_be64(ids, id); }

static int compare_ids(const void *a, const void *b) { return memcmp(a, b, ID_BYTES); }

static bool has_id(struct bytes ids, uint64_t id)
{
    uint8_t wanted[ID_BYTES];
    put_be64(wanted, id);
    return ids.n >= ID_BYTES && bsearch(wanted, ids.p, ids.n / ID_BYTES, ID_BYTES, compare_ids) != NULL;
}

static void sort_ids(struct buf *ids)
{
    if (ids->n != 0) qsort(ids->p, ids->n / ID_BYTES, ID_BYTES, compare_ids);
}

/* ---- an SQL table ---- */

typedef struct relation *object_pointer;

struct object_survey {
    struct buf objects; /* object_pointer: schemas, tables and sequences */
    struct buf long_value;
};

static enum status take_object(struct restore *r, void *ctx, const struct key_record *record, bool *stop)
{
    struct object_survey *survey = ctx;
    struct bytes stored;
    uint32_t prefix = record->key.n >= 4 ? get_be32(record->key.p) : 0;
    *stop = prefix > PREFIX_OBJECT;
    if (prefix != PREFIX_OBJECT || !restore_gather_value(record, &survey->long_value, &stored) || stored.n == 0)
        return ST_OK;
    struct relation *object = object_decode(stored);
    if (object == NULL) return error_set(&r->run->err, ST_CORRUPT, "the backup has a definition that can't be decoded");
    if (object->kind == OBJECT_NAMESPACE || object->kind == OBJECT_SEQUENCE ||
        relation_shown_kind(object) == OBJECT_TABLE)
        buf_put(&survey->objects, &object, sizeof(object_pointer));
    else object_unref(object);
    return ST_OK;
}

/* Schemas lie in the namespace 0. */
static const struct relation *find_object(const struct object_survey *survey, uint32_t namespace_oid, const char *name)
{
    for (size_t i = 0; i < BUF_COUNT(survey->objects, object_pointer); i++) {
        const struct relation *object = BUF_ITEMS(survey->objects, object_pointer)[i];
        if (object->namespace_oid == namespace_oid && strcmp(object->name, name) == 0 && !object->temporary &&
            object->kind != OBJECT_SEQUENCE)
            return object;
    }
    return NULL;
}

/* Some grants are part of the definition, and the others of the cluster's policy. */
static void report_grants(struct restore *r, const struct policy *users, const struct relation *object)
{
    const struct restore_options *options = r->options;
    for (size_t i = 0; i < object->grant_count; i++) {
        const struct stored_grant *grant = &object->grants[i];
        const struct role *role = policy_role(users, grant->role_id);
        if (grant->role_id == 0 || role_id_is_predefined(grant->role_id) ||
            (role != NULL && strcmp(role->name, grant->role_name) == 0))
            options->take_grant(options->ctx, &(struct restored_grant){object->oid, grant->column, grant->role_name,
                                                                       grant->privileges});
    }
    for (size_t i = 0; !listed_grants_are_moved(object) && i < users->grant_count; i++) {
        const struct grant *grant = &users->grants[i];
        const struct role *role = policy_role(users, grant->role_id);
        if (role != NULL && grant->type == ON_RELATION &&
            grant->object_id == ((uint64_t)r->source_oid << 32 | object->oid))
            options->take_grant(options->ctx, &(struct restored_grant){object->oid, 0, role->name, grant->privileges});
    }
}

static void choose_with_partitions(struct restore *r, const struct object_survey *survey, const struct relation *table,
                                   unsigned level)
{
    const struct policy *users = r->project != NULL ? &r->project->policy : &r->users;
    add_id(&r->ids, table->storage_id);
    if (table->placement.kind != PLACED_IN_DATABASE) restore_choose_placed(r, table->placement.home_oid);
    report_grants(r, users, table);
    for (size_t i = 0; i < BUF_COUNT(survey->objects, object_pointer); i++) {
        const struct relation *other = BUF_ITEMS(survey->objects, object_pointer)[i];
        if (other->kind == OBJECT_SEQUENCE && other->sequence.owner_oid == table->oid) report_grants(r, users, other);
        if (level < PARTITION_LEVELS_MAX && partition_parent_oid(other) == table->oid)
            choose_with_partitions(r, survey, other, level + 1);
    }
}

/* A table may inherit from this one by several paths. */
static void choose_with_heirs(struct restore *r, const struct object_survey *survey, const struct relation *table,
                              struct map *chosen)
{
    if (map_set(chosen, table->oid, chosen) != NULL) return;
    choose_with_partitions(r, survey, table, 0);
    for (size_t i = 0; table->heirs.count != 0 && i < BUF_COUNT(survey->objects, object_pointer); i++) {
        const struct relation *other = BUF_ITEMS(survey->objects, object_pointer)[i];
        if (!other->temporary && oid_list_has(other->inherits, table->oid)) choose_with_heirs(r, survey, other, chosen);
    }
}

enum status alone_choose_sql_table(struct restore *r, const char *database_table)
{
    const struct restore_options *options = r->options;
    struct object_survey survey = {0};
    enum status st = restore_each_record(r, database_table, take_object, &survey);
    const struct relation *schema = find_object(&survey, 0, options->schema), *table = NULL;
    if (schema != NULL || strcmp(options->schema, "public") == 0)
        table = find_object(&survey, schema != NULL ? schema->oid : OID_NAMESPACE_PUBLIC, options->table);
    if (st == ST_OK && table == NULL)
        st = error_set(&r->run->err, ST_NOT_FOUND, "the backup has no table '%.80s.%.80s' in the database '%.80s'",
                       options->schema, options->table, options->name);
    struct map chosen = {0};
    if (st == ST_OK) choose_with_heirs(r, &survey, table, &chosen);
    map_deinit(&chosen);
    sort_ids(&r->ids);
    for (size_t i = 0; i < BUF_COUNT(survey.objects, object_pointer); i++)
        object_unref(BUF_ITEMS(survey.objects, object_pointer)[i]);
    buf_deinit(&survey.objects);
    buf_deinit(&survey.long_value);
    return st;
}

static bool is_of_sql_table(const struct restore_rules *rules, struct bytes key)
{
    uint32_t prefix = key.n >= 4 ? get_be32(key.p) : 0;
    return prefix == PREFIX_VERSION || prefix == PREFIX_OBJECT || prefix == PREFIX_SEQUENCE ||
           has_id(rules->ids, prefix);
}

/* ---- a collection: document/README.md has its keys ---- */

struct descriptor_search {
    struct buf key, long_value;
    struct buf *found;
};

static struct descriptor_search search_for(const char *name, struct buf *out)
{
    struct descriptor_search search = {.found = out};
    buf_printf(&search.key, "c%s", name);
    return search;
}

static void search_deinit(struct descriptor_search *search)
{
    buf_deinit(&search->key);
    buf_deinit(&search->long_value);
}

static enum status take_descriptor(struct restore *r, void *ctx, const struct key_record *record, bool *stop)
{
    struct descriptor_search *search = ctx;
    struct bytes value;
    int order = bytes_compare(record->key, buf_view(&search->key));
    *stop = order > 0;
    if (order == 0 && restore_gather_value(record, &search->long_value, &value)) buf_put_bytes(search->found, value);
    return ST_OK;
}

static struct bson descriptor_of(const struct restore *r)
{
    return (struct bson){BSON_DOCUMENT, buf_view(&r->descriptor)};
}

static enum status check_collection_name(struct restore *r, const char *name)
{
    struct arena arena = {0};
    const char *dot = strchr(name, '.');
    bool good = dot != NULL &&
                collection_name_is_valid(arena_string(&arena, bytes_of(name, (size_t)(dot - name))), dot + 1);
    arena_deinit(&arena);
    return good ? ST_OK
                : error_set(&r->run->err, ST_INVALID, "'%.80s' is no collection's name: write DATABASE.NAME", name);
}

enum status alone_choose_collection(struct restore *r)
{
    struct descriptor_search search = search_for(r->options->name, &r->descriptor);
    enum status st = check_collection_name(r, r->options->name);
    if (st == ST_OK) st = check_collection_name(r, r->options->new_name);
    if (st == ST_OK) st = restore_each_record(r, DOCUMENTS, take_descriptor, &search);
    search_deinit(&search);
    if (st != ST_OK) return st;
    if (r->descriptor.n == 0)
        return error_set(&r->run->err, ST_NOT_FOUND, "the backup has no collection '%.80s'", r->options->name);
    bool good = bson_check(buf_view(&r->descriptor), 2 * BSON_DEPTH_MAX);
    for (struct bson_field index = bson_fields(good ? bson_get(descriptor_of(r), "indexes") : BSON_NONE);
         good && bson_next(&index);) {
        struct bson id = bson_get(index.value, "id");
        good = id.type == BSON_INT64;
        if (good) add_id(&r->ids, get_u64(id.data.p));
    }
    sort_ids(&r->ids);
    for (uint32_t i = 0; i < r->manifest->inventory.table_count; i++)
        r->tables[i].chosen = strcmp(restore_local_name(r, i), DOCUMENTS) == 0;
    return good ? ST_OK : error_set(&r->run->err, ST_CORRUPT, "the backup has a collection that can't be decoded");
}

/* Appends the descriptor that the cluster has under the new name, if any. */
static enum status read_descriptor(struct restore *r, struct buf *out)
{
    struct descriptor_search search = search_for(r->options->new_name, out);
    struct table_reader reader = {inventory_table_named(&r->run->cluster, PROJECT_DEFAULT, DOCUMENTS)};
    struct key_record record;
    enum status st = ST_OK;
    if (reader.table != NULL)
        reader = table_reader_between(reader.table, 0, buf_view(&search.key), buf_view(&search.key));
    while (st == ST_OK && reader.position.n != 0) {
        struct bytes records = {0};
        st = table_reader_next(r->run, &reader, &records, &r->run->err);
        for (struct reader in = reader_of(records); st == ST_OK && key_record_get(&in, &record);)
            st = take_descriptor(r, &search, &record, &(bool){false});
    }
    table_reader_deinit(&reader);
    search_deinit(&search);
    return st;
}

static enum status refuse_existing(struct restore *r)
{
    return error_set(&r->run->err, ST_EXISTS, "collection '%s' already exists: drop it, or give another name with --as",
                     r->options->new_name);
}

enum status alone_check_no_collection(struct restore *r)
{
    struct buf found = {0};
    enum status st = read_descriptor(r, &found);
    if (st == ST_OK && found.n != 0) st = refuse_existing(r);
    buf_deinit(&found);
    return st;
}

static struct bytes new_descriptor(struct restore *r, struct doc_context *context)
{
    const char *name = r->options->new_name, *dot = strchr(name, '.');
    struct bson descriptor = descriptor_of(r);
    struct doc_builder indexes = doc_begin(context, BSON_ARRAY);
    for (struct bson_field index = bson_fields(bson_get(descriptor, "indexes")); bson_next(&index);) {
        uint64_t id = get_u64(bson_get(index.value, "id").data.p) ^ r->rules.salt;
        doc_put(&indexes, "", doc_path_set(context, index.value, "id", doc_wide(context, BSON_INT64, (int64_t)id)));
    }
    descriptor = doc_path_set(context, descriptor, "indexes", doc_end(&indexes));
    descriptor = doc_path_set(context, descriptor, "database",
                              doc_string(context, bytes_of(name, (size_t)(dot - name))));
    return doc_path_set(context, descriptor, "name", doc_string(context, bytes_str(dot + 1))).data;
}

/* An insert passes over a key that exists, so only reading it again tells whether a client has taken the name meanwhile. */
enum status alone_publish_collection(struct restore *r)
{
    struct doc_context context = {0};
    struct buf body = {0}, found = {0};
    struct descriptor_search search = search_for(r->options->new_name, NULL);
    struct bytes descriptor = new_descriptor(r, &context);
    buf_put_varint(&body, inventory_table_named(&r->run->cluster, PROJECT_DEFAULT, DOCUMENTS)->id);
    buf_put_lp(&body, buf_view(&search.key));
    buf_put_bytes(&body, descriptor);
    enum status st = doc_status(&context, &r->run->err);
    if (st == ST_OK) st = run_call(r->run, "insert", &body, NULL, &r->run->err);
    if (st == ST_OK) st = read_descriptor(r, &found);
    if (st == ST_OK && !bytes_equal(buf_view(&found), descriptor)) st = refuse_existing(r);
    search_deinit(&search);
    buf_deinit(&body);
    buf_deinit(&found);
    arena_deinit(&context.arena);
    return st;
}

/* ---- records ---- */

bool alone_translate(const struct restore_rules *rules, struct key_record *record, struct buf *key_memory)
{
    struct bytes key = record->key;
    if (rules->scope == RESTORE_SQL_TABLE) return is_of_sql_table(rules, key);
    if (key.n <= ID_BYTES || key.p[0] != 'i' || !has_id(rules->ids, get_be64(key.p + 1))) return false;
    buf_clear(key_memory);
    buf_put_bytes(key_memory, key);
    put_be64(key_memory->p + 1, get_be64(key.p + 1) ^ rules->salt);
    record->key = buf_view(key_memory);
    return true;
}
