/* range_copy.c - copies the rows that an internal table had at some moment into another, several ranges at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each worker is a fiber that scans one range into bulk runs. While there are too few workers, one that has copied enough hands the
 * upper half of what it has left to a new one. That is half of the possible keys, which may be few of the rows: then the new worker soon
 * ends, and the range is halved again. The ranges never overlap, and together they are all that was asked for. */
#include "data/bulk/range_copy.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"

enum {
    WORKERS_MAX = 4,
    DIVIDE_SHARE = 16, /* a worker divides its range after it has copied this share of its memory */
    MIDDLE_BYTES = 8,
};
#define CANCEL_CHECK_NS (100 * NS_PER_MS)

struct copying {
    const struct range_copy *copy;
    struct data_session *session;
    struct data_bulk_options load; /* each worker's */
    struct list workers;
    unsigned worker_count;
    struct fiber *waiter;
    enum status status;
    struct error *err;
};

struct worker {
    struct copying *all;
    struct link link;
    struct data_session *session;
    struct data_bulk *bulk;
    struct buf resume; /* the rows below it are not this worker's, or are left out */
    struct buf end;    /* empty: the table's */
    size_t undivided_bytes;
};

static void start_worker(struct copying *all, struct data_range range);

/* ---- dividing ---- */

static uint64_t digits_at(struct bytes key, size_t at)
{
    uint64_t digits = 0;
    for (size_t i = at; i < at + MIDDLE_BYTES; i++) digits = digits << 8 | (i < key.n ? key.p[i] : 0);
    return digits;
}

/* False if the two are too close to have a middle. Otherwise low < *out < high. */
static bool find_middle(struct bytes low, struct bytes high, struct buf *out)
{
    size_t same = 0;
    while (same < MIN(low.n, high.n) && low.p[same] == high.p[same]) same++;
    uint64_t from = digits_at(low, same), to = digits_at(high, same);
    if (to <= from || to - from < 2 || same + MIDDLE_BYTES > DATA_KEY_MAX) return false;
    buf_put(out, low.p, same);
    buf_put_be64(out, from + (to - from) / 2);
    return true;
}

/* The worker has dealt with all keys up to `reached`. */
static enum status divide(struct worker *w, struct bytes reached, struct error *err)
{
    struct data_range left = {reached, buf_view(&w->end)};
    struct data_cursor *cursor = data_scan(w->session, w->all->copy->from, left, DATA_REVERSE | DATA_KEYS_ONLY, 1);
    const struct data_row *last;
    struct buf middle = {0};
    size_t count;
    enum status st = data_next(cursor, &last, &count, err);
    if (st == ST_OK && count != 0 && w->all->worker_count < WORKERS_MAX && find_middle(reached, last->key, &middle)) {
        start_worker(w->all,
                     (struct data_range){buf_view(&middle), MUTATION("divided_copy_ends_early") ? last->key : left.hi});
        buf_clear(&w->end);
        buf_put_bytes(&w->end, buf_view(&middle));
    }
    w->undivided_bytes = 0;
    buf_deinit(&middle);
    data_cursor_close(cursor);
    return st;
}

static bool should_divide(const struct worker *w, struct bytes reached)
{
    return w->all->worker_count < WORKERS_MAX && w->undivided_bytes >= w->all->load.memory_bytes / DIVIDE_SHARE &&
           bytes_compare(reached, w->all->copy->ordered_below) >= 0;
}

/* ---- a worker ---- */

static bool is_past_the_end(const struct worker *w, struct bytes key)
{
    return w->end.n != 0 && bytes_compare(key, buf_view(&w->end)) >= 0;
}

/* No key is above all others, but this one is above all that have no more leading bytes of 255. */
static void put_key_far_after(struct bytes key, struct buf *out)
{
    for (size_t i = 0; i < key.n && key.p[i] == UINT8_MAX; i++) buf_put_u8(out, UINT8_MAX);
    buf_put_u8(out, UINT8_MAX);
    ASSERT(bytes_compare(buf_view(out), key) > 0);
}

