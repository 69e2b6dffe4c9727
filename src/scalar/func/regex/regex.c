/* regex.c - PostgreSQL's regular expressions, translated for PCRE2 and run under limits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * PCRE2 backtracks, which is quickest for most patterns, but takes quadratic or exponential time for some. So it gets a
 * linear number of steps. If those are not enough, an automaton takes over the pattern (regex_automaton.h). Only a pattern
 * that can have none, as it has a back reference, goes on with PCRE2 under a much higher limit. */
#include "base/hex.h"
#include "env/fiber.h"
#include "scalar/func/regex/regex_internal.h"
#include "scalar/value/scalar.h"

enum {
    PATTERN_BYTES_MAX = 32 << 10,
    HEAP_KIB_MAX = 64 << 10,
    /* PCRE2 counts its own limit anew at each starting point, so steps are counted here, by a callout at each item. */
    STEPS_BASE = 10000000,
    STEPS_PER_BYTE = 100,
    /* The same limits while an automaton may yet take over. */
    TRIAL_HEAP_KIB_MAX = 1 << 10,
    TRIAL_STEPS_BASE = 20000,
    TRIAL_STEPS_PER_BYTE = 8,
    /* An item that fails may have passed over much text, which no callout shows. So a step counts for much work. */
    WORK_PER_STEP = 512,
    /* Making machine code costs about as much as this many searches. It can't be interrupted, so the pattern must be short. */
    JIT_AFTER_SEARCHES = 64,
    JIT_PATTERN_BYTES_MAX = 1024,
    JIT_TRANSLATED_BYTES_MAX = 4096,
    JIT_STACK_BYTES = 96 << 10, /* machine code takes 32 KiB of the caller's stack, and its callouts need some more */
    AMBIGUOUS = -1000,          /* beside the errors of PCRE2 */
};

bool regex_parse_flags(struct sql_context *context, struct bytes letters, unsigned *out)
{
    const unsigned newline = REGEX_DOT_STOPS | REGEX_LINE_ANCHORS;
    for (size_t i = 0; i < letters.n; i++) {
        switch (letters.p[i]) {
        case 'g': *out |= REGEX_GLOBAL; break;
        case 'i': *out |= REGEX_IGNORE_CASE; break;
        case 'c': *out &= ~REGEX_IGNORE_CASE; break;
        case 'm':
        case 'n': *out |= newline; break;
        case 'p': *out = (*out & ~newline) | REGEX_DOT_STOPS; break;
        case 'w': *out = (*out & ~newline) | REGEX_LINE_ANCHORS; break;
        case 's': *out &= ~newline; break;
        case 'x': *out |= REGEX_EXPANDED; break;
        case 't': *out &= ~REGEX_EXPANDED; break;
        case 'q': *out |= REGEX_LITERAL; break;
        case 'b':
        case 'e': return sql_unsupported(context->error, "basic or extended regular expression syntax");
        default:
            return sql_fail(context->error, "22023", "invalid regular expression option: \"%.*s\"",
                            (int)utf8_width(letters.p[i]), letters.p + i);
        }
    }
    return true;
}

/* NULL for an escape that PostgreSQL does not have; "" for one that both spell alike. */
static const char *translate_escape(uint8_t letter)
{
    switch (letter) {
    case 'y': return "\\b";
    case 'Y': return "\\B";
    case 'm': return "\\b(?=\\w)";
    case 'M': return "\\b(?<=\\w)";
    case 'Z': return "\\z";
    case 'b': return "\\x08";
    case 'B': return "\\\\";
    case 'v': return "\\x0b";
    default: return !ascii_is_letter(letter) || strchr("aAcdDefnrsStuwW", letter) != NULL ? "" : NULL;
    }
}

static bool fail_pattern(struct sql_context *context, const char *why)
{
    return sql_fail(context->error, "2201B", "invalid regular expression: %s", why);
}

