/* real_worker.c - threads that run jobs which may block.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A thread is started when a job finds none free, and stays: most workers of most stores never have anything to do. If the system
 * gives no more threads, jobs wait for those that the worker has. If it has none, the submitter runs the job, and the next job tries again:
 * the loop is held up as by a slow disk, but nothing is lost.
 *
 * A job goes to the thread that has worked last. So those that only a burst needed stay idle, and give back what the allocator caches
 * for them: a quarter of a MiB each, which no budget counts. */
#include <errno.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mem_trim.h"
#include "env/real_internal.h"
#include "env/yielding.h"

#define TRIM_AFTER_SECONDS 1

struct sleeper {
    struct link link; /* in real_worker.idle until it is woken */
    pthread_cond_t woken;
};

struct real_worker {
    struct env_worker base;
    pthread_mutex_t mutex;
    char name[16];
    unsigned threads_max;
    bool yields;
    _Atomic size_t jobs; /* queued or running */
    struct list queue;   /* under mutex, as all below */
    struct list idle;    /* struct sleeper, the latest first */
    bool ending;
    bool warned; /* that it has no thread */
    unsigned n_threads;
    struct env_thread *threads[];
};

static void job_back(struct env_task *task)
{
    struct env_job *job = CONTAINER_OF(task, struct env_job, task);
    job->done(job); /* may free it */
}

/* Under the mutex. A worker's only thread is spared the timer. */
static void sleep_until_woken(struct real_worker *w, struct sleeper *self)
{
    struct timespec until;
    bool may_trim = w->n_threads > 1 && clock_gettime(CLOCK_MONOTONIC, &until) == 0;
    if (may_trim) until.tv_sec += TRIM_AFTER_SECONDS;
    list_push_front(&w->idle, &self->link);
    while (link_linked(&self->link)) {
        if (!may_trim) {
            pthread_cond_wait(&self->woken, &w->mutex);
        } else if (pthread_cond_clockwait(&self->woken, &w->mutex, CLOCK_MONOTONIC, &until) == ETIMEDOUT) {
            may_trim = false;
            pthread_mutex_unlock(&w->mutex);
            mem_trim_thread();
            pthread_mutex_lock(&w->mutex);
        }
    }
}

static struct sleeper *take_sleeper(struct real_worker *w)
{
    struct link *k = list_pop_front(&w->idle);
    return k != NULL ? CONTAINER_OF(k, struct sleeper, link) : NULL;
}

static void worker_main(void *arg)
{
    struct real_worker *w = arg;
    struct sleeper self = {.woken = PTHREAD_COND_INITIALIZER};
    if (w->yields) real_thread_give_way();
    pthread_mutex_lock(&w->mutex);
    for (;;) {
        struct link *k = list_pop_front(&w->queue);
        if (k != NULL) {
            pthread_mutex_unlock(&w->mutex);
            struct env_job *job = CONTAINER_OF(k, struct env_job, link);
            job->run(job);
            w->jobs--; /* before its done runs, which may submit the next one */
            env_post(job->loop, &job->task);
            pthread_mutex_lock(&w->mutex);
        } else if (w->ending) {
            break;
        } else {
            sleep_until_woken(w, &self);
        }
    }
    pthread_mutex_unlock(&w->mutex);
    pthread_cond_destroy(&self.woken);
}

struct env_worker *real_worker_new(struct env *env, const char *name, unsigned threads)
{
    ASSERT(threads > 0 && threads <= REAL_WORKER_THREADS_MAX);
    struct real_worker *w = mem_zalloc(sizeof *w + threads * sizeof w->threads[0]);
    w->base.env = env;
    pthread_mutex_init(&w->mutex, NULL);
    list_init(&w->idle);
    list_init(&w->queue);
    snprintf(w->name, sizeof w->name, "%s", name);
    w->threads_max = threads;
    return &w->base;
}

struct env_worker *env_worker_new_yielding(struct env *env, const char *name, unsigned threads)
{
    struct env_worker *worker = env_worker_new(env, name, threads);
    if (env->ops->worker_new == real_worker_new) ((struct real_worker *)worker)->yields = true;
    return worker;
}

static void add_thread(struct real_worker *w)
{
    char name[32];
    snprintf(name, sizeof name, w->threads_max > 1 ? "%s-%u" : "%s", w->name, w->n_threads);
    struct env_thread *t = real_thread_try(name, worker_main, w);
    if (t != NULL) w->threads[w->n_threads++] = t;
}

/* Under the mutex, so that jobs keep their order. */
static void run_here(struct real_worker *w, struct env_job *job)
{
    if (!w->warned)
        diag(
            DIAG_ERROR,
            "env.no_thread worker=%s why=\"a thread can't be started, so its jobs block the event loop: raise the limit "
            "on processes (ulimit -u, pids.max) or on memory\"",
            w->name);
    w->warned = true;
    job->run(job);
    w->jobs--;
    env_post(job->loop, &job->task);
}

void real_worker_submit(struct env_worker *worker, struct env_loop *loop, struct env_job *job)
{
    struct real_worker *w = (struct real_worker *)worker;
    job->loop = loop;
    job->task = (struct env_task){.run = job_back};
    pthread_mutex_lock(&w->mutex);
    ASSERT(!w->ending);
    if (++w->jobs > w->n_threads && w->n_threads < w->threads_max) add_thread(w);
    if (w->n_threads != 0) list_push_back(&w->queue, &job->link);
    else run_here(w, job);
    struct sleeper *sleeper = take_sleeper(w);
    pthread_mutex_unlock(&w->mutex);
    if (sleeper != NULL) pthread_cond_signal(&sleeper->woken); /* its thread lasts as long as the worker */
}

void real_worker_free(struct env_worker *worker)
{
    struct real_worker *w = (struct real_worker *)worker;
    struct list undone;
    list_init(&undone);
    pthread_mutex_lock(&w->mutex);
    w->ending = true;
    for (struct link *k; (k = list_pop_front(&w->queue)) != NULL;) list_push_back(&undone, k);
    for (struct sleeper *sleeper; (sleeper = take_sleeper(w)) != NULL;) pthread_cond_signal(&sleeper->woken);
    pthread_mutex_unlock(&w->mutex);
    for (unsigned i = 0; i < w->n_threads; i++) env_real_thread_join(w->threads[i]);
    for (struct link *k; (k = list_pop_front(&undone)) != NULL;) {
        struct env_job *job = CONTAINER_OF(k, struct env_job, link);
        env_post(job->loop, &job->task);
    }
    pthread_mutex_destroy(&w->mutex);
    mem_free(w);
}
