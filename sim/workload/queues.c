/* queues.c - simulated workers that share a job queue.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/queues.h"

#include <inttypes.h>

#include "base/hash.h"
#include "base/mem.h"
#include "sim/workload/caller.h"

#define WORKERS   5u
#define JOBS_MAX  65536u
#define JOB_BYTES 300 /* its number, with zeros in front */

enum step {
    PUSH,
    POP,
    WAIT_FOR_LIST,
    WAIT_FOR_SET,
    WAIT_FOR_EITHER_LIST,
    MOVE,
    RUN_AWAY,
    DRAIN_LIST,
    DRAIN_SET,
    READ_COUNTER
};
enum job_state { JOB_UNSURE, JOB_PUSHED, JOB_REFUSED };

static const char move_command[] =
    "EVAL \"local job = redis.call('lpop', KEYS[1]) if not job then return false end "
    "redis.call('zadd', 'scheduled', redis.call('incr', 'moved'), job) return job\" 1 jobs";

static const char *const commands[] = {
    [POP] = "LPOP jobs",
    [WAIT_FOR_LIST] = "BLPOP jobs 0.2",
    [WAIT_FOR_SET] = "BZPOPMIN scheduled 0.1",
    [WAIT_FOR_EITHER_LIST] = "BLPOP urgent jobs 0.2",
    [MOVE] = move_command,
    [RUN_AWAY] = "EVAL \"redis.call('lpush', KEYS[1], 'never') return string.rep('x', 2^30)\" 1 jobs",
    [DRAIN_LIST] = "LPOP jobs",
    [DRAIN_SET] = "ZPOPMIN scheduled",
    [READ_COUNTER] = "INCRBY moved 0",
};

/* Some moves are followed by these scripts in one pipeline, so that they share transactions. The last is sent first. */
static const enum step followers[] = {MOVE, RUN_AWAY, MOVE};

struct job {
    uint8_t state, producer;
    bool taken, moved;
};

struct worker {
    struct caller caller;
    struct sim_queues *all;
    struct rng rng;
    enum step step;
    bool sent;
    size_t followers_left; /* whose replies come after the current step's */
    uint32_t pushing;
    uint64_t last_from[WORKERS]; /* the last acknowledged job of each producer that it took from the list, plus 1 */
};

struct sim_queues {
    struct world *world;
    struct sim_queues_options options;
    struct sim_queues_counters counters;
    struct worker workers[WORKERS];
    uint64_t unsure_pops, unsure_moves;
    enum step audit; /* the first worker's next step, once the others have stopped; PUSH before that */
    bool audited;
    char finding[200];
    uint32_t job_count;
    struct job jobs[JOBS_MAX];
};

static void found(struct sim_queues *all, const char *what, uint64_t number)
{
    if (all->finding[0] == 0) snprintf(all->finding, sizeof all->finding, "job queue: %s (%" PRIu64 ")", what, number);
}

static bool others_busy(const struct sim_queues *all)
{
    for (size_t i = 1; i < WORKERS; i++)
        if (all->workers[i].caller.busy) return true;
    return false;
}

static void on_wake(void *ctx)
{
    static const enum step drawn[] = {PUSH, PUSH,          PUSH,         PUSH,         PUSH,
                                      POP,  WAIT_FOR_LIST, WAIT_FOR_SET, WAIT_FOR_SET, WAIT_FOR_EITHER_LIST,
                                      MOVE, MOVE,          RUN_AWAY};
    struct worker *w = ctx;
    struct sim_queues *all = w->all;
    if (all->audit != PUSH && (w != all->workers || all->audited || others_busy(all))) {
        caller_rest(&w->caller, 100 * NS_PER_MS);
        return;
    }
    w->step = all->audit != PUSH ? all->audit : drawn[rng_below(&w->rng, ARRAY_COUNT(drawn))];
    if (w->step == PUSH && all->job_count == JOBS_MAX) w->step = POP;
    if (rng_chance(&w->rng, 20)) caller_hang_up(&w->caller);
    w->sent = false;
    caller_begin(&w->caller, all->options.addresses[rng_below(&w->rng, *all->options.address_count)],
                 all->options.timeout_ns);
}

static void on_ready(void *ctx)
{
    struct worker *w = ctx;
    struct buf command = {0};
    if (w->step == PUSH && w->all->job_count == JOBS_MAX) w->step = POP;
    if (w->step == PUSH) {
        w->pushing = w->all->job_count++;
        w->all->jobs[w->pushing] = (struct job){.producer = (uint8_t)(w - w->all->workers)};
        buf_printf(&command, "RPUSH jobs %0*" PRIu32 "\r\n", JOB_BYTES, w->pushing);
    } else {
        buf_printf(&command, "%s\r\n", commands[w->step]);
    }
    w->followers_left = w->step == MOVE && rng_chance(&w->rng, 3) ? ARRAY_COUNT(followers) : 0;
    for (size_t i = w->followers_left; i != 0; i--) buf_printf(&command, "%s\r\n", commands[followers[i - 1]]);
    w->sent = true;
    caller_send(&w->caller, buf_view(&command));
    buf_deinit(&command);
}

