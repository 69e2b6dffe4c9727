/* grammar.c - all that differs between the grammars of libpg_query 15, 16 and 17.
 * SPDX-License-Identifier: Apache-2.0
 *
 * To support another version, run grammar_test, which names each new keyword, node, field and enum value. Also compare the
 * rules of gram.y and scan.l: a new rule may only leave an old field empty, as SET STATISTICS DEFAULT does. */
#include "sql/parse/grammar.h"

#include <pg_query.h>
#include <stdio.h>

#include "base/status.h"
#include "sql/parse/tokens.h"

#define GRAMMAR (PG_VERSION_NUM / 10000)
#if GRAMMAR < 15 || GRAMMAR > 17
#error "Cairn needs libpg_query 15, 16 or 17. See docs/operations/install.md for the tarball, which includes it."
#endif

#define NODE(kind) PG_QUERY__NODE__NODE_##kind

bool grammar_is_newer(void) { return GRAMMAR > 15; }

/* ---- tokens ---- */

/* An unreserved keyword matters too: some rules take no keyword, and FORMAT changes its meaning before JSON. */
static const char *newer_keyword(struct bytes word)
{
    static const char *const keywords[] = {
        "absent",       "conditional",  "empty",          "error",       "format",      "indent",
        "json",         "json_array",   "json_arrayagg",  "json_exists", "json_object", "json_objectagg",
        "json_query",   "json_scalar",  "json_serialize", "json_table",  "json_value",  "keep",
        "keys",         "merge_action", "nested",         "omit",        "path",        "plan",
        "quotes",       "scalar",       "source",         "string",      "system_user", "target",
        "unconditional"};
    for (size_t i = 0; i < ARRAY_COUNT(keywords); i++)
        if ((word.p[0] | 0x20) == keywords[i][0] && bytes_equal_nocase(word, keywords[i])) return keywords[i];
    return NULL;
}

/* As in 0x1f and 1_000, of which `word` is all but the first digits. */
static bool continues_newer_number(struct bytes word)
{
    return strchr("xXoObB", word.p[0]) != NULL || memchr(word.p, '_', word.n) != NULL;
}

bool grammar_keep_old_tokens(struct edited_text *edited, struct sql_error *err)
{
    struct sql_token token, last = {SQL_SYMBOL};
    for (size_t end = 0; grammar_is_newer() && sql_next_token(edited->original, &end, &token); last = token) {
        size_t start = end - token.text.n;
        if (token.text.p[0] == '\v') {
            sql_error_set(err, "42601", "syntax error at or near \"\v\"");
            return sql_at(err, (int)start);
        }
        if (token.kind != SQL_WORD) continue;
        if ((last.kind == SQL_NUMBER || last.kind == SQL_PARAMETER) && last.text.p + last.text.n == token.text.p) {
            if (last.kind == SQL_NUMBER && !continues_newer_number(token.text)) continue;
            sql_error_set(err, "42601", "trailing junk after %s at or near \"%.*s\"",
                          last.kind == SQL_NUMBER ? "numeric literal" : "parameter", (int)(last.text.n + token.text.n),
                          (const char *)last.text.p);
            return sql_at(err, (int)(start - last.text.n));
        }
        const char *keyword = newer_keyword(token.text);
        if (keyword == NULL) continue;
        char quoted[32];
        snprintf(quoted, sizeof quoted, " \"%s\" ", keyword); /* the spaces part it from U& and from other quotes */
        edited_text_replace(edited, start, token.text.n, quoted);
    }
    return true;
}

/* ---- what version 16 changed ---- */

#if GRAMMAR < 16

bool grammar_admin_option(const PgQuery__GrantRoleStmt *grant) { return grant->admin_opt; }
const char *grammar_partition_strategy(const PgQuery__PartitionSpec *spec) { return spec->strategy; }
static const char *syntax_of_16(const PgQuery__Node *node) { return NULL; }

#else

bool grammar_admin_option(const PgQuery__GrantRoleStmt *grant) { return grant->n_opt != 0; }

