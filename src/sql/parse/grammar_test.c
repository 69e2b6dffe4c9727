/* grammar_test.c - whichever libpg_query is linked, the plain SQL is that of version 15 and subqueries without aliases.
 * SPDX-License-Identifier: Apache-2.0
 *
 * testdata/grammar_15.txt has a line for each message and enum of version 15, with its members. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "base/arena.h"
#include "base/status.h"
#include "sql/parse/grammar.h"

/* `member` is NULL for syntax that only fills old members in a new way. */
static const struct {
    const char *member, *sql, *name;
} refused[] = {
    {"Node.json_is_predicate", "SELECT a IS JSON", "IS JSON"},
    {"Node.json_object_constructor", "SELECT json_object('a': 1)", "JSON_OBJECT"},
    {"Node.json_array_constructor", "SELECT json_array(1 NULL ON NULL)", "JSON_ARRAY"},
    {"Node.json_array_query_constructor", "SELECT json_array(SELECT 1)", "JSON_ARRAY"},
    {"Node.json_object_agg", "SELECT json_objectagg(a: b)", "JSON_OBJECTAGG"},
    {"Node.json_array_agg", "SELECT json_arrayagg(a RETURNING text)", "JSON_ARRAYAGG"},
    {"Node.json_func_expr", "SELECT json_value(a, '$' RETURNING int)", "JSON_VALUE"},
    {"Node.json_table", "SELECT FROM json_table(a, '$' COLUMNS (b int))", "JSON_TABLE"},
    {"Node.json_parse_expr", "SELECT json(a WITH UNIQUE KEYS)", "JSON()"},
    {"Node.json_scalar_expr", "SELECT json_scalar(a IS JSON)", "JSON_SCALAR"},
    {"Node.json_serialize_expr", "SELECT json_serialize(a RETURNING text)", "JSON_SERIALIZE"},
    {"Node.merge_support_func", "SELECT a IS JSON, merge_action()", "MERGE_ACTION"},
    {"XmlSerialize.indent", "SELECT xmlserialize(CONTENT a AS text INDENT)", "INDENT"},
    {"ColumnDef.storage_name", "CREATE TABLE t (a text STORAGE plain)", "STORAGE"},
    {"GrantRoleStmt.opt", "GRANT a TO b WITH INHERIT false", "membership"},
    {"GrantRoleStmt.opt", "REVOKE SET OPTION FOR a FROM b", "membership"},
    {"MergeStmt.returning_list", "MERGE INTO t USING s ON a WHEN MATCHED THEN DELETE RETURNING a", "RETURNING"},
    {"MergeWhenClause.match_kind", "MERGE INTO t USING s ON a WHEN NOT MATCHED BY SOURCE THEN DELETE", "BY SOURCE"},
    {"AlterTableType.AT_SetExpression", "ALTER TABLE t ALTER a SET EXPRESSION AS (1)", "SET EXPRESSION"},
    {NULL, "MERGE INTO t USING s ON a WHEN NOT MATCHED BY TARGET THEN DO NOTHING"},
    {NULL, "ALTER TABLE t ALTER a SET STATISTICS DEFAULT"},
    {NULL, "ALTER TABLE t ALTER a SET STORAGE DEFAULT"},
    {NULL, "ALTER TABLE t SET ACCESS METHOD DEFAULT"},
    {NULL, "ALTER STATISTICS s SET STATISTICS DEFAULT"},
    {NULL, "ALTER DOMAIN d ADD NOT NULL"},
    {NULL, "CREATE STATISTICS ON a, b FROM t"},
    {NULL, "REINDEX DATABASE"},
    {NULL, "CLUSTER (VERBOSE)"},
    {NULL, "COPY t FROM STDIN (NULL DEFAULT)"},
    {NULL, "COPY t FROM STDIN CSV FORCE NULL *"},
    {NULL, "SELECT a AT LOCAL"},
    {NULL, "SELECT 0x1f"},
    {NULL, "SELECT 1_000"},
    {NULL, "SELECT 1.5e1_0"},
    {NULL, "SELECT $1a"},
    {NULL, "SELECT\v1"},
};

static const char harmless[] =
    /* Only inside a node that is refused. */
    " Node.json_format Node.json_returning Node.json_value_expr Node.json_behavior Node.json_output Node.json_argument"
    " Node.json_table_path_spec Node.json_table_column Node.json_key_value Node.json_agg_constructor"
    /* The grammar never makes these; PostgreSQL's later stages do. */
    " Node.json_constructor_expr Node.json_expr Node.json_table_path Node.json_table_path_scan"
    " Node.json_table_sibling_join Node.window_func_run_condition Node.single_partition_spec Node.rtepermission_info"
    " TableFunc.functype TableFunc.colvalexprs TableFunc.passingvalexprs TableFunc.plan Var.varnullingrels"
    " WindowFunc.run_condition XmlExpr.indent MergeAction.match_kind Query.rteperminfos Query.merge_target_relation"
    " Query.merge_join_condition IndexStmt.old_number IndexStmt.old_first_relfilelocator_subid Constraint.inhcount"
    " RangeTblEntry.perminfoindex JoinType.JOIN_RIGHT_ANTI"
    /* These say again what an old member says, or only where it stands. */
    " DeallocateStmt.isall DeallocateStmt.location TransactionStmt.location PartitionStrategy.PARTITION_STRATEGY_UNDEFINED"
    " PartitionStrategy.PARTITION_STRATEGY_LIST PartitionStrategy.PARTITION_STRATEGY_RANGE"
    " PartitionStrategy.PARTITION_STRATEGY_HASH"
    /* Tokens that are no words. */
    " Token.ASCII_36 Token.FORMAT_LA Token.WITHOUT_LA ";

