/* resp_peers.c - questions to the Redis front ends of all shards.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_peers.h"

#include "base/mem.h"
#include "data/projects.h"
#include "env/fiber.h"
#include "mesh/mesh.h"
#include "wire/resp/resp_interest.h"
#include "wire/resp/resp_pubsub.h"
#include "wire/resp/resp_sequence.h"

#define ANSWER     0
#define HEAD_BYTES 9u

static void (*const answerers[PEERS_QUESTIONS])(struct resp_door *d, struct reader *body, struct buf *out) = {
    [PEERS_PUBLISH] = pubsub_answer_publish,
    [PEERS_RECEIVERS] = pubsub_answer_receivers,
    [PEERS_TOPICS] = pubsub_answer_topics,
    [PEERS_SUBSCRIBERS] = pubsub_answer_subscribers,
    [PEERS_SCRIPT_STORE] = script_answer_store,
    [PEERS_SCRIPT_FETCH] = script_answer_fetch,
    [PEERS_SCRIPT_EXISTS] = script_answer_exists,
    [PEERS_SCRIPT_FLUSH] = script_answer_flush,
    [PEERS_SCRIPT_KILL] = script_answer_kill,
    [PEERS_MONITOR_WANTED] = stats_answer_monitor_wanted,
    [PEERS_FLUSH_HOLD] = flush_answer_hold,
    [PEERS_FILTER] = interest_answer_filter,
    [PEERS_REVOKE] = interest_answer_revoke,
    [PEERS_MISSED] = pubsub_answer_missed,
    [PEERS_STATS] = stats_answer,
    [PEERS_STATS_RESET] = stats_answer_reset,
    [PEERS_SLOWLOG] = stats_answer_slowlog,
    [PEERS_SLOWLOG_RESET] = stats_answer_slowlog_reset,
    [PEERS_SLOWLOG_SETTINGS] = stats_answer_slowlog_settings,
    [PEERS_TRACKED_KEYS_MAX] = tracking_answer_keys_max,
};

/* A question of this front end whose answers are being gathered. */
struct asking {
    struct resp_door *door;
    uint64_t number;
    bool own_node_pending;
    struct map pending_nodes;
    struct buf answers;
    struct env_timer timer;
    void (*done)(void *ctx, struct bytes answers);
    void *ctx;
};

/* A question on its way through this node's shards. */
struct visit {
    struct resp_round round;
    struct resp_door *door;
    uint8_t question;
    struct buf body, answers;
    struct asking *asking; /* of this front end; else the answers go to … */
    uint64_t from_node;    /* … this node, */
    uint16_t from_shard;
    uint64_t number; /* … unless this is 0 */
};

static enum status send_to(struct resp_door *d, uint64_t node, uint16_t shard, uint8_t question, uint64_t number,
                           struct bytes body)
{
    uint8_t head[HEAD_BYTES + SEQUENCE_HEAD_BYTES] = {question};
    if (d->config.mesh == NULL) return ST_UNAVAILABLE; /* it was closed while a question went round */
    put_u64(head + 1, number);
    bool is_numbered = question == PEERS_PUBLISH && body.p[0] != TOPIC_MONITOR &&
                       resp_sequence_number(d, node, head + HEAD_BYTES);
    if (is_numbered) head[0] = PEERS_NUMBERED;
    /* Not the urgent lane: a burst of large messages must not delay heartbeats. */
    return project_send(d->config.mesh, d->project, node, shard, MESH_BULK, MESH_REDIS,
                        bytes_of(head, is_numbered ? sizeof head : HEAD_BYTES), body);
}

void resp_peers_tell(struct resp_door *d, uint64_t node, uint16_t shard, enum peers_question question,
                     struct bytes body)
{
    (void)!send_to(d, node, shard, (uint8_t)question, 0, body);
}

static void finish_if_answered(struct asking *a)
{
    if (a->own_node_pending || a->pending_nodes.count != 0) return;
    map_remove(&a->door->askings, a->number);
    env_timer_stop(&a->timer);
    a->door->parts_out--;
    a->done(a->ctx, buf_view(&a->answers));
    map_deinit(&a->pending_nodes);
    buf_deinit(&a->answers);
    mem_free(a);
}

