/* gather.c - the client's side of a distributed query: finds workers, starts them, keeps them alive and stops them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "base/mem.h"
#include "env/fiber_times.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/distribute_internal.h"
#include "sql/distribute/shipped_parts.h"
#include "sql/storage/segments/segment_scan.h"

#define REPEAT_NS (200 * NS_PER_MS)

enum { HELLO_ROUNDS = 5, CALL_ROUNDS = 50 }; /* how often a request is sent before its worker counts as silent */

typedef const struct relation *relation_pointer;

/* A request that goes to several workers. Their answers are kept. */
struct round_trip {
    struct message requests[WORKERS_MAX];
    struct bytes answers[WORKERS_MAX];
    bool answered[WORKERS_MAX];
    size_t count, missing;
    uint32_t sequence;
    struct fiber *waiter;
    bool failed;
    struct sql_error error;
};

struct gather {
    struct listener listener;
    struct exec_operator *op;
    const struct plan *plan; /* the operator's, as the workers get it (shipped_parts.h) */
    struct query_service *service;
    struct arena arena;
    struct assignment assignment;
    struct round_trip trip;
    struct env_timer alive;
    struct buf start;                /* what MESSAGE_START has for all workers */
    bool has_started;                /* all of them */
    bool has_forgotten[WORKERS_MAX]; /* its node has restarted */
    uint64_t lost_node[WORKERS_MAX]; /* of a worker that has moved; else 0 */
};

static void on_answer(struct listener *listener, const struct message *message)
{
    struct gather *gather = CONTAINER_OF(listener, struct gather, listener);
    struct round_trip *trip = &gather->trip;
    size_t from = message->producer;
    bool is_spared = gather->has_started && gather->assignment.is_repeatable && message->kind == MESSAGE_FAILED &&
                     message->body.n == 0;
    if (is_spared && from < gather->assignment.worker_count && gather->lost_node[from] == 0)
        gather->has_forgotten[from] = true;
    if (trip->waiter == NULL || message->sequence != trip->sequence || from >= trip->count || trip->answered[from])
        return;
    trip->answered[from] = true;
    trip->answers[from] = value_view(value_copy(&gather->arena, value_bytes(message->body)));
    if (message->kind == MESSAGE_FAILED) failure_of(message, &trip->error);
    trip->failed |= message->kind == MESSAGE_FAILED && !is_spared;
    if (--trip->missing == 0 || trip->failed) fiber_wake(trip->waiter);
}

static void begin_trip(struct gather *gather)
{
    gather->trip.sequence++;
    gather->trip.count = gather->trip.missing = 0;
}

static void add_request(struct gather *gather, enum message_kind kind, struct worker_address to, struct bytes body)
{
    struct round_trip *trip = &gather->trip;
    trip->requests[trip->count] = (struct message){kind,
                                                   gather->listener.query_id,
                                                   NO_EXCHANGE,
                                                   .producer = (uint16_t)trip->count,
                                                   .sequence = trip->sequence,
                                                   .body = body,
                                                   .peer = to};
    trip->answers[trip->count] = (struct bytes){0};
    trip->answered[trip->count++] = false;
    trip->missing++;
}

/* Succeeds although answers are missing after the last round. */
static bool run_trip(struct gather *gather, unsigned rounds)
{
    struct round_trip *trip = &gather->trip;
    struct evaluator *evaluator = exec_evaluator(gather->op);
    bool ok = true;
    for (unsigned round = 0; ok && round < rounds && trip->missing != 0 && !trip->failed; round++) {
        for (size_t i = 0; i < trip->count; i++)
            if (!trip->answered[i]) service_send(gather->service, &trip->requests[i]);
        trip->waiter = fiber_current();
        fiber_suspend_as(TIME_NODES, REPEAT_NS);
        ok = evaluator_poll(evaluator);
    }
    trip->waiter = NULL;
    if (!ok || !trip->failed) return ok;
    *evaluator->context.error = trip->error;
    return fail_for_worker(gather->op);
}

