/* rank.c - ts_rank and ts_rank_cd. They round where PostgreSQL does, so that ties fall alike.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>
#include <stdlib.h>

#include "scalar/search/words.h"

enum {
    BY_LOG_OF_LENGTH = 1,
    BY_LENGTH = 2,
    BY_DISTANCE_OF_COVERS = 4,
    BY_DISTINCT_WORDS = 8,
    BY_LOG_OF_DISTINCT_WORDS = 16,
    BY_ITSELF_PLUS_ONE = 32,
};

struct ranking {
    struct sql_context *context;
    float weights[4];
    struct value vector;
    const struct query *query;
    struct query_leaves leaves;
    int64_t normalization;
};

/* The arguments are [weights,] vector, query [, normalization]. */
static bool read_arguments(struct call *call, const struct value *args, struct ranking *out)
{
    struct sql_error *error = call->context->error;
    size_t first = call->argument_types[0] != TYPE_TSVECTOR;
    *out = (struct ranking){
        call->context, {0.1f, 0.2f, 0.4f, 1.0f}, args[first], tsquery_read(call->context->arena, args[first + 1])};
    out->normalization = call->argument_count > first + 2 ? args[first + 2].i : 0;
    query_list_leaves(call->context->arena, out->query, &out->leaves);
    if (first == 0) return true;
    if (array_shape(args[0]).dimensions != 1)
        return sql_fail(error, "2202E", "array of weight must be one-dimensional");
    if (array_count(args[0]) < 4) return sql_fail(error, "2202E", "array of weight is too short");
    for (size_t i = 0; i < 4; i++) {
        struct value weight = array_at(args[0], i);
        if (weight.null) return sql_fail(error, "22004", "array of weight must not contain nulls");
        if (weight.f > 1) return sql_fail(error, "22023", "weight out of range");
        if (weight.f >= 0) out->weights[i] = (float)weight.f;
    }
    return true;
}

static double document_length(struct value vector)
{
    size_t length = 0;
    for (size_t i = 0; i < tsvector_count(vector); i++) length += MAX(tsvector_at(vector, i).position_count, (size_t)1);
    return (double)length;
}

/* Gives the next lexeme of the vector that a leaf stands for. *at starts at SIZE_MAX. */
static bool next_wanted(struct value vector, const struct query *leaf, size_t *at, struct lexeme *out)
{
    *at = *at == SIZE_MAX ? tsvector_seek(vector, leaf->text) : *at + 1;
    if (*at >= tsvector_count(vector)) return false;
    *out = tsvector_at(vector, *at);
    return lexeme_is_wanted(leaf, out->text);
}

/* ---- ts_rank ---- */

static int by_text(const void *a, const void *b)
{
    return bytes_compare((*(const struct query *const *)a)->text, (*(const struct query *const *)b)->text);
}

static void keep_distinct(struct query_leaves *leaves)
{
    qsort((void *)leaves->items, leaves->count, sizeof(void *), by_text);
    size_t kept = 1;
    for (size_t i = 1; i < leaves->count; i++)
        if (!bytes_equal(leaves->items[i]->text, leaves->items[kept - 1]->text))
            leaves->items[kept++] = leaves->items[i];
    leaves->count = kept;
}

/* A lexeme without positions counts as one occurrence of weight D, at the last position. */
static size_t occurrence_count(struct lexeme lexeme) { return MAX(lexeme.position_count, (size_t)1); }
static unsigned occurrence(struct lexeme lexeme, size_t i)
{
    return lexeme.position_count != 0 ? lexeme_position(lexeme, i) : POSITION_MAX;
}

/* The n-th occurrence counts 1/n², and the heaviest counts in full. Their sum is at most pi²/6. */
static bool rank_words(const struct ranking *ranking, float *out)
{
    struct lexeme lexeme;
    *out = 0;
    for (size_t i = 0; i < ranking->leaves.count; i++) {
        for (size_t at = SIZE_MAX; next_wanted(ranking->vector, ranking->leaves.items[i], &at, &lexeme);) {
            float sum = 0, heaviest = -1, heaviest_square = 1;
            for (size_t k = 0; k < occurrence_count(lexeme); k++) {
                float weight = ranking->weights[occurrence(lexeme, k) >> WEIGHT_SHIFT],
                      square = (float)((k + 1) * (k + 1));
                sum += weight / square;
                if (weight > heaviest) heaviest_square = square;
                heaviest = fmaxf(heaviest, weight);
            }
            *out = (float)(*out + (heaviest + sum - heaviest / heaviest_square) / 1.64493406685);
            if (!sql_work(ranking->context, 8 * occurrence_count(lexeme))) return false;
        }
    }
    *out /= (float)ranking->leaves.count;
    return true;
}

