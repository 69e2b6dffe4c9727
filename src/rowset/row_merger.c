/* row_merger.c - see row_merger.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "rowset/row_merger.h"

#include "rowset/row_bytes.h"

enum { BATCH_BYTES_MAX = 1 << 20 };

int row_compare(const struct row_order *order, size_t count, const struct value *a, const struct value *b)
{
    for (const struct row_order *key = order; key < order + count; key++) {
        struct value x = a[key->slot], y = b[key->slot];
        if (x.null || y.null) {
            if (x.null != y.null) return x.null == key->nulls_first ? -1 : 1;
            continue;
        }
        int result = key->representation == REPR_INTEGER ? (x.i > y.i) - (x.i < y.i)
                                                         : value_compare_as(key->representation, x, y);
        if (result != 0) return (result < 0) != key->descending ? -1 : 1;
    }
    return 0;
}

bool merged_rows_give(struct merger *merger, size_t wanted, struct arena *arena, struct batch *out)
{
    size_t width = merger->head_bytes / sizeof(struct value);
    struct value *values = batch_allocate(arena, out->columns, width, wanted);
    size_t bytes_max = arena->bytes + BATCH_BYTES_MAX;
    for (out->count = 0; out->count < wanted && arena->bytes < bytes_max; out->count++) {
        const void *head;
        if (!merger_next(merger, &head)) return false;
        if (head == NULL) break;
        const struct value *row = head;
        for (size_t c = 0; c < width; c++) values[c * wanted + out->count] = value_copy(arena, row[c]);
    }
    return true;
}

static bool read_row(void *ctx, size_t source, void *row, bool *out_found)
{
    struct row_merger *merger = ctx;
    return merger->read(merger->context, source, row, out_found);
}

static int compare_rows(const void *ctx, const void *a, const void *b)
{
    const struct row_merger *merger = ctx;
    return row_compare(merger->order, merger->key_count, a, b);
}

bool row_merger_give(struct row_merger *merger, size_t wanted, struct arena *arena, struct batch *out)
{
    if (merger->merger.ctx == NULL)
        merger->merger = (struct merger){merger->source_count, merger->width * sizeof(struct value), read_row,
                                         compare_rows, merger};
    return merged_rows_give(&merger->merger, wanted, arena, out);
}

void row_merger_clear(struct row_merger *merger)
{
    merger_clear(&merger->merger);
    *merger = (struct row_merger){0};
}
