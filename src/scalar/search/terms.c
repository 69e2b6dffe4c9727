/* terms.c - the terms of each kind of key.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   a scalar    its key encoding
 *   an array    the key encoding of each element that is not NULL; the empty term if it has no elements
 *   jsonb       for each scalar, 8 bytes of a hash of it and the keys above it. Arrays on the way do not count. With jsonb_ops
 *               also `k` and each key or string at the top, for the operator ?
 *   hstore      each key, and a hash of each pair
 *   tsvector    each lexeme
 *   ltree       the path, with a dot after each label
 *   trigrams    each trigram */
#include "scalar/search/terms.h"

#include <math.h>

#include "scalar/search/directions.h"
#include "scalar/search/json_path.h"
#include "scalar/search/lexemes.h"
#include "scalar/search/trigrams.h"
#include "scalar/value/hstore.h"

enum { ALL_OF_MAX = 48 }; /* the children that a search needs all of; it leaves further ones to the recheck */

enum term_kind term_kind_of(uint32_t type, const char *operator_class)
{
    if (operator_class != NULL && strstr(operator_class, "_trgm_ops") != NULL) return TERMS_TRIGRAMS;
    if (operator_class != NULL && strcmp(operator_class, "jsonb_path_ops") == 0) return TERMS_JSONB_PATHS;
    if (type == TYPE_LTREE) return TERMS_LTREE;
    if (type == TYPE_JSONB) return TERMS_JSONB;
    if (type == TYPE_TSVECTOR) return TERMS_LEXEMES;
    if (type == TYPE_HSTORE) return TERMS_HSTORE;
    if (type == TYPE_VECTOR) return TERMS_DIRECTIONS;
    return !type_is_ordered(type) ? TERMS_NONE : type_is_array(type) ? TERMS_ARRAY : TERMS_SCALAR;
}

/* ---- of a value ---- */

static struct bytes cut(struct arena *arena, struct bytes term)
{
    size_t size = MIN(term.n, (size_t)TERM_BYTES_MAX);
    return size != 0 ? bytes_of(arena_copy(arena, term.p, size), size) : BYTES_LIT("");
}

static bool add_term(struct sql_context *context, struct term_list *list, struct bytes term)
{
    list->items = arena_grow(context->arena, list->items, list->count, sizeof term);
    list->items[list->count++] = cut(context->arena, term);
    return list->count % 256 != 0 || (arena_check(context->arena, 0, context->error) && sql_work(context, 16384));
}

static bool add_encoded(struct sql_context *context, struct term_list *list, uint32_t type, struct value value)
{
    struct buf key = {0};
    if (value.null) return true;
    value_encode_key(type, value, 0, &key);
    bool ok = add_term(context, list, buf_view(&key));
    buf_deinit(&key);
    return ok;
}

static bool add_json_key(struct sql_context *context, struct term_list *list, struct bytes key)
{
    uint8_t term[TERM_BYTES_MAX] = {'k'};
    size_t size = MIN(key.n, sizeof term - 1);
    if (size != 0) memcpy(term + 1, key.p, size);
    return add_term(context, list, bytes_of(term, size + 1));
}

static uint64_t hash_below(uint64_t path, struct bytes key)
{
    return value_hash(TYPE_TEXT, value_bytes(key), path + 1);
}

static struct bytes scalar_term(struct arena *arena, uint64_t path, struct bytes scalar)
{
    uint64_t hash = jsonb_kind(scalar) == JSON_KIND_NUMBER ? value_hash(TYPE_NUMERIC, jsonb_number(scalar), path)
                                                           : value_hash(TYPE_BYTEA, value_bytes(scalar), path);
    return bytes_of(arena_copy(arena, &hash, sizeof hash), sizeof hash);
}

static bool add_json_paths(struct sql_context *context, struct term_list *list, uint64_t path, struct bytes node)
{
    if (!jsonb_is_container(node)) return add_term(context, list, scalar_term(context->arena, path, node));
    for (size_t i = 0; i < jsonb_count(node); i++)
        if (!add_json_paths(context, list,
                            jsonb_kind(node) == JSON_KIND_OBJECT ? hash_below(path, jsonb_key_at(node, i)) : path,
                            jsonb_at(node, i)))
            return false;
    return true;
}

static bool add_json_keys(struct sql_context *context, struct term_list *list, struct bytes node)
{
    for (size_t i = 0; i < (jsonb_is_container(node) ? jsonb_count(node) : 1); i++) {
        struct bytes member = jsonb_is_container(node) ? jsonb_at(node, i) : node;
        if (jsonb_kind(node) == JSON_KIND_OBJECT
                ? !add_json_key(context, list, jsonb_key_at(node, i))
                : jsonb_kind(member) == JSON_KIND_STRING && !add_json_key(context, list, jsonb_string(member)))
            return false;
    }
    return true;
}

