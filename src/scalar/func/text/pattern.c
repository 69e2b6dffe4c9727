/* pattern.c - LIKE, SIMILAR TO, and the functions of regular expressions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/func/func_internal.h"
#include "scalar/func/regex/regex.h"
#include "scalar/func/text/collator.h"

/* The variant of a matching operator. */
enum { IGNORE_CASE = 1, NEGATED = 2 };

/* On a mismatch only the latest % takes one more character, which is enough, so the time is at most text times pattern. */
static bool like(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]), pattern = value_view(args[1]);
    bool fold = (call->function->variant & IGNORE_CASE) != 0, binary = call->argument_types[0] == TYPE_BYTEA;
    if ((call->function->variant & BY_UNICODE) != 0) {
        if (!text_is_ascii(text)) text = text_lower(call->context->arena, text);
        if (!text_is_ascii(pattern)) pattern = text_lower(call->context->arena, pattern);
    }
    size_t at = 0, next = 0, retry_at = 0, retry_next = 0;
    for (size_t steps = 1; at < text.n; steps++) {
        if (steps % 1024 == 0 && !sql_work(call->context, 4096)) return false;
        int wanted = next < pattern.n ? pattern.p[next++] : -1;
        if (wanted == '%') {
            retry_next = next;
            retry_at = at;
            if (next == pattern.n) at = text.n;
            continue;
        }
        if (wanted == '_') {
            at += binary ? 1 : utf8_width(text.p[at]);
            continue;
        }
        if (wanted == '\\') {
            if (next == pattern.n)
                return sql_fail(call->context->error, "22025", "LIKE pattern must not end with escape character");
            wanted = pattern.p[next++];
        }
        if (wanted == text.p[at] || (fold && wanted > 0 && ascii_lower((uint8_t)wanted) == ascii_lower(text.p[at]))) {
            at++;
            continue;
        }
        if (retry_next == 0) break;
        at = retry_at += binary ? 1 : utf8_width(text.p[retry_at]);
        next = retry_next;
        uint8_t first = pattern.p[next];
        if (fold || first == '%' || first == '_' || first == '\\' || at >= text.n) continue;
        const uint8_t *found = memchr(text.p + at, first, text.n - at); /* it is the first byte of a character */
        at = retry_at = found != NULL ? (size_t)(found - text.p) : text.n;
    }
    while (next < pattern.n && pattern.p[next] == '%') next++;
    return give(out, value_bool((at == text.n && next == pattern.n) != ((call->function->variant & NEGATED) != 0)));
}

enum { LIKE_PIECES_MAX = 8, LIKE_BYTES_MAX = 256, LIKE_BATCH_BYTES_MAX = 1 << 20 };

/* Two bytes, the first and the last, rule out most places, and the compiler compares 16 of each at once. */
static const uint8_t *find_piece(const uint8_t *at, const uint8_t *end, struct bytes piece)
{
    typedef uint8_t lanes __attribute__((vector_size(16)));
    const uint8_t *last = end - piece.n; /* where it can begin */
    if (last - at < 15) return memmem(at, (size_t)(end - at), piece.p, piece.n);
    for (;; at = MIN(at + 16, last - 15)) {
        lanes heads, tails;
        uint64_t words[2];
        memcpy(&heads, at, sizeof heads);
        memcpy(&tails, at + piece.n - 1, sizeof tails);
        lanes hits = (lanes)((heads == piece.p[0]) & (tails == piece.p[piece.n - 1])) & 1;
        memcpy(words, &hits, sizeof words);
        for (size_t w = 0; w < 2; w++)
            for (uint64_t word = words[w]; word != 0; word &= word - 1) {
                const uint8_t *place = at + 8 * w + __builtin_ctzll(word) / 8;
                if (memcmp(place, piece.p, piece.n) == 0) return place;
            }
        if (at == last - 15) return NULL;
    }
}

