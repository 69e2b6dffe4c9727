/* merger.c - see merger.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/merger.h"

#include "base/mem.h"
#include "base/status.h"

/* The heads lie in the order of their sources, so their addresses break ties. */
static bool comes_before(const struct merger *merger, const uint8_t *a, const uint8_t *b)
{
    int order = merger->compare(merger->ctx, a, b);
    return order < 0 || (order == 0 && a < b);
}

static void sift_down(struct merger *merger, size_t at)
{
    struct merger_source *heap = merger->heap, source = heap[at];
    for (size_t child, count = merger->heap_count; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count && comes_before(merger, heap[child + 1].head, heap[child].head)) child++;
        if (!comes_before(merger, heap[child].head, source.head)) break;
        heap[at] = heap[child];
    }
    heap[at] = source;
}

static bool start(struct merger *merger)
{
    size_t stride = MAX(merger->head_bytes, 1);
    merger->heads = mem_alloc(merger->source_count * stride + 1);
    merger->heap = mem_alloc((merger->source_count + 1) * sizeof *merger->heap);
    for (size_t i = 0; i < merger->source_count; i++) {
        struct merger_source source = {i, merger->heads + i * stride};
        bool found;
        if (!merger->read(merger->ctx, i, source.head, &found)) return false;
        if (found) merger->heap[merger->heap_count++] = source;
    }
    for (size_t at = merger->heap_count / 2; at-- > 0;) sift_down(merger, at);
    return true;
}

static bool replace_first(struct merger *merger)
{
    bool found;
    if (!merger->read(merger->ctx, merger->heap[0].number, merger->heap[0].head, &found)) return false;
    if (!found) merger->heap[0] = merger->heap[--merger->heap_count];
    sift_down(merger, 0);
    return true;
}

bool merger_next(struct merger *merger, const void **out_head)
{
    if (merger->heap == NULL ? !start(merger) : merger->heap_count != 0 && !replace_first(merger)) return false;
    *out_head = merger->heap_count != 0 ? merger->heap[0].head : NULL;
    return true;
}

void merger_clear(struct merger *merger)
{
    mem_free(merger->heads);
    mem_free(merger->heap);
    *merger = (struct merger){0};
}