static bool call_workers(struct gather *gather)
{
    if (!run_trip(gather, CALL_ROUNDS)) return false;
    for (size_t i = 0; i < gather->trip.count; i++)
        if (!gather->trip.answered[i])
            return fail_node_lost(gather->trip.requests[i].peer.node_id, exec_error(gather->op)) ||
                   fail_for_worker(gather->op);
    return true;
}

/* A node that is silent, or runs another version, is left out; others then read its pieces. */
static bool find_workers(struct gather *gather, bool all_nodes)
{
    struct query_service *service = gather->service;
    struct node_offer nodes[WORKERS_MAX];
    size_t count = assignment_nodes(&gather->assignment, service, all_nodes, nodes), taking = 0;
    begin_trip(gather);
    for (size_t i = 0; i < count; i++)
        add_request(gather, MESSAGE_HELLO, (struct worker_address){nodes[i].node_id}, (struct bytes){0});
    if (!run_trip(gather, HELLO_ROUNDS)) return false;
    for (size_t i = 0; i < count; i++) {
        struct reader offer = reader_of(gather->trip.answers[i]);
        if (gather->trip.answered[i] && reader_u64(&offer) == service->version)
            nodes[taking++] = (struct node_offer){nodes[i].node_id, reader_u16(&offer)};
    }
    /* A source may cache a split on the shard that read it. Other queries take turns among the shards. */
    assignment_deal(&gather->assignment, nodes, taking, gather->assignment.has_sources ? 0 : gather->listener.query_id);
    return true;
}

static void tell_worker(struct gather *gather, size_t worker, enum message_kind kind, struct bytes body)
{
    service_send(gather->service,
                 &(struct message){kind, gather->listener.query_id, NO_EXCHANGE, .producer = (uint16_t)worker,
                                   .body = body, .peer = gather->assignment.workers[worker]});
}

static void put_start(const struct gather *gather, size_t worker, struct buf *out)
{
    buf_put_bytes(out, buf_view(&gather->start));
    assignment_put(&gather->assignment, worker, out);
}

static void move_lost_workers(struct gather *gather)
{
    struct assignment *assignment = &gather->assignment;
    uint64_t own_node_id = service_node_id(gather->service);
    for (size_t i = 0; i < assignment->worker_count; i++) {
        uint64_t node_id = assignment->workers[i].node_id;
        if (node_id == own_node_id || (!gather->has_forgotten[i] && service_node_is_up(gather->service, node_id)))
            continue;
        assignment_move_worker(assignment, i, own_node_id);
        gather->lost_node[i] = node_id;
    }
}

/* A worker that has moved is sent its start each time, as any one may get lost. */
static void on_alive(struct env_timer *timer)
{
    struct gather *gather = CONTAINER_OF(timer, struct gather, alive);
    struct buf body = {0};
    if (gather->has_started && gather->assignment.is_repeatable) move_lost_workers(gather);
    for (size_t i = 0; i < gather->assignment.worker_count; i++) {
        buf_clear(&body);
        if (gather->lost_node[i] != 0) put_start(gather, i, &body);
        if (gather->lost_node[i] != 0) tell_worker(gather, i, MESSAGE_START, buf_view(&body));
        buf_clear(&body);
        if (gather->assignment.moves != 0) assignment_put_workers(&gather->assignment, &body);
        tell_worker(gather, i, MESSAGE_ALIVE, buf_view(&body));
    }
    buf_deinit(&body);
    env_timer_start(timer, ALIVE_NS);
}

static void put_setup(const struct session_setup *setup, struct buf *out)
{
    buf_put_u32(out, setup->database_oid);
    buf_put_u32(out, setup->database_table);
    buf_put_u64(out, setup->snapshot);
    buf_put_u64(out, (uint64_t)setup->transaction_time_us);
    buf_put_u64(out, (uint64_t)setup->statement_time_us);
    buf_put_u32(out, (uint32_t)setup->extra_float_digits);
    buf_put_u64(out, setup->memory_bytes_max);
    buf_put_lp(out, setup->time_zone);
    buf_put_u8(out, setup->style.dates);
    buf_put_u8(out, setup->style.date_order);
    buf_put_u8(out, setup->style.intervals);
    buf_put_u8(out, setup->style.escapes_bytea);
    buf_put_u8(out, setup->style.xml_is_document);
    buf_put_u64(out, setup->user_id);
    buf_put_u8(out, (uint8_t)setup->edition);
    if (setup->spill_bytes_max != UINT64_MAX) buf_put_u64(out, setup->spill_bytes_max);
}

