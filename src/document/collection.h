/* collection.h - stored documents and their indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   keeps collections in one internal table; README.md has the format. Calls block, and run in the open
 *            transaction of the context's session. At any isolation level, it is ST_CONFLICT to change a document that
 *            is newer than the snapshot.
 * Ownership: everything lives in the context's arena. */
#ifndef CAIRN_DOCUMENT_COLLECTION_H
#define CAIRN_DOCUMENT_COLLECTION_H

#include "base/map.h"
#include "document/language/language.h"
#include "rowset/estimate.h"
#include "rowset/findings.h"

#define DOCUMENT_TABLE "documents"

#define COLLECTION_OPTIONS                                                                                 \
    "capped size max validator validationLevel validationAction collation viewOn pipeline clusteredIndex " \
    "changeStreamPreAndPostImages"

enum { COLLECTION_INDEXES_MAX = 64, VIEW_DEPTH_MAX = 20 };

/* Of a field of an index, and of an index that has such a field. */
enum index_type { INDEX_ORDINARY, INDEX_HASHED, INDEX_TEXT, INDEX_GEO, INDEX_WILDCARD };

/* How an index's keys hold decimals (collection_rekey.c). The numbers are stored. */
enum index_keys {
    KEYS_ROUNDED,      /* it was made below cluster version 3 */
    KEYS_UNDER_REVIEW, /* still rounded; writers mark the index if that makes a difference */
    KEYS_STAY_ROUNDED, /* it could not be built again */
    KEYS_EXACT,
};

struct collection_index {
    uint64_t id;
    enum index_keys keys;
    struct bson definition; /* as listIndexes shows it */
    struct bson pattern;
    enum index_type type;
    bool unique, sparse, hidden;
    bool marks_depths;                     /* its marks say which fields have arrays (index_marks.h) */
    const struct doc_collation *collation; /* NULL: the simple one */
    uint32_t collator_version;             /* that made its keys, if it has a collation */
    const struct filter *partial;          /* NULL: all documents */
};

struct collection {
    struct doc_context *context;
    uint32_t table;
    const char *database, *name;
    bool exists, is_cached;
    struct bson options; /* as listCollections shows them */
    bool is_view, is_capped;
    struct doc_collation collation;      /* the default of its commands and indexes */
    const struct filter *validator;      /* NULL: none is enforced */
    int natural_order;                   /* 1 or -1: a hint asks for a scan of all documents, in this direction */
    const struct collection_index *hint; /* the only index that plans may use; NULL: any */
    struct bson min, max;                /* of the hinted index's keys; without fields: no bound */
    struct collection_index indexes[COLLECTION_INDEXES_MAX]; /* the first is on _id, and holds the documents */
    size_t index_count;
    uint64_t feed_id; /* not 0: its writers put their changes into the change feed, and have since it got this number */
    uint64_t keys_examined, documents_examined; /* by its scans so far */
    struct keys_ahead *ahead;                   /* may be NULL */
    /* Its writers take no locks, as their transaction is SERIALIZABLE, and leave duplicates for the commit to find. A write fails
     * if the transaction has written one of its keys since txn_mark. */
    bool is_optimistic;
};

/* A shard's copies of descriptors; zero is empty. A transaction that used an outdated one fails with ST_STALE. Clear the
 * cache then, and run it again. */
struct collection_cache {
    struct map entries;
};

/* ---- collection.c ---- */

void collection_cache_clear(struct collection_cache *cache);

bool collection_name_is_valid(const char *database, const char *name);
/* Never NULL. With `writing`, the commit fails if the collection or its indexes have changed meanwhile. */
struct collection *collection_open(struct doc_context *context, uint32_t table, const char *database, const char *name,
                                   bool writing);
void collection_create(struct collection *collection); /* unless it exists */
/* Documents are stored under the bytes of their _id, which no new version of ICU changes. With a default collation, a second
 * index named _id_ keeps them unique under that. Clients see only the last of these; this is its position. */
size_t collection_id_index(const struct collection *collection);
/* Each entry's value is a document with the strings "database" and "name". A NULL database lists all. */
struct doc_list collection_list(struct doc_context *context, uint32_t table, const char *database);
void collection_add_index(struct collection *collection, struct bson definition); /* unless it has the same one */
void collection_change_index(struct collection *collection, size_t position,
                             struct bson change); /* expireAfterSeconds, hidden */
/* These add what is no longer referred to to `garbage`. Give that to collection_purge after the commit. */
void collection_drop_index(struct collection *collection, size_t position, struct doc_list *garbage);
void collection_drop(struct collection *collection, const char *command, struct doc_list *garbage);
void collection_truncate(struct collection *collection, struct doc_list *garbage);
void collection_reindex(struct collection *collection, struct doc_list *garbage); /* all indexes but that on _id */
void collection_purge(struct doc_context *context, uint32_t table, struct doc_list garbage);
void collection_enable_feed(struct collection *collection);                    /* unless it is */
struct bytes collection_documents_prefix(const struct collection *collection); /* of their keys in the table */
void collection_rename(struct collection *from, struct collection *to);

