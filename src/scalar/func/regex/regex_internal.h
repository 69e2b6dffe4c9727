/* regex_internal.h - what the files of regular expressions share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_REGEX_REGEX_INTERNAL_H
#define CAIRN_SCALAR_FUNC_REGEX_REGEX_INTERNAL_H

#include "scalar/func/regex/regex.h"
#include "scalar/func/regex/regex_automaton.h"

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
    enum edition edition;
    struct arena *arena;
    pcre2_code *code;
    struct bytes translated;
    bool may_get_machine_code;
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

    struct regex_machine *machine; /* not NULL once PCRE2 has been found too slow for the pattern */
    struct automaton *automaton;   /* not NULL: it does all searches from then on */
};

/* regex.c */
size_t regex_skip_brackets(struct bytes pattern, size_t at);  /* where the bracket expression that starts there ends */
int regex_count_step(pcre2_callout_block *block, void *data); /* of a regex; not 0: an error that ends the search */

/* regex_classes.c. The first two return the length of the class that `rest` begins with, or 0 if it begins with none. */
struct regex_brackets {
    size_t start; /* of the bracket expression in the output */
    bool has_non_word, has_punctuation;
};
size_t regex_put_class(struct bytes rest, struct buf *out);
size_t regex_put_members(struct regex_brackets *brackets, struct bytes rest, bool ignores_case, struct buf *out);
void regex_end_brackets(const struct regex_brackets *brackets, struct buf *out); /* after the closing bracket was put */

/* regex_groups.c. The pattern is a translated one that PCRE2 has accepted; it must live as long as the arena. */
struct regex_outline regex_outline_of(struct arena *arena, struct bytes pattern, bool expanded);
/* Replaces the groups of regex->match by PostgreSQL's. Returns 0, or an error of PCRE2. */
int regex_divide(struct regex *regex, struct bytes text);

#endif
