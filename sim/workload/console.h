/* console.h - a Redis or SQL client in the simulated world that is told what to send: for demonstrations and scripted tests.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the caller's memory, which must outlive the world; nothing to release. */
#ifndef CAIRN_SIM_CONSOLE_H
#define CAIRN_SIM_CONSOLE_H

#include "sim/world/world.h"

enum { CONSOLE_REPLIES_MAX = 4 };

struct console {
    struct world *world;
    struct env_loop *loop;
    struct env_stream *stream;
    const char *address;
    const char *
        database; /* set it after console_init for SQL: a reply is then the last row's first value, a tag or an error */
    bool logged_in, has_row;
    bool reconnects; /* set it to send the next command on a new connection */
    struct buf in;
    char ask[300];
    unsigned expected, got;
    char replies[CONSOLE_REPLIES_MAX][300]; /* the texts of each, with blanks between */
    bool answered;
    uint64_t wall_ms; /* of the last answer */
};

/* On a new machine named `host`. The world has to run once before the first command. */
void console_init(struct console *c, struct world *w, const char *host, const char *address);
/* `count` inline commands, separated by CR LF. */
void console_send(struct console *c, const char *commands, unsigned count);
/* Runs the world until all are answered; returns the last reply, or "no answer". */
const char *console_wait(struct console *c);
const char *console_ask(struct console *c, const char *commands, unsigned count); /* both */

#endif
