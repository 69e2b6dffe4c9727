/* collection_change.c - see collection_change.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/collection_change.h"

#include "document/replacements.h"

struct changer {
    const struct collection_change *change;
    struct collection *collection;
    const struct filter *filter;
    const struct update *update; /* NULL: delete */
    struct effect effect;
};

static void change_document(void *ctx, struct bson before)
{
    struct changer *changer = ctx;
    struct doc_context *context = changer->collection->context;
    struct bson after = BSON_NONE;
    if (changer->update != NULL)
        after = collection_prepare(context, update_apply(context, changer->update, changer->filter, before));
    changer->effect.matched++;
    if (!bytes_equal(before.data, after.data)) {
        collection_write(changer->collection, before, after, false);
        if (changer->update != NULL && update_is_replacement(changer->update))
            replacement_mark(changer->collection, after);
        else if (changer->update != NULL && changer->change->marks_fields)
            replacement_mark_fields(changer->collection, after,
                                    update_replaced_paths(context, changer->update, before));
        changer->effect.modified++;
    }
    if (changer->change->returns_document) changer->effect.returned = changer->change->returns_new ? after : before;
}

struct effect collection_change(struct collection *collection, const struct collection_change *change)
{
    struct doc_context *context = collection->context;
    const struct filter *filter = change->filter;
    const struct update *update = NULL;
    if (change->update.type != BSON_MISSING) update = update_parse(context, change->update, change->array_filters);
    if (update != NULL && change->many && update_is_replacement(update))
        doc_fail(context, DOC_FAILED_TO_PARSE, "multi update is not supported for replacement-style update");
    if (change->many && change->order.type != BSON_MISSING)
        doc_fail(context, DOC_FAILED_TO_PARSE, "Cannot specify sort with multi=true");
    struct bson order = collection_order(collection, change->order);
    struct changer changer = {change, collection, filter, update};
    if (change->many) {
        collection_change_each(collection, filter, change_document, &changer);
    } else {
        struct doc_list found = collection_find(collection,
                                                (struct selection){filter, order, .limit = 1, .locks = true});
        if (found.count != 0 && doc_poll(context)) change_document(&changer, found.entries[0].value);
    }
    struct effect effect = changer.effect;
    if (effect.matched == 0 && change->upsert && doc_ok(context)) {
        struct bson document = collection_prepare(context, update_make_upsert(context, update, filter));
        collection_create(collection);
        collection_write(collection, BSON_NONE, document, false);
        effect.upserted_id = bson_get(document, "_id");
        if (change->returns_new) effect.returned = document;
    }
    return effect;
}
