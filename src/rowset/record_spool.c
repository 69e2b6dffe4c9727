/* record_spool.c - see record_spool.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A record has its length before and after it, so a reader needs no index to go either way. The file holds pages of whole records.
 * Memory holds 32 bytes for each page, which is 256 KiB for each GiB. */
#include "rowset/record_spool.h"

#include "base/mem.h"
#include "data/memory_pressure.h"
#include "data/spill_file.h"
#include "scalar/value/error.h"

enum { PAGE_BYTES = 128 << 10, LENGTH_BYTES = 4, FRAME_BYTES = 2 * LENGTH_BYTES };

/* It ends where the next page or the tail starts. Its block is longer than that only if a cut could not read it. */
struct page {
    uint64_t start;
    struct spill_block block;
};

struct spooled_pages {
    struct data *data;
    struct spill_file file;
    struct buf list;      /* of struct page */
    uint64_t block_bytes; /* of them all */
};

bool spill_ok(enum status st, const struct error *cause, struct sql_error *err)
{
    switch (st) {
    case ST_OK: return true;
    case ST_DISK_FULL: return sql_fail(err, "53100", "%s", cause->text);
    case ST_QUOTA: return sql_fail(err, "53400", "%s", cause->text);
    case ST_STOPPED: return sql_fail(err, "57P01", "%s", cause->text);
    case ST_TOO_LARGE: return sql_fail(err, "54000", "%s", cause->text);
    case ST_CORRUPT: return sql_fail(err, "XX001", "%s", cause->text);
    default: return sql_fail(err, "58030", "%s", cause->text);
    }
}

static uint64_t tail_start(const struct record_spool *spool) { return spool->bytes - spool->tail.n; }
static size_t page_count(const struct spooled_pages *pages) { return BUF_COUNT(pages->list, struct page); }
static struct page *page_at(const struct spooled_pages *pages, size_t i)
{
    return BUF_ITEMS(pages->list, struct page) + i;
}

size_t record_spool_memory_bytes(const struct record_spool *spool)
{
    return spool->tail.n + (spool->pages != NULL ? spool->pages->list.n : 0);
}

uint64_t record_spool_file_bytes(const struct record_spool *spool) { return tail_start(spool); }

/* ---- writing ---- */

/* The size of the records at the front that fill a page; 0 if there are too few. */
static size_t full_page_bytes(struct bytes records)
{
    size_t size = 0;
    if (records.n < PAGE_BYTES) return 0;
    while (size < PAGE_BYTES) size += get_u32(records.p + size) + FRAME_BYTES;
    return size;
}

static void shrink_tail(struct record_spool *spool)
{
    struct buf smaller = {0};
    if (spool->tail.cap <= (size_t)2 * PAGE_BYTES || spool->tail.n > spool->tail.cap / 4) return;
    buf_put_bytes(&smaller, buf_view(&spool->tail));
    buf_deinit(&spool->tail);
    spool->tail = smaller;
}

bool record_spool_spill(struct record_spool *spool, struct data_session *session, struct sql_error *err)
{
    if (spool->tail.n < PAGE_BYTES) return true;
    if (spool->pages == NULL) spool->pages = mem_zalloc(sizeof *spool->pages);
    struct spooled_pages *pages = spool->pages;
    bool adds_data = !spill_session_frees_space(session); /* a DELETE with foreign keys has to work on a full disk */
    struct spill_place place = data_spill_place(pages->data = data_of(session));
    struct error cause;
    enum status st = ST_OK;
    size_t written = 0, size;
    place.adds_data = &adds_data;
    spill_file_count_for(&pages->file, session);
    while ((size = full_page_bytes(bytes_of(spool->tail.p + written, spool->tail.n - written))) != 0) {
        struct page page = {tail_start(spool) + written};
        st = spill_file_write(place, &pages->file, bytes_of(spool->tail.p + written, size), &page.block, &cause);
        if (st != ST_OK) break;
        buf_put(&pages->list, &page, sizeof page);
        pages->block_bytes += size;
        written += size;
    }
    buf_consume(&spool->tail, written);
    shrink_tail(spool);
    return spill_ok(st, &cause, err);
}

struct buf *record_spool_begin(struct record_spool *spool)
{
    spool->open_at = spool->tail.n;
    buf_extend(&spool->tail, LENGTH_BYTES);
    return &spool->tail;
}

bool record_spool_end(struct record_spool *spool, struct spool_owner owner, struct sql_error *err)
{
    size_t start = spool->open_at, size = spool->tail.n - start - LENGTH_BYTES;
    if (size > INT32_MAX) {
        spool->tail.n = start;
        return sql_fail(err, "54000", "a row is too large for a temporary file");
    }
    put_u32(spool->tail.p + start, (uint32_t)size);
    put_u32(buf_extend(&spool->tail, LENGTH_BYTES), (uint32_t)size);
    spool->bytes += size + FRAME_BYTES;
    if (start / PAGE_BYTES == spool->tail.n / PAGE_BYTES) return true;
    bool spills = spool->pages != NULL || spool->tail.n > owner.memory_bytes ||
                  data_memory_is_short(data_of(owner.session));
    return !spills || record_spool_spill(spool, owner.session, err);
}

