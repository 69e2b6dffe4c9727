/* heads_view.c - many head rows that an op will read in ascending order, read ahead by a scan.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/view/heads_view.h"

#include "base/buf_array.h"
#include "base/status.h"
#include "store/rows/history.h"

#define TEXT_MAX        (4u << 20)
#define STEPS_PER_HEAD  10 /* of a scan cost as much as a look-up, so each head that it reads earns so many */
#define STEPS_SAVED_MAX 32 /* a scan that has none left ends, and a new one begins at the next head */
#define SCANS_FREE      4u
#define HEADS_PER_SCAN  16u  /* beyond those, scans go on only while they read this many on average */
#define HEADS_LEFT_OUT  256u /* to look-ups, before scans are tried again: the next table or index may be denser */

enum head_state { HEAD_UNKNOWN, HEAD_ABSENT, HEAD_FOUND };

struct head {
    size_t row_at, row_size, value_at, value_size; /* in text */
    enum head_state state;
    bool adjoins; /* see heads_view_peek */
};

static size_t head_count(const struct heads_view *h) { return BUF_COUNT(h->heads, struct head); }
static struct head *head_at(const struct heads_view *h, size_t i) { return &BUF_ITEMS(h->heads, struct head)[i]; }

static struct bytes row_of(const struct heads_view *h, size_t i)
{
    return bytes_of(h->text.p + head_at(h, i)->row_at, head_at(h, i)->row_size);
}

struct bytes heads_view_row(const struct heads_view *h, size_t index) { return row_of(h, index); }

bool heads_view_add(struct heads_view *h, struct bytes key)
{
    struct head head = {.row_at = h->text.n};
    size_t count = head_count(h);
    row_head(&h->text, h->base->table, h->base->by, key);
    head.row_size = h->text.n - head.row_at;
    if (count == 0 || bytes_compare(row_of(h, count - 1), bytes_of(h->text.p + head.row_at, head.row_size)) < 0)
        buf_put(&h->heads, &head, sizeof head);
    else h->text.n = head.row_at;
    return head_count(h) != count;
}

/* ---- reading ahead ---- */

struct load {
    struct heads_view *heads;
    int steps_left;
    bool stopped;
    bool at_head; /* the last row of this scan was the last head */
};

static bool load_row(void *ctx, struct bytes row, struct bytes value)
{
    struct load *l = ctx;
    struct heads_view *h = l->heads;
    int order = -1;
    size_t first = h->loaded;
    for (; h->loaded < head_count(h) && (order = bytes_compare(row_of(h, h->loaded), row)) <= 0;) {
        l->steps_left = MIN(l->steps_left + STEPS_PER_HEAD, STEPS_SAVED_MAX);
        struct head *head = head_at(h, h->loaded++);
        head->state = order == 0 ? HEAD_FOUND : HEAD_ABSENT;
        if (order != 0) continue;
        head->adjoins = l->at_head && h->loaded == first + 1;
        head->value_at = h->text.n;
        head->value_size = h->whole || value.n <= OP_WHOLE_BYTES ? value.n : OP_FRONT_BYTES;
        buf_put(&h->text, value.p, head->value_size);
        break;
    }
    l->at_head = order == 0;
    l->stopped = --l->steps_left < 0 || h->text.n > TEXT_MAX;
    return !l->stopped;
}

