/* lexer.c - splits the text of a PL/pgSQL body into tokens.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/procedure/lexer.h"

#include "env/fiber.h"
#include "scalar/value/value.h"

struct lexer {
    const char *text; /* ends with a zero */
    size_t at;
    struct arena *arena;
    struct sql_error *err;
};

static bool is_digit(char c) { return c >= '0' && c <= '9'; }
static bool is_letter(char c) { return ((c | 32) >= 'a' && (c | 32) <= 'z') || c == '_' || (c & 0x80) != 0; }

static bool skip_blanks(struct lexer *lexer)
{
    const char *p = lexer->text + lexer->at;
    for (size_t depth = 0;;) {
        if (p[0] == '/' && p[1] == '*') {
            depth++;
            p += 2;
        } else if (depth > 0 && p[0] == '*' && p[1] == '/') {
            depth--;
            p += 2;
        } else if (depth > 0) {
            if (*p++ == 0) return sql_fail(lexer->err, "42601", "unterminated /* comment");
        } else if (p[0] == '-' && p[1] == '-') {
            p += strcspn(p, "\r\n");
        } else if (*p != 0 && strchr(" \t\r\n\f", *p) != NULL) {
            p++;
        } else {
            lexer->at = (size_t)(p - lexer->text);
            return true;
        }
    }
}

/* The end of what the quote at `p` opens, or NULL. */
static const char *after_quotes(const char *p, bool has_escapes)
{
    for (char quote = *p++; *p != 0; p++) {
        if ((has_escapes && *p == '\\' && p[1] != 0) || (*p == quote && p[1] == quote)) p++;
        else if (*p == quote) return p + 1;
    }
    return NULL;
}

/* The length of the $tag$ at `p`, or 0. */
static size_t dollar_tag(const char *p)
{
    size_t length = 1;
    if (*p != '$' || is_digit(p[1])) return 0;
    while (is_letter(p[length]) || is_digit(p[length])) length++;
    return p[length] == '$' ? length + 1 : 0;
}

static const char *name_of(struct lexer *lexer, const char *p, const char *end, bool quoted)
{
    char *name = arena_alloc(lexer->arena, (size_t)(end - p) + 1);
    size_t length = 0;
    for (p += quoted; p < end - quoted; p += 1 + (*p == '"'))
        name[length++] = (char)(!quoted && *p >= 'A' && *p <= 'Z' ? *p | 32 : *p);
    name[length] = 0;
    while (length > SQL_NAME_MAX || (name[length] & 0xc0) == 0x80) length--;
    name[length] = 0;
    return name;
}

static const char *read_token(struct lexer *lexer, const char *p, struct token *token)
{
    const char *end = p + 1;
    size_t tag = dollar_tag(p);
    token->kind = TOKEN_STRING;
    if (*p == '\'') return after_quotes(p, false);
    if ((*p | 32) == 'e' && p[1] == '\'') return after_quotes(p + 1, true);
    if (tag != 0) {
        end = strstr(p + tag, arena_string(lexer->arena, bytes_of(p, tag)));
        return end != NULL ? end + tag : NULL;
    }
    if (*p == '"') {
        token->kind = TOKEN_QUOTED;
        end = after_quotes(p, false);
        if (end != NULL) token->text = name_of(lexer, p, end, true);
    } else if (is_letter(*p) || (*p == '$' && is_digit(p[1]))) {
        token->kind = TOKEN_WORD;
        while (is_digit(*end) || (*p != '$' && (is_letter(*end) || *end == '$'))) end++;
        token->text = name_of(lexer, p, end, false);
    } else if (is_digit(*p)) {
        token->kind = TOKEN_NUMBER;
        while (is_digit(*end) || (*end == '.' && end[1] != '.')) end++;
    } else {
        token->kind = TOKEN_SYMBOL;
        end += (*p == p[1] && strchr(".<>:", *p) != NULL) || (*p == ':' && p[1] == '=') || (*p == '=' && p[1] == '>');
        token->text = arena_string(lexer->arena, bytes_of(p, (size_t)(end - p)));
    }
    return end;
}

static bool fail_unterminated(const struct lexer *lexer)
{
    const char *rest = lexer->text + lexer->at;
    const char *what = *rest == '"' ? "quoted identifier" : *rest == '$' ? "dollar-quoted string" : "quoted string";
    sql_error_set(lexer->err, "42601", "unterminated %s at or near \"%s\"", what, rest);
    return sql_at(lexer->err, (int)lexer->at);
}

void body_pause(void)
{
    if (fiber_current() != NULL) fiber_yield();
}

bool body_split(struct bytes body, struct arena *arena, const struct token **out, struct sql_error *err)
{
    if (body.n > BODY_BYTES_MAX)
        return sql_fail(err, "54000", "the body of a routine is longer than %d bytes", BODY_BYTES_MAX);
    struct lexer lexer = {arena_string(arena, body), 0, arena, err};
    struct token *tokens = NULL;
    int line = 1;
    for (size_t count = 0, counted = 0;; count++) {
        if (!skip_blanks(&lexer) || !arena_check(arena, 0, err)) return false;
        if (count % 1024 == 1023) body_pause();
        for (; counted < lexer.at; counted++) line += lexer.text[counted] == '\n';
        tokens = arena_grow(arena, tokens, count, sizeof *tokens);
        tokens[count] = (struct token){TOKEN_END, line, lexer.at, lexer.at, ""};
        if (lexer.text[lexer.at] == 0) break;
        const char *end = read_token(&lexer, lexer.text + lexer.at, &tokens[count]);
        if (end == NULL) return fail_unterminated(&lexer);
        lexer.at = tokens[count].end = (size_t)(end - lexer.text);
    }
    *out = tokens;
    return true;
}
