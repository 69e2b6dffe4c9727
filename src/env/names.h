/* names.h - the last good addresses of other nodes' host names, for a node to keep across a restart.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the real environment remembers what each name last resolved to, and connects there while the name server is slow or
 *             fails (real_names.c). The simulator has no name servers.
 * Format:     a line for each name: the name and its IP addresses, with a space before each.
 * Threading:  any thread. The names belong to the process. */
#ifndef CAIRN_ENV_NAMES_H
#define CAIRN_ENV_NAMES_H

#include "base/bytes.h"

uint64_t names_changes(void); /* rises whenever names_encode would give something else */
void names_encode(struct buf *out);
/* Adds the names that have no address yet. A line that can't be read is skipped. */
void names_decode(struct bytes text);

struct env_stream;
/* On the loop of a stream that has not connected: the "IP:port" that its name has resolved to, of IPv4 if it has one. */
bool names_resolved_for(const struct env_stream *stream, char *out, size_t max);

#endif
