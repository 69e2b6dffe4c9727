/* regex_automaton.c - see regex_automaton.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * This is Thompson's construction ("Regular Expression Search Algorithm", 1968). The automaton is in all the states that the
 * text so far allows, and in each only once, so a character costs at most one step for each state. Two paths that meet in
 * a state have the same future, so the one that began first is kept.
 *
 * Whether one character matches a class, or a letter in either case, is asked of PCRE2 and remembered. So the two matchers
 * can't disagree on that, in any edition.
 *
 * A look-ahead or look-behind is an automaton of its own, which runs from the place in question. Once those runs have read
 * as much as the whole text, one run in the other direction gives the answers for all places. */
#include "scalar/func/regex/regex_automaton.h"

#include "base/hash.h"
#include "base/status.h"
#include "scalar/func/regex/regex_internal.h"
#include "scalar/value/scalar.h"

#define UNBOUNDED SIZE_MAX
#define NOWHERE   SIZE_MAX

enum {
    STATES_MAX = 1 << 17,
    DEPTH_MAX = REGEX_NESTING_MAX + 8, /* the spellings of classes add parentheses */
    BUCKETS = 64,
    REMEMBERED = 256, /* characters, for each class */
    WORK_PER_STATE = 8,
    WORK_PER_QUESTION = 256,
};

enum node_kind {
    NODE_CHARACTER,
    NODE_CLASS,
    NODE_SEQUENCE,
    NODE_CHOICE,
    NODE_REPEAT,
    /* The others match no text. */
    NODE_TEXT_START,
    NODE_TEXT_END,
    NODE_LINE_START,
    NODE_LINE_END,
    NODE_BOUNDARY,
    NODE_LOOK,
};

struct node {
    enum node_kind kind;
    bool is_negated;     /* NODE_BOUNDARY, NODE_LOOK */
    uint32_t character;  /* NODE_CHARACTER */
    struct node **parts; /* NODE_BOUNDARY has the class of a word's characters */
    size_t part_count;
    size_t least, most; /* NODE_REPEAT */
    struct membership *membership;
    struct look *look;
    /* Classes and looks with the same source are one node, so that they share what is remembered. */
    struct bytes source;
    struct node *next_shared;
};

struct membership {
    pcre2_code *code;
    uint32_t answers[REMEMBERED]; /* twice the character after the one that was asked about, plus 1 if it matches */
};

struct look {
    struct automaton *outward, *inward; /* away from the place in question, and toward it */
    uint64_t search;                    /* to which the next four belong */
    size_t last_place, bytes_read;
    bool last_answer, has_table;
    struct buf table; /* in the arena: a bit for each distance from where `inward` starts */
};

struct regex_machine {
    struct arena *arena;
    uint32_t options;
    pcre2_compile_context *settings;
    pcre2_match_data *match;
    struct node *shared[BUCKETS];

    struct sql_context *context;
    struct bytes text;
    uint64_t search;
    bool failed;
};

enum { ACCEPTING = 0 }; /* the first state of every automaton */

struct state {
    struct node *node; /* what must match to go on to `next`; NULL: it goes on to both */
    uint32_t next, other;
};

struct path {
    uint32_t state;
    size_t start;
};

struct automaton {
    struct regex_machine *machine;
    enum automaton_direction direction;
    struct state *states;
    uint32_t count, entry;
    /* Of the run that is under way. No automaton is inside itself, so there is one at most. */
    uint64_t round, *reached_in; /* the last round in which each state was reached */
    uint32_t *stack;
    struct path *paths, *earlier_paths; /* that wait for a character, ordered by their starts */
    size_t path_count, accepted_start, work;
};

static bool count_work(struct regex_machine *machine, size_t work)
{
    machine->failed = machine->failed || !sql_work(machine->context, work);
    return !machine->failed;
}

static bool has_room(struct regex_machine *machine, size_t bytes)
{
    machine->failed = machine->failed || !arena_check(machine->arena, bytes, machine->context->error);
    return !machine->failed;
}

static void *allocate(size_t size, void *arena) { return arena_alloc(arena, size); }
static void leave_to_arena(void *memory, void *arena) {}

