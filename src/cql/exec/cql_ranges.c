/* cql_ranges.c - remembers the deleted ranges of a partition, so that a write with an earlier timestamp stays deleted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A deletion removes its rows at once, so only writers need these records. The ranges of a partition do not overlap. Each is a row
 * whose position is the partition, 0xff and the end of the range, so one short scan finds the range of a position. The head, at
 * the partition and 0xff, has the newest stamp among them: a write above that needs no scan.
 *
 * Every writer of the partition holds a shared lock on the head, present or absent, and a deletion of a range holds it alone. So
 * a write either commits before the deletion looks for rows, or finds the deletion's record.
 *
 * The format is permanent. A record is the stamps of its row's first cell: the timestamp and written_s, big-endian in 8 bytes each,
 * and the start of the range. Both ends are stored without the partition. */
#include "base/mutation.h"
#include "cql/exec/cql_internal.h"
#include "scalar/value/scalar.h"

typedef struct cql_partition *partition_pointer;

/* ---- records ---- */

static struct bytes record_position(struct arena *arena, const struct cql_partition *partition, struct bytes high)
{
    return cql_concat(arena, cql_end_of(arena, partition->position), text_from(high, partition->position.n));
}

static struct value *record_of(struct arena *arena, const struct cql_partition *partition,
                               struct cql_deleted_range range)
{
    const struct cql_table *table = partition->table;
    struct value *values = ARENA_ARRAY(arena, struct value, STORED_CELLS + table->column_count);
    struct buf record = {0};
    buf_put_be64(&record, (uint64_t)range.stamp.timestamp);
    buf_put_be64(&record, (uint64_t)range.stamp.written_s);
    buf_put_bytes(&record, text_from(range.low, partition->position.n));
    for (size_t i = 0; i < STORED_CELLS + table->column_count; i++) values[i] = value_null();
    values[STORED_POSITION] = value_bytes(record_position(arena, partition, range.high));
    values[STORED_EXPIRY] = value_int(range.stamp.written_s - CQL_TOMBSTONE_OFFSET_S);
    values[STORED_CELLS] = cql_cell_store(arena, table->columns[0].type,
                                          (struct cql_cell){.stamps = cql_take(arena, &record)});
    return values;
}

static struct cql_deleted_range range_of(struct arena *arena, const struct cql_partition *partition,
                                         const struct value *stored)
{
    struct reader in = reader_of(
        cql_cell_read(arena, partition->table->columns[0].type, stored[STORED_CELLS], 0).stamps);
    struct cql_deleted_range range = {.stamp.timestamp = (int64_t)reader_be64(&in)};
    range.stamp.written_s = (int64_t)reader_be64(&in);
    range.low = cql_concat(arena, partition->position, reader_bytes(&in, reader_left(&in)));
    range.high = cql_concat(arena, partition->position,
                            text_from(value_view(stored[STORED_POSITION]), partition->position.n + 1));
    return range;
}

/* Of the ranges that end after the position. The lock on the head keeps them as they are, so it takes no snapshot. */
static bool open_ranges(struct cql_request *request, const struct cql_partition *partition, struct bytes position,
                        uint64_t rows_hint, struct table_scan **out)
{
    struct arena *arena = &request->arena;
    struct cql_span span = {cql_concat(arena, record_position(arena, partition, position), BYTES_LIT("\0")),
                            cql_end_of_partition(arena, partition->position)};
    embedded_set_reads(request->txn, EMBEDDED_LATEST);
    return cql_open_scan(request, partition->table, (struct cql_spans){&span, 1},
                         (struct table_scan_options){.rows_hint = rows_hint}, CQL_NULL, out);
}

/* ---- writers ---- */

static bool lock_heads(struct cql_request *request, struct cql_partition *partitions, size_t count, bool of_deleters)
{
    struct arena *arena = &request->arena;
    struct bytes *positions = ARENA_ARRAY(arena, struct bytes, count);
    partition_pointer *chosen = ARENA_ARRAY(arena, partition_pointer, count);
    size_t chosen_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (partitions[i].deletes != of_deleters) continue;
        positions[chosen_count] = cql_end_of(arena, partitions[i].position);
        chosen[chosen_count++] = &partitions[i];
    }
    struct table_row *heads = ARENA_ARRAY(arena, struct table_row, chosen_count);
    enum row_lock_mode mode = of_deleters ? ROW_LOCK_UPDATE : ROW_LOCK_SHARE;
    if (MUTATION("cql_writer_passes_range_deletion") && !of_deleters) mode = ROW_LOCK_KEY_SHARE;
    if (!cql_lock_positions(request, partitions->table, positions, chosen_count, mode, arena, heads)) return false;
    for (size_t i = 0; i < chosen_count; i++) {
        chosen[i]->head = heads[i];
        chosen[i]->newest = heads[i].values != NULL ? range_of(arena, chosen[i], heads[i].values).stamp : CQL_NO_STAMP;
    }
    return true;
}

bool cql_lock_partitions(struct cql_request *request, struct cql_partition *partitions, size_t count)
{
    return lock_heads(request, partitions, count, true) && lock_heads(request, partitions, count, false);
}

bool cql_find_deletion(struct cql_request *request, struct cql_partition *partition, struct bytes position,
                       int64_t *out)
{
    struct cql_deleted_range *next = &partition->next;
    if (next->high.p == NULL || bytes_compare(position, next->high) >= 0) {
        struct table_scan *scan = NULL;
        const struct table_row *rows;
        size_t count = 0;
        bool ok = open_ranges(request, partition, position, 1, &scan) &&
                  table_scan_next(scan, &rows, &count, request->context.error);
        *next = ok && count > 0 ? range_of(&request->arena, partition, rows[0].values)
                                : (struct cql_deleted_range){position, cql_end_of(&request->arena, partition->position),
                                                             CQL_NO_STAMP};
        table_scan_close(scan);
        if (!ok) return false;
    }
    *out = bytes_compare(position, next->low) >= 0 ? next->stamp.timestamp : CQL_NO_TIMESTAMP;
    return true;
}

