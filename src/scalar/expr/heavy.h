/* heavy.h - runs computations on large values on worker threads, within the node's memory budget.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a function of values need not yield in a linear pass, nor count its temporary memory. Its caller moves it
 *            here if its input is large, or if its output turns out to be (context.too_heavy).
 * Ownership: a pool belongs to one event loop. Results lie in the caller's arena, as if they were computed in place.
 * Threading: called in a fiber, which waits. Without a pool or a fiber, the computation runs in place.
 * Errors:    the computation's own; 53200 if the budget is used up; that of sql_keep_going. */
#ifndef CAIRN_SCALAR_EXPR_HEAVY_H
#define CAIRN_SCALAR_EXPR_HEAVY_H

#include "scalar/func/func.h"

/* Input of up to this size takes a few milliseconds in the slowest linear pass, and may be computed on the loop. */
#define HEAVY_INPUT_BYTES ((size_t)128 << 10)

struct env_loop;

struct heavy_pool *heavy_pool_new(struct env_loop *loop, struct arena_budget *budget); /* the budget may be NULL */
void heavy_pool_free(struct heavy_pool *pool);                                         /* nothing may be running */

/* Makes an arena that has a limit charge the node's budget too. */
void heavy_charge(const struct sql_context *context, struct arena *arena);

/* Calls `run` on a worker, with a context of its own. It must be pure: it may be stopped at any allocation and at any
 * sql_keep_going, and may be called again. It must not grow or free the caller's buffers or arenas. What it has taken
 * from the heap is freed unless it returns true. */
bool heavy_run(struct sql_context *context, bool (*run)(struct sql_context *context, void *ctx), void *ctx);

/* The same outside the node's budget, for a result whose memory has another bound. */
bool heavy_run_uncharged(struct sql_context *context, bool (*run)(struct sql_context *context, void *ctx), void *ctx);

/* As heavy_run if the input has more than HEAVY_INPUT_BYTES. Otherwise it runs in place, and counts as work. */
bool heavy_run_if_large(struct sql_context *context, size_t input_bytes,
                        bool (*run)(struct sql_context *context, void *ctx), void *ctx);
/* Whether an error comes from a budget or a cancel (classes 53 and 57), and so says nothing about the input. */
static inline bool sql_error_is_about_resources(const struct sql_error *error)
{
    return error->sqlstate[0] == '5' && (error->sqlstate[1] == '3' || error->sqlstate[1] == '7');
}

/* As value_from_text or value_from_binary, and as an aggregate's `finish`, but on a worker if the input is large. */
bool heavy_value_from(struct sql_context *context, uint32_t type, int32_t modifier, bool binary, struct bytes data,
                      struct value *out);
bool heavy_finish(struct call *call, const struct value *state, struct value *out);
/* What value_to_text or value_to_binary would append, in the context's client_charset, made on a worker. On success the caller owns `out`. */
bool heavy_value_to(struct sql_context *context, uint32_t type, bool binary, struct value value, struct buf *out);
/* Lets `put` append to `out`: on a worker, by way of a buffer of its own, if the input is large. The node's
 * budget does not apply, so that every row that could be stored can be exported. */
bool heavy_put(struct sql_context *context, size_t input_bytes,
               bool (*put)(struct sql_context *context, const void *ctx, struct buf *out), const void *ctx,
               struct buf *out);

#endif
