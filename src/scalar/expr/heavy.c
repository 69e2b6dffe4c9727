/* heavy.c - computations on large values, on worker threads.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The worker sees each allocation of the computation before it is made. If the budget does not hold it, or the
 * statement was cancelled, the worker leaves the computation by longjmp and frees the blocks that it has noted. That is
 * safe because the computation is pure: it holds no lock, and its arena is its own until it has succeeded.
 *
 * Only the fiber may use the session. A computation that needs an enum's labels is stopped, and starts again once the
 * fiber has looked them up. One that needs anything else of the session runs in the fiber. */
#include "scalar/expr/heavy.h"

#include <setjmp.h>
#include <stdatomic.h>

#include "base/mem_thread.h"
#include "data/query_budget.h"
#include "env/fiber_away.h"
#include "env/fiber_times.h"
#include "env/yielding.h"
#include "scalar/value/charset.h"
#include "scalar/value/scalar.h"

#define THREADS_MAX    8u /* of one pool; further computations wait */
#define POLL_NS        (10 * NS_PER_MS)
#define STEPS_PER_BYTE 16                /* of sql_work, in a pass that parses or prints */
#define OWN_BYTES_MAX  ((size_t)2 << 30) /* of one computation, whatever the budget */

struct heavy_pool {
    struct env_loop *loop;
    struct env_worker *worker; /* NULL until it is needed */
    struct arena_budget *budget;
    unsigned running;
};

enum outcome { SUCCEEDED, FAILED, CANCELLED, OVER_BUDGET, NEEDS_ENUM, NEEDS_SESSION };

struct block {
    void *p;
    size_t size;
};

struct known_enum {
    uint32_t type;
    bool exists;
    struct enum_type labels;
};

struct heavy_job {
    struct env_job base;
    struct fiber *fiber;
    bool done;
    atomic_bool cancelled;
    bool (*run)(struct sql_context *context, void *ctx);
    void *ctx;
    struct known_enum *enums; /* in the caller's arena */
    size_t enum_count;
    /* The worker's, until it is done. */
    struct sql_context context;
    struct arena arena;
    struct sql_error error;
    enum outcome outcome;
    uint32_t wanted_enum;
    jmp_buf exit;
    const struct mem_hooks *heap;
    struct arena_budget *budget;
    struct block *blocks; /* what it has allocated and not freed */
    size_t block_count, block_capacity, bytes;
};

struct heavy_pool *heavy_pool_new(struct env_loop *loop, struct arena_budget *budget)
{
    return mem_copy(&(struct heavy_pool){.loop = loop, .budget = budget}, sizeof(struct heavy_pool));
}

void heavy_pool_free(struct heavy_pool *pool)
{
    if (pool == NULL) return;
    ASSERT(pool->running == 0);
    if (pool->worker != NULL) env_worker_free(pool->worker);
    mem_free(pool);
}

void heavy_charge(const struct sql_context *context, struct arena *arena)
{
    if (context->heavy != NULL && arena->bytes_max != 0) arena->budget = share_values_budget(context->heavy->budget);
}

/* ---- on the worker ---- */

static _Thread_local struct heavy_job *current;

static _Noreturn void stop(enum outcome why)
{
    current->outcome = why;
    longjmp(current->exit, 1);
}

static bool stop_if_cancelled(struct sql_context *unused)
{
    if (atomic_load_explicit(&current->cancelled, memory_order_relaxed)) stop(CANCELLED);
    return true;
}

static void take_bytes(size_t bytes)
{
    struct arena_budget *budget = current->budget;
    stop_if_cancelled(NULL);
    if (bytes > OWN_BYTES_MAX) stop(OVER_BUDGET);
    current->bytes += bytes;
    arena_budget_add(budget, bytes);
    /* As in arena_check, a small computation is not refused for what others hold. */
    if (current->bytes > OWN_BYTES_MAX ||
        (current->bytes > 8 * HEAVY_INPUT_BYTES && arena_budget_exceeded(budget, 0) != NULL))
        stop(OVER_BUDGET);
}

