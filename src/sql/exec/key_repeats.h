/* key_repeats.h - finds the rows of a batch that repeat the keys of an earlier row, bit for bit.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   values from a dictionary repeat with the same pointer, and sorted keys come in runs. Both are found without reading
 *            any text, so that only the other rows need be searched for. It may miss a repeat.
 * Ownership: zero is ready. The results lie in the arena. */
#ifndef CAIRN_SQL_EXEC_KEY_REPEATS_H
#define CAIRN_SQL_EXEC_KEY_REPEATS_H

#include "sql/exec/operator.h"

struct key_repeats {
    unsigned skips;   /* it does not look at so many batches, as the last had few repeats */
    uint32_t *firsts; /* the rows that repeat no other, ascending */
    size_t first_count;
    uint16_t *first_of; /* by row: its place in `firsts` */
};

/* False if it would save too little. `keys` is by key, then by row. */
bool key_repeats_find(struct key_repeats *repeats, const struct value *const *keys, size_t key_count, size_t row_count,
                      struct arena *arena);

/* Lists the rows by their place in `firsts`. Those of place i lie from out_ends[i - 1], or 0, up to out_ends[i]. */
uint16_t *key_repeats_sort(const struct key_repeats *repeats, size_t row_count, struct arena *arena, size_t *out_ends);

#endif
