/* collection_capped.c - capped collections, which keep their newest documents in the order of insertion.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The documents are stored by _id, as in any collection. Beside them lie a number for each, and one key with the totals. Every
 * writer locks that key until it commits. So the numbers rise in the order of the commits, and a reader that has seen one number
 * will never find a new document below it. The lock also lets a writer read the newest numbers, whatever its snapshot is. */
#include "document/collection_capped.h"
#include "document/collection_internal.h"

enum { PAGE_DOCUMENTS = 64 };

struct totals {
    uint64_t evicted; /* the number of the last document that made room for newer ones; they begin at 1 */
    uint64_t newest, count, bytes;
};

static struct bytes key_in(struct collection *collection, enum index_space space, struct bytes suffix)
{
    return stored_key(collection->context, collection->indexes, space, suffix);
}

static struct bytes number_bytes(struct doc_context *context, uint64_t number)
{
    uint8_t *bytes = arena_alloc(&context->arena, 8);
    put_be64(bytes, number);
    return bytes_of(bytes, 8);
}

static struct data_range numbers_after(struct collection *collection, uint64_t number)
{
    return (struct data_range){key_in(collection, INDEX_CAPPED_ORDER, number_bytes(collection->context, number + 1)),
                               key_in(collection, INDEX_CAPPED_ORDER, BYTES_LIT("\xff"))};
}

/* A copy; empty if the key is absent. */
static struct bytes read_key(struct collection *collection, struct bytes key, enum data_lock lock, unsigned flags)
{
    struct doc_context *context = collection->context;
    struct data_value stored = {0};
    struct error err;
    if (doc_ok(context))
        doc_check_status(context, data_get(context->session, collection->table, &key, 1, lock, flags, &stored, &err),
                         &err);
    return doc_ok(context) && stored.found ? doc_join(context, stored.value, BYTES_LIT("")) : BYTES_LIT("");
}

/* An empty value deletes. */
static void write_key(struct collection *collection, struct bytes key, struct bytes value)
{
    struct doc_context *context = collection->context;
    struct error err;
    if (!doc_ok(context)) return;
    enum status st = value.n != 0 ? data_put(context->session, collection->table, key, value, &err)
                                  : data_delete(context->session, collection->table, key, &err);
    doc_check_status(context, st, &err);
}

static struct totals read_totals(struct collection *collection, bool locks)
{
    struct bytes stored = read_key(collection, key_in(collection, INDEX_CAPPED_TOTALS, BYTES_LIT("")),
                                   locks ? DATA_EXCLUSIVE : DATA_NO_LOCK, locks ? DATA_LATEST : 0);
    if (stored.n == 0) return (struct totals){0};
    ASSERT(stored.n == sizeof(struct totals));
    return (struct totals){get_u64(stored.p), get_u64(stored.p + 8), get_u64(stored.p + 16), get_u64(stored.p + 24)};
}

static void write_totals(struct collection *collection, struct totals totals)
{
    struct buf stored = {0};
    buf_put_u64(&stored, totals.evicted);
    buf_put_u64(&stored, totals.newest);
    buf_put_u64(&stored, totals.count);
    buf_put_u64(&stored, totals.bytes);
    write_key(collection, key_in(collection, INDEX_CAPPED_TOTALS, BYTES_LIT("")), buf_view(&stored));
    buf_deinit(&stored);
}

/* ---- writing ---- */

static void evict_oldest(struct collection *collection, struct totals totals)
{
    struct doc_context *context = collection->context;
    struct data_cursor *cursor = data_scan(context->session, collection->table,
                                           numbers_after(collection, totals.evicted), DATA_LATEST, 1);
    const struct data_row *rows = NULL;
    struct bytes key = {0}, document = {0};
    size_t count = 0;
    struct error err;
    if (doc_check_status(context, data_next(cursor, &rows, &count, &err), &err) && count != 0) {
        totals.evicted = get_be64(rows[0].key.p + STORED_PREFIX_BYTES);
        key = key_in(collection, INDEX_ENTRIES, rows[0].value);
    }
    data_cursor_close(cursor);
    if (key.n != 0) document = read_key(collection, key, DATA_EXCLUSIVE, DATA_LATEST);
    if (document.n == 0) /* the lock on the totals was lost in a failover, and another writer has come between */
        doc_check_status(context, error_set(&err, ST_CONFLICT, "the capped collection has changed"), &err);
    write_totals(collection, totals);
    collection_write(collection, (struct bson){BSON_DOCUMENT, document}, BSON_NONE, false);
}

