/* write_results.c - bounds the memory that the results of one entry's ops take, on every replica.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/apply/write_results.h"

#include "base/large.h"
#include "base/mem.h"
#include "model/result.h"

/* In whole steps, rounded down: a small result touches nothing that threads share. An op counts as half the quota at most: one that is
 * larger than the quota has to be run, too, and need not wait until nobody else has any. Two that large are never run at once. */
static bool take(struct write_results *w, uint64_t bytes)
{
    if (bytes < LARGE_MIN || w->building == NULL) return true;
    size_t size = MIN(bytes - bytes % LARGE_MIN, w->building->limit / 2);
    w->refused = quota_grow(w->building, &w->held, size) == ST_OK ? 0 : size;
    return w->refused == 0;
}

/* A refusal is final: an op may take it for the end of what it can give, and go on. */
static enum status make_room(void *ctx, uint64_t bytes)
{
    struct write_results *w = ctx;
    return w->refused == 0 && take(w, bytes) ? ST_OK : ST_OVERLOADED;
}

static void keep_or_drop(struct write_results *w, struct buf *out, size_t at)
{
    if (out->n - at <= LARGE_MIN) return;
    bool addressable = out->n <= INT32_MAX; /* offsets into an entry's results have 32 bits */
    if (w->awaited && addressable && !quota_exhausted(w->results)) {
        quota_add(w->results, &w->kept, out->n - at);
        return;
    }
    out->n = at;
    result_too_large(out);
    w->dropped = true;
}

enum status write_results_run(struct write_results *w, const struct op *op, struct op_view *view, struct buf *out)
{
    size_t at = out->n;
    view->answers = make_room;
    view->answers_ctx = w;
    enum status st = op_run(op, view, out);
    if (w->refused != 0) {
        out->n = at;
        return ST_OVERLOADED;
    }
    if (st == ST_OK) keep_or_drop(w, out, at);
    return st;
}

enum status write_results_evaluate(struct write_results *w, const struct op *op, struct op_view *view,
                                   struct buf *out_op, struct buf *out)
{
    view->answers = make_room;
    view->answers_ctx = w;
    enum status st = op_evaluate(op, view, out_op, out);
    quota_release(w->building, &w->held);
    return w->refused != 0 ? ST_OVERLOADED : st;
}

bool write_results_reserve(struct write_results *w)
{
    size_t lacked = w->refused;
    w->refused = 0;
    return take(w, lacked);
}

void write_results_built(struct write_results *w, struct buf *out)
{
    if (w->refused != 0) {
        buf_deinit(out);
        quota_release(w->results, &w->kept);
    } else if (w->dropped) { /* the buffer still has the memory of what was dropped */
        struct buf rest = {0};
        mem_move(buf_extend(&rest, out->n), out->p, out->n);
        buf_deinit(out);
        *out = rest;
    }
    quota_release(w->building, &w->held);
}

void write_results_deinit(struct write_results *w)
{
    quota_release(w->building, &w->held);
    quota_release(w->results, &w->kept);
}
