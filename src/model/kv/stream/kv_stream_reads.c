/* kv_stream_reads.c - what the stream ops will read, so that it can be fetched before they are run.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Only hints (op.h): new entries and new groups need nothing; the oldest entries, groups, consumers and what is pending may
 * lie on the disk. */
#include "model/kv/stream/kv_stream.h"

#define TRIM_AT 18 /* in an XADD, behind the key: flags, how, id */

struct hints {
    struct op_view *view;
    op_reads_each each;
    void *ctx;
    struct buf row;
    struct point at;
    struct kv_head head;
};

uint64_t stream_width_ms(const struct kv_head *h, uint64_t n)
{
    uint64_t each_ms = (h->stream.last.ms - h->stream.first.ms) / MAX(h->count, 1) + 1, width;
    bool over = __builtin_mul_overflow(each_ms, MIN(n, MIN(h->count, KV_STREAM_ROWS_MAX)) + 8, &width);
    return over ? UINT64_MAX : width;
}

/* The key's head, if it is a stream and in memory. */
static bool open_key(struct hints *h, struct bytes key)
{
    struct bytes value;
    if (key.n > KV_KEY_MAX) return false;
    place_of(h->view->by, key, &h->at);
    buf_clear(&h->row);
    row_head(&h->row, h->view->table, h->view->by, key);
    return h->view->get(h->view->ctx, buf_view(&h->row), &value) == ST_OK && kv_head_decode(value, &h->head) &&
           h->head.type == KV_STREAM;
}

static void begin_row(const struct hints *h, enum stream_row kind, struct buf *out)
{
    buf_clear(out);
    row_prefix(out, h->view->table, &h->at, SPACE_ELEMENT);
    buf_put_be64(out, h->head.incarnation);
    buf_put_u8(out, (uint8_t)kind);
}

static void name_row(struct hints *h, bool more) { h->each(h->ctx, buf_view(&h->row), (struct bytes){0}, more); }

/* The oldest entries, of which some will be trimmed away. */
static void hint_oldest(struct hints *h)
{
    struct buf hi = {0};
    struct kv_id first = h->head.stream.first;
    uint64_t width = stream_width_ms(&h->head, 1);
    begin_row(h, STREAM_ENTRY, &h->row);
    stream_put_row_id(&h->row, first);
    begin_row(h, STREAM_ENTRY, &hi);
    stream_put_row_id(&hi, (struct kv_id){width > UINT64_MAX - first.ms ? UINT64_MAX : first.ms + width, UINT64_MAX});
    if (h->head.count != 0) h->each(h->ctx, buf_view(&h->row), buf_view(&hi), false);
    buf_deinit(&hi);
}

/* The group; if it is in memory, the consumer too, and what is pending of the ids. */
static void hint_group(struct hints *h, struct bytes name, struct bytes consumer, struct reader ids, uint64_t count)
{
    struct bytes value;
    struct stream_group g;
    if (name.n > KV_STREAM_NAME_MAX || consumer.n > KV_STREAM_NAME_MAX) return;
    begin_row(h, STREAM_GROUP, &h->row);
    buf_put_bytes(&h->row, name);
    bool known = h->view->get(h->view->ctx, buf_view(&h->row), &value) == ST_OK && stream_group_decode(name, value, &g);
    name_row(h, !known);
    if (!known) return;
    if (consumer.n != 0) {
        begin_row(h, STREAM_CONSUMER, &h->row);
        buf_put_be64(&h->row, g.number);
        buf_put_bytes(&h->row, consumer);
        name_row(h, false);
    }
    for (uint64_t i = 0; i < count && !ids.failed; i++) {
        begin_row(h, STREAM_PENDING, &h->row);
        buf_put_be64(&h->row, g.number);
        stream_put_row_id(&h->row, kv_take_id(&ids));
        if (!ids.failed) name_row(h, false);
    }
}

static void hint_read(struct hints *h, struct reader r)
{
    struct kv_read read;
    struct kv_read_key one;
    kv_read_head(&r, &read);
    for (uint64_t i = 0; i < read.keys && !r.failed; i++) {
        kv_take_read_key(&r, &one);
        if (!r.failed && open_key(h, one.key)) hint_group(h, read.group, read.consumer, r, 0);
    }
}

void stream_reads(const struct op *op, struct op_view *view, op_reads_each each, void *ctx)
{
    struct hints h = {.view = view, .each = each, .ctx = ctx};
    struct reader r = reader_of(op->body);
    if (op->opcode == KV_XREADGROUP) {
        hint_read(&h, r);
    } else {
        struct bytes key = reader_lp(&r);
        if (r.failed || !open_key(&h, key)) {
            /* the head comes first */
        } else if (op->opcode == KV_XACK) {
            struct bytes group = reader_lp(&r);
            uint64_t count = reader_varint(&r);
            hint_group(&h, group, (struct bytes){0}, r, r.failed ? 0 : count);
        } else if (op->opcode == KV_XCLAIM) {
            struct bytes group = reader_lp(&r);
            hint_group(&h, group, reader_lp(&r), r, 0);
        } else if (op->opcode == KV_XTRIM || (reader_left(&r) > TRIM_AT && r.p[TRIM_AT] != KV_TRIM_NONE)) {
            hint_oldest(&h);
        }
    }
    buf_deinit(&h.row);
}
