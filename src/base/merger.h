/* merger.h - merges sorted sources of any kind, with a binary heap.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   it holds one item of each source, its head. Of equal items, that of the earlier source comes first.
 * Ownership: it starts zeroed, but for its first fields. merger_clear frees what it holds, and zeroes it.
 * Threading: it has no effects but the calls of `read`. */
#ifndef CAIRN_BASE_MERGER_H
#define CAIRN_BASE_MERGER_H

#include "base/bytes.h"

struct merger_source {
    size_t number;
    uint8_t *head;
};

struct merger {
    size_t source_count, head_bytes;
    /* What the head points at stays valid until the next call for the same source. False: an error, which it keeps in ctx. */
    bool (*read)(void *ctx, size_t source, void *head, bool *out_found);
    int (*compare)(const void *ctx, const void *a, const void *b);
    void *ctx;

    uint8_t *heads;
    struct merger_source *heap;
    size_t heap_count;
};

/* *out_head is valid until the next call, and NULL at the end. False if `read` has failed. */
bool merger_next(struct merger *merger, const void **out_head);
/* The source of that head. */
static inline size_t merger_source(const struct merger *merger) { return merger->heap[0].number; }
void merger_clear(struct merger *merger);

#endif
