/* charset.c - PostgreSQL's encodings, and conversion between them and UTF-8.
 * SPDX-License-Identifier: Apache-2.0
 *
 * ICU gets one character at a time, and never ASCII. So an error can show that character's bytes, no character becomes a quote or a
 * backslash, and IBM's tables can't exchange control characters. Nothing allocates while a converter is open, because a computation on a
 * worker may be stopped at any allocation. */
#include "scalar/value/charset.h"

#include <stdio.h>
#include <unicode/ucnv.h>
#include <unicode/utf16.h>

#include "base/status.h"
#include "scalar/value/scalar.h"

enum { ASCII_END = 0x80, CONTROLS_END = 0xa0, PRIVATE_FIRST = 0xe000, PRIVATE_END = 0xf900 };
enum { CHARACTER_BYTES_MAX = 4, GROWTH_MAX = 3, EUC_SHIFT_2 = 0x8e, EUC_SHIFT_3 = 0x8f };

/* How the first bytes of a character give its length. */
enum form { ONE_BYTE, EUC, EUC_JAPAN, EUC_TAIWAN, SHIFT_JIS, TWO_BYTES, GB18030 };

static const struct charset {
    const char *name;
    int character_bytes_max;
    const char *table;   /* ICU's name; NULL: it has none */
    const char *aliases; /* in lower case and without punctuation, each between spaces */
    enum form form;
    bool has_private_use;
} charsets[CHARSET_COUNT] = {
    {"SQL_ASCII", 1},
    {"EUC_JP", 3, "EUC-JP", NULL, EUC_JAPAN},
    {"EUC_CN", 3, "ibm-1383", NULL, EUC},
    {"EUC_KR", 3, "windows-949", NULL, EUC}, /* a superset; ICU's own EUC-KR lacks the euro sign */
    {"EUC_TW", 4, "ibm-964", NULL, EUC_TAIWAN},
    {"EUC_JIS_2004", 3},
    {"UTF8", 4, NULL, " unicode "},
    {"MULE_INTERNAL", 4},
    {"LATIN1", 1, "iso-8859-1", " iso88591 "},
    {"LATIN2", 1, "iso-8859-2", " iso88592 "},
    {"LATIN3", 1, "iso-8859-3", " iso88593 "},
    {"LATIN4", 1, "iso-8859-4", " iso88594 "},
    {"LATIN5", 1, "iso-8859-9", " iso88599 "},
    {"LATIN6", 1, "iso-8859-10", " iso885910 "},
    {"LATIN7", 1, "iso-8859-13", " iso885913 "},
    {"LATIN8", 1, "iso-8859-14", " iso885914 "},
    {"LATIN9", 1, "iso-8859-15", " iso885915 "},
    {"LATIN10", 1, NULL, " iso885916 "},
    {"WIN1256", 1, "windows-1256", " windows1256 "},
    {"WIN1258", 1, "windows-1258", " windows1258 abc tcvn tcvn5712 vscii "},
    {"WIN866", 1, "ibm-866", " windows866 alt "},
    {"WIN874", 1, "windows-874", " windows874 "},
    {"KOI8R", 1, "koi8-r", " koi8 "},
    {"WIN1251", 1, "windows-1251", " windows1251 win "},
    {"WIN1252", 1, "windows-1252", " windows1252 "},
    {"ISO_8859_5", 1, "iso-8859-5"},
    {"ISO_8859_6", 1, "iso-8859-6"},
    {"ISO_8859_7", 1, "iso-8859-7"},
    {"ISO_8859_8", 1, "iso-8859-8"},
    {"WIN1250", 1, "windows-1250", " windows1250 "},
    {"WIN1253", 1, "windows-1253", " windows1253 "},
    {"WIN1254", 1, "windows-1254", " windows1254 "},
    {"WIN1255", 1, "windows-1255", " windows1255 "},
    {"WIN1257", 1, "windows-1257", " windows1257 "},
    {"KOI8U", 1, "koi8-u"},
    {"SJIS", 2, "windows-31j", " shiftjis mskanji win932 windows932 ", SHIFT_JIS},
    {"BIG5", 2, "windows-950", " win950 windows950 ", TWO_BYTES},
    {"GBK", 2, "windows-936", " win936 windows936 ", TWO_BYTES},
    {"UHC", 2, "windows-949", " win949 windows949 ", TWO_BYTES, true},
    {"GB18030", 4, "gb18030", NULL, GB18030, true},
    {"JOHAB", 3},
    {"SHIFT_JIS_2004", 2},
};

/* ---- names ---- */

enum { PLAIN_NAME_BYTES = SQL_NAME_MAX + 3 };

/* The name's letters and digits, in lower case and between spaces. */
static void plain_name(struct bytes name, char out[PLAIN_NAME_BYTES])
{
    size_t length = 0;
    out[length++] = ' ';
    for (size_t i = 0; i < name.n; i++)
        if (ascii_is_letter(name.p[i]) || ascii_is_digit(name.p[i])) out[length++] = (char)ascii_lower(name.p[i]);
    memcpy(out + length, " ", 2);
}

