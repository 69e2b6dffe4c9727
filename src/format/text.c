/* text.c - encodings and line ends.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/text.h"

#define GUESS_BYTES     4096u /* looked at, from the first byte that is not ASCII, to tell UTF-8 from Windows-1252 */
#define DOS_END_OF_FILE 0x1a

/* Bytes 0x80 to 0x9f. All others equal their code point, as do the five that are unassigned. */
static const uint16_t windows_1252[32] = {0x20ac, 0x0081, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021,
                                          0x02c6, 0x2030, 0x0160, 0x2039, 0x0152, 0x008d, 0x017d, 0x008f,
                                          0x0090, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
                                          0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x009d, 0x017e, 0x0178};

void text_init(struct text *t, struct byte_source source, enum text_encoding encoding)
{
    *t = (struct text){.source = source, .encoding = encoding, .line = 1};
    buf_reserve(&t->window, TEXT_BLOCK_BYTES);
}

void text_deinit(struct text *t)
{
    buf_deinit(&t->raw);
    buf_deinit(&t->window);
}

uint64_t text_count_lines(struct bytes text)
{
    uint64_t lines = 0;
    for (size_t i = 0; i < text.n; i++) lines += text.p[i] == '\n';
    return lines;
}

static bool is_space(uint8_t byte) { return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n'; }

struct bytes text_trim_blanks(struct bytes text)
{
    while (text.n != 0 && is_space(text.p[0])) text = bytes_of(text.p + 1, text.n - 1);
    while (text.n != 0 && is_space(text.p[text.n - 1])) text.n--;
    return text;
}

/* ---- encodings: each decoder appends to the window and returns how many raw bytes it used ---- */

static void put_code_point(struct buf *out, uint32_t code)
{
    static const uint8_t first_byte[] = {0x00, 0xc0, 0xe0, 0xf0};
    unsigned more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    buf_put_u8(out, (uint8_t)(first_byte[more] | code >> (6 * more)));
    while (more-- != 0) buf_put_u8(out, (uint8_t)(0x80 | (code >> (6 * more) & 0x3f)));
}

static size_t ascii_length(const uint8_t *p, size_t size)
{
    size_t at = 0;
    while (at + 8 <= size && (get_u64(p + at) & 0x8080808080808080u) == 0) at += 8;
    while (at < size && p[at] < 0x80) at++;
    return at;
}

/* The length of the multi-byte sequence at p; 0 if it is invalid or incomplete (RFC 3629, section 4). */
static size_t utf8_length(const uint8_t *p, size_t size)
{
    size_t length = p[0] >= 0xf0 ? 4 : p[0] >= 0xe0 ? 3 : 2;
    if (p[0] < 0xc2 || p[0] > 0xf4 || size < length) return 0;
    uint8_t low = p[0] == 0xe0 ? 0xa0 : p[0] == 0xf0 ? 0x90 : 0x80;
    uint8_t high = p[0] == 0xed ? 0x9f : p[0] == 0xf4 ? 0x8f : 0xbf;
    if (p[1] < low || p[1] > high) return 0;
    for (size_t i = 2; i < length; i++)
        if ((p[i] & 0xc0) != 0x80) return 0;
    return length;
}

const char *text_excerpt(struct bytes text, char out[48])
{
    size_t size = MIN(text.n, 40u);
    while (size != 0 && size < text.n && (text.p[size] & 0xc0) == 0x80) size--;
    for (size_t i = 0, length; i < size; i += length) {
        const uint8_t *p = text.p + i;
        length = p[0] < 0x80 ? 1 : utf8_length(p, size - i);
        bool is_shown = length != 0 && p[0] >= ' ' && p[0] != 0x7f && (p[0] != 0xc2 || p[1] >= 0xa0);
        if (!is_shown) length = 1;
        memcpy(out + i, is_shown ? p : (const uint8_t *)"?", length);
    }
    memcpy(out + size, size < text.n ? "..." : "\0\0\0", 4);
    return out;
}

static size_t decode_utf8(struct text *t, struct bytes raw)
{
    size_t at = 0;
    while ((at += ascii_length(raw.p + at, raw.n - at)) < raw.n) {
        size_t length = utf8_length(raw.p + at, raw.n - at);
        if (length == 0) break;
        at += length;
    }
    if (at < raw.n && (t->source_ended || raw.n - at >= 4))
        error_set(&t->fault, ST_INVALID,
                  "byte 0x%02x is not valid UTF-8: give --encoding windows-1252, or --encoding bytes to store the "
                  "text as it is",
                  raw.p[at]);
    buf_put(&t->window, raw.p, at);
    return at;
}

static size_t decode_windows_1252(struct text *t, struct bytes raw)
{
    for (size_t at = 0; at < raw.n; at++) {
        size_t ascii = ascii_length(raw.p + at, raw.n - at);
        buf_put(&t->window, raw.p + at, ascii);
        at += ascii;
        if (at < raw.n) put_code_point(&t->window, raw.p[at] < 0xa0 ? windows_1252[raw.p[at] - 0x80] : raw.p[at]);
    }
    return raw.n;
}

static uint32_t utf16_unit(const struct text *t, const uint8_t *p)
{
    return t->encoding == ENCODING_UTF16LE ? get_u16(p) : get_be16(p);
}

static size_t decode_utf16(struct text *t, struct bytes raw)
{
    size_t at = 0;
    for (; at + 2 <= raw.n; at += 2) {
        uint32_t code = utf16_unit(t, raw.p + at);
        if (code >= 0xd800 && code < 0xe000) {
            uint32_t second = at + 4 <= raw.n ? utf16_unit(t, raw.p + at + 2) : 0;
            if (code >= 0xdc00 || second < 0xdc00 || second >= 0xe000) break;
            code = 0x10000 + ((code - 0xd800) << 10) + (second - 0xdc00);
            at += 2;
        }
        put_code_point(&t->window, code);
    }
    if (at < raw.n && (t->source_ended || raw.n - at >= 4))
        error_set(&t->fault, ST_INVALID, "the text is not valid UTF-16");
    return at;
}

/* Windows-1252 almost never forms a valid multi-byte sequence, so one such sequence means UTF-8. */
static enum text_encoding guess_encoding(struct bytes raw)
{
    for (size_t at = 0; at < raw.n; at++)
        if (utf8_length(raw.p + at, raw.n - at) != 0) return ENCODING_UTF8;
    return ENCODING_WINDOWS_1252;
}

static size_t decode(struct text *t, struct bytes raw)
{
    size_t ascii = 0;
    if (t->encoding == ENCODING_DETECT) {
        ascii = ascii_length(raw.p, raw.n);
        buf_put(&t->window, raw.p, ascii);
        raw = bytes_of(raw.p + ascii, raw.n - ascii);
        if (raw.n == 0 || (raw.n < GUESS_BYTES && !t->source_ended)) return ascii;
        t->encoding = guess_encoding(bytes_of(raw.p, MIN(raw.n, GUESS_BYTES)));
    }
    if (t->encoding == ENCODING_UTF8 && t->keep_invalid) t->encoding = ENCODING_BYTES;
    switch (t->encoding) {
    case ENCODING_UTF8: return ascii + decode_utf8(t, raw);
    case ENCODING_WINDOWS_1252: return ascii + decode_windows_1252(t, raw);
    case ENCODING_BYTES: buf_put_bytes(&t->window, raw); return ascii + raw.n;
    default: return decode_utf16(t, raw);
    }
}

/* Without a byte-order mark, UTF-16 shows by the zero half of its ASCII characters. */
static enum text_encoding guess_utf16(struct bytes start)
{
    size_t zeros[2] = {0}, size = MIN(start.n, 64u);
    for (size_t i = 0; i < size; i++) zeros[i % 2] += start.p[i] == 0;
    if (zeros[1] * 4 > size && zeros[0] * 4 < zeros[1]) return ENCODING_UTF16LE;
    if (zeros[0] * 4 > size && zeros[1] * 4 < zeros[0]) return ENCODING_UTF16BE;
    return ENCODING_DETECT;
}

static void read_byte_order_mark(struct text *t)
{
    static const struct {
        const char *mark;
        enum text_encoding encoding;
    } marks[] = {{"\xef\xbb\xbf", ENCODING_UTF8}, {"\xff\xfe", ENCODING_UTF16LE}, {"\xfe\xff", ENCODING_UTF16BE}};
    struct bytes start = buf_view(&t->raw);
    if (t->encoding == ENCODING_BYTES) return;
    if (start.n >= 4 && (get_u32(start.p) == 0xfeff || get_be32(start.p) == 0xfeff)) {
        error_set(&t->fault, ST_UNSUPPORTED, "the text is UTF-32: convert it to UTF-8");
        buf_clear(&t->raw);
        return;
    }
    for (size_t i = 0; i < ARRAY_COUNT(marks); i++) {
        size_t size = strlen(marks[i].mark);
        if (start.n < size || memcmp(start.p, marks[i].mark, size) != 0) continue;
        if (t->encoding == ENCODING_DETECT || marks[i].encoding != ENCODING_UTF8) t->encoding = marks[i].encoding;
        buf_consume(&t->raw, size);
        return;
    }
    if (t->encoding == ENCODING_DETECT) t->encoding = guess_utf16(start);
}

/* ---- line ends ---- */

static enum line_ends first_line_end(const uint8_t *p, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (p[i] == '\n') return LINE_ENDS_LF;
        if (p[i] == '\r') return i + 1 < size && p[i + 1] == '\n' ? LINE_ENDS_CRLF : LINE_ENDS_CR;
    }
    return LINE_ENDS_UNKNOWN;
}

