/* pg_message.h - the frames of PostgreSQL's protocol 3.0, for the server and for clients.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a message is a type byte, a big-endian length that counts itself, and a body. The first message of a
 *            connection has no type byte.
 * Threading: pure. */
#ifndef CAIRN_FORMAT_PG_MESSAGE_H
#define CAIRN_FORMAT_PG_MESSAGE_H

#include "base/bytes.h"

enum {
    PG_PROTOCOL_3 = 3 << 16,
    PG_CANCEL_REQUEST = 80877102,
    PG_SSL_REQUEST = 80877103,
    PG_GSS_REQUEST = 80877104,
    PG_STARTUP_BYTES_MAX = 10000,
    PG_MESSAGE_BYTES_MAX = 64 << 20,
};

struct pg_message {
    char type; /* 0 for the first message */
    struct bytes body;
    size_t size; /* of the whole frame; if that is partial, at least how many bytes it needs */
};

enum pg_frame { PG_FRAME_WHOLE, PG_FRAME_PARTIAL, PG_FRAME_BAD_LENGTH };

/* Looks at the message that `input` begins with. The body is borrowed from the input. */
enum pg_frame pg_message_parse(struct bytes input, bool typed, struct pg_message *out);

/* Appends a header, and returns what pg_message_end needs to fill in the length. Type 0 writes no type byte. */
size_t pg_message_begin(struct buf *out, char type);
void pg_message_end(struct buf *out, size_t begun);
void pg_message_put(struct buf *out, char type, struct bytes body);

void pg_put_string(struct buf *out, const char *text);
const char *pg_read_string(struct reader *reader); /* borrowed; "" and reader.failed if it has no end */

/* A field of an ErrorResponse or NoticeResponse, such as 'C' (SQLSTATE) or 'M' (message); NULL if it is absent. */
const char *pg_error_field(struct bytes body, char field);

#endif
