/* regex_internal.h - what regex.c and regex_groups.c share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_REGEX_INTERNAL_H
#define CAIRN_SCALAR_FUNC_REGEX_INTERNAL_H

#include "scalar/func/regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum {
    REGEX_NESTING_MAX = 50, /* of parentheses: PCRE2's compiler recurses, and fibers have small stacks */
    /* Room for some 160 states. The DFA matcher compares all pairs of them at each character, which no callout shows. */
    REGEX_WORKSPACE_INTS = 1000,
};

/* Which of the matches that start at one place PostgreSQL takes. */
enum preference { PREFER_NONE, PREFER_LONGEST, PREFER_SHORTEST };

/* How the groups of a match are found. */
enum grouping {
    GROUPS_AS_FOUND, /* PCRE2's are PostgreSQL's, or nobody reads them */
    GROUPS_DIVIDED,  /* by regex_divide */
    GROUPS_IF_UNIQUE /* with back references: PCRE2's if no others are possible, else an error */
};

struct regex_part;

struct regex_outline {
    struct regex_part *whole;
    enum preference preference;
    enum grouping grouping;
    size_t choices;       /* a quantifier counts as one, and an alternative as two */
    bool stale_groups;    /* a group inside a repeated one, where PCRE2 keeps what an earlier repetition has captured */
    bool early_reference; /* to a group that has not ended */
    bool references_differ; /* PCRE2 may find another match than PostgreSQL */
};

struct regex {
    struct bytes pattern;
    unsigned flags;
    struct arena *arena;
    pcre2_code *code;
    struct bytes translated;
    size_t searches;
    pcre2_code *machine_code; /* of the same pattern, once it has been used often; or NULL */
    uint32_t options;         /* that it was compiled with */
    pcre2_compile_context *settings;
    pcre2_match_data *match;
    pcre2_match_context *limits;
    struct sql_context *context; /* of the search that runs */
    size_t steps, steps_max, last_position;

    struct regex_outline outline;
    /* The pattern in parentheses, compiled so that it can reach every match. NULL if PCRE2's first match is right. */
    pcre2_code *exhaustive;
    size_t exhaustive_length;
    pcre2_match_data *trial; /* for matches that must leave `match` alone */
    int *workspace;
    size_t best_end;   /* of the preferred match among those that were seen */
    size_t wanted_end; /* a match that ends elsewhere is rejected */
};

/* regex.c */
size_t regex_skip_brackets(struct bytes pattern, size_t at);  /* where the bracket expression that starts there ends */
int regex_count_step(pcre2_callout_block *block, void *data); /* of a regex; not 0: an error that ends the search */

/* regex_groups.c. The pattern is a translated one that PCRE2 has accepted; it must live as long as the arena. */
struct regex_outline regex_outline_of(struct arena *arena, struct bytes pattern, bool expanded);
/* Replaces the groups of regex->match by PostgreSQL's. Returns 0, or an error of PCRE2. */
int regex_divide(struct regex *regex, struct bytes text);

#endif
