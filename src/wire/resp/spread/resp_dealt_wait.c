/* resp_dealt_wait.c - jobs on round-robin tables that wait: for a moment, or until a place has something.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "wire/resp/spread/resp_dealt.h"
#include "wire/resp/spread/resp_salt.h"

#define PAUSE_MIN_NS (1 * NS_PER_MS)
#define PAUSE_MAX_NS (20 * NS_PER_MS)
#define BLOCK_MS_MAX (1LL << 40)

/* Ends what the job waits by. An await that is with the gate is taken back. */
static void stop_waiting(struct dealt_wait *w)
{
    env_timer_stop(&w->again);
    for (size_t i = 0; i < w->count; i++) {
        if (w->awaits[i].running) gate_cancel(w->job->door->gate, &w->awaits[i].request);
        buf_deinit(&w->awaits[i].request.body);
    }
    mem_free(w->awaits);
    w->awaits = NULL;
    w->count = 0;
}

static void go_on(struct dealt_wait *w, bool over)
{
    struct resp_job *j = w->job;
    if (!j->waiting) return;
    stop_waiting(w);
    resp_job_resume(j, over);
}

static void on_end(struct resp_block *is, const char *error)
{
    struct dealt_wait *w = CONTAINER_OF(is, struct dealt_wait, is);
    w->over = true;
    w->error = error;
    go_on(w, true); /* one that is at work ends when it has looked */
}

static void on_abandon(struct resp_block *is)
{
    struct dealt_wait *w = CONTAINER_OF(is, struct dealt_wait, is);
    w->job->cmd->conn = NULL;
    go_on(w, true);
}

static void on_timeout(struct env_timer *timer) { on_end(&CONTAINER_OF(timer, struct dealt_wait, timeout)->is, NULL); }
static void on_again(struct env_timer *timer) { go_on(CONTAINER_OF(timer, struct dealt_wait, again), false); }

static void on_answer(struct request *r)
{
    struct dealt_await *a = CONTAINER_OF(r, struct dealt_await, request);
    struct dealt_wait *w = a->wait;
    a->running = false;
    if (w->job->cmd->on_parts) resp_salt_ended(r);
    if (r->status != ST_OK) {
        resp_job_fail(w->job, r->status, r->err.text);
    } else if (w->woken_by == SIZE_MAX) {
        w->woken_by = (size_t)(a - w->awaits);
        w->job->after = MAX(w->job->after, r->consistency.got.ts);
    } else {
        gate_pass_on(w->job->door->gate, r); /* the first may have all that the job wants */
    }
    env_timer_start(&w->again, 0); /* not from here: the request is the gate's until this has returned */
}

void dealt_wait_begin(struct dealt_wait *w, struct resp_job *j, struct resp_cmd *cmd, const struct command_wait *asked)
{
    struct resp_door *d = cmd->door;
    *w = (struct dealt_wait){.job = j, .since_ns = env_now_ns(d->env), .pause_ns = PAUSE_MIN_NS, .woken_by = SIZE_MAX};
    w->is = (struct resp_block){.asked = asked->asked, .end = on_end, .abandon = on_abandon};
    env_timer_init(d->loop, &w->again, on_again);
    env_timer_init(d->loop, &w->timeout, on_timeout);
    cmd->conn->block = &w->is;
    if (!asked->asked) return;
    d->stats.blocked++;
    if (asked->ms != 0) env_timer_start(&w->timeout, (uint64_t)MIN(asked->ms, BLOCK_MS_MAX) * NS_PER_MS);
}

void dealt_wait_moment(struct dealt_wait *w)
{
    w->job->waiting = true;
    env_timer_start(&w->again, w->pause_ns);
    w->pause_ns = MIN(2 * w->pause_ns, PAUSE_MAX_NS);
}

void dealt_wait_for(struct dealt_wait *w, size_t count, void (*fill)(struct resp_job *j, size_t at, struct request *r))
{
    ASSERT(w->awaits == NULL && count != 0);
    w->job->waiting = true;
    w->pause_ns = PAUSE_MIN_NS;
    w->awaits = mem_zalloc(count * sizeof *w->awaits);
    w->count = count;
    w->woken_by = SIZE_MAX;
    for (size_t i = 0; i < count; i++) {
        struct dealt_await *a = &w->awaits[i];
        a->wait = w;
        a->running = true;
        fill(w->job, i, &a->request);
        a->request.kind = REQUEST_AWAIT;
        a->request.table = w->job->table;
        a->request.since_ns = w->since_ns;
        a->request.done = on_answer;
        gate_submit(w->job->door->gate, &a->request);
    }
}

void dealt_wait_end(struct dealt_wait *w)
{
    struct resp_cmd *cmd = w->job->cmd;
    ASSERT(!w->job->waiting);
    stop_waiting(w);
    env_timer_stop(&w->timeout);
    if (w->is.asked) cmd->door->stats.blocked--;
    if (cmd->conn != NULL) cmd->conn->block = NULL;
}
