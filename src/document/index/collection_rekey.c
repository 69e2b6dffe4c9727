/* collection_rekey.c - gives exact keys to the indexes that were made below cluster version 3.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rounded and exact keys differ only for a decimal that equals no double and no long. Most indexes hold none, and need only
 * be declared exact. Finding that out must not hold up writers, so it has three steps:
 *
 * 1. The index becomes KEYS_UNDER_REVIEW. From that commit on, a writer of such a decimal sets the index's mark, as no writer
 *    can commit with the older descriptor (README invariant 2).
 * 2. A scan, in many transactions, sets the mark for the documents that were written before.
 * 3. One transaction reads the mark and validates it. Without one the index becomes KEYS_EXACT; with one it is built again,
 *    under a new id. A writer that sets the mark meanwhile makes one of the two transactions fail. */
#include "base/mutation.h"
#include "document/collection_internal.h"
#include "document/value/collation.h"

enum { REVIEW_BATCH = 1000 };

struct bytes index_key(struct doc_context *context, const struct collection_index *index, struct bson value)
{
    struct buf key = {0};
    if (index->keys == KEYS_EXACT) collation_put_key(context, index->collation, value, &key);
    else bson_put_rounded_key(&key, value);
    struct bytes kept = stored_key_join(context, buf_view(&key), BYTES_LIT(""));
    buf_deinit(&key);
    return kept;
}

/* ---- marks ---- */

/* Whether the document's entries may depend on rounding. So may the verdict of a partial index's filter. */
static bool depends_on_rounding(const struct collection_index *index, struct bson document)
{
    if (index->partial != NULL) return bson_key_is_rounded(document) || bson_key_is_rounded(index->definition);
    for (struct bson_field field = bson_fields(index->pattern); bson_next(&field);)
        if (bson_key_is_rounded(bson_get_bytes(document, doc_path_head(field.name)))) return true;
    return false;
}

static struct bytes mark_key(struct collection *collection, const struct collection_index *index)
{
    return stored_key(collection->context, index, INDEX_ROUNDING_MARK, BYTES_LIT(""));
}

static bool is_marked(struct collection *collection, const struct collection_index *index, unsigned flags)
{
    struct doc_context *context = collection->context;
    struct bytes key = mark_key(collection, index);
    struct data_value mark;
    struct error err;
    if (!doc_ok(context)) return false;
    enum status st = data_get(context->session, collection->table, &key, 1, DATA_NO_LOCK, DATA_LATEST | flags, &mark,
                              &err);
    return doc_check_status(context, st, &err) && mark.found;
}

/* A mark is never taken back, so it is written only once, and writers do not conflict over it. */
static void set_mark(struct collection *collection, const struct collection_index *index)
{
    struct doc_context *context = collection->context;
    struct error err;
    ASSERT(index->keys == KEYS_UNDER_REVIEW);
    if (is_marked(collection, index, 0) || !doc_ok(context)) return;
    enum status st = data_put(context->session, collection->table, mark_key(collection, index), BYTES_LIT(""), &err);
    doc_check_status(context, st, &err);
}

void rekey_note_write(struct collection *collection, struct bson document)
{
    for (size_t i = 0; i < collection->index_count && !MUTATION("rounding_not_marked"); i++) {
        const struct collection_index *index = &collection->indexes[i];
        if (index->keys == KEYS_UNDER_REVIEW && depends_on_rounding(index, document)) set_mark(collection, index);
    }
}

/* ---- the three steps ---- */

void rekey_begin(struct collection *collection, struct rekey *out)
{
    bool changed = false;
    *out = (struct rekey){0};
    for (size_t i = 0; i < collection->index_count; i++) {
        struct collection_index *index = &collection->indexes[i];
        changed |= index->keys == KEYS_ROUNDED;
        if (index->keys == KEYS_ROUNDED) index->keys = KEYS_UNDER_REVIEW;
        if (index->keys == KEYS_UNDER_REVIEW) out->ids[out->count++] = index->id;
    }
    out->documents_id = collection->indexes[0].id;
    if (changed) collection_save(collection);
}

