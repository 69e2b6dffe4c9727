/* search_fuzz.c - parses documents, queries and JSON paths, and checks that an index would find what a condition accepts.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input's first line is the indexed value, and the rest is the other operand. */
#include "scalar/search/terms.h"
#include "scalar/search/words.h"
#include "scalar/value/ltree.h"
#include "sql/built_in/built_in.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool cancel(struct sql_context *context) { return sql_fail(context->error, "57014", "cancelled"); }

static bool finds(const struct term_search *search, struct term_list terms)
{
    size_t found = 0;
    if (search == NULL) return true;
    for (size_t i = 0; i < search->count; i++) found += finds(search->children[i], terms);
    for (size_t i = 0; search->kind != SEARCH_SOME && i < terms.count; i++)
        if (lexeme_is_wanted(&(struct query){.text = search->term, .prefix = search->kind == SEARCH_PREFIX},
                             terms.items[i]))
            return true;
    return search->kind == SEARCH_SOME && found >= search->needed;
}

/* A value must come back from its text, and from its binary format. */
static bool read_value(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct value again, written;
    if (type != TYPE_TEXT) value_from_binary(context, type, -1, text, &again);
    if (!value_from_text(context, type, -1, text, out)) return false;
    for (int binary = 0; binary < 2 && type != TYPE_JSONB; binary++) {
        struct buf buffer = {0};
        if (value_from_buf(context, (binary ? value_to_binary : value_to_text)(context, type, *out, &buffer), &buffer,
                           &written) &&
            (binary ? value_from_binary : value_from_text)(context, type, -1, value_view(written), &again))
            ASSERT(value_compare(type, *out, again) == 0);
    }
    return true;
}

static void try_condition(struct sql_context *context, uint32_t type, const char *name, uint32_t other,
                          const struct bytes *lines)
{
    struct value args[2], holds;
    struct resolved_call resolved;
    struct term_list terms;
    struct term_search *search;
    if (!read_value(context, type, lines[0], &args[0]) || !read_value(context, other, lines[1], &args[1])) return;
    ASSERT(operator_resolve(context, name, type, other, &resolved));
    struct call call = {context, resolved.function, resolved.argument_types, 2, TYPE_BOOL};
    struct term_test test = {term_kind_of(type, type == TYPE_TEXT ? "gin_trgm_ops" : NULL), resolved.function,
                             .type = other};
    ASSERT(terms_serve(&test));
    if (function_call(&call, args, &holds) && terms_of_value(context, test.kind, type, args[0], &terms) &&
        terms_of_condition(context, &test, args[1], &search))
        ASSERT(!value_is_true(holds) || finds(search, terms));
}

static void try_headline(struct sql_context *context, const struct bytes *lines)
{
    struct value query, headline;
    uint32_t oid;
    if (!sql_check_utf8(lines[0], context->error) || !value_from_text(context, TYPE_TSQUERY, -1, lines[1], &query))
        return;
    for (int fragments = 0; fragments < 2; fragments++)
        if (make_headline(context, configuration_at(0, &oid), lines[0], tsquery_read(context->arena, query),
                          bytes_str(fragments ? "MaxFragments=2, MaxWords=3, MinWords=1" : "MaxWords=3, MinWords=2"),
                          &headline))
            ASSERT(sql_check_utf8(value_view(headline), context->error));
}

static void try_path_pattern(struct sql_context *context, const struct bytes *lines)
{
    struct value path, pattern;
    bool matches;
    if (read_value(context, TYPE_LQUERY, lines[1], &pattern) && read_value(context, TYPE_LTREE, lines[0], &path))
        ltree_matches(context, value_view(path), value_view(pattern), &matches);
}

static bool has_extension(struct sql_context *context, const char *name) { return strcmp(name, "ltree") == 0; }

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    sql_register_built_ins(NULL);
    static const struct {
        uint32_t type, other;
        const char *name;
    } conditions[] = {
        {TYPE_TSVECTOR, TYPE_TSQUERY, "@@"},
        {TYPE_JSONB, TYPE_JSONPATH, "@?"},
        {TYPE_JSONB, TYPE_JSONPATH, "@@"},
        {TYPE_JSONB, TYPE_JSONB, "@>"},
        {TYPE_JSONB, TYPE_TEXT, "?"},
        {TYPE_JSONB, TYPE_TEXT_ARRAY, "?&"},
        {TYPE_LTREE, TYPE_LTREE, "@>"},
        {TYPE_LTREE, TYPE_LTREE, "<@"},
        {TYPE_TEXT, TYPE_TEXT, "~~*"},
        {TYPE_TEXT, TYPE_TEXT, "~"},
        {TYPE_TEXT_ARRAY, TYPE_TEXT_ARRAY, "<@"},
        {TYPE_TEXT_ARRAY, TYPE_TEXT_ARRAY, "@>"},
    };
    const uint8_t *newline = size != 0 ? memchr(data, '\n', size) : NULL;
    if (newline == NULL) return 0;
    struct bytes lines[] = {{data, (size_t)(newline - data)}, {newline + 1, size - (size_t)(newline - data) - 1}};
    struct arena arena;
    struct sql_error error;
    struct sql_hooks hooks = {.keep_going = cancel, .has_extension = has_extension};
    struct sql_context context = {.arena = &arena, .error = &error, .hooks = &hooks, .edition = EDITION_NEWEST};
    arena_init(&arena, 1 << 20);
    for (size_t i = 0; i < ARRAY_COUNT(conditions); i++, arena_reset(&arena), context.work = 0)
        try_condition(&context, conditions[i].type, conditions[i].name, conditions[i].other, lines);
    try_path_pattern(&context, lines);
    try_headline(&context, lines);
    arena_deinit(&arena);
    return 0;
}