static void rank_pair(const struct ranking *ranking, struct lexeme a, struct lexeme b, float *rank)
{
    for (size_t i = 0; i < occurrence_count(a); i++) {
        for (size_t k = 0; k < occurrence_count(b); k++) {
            unsigned first = occurrence(a, i), second = occurrence(b, k);
            int distance = abs((int)(first & POSITION_MAX) - (int)(second & POSITION_MAX));
            if (distance == 0 && a.position_count != 0 && b.position_count != 0) continue;
            float nearness = distance == 0 || distance > 100 ? 1e-30f
                                                             : (float)(1 / (1.005 + 0.05 * exp(distance / 1.5 - 2)));
            float score = (float)sqrt((double)(ranking->weights[first >> WEIGHT_SHIFT] *
                                               ranking->weights[second >> WEIGHT_SHIFT] * nearness));
            *rank = *rank < 0 ? score : (float)(1 - (1.0 - *rank) * (1.0 - score));
        }
    }
}

/* Each two occurrences of different words add to the rank, as independent probabilities do; the nearer, the more. */
static bool rank_pairs(const struct ranking *ranking, float *out)
{
    struct lexeme *found = ARENA_ARRAY(ranking->context->arena, struct lexeme, ranking->leaves.count), lexeme;
    size_t found_count = 0;
    *out = -1;
    for (size_t i = 0; i < ranking->leaves.count; i++) {
        size_t earlier = found_count;
        for (size_t at = SIZE_MAX; next_wanted(ranking->vector, ranking->leaves.items[i], &at, &lexeme);) {
            found[earlier] = lexeme;
            found_count = earlier + 1;
            for (size_t k = 0; k < earlier; k++) {
                rank_pair(ranking, lexeme, found[k], out);
                if (!sql_work(ranking->context, 40 * occurrence_count(lexeme) * occurrence_count(found[k])))
                    return false;
            }
        }
    }
    if (*out < 0) *out = 1e-20f;
    return true;
}

bool rank_by_frequency(struct call *call, const struct value *args, struct value *out)
{
    struct ranking ranking;
    float rank;
    if (!read_arguments(call, args, &ranking)) return false;
    double words = (double)tsvector_count(ranking.vector);
    if (ranking.query == NULL || words == 0) return give(out, value_float(0));
    keep_distinct(&ranking.leaves);
    bool pairs = (ranking.query->kind == QUERY_AND || ranking.query->kind == QUERY_PHRASE) && ranking.leaves.count > 1;
    if (!(pairs ? rank_pairs : rank_words)(&ranking, &rank)) return false;
    int64_t how = ranking.normalization;
    if ((how & BY_LOG_OF_LENGTH) != 0) rank = (float)(rank / (log(document_length(ranking.vector) + 1) / log(2)));
    if ((how & BY_LENGTH) != 0) rank /= (float)document_length(ranking.vector);
    if ((how & BY_DISTINCT_WORDS) != 0) rank /= (float)words;
    if ((how & BY_LOG_OF_DISTINCT_WORDS) != 0) rank = (float)(rank / (log(words + 1) / log(2)));
    if ((how & BY_ITSELF_PLUS_ONE) != 0) rank /= rank + 1;
    return give(out, value_float(rank));
}

/* ---- ts_rank_cd: a cover is a shortest stretch of the document that satisfies the query ---- */

struct stretch {
    struct matcher base;
    struct occurrences hits; /* of the query's lexemes, by position */
    size_t first, last;
};

static int by_place(const void *left, const void *right)
{
    const struct occurrence *a = left, *b = right;
    int order = (int)(a->position & POSITION_MAX) - (int)(b->position & POSITION_MAX);
    if (order == 0) order = (int)a->position - (int)b->position;
    return order != 0 ? order : bytes_compare(a->text, b->text);
}

