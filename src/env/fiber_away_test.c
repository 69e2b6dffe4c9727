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
#include "env/fiber_share.h"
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

enum { RIVALS = 6, RIVAL_TURNS = 600 };

static struct {
    struct env *env;
    struct env_loop *loop;
    struct env_worker *worker;
    struct fiber_share shares[2];
    uint64_t away_ns[2];
    unsigned turns, ended;
} rivals;

static void compete(void *ctx)
{
    struct fiber_share *share = ctx;
    fiber_join_share(share);
    for (; rivals.turns < RIVAL_TURNS; rivals.turns++) {
        fiber_leave_loop(rivals.worker);
        uint64_t began_ns = env_now_ns(rivals.env);
        usleep(1000);
        uint64_t took_ns = env_now_ns(rivals.env) - began_ns;
        fiber_return_to_loop();
        rivals.away_ns[share - rivals.shares] += took_ns;
    }
    if (++rivals.ended == 2 * RIVALS) env_real_loop_stop(rivals.loop);
}

/* The bound is loose, as a busy machine can stretch single turns. Without weights the two would be alike. */
static void the_threads_are_shared_by_weight(void **state)
{
    rivals.env = env_real_new();
    rivals.loop = env_real_loop_new(rivals.env);
    rivals.worker = env_worker_new(rivals.env, "away", FIBER_AWAY_THREADS);
    struct fiber_pool *pool = fiber_pool_new(rivals.loop);
    for (size_t s = 0; s < 2; s++) fiber_share_init(&rivals.shares[s]);
    rivals.shares[1].weight = 10;
    for (size_t i = 0; i < 2 * RIVALS; i++) fiber_start(pool, compete, &rivals.shares[i % 2]);
    env_real_loop_run(rivals.loop);
    assert_true(rivals.shares[0].waited_ns > rivals.shares[1].waited_ns);
    assert_true(rivals.away_ns[0] != 0 && rivals.away_ns[1] > rivals.away_ns[0] / 2 * 3);
    env_worker_free(rivals.worker);
    fiber_pool_free(pool);
    env_real_loop_free(rivals.loop);
    env_real_free(rivals.env);
}

enum { CROWD = 100 };

static struct {
    struct env *env;
    struct env_loop *loop;
    struct env_timer timer;
    uintptr_t ended, ended_at_timer;
} crowd;

static void note_progress(struct env_timer *timer) { crowd.ended_at_timer = crowd.ended; }

static void compute_briefly(void *number)
{
    ASSERT((uintptr_t)number == crowd.ended); /* they keep their order */
    if (crowd.ended == 0) env_timer_start(&crowd.timer, 1);
    for (uint64_t until_ns = env_now_ns(crowd.env) + 200 * NS_PER_US; env_now_ns(crowd.env) < until_ns;) continue;
    if (++crowd.ended == CROWD) env_real_loop_stop(crowd.loop);
}

/* A slow machine only lets fewer of them run first. */
static void the_loop_does_not_wait_for_all_short_fibers(void **state)
{
    crowd.env = env_real_new();
    crowd.loop = env_real_loop_new(crowd.env);
    struct fiber_pool *pool = fiber_pool_new(crowd.loop);
    env_timer_init(crowd.loop, &crowd.timer, note_progress);
    for (uintptr_t i = 0; i < CROWD; i++) fiber_start(pool, compute_briefly, (void *)i);
    env_real_loop_run(crowd.loop);
    assert_in_range(crowd.ended_at_timer, 1, CROWD / 4);
    fiber_pool_free(pool);
    env_real_loop_free(crowd.loop);
    env_real_free(crowd.env);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(fibers_leave_and_return),
                                       cmocka_unit_test(the_loop_does_not_wait_for_all_short_fibers),
                                       cmocka_unit_test(the_threads_are_shared_by_weight)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