size_t regex_skip_brackets(struct bytes pattern, size_t at)
{
    at += at + 1 < pattern.n && pattern.p[at + 1] == '^' ? 2 : 1;
    at += at < pattern.n && pattern.p[at] == ']';
    for (; at < pattern.n && pattern.p[at] != ']'; at++) {
        if (pattern.p[at] == '\\') {
            at++;
        } else if (pattern.p[at] == '[' && at + 1 < pattern.n && strchr(":.=", pattern.p[at + 1]) != NULL) {
            const uint8_t end[] = {pattern.p[at + 1], ']'};
            const uint8_t *found = memmem(pattern.p + at + 2, pattern.n - at - 2, end, sizeof end);
            if (found != NULL) at = (size_t)(found - pattern.p) + 1;
        }
    }
    return at + 1;
}

static bool begins_lookaround(struct bytes rest)
{
    size_t at = rest.n > 2 && rest.p[2] == '<' ? 3 : 2;
    return at < rest.n && rest.p[1] == '?' && (rest.p[at] == '=' || rest.p[at] == '!');
}

/* In every locale, PostgreSQL's digits are those of ASCII. Returns the bytes of the class that `rest` begins with, or 0. */
static size_t put_digits(struct bytes rest, bool in_brackets, struct buf *out)
{
    bool escaped = rest.n >= 2 && rest.p[0] == '\\',
         named = in_brackets && rest.n >= 9 && memcmp(rest.p, "[:digit:]", 9) == 0;
    if (named || (escaped && rest.p[1] == 'd')) buf_put_text(out, in_brackets ? "0-9" : "[0-9]");
    else if (escaped && rest.p[1] == 'D' && !in_brackets) buf_put_text(out, "[^0-9]");
    else return 0;
    return named ? 9 : 2;
}

/* Where case is ignored, PostgreSQL's classes of upper and lower case have all letters. */
static bool begins_class_of_one_case(struct bytes rest)
{
    return rest.n >= 9 && (memcmp(rest.p, "[:upper:]", 9) == 0 || memcmp(rest.p, "[:lower:]", 9) == 0);
}

/* *at is on the letter of \x, which takes all the digits that follow, or of \U, which takes eight. It moves to the last. */
static bool put_code_point(struct bytes pattern, size_t *at, struct buf *out)
{
    size_t start = *at, digits_max = pattern.p[start] == 'U' ? 8 : SIZE_MAX;
    uint32_t code = 0;
    while (*at + 1 < pattern.n && *at - start < digits_max && hex_digit_value(pattern.p[*at + 1]) >= 0 &&
           code <= 0x10ffff)
        code = code * 16 + (uint32_t)hex_digit_value(pattern.p[++*at]);
    if (*at - start < (digits_max == 8 ? 8 : 1) || code > 0x10ffff) return false;
    if (code <= 0xffff) buf_printf(out, "\\u%04x", code);
    else utf8_encode(code, out);
    return true;
}

/* Where a dot does not match a newline, neither does [^x] in PostgreSQL. It becomes (?:(?!\n)[^x]).
 * Parentheses inside a look-ahead or look-behind do not capture. */
