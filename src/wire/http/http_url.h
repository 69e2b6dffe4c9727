/* http_url.h - the URL of a service outside the cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_HTTP_HTTP_URL_H
#define CAIRN_WIRE_HTTP_HTTP_URL_H

#include "base/bytes.h"

enum { HTTP_ADDRESS_BYTES = 300 };

struct http_url {
    bool is_https;
    char address[HTTP_ADDRESS_BYTES]; /* HOST:PORT, to connect to */
    /* For the Host header, which a signature covers. It lacks the scheme's default port, as some services drop that port before
     * they check the signature. */
    char host[HTTP_ADDRESS_BYTES];
    struct bytes path; /* with its query; empty, or begins with '/'. Borrowed from the text */
};

/* Reads "http://HOST[:PORT][/PATH]", or the same with https. A user's name before the host is refused. */
bool http_url_parse(struct bytes text, struct http_url *out);
/* Whether the two have the same scheme, host and port. */
bool http_url_same_origin(const struct http_url *a, const struct http_url *b);

#endif
