/* charset.h - PostgreSQL's encodings, and conversion between them and UTF-8.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   all text inside Cairn is UTF-8. A client, a COPY or a function such as convert_to may ask for another encoding,
 *            which is known by PostgreSQL's number for it. ICU has the tables.
 * Threading: pure. A conversion does not poll, so a caller on the event loop passes long text in pieces, or uses a worker.
 * Errors:    22021 for bytes that are no character; 22P05 for a character that the other encoding lacks. */
#ifndef CAIRN_SCALAR_VALUE_CHARSET_H
#define CAIRN_SCALAR_VALUE_CHARSET_H

#include "scalar/value/context.h"

enum { CHARSET_SQL_ASCII = 0, CHARSET_UTF8 = 6, CHARSET_COUNT = 42, CHARSET_UNKNOWN = -1 };
enum { CHARSET_PIECE_BYTES = 16 << 10 }; /* so much is converted in well under a millisecond */

int charset_find(struct bytes name); /* by any name that PostgreSQL takes */
const char *charset_name(int charset);
int charset_character_bytes_max(int charset);
/* Fails with 0A000 if ICU has no table for it. */
bool charset_check_available(int charset, struct sql_error *err);

/* SQL_ASCII means that bytes pass as they are, so they must be UTF-8. */
static inline bool charset_converts(int charset) { return charset != CHARSET_SQL_ASCII && charset != CHARSET_UTF8; }

/* The next two need a charset that converts and is available. They append all that comes before a fault. */

/* Takes whole characters off the front of *rest, up to about CHARSET_PIECE_BYTES. Unless `is_last`, it leaves an unfinished one. */
bool charset_decode_piece(int charset, struct bytes *rest, bool is_last, struct buf *out, struct sql_error *err);
bool charset_decode(int charset, struct bytes raw, struct buf *out, struct sql_error *err);

/* Converts the UTF-8 that `out` has from `start` on, if the charset converts. If `err` is NULL, a character that it lacks becomes `?`. */
bool charset_encode_from(int charset, struct buf *out, size_t start, struct sql_error *err);

/* For text inside a binary format: turns it from the context's client_charset into UTF-8, and checks it. */
bool client_text_receive(struct sql_context *context, struct bytes *text);
/* The reverse, for the text that `out` has from `start` on. */
static inline bool client_text_send(const struct sql_context *context, struct buf *out, size_t start)
{
    return !charset_converts(context->client_charset) ||
           charset_encode_from(context->client_charset, out, start, context->error);
}

#endif
