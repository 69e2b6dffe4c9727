/* kafka_message.c - reads and writes messages by their layouts.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   request    size 4 | call 2 | version 2 | correlation id 4 | client id | tagged fields | body
 *   response   size 4 | correlation id 4 | tagged fields, except for ApiVersions | body */
#include "base/status.h"
#include "wire/kafka/kafka_layout.h"

enum { TAGS_MAX = 64 }; /* of one struct */

void *kafka_array_add(struct arena *arena, struct kafka_array *array, size_t item_bytes)
{
    array->items = arena_grow(arena, array->items, array->count, item_bytes);
    return (uint8_t *)array->items + item_bytes * array->count++;
}

bool kafka_last_version(int call, int16_t *out_version)
{
    if (call < 0 || call >= KAFKA_CALL_COUNT || kafka_layouts[call].request == NULL) return false;
    *out_version = kafka_layouts[call].last_version;
    return true;
}

static bool is_in(const struct kafka_field *field, int version)
{
    return version >= field->since && (field->before == 0 || version < field->before);
}

static bool is_compact(const struct kafka_message *message)
{
    return message->version >= kafka_layouts[message->call].compact_since;
}

/* ---- decoding ---- */

struct decoder {
    struct reader in;
    struct arena *arena;
    int version;
    bool is_compact;
    size_t items_left;
};

/* -1 is a null. */
static int64_t take_length(struct decoder *d, bool is_wide)
{
    int64_t length = d->is_compact ? (int64_t)(reader_varint(&d->in) - 1)
                     : is_wide     ? (int32_t)reader_be32(&d->in)
                                   : (int16_t)reader_be16(&d->in);
    if (length < -1 || length > (int64_t)reader_left(&d->in) || (!is_wide && length > INT16_MAX)) d->in.failed = true;
    return d->in.failed ? -1 : length;
}

static struct bytes take_bytes(struct decoder *d, const struct kafka_field *field)
{
    int64_t length = take_length(d, field->is_blob);
    if (length >= 0) return reader_bytes(&d->in, (size_t)length);
    return field->nullable ? (struct bytes){0} : BYTES_LIT("");
}

static void skip_tags(struct decoder *d)
{
    uint64_t count = d->is_compact ? reader_varint(&d->in) : 0;
    if (count > TAGS_MAX) d->in.failed = true;
    for (; count != 0 && !d->in.failed; count--) {
        reader_varint(&d->in);
        reader_lp(&d->in);
    }
}

static void take_fields(struct decoder *d, const struct kafka_field *fields, uint8_t *out);

static struct kafka_array take_array(struct decoder *d, const struct kafka_field *field)
{
    int64_t count = take_length(d, true);
    if (count > (int64_t)d->items_left) d->in.failed = true;
    if (count <= 0 || d->in.failed) return (struct kafka_array){.is_null = count < 0};
    d->items_left -= (size_t)count;
    uint8_t *items = arena_zalloc(d->arena, (size_t)count * field->item_bytes);
    for (size_t i = 0; i < (size_t)count && !d->in.failed; i++) {
        take_fields(d, field->fields, items + i * field->item_bytes);
        if (!field->is_bare) skip_tags(d);
    }
    return (struct kafka_array){items, (uint32_t)count};
}

static void take_struct(struct decoder *d, const struct kafka_field *field, uint8_t *out)
{
    bool is_present = !field->nullable || (int8_t)reader_u8(&d->in) >= 0;
    if (field->nullable) *(bool *)(out + field->offset) = is_present;
    if (!is_present) return;
    take_fields(d, field->fields, out);
    skip_tags(d);
}

static void take_fields(struct decoder *d, const struct kafka_field *fields, uint8_t *out)
{
    for (const struct kafka_field *field = fields; field->kind != FIELD_END; field++) {
        void *member = out + field->offset;
        if (!is_in(field, d->version)) continue;
        switch (field->kind) {
        case FIELD_BOOL: *(bool *)member = reader_u8(&d->in) != 0; break;
        case FIELD_INTEGER:
            for (size_t i = field->size; i-- > 0;) ((uint8_t *)member)[i] = reader_u8(&d->in);
            break;
        case FIELD_BYTES: *(struct bytes *)member = take_bytes(d, field); break;
        case FIELD_ARRAY: *(struct kafka_array *)member = take_array(d, field); break;
        case FIELD_STRUCT: take_struct(d, field, out); break;
        case FIELD_CONSTANT: reader_bytes(&d->in, field->size); break;
        case FIELD_NULL_STRING: take_bytes(d, field); break;
        case FIELD_EMPTY_ARRAY:
            if (take_length(d, true) > 0) d->in.failed = true;
            break;
        case FIELD_END: ASSERT(false);
        }
    }
}

/* As in Kafka, bytes after the body are ignored: some clients send them. */
static bool take_body(struct decoder *d, const struct kafka_field *fields, struct kafka_message *out)
{
    take_fields(d, fields, (uint8_t *)out);
    skip_tags(d);
    return !d->in.failed;
}

