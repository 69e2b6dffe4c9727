/* tokens.c - splits text into the tokens that PostgreSQL's default parser finds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each function named for a kind of token takes an offset, and returns where such a token ends, or 0 if there is none. */
#include <strings.h>
#include <unicode/uchar.h>

#include "base/hex.h"
#include "scalar/func/text/collator.h"
#include "scalar/search/words.h"

/* A longer token is not indexed. The bound keeps the time linear where many attempts fail late. */
enum { LOOK_AHEAD_BYTES = LEXEME_BYTES_MAX + 1 };

static int byte_at(const struct tokenizer *t, size_t at) { return at < t->text.n ? t->text.p[at] : 0; }
static bool is_one_of(int c, const char *set) { return c != 0 && strchr(set, c) != NULL; }
static bool is_plain(int c) { return ascii_is_letter(c) || ascii_is_digit(c); }

static bool letter_at(const struct tokenizer *t, size_t at)
{
    int c = byte_at(t, at);
    return c < 0x80 ? ascii_is_letter(c) : unicode_is_letter(utf8_decode(t->text.p + at));
}

static bool begins(const struct tokenizer *t, size_t at, const char *text)
{
    return t->text.n - at >= strlen(text) && strncasecmp((const char *)t->text.p + at, text, strlen(text)) == 0;
}

static size_t skip_digits(const struct tokenizer *t, size_t at)
{
    while (ascii_is_digit(byte_at(t, at))) at++;
    return at;
}

/* Letters, digits and combining marks. */
struct run {
    size_t end;
    bool letters, digits, foreign;
};

static struct run run_at(const struct tokenizer *t, size_t at)
{
    struct run run = {at};
    for (int c; (c = byte_at(t, run.end)) != 0; run.end += utf8_width((uint8_t)c)) {
        if (ascii_is_digit(c)) run.digits = true;
        else if (letter_at(t, run.end)) run.letters = true;
        else if (c < 0x80 || run.end == at ||
                 (U_GET_GC_MASK((UChar32)utf8_decode(t->text.p + run.end)) & U_GC_M_MASK) == 0)
            break;
        run.foreign |= c >= 0x80;
    }
    return run;
}

/* Labels that are joined by . - or _, of which the last follows a dot and has only letters, at least two. If it meets an @
 * after a label, it notes that in *out_at_sign. */
static size_t host(struct tokenizer *t, size_t start, size_t *out_at_sign)
{
    size_t end = 0, at = start;
    *out_at_sign = 0;
    for (bool after_dot = false; is_plain(byte_at(t, at)) && at - start < LOOK_AHEAD_BYTES; at++) {
        size_t label = at;
        while (ascii_is_letter(byte_at(t, at))) at++;
        if (after_dot && at - label >= 2 && !ascii_is_digit(byte_at(t, at))) end = at;
        while (is_plain(byte_at(t, at))) at++;
        if (byte_at(t, at) == '@') *out_at_sign = at;
        if (!is_one_of(byte_at(t, at), ".-_")) break;
        after_dot = byte_at(t, at) == '.';
    }
    t->work += at - start;
    return end != 0 && byte_at(t, end) == ':' && ascii_is_digit(byte_at(t, end + 1)) ? skip_digits(t, end + 1) : end;
}

static size_t url_path(const struct tokenizer *t, size_t at)
{
    size_t end = at + 1;
    if (byte_at(t, at) != '/') return 0;
    while (byte_at(t, end) > ' ' && byte_at(t, end) < 0x7f && !is_one_of(byte_at(t, end), "\"<>\\^`{|}")) end++;
    return end > at + 1 ? end : 0;
}

static bool starts_name(int c) { return is_plain(c) || c == '_'; }

/* From a slash, or from the dot before an extension. */
static size_t file_path(struct tokenizer *t, size_t start)
{
    size_t end = 0, at = start;
    while (is_one_of(byte_at(t, at), "/.") && at - start < LOOK_AHEAD_BYTES) {
        bool slash = byte_at(t, at++) == '/';
        if (slash && begins(t, at, "..")) {
            at += 2;
            if (byte_at(t, at) == 0 || byte_at(t, at) == '/' || ascii_is_space(byte_at(t, at))) end = at;
            if (byte_at(t, at) == '/') continue;
            break;
        }
        if (slash && is_one_of(byte_at(t, at), ".~") && byte_at(t, ++at) == '/') continue;
        if (!starts_name(byte_at(t, at))) break;
        while (starts_name(byte_at(t, at)) || byte_at(t, at) == '-') at++;
        end = at;
    }
    t->work += at - start;
    return end;
}

