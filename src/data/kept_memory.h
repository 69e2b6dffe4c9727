/* kept_memory.h - the memory that clients keep between their requests, and that only they can give back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    counts prepared statements, cursors and the like for their project, and decides whether a client may keep more.
 *             docs/internals/memory.md explains the rule. What can be made again belongs in plan_cache.h instead.
 * Ownership:  each client remembers what it has added, and gives that back before its project is closed.
 * Threading:  any shard; nothing blocks. */
#ifndef CAIRN_DATA_KEPT_MEMORY_H
#define CAIRN_DATA_KEPT_MEMORY_H

#include <stdbool.h>
#include <stddef.h>

struct data;

/* For the text of a refusal. */
#define KEPT_MEMORY_REFUSAL "keeps too much of the node's memory"

void kept_memory_add(struct data *d, size_t bytes); /* never fails. A negated size gives memory back */
size_t kept_memory_room(const struct data *d);      /* how much more the project's clients may keep together */
/* Whether a client that keeps `held` bytes may keep `more`. */
bool kept_memory_admits(const struct data *d, size_t held, size_t more);
/* Whether `bytes` are so few that a client may keep them although it has no room. `small_bytes` is the usual bound for that. */
bool kept_memory_is_small(const struct data *d, size_t bytes, size_t small_bytes);

/* Of the whole node. */
size_t kept_memory_used(const struct data *d);
size_t kept_memory_limit(size_t memory_limit_bytes); /* 0: the node has no limit */

#endif
