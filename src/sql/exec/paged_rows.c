/* paged_rows.c - pages of rows in a temporary file, of which the most recently used are in memory.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/paged_rows.h"

#include "base/buf_array.h"
#include "base/mem.h"

enum {
    PAGE_BYTES = 16 << 10,
    PAGE_ROWS_MAX = 256,
    LOADED_PAGES_MIN = 3,
    LOADED_PAGES_MAX = 64, /* enough for the paths of two binary searches */
    LOADED_BYTES_MAX = 4 << 20,
};

struct row_page {
    struct spill_block block;
    size_t first, count;
    struct buf text; /* this and the next: while it is loaded */
    struct value *values;
};

void paged_rows_init(struct paged_rows *rows, struct exec_operator *op, size_t width)
{
    *rows = (struct paged_rows){op, width, .newest = row_table_new(op->execution, width, 0)};
    rows->newest->memory_kind = MEMORY_SPILLABLE;
    rows->nulls = ARENA_ARRAY(op->execution->arena, struct value, width);
    for (size_t c = 0; c < width; c++) rows->nulls[c] = value_null();
}

static struct row_page *page_at(const struct paged_rows *rows, size_t number)
{
    return &BUF_ITEMS(rows->pages, struct row_page)[number];
}

static size_t loaded_size(const struct paged_rows *rows, const struct row_page *page)
{
    return page->block.bytes + page->count * rows->width * sizeof(struct value);
}

static void unload_oldest(struct paged_rows *rows)
{
    struct row_page *page = page_at(rows, BUF_ITEMS(rows->loaded, size_t)[0]);
    buf_consume(&rows->loaded, sizeof(size_t));
    rows->loaded_bytes -= loaded_size(rows, page);
    buf_deinit(&page->text);
    mem_free(page->values);
    page->values = NULL;
}

void paged_rows_clear(struct paged_rows *rows)
{
    if (rows->newest == NULL) return;
    row_table_clear(rows->newest);
    rows->count = rows->written = 0;
    rows->failed = false;
    if (rows->file.bytes == 0) return;
    while (rows->loaded.n != 0) unload_oldest(rows);
    buf_deinit(&rows->loaded);
    buf_deinit(&rows->pages);
    spill_file_clear(exec_data(rows->op), &rows->file);
}

void paged_rows_add(struct paged_rows *rows, const struct value *row)
{
    row_table_add(rows->newest, row, 0);
    rows->count++;
}

bool paged_rows_make_room(struct paged_rows *rows)
{
    struct exec_operator *op = rows->op;
    struct row_table *table = rows->newest;
    struct buf text = {0};
    if (!row_table_check_memory(table)) return false;
    if (!row_table_is_full(table)) return true;
    bool ok = true;
    spill_file_count_for(&rows->file, exec_runtime(op)->data);
    for (size_t done = 0; ok && done < table->count;) {
        struct row_page page = {.first = rows->written + done};
        for (buf_clear(&text); done < table->count && text.n < PAGE_BYTES && page.count < PAGE_ROWS_MAX; page.count++)
            row_bytes_put(table->rows[done++], rows->width, &text);
        if (op->execution->counts != NULL) op->execution->counts[op->plan->number].spilled_bytes += text.n;
        ok = spill_write(exec_data(op), &rows->file, buf_view(&text), &page.block, exec_error(op)) &&
             evaluator_work(exec_evaluator(op), page.count);
        if (ok) buf_put(&rows->pages, &page, sizeof page);
    }
    buf_deinit(&text);
    if (!ok) return false;
    rows->written = rows->count;
    row_table_clear(table);
    return true;
}

static size_t page_with(const struct paged_rows *rows, size_t number)
{
    size_t low = 0, high = BUF_COUNT(rows->pages, struct row_page) - 1;
    while (low < high) {
        size_t middle = low + (high - low + 1) / 2;
        if (page_at(rows, middle)->first <= number) low = middle;
        else high = middle - 1;
    }
    return low;
}

static bool load_page(struct paged_rows *rows, struct row_page *page)
{
    rows->loaded_bytes += loaded_size(rows, page);
    while (BUF_COUNT(rows->loaded, size_t) >=
           (rows->loaded_bytes > LOADED_BYTES_MAX ? LOADED_PAGES_MIN : LOADED_PAGES_MAX))
        unload_oldest(rows);
    if (!spill_read(exec_data(rows->op), &rows->file, page->block, &page->text, exec_error(rows->op))) {
        rows->loaded_bytes -= loaded_size(rows, page);
        buf_deinit(&page->text);
        return false;
    }
    page->values = mem_alloc(page->count * rows->width * sizeof *page->values);
    struct reader in = reader_of(buf_view(&page->text));
    for (size_t r = 0; r < page->count; r++) ASSERT(row_bytes_get(&in, page->values + r * rows->width, rows->width));
    return true;
}

const struct value *paged_rows_load(struct paged_rows *rows, size_t number)
{
    size_t *loaded = BUF_ITEMS(rows->loaded, size_t), count = BUF_COUNT(rows->loaded, size_t), at = count;
    while (at > 0 && number - page_at(rows, loaded[at - 1])->first >= page_at(rows, loaded[at - 1])->count) at--;
    size_t found = at > 0 ? loaded[at - 1] : page_with(rows, number);
    struct row_page *page = page_at(rows, found);
    if (at > 0) {
        memmove(loaded + at - 1, loaded + at, (count - at) * sizeof *loaded);
        loaded[count - 1] = found;
    } else {
        rows->failed = rows->failed || !load_page(rows, page);
        if (rows->failed) return rows->nulls;
        buf_put(&rows->loaded, &found, sizeof found);
    }
    return page->values + (number - page->first) * rows->width;
}