/* The first piece must begin the text and the last must end it; these two may be empty. */
static bool has_pieces(struct bytes text, const struct bytes *pieces, size_t count)
{
    struct bytes first = pieces[0], last = pieces[count - 1];
    if (text.n < first.n + last.n || (first.n != 0 && memcmp(text.p, first.p, first.n) != 0) ||
        (last.n != 0 && memcmp(text.p + text.n - last.n, last.p, last.n) != 0))
        return false;
    const uint8_t *at = text.p + first.n, *end = text.p + text.n - last.n;
    for (size_t i = 1; i + 1 < count; at += pieces[i++].n)
        if ((size_t)(end - at) < pieces[i].n || (at = find_piece(at, end, pieces[i])) == NULL) return false;
    return true;
}

/* For a pattern that is the same in all rows, and is plain text between percent signs. */
static size_t like_prefix(struct call *call, const struct value *const *columns, size_t count, struct value *out)
{
    struct bytes pattern = value_view(columns[1][0]), pieces[LIKE_PIECES_MAX] = {{pattern.p}};
    size_t piece_count = 1, bytes = 0;
    if (count == 1 || (call->function->variant & ~NEGATED) != 0 || pattern.n > LIKE_BYTES_MAX) return 0;
    for (size_t i = 0; i < pattern.n; i++) {
        if (pattern.p[i] == '_' || pattern.p[i] == '\\' || piece_count == LIKE_PIECES_MAX) return 0;
        if (pattern.p[i] != '%') pieces[piece_count - 1].n++;
        else if (piece_count > 1 && pieces[piece_count - 1].n == 0) pieces[piece_count - 1].p++;
        else pieces[piece_count++].p = pattern.p + i + 1;
    }
    if (piece_count == 1) return 0;
    bool negated = (call->function->variant & NEGATED) != 0;
    for (size_t r = 0; r < count; r++) {
        struct value text = columns[0][r], own = columns[1][r];
        if (own.p != pattern.p || own.n != pattern.n || (bytes += text.n) > LIKE_BATCH_BYTES_MAX) return r;
        out[r] = text.null ? text : value_bool(has_pieces(value_view(text), pieces, piece_count) != negated);
    }
    return count;
}

static bool check_escape(struct call *call, struct bytes escape)
{
    if (call->argument_types[0] == TYPE_BYTEA ? escape.n <= 1 : utf8_length(escape) <= 1) return true;
    sql_error_set(call->context->error, "22025", "invalid escape string");
    return sql_hint(call->context->error, "Escape string must be empty or one character.");
}

static bool escape_is_at(struct bytes pattern, size_t at, struct bytes escape)
{
    return escape.n != 0 && pattern.n - at >= escape.n && memcmp(pattern.p + at, escape.p, escape.n) == 0;
}

/* Rewrites a pattern so that its escape character is the backslash. */
static bool like_escape(struct call *call, const struct value *args, struct value *out)
{
    struct bytes pattern = value_view(args[0]), escape = value_view(args[1]);
    if (!check_escape(call, escape)) return false;
    struct buf result = {0};
    bool escaped = false;
    for (size_t at = 0; at < pattern.n;) {
        bool was_escaped = escaped;
        escaped = !was_escaped && escape_is_at(pattern, at, escape);
        if (escaped || (pattern.p[at] == '\\' && !was_escaped)) buf_put_u8(&result, '\\');
        if (escaped) at += escape.n;
        else buf_put_u8(&result, pattern.p[at++]);
    }
    return value_from_buf(call->context, true, &result, out);
}

/* Where a SIMILAR TO pattern is within a bracket expression. There, % and _ stand for themselves. */
struct brackets {
    size_t depth;                                           /* [:alpha:] and its kin nest */
    enum { AT_START, AFTER_NEGATION, AMONG_MEMBERS } place; /* before the first member, ] is a member */
};

