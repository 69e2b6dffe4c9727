/* fiber_share.c - decides when fibers run.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each queue does start-time fair queueing (Goyal, Vin and Cheng, 1996): the share with the least virtual time goes next, and the
 * fibers of one share take turns. A share that has been absent starts at the virtual time of the last one served, so it can't save
 * time up. Every run raises a share's virtual time, so no other can stay below a waiting share for ever. */
#include <stdatomic.h>

#include "base/mutation.h"
#include "env/fiber_away.h"
#include "env/fiber_internal.h"
#include "env/real_internal.h"

#define SHORT_NS     (1 * NS_PER_MS)   /* of computing */
#define YOUNG_NS     (10 * NS_PER_MS)  /* of computing */
#define REST_NS      (100 * NS_PER_MS) /* a fiber that has had nothing to do for so long is short again */
#define SLICE_NS     (250 * NS_PER_US) /* a short request waits about this long for long work */
#define SLICE_MAX_NS (2 * NS_PER_MS)
#define QUOTA_NS     (1 * NS_PER_MS)  /* of short fibers in one iteration */
#define PERIOD_NS    (10 * NS_PER_MS) /* a share is greedy if it takes a quarter of one on the loop */
#define CONTESTED_NS (100 * NS_PER_MS)

static uint64_t now_of(const struct fiber_pool *pool) { return env_now_ns(env_loop_env(pool->loop)); }

/* ---- queues ---- */

static void enqueue(struct fiber *f, enum fiber_queue which, uint64_t now)
{
    struct pool_queue *all = &f->pool->queues[which];
    struct share_queue *queue = &f->share->queues[which];
    ASSERT(!link_linked(&f->link));
    if (!link_linked(&queue->link)) {
        if (!MUTATION("absent_share_saves_time")) queue->virtual_ns = MAX(queue->virtual_ns, all->virtual_ns);
        list_push_back(&all->shares, &queue->link);
    }
    f->queued_ns = now;
    list_push_back(f->computed_ns < YOUNG_NS ? &queue->young : &queue->old, &f->link);
}

/* The young and the old take turns. So a request that has only just become long does not wait for every report of its user. */
static bool young_go_next(const struct share_queue *queue)
{
    return list_empty(&queue->old) || (!queue->was_young && !list_empty(&queue->young));
}

static struct fiber *next_of(struct share_queue *queue)
{
    return CONTAINER_OF(list_first(young_go_next(queue) ? &queue->young : &queue->old), struct fiber, link);
}

/* NULL if none waits. The node's own work gets the highest weight among those who wait, so that no user can crowd it out. */
static struct fiber *dequeue(struct fiber_pool *pool, enum fiber_queue which, uint64_t now)
{
    struct pool_queue *all = &pool->queues[which];
    struct share_queue *next = NULL;
    unsigned highest_weight = 1;
    for (struct link *k = list_first(&all->shares); k != NULL; k = list_next(&all->shares, k)) {
        struct share_queue *queue = CONTAINER_OF(k, struct share_queue, link);
        const struct fiber_share *share = next_of(queue)->share;
        if (share != &pool->own_share) highest_weight = MAX(highest_weight, share->weight);
        if (next == NULL || queue->virtual_ns < next->virtual_ns) next = queue;
    }
    if (next == NULL) return NULL;
    pool->own_share.weight = highest_weight;
    struct fiber *f = next_of(next);
    next->was_young = young_go_next(next);
    link_remove(&f->link);
    if (list_empty(&next->young) && list_empty(&next->old)) link_remove(&next->link);
    all->virtual_ns = next->virtual_ns;
    f->share->waited_ns += now - MIN(f->queued_ns, now);
    return f;
}

static void advance(struct fiber_share *share, enum fiber_queue which, uint64_t took_ns)
{
    share->queues[which].virtual_ns += 1 + took_ns / (MUTATION("weights_ignored") ? 1 : share->weight);
}

/* ---- short fibers ----
 *
 * Other nodes and shards wait for this loop's answers, which cost it little: a follower's proof, a lock, an acknowledgement. If a
 * busy loop ran all its clients' requests before it polled again, they would stand idle for as long as it works. So short fibers have
 * a quota in each iteration, and the rest keep their order. A simulated loop has no iterations. */

static void run_postponed(struct env_task *task)
{
    struct fiber_pool *pool = CONTAINER_OF(task, struct fiber_pool, run_postponed);
    uint64_t until_ns = now_of(pool) + QUOTA_NS;
    while (!list_empty(&pool->postponed) && pool->last_suspended_ns < until_ns)
        fiber_run_on_loop(CONTAINER_OF(list_pop_front(&pool->postponed), struct fiber, link));
    if (!list_empty(&pool->postponed)) real_run_last(pool->loop, task);
}

