/* sql_client.h - a small blocking client of the PostgreSQL protocol, for the commands of the binary.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   simple queries and COPY FROM STDIN, with values as text.
 * Threading: one thread; each call runs the client's own loop until the node has answered.
 * Errors:    ST_INVALID: the node refused the statement, and the client can go on. ST_UNAVAILABLE: the connection is
 *            lost, and the client can only be closed. */
#ifndef CAIRN_CLI_CLIENT_SQL_CLIENT_H
#define CAIRN_CLI_CLIENT_SQL_CLIENT_H

#include <signal.h>

#include "base/bytes.h"
#include "base/status.h"

struct sql_client;

struct sql_client_column {
    const char *name;
    uint32_t type; /* oid */
};

/* What a query returns. Each callback may be NULL; its arguments are borrowed. A NULL value has p == NULL. */
struct sql_client_handler {
    void (*columns)(void *ctx, const struct sql_client_column *columns, size_t count);
    void (*row)(void *ctx, const struct bytes *values, size_t count);
    void (*copy_data)(void *ctx, struct bytes data);
    void (*complete)(void *ctx, const char *tag);
    void (*notice)(void *ctx, const char *severity, const char *message);
    void *ctx;
};

enum status sql_client_open(const char *address, const char *database, struct sql_client **out, struct error *err);
/* With this login, in place of the command's. */
enum status sql_client_open_as(const char *address, const char *database, const char *user, const char *password,
                               struct sql_client **out, struct error *err);
void sql_client_close(struct sql_client *client); /* NULL is fine */

/* Runs one statement or several, until all have ended or one begins COPY FROM STDIN. The handler may be NULL. */
enum status sql_client_query(struct sql_client *client, const char *sql, const struct sql_client_handler *handler,
                             struct error *err);
const char *sql_client_sqlstate(const struct sql_client *client);      /* of the last error; "" if there was none */
const char *sql_client_error_hint(const struct sql_client *client);    /* likewise */
const char *sql_client_error_cause(const struct sql_client *client);   /* its message and detail, without its context */
const char *sql_client_error_context(const struct sql_client *client); /* lines such as "COPY t, line 3" */
size_t sql_client_error_position(const struct sql_client *client);     /* in characters of the query, from 1; 0: none */
uint64_t sql_client_elapsed_ns(const struct sql_client *client);       /* since the last query was sent */

enum sql_client_state { SQL_CLIENT_IDLE, SQL_CLIENT_IN_TRANSACTION, SQL_CLIENT_FAILED, SQL_CLIENT_LOST };
enum sql_client_state sql_client_state(const struct sql_client *client);
/* A query is canceled whenever a signal handler counts *interrupts up. At three, the client gives the connection up. The
 * caller sets it back to 0 between queries. It may be NULL. */
void sql_client_cancel_when(struct sql_client *client, const volatile sig_atomic_t *interrupts);

/* While sql_client_copying: send the data in pieces of any size, then end it. With a `failure`, nothing is kept. */
bool sql_client_copying(const struct sql_client *client);
enum status sql_client_copy_data(struct sql_client *client, struct bytes data, struct error *err);
enum status sql_client_copy_end(struct sql_client *client, const char *failure, struct error *err);

#endif
