/* write_set_test.c - ops that the leader evaluates and then answers without a log entry.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

#define KEY "a-key-so-long-that-an-op-has-room-for-it-once-but-not-for-the-second-time-that-a-write-set-names-it"

/* Through each node: the leader's own gate, and two that forward. */
static void test_write_set_beyond_the_limit_is_refused(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    for (unsigned i = 0; i < NODES; i++) host_of(&d.g, i)->limits.pending_bytes_max = 2 * strlen(KEY);
    desk_expect(&d, 0, "SET " KEY " 7", "OK");
    for (unsigned i = 0; i < NODES; i++) {
        desk_expect(&d, i, "INCRBYFLOAT " KEY " 1", "ERR not executed: the transaction is too large for one log entry");
        desk_expect(&d, i, "GET " KEY, "7");
    }
    desk_expect(&d, 0, "INCRBYFLOAT short 1.5", "1.5");
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_write_set_beyond_the_limit_is_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
