/* text_search.c - the functions and operators of full-text search. The forms that take their configuration from
 * default_text_search_config are in system/functions/search_functions.c.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/text_search.h"

#include "scalar/func/text/collator.h"
#include "scalar/search/words.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"

enum { INDEX_STRINGS = 1, INDEX_NUMBERS = 2, INDEX_BOOLEANS = 4, INDEX_KEYS = 8 };

/* ---- documents ---- */

struct document {
    struct sql_context *context;
    const struct configuration *configuration;
    unsigned wanted; /* of JSON */
    size_t position;
    struct occurrences lexemes;
};

/* A position is left out after each part, so that no phrase runs from one into the next. */
static bool add_part(struct document *document, struct bytes text)
{
    size_t before = document->lexemes.count;
    if (!text_lexemes(document->context, document->configuration, text, &document->position, &document->lexemes))
        return false;
    document->position += document->lexemes.count > before;
    return true;
}

static bool add_scalar(struct document *document, enum json_kind kind, struct bytes text)
{
    unsigned flag = kind == JSON_KIND_STRING   ? INDEX_STRINGS
                    : kind == JSON_KIND_NUMBER ? INDEX_NUMBERS
                    : kind == JSON_KIND_NULL   ? 0
                                               : INDEX_BOOLEANS;
    return (document->wanted & flag) == 0 || add_part(document, text);
}

/* A jsonb value is read as its text, which has the keys in their stored order. */
static bool add_json(struct document *document, struct bytes json)
{
    enum json_kind kind = json_text_kind(json);
    struct bytes key, member;
    if (kind == JSON_KIND_STRING && !json_text_unquote(document->context, json, &json)) return false;
    if (kind < JSON_KIND_ARRAY) return add_scalar(document, kind, json);
    for (size_t position = 0; json_text_next(json, &position, &key, &member);) {
        if (kind == JSON_KIND_OBJECT && (document->wanted & INDEX_KEYS) != 0 &&
            (!json_text_unquote(document->context, key, &key) || !add_part(document, key)))
            return false;
        if (!sql_work(document->context, member.n) || !add_json(document, member)) return false;
    }
    return true;
}

static bool read_filter(struct sql_context *context, struct bytes filter, unsigned *out)
{
    static const char *const names[] = {"string", "numeric", "boolean", "key", "all"};
    if (jsonb_kind(filter) == JSON_KIND_ARRAY) {
        for (size_t i = 0; i < jsonb_count(filter); i++)
            if (!read_filter(context, jsonb_at(filter, i), out)) return false;
        return true;
    }
    for (unsigned i = 0; jsonb_kind(filter) == JSON_KIND_STRING && i < ARRAY_COUNT(names); i++) {
        if (!bytes_equal_nocase(jsonb_string(filter), names[i])) continue;
        *out |= i < 4 ? 1u << i : 15;
        return true;
    }
    sql_error_set(context->error, "22023", "wrong flag in flag array");
    return sql_hint(context->error, "Possible values are: \"string\", \"numeric\", \"boolean\", \"key\", and \"all\".");
}

bool tsvector_of_texts(struct sql_context *context, struct value configuration, const struct value *texts, size_t count,
                       struct value *out)
{
    struct document document = {context, configuration_of(context, configuration)};
    bool ok = document.configuration != NULL;
    for (size_t i = 0; ok && i < count; i++)
        ok = texts[i].null ||
             text_lexemes(context, document.configuration, value_view(texts[i]), &document.position, &document.lexemes);
    return ok && tsvector_make(context, document.lexemes, POSITIONS_MAX - 1, out);
}

static bool to_tsvector(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct document document = {context, configuration_of(context, args[0]),
                                call->argument_count > 2 ? 0 : INDEX_STRINGS};
    struct value text;
    if (document.configuration == NULL ||
        (call->argument_count > 2 && !read_filter(context, value_view(args[2]), &document.wanted)) ||
        !value_cast(context, call->argument_types[1], TYPE_TEXT, -1, CAST_EXPLICIT, args[1], &text))
        return false;
    bool ok = call->argument_types[1] == TYPE_TEXT ? add_part(&document, value_view(text))
                                                   : add_json(&document, text_trim(value_view(text)));
    return ok && tsvector_make(context, document.lexemes, POSITIONS_MAX - 1, out);
}

