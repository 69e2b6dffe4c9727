/* keys.c - lists the keys of any table, partition by partition.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/data_internal.h"
#include "model/kv/kv_build.h"
#include "model/result.h"

/* A partition that has been merged meanwhile answers with keys before `from` too, which were listed already. */
static bool list_answer(const struct table_ref *table, const struct point *from, struct bytes answer,
                        void (*each)(void *ctx, struct bytes key), void *ctx)
{
    struct reader in = reader_of(answer);
    struct result list, key;
    if (!result_next(&in, &list) || list.tag != 'a') return false;
    for (uint64_t i = 0; i < list.count; i++) {
        if (!result_next(&in, &key) || key.tag != 'b') return false;
        struct point at = table_point(table, key.bytes);
        if (point_compare(&at, from) >= 0) each(ctx, key.bytes);
    }
    return true;
}

enum status keys_take_listing(const struct table_ref *table, const struct point *from, struct bytes answer,
                              void (*each)(void *ctx, struct bytes key), void *ctx, struct error *err)
{
    if (list_answer(table, from, answer, each, ctx)) return ST_OK;
    return error_set(err, ST_TOO_LARGE, "a partition has too many matching keys to list; give a narrower pattern");
}

enum status data_each_key(struct data_session *s, uint32_t table, struct bytes pattern,
                          void (*each)(void *ctx, struct bytes key), void *ctx, struct error *err)
{
    struct table_ref ref;
    struct point at, end;
    enum status st = table_ref_of(s->data, table, &ref, err);
    if (st == ST_OK) st = session_permit(s, table, TABLE_READ, err);
    if (st != ST_OK) return st;
    struct buf answer = {0};
    place_all(ref.by, &at, &end);
    while (st == ST_OK && point_compare(&at, &end) < 0 && (st = session_check(s, err)) == ST_OK) {
        struct request r = {.kind = REQUEST_READ, .table = table, .at = at, .opcode = KV_KEYS, .op_flags = OP_READ};
        buf_put_bytes(&r.body, pattern);
        buf_clear(&answer);
        st = request_run(s->data, &r, &answer, err);
        if (st == ST_OK) st = keys_take_listing(&ref, &at, buf_view(&answer), each, ctx, err);
        at = r.seen_hi;
        buf_deinit(&r.body);
    }
    buf_deinit(&answer);
    return st;
}
