/* row_merger.c - see row_merger.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "rowset/row_merger.h"

#include "base/mem.h"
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

static bool comes_before(const struct row_merger *merger, size_t a, size_t b)
{
    int order = row_compare(merger->order, merger->key_count, merger->heads + a * merger->width,
                            merger->heads + b * merger->width);
    return order < 0 || (order == 0 && a < b);
}

static void sift_down(struct row_merger *merger, size_t at)
{
    size_t *heap = merger->heap, source = heap[at];
    for (size_t child; (child = 2 * at + 1) < merger->heap_count; at = child) {
        if (child + 1 < merger->heap_count && comes_before(merger, heap[child + 1], heap[child])) child++;
        if (!comes_before(merger, heap[child], source)) break;
        heap[at] = heap[child];
    }
    heap[at] = source;
}

static bool start_merge(struct row_merger *merger)
{
    merger->heads = mem_alloc((merger->source_count * merger->width + 1) * sizeof *merger->heads);
    merger->heap = mem_alloc((merger->source_count + 1) * sizeof *merger->heap);
    for (size_t source = 0; source < merger->source_count; source++) {
        bool found;
        if (!merger->read(merger->context, source, merger->heads + source * merger->width, &found)) return false;
        if (found) merger->heap[merger->heap_count++] = source;
    }
    for (size_t at = merger->heap_count / 2; at-- > 0;) sift_down(merger, at);
    return true;
}

static bool replace_first(struct row_merger *merger)
{
    bool found;
    size_t source = merger->heap[0];
    if (!merger->read(merger->context, source, merger->heads + source * merger->width, &found)) return false;
    if (!found) merger->heap[0] = merger->heap[--merger->heap_count];
    sift_down(merger, 0);
    return true;
}

bool row_merger_next(struct row_merger *merger, const struct value **out_row)
{
    if (merger->heap == NULL ? !start_merge(merger) : merger->heap_count != 0 && !replace_first(merger)) return false;
    *out_row = merger->heap_count != 0 ? merger->heads + merger->heap[0] * merger->width : NULL;
    return true;
}

bool row_merger_give(struct row_merger *merger, size_t wanted, struct arena *arena, struct batch *out)
{
    struct value *values = batch_allocate(arena, out->columns, merger->width, wanted);
    size_t bytes_max = arena->bytes + BATCH_BYTES_MAX;
    for (out->count = 0; out->count < wanted && arena->bytes < bytes_max; out->count++) {
        const struct value *row;
        if (!row_merger_next(merger, &row)) return false;
        if (row == NULL) break;
        for (size_t c = 0; c < merger->width; c++) values[c * wanted + out->count] = value_copy(arena, row[c]);
    }
    return true;
}

void row_merger_clear(struct row_merger *merger)
{
    mem_free(merger->heads);
    mem_free(merger->heap);
    *merger = (struct row_merger){0};
}
