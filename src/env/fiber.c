/* fiber.c - functions that can wait without blocking their event loop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A fiber's coroutine is a loop that runs one function after another, so starting a pooled fiber costs one switch. */
#include "env/fiber.h"

#include <stdatomic.h>

#include "base/mem.h"
#include "env/fiber_away.h"
#include "env/fiber_internal.h"
#include "env/fiber_stack.h"
#include "env/stall.h"
#include "env/yielding.h"

#define IDLE_MAX           256u             /* fibers kept for reuse */
#define AWAY_NS            (10 * NS_PER_MS) /* after which a fiber that is away is due back */
#define LONG_RUN_NS        (5 * NS_PER_MS)  /* a shorter run is never blamed for a stall */

/* Far more than a fiber may ask for. A plan that one fiber has made deep may be walked by another, and by code that does not check. */
#define MAPPED_STACK_BYTES ((size_t)64 << 20)

static _Atomic size_t deep_stack_bytes, deep_stack_bytes_max = SIZE_MAX; /* of the process */

static __thread struct fiber *current;

static __thread uint64_t longest_run_ns;
static __thread const char *longest_run_label;

/* Never inlined, as the compiler would take the thread to be the same before and after a switch. */
__attribute__((noinline)) struct fiber *fiber_current(void)
{
    __asm__ volatile("" ::: "memory");
    return current;
}

void stall_label(const char *kind)
{
    if (fiber_current() != NULL) fiber_current()->label = kind;
}

const char *stall_take_label(void)
{
    const char *label = longest_run_label;
    longest_run_label = NULL;
    longest_run_ns = 0;
    return label;
}

/* Returns how long it ran. */
static uint64_t resume_and_count(struct fiber *f)
{
    struct env *env = env_loop_env(f->pool->loop);
    uint64_t began_ns = f->resumed_ns = env_now_ns(env);
    f->times.ns[TIME_OTHER] += began_ns - f->suspended_ns;
    coroutine_resume(&f->coroutine);
    f->suspended_ns = env_now_ns(env);
    uint64_t took_ns = f->suspended_ns - began_ns;
    f->times.ns[TIME_CPU] += took_ns;
    return took_ns;
}

static void run_timed(struct fiber *f)
{
    uint64_t took_ns = resume_and_count(f);
    shares_charge_loop(f, took_ns);
    if (took_ns <= MAX(longest_run_ns, LONG_RUN_NS)) return;
    longest_run_ns = took_ns;
    longest_run_label = f->label;
}

static void fiber_main(void *arg)
{
    struct fiber *f = arg;
    for (;;) {
        f->run(f->ctx);
        f->run = NULL;
        coroutine_suspend(&f->coroutine);
    }
}

static void fiber_free(struct fiber *f)
{
    coroutine_deinit(&f->coroutine);
    if (f->mapped) coroutine_stack_unmap(f->coroutine.stack, MAPPED_STACK_BYTES);
    else mem_free(f->coroutine.stack);
    mem_free(f);
}

static void give_back_deep_stack(struct fiber *f)
{
    coroutine_stack_discard(f->coroutine.stack, MAPPED_STACK_BYTES - FIBER_STACK_BYTES / 8);
    deep_stack_bytes -= f->deep_bytes;
    f->deep_bytes = 0;
}

void fiber_run_on_loop(struct fiber *f)
{
    struct fiber_pool *pool = f->pool;
    ASSERT(current == NULL);
    ASSERT(f->away == NULL);
    current = f;
    run_timed(f);
    current = NULL;
    if (f->away != NULL) { /* only now, as its stack was in use until here */
        shares_send_away(f);
        return;
    }
    if (f->run != NULL) return;
    shares_end(f);
    if (f->deep_bytes != 0) give_back_deep_stack(f);
    pool->running--;
    if (pool->idle_count == IDLE_MAX) {
        fiber_free(f);
        return;
    }
    list_push_front(&pool->idle, &f->link);
    pool->idle_count++;
}

static void on_resume(struct env_task *task) { shares_run_short(CONTAINER_OF(task, struct fiber, resume)); }

static void on_timer(struct env_timer *timer) { fiber_wake(CONTAINER_OF(timer, struct fiber, timer)); }

