/* http_url.c - the URL of a service outside the cluster.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/http/http_url.h"

#include <stdio.h>
#include <strings.h>

#include "base/status.h"

static bool take_prefix(struct bytes *text, struct bytes prefix)
{
    if (text->n < prefix.n || memcmp(text->p, prefix.p, prefix.n) != 0) return false;
    *text = bytes_of(text->p + prefix.n, text->n - prefix.n);
    return true;
}

/* Takes all that precedes the first of the characters in `ends`. */
static struct bytes take_until(struct bytes *text, const char *ends)
{
    struct bytes taken = bytes_of(text->p, 0);
    while (taken.n < text->n && strchr(ends, text->p[taken.n]) == NULL) taken.n++;
    *text = bytes_of(text->p + taken.n, text->n - taken.n);
    return taken;
}

bool http_url_parse(struct bytes text, struct http_url *out)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] <= ' ' || text.p[i] >= 127) return false;
    bool is_https = take_prefix(&text, BYTES_LIT("https://"));
    if (!is_https && !take_prefix(&text, BYTES_LIT("http://"))) return false;

    bool is_ipv6 = take_prefix(&text, BYTES_LIT("["));
    struct bytes name = take_until(&text, is_ipv6 ? "/?#@[]" : "/?#@[]:");
    if (name.n == 0 || name.n + sizeof "[]:65535" > HTTP_ADDRESS_BYTES) return false;
    if (is_ipv6 && !take_prefix(&text, BYTES_LIT("]"))) return false;
    if (is_ipv6) name = bytes_of(name.p - 1, name.n + 2);

    uint64_t default_port = is_https ? 443 : 80, port = default_port;
    if (take_prefix(&text, BYTES_LIT(":")) && !bytes_to_u64(take_until(&text, "/"), &port)) return false;
    if (port == 0 || port > UINT16_MAX || (text.n != 0 && text.p[0] != '/')) return false;

    *out = (struct http_url){is_https, .path = text};
    snprintf(out->address, sizeof out->address, "%.*s:%u", (int)name.n, (const char *)name.p, (unsigned)port);
    memcpy(out->host, out->address, port == default_port ? name.n : sizeof out->host);
    return true;
}

bool http_url_same_origin(const struct http_url *a, const struct http_url *b)
{
    return a->is_https == b->is_https && strcasecmp(a->address, b->address) == 0;
}
