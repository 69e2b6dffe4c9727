/* dry_run.c - see dry_run.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/dry_run.h"

#include "document/collection_internal.h"

struct bson index_without_unknown_options(struct doc_context *context, struct bson definition)
{
    struct doc_builder known = doc_begin(context, BSON_DOCUMENT);
    for (struct bson_field field = bson_fields(definition); bson_next(&field);)
        if (doc_name_in(field.name,
                        "key name unique sparse partialFilterExpression expireAfterSeconds collation hidden "
                        "weights default_language language_override textIndexVersion 2dsphereIndexVersion "
                        "bits min max wildcardProjection prepareUnique clustered"))
            doc_put(&known, field.name, field.value);
    return doc_end(&known);
}

struct collection_index dry_run_index(struct doc_context *context, struct bson listed)
{
    struct collection plain = {.context = context, .options = BSON_EMPTY};
    struct bson definition = index_check_definition(&plain, index_without_unknown_options(context, listed));
    struct collection_index index = index_parse(context, 0, definition);
    index.keys = KEYS_EXACT;
    return index;
}

void dry_run_document(struct doc_context *context, struct bson document)
{
    struct bson id = bson_get(document, "_id");
    if (id.type == BSON_MISSING) doc_fail(context, DOC_BAD_VALUE, "the document has no _id");
    else if (!bson_check(document.data, BSON_DEPTH_MAX) && bson_check_structure(document.data, BSON_DEPTH_MAX))
        doc_fail(context, DOC_INVALID_BSON, "the document has text that is not UTF-8");
    else collection_prepare(context, document);
    if (doc_ok(context) && doc_key(context, id).n > INDEX_KEY_BYTES_MAX)
        doc_fail(context, DOC_TOO_LARGE, "_id is larger than %d bytes", INDEX_KEY_BYTES_MAX);
}

void dry_run_entries(struct doc_context *context, const struct collection_index *index, struct bson document)
{
    collection_entries(context, index, document, BYTES_LIT(""));
}
