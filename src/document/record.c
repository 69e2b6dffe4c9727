/* record.c - the records of retryable writes and commits.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/record.h"

#include "document/collection_internal.h"

enum { EXPIRY_BATCH = 500 };

struct bytes record_key(struct doc_context *context, uint64_t user, struct bson session_id, size_t statement)
{
    uint8_t end[12];
    put_be64(end, user);
    put_be32(end + 8, (uint32_t)statement);
    return stored_key_join(context, stored_key_join(context, BYTES_LIT("r"), doc_key(context, session_id)),
                           bytes_of(end, sizeof end));
}

struct session_record record_read(struct doc_context *context, uint32_t table, struct bytes key)
{
    struct session_record record = {-1, ""};
    struct data_value stored;
    struct error err;
    enum status st = data_get(context->session, table, &key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_VALIDATE, &stored,
                              &err);
    if (!doc_check_status(context, st, &err) || !stored.found) return record;
    struct bson fields = doc_copy(context, (struct bson){BSON_DOCUMENT, stored.value});
    bson_whole(bson_get(fields, "n"), &record.number);
    record.command = bson_text(bson_get(fields, "c"));
    record.result = bson_get(fields, "r");
    return record;
}

bool records_are_older(struct doc_context *context, uint32_t table, const struct bytes *keys, size_t count,
                       int64_t number)
{
    struct data_value *stored = ARENA_ARRAY(&context->arena, struct data_value, count);
    struct error err;
    enum status st = data_get(context->session, table, keys, count, DATA_NO_LOCK, DATA_LATEST | DATA_VALIDATE, stored,
                              &err);
    bool are_older = doc_check_status(context, st, &err);
    for (size_t i = 0; i < count && are_older; i++)
        are_older = !stored[i].found ||
                    bson_number(bson_get((struct bson){BSON_DOCUMENT, stored[i].value}, "n")) < number;
    return are_older;
}

void record_write(struct doc_context *context, uint32_t table, struct bytes key, struct session_record record)
{
    struct doc_builder fields = doc_begin(context, BSON_DOCUMENT);
    struct error err;
    doc_put_integer(&fields, "n", record.number);
    doc_put_text(&fields, "c", record.command);
    doc_put(&fields, "r", record.result);
    if (doc_ok(context))
        doc_check_status(context, data_put(context->session, table, key, doc_end(&fields).data, &err), &err);
}

struct expiry {
    struct doc_context *context;
    uint32_t table;
    size_t seen;
    struct bytes *place;
};

static bool expire_one(void *ctx, const struct data_row *row)
{
    struct expiry *expiry = ctx;
    struct doc_context *context = expiry->context;
    struct error err;
    if (hlc_ms(row->version) + RECORD_MINUTES * UINT64_C(60000) < context->now_ms)
        doc_check_status(context, data_delete(context->session, expiry->table, row->key, &err), &err);
    if (++expiry->seen < EXPIRY_BATCH) return true;
    *expiry->place = stored_key_join(context, row->key, BYTES_LIT("\0"));
    return false;
}

bool record_expire_some(struct doc_context *context, uint32_t table, struct bytes *place)
{
    struct data_range range = stored_range(context, BYTES_LIT("r"));
    if (place->n != 0) range.lo = *place;
    return !stored_each(context, table, range, DATA_KEYS_ONLY, expire_one, &(struct expiry){context, table, 0, place});
}
