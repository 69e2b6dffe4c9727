/* collection.h - stored documents and their indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   keeps collections in one internal table; README.md has the format. Calls block, and run in the open
 *            transaction of the context's session, which must be at least REPEATABLE READ.
 * Ownership: everything lives in the context's arena. */
#ifndef CAIRN_QUERY_DOCUMENT_COLLECTION_H
#define CAIRN_QUERY_DOCUMENT_COLLECTION_H

#include "query/document/language.h"

#define DOCUMENT_TABLE "documents"

enum { COLLECTION_INDEXES_MAX = 64 };

struct collection_index {
    uint64_t id;
    struct bson definition; /* as listIndexes shows it */
    struct bson pattern;
    bool unique, sparse;
    const struct filter *partial; /* NULL: all documents */
};

struct collection {
    struct doc_context *context;
    uint32_t table;
    const char *database, *name;
    bool exists;
    struct collection_index indexes[COLLECTION_INDEXES_MAX]; /* the first is on _id, and holds the documents */
    size_t index_count;
};

/* ---- collection.c ---- */

/* Never NULL. With `writing`, the commit fails if the collection or its indexes have changed meanwhile. */
struct collection *collection_open(struct doc_context *context, uint32_t table, const char *database, const char *name,
                                   bool writing);
void collection_create(struct collection *collection); /* unless it exists */
/* Each entry's value is a document with the strings "database" and "name". A NULL database lists all. */
struct doc_list collection_list(struct doc_context *context, uint32_t table, const char *database);
void collection_add_index(struct collection *collection, struct bson definition); /* unless it has the same one */
/* These add what is no longer referred to to `garbage`. Give that to collection_purge after the commit. */
void collection_drop_index(struct collection *collection, size_t position, struct doc_list *garbage);
void collection_drop(struct collection *collection, struct doc_list *garbage);
void collection_purge(struct doc_context *context, uint32_t table, struct doc_list garbage);
void collection_rename(struct collection *from, struct collection *to);

/* ---- collection_write.c ---- */

/* Checks a new document, and puts its _id first, making one if it has none. */
struct bson collection_prepare(struct doc_context *context, struct bson document);
/* Locks documents that were read, before they are changed. */
void collection_lock(struct collection *collection, struct doc_list documents);
/* Inserts, replaces or deletes: `before` or `after` may be missing. A duplicate is found before anything is written.
 * With `deferred` it is found only by the commit, which saves a round trip but does not tell which key it was. */
void collection_write(struct collection *collection, struct bson before, struct bson after, bool deferred);

/* ---- collection_scan.c ---- */

/* Visits the matching documents in the order of _id, until `visit` returns false. A document is valid during its visit.
 * If `after` is not missing, the scan starts after that _id. */
void collection_scan(struct collection *collection, const struct filter *filter, struct bson after,
                     bool (*visit)(void *ctx, struct bson document), void *ctx);
/* Copies of the first `limit` matching documents (0: all) in a checked sort order, which may be missing. */
struct doc_list collection_find(struct collection *collection, const struct filter *filter, struct bson order,
                                size_t limit);
const struct collection_index *collection_plan(struct collection *collection,
                                               const struct filter *filter); /* or NULL */

#endif