static struct fiber *fiber_new(struct fiber_pool *pool)
{
    struct fiber *f = mem_zalloc(sizeof *f);
    /* A simulated crash frees a process's heap and runs none of its code, so a mapping would be leaked there. */
    void *stack = env_loop_env(pool->loop)->simulated ? NULL : coroutine_stack_map(MAPPED_STACK_BYTES);
    f->mapped = stack != NULL;
    if (!f->mapped) stack = mem_alloc(FIBER_STACK_BYTES);
    coroutine_init(&f->coroutine, stack, f->mapped ? MAPPED_STACK_BYTES : FIBER_STACK_BYTES, fiber_main, f);
    f->pool = pool;
    f->resume.run = on_resume;
    env_timer_init(pool->loop, &f->timer, on_timer);
    return f;
}

struct fiber_pool *fiber_pool_new(struct env_loop *loop)
{
    struct fiber_pool *pool = mem_zalloc(sizeof *pool);
    pool->loop = loop;
    list_init(&pool->idle);
    shares_init(pool);
    return pool;
}

void fiber_pool_free(struct fiber_pool *pool)
{
    if (pool == NULL) return;
    ASSERT(pool->running == 0);
    for (struct link *k; (k = list_pop_front(&pool->idle)) != NULL;) fiber_free(CONTAINER_OF(k, struct fiber, link));
    mem_free(pool);
}

size_t fiber_pool_running(const struct fiber_pool *pool) { return pool->running; }

void fiber_start(struct fiber_pool *pool, void (*run)(void *ctx), void *ctx)
{
    struct link *k = list_pop_front(&pool->idle);
    struct fiber *f = k != NULL ? CONTAINER_OF(k, struct fiber, link) : fiber_new(pool);
    pool->idle_count -= k != NULL;
    pool->running++;
    f->run = run;
    f->ctx = ctx;
    f->label = "background";
    shares_begin(f);
    env_defer(pool->loop, &f->resume);
}

void fiber_wake(struct fiber *f)
{
    if (f != fiber_current() && f->run != NULL) shares_wake(f);
}

void fiber_suspend(void)
{
    struct fiber *f = fiber_current();
    ASSERT(f != NULL && f->away == NULL);
    coroutine_suspend(&f->coroutine);
}

void fiber_suspend_for(uint64_t timeout_ns)
{
    struct fiber *f = fiber_current();
    ASSERT(f != NULL && f->away == NULL);
    env_timer_start(&f->timer, timeout_ns);
    coroutine_suspend(&f->coroutine);
    env_timer_stop(&f->timer);
}

void fiber_sleep(uint64_t ns)
{
    struct fiber *f = fiber_current();
    ASSERT(f != NULL && f->away == NULL);
    env_timer_start(&f->timer, ns);
    while (f->timer.due_ns != 0) fiber_suspend();
}

struct offload {
    struct env_job job;
    struct fiber *fiber;
    void (*run)(void *ctx);
    void *ctx;
    bool ran, done;
};

static void offload_run(struct env_job *job)
{
    struct offload *o = CONTAINER_OF(job, struct offload, job);
    struct fiber *caller = current; /* not NULL if no thread could be started, and the job runs in place */
    current = NULL;
    o->run(o->ctx);
    current = caller;
    o->ran = true;
}

static void offload_done(struct env_job *job)
{
    struct offload *o = CONTAINER_OF(job, struct offload, job);
    o->done = true;
    fiber_wake(o->fiber);
}

bool fiber_offload(struct env_worker *worker, void (*run)(void *ctx), void *ctx)
{
    struct fiber *f = fiber_current();
    ASSERT(f != NULL && f->away == NULL);
    struct offload o = {.job = {.run = offload_run, .done = offload_done}, .fiber = f, .run = run, .ctx = ctx};
    env_worker_submit(worker, f->pool->loop, &o.job);
    while (!o.done) fiber_suspend();
    return o.ran;
}

/* ---- where the time goes ---- */

const char *time_kind_name(enum time_kind kind)
{
    static const char *const names[TIME_KINDS] = {"locks", "consensus", "disk", "nodes", "cpu", "other"};
    return names[kind];
}

struct fiber_times fiber_times(uint64_t now_ns)
{
    const struct fiber *f = fiber_current();
    ASSERT(f != NULL);
    struct fiber_times times = f->times;
    times.ns[TIME_CPU] += now_ns - MIN(f->resumed_ns, now_ns);
    return times;
}

struct fiber_times fiber_times_since(const struct fiber_times *before, uint64_t now_ns)
{
    struct fiber_times times = fiber_times(now_ns);
    for (int kind = 0; kind < TIME_KINDS; kind++) times.ns[kind] -= before->ns[kind];
    return times;
}