static size_t exponent(const struct tokenizer *t, size_t at)
{
    if (!is_one_of(byte_at(t, at), "eE")) return 0;
    at += is_one_of(byte_at(t, at + 1), "+-") ? 2 : 1;
    return ascii_is_digit(byte_at(t, at)) ? skip_digits(t, at) : 0;
}

/* From its first digit. With three parts or more it is a version, which has no exponent. */
static size_t number(const struct tokenizer *t, size_t at, size_t *out_parts)
{
    at = skip_digits(t, at);
    for (*out_parts = 1; byte_at(t, at) == '.' && ascii_is_digit(byte_at(t, at + 1)); ++*out_parts)
        at = skip_digits(t, at + 1);
    return *out_parts < 3 && exponent(t, at) != 0 ? exponent(t, at) : at;
}

static size_t entity(const struct tokenizer *t, size_t start)
{
    size_t at = start + 1, first;
    if (begins(t, at, "#x"))
        for (first = at += 2; hex_digit_value(byte_at(t, at)) >= 0;) at++;
    else if (byte_at(t, at) == '#') at = skip_digits(t, first = at + 1);
    else if (ascii_is_letter(byte_at(t, at)) || is_one_of(byte_at(t, at), ":_"))
        for (first = at; is_plain(byte_at(t, at)) || is_one_of(byte_at(t, at), ":_.-");) at++;
    else return 0;
    return at > first && byte_at(t, at) == ';' ? at + 1 : 0;
}

/* What follows the name of a tag. */
static size_t attributes(struct tokenizer *t, size_t at)
{
    for (int quote = 0, c; (c = byte_at(t, at)) != 0; at++, t->work++) {
        if (quote != 0 && c == '\\') at++;
        else if (quote != 0) quote = c == quote ? 0 : quote;
        else if (c == '>') return at + 1;
        else if (c == '\'' || c == '"') quote = c;
        else if (!is_plain(c) && !ascii_is_space(c) && !is_one_of(c, "=-_#/:.&?%~")) return 0;
    }
    return 0;
}

static size_t tag(struct tokenizer *t, size_t start)
{
    if (begins(t, start, "<!--")) {
        const uint8_t *end = memmem(t->text.p + start + 4, t->text.n - start - 4, "-->", 3);
        t->work += end != NULL ? 0 : t->text.n - start;
        return end != NULL ? (size_t)(end - t->text.p) + 3 : 0;
    }
    if (begins(t, start, "<!d") || begins(t, start, "<?x")) return attributes(t, start + 3);
    bool closes = byte_at(t, start + 1) == '/';
    size_t name = start + 1 + closes, at = name;
    if (!ascii_is_letter(byte_at(t, at)) && (closes || !is_one_of(byte_at(t, at), ":_"))) return 0;
    while (run_at(t, at).end != at || is_one_of(byte_at(t, at), ":_.-")) at = MAX(run_at(t, at).end, at + 1);
    if (begins(t, at, "/>")) return at + 2;
    if (byte_at(t, at) != '>' && !ascii_is_space(byte_at(t, at))) return 0;
    if ((at == name + 6 && begins(t, name, "script")) || (at == name + 5 && begins(t, name, "style")))
        t->in_script = !closes;
    return attributes(t, at);
}

static bool give_token(struct tokenizer *t, enum token_kind kind, size_t end, struct token *out)
{
    *out = (struct token){kind, bytes_of(t->text.p + t->at, end - t->at)};
    t->work += end - t->at;
    if (kind < TOKEN_COMPOUND_WORD) t->at = end;
    return true;
}

static bool give_part(struct tokenizer *t, enum token_kind kind, size_t end, bool of_address, struct token *out)
{
    give_token(t, kind, end, out);
    out->place = of_address ? TOKEN_IN_ADDRESS : TOKEN_IN_WORD;
    return true;
}

