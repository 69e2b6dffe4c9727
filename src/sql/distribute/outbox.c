/* outbox.c - the producer of an exchange: runs its input in a fiber, and queues frames of rows for each consumer.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The fiber waits while a consumer's queue is full. But that consumer may be waiting for the worker of another one, who
 * is waiting for us. So while any consumer starves the fiber goes on, and full queues overflow to disk.
 *
 * The fiber computes away from the loop. Then the queues' `filling` is its own, and all else of them is the loop's. */
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "env/fiber_away.h"
#include "env/stall.h"
#include "sql/catalog/txn/usage.h"
#include "sql/distribute/distribute_internal.h"

#define RESEND_AFTER_NS (300 * NS_PER_MS) /* a frame that was sent later than this is probably on its way */
#define OVERFLOW_FOR_NS (50 * NS_PER_MS)  /* after a starving consumer was served */
#define KEYS_AWAITED_NS (2 * NS_PER_S)    /* a consumer may be waiting for another one, who is waiting for us */
#define POLL_NS         (200 * NS_PER_MS)

enum { FRAMES_IN_MEMORY = 3, FRAME_BYTES_MIN = 16 << 10, FRAME_BYTES_MAX = 128 << 10, ENCODED_BYTES = 2 << 10 };

struct queued_frame {
    struct link link;
    struct buf rows;
    struct spill_block block; /* if its `bytes` is not 0, the rows are there, and `rows` may be empty */
    uint64_t checksum;        /* of this frame and those before it, if the query is repeatable */
    bool last;
};

struct queue {
    struct outbox *outbox;
    struct buf filling;
    struct list frames;
    struct list taken; /* frames that are kept for a consumer who starts again */
    uint64_t made_checksum, taken_checksum, asked_checksum;
    size_t frame_count;
    uint32_t sequence; /* of the first frame */
    uint64_t sent_ns;  /* 0: the first frame has not been sent */
    struct message request;
    struct buf wanted_keys; /* the body of its first request, until the input starts */
    bool has_called, asked, starving, loading, closed;
};

struct outbox {
    struct task *task;
    const struct plan *plan;
    struct queue *queues;
    size_t queue_count, open_count, frame_bytes;
    bool started, cancelled;
    bool keeps_frames;         /* all of them, on disk */
    struct sql_worker *worker; /* while the fiber runs */
    struct fiber *fiber;       /* the same */
    struct fiber *waiter;
    uint64_t overflow_until_ns;
    struct spill_file file;
};

struct outbox *outbox_new(struct task *task, const struct plan *exchange)
{
    struct outbox *outbox = ARENA_NEW(&task->shipped.arena, struct outbox);
    size_t count = exchange->exchange == EXCHANGE_GATHER ? 1 : task->assignment.worker_count;
    *outbox = (struct outbox){task,  exchange, ARENA_ARRAY(&task->shipped.arena, struct queue, count),
                              count, count,    MIN(MAX(4 * FRAME_BYTES_MAX / count, FRAME_BYTES_MIN), FRAME_BYTES_MAX)};
    outbox->keeps_frames = task->assignment.is_repeatable && exchange->exchange != EXCHANGE_GATHER;
    for (size_t i = 0; i < count; i++) {
        outbox->queues[i].outbox = outbox;
        list_init(&outbox->queues[i].frames);
        list_init(&outbox->queues[i].taken);
    }
    return outbox;
}

static void wake(struct outbox *outbox)
{
    if (outbox->waiter != NULL) fiber_wake(outbox->waiter);
}

void outbox_cancel(struct outbox *outbox)
{
    outbox->cancelled = true;
    if (outbox->worker != NULL) worker_cancel(outbox->worker);
    wake(outbox);
}

/* ---- queues ---- */

static struct queued_frame *first_frame(struct queue *queue)
{
    return queue->frame_count != 0 ? CONTAINER_OF(list_first(&queue->frames), struct queued_frame, link) : NULL;
}

static void drop_first_frame(struct queue *queue)
{
    struct queued_frame *frame = CONTAINER_OF(list_pop_front(&queue->frames), struct queued_frame, link);
    buf_deinit(&frame->rows);
    frame->rows = (struct buf){0};
    queue->taken_checksum = frame->checksum;
    if (queue->outbox->keeps_frames) list_push_back(&queue->taken, &frame->link);
    else mem_free(frame);
    queue->frame_count--;
    queue->sequence++;
    queue->sent_ns = 0;
}

