/* json_select.c - see json_select.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   path       "$" step…                      a legacy path lacks the "$", and may lack its first "."
 *   step       ("." | "..") (name | "*"), or ["." | ".."] "[" selector ("," selector)… "]"
 *   selector   string | index | [start] ":" [end] [":" [stride]] | "*" | "?" condition
 *   condition  conditions joined by "||" and "&&", or in parentheses; term [comparison term]
 *   term       "@" step… | "$" step… | number | string | true | false | null */
#include "wire/resp/json/json_select.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>

enum { NESTING_MAX = 16, REGEX_BYTES_MAX = 4096, REGEX_HEAP_KIB = 16 << 10 };

enum selector_kind { SELECT_NAME, SELECT_INDEX, SELECT_SLICE, SELECT_ALL, SELECT_FILTER };
enum comparison { EQUAL, UNEQUAL, AT_MOST, AT_LEAST, LESS, GREATER, MATCHES, EXISTS };

struct term {
    enum { TERM_LITERAL, TERM_CURRENT, TERM_ROOT } kind;
    struct json_content literal;
    struct path_step *steps;
};

/* A filter is a list of these. One that has `is_alternative` follows a "||", and the others a "&&". */
struct condition {
    bool is_alternative;
    struct condition *inner, *next; /* inner: in parentheses */
    enum comparison comparison;
    struct term left, right;
    struct bytes pattern; /* that `regex` was compiled from */
    pcre2_code *regex;
};

struct selector {
    enum selector_kind kind;
    struct bytes name;
    int64_t start, end, stride; /* an index is `start` */
    struct condition *filter;
    struct selector *next;
};

struct path_step {
    bool descends;
    struct selector *selectors;
    struct path_step *next;
};

/* ---- parsing ---- */

struct path_parser {
    struct json_work *work;
    struct bytes whole, rest;
    unsigned nesting;
};

static bool refuse(struct path_parser *p)
{
    return json_fail(p->work, "ERR JSON path error at position %zu of '%.*s'", p->whole.n - p->rest.n + 1,
                     (int)MIN(p->whole.n, 128), p->whole.n != 0 ? (const char *)p->whole.p : "");
}

/* The next byte that is no blank, or 0. */
static int next_byte(struct path_parser *p)
{
    while (p->rest.n != 0 && p->rest.p[0] == ' ') p->rest = bytes_of(p->rest.p + 1, p->rest.n - 1);
    return p->rest.n != 0 ? p->rest.p[0] : 0;
}

static bool accept_word(struct path_parser *p, const char *word)
{
    size_t n = strlen(word);
    if (next_byte(p) != word[0] || p->rest.n < n || memcmp(p->rest.p, word, n) != 0) return false;
    p->rest = bytes_of(p->rest.p + n, p->rest.n - n);
    return true;
}

static bool at_string(struct path_parser *p) { return next_byte(p) == '"' || next_byte(p) == '\''; }
static bool at_number(struct path_parser *p) { return next_byte(p) == '-' || isdigit(next_byte(p)); }

/* Leaves *out as it is if no number follows. */
static bool parse_integer(struct path_parser *p, int64_t *out)
{
    struct json_content number;
    if (!at_number(p)) return true;
    if (!json_take_number(p->work, &p->rest, &number) || number.kind != JSON_IS_INTEGER) return refuse(p);
    *out = number.integer;
    return true;
}

static bool parse_steps(struct path_parser *p, struct path_step **out);

static bool parse_term(struct path_parser *p, struct term *out)
{
    int first = next_byte(p);
    if (accept_word(p, "@") || accept_word(p, "$")) {
        out->kind = first == '@' ? TERM_CURRENT : TERM_ROOT;
        return parse_steps(p, &out->steps);
    }
    if (at_number(p)) return json_take_number(p->work, &p->rest, &out->literal);
    if (at_string(p)) {
        out->literal.kind = JSON_IS_STRING;
        return json_take_string(p->work, &p->rest, &out->literal.string);
    }
    if (accept_word(p, "null")) return true;
    out->literal = (struct json_content){JSON_IS_BOOLEAN, .integer = first == 't'};
    return accept_word(p, "true") || accept_word(p, "false") || refuse(p);
}

