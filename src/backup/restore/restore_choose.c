/* restore_choose.c - which part of a backup is restored, and what changes on the way. Only this file and restore_alone.c know how SQL
 * databases, buckets and jobs lie in internal tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>

#include "backup/protocol.h"
#include "backup/replay/replay.h"
#include "backup/repository/block_list.h"
#include "backup/repository/row_set.h"
#include "backup/restore/restore_internal.h"
#include "backup/restore/restored_roles.h"
#include "base/mem.h"
#include "blob/chunk/content.h"
#include "blob/files/bucket_copy.h"
#include "blob/files/import.h"
#include "blob/files/manifest.h"
#include "blob/files/names.h"
#include "blob/files/restored.h"
#include "blob/files/scope.h"
#include "job/store.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/replication/subscription.h"

#define JOBS_TABLE "_" JOB_TABLE

enum { BUCKET_ROWS_BYTES = 1 << 20 }; /* from which they are sent */

static uint32_t source_project(const struct restore *r, uint32_t table)
{
    return definition_project(&r->manifest->inventory.tables[table].definition);
}

static const char *source_name(const struct restore *r, uint32_t table)
{
    return r->manifest->inventory.tables[table].definition.name;
}

const char *restore_local_name(const struct restore *r, uint32_t table)
{
    return source_project(r, table) == r->part_of.source ? source_name(r, table) : "";
}

static bool has_prefix(struct bytes text, struct bytes prefix)
{
    return text.n >= prefix.n && bytes_equal(bytes_of(text.p, prefix.n), prefix);
}

/* Has the table of this name replayed, or with NULL those that are chosen. */
static enum status replay_if_needed(struct restore *r, const char *name)
{
    size_t count = r->manifest->inventory.table_count;
    if (r->replay == NULL) return ST_OK;
    bool *wanted = mem_zalloc(count + 1);
    for (uint32_t i = 0; i < count; i++)
        wanted[i] = name != NULL ? strcmp(restore_local_name(r, i), name) == 0 : r->tables[i].chosen;
    enum status st = replay_tables(r->replay, wanted);
    mem_free(wanted);
    return st;
}

struct record_walk {
    enum status (*each)(struct restore *r, void *ctx, const struct key_record *record, bool *stop);
    void *ctx;
    bool has_stopped;
};

static enum status walk_records(struct restore *r, size_t index, struct record_walk *walk)
{
    struct block_list_cursor cursor = {r->run, &r->manifest->ranges[index]};
    struct partitioner by = r->manifest->inventory.tables[cursor.range->table].definition.by;
    struct row_set replaced = {0};
    struct buf content = {0};
    struct key_record record;
    struct error *err = &r->run->err;
    enum status st = row_set_read_replacing(r->run, r->manifest, index, &replaced, err);
    bool stop = false, ignored;
    for (struct block_ref block; st == ST_OK && !stop && block_list_has_more(&cursor);) {
        buf_clear(&content);
        st = block_list_next_ref(&cursor, &block, err);
        if (st == ST_OK) st = repository_get_block(r->run, &block, &content, err);
        if (st == ST_OK) st = row_set_remove_from(r->run, &replaced, by, &content, NULL, err);
        for (struct reader in = reader_of(buf_view(&content)); st == ST_OK && !stop && key_record_get(&in, &record);)
            st = walk->each(r, walk->ctx, &record,
                            r->replay == NULL ? &stop : &ignored); /* the archive's are in no order */
    }
    walk->has_stopped = walk->has_stopped || stop;
    block_list_cursor_deinit(&cursor);
    row_set_deinit(&replaced);
    buf_deinit(&content);
    return st;
}

/* After a stop, the layers of the same partition may still have smaller keys. */
enum status restore_each_record(struct restore *r, const char *table,
                                enum status (*each)(struct restore *r, void *ctx, const struct key_record *record,
                                                    bool *stop),
                                void *ctx)
{
    struct record_walk walk = {each, ctx};
    enum status st = replay_if_needed(r, table);
    for (size_t i = 0; st == ST_OK && i < r->manifest->range_count; i++) {
        const struct manifest_range *range = &r->manifest->ranges[i];
        if (walk.has_stopped && !range_is_layer(range)) break;
        if (strcmp(restore_local_name(r, range->table), table) == 0) st = walk_records(r, i, &walk);
    }
    return st;
}

enum status restore_each_record_of(struct restore *r, uint32_t table,
                                   enum status (*each)(struct restore *r, void *ctx, const struct key_record *record,
                                                       bool *stop),
                                   void *ctx)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < r->manifest->range_count; i++)
        if (r->manifest->ranges[i].table == table) st = walk_records(r, i, &(struct record_walk){each, ctx});
    return st;
}

