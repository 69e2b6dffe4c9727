/* stream_origin.h - where the client of an accepted stream is, as the port has found out.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    both facts stay with the stream when it moves to another loop. A simulated stream keeps neither.
 * Threading:  the stream's loop. */
#ifndef CAIRN_ENV_STREAM_ORIGIN_H
#define CAIRN_ENV_STREAM_ORIGIN_H

#include "env/env.h"

enum { NETWORK_NAME_BYTES = 32 }; /* with the terminating zero */

/* env_stream_peer gives this address from now on, in place of the proxy's. */
void stream_set_peer(struct env_stream *stream, const char *peer);
void stream_set_network(struct env_stream *stream, const char *name);
/* The name of its client network. It is "" for the nodes' own network, and if the stream is NULL. */
const char *stream_network(const struct env_stream *stream);

#endif