static struct queued_frame *add_frame(struct queue *queue)
{
    struct queued_frame *frame = mem_zalloc(sizeof *frame);
    frame->rows = queue->filling;
    if (queue->outbox->task->assignment.is_repeatable)
        frame->checksum = queue->made_checksum = hash64(buf_view(&frame->rows), queue->made_checksum);
    queue->filling = (struct buf){0};
    list_push_back(&queue->frames, &frame->link);
    queue->frame_count++;
    return frame;
}

static void queue_taken_frames(struct queue *queue)
{
    while (!list_empty(&queue->frames)) list_push_back(&queue->taken, list_pop_front(&queue->frames));
    for (queue->frame_count = 0; !list_empty(&queue->taken); queue->frame_count++)
        list_push_back(&queue->frames, list_pop_front(&queue->taken));
}

void outbox_rewind(struct outbox *outbox, size_t consumer)
{
    if (!outbox->keeps_frames) return;
    struct queue *queue = &outbox->queues[consumer];
    if (!MUTATION("moved_worker_misses_taken_frames")) queue_taken_frames(queue);
    queue->sequence = 0;
    queue->sent_ns = queue->taken_checksum = 0;
    queue->asked = queue->starving = false;
}

void outbox_free(struct outbox *outbox)
{
    outbox->keeps_frames = false;
    for (struct queue *queue = outbox->queues; queue < outbox->queues + outbox->queue_count; queue++) {
        queue_taken_frames(queue);
        while (queue->frame_count != 0) drop_first_frame(queue);
        buf_deinit(&queue->filling);
        buf_deinit(&queue->wanted_keys);
    }
    spill_file_clear(outbox->task->service->data, &outbox->file);
}

static void send_if_asked(struct queue *queue);

static void fail_task(struct task *task, const struct sql_error *error)
{
    if (task->failed) return;
    task->failed = true;
    task->error = *error;
    for (size_t i = 0; i < task->shipped.plan.operator_count; i++) {
        struct outbox *outbox = task->outboxes[i];
        for (size_t q = 0; outbox != NULL && q < outbox->queue_count; q++) send_if_asked(&outbox->queues[q]);
        if (outbox != NULL) outbox_cancel(outbox);
    }
}

static void load_first_frame(void *context)
{
    struct queue *queue = context;
    struct task *task = queue->outbox->task;
    struct queued_frame *frame = first_frame(queue); /* also after a rewind there is one */
    struct sql_error error;
    if (frame->rows.n < frame->block.bytes &&
        !spill_read(task->service->data, &queue->outbox->file, frame->block, &frame->rows, &error))
        fail_task(task, &error);
    queue->loading = false;
    send_if_asked(queue);
    task_unref(task);
}

/* Drops the frames that the consumer has, perhaps from a worker that was lost. False until the next one is the first. */
static bool catch_up(struct queue *queue)
{
    bool has_ended = false;
    for (; queue->sequence < queue->request.sequence && queue->frame_count != 0; drop_first_frame(queue))
        has_ended = first_frame(queue)->last;
    if (!has_ended && queue->sequence != queue->request.sequence) return false;
    if (!has_ended && queue->taken_checksum == queue->asked_checksum) return true;
    struct sql_error error;
    sql_error_set(&error, "40001", "a part of the query ran again after its node was lost, and gave other rows");
    fail_task(queue->outbox->task, &error);
    return false;
}

static void put_work(const struct task *task, struct buf *out)
{
    struct request_work work = task->work;
    for (size_t i = 0; i < task->shipped.plan.operator_count; i++)
        if (task->outboxes[i] != NULL && task->outboxes[i]->worker != NULL)
            request_work_add(&work, (struct request_work){}, usage_work(&task->outboxes[i]->worker->runtime));
    for (size_t i = 0; i < WORK_COUNTS; i++) buf_put_u64(out, work.of[i]);
}

