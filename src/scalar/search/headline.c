/* headline.c - ts_headline: chooses the part of a document that shows a query best, as PostgreSQL 15 chooses it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A hit is a word of the query. A cover is a stretch from hit to hit that satisfies the query. */
#include <strings.h>

#include "scalar/search/words.h"

struct piece {
    struct token token;
    struct bytes lexeme; /* of a hit; else empty */
    uint16_t position;
    bool shown;
};

struct stretch {
    long first, last;
    long words, hits;
};

struct headline {
    struct matcher base;
    const struct query *query;
    struct piece *pieces;
    long count;
    struct stretch tried; /* what the query is being matched with */
    int64_t words_max, words_min, short_word, fragments_max;
    bool whole;
    struct bytes start_mark, stop_mark, delimiter;
};

/* ---- options ---- */

static bool set_option(struct headline *h, const char *name, struct bytes text)
{
    static const char *const numbers[] = {"MaxWords", "MinWords", "ShortWord", "MaxFragments"};
    static const char *const texts[] = {"StartSel", "StopSel", "FragmentDelimiter"};
    int64_t *const number_fields[] = {&h->words_max, &h->words_min, &h->short_word, &h->fragments_max};
    struct bytes *const text_fields[] = {&h->start_mark, &h->stop_mark, &h->delimiter};
    struct value value;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        if (strcasecmp(name, numbers[i]) != 0) continue;
        if (!integer_parse(h->base.context, TYPE_INT4, text, &value)) return false;
        *number_fields[i] = value.i;
        return true;
    }
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        if (strcasecmp(name, texts[i]) != 0) continue;
        *text_fields[i] = text;
        return true;
    }
    if (strcasecmp(name, "HighlightAll") != 0)
        return sql_fail(h->base.context->error, "22023", "unrecognized headline parameter: \"%s\"", name);
    h->whole = bool_parse(h->base.context, text, &value) && value.i != 0;
    return true;
}

/* Takes a word, which may be in either kind of quotes, off the text. NULL if the quotes are not closed. */
static char *take_word(char **text, const char *stops)
{
    char *word = *text += strspn(*text, " \t\r\n"), *to = word;
    *text += (*text)[0] == 'E' && (*text)[1] == '\'';
    char quote = **text;
    if (quote != '"' && quote != '\'') {
        *text += strcspn(*text, stops);
        return *text != word ? word : NULL;
    }
    for (++*text; **text != quote || (*text)[1] == quote; ++*text) {
        if (**text == '\0') return NULL;
        *text += **text == quote || (quote == '\'' && **text == '\\' && (*text)[1] == '\\');
        *to++ = **text;
    }
    *to = '\0';
    ++*text;
    return word;
}

static bool read_options(struct headline *h, struct bytes options)
{
    struct sql_context *context = h->base.context;
    for (char *at = arena_string(context->arena, options); *(at += strspn(at, ", \t\r\n")) != '\0';) {
        char *name = take_word(&at, "= \t\r\n"), *name_end = at, *value = NULL;
        at += strspn(at, " \t\r\n");
        if (name != NULL && *at++ == '=') value = take_word(&at, ", \t\r\n");
        if (value == NULL)
            return sql_fail(context->error, "42601", "invalid parameter list format: \"%.*s\"", SHOWN(options));
        *name_end = '\0';
        if (!set_option(h, name, bytes_of(value, strnlen(value, (size_t)(at - value))))) return false;
    }
    const char *wrong = h->words_min >= h->words_max ? "MinWords should be less than MaxWords"
                        : h->words_min <= 0          ? "MinWords should be positive"
                        : h->short_word < 0          ? "ShortWord should be >= 0"
                        : h->fragments_max < 0       ? "MaxFragments should be >= 0"
                                                     : NULL;
    return h->whole || wrong == NULL || sql_fail(context->error, "22023", "%s", wrong);
}

/* ---- pieces and covers ---- */

