/* resp_salt.h - commands on the salted keys of ordinary tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a command on such a key is executed on the table of its parts (resp_dealt.h), which is the connection's table for as long as the
 *             command is. While the key's value moves the command waits, unexecuted, at the front of the input.
 * Exactness:  does not rest on this. A door whose catalog is old meets a sealed key or part, and its client is told TRYAGAIN.
 * Threading:  the door's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_SALT_H
#define CAIRN_WIRE_RESP_RESP_SALT_H

#include "wire/resp/resp_internal.h"

enum salt_route {
    SALT_ROUTE_TABLE,    /* it names no salted key */
    SALT_ROUTE_PARTS,    /* the connection is on the key's parts now, until resp_salt_leave */
    SALT_ROUTE_WAIT,     /* it comes again */
    SALT_ROUTE_ANSWERED, /* with an error */
};
/* Of a data command, on a connection whose table has salted keys. */
enum salt_route resp_salt_enter(struct resp_conn *c, const struct command *command, const struct bytes *argv,
                                size_t argc);
void resp_salt_leave(struct resp_conn *c); /* nothing if it is on its own table */

/* A request for parts has ended. That their table was dropped means that the key was unsalted. */
void resp_salt_ended(struct request *r);

/* A command that blocks is woken by the seal of its stream, on any table; one on the parts of streams may meet a cutover. If it is short
 * it is kept while it runs, so that … */
void resp_salt_keep(struct resp_conn *c, const struct bytes *argv, size_t argc);
/* … having ended with that status and executed nothing, it can go back to the front of the input. True: it has, and needs no reply. */
bool resp_salt_again(struct resp_conn *c, enum status st);

/* Would FLUSHDB, or FLUSHALL, meet a salted key? Then the error is written. */
bool resp_salt_refuses_flush(struct resp_conn *c, bool all_tables);

#endif
