/* parse_test.c - the parser's errors, and its guard against deep statements on a stack of a fiber's size.
 * SPDX-License-Identifier: Apache-2.0 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/arena.h"
#include "env/fiber.h"
#include "scalar/value/error.h"
#include "sql/bind/print/print.h"
#include "sql/parse/nesting.h"
#include "sql/parse/unpack.h"

/* A statement is: start, `before` n times, middle, `after` n times. */
struct form {
    const char *start, *before, *middle, *after;
    size_t deepest_parsed;
    char refusal[6];
};

static bool parse_repeated(const struct form *form, size_t count, struct sql_error *err)
{
    struct buf text = {0};
    struct arena arena = {0};
    buf_put_bytes(&text, bytes_str(form->start));
    for (size_t i = 0; i < count; i++) buf_put_bytes(&text, bytes_str(form->before));
    buf_put_bytes(&text, bytes_str(form->middle));
    for (size_t i = 0; i < count; i++) buf_put_bytes(&text, bytes_str(form->after));
    PgQuery__ParseResult *parsed;
    const char *again;
    struct sql_error ignored;
    bool ok = sql_parse(buf_view(&text), &arena, &parsed, err);
    if (ok) /* It may refuse, but must not crash. */
        sql_print(&(struct sql_context){&arena, &ignored}, parsed->stmts[0]->stmt, (struct sql_print_options){0},
                  &again);
    arena_deinit(&arena);
    buf_deinit(&text);
    return ok;
}

static void *deepen_until_refused(void *argument)
{
    struct form *form = argument;
    struct sql_error err = {0};
    for (size_t count = 100; count < 6000 && parse_repeated(form, count, &err); count += count / 12)
        form->deepest_parsed = count;
    memcpy(form->refusal, err.sqlstate, sizeof form->refusal);
    return NULL;
}

static void run_on_small_stack(struct form *form)
{
    pthread_attr_t attributes;
    pthread_t thread;
    assert_int_equal(pthread_attr_init(&attributes), 0);
    assert_int_equal(pthread_attr_setstacksize(&attributes, FIBER_STACK_BYTES), 0);
    assert_int_equal(pthread_create(&thread, &attributes, deepen_until_refused, form), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    pthread_attr_destroy(&attributes);
}

static void deep_statements_are_refused(void **state)
{
    struct form forms[] = {
        {"SELECT ", "", "1", "+1"},
        {"SELECT ", "NOT ", "true", ""},
        {"SELECT ", "- ", "a", ""},
        {"SELECT ", "", "a", "::t"},
        {"SELECT ", "(VALUES (", "1", "))"},
        {"SELECT ", "", "a", " ISNULL"},
        {"SELECT ", "", "t.or", " + t.and"},
        {"SELECT ", "", "a", " BETWEEN 1 AND 2 ISNULL"},
        {"SELECT E'\\'' ", "", "", "|| $q$'$q$ /* ' */ "},
        {"SELECT ", "(SELECT ", "1", ")"},
        {"SELECT ", "f(1, ", "1", ")"},
        {"SELECT ", "CASE WHEN a OR b THEN ", "1", " END"},
        {"", "", "SELECT 1, 2", " UNION SELECT 1, 2"},
        {"SELECT FROM ", "", "t", " JOIN t ON a AND b"},
        {"SELECT ", "", "$1.or", "+$1.or"},
        {"SELECT ", "", "$12 . and", "+$12. /* */ and"},
        {"SELECT ", "", "1.", "+CASE WHEN join(1) OR $1.end OR a THEN 1. END"},
        {"", "", "SELECT 1", " AS case UNION SELECT 1 AS end UNION SELECT 1"},
        {"", "", "SELECT 1", " case UNION SELECT 1 end UNION SELECT 1"},
    };
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        run_on_small_stack(&forms[i]);
        assert_string_equal(forms[i].refusal, "54001");
        assert_true(forms[i].deepest_parsed >= 180);
    }
}

static void long_lists_are_not_deep(void **state)
{
    const struct form forms[] = {
        {"SELECT a IN (", "-1, ", "1)", ""},
        {"SELECT ", "a = 1 AND b BETWEEN 1 AND 2 OR ", "true", ""},
        {"SELECT CASE ", "WHEN a = 1 THEN 2 ", "END", ""},
        {"SELECT '", "((+", "'", ""},
        {"", "SELECT 1 UNION SELECT 2;", "", ""},
        {"SELECT ", "1 AS case, ", "1", ""},
    };
    struct sql_error err;
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) assert_true(parse_repeated(&forms[i], 4000, &err));
}

