/* resp_txn.h - MULTI, EXEC, DISCARD, WATCH, UNWATCH.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    commands after MULTI are checked and built when they arrive, as Redis does; EXEC sends all ops of data
 * commands, with the watched versions, as one MULTI op to their one slot, where it is applied at one place in the log.
 *             Commands of the connection itself (PING, TIME, …) are executed when EXEC's result is there, in their
 * place; so are those that take requests of their own (COMMAND_APART, DBSIZE, KEYS …), which are no part of what is atomic. Slots:      if the keys, watched ones too, lie in several slots, the op runs as a transaction (resp_across.h) or is refused with CROSSSLOT. Bounds:     txn_commands_max
 * commands; their bytes: limits.command_max. Beyond: an error, and EXEC is refused. Threading:  the door's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_TXN_H
#define CAIRN_WIRE_RESP_RESP_TXN_H

#include "wire/resp/resp_internal.h"

bool resp_txn_is_open(const struct resp_conn *c);    /* after WATCH or MULTI */
bool resp_txn_is_running(const struct resp_conn *c); /* a WATCH or an EXEC has no reply yet */
void resp_txn_begin(struct resp_conn *c, const struct bytes *argv, size_t argc); /* MULTI */
void resp_txn_exec(struct resp_conn *c, const struct bytes *argv, size_t argc);  /* a barrier */
void resp_txn_discard(struct resp_conn *c, const struct bytes *argv, size_t argc);
void resp_txn_watch(struct resp_conn *c, const struct bytes *argv, size_t argc); /* a barrier */
void resp_txn_unwatch(struct resp_conn *c, const struct bytes *argv, size_t argc);

void resp_txn_queue(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);
void resp_txn_spoil(struct resp_conn *c); /* a command was wrong: EXEC will be refused */
/* Answers a command that the node has no catalog or table for. An EXEC that depends on it is refused too, even once that is there. */
void resp_txn_refuse_early(struct resp_conn *c, const struct command *command, const char *why);
void resp_txn_drop(struct resp_conn *c);
void resp_watch_drop(struct resp_conn *c);
size_t resp_txn_count(const struct resp_conn *c);
size_t resp_txn_bytes(const struct resp_conn *c); /* that its queue takes; 0: no MULTI */
bool resp_txn_writes(const struct resp_conn *c);  /* a command that writes is queued */

/* An EXEC in steps: one of them begins, has ended (reply is borrowed), or the connection is gone. */
void resp_steps_begin(struct steps *s, struct resp_cmd *step);
void resp_steps_end(struct steps *s, struct bytes reply);
void resp_steps_lost(struct steps *s);

#endif
