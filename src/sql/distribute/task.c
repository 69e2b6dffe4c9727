/* task.c - one worker's part of a distributed query, from MESSAGE_START until it is stopped or its gather falls silent.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESSAGE_START: plan_bytes_version u64 | flags u8 | struct session_setup | plan | assignment */
#include "base/mem.h"
#include "sql/distribute/distribute_internal.h"

#define EXPIRY_NS (10 * ALIVE_NS)

enum { TASKS_MAX = 1024 }; /* on one shard */

/* A shard has several workers of a query once it has taken over a lost one. */
static uint64_t task_key(uint64_t query_id, uint16_t worker) { return query_id + worker; }

void task_unref(struct task *task)
{
    if (--task->references != 0) return;
    for (size_t i = 0; task->outboxes != NULL && i < task->shipped.plan.operator_count; i++)
        if (task->outboxes[i] != NULL) outbox_free(task->outboxes[i]);
    shipped_plan_deinit(&task->shipped);
    buf_deinit(&task->start);
    buf_deinit(&task->notices);
    mem_free(task);
}

void task_stop(struct task *task)
{
    map_remove(&task->service->tasks, task_key(task->query_id, task->worker));
    env_timer_stop(&task->expiry);
    for (size_t i = 0; i < task->shipped.plan.operator_count; i++)
        if (task->outboxes[i] != NULL) outbox_cancel(task->outboxes[i]);
    task_unref(task);
}

static void on_expiry(struct env_timer *timer) { task_stop(CONTAINER_OF(timer, struct task, expiry)); }

static void get_setup(struct reader *in, struct session_setup *out)
{
    out->database_oid = reader_u32(in);
    out->database_table = reader_u32(in);
    out->snapshot = reader_u64(in);
    out->transaction_time_us = (int64_t)reader_u64(in);
    out->statement_time_us = (int64_t)reader_u64(in);
    out->extra_float_digits = (int32_t)reader_u32(in);
    out->memory_bytes_max = reader_u64(in);
    out->time_zone = reader_lp(in);
    out->style.dates = reader_u8(in);
    out->style.date_order = reader_u8(in);
    out->style.intervals = reader_u8(in);
    out->style.escapes_bytea = reader_u8(in) != 0;
    out->style.xml_is_document = reader_u8(in) != 0;
    out->user_id = reader_u64(in);
    out->edition = reader_u8(in);
}

static void add_outboxes(struct task *task, const struct plan *plan)
{
    if (plan->kind == PLAN_EXCHANGE && task->outboxes[plan->number] == NULL)
        task->outboxes[plan->number] = outbox_new(task, plan);
    for (size_t i = 0; i < plan->input_count; i++) add_outboxes(task, plan->inputs[i]);
}

static bool read_start(struct task *task, struct sql_error *err)
{
    struct reader in = reader_of(buf_view(&task->start));
    struct arena *arena = &task->shipped.arena;
    if (reader_u64(&in) != task->service->version) return fail_node_lost(service_node_id(task->service), err);
    uint8_t flags = reader_u8(&in);
    bool counts_wanted = (flags & START_WANTS_COUNTS) != 0;
    get_setup(&in, &task->setup);
    task->setup.spill_bytes_max = (flags & START_LIMITS_SPILL) != 0 ? reader_u64(&in) : UINT64_MAX;
    task->shipped.source_named = task->service->engine->callbacks->source_named;
    if (!plan_bytes_get(&in, &task->shipped) || !assignment_get(&in, arena, &task->assignment) ||
        task->worker >= task->assignment.worker_count)
        return sql_fail(err, "XX000", "a worker of a distributed query can't run the plan that it was sent");
    task->outboxes = ARENA_ARRAY(arena, struct outbox *, task->shipped.plan.operator_count);
    if (counts_wanted) task->counts = ARENA_ARRAY(arena, struct operator_counts, task->shipped.plan.operator_count);
    add_outboxes(task, task->shipped.plan.root);
    return true;
}

static struct task *start(struct query_service *service, const struct message *message, struct sql_error *err)
{
    if (service->tasks.count >= TASKS_MAX) {
        sql_error_set(err, "53000", "a shard can take part in at most %d distributed queries at a time", TASKS_MAX);
        return NULL;
    }
    struct task *task = mem_zalloc(sizeof *task);
    task->service = service;
    task->query_id = message->query_id;
    task->references = 1;
    task->worker = message->producer;
    buf_put_bytes(&task->start, message->body);
    if (!read_start(task, err)) {
        task_unref(task);
        return NULL;
    }
    env_timer_init(data_loop(service->data), &task->expiry, on_expiry);
    map_set(&service->tasks, task_key(task->query_id, task->worker), task);
    return task;
}