/* ---- queries ---- */

/* The lexemes of a text under one operator, each like `model`. A phrase keeps the places of stop words between them. */
static bool join_words(struct sql_context *context, const struct configuration *configuration, enum query_kind kind,
                       struct query model, struct query **out)
{
    struct occurrences lexemes = {0};
    size_t position = 0;
    if (!text_lexemes(context, configuration, model.text, &position, &lexemes) ||
        !value_check_size(context, lexemes.count * 2 * sizeof model))
        return false;
    *out = lexemes.count == 0 ? query_leaf(context->arena, QUERY_STOP_WORD, model.text) : NULL;
    model.kind = QUERY_LEXEME;
    for (size_t i = 0; i < lexemes.count; i++) {
        model.text = lexemes.items[i].text;
        *out = query_join(context->arena, kind, i == 0 ? 0 : lexemes.items[i].position - lexemes.items[i - 1].position,
                          *out, arena_copy(context->arena, &model, sizeof model));
    }
    return true;
}

static bool read_operand(struct sql_context *context, const void *configuration, struct query *written,
                         struct query **out)
{
    return join_words(context, configuration, QUERY_PHRASE, *written, out);
}

static bool is_operator(uint8_t c) { return strchr("!&|()<", c) != NULL; }

static bool begins_with_or(struct bytes text)
{
    if (text.n < 4 || !bytes_equal_nocase(bytes_of(text.p, 2), "or") || text.p[2] == '-' || text.p[2] == '_' ||
        ascii_is_digit(text.p[2]) || unicode_is_letter(utf8_decode(text.p + 2)))
        return false;
    return text_trim(text_from(text, 2 + utf8_width(text.p[2]))).n != 0;
}

/* Takes a word or a quoted phrase off the text. */
static struct bytes take_web_operand(struct bytes *text)
{
    bool quoted = text->p[0] == '"';
    size_t end = 1;
    while (end < text->n && text->p[end] != '"' &&
           (quoted || (!ascii_is_space(text->p[end]) && !is_operator(text->p[end]) && text->p[end] != ':')))
        end++;
    struct bytes operand = bytes_of(text->p + quoted, end - quoted);
    *text = text_from(*text, end + (quoted && end < text->n));
    return operand;
}

/* What people type into a search box: words, "phrases", `or`, and -words. No input is an error. */
static bool parse_web_search(struct sql_context *context, const struct configuration *configuration, struct bytes text,
                             struct query **out)
{
    struct query *group = NULL, *operand;
    size_t negations = 0;
    *out = NULL;
    while (text.n != 0) {
        if (ascii_is_space(text.p[0]) || is_operator(text.p[0]) || text.p[0] == '-') {
            negations += text.p[0] == '-';
            text = text_from(text, 1);
        } else if (group != NULL && negations == 0 && begins_with_or(text)) {
            *out = query_join(context->arena, QUERY_OR, 0, *out, group);
            group = NULL;
            text = text_from(text, 2);
        } else {
            if (!join_words(context, configuration, QUERY_PHRASE, (struct query){.text = take_web_operand(&text)},
                            &operand))
                return false;
            if (negations > QUERY_DEPTH_MAX / 2) negations = 2 + negations % 2;
            for (; negations > 0; negations--) operand = query_not(context->arena, operand);
            group = query_join(context->arena, QUERY_AND, 0, group, operand);
            if (!value_check_size(context, group->count * 2 * sizeof *group)) return false;
        }
    }
    *out = query_join(context->arena, QUERY_OR, 0, *out, group);
    return true;
}

