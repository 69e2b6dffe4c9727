/* large_objects.c - PostgreSQL's large objects, as keys of their database.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   key (each number is be32)                   value
 *   PREFIX_LARGE_OBJECT, LARGE_HEADERS, oid     be64 size, object_encode
 *   PREFIX_LARGE_OBJECT, LARGE_COMMENTS, oid    text
 *   PREFIX_LARGE_PAGE, oid, page number         up to LARGE_PAGE_BYTES
 *
 * Comments lie apart so that pg_description need not read every header. */
#include "sql/storage/large_objects.h"

#include <inttypes.h>
#include <stdio.h>

#include "sql/catalog/databases/database_registry.h"
#include "sql/storage/storage_internal.h"

enum { KEY_BYTES = 12, OID_ATTEMPTS_MAX = 64, PAGES_PER_POLL = 64 };

struct large_key {
    uint8_t bytes[KEY_BYTES + 1]; /* with its last byte it ends a range that includes the key */
};

static struct bytes key_of(struct large_key *key, enum large_part part, uint32_t oid, int64_t page)
{
    put_be32(key->bytes, part == LARGE_PAGES ? PREFIX_LARGE_PAGE : PREFIX_LARGE_OBJECT);
    put_be32(key->bytes + 4, part == LARGE_PAGES ? oid : part);
    put_be32(key->bytes + 8, part == LARGE_PAGES ? (uint32_t)page : oid);
    key->bytes[KEY_BYTES] = 0;
    return bytes_of(key->bytes, KEY_BYTES);
}

static bool fail_damaged(uint32_t oid, struct sql_error *err)
{
    return sql_fail(err, "XX001", "large object %u is damaged", oid);
}

static struct data_session *reader_for(const struct large_object *object)
{
    return object->past != NULL ? object->past : object->txn->data;
}

/* At READ COMMITTED a header that was locked may be newer than the statement's snapshot, and the pages must go with it. */
static unsigned read_flags(const struct large_object *object)
{
    return object->is_locked || object->version == DATA_OWN_VERSION ? DATA_LATEST : 0;
}

/* NULL deletes. */
static bool put(struct large_object *object, enum large_part part, int64_t page, const struct bytes *value)
{
    struct sql_txn *txn = object->txn;
    struct large_key space;
    struct bytes key = key_of(&space, part, object->oid, page);
    ASSERT(object->is_locked);
    enum status st = value != NULL ? data_put(txn->data, txn->database->table, key, *value, &txn->data_error)
                                   : data_delete(txn->data, txn->database->table, key, &txn->data_error);
    return sql_txn_ok(txn, st, object->err);
}

static bool get(struct large_object *object, enum large_part part, int64_t page, enum data_lock lock, unsigned flags,
                struct data_value *out)
{
    struct sql_txn *txn = object->txn;
    struct large_key space;
    struct bytes key = key_of(&space, part, object->oid, page);
    enum status st = data_get(reader_for(object), txn->database->table, &key, 1, lock, flags, out, &txn->data_error);
    return sql_txn_ok(txn, st, object->err);
}

/* ---- headers ---- */

struct relation *large_header_definition(struct bytes header)
{
    if (header.n < 8 || get_be64(header.p) > LARGE_OBJECT_BYTES_MAX) return NULL;
    return object_decode(bytes_of(header.p + 8, header.n - 8));
}

uint64_t large_header_pages(const struct large_item *header, struct large_pages *out)
{
    struct large_key key;
    _Static_assert(sizeof out->keys[0] == KEY_BYTES, "a bound is a whole key");
    memcpy(out->keys[0], key_of(&key, LARGE_PAGES, header->oid, 0).p, KEY_BYTES);
    memcpy(out->keys[1], key_of(&key, LARGE_PAGES, header->oid, UINT32_MAX).p, KEY_BYTES);
    out->range = (struct data_range){bytes_of(out->keys[0], KEY_BYTES), bytes_of(out->keys[1], KEY_BYTES)};
    return get_be64(header->data.p);
}

bool large_object_open(struct large_object *object, bool to_change)
{
    struct data_value header;
    ASSERT(object->definition == NULL);
    if (!get(object, LARGE_HEADERS, 0, to_change ? DATA_EXCLUSIVE : DATA_NO_LOCK, 0, &header)) return false;
    if (!header.found) return sql_fail(object->err, "42704", "large object %u does not exist", object->oid);
    object->definition = large_header_definition(header.value);
    if (object->definition == NULL) return fail_damaged(object->oid, object->err);
    object->size = (int64_t)get_be64(header.value.p);
    object->version = header.version;
    object->read_at = header.read_at;
    object->is_locked = to_change;
    return true;
}

