/* row_merger.h - the order of rows, and the merge of sources that are in that order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a merger starts zeroed, but for its first fields. `clear` frees what it holds.
 * Errors:    false if `read` has failed. */
#ifndef CAIRN_ROWSET_ROW_MERGER_H
#define CAIRN_ROWSET_ROW_MERGER_H

#include "base/merger.h"
#include "scalar/expr/eval.h"

struct row_order {
    int slot;
    enum representation representation;
    bool descending, nulls_first;
};

int row_compare(const struct row_order *order, size_t count, const struct value *a, const struct value *b);

/* Merges sorted sources. Of equal rows, that of the earlier source comes first. The owner sets the first fields. */
struct row_merger {
    const struct row_order *order;
    size_t key_count, width, source_count;
    /* The row stays valid until the next call for the same source. */
    bool (*read)(void *context, size_t source, struct value *row, bool *out_found);
    void *context;

    struct merger merger;
};

/* The next rows as a batch, with copies of their values. */
bool row_merger_give(struct row_merger *merger, size_t wanted, struct arena *arena, struct batch *out);
void row_merger_clear(struct row_merger *merger);

/* As row_merger_give, of any merger whose heads are rows. */
bool merged_rows_give(struct merger *merger, size_t wanted, struct arena *arena, struct batch *out);

#endif
