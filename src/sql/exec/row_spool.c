/* row_spool.c - rows in a temporary file, which several readers read by number while more are added.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/row_spool.h"

#include "sql/exec/spill.h"

enum { PAGE_BYTES = 128 << 10, PAGE_VALUES = 8192 };

struct spool_page {
    struct spill_block block;
    uint64_t first;
};

static size_t open_count(const struct row_spool *spool) { return BUF_COUNT(spool->open_offsets, size_t); }

bool row_spool_add(struct row_spool *spool, const struct value *row, struct sql_error *err)
{
    size_t offset = spool->open.n, width = MAX(spool->width, 1);
    buf_put(&spool->open_offsets, &offset, sizeof offset);
    row_bytes_put(row, spool->width, &spool->open);
    spool->count++;
    spool->bytes += width * sizeof *row;
    for (size_t c = 0; c < spool->width; c++) spool->bytes += row[c].n;
    if (spool->open.n < PAGE_BYTES && open_count(spool) * width < PAGE_VALUES) return true;
    struct spool_page page = {.first = spool->count - open_count(spool)};
    if (!spill_write(spool->data, &spool->file, buf_view(&spool->open), &page.block, err)) return false;
    buf_put(&spool->pages, &page, sizeof page);
    buf_clear_keep(&spool->open, (size_t)2 * PAGE_BYTES);
    buf_clear(&spool->open_offsets);
    return true;
}

static const struct spool_page *page_with(const struct row_spool *spool, uint64_t number)
{
    const struct spool_page *pages = BUF_ITEMS(spool->pages, struct spool_page);
    size_t low = 0, high = BUF_COUNT(spool->pages, struct spool_page) - 1;
    while (low < high) {
        size_t middle = low + (high - low + 1) / 2;
        if (pages[middle].first <= number) low = middle;
        else high = middle - 1;
    }
    return &pages[low];
}

static bool load(const struct row_spool *spool, struct spool_reader *reader, uint64_t number, struct sql_error *err)
{
    uint64_t written = spool->count - open_count(spool);
    reader->count = 0;
    if (number >= written) {
        /* One that follows the writer copies only what is new, and one that goes backward copies all once. */
        reader->first = number < reader->first ? written : number;
        size_t offset = BUF_ITEMS(spool->open_offsets, size_t)[reader->first - written];
        buf_clear(&reader->text);
        buf_put(&reader->text, spool->open.p + offset, spool->open.n - offset);
    } else {
        const struct spool_page *page = page_with(spool, number);
        reader->first = page->first;
        if (!spill_read(spool->data, &spool->file, page->block, &reader->text, err)) return false;
    }
    buf_clear(&reader->values);
    buf_reserve(&reader->values, sizeof(struct value)); /* a row without columns has an address too */
    for (struct reader in = reader_of(buf_view(&reader->text)); reader_left(&in) != 0; reader->count++) {
        void *row = buf_extend(&reader->values, spool->width * sizeof(struct value));
        bool is_whole = row_bytes_get(&in, row, spool->width);
        ASSERT(is_whole); /* its checksum was right */
    }
    return true;
}

bool row_spool_read(const struct row_spool *spool, struct spool_reader *reader, uint64_t number,
                    const struct value **out, struct sql_error *err)
{
    ASSERT(number < spool->count);
    bool is_loaded = number >= reader->first && number < reader->first + reader->count;
    if (!is_loaded && !load(spool, reader, number, err)) return false;
    *out = BUF_ITEMS(reader->values, struct value) + (number - reader->first) * spool->width;
    return true;
}

void row_spool_clear(struct row_spool *spool)
{
    if (spool->count == 0) return;
    spill_file_clear(spool->data, &spool->file);
    buf_deinit(&spool->pages);
    buf_deinit(&spool->open);
    buf_deinit(&spool->open_offsets);
    spool->count = spool->bytes = 0;
}

void spool_reader_clear(struct spool_reader *reader)
{
    buf_deinit(&reader->text);
    buf_deinit(&reader->values);
    reader->first = reader->count = 0;
}
