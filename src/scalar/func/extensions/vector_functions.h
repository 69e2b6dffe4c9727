/* vector_functions.h - what searches and the binder need to know of the functions of the extension vector.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SCALAR_FUNC_EXTENSIONS_VECTOR_FUNCTIONS_H
#define CAIRN_SCALAR_FUNC_EXTENSIONS_VECTOR_FUNCTIONS_H

#include "scalar/func/func.h"

/* These numbers are in the keys of segments' files. */
enum vector_metric {
    METRIC_L2,
    METRIC_L1,
    METRIC_COSINE,
    METRIC_NEGATIVE_PRODUCT,
    METRIC_HAMMING,
    METRIC_JACCARD,
    METRIC_COUNT
};

/* False unless it is the operator or the function of a distance. */
bool vector_metric_of(const struct function *function, enum vector_metric *out);
double sparse_distance(enum vector_metric metric, struct value a, struct value b);
/* From the numbers of bits that are set in both strings, and in only one. */
static inline double bit_distance(enum vector_metric metric, size_t shared, size_t different)
{
    if (metric == METRIC_HAMMING) return (double)different;
    return shared == 0 ? 1 : 1 - (double)shared / (double)(shared + different);
}

/* For sql/built_in, after functions_index: adds those of halfvec, sparsevec and bit. */
void vector_functions_add(void);

#endif
