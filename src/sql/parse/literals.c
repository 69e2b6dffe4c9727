/* literals.c - see literals.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/parse/literals.h"

#include "base/buf_array.h"
#include "base/status.h"

enum { NUMBER_BYTES_MAX = 40, DEPTH_MAX = 32 };

enum bracket {
    BRACKET_GROUP, /* around an expression; or there is none */
    BRACKET_ROW,   /* after VALUES */
    BRACKET_OTHER, /* its literals stay, at any depth */
};

struct reading {
    struct bytes text;
    struct sql_token last;
    enum bracket brackets[DEPTH_MAX + 1];
    size_t depth;
    bool in_values; /* the last word outside brackets was VALUES */
    bool in_order;  /* ORDER BY has begun */
};

static bool is_symbol(struct sql_token token, const char *symbols)
{
    return token.kind == SQL_SYMBOL && token.text.n == 1 && token.text.p[0] != 0 &&
           strchr(symbols, token.text.p[0]) != NULL;
}

static enum bracket kind_of_bracket(const struct reading *r, struct sql_token opening)
{
    if (r->brackets[r->depth] == BRACKET_OTHER || is_symbol(opening, "[")) return BRACKET_OTHER;
    if (r->in_values && r->depth == 0) return BRACKET_ROW;
    return is_symbol(r->last, "(,=<>+-*") || sql_token_among(r->last, "where and or") ? BRACKET_GROUP : BRACKET_OTHER;
}

/* The least value of a type is written as the negative of a number that needs the next type. */
static bool is_plain_number(struct bytes number)
{
    const uint8_t *dot = memchr(number.p, '.', number.n);
    if (dot != NULL) return memrchr(number.p, '.', number.n) == dot && number.n <= NUMBER_BYTES_MAX;
    while (number.n > 1 && number.p[0] == '0') number = bytes_of(number.p + 1, number.n - 1);
    return number.n <= NUMBER_BYTES_MAX && !bytes_equal(number, BYTES_LIT("2147483648")) &&
           !bytes_equal(number, BYTES_LIT("9223372036854775808"));
}

/* `end` is where the token ends. What follows must not continue it, nor be something that only a parameter can have. */
static bool may_be_parameter(const struct reading *r, struct sql_token token, size_t end)
{
    enum bracket bracket = r->brackets[r->depth];
    bool is_plain = token.kind == SQL_NUMBER ? is_plain_number(token.text)
                                             : token.kind == SQL_STRING && token.text.p[0] == '\'';
    if (!is_plain || r->in_order || bracket == BRACKET_OTHER ||
        !(is_symbol(r->last, "=<>+-*") || (bracket == BRACKET_ROW && is_symbol(r->last, "(,"))))
        return false;
    struct sql_token next;
    if (!sql_next_token(r->text, &end, &next)) return true;
    bool adjoins = next.text.p == token.text.p + token.text.n;
    return next.kind == SQL_WORD ? !adjoins : next.kind == SQL_SYMBOL && !is_symbol(next, ".[$");
}

/* An unclosed string ends with the text. Each quote inside a closed one is doubled. */
static bool is_closed(struct bytes string)
{
    size_t quotes = 0;
    for (size_t i = 0; i < string.n; i++) quotes += string.p[i] == '\'';
    return quotes % 2 == 0;
}

/* False if the statement gets no general text. The expressions of GROUP BY and DISTINCT must equal others, literals included. */
static bool follow(struct reading *r, struct sql_token token)
{
    if (token.kind == SQL_PARAMETER || is_symbol(r->last, ";")) return false;
    if (is_symbol(token, "([")) {
        if (r->depth == DEPTH_MAX) return false;
        r->brackets[r->depth + 1] = kind_of_bracket(r, token);
        r->depth++;
    } else if (is_symbol(token, ")]")) {
        if (r->depth-- == 0) return false;
    } else if (token.kind == SQL_WORD) {
        if (sql_token_among(token, "group distinct join")) return false;
        if (r->depth == 0) r->in_values = sql_token_among(token, "values");
        r->in_order |= sql_token_among(token, "order");
    }
    return true;
}

bool sql_take_literals(struct bytes text, struct buf *out_general, struct buf *out_literals)
{
    struct reading r = {text};
    struct sql_token token;
    size_t at = 0, copied = 0, count = 0;
    if (!sql_next_token(text, &at, &r.last) || !sql_token_among(r.last, "select insert update delete")) return false;
    for (; sql_next_token(text, &at, &token); r.last = token) {
        if (!follow(&r, token)) return false;
        if (!may_be_parameter(&r, token, at)) continue;
        if (count == LITERALS_MAX || !is_closed(token.text)) return false;
        buf_put(out_general, text.p + copied, at - token.text.n - copied);
        buf_printf(out_general, "$%zu", ++count);
        buf_put(out_literals, &token, sizeof token);
        copied = at;
    }
    buf_put(out_general, text.p + copied, text.n - copied);
    return count != 0;
}

void sql_unquote(struct sql_token string, struct buf *out)
{
    ASSERT(string.kind == SQL_STRING && string.text.n >= 2);
    for (size_t i = 1; i + 1 < string.text.n; i += 1 + (string.text.p[i] == '\'')) buf_put_u8(out, string.text.p[i]);
}
