/* ip_range.c - ranges of IP addresses in CIDR notation.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/ip_range.h"

#include <arpa/inet.h>

bool ip_range_parse(struct bytes text, struct ip_range *out)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    char host[INET6_ADDRSTRLEN] = "";
    size_t length = 0;
    while (length < text.n && text.p[length] != '/') length++;
    if (length == 0 || length >= sizeof host || length + 1 == text.n || memchr(text.p, 0, length) != NULL) return false;
    memcpy(host, text.p, length);
    memcpy(out->address, mapped, sizeof mapped);
    bool is_dotted = inet_pton(AF_INET, host, out->address + sizeof mapped) == 1;
    if (!is_dotted && inet_pton(AF_INET6, host, out->address) != 1) return false;
    unsigned bits_max = is_dotted ? 32 : 128, bits = length == text.n ? bits_max : 0;
    for (size_t i = length + 1; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '9') return false;
        bits = bits * 10 + (unsigned)(text.p[i] - '0');
        if (bits > bits_max) return false;
    }
    out->bits = (uint8_t)(bits + 128 - bits_max);
    out->is_v4 = out->bits >= 96 && memcmp(out->address, mapped, sizeof mapped) == 0;
    return true;
}

bool ip_range_of_peer(const char *peer, struct ip_range *out)
{
    const char *colon = strrchr(peer, ':');
    if (colon == NULL) return false;
    struct bytes host = bytes_of(peer, (size_t)(colon - peer));
    return ip_range_parse(host.n > 2 && host.p[0] == '[' ? bytes_of(host.p + 1, host.n - 2) : host, out);
}

bool ip_range_has(const struct ip_range *range, const struct ip_range *host)
{
    for (size_t bit = 0; bit < range->bits; bit++)
        if (((range->address[bit / 8] ^ host->address[bit / 8]) & (0x80 >> bit % 8)) != 0) return false;
    return range->is_v4 == host->is_v4;
}