/* As in PostgreSQL, any [ nests. Before edition 2, the first ] ended the expression. */
static void follow_brackets(struct brackets *brackets, uint8_t c, enum edition edition)
{
    if (brackets->depth == 0) {
        *brackets = (struct brackets){c == '[', AT_START};
    } else if (edition < EDITION_2) {
        brackets->depth = c != ']';
    } else {
        if (c == '[') brackets->depth++;
        if (c == ']' && brackets->place == AMONG_MEMBERS) brackets->depth--;
        brackets->place = c == '^' && brackets->place == AT_START ? AFTER_NEGATION : AMONG_MEMBERS;
    }
}

static bool similar_to_regex(struct call *call, struct bytes pattern, struct bytes escape, struct value *out)
{
    static const char *const separators[] = {"){1,1}?(", "){1,1}(?:"};
    if (!check_escape(call, escape)) return false;
    struct buf result = {0};
    size_t separator_count = 0;
    struct brackets brackets = {0};
    bool ok = true;
    buf_put_text(&result, "^(?:");
    for (size_t at = 0; at < pattern.n && ok; at++) {
        bool in_brackets = brackets.depth != 0;
        if (escape_is_at(pattern, at, escape)) {
            at += escape.n;
            if (at == pattern.n) break;
            brackets.place = AMONG_MEMBERS;
            if (pattern.p[at] != '"' || in_brackets) buf_printf(&result, "\\%c", pattern.p[at]);
            else if (separator_count < 2) buf_put_text(&result, separators[separator_count++]);
            else
                ok = sql_fail(call->context->error, "2200C",
                              "SQL regular expression may not contain more than two escape-double-quote separators");
            continue;
        }
        uint8_t c = pattern.p[at];
        if (c == '\\' || (!in_brackets && (c == '.' || c == '^' || c == '$'))) buf_put_u8(&result, '\\');
        if (!in_brackets && c == '%') buf_put_text(&result, ".*");
        else if (!in_brackets && c == '(') buf_put_text(&result, "(?:");
        else buf_put_u8(&result, !in_brackets && c == '_' ? '.' : c);
        follow_brackets(&brackets, c, call->context->edition);
    }
    buf_put_text(&result, ")$");
    return value_from_buf(call->context, ok, &result, out);
}

static bool similar_escape(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].null) return give(out, args[0]);
    return similar_to_regex(call, value_view(args[0]),
                            call->argument_count > 1 && !args[1].null ? value_view(args[1]) : BYTES_LIT("\\"), out);
}

/* ---- regular expressions ---- */

/* Goes through the matches of args[1] in args[0]. */
struct matches {
    struct call *call;
    struct regex *regex;
    struct bytes text;
    unsigned flags;
    size_t next, count;
    bool failed;
};

/* The flags are the last argument, if there is one of type text after the first `fixed`. */
static bool start_matches(struct call *call, const struct value *args, size_t fixed, bool may_be_global, unsigned flags,
                          struct matches *out)
{
    *out = (struct matches){.call = call,
                            .text = value_view(args[0]),
                            .flags = flags | ((call->function->variant & IGNORE_CASE) != 0 ? REGEX_IGNORE_CASE : 0)};
    if ((call->function->variant & BY_UNICODE) != 0) out->flags |= REGEX_UNICODE;
    for (size_t i = fixed; i < call->argument_count; i++)
        if (call->argument_types[i] == TYPE_TEXT && !regex_parse_flags(call->context, value_view(args[i]), &out->flags))
            return false;
    if (!may_be_global && (out->flags & REGEX_GLOBAL) != 0)
        return sql_fail(call->context->error, "22023", "%s() does not support the \"global\" option",
                        call->function->name);
    out->regex = regex_compile(call, value_view(args[1]), out->flags);
    return out->regex != NULL;
}

static struct bytes group(const struct matches *matches, size_t number)
{
    return regex_group(matches->regex, matches->text, number);
}
static struct value text_or_null(struct bytes text) { return text.p != NULL ? value_bytes(text) : value_null(); }

