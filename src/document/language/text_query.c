/* text_query.c - see text_query.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/text_query.h"

#include <math.h>
#include <strings.h>
#include <unicode/uchar.h>
#include <unicode/unorm2.h>
#include <unicode/utf8.h>

#include "base/hash.h"
#include "base/map.h"
#include "document/language/text_languages.h"

enum { TERM_BYTES_MAX = 1024, SCORES_MAX = 4 << 20, BYTES_PER_POLL = 4096 };
enum folding {
    FOLD_CASE = 1,
    FOLD_DIACRITICS = 2,
    FOLD_ALL = 3,
    FOLD_TURKISH = 4 /* I is the capital of a dotless i */
};

struct text_query {
    struct bson index;
    unsigned folding;
    struct doc_list terms;            /* as the index has them */
    struct doc_list wanted, unwanted; /* under the query's folding */
    struct doc_list phrases, unwanted_phrases;
};

/* ---- words ---- */

void text_check_language(struct doc_context *context, struct bson name) { text_language_named(context, name); }

static UChar32 next_character(struct bytes text, size_t *at)
{
    UChar32 character;
    int32_t offset = (int32_t)*at;
    U8_NEXT_OR_FFFD(text.p, offset, (int32_t)text.n, character);
    *at = (size_t)offset;
    return character;
}

/* Returns 0 for a diacritic that stands alone. */
static UChar32 without_diacritics(UChar32 character)
{
    UErrorCode status = U_ZERO_ERROR;
    UChar parts[8];
    if (character < 0x80) return character;
    if (u_hasBinaryProperty(character, UCHAR_DIACRITIC)) return 0;
    int32_t count = unorm2_getDecomposition(unorm2_getNFDInstance(&status), character, parts, ARRAY_COUNT(parts),
                                            &status);
    for (int32_t i = 1; U_SUCCESS(status) && i < count; i++)
        if (!u_hasBinaryProperty(parts[i], UCHAR_DIACRITIC)) return character;
    return U_SUCCESS(status) && count > 0 ? parts[0] : character;
}

static struct bytes fold(struct doc_context *context, struct bytes text, unsigned folding)
{
    uint8_t *folded = arena_alloc(&context->arena, 3 * text.n);
    size_t size = 0;
    for (size_t at = 0, step = 1; at < text.n && (step % BYTES_PER_POLL != 0 || doc_poll(context)); step++) {
        UChar32 character = next_character(text, &at);
        if (folding & FOLD_CASE)
            character = u_foldCase(character,
                                   folding & FOLD_TURKISH ? U_FOLD_CASE_EXCLUDE_SPECIAL_I : U_FOLD_CASE_DEFAULT);
        if (folding & FOLD_DIACRITICS) character = without_diacritics(character);
        if (character != 0) U8_APPEND_UNSAFE(folded, size, character);
    }
    return bytes_of(folded, size);
}

static bool is_delimiter(UChar32 character, const struct configuration *language)
{
    static const UProperty properties[] = {UCHAR_WHITE_SPACE, UCHAR_PATTERN_SYNTAX, UCHAR_DASH,
                                           UCHAR_HYPHEN,      UCHAR_QUOTATION_MARK, UCHAR_TERMINAL_PUNCTUATION};
    if ((character | ' ') >= 'a' && (character | ' ') <= 'z') return false;
    if (character == '\'') return strcmp(language->name, "english") != 0;
    for (size_t i = 0; i < ARRAY_COUNT(properties); i++)
        if (u_hasBinaryProperty(character, properties[i])) return true;
    return false;
}

static bool is_listed(const char *words, struct bytes word)
{
    for (size_t length; *words != 0; words += length + (words[length] != 0)) {
        length = strcspn(words, " ");
        if (bytes_equal(bytes_of(words, length), word)) return true;
    }
    return false;
}

