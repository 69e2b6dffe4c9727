/* collator.c - case mapping and sort keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/text/collator.h"

#include <stdatomic.h>
#include <stdio.h>
#include <unicode/ucasemap.h>
#include <unicode/uchar.h>
#include <unicode/ucol.h>
#include <unicode/ustring.h>

#include "base/status.h"
#include "scalar/func/support.h"
#include "scalar/value/type_io.h"

enum { TO_LOWER, TO_UPPER, TO_CAPITALS };
enum { SHARED_COLLATORS_MAX = 64, LOCALE_BYTES_MAX = ULOC_FULLNAME_CAPACITY };

/* ---- case ---- */

bool unicode_is_letter(uint32_t code_point)
{
    if (code_point < 0x80) return ascii_is_letter((int)code_point);
    return u_isUAlphabetic((UChar32)code_point) || u_isdigit((UChar32)code_point);
}

bool text_is_ascii(struct bytes text)
{
    uint8_t all = 0;
    for (size_t i = 0; i < text.n; i++) all |= text.p[i];
    return all < 0x80;
}

/* A character of two bytes may become one of three, but none grows by more. */
static struct bytes map_characters(struct arena *arena, struct bytes text, int wanted)
{
    uint8_t *result = arena_alloc(arena, text.n + (text_is_ascii(text) ? 0 : text.n / 2));
    size_t size = 0;
    bool in_word = false;
    for (size_t at = 0; at < text.n; at += utf8_width(text.p[at])) {
        bool upper = wanted == TO_UPPER || (wanted == TO_CAPITALS && !in_word);
        if (text.p[at] < 0x80) {
            result[size++] = upper ? ascii_upper(text.p[at]) : ascii_lower(text.p[at]);
            in_word = ascii_is_letter(text.p[at]) || ascii_is_digit(text.p[at]);
            continue;
        }
        UChar32 character = (UChar32)utf8_decode(text.p + at);
        uint32_t mapped = (uint32_t)(upper ? u_toupper(character) : u_tolower(character));
        U8_APPEND_UNSAFE(result, size, mapped);
        in_word = wanted == TO_CAPITALS && unicode_is_letter(mapped);
    }
    return bytes_of(result, size);
}

struct bytes text_lower(struct arena *arena, struct bytes text) { return map_characters(arena, text, TO_LOWER); }

static bool change_case(struct call *call, const struct value *args, struct value *out)
{
    struct bytes mapped = map_characters(call->context->arena, value_view(args[0]),
                                         call->function->variant & ~BY_UNICODE);
    return (mapped.n <= args[0].n || value_check_size(call->context, mapped.n)) && give(out, value_bytes(mapped));
}

/* Returns the size that the result needs, or -1. */
static int32_t map_in_locale(const char *locale, int wanted, struct bytes text, char *result, int32_t capacity)
{
    UErrorCode status = U_ZERO_ERROR;
    UCaseMap *map = ucasemap_open(locale, 0, &status);
    if (U_FAILURE(status)) return -1;
    const char *from = (const char *)text.p;
    int32_t length = (int32_t)text.n;
    int32_t size = wanted == TO_LOWER   ? ucasemap_utf8ToLower(map, result, capacity, from, length, &status)
                   : wanted == TO_UPPER ? ucasemap_utf8ToUpper(map, result, capacity, from, length, &status)
                                        : ucasemap_utf8ToTitle(map, result, capacity, from, length, &status);
    ucasemap_close(map);
    return U_SUCCESS(status) || status == U_BUFFER_OVERFLOW_ERROR ? size : -1;
}

static bool change_case_in_locale(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    const char *locale = arena_string(context->arena, value_view(args[1]));
    for (int32_t capacity = (int32_t)args[0].n + 1;;) {
        char *result = arena_alloc(context->arena, (size_t)capacity);
        int32_t size = map_in_locale(locale, call->function->variant, value_view(args[0]), result, capacity);
        if (size < 0) return sql_fail(context->error, "XX000", "case conversion failed");
        if (size <= capacity) return give(out, value_bytes(bytes_of(result, (size_t)size)));
        if (!value_check_size(context, (size_t)size)) return false;
        capacity = size;
    }
}

/* ---- order ---- */

