/* host_work_test.c - a job of the store's worker rests only while nothing waits behind it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replica/host/host_internal.h"

static void queue(struct env_worker *w, struct env_loop *loop, struct env_job *job) {}
static void nothing(struct env_job *job) {}

static void rests_while_it_is_the_last(void **state)
{
    static const struct env_ops ops = {.worker_submit = queue};
    static struct env env = {.ops = &ops};
    static struct env_worker worker = {.env = &env};
    static struct host h = {.worker = &worker};
    struct env_job job = {.run = nothing, .done = nothing};
    uint64_t first, second;
    assert_false(host_may_rest(&h));

    host_submit_unhurried(&h, &job, &first);
    assert_false(host_may_rest(&h)); /* one that is in a hurry may still run before it */
    host_take_time(&h, first);
    assert_true(host_may_rest(&h));
    host_submit(&h, &job);
    assert_false(host_may_rest(&h));

    host_submit_unhurried(&h, &job, &first);
    host_submit_unhurried(&h, &job, &second);
    host_take_time(&h, first);
    assert_false(host_may_rest(&h));
    host_take_time(&h, second);
    assert_true(host_may_rest(&h));
    host_hurry(&h);
    assert_false(host_may_rest(&h));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rests_while_it_is_the_last)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