static bool parse_comparison(struct path_parser *p, struct condition *out)
{
    static const char *const words[] = {"==", "!=", "<=", ">=", "<", ">", "=~"};
    if (!parse_term(p, &out->left)) return false;
    while (out->comparison != EXISTS && !accept_word(p, words[out->comparison])) out->comparison++;
    return out->comparison == EXISTS || parse_term(p, &out->right);
}

static bool parse_filter(struct path_parser *p, struct condition **out)
{
    if (++p->nesting > NESTING_MAX)
        return json_fail(p->work, "ERR JSON path error: filters may nest %d deep", NESTING_MAX);
    bool is_alternative = false;
    do {
        struct condition *condition = *out = ARENA_NEW(&p->work->arena, struct condition);
        condition->is_alternative = is_alternative;
        out = &condition->next;
        if (accept_word(p, "(") ? !(parse_filter(p, &condition->inner) && (accept_word(p, ")") || refuse(p)))
                                : !parse_comparison(p, condition))
            return false;
    } while ((is_alternative = accept_word(p, "||")) || accept_word(p, "&&"));
    p->nesting--;
    return true;
}

static bool parse_selector(struct path_parser *p, struct selector *out)
{
    *out = (struct selector){SELECT_ALL, .end = INT64_MAX, .stride = 1};
    if (accept_word(p, "*")) return true;
    if (accept_word(p, "?")) {
        out->kind = SELECT_FILTER;
        return parse_filter(p, &out->filter);
    }
    if (at_string(p)) {
        out->kind = SELECT_NAME;
        return json_take_string(p->work, &p->rest, &out->name);
    }
    bool has_start = at_number(p);
    if (!parse_integer(p, &out->start)) return false;
    out->kind = accept_word(p, ":") ? SELECT_SLICE : SELECT_INDEX;
    if (out->kind == SELECT_INDEX) return has_start || refuse(p);
    return parse_integer(p, &out->end) && (!accept_word(p, ":") || parse_integer(p, &out->stride)) &&
           (out->stride > 0 || refuse(p));
}

/* What follows the dots of a step. */
static bool parse_step(struct path_parser *p, struct path_step *step)
{
    struct selector **next = &step->selectors;
    if (accept_word(p, "[")) {
        do {
            *next = ARENA_NEW(&p->work->arena, struct selector);
            if (!parse_selector(p, *next)) return false;
            next = &(*next)->next;
        } while (accept_word(p, ","));
        return accept_word(p, "]") || refuse(p);
    }
    struct selector *only = *next = ARENA_NEW(&p->work->arena, struct selector);
    only->kind = accept_word(p, "*") ? SELECT_ALL : SELECT_NAME;
    if (only->kind == SELECT_ALL) return true;
    only->name = bytes_of(p->rest.p, 0);
    while (only->name.n < p->rest.n && strchr(" .,[]()=!<>&|*?@'\"\\", p->rest.p[only->name.n]) == NULL) only->name.n++;
    if (only->name.n == 0) return refuse(p);
    p->rest = bytes_of(p->rest.p + only->name.n, p->rest.n - only->name.n);
    return true;
}

static bool parse_steps(struct path_parser *p, struct path_step **out)
{
    for (; next_byte(p) == '.' || next_byte(p) == '['; out = &(*out)->next) {
        *out = ARENA_NEW(&p->work->arena, struct path_step);
        (*out)->descends = accept_word(p, "..");
        if (!(*out)->descends) accept_word(p, ".");
        if (!parse_step(p, *out)) return false;
    }
    return true;
}

bool json_selection_parse(struct json_work *work, struct bytes text, struct json_selection *out)
{
    struct path_parser p = {work, text, text};
    struct path_step **steps = &out->steps;
    bool is_legacy = text.n == 0 || text.p[0] != '$' || (text.n > 1 && text.p[1] != '.' && text.p[1] != '[');
    *out = (struct json_selection){text, is_legacy};
    if (text.n > JSON_PATH_BYTES_MAX) return json_fail(work, "ERR a JSON path may have %u bytes", JSON_PATH_BYTES_MAX);
    if (!json_spend(work, text.n)) return false;
    if (bytes_equal(text, BYTES_LIT("."))) return true;
    if (!is_legacy) {
        accept_word(&p, "$");
    } else if (next_byte(&p) != '.') {
        *steps = ARENA_NEW(&work->arena, struct path_step);
        if (!parse_step(&p, *steps)) return false;
        steps = &(*steps)->next;
    }
    return parse_steps(&p, steps) && ((next_byte(&p) == 0 && p.rest.n == 0) || refuse(&p));
}

