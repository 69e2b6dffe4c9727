/* collection_internal.h - what the files of collection.h share: keys, and reading ranges of them.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_DOCUMENT_COLLECTION_INTERNAL_H
#define CAIRN_QUERY_DOCUMENT_COLLECTION_INTERNAL_H

#include "query/document/collection.h"

enum index_space { INDEX_ENTRIES, INDEX_MULTIKEY_MARKS };

struct bytes stored_key_join(struct doc_context *context, struct bytes a, struct bytes b);
struct bytes stored_key(struct doc_context *context, const struct collection_index *index, enum index_space space,
                        struct bytes suffix);
/* The keys that continue the prefix with a value's key or with text; neither begins with the byte ff. */
struct data_range stored_range(struct doc_context *context, struct bytes prefix);
/* Returns false if `visit` did, or after an error. */
bool stored_each(struct doc_context *context, uint32_t table, struct data_range range, unsigned flags,
                 bool (*visit)(void *ctx, const struct data_row *row), void *ctx);
/* Fills a new index from the documents that exist. */
void collection_build_index(struct collection *collection, const struct collection_index *index);

#endif
