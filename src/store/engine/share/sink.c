/* sink.c - compacts a range into the last level, if much of it is above.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The upper levels are rewritten every few flushes, whichever tables are written. Branches that linked to those files would each keep another
 * generation of the same rows. But a compaction takes longer than a copy does, and ends the sharing with earlier branches, so a few young
 * rows stay where they are. */
#include "store/engine/share/sink.h"

#include "store/engine/share/sst_reader.h"

enum {
    WINDOW_BYTES = 128 << 20, /* of the files below level 0 */
    YOUNG_BYTES_MIN = 1 << 20,
    YOUNG_SHARE = 2, /* the last level has at most so many times their bytes */
};

struct survey {
    struct bytes lo;
    struct buf hi;
    uint64_t window_bytes;
    bool is_of_last_level; /* which files are measured */
    uint64_t bytes[ROCKS_LAST_LEVEL + 1];
};

static void narrow(void *survey, const struct rocks_live_file *file)
{
    struct survey *s = survey;
    struct bytes first = bytes_of(file->keys.lo, file->keys.lo_size);
    if (file->level == 0 || bytes_compare(first, s->lo) <= 0 || bytes_compare(first, buf_view(&s->hi)) >= 0) return;
    if (s->window_bytes >= WINDOW_BYTES) {
        buf_clear(&s->hi);
        buf_put_bytes(&s->hi, first);
    }
    s->window_bytes += file->size;
}

static void measure(void *survey, const struct rocks_live_file *file)
{
    struct survey *s = survey;
    struct sst_reader index;
    ASSERT(file->level >= 0 && file->level <= ROCKS_LAST_LEVEL);
    if ((file->level == ROCKS_LAST_LEVEL) != s->is_of_last_level) return;
    sst_reader_open(&index, file->path);
    s->bytes[file->level] += sst_reader_measure(&index, s->lo, buf_view(&s->hi));
    sst_reader_close(&index);
}

static struct rocks_range rocks_range_of(struct bytes lo, struct bytes hi)
{
    return (struct rocks_range){(const char *)lo.p, (const char *)hi.p, lo.n, hi.n};
}

/* A file of level 0 reaches over all tables. So it goes into the highest level in use first, which cuts it at the range's ends. */
static void push_down(rocksdb_t *db, rocksdb_options_t *options, const struct rocks_range *range, bool from_level_0)
{
    rocks_note_run_end(options, range->lo, range->lo_size);
    rocks_note_run_end(options, range->hi, range->hi_size);
    for (int level = from_level_0 ? 0 : 1; level < ROCKS_LAST_LEVEL; level++) rocks_push_down(db, range, level);
}

void sink_young_rows(rocksdb_t *db, rocksdb_options_t *options, struct engine_range range)
{
    struct survey s = {range.lo};
    struct rocks_range window = rocks_range_of(range.lo, range.hi);
    uint64_t young_bytes = 0;
    buf_put_bytes(&s.hi, range.hi);
    rocks_each_file(db, &window, narrow, &s);
    window = rocks_range_of(range.lo, buf_view(&s.hi));
    rocks_each_file(db, &window, measure, &s);
    for (int level = 0; level < ROCKS_LAST_LEVEL; level++) young_bytes += s.bytes[level];
    if (young_bytes >= YOUNG_BYTES_MIN) {
        s.is_of_last_level = true;
        rocks_each_file(db, &window, measure, &s);
        if (YOUNG_SHARE * young_bytes >= s.bytes[ROCKS_LAST_LEVEL]) push_down(db, options, &window, s.bytes[0] != 0);
    }
    buf_deinit(&s.hi);
}