static void give_bytes(struct heavy_job *job, size_t bytes)
{
    job->bytes -= bytes;
    arena_budget_add(job->budget, -bytes);
}

/* Searches from the end, as the newest blocks are those that grow and are freed. */
static struct block *find_block(const void *p)
{
    size_t i = current->block_count;
    while (i > 0 && current->blocks[i - 1].p != p) i--;
    ASSERT(i > 0); /* else the computation has touched its caller's memory */
    return &current->blocks[i - 1];
}

static void *counted_alloc(size_t size)
{
    struct heavy_job *job = current;
    take_bytes(size);
    if (job->block_count == job->block_capacity) {
        job->block_capacity = 2 * job->block_capacity + 16;
        job->blocks = job->heap->realloc(job->blocks, job->block_capacity * sizeof *job->blocks);
        ASSERT(job->blocks != NULL);
    }
    void *p = job->heap->alloc(size);
    if (p == NULL) stop(OVER_BUDGET);
    job->blocks[job->block_count++] = (struct block){p, size};
    return p;
}

static void *counted_realloc(void *p, size_t size)
{
    if (p == NULL) return counted_alloc(size);
    struct block *block = find_block(p);
    if (size > block->size) take_bytes(size - block->size);
    else give_bytes(current, block->size - size);
    p = current->heap->realloc(p, size);
    if (p == NULL) stop(OVER_BUDGET);
    *block = (struct block){p, size};
    return p;
}

static void counted_free(void *p)
{
    struct block *block = find_block(p);
    give_bytes(current, block->size);
    *block = current->blocks[--current->block_count];
    current->heap->free(p);
}

static bool find_known_enum(struct sql_context *context, uint32_t type, struct enum_type *out)
{
    for (size_t i = 0; i < current->enum_count; i++) {
        if (current->enums[i].type != type) continue;
        *out = current->enums[i].labels;
        return current->enums[i].exists;
    }
    current->wanted_enum = type;
    stop(NEEDS_ENUM);
}

static void no_random(struct sql_context *context, void *out, size_t size) { stop(NEEDS_SESSION); }
static int64_t no_clock(struct sql_context *context) { stop(NEEDS_SESSION); }
static bool no_oid(struct sql_context *context, uint32_t type, struct bytes name, uint32_t *out)
{
    stop(NEEDS_SESSION);
}
static const char *no_name(struct sql_context *context, uint32_t type, uint32_t oid) { stop(NEEDS_SESSION); }
static const char *no_type_name(struct sql_context *context, uint32_t type) { stop(NEEDS_SESSION); }
static bool no_row_type(struct sql_context *context, uint32_t type, struct row_type *out) { stop(NEEDS_SESSION); }
static bool no_domain(struct sql_context *context, uint32_t domain, bool is_explicit, struct value *value)
{
    stop(NEEDS_SESSION);
}

static const struct token_mapping *no_mapping(struct sql_context *context, uint32_t oid) { stop(NEEDS_SESSION); }

static const struct sql_hooks worker_hooks = {.keep_going = stop_if_cancelled,
                                              .random = no_random,
                                              .clock_us = no_clock,
                                              .find_enum = find_known_enum,
                                              .type_name = no_type_name,
                                              .find_row_type = no_row_type,
                                              .to_domain = no_domain,
                                              .find_mapping = no_mapping,
                                              .object_oid = no_oid,
                                              .object_name = no_name};

static void run_until_stopped(struct heavy_job *job)
{
    if (setjmp(job->exit) == 0) job->outcome = job->run(&job->context, job->ctx) ? SUCCEEDED : FAILED;
}

