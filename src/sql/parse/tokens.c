/* tokens.c - cuts a SQL text into tokens, without parsing it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/parse/tokens.h"

#include "base/hash.h"
#include "base/status.h"

static bool is_digit(uint8_t c) { return c >= '0' && c <= '9'; }
static bool is_letter(uint8_t c) { return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '_' || c >= 0x80; }
static bool is_space(uint8_t c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\f'; }

static bool starts_with(struct bytes text, size_t at, const char *two)
{
    return at + 1 < text.n && text.p[at] == (uint8_t)two[0] && text.p[at + 1] == (uint8_t)two[1];
}

static size_t skip_line(struct bytes text, size_t at)
{
    while (at < text.n && text.p[at] != '\n' && text.p[at] != '\r') at++;
    return at;
}

static size_t skip_block_comment(struct bytes text, size_t at)
{
    size_t depth = 0;
    while (at < text.n) {
        if (starts_with(text, at, "/*")) {
            depth++;
            at += 2;
        } else if (starts_with(text, at, "*/")) {
            at += 2;
            if (--depth == 0) break;
        } else {
            at++;
        }
    }
    return at;
}

/* Two strings with only white space and line comments between them are one string, with the escapes of the first. */
static size_t skip_quoted(struct bytes text, size_t at, bool escapes)
{
    uint8_t quote = text.p[at++];
    while (at < text.n) {
        uint8_t c = text.p[at++];
        if (escapes && c == '\\') at++;
        if (c != quote) continue;
        size_t next = at;
        while (escapes && next < text.n && (is_space(text.p[next]) || starts_with(text, next, "--")))
            next = is_space(text.p[next]) ? next + 1 : skip_line(text, next);
        if (next >= text.n || text.p[next] != quote) return at;
        at = next + 1;
    }
    return text.n;
}

static size_t skip_dollar(struct bytes text, size_t at)
{
    size_t end = at + 1;
    if (end < text.n && is_letter(text.p[end]))
        while (end < text.n && (is_letter(text.p[end]) || is_digit(text.p[end]))) end++;
    if (end >= text.n || text.p[end] != '$') return at + 1;
    size_t tag_size = end + 1 - at;
    const uint8_t *close = memmem(text.p + end + 1, text.n - end - 1, text.p + at, tag_size);
    return close == NULL ? text.n : (size_t)(close - text.p) + tag_size;
}

static size_t token_end(struct bytes text, size_t at, enum sql_token_kind *out_kind)
{
    uint8_t c = text.p[at];
    size_t end = at + 1;
    *out_kind = SQL_SYMBOL;
    if ((c | 0x20) == 'e' && end < text.n && text.p[end] == '\'') {
        *out_kind = SQL_STRING;
        end = skip_quoted(text, end, true);
    } else if (is_letter(c)) {
        *out_kind = SQL_WORD;
        while (end < text.n && (is_letter(text.p[end]) || is_digit(text.p[end]) || text.p[end] == '$')) end++;
    } else if (is_digit(c)) {
        *out_kind = SQL_NUMBER;
        while (end < text.n && (is_digit(text.p[end]) || text.p[end] == '.')) end++;
    } else if (c == '\'' || c == '"') {
        *out_kind = c == '"' ? SQL_QUOTED_NAME : SQL_STRING;
        end = skip_quoted(text, at, false);
    } else if (c == '$' && end < text.n && is_digit(text.p[end])) { /* a dot after a parameter is no decimal point */
        *out_kind = SQL_PARAMETER;
        while (end < text.n && is_digit(text.p[end])) end++;
    } else if (c == '$') {
        end = skip_dollar(text, at);
        if (end != at + 1) *out_kind = SQL_STRING;
    }
    return end;
}