/* False at the end, and on an error, which sets `failed`. */
static bool next_match(struct matches *matches)
{
    bool found = false;
    if (matches->next > matches->text.n) return false;
    matches->failed = !regex_search(matches->call->context, matches->regex, matches->text, matches->next, &found);
    if (matches->failed || !found) return false;
    struct bytes match = group(matches, 0);
    matches->next = (size_t)(match.p + match.n - matches->text.p);
    if (match.n == 0) matches->next += matches->next < matches->text.n ? utf8_width(*match.p) : 1;
    matches->count++;
    return true;
}

/* An optional integer argument, which must be at least `low`. */
static bool optional_number(struct call *call, const struct value *args, size_t position, int64_t low, const char *name,
                            int64_t *out)
{
    if (position >= call->argument_count || call->argument_types[position] != TYPE_INT4) return true;
    *out = args[position].i;
    return *out >= low ||
           sql_fail(call->context->error, "22023", "invalid value for parameter \"%s\": %d", name, (int)*out);
}

static bool skip_to_start(struct matches *matches, const struct value *args, size_t position)
{
    int64_t start = 1;
    if (!optional_number(matches->call, args, position, 1, "start", &start)) return false;
    matches->next = utf8_offset(matches->text, (size_t)start - 1);
    if (start > 1 && utf8_offset(matches->text, (size_t)start - 2) == matches->text.n)
        matches->next++; /* past the end */
    return true;
}

static bool regex_test(struct call *call, const struct value *args, struct value *out)
{
    struct matches matches;
    if (!start_matches(call, args, 2, false, REGEX_TEST_ONLY, &matches)) return false;
    *out = value_bool(next_match(&matches) != ((call->function->variant & NEGATED) != 0));
    return !matches.failed;
}

static bool regex_substring(struct call *call, const struct value *args, struct value *out)
{
    struct matches matches;
    if (!start_matches(call, args, 2, false, 0, &matches)) return false;
    *out = next_match(&matches) ? text_or_null(group(&matches, regex_group_count(matches.regex) > 0)) : value_null();
    return !matches.failed;
}

static bool similar_substring(struct call *call, const struct value *args, struct value *out)
{
    struct value translated[] = {args[0], args[1]};
    struct call plain = *call;
    plain.argument_count = 2;
    plain.cache_arena = NULL;
    return similar_to_regex(call, value_view(args[1]), value_view(args[2]), &translated[1]) &&
           regex_substring(&plain, translated, out);
}

static bool groups_array(struct matches *matches, struct value *out)
{
    size_t count = regex_group_count(matches->regex);
    struct value *groups = ARENA_ARRAY(matches->call->context->arena, struct value, count + 1);
    for (size_t i = 0; i <= count; i++) groups[i] = text_or_null(group(matches, i));
    return array_make(matches->call->context, TYPE_TEXT, groups + (count > 0), count > 0 ? count : 1, out);
}

static bool regexp_match(struct call *call, const struct value *args, struct value *out)
{
    struct matches matches;
    if (!start_matches(call, args, 2, false, 0, &matches)) return false;
    return next_match(&matches) ? groups_array(&matches, out) : !matches.failed && give(out, value_null());
}

static bool regexp_matches(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct matches matches;
    if (!start_matches(call, args, 2, true, 0, &matches)) return false;
    matches.next = (size_t)state->position;
    if (!next_match(&matches)) return !matches.failed && end_of_set(state);
    state->position = (matches.flags & REGEX_GLOBAL) != 0 ? (int64_t)matches.next : INT64_MAX;
    return groups_array(&matches, row);
}

static bool put_replacement(const struct matches *matches, struct bytes replacement, struct buf *out)
{
    struct sql_context *context = matches->call->context;
    for (size_t i = 0; i < replacement.n; i++) {
        uint8_t after = replacement.p[i] == '\\' && i + 1 < replacement.n ? replacement.p[i + 1] : 0;
        bool is_group = after == '&' || (after >= '1' && after <= '9');
        if (is_group) buf_put_bytes(out, group(matches, after == '&' ? 0 : (size_t)after - '0'));
        else buf_put_u8(out, replacement.p[i]);
        i += is_group || after == '\\';
        if (is_group && !value_check_size(context, out->n)) return false;
    }
    return value_check_size(context, out->n) && sql_work(context, 4 * replacement.n);
}

