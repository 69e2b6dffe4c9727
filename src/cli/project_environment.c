/* project_environment.c - see project_environment.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Docker's --env-file keeps quotes as part of a value, and a shell needs them around '&' or a blank. So no value has such a character: a URL
 * has at most one parameter, and the certificate authority is named by variables of its own. */
#include "cli/project_environment.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cli/connection.h"
#include "env/tls.h"
#include "node/address_list.h"

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

struct environment {
    const char *address, *port, *name, *user, *password, *key, *secret;
    char host[ADDRESS_BYTES];
    bool has_tls;
};

/* Only a path or a role's name can need quotes. */
__attribute__((format(printf, 2, 3))) static void put(const char *variable, const char *format, ...)
{
    char value[2 * PATH_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(value, sizeof value, format, arguments);
    va_end(arguments);
    if (value[strspn(value, ALPHANUMERIC "_-.,:/@~%+=?[]")] == 0) {
        printf("%s=%s\n", variable, value);
        return;
    }
    printf("%s='", variable);
    for (const char *c = value; *c != 0; c++) {
        if (*c == '\'') fputs("'\\'", stdout);
        putchar(*c);
    }
    printf("'\n");
    cli_error("the value of %s needs quotes: remove them for Docker's --env-file", variable);
}

static void put_url(const struct environment *e, const char *variable, const char *scheme, const char *rest)
{
    struct buf user = {0};
    for (const char *c = e->user; *c != 0; c++) {
        if (strchr(ALPHANUMERIC "_-.~", *c) != NULL) buf_put_u8(&user, (uint8_t)*c);
        else buf_printf(&user, "%%%02X", (uint8_t)*c);
    }
    buf_put_u8(&user, 0);
    put(variable, "%s://%s:%s@%s/%s", scheme, (const char *)user.p, e->password, e->address, rest);
    buf_deinit(&user);
}

static void put_databases(const struct environment *e)
{
    put_url(e, "DATABASE_URL", "postgresql", e->has_tls ? "cairn?sslmode=verify-full" : "cairn");
    put("PGHOST", "%s", e->host);
    put("PGPORT", "%s", e->port);
    put("PGDATABASE", "cairn");
    put("PGUSER", "%s", e->user);
    put("PGPASSWORD", "%s", e->password);
    put("PGSSLMODE", e->has_tls ? "verify-full" : "disable");
    put_url(e, "REDIS_URL", e->has_tls ? "rediss" : "redis", "0");
    put_url(e, "MONGODB_URI", "mongodb", e->has_tls ? "app?tls=true" : "app");
    put("CASSANDRA_CONTACT_POINTS", "%s", e->host);
    put("CASSANDRA_PORT", "%s", e->port);
    put("CASSANDRA_USERNAME", "%s", e->user);
    put("CASSANDRA_PASSWORD", "%s", e->password);
    put("CASSANDRA_SSL", e->has_tls ? "true" : "false");
}

static void put_kafka(const struct environment *e)
{
    put("KAFKA_BOOTSTRAP_SERVERS", "%s", e->address);
    put("KAFKA_SECURITY_PROTOCOL", e->has_tls ? "SASL_SSL" : "SASL_PLAINTEXT");
    put("KAFKA_SASL_MECHANISM", "SCRAM-SHA-256");
    put("KAFKA_SASL_USERNAME", "%s", e->user);
    put("KAFKA_SASL_PASSWORD", "%s", e->password);
}

static void put_aws(const struct environment *e)
{
    static const char *const endpoints[] = {"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL_DYNAMODB"};
    put("AWS_ACCESS_KEY_ID", "%s", e->key);
    put("AWS_SECRET_ACCESS_KEY", "%s", e->secret);
    put("AWS_REGION", "us-east-1");
    put("AWS_DEFAULT_REGION", "us-east-1");
    for (size_t i = 0; i < ARRAY_COUNT(endpoints); i++)
        put(endpoints[i], "%s://%s", e->has_tls ? "https" : "http", e->address);
}

/* The directory is never named: it may hold the key of a node or of an administrator, which `cairn` would log in with. */
static void put_authority(void)
{
    static const char *const variables[] = {"CAIRN_TLS",     "PGSSLROOTCERT",       "KAFKA_SSL_CA_LOCATION",
                                            "AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"};
    const char *path = connection_authority_path();
    char absolute[PATH_MAX];
    if (path == NULL) {
        put("CAIRN_TLS", "system");
        put("PGSSLROOTCERT", "system");
        return;
    }
    if (realpath(path, absolute) != NULL) path = absolute;
    struct stat found;
    bool is_file = stat(path, &found) == 0 && S_ISREG(found.st_mode);
    for (size_t i = 0; i < ARRAY_COUNT(variables); i++)
        put(variables[i], "%s%s", path, is_file ? "" : "/" TLS_AUTHORITY_FILE);
}

bool project_print_environment(const char *address, const json_t *login)
{
    static const char *const names[] = {"name", "user", "password", "key", "secret"};
    struct environment e = {.address = address, .has_tls = connection_has_tls()};
    const char **fields[] = {&e.name, &e.user, &e.password, &e.key, &e.secret};
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) {
        *fields[i] = json_string_value(json_object_get(login, names[i]));
        if (*fields[i] != NULL) continue;
        cli_error("the answer of %s has no %s", address, names[i]);
        return false;
    }
    const char *colon = strrchr(address, ':');
    ASSERT(colon != NULL);
    int bracket = address[0] == '[';
    snprintf(e.host, sizeof e.host, "%.*s", (int)(colon - address) - 2 * bracket, address + bracket);
    e.port = colon + 1;
    put_databases(&e);
    put_kafka(&e);
    put_aws(&e);
    put("CAIRN_ADDRESS", "%s", address);
    put("CAIRN_USER", "%s", e.user);
    put("CAIRN_PASSWORD", "%s", e.password);
    if (e.has_tls) put_authority();
    if (fflush(stdout) == 0 && !ferror(stdout)) return true;
    cli_error("the output can't be written: 'cairn project credentials %s' makes new credentials", e.name);
    return false;
}