static bool translate(struct sql_context *context, struct bytes pattern, unsigned flags, bool spells_classes,
                      struct buf *out)
{
    size_t brackets_start = 0, brackets_end = 0, looking_depth = 0;
    struct regex_brackets brackets = {0};
    bool guarded = false;
    for (size_t i = 0; i < pattern.n; i++) {
        if (i >= brackets_end && i + 2 < pattern.n && memcmp(pattern.p + i, "(?#", 3) == 0) {
            const uint8_t *end = memchr(pattern.p + i, ')', pattern.n - i);
            i = end != NULL ? (size_t)(end - pattern.p) : pattern.n;
            continue;
        }
        if (pattern.p[i] == '#' && i >= brackets_end && (flags & REGEX_EXPANDED) != 0) { /* a comment */
            while (i + 1 < pattern.n && pattern.p[i + 1] != '\n') i++;
            continue;
        }
        size_t spelled = !spells_classes     ? 0
                         : i >= brackets_end ? regex_put_class(text_from(pattern, i), out)
                                             : regex_put_members(&brackets, text_from(pattern, i),
                                                                 (flags & REGEX_IGNORE_CASE) != 0, out);
        i += spelled != 0 ? spelled - 1 : 0;
        if (spelled != 0) continue;
        if (pattern.p[i] == '[' && i >= brackets_end) {
            brackets_start = i;
            brackets_end = regex_skip_brackets(pattern, i);
            guarded = (flags & REGEX_DOT_STOPS) != 0 && brackets_end <= pattern.n && pattern.p[i + 1] == '^';
            if (guarded) buf_put_text(out, "(?:(?!\\n)");
            brackets = (struct regex_brackets){out->n};
        }
        /* PCRE2 takes [:a:] or [.a.] for a class that lacks its outer brackets, and refuses it. */
        if (i == brackets_start + 1 && i < brackets_end &&
            (pattern.p[i] == ':' || pattern.p[i] == '.' || pattern.p[i] == '='))
            buf_put_u8(out, '\\');
        if (pattern.p[i] == '(' && i >= brackets_end &&
            (looking_depth > 0 || begins_lookaround(text_from(pattern, i)))) {
            looking_depth++;
            buf_put_text(out, i + 1 < pattern.n && pattern.p[i + 1] == '?' ? "(" : "(?:");
            continue;
        }
        looking_depth -= pattern.p[i] == ')' && i >= brackets_end && looking_depth > 0;
        if ((flags & REGEX_IGNORE_CASE) != 0 && i > brackets_start && i < brackets_end &&
            begins_class_of_one_case(text_from(pattern, i))) {
            buf_put_text(out, "[:alpha:]");
            i += strlen("[:alpha:]") - 1;
            continue;
        }
        size_t digits = (flags & REGEX_UNICODE) != 0 ? put_digits(text_from(pattern, i), i < brackets_end, out) : 0;
        i += digits != 0 ? digits - 1 : 0;
        if (digits != 0) continue;
        if (pattern.p[i] != '\\' || i + 1 == pattern.n) {
            buf_put_u8(out, pattern.p[i]);
            if (i + 1 == brackets_end) regex_end_brackets(&brackets, out);
            if (guarded && i + 1 == brackets_end) buf_put_u8(out, ')');
            continue;
        }
        uint8_t letter = pattern.p[++i];
        if (letter == 'x' || letter == 'U') {
            if (!put_code_point(pattern, &i, out)) return fail_pattern(context, "invalid escape \\ sequence");
            continue;
        }
        if (looking_depth > 0 && i >= brackets_end && letter > '0' && letter <= '9' &&
            (i + 1 == pattern.n || !ascii_is_digit(pattern.p[i + 1])))
            return fail_pattern(context, "invalid backreference number");
        const char *spelling = translate_escape(letter);
        if (spelling == NULL) return fail_pattern(context, "invalid escape \\ sequence");
        if (*spelling == '\0') buf_put(out, pattern.p + i - 1, 2);
        else buf_put_text(out, spelling);
    }
    return true;
}

/* Takes "(?i)" or "***=" off the pattern's start. */
static bool take_embedded_flags(struct sql_context *context, struct bytes *pattern, unsigned *flags)
{
    if (pattern->n >= 4 && memcmp(pattern->p, "***", 3) == 0 && (pattern->p[3] == '=' || pattern->p[3] == ':')) {
        if (pattern->p[3] == '=') *flags |= REGEX_LITERAL;
        *pattern = text_from(*pattern, 4);
    }
    if ((*flags & REGEX_LITERAL) != 0 || pattern->n < 4 || memcmp(pattern->p, "(?", 2) != 0 ||
        !ascii_is_letter(pattern->p[2]))
        return true;
    const uint8_t *end = memchr(pattern->p, ')', pattern->n);
    if (end == NULL || !regex_parse_flags(context, bytes_of(pattern->p + 2, (size_t)(end - pattern->p) - 2), flags))
        return fail_pattern(context, "invalid embedded option");
    *pattern = text_from(*pattern, (size_t)(end - pattern->p) + 1);
    return true;
}

static uint32_t compile_options(unsigned flags)
{
    uint32_t options = PCRE2_UTF | PCRE2_AUTO_CALLOUT | ((flags & REGEX_IGNORE_CASE) != 0 ? PCRE2_CASELESS : 0);
    if ((flags & REGEX_LITERAL) != 0) return options | PCRE2_LITERAL;
    if ((flags & REGEX_UNICODE) != 0) options |= PCRE2_UCP;
    if ((flags & REGEX_DOT_STOPS) == 0) options |= PCRE2_DOTALL;
    if ((flags & REGEX_EXPANDED) != 0) options |= PCRE2_EXTENDED;
    return options | PCRE2_ALT_BSUX | PCRE2_NEVER_BACKSLASH_C |
           ((flags & REGEX_LINE_ANCHORS) != 0 ? PCRE2_MULTILINE | PCRE2_ALT_CIRCUMFLEX : PCRE2_DOLLAR_ENDONLY);
}