/* A slot is filled once, by the thread that claimed it, and is read by others only after `collator` is set. */
static struct {
    char locale[LOCALE_BYTES_MAX];
    UCollator *_Atomic collator;
} shared[SHARED_COLLATORS_MAX];
static atomic_size_t shared_claimed;

static UCollator *open_collator(const char *locale)
{
    UErrorCode status = U_ZERO_ERROR;
    UCollator *collator = strlen(locale) < LOCALE_BYTES_MAX ? ucol_open(locale, &status) : NULL;
    return U_SUCCESS(status) ? collator : NULL;
}

/* NULL once all slots are taken. */
static const UCollator *shared_collator(const char *locale)
{
    size_t claimed = atomic_load(&shared_claimed);
    for (size_t i = 0; i < claimed && i < SHARED_COLLATORS_MAX; i++) {
        const UCollator *collator = atomic_load(&shared[i].collator);
        if (collator != NULL && strcmp(shared[i].locale, locale) == 0) return collator;
    }
    size_t slot = claimed < SHARED_COLLATORS_MAX ? atomic_fetch_add(&shared_claimed, 1) : claimed;
    if (slot >= SHARED_COLLATORS_MAX) return NULL;
    UCollator *collator = open_collator(locale);
    snprintf(shared[slot].locale, sizeof shared[slot].locale, "%s", locale);
    atomic_store(&shared[slot].collator, collator);
    return collator;
}

/* Holds nothing of ICU's when it returns, since a worker may be stopped at any allocation of ours (expr/heavy.h). */
static size_t compute_key(const char *locale, const UChar *text, int32_t length, uint8_t *key, size_t capacity)
{
    const UCollator *collator = shared_collator(locale);
    UCollator *own = collator == NULL ? open_collator(locale) : NULL;
    ASSERT(collator != NULL || own != NULL); /* collator_exists has passed */
    int32_t size = ucol_getSortKey(own != NULL ? own : collator, text, length, key, (int32_t)capacity);
    if (own != NULL) ucol_close(own);
    return (size_t)size;
}

/* ICU puts a run of combining marks in order in quadratic time. So long runs are cut by a grapheme joiner, which has no weight, as in
 * the Stream-Safe Text Format (UAX #15). A mark has more bytes than UChars, so `capacity`, the text's bytes, is enough. */
static int32_t cut_runs_of_marks(UChar *text, int32_t length, int32_t capacity)
{
    enum { RUN_MAX = 128, GRAPHEME_JOINER = 0x34f };
    if (length <= RUN_MAX || length == capacity) return length;
    const UChar *from = memmove(text + capacity - length, text, (size_t)length * sizeof *text);
    int32_t size = 0;
    for (int32_t at = 0, run = 0; at < length;) {
        UChar32 character;
        U16_NEXT(from, at, length, character);
        run = character >= 0x300 && u_getIntPropertyValue(character, UCHAR_LEAD_CANONICAL_COMBINING_CLASS) != 0
                  ? run + 1
                  : 0;
        if (run > RUN_MAX) {
            text[size++] = GRAPHEME_JOINER;
            run = 1;
        }
        U16_APPEND_UNSAFE(text, size, character);
    }
    return size;
}

void collator_put_key(const char *locale, bool deterministic, struct bytes text, struct buf *out)
{
    UChar small[256];
    struct buf large = {0};
    UChar *wide = text.n < ARRAY_COUNT(small) ? small : (UChar *)buf_extend(&large, (text.n + 1) * sizeof *wide);
    UErrorCode status = U_ZERO_ERROR;
    int32_t length = 0;
    u_strFromUTF8WithSub(wide, (int32_t)text.n + 1, &length, text.n != 0 ? (const char *)text.p : "", (int32_t)text.n,
                         0xfffd, NULL, &status);
    length = cut_runs_of_marks(wide, length, (int32_t)text.n);
    buf_put_u8(out, SORT_KEY_MARK);
    size_t start = out->n, capacity = 2 * text.n + 16;
    size_t size = compute_key(locale, wide, length, buf_extend(out, capacity), capacity);
    out->n = start;
    uint8_t *key = buf_extend(out, size); /* its only zero byte is its last */
    if (size > capacity) compute_key(locale, wide, length, key, size);
    if (deterministic) buf_put_bytes(out, text);
    buf_deinit(&large);
}

bool collator_exists(const char *locale)
{
    UCollator *collator = open_collator(locale);
    if (collator != NULL) ucol_close(collator);
    return collator != NULL;
}

