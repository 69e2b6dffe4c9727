/* dry_run.h - what a collection would make of another server's indexes and documents.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: these store nothing and need no session, so they find no duplicates.
 * Errors:  in the context, as the real write would give them. */
#ifndef CAIRN_DOCUMENT_DRY_RUN_H
#define CAIRN_DOCUMENT_DRY_RUN_H

#include "document/collection.h"

/* Old servers stored any field that a client gave them, and their dumps repeat it. MongoDB's own options stay, so that one
 * which is not supported is refused. */
struct bson index_without_unknown_options(struct doc_context *context, struct bson definition);

/* From an entry of listIndexes. Equivalent entries give the same bytes in `definition`. */
struct collection_index dry_run_index(struct doc_context *context, struct bson listed);
void dry_run_document(struct doc_context *context, struct bson document);
void dry_run_entries(struct doc_context *context, const struct collection_index *index, struct bson document);

#endif
