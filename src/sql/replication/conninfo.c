/* conninfo.c - reads and writes PostgreSQL's connection strings.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/conninfo.h"

#include <stdlib.h>

#include "base/status.h"

#define SPACE " \t\r\n\f"

enum { CONNECT_TIMEOUT_S = 10, CONNECT_TIMEOUT_S_MAX = 3600 };

static const char *const key_names[CONNINFO_KEYS] = {
    "host",   "port",    "user",        "password",        "password_file",
    "dbname", "sslmode", "sslrootcert", "connect_timeout", "application_name",
    "options"};

struct parser {
    struct arena *arena;
    struct conninfo *out;
    struct sql_error *err;
};

static bool invalid(struct parser *p, const char *why)
{
    return sql_fail(p->err, "42601", "invalid connection string: %s", why);
}

static bool set_value(struct parser *p, struct bytes key, const char *value)
{
    for (size_t i = 0; i < CONNINFO_KEYS; i++) {
        if (!bytes_equal(key, bytes_str(key_names[i]))) continue;
        p->out->values[i] = *value != 0 ? value : NULL;
        return true;
    }
    sql_unsupported(p->err, "an option of this connection string");
    return sql_hint(p->err, "The options are host, port, user, password, password_file, dbname, sslmode, "
                            "sslrootcert, connect_timeout, application_name and options.");
}

static bool parse_pairs(struct parser *p, const char *at)
{
    for (at += strspn(at, SPACE); *at != 0; at += strspn(at, SPACE)) {
        struct bytes key = bytes_of(at, strcspn(at, SPACE "="));
        at += key.n;
        at += strspn(at, SPACE);
        if (*at != '=') return invalid(p, "a word is not followed by \"=\"");
        at += 1 + strspn(at + 1, SPACE);
        char *value = arena_zalloc(p->arena, strlen(at) + 1);
        bool quoted = *at == '\'';
        at += quoted;
        for (size_t n = 0; *at != 0 && (quoted ? *at != '\'' : strchr(SPACE, *at) == NULL); at++) {
            at += at[0] == '\\' && at[1] != 0;
            value[n++] = *at;
        }
        if (quoted && *at++ == 0) return invalid(p, "a quote is not closed");
        if (!set_value(p, key, value)) return false;
    }
    return true;
}

static bool set_escaped(struct parser *p, struct bytes key, const char *from, const char *end)
{
    char *value = arena_zalloc(p->arena, (size_t)(end - from) + 1);
    for (size_t n = 0; from < end; from++) {
        value[n++] = *from;
        if (*from != '%') continue;
        bool is_hex = end - from >= 3 && strspn(from + 1, "0123456789abcdefABCDEF") >= 2;
        value[n - 1] = (char)(is_hex ? strtol((char[]){from[1], from[2], 0}, NULL, 16) : 0);
        if (value[n - 1] == 0) return invalid(p, "a percent sign is not followed by the code of a character");
        from += 2;
    }
    return set_value(p, key, value);
}

static const char *find_or_end(const char *from, const char *end, char sign)
{
    const char *found = memchr(from, sign, (size_t)(end - from));
    return found != NULL ? found : end;
}

/* Such as `a:1,[::1]:2,c`. */
static bool parse_authority(struct parser *p, const char *at, const char *end)
{
    const char *hosts = "", *ports = "";
    for (const char *comma = ""; at < end; comma = ",") {
        const char *next = find_or_end(at, end, ',');
        bool bracketed = *at == '[';
        const char *host_end = find_or_end(at, next, bracketed ? ']' : ':'), *colon = find_or_end(host_end, next, ':');
        const char *port = colon < next ? colon + 1 : next;
        if (bracketed && host_end + 1 != colon) return invalid(p, "a host in brackets is malformed");
        hosts = arena_printf(p->arena, "%s%s%.*s", hosts, comma, (int)(host_end - at - bracketed), at + bracketed);
        ports = arena_printf(p->arena, "%s%s%.*s", ports, comma, (int)(next - port), port);
        at = next < end ? next + 1 : end;
    }
    return set_escaped(p, BYTES_LIT("host"), hosts, hosts + strlen(hosts)) && set_value(p, BYTES_LIT("port"), ports);
}

static bool parse_uri(struct parser *p, const char *at)
{
    const char *path = at + strcspn(at, "/?"), *query = path + strcspn(path, "?"), *end = query + strlen(query);
    const char *login_end = memrchr(at, '@', (size_t)(path - at));
    if (login_end == NULL && strchr(path, '@') != NULL && find_or_end(at, path, ':') != path)
        return invalid(p, "write \"/\", \"?\" and \"@\" in a password or a name as %2F, %3F and %40");
    if (login_end != NULL) {
        const char *colon = find_or_end(at, login_end, ':');
        if (!set_escaped(p, BYTES_LIT("user"), at, colon) ||
            (colon < login_end && !set_escaped(p, BYTES_LIT("password"), colon + 1, login_end)))
            return false;
        at = login_end + 1;
    }
    if (!parse_authority(p, at, path) || (path < query && !set_escaped(p, BYTES_LIT("dbname"), path + 1, query)))
        return false;
    for (at = query; at + 1 < end;) {
        const char *key = at + 1, *next = find_or_end(key, end, '&'), *equals = find_or_end(key, next, '=');
        if (equals == next) return invalid(p, "a parameter has no \"=\"");
        if (!set_escaped(p, bytes_of(key, (size_t)(equals - key)), equals + 1, next)) return false;
        at = next;
    }
    return true;
}

