/* ip_range.h - ranges of IP addresses in CIDR notation.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_BASE_IP_RANGE_H
#define CAIRN_BASE_IP_RANGE_H

#include "base/bytes.h"

struct ip_range {
    uint8_t address[16]; /* one of IPv4 is mapped into IPv6 */
    uint8_t bits;        /* of those 128 */
    bool is_v4;
};

/* "10.0.0.0/8" or "fd00::/8". An address without a slash is a range of one. */
bool ip_range_parse(struct bytes text, struct ip_range *out);
/* The host of "10.0.0.1:7000" or "[::1]:7000". */
bool ip_range_of_peer(const char *peer, struct ip_range *out);
/* A range of IPv6, even ::/0, has no address of IPv4. */
bool ip_range_has(const struct ip_range *range, const struct ip_range *host);

#endif