/* An index that came under review after this scan began has not been scanned in full. */
static bool is_reviewed(const struct collection *collection, const struct rekey *rekey,
                        const struct collection_index *index)
{
    if (index->keys != KEYS_UNDER_REVIEW || collection->indexes[0].id != rekey->documents_id) return false;
    for (size_t i = 0; i < rekey->count; i++)
        if (rekey->ids[i] == index->id) return true;
    return false;
}

static struct data_range documents_range(struct collection *collection)
{
    return stored_range(collection->context,
                        stored_key(collection->context, collection->indexes, INDEX_ENTRIES, BYTES_LIT("")));
}

struct review {
    struct collection *collection;
    struct bytes *place;
    size_t seen;
    bool depends[COLLECTION_INDEXES_MAX];
};

static bool review_document(void *ctx, const struct data_row *row)
{
    struct review *review = ctx;
    struct collection *collection = review->collection;
    for (size_t i = 0; i < collection->index_count; i++)
        if (collection->indexes[i].keys == KEYS_UNDER_REVIEW && !review->depends[i])
            review->depends[i] = depends_on_rounding(&collection->indexes[i], (struct bson){BSON_DOCUMENT, row->value});
    if (++review->seen < REVIEW_BATCH) return true;
    *review->place = stored_key_join(collection->context, row->key, BYTES_LIT("\0"));
    return false;
}

bool rekey_review_some(struct collection *collection, const struct rekey *rekey, struct bytes *place)
{
    if (!collection->exists || collection->indexes[0].id != rekey->documents_id)
        return doc_fail(collection->context, DOC_NAMESPACE_NOT_FOUND, "the collection has been replaced");
    struct review review = {collection, place};
    struct data_range range = documents_range(collection);
    if (place->n != 0) range.lo = *place;
    bool has_more = !stored_each(collection->context, collection->table, range, 0, review_document, &review);
    for (size_t i = 0; i < collection->index_count; i++)
        if (review.depends[i]) set_mark(collection, &collection->indexes[i]);
    return has_more;
}

static void renew(struct collection *collection, struct collection_index *index, struct doc_list *garbage)
{
    collection_retire(collection, index->id, garbage);
    index->id = collection_new_index_id(collection->context);
    index->keys = KEYS_EXACT;
}

static bool copy_document(void *ctx, const struct data_row *row)
{
    struct collection *collection = ctx;
    struct doc_context *context = collection->context;
    struct arena_mark mark = arena_mark(&context->arena);
    collection_write(collection, BSON_NONE, doc_copy(context, (struct bson){BSON_DOCUMENT, row->value}), true);
    if (doc_ok(context)) arena_release(&context->arena, mark);
    return true;
}

/* Every entry holds the key of its document's _id, so all indexes change with the first. */
static void rewrite_documents(struct collection *collection, struct doc_list *garbage)
{
    struct doc_context *context = collection->context;
    struct data_range old = documents_range(collection);
    struct error err;
    for (size_t i = 0; i < collection->index_count; i++) renew(collection, &collection->indexes[i], garbage);
    if (doc_ok(context))
        doc_check_status(context, data_lock_range(context->session, collection->table, old, 0, &err), &err);
    stored_each(context, collection->table, old, DATA_LATEST | DATA_VALIDATE, copy_document, collection);
}

void rekey_finish(struct collection *collection, const struct rekey *rekey, bool may_rebuild, struct doc_list *garbage)
{
    if (!collection->exists) return;
    for (size_t i = 0; i < collection->index_count && doc_ok(collection->context); i++) {
        struct collection_index *index = &collection->indexes[i];
        if (!is_reviewed(collection, rekey, index)) continue;
        if (!is_marked(collection, index, DATA_VALIDATE)) {
            index->keys = KEYS_EXACT;
        } else if (!may_rebuild) {
            index->keys = KEYS_STAY_ROUNDED;
        } else if (i == 0) {
            rewrite_documents(collection, garbage);
        } else {
            renew(collection, index, garbage);
            collection_build_index(collection, index);
        }
    }
    collection_save(collection);
}
