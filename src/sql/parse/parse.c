/* parse.c - the calls into libpg_query.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/parse/parse.h"

#include <pg_query.h>
#include <stdatomic.h>

#include "env/fiber.h"
#include "scalar/expr/stack.h"
#include "sql/parse/grammar.h"
#include "sql/parse/json_syntax.h"
#include "sql/parse/locality.h"
#include "sql/parse/lower_expressions.h"
#include "sql/parse/nesting.h"
#include "sql/parse/tokens.h"
#include "sql/parse/unpack.h"

/* Stack that the library needs, with a margin: parse_test runs the deepest statements that these allow. */
#define PARSE_BYTES_PER_TOKEN 400
#define LIBRARY_BYTES         ((size_t)64 << 10)

/* Heap that the library needs for its tree, its protobuf messages and their packed form, as measured on long lists. */
#define HEAP_BYTES_PER_TOKEN  256
#define HEAP_BYTES_PER_BYTE   4
#define HEAP_BYTES_UNCOUNTED  ((size_t)8 << 20)

/* Version 15 stops at a subquery without an alias. The text then gets this one,
 * and is parsed again. That is why their number is limited, with every version alike. */
#define STAND_IN_ALIAS        SQL_RESERVED("")
enum { UNNAMED_MAX = 100, UNNAMED_IN_LONG_TEXT_MAX = 10, LONG_TEXT_BYTES = 1 << 20 };

/* What a tree's `version` says, whichever library made it. */
enum { VERSION_PLAIN = 150000, VERSION_LOWERED = 170000 };

static bool too_deep(struct sql_error *err)
{
    sql_error_set(err, "54001", "stack depth limit exceeded");
    return sql_hint(err, "The statement is nested too deeply.");
}

/* Outside a fiber nothing is known about the stack, so a text gets no more than a fiber always has. */
static bool reserve_stack(size_t depth, struct sql_error *err)
{
    if (depth > SQL_NESTING_MAX) return too_deep(err);
    size_t bytes = depth * PARSE_BYTES_PER_TOKEN + LIBRARY_BYTES;
    if (fiber_stack_left() == SIZE_MAX) return bytes <= FIBER_STACK_BYTES || too_deep(err);
    return sql_reserve_stack(bytes, err);
}

/* In the edited text. The library counts characters from 1. */
static size_t error_offset(struct edited_text *edited, const PgQueryError *error)
{
    struct bytes text = edited_text_peek(edited);
    size_t at = 0;
    for (int characters = 1; characters < error->cursorpos && at < text.n; characters++) {
        at++;
        while (at < text.n && (text.p[at] & 0xc0) == 0x80) at++;
    }
    return at;
}

/* The library gives none. */
static const char *sqlstate_of(const char *message)
{
    if (strstr(message, "not implemented") != NULL || strstr(message, "not yet implemented") != NULL) return "0A000";
    if (strstr(message, "unrecognized partitioning strategy") == message) return "22023";
    return strstr(message, "frame ") == message ? "42P20" : "42601";
}

/* The token that a message quotes may be one that an edit wrote. It then gets the user's token instead. */
static bool syntax_error(struct edited_text *edited, const PgQueryError *error, struct sql_error *err)
{
    if (strstr(error->message, "memory exhausted") == error->message)
        return too_deep(err); /* the grammar's own stack */
    sql_error_set(err, sqlstate_of(error->message), "%s", error->message);
    if (error->cursorpos <= 0) return false;
    size_t position = error_offset(edited, error), at = edited_text_first_origin(edited, position);
    const char *near = strstr(error->message, " at or near \"");
    if (near == NULL || !edited_text_is_replacement(edited, position)) return sql_at(err, (int)at);
    while (edited->earlier != NULL) edited = edited->earlier;
    int length = (int)(near - error->message);
    struct sql_token token = {0};
    if (sql_next_token(edited->original, &at, &token))
        sql_error_set(err, "42601", "%.*s at or near \"%.*s\"", length, error->message, (int)token.text.n,
                      (const char *)token.text.p);
    else sql_error_set(err, "42601", "%.*s at end of input", length, error->message);
    return sql_at(err, (int)(at - token.text.n));
}

static bool check_unnamed_count(struct bytes text, size_t count, struct sql_error *err)
{
    size_t max = text.n <= LONG_TEXT_BYTES ? UNNAMED_MAX : UNNAMED_IN_LONG_TEXT_MAX;
    if (count <= max) return true;
    sql_error_set(err, "54000", "more than %zu subqueries in FROM have no alias", max);
    return sql_hint(err, "Give them aliases, or send the statements one by one.");
}

