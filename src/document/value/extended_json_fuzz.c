/* extended_json_fuzz.c - any text is read or refused, and what was read comes back unchanged from its canonical form.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/extended_json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct doc_context context = {0};
    struct sql_error error;
    struct sql_context values = {.arena = &context.arena, .error = &error};
    struct value text;
    struct bson value = extended_json_parse(&context, bytes_of(data, size), false);
    if (doc_ok(&context)) {
        bool printed = extended_json_format(&values, value, EXTENDED_RELAXED, &text) &&
                       extended_json_format(&values, value, EXTENDED_CANONICAL, &text);
        ASSERT(printed);
        struct bson again = extended_json_parse(&context, value_view(text), false);
        ASSERT(doc_ok(&context));
        ASSERT(again.type == value.type && bytes_equal(again.data, value.data));
    }
    arena_deinit(&context.arena);
    return 0;
}