bool sql_next_token(struct bytes text, size_t *at, struct sql_token *out)
{
    size_t start = *at;
    while (start < text.n) {
        if (is_space(text.p[start])) start++;
        else if (starts_with(text, start, "--")) start = skip_line(text, start);
        else if (starts_with(text, start, "/*")) start = skip_block_comment(text, start);
        else break;
    }
    *at = start;
    if (start == text.n) return false;
    *at = token_end(text, start, &out->kind);
    out->text = bytes_of(text.p + start, *at - start);
    return true;
}

bool sql_take_words(struct bytes text, size_t *at, const char *words)
{
    struct sql_token token;
    size_t end = *at;
    while (*words != 0) {
        size_t length = strcspn(words, " ");
        if (!sql_next_token(text, &end, &token) || token.text.n != length ||
            strncasecmp(words, (const char *)token.text.p, length) != 0)
            return false;
        words += length + (words[length] != 0);
    }
    *at = end;
    return true;
}

static uint32_t highest_parameter(struct bytes text)
{
    uint32_t highest = 0;
    struct sql_token token;
    if (text.n == 0 || memchr(text.p, '$', text.n) == NULL) return 0;
    for (size_t at = 0; sql_next_token(text, &at, &token);) {
        uint32_t number = 0;
        for (size_t i = 1; token.kind == SQL_PARAMETER && i < MIN(token.text.n, (size_t)8); i++)
            number = 10 * number + (token.text.p[i] - '0');
        highest = MAX(highest, number);
    }
    return highest;
}

static void put_parameter(uint32_t number, struct buf *out)
{
    uint8_t text[11], *first = text + sizeof text;
    for (; number != 0; number /= 10) *--first = (uint8_t)('0' + number % 10);
    *--first = '$';
    buf_put(out, first, (size_t)(text + sizeof text - first));
}

bool sql_token_among(struct sql_token token, const char *words)
{
    if (token.text.p == NULL) return false; /* before the first token */
    for (size_t length; *words != 0; words += length + (words[length] != 0)) {
        length = strcspn(words, " ");
        if (token.text.n == length && strncasecmp(words, (const char *)token.text.p, length) == 0) return true;
    }
    return false;
}

bool sql_precedes_operand(struct sql_token token)
{
    if (token.kind == SQL_SYMBOL) return token.text.n == 0 || (token.text.p[0] != ')' && token.text.p[0] != ']');
    return sql_token_among(token,
                           "select where and or not case when then else between symmetric limit offset having on by "
                           "default returning distinct from for to");
}

/* Extends a token that begins a number to all of it, with its sign and its exponent. */
static void complete_number(struct bytes text, size_t *at, struct sql_token last, struct sql_token *token)
{
    size_t start = *at - token->text.n, end = start;
    if (text.p[end] == '-' && sql_precedes_operand(last))
        for (end++; end < text.n && is_space(text.p[end]);) end++;
    if (end < text.n && text.p[end] == '.') end++;
    if (end == text.n || !is_digit(text.p[end])) return;
    while (end < text.n && (is_digit(text.p[end]) || text.p[end] == '.' || is_letter(text.p[end]) ||
                            ((text.p[end] == '-' || text.p[end] == '+') && (text.p[end - 1] | 0x20) == 'e')))
        end++;
    *token = (struct sql_token){SQL_NUMBER, bytes_of(text.p + start, end - start)};
    *at = end;
}

/* A number is one token here. */
struct cursor {
    struct bytes text;
    size_t at;
    struct sql_token token; /* the last one */
};

static bool advance(struct cursor *c)
{
    struct sql_token last = c->token;
    if (!sql_next_token(c->text, &c->at, &c->token)) return false;
    complete_number(c->text, &c->at, last, &c->token);
    return true;
}

static bool is_symbol(struct sql_token token, char symbol)
{
    return token.kind == SQL_SYMBOL && token.text.n == 1 && token.text.p[0] == (uint8_t)symbol;
}

static bool is_constant(struct sql_token token) { return token.kind == SQL_NUMBER || token.kind == SQL_STRING; }

