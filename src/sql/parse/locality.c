/* locality.c - turns the clauses about regions into options.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/parse/locality.h"

#include "base/arena.h"
#include "sql/parse/tokens.h"

enum { OPTIONS_MAX = 40 };

enum statement_kind { OTHER_STATEMENT, CREATE_TABLE, ALTER_TABLE, CREATE_DATABASE, ALTER_DATABASE };

struct clauses {
    struct bytes text;
    size_t at;
    enum statement_kind kind;
    struct {
        const char *name;
        struct bytes value; /* a token */
    } options[OPTIONS_MAX];
    size_t count;
};

static bool take(struct clauses *c, const char *words) { return sql_take_words(c->text, &c->at, words); }

static bool add(struct clauses *c, const char *name, struct bytes value)
{
    if (c->count == OPTIONS_MAX) return false;
    c->options[c->count].name = name;
    c->options[c->count++].value = value;
    return true;
}

static bool add_next_name(struct clauses *c, const char *name)
{
    struct sql_token token;
    take(c, "=");
    return sql_next_token(c->text, &c->at, &token) &&
           (token.kind == SQL_WORD || token.kind == SQL_QUOTED_NAME || token.kind == SQL_STRING) &&
           add(c, name, token.text);
}

static bool read_locality(struct clauses *c)
{
    const struct bytes unset = BYTES_LIT("'default'");
    if (take(c, "GLOBAL")) return add(c, "read_replicas", BYTES_LIT("'global'"));
    if (!take(c, "REGIONAL") || (c->kind == ALTER_TABLE && !add(c, "read_replicas", unset))) return false;
    if (take(c, "BY ROW"))
        return take(c, "AS") ? add_next_name(c, "home_column") : add(c, "home_column", BYTES_LIT("'crdb_region'"));
    take(c, "BY TABLE");
    return take(c, "IN PRIMARY REGION") || !take(c, "IN") ? add(c, "home", unset) : add_next_name(c, "home");
}

static bool read_regions(struct clauses *c)
{
    while (add_next_name(c, "regions"))
        if (!take(c, ",")) return true;
    return false;
}

static bool read_clause(struct clauses *c)
{
    if (take(c, "SURVIVE ZONE FAILURE")) return add(c, "survive", BYTES_LIT("'zone'"));
    if (take(c, "SURVIVE REGION FAILURE")) return add(c, "survive", BYTES_LIT("'region'"));
    if (c->kind == CREATE_TABLE) return take(c, "LOCALITY") && read_locality(c);
    if (c->kind == ALTER_TABLE) return take(c, "SET LOCALITY") && read_locality(c);
    if (take(c, "PRIMARY REGION") || take(c, "SET PRIMARY REGION")) return add_next_name(c, "home");
    if (take(c, "PLACEMENT")) return add_next_name(c, "placement");
    if (c->kind == CREATE_DATABASE) return (take(c, "REGIONS") || take(c, "REGION")) && read_regions(c);
    if (take(c, "ADD REGION IF NOT EXISTS") || take(c, "ADD REGION")) return add_next_name(c, "add_region");
    return (take(c, "DROP REGION IF EXISTS") || take(c, "DROP REGION")) && add_next_name(c, "drop_region");
}

static bool is_at_end(const struct clauses *c)
{
    struct sql_token token;
    size_t at = c->at;
    return !sql_next_token(c->text, &at, &token) || bytes_equal(token.text, BYTES_LIT(";"));
}

/* Is the rest of the statement nothing but clauses? */
static bool read_clauses(struct clauses *c)
{
    size_t from = c->at;
    for (c->count = 0; read_clause(c);)
        if (is_at_end(c)) return true;
    c->at = from;
    return false;
}

static enum statement_kind read_kind(struct clauses *c)
{
    if (take(c, "CREATE TABLE") || take(c, "CREATE UNLOGGED TABLE") || take(c, "CREATE TEMP TABLE") ||
        take(c, "CREATE TEMPORARY TABLE"))
        return CREATE_TABLE;
    if (take(c, "ALTER TABLE")) return ALTER_TABLE;
    return take(c, "CREATE DATABASE") ? CREATE_DATABASE : take(c, "ALTER DATABASE") ? ALTER_DATABASE : OTHER_STATEMENT;
}

/* Moves to the end of the statement. Returns where its clauses begin; 0: it has none. */
static size_t read_statement(struct clauses *c)
{
    struct sql_token token;
    c->kind = read_kind(c);
    while (!is_at_end(c)) {
        sql_next_token(c->text, &c->at, &token); /* the first is the object's name, and no clause */
        size_t from = c->at;
        if (c->kind != OTHER_STATEMENT && read_clauses(c)) return from;
    }
    return 0;
}

static const char *options_text(const struct clauses *c, struct arena *arena)
{
    struct buf text = {0};
    for (size_t i = 0; i < c->count; i++) {
        buf_printf(&text, "%s%s = ", i == 0 ? "ALTER TABLE t SET (" : ", ", c->options[i].name);
        buf_put_bytes(&text, c->options[i].value);
    }
    buf_put_u8(&text, ')');
    const char *kept = arena_string(arena, buf_view(&text));
    buf_deinit(&text);
    return kept;
}

size_t locality_take(struct bytes text, struct arena *arena, struct bytes *out_text, struct locality **out)
{
    static const char command[] = " SET(a)"; /* shorter than any clause; locality_add replaces its option */
    struct clauses c = {.text = text};
    char *plain = NULL;
    size_t count = 0;
    *out = NULL;
    do {
        size_t from = read_statement(&c);
        if (from == 0) continue;
        if (plain == NULL) plain = arena_copy(arena, text.p, text.n);
        memset(plain + from, ' ', c.at - from);
        if (c.kind == ALTER_TABLE) memcpy(plain + from, command, sizeof command - 1);
        *out = arena_grow(arena, *out, count, sizeof **out);
        (*out)[count++] = (struct locality){from, options_text(&c, arena)};
    } while (take(&c, ";"));
    *out_text = plain != NULL ? bytes_of(plain, text.n) : text;
    return count;
}

static void append(PgQuery__Node ***list, size_t *count, const PgQuery__List *more, struct arena *arena)
{
    PgQuery__Node **all = arena_alloc(arena, (*count + more->n_items) * sizeof(PgQuery__Node *));
    for (size_t i = 0; i < *count; i++) all[i] = (*list)[i];
    for (size_t i = 0; i < more->n_items; i++) all[(*count)++] = more->items[i];
    *list = all;
}

bool locality_add(PgQuery__RawStmt *statement, const PgQuery__ParseResult *options, struct arena *arena)
{
    PgQuery__Node *node = statement->stmt, *command = options->stmts[0]->stmt->alter_table_stmt->cmds[0];
    const PgQuery__List *list = command->alter_table_cmd->def->list;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_STMT:
        append(&node->create_stmt->options, &node->create_stmt->n_options, list, arena);
        return true;
    case PG_QUERY__NODE__NODE_CREATEDB_STMT:
        append(&node->createdb_stmt->options, &node->createdb_stmt->n_options, list, arena);
        return true;
    case PG_QUERY__NODE__NODE_ALTER_DATABASE_STMT:
        append(&node->alter_database_stmt->options, &node->alter_database_stmt->n_options, list, arena);
        return true;
    case PG_QUERY__NODE__NODE_ALTER_TABLE_STMT:
        node->alter_table_stmt->cmds[node->alter_table_stmt->n_cmds - 1] = command;
        return true;
    default: return false;
    }
}