bool restore_gather_value(const struct key_record *record, struct buf *long_value, struct bytes *out)
{
    struct txn_element piece;
    if (key_record_string(record, out)) return true;
    for (struct reader in = reader_of(record->elements); txn_element_get(&in, &piece);)
        buf_put_bytes(long_value, piece.value);
    *out = buf_view(long_value);
    if (record->head.n != 0) buf_clear(long_value);
    return record->head.n != 0;
}

/* ---- databases ---- */

struct table_name {
    char text[TABLE_NAME_MAX + 1];
};

static const char *database_table(struct table_name *name, uint32_t oid)
{
    struct database_table_name plain;
    snprintf(name->text, sizeof name->text, "%c%s", TABLE_INTERNAL_MARK, database_table_name(&plain, oid));
    return name->text;
}

/* What follows the name of the database's own table, in the name of one of its tables; NULL for another table. */
static const char *within_database(const char *table, uint32_t oid)
{
    struct table_name own;
    size_t length = strlen(database_table(&own, oid));
    return strncmp(table, own.text, length) == 0 && (table[length] == 0 || table[length] == '.') ? table + length
                                                                                                 : NULL;
}

static bool is_registry_row(const char *table, struct bytes key)
{
    struct table_name registry;
    return (database_registry_has_key(key) || restore_is_list_of_databases(key)) &&
           strcmp(table, database_table(&registry, OID_DEFAULT_DATABASE)) == 0;
}

static enum status find_database(struct restore *r, void *key, const struct key_record *record, bool *stop)
{
    struct bytes oid;
    int order = bytes_compare(record->key, buf_view(key));
    if (order == 0 && key_record_string(record, &oid) && oid.n == 4) r->source_oid = get_be32(oid.p);
    *stop = order >= 0;
    return ST_OK;
}

static enum status choose_database(struct restore *r)
{
    struct table_name registry;
    struct buf key = {0};
    enum status st = ST_OK;
    database_registry_key(r->options->name, &key);
    r->source_oid = database_built_in_oid(r->options->name);
    if (r->source_oid == 0)
        st = restore_each_record(r, database_table(&registry, OID_DEFAULT_DATABASE), find_database, &key);
    buf_deinit(&key);
    if (st == ST_OK && r->source_oid == 0)
        return error_set(&r->run->err, ST_NOT_FOUND, "the backup has no SQL database '%.80s'", r->options->name);
    for (uint32_t i = 0; i < r->manifest->inventory.table_count; i++)
        r->tables[i].chosen = within_database(restore_local_name(r, i), r->source_oid) != NULL;
    return st;
}

void restore_choose_placed(struct restore *r, uint32_t home_oid)
{
    for (uint32_t i = 0; i < r->manifest->inventory.table_count; i++) {
        const char *rest = within_database(restore_local_name(r, i), r->source_oid);
        if (rest != NULL && *rest != 0 && strtoul(rest + 1, NULL, 10) == home_oid) r->tables[i].chosen = true;
    }
}

static enum status choose_sql_table(struct restore *r)
{
    struct table_name own;
    enum status st = choose_database(r);
    for (uint32_t i = 0; i < r->manifest->inventory.table_count; i++)
        r->tables[i].chosen = strcmp(restore_local_name(r, i), database_table(&own, r->source_oid)) == 0;
    return st == ST_OK ? alone_choose_sql_table(r, database_table(&own, r->source_oid)) : st;
}

enum status restore_name_database(struct restore *r, uint32_t oid)
{
    struct table_name own;
    for (uint32_t i = 0; i < r->manifest->inventory.table_count; i++) {
        if (!r->tables[i].chosen) continue;
        int length = snprintf(r->tables[i].name, sizeof r->tables[i].name, "%s%s", database_table(&own, oid),
                              within_database(restore_local_name(r, i), r->source_oid));
        if (length > (int)TABLE_NAME_MAX)
            return error_set(&r->run->err, ST_TOO_LARGE, "a table's name would be too long");
    }
    return ST_OK;
}

/* ---- buckets ---- */

static bool holds_manifest(uint8_t kind) { return kind == ROW_FILE || kind == ROW_HISTORY; }

