/* collection_change.h - updates or deletes the documents that match a filter.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: one statement of MongoDB's update, delete or findAndModify, or one call of SQL's. See collection.h. */
#ifndef CAIRN_DOCUMENT_COLLECTION_CHANGE_H
#define CAIRN_DOCUMENT_COLLECTION_CHANGE_H

#include "document/collection.h"

struct collection_change {
    const struct filter *filter;
    struct bson update; /* missing: delete */
    struct bson array_filters, order;
    bool many, upsert, returns_document, returns_new;
    bool marks_fields; /* tells change streams which subdocuments the update has replaced */
};

struct effect {
    size_t matched, modified;
    struct bson upserted_id, returned;
};

struct effect collection_change(struct collection *collection, const struct collection_change *change);

#endif
