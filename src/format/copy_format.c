/* copy_format.c - the text, CSV and binary formats of COPY.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/copy_format.h"

#include "base/hex.h"
#include "base/status.h"

void copy_reader_feed(struct copy_reader *reader, struct bytes data)
{
    if (data.n == 0) reader->input_ended = true;
    if (reader->marker_seen) return;
    if (reader->row_start > 0) buf_consume(&reader->input, reader->row_start);
    reader->scanned -= reader->row_start;
    reader->row_start = 0;
    buf_put_bytes(&reader->input, data);
}

void copy_reader_deinit(struct copy_reader *reader)
{
    buf_deinit(&reader->input);
    buf_deinit(&reader->unescaped);
    buf_deinit(&reader->fields);
}

static enum copy_step malformed(struct sql_error *err, const char *message)
{
    sql_error_set(err, "22P04", "%s", message);
    return COPY_FAILED;
}

static enum copy_step too_long(struct sql_error *err)
{
    sql_error_set(err, "54000", "a row of COPY is longer than %d bytes", COPY_ROW_BYTES_MAX);
    return COPY_FAILED;
}

static bool add_field(struct copy_reader *reader, struct copy_field field)
{
    buf_put(&reader->fields, &field, sizeof field);
    return reader->fields.n <= COPY_FIELDS_MAX * sizeof field;
}

/* At the first CR or LF. Returns false if that depends on a byte that is yet to come. */
static bool choose_line_end(struct copy_reader *reader)
{
    const uint8_t *at = reader->input.p + reader->scanned;
    bool is_last = reader->scanned + 1 == reader->input.n;
    if (*at == '\r' && is_last && !reader->input_ended) return false;
    reader->line_end = *at == '\r' && (is_last || at[1] != '\n') ? COPY_ENDS_IN_CR : COPY_ENDS_IN_LF;
    return true;
}

/* Moves `scanned` to the newline that ends the row. Returns false if the input holds none yet. */
static bool find_line_end(struct copy_reader *reader)
{
    const struct copy_format *format = &reader->format;
    bool csv = format->encoding == COPY_CSV;
    for (; reader->scanned < reader->input.n; reader->scanned++) {
        uint8_t c = reader->input.p[reader->scanned];
        if ((c == '\n' || c == '\r') && !reader->in_quotes) {
            if (reader->line_end == COPY_END_UNKNOWN && !choose_line_end(reader)) return false;
            if (c == (reader->line_end == COPY_ENDS_IN_CR ? '\r' : '\n')) return true;
        }
        if (csv ? reader->in_quotes && c == format->escape && c != format->quote : c == '\\') {
            if (reader->scanned + 1 == reader->input.n) return false;
            uint8_t next = reader->input.p[reader->scanned + 1];
            if (!csv || next == format->quote || next == format->escape) reader->scanned++;
        } else if (csv && c == format->quote) {
            reader->in_quotes = !reader->in_quotes;
        }
    }
    return false;
}

/* The byte that a backslash sequence stands for; *at is just after the backslash, and moves past the sequence. */
static uint8_t unescape(struct bytes line, size_t *at)
{
    static const char letters[] = "bfnrtv", controls[] = "\b\f\n\r\t\v";
    uint8_t c = line.p[(*at)++];
    if (c >= '0' && c <= '7') {
        unsigned value = c - (unsigned)'0';
        for (int i = 0; i < 2 && *at < line.n && line.p[*at] >= '0' && line.p[*at] <= '7'; i++)
            value = value * 8 + (line.p[(*at)++] - (unsigned)'0');
        return (uint8_t)value;
    }
    if (c == 'x' && *at < line.n && hex_digit_value(line.p[*at]) >= 0) {
        int value = hex_digit_value(line.p[(*at)++]);
        if (*at < line.n && hex_digit_value(line.p[*at]) >= 0) value = value * 16 + hex_digit_value(line.p[(*at)++]);
        return (uint8_t)value;
    }
    const char *letter = c != 0 ? strchr(letters, c) : NULL;
    return letter != NULL ? (uint8_t)controls[letter - letters] : c;
}

static bool is_default(const struct copy_format *format, struct bytes written)
{
    return format->default_text.p != NULL && bytes_equal(written, format->default_text);
}

