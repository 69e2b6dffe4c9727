/* old_view_encoding.c - the rules of release 0.5.0, which must not change.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/files/old_view_encoding.h"

#include "base/utf8.h"

enum { UTF16_SAMPLE_BYTES = 64, SAMPLE_BYTES = 4096 };

/* Without a byte-order mark, UTF-16 shows by the zero half of its ASCII characters. */
static const char *utf16_of(struct bytes start)
{
    size_t zeros[2] = {0}, size = MIN(start.n, (size_t)UTF16_SAMPLE_BYTES);
    for (size_t i = 0; i < size; i++) zeros[i % 2] += start.p[i] == 0;
    if (zeros[1] * 4 > size && zeros[0] * 4 < zeros[1]) return "UTF-16LE";
    if (zeros[0] * 4 > size && zeros[1] * 4 < zeros[0]) return "UTF-16BE";
    return NULL;
}

/* Windows-1252 almost never forms a valid multi-byte sequence, so one such sequence means UTF-8. */
static const char *encoding_of(struct bytes sample)
{
    for (size_t at = 0; at < sample.n; at++)
        if (utf8_character_bytes(bytes_of(sample.p + at, sample.n - at)) > 1) return ENCODING_UTF8;
    return ENCODING_WINDOWS_1252;
}

static size_t ascii_bytes(struct bytes text)
{
    size_t at = 0;
    while (at + 8 <= text.n && (get_u64(text.p + at) & 0x8080808080808080u) == 0) at += 8;
    while (at < text.n && text.p[at] < 0x80) at++;
    return at;
}

static enum status read_ahead(struct old_view_encoding *old, size_t wanted, struct error *err)
{
    while (old->ahead.n < wanted && !old->has_ended) {
        size_t size = 0;
        buf_reserve(&old->ahead, wanted - old->ahead.n);
        enum status st = old->source.read(old->source.ctx, old->ahead.p + old->ahead.n, wanted - old->ahead.n, &size,
                                          err);
        if (st != ST_OK) return st;
        old->ahead.n += size;
        old->has_ended = size == 0;
    }
    return ST_OK;
}

/* The text has had only ASCII so far, which both candidates read alike. A byte-order mark overrules this afterwards. */
static void settle(struct old_view_encoding *old, size_t next_bytes)
{
    struct bytes ahead = buf_view(&old->ahead);
    const char *found = old->is_at_start ? utf16_of(ahead) : NULL;
    size_t ascii = ascii_bytes(bytes_of(ahead.p, next_bytes));
    if (found == NULL && ascii < next_bytes)
        found = encoding_of(bytes_of(ahead.p + ascii, MIN(ahead.n - ascii, (size_t)SAMPLE_BYTES)));
    old->is_at_start = false;
    old->is_settled = found != NULL;
    if (found != NULL) text_set_encoding(old->text, found);
}

static enum status read_bytes(void *ctx, uint8_t *out, size_t max, size_t *out_size, struct error *err)
{
    struct old_view_encoding *old = ctx;
    if (old->is_settled && old->ahead.n == 0 && !old->has_ended)
        return old->source.read(old->source.ctx, out, max, out_size, err);
    enum status st = old->is_settled ? ST_OK : read_ahead(old, max + SAMPLE_BYTES, err);
    if (st != ST_OK) return st;
    *out_size = MIN(max, old->ahead.n);
    if (*out_size == 0) return ST_OK;
    if (!old->is_settled) settle(old, *out_size);
    memcpy(out, old->ahead.p, *out_size);
    buf_consume(&old->ahead, *out_size);
    return ST_OK;
}

void old_view_encoding_init(struct old_view_encoding *old, struct text *text, bool is_at_start)
{
    *old = (struct old_view_encoding){text, text->source, .is_at_start = is_at_start};
    text->source = (struct byte_source){read_bytes, old};
}

void old_view_encoding_deinit(struct old_view_encoding *old) { buf_deinit(&old->ahead); }
