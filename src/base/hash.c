/* hash.c - checksums, hashes and small random generators.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"

#include <isa-l/crc.h>
#ifdef __SSE4_2__
#include <nmmintrin.h>
#endif

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/status.h"

#define CRC_SHORT_BYTES 256 /* most frames and records: over before ISA-L has got going */

#ifdef __SSE4_2__
static uint32_t crc32c_short(uint32_t crc, const uint8_t *p, size_t n)
{
    for (; n >= 8; p += 8, n -= 8) crc = (uint32_t)_mm_crc32_u64(crc, get_u64(p));
    for (; n > 0; n--) crc = _mm_crc32_u8(crc, *p++);
    return crc;
}
#else
static uint32_t crc32c_short(uint32_t crc, const uint8_t *p, size_t n)
{
    return crc32_iscsi((unsigned char *)p, (int)n, crc);
}
#endif

uint32_t crc32c(uint32_t crc, const void *p, size_t n)
{
    if (n <= CRC_SHORT_BYTES) return ~crc32c_short(~crc, p, n);
    /* ISA-L takes an int length and does no inversion. */
    const uint8_t *at = p;
    crc = ~crc;
    while (n > 0) {
        size_t part = MIN(n, (size_t)1 << 30);
        crc = crc32_iscsi((unsigned char *)at, (int)part, crc);
        at += part;
        n -= part;
    }
    return ~crc;
}

#ifdef __x86_64__
/* In libxxhash; takes the widest vectors that the processor has, which this code, built for all of them, can't. */
uint64_t XXH3_64bits_withSeed_dispatch(const void *p, size_t n, uint64_t seed);
#else
#define XXH3_64bits_withSeed_dispatch XXH3_64bits_withSeed
#endif

uint64_t hash64(struct bytes b, uint64_t seed)
{
    return b.n <= XXH3_MIDSIZE_MAX ? XXH3_64bits_withSeed(b.p, b.n, seed)
                                   : XXH3_64bits_withSeed_dispatch(b.p, b.n, seed);
}

/* [k][x]: the CRC of the byte x with k zero bytes behind it. With these, eight bytes cost eight look-ups that do not wait for one another
 * (Kounavis and Berry, "slicing-by-8", 2005). */
static uint16_t crc16_tables[8][256];

static uint16_t crc16_byte(uint16_t crc, uint8_t x) { return (uint16_t)(crc << 8) ^ crc16_tables[0][(crc >> 8) ^ x]; }

__attribute__((constructor)) static void crc16_init(void)
{
    for (unsigned x = 0; x < 256; x++) {
        uint16_t c = (uint16_t)(x << 8);
        for (int bit = 0; bit < 8; bit++) c = (uint16_t)((c & 0x8000) ? (c << 1) ^ 0x1021 : c << 1);
        crc16_tables[0][x] = c;
    }
    for (unsigned k = 1; k < 8; k++)
        for (unsigned x = 0; x < 256; x++) crc16_tables[k][x] = crc16_byte(crc16_tables[k - 1][x], 0);
}

uint16_t crc16(struct bytes b)
{
    uint16_t(*t)[256] = crc16_tables;
    const uint8_t *p = b.p;
    uint16_t crc = 0;
    size_t n = b.n;
    for (; n >= 8; p += 8, n -= 8)
        crc = t[7][p[0] ^ (crc >> 8)] ^ t[6][p[1] ^ (crc & 0xff)] ^ t[5][p[2]] ^ t[4][p[3]] ^ t[3][p[4]] ^ t[2][p[5]] ^
              t[1][p[6]] ^ t[0][p[7]];
    for (; n > 0; n--) crc = crc16_byte(crc, *p++);
    return crc;
}

static uint64_t rotl(uint64_t x, int k) { return (x << k) | (x >> (64 - k)); }

void rng_init(struct rng *r, uint64_t seed)
{
    for (int i = 0; i < 4; i++) r->s[i] = hash_u64(seed + (uint64_t)i * 0x9e3779b97f4a7c15u);
}

uint64_t rng_next(struct rng *r)
{
    uint64_t *s = r->s;
    uint64_t result = rotl(s[1] * 5, 7) * 9;
    uint64_t t = s[1] << 17;
    s[2] ^= s[0];
    s[3] ^= s[1];
    s[1] ^= s[2];
    s[0] ^= s[3];
    s[2] ^= t;
    s[3] = rotl(s[3], 45);
    return result;
}

uint64_t rng_below(struct rng *r, uint64_t n)
{
    ASSERT(n > 0);
    return (uint64_t)(((unsigned __int128)rng_next(r) * n) >> 64);
}

uint64_t rng_between(struct rng *r, uint64_t low, uint64_t high)
{
    ASSERT(low <= high);
    return low + (high - low == UINT64_MAX ? rng_next(r) : rng_below(r, high - low + 1));
}

bool rng_chance(struct rng *r, uint64_t one_in) { return one_in != 0 && rng_below(r, one_in) == 0; }