/* If the row belongs to the bucket: what follows the bucket's name in its key. Unfinished multipart uploads are left out. */
static bool within_bucket(struct bytes key, const char *bucket, struct bytes *out_rest)
{
    size_t length = 1 + strlen(bucket);
    if (key.n < length || !has_prefix(bytes_of(key.p + 1, key.n - 1), bytes_str(bucket))) return false;
    *out_rest = bytes_of(key.p + length, key.n - length);
    if (key.p[0] == ROW_BUCKET) return out_rest->n == 0;
    bool of_file = holds_manifest(key.p[0]) || key.p[0] == ROW_LISTING || key.p[0] == ROW_HISTORY_LISTING;
    return of_file && out_rest->n != 0 && out_rest->p[0] == 0;
}

/* If the row belongs to one of the project's buckets: its key from the bucket's name on. */
static bool within_project(struct bytes key, uint32_t project, struct bytes *out_rest)
{
    uint32_t owner;
    return bucket_key_split(key, &owner, out_rest) && owner == project && key.p[0] != ROW_MULTIPART;
}

static enum status undecodable(struct error *err)
{
    return error_set(err, ST_CORRUPT, "the backup has a file whose description can't be decoded");
}

struct bucket_survey {
    bool found;
    struct buf long_value;
};

static enum status survey_bucket(struct restore *r, void *ctx, const struct key_record *record, bool *stop)
{
    struct bucket_survey *survey = ctx;
    struct bytes rest, value;
    struct file file = {0};
    *stop = record->key.n != 0 && record->key.p[0] > ROW_HISTORY;
    if (!within_project(record->key, r->project != NULL ? r->project->id : PROJECT_DEFAULT, &rest)) return ST_OK;
    if (r->project == NULL && !within_bucket(record->key, r->options->name, &rest)) return ST_OK;
    if (!restore_gather_value(record, &survey->long_value, &value)) return ST_OK;
    if (record->key.p[0] == ROW_BUCKET) survey->found = r->project != NULL || !bucket_row_is_hidden(value);
    if (!holds_manifest(record->key.p[0])) return ST_OK;
    survey->found = survey->found || r->project != NULL; /* attachments have no bucket */
    if (!manifest_decode(value, &file)) return undecodable(&r->run->err);
    for (struct extent extent; extent_next(&file.extents, &extent);)
        if (extent.chunk_bytes != 0) buf_put(&r->blobs, &extent.blob, sizeof extent.blob);
    return ST_OK;
}

static int compare_blobs(const void *a, const void *b) { return memcmp(a, b, sizeof(struct blob_id)); }

/* Of the bucket, or of the project. */
static enum status choose_files(struct restore *r, bool *out_found)
{
    struct bucket_survey survey = {0};
    enum status st = restore_each_record(r, FILES_TABLE, survey_bucket, &survey);
    buf_deinit(&survey.long_value);
    *out_found = survey.found;
    if (r->blobs.n != 0) qsort(r->blobs.p, r->blobs.n / sizeof(struct blob_id), sizeof(struct blob_id), compare_blobs);
    for (uint32_t i = 0; i < r->manifest->inventory.table_count; i++)
        r->tables[i].chosen = survey.found && strcmp(restore_local_name(r, i), FILES_TABLE) == 0;
    return st;
}

static enum status choose_bucket(struct restore *r)
{
    bool found = false;
    enum status st = name_check_bucket(r->options->new_name, &r->run->err);
    if (st == ST_OK) st = choose_files(r, &found);
    if (st != ST_OK || found) return st;
    return error_set(&r->run->err, ST_NOT_FOUND, "the backup has no bucket '%.80s'", r->options->name);
}

/* A bucket or project may return to the cluster that still has its blobs, which would not count it as an owner. So they get new ids. */
struct blob_id restored_blob(const struct restore_rules *rules, struct blob_id blob)
{
    if (chooses_files(rules->scope)) put_u64(blob.bytes + 8, get_u64(blob.bytes + 8) ^ rules->salt);
    return blob;
}

struct layout restored_layout(const struct restore_rules *rules, struct layout layout)
{
    bool fits = !layout_is_coded(layout) || layout_slots(layout) <= rules->node_count;
    return fits ? layout : layout_with_cold(LAYOUT_DEFAULT, layout.is_cold);
}

/* ---- choosing ---- */

static bool is_listed(const char *list, const char *name)
{
    for (size_t length; list != NULL && *list != 0; list += length + (list[length] == ',')) {
        length = strcspn(list, ",");
        if (bytes_equal(bytes_of(list, length), bytes_str(name))) return true;
    }
    return false;
}

static bool is_left_out(const struct restore *r, uint32_t project, const char *table)
{
    return !restore_has_project(r, project) || (project == PROJECT_DEFAULT && is_listed(r->options->except, table));
}

