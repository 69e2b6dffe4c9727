/* inbox.c - the consumer of an exchange: asks each producer for one numbered frame at a time.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "env/fiber_times.h"
#include "sql/distribute/distribute_internal.h"

#define FIRST_PATIENCE_NS (25 * NS_PER_MS)
#define PATIENCE_MAX_NS   (200 * NS_PER_MS)

/* A producer is lost after so many requests without an answer. Counting them, and not time, discounts our own stalls. */
enum { UNANSWERED_MAX = 50, UNANSWERED_IF_DOWN = 5, UNANSWERED_IF_REPEATABLE = 150 };

struct stream {
    uint64_t checksum; /* of the frames so far, if the query is repeatable */
    uint32_t sequence; /* of the next frame to arrive */
    bool has_arrived, last_arrived;
    struct buf arrived, current;
    struct reader unread; /* of `current` */
    unsigned unanswered;
    struct request_work work; /* that its worker has reported */
};

struct inbox {
    struct listener listener;
    struct exec_operator *op;
    struct query_service *service;
    const struct assignment *assignment;
    uint16_t consumer;
    struct stream streams[WORKERS_MAX];
    size_t stream_count, turn;
    struct row_merger merger;
    struct fiber *waiter;
    bool failed;
    struct sql_error error;
};

static void ask(struct inbox *inbox, const struct stream *stream, enum message_kind kind, struct bytes body)
{
    size_t producer = (size_t)(stream - inbox->streams);
    uint8_t checksum[8];
    put_u64(checksum, stream->checksum);
    if (inbox->assignment->is_repeatable) body = bytes_of(checksum, sizeof checksum);
    service_send(inbox->service,
                 &(struct message){kind, inbox->listener.query_id, inbox->listener.exchange, inbox->consumer,
                                   (uint16_t)producer, stream->sequence, body, inbox->assignment->workers[producer]});
}

/* Counts the work that a frame for the gather reports, and gives its rows. A worker that has moved begins again at 0. */
static struct bytes take_work(struct inbox *inbox, struct stream *stream, struct bytes frame)
{
    if (inbox->op->plan->exchange != EXCHANGE_GATHER || frame.n < sizeof stream->work) return frame;
    struct request_work before = stream->work;
    frame.n -= sizeof stream->work;
    for (size_t i = 0; i < WORK_COUNTS; i++) stream->work.of[i] = MAX(before.of[i], get_u64(frame.p + frame.n + 8 * i));
    request_work_add(&inbox->op->execution->runtime->work, before, stream->work);
    return frame;
}

static void on_answer(struct listener *listener, const struct message *message)
{
    struct inbox *inbox = CONTAINER_OF(listener, struct inbox, listener);
    if (message->producer >= inbox->stream_count) return;
    struct stream *stream = &inbox->streams[message->producer];
    if (message->sequence != stream->sequence || stream->last_arrived) return;
    bool is_repeatable = inbox->assignment->is_repeatable;
    if (is_repeatable && (!worker_address_equal(message->peer, inbox->assignment->workers[message->producer]) ||
                          (message->kind == MESSAGE_FAILED && message->body.n == 0)))
        return; /* the gather moves a worker that is gone */
    stream->unanswered = 0;
    if (message->kind == MESSAGE_BUSY) return;
    if (message->kind == MESSAGE_FAILED) {
        if (!inbox->failed) failure_of(message, &inbox->error);
        inbox->failed = true;
    } else if (!stream->has_arrived) {
        struct bytes rows = take_work(inbox, stream, message->body);
        buf_clear(&stream->arrived);
        buf_put_bytes(&stream->arrived, rows);
        stream->has_arrived = true;
        stream->last_arrived = message->kind == MESSAGE_LAST_ROWS;
        stream->sequence++;
        if (is_repeatable) stream->checksum = hash64(rows, stream->checksum);
    }
    if (inbox->waiter != NULL) fiber_wake(inbox->waiter);
}

/* Whether it has rows to read. The next frame is asked for at once, so that it travels meanwhile. */
static bool is_ready(struct inbox *inbox, struct stream *stream)
{
    if (reader_left(&stream->unread) != 0 || !stream->has_arrived) return reader_left(&stream->unread) != 0;
    struct buf read = stream->current;
    stream->current = stream->arrived;
    stream->arrived = read;
    stream->has_arrived = false;
    stream->unread = reader_of(buf_view(&stream->current));
    if (!stream->last_arrived) ask(inbox, stream, MESSAGE_PULL, (struct bytes){0});
    return stream->current.n != 0;
}

static bool ask_again(struct inbox *inbox, struct stream *stream)
{
    if (stream->last_arrived || stream->has_arrived) return true;
    uint64_t node_id = inbox->assignment->workers[stream - inbox->streams].node_id;
    unsigned unanswered_max = inbox->assignment->is_repeatable              ? UNANSWERED_IF_REPEATABLE
                              : service_node_is_up(inbox->service, node_id) ? UNANSWERED_MAX
                                                                            : UNANSWERED_IF_DOWN;
    if (++stream->unanswered > unanswered_max) return fail_node_lost(node_id, exec_error(inbox->op));
    if (stream->unanswered > 2 && MUTATION("exchange_frame_loss_ignored")) stream->last_arrived = true;
    ask(inbox, stream, MESSAGE_STARVED, (struct bytes){0});
    return true;
}