static bool add_directions(struct sql_context *context, struct term_list *list, struct value vector, size_t count)
{
    uint16_t directions[DIRECTIONS_MAX];
    vector_directions(context->arena, vector, count, directions);
    for (size_t i = 0; i < count; i++) {
        uint8_t term[] = {(uint8_t)(directions[i] >> 8), (uint8_t)directions[i]};
        if (!add_term(context, list, bytes_of(term, sizeof term))) return false;
    }
    return sql_work(context, 100000);
}

static bool add_pairs(struct sql_context *context, struct term_list *list, struct value store)
{
    struct reader in = reader_of(value_view(store));
    for (struct hstore_pair pair; hstore_next(&in, &pair);) {
        uint64_t hash = value_hash(TYPE_TEXT, pair.value, hash_below(0, value_view(pair.key)));
        if (!add_term(context, list, bytes_of(&hash, sizeof hash)) ||
            !add_json_key(context, list, value_view(pair.key)))
            return false;
    }
    return true;
}

static bool add_trigrams(struct sql_context *context, struct term_list *list, struct bytes text, bool is_pattern)
{
    struct trigrams set;
    bool ok = trigram_set(context, text, is_pattern, &set);
    for (size_t i = 0; ok && i < set.count; i++) ok = add_term(context, list, bytes_of(&set.items[i], 3));
    return ok;
}

static struct bytes path_term(struct arena *arena, struct value path)
{
    if (path.n == 0) return BYTES_LIT("");
    return bytes_str(
        arena_printf(arena, "%.*s.", (int)MIN((size_t)path.n, (size_t)TERM_BYTES_MAX), value_view(path).p));
}

bool terms_of_value(struct sql_context *context, enum term_kind kind, uint32_t type, struct value value,
                    struct term_list *out)
{
    bool ok = true;
    *out = (struct term_list){0};
    switch (value.null ? TERMS_NONE : kind) {
    case TERMS_NONE: return true;
    case TERMS_SCALAR: return add_encoded(context, out, type, value);
    case TERMS_LTREE: return add_term(context, out, path_term(context->arena, value));
    case TERMS_ARRAY:
        for (size_t i = 0; ok && i < array_count(value); i++)
            ok = add_encoded(context, out, type_element(type), array_at(value, i));
        return array_count(value) != 0 ? ok : add_term(context, out, BYTES_LIT(""));
    case TERMS_JSONB:
        return add_json_keys(context, out, value_view(value)) && add_json_paths(context, out, 0, value_view(value));
    case TERMS_JSONB_PATHS: return add_json_paths(context, out, 0, value_view(value));
    case TERMS_LEXEMES:
        for (size_t i = 0; ok && i < tsvector_count(value); i++)
            ok = add_term(context, out, tsvector_at(value, i).text);
        return ok;
    case TERMS_DIRECTIONS: return add_directions(context, out, value, DIRECTIONS_STORED);
    case TERMS_HSTORE: return add_pairs(context, out, value);
    case TERMS_TRIGRAMS: return add_trigrams(context, out, value_view(value), false);
    }
    return false;
}

/* ---- of a condition ---- */

void search_add(struct arena *arena, struct search_builder *builder, struct term_search *child)
{
    struct term_search *some = &builder->some;
    builder->unbounded += child == NULL;
    if (child == NULL) return;
    some->children = (struct term_search **)arena_grow(arena, (void *)some->children, some->count, sizeof(void *));
    some->children[some->count++] = child;
}

struct term_search *search_of_some(struct arena *arena, const struct search_builder *builder, size_t needed)
{
    struct term_search some = builder->some;
    if (needed <= builder->unbounded) return NULL;
    some.kind = SEARCH_SOME;
    some.needed = needed - builder->unbounded;
    if (some.needed == 1 && some.count == 1) return some.children[0];
    if (some.needed == some.count && some.count > ALL_OF_MAX) some.needed = some.count = ALL_OF_MAX;
    return arena_copy(arena, &some, sizeof some);
}

static struct term_search *search_of_term(struct arena *arena, const struct term_test *test, struct bytes term,
                                          bool prefix)
{
    struct term_search search = {prefix ? SEARCH_PREFIX : SEARCH_TERM, cut(arena, term), test->storage_id, test->key};
    return arena_copy(arena, &search, sizeof search);
}