static bool names_a_group(struct bytes replacement)
{
    for (size_t i = 0; i + 1 < replacement.n; i++)
        if (replacement.p[i] == '\\' && ascii_is_digit(replacement.p[++i])) return true;
    return false;
}

static bool regexp_replace(struct call *call, const struct value *args, struct value *out)
{
    struct matches matches;
    if (!start_matches(call, args, 3, true, names_a_group(value_view(args[2])) ? 0 : REGEX_WHOLE_ONLY, &matches) ||
        !skip_to_start(&matches, args, 3))
        return false;
    int64_t wanted = (matches.flags & REGEX_GLOBAL) == 0; /* 0: all */
    if (!optional_number(call, args, 4, 0, "n", &wanted)) return false;
    struct buf result = {0};
    const uint8_t *copied = matches.text.p;
    while ((wanted == 0 || matches.count < (size_t)wanted) && !matches.failed && next_match(&matches)) {
        if (matches.count < (size_t)wanted) continue;
        struct bytes match = group(&matches, 0);
        buf_put(&result, copied, (size_t)(match.p - copied));
        matches.failed = !put_replacement(&matches, value_view(args[2]), &result);
        copied = match.p + match.n;
    }
    buf_put_bytes(&result, text_from(matches.text, (size_t)(copied - matches.text.p)));
    return value_from_buf(call->context, !matches.failed, &result, out);
}

static bool regexp_count(struct call *call, const struct value *args, struct value *out)
{
    struct matches matches;
    if (!start_matches(call, args, 2, false, REGEX_WHOLE_ONLY, &matches) || !skip_to_start(&matches, args, 2))
        return false;
    while (next_match(&matches)) {
    }
    return !matches.failed && give(out, value_int((int64_t)matches.count));
}

/* regexp_substr(text, pattern, start, n, flags, group) and regexp_instr(text, pattern, start, n, end, flags, group). */
static bool regexp_find(struct call *call, const struct value *args, struct value *out)
{
    struct matches matches;
    bool wants_position = call->result_type == TYPE_INT4;
    int64_t wanted = 1, at_end = 0, number = 0;
    if (!start_matches(call, args, 2, false, call->argument_count > 5u + wants_position ? 0 : REGEX_WHOLE_ONLY,
                       &matches) ||
        !skip_to_start(&matches, args, 2) || !optional_number(call, args, 3, 1, "n", &wanted) ||
        !optional_number(call, args, 4, 0, "endoption", &at_end) ||
        !optional_number(call, args, wants_position ? 6 : 5, 0, "subexpr", &number))
        return false;
    if (at_end > 1)
        return sql_fail(call->context->error, "22023", "invalid value for parameter \"endoption\": %d", (int)at_end);
    while (matches.count < (size_t)wanted && next_match(&matches)) {
    }
    if (number == 1 && regex_group_count(matches.regex) == 0) number = 0; /* the whole match stands in for a group */
    struct bytes found = matches.count == (size_t)wanted ? group(&matches, (size_t)number) : (struct bytes){0};
    if (!wants_position) *out = text_or_null(found);
    else if (found.p == NULL) *out = value_int(0);
    else
        *out = value_int(1 + (int64_t)utf8_length(bytes_of(matches.text.p, (size_t)(found.p - matches.text.p) +
                                                                               (at_end != 0 ? found.n : 0))));
    return !matches.failed;
}

/* Gives the piece that starts at `*position`. An empty match at its start, or at the text's end, does not split. */
static bool take_piece(struct matches *matches, size_t *position, struct value *out)
{
    struct bytes piece = text_from(matches->text, *position);
    matches->next = *position;
    *position = matches->text.n + 1;
    while (next_match(matches)) {
        struct bytes match = group(matches, 0);
        if (match.n == 0 && (match.p == piece.p || match.p == piece.p + piece.n)) continue;
        piece.n = (size_t)(match.p - piece.p);
        *position = (size_t)(match.p + match.n - matches->text.p);
        break;
    }
    return !matches->failed && give(out, value_bytes(piece));
}

