/* value_fuzz.c - gives the input to every type, as text and as binary. What is accepted must survive output and input.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/value/added_types.h"
#include "scalar/value/range.h"
#include "scalar/value/value.h"
#include "sql/built_in/built_in.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(struct sql_context *context, uint32_t type, struct value value)
{
    struct buf output = {0};
    struct value again;
    bool is_xml = type == TYPE_XML || type_element(type) == TYPE_XML; /* its output shortens the declaration */
    if (value_to_binary(context, type, value, &output) &&
        value_from_binary(context, type, -1, buf_view(&output), &again))
        ASSERT(is_xml ||
               (value_compare(type, value, again) == 0 && value_hash(type, value, 0) == value_hash(type, again, 0)));
    else ASSERT(strcmp(context->error->sqlstate, "53200") == 0);
    buf_clear(&output);
    value_encode(type, value, &output);
    struct reader in = reader_of(buf_view(&output));
    ASSERT(value_decode(context->arena, type, &in, &again) && value_compare(type, value, again) == 0);
    buf_clear(&output);
    value_encode_key(type, value, KEY_DESCENDING, &output);
    in = reader_of(buf_view(&output));
    ASSERT(value_decode_key(context->arena, type, KEY_DESCENDING, &in, &again) && reader_done(&in));
    buf_deinit(&output);
    value_describe(context, type, value);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    sql_register_built_ins(NULL);
    struct arena arena;
    struct sql_error error;
    struct time_zone zone;
    struct sql_context context = {.arena = &arena, .error = &error, .time_zone = &zone, .extra_float_digits = 1};
    arena_init(&arena, 16 << 20);
    ASSERT(time_zone_find(BYTES_LIT("America/St_Johns"), &zone));
    const struct type_info *info;
    for (size_t i = 0; (info = type_info_at(i / 2)) != NULL; i++) {
        uint32_t type = i % 2 == 0 ? info->oid : info->array_oid;
        struct value value;
        if (type == TYPE_NONE || info->category == 'P' || (info->category == 'A' && i % 2 == 1)) continue;
        if (value_from_text(&context, type, -1, bytes_of(data, size), &value)) check(&context, type, value);
        if (value_from_binary(&context, type, -1, bytes_of(data, size), &value)) check(&context, type, value);
        arena_reset(&arena);
    }
    for (size_t i = 0; (info = type_info_at(i)) != NULL; i++) {
        uint32_t type = range_type_for(info->oid, 0);
        struct value value;
        if (type == TYPE_NONE) continue;
        if (value_from_text(&context, type, -1, bytes_of(data, size), &value)) check(&context, type, value);
        if (value_from_binary(&context, type, -1, bytes_of(data, size), &value)) check(&context, type, value);
        arena_reset(&arena);
    }
    time_zone_find(bytes_of(data, size), &zone);
    arena_deinit(&arena);
    return 0;
}
