/* citext_functions.c - the extension citext: comparisons, patterns and searches that ignore case.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/func/text/collator.h"
#include "scalar/func/type_functions.h"
#include "scalar/value/citext.h"

static bool takes_text(const struct function *function, const struct call *call, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (function->parameters[i] !=
            (i < call->argument_count && call->argument_types[i] == TYPE_INT4 ? TYPE_INT4 : TYPE_TEXT))
            return false;
    return function_parameter_count(function) == count;
}

struct call call_on_text(const struct call *call, const char *name, size_t count)
{
    const struct function *const tables[] = {unicode_pattern_functions, pattern_functions, text_functions};
    bool knows_unicode = call->function->parameters[0] == TYPE_CITEXT &&
                         call->context->edition >= EDITION_UNICODE_CLASSES;
    struct call inner = *call;
    inner.function = NULL;
    for (size_t i = knows_unicode ? 0 : 1; i < ARRAY_COUNT(tables); i++)
        for (const struct function *f = tables[i]; f->name != NULL && inner.function == NULL; f++)
            if (f->name[0] == name[0] && strcmp(f->name, name) == 0 && takes_text(f, call, count)) inner.function = f;
    ASSERT(inner.function != NULL);
    inner.argument_types = inner.function->parameters;
    inner.argument_count = count;
    inner.result_type = inner.function->result;
    return inner;
}

static bool run_on_text(struct call *call, const char *name, const struct value *args, size_t count, struct value *out)
{
    struct call inner = call_on_text(call, name, count);
    bool ok = function_call(&inner, args, out);
    call->cache = inner.cache;
    return ok;
}

static bool with_case(struct call *call, void (*put)(struct value text, struct buf *out), struct value text,
                      struct value *out)
{
    struct buf mapped = {0};
    put(text, &mapped);
    return value_from_buf(call->context, true, &mapped, out);
}

/* The variant is the function of text that gets both arguments in lower case. */
enum { LOWER_LIKE, LOWER_NOT_LIKE, LOWER_STRPOS };

static bool on_lower_case(struct call *call, const struct value *args, struct value *out)
{
    static const char *const names[] = {[LOWER_LIKE] = "~~", [LOWER_NOT_LIKE] = "!~~", [LOWER_STRPOS] = "strpos"};
    struct value lower[2];
    return with_case(call, citext_put_lower, args[0], &lower[0]) &&
           with_case(call, citext_put_lower, args[1], &lower[1]) &&
           run_on_text(call, names[call->function->variant], lower, 2, out);
}

static bool matches(struct call *call, const struct value *args, struct value *out)
{
    return run_on_text(call, call->function->name[0] == '!' ? "!~*" : "~*", args, 2, out);
}

/* The variant is the position of the flags. A `c` among the caller's comes later, and so overrides the `i`. */
static size_t add_flag(struct call *call, const struct value *args, struct value out[4])
{
    size_t at = (size_t)call->function->variant;
    memcpy(out, args, at * sizeof *args);
    struct bytes flags = call->argument_count > at ? value_view(args[at]) : BYTES_LIT("");
    out[at] = value_string(arena_printf(call->context->arena, "i%.*s", (int)flags.n, (const char *)flags.p));
    return at + 1;
}

static bool regexp(struct call *call, const struct value *args, struct value *out)
{
    struct value all[4];
    size_t count = add_flag(call, args, all);
    return run_on_text(call, call->function->name, all, count, out);
}

static bool regexp_rows(struct call *call, const struct value *args, struct set_state *state, struct value *out)
{
    struct value all[4];
    struct call inner = call_on_text(call, call->function->name, add_flag(call, args, all));
    bool ok = inner.function->next(&inner, all, state, out);
    call->cache = inner.cache;
    return ok;
}

/* Gives the text with each occurrence of the pattern spelled exactly as the pattern is. */
static bool respell(struct call *call, struct value text, struct value pattern, struct value *out)
{
    struct value lower, wanted;
    if (pattern.n == 0) return give(out, text);
    if (!with_case(call, citext_put_lower, text, &lower) || !with_case(call, citext_put_lower, pattern, &wanted))
        return false;
    struct buf result = {0};
    struct bytes rest = value_view(text), lower_rest = value_view(lower);
    size_t pattern_length = utf8_length(value_view(pattern));
    for (const uint8_t *found; (found = memmem(lower_rest.p, lower_rest.n, wanted.p, wanted.n)) != NULL;) {
        size_t skipped = (size_t)(found - lower_rest.p),
               before = utf8_offset(rest, utf8_length(bytes_of(lower_rest.p, skipped)));
        buf_put(&result, rest.p, before);
        buf_put_bytes(&result, value_view(pattern));
        rest = text_from(rest, before);
        rest = text_from(rest, utf8_offset(rest, pattern_length));
        lower_rest = text_from(lower_rest, skipped + wanted.n);
    }
    buf_put_bytes(&result, rest);
    return value_from_buf(call->context, true, &result, out);
}