static void send_if_asked(struct queue *queue)
{
    struct outbox *outbox = queue->outbox;
    struct task *task = outbox->task;
    if (queue->asked && task->failed) service_answer_failure(task->service, &queue->request, &task->error);
    if (!queue->asked || queue->loading || task->failed || outbox->cancelled) return;
    bool is_repeatable = task->assignment.is_repeatable;
    if (is_repeatable && !catch_up(queue)) return;
    if (queue->frame_count == 0 && !is_repeatable && !fiber_is_away(outbox->fiber) &&
        queue->filling.n >= (queue->starving ? 1 : FRAME_BYTES_MIN))
        add_frame(queue);
    struct queued_frame *frame = first_frame(queue);
    if (frame == NULL) return;
    if (frame->rows.n < frame->block.bytes) {
        queue->loading = true;
        task->references++;
        data_spawn(task->service->data, load_first_frame, queue);
        return;
    }
    size_t rows_bytes = frame->rows.n;
    if (outbox->plan->exchange == EXCHANGE_GATHER) put_work(task, &frame->rows);
    service_answer(task->service, &queue->request, frame->last ? MESSAGE_LAST_ROWS : MESSAGE_ROWS,
                   buf_view(&frame->rows));
    frame->rows.n = rows_bytes;
    if (task->counts != NULL && queue->sent_ns == 0 && queue->request.peer.node_id != service_node_id(task->service))
        task->counts[outbox->plan->number].sent_bytes += frame->rows.n;
    queue->sent_ns = service_clock_ns(task->service) | 1;
    if (queue->starving) outbox->overflow_until_ns = queue->sent_ns + OVERFLOW_FOR_NS;
    queue->asked = queue->starving = false;
}

/* ---- the fiber ---- */

struct producer {
    struct outbox *outbox;
    struct execution execution;
    struct arena arena, scratch;
    struct sql_error error;
    uint8_t *worker_of_hash; /* of a shuffle */
    struct buf encoded;      /* rows that go to every consumer */
    bool is_wanted;          /* by any consumer, when the fiber was last on the loop */
};

static void send_what_is_asked(struct execution *execution)
{
    struct producer *producer = CONTAINER_OF(execution, struct producer, execution);
    struct outbox *outbox = producer->outbox;
    for (size_t i = 0; i < outbox->queue_count; i++) send_if_asked(&outbox->queues[i]);
    producer->is_wanted = outbox->open_count != 0;
}

static bool may_overflow(const struct outbox *outbox)
{
    for (size_t i = 0; i < outbox->queue_count; i++)
        if (outbox->queues[i].starving && outbox->queues[i].frame_count == 0) return true;
    return service_clock_ns(outbox->task->service) < outbox->overflow_until_ns;
}

/* The frame joins the queue only afterwards, so that it is not sent while it is being written. */
static bool overflow(struct producer *producer, struct queue *queue)
{
    struct task *task = producer->outbox->task;
    struct buf rows = queue->filling;
    struct spill_block block;
    queue->filling = (struct buf){0};
    spill_file_count_for(&producer->outbox->file, producer->outbox->worker->runtime.data);
    bool ok = spill_write(task->service->data, &producer->outbox->file, buf_view(&rows), &block, &producer->error);
    queue->filling = rows;
    if (!ok) return false;
    struct queued_frame *frame = add_frame(queue);
    frame->block = block;
    if (queue->frame_count > FRAMES_IN_MEMORY || !producer->outbox->keeps_frames) {
        buf_deinit(&frame->rows);
        frame->rows = (struct buf){0};
    }
    if (task->counts != NULL) task->counts[producer->outbox->plan->number].spilled_bytes += block.bytes;
    return true;
}

static bool pass_on(struct producer *producer, struct queue *queue)
{
    struct outbox *outbox = producer->outbox;
    struct env_worker *worker = fiber_return_to_loop();
    while (queue->filling.n >= outbox->frame_bytes && !queue->closed) {
        if (queue->frame_count < FRAMES_IN_MEMORY && !outbox->keeps_frames) {
            add_frame(queue);
        } else if (outbox->keeps_frames || may_overflow(outbox)) {
            if (!overflow(producer, queue)) return false;
        } else {
            outbox->waiter = fiber_current();
            fiber_suspend_for(POLL_NS);
            outbox->waiter = NULL;
            if (!evaluator_poll(&producer->execution.evaluator)) return false;
        }
    }
    if (queue->closed) buf_clear(&queue->filling);
    send_what_is_asked(&producer->execution);
    fiber_leave_loop(worker);
    return true;
}

static void map_hashes(struct producer *producer)
{
    const struct assignment *assignment = &producer->outbox->task->assignment;
    const struct share *share = assignment_share(assignment, false, producer->outbox->plan->group_oid);
    size_t count = share != NULL ? share->piece_count : assignment->worker_count;
    producer->worker_of_hash = arena_alloc(&producer->arena, PLACEMENT_HASHES);
    for (size_t i = count, end = PLACEMENT_HASHES; i-- > 0;) {
        size_t first = share == NULL ? i * PLACEMENT_HASHES / count : i != 0 ? get_be16(share->pieces[i].bytes.p) : 0;
        memset(producer->worker_of_hash + first, share != NULL ? share->pieces[i].worker : (int)i, end - first);
        end = first;
    }
}