static void *allocate(size_t size, void *arena) { return arena_alloc(arena, size); }
static void leave_to_arena(void *memory, void *arena) {}

/* One item can pass over much text, so the distance moved counts too. */
int regex_count_step(pcre2_callout_block *block, void *data)
{
    struct regex *regex = data;
    size_t position = block->current_position;
    size_t distance = position > regex->last_position ? position - regex->last_position : 0;
    regex->steps += 1 + distance / 8;
    regex->last_position = position;
    if (regex->steps > regex->steps_max) return PCRE2_ERROR_MATCHLIMIT;
    return sql_work(regex->context, WORK_PER_STEP + distance) ? 0 : PCRE2_ERROR_CALLOUT;
}

/* Makes the matcher go on until it has a match that ends at wanted_end, and notes the best end on the way. */
static int choose_end(pcre2_callout_block *block, void *data)
{
    struct regex *regex = data;
    int result = regex_count_step(block, data);
    if (result != 0 || block->pattern_position != regex->exhaustive_length) return result;
    size_t end = block->current_position;
    if (regex->outline.preference == PREFER_LONGEST ? end > regex->best_end : end < regex->best_end)
        regex->best_end = end;
    return end != regex->wanted_end;
}

/* Ends the search if there is a second way to divide the match in regex->match. */
static int find_rival(pcre2_callout_block *block, void *data)
{
    struct regex *regex = data;
    const size_t *offsets = pcre2_get_ovector_pointer(regex->match);
    int result = regex_count_step(block, data);
    if (result != 0 || block->pattern_position != regex->exhaustive_length) return result;
    for (size_t i = 2; block->current_position == offsets[1] && i < 2 * (regex_group_count(regex) + 1); i++)
        if ((i / 2 < block->capture_top ? block->offset_vector[i] : PCRE2_UNSET) != offsets[i]) return AMBIGUOUS;
    return 1;
}

/* False after an error. Otherwise regex->automaton says whether the pattern can have one. */
static bool make_automaton(struct sql_context *context, struct regex *regex)
{
    struct regex_machine *machine = automaton_machine_new(regex->arena, regex->options);
    automaton_begin(machine, context, (struct bytes){0});
    if ((regex->options & PCRE2_LITERAL) == 0)
        regex->automaton = automaton_new(machine, regex->translated, READS_FORWARD);
    if (automaton_has_failed(machine)) return false;
    regex->machine = machine;
    return true;
}

/* For a pattern that is too large for PCRE2. */
static bool require_automaton(struct sql_context *context, struct regex *regex)
{
    return make_automaton(context, regex) &&
           (regex->automaton != NULL || fail_pattern(context, "regular expression is too complex"));
}

static bool build_exhaustive(struct sql_context *context, struct regex *regex, struct bytes pattern, bool expanded,
                             pcre2_general_context *memory)
{
    struct regex_outline *outline = &regex->outline;
    *outline = regex_outline_of(regex->arena, pattern, expanded);
    if (regex->automaton != NULL) return true;
    /* A single quantifier tries its counts in the order of its preference. */
    bool has_choices = outline->choices >= 2 && outline->preference != PREFER_NONE;
    if (!has_choices && outline->grouping == GROUPS_AS_FOUND) return true;
    if (outline->grouping == GROUPS_IF_UNIQUE && outline->stale_groups && (regex->flags & REGEX_WHOLE_ONLY) == 0)
        return sql_unsupported(context->error, "a back reference in a pattern with a group inside a repeated group");
    regex->workspace = ARENA_ARRAY(regex->arena, int, REGEX_WORKSPACE_INTS);
    regex->trial = pcre2_match_data_create_from_pattern(regex->code, memory);
    pcre2_set_parens_nest_limit(regex->settings, REGEX_NESTING_MAX + 1);
    if (!has_choices && outline->grouping == GROUPS_DIVIDED) return true;
    const char *enclosed = arena_printf(context->arena, "(?:%.*s)", (int)pattern.n, pattern.p);
    regex->exhaustive_length = strlen(enclosed);
    int problem;
    size_t offset;
    regex->exhaustive = pcre2_compile((PCRE2_SPTR)enclosed, regex->exhaustive_length,
                                      regex->options | PCRE2_NO_AUTO_POSSESS | PCRE2_ANCHORED, &problem, &offset,
                                      regex->settings);
    return regex->exhaustive != NULL || require_automaton(context, regex);
}

