/* print_test.c - printed text parses to the tree that it was printed from.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <pg_query.h>

#include "base/status.h"
#include "sql/bind/print/print.h"

/* The library's JSON of the tree, without the positions in the text. */
static const char *tree_of(struct arena *arena, const char *text)
{
    PgQueryParseResult result = pg_query_parse(arena_printf(arena, " %s", text)); /* JSON would omit position 0 */
    if (result.error != NULL) fail_msg("%s: %s", text, result.error->message);
    char *json = arena_strdup(arena, result.parse_tree);
    pg_query_free_parse_result(result);
    for (char *at = json; (at = strstr(at, "location\":")) != NULL;) {
        at += strlen("location\":");
        const char *rest = at + strspn(at, "-0123456789");
        memmove(at, rest, strlen(rest) + 1);
    }
    return json;
}

static void check_statements(const char *const *statements, size_t count)
{
    for (size_t i = 0; i < 2 * count; i++) {
        struct arena arena = {0};
        struct sql_error err;
        PgQuery__ParseResult *parsed;
        const char *text;
        assert_true(sql_parse(bytes_str(statements[i / 2]), &arena, &parsed, &err));
        assert_true(sql_print(&(struct sql_context){&arena, &err}, parsed->stmts[0]->stmt,
                              (struct sql_print_options){.pretty = i % 2 == 1}, &text));
        assert_string_equal(tree_of(&arena, text), tree_of(&arena, statements[i / 2]));
        arena_deinit(&arena);
    }
}

static void parentheses_are_kept(void **state)
{
    static const char *const statements[] = {
        "SELECT (deleted OR hidden) IS NOT TRUE, (a IS NOT NULL)::int + (b IS NOT NULL)::int = 1",
        "SELECT ((at + x) AT TIME ZONE z)::date, (a || b) COLLATE \"C\", (-1)::bigint, - (a + b), (a < b) = (c < d)",
        "SELECT a - (b - c), a / (b * c), (a + b) * c, NOT (a AND b), (a OR b) AND c, (NOT a) IS NULL",
        "SELECT (a OR b) IN (c, d), (a AND b) BETWEEN (c AND d) AND e, (a OR b) = ANY (c), (a || b)[1], (a).b",
    };
    check_statements(statements, ARRAY_COUNT(statements));
}

/* A job's statement is printed again after its input has been added to it. */
static void changes_are_printed_whole(void **state)
{
    static const char *const statements[] = {
        ("WITH input AS (SELECT $1) INSERT INTO s.t AS x (a, b[1]) OVERRIDING SYSTEM VALUE SELECT * FROM input"
         " WHERE (a OR b) IS NOT TRUE ON CONFLICT ((lower(a)), (b + 1)) WHERE c"
         " DO UPDATE SET a = excluded.a, (b, c) = (SELECT 1, 2) WHERE x.a > 0 RETURNING a AS b, x.*"),
        "INSERT INTO t VALUES (1, DEFAULT), (2, 'it''s \\') ON CONFLICT ON CONSTRAINT \"Key\" DO NOTHING",
        "INSERT INTO t DEFAULT VALUES",
        "UPDATE ONLY t AS x SET a[1:2] = b, (c, d) = ROW(1, 2), e = DEFAULT FROM u NATURAL LEFT JOIN v, w WHERE x.a",
        "WITH RECURSIVE d(n) AS (DELETE FROM t USING u WHERE a RETURNING 1) SELECT FROM d, t FOR UPDATE OF t NOWAIT",
    };
    check_statements(statements, ARRAY_COUNT(statements));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parentheses_are_kept),
        cmocka_unit_test(changes_are_printed_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
