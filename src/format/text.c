/* text.c - encodings and line ends.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/text.h"

#include <strings.h>
#include <unicode/ucnv.h>
#include <unicode/ustring.h>

#define GUESS_BYTES     4096u /* looked at, from the first byte that is not ASCII, to tell UTF-8 from Windows-1252 */
#define DOS_END_OF_FILE 0x1a
enum { UTF8_BYTES_PER_UNIT = 3 };

/* ---- encodings ---- */

/* NULL if the name is unknown. ICU would look for a file of a name that it does not list. */
static UConverter *open_converter(const char *name)
{
    UErrorCode status = U_ZERO_ERROR;
    UConverter *converter = ucnv_countAliases(name, &status) != 0 ? ucnv_open(name, &status) : NULL;
    if (converter != NULL) ucnv_setToUCallBack(converter, UCNV_TO_U_CALLBACK_STOP, NULL, NULL, NULL, &status);
    return converter;
}

/* As in browsers, Latin-1 is Windows-1252, which has printable characters in place of the second set of control characters. */
const char *text_encoding_find(const char *name)
{
    if (strcasecmp(name, TEXT_BYTES) == 0) return TEXT_BYTES;
    if (strcasecmp(name, "latin1") == 0 || strcasecmp(name, "cp1252") == 0) return TEXT_WINDOWS_1252;
    UConverter *converter = open_converter(name);
    if (converter == NULL) return NULL;
    bool is_utf8 = ucnv_getType(converter) == UCNV_UTF8;
    ucnv_close(converter);
    return is_utf8 ? TEXT_UTF8 : name;
}

static bool has_encoding(const struct text *t, const char *encoding) { return strcmp(t->encoding, encoding) == 0; }

static void set_encoding(struct text *t, const char *encoding)
{
    ucnv_close(t->converter);
    t->converter = NULL;
    t->encoding = encoding;
    if (has_encoding(t, TEXT_UTF8) || has_encoding(t, TEXT_BYTES) || has_encoding(t, TEXT_GUESSED)) return;
    t->converter = open_converter(encoding);
    if (t->converter == NULL) error_set(&t->fault, ST_UNSUPPORTED, "the encoding '%.60s' is not known", encoding);
}

void text_init(struct text *t, struct byte_source source, const char *encoding)
{
    *t = (struct text){.source = source, .line = 1};
    buf_reserve(&t->window, TEXT_BLOCK_BYTES);
    set_encoding(t, encoding != NULL ? encoding : TEXT_UTF8);
}

void text_deinit(struct text *t)
{
    ucnv_close(t->converter);
    t->converter = NULL;
    buf_deinit(&t->units);
    buf_deinit(&t->raw);
    buf_deinit(&t->window);
}

/* EBCDIC also has one byte for each character. */
bool text_is_splittable(const struct text *t)
{
    static const char ascii[] = "\n\r\t\"',;|\\";
    char decoded[sizeof ascii];
    UErrorCode status = U_ZERO_ERROR;
    if (t->converter == NULL) return true;
    if (ucnv_getMaxCharSize(t->converter) != 1) return false;
    ucnv_convert("UTF-8", t->encoding, decoded, sizeof decoded, ascii, sizeof ascii - 1, &status);
    return U_SUCCESS(status) && memcmp(decoded, ascii, sizeof ascii) == 0;
}

/* ---- pieces of text ---- */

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

static size_t ascii_length(const uint8_t *p, size_t size)
{
    size_t at = 0;
    while (at + 8 <= size && (get_u64(p + at) & 0x8080808080808080u) == 0) at += 8;
    while (at < size && p[at] < 0x80) at++;
    return at;
}

