/* resp_block.h - commands that wait until there is something to answer.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    tries the command's op; while it answers nil, awaits a change (REQUEST_AWAIT), and tries again. What a command
 *             waits for its builder says (struct command_wait), so this serves every kind of them.
 * Ends:       with the reply, at its timeout (nil), by CLIENT UNBLOCK, or with its connection: then it asks for nothing more.
 * Threading:  the door's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_BLOCK_H
#define CAIRN_WIRE_RESP_RESP_BLOCK_H

#include "wire/resp/resp_internal.h"

/* What a connection waits in. */
struct resp_block {
    bool asked; /* by its command; else it is about to be answered */
    void (*end)(struct resp_block *b, const char *error);
    void (*abandon)(struct resp_block *b);
};
static inline bool resp_conn_blocked(const struct resp_conn *c) { return c->block != NULL && c->block->asked; }

/* A command whose builder says that it may wait. Nothing is pending on the connection. */
void resp_block_start(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                      const struct point *at);
/* Likewise of a command that was built with a command_wait.pop_type (resp_pop.c). */
void resp_pop_start(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                    const struct command_op *built);
/* Ends the waiting of a blocked connection: with nil, or with an error that stays valid. If it is just being
 * served, it gets what it waited for all the same. */
static inline void resp_block_end(struct resp_conn *c, const char *error) { c->block->end(c->block, error); }
/* The connection is being closed. */
static inline void resp_block_abandon(struct resp_conn *c)
{
    struct resp_block *b = c->block;
    c->block = NULL;
    b->abandon(b);
}

#endif
