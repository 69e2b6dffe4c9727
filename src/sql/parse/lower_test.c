/* lower_test.c - newer syntax is parsed with the user's positions, and older syntax is left alone.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/arena.h"
#include "base/status.h"
#include "sql/parse/lower.h"

#define MERGE "MERGE INTO t USING s ON a "

static struct arena arena;
static struct sql_error err;

static PgQuery__ParseResult *parse(const char *text)
{
    PgQuery__ParseResult *tree;
    return sql_parse(bytes_str(text), &arena, &tree, &err) ? tree : NULL;
}

static void old_syntax_is_not_edited(void **state)
{
    static const char *const texts[] = {
        "SELECT at local, t.at local, 1 + at local, '0x1', a0x1, \"1_0\", 1e5, 1.5 /* 0x1 */ FROM at local JOIN at local ON a",
        "CREATE TABLE storage (storage main, at local, a storage DEFAULT 1, b s.storage DEFAULT 1, c int CONSTRAINT storage DEFAULT 1)",
        "CREATE TABLE t (a int REFERENCES storage DEFAULT 1, LIKE u INCLUDING STORAGE); CREATE TABLE t AS (SELECT a + storage main)",
        "ALTER TABLE t ADD storage main, ADD COLUMN at local, ALTER a SET STORAGE main, ALTER add SET STORAGE main",
        "ALTER TABLE add ALTER storage SET DEFAULT 1; ALTER TABLE t ALTER add TYPE storage; ALTER TABLE add DROP storage",
        "COPY (SELECT a, b default) TO STDOUT (NULL 'default'); COPY t FROM STDIN (DEFAULT 'a') WHERE force",
        "GRANT a TO b WITH ADMIN OPTION; GRANT ALL ON t TO b WITH GRANT OPTION; REINDEX DATABASE d; CLUSTER (VERBOSE) t",
        "WITH m AS (MERGE INTO t USING s ON a WHEN MATCHED THEN UPDATE SET a = s.returning) DELETE FROM t RETURNING a",
        "WITH d AS (DELETE FROM t RETURNING a) MERGE INTO t USING d ON a WHEN MATCHED THEN DELETE; DELETE FROM t RETURNING a",
    };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct edited_text *lowered;
        if (parse(texts[i]) == NULL) fail_msg("%s: %s", texts[i], err.message);
        assert_false(sql_has_newer_syntax(parse(texts[i])));
        assert_true(sql_lower(bytes_str(texts[i]), &lowered, &err));
        if (lowered != NULL) fail_msg("%s", (const char *)edited_text_peek(lowered).p);
    }
}

static void locations_are_the_users(void **state)
{
    const char *text = "SELECT 'é', 0xff AT LOCAL FROM (SELECT 1_0);" MERGE
                       "WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING a;"
                       "CREATE TABLE t (a text STORAGE main) LOCALITY GLOBAL;SELECT 0b1, b";
    const PgQuery__ParseResult *tree = parse(text);
    assert_non_null(tree);
    assert_true(sql_has_newer_syntax(tree));
    assert_int_equal(tree->n_stmts, 4);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(text[tree->stmts[i]->stmt_location + tree->stmts[i]->stmt_len], ';');
        assert_int_equal(tree->stmts[i + 1]->stmt_location,
                         tree->stmts[i]->stmt_location + tree->stmts[i]->stmt_len + 1);
    }
    assert_int_equal(tree->stmts[2]->stmt->create_stmt->n_options, 1);
    const PgQuery__SelectStmt *last = tree->stmts[3]->stmt->select_stmt;
    assert_string_equal(text + last->target_list[0]->res_target->location, "0b1, b");
    assert_string_equal(text + last->target_list[1]->res_target->location, "b");
}

static void errors_quote_the_users_tokens(void **state)
{
    static const struct {
        const char *text, *message, *from;
    } cases[] = {
        {"SELECT 1 2", "syntax error at or near \"2\"", "2"},
        {"SELECT 1 2, 0x1", "syntax error at or near \"2\"", "2, 0x1"},
        {"SELECT 0xffff, 'é' AT LOCAL FROM t u v", "syntax error at or near \"v\"", "v"},
        {"SELECT 0x1 +", "syntax error at end of input", ""},
        {MERGE "WHEN MATCHED THEN DELETE RETURNING", "syntax error at end of input", ""},
        {MERGE "WHEN MATCHED THEN DELETE RETURNING a, ; SELECT", "syntax error at or near \";\"", "; SELECT"},
        {MERGE "WHEN MATCHED THEN RETURNING a", "syntax error at or near \"RETURNING\"", "RETURNING a"},
        {MERGE "RETURNING a", "syntax error at or near \"RETURNING\"", "RETURNING a"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        assert_null(parse(cases[i].text));
        assert_string_equal(err.message, cases[i].message);
        assert_string_equal(cases[i].text + err.position - 1, cases[i].from);
    }
    assert_null(parse(arena_printf(&arena, "SELECT 1_0, 0x%0513d", 1)));
    assert_string_equal(err.sqlstate, "22003");
    assert_int_equal(err.position, 13);
}

static void reserved_names_cannot_be_written(void **state)
{
    assert_null(parse("SELECT" SQL_RESERVED_QUOTED("a")));
    assert_string_equal(err.sqlstate, "22021");
    assert_null(parse("SET ROLE E'\\xffa'"));
    const PgQuery__ParseResult *tree = parse("SET ROLE U&\"\\00ffa\"");
    assert_false(sql_is_reserved(tree->stmts[0]->stmt->variable_set_stmt->args[0]->a_const->sval->sval));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(old_syntax_is_not_edited),
        cmocka_unit_test(locations_are_the_users),
        cmocka_unit_test(errors_quote_the_users_tokens),
        cmocka_unit_test(reserved_names_cannot_be_written),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
