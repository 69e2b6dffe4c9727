/* rewrite.h - ts_rewrite, which replaces a part of a tsquery, as by its synonyms.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: the order of the operands of AND and OR does not count, so they are sorted, and the target may match some of them. A phrase
 *          groups from the left, so the target may match its beginning. Weights and prefixes are ignored. A substitute is not searched
 *          again.
 * Errors:  54000 if the result would be too large, and 54001 if too deep. */
#ifndef CAIRN_SCALAR_SEARCH_REWRITE_H
#define CAIRN_SCALAR_SEARCH_REWRITE_H

#include "scalar/value/value.h"

/* Replaces each occurrence of `target`. If that is empty, it only sorts. */
bool tsquery_rewrite(struct sql_context *context, struct value query, struct value target, struct value substitute,
                     struct value *out);

#endif
