/* topic_pattern.c - see topic_pattern.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * RE2 never backtracks, so users write patterns such as (.*)*x without harm. PCRE2's usual matcher tries first, for a bounded
 * number of steps. If it gives up, PCRE2's automaton takes over, whose states are bounded by its workspace. */
#include "wire/kafka/topic_pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum {
    PATTERN_BYTES_MAX = 8192,
    NESTING_MAX = 50, /* of parentheses: PCRE2's compiler recurses, and fibers have small stacks */
    STEPS_MAX = 10000,
    HEAP_KIB_MAX = 1024,
    WORKSPACE_INTS = 1000, /* some 160 states */
};

struct topic_pattern {
    pcre2_code *code;
    pcre2_match_data *match;
    pcre2_match_context *limits;
    int workspace[WORKSPACE_INTS];
};

static void *pattern_alloc(size_t size, void *arena) { return arena_alloc(arena, size); }
static void pattern_free(void *memory, void *arena) {}

enum status topic_pattern_compile(struct arena *arena, struct bytes text, struct topic_pattern **out, struct error *err)
{
    const uint32_t options = PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_NEVER_UTF | PCRE2_NO_AUTO_POSSESS;
    uint32_t last_reference;
    size_t offset;
    int problem;
    if (text.n > PATTERN_BYTES_MAX)
        return error_set(err, ST_INVALID, "a regular expression has at most %d bytes", PATTERN_BYTES_MAX);
    pcre2_general_context *memory = pcre2_general_context_create(pattern_alloc, pattern_free, arena);
    pcre2_compile_context *settings = pcre2_compile_context_create(memory);
    pcre2_set_parens_nest_limit(settings, NESTING_MAX);
    pcre2_code *code = pcre2_compile(text.p, text.n, options, &problem, &offset, settings);
    if (code == NULL) {
        uint8_t why[160];
        pcre2_get_error_message(problem, why, sizeof why);
        return error_set(err, ST_INVALID, "the regular expression is invalid at byte %zu: %s", offset, (char *)why);
    }
    pcre2_pattern_info(code, PCRE2_INFO_BACKREFMAX, &last_reference);
    if (last_reference != 0) return error_set(err, ST_INVALID, "a regular expression can't have back references");
    *out = ARENA_NEW(arena, struct topic_pattern);
    (*out)->code = code;
    (*out)->match = pcre2_match_data_create(1, memory);
    (*out)->limits = pcre2_match_context_create(memory);
    pcre2_set_heap_limit((*out)->limits, HEAP_KIB_MAX);
    return ST_OK;
}

enum status topic_pattern_match(struct topic_pattern *pattern, struct bytes name, bool *out_matches, struct error *err)
{
    pcre2_set_match_limit(pattern->limits, STEPS_MAX);
    int result = pcre2_match(pattern->code, name.p, name.n, 0, 0, pattern->match, pattern->limits);
    if (result < PCRE2_ERROR_NOMATCH) {
        pcre2_set_match_limit(pattern->limits, 1); /* here it counts passes, and only look-arounds need more than one */
        result = pcre2_dfa_match(pattern->code, name.p, name.n, 0, 0, pattern->match, pattern->limits,
                                 pattern->workspace, WORKSPACE_INTS);
    }
    if (result < PCRE2_ERROR_NOMATCH) return error_set(err, ST_INVALID, "the regular expression is too complex");
    *out_matches = result >= 0 && pcre2_get_ovector_pointer(pattern->match)[1] == name.n;
    return ST_OK;
}
