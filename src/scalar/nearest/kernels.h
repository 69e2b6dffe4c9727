/* kernels.h - the inner loops of searches, for each kind of processor.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  pure.
 * Invariants: they compute in integers, so all kinds give the same results. No pointer has to be aligned beyond its type. */
#ifndef CAIRN_SCALAR_NEAREST_KERNELS_H
#define CAIRN_SCALAR_NEAREST_KERNELS_H

#include <stddef.h>
#include <stdint.h>

enum { BLOCK_ROWS = 32, LOOKUP_ENTRIES = 16, LOOKUP_ENTRY_MAX = 127 };

struct kernels {
    int64_t (*dot)(const uint8_t *a, const int16_t *b, size_t count);
    /* `bytes` has `count` lines of a byte for each row, and `tables` two tables for each line: of the low and of the high four
     * bits. Adds up the entries that each row's bytes choose. A sum must fit 16 bits. Meanwhile it may prefetch as many
     * lines at `later`. */
    void (*add_lookups)(const uint8_t *bytes, const uint8_t *tables, size_t count, const uint8_t *later,
                        uint16_t out[BLOCK_ROWS]);
};

extern const struct kernels portable_kernels;
const struct kernels *kernels_of_processor(void);

#endif
