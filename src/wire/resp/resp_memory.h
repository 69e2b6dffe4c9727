/* resp_memory.h - what a connection holds in memory, and when it is closed for that.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    reports to the node's budget (wire/budget.h) a connection's input, MULTI queue, watched keys, commands under way and
 *             unsent replies; closes the connections that the budget evicts, and those that stop in the middle of a command.
 * Errors:     an evicted client is told why, unless it is in the middle of a reply: -OOM if all that was executed for it has been
 *             answered, else -UNKNOWN.
 * Threading:  the door's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_MEMORY_H
#define CAIRN_WIRE_RESP_RESP_MEMORY_H

#include "wire/resp/resp_internal.h"

void resp_memory_report(struct resp_conn *c);

/* All that it holds but for its transaction and its output. */
static inline size_t resp_memory_of_input(const struct resp_conn *c)
{
    return c->in.cap + c->room.cap + c->parser.argv_cap * sizeof(struct bytes) + c->parser.scratch.cap +
           c->watch_keys.cap + c->pending_bytes + c->barrier_bytes + c->subscribed_bytes;
}

/* After anything that may have changed what the connection holds. It, or others, may be evicted: that empties their output, and sets
 * `kill`. For small commands this is a few additions. */
static inline void resp_memory_count(struct resp_conn *c)
{
    if (resp_memory_of_input(c) + c->out.n >= BUDGET_STEP || c->holder.bytes != 0 || c->txn != NULL ||
        link_linked(&c->late))
        resp_memory_report(c);
}

/* What a barrier that begins now keeps: a copy of its arguments, and EXEC the transaction. */
size_t resp_memory_of_command(const struct resp_conn *c);
/* A barrier keeps so many more bytes of results. False: nobody is left to read them. */
bool resp_memory_gather(struct resp_cmd *cmd, size_t bytes);
/* Before it moves to another project: it counts for this one no longer. */
void resp_memory_leave_project(struct resp_conn *c);
/* The connection is being closed: it holds nothing any more, and is told if it was evicted. */
void resp_memory_close(struct resp_conn *c);
/* With each tick of the door: closes those that have left a command unfinished for config.sender_ns. */
void resp_memory_tick(struct resp_door *d);

#endif
