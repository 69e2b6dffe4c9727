/* transition_table.c - see transition_table.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/write/transition_table.h"

#include "base/mem.h"
#include "sql/catalog/txn/spool_owner.h"
#include "sql/storage/scan/scan_internal.h"

enum { BATCH_BYTES = 1 << 20 };

struct transition_table {
    size_t references;
    const struct relation *table;
    struct record_spool spool;
};

struct transition_scan {
    struct transition_table *rows;
    struct spool_cursor reader;
};

void trigger_row_encode(const struct relation *table, const struct value *row, struct buf *out)
{
    for (size_t i = 0; row != NULL && i < table->column_count; i++) value_encode(table->columns[i].type, row[i], out);
}

bool trigger_row_decode(const struct relation *table, struct reader *in, struct arena *arena, struct value **out)
{
    struct value *row = *out = ARENA_ARRAY(arena, struct value, table->column_count + 1);
    for (size_t i = 0; i < table->column_count; i++)
        if (!value_decode(arena, table->columns[i].type, in, &row[i])) return false;
    return true;
}

bool transition_table_add(struct sql_txn *txn, struct transition_table **rows, const struct relation *table,
                          const struct value *row, struct sql_error *err)
{
    if (*rows == NULL) *rows = mem_copy(&(struct transition_table){1, object_ref(table)}, sizeof **rows);
    trigger_row_encode(table, row, record_spool_begin(&(*rows)->spool));
    return record_spool_end(&(*rows)->spool, runtime_spool_owner(&txn->runtime), err);
}

void transition_table_unref(struct transition_table *rows)
{
    if (rows == NULL || --rows->references > 0) return;
    record_spool_clear(&rows->spool);
    object_unref(rows->table);
    mem_free(rows);
}

static bool next_batch(void *source, struct arena *arena, struct buf *out, struct sql_error *err)
{
    struct transition_scan *scan = source;
    const struct transition_table *rows = scan->rows;
    uint64_t end = MIN(rows->spool.bytes, scan->reader.position + BATCH_BYTES);
    while (scan->reader.position < end && BUF_COUNT(*out, struct table_row) < TABLE_BATCH_ROWS) {
        struct bytes record;
        struct table_row row = {0};
        if (!spool_cursor_next(&scan->reader, &rows->spool, &record, err)) return false;
        struct reader in = reader_of(arena_bytes(arena, record));
        if (!trigger_row_decode(rows->table, &in, arena, &row.values))
            return sql_fail(err, "XX000", "a transition table is malformed");
        buf_put(out, &row, sizeof row);
    }
    return true;
}

static void end_scan(void *source)
{
    struct transition_scan *scan = source;
    spool_cursor_clear(&scan->reader);
    transition_table_unref(scan->rows);
    mem_free(scan);
}

void transition_table_produce(struct transition_table *rows, struct virtual_rows *out)
{
    if (rows == NULL) return;
    rows->references++;
    out->source = mem_copy(&(struct transition_scan){rows}, sizeof(struct transition_scan));
    out->next_batch = next_batch;
    arena_on_release(out->arena, end_scan, out->source);
}
