/* lower_commands.c - lowers the newer syntax of DDL, COPY and GRANT.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A statement's first words choose the function that reads the rest of it. */
#include "sql/parse/lower_commands.h"

#include "sql/parse/tokens.h"

#define QUOTED(mark) " \"" mark "\" "

struct cursor {
    struct edited_text *edited;
    struct sql_error *err;
    size_t at;
    size_t start; /* of what was taken last, perhaps with white space before it */
};

static bool take(struct cursor *c, const char *words)
{
    size_t start = c->at;
    if (!sql_take_words(c->edited->original, &c->at, words)) return false;
    c->start = start;
    return true;
}

/* Whether the next token is one of these. The end of the text counts as a semicolon. */
static bool sees(const struct cursor *c, const char *words)
{
    struct sql_token token;
    size_t at = c->at;
    if (!sql_next_token(c->edited->original, &at, &token)) token.text = BYTES_LIT(";");
    return sql_token_among(token, words);
}

/* Moves past a token, or past a pair of parentheses with all between them. It never passes a semicolon outside those. */
static void skip(struct cursor *c)
{
    struct sql_token token;
    if (sees(c, ";")) return;
    for (size_t depth = 0; sql_next_token(c->edited->original, &c->at, &token);) {
        if (token.text.p[0] == '(') depth++;
        if (token.text.p[0] == ')' && depth > 0) depth--;
        if (depth == 0) return;
    }
}

/* Moves to the next of these, or to the end of the statement. */
static void skip_until(struct cursor *c, const char *words)
{
    while (!sees(c, ";") && !sees(c, words)) {
        take(c, "."); /* a word after it is a name */
        skip(c);
    }
}

static void replace_from(struct cursor *c, size_t start, const char *with)
{
    edited_text_replace(c->edited, start, c->at - start, with);
}

/* Leaves the white space before the first token, so that an error points at that token. */
static void replace_taken(struct cursor *c, const char *with)
{
    struct sql_token first;
    size_t end = c->start;
    sql_next_token(c->edited->original, &end, &first);
    replace_from(c, end - first.text.n, with);
}

static void insert(struct cursor *c, const char *text) { replace_from(c, c->at, text); }

/* ---- tables ---- */

/* STORAGE follows the type. Before that it is the name of the column or of the type, and later that of something else. */
static void lower_column(struct cursor *c)
{
    if (sees(c, "constraint like check unique primary foreign , )")) return;
    skip(c);
    if (sees(c, ", )")) return;
    skip(c);
    skip_until(c,
               "storage compression constraint collate not null default check unique primary references generated , )");
    if (take(c, "storage plain") || take(c, "storage external") || take(c, "storage extended") ||
        take(c, "storage main") || take(c, "storage default"))
        replace_taken(c, " ");
}

static void lower_create_table(struct cursor *c)
{
    skip_until(c, "( as of");
    if (!take(c, "(")) return;
    do {
        lower_column(c);
        skip_until(c, ", )");
    } while (take(c, ","));
}

static void lower_set_expression(struct cursor *c)
{
    struct cursor after = *c;
    skip(&after);
    if (!sees(c, "(") || !sees(&after, ", ;")) return;
    replace_taken(c, "DEFAULT CAST(");
    insert(&after, " AS" QUOTED(MARK_EXPRESSION) ")");
    c->at = after.at;
}

/* After SET. */
static void lower_setting(struct cursor *c)
{
    if (take(c, "statistics default")) replace_taken(c, "STATISTICS -1");
    else if (take(c, "storage default")) replace_taken(c, "STORAGE extended"); /* none has an effect */
    else if (take(c, "access method default")) replace_taken(c, "ACCESS METHOD heap");
    else if (take(c, "expression as")) lower_set_expression(c);
}

static void lower_alter(struct cursor *c, bool is_table)
{
    for (skip_until(c, "set add"); !sees(c, ";"); skip_until(c, "set add")) {
        if (take(c, "set")) {
            lower_setting(c);
        } else if (take(c, "add") && is_table && !sees(c, "set add alter")) { /* else ADD was a name */
            take(c, "column");
            take(c, "if not exists");
            lower_column(c);
        }
    }
}

/* ---- other objects ---- */