const char *grammar_partition_strategy(const PgQuery__PartitionSpec *spec)
{
    if (spec->strategy == PG_QUERY__PARTITION_STRATEGY__PARTITION_STRATEGY_HASH) return "hash";
    return spec->strategy == PG_QUERY__PARTITION_STRATEGY__PARTITION_STRATEGY_LIST ? "list" : "range";
}

static bool has_newer_role_option(const PgQuery__GrantRoleStmt *grant)
{
    if (grant->n_opt != 1) return grant->n_opt != 0;
    const PgQuery__DefElem *option = grant->opt[0]->def_elem;
    return strcmp(option->defname, "admin") != 0 || option->arg->boolean->boolval != grant->is_grant;
}

static const char *syntax_of_16(const PgQuery__Node *node)
{
    switch (node->node_case) {
    case NODE(JSON_IS_PREDICATE): return "IS JSON";
    case NODE(JSON_OBJECT_CONSTRUCTOR): return "JSON_OBJECT with the syntax of SQL/JSON";
    case NODE(JSON_ARRAY_CONSTRUCTOR):
    case NODE(JSON_ARRAY_QUERY_CONSTRUCTOR): return "JSON_ARRAY";
    case NODE(JSON_OBJECT_AGG): return "JSON_OBJECTAGG";
    case NODE(JSON_ARRAY_AGG): return "JSON_ARRAYAGG";
    case NODE(XML_SERIALIZE): return node->xml_serialize->indent ? "INDENT" : NULL;
    case NODE(COLUMN_DEF): return node->column_def->storage_name[0] != 0 ? "STORAGE in a column definition" : NULL;
    case NODE(GRANT_ROLE_STMT):
        return has_newer_role_option(node->grant_role_stmt) ? "an option of a role membership" : NULL;
    case NODE(CREATE_STATS_STMT):
        return node->create_stats_stmt->n_defnames == 0 ? "CREATE STATISTICS without a name" : NULL;
    case NODE(REINDEX_STMT):
        return node->reindex_stmt->relation == NULL && node->reindex_stmt->name[0] == 0 ? "REINDEX without a name"
                                                                                        : NULL;
    case NODE(ALTER_TABLE_CMD):
        if (node->alter_table_cmd->subtype != PG_QUERY__ALTER_TABLE_TYPE__AT_SetStorage) return NULL;
        return strcmp(node->alter_table_cmd->def->string->sval, "default") == 0 ? "SET STORAGE DEFAULT" : NULL;
    default: return NULL;
    }
}

#endif

/* ---- what version 17 changed ---- */

#if GRAMMAR < 17

bool grammar_when_matched(const PgQuery__MergeWhenClause *clause) { return clause->matched; }
int32_t grammar_statistics_target(const PgQuery__AlterStatsStmt *alter) { return alter->stxstattarget; }
static const char *syntax_of_17(const PgQuery__Node *node, struct bytes text) { return NULL; }

#else

int32_t grammar_statistics_target(const PgQuery__AlterStatsStmt *alter) { return alter->stxstattarget->integer->ival; }

bool grammar_when_matched(const PgQuery__MergeWhenClause *clause)
{
    return clause->match_kind == PG_QUERY__MERGE_MATCH_KIND__MERGE_WHEN_MATCHED;
}

static const char *newer_table_action(const PgQuery__AlterTableCmd *command)
{
    switch (command->subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetExpression: return "SET EXPRESSION";
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetStatistics: return command->def == NULL ? "SET STATISTICS DEFAULT" : NULL;
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetAccessMethod:
        return command->name[0] == 0 ? "SET ACCESS METHOD DEFAULT" : NULL;
    default: return NULL;
    }
}

