/* real_loop.c - a loop's turn: what it runs, when it sleeps, who wakes it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A turn of the loop is: libuv polls the sockets and calls back for all that are ready; then, right before it would
 * poll again, loop_end_turn fires due timers, runs what was posted, what was deferred, and last a slice of long work. Then the loop blocks,
 * unless tasks are left. A busy loop polls for a moment first (docs/internals/requests.md).
 *
 * Sleeping and waking: a poster pushes to the inbox and then looks at `asleep`; the loop sets `asleep` and then looks
 * at the inbox. Both orders are sequentially consistent, so one of the two sees the other. The poster that turns
 * `asleep` to false is the one that pays for the wake-up; all others, and all while the loop is awake, only push.
 *
 * The wake-up is an eventfd of our own. With uv_async (before libuv 1.45) the woken loop spins until the sender has returned from its
 * write; where cores are short it has just taken the sender's. */
#include <inttypes.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "base/diag.h"
#include "base/mem.h"
#include "env/real_internal.h"
#include "env/stall.h"
#include "env/yielding.h"

#define STALL_CPU_NS           (100 * NS_PER_MS)  /* an iteration that computes for this long is logged, */
#define STALL_WALL_NS          (1000 * NS_PER_MS) /* and one that takes this long for any reason */
#define USE_PERIOD_NS          (500 * NS_PER_MS)
#define QUOTA_READ_NS          (5 * NS_PER_S)    /* a container's quota may change while it runs */
#define CROWDED_YIELD_NS       (200 * NS_PER_US) /* longer than a peer or a client takes to answer on the same core */
#define QUOTA_WORK_MIN         5u /* permille: a loop that works less is far from any quota, and does not read it */
#define CPU_READ_NS            (10 * NS_PER_MS)

/* Linux's clock of the calling thread's time in user mode, which libc has no name for. It counts the timer ticks that
 * found the thread there, so it leaves out what a virtual machine's host spends elsewhere, or on backing a new page. */
#define CLOCK_THREAD_USER_TIME ((clockid_t)-3)
#define ROUNDS_NS              (5 * NS_PER_MS) /* an iteration that has taken this long starts no further round of tasks */

static _Thread_local struct real_loop *running; /* the loop that this thread runs */

static struct env_task *task_of(struct link *k) { return CONTAINER_OF(k, struct env_task, link); }

/* True on the loop's thread, and on any while the loop does not run: it is being set up or taken down. */
static bool loop_is_ours(struct real_loop *l)
{
    return running == l || !atomic_load_explicit(&l->runs, memory_order_relaxed);
}

void real_defer(struct env_loop *loop, struct env_task *task)
{
    struct real_loop *l = real_loop_of(loop);
    ASSERT(loop_is_ours(l));
    if (task->queued) return;
    task->queued = true;
    list_push_back(&l->deferred, &task->link);
}

void real_run_last(struct env_loop *loop, struct env_task *task)
{
    struct real_loop *l = real_loop_of(loop);
    ASSERT(loop_is_ours(l) && !task->queued);
    task->queued = true;
    list_push_back(&l->last, &task->link);
}

void real_undefer(struct env_task *task)
{
    if (!task->queued) return;
    task->queued = false;
    link_remove(&task->link);
}

static void loop_wake(struct real_loop *l)
{
    int rc = eventfd_write(l->wake_fd, 1);
    ASSERT(rc == 0);
}

void real_post(struct env_loop *loop, struct env_task *task)
{
    struct real_loop *l = real_loop_of(loop);
    ASSERT(!task->queued);
    task->queued = true;
    if (running == l) { /* its turn ends before it sleeps */
        list_push_back(&l->posted, &task->link);
        return;
    }
    struct link *top = atomic_load_explicit(&l->inbox, memory_order_relaxed);
    do {
        task->link.next = top;
    } while (!atomic_compare_exchange_weak(&l->inbox, &top, &task->link));
    if (atomic_load(&l->asleep) && atomic_exchange(&l->asleep, false)) loop_wake(l);
}