/* MongoDB's stop words are SQL's, with these differences. */
static bool is_stop_word(const struct configuration *language, struct bytes word)
{
    static const struct {
        const char *language, *added, *removed;
    } differences[] = {
        {"english",
         "aren't can't cannot could couldn't didn't doesn't don't hadn't hasn't haven't he'd he'll he's here's how's i'd "
         "i'll i'm i've isn't it's let's mustn't ought shan't she'd she'll she's shouldn't that's there's they'd they'll "
         "they're they've wasn't we'd we'll we're we've weren't what's when's where's who's why's won't would wouldn't "
         "you'd you'll you're you've",
         "can don just now s t will"},
        {"french",
         "a alors aucun aussi autre avant avoir bon car ceci cela cet cette ceux chaque ci comme comment "
         "dedans dehors depuis deux devoir devrait devrez devriez devrions devrons devront dois doit donc dos "
         "droite dès début dù elles encore faire fais faisez fait faites fois font force haut hors ici ils "
         "juste les leurs là maintenant moins mot ni nom nommé nommée nommés nouveau nouveaux où parce parole "
         "personne personnes peu peut plupart pourquoi quand quel quelle quelles quels sans seulement si sien "
         "soi sous sujet tandis tellement tels tous tout trop très valeur voient vois voit vont vu ça état "
         "être",
         "ayante ayantes ayants c s étante étantes étants étée étées"},
        {"german", "dass", "anderr"},
        {"spanish", "sido siendo vosotras vosotros",
         "sentid sentida sentidas sentido sentidos siente sintiendo vosostras vosostros"},
    };
    bool in_sql = word_is_stop(language, word);
    for (size_t i = 0; i < ARRAY_COUNT(differences); i++)
        if (strcmp(language->name, differences[i].language) == 0)
            return in_sql != is_listed(in_sql ? differences[i].removed : differences[i].added, word);
    return in_sql;
}

/* Adds an entry for each word that is no stop word, with its term as the key. */
static void add_terms(struct doc_context *context, const struct configuration *language, struct bytes text,
                      unsigned folding, struct doc_list *terms)
{
    unsigned alphabet = strcmp(language->name, "turkish") == 0 ? FOLD_TURKISH : 0;
    for (size_t at = 0; at < text.n && doc_poll(context);) {
        size_t start = at, clipped = at;
        while (at < text.n && (at % BYTES_PER_POLL != 0 || doc_poll(context)) &&
               !is_delimiter(next_character(text, &at), language)) {
            if (at - start <= TERM_BYTES_MAX) clipped = at;
        }
        struct bytes word = bytes_of(text.p + start, clipped - start);
        if (word.n == 0 || is_stop_word(language, fold(context, word, FOLD_CASE | alphabet))) continue;
        word = word_stem(&context->arena, language, fold(context, word, (folding & FOLD_CASE) | alphabet));
        doc_list_add(context, terms, BSON_NONE)->key = fold(context, word, folding & FOLD_DIACRITICS);
    }
}

/* ---- the texts of a document ---- */

struct text {
    struct bytes characters;
    double weight;
    const struct configuration *language;
    struct text *next;
};

struct text_walk {
    struct doc_context *context;
    struct bson weights;
    const char *override;
    bool takes_all;
    struct text *texts;
};

static bool leads_to_weight(const struct text_walk *walk, const char *path)
{
    size_t length = strlen(path);
    for (struct bson_field field = bson_fields(walk->weights); bson_next(&field);)
        if (strncmp(field.name, path, length) == 0 && (field.name[length] == 0 || field.name[length] == '.'))
            return true;
    return false;
}

static void walk_value(struct text_walk *walk, struct bson value, const char *path,
                       const struct configuration *language)
{
    struct doc_context *context = walk->context;
    if (value.type == BSON_STRING) {
        struct bson weight = bson_get(walk->weights, path);
        struct text text = {bson_string(value), weight.type != BSON_MISSING ? bson_double(weight) : 1, language,
                            walk->texts};
        if (weight.type != BSON_MISSING || walk->takes_all)
            walk->texts = arena_copy(&context->arena, &text, sizeof text);
        return;
    }
    struct bson own = value.type == BSON_DOCUMENT ? bson_get(value, walk->override) : BSON_NONE;
    if (own.type != BSON_MISSING) language = text_language_named(context, own);
    for (struct bson_field field = bson_fields(value); bson_next(&field) && doc_poll(context);) {
        if (field.value.type != BSON_STRING && !bson_is_container(field.value)) continue;
        if (value.type == BSON_ARRAY) {
            if (field.value.type != BSON_ARRAY || walk->takes_all) walk_value(walk, field.value, path, language);
            continue;
        }
        const char *longer = *path == 0 ? field.name : arena_printf(&context->arena, "%s.%s", path, field.name);
        if (walk->takes_all ? strcmp(field.name, walk->override) != 0 : leads_to_weight(walk, longer))
            walk_value(walk, field.value, longer, language);
    }
}