struct regex_machine *automaton_machine_new(struct arena *arena, uint32_t pcre2_options)
{
    struct regex_machine *machine = ARENA_NEW(arena, struct regex_machine);
    pcre2_general_context *memory = pcre2_general_context_create(allocate, leave_to_arena, arena);
    *machine = (struct regex_machine){arena, pcre2_options & ~PCRE2_AUTO_CALLOUT, pcre2_compile_context_create(memory),
                                      pcre2_match_data_create(1, memory)};
    return machine;
}

void automaton_begin(struct regex_machine *machine, struct sql_context *context, struct bytes text)
{
    machine->context = context;
    machine->text = text;
    machine->search++;
    machine->failed = false;
}

bool automaton_has_failed(const struct regex_machine *machine) { return machine->failed; }

/* ---- from a tree to states ---- */

struct construction {
    enum automaton_direction direction;
    struct state *states; /* NULL while they are only counted */
    uint32_t count;
    size_t visits; /* of nodes; an empty one that is repeated makes no states */
};

static bool is_too_large(const struct construction *c) { return c->count > STATES_MAX || c->visits > 4 * STATES_MAX; }

static uint32_t add_state(struct construction *c, struct state state)
{
    if (c->states != NULL) c->states[c->count] = state;
    return c->count++;
}

/* Returns the state from which a match of the node leads to `next`. */
static uint32_t add_node(struct construction *c, struct node *node, uint32_t next)
{
    uint32_t entry = next;
    c->visits++;
    if (is_too_large(c)) return entry;
    if (node->kind == NODE_SEQUENCE) {
        for (size_t i = 0; i < node->part_count; i++)
            entry = add_node(c, node->parts[c->direction == READS_BACKWARD ? i : node->part_count - 1 - i], entry);
    } else if (node->kind == NODE_CHOICE) {
        entry = add_node(c, node->parts[0], next);
        for (size_t i = 1; i < node->part_count; i++)
            entry = add_state(c, (struct state){NULL, add_node(c, node->parts[i], next), entry});
    } else if (node->kind == NODE_REPEAT) {
        size_t least = node->least;
        if (node->most == UNBOUNDED) {
            uint32_t loop = add_state(c, (struct state){0}), body = add_node(c, node->parts[0], loop);
            if (c->states != NULL) c->states[loop] = (struct state){NULL, body, next};
            entry = least != 0 ? body : loop;
            least -= least != 0;
        }
        for (size_t i = least; node->most != UNBOUNDED && i < node->most && !is_too_large(c); i++)
            entry = add_state(c, (struct state){NULL, add_node(c, node->parts[0], entry), next});
        for (size_t i = 0; i < least && !is_too_large(c); i++) entry = add_node(c, node->parts[0], entry);
    } else {
        entry = add_state(c, (struct state){node, next});
    }
    return entry;
}

static struct automaton *automaton_of(struct regex_machine *machine, struct node *tree,
                                      enum automaton_direction direction)
{
    struct construction counted = {direction, .count = ACCEPTING + 1}, made = counted;
    add_node(&counted, tree, ACCEPTING);
    size_t count = counted.count;
    size_t bytes_per_state = sizeof(struct state) + sizeof(uint64_t) + sizeof(uint32_t) + 2 * sizeof(struct path);
    if (!count_work(machine, 32 * counted.visits) || is_too_large(&counted) ||
        !has_room(machine, count * bytes_per_state))
        return NULL;
    struct arena *arena = machine->arena;
    struct automaton *automaton = ARENA_NEW(arena, struct automaton);
    made.states = ARENA_ARRAY(arena, struct state, count);
    *automaton = (struct automaton){machine,
                                    direction,
                                    made.states,
                                    counted.count,
                                    add_node(&made, tree, ACCEPTING),
                                    .reached_in = ARENA_ARRAY(arena, uint64_t, count),
                                    .stack = ARENA_ARRAY(arena, uint32_t, count),
                                    .paths = ARENA_ARRAY(arena, struct path, count),
                                    .earlier_paths = ARENA_ARRAY(arena, struct path, count)};
    ASSERT(made.count == counted.count);
    return automaton;
}

