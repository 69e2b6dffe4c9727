/* collection_internal.h - what the files of collection.h share: keys, ranges of them, and plans.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DOCUMENT_COLLECTION_INTERNAL_H
#define CAIRN_DOCUMENT_COLLECTION_INTERNAL_H

#include "document/collection.h"
#include "rowset/entries.h"

enum index_space {
    INDEX_ENTRIES,
    INDEX_MULTIKEY_MARKS,
    INDEX_ROUNDING_MARK,
    INDEX_CAPPED_ORDER,
    INDEX_CAPPED_NUMBERS,
    INDEX_CAPPED_TOTALS
};
enum { INDEX_KEY_BYTES_MAX = 16 << 10 }; /* of an entry, without its _id */
enum { STORED_PREFIX_BYTES = 10 };       /* what stored_key puts before the suffix */

struct bytes stored_key_join(struct doc_context *context, struct bytes a, struct bytes b);
struct bytes stored_key(struct doc_context *context, const struct collection_index *index, enum index_space space,
                        struct bytes suffix);
/* The keys that continue the prefix with a value's key or with text; neither begins with the byte ff. */
struct data_range stored_range(struct doc_context *context, struct bytes prefix);
/* Returns false if `visit` did, or after an error. */
bool stored_each(struct doc_context *context, uint32_t table, struct data_range range, unsigned flags,
                 bool (*visit)(void *ctx, const struct data_row *row), void *ctx);
/* The sorted entries of a document, which may be missing, in any index but the first. Each one's source is a struct bson:
 * a document of the indexed values. */
struct entry_list collection_entries(struct doc_context *context, const struct collection_index *index,
                                     struct bson document, struct bytes id_key);
/* Fills a new index from the documents that exist. */
void collection_build_index(struct collection *collection, const struct collection_index *index);
/* Locks documents that were read, before they are changed. */
void collection_lock(struct collection *collection, struct doc_list documents);
/* Reads keys that may be written next, and locks them unless the collection is optimistic. */
void collection_claim_keys(struct collection *collection, const struct bytes *keys, size_t count,
                           struct data_value *out);
/* Whether the statement has no snapshot so far, and so may read and lock the newest version of a key. */
bool collection_reads_newest(const struct collection *collection);
/* For keys that were just locked: ST_CONFLICT if one is newer than the snapshot. Above READ COMMITTED, the lock has said so. */
void collection_check_unchanged(struct collection *collection, const struct data_value *locked, size_t count,
                                bool existed);
/* An error that follows from a cached descriptor alone becomes ST_STALE if the descriptor is outdated. */
void collection_confirm_failure(struct collection *collection);

void collection_save(struct collection *collection); /* writes its descriptor */
uint64_t collection_new_index_id(struct doc_context *context);

#define GARBAGE_PREFIX BYTES_LIT("g") /* and the id of an index whose keys are to be deleted, big-endian */
/* Makes a new index garbage unless the transaction commits, and gives the witness for its load (data/bulk/reserve.h). */
void collection_reserve(struct collection *collection, uint64_t index_id, struct bytes *out_key, uint64_t *out_version);
enum status collection_claim(struct doc_context *context, uint32_t table, uint64_t index_id, struct error *err);
/* Records an index as garbage, in the transaction and in the list. */
void collection_retire(struct collection *collection, uint64_t index_id, struct doc_list *garbage);
/* Deletes its keys, and then the record. As data_erase. */
enum status collection_erase(struct doc_context *context, uint32_t table, uint64_t index_id, hlc_t retired,
                             struct error *err);

/* ---- collection_options.c, collection_capped.c ---- */

void collection_take_options(struct collection *collection, struct bson options, bool writing);
void collection_validate(struct collection *collection, struct bson before, struct bson after);
/* After a document has been written. An insert deletes the oldest documents that no longer fit. */
void capped_note_write(struct collection *collection, struct bson before, struct bson after, struct bytes id_key);
/* `place` is as for collection_tail. */
void capped_each(struct collection *collection, bool backward, uint64_t *place,
                 bool (*visit)(void *ctx, const struct data_row *row), void *ctx);

/* ---- index_definition.c ---- */

struct bson index_check_definition(struct collection *collection,
                                   struct bson given); /* returns it as listIndexes shows it */
void index_check_expiry(struct doc_context *context, struct bson pattern, struct bson seconds);
struct collection_index index_parse(struct doc_context *context, uint64_t id, struct bson definition);
enum index_type index_field_type(struct bson_field field); /* of a pattern */
struct bytes index_field_key(struct doc_context *context, const struct collection_index *index, enum index_type type,
                             struct bson value);
/* The values that a field of the pattern takes from a document, each once, sorted by their keys. */
struct doc_list index_field_keys(struct doc_context *context, const struct collection_index *index,
                                 struct bson_field field, struct bson document);
bool index_covers_path(const struct collection_index *index, const char *path); /* of a wildcard index */
bool index_is_outdated(const struct collection_index *index); /* another version of ICU made its keys */
bool index_holds(struct doc_context *context, const struct collection_index *index,
                 struct bson document); /* if it is sparse or partial */

/* ---- collection_rekey.c ---- */

/* As doc_key, for the keys of this index. */
struct bytes index_key(struct doc_context *context, const struct collection_index *index, struct bson value);
void rekey_note_write(struct collection *collection, struct bson document); /* for each document that is written */

/* The indexes that one run reviews. Each of its steps needs a transaction of its own. */
struct rekey {
    uint64_t documents_id, ids[COLLECTION_INDEXES_MAX];
    size_t count;
};
void rekey_begin(struct collection *collection, struct rekey *out);
/* Goes on from `place`, which is empty at first. Returns whether there is more. */
bool rekey_review_some(struct collection *collection, const struct rekey *rekey, struct bytes *place);
/* Give the garbage to collection_purge after the commit. */
void rekey_finish(struct collection *collection, const struct rekey *rekey, bool may_rebuild, struct doc_list *garbage);

/* ---- collection_plan.c ---- */

bool plan_is_within_bounds(struct collection *collection, struct bson document); /* those of collection_bound */

/* ---- collection_scan.c ---- */

enum { FETCH_BATCH = 64 };
/* Visits the documents of up to FETCH_BATCH keys of _ids, each lp. `visit` must not use the session. Returns false if
 * `visit` did, or after an error. */
bool collection_fetch(struct collection *collection, struct bytes ids,
                      bool (*visit)(void *ctx, const struct data_row *row), void *ctx);
/* Counts a document as examined, and returns whether the filter and the hint select it. */
bool collection_examine(struct collection *collection, const struct filter *filter, struct bson document);

#endif
