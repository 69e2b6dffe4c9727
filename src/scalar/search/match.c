/* match.c - whether a document satisfies a tsquery.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Outside a phrase a lexeme is there or not. Inside one, each part gives the positions at which a match of it ends. NOT
 * only flips a flag: the part then matches everywhere but at its positions. */
#include <stdlib.h>

#include "scalar/search/lexemes.h"

struct places {
    enum presence presence;
    struct positions ends;
    bool inverted;
    unsigned width; /* from the first word of a match to its last */
};

enum { KEEP_LEFT = 1, KEEP_RIGHT = 2, KEEP_BOTH = 4 };

/* Merges two lists, each moved by its shift, and keeps the positions that only the left has, or the right, or both. */
static struct positions merge(struct arena *arena, struct positions left, unsigned left_shift, struct positions right,
                              unsigned right_shift, unsigned keep)
{
    struct positions merged = {arena_alloc(arena, (left.count + right.count) * sizeof(uint16_t))};
    for (size_t l = 0, r = 0; l < left.count || r < right.count;) {
        unsigned a = l < left.count ? left.items[l] + left_shift : UINT32_MAX;
        unsigned b = r < right.count ? right.items[r] + right_shift : UINT32_MAX;
        if ((keep & (a < b ? KEEP_LEFT : a > b ? KEEP_RIGHT : KEEP_BOTH)) != 0 && MIN(a, b) <= UINT16_MAX)
            merged.items[merged.count++] = (uint16_t)MIN(a, b);
        l += a <= b;
        r += b <= a;
    }
    return merged;
}

static struct places combine(struct arena *arena, enum query_kind kind, unsigned distance, struct places left,
                             struct places right)
{
    bool either = kind == QUERY_OR;
    if (either ? left.presence == ABSENT && right.presence == ABSENT
               : left.presence == ABSENT || right.presence == ABSENT)
        return (struct places){ABSENT};
    if (left.presence == SOMEWHERE || right.presence == SOMEWHERE) return (struct places){SOMEWHERE};
    if (left.presence == ABSENT) left.width = 0;
    if (right.presence == ABSENT) right.width = 0;
    struct places result = {.width = kind == QUERY_PHRASE ? left.width + distance + right.width
                                                          : MAX(left.width, right.width)};
    /* A position is listed if the result differs there from what it is at the positions that neither operand lists. */
    result.inverted = either ? left.inverted || right.inverted : left.inverted && right.inverted;
    unsigned keep = 0;
    for (unsigned listed = 1; listed <= 3; listed++) {
        bool a = left.inverted != ((listed & 1) != 0), b = right.inverted != ((listed & 2) != 0);
        if ((either ? a || b : a && b) != result.inverted) keep |= listed == 3 ? KEEP_BOTH : listed;
    }
    result.ends = merge(arena, left.ends, result.width - left.width, right.ends,
                        kind == QUERY_PHRASE ? 0 : result.width - right.width, keep);
    result.presence = result.inverted || result.ends.count != 0 ? PRESENT : ABSENT;
    return result;
}

static struct places locate(struct matcher *matcher, const struct query *query)
{
    struct sql_context *context = matcher->context;
    struct places result = {ABSENT};
    if (query->kind == QUERY_LEXEME) result.presence = matcher->find(matcher, query, &result.ends);
    for (size_t i = 0; i < query->count && (i == 0 || query->kind == QUERY_OR || result.presence != ABSENT); i++) {
        struct places next = locate(matcher, query->operands[i].query);
        result = i == 0 ? next : combine(context->arena, query->kind, query->operands[i].distance, result, next);
        matcher->failed = matcher->failed || !sql_work(context, 50 + 8 * result.ends.count) ||
                          !arena_check(context->arena, 0, context->error);
        if (matcher->failed) return (struct places){ABSENT};
    }
    if (query->kind != QUERY_NOT || result.presence == SOMEWHERE) return result;
    result.inverted = !result.inverted;
    result.presence = result.inverted || result.ends.count != 0 ? PRESENT : ABSENT;
    return result;
}

static bool holds(struct matcher *matcher, const struct query *query)
{
    matcher->failed = matcher->failed || !sql_work(matcher->context, 100);
    if (matcher->failed) return false;
    if (query->kind == QUERY_LEXEME) return matcher->find(matcher, query, NULL) != ABSENT;
    if (query->kind == QUERY_NOT) return !holds(matcher, query->operands[0].query);
    if (query->kind == QUERY_PHRASE) {
        struct arena_mark mark = arena_mark(matcher->context->arena);
        bool found = locate(matcher, query).presence == PRESENT;
        arena_release(matcher->context->arena, mark);
        return found;
    }
    for (size_t i = 0; i < query->count; i++)
        if (holds(matcher, query->operands[i].query) == (query->kind == QUERY_OR)) return query->kind == QUERY_OR;
    return query->kind == QUERY_AND;
}

bool query_matches(struct matcher *matcher, const struct query *query)
{
    return query != NULL && holds(matcher, query) && !matcher->failed;
}

struct vector_matcher {
    struct matcher base;
    struct value vector;
};

static int by_position(const void *a, const void *b) { return *(const uint16_t *)a - *(const uint16_t *)b; }

static enum presence find_in_vector(struct matcher *matcher, const struct query *wanted, struct positions *out)
{
    struct value vector = CONTAINER_OF(matcher, struct vector_matcher, base)->vector;
    struct positions found = {0};
    size_t first = tsvector_seek(vector, wanted->text), at = first;
    for (; at < tsvector_count(vector) && lexeme_is_wanted(wanted, tsvector_at(vector, at).text); at++) {
        struct lexeme lexeme = tsvector_at(vector, at);
        matcher->context->work += 20 * lexeme.position_count;
        if (lexeme.position_count == 0) return SOMEWHERE;
        for (size_t i = 0; i < lexeme.position_count; i++) {
            if (!weight_is_wanted(wanted, lexeme_position(lexeme, i))) continue;
            if (out == NULL) return PRESENT;
            found.items = arena_grow(matcher->context->arena, found.items, found.count, sizeof *found.items);
            found.items[found.count++] = lexeme_position(lexeme, i) & POSITION_MAX;
        }
    }
    if (found.count == 0) return ABSENT;
    if (at > first + 1) qsort(found.items, found.count, sizeof *found.items, by_position);
    *out = (struct positions){found.items, 1};
    for (size_t i = 1; i < found.count; i++)
        if (found.items[i] != out->items[out->count - 1]) out->items[out->count++] = found.items[i];
    return PRESENT;
}

bool tsvector_matches(struct sql_context *context, struct value vector, const struct query *query, bool *out)
{
    struct vector_matcher matcher = {{context, find_in_vector}, vector};
    *out = query_matches(&matcher.base, query);
    return !matcher.base.failed;
}

void query_list_leaves(struct arena *arena, const struct query *query, struct query_leaves *out)
{
    for (size_t i = 0; query != NULL && i < query->count; i++) query_list_leaves(arena, query->operands[i].query, out);
    if (query == NULL || query->kind != QUERY_LEXEME) return;
    out->items = (const struct query **)arena_grow(arena, (void *)out->items, out->count, sizeof(void *));
    out->items[out->count++] = query;
}