/* Rewrites the window from `from` on. A final carriage return is held back until its successor is known. */
static void convert_line_ends(struct text *t, size_t from, bool last)
{
    uint8_t *p = t->window.p;
    size_t size = t->window.n, kept = from;
    t->held_cr = !last && size > from && p[size - 1] == '\r';
    size -= t->held_cr;
    t->window.n = size;
    if (t->line_ends == LINE_ENDS_UNKNOWN) t->line_ends = first_line_end(p + from, size - from);
    if (t->line_ends != LINE_ENDS_CRLF && t->line_ends != LINE_ENDS_CR) return;
    for (size_t at = from; at < size; at++) {
        if (p[at] == '\r' && at + 1 < size && p[at + 1] == '\n') continue;
        p[kept++] = p[at] == '\r' && t->line_ends == LINE_ENDS_CR ? '\n' : p[at];
    }
    t->window.n = kept;
}

/* ---- the window ---- */

/* Always reads whole blocks, so that nothing after this depends on how the source cuts its bytes. */
static void read_block(struct text *t, struct error *err)
{
    buf_reserve(&t->raw, TEXT_BLOCK_BYTES);
    for (size_t left = TEXT_BLOCK_BYTES; left != 0 && !t->source_ended;) {
        size_t size = 0;
        if (t->source.read(t->source.ctx, t->raw.p + t->raw.n, left, &size, err) != ST_OK) size = 0;
        t->source_ended = size == 0;
        t->raw.n += size;
        left -= size;
    }
}