/* The variant is the operator between the words, or QUERY_OR for a web search, or 0 if the text has operators. */
static bool to_tsquery(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    const struct configuration *configuration = configuration_of(context, args[0]);
    struct bytes text = value_view(args[1]);
    enum query_kind kind = call->function->variant;
    struct query *query;
    if (configuration == NULL) return false;
    bool ok = kind == 0 ? query_parse(context, text, (struct operand_reader){read_operand, configuration}, &query)
              : kind == QUERY_OR ? parse_web_search(context, configuration, text, &query)
                                 : join_words(context, configuration, kind, (struct query){.text = text}, &query);
    return ok && tsquery_make(context, query, out);
}

static bool combine_queries(struct call *call, const struct value *args, struct value *out)
{
    struct arena *arena = call->context->arena;
    int64_t distance = call->argument_count > 2 ? args[2].i : 1;
    struct query *left = tsquery_read(arena, args[0]);
    if (distance < 0 || distance > POSITION_MAX + 1)
        return sql_fail(call->context->error, "22023",
                        "distance in phrase operator must be an integer value between zero and %d inclusive",
                        POSITION_MAX + 1);
    return tsquery_make(call->context,
                        call->argument_count == 1 ? query_not(arena, left)
                                                  : query_join(arena, call->function->variant, (unsigned)distance, left,
                                                               tsquery_read(arena, args[1])),
                        out);
}

static size_t node_count(const struct query *query)
{
    size_t count = query->count > 1 ? query->count - 1 : 1;
    for (size_t i = 0; i < query->count; i++) count += node_count(query->operands[i].query);
    return count;
}

static bool numnode(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(args[0].n != 0 ? (int64_t)node_count(tsquery_read(call->context->arena, args[0])) : 0));
}

/* The part that an index can search for; NULL if there is none. */
static struct query *without_negations(struct arena *arena, struct query *query)
{
    struct query *kept = query->kind == QUERY_LEXEME ? query : NULL;
    for (size_t i = 0; query->kind != QUERY_NOT && i < query->count; i++) {
        struct query *operand = without_negations(arena, query->operands[i].query);
        if (operand == NULL && query->kind == QUERY_OR) return NULL;
        kept = query_join(arena, query->kind, query->operands[i].distance, kept, operand);
    }
    return kept;
}

static bool querytree(struct call *call, const struct value *args, struct value *out)
{
    struct buf text = {0};
    if (args[0].n == 0) return give(out, value_string(""));
    struct query *query = without_negations(call->context->arena, tsquery_read(call->context->arena, args[0]));
    if (query != NULL) query_print(query, &text);
    else buf_put_u8(&text, 'T');
    return value_from_buf(call->context, true, &text, out);
}

/* The variant is the position of the query that must have all lexemes of the other. */
static bool query_contains(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct query_leaves whole = {0}, part = {0};
    query_list_leaves(context->arena, tsquery_read(context->arena, args[call->function->variant]), &whole);
    query_list_leaves(context->arena, tsquery_read(context->arena, args[1 - call->function->variant]), &part);
    for (size_t i = 0; i < part.count; i++) {
        size_t at = 0;
        while (at < whole.count && !bytes_equal(whole.items[at]->text, part.items[i]->text)) at++;
        if (at == whole.count) return give(out, value_bool(false));
        if (!sql_work(context, 8 * at)) return false;
    }
    return give(out, value_bool(true));
}

/* The variant is the position of the vector. */
static bool matches(struct call *call, const struct value *args, struct value *out)
{
    struct arena *arena = call->context->arena;
    struct arena_mark mark = arena_mark(arena);
    bool found, ok = tsvector_matches(call->context, args[call->function->variant],
                                      tsquery_read(arena, args[1 - call->function->variant]), &found);
    arena_release(arena, mark);
    return ok && give(out, value_bool(found));
}

struct highlighter {
    struct sql_context *context;
    const struct configuration *configuration;
    const struct query *query;
    struct bytes options;
};

