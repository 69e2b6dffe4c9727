/* each_partition.c - see each_partition.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/each_partition.h"

#include "base/mem.h"

struct stretch {
    struct point lo, hi;
};

/* Cuts what is left to ask into the partitions of this node's map. */
static void cut_by_map(struct data *d, const struct table_ref *table, struct stretch whole, struct buf *out)
{
    while (point_compare(&whole.lo, &whole.hi) < 0) {
        struct stretch part = {whole.lo, table_partition(d, table, &whole.lo).hi};
        if (point_compare(&whole.hi, &part.hi) < 0) part.hi = whole.hi;
        buf_put(out, &part, sizeof part);
        whole.lo = part.hi;
    }
}

enum status partition_calls_run(struct data_session *s, const struct partition_calls *each, struct error *err)
{
    struct buf left = {0};
    enum status st = ST_OK;
    cut_by_map(s->data, each->table, (struct stretch){each->lo, each->hi}, &left);
    while (left.n != 0 && st == ST_OK && (st = session_check(s, err)) == ST_OK) {
        struct buf asked = left;
        size_t count = BUF_COUNT(asked, struct stretch);
        struct stretch *parts = BUF_ITEMS(asked, struct stretch);
        struct call *calls = mem_alloc(count * sizeof *calls);
        left = (struct buf){0};
        for (size_t i = 0; i < count; i++) {
            struct txn_address to = table_address(each->table, &parts[i].lo);
            each->build(each->ctx, &to, &calls[i]);
        }
        session_calls_run(s, calls, count);
        for (size_t i = 0; i < count; i++) {
            struct point done_to = parts[i].lo;
            struct error ignored;
            enum status taken = each->take(each->ctx, &calls[i], &done_to, st == ST_OK ? err : &ignored);
            if (st == ST_OK) st = taken;
            /* A partition that has been split has answered only for its first part. */
            if (point_compare(&done_to, &parts[i].lo) > 0) parts[i].lo = done_to;
            cut_by_map(s->data, each->table, parts[i], &left);
            call_deinit(&calls[i]);
        }
        mem_free(calls);
        buf_deinit(&asked);
    }
    buf_deinit(&left);
    return st;
}

/* ---- ops that have only a header ---- */

struct plain_calls {
    uint16_t opcode;
    hlc_t above;
    void (*answered)(void *ctx, const struct txn_answer *answer);
    void *ctx;
};

enum { NO_ATTEMPT = 2 }; /* those of transactions are odd */

static void build_plain(void *ctx, const struct txn_address *to, struct call *out)
{
    const struct plain_calls *plain = ctx;
    call_init(out, to, plain->opcode,
              (struct txn_header){
                  .owner = 1, .attempt = plain->opcode == TXN_OP_FORGET ? NO_ATTEMPT : 0, .above = plain->above});
}

static enum status take_plain(void *ctx, const struct call *c, struct point *done_to, struct error *err)
{
    const struct plain_calls *plain = ctx;
    if (c->status == ST_OK && c->answer.verdict == VERDICT_BLOCKED) return ST_OK;
    if (c->status != ST_OK || c->answer.verdict != VERDICT_OK) return call_error(c, err);
    plain->answered(plain->ctx, &c->answer);
    *done_to = c->request.seen_hi;
    return ST_OK;
}

enum status call_each_partition_above(struct data_session *s, const struct table_ref *table, uint16_t opcode,
                                      hlc_t above, void (*answered)(void *ctx, const struct txn_answer *answer),
                                      void *ctx, struct error *err)
{
    struct plain_calls plain = {opcode, above, answered, ctx};
    struct partition_calls each = {table, .build = build_plain, .take = take_plain, .ctx = &plain};
    place_all(table->by, &each.lo, &each.hi);
    return partition_calls_run(s, &each, err);
}

enum status call_each_partition(struct data_session *s, const struct table_ref *table, uint16_t opcode,
                                void (*answered)(void *ctx, const struct txn_answer *answer), void *ctx,
                                struct error *err)
{
    return call_each_partition_above(s, table, opcode, 0, answered, ctx, err);
}
