/* index_definition.c - checks the definition of an index, and says which values each type of index takes from a document.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In an index's entry, a field gives these keys. KEY is bson_put_key.
 *
 *   Field             Keys
 *   with a collation  KEY(value), where a string is its rank, the byte 0xff and ICU's sort key
 *   hashed            KEY of a long: XXH3-64 of KEY(value)
 *   text              KEY(term) for each stem, in lower case and without diacritics
 *   2d, 2dsphere      KEY of a long for each shape: the number of a cell (geo_query.c)
 *   wildcard          KEY(path) KEY(value) for each value that is no document or array, each cut to 4,096 bytes */
#include <math.h>

#include "base/hash.h"
#include "document/collection_internal.h"
#include "document/index/index_marks.h"
#include "document/language/geo_query.h"
#include "document/language/text_query.h"
#include "document/value/collation.h"

/* These only tune MongoDB's own storage, and change no result. They are not kept. */
#define TUNING_OPTIONS "storageEngine coarsestIndexedLevel finestIndexedLevel textIndexVersion 2dsphereIndexVersion"

enum { WEIGHT_MAX = 99999, WILDCARD_KEY_BYTES_MAX = 4096 };

/* The length of the path before "$**", with its dot. SIZE_MAX if it does not end so. */
static size_t wildcard_prefix(const char *path)
{
    size_t length = strlen(path);
    bool is_wild = strcmp(path, "$**") == 0 || (length > 4 && strcmp(path + length - 4, ".$**") == 0);
    return is_wild ? length - 3 : SIZE_MAX;
}

enum index_type index_field_type(struct bson_field field)
{
    if (field.value.type != BSON_STRING)
        return wildcard_prefix(field.name) != SIZE_MAX ? INDEX_WILDCARD : INDEX_ORDINARY;
    const char *name = bson_text(field.value);
    return strcmp(name, "hashed") == 0        ? INDEX_HASHED
           : strcmp(name, "text") == 0        ? INDEX_TEXT
           : doc_name_in(name, "2d 2dsphere") ? INDEX_GEO
                                              : INDEX_ORDINARY;
}

static enum index_type type_of(struct bson pattern)
{
    for (struct bson_field field = bson_fields(pattern); bson_next(&field);)
        if (index_field_type(field) != INDEX_ORDINARY) return index_field_type(field);
    return INDEX_ORDINARY;
}

struct collection_index index_parse(struct doc_context *context, uint64_t id, struct bson definition)
{
    struct collection_index index = {.id = id, .definition = definition, .pattern = bson_get(definition, "key")};
    struct bson partial = BSON_NONE;
    index.type = type_of(index.pattern);
    for (struct bson_field option = bson_fields(definition); bson_next(&option);) {
        if (strcmp(option.name, "unique") == 0) index.unique = true;
        if (strcmp(option.name, "sparse") == 0) index.sparse = true;
        if (strcmp(option.name, "hidden") == 0) index.hidden = true;
        if (strcmp(option.name, "partialFilterExpression") == 0) partial = option.value;
        if (strcmp(option.name, "collation") != 0) continue;
        struct doc_collation collation = collation_of(context, option.value);
        index.collation = arena_copy(&context->arena, &collation, sizeof collation);
    }
    if (partial.type == BSON_MISSING) return index;
    struct doc_collation outer = context->collation;
    context->collation = index.collation != NULL ? *index.collation : (struct doc_collation){0};
    index.partial = filter_parse(context, partial);
    context->collation = outer;
    return index;
}

/* ---- checking ---- */

void index_check_expiry(struct doc_context *context, struct bson pattern, struct bson seconds)
{
    if (!bson_is_number(seconds) || !(bson_number(seconds) >= 0 && bson_number(seconds) <= INT32_MAX))
        doc_fail(context, DOC_CANNOT_CREATE_INDEX, "expireAfterSeconds must be a number from 0 to %d", INT32_MAX);
    if (bson_count(pattern) != 1 || strcmp(bson_first(pattern).name, "_id") == 0 || type_of(pattern) != INDEX_ORDINARY)
        doc_fail(context, DOC_CANNOT_CREATE_INDEX, "a TTL index has one ordinary field, which is not _id");
}

static void check_wild_path(struct doc_context *context, const char *path, bool may_be_wild)
{
    size_t prefix = may_be_wild ? wildcard_prefix(path) : SIZE_MAX;
    if (prefix != 0)
        doc_check_path(context, prefix == SIZE_MAX ? path : arena_string(&context->arena, bytes_of(path, prefix - 1)));
}

