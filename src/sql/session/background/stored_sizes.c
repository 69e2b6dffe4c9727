/* stored_sizes.c - samples the rows and index entries of tables, and the pages of large objects.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/background/stored_sizes.h"

#include <stdio.h>

#include "base/buf_array.h"
#include "data/cancel.h"
#include "data/stored_objects.h"
#include "rowset/estimate.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/ageing.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/session/background/background_reader.h"
#include "sql/storage/large_objects.h"
#include "sql/storage/sizes.h"

enum { UNSAMPLED_OBJECT_BYTES = 256 << 10 }; /* a larger one may be mostly holes */

struct visit {
    struct sql_txn *txn;
    struct storage_account *accounts;
    size_t count;
    struct sql_error *err;
    struct arena arena;
    struct map measured; /* storage id → uint64_t: its bytes */
};

static bool estimate(struct visit *visit, uint32_t table, struct data_range range, uint64_t *out)
{
    struct sql_txn *txn = visit->txn;
    struct range_size size;
    if (!sql_txn_ok(txn, range_estimate(txn->side, table, range, table, &size, &txn->data_error), visit->err))
        return false;
    *out = size.key_bytes + size.value_bytes;
    return true;
}

static const char *qualified(struct visit *visit, const struct relation *table, const char *name)
{
    const char *schema = schema_namespace_name(&visit->txn->names, table->namespace_oid);
    return arena_printf(&visit->arena, "%s.%s", schema != NULL ? schema : "?", name);
}

static void charge(struct visit *visit, struct storage_account *account, struct stored_object object)
{
    object.database = sql_txn_database(visit->txn);
    object.database_oid = visit->txn->database->oid;
    account->bytes += object.bytes;
    stored_objects_add(account->objects, object);
}

/* By the table's own options, and by those of the tables above it. */
static void note_ageing(struct visit *visit, const struct relation *table, struct stored_object *object)
{
    for (const struct relation *below = NULL; table != NULL;
         below = table, table = partition_parent(&visit->txn->names, table)) {
        if (table->ageing == NULL) continue;
        int64_t drop_us = below != NULL ? ageing_drop_time(table, below) : TIMESTAMP_INFINITY;
        if (drop_us != TIMESTAMP_INFINITY)
            object->ageing.drop_ms = (uint64_t)MAX(drop_us / 1000 + SQL_EPOCH_UNIX_US / 1000, 1);
        if (table->ageing->ttl_number != 0)
            object->ageing.column = table->columns[relation_column_by_number(table, table->ageing->ttl_number)].name;
        object->ageing.is_paused |= ageing_pause_of(visit->txn, table) != AGEING_RUNS;
    }
}

/* The index, or with NULL the rows. Each is measured once for all accounts. */
static bool charge_part(struct visit *visit, struct storage_account *account, const struct relation *table,
                        const struct index *index)
{
    uint32_t storage_id = index != NULL ? index->storage_id : table->storage_id;
    if (storage_id == 0) return true;
    uint64_t *bytes = map_get(&visit->measured, storage_id);
    if (bytes == NULL) {
        map_set(&visit->measured, storage_id, bytes = ARENA_NEW(&visit->arena, uint64_t));
        if (!table_part_bytes(visit->txn, table, index, bytes, visit->err)) return false;
    }
    struct stored_object object = {index != NULL ? STORED_INDEX : STORED_TABLE, *bytes};
    if (account->objects != NULL) object.name = qualified(visit, table, index != NULL ? index->name : table->name);
    if (account->objects != NULL && index != NULL) object.part_of = qualified(visit, table, table->name);
    if (account->objects != NULL && index == NULL) note_ageing(visit, table, &object);
    charge(visit, account, object);
    return true;
}

static uint64_t text_bytes(const struct relation *object)
{
    uint64_t bytes = 0;
    const char *texts[] = {object->comment, object->view_sql, object->routine != NULL ? object->routine->body : NULL};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) bytes += texts[i] != NULL ? strlen(texts[i]) : 0;
    return bytes;
}

