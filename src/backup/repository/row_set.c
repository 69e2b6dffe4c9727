/* row_set.c - sorts, reads and searches sets of head rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/repository/row_set.h"

#include <stdlib.h>

#include "backup/backup_internal.h"
#include "base/buf_array.h"
#include "base/mutation.h"

void row_set_deinit(struct row_set *set)
{
    buf_deinit(&set->encoded);
    buf_deinit(&set->spans);
}

struct bytes row_of_record(struct partitioner by, const struct key_record *record, struct buf *scratch)
{
    buf_clear(scratch);
    row_head(scratch, 0, place_in(by, record->slot), record->key);
    return bytes_of(scratch->p + ROW_TABLE_BYTES, scratch->n - ROW_TABLE_BYTES);
}

/* The row is at or above the span's first. */
static bool reaches(const struct row_span *span, struct bytes row)
{
    return span->hi.n != 0 ? bytes_compare(row, span->hi) < 0 : bytes_equal(row, span->lo);
}

/* ---- sorting ---- */

struct sorting {
    struct row_set *set;
    const struct row_span *within;
    bool is_good;
};

/* Of two that begin at the same row, the one that reaches further comes first. */
static int compare_spans(const void *left, const void *right)
{
    const struct row_span *a = left, *b = right;
    int order = bytes_compare(a->lo, b->lo);
    return order != 0 ? order : bytes_compare(b->hi, a->hi);
}

/* False: nothing is left of it. */
static bool clip(struct row_span *span, const struct row_span *within)
{
    if (span->hi.n == 0) return bytes_compare(span->lo, within->lo) >= 0 && reaches(within, span->lo);
    if (bytes_compare(span->lo, within->lo) < 0) span->lo = within->lo;
    if (bytes_compare(span->hi, within->hi) > 0) span->hi = within->hi;
    return bytes_compare(span->lo, span->hi) < 0;
}

static bool list_spans(struct row_set *set, const struct row_span *within)
{
    struct reader in = reader_of(buf_view(&set->encoded));
    buf_clear(&set->spans);
    for (struct row_span span; row_span_get(&in, &span);)
        if (within == NULL || clip(&span, within)) buf_put(&set->spans, &span, sizeof span);
    return !in.failed;
}

static void sort_spans(void *ctx)
{
    struct sorting *s = ctx;
    struct buf joined = {0};
    s->is_good = list_spans(s->set, s->within);
    struct row_span *spans = BUF_ITEMS(s->set->spans, struct row_span);
    size_t count = BUF_COUNT(s->set->spans, struct row_span);
    if (count != 0) qsort(spans, count, sizeof *spans, compare_spans);
    for (size_t i = 0; i < count;) {
        struct row_span span = spans[i];
        for (i++; i < count && reaches(&span, spans[i].lo); i++)
            if (bytes_compare(spans[i].hi, span.hi) > 0) span.hi = spans[i].hi;
        row_span_put(&span, &joined);
    }
    buf_deinit(&s->set->encoded);
    s->set->encoded = joined;
    (void)list_spans(s->set, NULL);
}

enum status row_set_sort(struct backup_run *run, struct row_set *set, const struct row_span *within, struct error *err)
{
    struct sorting sorting = {set, within};
    if (set->encoded.n == 0) return ST_OK;
    if (!fiber_offload(run->options.worker, sort_spans, &sorting)) return error_set(err, ST_STOPPED, "stopped");
    return sorting.is_good ? ST_OK : error_set(err, ST_CORRUPT, "a list of changed keys can't be decoded");
}

/* ---- reading ---- */

enum status row_set_read(struct backup_run *run, const struct block_ref *blocks, size_t count, struct row_set *set,
                         struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < count; i++) st = repository_get_block(run, &blocks[i], &set->encoded, err);
    return st == ST_OK && count != 0 ? row_set_sort(run, set, NULL, err) : st;
}

void replacing_sets(const struct backup_manifest *manifest, size_t range, struct buf *out_blocks)
{
    for (size_t i = range + 1; i < manifest->range_count && range_is_layer(&manifest->ranges[i]); i++) {
        buf_put(out_blocks, &manifest->ranges[i].replaced, sizeof(struct block_ref));
        if (MUTATION("backup_heeds_one_layer")) break;
    }
}

enum status row_set_read_replacing(struct backup_run *run, const struct backup_manifest *manifest, size_t range,
                                   struct row_set *set, struct error *err)
{
    struct buf blocks = {0};
    replacing_sets(manifest, range, &blocks);
    enum status st = row_set_read(run, BUF_ITEMS(blocks, struct block_ref), BUF_COUNT(blocks, struct block_ref), set,
                                  err);
    buf_deinit(&blocks);
    return st;
}

/* ---- filtering ---- */

static bool has_row(const struct row_set *set, struct bytes row)
{
    const struct row_span *spans = BUF_ITEMS(set->spans, const struct row_span);
    size_t below = 0, above = BUF_COUNT(set->spans, struct row_span);
    while (below < above) {
        size_t middle = below + (above - below) / 2;
        if (bytes_compare(spans[middle].lo, row) <= 0) below = middle + 1;
        else above = middle;
    }
    return below != 0 && reaches(&spans[below - 1], row);
}

struct removal {
    const struct row_set *set;
    struct partitioner by;
    struct buf *records;
    uint64_t keys;
    bool is_good;
};

static void remove_records(void *ctx)
{
    struct removal *r = ctx;
    struct reader in = reader_of(buf_view(r->records));
    struct buf row = {0};
    struct key_record record;
    size_t kept = 0;
    for (const uint8_t *start = in.p; key_record_get(&in, &record); start = in.p) {
        if (has_row(r->set, row_of_record(r->by, &record, &row))) {
            r->keys += record.head.n != 0;
            continue;
        }
        memmove(r->records->p + kept, start, (size_t)(in.p - start));
        kept += (size_t)(in.p - start);
    }
    r->records->n = kept;
    r->is_good = !in.failed;
    buf_deinit(&row);
}

enum status row_set_remove_from(struct backup_run *run, const struct row_set *set, struct partitioner by,
                                struct buf *records, uint64_t *out_keys, struct error *err)
{
    struct removal removal = {set, by, records};
    if (set->spans.n == 0) return ST_OK;
    if (keys_have_parts(by))
        return error_set(err, ST_CORRUPT, "the backup is damaged: a table of this kind has no layers");
    if (!fiber_offload(run->options.worker, remove_records, &removal)) return error_set(err, ST_STOPPED, "stopped");
    if (out_keys != NULL) *out_keys += removal.keys;
    return removal.is_good ? ST_OK : error_set(err, ST_CORRUPT, "the backup has a record that can't be decoded");
}
