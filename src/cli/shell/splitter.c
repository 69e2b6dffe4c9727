/* splitter.c - finds where statements end, by PostgreSQL's lexical rules with standard_conforming_strings on.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/splitter.h"

#include <fnmatch.h>
#include <stdio.h>

#include "base/status.h"

static bool is_letter(uint8_t c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c >= 0x80; }
static bool is_alphanumeric(uint8_t c) { return is_letter(c) || (c >= '0' && c <= '9'); }
static bool is_blank(uint8_t c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
static bool is(const char *a, const char *b) { return strcmp(a, b) == 0; }
static bool looks_like(const struct splitter *s, const char *pattern) { return fnmatch(pattern, s->outline, 0) == 0; }

static bool begins_with(struct bytes text, struct bytes prefix)
{
    return text.n >= prefix.n && memcmp(text.p, prefix.p, prefix.n) == 0;
}

void splitter_reset(struct splitter *splitter)
{
    buf_deinit(&splitter->text);
    buf_deinit(&splitter->delimiter);
    *splitter = (struct splitter){0};
}

static void count_blocks(struct splitter *s, const char *word)
{
    if (is(word, "atomic") && is(s->previous, "begin") &&
        (looks_like(s, "create *function *") || looks_like(s, "create *procedure *")))
        s->blocks++;
    if (s->blocks == 0 || is(s->previous, ".") || is(s->previous, "as")) return; /* there, any word is a name */
    s->blocks += is(word, "case");
    s->blocks -= is(word, "end");
}

static void note_token(struct splitter *s, struct bytes token)
{
    char word[sizeof s->previous] = "";
    for (size_t i = 0; i < MIN(token.n, sizeof word - 1); i++)
        word[i] = (char)(token.p[i] >= 'A' && token.p[i] <= 'Z' ? token.p[i] + 32 : token.p[i]);
    if (s->parentheses == 0) {
        size_t used = strlen(s->outline);
        count_blocks(s, word);
        snprintf(s->outline + used, sizeof s->outline - used, "%s ", word);
    }
    memcpy(s->previous, word, sizeof word);
}

/* The steps return how many bytes they have taken. */
static size_t step_token(struct splitter *s, struct bytes rest)
{
    uint8_t c = rest.p[0];
    size_t size = 1;
    if (c != '\'') s->has_escapes = false; /* a string that follows a string continues it */
    if ((c == 'e' || c == 'E') && rest.n > 1 && rest.p[1] == '\'') {
        s->has_escapes = true;
    } else if (is_letter(c)) {
        while (size < rest.n && (is_alphanumeric(rest.p[size]) || rest.p[size] == '$')) size++;
    } else if (c == '\'' || c == '"') {
        s->place = c == '"' ? IN_NAME : IN_STRING;
    } else if (c == '$') {
        size_t end = 1;
        while (end < rest.n && is_letter(rest.p[1]) && is_alphanumeric(rest.p[end])) end++;
        if (end < rest.n && rest.p[end] == '$') {
            size = end + 1;
            buf_clear(&s->delimiter);
            buf_put(&s->delimiter, rest.p, size);
            s->place = IN_DOLLAR_STRING;
        }
    }
    s->parentheses += c == '(';
    note_token(s, bytes_of(rest.p, size));
    s->parentheses -= c == ')' && s->parentheses != 0;
    return size;
}

static size_t step_quoted(struct splitter *s, struct bytes rest)
{
    struct bytes end = s->place == IN_DOLLAR_STRING ? buf_view(&s->delimiter)
                                                    : bytes_str(s->place == IN_NAME ? "\"" : "'");
    for (size_t at = 0; at < rest.n; at++) {
        if (rest.p[at] == '\\' && s->has_escapes) {
            at++;
        } else if (rest.p[at] == end.p[0] && begins_with(bytes_of(rest.p + at, rest.n - at), end)) {
            s->place = IN_CODE;
            return at + end.n;
        }
    }
    return rest.n;
}

/* Blanks and comments; 0 at anything else. */
static size_t step_space(struct splitter *s, struct bytes rest)
{
    if (begins_with(rest, BYTES_LIT("/*"))) {
        s->comments++;
        s->place = IN_COMMENT;
        return 2;
    }
    if (s->place != IN_COMMENT) return begins_with(rest, BYTES_LIT("--")) ? rest.n : is_blank(rest.p[0]);
    if (!begins_with(rest, BYTES_LIT("*/"))) return 1;
    if (--s->comments == 0) s->place = IN_CODE;
    return 2;
}

enum split_event splitter_feed(struct splitter *splitter, struct bytes *line, uint64_t line_number)
{
    struct splitter *s = splitter;
    while (line->n != 0) {
        if (s->text.n == 0 && s->place == IN_CODE) s->line = line_number;
        size_t size = s->place == IN_CODE || s->place == IN_COMMENT ? step_space(s, *line) : step_quoted(s, *line);
        if (size == 0 && line->p[0] == '\\') return SPLIT_COMMAND;
        bool ends = size == 0 && line->p[0] == ';' && s->parentheses == 0 && s->blocks == 0;
        bool is_token = size == 0 && !ends;
        if (size == 0) size = ends ? 1 : step_token(s, *line);
        if (is_token || s->text.n != 0) buf_put(&s->text, line->p, size);
        *line = bytes_of(line->p + size, line->n - size);
        if (ends && s->text.n != 0) return SPLIT_STATEMENT;
    }
    return SPLIT_NEEDS_LINE;
}

bool splitter_finish(struct splitter *splitter)
{
    /* A comment that is never closed may hide statements, so the node must see it, and refuse it. */
    if (splitter->place == IN_COMMENT && splitter->text.n == 0) buf_put_bytes(&splitter->text, BYTES_LIT("/*"));
    return splitter->text.n != 0;
}

enum split_control splitter_control(const struct splitter *splitter)
{
    if (looks_like(splitter, "begin *") || looks_like(splitter, "start transaction *")) return SPLIT_BEGINS;
    if (looks_like(splitter, "commit *") || looks_like(splitter, "end *")) return SPLIT_COMMITS;
    if (looks_like(splitter, "abort *") || (looks_like(splitter, "rollback *") && !looks_like(splitter, "* to *")))
        return SPLIT_ROLLS_BACK;
    return looks_like(splitter, "set local *") ? SPLIT_SETS_LOCALLY : SPLIT_NO_CONTROL;
}
