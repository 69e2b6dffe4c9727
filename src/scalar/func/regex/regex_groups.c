/* regex_groups.c - divides a match among its groups as PostgreSQL does.
 * SPDX-License-Identifier: Apache-2.0
 *
 * PCRE2 gives the groups of the first path that matches. PostgreSQL finds the whole match first, and then divides it from
 * the outside in (its manual, "Regular Expression Matching Rules"):
 *
 * - In a sequence, each part takes the longest text, or the shortest if it is not greedy, that leaves a match for the rest.
 *   Neighbouring atoms without groups are one part, unless some are greedy and some are not.
 * - Of alternatives, the first that matches all of the text takes it.
 * - A group that must occur is matched as x{m-1,n-1} and then x. One that may be absent is divided into repetitions from the
 *   left. Only the last repetition captures.
 *
 * So the pattern is read into a tree of parts, and PCRE2, or an automaton that has taken over from it, is asked only
 * where a part that starts at some place can end.
 *
 * Most patterns need none of this. Without alternatives and repeated groups, and with quantifiers of one kind, the latest
 * boundaries of any two ways to divide a match are a third way, and so are the earliest. Both rules then choose the same.
 * They also do if each part makes one choice at most, a count of repetitions: more repetitions then never end earlier. */
#include "base/status.h"
#include "scalar/func/regex/regex_internal.h"
#include "scalar/value/scalar.h"

#define UNBOUNDED SIZE_MAX
#define NOWHERE   SIZE_MAX

enum part_kind { PART_PLAIN, PART_GROUP, PART_SEQUENCE, PART_CHOICE, PART_REPEAT };

/* A piece of the pattern. It is compiled when it is first needed. */
struct piece {
    struct bytes source;
    const char *quantifier; /* that is applied to all of the source; may be NULL */
    pcre2_code *code;
    bool looks_ahead;
    struct automaton *automaton; /* in place of the code. That of a `rest` reads backward */
};

struct traits {
    enum preference preference;
    bool mixed; /* it has greedy parts and others */
    bool captures;
};

struct regex_part {
    enum part_kind kind;
    struct traits traits;
    struct piece own;
    struct piece rest;               /* in a sequence: all that follows it */
    struct regex_part *first, *next; /* its first part, and its neighbour */
    size_t group;                    /* PART_GROUP */
    size_t most;                     /* PART_REPEAT, of which the least is 0 */
};

/* ---- reading the pattern ---- */

/* PCRE2 and PostgreSQL treat a back reference alike, except in three cases, which all have a repetition:
 *
 * - `(a)?\1*`: PostgreSQL fails if the group is unset, even where no repetition is needed.
 * - `(a*)*\1`, `(a)(?:\1?){2}`: the two have other rules for repetitions that match nothing.
 * - `(?:(a)|\1)+`: PostgreSQL forgets what an earlier repetition has captured.
 *
 * The sets have a bit for each group. */
struct references {
    uint64_t closed, may_be_empty, may_be_unset; /* at the place that is being read */
    uint64_t repeated_empty, may_be_stale;
    uint64_t used, used_unset, last;
    size_t count;
    bool too_early, differ;
};

static uint64_t group_bit(size_t group) { return UINT64_C(1) << MIN(group, (size_t)63); }

struct reading {
    struct arena *arena;
    struct bytes pattern;
    bool expanded;
    size_t at, group_count, choices;
    size_t free_choices; /* those that the text does not force */
    bool preferred[3];   /* by enum preference: whether some quantifier has it */
    bool has_alternatives, repeats_groups, nests_groups, stale_groups, refers_back, has_long_runs;
    bool has_compound_parts; /* groups in parentheses that do not capture, or a repeated atom with groups or choices */
    bool foreign;            /* it has syntax that only PCRE2 knows */
    bool may_be_empty;       /* of the atom, sequence or choice that was read last */
    struct references references;
};

static bool takes(struct reading *r, const char *text)
{
    size_t n = strlen(text);
    if (r->at + n > r->pattern.n || memcmp(r->pattern.p + r->at, text, n) != 0) return false;
    r->at += n;
    return true;
}

