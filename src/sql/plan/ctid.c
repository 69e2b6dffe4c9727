/* ctid.c - see ctid.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/ctid.h"

#include "scalar/func/support.h"

enum { STAMP_BYTES = 4 };

static bool make_ctid(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].null) return give(out, value_null());
    uint8_t *ctid = arena_alloc(call->context->arena, args[0].n + STAMP_BYTES);
    memcpy(ctid, args[0].p, args[0].n);
    put_be32(ctid + args[0].n, args[1].null ? 0 : (uint32_t)args[1].i);
    return give(out, value_bytes(bytes_of(ctid, args[0].n + STAMP_BYTES)));
}

/* It stays on the session's node, as stamps do. */
const struct function ctid_functions[] = {
    SQL_FUNCTION("pg_ctid", make_ctid, TYPE_BYTEA, (TYPE_BYTEA, TYPE_XID),
                 .flags = FUNCTION_HIDDEN | FUNCTION_TAKES_NULL | FUNCTION_SESSION | FUNCTION_STABLE),
    {0},
};

static struct expr *ctid_of(struct builder *builder, struct expr *key, struct expr *stamp)
{
    uint32_t *types = arena_copy(builder->arena, (uint32_t[]){TYPE_BYTEA, TYPE_XID}, 2 * sizeof *types);
    struct resolved_call call = {.function = ctid_functions, .result_type = TYPE_BYTEA, .argument_types = types};
    return expr_call(builder, EXPR_CALL, &call, (struct expr *[]){key, stamp}, 2);
}

struct expr *ctid_without_stamp(struct builder *builder, struct expr *key)
{
    return ctid_of(builder, key, expr_constant(builder, TYPE_XID, value_null()));
}

struct expr *ctid_of_scan(struct builder *builder, const struct plan *scan)
{
    const int *last = &scan->produces.ids[scan->produces.count - 1];
    struct expr *key = expr_column(builder, last[0]);
    return plan_scans_stamps(scan) ? ctid_of(builder, key, expr_column(builder, last[-1]))
                                   : ctid_without_stamp(builder, key);
}

struct bytes ctid_key(struct bytes ctid) { return bytes_of(ctid.p, ctid.n - MIN(ctid.n, (size_t)STAMP_BYTES)); }
