/* column_statistics.c - the rows of pg_stats, and what else the sample of a table tells.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The sample has values of any row. So as in PostgreSQL, pg_stats shows only the columns that the user may read, and nothing of a
 * table whose policies apply to the user. */
#include "sql/system/catalogs/column_statistics.h"

#include <math.h>

#include "scalar/value/array.h"
#include "scalar/value/distribution.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/storage/analyze.h"

enum { COLUMN_COMMON_VALUES = 7, COLUMN_COMMON_FRACTIONS, COLUMN_BOUNDS };

/* The text of an array; NULL without values. */
static struct value list_of(struct sql_context *context, uint32_t type, const struct value *values, size_t count)
{
    struct value array, *texts = ARENA_ARRAY(context->arena, struct value, count);
    for (size_t i = 0; i < count; i++) {
        struct buf text = {};
        bool ok = value_to_text(context, type, values[i], &text);
        texts[i] = value_string(arena_string(context->arena, buf_view(&text)));
        buf_deinit(&text);
        if (!ok) return value_null();
    }
    if (count == 0 || !array_make(context, TYPE_TEXT, texts, count, &array)) return value_null();
    struct buf text = {};
    bool ok = value_to_text(context, TYPE_TEXT_ARRAY, array, &text);
    struct value list = ok ? value_string(arena_string(context->arena, buf_view(&text))) : value_null();
    buf_deinit(&text);
    return list;
}

static void set_values(struct sql_context *context, uint32_t type, const struct stored_column *column, double total,
                       struct value *row)
{
    struct shown_distribution shown;
    struct value fractions[DISTRIBUTION_COMMON_MAX];
    double present = total - (double)column->nulls;
    distribution_show(context, column->distribution, type, present, &shown);
    for (size_t i = 0; i < shown.common_count; i++)
        fractions[i] = value_float((float)(round(shown.fractions[i] * present / total * 1e6) / 1e6));
    row[COLUMN_BOUNDS] = list_of(context, type, shown.bounds, shown.bound_count);
    row[COLUMN_COMMON_VALUES] = list_of(context, type, shown.common, shown.common_count);
    if (row[COLUMN_COMMON_VALUES].null ||
        !array_make(context, TYPE_FLOAT4, fractions, shown.common_count, &row[COLUMN_COMMON_FRACTIONS]))
        row[COLUMN_COMMON_FRACTIONS] = value_null();
}

static bool may_read_column(struct sql_txn *txn, const struct relation *table, int number)
{
    struct sql_error ignored;
    return privileges_check_relation(txn, table, MAY_READ, &ignored) ||
           (privileges_on_column(txn, sql_txn_user(txn), table, number) & MAY_READ) != 0;
}

static void add_columns(struct sql_txn *txn, const struct relation *table, const struct stored_statistics *statistics,
                        struct virtual_rows *rows)
{
    struct stored_column column;
    struct value row[PG_STATS_COLUMNS];
    double total = (double)statistics->rows;
    struct arena arena = {};
    struct sql_error ignored;
    struct sql_context context = sql_txn_local_context(txn, &arena, &ignored);
    for (struct reader in = reader_of(statistics->columns); statistics_next_column(statistics, &in, &column);) {
        int position = relation_column_by_number(table, column.number);
        double distinct = (double)column.distinct;
        if (position < 0 || !may_read_column(txn, table, column.number)) continue;
        for (size_t i = 0; i < ARRAY_COUNT(row); i++) row[i] = value_null();
        row[0] = value_string(schema_namespace_name(&txn->names, table->namespace_oid));
        row[1] = value_string(table->name);
        row[2] = value_string(table->columns[position].name);
        row[3] = value_bool(false);
        row[4] = value_float((float)((double)column.nulls / total));
        if (type_length(table->columns[position].type) > 0)
            row[5] = value_int(type_length(table->columns[position].type));
        /* As in PostgreSQL, a number that seems to grow with the table is shown as a negative fraction of its rows. */
        row[6] = value_float((float)(distinct > total / 10 ? -MIN(distinct / total, 1) : distinct));
        set_values(&context, table->columns[position].type, &column, total, row);
        virtual_rows_add(rows, row);
        arena_reset(&arena);
    }
    arena_deinit(&arena);
}

/* `out` points into `stored`. Its time is 0 unless the relation is a table that has been sampled. */
static bool read_statistics(struct sql_txn *txn, const struct relation *table, struct buf *stored,
                            struct stored_statistics *out, struct sql_error *err)
{
    *out = (struct stored_statistics){0};
    if (table == NULL || table->kind != OBJECT_TABLE) return true;
    struct catalog_key storage;
    struct bytes key = catalog_key(&storage, PREFIX_STATISTICS, table->storage_id);
    struct data_value value = {0};
    uint32_t home;
    enum status st = placement_find_statistics(txn->side, txn->database, table, &home, &txn->data_error);
    if (st == ST_OK) st = data_get(txn->side, home, &key, 1, DATA_NO_LOCK, DATA_LATEST, &value, &txn->data_error);
    if (st != ST_OK || !value.found) return sql_txn_ok(txn, st, err);
    buf_clear(stored);
    buf_put_bytes(stored, value.value);
    if (!statistics_decode(buf_view(stored), out)) *out = (struct stored_statistics){0};
    return true;
}

/* Only the counts and the time. As for the planner, statistics that can't be read are unknown. */
static bool read_summary(struct sql_context *context, uint32_t oid, struct stored_statistics *out)
{
    struct buf stored = {0};
    struct sql_error ignored;
    read_statistics(context->txn, schema_object(&context->txn->names, oid), &stored, out, &ignored);
    buf_deinit(&stored);
    out->columns = (struct bytes){0};
    return sql_keep_going(context);
}

bool sampled_rows(struct sql_context *context, uint32_t oid, double *out)
{
    struct stored_statistics summary;
    if (!read_summary(context, oid, &summary)) return false;
    *out = summary.sampled_at != 0 ? MAX((double)summary.rows + (double)summary.net_rows, 0) : -1;
    return true;
}

bool sample_time(struct call *call, const struct value *args, struct value *out)
{
    struct stored_statistics summary;
    if (!read_summary(call->context, (uint32_t)args[0].i, &summary)) return false;
    *out = summary.sampled_at != 0 ? value_int((int64_t)hlc_us(summary.sampled_at) - SQL_EPOCH_UNIX_US) : value_null();
    return true;
}

bool changes_since_sample(struct call *call, const struct value *args, struct value *out)
{
    struct stored_statistics summary;
    if (!read_summary(call->context, (uint32_t)args[0].i, &summary)) return false;
    *out = value_int((int64_t)summary.changed_rows);
    return true;
}

bool produce_pg_stats(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err)
{
    size_t count;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    struct buf stored = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        const struct relation *table = objects[i];
        if (table->kind != OBJECT_TABLE || !may_read_column(txn, table, ANY_COLUMN) || policies_apply(txn, NULL, table))
            continue;
        struct stored_statistics statistics;
        ok = read_statistics(txn, table, &stored, &statistics, err);
        if (ok && statistics.rows > 0) add_columns(txn, table, &statistics, rows);
    }
    buf_deinit(&stored);
    return ok;
}
