/* regex_classes.c - PostgreSQL's character classes and word boundaries, spelled for PCRE2.
 * SPDX-License-Identifier: Apache-2.0
 *
 * PostgreSQL asks the C library what a letter is, and that follows Unicode's property Alphabetic. PCRE2's own classes follow
 * the general categories, which leave out the vowel signs of Indic scripts and take in fractions. So from
 * EDITION_UNICODE_CLASSES on, each class is spelled out.
 *
 * No spelling has an alternative or a quantifier, as those would change which match and which groups a pattern prefers. */
#include "scalar/func/regex/regex_internal.h"
#include "scalar/value/scalar.h"

/* Each list of members begins and ends with a class of PCRE2, so a hyphen beside it stays an error and makes no range. */
#define NOTHING "\\p{Cs}" /* surrogates, which no text has */
#define ALNUM   "\\p{Alphabetic}0-9A-Za-z\\p{Nd}"
#define WORD    "\\p{Alphabetic}0-9A-Z_a-z\\p{Nd}"
#define VISIBLE "\\p{L}\\p{M}\\p{N}\\p{P}\\p{S}\\p{Cf}\\p{Co}"
#define SPACES  " \\u1680\\u2000-\\u2006\\u2008-\\u200a\\u205f\\u3000" /* all but those that forbid a line break */
/* They count as letters, because only those of ASCII may be digits. PCRE2 can't subtract those from \p{Nd}. */
#define OTHER_DIGITS                                                                                            \
    "\u0660-\u0669\u06f0-\u06f9\u07c0-\u07c9\u0966-\u096f\u09e6-\u09ef\u0a66-\u0a6f\u0ae6-\u0aef\u0b66-\u0b6f"  \
    "\u0be6-\u0bef\u0c66-\u0c6f\u0ce6-\u0cef\u0d66-\u0d6f\u0de6-\u0def\u0e50-\u0e59\u0ed0-\u0ed9\u0f20-\u0f29"  \
    "\u1040-\u1049\u1090-\u1099\u17e0-\u17e9\u1810-\u1819\u1946-\u194f\u19d0-\u19d9\u1a80-\u1a89\u1a90-\u1a99"  \
    "\u1b50-\u1b59\u1bb0-\u1bb9\u1c40-\u1c49\u1c50-\u1c59\ua620-\ua629\ua8d0-\ua8d9\ua900-\ua909\ua9d0-\ua9d9"  \
    "\ua9f0-\ua9f9\uaa50-\uaa59\uabf0-\uabf9\uff10-\uff19\U000104a0-\U000104a9\U00010d30-\U00010d39"            \
    "\U00011066-\U0001106f\U000110f0-\U000110f9\U00011136-\U0001113f\U000111d0-\U000111d9\U000112f0-\U000112f9" \
    "\U00011450-\U00011459\U000114d0-\U000114d9\U00011650-\U00011659\U000116c0-\U000116c9\U00011730-\U00011739" \
    "\U000118e0-\U000118e9\U00011950-\U00011959\U00011c50-\U00011c59\U00011d50-\U00011d59\U00011da0-\U00011da9" \
    "\U00016a60-\U00016a69\U00016ac0-\U00016ac9\U00016b50-\U00016b59\U0001d7ce-\U0001d7ff\U0001e140-\U0001e149" \
    "\U0001e2f0-\U0001e2f9\U0001e950-\U0001e959\U0001fbf0-\U0001fbf9"
#define ALPHA           "\\p{Alphabetic}A-Za-z" OTHER_DIGITS NOTHING
#define SPACE           "\\p{Zl}\\t-\\r" SPACES "\\p{Zp}"

#define AFTER_WORD      "(?<=[" WORD "])"
#define NOT_AFTER_WORD  "(?<![" WORD "])"
#define BEFORE_WORD     "(?=[" WORD "])"
#define NOT_BEFORE_WORD "(?![" WORD "])"
#define WORD_START      NOT_AFTER_WORD BEFORE_WORD
#define WORD_END        AFTER_WORD NOT_BEFORE_WORD