static struct arena arena;
static char version_15[64 << 10] = "\n";
static struct sql_error err;

static PgQuery__ParseResult *parse(const char *text)
{
    PgQuery__ParseResult *tree;
    return sql_parse_plain(bytes_str(text), &arena, &tree, &err) ? tree : NULL;
}

static bool is_in_version_15(const char *type, const char *member)
{
    const char *line = strstr(version_15, arena_printf(&arena, "\n%s:", type));
    const char *found = line != NULL ? strstr(line, arena_printf(&arena, " %s,", member)) : NULL;
    return found != NULL && found < strchr(line + 1, '\n');
}

static void check_keyword_is_a_name(const char *token)
{
    size_t size = strlen(token) - (strcmp(token + strlen(token) - 2, "_P") == 0 ? 2 : 0);
    const char *word = arena_string(&arena, bytes_of(token, size));
    /* EXTRACT takes no keyword, not even an unreserved one. */
    if (parse(arena_printf(&arena, "SELECT extract(%s FROM %s(%s)) FROM %s", word, word, word, word)) == NULL)
        fail_msg("%s is no name: %s", word, err.message);
}

/* Returns whether version 15 has it. */
static bool check_member(const char *type, const char *member)
{
    if (is_in_version_15(type, member)) return true;
    const char *name = arena_printf(&arena, "%s.%s", type, member);
    bool is_known = strstr(harmless, arena_printf(&arena, " %s ", name)) != NULL;
    for (size_t i = 0; i < ARRAY_COUNT(refused); i++) {
        if (refused[i].member == NULL || strcmp(refused[i].member, name) != 0) continue;
        if (parse(refused[i].sql) != NULL || strcmp(err.sqlstate, "42601") != 0)
            fail_msg("%s is not left to the passes that lower it: %s", refused[i].name, err.message);
        is_known = true;
    }
    if (!is_known && strcmp(type, "Token") == 0) check_keyword_is_a_name(member);
    else if (!is_known) fail_msg("%s is new, and would be ignored", name);
    return false;
}

static void no_new_member_is_ignored(void **state)
{
    FILE *file = fopen("testdata/grammar_15.txt", "r");
    assert_non_null(file);
    assert_in_range(fread(version_15 + 1, 1, sizeof version_15 - 2, file), 1, sizeof version_15 - 3);
    fclose(file);
    const ProtobufCMessageDescriptor *messages[512] = {&pg_query__parse_result__descriptor,
                                                       &pg_query__scan_token__descriptor};
    size_t count = 2;
    for (size_t i = 0; i < count; i++) {
        for (unsigned f = 0; f < messages[i]->n_fields; f++) {
            const ProtobufCFieldDescriptor *field = &messages[i]->fields[f];
            if (!check_member(messages[i]->short_name, field->name)) continue;
            const ProtobufCEnumDescriptor *values = field->descriptor;
            for (unsigned v = 0; field->type == PROTOBUF_C_TYPE_ENUM && v < values->n_values; v++)
                check_member(values->short_name, values->values[v].name);
            size_t at = 0;
            while (at < count && messages[at] != field->descriptor) at++;
            if (field->type == PROTOBUF_C_TYPE_MESSAGE && at == count) messages[count++] = field->descriptor;
        }
    }
    assert_true(count > 200);
}

static void newer_syntax_is_refused(void **state)
{
    for (size_t i = 0; i < ARRAY_COUNT(refused); i++)
        if (parse(refused[i].sql) != NULL) fail_msg("%s is accepted", refused[i].sql);
    assert_non_null(
        parse("CLUSTER VERBOSE; COPY t FROM STDIN (NULL 'default', FORCE_NULL *); SELECT u&path, \"a\"json, 1e5"));
}

static void edits_leave_no_trace(void **state)
{
    const char *text = "SELECT 'é', Path FROM (SELECT ')' FROM (VALUES (1))), LATERAL ((TABLE json));SELECT target, b;";
    const PgQuery__ParseResult *tree = parse(text);
    assert_non_null(tree);
    const PgQuery__SelectStmt *first = tree->stmts[0]->stmt->select_stmt, *second = tree->stmts[1]->stmt->select_stmt;
    assert_string_equal(first->target_list[1]->res_target->val->column_ref->fields[0]->string->sval, "path");
    assert_null(first->from_clause[0]->range_subselect->alias);
    assert_null(first->from_clause[1]->range_subselect->alias);
    assert_string_equal(text + tree->stmts[0]->stmt_len, ";SELECT target, b;");
    assert_string_equal(text + tree->stmts[1]->stmt_location + tree->stmts[1]->stmt_len, ";");
    assert_string_equal(text + second->target_list[0]->res_target->location, "target, b;");
    assert_string_equal(text + second->target_list[1]->res_target->location, "b;");

    assert_null(parse("SELECT path FROM (TABLE t) WHERE a Source"));
    assert_string_equal(err.message, "syntax error at or near \"Source\"");
    assert_int_equal(err.position, 36);
    assert_null(parse("SELECT FROM (TABLE t)(a)"));
    assert_string_equal(err.message, "syntax error at or near \"(\"");
    assert_int_equal(err.position, 22);
}

static void subqueries_without_aliases_are_limited(void **state)
{
    const char *text = "";
    for (int i = 0; i < 100; i++) text = arena_printf(&arena, "%sSELECT FROM (SELECT);", text);
    assert_non_null(parse(text));
    assert_null(parse(arena_printf(&arena, "%sSELECT FROM (SELECT)", text)));
    assert_string_equal(err.sqlstate, "54000");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_new_member_is_ignored),
        cmocka_unit_test(newer_syntax_is_refused),
        cmocka_unit_test(edits_leave_no_trace),
        cmocka_unit_test(subqueries_without_aliases_are_limited),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
