/* row_sorter.c - external merge sort.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "sql/exec/spill.h"

enum { MERGED_AT_ONCE = 48 };

static bool write_table(struct row_sorter *sorter)
{
    struct row_table *table = sorter->table;
    if (!row_table_sort(table, sorter->order, sorter->key_count)) return false;
    sorter->runs = mem_realloc(sorter->runs, (sorter->run_count + 1) * sizeof *sorter->runs);
    struct row_run *run = &sorter->runs[sorter->run_count++];
    *run = (struct row_run){0};
    for (size_t r = 0; r < table->count; r++)
        if (!row_run_add(sorter->op, &sorter->file, run, table->rows[r], table->width)) return false;
    row_table_clear(table);
    return row_run_finish(sorter->op, &sorter->file, run);
}

bool row_sorter_make_room(struct row_sorter *sorter)
{
    return row_table_check_memory(sorter->table) && (!row_table_is_full(sorter->table) || write_table(sorter));
}

static bool read_run(void *context, size_t source, struct value *row, bool *out_found)
{
    struct row_sorter *sorter = context;
    struct row_run *run = &sorter->runs[sorter->first_merged + source];
    if (!row_run_load(sorter->op, &sorter->file, run)) return false;
    *out_found = reader_left(&run->unread) != 0;
    if (*out_found) ASSERT(row_bytes_get(&run->unread, row, sorter->table->width));
    return true;
}

static void merge_from(struct row_sorter *sorter, size_t first)
{
    row_merger_clear(&sorter->merger);
    sorter->first_merged = first;
    sorter->merger = (struct row_merger){sorter->order,
                                         sorter->key_count,
                                         sorter->table->width,
                                         MIN(sorter->run_count - first, MERGED_AT_ONCE),
                                         read_run,
                                         sorter};
}

/* Replaces each group of neighbouring runs by one, which keeps the sort stable. */
static bool merge_groups(struct row_sorter *sorter)
{
    size_t groups = 0;
    for (size_t first = 0; first < sorter->run_count; first += MERGED_AT_ONCE) {
        struct row_run merged = {0};
        const struct value *row;
        bool ok;
        merge_from(sorter, first);
        while ((ok = row_merger_next(&sorter->merger, &row)) && row != NULL &&
               (ok = row_run_add(sorter->op, &sorter->file, &merged, row, sorter->table->width)))
            continue;
        ok = ok && row_run_finish(sorter->op, &sorter->file, &merged);
        for (size_t i = 0; i < sorter->merger.source_count; i++) row_run_clear(&sorter->runs[first + i]);
        sorter->runs[groups++] = merged;
        if (!ok) return false;
    }
    sorter->run_count = groups;
    return true;
}

bool row_sorter_finish(struct row_sorter *sorter)
{
    if (sorter->run_count == 0) return row_table_sort(sorter->table, sorter->order, sorter->key_count);
    if (!write_table(sorter)) return false;
    while (sorter->run_count > MERGED_AT_ONCE)
        if (!merge_groups(sorter)) return false;
    merge_from(sorter, 0);
    return true;
}

void row_sorter_clear(struct row_sorter *sorter)
{
    if (sorter->table == NULL) return;
    row_table_clear(sorter->table);
    row_merger_clear(&sorter->merger);
    for (size_t i = 0; i < sorter->run_count; i++) row_run_clear(&sorter->runs[i]);
    mem_free(sorter->runs);
    sorter->runs = NULL;
    sorter->run_count = 0;
    spill_file_clear(exec_data(sorter->op), &sorter->file);
}
