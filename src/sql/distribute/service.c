/* service.c - sends and dispatches the messages of distributed queries on one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESH_QUERY: kind u8 | query id u64 | exchange u32 | consumer u16 | producer u16 | sequence u32 | body */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "data/projects.h"
#include "env/fiber_away.h"
#include "env/yielding.h"
#include "mesh/mesh.h"
#include "router/gate/gate.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/distribute/distribute_internal.h"
#include "sql/distribute/record_survey.h"

struct query_service *query_service_new(struct sql_engine *engine, struct data *data, struct mesh *mesh,
                                        uint16_t shard_count)
{
    struct query_service service = {engine, data, mesh, shard_count, plan_bytes_version()};
    const struct sql_engine *owner = engine_of_shard(engine);
    service.worker = owner != engine
                         ? owner->service->worker
                         : env_worker_new_yielding(env_loop_env(data_loop(data)), "stages", FIBER_AWAY_THREADS);
    return mem_copy(&service, sizeof service);
}

void query_service_free(struct query_service *service)
{
    uint64_t query_id;
    void *task, *team;
    for (size_t at = 0; map_each(&service->tasks, &at, &query_id, &task); at = 0) task_stop(task);
    for (size_t at = 0; map_each(&service->teams, &at, &query_id, &team); at = 0) team_end(team);
    ASSERT(service->listeners.count == 0);
    map_deinit(&service->teams);
    if (engine_of_shard(service->engine) == service->engine) env_worker_free(service->worker);
    map_deinit(&service->tasks);
    map_deinit(&service->listeners);
    mem_free(service);
}

uint64_t service_clock_ns(const struct query_service *service)
{
    return env_now_ns(env_loop_env(data_loop(service->data)));
}

uint64_t service_node_id(const struct query_service *service) { return gate_self(data_gate(service->data)); }

bool service_node_is_up(const struct query_service *service, uint64_t node_id)
{
    struct gate_map map;
    gate_map(data_gate(service->data), TABLE_DEFAULT, &map);
    for (size_t i = 0; i < map.node_count; i++)
        if (map.nodes[i].node_id == node_id) return map.nodes[i].up || map.nodes[i].self;
    return false;
}

/* Rows share the lane of file contents, so that they never hold up Raft. */
void service_send(struct query_service *service, const struct message *message)
{
    uint8_t head[21] = {(uint8_t)message->kind};
    put_u64(head + 1, message->query_id);
    put_u32(head + 9, message->exchange);
    put_u16(head + 13, message->consumer);
    put_u16(head + 15, message->producer);
    put_u32(head + 17, message->sequence);
    if (data_stopping(service->data)) return;
    project_send(service->mesh, data_project(service->data), message->peer.node_id, message->peer.shard, MESH_FILES,
                 MESH_QUERY, bytes_of(head, sizeof head), message->body);
}

void service_answer(struct query_service *service, const struct message *request, enum message_kind kind,
                    struct bytes body)
{
    struct message answer = *request;
    answer.kind = kind;
    answer.body = body;
    service_send(service, &answer);
}

void service_answer_failure(struct query_service *service, const struct message *request, const struct sql_error *error)
{
    service_answer_error(service, request, MESSAGE_FAILED, error);
}

void service_answer_error(struct query_service *service, const struct message *request, enum message_kind kind,
                          const struct sql_error *error)
{
    struct buf body = {0};
    sql_error_encode(error, &body);
    service_answer(service, request, kind, buf_view(&body));
    buf_deinit(&body);
}

static void get_text(struct reader *in, char *out, size_t size)
{
    struct bytes text = reader_lp(in);
    snprintf(out, size, "%.*s", (int)MIN(text.n, size), text.n != 0 ? (const char *)text.p : "");
}

void sql_error_encode(const struct sql_error *error, struct buf *out)
{
    const char *const fields[] = {error->sqlstate, error->message, error->detail, error->hint, error->context};
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) buf_put_lp(out, bytes_str(fields[i]));
}

void sql_error_decode(struct reader *in, struct sql_error *out)
{
    *out = (struct sql_error){0};
    get_text(in, out->sqlstate, sizeof out->sqlstate);
    get_text(in, out->message, sizeof out->message);
    get_text(in, out->detail, sizeof out->detail);
    get_text(in, out->hint, sizeof out->hint);
    get_text(in, out->context, sizeof out->context);
}

void failure_of(const struct message *message, struct sql_error *out)
{
    struct reader in = reader_of(message->body);
    sql_error_decode(&in, out);
    if (in.failed || strcmp(out->sqlstate, "57P01") == 0 || strcmp(out->sqlstate, "57014") == 0)
        fail_node_lost(message->peer.node_id, out); /* it was not the client's session that was ended */
}

bool fail_node_lost(uint64_t node_id, struct sql_error *err)
{
    sql_error_set(err, "40001", "node %" PRIu64 " was lost while it ran a part of the query", node_id);
    return sql_hint(err, "The transaction might succeed if retried.");
}

static uint64_t listener_key(uint64_t query_id, uint32_t exchange, uint16_t consumer)
{
    return query_id + exchange + ((uint64_t)consumer << 32);
}

void service_listen(struct query_service *service, struct listener *listener)
{
    map_set(&service->listeners, listener_key(listener->query_id, listener->exchange, listener->consumer), listener);
}

void service_stop_listening(struct query_service *service, const struct listener *listener)
{
    map_remove(&service->listeners, listener_key(listener->query_id, listener->exchange, listener->consumer));
}

void query_service_deliver(struct query_service *service, const struct mesh_frame *frame)
{
    struct reader in = reader_of(frame->body);
    struct message message = {.kind = reader_u8(&in), .peer = {frame->from_node, frame->from_shard}};
    message.query_id = reader_u64(&in);
    message.exchange = reader_u32(&in);
    message.consumer = reader_u16(&in);
    message.producer = reader_u16(&in);
    message.sequence = reader_u32(&in);
    message.body = reader_bytes(&in, reader_left(&in));
    if (in.failed || message.kind >= MESSAGE_KINDS || data_stopping(service->data)) return;
    if (message.kind == MESSAGE_HELLO) {
        uint8_t offer[10];
        put_u64(offer, service->version);
        put_u16(offer + 8, service->shard_count);
        service_answer(service, &message, MESSAGE_DONE, bytes_of(offer, sizeof offer));
    } else if (message.kind == MESSAGE_SURVEY && message.body.n != 0 && message.body.p[0] == RECORD_SURVEY) {
        record_survey_deliver(service, &message);
    } else if (message.kind == MESSAGE_SURVEY) {
        survey_deliver(service, &message);
    } else if (message.kind >= MESSAGE_TEAM_INVITE) {
        team_deliver(service, &message);
    } else if (message.kind < MESSAGE_DONE) {
        task_deliver(service, &message);
    } else {
        struct listener *listener = map_get(&service->listeners,
                                            listener_key(message.query_id, message.exchange, message.consumer));
        if (listener != NULL && listener->query_id == message.query_id) listener->receive(listener, &message);
    }
}