static bool sees_one_of(const struct reading *r, const char *characters)
{
    return r->at < r->pattern.n && r->pattern.p[r->at] != 0 && strchr(characters, r->pattern.p[r->at]) != NULL;
}

static void skip_some(struct reading *r, const char *characters, size_t most)
{
    for (; most > 0 && sees_one_of(r, characters); most--) r->at++;
}

static void skip_blanks(struct reading *r) { skip_some(r, " \t\n\r\f\v", r->expanded ? SIZE_MAX : 0); }

static struct bytes source_from(const struct reading *r, size_t start)
{
    return bytes_of(r->pattern.p + start, r->at - start);
}

static struct regex_part *part_new(struct reading *r, enum part_kind kind, struct traits traits, struct bytes source)
{
    struct regex_part *part = ARENA_NEW(r->arena, struct regex_part);
    *part = (struct regex_part){kind, traits, {source}};
    return part;
}

/* The first preference decides. */
static struct traits combined(struct traits a, struct traits b)
{
    bool clash = a.preference != PREFER_NONE && b.preference != PREFER_NONE && a.preference != b.preference;
    return (struct traits){a.preference != PREFER_NONE ? a.preference : b.preference, a.mixed || b.mixed || clash,
                           a.captures || b.captures};
}

struct quantifier {
    size_t least, most;
    enum preference preference;
};

static size_t read_count(struct reading *r)
{
    size_t count = 0; /* PCRE2 has checked that it is small */
    while (sees_one_of(r, "0123456789")) count = 10 * count + (r->pattern.p[r->at++] - '0');
    return count;
}

static struct quantifier read_quantifier(struct reading *r)
{
    struct quantifier q = {0, UNBOUNDED, PREFER_LONGEST};
    skip_blanks(r);
    size_t start = r->at;
    if (takes(r, "+")) {
        q.least = 1;
    } else if (takes(r, "?")) {
        q.most = 1;
    } else if (!takes(r, "*")) {
        bool is_bound = takes(r, "{") && sees_one_of(r, "0123456789");
        q.least = q.most = read_count(r);
        if (takes(r, ",")) q.most = sees_one_of(r, "0123456789") ? read_count(r) : UNBOUNDED;
        else q.preference = PREFER_NONE;
        if (!is_bound || !takes(r, "}")) {
            r->at = start;
            return (struct quantifier){1, 1, PREFER_NONE};
        }
    }
    if (takes(r, "?") && q.preference != PREFER_NONE) q.preference = PREFER_SHORTEST;
    r->foreign |= takes(r, "+");
    r->choices += q.preference != PREFER_NONE;
    r->preferred[q.preference] = true;
    return q;
}

/* Several digits that name no group are an octal code. */
static void read_reference(struct reading *r)
{
    struct references *references = &r->references;
    size_t start = r->at, group = read_count(r);
    if (group > 9 && group > r->group_count) {
        r->at = start + 1;
        return;
    }
    references->last = group_bit(group);
    references->count++;
    references->too_early |= (references->closed & references->last) == 0;
    references->used |= references->last;
    references->used_unset |= references->last & references->may_be_unset;
    r->may_be_empty = (references->may_be_empty & references->last) != 0;
}

/* `before` is from before the atom that has the quantifier. */
static void note_repetition(struct reading *r, const struct references *before, bool is_escape, struct quantifier q)
{
    struct references *references = &r->references;
    uint64_t inner = references->closed & ~before->closed;
    if (references->count != before->count)
        references->differ |= is_escape ? q.least == 0 && (references->last & references->may_be_unset) != 0
                                        : r->may_be_empty;
    if (r->may_be_empty) references->repeated_empty |= inner;
    if (q.most > 1) references->may_be_stale |= inner & references->may_be_unset;
    if (q.least == 0) references->may_be_unset |= inner;
}

