/* column_statistics.c - the rows of pg_stats.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Cairn keeps hashes of the common values and prefixes of the histogram's bounds, from which no value can be shown. */
#include "sql/system/column_statistics.h"

#include "scalar/value/value.h"
#include "sql/catalog/placement.h"
#include "sql/catalog/privileges.h"
#include "sql/storage/analyze.h"

static void add_columns(struct sql_txn *txn, const struct relation *table, const struct stored_statistics *statistics,
                        struct virtual_rows *rows)
{
    struct stored_column column;
    struct value row[PG_STATS_COLUMNS];
    double total = (double)statistics->rows;
    for (struct reader in = reader_of(statistics->columns); statistics_next_column(statistics, &in, &column);) {
        int position = relation_column_by_number(table, column.number);
        double distinct = (double)column.distinct;
        if (position < 0) continue;
        for (size_t i = 0; i < ARRAY_COUNT(row); i++) row[i] = value_null();
        row[0] = value_string(schema_namespace_name(&txn->names, table->namespace_oid));
        row[1] = value_string(table->name);
        row[2] = value_string(table->columns[position].name);
        row[3] = value_bool(false);
        row[4] = value_float((float)((double)column.nulls / total));
        /* As in PostgreSQL, a number that seems to grow with the table is shown as a negative fraction of its rows. */
        row[6] = value_float((float)(distinct > total / 10 ? -MIN(distinct / total, 1) : distinct));
        virtual_rows_add(rows, row);
    }
}

bool produce_pg_stats(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err)
{
    size_t count;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    struct buf stored = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        const struct relation *table = objects[i];
        struct sql_error ignored;
        if (table->kind != OBJECT_TABLE || !privileges_check_relation(txn, table, MAY_READ, &ignored)) continue;
        struct catalog_key storage;
        struct bytes key = catalog_key(&storage, PREFIX_STATISTICS, table->storage_id);
        struct data_value value = {0};
        struct stored_statistics statistics;
        uint32_t home;
        enum status st = placement_find_statistics(txn->side, txn->database, table, &home, &txn->data_error);
        if (st == ST_OK) st = data_get(txn->data, home, &key, 1, DATA_NO_LOCK, DATA_LATEST, &value, &txn->data_error);
        ok = sql_txn_ok(txn, st, err);
        if (!ok || !value.found) continue;
        buf_clear(&stored);
        buf_put_bytes(&stored, value.value);
        if (statistics_decode(buf_view(&stored), &statistics) && statistics.rows > 0)
            add_columns(txn, table, &statistics, rows);
    }
    buf_deinit(&stored);
    return ok;
}
