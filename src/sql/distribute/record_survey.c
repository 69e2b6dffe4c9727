/* record_survey.c - see record_survey.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It is a MESSAGE_SURVEY to shard 0 alone, with the body RECORD_SURVEY u8 | the question. A fiber reads the record, and then sends
 * MESSAGE_DONE with whether the rows were cut u8 | the rows. The request is repeated until then. */
#include "sql/distribute/record_survey.h"

#include <inttypes.h>

#include "base/mem.h"
#include "data/account.h"
#include "env/fiber_times.h"
#include "router/gate/gate.h"
#include "scalar/func/support.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/distribute_internal.h"

#define POLL_NS      (250 * NS_PER_MS)
#define ASK_AGAIN_NS NS_PER_S
#define PATIENCE_NS  (15 * NS_PER_S)

/* ---- answering ---- */

struct reading {
    struct query_service *service;
    struct message request;
    uint8_t question[];
};

static void read_and_answer(void *ctx)
{
    struct reading *reading = ctx;
    struct query_service *service = reading->service;
    const struct account_host *host = accounts_host(service->data);
    struct record_question question;
    struct buf answer = {0};
    bool is_cut;
    buf_put_u8(&answer, false);
    if (host->read_record != NULL && record_question_get(reading->request.body, &question)) {
        question.project = data_project(service->data);
        if (question.project != PROJECT_DEFAULT) question.sight = MIN(question.sight, SEES_PROJECT);
        if (host->read_record(host->ctx, &question, &answer, &is_cut, &(struct error){0}) == ST_OK) {
            answer.p[0] = is_cut;
            service_answer(service, &reading->request, MESSAGE_DONE, buf_view(&answer));
        }
    }
    map_remove(&service->readings, reading->request.query_id);
    if (service->readings.count == 0) map_deinit(&service->readings);
    buf_deinit(&answer);
    mem_free(reading);
}

void record_survey_deliver(struct query_service *service, const struct message *request)
{
    if (data_stopping(service->data) || map_get(&service->readings, request->query_id) != NULL) return;
    size_t size = request->body.n - 1;
    struct reading *reading = mem_alloc(sizeof *reading + size);
    *reading = (struct reading){service, *request};
    memcpy(reading->question, request->body.p + 1, size);
    reading->request.body = bytes_of(reading->question, size);
    map_set(&service->readings, request->query_id, reading);
    data_spawn(service->data, read_and_answer, reading);
}

/* ---- asking ---- */

enum node_state { NODE_UNASKED, NODE_AWAITED, NODE_ANSWERED, NODE_CUT };

struct asking {
    struct listener listener;
    struct arena *arena;
    struct record_answer *answers;
    enum node_state *states;
    size_t count;
    struct fiber *waiting;
    bool fits;
    struct sql_error *err;
};

static void receive(struct listener *listener, const struct message *message)
{
    struct asking *a = CONTAINER_OF(listener, struct asking, listener);
    size_t i = message->sequence;
    if (i >= a->count || a->states[i] != NODE_AWAITED || message->body.n == 0 || !a->fits) return;
    a->fits = arena_check(a->arena, message->body.n, a->err);
    const uint8_t *body = a->fits ? arena_copy(a->arena, message->body.p, message->body.n) : NULL;
    if (body != NULL) a->answers[i].rows = bytes_of(body + 1, message->body.n - 1);
    a->states[i] = message->body.p[0] != 0 ? NODE_CUT : NODE_ANSWERED;
    if (a->waiting != NULL) fiber_wake(a->waiting);
}

/* Returns whether a node that is up has yet to answer. */
static bool ask_again(struct query_service *service, struct asking *a, struct bytes body, bool sends)
{
    bool awaits = false;
    for (uint32_t i = 0; i < a->count; i++) {
        uint64_t node_id = a->answers[i].node_id;
        if (a->states[i] != NODE_AWAITED || !service_node_is_up(service, node_id)) continue;
        awaits = true;
        if (sends)
            service_send(service, &(struct message){MESSAGE_SURVEY, a->listener.query_id, NO_EXCHANGE, .sequence = i,
                                                    .body = body, .peer.node_id = node_id});
    }
    return awaits;
}

static void warn(struct sql_txn *txn, const struct asking *a)
{
    static const char *const warnings[] = {
        [NODE_UNASKED] =
            "can't be asked until the cluster's upgrade is finished, so its part of the record is left out",
        [NODE_AWAITED] = "did not answer, so its part of the record is left out",
        [NODE_CUT] = "has too many rows for one answer, so some are left out: ask for a shorter time, or longer steps"};
    for (size_t i = 0; i < a->count; i++)
        if (a->states[i] != NODE_ANSWERED)
            sql_txn_notice(txn, "WARNING", "01000", "node %" PRIu64 " %s", a->answers[i].node_id,
                           warnings[a->states[i]]);
}

bool record_survey(struct sql_txn *txn, const struct record_question *question, struct arena *arena,
                   const struct record_answer **out, size_t *out_count, struct sql_error *err)
{
    struct query_service *service = sql_txn_service(txn);
    struct gate *gate = data_gate(service->data);
    struct gate_map map;
    gate_map(gate, TABLE_DEFAULT, &map);
    struct asking a = {{env_random_u64(service->engine->env), NO_EXCHANGE, receive},
                       arena,
                       ARENA_ARRAY(arena, struct record_answer, map.node_count),
                       ARENA_ARRAY(arena, enum node_state, map.node_count),
                       map.node_count,
                       .fits = true,
                       .err = err};
    for (size_t i = 0; i < map.node_count; i++) {
        a.answers[i].node_id = map.nodes[i].node_id;
        if (map.nodes[i].self || gate_has_feature(gate, FEATURE_RECORD)) a.states[i] = NODE_AWAITED;
    }
    struct buf body = {0};
    buf_put_u8(&body, RECORD_SURVEY);
    record_question_put(question, &body);
    service_listen(service, &a.listener);
    uint64_t now_ns = service_clock_ns(service), until_ns = now_ns + PATIENCE_NS, again_ns = now_ns;
    bool ok = true;
    for (; ok && now_ns < until_ns && ask_again(service, &a, buf_view(&body), now_ns >= again_ns);
         now_ns = service_clock_ns(service)) {
        if (now_ns >= again_ns) again_ns = now_ns + ASK_AGAIN_NS;
        a.waiting = fiber_current();
        fiber_suspend_as(TIME_NODES, POLL_NS);
        a.waiting = NULL;
        ok = a.fits && sql_txn_poll(txn, err) && a.fits;
    }
    service_stop_listening(service, &a.listener);
    buf_deinit(&body);
    if (!ok) return false;
    warn(txn, &a);
    *out = a.answers;
    *out_count = a.count;
    return true;
}