static void skip_escape(struct reading *r)
{
    static const char hex[] = "0123456789abcdefABCDEF";
    r->refers_back |= sees_one_of(r, "123456789");
    r->may_be_empty = sees_one_of(r, "AbBz");
    if (sees_one_of(r, "123456789")) read_reference(r);
    else if (takes(r, "x")) skip_some(r, hex, 2);
    else if (takes(r, "u")) skip_some(r, hex, 4);
    else if (takes(r, "0")) skip_some(r, "01234567", 2);
    else if (takes(r, "c") || r->at < r->pattern.n) r->at += utf8_width(r->pattern.p[r->at]);
}

static struct regex_part *read_choice(struct reading *r);

/* Returns NULL for an atom that has no parts and no preference. */
static struct regex_part *read_atom(struct reading *r)
{
    size_t start = r->at;
    if (takes(r, "(?=") || takes(r, "(?!") || takes(r, "(?<=") || takes(r, "(?<!")) {
        read_choice(r);
        r->may_be_empty = true;
        return NULL;
    }
    if (takes(r, "(?:")) return read_choice(r);
    if (takes(r, "(")) {
        r->foreign |= sees_one_of(r, "?*");
        size_t group = ++r->group_count;
        struct regex_part *inner = read_choice(r),
                          *part = part_new(r, PART_GROUP, inner->traits, source_from(r, start));
        r->references.closed |= group_bit(group);
        if (r->may_be_empty) r->references.may_be_empty |= group_bit(group);
        r->nests_groups |= inner->traits.captures;
        part->traits.captures = true;
        part->group = group;
        part->first = inner;
        return part;
    }
    r->may_be_empty = sees_one_of(r, "^$");
    if (takes(r, "\\")) skip_escape(r);
    else if (r->pattern.p[r->at] == '[') r->at = regex_skip_brackets(r->pattern, r->at);
    else r->at += utf8_width(r->pattern.p[r->at]);
    r->at = MIN(r->at, r->pattern.n);
    return NULL;
}

/* The part for an atom that captures, with its quantifier. */
static struct regex_part *repeated(struct reading *r, struct regex_part *atom, struct quantifier q,
                                   struct traits traits, struct bytes source)
{
    bool once = q.least == 1 && q.most == 1;
    if (once && (q.preference == PREFER_NONE || atom->traits.preference == PREFER_NONE || !traits.mixed)) {
        struct regex_part *part = part_new(r, PART_SEQUENCE, traits, source);
        part->first = atom;
        return part;
    }
    r->stale_groups |= q.most > 1 && (atom->kind != PART_GROUP || atom->first->traits.captures);
    struct regex_part *part = part_new(r, q.least > 0 ? PART_SEQUENCE : PART_REPEAT, traits, source);
    part->most = q.most;
    part->first = atom;
    if (q.least == 0) return part;
    part->first = part_new(r, PART_PLAIN, (struct traits){traits.preference}, atom->own.source);
    part->first->own.quantifier = q.most == UNBOUNDED ? arena_printf(r->arena, "{%zu,}", q.least - 1)
                                                      : arena_printf(r->arena, "{%zu,%zu}", q.least - 1, q.most - 1);
    part->first->rest.source = atom->own.source;
    part->first->next = atom;
    return part;
}

/* Whether the atom is a letter or digit, and another character must follow, as in "s?:". It then repeats as often as it can. */
static bool count_is_forced(const struct reading *r, size_t atom_start)
{
    const uint8_t *pattern = r->pattern.p;
    if (r->expanded || r->at >= r->pattern.n) return false;
    uint8_t repeated = pattern[atom_start], next = pattern[r->at];
    bool next_is_quantified = r->at + 1 < r->pattern.n && strchr("?*+{", pattern[r->at + 1]) != NULL;
    bool next_is_literal = ascii_is_letter(next) || ascii_is_digit(next) || sees_one_of(r, ":/@=,;_-");
    return (ascii_is_letter(repeated) || ascii_is_digit(repeated)) && next_is_literal && !next_is_quantified &&
           (repeated | 0x20) != (next | 0x20);
}