static bool split(struct headline *h, const struct configuration *configuration, struct bytes text)
{
    struct sql_context *context = h->base.context;
    struct query_leaves leaves = {0};
    struct tokenizer tokenizer = {text};
    struct bytes lexeme;
    uint16_t position = 0;
    query_list_leaves(context->arena, h->query, &leaves);
    for (struct token token; next_token(&tokenizer, &token); tokenizer.work = 0) {
        if (token.text.n > LEXEME_BYTES_MAX) continue;
        enum word_outcome outcome = word_of_token(context->arena, configuration, token, &lexeme);
        position += outcome != WORD_NONE && position < POSITION_MAX;
        h->pieces = arena_grow(context->arena, h->pieces, (size_t)h->count, sizeof *h->pieces);
        h->pieces[h->count] = (struct piece){token, .position = position};
        for (size_t i = 0; outcome == WORD_LEXEME && i < leaves.count; i++)
            if (lexeme_is_wanted(leaves.items[i], lexeme)) h->pieces[h->count].lexeme = lexeme;
        if (!value_check_size(context, (size_t)++h->count * sizeof *h->pieces) ||
            !sql_work(context, 500 + 4 * (tokenizer.work + leaves.count)))
            return false;
    }
    return true;
}

static bool is_hit(const struct headline *h, long at) { return h->pieces[at].lexeme.n != 0; }
static bool is_word(const struct headline *h, long at)
{
    return h->pieces[at].token.kind >= TOKEN_MARKUP && h->pieces[at].token.kind < TOKEN_COMPOUND_WORD;
}

/* A headline should not begin or end with a number, a short word or what is no word. */
static bool is_good_end(const struct headline *h, long at)
{
    struct token token = h->pieces[at].token;
    return is_hit(h, at) ||
           ((token.kind == TOKEN_WORD || token.kind == TOKEN_OTHER) && (int64_t)token.text.n > h->short_word);
}

static void count_piece(const struct headline *h, struct stretch *stretch, long at, long sign)
{
    h->base.context->work += 4;
    stretch->words += sign * is_word(h, at);
    stretch->hits += sign * is_hit(h, at);
}

static enum presence find_in_tried(struct matcher *matcher, const struct query *wanted, struct positions *out)
{
    const struct headline *h = CONTAINER_OF(matcher, struct headline, base);
    matcher->context->work += 4 * (size_t)(h->tried.last - h->tried.first);
    for (long at = h->tried.first; at <= h->tried.last; at++) {
        if (!is_hit(h, at) || !lexeme_is_wanted(wanted, h->pieces[at].lexeme)) continue;
        if (out == NULL) return PRESENT;
        if (out->count != 0 && out->items[out->count - 1] == h->pieces[at].position) continue;
        out->items = arena_grow(matcher->context->arena, out->items, out->count, sizeof *out->items);
        out->items[out->count++] = h->pieces[at].position;
    }
    return out != NULL && out->count != 0 ? PRESENT : ABSENT;
}

/* Leaves the first cover from `from` on in h->tried. */
static bool next_cover(struct headline *h, long from)
{
    int64_t pieces_max = MAX(h->words_max * 10, (int64_t)100);
    pieces_max = MIN(pieces_max, (int64_t)INT32_MAX) * MAX(h->fragments_max, (int64_t)1);
    for (long first = from; first < h->count && !h->base.failed; first++) {
        for (long last = first; is_hit(h, first) && last < h->count && last - first < pieces_max; last++) {
            h->tried = (struct stretch){first, last};
            if (is_hit(h, last) && query_matches(&h->base, h->query)) return true;
        }
    }
    return false;
}

static void show(struct headline *h, long first, long last)
{
    for (long at = first; at <= last; at++) h->pieces[at].shown = true;
}

static void show_beginning(struct headline *h)
{
    for (long at = 0, words = 0; at < h->count && words < h->words_min; words += is_word(h, at++)) show(h, at, at);
}

/* ---- one excerpt ---- */

/* Makes a cover longer or shorter, until it has between MinWords and MaxWords words and good ends. */
static struct stretch excerpt_of(const struct headline *h, struct stretch cover)
{
    struct stretch s = {cover.first, cover.first - 1};
    while (s.last < cover.last && s.words < h->words_max) count_piece(h, &s, ++s.last, 1);
    if (s.words >= h->words_max) {
        for (long at = MIN(s.last + 1, cover.last); s.words > h->words_min && !is_good_end(h, at); s.last = --at)
            count_piece(h, &s, at, -1);
        return s;
    }
    while (s.last + 1 < h->count && s.words < h->words_max && (s.words < h->words_min || !is_good_end(h, s.last)))
        count_piece(h, &s, ++s.last, 1);
    for (bool done = s.words >= h->words_min; !done && s.first > 0;) {
        count_piece(h, &s, --s.first, 1);
        done = s.words >= h->words_max || (s.words >= h->words_min && is_good_end(h, s.first));
    }
    return s;
}