static bool check_references(struct sql_context *context, struct bytes pattern, bool expanded)
{
    size_t at = 1;
    while (at < pattern.n && (pattern.p[at - 1] != '\\' || !ascii_is_digit(pattern.p[at]))) at++;
    if (at >= pattern.n) return true;
    struct regex_outline outline = regex_outline_of(context->arena, pattern, expanded);
    if (outline.early_reference) return fail_pattern(context, "invalid backreference number");
    return !outline.references_differ ||
           sql_unsupported(context->error,
                           "a back reference with a repetition that may be empty or leave its group unset");
}

/* Sets regex->translated, and regex->code if PCRE2 accepts that. */
static bool compile(struct sql_context *context, struct regex *regex, struct bytes pattern, unsigned flags,
                    bool spells_classes)
{
    struct buf text = {0};
    if ((flags & REGEX_LITERAL) != 0) buf_put_bytes(&text, pattern);
    bool ok = ((flags & REGEX_LITERAL) != 0 || translate(context, pattern, flags, spells_classes, &text)) &&
              arena_check(regex->arena, text.n, context->error);
    if (ok) regex->translated = bytes_of(arena_string(regex->arena, buf_view(&text)), text.n);
    buf_deinit(&text);
    if (!ok) return false;
    int problem;
    size_t offset;
    regex->code = pcre2_compile(regex->translated.p, regex->translated.n, regex->options, &problem, &offset,
                                regex->settings);
    if (regex->code != NULL || spells_classes) return true;
    PCRE2_UCHAR message[160];
    pcre2_get_error_message(problem, message, sizeof message);
    return fail_pattern(context, (const char *)message);
}

static bool build(struct sql_context *context, struct arena *arena, struct regex *regex)
{
    struct bytes pattern = regex->pattern;
    unsigned flags = regex->flags;
    if (pattern.n > PATTERN_BYTES_MAX) return fail_pattern(context, "regular expression is too complex");
    if (!take_embedded_flags(context, &pattern, &flags)) return false;

    pcre2_general_context *memory = pcre2_general_context_create(allocate, leave_to_arena, arena);
    regex->settings = pcre2_compile_context_create(memory);
    pcre2_set_parens_nest_limit(regex->settings, REGEX_NESTING_MAX);
    regex->arena = arena;
    regex->options = compile_options(flags);
    /* PCRE2 10.42 takes the b of (?=b)a?b for the first character, wants another b after it, and so misses matches. */
    if (pattern.n >= 3 && memmem(pattern.p, pattern.n, "(?=", 3) != NULL) regex->options |= PCRE2_NO_START_OPTIMIZE;
    if (!compile(context, regex, pattern, flags,
                 (flags & REGEX_UNICODE) != 0 && regex->edition >= EDITION_UNICODE_CLASSES))
        return false;
    if (regex->code == NULL) { /* either the pattern is wrong, or its classes have made it too large */
        struct bytes spelled = regex->translated;
        if (!compile(context, regex, pattern, flags, false)) return false;
        regex->translated = spelled;
        if (!require_automaton(context, regex)) return false;
    }
    regex->may_get_machine_code = pattern.n <= JIT_PATTERN_BYTES_MAX && regex->translated.n <= JIT_TRANSLATED_BYTES_MAX;
    if ((flags & REGEX_LITERAL) == 0 && !check_references(context, regex->translated, (flags & REGEX_EXPANDED) != 0))
        return false;
    regex->match = pcre2_match_data_create_from_pattern(regex->code, memory);
    regex->limits = pcre2_match_context_create(memory);
    pcre2_set_match_limit(regex->limits, UINT32_MAX);
    return (flags & (REGEX_LITERAL | REGEX_TEST_ONLY)) != 0 ||
           build_exhaustive(context, regex, regex->translated, (flags & REGEX_EXPANDED) != 0, memory);
}