/* A table that the inventory lacks, although it may have existed at the time of the replay. NULL: any that is not left out. */
static const struct table_gap *dropped_table(const struct restore *r, const char *name)
{
    const struct table_gap *gap = NULL;
    for (size_t at = 0; r->replay != NULL && (gap = replay_next_gap(r->replay, &at)) != NULL;) {
        bool present = false;
        for (size_t i = 0; i < r->manifest->inventory.table_count; i++)
            present = present || r->manifest->inventory.tables[i].id == gap->table;
        bool is_meant = name != NULL ? gap->project == r->part_of.source && strcmp(gap->name, name) == 0
                                     : !is_left_out(r, gap->project, gap->name);
        if (!present && is_meant) break;
    }
    return gap;
}

/* The parts of a salted key bear the name of their table, and so are chosen with it. */
static enum status choose_table(struct restore *r)
{
    const struct inventory *inventory = &r->manifest->inventory;
    const struct inventory_table *table = inventory_table_named(inventory, r->part_of.source, r->options->name);
    if (dropped_table(r, r->options->name) != NULL)
        return replay_refuse_gap(r->replay, dropped_table(r, r->options->name));
    if (table == NULL || !definition_is_shown(&table->definition))
        return error_set(&r->run->err, ST_NOT_FOUND,
                         "the backup has no key-value table '%.80s'; an SQL table needs --database too",
                         r->options->name);
    for (uint32_t i = 0; i < inventory->table_count; i++) {
        r->tables[i].chosen = inventory->tables[i].id == table->id || inventory->tables[i].salted_in == table->id;
        snprintf(r->tables[i].name, sizeof r->tables[i].name, "%s", r->options->new_name);
    }
    return definition_name(&(struct table_definition){0}, bytes_str(r->options->new_name), &r->run->err);
}

static enum status choose_all(struct restore *r)
{
    const struct inventory *inventory = &r->manifest->inventory;
    const char *except = r->options->except;
    if (dropped_table(r, NULL) != NULL) return replay_refuse_gap(r->replay, dropped_table(r, NULL));
    for (uint32_t i = 0; i < inventory->table_count; i++)
        r->tables[i].chosen = !is_left_out(r, source_project(r, i), source_name(r, i));
    for (const char *rest = except; rest != NULL; rest = strchr(rest, ',') != NULL ? strchr(rest, ',') + 1 : NULL) {
        char name[TABLE_NAME_MAX + 2];
        snprintf(name, sizeof name, "%.*s", (int)strcspn(rest, ","), rest);
        if (name[0] == TABLE_INTERNAL_MARK ||
            (inventory_table_named(inventory, PROJECT_DEFAULT, name) == NULL && dropped_table(r, name) == NULL))
            return error_set(&r->run->err, ST_NOT_FOUND, "not all of '%.200s' are key-value tables of the backup",
                             except);
    }
    return ST_OK;
}

static enum status choose_project(struct restore *r)
{
    enum status st = project_check_name(r->options->new_name, &r->run->err);
    if (st == ST_OK) st = restore_find_project(r, r->options->name);
    if (st != ST_OK) return st;
    if (dropped_table(r, NULL) != NULL) return replay_refuse_gap(r->replay, dropped_table(r, NULL));
    st = choose_files(r, &(bool){false});
    for (uint32_t i = 0; i < r->manifest->inventory.table_count; i++)
        r->tables[i].chosen = r->tables[i].chosen || source_project(r, i) == r->project->id;
    return st;
}

enum status restore_choose(struct restore *r)
{
    static enum status (*const choosers[])(struct restore * r) = {[RESTORE_ALL] = choose_all,
                                                                  [RESTORE_TABLE] = choose_table,
                                                                  [RESTORE_DATABASE] = choose_database,
                                                                  [RESTORE_BUCKET] = choose_bucket,
                                                                  [RESTORE_COLLECTION] = alone_choose_collection,
                                                                  [RESTORE_SQL_TABLE] = choose_sql_table,
                                                                  [RESTORE_PROJECT] = choose_project};
    for (uint32_t i = 0; i < r->manifest->inventory.table_count; i++)
        snprintf(r->tables[i].name, sizeof r->tables[i].name, "%s", source_name(r, i));
    if (r->options->project != NULL) {
        ASSERT(r->options->scope == RESTORE_TABLE || r->options->scope == RESTORE_SQL_TABLE);
        enum status st = restore_find_project(r, r->options->project);
        if (st != ST_OK) return st;
        r->part_of.source = r->project->id;
    }
    return choosers[r->options->scope](r);
}