/* It is best to hold a whole cover, then to have many hits, then to end well. */
static void show_best_excerpt(struct headline *h)
{
    struct stretch best = {0};
    long best_score = -1;
    for (long from = 0; next_cover(h, from); from = h->tried.first + 1) {
        struct stretch s = excerpt_of(h, h->tried);
        long score = (s.last >= h->tried.last ? 4 * h->count : 0) + 2 * s.hits +
                     (s.last >= 0 && is_good_end(h, s.last));
        if (score > best_score) best = s;
        best_score = MAX(best_score, score);
    }
    if (best_score >= 0) show(h, best.first, best.last);
    else show_beginning(h);
}

/* ---- several fragments ---- */

/* The first part of a cover that has at most MaxWords words, from hit to hit. */
static struct stretch fragment_of(const struct headline *h, long first, long last)
{
    while (first < last && !is_hit(h, first)) first++;
    struct stretch s = {first, first - 1};
    while (s.last < last && s.words < h->words_max) count_piece(h, &s, ++s.last, 1);
    if (s.last + 1 >= last) return (struct stretch){s.first, last, s.words, s.hits};
    for (s.last++; s.last > s.first && !is_hit(h, s.last); s.last--) s.words -= is_word(h, s.last);
    return s;
}

/* Adds words on one side, up to `words_max` in all and not into another fragment, and gives back those that end badly. */
static long widen(const struct headline *h, struct stretch *s, long end, long step, long words_max)
{
    long at = end;
    while (at + step >= 0 && at + step < h->count && s->words < words_max && !h->pieces[at + step].shown)
        count_piece(h, s, at += step, 1);
    for (; at != end && !is_good_end(h, at); at -= step) count_piece(h, s, at, -1);
    return at;
}

static bool show_fragments(struct headline *h)
{
    struct sql_context *context = h->base.context;
    struct stretch *found = NULL;
    size_t count = 0;
    for (long from = 0; next_cover(h, from); from = h->tried.first + 1) {
        for (long first = h->tried.first; first <= h->tried.last; first = found[count++].last + 1) {
            found = arena_grow(context->arena, found, count, sizeof *found);
            found[count] = fragment_of(h, first, h->tried.last);
        }
        if (!value_check_size(context, count * sizeof *found)) return false;
    }
    if (count == 0) show_beginning(h);
    for (int64_t shown = 0; shown < h->fragments_max && count != 0; shown++) {
        struct stretch best = found[0];
        for (size_t i = 1; i < count; i++)
            if (found[i].hits > best.hits || (found[i].hits == best.hits && found[i].words < best.words))
                best = found[i];
        best.first = widen(h, &best, best.first, -1, best.words + (h->words_max - best.words) / 2);
        best.last = widen(h, &best, best.last, 1, h->words_max);
        show(h, best.first, best.last);
        size_t kept = 0;
        for (size_t i = 0; i < count; i++)
            if (found[i].last < best.first || found[i].first > best.last) found[kept++] = found[i];
        if (!sql_work(context, 8 * count)) return false;
        count = kept;
    }
    return true;
}

bool make_headline(struct sql_context *context, const struct configuration *configuration, struct bytes text,
                   const struct query *query, struct bytes options, struct value *out)
{
    struct headline h = {{context, find_in_tried},
                         query,
                         .words_max = 35,
                         .words_min = 15,
                         .short_word = 3,
                         .start_mark = BYTES_LIT("<b>"),
                         .stop_mark = BYTES_LIT("</b>"),
                         .delimiter = BYTES_LIT(" ... ")};
    if (!read_options(&h, options) || !split(&h, configuration, text)) return false;
    if (h.whole && (h.fragments_max == 0 || h.words_max <= 0)) show(&h, 0, h.count - 1);
    else if (h.fragments_max == 0) show_best_excerpt(&h);
    else if (!show_fragments(&h)) return false;
    struct buf result = {0};
    bool ok = !h.base.failed, any = false;
    for (long at = 0; ok && at < h.count; at++) {
        struct token token = h.pieces[at].token;
        if (!h.pieces[at].shown) continue;
        if (any && !h.pieces[at - 1].shown) buf_put_bytes(&result, h.delimiter);
        any = true;
        if (token.kind >= TOKEN_COMPOUND_WORD) continue;
        if (is_hit(&h, at)) buf_put_bytes(&result, h.start_mark);
        buf_put_bytes(&result, token.kind == TOKEN_TAG && !h.whole ? BYTES_LIT(" ") : token.text);
        if (is_hit(&h, at)) buf_put_bytes(&result, h.stop_mark);
        ok = value_check_size(context, result.n);
    }
    return value_from_buf(context, ok, &result, out);
}