static bool is_quota_used(const struct fiber_pool *pool)
{
    return !env_loop_env(pool->loop)->simulated &&
           pool->last_suspended_ns > real_loop_of(pool->loop)->woke_ns + QUOTA_NS;
}

void shares_run_short(struct fiber *f)
{
    struct fiber_pool *pool = f->pool;
    if (list_empty(&pool->postponed) && !is_quota_used(pool)) {
        fiber_run_on_loop(f);
        return;
    }
    if (list_empty(&pool->postponed)) real_run_last(pool->loop, &pool->run_postponed);
    list_push_back(&pool->postponed, &f->link);
}

/* ---- long fibers ---- */

static void ask_for_slice(struct fiber_pool *pool, uint64_t now)
{
    if (pool->slice.queued || pool->slice_ends_ns != 0) return;
    pool->slice_asked_ns = now;
    if (env_loop_env(pool->loop)->simulated) env_post(pool->loop, &pool->slice);
    else real_run_last(pool->loop, &pool->slice);
}

/* A request begins before it is known whose it is. If it is queued later, what it has computed so far counts as part of the slice.
 * So the weights also hold between users who each send many short requests, and wait for the answers. */
static void charge_earlier_work(struct fiber *f, uint64_t now)
{
    uint64_t earlier_ns = MIN(f->uncharged_ns, SHORT_NS);
    f->uncharged_ns = 0;
    advance(f->share, QUEUE_LOOP, earlier_ns);
    f->pool->slice_ends_ns -= MIN(earlier_ns, f->pool->slice_ends_ns - now);
}

/* The slice grows with the short work that has run since the last one, so long work keeps about a fifth of a saturated loop. */
static void run_slice(struct env_task *task)
{
    struct fiber_pool *pool = CONTAINER_OF(task, struct fiber_pool, slice);
    uint64_t now = now_of(pool), others_ns = now - MIN(pool->slice_asked_ns, now);
    bool is_skipped = MUTATION("short_work_starves_long") && others_ns > SLICE_NS;
    pool->slice_ends_ns = now + MIN(MAX(others_ns / 4, SLICE_NS), SLICE_MAX_NS);
    for (struct fiber *f; !is_skipped && now < pool->slice_ends_ns && (f = dequeue(pool, QUEUE_LOOP, now)) != NULL;) {
        charge_earlier_work(f, now);
        fiber_run_on_loop(f);
        now = now_of(pool);
    }
    pool->slice_ends_ns = 0;
    if (!list_empty(&pool->queues[QUEUE_LOOP].shares)) ask_for_slice(pool, now);
}

static void wait_for_slice(struct fiber *f, uint64_t now)
{
    if (MUTATION("each_fiber_has_a_slice")) {
        env_post(f->pool->loop, &f->resume);
        return;
    }
    enqueue(f, QUEUE_LOOP, now);
    ask_for_slice(f->pool, now);
}

/* Many short requests can fill a loop as well as a long one does. That matters only while another user is active: queueing them
 * costs throughput, as smaller batches reach the log. */
static bool is_greedy(const struct fiber *f)
{
    const struct fiber_share *share = f->share;
    return (share->was_greedy || share->period_used_ns > PERIOD_NS / 4) && share != &f->pool->own_share &&
           MAX(f->resumed_ns, f->suspended_ns) < f->pool->contested_until_ns;
}

void shares_charge_loop(struct fiber *f, uint64_t took_ns)
{
    struct fiber_pool *pool = f->pool;
    struct fiber_share *share = f->share;
    pool->last_suspended_ns = f->suspended_ns;
    f->computed_ns += took_ns;
    share->used_ns += took_ns;
    if (pool->slice_ends_ns != 0) advance(share, QUEUE_LOOP, took_ns);
    else f->uncharged_ns += took_ns;
    if (share == &pool->own_share) return;
    uint64_t period_ns = f->resumed_ns - MIN(share->period_began_ns, f->resumed_ns);
    if (period_ns > PERIOD_NS) {
        share->was_greedy = share->period_used_ns > period_ns / 4 ||
                            share->waited_ns - share->period_waited_ns > period_ns;
        share->period_began_ns = f->resumed_ns;
        share->period_waited_ns = share->waited_ns;
        share->period_used_ns = 0;
    }
    share->period_used_ns += took_ns;
    if (pool->last_share != share && pool->last_share != NULL)
        pool->contested_until_ns = f->suspended_ns + CONTESTED_NS;
    pool->last_share = share;
}

void shares_wake(struct fiber *f)
{
    if (link_linked(&f->link) || f->resume.queued || f->away != NULL) return;
    uint64_t now = f->is_long || is_greedy(f) ? now_of(f->pool) : 0;
    if (now > f->suspended_ns + REST_NS) {
        f->computed_ns = 0;
        f->is_long = false;
        now = 0;
    }
    if (now != 0) wait_for_slice(f, now);
    else env_defer(f->pool->loop, &f->resume);
}