void fiber_times_describe(const struct fiber_times *times, struct buf *out)
{
    for (enum time_kind kind = 0; kind < TIME_KINDS; kind++)
        buf_printf(out, " %s_ms=%llu", time_kind_name(kind), (unsigned long long)(times->ns[kind] / NS_PER_MS));
}

uint64_t fiber_wait_begin(void)
{
    const struct fiber *f = fiber_current();
    ASSERT(f != NULL);
    return f->times.ns[TIME_OTHER];
}

void fiber_wait_end(uint64_t mark, enum time_kind kind)
{
    struct fiber *f = fiber_current();
    uint64_t waited_ns = f->times.ns[TIME_OTHER] - mark;
    f->times.ns[TIME_OTHER] = mark;
    f->times.ns[kind] += waited_ns;
}

void fiber_suspend_as(enum time_kind kind, uint64_t timeout_ns)
{
    uint64_t mark = fiber_wait_begin();
    fiber_suspend_for(timeout_ns);
    fiber_wait_end(mark, kind);
}

/* ---- the stack ---- */

/* SIZE_MAX if the caller does not run on that fiber's stack. */
static size_t stack_used(const struct fiber *f)
{
    if (f == NULL) return SIZE_MAX;
    size_t above_bottom = (uintptr_t)__builtin_frame_address(0) - (uintptr_t)f->coroutine.stack;
    return above_bottom <= f->coroutine.stack_bytes ? f->coroutine.stack_bytes - above_bottom : SIZE_MAX;
}

size_t fiber_stack_left(void)
{
    const struct fiber *f = fiber_current();
    size_t used = stack_used(f);
    if (used == SIZE_MAX) return SIZE_MAX;
    size_t allowed = FIBER_STACK_BYTES + f->deep_bytes;
    return allowed - MIN(used, allowed);
}

enum stack_room fiber_stack_reserve(size_t bytes)
{
    struct fiber *f = fiber_current();
    size_t used = stack_used(f);
    if (used == SIZE_MAX || used + bytes <= FIBER_STACK_BYTES + f->deep_bytes) return STACK_HAS_ROOM;
    if (!f->mapped || used + bytes > FIBER_DEEP_STACK_BYTES) return STACK_TOO_DEEP;
    size_t more = (used + bytes - 1) / FIBER_STACK_BYTES * FIBER_STACK_BYTES - f->deep_bytes;
    if (atomic_fetch_add(&deep_stack_bytes, more) + more > deep_stack_bytes_max) {
        deep_stack_bytes -= more;
        return STACK_OTHERS_HOLD_IT;
    }
    f->deep_bytes += more;
    return STACK_HAS_ROOM;
}

void fiber_set_deep_stack_limit(size_t bytes) { deep_stack_bytes_max = MAX(bytes, FIBER_DEEP_STACK_BYTES); }

/* ---- away from the loop ---- */

static void run_away(struct env_job *job)
{
    struct fiber *f = CONTAINER_OF(job, struct fiber, job);
    current = f;
    f->away_ns = resume_and_count(f);
    current = NULL;
    ASSERT(f->run != NULL); /* a fiber ends on its loop */
}

/* If the worker was freed before the job ran, the fiber just goes on on its loop. */
static void on_return(struct env_job *job)
{
    struct fiber *f = CONTAINER_OF(job, struct fiber, job);
    f->away = NULL;
    shares_take_back(f);
    fiber_wake(f);
}

void fiber_run_on_worker(struct fiber *f)
{
    f->away_ns = 0;
    env_worker_submit(f->away, f->pool->loop, &f->job);
}

void fiber_leave_loop(struct env_worker *worker)
{
    struct fiber *f = worker != NULL ? fiber_current() : NULL;
    if (f == NULL || f->away != NULL) return;
    f->away = worker;
    f->job = (struct env_job){.run = run_away, .done = on_return};
    coroutine_suspend(&f->coroutine);
}

struct env_worker *fiber_return_to_loop(void)
{
    struct fiber *f = fiber_current();
    struct env_worker *worker = f != NULL ? f->away : NULL;
    if (worker != NULL) coroutine_suspend(&f->coroutine);
    return worker;
}

bool fiber_is_away(const struct fiber *f) { return f != NULL && f->away != NULL; }

bool fiber_away_is_due(void)
{
    struct fiber *f = fiber_current();
    ASSERT(fiber_is_away(f));
    env_allow_preemption();
    return env_now_ns(env_loop_env(f->pool->loop)) - f->resumed_ns >= AWAY_NS;
}
