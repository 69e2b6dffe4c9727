/* gate_send.c - an attempt: whether a request may still be sent, and sending it, to a replica here or over the mesh.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/large.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "mesh/mesh.h"
#include "replica/host/host_stall.h"
#include "replica/replica_members.h"
#include "router/gate/flight_internal.h"

#define HEAD_ROOM       32 /* before the copy of a large op, for the head of its entry */
#define BACKGROUND_STEP ((size_t)256 << 10)
#define LEADER_ATTEMPTS 3 /* then LEVEL_AVAILABLE takes an answer that may be old */

/* Copies a large op for its next attempt, a step at a time. False: there is more to copy. */
static bool copy_some(struct flight *f)
{
    if (f->op.n <= BULK_BYTES) return true;
    if (f->copy.n == 0) {
        buf_reserve(&f->copy, HEAD_ROOM + f->op.n);
        f->copy.n = HEAD_ROOM;
    }
    size_t done = f->copy.n - HEAD_ROOM;
    /* Short requests wait for each step, whereas nobody minds if a bulk run leaves some milliseconds later. */
    size_t step = f->request->op_flags & OP_BACKGROUND ? BACKGROUND_STEP : LARGE_STEP;
    buf_put(&f->copy, f->op.p + done, MIN(f->op.n - done, step));
    return f->copy.n == HEAD_ROOM + f->op.n;
}

static struct buf *attempt_whole(struct flight *f) { return f->copy.n != 0 ? &f->copy : NULL; }

static struct bytes attempt_op(const struct flight *f)
{
    return f->copy.n != 0 ? bytes_of(f->copy.p + HEAD_ROOM, f->op.n) : buf_view(&f->op);
}

static enum replica_request_kind kind_of(const struct request *r)
{
    switch (r->kind) {
    case REQUEST_WRITE: return REPLICA_WRITE;
    case REQUEST_READ: return REPLICA_READ;
    case REQUEST_AWAIT: return REPLICA_AWAIT;
    default: return REPLICA_WAIT;
    }
}

static bool named_elsewhere(const struct flight *f) { return f->named != NULL && f->named != f->place; }

static uint32_t wait_ms(const struct request *r, uint64_t now)
{
    if (r->kind == REQUEST_AWAIT)
        return r->timeout_ns != 0 ? (uint32_t)MIN(r->timeout_ns / NS_PER_MS, AWAIT_MS_MAX) : AWAIT_MS;
    /* The leader answers a little before the gate gives up. */
    uint64_t left = r->deadline_ns > now ? (r->deadline_ns - now) / NS_PER_MS : 0;
    return (uint32_t)MIN(left > 20 ? left - 10 : left / 2, UINT32_MAX);
}

static uint32_t waited_ms(const struct request *r, uint64_t now)
{
    return r->kind != REQUEST_AWAIT || now < r->since_ns ? 0
                                                         : (uint32_t)MIN((now - r->since_ns) / NS_PER_MS, UINT32_MAX);
}

bool flight_wants_any_copy(const struct flight *f)
{
    const struct gate *g = f->gate;
    const struct request *r = f->request;
    if (r->kind != REQUEST_READ || r->consistency.level.kind != LEVEL_AVAILABLE || f->near_refused) return false;
    struct replica *here = g->options.local(g->options.ctx, f->place->partition_id);
    if (here != NULL) return replica_leader_store(here) == 0;
    if (f->place->own && f->place->leader == 0) return true; /* the replica on another shard has said the same */
    return r->attempts > LEADER_ATTEMPTS && (f->place->leader == 0 || f->place->doubted);
}

/* A leader is asked for what leaders give. Only the first attempt of a write may be answered before it is durable: if that is lost, another
 * attempt must not come to its own end long after. */
static struct consistency consistency_of(const struct flight *f)
{
    struct consistency c = f->request->consistency;
    c.term_below = gate_term_below(f->gate, f->request, f->place->partition_id);
    bool weak = f->request->kind == REQUEST_WRITE && c.level.kind == LEVEL_WEAK && f->sends == 0 && !f->unknown;
    if (!f->near && !weak) c.level = (struct level){0};
    else if (c.level.kind == LEVEL_AVAILABLE)
        c = (struct consistency){.level.kind = LEVEL_EVENTUAL, .inherited = c.inherited};
    return c;
}

