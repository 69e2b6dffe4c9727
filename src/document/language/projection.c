/* projection.c - projections and sort orders.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/mem.h"
#include "document/language/language.h"
#include "document/value/collation.h"
#include "document/value/spool.h"

enum action { DESCEND, INCLUDE, EXCLUDE, COMPUTE, SLICE, FIRST_MATCH };

/* A tree with a node for each part of each path. */
struct projection {
    const char *name;
    enum action action;
    struct bson operand;
    const struct filter *condition; /* of FIRST_MATCH */
    bool computes;                  /* it, or a node below it */
    bool includes, excludes;        /* of the root: what fields other than _id ask for */
    enum projection_use use;        /* of the root */
    const struct filter *query;     /* of the root of a find */
    const char *positional;         /* of the root: the path before ".$" */
    size_t path_count;              /* of the root */
    struct projection *children, *last_child, *next;
    size_t child_count, number;     /* its own place among its parent's children */
    struct projection *siblings[2]; /* the children also form a search tree, by the bits of their names' hashes */
};

/* Where the child with this name is, or belongs. */
static struct projection **child_slot(const struct projection *node, struct bytes name)
{
    struct projection **slot = (struct projection **)&node->children;
    for (uint64_t bits = hash64(name, 0); *slot != NULL && !bytes_equal(bytes_str((*slot)->name), name); bits >>= 1)
        slot = &(*slot)->siblings[bits & 1];
    return slot;
}

static struct projection *find_child(const struct projection *node, struct bytes name)
{
    return *child_slot(node, name);
}

static struct projection *add_path(struct doc_context *context, struct projection *node, const char *path,
                                   enum action action)
{
    for (const char *rest = path; rest != NULL; rest = doc_path_tail(rest)) {
        struct projection **slot = child_slot(node, doc_path_head(rest)), *child = *slot;
        if (child != NULL && (child->action != DESCEND || doc_path_tail(rest) == NULL))
            doc_fail(context, DOC_BAD_VALUE, "Path collision at %s", path);
        if (child == NULL) {
            child = *slot = ARENA_NEW(&context->arena, struct projection);
            child->name = arena_string(&context->arena, doc_path_head(rest));
            child->number = node->child_count++;
            if (node->last_child != NULL) node->last_child->next = child;
            node->last_child = child;
        }
        node = child;
        node->computes |= action == COMPUTE;
    }
    node->action = action;
    return node;
}

static void check_slice(struct doc_context *context, struct bson operand)
{
    int64_t number = 0;
    if (!bson_whole(operand, &number) && (bson_count(operand) != 2 || !bson_whole(bson_get(operand, "0"), &number) ||
                                          !bson_whole(bson_get(operand, "1"), &number) || number <= 0))
        doc_fail(context, DOC_BAD_VALUE, "$slice takes a number, or a number to skip and a positive limit");
}

static void add_field(struct doc_context *context, struct projection *root, const char *path, struct bson value)
{
    struct bson_field first = bson_first(value);
    size_t length = strlen(path);
    if (root->query != NULL && length > 2 && strcmp(path + length - 2, ".$") == 0 && bson_is_true(value)) {
        if (root->positional != NULL) doc_fail(context, DOC_BAD_VALUE, "a projection has at most one positional path");
        path = root->positional = arena_string(&context->arena, bytes_of(path, length - 2));
    }
    if (++root->path_count > PATHS_MAX)
        doc_fail(context, DOC_BAD_VALUE, "a projection has at most %d paths", PATHS_MAX);
    if (!doc_check_path(context, path)) return;
    if (value.type == BSON_DOCUMENT && *first.name != '$' && (*first.name != 0 || root->use != PROJECT_ADD_FIELDS)) {
        if (*first.name == 0) doc_fail(context, DOC_BAD_VALUE, "the projection of '%s' is empty", path);
        for (struct bson_field field = bson_fields(value); bson_next(&field) && doc_poll(context);)
            add_field(context, root, arena_printf(&context->arena, "%s.%s", path, field.name), field.value);
    } else if (root->use != PROJECT_ADD_FIELDS && (bson_is_number(value) || value.type == BSON_BOOL)) {
        add_path(context, root, path, bson_is_true(value) ? INCLUDE : EXCLUDE);
        if (strcmp(path, "_id") != 0) *(bson_is_true(value) ? &root->includes : &root->excludes) = true;
    } else if (root->use == PROJECT_FIND && strcmp(first.name, "$slice") == 0) {
        check_slice(context, first.value);
        add_path(context, root, path, SLICE)->operand = first.value;
    } else if (root->use == PROJECT_FIND && strcmp(first.name, "$elemMatch") == 0) {
        add_path(context, root, path, FIRST_MATCH)->condition = filter_parse_element(context, first.value);
        root->includes = true;
    } else if (expression_check(context, value)) {
        add_path(context, root, path, COMPUTE)->operand = value;
        root->includes |= root->use == PROJECT_STAGE || (root->use == PROJECT_FIND && strcmp(first.name, "$meta") != 0);
    }
}