static const struct text *texts_of(struct doc_context *context, struct bson index, struct bson document)
{
    struct text_walk walk = {context, bson_get(index, "weights"), bson_text(bson_get(index, "language_override"))};
    walk.takes_all = bson_get(walk.weights, "$**").type != BSON_MISSING;
    walk_value(&walk, document, "", text_language_named(context, bson_get(index, "default_language")));
    return walk.texts;
}

static struct doc_list terms_of(struct doc_context *context, const struct text *texts, unsigned folding)
{
    struct doc_list terms = {0};
    for (; texts != NULL; texts = texts->next) add_terms(context, texts->language, texts->characters, folding, &terms);
    return terms;
}

static struct doc_list as_strings(struct doc_context *context, struct doc_list terms)
{
    doc_list_unique(&terms);
    for (size_t i = 0; i < terms.count && doc_poll(context); i++)
        terms.entries[i].value = doc_string(context, terms.entries[i].key);
    return terms;
}

struct doc_list text_terms(struct doc_context *context, struct bson index, struct bson document)
{
    return as_strings(context, terms_of(context, texts_of(context, index, document), FOLD_ALL));
}

/* ---- queries ---- */

void text_query_check(struct doc_context *context, struct bson operand)
{
    doc_check_fields(context, operand, "$text", "$search $language $caseSensitive $diacriticSensitive");
    doc_expect(context, bson_get(operand, "$search"), BSON_STRING, "$search");
    for (struct bson_field field = bson_fields(operand); bson_next(&field);)
        if (strstr(field.name, "Sensitive") != NULL) doc_expect(context, field.value, BSON_BOOL, field.name);
}

static bool is_space(uint8_t byte) { return byte == ' ' || (byte >= '\t' && byte <= '\r'); }

/* A minus at the beginning of a word negates all up to the next space, or a phrase in double quotes. */
static void parse_search(struct doc_context *context, struct text_query *query, const struct configuration *language,
                         struct bytes search)
{
    bool is_negated = false;
    for (size_t at = 0, end; at < search.n && doc_poll(context); at = end) {
        end = at + 1;
        if (is_space(search.p[at])) is_negated = false;
        if (search.p[at] == '-' && (at == 0 || is_space(search.p[at - 1]))) is_negated = true;
        if (is_space(search.p[at]) || search.p[at] == '-') continue;
        const uint8_t *closing = search.p[at] == '"' ? memchr(search.p + end, '"', search.n - end) : NULL;
        if (closing != NULL) end = (size_t)(closing - search.p) + 1;
        else
            while (end < search.n && !is_space(search.p[end]) && search.p[end] != '"') end++;
        struct bytes piece = bytes_of(search.p + at, end - at);
        if (closing != NULL)
            doc_list_add(context, is_negated ? &query->unwanted_phrases : &query->phrases, BSON_NONE)->key = fold(
                context, bytes_of(piece.p + 1, piece.n - 2), query->folding);
        if (!is_negated) add_terms(context, language, piece, FOLD_ALL, &query->terms);
        if (!is_negated || closing == NULL)
            add_terms(context, language, piece, query->folding, is_negated ? &query->unwanted : &query->wanted);
    }
}

struct text_query *text_query_new(struct doc_context *context, struct bson index, struct bson operand)
{
    struct text_query *query = ARENA_NEW(&context->arena, struct text_query);
    struct bson language = bson_get(operand, "$language");
    query->index = index;
    query->folding = (bson_is_true(bson_get(operand, "$caseSensitive")) ? 0u : FOLD_CASE) |
                     (bson_is_true(bson_get(operand, "$diacriticSensitive")) ? 0u : FOLD_DIACRITICS);
    parse_search(
        context, query,
        text_language_named(context, language.type != BSON_MISSING ? language : bson_get(index, "default_language")),
        bson_string(bson_get(operand, "$search")));
    query->terms = as_strings(context, query->terms);
    doc_list_unique(&query->wanted);
    doc_list_unique(&query->unwanted);
    return query;
}

