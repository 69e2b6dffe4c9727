/* encoding.c - byte-order marks, and ICU's converters.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/encoding.h"

#include <strings.h>
#include <unicode/ucnv.h>
#include <unicode/ustring.h>

#include "base/utf8.h"

enum { MARK_BYTES_MAX = 4, UTF8_BYTES_PER_UNIT = 3 };

/* ---- names and marks ---- */

/* NULL if the name is unknown. ICU would look for a file of a name that it does not list. */
static UConverter *open_converter(const char *name)
{
    UErrorCode status = U_ZERO_ERROR;
    UConverter *converter = ucnv_countAliases(name, &status) != 0 ? ucnv_open(name, &status) : NULL;
    if (converter != NULL) ucnv_setToUCallBack(converter, UCNV_TO_U_CALLBACK_STOP, NULL, NULL, NULL, &status);
    return converter;
}

/* As in browsers, Latin-1 is Windows-1252, which has printable characters in place of the second set of control characters. */
const char *encoding_find(const char *name)
{
    if (strcasecmp(name, ENCODING_BYTES) == 0) return ENCODING_BYTES;
    if (strcasecmp(name, "latin1") == 0 || strcasecmp(name, "cp1252") == 0) return ENCODING_WINDOWS_1252;
    UConverter *converter = open_converter(name);
    if (converter == NULL) return NULL;
    bool is_utf8 = ucnv_getType(converter) == UCNV_UTF8;
    ucnv_close(converter);
    return is_utf8 ? ENCODING_UTF8 : name;
}

/* ICU knows further marks, such as that of UTF-7, with which ordinary text may begin too. */
const char *encoding_take_mark(struct bytes *content)
{
    UErrorCode status = U_ZERO_ERROR;
    int32_t size = 0, seen = (int32_t)MIN(content->n, (size_t)MARK_BYTES_MAX);
    const char *marked = seen != 0 ? ucnv_detectUnicodeSignature((const char *)content->p, seen, &size, &status) : NULL;
    if (marked == NULL) return NULL;
    bool is_utf8 = strcmp(marked, "UTF-8") == 0;
    if (!is_utf8 && strncmp(marked, "UTF-16", 6) != 0 && strncmp(marked, "UTF-32", 6) != 0) return NULL;
    *content = bytes_of(content->p + size, content->n - (size_t)size);
    return is_utf8 ? ENCODING_UTF8 : marked;
}

/* ---- streams ---- */

enum status decoder_init(struct decoder *decoder, const char *encoding, struct error *err)
{
    *decoder = (struct decoder){encoding};
    if (strcmp(encoding, ENCODING_UTF8) == 0 || strcmp(encoding, ENCODING_BYTES) == 0) return ST_OK;
    decoder->converter = open_converter(encoding);
    if (decoder->converter == NULL)
        return error_set(err, ST_UNSUPPORTED, "the encoding '%.60s' is not known", encoding);
    return ST_OK;
}

void decoder_deinit(struct decoder *decoder)
{
    ucnv_close(decoder->converter);
    decoder->converter = NULL;
    if (decoder->units.p != NULL) explicit_bzero(decoder->units.p, decoder->units.n); /* the file may hold a key */
    buf_deinit(&decoder->units);
}

/* The converter keeps the start of a character that the next piece completes. ucnv_convertEx would do both steps, but after a
 * fault it holds back text that came before it, and so the error would name too early a line. */
enum status decoder_put(struct decoder *decoder, struct bytes raw, bool is_last, struct buf *out, struct error *err)
{
    if (decoder->converter == NULL) {
        if (raw.n != 0) buf_put_bytes(out, raw);
        return ST_OK;
    }
    struct buf *units = &decoder->units;
    const char *from = (const char *)raw.p, *end = from + raw.n;
    UErrorCode status = U_BUFFER_OVERFLOW_ERROR, written = U_ZERO_ERROR;
    buf_clear(units);
    while (status == U_BUFFER_OVERFLOW_ERROR) {
        size_t room = raw.n + 2;
        buf_reserve(units, room * sizeof(UChar));
        UChar *first = (UChar *)(void *)(units->p + units->n), *to = first;
        status = U_ZERO_ERROR;
        ucnv_toUnicode(decoder->converter, &to, first + room, &from, end, NULL, (UBool)is_last, &status);
        units->n += (size_t)(to - first) * sizeof(UChar);
    }
    int32_t count = (int32_t)(units->n / sizeof(UChar)), room = count * UTF8_BYTES_PER_UNIT + 1, size = 0;
    buf_reserve(out, (size_t)room);
    u_strToUTF8((char *)out->p + out->n, room, &size, (const UChar *)(void *)units->p, count, &written);
    if (U_SUCCESS(written)) out->n += (size_t)size;
    if (U_SUCCESS(status) && U_SUCCESS(written)) return ST_OK;
    return error_set(err, ST_INVALID, "the text is not valid %.60s", decoder->encoding);
}

bool decoder_needs_mark(const struct decoder *decoder)
{
    UConverterType type = decoder->converter != NULL ? ucnv_getType(decoder->converter) : UCNV_UTF8;
    return type == UCNV_UTF16 || type == UCNV_UTF32;
}

/* EBCDIC also has one byte for each character. */
bool decoder_is_splittable(const struct decoder *decoder)
{
    static const char ascii[] = "\n\r\t\"',;|\\";
    char decoded[sizeof ascii];
    UErrorCode status = U_ZERO_ERROR;
    if (decoder->converter == NULL) return true;
    if (ucnv_getMaxCharSize(decoder->converter) != 1) return false;
    ucnv_convert("UTF-8", decoder->encoding, decoded, sizeof decoded, ascii, sizeof ascii - 1, &status);
    return U_SUCCESS(status) && memcmp(decoded, ascii, sizeof ascii) == 0;
}

/* ---- whole files ---- */

static size_t line_after(struct bytes text)
{
    size_t line = 1;
    for (size_t i = 0; i < text.n; i++) line += text.p[i] == '\n';
    return line;
}

enum status encoding_decode_file(struct bytes content, struct buf *out, struct error *err)
{
    struct decoder decoder = {0};
    size_t start = out->n;
    const char *marked = encoding_take_mark(&content);
    buf_reserve(out, content.n + 1);
    enum status st = marked != NULL ? decoder_init(&decoder, marked, err) : ST_OK;
    if (st == ST_OK) st = decoder_put(&decoder, content, true, out, err);
    decoder_deinit(&decoder);
    out->p[out->n] = 0;
    return st == ST_OK ? st : error_prefix(err, st, "line %zu: ", line_after(bytes_of(out->p + start, out->n - start)));
}

enum status encoding_check_text(struct bytes text, struct error *err)
{
    size_t valid = utf8_valid_bytes_before_zero(text);
    if (valid == text.n) return ST_OK;
    return error_set(
        err, ST_INVALID,
        "line %zu: byte 0x%02x is not text in UTF-8: save the file as UTF-8, or as UTF-16 with a byte-order mark",
        line_after(bytes_of(text.p, valid)), text.p[valid]);
}