static void rest(struct worker *w)
{
    caller_rest(&w->caller, w->all->audit != PUSH ? NS_PER_MS : rng_between(&w->rng, 1, 40) * NS_PER_MS);
}

static void unsure(struct worker *w)
{
    w->all->counters.unsure++;
    if (w->step == MOVE) w->all->unsure_moves++;
    else if (w->step != PUSH && w->step != RUN_AWAY && w->step != READ_COUNTER) w->all->unsure_pops++;
}

static void on_lost(void *ctx)
{
    struct worker *w = ctx;
    if (w->sent) unsure(w);
    while (w->followers_left != 0) {
        w->step = followers[--w->followers_left];
        unsure(w);
    }
    rest(w);
}

static void on_error(struct worker *w, struct bytes text)
{
    struct sim_queues *all = w->all;
    bool refused = memmem(text.p, text.n, "not executed", strlen("not executed")) != NULL;
    if (reply_begins(text, "UNKNOWN")) unsure(w);
    else if (w->step == RUN_AWAY && reply_begins(text, "ERR not executed: the script needs more memory"))
        all->counters.stopped++;
    else if (reply_begins(text, "EXECUTED")) found(all, "a pop was executed, and its reply was not kept", w->step);
    else if (!refused) found(all, "a command got an error that says nothing about its outcome", w->step);
    else if (w->step == PUSH) all->jobs[w->pushing].state = JOB_REFUSED;
}

static void on_job(struct worker *w, struct bytes text)
{
    struct sim_queues *all = w->all;
    uint64_t number = JOBS_MAX;
    while (text.n > 1 && text.p[0] == '0') text = bytes_of(text.p + 1, text.n - 1);
    if (!bytes_to_u64(text, &number) || number >= all->job_count || all->jobs[number].state == JOB_REFUSED) {
        found(all, "a job was taken that nobody has pushed", number);
        return;
    }
    struct job *job = &all->jobs[number];
    bool from_list = w->step != WAIT_FOR_SET && w->step != DRAIN_SET,
         *done = w->step == MOVE ? &job->moved : &job->taken;
    if (*done || (from_list && job->moved)) found(all, "a job was taken twice", number);
    *done = true;
    *(w->step == MOVE ? &all->counters.moved : &all->counters.taken) += 1;
    if (!from_list || job->state != JOB_PUSHED) return;
    if (number < w->last_from[job->producer]) found(all, "a job was taken after a later one of its producer", number);
    w->last_from[job->producer] = number + 1;
}

static void audit(struct sim_queues *all, struct bytes counter)
{
    uint64_t missing = 0, moves = 0;
    for (uint32_t i = 0; i < all->job_count; i++) {
        missing += all->jobs[i].state == JOB_PUSHED && !all->jobs[i].taken;
        if (all->jobs[i].state == JOB_REFUSED && all->jobs[i].taken) found(all, "a job was taken that was refused", i);
    }
    if (missing > all->unsure_pops) found(all, "more jobs are missing than pops had an unknown outcome", missing);
    bytes_to_u64(counter, &moves);
    if (moves < all->counters.moved || moves > all->counters.moved + all->unsure_moves)
        found(all, "the script ran more or less often than its replies say", moves);
    all->audited = true;
}

static void on_reply(void *ctx, const struct caller_reply *reply)
{
    struct worker *w = ctx;
    struct sim_queues *all = w->all;
    const struct token *first = reply->tokens;
    bool nothing = reply->count == 1 && (first->type == '*' || bytes_equal(first->text, BYTES_LIT("-1")));
    if (first->type == '-') {
        on_error(w, first->text);
    } else if (w->step == PUSH) {
        all->jobs[w->pushing].state = JOB_PUSHED;
        all->counters.pushed++;
    } else if (w->step == READ_COUNTER) {
        audit(all, first->text);
    } else if (!nothing) {
        on_job(w, reply->tokens[first->type != '*' ? 0 : w->step == DRAIN_SET ? 1 : 2].text);
    } else if (w->step == all->audit) {
        all->audit++;
    }
    if (w->followers_left != 0) w->step = followers[--w->followers_left];
    else rest(w);
}

struct sim_queues *sim_queues_new(struct world *w, const struct sim_queues_options *options)
{
    static const struct caller_events events = {on_wake, on_ready, on_reply, on_lost};
    struct sim_queues *all = mem_zalloc(sizeof *all);
    all->world = w;
    all->options = *options;
    for (unsigned i = 0; i < WORKERS; i++) {
        char host[16];
        snprintf(host, sizeof host, "worker%u", i);
        all->workers[i].all = all;
        rng_init(&all->workers[i].rng, rng_next(world_rng(w)));
        caller_start(&all->workers[i].caller, w, host, &events, &all->workers[i]);
    }
    return all;
}

void sim_queues_free(struct sim_queues *all) { mem_free(all); }

const char *sim_queues_end(struct sim_queues *all, uint64_t limit_ns)
{
    all->audit = DRAIN_LIST;
    world_run_while_not(all->world, &all->audited, limit_ns);
    if (!all->audited) found(all, "what is left can't be taken", all->audit);
    return all->finding[0] != 0 ? all->finding : NULL;
}

const struct sim_queues_counters *sim_queues_counters(const struct sim_queues *all) { return &all->counters; }