static bool lower_alter_domain(struct cursor *c)
{
    do skip(c);
    while (take(c, "."));
    if (take(c, "add not null")) replace_taken(c, "SET NOT NULL");
    if (!take(c, "add constraint")) return true;
    skip(c);
    return !take(c, "not null") || sql_unsupported(c->err, "a name for NOT NULL in ALTER DOMAIN");
}

static void lower_alter_operator(struct cursor *c)
{
    skip_until(c, "set");
    if (!take(c, "set (")) return;
    do {
        if ((take(c, "hashes") || take(c, "merges")) && sees(c, ", )")) insert(c, " = true");
        skip_until(c, ", )");
    } while (take(c, ","));
}

static void lower_reindex(struct cursor *c)
{
    if (sees(c, "(")) skip(c);
    if (!take(c, "database") && !take(c, "system")) return;
    take(c, "concurrently");
    if (sees(c, ";")) insert(c, QUOTED(MARK_NO_NAME));
}

static void lower_cluster(struct cursor *c)
{
    size_t start = c->at;
    if (!take(c, "( verbose")) return;
    if (!sees(c, ")")) skip(c);
    if (take(c, ")") && sees(c, ";")) replace_from(c, start, " VERBOSE");
}

static void lower_copy(struct cursor *c)
{
    skip_until(c, "from to");
    for (skip_until(c, "( force where"); take(c, "force"); skip_until(c, "force where")) {
        take(c, "not");
        if (take(c, "null *")) replace_taken(c, "NULL" QUOTED(MARK_ALL_COLUMNS));
    }
    if (!take(c, "(")) return;
    do {
        skip(c);
        if (take(c, "default")) replace_taken(c, " 'default' ");
        skip_until(c, ", )");
    } while (take(c, ","));
}

/* ---- memberships ---- */

/* Every member may set its role, and none may pass it on. */
static bool lower_grant(struct cursor *c)
{
    skip_until(c, "on with");
    struct cursor alone = *c;
    if (take(&alone, "with admin option") && !sees(&alone, ",")) return true; /* version 15 has it */
    const char *inherits = " ";
    size_t start = c->at;
    if (!take(c, "with")) return true;
    do {
        if (take(c, "inherit true") || take(c, "inherit option")) inherits = "," QUOTED(MARK_INHERIT);
        else if (take(c, "inherit false")) inherits = "," QUOTED(MARK_NO_INHERIT);
        else if (take(c, "admin true") || take(c, "admin option")) return sql_unsupported(c->err, "ADMIN OPTION");
        else if (take(c, "set false")) return sql_unsupported(c->err, "a membership WITH SET FALSE");
        else if (!take(c, "admin false") && !take(c, "set true") && !take(c, "set option")) return true;
    } while (take(c, ","));
    if (sees(c, "granted ;")) replace_from(c, start, inherits);
    return true;
}

static bool lower_revoke(struct cursor *c)
{
    return (!take(c, "inherit option for") && !take(c, "set option for")) ||
           sql_unsupported(c->err, "revoking INHERIT OPTION or SET OPTION of a membership");
}

/* ---- statements ---- */

/* CREATE SCHEMA may hold several others. */
static void lower_create(struct cursor *c)
{
    do {
        while (sees(c, "global local temp temporary unlogged foreign")) skip(c);
        if (take(c, "table")) lower_create_table(c);
        else if (take(c, "statistics") && sees(c, "( on")) insert(c, QUOTED(MARK_NO_NAME));
        skip_until(c, "create");
    } while (take(c, "create"));
}

static bool lower_statement(struct cursor *c)
{
    if (take(c, "alter domain")) return lower_alter_domain(c);
    if (take(c, "grant")) return lower_grant(c);
    if (take(c, "revoke")) return lower_revoke(c);
    if (take(c, "alter table") || take(c, "alter foreign table")) lower_alter(c, true);
    else if (take(c, "alter operator")) lower_alter_operator(c);
    else if (take(c, "alter")) lower_alter(c, false);
    else if (take(c, "create")) lower_create(c);
    else if (take(c, "reindex")) lower_reindex(c);
    else if (take(c, "cluster")) lower_cluster(c);
    else if (take(c, "copy")) lower_copy(c);
    return true;
}

bool lower_commands(struct edited_text *edited, struct sql_error *err)
{
    struct cursor c = {edited, err};
    do {
        if (!lower_statement(&c)) return false;
        skip_until(&c, ";");
    } while (take(&c, ";"));
    return true;
}
