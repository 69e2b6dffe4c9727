/* stream_move.h - hands an open stream of the real environment to another loop, with its TLS session.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  a detached stream belongs to no loop, and must be attached once. What arrives meanwhile waits in the kernel.
 * Threading:  each call on the thread of its loop. */
#ifndef CAIRN_ENV_STREAM_MOVE_H
#define CAIRN_ENV_STREAM_MOVE_H

#include "env/env.h"

struct detached_stream;

/* Frees the stream. Returns NULL and leaves it as it is if it is simulated, has ended or has output queued, or if the process has no
 * descriptor to spare. */
struct detached_stream *stream_detach(struct env_stream *stream);
/* Calls `accept` before it returns, as a listener would; not if the connection can't be opened, which closes it. */
void stream_attach(struct env_loop *loop, struct detached_stream *detached, env_accept_fn accept, void *ctx);

#endif