static bool is_value(struct sql_token token)
{
    return is_constant(token) || token.kind == SQL_PARAMETER || sql_token_among(token, "null true false default");
}

/* ---- lists ---- */

enum { ITEM_TOKENS_MAX = 4096 };

static bool begins_list(struct sql_token last, struct sql_token token)
{
    return sql_token_among(token, "values") || (is_symbol(token, '(') && sql_token_among(last, "in")) ||
           (is_symbol(token, '[') && sql_token_among(last, "array"));
}

static bool ends_item(struct cursor c)
{
    return !advance(&c) || is_symbol(c.token, ',') || is_symbol(c.token, ')') || is_symbol(c.token, ']');
}

struct item {
    size_t tokens;  /* 0: it is too long, or there is none */
    uint64_t shape; /* the hash of its tokens, in which all values are alike */
};

/* Moves past a list's item. A row of VALUES ends with its parenthesis. */
static struct item read_item(struct cursor *c, bool is_row)
{
    struct item item = {0};
    for (int depth = 0; depth != 0 || !((is_row && item.tokens != 0) || ends_item(*c));) {
        if (item.tokens++ == ITEM_TOKENS_MAX || !advance(c)) return (struct item){0};
        item.shape = hash64(is_value(c->token) ? BYTES_LIT("$") : c->token.text, item.shape);
        depth += is_symbol(c->token, '(') || is_symbol(c->token, '[');
        depth -= is_symbol(c->token, ')') || is_symbol(c->token, ']');
    }
    return item;
}

struct list_fold {
    struct item first;
    size_t tokens_left; /* of the first item; 0 outside one */
    bool has_rows;
};

/* Moves past a comma and an item that differs from the first only in its values. */
static bool skip_like_item(struct cursor *c, const struct list_fold *list)
{
    struct cursor next = *c;
    if (list->first.tokens == 0 || !advance(&next) || !is_symbol(next.token, ',') ||
        read_item(&next, list->has_rows).shape != list->first.shape)
        return false;
    *c = next;
    return true;
}

/* After each token. A list within the first item of another is not looked at, so no token is read more than a few times. */
static void fold_list(struct list_fold *list, struct sql_token last, struct cursor *c, struct buf *out)
{
    if (list->tokens_left == 0 && begins_list(last, c->token)) {
        struct cursor start = *c, item = *c;
        if (!advance(&start) || sql_token_among(start.token, "select with values")) return;
        list->has_rows = c->token.kind == SQL_WORD;
        list->first = read_item(&item, list->has_rows);
        list->tokens_left = list->first.tokens != 0 ? list->first.tokens : ITEM_TOKENS_MAX;
    } else if (list->tokens_left != 0 && --list->tokens_left == 0 && skip_like_item(c, list)) {
        while (skip_like_item(c, list)) continue;
        buf_put_bytes(out, BYTES_LIT(" /*, ... */"));
    }
}

static void normalize(struct bytes text, size_t bytes_max, bool folds_lists, struct buf *out)
{
    uint32_t parameters = highest_parameter(text);
    size_t start = out->n;
    struct list_fold list = {0};
    struct cursor c = {text, .token = {SQL_SYMBOL}};
    for (struct sql_token last = c.token; out->n - start < bytes_max && advance(&c); last = c.token) {
        if (is_symbol(c.token, ';') && c.at == text.n) break;
        if (last.text.n != 0 && last.text.p + last.text.n != c.token.text.p) buf_put_u8(out, ' ');
        if (is_constant(c.token)) put_parameter(++parameters, out);
        else buf_put_bytes(out, c.token.text);
        if (folds_lists) fold_list(&list, last, &c, out);
    }
}

void sql_normalize(struct bytes text, size_t bytes_max, struct buf *out) { normalize(text, bytes_max, false, out); }
void sql_generalize(struct bytes text, size_t bytes_max, struct buf *out) { normalize(text, bytes_max, true, out); }