/* The length of the multi-byte sequence at p; 0 if it is invalid or incomplete. */
static size_t utf8_length(const uint8_t *p, size_t size)
{
    int32_t length = 0, limit = (int32_t)MIN(size, (size_t)U8_MAX_LENGTH);
    UChar32 character;
    U8_NEXT(p, length, limit, character);
    return character >= 0x80 ? (size_t)length : 0;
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

/* ---- decoding: each of these appends to the window, and returns how many raw bytes it used ---- */

static size_t check_utf8(struct text *t, struct bytes raw)
{
    size_t at = 0;
    while ((at += ascii_length(raw.p + at, raw.n - at)) < raw.n) {
        size_t length = utf8_length(raw.p + at, raw.n - at);
        if (length == 0) break;
        at += length;
    }
    if (at < raw.n && (t->source_ended || raw.n - at >= 4))
        error_set(&t->fault, ST_INVALID,
                  "byte 0x%02x is not valid UTF-8: name the file's encoding, such as --encoding windows-1251, "
                  "or give --encoding bytes to store the text as it is",
                  raw.p[at]);
    buf_put(&t->window, raw.p, at);
    return at;
}

/* The converter keeps the start of a character that the next block completes. */
static size_t convert(struct text *t, struct bytes raw)
{
    const char *from = (const char *)raw.p, *end = from + raw.n;
    UErrorCode status = U_BUFFER_OVERFLOW_ERROR, written = U_ZERO_ERROR;
    buf_clear(&t->units);
    while (status == U_BUFFER_OVERFLOW_ERROR) {
        size_t room = raw.n + 2;
        buf_reserve(&t->units, room * sizeof(UChar));
        UChar *first = (UChar *)(void *)(t->units.p + t->units.n), *to = first;
        status = U_ZERO_ERROR;
        ucnv_toUnicode(t->converter, &to, first + room, &from, end, NULL, (UBool)t->source_ended, &status);
        t->units.n += (size_t)(to - first) * sizeof(UChar);
    }
    int32_t count = (int32_t)(t->units.n / sizeof(UChar)), size = 0;
    buf_reserve(&t->window, (size_t)count * UTF8_BYTES_PER_UNIT);
    u_strToUTF8((char *)t->window.p + t->window.n, count * UTF8_BYTES_PER_UNIT, &size,
                (const UChar *)(void *)t->units.p, count, &written);
    if (U_SUCCESS(written)) t->window.n += (size_t)size;
    if (U_FAILURE(status) || U_FAILURE(written))
        error_set(&t->fault, ST_INVALID, "the text is not valid %.60s", t->encoding);
    return raw.n;
}

/* Windows-1252 almost never forms a valid multi-byte sequence, so one such sequence means UTF-8. */
static const char *guess_encoding(struct bytes raw)
{
    for (size_t at = 0; at < raw.n; at++)
        if (utf8_length(raw.p + at, raw.n - at) != 0) return TEXT_UTF8;
    return TEXT_WINDOWS_1252;
}

static size_t decode(struct text *t, struct bytes raw)
{
    size_t ascii = 0;
    if (has_encoding(t, TEXT_GUESSED)) {
        ascii = ascii_length(raw.p, raw.n);
        buf_put(&t->window, raw.p, ascii);
        raw = bytes_of(raw.p + ascii, raw.n - ascii);
        if (raw.n == 0 || (raw.n < GUESS_BYTES && !t->source_ended)) return ascii;
        set_encoding(t, guess_encoding(bytes_of(raw.p, MIN(raw.n, GUESS_BYTES))));
    }
    if (t->fault.status != ST_OK) return ascii;
    if (t->converter != NULL) return ascii + convert(t, raw);
    if (has_encoding(t, TEXT_UTF8) && !t->keep_invalid) return ascii + check_utf8(t, raw);
    buf_put_bytes(&t->window, raw);
    return ascii + raw.n;
}

/* Without a byte-order mark, UTF-16 shows by the zero half of its ASCII characters. */
static const char *guess_utf16(struct bytes start)
{
    size_t zeros[2] = {0}, size = MIN(start.n, 64u);
    for (size_t i = 0; i < size; i++) zeros[i % 2] += start.p[i] == 0;
    if (zeros[1] * 4 > size && zeros[0] * 4 < zeros[1]) return "UTF-16LE";
    if (zeros[0] * 4 > size && zeros[1] * 4 < zeros[0]) return "UTF-16BE";
    return TEXT_GUESSED;
}

/* ICU knows further marks, such as that of UTF-7, with which ordinary text may begin too. */
static void read_byte_order_mark(struct text *t)
{
    UErrorCode status = U_ZERO_ERROR;
    int32_t size = 0;
    if (has_encoding(t, TEXT_BYTES) || t->raw.n == 0) return;
    const char *marked = ucnv_detectUnicodeSignature((const char *)t->raw.p, (int32_t)t->raw.n, &size, &status);
    UConverterType named = t->converter != NULL ? ucnv_getType(t->converter) : UCNV_UTF8;
    if (marked != NULL &&
        (strcmp(marked, "UTF-8") == 0 || strncmp(marked, "UTF-16", 6) == 0 || strncmp(marked, "UTF-32", 6) == 0)) {
        set_encoding(t, text_encoding_find(marked));
        buf_consume(&t->raw, (size_t)size);
    } else if (named == UCNV_UTF16 || named == UCNV_UTF32) {
        error_set(&t->fault, ST_INVALID,
                  "the text has no byte-order mark, so its encoding must name the order, as utf-16le does");
    } else if (has_encoding(t, TEXT_GUESSED)) {
        set_encoding(t, guess_utf16(buf_view(&t->raw)));
    }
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
