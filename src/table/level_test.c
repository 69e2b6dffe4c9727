/* level_test.c - the names of the levels of consistency: read, shown, and what is none.
 * SPDX-License-Identifier: Apache-2.0 */
#include "table/level.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_names(void **state)
{
    static const struct {
        const char *text, *shown; /* NULL: there is no such level */
        struct level level;
    } rows[] = {
        {"strong", "strong", {.kind = LEVEL_STRONG}},
        {"STRONG:Near", "strong:near", {.kind = LEVEL_NEAR}},
        {"available", "available", {.kind = LEVEL_AVAILABLE}},
        {"bounded:500ms", "bounded:500ms", {.kind = LEVEL_BOUNDED, .within_ns = 500 * NS_PER_MS}},
        {"bounded:120s", "bounded:2m", {.kind = LEVEL_BOUNDED, .within_ns = 120 * NS_PER_S}},
        {"bounded:10entries", "bounded:10entries", {.kind = LEVEL_BOUNDED, .entries = 10}},
        {"bounded:1entry", "bounded:1entries", {.kind = LEVEL_BOUNDED, .entries = 1}},
        {"bounded:0entries", "bounded:0entries", {.kind = LEVEL_BOUNDED}},
        {"session", "session", {.kind = LEVEL_SESSION}},
        {"monotonic", "monotonic", {.kind = LEVEL_MONOTONIC}},
        {"eventual", "eventual", {.kind = LEVEL_EVENTUAL}},
        {"weak", "weak", {.kind = LEVEL_WEAK}},
        {"", NULL, {0}},
        {"bounded", NULL, {0}},
        {"bounded:", NULL, {0}},
        {"bounded:0s", NULL, {0}},
        {"bounded:10", NULL, {0}},
        {"bounded:-1ms", NULL, {0}},
        {"bounded:1000001entries", NULL, {0}},
        {"bounded:99999999999999999999999999999999999999ms", NULL, {0}},
        {"quorum", "quorum", {.kind = LEVEL_QUORUM, .entries = QUORUM_MAJORITY << 8}},
        {"ONE", "one", {.kind = LEVEL_QUORUM, .entries = 1}},
        {"any:3", "any:3", {.kind = LEVEL_QUORUM, .entries = 3}},
        {"any:0", NULL, {0}},
        {"any:17", NULL, {0}},
        {"one, two, quorum, local-quorum, each-quorum, all, any:N", NULL, {0}},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct level l = {0};
        struct error err = {0};
        char shown[LEVEL_TEXT_MAX];
        enum status st = level_parse(bytes_str(rows[i].text), &l, &err);
        if ((st == ST_OK) != (rows[i].shown != NULL)) fail_msg("'%s': %s", rows[i].text, status_name(st));
        if (st != ST_OK) {
            assert_non_null(strstr(err.text, "use strong"));
            continue;
        }
        assert_true(level_valid(&l));
        assert_int_equal(l.kind, rows[i].level.kind);
        assert_int_equal(l.within_ns, rows[i].level.within_ns);
        assert_int_equal(l.entries, rows[i].level.entries);
        level_show(&l, shown);
        assert_string_equal(shown, rows[i].shown);
    }
    assert_int_equal(level_parse(bytes_of("weak\0", 5), &(struct level){0}, NULL), ST_INVALID);
}

static void test_what_comes_from_elsewhere(void **state)
{
    assert_false(level_valid(&(struct level){.kind = LEVEL_COUNT}));
    assert_false(level_valid(&(struct level){.kind = LEVEL_SESSION, .within_ns = 1}));
    assert_false(level_valid(&(struct level){.kind = LEVEL_BOUNDED, .entries = LEVEL_ENTRIES_MAX + 1}));
    assert_false(level_valid(&(struct level){.kind = LEVEL_QUORUM}));
}

static void test_what_replication_gives(void **state)
{
    struct error err = {0};
    const struct level strong = {.kind = LEVEL_STRONG}, session = {.kind = LEVEL_SESSION},
                       bounded = {.kind = LEVEL_BOUNDED, .within_ns = NS_PER_S}, eventual = {.kind = LEVEL_EVENTUAL},
                       quorum = level_of_quorum((struct quorum){QUORUM_MAJORITY, 0});
    for (unsigned by = 0; by < REPLICATION_COUNT; by++) {
        assert_int_equal(level_given((enum replication)by, &strong, &err) == ST_OK, by != REPLICATION_MULTI);
        assert_int_equal(level_given((enum replication)by, &session, &err), ST_OK);
        assert_int_equal(level_given((enum replication)by, &bounded, &err), ST_OK);
        assert_int_equal(level_given((enum replication)by, &eventual, &err), ST_OK);
        assert_int_equal(level_given((enum replication)by, &quorum, &err) == ST_OK, by == REPLICATION_MULTI);
    }
    assert_int_equal(level_given(REPLICATION_MULTI, &strong, &err), ST_UNSUPPORTED);
    assert_string_equal(
        err.text,
        "this table can't promise strong, for its replicas take writes apart from each other: it gives "
        "bounded, session, monotonic, eventual, weak, one, two, quorum, local-quorum, each-quorum, all, any:N");
}

static void test_receipt(void **state)
{
    char text[200];
    const struct level asked = {.kind = LEVEL_BOUNDED, .within_ns = NS_PER_S};
    struct receipt got = {.level = LEVEL_BOUNDED, .follower = true, .node_id = 3, .ts = 77, .stale_ns = NS_PER_MS + 1};
    receipt_show(&got, &asked, text, sizeof text);
    assert_string_equal(text, "asked=bounded:1s; got=bounded:1s; node=3; role=follower; timestamp=77; stale-ms=2");
    got = (struct receipt){.level = LEVEL_STRONG, .node_id = 1, .ts = 78, .stale_ns = UINT64_MAX};
    receipt_show(&got, &asked, text, sizeof text);
    assert_string_equal(text, "asked=bounded:1s; got=strong; node=1; role=leader; timestamp=78; stale-ms=unknown");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_names), cmocka_unit_test(test_what_comes_from_elsewhere),
                                       cmocka_unit_test(test_what_replication_gives), cmocka_unit_test(test_receipt)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
