/* hot_print_test.c - what cairn hot makes of a node's page about a table whose keys lie in their order.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "cli/cluster/status.h"

static const char *sampled_keys; /* JSON; NULL: none */

/* One partition, from "a" to "m", takes all load. border NULL: no split helps. */
static void expect(const char *border, bool json, const char *wanted)
{
    char out[4096] = "";
    json_t *cut = border != NULL ? json_pack("{ss ss si}", "kind", "at", "at", border, "lower_permille", 480)
                                 : json_pack("{ss si}", "kind", "one slot", "heaviest_permille", 970);
    struct asked node = {.id = 1};
    struct cluster c = {.nodes = &node, .count = 1};
    c.seen = json_loads("{\"partitions\": [{}, {}, {}], \"tables\": [{\"id\": 2, \"name\": \"log\", "
                        "\"partitioning\": \"range\", \"colocate-with\": \"none\"}]}",
                        0, NULL);
    node.status = json_pack("{si s[{si si ss ss si so}]}", "load_per_s", 9000, "partitions", "partition", 35, "table",
                            2, "from", "\"a\"", "to", "\"m\"", "load_per_s", 9000, "cut", cut);
    if (sampled_keys != NULL) json_object_set_new(node.status, "keys", json_loads(sampled_keys, 0, NULL));
    FILE *file = tmpfile();
    int saved = dup(STDOUT_FILENO);
    assert_true(file != NULL && saved >= 0);
    fflush(stdout);
    dup2(fileno(file), STDOUT_FILENO);
    hot_print(&c, json);
    fflush(stdout);
    dup2(saved, STDOUT_FILENO);
    close(saved);
    assert_true(pread(fileno(file), out, sizeof out - 1, 0) > 0);
    fclose(file);
    json_decref(c.seen);
    json_decref(node.status);
    if (strstr(out, wanted) == NULL) fail_msg("no '%s' in:\n%s", wanted, out);
}

static void test_shares_add_up_to_no_more_than_all(void **state)
{
    sampled_keys = "[{\"hash\": \"1\", \"key\": \"a\", \"load_per_s\": 9000},"
                   " {\"hash\": \"2\", \"key\": \"b\", \"load_per_s\": 3000}]";
    expect(NULL, false, " 75.0 %");
    expect(NULL, false, " 25.0 %");
    sampled_keys = NULL;
}

static void test_borders_and_advice(void **state)
{
    expect("\"key233\"", false, " \"a\"–\"m\" ");
    expect("\"key233\"", false, "48 and 52 % of that: cairn partition split log key233\n");
    expect(NULL, false, "Keys that its table keeps together have 97 % of that");
}

/* Clients choose the keys: pasted into a shell, the advice must be that command and no other. */
static void test_border_is_quoted(void **state)
{
    expect("\"a'; $(b) \\xff\"", false, "split log $'a\\'; $(b) \\xff'\n");
    expect("\"--at\"", false, "split log -- --at\n");
    expect("\"a\\x00\"", false, "split 35 (in the middle");
}

static void test_salting_is_advised(void **state)
{
    struct buf out = {0};
    struct cluster c = {.seen = json_pack("{s[{si ss ss si}]}", "tables", "id", 2, "name", "log", "replication", "raft",
                                          "replicas", 3)};
    json_t *key = json_pack("{ss si si si}", "key", "a'; $(b)", "table", 2, "reads_per_s", 10, "load_per_s", 9000);
    assert_true(hot_key_salt(&c, key, &out));
    assert_true(bytes_equal(buf_view(&out), BYTES_LIT("cairn table salt log $'a\\'; $(b)'")));
    json_object_set_new(key, "reads_per_s", json_integer(8000));
    assert_false(hot_key_salt(&c, key, &out));
    json_decref(key);
    json_decref(c.seen);
    buf_deinit(&out);
}

static void test_json(void **state)
{
    expect("\"key233\"", true, "\"from\":\"\\\"a\\\"\",\"to\":\"\\\"m\\\"\"");
    expect("\"key233\"", true, "\"cut\":\"at\",\"cut_at\":\"\\\"key233\\\"\",\"cut_lower_permille\":480");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_shares_add_up_to_no_more_than_all),
                                       cmocka_unit_test(test_borders_and_advice),
                                       cmocka_unit_test(test_border_is_quoted),
                                       cmocka_unit_test(test_salting_is_advised), cmocka_unit_test(test_json)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
