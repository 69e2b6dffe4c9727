/* lsn.c - positions in a log, and the type pg_lsn.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/lsn.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

const char *lsn_format(struct lsn_text *space, uint64_t lsn)
{
    snprintf(space->text, sizeof space->text, "%" PRIX32 "/%08" PRIX32, (uint32_t)(lsn >> 32), (uint32_t)lsn);
    return space->text;
}

bool lsn_parse(struct bytes text, uint64_t *out)
{
    static const char digits[] = "0123456789abcdefABCDEF";
    struct lsn_text copy = {0};
    if (text.n == 0 || text.n >= sizeof copy.text) return false;
    memcpy(copy.text, text.p, text.n);
    size_t high = strspn(copy.text, digits);
    if (high == 0 || high > 8 || copy.text[high] != '/') return false;
    size_t low = strspn(copy.text + high + 1, digits);
    if (low == 0 || low > 8 || high + 1 + low != text.n) return false;
    *out = strtoull(copy.text, NULL, 16) << 32 | strtoull(copy.text + high + 1, NULL, 16);
    return true;
}

struct value lsn_value(struct arena *arena, uint64_t lsn)
{
    return value_string(arena_printf(arena, "%08" PRIX32 "/%08" PRIX32, (uint32_t)(lsn >> 32), (uint32_t)lsn));
}

uint64_t lsn_number(struct value value)
{
    uint64_t lsn;
    return lsn_parse(value_view(value), &lsn) ? lsn : 0;
}

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    uint64_t lsn;
    if (!lsn_parse(text, &lsn)) return fail_input_syntax(context, type, text);
    *out = lsn_value(context->arena, lsn);
    return true;
}

/* Cairn's own LSNs are timestamps, far above any that PostgreSQL reaches. They keep their zeros, as programs compare their texts. */
static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    uint64_t lsn = lsn_number(value);
    bool is_timestamp = lsn >> 58 != 0 && lsn >> 60 == 0;
    buf_printf(out, "%" PRIX32 "/%0*" PRIX32, (uint32_t)(lsn >> 32), is_timestamp ? 8 : 1, (uint32_t)lsn);
    return true;
}

static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    *out = lsn_value(context->arena, reader_be64(in));
    return true;
}

static bool send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_be64(out, lsn_number(value));
    return true;
}

const struct type_io lsn_io = {parse, format, receive, send};