/* What a successful computation holds stays charged until the caller's arena has taken it over. */
static void run_job(struct env_job *base)
{
    static const struct mem_hooks counted = {counted_alloc, counted_realloc, counted_free};
    struct heavy_job *job = CONTAINER_OF(base, struct heavy_job, base);
    current = job;
    job->heap = mem_thread_hooks_set(&counted);
    run_until_stopped(job);
    mem_thread_hooks_set(NULL);
    current = NULL;
    for (size_t i = 0; job->outcome != SUCCEEDED && i < job->block_count; i++) mem_free(job->blocks[i].p);
    mem_free(job->blocks);
    job->blocks = NULL;
    job->block_count = job->block_capacity = 0;
}

/* ---- in the fiber ---- */

static void on_job_done(struct env_job *base)
{
    struct heavy_job *job = CONTAINER_OF(base, struct heavy_job, base);
    job->done = true;
    fiber_wake(job->fiber);
}

/* Runs the job once, and sets its outcome. With CANCELLED, the error is in the caller's context. */
static void attempt(struct sql_context *context, struct heavy_job *job)
{
    struct heavy_pool *pool = context->heavy;
    job->outcome = CANCELLED;
    for (; pool->running == THREADS_MAX; fiber_sleep(POLL_NS))
        if (!sql_keep_going(context)) return;
    if (pool->worker == NULL) pool->worker = env_worker_new_yielding(env_loop_env(pool->loop), "values", THREADS_MAX);
    job->base = (struct env_job){.run = run_job, .done = on_job_done};
    job->done = false;
    job->context = *context;
    job->context.arena = &job->arena;
    job->context.error = &job->error;
    job->context.hooks = &worker_hooks;
    job->context.txn = NULL;
    job->context.owner = NULL;
    job->context.heavy = NULL;
    job->context.too_heavy = NULL;
    arena_init(&job->arena, context->arena->bytes_max);

    pool->running++;
    env_worker_submit(pool->worker, pool->loop, &job->base);
    bool wanted = true;
    while (!job->done) {
        fiber_suspend_as(TIME_CPU, POLL_NS);
        wanted = wanted && sql_keep_going(context);
        if (!wanted) atomic_store_explicit(&job->cancelled, true, memory_order_relaxed);
    }
    pool->running--;
    if (job->outcome == SUCCEEDED) arena_adopt(context->arena, &job->arena);
    give_bytes(job, job->bytes);
    if (!wanted) job->outcome = CANCELLED;
}

static void learn_enum(struct sql_context *context, struct heavy_job *job)
{
    job->enums = arena_grow(context->arena, job->enums, job->enum_count, sizeof *job->enums);
    struct known_enum *known = &job->enums[job->enum_count++];
    known->type = job->wanted_enum;
    known->exists = context->hooks != NULL && context->hooks->find_enum != NULL &&
                    context->hooks->find_enum(context, known->type, &known->labels);
}

static bool run_on_worker(struct sql_context *context, bool charged,
                          bool (*run)(struct sql_context *context, void *ctx), void *ctx)
{
    ASSERT(context->too_heavy == NULL);
    if (context->heavy == NULL || fiber_current() == NULL) return run(context, ctx);
    fiber_return_to_loop();
    struct arena_budget own = {.bytes_max = OWN_BYTES_MAX};
    struct heavy_job job = {.fiber = fiber_current(), .run = run, .ctx = ctx};
    job.budget = charged && context->heavy->budget != NULL ? share_values_budget(context->heavy->budget) : &own;
    if (charged) heavy_charge(context, context->arena);
    for (attempt(context, &job); job.outcome == NEEDS_ENUM; attempt(context, &job)) learn_enum(context, &job);
    switch (job.outcome) {
    case SUCCEEDED: return arena_check(context->arena, 0, context->error);
    case NEEDS_SESSION: return run(context, ctx);
    case OVER_BUDGET: return arena_budget_fail(job.budget, context->error);
    case FAILED: *context->error = job.error; return false;
    default: return false;
    }
}

bool heavy_run(struct sql_context *context, bool (*run)(struct sql_context *context, void *ctx), void *ctx)
{
    return run_on_worker(context, true, run, ctx);
}

