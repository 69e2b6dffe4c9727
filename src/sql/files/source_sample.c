/* source_sample.c - reads a sample of one column of a split source, and summarises it as ANALYZE does.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/files/source_sample.h"

#include "base/mem.h"
#include "scalar/value/distribution.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"
#include "sql/files/column_cache.h"
#include "sql/files/file_scan.h"
#include "sql/plan/source_scan.h"

enum { SPLITS_MAX = 4, SAMPLE_ROWS = 8192, BLOCK_ROWS = 16, BLOCK_STEP = 4 }; /* the blocks between are left out */
#define SORTED_FRACTION 0.999 /* of the values of a sorted column follow the one before in its order */

struct sampled_source {
    struct cache_item item;
    struct arena arena;
    struct bytes splits[SPLITS_MAX];
    size_t split_count;
    bool has_all_splits;
    struct column_statistics *columns; /* `distinct` is 0 until a column is sampled */
};

static void free_source(struct cache_item *item)
{
    struct sampled_source *sampled = CONTAINER_OF(item, struct sampled_source, item);
    arena_deinit(&sampled->arena);
    mem_free(sampled);
}

static const struct cache_item_class sampled_class = {.free = free_source};

static struct bytes copy_bytes(struct arena *arena, struct bytes bytes)
{
    return bytes.n != 0 ? bytes_of(arena_copy(arena, bytes.p, bytes.n), bytes.n) : bytes;
}

/* A cached source would read whole splits. */
static const struct split_source *class_of(const struct source_scan *source)
{
    return source->class == &cached_file_source ? &file_source : source->class;
}

static bool choose_splits(struct sql_txn *txn, const struct source_scan *source, struct sampled_source *sampled,
                          struct sql_error *err)
{
    struct arena listing = {0};
    struct split *splits;
    size_t count;
    struct source_scan uncached = *source;
    uncached.class = class_of(source);
    bool ok = source_scan_list(txn, &uncached, &listing, &splits, &count, err);
    if (ok) sampled->split_count = MIN(count, (size_t)SPLITS_MAX);
    sampled->has_all_splits = ok && count <= SPLITS_MAX;
    for (size_t i = 0; ok && i < sampled->split_count; i++)
        sampled->splits[i] = copy_bytes(&sampled->arena, splits[i * count / sampled->split_count].bytes);
    arena_deinit(&listing);
    return ok;
}

/* The caller holds the result. NULL if the splits can't be listed. */
static struct sampled_source *find_source(struct sql_txn *txn, const struct plan *plan, struct sql_error *err)
{
    struct buf key = {0};
    buf_printf(&key, "sample in %u of %s, %.0f rows: ", sql_txn_project(txn), plan->source->class->name,
               plan->source->rows);
    buf_put_bytes(&key, plan->source->description);
    struct cache_item *item = cache_item_find(txn->engine->column_cache, buf_view(&key));
    struct sampled_source *sampled = item != NULL ? CONTAINER_OF(item, struct sampled_source, item)
                                                  : mem_zalloc(sizeof *sampled);
    if (item == NULL) {
        sampled->item = (struct cache_item){&sampled_class, txn->engine->column_cache,
                                            copy_bytes(&sampled->arena, buf_view(&key)), 1};
        sampled->columns = ARENA_ARRAY(&sampled->arena, struct column_statistics, plan->produces.count);
    }
    buf_deinit(&key);
    if (item != NULL) return sampled;
    if (!choose_splits(txn, plan->source, sampled, err)) {
        cache_item_release(&sampled->item);
        return NULL;
    }
    cache_item_list(&sampled->item);
    return sampled;
}

struct sampling {
    struct sql_txn *txn;
    const struct source_scan *source;
    size_t column;
    uint32_t type;
    bool *wanted;
    const struct value **batch;
    struct sampled_value *values;
    size_t rows, count; /* of the sample: all, and those that are not NULL */
    size_t step;        /* BLOCK_STEP, or 1 if all rows fit */
    bool is_cut;        /* a split has more rows than were read */
};

