/* sorter.c - see sorter.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A merge has one block of each of its runs in memory. While there are more runs than the owner allows, groups of neighbouring
 * runs are replaced by one each, from the oldest on. Only neighbours are merged, so the sort is stable. The last group is no
 * larger than it must be, so few records are copied if there are just too many runs. */
#include "data/sorter.h"

static struct spill_run *run_at(const struct sorter *s, size_t index)
{
    return &BUF_ITEMS(s->runs, struct spill_run)[index];
}

void sorter_clear(struct sorter *s)
{
    merger_clear(&s->merger);
    for (size_t i = 0; i < sorter_run_count(s); i++) spill_run_clear(run_at(s, i));
    spill_run_clear(&s->longer);
    buf_deinit(&s->runs);
    spill_file_close(s->place, &s->file);
    s->first_merged = s->largest_block_bytes = 0;
}

size_t sorter_memory_bytes(const struct sorter *s)
{
    size_t bytes = 0;
    for (size_t i = 0; i < sorter_run_count(s); i++) bytes += run_at(s, i)->text.cap + run_at(s, i)->blocks.cap;
    return bytes;
}

/* ---- writing ---- */

static struct spill_run *last_run(const struct sorter *s) { return run_at(s, sorter_run_count(s) - 1); }

struct buf *sorter_begin_run(struct sorter *s, bool extend_last)
{
    ASSERT(s->merger.source_count == 0);
    if (!extend_last || s->runs.n == 0) buf_put(&s->runs, &(struct spill_run){0}, sizeof(struct spill_run));
    return &last_run(s)->text;
}

static bool end_record(struct sorter *s, struct spill_run *run)
{
    if (spill_run_open_bytes(run) < s->block_bytes) return false;
    s->largest_block_bytes = MAX(s->largest_block_bytes, spill_run_open_bytes(run));
    spill_run_end_block(run, s->compress);
    return true;
}

static bool write_blocks(struct sorter *s, struct spill_run *run)
{
    return spill_run_write(s->place, &s->file, run, &s->error) == ST_OK;
}

static bool end_run(struct sorter *s, struct spill_run *run)
{
    return spill_run_finish(s->place, &s->file, run, s->compress, &s->error) == ST_OK;
}

bool sorter_end_record(struct sorter *s) { return end_record(s, last_run(s)); }
bool sorter_write(struct sorter *s) { return write_blocks(s, last_run(s)); }
bool sorter_end_run(struct sorter *s) { return end_run(s, last_run(s)); }

/* ---- merging ---- */

static bool read_run(void *sorter, size_t source, void *head, bool *out_found)
{
    struct sorter *s = sorter;
    struct spill_run *run = run_at(s, s->first_merged + source);
    if (reader_left(&run->unread) == 0 && spill_run_read(s->place, &s->file, run, &s->error) != ST_OK) return false;
    *out_found = reader_left(&run->unread) != 0;
    if (!*out_found) return true;
    run->record = run->unread.p;
    s->records.decode(s, &run->unread, head);
    ASSERT(!run->unread.failed);
    return true;
}

static void begin_merge(struct sorter *s, size_t count)
{
    s->merger = (struct merger){count, s->records.head_bytes, read_run, s->records.compare, s};
}

/* The run that the merge has made takes the place of its sources. */
static bool end_group(struct sorter *s)
{
    size_t first = s->first_merged, count = s->merger.source_count, after = sorter_run_count(s) - first - count;
    if (!end_run(s, &s->longer)) return false;
    merger_clear(&s->merger);
    for (size_t i = 0; i < count; i++) spill_run_clear(run_at(s, first + i));
    *run_at(s, first) = s->longer;
    s->longer = (struct spill_run){0};
    memmove(run_at(s, first + 1), run_at(s, first + count), after * sizeof(struct spill_run));
    s->runs.n = (first + 1 + after) * sizeof(struct spill_run);
    s->first_merged = after >= 2 ? first + 1 : 0;
    return true;
}

bool sorter_prepare(struct sorter *s, size_t runs_max, size_t *out_copied, bool *out_ready)
{
    size_t count = sorter_run_count(s);
    ASSERT(runs_max >= 2);
    *out_copied = 0;
    *out_ready = count <= runs_max;
    if (*out_ready) {
        s->first_merged = 0;
        begin_merge(s, count);
        return true;
    }
    if (s->merger.source_count == 0) begin_merge(s, MIN(MIN(runs_max, count - runs_max + 1), count - s->first_merged));
    for (bool full = false; !full; ++*out_copied) {
        const void *head;
        if (!merger_next(&s->merger, &head)) return false;
        if (head == NULL) return end_group(s);
        const struct spill_run *from = run_at(s, s->first_merged + merger_source(&s->merger));
        buf_put(&s->longer.text, from->record, (size_t)(from->unread.p - from->record));
        full = end_record(s, &s->longer);
    }
    return write_blocks(s, &s->longer);
}

/* ---- keys and values ---- */

static void decode_pair(const struct sorter *s, struct reader *in, void *head)
{
    struct sorted_pair *pair = head;
    pair->key = reader_lp(in);
    pair->value = reader_lp(in);
}

static int compare_pairs(const void *sorter, const void *a, const void *b)
{
    return bytes_compare(((const struct sorted_pair *)a)->key, ((const struct sorted_pair *)b)->key);
}

const struct record_order pairs_by_key = {sizeof(struct sorted_pair), decode_pair, compare_pairs};