static bool start_workers(struct gather *gather, const struct session_setup *setup)
{
    struct execution *execution = gather->op->execution;
    struct buf *common = &gather->start, bodies[WORKERS_MAX] = {{0}};
    buf_put_u64(common, gather->service->version);
    buf_put_u8(common, (execution->counts != NULL ? START_WANTS_COUNTS : 0) |
                           (setup->spill_bytes_max != UINT64_MAX ? START_LIMITS_SPILL : 0));
    put_setup(setup, common);
    bool ok = plan_bytes_put(execution->plan, gather->plan, execution->evaluator.parameters, common) ||
              sql_fail(exec_error(gather->op), "54001", "the plan is nested too deeply to be sent to other nodes");
    begin_trip(gather);
    for (size_t i = 0; ok && i < gather->assignment.worker_count; i++) {
        put_start(gather, i, &bodies[i]);
        add_request(gather, MESSAGE_START, gather->assignment.workers[i], buf_view(&bodies[i]));
    }
    env_timer_start(&gather->alive, ALIVE_NS);
    ok = ok && call_workers(gather);
    for (size_t i = 0; i < gather->assignment.worker_count; i++) buf_deinit(&bodies[i]);
    gather->has_started = ok;
    return ok;
}

static bool add_tables(struct gather *gather, const struct plan *plan, struct buf *tables)
{
    if (plan->kind == PLAN_SCAN) buf_put(tables, &plan->scan->relation, sizeof(relation_pointer));
    for (size_t i = 0; plan->kind == PLAN_SCAN && i < plan->scan->part_count; i++)
        buf_put(tables, &plan->scan->parts[i].relation, sizeof(relation_pointer));
    for (size_t i = 0; i < plan->input_count; i++)
        if (!sql_check_stack(exec_error(gather->op)) || !add_tables(gather, plan->inputs[i], tables)) return false;
    return true;
}

static bool watch_tables(struct exec_operator *op, const struct plan *plan)
{
    if (plan->kind == PLAN_SCAN && scan_is_cached(plan->scan)) {
        for (size_t i = 0; i < plan->scan->part_count; i++)
            if (!segment_scan_watch(exec_runtime(op), plan->scan->parts[i].relation, exec_error(op))) return false;
        return segment_scan_watch(exec_runtime(op), plan->scan->relation, exec_error(op));
    }
    for (size_t i = 0; i < plan->input_count; i++)
        if (!sql_check_stack(exec_error(op)) || !watch_tables(op, plan->inputs[i])) return false;
    return true;
}

/* Watches must begin before the snapshot, which the statement's first gather takes for all others too. */
static bool watch_statement(struct exec_operator *op)
{
    const struct finished_plan *plan = op->execution->plan;
    if (txn_snapshot_time(exec_txn(op)->data) != 0) return true;
    bool ok = watch_tables(op, plan->root);
    for (size_t i = 0; ok && i < plan->subquery_count; i++) ok = watch_tables(op, plan->subqueries[i]->finished);
    for (size_t i = 0; ok && i < plan->cte_count; i++) ok = watch_tables(op, plan->ctes[i]->finished);
    return ok;
}

