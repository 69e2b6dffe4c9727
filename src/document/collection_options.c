/* collection_options.c - the options of a collection: its collation, its validator, its cap, and what makes it a view.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/collection_internal.h"
#include "document/language/json_schema.h"
#include "document/value/collation.h"

static const struct filter *parse_validator(struct doc_context *context, struct bson options)
{
    struct doc_collation outer = context->collation;
    const struct variable *variables = context->variables;
    context->collation = collation_of(context, bson_get(options, "collation"));
    context->variables = NULL;
    const struct filter *validator = filter_parse(context, bson_get(options, "validator"));
    context->collation = outer;
    context->variables = variables;
    return validator;
}

void collection_take_options(struct collection *collection, struct bson options, bool writing)
{
    struct doc_context *context = collection->context;
    collection->options = options.type != BSON_MISSING ? options : BSON_EMPTY;
    if (options.type == BSON_MISSING) return;
    collection->is_view = bson_get(options, "viewOn").type != BSON_MISSING;
    collection->is_capped = bson_is_true(bson_get(options, "capped"));
    collection->collation = collation_of(context, bson_get(options, "collation"));
    bool validates = writing && bson_get(options, "validator").type != BSON_MISSING &&
                     strcmp(bson_text(bson_get(options, "validationLevel")), "off") != 0 &&
                     strcmp(bson_text(bson_get(options, "validationAction")), "warn") != 0;
    collection->validator = validates ? parse_validator(context, options) : NULL;
}

bool collection_require_stored(struct collection *collection)
{
    if (!collection->is_view) return doc_ok(collection->context);
    doc_fail(collection->context, DOC_IS_A_VIEW, "Namespace %s.%s is a view, not a collection", collection->database,
             collection->name);
    collection_confirm_failure(collection);
    return false;
}

void collection_use_collation(struct collection *collection, struct bson given)
{
    struct doc_context *context = collection->context;
    bool is_given = !bson_is_nullish(given) && (given.type != BSON_DOCUMENT || bson_count(given) != 0);
    context->collation = is_given ? collation_of(context, given) : collection->collation;
    if (!collection->is_view || collation_equal(&context->collation, &collection->collation)) return;
    doc_fail(context, DOC_OPTION_ON_VIEW, "Cannot override a view's default collation");
    collection_confirm_failure(collection);
}

/* ---- checking options ---- */

/* The rest of a cycle through $lookup is found when the view is read. */
static void check_view(struct collection *view, struct bson options)
{
    struct doc_context *context = view->context;
    struct doc_collation collation = collation_of(context, bson_get(options, "collation"));
    doc_check_fields(context, options, "a view", "viewOn pipeline collation");
    doc_expect(context, bson_get(options, "viewOn"), BSON_STRING, "viewOn");
    pipeline_check_whole(context, bson_get(options, "pipeline"));
    for (int depth = 1; doc_ok(context); depth++) {
        const char *name = bson_text(bson_get(options, "viewOn"));
        if (strcmp(name, view->name) == 0)
            doc_fail(context, DOC_VIEW_CYCLE, "View cycle detected: %s.%s", view->database, name);
        if (depth > VIEW_DEPTH_MAX)
            doc_fail(context, DOC_VIEW_TOO_DEEP, "views are nested more than %d deep", VIEW_DEPTH_MAX);
        struct collection *base = collection_open(context, view->table, view->database, name, true);
        if (!base->is_view) return;
        if (!collation_equal(&collation, &base->collation))
            doc_fail(context, DOC_OPTION_ON_VIEW, "a view must have the collation of the view that it reads");
        options = base->options;
    }
}

static void check_word(struct doc_context *context, struct bson options, const char *name, const char *words)
{
    if (bson_get(options, name).type != BSON_MISSING && !doc_name_in(bson_text(bson_get(options, name)), words))
        doc_fail(context, DOC_BAD_VALUE, "%s is one of: %s", name, words);
}

static void check_options(struct collection *collection, struct bson options)
{
    struct doc_context *context = collection->context;
    if (bson_get(options, "viewOn").type != BSON_MISSING) {
        check_view(collection, options);
        return;
    }
    if (bson_get(options, "pipeline").type != BSON_MISSING)
        doc_fail(context, DOC_INVALID_OPTIONS, "'pipeline' requires 'viewOn'");
    check_word(context, options, "validationLevel", "off strict moderate");
    check_word(context, options, "validationAction", "error warn errorAndLog");
    const struct filter *validator = parse_validator(context, options);
    if (filter_has(validator, FILTER_TEXT) || filter_near(validator) != NULL)
        doc_fail(context, DOC_BAD_VALUE, "a validator can't use $text or $near");
    if (bson_is_true(bson_get(options, "capped")) && bson_get(options, "size").type == BSON_MISSING)
        doc_fail(context, DOC_INVALID_OPTIONS, "the 'size' field is required when 'capped' is true");
}

