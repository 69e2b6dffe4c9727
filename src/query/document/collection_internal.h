/* collection_internal.h - what the files of collection.h share: keys, ranges of them, and plans.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_DOCUMENT_COLLECTION_INTERNAL_H
#define CAIRN_QUERY_DOCUMENT_COLLECTION_INTERNAL_H

#include "query/document/collection.h"

enum index_space { INDEX_ENTRIES, INDEX_MULTIKEY_MARKS };
enum { STORED_PREFIX_BYTES = 10 }; /* what stored_key puts before the suffix */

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
/* Locks documents that were read, before they are changed. */
void collection_lock(struct collection *collection, struct doc_list documents);
/* Whether the statement has no snapshot so far, and so may read and lock the newest version of a key. */
bool collection_reads_newest(const struct collection *collection);
/* An error that follows from a cached descriptor alone becomes ST_STALE if the descriptor is outdated. */
void collection_confirm_failure(struct collection *collection);

/* ---- collection_plan.c ---- */

struct field_bounds {
    const char *path;
    bool allows_null;
    const struct filter *equal, *among, *low, *high;
};

struct index_plan {
    const struct collection_index *index; /* NULL: none helps */
    struct bytes prefix;                  /* of the leading fields that have one value */
    struct field_bounds next;             /* on the field after those; its path is NULL if there is none */
    bool is_whole_key; /* the prefix, or each value of next.among after it, is a key of a unique index */
    bool gives_order;  /* unless a document has several entries in the index */
    unsigned score;
};

struct index_plan plan_choose(struct collection *collection, const struct filter *filter, struct bson order);
/* An $or that the filter requires and whose every branch has an index, or NULL. */
const struct filter *plan_union(struct collection *collection, const struct filter *filter);

#endif
