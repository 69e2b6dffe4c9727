/* status_test.c - what cairn status makes of states that a real cluster is in for a moment only.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "cli/status.h"

/* Node 1 serves; node 2 is removed, and the catalog names so many copies on it. */
static const char *status_with(int copies)
{
    static char printed[4096];
    struct asked nodes[] = {{.id = 1}, {.id = 2}};
    struct cluster c = {.nodes = nodes, .count = 2};
    c.seen = nodes[0].status = json_pack("{s:{s:b}, s:[{s:i, s:s}, {s:i, s:s, s:i}]}", "health", "ready", 1, "nodes",
                                         "id", 1, "state", "up", "id", 2, "state", "removed", "copies", copies);
    FILE *file = tmpfile();
    int out = dup(STDOUT_FILENO);
    assert_true(file != NULL && out >= 0);
    fflush(stdout);
    dup2(fileno(file), STDOUT_FILENO);
    print_status(&c);
    fflush(stdout);
    dup2(out, STDOUT_FILENO);
    close(out);
    ssize_t n = pread(fileno(file), printed, sizeof printed - 1, 0);
    printed[n > 0 ? n : 0] = 0;
    fclose(file);
    json_decref(c.seen);
    return printed;
}

static void test_a_removed_node(void **state)
{
    const char *printed = status_with(3);
    assert_non_null(strstr(printed, ": 1 nodes,"));
    assert_non_null(strstr(printed, "node 2 is removed, but still a member of 3 partitions"));
    assert_null(strstr(printed, "Healthy."));
    assert_non_null(strstr(status_with(0), "Healthy."));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_removed_node)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