/* ---- collection_options.c ---- */

/* Sets those of the fields that are COLLECTION_OPTIONS, and creates the collection unless it exists. */
void collection_configure(struct collection *collection, struct bson changes);
bool collection_require_stored(struct collection *collection); /* fails for a view */
/* Gives the context this collation, or if it is missing the collection's. Do that before a filter is parsed. */
void collection_use_collation(struct collection *collection, struct bson given);

/* ---- collection_write.c ---- */

/* Checks a new document, and puts its _id first, making one if it has none. */
struct bson collection_prepare(struct doc_context *context, struct bson document);
/* Inserts, replaces or deletes: `before` or `after` may be missing. A duplicate is found before anything is written.
 * With `deferred` it is found only by the commit, which saves a round trip but does not tell which key it was. */
void collection_write(struct collection *collection, struct bson before, struct bson after, bool deferred);
/* Deletes up to `limit` documents for each TTL index. Returns whether there may be more. */
bool collection_expire(struct collection *collection, size_t limit);

/* ---- collection_check.c ---- */

/* Compares the indexes with the documents, at the snapshot. The findings need another arena than the context's. */
void collection_check(struct collection *collection, struct findings *out);

/* Reads the entries of an index; those of the first are the documents. It stops once they exceed bytes_max. */
struct range_size collection_measure(struct collection *collection, size_t position, uint64_t bytes_max);
/* The same for all entries: from a sample, unless they are few. */
struct range_size collection_estimate(struct collection *collection, size_t position);
struct data_range index_range(struct doc_context *context, const struct collection_index *index); /* all its spaces */

/* ---- collection_plan.c ---- */

void collection_hint(struct collection *collection,
                     struct bson hint); /* an index's name or pattern, or $natural; may be missing */
/* Keeps scans to the documents that have a key in [min, max) of the hinted index. Returns whether there is a bound. */
bool collection_bound(struct collection *collection, struct bson min, struct bson max);
/* Checks a sort order. One by $natural becomes a hint, and gives a missing order. */
struct bson collection_order(struct collection *collection, struct bson order);
/* The order that is given, or without one that of the hinted index. */
struct bson collection_hinted_order(struct collection *collection, const struct filter *filter, struct bson order);

/* ---- collection_scan.c ---- */

/* Where a scan goes on. Zero is the beginning. */
struct scan_place {
    struct bson after; /* the last _id that the caller took; the caller sets it */
    /* What an index gave, so that it is read once. A scan that stops early may set this, in the context's arena, and
     * later scans shorten it. */
    struct bytes candidates;
    bool has_new_candidates; /* the last scan has set them, so the caller must copy them to keep them */
};
void scan_place_keep(struct scan_place *place, struct buf *memory); /* copies new candidates there */
/* Visits the matching documents in the order of _id, until `visit` returns false. A document is valid during its visit.
 * `place` may be NULL, and then the collection may be a view. */
void collection_scan(struct collection *collection, const struct filter *filter, struct scan_place *place,
                     bool (*visit)(void *ctx, struct bson document), void *ctx);

/* Visits enough of the matching documents to show every value that they have at the path. */
void collection_scan_distinct(struct collection *collection, const struct filter *filter, const char *path,
                              bool (*visit)(void *ctx, struct bson document), void *ctx);
size_t collection_count(struct collection *collection, const struct filter *filter);
/* Visits the matching documents of a capped collection that were inserted after *place, which is 0 at first. It moves on past each
 * document for which `visit` returns true. */
void collection_tail(struct collection *collection, const struct filter *filter, uint64_t *place,
                     bool (*visit)(void *ctx, struct bson document), void *ctx);

struct selection {
    const struct filter *filter;
    struct bson order;  /* checked by sort_check; may be missing */
    size_t skip, limit; /* limit 0: all */
    bool locks;         /* the documents are about to be changed */
};
/* Copies of the selected documents. */
struct doc_list collection_find(struct collection *collection, struct selection selection);
/* Visits what collection_find would return, for a selection with no locks. A sort may spill. `visit` must not use the session. */
void collection_each(struct collection *collection, struct selection selection,
                     bool (*visit)(void *ctx, struct bson document), void *ctx);
/* Locks and visits all matching documents, holding a page of them at a time. `change` may write the document that it is
 * given. What it allocates in the context is released, unless it fails. */
void collection_change_each(struct collection *collection, const struct filter *filter,
                            void (*change)(void *ctx, struct bson document), void *ctx);
/* The definitions of the indexes that collection_find would read, and whether it would sort. */
struct doc_list collection_explain(struct collection *collection, struct selection selection, bool *out_sorts);

/* Whether a key of the documents' table is that of a descriptor, which shards cache under a guard. */
bool collection_is_descriptor_key(struct bytes key);

#endif