/* ---- selecting. Each step goes at least one level down, so the document's depth bounds the recursion ---- */

struct walk {
    struct json_work *work;
    struct json_node *root;
    bool keeps_all; /* or only the last */
    struct json_matches matches;
    struct json_node *last;
};

static void follow(struct walk *w, const struct path_step *step, struct json_node *node);

/* NULL unless the term has exactly one value. */
static const struct json_content *value_of(const struct walk *w, const struct term *term, struct json_node *current,
                                           size_t *out_count)
{
    struct walk inner = {w->work, w->root};
    *out_count = 1;
    if (term->kind == TERM_LITERAL) return &term->literal;
    follow(&inner, term->steps, term->kind == TERM_ROOT ? w->root : current);
    *out_count = inner.matches.count;
    return inner.matches.count == 1 ? &inner.last->is : NULL;
}

struct search {
    struct json_work *work;
    size_t position;
};

/* PCRE2 counts its own limit anew at each starting point, so the work counts the steps. */
static int count_regex_step(pcre2_callout_block *block, void *ctx)
{
    struct search *search = ctx;
    size_t moved = MAX(block->current_position, search->position) - MIN(block->current_position, search->position);
    search->position = block->current_position;
    return json_spend(search->work, 2 + moved / 8) ? 0 : PCRE2_ERROR_CALLOUT;
}

static void free_regex(void *regex) { pcre2_code_free(regex); }

static bool matches_regex(struct json_work *work, struct condition *condition, struct bytes text, struct bytes pattern)
{
    if (condition->regex == NULL || !bytes_equal(condition->pattern, pattern)) {
        int code;
        size_t offset;
        if (pattern.n > REGEX_BYTES_MAX || !json_spend(work, JSON_STEPS_MAX / 1000))
            return json_fail(work, "ERR JSON path error: a regular expression may have %d bytes", REGEX_BYTES_MAX);
        condition->pattern = pattern;
        condition->regex = pcre2_compile(pattern.p, pattern.n,
                                         PCRE2_UTF | PCRE2_UCP | PCRE2_DOLLAR_ENDONLY | PCRE2_AUTO_CALLOUT |
                                             PCRE2_NEVER_BACKSLASH_C,
                                         &code, &offset, NULL);
        if (condition->regex == NULL) return false; /* as in RedisJSON, a bad pattern matches nothing */
        arena_on_release(&work->arena, free_regex, condition->regex);
    }
    pcre2_match_context *context = pcre2_match_context_create(NULL);
    pcre2_match_data *data = pcre2_match_data_create(1, NULL);
    struct search search = {work};
    pcre2_set_callout(context, count_regex_step, &search);
    pcre2_set_heap_limit(context, REGEX_HEAP_KIB);
    int found = pcre2_match(condition->regex, text.p, text.n, 0, 0, data, context);
    pcre2_match_data_free(data);
    pcre2_match_context_free(context);
    if (found < PCRE2_ERROR_NOMATCH) json_fail(work, "ERR not executed: a regular expression takes too many steps");
    return json_spend(work, 10 + text.n / 16) && found >= 0;
}

/* False: the two have no order. */
static bool order_of(struct json_work *work, const struct json_content *a, const struct json_content *b, int *out)
{
    if (json_is_number(a) && json_is_number(b) && (a->kind == JSON_IS_NUMBER || b->kind == JSON_IS_NUMBER))
        *out = (json_as_double(a) > json_as_double(b)) - (json_as_double(a) < json_as_double(b));
    else if (a->kind != b->kind || json_is_container(a)) return false;
    else if (a->kind != JSON_IS_STRING) *out = (a->integer > b->integer) - (a->integer < b->integer);
    else *out = json_spend(work, MIN(a->string.n, b->string.n) / 64) ? bytes_compare(a->string, b->string) : 0;
    return true;
}

