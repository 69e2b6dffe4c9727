/* conninfo.h - PostgreSQL's connection strings: `host=a dbname=b`, or `postgres://user:password@a/b`.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   says where a source is and how to log in. Nothing comes from the environment, and the caller reads a password_file.
 * Threading: pure.
 * Errors:    they quote nothing of the string, as any part of a malformed one may belong to the password. */
#ifndef CAIRN_SQL_REPLICATION_CONNINFO_H
#define CAIRN_SQL_REPLICATION_CONNINFO_H

#include "base/arena.h"
#include "scalar/value/error.h"

enum { CONNINFO_BYTES_MAX = 4096, CONNINFO_HOSTS_MAX = 16 };

enum conninfo_key {
    CONNINFO_HOST,
    CONNINFO_PORT,
    CONNINFO_USER,
    CONNINFO_PASSWORD,
    CONNINFO_PASSWORD_FILE,
    CONNINFO_DBNAME,
    CONNINFO_SSLMODE,
    CONNINFO_SSLROOTCERT,
    CONNINFO_CONNECT_TIMEOUT,
    CONNINFO_APPLICATION_NAME,
    CONNINFO_OPTIONS,
    CONNINFO_KEYS
};

enum ssl_mode { SSL_DISABLE, SSL_PREFER, SSL_REQUIRE, SSL_VERIFY_CA, SSL_VERIFY_FULL };

struct conninfo {
    const char *values[CONNINFO_KEYS]; /* NULL: not given. There is always a host, a user and a database */
    /* These follow from the values. */
    struct conninfo_server {
        const char *host, *address; /* the address is HOST:PORT */
    } servers[CONNINFO_HOSTS_MAX];
    size_t server_count;
    enum ssl_mode ssl_mode;
    uint64_t connect_timeout_s;
};

bool conninfo_parse(const char *text, struct arena *arena, struct conninfo *out, struct sql_error *err);
const char *conninfo_format(const struct conninfo *info, bool with_password, struct arena *arena); /* as KEY=VALUE */

#endif