static bool hash_rows(struct producer *producer, const struct batch *batch, uint64_t *hashes)
{
    struct expr_list keys = producer->outbox->plan->exprs;
    for (size_t k = 0; k < keys.count; k++) {
        enum representation representation = type_representation(keys.items[k]->type);
        const struct value *column;
        if (!expr_eval(&producer->execution.evaluator, keys.items[k], batch, &producer->scratch, &column)) return false;
        for (size_t r = 0; r < batch->count; r++) hashes[r] = value_hash_as(representation, column[r], hashes[r]);
    }
    return true;
}

static bool shuffle_rows(struct producer *producer, const struct batch *batch)
{
    struct outbox *outbox = producer->outbox;
    size_t width = outbox->plan->width;
    arena_reset(&producer->scratch);
    struct value *row = ARENA_ARRAY(&producer->scratch, struct value, width);
    uint64_t *hashes = ARENA_ARRAY(&producer->scratch, uint64_t, batch->count);
    if (!hash_rows(producer, batch, hashes)) return false;
    for (size_t r = 0; r < batch->count; r++) {
        struct queue *queue = &outbox->queues[producer->worker_of_hash[placement_hash_of(hashes[r])]];
        batch_read_row(batch->columns, width, r, row);
        row_bytes_put(row, width, &queue->filling);
        if (queue->filling.n >= outbox->frame_bytes && !pass_on(producer, queue)) return false;
    }
    return true;
}

/* Of a gather or a broadcast. A row is encoded once, however many consumers it has. */
static bool send_rows_to_all(struct producer *producer, const struct batch *batch)
{
    struct outbox *outbox = producer->outbox;
    size_t bytes_wanted = outbox->task->assignment.is_repeatable ? 1 : ENCODED_BYTES; /* wherever the batches end */
    for (size_t r = 0; r < batch->count;) {
        buf_clear(&producer->encoded);
        r = row_bytes_put_batch(batch, outbox->plan->width, r, bytes_wanted, &producer->encoded);
        for (struct queue *queue = outbox->queues; queue < outbox->queues + outbox->queue_count; queue++) {
            buf_put_bytes(&queue->filling, buf_view(&producer->encoded));
            if (queue->filling.n >= outbox->frame_bytes && !pass_on(producer, queue)) return false;
        }
    }
    return true;
}

static bool queue_rows(struct producer *producer, const struct batch *batch)
{
    if (!(producer->worker_of_hash != NULL ? shuffle_rows : send_rows_to_all)(producer, batch)) return false;
    if (!fiber_is_away(producer->outbox->fiber)) send_what_is_asked(&producer->execution);
    return true;
}

static bool awaits_keys(const struct outbox *outbox)
{
    bool some_silent = false;
    for (const struct queue *queue = outbox->queues; queue < outbox->queues + outbox->queue_count; queue++) {
        if (!queue->closed && queue->has_called && queue->wanted_keys.n == 0) return false;
        some_silent |= !queue->closed && !queue->has_called;
    }
    return some_silent;
}

/* If the first consumers have sent keys, the others probably will. */
static bool filter_input(struct producer *producer)
{
    struct outbox *outbox = producer->outbox;
    uint64_t end_ns = service_clock_ns(outbox->task->service) + KEYS_AWAITED_NS;
    while (awaits_keys(outbox) && service_clock_ns(outbox->task->service) < end_ns) {
        outbox->waiter = fiber_current();
        fiber_suspend_for(POLL_NS);
        outbox->waiter = NULL;
        if (!evaluator_poll(&producer->execution.evaluator)) return false;
    }
    struct bytes bodies[WORKERS_MAX];
    size_t count = 0;
    for (struct queue *queue = outbox->queues; queue < outbox->queues + outbox->queue_count; queue++) {
        queue->has_called = true;
        if (!queue->closed) bodies[count++] = buf_view(&queue->wanted_keys);
    }
    bool ok = wanted_keys_apply(&producer->execution, outbox->plan, bodies, count);
    for (size_t i = 0; i < outbox->queue_count; i++) buf_deinit(&outbox->queues[i].wanted_keys);
    return ok;
}

