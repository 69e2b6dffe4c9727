/* words.h - from text to lexemes: PostgreSQL's default parser, and the configurations that are built in.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants: indexes and generated columns store these results, so they must not change. */
#ifndef CAIRN_SCALAR_SEARCH_WORDS_H
#define CAIRN_SCALAR_SEARCH_WORDS_H

#include "scalar/search/configurations.h"
#include "scalar/search/lexemes.h"

/* ---- tokens.c ---- */

enum token_kind {
    TOKEN_BLANK,
    TOKEN_TAG,
    TOKEN_MARKUP, /* an XML entity, or the protocol of a URL */
    TOKEN_WORD,
    TOKEN_NUMBER,
    TOKEN_OTHER,          /* a word with digits, a host, a path or an email address */
    TOKEN_COMPOUND_WORD,  /* hyphenated. Its parts follow it */
    TOKEN_COMPOUND_OTHER, /* hyphenated with digits, or a URL. Its parts follow it */
};

struct token {
    enum token_kind kind;
    struct bytes text;
    enum { TOKEN_ALONE, TOKEN_IN_WORD, TOKEN_IN_ADDRESS } place; /* of a part, a host or an email address */
};
enum token_type token_type_of(struct token token);

/* Set `text`, and leave the rest zero. */
struct tokenizer {
    struct bytes text;
    size_t at;
    size_t parts_end;     /* of the hyphenated word whose parts are being given */
    size_t path, url_end; /* of the URL whose parts are */
    bool in_script;
    size_t work; /* rises by the bytes that were looked at; the caller may reset it */
};
bool next_token(struct tokenizer *tokenizer, struct token *out); /* false at the end */

/* ---- configurations.c ---- */

bool word_is_stop(const struct configuration *configuration, struct bytes lower_case);
struct bytes word_stem(struct arena *arena, const struct configuration *configuration, struct bytes word);

enum word_outcome { WORD_NONE /* it takes no position */, WORD_STOP, WORD_LEXEME };
enum word_outcome word_of_token(struct arena *arena, const struct configuration *configuration, struct token token,
                                struct bytes *out);

/* Adds the text's lexemes. *position is that of the word before the text, and then that of its last word. */
bool text_lexemes(struct sql_context *context, const struct configuration *configuration, struct bytes text,
                  size_t *position, struct occurrences *out);

/* The binary format of regconfig and regdictionary. */
bool oid_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out);
bool oid_send(struct sql_context *context, uint32_t type, struct value value, struct buf *out);

/* ---- unaccent.c ---- */

bool unaccent_prepare(struct sql_context *context); /* on this thread, before word_unaccent */
struct bytes word_unaccent(struct arena *arena, struct bytes word);

/* ---- text_search.c, rank.c, headline.c ---- */

extern const struct function text_search_functions[];

bool rank_by_frequency(struct call *call, const struct value *args, struct value *out);
bool rank_by_covers(struct call *call, const struct value *args, struct value *out);
bool make_headline(struct sql_context *context, const struct configuration *configuration, struct bytes text,
                   const struct query *query, struct bytes options, struct value *out);

#endif