/* The token of an option that has this number, from 1. The end of the text counts as a semicolon. */
static bool option_token_is(const PgQuery__Node *option, struct bytes text, int number, const char *lower)
{
    struct sql_token token = {0};
    size_t at = MIN((size_t)option->def_elem->location, text.n);
    for (int i = 0; i < number; i++)
        if (!sql_next_token(text, &at, &token)) token.text = BYTES_LIT(";");
    return bytes_equal_nocase(token.text, lower);
}

static const char *newer_copy_option(const PgQuery__CopyStmt *copy, struct bytes text)
{
    for (size_t i = 0; i < copy->n_options; i++) {
        const PgQuery__DefElem *option = copy->options[i]->def_elem;
        if (option_token_is(copy->options[i], text, 2, "default")) return "DEFAULT as the value of an option of COPY";
        if (option->arg != NULL && option->arg->node_case == NODE(A_STAR) && strstr(option->defname, "null") != NULL &&
            option_token_is(copy->options[i], text, 1, "force"))
            return "FORCE NULL * or FORCE NOT NULL *";
    }
    return NULL;
}

static bool is_at_local(const PgQuery__FuncCall *call)
{
    return call->funcformat == PG_QUERY__COERCION_FORM__COERCE_SQL_SYNTAX && call->n_args == 1 &&
           strcmp(call->funcname[call->n_funcname - 1]->string->sval, "timezone") == 0;
}

static bool adds_not_null(const PgQuery__AlterDomainStmt *alter)
{
    return alter->subtype[0] == 'C' && alter->def->constraint->contype == PG_QUERY__CONSTR_TYPE__CONSTR_NOTNULL;
}

static const char *syntax_of_17(const PgQuery__Node *node, struct bytes text)
{
    switch (node->node_case) {
    case NODE(JSON_FUNC_EXPR):
        if (node->json_func_expr->op == PG_QUERY__JSON_EXPR_OP__JSON_EXISTS_OP) return "JSON_EXISTS";
        return node->json_func_expr->op == PG_QUERY__JSON_EXPR_OP__JSON_QUERY_OP ? "JSON_QUERY" : "JSON_VALUE";
    case NODE(JSON_TABLE): return "JSON_TABLE";
    case NODE(JSON_PARSE_EXPR): return "JSON()";
    case NODE(JSON_SCALAR_EXPR): return "JSON_SCALAR";
    case NODE(JSON_SERIALIZE_EXPR): return "JSON_SERIALIZE";
    case NODE(MERGE_SUPPORT_FUNC): return "MERGE_ACTION";
    case NODE(MERGE_STMT): return node->merge_stmt->n_returning_list != 0 ? "RETURNING in MERGE" : NULL;
    case NODE(MERGE_WHEN_CLAUSE):
        if (node->merge_when_clause->match_kind != PG_QUERY__MERGE_MATCH_KIND__MERGE_WHEN_NOT_MATCHED_BY_SOURCE)
            return NULL;
        return "WHEN NOT MATCHED BY SOURCE";
    case NODE(FUNC_CALL): return is_at_local(node->func_call) ? "AT LOCAL" : NULL;
    case NODE(ALTER_TABLE_CMD): return newer_table_action(node->alter_table_cmd);
    case NODE(ALTER_STATS_STMT): return node->alter_stats_stmt->stxstattarget == NULL ? "SET STATISTICS DEFAULT" : NULL;
    case NODE(ALTER_DOMAIN_STMT): return adds_not_null(node->alter_domain_stmt) ? "ADD NOT NULL in ALTER DOMAIN" : NULL;
    case NODE(COPY_STMT): return newer_copy_option(node->copy_stmt, text);
    case NODE(CLUSTER_STMT):
        if (node->cluster_stmt->relation != NULL || node->cluster_stmt->n_params == 0) return NULL;
        return option_token_is(node->cluster_stmt->params[0], text, 2, ";") ? NULL
                                                                            : "CLUSTER with options and no table";
    default: return NULL;
    }
}

#endif

const char *grammar_newer_syntax(const PgQuery__Node *node, struct bytes text)
{
    const char *name = syntax_of_16(node);
    return name != NULL ? name : syntax_of_17(node, text);
}