struct replica_request flight_request_here(struct flight *f, uint64_t now)
{
    const struct request *r = f->request;
    return (struct replica_request){.kind = (uint8_t)kind_of(r),
                                    .at = r->at,
                                    .elsewhere = named_elsewhere(f),
                                    .op = attempt_op(f),
                                    .whole = attempt_whole(f),
                                    .wait_count = r->wait_count,
                                    .wait_ms = wait_ms(r, now),
                                    .waited_ms = waited_ms(r, now),
                                    .consistency = consistency_of(f),
                                    .done = flight_here_done};
}

/* While a replica moves between two stores of this node, the one on this shard may not be the one that is meant. */
static bool is_target(const struct flight *f, const struct replica *replica)
{
    if (store_addr_node(f->target) != f->gate->node_id) return false;
    return f->target == replica_store(replica) || replica_leads(replica) || MUTATION("any_store_of_the_node");
}

static bool try_here(struct flight *f, struct replica *replica, uint64_t now)
{
    f->here = flight_request_here(f, now);
    enum status st = replica_submit(replica, &f->here);
    if (st == ST_OK) {
        f->state = FLIGHT_HERE;
        f->sends++;
        return true;
    }
    if (f->near) {
        flight_is_near_answer(f, st, (struct bytes){0});
        return true;
    }
    f->sends++; /* until the next line tells of its end */
    const char *damage = replica_beyond_repair(replica);
    struct bytes why = st == ST_NOT_LEADER ? stall_explain_refusal(replica) : (struct bytes){0};
    if (st == ST_MOVED) flight_follow_heir(f, replica);
    if (damage != NULL) flight_on_outcome(f, ST_UNAVAILABLE, false, 0, bytes_str(damage));
    else flight_on_outcome(f, st, false, replica_leader_store(replica), why);
    return true;
}

static uint64_t next_attempt(struct gate *g, store_addr_t to, bool bulk)
{
    uint64_t *n = map_get(&g->attempts, to << 1 | bulk);
    if (n == NULL) map_set(&g->attempts, to << 1 | bulk, n = mem_zalloc(sizeof *n));
    return ++*n;
}

bool flight_end_if_gone(struct flight *f)
{
    struct gate *g = f->gate;
    if (!gate_request_is_gone(g, f->request)) return false;
    bool maybe = f->request->kind == REQUEST_WRITE && (f->unknown || f->state == FLIGHT_SENT);
    flight_finish(f, maybe ? ST_OUTCOME_UNKNOWN : ST_NOT_FOUND, (struct bytes){0}, "its table was dropped");
    return true;
}

/* Such a write can't be refused any more: it goes on to its outcome. */
static bool may_be_executed(const struct flight *f)
{
    return f->request->kind == REQUEST_WRITE && (f->unknown || f->sends != 0);
}

/* True: a loss has hit the request's session, and it has got its answer. */
static bool end_if_session_lost(struct flight *f)
{
    if (may_be_executed(f) || !gate_saw_lost(f->gate, &f->request->consistency.exposure)) return false;
    flight_finish(f, ST_SESSION_LOST, (struct bytes){0}, GATE_LOST_WITH_LEADER);
    return true;
}

bool gate_is_outdated(const struct gate *g, const struct request *r)
{
    return r->demands.epoch != 0 && catalog_table_changed(g->catalog, r->table, r->demands.epoch);
}

/* Checks the request against its table as that is now. True: it is not allowed any more, and has got its answer. */
static bool end_if_disallowed(struct flight *f)
{
    struct request *r = f->request;
    if (!gate_is_outdated(f->gate, r) || MUTATION("demands_not_checked_again")) return false;
    const struct catalog_table *t = catalog_table(f->gate->catalog, r->table);
    struct error err = {0};
    if (!may_be_executed(f) && demands_check(&r->demands, t, &err) != ST_OK) {
        flight_body_back(f);
        flight_finish(f, err.status, (struct bytes){0}, err.text);
        return true;
    }
    if (r->demands.default_level && !level_equal(&r->consistency.level, &t->is.consistency)) {
        r->consistency.level = (struct level){.kind = LEVEL_STRONG}; /* it gives what any level promises */
        f->near = false;
    }
    return false;
}