static bool sample_split(struct sampling *sampling, struct bytes split, size_t rows_max, struct sql_error *err)
{
    const struct split_source *class = class_of(sampling->source);
    void *reader = NULL;
    size_t count = 1, seen = 0, end = sampling->rows + rows_max;
    struct source_scan uncached = *sampling->source;
    uncached.class = class;
    bool ok = source_scan_open(&sampling->txn->runtime, &uncached, split, sampling->wanted, &reader, err);
    while (ok && count != 0 && sampling->rows < end) {
        ok = class->next(reader, sampling->batch, &count, err) && sql_txn_poll(sampling->txn, err);
        for (size_t r = 0; ok && r < count && sampling->rows < end; r++) {
            if (seen++ / BLOCK_ROWS % sampling->step != 0) continue;
            struct value value = sampling->batch[sampling->column][r];
            uint16_t block = (uint16_t)(sampling->rows++ / BLOCK_ROWS);
            if (!value.null) sampling->values[sampling->count++] = sampled_value_of(sampling->type, value, 1, block);
        }
    }
    sampling->is_cut |= count != 0 || sampling->step != 1;
    if (reader != NULL) class->close(reader);
    return ok;
}

static bool is_sorted(const struct sampled_value *values, size_t count)
{
    size_t rising = 0, falling = 0;
    for (size_t i = 1; i < count; i++) {
        int order = bytes_compare(bytes_of(values[i].key, values[i].key_bytes),
                                  bytes_of(values[i - 1].key, values[i - 1].key_bytes));
        rising += order >= 0;
        falling += order <= 0;
    }
    return (double)MAX(rising, falling) >= SORTED_FRACTION * (double)count;
}

/* The first rows of a sorted column say nothing of the values of the others, so it gets no distribution. */
static struct column_statistics summarise(struct sampling *sampling, bool is_whole, struct arena *arena)
{
    double rows = MAX((double)sampling->rows, 1.0);
    bool is_typical = is_whole || !is_sorted(sampling->values, sampling->count);
    for (size_t i = 0; i < sampling->count && !is_whole; i++) {
        sampling->values[i].rows = (float)MAX(sampling->source->rows / rows, 1.0);
        if (!is_typical) sampling->values[i].block = 0; /* it has as many values as runs */
    }
    struct buf summary = {0};
    double distinct = distribution_build(sampling->type, sampling->values, sampling->count, &summary);
    struct column_statistics result = {MAX(distinct, 1.0), (double)(sampling->rows - sampling->count) / rows};
    if (is_typical) result.distribution = copy_bytes(arena, buf_view(&summary));
    buf_deinit(&summary);
    return result;
}

static bool sample_column(struct sql_txn *txn, const struct plan *plan, size_t column, uint32_t type,
                          struct sampled_source *sampled, struct sql_error *err)
{
    struct arena scratch = {0};
    struct sampling sampling = {txn,
                                plan->source,
                                column,
                                type,
                                ARENA_ARRAY(&scratch, bool, plan->produces.count),
                                ARENA_ARRAY(&scratch, const struct value *, plan->produces.count),
                                ARENA_ARRAY(&scratch, struct sampled_value, SAMPLE_ROWS)};
    sampling.wanted[column] = true;
    sampling.step = plan->source->rows <= SAMPLE_ROWS ? 1 : BLOCK_STEP;
    bool ok = true;
    for (size_t i = 0; ok && i < sampled->split_count; i++)
        ok = sample_split(&sampling, sampled->splits[i], SAMPLE_ROWS / sampled->split_count, err);
    if (ok)
        sampled->columns[column] = summarise(&sampling, sampled->has_all_splits && !sampling.is_cut, &sampled->arena);
    arena_deinit(&scratch);
    return ok;
}

bool source_sample(struct sql_txn *txn, const struct plan *plan, size_t column, uint32_t type, struct arena *arena,
                   struct column_statistics *out, struct sql_error *err)
{
    struct sampled_source *sampled = find_source(txn, plan, err);
    if (sampled == NULL) return false;
    bool ok = sampled->columns[column].distinct != 0 || sample_column(txn, plan, column, type, sampled, err);
    if (ok) {
        *out = sampled->columns[column];
        out->distribution = copy_bytes(arena, out->distribution);
    }
    /* After a failure its splits may be those of a file that has been replaced. */
    if (!ok || !cache_item_resize(&sampled->item, sampled->arena.bytes, column_cache_clock(txn->engine->column_cache)))
        cache_item_unlist(&sampled->item);
    cache_item_release(&sampled->item);
    return ok;
}
