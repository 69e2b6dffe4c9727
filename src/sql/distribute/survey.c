/* survey.c - asks every shard of every node that is up one question.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESSAGE_SURVEY has the question as its body, and the number of the request as its sequence. MESSAGE_DONE answers with
 * the node's number of shards u16 and the responder's bytes. Shard 0 is asked first, which tells how many others there are. */
#include "sql/distribute/survey.h"

#include <inttypes.h>

#include "env/fiber_times.h"
#include "router/gate/gate.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/distribute_internal.h"

#define ASK_AGAIN_NS (250 * NS_PER_MS)
#define PATIENCE_NS  (30 * NS_PER_S)
#define GLANCE_NS    (2 * NS_PER_S)

struct asked_shard {
    struct worker_address address;
    uint64_t asked_ns; /* 0: not yet */
    bool answered;
};

struct survey {
    struct listener listener;
    struct buf shards; /* of struct asked_shard */
    struct buf *answers;
    struct fiber *waiting;
};

void survey_set_responder(struct query_service *service,
                          void (*respond)(struct sql_engine *engine, struct bytes question, struct buf *answer))
{
    service->respond = respond;
}

void survey_deliver(struct query_service *service, const struct message *request)
{
    struct buf answer = {0};
    buf_put_u16(&answer, service->shard_count);
    service->respond(service->engine, request->body, &answer);
    service_answer(service, request, MESSAGE_DONE, buf_view(&answer));
    buf_deinit(&answer);
}

static void add_shard(struct survey *survey, uint64_t node_id, uint16_t shard)
{
    struct asked_shard asked = {{node_id, shard}};
    buf_put(&survey->shards, &asked, sizeof asked);
}

static void receive(struct listener *listener, const struct message *message)
{
    struct survey *survey = CONTAINER_OF(listener, struct survey, listener);
    struct reader in = reader_of(message->body);
    uint16_t shard_count = reader_u16(&in);
    if (in.failed || message->sequence >= BUF_COUNT(survey->shards, struct asked_shard)) return;
    struct asked_shard *asked = &BUF_ITEMS(survey->shards, struct asked_shard)[message->sequence];
    struct worker_address address = asked->address;
    if (asked->answered) return;
    asked->answered = true;
    buf_put_bytes(survey->answers, reader_bytes(&in, reader_left(&in)));
    for (uint16_t shard = 1; address.shard == 0 && shard < shard_count; shard++)
        add_shard(survey, address.node_id, shard);
    if (survey->waiting != NULL) fiber_wake(survey->waiting);
}

/* Returns a node that has yet to answer, or 0. */
static uint64_t send_requests(struct query_service *service, struct survey *survey, struct bytes question)
{
    uint64_t silent = 0, now_ns = service_clock_ns(service);
    for (uint32_t i = 0; i < BUF_COUNT(survey->shards, struct asked_shard); i++) {
        struct asked_shard *asked = &BUF_ITEMS(survey->shards, struct asked_shard)[i];
        if (asked->answered || !service_node_is_up(service, asked->address.node_id)) continue;
        silent = asked->address.node_id;
        if (asked->asked_ns != 0 && now_ns - asked->asked_ns < ASK_AGAIN_NS) continue;
        asked->asked_ns = now_ns;
        service_send(service, &(struct message){MESSAGE_SURVEY, survey->listener.query_id, NO_EXCHANGE, .sequence = i,
                                                .body = question, .peer = asked->address});
    }
    return silent;
}

static size_t count_nodes_that_answered(const struct survey *survey)
{
    const struct asked_shard *shards = BUF_ITEMS(survey->shards, struct asked_shard);
    size_t count = 0;
    for (size_t i = 0; i < BUF_COUNT(survey->shards, struct asked_shard); i++) {
        if (shards[i].address.shard == 0) count += shards[i].answered;
    }
    return count;
}

/* The further shards of a node follow each other in the list. */
static size_t count_nodes_that_answered_in_part(const struct survey *survey)
{
    const struct asked_shard *shards = BUF_ITEMS(survey->shards, struct asked_shard);
    size_t count = 0;
    uint64_t last_node = 0;
    for (size_t i = 0; i < BUF_COUNT(survey->shards, struct asked_shard); i++) {
        if (shards[i].address.shard == 0 || shards[i].answered || shards[i].address.node_id == last_node) continue;
        last_node = shards[i].address.node_id;
        count++;
    }
    return count;
}

