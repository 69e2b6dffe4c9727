/* subscription.c - reads and writes the rows of subscriptions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A key is PREFIX_SUBSCRIPTION and two numbers of four bytes: 0 and the oid for a subscription, or its oid and a table's.
 * A value is a format byte, then the numbers as varints, then the texts, each with a varint length. */
#include "sql/catalog/replication/subscription.h"

#include <stdlib.h>

enum { FORMAT = 1 };

struct key {
    uint8_t bytes[12];
};

static struct bytes key_of(struct key *key, uint32_t first, uint32_t second)
{
    put_be32(key->bytes, PREFIX_SUBSCRIPTION);
    put_be32(key->bytes + 4, first);
    put_be32(key->bytes + 8, second);
    return bytes_of(key->bytes, sizeof key->bytes);
}

static bool is_ok(const struct subscription_store *s, enum status st) { return sql_txn_ok(s->txn, st, s->err); }

static bool was_decoded(const struct subscription_store *s, const struct reader *in)
{
    return reader_done(in) || sql_fail(s->err, "XX001", "a stored subscription is corrupt, or of a later format");
}

static bool put_row(const struct subscription_store *s, uint32_t first, uint32_t second, struct buf *value)
{
    struct key key;
    enum status st = data_put(s->session, s->table, key_of(&key, first, second), buf_view(value), &s->txn->data_error);
    buf_deinit(value);
    return is_ok(s, st);
}

static bool delete_row(const struct subscription_store *s, uint32_t first, uint32_t second)
{
    struct key key;
    return is_ok(s, data_delete(s->session, s->table, key_of(&key, first, second), &s->txn->data_error));
}

typedef bool decoder(const struct subscription_store *s, uint32_t oid, struct bytes value, void *out);

static bool list_rows(const struct subscription_store *s, uint32_t first, decoder *decode, size_t item_size, void **out,
                      size_t *out_count)
{
    struct key low, high;
    struct data_range range = {key_of(&low, first, 0), key_of(&high, first, UINT32_MAX)};
    struct data_cursor *cursor = data_scan(s->session, s->table, range, DATA_LATEST, 0);
    const struct data_row *rows;
    bool ok = true;
    *out = NULL;
    *out_count = 0;
    for (size_t count = 1; ok && count != 0;) {
        ok = is_ok(s, data_next(cursor, &rows, &count, &s->txn->data_error));
        for (size_t i = 0; ok && i < count; i++) {
            *out = arena_grow(s->arena, *out, *out_count, item_size);
            ok = decode(s, get_be32(rows[i].key.p + 8), rows[i].value, (char *)*out + item_size * (*out_count)++);
        }
    }
    data_cursor_close(cursor);
    return ok;
}

/* ---- subscriptions ---- */

#define NUMBERS(x)                                                                                                    \
    {                                                                                                                 \
        &(x)->flags, &(x)->job, &(x)->revision, &(x)->cluster, &(x)->system, &(x)->position, &(x)->refreshed,         \
            &(x)->skip, &(x)->transactions, &(x)->missing_rows, &(x)->apply_errors, &(x)->copy_errors, &(x)->sent_us, \
            &(x)->received_us, &(x)->current_us                                                                       \
    }
#define TEXTS(x)                                                                                        \
    {                                                                                                   \
        &(x)->name, &(x)->connection, &(x)->slot, &(x)->synchronous_commit, &(x)->error, &(x)->sqlstate \
    }

static bool decode_subscription(const struct subscription_store *s, uint32_t oid, struct bytes value, void *item)
{
    struct subscription *out = item;
    struct reader in = reader_of(value);
    uint64_t *numbers[] = NUMBERS(out);
    const char **texts[] = TEXTS(out);
    *out = (struct subscription){oid};
    if (reader_u8(&in) != FORMAT) in.failed = true;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) *numbers[i] = reader_varint(&in);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) *texts[i] = arena_string(s->arena, reader_lp(&in));
    out->publications = ARENA_ARRAY(s->arena, const char *, SUBSCRIPTION_PUBLICATIONS_MAX);
    while (reader_left(&in) != 0 && out->publication_count < SUBSCRIPTION_PUBLICATIONS_MAX)
        out->publications[out->publication_count++] = arena_string(s->arena, reader_lp(&in));
    return was_decoded(s, &in);
}

static struct buf encode_subscription(const struct subscription *subscription)
{
    const uint64_t *numbers[] = NUMBERS(subscription);
    const char *const *texts[] = TEXTS(subscription);
    struct buf value = {0};
    buf_put_u8(&value, FORMAT);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(&value, *numbers[i]);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) buf_put_lp(&value, bytes_str(*texts[i]));
    for (size_t i = 0; i < subscription->publication_count; i++)
        buf_put_lp(&value, bytes_str(subscription->publications[i]));
    return value;
}