/* An email address, a host or a URL; false if there is none. */
static bool address(struct tokenizer *t, struct run first, struct token *out)
{
    size_t at_sign = 0, unused, end = first.foreign ? 0 : host(t, t->at, &at_sign);
    if (first.foreign && first.digits && byte_at(t, first.end) == '@') at_sign = first.end;
    size_t email_end = at_sign != 0 ? host(t, at_sign + 1, &unused) : 0;
    if (email_end != 0) return give_part(t, TOKEN_OTHER, email_end, true, out);
    if (end == 0) return false;
    t->path = end;
    t->url_end = url_path(t, end);
    return t->url_end != 0 ? give_token(t, TOKEN_COMPOUND_OTHER, t->url_end, out)
                           : give_part(t, TOKEN_OTHER, end, true, out);
}

static bool word_or_number(struct tokenizer *t, struct token *out)
{
    struct run run = run_at(t, t->at);
    int next = byte_at(t, run.end);
    bool starts_with_digit = ascii_is_digit(byte_at(t, t->at));
    size_t parts = 0, digits_end = skip_digits(t, t->at), end = starts_with_digit ? number(t, t->at, &parts) : 0;
    if (parts == 1 && end > digits_end) return give_token(t, TOKEN_NUMBER, end, out);
    if (is_one_of(next, ".-_@") && address(t, run, out)) return true;
    if (parts > 1 || (run.end == digits_end && (next != '/' || file_path(t, run.end) == 0)))
        return give_token(t, TOKEN_NUMBER, end, out);
    if (!run.digits && !run.foreign && begins(t, run.end, "://")) return give_token(t, TOKEN_MARKUP, run.end + 3, out);
    end = run.digits || !run.foreign ? file_path(t, run.end) : 0;
    if (end != 0) return give_token(t, TOKEN_OTHER, end, out);
    bool digits = run.digits;
    for (end = run.end; byte_at(t, end) == '-' && run_at(t, end + 1).letters; end = run_at(t, end + 1).end)
        digits |= run_at(t, end + 1).digits;
    if (end == run.end) return give_token(t, digits ? TOKEN_OTHER : TOKEN_WORD, end, out);
    t->parts_end = end;
    return give_token(t, digits ? TOKEN_COMPOUND_OTHER : TOKEN_COMPOUND_WORD, end, out);
}

/* A token that begins with punctuation; 0 if there is none. */
static size_t marked(struct tokenizer *t, enum token_kind *out_kind)
{
    size_t at = t->at, parts, end;
    *out_kind = TOKEN_OTHER;
    switch (byte_at(t, at)) {
    case '-':
    case '+':
        if (!ascii_is_digit(byte_at(t, at + 1))) return 0;
        end = number(t, at + 1, &parts);
        *out_kind = parts < 3 ? TOKEN_NUMBER : TOKEN_BLANK;
        return parts < 3 ? end : at + 1;
    case '&': *out_kind = TOKEN_MARKUP; return entity(t, at);
    case '/': return file_path(t, at);
    case '~':
        for (end = at + 1; starts_name(byte_at(t, end)) || (end > at + 1 && byte_at(t, end) == '-');) end++;
        if (end == at + 1) return byte_at(t, end) == '/' ? file_path(t, end) : 0;
        return MAX(end, file_path(t, end));
    case '.':
        if (byte_at(t, at + 1) != '.') return byte_at(t, at + 1) == '/' ? file_path(t, at + 1) : 0;
        if (byte_at(t, at + 2) == '/') return MAX(at + 2, file_path(t, at + 2));
        return byte_at(t, at + 2) == 0 || ascii_is_space(byte_at(t, at + 2)) ? at + 2 : 0;
    default: return 0;
    }
}

bool next_token(struct tokenizer *t, struct token *out)
{
    if (t->at >= t->text.n) return false;
    if (t->at < t->url_end) return give_part(t, TOKEN_OTHER, t->at < t->path ? t->path : t->url_end, true, out);
    int c = byte_at(t, t->at);
    if (t->parts_end != 0 && t->at <= t->parts_end) {
        struct run part = run_at(t, t->at);
        if (c == '-' && run_at(t, t->at + 1).end != t->at + 1) return give_token(t, TOKEN_BLANK, t->at + 1, out);
        if (t->at < t->parts_end && part.end > t->at)
            return give_part(t, part.digits ? TOKEN_OTHER : TOKEN_WORD, part.end, false, out);
    }
    enum token_kind kind = TOKEN_TAG;
    size_t end = c == '<' ? tag(t, t->at) : t->in_script ? 0 : marked(t, &kind);
    if (end != 0) return give_token(t, kind, end, out);
    if (!t->in_script && (ascii_is_digit(c) || letter_at(t, t->at))) return word_or_number(t, out);
    for (end = t->at + utf8_width((uint8_t)c); (c = byte_at(t, end)) != 0 && c != '<'; end += utf8_width((uint8_t)c))
        if (!t->in_script && (is_one_of(c, "-+&/") || ascii_is_digit(c) || letter_at(t, end))) break;
    return give_token(t, TOKEN_BLANK, end, out);
}