static struct term_search *search_of_query(struct arena *arena, const struct term_test *test, const struct query *query)
{
    struct search_builder builder = {0};
    if (query == NULL) return search_of_some(arena, &builder, 1);
    if (query->kind == QUERY_LEXEME) return search_of_term(arena, test, query->text, query->prefix);
    if (query->kind == QUERY_NOT) return NULL;
    for (size_t i = 0; i < query->count; i++)
        search_add(arena, &builder, search_of_query(arena, test, query->operands[i].query));
    return query->kind == QUERY_OR ? search_of_some(arena, &builder, 1) : search_of_all(arena, &builder);
}

/* Where a path leads: the hash of the keys on the way, unless a step is more than a key, a subscript or a filter. */
struct place {
    bool known;
    uint64_t hash;
};

static struct term_search *search_of_predicate(struct arena *arena, const struct term_test *test,
                                               const struct path_node *node, struct place current);

/* Adds what the filters on the way need if the path is to have a result. */
static struct place follow_path(struct arena *arena, const struct term_test *test, const struct path_node *node,
                                struct place current, struct search_builder *needs)
{
    struct place place = node->kind == PATH_CURRENT ? current : (struct place){node->kind == PATH_ROOT};
    while (place.known && (node = node->next) != NULL) {
        if (node->kind == PATH_KEY) place.hash = hash_below(place.hash, node->text);
        else if (node->kind == PATH_FILTER)
            search_add(arena, needs, search_of_predicate(arena, test, node->left, place));
        else place.known = node->kind == PATH_ANY_ELEMENT || node->kind == PATH_ELEMENTS;
    }
    return place;
}

static struct term_search *search_of_predicate(struct arena *arena, const struct term_test *test,
                                               const struct path_node *node, struct place current)
{
    struct search_builder needs = {0};
    if (node->next != NULL) return NULL;
    if (node->kind == PATH_OR || node->kind == PATH_AND) {
        search_add(arena, &needs, search_of_predicate(arena, test, node->left, current));
        search_add(arena, &needs, search_of_predicate(arena, test, node->right, current));
        return search_of_some(arena, &needs, node->kind == PATH_OR ? 1 : 2);
    }
    if (node->kind == PATH_EXISTS) follow_path(arena, test, node->left, current, &needs);
    for (int side = 0; node->kind == PATH_EQUAL && side < 2; side++) {
        const struct path_node *other = side == 0 ? node->right : node->left;
        struct place place = follow_path(arena, test, side == 0 ? node->left : node->right, current, &needs);
        if (place.known && other->kind == PATH_LITERAL && other->next == NULL)
            search_add(arena, &needs, search_of_term(arena, test, scalar_term(arena, place.hash, other->text), false));
    }
    return search_of_all(arena, &needs);
}

static bool search_of_path(struct sql_context *context, const struct term_test *test, struct value text,
                           struct term_search **out)
{
    struct json_path path;
    if (!json_path_parse(context, value_view(text), &path)) return false;
    struct path_node exists = {PATH_EXISTS, path.root};
    *out = search_of_predicate(context->arena, test, strcmp(test->function->name, "@?") == 0 ? &exists : path.root,
                               (struct place){0});
    return true;
}

/* A LIKE pattern that matches at least what the regular expression does. It keeps the plain characters of a simple one. */
static struct bytes like_of_regex(struct arena *arena, struct bytes regex)
{
    char *text = arena_string(arena, regex);
    if (strpbrk(text, "|()[{\\") != NULL || *text == '*') return BYTES_LIT("%");
    for (size_t i = 0; i < regex.n; i++) {
        size_t start = i != 0 ? utf8_clip(regex, i - 1).n : 0;
        if (text[i] == '*' || text[i] == '?') memset(text + start, '%', i - start);
        if (strchr("*?+.$^", text[i]) != NULL) text[i] = '%';
    }
    return bytes_str(arena_printf(arena, "%%%s%%", text));
}

static bool is_among(const char *name, const char *list)
{
    size_t length = strlen(name);
    for (const char *at = list; (at = strstr(at, name)) != NULL; at++)
        if (at[-1] == ' ' && at[length] == ' ') return true;
    return false;
}

/* Whether the key is the one that contains the other, if the operator is @> or <@. */
static bool key_contains(const struct term_test *test)
{
    return strcmp(test->function->name, test->commuted ? "<@" : "@>") == 0;
}