static bool on_occurrences(struct call *call, const struct value *args, struct value *out)
{
    struct value all[] = {args[0], args[1], args[2]};
    return respell(call, args[0], args[1], &all[0]) && run_on_text(call, call->function->name, all, 3, out);
}

static bool translate(struct call *call, const struct value *args, struct value *out)
{
    struct value lower[] = {args[0], args[1], args[2]}, upper[] = {args[0], args[1], args[2]};
    struct call inner = call_on_text(call, "translate", 3);
    inner.cache_arena = NULL;
    return with_case(call, citext_put_lower, args[1], &lower[1]) &&
           with_case(call, citext_put_upper, args[1], &upper[1]) && function_call(&inner, lower, &upper[0]) &&
           function_call(&inner, upper, out);
}

#define PATTERNS(right)                                                                                  \
    SQL_OPERATOR("~~", on_lower_case, TYPE_BOOL, (TYPE_CITEXT, right), .variant = LOWER_LIKE),           \
        SQL_OPERATOR("~~*", on_lower_case, TYPE_BOOL, (TYPE_CITEXT, right), .variant = LOWER_LIKE),      \
        SQL_OPERATOR("!~~", on_lower_case, TYPE_BOOL, (TYPE_CITEXT, right), .variant = LOWER_NOT_LIKE),  \
        SQL_OPERATOR("!~~*", on_lower_case, TYPE_BOOL, (TYPE_CITEXT, right), .variant = LOWER_NOT_LIKE), \
        SQL_OPERATOR("~", matches, TYPE_BOOL, (TYPE_CITEXT, right)),                                     \
        SQL_OPERATOR("~*", matches, TYPE_BOOL, (TYPE_CITEXT, right)),                                    \
        SQL_OPERATOR("!~", matches, TYPE_BOOL, (TYPE_CITEXT, right)),                                    \
        SQL_OPERATOR("!~*", matches, TYPE_BOOL, (TYPE_CITEXT, right))
#define WITH_FLAGS(KIND, name, implementation, result)                            \
    KIND(name, implementation, result, (TYPE_CITEXT, TYPE_CITEXT), .variant = 2), \
        KIND(name, implementation, result, (TYPE_CITEXT, TYPE_CITEXT, TYPE_TEXT), .variant = 2)

const struct function citext_functions[] = {
    ORDERING_OPERATORS(TYPE_CITEXT),
    PATTERNS(TYPE_CITEXT),
    PATTERNS(TYPE_TEXT),
    WITH_FLAGS(SQL_FUNCTION, "regexp_match", regexp, TYPE_TEXT_ARRAY),
    WITH_FLAGS(SQL_FUNCTION, "regexp_split_to_array", regexp, TYPE_TEXT_ARRAY),
    WITH_FLAGS(SQL_SET, "regexp_matches", regexp_rows, TYPE_TEXT_ARRAY),
    WITH_FLAGS(SQL_SET, "regexp_split_to_table", regexp_rows, TYPE_TEXT),
    SQL_FUNCTION("regexp_replace", regexp, TYPE_TEXT, (TYPE_CITEXT, TYPE_CITEXT, TYPE_TEXT), .variant = 3),
    SQL_FUNCTION("regexp_replace", regexp, TYPE_TEXT, (TYPE_CITEXT, TYPE_CITEXT, TYPE_TEXT, TYPE_TEXT), .variant = 3),
    SQL_FUNCTION("strpos", on_lower_case, TYPE_INT4, (TYPE_CITEXT, TYPE_CITEXT), .variant = LOWER_STRPOS),
    SQL_FUNCTION("replace", on_occurrences, TYPE_TEXT, (TYPE_CITEXT, TYPE_CITEXT, TYPE_CITEXT)),
    SQL_FUNCTION("split_part", on_occurrences, TYPE_TEXT, (TYPE_CITEXT, TYPE_CITEXT, TYPE_INT4)),
    SQL_FUNCTION("translate", translate, TYPE_TEXT, (TYPE_CITEXT, TYPE_CITEXT, TYPE_TEXT)),
    SQL_AGGREGATE("min", folding, TYPE_CITEXT, (TYPE_CITEXT), .variant = FOLD_MIN),
    SQL_AGGREGATE("max", folding, TYPE_CITEXT, (TYPE_CITEXT), .variant = FOLD_MAX),
    {0},
};
