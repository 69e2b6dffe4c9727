/* database_template.c - copies a database, for CREATE DATABASE with TEMPLATE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The objects keep their oids and storage ids, which mean something only within a database. */
#include "sql/catalog/database_template.h"

#include "base/buf_array.h"
#include "data/txn/counter.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/defaults.h"

struct copy {
    struct data_session *reader, *writer;
    uint32_t from, to;
    struct buf storage_ids; /* of uint32_t: those of the objects that are copied */
    const struct data_row *rows;
    size_t row_count;
};

static enum status take_object(struct copy *copy, struct bytes stored, bool *out_wanted, struct error *err)
{
    struct relation *object = stored.n > 0 ? object_decode(stored) : NULL;
    *out_wanted = object == NULL || !object->temporary;
    if (object == NULL) return ST_OK; /* the schema public, if it was dropped */
    enum status st = ST_OK;
    if (object->placement.kind != PLACED_IN_DATABASE || object->continuous.state_id != 0 ||
        object->move.storage_id != 0 || object->cache_id != 0)
        st = error_set(
            err, ST_UNSUPPORTED,
            "a template is not supported if it has a placed or cached table or a continuous view, such as \"%s\"",
            object->name);
    if (*out_wanted && object->storage_id != 0) buf_put(&copy->storage_ids, &object->storage_id, sizeof(uint32_t));
    for (size_t i = 0; *out_wanted && i < object->index_count; i++)
        if (object->indexes[i].storage_id != 0)
            buf_put(&copy->storage_ids, &object->indexes[i].storage_id, sizeof(uint32_t));
    object_unref(object);
    return st;
}

static enum status write_page(struct data_session *s, void *ctx, struct error *err)
{
    struct copy *copy = ctx;
    size_t known = copy->storage_ids.n;
    enum status st = ST_OK;
    for (const struct data_row *row = copy->rows; st == ST_OK && row < copy->rows + copy->row_count; row++) {
        bool wanted = true;
        uint32_t prefix = get_be32(row->key.p);
        if (prefix == PREFIX_OBJECT) st = take_object(copy, row->value, &wanted, err);
        if (prefix == PREFIX_DEFAULTS) wanted = get_be32(row->key.p + 4) == DEFAULT_PRIVILEGES;
        if (st == ST_OK && wanted) st = data_put(s, copy->to, row->key, row->value, err);
    }
    if (st != ST_OK) copy->storage_ids.n = known;
    return st;
}

static enum status copy_prefix(struct copy *copy, uint32_t prefix, struct error *err)
{
    struct catalog_key key;
    struct data_cursor *cursor = data_scan(copy->reader, copy->from, catalog_range(&key, prefix), 0, 0);
    enum status st;
    while ((st = data_next(cursor, &copy->rows, &copy->row_count, err)) == ST_OK && copy->row_count > 0 &&
           (st = txn_run(copy->writer, TXN_READ_COMMITTED, write_page, copy, err)) == ST_OK) {
    }
    data_cursor_close(cursor);
    return st;
}

/* A sequence that was in use a moment ago has a ceiling in its key, and its copy would begin with a gap. */
static enum status settle_sequences(struct data_session *s, uint32_t table, struct error *err)
{
    struct catalog_key key;
    struct data_cursor *cursor = data_scan(s, table, catalog_range(&key, PREFIX_SEQUENCE), DATA_KEYS_ONLY, 0);
    const struct data_row *rows;
    size_t count;
    enum status st;
    while ((st = data_next(cursor, &rows, &count, err)) == ST_OK && count > 0)
        for (size_t i = 0; i < count; i++) data_counter_settle(s, table, rows[i].key);
    data_cursor_close(cursor);
    return st;
}

enum status database_copy(struct data_session *s, uint32_t from, uint32_t to, struct error *err)
{
    static const enum key_prefix prefixes[] = {PREFIX_OBJECT, PREFIX_NAME, PREFIX_OID_COUNTER, PREFIX_SEQUENCE,
                                               PREFIX_DEFAULTS};
    struct copy copy = {data_session_fork(s), s, from, to};
    enum status st = settle_sequences(copy.reader, from, err);
    txn_begin(copy.reader, (struct txn_options){TXN_REPEATABLE_READ});
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(prefixes); i++) st = copy_prefix(&copy, prefixes[i], err);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(copy.storage_ids, uint32_t); i++)
        st = copy_prefix(&copy, BUF_ITEMS(copy.storage_ids, uint32_t)[i], err);
    data_session_close(copy.reader);
    buf_deinit(&copy.storage_ids);
    return st;
}