/* Moves what others posted behind what is in `posted`, the oldest first. */
static void inbox_take(struct real_loop *l)
{
    struct link *k = atomic_exchange(&l->inbox, NULL);
    struct link *after = l->posted.head.prev; /* each older one goes before the newer ones, right behind this */
    while (k != NULL) {
        struct link *older = k->next;
        k->next = NULL;
        link_insert_after(after, k);
        k = older;
    }
}

/* Runs the tasks that are in the list now; those that they add stay. */
static void tasks_run(struct list *tasks)
{
    struct list batch;
    if (list_empty(tasks)) return;
    batch = *tasks;
    batch.head.next->prev = batch.head.prev->next = &batch.head;
    list_init(tasks);
    for (struct link *k; (k = list_pop_front(&batch)) != NULL;) {
        struct env_task *task = task_of(k);
        task->queued = false;
        task->run(task); /* may free it, or queue it again */
    }
}

static bool loop_has_tasks(struct real_loop *l)
{
    return !list_empty(&l->posted) || !list_empty(&l->deferred) || atomic_load(&l->inbox) != NULL;
}

static void loop_end_turn(struct real_loop *l)
{
    real_timers_fire(l);
    for (unsigned round = 0; round < REAL_TASK_ROUNDS && (round == 0 || loop_has_tasks(l)); round++) {
        if (atomic_load_explicit(&l->inbox, memory_order_relaxed) != NULL) inbox_take(l);
        tasks_run(&l->posted);
        tasks_run(&l->deferred);
        if (loop_has_tasks(l) && real_now_ns(l->base.env) - l->woke_ns > ROUNDS_NS) break;
    }
    if (list_empty(&l->last)) return;
    tasks_run(&l->last);
    tasks_run(&l->deferred); /* so that what they have written is sent now */
    env_allow_preemption();  /* a client or a shard that this loop has woken may be waiting for its core */
}

