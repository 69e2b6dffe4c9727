/* txn_stamp.c - the encodings of txn_stamp.h, and the reading of a replica's pages.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_stamp.h"

void row_span_put(const struct row_span *span, struct buf *out)
{
    ASSERT(span->lo.n != 0);
    ASSERT(span->hi.n == 0 || bytes_compare(span->lo, span->hi) < 0);
    buf_put_lp(out, span->lo);
    buf_put_lp(out, span->hi);
}

bool row_span_get(struct reader *in, struct row_span *out)
{
    if (reader_left(in) == 0) return false;
    out->lo = reader_lp(in);
    out->hi = reader_lp(in);
    if (out->lo.n == 0 || (out->hi.n != 0 && bytes_compare(out->lo, out->hi) >= 0)) in->failed = true;
    return !in->failed;
}

void change_pages_put(const struct change_pages *pages, struct buf *out)
{
    const uint64_t numbers[] = {pages->partition_id, pages->replica_id, pages->list_began, pages->first, pages->end};
    ASSERT(pages->first <= pages->end);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
}

struct change_pages change_pages_get(struct reader *in)
{
    struct change_pages pages;
    uint64_t *numbers[] = {&pages.partition_id, &pages.replica_id, &pages.list_began, &pages.first, &pages.end};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) *numbers[i] = reader_varint(in);
    if (pages.first > pages.end) in->failed = true;
    return pages;
}

void change_page_row(const struct change_pages *pages, uint64_t number, struct buf *out)
{
    row_system(out, pages->partition_id, SYSTEM_CHANGED_ROWS, BYTES_LIT(""));
    buf_put_be64(out, pages->replica_id);
    buf_put_be64(out, pages->list_began);
    buf_put_be64(out, number);
}

struct page_scan {
    struct buf *out;
    uint64_t count;
};

static bool add_page(void *ctx, struct bytes row, struct bytes value)
{
    struct page_scan *scan = ctx;
    buf_put_bytes(scan->out, value);
    scan->count++;
    return true;
}

enum status change_pages_read(const struct op_view *view, const struct change_pages *pages, struct buf *out)
{
    struct buf lo = {0}, hi = {0};
    struct page_scan scan = {out};
    ASSERT(pages->first <= pages->end);
    change_page_row(pages, pages->first, &lo);
    change_page_row(pages, pages->end, &hi);
    enum status st = view->scan(view->ctx, buf_view(&lo), buf_view(&hi), false, add_page, &scan);
    if (st == ST_OK && scan.count != pages->end - pages->first) st = ST_NOT_FOUND;
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st;
}

enum status txn_stamp_answer(struct op_view *view, struct bytes question, struct buf *out)
{
    struct reader in = reader_of(question);
    bool asks_pages = reader_u8(&in) == STAMP_ASKS_PAGES;
    struct change_pages pages = change_pages_get(&in);
    if (asks_pages && (!reader_done(&in) || pages.first == pages.end)) return ST_OK;
    if (asks_pages && view->budget != NULL) return ST_TOO_LARGE; /* always a worker's job */
    ASSERT(out->n == 0);                                         /* a missing page empties it */
    buf_put_u8(out, 1);
    enum status st = asks_pages ? change_pages_read(view, &pages, out) : ST_OK;
    if (st == ST_NOT_FOUND) buf_clear(out);
    return st == ST_NOT_FOUND ? ST_OK : st;
}
