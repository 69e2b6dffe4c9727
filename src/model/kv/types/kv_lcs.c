/* kv_lcs.c - LCS: the longest common subsequence of two strings.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The plain dynamic programme. Of its table of lengths only one row is kept; what the way back needs of the others is one bit a
 * cell. Of several solutions it takes Redis's: from the ends back, where the table allows both steps, the second string is
 * shortened unless shortening the first one keeps more. */
#include "base/mem.h"
#include "model/kv/kv_internal.h"

struct lcs {
    struct bytes a, b;
    uint64_t *shorter; /* a bit for each (i, j): does shortening a[0 … i] keep more than shortening b[0 … j]? */
    uint32_t length;
    uint8_t flags;
    uint64_t min_length;
    struct buf *ranges; /* encoded results */
    uint64_t range_count;
};

/* row[j]: the length for a[0 … i) and b[0 … j). */
static void fill(struct lcs *l, uint32_t *row)
{
    memset(row, 0, (l->b.n + 1) * sizeof *row);
    for (size_t i = 0; i < l->a.n; i++) {
        uint32_t corner = 0; /* of the row before, one to the left */
        for (size_t j = 0; j < l->b.n; j++) {
            uint32_t up = row[j + 1], left = row[j];
            row[j + 1] = l->a.p[i] == l->b.p[j] ? corner + 1 : MAX(up, left);
            size_t at = i * l->b.n + j;
            l->shorter[at / 64] |= (uint64_t)(up > left) << at % 64;
            corner = up;
        }
    }
    l->length = row[l->b.n];
}

/* A run of matches: a[i … i + n) equals b[j … j + n). */
static void put_range(struct lcs *l, size_t i, size_t j, size_t n)
{
    if (n == 0 || n < l->min_length) return;
    bool lengths = l->flags & KV_LCS_WITH_LENGTHS;
    result_array(l->ranges, lengths ? 3 : 2);
    result_array(l->ranges, 2);
    result_int(l->ranges, (int64_t)i);
    result_int(l->ranges, (int64_t)(i + n - 1));
    result_array(l->ranges, 2);
    result_int(l->ranges, (int64_t)j);
    result_int(l->ranges, (int64_t)(j + n - 1));
    if (lengths) result_int(l->ranges, (int64_t)n);
    l->range_count++;
}

/* Goes from the ends back; writes the subsequence to text and the runs to ranges. */
static void trace(struct lcs *l, uint8_t *text, size_t length)
{
    size_t i = l->a.n, j = l->b.n, run = 0;
    while (i > 0 && j > 0) {
        if (l->a.p[i - 1] == l->b.p[j - 1]) {
            text[--length] = l->a.p[i - 1];
            i--;
            j--;
            run++;
            continue;
        }
        put_range(l, i, j, run);
        run = 0;
        size_t at = (i - 1) * l->b.n + j - 1;
        if (l->shorter[at / 64] >> at % 64 & 1) i--;
        else j--;
    }
    put_range(l, i, j, run);
    ASSERT(length == 0);
}

static enum status answer(struct kv_run *run, struct lcs *l)
{
    uint32_t length = l->length;
    if (l->flags & KV_LCS_LEN) return kv_int(run, length);
    struct buf *text = kv_temp(run);
    l->ranges = kv_temp(run);
    trace(l, buf_extend(text, length), length);
    if (!(l->flags & KV_LCS_IDX)) {
        result_bulk(run->out, buf_view(text));
        return ST_OK;
    }
    result_map(run->out, 2);
    result_bulk(run->out, BYTES_LIT("matches"));
    result_array(run->out, l->range_count);
    buf_put_bytes(run->out, buf_view(l->ranges));
    result_bulk(run->out, BYTES_LIT("len"));
    return kv_int(run, length);
}

enum status kv_op_lcs(struct kv_run *run)
{
    struct lcs l = {0};
    struct bytes keys[2];
    keys[0] = reader_lp(&run->body);
    keys[1] = reader_lp(&run->body);
    l.flags = reader_u8(&run->body);
    l.min_length = reader_u64(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    struct kv_key k[2];
    struct buf *text[2];
    for (int i = 0; i < 2; i++) {
        enum status st = kv_open(run, &k[i], keys[i]);
        if (st != ST_OK) return st;
        if (!kv_may_be_string(&k[i])) return kv_error(run, "ERR The specified keys must contain string values");
        text[i] = kv_temp(run);
        if (k[i].head.type == KV_STRING) buf_put_bytes(text[i], k[i].head.text);
    }
    uint64_t pairs = kv_length(&k[0]) * kv_length(&k[1]);
    if (pairs > KV_LCS_PAIRS_MAX || MAX(kv_length(&k[0]), kv_length(&k[1])) > KV_LCS_LENGTH_MAX)
        return kv_error(run,
                        "ERR the strings are too long for LCS: each may have 16777216 bytes, and the product of their "
                        "lengths may be 536870912");
    enum status st = kv_through(run, pairs); /* a nanosecond each, or so */
    for (int i = 0; i < 2 && st == ST_OK; i++)
        if (k[i].head.type == KV_LONG) st = kv_read(run, &k[i], 0, kv_length(&k[i]), text[i]);
    if (st != ST_OK) return st;
    l.a = buf_view(text[0]);
    l.b = buf_view(text[1]);
    size_t table = (pairs / 64 + 1) * sizeof *l.shorter;
    l.shorter = (uint64_t *)(void *)buf_extend(kv_temp(run), table);
    memset(l.shorter, 0, table);
    fill(&l, (uint32_t *)(void *)buf_extend(kv_temp(run), (l.b.n + 1) * sizeof(uint32_t)));
    return answer(run, &l);
}