static struct projection *parse(struct doc_context *context, struct bson fields, enum projection_use use,
                                const struct filter *query)
{
    struct projection *root = ARENA_NEW(&context->arena, struct projection);
    root->query = query;
    root->use = use;
    if (use != PROJECT_FIND || !bson_is_nullish(fields)) doc_expect(context, fields, BSON_DOCUMENT, "a projection");
    for (struct bson_field field = bson_fields(fields); bson_next(&field) && doc_poll(context);)
        add_field(context, root, field.name, field.value);
    if (root->includes && root->excludes)
        doc_fail(context, DOC_BAD_VALUE, "a projection cannot both include and exclude fields other than _id");
    const struct projection *id = find_child(root, BYTES_LIT("_id"));
    if (id != NULL && id->action == INCLUDE && !root->excludes) root->includes = true;
    if (id == NULL && root->includes) add_path(context, root, "_id", INCLUDE);
    return root;
}

struct projection *projection_parse(struct doc_context *context, struct bson fields, enum projection_use use)
{
    return parse(context, fields, use, NULL);
}

struct projection *projection_parse_find(struct doc_context *context, struct bson fields, const struct filter *filter)
{
    return parse(context, fields, PROJECT_FIND, filter);
}

/* Leaves only the element that the query matched in the first array on the positional path. */
static struct bson keep_matched_element(struct doc_context *context, const struct projection *root,
                                        struct bson document)
{
    struct bson value = document;
    const char *rest = root->positional;
    for (; rest != NULL && value.type == BSON_DOCUMENT; rest = doc_path_tail(rest))
        value = bson_get_bytes(value, doc_path_head(rest));
    if (value.type != BSON_ARRAY) return document;
    size_t length = rest != NULL ? (size_t)(rest - root->positional) - 1 : strlen(root->positional);
    size_t position = filter_position(context, root->query, document, bytes_of(root->positional, length));
    struct doc_list elements = doc_list_of(context, value);
    if (position == 0 || position > elements.count) {
        doc_fail(context, DOC_BAD_VALUE, "the positional projection of '%s' found no matching element",
                 root->positional);
        return document;
    }
    return doc_path_set(context, document, arena_string(&context->arena, bytes_of(root->positional, length)),
                        doc_array_of(context, (struct doc_list){&elements.entries[position - 1], 1}));
}

static struct bson select_elements(struct doc_context *context, const struct projection *node, struct bson array)
{
    if (array.type != BSON_ARRAY) return node->action == SLICE ? array : BSON_NONE;
    long double skip = 0, limit = node->action == SLICE ? bson_number(node->operand) : 1;
    if (node->operand.type == BSON_ARRAY) {
        skip = bson_number(bson_get(node->operand, "0"));
        limit = bson_number(bson_get(node->operand, "1"));
    } else if (limit < 0) {
        skip = limit;
        limit = -limit;
    }
    if (skip < 0) skip += bson_count(array);
    struct doc_builder kept = doc_begin(context, BSON_ARRAY);
    size_t index = 0;
    for (struct bson_field element = bson_fields(array); kept.count < limit && bson_next(&element); index++)
        if (index >= skip && (node->condition == NULL || filter_match(context, node->condition, element.value)))
            doc_put(&kept, "", element.value);
    return kept.count != 0 || node->action == SLICE ? doc_end(&kept) : BSON_NONE;
}