/* ---- types ---- */

static size_t count_of(struct bytes text, const char *set)
{
    size_t count = 0;
    for (size_t i = 0; i < text.n; i++) count += is_one_of(text.p[i], set);
    return count;
}

static enum token_type type_of_number(struct bytes text)
{
    if (count_of(text, "eE") != 0) return TOKEN_TYPE_SFLOAT;
    if (count_of(text, ".") != 0) return count_of(text, ".") == 1 ? TOKEN_TYPE_FLOAT : TOKEN_TYPE_VERSION;
    return ascii_is_digit(text.p[0]) ? TOKEN_TYPE_UINT : TOKEN_TYPE_INT;
}

enum token_type token_type_of(struct token token)
{
    struct bytes text = token.text;
    bool is_part = token.place == TOKEN_IN_WORD;
    switch (token.kind) {
    case TOKEN_BLANK: return TOKEN_TYPE_BLANK;
    case TOKEN_TAG: return TOKEN_TYPE_TAG;
    case TOKEN_MARKUP: return text.p[0] == '&' ? TOKEN_TYPE_ENTITY : TOKEN_TYPE_PROTOCOL;
    case TOKEN_NUMBER: return type_of_number(text);
    case TOKEN_COMPOUND_WORD: return text_is_ascii(text) ? TOKEN_TYPE_ASCIIHWORD : TOKEN_TYPE_HWORD;
    case TOKEN_COMPOUND_OTHER: return count_of(text, "/") != 0 ? TOKEN_TYPE_URL : TOKEN_TYPE_NUMHWORD;
    case TOKEN_WORD:
        if (text_is_ascii(text)) return is_part ? TOKEN_TYPE_ASCIIPART : TOKEN_TYPE_ASCIIWORD;
        return is_part ? TOKEN_TYPE_PART : TOKEN_TYPE_WORD;
    case TOKEN_OTHER: break;
    }
    if (token.place == TOKEN_IN_ADDRESS)
        return text.p[0] == '/' ? TOKEN_TYPE_URL_PATH : count_of(text, "@") != 0 ? TOKEN_TYPE_EMAIL : TOKEN_TYPE_HOST;
    return is_part ? TOKEN_TYPE_NUMPART : count_of(text, "/.~") != 0 ? TOKEN_TYPE_FILE : TOKEN_TYPE_NUMWORD;
}

static const struct {
    const char *alias, *description;
} types[TOKEN_TYPES] = {{0},
                        {"asciiword", "Word, all ASCII"},
                        {"word", "Word, all letters"},
                        {"numword", "Word, letters and digits"},
                        {"email", "Email address"},
                        {"url", "URL"},
                        {"host", "Host"},
                        {"sfloat", "Scientific notation"},
                        {"version", "Version number"},
                        {"hword_numpart", "Hyphenated word part, letters and digits"},
                        {"hword_part", "Hyphenated word part, all letters"},
                        {"hword_asciipart", "Hyphenated word part, all ASCII"},
                        {"blank", "Space symbols"},
                        {"tag", "XML tag"},
                        {"protocol", "Protocol head"},
                        {"numhword", "Hyphenated word, letters and digits"},
                        {"asciihword", "Hyphenated word, all ASCII"},
                        {"hword", "Hyphenated word, all letters"},
                        {"url_path", "URL path"},
                        {"file", "File or path name"},
                        {"float", "Decimal notation"},
                        {"int", "Signed integer"},
                        {"uint", "Unsigned integer"},
                        {"entity", "XML entity"}};

const char *token_type_alias(enum token_type type) { return types[type].alias; }
const char *token_type_description(enum token_type type) { return types[type].description; }