static bool list_servers(struct parser *p)
{
    struct conninfo *info = p->out;
    const char *hosts = info->values[CONNINFO_HOST], *ports = info->values[CONNINFO_PORT];
    if (hosts == NULL) return invalid(p, "it names no host");
    if (ports == NULL) ports = "";
    bool one_port = strchr(ports, ',') == NULL;
    for (;;) {
        struct bytes host = bytes_of(hosts, strcspn(hosts, ",")), digits = bytes_of(ports, strcspn(ports, ","));
        uint64_t port = 5432;
        if (host.n == 0 || *hosts == '/' || *hosts == '@') return sql_unsupported(p->err, "a source on a Unix socket");
        if (digits.n != 0 && (!bytes_to_u64(digits, &port) || port == 0 || port > UINT16_MAX))
            return invalid(p, "a port is no number from 1 to 65535");
        if (info->server_count == CONNINFO_HOSTS_MAX) return invalid(p, "it names too many hosts");
        struct conninfo_server *server = &info->servers[info->server_count++];
        server->host = arena_string(p->arena, host);
        server->address = arena_printf(p->arena, strchr(server->host, ':') != NULL ? "[%s]:%u" : "%s:%u", server->host,
                                       (unsigned)port);
        if (!one_port && hosts[host.n] != ports[digits.n]) return invalid(p, "its hosts and ports differ in number");
        if (hosts[host.n] == 0) return true;
        hosts += host.n + 1;
        if (!one_port) ports += digits.n + 1;
    }
}

static bool read_settings(struct parser *p)
{
    static const char *const modes[] = {"disable", "prefer", "require", "verify-ca", "verify-full"};
    struct conninfo *info = p->out;
    const char *mode = info->values[CONNINFO_SSLMODE], *timeout = info->values[CONNINFO_CONNECT_TIMEOUT];
    if (info->values[CONNINFO_USER] == NULL) return invalid(p, "it names no user");
    if (info->values[CONNINFO_PASSWORD] != NULL && info->values[CONNINFO_PASSWORD_FILE] != NULL)
        return invalid(p, "it has both a password and a password_file");
    if (info->values[CONNINFO_DBNAME] == NULL) info->values[CONNINFO_DBNAME] = info->values[CONNINFO_USER];
    if (timeout != NULL && (!bytes_to_u64(bytes_str(timeout), &info->connect_timeout_s) ||
                            info->connect_timeout_s > CONNECT_TIMEOUT_S_MAX))
        return invalid(p, "connect_timeout is no number of seconds up to 3600");
    if (info->connect_timeout_s == 0) info->connect_timeout_s = CONNECT_TIMEOUT_S;
    const char *authorities = info->values[CONNINFO_SSLROOTCERT];
    if (mode == NULL) mode = authorities != NULL && strcmp(authorities, "system") == 0 ? "verify-full" : "prefer";
    for (size_t i = 0; i < ARRAY_COUNT(modes); i++) {
        info->ssl_mode = (enum ssl_mode)i;
        if (strcmp(mode, modes[i]) == 0) return true;
    }
    return invalid(p, "sslmode is none of disable, prefer, require, verify-ca and verify-full");
}

bool conninfo_parse(const char *text, struct arena *arena, struct conninfo *out, struct sql_error *err)
{
    struct parser p = {arena, out, err};
    *out = (struct conninfo){0};
    if (strlen(text) > CONNINFO_BYTES_MAX) return invalid(&p, "it is too long");
    bool is_uri = strncmp(text, "postgres://", 11) == 0 || strncmp(text, "postgresql://", 13) == 0;
    return (is_uri ? parse_uri(&p, strchr(text, '/') + 2) : parse_pairs(&p, text)) && list_servers(&p) &&
           read_settings(&p);
}

const char *conninfo_format(const struct conninfo *info, bool with_password, struct arena *arena)
{
    struct buf text = {0};
    for (size_t i = 0; i < CONNINFO_KEYS; i++) {
        const char *value = info->values[i];
        if (value == NULL || (i == CONNINFO_PASSWORD && !with_password)) continue;
        const char *quote = strpbrk(value, SPACE "'\\") != NULL ? "'" : "";
        buf_printf(&text, "%s%s=%s", text.n != 0 ? " " : "", key_names[i], quote);
        for (; *value != 0; value++) {
            if (*value == '\'' || *value == '\\') buf_put_u8(&text, '\\');
            buf_put_u8(&text, (uint8_t)*value);
        }
        buf_printf(&text, "%s", quote);
    }
    const char *result = arena_string(arena, buf_view(&text));
    buf_deinit(&text);
    return result;
}