static bool charge_object(struct visit *visit, struct storage_account *account, const struct relation *object)
{
    if (object->kind != OBJECT_TABLE || relation_is_partitioned(object)) return true;
    bool ok = charge_part(visit, account, object, NULL);
    for (size_t i = 0; ok && i < object->index_count; i++)
        ok = charge_part(visit, account, object, &object->indexes[i]);
    return ok;
}

static bool charge_large_object(void *ctx, const struct large_item *header)
{
    struct visit *visit = ctx;
    struct large_pages pages;
    uint64_t bytes = large_header_pages(header, &pages);
    bool is_measured = bytes <= UNSAMPLED_OBJECT_BYTES;
    for (struct storage_account *account = visit->accounts; account < visit->accounts + visit->count; account++) {
        if (!stored_charges_include(visit->txn, account, header->definition)) continue;
        if (!is_measured && !estimate(visit, visit->txn->database->table, pages.range, &bytes)) return false;
        is_measured = true;
        account->bytes += header->data.n + bytes;
    }
    return true;
}

static bool charge_large_objects(struct visit *visit)
{
    uint64_t bytes;
    if (visit->count != 1 || !visit->accounts->has_everything)
        return large_objects_each(visit->txn, LARGE_HEADERS, 0, charge_large_object, visit, visit->err);
    if (!large_objects_bytes(visit->txn, &bytes, visit->err)) return false;
    if (bytes != 0) charge(visit, visit->accounts, (struct stored_object){STORED_LARGE_OBJECTS, bytes});
    return true;
}

static bool charge_database(struct visit visit)
{
    struct buf objects = {0};
    bool ok = charge_large_objects(&visit);
    for (struct storage_account *account = visit.accounts; ok && account < visit.accounts + visit.count; account++) {
        buf_clear(&objects);
        ok = stored_charges_list(visit.txn, account, &objects, visit.err);
        struct stored_object definitions = {STORED_DEFINITIONS};
        for (size_t i = 0; ok && i < BUF_COUNT(objects, const struct relation *); i++) {
            definitions.bytes += text_bytes(BUF_ITEMS(objects, const struct relation *)[i]);
            ok = charge_object(&visit, account, BUF_ITEMS(objects, const struct relation *)[i]);
        }
        charge(&visit, account, definitions);
    }
    buf_deinit(&objects);
    map_deinit(&visit.measured);
    arena_deinit(&visit.arena);
    return ok;
}

static void open_reader(struct background_reader *reader, struct sql_engine *engine, struct data_session *asker,
                        struct sql_error *err)
{
    background_reader_init(reader, engine, err);
    data_cancel_with(reader->txn->data, asker);
    data_cancel_with(reader->txn->side, asker);
}

bool stored_sizes_add(struct sql_engine *engine, struct data_session *asker, struct storage_account *accounts,
                      size_t count, struct sql_error *err)
{
    struct background_reader reader;
    struct arena arena = {0};
    struct database_entry *databases;
    size_t database_count = 0;
    uint32_t table;
    if (!database_find_default(engine->options.data, &table)) return true;
    open_reader(&reader, engine, asker, err);
    bool ok = database_open(reader.txn, SQL_DEFAULT_DATABASE, &reader.txn->database, err) &&
              database_list(reader.txn, &arena, &databases, &database_count, err);
    background_reader_deinit(&reader);
    for (size_t i = 0; ok && i < database_count; i++) {
        struct database_table_name name;
        if (data_internal_table_find(engine->options.data, database_table_name(&name, databases[i].oid), &table) !=
            ST_OK)
            continue; /* it is unused, and opening it would create its table */
        open_reader(&reader, engine, asker, err);
        snprintf(reader.txn->names.database_name, sizeof reader.txn->names.database_name, "%s", databases[i].name);
        ok = database_open(reader.txn, databases[i].name, &reader.txn->database, err) &&
             catalog_refresh(reader.txn, err) && charge_database((struct visit){reader.txn, accounts, count, err});
        background_reader_deinit(&reader);
    }
    arena_deinit(&arena);
    return ok;
}