bool terms_serve(const struct term_test *test)
{
    const struct function *function = test->function;
    if (function->kind != FUNCTION_OPERATOR || function->result != TYPE_BOOL) return false;
    switch (test->kind) {
    case TERMS_NONE: return false;
    case TERMS_SCALAR: return function->comparison == COMPARE_EQ;
    case TERMS_DIRECTIONS: return false; /* searches of vectors use no entries */
    case TERMS_LTREE: return is_among(function->name, " @> <@ = ") && test->type == TYPE_LTREE;
    case TERMS_ARRAY: return is_among(function->name, " @> <@ && = ") && type_is_array(test->type);
    case TERMS_LEXEMES: return is_among(function->name, " @@ @@@ ") && test->type == TYPE_TSQUERY;
    case TERMS_TRIGRAMS: return is_among(function->name, test->commuted ? " = % <% <<% " : " = % %> %>> ~~ ~~* ~ ~* ");
    default:
        return key_contains(test) || function->comparison == COMPARE_EQ ||
               (!test->commuted &&
                is_among(function->name, test->kind != TERMS_JSONB_PATHS ? " ? ?| ?& @? @@ " : " @? @@ "));
    }
}

/* The terms of a condition that is no tree, and how many of them a row needs; SIZE_MAX for all. */
static bool list_terms(struct sql_context *context, const struct term_test *test, struct value value,
                       struct term_list *out, size_t *out_needed)
{
    const char *name = test->function->name;
    *out = (struct term_list){0};
    *out_needed = strcmp(name, "&&") == 0 || strcmp(name, "?|") == 0 ? 1 : SIZE_MAX;
    if (name[0] == '?') {
        bool ok = true;
        for (size_t i = 0; ok && i < (name[1] != '\0' ? array_count(value) : 1); i++) {
            struct value key = name[1] != '\0' ? array_at(value, i) : value;
            ok = key.null || add_json_key(context, out, value_view(key));
        }
        return ok;
    }
    if (name[0] == '~')
        return add_trigrams(
            context, out, name[1] == '~' ? value_view(value) : like_of_regex(context->arena, value_view(value)), true);
    if (test->kind == TERMS_ARRAY && key_contains(test) && array_count(value) == 0) return true;
    /* An array contains a scalar, whose key term it has too. But it need not have the keys of an array that it contains. */
    bool by_paths = test->kind == TERMS_JSONB && jsonb_kind(value_view(value)) != JSON_KIND_OBJECT;
    if (!terms_of_value(context, by_paths ? TERMS_JSONB_PATHS : test->kind, test->type, value, out)) return false;
    if (test->kind == TERMS_JSONB && !by_paths && out->count > jsonb_count(value_view(value))) {
        out->items += jsonb_count(value_view(value)); /* the paths say more than the keys before them */
        out->count -= jsonb_count(value_view(value));
    }
    /* The similarity is at most the share of the value's trigrams that the key has. */
    if (strchr(name, '%') != NULL)
        *out_needed = test->threshold <= 0 ? 0 : (size_t)fmax(1, ceil(test->threshold * (double)out->count * 0.99999));
    if (test->kind != TERMS_ARRAY || key_contains(test) || !is_among(name, " @> <@ ")) return true;
    *out_needed = 1;
    return add_term(context, out, BYTES_LIT(""));
}

/* The terms of a path's descendants begin with its own, and those of its ancestors are the beginnings of its own. */
static struct term_search *search_of_relatives(struct arena *arena, const struct term_test *test, struct value path)
{
    struct bytes term = path_term(arena, path);
    struct search_builder ancestors = {0};
    if (!key_contains(test)) return search_of_term(arena, test, term, test->function->comparison != COMPARE_EQ);
    for (size_t length = 0; length <= term.n; length++)
        if (length == 0 || term.p[length - 1] == '.')
            search_add(arena, &ancestors, search_of_term(arena, test, bytes_of(term.p, length), false));
    return search_of_some(arena, &ancestors, 1);
}

bool terms_of_condition(struct sql_context *context, const struct term_test *test, struct value value,
                        struct term_search **out)
{
    struct arena *arena = context->arena;
    struct search_builder builder = {0};
    struct term_list terms = {0};
    size_t needed = 1;
    if (!value.null && test->type == TYPE_JSONPATH && test->kind != TERMS_SCALAR)
        return search_of_path(context, test, value, out);
    if (!value.null && test->kind == TERMS_LTREE) {
        *out = search_of_relatives(arena, test, value);
        return true;
    }
    if (!value.null && test->kind == TERMS_LEXEMES) {
        *out = search_of_query(arena, test, tsquery_read(arena, value));
        return true;
    }
    if (!value.null && !list_terms(context, test, value, &terms, &needed)) return false;
    for (size_t i = 0; i < terms.count; i++)
        search_add(arena, &builder, search_of_term(arena, test, terms.items[i], false));
    *out = search_of_some(arena, &builder, needed == SIZE_MAX ? terms.count : needed);
    return true;
}