/* By a newer catalog its point may be in another partition. */
static void look_again(struct flight *f)
{
    const struct gate *g = f->gate;
    const struct request *r = f->request;
    uint64_t id, gained;
    if (catalog_route(g->catalog, r->rows, &r->at, &id, &gained)) flight_follow(f, id, gained);
}

void flight_dispatch(struct flight *f)
{
    struct gate *g = f->gate;
    struct request *r = f->request;
    uint64_t now = env_now_ns(g->env);
    ASSERT(!flight_is_too_new(f));
    if (flight_end_if_gone(f) || end_if_session_lost(f) || end_if_disallowed(f)) return;
    if (f->misfit != FITS) {
        if (f->misfit == KEYS_APART) flight_answer_anew(f, gate_put_apart);
        else flight_end_other_kind(f);
        return;
    }
    if (!copy_some(f)) {
        flight_dispatch_after(f, now, 0);
        return;
    }
    if (r->attempts++ != 0) look_again(f);
    f->near = g->in_touch && (f->near || flight_wants_any_copy(f));
    f->asked = f->place->partition_id;
    f->target = f->near ? gate_choose_near(g, f->place, r) : 0;
    f->near = f->target != 0;
    if (!f->near) f->target = gate_choose(g, f->place, r);
    if (f->target == 0 || flight_would_go_into_silence(f)) {
        if (f->target != 0 && f->place->leader == f->target) f->place->doubted = true;
        flight_retry_later(f, now);
        return;
    }
    struct replica *replica = g->options.local(g->options.ctx, f->place->partition_id);
    if (replica != NULL && is_target(f, replica) && try_here(f, replica, now)) return;
    if (replica != NULL) replica_asked(replica, now);
    struct buf head = {0};
    bool bulk = f->op.n > BULK_BYTES;
    f->tag = (f->tag + 1) % TAGS;
    struct request_head q = {.request_id = f->id << TAG_BITS | f->tag,
                             .life = g->life,
                             .attempt = next_attempt(g, f->target, bulk),
                             .bulk = bulk,
                             .table = r->table,
                             .epoch = g->catalog->epoch,
                             .partition_id = f->place->partition_id,
                             .at = r->at,
                             .elsewhere = named_elsewhere(f),
                             .kind = (uint8_t)kind_of(r),
                             .wait_count = r->wait_count,
                             .wait_ms = wait_ms(r, now),
                             .waited_ms = waited_ms(r, now),
                             .consistency = consistency_of(f)};
    f->patient_ns = 0;
    request_encode(&q, &head);
    enum status st = mesh_send_taking(g->options.mesh, store_addr_node(f->target), store_addr_store(f->target),
                                      bulk ? MESH_BULK : MESH_URGENT, MESH_REQUEST, buf_view(&head), attempt_op(f),
                                      attempt_whole(f));
    buf_deinit(&head);
    if (st != ST_OK) {
        if (st == ST_TOO_LARGE && !f->unknown) {
            flight_finish(f, ST_TOO_LARGE, (struct bytes){0},
                          "the command is larger than what one node sends to another");
            return;
        }
        if (f->near) {
            flight_is_near_answer(f, st, (struct bytes){0});
            return;
        }
        if (f->place->leader == f->target && st != ST_OVERLOADED) f->place->doubted = true;
        flight_retry_later(f, now);
        return;
    }
    g->stats.forwarded++;
    f->sends++;
    f->open_tags[f->tag / 64] |= 1ull << f->tag % 64;
    f->state = FLIGHT_SENT;
    f->sent_ns = now;
    list_push_back(is_await(f) ? &g->awaits_sent : f->near ? &g->near_sent : &g->sent, &f->queue);
}

void gate_withdraw(struct gate *g, const struct request *r, store_addr_t to, uint64_t partition_id, uint64_t request_id)
{
    struct buf head = {0};
    struct request_head q = {.request_id = request_id,
                             .life = g->life,
                             .attempt = next_attempt(g, to, false),
                             .partition_id = partition_id,
                             .at = r->at,
                             .kind = REPLICA_WITHDRAW,
                             .wait_count = r->wait_count};
    request_encode(&q, &head);
    enum status st = mesh_send(g->options.mesh, store_addr_node(to), store_addr_store(to), MESH_URGENT, MESH_REQUEST,
                               buf_view(&head));
    (void)st;
    buf_deinit(&head);
}
