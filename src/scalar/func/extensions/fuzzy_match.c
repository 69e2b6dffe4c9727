/* fuzzy_match.c - the extension fuzzystrmatch: edit distances, and codes for how English words sound.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/func/func_internal.h"
#include "scalar/func/registry.h"

enum { FUZZY_LENGTH_MAX = 255, SOUNDEX_LENGTH = 4 };

/* ---- Levenshtein's distance ---- */

static bool read_characters(struct call *call, struct value text, uint32_t out[FUZZY_LENGTH_MAX], size_t *out_count)
{
    struct bytes bytes = value_view(text);
    *out_count = 0;
    for (size_t at = 0; at < bytes.n; at += utf8_width(bytes.p[at])) {
        if (*out_count == FUZZY_LENGTH_MAX)
            return sql_fail(call->context->error, "22023",
                            "levenshtein argument exceeds maximum length of %d characters", FUZZY_LENGTH_MAX);
        out[(*out_count)++] = utf8_decode(bytes.p + at);
    }
    return true;
}

/* Three costs may follow the texts, and then a bound. */
static bool levenshtein(struct call *call, const struct value *args, struct value *out)
{
    bool has_costs = call->argument_count >= 5, has_bound = call->argument_count % 3 == 0;
    int64_t insert = has_costs ? args[2].i : 1, delete = has_costs ? args[3].i : 1, replace = has_costs ? args[4].i : 1;
    int64_t bound = has_bound ? args[call->argument_count - 1].i : -1, row[FUZZY_LENGTH_MAX + 1];
    uint32_t from[FUZZY_LENGTH_MAX], to[FUZZY_LENGTH_MAX];
    size_t from_count, to_count;
    if (!read_characters(call, args[0], from, &from_count) || !read_characters(call, args[1], to, &to_count))
        return false;
    for (size_t i = 0; i <= from_count; i++) row[i] = (int64_t)i * delete;
    for (size_t k = 0; k < to_count; k++) {
        int64_t diagonal = row[0];
        row[0] += insert;
        for (size_t i = 1; i <= from_count; i++) {
            int64_t replaced = diagonal + (from[i - 1] == to[k] ? 0 : replace),
                    moved = MIN(row[i] + insert, row[i - 1] + delete);
            diagonal = row[i];
            row[i] = MIN(replaced, moved);
        }
    }
    int64_t distance = bound >= 0 && row[from_count] > bound ? bound + 1 : row[from_count];
    if (distance < INT32_MIN || distance > INT32_MAX)
        return sql_fail(call->context->error, "22003", "integer out of range");
    return sql_work(call->context, 2 * from_count * to_count) && give(out, value_int(distance));
}

/* ---- Soundex ---- */

/* In capitals; 0 outside the text. */
static int letter_at(struct bytes text, size_t at)
{
    int c = at < text.n ? text.p[at] : 0;
    return c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c;
}

static size_t first_letter(struct bytes text)
{
    size_t at = 0;
    while (at < text.n && !ascii_is_letter(text.p[at])) at++;
    return at;
}

static int soundex_digit(int c) { return ascii_is_letter(c) ? "01230120022455012623010202"[c - 'A'] : c; }

/* A text without letters has the empty code. */
static void soundex_of(struct bytes text, char out[SOUNDEX_LENGTH + 1])
{
    size_t at = first_letter(text), length = 1;
    memset(out, 0, SOUNDEX_LENGTH + 1);
    if (at == text.n) return;
    memset(out, '0', SOUNDEX_LENGTH);
    out[0] = (char)letter_at(text, at);
    while (++at < text.n && length < SOUNDEX_LENGTH) {
        int digit = soundex_digit(letter_at(text, at));
        if (ascii_is_letter(text.p[at]) && digit != '0' && digit != soundex_digit(letter_at(text, at - 1)))
            out[length++] = (char)digit;
    }
}

static bool soundex(struct call *call, const struct value *args, struct value *out)
{
    char code[SOUNDEX_LENGTH + 1];
    soundex_of(value_view(args[0]), code);
    return give(out, value_string(arena_strdup(call->context->arena, code)));
}

static bool difference(struct call *call, const struct value *args, struct value *out)
{
    char a[SOUNDEX_LENGTH + 1], b[SOUNDEX_LENGTH + 1];
    int64_t same = 0;
    soundex_of(value_view(args[0]), a);
    soundex_of(value_view(args[1]), b);
    for (size_t i = 0; i < SOUNDEX_LENGTH; i++) same += a[i] == b[i];
    return give(out, value_int(same));
}

/* ---- Metaphone ---- */

struct sound {
    const char *code;
    size_t letters; /* that it stands for */
};

static bool is_among(int c, const char *set) { return c != 0 && strchr(set, c) != NULL; }
static bool is_vowel(int c) { return is_among(c, "AEIOU"); }
static bool softens(int c) { return is_among(c, "EIY"); }

