/* bytes.c - views of bytes, growing buffers, and how numbers lie in them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/bytes.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/status.h"

int bytes_compare(struct bytes a, struct bytes b)
{
    size_t n = MIN(a.n, b.n);
    int c = n != 0 ? memcmp(a.p, b.p, n) : 0;
    if (c != 0) return c;
    return a.n < b.n ? -1 : a.n > b.n;
}

bool bytes_equal_nocase(struct bytes a, const char *lower)
{
    for (size_t i = 0; i < a.n; i++) {
        uint8_t c = a.p[i];
        if (c >= 'A' && c <= 'Z') c = (uint8_t)(c + 32);
        if (lower[i] == 0 || c != (uint8_t)lower[i]) return false;
    }
    return lower[a.n] == 0;
}

bool bytes_to_u64(struct bytes b, uint64_t *out)
{
    if (b.n == 0 || b.n > 20) return false;
    if (b.p[0] == '0' && b.n > 1) return false;
    uint64_t v = 0;
    for (size_t i = 0; i < b.n; i++) {
        uint8_t d = (uint8_t)(b.p[i] - '0');
        if (d > 9) return false;
        if (v > UINT64_MAX / 10 || (v == UINT64_MAX / 10 && d > UINT64_MAX % 10)) return false;
        v = v * 10 + d;
    }
    *out = v;
    return true;
}

bool bytes_to_i64(struct bytes b, int64_t *out)
{
    bool negative = b.n > 0 && b.p[0] == '-';
    uint64_t v;
    if (negative) b = bytes_of(b.p + 1, b.n - 1);
    if (!bytes_to_u64(b, &v)) return false;
    if (negative) {
        if (v == 0 || v > (uint64_t)INT64_MAX + 1) return false;
        *out = (int64_t)(0 - v);
    } else {
        if (v > INT64_MAX) return false;
        *out = (int64_t)v;
    }
    return true;
}

/* Four digits a step: only one division in four waits for the one before. */
size_t u64_to_text(uint64_t v, char *out)
{
    char digits[20], *end = digits + sizeof digits, *p = end;
    if (v < 10) {
        *out = (char)('0' + v);
        return 1;
    }
    for (; v != 0; v /= 10000) {
        unsigned four = (unsigned)(v % 10000), high = four / 100, low = four % 100;
        *--p = (char)('0' + low % 10);
        *--p = (char)('0' + low / 10);
        *--p = (char)('0' + high % 10);
        *--p = (char)('0' + high / 10);
    }
    while (*p == '0') p++;
    memcpy(out, p, (size_t)(end - p));
    return (size_t)(end - p);
}

size_t i64_to_text(int64_t v, char *out)
{
    if (v >= 0) return u64_to_text((uint64_t)v, out);
    out[0] = '-';
    return 1 + u64_to_text(0 - (uint64_t)v, out + 1);
}

void buf_deinit(struct buf *b)
{
    mem_free(b->p);
    *b = (struct buf){0};
}

#define LARGE_BYTES (1u << 20)

void buf_grow(struct buf *b, size_t more)
{
    size_t cap = b->cap != 0 ? b->cap : 64, need = b->n + more;
    while (cap - b->n < more) cap *= 2;
    if (need > LARGE_BYTES) cap = need + need / 8; /* little is left unused, but always room for a header (large.h) */
    b->p = mem_realloc(b->p, cap);
    b->cap = cap;
}

void buf_printf(struct buf *b, const char *fmt, ...)
{
    /* Into the room that there is; only what does not fit is written again. */
    for (size_t room = 64;;) {
        va_list args;
        buf_reserve(b, room);
        va_start(args, fmt);
        int n = vsnprintf((char *)b->p + b->n, b->cap - b->n, fmt, args);
        va_end(args);
        ASSERT(n >= 0);
        room = (size_t)n + 1;
        if (room > b->cap - b->n) continue;
        b->n += (size_t)n;
        return;
    }
}

void buf_consume(struct buf *b, size_t n)
{
    ASSERT(n <= b->n);
    if (n == 0) return;
    memmove(b->p, b->p + n, b->n - n);
    b->n -= n;
}

void buf_put_be48(struct buf *b, uint64_t v)
{
    uint8_t *p = buf_extend(b, 6);
    put_be16(p, (uint16_t)(v >> 32));
    put_be32(p + 2, (uint32_t)v);
}

void buf_put_lp(struct buf *b, struct bytes s)
{
    buf_put_varint(b, s.n);
    buf_put(b, s.p, s.n);
}

uint64_t reader_be48(struct reader *r)
{
    uint64_t high = reader_be16(r);
    return high << 32 | reader_be32(r);
}

/* The 56 bits that the first eight bytes of a varint hold. */
static uint64_t without_continuation_bits(uint64_t word)
{
    word = (word & UINT64_C(0x007f007f007f007f)) | (word & UINT64_C(0x7f007f007f007f00)) >> 1;
    word = (word & UINT64_C(0x00003fff00003fff)) | (word & UINT64_C(0x3fff00003fff0000)) >> 2;
    return (word & UINT64_C(0x000000000fffffff)) | (word & UINT64_C(0x0fffffff00000000)) >> 4;
}

uint64_t reader_long_varint(struct reader *r)
{
    const uint64_t continued = UINT64_C(0x8080808080808080);
    uint64_t v = 0;
    size_t i = 0, most = MIN(reader_left(r), VARINT_MAX);
    if (most > sizeof v && (get_u64(r->p) & continued) == continued) { /* a timestamp, as each row of a scan has */
        v = without_continuation_bits(get_u64(r->p));
        i = sizeof v;
    }
    for (; i < most; i++) {
        uint8_t byte = r->p[i];
        v |= (uint64_t)(byte & 0x7f) << 7 * i;
        if (byte >= 0x80) continue;
        if ((i == VARINT_MAX - 1 && byte > 1) || (byte == 0 && i > 0)) break;
        r->p += i + 1;
        return v;
    }
    r->failed = true;
    return 0;
}

struct bytes reader_lp(struct reader *r)
{
    uint64_t n = reader_varint(r);
    if (n > reader_left(r)) r->failed = true;
    return reader_bytes(r, r->failed ? 0 : (size_t)n);
}
