/* xid8.c - the type of transaction ids that never wrap around.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/xid8.h"

#include <inttypes.h>

#include "scalar/value/scalar.h"

struct value xid8_value(struct arena *arena, uint64_t id)
{
    uint8_t *bytes = arena_alloc(arena, sizeof id);
    put_be64(bytes, id);
    return value_bytes(bytes_of(bytes, sizeof id));
}

static uint64_t id_of(struct value value)
{
    struct reader in = reader_of(value_view(value));
    return reader_be64(&in);
}

static bool xid8_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    uint64_t id;
    if (!bytes_to_u64(text_trim(text), &id))
        return sql_fail(context->error, "22P02", "invalid input syntax for type xid8: \"%.*s\"", SHOWN(text));
    *out = xid8_value(context->arena, id);
    return true;
}

static bool xid8_format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_printf(out, "%" PRIu64, id_of(value));
    return true;
}

static bool xid8_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    *out = xid8_value(context->arena, reader_be64(in));
    return true;
}

static bool xid8_send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_be64(out, id_of(value));
    return true;
}

static bool to_xid(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier, struct value value,
                   struct value *out)
{
    *out = value_int((uint32_t)id_of(value));
    return true;
}

const struct type_io xid8_io = {xid8_parse, xid8_format, xid8_receive, xid8_send, .convert = to_xid};