static void give_up_on_nodes(struct asking *a)
{
    map_remove(&a->door->askings, a->number);
    map_deinit(&a->pending_nodes);
    a->pending_nodes = (struct map){0};
    finish_if_answered(a);
}

static void on_timeout(struct env_timer *timer) { give_up_on_nodes(CONTAINER_OF(timer, struct asking, timer)); }

static void visit_door(struct resp_round *round, struct resp_door *d)
{
    struct visit *v = CONTAINER_OF(round, struct visit, round);
    struct reader body = reader_of(buf_view(&v->body));
    answerers[v->question](d, &body, &v->answers);
}

static void visit_done(struct resp_round *round)
{
    struct visit *v = CONTAINER_OF(round, struct visit, round);
    v->door->parts_out--;
    if (v->asking != NULL) {
        buf_put_bytes(&v->asking->answers, buf_view(&v->answers));
        v->asking->own_node_pending = false;
        finish_if_answered(v->asking);
    } else if (v->number != 0 &&
               send_to(v->door, v->from_node, v->from_shard, ANSWER, v->number, buf_view(&v->answers)) != ST_OK) {
        v->door->stats.errors++; /* the asker's timeout ends its wait */
    }
    buf_deinit(&v->body);
    buf_deinit(&v->answers);
    mem_free(v);
}

static void visit_start(struct resp_door *d, struct visit how, struct bytes body)
{
    struct visit *v = mem_copy(&how, sizeof how);
    v->round = (struct resp_round){visit_door, visit_done};
    v->door = d;
    buf_put_bytes(&v->body, body);
    d->parts_out++;
    resp_door_go_round(d, &v->round);
}

static void ask_nodes(struct resp_door *d, enum peers_question question, struct bytes body, struct asking *a)
{
    struct gate_map map;
    struct channel_bits bits;
    struct reader message = reader_of(body);
    gate_map(d->gate, d->of_default->config.table, &map);
    bool has_channel = (question == PEERS_PUBLISH || question == PEERS_RECEIVERS) && map.node_count > 1 &&
                       reader_u8(&message) != TOPIC_MONITOR;
    if (has_channel) bits = resp_interest_of_channel(d, reader_lp(&message));
    for (const struct gate_node *n = map.nodes; n < map.nodes + map.node_count; n++) {
        uint64_t round_trip_ns;
        enum interest interest = has_channel ? resp_interest_of_node(d, n->node_id, &bits) : INTEREST_POSSIBLE;
        if (n->self || interest == INTEREST_NONE) continue;
        bool awaited = a != NULL && interest == INTEREST_POSSIBLE && n->up &&
                       mesh_reaches(d->config.mesh, n->node_id, &round_trip_ns);
        if (send_to(d, n->node_id, 0, (uint8_t)question, awaited ? a->number : 0, body) == ST_OK && awaited)
            map_set(&a->pending_nodes, n->node_id, a);
    }
}

static struct asking *asking_new(struct resp_door *d, void (*done)(void *ctx, struct bytes answers), void *ctx)
{
    struct asking *a = mem_alloc(sizeof *a);
    *a = (struct asking){.door = d, .number = ++d->last_asking, .done = done, .ctx = ctx};
    env_timer_init(d->loop, &a->timer, on_timeout);
    d->parts_out++;
    return a;
}

void resp_peers_ask_node(struct resp_door *d, uint64_t node, enum peers_question question, struct bytes body,
                         uint64_t wait_ns, void (*done)(void *ctx, struct bytes answers), void *ctx)
{
    struct asking *a = asking_new(d, done, ctx);
    (void)!send_to(d, node, 0, (uint8_t)question, a->number, body); /* a failure is taken as silence */
    map_set(&a->pending_nodes, node, a);
    map_set(&d->askings, a->number, a);
    env_timer_start(&a->timer, wait_ns);
}

