/* terms.h - what an inverted index holds of a value, and what it must look for to answer a condition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each kind of key is two pure functions (src/scalar/search/README.md).
 * Ownership:  results lie in the context's arena, or point into the value.
 * Invariants: if a value satisfies a condition, its terms satisfy the condition's search. Terms are stored, and never change. */
#ifndef CAIRN_SCALAR_SEARCH_TERMS_H
#define CAIRN_SCALAR_SEARCH_TERMS_H

#include "scalar/func/func.h"

enum { TERM_BYTES_MAX = 128 }; /* a longer one is cut */

enum term_kind {
    TERMS_NONE,
    TERMS_SCALAR,
    TERMS_ARRAY,
    TERMS_JSONB,
    TERMS_JSONB_PATHS,
    TERMS_LEXEMES,
    TERMS_TRIGRAMS,
    TERMS_LTREE,
    TERMS_HSTORE,
    TERMS_DIRECTIONS /* of a vector; they are only written */
};
enum term_kind term_kind_of(uint32_t type, const char *operator_class); /* the class may be NULL */

struct term_list {
    struct bytes *items; /* one may be repeated */
    size_t count;
};
/* NULL has no terms, as it satisfies no condition. */
bool terms_of_value(struct sql_context *context, enum term_kind kind, uint32_t type, struct value value,
                    struct term_list *out);

/* Finds rows: those that have a term, or those that `needed` of its children find. NULL finds all rows. */
struct term_search {
    enum { SEARCH_TERM, SEARCH_PREFIX, SEARCH_SOME } kind;
    struct bytes term;
    uint32_t storage_id; /* of the term's index */
    uint8_t key;         /* its position in that index */
    struct term_search **children;
    size_t count, needed; /* needed is at least 1. If it is more than count, no row is found */
};

/* Collects the children of a search. Zero is empty. */
struct search_builder {
    struct term_search some;
    size_t unbounded; /* children that find all rows */
};
void search_add(struct arena *arena, struct search_builder *builder, struct term_search *child);
struct term_search *search_of_some(struct arena *arena, const struct search_builder *builder, size_t needed);
static inline struct term_search *search_of_all(struct arena *arena, const struct search_builder *builder)
{
    return search_of_some(arena, builder, builder->some.count + builder->unbounded);
}

/* `key operator value`, or with `commuted`, `value operator key`. */
struct term_test {
    enum term_kind kind;
    const struct function *function;
    bool commuted;
    uint32_t type;    /* of the value */
    double threshold; /* of an operator of pg_trgm */
    uint32_t storage_id;
    uint8_t key;
};
bool terms_serve(const struct term_test *test); /* by its first four fields */
bool terms_of_condition(struct sql_context *context, const struct term_test *test, struct value value,
                        struct term_search **out);

#endif
