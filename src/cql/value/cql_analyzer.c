/* cql_analyzer.c - see cql_analyzer.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/value/cql_analyzer.h"

#include <unicode/ucasemap.h>

#include "base/status.h"
#include "scalar/func/func.h"
#include "scalar/func/text/collator.h"
#include "scalar/value/scalar.h"

const struct cql_type *cql_indexed_type(const struct cql_type *column, enum cql_index_target target)
{
    if (target == CQL_INDEX_WHOLE) return column;
    return target == CQL_INDEX_ENTRIES ? NULL : column->parts[target == CQL_INDEX_KEYS ? 0 : column->part_count - 1];
}

/* By Unicode's full rules and for no language, as in Java. */
static bool change_case(struct sql_context *context, bool upper, struct bytes *text)
{
    enum { GROWTH_MAX = 3 };
    size_t room = text->n * GROWTH_MAX + 1;
    if (!value_check_size(context, room) || !arena_check(context->arena, room, context->error) ||
        !sql_work(context, 16 * text->n))
        return false;
    char *changed = arena_alloc(context->arena, room);
    UErrorCode status = U_ZERO_ERROR;
    UCaseMap *map = ucasemap_open("", 0, &status);
    int32_t size = (upper ? ucasemap_utf8ToUpper : ucasemap_utf8ToLower)(
        map, changed, (int32_t)room, (const char *)text->p, (int32_t)text->n, &status);
    ucasemap_close(map);
    if (U_FAILURE(status)) return sql_fail(context->error, "XX000", "ICU failed to change the case of a text");
    *text = bytes_of(changed, (size_t)size);
    return true;
}

static bool apply_function(struct sql_context *context, const char *name, struct bytes *text)
{
    static const uint32_t types[] = {TYPE_TEXT};
    struct value argument = value_bytes(*text), result;
    if (text_is_ascii(*text)) return true;
    if (!function_call(&(struct call){context, function_named(name), types, 1, TYPE_TEXT}, &argument, &result))
        return false;
    *text = result.n != 0 ? cql_copy(context->arena, value_view(result)) : BYTES_LIT("");
    return true;
}

static bool add_term(struct sql_context *context, struct bytes term, struct cql_items *terms)
{
    terms->at = arena_grow(context->arena, terms->at, terms->count, sizeof *terms->at);
    terms->at[terms->count++] = term;
    return arena_check(context->arena, 0, context->error) && sql_work(context, 64 + term.n);
}

static bool split(struct sql_context *context, uint16_t delimiter, struct bytes text, struct cql_items *terms)
{
    struct buf encoded = {0};
    utf8_encode(delimiter, &encoded);
    struct bytes between = cql_take(context->arena, &encoded);
    while (text.n > 0) {
        const uint8_t *end = memmem(text.p, text.n, between.p, between.n);
        size_t length = end != NULL ? (size_t)(end - text.p) : text.n;
        if (!(length > 0 ? add_term(context, bytes_of(text.p, length), terms) : sql_work(context, 16))) return false;
        text = text_from(text, MIN(length + between.n, text.n));
    }
    return true;
}

bool cql_analyze(struct sql_context *context, struct cql_analyzer analyzer, struct bytes text, struct cql_items *terms)
{
    unsigned steps = analyzer.steps;
    if ((steps & (ANALYZE_LOWER | ANALYZE_UPPER) && !change_case(context, (steps & ANALYZE_UPPER) != 0, &text)) ||
        (steps & ANALYZE_NFC && !apply_function(context, "normalize", &text)) ||
        (steps & ANALYZE_ASCII && !apply_function(context, "unaccent", &text)))
        return false;
    return analyzer.delimiter != 0 ? split(context, analyzer.delimiter, text, terms) : add_term(context, text, terms);
}

bool cql_analyze_column(struct sql_context *context, struct cql_analyzer analyzer, const struct cql_type *type,
                        enum cql_index_target target, struct bytes value, struct cql_items *terms)
{
    if (target == CQL_INDEX_WHOLE) return value.p == NULL || cql_analyze(context, analyzer, value, terms);
    struct cql_items items = cql_split(context->arena, type, value);
    for (size_t i = target == CQL_INDEX_KEYS ? 0 : cql_stride(type) - 1; i < items.count; i += cql_stride(type))
        if (items.at[i].p != NULL && !cql_analyze(context, analyzer, items.at[i], terms)) return false;
    return true;
}
