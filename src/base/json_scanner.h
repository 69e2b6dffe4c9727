/* json_scanner.h - the tokens of JSON text (RFC 8259), for the parsers of SQL, MongoDB and Redis.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    knows blanks, numbers, the characters of strings, and escapes. Each parser builds its own values, and words its
 *             own errors. The scanner does not check UTF-8.
 * Ownership:  it borrows the text.
 * Threading:  pure.
 * Invariants: Redis's logged ops parse with it, and their errors quote the text at `at`. So neither what it accepts nor where
 *             it stops may change. */
#ifndef CAIRN_BASE_JSON_SCANNER_H
#define CAIRN_BASE_JSON_SCANNER_H

#include "base/bytes.h"

struct json_scanner {
    struct bytes text;
    size_t at; /* of the next byte */
};

/* -1 at the end. */
static inline int json_scan_peek(const struct json_scanner *s) { return s->at < s->text.n ? s->text.p[s->at] : -1; }

static inline struct bytes json_scan_since(const struct json_scanner *s, size_t start)
{
    return bytes_of(s->text.p + start, s->at - start);
}

/* These two take nothing if something else comes next. */
static inline bool json_scan_byte(struct json_scanner *s, int byte)
{
    if (json_scan_peek(s) != byte) return false;
    s->at++;
    return true;
}

static inline bool json_scan_word(struct json_scanner *s, const char *word)
{
    size_t length = strlen(word);
    if (s->text.n - s->at < length || memcmp(s->text.p + s->at, word, length) != 0) return false;
    s->at += length;
    return true;
}

static inline void json_scan_blanks(struct json_scanner *s)
{
    for (int c = json_scan_peek(s); c == ' ' || c == '\n' || c == '\t' || c == '\r'; c = json_scan_peek(s)) s->at++;
}

/* Takes the bytes of a string up to the next `quote`, backslash or control character. */
static inline struct bytes json_scan_plain(struct json_scanner *s, int quote)
{
    size_t start = s->at, at = start;
    while (at < s->text.n && s->text.p[at] >= ' ' && s->text.p[at] != quote && s->text.p[at] != '\\') at++;
    s->at = at;
    return json_scan_since(s, start);
}

/* Takes what follows a backslash, and gives its UTF-16 code unit. After a failure it has taken at most the u. */
bool json_scan_escape(struct json_scanner *s, uint32_t *out_unit);
/* Makes a code point of that unit. For a high surrogate it takes the next escape. False: the surrogate has no partner. */
bool json_scan_code_point(struct json_scanner *s, uint32_t *unit);

enum json_number_scan { JSON_SCAN_NUMBER, JSON_SCAN_NO_NUMBER, JSON_SCAN_DIGIT_MISSING /* after the point or the e */ };

/* After a failure it stands where a digit should be. */
enum json_number_scan json_scan_number(struct json_scanner *s);

#endif
