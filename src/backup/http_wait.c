/* http_wait.c - an HTTP request that a fiber waits for.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/http_wait.h"

#include "env/fiber.h"

struct waited_call {
    struct fiber *fiber;
    const char *address;
    struct buf *out;
    struct error *err;
    int status;
    bool done;
};

static void on_answer(void *ctx, int status, struct bytes body, const char *why_not)
{
    struct waited_call *call = ctx;
    if (why_not != NULL) error_set(call->err, ST_UNAVAILABLE, "%s does not answer: %s", call->address, why_not);
    buf_put_bytes(call->out, body);
    call->status = status;
    call->done = true;
    fiber_wake(call->fiber);
}

int http_call_wait(struct env_loop *loop, struct http_call_options options, struct buf *out, struct error *err)
{
    struct waited_call call = {fiber_current(), options.address, out, err};
    buf_clear(out);
    options.done = on_answer;
    options.ctx = &call;
    http_call_start(loop, &options);
    while (!call.done) fiber_suspend();
    return call.status;
}