static bool run_input(struct producer *producer)
{
    struct outbox *outbox = producer->outbox;
    if (!filter_input(producer)) return false;
    if (outbox->plan->exchange == EXCHANGE_SHUFFLE) map_hashes(producer);
    for (struct batch batch = {.count = 1}; batch.count != 0 && producer->is_wanted;)
        if (!exec_pull(&producer->execution, outbox->plan->inputs[0], BATCH_ROWS, &batch) ||
            (batch.count != 0 && !queue_rows(producer, &batch)))
            return false;
    fiber_return_to_loop();
    for (struct queue *queue = outbox->queues; queue < outbox->queues + outbox->queue_count; queue++) {
        if (outbox->keeps_frames && queue->filling.n != 0 && !overflow(producer, queue)) return false;
        add_frame(queue)->last = true;
        send_if_asked(queue);
    }
    return true;
}

/* Tells the producers of the exchanges that this fragment reads, or never came to read, to keep no more rows for it. */
static void close_inputs(struct task *task, const struct plan *plan)
{
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan *input = plan->inputs[i];
        for (size_t w = 0; input->kind == PLAN_EXCHANGE && w < task->assignment.worker_count; w++)
            service_send(task->service,
                         &(struct message){MESSAGE_CLOSE, task->query_id, (uint32_t)input->number, task->worker,
                                           (uint16_t)w, .peer = task->assignment.workers[w]});
        if (input->kind != PLAN_EXCHANGE) close_inputs(task, input);
    }
}

static void produce(void *context)
{
    stall_label("sql-stage");
    struct outbox *outbox = context;
    struct task *task = outbox->task;
    struct producer producer = {outbox, .is_wanted = outbox->open_count != 0};
    struct execution *execution = &producer.execution;
    outbox->worker = worker_new(task->service->engine, &task->setup, &task->notices);
    execution_init(execution, &outbox->worker->runtime, &task->shipped.plan, 0, &producer.arena);
    usage_begin_work(execution->runtime);
    execution->task = task;
    execution->counts = task->counts;
    execution->evaluator.context = runtime_local_context(execution->runtime, NULL, &producer.error);
    execution->worker = task->counts == NULL ? task->service->worker : NULL; /* the loop reads the counts */
    execution->on_return = send_what_is_asked;
    outbox->fiber = fiber_current();
    bool ok = !outbox->cancelled && run_input(&producer);
    fiber_return_to_loop();
    if (ok && !task->assignment.is_repeatable) close_inputs(task, outbox->plan);
    if (!ok && !outbox->cancelled) fail_task(task, &producer.error);
    execution->worker = NULL;
    execution_deinit(execution);
    buf_deinit(&producer.encoded);
    arena_deinit(&producer.scratch);
    arena_deinit(&producer.arena);
    request_work_add(&task->work, (struct request_work){}, usage_work(&outbox->worker->runtime));
    worker_free(outbox->worker);
    outbox->worker = NULL;
    outbox->fiber = NULL;
    task_unref(task);
}

/* ---- requests ---- */

static void on_pull(struct queue *queue, const struct message *message)
{
    struct query_service *service = queue->outbox->task->service;
    bool is_repeatable = queue->outbox->task->assignment.is_repeatable;
    if (message->sequence == queue->sequence + 1 && queue->sent_ns != 0) drop_first_frame(queue);
    if (message->sequence < queue->sequence || (message->sequence > queue->sequence && !is_repeatable))
        return; /* a late copy of an earlier request */
    struct reader body = reader_of(message->body);
    if (is_repeatable) queue->asked_checksum = reader_u64(&body);
    else if (!queue->has_called) buf_put_bytes(&queue->wanted_keys, message->body);
    queue->has_called = true;
    queue->request = *message;
    queue->asked = queue->sent_ns == 0 || service_clock_ns(service) >= queue->sent_ns + RESEND_AFTER_NS;
    queue->starving = message->kind == MESSAGE_STARVED && queue->sent_ns == 0;
    if (message->kind == MESSAGE_STARVED) service_answer(service, message, MESSAGE_BUSY, (struct bytes){0});
    send_if_asked(queue);
}

void outbox_receive(struct outbox *outbox, const struct message *message)
{
    if (message->consumer >= outbox->queue_count || outbox->queues[message->consumer].closed) return;
    if (outbox->keeps_frames &&
        !worker_address_equal(message->peer, outbox->task->assignment.workers[message->consumer]))
        return; /* it has moved; or it asks again when we have heard so */
    struct queue *queue = &outbox->queues[message->consumer];
    if (message->kind == MESSAGE_CLOSE) {
        queue->closed = true;
        queue->asked = queue->starving = false;
        outbox->open_count--;
    } else {
        on_pull(queue, message);
    }
    wake(outbox);
    if (outbox->started || (queue->closed && outbox->open_count != 0)) return;
    outbox->started = true;
    outbox->task->references++;
    data_spawn(outbox->task->service->data, produce, outbox);
}