/* Only a call site's first pattern is cached: most sites have one, and the cache arena cannot free. */
struct regex *regex_compile(struct call *call, struct bytes pattern, unsigned flags)
{
    struct regex *regex = call->cache;
    if (regex != NULL && regex->flags == flags && regex->edition == call->context->edition &&
        bytes_equal(regex->pattern, pattern))
        return regex;
    bool cached = regex == NULL && call->cache_arena != NULL;
    struct arena *arena = cached ? call->cache_arena : call->context->arena;
    regex = ARENA_NEW(arena, struct regex);
    regex->pattern = bytes_of(arena_copy(arena, pattern.p, pattern.n), pattern.n);
    regex->flags = flags;
    regex->edition = call->context->edition;
    if (!build(call->context, arena, regex)) return NULL;
    if (cached) call->cache = regex;
    return regex;
}

static int match_ending_at(struct regex *regex, struct bytes text, size_t start, size_t end)
{
    regex->wanted_end = end;
    pcre2_set_callout(regex->limits, choose_end, regex);
    return pcre2_match(regex->exhaustive, text.p, text.n, start, PCRE2_NO_UTF_CHECK, regex->match, regex->limits);
}

/* PCRE2's first match starts at the right place. This replaces it by the one that ends where PostgreSQL's does. */
static int match_preferred(struct regex *regex, struct bytes text)
{
    const size_t *offsets = pcre2_get_ovector_pointer(regex->match);
    bool longest = regex->outline.preference == PREFER_LONGEST;
    size_t start = offsets[0], bound = longest ? text.n : start;
    if (offsets[1] == bound) return 0;
    regex->best_end = offsets[1];
    int result = pcre2_dfa_match(regex->exhaustive, text.p, text.n, start,
                                 PCRE2_NO_UTF_CHECK | (longest ? 0 : PCRE2_DFA_SHORTEST), regex->match, regex->limits,
                                 regex->workspace, REGEX_WORKSPACE_INTS);
    if (result >= 0 && regex->outline.grouping == GROUPS_DIVIDED) return 0; /* only the ends matter */
    if (result >= 0) return match_ending_at(regex, text, start, offsets[1]);
    if (result == PCRE2_ERROR_CALLOUT || result == PCRE2_ERROR_MATCHLIMIT) return result;
    /* Back references, or too many states: backtrack through all matches. */
    result = match_ending_at(regex, text, start, bound);
    return result == PCRE2_ERROR_NOMATCH ? match_ending_at(regex, text, start, regex->best_end) : result;
}

static int choose_groups(struct regex *regex, struct bytes text)
{
    if (regex->outline.grouping == GROUPS_AS_FOUND || (regex->flags & REGEX_WHOLE_ONLY) != 0) return 0;
    regex->steps = 0;
    if (regex->outline.grouping == GROUPS_DIVIDED) return regex_divide(regex, text);
    pcre2_set_callout(regex->limits, find_rival, regex);
    int result = pcre2_match(regex->exhaustive, text.p, text.n, pcre2_get_ovector_pointer(regex->match)[0],
                             PCRE2_NO_UTF_CHECK, regex->trial, regex->limits);
    return result == PCRE2_ERROR_NOMATCH ? 0 : result;
}

static void free_machine_code(void *code) { pcre2_code_free(code); }

/* The code has memory of its own, so the arena may free it in any order. Where the system refuses executable memory, the
 * interpreter goes on. */
static void make_machine_code(struct regex *regex)
{
    int problem;
    size_t offset;
    pcre2_code *code = pcre2_compile(regex->translated.p, regex->translated.n, regex->options, &problem, &offset, NULL);
    if (code == NULL || pcre2_jit_compile(code, PCRE2_JIT_COMPLETE) != 0) {
        pcre2_code_free(code);
        return;
    }
    arena_on_release(regex->arena, free_machine_code, code);
    regex->machine_code = code;
}