/* Copies JSON text with a headline in place of each string. */
static bool put_headlines(const struct highlighter *how, struct bytes json, struct buf *out)
{
    enum json_kind kind = json_text_kind(json);
    struct bytes key, member;
    struct value marked;
    if (!value_check_size(how->context, out->n) || !sql_work(how->context, json.n)) return false;
    if (kind == JSON_KIND_STRING) {
        if (!json_text_unquote(how->context, json, &json) ||
            !make_headline(how->context, how->configuration, json, how->query, how->options, &marked))
            return false;
        json_quote(value_view(marked), out);
        return true;
    }
    buf_put(out, json.p, kind < JSON_KIND_ARRAY ? json.n : 1);
    if (kind < JSON_KIND_ARRAY) return true;
    for (size_t position = 0, count = 0; json_text_next(json, &position, &key, &member); count++) {
        if (count > 0) buf_put_u8(out, ',');
        if (kind == JSON_KIND_OBJECT) {
            buf_put_bytes(out, key);
            buf_put_u8(out, ':');
        }
        if (!put_headlines(how, member, out)) return false;
    }
    buf_put_u8(out, json.p[json.n - 1]);
    return true;
}

static bool headline(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct highlighter how = {context, configuration_of(context, args[0]), tsquery_read(context->arena, args[2]),
                              call->argument_count > 3 ? value_view(args[3]) : BYTES_LIT("")};
    if (how.configuration == NULL) return false;
    if (call->result_type == TYPE_TEXT)
        return make_headline(context, how.configuration, value_view(args[1]), how.query, how.options, out);
    struct buf json = {0};
    return value_cast(context, call->result_type, TYPE_TEXT, -1, CAST_EXPLICIT, args[1], out) &&
           value_from_buf(context, put_headlines(&how, text_trim(value_view(*out)), &json), &json, out) &&
           value_cast(context, TYPE_TEXT, call->result_type, -1, CAST_EXPLICIT, *out, out);
}

/* ---- vectors ---- */

static bool add_vector(struct sql_context *context, struct value vector, unsigned shift, struct occurrences *list)
{
    for (size_t i = 0; i < tsvector_count(vector); i++) {
        struct lexeme lexeme = tsvector_at(vector, i);
        if (lexeme.position_count == 0 && !occurrences_add(context, list, lexeme.text, 0)) return false;
        for (size_t k = 0; k < lexeme.position_count; k++) {
            unsigned old = lexeme_position(lexeme, k),
                     moved = MIN((old & POSITION_MAX) + shift, (unsigned)POSITION_MAX);
            if (!occurrences_add(context, list, lexeme.text, (old & ~(unsigned)POSITION_MAX) | moved)) return false;
        }
    }
    return true;
}

static bool concatenate(struct call *call, const struct value *args, struct value *out)
{
    struct occurrences list = {0};
    unsigned last = 0;
    if (!add_vector(call->context, args[0], 0, &list)) return false;
    for (size_t i = 0; i < list.count; i++) last = MAX(last, list.items[i].position & POSITION_MAX);
    return add_vector(call->context, args[1], last, &list) && tsvector_make(call->context, list, POSITIONS_MAX, out);
}

static bool read_weight(struct sql_context *context, struct value letter, unsigned *out)
{
    int weight = letter.null || letter.n == 0 ? -1 : weight_of_letter(letter.p[0]);
    *out = (unsigned)weight;
    return weight >= 0 || sql_fail(context->error, letter.null ? "22004" : "22023", "unrecognized weight");
}

/* Tells for each lexeme of the vector whether it is the text, or is in the array of them. */
static bool *named_lexemes(struct arena *arena, struct value vector, uint32_t type, struct value names)
{
    bool *named = ARENA_ARRAY(arena, bool, tsvector_count(vector) + 1);
    for (size_t i = 0; i < (type == TYPE_TEXT ? 1 : array_count(names)); i++) {
        struct value name = type == TYPE_TEXT ? names : array_at(names, i);
        size_t at = name.null ? SIZE_MAX : tsvector_seek(vector, value_view(name));
        if (at < tsvector_count(vector) && bytes_equal(tsvector_at(vector, at).text, value_view(name)))
            named[at] = true;
    }
    return named;
}