static struct regex_part *read_sequence(struct reading *r)
{
    size_t start = r->at, run_choices = 0;
    bool may_be_empty = true;
    struct regex_part *sequence = part_new(r, PART_SEQUENCE, (struct traits){0}, (struct bytes){0});
    struct regex_part **link = &sequence->first, *run = NULL; /* of plain atoms, which the next one may join */
    for (skip_blanks(r); r->at < r->pattern.n && !sees_one_of(r, "|)"); skip_blanks(r)) {
        size_t atom_start = r->at, choices = r->free_choices;
        struct references before = r->references;
        struct regex_part *atom = read_atom(r), *part;
        struct quantifier q = read_quantifier(r);
        bool repeats = q.least != 1 || q.most != 1, captures = atom != NULL && atom->traits.captures;
        if (repeats) note_repetition(r, &before, r->pattern.p[atom_start] == '\\', q);
        may_be_empty &= r->may_be_empty || q.least == 0;
        r->has_compound_parts |= (repeats && (captures || r->free_choices != choices)) ||
                                 (captures && atom->kind != PART_GROUP);
        r->free_choices += q.preference != PREFER_NONE && !count_is_forced(r, atom_start);
        struct traits traits = combined((struct traits){q.preference},
                                        atom != NULL ? atom->traits : (struct traits){0});
        if (q.most == 0) traits = (struct traits){0};
        r->repeats_groups |= atom != NULL && repeats;
        sequence->traits = combined(sequence->traits, traits);
        struct traits joined = run != NULL ? combined(run->traits, traits) : traits;
        bool is_plain = !joined.mixed && !joined.captures;
        run_choices = is_plain ? run_choices + r->free_choices - choices : 0;
        r->has_long_runs |= run_choices > 1;
        if (is_plain && run != NULL) {
            run->traits = joined;
            run->own.source = source_from(r, (size_t)(run->own.source.p - r->pattern.p));
            continue;
        }
        struct bytes source = source_from(r, atom_start);
        part = atom != NULL && traits.captures ? repeated(r, atom, q, traits, source)
                                               : part_new(r, PART_PLAIN, traits, source);
        run = is_plain ? part : NULL;
        *link = part;
        link = &part->next;
    }
    r->may_be_empty = may_be_empty;
    sequence->own.source = source_from(r, start);
    for (struct regex_part *part = sequence->first; part != NULL && part->next != NULL; part = part->next)
        part->rest.source = source_from(r, (size_t)(part->next->own.source.p - r->pattern.p));
    return sequence;
}

/* Reads past the closing parenthesis. Alternatives prefer the longest match. */
static struct regex_part *read_choice(struct reading *r)
{
    size_t start = r->at;
    uint64_t closed_before = r->references.closed;
    struct regex_part *whole = read_sequence(r), *last = whole;
    if (sees_one_of(r, "|")) {
        whole = part_new(r, PART_CHOICE, combined((struct traits){PREFER_LONGEST}, last->traits), (struct bytes){0});
        whole->first = last;
        r->has_alternatives = true;
        for (; takes(r, "|"); r->choices += 2) {
            bool may_be_empty = r->may_be_empty;
            r->references.may_be_unset |= r->references.closed & ~closed_before;
            last = last->next = read_sequence(r);
            r->may_be_empty |= may_be_empty;
            whole->traits = combined(whole->traits, last->traits);
        }
        r->references.may_be_unset |= r->references.closed & ~closed_before;
        whole->own.source = source_from(r, start);
    }
    takes(r, ")");
    return whole;
}