int charset_find(struct bytes name)
{
    char wanted[PLAIN_NAME_BYTES], known[PLAIN_NAME_BYTES];
    if (bytes_equal(name, BYTES_LIT("UTF8"))) return CHARSET_UTF8;
    if (name.n > SQL_NAME_MAX) return CHARSET_UNKNOWN;
    plain_name(name, wanted);
    for (int i = 0; i < CHARSET_COUNT; i++) {
        plain_name(bytes_str(charsets[i].name), known);
        if (strcmp(wanted, known) == 0 || (charsets[i].aliases != NULL && strstr(charsets[i].aliases, wanted) != NULL))
            return i;
    }
    return CHARSET_UNKNOWN;
}

static const struct charset *charset_at(int charset)
{
    ASSERT(charset >= 0 && charset < CHARSET_COUNT);
    return &charsets[charset];
}

const char *charset_name(int charset) { return charset_at(charset)->name; }
int charset_character_bytes_max(int charset) { return charset_at(charset)->character_bytes_max; }

static UConverter *open_table(const struct charset *set)
{
    UErrorCode status = U_ZERO_ERROR;
    UConverter *table = set->table != NULL ? ucnv_open(set->table, &status) : NULL;
    if (table == NULL) return NULL;
    ucnv_setToUCallBack(table, UCNV_TO_U_CALLBACK_STOP, NULL, NULL, NULL, &status);
    ucnv_setFromUCallBack(table, UCNV_FROM_U_CALLBACK_STOP, NULL, NULL, NULL, &status);
    return table;
}

bool charset_check_available(int charset, struct sql_error *err)
{
    if (!charset_converts(charset)) return true;
    UConverter *table = open_table(charset_at(charset));
    if (table == NULL)
        return sql_fail(err, "0A000", "conversion between %s and UTF8 is not supported", charset_name(charset));
    ucnv_close(table);
    return true;
}

/* ---- characters ---- */

static bool is_between(unsigned code, unsigned first, unsigned last) { return code >= first && code <= last; }

/* `text` begins with a byte beyond ASCII. The result may exceed its length. */
static size_t character_bytes(enum form form, struct bytes text)
{
    uint8_t first = text.p[0];
    switch (form) {
    case ONE_BYTE: return 1;
    case EUC_JAPAN: return first == EUC_SHIFT_3 ? 3 : 2;
    case EUC_TAIWAN: return first == EUC_SHIFT_2 ? 4 : 2;
    case SHIFT_JIS: return is_between(first, 0xa1, 0xdf) ? 1 : 2;
    case GB18030: return text.n > 1 && ascii_is_digit(text.p[1]) ? 4 : 2;
    default: return 2;
    }
}

static bool is_well_formed(enum form form, struct bytes character)
{
    const uint8_t *p = character.p;
    if (character.n == 1) return true;
    bool has_usual_tail = p[1] >= 0x40 && p[1] != 0x7f && p[1] != 0xff;
    if (form == TWO_BYTES) return p[1] != 0;
    if (form == SHIFT_JIS)
        return (is_between(p[0], 0x81, 0x9f) || is_between(p[0], 0xe0, 0xfc)) && has_usual_tail && p[1] <= 0xfc;
    if (form == GB18030)
        return is_between(p[0], 0x81, 0xfe) &&
               (character.n == 2 ? has_usual_tail : is_between(p[2], 0x81, 0xfe) && ascii_is_digit(p[3]));
    bool is_shifted = form != EUC && (p[0] == EUC_SHIFT_2 || character.n > 2);
    for (size_t i = is_shifted; i < character.n; i++)
        if (!is_between(p[i], 0xa1, 0xfe)) return false;
    return true;
}

/* ICU fills the gaps of a table with control characters, and with those for private use. */
static bool is_assigned(const struct charset *set, uint32_t code)
{
    if (code < CONTROLS_END) return code >= ASCII_END && (set->form == GB18030 || strncmp(set->table, "iso", 3) == 0);
    return set->has_private_use || code < PRIVATE_FIRST || code >= PRIVATE_END;
}

/* `to` is NULL if the bytes are no character of `from`. */
static bool fail_character(struct bytes character, const char *from, const char *to, struct sql_error *err)
{
    char shown[CHARACTER_BYTES_MAX * sizeof " 0x00"] = " ";
    for (size_t i = 0, used = 0; i < MIN(character.n, (size_t)CHARACTER_BYTES_MAX); i++)
        used += (size_t)snprintf(shown + used, sizeof shown - used, " 0x%02x", character.p[i]);
    if (to == NULL) return sql_fail(err, "22021", "invalid byte sequence for encoding \"%s\":%s", from, shown);
    return sql_fail(err, "22P05",
                    "character with byte sequence%s in encoding \"%s\" has no equivalent in encoding \"%s\"", shown,
                    from, to);
}

/* ---- to UTF-8 ---- */

