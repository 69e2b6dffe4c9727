/* jsonb_access.h - looks into jsonb whose shape is not checked yet, such as another program's metadata.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   what is missing, or of another kind, reads as null, as no items or as empty text. So look-ups can be chained.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_VALUE_JSONB_ACCESS_H
#define CAIRN_SCALAR_VALUE_JSONB_ACCESS_H

#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"

static inline struct bytes jsonb_null(void)
{
    static const uint8_t null = JSON_KIND_NULL;
    return bytes_of(&null, 1);
}

static inline bool jsonb_is_null(struct bytes node) { return jsonb_kind(node) == JSON_KIND_NULL; }

static inline struct bytes jsonb_get(struct bytes node, const char *name)
{
    struct bytes found;
    return jsonb_kind(node) == JSON_KIND_OBJECT && jsonb_find(node, bytes_str(name), &found) ? found : jsonb_null();
}

static inline size_t jsonb_items(struct bytes node)
{
    return jsonb_kind(node) == JSON_KIND_ARRAY ? jsonb_count(node) : 0;
}

static inline struct bytes jsonb_text(struct bytes node)
{
    return jsonb_kind(node) == JSON_KIND_STRING ? jsonb_string(node) : BYTES_LIT("");
}

static inline bool jsonb_text_is(struct bytes node, const char *text)
{
    return bytes_equal(jsonb_text(node), bytes_str(text));
}

static inline bool jsonb_integer(struct bytes node, int64_t *out)
{
    return jsonb_kind(node) == JSON_KIND_NUMBER && numeric_as_int64(jsonb_number(node), out);
}

static inline int64_t jsonb_integer_or(struct bytes node, int64_t otherwise)
{
    int64_t number;
    return jsonb_integer(node, &number) ? number : otherwise;
}

#endif