struct regex_outline regex_outline_of(struct arena *arena, struct bytes pattern, bool expanded)
{
    struct reading r = {arena, pattern, expanded};
    struct regex_part *whole = read_choice(&r);
    bool is_uniform = !r.has_alternatives && !(r.preferred[PREFER_LONGEST] && r.preferred[PREFER_SHORTEST]);
    bool parts_choose_once = !r.nests_groups && !r.has_long_runs;
    /* A back reference ties the boundaries together, so then it takes both conditions. */
    bool is_simple = is_uniform && (r.refers_back ? !r.repeats_groups && parts_choose_once
                                                  : !r.repeats_groups || (parts_choose_once && !r.has_compound_parts));
    enum grouping grouping = !whole->traits.captures || r.foreign || is_simple ? GROUPS_AS_FOUND
                             : r.refers_back                                   ? GROUPS_IF_UNIQUE
                                                                               : GROUPS_DIVIDED;
    struct references found = r.references;
    bool differ = found.differ || (found.used & found.repeated_empty) != 0 ||
                  (found.used_unset & found.may_be_stale) != 0;
    return (struct regex_outline){whole,          whole->traits.preference, grouping, r.choices,
                                  r.stale_groups, found.too_early,          differ};
}

/* ---- where a piece can end ---- */

struct division {
    struct regex *regex;
    struct bytes text;
    size_t *offsets; /* of the groups */
    int error;       /* of PCRE2. After one, nothing matches */
};

/* The places from `start` to `limit` at which a piece can end. */
struct ends {
    struct regex *regex;
    size_t start, limit;
    struct buf bits; /* by the distance from the start */
};

/* Rejects each match, so that the matcher goes through them all. */
static int note_end(pcre2_callout_block *block, void *data)
{
    struct ends *ends = data;
    int result = regex_count_step(block, ends->regex);
    if (result != 0 || block->callout_number != 1) return result;
    if (block->current_position <= ends->limit) set_bit(&ends->bits, block->current_position - ends->start);
    return 1;
}

static bool compile(struct division *d, struct piece *piece)
{
    struct regex *regex = d->regex;
    struct bytes source = piece->source;
    if (!arena_check(regex->arena, source.n, regex->context->error) || !sql_work(regex->context, 256 * source.n)) {
        d->error = PCRE2_ERROR_CALLOUT;
        return false;
    }
    const char *enclosed = arena_printf(regex->arena, "(?:%.*s)%s(?C1)", (int)source.n, (const char *)source.p,
                                        piece->quantifier != NULL ? piece->quantifier : "");
    piece->looks_ahead = strstr(enclosed, "(?=") != NULL || strstr(enclosed, "(?!") != NULL;
    int problem;
    size_t offset;
    piece->code = pcre2_compile((PCRE2_SPTR)enclosed, PCRE2_ZERO_TERMINATED,
                                regex->options | PCRE2_NO_AUTO_POSSESS | PCRE2_ANCHORED | PCRE2_NO_AUTO_CAPTURE |
                                    PCRE2_NO_START_OPTIMIZE,
                                &problem, &offset, regex->settings);
    if (piece->code == NULL) d->error = PCRE2_ERROR_NOMEMORY; /* it is too large */
    return piece->code != NULL;
}

/* The lengths of the piece's matches that begin at `from`, or that end there if it reads backward. */
static struct buf lengths_by_automaton(struct division *d, struct piece *piece, enum automaton_direction direction,
                                       size_t from, size_t limit)
{
    struct regex *regex = d->regex;
    struct buf lengths = {0};
    if (d->error == 0 && piece->automaton == NULL) {
        const char *source = arena_printf(regex->arena, "(?:%.*s)%s", (int)piece->source.n,
                                          (const char *)piece->source.p,
                                          piece->quantifier != NULL ? piece->quantifier : "");
        piece->automaton = automaton_new(regex->machine, bytes_str(source), direction);
        if (piece->automaton == NULL) d->error = PCRE2_ERROR_NOMEMORY;
    }
    if (d->error == 0) automaton_lengths(piece->automaton, from, limit, &lengths);
    if (automaton_has_failed(regex->machine)) d->error = PCRE2_ERROR_CALLOUT;
    return lengths;
}