void fiber_yield(void)
{
    struct fiber *f = fiber_current();
    ASSERT(f != NULL);
    if (f->away != NULL) return;
    uint64_t now = now_of(f->pool), running_ns = now - f->resumed_ns;
    f->is_long = f->is_long || f->computed_ns + running_ns >= SHORT_NS;
    if (f->pool->slice_ends_ns != 0 ? now < f->pool->slice_ends_ns : !f->is_long && !is_greedy(f)) return;
    if (MUTATION("each_fiber_has_a_slice") && running_ns < SHORT_NS) return;
    wait_for_slice(f, now);
    fiber_suspend();
}

uint64_t fiber_hurry_begin(void)
{
    struct fiber *f = fiber_current();
    if (f == NULL) return 0;
    uint64_t computed_ns = f->computed_ns;
    f->computed_ns = 0;
    f->is_long = false;
    return computed_ns;
}

void fiber_hurry_end(uint64_t computed_ns)
{
    if (fiber_current() != NULL) fiber_current()->computed_ns += computed_ns;
}

/* ---- worker threads ---- */

static void fill_worker(struct fiber_pool *pool, uint64_t now)
{
    for (struct fiber *f; pool->away_count < FIBER_AWAY_THREADS && (f = dequeue(pool, QUEUE_WORKER, now)) != NULL;) {
        pool->away_count++;
        f->is_in_away_count = true;
        fiber_run_on_worker(f);
    }
}

/* A short fiber passes the queue, and waits only for a thread to end its turn. */
void shares_send_away(struct fiber *f)
{
    f->is_long = f->is_long || f->computed_ns >= SHORT_NS;
    if (!f->is_long) {
        fiber_run_on_worker(f);
        return;
    }
    enqueue(f, QUEUE_WORKER, f->suspended_ns);
    fill_worker(f->pool, f->suspended_ns);
}

void shares_take_back(struct fiber *f)
{
    f->computed_ns += f->away_ns;
    f->share->used_ns += f->away_ns;
    advance(f->share, QUEUE_WORKER, f->away_ns);
    if (!f->is_in_away_count) return;
    f->is_in_away_count = false;
    f->pool->away_count--;
    fill_worker(f->pool, now_of(f->pool));
}

/* ---- shares and their requests ---- */

void fiber_share_init(struct fiber_share *share)
{
    *share = (struct fiber_share){.weight = 1};
    for (size_t i = 0; i < FIBER_QUEUES; i++) {
        list_init(&share->queues[i].young);
        list_init(&share->queues[i].old);
    }
}

void shares_init(struct fiber_pool *pool)
{
    fiber_share_init(&pool->own_share);
    for (size_t i = 0; i < FIBER_QUEUES; i++) list_init(&pool->queues[i].shares);
    pool->slice.run = run_slice;
    list_init(&pool->postponed);
    pool->run_postponed.run = run_postponed;
}

struct fiber_share *fiber_pool_own_share(struct fiber_pool *pool) { return &pool->own_share; }

void shares_begin(struct fiber *f)
{
    f->share = &f->pool->own_share;
    f->share->fibers++;
    f->computed_ns = f->uncharged_ns = 0;
    f->is_long = false;
}

void shares_end(struct fiber *f)
{
    if (f->counter != NULL) atomic_fetch_sub(f->counter, 1);
    f->counter = NULL;
    f->is_counted = false;
    f->share->fibers--;
}

static uint64_t request_clock(const struct fiber *f)
{
    return f->times.ns[TIME_CPU] + f->times.ns[TIME_DISK] + f->times.ns[TIME_NODES];
}

void fiber_join_share(struct fiber_share *share)
{
    struct fiber *f = fiber_current();
    if (f == NULL) return;
    ASSERT(f->away == NULL);
    shares_end(f);
    f->share = share;
    share->fibers++;
    f->request_began_ns = request_clock(f);
}

struct fiber_share *fiber_current_share(void)
{
    const struct fiber *f = fiber_current();
    return f != NULL && f->share != &f->pool->own_share ? f->share : NULL;
}

uint64_t fiber_request_ns(void) { return request_clock(fiber_current()) - fiber_current()->request_began_ns; }

bool fiber_count_in(_Atomic unsigned *counter, unsigned limit)
{
    struct fiber *f = fiber_current();
    if (f->is_counted) return true;
    unsigned count = atomic_load(counter);
    do {
        if (count >= limit) return false;
    } while (!atomic_compare_exchange_weak(counter, &count, count + 1));
    f->counter = counter;
    f->is_counted = true;
    return true;
}

void fiber_skip_counting(void)
{
    if (fiber_current() != NULL) fiber_current()->is_counted = true;
}
