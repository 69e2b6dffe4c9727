/* pg_internal.h - one connection of the PostgreSQL front end.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_PG_PG_INTERNAL_H
#define CAIRN_WIRE_PG_PG_INTERNAL_H

#include "data/data.h"
#include "format/pg_message.h"
#include "sql/session/session.h"
#include "wire/admission.h"
#include "wire/pg/pg_server.h"

struct pg_connection {
    struct connection base;
    struct sql_session *session;        /* NULL until the start-up message has come */
    struct pg_replication *replication; /* NULL: it is no replication connection */

    bool skipping;     /* after an error in the extended protocol, until Sync */
    bool simple;       /* the message being handled is a simple query */
    bool is_call;      /* … or a function call */
    bool has_streamed; /* it has started a stream of changes, whose duration is no latency */
    bool holds_output; /* the client has yet to ask for it, by Sync or Flush */
    struct arena scratch;
    struct arena decoded;       /* the texts of the message being handled, if the client's encoding is not UTF-8 */
    struct admission_turn turn; /* from a large message until the session is ready again */
};

/* ---- pg_server.c ---- */

/* Takes the next whole message, which is valid until the next call; false if there is none yet. */
bool pg_next_message(struct pg_connection *connection, struct pg_message *out);
/* The message after that, if it has come already. pg_next_message then gives it without moving the previous one. */
bool pg_peek_message(const struct pg_connection *connection, struct pg_message *out);
/* The same for what had come when the connection was closed. */
bool pg_next_message_after_close(struct pg_connection *connection, struct pg_message *out);
/* These two block, and fail if the client is gone or the statement is cancelled. */
bool pg_wait_for_message(struct pg_connection *connection, struct pg_message *out, struct sql_error *err);
bool pg_send_if_full(struct pg_connection *connection, struct sql_error *err);
bool pg_wait_until_drained(struct pg_connection *connection, struct sql_error *err);
/* For a caller that must not yield. It ends the connection of a client that has fallen too far behind. */
void pg_send_without_waiting(struct pg_connection *connection);
/* Sends a FATAL error, if there is a cause, and closes the stream. The connection is freed later. */
void pg_close(struct pg_connection *connection, const struct sql_error *cause);

/* ---- pg_startup.c, pg_protocol.c, pg_output.c ---- */

/* pg_login.c. Blocks. The message that the caller was handling is not valid afterwards. */
bool pg_log_in(struct pg_connection *connection, const char *user, bool offers_token, struct sql_error *err);
void pg_confirm_login(struct pg_connection *connection); /* AuthenticationOk */
/* The session is made before the login, so the connection enters the project of the user that it claims to be, as nobody. */
bool pg_enter_project(struct pg_connection *connection, const char *user, struct sql_error *err);
/* Turns a string of the message being handled from the client's encoding into UTF-8. It may yield. */
bool pg_decode_string(struct pg_connection *connection, const char **string, struct sql_error *err);
void pg_handle_startup(struct pg_connection *connection, struct bytes body);
void pg_handle_message(struct pg_connection *connection, const struct pg_message *message);

int pg_client_charset(const struct pg_connection *connection);
extern const struct sql_frontend pg_frontend;
void pg_put_error(struct pg_connection *connection, char type, const char *severity, const struct sql_error *error);
void pg_put_description(struct pg_connection *connection, const struct sql_result_shape *shape);
bool pg_put_notifications(struct pg_connection *connection); /* some; true if there may be more */
void pg_put_ready(struct pg_connection *connection);

#endif
