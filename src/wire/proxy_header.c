/* proxy_header.c - parses the header of the PROXY protocol.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Version 1 is the line "PROXY TCP4|TCP6 source destination source-port destination-port", or one that begins "PROXY UNKNOWN".
 * Version 2 is big-endian:
 *
 *   offset  size  meaning
 *   0       12    the signature
 *   12      1     0x20: the proxy's own connection; 0x21: a client's
 *   13      1     the address family, and the transport in the low half
 *   14      2     the size of the rest: the same four fields as in version 1, and then extensions, which are skipped */
#include "wire/proxy_header.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "base/status.h"

#define V1_SIGNATURE BYTES_LIT("PROXY ")
#define V2_SIGNATURE BYTES_LIT("\r\n\r\n\0\r\nQUIT\n")

enum { V1_BYTES_MAX = 107, V2_FIXED_BYTES = 16 };
enum { V2_LOCAL = 0x20, V2_PROXY = 0x21, V2_TCP4 = 0x11, V2_TCP6 = 0x21, V2_FAMILY_MAX = 3, V2_TRANSPORT_MAX = 2 };
enum { WORD_FAMILY, WORD_SOURCE, WORD_DESTINATION, WORD_SOURCE_PORT, WORD_DESTINATION_PORT, WORD_COUNT };

static void name_client(int family, const uint8_t *address, uint64_t port, struct proxy_header *out)
{
    char host[INET6_ADDRSTRLEN] = "";
    inet_ntop(family, address, host, sizeof host);
    snprintf(out->client, sizeof out->client, family == AF_INET6 ? "[%s]:%u" : "%s:%u", host, (unsigned)port);
}

static bool parse_port(const char *text, uint64_t *out)
{
    return bytes_to_u64(bytes_str(text), out) && *out <= UINT16_MAX;
}

static bool parse_words(char *rest, struct proxy_header *out)
{
    const char *words[WORD_COUNT];
    for (size_t i = 0; i < WORD_COUNT; i++) words[i] = rest != NULL ? strsep(&rest, " ") : "";
    if (strcmp(words[WORD_FAMILY], "UNKNOWN") == 0) return true;
    int family = strcmp(words[WORD_FAMILY], "TCP6") == 0 ? AF_INET6 : AF_INET;
    if (rest != NULL || (family == AF_INET && strcmp(words[WORD_FAMILY], "TCP4") != 0)) return false;
    uint8_t address[16];
    uint64_t port;
    if (inet_pton(family, words[WORD_DESTINATION], address) != 1 || !parse_port(words[WORD_DESTINATION_PORT], &port))
        return false;
    if (inet_pton(family, words[WORD_SOURCE], address) != 1 || !parse_port(words[WORD_SOURCE_PORT], &port))
        return false;
    name_client(family, address, port, out);
    return true;
}

static enum proxy_verdict parse_version_1(struct bytes first, struct proxy_header *out)
{
    const uint8_t *end = memchr(first.p, '\n', MIN(first.n, (size_t)V1_BYTES_MAX));
    if (end == NULL) return first.n < V1_BYTES_MAX ? PROXY_PARTIAL : PROXY_MALFORMED;
    out->size = (size_t)(end - first.p) + 1;
    if (end[-1] != '\r' || memchr(first.p, 0, out->size) != NULL) return PROXY_MALFORMED;
    char line[V1_BYTES_MAX] = "";
    memcpy(line, first.p, out->size - 2);
    return parse_words(line + V1_SIGNATURE.n, out) ? PROXY_WHOLE : PROXY_MALFORMED;
}

static enum proxy_verdict parse_version_2(struct bytes first, struct proxy_header *out)
{
    if (first.n < V2_FIXED_BYTES) return PROXY_PARTIAL;
    uint8_t command = first.p[12], family = first.p[13];
    out->size = V2_FIXED_BYTES + (size_t)get_be16(first.p + 14);
    if ((command != V2_LOCAL && command != V2_PROXY) || out->size > PROXY_HEADER_BYTES_MAX) return PROXY_MALFORMED;
    if (first.n < out->size) return PROXY_PARTIAL;
    if (command == V2_LOCAL) return PROXY_WHOLE;
    if (family >> 4 > V2_FAMILY_MAX || (family & 15) > V2_TRANSPORT_MAX) return PROXY_MALFORMED;
    if (family != V2_TCP4 && family != V2_TCP6) return PROXY_WHOLE;
    size_t ports_at = V2_FIXED_BYTES + (family == V2_TCP4 ? 2 * 4 : 2 * 16);
    if (out->size < ports_at + 4) return PROXY_MALFORMED;
    name_client(family == V2_TCP4 ? AF_INET : AF_INET6, first.p + V2_FIXED_BYTES, get_be16(first.p + ports_at), out);
    return PROXY_WHOLE;
}

static bool may_begin_with(struct bytes first, struct bytes signature)
{
    return memcmp(first.p, signature.p, MIN(first.n, signature.n)) == 0;
}

enum proxy_verdict proxy_header_parse(struct bytes first, struct proxy_header *out)
{
    *out = (struct proxy_header){0};
    if (first.n == 0) return PROXY_PARTIAL;
    if (may_begin_with(first, V1_SIGNATURE)) return parse_version_1(first, out);
    return may_begin_with(first, V2_SIGNATURE) ? parse_version_2(first, out) : PROXY_ABSENT;
}