bool heavy_run_uncharged(struct sql_context *context, bool (*run)(struct sql_context *context, void *ctx), void *ctx)
{
    return run_on_worker(context, false, run, ctx);
}

bool heavy_run_if_large(struct sql_context *context, size_t input_bytes,
                        bool (*run)(struct sql_context *context, void *ctx), void *ctx)
{
    if (input_bytes > HEAVY_INPUT_BYTES) return heavy_run(context, run, ctx);
    return run(context, ctx) && sql_work(context, STEPS_PER_BYTE * input_bytes);
}

/* ---- common computations ---- */

struct conversion {
    uint32_t type;
    int32_t modifier;
    bool binary;
    struct bytes data;
    struct value value;
    struct buf written;
};

static bool read_value(struct sql_context *context, void *ctx)
{
    struct conversion *c = ctx;
    return (c->binary ? value_from_binary : value_from_text)(context, c->type, c->modifier, c->data, &c->value);
}

bool heavy_value_from(struct sql_context *context, uint32_t type, int32_t modifier, bool binary, struct bytes data,
                      struct value *out)
{
    struct conversion c = {type, modifier, binary, data};
    if (!(data.n > HEAVY_INPUT_BYTES ? heavy_run(context, read_value, &c) : read_value(context, &c))) return false;
    *out = c.value;
    return true;
}

static bool write_value(struct sql_context *context, void *ctx)
{
    struct conversion *c = ctx;
    struct buf out = {0};
    bool ok = (c->binary ? value_to_binary : value_to_text)(context, c->type, c->value, &out) &&
              (c->binary || client_text_send(context, &out, 0));
    if (ok) c->written = out;
    else buf_deinit(&out);
    return ok;
}

bool heavy_value_to(struct sql_context *context, uint32_t type, bool binary, struct value value, struct buf *out)
{
    struct conversion c = {.type = type, .binary = binary, .value = value};
    bool ok = heavy_run(context, write_value, &c);
    if (ok) *out = c.written;
    else buf_deinit(&c.written);
    return ok;
}

struct putting {
    bool (*put)(struct sql_context *context, const void *ctx, struct buf *out);
    const void *ctx;
    struct bytes before;
    struct buf written;
};

static bool put_apart(struct sql_context *context, void *ctx)
{
    struct putting *p = ctx;
    struct buf out = {0};
    buf_put_bytes(&out, p->before);
    bool ok = p->put(context, p->ctx, &out);
    if (ok) p->written = out;
    else buf_deinit(&out);
    return ok;
}

bool heavy_put(struct sql_context *context, size_t input_bytes,
               bool (*put)(struct sql_context *context, const void *ctx, struct buf *out), const void *ctx,
               struct buf *out)
{
    if (input_bytes <= HEAVY_INPUT_BYTES) return put(context, ctx, out);
    struct putting p = {put, ctx, buf_view(out)};
    bool ok = heavy_run_uncharged(context, put_apart, &p);
    buf_deinit(ok ? out : &p.written);
    if (ok) *out = p.written;
    return ok;
}

struct finishing {
    const struct call *call;
    const struct value *state;
    struct value *out;
};

static bool finish(struct sql_context *context, void *ctx)
{
    struct finishing *f = ctx;
    struct call call = *f->call;
    call.context = context;
    call.cache = call.cache_arena = call.state_arena = NULL;
    return call.function->aggregate->finish(&call, f->state, f->out);
}

bool heavy_finish(struct call *call, const struct value *state, struct value *out)
{
    const struct aggregate *aggregate = call->function->aggregate;
    size_t bytes = 0;
    for (size_t i = 0; i < aggregate->state_count; i++) bytes += state[i].n;
    if (bytes > HEAVY_INPUT_BYTES) return heavy_run(call->context, finish, &(struct finishing){call, state, out});
    return aggregate->finish(call, state, out) && sql_work(call->context, STEPS_PER_BYTE * bytes);
}
