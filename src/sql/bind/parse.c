/* parse.c - the calls into libpg_query.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/parse.h"

#include <pg_query.h>
#include <stdatomic.h>

#include "env/fiber.h"
#include "sql/bind/locality.h"
#include "sql/bind/nesting.h"
#include "sql/bind/unpack.h"

/* Stack that the library needs, with a margin: parse_test runs the deepest statements that these allow. */
#define PARSE_BYTES_PER_TOKEN 400
#define LIBRARY_BYTES         ((size_t)64 << 10)

/* Heap that the library needs for its tree, its protobuf messages and their packed form, as measured on long lists. */
#define HEAP_BYTES_PER_TOKEN  256
#define HEAP_BYTES_PER_BYTE   4
#define HEAP_BYTES_UNCOUNTED  ((size_t)8 << 20)

static bool stack_holds(size_t bytes) { return bytes + LIBRARY_BYTES <= MIN(fiber_stack_left(), FIBER_STACK_BYTES); }

static bool too_deep(struct sql_error *err)
{
    sql_error_set(err, "54001", "stack depth limit exceeded");
    return sql_hint(err, "The statement is nested too deeply.");
}

/* The library counts characters from 1, and gives no SQLSTATE. */
static bool syntax_error(struct bytes text, const PgQueryError *error, struct sql_error *err)
{
    bool unsupported = strstr(error->message, "not implemented") != NULL ||
                       strstr(error->message, "not yet implemented") != NULL;
    bool frame = strncmp(error->message, "frame ", strlen("frame ")) == 0;
    sql_error_set(err, unsupported ? "0A000" : frame ? "42P20" : "42601", "%s", error->message);
    if (error->cursorpos <= 0) return false;
    size_t at = 0;
    for (int characters = 1; characters < error->cursorpos && at < text.n; characters++) {
        at++;
        while (at < text.n && (text.p[at] & 0xc0) == 0x80) at++;
    }
    return sql_at(err, (int)at);
}

static void unreserve(struct arena *arena, size_t bytes)
{
    if (bytes != 0) arena_budget_add(arena->budget, -bytes);
}

/* The library calls malloc itself, so its memory is taken from the arena's budget in advance. */
static bool reserve(struct arena *arena, size_t bytes, size_t *out_reserved, struct sql_error *err)
{
    struct arena_budget *budget = arena->budget;
    *out_reserved = budget != NULL && bytes > HEAP_BYTES_UNCOUNTED ? bytes : 0;
    if (*out_reserved == 0) return true;
    arena_budget_add(budget, bytes);
    if (arena_budget_exceeded(budget, 0) == NULL) return true;
    unreserve(arena, bytes);
    return arena_budget_fail(budget, err);
}

static bool parse_plain(struct bytes text, struct arena *arena, PgQuery__ParseResult **out, struct sql_error *err)
{
    size_t tokens, reserved, depth = sql_nesting_bound(text, &tokens);
    if (depth > SQL_NESTING_MAX || !stack_holds(depth * PARSE_BYTES_PER_TOKEN)) return too_deep(err);
    if (!reserve(arena, tokens * HEAP_BYTES_PER_TOKEN + text.n * HEAP_BYTES_PER_BYTE, &reserved, err)) return false;
    PgQueryProtobufParseResult result = pg_query_parse_protobuf(arena_string(arena, text));
    bool ok = result.error == NULL || syntax_error(text, result.error, err);
    if (ok) {
        struct bytes packed = bytes_of(result.parse_tree.data, result.parse_tree.len);
        *out = sql_unpack(&pg_query__parse_result__descriptor, packed, arena, &depth);
    }
    pg_query_free_protobuf_parse_result(result);
    unreserve(arena, reserved);
    return ok;
}

static bool expand_show_regions(PgQuery__ParseResult *tree, struct arena *arena, struct sql_error *err)
{
    for (size_t i = 0; i < tree->n_stmts; i++) {
        const PgQuery__Node *node = tree->stmts[i]->stmt;
        PgQuery__ParseResult *query;
        if (node->node_case != PG_QUERY__NODE__NODE_VARIABLE_SHOW_STMT ||
            strcmp(node->variable_show_stmt->name, "regions") != 0)
            continue;
        if (!parse_plain(BYTES_LIT("TABLE cairn.regions"), arena, &query, err)) return false;
        tree->stmts[i]->stmt = query->stmts[0]->stmt;
    }
    return true;
}

/* Only a text that PostgreSQL's grammar refuses can have clauses about regions. */
bool sql_parse(struct bytes text, struct arena *arena, PgQuery__ParseResult **out, struct sql_error *err)
{
    struct locality *localities;
    PgQuery__ParseResult *tree, *options;
    if (parse_plain(text, arena, out, err)) return expand_show_regions(*out, arena, err);
    size_t count = strcmp(err->sqlstate, "42601") == 0 ? locality_take(text, arena, &text, &localities) : 0;
    if (count == 0 || !parse_plain(text, arena, &tree, err)) return false;
    for (size_t i = 0, at = 0; i < count; i++) {
        while (at + 1 < tree->n_stmts && (size_t)tree->stmts[at + 1]->stmt_location <= localities[i].at) at++;
        struct sql_error ignored;
        if (at >= tree->n_stmts || !parse_plain(bytes_str(localities[i].options), arena, &options, &ignored) ||
            !locality_add(tree->stmts[at], options, arena))
            return false;
    }
    *err = (struct sql_error){0};
    *out = tree;
    return expand_show_regions(tree, arena, err);
}

bool sql_parse_expression(const char *text, struct arena *arena, PgQuery__Node **out, struct sql_error *err)
{
    PgQuery__ParseResult *parsed = NULL;
    if (!sql_parse(bytes_str(arena_printf(arena, "SELECT (%s\n)", text)), arena, &parsed, err)) {
        err->position = 0;
        return false;
    }
    const PgQuery__SelectStmt *select = parsed->stmts[0]->stmt->select_stmt;
    if (parsed->n_stmts != 1 || select->n_target_list != 1)
        return sql_fail(err, "42601", "not one expression: %s", text);
    *out = select->target_list[0]->res_target->val;
    return true;
}
