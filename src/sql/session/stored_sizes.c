/* stored_sizes.c - samples the rows and index entries of tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/stored_sizes.h"

#include <stdio.h>

#include "rowset/estimate.h"
#include "sql/catalog/partitions.h"
#include "sql/catalog/placement.h"
#include "sql/session/background_reader.h"

struct visit {
    struct sql_txn *txn;
    const struct stored_sizes_visitor *visitor;
    struct map measured; /* the ids of internal tables that SQL tables have to themselves, or share in a group */
};

static bool add_range(struct visit *visit, uint32_t table, struct data_range range, uint64_t *bytes,
                      struct sql_error *err)
{
    struct sql_txn *txn = visit->txn;
    struct range_size size;
    if (!sql_txn_ok(txn, range_estimate(txn->side, table, range, table, &size, &txn->data_error), err)) return false;
    *bytes += size.key_bytes + size.value_bytes;
    return true;
}

/* An internal table other than the database's is measured whole and once, with the local indexes in it. */
static bool measure_table(struct visit *visit, const struct relation *table, struct sql_error *err)
{
    uint32_t own = visit->txn->database->table, rows_table;
    struct catalog_key key;
    uint64_t bytes = 0;
    if (!placement_table(visit->txn, table, &rows_table, err)) return false;
    bool ok = rows_table == own ? add_range(visit, own, catalog_range(&key, table->storage_id), &bytes, err)
                                : map_set(&visit->measured, rows_table, visit) != NULL ||
                                      add_range(visit, rows_table, (struct data_range){0}, &bytes, err);
    for (const struct index *index = table->indexes; ok && index < table->indexes + table->index_count; index++)
        if (index->storage_id != 0 && index->local_id == 0)
            ok = add_range(visit, own, catalog_range(&key, index->storage_id), &bytes, err);
    if (ok) visit->visitor->add(visit->visitor->ctx, bytes);
    return ok;
}

static bool visit_tables(struct sql_txn *txn, const struct stored_sizes_visitor *visitor, struct sql_error *err)
{
    struct visit visit = {txn, visitor};
    size_t count;
    bool ok = true;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    for (size_t i = 0; ok && i < count; i++) {
        const struct relation *table = objects[i];
        bool has_rows = table->kind == OBJECT_TABLE && !relation_is_partitioned(table);
        if (has_rows && visitor->wants(visitor->ctx, txn, table)) ok = measure_table(&visit, table, err);
        ok = ok && sql_txn_ok(txn, data_yield(txn->side, &txn->data_error), err);
    }
    map_deinit(&visit.measured);
    return ok;
}

bool stored_sizes_visit(struct sql_engine *engine, const struct stored_sizes_visitor *visitor, struct sql_error *err)
{
    struct background_reader reader;
    struct arena arena = {0};
    struct database_entry *databases;
    size_t count = 0;
    uint32_t default_table;
    if (!database_find_default(engine->options.data, &default_table)) return true;
    background_reader_init(&reader, engine, err);
    bool ok = database_open(reader.txn, SQL_DEFAULT_DATABASE, &reader.txn->database, err) &&
              database_list(reader.txn, &arena, &databases, &count, err);
    background_reader_deinit(&reader);
    for (size_t i = 0; ok && i < count; i++) {
        background_reader_init(&reader, engine, err);
        snprintf(reader.txn->names.database_name, sizeof reader.txn->names.database_name, "%s", databases[i].name);
        ok = database_open(reader.txn, databases[i].name, &reader.txn->database, err) &&
             catalog_refresh(reader.txn, err) && visit_tables(reader.txn, visitor, err);
        background_reader_deinit(&reader);
    }
    arena_deinit(&arena);
    return ok;
}