/* ---- from the source to a tree. A function that returns a node returns NULL if there can be no automaton ---- */

struct parser {
    struct regex_machine *machine;
    struct bytes source;
    size_t at, depth;
};

static bool takes(struct parser *p, const char *text)
{
    size_t n = strlen(text);
    if (p->at + n > p->source.n || memcmp(p->source.p + p->at, text, n) != 0) return false;
    p->at += n;
    return true;
}

static bool sees_one_of(const struct parser *p, const char *characters)
{
    return p->at < p->source.n && p->source.p[p->at] != 0 && strchr(characters, p->source.p[p->at]) != NULL;
}

static size_t skip_some(struct parser *p, const char *characters, size_t most)
{
    size_t count = 0;
    for (; count < most && sees_one_of(p, characters); count++) p->at++;
    return count;
}

static void skip_blanks(struct parser *p)
{
    while ((p->machine->options & PCRE2_EXTENDED) != 0 &&
           (skip_some(p, " \t\n\r\f\v", SIZE_MAX) != 0 || takes(p, "\xc2\x85") || takes(p, "\xe2\x80\x8e") ||
            takes(p, "\xe2\x80\x8f") || takes(p, "\xe2\x80\xa8") || takes(p, "\xe2\x80\xa9"))) {
    }
}

static struct bytes source_from(const struct parser *p, size_t start)
{
    return bytes_of(p->source.p + start, p->at - start);
}

static struct node *node_new(struct parser *p, struct node model)
{
    return arena_copy(p->machine->arena, &model, sizeof model);
}

static struct node *with_part(struct parser *p, struct node *node, struct node *part)
{
    if (part == NULL) return NULL;
    node->parts = arena_grow(p->machine->arena, node->parts, node->part_count, sizeof(struct node *));
    node->parts[node->part_count++] = part;
    return node;
}

/* The link that points at the node with this source, or else at NULL. */
static struct node **find_shared(struct regex_machine *machine, struct bytes source)
{
    struct node **link = &machine->shared[hash64(source, 0) % BUCKETS];
    while (*link != NULL && !bytes_equal((*link)->source, source)) link = &(*link)->next_shared;
    return link;
}

static struct node *class_node(struct parser *p, struct bytes source)
{
    struct regex_machine *machine = p->machine;
    struct node **link = find_shared(machine, source);
    if (*link != NULL) return *link;
    if (!count_work(machine, 1024 * source.n) || !has_room(machine, sizeof(struct membership) + source.n)) return NULL;
    int problem;
    size_t offset;
    struct membership *membership = ARENA_NEW(machine->arena, struct membership);
    membership->code = pcre2_compile(source.p, source.n, machine->options | PCRE2_ANCHORED, &problem, &offset,
                                     machine->settings);
    if (membership->code == NULL) return NULL;
    return *link = node_new(p, (struct node){NODE_CLASS, .membership = membership, .source = source});
}

static struct node *read_choice(struct parser *p);

static struct node *read_group(struct parser *p)
{
    if (++p->depth > DEPTH_MAX) return NULL;
    struct node *inner = read_choice(p);
    p->depth--;
    return takes(p, ")") ? inner : NULL;
}

/* After its "(?". */
static struct node *read_look(struct parser *p, size_t start)
{
    bool behind = takes(p, "<"), is_negated = takes(p, "!");
    struct node *inner = is_negated || takes(p, "=") ? read_group(p) : NULL;
    if (inner == NULL) return NULL;
    struct node **link = find_shared(p->machine, source_from(p, start));
    if (*link != NULL) return *link;
    struct look *look = ARENA_NEW(p->machine->arena, struct look);
    look->outward = automaton_of(p->machine, inner, behind ? READS_BACKWARD : READS_FORWARD);
    look->inward = automaton_of(p->machine, inner, behind ? READS_FORWARD : READS_BACKWARD);
    if (look->outward == NULL || look->inward == NULL) return NULL;
    return *link = node_new(p, (struct node){NODE_LOOK, is_negated, .look = look, .source = source_from(p, start)});
}

