/* cached_table.c - the marks of a cached table, and its rows as columns.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/files/cached_table.h"

#include "base/hash.h"
#include "base/mem.h"
#include "query/catalog/object.h"
#include "query/session/session_internal.h"

enum { MARKS_PER_SHARD = 64 };

/* ---- marks ---- */

/* Two writers of one mark conflict above READ COMMITTED, so sessions that run at the same time mostly have their own. */
bool cached_table_mark(struct sql_session *session, const struct relation *table, struct sql_error *err)
{
    struct catalog_key key;
    if (table->cache_id == 0) return true;
    uint64_t shard = engine_node_id(session->engine) << 16 | session->engine->options.shard;
    uint32_t mark = (uint32_t)hash_u64(shard) + (uint32_t)(hash_u64(session->key.process_id) % MARKS_PER_SHARD);
    return session_data_ok(session,
                           data_put(session->data, session->database->table, catalog_key(&key, table->cache_id, mark),
                                    BYTES_LIT(""), &session->data_error),
                           err);
}

/* Clears the key if this transaction has written the table. */
static bool put_marks(struct sql_session *session, const struct relation *table, struct buf *key, struct sql_error *err)
{
    struct catalog_key space;
    struct data_cursor *cursor = data_scan(session->data, session->database->table,
                                           catalog_range(&space, table->cache_id), 0, 0);
    uint64_t digests[2] = {1, 2};
    bool is_written = false;
    enum status st = ST_OK;
    for (size_t count = 1; st == ST_OK && count != 0;) {
        const struct data_row *rows = NULL;
        st = data_next(cursor, &rows, &count, &session->data_error);
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            is_written |= rows[i].version == DATA_OWN_VERSION;
            for (size_t k = 0; k < ARRAY_COUNT(digests); k++)
                digests[k] = hash64(rows[i].key, hash_u64(digests[k]) ^ rows[i].version);
        }
    }
    data_cursor_close(cursor);
    buf_put(key, digests, sizeof digests);
    if (is_written) buf_clear(key);
    return session_data_ok(session, st, err);
}

/* ---- a table scan as a source; its description is a struct table_scan_options, and never leaves the shard ---- */

struct table_reader {
    struct sql_session *session;
    struct table_scan *scan;
    struct arena arena;
    struct value **values; /* for each column; NULL where it is not wanted */
    size_t column_count;
};

static void close_table(void *state)
{
    struct table_reader *reader = state;
    table_scan_close(reader->scan);
    arena_deinit(&reader->arena);
    mem_free(reader);
}

static bool open_table(struct sql_session *session, struct bytes description, struct bytes split, const bool *wanted,
                       void **out_reader, struct sql_error *err)
{
    struct table_scan_options options;
    ASSERT(description.n == sizeof options);
    memcpy(&options, description.p, sizeof options);
    options.wanted = wanted;
    struct table_reader *reader = mem_alloc(sizeof *reader);
    *reader = (struct table_reader){session, .column_count = options.relation->column_count};
    reader->values = ARENA_ARRAY(&reader->arena, struct value *, reader->column_count);
    for (size_t i = 0; i < reader->column_count; i++)
        if (wanted[i]) reader->values[i] = ARENA_ARRAY(&reader->arena, struct value, TABLE_BATCH_ROWS);
    bool ok = table_scan_open(session, &options, &reader->scan, err);
    if (ok) *out_reader = reader;
    else close_table(reader);
    return ok;
}

static bool next_rows(void *state, const struct value **columns, size_t *out_count, struct sql_error *err)
{
    struct table_reader *reader = state;
    const struct table_row *rows;
    if (!sql_session_poll(reader->session, err) || !table_scan_next(reader->scan, &rows, out_count, err)) return false;
    for (size_t i = 0; i < reader->column_count; i++) {
        for (size_t row = 0; reader->values[i] != NULL && row < *out_count; row++)
            reader->values[i][row] = rows[row].values[i];
        columns[i] = reader->values[i];
    }
    return true;
}

static const struct split_source table_source = {"Table", NULL, open_table, next_rows, close_table};

/* Below the strong level, marks and rows would be read at different moments. */
bool cached_table_open(struct sql_session *session, const struct table_scan_options *options, void **out_reader,
                       struct sql_error *err)
{
    const struct relation *table = options->relation;
    struct buf key = {0};
    bool ok = true;
    ASSERT(table->cache_id != 0 && options->range_count == 0 && !options->backward);
    if (txn_active(session->data) && session->settings.level.kind == LEVEL_STRONG) {
        buf_put_u32(&key, session->database->table);
        object_encode(table, &key);
        buf_put_varint(&key, options->share != NULL ? options->share->count + 1 : 0);
        for (size_t i = 0; options->share != NULL && i < options->share->count; i++) {
            buf_put_lp(&key, options->share->ranges[i].lo);
            buf_put_lp(&key, options->share->ranges[i].hi);
        }
        ok = put_marks(session, table, &key, err);
    }
    struct cached_split split = {
        &table_source,  bytes_of(options, sizeof *options), {0}, buf_view(&key), table->name, table->column_count,
        options->wanted};
    ok = ok && column_cache_open(session, &split, out_reader, err);
    buf_deinit(&key);
    return ok;
}
