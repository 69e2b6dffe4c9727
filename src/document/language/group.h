/* group.h - the $group stage, which takes its documents one at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a grouping has memory of its own, so a caller may release the context's arena between documents.
 * Errors:    in the context. One group that holds more than DOC_MEMORY_BYTES_MAX fails. */
#ifndef CAIRN_DOCUMENT_LANGUAGE_GROUP_H
#define CAIRN_DOCUMENT_LANGUAGE_GROUP_H

#include "document/language/language.h"
#include "document/value/decimal.h"

struct grouping;
/* Checks the stage's operand, which must outlive the grouping. Never NULL. */
struct grouping *grouping_new(struct doc_context *context, struct bson fields);
void grouping_add(struct grouping *grouping, struct bson document);
/* Visits the groups in the order of _id, until `visit` returns false, and frees the grouping. What `visit` allocates in the
 * context is released. */
void grouping_finish(struct grouping *grouping, bool (*visit)(void *ctx, struct bson document), void *ctx);

/* ---- choice.c ---- */

#define CHOOSING_ACCUMULATORS "$firstN $lastN $minN $maxN $top $bottom $topN $bottomN"

bool choice_check(struct doc_context *context, const char *name, struct bson operand);
struct bson choice_entry(struct doc_context *context, const char *name, struct bson operand, struct bson document);
/* Both reorder the list. */
struct doc_list choice_reduce(struct doc_context *context, const char *name,
                              struct doc_list entries); /* those that still matter */
struct bson choice_result(struct doc_context *context, const char *name, struct doc_list entries);

/* ---- expression.c: running totals. Zero is empty, and values that are not numbers are ignored ---- */

struct running_sum {
    __extension__ __int128 whole;
    long double real, lost;
    struct doc_decimal decimal;
    size_t count;
    bool has_long, has_double, has_decimal;
};
void running_sum_add(struct doc_context *context, struct running_sum *sum, struct bson value);
struct bson running_sum_result(struct doc_context *context, const struct running_sum *sum, bool average);

struct running_deviation {
    double count, mean, squares;
};
void running_deviation_add(struct running_deviation *deviation, struct bson value);
struct bson running_deviation_result(struct doc_context *context, const struct running_deviation *deviation,
                                     bool of_sample);

#endif
