/* stream_pace.h - keeps a client that sends without pause from holding the loop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a loop reads up to 2 MiB from a stream before it looks at the next. From a paced one it reads 128 KiB, and then lets
 *             other streams and other threads go first. A simulated stream is never paced.
 * Threading:  the stream's loop. */
#ifndef CAIRN_ENV_STREAM_PACE_H
#define CAIRN_ENV_STREAM_PACE_H

#include "env/env.h"

void stream_pace_reads(struct env_stream *stream); /* NULL is fine */

#endif