static void check_pattern(struct doc_context *context, struct bson pattern)
{
    enum index_type type = type_of(pattern);
    size_t special = 0;
    for (struct bson_field field = bson_fields(pattern); bson_next(&field);) {
        enum index_type own = index_field_type(field);
        check_wild_path(context, field.name,
                        own == INDEX_WILDCARD || strcmp(field.name, own == INDEX_TEXT ? "$**" : "") == 0);
        if (field.value.type == BSON_STRING ? own == INDEX_ORDINARY : bson_number(field.value) == 0)
            doc_fail(context, DOC_CANNOT_CREATE_INDEX, "Unknown index plugin '%s' for the field '%s'",
                     bson_text(field.value), field.name);
        special += own != INDEX_ORDINARY;
        if (own != INDEX_ORDINARY && (own != type || (own == INDEX_HASHED && special > 1)))
            doc_fail(context, DOC_CANNOT_CREATE_INDEX, "an index can't mix these types of fields");
    }
    if (type == INDEX_WILDCARD && bson_count(pattern) != 1)
        doc_unsupported(context, "in a compound index, the field", "$**");
}

static void add_weight(struct doc_context *context, struct doc_list *weights, const char *path, struct bson weight)
{
    if (strcmp(path, "$**") != 0) doc_check_path(context, path);
    if (!(bson_number(weight) >= 1 && bson_number(weight) <= WEIGHT_MAX))
        doc_fail(context, DOC_CANNOT_CREATE_INDEX, "a text index takes weights from 1 to %d", WEIGHT_MAX);
    if (doc_ok(context))
        doc_list_add(context, weights, doc_integer(context, (int64_t)bson_number(weight)))->key = bytes_str(path);
}

/* As MongoDB lists it: the fields of text move to `weights`, and _fts and _ftsx take their place. A dump has that form already. */
static struct bson complete_text_index(struct doc_context *context, struct bson given, struct bson definition)
{
    struct doc_builder pattern = doc_begin(context, BSON_DOCUMENT), sorted = doc_begin(context, BSON_DOCUMENT);
    struct bson language = bson_get(given, "default_language"), override = bson_get(given, "language_override");
    struct doc_list weights = {0};
    bool has_place = false;
    for (struct bson_field field = bson_fields(bson_get(given, "weights")); bson_next(&field) && doc_poll(context);)
        add_weight(context, &weights, field.name, field.value);
    for (struct bson_field field = bson_fields(bson_get(given, "key")); bson_next(&field);) {
        if (index_field_type(field) != INDEX_TEXT) {
            if (strcmp(field.name, "_ftsx") != 0) doc_put(&pattern, field.name, field.value);
            continue;
        }
        if (strcmp(field.name, "_fts") != 0) add_weight(context, &weights, field.name, doc_integer(context, 1));
        if (has_place) continue;
        doc_put_text(&pattern, "_fts", "text");
        doc_put_integer(&pattern, "_ftsx", 1);
        has_place = true;
    }
    doc_list_unique(&weights);
    if (weights.count == 0) doc_fail(context, DOC_CANNOT_CREATE_INDEX, "a text index needs a field of text");
    for (size_t i = 0; i < weights.count; i++)
        doc_put(&sorted, (const char *)weights.entries[i].key.p, weights.entries[i].value);
    if (language.type != BSON_MISSING) text_check_language(context, language);
    if (override.type != BSON_MISSING &&
        (!doc_check_path(context, bson_text(override)) || strchr(bson_text(override), '.') != NULL))
        doc_fail(context, DOC_CANNOT_CREATE_INDEX, "language_override must be the name of a field");
    definition = doc_path_set(context, definition, "key", doc_end(&pattern));
    definition = doc_path_set(context, definition, "weights", doc_end(&sorted));
    definition = doc_path_set(context, definition, "default_language",
                              language.type != BSON_MISSING ? language : doc_string(context, BYTES_LIT("english")));
    definition = doc_path_set(context, definition, "language_override",
                              override.type != BSON_MISSING ? override : doc_string(context, BYTES_LIT("language")));
    return doc_path_set(context, definition, "textIndexVersion", doc_integer(context, 3));
}