static void report(struct task *task, const struct message *request)
{
    struct buf body = {0};
    buf_put_lp(&body, buf_view(&task->notices));
    for (size_t i = 0; task->counts != NULL && i < task->shipped.plan.operator_count; i++) {
        buf_put_varint(&body, task->counts[i].rows);
        buf_put_varint(&body, task->counts[i].runs);
        buf_put_varint(&body, task->counts[i].time_ns);
        buf_put_varint(&body, task->counts[i].spilled_bytes);
        buf_put_varint(&body, task->counts[i].sent_bytes);
        buf_put_varint(&body, task->counts[i].segment_rows);
    }
    service_answer(task->service, request, MESSAGE_DONE, buf_view(&body));
    buf_deinit(&body);
}

static void follow_moves(struct task *task, const struct message *alive)
{
    struct assignment *known = &task->assignment, told = {0};
    struct reader in = reader_of(alive->body);
    if (!known->is_repeatable || !assignment_get_workers(&in, &told) || told.moves <= known->moves ||
        told.worker_count != known->worker_count)
        return;
    known->moves = told.moves;
    for (size_t w = 0; w < known->worker_count; w++) {
        if (worker_address_equal(known->workers[w], told.workers[w])) continue;
        known->workers[w] = told.workers[w];
        for (size_t i = 0; i < task->shipped.plan.operator_count; i++)
            if (task->outboxes[i] != NULL) outbox_rewind(task->outboxes[i], w);
    }
}

void task_deliver(struct query_service *service, const struct message *message)
{
    struct task *task = map_get(&service->tasks, task_key(message->query_id, message->producer));
    if (task == NULL) { /* it was stopped, or the node has restarted since */
        struct sql_error error;
        if (message->kind != MESSAGE_START) {
            service_answer(service, message, MESSAGE_FAILED, (struct bytes){0});
            return;
        }
        task = start(service, message, &error);
        if (task == NULL) service_answer_failure(service, message, &error);
        if (task == NULL) return;
    }
    bool has_outbox = message->exchange < task->shipped.plan.operator_count &&
                      task->outboxes[message->exchange] != NULL;
    if (message->exchange == NO_EXCHANGE) env_timer_start(&task->expiry, EXPIRY_NS);
    if (message->kind == MESSAGE_START) service_answer(service, message, MESSAGE_DONE, (struct bytes){0});
    else if (message->kind == MESSAGE_REPORT) report(task, message);
    else if (message->kind == MESSAGE_ALIVE) follow_moves(task, message);
    else if (message->kind == MESSAGE_STOP) task_stop(task);
    else if (has_outbox) outbox_receive(task->outboxes[message->exchange], message);
}

struct table_share task_share_of_scan(const struct task *task, const struct scan *scan, struct arena *arena)
{
    const struct share *share = assignment_share(&task->assignment, false, share_id_of(scan));
    struct data_range *ranges = ARENA_ARRAY(arena, struct data_range, share->piece_count);
    size_t count = 0;
    for (size_t i = 0; i < share->piece_count; i++) {
        if (share->pieces[i].worker != task->worker) continue;
        /* A scan of segments asks for the changes of each range, so neighbouring pieces become one. */
        bool joins_last = scan_is_cached(scan) && i != 0 && share->pieces[i - 1].worker == task->worker;
        if (!joins_last) ranges[count++].lo = share->pieces[i].bytes;
        ranges[count - 1].hi = i + 1 < share->piece_count ? share->pieces[i + 1].bytes : (struct bytes){0};
    }
    return (struct table_share){ranges, count};
}

struct split *task_splits(const struct task *task, const struct plan *source, struct arena *arena, size_t *out_count)
{
    const struct share *share = assignment_share(&task->assignment, true, (uint32_t)source->number);
    struct split *splits = ARENA_ARRAY(arena, struct split, share->piece_count);
    for (size_t i = 0; i < share->piece_count; i++) splits[i].bytes = share->pieces[i].bytes;
    *out_count = share->piece_count;
    return splits;
}
