/* http_wait.c - an HTTP request that a fiber waits for.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/http_wait.h"

#include "env/fiber.h"
#include "env/tls.h"

struct waited_call {
    struct fiber *fiber;
    const char *address;
    struct buf *out;
    struct error *err;
    int status;
    bool done, tls_failed;
};

static void on_answer(void *ctx, int status, struct bytes body, const char *why_not)
{
    struct waited_call *call = ctx;
    if (why_not != NULL)
        error_set(call->err, ST_UNAVAILABLE, "%s %s: %s", call->address,
                  call->tls_failed ? "can't be asked" : "does not answer", why_not);
    buf_put_bytes(call->out, body);
    call->status = status;
    call->done = true;
    if (call->fiber != fiber_current()) fiber_wake(call->fiber); /* a cancel comes from the fiber itself */
}

int http_call_wait_until(struct env_loop *loop, struct http_call_options options, struct http_stop stop,
                         struct buf *out, struct error *err)
{
    struct waited_call call = {fiber_current(), options.address, out, err};
    buf_clear(out);
    options.done = on_answer;
    options.ctx = &call;
    options.out_tls_failed = &call.tls_failed;
    struct http_caller *caller = http_call_start(loop, &options);
    while (!call.done) {
        if (stop.is_due == NULL) fiber_suspend();
        else fiber_suspend_for(NS_PER_S / 4);
        if (!call.done && http_stop_is_due(stop)) http_call_cancel(caller);
    }
    return call.status;
}

int http_call_wait(struct env_loop *loop, struct http_call_options options, struct buf *out, struct error *err)
{
    return http_call_wait_until(loop, options, (struct http_stop){0}, out, err);
}

struct tls_load {
    struct tls_context *context;
    struct error err;
};

static void load_tls(void *ctx)
{
    struct tls_load *load = ctx;
    (void)tls_context_open(NULL, TLS_CLIENT, &load->context, &load->err);
}

enum status http_load_tls(struct env_worker *worker, struct tls_context **tls, struct error *err)
{
    struct tls_load load = {0};
    if (*tls != NULL) return ST_OK;
    fiber_offload(worker, load_tls, &load);
    if (load.context == NULL) return error_set(err, ST_IO, "%s", load.err.text);
    if (*tls == NULL) *tls = load.context;
    else tls_context_close(load.context); /* another fiber was quicker */
    return ST_OK;
}
