/* unaccent.c - the extension unaccent, the type regdictionary by which calls name it, and ts_lexize.
 * SPDX-License-Identifier: Apache-2.0
 *
 * PostgreSQL's rules are made from Unicode's decompositions and from CLDR's transliteration Latin-ASCII. ICU has both. */
#include <stdatomic.h>
#include <unicode/uchar.h>
#include <unicode/unorm2.h>
#include <unicode/utrans.h>

#include "scalar/func/text/collator.h"
#include "scalar/search/words.h"
#include "scalar/value/type_io.h"

/* It is opened once, which takes some 50 ms, and is then shared by all threads. */
enum { UNITS_MAX = 32 };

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

bool unaccent_prepare(struct sql_context *context) { return open_transliterator(context); }

struct bytes word_unaccent(struct arena *arena, struct bytes word)
{
    if (text_is_ascii(word)) return word;
    struct buf plain = {0};
    for (size_t at = 0; at < word.n; at += utf8_width(word.p[at])) {
        if (word.p[at] < 0x80) buf_put_u8(&plain, word.p[at]);
        else put_unaccented(utf8_decode(word.p + at), &plain);
    }
    word = bytes_str(plain.n != 0 ? arena_string(arena, buf_view(&plain)) : "");
    buf_deinit(&plain);
    return word;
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

/* Each configuration has one dictionary: `simple`, or its language's stemmer, which shares its oid. NULL past the end. */
static const char *dictionary_at(struct arena *arena, size_t number, uint32_t *out_oid)
{
    const struct configuration *configuration = configuration_at(number, out_oid);
    if (configuration == NULL) return NULL;
    if (*out_oid != OID_SIMPLE_CONFIGURATION) return arena_printf(arena, "%s_stem", configuration->name);
    *out_oid = OID_SIMPLE_DICTIONARY;
    return configuration->name;
}

/* NULL if the dictionary does not know the word, and no lexeme for a stop word. */
static bool lexize(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct bytes word = value_view(args[1]), lexeme = word;
    if (args[0].i == OID_UNACCENT_DICTIONARY) {
        struct value plain;
        if (!unaccent(call, args, &plain)) return false;
        return bytes_equal(value_view(plain), word) ? give(out, value_null())
                                                    : array_make(context, TYPE_TEXT, &plain, 1, out);
    }
    if (configuration_of_dictionary((uint32_t)args[0].i) == NULL)
        return sql_fail(context->error, "42704", "text search dictionary %u does not exist", (unsigned)args[0].i);
    const struct configuration *configuration = configuration_of(
        context, args[0].i == OID_SIMPLE_DICTIONARY ? value_int(OID_SIMPLE_CONFIGURATION) : args[0]);
    if (configuration == NULL) return false;
    if (word.n > LEXEME_BYTES_MAX) return sql_fail(context->error, "54000", "word is too long");
    bool found = word.n != 0 &&
                 word_of_token(context->arena, configuration, (struct token){TOKEN_WORD, word}, &lexeme) == WORD_LEXEME;
    return array_make(context, TYPE_TEXT, (struct value[]){value_bytes(lexeme)}, found, out);
}

const struct function dictionary_functions[] = {
    SQL_FUNCTION("ts_lexize", lexize, TYPE_TEXT_ARRAY, (TYPE_REGDICTIONARY, TYPE_TEXT)),
    {0},
};

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    const char *name = arena_string(context->arena, text_trim(text)), *dot = strrchr(name, '.');
    if (ascii_is_digit(*name)) return integer_parse(context, TYPE_OID, text, out);
    if (bytes_equal_nocase(bytes_str(dot != NULL ? dot + 1 : name), "unaccent"))
        return give(out, value_int(OID_UNACCENT_DICTIONARY));
    const char *known;
    uint32_t oid;
    for (size_t i = 0; (known = dictionary_at(context->arena, i, &oid)) != NULL; i++)
        if (bytes_equal_nocase(bytes_str(dot != NULL ? dot + 1 : name), known)) return give(out, value_int(oid));
    return sql_fail(context->error, "0A000", "text search dictionary \"%.*s\" is not supported", SHOWN(text));
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    const char *name = value.i == OID_UNACCENT_DICTIONARY ? "unaccent" : NULL, *known;
    uint32_t oid;
    if (name != NULL && context->hooks != NULL && context->hooks->object_name != NULL)
        name = context->hooks->object_name(context, type, OID_UNACCENT_DICTIONARY);
    for (size_t i = 0; name == NULL && (known = dictionary_at(context->arena, i, &oid)) != NULL; i++)
        if (oid == value.i) name = known;
    if (name != NULL) buf_put_text(out, name);
    else integer_format(value.i, out);
    return true;
}

const struct type_io regdictionary_io = {parse, format, oid_receive, oid_send};
