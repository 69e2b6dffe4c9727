/* remote.h - a connection to another server of the PostgreSQL protocol: the source of a subscription.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   logs in, runs simple queries, and reads COPY and replication streams. Values come as text, in forms that read
 *            back exactly, and names in them carry their schemas. It uses env's streams, so it runs in the simulator.
 * Threading: one fiber at a time; calls that take `err` block it.
 * Errors:    the server's own, after which a connection that was in no COPY can go on; 08001 and 08006 if it can't be
 *            reached or is lost; 08P01 if it breaks the protocol.
 * Bounds:    one message of 64 MiB, 1 MiB of read-ahead, and 256 MiB for the rows of a query. */
#ifndef CAIRN_SQL_REPLICATION_REMOTE_H
#define CAIRN_SQL_REPLICATION_REMOTE_H

#include "sql/replication/conninfo.h"

struct env_loop;
struct sql_txn;
struct remote;

struct remote_options {
    struct env_loop *loop;
    struct sql_txn *txn; /* whose cancelling ends any wait; NULL outside a node */
    const struct conninfo *info;
    const char *application_name; /* unless the connection string has one */
    bool replication;
};

bool remote_open(const struct remote_options *options, struct remote **out, struct sql_error *err);
void remote_close(struct remote *remote);             /* does not block; NULL is fine */
unsigned remote_version(const struct remote *remote); /* the major one, such as 15 */

struct remote_rows {
    const char **values; /* row after row; NULL for NULL */
    size_t count, width;
};
/* Gives "" for NULL, and for a column that the result lacks. */
const char *remote_value(const struct remote_rows *rows, size_t row, size_t column);

/* Waits for as long as the query takes. `out` may be NULL. */
bool remote_query(struct remote *remote, const char *sql, struct arena *arena, struct remote_rows *out,
                  struct sql_error *err);

/* Runs COPY TO STDOUT or START_REPLICATION. */
bool remote_copy_begin(struct remote *remote, const char *sql, struct sql_error *err);
/* Only a replication stream gives REMOTE_WARNING. The warning is in `err`, and the stream goes on. */
enum remote_copy { REMOTE_DATA, REMOTE_NOTHING_YET, REMOTE_WARNING, REMOTE_END, REMOTE_FAILED };
/* Waits up to wait_ns for the next piece, which is valid until the next call. */
enum remote_copy remote_copy_next(struct remote *remote, uint64_t wait_ns, struct bytes *out, struct sql_error *err);
/* Does not block. The data is dropped if the server does not read. */
void remote_copy_send(struct remote *remote, struct bytes data);

const char *remote_literal(struct arena *arena, const char *text);
const char *remote_identifier(struct arena *arena, const char *name);

#endif