enum edit { EDIT_STRIP, EDIT_WEIGHT, EDIT_DELETE, EDIT_FILTER };

static bool edit_vector(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    enum edit edit = call->function->variant;
    struct occurrences list = {0};
    size_t last = call->argument_count - 1, kept = 0;
    unsigned weight = 0, weights = 0;
    const bool *named = edit == EDIT_DELETE || last == 2
                            ? named_lexemes(context->arena, args[0], call->argument_types[last], args[last])
                            : NULL;
    if (edit == EDIT_WEIGHT && !read_weight(context, args[1], &weight)) return false;
    for (size_t i = 0; edit == EDIT_FILTER && i < array_count(args[1]); i++) {
        if (!read_weight(context, array_at(args[1], i), &weight)) return false;
        weights |= 1u << weight;
    }
    if (!add_vector(context, args[0], 0, &list)) return false;
    for (size_t i = 0; i < list.count; i++) {
        struct occurrence item = list.items[i];
        bool chosen = named == NULL || named[tsvector_seek(args[0], item.text)];
        if (edit == EDIT_STRIP) item.position = 0;
        if (edit == EDIT_WEIGHT && chosen) item.position = (item.position & POSITION_MAX) | weight << WEIGHT_SHIFT;
        if (edit == EDIT_FILTER && (item.position == 0 || (weights >> (item.position >> WEIGHT_SHIFT) & 1) == 0))
            continue;
        if (edit != EDIT_DELETE || !chosen) list.items[kept++] = item;
    }
    list.count = kept;
    return tsvector_make(context, list, POSITIONS_MAX, out);
}

static bool length(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int((int64_t)tsvector_count(args[0])));
}

static bool to_array(struct call *call, const struct value *args, struct value *out)
{
    struct value *texts = ARENA_ARRAY(call->context->arena, struct value, tsvector_count(args[0]));
    for (size_t i = 0; i < tsvector_count(args[0]); i++) texts[i] = value_bytes(tsvector_at(args[0], i).text);
    return array_make(call->context, TYPE_TEXT, texts, tsvector_count(args[0]), out);
}

static bool from_array(struct call *call, const struct value *args, struct value *out)
{
    struct occurrences list = {0};
    for (size_t i = 0; i < array_count(args[0]); i++) {
        struct value text = array_at(args[0], i);
        if (text.null || text.n == 0)
            return sql_fail(call->context->error, text.null ? "22004" : "2200F", "lexeme array may not contain %s",
                            text.null ? "nulls" : "empty strings");
        if (text.n > LEXEME_BYTES_MAX) return sql_fail(call->context->error, "54000", "word is too long");
        if (!occurrences_add(call->context, &list, value_view(text), 0)) return false;
    }
    return tsvector_make(call->context, list, 0, out);
}

static bool unnest(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if ((size_t)state->position == tsvector_count(args[0])) return end_of_set(state);
    struct lexeme lexeme = tsvector_at(args[0], (size_t)state->position++);
    struct value positions[POSITIONS_MAX], weights[POSITIONS_MAX];
    row[0] = value_bytes(lexeme.text);
    row[1] = row[2] = value_null();
    for (size_t i = 0; i < lexeme.position_count; i++) {
        positions[i] = value_int(lexeme_position(lexeme, i) & POSITION_MAX);
        weights[i] = value_bytes(bytes_of(&"DCBA"[lexeme_position(lexeme, i) >> WEIGHT_SHIFT], 1));
    }
    return lexeme.position_count == 0 ||
           (array_make(call->context, TYPE_INT2, positions, lexeme.position_count, &row[1]) &&
            array_make(call->context, TYPE_TEXT, weights, lexeme.position_count, &row[2]));
}

static const struct function_column lexeme_columns[] = {
    {"lexeme", TYPE_TEXT}, {"positions", TYPE_INT2_ARRAY}, {"weights", TYPE_TEXT_ARRAY}, {0}};