static bool is_over_cap(const struct collection *collection, struct totals totals)
{
    struct bson count_max = bson_get(collection->options, "max");
    return totals.count > 1 && (totals.bytes > bson_number(bson_get(collection->options, "size")) ||
                                (count_max.type != BSON_MISSING && totals.count > bson_number(count_max)));
}

void capped_note_write(struct collection *collection, struct bson before, struct bson after, struct bytes id_key)
{
    struct doc_context *context = collection->context;
    struct totals totals = read_totals(collection, true);
    struct bytes number_key = key_in(collection, INDEX_CAPPED_NUMBERS, id_key);
    totals.bytes = totals.bytes + after.data.n - before.data.n;
    if (before.type == BSON_MISSING) {
        struct bytes number = number_bytes(context, ++totals.newest);
        totals.count++;
        write_key(collection, number_key, number);
        write_key(collection, key_in(collection, INDEX_CAPPED_ORDER, number), id_key);
    } else if (after.type == BSON_MISSING) {
        totals.count--;
        write_key(collection,
                  key_in(collection, INDEX_CAPPED_ORDER, read_key(collection, number_key, DATA_NO_LOCK, DATA_LATEST)),
                  BYTES_LIT(""));
        write_key(collection, number_key, BYTES_LIT(""));
    }
    write_totals(collection, totals);
    while (before.type == BSON_MISSING && is_over_cap(collection, totals) && doc_poll(context)) {
        struct arena_mark mark = arena_mark(&context->arena);
        evict_oldest(collection, totals);
        totals = read_totals(collection, true);
        arena_release(&context->arena, mark);
    }
}

/* ---- reading ---- */

void capped_wake_on_write(struct collection *collection, struct wakeup *wakeup)
{
    struct data_session *session = collection->context->session;
    hlc_t snapshot = txn_active(session) ? txn_snapshot_time(session) : 0;
    if (doc_ok(collection->context) && collection->exists && snapshot != 0)
        wakeup_on_key(wakeup, collection->table, key_in(collection, INDEX_CAPPED_TOTALS, BYTES_LIT("")), snapshot);
}

/* Returns false if `visit` did, or after an error. */
static bool visit_page(struct collection *collection, const struct data_row *numbers, size_t count, uint64_t *place,
                       bool (*visit)(void *ctx, const struct data_row *row), void *ctx)
{
    struct doc_context *context = collection->context, page = {0}; /* only its arena is used */
    struct bytes keys[PAGE_DOCUMENTS];
    struct data_value values[PAGE_DOCUMENTS];
    struct error err;
    for (size_t i = 0; i < count; i++)
        keys[i] = stored_key(&page, collection->indexes, INDEX_ENTRIES, numbers[i].value);
    bool going = doc_check_status(
        context, data_get(context->session, collection->table, keys, count, DATA_NO_LOCK, 0, values, &err), &err);
    for (size_t i = 0; going && i < count; i++) {
        going = (!values[i].found || visit(ctx, &(struct data_row){keys[i], values[i].value})) && doc_poll(context);
        if (going) *place = get_be64(numbers[i].key.p + STORED_PREFIX_BYTES);
    }
    arena_deinit(&page.arena);
    return going;
}

void capped_each(struct collection *collection, bool backward, uint64_t *place,
                 bool (*visit)(void *ctx, const struct data_row *row), void *ctx)
{
    struct doc_context *context = collection->context;
    struct totals totals = read_totals(collection, false);
    if (*place != 0 && *place <= totals.evicted)
        doc_fail(context, DOC_CAPPED_POSITION_LOST,
                 "the position of the cursor in the capped collection has been overwritten");
    if (!doc_ok(context) || *place >= totals.newest) return;
    struct data_cursor *cursor = data_scan(context->session, collection->table,
                                           numbers_after(collection, MAX(*place, totals.evicted)),
                                           backward ? DATA_REVERSE : 0, PAGE_DOCUMENTS);
    const struct data_row *rows = NULL;
    struct error err;
    bool going = true;
    for (size_t count = 1; going && count != 0;) {
        going = doc_check_status(context, data_next(cursor, &rows, &count, &err), &err);
        for (size_t done = 0; going && done < count; done += PAGE_DOCUMENTS)
            going = visit_page(collection, rows + done, MIN(count - done, (size_t)PAGE_DOCUMENTS), place, visit, ctx);
    }
    data_cursor_close(cursor);
}
