/* kv_bundle.c - see kv_bundle.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   nothing, or: format u8 (1) | ts u64 of the last change | last_delete u64 | varints: keys, expires | rows, in order: lp key, lp value */
#include "model/kv/multi/kv_bundle.h"

#include "model/kv/kv_build.h"
#include "model/result.h"
#include "model/view/memory_view.h"

enum { FORMAT = 1 };

static bool load(struct bytes bundle, struct memory_view *m, hlc_t *out_ts, struct bytes *out_rows)
{
    struct reader r = reader_of(bundle);
    *out_ts = 0;
    *out_rows = (struct bytes){0};
    if (bundle.n == 0) return true;
    if (reader_u8(&r) != FORMAT) return false;
    *out_ts = reader_u64(&r);
    m->counters.last_delete = reader_u64(&r);
    m->counters.keys = (int64_t)reader_varint(&r);
    m->counters.expires = (int64_t)reader_varint(&r);
    if (r.failed) return false;
    *out_rows = bytes_of(r.p, reader_left(&r));
    while (reader_left(&r) != 0) {
        struct bytes key = reader_lp(&r), value = reader_lp(&r);
        if (r.failed) return false;
        row_tree_put(&m->rows, key, value);
    }
    return true;
}

static void put_rows(const struct memory_view *m, struct buf *out)
{
    for (const struct row_node *n = row_tree_first(&m->rows); n != NULL; n = row_tree_next(n)) {
        buf_put_lp(out, n->key);
        buf_put_lp(out, n->value);
    }
}

/* What leaders propose elsewhere: keys that have expired go, and then what is left of collections that are gone. */
static enum status clean(struct memory_view *m, bool sweeps, hlc_t *ts)
{
    struct buf body = {0}, result = {0};
    struct row_parts first;
    enum status st = ST_OK;
    const struct row_node *any = row_tree_first(&m->rows);
    if (sweeps && m->counters.expires != 0 && any != NULL && row_parse(any->key, &first)) {
        kv_build_expire_sweep(&body, &first.at, 1, UINT32_MAX); /* keys that lie together have one slot */
        st = memory_view_run(m, &(struct op){OP_SEMANTICS, KV_EXPIRE_SWEEP, .body = buf_view(&body)}, ++*ts, &result);
    }
    while (m->counters.garbage != 0 && st == ST_OK) {
        struct row_parts p = {0};
        const struct row_node *n = row_tree_first(&m->rows);
        while (n != NULL && (!row_parse(n->key, &p) || p.space != SPACE_GARBAGE)) n = row_tree_next(n);
        if (n == NULL) break;
        buf_clear(&body);
        buf_clear(&result);
        kv_build_clean(&body, &p.at, p.incarnation, UINT32_MAX);
        st = memory_view_run(m, &(struct op){OP_SEMANTICS, KV_CLEAN, .body = buf_view(&body)}, ++*ts, &result);
    }
    buf_deinit(&body);
    buf_deinit(&result);
    return st;
}

enum status kv_bundle_run(struct bytes bundle, const struct op *op, hlc_t now, struct buf *out_bundle,
                          struct buf *out_result, bool *out_changed)
{
    struct memory_view m;
    struct op writes = *op;
    struct bytes before;
    struct buf rows = {0};
    size_t begin = out_result->n;
    hlc_t ts;
    writes.flags &= (uint8_t)~OP_READ;
    memory_view_init(&m, 0, 0, SLOTS);
    enum status st = load(bundle, &m, &ts, &before) ? ST_OK : ST_CORRUPT;
    ts = MAX(now, ts + 1);
    if (st == ST_OK) st = memory_view_run(&m, &writes, ts, out_result);
    ts += op->body.n + 1; /* it made fewer incarnations than that */
    if (st == ST_OK) st = clean(&m, !(op->flags & OP_READ), &ts);
    if (st == ST_OK) put_rows(&m, &rows);
    *out_changed = st == ST_OK && !bytes_equal(buf_view(&rows), before);
    if (*out_changed && rows.n > KV_BUNDLE_MAX) {
        *out_changed = false;
        out_result->n = begin;
        result_error(out_result, "ERR not executed: keys that lie together have at most 1 MiB in this table");
    }
    if (*out_changed) {
        buf_put_u8(out_bundle, FORMAT);
        buf_put_u64(out_bundle, ts);
        buf_put_u64(out_bundle, m.counters.last_delete);
        buf_put_varint(out_bundle, (uint64_t)m.counters.keys);
        buf_put_varint(out_bundle, (uint64_t)m.counters.expires);
        buf_put_bytes(out_bundle, buf_view(&rows));
    }
    if (st != ST_OK) out_result->n = begin;
    buf_deinit(&rows);
    memory_view_deinit(&m);
    return st;
}