static bool find_hits(const struct ranking *ranking, struct occurrences *out)
{
    struct lexeme lexeme;
    for (size_t i = 0; i < ranking->leaves.count; i++)
        for (size_t at = SIZE_MAX; next_wanted(ranking->vector, ranking->leaves.items[i], &at, &lexeme);)
            for (size_t k = 0; k < lexeme.position_count; k++)
                if (weight_is_wanted(ranking->leaves.items[i], lexeme_position(lexeme, k)) &&
                    !occurrences_add(ranking->context, out, lexeme.text, lexeme_position(lexeme, k)))
                    return false;
    if (out->count == 0) return true;
    qsort(out->items, out->count, sizeof *out->items, by_place);
    size_t kept = 1;
    for (size_t i = 1; i < out->count; i++)
        if (by_place(&out->items[kept - 1], &out->items[i]) != 0) out->items[kept++] = out->items[i];
    out->count = kept;
    return true;
}

static enum presence find_in_stretch(struct matcher *matcher, const struct query *wanted, struct positions *out)
{
    const struct stretch *stretch = CONTAINER_OF(matcher, struct stretch, base);
    matcher->context->work += 8 * (stretch->last - stretch->first);
    for (size_t i = stretch->first; i <= stretch->last; i++) {
        struct occurrence hit = stretch->hits.items[i];
        if (!lexeme_is_wanted(wanted, hit.text) || !weight_is_wanted(wanted, hit.position)) continue;
        if (out == NULL) return PRESENT;
        if (out->count != 0 && out->items[out->count - 1] == (hit.position & POSITION_MAX)) continue;
        out->items = arena_grow(matcher->context->arena, out->items, out->count, sizeof *out->items);
        out->items[out->count++] = hit.position & POSITION_MAX;
    }
    return out != NULL && out->count != 0 ? PRESENT : ABSENT;
}

/* Moves the end right until the query holds, and then the start as far right as it still does. */
static bool next_cover(struct stretch *stretch, const struct query *query, size_t from)
{
    stretch->first = stretch->last = from;
    for (; stretch->last < stretch->hits.count && !stretch->base.failed; stretch->last++) {
        if (!query_matches(&stretch->base, query)) continue;
        stretch->first = stretch->last;
        while (stretch->first > from && !query_matches(&stretch->base, query)) stretch->first--;
        return true;
    }
    return false;
}

bool rank_by_covers(struct call *call, const struct value *args, struct value *out)
{
    struct ranking ranking;
    struct stretch cover = {{call->context, find_in_stretch}};
    if (!read_arguments(call, args, &ranking) || !find_hits(&ranking, &cover.hits)) return false;
    if (cover.hits.count == 0) return give(out, value_float(0));
    double rank = 0, nearness = 0, last_middle = 0, covers = 0, words = (double)tsvector_count(ranking.vector);
    for (size_t from = 0; next_cover(&cover, ranking.query, from); from = cover.first + 1) {
        int start = (int)(cover.hits.items[cover.first].position & POSITION_MAX),
            end = (int)(cover.hits.items[cover.last].position & POSITION_MAX), steps = (int)(cover.last - cover.first);
        double inverse_sum = 0, middle = (start + end) / 2.0;
        for (size_t i = cover.first; i <= cover.last; i++)
            inverse_sum += 1.0 / ranking.weights[cover.hits.items[i].position >> WEIGHT_SHIFT];
        int others = end - start >= steps ? end - start - steps : steps / 2;
        rank += (steps + 1) / inverse_sum / (1 + others);
        if (covers++ > 0 && middle > last_middle) nearness += 1 / (middle - last_middle);
        last_middle = middle;
    }
    int64_t how = ranking.normalization;
    if ((how & BY_LOG_OF_LENGTH) != 0) rank /= log(document_length(ranking.vector) + 1);
    if ((how & BY_LENGTH) != 0) rank /= document_length(ranking.vector);
    if ((how & BY_DISTANCE_OF_COVERS) != 0 && nearness > 0) rank /= covers / nearness;
    if ((how & BY_DISTINCT_WORDS) != 0) rank /= words;
    if ((how & BY_LOG_OF_DISTINCT_WORDS) != 0) rank /= log(words + 1) / log(2);
    if ((how & BY_ITSELF_PLUS_ONE) != 0) rank /= rank + 1;
    return !cover.base.failed && give(out, value_float((float)rank));
}
