/* lost_collections.h - collections that were dropped or replaced, and whose documents are still in the history.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   lists them, and brings one back.
 * Threading: calls block the fiber of the context's session. Errors are left in the context. */
#ifndef CAIRN_DOCUMENT_LOST_COLLECTIONS_H
#define CAIRN_DOCUMENT_LOST_COLLECTIONS_H

#include "document/collection.h"

#define LOST_COLLECTION_PREFIX BYTES_LIT("u")

struct lost_collection {
    uint64_t id; /* of its index on _id */
    const char *database, *name, *command;
    hlc_t at;
};

/* Call it in the transaction of `command`, before the collection is dropped or emptied. */
void lost_collection_note(struct collection *collection, const char *command);
/* Appends a struct lost_collection for each that the session's user administers, the newest first. Not in a transaction. */
void lost_collections_list(struct doc_context *context, uint32_t table, struct buf *out);
/* Whether the database has any, whoever administers it. Not in a transaction. */
bool lost_collections_exist(struct doc_context *context, uint32_t table, const char *database);
/* Makes `target`, which was opened for writing, a copy of the collection as it was just before its loss. */
void lost_collection_return(const struct lost_collection *lost, struct collection *target);
/* Forgets those whose history is gone. Not in a transaction. */
void lost_collections_sweep(struct doc_context *context, uint32_t table);

#endif
