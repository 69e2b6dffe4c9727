/* intake.c - back-pressure on a client's input that does not deadlock with the client.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Whether a client reads is found by looking at the stream's queue from time to time, so front ends need not say what they wait for.
 * Patience is counted in those looks, and not by the clock: a node that was itself paused blames no client. */
#include "wire/intake.h"

#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/units.h"

#define LOOK_NS       (50 * NS_PER_MS)
#define DRAIN_POLL_NS (5 * NS_PER_MS) /* a stream whose input has ended no longer says that it has drained */
#define QUIET_NS      (250 * NS_PER_MS)

enum { PIECE_BYTES = 64 << 10 };

struct piece {
    struct link link;
    struct buf data;
};

struct intake {
    struct env_stream *stream;
    const struct env_stream_events *events;
    void *ctx;
    struct budget_share *budget;
    struct budget_holder holder;
    struct env_timer timer;
    struct list backlog; /* struct piece */
    size_t backlog_bytes;
    size_t queued_seen;      /* output, at the last look */
    unsigned looks_at_bound; /* since the client last took output */
    uint64_t active_ns;
    char *overflow;
    unsigned quiet_looks, drained_looks; /* after an overflow: without input, in a row; and without queued output */
    bool is_overflow_told;
    bool is_paused, is_stream_paused;
    bool is_stuck; /* the client took none of its output between the last two looks */
    enum { INPUT_OPEN, INPUT_END_HELD, INPUT_END_TOLD } input;
};

static uint64_t now_ns(const struct intake *in) { return env_now_ns(env_loop_env(in->stream->loop)); }
static bool has_room(const struct intake *in) { return budget_used(in->budget) < budget_limit(in->budget) / 4 * 3; }
static bool polls_output(const struct intake *in) { return in->overflow != NULL || in->input == INPUT_END_HELD; }

static bool can_deliver(const struct intake *in)
{
    return !in->is_paused && in->overflow == NULL && (in->backlog_bytes != 0 || in->input == INPUT_END_HELD);
}

/* Makes the stream and the timer follow the state. */
static void update(struct intake *in)
{
    if (in->input == INPUT_END_TOLD) return;
    bool reads = in->overflow != NULL || (in->is_paused ? in->is_stuck && has_room(in) : in->backlog_bytes == 0);
    if (in->input == INPUT_OPEN && reads == in->is_stream_paused) {
        in->is_stream_paused = !reads;
        (reads ? env_stream_resume : env_stream_pause)(in->stream);
    }
    if (can_deliver(in)) env_timer_start(&in->timer, 0);
    else if (!in->is_paused && !polls_output(in)) env_timer_stop(&in->timer);
    else if (in->timer.due_ns == 0) env_timer_start(&in->timer, polls_output(in) ? DRAIN_POLL_NS : LOOK_NS);
}

/* ---- the backlog ---- */

static void keep(struct intake *in, struct bytes data)
{
    in->backlog_bytes += data.n;
    in->active_ns = now_ns(in);
    while (data.n != 0) {
        struct link *last = list_last(&in->backlog);
        struct piece *piece = last != NULL ? CONTAINER_OF(last, struct piece, link) : NULL;
        if (piece == NULL || piece->data.n == PIECE_BYTES) {
            piece = mem_zalloc(sizeof *piece);
            list_push_back(&in->backlog, &piece->link);
        }
        size_t size = MIN(data.n, PIECE_BYTES - piece->data.n);
        buf_put(&piece->data, data.p, size);
        data = bytes_of(data.p + size, data.n - size);
    }
    budget_hold(in->budget, &in->holder, in->backlog_bytes);
}

static struct buf take_piece(struct intake *in)
{
    struct link *first = list_pop_front(&in->backlog);
    ASSERT(first != NULL);
    struct piece *piece = CONTAINER_OF(first, struct piece, link);
    struct buf data = piece->data;
    mem_free(piece);
    in->backlog_bytes -= data.n;
    return data;
}

static void discard_backlog(struct intake *in)
{
    while (in->backlog_bytes != 0) {
        struct buf data = take_piece(in);
        buf_deinit(&data);
    }
    budget_hold(in->budget, &in->holder, 0);
}

static void overflow(struct intake *in)
{
    char limit[32], why[200];
    ASSERT(in->overflow == NULL);
    format_size(budget_limit(in->budget), limit, sizeof limit);
    snprintf(why, sizeof why,
             "the pipeline does not fit in client-memory (%s): read answers while sending, or send less at a time",
             limit);
    diag(DIAG_WARN, "client.pipeline_overflow peer=%s bytes=%zu", env_stream_peer(in->stream), in->backlog_bytes);
    in->overflow = mem_strdup(why);
    in->active_ns = now_ns(in);
    discard_backlog(in);
    update(in);
}