/* The inventory is listed a little after the replay's time. A placed SQL table has a key from its first commit on, so one without
 * any was made later, and its name must stay free. */
static bool is_placed_and_empty(const struct restore *r, uint32_t table)
{
    const char *name = source_name(r, table), *rest = within_database(name, database_oid_of_table(name));
    for (size_t i = 0; i < r->manifest->range_count; i++)
        if (r->manifest->ranges[i].table == table && r->manifest->ranges[i].blocks != 0) return false;
    return rest != NULL && *rest != 0;
}

enum status restore_replay_chosen(struct restore *r)
{
    enum status st = replay_if_needed(r, NULL);
    for (uint32_t i = 0; r->replay != NULL && i < r->manifest->inventory.table_count; i++)
        r->tables[i].chosen = r->tables[i].chosen && !is_placed_and_empty(r, i);
    return st;
}

bool restore_has_chunk(const struct restore *r, const struct chunk_block *chunk)
{
    size_t count = r->blobs.n / sizeof(struct blob_id);
    return r->options->scope == RESTORE_ALL ||
           (count != 0 && bsearch(&chunk->id.blob, r->blobs.p, count, sizeof(struct blob_id), compare_blobs) != NULL);
}

/* ---- is the cluster empty there? ---- */

static bool is_in_the_way(const struct restore *r, const char *table, struct bytes key)
{
    struct bytes rest;
    if (r->options->scope == RESTORE_BUCKET) return within_bucket(key, r->options->new_name, &rest);
    if (r->options->scope == RESTORE_DATABASE) return !is_registry_row(table, key);
    return strcmp(table, FILES_TABLE) != 0 || !describes_cluster(key);
}

static enum status find_obstacle(struct restore *r, const struct inventory_table *table, bool *out_found)
{
    struct table_reader reader = {table, .keys_only = true};
    struct export_position first = {0};
    struct key_record record;
    struct buf bucket = {0};
    enum status st = ST_OK;
    place_all(table->definition.by, &first.at, &reader.until);
    if (r->options->scope == RESTORE_BUCKET) buf_printf(&bucket, "%c%s", ROW_BUCKET, r->options->new_name);
    if (bucket.n != 0) export_position_put_key(table->definition.by, buf_view(&bucket), &reader.position);
    else export_position_put(&first, &reader.position);
    *out_found = false;
    for (bool more = true; more; more = st == ST_OK && !*out_found && reader.position.n != 0 && bucket.n == 0) {
        struct bytes records = {0};
        st = table_reader_next(r->run, &reader, &records, &r->run->err);
        for (struct reader in = reader_of(records); key_record_get(&in, &record);)
            *out_found = *out_found || is_in_the_way(r, table->definition.name, record.key);
    }
    buf_deinit(&bucket);
    table_reader_deinit(&reader);
    return st;
}

static enum status refuse_overwriting(struct restore *r, const char *table)
{
    static const char *const nouns[] = {[RESTORE_TABLE] = "table",
                                        [RESTORE_DATABASE] = "database",
                                        [RESTORE_BUCKET] = "bucket",
                                        [RESTORE_SQL_TABLE] = "database"};
    const struct restore_options *options = r->options;
    if (options->scope != RESTORE_ALL)
        return error_set(&r->run->err, ST_EXISTS, "%s '%s' %s: drop it, or give another name with --as",
                         nouns[options->scope], options->new_name,
                         options->scope == RESTORE_BUCKET ? "already exists" : "is not empty");
    bool internal = table[0] == TABLE_INTERNAL_MARK;
    return error_set(
        &r->run->err, ST_EXISTS,
        "the cluster is not empty: %stable '%s' holds data. Restore into a new cluster, or restore one table, "
        "database or bucket",
        internal ? "the internal " : "", table + internal);
}

enum status restore_check_empty(struct restore *r)
{
    const struct inventory *cluster = &r->run->cluster;
    if (r->options->scope == RESTORE_COLLECTION) return alone_check_no_collection(r);
    for (uint32_t i = 0; i < r->manifest->inventory.table_count; i++) {
        if (!r->tables[i].chosen || r->manifest->inventory.tables[i].salted_in != 0) continue;
        for (const struct inventory_table *table = cluster->tables; table < cluster->tables + cluster->table_count;
             table++) {
            bool found = table->salted_in != 0; /* a salted key */
            if (strcmp(table->definition.name, r->tables[i].name) != 0) continue;
            if (definition_project(&table->definition) != restored_project(r, i)) continue;
            enum status st = found ? ST_OK : find_obstacle(r, table, &found);
            if (st != ST_OK) return st;
            if (found) return refuse_overwriting(r, table->definition.name);
        }
    }
    return ST_OK;
}