static bool split_to_array(struct call *call, const struct value *args, struct value *out)
{
    struct matches matches;
    struct value *pieces = NULL;
    size_t count = 0;
    if (!start_matches(call, args, 2, false, REGEX_WHOLE_ONLY, &matches)) return false;
    for (size_t position = 0; position <= matches.text.n; count++) {
        pieces = arena_grow(call->context->arena, pieces, count, sizeof *pieces);
        if (!value_check_size(call->context, count * sizeof *pieces) ||
            !take_piece(&matches, &position, &pieces[count]))
            return false;
    }
    return array_make(call->context, TYPE_TEXT, pieces, count, out);
}

static bool split_to_table(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct matches matches;
    size_t position = (size_t)state->position;
    if (position > args[0].n) return end_of_set(state);
    if (!start_matches(call, args, 2, false, REGEX_WHOLE_ONLY, &matches) || !take_piece(&matches, &position, row))
        return false;
    state->position = (int64_t)position;
    return true;
}

#define FORM(how) .variant = (how), .flags = FUNCTION_COSTLY | (((how)&BY_UNICODE) != 0 ? FUNCTION_HIDDEN : 0)
#define MATCHING(name, implementation, how)                                                 \
    SQL_OPERATOR(name, implementation, TYPE_BOOL, (TYPE_TEXT, TYPE_TEXT), FORM(how)),       \
        SQL_OPERATOR(name, implementation, TYPE_BOOL, (TYPE_BPCHAR, TYPE_TEXT), FORM(how)), \
        SQL_OPERATOR(name, implementation, TYPE_BOOL, (TYPE_NAME, TYPE_TEXT), FORM(how))
#define LIKE_OPERATORS(type)                                                       \
    SQL_OPERATOR("~~", like, TYPE_BOOL, (type, TYPE_TEXT), .prefix = like_prefix), \
        SQL_OPERATOR("!~~", like, TYPE_BOOL, (type, TYPE_TEXT), .variant = NEGATED, .prefix = like_prefix)