#define RANKING(name, implementation)                                                                      \
    SQL_FUNCTION(name, implementation, TYPE_FLOAT4, (TYPE_TSVECTOR, TYPE_TSQUERY)),                        \
        SQL_FUNCTION(name, implementation, TYPE_FLOAT4, (TYPE_TSVECTOR, TYPE_TSQUERY, TYPE_INT4)),         \
        SQL_FUNCTION(name, implementation, TYPE_FLOAT4, (TYPE_FLOAT4_ARRAY, TYPE_TSVECTOR, TYPE_TSQUERY)), \
        SQL_FUNCTION(name, implementation, TYPE_FLOAT4, (TYPE_FLOAT4_ARRAY, TYPE_TSVECTOR, TYPE_TSQUERY, TYPE_INT4))

const struct function text_search_functions[] = {
    SQL_FUNCTION("to_tsvector", to_tsvector, TYPE_TSVECTOR, (TYPE_REGCONFIG, TYPE_TEXT)),
    SQL_FUNCTION("to_tsvector", to_tsvector, TYPE_TSVECTOR, (TYPE_REGCONFIG, TYPE_JSON)),
    SQL_FUNCTION("to_tsvector", to_tsvector, TYPE_TSVECTOR, (TYPE_REGCONFIG, TYPE_JSONB)),
    SQL_FUNCTION("json_to_tsvector", to_tsvector, TYPE_TSVECTOR, (TYPE_REGCONFIG, TYPE_JSON, TYPE_JSONB)),
    SQL_FUNCTION("jsonb_to_tsvector", to_tsvector, TYPE_TSVECTOR, (TYPE_REGCONFIG, TYPE_JSONB, TYPE_JSONB)),
    SQL_FUNCTION("to_tsquery", to_tsquery, TYPE_TSQUERY, (TYPE_REGCONFIG, TYPE_TEXT)),
    SQL_FUNCTION("plainto_tsquery", to_tsquery, TYPE_TSQUERY, (TYPE_REGCONFIG, TYPE_TEXT), .variant = QUERY_AND),
    SQL_FUNCTION("phraseto_tsquery", to_tsquery, TYPE_TSQUERY, (TYPE_REGCONFIG, TYPE_TEXT), .variant = QUERY_PHRASE),
    SQL_FUNCTION("websearch_to_tsquery", to_tsquery, TYPE_TSQUERY, (TYPE_REGCONFIG, TYPE_TEXT), .variant = QUERY_OR),
    SQL_FUNCTION("ts_headline", headline, TYPE_TEXT, (TYPE_REGCONFIG, TYPE_TEXT, TYPE_TSQUERY)),
    SQL_FUNCTION("ts_headline", headline, TYPE_TEXT, (TYPE_REGCONFIG, TYPE_TEXT, TYPE_TSQUERY, TYPE_TEXT)),
    SQL_FUNCTION("ts_headline", headline, TYPE_JSON, (TYPE_REGCONFIG, TYPE_JSON, TYPE_TSQUERY)),
    SQL_FUNCTION("ts_headline", headline, TYPE_JSON, (TYPE_REGCONFIG, TYPE_JSON, TYPE_TSQUERY, TYPE_TEXT)),
    SQL_FUNCTION("ts_headline", headline, TYPE_JSONB, (TYPE_REGCONFIG, TYPE_JSONB, TYPE_TSQUERY)),
    SQL_FUNCTION("ts_headline", headline, TYPE_JSONB, (TYPE_REGCONFIG, TYPE_JSONB, TYPE_TSQUERY, TYPE_TEXT)),
    RANKING("ts_rank", rank_by_frequency),
    RANKING("ts_rank_cd", rank_by_covers),
    SQL_OPERATOR("@@", matches, TYPE_BOOL, (TYPE_TSVECTOR, TYPE_TSQUERY)),
    SQL_OPERATOR("@@", matches, TYPE_BOOL, (TYPE_TSQUERY, TYPE_TSVECTOR), .variant = 1),
    SQL_OPERATOR("@@@", matches, TYPE_BOOL, (TYPE_TSVECTOR, TYPE_TSQUERY)),
    SQL_OPERATOR("@@@", matches, TYPE_BOOL, (TYPE_TSQUERY, TYPE_TSVECTOR), .variant = 1),
    SQL_OPERATOR("&&", combine_queries, TYPE_TSQUERY, (TYPE_TSQUERY, TYPE_TSQUERY), .variant = QUERY_AND),
    SQL_OPERATOR("||", combine_queries, TYPE_TSQUERY, (TYPE_TSQUERY, TYPE_TSQUERY), .variant = QUERY_OR),
    SQL_OPERATOR("<->", combine_queries, TYPE_TSQUERY, (TYPE_TSQUERY, TYPE_TSQUERY), .variant = QUERY_PHRASE),
    SQL_OPERATOR("!!", combine_queries, TYPE_TSQUERY, (TYPE_TSQUERY)),
    SQL_FUNCTION("tsquery_phrase", combine_queries, TYPE_TSQUERY, (TYPE_TSQUERY, TYPE_TSQUERY),
                 .variant = QUERY_PHRASE),
    SQL_FUNCTION("tsquery_phrase", combine_queries, TYPE_TSQUERY, (TYPE_TSQUERY, TYPE_TSQUERY, TYPE_INT4),
                 .variant = QUERY_PHRASE),
    SQL_OPERATOR("@>", query_contains, TYPE_BOOL, (TYPE_TSQUERY, TYPE_TSQUERY)),
    SQL_OPERATOR("<@", query_contains, TYPE_BOOL, (TYPE_TSQUERY, TYPE_TSQUERY), .variant = 1),
    SQL_FUNCTION("numnode", numnode, TYPE_INT4, (TYPE_TSQUERY)),
    SQL_FUNCTION("querytree", querytree, TYPE_TEXT, (TYPE_TSQUERY)),
    SQL_OPERATOR("||", concatenate, TYPE_TSVECTOR, (TYPE_TSVECTOR, TYPE_TSVECTOR)),
    SQL_FUNCTION("tsvector_concat", concatenate, TYPE_TSVECTOR, (TYPE_TSVECTOR, TYPE_TSVECTOR)),
    SQL_FUNCTION("length", length, TYPE_INT4, (TYPE_TSVECTOR)),
    SQL_FUNCTION("strip", edit_vector, TYPE_TSVECTOR, (TYPE_TSVECTOR), .variant = EDIT_STRIP),
    SQL_FUNCTION("setweight", edit_vector, TYPE_TSVECTOR, (TYPE_TSVECTOR, TYPE_CHAR), .variant = EDIT_WEIGHT),
    SQL_FUNCTION("setweight", edit_vector, TYPE_TSVECTOR, (TYPE_TSVECTOR, TYPE_CHAR, TYPE_TEXT_ARRAY),
                 .variant = EDIT_WEIGHT),
    SQL_FUNCTION("ts_delete", edit_vector, TYPE_TSVECTOR, (TYPE_TSVECTOR, TYPE_TEXT), .variant = EDIT_DELETE),
    SQL_FUNCTION("ts_delete", edit_vector, TYPE_TSVECTOR, (TYPE_TSVECTOR, TYPE_TEXT_ARRAY), .variant = EDIT_DELETE),
    SQL_FUNCTION("ts_filter", edit_vector, TYPE_TSVECTOR, (TYPE_TSVECTOR, TYPE_CHAR_ARRAY), .variant = EDIT_FILTER),
    SQL_FUNCTION("tsvector_to_array", to_array, TYPE_TEXT_ARRAY, (TYPE_TSVECTOR)),
    SQL_FUNCTION("array_to_tsvector", from_array, TYPE_TSVECTOR, (TYPE_TEXT_ARRAY)),
    SQL_SET("unnest", unnest, TYPE_RECORD, (TYPE_TSVECTOR), .columns = lexeme_columns),
    {0},
};
