/* lexemes.h - tsvector and tsquery: their stored forms, and how they are built and matched.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: all that is built lies in the context's arena. A lexeme that is read points into its value.
 * Errors:    false or NULL, with the context's error filled. */
#ifndef CAIRN_SCALAR_SEARCH_LEXEMES_H
#define CAIRN_SCALAR_SEARCH_LEXEMES_H

#include "base/status.h"
#include "scalar/func/support.h"

enum {
    LEXEME_BYTES_MAX = 2046,
    TEXT_BYTES_MAX = (1 << 20) - 1, /* of all lexemes of one value */
    POSITION_MAX = (1 << 14) - 1,
    POSITIONS_MAX = 256, /* of one lexeme */
    WEIGHT_SHIFT = 14,   /* a position has its weight above these bits: 0 for D, up to 3 for A */
    QUERY_DEPTH_MAX = 100,
};

/* ---- tsvector.c ---- */

struct lexeme {
    struct bytes text;
    const uint8_t *positions; /* read them with lexeme_position */
    size_t position_count;
};
static inline unsigned lexeme_position(struct lexeme lexeme, size_t i) { return get_u16(lexeme.positions + 2 * i); }

size_t tsvector_count(struct value vector);
struct lexeme tsvector_at(struct value vector, size_t number); /* in the order of their bytes */
size_t tsvector_seek(struct value vector, struct bytes text);  /* the first lexeme that is not less */

/* Zero is empty. It borrows the texts. */
struct occurrences {
    struct occurrence {
        struct bytes text;
        unsigned position; /* with its weight; 0: none */
    } * items;
    size_t count;
};
bool occurrences_add(struct sql_context *context, struct occurrences *list, struct bytes text, unsigned position);
bool tsvector_make(struct sql_context *context, struct occurrences list, size_t positions_max, struct value *out);
int weight_of_letter(int letter); /* -1 if it is none */

/* Takes a lexeme, which may be quoted, off the text. It ends at white space or at one of `stops`. False: bad syntax. */
bool take_lexeme(struct arena *arena, struct bytes *text, const char *stops, struct bytes *out);
void put_lexeme(struct bytes text, struct buf *out);

/* ---- tsquery.c ---- */

/* These numbers are stored. A higher one binds more tightly. */
enum query_kind { QUERY_OR = 1, QUERY_AND, QUERY_PHRASE, QUERY_NOT, QUERY_LEXEME, QUERY_STOP_WORD };

/* A chain of one operator is one node, so that a long query is not deep. NULL is the empty query. */
struct query {
    enum query_kind kind;
    struct bytes text;
    unsigned weights; /* a bit for each weight that may match; 0: all */
    bool prefix;
    struct operand {
        struct query *query;
        unsigned distance; /* in a phrase: from the operand before */
    } * operands;
    size_t count;
};

struct query *query_leaf(struct arena *arena, enum query_kind kind, struct bytes text);
struct query *query_not(struct arena *arena, struct query *operand);
/* Either may be NULL. It may change `left`. */
struct query *query_join(struct arena *arena, enum query_kind kind, unsigned distance, struct query *left,
                         struct query *right);
bool tsquery_make(struct sql_context *context, struct query *query, struct value *out); /* leaves out stop words */
struct query *tsquery_read(struct arena *arena, struct value value);
void query_print(const struct query *query, struct buf *out);
/* PostgreSQL orders nodes by their rank, and lexemes by their checksums, as signed numbers with the highest first. */
uint8_t query_kind_rank(enum query_kind kind);
uint32_t lexeme_checksum(struct bytes text);

/* Turns what is written as one operand into what stands for it. */
struct operand_reader {
    bool (*read)(struct sql_context *context, const void *ctx, struct query *written, struct query **out);
    const void *ctx;
};
bool query_parse(struct sql_context *context, struct bytes text, struct operand_reader reader, struct query **out);

/* ---- match.c ---- */

struct positions {
    uint16_t *items; /* rising, and without weights */
    size_t count;
};

/* What a query is matched with. `find` says whether it has a lexeme and, if `out` is not NULL, where. */
enum presence { ABSENT, PRESENT, SOMEWHERE /* it is there, but has no positions */ };
struct matcher {
    struct sql_context *context;
    enum presence (*find)(struct matcher *matcher, const struct query *lexeme, struct positions *out);
    bool failed;
};
bool query_matches(struct matcher *matcher, const struct query *query); /* false also if it has failed */
bool tsvector_matches(struct sql_context *context, struct value vector, const struct query *query, bool *out);

static inline bool lexeme_is_wanted(const struct query *wanted, struct bytes text)
{
    return (wanted->prefix ? text.n >= wanted->text.n : text.n == wanted->text.n) &&
           bytes_equal(bytes_of(text.p, wanted->text.n), wanted->text);
}
static inline bool weight_is_wanted(const struct query *wanted, unsigned position)
{
    return wanted->weights == 0 || (wanted->weights >> (position >> WEIGHT_SHIFT) & 1) != 0;
}

struct query_leaves {
    const struct query **items;
    size_t count;
};
void query_list_leaves(struct arena *arena, const struct query *query, struct query_leaves *out);

#endif
