/* rows_flush.c - gives the row cache's dirty rows to the engine, as one batch.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "store/rows/rows_internal.h"

/* A row that has come and gone since the last batch, as most of a two-phase commit's do, needs no tombstone. */
static void batch_row(struct rows *r, const struct dirty *d)
{
    if (d->row->kind == ROW_VALUE) engine_batch_put(r->batch, key_of(d->row), dirty_value(r, d));
    else if (!d->row->is_new) engine_batch_delete(r->batch, key_of(d->row));
}

static void batch_past(struct rows *r)
{
    for (struct reader in = reader_of(buf_view(&r->past)); reader_left(&in) != 0;) {
        struct bytes key = reader_lp(&in);
        bool is_deleted = reader_u8(&in) != 0;
        struct bytes value = reader_lp(&in);
        if (is_deleted) engine_batch_delete(r->batch, key);
        else engine_batch_put(r->batch, key, value);
    }
}

void rows_set_before_flush(struct rows *r, void (*before_flush)(void *ctx), void *ctx)
{
    r->before_flush = before_flush;
    r->before_flush_ctx = ctx;
}

static enum status flush(struct rows *r, struct error *err)
{
    enum status st;
    engine_batch_clear(r->batch);
    if (r->refused) { /* asking with nothing in the hands costs less than gathering it for nothing */
        st = engine_write(r->e, r->batch, err);
        if (st != ST_OK) return st;
    }
    r->in_flush = true;
    if (r->before_flush != NULL) r->before_flush(r->before_flush_ctx);
    r->in_flush = false;
    if (!rows_dirty(r)) return ST_OK;
    for (size_t i = 0; i < r->ranges_n; i++)
        engine_batch_delete_range(r->batch, buf_view(&r->ranges[i].lo), buf_view(&r->ranges[i].hi));
    batch_past(r);
    if (MUTATION("applied_apart_from_data")) { /* the rows of tables before the others, which say how far they go */
        for (size_t i = 0; i < r->dirty_n; i++)
            if (r->dirty[i].row->bytes[0] != 0xff) batch_row(r, &r->dirty[i]);
        st = engine_write(r->e, r->batch, err);
        if (st != ST_OK) return st;
        engine_batch_clear(r->batch);
    }
    ASSERT(r->dirty_n == r->stats.dirty);
    for (size_t i = 0; i < r->dirty_n; i++) {
        if (i + 2 * AHEAD < r->dirty_n) prefetch_row(r->dirty[i + 2 * AHEAD].row);
        if (i + AHEAD < r->dirty_n) prefetch_rest(r->dirty[i + AHEAD].row);
        batch_row(r, &r->dirty[i]);
    }
    st = engine_write(r->e, r->batch, err);
    r->refused = st == ST_BUSY;
    if (st != ST_OK) return st;

    rows_mark_flushed(r);
    ASSERT(r->stats.dirty_bytes == 0);
    return ST_OK;
}

enum status rows_flush(struct rows *r, struct error *err)
{
    enum status st = flush(r, err);
    engine_batch_clear(r->batch); /* which frees a large one */
    rows_take_in_past(r);
    return st;
}

bool rows_dirty(const struct rows *r) { return r->stats.dirty != 0 || r->ranges_n != 0 || r->past.n != 0; }
bool rows_full(const struct rows *r) { return r->stats.dirty_bytes > r->dirty_bytes_max; }