static const struct spelling {
    const char *written, *spelled;
} outside_brackets[] =
    {
        {"\\w", "[" WORD "]"},
        {"\\W", "[^" WORD "]"},
        {"\\s", "[" SPACE "]"},
        {"\\S", "[^" SPACE "]"},
        {"\\y", "(?!" AFTER_WORD "[" WORD "])(?!" NOT_AFTER_WORD NOT_BEFORE_WORD ")"},
        {"\\Y", "(?!" WORD_END ")(?!" NOT_AFTER_WORD "[" WORD "])"},
        {"\\m", WORD_START},
        {"\\M", WORD_END},
        {"[[:<:]]", WORD_START},
        {"[[:>:]]", WORD_END},
        {NULL},
},
  inside_brackets[] = {
      {"\\w", WORD},
      {"\\s", SPACE},
      {"\\S", "\\S\\u0085\\u00a0\\u180e\\u2007\\u202f" NOTHING},
      {"\\D", "\\D\\P{ASCII}"},
      {"[:word:]", WORD},
      {"[:alnum:]", ALNUM},
      {"[:alpha:]", ALPHA},
      {"[:upper:]", "\\p{Uppercase}\\p{Lt}"},
      {"[:lower:]", "\\p{Lowercase}\\u01c5\\u01c8\\u01cb\\u01f2" NOTHING},
      {"[:space:]", SPACE},
      {"[:blank:]", NOTHING "\\t " NOTHING},
      {"[:xdigit:]", NOTHING "0-9A-Fa-f" NOTHING},
      {"[:graph:]", NOTHING "\\u00a0\\u2007\\u202f" VISIBLE},
      {"[:print:]", VISIBLE "\\p{Zs}"},
      {NULL},
};

static bool begins(struct bytes text, const char *start)
{
    return text.n >= strlen(start) && memcmp(text.p, start, strlen(start)) == 0;
}

static size_t put_spelling(const struct spelling *table, struct bytes rest, struct buf *out)
{
    while (table->written != NULL && !begins(rest, table->written)) table++;
    if (table->written == NULL) return 0;
    buf_put_text(out, table->spelled);
    return strlen(table->written);
}

size_t regex_put_class(struct bytes rest, struct buf *out)
{
    return rest.p[0] == '\\' || rest.p[0] == '[' ? put_spelling(outside_brackets, rest, out) : 0;
}

size_t regex_put_members(struct regex_brackets *brackets, struct bytes rest, bool ignores_case, struct buf *out)
{
    if (rest.p[0] != '\\' && rest.p[0] != '[') return 0;
    if (ignores_case && (begins(rest, "[:upper:]") || begins(rest, "[:lower:]"))) rest = BYTES_LIT("[:alpha:]");
    bool is_non_word = begins(rest, "\\W"), is_punctuation = begins(rest, "[:punct:]");
    if (!is_non_word && !is_punctuation) return put_spelling(inside_brackets, rest, out);
    brackets->has_non_word |= is_non_word;
    brackets->has_punctuation |= is_punctuation;
    buf_put_text(out, NOTHING);
    return strlen(is_non_word ? "\\W" : "[:punct:]");
}

/* \W and [:punct:] are known only by what they leave out, and PCRE2's brackets can't hold a complement. */
void regex_end_brackets(const struct regex_brackets *brackets, struct buf *out)
{
    if (!brackets->has_non_word && !brackets->has_punctuation) return;
    const char *left_out = !brackets->has_punctuation ? WORD
                           : brackets->has_non_word   ? ALNUM
                                                      : ALNUM SPACE "\\p{Cc}\\p{Cn}";
    bool is_negated = out->p[brackets->start + 1] == '^';
    struct buf others = {0};
    buf_put_bytes(&others, bytes_of(out->p + brackets->start, out->n - brackets->start));
    out->n = brackets->start;
    if (others.n == strlen("[" NOTHING "]") + is_negated) buf_printf(out, "[%s%s]", is_negated ? "" : "^", left_out);
    else if (is_negated) buf_printf(out, "(?:(?![^%s])%.*s)", left_out, (int)others.n, (const char *)others.p);
    else buf_printf(out, "(?:(?!(?!%.*s)[%s])[\\s\\S])", (int)others.n, (const char *)others.p, left_out);
    buf_deinit(&others);
}
