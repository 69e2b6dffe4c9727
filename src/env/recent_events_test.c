/* recent_events_test.c - the kept events hold no users' values, and are whole lines however often the ring has wrapped.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "base/status.h"
#include "env/recent_events.h"

static void values_are_cut_off(void **state)
{
    static const char *const cases[][2] = {
        {"raft.role partition=1 role=leader why=\"won\"", "raft.role partition=1 role=leader why=\"won\"\n"},
        {"partition.split partition=4 at=1234 child=5", "partition.split partition=4\n"},
        {"request.slow protocol=redis ms=1200 statement=\"GET\"", "request.slow protocol=redis ms=1200\n"},
        {"script.log text=1234", "script.log\n"},
        {"not.known count=3 bytes=12 name=7up more=1", "not.known count=3 bytes=12\n"},
        {"sql.failed sqlstate=XX000 pid=3 user=\"a\" error=\"b\"", "sql.failed sqlstate=XX000 pid=3\n"},
        {"sql.failed sqlstate=22012 pid=3", ""},
        {"sql.statement pid=3", ""},
    };
    struct buf kept = {0};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        size_t before = kept.n;
        recent_events_add(cases[i][0], cases[i][0]);
        buf_clear(&kept);
        recent_events_copy(&kept);
        assert_true(bytes_equal(bytes_of(kept.p + before, kept.n - before), bytes_str(cases[i][1])));
    }
    buf_deinit(&kept);
}

static void the_latest_lines_stay_whole(void **state)
{
    enum { LINES = 100000 };
    char line[40];
    struct buf kept = {0};
    for (int i = 1; i <= LINES; i++) {
        snprintf(line, sizeof line, "node.ready node=%06d", i);
        recent_events_add(line, line);
    }
    recent_events_copy(&kept);
    size_t length = strlen(line) + 1, count = kept.n / length;
    assert_int_equal(kept.n, RECENT_EVENTS_BYTES / length * length);
    for (size_t i = 0; i < count; i++) {
        snprintf(line, sizeof line, "node.ready node=%06zu\n", LINES - count + 1 + i);
        assert_memory_equal(kept.p + i * length, line, length);
    }
    buf_deinit(&kept);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(values_are_cut_off),
                                       cmocka_unit_test(the_latest_lines_stay_whole)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
