/* pg_message.c - the frames of PostgreSQL's protocol.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/pg_message.h"

enum pg_frame pg_message_parse(struct bytes input, bool typed, struct pg_message *out)
{
    size_t at = typed ? 1 : 0;
    out->size = at + 4;
    if (input.n < out->size) return PG_FRAME_PARTIAL;
    size_t length = get_be32(input.p + at);
    if (length < (typed ? 4u : 8u) || length > (size_t)(typed ? PG_MESSAGE_BYTES_MAX : PG_STARTUP_BYTES_MAX))
        return PG_FRAME_BAD_LENGTH;
    out->size = at + length;
    if (input.n < out->size) return PG_FRAME_PARTIAL;
    out->type = (char)(typed ? input.p[0] : 0);
    out->body = bytes_of(input.p + at + 4, length - 4);
    return PG_FRAME_WHOLE;
}

size_t pg_message_begin(struct buf *out, char type)
{
    if (type != 0) buf_put_u8(out, (uint8_t)type);
    buf_put_be32(out, 0);
    return out->n - 4;
}

void pg_message_end(struct buf *out, size_t begun) { put_be32(out->p + begun, (uint32_t)(out->n - begun)); }

void pg_message_put(struct buf *out, char type, struct bytes body)
{
    size_t begun = pg_message_begin(out, type);
    buf_put_bytes(out, body);
    pg_message_end(out, begun);
}

void pg_put_string(struct buf *out, const char *text) { buf_put(out, text, strlen(text) + 1); }

const char *pg_read_string(struct reader *reader)
{
    size_t left = reader_left(reader);
    const uint8_t *end = left != 0 ? memchr(reader->p, 0, left) : NULL;
    if (end == NULL) {
        reader->failed = true;
        return "";
    }
    const char *text = (const char *)reader->p;
    reader->p = end + 1;
    return text;
}

const char *pg_error_field(struct bytes body, char field)
{
    struct reader reader = reader_of(body);
    for (uint8_t code; (code = reader_u8(&reader)) != 0;) {
        const char *value = pg_read_string(&reader);
        if (code == (uint8_t)field) return value;
    }
    return NULL;
}
