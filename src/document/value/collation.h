/* collation.h - MongoDB's collations, on the collators of SQL (scalar/func/text/collator.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a command runs under the collation in its context, which doc_key and doc_compare follow. An index and a
 *          validator have their own. */
#ifndef CAIRN_DOCUMENT_VALUE_COLLATION_H
#define CAIRN_DOCUMENT_VALUE_COLLATION_H

#include "document/value/document.h"

/* Checks a client's collation, and returns it with all its options. It is missing if strings compare by their bytes. */
struct bson collation_complete(struct doc_context *context, struct bson given);
struct doc_collation collation_of(struct doc_context *context, struct bson given); /* which may be missing */

static inline bool collation_is_simple(const struct doc_collation *collation)
{
    return collation == NULL || collation->locale[0] == 0;
}
bool collation_equal(const struct doc_collation *a,
                     const struct doc_collation *b); /* NULL is the simple one, here and below */
bool collation_matters(struct bson value);           /* whether it holds a string */
/* As bson_put_key. It polls, and may wait for a worker. */
void collation_put_key(struct doc_context *context, const struct doc_collation *collation, struct bson value,
                       struct buf *out);

#endif