struct doc_list text_query_terms(const struct text_query *query) { return query->terms; }

static bool has_any(struct doc_context *context, struct doc_list terms, const struct doc_list *sorted)
{
    for (size_t i = 0; i < terms.count && doc_poll_at(context, i); i++)
        if (doc_list_has(sorted, terms.entries[i].key)) return true;
    return false;
}

static size_t count_phrases(struct doc_context *context, struct doc_list phrases, struct doc_list folded)
{
    size_t count = 0;
    for (size_t i = 0; i < phrases.count; i++) {
        struct bytes phrase = phrases.entries[i].key;
        bool found = false;
        for (size_t k = 0; k < folded.count && !found && doc_poll(context); k++)
            found = memmem(folded.entries[k].key.p, folded.entries[k].key.n, phrase.p, phrase.n) != NULL;
        count += found;
    }
    return count;
}

/* In each text, every repetition of a term counts half as much as the one before, and its share of the words raises that. A text
 * that is nothing but the term gains a tenth. */
static double score(struct doc_context *context, const struct text_query *query, const struct text *texts)
{
    double total = 0;
    for (; texts != NULL; texts = texts->next) {
        struct doc_list terms = {0};
        add_terms(context, texts->language, texts->characters, FOLD_ALL, &terms);
        doc_list_sort(&terms);
        for (size_t i = 0, count; i < terms.count && doc_poll(context); i += count) {
            struct bytes term = terms.entries[i].key;
            for (count = 1; i + count < terms.count && bytes_equal(terms.entries[i + count].key, term);) count++;
            if (!doc_list_has(&query->terms, term)) continue;
            bool is_whole = texts->characters.n == term.n &&
                            strncasecmp((const char *)texts->characters.p, (const char *)term.p, term.n) == 0;
            total += texts->weight * (2 - ldexp(2, -(int)count)) * (0.5 * (double)count / (double)terms.count + 0.5) *
                     (is_whole ? 1.1 : 1);
        }
    }
    return total;
}

static uint64_t score_slot(struct bson document)
{
    struct bson id = bson_get(document, "_id");
    return hash64(id.data, id.type);
}

bool text_query_match(struct doc_context *context, const struct text_query *query, struct bson document)
{
    const struct text *texts = texts_of(context, query->index, document);
    struct doc_list terms = terms_of(context, texts, query->folding), folded = {0};
    if (!has_any(context, terms, &query->wanted) || has_any(context, terms, &query->unwanted)) return false;
    if (query->folding != FOLD_ALL && !has_any(context, terms_of(context, texts, FOLD_ALL), &query->terms))
        return false;
    for (const struct text *text = texts; text != NULL && query->phrases.count + query->unwanted_phrases.count != 0;
         text = text->next)
        doc_list_add(context, &folded, BSON_NONE)->key = fold(context, text->characters, query->folding);
    if (count_phrases(context, query->phrases, folded) != query->phrases.count ||
        count_phrases(context, query->unwanted_phrases, folded) != 0)
        return false;
    if (context->text_scores == NULL) return true;
    if (context->text_scores->count == SCORES_MAX)
        return doc_fail(context, DOC_MEMORY_EXCEEDED, "a pipeline keeps the text scores of at most %d documents",
                        SCORES_MAX);
    double points = score(context, query, texts);
    void *bits; /* of a positive double, so never NULL */
    _Static_assert(sizeof bits == sizeof points, "a map's value holds a score");
    memcpy(&bits, &points, sizeof bits);
    if (points > 0) map_set(context->text_scores, score_slot(document), bits);
    return true;
}

struct bson text_score(struct doc_context *context, struct bson document)
{
    if (context->text_query == NULL) {
        doc_fail(context, DOC_BAD_VALUE, "query requires text score metadata, but it is not available");
        return BSON_NULL_VALUE;
    }
    if (context->text_scores == NULL)
        return doc_double(context,
                          score(context, context->text_query, texts_of(context, context->text_query->index, document)));
    void *bits = map_get(context->text_scores, score_slot(document));
    if (bits == NULL) doc_unsupported(context, "after a stage that changes _id, the metadata", "textScore");
    return doc_copy(context, (struct bson){BSON_DOUBLE, bytes_of(&bits, sizeof bits)});
}