bool record_spool_add(struct record_spool *spool, struct bytes record, struct spool_owner owner, struct sql_error *err)
{
    buf_put_bytes(record_spool_begin(spool), record);
    return record_spool_end(spool, owner, err);
}

/* ---- reading ---- */

static enum status read_page(const struct spooled_pages *pages, const struct page *page, struct buf *out,
                             struct error *err)
{
    buf_clear_keep(out, (size_t)4 * PAGE_BYTES);
    buf_reserve(out, page->block.bytes);
    enum status st = spill_file_read(data_spill_place(pages->data), &pages->file, page->block, out->p, err);
    if (st == ST_OK) out->n = page->block.bytes;
    return st;
}

static size_t page_with(const struct spooled_pages *pages, uint64_t position)
{
    size_t low = 0, high = page_count(pages) - 1;
    while (low < high) {
        size_t middle = low + (high - low + 1) / 2;
        if (page_at(pages, middle)->start <= position) low = middle;
        else high = middle - 1;
    }
    return low;
}

/* The address of the byte at this position. All of its record is there too. */
static bool locate(struct spool_cursor *reader, const struct record_spool *spool, uint64_t position,
                   const uint8_t **out, struct sql_error *err)
{
    ASSERT(position < spool->bytes);
    if (position >= tail_start(spool)) {
        *out = spool->tail.p + (position - tail_start(spool));
        return true;
    }
    if (position < reader->page_start || position - reader->page_start >= reader->page.n) {
        size_t i = page_with(spool->pages, position);
        const struct page *page = page_at(spool->pages, i);
        struct error cause;
        if (!spill_ok(read_page(spool->pages, page, &reader->page, &cause), &cause, err)) return false;
        reader->page_start = page->start;
        reader->page.n = (i + 1 < page_count(spool->pages) ? page[1].start : tail_start(spool)) - page->start;
    }
    *out = reader->page.p + (position - reader->page_start);
    return true;
}

bool spool_cursor_next(struct spool_cursor *reader, const struct record_spool *spool, struct bytes *out,
                       struct sql_error *err)
{
    const uint8_t *length;
    if (!locate(reader, spool, reader->position, &length, err)) return false;
    *out = bytes_of(length + LENGTH_BYTES, get_u32(length));
    reader->position += out->n + FRAME_BYTES;
    return true;
}

bool spool_cursor_previous(struct spool_cursor *reader, const struct record_spool *spool, struct bytes *out,
                           struct sql_error *err)
{
    const uint8_t *length;
    ASSERT(reader->position >= FRAME_BYTES);
    if (!locate(reader, spool, reader->position - LENGTH_BYTES, &length, err)) return false;
    *out = bytes_of(length - get_u32(length), get_u32(length));
    reader->position -= out->n + FRAME_BYTES;
    return true;
}

void spool_cursor_clear(struct spool_cursor *reader)
{
    buf_deinit(&reader->page);
    *reader = (struct spool_cursor){0};
}

/* ---- cutting ---- */

static void close_file(struct record_spool *spool)
{
    struct spooled_pages *pages = spool->pages;
    if (pages == NULL) return;
    spool->pages = NULL;
    spill_file_close(data_spill_place(pages->data), &pages->file);
    buf_deinit(&pages->list);
    mem_free(pages);
}

/* The page that the position lies in becomes the tail again. Otherwise each rollback would leave most of a page behind. */
static void drop_pages(struct record_spool *spool, uint64_t position)
{
    struct spooled_pages *pages = spool->pages;
    size_t count = page_with(pages, position);
    const struct page *page = page_at(pages, count);
    struct error ignored;
    buf_clear(&spool->tail);
    if (page->start < position && read_page(pages, page, &spool->tail, &ignored) != ST_OK) count++;
    else spool->tail.n = position - page->start;
    for (size_t i = count; i < page_count(pages); i++) pages->block_bytes -= page_at(pages, i)->block.bytes;
    pages->list.n = count * sizeof *page;
}

void record_spool_cut(struct record_spool *spool, uint64_t position)
{
    struct spooled_pages *pages = spool->pages;
    if (position >= spool->bytes) return;
    if (position == 0) {
        record_spool_clear(spool);
        return;
    }
    if (position < tail_start(spool)) drop_pages(spool, position);
    else spool->tail.n -= spool->bytes - position;
    spool->bytes = position;
    shrink_tail(spool);
    if (pages != NULL && page_count(pages) == 0) {
        close_file(spool);
    } else if (pages != NULL) {
        struct spill_block last = page_at(pages, page_count(pages) - 1)->block;
        spill_file_cut(data_spill_place(pages->data), &pages->file, last.offset + last.bytes, pages->block_bytes);
    }
}

void record_spool_clear(struct record_spool *spool)
{
    close_file(spool);
    buf_deinit(&spool->tail);
    spool->bytes = 0;
}