bool kafka_request_decode(struct arena *arena, struct bytes frame, struct kafka_message *out)
{
    struct decoder d = {reader_of(frame), arena, .items_left = KAFKA_ITEMS_MAX};
    int16_t last_version;
    *out = (struct kafka_message){.call = (int16_t)reader_be16(&d.in)};
    d.version = out->version = (int16_t)reader_be16(&d.in);
    out->correlation_id = (int32_t)reader_be32(&d.in);
    if (!kafka_last_version(out->call, &last_version) || d.version < 0 || d.version > last_version) return false;
    out->client_id = take_bytes(&d, &(struct kafka_field){FIELD_BYTES});
    d.is_compact = is_compact(out);
    skip_tags(&d);
    return take_body(&d, kafka_layouts[out->call].request, out);
}

bool kafka_response_decode(struct arena *arena, struct bytes frame, struct kafka_message *out)
{
    struct decoder d = {reader_of(frame), arena, out->version, is_compact(out), KAFKA_ITEMS_MAX};
    out->correlation_id = (int32_t)reader_be32(&d.in);
    if (out->call != KAFKA_API_VERSIONS) skip_tags(&d);
    return take_body(&d, kafka_layouts[out->call].response, out) && reader_done(&d.in);
}

/* ---- encoding ---- */

struct encoder {
    struct buf *out;
    int version;
    bool is_compact;
};

static void put_integer(const struct encoder *e, const void *little_endian, size_t size)
{
    for (size_t i = size; i-- > 0;) buf_put_u8(e->out, ((const uint8_t *)little_endian)[i]);
}

static void put_length(const struct encoder *e, int64_t length, bool is_wide)
{
    ASSERT(length <= (is_wide ? INT32_MAX : INT16_MAX));
    if (e->is_compact) buf_put_varint(e->out, (uint64_t)(length + 1));
    else put_integer(e, &length, is_wide ? 4 : 2);
}

static void put_bytes(const struct encoder *e, const struct kafka_field *field, struct bytes bytes)
{
    put_length(e, bytes.p == NULL && field->nullable ? -1 : (int64_t)bytes.n, field->is_blob);
    if (bytes.p != NULL) buf_put_bytes(e->out, bytes);
}

static void put_tags(const struct encoder *e)
{
    if (e->is_compact) buf_put_u8(e->out, 0);
}

static void put_fields(const struct encoder *e, const struct kafka_field *fields, const uint8_t *from);

static void put_array(const struct encoder *e, const struct kafka_field *field, const struct kafka_array *array)
{
    put_length(e, array->count, true);
    for (size_t i = 0; i < array->count; i++) {
        put_fields(e, field->fields, (const uint8_t *)array->items + i * field->item_bytes);
        if (!field->is_bare) put_tags(e);
    }
}

static void put_struct(const struct encoder *e, const struct kafka_field *field, const uint8_t *from)
{
    bool is_present = !field->nullable || *(const bool *)(from + field->offset);
    if (field->nullable) buf_put_u8(e->out, is_present ? 1 : UINT8_MAX);
    if (!is_present) return;
    put_fields(e, field->fields, from);
    put_tags(e);
}

static void put_fields(const struct encoder *e, const struct kafka_field *fields, const uint8_t *from)
{
    for (const struct kafka_field *field = fields; field->kind != FIELD_END; field++) {
        const void *member = from + field->offset;
        if (!is_in(field, e->version)) continue;
        switch (field->kind) {
        case FIELD_BOOL:
        case FIELD_INTEGER: put_integer(e, member, field->size); break;
        case FIELD_BYTES: put_bytes(e, field, *(const struct bytes *)member); break;
        case FIELD_ARRAY: put_array(e, field, member); break;
        case FIELD_STRUCT: put_struct(e, field, from); break;
        case FIELD_CONSTANT: put_integer(e, &(int64_t){field->constant}, field->size); break;
        case FIELD_NULL_STRING: put_length(e, -1, false); break;
        case FIELD_EMPTY_ARRAY: put_length(e, 0, true); break;
        case FIELD_END: ASSERT(false);
        }
    }
}

static void put_body(const struct encoder *e, const struct kafka_field *fields, const struct kafka_message *message,
                     size_t frame_start)
{
    put_fields(e, fields, (const uint8_t *)message);
    put_tags(e);
    put_be32(e->out->p + frame_start, (uint32_t)(e->out->n - frame_start - 4));
}

void kafka_response_encode(const struct kafka_message *message, struct buf *out)
{
    struct encoder e = {out, message->version, is_compact(message)};
    size_t start = out->n;
    buf_put_be32(out, 0);
    buf_put_be32(out, (uint32_t)message->correlation_id);
    if (message->call != KAFKA_API_VERSIONS) put_tags(&e);
    put_body(&e, kafka_layouts[message->call].response, message, start);
}

void kafka_request_encode(const struct kafka_message *message, struct buf *out)
{
    struct encoder e = {out, message->version};
    size_t start = out->n;
    buf_put_be32(out, 0);
    buf_put_be16(out, (uint16_t)message->call);
    buf_put_be16(out, (uint16_t)message->version);
    buf_put_be32(out, (uint32_t)message->correlation_id);
    put_bytes(&e, &(struct kafka_field){FIELD_BYTES}, message->client_id);
    e.is_compact = is_compact(message);
    put_tags(&e);
    put_body(&e, kafka_layouts[message->call].request, message, start);
}
