/* rewrite.c - see rewrite.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/rewrite.h"

#include <stdlib.h>

#include "scalar/search/lexemes.h"

enum { WORK_PER_NODE = 200 };

/* A node of a query, with the operands of AND and OR in order. */
struct term {
    const struct query *query;
    int32_t checksum;   /* of a lexeme */
    size_t position;    /* among the operands of its parent, as they were written */
    bool is_substitute; /* so its lexemes stay */
    struct term *operands;
    size_t count;
};

struct rewriting {
    struct sql_context *context;
    struct term target, substitute; /* the query of either may be NULL */
    struct value written_substitute;
    size_t added_bytes;
    bool failed;
};

/* ---- order ---- */

static int order_of(int64_t a, int64_t b) { return (a > b) - (a < b); }
static unsigned distance_at(const struct term *phrase, size_t i) { return phrase->query->operands[i].distance; }
static int compare_terms(const struct term *a, const struct term *b);

/* Each is taken as its last operand, and the phrase of those before. */
static int compare_phrases(const struct term *a, const struct term *b)
{
    int order = 0;
    size_t i = a->count - 1, k = b->count - 1;
    for (; order == 0 && i > 0 && k > 0; i--, k--) order = compare_terms(&a->operands[i], &b->operands[k]);
    if (order == 0) order = order_of((int64_t)b->count, (int64_t)a->count);
    if (order == 0) order = compare_terms(a->operands, b->operands);
    for (i = 1; order == 0 && i < a->count; i++) order = order_of(distance_at(b, i), distance_at(a, i));
    return order;
}

static int compare_terms(const struct term *a, const struct term *b)
{
    enum query_kind kind = a->query->kind;
    if (kind != b->query->kind) return order_of(query_kind_rank(kind), query_kind_rank(b->query->kind));
    if (kind == QUERY_PHRASE) return compare_phrases(a, b);
    if (kind == QUERY_LEXEME)
        return a->checksum != b->checksum ? order_of(b->checksum, a->checksum)
                                          : bytes_compare(a->query->text, b->query->text);
    int order = order_of((int64_t)b->count, (int64_t)a->count);
    for (size_t i = 0; order == 0 && i < a->count; i++) order = compare_terms(&a->operands[i], &b->operands[i]);
    return order;
}

/* Ties are broken, so that the result does not depend on the C library. */
static int compare_operands(const void *left, const void *right)
{
    const struct term *a = left, *b = right;
    int order = compare_terms(a, b);
    return order != 0 ? order : order_of((int64_t)b->position, (int64_t)a->position);
}

static struct term term_of(struct arena *arena, const struct query *query, size_t position)
{
    if (query == NULL) return (struct term){0};
    if (query->kind == QUERY_LEXEME) return (struct term){query, (int32_t)lexeme_checksum(query->text), position};
    struct term term = {query, .position = position, .operands = ARENA_ARRAY(arena, struct term, query->count),
                        .count = query->count};
    for (size_t i = 0; i < term.count; i++) term.operands[i] = term_of(arena, query->operands[i].query, i);
    if (query->kind != QUERY_PHRASE) qsort(term.operands, term.count, sizeof term, compare_operands);
    return term;
}

/* ---- replacing ---- */

static bool count_substitute(struct rewriting *rewriting)
{
    rewriting->added_bytes += rewriting->written_substitute.n;
    if (!rewriting->failed && rewriting->added_bytes > (size_t)2 * TEXT_BYTES_MAX)
        rewriting->failed = !sql_fail(rewriting->context->error, "54000", "tsquery is too large");
    return !rewriting->failed;
}

/* Each use needs its own copy, as query_join changes its left operand. */
static struct query *new_substitute(struct rewriting *rewriting)
{
    return count_substitute(rewriting) ? tsquery_read(rewriting->context->arena, rewriting->written_substitute) : NULL;
}