static void check_wildcard_projection(struct doc_context *context, struct bson given)
{
    struct bson projection = bson_get(given, "wildcardProjection");
    if (projection.type == BSON_MISSING) return;
    if (strcmp(bson_first(bson_get(given, "key")).name, "$**") != 0 || bson_count(projection) == 0)
        doc_fail(context, DOC_CANNOT_CREATE_INDEX, "wildcardProjection is for the key $**, and needs a field");
    for (struct bson_field field = bson_fields(projection); bson_next(&field);)
        if (!bson_is_number(field.value) && field.value.type != BSON_BOOL)
            doc_unsupported(context, "a nested or computed wildcardProjection of", field.name);
    projection_parse(context, projection, PROJECT_STAGE);
}

static bool has_field_of(struct bson pattern, const char *type)
{
    for (struct bson_field field = bson_fields(pattern); bson_next(&field);)
        if (strcmp(bson_text(field.value), type) == 0) return true;
    return false;
}

static void put_geo_options(struct doc_builder *definition, struct bson given)
{
    struct bson least = bson_get(given, "min"), most = bson_get(given, "max");
    if (!has_field_of(bson_get(given, "key"), "2d")) {
        doc_put_integer(definition, "2dsphereIndexVersion", 3);
        return;
    }
    double width = (most.type != BSON_MISSING ? bson_double(most) : 180) -
                   (least.type != BSON_MISSING ? bson_double(least) : -180);
    if (!(width > 0) || !isfinite(width))
        doc_fail(definition->context, DOC_CANNOT_CREATE_INDEX, "min of a 2d index must be below its max");
    doc_put(definition, "bits", bson_get(given, "bits"));
    doc_put(definition, "min", least);
    doc_put(definition, "max", most);
}

struct bson index_check_definition(struct collection *collection, struct bson given)
{
    static const char *const own_options[] = {[INDEX_ORDINARY] = "",
                                              [INDEX_HASHED] = "",
                                              [INDEX_WILDCARD] = "wildcardProjection",
                                              [INDEX_TEXT] = "weights default_language language_override",
                                              [INDEX_GEO] = "bits min max"};
    struct doc_context *context = collection->context;
    struct bson pattern = bson_get(given, "key"), expiry = bson_get(given, "expireAfterSeconds"),
                collation = bson_get(given, "collation");
    enum index_type type = type_of(pattern);
    bool is_unique = bson_is_true(bson_get(given, "unique"));
    doc_check_fields(
        context, given, "an index",
        arena_printf(
            &context->arena,
            "key name unique sparse hidden collation partialFilterExpression expireAfterSeconds background v ns " TUNING_OPTIONS
            " %s",
            own_options[type]));
    if (expiry.type != BSON_MISSING) index_check_expiry(context, pattern, expiry);
    if (pattern.type != BSON_DOCUMENT || bson_count(pattern) == 0 || bson_count(pattern) > INDEX_FIELDS_MAX ||
        *bson_text(bson_get(given, "name")) == 0)
        doc_fail(context, DOC_CANNOT_CREATE_INDEX, "an index needs a name, and a key of 1 to %d fields",
                 INDEX_FIELDS_MAX);
    if (doc_ok(context)) check_pattern(context, pattern);
    if (is_unique && type != INDEX_ORDINARY)
        doc_fail(context, DOC_CANNOT_CREATE_INDEX, "only an index of ordinary fields can be unique");
    check_wildcard_projection(context, given);
    bool takes_collation = type != INDEX_TEXT && !has_field_of(pattern, "2d");
    if (collation.type != BSON_MISSING) collation = collation_complete(context, collation);
    else if (takes_collation) collation = bson_get(collection->options, "collation");
    if (collation.type != BSON_MISSING && !takes_collation)
        doc_fail(context, DOC_CANNOT_CREATE_INDEX, "a text or 2d index does not support a collation");
    struct doc_builder definition = doc_begin(context, BSON_DOCUMENT);
    doc_put_integer(&definition, "v", 2);
    doc_put(&definition, "key", pattern);
    doc_put(&definition, "name", bson_get(given, "name"));
    if (is_unique) doc_put(&definition, "unique", bson_bool(true));
    if (bson_is_true(bson_get(given, "sparse"))) doc_put(&definition, "sparse", bson_bool(true));
    doc_put(&definition, "partialFilterExpression", bson_get(given, "partialFilterExpression"));
    doc_put(&definition, "expireAfterSeconds", expiry);
    doc_put(&definition, "collation", collation);
    doc_put(&definition, "wildcardProjection", bson_get(given, "wildcardProjection"));
    if (type == INDEX_GEO) put_geo_options(&definition, given);
    if (bson_is_true(bson_get(given, "hidden"))) doc_put(&definition, "hidden", bson_bool(true));
    return type == INDEX_TEXT && doc_ok(context) ? complete_text_index(context, given, doc_end(&definition))
                                                 : doc_end(&definition);
}