static void decode_block(struct text *t)
{
    struct error read_error = {0};
    size_t from = t->window.n;
    read_block(t, &read_error);
    if (!t->started) read_byte_order_mark(t);
    t->started = true;
    if (t->held_cr) buf_put_u8(&t->window, '\r');
    buf_consume(&t->raw, decode(t, buf_view(&t->raw)));
    if (read_error.status != ST_OK) t->fault = read_error;
    t->ended = t->source_ended && t->fault.status == ST_OK;
    if (t->ended && t->window.n > from && t->window.p[t->window.n - 1] == DOS_END_OF_FILE) t->window.n--;
    convert_line_ends(t, from, t->ended || t->fault.status != ST_OK);
}

static void fill(struct text *t, size_t wanted)
{
    buf_consume(&t->window, t->at);
    t->at = 0;
    while (t->window.n < wanted && !t->ended && t->fault.status == ST_OK) decode_block(t);
}

enum status text_more(struct text *t, struct error *err)
{
    size_t before = text_peek(t).n;
    ASSERT(!t->ended);
    if (before > RECORD_BYTES_MAX)
        return error_set(err, ST_TOO_LARGE, "line %llu: the record is longer than %u MiB; is a quote not closed?",
                         (unsigned long long)t->line, RECORD_BYTES_MAX >> 20);
    fill(t, MIN(2 * before, RECORD_BYTES_MAX) + 1);
    if (t->window.n > before || t->ended) return ST_OK;
    uint64_t line = t->line + text_count_lines(text_peek(t));
    return error_set(err, t->fault.status, "line %llu: %s", (unsigned long long)line, t->fault.text);
}

struct bytes text_sample(struct text *t, bool *out_whole)
{
    fill(t, TEXT_SAMPLE_BYTES);
    *out_whole = t->ended && t->window.n <= TEXT_SAMPLE_BYTES;
    return bytes_of(t->window.p, MIN(t->window.n, TEXT_SAMPLE_BYTES));
}
