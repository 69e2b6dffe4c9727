/* http_wait.h - an HTTP request that a fiber waits for.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BACKUP_HTTP_WAIT_H
#define CAIRN_BACKUP_HTTP_WAIT_H

#include "wire/http/http.h"

/* Replaces the content of `out` by the answer's body, and returns its status. 0: there was no answer, and `err` says why. */
int http_call_wait(struct env_loop *loop, struct http_call_options options, struct buf *out, struct error *err);

/* Says whether to stop waiting. Zeroed: never. */
struct http_stop {
    bool (*is_due)(const void *ctx);
    const void *ctx;
};
static inline bool http_stop_is_due(struct http_stop stop) { return stop.is_due != NULL && stop.is_due(stop.ctx); }
/* Likewise, but asks `stop` a few times a second. */
int http_call_wait_until(struct env_loop *loop, struct http_call_options options, struct http_stop stop,
                         struct buf *out, struct error *err);

/* Loads the system's authorities on the worker, if *tls is still NULL. */
enum status http_load_tls(struct env_worker *worker, struct tls_context **tls, struct error *err);

#endif