/* ---- keys ---- */

struct bytes index_field_key(struct doc_context *context, const struct collection_index *index, enum index_type type,
                             struct bson value)
{
    struct bytes key = index_key(context, index, value);
    if (type == INDEX_HASHED) return doc_key(context, doc_wide(context, BSON_INT64, (int64_t)hash64(key, 0)));
    /* Any field may be long. Cut keys keep their order, and the bounds of a scan are cut alike. */
    return type == INDEX_WILDCARD ? bytes_of(key.p, MIN(key.n, (size_t)WILDCARD_KEY_BYTES_MAX)) : key;
}

static bool is_below(const char *path, const char *ancestor, size_t length)
{
    return strncmp(path, ancestor, length) == 0 && (path[length] == 0 || path[length] == '.');
}

/* As in MongoDB, _id is left out unless the projection asks for it. */
bool index_covers_path(const struct collection_index *index, const char *path)
{
    const char *pattern = bson_first(index->pattern).name;
    if (wildcard_prefix(pattern) != 0) return is_below(path, pattern, wildcard_prefix(pattern) - 1);
    bool includes = false, excludes = false;
    for (struct bson_field field = bson_fields(bson_get(index->definition, "wildcardProjection")); bson_next(&field);) {
        if (is_below(path, field.name, strlen(field.name))) return bson_is_true(field.value);
        if (bson_is_true(field.value)) includes = true;
        else excludes |= strcmp(field.name, "_id") != 0;
    }
    return (excludes || !includes) && !is_below(path, "_id", 3);
}

/* A query looks into an array, but not into an array that is its element. */
static void add_leaves(struct doc_context *context, const struct collection_index *index, const char *path,
                       struct bson value, struct doc_list *out)
{
    if (!bson_is_container(value) && index_covers_path(index, path)) {
        struct bytes of_path = index_field_key(context, index, INDEX_WILDCARD, doc_string(context, bytes_str(path)));
        doc_list_add(context, out, BSON_NULL_VALUE)->key = doc_join(
            context, of_path, index_field_key(context, index, INDEX_WILDCARD, value));
    }
    for (struct bson_field field = bson_fields(value); bson_next(&field) && doc_poll(context);) {
        if (value.type == BSON_DOCUMENT)
            add_leaves(context, index, arena_printf(&context->arena, "%s.%s", path, field.name), field.value, out);
        else if (field.value.type != BSON_ARRAY) add_leaves(context, index, path, field.value, out);
    }
}

struct doc_list index_field_keys(struct doc_context *context, const struct collection_index *index,
                                 struct bson_field field, struct bson document)
{
    struct doc_list values = {0};
    enum index_type type = index->type == INDEX_ORDINARY ? INDEX_ORDINARY : index_field_type(field);
    switch (type) {
    case INDEX_ORDINARY: values = doc_path_elements(context, document, field.name); break;
    case INDEX_TEXT: values = text_terms(context, index->definition, document); break;
    case INDEX_GEO: values = geo_cells(context, index->definition, document, field.name); break;
    case INDEX_HASHED:
        for (const char *rest = field.name; rest != NULL && document.type != BSON_ARRAY; rest = doc_path_tail(rest))
            document = bson_get_bytes(document, doc_path_head(rest));
        if (document.type == BSON_ARRAY)
            doc_fail(context, DOC_HASHED_ARRAY, "hashed indexes do not currently support array values");
        doc_list_add(context, &values, bson_or_null(document));
        break;
    case INDEX_WILDCARD:
        for (struct bson_field top = bson_fields(document); bson_next(&top) && doc_poll(context);)
            add_leaves(context, index, top.name, top.value, &values);
        break;
    }
    for (size_t i = 0; type != INDEX_WILDCARD && i < values.count && doc_poll_at(context, i); i++)
        values.entries[i].key = index_field_key(context, index, type, values.entries[i].value);
    if (!doc_ok(context)) return (struct doc_list){0};
    doc_list_unique(&values);
    return values;
}