/* The functions that must know what a letter is. `how` is 0 or BY_UNICODE. */
#define OF_LETTERS(how)                                                                                                \
    MATCHING("~~*", like, IGNORE_CASE | (how)), MATCHING("!~~*", like, IGNORE_CASE | NEGATED | (how)),                 \
        MATCHING("~", regex_test, how), MATCHING("!~", regex_test, NEGATED | (how)),                                   \
        MATCHING("~*", regex_test, IGNORE_CASE | (how)), MATCHING("!~*", regex_test, IGNORE_CASE | NEGATED | (how)),   \
        SQL_FUNCTION("substring", regex_substring, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), FORM(how)),                      \
        SQL_FUNCTION("substring", similar_substring, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT), FORM(how)),         \
        SQL_FUNCTION("regexp_like", regex_test, TYPE_BOOL, (TYPE_TEXT, TYPE_TEXT), FORM(how)),                         \
        SQL_FUNCTION("regexp_like", regex_test, TYPE_BOOL, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT), FORM(how)),              \
        SQL_FUNCTION("regexp_match", regexp_match, TYPE_TEXT_ARRAY, (TYPE_TEXT, TYPE_TEXT), FORM(how)),                \
        SQL_FUNCTION("regexp_match", regexp_match, TYPE_TEXT_ARRAY, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT), FORM(how)),     \
        SQL_SET("regexp_matches", regexp_matches, TYPE_TEXT_ARRAY, (TYPE_TEXT, TYPE_TEXT), FORM(how)),                 \
        SQL_SET("regexp_matches", regexp_matches, TYPE_TEXT_ARRAY, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT), FORM(how)),      \
        SQL_FUNCTION("regexp_replace", regexp_replace, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT), FORM(how)),       \
        SQL_FUNCTION("regexp_replace", regexp_replace, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT, TYPE_TEXT),        \
                     FORM(how)),                                                                                       \
        SQL_FUNCTION("regexp_replace", regexp_replace, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT, TYPE_INT4),        \
                     FORM(how)),                                                                                       \
        SQL_FUNCTION("regexp_replace", regexp_replace, TYPE_TEXT,                                                      \
                     (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4), FORM(how)),                              \
        SQL_FUNCTION("regexp_replace", regexp_replace, TYPE_TEXT,                                                      \
                     (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4, TYPE_TEXT), FORM(how)),                   \
        SQL_FUNCTION("regexp_count", regexp_count, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT), FORM(how)),                      \
        SQL_FUNCTION("regexp_count", regexp_count, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4), FORM(how)),           \
        SQL_FUNCTION("regexp_count", regexp_count, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_TEXT),            \
                     FORM(how)),                                                                                       \
        SQL_FUNCTION("regexp_substr", regexp_find, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), FORM(how)),                      \
        SQL_FUNCTION("regexp_substr", regexp_find, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4), FORM(how)),           \
        SQL_FUNCTION("regexp_substr", regexp_find, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4),            \
                     FORM(how)),                                                                                       \
        SQL_FUNCTION("regexp_substr", regexp_find, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4, TYPE_TEXT), \
                     FORM(how)),                                                                                       \
        SQL_FUNCTION("regexp_substr", regexp_find, TYPE_TEXT,                                                          \
                     (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4, TYPE_TEXT, TYPE_INT4), FORM(how)),                   \
        SQL_FUNCTION("regexp_instr", regexp_find, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT), FORM(how)),                       \
        SQL_FUNCTION("regexp_instr", regexp_find, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4), FORM(how)),            \
        SQL_FUNCTION("regexp_instr", regexp_find, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4), FORM(how)), \
        SQL_FUNCTION("regexp_instr", regexp_find, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4, TYPE_INT4),  \
                     FORM(how)),                                                                                       \
        SQL_FUNCTION("regexp_instr", regexp_find, TYPE_INT4,                                                           \
                     (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_TEXT), FORM(how)),                   \
        SQL_FUNCTION("regexp_instr", regexp_find, TYPE_INT4,                                                           \
                     (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_TEXT, TYPE_INT4), FORM(how)),        \
        SQL_FUNCTION("regexp_split_to_array", split_to_array, TYPE_TEXT_ARRAY, (TYPE_TEXT, TYPE_TEXT), FORM(how)),     \
        SQL_FUNCTION("regexp_split_to_array", split_to_array, TYPE_TEXT_ARRAY, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT),      \
                     FORM(how)),                                                                                       \
        SQL_SET("regexp_split_to_table", split_to_table, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), FORM(how)),                \
        SQL_SET("regexp_split_to_table", split_to_table, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT), FORM(how))

const struct function pattern_functions[] = {
    LIKE_OPERATORS(TYPE_TEXT),
    LIKE_OPERATORS(TYPE_BPCHAR),
    LIKE_OPERATORS(TYPE_NAME),
    SQL_OPERATOR("~~", like, TYPE_BOOL, (TYPE_BYTEA, TYPE_BYTEA)),
    SQL_OPERATOR("!~~", like, TYPE_BOOL, (TYPE_BYTEA, TYPE_BYTEA), .variant = NEGATED),
    SQL_FUNCTION("like_escape", like_escape, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("like_escape", like_escape, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA)),
    SQL_FUNCTION("similar_to_escape", similar_escape, TYPE_TEXT, (TYPE_TEXT)),
    SQL_FUNCTION("similar_to_escape", similar_escape, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT)),
    OF_LETTERS(0),
    {0},
};

const struct function unicode_pattern_functions[] = {OF_LETTERS(BY_UNICODE), {0}};

const struct function added_pattern_functions[] = {
    SQL_FUNCTION("similar_escape", similar_escape, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_TAKES_NULL),
    {0},
};