/* The caller frees the bits. */
static struct ends ends_of(struct division *d, struct piece *piece, size_t start, size_t limit)
{
    struct regex *regex = d->regex;
    struct ends ends = {regex, start, limit};
    if (regex->automaton != NULL) {
        ends.bits = lengths_by_automaton(d, piece, READS_FORWARD, start, limit);
        return ends;
    }
    if (d->error != 0 || (piece->code == NULL && !compile(d, piece))) return ends;
    /* All but a look-ahead can do with one character beyond the limit. */
    size_t length = piece->looks_ahead || limit == d->text.n ? d->text.n : limit + 1;
    while (length < d->text.n && (d->text.p[length] & 0xc0) == 0x80) length++;
    regex->last_position = start;
    pcre2_set_callout(regex->limits, note_end, &ends);
    int result = pcre2_dfa_match(piece->code, d->text.p, length, start, PCRE2_NO_UTF_CHECK, regex->trial, regex->limits,
                                 regex->workspace, REGEX_WORKSPACE_INTS);
    if (result == PCRE2_ERROR_DFA_WSSIZE)
        result = pcre2_match(piece->code, d->text.p, length, start, PCRE2_NO_UTF_CHECK, regex->trial, regex->limits);
    if (result < 0 && result != PCRE2_ERROR_NOMATCH) d->error = result;
    return ends;
}

static bool matches_exactly(struct division *d, struct piece *piece, size_t start, size_t end)
{
    struct ends ends = ends_of(d, piece, start, end);
    bool found = has_bit(&ends.bits, end - start);
    buf_deinit(&ends.bits);
    return found;
}

/* Says whether a part may end at `middle`. */
typedef bool (*end_test)(struct division *d, void *ctx, size_t middle);

static size_t latest_end(struct division *d, struct piece *piece, size_t start, size_t end, end_test fits, void *ctx)
{
    struct ends ends = ends_of(d, piece, start, end);
    size_t found = NOWHERE;
    for (size_t i = 8 * ends.bits.n; found == NOWHERE && d->error == 0 && i-- > 0;)
        if (has_bit(&ends.bits, i) && fits(d, ctx, start + i)) found = start + i;
    buf_deinit(&ends.bits);
    return found;
}

/* It looks twice as far each time, as the answer is usually near. */
static size_t earliest_end(struct division *d, struct piece *piece, size_t start, size_t end, end_test fits, void *ctx)
{
    size_t found = NOWHERE;
    for (size_t i = 0, reach = 16; found == NOWHERE && d->error == 0 && i <= end - start; reach *= 2) {
        struct ends ends = ends_of(d, piece, start, start + MIN(reach, end - start));
        for (; found == NOWHERE && d->error == 0 && start + i <= ends.limit; i++)
            if (has_bit(&ends.bits, i) && fits(d, ctx, start + i)) found = start + i;
        buf_deinit(&ends.bits);
    }
    return found;
}

static size_t preferred_end(struct division *d, struct regex_part *part, size_t start, size_t end, end_test fits,
                            void *ctx)
{
    return (part->traits.preference == PREFER_SHORTEST ? earliest_end : latest_end)(d, &part->own, start, end, fits,
                                                                                    ctx);
}

/* ---- dividing ---- */

static void divide(struct division *d, struct regex_part *part, size_t start, size_t end);

struct remainder {
    struct piece *piece;
    size_t end;
    struct buf lengths; /* with an automaton: of its matches that end there */
};

static bool leaves_a_match(struct division *d, void *ctx, size_t middle)
{
    const struct remainder *rest = ctx;
    return d->regex->automaton != NULL ? has_bit(&rest->lengths, rest->end - middle)
                                       : matches_exactly(d, rest->piece, middle, rest->end);
}

/* Where a part of a sequence ends, if the sequence ends at `end`. */
static size_t end_in_sequence(struct division *d, struct regex_part *part, size_t start, size_t end)
{
    if (part->next == NULL) return end;
    struct remainder rest = {&part->rest, end};
    if (d->regex->automaton != NULL) rest.lengths = lengths_by_automaton(d, &part->rest, READS_BACKWARD, end, start);
    size_t middle = preferred_end(d, part, start, end, leaves_a_match, &rest);
    buf_deinit(&rest.lengths);
    return middle;
}

