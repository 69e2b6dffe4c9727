/* nesting.c - a flat scan of SQL text that bounds the depth of its syntax tree.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Tokens end where PostgreSQL's scanner ends them (tokens.h). But the scan cannot know whether a keyword is a name:
 * AND, OR, CASE and END may also label a column, even without AS. So no keyword may hide depth if it is taken wrongly:
 *
 * - A label stands at the end of a list's item, so a wrong AND or OR ends nothing early. After a dot, where a name does
 *   stand inside an expression, no word is a keyword.
 * - A wrong CASE opens a level too many. Only expressions nest in a CASE, so the level is closed by the next comma,
 *   semicolon or set operation. Joins that were counted in it are passed on to the list that they belong to.
 * - A wrong END cannot stand directly inside a true CASE, as a list of columns there has parentheses of its own. */
#include "sql/parse/nesting.h"

#include "base/status.h"
#include "sql/parse/tokens.h"

/* What lies between a pair of parentheses, brackets, or CASE and END. It is a list of items. */
struct level {
    size_t chained;      /* joins and set operations: they nest across the items */
    size_t deepest_item; /* of the items that have ended */
    size_t item_tokens;
    size_t item_child;   /* the deepest level inside the current item */
    size_t open_between; /* the next AND belongs to a BETWEEN, and does not end the item */
    bool is_case;
};

struct scan {
    struct level current;
    struct buf outer; /* struct level, outermost first */
    size_t deepest_statement;
};

static void end_item(struct level *level)
{
    level->deepest_item = MAX(level->deepest_item, level->item_tokens + level->item_child);
    level->item_tokens = 0;
    level->item_child = 0;
}

static void open_level(struct scan *scan, bool is_case)
{
    buf_put(&scan->outer, &scan->current, sizeof scan->current);
    scan->current = (struct level){.is_case = is_case};
}

static size_t level_depth(struct level *level)
{
    end_item(level);
    return level->chained + level->deepest_item + 3; /* the list itself, an OR and an AND */
}

static void close_level(struct scan *scan)
{
    if (scan->outer.n == 0) return;
    size_t passed_on = scan->current.is_case ? scan->current.chained : 0;
    size_t depth = level_depth(&scan->current) - passed_on;
    scan->outer.n -= sizeof scan->current;
    memcpy(&scan->current, scan->outer.p + scan->outer.n, sizeof scan->current);
    scan->current.chained += passed_on;
    scan->current.item_child = MAX(scan->current.item_child, depth);
    scan->current.item_tokens++;
}

static void close_cases(struct scan *scan)
{
    while (scan->current.is_case) close_level(scan);
}

static void on_word(struct scan *scan, struct bytes word)
{
    struct level *level = &scan->current;
    if (bytes_equal_nocase(word, "and") && level->open_between > 0) {
        level->open_between--;
    } else if (bytes_equal_nocase(word, "and") || bytes_equal_nocase(word, "or") ||
               (level->is_case && bytes_equal_nocase(word, "when"))) {
        end_item(level);
    } else if (bytes_equal_nocase(word, "case")) {
        open_level(scan, true);
    } else if (level->is_case && bytes_equal_nocase(word, "end")) {
        close_level(scan);
    } else if (bytes_equal_nocase(word, "join")) { /* it may also name a function, so the item goes on */
        level->chained++;
    } else if (bytes_equal_nocase(word, "union") || bytes_equal_nocase(word, "intersect") ||
               bytes_equal_nocase(word, "except")) {
        close_cases(scan);
        end_item(level);
        level->chained++;
    } else {
        level->open_between += bytes_equal_nocase(word, "between");
        level->item_tokens++;
    }
}

/* After a dot, a keyword is an ordinary name. */
static void on_token(struct scan *scan, struct sql_token token, bool after_dot)
{
    uint8_t c = token.text.p[0];
    if (token.kind == SQL_WORD && !after_dot) {
        on_word(scan, token.text);
    } else if (c == '(' || c == '[') {
        open_level(scan, false);
    } else if (c == ')' || c == ']') {
        close_cases(scan);
        close_level(scan);
    } else if (c == ',' || c == ';') {
        close_cases(scan);
        end_item(&scan->current);
        if (c == ';' && scan->outer.n == 0) {
            size_t depth = level_depth(&scan->current);
            scan->deepest_statement = MAX(scan->deepest_statement, depth);
            scan->current = (struct level){0};
        }
    } else {
        scan->current.item_tokens++;
    }
}

size_t sql_nesting_bound(struct bytes text, size_t *out_tokens)
{
    enum { LEVELS_MAX = 20000 }; /* the grammar gives up at 10,000 */
    struct scan scan = {0};
    bool after_dot = false;
    size_t at = 0;
    *out_tokens = 0;
    for (struct sql_token token;
         scan.outer.n < LEVELS_MAX * sizeof(struct level) && sql_next_token(text, &at, &token);) {
        on_token(&scan, token, after_dot);
        after_dot = token.text.p[0] == '.';
        ++*out_tokens;
    }
    while (scan.outer.n != 0) close_level(&scan);
    buf_deinit(&scan.outer);
    size_t depth = level_depth(&scan.current);
    return at < text.n ? SIZE_MAX : MAX(depth, scan.deepest_statement);
}