/* Every collection is stored in the order of _id. The option only names that index. */
static struct bson clustered_index(struct doc_context *context, struct bson given)
{
    struct doc_builder index = doc_begin(context, BSON_DOCUMENT);
    struct bson key = doc_of(context, "_id", doc_integer(context, 1)), name = bson_get(given, "name");
    if (doc_check_fields(context, given, "clusteredIndex", "v key name unique") &&
        (bson_compare(bson_get(given, "key"), key) != 0 || !bson_is_true(bson_get(given, "unique"))))
        doc_fail(context, DOC_BAD_VALUE, "clusteredIndex must have the key {_id: 1}, and be unique");
    doc_put_integer(&index, "v", 2);
    doc_put(&index, "key", key);
    doc_put_text(&index, "name", *bson_text(name) != 0 ? bson_text(name) : "_id_");
    doc_put(&index, "unique", bson_bool(true));
    return doc_end(&index);
}

static struct bson normalized(struct doc_context *context, struct bson_field option, bool is_capped)
{
    if (doc_option_is_neutral(option) || bson_is_nullish(option.value)) return BSON_NONE;
    if (strcmp(option.name, "collation") == 0) return collation_complete(context, option.value);
    if (strcmp(option.name, "capped") == 0) return bson_bool(true);
    if (strcmp(option.name, "clusteredIndex") == 0) return clustered_index(context, option.value);
    if (strcmp(option.name, "changeStreamPreAndPostImages") == 0 &&
        doc_check_fields(context, option.value, option.name, "enabled"))
        doc_expect(context, bson_get(option.value, "enabled"), BSON_BOOL, "enabled");
    if (!doc_name_in(option.name, "size max")) return option.value;
    long double number = bson_truncated(option.value);
    if (!is_capped) doc_fail(context, DOC_INVALID_OPTIONS, "'%s' is only for a capped collection", option.name);
    if (!bson_is_number(option.value) || !(number <= 0x1p50L) || (option.name[0] == 's' && number < 1))
        doc_fail(context, DOC_BAD_VALUE, "'%s' of a capped collection must be a number from 1 to 2^50", option.name);
    return doc_ok(context) && number >= 1 ? doc_integer(context, (int64_t)number) : BSON_NONE;
}

void collection_configure(struct collection *collection, struct bson changes)
{
    struct doc_context *context = collection->context;
    struct bson options = collection->options;
    bool is_capped = collection->is_capped || bson_is_true(bson_get(changes, "capped"));
    for (struct bson_field change = bson_fields(changes); bson_next(&change);)
        if (doc_name_in(change.name, COLLECTION_OPTIONS))
            options = doc_path_set(context, options, change.name, normalized(context, change, is_capped));
    bool is_view = bson_get(options, "viewOn").type != BSON_MISSING;
    if (is_view && bson_get(options, "pipeline").type == BSON_MISSING)
        options = doc_path_set(context, options, "pipeline", doc_array_of(context, (struct doc_list){0}));
    if (collection->exists && is_view != collection->is_view)
        doc_fail(context, DOC_INVALID_OPTIONS, "a collection can't become a view, nor a view a collection");
    if (doc_ok(context)) check_options(collection, options);
    if (!doc_ok(context)) return;
    collection_take_options(collection, options, true);
    if (collection->exists) collection_save(collection);
    else collection_create(collection);
}

/* ---- validating documents ---- */

struct explaining {
    struct doc_context *context;
    struct bson document, why;
};

static void explain_schema(void *ctx, const struct filter *condition)
{
    struct explaining *explaining = ctx;
    if (condition->kind == FILTER_SCHEMA && explaining->why.type == BSON_MISSING)
        explaining->why = json_schema_explain(explaining->context, condition->compiled, explaining->document);
}

void collection_validate(struct collection *collection, struct bson before, struct bson after)
{
    struct doc_context *context = collection->context;
    if (collection->validator == NULL || after.type == BSON_MISSING) return;
    struct doc_collation outer = context->collation;
    const struct variable *variables = context->variables;
    context->collation = collection->collation;
    context->variables = NULL;
    bool is_exempt = before.type != BSON_MISSING &&
                     strcmp(bson_text(bson_get(collection->options, "validationLevel")), "moderate") == 0 &&
                     !filter_match(context, collection->validator, before);
    bool is_valid = is_exempt || filter_match(context, collection->validator, after);
    context->collation = outer;
    context->variables = variables;
    if (is_valid || !doc_ok(context)) return;
    struct explaining explaining = {context, after};
    struct doc_builder info = doc_begin(context, BSON_DOCUMENT);
    filter_each_conjunct(collection->validator, explain_schema, &explaining);
    doc_put(&info, "failingDocumentId", bson_get(after, "_id"));
    doc_put(&info, "details", explaining.why.type != BSON_MISSING ? explaining.why : BSON_EMPTY);
    doc_fail(context, DOC_VALIDATION_FAILURE, "Document failed validation");
    context->error_info = doc_end(&info);
}