static UVersionInfo loaded_version;

__attribute__((constructor)) static void read_loaded_version(void) { u_getVersion(loaded_version); }

uint32_t collator_version(void) { return loaded_version[0]; }

const char *collator_locale_at(size_t number)
{
    return number < (size_t)uloc_countAvailable() ? uloc_getAvailable((int32_t)number) : NULL;
}

bool collator_key(struct sql_context *context, struct bytes locale, bool deterministic, uint32_t type,
                  struct value text, struct value *out)
{
    char name[LOCALE_BYTES_MAX];
    struct buf key = {0};
    if (text.null) return give(out, text);
    if (type_sorts_by_key(type)) {
        type_io_of(type)->put_sort_key(context->arena, text, &key);
        return value_from_buf(context, sql_work(context, 200 + 8 * (size_t)text.n), &key, out);
    }
    snprintf(name, sizeof name, "%.*s", SHOWN(locale));
    if (shared_collator(name) == NULL && !collator_exists(name))
        return sql_fail(context->error, "22023", "could not open the collator of a locale");
    collator_put_key(name, deterministic,
                     type == TYPE_BPCHAR ? text_without_padding(value_view(text)) : value_view(text), &key);
    return value_from_buf(context, sql_work(context, 200 + 32 * (size_t)text.n), &key, out);
}

static bool sort_key(struct call *call, const struct value *args, struct value *out)
{
    uint32_t element = type_element(call->argument_types[0]);
    struct bytes locale = value_view(args[1]);
    if (element == TYPE_NONE)
        return collator_key(call->context, locale, args[2].i != 0, call->argument_types[0], args[0], out);
    struct array_shape shape = array_shape(args[0]);
    struct value *elements = array_elements(call->context->arena, args[0], 0);
    for (size_t i = 0; i < array_count(args[0]); i++)
        if (!collator_key(call->context, locale, args[2].i != 0, element, elements[i], &elements[i])) return false;
    shape.element_type = TYPE_BYTEA;
    return array_make_shaped(call->context, &shape, elements, out);
}

static bool text_of_key(struct call *call, const struct value *args, struct value *out)
{
    struct bytes key = value_view(args[0]);
    const uint8_t *end = key.n != 0 ? memchr(key.p, 0, key.n) : NULL;
    if (end == NULL) return sql_fail(call->context->error, "XX000", "a sort key has no end");
    return give(out, value_bytes(text_from(key, (size_t)(end - key.p) + 1)));
}

#define HIDDEN(name, implementation, result, types, how) \
    SQL_FUNCTION(name, implementation, result, types, .flags = FUNCTION_HIDDEN, .variant = (how))

/* In the order of enum collated_function. */
const struct function collated_functions[] = {
    HIDDEN("sort_key", sort_key, TYPE_BYTEA, (TYPE_ANY, TYPE_TEXT, TYPE_BOOL), 0),
    HIDDEN("text_of_sort_key", text_of_key, TYPE_TEXT, (TYPE_BYTEA), 0),
    HIDDEN("lower", change_case_in_locale, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), TO_LOWER),
    HIDDEN("upper", change_case_in_locale, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), TO_UPPER),
    HIDDEN("initcap", change_case_in_locale, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), TO_CAPITALS),
    HIDDEN("lower", change_case, TYPE_TEXT, (TYPE_TEXT), TO_LOWER | BY_UNICODE),
    HIDDEN("upper", change_case, TYPE_TEXT, (TYPE_TEXT), TO_UPPER | BY_UNICODE),
    HIDDEN("initcap", change_case, TYPE_TEXT, (TYPE_TEXT), TO_CAPITALS | BY_UNICODE),
    {0},
};

const struct function *function_by_unicode(const struct function *function)
{
    const struct function *const tables[] = {collated_functions, unicode_pattern_functions};
    for (size_t i = 0; i < ARRAY_COUNT(tables); i++)
        for (const struct function *f = tables[i]; f->name != NULL; f++)
            if (f->name[0] == function->name[0] && f->variant == (function->variant | BY_UNICODE) &&
                strcmp(f->name, function->name) == 0 &&
                memcmp(f->parameters, function->parameters, sizeof f->parameters) == 0 &&
                (f->scalar == function->scalar || f->scalar == change_case))
                return f;
    return NULL;
}
