/* fiber_away_test.c - fibers go back and forth between a real loop and its worker, and the loop runs meanwhile.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "env/fiber_away.h"
#include "env/real.h"

enum { FIBERS = 4, TRIPS = 50 };

struct rig {
    struct env_loop *loop;
    struct env_worker *worker;
    struct env_timer timer;
    struct fiber *fibers[FIBERS];
    size_t started, ended;
    pid_t loop_thread;
    atomic_uint ticks;
};

/* A wake-up must not resume a fiber that is away. */
static void on_tick(struct env_timer *timer)
{
    struct rig *rig = CONTAINER_OF(timer, struct rig, timer);
    rig->ticks++;
    for (size_t i = 0; i < rig->started; i++)
        if (rig->fibers[i] != NULL) fiber_wake(rig->fibers[i]);
    if (rig->ended == FIBERS) env_real_loop_stop(rig->loop);
    else env_timer_start(timer, 100 * NS_PER_US);
}

static void travel(void *ctx)
{
    struct rig *rig = ctx;
    size_t number = rig->started++;
    struct fiber *self = rig->fibers[number] = fiber_current();
    ASSERT(fiber_return_to_loop() == NULL);
    for (unsigned trip = 0; trip < TRIPS; trip++) {
        fiber_leave_loop(rig->worker);
        ASSERT(gettid() != rig->loop_thread && fiber_current() == self && fiber_is_away(self));
        for (unsigned ticks = rig->ticks; trip % 10 == 0 && rig->ticks == ticks;) fiber_yield();
        while (trip == 1 && !fiber_away_is_due()) continue;
        ASSERT(fiber_return_to_loop() == rig->worker);
        ASSERT(gettid() == rig->loop_thread && fiber_current() == self && !fiber_is_away(self));
    }
    rig->fibers[number] = NULL;
    rig->ended++;
}

static void fibers_leave_and_return(void **state)
{
    struct env *env = env_real_new();
    struct rig rig = {env_real_loop_new(env), env_worker_new(env, "away", 2), .loop_thread = gettid()};
    struct fiber_pool *pool = fiber_pool_new(rig.loop);
    for (size_t i = 0; i < FIBERS; i++) fiber_start(pool, travel, &rig);
    env_timer_init(rig.loop, &rig.timer, on_tick);
    env_timer_start(&rig.timer, 1);
    env_real_loop_run(rig.loop);
    assert_int_equal(fiber_pool_running(pool), 0);
    env_worker_free(rig.worker);
    fiber_pool_free(pool);
    env_real_loop_free(rig.loop);
    env_real_free(env);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(fibers_leave_and_return)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