static struct bson project(struct doc_context *context, const struct projection *node, bool includes, struct bson value,
                           struct bson document)
{
    switch (node->action) {
    case INCLUDE: return value;
    case EXCLUDE: return BSON_NONE;
    case COMPUTE: return expression_run(context, node->operand, document, NULL);
    case SLICE:
    case FIRST_MATCH: return select_elements(context, node, value);
    case DESCEND: break;
    }
    if (!bson_is_container(value) && !node->computes) return includes ? BSON_NONE : value;
    struct doc_builder result = doc_begin(context, value.type == BSON_ARRAY ? BSON_ARRAY : BSON_DOCUMENT);
    bool few[32] = {}, *is_present = node->child_count <= sizeof few ? few : mem_zalloc(node->child_count);
    for (struct bson_field field = bson_fields(value); bson_next(&field) && doc_poll(context);) {
        const struct projection *child = value.type == BSON_ARRAY ? node : find_child(node, bytes_str(field.name));
        if (child != NULL && child != node) is_present[child->number] = true;
        if (child == NULL) doc_put(&result, field.name, includes ? BSON_NONE : field.value);
        else if (!includes || child->action != COMPUTE || strcmp(field.name, "_id") == 0)
            doc_put(&result, field.name, project(context, child, includes, field.value, document));
    }
    for (const struct projection *child = node->children; child != NULL && value.type != BSON_ARRAY;
         child = child->next) {
        bool postponed = includes && child->action == COMPUTE && strcmp(child->name, "_id") != 0;
        if (child->computes && (postponed || !is_present[child->number]) && doc_poll(context))
            doc_put(&result, child->name, project(context, child, includes, BSON_NONE, document));
    }
    if (is_present != few) mem_free(is_present);
    return doc_end(&result);
}

struct bson projection_apply(struct doc_context *context, const struct projection *projection, struct bson document)
{
    if (projection->children == NULL) return document;
    struct bson kept = projection->positional != NULL ? keep_matched_element(context, projection, document) : document;
    return project(context, projection, projection->includes, kept, document);
}

/* ---- sorting ---- */

bool sort_check(struct doc_context *context, struct bson order)
{
    if (!bson_is_nullish(order)) doc_expect(context, order, BSON_DOCUMENT, "a sort order");
    if (bson_count(order) > 32) return doc_fail(context, DOC_BAD_VALUE, "a sort order has at most 32 keys");
    for (struct bson_field field = bson_fields(order); bson_next(&field) && doc_check_path(context, field.name);)
        if (bson_get(field.value, "$meta").type != BSON_MISSING) expression_check(context, field.value);
        else if (bson_number(field.value) != 1 && bson_number(field.value) != -1)
            doc_fail(context, DOC_BAD_VALUE, "the sort order of '%s' must be 1 or -1", field.name);
    return doc_ok(context);
}

static void put_sorted(struct doc_context *context, struct bson value, bool descending, struct buf *key)
{
    size_t start = key->n;
    collation_put_key(context, &context->collation, value, key);
    for (size_t i = start; descending && i < key->n; i++) key->p[i] ^= 0xff;
}

/* An array sorts by its least element going up, and by its greatest going down. */
static void put_field(struct doc_context *context, struct bson value, const char *path, bool descending,
                      struct buf *key)
{
    struct doc_list values = doc_path_elements(context, value, path);
    struct bson best = values.entries[0].value;
    for (size_t i = 1; i < values.count && doc_poll_at(context, i); i++)
        if ((doc_compare(context, values.entries[i].value, best) > 0) == descending) best = values.entries[i].value;
    put_sorted(context, best, descending, key);
}

