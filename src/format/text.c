/* text.c - the window, and line ends.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/text.h"

#include "base/utf8.h"

#define DOS_END_OF_FILE 0x1a

void text_set_encoding(struct text *t, const char *encoding)
{
    decoder_deinit(&t->decoder);
    (void)decoder_init(&t->decoder, encoding, &t->fault);
}

void text_init(struct text *t, struct byte_source source, const char *encoding)
{
    *t = (struct text){.source = source, .line = 1};
    buf_reserve(&t->window, TEXT_BLOCK_BYTES);
    text_set_encoding(t, encoding != NULL ? encoding : ENCODING_UTF8);
}

void text_deinit(struct text *t)
{
    decoder_deinit(&t->decoder);
    buf_deinit(&t->raw);
    buf_deinit(&t->window);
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

const char *text_excerpt(struct bytes text, char out[48])
{
    size_t size = MIN(text.n, 40u);
    while (size != 0 && size < text.n && (text.p[size] & 0xc0) == 0x80) size--;
    for (size_t i = 0, length; i < size; i += length) {
        const uint8_t *p = text.p + i;
        length = utf8_character_bytes(bytes_of(p, size - i));
        bool is_shown = length != 0 && p[0] >= ' ' && p[0] != 0x7f && (p[0] != 0xc2 || p[1] >= 0xa0);
        if (!is_shown) length = 1;
        memcpy(out + i, is_shown ? p : (const uint8_t *)"?", length);
    }
    memcpy(out + size, size < text.n ? "..." : "\0\0\0", 4);
    return out;
}

/* ---- decoding ---- */

static bool has_encoding(const struct text *t, const char *encoding)
{
    return strcmp(t->decoder.encoding, encoding) == 0;
}

static void read_byte_order_mark(struct text *t)
{
    struct bytes rest = buf_view(&t->raw);
    if (has_encoding(t, ENCODING_BYTES) || rest.n == 0) return;
    const char *marked = encoding_take_mark(&rest);
    buf_consume(&t->raw, t->raw.n - rest.n);
    if (marked != NULL) text_set_encoding(t, marked);
    else if (decoder_needs_mark(&t->decoder))
        error_set(&t->fault, ST_INVALID,
                  "the text has no byte-order mark, so its encoding must name the order, as utf-16le does");
}

/* Moves raw bytes to the window. The start of a character of UTF-8 stays until the next block completes it. */
static void decode(struct text *t)
{
    enum { CHARACTER_BYTES_MAX = 4 };
    struct bytes raw = buf_view(&t->raw);
    if (t->fault.status != ST_OK) return;
    size_t size = has_encoding(t, ENCODING_UTF8) && !t->keep_invalid ? utf8_valid_bytes(raw) : raw.n;
    (void)decoder_put(&t->decoder, bytes_of(raw.p, size), t->source_ended, &t->window, &t->fault);
    if (size < raw.n && (t->source_ended || raw.n - size >= CHARACTER_BYTES_MAX))
        error_set(&t->fault, ST_INVALID,
                  "byte 0x%02x is not valid UTF-8: name the file's encoding, such as --encoding windows-1251, "
                  "or give --encoding bytes to store the text as it is",
                  raw.p[size]);
    buf_consume(&t->raw, size);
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
    decode(t);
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