/* Returns false if the error is another. It points at the subquery's opening parenthesis. */
static bool add_stand_in_alias(struct edited_text *edited, const PgQueryError *error)
{
    if (strcmp(error->message, "subquery in FROM must have an alias") != 0 &&
        strcmp(error->message, "VALUES in FROM must have an alias") != 0)
        return false;
    struct sql_token token;
    int depth = 0;
    for (size_t at = edited_text_origin(edited, error_offset(edited, error));
         sql_next_token(edited->original, &at, &token);) {
        depth += (token.text.p[0] == '(') - (token.text.p[0] == ')');
        /* It has a list of columns, so that none can follow. */
        if (depth <= 0) return edited_text_replace(edited, at, 0, " \"" STAND_IN_ALIAS "\"(a) ");
    }
    return false;
}

static void restore_locations(const struct edited_text *edited, ProtobufCMessage *message)
{
    if (message->descriptor == &pg_query__node__descriptor) return;
    if (message->descriptor == &pg_query__raw_stmt__descriptor) {
        PgQuery__RawStmt *statement = (PgQuery__RawStmt *)message;
        size_t end = edited_text_origin(edited, (size_t)statement->stmt_location + (size_t)statement->stmt_len);
        statement->stmt_location = (int32_t)edited_text_origin(edited, (size_t)statement->stmt_location);
        statement->stmt_len = (int32_t)end - statement->stmt_location;
    }
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(message->descriptor,
                                                                                            "location");
    if (field == NULL || field->type != PROTOBUF_C_TYPE_INT32) return;
    int32_t *location = (int32_t *)((uint8_t *)message + field->offset);
    if (*location > 0) *location = (int32_t)edited_text_origin(edited, (size_t)*location);
}

/* Takes the traces of the edits out of a tree, and refuses what not every grammar has. */
static bool finish_tree(const struct edited_text *edited, ProtobufCMessage **messages, size_t count,
                        struct sql_error *err)
{
    size_t unnamed = 0;
    for (size_t i = 0; edited_text_differs(edited) && i < count; i++) restore_locations(edited, messages[i]);
    for (size_t i = 0; i < count; i++) {
        if (messages[i]->descriptor != &pg_query__node__descriptor) continue;
        const PgQuery__Node *node = (const PgQuery__Node *)messages[i];
        const char *newer = grammar_newer_syntax(node, edited->original);
        if (newer != NULL) return sql_fail(err, "42601", "syntax error in %s", newer);
        json_syntax_finish((PgQuery__Node *)messages[i]);
        if (node->node_case != PG_QUERY__NODE__NODE_RANGE_SUBSELECT) continue;
        PgQuery__RangeSubselect *subquery = node->range_subselect;
        if (subquery->alias != NULL && strcmp(subquery->alias->aliasname, STAND_IN_ALIAS) == 0) subquery->alias = NULL;
        unnamed += subquery->alias == NULL;
    }
    for (const struct edited_text *pass = edited->earlier; pass != NULL; pass = pass->earlier)
        for (size_t i = 0; i < count; i++) restore_locations(pass, messages[i]);
    for (size_t i = 0; edited->earlier != NULL && i < count; i++)
        if (messages[i]->descriptor == &pg_query__node__descriptor) finish_at_local((PgQuery__Node *)messages[i]);
    return check_unnamed_count(edited->original, unnamed, err);
}