static bool compares(const struct walk *w, struct condition *condition, struct json_node *current)
{
    size_t count;
    int order = 0;
    const struct json_content *left = value_of(w, &condition->left, current, &count);
    if (condition->comparison == EXISTS) return count != 0;
    const struct json_content *right = value_of(w, &condition->right, current, &count);
    if (left == NULL || right == NULL) return condition->comparison == UNEQUAL;
    bool has_order = order_of(w->work, left, right, &order);
    switch (condition->comparison) {
    case AT_MOST: return has_order && order <= 0;
    case AT_LEAST: return has_order && order >= 0;
    case LESS: return has_order && order < 0;
    case GREATER: return has_order && order > 0;
    case MATCHES:
        return left->kind == JSON_IS_STRING && right->kind == JSON_IS_STRING &&
               matches_regex(w->work, condition, left->string, right->string);
    default: return (has_order ? order == 0 : json_is_same(w->work, left, right)) == (condition->comparison == EQUAL);
    }
}

static bool passes(const struct walk *w, struct condition *condition, struct json_node *current)
{
    bool holds = true; /* for all since the last "||" */
    for (; condition != NULL && json_spend(w->work, 1); condition = condition->next) {
        if (condition->is_alternative && holds) return true;
        if (condition->is_alternative || holds)
            holds = condition->inner != NULL ? passes(w, condition->inner, current) : compares(w, condition, current);
    }
    return holds;
}

static int64_t from_front(int64_t index, uint32_t count) { return index < 0 ? index + count : index; }

static void select_children(struct walk *w, const struct selector *selector, const struct path_step *next,
                            struct json_node *node)
{
    int64_t start = from_front(selector->start, node->is.count), end = from_front(selector->end, node->is.count),
            at = 0;
    if (selector->kind == SELECT_NAME || selector->kind == SELECT_INDEX) {
        follow(w, next,
               selector->kind == SELECT_NAME ? json_member(w->work, &node->is, selector->name)
                                             : json_element(w->work, &node->is, start));
        return;
    }
    if (selector->kind == SELECT_SLICE && node->is.kind != JSON_IS_ARRAY) return;
    start = MAX(start, 0);
    for (struct json_node *child = node->is.first; child != NULL && json_spend(w->work, 1); child = child->next, at++) {
        if (selector->kind == SELECT_SLICE && (at < start || at >= end || (at - start) % selector->stride != 0))
            continue;
        if (selector->kind != SELECT_FILTER || passes(w, selector->filter, child)) follow(w, next, child);
    }
}

/* `node` may be NULL. */
static void follow(struct walk *w, const struct path_step *step, struct json_node *node)
{
    if (node == NULL || !json_spend(w->work, 1)) return;
    if (step == NULL) {
        if (w->keeps_all) {
            w->matches.nodes = arena_grow(&w->work->arena, w->matches.nodes, w->matches.count,
                                          sizeof(struct json_node *));
            w->matches.nodes[w->matches.count] = node;
        }
        w->last = node;
        w->matches.count++;
        return;
    }
    if (!json_is_container(&node->is)) return;
    for (const struct selector *selector = step->selectors; selector != NULL && json_spend(w->work, 1);
         selector = selector->next)
        select_children(w, selector, step->next, node);
    for (struct json_node *child = step->descends ? node->is.first : NULL; child != NULL && !json_has_failed(w->work);
         child = child->next)
        follow(w, step, child);
}

struct json_matches json_select(struct json_work *work, const struct json_selection *path, struct json_node *root)
{
    struct walk w = {work, root, true};
    follow(&w, path->steps, root);
    return json_has_failed(work) ? (struct json_matches){0} : w.matches;
}

struct json_node *json_select_parent(struct json_work *work, const struct json_selection *path, struct json_node *root,
                                     struct bytes *out_name)
{
    struct json_node *node = root;
    for (const struct path_step *step = path->steps; step != NULL; step = step->next) {
        const struct selector *only = step->selectors;
        if (step->descends || only->next != NULL || only->kind > SELECT_INDEX) {
            json_fail(work, "ERR wrong static path");
            return NULL;
        }
        if (step->next == NULL && only->kind == SELECT_NAME) {
            *out_name = only->name;
            return node;
        }
        if (node != NULL)
            node = only->kind == SELECT_NAME ? json_member(work, &node->is, only->name)
                                             : json_element(work, &node->is, from_front(only->start, node->is.count));
    }
    if (node == NULL) json_fail(work, "ERR array index out of range");
    return NULL;
}
