/* extent_fuzz.c - checks that a search of extents would find what a condition accepts, and reads arbitrary bytes as a key.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input's first line is the indexed value, and the rest is the other operand. */
#include "scalar/search/extents.h"
#include "scalar/value/added_types.h"
#include "scalar/value/range.h"
#include "sql/built_in/built_in.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool has_extension(struct sql_context *context, const char *name) { return true; }

static bool is_in_a_window(struct extent_regions regions, uint32_t type, struct bytes key, struct extent_limits within)
{
    struct buf list = {0};
    size_t found = 0;
    extent_regions_windows(regions, type, key.p[0], &within, &list);
    for (size_t at = 0; at < list.n; at += sizeof(struct extent_window)) {
        const struct extent_window *window = (const struct extent_window *)(list.p + at);
        found += bytes_compare(bytes_of(window->from, window->size), key) <= 0 &&
                 bytes_compare(key, bytes_of(window->to, window->size)) < 0;
    }
    buf_deinit(&list);
    ASSERT(found <= 1);
    return found != 0;
}

static void try_condition(struct sql_context *context, uint32_t type, const char *sign, const struct value *args,
                          struct bytes input)
{
    struct resolved_call resolved;
    struct value holds;
    if (!operator_resolve(context, sign, type, type, &resolved)) return;
    struct call call = {context, resolved.function, resolved.argument_types, 2, TYPE_BOOL};
    if (!function_call(&call, args, &holds) || !value_is_true(holds)) return;
    for (size_t side = 0; side < 2; side++) {
        struct extent_test test = {type, type, resolved.function, side == 1};
        struct extent_regions regions = {0};
        struct buf key = {0};
        if (extent_test_reach(&test) == REACHES_ALL) return;
        extent_regions_add(context->arena, &regions, &test, args[1 - side]);
        extent_put_key(type, args[side], &key);
        ASSERT(extent_regions_have(regions, type, buf_view(&key)));
        ASSERT(is_in_a_window(regions, type, buf_view(&key), (struct extent_limits){0}));
        ASSERT(is_in_a_window(regions, type, buf_view(&key), (struct extent_limits){buf_view(&key)}));
        buf_deinit(&key);
        struct reader in = reader_of(input);
        struct bytes damaged = extent_take_key(type, &in);
        if (!in.failed && extent_regions_have(regions, type, damaged))
            is_in_a_window(regions, type, damaged, (struct extent_limits){damaged});
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint32_t types[] = {TYPE_INT8RANGE,
                              TYPE_NUMRANGE,
                              TYPE_NUMMULTIRANGE,
                              TYPE_INET,
                              TYPE_POINT,
                              TYPE_BOX,
                              TYPE_CUBE,
                              range_type_for(TYPE_FLOAT8, 0),
                              range_type_for(TYPE_INET, 0)};
    static const char *const signs[] = {"&&", "@>", "<<", "<<=", "&<", "&>", "-|-", "~=", "<<|", "|&>", "=", "<", ">="};
    sql_register_built_ins(NULL);
    const uint8_t *newline = size != 0 ? memchr(data, '\n', size) : NULL;
    if (newline == NULL) return 0;
    struct bytes lines[] = {{data, (size_t)(newline - data)}, {newline + 1, size - (size_t)(newline - data) - 1}};
    struct arena arena = {0};
    struct sql_error error;
    struct sql_hooks hooks = {.has_extension = has_extension};
    struct sql_context context = {.arena = &arena, .error = &error, .hooks = &hooks, .edition = EDITION_NEWEST};
    for (size_t t = 0; t < ARRAY_COUNT(types); t++) {
        struct value args[2];
        if (!value_from_text(&context, types[t], -1, lines[0], &args[0]) ||
            !value_from_text(&context, types[t], -1, lines[1], &args[1]))
            continue;
        for (size_t s = 0; s < ARRAY_COUNT(signs); s++)
            try_condition(&context, types[t], signs[s], args, bytes_of(data, size));
    }
    arena_deinit(&arena);
    return 0;
}
