/* compression_trials.h - spares a writer of blocks the attempts to compress data that does not shrink.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   after a few failures in a row, only every sixteenth block is tried, until one succeeds. Zero is a fresh state.
 * Threading: values only. */
#ifndef CAIRN_BASE_COMPRESSION_TRIALS_H
#define CAIRN_BASE_COMPRESSION_TRIALS_H

#include <stdbool.h>
#include <stddef.h>

enum { COMPRESSION_FAILURES_MAX = 4, COMPRESSION_TRIAL_BLOCKS = 16 };

struct compression_trials {
    unsigned plain_blocks; /* since the last one that was compressed */
};

/* The most bytes that the next block may have compressed, which saves an eighth. 0: do not try. */
static inline size_t compression_room(const struct compression_trials *trials, size_t block_bytes)
{
    bool tries = trials->plain_blocks < COMPRESSION_FAILURES_MAX ||
                 trials->plain_blocks % COMPRESSION_TRIAL_BLOCKS == 0;
    return tries ? block_bytes - block_bytes / 8 : 0;
}

/* For every block, also one that was not tried. */
static inline void compression_note(struct compression_trials *trials, bool was_compressed)
{
    trials->plain_blocks = was_compressed ? 0 : trials->plain_blocks + 1;
}

#endif