/* ---- translating ---- */

static bool is_own_table_of_database(const char *table)
{
    struct table_name own;
    return strcmp(table, database_table(&own, database_oid_of_table(table))) == 0;
}

/* In a cluster that has never had a role, all roles keep their ids. One table alone gets its owner and grants by DDL. */
static bool may_renumber_roles(const struct restore *r, const char *table)
{
    return r->run->cluster.policy.n != 0 && r->manifest->inventory.policy.n != 0 &&
           r->options->scope != RESTORE_SQL_TABLE && is_own_table_of_database(table);
}

/* A project's roles keep their ids. So a whole restore changes nothing in its tables, and the task needs no names for them. */
struct import_target restore_target(const struct restore *r, uint32_t table)
{
    const struct inventory *source = &r->manifest->inventory;
    struct import_target target = {r->tables[table].id, restore_local_name(r, table),
                                   source->tables[table].definition.by, r->rules};
    if (r->is_exact || r->options->scope == RESTORE_PROJECT) {
        target.source_name = r->is_exact ? "" : source_name(r, table);
        return target;
    }
    if (strcmp(target.source_name, JOBS_TABLE) != 0 && !may_renumber_roles(r, target.source_name)) return target;
    target.source_users = source->policy;
    target.target_users = r->run->cluster.policy;
    return target;
}

void import_target_put(const struct import_target *target, struct buf *out)
{
    buf_put_varint(out, target->table);
    protocol_put_text(target->source_name, out);
    buf_put_varint(out, target->source.kind);
    buf_put_varint(out, target->source.argument);
    buf_put_varint(out, target->rules.scope);
    protocol_put_text(target->rules.name, out);
    protocol_put_text(target->rules.new_name, out);
    buf_put_varint(out, target->rules.salt);
    buf_put_varint(out, target->rules.node_count);
    buf_put_lp(out, target->rules.ids);
    buf_put_lp(out, target->source_users);
    buf_put_lp(out, target->target_users);
    if (target->rules.scope != RESTORE_PROJECT) return;
    buf_put_varint(out, target->rules.source_project);
    buf_put_varint(out, target->rules.project);
}

bool import_target_get(struct reader *in, struct import_target *out)
{
    out->table = (uint32_t)reader_varint(in);
    out->source_name = protocol_take_text(in);
    out->source.kind = (uint8_t)reader_varint(in);
    out->source.argument = (uint16_t)reader_varint(in);
    uint64_t scope = reader_varint(in);
    out->rules.name = protocol_take_text(in);
    out->rules.new_name = protocol_take_text(in);
    out->rules.salt = reader_varint(in);
    out->rules.node_count = reader_varint(in);
    out->rules.ids = reader_lp(in);
    out->source_users = reader_lp(in);
    out->target_users = reader_lp(in);
    out->rules.source_project = scope == RESTORE_PROJECT ? (uint32_t)reader_varint(in) : PROJECT_DEFAULT;
    out->rules.project = scope == RESTORE_PROJECT ? (uint32_t)reader_varint(in) : PROJECT_DEFAULT;
    if (in->failed || scope > RESTORE_PROJECT || out->source_name == NULL) return false;
    out->rules.scope = (enum restore_scope)scope;
    return scope == RESTORE_ALL || (out->rules.name != NULL && out->rules.new_name != NULL);
}

static bool detaches_subscriptions(const struct import_target *target)
{
    return (target->rules.scope == RESTORE_PROJECT || target->rules.scope == RESTORE_DATABASE) &&
           restore_renames(&target->rules) && is_own_table_of_database(target->source_name);
}

bool needs_translation(const struct import_target *target)
{
    struct table_name registry;
    const char *table = target->source_name;
    if (target->rules.scope == RESTORE_COLLECTION || target->source_users.n != 0) return true;
    if (target->rules.scope == RESTORE_PROJECT)
        return strcmp(table, FILES_TABLE) == 0 || detaches_subscriptions(target);
    if (target->rules.scope == RESTORE_SQL_TABLE) return is_own_table_of_database(table);
    if (target->rules.scope == RESTORE_DATABASE)
        return strcmp(table, database_table(&registry, OID_DEFAULT_DATABASE)) == 0 || detaches_subscriptions(target);
    return strcmp(table, FILES_TABLE) == 0 || strcmp(table, JOBS_TABLE) == 0;
}

