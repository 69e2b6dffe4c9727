/* http_proxy.h - the proxy that the process's variables name for a service outside the cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    reads https_proxy, http_proxy and no_proxy, or else the same in capitals, as curl and Go do. A loopback address never has a proxy.
 * Threading:  any thread. */
#ifndef CAIRN_WIRE_HTTP_HTTP_PROXY_H
#define CAIRN_WIRE_HTTP_HTTP_PROXY_H

#include "env/env.h"
#include "wire/http/http_url.h"

enum { HTTP_PROXY_LOGIN_MAX = 512 };

struct http_proxy {
    char address[HTTP_ADDRESS_BYTES];
    char login_header[2 * HTTP_PROXY_LOGIN_MAX]; /* a whole line, or empty */
};

/* ST_NOT_FOUND: the service is reached directly. ST_INVALID: the variable is not "[http://][USER:PASSWORD@]HOST[:PORT]". The error never
 * has its value. */
enum status http_proxy_find(struct env *env, const struct http_url *service, struct http_proxy *out, struct error *err);

/* The host of "HOST:PORT", without the brackets of IPv6. */
const char *http_host_of_address(const char *address, char out[HTTP_ADDRESS_BYTES]);

#endif