bool large_object_present_definition(const struct large_object *object, struct relation **out)
{
    struct sql_txn *txn = object->txn;
    struct large_key space;
    struct bytes key = key_of(&space, LARGE_HEADERS, object->oid, 0);
    struct data_value header;
    enum status st = data_get(txn->side, txn->database->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &header,
                              &txn->data_error);
    if (!sql_txn_ok(txn, st, object->err)) return false;
    *out = header.found ? large_header_definition(header.value) : NULL;
    return *out != NULL || !header.found || fail_damaged(object->oid, object->err);
}

bool large_object_open_at(struct large_object *object, hlc_t time)
{
    object->past = storage_open_past(object->txn, time);
    return large_object_open(object, false);
}

static bool fail_taken(struct large_object *object)
{
    static const struct relation catalog = {.namespace_oid = OID_NAMESPACE_CATALOG, .name = "pg_largeobject_metadata"};
    const char *index = "pg_largeobject_metadata_oid_index";
    sql_error_set(object->err, "23505", "duplicate key value violates unique constraint \"%s\"", index);
    sql_error_detail(object->err, "Key (oid)=(%u) already exists.", object->oid);
    blame_constraint(object->txn, &catalog, index, object->err);
    return false;
}

bool large_object_create(struct large_object *object)
{
    struct sql_txn *txn = object->txn;
    bool is_given = object->oid != 0;
    if (txn->database->oid == OID_TEMPLATE_DATABASE)
        return sql_unsupported(object->err, "changing the database template1");
    if (!is_given && !catalog_new_oid(txn, &object->oid, object->err)) return false;
    for (int attempt = 1;; attempt++) {
        struct data_value header;
        if (!get(object, LARGE_HEADERS, 0, DATA_EXCLUSIVE, DATA_LATEST, &header)) return false;
        if (!header.found) break;
        if (is_given || attempt == OID_ATTEMPTS_MAX) return fail_taken(object);
        /* A restored dump may have taken a long run of the counter's next values. */
        sql_txn_random(&txn->context, &object->oid, sizeof object->oid);
        object->oid = OID_FIRST_USER + object->oid % (INT32_MAX - OID_FIRST_USER);
    }
    char name[16];
    snprintf(name, sizeof name, "%u", object->oid);
    object->definition = object_new(OBJECT_LARGE, 0, 0, name);
    object->is_locked = true;
    return true;
}

void large_object_close(struct large_object *object)
{
    object_unref(object->definition);
    data_session_close(object->past);
    *object = (struct large_object){object->txn, object->err, object->oid};
}

bool large_object_save(struct large_object *object)
{
    struct buf header = {0};
    buf_put_be64(&header, (uint64_t)object->size);
    object_encode(object->definition, &header);
    struct bytes value = buf_view(&header);
    bool ok = put(object, LARGE_HEADERS, 0, &value);
    buf_deinit(&header);
    return ok;
}

bool large_object_set_comment(struct large_object *object, const char *comment)
{
    struct bytes text = bytes_str(comment);
    return put(object, LARGE_COMMENTS, 0, text.n != 0 ? &text : NULL) && large_object_save(object);
}

/* ---- scans ---- */

struct part_scan {
    enum large_part part;
    int64_t first_page, last_page;
    unsigned flags;
    bool (*visit)(void *ctx, const struct large_item *item);
    void *ctx;
};

static bool visit_row(const struct part_scan *scan, const struct data_row *row, struct sql_error *err)
{
    if (row->key.n != KEY_BYTES) return fail_damaged(0, err);
    bool is_page = scan->part == LARGE_PAGES;
    struct large_item item = {get_be32(row->key.p + (is_page ? 4 : 8)), is_page ? get_be32(row->key.p + 8) : 0,
                              row->value};
    if (is_page && item.data.n > LARGE_PAGE_BYTES) return fail_damaged(item.oid, err);
    if (scan->part == LARGE_HEADERS && (item.definition = large_header_definition(row->value)) == NULL)
        return fail_damaged(item.oid, err);
    bool ok = scan->visit(scan->ctx, &item);
    object_unref(item.definition);
    return ok;
}

static bool scan_parts(struct large_object *object, struct part_scan scan)
{
    struct sql_txn *txn = object->txn;
    struct large_key first, last;
    struct data_range range = {key_of(&first, scan.part, object->oid, scan.first_page),
                               key_of(&last, scan.part, object->oid != 0 ? object->oid : UINT32_MAX, scan.last_page)};
    range.hi.n++;
    struct data_cursor *cursor = data_scan(reader_for(object), txn->database->table, range,
                                           read_flags(object) | scan.flags, 0);
    bool ok = true;
    for (size_t count = 1; ok && count > 0;) {
        const struct data_row *rows;
        ok = sql_txn_ok(txn, data_next(cursor, &rows, &count, &txn->data_error), object->err);
        for (size_t i = 0; ok && i < count; i++)
            ok = visit_row(&scan, &rows[i], object->err) && (i % PAGES_PER_POLL != 0 || sql_txn_poll(txn, object->err));
    }
    data_cursor_close(cursor);
    return ok;
}