/* If an AND or OR has all of the target's operands, the substitute takes their place. Else the term is returned as it is. */
static struct term with_operands_replaced(struct rewriting *rewriting, const struct term *term)
{
    const struct term *target = &rewriting->target;
    struct term rest = {term->query, .operands = ARENA_ARRAY(rewriting->context->arena, struct term, term->count)};
    size_t found = 0;
    for (size_t i = 0; i < term->count; i++) {
        if (found < target->count && compare_terms(&term->operands[i], &target->operands[found]) == 0) found++;
        else rest.operands[rest.count++] = term->operands[i];
    }
    if (found < target->count || !count_substitute(rewriting)) return *term;
    if (rewriting->substitute.query != NULL) rest.operands[rest.count++] = rewriting->substitute;
    qsort(rest.operands, rest.count, sizeof rest, compare_operands);
    return rest;
}

static struct query *rewritten(struct rewriting *rewriting, const struct term *term, bool searches);

static struct query *rewritten_phrase(struct rewriting *rewriting, const struct term *phrase,
                                      bool may_begin_with_target, bool searches)
{
    struct term beginning = *phrase;
    beginning.count = rewriting->target.count;
    bool begins_with_target = may_begin_with_target && compare_terms(&beginning, &rewriting->target) == 0;
    struct query *result = begins_with_target ? new_substitute(rewriting) : NULL;
    for (size_t i = begins_with_target ? beginning.count : 0; i < phrase->count; i++)
        result = query_join(rewriting->context->arena, QUERY_PHRASE, distance_at(phrase, i), result,
                            rewritten(rewriting, &phrase->operands[i], searches));
    return result;
}

/* The first two operands come last, in reverse, as they do in PostgreSQL's results. */
static struct query *rewritten_list(struct rewriting *rewriting, struct term list, bool searches)
{
    struct arena *arena = rewriting->context->arena;
    struct query *result = NULL, *first[2] = {0};
    size_t count = 0;
    for (size_t i = 0; i < list.count; i++) {
        struct query *operand = rewritten(rewriting, &list.operands[i], searches);
        if (operand != NULL && count < 2) first[count++] = operand;
        else result = query_join(arena, list.query->kind, 0, result, operand);
    }
    while (count > 0) result = query_join(arena, list.query->kind, 0, result, first[--count]);
    return result;
}

/* NULL if nothing is left of the term. */
static struct query *rewritten(struct rewriting *rewriting, const struct term *term, bool searches)
{
    struct sql_context *context = rewriting->context;
    const struct term *target = &rewriting->target;
    enum query_kind kind = term->query->kind;
    rewriting->failed = rewriting->failed || !sql_work(context, WORK_PER_NODE) || !value_check_size(context, 0);
    if (rewriting->failed) return NULL;
    searches = searches && !term->is_substitute;
    if (searches && compare_terms(term, target) == 0) return new_substitute(rewriting);
    if (kind == QUERY_LEXEME) return arena_copy(context->arena, term->query, sizeof *term->query);
    if (kind == QUERY_NOT) return query_not(context->arena, rewritten(rewriting, term->operands, searches));
    bool may_hold_target = searches && kind == target->query->kind && term->count > target->count;
    if (kind == QUERY_PHRASE) return rewritten_phrase(rewriting, term, may_hold_target, searches);
    return rewritten_list(rewriting, may_hold_target ? with_operands_replaced(rewriting, term) : *term, searches);
}

bool tsquery_rewrite(struct sql_context *context, struct value query, struct value target, struct value substitute,
                     struct value *out)
{
    struct arena *arena = context->arena;
    struct term whole = term_of(arena, tsquery_read(arena, query), 0);
    if (whole.query == NULL) return give(out, query);
    struct rewriting rewriting = {context, term_of(arena, tsquery_read(arena, target), 0),
                                  term_of(arena, tsquery_read(arena, substitute), 0), substitute};
    rewriting.substitute.is_substitute = true;
    struct query *result = rewritten(&rewriting, &whole, rewriting.target.query != NULL);
    return !rewriting.failed && tsquery_make(context, result, out);
}

static bool rewrite(struct call *call, const struct value *args, struct value *out)
{
    return args[1].n == 0 ? give(out, args[0]) : tsquery_rewrite(call->context, args[0], args[1], args[2], out);
}

const struct function tsquery_rewrite_functions[] = {
    SQL_FUNCTION("ts_rewrite", rewrite, TYPE_TSQUERY, (TYPE_TSQUERY, TYPE_TSQUERY, TYPE_TSQUERY)),
    {0},
};
