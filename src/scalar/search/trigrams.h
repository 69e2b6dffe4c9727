/* trigrams.h - the extension pg_trgm. Its table of functions is in system/functions/search_functions.c, as some read settings.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a word is a run of letters and digits, in lower case. Its trigrams are those of "  word ". A trigram is 3 bytes:
 *          its text, or a hash of it if that is longer. */
#ifndef CAIRN_SCALAR_SEARCH_TRIGRAMS_H
#define CAIRN_SCALAR_SEARCH_TRIGRAMS_H

#include "scalar/func/support.h"

struct trigrams {
    uint32_t *items; /* the first byte is the highest of the three */
    size_t count;
};

/* Distinct and sorted. Of a LIKE pattern: those that each text which matches it has. */
bool trigram_set(struct sql_context *context, struct bytes text, bool is_pattern, struct trigrams *out);

/* The variant of a function: a measure, and the flags. */
enum trigram_measure { MEASURE_WHOLE, MEASURE_WORD, MEASURE_STRICT_WORD };
enum { TRIGRAM_MEASURE_BITS = 3, TRIGRAM_SWAPPED = 4, TRIGRAM_DISTANCE = 8 };

bool trigram_similarity(struct sql_context *context, int variant, const struct value *args, float *out);
bool trigram_measure(struct call *call, const struct value *args, struct value *out);
bool trigram_show(struct call *call, const struct value *args, struct value *out);
/* The setting that holds the threshold of an operator with this variant. */
const char *trigram_threshold_name(int variant);

#endif
