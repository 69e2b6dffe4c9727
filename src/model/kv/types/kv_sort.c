/* kv_sort.c - SORT: the members of a set, list or sorted set in order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Numbers are doubles, read by strtod as Redis does. That rounds in one way only, so every replica finds the same order. */
#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "model/kv/types/kv_type.h"

struct sorted {
    double number; /* 0 where the order is that of the bytes */
    struct bytes member;
};

/* Members that compare equal are the same bytes, so the order backwards is the order turned round. */
static int compare(const void *a, const void *b)
{
    const struct sorted *x = a, *y = b;
    if (x->number != y->number) return x->number < y->number ? -1 : 1;
    return bytes_compare(x->member, y->member);
}

static bool read_number(struct bytes text, struct buf *copy, double *out)
{
    char *end;
    buf_clear(copy);
    buf_put_bytes(copy, text);
    buf_put_u8(copy, 0);
    errno = 0;
    *out = strtod((const char *)copy->p, &end);
    return *end == 0 && errno != ERANGE && !isnan(*out);
}

/* SORT, SORT_PART. */
enum status kv_op_sort(struct kv_run *run)
{
    struct kv_key k;
    bool part = run->op->opcode == KV_SORT_PART;
    struct bytes key = part ? reader_lp(&run->body) : run->op->body;
    uint8_t how = part ? reader_u8(&run->body) : 0;
    uint64_t first = part ? reader_u64(&run->body) : 0, count = part ? reader_u64(&run->body) : UINT64_MAX;
    if (part && (!reader_done(&run->body) || how > (KV_SORT_BYTES | KV_SORT_DOWN | KV_SORT_ANY)))
        return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (k.head.type != KV_NONE && kv_type_of(k.head.type)->members == NULL) return kv_wrong_type(run);
    uint64_t n = k.head.count;
    first = MIN(first, n);
    count = MIN(count, n - first);
    struct buf *members = kv_temp(run), *list = kv_temp(run), *copy = kv_temp(run);
    if (n != 0) st = kv_type_of(k.head.type)->members(run, &k, members);
    if (st == ST_OK) st = kv_answers(run, n * sizeof(struct sorted)); /* it is memory just as well */
    if (st != ST_OK) return st;
    struct sorted *all = (void *)buf_extend(list, n * sizeof *all);
    struct reader r = reader_of(buf_view(members));
    struct result member;
    for (struct sorted *s = all; result_next(&r, &member); s++) {
        *s = (struct sorted){.member = member.bytes};
        if (!(how & (KV_SORT_BYTES | KV_SORT_ANY)) && !read_number(member.bytes, copy, &s->number))
            return kv_error(run, "ERR One or more scores can't be converted into double");
    }
    if (n != 0 && !(how & KV_SORT_ANY)) qsort(all, n, sizeof *all, compare);
    result_array(run->out, count);
    for (uint64_t i = first; i < first + count; i++)
        result_bulk(run->out, all[how & KV_SORT_DOWN ? n - 1 - i : i].member);
    return ST_OK;
}

/* SORT with STORE as cluster version 1 has it, without lists. What is empty is stored as Redis does: the destination goes. */
enum status kv_op_sort_store(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body), to = reader_lp(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (k.head.type == KV_TYPE_SET)
        return kv_error(run, "ERR not executed: SORT with STORE makes a list, and there are no lists here");
    if (k.head.type != KV_NONE) return kv_wrong_type(run);
    st = kv_open(run, &k, to);
    if (st != ST_OK) return st;
    kv_delete(run, &k);
    return kv_int(run, 0);
}
