/* tracking.h - CLIENT TRACKING: tells clients which of the keys that they cache have changed. README.md has the rules.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Cost:      a connection that does not track tests `tracker` for NULL, which callers do unless a function says otherwise.
 * Threading: the front end's shard. */
#ifndef CAIRN_WIRE_RESP_TRACKING_TRACKING_H
#define CAIRN_WIRE_RESP_TRACKING_TRACKING_H

#include "wire/resp/resp_program.h"

/* ---- a command's way ---- */

/* Also for CLIENT TRACKING on any connection. False: the command is held until its table's feed has started. */
bool tracking_admit(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);
/* A data command has begun, or was answered at once. */
void tracking_note_command(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);
void tracking_note_op(struct resp_conn *c, const struct op *op); /* of the EXEC that begins */
void tracking_cover_command(struct resp_conn *c);                /* its reads count, whatever CLIENT CACHING has said */
/* A program of any connection is about to run a command. The front end's `tracking` is not NULL. */
void tracking_note_call(struct resp_program *p, const struct command *command, const struct bytes *argv, size_t argc);
/* Its script has read something. Clients cache the reply under the keys that they have declared, read or not. */
void tracking_note_declared(struct resp_program *p, const struct bytes *keys, size_t count);
void tracking_note_write(struct resp_conn *c, const struct request *r); /* it has ended with ST_OK */
void tracking_note_commit(struct resp_conn *c, struct resp_program *p); /* its transaction has committed */
void tracking_end_command(struct resp_conn *c);                         /* the next one may be parsed */
void tracking_send(struct resp_conn *c);                                /* in the connection's turn */

bool tracking_covers_command(const struct resp_conn *c); /* the client may cache what it reads */
bool tracking_hides_own_writes(const struct resp_conn *c);

/* ---- for any connection and front end ---- */

void tracking_stop(struct resp_conn *c);
void tracking_detach(struct resp_conn *c); /* it leaves its front end, so nothing is redirected to it any more */
void tracking_check_grants(struct resp_conn *c);
const char *tracking_flags(const struct resp_conn *c); /* for CLIENT LIST */
int64_t tracking_redirect(const struct resp_conn *c);  /* as CLIENT GETREDIR */

struct tracking_counts {
    size_t clients, keys, items, prefixes;
};
struct tracking_counts tracking_count(const struct resp_door *d);
void tracking_tick(struct resp_door *d);
void tracking_free(struct resp_door *d); /* once it has no connections */

#endif