static void on_evict(struct budget_holder *holder, const char *why)
{
    overflow(CONTAINER_OF(holder, struct intake, holder));
}

/* ---- events: each calls the front end last, as that may free the intake ---- */

static void tell_end(struct intake *in, enum status st, const char *text)
{
    in->input = INPUT_END_TOLD;
    discard_backlog(in);
    env_timer_stop(&in->timer);
    in->events->closed(in->stream, in->ctx, st, text);
}

static void deliver_piece(struct intake *in)
{
    struct buf data = take_piece(in);
    budget_hold(in->budget, &in->holder, in->backlog_bytes);
    update(in);
    in->events->data(in->stream, in->ctx, buf_view(&data));
    buf_deinit(&data);
}

/* Input that reaches a closed socket resets the connection, which loses the answers that the kernel has yet to send. So the front end
 * hears of an overflow only when the client reads and has stopped sending, or seems never to stop. */
static void count_toward_telling(struct intake *in)
{
    in->quiet_looks++;
    in->drained_looks++;
    if (in->quiet_looks >= QUIET_NS / DRAIN_POLL_NS || in->drained_looks >= INTAKE_PATIENCE_NS / DRAIN_POLL_NS)
        in->is_overflow_told = true;
}

static void look_at_output(struct intake *in)
{
    size_t queued = env_stream_queued(in->stream);
    in->is_stuck = queued != 0 && queued == in->queued_seen;
    in->queued_seen = queued;
    /* Without a backlog, nothing shows that the client has more to send: others have filled the budget. */
    bool is_at_bound = in->input == INPUT_OPEN && in->backlog_bytes != 0 && !has_room(in);
    in->looks_at_bound = in->is_stuck ? in->looks_at_bound + is_at_bound : 0;
    if (is_at_bound && in->looks_at_bound >= INTAKE_PATIENCE_NS / LOOK_NS) overflow(in);
    if (in->overflow != NULL && queued == 0) count_toward_telling(in);
    update(in);
    if (queued == 0 && polls_output(in)) in->events->drained(in->stream, in->ctx);
}

static void on_timer(struct env_timer *timer)
{
    struct intake *in = CONTAINER_OF(timer, struct intake, timer);
    if (!can_deliver(in)) look_at_output(in);
    else if (in->backlog_bytes != 0) deliver_piece(in);
    else tell_end(in, ST_OK, "closed by the other side");
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct intake *in = ctx;
    in->quiet_looks = 0;
    if (in->overflow != NULL) return;
    if (!in->is_paused && in->backlog_bytes == 0) {
        in->events->data(stream, in->ctx, data);
        return;
    }
    keep(in, data);
    update(in);
}

static void on_drained(struct env_stream *stream, void *ctx)
{
    struct intake *in = ctx;
    in->is_stuck = false;
    in->queued_seen = 0;
    update(in);
    in->events->drained(stream, in->ctx);
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    struct intake *in = ctx;
    if (st != ST_OK || (in->backlog_bytes == 0 && in->overflow == NULL)) {
        tell_end(in, st, text);
        return;
    }
    in->input = INPUT_END_HELD;
    update(in);
}

/* ---- the interface ---- */

struct intake *intake_new(struct env_stream *stream, struct budget_share *budget,
                          const struct env_stream_events *events, void *ctx)
{
    static const struct env_stream_events own = {.data = on_data, .drained = on_drained, .closed = on_closed};
    struct intake *in = mem_alloc(sizeof *in);
    *in = (struct intake){.stream = stream, .events = events, .ctx = ctx, .budget = budget, .holder.evict = on_evict};
    list_init(&in->backlog);
    env_timer_init(stream->loop, &in->timer, on_timer);
    env_stream_set_events(stream, &own, in);
    return in;
}

void intake_free(struct intake *in)
{
    if (in == NULL) return;
    discard_backlog(in);
    env_timer_stop(&in->timer);
    mem_free(in->overflow);
    mem_free(in);
}

void intake_set_paused(struct intake *in, bool paused)
{
    if (paused == in->is_paused) return;
    in->is_paused = paused;
    in->is_stuck = false;
    in->queued_seen = 0;
    update(in);
}

void *intake_context(const struct intake *in) { return in->ctx; }
bool intake_is_paused(const struct intake *in) { return in->is_paused; }
size_t intake_backlog_bytes(const struct intake *in) { return in->backlog_bytes; }
uint64_t intake_active_ns(const struct intake *in) { return in->active_ns; }
const char *intake_overflow(const struct intake *in) { return in->is_overflow_told ? in->overflow : NULL; }
