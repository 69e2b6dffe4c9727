/* proxy_header.h - the header of the PROXY protocol, versions 1 and 2, by which a load balancer names its client.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants: once some bytes have a verdict other than PROXY_PARTIAL, more bytes do not change it.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_PROXY_HEADER_H
#define CAIRN_WIRE_PROXY_HEADER_H

#include "base/bytes.h"

enum { PROXY_HEADER_BYTES_MAX = 4096 };

enum proxy_verdict { PROXY_ABSENT, PROXY_PARTIAL, PROXY_MALFORMED, PROXY_WHOLE };

struct proxy_header {
    size_t size;
    char client[64]; /* "host:port"; empty if it names no TCP client, as in the proxy's own health checks */
};

enum proxy_verdict proxy_header_parse(struct bytes first, struct proxy_header *out);

#endif