/* After its backslash. */
static struct node *read_escape(struct parser *p, size_t start)
{
    static const char hex[] = "0123456789abcdefABCDEF";
    if (takes(p, "A")) return node_new(p, (struct node){NODE_TEXT_START});
    if (takes(p, "z")) return node_new(p, (struct node){NODE_TEXT_END});
    if (sees_one_of(p, "bB"))
        return with_part(p, node_new(p, (struct node){NODE_BOUNDARY, p->source.p[p->at++] == 'B'}),
                         class_node(p, BYTES_LIT("\\w")));
    if (sees_one_of(p, "123456789")) return NULL;
    if (sees_one_of(p, "xu")) {
        size_t digits = p->source.p[p->at++] == 'x' ? 2 : 4;
        if (skip_some(p, hex, digits) != digits) return NULL;
    } else if (takes(p, "0")) {
        skip_some(p, "01234567", 2);
    } else {
        takes(p, "c");
        if (p->at == p->source.n) return NULL;
        p->at += utf8_width(p->source.p[p->at]);
    }
    return class_node(p, source_from(p, start));
}

static struct node *read_atom(struct parser *p)
{
    size_t start = p->at;
    bool by_lines = (p->machine->options & PCRE2_MULTILINE) != 0;
    if (takes(p, "(?:")) return read_group(p);
    if (takes(p, "(?")) return read_look(p, start);
    if (takes(p, "(")) return read_group(p);
    if (takes(p, "^")) return node_new(p, (struct node){by_lines ? NODE_LINE_START : NODE_TEXT_START});
    if (takes(p, "$")) return node_new(p, (struct node){by_lines ? NODE_LINE_END : NODE_TEXT_END});
    if (takes(p, "\\")) return read_escape(p, start);
    if (takes(p, "[[:<:]]") || takes(p, "[[:>:]]") || sees_one_of(p, "*+?")) return NULL;
    uint8_t first = p->source.p[start];
    p->at = first == '[' ? regex_skip_brackets(p->source, start) : start + utf8_width(first);
    if (p->at > p->source.n || (first == '{' && sees_one_of(p, "0123456789, "))) return NULL;
    if (first == '[' || first == '.' || (p->machine->options & PCRE2_CASELESS) != 0)
        return class_node(p, source_from(p, start));
    return node_new(p, (struct node){NODE_CHARACTER, .character = utf8_decode(p->source.p + start)});
}

static size_t read_count(struct parser *p)
{
    size_t count = 0;
    while (sees_one_of(p, "0123456789") && count <= STATES_MAX) count = 10 * count + (p->source.p[p->at++] - '0');
    return count;
}

/* An automaton finds all matches, so it does not matter here whether a quantifier is greedy. */
static struct node *read_repetition(struct parser *p)
{
    struct node *atom = read_atom(p), repeat = {NODE_REPEAT, .most = UNBOUNDED};
    if (atom == NULL) return NULL;
    skip_blanks(p);
    if (takes(p, "+")) {
        repeat.least = 1;
    } else if (takes(p, "?")) {
        repeat.most = 1;
    } else if (p->at + 1 < p->source.n && ascii_is_digit(p->source.p[p->at + 1]) && takes(p, "{")) {
        repeat.least = repeat.most = read_count(p);
        if (takes(p, ",")) repeat.most = sees_one_of(p, "0123456789") ? read_count(p) : UNBOUNDED;
        if (!takes(p, "}")) return NULL;
    } else if (!takes(p, "*")) {
        return atom;
    }
    skip_blanks(p);
    takes(p, "?");
    return with_part(p, node_new(p, repeat), atom);
}

static struct node *read_choice(struct parser *p)
{
    struct node *choice = node_new(p, (struct node){NODE_CHOICE});
    do {
        struct node *sequence = node_new(p, (struct node){NODE_SEQUENCE});
        for (skip_blanks(p); p->at < p->source.n && !sees_one_of(p, "|)"); skip_blanks(p))
            if (!count_work(p->machine, 256) || !has_room(p->machine, sizeof(struct node)) ||
                with_part(p, sequence, read_repetition(p)) == NULL)
                return NULL;
        with_part(p, choice, sequence);
    } while (takes(p, "|"));
    return choice;
}