/* How far a field of the sort order has been followed. */
struct sort_place {
    struct bson value;
    const char *rest;
    bool descending, is_final;
};

/* Follows the path up to an array that it has to look into. */
static bool reaches_array(struct sort_place *place)
{
    while (!place->is_final && place->rest != NULL && bson_is_container(place->value)) {
        struct bson child = bson_get_bytes(place->value, doc_path_head(place->rest));
        if (place->value.type == BSON_ARRAY && child.type == BSON_MISSING) return true;
        place->rest = doc_path_tail(place->rest);
        place->is_final = place->value.type == BSON_ARRAY && place->rest == NULL;
        place->value = child;
    }
    return !place->is_final && place->value.type == BSON_ARRAY;
}

/* The array that several fields look into, if there is one. */
static struct bson shared_array(struct sort_place *places, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!reaches_array(&places[i]) || bson_first(places[i].value).value.type == BSON_MISSING) continue;
        for (size_t k = i + 1; k < count; k++)
            if (reaches_array(&places[k]) && places[k].value.data.p == places[i].value.data.p) return places[i].value;
    }
    return BSON_NONE;
}

/* Fields that pass through one array take their values from the same element: the one that gives the least key. */
static void put_fields(struct doc_context *context, struct sort_place *places, size_t count, struct buf *key)
{
    struct bson array = shared_array(places, count);
    for (size_t i = 0; array.type == BSON_MISSING && i < count; i++) {
        if (places[i].is_final) put_sorted(context, places[i].value, places[i].descending, key);
        else put_field(context, places[i].value, places[i].rest, places[i].descending, key);
    }
    struct buf least = {0}, tried = {0};
    for (struct bson_field element = bson_fields(array); bson_next(&element) && doc_poll(context);) {
        struct arena_mark mark = arena_mark(&context->arena);
        struct sort_place *inside = arena_copy(&context->arena, places, count * sizeof *places);
        for (struct sort_place *place = inside; place < inside + count; place++) {
            if (!reaches_array(place) || place->value.data.p != array.data.p) continue;
            place->is_final = place->rest == NULL || element.value.type != BSON_DOCUMENT;
            place->value = place->is_final && place->rest != NULL ? BSON_NULL_VALUE : element.value;
        }
        buf_clear(&tried);
        put_fields(context, inside, count, &tried);
        if (least.n == 0 || bytes_compare(buf_view(&tried), buf_view(&least)) < 0) {
            buf_clear(&least);
            buf_put_bytes(&least, buf_view(&tried));
        }
        arena_release(&context->arena, mark);
    }
    buf_put_bytes(key, buf_view(&least));
    buf_deinit(&least);
    buf_deinit(&tried);
}

struct bytes sort_key(struct doc_context *context, struct bson order, struct bson document)
{
    struct buf key = {0};
    struct arena_mark mark = arena_mark(&context->arena);
    struct sort_place *places = ARENA_ARRAY(&context->arena, struct sort_place, bson_count(order));
    size_t count = 0;
    for (struct bson_field field = bson_fields(order); bson_next(&field); count++) {
        if (bson_is_number(field.value))
            places[count] = (struct sort_place){document, field.name, bson_number(field.value) < 0};
        else
            places[count] = (struct sort_place){expression_run(context, field.value, document, NULL), NULL, true, true};
    }
    put_fields(context, places, count, &key);
    arena_release(&context->arena, mark);
    struct bytes kept = bytes_of(arena_copy(&context->arena, key.p, key.n), key.n);
    buf_deinit(&key);
    return kept;
}

void sort_add(struct doc_context *context, struct spool *spool, struct bson order, struct bson document)
{
    struct arena_mark mark = arena_mark(&context->arena);
    spool_add(context, spool, sort_key(context, order, document), document.data);
    arena_release(&context->arena, mark);
}
