/* project_environment.c - see project_environment.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Docker's --env-file keeps quotes as part of a value, and a shell needs them around '&' or a blank. So no value has such a character: a URL
 * has at most one parameter, and the certificate authority is named by variables of its own.
 *
 * A variable lists all nodes only if every client that reads it takes a list. libpq does, but node-postgres, Prisma and SQLAlchemy read
 * DATABASE_URL and PGHOST too, and take one host. So does each Redis URL, and a script that puts CAIRN_ADDRESS into a URL. Those lists
 * have variables of their own. */
#include "cli/project/project_environment.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cli/connection.h"
#include "env/tls.h"
#include "node/address_list.h"
#include "wire/s3/s3_endpoint.h"

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define ASK_NS       (10 * NS_PER_S)

struct environment {
    const char *address, *port, *name, *user, *password, *key, *secret;
    char host[ADDRESS_BYTES];
    char nodes[ADDRESS_LIST_MAX * (ADDRESS_BYTES + 1)]; /* `address` and the other nodes', with commas */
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

static void put_url(const struct environment *e, const char *variable, const char *scheme, const char *hosts,
                    const char *rest)
{
    struct buf user = {0};
    for (const char *c = e->user; *c != 0; c++) {
        if (strchr(ALPHANUMERIC "_-.~", *c) != NULL) buf_put_u8(&user, (uint8_t)*c);
        else buf_printf(&user, "%%%02X", (uint8_t)*c);
    }
    buf_put_u8(&user, 0);
    put(variable, "%s://%s:%s@%s/%s", scheme, (const char *)user.p, e->password, hosts, rest);
    buf_deinit(&user);
}

static void put_databases(const struct environment *e)
{
    const char *database = e->has_tls ? "cairn?sslmode=verify-full" : "cairn";
    put_url(e, "DATABASE_URL", "postgresql", e->address, database);
    put_url(e, "DATABASE_NODES_URL", "postgresql", e->nodes, database);
    put("PGHOST", "%s", e->host);
    put("PGPORT", "%s", e->port);
    put("PGDATABASE", "cairn");
    put("PGUSER", "%s", e->user);
    put("PGPASSWORD", "%s", e->password);
    put("PGSSLMODE", e->has_tls ? "verify-full" : "disable");
    put_url(e, "REDIS_URL", e->has_tls ? "rediss" : "redis", e->address, "0");
    put("REDIS_NODES", "%s", e->nodes);
    put_url(e, "MONGODB_URI", "mongodb", e->nodes, e->has_tls ? "app?tls=true" : "app");
    put("CASSANDRA_CONTACT_POINTS", "%s", e->host);
    put("CASSANDRA_PORT", "%s", e->port);
    put("CASSANDRA_NODES", "%s", e->nodes);
    put("CASSANDRA_USERNAME", "%s", e->user);
    put("CASSANDRA_PASSWORD", "%s", e->password);
    put("CASSANDRA_SSL", e->has_tls ? "true" : "false");
}

static void put_kafka(const struct environment *e)
{
    put("KAFKA_BOOTSTRAP_SERVERS", "%s", e->nodes);
    put("KAFKA_SECURITY_PROTOCOL", e->has_tls ? "SASL_SSL" : "SASL_PLAINTEXT");
    put("KAFKA_SASL_MECHANISM", "SCRAM-SHA-256");
    put("KAFKA_SASL_USERNAME", "%s", e->user);
    put("KAFKA_SASL_PASSWORD", "%s", e->password);
}

static void put_aws(const struct environment *e)
{
    const char *scheme = e->has_tls ? "https" : "http";
    struct buf path = {0};
    s3_endpoint_put_path(e->name, e->host, &path);
    put("AWS_ACCESS_KEY_ID", "%s", e->key);
    put("AWS_SECRET_ACCESS_KEY", "%s", e->secret);
    put("AWS_REGION", "us-east-1");
    put("AWS_DEFAULT_REGION", "us-east-1");
    put("AWS_ENDPOINT_URL", "%s://%s%.*s", scheme, e->address, (int)path.n, (const char *)path.p);
    put("AWS_ENDPOINT_URL_S3", "%s://%s%.*s", scheme, e->address, (int)path.n, (const char *)path.p);
    put("AWS_ENDPOINT_URL_DYNAMODB", "%s://%s", scheme, e->address);
    buf_deinit(&path);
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

/* A node's address for the clients of a network; "" is the nodes' own. NULL: it has none there. */
static const char *address_in(const json_t *node, const char *network)
{
    return json_string_value(network[0] == 0 ? json_object_get(node, "address")
                                             : json_object_get(json_object_get(node, "networks"), network));
}

/* NULL: no node has that address. */
static const char *network_of(const json_t *nodes, const char *address)
{
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        json_t *node = json_array_get(nodes, i), *value;
        const char *network, *own = address_in(node, "");
        if (own != NULL && strcmp(own, address) == 0) return "";
        json_object_foreach(json_object_get(node, "networks"), network, value)
        {
            if (json_is_string(value) && strcmp(json_string_value(value), address) == 0) return network;
        }
    }
    return NULL;
}

/* An address that is no node's is that of a load balancer or a tunnel, behind which the nodes may be out of reach. It then stands alone. */
static void find_nodes(struct environment *e)
{
    struct buf body = {0};
    struct error ignored;
    int status = cli_http(e->address, "GET", "/api/project", (struct bytes){0}, ASK_NS, &body, &ignored);
    json_t *page = status == 200 ? json_loadb((const char *)body.p, body.n, 0, NULL) : NULL;
    const json_t *nodes = json_object_get(page, "nodes");
    const char *network = network_of(nodes, e->address);
    size_t length = (size_t)snprintf(e->nodes, ADDRESS_BYTES, "%s", e->address), count = 1;
    for (size_t i = 0; network != NULL && i < json_array_size(nodes) && count < ADDRESS_LIST_MAX; i++) {
        const char *other = address_in(json_array_get(nodes, i), network);
        if (other == NULL || strcmp(other, e->address) == 0 || strlen(other) >= ADDRESS_BYTES) continue;
        length += (size_t)snprintf(e->nodes + length, sizeof e->nodes - length, ",%s", other);
        count++;
    }
    json_decref(page);
    buf_deinit(&body);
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
    find_nodes(&e);
    put_databases(&e);
    put_kafka(&e);
    put_aws(&e);
    put("CAIRN_ADDRESS", "%s", address);
    put("CAIRN_NODES", "%s", e.nodes);
    put("CAIRN_USER", "%s", e.user);
    put("CAIRN_PASSWORD", "%s", e.password);
    if (e.has_tls) put_authority();
    if (fflush(stdout) == 0 && !ferror(stdout)) return true;
    cli_error("the output can't be written: 'cairn project credentials %s' makes new credentials", e.name);
    return false;
}
