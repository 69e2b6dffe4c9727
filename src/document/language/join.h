/* join.h - finds the matches of a $lookup for many documents with one query.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an index of the other collection is then read in large requests, and without one that collection is scanned once for
 *            all the documents. The matches wait in a spool, so they can be any number. */
#ifndef CAIRN_DOCUMENT_LANGUAGE_JOIN_H
#define CAIRN_DOCUMENT_LANGUAGE_JOIN_H

#include "document/language/language.h"

/* The array of values by which a document is joined. One that has none is joined by null. */
struct bson join_values(struct doc_context *context, struct bson document, const char *path);

/* The caller frees the spool. NULL: the documents have too many values, and must be joined one by one. */
struct spool *join_all(struct doc_context *context, const struct pipeline_source *source, const char *from,
                       const char *local, const char *foreign, struct doc_list documents);
/* Moves the matches of one of those documents to `matches`. Call it for each position in turn. */
void join_take(struct doc_context *context, struct spool *all, size_t position, struct spool *matches);

#endif