/* ---- deletions ---- */

struct deleted_ranges {
    struct cql_deleted_range *at;
    size_t count;
};

static bool find_overlapping(struct cql_request *request, const struct cql_partition *partition, struct cql_span span,
                             struct deleted_ranges *out)
{
    enum { FIRST_ROWS = 4 };
    struct sql_error *err = request->context.error;
    struct table_scan *scan = NULL;
    bool ok = open_ranges(request, partition, span.low, FIRST_ROWS, &scan), passed = false;
    for (size_t count = 1; ok && count > 0 && !passed;) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, err) && arena_check(&request->arena, 0, err);
        for (size_t i = 0; ok && i < count && !passed; i++) {
            struct cql_deleted_range range = range_of(&request->arena, partition, rows[i].values);
            passed = bytes_compare(range.low, span.high) >= 0;
            if (!passed) *CQL_APPEND(&request->arena, out->at, out->count) = range;
        }
    }
    table_scan_close(scan);
    return ok;
}

static void append_range(struct arena *arena, struct deleted_ranges *ranges, struct cql_deleted_range range)
{
    if (bytes_compare(range.low, range.high) >= 0) return;
    struct cql_deleted_range *last = ranges->count > 0 ? &ranges->at[ranges->count - 1] : NULL;
    if (last != NULL && last->stamp.timestamp == range.stamp.timestamp && bytes_equal(last->high, range.low)) {
        last->high = range.high;
        last->stamp.written_s = MAX(last->stamp.written_s, range.stamp.written_s);
    } else {
        *CQL_APPEND(arena, ranges->at, ranges->count) = range;
    }
}

/* Where the new range overlaps an old one, the later timestamp stays. */
static struct deleted_ranges overlay(struct arena *arena, struct deleted_ranges old, struct cql_deleted_range added)
{
    struct deleted_ranges merged = {0};
    struct cql_deleted_range after = {0};
    for (size_t i = 0; i < old.count; i++) {
        struct cql_deleted_range range = old.at[i];
        if (range.stamp.timestamp > added.stamp.timestamp) {
            append_range(arena, &merged, (struct cql_deleted_range){added.low, range.low, added.stamp});
            append_range(arena, &merged, range);
            added.low = range.high;
            continue;
        }
        if (i == 0) append_range(arena, &merged, (struct cql_deleted_range){range.low, added.low, range.stamp});
        after = (struct cql_deleted_range){added.high, range.high, range.stamp};
    }
    append_range(arena, &merged, added);
    append_range(arena, &merged, after);
    return merged;
}

/* The sweeper may have deleted some since they were read. */
static bool delete_records(struct cql_request *request, struct table_writer *writer,
                           const struct cql_partition *partition, struct deleted_ranges ranges)
{
    struct arena *arena = &request->arena;
    struct bytes *positions = ARENA_ARRAY(arena, struct bytes, ranges.count);
    struct table_row *rows = ARENA_ARRAY(arena, struct table_row, ranges.count);
    for (size_t i = 0; i < ranges.count; i++) positions[i] = record_position(arena, partition, ranges.at[i].high);
    bool ok = cql_lock_positions(request, partition->table, positions, ranges.count, ROW_LOCK_UPDATE, arena, rows);
    for (size_t i = 0; ok && i < ranges.count; i++, fiber_yield())
        ok = cql_replace_row(writer, &rows[i], NULL, request->context.error);
    return ok;
}

bool cql_record_deletion(struct cql_request *request, struct table_writer *writer, struct cql_partition *partition,
                         struct cql_span span, struct cql_time time, int64_t newest_row, int64_t *out_timestamp)
{
    struct arena *arena = &request->arena;
    struct sql_error *err = request->context.error;
    struct deleted_ranges old = {0};
    if (partition->newest.timestamp != CQL_NO_TIMESTAMP && !find_overlapping(request, partition, span, &old))
        return false;
    int64_t replaced = newest_row;
    for (size_t i = 0; i < old.count; i++) replaced = MAX(replaced, old.at[i].stamp.timestamp);
    struct cql_stamp stamp = {.written_s = cql_scope(request, NULL).now};
    if (!cql_timestamp_over(time, replaced, &stamp.timestamp, err) || !delete_records(request, writer, partition, old))
        return false;
    struct deleted_ranges merged = overlay(arena, old, (struct cql_deleted_range){span.low, span.high, stamp});
    for (size_t i = 0; i < merged.count; i++, fiber_yield())
        if (!table_insert(writer, record_of(arena, partition, merged.at[i]), err) || !arena_check(arena, 0, err))
            return false;
    partition->newest = (struct cql_stamp){MAX(partition->newest.timestamp, stamp.timestamp),
                                           MAX(partition->newest.written_s, stamp.written_s)};
    *out_timestamp = stamp.timestamp;
    return true;
}

bool cql_store_partition(struct cql_request *request, struct table_writer *writer,
                         const struct cql_partition *partition)
{
    struct cql_deleted_range head = {partition->position, partition->position, partition->newest};
    return !partition->deletes || partition->newest.timestamp == CQL_NO_TIMESTAMP ||
           cql_replace_row(writer, &partition->head, record_of(&request->arena, partition, head),
                           request->context.error);
}