bool large_objects_each(struct sql_txn *txn, enum large_part part, uint32_t oid,
                        bool (*visit)(void *ctx, const struct large_item *item), void *ctx, struct sql_error *err)
{
    return scan_parts(&(struct large_object){txn, err, oid}, (struct part_scan){part, 0, INT32_MAX, 0, visit, ctx});
}

/* ---- pages ---- */

struct window {
    int64_t start, end;
    uint8_t *bytes;
};

static bool copy_page(void *ctx, const struct large_item *item)
{
    const struct window *window = ctx;
    int64_t page_start = (int64_t)item->page * LARGE_PAGE_BYTES;
    int64_t from = MAX(page_start, window->start), to = MIN(page_start + (int64_t)item->data.n, window->end);
    if (from < to)
        memcpy(window->bytes + (from - window->start), item->data.p + (from - page_start), (size_t)(to - from));
    return true;
}

bool large_object_read(struct large_object *object, int64_t offset, uint8_t *out, size_t length)
{
    const size_t step = (size_t)PAGES_PER_POLL * LARGE_PAGE_BYTES;
    if (length == 0) return true;
    struct window window = {offset, offset + (int64_t)length, out};
    ASSERT(offset >= 0 && window.end <= object->size);
    for (size_t at = 0; at < length; at += step) {
        memset(out + at, 0, MIN(step, length - at));
        if (!sql_txn_poll(object->txn, object->err)) return false;
    }
    return scan_parts(object, (struct part_scan){LARGE_PAGES, offset / LARGE_PAGE_BYTES,
                                                 (window.end - 1) / LARGE_PAGE_BYTES, 0, copy_page, &window});
}

/* The data lies within one page. With `cuts`, the page ends where the data does. */
static bool change_page(struct large_object *object, int64_t offset, struct bytes data, bool cuts)
{
    int64_t page = offset / LARGE_PAGE_BYTES;
    size_t at = (size_t)(offset % LARGE_PAGE_BYTES);
    if (data.n == LARGE_PAGE_BYTES) return put(object, LARGE_PAGES, page, &data);
    uint8_t bytes[LARGE_PAGE_BYTES] = {0};
    struct data_value old = {0};
    if (page * LARGE_PAGE_BYTES < object->size && !get(object, LARGE_PAGES, page, DATA_NO_LOCK, DATA_LATEST, &old))
        return false;
    if (old.value.n > sizeof bytes) return fail_damaged(object->oid, object->err);
    if (old.value.n > 0) memcpy(bytes, old.value.p, old.value.n);
    if (data.n > 0) memcpy(bytes + at, data.p, data.n);
    struct bytes value = bytes_of(bytes, MAX(at + data.n, cuts ? 0 : old.value.n));
    return put(object, LARGE_PAGES, page, &value);
}

bool large_object_write(struct large_object *object, int64_t offset, struct bytes data)
{
    ASSERT(offset >= 0);
    if (offset > LARGE_OBJECT_BYTES_MAX - (int64_t)data.n)
        return sql_fail(object->err, "22023", "invalid large object write request size: %zu", data.n);
    for (size_t done = 0, pages = 1; done < data.n; pages++) {
        int64_t at = offset + (int64_t)done;
        size_t length = MIN(data.n - done, (size_t)(LARGE_PAGE_BYTES - at % LARGE_PAGE_BYTES));
        if (!change_page(object, at, bytes_of(data.p + done, length), false) ||
            (pages % PAGES_PER_POLL == 0 && !sql_txn_poll(object->txn, object->err)))
            return false;
        done += length;
    }
    if (data.n > 0) object->size = MAX(object->size, offset + (int64_t)data.n);
    return large_object_save(object);
}

static bool delete_page(void *ctx, const struct large_item *item) { return put(ctx, LARGE_PAGES, item->page, NULL); }

static bool delete_pages_from(struct large_object *object, int64_t page)
{
    return scan_parts(object, (struct part_scan){LARGE_PAGES, page, UINT32_MAX, DATA_KEYS_ONLY, delete_page, object});
}

bool large_object_truncate(struct large_object *object, int64_t size)
{
    if (size < 0 || size > LARGE_OBJECT_BYTES_MAX)
        return sql_fail(object->err, "22023", "invalid large object truncation target: %" PRId64, size);
    if (!change_page(object, size, BYTES_LIT(""), true) || !delete_pages_from(object, size / LARGE_PAGE_BYTES + 1))
        return false;
    object->size = size;
    return large_object_save(object);
}

bool large_object_remove(struct large_object *object)
{
    return delete_pages_from(object, 0) && put(object, LARGE_COMMENTS, 0, NULL) && put(object, LARGE_HEADERS, 0, NULL);
}