/* How far a clock of the thread's CPU time has advanced since the last call, but at most bound_ns. */
static uint64_t cpu_time_since(clockid_t clock, uint64_t *last_ns, uint64_t bound_ns)
{
    struct timespec time;
    if (clock_gettime(clock, &time) != 0) return 0;
    uint64_t before_ns = *last_ns;
    *last_ns = (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec;
    return MIN(*last_ns - before_ns, bound_ns);
}

/* Reading the CPU time is a system call, so most iterations skip it. The CPU time that is logged may therefore include
 * up to CPU_READ_NS of earlier iterations. */
static void log_stall(struct real_loop *l, uint64_t now)
{
    const char *label = stall_take_label();
    if (now - l->cpu_read_ns < CPU_READ_NS) return;
    uint64_t wall_ns = now - l->woke_ns, bound_ns = l->cpu_read_ns != 0 ? wall_ns : 0;
    uint64_t used_ns = cpu_time_since(CLOCK_THREAD_CPUTIME_ID, &l->cpu_ns, bound_ns);
    uint64_t user_ns = cpu_time_since(CLOCK_THREAD_USER_TIME, &l->user_ns, used_ns);
    l->cpu_read_ns = now;
    if (used_ns < STALL_CPU_NS && wall_ns < STALL_WALL_NS) return;
    diag(DIAG_WARN, "loop.stall ms=%" PRIu64 " cpu_ms=%" PRIu64 " request=%s user_ms=%" PRIu64,
         (uint64_t)(wall_ns / NS_PER_MS), (uint64_t)(used_ns / NS_PER_MS), label != NULL ? label : "other",
         (uint64_t)(user_ns / NS_PER_MS));
}

/* Under a quota, a loop is saturated long before it works all the time. It is as busy as the quota is used, by all threads of the
 * process. But if those have used far more than the quota, then it is this thread's alone. */
static unsigned permille_of_quota(struct real_loop *l, uint64_t now, unsigned permille)
{
    if (permille >= QUOTA_WORK_MIN && (l->use.quota_read_ns == 0 || now - l->use.quota_read_ns >= QUOTA_READ_NS)) {
        l->use.millicores = env_real_cgroup_millicores("");
        l->use.quota_read_ns = now;
    }
    if (l->use.millicores == 0 || l->use.millicores == UINT64_MAX) return permille;
    uint64_t process_ns = cpu_time_since(CLOCK_PROCESS_CPUTIME_ID, &l->use.process_ns, UINT64_MAX);
    uint64_t of_process = process_ns / ((now - l->use.since_ns) / 1000) * 1000 / l->use.millicores;
    uint64_t of_thread = (uint64_t)permille * 1000 / MIN(l->use.millicores, 1000);
    return (unsigned)MIN(MAX(of_thread, of_process <= 1250 ? of_process : 0), 1000);
}

/* The wall time of iterations includes waiting for a core, and the CPU time includes polling. Only the lesser is surely work. */
static void count_use(struct real_loop *l, uint64_t now)
{
    l->use.worked_ns += now - l->woke_ns;
    if (now - l->use.since_ns < USE_PERIOD_NS) return;
    uint64_t worked_ns = MIN(l->use.worked_ns, l->cpu_ns - l->use.cpu_ns);
    unsigned permille = (unsigned)(worked_ns * 1000 / (now - l->use.since_ns));
    atomic_store_explicit(&l->use.permille, permille_of_quota(l, now, permille), memory_order_relaxed);
    l->use.since_ns = now;
    l->use.worked_ns = 0;
    l->use.cpu_ns = l->cpu_ns;
}

unsigned env_real_loop_busy_permille(const struct env_loop *loop)
{
    return atomic_load_explicit(&((const struct real_loop *)loop)->use.permille, memory_order_relaxed);
}

static void count_turn(struct real_loop *l, uint64_t now)
{
    log_stall(l, now);
    count_use(l, now);
    l->worked_ns += now - l->woke_ns;
    l->woke_ns = 0;
    if (now - l->period_ns < REAL_BUSY_PERIOD_US * NS_PER_US) return;
    l->busy = l->worked_ns * 100 >= (now - l->period_ns) * REAL_BUSY_PERCENT;
    l->period_ns = now;
    l->worked_ns = 0;
}

/* Waits for something to do without sleeping, but lets any other thread have the core. False: nothing came. Sockets that libuv has
 * not yet told the kernel of are not seen; they wait until it ends.
 *
 * If other threads keep the core for long, it would not have halted, and a loop that sleeps gets it back sooner than one that has
 * yielded. So the loop then stops polling for the rest of the period. */
static bool loop_poll(struct real_loop *l, uint64_t until_ns)
{
    struct pollfd sockets = {.fd = uv_backend_fd(&l->uv), .events = POLLIN};
    for (uint64_t now = real_now_ns(l->base.env); l->busy && now < until_ns;) {
        uint64_t before = now;
        sched_yield();
        now = real_now_ns(l->base.env);
        l->busy = now - before < CROWDED_YIELD_NS;
        if (loop_has_tasks(l) || atomic_load(&l->stop) || poll(&sockets, 1, 0) > 0) return true;
    }
    return false;
}

static void on_idle(uv_idle_t *handle) {} /* it is only there to keep the loop from blocking */

static void on_prepare(uv_prepare_t *handle)
{
    struct real_loop *l = handle->data;
    real_loop_awake(l);
    bool stop = atomic_load(&l->stop); /* before the inbox: what was posted before the stop still runs */
    loop_end_turn(l);
    real_timers_arm(l);
    if (stop) uv_stop(&l->uv);
    uint64_t now = real_now_ns(l->base.env);
    count_turn(l, now);
    bool stay = loop_has_tasks(l) || !list_empty(&l->last) || stop ||
                (l->busy && l->poll_ns != 0 && loop_poll(l, now + l->poll_ns));
    if (!stay) {
        atomic_store(&l->asleep, true);
        stay = atomic_load(&l->inbox) != NULL || atomic_load(&l->stop);
        if (stay) real_loop_awake(l);
    }
    if (stay == l->idle_on) return;
    l->idle_on = stay;
    int rc = stay ? uv_idle_start(&l->idle, on_idle) : uv_idle_stop(&l->idle);
    ASSERT(rc == 0);
}

static void on_wake(uv_poll_t *handle, int status, int events)
{
    struct real_loop *l = handle->data;
    eventfd_t count;
    real_loop_awake(l);
    (void)eventfd_read(l->wake_fd, &count);
}

struct env_loop *env_real_loop_new(struct env *env)
{
    struct real_loop *l = mem_zalloc(sizeof *l);
    l->base.env = env;
    list_init(&l->deferred);
    list_init(&l->posted);
    list_init(&l->last);
    list_init(&l->streams);
    list_init(&l->listeners);
    l->read_buffer = mem_alloc(REAL_READ_BUFFER);
    int rc = uv_loop_init(&l->uv);
    ASSERT(rc == 0); /* only without descriptors or memory, at start */
    uv_prepare_init(&l->uv, &l->prepare);
    uv_idle_init(&l->uv, &l->idle);
    l->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    ASSERT(l->wake_fd >= 0);
    rc = uv_poll_init(&l->uv, &l->wake, l->wake_fd);
    ASSERT(rc == 0);
    rc = uv_poll_start(&l->wake, UV_READABLE, on_wake);
    ASSERT(rc == 0);
    l->prepare.data = l->idle.data = l->wake.data = l;
    uv_prepare_start(&l->prepare, on_prepare);
    real_timers_init(l);
    return &l->base;
}

void env_real_loop_poll(struct env_loop *loop, uint64_t ns) { real_loop_of(loop)->poll_ns = ns; }

void env_real_loop_run(struct env_loop *loop)
{
    struct real_loop *l = real_loop_of(loop);
    ASSERT(running == NULL && !atomic_load(&l->runs));
    running = l;
    real_thread_prompt(); /* it may be the process's first thread */
    atomic_store(&l->runs, true);
    uv_run(&l->uv, UV_RUN_DEFAULT);
    real_loop_awake(l);
    loop_end_turn(l); /* what libuv's last look at the sockets gave rise to */
    atomic_store(&l->stop, false);
    atomic_store(&l->runs, false);
    running = NULL;
}

void env_real_loop_stop(struct env_loop *loop)
{
    struct real_loop *l = real_loop_of(loop);
    atomic_store(&l->stop, true);
    if (running != l) loop_wake(l);
}

void env_real_loop_free(struct env_loop *loop)
{
    if (loop == NULL) return;
    struct real_loop *l = real_loop_of(loop);
    ASSERT(!atomic_load(&l->runs));
    real_listeners_close(l);
    real_streams_close(l);
    real_timers_close(l);
    uv_close((uv_handle_t *)&l->prepare, NULL);
    uv_close((uv_handle_t *)&l->idle, NULL);
    uv_close((uv_handle_t *)&l->wake, NULL);
    if (l->signals_on)
        for (size_t i = 0; i < ARRAY_COUNT(l->signals); i++) uv_close((uv_handle_t *)&l->signals[i], NULL);
    uv_run(&l->uv, UV_RUN_DEFAULT); /* until all handles are closed */
    int rc = uv_loop_close(&l->uv);
    ASSERT(rc == 0);
    ASSERT(list_empty(&l->streams) && list_empty(&l->listeners));
    real_timers_deinit(l);
    close(l->wake_fd);
    mem_free(l->read_buffer);
    buf_deinit(&l->tls_plain);
    buf_deinit(&l->tls_wire);
    mem_free(l);
}

static void on_signal(uv_signal_t *handle, int sig)
{
    struct real_loop *l = handle->data;
    real_loop_awake(l);
    l->on_signal(l->on_signal_ctx, sig);
}

void env_real_on_signal(struct env_loop *loop, void (*fn)(void *ctx, int sig), void *ctx)
{
    static const int numbers[] = {SIGINT, SIGTERM};
    struct real_loop *l = real_loop_of(loop);
    _Static_assert(ARRAY_COUNT(numbers) == sizeof l->signals / sizeof l->signals[0], "one handle per signal");
    ASSERT(fn != NULL && loop_is_ours(l));
    l->on_signal = fn;
    l->on_signal_ctx = ctx;
    if (l->signals_on) return;
    l->signals_on = true;
    signal(SIGHUP, SIG_IGN); /* a closed terminal, or a log rotation, must not end a server */
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        int rc = uv_signal_init(&l->uv, &l->signals[i]);
        ASSERT(rc == 0);
        l->signals[i].data = l;
        rc = uv_signal_start(&l->signals[i], on_signal, numbers[i]);
        ASSERT(rc == 0);
    }
}