static void divide_sequence(struct division *d, struct regex_part *first, size_t start, size_t end)
{
    struct regex_part *last = NULL; /* that captures */
    for (struct regex_part *part = first; part != NULL; part = part->next)
        if (part->traits.captures) last = part;
    for (struct regex_part *part = first; part != NULL; part = part->next) {
        size_t middle = end_in_sequence(d, part, start, end);
        if (middle == NOWHERE && d->error == 0) d->error = PCRE2_ERROR_INTERNAL;
        if (d->error != 0) return;
        divide(d, part, start, middle);
        if (part == last) return;
        start = middle;
    }
}

/* A search in depth for the boundaries between repetitions, none of which is empty. */
struct repetitions {
    size_t start, end, most;
    struct buf boundaries; /* of size_t: where each repetition so far begins, the current one included */
    struct buf dead_ends;  /* bits by the distance from the start: no division goes on from there */
    size_t tried;          /* the end that the current repetition has just given up, or NOWHERE */
    bool shortest;
};

static size_t *current_boundary(const struct repetitions *r)
{
    return (size_t *)(void *)(r->boundaries.p + r->boundaries.n) - 1;
}

static bool may_end_repetition(struct division *d, void *ctx, size_t middle)
{
    const struct repetitions *r = ctx;
    if (middle == r->end) return true;
    if (r->tried != NOWHERE && (r->shortest ? middle <= r->tried : middle >= r->tried)) return false;
    return middle > *current_boundary(r) && r->boundaries.n / sizeof middle < r->most &&
           !has_bit(&r->dead_ends, middle - r->start);
}

static void divide_repetitions(struct division *d, struct regex_part *part, size_t start, size_t end)
{
    struct regex_part *atom = part->first;
    struct repetitions r = {start, end, part->most, .tried = NOWHERE,
                            .shortest = atom->traits.preference == PREFER_SHORTEST};
    if (start == end) { /* one empty repetition is longer than none */
        if (!r.shortest && matches_exactly(d, &atom->own, start, end)) divide(d, atom, start, end);
        return;
    }
    buf_put(&r.boundaries, &start, sizeof start);
    while (d->error == 0) {
        size_t from = *current_boundary(&r), to = preferred_end(d, atom, from, end, may_end_repetition, &r);
        if (to == end) {
            divide(d, atom, from, end);
            break;
        }
        r.tried = to == NOWHERE ? from : NOWHERE;
        if (to != NOWHERE) {
            buf_put(&r.boundaries, &to, sizeof to);
            continue;
        }
        if (r.most == UNBOUNDED) set_bit(&r.dead_ends, from - start);
        r.boundaries.n -= sizeof from;
        if (r.boundaries.n == 0 && d->error == 0) d->error = PCRE2_ERROR_INTERNAL;
    }
    buf_deinit(&r.boundaries);
    buf_deinit(&r.dead_ends);
}

/* The part is known to match exactly that text. */
static void divide(struct division *d, struct regex_part *part, size_t start, size_t end)
{
    struct regex_part *first = part->first;
    if (!part->traits.captures || d->error != 0) return;
    switch (part->kind) {
    case PART_GROUP:
        d->offsets[2 * part->group] = start;
        d->offsets[2 * part->group + 1] = end;
        divide(d, first, start, end);
        break;
    case PART_CHOICE:
        while (first->next != NULL && !matches_exactly(d, &first->own, start, end)) first = first->next;
        divide(d, first, start, end);
        break;
    case PART_SEQUENCE: divide_sequence(d, first, start, end); break;
    case PART_REPEAT: divide_repetitions(d, part, start, end); break;
    case PART_PLAIN: break;
    }
}

int regex_divide(struct regex *regex, struct bytes text)
{
    struct division d = {regex, text, pcre2_get_ovector_pointer(regex->match)};
    for (size_t i = 2; i < 2 * (size_t)pcre2_get_ovector_count(regex->match); i++) d.offsets[i] = PCRE2_UNSET;
    divide(&d, regex->outline.whole, d.offsets[0], d.offsets[1]);
    return d.error;
}
