/* unaccent.c - the extension unaccent, and the type regdictionary by which calls name it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * PostgreSQL's rules are made from Unicode's decompositions and from CLDR's transliteration Latin-ASCII. ICU has both. */
#include <stdatomic.h>
#include <unicode/uchar.h>
#include <unicode/unorm2.h>
#include <unicode/utrans.h>

#include "scalar/func/collator.h"
#include "scalar/search/words.h"
#include "scalar/value/type_io.h"

enum { OID_UNACCENT_DICTIONARY = 13099, UNITS_MAX = 32 };

/* It is opened once, which takes some 50 ms, and is then shared by all threads. */
static UTransliterator *_Atomic to_ascii;

static bool open_transliterator(struct sql_context *context)
{
    if (atomic_load(&to_ascii) != NULL) return true;
    if (context->too_heavy != NULL) return value_check_size(context, VALUE_BYTES_MAX); /* moves to a worker */
    UErrorCode status = U_ZERO_ERROR;
    UTransliterator *opened = utrans_openU(u"Latin-ASCII", -1, UTRANS_FORWARD, NULL, 0, NULL, &status), *none = NULL;
    if (U_FAILURE(status)) return sql_fail(context->error, "XX000", "ICU has no transliteration Latin-ASCII");
    if (!atomic_compare_exchange_strong(&to_ascii, &none, opened)) utrans_close(opened);
    return true;
}

static bool is_accent(uint32_t c) { return (c >= 0x300 && c <= 0x362) || (c >= 0x20dd && c <= 0x20e4 && c != 0x20e1); }

/* A Latin or Greek letter without its marks; otherwise the character itself. */
static uint32_t base_letter(uint32_t character)
{
    if (character == 0x401 || character == 0x451) return character == 0x401 ? 0x415 : 0x435; /* Ё and ё */
    UErrorCode status = U_ZERO_ERROR;
    UChar parts[UNITS_MAX];
    int32_t count = unorm2_getDecomposition(unorm2_getNFDInstance(&status), (UChar32)character, parts, UNITS_MAX,
                                            &status);
    bool plain = count > 1 && (ascii_is_letter(parts[0]) || (parts[0] >= 0x391 && parts[0] <= 0x3c9));
    return plain && U_SUCCESS(status) ? parts[0] : character;
}

static void put_unaccented(uint32_t character, struct buf *out)
{
    uint32_t base = base_letter(character);
    UChar units[UNITS_MAX];
    int32_t length = 0;
    U16_APPEND_UNSAFE(units, length, character);
    int32_t limit = length;
    UErrorCode status = U_ZERO_ERROR;
    if (base == character) utrans_transUChars(atomic_load(&to_ascii), units, &length, UNITS_MAX, 0, &limit, &status);
    bool ascii = U_SUCCESS(status) && length > 0 && !u_isspace((UChar32)character);
    for (int32_t i = 0; ascii && i < length; i++) ascii = units[i] < 0x80;
    for (int32_t i = 0; ascii && i < length; i++)
        if (units[i] != ' ') buf_put_u8(out, (uint8_t)units[i]);
    if (!ascii && !is_accent(character)) utf8_encode(base, out);
}

static bool unaccent(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[call->argument_count - 1]);
    if (call->argument_count > 1 && args[0].i != OID_UNACCENT_DICTIONARY)
        return sql_unsupported(call->context->error, "a dictionary other than unaccent");
    if (text_is_ascii(text)) return give(out, value_bytes(text));
    struct buf result = {0};
    bool ok = open_transliterator(call->context);
    for (size_t at = 0; ok && at < text.n; at += utf8_width(text.p[at])) {
        if (text.p[at] < 0x80) buf_put_u8(&result, text.p[at]);
        else put_unaccented(utf8_decode(text.p + at), &result);
        ok = sql_work(call->context, text.p[at] < 0x80 ? 4 : 2000);
    }
    return value_from_buf(call->context, ok, &result, out);
}

/* They are stable, as in PostgreSQL, where the rules are a file. */
const struct function unaccent_functions[] = {
    SQL_FUNCTION("unaccent", unaccent, TYPE_TEXT, (TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("unaccent", unaccent, TYPE_TEXT, (TYPE_REGDICTIONARY, TYPE_TEXT), .flags = FUNCTION_STABLE),
    {0},
};

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    const char *name = arena_string(context->arena, text_trim(text)), *dot = strrchr(name, '.');
    if (ascii_is_digit(*name)) return integer_parse(context, TYPE_OID, text, out);
    if (bytes_equal_nocase(bytes_str(dot != NULL ? dot + 1 : name), "unaccent"))
        return give(out, value_int(OID_UNACCENT_DICTIONARY));
    return sql_fail(context->error, "0A000", "text search dictionary \"%.*s\" is not supported", SHOWN(text));
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    if (value.i == OID_UNACCENT_DICTIONARY) buf_put_text(out, "unaccent");
    else integer_format(value.i, out);
    return true;
}

const struct type_io regdictionary_io = {parse, format, oid_receive, oid_send};
