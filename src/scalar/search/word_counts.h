/* word_counts.h - how often each lexeme occurs in some tsvectors, for ts_stat.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the list lies in the caller's arena, and outlasts word_counts_deinit.
 * Errors:    53200 if the lexemes do not fit into that arena. */
#ifndef CAIRN_SCALAR_SEARCH_WORD_COUNTS_H
#define CAIRN_SCALAR_SEARCH_WORD_COUNTS_H

#include "base/bytes_map.h"
#include "scalar/value/value.h"

struct word_count {
    struct bytes word;
    int64_t documents, entries;
    struct word_count *next;
};

struct word_counts {
    struct arena *arena;
    unsigned weights; /* a bit for each weight that counts; 0: all, and so does a lexeme without positions */
    struct bytes_map by_word;
    struct word_count *first;
};

/* `weights` has their letters. Other characters are ignored. */
void word_counts_init(struct word_counts *counts, struct sql_context *context, struct arena *arena,
                      struct bytes weights);
void word_counts_deinit(struct word_counts *counts);
bool word_counts_add(struct sql_context *context, struct word_counts *counts, struct value vector);

#endif