static void no_pair_of_labels_hides_a_chain(void **state)
{
    static const char *const words[] = {"and", "or", "case", "when", "end", "between", "join", "union"};
    enum { WORDS = sizeof words / sizeof *words, PAIRS = 500 };
    for (size_t i = 0; i < (size_t)WORDS * WORDS * 2; i++) {
        const char *as = i % 2 == 0 ? "AS" : "", *first = words[i / 2 % WORDS], *second = words[i / 2 / WORDS];
        struct buf text = {0};
        for (size_t n = 0; n < PAIRS; n++)
            buf_printf(&text, "SELECT 1 %s %s UNION SELECT 1 %s %s UNION ", as, first, as, second);
        buf_printf(&text, "SELECT 1");
        size_t tokens;
        assert_true(sql_nesting_bound(buf_view(&text), &tokens) >= (size_t)2 * PAIRS);
        buf_deinit(&text);
    }
}

static void a_syntax_error_has_its_byte_position(void **state)
{
    struct arena arena = {0};
    struct sql_error err;
    PgQuery__ParseResult *parsed;
    assert_false(sql_parse(BYTES_LIT("SELECT 'é' FROM FROM"), &arena, &parsed, &err));
    assert_string_equal(err.sqlstate, "42601");
    assert_int_equal(err.position, 18);
    arena_deinit(&arena);
}

static void an_expression_comes_back_as_text(void **state)
{
    struct arena arena = {0};
    struct sql_error err;
    PgQuery__Node *node;
    const char *text;
    assert_true(sql_parse_expression("(a+-1) * \"B\" -- a comment", &arena, &node, &err));
    assert_true(sql_print(&(struct sql_context){&arena, &err}, node, (struct sql_print_options){0}, &text));
    assert_string_equal(text, "((a + -1) * \"B\")");
    arena_deinit(&arena);
}

static void assert_packs_as(const ProtobufCMessage *tree, PgQueryProtobuf expected, struct arena *arena)
{
    assert_int_equal(protobuf_c_message_get_packed_size(tree), expected.len);
    uint8_t *packed = arena_alloc(arena, expected.len);
    protobuf_c_message_pack(tree, packed);
    assert_memory_equal(packed, expected.data, expected.len);
}

static void a_copied_tree_equals_a_decoded_one(void **state)
{
    static const char *const texts[] = {
        "SELECT DISTINCT a, -1, 1.5, '', 'x', true, NULL, B'01', $1, f(*) OVER (ORDER BY b), c[1:] FROM t u JOIN v USING (k)",
        "WITH q AS (VALUES (1), (2)) INSERT INTO t TABLE q ON CONFLICT (a) DO UPDATE SET b = DEFAULT RETURNING *; ;",
        "CREATE TABLE t (a int PRIMARY KEY, b text[] CHECK (b <> '{}')); DROP OPERATOR - (NONE, int); GRANT ALL ON t TO r",
        ""};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct arena arena = {0};
        struct buf copied = {0}, decoded = {0};
        void *tree;
        pg_query_free_protobuf_parse_result(sql_parse_to_arena(texts[i], &arena, &tree, &copied));
        PgQueryProtobufParseResult result = pg_query_parse_protobuf(texts[i]);
        struct bytes packed = bytes_of(result.parse_tree.data, result.parse_tree.len);
        assert_packs_as(tree, result.parse_tree, &arena);
        assert_packs_as(sql_unpack(&pg_query__parse_result__descriptor, packed, &arena, &decoded), result.parse_tree,
                        &arena);
        assert_int_equal(copied.n, decoded.n);
        pg_query_free_protobuf_parse_result(result);
        buf_deinit(&copied);
        buf_deinit(&decoded);
        arena_deinit(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deep_statements_are_refused),      cmocka_unit_test(long_lists_are_not_deep),
        cmocka_unit_test(no_pair_of_labels_hides_a_chain),  cmocka_unit_test(a_syntax_error_has_its_byte_position),
        cmocka_unit_test(an_expression_comes_back_as_text), cmocka_unit_test(a_copied_tree_equals_a_decoded_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
