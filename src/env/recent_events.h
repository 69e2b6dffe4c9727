/* recent_events.h - the latest events of the process, without users' values, for crash reports and `cairn debug bundle`.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node logs to standard error, and can't read that back. So it keeps its latest lines in memory.
 * Threading:  any thread.
 * Bounds:     RECENT_EVENTS_BYTES; the oldest lines go first. */
#ifndef CAIRN_ENV_RECENT_EVENTS_H
#define CAIRN_ENV_RECENT_EVENTS_H

#include "base/bytes.h"

enum { RECENT_EVENTS_BYTES = 512 << 10 };

/* `line` has no line break, and ends with a zero byte. `event` is the part of it that begins with the event's name. */
void recent_events_add(const char *line, const char *event);
void recent_events_copy(struct buf *out); /* appends whole lines, the oldest first */
/* Writes at most so many bytes of the latest lines. It takes no lock, so a signal handler may call it, and a line may be torn. */
void recent_events_write(int fd, size_t bytes_max);

#endif