/* Leaves no workers if this session alone is to do the work. */
static bool start(struct gather *gather)
{
    struct sql_txn *txn = exec_txn(gather->op);
    if (txn->bottom.lost_worker) return true;
    if (!shipped_parts_list(gather->op, &gather->arena, &gather->plan)) return false;
    if (gather->plan == NULL) return true;
    struct assignment *assignment = &gather->assignment;
    struct session_setup setup;
    struct buf tables = {0};
    bool shared = false, always = sql_txn_query_settings(txn)->distribute == DISTRIBUTE_ALWAYS;
    bool ok = watch_statement(gather->op) &&
              (gather->plan == gather->op->plan || watch_tables(gather->op, gather->plan)) &&
              add_tables(gather, gather->plan, &tables) &&
              sql_txn_share(txn, (const relation_pointer *)(const void *)tables.p, tables.n / sizeof(relation_pointer),
                            &setup, &shared, exec_error(gather->op));
    buf_deinit(&tables);
    if (!ok || !shared) return ok;
    if (!assignment_list(gather->op, gather->plan, &gather->arena, assignment) || !find_workers(gather, always))
        return false;
    /* A scan of segments or of a source gains even from one worker, which computes away from the loop. */
    if (!always && !assignment->has_sources && assignment->worker_count == 1 &&
        assignment->workers[0].node_id == service_node_id(gather->service))
        assignment->worker_count = 0;
    assignment->is_repeatable = assignment->worker_count > 1 &&
                                strcmp(sql_settings_get(txn->settings, "cairn.repeat_lost_tasks", NULL), "on") == 0 &&
                                plan_is_repeatable(gather->op->plan);
    return assignment->worker_count == 0 ||
           (assignment_align(gather->op, &gather->arena, assignment) && start_workers(gather, &setup));
}

bool gather_start(struct exec_operator *op, struct gather **out)
{
    struct gather *gather = mem_zalloc(sizeof *gather);
    gather->op = op;
    gather->service = sql_txn_service(exec_txn(op));
    struct env_loop *loop = data_loop(gather->service->data);
    gather->listener = (struct listener){env_random_u64(env_loop_env(loop)), NO_EXCHANGE, on_answer};
    env_timer_init(loop, &gather->alive, on_alive);
    service_listen(gather->service, &gather->listener);
    bool ok = start(gather);
    *out = ok && gather->assignment.worker_count != 0 ? gather : NULL;
    if (*out == NULL) gather_stop(gather);
    else if (op->execution->counts != NULL)
        op->execution->counts[op->plan->number].workers = gather->assignment.worker_count;
    return ok;
}

struct inbox *gather_open_inbox(struct gather *gather)
{
    return inbox_open(gather->op, gather->listener.query_id, &gather->assignment, 0, (struct bytes){0});
}

bool gather_report(struct gather *gather)
{
    struct execution *execution = gather->op->execution;
    for (size_t i = 0; i < gather->assignment.worker_count; i++)
        if (gather->lost_node[i] != 0)
            sql_txn_notice(execution_txn(execution), "NOTICE", "00000",
                           "node %" PRIu64 " was lost, and node %" PRIu64 " took over its part of the query",
                           gather->lost_node[i], gather->assignment.workers[i].node_id);
    if (execution->counts == NULL && !gather->assignment.has_sources) return true;
    begin_trip(gather);
    for (size_t i = 0; i < gather->assignment.worker_count; i++)
        add_request(gather, MESSAGE_REPORT, gather->assignment.workers[i], (struct bytes){0});
    /* All rows have come, so only the notices of a worker are missed if it is lost now. */
    if (!(gather->assignment.is_repeatable ? run_trip(gather, CALL_ROUNDS) : call_workers(gather))) return false;
    for (size_t i = 0; i < gather->trip.count; i++) {
        struct reader in = reader_of(gather->trip.answers[i]);
        sql_txn_pass_notices(execution_txn(execution), reader_lp(&in));
        for (size_t number = 0; execution->counts != NULL && number < execution->plan->operator_count; number++) {
            struct operator_counts *counts = &execution->counts[number];
            counts->rows += reader_varint(&in);
            counts->runs += reader_varint(&in);
            counts->time_ns += reader_varint(&in);
            counts->spilled_bytes += reader_varint(&in);
            counts->sent_bytes += reader_varint(&in);
            counts->segment_rows += reader_varint(&in);
        }
    }
    return true;
}

void gather_stop(struct gather *gather)
{
    if (gather == NULL) return;
    for (size_t i = 0; i < gather->assignment.worker_count; i++)
        tell_worker(gather, i, MESSAGE_STOP, (struct bytes){0});
    buf_deinit(&gather->start);
    env_timer_stop(&gather->alive);
    service_stop_listening(gather->service, &gather->listener);
    arena_deinit(&gather->arena);
    mem_free(gather);
}