enum status heads_view_load(struct heads_view *h)
{
    struct buf lo = {0}, hi = {0};
    enum status st = ST_OK;
    size_t count = head_count(h);
    if (count == 0) return ST_OK;
    buf_put_bytes(&hi, row_of(h, count - 1));
    buf_put_u8(&hi, 0);
    for (size_t scans = 0, left_out = 0; st == ST_OK && h->loaded < count && h->text.n <= TEXT_MAX; scans++) {
        if (scans >= SCANS_FREE + (h->loaded - left_out) / HEADS_PER_SCAN + left_out / HEADS_LEFT_OUT) {
            if (count - h->loaded <= HEADS_LEFT_OUT) break;
            h->loaded += HEADS_LEFT_OUT;
            left_out += HEADS_LEFT_OUT;
        }
        struct load l = {.heads = h, .steps_left = STEPS_SAVED_MAX};
        size_t before = h->loaded;
        buf_clear(&lo);
        buf_put_bytes(&lo, row_of(h, h->loaded));
        st = h->base->scan(h->base->ctx, buf_view(&lo), buf_view(&hi), false, load_row, &l);
        while (st == ST_OK && !l.stopped && h->loaded < count) head_at(h, h->loaded++)->state = HEAD_ABSENT;
        if (st == ST_NOT_READY && h->loaded != before) st = ST_OK; /* a view may give one scan only so many blocks */
    }
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st == ST_NOT_READY ? ST_OK : st; /* the other heads are looked up, and so can be fetched together */
}

/* ---- the view ---- */

/* NULL: the base has to be asked. The search only goes forward, so a head that it has passed needs no update when it is written. */
static struct head *find(struct heads_view *h, struct bytes row)
{
    if (row.n <= HISTORY_SPACE_AT || row.p[HISTORY_SPACE_AT] != SPACE_HEAD) return NULL;
    for (; h->next < h->loaded; h->next++) {
        int order = bytes_compare(row_of(h, h->next), row);
        if (order >= 0) return order == 0 && head_at(h, h->next)->state != HEAD_UNKNOWN ? head_at(h, h->next) : NULL;
    }
    return NULL;
}

static enum status serve(const struct heads_view *h, const struct head *head, struct bytes *out)
{
    if (head->state == HEAD_ABSENT) return ST_NOT_FOUND;
    *out = bytes_of(h->text.p + head->value_at, head->value_size);
    return ST_OK;
}

enum status heads_view_peek(const struct heads_view *h, size_t index, struct bytes *out, bool *out_adjoins)
{
    const struct head *head = head_at(h, index);
    ASSERT(h->whole && index < head_count(h));
    *out_adjoins = head->adjoins;
    return head->state != HEAD_UNKNOWN ? serve(h, head, out) : h->base->get(h->base->ctx, row_of(h, index), out);
}

static enum status view_get(void *ctx, struct bytes row, struct bytes *out)
{
    struct heads_view *h = ctx;
    const struct head *head = h->whole ? find(h, row) : NULL;
    return head != NULL ? serve(h, head, out) : h->base->get(h->base->ctx, row, out);
}

static enum status view_get_front(void *ctx, struct bytes row, struct bytes *out)
{
    struct heads_view *h = ctx;
    const struct head *head = find(h, row);
    return head != NULL ? serve(h, head, out) : h->base->get_front(h->base->ctx, row, out);
}

static enum status view_scan(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                             bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    const struct heads_view *h = ctx;
    return h->base->scan(h->base->ctx, lo, hi, reverse, each, each_ctx);
}

static void forget(struct heads_view *h, struct bytes row)
{
    struct head *head = find(h, row);
    if (head != NULL) head->state = HEAD_UNKNOWN;
}

static void view_put(void *ctx, struct bytes row, struct bytes value)
{
    struct heads_view *h = ctx;
    forget(h, row);
    h->base->put(h->base->ctx, row, value);
}

static void view_del(void *ctx, struct bytes row)
{
    struct heads_view *h = ctx;
    forget(h, row);
    h->base->del(h->base->ctx, row);
}

void heads_view_init(struct heads_view *h, struct op_view *base, bool whole)
{
    *h = (struct heads_view){.view = *base, .base = base, .whole = whole};
    h->view.ctx = h;
    h->view.get = view_get;
    h->view.get_front = view_get_front;
    h->view.scan = view_scan;
    if (base->put == NULL) return;
    h->view.put = view_put;
    h->view.del = view_del;
}

void heads_view_deinit(struct heads_view *h)
{
    buf_deinit(&h->heads);
    buf_deinit(&h->text);
}
