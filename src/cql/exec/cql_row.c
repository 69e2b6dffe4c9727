/* cql_row.c - a CQL row as a row of "t$rows", and scans of spans.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/exec/cql_internal.h"
#include "data/clock.h"
#include "env/clock_guard.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/rows/row.h"

struct cql_row cql_row_read(struct arena *arena, const struct cql_table *table, const struct value *stored, int64_t now)
{
    struct cql_row row = {ARENA_ARRAY(arena, struct cql_cell, table->column_count)};
    if (stored == NULL) return row;
    row.marker_expiry = stored[STORED_MARKER].i;
    row.marked = !stored[STORED_MARKER].null && cql_is_live(row.marker_expiry, now);
    for (size_t i = 0; i < table->column_count; i++)
        row.cells[i] = cql_cell_read(arena, table->columns[i].type, stored[STORED_CELLS + i], now);
    return row;
}

bool cql_check_clock(struct cql_request *request, const struct cql_table *table, const struct value *stored,
                     int64_t now)
{
    if (stored == NULL || !data_clock_is_wrong(request->engine->options.data)) return true;
    struct arena arena = {0};
    struct cql_row whole = cql_row_read(&arena, table, stored, 0), live = cql_row_read(&arena, table, stored, now);
    bool hides = whole.marked != live.marked;
    for (size_t i = 0; i < table->column_count; i++)
        hides |= whole.cells[i].value.n != live.cells[i].value.n ||
                 (whole.cells[i].value.p == NULL) != (live.cells[i].value.p == NULL);
    arena_deinit(&arena);
    return !hides || sql_fail(request->context.error, "57P03", CLOCK_FENCED_TEXT);
}

bool cql_row_is_live(const struct cql_table *table, const struct cql_row *row)
{
    for (size_t i = table->key_count; !row->marked && table->base == NULL && i < table->column_count; i++)
        if (row->cells[i].value.p != NULL) return true;
    return row->marked;
}

int64_t cql_row_timestamp(const struct cql_table *table, const struct cql_row *row)
{
    struct cql_cell marker = {row->marked ? BYTES_LIT("") : CQL_NULL,
                              .stamps = row->cells[table->key_count - 1].stamps};
    int64_t newest = cql_cell_timestamp(marker);
    for (size_t i = table->key_count; i < table->column_count; i++)
        newest = MAX(newest, cql_cell_timestamp(row->cells[i]));
    return newest;
}

bool cql_lock_positions(struct cql_request *request, const struct cql_table *table, const struct bytes *positions,
                        size_t count, enum row_lock_mode mode, struct arena *arena, struct table_row *out)
{
    struct sql_error *err = request->context.error;
    catalog_guard(request->txn, table->relation);
    for (size_t first = 0; first < count; first += TABLE_BATCH_ROWS) {
        size_t end = MIN(count, first + TABLE_BATCH_ROWS);
        for (size_t i = first; i < end; i++) {
            struct buf key = {0};
            struct value position = value_bytes(positions[i]);
            index_put_keys(table->relation, relation_primary(table->relation), &position, 1, &key);
            out[i] = (struct table_row){cql_take(arena, &key)};
        }
        if (!table_lock_keys(request->txn, table->relation, out + first, end - first, NULL, mode, ROW_WAIT, arena,
                             err) ||
            !arena_check(arena, 0, err))
            return false;
    }
    return true;
}

bool cql_replace_row(struct table_writer *writer, const struct table_row *old, struct value *values,
                     struct sql_error *err)
{
    if (values == NULL) return old->values == NULL || table_delete(writer, old, err);
    return old->values != NULL ? table_update(writer, old, values, err) : table_insert(writer, values, err);
}

bool cql_open_scan(struct cql_request *request, const struct cql_table *table, struct cql_spans spans,
                   struct table_scan_options options, struct bytes index_key, struct table_scan **out)
{
    ASSERT(spans.count > 0);
    struct arena_mark mark = arena_mark(&request->arena);
    struct table_range *ranges = ARENA_ARRAY(&request->arena, struct table_range, spans.count);
    struct value *bounds = ARENA_ARRAY(&request->arena, struct value, 2 * spans.count), key = value_bytes(index_key);
    for (size_t i = 0; i < spans.count; i++, bounds += 2) {
        const struct cql_span *span = &spans.at[i];
        bounds[0] = value_bytes(span->low);
        bounds[1] = value_bytes(span->single ? span->low : span->high);
        if (span->single && options.index == NULL) ranges[i] = (struct table_range){bounds, 1};
        else ranges[i] = (struct table_range){&key, options.index != NULL, bounds, bounds + 1, true, span->single};
    }
    options.relation = table->relation;
    options.authorized = table->base != NULL; /* by the grants on that */
    if (options.index == NULL) options.index = relation_primary(table->relation);
    options.ranges = ranges;
    options.range_count = spans.count;
    bool ok = table_scan_open(request->txn, &options, out, request->context.error);
    arena_release(&request->arena, mark);
    return ok;
}

bool cql_row_at(const struct relation *table, const bool *wanted, struct value *row, int64_t now_s, struct arena *arena,
                int64_t *out_until_s)
{
    *out_until_s = 0;
    if (!row[STORED_EXPIRY].null && !cql_note_expiry(row[STORED_EXPIRY].i, now_s, out_until_s)) return false;
    row[STORED_EXPIRY] = value_null();
    if (!row[STORED_MARKER].null)
        row[STORED_MARKER] = cql_note_expiry(row[STORED_MARKER].i, now_s, out_until_s) ? value_int(0) : value_null();
    for (size_t c = STORED_CELLS; c < table->column_count; c++)
        if (wanted[c] && table->columns[c].type == TYPE_BYTEA) row[c] = cql_cell_at(arena, row[c], now_s, out_until_s);
    return true;
}