void resp_peers_ask(struct resp_door *d, enum peers_question question, struct bytes body,
                    void (*done)(void *ctx, struct bytes answers), void *ctx)
{
    struct asking *a = done != NULL ? asking_new(d, done, ctx) : NULL;
    if (a != NULL) a->own_node_pending = true;
    if (question < PEERS_CLUSTER_END && d->config.mesh != NULL && gate_catalog(d->gate) != NULL)
        ask_nodes(d, question, body, a);
    if (a != NULL && a->pending_nodes.count != 0) {
        map_set(&d->askings, a->number, a);
        env_timer_start(&a->timer, PEERS_WAIT_NS);
    }
    visit_start(d, (struct visit){.question = (uint8_t)question, .asking = a}, body);
}

static void take_question(struct resp_door *d, struct visit how, struct reader body)
{
    if (how.question == PEERS_CONFIRMED) {
        resp_sequence_confirm(d, how.from_node, &body);
        return;
    }
    if (d->parts_out >= d->config.commands_max) return;
    if (how.question == PEERS_NUMBERED) {
        if (!resp_sequence_receive(d, how.from_node, how.from_shard, &body)) return;
        how.question = PEERS_PUBLISH;
    }
    visit_start(d, how, reader_bytes(&body, reader_left(&body)));
}

void resp_door_deliver(struct resp_door *d, const struct mesh_frame *f)
{
    struct reader r = reader_of(f->body);
    uint8_t question = reader_u8(&r);
    uint64_t number = reader_u64(&r);
    struct bytes body = reader_bytes(&r, reader_left(&r));
    if (r.failed || question >= PEERS_CLUSTER_END) return;
    if (question != ANSWER) {
        struct visit how = {
            .question = question, .from_node = f->from_node, .from_shard = f->from_shard, .number = number};
        take_question(d, how, reader_of(body));
        return;
    }
    struct asking *a = map_get(&d->askings, number);
    if (a == NULL || map_remove(&a->pending_nodes, f->from_node) == NULL) return;
    buf_put_bytes(&a->answers, body);
    finish_if_answered(a);
}

void resp_peers_stop(struct resp_door *d)
{
    uint64_t number;
    void *a;
    d->config.mesh = NULL;
    for (size_t at = 0; map_each(&d->askings, &at, &number, &a); at = 0) give_up_on_nodes(a);
}

/* ---- for fibers ---- */

struct waiter {
    struct fiber *fiber;
    struct buf *out;
    bool answered;
};

static void wake_waiter(void *ctx, struct bytes answers)
{
    struct waiter *w = ctx;
    buf_put_bytes(w->out, answers);
    w->answered = true;
    if (fiber_current() != w->fiber) fiber_wake(w->fiber);
}

void resp_peers_ask_waiting(struct resp_door *d, enum peers_question question, struct bytes body, struct buf *out)
{
    struct waiter w = {.fiber = fiber_current(), .out = out};
    resp_peers_ask(d, question, body, wake_waiter, &w);
    while (!w.answered) fiber_suspend();
}

/* ---- for commands ---- */

struct command_asking {
    struct resp_cmd *cmd;
    struct buf body;
    peers_reply reply;
};

static void reply_to_command(void *ctx, struct bytes answers)
{
    struct command_asking *a = ctx;
    if (a->cmd->conn != NULL) a->reply(a->cmd->conn, buf_view(&a->body), answers, &a->cmd->reply);
    resp_cmd_done(a->cmd);
    buf_deinit(&a->body);
    mem_free(a);
}

void resp_peers_command(struct resp_conn *c, enum peers_question question, struct bytes body, peers_reply reply)
{
    struct resp_cmd *cmd = resp_conn_barrier(c, c->last_command, false);
    if (cmd == NULL) return;
    struct command_asking *a = mem_alloc(sizeof *a);
    *a = (struct command_asking){.cmd = cmd, .reply = reply};
    buf_put_bytes(&a->body, body);
    resp_peers_ask(c->door, question, body, reply_to_command, a);
}

uint64_t peers_sum(struct bytes answers)
{
    uint64_t sum = 0;
    for (struct reader r = reader_of(answers); reader_left(&r) != 0;) sum += reader_u64(&r);
    return sum;
}

void peers_reply_sum(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out)
{
    resp_put_int(out, (int64_t)peers_sum(answers));
}

void peers_reply_ok(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out) { resp_put_ok(out); }
