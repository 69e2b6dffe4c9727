/* stored_sizes.c - samples the rows and index entries of tables, and the pages of large objects.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/stored_sizes.h"

#include <stdio.h>

#include "base/buf_array.h"
#include "rowset/estimate.h"
#include "sql/catalog/database_registry.h"
#include "sql/catalog/partitions.h"
#include "sql/catalog/placement.h"
#include "sql/catalog/routine.h"
#include "sql/session/background_reader.h"
#include "sql/storage/large_objects.h"

enum { UNSAMPLED_OBJECT_BYTES = 256 << 10 }; /* a larger one may be mostly holes */

struct visit {
    struct sql_txn *txn;
    struct storage_account *accounts;
    size_t count;
    struct sql_error *err;
    struct arena arena;
    struct map measured; /* internal table, storage id → struct measured_range */
};

struct measured_range {
    uint64_t bytes;
    const struct storage_account *charged; /* last */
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

/* The storage id 0 is the whole internal table. Each range is measured once, and charged once to an account. */
static bool charge_range(struct visit *visit, struct storage_account *account, uint32_t table, uint32_t storage_id)
{
    uint64_t id = (uint64_t)table << 32 | storage_id;
    struct measured_range *range = map_get(&visit->measured, id);
    struct catalog_key key;
    if (range == NULL) {
        range = ARENA_NEW(&visit->arena, struct measured_range);
        map_set(&visit->measured, id, range);
        if (!estimate(visit, table, storage_id != 0 ? catalog_range(&key, storage_id) : (struct data_range){0},
                      &range->bytes))
            return false;
    }
    if (range->charged != account) account->bytes += range->bytes;
    range->charged = account;
    return true;
}

/* An internal table other than the database's is measured whole, with the local indexes and the other tables of its group. */
static bool charge_object(struct visit *visit, struct storage_account *account, const struct relation *object)
{
    const char *texts[] = {object->comment, object->view_sql, object->routine != NULL ? object->routine->body : NULL};
    uint32_t own = visit->txn->database->table, rows_table;
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) account->bytes += texts[i] != NULL ? strlen(texts[i]) : 0;
    if (object->kind != OBJECT_TABLE || relation_is_partitioned(object)) return true;
    bool ok = placement_table(visit->txn, object, &rows_table, visit->err) &&
              ((rows_table == own && object->storage_id == 0) ||
               charge_range(visit, account, rows_table, rows_table == own ? object->storage_id : 0));
    for (const struct index *index = object->indexes; ok && index < object->indexes + object->index_count; index++)
        if (index->storage_id != 0 && index->local_id == 0) ok = charge_range(visit, account, own, index->storage_id);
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
    uint32_t table = visit->txn->database->table;
    if (visit->count == 1 && visit->accounts->has_everything)
        return charge_range(visit, visit->accounts, table, PREFIX_LARGE_OBJECT) &&
               charge_range(visit, visit->accounts, table, PREFIX_LARGE_PAGE);
    return large_objects_each(visit->txn, LARGE_HEADERS, 0, charge_large_object, visit, visit->err);
}

static bool charge_database(struct visit visit)
{
    struct buf objects = {0};
    bool ok = charge_large_objects(&visit);
    for (struct storage_account *account = visit.accounts; ok && account < visit.accounts + visit.count; account++) {
        buf_clear(&objects);
        ok = stored_charges_list(visit.txn, account, &objects, visit.err);
        for (size_t i = 0; ok && i < BUF_COUNT(objects, const struct relation *); i++)
            ok = charge_object(&visit, account, BUF_ITEMS(objects, const struct relation *)[i]);
    }
    buf_deinit(&objects);
    map_deinit(&visit.measured);
    arena_deinit(&visit.arena);
    return ok;
}

bool stored_sizes_add(struct sql_engine *engine, struct storage_account *accounts, size_t count, struct sql_error *err)
{
    struct background_reader reader;
    struct arena arena = {0};
    struct database_entry *databases;
    size_t database_count = 0;
    uint32_t table;
    if (!database_find_default(engine->options.data, &table)) return true;
    background_reader_init(&reader, engine, err);
    bool ok = database_open(reader.txn, SQL_DEFAULT_DATABASE, &reader.txn->database, err) &&
              database_list(reader.txn, &arena, &databases, &database_count, err);
    background_reader_deinit(&reader);
    for (size_t i = 0; ok && i < database_count; i++) {
        struct database_table_name name;
        if (data_internal_table_find(engine->options.data, database_table_name(&name, databases[i].oid), &table) !=
            ST_OK)
            continue; /* it is unused, and opening it would create its table */
        background_reader_init(&reader, engine, err);
        snprintf(reader.txn->names.database_name, sizeof reader.txn->names.database_name, "%s", databases[i].name);
        ok = database_open(reader.txn, databases[i].name, &reader.txn->database, err) &&
             catalog_refresh(reader.txn, err) && charge_database((struct visit){reader.txn, accounts, count, err});
        background_reader_deinit(&reader);
    }
    arena_deinit(&arena);
    return ok;
}