/* It stands for no letters if the word begins like any other syllable. */
static struct sound first_sound(int first, int next)
{
    static const char *const vowels[] = {"A", "E", "I", "O", "U"};
    if (first == 'A' && next == 'E') return (struct sound){"E", 2};
    for (size_t i = 0; i < ARRAY_COUNT(vowels); i++)
        if (first == vowels[i][0]) return (struct sound){vowels[i], 1};
    if (is_among(first, "GKP") && next == 'N') return (struct sound){"N", 2};
    if (first == 'W' && is_among(next, "HR")) return (struct sound){next == 'H' ? "H" : "R", 2};
    if (first == 'W' && is_vowel(next)) return (struct sound){"W", 2};
    return first == 'X' ? (struct sound){"S", 1} : (struct sound){"", 0};
}

static struct sound sound_of_g(struct bytes word, size_t at)
{
    int next = letter_at(word, at + 1), after = letter_at(word, at + 2);
    if (next == 'H')
        return is_among(letter_at(word, at - 3), "BDH") || letter_at(word, at - 4) == 'H' ? (struct sound){"", 1}
                                                                                          : (struct sound){"F", 2};
    if (next == 'N')
        return (struct sound){!ascii_is_letter(after) || (after == 'E' && letter_at(word, at + 3) == 'D') ? "" : "K",
                              1};
    return (struct sound){softens(next) ? "J" : "K", 1};
}

static struct sound sound_at(struct bytes word, size_t at)
{
    int last = letter_at(word, at - 1), c = letter_at(word, at), next = letter_at(word, at + 1),
        after = letter_at(word, at + 2);
    if (c == last && c != 'C') return (struct sound){"", 1};
    if (is_among(c, "ST") && next == 'I' && is_among(after, "AO")) return (struct sound){"X", 1};
    switch (c) {
    case 'B': return (struct sound){last == 'M' ? "" : "B", 1};
    case 'C':
        if (softens(next)) return (struct sound){next == 'I' && after == 'A' ? "X" : last == 'S' ? "" : "S", 1};
        return next == 'H' ? (struct sound){after == 'R' || last == 'S' ? "K" : "X", 2} : (struct sound){"K", 1};
    case 'D': return next == 'G' && softens(after) ? (struct sound){"J", 2} : (struct sound){"T", 1};
    case 'G': return sound_of_g(word, at);
    case 'H': return (struct sound){is_vowel(next) && !is_among(last, "CGPST") ? "H" : "", 1};
    case 'K': return (struct sound){last == 'C' ? "" : "K", 1};
    case 'P': return (struct sound){next == 'H' ? "F" : "P", 1};
    case 'S':
        if (next == 'C' && after == 'H' && letter_at(word, at + 3) == 'W') return (struct sound){"X", 3};
        return next == 'H' ? (struct sound){"X", 2} : (struct sound){"S", 1};
    case 'T': return next == 'H' ? (struct sound){"0", 2} : (struct sound){"T", 1};
    case 'W': return (struct sound){is_vowel(next) ? "W" : "", 1};
    case 'Y': return (struct sound){is_vowel(next) ? "Y" : "", 1};
    default: break;
    }
    static const char *const plain['Z' + 1] = {['F'] = "F", ['J'] = "J", ['L'] = "L", ['M'] = "M",  ['N'] = "N",
                                               ['Q'] = "K", ['R'] = "R", ['V'] = "F", ['X'] = "KS", ['Z'] = "S"};
    return (struct sound){c <= 'Z' && plain[c] != NULL ? plain[c] : "", 1};
}

static bool metaphone(struct call *call, const struct value *args, struct value *out)
{
    struct bytes word = value_view(args[0]);
    struct sql_error *err = call->context->error;
    if (word.n == 0) return give(out, args[0]);
    if (word.n > FUZZY_LENGTH_MAX)
        return sql_fail(err, "22023", "argument exceeds the maximum length of %d bytes", FUZZY_LENGTH_MAX);
    if (args[1].i > FUZZY_LENGTH_MAX)
        return sql_fail(err, "22023", "output exceeds the maximum length of %d bytes", FUZZY_LENGTH_MAX);
    if (args[1].i <= 0) return sql_fail(err, "2200F", "output cannot be empty string");
    char *code = arena_alloc(call->context->arena, (size_t)args[1].i);
    size_t at = first_letter(word), length = 0;
    for (struct sound sound = first_sound(letter_at(word, at), letter_at(word, at + 1)); at < word.n;
         sound = sound_at(word, at)) {
        for (const char *c = sound.code; *c != 0 && length < (size_t)args[1].i; c++) code[length++] = *c;
        at += sound.letters;
    }
    return give(out, value_bytes(bytes_of(code, length)));
}

const struct function fuzzy_match_functions[] = {
    SQL_FUNCTION("levenshtein", levenshtein, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("levenshtein", levenshtein, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("levenshtein_less_equal", levenshtein, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4)),
    SQL_FUNCTION("levenshtein_less_equal", levenshtein, TYPE_INT4,
                 (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("soundex", soundex, TYPE_TEXT, (TYPE_TEXT)),
    SQL_FUNCTION("text_soundex", soundex, TYPE_TEXT, (TYPE_TEXT)),
    SQL_FUNCTION("difference", difference, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("metaphone", metaphone, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4)),
    SQL_FUNCTION("dmetaphone", NULL, TYPE_TEXT, (TYPE_TEXT), .flags = FUNCTION_REFUSED),
    SQL_FUNCTION("dmetaphone_alt", NULL, TYPE_TEXT, (TYPE_TEXT), .flags = FUNCTION_REFUSED),
    {0},
};