/* The users are restored last. So that jobs and definitions can name them before, the same changes are made to a copy of the cluster's users. */
enum status translator_open(struct translator *t, struct error *err)
{
    if (!policy_decode(t->target->source_users, &t->source_users) ||
        !policy_decode(t->target->target_users, &t->target_users))
        return error_set(err, ST_CORRUPT, "the users can't be decoded");
    struct buf changes = {0};
    if (t->target->rules.scope == RESTORE_ALL) restored_roles_plan(&t->source_users, &t->target_users, &changes, NULL);
    size_t count = changes.n / sizeof(struct policy_change);
    enum status st = count != 0 ? policy_apply(&t->target_users, (void *)changes.p, count, err) : ST_OK;
    buf_deinit(&changes);
    return st;
}

static enum status change_blobs(struct translator *t, struct bytes value, struct error *err)
{
    struct file file = {0};
    struct buf extents = {0};
    if (!manifest_decode(value, &file)) return undecodable(err);
    for (struct extent extent; extent_next(&file.extents, &extent); extent_put(&extents, &extent))
        extent.blob = restored_blob(&t->target->rules, extent.blob);
    file.extents = buf_view(&extents);
    manifest_encode(&file, &t->value);
    buf_deinit(&extents);
    return ST_OK;
}

static enum status insert_long_row(struct translator *t, struct error *err)
{
    struct buf body = {0};
    buf_put_varint(&body, t->target->table);
    buf_put_lp(&body, buf_view(&t->key));
    buf_put_bytes(&body, buf_view(&t->value));
    t->keys++;
    return run_call(t->run, "insert", &body, NULL, err);
}

/* The translator's key and value take the place of the record, which is the last one of its key. */
static enum status put_rewritten(struct translator *t, const struct key_record *record, struct buf *out,
                                 struct error *err)
{
    if (record->elements.n != 0) return insert_long_row(t, err);
    key_record_put_string(buf_view(&t->key), buf_view(&t->value), out);
    t->keys++;
    return ST_OK;
}

static enum status send_bucket_rows(struct translator *t, struct error *err)
{
    if (t->bucket_row_count == 0) return ST_OK;
    t->keys += t->bucket_row_count;
    t->bucket_row_count = 0;
    return run_call(t->run, "import-buckets", &t->bucket_rows, NULL, err);
}

static enum status add_bucket_row(struct translator *t, struct error *err)
{
    if (t->bucket_row_count++ == 0) buf_put_varint(&t->bucket_rows, t->target->rules.project);
    buf_put_lp(&t->bucket_rows, buf_view(&t->key));
    buf_put_lp(&t->bucket_rows, buf_view(&t->value));
    bool is_full = t->bucket_row_count == BUCKET_IMPORT_ROWS_MAX || t->bucket_rows.n >= BUCKET_ROWS_BYTES;
    return is_full ? send_bucket_rows(t, err) : ST_OK;
}

/* Rows of the table of files that change: those of buckets, and all of a single bucket or project. */
static enum status rewrite_row(struct translator *t, const struct key_record *record, struct buf *out,
                               struct error *err)
{
    const struct restore_rules *options = &t->target->rules;
    uint8_t kind = record->key.p[0];
    struct bytes rest = record->key, value;
    enum status st = ST_OK;
    buf_clear(&t->key);
    buf_clear(&t->value);
    if (options->scope == RESTORE_BUCKET && !within_bucket(record->key, options->name, &rest)) return ST_OK;
    if (options->scope == RESTORE_PROJECT && !within_project(record->key, options->source_project, &rest)) return ST_OK;
    if (!restore_gather_value(record, &t->long_value, &value)) return ST_OK;
    if (options->scope == RESTORE_BUCKET) buf_printf(&t->key, "%c%s", kind, options->new_name);
    if (options->scope == RESTORE_PROJECT) bucket_put_prefix((enum blob_row)kind, options->project, "", &t->key);
    buf_put_bytes(&t->key, rest);
    if (holds_manifest(kind)) st = change_blobs(t, value, err);
    else buf_put_bytes(&t->value, value);
    if (kind == ROW_BUCKET && value.n >= 2) { /* files/files_internal.h has the format */
        struct bucket_id bucket = bucket_of_key(buf_view(&t->key));
        struct layout layout = restored_layout(&t->target->rules, (struct layout){value.p[0], value.p[1]});
        if (layout.data != value.p[0])
            run_note(t->run, "bucket '%s' gets 3 replicas: the cluster has too few nodes for erasure %u+%u",
                     bucket.name, value.p[0], value.p[1]);
        t->value.p[0] = layout.data;
        t->value.p[1] = layout.parity;
        const char *old_name = options->scope == RESTORE_BUCKET ? options->name : bucket.name;
        const char *how = bucket_row_for_restore(&t->value, old_name, bucket.name);
        if (how != NULL) run_note(t->run, "bucket '%s' comes back %s", bucket.name, how);
    }
    if (st != ST_OK) return st;
    return options->scope == RESTORE_PROJECT ? add_bucket_row(t, err) : put_rewritten(t, record, out, err);
}

