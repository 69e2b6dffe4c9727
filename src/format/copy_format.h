/* copy_format.h - the text, CSV and binary formats of COPY.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    splits a stream of bytes into rows of fields, and writes fields. It knows nothing of types.
 * Threading:  pure.
 * Invariants: the rows do not depend on how the input was cut into pieces, and each byte is looked at twice at most. */
#ifndef CAIRN_FORMAT_COPY_FORMAT_H
#define CAIRN_FORMAT_COPY_FORMAT_H

#include "base/bytes.h"
#include "scalar/value/error.h"

enum { COPY_ROW_BYTES_MAX = 64 << 20, COPY_FIELDS_MAX = 1601 };

enum copy_encoding { COPY_TEXT, COPY_CSV, COPY_BINARY };

struct copy_format {
    enum copy_encoding encoding;
    uint8_t delimiter, quote, escape;
    struct bytes null_text;
    struct bytes default_text; /* p == NULL: none */
};

struct copy_field {
    struct bytes text;
    bool null;       /* `text` is then what stood for NULL */
    bool quoted;     /* CSV */
    bool is_default; /* it was written as default_text */
};

/* The first line decides. A line that ends in LF may have CR before it. */
enum copy_line_end { COPY_END_UNKNOWN, COPY_ENDS_IN_LF, COPY_ENDS_IN_CR };

/* Zero it and set `format` to begin. */
struct copy_reader {
    struct copy_format format;
    struct buf input;
    size_t row_start, scanned; /* offsets in input: the next row, and how far its end has been looked for */
    bool in_quotes;            /* at `scanned` */
    enum copy_line_end line_end;
    bool header_read; /* binary */
    bool input_ended, marker_seen;
    struct buf unescaped;
    struct buf fields; /* of struct copy_field */
};

enum copy_step { COPY_ROW, COPY_NEED_INPUT, COPY_END, COPY_FAILED };

void copy_reader_feed(struct copy_reader *reader, struct bytes data); /* no bytes: the input has ended */
/* The fields are valid until the next call of either function. */
enum copy_step copy_reader_next(struct copy_reader *reader, const struct copy_field **out_fields, size_t *out_count,
                                struct sql_error *err);
void copy_reader_deinit(struct copy_reader *reader);

/* Appends one value that is not NULL, as text or CSV, without a delimiter. */
void copy_put_field(const struct copy_format *format, struct bytes text, bool force_quote, struct buf *out);

#define COPY_BINARY_HEADER BYTES_LIT("PGCOPY\n\377\r\n\0\0\0\0\0\0\0\0\0")

#endif
