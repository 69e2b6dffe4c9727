/* collection_copy.h - copies a collection with its indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: blocks the fiber. An error is left in the context of the collection at which it happened. */
#ifndef CAIRN_DOCUMENT_COLLECTION_COPY_H
#define CAIRN_DOCUMENT_COLLECTION_COPY_H

#include "document/collection.h"

/* The source is read in its own transaction. The target was opened for writing, and does not exist. Its keys are loaded in bulk, and
 * are garbage unless its transaction commits. With `tells_streams` that transaction writes the documents, so change streams see them. */
void collection_copy(struct collection *source, struct collection *target, bool tells_streams);

/* Appends a struct data_range for the descriptors of all collections, and one for each of their indexes. */
void collections_live_ranges(struct doc_context *context, uint32_t table, struct buf *out);

#endif