static bool parse_edited(struct edited_text *edited, struct arena *arena, PgQuery__ParseResult **out,
                         struct sql_error *err)
{
    PgQueryProtobufParseResult result;
    struct buf messages = {0};
    void *tree = NULL;
    for (size_t unnamed = 1;; unnamed++) {
        bool is_final = !grammar_is_newer() && !edited_text_differs(edited) && edited->earlier == NULL;
        result = sql_parse_to_arena((const char *)edited_text_peek(edited).p, arena, &tree,
                                    is_final ? NULL : &messages);
        if (result.error == NULL || !add_stand_in_alias(edited, result.error)) break;
        pg_query_free_protobuf_parse_result(result);
        if (check_unnamed_count(edited->original, unnamed, err)) continue;
        buf_deinit(&messages);
        return false;
    }
    bool ok = result.error == NULL || syntax_error(edited, result.error, err);
    if (ok) {
        *out = tree;
        (*out)->version = edited->earlier != NULL ? VERSION_LOWERED : VERSION_PLAIN;
        ok = finish_tree(edited, (ProtobufCMessage **)messages.p, messages.n / sizeof(void *), err);
    }
    buf_deinit(&messages);
    pg_query_free_protobuf_parse_result(result);
    return ok;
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

/* `lowered` is what made the text, or NULL. */
static bool parse_text(struct bytes text, struct edited_text *lowered, struct arena *arena, PgQuery__ParseResult **out,
                       struct sql_error *err)
{
    size_t tokens, reserved, depth = sql_nesting_bound(text, &tokens);
    if (!reserve_stack(depth, err)) return false;
    if (!reserve(arena, tokens * HEAP_BYTES_PER_TOKEN + text.n * HEAP_BYTES_PER_BYTE, &reserved, err)) return false;
    struct edited_text edited = {text, .earlier = lowered};
    bool ok = grammar_keep_old_tokens(&edited, err);
    if (!ok) err->position = 1 + (int32_t)edited_text_first_origin(lowered, (size_t)err->position - 1);
    ok = ok && parse_edited(&edited, arena, out, err);
    edited_text_deinit(&edited);
    unreserve(arena, reserved);
    return ok;
}

bool sql_parse_plain(struct bytes text, struct arena *arena, PgQuery__ParseResult **out, struct sql_error *err)
{
    if (text.n != 0 && memchr(text.p, SQL_RESERVED_BYTE, text.n) != NULL)
        return sql_fail(err, "22021", "invalid byte sequence for encoding \"UTF8\": 0xff");
    return parse_text(text, NULL, arena, out, err);
}

/* `err` holds the syntax error of the plain text. That one stands if nothing is lowered, or if the grammar now stops sooner.
 * With a newer library it may not be the first of the text. */
static bool parse_lowered(struct bytes text, struct arena *arena, PgQuery__ParseResult **out, struct sql_error *err)
{
    struct edited_text *lowered = NULL;
    struct sql_error later = {0};
    bool ok = sql_lower(text, &lowered, &later);
    if (ok && lowered == NULL) return false;
    ok = ok && parse_text(edited_text_peek(lowered), lowered, arena, out, &later);
    sql_lowered_free(lowered);
    if (!ok && strchr(later.message, SQL_RESERVED_BYTE) != NULL) return false;
    if (ok || strcmp(later.sqlstate, "42601") != 0 || later.position == 0 || later.position >= err->position ||
        grammar_is_newer())
        *err = later;
    return ok;
}

static bool is_syntax_error(const struct sql_error *err) { return strcmp(err->sqlstate, "42601") == 0; }

static bool expand_show_regions(PgQuery__ParseResult *tree, struct arena *arena, struct sql_error *err)
{
    for (size_t i = 0; i < tree->n_stmts; i++) {
        const PgQuery__Node *node = tree->stmts[i]->stmt;
        PgQuery__ParseResult *query;
        if (node->node_case != PG_QUERY__NODE__NODE_VARIABLE_SHOW_STMT ||
            strcmp(node->variable_show_stmt->name, "regions") != 0)
            continue;
        if (!sql_parse_plain(BYTES_LIT("TABLE cairn.regions"), arena, &query, err)) return false;
        tree->stmts[i]->stmt = query->stmts[0]->stmt;
    }
    return true;
}

/* Only a text that PostgreSQL's grammar refuses can have clauses about regions, or newer syntax. */
bool sql_parse(struct bytes text, struct arena *arena, PgQuery__ParseResult **out, struct sql_error *err)
{
    struct locality *localities;
    PgQuery__ParseResult *tree, *options;
    if (sql_parse_plain(text, arena, out, err)) return expand_show_regions(*out, arena, err);
    if (!is_syntax_error(err)) return false;
    size_t count = locality_take(text, arena, &text, &localities);
    bool ok = count != 0 && sql_parse_plain(text, arena, &tree, err);
    if (!ok && (!is_syntax_error(err) || !parse_lowered(text, arena, &tree, err))) return false;
    for (size_t i = 0, at = 0; i < count; i++) {
        while (at + 1 < tree->n_stmts && (size_t)tree->stmts[at + 1]->stmt_location <= localities[i].at) at++;
        struct sql_error ignored;
        if (at >= tree->n_stmts || !sql_parse_plain(bytes_str(localities[i].options), arena, &options, &ignored) ||
            !locality_add(tree->stmts[at], options, arena))
            return false;
    }
    *err = (struct sql_error){0};
    *out = tree;
    return expand_show_regions(tree, arena, err);
}

bool sql_has_newer_syntax(const PgQuery__ParseResult *tree) { return tree->version == VERSION_LOWERED; }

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