enum status range_copy_only_listed(void *ctx, const struct data_row *row, struct buf *resume, struct error *err)
{
    const struct buf *list = ctx;
    const struct data_range *ranges = BUF_ITEMS(*list, struct data_range);
    size_t count = BUF_COUNT(*list, struct data_range), low = 0;
    for (size_t high = count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(ranges[middle].hi, row->key) <= 0) low = middle + 1;
        else high = middle;
    }
    if (low == count) put_key_far_after(row->key, resume);
    else if (bytes_compare(row->key, ranges[low].lo) < 0) buf_put_bytes(resume, ranges[low].lo);
    return ST_OK;
}

static enum status copy_row(struct worker *w, const struct data_row *row, struct error *err)
{
    const struct range_copy *copy = w->all->copy;
    if (w->resume.n != 0 && bytes_compare(row->key, buf_view(&w->resume)) < 0) return ST_OK;
    buf_clear(&w->resume);
    enum status st = copy->filter != NULL ? copy->filter(copy->ctx, row, &w->resume, err) : ST_OK;
    if (st != ST_OK || w->resume.n != 0) return st;
    w->undivided_bytes += row->key.n + row->value.n;
    return data_bulk_add(w->bulk, row->key, row->value, err);
}

/* Scans from `resume` on. If a page ends among rows that are left out, it stops there with *out_has_more, so those are not read. */
static enum status copy_stretch(struct worker *w, bool *out_has_more, struct error *err)
{
    struct data_range range = {buf_view(&w->resume), buf_view(&w->end)};
    struct data_cursor *cursor = data_scan(w->session, w->all->copy->from, range, DATA_BACKGROUND, 0);
    const struct data_row *rows;
    size_t count;
    enum status st = ST_OK;
    *out_has_more = false;
    while (st == ST_OK && !*out_has_more && (st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0) {
        size_t own = count;
        while (own != 0 && is_past_the_end(w, rows[own - 1].key)) own--;
        for (size_t i = 0; st == ST_OK && i < own; i++) st = copy_row(w, &rows[i], err);
        if (st != ST_OK || own < count) break;
        if (w->resume.n != 0) *out_has_more = true;
        else if (should_divide(w, rows[count - 1].key)) st = divide(w, rows[count - 1].key, err);
    }
    data_cursor_close(cursor);
    return st;
}

static void fail(struct copying *all, enum status st, const struct error *cause)
{
    if (st == ST_OK || all->status != ST_OK) return;
    all->status = error_set(all->err, st, "%s", cause->text);
    for (struct link *k = list_first(&all->workers); k != NULL; k = list_next(&all->workers, k))
        data_cancel(CONTAINER_OF(k, struct worker, link)->session);
}

static void work(void *ctx)
{
    struct worker *w = ctx;
    struct copying *all = w->all;
    struct error err = {0};
    enum status st = all->status;
    txn_begin(w->session, (struct txn_options){TXN_REPEATABLE_READ, .as_of = all->copy->moment});
    w->bulk = data_bulk_open(w->session, &all->load);
    for (bool has_more = true; st == ST_OK && has_more;) st = copy_stretch(w, &has_more, &err);
    if (st == ST_OK) st = data_bulk_finish(w->bulk, &err);
    data_see(all->session, w->session->token);
    data_bulk_close(w->bulk);
    link_remove(&w->link);
    fail(all, st, &err);
    txn_abort(w->session);
    data_session_close(w->session);
    buf_deinit(&w->resume);
    buf_deinit(&w->end);
    mem_free(w);
    if (--all->worker_count == 0) fiber_wake(all->waiter);
}

static void start_worker(struct copying *all, struct data_range range)
{
    struct worker *w = mem_zalloc(sizeof *w);
    *w = (struct worker){.all = all, .session = data_session_fork(all->session)};
    data_see(w->session, all->copy->moment);
    buf_put_bytes(&w->resume, range.lo);
    buf_put_bytes(&w->end, range.hi);
    list_push_back(&all->workers, &w->link);
    all->worker_count++;
    data_spawn(all->session->data, work, w);
}

enum status data_copy_rows(struct data_session *s, const struct range_copy *copy, struct data_session *caller,
                           struct error *err)
{
    struct copying all = {copy, s, copy->load, .waiter = fiber_current(), .err = err};
    all.load.memory_bytes /= WORKERS_MAX;
    list_init(&all.workers);
    start_worker(&all, copy->range);
    while (all.worker_count != 0) {
        struct error cause = {0};
        fiber_suspend_as(TIME_CONSENSUS, CANCEL_CHECK_NS);
        fail(&all, session_check(caller, &cause), &cause);
    }
    return all.status;
}