static bool has_replica(const struct gate_map *map, uint64_t node_id)
{
    for (const struct gate_partition *p = map->partitions; p < map->partitions + map->partition_count; p++)
        for (size_t i = 0; i < p->replica_count; i++)
            if (p->replica_nodes[i] == node_id) return true;
    return false;
}

/* Returns a node that has not answered in time, or 0. A statement's `txn` can end the wait: then *out_ok is false.
 * With a `table`, it asks of the other nodes only those that have a replica of it. */
static uint64_t gather(struct query_service *service, struct sql_txn *txn, const uint32_t *table, struct bytes question,
                       struct buf *out, size_t *out_missed, bool *out_ok, struct sql_error *err)
{
    struct survey survey = {{env_random_u64(service->engine->env), NO_EXCHANGE, receive}, .answers = out};
    struct gate *gate = data_gate(service->data);
    struct gate_map map;
    gate_map(gate, table != NULL ? *table : TABLE_DEFAULT, &map);
    for (size_t i = 0; i < map.node_count; i++)
        if (map.nodes[i].self || table == NULL || has_replica(&map, map.nodes[i].node_id))
            add_shard(&survey, map.nodes[i].node_id, 0);
    size_t node_count = map.node_count;
    service_listen(service, &survey.listener);
    uint64_t until_ns = service_clock_ns(service) + (txn != NULL ? PATIENCE_NS : GLANCE_NS), silent = 0;
    while ((*out_ok = txn == NULL || sql_txn_poll(txn, err)) &&
           (silent = send_requests(service, &survey, question)) != 0 && service_clock_ns(service) <= until_ns &&
           (table == NULL || !data_stopping(service->data))) {
        survey.waiting = fiber_current();
        fiber_suspend_as(TIME_NODES, ASK_AGAIN_NS);
        survey.waiting = NULL;
    }
    service_stop_listening(service, &survey.listener);
    *out_missed = node_count - count_nodes_that_answered(&survey) + count_nodes_that_answered_in_part(&survey);
    buf_deinit(&survey.shards);
    return silent;
}

bool survey_gather(struct sql_txn *txn, struct bytes question, struct buf *out, size_t *out_missed,
                   struct sql_error *err)
{
    bool ok;
    uint64_t silent = gather(sql_txn_service(txn), txn, NULL, question, out, out_missed, &ok, err);
    return ok && (silent == 0 || sql_fail(err, "57P03", "node %" PRIu64 " does not answer", silent));
}

bool survey_glance(struct sql_engine *engine, struct bytes question, struct buf *out)
{
    size_t missed;
    bool ok;
    gather(engine->service, NULL, NULL, question, out, &missed, &ok, NULL);
    return missed == 0;
}

bool survey_replicas(struct sql_engine *engine, uint32_t table, struct bytes question, struct buf *out)
{
    size_t missed;
    bool ok;
    return gather(engine->service, NULL, &table, question, out, &missed, &ok, NULL) == 0;
}

void survey_tell(struct sql_engine *engine, uint64_t node_id, struct bytes question)
{
    struct query_service *service = engine->service;
    struct buf answer = {0};
    struct survey survey = {{env_random_u64(engine->env), NO_EXCHANGE, receive}, .answers = &answer};
    uint64_t until_ns = service_clock_ns(service) + GLANCE_NS;
    add_shard(&survey, node_id, 0);
    service_listen(service, &survey.listener);
    bool is_asked = send_requests(service, &survey, question) != 0;
    while (is_asked && count_nodes_that_answered(&survey) == 0 && service_clock_ns(service) <= until_ns &&
           !data_stopping(service->data)) {
        survey.waiting = fiber_current();
        fiber_suspend_as(TIME_NODES, ASK_AGAIN_NS);
        survey.waiting = NULL;
    }
    service_stop_listening(service, &survey.listener);
    buf_deinit(&survey.shards);
    buf_deinit(&answer);
}

void survey_warn(struct sql_txn *txn, size_t missed)
{
    if (missed == 0) return;
    sql_txn_notice(txn, "WARNING", "01000", "this leaves out %zu %s down", missed,
                   missed == 1 ? "node that is" : "nodes that are");
}

bool survey_ask(struct sql_txn *txn, struct bytes question, struct buf *out, struct sql_error *err)
{
    size_t missed;
    if (!survey_gather(txn, question, out, &missed, err)) return false;
    survey_warn(txn, missed);
    return true;
}