static bool decode_character(const struct charset *set, UConverter *table, struct bytes character, struct buf *out,
                             struct sql_error *err)
{
    if (!is_well_formed(set->form, character)) return fail_character(character, set->name, NULL, err);
    UErrorCode status = U_ZERO_ERROR;
    const char *from = (const char *)character.p, *end = from + character.n;
    uint32_t code = (uint32_t)ucnv_getNextUChar(table, &from, end, &status);
    if (U_FAILURE(status) || from != end || !is_assigned(set, code))
        return fail_character(character, set->name, "UTF8", err);
    utf8_encode(code, out);
    return true;
}

bool charset_decode_piece(int charset, struct bytes *rest, bool is_last, struct buf *out, struct sql_error *err)
{
    const struct charset *set = charset_at(charset);
    UConverter *table = NULL;
    size_t at = 0, end = MIN(rest->n, (size_t)CHARSET_PIECE_BYTES);
    bool ok = true;
    buf_reserve(out, (end + CHARACTER_BYTES_MAX) * GROWTH_MAX);
    while (ok && at < end) {
        struct bytes text = bytes_of(rest->p + at, rest->n - at);
        size_t size = text.p[0] < ASCII_END ? 1 : character_bytes(set->form, text);
        if (size > text.n && !is_last) break;
        if (size > text.n || text.p[0] == 0) {
            ok = fail_character(bytes_of(text.p, MIN(size, text.n)), set->name, NULL, err);
        } else if (text.p[0] < ASCII_END) {
            buf_put_u8(out, text.p[0]);
        } else {
            if (table == NULL) table = open_table(set);
            ok = table != NULL ? decode_character(set, table, bytes_of(text.p, size), out, err)
                               : sql_fail(err, "XX000", "the table of encoding %s can't be opened", set->name);
        }
        if (ok) at += size;
    }
    ucnv_close(table);
    if (at != 0) *rest = bytes_of(rest->p + at, rest->n - at);
    return ok;
}

bool charset_decode(int charset, struct bytes raw, struct buf *out, struct sql_error *err)
{
    while (raw.n != 0)
        if (!charset_decode_piece(charset, &raw, true, out, err)) return false;
    return true;
}

bool client_text_receive(struct sql_context *context, struct bytes *text)
{
    if (!charset_converts(context->client_charset) || text->n == 0) return sql_check_utf8(*text, context->error);
    struct buf decoded = {0};
    struct value value;
    if (!value_from_buf(context, charset_decode(context->client_charset, *text, &decoded, context->error), &decoded,
                        &value))
        return false;
    *text = value_view(value);
    return true;
}

/* ---- from UTF-8 ---- */

static bool encode_character(const struct charset *set, UConverter *table, uint32_t code, struct buf *out)
{
    UChar units[] = {(UChar)(U_IS_BMP(code) ? code : U16_LEAD(code)), U16_TRAIL(code)};
    uint8_t bytes[2 * CHARACTER_BYTES_MAX];
    UErrorCode status = U_ZERO_ERROR;
    if (table == NULL || !is_assigned(set, code)) return false;
    int32_t size = ucnv_fromUChars(table, (char *)bytes, sizeof bytes, units, U16_LENGTH(code), &status);
    if (U_FAILURE(status) || size == 0 || bytes[0] < ASCII_END) return false; /* ICU drops invisible characters */
    struct bytes character = bytes_of(bytes, (size_t)size);
    if (character_bytes(set->form, character) != character.n || !is_well_formed(set->form, character)) return false;
    buf_put_bytes(out, character);
    return true;
}

static bool encode_piece(const struct charset *set, struct bytes *rest, struct buf *out, struct sql_error *err)
{
    size_t at = 0, end = MIN(rest->n, (size_t)CHARSET_PIECE_BYTES);
    bool ok = true;
    buf_reserve(out, (end + CHARACTER_BYTES_MAX) * GROWTH_MAX);
    UConverter *table = open_table(set);
    for (size_t size; ok && at < end; at += size) {
        const uint8_t *p = rest->p + at;
        size_t width = *p < ASCII_END ? 1 : utf8_width(*p);
        size = MIN(width, rest->n - at);
        if (*p < ASCII_END) buf_put_u8(out, *p);
        else if (size > 1 && size == width && encode_character(set, table, utf8_decode(p), out)) continue;
        else if (err == NULL) buf_put_u8(out, '?');
        else ok = fail_character(bytes_of(p, size), "UTF8", set->name, err);
    }
    ucnv_close(table);
    *rest = bytes_of(rest->p + at, rest->n - at);
    return ok;
}

bool charset_encode_from(int charset, struct buf *out, size_t start, struct sql_error *err)
{
    if (!charset_converts(charset)) return true;
    while (start < out->n && out->p[start] < ASCII_END) start++;
    if (start == out->n) return true;
    struct buf original = {0};
    buf_put(&original, out->p + start, out->n - start);
    out->n = start;
    bool ok = true;
    for (struct bytes rest = buf_view(&original); ok && rest.n != 0;)
        ok = encode_piece(charset_at(charset), &rest, out, err);
    buf_deinit(&original);
    return ok;
}