/* Both matchers make the same callouts, so the limits of a search are the same. */
static int match_first(struct regex *regex, struct bytes text, size_t start)
{
    if (++regex->searches == JIT_AFTER_SEARCHES && regex->may_get_machine_code) make_machine_code(regex);
    pcre2_set_callout(regex->limits, regex_count_step, regex);
    if (regex->machine_code != NULL && fiber_stack_left() > JIT_STACK_BYTES) {
        int result = pcre2_jit_match(regex->machine_code, text.p, text.n, start, 0, regex->match, regex->limits);
        if (result != PCRE2_ERROR_JIT_STACKLIMIT) return result;
        regex->steps = 0;
        regex->last_position = start;
    }
    return pcre2_match(regex->code, text.p, text.n, start, PCRE2_NO_UTF_CHECK, regex->match, regex->limits);
}

static int search_by_backtracking(struct regex *regex, struct bytes text, size_t start)
{
    bool is_trial = regex->machine == NULL;
    regex->steps = 0;
    regex->steps_max = is_trial ? TRIAL_STEPS_BASE + TRIAL_STEPS_PER_BYTE * text.n
                                : STEPS_BASE + STEPS_PER_BYTE * text.n;
    regex->last_position = start;
    pcre2_set_heap_limit(regex->limits, is_trial ? TRIAL_HEAP_KIB_MAX : HEAP_KIB_MAX);
    int result = match_first(regex, text, start);
    if (result >= 0 && regex->exhaustive != NULL) result = match_preferred(regex, text);
    return result >= 0 ? choose_groups(regex, text) : result;
}

static int search_by_automaton(struct regex *regex, struct bytes text, size_t start)
{
    size_t *offsets = pcre2_get_ovector_pointer(regex->match);
    enum automaton_goal goal = (regex->flags & REGEX_TEST_ONLY) != 0          ? FIND_ANY
                               : regex->outline.preference == PREFER_SHORTEST ? FIND_SHORTEST
                                                                              : FIND_LONGEST;
    automaton_begin(regex->machine, regex->context, text);
    int result = automaton_find(regex->automaton, start, goal, &offsets[0], &offsets[1]) ? 0 : PCRE2_ERROR_NOMATCH;
    if (result == 0 && (regex->flags & (REGEX_TEST_ONLY | REGEX_WHOLE_ONLY)) == 0) result = regex_divide(regex, text);
    return automaton_has_failed(regex->machine) ? PCRE2_ERROR_CALLOUT : result;
}

static int search(struct regex *regex, struct bytes text, size_t start)
{
    return (regex->automaton != NULL ? search_by_automaton : search_by_backtracking)(regex, text, start);
}

static bool has_met_a_limit(int result)
{
    return result < 0 && result != PCRE2_ERROR_NOMATCH && result != PCRE2_ERROR_CALLOUT && result != AMBIGUOUS;
}

bool regex_search(struct sql_context *context, struct regex *regex, struct bytes text, size_t start, bool *out_found)
{
    regex->context = context;
    int result = search(regex, text, start);
    if (has_met_a_limit(result) && regex->machine == NULL)
        result = make_automaton(context, regex) ? search(regex, text, start) : PCRE2_ERROR_CALLOUT;
    *out_found = result >= 0;
    if (result == AMBIGUOUS)
        return sql_unsupported(context->error,
                               "a match with back references that its groups can divide in several ways");
    if (result == PCRE2_ERROR_CALLOUT) return false;
    if (result >= 0 || result == PCRE2_ERROR_NOMATCH) return true;
    sql_error_set(context->error, "2201B", "regular expression failed: it needs too much backtracking");
    return sql_hint(context->error, "Avoid back references, or nested repetitions such as (a+)+ beside them.");
}

size_t regex_group_count(const struct regex *regex) { return pcre2_get_ovector_count(regex->match) - 1; }

struct bytes regex_group(const struct regex *regex, struct bytes text, size_t group)
{
    const size_t *offsets = pcre2_get_ovector_pointer(regex->match);
    if (group > regex_group_count(regex) || offsets[2 * group] == PCRE2_UNSET) return (struct bytes){0};
    return bytes_of(text.p + offsets[2 * group], offsets[2 * group + 1] - offsets[2 * group]);
}