struct automaton *automaton_new(struct regex_machine *machine, struct bytes source, enum automaton_direction direction)
{
    struct parser parser = {machine, source};
    struct node *tree = read_choice(&parser);
    return tree != NULL && parser.at == source.n ? automaton_of(machine, tree, direction) : NULL;
}

/* ---- running ---- */

static size_t character_before(struct bytes text, size_t at)
{
    do at--;
    while (at > 0 && (text.p[at] & 0xc0) == 0x80);
    return at;
}

/* `character` is the one at that place of the text. */
static bool matches_character(struct regex_machine *machine, const struct node *node, uint32_t character, size_t at)
{
    if (node->kind == NODE_CHARACTER) return character == node->character;
    uint32_t *answer = &node->membership->answers[character % REMEMBERED];
    if (*answer / 2 != character + 1 && count_work(machine, WORK_PER_QUESTION + node->source.n)) {
        int result = pcre2_match(node->membership->code, machine->text.p + at, utf8_width(machine->text.p[at]), 0,
                                 PCRE2_NO_UTF_CHECK, machine->match, NULL);
        *answer = 2 * (character + 1) + (result >= 0);
    }
    return *answer % 2 != 0;
}

static bool matches_at(struct regex_machine *machine, const struct node *node, size_t at)
{
    return at < machine->text.n && matches_character(machine, node, utf8_decode(machine->text.p + at), at);
}

struct run {
    size_t from, limit;
    bool starts_anywhere;
    enum automaton_goal goal;
    struct buf *ends; /* not NULL: the goal is a bit for the distance from `from` of each match's end */

    size_t start, end; /* of the best match; `start` is NOWHERE if there is none */
    size_t bytes_read;
};

static void run_automaton(struct automaton *automaton, struct run *run);

static size_t far_end(const struct automaton *automaton)
{
    return automaton->direction == READS_FORWARD ? automaton->machine->text.n : 0;
}

static size_t distance(size_t a, size_t b) { return a > b ? a - b : b - a; }

static void fill_table(struct regex_machine *machine, struct look *look)
{
    size_t bytes = machine->text.n / 8 + 1;
    if (look->table.n < bytes) {
        if (!has_room(machine, 2 * bytes)) return;
        look->table = (struct buf){.p = arena_alloc(machine->arena, 2 * bytes), .n = 2 * bytes};
    }
    memset(look->table.p, 0, bytes); /* so set_bit never has to grow it */
    run_automaton(look->inward,
                  &(struct run){far_end(look->outward), far_end(look->inward), true, .ends = &look->table});
    look->has_table = true;
}

static bool look_matches(struct regex_machine *machine, struct look *look, size_t at)
{
    if (look->search != machine->search)
        *look = (struct look){look->outward, look->inward, machine->search, NOWHERE, .table = look->table};
    if (look->last_place == at) return look->last_answer;
    if (!look->has_table && look->bytes_read > machine->text.n) fill_table(machine, look);
    if (look->has_table) return has_bit(&look->table, distance(far_end(look->outward), at));
    struct run run = {at, far_end(look->outward), .goal = FIND_ANY};
    run_automaton(look->outward, &run);
    look->bytes_read += run.bytes_read;
    look->last_place = at;
    return look->last_answer = run.start != NOWHERE;
}

static bool constraint_holds(struct regex_machine *machine, const struct node *node, size_t at)
{
    struct bytes text = machine->text;
    if (node->kind == NODE_LOOK) return look_matches(machine, node->look, at) != node->is_negated;
    if (node->kind == NODE_BOUNDARY) {
        bool follows_word = at > 0 && matches_at(machine, node->parts[0], character_before(text, at));
        return (follows_word != matches_at(machine, node->parts[0], at)) != node->is_negated;
    }
    if (node->kind == NODE_TEXT_START || node->kind == NODE_LINE_START)
        return at == 0 || (node->kind == NODE_LINE_START && text.p[at - 1] == '\n');
    return at == text.n || (node->kind == NODE_LINE_END && text.p[at] == '\n');
}