/* Waits until one of `count` streams has rows, and takes turns among them. *out is NULL if all have ended. */
static bool wait_for_rows(struct inbox *inbox, struct stream *streams, size_t count, struct stream **out)
{
    uint64_t patience_ns = FIRST_PATIENCE_NS, due_ns = 0;
    exec_return_to_loop(inbox->op->execution);
    while (!inbox->failed) {
        bool ended = true;
        for (size_t i = 0; i < count; i++) {
            *out = &streams[(inbox->turn + i) % count];
            if (is_ready(inbox, *out)) return true;
            ended &= (*out)->last_arrived;
        }
        *out = NULL;
        if (ended) return true;
        uint64_t now_ns = service_clock_ns(inbox->service);
        for (size_t i = 0; due_ns != 0 && now_ns >= due_ns && i < count; i++)
            if (!ask_again(inbox, &streams[i])) return fail_for_worker(inbox->op);
        if (now_ns >= due_ns) {
            due_ns = now_ns + patience_ns;
            patience_ns = MIN(2 * patience_ns, PATIENCE_MAX_NS);
        }
        inbox->waiter = fiber_current();
        fiber_suspend_as(TIME_NODES, due_ns - now_ns);
        inbox->waiter = NULL;
        if (!evaluator_poll(exec_evaluator(inbox->op))) return false;
    }
    *exec_error(inbox->op) = inbox->error;
    return fail_for_worker(inbox->op);
}

static bool rows_malformed(struct inbox *inbox)
{
    return sql_fail(exec_error(inbox->op), "XX001", "rows from another node are malformed");
}

static bool read_row(void *context, size_t source, struct value *row, bool *out_found)
{
    struct inbox *inbox = context;
    struct stream *stream = &inbox->streams[source];
    if (reader_left(&stream->unread) == 0 && !wait_for_rows(inbox, stream, 1, &stream)) return false;
    *out_found = stream != NULL;
    return stream == NULL || row_bytes_get(&stream->unread, row, inbox->op->plan->width) || rows_malformed(inbox);
}

struct inbox *inbox_open(struct exec_operator *op, uint64_t query_id, const struct assignment *assignment,
                         uint16_t consumer, struct bytes wanted_keys)
{
    const struct plan *plan = op->plan;
    struct inbox *inbox = mem_zalloc(sizeof *inbox);
    inbox->listener = (struct listener){query_id, (uint32_t)plan->number, on_answer, consumer};
    inbox->op = op;
    inbox->service = exec_runtime(op)->engine->service;
    inbox->assignment = assignment;
    inbox->consumer = consumer;
    inbox->stream_count = assignment->worker_count;
    inbox->merger = (struct row_merger){row_order_of(op->execution->arena, plan->keys),
                                        plan->keys.count,
                                        plan->width,
                                        inbox->stream_count,
                                        read_row,
                                        inbox};
    service_listen(inbox->service, &inbox->listener);
    for (size_t i = 0; i < inbox->stream_count; i++) {
        ask(inbox, &inbox->streams[i], MESSAGE_PULL, wanted_keys);
    }
    return inbox;
}

bool inbox_next(struct inbox *inbox, size_t wanted, struct batch *out)
{
    struct exec_operator *op = inbox->op;
    struct stream *stream = NULL;
    if (op->plan->keys.count != 0) return row_merger_give(&inbox->merger, wanted, &op->scratch, out);
    for (size_t i = 0; i < inbox->stream_count; i++) /* the loop does not touch a frame that is being read */
        if (reader_left(&inbox->streams[i].unread) != 0) stream = &inbox->streams[i];
    if (inbox->assignment->is_repeatable && op->execution->task != NULL) { /* in an order that no timing changes */
        for (size_t i = 0; stream == NULL && i < inbox->stream_count; i++)
            if (!wait_for_rows(inbox, &inbox->streams[++inbox->turn % inbox->stream_count], 1, &stream)) return false;
    } else if (stream == NULL) {
        inbox->turn++;
        if (!wait_for_rows(inbox, inbox->streams, inbox->stream_count, &stream)) return false;
        for (size_t i = 0; i < inbox->stream_count; i++) is_ready(inbox, &inbox->streams[i]);
    }
    return stream == NULL || row_bytes_get_batch(&stream->unread, op->plan->width, wanted, &op->scratch, out) ||
           rows_malformed(inbox);
}

void inbox_close(struct inbox *inbox)
{
    if (inbox == NULL) return;
    service_stop_listening(inbox->service, &inbox->listener);
    for (size_t i = 0; i < inbox->stream_count; i++) {
        buf_deinit(&inbox->streams[i].arrived);
        buf_deinit(&inbox->streams[i].current);
    }
    row_merger_clear(&inbox->merger);
    mem_free(inbox);
}
