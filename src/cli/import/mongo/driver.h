/* driver.h - connections of libmongoc, which knows MongoDB's addresses, logins and TLS.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   commands and replies are plain bytes, because libbson's names clash with those of document/value/bson.h.
 * Threading: calls block. One thread at a time uses a connection; all else is for the main thread. */
#ifndef CAIRN_CLI_IMPORT_MONGO_DRIVER_H
#define CAIRN_CLI_IMPORT_MONGO_DRIVER_H

#include "base/arena.h"
#include "base/status.h"

/* One session with one server: the primary, or a router. */
struct driver_connection;

struct driver_address {
    const char *hosts;    /* without the login */
    const char *database; /* NULL: it names none */
};

struct driver_login {
    const char *user, *password, *mechanism, *authority_file, *certificate_file; /* each may be NULL */
};

enum status driver_load(struct error *err); /* before all else */
enum status driver_parse(const char *uri, struct arena *arena, struct driver_address *out, struct error *err);
/* A password in the URI goes before that of `login`. */
enum status driver_open(const char *uri, struct driver_login login, struct driver_connection **out, struct error *err);
void driver_close(struct driver_connection *connection);
struct bytes driver_session_id(const struct driver_connection *connection);
/* ST_OK if the server has replied, even with an error. The reply is valid until the connection's next call. */
enum status driver_call(struct driver_connection *connection, const char *database, struct bytes command,
                        struct bytes *out_reply, struct error *err);

#endif
