/* http_proxy.c - the proxy that the process's variables name for a service outside the cluster.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/http/http_proxy.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <strings.h>

#include "base/base64.h"
#include "base/hex.h"
#include "env/variable.h"

#define LOOPBACK "localhost,127.0.0.0/8,::1"

const char *http_host_of_address(const char *address, char out[HTTP_ADDRESS_BYTES])
{
    const char *colon = strrchr(address, ':');
    ASSERT(colon != NULL);
    int brackets = address[0] == '[';
    snprintf(out, HTTP_ADDRESS_BYTES, "%.*s", (int)(colon - address) - 2 * brackets, address + brackets);
    return out;
}

/* ---- exceptions ---- */

/* Returns its number of bits, or 0 if the text is no IP address. */
static unsigned parse_ip(const char *text, uint8_t out[16])
{
    return inet_pton(AF_INET, text, out) == 1 ? 32 : inet_pton(AF_INET6, text, out) == 1 ? 128 : 0;
}

/* `range` is an address, perhaps with "/BITS". It is changed. */
static bool is_in_range(const char *host, char *range)
{
    uint8_t own[16], first[16];
    uint64_t width = parse_ip(host, own), bits = width;
    char *slash = strchr(range, '/');
    if (slash != NULL) *slash = 0;
    if (slash != NULL && !bytes_to_u64(bytes_str(slash + 1), &bits)) return false;
    if (width == 0 || parse_ip(range, first) != width || bits > width) return false;
    for (unsigned i = 0; i < bits; i++)
        if (((own[i / 8] ^ first[i / 8]) & 0x80 >> i % 8) != 0) return false;
    return true;
}

static bool is_in_domain(const char *name, const char *domain)
{
    domain += strspn(domain, "*.");
    size_t length = strlen(name), suffix = strlen(domain);
    return suffix != 0 && suffix <= length && strcasecmp(name + length - suffix, domain) == 0 &&
           (suffix == length || name[length - suffix - 1] == '.');
}

/* An entry is "*", a domain with or without a port, an IP address, or a range of them. */
static bool is_listed(const char *list, const char *address)
{
    char host[HTTP_ADDRESS_BYTES], entry[HTTP_ADDRESS_BYTES];
    http_host_of_address(address, host);
    for (size_t length; list != NULL && *list != 0; list += length + (list[length] != 0)) {
        length = strcspn(list, ", ");
        snprintf(entry, sizeof entry, "%.*s", (int)length, list);
        if (strcmp(entry, "*") == 0 || is_in_domain(host, entry) || is_in_domain(address, entry)) return true;
        if (is_in_range(host, entry)) return true;
    }
    return false;
}

/* ---- the proxy ---- */

static bool take_login(struct bytes escaped, struct http_proxy *out)
{
    uint8_t login[HTTP_PROXY_LOGIN_MAX];
    char encoded[HTTP_PROXY_LOGIN_MAX * 3 / 2];
    size_t size = 0;
    if (escaped.n >= sizeof login) return false;
    for (size_t i = 0; i < escaped.n; i++, size++) {
        if (escaped.p[i] == '%' && i + 2 < escaped.n && hex_parse(bytes_of(escaped.p + i + 1, 2), login + size, 1))
            i += 2;
        else login[size] = escaped.p[i];
    }
    if (memchr(escaped.p, ':', escaped.n) == NULL) login[size++] = ':';
    base64_format(bytes_of(login, size), encoded);
    snprintf(out->login_header, sizeof out->login_header, "Proxy-Authorization: Basic %s\r\n", encoded);
    return true;
}

static bool parse_proxy(const char *text, struct http_proxy *out)
{
    char plain[HTTP_ADDRESS_BYTES + 16];
    struct http_url url;
    if (strncasecmp(text, "http://", strlen("http://")) == 0) text += strlen("http://");
    const char *at = strrchr(text, '@');
    *out = (struct http_proxy){0};
    if (strstr(text, "://") != NULL || (at != NULL && !take_login(bytes_of(text, (size_t)(at - text)), out)))
        return false;
    snprintf(plain, sizeof plain, "http://%s", at != NULL ? at + 1 : text);
    if (!http_url_parse(bytes_str(plain), &url) || url.path.n > 1) return false;
    memcpy(out->address, url.address, sizeof out->address);
    return true;
}

static const char *either_variable(struct env *env, const char *first, const char *second)
{
    const char *value = env_variable(env, first);
    return value != NULL ? value : env_variable(env, second);
}

enum status http_proxy_find(struct env *env, const struct http_url *service, struct http_proxy *out, struct error *err)
{
    const char *name = service->is_https ? "HTTPS_PROXY" : "HTTP_PROXY";
    const char *value = either_variable(env, service->is_https ? "https_proxy" : "http_proxy", name);
    if (value == NULL || is_listed(LOOPBACK, service->address) ||
        is_listed(either_variable(env, "no_proxy", "NO_PROXY"), service->address))
        return ST_NOT_FOUND;
    if (parse_proxy(value, out)) return ST_OK;
    return error_set(err, ST_INVALID, "$%s is not of the form http://[USER:PASSWORD@]HOST[:PORT]", name);
}
