/* port_detect.c - which protocol a connection speaks, by its first bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/port_detect.h"

#include "base/status.h"
#include "mesh/mesh.h"

enum match { NO, SO_FAR, YES };

static enum match begins_with(struct bytes b, struct bytes with)
{
    size_t n = MIN(b.n, with.n);
    if (memcmp(b.p, with.p, n) != 0) return NO;
    return n == with.n ? YES : SO_FAR;
}

/* A PostgreSQL packet without a type: length, then a code; both big-endian. */
static enum match is_postgres(struct bytes b)
{
    static const uint8_t codes[][4] = {{0x04, 0xd2, 0x16, 0x2e}, {0x04, 0xd2, 0x16, 0x2f}, {0x04, 0xd2, 0x16, 0x30}};
    enum match length = begins_with(b, BYTES_LIT("\0\0"));
    if (length != YES || b.n <= 4) return length == YES ? SO_FAR : length;
    /* Any minor version of protocol 3: the front end negotiates it. */
    enum match best = begins_with(bytes_of(b.p + 4, b.n - 4), BYTES_LIT("\0\3"));
    if (best == YES && b.n < 8) best = SO_FAR;
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++) {
        enum match m = begins_with(bytes_of(b.p + 4, b.n - 4), bytes_of(codes[i], 4));
        if (m > best) best = m;
    }
    return best;
}

static enum match is_keyed_peer(struct bytes b)
{
    enum match magic = begins_with(b, BYTES_LIT(MESH_KEY_MAGIC));
    return magic == YES && b.n < PORT_KEY_PREFIX_BYTES + strlen(MESH_MAGIC) ? SO_FAR : magic;
}

/* A MongoDB header: length, request id, 0, opcode; all little-endian. The first byte of the length can be anything, so this
 * is tested before the other protocols. The second byte is below '\n', so that no inline command has to wait. */
static enum match is_mongo(struct bytes b)
{
    for (size_t i = 1; i < MIN(b.n, (size_t)16); i++) {
        bool fits = i == 1    ? b.p[i] < '\n'
                    : i == 12 ? b.p[i] == 0xd4 || b.p[i] == 0xdd
                    : i == 13 ? b.p[i] == 0x07
                              : b.p[i] == 0 || (i >= 4 && i < 8);
        if (!fits) return NO;
    }
    return b.n >= 16 ? YES : SO_FAR;
}

/* A CQL header: version, flags, stream, opcode and length. Drivers try their newest version first, which may be 5 or one of
 * DataStax's (0x41, 0x42). OPTIONS is empty and the client then waits, so this is tested before MongoDB's longer header; no
 * driver of MongoDB says hello in as few bytes as these versions would stand for. */
static enum match is_cql(struct bytes b)
{
    enum { STARTUP = 1, OPTIONS = 5, BETA_FLAG = 0x10, HEADER_BYTES = 9 };
    for (size_t i = 0; i < MIN(b.n, (size_t)HEADER_BYTES); i++) {
        bool fits = i == 0   ? (b.p[i] >= 3 && b.p[i] <= 6) || b.p[i] == 0x41 || b.p[i] == 0x42
                    : i == 1 ? (b.p[i] & ~BETA_FLAG) == 0
                    : i == 4 ? b.p[i] == STARTUP || b.p[i] == OPTIONS
                    : i == 8 ? (b.p[4] == OPTIONS) == (get_be16(b.p + 7) == 0)
                             : b.p[i] == 0 || i == 2 || i == 3 || i == 7;
        if (!fits) return NO;
    }
    return b.n >= HEADER_BYTES ? YES : SO_FAR;
}

/* A Kafka header: size, call, version and correlation id; all big-endian. A client may begin with any call. Metadata, which is call
 * 3, begins like a start-up message of PostgreSQL; but that goes on with a letter, and a correlation id begins low. */
static enum match is_kafka(struct bytes b)
{
    enum { METADATA = 3, SMALLEST_SIZE = 10, CALL_MAX = 127, VERSION_MAX = 31, HEADER_BYTES = 9 };
    for (size_t i = 0; i < MIN(b.n, (size_t)HEADER_BYTES); i++) {
        bool fits = i == 0   ? b.p[i] <= 1
                    : i == 3 ? get_be32(b.p) >= SMALLEST_SIZE
                    : i == 5 ? b.p[i] <= CALL_MAX
                    : i == 7 ? b.p[i] <= VERSION_MAX
                    : i == 8 ? b.p[5] != METADATA || b.p[i] < ' '
                             : b.p[i] == 0 || i < 3;
        if (!fits) return NO;
    }
    return b.n >= HEADER_BYTES ? YES : SO_FAR;
}

/* "GET /…": letters, a blank, a slash. */
static bool looks_like_request(struct bytes b)
{
    size_t i = 0;
    while (i < b.n && i < 20 && ((b.p[i] >= 'A' && b.p[i] <= 'Z') || b.p[i] == '-')) i++;
    return i > 0 && i + 1 < b.n && b.p[i] == ' ' && (b.p[i + 1] == '/' || b.p[i + 1] == 'h' || b.p[i + 1] == '*');
}

static enum port_verdict by_line(struct bytes b)
{
    const uint8_t *end = memchr(b.p, '\n', MIN(b.n, (size_t)PORT_LINE_MAX));
    if (end == NULL) {
        if (b.n < PORT_LINE_MAX) return DETECT_MORE;
        return looks_like_request(b) ? DETECT_LONG_HTTP : DETECT_LONG;
    }
    struct bytes line = bytes_of(b.p, (size_t)(end - b.p)), tail = BYTES_LIT(" HTTP/1.");
    if (line.n > 0 && line.p[line.n - 1] == '\r') line.n--;
    if (line.n > tail.n && memcmp(line.p + line.n - tail.n - 1, tail.p, tail.n) == 0 && line.p[line.n - 1] >= '0' &&
        line.p[line.n - 1] <= '9')
        return DETECT_HTTP;
    return DETECT_RESP;
}

enum port_verdict port_detect(struct bytes first)
{
    enum match cql = is_cql(first);
    if (cql != NO) return cql == YES ? DETECT_CQL : DETECT_MORE;
    enum match mongo = is_mongo(first);
    if (mongo != NO) return mongo == YES ? DETECT_MONGO : DETECT_MORE;
    enum match kafka = is_kafka(first);
    if (kafka != NO) return kafka == YES ? DETECT_KAFKA : DETECT_MORE;
    if (first.p[0] == '*') return DETECT_RESP;
    const struct {
        enum match match;
        enum port_verdict verdict;
    } rows[] = {
        {begins_with(first, BYTES_LIT(MESH_MAGIC)), DETECT_MESH},
        {is_keyed_peer(first), DETECT_MESH},
        {begins_with(first, BYTES_LIT("PRI ")), DETECT_HTTP2},
        {begins_with(first, BYTES_LIT("\x16\x03")), DETECT_TLS},
        {is_postgres(first), DETECT_POSTGRES},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        if (rows[i].match == YES) return rows[i].verdict;
        if (rows[i].match == SO_FAR) return DETECT_MORE; /* what it may become differs in the first byte */
    }
    return by_line(first);
}