static enum copy_step split_text(struct copy_reader *reader, struct bytes line, struct sql_error *err)
{
    uint8_t *out = reader->unescaped.p;
    for (size_t at = 0; at <= line.n; at++) {
        size_t start = at;
        uint8_t *begin = out;
        while (at < line.n && line.p[at] != reader->format.delimiter) {
            uint8_t c = line.p[at++];
            if (c == '\r') return malformed(err, "literal carriage return found in data");
            if (c == '\n') return malformed(err, "literal newline found in data");
            if (c != '\\') *out++ = c;
            else if (at < line.n && line.p[at] == '.') return malformed(err, "end-of-copy marker corrupt");
            else if (at < line.n) *out++ = unescape(line, &at);
        }
        struct bytes written = bytes_of(line.p + start, at - start);
        if (!add_field(reader, (struct copy_field){bytes_of(begin, (size_t)(out - begin)),
                                                   bytes_equal(written, reader->format.null_text),
                                                   .is_default = is_default(&reader->format, written)}))
            return malformed(err, "extra data after last expected column");
    }
    return COPY_ROW;
}

static enum copy_step split_csv(struct copy_reader *reader, struct bytes line, struct sql_error *err)
{
    const struct copy_format *format = &reader->format;
    uint8_t *out = reader->unescaped.p;
    for (size_t at = 0; at <= line.n; at++) {
        struct copy_field field = {.text.p = out};
        bool in_quotes = false;
        while (at < line.n && (in_quotes || line.p[at] != format->delimiter)) {
            uint8_t c = line.p[at++];
            if (in_quotes && c == format->escape && at < line.n &&
                (line.p[at] == format->quote || line.p[at] == format->escape)) {
                *out++ = line.p[at++];
            } else if (c == format->quote) {
                in_quotes = !in_quotes;
                field.quoted = true;
            } else if (c == '\r' && !in_quotes) {
                return malformed(err, "unquoted carriage return found in data");
            } else if (c == '\n' && !in_quotes) {
                return malformed(err, "unquoted newline found in data");
            } else {
                *out++ = c;
            }
        }
        if (in_quotes) return malformed(err, "unterminated CSV quoted field");
        field.text.n = (size_t)(out - field.text.p);
        field.null = !field.quoted && bytes_equal(field.text, format->null_text);
        field.is_default = !field.quoted && is_default(format, field.text);
        if (!add_field(reader, field)) return malformed(err, "extra data after last expected column");
    }
    return COPY_ROW;
}

static enum copy_step next_line(struct copy_reader *reader, struct sql_error *err)
{
    bool whole = find_line_end(reader);
    size_t end = whole ? reader->scanned : reader->input.n;
    if (end - reader->row_start > COPY_ROW_BYTES_MAX) return too_long(err);
    if (!whole && !reader->input_ended) return COPY_NEED_INPUT;
    if (!whole && end == reader->row_start) return COPY_END;
    struct bytes line = bytes_of(reader->input.p + reader->row_start, end - reader->row_start);
    reader->row_start = reader->scanned = end + whole;
    if (reader->line_end != COPY_ENDS_IN_CR && line.n > 0 && line.p[line.n - 1] == '\r') line.n--;
    if (bytes_equal(line, BYTES_LIT("\\."))) {
        reader->marker_seen = true;
        return reader->input_ended ? COPY_END : COPY_NEED_INPUT;
    }
    buf_reserve(&reader->unescaped, line.n + 1);
    return reader->format.encoding == COPY_CSV ? split_csv(reader, line, err) : split_text(reader, line, err);
}