/* A role keeps its name, but not always its id. 0: it was dropped. */
static uint64_t restored_role(const struct translator *t, uint64_t id)
{
    const struct role *source = policy_role(&t->source_users, id);
    const struct role *restored = source != NULL ? policy_role_named(&t->target_users, bytes_str(source->name)) : NULL;
    return restored != NULL ? restored->id : 0;
}

/* A job goes on as the user who submitted it. */
static enum status rewrite_job(struct translator *t, const struct key_record *record, struct buf *out,
                               struct error *err)
{
    struct bytes value;
    struct job job;
    if (!key_record_string(record, &value) || !job_decode(value, &job))
        return error_set(err, ST_CORRUPT, "the backup has a job that can't be decoded");
    job.role_id = restored_role(t, job.role_id);
    buf_clear(&t->value);
    job_encode(&job, &t->value);
    key_record_put_string(record->key, buf_view(&t->value), out);
    t->keys++;
    return ST_OK;
}

/* Of an object that names roles, or of a subscription. */
static enum status rewrite_definition(struct translator *t, const struct key_record *record, struct buf *out,
                                      struct error *err)
{
    struct bytes value;
    if (!restore_gather_value(record, &t->long_value, &value)) return ST_OK;
    buf_clear(&t->key);
    buf_clear(&t->value);
    buf_put_bytes(&t->key, record->key);
    struct role_renumbering roles = {&t->source_users, &t->target_users};
    bool is_valid = subscription_has_key(record->key) ? subscription_detach(value, &t->value)
                    : t->target->rules.scope == RESTORE_SQL_TABLE
                        ? restored_roles_go_by_name(record->key, value, &t->value)
                        : restored_roles_renumber(roles, record->key, value, &t->value);
    if (!is_valid) return error_set(err, ST_CORRUPT, "the backup has a definition that can't be decoded");
    return put_rewritten(t, record, out, err);
}

enum status translate_records(struct translator *t, struct bytes records, struct buf *out, struct error *err)
{
    const char *table = t->target->source_name;
    enum restore_scope scope = t->target->rules.scope;
    bool is_files = strcmp(table, FILES_TABLE) == 0, is_jobs = strcmp(table, JOBS_TABLE) == 0;
    bool renumbers = !is_jobs && (t->target->source_users.n != 0 || scope == RESTORE_SQL_TABLE),
         detaches = detaches_subscriptions(t->target);
    bool is_alone = scope == RESTORE_COLLECTION || scope == RESTORE_SQL_TABLE;
    struct reader in = reader_of(records);
    struct key_record record;
    enum status st = ST_OK;
    while (st == ST_OK && key_record_get(&in, &record)) {
        if (is_alone && !alone_translate(&t->target->rules, &record, &t->key)) continue;
        if (scope == RESTORE_DATABASE && is_registry_row(table, record.key)) continue;
        if (is_files && record.key.n != 0 && (chooses_files(scope) || record.key.p[0] == ROW_BUCKET)) {
            st = rewrite_row(t, &record, out, err);
        } else if (is_jobs && record.key.n != 0 && record.key.p[0] == JOB_ROW_JOB) {
            st = rewrite_job(t, &record, out, err);
        } else if ((renumbers && restored_roles_are_in_row(record.key)) ||
                   (detaches && subscription_has_key(record.key))) {
            st = rewrite_definition(t, &record, out, err);
        } else {
            key_record_put(&record, out);
            t->keys += record.head.n != 0;
        }
    }
    if (st == ST_OK) st = send_bucket_rows(t, err);
    return in.failed ? error_set(err, ST_CORRUPT, "the backup has a record that can't be decoded") : st;
}

void translator_deinit(struct translator *t)
{
    policy_deinit(&t->source_users);
    policy_deinit(&t->target_users);
    buf_deinit(&t->key);
    buf_deinit(&t->value);
    buf_deinit(&t->long_value);
    buf_deinit(&t->bucket_rows);
}