static void reach(struct automaton *automaton, uint32_t state, size_t *depth)
{
    if (automaton->reached_in[state] == automaton->round) return;
    automaton->reached_in[state] = automaton->round;
    automaton->stack[(*depth)++] = state;
}

/* Takes a path as far as it goes without reading a character. */
static void follow(struct automaton *automaton, struct path path, size_t at)
{
    size_t depth = 0;
    for (reach(automaton, path.state, &depth); depth != 0; automaton->work++) {
        path.state = automaton->stack[--depth];
        const struct state *state = &automaton->states[path.state];
        if (path.state == ACCEPTING) {
            automaton->accepted_start = path.start;
        } else if (state->node == NULL) {
            reach(automaton, state->next, &depth);
            reach(automaton, state->other, &depth);
        } else if (state->node->kind == NODE_CHARACTER || state->node->kind == NODE_CLASS) {
            automaton->paths[automaton->path_count++] = path;
        } else if (constraint_holds(automaton->machine, state->node, at)) {
            reach(automaton, state->next, &depth);
        }
    }
}

static void begin_round(struct automaton *automaton)
{
    struct path *free_paths = automaton->earlier_paths;
    automaton->earlier_paths = automaton->paths;
    automaton->paths = free_paths;
    automaton->path_count = 0;
    automaton->work = 1;
    automaton->accepted_start = NOWHERE;
    automaton->round++;
}

/* Reads the character between two places. A path that can't beat the best match ends. */
static void advance(struct automaton *automaton, const struct run *run, size_t at, size_t next)
{
    size_t count = automaton->path_count, place = MIN(at, next);
    uint32_t character = utf8_decode(automaton->machine->text.p + place);
    begin_round(automaton);
    for (const struct path *path = automaton->earlier_paths; path < automaton->earlier_paths + count; path++) {
        const struct state *state = &automaton->states[path->state];
        if (path->start > run->start || (path->start == run->start && run->goal == FIND_SHORTEST)) break;
        if (matches_character(automaton->machine, state->node, character, place))
            follow(automaton, (struct path){state->next, path->start}, next);
    }
}

static void run_automaton(struct automaton *automaton, struct run *run)
{
    struct regex_machine *machine = automaton->machine;
    size_t at = run->from;
    run->start = NOWHERE;
    begin_round(automaton);
    for (;;) {
        bool may_start = run->starts_anywhere && run->start == NOWHERE;
        if (may_start || at == run->from) follow(automaton, (struct path){automaton->entry, at}, at);
        if (!count_work(machine, WORK_PER_STATE * automaton->work)) break;
        if (automaton->accepted_start != NOWHERE && run->ends != NULL) {
            set_bit(run->ends, distance(run->from, at));
        } else if (automaton->accepted_start != NOWHERE) {
            run->start = automaton->accepted_start;
            run->end = at;
            if (run->goal == FIND_ANY) break;
        }
        if (at == run->limit || (automaton->path_count == 0 && !may_start)) break;
        size_t next = automaton->direction == READS_FORWARD ? at + utf8_width(machine->text.p[at])
                                                            : character_before(machine->text, at);
        if (distance(run->from, next) > distance(run->from, run->limit)) break;
        advance(automaton, run, at, next);
        at = next;
    }
    run->bytes_read = distance(run->from, at);
}

bool automaton_find(struct automaton *automaton, size_t from, enum automaton_goal goal, size_t *out_start,
                    size_t *out_end)
{
    ASSERT(automaton->direction == READS_FORWARD);
    struct run run = {from, far_end(automaton), true, goal};
    run_automaton(automaton, &run);
    if (run.start == NOWHERE || automaton->machine->failed) return false;
    *out_start = run.start;
    *out_end = run.end;
    return true;
}

void automaton_lengths(struct automaton *automaton, size_t from, size_t limit, struct buf *out_lengths)
{
    ASSERT(automaton->direction == READS_FORWARD ? from <= limit : from >= limit);
    run_automaton(automaton, &(struct run){from, limit, .ends = out_lengths});
}