static enum copy_step next_binary(struct copy_reader *reader, struct sql_error *err)
{
    size_t available = reader->input.n - reader->row_start;
    if (available == 0 && reader->input_ended && reader->header_read) return COPY_END;
    /* Here `scanned` is how much input the row is known to need, so that a long one is not parsed for each piece. */
    if (!reader->input_ended && (available == 0 || reader->input.n < reader->scanned)) return COPY_NEED_INPUT;
    if (available == 0) return malformed(err, "COPY file signature not recognized");
    struct reader in = reader_of(bytes_of(reader->input.p + reader->row_start, available));
    size_t needed = 0;
    if (!reader->header_read) {
        struct bytes signature = reader_bytes(&in, 11);
        if (!in.failed && memcmp(signature.p, COPY_BINARY_HEADER.p, signature.n) != 0)
            return malformed(err, "COPY file signature not recognized");
        if (reader_be32(&in) >> 16 != 0) return malformed(err, "unrecognized critical flags in COPY file header");
        needed = reader_be32(&in);
        reader_bytes(&in, needed);
    }
    size_t count = reader_be16(&in);
    if (count == UINT16_MAX) {
        reader->marker_seen = true;
        return reader->input_ended ? COPY_END : COPY_NEED_INPUT;
    }
    for (size_t i = 0; i < count && !in.failed; i++) {
        uint32_t length = reader_be32(&in);
        struct copy_field field = {.null = length == UINT32_MAX};
        if (!field.null) field.text = reader_bytes(&in, length);
        needed += field.null ? 0 : length;
        if (!add_field(reader, field)) return malformed(err, "extra data after last expected column");
    }
    if (needed > COPY_ROW_BYTES_MAX) return too_long(err);
    reader->scanned = reader->row_start + needed;
    if (in.failed) return reader->input_ended ? malformed(err, "unexpected EOF in COPY data") : COPY_NEED_INPUT;
    reader->header_read = true;
    reader->row_start = reader->scanned = (size_t)(in.p - reader->input.p);
    return COPY_ROW;
}

enum copy_step copy_reader_next(struct copy_reader *reader, const struct copy_field **out_fields, size_t *out_count,
                                struct sql_error *err)
{
    if (reader->marker_seen) return reader->input_ended ? COPY_END : COPY_NEED_INPUT;
    buf_clear(&reader->fields);
    enum copy_step step = reader->format.encoding == COPY_BINARY ? next_binary(reader, err) : next_line(reader, err);
    *out_fields = (const struct copy_field *)(void *)reader->fields.p;
    *out_count = reader->fields.n / sizeof(struct copy_field);
    return step;
}

static void put_csv_field(const struct copy_format *format, struct bytes text, bool quote, struct buf *out)
{
    quote = quote || bytes_equal(text, format->null_text) || bytes_equal(text, BYTES_LIT("\\."));
    for (size_t i = 0; i < text.n && !quote; i++)
        quote = text.p[i] == format->delimiter || text.p[i] == format->quote || text.p[i] == '\n' || text.p[i] == '\r';
    if (!quote) {
        buf_put_bytes(out, text);
        return;
    }
    buf_put_u8(out, format->quote);
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == format->quote || text.p[i] == format->escape) buf_put_u8(out, format->escape);
        buf_put_u8(out, text.p[i]);
    }
    buf_put_u8(out, format->quote);
}

static bool is_control(uint8_t c) { return (uint8_t)(c - '\b') <= '\r' - '\b'; }

/* How many bytes come before the first that the text format escapes. Long values are tested sixteen bytes at a time. */
static size_t count_plain_bytes(struct bytes text, uint8_t delimiter)
{
    uint8_t __attribute__((vector_size(16))) some;
    size_t count = 0;
    for (uint64_t found[2]; text.n - count >= sizeof some; count += sizeof some) {
        memcpy(&some, text.p + count, sizeof some);
        __auto_type escaped = (some - '\b' <= '\r' - '\b') | (some == '\\') | (some == delimiter);
        memcpy(found, &escaped, sizeof found);
        if ((found[0] | found[1]) != 0) break;
    }
    while (count < text.n && !is_control(text.p[count]) && text.p[count] != '\\' && text.p[count] != delimiter) count++;
    return count;
}

void copy_put_field(const struct copy_format *format, struct bytes text, bool force_quote, struct buf *out)
{
    if (format->encoding == COPY_CSV) {
        put_csv_field(format, text, force_quote, out);
        return;
    }
    for (size_t plain; (plain = count_plain_bytes(text, format->delimiter)) != text.n;) {
        uint8_t c = text.p[plain];
        buf_put(out, text.p, plain);
        buf_put_u8(out, '\\');
        buf_put_u8(out, is_control(c) ? (uint8_t) "btnvfr"[c - '\b'] : c);
        text = bytes_of(text.p + plain + 1, text.n - plain - 1);
    }
    buf_put_bytes(out, text);
}