bool subscription_put(const struct subscription_store *s, const struct subscription *subscription)
{
    struct buf value = encode_subscription(subscription);
    return put_row(s, 0, subscription->oid, &value);
}

bool subscription_has_key(struct bytes key)
{
    return key.n == sizeof(struct key) && get_be32(key.p) == PREFIX_SUBSCRIPTION && get_be32(key.p + 4) == 0;
}

bool subscription_detach(struct bytes stored, struct buf *out)
{
    struct arena arena = {0};
    struct sql_error ignored;
    struct subscription copy;
    bool is_valid = decode_subscription(&(struct subscription_store){.arena = &arena, .err = &ignored}, 0, stored,
                                        &copy);
    copy.job = 0;
    copy.slot = "";
    struct buf value = encode_subscription(&copy);
    if (is_valid) buf_put_bytes(out, buf_view(&value));
    buf_deinit(&value);
    arena_deinit(&arena);
    return is_valid;
}

bool subscription_list(const struct subscription_store *s, struct subscription **out, size_t *out_count)
{
    void *items;
    bool ok = list_rows(s, 0, decode_subscription, sizeof **out, &items, out_count);
    *out = items;
    return ok;
}

bool subscription_get(const struct subscription_store *s, uint32_t oid, enum data_lock lock, struct subscription *out)
{
    struct key space;
    struct bytes key = key_of(&space, 0, oid);
    struct data_value row;
    *out = (struct subscription){0};
    return is_ok(s, data_get(s->session, s->table, &key, 1, lock, DATA_LATEST, &row, &s->txn->data_error)) &&
           (!row.found || decode_subscription(s, oid, row.value, out));
}

bool subscription_lock_names(const struct subscription_store *s)
{
    struct subscription none;
    return subscription_get(s, 0, DATA_EXCLUSIVE, &none);
}

bool subscription_remove(const struct subscription_store *s, uint32_t oid)
{
    struct subscribed_table *tables;
    size_t count;
    if (!subscribed_list(s, oid, &tables, &count)) return false;
    for (size_t i = 0; i < count; i++)
        if (!subscribed_remove(s, oid, tables[i].oid)) return false;
    return delete_row(s, 0, oid);
}

/* ---- their tables ---- */

static bool decode_table(const struct subscription_store *s, uint32_t oid, struct bytes value, void *item)
{
    struct subscribed_table *out = item;
    struct reader in = reader_of(value);
    if (reader_u8(&in) != FORMAT) in.failed = true;
    out->oid = oid;
    out->source_oid = (uint32_t)reader_varint(&in);
    uint64_t state = reader_varint(&in);
    in.failed |= state > SUBSCRIBED_COPIED;
    out->state = (enum subscribed_state)state;
    out->lsn = reader_varint(&in);
    out->rows = reader_varint(&in);
    out->rows_estimate = reader_varint(&in);
    struct bytes columns = reader_lp(&in);
    out->columns = bytes_of(arena_string(s->arena, columns), columns.n);
    return was_decoded(s, &in);
}

bool subscribed_put(const struct subscription_store *s, uint32_t subscription, const struct subscribed_table *table)
{
    const uint64_t numbers[] = {table->source_oid, table->state, table->lsn, table->rows, table->rows_estimate};
    struct buf value = {0};
    buf_put_u8(&value, FORMAT);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(&value, numbers[i]);
    buf_put_lp(&value, table->columns);
    return put_row(s, subscription, table->oid, &value);
}

bool subscribed_list(const struct subscription_store *s, uint32_t subscription, struct subscribed_table **out,
                     size_t *out_count)
{
    void *items;
    bool ok = list_rows(s, subscription, decode_table, sizeof **out, &items, out_count);
    *out = items;
    return ok;
}

static int compare_oid(const void *oid, const void *table)
{
    uint32_t wanted = *(const uint32_t *)oid, found = ((const struct subscribed_table *)table)->oid;
    return (wanted > found) - (wanted < found);
}

struct subscribed_table *subscribed_find(struct subscribed_table *tables, size_t count, uint32_t oid)
{
    return count != 0 ? bsearch(&oid, tables, count, sizeof *tables, compare_oid) : NULL;
}

bool subscribed_remove(const struct subscription_store *s, uint32_t subscription, uint32_t oid)
{
    return delete_row(s, subscription, oid);
}
